"""The prompt of a sound names what its region shows."""

from dataclasses import replace
from types import SimpleNamespace

import numpy as np
import pytest

from soundini.config.sound import SoundConfig
from soundini.hearing.ear import embedded_ear
from soundini.media.synthetic.sounds import crackle
from soundini.sampling.phrases import phrases_of
from soundini.scene.parts import PARTS
from soundini.soundtrack.hearing import hear


@pytest.fixture(scope="module")
def heard():
    return hear(crackle(0.5), embedded_ear(), SoundConfig())


@pytest.mark.parametrize(
    ("name", "part", "rows", "wording"),
    [
        ("Thunderstorm", "sky", 10, "{}, sky only"),
        ("Thunderstorm", "sky", 5, "{}"),
        ("Fire", "vehicle", 3, "a vehicle amid {}"),
        ("Ocean", "vehicle", 3, "{}"),
        ("Ocean", "animal", 9, "an animal amid {}"),
    ],
)
def test_a_prompt_names_the_subject(heard, name, part, rows, wording):
    """The region is the upper half of the frame, and the part fills some of its ten rows."""
    shares = np.zeros_like(heard.chosen_classes.shares)
    shares[:, heard.chosen_classes.names.index(name)] = 1
    track = replace(heard, chosen_classes=replace(heard.chosen_classes, shares=shares))
    parts = np.zeros((len(PARTS), 20, 8), np.float32)
    parts[PARTS.index(part), :rows] = parts[PARTS.index("ground"), rows:] = 1
    mask = np.zeros((40, 16), np.float32)
    mask[:20] = 1
    place = SimpleNamespace(samples=lambda: iter([(parts, mask)]))
    frames = list(range(len(shares)))
    expected = wording.format(heard.table[name].phrases[0])
    assert phrases_of(track, frames, "", place)[0] == {expected: 1}
    assert phrases_of(track, frames, "lava", place)[0] == {"lava": 1}
