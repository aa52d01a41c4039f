"""What the user keeps in front of an edit."""

from dataclasses import dataclass
from typing import Literal

from soundini.scene.masks.spool import MaskSpool


@dataclass(frozen=True, eq=False)
class KeptMatte:
    """The alpha of one thing that is kept, and the way in which it was named.

    Args:
        is_whole: whether it was pointed at, or painted in one frame. Water then covers none of it, not even its feet.
    """

    alpha: MaskSpool
    way: Literal["file", "object", "parts"]
    is_whole: bool
