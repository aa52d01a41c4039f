"""Makes masks of the parts of a scene, such as its sky, its ground and its people."""

import re
from collections import deque
from collections.abc import Iterable, Iterator, Sequence

import numpy as np

from soundini.errors import MaskError
from soundini.parsing.layers import PARTS, Layers
from soundini.parsing.parser import embedded_parser, parse_along
from soundini.parsing.rims import without_rims

_NAMEABLE = PARTS[:-1]
"""Parts that users can name."""
_SINGULAR = {"people": "person"} | {part.removesuffix("s"): part for part in _NAMEABLE}
BACKGROUND = "background"
"""Name of everything but people."""
_BETWEEN = re.compile(r"\s*[,;+&/]\s*|\s+(?:and\s+)?")
"""Between the names of two parts."""
_LEAST_NAMED = 0.005
"""Smallest share of the video that a part must fill to be named in a message."""
_LEAST_CHOSEN = 0.035
"""Smallest share that it must fill to be chosen for an edit."""

_FROM = 0.35
_TO = 0.65
"""Shares of a part at which a pixel begins to belong to it, and at which it belongs to it fully."""


def parts_of(frame: np.ndarray) -> np.ndarray:
    """Return the part that each pixel of a frame shows, ``uint8 [H, W]``, as an index of ``PARTS``."""
    layers = Layers(embedded_parser()(frame), frame.astype(np.float32) / 255)
    return np.argmax([layers.of(name) for name in PARTS], 0).astype(np.uint8)


def first_seen(regions: Iterable[str], frames: Iterable[np.ndarray]) -> str:
    """Return the first region that is large enough in the frames to be edited, or else the background."""
    shares = np.mean([(embedded_parser()(frame) > 0.5).mean((1, 2)) for frame in frames], 0)
    for region in regions:
        if sum(shares[PARTS.index(part)] for part in region.split(",")) >= _LEAST_CHOSEN:
            return region
    return BACKGROUND


def without_people(
    frames: Sequence[np.ndarray], masks: Iterable[np.ndarray]
) -> Iterator[np.ndarray]:
    """Take the people out of the masks of successive frames."""
    for frame, mask, shares in zip(frames, masks, parse_along(frames), strict=True):
        yield mask * _tightened(_mask_of(frame, shares, [BACKGROUND]), shares, [BACKGROUND], frame)


def _mask_of(frame: np.ndarray, shares: np.ndarray, names: list[str]) -> np.ndarray:
    share = _share_of(Layers(shares, frame.astype(np.float32) / 255), names)
    return np.clip((share - _FROM) / (_TO - _FROM), 0, 1)


def _share_of(layers: Layers, names: list[str]) -> np.ndarray:
    if BACKGROUND not in names:
        return layers.of(*names)
    return layers.of(*PARTS) if "person" in names else 1 - layers.of("person")


def _tightened(
    mask: np.ndarray, shares: np.ndarray, names: list[str], frame: np.ndarray
) -> np.ndarray:
    if BACKGROUND in names:
        names = [part for part in PARTS if part != "person" or part in names]
    own = np.isin(PARTS, names)
    front = np.isin(PARTS, ("person", "animal", "vehicle")) & ~own
    share = shares[own].sum(0) if "ground" in names else None
    return without_rims(mask, share, shares[front].sum(0), frame)


def masks_of_parts(
    names: str, frames: Iterable[np.ndarray], *, tight: bool = False
) -> Iterator[np.ndarray]:
    """Yield masks of one or several parts of a scene, which are steady in time.

    Args:
        names: such as ``sky``, ``person,animal`` or ``Plants and buildings``. ``background`` is everything but people.
        tight: whether to close the rims that the parser leaves around people and animals.

    Raises:
        MaskError: a part is unknown, or no frame shows any of them.
    """
    words = [word for word in _BETWEEN.split(names.strip().lower()) if word]
    wanted = [_SINGULAR.get(word.removesuffix("s"), word) for word in words]
    unknown = [name for name in wanted if name not in (*_NAMEABLE, BACKGROUND)]
    if unknown or not wanted:
        raise MaskError(
            "the region {name!r} is unknown; a scene has {parts}, joined by commas",
            name=", ".join(unknown) or names,
            parts=", ".join(_NAMEABLE),
        )
    waiting: deque[np.ndarray] = deque()

    def passed() -> Iterator[np.ndarray]:
        for frame in frames:
            waiting.append(frame)
            yield frame

    shown = False
    found = np.zeros(len(PARTS))
    count = 0
    for shares in parse_along(passed()):
        frame = waiting.popleft()
        mask = _mask_of(frame, shares, wanted)
        if tight:
            mask = _tightened(mask, shares, wanted, frame)
        shown = shown or bool((mask > 0.5).any())
        found += (shares > 0.5).mean((1, 2))
        count += 1
        yield mask
    if not shown:
        largest = [PARTS[i] for i in np.argsort(-found) if found[i] > _LEAST_NAMED * count]
        seen = [part for part in largest if part in _NAMEABLE and part not in wanted]
        raise MaskError(
            "no {region} is seen in the video; there is {parts}",
            region=" or ".join(wanted),
            parts=", ".join(seen) or "nothing that is known",
        )
