"""Amounts of memory, and the settings that are chosen to fit into one."""

import pytest

from soundini.config.parsing import parse_bytes
from soundini.config.presets import override
from soundini.config.recipe import Recipe
from soundini.errors import ConfigError
from soundini.sampling.cost import ways_to_compute


@pytest.mark.parametrize(
    ("text", "amount"),
    [
        ("4GB", 4e9),
        ("1.5 GiB", 1.5 * 2**30),
        ("1,5GB", 1.5e9),
        ("800m", 8e8),
        ("123", 123),
        ("2 tb", 2e12),
    ],
)
def test_amounts(text, amount):
    assert parse_bytes(text) == amount


@pytest.mark.parametrize("text", ["much", "", "4GBs", "-1GB", "4ib"])
def test_what_is_no_amount(text):
    with pytest.raises(ValueError, match="4GB"):
        parse_bytes(text)


def test_recipe_refuses_what_is_no_amount():
    with pytest.raises(ConfigError, match=r"compute\.memory"):
        override(Recipe(), ["compute.memory=much"])


def ways(*settings):
    """Windows and chunks, from the fastest way to compute to the leanest."""
    recipe = override(Recipe(), ["window.frames=5", *settings])
    found = list(ways_to_compute(recipe))
    assert {way.compute.memory for way in found} == {""}
    return [(way.window.frames, way.compute.chunk) for way in found]


def test_a_limit_makes_chunks_smaller_and_then_windows():
    full = [(5, 0), (5, 4), (5, 3), (5, 2), (5, 1)]
    assert ways("compute.memory=1GB") == [*full, (4, 1), (3, 1), (2, 1)]
    assert ways("compute.memory=1GB", "compute.chunk=2")[:2] == [(5, 2), (5, 1)]


def test_without_a_limit_only_open_settings_are_chosen():
    assert ways() == [(5, 0)]
    assert ways("compute.chunk=2") == [(5, 2)]
    assert ways("compute.chunk=auto") == [(5, 0), (5, 4), (5, 3), (5, 2), (5, 1)]
