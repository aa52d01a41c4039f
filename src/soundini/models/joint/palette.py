"""Estimate the colour of each frame's effect, by comparing its *target* (the CLIP embedding that guides it) with colour phrases.

Sampling starts from this colour, because guidance alone leaves a surface grey.
"""

from collections.abc import Sequence
from dataclasses import dataclass

import torch
from torch import Tensor

from soundini.models.joint.looks import Looks
from soundini.sound.hearing.looks import blazes
from soundini.sound.hearing.table import Look

COLOURS = {
    "something black": (0.06, 0.06, 0.08),
    "something dark grey": (0.25, 0.26, 0.29),
    "something grey": (0.5, 0.5, 0.5),
    "something white": (0.88, 0.9, 0.95),
    "something blue": (0.15, 0.4, 0.7),
    "something dark blue": (0.07, 0.15, 0.33),
    "something turquoise": (0.15, 0.6, 0.62),
    "something green": (0.25, 0.48, 0.17),
    "something yellow": (0.9, 0.78, 0.2),
    "something golden": (0.8, 0.58, 0.15),
    "something orange": (0.9, 0.45, 0.1),
    "something red": (0.7, 0.1, 0.08),
    "something pink": (0.92, 0.55, 0.68),
    "something purple": (0.42, 0.2, 0.58),
    "something brown": (0.38, 0.25, 0.14),
    "something beige": (0.8, 0.7, 0.55),
    "a fiery explosion": (0.78, 0.4, 0.14),
    "ocean waves": (0.16, 0.47, 0.56),
    "a river": (0.27, 0.46, 0.49),
    "storm clouds": (0.24, 0.27, 0.34),
    "a meadow": (0.36, 0.5, 0.2),
    "snow": (0.86, 0.9, 0.96),
    "sand": (0.82, 0.66, 0.44),
    "dry earth": (0.55, 0.42, 0.3),
    "a wet street": (0.3, 0.34, 0.39),
}
"""RGB in [0, 1]. The table was written by a language model."""
_INVERSE_TEMPERATURE = 25.0
"""Inverse temperature of the softmax over these phrases."""
COLD = ("ocean waves", "a river", "a waterfall", "water", "rain", "storm clouds", "snow", "fog")
_COLD_COSINE = 0.22
"""Minimum cosine with a ``COLD`` phrase for a target to get no glowing embers. A flood scores 0.29, and poppies 0.03."""


@dataclass(frozen=True, eq=False)
class Palette:
    """The starting colour of the effect in each of ``T`` frames.

    Args:
        colours: RGB in [-1, 1], ``[T, 3]``.
        is_cold: whether the target is water or weather, in which nothing glows, ``[T]``.
    """

    colours: Tensor
    is_cold: Tensor

    @classmethod
    def of(cls, looks: Looks, embeds: Tensor) -> Palette:
        weights = torch.softmax(_INVERSE_TEMPERATURE * looks.likeness(embeds, COLOURS), 1)
        colours = 2 * weights @ torch.tensor(list(COLOURS.values())) - 1
        return cls(colours, looks.likeness(embeds, COLD).amax(1) > _COLD_COSINE)

    @classmethod
    def plain(cls, looks: Sequence[Look]) -> Palette:
        """Make a fallback palette for an encoder without text input: fixed colours for fire, water and sky, else grey."""
        by_part = {"water": "ocean waves", "sky": "storm clouds"}
        places = (next(filter(None, map(by_part.get, x.parts)), "something grey") for x in looks)
        names = ["something orange" if blazes(x) else n for x, n in zip(looks, places, strict=True)]
        colours = 2 * torch.tensor([COLOURS[name] for name in names]) - 1
        return cls(colours, torch.tensor([name in COLD for name in names]))

    def __getitem__(self, rows: list[int]) -> Palette:
        return Palette(self.colours[rows], self.is_cold[rows])
