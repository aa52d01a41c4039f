"""Neural Layered Atlases (Kasten et al., SIGGRAPH Asia 2021, arXiv 2109.11418), a baseline of the paper.

Small networks map every pixel of a clip onto two *atlases*: still images of its foreground and of its background. One image of
both is edited, and the change is mapped back into all frames, as in Text2LIVE (arXiv 2204.02491).
"""

import math
from collections.abc import Generator, Sequence
from dataclasses import dataclass
from itertools import pairwise

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from soundini.base.seeds import stable_seed
from soundini.method.flow import FlowPairs
from soundini.sampling.methods.method import FitStep


@dataclass(frozen=True)
class PointBatch:
    """Sampled pixels, and their positions in a neighbouring frame according to the flow.

    Args:
        at: positions ``(x, y, t)`` of the pixels, then of their right neighbours, then of their lower neighbours.
        moved: positions of the pixels in the neighbouring frame.
        seen: visibility of the pixels in the neighbouring frame, in [0, 1].

    Shape:
        ``at``: ``[3 N, 3]``; ``moved``: ``[N, 3]``; ``seen``: ``[N, 1]``; ``colours``: ``[3 N, 3]``; ``mask``: ``[3 N, 1]``.
    """

    at: Tensor
    moved: Tensor
    seen: Tensor
    colours: Tensor
    mask: Tensor


class ClipPoints:
    """The frames of a window as points in [-1, 1]^3. The longer side of a frame spans [-1, 1].

    Shape:
        ``source``: ``[T, 3, H, W]`` with H, W >= 2; ``mask``: ``[T, 1, H, W]``; ``pairs``: T - 1 pairs.
    """

    def __init__(self, source: Tensor, mask: Tensor, pairs: FlowPairs) -> None:
        self.frames, _, self.height, self.width = source.shape
        self.step = 2 / (max(self.height, self.width) - 1)
        self.step_t = 2 / max(self.frames - 1, 1)
        self._colours = source.permute(0, 2, 3, 1).reshape(-1, 3)
        self._mask = mask.reshape(-1, 1)

        def by_direction(forward: Tensor, backward: Tensor) -> Tensor:
            """Stack the per-pixel values for the next and the previous frame, ``[2, T H W, C]``, padded with 0 at the ends."""
            outside = torch.zeros_like(forward[:1])
            stacked = torch.stack([torch.cat([forward, outside]), torch.cat([outside, backward])])
            return stacked.movedim(2, -1).reshape(2, -1, stacked.shape[2]).float().cpu()

        self._flow = by_direction(pairs.flow_fwd, pairs.flow_bwd)
        self._seen = by_direction(pairs.visible_fwd, pairs.visible_bwd)

    def grid(self, frame: int) -> Tensor:
        """Return the positions of a frame's pixels, ``[H W, 3]``."""
        indices = torch.arange(self.height * self.width) + frame * self.height * self.width
        return self._points(indices)

    def draw(self, count: int, generator: torch.Generator) -> PointBatch:
        """Draw random pixels, uniformly and with replacement."""
        shape = (self.frames, self.height - 1, self.width - 1)
        frame, row, column = (torch.randint(n, (count,), generator=generator) for n in shape)
        pixels = (frame * self.height + row) * self.width + column
        direction = torch.randint(2, (count,), generator=generator)  # 0 is the next frame
        with_neighbours = torch.cat([pixels, pixels + 1, pixels + self.width])
        points = self._points(with_neighbours)
        moved = points[:count].clone()
        moved[:, :2] += self.step * self._flow[direction, pixels]
        moved[:, 2] += self.step_t * (1 - 2 * direction)
        return PointBatch(
            at=points,
            moved=moved,
            seen=self._seen[direction, pixels],
            colours=self._colours[with_neighbours],
            mask=self._mask[with_neighbours],
        )

    def _points(self, numbers: Tensor) -> Tensor:
        frame, row, column = torch.unravel_index(numbers, (self.frames, self.height, self.width))
        centred = [
            (column - (self.width - 1) / 2) * self.step,
            (row - (self.height - 1) / 2) * self.step,
            (frame - (self.frames - 1) / 2) * self.step_t,
        ]
        return torch.stack(centred, dim=1)


