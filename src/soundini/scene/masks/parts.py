"""Make masks of the parts of a scene that a user names, such as ``sky``.

The parts are the classes of the scene parser. The *figures* among them are people, animals and vehicles.
"""

import re
from collections.abc import Iterable, Iterator, Sequence
from itertools import count

import cv2
import numpy as np

from soundini.base.pixels import blur
from soundini.base.resize import shrink
from soundini.errors import MaskError
from soundini.scene.footage import FrameInfo, Seen, attach_mattes
from soundini.scene.ground import GROUND
from soundini.scene.layers import Layers
from soundini.scene.masks.clip import NothingFoundError
from soundini.scene.mattes import MatteSource, matte_source
from soundini.scene.parts import FOREGROUND, PARTS, total_share

BACKGROUND = "background"
"""Name of everything but people."""

_NAMEABLE = PARTS[:-1]
_SINGULAR = {"people": "person"} | {part.removesuffix("s"): part for part in _NAMEABLE}
_PARTS_WITH_ALPHA = frozenset((*FOREGROUND, BACKGROUND))
_SEPARATOR = re.compile(r"\s*[,;+&/]\s*|\s+(?:and\s+)?")
_MIN_MENTIONED_AREA = 0.005
"""Fraction of the video that a part must fill to be mentioned in a message."""
_MASK_RAMP = (0.35, 0.65)
"""A part's mask rises from 0 to 1 as its probability grows across this range."""
_TIGHT_MARGIN = 0.15
"""Added to both ends of ``_MASK_RAMP`` where a tight mask is extended beyond its fitted edge."""


def parts_of(frame: np.ndarray, mattes: MatteSource) -> np.ndarray:
    """Return the part that each pixel of a frame shows, ``uint8 [H, W]``, as an index of ``PARTS``."""
    layers = Layers(mattes.parts(frame), frame.astype(np.float32) / 255)
    return np.argmax([layers.of(name) for name in PARTS], 0).astype(np.uint8)


def has_alpha(names: str) -> bool:
    """Return whether the names are all figures or ``background``, so that the mask is the figures' alpha or its inverse."""
    return _PARTS_WITH_ALPHA.issuperset(names_in(names))


def shows_ground(names: str) -> bool:
    """Return whether the names include ground or water, so that the mask uses the ground's alpha."""
    named = names_in(names)
    return BACKGROUND not in named and not {*GROUND}.isdisjoint(named)


def other_parts(names: str, without: str) -> str:
    """Remove some parts from a list of names, and join the rest by commas."""
    return ",".join(name for name in names_in(names) if name not in names_in(without))


def names_in(text: str) -> list[str]:
    words = [word for word in _SEPARATOR.split(text.strip().lower()) if word]
    return [_SINGULAR.get(word.removesuffix("s"), word) for word in words]


def known_names(text: str) -> list[str]:
    """Return the names in a text, and refuse any that is not a part of a scene."""
    names = names_in(text)
    unknown = [name for name in names if name not in (*_NAMEABLE, BACKGROUND)]
    if unknown or not names:
        raise MaskError(
            "the region {name!r} is unknown; a scene has {parts}, joined by commas",
            name=", ".join(unknown) or text,
            parts=", ".join(_NAMEABLE),
        )
    return names


def _mask_of(layers: Layers, names: list[str], *, tight: bool) -> np.ndarray:
    if has_alpha(",".join(names)):
        return _share_of(layers, names)
    if not tight:
        return _threshold(_share_of(layers, names))
    if not shows_ground(",".join(names)):
        return _up_to_figures(layers, names)
    ground = _part_of_ground(layers, names)
    if others := [name for name in names if name not in GROUND]:
        return np.minimum(ground + _mask_of(layers, others, tight=True), 1)
    return ground


def _part_of_ground(layers: Layers, names: list[str]) -> np.ndarray:
    """Return the alpha of the ground, without its land or its water if that is not named."""
    if {*GROUND} <= {*names}:
        return layers.ground
    land, water = (
        layers.of(name)
        + 0.05 * shrink(blur(total_share(layers.shares, name), 2), layers.ground.shape[::-1])
        for name in GROUND
    )
    is_water = _threshold(water / (land + water + 1e-9))
    return layers.ground * (is_water if "water" in names else 1 - is_water)


