"""Reference frames of the built-in effects, so that no picture changes by accident.

After a change that is meant, look at the pictures, and run this file to write ``pictures.npz`` again.
"""

from pathlib import Path

import cv2
import numpy as np
import pytest

from soundini.effects.registry import builtin_effects
from soundini.kit.compose import Take, draw_effects
from soundini.kit.scene import Moment
from soundini.parsing.layers import PARTS

REFERENCE = Path(__file__).with_name("pictures.npz")
SIZE = HEIGHT, WIDTH = 216, 384
CELLS = (32, 18)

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
EARLY = Moment(0.4, (6.0, 20.0), (0.15, 1.0), 2, 0.1)
LATE = Moment(3.3, (40.0, 150.0), (1.0, 0.2), 70, 1.2, (-25.0, 4.0), (-9.0, 1.0), 0.7)
CASES = {
    "street": ("street", 1.0, EARLY, None),
    "street, later": ("street", 0.5, LATE, None),
    "region": ("street", 0.9, EARLY, np.s_[50:210, 100:350]),
    "car": ("car", 1.0, LATE, None),
    "lake": ("lake", 0.8, EARLY, None),
    "room": ("room", 1.0, EARLY, None),
}


def draw(name, case):
    scene, amount, moment, region = CASES[case]
    picture = np.zeros((*SIZE, 3))
    labels = np.zeros(SIZE, int)
    for part, box, color in SCENES[scene]:
        labels[box] = PARTS.index(part)
        picture[box] = color
    picture += 0.04 * (np.random.default_rng(0).random((*SIZE, 1)) - 0.5)
    picture = np.round(255 * picture.clip(0, 1)).astype(np.uint8)
    parts = (np.arange(len(PARTS))[:, None, None] == labels[::2, ::2]).astype(np.float32)
    mask = np.zeros(SIZE, np.float32)
    mask[region or np.s_[:]] = 1
    effect = builtin_effects()[name]
    takes = [Take(effect, effect.settings(), amount, [moment])]
    return draw_effects(picture, parts, mask, takes, seed=1, spread=False, layout=None)


def fingerprint(picture):
    """Return the mean colour of each cell, and the strength of its fine structure."""
    light = picture.astype(np.float32)
    detail = 4 * np.abs(light - cv2.blur(light, (5, 5))).mean(-1)
    cells = cv2.resize(np.dstack([light, detail]), CELLS, interpolation=cv2.INTER_AREA)
    return np.round(cells.clip(0, 255)).astype(np.uint8)


@pytest.mark.parametrize("case", CASES)
@pytest.mark.parametrize("name", builtin_effects())
def test_the_picture_is_as_it_was(name, case):
    with np.load(REFERENCE) as stored:
        expected = stored[name][list(CASES).index(case)]
    difference = cv2.absdiff(fingerprint(draw(name, case)), expected)
    # Other processors and versions of OpenCV round differently, which can move an edge by a pixel.
    assert difference.mean() < 0.4
    assert np.quantile(difference, 0.995) <= 5


if __name__ == "__main__":
    pictures = {
        name: [fingerprint(draw(name, case)) for case in CASES] for name in builtin_effects()
    }
    np.savez_compressed(REFERENCE, **pictures)
