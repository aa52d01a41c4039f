"""What a command imports before it works: slow libraries only where they are used."""

import os
import subprocess
import sys

import pytest

from .conftest import BOX, QUICK

SLOW = ("torch", "diffusers", "torchvision", "timm", "scipy", "torch._dynamo", "cv2", "av", "numpy")
NEVER = {"torchvision", "timm", "scipy", "torch._dynamo"}
"""An edit by the preset `fast` needs none of them."""
SCRIPT = f"""
import sys
from soundini.main import main
code = 0
for words in " ".join(sys.argv[1:]).split(" then "):
    code = code or main(words.split())
print("imported", *(name for name in {SLOW!r} if name in sys.modules))
sys.exit(code)
"""
AS_ON_WINDOWS = """
import os, sys
import asyncio, psutil  # their parts for Linux need both
del os.sysconf
sys.modules["resource"] = None
"""


def imported(*arguments, before=""):
    """The slow libraries that a command, or one ``then`` another, has imported when it is done."""
    command = [sys.executable, "-c", before + SCRIPT, *map(str, arguments)]
    done = subprocess.run(command, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return set(done.stdout.splitlines()[-1].split()[1:])


@pytest.mark.long
def test_what_only_prints_imports_nothing_slow():
    assert imported(*["edit", "--help", "then", "settings", "then", "--help"]) == set()


@pytest.mark.long
def test_hearing_and_masks_need_no_prior(sound, video, tmp_path):
    preview = ("mask", "preview", video, "--box", BOX, "-o", tmp_path / "overlay.png")
    assert not imported("hear", sound, "then", *preview) & (NEVER | {"diffusers"})


@pytest.mark.long
def test_an_edit_imports_only_what_it_uses_and_nothing_that_windows_lacks(video, sound, out):
    asked = "edit", video, "--sound", sound, "--box", BOX, "-o", out, *QUICK
    seen = imported(*asked, before=AS_ON_WINDOWS)
    assert out.stat().st_size > 0
    assert seen == {"torch", "cv2", "av", "numpy"}


@pytest.mark.parametrize(
    ("own", "spins"),
    [({}, "3000"), ({"OMP_WAIT_POLICY": "ACTIVE"}, None), ({"GOMP_SPINCOUNT": "7"}, "7")],
)
def test_a_users_way_of_waiting_is_not_overruled(run, monkeypatch, own, spins):
    names = "OMP_WAIT_POLICY", "GOMP_SPINCOUNT", "KMP_BLOCKTIME"
    monkeypatch.setattr(
        os, "environ", {n: x for n, x in os.environ.items() if n not in names} | own
    )
    run("effects")
    assert os.environ.get("GOMP_SPINCOUNT") == spins
    assert ("OMP_WAIT_POLICY" in os.environ) == (spins != "7")
