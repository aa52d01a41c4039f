"""Draw effects into frames: the first stage of an edit. It needs no diffusion model."""

from __future__ import annotations

from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from itertools import islice

import cv2
import numpy as np
import torch
from torch import Tensor

from soundini.boxes import Box
from soundini.config.recipe import Recipe
from soundini.diffusion.noise import stable_seed
from soundini.editing.motion import EffectMotion
from soundini.editing.paste import blend
from soundini.effects.canvas import blend as mix
from soundini.effects.registry import EFFECTS
from soundini.effects.scene import Moment, Scene, matte_of
from soundini.effects.stage import Stage
from soundini.kinds import KINDS
from soundini.parsing.layers import Layers
from soundini.parsing.parser import parse_along
from soundini.parsing.resize import shrink
from soundini.threads import one_thread

SMALLEST_AMOUNT = 0.02
"""Amount of an effect below which nothing of it is visible."""
FULL_MASK = 3.0
"""Effects are drawn in full from a third of the mask's feather on, because blending makes the soft edge."""
FADE_IN = 0.1
"""Strength of the sound up to which an effect fades in. Otherwise it would jump after silence."""
LONGEST_SIDE = 1920
"""Longer side in pixels of the largest picture that effects are drawn into."""
SHORTEST_SIDE = 16
"""Fewest pixels on a side of the picture that effects are drawn into."""
LARGEST_ASPECT = 16
"""Largest ratio of that picture's sides. A thinner frame is stretched for drawing."""
SHUTTER = 0.5
"""Share of a frame's time for which the shutter is open, if several moments are averaged."""
PIXELS_AT_ONCE = 8_000_000
"""Largest number of pixels in all frames that are drawn at the same time."""
PIXEL_BYTES = 150
"""Bytes that a pixel takes while it is drawn."""


def draw_frames(
    frames: Sequence[np.ndarray],
    masks: Sequence[np.ndarray],
    strength: Tensor,
    motion: EffectMotion,
    recipe: Recipe,
    box: Box,
    first: int = 0,
    before: np.ndarray | None = None,
) -> list[np.ndarray]:
    """Draw the effects that are heard into whole frames, each where it belongs in the scene.

    They are drawn at a size at which the region has ``region.detail`` pixels, and only the change is enlarged: the frame keeps
    its own detail. Frames are drawn in parallel, one thread each.

    Args:
        frames: native frames, ``uint8 [H, W, 3]``; so are those that are returned.
        masks: of the region, in [0, 1]; effects that spread may reach beyond it.
        strength: of the effects, in [0, 1]; at 0 a frame is returned as it is.
        box: bounds of the region; effects move by its height.
        first: number of the first frame. Scenes are parsed in groups of six frames, counted from 0.
        before: the frame before the first. The parts of the scene continue from it without a jump.
    """
    scale = _drawing_scale(recipe, box, frames[0].shape[:2])
    size = _drawing_size(frames[0], scale)
    region_size = (round(box.height * scale), round(box.width * scale))
    exposures = [
        motion.later(offset).moments(region_size, size[1])
        for offset in _shutter_offsets(recipe.effect.exposures)
    ]
    levels = strength.tolist()
    audible = [i for i, level in enumerate(levels) if level > 0 and masks[i].any()]
    if not audible:
        return list(frames)
    numbers = range(audible[0], audible[-1] + 1)
    pictures = [_resized(frames[i], size) for i in numbers]
    lead = [] if before is None or numbers.start else [_resized(before, size)]
    parsed = parse_along([*lead, *pictures], first + numbers.start - len(lead))

    def draw(i: int, picture: np.ndarray, parts: np.ndarray) -> np.ndarray:
        amounts = (levels[i] * motion.shares[i]).tolist()
        effects = [
            (name, amount, [moments[i][number] for moments in exposures])
            for number, (name, amount) in enumerate(zip(motion.names, amounts, strict=True))
            if name in EFFECTS and amount >= SMALLEST_AMOUNT
        ]
        stage = motion.stages[i] if motion.stages else None
        drawn = _draw_effects(picture, parts, _resized(masks[i], size), effects, recipe, stage)
        if drawn.shape != frames[i].shape:
            drawn = _add_enlarged_change(frames[i], picture, drawn)
        return blend(frames[i], drawn, opacity(levels[i], masks[i], recipe))

    with one_thread(), ThreadPoolExecutor(_frames_at_once(size[0] * size[1])) as pool:
        scenes = zip(numbers, pictures, islice(parsed, len(lead), None), strict=True)
        drawings = {
            i: pool.submit(draw, i, picture, parts)
            for i, picture, parts in scenes
            if levels[i] > 0 and masks[i].any()
        }
    return [drawings[i].result() if i in drawings else frame for i, frame in enumerate(frames)]


