"""Hold the matte of something that the user keeps in front of an edit."""

from dataclasses import dataclass
from typing import Literal

from soundini.scene.masks.spool import MaskSpool


@dataclass(frozen=True, eq=False)
class KeptMatte:
    """The alpha of one kept object in each frame. ``way`` says how the user specified the object.

    Args:
        is_whole: whether the user pointed at it, or painted it in one frame. Water then covers none of it, not even its feet.
    """

    alpha: MaskSpool
    way: Literal["file", "object", "parts"]
    is_whole: bool
