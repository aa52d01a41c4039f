"""Share steps and noise levels between a coarse stage and a fine one.

A small prior composes a picture only at about the size of its training crops. The second stage enlarges the picture, and
adds less noise, because its frames are already steady.
"""

_SECOND_LEVEL = 0.56
"""The noise level at which the second stage begins, as a share of the first one's."""
_LAST_LEVELS = (0.25, 0.14)
"""Shares of their first levels from which the stages jump to the clean picture."""
_STEP_DECAY = 0.43
"""The steps of the second stage, relative to those of the first."""
FEWEST_STEPS = 6


def split_steps(steps: int, start: float) -> list[tuple[int, float, float]]:
    """Return the steps, and the first and the last noise level, of both stages."""
    first = 2 + round((steps - 4) / (1 + _STEP_DECAY))
    stages = zip((first, steps - first), (start, _SECOND_LEVEL * start), _LAST_LEVELS, strict=True)
    return [(count, level, level * last) for count, level, last in stages]
