"""The types that effects use in their settings, and two functions on colours."""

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
"""The drift to the right per unit of fall."""

RGB = str | Sequence[float] | np.ndarray
"""A :data:`Color`, or red, green and blue with 1 for white."""


def rgb(color: RGB) -> np.ndarray:
    """Return a colour as ``float32 [3]``."""
    if isinstance(color, str):
        return np.array(ImageColor.getrgb(color)[:3], np.float32) / 255
    return np.asarray(color, np.float32)


def recolor(palette: RGB, natural: str, chosen: str, *, glows: bool = True) -> np.ndarray:
    """Shift the hues of a palette ``[..., 3]`` from its base colour ``natural`` to the base colour ``chosen``.

    The hue offsets flip their sign as ``chosen`` nears the opposite hue, so red-to-yellow flames become blue-to-cyan.

    Args:
        glows: whether the colours keep their brightness, as light does. Otherwise a darker choice darkens them.
    """
    colors = rgb(palette)
    if chosen == natural:
        return colors
    pixels = np.vstack([rgb(natural), rgb(chosen), colors.reshape(-1, 3)])
    hsv = cv2.cvtColor(pixels[None], cv2.COLOR_RGB2HSV)[0]
    natural_hsv, chosen_hsv, result = hsv[0], hsv[1], hsv[2:]
    offset = (result[:, 0] - natural_hsv[0] + 180) % 360 - 180
    mirroring = np.cos(np.radians(chosen_hsv[0] - natural_hsv[0]))
    result[:, 0] = (chosen_hsv[0] + offset * mirroring) % 360
    channels = slice(1, 2 if glows else 3)
    scaled = result[:, channels] * chosen_hsv[channels] / np.maximum(natural_hsv[channels], 0.01)
    result[:, channels] = np.minimum(scaled, 1)
    return cv2.cvtColor(result[None], cv2.COLOR_HSV2RGB).reshape(colors.shape)
