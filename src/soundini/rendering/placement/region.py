"""The mattes that say where a sound acts, what it spares, and what joins it."""

from collections.abc import Sequence
from dataclasses import dataclass, replace

import numpy as np

from soundini.base.boxes import Box
from soundini.base.indexed import Indexed, Picked
from soundini.base.resize import shrink
from soundini.rendering.placement.staging import parts_in
from soundini.scene.footage import Seen
from soundini.scene.masks.kept import KeptMatte
from soundini.scene.masks.parts import mask_of_parts
from soundini.scene.masks.spool import MaskSpool
from soundini.scene.objects.followed_cast import FollowedCast


@dataclass(frozen=True, eq=False)
class Region:
    """Where a sound acts.

    Args:
        masks: feathered, one for each frame, ``float32 [H, W]`` in [0, 1].
        bounds: what each covers, None where it is empty.
        frame_size: their height and width.
        chosen: the parts of the scene that were chosen for the sound, if the user named no region.
        is_object: whether the masks are the matte of one thing.
        named: the parts of the scene that the masks show, as the user wrote them.
        kept: the alpha of what stays in front in each frame, if anything does.
        added: the matte of what was added to the region, if anything was. The masks include it.
        suited: those of ``chosen`` that each frame has.
        each_kept: the mattes that ``kept`` unites. These always have all frames of the footage.
        is_sketch: whether the masks are rough, and only serve to plan. A frame with mattes then gets its own.
        cast: what stays of the shots that become a world, if the network has followed it. It has all frames too.
    """

    masks: Indexed[np.ndarray]
    bounds: Sequence[Box | None]
    frame_size: tuple[int, int]
    chosen: str = ""
    is_object: bool = False
    named: str = ""
    kept: Indexed[np.ndarray] | None = None
    added: Indexed[np.ndarray] | None = None
    suited: Sequence[str] = ()
    each_kept: Sequence[KeptMatte] = ()
    is_sketch: bool = False
    cast: FollowedCast | None = None

    @classmethod
    def of_whole_frames(cls, count: int) -> Region:
        return cls([np.ones((2, 2), np.float32)] * count, [Box(0, 0, 2, 2)] * count, (2, 2))

    @property
    def spools(self) -> list[MaskSpool]:
        mattes = self.masks, self.kept, self.added, *(each.alpha for each in self.each_kept)
        return [each for each in mattes if isinstance(each, MaskSpool)]

    def select(self, frames: list[int]) -> Region:
        kept = None if self.kept is None else Picked(self.kept, frames)
        added = None if self.added is None else Picked(self.added, frames)
        suited = self.suited and [self.suited[row] for row in frames]
        bounds = [self.bounds[row] for row in frames]
        return replace(
            self,
            masks=Picked(self.masks, frames),
            bounds=bounds,
            kept=kept,
            added=added,
            suited=suited,
        )

    def of_frame(self, row: int, seen: Seen | None = None) -> tuple[np.ndarray, np.ndarray | None]:
        """Return the mask of a frame, and what is kept."""
        height, width = self.frame_size
        kept = None if self.kept is None else shrink(self.kept[row], (width, height))
        if self.is_sketch and seen and seen.mattes and self.bounds[row]:
            own = mask_of_parts(parts_in(self.suited[row]) if self.suited else self.named, seen)
        else:
            own = self.masks[row]
        return own, kept
