"""The order in which several effects are drawn into one frame.

Each effect is drawn in up to four *layers*: ``cover`` (such as water), ``grade`` (which darkens the cover too), ``light`` (which
must not be darkened) and ``lens`` (which moves everything). All effects finish one layer before any begins the next.
"""

from collections.abc import Sequence
from typing import Literal, Protocol, get_args

import numpy as np

Layer = Literal["cover", "grade", "light", "lens"]
LAYERS: tuple[Layer, ...] = get_args(Layer)
"""From the lowest to the highest."""
HIGHEST = len(LAYERS) - 1


class Work(Protocol):
    """A drawing job that pauses between layers, so that others can draw in between. Layers are indices into :data:`LAYERS`."""

    @property
    def layer(self) -> int:
        """The layer that is drawn next. It is above :data:`HIGHEST` once all is drawn."""
        ...

    @property
    def top(self) -> int:
        """The highest layer that has been drawn."""
        ...

    def draw(self, image: np.ndarray, until: int, /) -> np.ndarray:
        """Return the image with the next layers drawn, up to and including ``until``."""
        ...


class WorkGroup[W: Work]:
    """Base class for a :class:`Work` that is composed of other works."""

    works: Sequence[W]

    @property
    def layer(self) -> int:
        return min(work.layer for work in self.works)

    @property
    def top(self) -> int:
        return max(work.top for work in self.works)


def draw_in_order(works: Sequence[Work], image: np.ndarray, until: int) -> np.ndarray:
    """Draw all works up to the layer ``until``, in list order within a layer. Each runs on until another work is due."""
    while (first := min(works, key=lambda work: work.layer)).layer <= until:
        others = (work.layer - 1 for work in works if work is not first)
        image = first.draw(image, max(first.layer, min([until, *others])))
    return image
