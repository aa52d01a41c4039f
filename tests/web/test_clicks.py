"""A click means the cup, also where the seeker finds an arm with it."""

import numpy as np
import pytest

from soundini.scene.masks.objects import parse_marks
from soundini.web.clicks import mark_for

CUP = "0.2000,0.5000,0.2000,0.3000"


def mark(text):
    return parse_marks(text, (100, 100))[0][0]


def seeker(gap):
    """Take cup and arm for one thing, unless a box cuts them apart."""
    picture = np.zeros((100, 100, 3), np.uint8)
    picture[50:80, 20:40] = 200, 30, 30
    picture[: 50 - gap, 25:60] = 220, 170, 150

    def look(text):
        box, inside = (
            mark(text).prompt(0).box((100, 100)),
            np.full((100, 100), not mark(text).width),
        )
        inside[box.y : box.bottom, box.x : box.right] = True
        return picture, inside & picture.any(-1)

    return look


@pytest.mark.parametrize(
    ("click", "first", "gap", "meant"),
    [
        ("0.3,0.65@7", None, 5, f"{CUP}@7"),
        ("0.3,0.65@7", None, 0, "0.3,0.65@7"),
        ("0.3,0.65@7", f"{CUP}@0", 0, f"{CUP}@7"),
        ("0.4,0.2@7", f"{CUP}@0", 5, "0.2500,0.0000,0.3500,0.4500@7"),
        ("0.9,0.9@7", f"{CUP}@0", 0, None),
    ],
    ids=["apart", "whole", "like the first", "another thing", "beside it"],
)
def test_the_mark_is_of_what_was_clicked(click, first, gap, meant):
    assert mark_for(mark(click), first and mark(first), seeker(gap)) == meant


@pytest.mark.parametrize(("grain", "found"), [(5, "0.4950,0.4917,0.0175,0.0233@0"), (120, None)])
def test_a_small_thing_is_found_by_its_colour_and_a_pebble_among_others_is_not(grain, found):
    picture = np.random.default_rng(0).integers(100, 100 + grain, (600, 800, 3), np.uint8)
    picture[296:308, 397:409] = 220, 160, 90

    def look(text):
        return picture, np.full((600, 800), bool(mark(text).width))

    assert mark_for(mark("0.505,0.505@0"), None, look) == found
