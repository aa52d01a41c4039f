"""Join what is sampled to its scene: it stands in the scene, or lies over a subject."""

from collections.abc import Callable
from dataclasses import dataclass, replace

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.compositing.sites import FLAME_GROWTH
from soundini.config.recipe import Recipe
from soundini.legacy.keyframes.losses import StructureGuidance
from soundini.paper.geometry import extrapolate, soften
from soundini.paper.guidance.compose import WeightedTerm
from soundini.paper.loop.paste import detail_gain
from soundini.paper.loop.window import WindowInputs

HAZE = (0.15, 0.45)
"""Salience of a change, relative to the highest of its frame, below which it is haze and above which it is kept in full."""
GROUND_GUIDANCE = 0.55
BACKDROP_GUIDANCE = 0.4
"""Factors on the guidance of a surface. A plain colour resists it less than a scene does, and a sky should be calm."""
CALMEST = 0.12
"""Share of its contrast that a surface keeps in silence."""
STRUCTURE = 0.25
"""Weight of the loss that keeps the shapes of a subject."""
TINT = 0.7
"""Share by which a subject takes the colour of the target before it is sampled."""
KEPT_DETAIL = (0.2, 0.85)
"""Share of the source's detail that stays in an overlay, and in the figures that it spares."""
_NEAR, BROAD = 0.02, 0.05
"""Deviations of blurs, as fractions of the longer side."""


def surface_guidance(recipe: Recipe, *, on_ground: bool) -> float:
    """Return the guidance scale of a surface that is sampled on a plain colour."""
    return (GROUND_GUIDANCE if on_ground else BACKDROP_GUIDANCE) * recipe.guidance.strength


@dataclass(frozen=True)
class Crops:
    """Frames in the box that is sampled.

    Args:
        figures: coarse share of people, animals and vehicles; 0 if the frames were not parsed.
        brightness: of each whole frame, see :func:`~soundini.kit.scene.brightness_of`.

    Shape:
        ``source``: ``[T, 3, H, W]``; ``mask``, ``figures``: ``[T, 1, H, W]``; ``brightness``: ``[T, 1, 1, 1]``.
    """

    source: Tensor
    mask: Tensor
    figures: Tensor
    brightness: Tensor


class Blend:
    """The prior sees the source, and what it makes is taken as it is."""

    is_opaque = False
    """Whether it fills its whole box, and shows nothing of the source."""
    paste: Callable[..., np.ndarray] | None = None
    """Its own way into a native frame with an outlined region, if it has one."""

    def inputs(self, inputs: WindowInputs, colours: Tensor, figures: Tensor) -> WindowInputs:
        """Adapt keyframes for sampling, given the colours of their targets, ``[K, 3, 1, 1]``, and their figures."""
        return inputs

    def keyframes(self, sampled: Tensor, source: Tensor) -> Tensor:
        """Finish sampled frames, before they are stored and carried on."""
        return sampled

    def gain(self, pictures: Tensor, source: Tensor) -> Tensor:
        """Return how much of the source shows through pictures, ``[T, 1, H, W]``."""
        return detail_gain(pictures, source)

    def fitted(self, pictures: Tensor, crops: Crops) -> Tensor:
        """Fit all edited frames of a window to their scene."""
        return pictures

    def quietened(self, pictures: Tensor, crops: Crops, level: Tensor) -> Tensor:
        """Make frames as calm as their sound is quiet, given its level, ``[T, 1, 1, 1]``."""
        smooth = soften(extrapolate(pictures, crops.mask), BROAD)
        return torch.lerp(smooth, pictures, CALMEST + (1 - CALMEST) * level)


