"""Regions are views of the scene's mattes: shot by shot, steady, found once, and the same wherever they are shown."""

from contextlib import closing
from pathlib import Path

import cv2
import numpy as np
import pytest

import media_factory as make
from cue_factory import Parser
from soundini import edit_file, load_preset
from soundini.editing.files import prepare_edit
from soundini.editing.request.edit import EditRequest, preset_for
from soundini.errors import MaskError
from soundini.main import main
from soundini.media.video import Video
from soundini.scene import mattes
from soundini.scene.footage import Seen, attach_mattes
from soundini.scene.outlines import FittedOutlines
from soundini.scene.parts import PARTS
from soundini.scene.stage import Stage
from strange_masks import masks_of

pytestmark = pytest.mark.long

SIZE = (96, 160)
MEADOW = make.texture(*SIZE) // 8 + np.uint8([(110, 160, 220)] * 48 + [(60, 110, 40)] * 48)[:, None]


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def asking(frames, recipe=None, models="embedded", **mask):
    make.write_video(Path("in.mp4"), frames)
    recipe = recipe or load_preset("fast")
    return EditRequest(video="in.mp4", output="out.mp4", mask=mask, recipe=recipe, models=models)


def box(left):
    mask = np.zeros(SIZE, np.float32)
    mask[30:60, left : left + 30] = 1
    return str(make.write_image(Path(f"{left}.png"), mask))


def test_tracked_masks_end_at_a_cut():
    frames = [MEADOW] * 8 + [255 - make.texture(*SIZE)] * 8
    tracking = load_preset("fast").replace(region__track=True, region__feather=0)
    masks, _ = masks_of(asking(frames, tracking, paths=(f"0={box(110)}", f"10={box(20)}")))
    right, left = (np.array([mask[45, x] for mask in masks]).round(2) for x in (125, 35))
    assert right.tolist() == (1 - left).tolist() == [1] * 8 + [0] * 8
    masks, notes = masks_of(asking(frames, tracking, paths=(box(110),)))
    assert not np.any(masks[8:])
    assert "the shot of frames 8 to 15 has none" in str(notes[-1])
    with pytest.raises(MaskError, match="a mask for frame 16, but the frames edited are 0 to 15"):
        masks_of(asking(frames, tracking, paths=(f"16={box(20)}",)))


def test_what_is_exported_is_what_a_material_paints():
    lava = preset_for("materials", "fast").replace(guidance__text="lava")
    with closing(prepare_edit(asking([MEADOW] * 3, lava, "materials", region="sky"))) as edit:
        painted = edit.passes[0].region.masks[1]
    assert main(["mask", "export", "in.mp4", "--region", "sky", "-o", "masks/"]) == 0
    exported = cv2.imread(str(sorted(Path("masks").glob("*.png"))[1]), cv2.IMREAD_GRAYSCALE)
    assert 0.3 < painted.mean() < 0.7
    assert np.array_equal(exported, np.rint(255 * painted))


def test_a_region_and_its_effect_compute_each_flow_once(monkeypatch):
    pairs, flows = [], mattes._flows
    monkeypatch.setattr(mattes, "_flows", lambda x, y: pairs.append(len(x) - 1) or flows(x, y))
    make.write_video(Path("in.mp4"), [np.roll(MEADOW, frame, 1) for frame in range(14)])
    edit_file("in.mp4", output="out.mp4", effect="rain", region="sky")
    assert sum(pairs) == 13


@pytest.mark.parametrize("inverts", [False, True])
def test_what_a_mask_spares_keeps_its_outline(inverts):
    disc = make.disc_mask(SIZE, 24)
    make.write_video(Path("in.mp4"), [MEADOW] * 2)
    make.write_image(Path("mask.png"), disc if inverts else 1 - disc)
    arguments = "edit in.mp4 --text moss -m mask.png -o out.mp4 --exact" + " --invert" * inverts
    assert main(arguments.split()) == 0
    with Video("in.mp4") as source, Video("out.mp4") as edited:
        change = cv2.absdiff(next(source.frames()).rgb, next(edited.frames()).rgb).max(2)
    assert (change[make.disc_mask(SIZE, 22) == 1] > 25).mean() < 0.01
    assert (change[disc == 0] > 25).mean() > 0.5


def test_outlines_are_steadier_than_those_of_single_frames():
    parts = np.zeros((len(PARTS), 48, 80), np.float32)
    parts[PARTS.index("sky")] = np.linspace(3, -2, 48).clip(0, 1)[:, None]
    parts[PARTS.index("ground")] = 1 - parts.sum(0)
    grain = np.random.default_rng(0).integers(0, 14, (8, *SIZE, 3), np.uint8)
    frames = (
        np.linspace((120, 140, 160), (110, 130, 110), SIZE[0]).astype(np.uint8)[:, None] + grain
    )
    along = attach_mattes(mattes.ParsedMattes(Parser(parts)), frames)
    steady = [seen.mattes.outlines(("sky",)) for seen in along]
    single = [FittedOutlines(parts, frame)(("sky",)) for frame in frames]
    assert np.abs(np.diff(steady, axis=0)).mean() < 0.75 * np.abs(np.diff(single, axis=0)).mean()


def test_a_matte_of_the_picture_stays_between_the_bars():
    seen = Seen(MEADOW, stage=Stage((0.25, 0, 0.75, 1)))
    matte = seen.in_frame(np.ones((5, 7), np.float32))
    assert (
        np.flatnonzero(matte.all(0)).tolist()
        == np.flatnonzero(matte.any(0)).tolist()
        == [*range(40, 120)]
    )
