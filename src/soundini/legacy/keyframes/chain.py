"""A chain of keyframes, each of which continues the one before: what its planner and its renderers know of the edit."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Self

from torch import Tensor

from soundini.config.recipe import Recipe
from soundini.legacy.keyframes.canvas_store import StoredCanvas
from soundini.legacy.keyframes.losses import EmberGuidance
from soundini.paper.guidance.compose import WeightedTerm
from soundini.paper.joint.palette import Palette
from soundini.paper.loop.window import OwnTerm, WindowInputs
from soundini.paper.packs.pack import ModelPack
from soundini.paper.pipeline.targets import (
    CLOUDS,
    FIREBALL,
    cool_targets,
    shift_targets,
)
from soundini.sampling.windows.plan import PlanEntry, Target, Window
from soundini.sampling.windows.sampler import Renderer, WindowFrames
from soundini.sampling.windows.scene_sampler import SceneSampler

EMBERS = 60.0
"""Weight of the loss that puts out embers, relative to that of L_SG."""
CALM_WATER = "calm water with small ripples"


@dataclass(frozen=True)
class Planner:
    """The rules of a chain. The usual ones are in :mod:`~soundini.legacy.keyframes.planner`.

    Args:
        needs: chooses the help that the prior gets, given whether the user has losses of their own.
        frame_settings: returns the settings of an entry of the kind ``frame``.
        renderers: the class for each kind of entry.
        follows_moments: whether the target changes within a passage of sound.
    """

    needs: Callable[[ModelPack, Recipe, bool], frozenset[str]]
    split: Callable[[KeyframeSampler], list[Window]]
    plan: Callable[[KeyframeSampler], list[PlanEntry]]
    frame_settings: Callable[[KeyframeSampler, PlanEntry], dict[str, float]]
    renderers: Mapping[str, Callable[[KeyframeSampler, WindowFrames], Renderer]]
    follows_moments: bool = True


@dataclass(frozen=True, eq=False, kw_only=True)
class KeyframeSampler(SceneSampler):
    """The sampling of a pass with ``window.chained`` and without ``window.rate``.

    Args:
        steady: the target of each frame, whatever its loudness, ``[T, D]``.
        needs: those of :attr:`~soundini.Prior.needs` that this edit meets.
    """

    planner: Planner
    steady: Tensor
    palette: Palette
    needs: frozenset[str]

    def split(self) -> list[Window]:
        return self.planner.split(self)

    def make_plan(self) -> list[PlanEntry]:
        return self.planner.plan(self)

    @cached_property
    def plan(self) -> Sequence[PlanEntry]:
        """The entries, with the settings of those that sample frames."""

        def completed(each: PlanEntry) -> PlanEntry:
            own = self.planner.frame_settings(self, each) if each.kind == "frame" else {}
            return replace(each, settings={**own, **each.settings})

        return [completed(each) for each in self.stored_plan or self.make_plan()]

    def renderer(self, batch: WindowFrames) -> Renderer:
        return self.planner.renderers[batch.entry.kind](self, batch)

    @property
    def is_warm(self) -> bool:
        """Whether a keyframe starts from its predecessor, and not from noise."""
        return self.recipe.window.warm and self.recipe.method == "soundini"

    @cached_property
    def has_only_tiles(self) -> bool:
        return self.is_warm and set(self.entry_kinds) == {"tile"}

    @property
    def needs_overlay(self) -> bool:
        return "tile" in self.needs and self.recipe.method in ("auto", "soundini")

    def select(self, frames: list[int]) -> Self:
        few = super().select(frames)
        return replace(few, steady=self.steady[frames], palette=self.palette[frames])

    def cache_of(self, entry: PlanEntry, inputs: WindowInputs) -> StoredCanvas | None:
        if entry.kind not in ("tile", "plate") or not self.is_storable:
            return None
        return StoredCanvas(self.pack, inputs, self.recipe_of(entry))

    def embed(self, target: Target, rows: list[int]) -> Tensor:
        """Return the embeddings that some frames are guided towards, ``[len(rows), D]``."""
        match target:
            case "sound":  # it is calmer where the sound is quiet
                return self.embeds[rows]
            case "steady":
                return self.steady[rows]
            case "clouds":
                return self.embed_variant(CLOUDS, rows)
            case "fireball":
                return self.embed_variant(FIREBALL, rows)
            case "cooling":
                return cool_targets(self.pack, self.steady[rows], self.dynamics[rows])

    def embed_variant(self, phrase: str, rows: list[int]) -> Tensor:
        return shift_targets(self.pack, self.steady[rows], self.dynamics.look[rows], phrase)

    def embers(self, rows: list[int]) -> list[OwnTerm]:
        """Return the loss against embers, if the keyframes of some frames need it."""
        if "embers" not in self.needs or not self.palette.is_cold[rows].any():
            return []
        palette, device = self.palette[rows], self.pack.device
        colours, is_cold = palette.colours.to(device), palette.is_cold.to(device).float()
        guidance = self.recipe.guidance
        weight = EMBERS * (guidance.lambda_text if guidance.words else guidance.lambda_sound)
        return [lambda inputs: WeightedTerm(weight, EmberGuidance(inputs.source, colours, is_cold))]
