"""Plan which keyframes a weak prior samples apart from the frame: a surface on a tile, and what burns on a black plate.

A canvas knows nothing of the camera and the loudness, so neither calls for a new keyframe. ``compositing/`` adds both.
"""

from collections.abc import Generator, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Literal, Self

import cv2
import numpy as np
import torch.nn.functional as F
from torch import Tensor

from soundini.base.boxes import Box
from soundini.base.resize import shrink
from soundini.config.recipe import Recipe
from soundini.drawing.stream import Frame
from soundini.effects.registry import builtin_effects
from soundini.events import EditEvent
from soundini.hearing.table import MOTIONS, Look
from soundini.kit.effect import Effect
from soundini.materials.looks import is_water
from soundini.paper.packs.pack import ModelPack
from soundini.paper.sampling.blending import blazes, stands
from soundini.paper.sampling.canvas_chain import BOLT, CALM_WATER, CLOUDS, CanvasChain
from soundini.paper.sampling.chain import ChainSampler
from soundini.paper.sampling.dynamics import name_effect
from soundini.paper.sampling.plan import Span, Window, at_hits, at_intervals
from soundini.paper.sampling.sampler import Steps, WindowEditor, WindowFrames
from soundini.paper.sampling.stages import ANEW, CALM, MOVED
from soundini.paper.sampling.targets import shipped_targets
from soundini.scene.parts import FOREGROUND, total_share

Canvas = Literal["tile", "plate"]

KEPT = 0.0
"""Noise level of a window that samples nothing, and goes on with the last keyframe."""
TILE_STRIDE = 2
"""Factor on ``window.stride`` if there are only tiles. Their keyframes have no motion to keep up with."""
COOLED = 0.1
"""Share of smoke that an explosion gains, for which its shapes are renewed."""
FINER = 1.625
"""Factor on ``sampling.coarse`` if there are only surfaces. A surface has many small shapes, where a fire has one large one."""
_SURF = tuple(MOTIONS[name] for name in ("surge", "flow", "fall"))


def is_overlaid(parts: np.ndarray, mask: np.ndarray) -> bool:
    """Return whether a mask is the whole frame or mostly figures, whose shapes have to stay."""
    small = shrink(mask, (parts.shape[2], parts.shape[1]))
    return bool(mask.min() > 0 or (total_share(parts, *FOREGROUND) * small).sum() > small.sum() / 2)


