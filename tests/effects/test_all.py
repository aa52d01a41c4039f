"""Invariants of every effect, whatever the scene."""

from dataclasses import replace

import numpy as np
import pytest

from soundini.effects.registry import builtin_effects
from soundini.kit.scene import Moment, Scene
from soundini.kit.testing import check_effect, sample_scene
from soundini.scene.layers import Layers
from soundini.scene.parts import PARTS


@pytest.mark.long
@pytest.mark.parametrize("name", builtin_effects())
def test_the_contract_is_kept(name):
    check_effect(builtin_effects()[name])


@pytest.mark.long
@pytest.mark.parametrize("name", builtin_effects())
def test_another_seed_gives_another_picture(name):
    effect = builtin_effects()[name]
    scene = sample_scene()
    assert not np.array_equal(effect(scene), effect(replace(scene, seed=4)))


def meadow(size=(108, 192)):
    """Bushes behind brown ground, with somebody in front."""
    height, width = size
    picture = np.full((*size, 3), (0.3, 0.4, 0.2), np.float32)
    parts = np.full(size, PARTS.index("plants"))
    for part, place, colour in (
        ("ground", np.s_[height // 3 :], (0.45, 0.4, 0.35)),
        ("person", np.s_[height // 4 : height // 2, width // 2 : width // 2 + 16], (0.7, 0.3, 0.3)),
    ):
        parts[place] = PARTS.index(part)
        picture[place] = colour
    picture += np.random.default_rng(0).normal(0, 0.01, picture.shape).astype(np.float32)
    shares = (np.arange(len(PARTS))[:, None, None] == parts).astype(np.float32)
    return picture, Layers(shares, picture)


@pytest.mark.long
@pytest.mark.parametrize("effect", builtin_effects())
def test_half_the_amount_is_about_half_the_effect(effect):
    picture, layers = meadow()
    moment = Moment(1.0, moved=(0.0, 5.0), heading=(0.0, 1.0), age=1.0)

    def change(amount):
        scene = Scene(picture, layers, np.ones(picture.shape[:2], np.float32), amount, 3, moment)
        return np.abs(np.clip(builtin_effects()[effect](scene), 0, 1) - picture).mean()

    assert 0.3 < change(0.5) / change(1.0) < 0.8
