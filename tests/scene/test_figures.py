"""Figures keep their identity and depth, and one rule says what they hide."""

import numpy as np
import pytest

from soundini.scene.figures import FigureTracker
from soundini.scene.layers import Layers, bystanders
from soundini.scene.parts import FOREGROUND, LIVING, PARTS

SIZE = 90, 160
GREY = np.full((*SIZE, 3), 0.5, np.float32)


def front_of(*boxes):
    front = np.zeros(SIZE, np.float32)
    for box in boxes:
        front[box] = 1
    return front


def shares_of(person):
    shares = np.zeros((len(PARTS), *SIZE), np.float32)
    shares[PARTS.index("person")] = person
    shares[PARTS.index("ground")] = 1 - person
    return shares


def test_a_figure_keeps_its_id_while_it_moves_and_outgrows_another():
    tracker = FigureTracker()
    for step in range(20):
        walker = np.s_[40 - step : 60, 10 + 2 * step : 22 + 2 * step]
        figures = tracker.figures(front_of(walker, np.s_[20:50, 120:132]))
        ids = {figure.alpha[45, 125] > 0: figure.id for figure in figures}
        assert ids == {True: 1, False: 2}


def test_a_figure_that_is_missed_for_some_frames_is_known_again():
    tracker = FigureTracker()
    (first,) = tracker.figures(front_of(np.s_[20:60, 40:60]))
    for _ in range(5):
        assert tracker.figures(front_of()) == ()
    again, other = tracker.figures(front_of(np.s_[20:60, 44:64], np.s_[20:30, 120:130]))
    assert again.id == first.id != other.id


def test_legs_that_are_missed_in_one_frame_hardly_move_a_figure_back():
    tracker = FigureTracker()
    (whole,) = tracker.figures(front_of(np.s_[20:81, 40:60]))
    (legless,) = tracker.figures(front_of(np.s_[20:63, 40:60]))
    assert whole.foot == pytest.approx(0.9)
    assert 0.8 < legless.foot < 0.9


def test_a_figure_hides_what_stands_beyond_its_feet():
    layers = Layers(shares_of(front_of(np.s_[20:60, 20:50], np.s_[30:85, 100:130])), GREY)
    far, near = (40, 35), (40, 115)
    for row, hidden in {50: (1, 1), 75: (0, 1)}.items():
        assert (layers.hiding(row)[far], layers.hiding(row)[near]) == pytest.approx(
            hidden, abs=0.01
        )


def test_a_head_without_a_neck_is_as_near_as_its_body():
    person = front_of(np.s_[10:26, 62:78], np.s_[34:85, 55:85])
    person[26:34, 66:74] = 0.2
    alone = Layers(shares_of(person), GREY)
    known = Layers(shares_of(person), GREY, figures=FigureTracker().figures(person))
    assert alone.hiding(70)[18, 70] < 0.01
    assert known.hiding(70)[18, 70] > 0.99


def test_those_whom_a_region_is_meant_for_hide_nothing():
    person = front_of(np.s_[20:80, 60:90])
    assert bystanders(shares_of(person), None) == FOREGROUND
    assert bystanders(shares_of(person), front_of(np.s_[50:, :])) == LIVING
    assert bystanders(shares_of(person), person) == ()
