"""Effects combine as light does: what covers is darkened with the scene, what shines is not, and the camera films it all."""

from collections.abc import Sequence
from typing import Literal, Protocol, get_args

import numpy as np

Layer = Literal["cover", "grade", "light", "lens"]
LAYERS: tuple[Layer, ...] = get_args(Layer)
"""From the lowest to the highest."""
HIGHEST = len(LAYERS) - 1


class Work(Protocol):
    """Something that is drawn layer by layer, so that others can draw in between. Layers are places in :data:`LAYERS`."""

    @property
    def layer(self) -> int:
        """The one that it draws next; above :data:`HIGHEST` once it is done."""
        ...

    @property
    def top(self) -> int:
        """The highest that it has drawn."""
        ...

    def draw(self, picture: np.ndarray, until: int, /) -> np.ndarray:
        """Return a picture with its next layers, up to and including one."""
        ...


def in_order(works: Sequence[Work], picture: np.ndarray, until: int) -> np.ndarray:
    """Draw works up to a layer. Within a layer they keep their order, and each goes on for as long as it can."""
    while (first := min(works, key=lambda work: work.layer)).layer <= until:
        others = (work.layer - 1 for work in works if work is not first)
        picture = first.draw(picture, max(first.layer, min([until, *others])))
    return picture
