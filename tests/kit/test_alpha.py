"""A known alpha of fine strands reaches the blend as it is, and leaves its green screen behind."""

from dataclasses import replace
from types import SimpleNamespace

import numpy as np
import pytest

from soundini.base.pixels import blend
from soundini.base.resize import shrink
from soundini.kit import Canvas
from soundini.kit.testing import sample_scene
from soundini.kit.water import pour
from soundini.scene.layers import Layers
from soundini.scene.masks.parts import masks_of_parts
from soundini.scene.objects.followed import _with_exact
from soundini.scene.parts import PARTS

HAIR, GREEN, BLUE = np.float32([(0.5, 0.2, 0.1), (0.1, 0.9, 0.1), (0.1, 0.2, 0.9)])
ALPHA = np.zeros((540, 960), np.float32)
ALPHA[150:, 300:660] = 1
STRANDS = np.s_[60:140, 305:655:7]
ALPHA[STRANDS] = np.resize([0.1, 0.3, 0.45, 0.7], 50)


def before(colour):
    return blend(np.full((*ALPHA.shape, 3), colour), HAIR, ALPHA)


@pytest.fixture(scope="module")
def mattes():
    parts = np.zeros((len(PARTS), 108, 192), np.float32)
    parts[PARTS.index("person")] = shrink(ALPHA, (192, 108))
    parts[PARTS.index("building")] = 1 - parts.sum(0)
    return _with_exact(parts, [ALPHA], None, is_portrait=True)


def scene_of(mattes, colour):
    layers = Layers(mattes.parts, before(colour), figures=mattes.figures)
    return replace(sample_scene(), picture=layers.picture, layers=layers, matte=np.ones_like(ALPHA))


def test_there_is_one_alpha(mattes):
    layers = scene_of(mattes, GREEN).layers
    source = SimpleNamespace(follow=lambda frames, *_: (mattes for _ in frames))
    (mask,) = masks_of_parts("person", [np.uint8(255 * layers.picture)], mattes=source)
    for alpha in (layers.front, layers.hiding(0), layers.hiding(400), 1 - layers.background, mask):
        assert np.abs(alpha - ALPHA).max() < 1e-3


def test_paint_behind_strands_looks_as_if_they_were_filmed_before_it(mattes):
    canvas = Canvas(scene_of(mattes, GREEN))
    canvas.paint(1.0, BLUE, row=0)
    assert np.abs(blend(before(GREEN), BLUE, 1 - ALPHA) - before(BLUE)).max() > 0.15
    assert np.abs(canvas.picture - before(BLUE)).max() < 0.03


def test_strands_before_water_keep_nothing_of_their_wall(mattes):
    picture = before(GREEN)
    pour(scene_of(mattes, GREEN), picture, np.full_like(picture, BLUE), 1 - ALPHA)
    assert np.abs(picture - before(BLUE))[STRANDS].max() < 0.03
