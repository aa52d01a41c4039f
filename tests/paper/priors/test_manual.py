"""The commands for other people's models in docs/models.md, as a first user types them.

The models are tiny, and laid out as the published ones.
"""

import json
import re
from pathlib import Path

import pytest
import torch

import media_factory as make
import soundini
from soundini.media.synthetic.sounds import thunder, write_wav
from soundini.media.video import Video
from soundini.models.priors.stable import StableDiffusionPrior
from thinning import extra

PAGE = (Path(soundini.__file__).parents[2] / "docs" / "models.md").read_text(encoding="utf-8")
SECTION = PAGE.partition("\n## Other people's models\n")[2].partition("\n## ")[0]
SHOWN = re.findall(r"^soundini (.+)", SECTION, re.MULTILINE)
FETCHES = re.findall(r"`soundini (weights fetch .+?)`", SECTION)
DOCTOR, *EDITS = (line for line in SHOWN if "--prior" in line)
pytestmark = [pytest.mark.long, pytest.mark.filterwarnings("ignore::DeprecationWarning:diffusers")]


@pytest.fixture(autouse=True)
def first_user(place, server, monkeypatch):
    """Sits at a terminal with an empty cache, and agrees to every download."""
    monkeypatch.setattr("sys.stdin.isatty", lambda: True)
    monkeypatch.setattr("builtins.input", lambda _: "y")


def last_frame(name):
    with Video(Path(name)) as video:
        return [*video.frames(0, None)][-1].rgb.astype(float)


@pytest.mark.parametrize(
    ("command", "dtype"),
    [
        *((line, torch.float16) for line in (DOCTOR, *EDITS)),
        *(extra(line, None) for line in (DOCTOR, *EDITS)),
    ],
    ids=str,
)
def test_a_prior_samples(place, run, monkeypatch, command, dtype):
    """On NVIDIA's GPUs, float16 is the default."""
    monkeypatch.setattr("soundini.models.arithmetic.pick_dtype", lambda *_: dtype)
    if "sky" in command:
        make.write_video(place / "street.mp4", [make.field()] * 2)
    write_wav(place / "thunder.wav", thunder(1.0, hits=[0.0]))
    passes, output_of = [], StableDiffusionPrior.output

    def noted(prior, x, t, condition=None, seen=None):
        passes.extend([(t, seen)] * (condition is not None))
        return output_of(prior, x, t, condition, seen)

    monkeypatch.setattr(StableDiffusionPrior, "output", noted)
    code, output, error = run(command)
    if command.startswith("doctor"):
        verdict = ("right", "WRONG")[code]
        assert re.search(rf"CLIP names it +(.+), of 11 phrases: {verdict}", output)
        assert "step 4/4" in output
        assert (place / "prior.png").stat().st_size
        return
    assert code == 0, error
    source, edited = re.findall(r"\w+\.mp4", command)
    record = json.loads(Path(edited).with_suffix(".recipe.json").read_text())
    assert record["losses"]["sound"] > 0
    assert any("taesd" in name for name in record["models"]["sha256"])
    if "inpainting" in command:
        assert all(0.2 < seen[:, 0].mean() < 0.9 for _, seen in passes), "it sees around a hole"
    else:
        assert {t for t, _ in passes} == {749, 499, 249}
    change = abs(last_frame(edited) - last_frame(source))
    # A staged fire grows from the foot of its box, which is at seven tenths of the frame.
    shown = (
        change[: len(change) // 3]
        if "sky" in command
        else change[len(change) // 3 : len(change) * 7 // 10]
    )
    assert change[-4:].mean() < 3 < shown.mean()


def test_the_other_commands_run(place, run):
    (hear,) = (line for line in SHOWN if "--prior" not in line)
    code, output, _ = run(hear)
    assert code == 0
    assert re.search(r"fire\.wav: \w.* \d+ ?%", output)
    assert FETCHES
    for command in FETCHES:
        code, output, _ = run(command)
        assert (code, "ready" in output) == (0, True)
