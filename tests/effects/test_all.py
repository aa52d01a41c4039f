"""Invariants of every effect, whatever the scene."""

from concurrent.futures import ThreadPoolExecutor

import numpy as np
import pytest

from soundini.effects.registry import builtin_effects
from soundini.kit.scene import Moment, Scene
from soundini.parsing.layers import PARTS, Layers, unknown


def clip_frame(size, seed=0):
    return np.random.default_rng(seed).random((*size, 3), np.float32)


@pytest.mark.parametrize("effect", builtin_effects())
@pytest.mark.parametrize("size", [(17, 96), (96, 17), (64, 64)])
def test_any_frame_takes_any_effect(effect, size):
    """Small and narrow frames, that were not parsed, or that the network makes nonsense of."""
    picture = clip_frame(size)
    shares = np.random.default_rng(1).dirichlet(np.ones(len(PARTS)), (9, 12)).astype(np.float32)
    for layers in (unknown(picture), Layers(shares.transpose(2, 0, 1), picture)):
        for amount in (0.02, 1.0):
            scene = Scene(
                picture, layers, np.ones(size, np.float32), amount, 3, Moment(1.0, age=0.2)
            )
            drawn = builtin_effects()[effect](scene)
            assert drawn.shape == picture.shape
            assert np.isfinite(drawn).all()
            assert np.array_equal(drawn, builtin_effects()[effect](scene))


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


@pytest.mark.parametrize("effect", builtin_effects())
def test_half_the_amount_is_about_half_the_effect(effect):
    picture, layers = meadow()
    moment = Moment(1.0, moved=(0.0, 5.0), heading=(0.0, 1.0), age=1.0)

    def change(amount):
        scene = Scene(picture, layers, np.ones(picture.shape[:2], np.float32), amount, 3, moment)
        return np.abs(np.clip(builtin_effects()[effect](scene), 0, 1) - picture).mean()

    assert 0.3 < change(0.5) / change(1.0) < 0.8


@pytest.mark.parametrize("effect", builtin_effects())
def test_frames_drawn_in_threads_are_those_drawn_alone(effect):
    picture, layers = meadow()

    def draw(frame):
        moment = Moment(frame / 24, moved=(0.0, frame), heading=(0.0, 1.0), age=frame / 24)
        matte = np.ones(picture.shape[:2], np.float32)
        return builtin_effects()[effect](Scene(picture, layers, matte, 1.0, 3, moment))

    with ThreadPoolExecutor(4) as pool:
        together = list(pool.map(draw, range(8)))
    assert all(np.array_equal(draw(frame), together[frame]) for frame in (6, 1))
