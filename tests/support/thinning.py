"""Mark the cases that only ``make test-all`` runs."""

from itertools import product

import pytest


def extra(*values):
    """Return a case that repeats what another case tests."""
    return pytest.param(*values, marks=pytest.mark.exhaustive)


def crossed(*axes):
    """Return all combinations. Each value of each axis is in one that always runs, and the others are extra."""
    axes = [list(axis) for axis in axes]
    diagonal = {tuple(i % len(axis) for axis in axes) for i in range(max(map(len, axes)))}
    places = product(*(range(len(axis)) for axis in axes))
    cases = zip(places, product(*axes), strict=True)
    return [pytest.param(*case) if place in diagonal else extra(*case) for place, case in cases]
