"""Parts of a scene by name: which frames have them, and what is said where there are none."""

import numpy as np
import pytest

from cue_factory import Parser
from soundini.errors import MaskError
from soundini.scene.masks.parts import masks_of_parts
from soundini.scene.mattes import ParsedMattes
from soundini.scene.parts import PARTS


def meadow(frames=2):
    """Blue above green: a sky over grass."""
    picture = np.zeros((96, 160, 3), np.uint8)
    picture[:48], picture[48:] = (120, 170, 235), (70, 120, 50)
    picture[48:] += np.random.default_rng(0).integers(0, 12, (48, 160, 3), np.uint8)
    return [picture] * frames


def test_the_sky_is_above_and_the_ground_below():
    for mask in masks_of_parts("sky", meadow()):
        assert mask.shape == (96, 160)
        assert mask[:30].mean() > 0.9
        assert mask[66:].mean() < 0.1
    both = next(masks_of_parts("sky, ground", meadow()))
    assert both.mean() > 0.8


@pytest.mark.parametrize("names", ["Sky;Ground", "ground and sky", "sky + ground", "sky ground"])
def test_several_parts_are_named_as_people_join_them(names):
    assert next(masks_of_parts(names, meadow())).mean() > 0.8


def test_a_part_may_be_named_in_the_plural():
    with pytest.raises(MaskError, match="no person or building is seen"):
        list(masks_of_parts("People, buildings", meadow()))


@pytest.mark.parametrize(("names", "said"), [("skye", "'skye' is unknown"), (" ,", "is unknown")])
def test_unknown_names_are_refused_with_the_known_ones(names, said):
    with pytest.raises(MaskError, match=said) as refused:
        next(masks_of_parts(names, meadow()))
    assert "sky, ground, water, plants" in str(refused.value)


def test_an_unseen_part_is_refused_and_the_visible_ones_named():
    with pytest.raises(MaskError, match=r"no vehicle is seen in the video; there is .*sky"):
        list(masks_of_parts("vehicle", meadow()))


def test_the_parts_that_a_message_names_leave_out_the_one_it_denies():
    shares = np.full((len(PARTS), 12, 16), 0.02, np.float32)
    shares[PARTS.index("sky")] = 0.3
    shares[PARTS.index("ground")] = 0.54
    mattes = ParsedMattes(Parser(shares))
    with pytest.raises(MaskError, match=r"no sky is seen in the video; there is ground$"):
        list(masks_of_parts("sky", meadow()[:1], mattes=mattes))


def test_a_tight_ground_reaches_between_white_legs_and_not_over_them():
    frame = np.full((180, 320, 3), 200, np.uint8)
    frame[110:130, 120:200] = 120  # their shadow
    shares = np.zeros((len(PARTS), 180, 320), np.float32)
    legs = shares[PARTS.index("animal")]
    legs[40:120, 130:146] = legs[40:120, 170:186] = 1
    shares[PARTS.index("ground")] = 1 - legs
    mattes = ParsedMattes(Parser(shares))
    ground = next(masks_of_parts("ground", [frame], tight=True, mattes=mattes))
    assert ground[legs == 0].min() > 0.9
    assert ground[legs == 1].max() < 0.1
