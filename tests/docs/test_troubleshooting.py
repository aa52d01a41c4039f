"""The error lines that docs/expect.md quotes are printed by the real command line."""

import io
import re
from contextlib import redirect_stderr, redirect_stdout

import numpy as np
import pytest
from markdown_it import MarkdownIt

import media_factory as make
from soundini.main import main
from soundini.media.synthetic.sounds import shower, write_wav
from soundini.models.priors.denoiser import UNetDenoiser
from soundini.sound.hearing.table import read_table

from .pages import ROOT

pytestmark = pytest.mark.long

PAGE = ROOT / "docs" / "expect.md"
BOX = ("--box", "24,12,40,40")
QUICK = ("--models", "debug", "--set", "sampling.steps=2", "--set", "region.size=32")


def quoted_errors():
    """The first column of the table of errors."""
    errors = PAGE.read_text().partition("## Errors")[2]
    rows = re.findall(r"^\| (`.+?`) \|", errors, re.MULTILINE)
    return [MarkdownIt().parseInline(row)[0].children[0].content for row in rows]


def pattern_of(error):
    """A pattern in which ``...`` matches anything."""
    return re.compile("soundini: error: " + ".*".join(map(re.escape, error.split("..."))) + ".*")


@pytest.fixture(scope="module")
def media(tmp_path_factory):
    folder = tmp_path_factory.mktemp("bad")
    for name in ("in.mp4", "other.mp4"):
        make.write_video(folder / name, 6, audio=make.tone(0.25))
    noise = np.random.default_rng(0).uniform(-0.6, 0.6, (1, 24000)).astype(np.float32)
    make.write_sound(folder / "noise.wav", noise)
    mask = np.zeros((64, 96), np.float32)
    mask[:32] = 1
    make.write_image(folder / "small.png", np.ones((32, 32), np.float32))
    write_wav(folder / "take.wav", shower(2.0))
    drawn = [name for name, row in read_table().items() if row.effect == "rain"]
    rows = "".join(f'"{name}",,wet moss\n' for name in drawn)
    (folder / "moss.csv").write_text(f"class,effect,phrases\n{rows}")
    (folder / "few").mkdir()
    for number in (1, 2):
        make.write_image(folder / "few" / f"{number}.png", mask)
    return folder


def edit(*more, mask=BOX, out="out.mp4"):
    return ["edit", "in.mp4", "--sound", "noise.wav", *mask, "-o", out, *QUICK, *more]


COMMANDS = {
    "late": edit("--start", "99"),
    "far box": edit(mask=("--box", "500,500,10,10")),
    "small mask": edit(mask=("--mask", "small.png")),
    "few masks": edit(mask=("--mask", "few")),
    "other file": edit(out="other.mp4"),
    "no effect": ["edit", "in.mp4", "--sound", "take.wav", "--table", "moss.csv", "-o", "out.mp4"],
    "paper": edit("--models", "paper-256"),
}


def error_of(arguments):
    with redirect_stderr(io.StringIO()) as errors, redirect_stdout(io.StringIO()):
        assert main(arguments) == 2, arguments
    return errors.getvalue().strip()


@pytest.fixture(scope="module")
def errors(media, tmp_path_factory):
    """Error lines by what provokes them."""

    def run_out_of_memory(*_arguments, **_settings):
        raise RuntimeError("DefaultCPUAllocator: not enough memory")

    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(media)
        patch.setenv("SOUNDINI_HOME", str(tmp_path_factory.mktemp("home")))
        found = {name: error_of(arguments) for name, arguments in COMMANDS.items()}
        with pytest.MonkeyPatch.context() as sampling:
            sampling.setattr("soundini.sampling.methods.method.denoise_stages", run_out_of_memory)
            found["memory"] = error_of(edit())
        with pytest.MonkeyPatch.context() as network:
            network.setattr(UNetDenoiser, "output", lambda _, x, *__, **___: x * np.nan)
            found["not numbers"] = error_of(edit())
        with (media / "noise.wav").open("ab") as file:
            file.write(b"\0\0")
        found["changed"] = error_of(["resume", found["memory"].rpartition(" ")[2]])
        return found


@pytest.mark.parametrize("error", quoted_errors())
def test_quoted_errors_are_printed(error, errors):
    printed = [line for line in errors.values() if pattern_of(error).fullmatch(line)]
    assert len(printed) == 1, "\n".join(errors.values())
