"""``soundini edit --method vqgan-clip``, on the embedded VQGAN."""

import numpy as np
import pytest

from soundini.media.video import Video

from .conftest import BOX, assert_refused
from .test_edit import frames_of, recipe_beside

pytestmark = pytest.mark.long

FEW = ("--method", "vqgan-clip", "--set", "vqgan.iterations=3", "--audio", "none")
EXACT = ("--set", "output.crf=0")


def source_of(video):
    with Video(video) as reader:
        return np.stack([frame.rgb for frame in reader.frames()]).astype(int)


@pytest.fixture
def edit(run, video, sound, out):
    """An edit with the tiny random models, and none of the settings of denoising."""
    asked = ("edit", video, "-s", sound, "--box", BOX, "--set", "region.size=32")
    return lambda *more, output=out: run(*asked, "-o", output, "--models", "debug", *more)


def test_it_takes_the_models_of_the_papers_method(run, video, sound, out, installed, home):
    (home / "models").symlink_to(installed / "models")
    more = (*FEW, *EXACT, "--end", "2", "--set", "region.size=64")
    code, told, err = run("edit", video, "-s", sound, "--box", BOX, "-o", out, *more)
    assert (code, err) == (0, "")
    assert told.startswith("way         the baseline vqgan-clip; models: paper-small\n")
    change = np.abs(frames_of(out).astype(int) - source_of(video)[:2]).mean(0)
    assert change[:, 80:].mean() < 2 < change[20:44, 32:56].mean()
    record = recipe_beside(out)
    assert record["request"]["recipe"]["vqgan"]["iterations"] == 3
    assert "vqgan" in record["models"]["sha256"]


def test_the_same_command_writes_the_same_file(edit, out, tmp_path, monkeypatch):
    again = tmp_path / "again.mp4"
    for path in (out, again):
        monkeypatch.setattr("soundini.models.stored.__version__", path.name)  # no stored samples
        code, told, err = edit(*FEW, "--end", "2", output=path)
        assert (code, err) == (0, "")
        assert "step 3/3" in told
    assert out.read_bytes() == again.read_bytes()
    assert "vqgan" in recipe_beside(out)["models"]["sha256"]  # the debug models have none


def test_official_weights_that_are_not_there_are_asked_for(edit, out, monkeypatch, tmp_path):
    monkeypatch.setenv("SOUNDINI_HOME", str(tmp_path))
    official = ("--set", "vqgan.weights=vqgan_imagenet_f16_16384")
    assert_refused(edit(*FEW, *official), "soundini weights fetch vqgan_imagenet_f16_16384")
    assert not out.exists()
    assert_refused(edit(*FEW, "--set", "vqgan.weights=teapot"), "vqgan.weights")
    assert_refused(edit(*FEW, "--set", "vqgan.iterations=0"), "vqgan.iterations")