@dataclass(frozen=True, eq=False, kw_only=True)
class CanvasSampler(ChainSampler):
    """A chain that samples in the frame only what no canvas suits.

    The result of a window on a canvas is its new keyframes. That of the first also has a second picture, if the look needs one.

    Args:
        steady: the target of each frame, whatever its loudness.
        is_overlaid: see :func:`is_overlaid`, for each frame.
    """

    steady: Tensor
    is_overlaid: np.ndarray

    @staticmethod
    def needs_of(pack: ModelPack, recipe: Recipe, *, has_terms: bool) -> frozenset[str]:
        """Choose the help that a prior gets. A user's own loss has to see the video as it is."""
        needs = pack.denoiser.needs - ({"tile", "tint"} if has_terms else set())
        if recipe.region.fill is False or recipe.method not in ("auto", "soundini"):
            return needs - {"tile", "plate"}
        if not recipe.window.warm:
            needs -= {"plate"}
        return needs | {"tile"} if recipe.region.fill is True else needs

    def planned(self, recipe: Recipe, bounds: Sequence[Box | None]) -> Self:
        if self._only_fills(recipe):
            coarse = min(round(FINER * recipe.sampling.coarse), recipe.region.size)
            recipe = recipe.replace(sampling__coarse=coarse)
        return super().planned(recipe, bounds)

    def _only_fills(self, recipe: Recipe) -> bool:
        are_surfaces = not (self.is_thing or any(map(stands, self.dynamics.look)))
        return "tile" in self.needs and (recipe.region.fill is True or are_surfaces)

    @property
    def needs_mattes(self) -> bool:
        return super().needs_mattes or any(map(self.canvas_of, self.windows))

    def picked(self, frames: list[int]) -> Self:
        return replace(
            super().picked(frames), steady=self.steady[frames], is_overlaid=self.is_overlaid[frames]
        )

    @property
    def imitated(self) -> list[Effect]:
        names = set()
        for row, (kind, look) in enumerate(
            zip(self.dynamics.kind, self.dynamics.look, strict=True)
        ):
            if (canvas := self._canvas_at(row)) == "plate":
                names.add(name_effect(kind, look))
            elif canvas and kind == "thunderstorm":
                names.add("thunderstorm")
        return [builtin_effects()[name] for name in sorted(names)]

    @property
    def shows_water(self) -> bool:
        looks = enumerate(self.dynamics.look)
        return any(is_water(look) and self._canvas_at(row) for row, look in looks)

    @property
    def shows_hits(self) -> bool:
        has_bolts = (self.dynamics.kind == "thunderstorm").any()
        return bool(has_bolts or any(map(self._is_keyed, range(len(self.cues)))))

    def _is_keyed(self, row: int) -> bool:
        """Return whether a hit in a frame needs a keyframe."""
        canvas = self._canvas_at(row)
        return not canvas or (canvas == "plate" and self.dynamics.kind[row] == "explosion")

    def _spans(self) -> Iterator[Span]:
        hits = list(filter(self._is_keyed, np.flatnonzero(self.dynamics.is_hit).tolist()))
        config = self.recipe.window
        if self._has_only_tiles:
            config = config.model_copy(update={"stride": TILE_STRIDE * config.stride})
        if self._is_regular:
            return at_intervals(self.cues.shot_borders, config.stride)
        return at_hits(self.cues.shot_borders, hits, config)

    @cached_property
    def _has_only_tiles(self) -> bool:
        return self.is_warm and set(map(self._canvas_at, range(len(self.cues)))) == {"tile"}

    @property
    def _is_regular(self) -> bool:
        """Whether the keyframes lie at the same frames in a shot of any length. Its last frames then keep the one before."""
        return self._has_only_tiles

    def sampled_on(self, window: Window) -> str:
        return self.canvas_of(window) or "frame"

    def canvas_of(self, window: Window) -> Canvas | None:
        return self._canvas_at(window.stop - 1)

    def _canvas_at(self, row: int) -> Canvas | None:
        look, is_overlaid, region = (
            self.dynamics.look[row],
            self.is_overlaid[row],
            self.placements.region,
        )
        if self.recipe.region.fill is True and "tile" in self.needs:
            return "tile"
        if blazes(look) and "plate" in self.needs:
            return "plate" if (region.chosen and not region.is_object) or not is_overlaid else None
        return "tile" if "tile" in self.needs and not (is_overlaid or stands(look)) else None

    def second_phrase(self, window: Window) -> str:
        """Describe the picture that is sampled beside the first keyframe of a tile, if any."""
        look, kind = self.dynamics.look[window.stop - 1], self.dynamics.kind[window.stop - 1]
        if self.canvas_of(window) != "tile" or self.goes_on(window):
            return ""
        if kind == "thunderstorm":
            return BOLT
        return CALM_WATER if is_water(look) and look.motion in _SURF else ""

    def is_edited(self, window: Window) -> bool:
        if not self.canvas_of(window):
            return super().is_edited(window)
        return window.box is not None and bool(self.dynamics.held[window.start : window.stop].any())

    def goes_on(self, window: Window) -> bool:
        """Return whether a window continues the canvas of the one before."""
        before, kinds = self.windows[window.index - 1], self.dynamics.kind
        return bool(
            window.index
            and before.stop > window.start
            and before.box is not None
            and self.dynamics.held[window.start]
            and kinds[window.start] == kinds[window.stop - 1]
            and self.canvas_of(before) == self.canvas_of(window)
        )

    def changes_shared(self, window: Window) -> bool:
        return not self.canvas_of(window)

    def new_keyframes(self, window: Window) -> list[int]:
        if not self.canvas_of(window):
            return super().new_keyframes(window)
        rows = [row for row in super().new_keyframes(window) if self.dynamics.held[row]]
        if self.goes_on(window):
            return rows if self._changes(window) else []
        loudest = window.start + int(self.dynamics.held[window.start : window.stop].argmax())
        return rows or [loudest]

    def _changes(self, window: Window) -> bool:
        """Return whether a look changes by itself. Stones and flowers would only shimmer."""
        if self._is_regular and len(window) <= TILE_STRIDE * self.recipe.window.stride:
            return False
        look: Look = self.dynamics.look[window.stop - 1]
        is_fluid = is_water(look) or stands(look) or look.motion is MOTIONS["drift"]
        return is_fluid or not self.is_warm

    def sampled_frames(self, window: Window) -> int:
        if not self.canvas_of(window):
            return super().sampled_frames(window)
        return len(self.new_keyframes(window))

    @cached_property
    def sampled_windows(self) -> Sequence[Window]:
        return [w for w in self.windows if self.is_edited(w) and self.renewal(w) > KEPT]

    def step_costs(self, window: Window) -> np.ndarray:
        more = bool(self.second_phrase(window)) / max(1, self.sampled_frames(window))
        return (1 + more) * super().step_costs(window)

    def renewal(self, window: Window) -> float:
        if not self.canvas_of(window):
            return super().renewal(window)
        if not self.new_keyframes(window):
            return KEPT
        if not (self.is_warm and self.goes_on(window)):
            return ANEW
        if self.bursts(window):
            first, last = self.dynamics.smoke[[window.start, window.stop - 1]]
            return MOVED if abs(last - first) >= COOLED else CALM
        return MOVED if self.canvas_of(window) == "plate" else CALM

    @cached_property
    def _ordinals(self) -> list[int]:
        """The number of each window among those that continue one canvas."""
        ordinals: list[int] = []
        for window in self.windows:
            ordinals.append(ordinals[-1] + 1 if self.goes_on(window) else 0)
        return ordinals

    def _number(self, window: Window) -> int:
        return self._ordinals[window.index] if self.canvas_of(window) else super()._number(window)

    def variant(self, phrase: str, rows: list[int]) -> Tensor:
        """Shift the targets of some frames to another state of what they show, such as from surf to calm water.

        A phrase stands for that state of the shipped look. Whatever words, a table or an encoder add to that look is kept.
        """
        if not self.pack.has_looks:
            return self.steady[rows]
        looks = self.pack.looks
        targets = looks.targets(looks.embed_words(phrase).expand(len(rows), -1))
        if phrase == CLOUDS:
            targets = looks.without_land(targets, self.dynamics.look[rows])
        added = self.steady[rows] - shipped_targets(self.pack, self.dynamics[rows])
        return F.normalize(targets + added)

    def noise_indices(self, window: Window, rows: list[int]) -> list[int]:
        """Return numbers for the keyframes on a canvas, whatever frames they fall on. A user's loss gets the frames'."""
        if self.terms:
            return self.cues.frames[rows].tolist()
        return [self._number(window) * self.recipe.window.frames + i for i in range(len(rows))]

    def is_draft(self, window: Window) -> bool:
        """Return whether a window only samples what the next one starts from."""
        return False

    def _chain_from(self, window: Window) -> CanvasChain:
        return CanvasChain(self, window)

    def bursts(self, window: Window) -> bool:
        return bool(self.canvas_of(window)) and self._is_keyed(window.stop - 1)

    def editor(self, steps: Steps) -> WindowEditor:
        in_frame = super().editor(steps)
        chain = fading = None
        shared = 0

        def edit(batch: WindowFrames) -> Generator[EditEvent, None, list[Frame]]:
            nonlocal chain, fading, shared
            before, window = chain, batch.window
            if not self.canvas_of(window):
                chain = None
                return (yield from in_frame(batch))
            if chain is None or not self.goes_on(window):
                chain = self._chain_from(window)
            if not (window.index and self.is_draft(self.windows[window.index - 1])):
                shared = batch.shared
                # One kind of sound fades into the next.
                fading = before if before is not chain and shared else None
            pictures = yield from chain.pictures(replace(batch, shared=shared), steps)
            frames = list(batch.frames)
            for i in range(shared, len(pictures)):
                new = chain.render(frames[i], window.start + i, pictures[i])
                if fading:
                    old = fading.render(frames[i], window.start + i, fading.last).edited
                    share = i / (len(frames) - 1)
                    new = replace(new, edited=cv2.addWeighted(new.edited, share, old, 1 - share, 0))
                frames[i] = new
            return frames

        return edit
