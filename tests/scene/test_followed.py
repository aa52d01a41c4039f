"""Exact figures take the place of the parser's."""

import numpy as np
import pytest

from soundini.scene.figures import FigureTracker
from soundini.scene.layers import PARTS, Layers
from soundini.scene.objects.followed import _with_exact

SIZE = 90, 160
GREY = np.full((*SIZE, 3), 0.5, np.float32)
DANCER = np.s_[20:85, 70:90]


def layers_of(*parsed):
    """Return the layers of a frame in which the parser sees people in some boxes, and the dancer is followed."""
    parts = np.zeros((len(PARTS), *SIZE), np.float32)
    for box in parsed:
        parts[PARTS.index("person")][box] = 1
    parts[PARTS.index("ground")] = 1 - parts.sum(0)
    alpha = np.zeros(SIZE, np.float32)
    alpha[DANCER] = 1
    mattes = _with_exact(parts, [alpha], FigureTracker())
    assert mattes.parts.sum(0) == pytest.approx(1, abs=1e-3)
    return Layers(mattes.parts, GREY, figures=mattes.figures), alpha


def test_the_rim_of_the_parser_goes_and_what_it_missed_comes():
    layers, alpha = layers_of(np.s_[18:60, 68:92])
    assert np.abs(layers.front - alpha).max() < 0.01


def test_a_crowd_behind_a_figure_keeps_its_own_depth():
    layers, _ = layers_of(DANCER, np.s_[25:45, 10:150])
    hidden = layers.hiding(65)
    assert hidden[35, 80] > 0.99
    assert hidden[35, 30] == hidden[35, 130] == 0
    assert layers.hiding(40)[35, 30] > 0.99
