"""Make the masks that show a *world* before it is sampled: the whole frame, without its cast and what the user keeps."""

from collections.abc import Iterable, Iterator
from dataclasses import replace
from itertools import islice

import numpy as np

from soundini.rendering.placement.region import Region
from soundini.rendering.placement.staging import WORLD
from soundini.scene.footage import Footage, attach_mattes


def world_masks(
    region: Region, footage: Footage, pictures: Iterable[np.ndarray], first: int = 0
) -> Iterator[np.ndarray]:
    """Yield what is replaced in each of some frames, which begin at the row ``first`` and have the size of the masks."""
    frame_infos = islice(footage.frame_infos(), first, None)
    if region.cast:  # it needs no other mattes
        frame_infos = (replace(each, is_wanted=False) for each in frame_infos)
    for row, seen in enumerate(attach_mattes(footage.mattes, pictures, frame_infos), first):
        mask, kept = region.of_frame(row)
        staying = [np.zeros_like(mask) if kept is None else kept]
        if WORLD in region.suited[row : row + 1] and (region.cast or seen.mattes):
            staying += (seen.in_frame(figure.alpha) for figure in region.cast_in(row, seen))
        yield mask * (1 - np.max(staying, 0))
