"""Edit a stream of frames window by window, in the memory of one window."""

from __future__ import annotations

import time
from collections.abc import Callable, Generator, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from fractions import Fraction
from functools import cached_property, partial
from itertools import islice
from typing import Protocol

import numpy as np
import torch
from torch import Tensor

from soundini.config.recipe import Recipe
from soundini.diffusion.sampling import FitStep, SamplingState, SamplingStep
from soundini.editing.drawn import FADE_IN, FULL_MASK, draw_frames, opacity
from soundini.editing.figures import SeamMeter, WarpSums, change_in, followed, warp_sums
from soundini.editing.methods import METHODS, draws_effects, edit_window, evaluations, is_painted
from soundini.editing.motion import EffectMotion
from soundini.editing.painting import Painter, sampled_windows
from soundini.editing.paste import add_smooth_change, paste_change
from soundini.editing.plan import Window
from soundini.editing.window import (
    OwnTerm,
    WindowInputs,
    at_keyframes,
    carry_change,
    effect_pairs,
    takes_amount,
)
from soundini.events import EditDone, EditEvent, FitStepDone, FrameDone, MasksReady, StepDone
from soundini.flow.pairs import FlowPairs, carry_smoothly, estimate_pairs, settle
from soundini.flow.warp import warp
from soundini.geometry import mask_to_model, to_model
from soundini.memory import return_memory
from soundini.packs.pack import Encoders, ModelPack
from soundini.soundtrack.align import SoundTrack

LEAST_VISIBLE = 0.1
"""Opacity below which the previous window's edit of a frame cannot be recovered from how the frame looks."""
TIDY_PIXELS = 50_000_000
"""Number of edited pixels between two calls of :func:`return_memory`. A call after every small window is slow."""


@dataclass(frozen=True, eq=False)
class Patch:
    """The changed rectangle of a native frame, at column ``x`` and row ``y``.

    Shape:
        ``rgb``: ``uint8 [h, w, 3]``; empty if nothing changed.
    """

    x: int
    y: int
    rgb: np.ndarray

    def paste(self, source: np.ndarray) -> np.ndarray:
        """Return the edited frame."""
        height, width = self.rgb.shape[:2]
        out = source.copy()
        out[self.y : self.y + height, self.x : self.x + width] = self.rgb
        return out


@dataclass(frozen=True, eq=False)
class FinishedWindow:
    """A window that need not be sampled again.

    Args:
        change: what sampling adds to each frame at the model's resolution, on the scale of [-1, 1]. For a prior that
            paints, the latents of the keyframes instead; empty if the window goes on with earlier ones.
        losses: the guidance terms at their last step.
        warp: its share of the coherence figures.
        seconds: wall time of its sampling.
        patches: the edited frames themselves, in jobs that an earlier release began; then ``change`` is empty.

    Shape:
        ``change``: ``[T, 3, h, w]``.
    """

    change: Tensor
    losses: Mapping[str, float]
    warp: WarpSums
    seconds: float
    patches: Sequence[Patch] = ()


@dataclass(frozen=True, eq=False)
class RunningWindow:
    """A window in the middle of its sampling, with its losses and wall time so far."""

    sampling: SamplingState
    losses: Mapping[str, float]
    seconds: float


class WindowStore(Protocol):
    """Remembers windows by their number, and returns exactly what it was given, or None."""

    def load(self, number: int) -> FinishedWindow | RunningWindow | None:
        """Return what is known of a window."""
        ...

    def save(self, number: int, window: FinishedWindow | RunningWindow) -> None:
        """Store a window. A running one may be skipped if the last state is recent."""
        ...


@dataclass(frozen=True, eq=False)
class _Frame:
    """A native frame on its way through.

    Args:
        edited: the edit so far.
        change: what sampling added to it at the model's resolution, ``[3, h, w]``.
    """

    rgb: np.ndarray
    mask: np.ndarray
    edited: np.ndarray
    change: Tensor | None = None


