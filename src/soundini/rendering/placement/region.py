"""The region of one sound: a mask of the edited area per frame, and the mattes that the user has protected or added.

A *part* of the scene is a class of the scene parser, such as ``sky``, ``ground`` or ``person``.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace

import numpy as np

from soundini.base.boxes import Box
from soundini.base.indexed import Indexed, Picked
from soundini.base.resize import shrink
from soundini.rendering.placement.staging import parts_in
from soundini.scene.figures import Figure
from soundini.scene.footage import Seen
from soundini.scene.masks.kept import KeptMatte
from soundini.scene.masks.parts import mask_of_parts
from soundini.scene.masks.spool import MaskSpool
from soundini.scene.objects.followed_cast import FollowedCast
from soundini.scene.subject import parsed_cast


@dataclass(frozen=True, eq=False)
class Region:
    """Where a sound edits the frames.

    Args:
        masks: feathered, one for each frame, ``float32 [H, W]`` in [0, 1].
        bounds: the bounding box of each mask, None where it is empty.
        frame_size: the height and width of the masks.
        chosen: the parts that soundini chose for the sound, if the user named no region.
        is_object: whether the masks are the matte of a single object.
        named: the parts that the user named as the region, as typed.
        kept: the alpha of whatever must stay in front of the edit, per frame, or None.
        added: the matte of what the user added to the region, if anything. The masks include it.
        suited: for each frame, the chosen parts that suit its shot.
        each_kept: the separate mattes whose union is ``kept``. They cover all frames of the footage, even after :meth:`select`.
        is_sketch: whether the masks are approximations for planning. :meth:`of_frame` then builds exact masks from a frame's
            mattes.
        cast: the tracked subjects of the shots whose background is replaced. It also covers all frames.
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
        """The mattes that are stored in temporary files."""
        mattes = self.masks, self.kept, self.added, *(each.alpha for each in self.each_kept)
        return [each for each in mattes if isinstance(each, MaskSpool)]

    def select(self, frames: list[int]) -> Region:
        return replace(
            self,
            masks=Picked(self.masks, frames),
            bounds=[self.bounds[row] for row in frames],
            kept=None if self.kept is None else Picked(self.kept, frames),
            added=None if self.added is None else Picked(self.added, frames),
            suited=self.suited and [self.suited[row] for row in frames],
        )

    def of_frame(self, row: int, seen: Seen | None = None) -> tuple[np.ndarray, np.ndarray | None]:
        """Return the mask of a frame, and the alpha of what is kept in it."""
        height, width = self.frame_size
        kept = None if self.kept is None else shrink(self.kept[row], (width, height))
        if self.is_sketch and seen and seen.mattes and self.bounds[row]:
            parts = parts_in(self.suited[row]) if self.suited else self.named
            return mask_of_parts(parts, seen), kept
        return self.masks[row], kept

    def cast_in(self, row: int, seen: Seen) -> list[Figure]:
        """Return the figures that a world keeps in a row of the footage. Without SAM, they come from the frame's mattes."""
        return self.cast.figures(row, seen) if self.cast else parsed_cast(seen.layers())
