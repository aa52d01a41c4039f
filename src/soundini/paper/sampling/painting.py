"""Sample a material once for each kind of sound, and paint all frames with it: as a tile or a shader."""

from __future__ import annotations

import time
from collections.abc import Generator, Iterable, Sequence
from dataclasses import dataclass, replace
from functools import cached_property, partial
from itertools import takewhile
from typing import Self

import numpy as np
import torch

from soundini.base.boxes import Box
from soundini.drawing.stream import Frame
from soundini.events import EditEvent
from soundini.hearing.table import SAMPLED
from soundini.masks.objects import SUBJECT
from soundini.masks.parts import BACKGROUND
from soundini.models.ready import READY_PACK
from soundini.paper.packs.pack import ModelPack
from soundini.paper.sampling.coating import Coater
from soundini.paper.sampling.course import MaterialCourse, embed_materials
from soundini.paper.sampling.latent import SAME_TARGET, Sampled
from soundini.paper.sampling.plan import Window, plan_windows, within_shots
from soundini.paper.sampling.sampler import Sampler, Steps, WindowEditor, WindowFrames
from soundini.paper.sampling.stages import MAX_VIEWS
from soundini.paper.sampling.store import FinishedWindow, RunningWindow, WarpSums
from soundini.paper.sampling.tiling import Tiler
from soundini.paper.surfaces.body import outlines_thing
from soundini.scene.layers import FOREGROUND, PARTS
from soundini.soundtrack.hearing import SoundTrack

LEAST_CHOSEN = 0.035
"""Smallest share of the video that a part must fill to be chosen for an edit."""
LEAST_FIGURE = 0.01
"""The same for the figures that a ready material takes."""
LITTLE_GROUND = 0.2
"""Share of ground and water below which a subject is chosen instead."""

Brush = Tiler | Coater


def suited_region(
    track: SoundTrack, pack: ModelPack, words: str, parts: Iterable[np.ndarray]
) -> str:
    """Name those of the parts of a few frames that suit an edit's text, or else its sound.

    A sound that no effect draws takes the :data:`SUBJECT` of a clip that has one, and little ground.
    """
    parts = list(parts)
    shares = dict(zip(PARTS, _shares(parts), strict=True))
    if pack.name == READY_PACK:
        figures = first_seen(["person,animal", "vehicle"], parts, LEAST_FIGURE)
        return first_seen(["ground,water"], parts) if figures == BACKGROUND else figures
    is_undrawn = not words and (heard := track.main_class) and heard.effect == SAMPLED
    has_subject = max(shares[part] for part in FOREGROUND) >= LEAST_CHOSEN
    if is_undrawn and has_subject and shares["ground"] + shares["water"] < LITTLE_GROUND:
        return SUBJECT
    materials = embed_materials(track, pack, words)
    suited = materials.looks[materials.main_look(track.strength)].parts
    regions = ["ground,water" if part == "ground" else part for part in suited]
    return first_seen(takewhile(BACKGROUND.__ne__, regions), parts)


def first_seen(
    regions: Iterable[str], parts: Iterable[np.ndarray], least: float = LEAST_CHOSEN
) -> str:
    """Return the first region that is large enough in the parts of some frames to be edited, or else the background."""
    shares = _shares(parts)
    for region in regions:
        if sum(shares[PARTS.index(part)] for part in region.split(",")) >= least:
            return region
    return BACKGROUND


def _shares(parts: Iterable[np.ndarray]) -> np.ndarray:
    return np.mean([(each > 0.5).mean((1, 2)) for each in parts], 0)