@dataclass(frozen=True, eq=False, kw_only=True)
class Edit:
    """A planned edit: everything it needs except the frames.

    Args:
        pack: the models; a pack without its prior is enough for the method ``drawn``.
        frames: the number of each frame in the video; the noise depends on it.
        masks: feathered native masks, float32 ``[H, W]`` in [0, 1]; frames do not change where they are 0.
        track: the sound, aligned with the frames.
        motion: how the effects move by themselves, or None if they do not.
        windows: the plan, from :func:`soundini.editing.plan.plan_windows`.
        terms: guidance terms in addition to the recipe's.
        times: start of each frame, seconds from the first; and the end of the last.
        cuts: the frames of the video at which another shot begins.
        region: the parts of the scene that were chosen for the edit, if the user named no region.
    """

    pack: Encoders
    recipe: Recipe
    frames: Sequence[int]
    masks: Iterable[np.ndarray]
    track: SoundTrack
    motion: EffectMotion | None = None
    windows: Sequence[Window] = ()
    terms: tuple[OwnTerm, ...] = ()
    times: Sequence[float | Fraction] = ()
    cuts: tuple[int, ...] = ()
    region: str = ""

    def is_edited(self, window: Window) -> bool:
        """Return whether a window has a mask and an audible sound. Others are copied."""
        audible = self.track.strength[window.start : window.stop] > 0
        return window.box is not None and bool(audible.any())

    def is_sampled(self, window: Window) -> bool:
        """Return whether a window takes steps. A painted one may go on with the material of an earlier one."""
        return window.start in self._sampled

    @cached_property
    def _sampled(self) -> frozenset[int]:
        windows = list(filter(self.is_edited, self.windows))
        if is_painted(self.pack, self.recipe):
            shots = np.searchsorted(self.cuts, self.frames, "right").tolist()
            assert isinstance(self.pack, ModelPack)
            windows = sampled_windows(self.pack, windows, self.track.embeds, shots)
        return frozenset(window.start for window in windows)

    @property
    def window_steps(self) -> int:
        """Network evaluations of one window, each over its frames."""
        return evaluations(self.recipe, self.pack)

    @property
    def steps(self) -> int:
        """Network evaluations in all, each over the frames of a window."""
        return self.window_steps * sum(map(self.is_sampled, self.windows))

    def run(
        self, frames: Iterable[np.ndarray | EditEvent], store: WindowStore | None = None
    ) -> Generator[EditEvent, None, None]:
        """Edit a stream of frames window by window. Stop iterating to cancel.

        In each window the effects are drawn first, and then all frames, or only its keyframes, are sampled. Windows overlap by a
        few frames, over which one fades into the next. The last frame before a window anchors it through L_flow.

        Args:
            frames: native frames, ``uint8 [H, W, 3]``; or the events of another edit whose frames are edited further.
            store: remembers finished windows for an edit that is resumed; the frames are the same either way.

        Yields:
            :class:`MasksReady`, then :class:`FitStepDone` (if the method fits something), :class:`StepDone` and
            :class:`FrameDone` as they come, then :class:`EditDone`.
        """
        edit = replace(self, recipe=METHODS[self.recipe.method].settings(self.recipe))
        windows = edit.windows
        yield MasksReady(windows[-1].stop, len(windows), edit.steps, windows[0].size)
        source = iter(frames)
        masks = iter(edit.masks)
        figures = _Figures(edit)
        painter = _painter(edit)
        batch: list[_Frame] = []
        last: _Frame | None = None
        pixels = 0
        for number, window in enumerate(windows):
            shared = [*batch]
            batch += yield from _take(source, masks, len(window) - len(batch))
            if edit.is_edited(window):
                follows = number > 0 and edit.is_edited(windows[number - 1])
                if last is not None and windows[number - 1].box != window.box:
                    last = replace(last, change=None)  # it is of another part of the picture
                editor = _WindowEditor(edit, window, store, figures)
                if painter is None:
                    batch = yield from editor.run(batch, last, shared if follows else [])
                else:
                    batch = yield from editor.paint(painter, batch, follows and bool(shared))
            stop = windows[number + 1].start if number + 1 < len(windows) else window.stop
            for index in range(window.start, stop):
                last = batch.pop(0)  # frees the frame before it: native frames are large
                figures.add_frame(index, last)
                pixels += last.mask.size
                yield FrameDone(index, last.edited)
            if pixels > TIDY_PIXELS:
                return_memory()
                pixels = 0
        yield figures.done()


