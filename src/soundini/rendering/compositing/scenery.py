"""The sky and the far land of a place. They are one picture for a whole shot: a drawing, or a sample that starts from it."""

from dataclasses import dataclass, replace
from typing import Self

import cv2
import numpy as np

from soundini.base.pixels import blend, blur, lerp, smoothstep
from soundini.rendering.compositing.sets import EmptySet, Land, land_of
from soundini.rendering.placement.vantage import Vantage
from soundini.sound.hearing.table import Look

PHRASES: dict[Land, str] = {
    "sea": "blue sky with white cumulus clouds over the sea",
    "river": "a forest on the banks of a river, under a blue sky",
    "hills": "forested hills and distant mountains under a blue sky with clouds",
    "rain": "misty forested hills under a grey overcast sky",
    "skyline": "forested hills and distant mountains",
    "smoke": "thick billowing smoke lit orange by a wildfire at night",
}
"""What each kind of land is sampled by."""
_NEAR = {"river": 0.24}
"""How far some kinds reach below the horizon, in shorter sides of the picture. The others need only a margin."""
_SKYLINE = 0.24
"""Height of the strip that holds the hills below a sampled sky, likewise."""
_TAKEN = 0.8
"""Share of a sample that replaces its drawing. All of it has burnt-out clouds."""
_SPECKS = 0.75
"""Share of its finest detail that a sampled sky loses. Guidance leaves specks in what should be smooth."""


@dataclass(frozen=True, eq=False)
class Scenery:
    """A panorama. Its fields have one size.

    Args:
        picture: in [0, 1].
        land: the alpha of all that is neither sky nor open ground.
        banks: the alpha of all but the open ground.
        mirrored: how much of its banks open water mirrors.
        extent: its left and top edge from the middle of the horizon, its width and its height, in picture heights.
    """

    picture: np.ndarray
    land: np.ndarray
    banks: np.ndarray
    mirrored: np.ndarray
    extent: tuple[float, float, float, float]

    @classmethod
    def drawn(
        cls, look: Look, vantage: Vantage, size: tuple[int, int], seed: int, *, is_sky: bool
    ) -> Self:
        """Draw all that a camera will see in its shot.

        Args:
            is_sky: whether the look is shown in the sky, and the scenery is only the land below it.
        """
        kind, side = land_of(look, is_sky=is_sky), min(vantage.aspect, 1)
        left, top, width, height = extent = extent_of(kind, vantage)
        rows, columns = np.indices(size, np.float32) + 0.5
        below, aside = (
            (top + height * rows / size[0]) / side,
            (left + width * columns / size[1]) / side,
        )
        drawing = EmptySet(below.astype(np.float32), aside.astype(np.float32), seed)
        picture, land, banks, mirrored = drawing.draw(kind, look)
        return cls(picture, land, banks, mirrored, extent)

    def with_sample(self, picture: np.ndarray) -> Self:
        picture = cv2.resize(picture, self.land.shape[::-1], interpolation=cv2.INTER_AREA)
        picture = lerp(self.picture, picture, _TAKEN)
        smooth = cv2.bilateralFilter(picture, 7, 0.12, 2)
        return replace(self, picture=blend(picture, smooth, _SPECKS * (1 - blur(self.land, 2))))

    def seen(self, vantage: Vantage, frame: int, size: tuple[int, int]) -> Self:
        """Return it in the pixels of one frame. Below its lower edge is open ground."""
        left, top, width, height = self.extent
        across, down = np.divide(self.land.shape[::-1], (width, height))
        x, y = vantage.aspect / 2 + vantage.turns[frame] + left, vantage.horizons[frame] + top
        steps = across * vantage.aspect / size[1], down / size[0]
        warp = np.array([(steps[0], 0, -x * across - 0.5), (0, steps[1], -y * down - 0.5)])
        warp[:, 2] += np.divide(steps, 2)
        flags, border = cv2.INTER_CUBIC | cv2.WARP_INVERSE_MAP, cv2.BORDER_REPLICATE
        picture, land, banks, mirrored = (
            cv2.warpAffine(field, warp, size[::-1], flags=flags, borderMode=border).clip(0, 1)
            for field in (self.picture, self.land, self.banks, self.mirrored)
        )
        rows = (np.arange(size[0], dtype=np.float32)[:, None] / size[0] - y) / height
        ends = smoothstep(rows, 1, 0.93)
        return replace(
            self, picture=picture, land=land * ends, banks=banks * ends, mirrored=mirrored * ends
        )


def extent_of(kind: Land, vantage: Vantage) -> tuple[float, float, float, float]:
    """Return the part of the panorama that a shot's camera sees, as in :class:`Scenery`."""
    side = min(vantage.aspect, 1)
    above = _SKYLINE * side if kind == "skyline" else float(vantage.horizons.max()) + 0.01
    left = -vantage.aspect / 2 - float(vantage.turns.max())
    width = vantage.aspect + float(np.ptp(vantage.turns))
    return left, -above, width, above + side * _NEAR.get(kind, 0.06)