DOMAIN = 1.5
"""Extent of an atlas, which spans [-DOMAIN, DOMAIN] in both directions. The frame's longer side spans [-1, 1]."""

_GRID_SIDES = (12, 24, 48, 96, 192)
"""Nodes along a side of each feature grid, from coarse to fine."""
_NODE_FEATURES = 4


def _perceptron(
    widths: Sequence[int], generator: torch.Generator, *, zero: bool = False
) -> nn.Sequential:
    """Build linear layers with ReLU between them, with Kaiming-uniform weights and biases of 0.

    With ``zero``, the weights of the last layer are 0 too, and so is the output.
    """
    layers: list[nn.Module] = []
    for number, (fan_in, fan_out) in enumerate(pairwise(widths), 2):
        # the plain constructor would draw the weights from the global random state
        layer = nn.utils.skip_init(nn.Linear, fan_in, fan_out)
        assert isinstance(layer, nn.Linear)
        nn.init.kaiming_uniform_(layer.weight, nonlinearity="relu", generator=generator)
        nn.init.zeros_(layer.bias)
        if zero and number == len(widths):
            nn.init.zeros_(layer.weight)
        layers += [layer, nn.ReLU()]
    return nn.Sequential(*layers[:-1])


class _CoordinateNetwork(nn.Module):
    """A network that maps points of the clip, ``[N, 3]``, to values ``[N, outputs]``, which are 0 at first.

    Coordinates are extended by ``sin(2^k pi p)`` and ``cos(2^k pi p)`` for k from 0 (NeRF, arXiv 2003.08934, eq. 4).
    """

    factors: Tensor

    def __init__(self, octaves: int, outputs: int, generator: torch.Generator) -> None:
        super().__init__()
        self.register_buffer("factors", math.pi * 2.0 ** torch.arange(octaves), persistent=False)
        widths = (3 * (1 + 2 * octaves), 64, 64, 64, outputs)
        self.layers = _perceptron(widths, generator, zero=True)

    def forward(self, points: Tensor) -> Tensor:
        angles = (points[..., None] * self.factors).flatten(1)
        return self.layers(torch.cat([points, angles.sin(), angles.cos()], dim=1))


class Atlas(nn.Module):
    """The colours of a layer: ``[N, 2]`` in [-DOMAIN, DOMAIN] -> ``[N, 3]`` in (-1, 1).

    Colours are computed from learned feature grids of several resolutions (Mueller et al. 2022, arXiv 2201.05989), which are
    small enough to need no hash. Positions outside take the colour of the border.
    """

    def __init__(self, generator: torch.Generator) -> None:
        super().__init__()
        self.grids = nn.ParameterList(
            0.02 * torch.rand(1, _NODE_FEATURES, side, side, generator=generator) - 0.01
            for side in _GRID_SIDES
        )
        self.paint = _perceptron((len(_GRID_SIDES) * _NODE_FEATURES, 64, 64, 3), generator)

    def forward(self, positions: Tensor) -> Tensor:
        grid_positions = (positions / DOMAIN)[None, :, None]
        features = [
            F.grid_sample(grid, grid_positions, padding_mode="border", align_corners=True)
            for grid in self.grids
        ]
        return self.paint(torch.cat(features, dim=1)[0, :, :, 0].T).tanh()


class LayeredAtlases(nn.Module):
    """A clip as a moving foreground over a moving background, each of which is a still image.

    The background's mapping has fewer frequencies than the foreground's, because it mostly follows the camera. The paper also
    uses a smaller network for it.
    """

    def __init__(self, seed: int) -> None:
        super().__init__()
        generator = torch.Generator().manual_seed(seed)
        self.foreground_mapping = _CoordinateNetwork(2, 2, generator)
        self.background_mapping = _CoordinateNetwork(1, 2, generator)
        self.alpha = _CoordinateNetwork(5, 1, generator)
        self.foreground = Atlas(generator)
        self.background = Atlas(generator)

    def forward(self, points: Tensor) -> tuple[Tensor, Tensor, Tensor]:
        """Return the foreground's alpha ``[N, 1]`` at some points ``[N, 3]``, and their positions ``[N, 2]`` on both atlases.

        The paper first trains its mappings to be the identity. Here they only learn a displacement, which is 0 at first.
        """
        return (
            self.alpha(points).sigmoid(),
            points[:, :2] + self.foreground_mapping(points),
            points[:, :2] + self.background_mapping(points),
        )


