"""Training crops for the prior: photographs with and without an effect in a region."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field, replace

import cv2
import numpy as np
import torch
from torch import Tensor

from soundini.base.pixels import blur
from soundini.effects.registry import builtin_effects
from soundini.errors import MediaError
from soundini.hearing.listener import NO_EFFECT
from soundini.kit.scene import Moment, Scene, matte_of
from soundini.paper.diffusion.denoiser import seen_channels
from soundini.scene.layers import Layers
from soundini.scene.parser import load_parser
from soundini_lab.data import IMAGE_CLASS
from soundini_lab.holes import with_hole
from soundini_lab.photographs import LabelledImages
from soundini_lab.recipes import DiffusionRecipe, PriorRecipe

_MIN_REGION_SHARE = 0.08
"""Share of the picture that a region must cover. Smaller ones are replaced by the whole frame."""

_WHOLE_FRAME_SHARE = 0.28
"""Share of regions that are the whole frame, because most edits fill the box that the model sees."""


def draw_region(size: int, rng: np.random.Generator) -> np.ndarray:
    """Draw a region in [0, 1] with a hard or soft edge.

    It is the whole frame, an ellipse, a box, the upper or the lower part of the frame, brush strokes, or a blob.
    """
    shapes = (_ellipse, _box, _band, _brush, _blob)
    if rng.random() < _WHOLE_FRAME_SHARE:
        return np.ones((size, size), np.float32)
    region = shapes[rng.integers(len(shapes))](size, rng)
    if region.mean() < _MIN_REGION_SHARE:
        return np.ones((size, size), np.float32)
    return blur(region, float(rng.choice([0, 0.5, 1.5, 3.0])) * size / 64)


def _ellipse(size: int, rng: np.random.Generator) -> np.ndarray:
    mask = np.zeros((size, size), np.uint8)
    centre = tuple(int(v) for v in rng.uniform(0.25, 0.75, 2) * size)
    axes = tuple(int(v) for v in rng.uniform(0.2, 0.55, 2) * size)
    cv2.ellipse(mask, centre, axes, float(rng.uniform(0, 180)), 0, 360, 1, -1)
    return mask.astype(np.float32)


def _box(size: int, rng: np.random.Generator) -> np.ndarray:
    mask = np.zeros((size, size), np.float32)
    y0, x0 = rng.integers(0, size // 2, 2)
    y1, x1 = rng.integers(size // 2, size + 1, 2)
    mask[y0:y1, x0:x1] = 1
    return mask


def _band(size: int, rng: np.random.Generator) -> np.ndarray:
    """Draw the part above or below an uneven horizon."""
    level = rng.uniform(0.25, 0.75) * size
    line = level + rng.uniform(0, 0.3) * size * (_fractal((1, size), size / 4, rng)[0] - 0.5)
    above = np.arange(size)[:, None] < line[None]
    return (above if rng.random() < 0.5 else ~above).astype(np.float32)


def _brush(size: int, rng: np.random.Generator) -> np.ndarray:
    mask = np.zeros((size, size), np.uint8)
    at = rng.uniform(0.2, 0.8, 2) * size
    width = max(2, int(rng.uniform(0.15, 0.4) * size))
    for _ in range(int(rng.integers(2, 7))):
        end = np.clip(at + rng.normal(0, 0.3 * size, 2), 0, size)
        cv2.line(mask, _point(at), _point(end), 1, width)
        at = end
    return mask.astype(np.float32)


def _blob(size: int, rng: np.random.Generator) -> np.ndarray:
    """Draw an irregular shape near the middle, from noise."""
    grid = (np.arange(size) + 0.5) / size - 0.5
    distance = np.sqrt(grid[:, None] ** 2 + grid[None] ** 2)
    field = _fractal((size, size), size / rng.uniform(2, 5), rng) - rng.uniform(0.3, 1.4) * distance
    return (field > np.quantile(field, rng.uniform(0.25, 0.75))).astype(np.float32)


def _point(at: np.ndarray) -> tuple[int, int]:
    return int(at[0]), int(at[1])


def _fractal(size: tuple[int, int], cell: float, rng: np.random.Generator) -> np.ndarray:
    """Generate three octaves of smooth noise in about [0, 1].

    Args:
        cell: side in pixels of the coarsest octave's cells.
    """
    total = np.zeros(size, np.float32)
    for octave, weight in enumerate((1.0, 0.5, 0.25)):
        shape = [max(2, int(side / max(cell / 2**octave, 1)) + 2) for side in size]
        values = rng.random(shape, np.float32)
        total += weight * cv2.resize(values, size[::-1], interpolation=cv2.INTER_CUBIC)
    return total / 1.75


PLAIN = {
    "generic": 0.6,
    "forest": 0.13,
    "clouds": 0.06,
    "shine": 0.06,
    "sunrise": 0.05,
    "sea": 0.04,
    "snow": 0.03,
    "fog": 0.03,
}
"""Labels of the photographs into which effects are drawn, and their shares."""

ANYTHING = {
    "sea": 0.16,
    "waterfall": 0.1,
    "storm": 0.13,
    "fire": 0.08,
    "explosion": 0.06,
    "underwater": 0.05,
    "smoke": 0.02,
    "clouds": 0.02,
    "snow": 0.02,
    "ice": 0.03,
    "generic": 0.24,
    "forest": 0.05,
    "rain": 0.03,
    "sunrise": 0.01,
}
"""Labels of the photographs that the prior learns without a sound, and their shares."""

_MIN_SCENE = 64
"""Side in pixels below which a crop is too small for a scene with an effect."""

_MIN_AMOUNT = 0.1

_MEAN_AGE = 0.25
"""Mean time since the start of an explosion or a lightning strike, in seconds."""


EFFECT_SHARES = {
    "fire": 0.24,
    "explosion": 0.10,
    "thunderstorm": 0.14,
    "rain": 0.13,
    "snow_wind": 0.10,
    "sea": 0.08,
    "river": 0.07,
    "underwater": 0.10,
    NO_EFFECT: 0.04,
}
"""Relative frequency of each class."""


@dataclass(frozen=True)
class Composite:
    """A photograph with and without an effect in a region. All values are in [0, 1]."""

    target: np.ndarray
    """The picture with the effect, ``[S, S, 3]``."""
    source: np.ndarray
    """The picture without the effect, ``[S, S, 3]``."""
    region: np.ndarray
    """``[S, S]``."""
    condition: np.ndarray
    effect: str
    withheld: bool = False
    """Whether the network does not see the source."""


@dataclass(frozen=True)
class CompositeBatch:
    """A batch for a training step. Pictures are in [-1, 1]."""

    target: Tensor
    """The picture to predict, ``[B, 3, S, S]``."""
    seen: Tensor
    """Source and region from :func:`soundini.paper.diffusion.denoiser.seen_channels`, ``[B, 4, S, S]``."""
    condition: Tensor
    """``[B, D]``."""
    kinds: list[str]

    @classmethod
    def of(cls, composites: Sequence[Composite]) -> CompositeBatch:
        target, source, region, condition = (
            torch.from_numpy(np.stack([getattr(c, name) for c in composites]).astype(np.float32))
            for name in ("target", "source", "region", "condition")
        )
        seen = seen_channels(source.movedim(-1, 1) * 2 - 1, region[:, None])
        withheld = torch.tensor([c.withheld for c in composites])
        seen[withheld] = seen_channels(torch.zeros_like(seen[withheld, :3]))
        kinds = [c.effect for c in composites]
        return cls(target.movedim(-1, 1) * 2 - 1, seen, condition, kinds)


@dataclass(frozen=True)
class CompositeCrops:
    photographs: LabelledImages
    directions: Mapping[str, Tensor]
    """Unit vector of each class."""
    shares: Mapping[str, float] = field(default_factory=EFFECT_SHARES.copy)
    """Relative frequency of each class."""
    full: float = 0.45
    """Share of composites with the full amount of an effect. The others have an amount from 0.1 to 1."""
    silent: float = 0.06
    """Share of composites without an effect and with the empty condition."""
    withheld: float = 0.14
    """Share of composites whose source is withheld from the network, so that it learns to draw without one."""
    shown: float = 0.7
    """Share of these that are replaced by photographs of the effect itself."""
    two: float = 0.05
    """Share of composites with a second effect, as for a sound that changes."""
    noise: float = 0.01
    """Standard deviation of the noise that is added to conditions."""
    holes: float = 0.0
    """Share of crops that are photographs with a hole in their source, or without a source. They have the empty condition."""
    unconditional: float = 0.0
    """Share of crops that are plain photographs, without a source or a condition. All other shares divide the rest."""

    def __post_init__(self) -> None:
        if not self.photographs.has(*PLAIN):
            raise MediaError(
                "images.csv has no photograph to draw effects into; add some with the labels {names}",
                names=", ".join(PLAIN),
            )

    @property
    def effects(self) -> dict[str, float]:
        """Relative frequency of each class that can be drawn."""
        return {name: share for name, share in self.shares.items() if name in self.directions}

    def composite(
        self, effect: str, amount: float, size: int, rng: np.random.Generator, *, whole: bool
    ) -> Composite:
        """Draw a composite.

        Args:
            amount: amount of the effect, 0 to 1.
            whole: apply the effect to the whole frame, not to a random region.
        """
        source = self.photographs.view(PLAIN, size, rng)
        region = np.ones((size, size), np.float32) if whole else draw_region(size, rng)
        target = self._with_effect(source, effect, amount, region, rng)
        return Composite(target, source, region, self._condition(effect, amount, rng), effect)

    def composites(
        self,
        effects: Sequence[str],
        amounts: Iterable[float],
        size: int,
        rng: np.random.Generator,
        *,
        whole: bool = False,
    ) -> CompositeBatch:
        pairs = zip(effects, amounts, strict=True)
        return CompositeBatch.of(
            [
                self.composite(effect, float(amount), size, rng, whole=whole)
                for effect, amount in pairs
            ]
        )

    def batch(self, count: int, size: int, rng: np.random.Generator) -> CompositeBatch:
        """Draw the composites of a training step, with random effects."""
        return CompositeBatch.of([self._draw(size, rng) for _ in range(count)])

    def _draw(self, size: int, rng: np.random.Generator) -> Composite:
        if self.unconditional and (size < _MIN_SCENE or rng.random() < self.unconditional):
            picture = self.photographs.patch(ANYTHING, size, rng)
            return self._without_source(picture, NO_EFFECT, 0.0, rng)
        if self.holes and rng.random() < self.holes:
            return self._with_hole(size, rng)
        names = list(self.effects)
        weights = np.array(list(self.effects.values()))
        effect = names[rng.choice(len(names), p=weights / weights.sum())]
        amount = 1.0 if rng.random() < self.full else float(rng.uniform(_MIN_AMOUNT, 1))
        if rng.random() < self.silent:
            amount = 0.0
        withheld = rng.random() < self.withheld
        shown = withheld and rng.random() < self.shown
        if shown and self.photographs.has(*labels_of(effect)):
            picture = self.photographs.view(labels_of(effect), size, rng)
            return self._without_source(picture, effect, 1.0, rng)
        composite = self.composite(effect, amount, size, rng, whole=withheld)
        if amount and effect != NO_EFFECT and rng.random() < self.two:
            composite = self._add_effect(composite, names[rng.integers(len(names))], amount, rng)
        return replace(composite, withheld=withheld)

    def _with_hole(self, size: int, rng: np.random.Generator) -> Composite:
        picture = self.photographs.view(ANYTHING, size, rng)
        region = draw_region(size, rng)
        source = with_hole(picture, self.photographs.view(PLAIN, size, rng), region, rng)
        empty = self._condition(NO_EFFECT, 0.0, rng)
        return Composite(picture, source, region, empty, NO_EFFECT, rng.random() < self.withheld)

    def _without_source(
        self, picture: np.ndarray, effect: str, amount: float, rng: np.random.Generator
    ) -> Composite:
        """Use a photograph as it is, such as one of the effect itself."""
        everywhere = np.ones(picture.shape[:2], np.float32)
        condition = self._condition(effect, amount, rng)
        return Composite(picture, picture, everywhere, condition, effect, withheld=True)

    def _add_effect(
        self, first: Composite, second: str, amount: float, rng: np.random.Generator
    ) -> Composite:
        """Add a second effect, and split the amount between both."""
        share = float(rng.uniform(0.2, 0.8))
        target = first.source
        for effect, part in ((first.effect, 1 - share), (second, share)):
            target = self._with_effect(target, effect, amount * part, first.region, rng)
        condition = (1 - share) * first.condition + share * self._condition(second, amount, rng)
        return replace(first, target=target, condition=condition)

    def _with_effect(
        self,
        source: np.ndarray,
        effect: str,
        amount: float,
        region: np.ndarray,
        rng: np.random.Generator,
    ) -> np.ndarray:
        if amount <= 0 or effect == NO_EFFECT:
            return source
        seed = int(rng.integers(2**31))
        matte = region * matte_of(region, seed)
        moment = Moment(age=float(rng.exponential(_MEAN_AGE)))
        layers = Layers(load_parser()(cv2.convertScaleAbs(source, alpha=255)), source)
        scene = Scene(source, layers, matte, amount, seed, moment, variety=1.0)
        drawn = np.clip(builtin_effects()[effect](scene), 0, 1)
        return (source + matte[..., None] * (drawn - source)).astype(np.float32)

    def _condition(self, effect: str, amount: float, rng: np.random.Generator) -> np.ndarray:
        direction = self.directions[effect].numpy() * amount
        return direction + (amount > 0) * rng.normal(0, self.noise, len(direction))


def labels_of(effect: str) -> dict[str, float]:
    """Return the labels of photographs of a class, with weights."""
    if effect == NO_EFFECT:
        return PLAIN
    return dict.fromkeys((label for label, kind in IMAGE_CLASS.items() if kind == effect), 1.0)


_PREFETCHED_BATCHES = 4


def draw_batches(
    crops: CompositeCrops, recipe: PriorRecipe, done: int, multiple: int = 1
) -> Iterator[tuple[int, CompositeBatch]]:
    """Yield steps with their batches.

    Another thread draws the batches ahead. Batches depend only on the seed and the step.

    Args:
        done: number of finished steps.
        multiple: number of processes that share a batch. The number of its crops is a multiple of this.
    """

    def draw(step: int) -> CompositeBatch:
        rng = np.random.default_rng((recipe.seed, step))
        return crops.batch(*pick_crops(recipe, step, rng, multiple), rng)

    steps = range(done, recipe.steps)
    with ThreadPoolExecutor(1) as pool:
        yield from zip(steps, pool.map(draw, steps, buffersize=_PREFETCHED_BATCHES), strict=True)


def pick_crops(
    recipe: DiffusionRecipe, step: int, rng: np.random.Generator, multiple: int
) -> tuple[int, int]:
    """Choose the number and the side of a step's crops. They have about the pixels of ``recipe.batch`` of the smallest."""
    size = pick_size(recipe, step, rng)
    count = recipe.batch * (min(recipe.sizes) / size) ** 2
    return multiple * max(1, round(count / multiple)), size


def pick_size(recipe: DiffusionRecipe, step: int, rng: np.random.Generator) -> int:
    shares: Mapping[int, float] = recipe.late_sizes if recipe.is_late(step) else recipe.sizes
    weights = np.array(list(shares.values()))
    return list(shares)[rng.choice(len(weights), p=weights / weights.sum())]
