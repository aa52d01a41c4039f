"""Whole edits of the command by the models that ship, with a tiny random CLIP where they sample."""

import json

import numpy as np
import pytest

import media_factory as make
from soundini.media.synthetic.sounds import crackle, write_wav
from soundini.media.video import Video

FEW = ("--envelope", "off", "--set", "sampling.steps=4", "--set", "region.size=64")


@pytest.fixture
def burn(run, tmp_path, out):
    """Edit a box of a clip that moves by a crackle. Return what is printed, and the change of each frame."""

    def call(frames, *more):
        video = make.write_video(tmp_path / "in.mp4", make.moving_frames(frames, motion=(0, 2)))
        write_wav(tmp_path / "fire.wav", crackle(1.0))
        asked = ("-s", tmp_path / "fire.wav", "--box", "24,12,40,40", "-o", out)
        code, told, err = run("edit", video, *asked, *more)
        assert (code, err) == (0, "")
        with Video(out) as edited, Video(video) as source:
            pairs = zip(edited.frames(), source.frames(), strict=True)
            return told, np.stack([a.rgb.astype(int) - b.rgb for a, b in pairs])

    return call


@pytest.fixture
def with_clip(installed, home):
    (home / "models").symlink_to(installed / "models")


def test_the_embedded_models_edit_a_clip_by_a_crackle(burn):
    told, change = burn(3, "--preset", "fast")
    assert "the sound is heard as fire" in told
    inside, outside = change.mean(0)[20:44, 32:56], change.mean(0)[:, 80:]
    assert np.abs(inside).mean() > 5 * np.abs(outside).mean()
    assert inside[..., 0].mean() > inside[..., 2].mean() + 25  # it burns: redder, and less blue


@pytest.mark.long
@pytest.mark.usefixtures("with_clip")
def test_frames_between_the_sampled_ones_are_edited_too(burn):
    told, change = burn(5, "--heard-as", "sea", "--stride", "4", *FEW)
    assert told.startswith("way         the paper's method; models: paper-small\n")
    strong = np.abs(change[:, 20:44, 32:56]).mean((1, 2, 3))
    assert strong[1:4].min() > 0.7 * strong[[0, 4]].min() > 5


@pytest.mark.long
@pytest.mark.usefixtures("with_clip")
def test_what_layered_atlases_paint_goes_with_the_scene(burn, out):
    told, change = burn(4, "--method", "layered-atlases", "--set", "atlases.steps=60", *FEW)
    assert "fit 60/60 of window 1" in told
    assert "step 4/4" in told
    inside, outside = change[:, 20:44, 32:56], change[:, :, 80:]
    assert np.abs(inside).mean() > 5 * np.abs(outside).mean()
    carried = np.abs(change[3, 20:44, 38:56] - change[0, 20:44, 32:50]).mean()
    still = np.abs(change[3, 20:44, 38:56] - change[0, 20:44, 38:56]).mean()
    assert carried < 0.7 * still
    record = json.loads(out.with_suffix(".recipe.json").read_text())
    assert record["request"]["recipe"]["atlases"]["steps"] == 60
