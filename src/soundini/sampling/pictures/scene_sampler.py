"""The per-frame sound and scene data of a sampler. A *row* is the index of a frame within the edited part.

The renderers in ``pictures/`` and the package ``editing/`` read this data. A *look* describes the effect that is shown for a
sound, such as a sea. A *placement* says where the effects of a shot go, and a *staging* how one of them is shown there.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Self

import numpy as np

from soundini.base.boxes import Box
from soundini.effects.registry import builtin_effects
from soundini.kit.effect import Effect
from soundini.rendering.compositing.layers import CuedFrame
from soundini.rendering.compositing.stream import Frame
from soundini.rendering.placement.placement import Placement, Placements
from soundini.rendering.placement.staging import Staging
from soundini.sampling.pipeline.config import PipelineConfig
from soundini.sampling.windows.plan import Kind
from soundini.sampling.windows.sampler import Sampler
from soundini.sound.hearing.looks import blazes, floods, treatments_of
from soundini.sound.hearing.table import Look
from soundini.sound.track.dynamics import Dynamics, arrival
from soundini.sound.track.stems import Stem


@dataclass(frozen=True, eq=False, kw_only=True)
class SceneSampler(Sampler):
    """The data of :class:`~soundini.sampling.pictures.sampler.PipelineSampler`, which adds the planning.

    Args:
        entry_kinds: the kind of plan entry, and so the renderer, of each frame.
        overlaid: whether each frame's region is the whole frame or mostly figures, whose shapes have to stay.
        dynamics: the look, the loudness and the onsets of each frame.
        label: the class of sound that is shown most; empty if a text prompt says what to show.
        stem: when this sampler's effect is visible, if the soundtrack shows several in turn, each with its own sampler.
    """

    config: PipelineConfig
    entry_kinds: Sequence[Kind]
    overlaid: np.ndarray
    dynamics: Dynamics
    label: str
    placements: Placements
    stem: Stem | None = None

    @property
    def is_outlined(self) -> bool:
        """Whether the region follows an outline in the scene or has a hard edge. Otherwise guidance fades towards its rim."""
        return self.placements.shots[0].spills or not self.recipe.region.feather

    @property
    def amount(self) -> float:
        """``effect.amount``, capped at 1. Any excess has already been applied to the levels of the sound."""
        return min(self.recipe.effect.amount, 1)

    @cached_property
    def arrived(self) -> np.ndarray:
        """How far the effect has faded or moved in, from 0 to 1 in each frame."""
        return arrival(self.dynamics, self.recipe.sound, is_stem=self.stem is not None)

    def placement_of(self, row: int) -> Placement:
        return self.placements.of_frame(int(self.cues.frames[row]))

    def staging_of(self, row: int) -> Staging:
        return self.placement_of(row).staging(self.dynamics.look[row])

    def cue_frame(self, frame: Frame, row: int) -> CuedFrame:
        """Join a frame with its placement and the state of its sound, for a compositor."""
        sound, cue = self.dynamics[[row]], self.cues[[row]]
        seconds = self.recipe.sampling.drift.speed * float(cue.times[0])
        levels = (float(x[0]) for x in (sound.level, sound.held, sound.peak, sound.age))
        level, held, peak, age = levels
        placement, shares = self.placement_of(row), (self.amount, float(self.arrived[row]))
        if sound.curve is not None and self.staging_of(row).is_world:  # it acts as an amount
            curve = max(float(sound.curve[0]), 1e-3)
            shares = shares[0] * curve, min(1, shares[1] / curve)
        return CuedFrame(
            frame, cue, placement, seconds, level, held, peak, age, sound.push, *shares
        )

    @property
    def needs_mattes(self) -> bool:
        """Whether any renderer reads the mattes of the figures."""
        whole = Box(0, 0, *self.frame_size[::-1])
        reads = (x.kind not in ("copy", "frame") or x.window.box == whole for x in self.plan)
        return self.is_outlined or any(reads)

    @property
    def is_in_window(self) -> np.ndarray:
        """Whether each frame lies in a window that is edited."""
        is_inside = np.zeros(len(self.cues), bool)
        for window in (each.window for each in self.plan if each.kind != "copy"):
            is_inside[window.start : window.stop] = True
        return is_inside

    @property
    def placement_effects(self) -> list[Effect]:
        """The drawn effects that supply the positions and the onsets of the sampled fires, explosions and bolts."""
        is_placed = ~np.isin(self.entry_kinds, ("frame", "coat"))
        storms = {"thunderstorm"} & {*treatments_of(self.dynamics.look)[is_placed]}
        fires = {"fire", "explosion"} & {*self.entry_kinds}
        return [builtin_effects()[name] for name in sorted(fires | storms)]

    @property
    def needs_overlay(self) -> bool:
        """Whether drawn effects, such as rain and birds, are added to what is sampled."""
        return self.recipe.region.fill is not False

    @property
    def shows_water(self) -> bool:
        """Whether the edit shows water in which figures wade."""
        shown = zip(self.entry_kinds, self.dynamics.look, strict=True)
        return any(kind not in ("frame", "coat") and floods(look) for kind, look in shown)

    @property
    def surfaces(self) -> Sequence[Look | None]:
        """The look of the water, sky or ground in each frame, or None where no such surface is sampled."""
        looks: list[Look | None] = [None] * len(self.cues)
        for window in (each.window for each in self.plan if each.kind in ("surface", "still")):
            looks[window.start : window.stop] = self.dynamics.look[window.start : window.stop]
        return looks

    @property
    def shows_onsets(self) -> bool:
        """Whether the onsets of the sound change what is shown."""
        with_sparks = {"fire", "burning"} if self.dynamics.push else set()
        has_bolts = "thunderstorm" in treatments_of(self.dynamics.look)
        return has_bolts or bool({*self.entry_kinds} & {"frame", "explosion", *with_sparks})

    def select(self, frames: list[int]) -> Self:
        return replace(
            super().select(frames),
            entry_kinds=[self.entry_kinds[i] for i in frames],
            overlaid=self.overlaid[frames],
            dynamics=self.dynamics[frames],
            stem=self.stem and self.stem[frames],
        )

    def at_strength(self, strength: np.ndarray) -> Self:
        no_onsets = np.zeros(len(strength), bool)
        dynamics = replace(self.dynamics, level=strength, held=strength, is_hit=no_onsets)
        return replace(self, cues=replace(self.cues, strength=strength), dynamics=dynamics)


def fades_by_size(kind: Kind, look: Look) -> bool:
    """Return whether an effect appears and disappears by growing and shrinking, as a fire does, instead of being wiped in."""
    return blazes(look) and kind not in ("burning", "surface")