def _painter(edit: Edit) -> Painter | None:
    if not is_painted(edit.pack, edit.recipe):
        return None
    assert isinstance(edit.pack, ModelPack)
    recipe = edit.recipe.replace(region__spread=True) if edit.region else edit.recipe
    times = [float(time) for time in edit.times[:-1]]
    return Painter(edit.pack, recipe, edit.track, edit.frames, times, edit.terms)


class _Figures:
    """Collects the figures of an edit while it runs."""

    def __init__(self, edit: Edit) -> None:
        self._edit = edit
        self._seams = SeamMeter(edit.windows)
        self._changes: list[float] = []
        self._warp = WarpSums()
        self._seconds = 0.0
        self.losses: Mapping[str, float] = {}
        self.steps = 0

    def add_window(self, window: FinishedWindow, *, sampled: bool = True) -> None:
        self._warp += window.warp
        self._seconds += window.seconds
        self.losses = window.losses
        self.steps += self._edit.window_steps * sampled

    def add_frame(self, index: int, frame: _Frame) -> None:
        self._seams.add(index, frame.rgb, frame.edited, frame.mask)
        self._changes.append(change_in(frame.rgb, frame.edited, frame.mask))

    def done(self) -> EditDone:
        return EditDone(
            self._edit.windows[-1].stop,
            self._seconds,
            self._warp.figures(),
            self.losses,
            self._seams.figures(),
            followed(self._edit.track.strength.numpy(), self._changes),
        )


def _take(
    source: Iterator[np.ndarray | EditEvent], masks: Iterator[np.ndarray], count: int
) -> Generator[EditEvent, None, list[_Frame]]:
    """Take the next frames, and pass on the other events of the edit that makes them."""
    taken: list[np.ndarray] = []
    while len(taken) < count and (item := next(source, None)) is not None:
        if isinstance(item, FrameDone):
            taken.append(item.rgb)
        elif isinstance(item, np.ndarray):
            taken.append(item)
        else:
            yield item
    return [_Frame(rgb, mask, rgb) for rgb, mask in zip(taken, islice(masks, count), strict=True)]


