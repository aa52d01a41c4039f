"""A dry run of a long video reads a few seconds of it, and counts for all."""

import numpy as np
import pytest

import media_factory as make
from soundini.scene.camera import CameraPath

pytestmark = pytest.mark.long

FRAMES = 80
EXCERPT_FRAMES = 25


@pytest.fixture
def long_video(tmp_path, monkeypatch):
    monkeypatch.setattr("soundini.editing.request.part.QUICK_FRAMES", 30)
    monkeypatch.setattr("soundini.editing.overview.EXCERPT_FRAMES", EXCERPT_FRAMES)
    return make.write_video(tmp_path / "long.mp4", FRAMES, fps=8)


@pytest.fixture
def read(monkeypatch):
    """An entry for each frame that is read."""
    frames = []
    add = CameraPath.add
    monkeypatch.setattr(CameraPath, "add", lambda *given: frames.append(add(*given)))
    return frames


def counts(told):
    names = ("frames ", "windows", "sampled", "evaluations")
    return [line for line in told.splitlines() if line.startswith(names)]


def test_excerpts_give_the_counts_of_the_whole(edit, long_video, tmp_path, read):
    other = make.write_sound(tmp_path / "other.wav", make.tone(10, 900))
    asked = ("--dry-run", "--stride", "3", "--start", "4", "--sound-at", "8s")
    asked += ("--set", "window.frames=6")
    asked += ("--and", "-s", other, "--box", "0.7,0.2,0.2,0.6")
    code, told, err = edit(*asked, video=long_video)
    assert (code, err) == (0, "")
    assert len(read) == 2 * EXCERPT_FRAMES
    assert "--exact reads the whole video" in told
    code, exactly, _ = edit(*asked, "--exact", video=long_video)
    assert code == 0
    assert "--exact" not in exactly
    assert len(counts(told)) == 7
    assert counts(told) == counts(exactly)


def test_all_is_read_if_the_mask_is_empty_in_the_excerpt(edit, long_video, tmp_path):
    pictures = np.zeros((FRAMES, 64, 96, 3), np.uint8)
    pictures[66:, 16:48, 32:64] = 255
    masks = (
        "--mask",
        make.write_video(tmp_path / "mask.mp4", pictures, fps=8, options={"crf": "0"}),
    )
    code, told, err = edit("--dry-run", video=long_video, mask=masks)
    assert (code, err) == (0, "")
    assert "no frame is edited: the mask covers frames 66 to 79" in told
