"""Convert frames, masks and sounds from the arrays, tensors and PIL images in which callers hold them.

``SoundiniPipeline`` and ``SoundEditor`` use this. It imports torch only to return a tensor.
"""

import math
import os
import sys
import warnings
from collections.abc import Sequence
from numbers import Real
from typing import TYPE_CHECKING, Any, Literal, SupportsFloat

import cv2
import numpy as np
from PIL import Image

from soundini.errors import ConfigError, MaskError, MediaError
from soundini.media.sound import Sound, load_sound
from soundini.scene.masks.images import of_image, of_rgb
from soundini.scene.masks.values import Meaning, Picture

if TYPE_CHECKING:
    from torch import Tensor

type Array = np.ndarray | Tensor
type FramesLike = Array | Sequence[Array | Image.Image]
type MaskLike = FramesLike | Image.Image
type SoundLike = Sound | Array | str | os.PathLike[str] | tuple[Array, int] | tuple[int, Array]
OutputType = Literal["np", "pt", "pil"]

_MAX_OVERSHOOT = 0.1
"""Maximum overshoot of float frames, as a fraction of their range, averaged over a block. Resizing causes overshoot."""
_BLOCK_PIXELS = 8
_MAX_RINGING = 0.45
"""Maximum overshoot of single pixels, which ring beside sharp edges."""
_FAINT_OPACITY = 0.15
_MAX_SOUND_CHANNELS = 32


class GivenFrames:
    """A caller's frames, converted to ``uint8``. Their type and layout are remembered, to return the edit in the same form.

    Attributes:
        rgb: ``uint8 [N, H, W, 3]``.
    """

    def __init__(self, frames: FramesLike) -> None:
        self._given: Any = frames
        self._are_images = _are_images(frames)
        values = _to_numpy([*map(_rgb_of, self._given)] if self._are_images else frames, "video")
        self._shape = values.shape
        if values.ndim == 5 and len(values) == 1:  # a batch of one video, as diffusers returns it
            values = values[0]
        if values.ndim != 4 or 3 not in values.shape[1::2] or not values.size:
            raise MediaError(
                "the video is {shape}; give RGB frames as [N, H, W, 3] or [N, 3, H, W]",
                shape=list(self._shape),
            )
        self._channel_axis = 3 if values.shape[3] == 3 else 1
        self._values = self.rgb = np.moveaxis(values, self._channel_axis, 3)
        if values.dtype != np.uint8:
            self._black, white = _value_range(self._values)
            self._step = (white - self._black) / 255
            levels = np.rint((self._values.astype(np.float32) - self._black) / self._step)
            self.rgb = levels.clip(0, 255).astype(np.uint8)
        if not self.rgb[0].flags.c_contiguous:
            self.rgb = np.ascontiguousarray(self.rgb)

    def restore(self, edited: np.ndarray, output_type: OutputType | None = None) -> Any:
        """Convert an edit of :attr:`rgb` to the caller's form, or to one of diffusers'. Unchanged floats stay exact."""
        if output_type == "pil" or (self._are_images and output_type is None):
            return [Image.fromarray(frame) for frame in edited]
        if output_type == "np":
            return edited / np.float32(255)
        if output_type == "pt":
            import torch

            return torch.from_numpy(edited).permute(0, 3, 1, 2) / 255
        if (dtype := self._values.dtype) != np.uint8:
            scaled = (self._black + np.float32(self._step) * edited).astype(dtype)
            edited = np.where(edited == self.rgb, self._values, scaled)
        edited = np.moveaxis(edited, 3, self._channel_axis).reshape(self._shape)
        return self._given[0].new_tensor(edited) if _is_tensor(self._given[0]) else edited


def _rgb_of(image: Image.Image) -> np.ndarray:
    """Read an image. Pillow's own conversion would clip grey of more than eight bits, and round floats."""
    if image.mode[0] not in "IF":
        return np.asarray(image.convert("RGB"))
    grey = np.asarray(image)
    if image.mode.startswith("I;16") or (image.mode == "I" and grey.max() > 255):
        grey = np.rint(grey / 257)
    return np.dstack([grey if image.mode == "F" else grey.clip(0, 255).astype(np.uint8)] * 3)


