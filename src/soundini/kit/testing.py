"""Synthetic scenes, and the contract that every effect must keep. The tests of built-in effects and of plug-ins use both."""

from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from typing import Any

import cv2
import numpy as np
from numpy.lib.stride_tricks import sliding_window_view

from soundini.kit.effect import Effect
from soundini.kit.flashes import (
    FLASH_LUMINANCE_STEP,
    MAX_FLASHES_PER_SECOND,
    Reversals,
    area_colors,
    luminance_of,
    srgb_to_linear,
)
from soundini.kit.scene import Moment, Scene
from soundini.scene.layers import Layers, unknown
from soundini.scene.parts import PARTS

SIZE = (216, 384)
TINY_SIZE = (36, 64)

FLASH_TEST_FPS = 24
SATURATED_RED_SHARE = 0.8
RED_FLASH_STEP = 0.2  # distance in the chromaticity diagram of CIE 1976
SCREEN_BLACK = 0.002  # linear black level of a screen, added so that black has a chromaticity

SCENES = {
    "street": (
        ("sky", np.s_[:], (0.5, 0.65, 0.9)),
        ("ground", np.s_[90:], (0.42, 0.4, 0.38)),
        ("building", np.s_[30:100, :70], (0.6, 0.5, 0.4)),
        ("plants", np.s_[40:120, 260:], (0.2, 0.35, 0.15)),
        ("person", np.s_[70:180, 150:190], (0.7, 0.2, 0.2)),
    ),
    "car": (
        ("mountain", np.s_[:], (0.3, 0.35, 0.4)),
        ("ground", np.s_[70:], (0.5, 0.45, 0.3)),
        ("vehicle", np.s_[100:160, 120:260], (0.2, 0.3, 0.7)),
    ),
    "lake": (
        ("sky", np.s_[:], (0.7, 0.75, 0.85)),
        ("water", np.s_[80:], (0.2, 0.35, 0.5)),
    ),
    "room": (
        ("building", np.s_[:], (0.2, 0.17, 0.15)),
        ("other", np.s_[30:70, 30:80], (1.0, 0.9, 0.6)),
        ("person", np.s_[40:, 140:260], (0.5, 0.35, 0.3)),
    ),
}
"""The parts of each sample scene from back to front, with their boxes and colours."""


def sample_scene(name: str = "street") -> Scene:
    """Return a small synthetic scene at the full amount, shortly after an onset: ``street``, ``car``, ``lake`` or ``room``."""
    image = np.zeros((*SIZE, 3))
    labels = np.zeros(SIZE, int)
    for part, box, color in SCENES[name]:
        labels[box] = PARTS.index(part)
        image[box] = color
    image += 0.04 * (np.random.default_rng(0).random((*SIZE, 1)) - 0.5)
    image = image.clip(0, 1).astype(np.float32)
    shares = (np.arange(len(PARTS))[:, None, None] == labels[::2, ::2]).astype(np.float32)
    moment = Moment(1.0, (6.0, 20.0), (0.15, 1.0), age=0.3)
    return Scene(image, Layers(shares, image), np.ones(SIZE, np.float32), 1.0, 3, moment)


def check_effect(effect: Effect) -> None:
    """Raise an ``AssertionError`` unless an effect keeps the contract.

    The effect must have a description, and draw frames of any shape and content, with and without a region. It must be
    deterministic, and must not modify the scene. A larger amount must change the frame more, and a tiny amount hardly at all.
    Each setting must have a help text and a visible result. During a steady sound, the effect must not flash more than three
    times a second, even with all settings at their maximum.
    """

    def require(condition: object, requirement: str) -> None:
        if not condition:
            raise AssertionError(f"{effect.name}: {requirement}")

    def draw(scene: Scene) -> np.ndarray:
        before = scene.picture.copy(), scene.matte.copy()
        image = effect(scene)
        require(np.isfinite(image).all(), "must draw finite values")
        kept = map(np.array_equal, before, (scene.picture, scene.matte), strict=True)
        require(all(kept), "must leave the scene as it was")
        return np.clip(image, 0, 1)

    require(effect.description, "needs a docstring")
    for scene in _odd_scenes():
        draw(scene)
    scenes = [sample_scene(name) for name in SCENES]
    images = [draw(scene) for scene in scenes]
    with ThreadPoolExecutor(len(scenes)) as pool:
        same = map(np.array_equal, images, pool.map(draw, scenes), strict=True)
        require(all(same), "must draw a scene the same way every time")
    tiny, small, half = (
        sum(np.abs(draw(replace(each, amount=amount)) - each.picture).mean() for each in scenes)
        for amount in (0.02, 0.15, 0.5)
    )
    full = sum(np.abs(a - b.picture).mean() for a, b in zip(images, scenes, strict=True))
    require(tiny <= small < half < full, "must change more with a larger amount")
    require(tiny < 0.15 * full, "must change hardly anything with a tiny amount")
    for name, schema in effect.settings.model_json_schema()["properties"].items():
        require(schema.get("description"), f"the setting {name} needs a docstring")
        values = _other_values(schema)
        require(values, f"the setting {name} must be a number, a switch, a choice or a colour")
        same_as_default = []
        for value in values:
            settings = effect.settings.model_validate({name: value})
            others = (draw(replace(scene, settings=settings)) for scene in scenes)
            changes = (np.abs(a - b).max() > 0.01 for a, b in zip(others, images, strict=True))
            if not any(changes):
                same_as_default.append(value)
        # A default of "auto" resolves to one of the other choices, so allow one match.
        for value in same_as_default[schema["default"] == "auto" :]:
            require(False, f"the setting {name}={value} must change the picture")
    for values in ({}, _largest_settings(effect)):
        is_safe = _flashes_in_steady_sound(effect, values) <= MAX_FLASHES_PER_SECOND
        require(is_safe, f"must not flash more than three times a second with settings {values}")


