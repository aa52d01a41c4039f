"""What a sampler needs to composite into a scene: the sound and the place of each frame."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Self

import numpy as np

from soundini.base.boxes import Box
from soundini.base.resize import shrink
from soundini.effects.registry import builtin_effects
from soundini.kit.effect import Effect
from soundini.rendering.placement.placement import Placement, Placements
from soundini.rendering.placement.staging import Staging
from soundini.sampling.windows.plan import Kind, PlanEntry
from soundini.sampling.windows.sampler import Sampler
from soundini.scene.parts import FOREGROUND, total_share
from soundini.sound.hearing.looks import blazes, floods, stands, treatments_of
from soundini.sound.hearing.table import Look
from soundini.sound.track.dynamics import Dynamics, arrival
from soundini.sound.track.stems import Stem


@dataclass(frozen=True, eq=False, kw_only=True)
class SceneSampler(Sampler):
    """What the pipeline's sampler knows of the scene, and its renderers read.

    Args:
        entry_kinds: the kind of entry that shows each frame.
        overlaid: whether the region of each frame is all of it, or mostly figures.
        label: the class of sound that is shown most; empty if words say what to show.
        stem: when it shows, if its soundtrack has other pictures too.
    """

    entry_kinds: Sequence[Kind]
    overlaid: np.ndarray
    dynamics: Dynamics
    label: str
    placements: Placements
    stem: Stem | None = None

    @property
    def is_outlined(self) -> bool:
        """Whether the region ends where something in the scene does. Otherwise guidance fades towards its rim."""
        return self.placements.shots[0].spills or not self.recipe.region.feather

    @property
    def amount(self) -> float:
        """The share of its pictures that is shown. A larger amount has already raised its levels."""
        return min(self.recipe.effect.amount, 1)

    @cached_property
    def arrived(self) -> np.ndarray:
        """How far the picture has arrived in each frame."""
        return arrival(self.dynamics, self.recipe.sound, is_stem=self.stem is not None)

    def placement_of(self, row: int) -> Placement:
        return self.placements.of_frame(int(self.cues.frames[row]))

    def staging_of(self, row: int) -> Staging:
        return self.placement_of(row).staging(self.dynamics.look[row])

    def is_overlay(self, entry: PlanEntry) -> bool:
        """Return whether an entry keeps the shapes of its source. A box that happens to hold a figure does not."""
        follows_scene = self.is_outlined or not self.placements.has_edge
        return follows_scene and self.overlaid[entry.window.start]

    @property
    def needs_mattes(self) -> bool:
        whole = Box(0, 0, *self.frame_size[::-1])
        are_read = (k.kind not in ("copy", "frame") or k.window.box == whole for k in self.plan)
        return self.is_outlined or any(are_read)

    @property
    def is_in_window(self) -> np.ndarray:
        """Whether each frame lies in a window that is edited."""
        is_inside = np.zeros(len(self.cues), bool)
        for window in (each.window for each in self.plan if each.kind != "copy"):
            is_inside[window.start : window.stop] = True
        return is_inside

    @property
    def placement_effects(self) -> list[Effect]:
        """The drawn effects that supply its positions and onsets."""
        treatments = treatments_of(self.dynamics.look)[
            ~np.isin(self.entry_kinds, ("frame", "coat"))
        ]
        names = ({"fire", "explosion"} & {*self.entry_kinds}) | ({"thunderstorm"} & {*treatments})
        return [builtin_effects()[name] for name in sorted(names)]

    @property
    def needs_overlay(self) -> bool:
        return self.recipe.region.fill is not False

    @property
    def shows_water(self) -> bool:
        """Whether it lays water in which figures wade."""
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
    def shows_hits(self) -> bool:
        has_bolts = "thunderstorm" in treatments_of(self.dynamics.look)
        has_sparks = self.dynamics.push is not None and {"fire", "burning"} & {*self.entry_kinds}
        return (
            has_bolts
            or bool(has_sparks)
            or "frame" in self.entry_kinds
            or "explosion" in self.entry_kinds
        )

    def select(self, frames: list[int]) -> Self:
        return replace(
            super().select(frames),
            entry_kinds=[self.entry_kinds[i] for i in frames],
            overlaid=self.overlaid[frames],
            dynamics=self.dynamics[frames],
            stem=self.stem and self.stem[frames],
        )

    def at_strength(self, strength: np.ndarray) -> Self:
        no_hits = np.zeros(len(strength), bool)
        dynamics = replace(self.dynamics, level=strength, held=strength, is_hit=no_hits)
        return replace(super().at_strength(strength), dynamics=dynamics)


def is_overlaid(parts: np.ndarray, mask: np.ndarray) -> bool:
    """Return whether a mask is the whole frame or mostly figures, whose shapes have to stay."""
    small = shrink(mask, (parts.shape[2], parts.shape[1]))
    return bool(mask.min() > 0 or (total_share(parts, *FOREGROUND) * small).sum() > small.sum() / 2)


def choose_compositor(look: Look, placement: Placement, overlaid: bool) -> Kind:
    """Choose whether a look covers a surface, burns at a site, or is pasted into the frame."""
    if (fill := placement.recipe.region.fill) != "auto":
        return "surface" if fill else "frame"
    # A background without people is a whole frame too.
    keeps_shapes, region = overlaid and not placement.staging(look).part, placement.region
    if blazes(look) and (not keeps_shapes or (region.chosen and not region.is_object)):
        return "explosion" if look.treatment == "explosion" else "fire"
    return "frame" if keeps_shapes or stands(look) else "surface"


def flares(kind: Kind, look: Look) -> bool:
    """Return whether a picture comes and goes by its own size, and needs no front. Flames climb a thing that burns."""
    return blazes(look) and kind not in ("burning", "surface")
