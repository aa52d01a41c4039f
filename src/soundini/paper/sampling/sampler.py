"""Sample a stream of frames window by window, in the memory of one window."""

from __future__ import annotations

import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Generator, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Self

import numpy as np
import torch
from torch import Tensor

from soundini.base.boxes import Box
from soundini.base.memory import return_memory
from soundini.config.recipe import Recipe
from soundini.cues.sheet import Cues
from soundini.drawing.stream import Frame, Stream, take
from soundini.events import EditEvent, FitStepDone, StepDone
from soundini.kit.effect import Effect
from soundini.paper.diffusion.sampling import FitStep, SamplingState, SamplingStep
from soundini.paper.packs.pack import ModelPack
from soundini.paper.sampling.finite import check_steps
from soundini.paper.sampling.methods import applied, method_of
from soundini.paper.sampling.plan import Window
from soundini.paper.sampling.stages import step_costs
from soundini.paper.sampling.store import FinishedWindow, Progress, RunningWindow, WarpSums
from soundini.paper.sampling.window import OwnTerm, count_steps

TIDY_PIXELS = 50_000_000
"""Number of edited pixels between two calls of :func:`return_memory`. A call after every small window is slow."""
SINGLE_FRAMES = {"guidance__lambda_flow": 0, "guidance__lambda_directional": 0}
"""Settings for frames that are not neighbours."""


@dataclass(frozen=True, eq=False)
class WindowFrames:
    """The frames of a window.

    Args:
        shared: how many of the first ones the window before has edited.
        before: the finished frame before the window.
    """

    window: Window
    frames: Sequence[Frame]
    shared: int
    before: Frame | None


WindowEditor = Callable[[WindowFrames], Generator[EditEvent, None, list[Frame]]]