_POINTS = 2000
"""Pixels that are sampled at each step, in addition to their right and lower neighbours."""
_WEIGHTS = {
    "colour": 1.0,
    "edges": 1.0,
    "rigidity": 0.03,
    "flow": 0.06,
    "alpha": 0.1,
    "sparsity": 0.02,
}
_MASK_GUIDED_SHARE = 0.3
"""Initial fraction of the steps during which the mask supervises the foreground's alpha."""
_LEARNING_RATE = 5e-3
_WARM_UP_STEPS = 20
_FINAL_RATE = 0.05
"""Final learning rate, as a fraction of the highest one."""


def fit_layers(
    points: ClipPoints, steps: int, seed: int
) -> Generator[FitStep, None, LayeredAtlases]:
    """Fit the layers with Adam, on new random points at every step.

    This runs on the device of the points. On the CPU, the same seed gives exactly the same layers.
    """
    layers = LayeredAtlases(stable_seed(seed, 0))
    generator = torch.Generator().manual_seed(stable_seed(seed, 1))
    # each node of the grids gets its gradient from few points, so a larger epsilon would suppress its updates
    adam = torch.optim.Adam(layers.parameters(), _LEARNING_RATE, betas=(0.9, 0.99), eps=1e-12)
    weights = dict(_WEIGHTS)
    for index in range(steps):
        progress = index / steps
        decay = _FINAL_RATE + (1 - _FINAL_RATE) * (1 + math.cos(math.pi * progress)) / 2
        for group in adam.param_groups:
            group["lr"] = _LEARNING_RATE * min(1, (index + 1) / _WARM_UP_STEPS) * decay
        with torch.enable_grad():
            batch = points.draw(_POINTS, generator)
            terms = fit_terms(layers, batch, points.step)
            weights["mask"] = float(progress < _MASK_GUIDED_SHARE)
            adam.zero_grad()
            torch.stack([weights[name] * term for name, term in terms.items()]).sum().backward()
        adam.step()
        yield FitStep(index, steps, {name: term.detach() for name, term in terms.items()})
    return layers.requires_grad_(False)


def fit_terms(layers: LayeredAtlases, batch: PointBatch, step: float) -> dict[str, Tensor]:
    """Compute the unweighted loss terms. ``step`` is the distance between neighbouring pixels, in the units of the points."""
    count = len(batch.moved)
    alphas, *mapped = layers(torch.cat([batch.at, batch.moved]))
    alpha = alphas[: 3 * count]
    foreground = layers.foreground(mapped[0][: 3 * count])
    background = layers.background(mapped[1][: 3 * count])
    error = alpha * foreground + (1 - alpha) * background - batch.colours
    middle, right, below = error.chunk(3)
    opacity = alphas[:count].detach()
    rigidity_loss = flow_loss = alphas.new_zeros(())
    for positions, weight in zip(mapped, (opacity, 1 - opacity), strict=True):
        at, at_right, at_below, moved = positions.split(count)
        rigidity_loss = rigidity_loss + rigidity(at, at_right, at_below, step)
        flow_loss = flow_loss + consistency(at, moved, batch.seen * weight) / step
    return {
        "colour": error.square().sum(1).mean(),  # eq. 2
        # eq. 3: differences between a pixel and its right and lower neighbours
        "edges": ((right - middle).square() + (below - middle).square()).sum(1).mean(),
        "rigidity": rigidity_loss,
        "flow": flow_loss,
        "alpha": consistency(alphas[:count], alphas[3 * count :], batch.seen),
        "sparsity": sparsity(alpha, foreground),
        # section 3.3: a rough mask of the foreground, which the paper gets from Mask R-CNN
        "mask": F.binary_cross_entropy(alpha, batch.mask),
    }


