"""The prompt of a sound names what its region shows."""

from dataclasses import make_dataclass
from types import SimpleNamespace

import numpy as np
import pytest

from soundini.sampling.pictures.prompts import with_prompts
from soundini.scene.parts import PARTS
from soundini.sound.hearing.table import read_table

Timeline = make_dataclass("Timeline", ["sound", "prompts"])


@pytest.mark.parametrize(
    ("name", "kind", "part", "rows", "wording"),
    [
        ("Thunderstorm", "surface", "sky", 10, "{}, sky only"),
        ("Fire", "frame", "vehicle", 3, "a vehicle amid {}"),
        ("Fire", "fire", "vehicle", 3, "{}"),
        ("Ocean", "frame", "vehicle", 3, "{}"),
        ("Ocean", "frame", "animal", 9, "an animal amid {}"),
        ("Ocean", "surface", "animal", 9, "{}"),
    ],
)
def test_a_prompt_names_the_subject_only_where_it_is_sampled(name, kind, part, rows, wording):
    """The region is the upper half of the frame, and the part fills some of its ten rows."""
    look = read_table()[name]
    timeline = Timeline(SimpleNamespace(look=[look]), np.array(look.phrases[:1]))
    parts = np.zeros((len(PARTS), 20, 8), np.float32)
    parts[PARTS.index(part), :rows] = parts[PARTS.index("ground"), rows:] = 1
    mask = np.zeros((40, 16), np.float32)
    mask[:20] = 1
    place = SimpleNamespace(samples=lambda: iter([(parts, mask)]))
    assert with_prompts(timeline, "", place, kind).prompts == [wording.format(look.phrases[0])]
    assert with_prompts(timeline, "lava", place, kind).prompts == ["lava"]
