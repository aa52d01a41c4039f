"""Types for the settings of effects, and arithmetic on their colours."""

from collections.abc import Sequence
from typing import Annotated

import cv2
import numpy as np
from PIL import ImageColor
from pydantic import AfterValidator, Field

from soundini.errors import Message


def _as_hex(text: str) -> str:
    try:
        channels = ImageColor.getrgb(text.replace(" ", ""))
    except ValueError:
        channels = ()
    if len(channels) != 3 or max(channels) > 255:
        raise ValueError(Message("give a colour such as #40a0ff or blue"))
    return f"#{bytes(channels).hex()}"


Color = Annotated[str, AfterValidator(_as_hex), Field(json_schema_extra={"format": "color"})]
"""A colour as in CSS, ``#40a0ff`` or ``skyblue``. It is stored as ``#rrggbb``."""

Size = Annotated[float, Field(ge=0.25, le=3)]
"""A factor on a size."""

Factor = Annotated[float, Field(ge=0, le=3)]
"""A factor on how much there is of something. 0 turns it off."""

Wind = Annotated[float, Field(ge=-3, le=3)]
"""How far things are driven to the right for each step that they fall."""

RGB = str | Sequence[float] | np.ndarray
"""A :data:`Color`, or red, green and blue with 1 for white."""


def rgb(color: RGB) -> np.ndarray:
    """Return a colour as ``float32 [3]``."""
    if isinstance(color, str):
        return np.array(ImageColor.getrgb(color)[:3], np.float32) / 255
    return np.asarray(color, np.float32)


def recolor(palette: RGB, natural: str, chosen: str, *, glows: bool = True) -> np.ndarray:
    """Turn colours ``[..., 3]`` that surround a natural colour into ones that surround a chosen one.

    Their hues mirror on the way to the opposite hue, so that flames from red to yellow become flames from blue to cyan.

    Args:
        glows: whether they keep their brightness, as light does. Otherwise a darker colour darkens them.
    """
    colors = rgb(palette)
    if chosen == natural:
        return colors
    pixels = np.vstack([rgb(natural), rgb(chosen), colors.reshape(-1, 3)])
    hsv = cv2.cvtColor(pixels[None], cv2.COLOR_RGB2HSV)[0]
    old, new, moved = hsv[0], hsv[1], hsv[2:]
    offset = (moved[:, 0] - old[0] + 180) % 360 - 180
    moved[:, 0] = (new[0] + offset * np.cos(np.radians(new[0] - old[0]))) % 360
    scaled = slice(1, 2 if glows else 3)
    moved[:, scaled] = np.minimum(moved[:, scaled] * new[scaled] / np.maximum(old[scaled], 0.01), 1)
    return cv2.cvtColor(moved[None], cv2.COLOR_HSV2RGB).reshape(colors.shape)
