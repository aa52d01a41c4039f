"""The *scenery* of a place: its sky and its far land, as one panorama for a whole shot.

A *place* replaces the background of a shot; see :mod:`.place`. :mod:`.landscape` draws the panorama, and for a place that is in
focus, diffusion refines that drawing once.
"""

from dataclasses import dataclass, replace
from typing import Self

import cv2
import numpy as np

from soundini.base.pixels import blend, blur, lerp, smoothstep
from soundini.rendering.compositing.landscape import Land, Landscape, land_of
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
"""The text that guides the sampling of each kind of land."""
_RIVER_BELOW_HORIZON = 0.24  # how far a river's banks reach, in shorter sides of the frame
_MARGIN_BELOW_HORIZON = 0.06  # the same for the other kinds of land
_SKYLINE_HEIGHT = 0.24  # height of the strip of hills below a sampled sky, in the same unit
_SAMPLE_WEIGHT = 0.8  # weight of the sampled image against the drawing; alone, its clouds clip
_SKY_SMOOTHING = 0.75  # strength of the denoising of a sampled sky; guidance leaves specks


@dataclass(frozen=True, eq=False)
class Scenery:
    """A panorama with three mattes of the same size.

    Args:
        picture: its colours in [0, 1].
        land: the alpha of hills and trees.
        banks: the alpha of hills, trees and sky, which is everything except the open ground or water.
        mirrored: how strongly open water reflects its banks.
        extent: left, top, width and height in frame heights, with the origin at the middle of the horizon.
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
        """Draw the part of the panorama that the camera sees during its shot.

        Args:
            is_sky: whether the sound's effect is the sky, so that the scenery is only the land below it.
        """
        kind, side = land_of(look, is_sky=is_sky), min(vantage.aspect, 1)
        left, top, width, height = extent = extent_of(kind, vantage)
        rows, columns = np.indices(size, np.float32) + 0.5
        below = (top + height * rows / size[0]) / side
        aside = (left + width * columns / size[1]) / side
        drawing = Landscape(below.astype(np.float32), aside.astype(np.float32), seed)
        return cls(*drawing.draw(kind, look), extent)

    def with_sample(self, sample: np.ndarray) -> Self:
        """Return the scenery with a sampled image mixed into its drawing."""
        sample = cv2.resize(sample, self.land.shape[::-1], interpolation=cv2.INTER_AREA)
        sample = lerp(self.picture, sample, _SAMPLE_WEIGHT)
        smooth = cv2.bilateralFilter(sample, 7, 0.12, 2)
        sky = 1 - blur(self.land, 2)
        return replace(self, picture=blend(sample, smooth, _SKY_SMOOTHING * sky))

    def in_view(self, vantage: Vantage, frame: int, size: tuple[int, int]) -> Self:
        """Return the scenery as seen in one frame of the shot, at the height and width ``size``. The mattes are 0 below it."""
        left, top, width, height = self.extent
        across, down = np.divide(self.land.shape[::-1], (width, height))
        x, y = vantage.aspect / 2 + vantage.turns[frame] + left, vantage.horizons[frame] + top
        steps = across * vantage.aspect / size[1], down / size[0]
        warp = np.array([(steps[0], 0, -x * across - 0.5), (0, steps[1], -y * down - 0.5)])
        warp[:, 2] += np.divide(steps, 2)
        flags, border = cv2.INTER_CUBIC | cv2.WARP_INVERSE_MAP, cv2.BORDER_REPLICATE
        # Below the panorama, all rows are alike, so only those down to its edge are warped.
        count = int(np.clip((y + height) * size[0] + 3 / steps[1], 1, size[0]))

        def warped(field: np.ndarray) -> np.ndarray:
            top_rows = cv2.warpAffine(field, warp, (size[1], count), flags=flags, borderMode=border)
            return cv2.copyMakeBorder(top_rows.clip(0, 1), 0, size[0] - count, 0, 0, border)

        mattes = cv2.split(warped(cv2.merge([self.land, self.banks, self.mirrored])))
        rows = (np.arange(size[0], dtype=np.float32)[:, None] / size[0] - y) / height
        fade = smoothstep(rows, 1, 0.93)
        land, banks, mirrored = (matte * fade for matte in mattes)
        return type(self)(warped(self.picture), land, banks, mirrored, self.extent)


def extent_of(kind: Land, vantage: Vantage) -> tuple[float, float, float, float]:
    """Return the part of the panorama that the camera sees in a shot, as :attr:`Scenery.extent`."""
    side = min(vantage.aspect, 1)
    above = _SKYLINE_HEIGHT * side if kind == "skyline" else float(vantage.horizons.max()) + 0.01
    left = -vantage.aspect / 2 - float(vantage.turns.max())
    width = vantage.aspect + float(np.ptp(vantage.turns))
    below = _RIVER_BELOW_HORIZON if kind == "river" else _MARGIN_BELOW_HORIZON
    return left, -above, width, above + side * below