def _value_range(values: np.ndarray) -> tuple[int, int]:
    """Guess the values of black and white in frames ``[N, H, W, 3]``."""
    low, high = float(values.min()), float(values.max())

    def fits(black: int, white: int) -> bool:
        near, far = (share * (white - black) for share in (_MAX_OVERSHOOT, _MAX_RINGING))
        if not black - far <= low <= high <= white + far:
            return False
        if black - near <= low and high <= white + near:
            return True
        size = max(1, values.shape[2] // _BLOCK_PIXELS), max(1, values.shape[1] // _BLOCK_PIXELS)
        blocks = (
            cv2.resize(x.astype(np.float32), size, interpolation=cv2.INTER_AREA) for x in values
        )
        return all(black - near <= each.min() and each.max() <= white + near for each in blocks)

    if values.dtype.kind == "f":
        if fits(0, 1):
            return 0, 1
        if low < -_MAX_OVERSHOOT and fits(-1, 1):
            return -1, 1
    if high / 255 > _MAX_OVERSHOOT and fits(0, 255):
        return 0, 255
    raise MediaError(
        "the video is {dtype} from {low:.3g} to {high:.3g}, so black and white are unclear; give uint8, or floats from 0 to 1",
        dtype=values.dtype,
        low=low,
        high=high,
    )


def as_mask(mask: MaskLike, shape: tuple[int, ...]) -> np.ndarray:
    """Convert a mask by the same rules as mask files.

    Every label or colour is edited, grey is a weight, and logits are thresholded at 0.

    Args:
        shape: number, height and width of the frames.

    Returns:
        ``float32`` in [0, 1]: ``[H, W]`` for all frames, or ``[N, H, W]``.
    """
    images: Any = [mask] if isinstance(mask, Image.Image) else mask
    if _are_images(images):
        mask = _to_weights([of_image(image) for image in images])
    values = _channels_last(_to_numpy(mask, "mask"), shape)
    weights = _to_weights([*map(_classify_values, values)])
    if 0 < (max_opacity := max(float(each.max()) for each in weights)) < _FAINT_OPACITY:
        message = f"the mask's opacity is at most {max_opacity:.0%}, so the edit will be faint; give 1 or 255 where to edit"
        warnings.warn(message, stacklevel=2)
    return weights[0] if len(weights) == 1 else np.stack(weights)


def _channels_last(values: np.ndarray, shape: tuple[int, ...]) -> np.ndarray:
    """Return masks as ``[1 or N, H, W, channels]``."""
    size = shape[1:]
    for count in ((), shape[:1], (1,)):
        if values.shape == (*count, *size):
            return values.reshape(-1, *size, 1)
    for count in ((), shape[:1], (1,)):
        for channels in (1, 3, 4):
            if values.shape == (*count, *size, channels):
                return values.reshape(-1, *size, channels)
            # Without a batch axis, three different planes could be the masks of three frames, so they are refused.
            is_first = values.shape == (*count, channels, *size)
            if is_first and (count or (channels == 3 and (values == values[0]).all())):
                return np.moveaxis(values, -3, -1).reshape(-1, *size, channels)
    raise MaskError(
        "the mask is {shape}; give {one} for all frames, or {each}",
        shape=list(values.shape),
        one=list(size),
        each=list(shape),
    )


def _classify_values(values: np.ndarray) -> Picture:
    """Tell whether one mask ``[H, W, channels]`` holds colours, floats, grey levels or labels."""
    is_float = values.dtype.kind in "fb"
    if not np.isfinite(values).all():
        raise MaskError("the mask holds NaN or infinite values; correct them")
    if not (values == values[..., :1]).all():
        white = 1 if is_float and values.max() < 2 else max(255, values.max())
        levels = np.rint(values / white * 255).clip(0, 255).astype(np.uint8)
        return of_rgb(levels[..., :3], levels[..., 3] if levels.shape[2] == 4 else None)
    if is_float:
        return Picture(values[..., 0].astype(np.float32), "float")
    return Picture(values[..., 0], "grey" if values.dtype == np.uint8 else "integer")


def _to_weights(masks: list[Picture]) -> list[np.ndarray]:
    meaning = Meaning("array")
    for mask in masks:
        meaning.see(mask)
    # Unlike a video file, an array has no compression artefacts.
    meaning.is_exact = not meaning.has_grey_labels
    return [meaning.mask(mask) for mask in masks]


def as_sound(sound: SoundLike, sample_rate: SupportsFloat | None) -> Sound:
    """Convert a file, samples, or samples with their rate as soundfile, scipy and torchaudio return them."""
    if isinstance(sound, str | os.PathLike):
        return load_sound(os.fspath(sound))
    if isinstance(sound, Sound):
        return sound
    given: Any = sound
    if isinstance(sound, tuple) and len(given) == 2 and any(isinstance(x, Real) for x in given):
        given, sample_rate = given[::-1] if isinstance(given[0], Real) else given
    if sample_rate is None:
        raise MediaError("a sound given as an array needs its sample_rate in Hz")
    values = np.atleast_2d(_to_numpy(given, "sound"))
    if values.ndim != 2 or not 0 < min(values.shape) <= _MAX_SOUND_CHANNELS:
        raise MediaError(
            "the sound is {shape}; give [samples], [channels, samples] or [samples, channels]",
            shape=list(values.shape),
        )
    samples = np.ascontiguousarray(values.T if len(values) > len(values.T) else values, np.float32)
    if values.dtype.kind in "iu":
        # Python's integers and widened samples have more bits than they use.
        bits = min(8 * values.itemsize, 16 if np.abs(samples).max() <= 2**16 else 32)
        samples = samples / 2 ** (bits - 1) - (values.dtype.kind == "u")
    if not np.isfinite(samples).all():
        raise MediaError("the sound has values that are not finite; correct or cut them")
    if len(samples) > 2:
        samples = samples.mean(0, keepdims=True)
    return Sound(samples.astype(np.float32), math.ceil(as_rate(sample_rate, "sample_rate")))


def as_rate(rate: SupportsFloat, name: str) -> float:
    try:
        number = float(rate)
    except TypeError, ValueError, RuntimeError:
        number = math.nan
    if not 0 < number < math.inf:
        raise ConfigError("{name} must be a number above 0; give it per second", name=name)
    return number


def _to_numpy(values: Any, name: str) -> np.ndarray:
    if _is_tensor(values):  # NumPy has no bfloat16
        is_half = values.is_floating_point() and values.itemsize < 4
        values = (values.float() if is_half else values).numpy(force=True)
    elif isinstance(values, list | tuple) and values and _is_tensor(values[0]):
        values = [_to_numpy(part, name) for part in values]
    try:
        array = np.asarray(values)
    except ValueError:
        raise MediaError(
            "the parts of the {name} differ in size; make them equal", name=name
        ) from None
    if array.dtype.kind not in "biuf":
        raise MediaError(
            "the {name} is of type {kind}, and holds no numbers; give an array or a tensor",
            name=name,
            kind=type(values).__name__,
        )
    return array


def _is_tensor(value: object) -> bool:
    return isinstance(value, getattr(sys.modules.get("torch"), "Tensor", ()))


def _are_images(values: object) -> bool:
    if not (isinstance(values, list | tuple) and values):
        return False
    return all(isinstance(each, Image.Image) for each in values)
