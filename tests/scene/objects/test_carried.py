"""What the figures of an ordinary edit ride or hold."""

import numpy as np

from soundini.scene.objects.detections import Detection, carried_things
from soundini.scene.objects.followed import _owner_of, _with_carried, _with_exact
from soundini.scene.objects.prompts import Prompt
from soundini.scene.parts import PARTS


def seen(kind, *box):
    return Detection(kind, 0.95, Prompt(0, *box))


RIDER, BOARD = seen("person", 0.4, 0.2, 0.1, 0.5), seen("board", 0.35, 0.7, 0.2, 0.04)


def test_only_the_board_of_a_main_figure_is_followed():
    far = seen("person", 0.8, 0.2, 0.03, 0.1), seen("board", 0.79, 0.3, 0.05, 0.01)
    lying, bag = seen("board", 0.05, 0.9, 0.2, 0.04), seen("portable", 0.5, 0.4, 0.05, 0.1)
    assert carried_things({0: [RIDER, lying, *far, BOARD, bag], 12: [RIDER]}, "board") == [BOARD]


def test_a_board_that_somebody_passes_is_not_theirs():
    detections = {frame: [RIDER] for frame in range(0, 72, 12)}
    assert carried_things(detections | {24: [RIDER, BOARD]}, "board") == []


def rider_and_deck():
    rider, deck = np.zeros((2, 360, 640), np.float32)
    rider[70:250, 305:335] = deck[250:258, 260:390] = 1
    return rider, deck


def test_a_board_belongs_to_whoever_stands_on_it():
    rider, deck = rider_and_deck()
    assert _owner_of(deck, [np.roll(rider, 200, 1), rider]) == 1
    assert _owner_of(deck, [np.roll(rider, 200, 1)]) is None


def test_a_board_stays_although_the_matte_of_its_rider_has_taken_a_dog():
    rider, deck = rider_and_deck()
    names, dog = np.where(rider > 0, "person", "ground"), np.s_[180:250, 200:305]
    rider[dog], names[dog] = 1, "animal"
    alpha, parts = _with_carried(rider, deck, np.float32([names == part for part in PARTS]))
    (figure,) = _with_exact(parts, [alpha], None, False).figures
    np.testing.assert_array_equal(figure.alpha, deck)