def rigidity(here: Tensor, right: Tensor, below: Tensor, step: float) -> Tensor:
    """Measure the distortion of a mapping.

    It is 0 if the mapping only rotates, mirrors and shifts, and grows steeply if the plane collapses to a line. This is eq. 4 of
    the paper minus its minimum, ``|J^T J|_F + |(J^T J)^-1|_F - 2 sqrt(2)``, where J is the mapping's Jacobian by finite
    differences.

    Shape:
        atlas positions of pixels and of their right and lower neighbours: ``[N, 2]`` each; returns a scalar.
    """
    along = (right - here) / step
    down = (below - here) / step
    a = along.square().sum(1)
    b = (along * down).sum(1)
    c = down.square().sum(1)
    norm = (a.square() + 2 * b.square() + c.square()).sqrt()
    return (norm + norm / (a * c - b.square()).clamp(min=1e-4)).mean() - 2 * math.sqrt(2)


def consistency(a: Tensor, b: Tensor, weight: Tensor) -> Tensor:
    """Compute the mean distance between corresponding points.

    For positions on an atlas, this is eq. 5 of the paper, and for alphas eq. 6.

    Shape:
        ``a``, ``b``: ``[N, C]``; ``weight``: ``[N, 1]`` in [0, 1], 0 for occluded points.
    """
    distance = (a - b).square().sum(1, keepdim=True).add(1e-12).sqrt() - 1e-6
    return (weight * distance).mean()


def sparsity(alpha: Tensor, foreground: Tensor) -> Tensor:
    """Penalise colours in invisible parts of the foreground, which would otherwise copy the background (eq. 7)."""
    return ((1 - alpha) * (foreground + 1) / 2).square().sum(1).mean()


_MIN_OPACITY = 0.1
"""Minimum opacity for a layer to be treated as part of the edited region at a masked pixel."""

_OPAQUE_CHANGE = 0.25
"""Minimum colour change, on the scale [-1, 1], for an edit to hide the original completely."""


@dataclass(frozen=True)
class AtlasPositions:
    """The position of every pixel on both atlases, and the foreground's alpha there.

    Args:
        pixel: distance between neighbouring pixels of a frame, in the units of the atlases.

    Shape:
        ``foreground``, ``background``: ``[T, H, W, 2]``; ``alpha``: ``[T, H, W]``.
    """

    foreground: Tensor
    background: Tensor
    alpha: Tensor
    pixel: float

    def layers(self) -> tuple[tuple[Tensor, Tensor], tuple[Tensor, Tensor]]:
        return (self.foreground, self.alpha), (self.background, 1 - self.alpha)


@torch.no_grad()
def lay_out(layers: LayeredAtlases, points: ClipPoints) -> AtlasPositions:
    """Map every pixel of every frame to the atlases."""
    frames = [layers(points.grid(frame)) for frame in range(points.frames)]
    alpha, foreground, background = (
        torch.stack(each).unflatten(1, (points.height, points.width))
        for each in zip(*frames, strict=True)
    )
    return AtlasPositions(foreground, background, alpha[..., 0], points.step)


@dataclass(frozen=True)
class Crop:
    """A rectangular pixel grid on the plane of the atlases. ``pixel`` is its spacing, and ``centre`` is ``(u, v)``."""

    centre: tuple[float, float]
    pixel: float
    size: tuple[int, int]

    def positions(self) -> Tensor:
        """Return the positions of the pixels, row by row, ``[H W, 2]``."""
        height, width = self.size
        v = self.centre[1] + (torch.arange(height) - (height - 1) / 2) * self.pixel
        u = self.centre[0] + (torch.arange(width) - (width - 1) / 2) * self.pixel
        return torch.stack(torch.meshgrid(u, v, indexing="xy"), dim=-1).view(-1, 2)

    def pixels(self, positions: Tensor) -> Tensor:
        """Convert positions ``[..., 2]`` to fractional columns and rows."""
        height, width = self.size
        middle = positions.new_tensor([(width - 1) / 2, (height - 1) / 2])
        return (positions - positions.new_tensor(self.centre)) / self.pixel + middle

    def numbers(self, positions: Tensor) -> tuple[Tensor, Tensor]:
        """Return the flat pixel indices of the positions that lie inside the crop, and a mask of those positions."""
        height, width = self.size
        column, row = self.pixels(positions).round().long().unbind(-1)
        inside = (column >= 0) & (column < width) & (row >= 0) & (row < height)
        return (row * width + column)[inside], inside