@dataclass(frozen=True)
class Standing(Blend):
    """Something with an outline of its own. It is cut out of the haze that the prior leaves all over a region.

    Args:
        blazes: whether it is a fire, which is small when it is quiet. Other things are thin then.
        is_seeded: whether sampling starts with the colour of the target in the middle of the region.
    """

    blazes: bool = False
    is_seeded: bool = False

    def inputs(self, inputs: WindowInputs, colours: Tensor, figures: Tensor) -> WindowInputs:
        if not self.is_seeded or inputs.drafts is not None or inputs.focus is None:
            return inputs
        return replace(inputs, drafts=torch.lerp(inputs.source, colours, TINT * inputs.focus))

    def quietened(self, pictures: Tensor, crops: Crops, level: Tensor) -> Tensor:
        if not self.blazes:
            return torch.lerp(crops.source, pictures, level.sqrt())
        gain = self.gain(pictures, crops.source)
        layers = torch.cat([pictures - gain * crops.source, 1 - gain], 1)
        layers = _shrunk(layers, crops.mask, level**FLAME_GROWTH)
        return layers[:, :3] + (1 - layers[:, 3:]) * crops.source

    def keyframes(self, sampled: Tensor, source: Tensor) -> Tensor:
        change = sampled - source
        colour = (change - change.mean(1, keepdim=True)).abs().amax(1, keepdim=True)
        texture = (change - soften(change, _NEAR)).abs().mean(1, keepdim=True)
        salience = soften(colour + 1.5 * texture, _NEAR)
        salience = salience / salience.amax((2, 3), keepdim=True).clamp_min(1e-3)
        alpha = ((salience - HAZE[0]) / (HAZE[1] - HAZE[0])).clamp(0, 1)
        return source + alpha.square() * (3 - 2 * alpha) * change


@dataclass(frozen=True)
class Overlay(Blend):
    """An edit of a whole frame or of a figure, whose shapes stay.

    Args:
        tints: whether the source first takes the colour of the target.
        spares_figures: whether figures take little but the light of the edit.
    """

    tints: bool
    spares_figures: bool

    def inputs(self, inputs: WindowInputs, colours: Tensor, figures: Tensor) -> WindowInputs:
        def structure(sized: WindowInputs) -> WeightedTerm:
            return WeightedTerm(STRUCTURE, StructureGuidance(sized.source, sized.mask))

        source, focus = inputs.source, inputs.mask if inputs.focus is None else inputs.focus
        if self.tints:
            light = source.mean(1, keepdim=True)
            tinted = (colours + 0.6 * (light - light.mean((2, 3), keepdim=True))).clamp(-1, 1)
            source = torch.lerp(source, tinted, TINT * inputs.mask)
        if self.spares_figures:
            focus = focus * (1 - 0.8 * figures)
        return replace(inputs, source=source, focus=focus, own_terms=(*inputs.own_terms, structure))

    def fitted(self, pictures: Tensor, crops: Crops) -> Tensor:
        figures = crops.figures * self.spares_figures
        change = pictures - crops.source
        # A figure takes the mean light of the edit, because patches of colour would stain a face.
        light = torch.lerp(soften(change, BROAD), 0.5 * change.mean((2, 3), keepdim=True), figures)
        least, most = KEPT_DETAIL
        return torch.lerp(pictures, crops.source + light, least + (most - least) * figures)

    def quietened(self, pictures: Tensor, crops: Crops, level: Tensor) -> Tensor:
        return torch.lerp(crops.source, pictures, level.sqrt())


def _shrunk(layers: Tensor, mask: Tensor, sizes: Tensor) -> Tensor:
    """Shrink layers towards the middle of the foot of their masks."""
    mask = mask / mask.amax((2, 3), keepdim=True).clamp_min(1e-6)  # pasting applies a grey weight
    height, width = mask.shape[-2:]
    rows, columns = (torch.linspace(-1, 1, length).to(mask) for length in (height, width))
    middle = (mask * columns).sum((1, 2, 3)) / mask.sum((1, 2, 3)).clamp_min(1e-6)
    foot = torch.where(mask[:, 0].amax(2) > 0.5, rows, -1).amax(1)
    fixed = torch.stack([middle, foot], 1)[:, None, None]
    grid = torch.stack(torch.meshgrid(columns, rows, indexing="xy"), -1)
    grid = fixed + (grid - fixed) / sizes.clamp_min(1e-3)
    return F.grid_sample(layers * mask, grid, align_corners=True)