def flashes_a_second(images: Sequence[np.ndarray], rate: float) -> int:
    """Return the maximum number of flashes per second in any large area, as criterion 2.3.1 of WCAG 2.2 defines them.

    A flash is two opposite changes of the relative luminance by a tenth, or of saturated red. A large area is a sixth of the
    frame's height and width, which is a quarter of WCAG's reference field of view. Each area's mean colour is measured.

    Args:
        images: ``[H, W, 3]`` in [0, 1].
        rate: frames per second.
    """
    colors = np.array([area_colors(srgb_to_linear(image)).reshape(-1, 3) for image in images])
    from_red = _distance_from_red(colors + SCREEN_BLACK)
    by_luminance = _reversals(luminance_of(colors), FLASH_LUMINANCE_STEP)
    changes = np.hstack([by_luminance, _reversals(from_red, RED_FLASH_STEP)])
    windows = sliding_window_view(changes, min(round(rate), len(changes)), 0)
    return int(windows.sum(-1).max()) // 2


def _distance_from_red(colors: np.ndarray) -> np.ndarray:
    """Return how far each area of ``[T, areas, 3]`` is from its reddest chromaticity, or 0 if that is not saturated."""
    xyz = cv2.cvtColor(colors.astype(np.float32), cv2.COLOR_RGB2XYZ)
    chromaticities = (xyz @ (4, 9j, 0)) / (xyz @ (1, 15, 3))  # u' + i v'
    red = colors[..., 0] / colors.sum(-1)
    reddest = np.take_along_axis(chromaticities, red.argmax(0)[None], 0)
    return np.abs(chromaticities - reddest) * (red.max(0) >= SATURATED_RED_SHARE)


def _reversals(values: np.ndarray, step: float) -> np.ndarray:
    reversals = Reversals(values[0], step)
    return np.array([reversals.add(now) for now in values])


def detailed_picture() -> np.ndarray:
    """Return the street at ``TINY_SIZE``, with light and dark patches that flash if they move fast."""
    image = cv2.resize(sample_scene().picture, TINY_SIZE[::-1], interpolation=cv2.INTER_AREA)
    patches = np.random.default_rng(0).uniform(-0.4, 0.4, (TINY_SIZE[0] // 4, TINY_SIZE[1] // 4, 1))
    return np.clip(image + patches.repeat(4, 0).repeat(4, 1), 0, 1).astype(np.float32)


def _largest_settings(effect: Effect) -> dict[str, Any]:
    schemas = effect.settings.model_json_schema()["properties"]
    return {name: schema["maximum"] for name, schema in schemas.items() if "maximum" in schema}


def _flashes_in_steady_sound(effect: Effect, values: dict[str, Any]) -> int:
    """Count the flashes per second that an effect makes without any onset. Limiting the rate of onsets cannot prevent these."""
    image = detailed_picture()
    layers = Layers(sample_scene().layers.shares[:, ::3, ::3], image)
    settings = effect.settings.model_validate(values)
    scene = Scene(image, layers, np.ones(TINY_SIZE, np.float32), 1.0, 3, settings=settings)
    times = (np.arange(FLASH_TEST_FPS + 1) / FLASH_TEST_FPS).tolist()
    frames = [effect(replace(scene, moment=Moment(time, age=time))) for time in times]
    return flashes_a_second(frames, FLASH_TEST_FPS)


def _odd_scenes() -> Iterator[Scene]:
    """Yield edge cases: small and narrow frames, with no segmentation or with a random one."""
    rng = np.random.default_rng(0)
    nonsense = rng.dirichlet(np.ones(len(PARTS)), (9, 12)).astype(np.float32).transpose(2, 0, 1)
    for size in ((17, 96), (96, 17), (64, 64)):
        image = rng.random((*size, 3), np.float32)
        ones = np.ones(size, np.float32)
        for layers in (unknown(image), Layers(nonsense, image)):
            for amount, matte in ((0.02, ones), (1.0, ones), (1.0, np.tril(ones))):
                yield Scene(image, layers, matte, amount, 3, Moment(1.0, age=0.2))


def _other_values(schema: dict[str, Any]) -> list[Any]:
    """Return values of a setting other than its default: its limits, if it has any."""
    default = schema["default"]
    if isinstance(default, int | float) and not isinstance(default, bool):
        values = [schema[end] for end in ("minimum", "maximum") if end in schema]
        values = [value for value in values if value != default] or [2 * default or 1]
    elif schema.get("format") == "color":
        values = ["#ff00ff", "#000000"]
    else:
        values = [True, False] if isinstance(default, bool) else schema.get("enum", [])
    return [value for value in values if value != default]