@dataclass(frozen=True, eq=False, kw_only=True)
class MaterialSampler(Sampler):
    """Samples a material for each kind of sound, and paints the frames with it in their full size.

    A window's result is the latents of its keyframes, or empty if it takes those of earlier ones.

    Args:
        spills: whether the material rises above its region and lights what is around it.
        is_thing: whether the region is known to be a thing. Otherwise its first masks tell.
    """

    course: MaterialCourse
    spills: bool
    is_thing: bool = False

    @property
    def look(self) -> str:
        materials = self.course.materials
        name = materials.main_look(self.cues.strength)
        return self.course.stuffs[list(materials.looks).index(name)] if self.is_thing else name

    def plan(self, bounds: Sequence[Box | None]) -> list[Window]:
        spans = within_shots(self.cues.shot_borders, self.recipe.window)
        whole_frame = self.recipe.region.replace(spread=True)
        return plan_windows(spans, bounds, self.frame_size, whole_frame, self.pack.denoiser.stride)

    def picked(self, frames: list[int]) -> Self:
        return replace(super().picked(frames), course=self.course[frames])

    def is_edited(self, window: Window) -> bool:
        lingers = window.box is not None and self.course.strength[window.start : window.stop].any()
        return super().is_edited(window) or bool(lingers)

    def is_alike(self, first: int, second: int) -> bool:
        """Return whether two frames call for the same material."""
        if self.is_thing:
            return self.course.stuff(first) == self.course.stuff(second)
        return self.pack.looks.least_likeness(self.embeds[[first, second]]) >= SAME_TARGET

    @cached_property
    def sampled_windows(self) -> Sequence[Window]:
        """The windows in which a keyframe calls for a material that no earlier one has."""
        sampled: list[Window] = []
        known: list[int] = []
        for window in filter(self.is_edited, self.windows):
            if not all(any(self.is_alike(row, k) for k in known) for row in window.sampled_rows):
                sampled.append(window)
                known += window.sampled_rows
        return sampled

    def sampled_frames(self, window: Window) -> int:
        return len(window.sampled)

    def editor(self, steps: Steps) -> WindowEditor:
        return Painter(self, steps).edit

    @property
    def may_be_clear(self) -> bool:
        """Whether the scene may show through one of its materials."""
        return True

    def is_shaded(self, parts: np.ndarray, mask: np.ndarray) -> bool:
        """Return whether a region takes the shader, given the shares of the parts of its frame."""
        return outlines_thing(parts, mask)

    def brush_for(self, batch: WindowFrames) -> Brush:
        """Choose between a shader and a tile, by the first window."""

        def shows_thing(i: int) -> bool:
            frame = batch.frames[i]
            assert frame.seen.mattes is not None
            mask = self.cues.stage(batch.window.start + i).inside(frame.mask)
            return self.is_shaded(frame.seen.mattes.parts, mask)

        # The parser loses a figure in some frames, such as a rider against the sky.
        if self.is_thing or any(map(shows_thing, batch.shown_keyframes)):
            return Coater(self, self.course, spills=self.spills, is_clear=self.may_be_clear)
        return Tiler(self, self.course, spills=self.spills)


class Painter:
    """Paints the windows of an edit in their order, and remembers the materials that were sampled."""

    def __init__(self, sampler: MaterialSampler, steps: Steps) -> None:
        self._sampler = sampler
        self._steps = steps
        self._brush: Brush | None = None
        self._known: list[Sampled] = []
        self._last: list[Sampled] = []

    def edit(self, batch: WindowFrames) -> Generator[EditEvent, None, list[Frame]]:
        """Paint a window with materials that are sampled now, or were for earlier ones."""
        window = batch.window
        steps = self._steps
        brush = self._brush = self._brush or self._sampler.brush_for(batch)
        brush.follow(batch)
        carried = self._last if batch.shared else []
        is_sampled = window in self._sampler.sampled_windows
        stored = steps.stored(window)
        if isinstance(stored, FinishedWindow) and (stored.result.size or not is_sampled):
            finished = stored
        elif is_sampled:
            running = stored if isinstance(stored, RunningWindow) else None
            finished = yield from self._sample(brush, batch, carried, running)
        else:
            finished = FinishedWindow(np.empty(0, np.float32), steps.losses, WarpSums(), 0.0)
        count = self._sampler.window_steps * is_sampled
        steps.finish(window, finished, is_new=finished is not stored, steps=count)
        keyframes = self.materials(window, finished.result, carried)
        self._last = keyframes[-1:]
        painted = brush.paint(batch, keyframes)
        return [replace(f, edited=rgb) for f, rgb in zip(batch.frames, painted, strict=True)]

    def materials(
        self, window: Window, result: np.ndarray, carried: list[Sampled]
    ) -> list[Sampled]:
        """Return the material of each keyframe: a window's own, or else earlier ones in reverse order.

        Args:
            carried: that of the first keyframe, if the window before ended with it.
        """
        rows = window.sampled_rows
        if result.size:
            latents = torch.from_numpy(result).to(self._sampler.pack.device)
            keyframes = [Sampled(*pair) for pair in zip(rows, latents, strict=True)]
            self._known += keyframes
        else:
            keyframes = []
            for i, row in enumerate(rows):
                alike = [each for each in self._known if self._sampler.is_alike(row, each.row)]
                keyframes.append(alike[-1 - i % len(alike)])
        return carried + keyframes[len(carried) :]

    def _sample(
        self,
        brush: Brush,
        batch: WindowFrames,
        carried: list[Sampled],
        running: RunningWindow | None,
    ) -> Generator[EditEvent, None, FinishedWindow]:
        """Sample at full strength. The loudness decides how much of the material each frame shows."""
        began = time.perf_counter() - (running.seconds if running is not None else 0.0)
        window = batch.window
        recipe = self._sampler.recipe
        views = recipe.guidance.augment.views * max(1, recipe.window.frames // len(window.sampled))
        latent, recipe = brush.latent(
            batch, recipe.replace(guidance__augment__views=min(views, MAX_VIEWS))
        )
        if carried:
            latent = replace(latent, first=carried[0].latent[None])
        if running is not None and len(running.x) != latent.rows:
            running = None  # an earlier release told the kinds of sound apart otherwise
        x, losses = yield from self._steps.take(
            window, partial(latent.sample, recipe), running, began
        )
        latents = latent.of_keyframes(x).cpu().numpy()
        return FinishedWindow(latents, losses, WarpSums(), time.perf_counter() - began)