@dataclass(frozen=True)
class _WindowEditor:
    """Edits one window: draws its effects, samples it, and pastes the change."""

    edit: Edit
    window: Window
    store: WindowStore | None
    figures: _Figures

    def run(
        self, batch: Sequence[_Frame], before: _Frame | None, shared: Sequence[_Frame]
    ) -> Generator[EditEvent, None, list[_Frame]]:
        """Return the edited frames.

        Args:
            before: the finished frame before the window.
            shared: the first frames of the window, if the previous window edited them too.
        """
        began = time.perf_counter()
        drawn = self._draw(batch, before)
        if not METHODS[self.edit.recipe.method].samples:
            seconds = time.perf_counter() - began
            self.figures.add_window(FinishedWindow(torch.empty(0), {}, WarpSums(), seconds))
            return [replace(frame, edited=rgb) for frame, rgb in zip(batch, drawn, strict=True)]
        known = self.store.load(self.window.index) if self.store is not None else None
        if isinstance(known, FinishedWindow):
            finished = known
        else:
            finished = yield from self._sample(drawn, batch, before, shared, known)
            if self.store is not None:
                self.store.save(self.window.index, finished)
        self.figures.add_window(finished)
        if finished.patches:
            pairs = zip(finished.patches, batch, strict=True)
            return [replace(frame, edited=patch.paste(frame.rgb)) for patch, frame in pairs]
        edited = self._paste(drawn, batch, finished.change)
        return [
            replace(frame, edited=rgb, change=change)
            for frame, rgb, change in zip(batch, edited, finished.change, strict=True)
        ]

    def paint(
        self, painter: Painter, batch: Sequence[_Frame], continues: bool
    ) -> Generator[EditEvent, None, list[_Frame]]:
        """Return the frames, painted with a material that is sampled now or was for an earlier window.

        Args:
            continues: whether the first frame is the last one that was painted.
        """
        window = self.window
        sampled = self.edit.is_sampled(window)
        known = self.store.load(window.index) if self.store is not None else None
        frames = [frame.rgb for frame in batch]
        surface = painter.surface(window, frames, [frame.mask for frame in batch], continues)
        if isinstance(known, FinishedWindow):
            finished = known
        elif not sampled:
            finished = FinishedWindow(torch.empty(0), self.figures.losses, WarpSums(), 0.0)
        else:
            began = time.perf_counter() - (known.seconds if known is not None else 0.0)
            latent, recipe = painter.latent(surface)
            x, losses = yield from self._take_steps(partial(latent.sample, recipe), known, began)
            seconds = time.perf_counter() - began
            finished = FinishedWindow(latent.of_keyframes(x).cpu(), losses, WarpSums(), seconds)
        if self.store is not None and finished is not known:
            self.store.save(window.index, finished)
        self.figures.add_window(finished, sampled=sampled)
        painted = painter.paint(surface, finished.change if sampled else None)
        return [replace(frame, edited=rgb) for frame, rgb in zip(batch, painted, strict=True)]

    @property
    def _part(self) -> slice:
        return slice(self.window.start, self.window.stop)

    @property
    def _draws(self) -> bool:
        return self.edit.motion is not None and draws_effects(self.edit.pack, self.edit.recipe)

    def _draw(self, batch: Sequence[_Frame], before: _Frame | None) -> list[np.ndarray]:
        """Draw the effects into the native frames, if the method draws any."""
        edit = self.edit
        frames = [frame.rgb for frame in batch]
        if edit.motion is None or not self._draws:
            return frames
        assert self.window.box is not None
        masks = [frame.mask for frame in batch]
        strength = edit.track.strength[self._part]
        motion = edit.motion.of(self._part)
        earlier = None if before is None else before.rgb
        box = self.window.box
        first = self.window.start
        return draw_frames(frames, masks, strength, motion, edit.recipe, box, first, earlier)

    def _sample(
        self,
        drawn: Sequence[np.ndarray],
        batch: Sequence[_Frame],
        before: _Frame | None,
        shared: Sequence[_Frame],
        running: RunningWindow | None,
    ) -> Generator[EditEvent, None, FinishedWindow]:
        """Sample the window's keyframes and carry the change to its other frames."""
        pack = self._pack
        recipe = self.edit.recipe
        window = self.window
        inputs, scene = self._inputs(drawn, batch, before)
        began = time.perf_counter() - (running.seconds if running is not None else 0.0)
        keyframes = at_keyframes(inputs, window, pack.flow)
        x, losses = yield from self._take_steps(
            partial(edit_window, pack, keyframes, recipe), running, began
        )
        change = x.clamp(-1, 1) - keyframes.source
        if self._draws:  # a small change, of which only the smooth part is used
            change = carry_smoothly(change, window.sampled, inputs.own_pairs())
        else:
            change = carry_change(change, keyframes, inputs, window, pack.flow)
        effect = effect_pairs(inputs, pack.denoiser.unshuffle)
        if recipe.guidance.lambda_flow:
            change = settle(change, inputs.own_pairs(), effect, recipe.guidance.settle)
        shown = self._visibility().to(change)
        earlier = _earlier_change(shared, inputs.source, window, shown)
        fade = recipe.window.fade if recipe.guidance.lambda_flow else 0
        if fade and not shared and before is not None and before.change is not None:
            earlier = _carried_on(before.change.to(change)[None], change[:1], inputs.pairs)
        if earlier is not None:
            change = fade_from(change, earlier, effect or inputs.own_pairs(), fade)
        edited = inputs.source + shown.view(-1, 1, 1, 1) * inputs.mask * change
        warp_error = warp_sums(scene, edited, inputs.own_pairs(), inputs.mask, effect)
        return FinishedWindow(change.cpu(), losses, warp_error, time.perf_counter() - began)

    @property
    def _pack(self) -> ModelPack:
        assert isinstance(self.edit.pack, ModelPack)  # only the method "drawn" does without a prior
        return self.edit.pack

    def _take_steps(
        self,
        sample: Callable[[SamplingState | None], Iterator[SamplingStep | FitStep]],
        running: RunningWindow | None,
        began: float,
    ) -> Generator[EditEvent, None, tuple[Tensor, Mapping[str, float]]]:
        """Sample from the beginning or a stored state, and return the result and the losses."""
        edit = self.edit
        index = self.window.index
        resumes = METHODS[edit.recipe.method].resumes
        x = torch.empty(0)
        losses = self.figures.losses
        done = self.figures.steps
        state = None
        if running is not None and resumes:
            losses = running.losses
            state = running.sampling.to(next(self._pack.denoiser.parameters()).device)
            x = state.x
            done += state.index
        for step in sample(state):
            if isinstance(step, FitStep):
                yield FitStepDone(index, step.index + 1, step.total, _read_back(step.losses))
                continue
            x = step.x
            done += 1
            losses = _read_back(step.diagnostics) or losses
            if resumes and self.store is not None:
                spent = time.perf_counter() - began
                self.store.save(index, RunningWindow(step.state, losses, spent))
            yield StepDone(index, done, edit.steps, losses, _preview(step.pred_xstart))
        return x, losses

    def _inputs(
        self, drawn: Sequence[np.ndarray], batch: Sequence[_Frame], before: _Frame | None
    ) -> tuple[WindowInputs, Tensor]:
        """Bring the window to the model's resolution and measure the flow of the scene.

        Returns:
            what is sampled, and the source frames.
        """
        edit = self.edit
        part = self._part
        box = self.window.box
        size = self.window.size
        assert box is not None
        device = next(self._pack.denoiser.parameters()).device
        source = to_model([frame.rgb for frame in batch], box, size, device=device)
        masks = mask_to_model([frame.mask for frame in batch], box, size, device=device)
        if edit.recipe.region.spread:  # the box is then the whole frame
            masks = masks.amax((1, 2, 3), keepdim=True).sign().expand_as(masks)
        scene = source
        anchor = None
        if before is not None:
            anchor = to_model([before.edited], box, size, device=device)
            scene = torch.cat([to_model([before.rgb], box, size, device=device), source])
        inputs = WindowInputs(
            indices=tuple(edit.frames[part]),
            source=to_model(drawn, box, size, device=device) if self._draws else source,
            mask=(masks * FULL_MASK).clamp(0, 1),
            sound_embeds=edit.track.embeds[part].to(device),
            strength=edit.track.strength[part].to(device),
            pairs=estimate_pairs(scene, edit.pack.flow),
            anchor=anchor,
            motion=None if edit.motion is None else edit.motion.of(part),
            own_terms=edit.terms,
        )
        return inputs, source

    def _visibility(self) -> Tensor:
        """Return how much of the change each frame shows, ``[T]`` in [0, 1].

        A prior that takes the amount of an effect draws less of it for a quiet sound. Others always draw all of it, and the
        strength of the sound dims the change.
        """
        strength = self.edit.track.strength[self._part]
        scale = FADE_IN if takes_amount(self._pack, self.edit.recipe) else 1
        return (strength / scale).clamp(0, 1)

    def _paste(
        self, drawn: list[np.ndarray], batch: Sequence[_Frame], change: Tensor
    ) -> list[np.ndarray]:
        """Add the change to the native frames, in place to save memory."""
        recipe = self.edit.recipe
        box = self.window.box
        assert box is not None
        if self._draws:
            levels = self.edit.track.strength[self._part].tolist()
            for i, (level, frame) in enumerate(zip(levels, batch, strict=True)):
                if drawn[i] is not frame.rgb:
                    weight = opacity(level, frame.mask, recipe)
                    add_smooth_change(drawn[i], change[i], weight, box)
            return drawn
        pasted = []
        for frame, added, shown in zip(batch, change, self._visibility().tolist(), strict=True):
            seen = to_model([frame.rgb], box, self.window.size)[0]
            weight = np.float32(shown) * _reach(frame.mask, recipe)
            pasted.append(paste_change(frame.rgb, seen + added, seen, weight, box))
        return pasted


