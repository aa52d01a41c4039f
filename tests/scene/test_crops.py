"""Fine mattes, with parsers that know a figure by its colour."""

import numpy as np
import pytest

from soundini.base.dnn import logit
from soundini.base.resize import shrink
from soundini.base.store import StoredClip
from soundini.scene.crops import MAX_CROPS, AdaptedParser, crop_figures
from soundini.scene.fine_mattes import CroppingMattes
from soundini.scene.parser import Parser, input_size
from soundini.scene.parts import PARTS

pytestmark = pytest.mark.long

ANIMAL, GROUND = PARTS.index("animal"), PARTS.index("ground")


class ByColour(Parser):
    """Takes red for an animal, and is as sure of it as it is red. It is its own small parser unless it gets one."""

    fingerprint = "by colour"

    def __init__(self, small=None):
        self.small, self.calls = small or self, 0

    def input_size(self, picture):
        return input_size(picture, 256 * 128)

    def parse_resized(self, picture):
        self.calls += 1
        half = shrink(picture, (picture.shape[1] // 2, len(picture) // 2)) / np.float32(255)
        parts = np.zeros((len(PARTS), *half.shape[:2]), np.float32)
        parts[ANIMAL] = half[..., 0]
        parts[GROUND] = 1 - parts[ANIMAL]
        return parts

    def parse_with_features(self, picture):
        return self.parse_resized(picture), picture[::4, ::4].transpose(2, 0, 1) / np.float32(255)

    def figure_logits(self, crop):
        return logit(crop[..., 0] / np.float32(255), 0.05)


def running(speed=2, count=25):
    """Return frames in which a yellow animal runs and swings its leg, and where it is in the cells of each."""
    frames = np.zeros((count, 128, 256, 3), np.uint8)
    frames[..., 2] = 90
    for number, frame in enumerate(frames):
        animal = frame[40:, 20 + speed * number :]
        animal[:24, :40] = animal[24:72, 8 * (2 * number % 5) :][:, :8] = 255, 255, 0
        frame[0, 0, 2] = number
    return frames, frames[:, ::2, ::2, 1] > 0


def overlaps(frames, wanted, parser=None, stored=None):
    mattes = list(CroppingMattes(parser or ByColour(), stored).follow(frames))
    assert np.array([each.parts.sum(0) for each in mattes]) == pytest.approx(1, abs=0.01)
    found = np.array([each.parts[ANIMAL] > 0.5 for each in mattes])
    return (found & wanted).sum((1, 2)) / (found | wanted).sum((1, 2)).clip(1)


def test_a_leg_is_where_it_is_and_not_where_the_flow_left_it():
    assert overlaps(*running()).mean() > 0.9  # by the flow alone, 0.7


@pytest.mark.parametrize("faint", [slice(4, 8), slice(10, 13)], ids=["between", "keyframe"])
def test_a_figure_stays_while_the_parsers_are_unsure_of_it(faint):
    frames, wanted = running()
    frames[faint, ..., 0] //= 4
    assert overlaps(frames, wanted).min() > 0.5  # it is lifted once half of it is lost


def test_a_figure_that_is_gone_leaves_no_ghost():
    frames, _ = running()
    frames[7:, 1:] = 0, 0, 90
    assert not overlaps(frames, np.ones((25, 64, 128), bool))[8:].any()


def test_the_small_parser_learns_a_head_from_the_keyframes():
    frames, wanted = running()
    for number, frame in enumerate(frames):
        frame[40:64, 44 + 2 * number :][:, :16, 0] = 30
    fronts = wanted.astype(np.float32)
    (known,), (crop,) = (crop_figures(fronts[n], frames[n], ByColour()) for n in (0, 6))
    missed = [
        (AdaptedParser(examples)(crop)[wanted[6][crop.cells]] < 0).mean()
        for examples in ([], [(known, fronts[0])])
    ]
    assert missed[1] < 0.05 < 0.25 < missed[0]


def test_a_second_reading_parses_nothing_and_finds_the_same(tmp_path):
    (tmp_path / "video").write_bytes(b"frames")
    large, again = ByColour(ByColour()), ByColour()
    found = [overlaps(*running(), x, StoredClip(tmp_path / "video", "")) for x in (large, again)]
    assert (large.calls, again.calls) == (4, 0)
    assert np.array_equal(*found)


@pytest.mark.parametrize("size", [(1, 1), (9, 300), (540, 960)])
def test_a_crowd_shares_few_crops_in_a_picture_of_any_size(size):
    front = np.tile(np.pad(np.ones((6, 6), np.float32), 13), (2, 4))
    crops = crop_figures(front, np.zeros((*size, 3), np.uint8), ByColour())
    assert len(crops) <= MAX_CROPS
    for crop in crops:
        front[crop.cells] = 0
    assert not front.any()
