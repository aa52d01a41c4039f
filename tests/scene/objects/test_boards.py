"""The board under somebody's feet. The parser sees only its wheels, and in place of the network, the deck is an object."""

from types import SimpleNamespace

import cv2
import numpy as np
import pytest

from soundini.scene.objects.boards import find_board
from soundini.scene.objects.followed import _on_board, _rider_of, _with_exact
from soundini.scene.objects.logits import MAX_LOGIT
from soundini.scene.parts import PARTS

PERSON, DECK, WHEEL = (200, 0, 0), (0, 200, 0), (0, 0, 200)


def picture(deck=np.s_[250:258, 260:390], wheels=(270, 365)):
    frame = np.zeros((360, 640, 3), np.uint8)
    frame[70:250, 305:335], frame[deck] = PERSON, DECK
    for column in wheels:
        frame[258:272, column : column + 14] = WHEEL
    return frame


def parse(frame):
    names = np.select([frame[..., 0] > 100, frame[..., 2] > 100], ["person", "other"], "ground")
    return np.float32([names == part for part in PARTS])


def propose(frame, _):
    logits = np.where(frame[..., 1:].max(2) > 100, MAX_LOGIT, -MAX_LOGIT).astype(np.float32)
    return [SimpleNamespace(logits=logits, quality=0.9)]


NETWORK = SimpleNamespace(sam=SimpleNamespace(encode=lambda frame: frame, propose=propose))


def test_a_deck_that_passes_for_ground_is_found_by_its_wheels():
    around, point = find_board({0: picture(wheels=()), 7: picture()}, parse, NETWORK)
    box = around.box((360, 640))
    assert (around.frame, box.x, box.right) == (
        7,
        pytest.approx(260, abs=2),
        pytest.approx(390, abs=2),
    )
    assert picture()[round(360 * point.y), round(640 * point.x), 1:].max() == 200


@pytest.mark.parametrize(
    "frame",
    [picture(deck=np.s_[250:300, 230:420]), picture(deck=np.s_[:0])],
    ids=["a patch of ground", "litter"],
)
def test_what_is_no_board_is_left(frame):
    assert find_board({0: frame}, parse, NETWORK) == []


def test_a_board_belongs_to_whoever_stands_on_it():
    rider, deck, _ = cv2.split(np.float32(picture() > 100))
    assert _rider_of(deck, [np.roll(rider, 200, 1), rider]) == 1
    assert _rider_of(deck, [np.roll(rider, 200, 1)]) is None


def test_a_board_stays_although_the_matte_of_its_rider_has_taken_a_dog():
    rider, deck, _ = cv2.split(np.float32(picture() > 100))
    dog, parts = np.s_[180:250, 200:305], parse(picture())
    rider[dog], parts[:, *dog] = 1, np.float32([x == "animal" for x in PARTS])[:, None, None]
    alpha, parts = _on_board(rider, deck, parts)
    (figure,) = _with_exact(parts, [alpha], None, False).figures
    np.testing.assert_array_equal(figure.alpha, deck)
