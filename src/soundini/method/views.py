"""Embed the edited region with the image encoder f_v, for the sound losses.

The encoder sees *views*: random crops that are scaled and rotated, so that the guidance does not overfit a single crop.
"""

import math
from dataclasses import dataclass, replace

import cv2
import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.method.context import GuidanceContext
from soundini.method.encoder import EmbedsImages
from soundini.method.filters import sampled_at
from soundini.method.transfer import send

_GRID_SIDE = 12
"""Rows and columns of the grid on which the centres of local views are chosen."""
_OVERHANG = 0.35
"""Maximum overhang of a shared view beyond the frame, as a fraction of half its side. The frame is mirrored there."""
_MAX_COMPONENTS = 6
"""Maximum number of a mask's connected components that get views of their own."""
_MIN_COMPONENT_AREA = 0.01
"""Minimum area of such a component, relative to the largest."""


@dataclass(frozen=True)
class AugmentConfig:
    """Settings of the random affine views of a region.

    Args:
        views: number of views per frame and step. Unless they are local, the first is the region without augmentation.
        min_scale: smallest side of a view, as a fraction of the region's side.
        max_scale: largest side of a view, as a fraction of the region's side.
        rotation: maximum rotation in degrees, in both directions.
        shift: maximum shift of a full-size view, as a fraction of the region's side.
        local: cut the views by :func:`local_views` instead of :func:`affine_views`.
        size: side of a view in pixels, or 0 for the image encoder's own.
        noise: standard deviation of the noise that is added to a view.
        shared: give all frames the same local views of their regions, so that L_DSG compares like with like. They
            are spread evenly, and reach the borders.
    """

    views: int = 4
    min_scale: float = 0.5
    max_scale: float = 1.1
    rotation: float = 10.0
    shift: float = 0.1
    local: bool = False
    size: int = 0
    noise: float = 0.0
    shared: bool = False

    def side_for(self, encoder: EmbedsImages) -> int:
        """Return the side of a view in pixels, which is at most the encoder's own."""
        return min(self.size or encoder.image_size, encoder.image_size)


def affine_views(
    images: Tensor,
    region: tuple[float, float, float, float],
    size: int,
    config: AugmentConfig,
    generator: torch.Generator,
) -> Tensor:
    """Crop the same random views from every frame.

    All frames share the geometry of a view, so that they differ only in their content. Frames that would be shrunk are
    average-pooled first, to avoid aliasing.

    Args:
        region: left, top, right, bottom in pixels. A view is a square with the longer side.
        generator: a generator on the CPU.

    Shape:
        ``images``: ``[T, C, H, W]``; returns ``[views, T, C, size, size]``.
    """
    count, _, height, width = images.shape
    left, top, right, bottom = region
    side = max(right - left, bottom - top)
    factor = max(1, int(side / size))
    pooled = F.avg_pool2d(images, factor, ceil_mode=True) if factor > 1 else images
    draw = torch.rand(4, config.views, generator=generator).double()
    low = math.log(config.min_scale)
    high = math.log(config.max_scale)
    scale = torch.exp(low + (high - low) * draw[0])
    angle = (2 * draw[1] - 1) * math.radians(config.rotation)
    # a small view can be anywhere in the region, and a large one can at least move by ``shift``
    reach = torch.maximum((1 - scale) / 2, torch.full_like(scale, config.shift))
    shift_x, shift_y = (2 * draw[2:] - 1) * reach
    # the first view is not augmented
    scale[0] = 1.0
    angle[0] = shift_x[0] = shift_y[0] = 0.0
    centre_x = (left + right) / width - 1
    centre_y = (top + bottom) / height - 1
    span_x = side / width
    span_y = side / height
    theta = torch.zeros(config.views, 2, 3, dtype=torch.float64)
    theta[:, 0, 0] = scale * span_x * angle.cos()
    theta[:, 0, 1] = -scale * span_x * angle.sin()
    theta[:, 0, 2] = centre_x + 2 * shift_x * span_x
    theta[:, 1, 0] = scale * span_y * angle.sin()
    theta[:, 1, 1] = scale * span_y * angle.cos()
    theta[:, 1, 2] = centre_y + 2 * shift_y * span_y
    grids = F.affine_grid(
        send(theta, images.device, images.dtype),
        [config.views, images.shape[1], size, size],
        align_corners=False,
    )
    views = [
        sampled_at(
            pooled, grid.expand(count, -1, -1, -1), padding_mode="border", align_corners=False
        )
        for grid in grids
    ]
    return torch.stack(views)


