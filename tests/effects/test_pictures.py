"""Reference frames of the built-in effects, so that no picture changes by accident.

After a change that is meant, look at the pictures, and run this file to write ``pictures.npz`` again.
"""

from pathlib import Path

import cv2
import numpy as np
import pytest

from soundini.effects.registry import builtin_effects
from soundini.kit.compose import Composition, Take
from soundini.kit.scene import Moment
from soundini.kit.testing import sample_scene
from soundini.scene.footage import Seen
from soundini.scene.mattes import Mattes
from soundini.scene.stock import CameraLook

REFERENCE = Path(__file__).with_name("pictures.npz")
CELLS = (32, 18)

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
    place, amount, moment, region = CASES[case]
    scene = sample_scene(place)
    picture = np.round(255 * scene.picture).astype(np.uint8)
    parts = scene.layers.shares
    mask = np.zeros(scene.size, np.float32)
    mask[region or np.s_[:]] = 1
    effect = builtin_effects()[name]
    takes = [Take(effect, effect.settings(), amount, [moment])]
    drawn = Composition(
        Seen(picture, Mattes(parts)),
        mask,
        takes,
        seed=1,
        spread=False,
        layout=None,
    ).draw(picture)
    return CameraLook.of(picture).filmed(picture, drawn, moment.time)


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