def _threshold(share: np.ndarray) -> np.ndarray:
    low, high = _MASK_RAMP
    return np.clip((share - low) / (high - low), 0, 1)


def _share_of(layers: Layers, names: list[str]) -> np.ndarray:
    if BACKGROUND not in names:
        return layers.of(*names)
    return layers.of(*PARTS) if "person" in names else 1 - layers.of("person")


def _up_to_figures(layers: Layers, names: list[str]) -> np.ndarray:
    """Return the mask of a sky or a wall, which reaches up to the soft edges of the figures in front."""
    mask = _threshold(_share_of(layers, names))
    if BACKGROUND in names:
        names = [part for part in PARTS if part != "person" or part in names]
    others = [part for part in FOREGROUND if part not in names]
    named, hidden = (
        cv2.blur(layers.shares[np.isin(PARTS, parts)].sum(0), (3, 3)) for parts in (names, others)
    )
    # Elsewhere the fitted edge is better, as for a sky behind twigs.
    visible = (named / (1.05 - hidden) - _TIGHT_MARGIN) * np.clip(8 * hidden, 0, 1)
    extended = np.maximum(mask, _threshold(cv2.resize(visible, mask.shape[::-1])))
    return extended * np.maximum(1 - 3 * layers.of(*others), 0)


def mask_of_parts(names: str, seen: Seen, *, tight: bool = True) -> np.ndarray:
    return seen.in_frame(_mask_of(seen.layers(), names_in(names), tight=tight))


def masks_of_parts(
    names: str,
    frames: Iterable[np.ndarray],
    *,
    tight: bool = False,
    mattes: MatteSource | None = None,
    first: int = 0,
    by_frame: Sequence[str] = (),
) -> Iterator[np.ndarray]:
    """Yield masks of one or several parts of a scene, which are steady in time.

    Args:
        names: such as ``sky``, ``person,animal`` or ``Plants and buildings``. ``background`` is everything but people.
        frames: RGB arrays, ``uint8 [H, W, 3]``. Convert PIL images with ``np.asarray``.
        tight: whether the masks reach up to the outlines of people, animals and vehicles, without a rim.
        mattes: the matte source; by default the embedded parser.
        first: number of the first frame in its video.
        by_frame: names for each frame that override ``names`` unless they are empty.

    Raises:
        MaskError: a part is unknown, or no frame shows any of them.
    """
    seen = attach_mattes(mattes or matte_source(), frames, map(FrameInfo, count(first)))
    return named_masks(names, seen, tight=tight, by_frame=by_frame)


def named_masks(
    names: str, frames: Iterable[Seen], *, tight: bool = True, by_frame: Sequence[str] = ()
) -> Iterator[np.ndarray]:
    """Yield the mask of some parts in each frame, or an empty mask if it has no mattes. See :func:`masks_of_parts`."""
    wanted = known_names(names)
    is_found = False
    areas = np.zeros(len(PARTS))
    parsed, before, mask = 0, None, np.empty(0)
    for row, seen in enumerate(frames):
        if seen.mattes is None:
            if before is None or before.mattes is not None:
                mask = np.zeros(seen.picture.shape[:2], np.float32)
        elif seen is not before:
            mask = mask_of_parts(by_frame[row] or names if by_frame else names, seen, tight=tight)
            is_found = is_found or bool((mask > 0.5).any())
            areas += (seen.mattes.parts > 0.5).mean((1, 2))
            parsed += 1
        before = seen
        yield mask
    if not is_found:
        largest = [PARTS[i] for i in np.argsort(-areas) if areas[i] > _MIN_MENTIONED_AREA * parsed]
        others = [part for part in largest if part in _NAMEABLE and part not in wanted]
        raise NothingFoundError(
            "no {region} is seen in the video; there is {parts}",
            region=" or ".join(wanted),
            parts=", ".join(others) or "nothing that is known",
        )