def local_views(
    images: Tensor, mask: Tensor, size: int, config: AugmentConfig, generator: torch.Generator
) -> Tensor:
    """Crop random views around points of each frame's region, some of them mirrored.

    Unlike :func:`affine_views`, they show the surroundings too, and each frame may have its own. Their scale is a fraction of the
    square root of the region's area.

    Args:
        generator: a generator on the CPU.

    Shape:
        ``images``: ``[T, C, H, W]``; ``mask``: ``[T, 1, H, W]``, on the CPU; returns ``[views, T, C, size, size]``.
    """
    count, _, height, width = images.shape
    draw = torch.rand(3, count, config.views, generator=generator)
    largest = int(mask.sum((1, 2, 3)).argmax())
    if config.shared:
        draw = draw[:, [largest] * count]
    scale = config.min_scale * (config.max_scale / config.min_scale) ** draw[0]
    side = (scale * mask.sum((1, 2, 3)).sqrt()[:, None]).clamp(max=min(height, width))
    angle = (2 * draw[1] - 1) * math.radians(config.rotation)
    mirror = torch.where(draw[2] < 0.5, -1.0, 1.0)
    # points deep inside the region are the likeliest
    depth = F.adaptive_avg_pool2d(mask, _GRID_SIDE).flatten(1) ** 3 + 1e-12
    if config.shared:
        cells = _spread_cells(depth, config.views, generator)
    else:
        cell = torch.multinomial(depth, config.views, replacement=True, generator=generator)
        cells = torch.stack([cell % _GRID_SIDE, cell // _GRID_SIDE], -1)
    centre = 2 * (cells + torch.rand(cells.shape, generator=generator)) / _GRID_SIDE - 1
    if config.shared:
        centroids = _centroids(depth)
        centre = centre[largest] + (centroids - centroids[largest])[:, None]
    span = side[..., None] / torch.tensor([width, height])
    reach = 1 - span * (1 - _OVERHANG * config.shared)
    centre = centre.clamp(-reach, reach)
    turn = torch.stack([mirror * angle.cos(), -angle.sin(), mirror * angle.sin(), angle.cos()], -1)
    theta = torch.cat([span[..., None] * turn.unflatten(-1, (2, 2)), centre[..., None]], -1)
    grids = F.affine_grid(
        send(theta.flatten(0, 1), images.device).to(images.dtype),
        [count * config.views, images.shape[1], size, size],
        align_corners=False,
    )
    views = sampled_at(
        images, grids.view(count, -1, size, 2), padding_mode="reflection", align_corners=False
    )
    # Blur only the gradient. An image encoder's gradient has a pixel-level pattern, which would be imprinted on the frame.
    views = views.unflatten(2, (config.views, size)).permute(2, 0, 1, 3, 4).flatten(0, 1)
    # Padding both sides at once would make a GPU sum the corner's gradient in any order.
    smooth = F.avg_pool2d(
        F.pad(F.pad(views, (0, 1, 0, 0), "replicate"), (0, 0, 0, 1), "replicate"), 2, 1
    )
    return (smooth + (views - smooth).detach()).unflatten(0, (config.views, count))


def _spread_cells(weights: Tensor, views: int, generator: torch.Generator) -> Tensor:
    """Draw a grid cell for each view, stratified from left to right: ``[T, cells]`` -> column and row, ``[T, views, 2]``."""
    totals = weights.unflatten(1, (_GRID_SIDE, _GRID_SIDE)).mT.flatten(1).double().cumsum(1)
    shares = (torch.arange(views) + torch.rand(len(weights), views, generator=generator)) / views
    cell = torch.searchsorted(totals, shares * totals[:, -1:]).clamp(max=_GRID_SIDE**2 - 1)
    return torch.stack([cell // _GRID_SIDE, cell % _GRID_SIDE], -1)


def _centroids(weights: Tensor) -> Tensor:
    """Return the x and y in [-1, 1] of the centre of weights on the grid of cells: ``[T, cells]`` -> ``[T, 2]``."""
    places = (2 * torch.arange(_GRID_SIDE) + 1) / _GRID_SIDE - 1
    return F.normalize(weights, p=1, dim=1) @ torch.cartesian_prod(places, places).flip(1)


class RegionEmbeddings:
    """Embeds the masked region of every frame, once per step for all terms."""

    def __init__(self, encoder: EmbedsImages, mask: Tensor, config: AugmentConfig) -> None:
        self.encoder, self.mask, self.config = encoder, mask, config
        self._size = config.side_for(encoder)
        self._region = mask_region(mask)
        local = mask.float().cpu() if config.local else mask
        self._components = _split_components(local) if config.local and config.shared else [local]

    def __call__(self, context: GuidanceContext) -> Tensor:
        """Return the embeddings of this step's views, ``[views, T, D]``."""
        return context.once(self, lambda: self._embed(context.x_in, context.generator))

    def _embed(self, frames: Tensor, generator: torch.Generator) -> Tensor:
        config = self.config
        if config.local:
            views = self._cut_local_views(frames, generator)
        else:
            views = affine_views(frames * self.mask, self._region, self._size, config, generator)
        if config.noise:
            noise = torch.randn(views.shape, generator=generator)
            views = views + config.noise * send(noise, views.device)
        return self.encoder.embed_images(views.flatten(0, 1)).unflatten(0, views.shape[:2])

    def _cut_local_views(self, frames: Tensor, generator: torch.Generator) -> Tensor:
        """Crop views from each component of the mask at its own scale, and roughly equalise their gradients per pixel."""
        largest, *others = self._components
        views = [local_views(frames, largest, self._size, self.config, generator)]
        fewer = replace(self.config, views=math.ceil(self.config.views / 2))
        for component in others:
            crops = local_views(frames, component, self._size, fewer, generator)
            gradient_share = min(1, float(component.sum() / largest.sum())) ** 0.5
            views.append(torch.lerp(crops.detach(), crops, gradient_share))
        return torch.cat(views)


def _split_components(mask: Tensor) -> list[Tensor]:
    """Split masks on the CPU into connected components. The first is the largest, together with all tiny ones."""
    covered = (mask.amax((0, 1)) > 0.02).byte().numpy()
    _, labels, stats, _ = cv2.connectedComponentsWithStats(covered)
    areas = stats[1:, cv2.CC_STAT_AREA]
    others = [
        mask * torch.from_numpy(labels == i + 1)
        for i in (-areas).argsort()[1:_MAX_COMPONENTS]
        if areas[i] > _MIN_COMPONENT_AREA * areas.max()
    ]
    return [mask - sum(others), *others]


def mask_region(mask: Tensor) -> tuple[float, float, float, float]:
    """Return the bounding box of all masks above 0.5, or failing that above 0: left, top, right and bottom in pixels."""
    covered = mask.amax((0, 1)) > 0.5
    if not bool(covered.any()):
        covered = mask.amax((0, 1)) > 0
    rows, columns = (torch.nonzero(covered.any(dim)).flatten() for dim in (1, 0))
    if len(rows) == 0:
        return 0.0, 0.0, float(mask.shape[-1]), float(mask.shape[-2])
    return float(columns[0]), float(rows[0]), float(columns[-1] + 1), float(rows[-1] + 1)