def _reach(mask: np.ndarray, recipe: Recipe) -> np.ndarray:
    """Return the mask, or the whole frame if effects may spread beyond it."""
    return np.ones_like(mask) if recipe.region.spread and mask.any() else mask


def _earlier_change(
    shared: Sequence[_Frame], source: Tensor, window: Window, shown: Tensor
) -> Tensor | None:
    """Return the previous window's change of the shared frames; None if too faint."""
    if window.box is None or not shared or float(shown[len(shared) - 1]) < LEAST_VISIBLE:
        return None
    edited = to_model([frame.edited for frame in shared], window.box, window.size)
    weight = shown[: len(shared)].clamp_min(LEAST_VISIBLE).view(-1, 1, 1, 1)
    return (edited.to(source) - source[: len(shared)]) / weight


def _carried_on(before: Tensor, change: Tensor, pairs: FlowPairs) -> Tensor:
    """Return the change of the frame before a window in its first frame. What was hidden before takes the window's."""
    seen = pairs.visible_bwd[:1]
    return seen * warp(before, pairs.flow_bwd[:1]) + (1 - seen) * change


def fade_from(change: Tensor, earlier: Tensor, pairs: FlowPairs, fade: int) -> Tensor:
    """Fade from the previous window's change of the shared frames into this window's.

    Two windows never agree completely on the frames they share. A cross-fade over those few frames alone would leave a visible
    jump. So the difference in the last shared frame is carried on along the flow, and decreases evenly from nearly all in the
    first frame to nothing, ``fade`` frames after the shared ones.

    Shape:
        ``change``: ``[T, 3, H, W]``; ``earlier``: ``[O, 3, H, W]``, at least one; returns as ``change``.
    """
    overlap = len(earlier)
    out = list(change.split(1))
    difference = torch.zeros_like(out[0])
    for i in range(min(overlap + fade, len(out))):
        if i < overlap:
            difference = earlier[i : i + 1] - out[i]
        else:
            back = slice(i - 1, i)
            difference = pairs.visible_bwd[back] * warp(difference, pairs.flow_bwd[back])
        out[i] = out[i] + (1 - (i + 1) / (overlap + fade + 1)) * difference
    return torch.cat(out)


def _read_back(figures: Mapping[str, Tensor]) -> dict[str, float]:
    """Read the figures of a step from the device, all at once."""
    if not figures:
        return {}
    return dict(zip(figures, torch.stack(list(figures.values())).tolist(), strict=True))


def _preview(pred_xstart: Tensor) -> np.ndarray:
    middle = pred_xstart[len(pred_xstart) // 2].clamp(-1, 1)
    return ((middle + 1) * 127.5).byte().permute(1, 2, 0).cpu().numpy()
