"""A chain of keyframes, each of which continues the one before: what its planner and its renderers know of the edit."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Self

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.base.boxes import Box
from soundini.config.recipe import Recipe
from soundini.effects.registry import builtin_effects
from soundini.hearing.looks import floods
from soundini.hearing.table import Look
from soundini.kit.effect import Effect
from soundini.paper.guidance.compose import WeightedTerm
from soundini.paper.joint.palette import Palette
from soundini.paper.loop.window import OwnTerm
from soundini.paper.packs.pack import ModelPack
from soundini.placement.placement import Placements
from soundini.sampling.keyframes.losses import EmberGuidance
from soundini.sampling.sound.dynamics import Dynamics
from soundini.sampling.sound.targets import shipped_targets, without_land
from soundini.sampling.windows.plan import Keyframe, Kind, Target, Window
from soundini.sampling.windows.sampler import Renderer, Sampler, WindowFrames
from soundini.sampling.windows.store import FinishedWindow, RunningWindow

FULL_FROM = 0.1
"""Level below which an edit fades out."""
EMBERS = 60.0
"""Weight of the loss that puts out embers, relative to that of L_SG."""
CALM_WATER = "calm water with small ripples"
CLOUDS = "dark storm clouds"
FIREBALL = "billowing orange flames and black smoke of a huge explosion"
SMOKE = "a cloud of thick billowing grey smoke"


@dataclass(frozen=True)
class Planner:
    """The rules of a chain. Today's are in :mod:`~soundini.sampling.keyframes.planner`.

    Args:
        needs: chooses the help that the prior gets, given whether the user has losses of their own.
        frame_settings: returns the settings of an entry of the kind ``frame``.
        renderers: the class for each kind of entry.
        uses_grid: whether the keyframes of tiles lie at the same frames in a shot of any length.
        follows_moments: whether the target changes within a passage of sound.
        imitates_effects: whether hits are those of the drawn effects, and each shot's region is judged by itself.
    """

    needs: Callable[[ModelPack, Recipe, bool], frozenset[str]]
    split: Callable[[ChainSampler], list[Window]]
    plan: Callable[[ChainSampler], list[Keyframe]]
    frame_settings: Callable[[ChainSampler, Keyframe], dict[str, float]]
    renderers: Mapping[str, Callable[[ChainSampler, WindowFrames], Renderer]]
    uses_grid: bool = True
    follows_moments: bool = True
    imitates_effects: bool = True


@dataclass(frozen=True, eq=False, kw_only=True)
class ChainSampler(Sampler):
    """The sampling of a pass with ``window.chained``.

    Args:
        kinds: the kind of entry that shows each frame. The pipeline samples a ``surface`` in place of a ``tile``.
        overlaid: whether the region of each frame is all of it, or mostly figures.
        steady: the target of each frame, whatever its loudness, ``[T, D]``.
        main_class: the class of sound that is shown most; empty if words say what to show.
        needs: those of :attr:`~soundini.Prior.needs` that this edit meets.
    """

    planner: Planner
    kinds: Sequence[Kind]
    overlaid: np.ndarray
    dynamics: Dynamics
    steady: Tensor
    main_class: str
    palette: Palette
    needs: frozenset[str]
    placements: Placements

    def split(self) -> list[Window]:
        return self.planner.split(self)

    def make_plan(self) -> list[Keyframe]:
        return self.planner.plan(self)

    @cached_property
    def plan(self) -> Sequence[Keyframe]:
        """The entries. Those of frames get their settings here, since older jobs stored a plan without them."""

        def completed(each: Keyframe) -> Keyframe:
            own = self.planner.frame_settings(self, each) if each.kind == "frame" else {}
            return replace(each, settings={**own, **each.settings})

        return [completed(each) for each in self.stored_plan or self.make_plan()]

    def renderer(self, batch: WindowFrames) -> Renderer:
        return self.planner.renderers[batch.keyframe.kind](self, batch)

    def fits(self, keyframe: Keyframe, stored: FinishedWindow | RunningWindow) -> bool:
        if keyframe.is_layer:
            return True
        if isinstance(stored, FinishedWindow):
            return len(stored.result) == len(keyframe.rows)
        is_past_end = self.pack.denoiser.is_latent and stored.index >= self.steps_of(keyframe)
        return len(stored.x) == len(keyframe.rows) and not is_past_end

    @property
    def is_outlined(self) -> bool:
        """Whether the region ends where something in the scene does. Otherwise guidance fades towards its rim."""
        return self.placements.shots[0].spills or not self.recipe.region.feather

    def is_overlay(self, keyframe: Keyframe) -> bool:
        """Return whether an entry keeps the shapes of its source. A box that happens to hold a figure does not."""
        follows_scene = self.is_outlined or not self.placements.has_edge
        return follows_scene and self.overlaid[keyframe.window.start]

    @property
    def is_warm(self) -> bool:
        """Whether a keyframe starts from its predecessor, and not from noise."""
        return self.recipe.window.warm and self.recipe.method == "soundini"

    @cached_property
    def has_only_tiles(self) -> bool:
        return self.is_warm and set(self.kinds) == {"tile"}

    @property
    def label(self) -> str:
        return self.main_class

    @property
    def needs_mattes(self) -> bool:
        whole = Box(0, 0, *self.frame_size[::-1])
        are_read = (k.kind not in ("copy", "frame") or k.window.box == whole for k in self.plan)
        return self.is_outlined or any(are_read)

    @property
    def imitated(self) -> list[Effect]:
        names = {"fire", "explosion"}.intersection(self.kinds)
        if ("tile", "thunderstorm") in zip(self.kinds, self.dynamics.category, strict=True):
            names.add("thunderstorm")
        return [builtin_effects()[name] for name in sorted(names)]

    @property
    def shows_water(self) -> bool:
        shown = zip(self.kinds, self.dynamics.look, strict=True)
        return any(kind != "frame" and floods(look) for kind, look in shown)

    @property
    def surfaces(self) -> Sequence[Look | None]:
        looks: list[Look | None] = [None] * len(self.cues)
        for window in (each.window for each in self.plan if each.kind in ("tile", "surface")):
            looks[window.start : window.stop] = self.dynamics.look[window.start : window.stop]
        return looks

    @property
    def needs_drawn_rain(self) -> bool:
        return "tile" in self.needs and self.recipe.method in ("auto", "soundini")

    @property
    def shows_hits(self) -> bool:
        has_bolts = "thunderstorm" in self.dynamics.category
        return has_bolts or "frame" in self.kinds or "explosion" in self.kinds

    def select(self, frames: list[int]) -> Self:
        return replace(
            super().select(frames),
            kinds=[self.kinds[i] for i in frames],
            overlaid=self.overlaid[frames],
            dynamics=self.dynamics[frames],
            steady=self.steady[frames],
            palette=self.palette[frames],
        )

    def at_strength(self, strength: np.ndarray) -> Self:
        no_hits = np.zeros(len(strength), bool)
        dynamics = replace(self.dynamics, level=strength, held=strength, is_hit=no_hits)
        return replace(super().at_strength(strength), dynamics=dynamics)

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
                smoke = torch.from_numpy(self.dynamics.smoke[rows]).float()[:, None]
                hot, cold = (self.embed_variant(phrase, rows) for phrase in (FIREBALL, SMOKE))
                return F.normalize(torch.lerp(hot, cold, smoke))

    def embed_variant(self, phrase: str, rows: list[int]) -> Tensor:
        """Shift the targets of some frames to another state of what they show, such as from surf to calm water.

        A phrase stands for that state of the shipped look. Whatever words, a table or an encoder add to that look is kept.
        """
        if not self.pack.has_looks:
            return self.steady[rows]
        looks = self.pack.looks
        targets = looks.targets(looks.embed_words(phrase).expand(len(rows), -1))
        if phrase == CLOUDS:
            targets = without_land(looks, targets, self.dynamics.look[rows])
        added = self.steady[rows] - shipped_targets(self.pack, self.dynamics[rows])
        return F.normalize(targets + added)

    def embers(self, rows: list[int]) -> list[OwnTerm]:
        """Return the loss against embers, if the keyframes of some frames need it."""
        if "embers" not in self.needs or not self.palette.is_cold[rows].any():
            return []
        palette, device = self.palette[rows], self.pack.device
        colours, is_cold = palette.colours.to(device), palette.is_cold.to(device).float()
        guidance = self.recipe.guidance
        weight = EMBERS * (guidance.lambda_text if guidance.words else guidance.lambda_sound)
        return [lambda inputs: WeightedTerm(weight, EmberGuidance(inputs.source, colours, is_cold))]