def drawing_bytes(recipe: Recipe, box: Box, frame_size: tuple[int, int]) -> int:
    """Return the bytes that drawing takes for native frames of a height and width."""
    scale = _drawing_scale(recipe, box, frame_size)
    pixels = round(frame_size[0] * frame_size[1] * scale**2)
    return PIXEL_BYTES * pixels * _frames_at_once(pixels)


def _drawing_scale(recipe: Recipe, box: Box, frame_size: tuple[int, int]) -> float:
    """Return the size at which effects are drawn, as a share of the native size."""
    detail = recipe.region.detail / max(box.width, box.height)
    return min(1.0, detail, LONGEST_SIDE / max(frame_size))


def _drawing_size(frame: np.ndarray, scale: float) -> tuple[int, int]:
    """Return the width and height at which effects are drawn into a frame."""
    height, width = frame.shape[:2]
    shortest = max(SHORTEST_SIDE, round(scale * max(height, width) / LARGEST_ASPECT))
    return max(shortest, round(width * scale)), max(shortest, round(height * scale))


def _shutter_offsets(count: int) -> list[float]:
    """Spread exposures evenly around a frame's time, in frames."""
    return [SHUTTER * (number / count - 0.5 * (1 - 1 / count)) for number in range(count)]


def _add_enlarged_change(frame: np.ndarray, before: np.ndarray, after: np.ndarray) -> np.ndarray:
    change = cv2.subtract(after, before, dtype=cv2.CV_16S)
    change = cv2.resize(change, frame.shape[1::-1], interpolation=cv2.INTER_CUBIC)
    return cv2.add(frame, change, dtype=cv2.CV_8U)


def _frames_at_once(pixels: int) -> int:
    """Return how many frames of so many pixels are drawn in parallel. Torch's threads are this process's share of cores."""
    return min(torch.get_num_threads(), max(1, PIXELS_AT_ONCE // pixels))


def opacity(level: float, mask: np.ndarray, recipe: Recipe) -> np.ndarray:
    """Return how much of a drawn frame to show at each pixel, ``float32 [H, W]``.

    The mask makes the soft edge, unless effects may spread. An effect fades in from silence.
    """
    faded = np.float32(min(1.0, level / FADE_IN))
    if recipe.region.spread and mask.any():
        return np.broadcast_to(faded, mask.shape)
    return mask if faded == 1 else faded * mask


def _draw_effects(
    picture: np.ndarray,
    parts: np.ndarray,
    mask: np.ndarray,
    effects: Sequence[tuple[str, float, Sequence[Moment]]],
    recipe: Recipe,
    stage: Stage | None,
) -> np.ndarray:
    """Draw effects into one picture. Each is a name, an amount, and the moments to average."""
    source = np.divide(picture, 255, dtype=np.float32)
    matte = matte_of(np.minimum(1, FULL_MASK * mask), recipe.seed)
    drawn = source
    layers = Layers(parts, source)
    for name, amount, moments in effects:
        seed = stable_seed(recipe.seed, *name.encode()) & 0x7FFFFFFF
        scenes = (Scene(drawn, layers, matte, amount, seed, at, stage=stage) for at in moments)
        exposures = (np.clip(EFFECTS[name](scene), 0, 1) for scene in scenes)
        result = next(exposures)
        for count, exposure in enumerate(exposures, 2):
            cv2.accumulateWeighted(exposure, result, 1 / count)
        spreads = recipe.region.spread and KINDS[name].spreads
        drawn = result if spreads or matte.min() == 1 else mix(drawn, result, matte)
    return cv2.convertScaleAbs(drawn, alpha=255)


def _resized(picture: np.ndarray, size: tuple[int, int]) -> np.ndarray:
    if picture.shape[1::-1] == size:
        return picture
    return shrink(picture, size)