@dataclass(frozen=True, eq=False, kw_only=True)
class Sampler(ABC):
    """The sampling of one sound's pass.

    Args:
        recipe: the settings, with the changes that its method makes.
        embeds: target of each frame, ``[T, D]``.
        frame_size: height and width of the frames.
        terms: guidance terms in addition to the recipe's.
        phrases: for a prior that reads text, the share of each phrase in a frame, by its index in the video.
    """

    pack: ModelPack
    recipe: Recipe
    cues: Cues
    embeds: Tensor
    frame_size: tuple[int, int]
    windows: Sequence[Window] = ()
    terms: tuple[OwnTerm, ...] = ()
    phrases: Mapping[int, Mapping[str, float]] = field(default_factory=dict)
    _costs: dict[tuple[str, float], np.ndarray] = field(default_factory=dict, init=False)

    @property
    def look(self) -> str:
        """The kind of sound or material that is shown, if that has a name."""
        return ""

    @property
    def paints(self) -> bool:
        """Whether it samples a material, and not the frames."""
        return False

    @property
    def needs_mattes(self) -> bool:
        return False

    @property
    def imitated(self) -> list[Effect]:
        """The effects at whose sites, and with whose hits, it shows what it samples."""
        return []

    @property
    def shows_water(self) -> bool:
        """Whether it lays water in which figures wade."""
        return False

    @property
    def shows_hits(self) -> bool:
        return False

    @abstractmethod
    def plan(self, bounds: Sequence[Box | None]) -> list[Window]:
        """Plan the windows, by what the mask covers in each frame."""

    @abstractmethod
    def sampled_frames(self, window: Window) -> int:
        """Count the frames of a window that pass the network."""

    @abstractmethod
    def editor(self, steps: Steps) -> WindowEditor:
        """Return what edits the windows of one run, in their order."""

    def sampled_on(self, window: Window) -> str:
        """Name what the losses of a window see: the ``frame``, a ``tile`` or a ``plate``."""
        return "tile" if self.paints else "frame"

    def changes_shared(self, window: Window) -> bool:
        """Return whether a window may change the frames that the one before has edited."""
        return True

    def new_keyframes(self, window: Window) -> list[int]:
        """Return the frames that the steps of a window show."""
        return window.sampled_rows

    def previewed(self, window: Window) -> int:
        """Return the frame in the previews of a window's steps."""
        rows = self.new_keyframes(window)
        return rows[len(rows) // 2]

    def planned(self, recipe: Recipe, bounds: Sequence[Box | None]) -> Self:
        """Return the same sampling with other settings, and windows for them."""
        chosen = replace(self, recipe=applied(recipe))
        return replace(chosen, windows=chosen.plan(bounds))

    def picked(self, frames: list[int]) -> Self:
        """Return the sampling of some frames, each by itself, in the box that it has in the whole."""
        boxes = [
            next((w.box for w in self.windows if w.box and w.start <= i < w.stop), None)
            for i in frames
        ]
        size = self.windows[0].size
        return replace(
            self,
            recipe=self.recipe.replace(**SINGLE_FRAMES),
            cues=self.cues[frames],
            embeds=self.embeds[frames],
            windows=[Window(i, i, i + 1, box, size) for i, box in enumerate(boxes)],
        )

    def at_full_strength(self) -> Self:
        """Return the sampling of the same frames by a sound that is always loud."""
        return replace(self, cues=replace(self.cues, strength=np.ones_like(self.cues.strength)))

    def is_edited(self, window: Window) -> bool:
        """Return whether a window has a mask and an audible sound. Others are copied."""
        return window.box is not None and bool(self.cues.strength[window.start : window.stop].any())

    @cached_property
    def sampled_windows(self) -> Sequence[Window]:
        """The windows that take steps."""
        return list(filter(self.is_edited, self.windows))

    @property
    def window_steps(self) -> int:
        """Network evaluations of a window that starts from noise, each over its frames."""
        return method_of(self.recipe).evaluations(self.recipe, self.pack)

    def renewal(self, window: Window) -> float:
        """Return the noise level from which a window goes on from the one before, or 1 if it starts from noise."""
        return 1.0

    def steps_of(self, window: Window) -> int:
        return len(self._frame_costs(window))

    @cached_property
    def steps(self) -> int:
        return sum(map(self.steps_of, self.sampled_windows))

    def step_costs(self, window: Window) -> np.ndarray:
        """Return the time of each step of a window, in the units of :func:`~soundini.paper.sampling.stages.step_costs`."""
        pictures = method_of(self.recipe).pictures(max(1, self.sampled_frames(window)))
        return pictures * self._frame_costs(window)

    def recipe_of(self, window: Window) -> Recipe:
        return self.recipe

    def _frame_costs(self, window: Window) -> np.ndarray:
        """Return the same for one frame. Planning stages is too slow to repeat for each window."""
        _, renewal = kind = self.sampled_on(window), self.renewal(window)
        if kind not in self._costs:
            recipe = self.recipe_of(window)
            anew = method_of(recipe).evaluations(recipe, self.pack)
            steps = anew if renewal >= 1 else count_steps(recipe, self.pack, renewal)
            height, width = (n * recipe.region.size // self.recipe.region.size for n in window.size)
            each = step_costs(recipe, (height, width), renewal=renewal)
            self._costs[kind] = each[np.linspace(0, len(each), steps, endpoint=False).astype(int)]
        return self._costs[kind]

    @property
    def evaluations(self) -> int:
        """Passes of one frame through the network. A picture that serves a whole window counts once."""
        pictures = method_of(self.recipe).pictures
        return sum(
            self.steps_of(w) * pictures(self.sampled_frames(w)) for w in self.sampled_windows
        )

    def run(self, stream: Stream, progress: Progress, first_window: int = 0) -> Stream:
        """Edit the frames window by window. Windows overlap by a few frames, over which one fades into the next.

        Args:
            first_window: number of the first window in the store and in the events.
        """
        edit = self.editor(Steps(self, progress, first_window))
        windows = self.windows
        frames: list[Frame] = []
        last = early = None
        edited_until = 0
        pixels = 0
        for window, following in zip(windows, [*windows[1:], None], strict=True):
            frames += yield from take(stream, len(window) - len(frames))
            if self.is_edited(window):
                shared = max(0, edited_until - window.start)
                frames = yield from edit(WindowFrames(window, frames, shared, last))
                edited_until = window.stop
            for _ in range(window.start, window.stop if following is None else following.start):
                last = frames.pop(0)  # frees the frame before it: native frames are large
                pixels += last.mask.size
                if last is not early:
                    yield last
            if following and edited_until > following.start and not self.changes_shared(following):
                yield (early := frames[0])  # a keyframe shows before the next one is sampled
            if pixels > TIDY_PIXELS:
                return_memory()
                pixels = 0
        yield from stream


@dataclass(frozen=True)
class Steps:
    """Takes the steps of a sampler's windows, and stores and reports them."""

    sampler: Sampler
    progress: Progress
    first_window: int

    @property
    def losses(self) -> Mapping[str, float]:
        return self.progress.losses.get(self.first_window, {})

    def stored(self, window: Window) -> FinishedWindow | RunningWindow | None:
        store = self.progress.store
        return None if store is None else store.load(self.first_window + window.index)

    def finish(self, window: Window, finished: FinishedWindow, *, is_new: bool, steps: int) -> None:
        """Count a window that is done, and store it if it is new."""
        progress = self.progress
        if is_new and progress.store is not None:
            progress.store.save(self.first_window + window.index, finished)
        progress.steps += steps
        progress.seconds += finished.seconds
        progress.losses[self.first_window] = finished.losses
        if steps:
            place = self.sampler.sampled_on(window)
            acted = {
                *progress.sampled.get(place, ()),
                *(n for n, v in finished.losses.items() if v),
            }
            names = dict.fromkeys((*finished.losses, *sorted(acted)))
            progress.sampled[place] = [name for name in names if name in acted]
        warp = progress.warp.get(self.first_window, WarpSums())
        progress.warp[self.first_window] = warp + finished.warp

    def take(
        self,
        window: Window,
        sample: Callable[[SamplingState | None], Iterator[SamplingStep | FitStep]],
        running: RunningWindow | None,
        began: float,
    ) -> Generator[EditEvent, None, tuple[Tensor, Mapping[str, float]]]:
        """Sample from the beginning or a stored state, and return the result and the losses.

        Args:
            began: ``time.perf_counter`` at the start of the window, less the seconds of an earlier run.
        """
        progress = self.progress
        number = self.first_window + window.index
        resumes = method_of(self.sampler.recipe).resumes
        x = torch.empty(0)
        losses = self.losses
        done = progress.steps
        state = None
        if running is not None and resumes:
            history = None if running.history is None else torch.from_numpy(running.history)
            state = SamplingState(running.index, torch.from_numpy(running.x), history)
            state = state.to(self.sampler.pack.device)
            losses = running.losses
            x = state.x
            done += state.index
        before, keyframes = self._before(window)
        for step in check_steps(sample(state)):
            if isinstance(step, FitStep):
                yield FitStepDone(number, step.index + 1, step.total, _read_back(step.losses))
                continue
            x = step.x
            done += 1
            losses = _read_back(step.diagnostics) or losses
            if resumes and progress.store is not None:
                progress.store.save(number, _running(step.state, losses, began))
            progress.lags[self.first_window] = self._lags[before + done - progress.steps]
            share = (done - sum(progress.lags.values())) / max(1, progress.total)
            preview = _preview(step.pred_xstart)
            yield StepDone(number, done, progress.total, losses, preview, share, keyframes)
        return x, losses

    def _before(self, window: Window) -> tuple[int, tuple[int, int] | None]:
        """Return the steps of the windows before one, and its :attr:`~soundini.events.StepDone.keyframes`."""
        steps, keyframes = self._counts[:, [w.index < window.index for w in self._windows]].sum(1)
        reached = max(1, int(keyframes) + self.sampler.sampled_frames(window))
        has_keyframes = self.sampler.recipe.window.stride > 1 and not self.sampler.paints
        return int(steps), (reached, int(self._counts[1].sum())) if has_keyframes else None

    @property
    def _windows(self) -> Sequence[Window]:
        return self.sampler.sampled_windows

    @cached_property
    def _counts(self) -> np.ndarray:
        """The steps and the sampled frames of each window, ``[2, windows]``."""
        counters = self.sampler.steps_of, self.sampler.sampled_frames
        return np.array([[count(window) for window in self._windows] for count in counters])

    @cached_property
    def _lags(self) -> list[float]:
        """How much each count of steps overstates the work done, since some steps are quicker than others."""
        work = np.cumsum(np.concatenate([[0], *map(self.sampler.step_costs, self._windows)]))
        return (np.arange(len(work)) - work / work[-1] * (len(work) - 1)).tolist()


def _running(state: SamplingState, losses: Mapping[str, float], began: float) -> RunningWindow:
    history = None if state.history is None else state.history.detach().cpu().numpy()
    x = state.x.detach().cpu().numpy()
    return RunningWindow(state.index, x, history, losses, time.perf_counter() - began)


def _read_back(figures: Mapping[str, Tensor]) -> dict[str, float]:
    """Read the figures of a step from the device, all at once."""
    if not figures:
        return {}
    return dict(zip(figures, torch.stack(list(figures.values())).tolist(), strict=True))


def _preview(pred_xstart: Tensor) -> np.ndarray:
    middle = pred_xstart[len(pred_xstart) // 2].clamp(-1, 1)
    return ((middle + 1) * 127.5).byte().permute(1, 2, 0).cpu().numpy()
