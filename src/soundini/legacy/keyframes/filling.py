"""Fill a region with a new surface in the frame. The baselines do so for ``region.fill=true``, since they sample no tile."""

from dataclasses import dataclass, replace
from functools import partial

import cv2
import numpy as np
import torch
from torch import Tensor

from soundini.base.boxes import Box
from soundini.base.pixels import blend, decontaminate, grey
from soundini.compositing.stream import Frame
from soundini.compositing.surface import DIMMEST
from soundini.hearing.looks import lies
from soundini.hearing.table import Look
from soundini.legacy.keyframes.blending import BROAD, Blend, Crops, surface_guidance
from soundini.legacy.keyframes.chain import KeyframeSampler, Planner
from soundini.legacy.keyframes.planner import plan_keyframes, split_windows, start_finer
from soundini.legacy.keyframes.regions import RegionRenderer
from soundini.paper.geometry import extrapolate, pooled, soften
from soundini.paper.loop.finite import check_finite
from soundini.paper.loop.paste import SHARPENING
from soundini.paper.loop.window import WindowInputs
from soundini.sampling.windows.plan import PlanEntry, Window

PERSPECTIVE = 0.6
SHADING = 0.6
"""Exponent of the old ground's brightness in that of the new."""
DARK = 0.3
"""Brightest part of a frame below which that ground dims with the picture."""
TIGHT_ASPECT = 5.0
"""Largest ratio of the sides of a box that is filled. What fills it needs no surroundings."""
_FINE = 0.004
_ALIKE, _FADE = 0.15, 9.0
"""Difference up to which a colour is taken for the old sky's, and the gain on their share around a pixel."""


def paste_opaque(
    source_rgb: np.ndarray, picture: torch.Tensor, weight: np.ndarray, matte: np.ndarray, box: Box
) -> np.ndarray:
    """Sharpen a crop that shows nothing of its source, and lay it into the native frame, behind the outside of a matte.

    Args:
        picture: ``[3, h, w]`` in [-1, 1].
        weight: its opacity in each pixel of the frame, at most ``matte``.

    Raises:
        NotFiniteError: the picture is not finite.
    """
    out = source_rgb.copy()
    if (inside := box.within(weight.shape)) is None:
        return out
    small = ((picture + 1) / 2).permute(1, 2, 0).float().contiguous().cpu().numpy()
    check_finite(small)
    light = grey(small)
    small += SHARPENING * (light - cv2.blur(light, (3, 3)))[..., None]
    rows, columns = inside
    large = cv2.resize(small, (box.width, box.height), interpolation=cv2.INTER_CUBIC)
    large = large[
        rows.start - box.y : rows.stop - box.y, columns.start - box.x : columns.stop - box.x
    ]
    scene = np.multiply(out[inside], np.float32(1 / 255))
    decontaminate(scene, 1 - matte[inside], weight[inside])
    out[inside] = cv2.convertScaleAbs(blend(scene, large.clip(0, 1), weight[inside]), alpha=255)
    return out


@dataclass(frozen=True)
class Filling(Blend):
    """A new surface. It is sampled on a plain colour in place of the source, all over the box, so that it goes on behind figures.

    Args:
        lies: whether it lies on the ground. Then it recedes, and takes the shadows that are there.
    """

    lies: bool
    is_opaque = True
    paste = staticmethod(paste_opaque)

    def inputs(self, inputs: WindowInputs, colours: Tensor, figures: Tensor) -> WindowInputs:
        everywhere = torch.ones_like(inputs.mask)
        return replace(
            inputs,
            source=colours * everywhere,
            mask=everywhere,
            focus=everywhere,
            strength=inputs.strength.sqrt(),  # a calm sea still has waves
            perspective=PERSPECTIVE * self.lies,
        )

    def gain(self, pictures: Tensor, source: Tensor) -> Tensor:
        return torch.zeros_like(pictures[:, :1])

    def fitted(self, pictures: Tensor, crops: Crops) -> Tensor:
        light = (DIMMEST + crops.brightness).clamp(max=1)
        if not self.lies:
            return torch.lerp(light * (pictures + 1) - 1, crops.source, _remains(crops))
        ground = soften(extrapolate(crops.source.mean(1, keepdim=True), crops.mask), _FINE)
        light = light * _shadows((ground + 1) / 2, crops.mask)
        return light * (pictures + 1) - 1


def _remains(crops: Crops) -> Tensor:
    """Return how near each pixel is to remains of the old surface outside the mask, such as sky between twigs.

    A new sky fades out towards them like haze. Otherwise they would outline the skyline.
    """
    unlike = (crops.source - extrapolate(crops.source, crops.mask)).abs().amax(1, keepdim=True)
    remains = (1 - crops.mask) * (1 - unlike / (2 * _ALIKE)).clamp(min=0)
    return 1 - (-_FADE * soften(remains, BROAD)).exp()


def _shadows(light: Tensor, mask: Tensor) -> Tensor:
    """Return a factor up to 1 that lets a region's shadows show through, and dims with a dark frame."""
    brightest = pooled(light, 16).amax((2, 3), keepdim=True)
    levels = (light + 0.06).log()
    area = mask.sum((2, 3), keepdim=True).clamp_min(1e-6)
    mean = (levels * mask).sum((2, 3), keepdim=True) / area
    shade = (SHADING * (levels - mean)).exp().clamp(max=1.6)
    return (shade * (brightest / DARK).clamp(max=1)).clamp(max=1)


def _split(chain: KeyframeSampler) -> list[Window]:
    return split_windows(chain, None if chain.pack.denoiser.is_latent else TIGHT_ASPECT)


def _fill(chain: KeyframeSampler, frame: Frame, look: Look) -> Blend:
    return Filling(lies(look))


def filling_settings(chain: KeyframeSampler, keyframe: PlanEntry) -> dict[str, float]:
    look = chain.dynamics.look[keyframe.window.stop - 1]
    return {"guidance__strength": surface_guidance(chain.recipe, on_ground=lies(look))}


def filling_planner(usual: Planner) -> Planner:
    return replace(
        usual,
        split=_split,
        plan=lambda chain: start_finer(chain.recipe, plan_keyframes(chain)),
        frame_settings=filling_settings,
        renderers={"frame": partial(RegionRenderer, choose=_fill)},
        follows_moments=False,
    )