def crop_region(layout: AtlasPositions, mask: Tensor, size: tuple[int, int], pad: float) -> Crop:
    """Find the smallest crop that contains the whole mask.

    Args:
        size: height and width of the crop, in pixels.
        pad: margin, as a fraction of the crop's side.
    """
    masked = mask[:, 0] > 0
    visible = [at[masked & (weight >= _MIN_OPACITY)] for at, weight in layout.layers()]
    positions = torch.cat(visible).clamp(-DOMAIN, DOMAIN)
    low, high = positions.aminmax(dim=0)
    u, v = ((low + high) / 2).tolist()
    width, height = ((high - low) * (1 + 2 * pad)).tolist()
    pixel = max(height / (size[0] - 1), width / (size[1] - 1), layout.pixel / 4)
    return Crop((u, v), pixel, size)


@torch.no_grad()
def draw_still(
    layers: LayeredAtlases, layout: AtlasPositions, mask: Tensor, crop: Crop
) -> tuple[Tensor, Tensor]:
    """Render both layers in the crop as one image ``[1, 3, h, w]``, and return it with the union of all frames' masks.

    The atlases overlap like the layers in the frames, because both mappings start as the identity. The opacity of the foreground
    at a position is its mean alpha in the pixels that map to it.
    """
    radius = math.ceil(layout.pixel / crop.pixel)
    window = 2 * radius + 1
    positions = crop.positions()
    size = (1, 3, *crop.size)
    opacities, coverage = [], []
    for at, weight in layout.layers():
        indices, inside = crop.numbers(at)
        count = torch.bincount(indices, weight[inside], minlength=len(positions))
        opacities.append(F.avg_pool2d(count.view(1, *crop.size), window, 1, radius))
        masked = torch.where(weight >= _MIN_OPACITY, mask[:, 0], 0.0)[inside]
        largest = torch.zeros(len(positions)).scatter_reduce(0, indices, masked, "amax")
        coverage.append(F.max_pool2d(largest.view(1, *crop.size), window, 1, radius))
    front, back = opacities
    weight = front / (front + back).clamp(min=1e-6)
    foreground = layers.foreground(positions).T.reshape(size)
    background = layers.background(positions).T.reshape(size)
    return weight * foreground + (1 - weight) * background, torch.maximum(*coverage)[None]


def map_edit_back(
    still: Tensor, edited: Tensor, crop: Crop, frames: Tensor, layout: AtlasPositions
) -> Tensor:
    """Compute the change of every frame from the edited still image.

    The change is ``d(u) + o(u) (P(u) - x)``, where x is the frame, P the still image, and d the edited image minus P.
    Each map f is sampled bilinearly on both layers, as ``alpha f(u_f) + (1 - alpha) f(u_b)``. o is the opacity of the
    edit. Text2LIVE generates it with the edit, here it is estimated from the size of d nearby. Without o, fine detail that P
    lacks would show through a strong edit like a relief.

    Shape:
        ``edited``: ``[1, 3, h, w]``; ``frames``: ``[T, 3, H, W]``; returns the shape of ``frames``.
    """
    change = edited - still
    nearby = F.avg_pool2d(change.abs().amax(1, keepdim=True), 5, 1, 2, count_include_pad=False)
    maps = torch.cat([change, still, (nearby / _OPAQUE_CHANGE).clamp(max=1)], dim=1)
    maps = maps.expand(len(frames), -1, -1, -1)
    last = frames.new_tensor(crop.size[::-1]) - 1
    front, back = (
        weight[:, None] * F.grid_sample(maps, 2 * crop.pixels(at) / last - 1, align_corners=True)
        for at, weight in layout.layers()
    )
    sampled = front + back
    return sampled[:, :3] + sampled[:, 6:] * (sampled[:, 3:6] - frames)
