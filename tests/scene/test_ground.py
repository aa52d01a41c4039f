"""The alpha of the ground, from perfect labels and from those of networks that miss things."""

import cv2
import numpy as np
import pytest

from soundini.base.resize import shrink
from soundini.scene.layers import Layers
from soundini.scene.mattes import Mattes
from soundini.scene.outlines import FittedOutlines
from soundini.scene.parts import PARTS

SIZE = 360, 640
PERSON, CUP, POLE = np.s_[60:300, 280:340], np.s_[190:215, 340:358], np.s_[100:290, 250:257]
LEAD, LINE = np.s_[150:330, 450:452], np.s_[130:, 560:563]
COLOURS = {"building": (0.6, 0.6, 0.7), "person": (0.8, 0.2, 0.2), "other": (0.15, 0.1, 0.1)}


def scene(**boxes):
    """Return a picture of a lawn in front of a wall, and its true shares at the parser's size."""
    picture = np.random.default_rng(0).normal((0.35, 0.6, 0.25), 0.02, (*SIZE, 3))
    labels = np.full(SIZE, PARTS.index("ground"))
    for name, own in {"building": [np.s_[:120]], **boxes}.items():
        for box in own:
            labels[box], picture[box] = PARTS.index(name), COLOURS.get(name, 0.5)
    planes = np.eye(len(PARTS), dtype=np.float32)[:, labels]
    shares = [cv2.resize(each, (256, 144), interpolation=cv2.INTER_AREA) for each in planes]
    return picture.astype(np.float32), np.stack(shares)


def logits_of(shares):
    return 16 * shrink(shares[PARTS.index("ground")], (112, 112)) - 8


@pytest.mark.parametrize("is_outlined", [False, True])
def test_things_beside_a_figure_stay_and_the_ground_between_them_is_covered(is_outlined):
    picture, shares = scene(person=[PERSON], other=[CUP, POLE, LEAD])
    ground = Layers(
        shares, picture, ground_logits=logits_of(shares) if is_outlined else None
    ).ground
    assert ground[CUP][2:-2, 2:-2].max() < 0.1
    assert ground[POLE][2:-2, 2:-2].max() < 0.1
    assert ground[LEAD].mean() < 0.3
    assert ground[130:280, 259:277].min() > 0.9
    assert ground[220:280, 343:446].min() > 0.9


def test_a_line_on_the_ground_is_covered_whatever_its_colour():
    picture, shares = scene()
    picture[LINE] = 1
    assert Layers(shares, picture, ground_logits=logits_of(shares)).ground[LINE].min() > 0.9


def test_the_outline_keeps_a_pole_that_the_parser_has_missed():
    (picture, true), (_, parsed) = scene(other=[POLE]), scene()
    assert Layers(parsed, picture).ground[140:280, 252:255].min() > 0.9
    assert (
        Layers(parsed, picture, ground_logits=logits_of(true)).ground[140:280, 252:255].max() < 0.1
    )


def test_the_parser_overrules_an_outline_that_spills_onto_a_wall_or_misses_half_a_lawn():
    picture, shares = scene()
    logits = logits_of(shares)
    logits[10:, :30], logits[:, 85:] = 8, -8
    ground = Layers(shares, picture, ground_logits=logits).ground
    assert ground[:110].max() < 0.1
    assert ground[140:, 520:].min() > 0.9


def test_what_the_user_adds_is_ground_in_spite_of_the_outline():
    picture, shares = scene()
    added = np.zeros(SIZE, np.float32)
    added[90:130, 100:300] = 1
    mattes = Mattes(shares, (), FittedOutlines(shares, picture), None, logits_of(shares))
    assert mattes.relabel(added, "ground").layers(picture).ground[100:115, 120:280].min() > 0.9
