"""The base class of samplers, which edit a stream of frames by diffusion, with one window of frames in memory at a time.

A sampler makes a *plan*, whose *entries* each say what to sample for one window. For each entry, a *renderer* prepares the
inputs of the denoising loop, and composites its result into the frames. A *row* is the index of a frame within the edited part.
"""

import math
import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Generator, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import Executor, Future
from dataclasses import dataclass, replace
from functools import cached_property, partial
from itertools import accumulate, chain, islice, zip_longest
from typing import Any, Self

import numpy as np
import torch
from torch import Tensor

from soundini.base.boxes import Box, round_side
from soundini.base.memory import return_memory
from soundini.base.threads import spare_threads, worker_pool
from soundini.config.recipe import Recipe
from soundini.events import EditEvent, FitStepDone, StepDone
from soundini.method.step import SamplingState, SamplingStep
from soundini.method.terms import UserTerm, WindowInputs
from soundini.models.packs.pack import ModelPack
from soundini.rendering.compositing.stream import Frame, Stream, in_order, take
from soundini.rendering.cues.sheet import Cues
from soundini.sampling.methods.dispatch import applied, method_of
from soundini.sampling.methods.method import FitStep, check_steps
from soundini.sampling.windows.held import HeldFrames
from soundini.sampling.windows.plan import PlanEntry, Window
from soundini.sampling.windows.store import FinishedWindow, Progress, RunningWindow
from soundini.sampling.windows.stored_sample import StoredSample

_PIXELS_BETWEEN_TRIMS = 50_000_000
"""Edited pixels between two calls of :func:`return_memory`. A call after every small window would be slow."""
_LARGE_SAMPLE_VALUES = 2_000_000
"""Memory is also released after each step for samples with more values than this. Such tensors fragment the heap."""


@dataclass(frozen=True, eq=False)
class WindowTask:
    """An entry of the plan, with its frames and what earlier entries have left for it.

    Args:
        shared: how many of the first frames the entry before has edited.
        inherited: the state that its predecessor has handed on, or None.
        outgoing: the last state of the sound before, for an entry that fades in.
        stored: this entry's saved state or result, in a resumed job.
    """

    entry: PlanEntry
    frames: Sequence[Frame]
    shared: int = 0
    inherited: object = None
    outgoing: object = None
    stored: FinishedWindow | RunningWindow | None = None


class Renderer[S: Sampler](ABC):
    """Makes the frames of one entry. Each kind of entry has a subclass.

    Attributes:
        seam: what the loop has recorded for the next window so far.
    """

    def __init__(self, sampler: S, task: WindowTask) -> None:
        self.sampler, self.task, self.window = sampler, task, task.entry.window
        self.seam = dict(task.stored.seam if task.stored else {})

    @abstractmethod
    def prepare(self) -> WindowInputs:
        """Return the inputs of the denoising loop."""

    @abstractmethod
    def finish(self, x: Tensor) -> FinishedWindow:
        """Turn the result of the loop into what a job stores."""

    @abstractmethod
    def composite(self, finished: FinishedWindow) -> tuple[Iterable[Frame], object]:
        """Return the edited frames, and the state that the next entry inherits.

        The frames may be rendered lazily, in another thread, while the next entry is prepared and sampled.
        """

    def preview(self, x_hat: Tensor) -> tuple[int, np.ndarray]:
        """Composite a step's unfinished images into one frame. Return its number in the video, and the frame."""
        raise NotImplementedError("a texture is shown in no frame")


@dataclass(frozen=True, eq=False, kw_only=True)
class Sampler(ABC):
    """Samples the edit for one sound.

    Args:
        recipe: the settings, with the changes that its method makes.
        cues: the time, the shot and the state of the sound at each frame.
        embeds: the target of each frame, ``[T, D]``.
        frame_size: height and width of the frames.
        bounds: the bounding box of the mask in each frame. :meth:`planned` sets these and ``windows``.
        stored_plan: the plan with which a resumed job began. It is used instead of making a new one.
        terms: a user's guidance terms, in addition to the recipe's.
    """

    pack: ModelPack
    recipe: Recipe
    cues: Cues
    embeds: Tensor
    frame_size: tuple[int, int]
    windows: Sequence[Window] = ()
    bounds: Sequence[Box | None] = ()
    stored_plan: Sequence[PlanEntry] = ()
    terms: tuple[UserTerm, ...] = ()

    @abstractmethod
    def split(self) -> list[Window]:
        """Split the frames into windows."""

    @abstractmethod
    def make_plan(self) -> list[PlanEntry]:
        """Decide what is sampled in each window."""

    @abstractmethod
    def renderer(self, task: WindowTask) -> Renderer[Any]: ...

    @abstractmethod
    def denoise(
        self, inputs: WindowInputs, recipe: Recipe, state: SamplingState | None
    ) -> Iterator[SamplingStep | FitStep]:
        """Sample a window, from the beginning or from a state."""

    @abstractmethod
    def step_costs(self, entry: PlanEntry) -> np.ndarray:
        """Estimate the time of each step of an entry, in pixels that pass CLIP forwards and backwards."""

    @abstractmethod
    def at_strength(self, strength: np.ndarray) -> Self:
        """Return a copy for a sound with another strength per frame and without onsets. It is used for time estimates."""

    def cache_of(self, entry: PlanEntry, inputs: WindowInputs) -> StoredSample | None:
        """Return the disk cache for an entry's result, or None if the result is not cached."""
        return None

    def guided_of(self, frames: int, row: int) -> int:
        """Return how many of a window's ``frames`` keyframes need a gradient in one step, if the window starts at ``row``."""
        return frames

    def gradient_share(self, entry: PlanEntry) -> float:
        """Return the area at which the gradient passes through the network, as a fraction of the window's final size."""
        return 1.0

    @cached_property
    def stride(self) -> int:
        """The maximum distance between keyframes, in frames."""
        return self.recipe.window.stride

    @property
    def unweighted(self) -> set[str]:
        """The losses that are reported although their weight is 0."""
        return set()

    @property
    def is_storable(self) -> bool:
        """Whether results may be cached: weight files and settings determine them. A caller's own objects may do anything."""
        pack = self.pack
        modules = (type(each).__module__ for each in (pack.denoiser, pack.joint, pack.flow))
        is_ours = all(name.startswith("soundini.") for name in modules)
        has_files = all(x in pack.hashed or x.is_file() for x in pack.weight_files().values())
        return is_ours and has_files and not (self.terms or pack.has_objects)

    @cached_property
    def plan(self) -> Sequence[PlanEntry]:
        return self.stored_plan or self.make_plan()

    def planned(self, recipe: Recipe, bounds: Sequence[Box | None]) -> Self:
        """Return the sampler with other settings and masks, and with windows for them."""
        changed = replace(self, recipe=applied(recipe, self.pack), bounds=bounds)
        return replace(changed, windows=changed.split())

    def select(self, frames: list[int]) -> Self:
        """Return a sampler for some rows, for a preview. Each row is its own window, with the same crop as in the full edit."""
        boxes = [
            next((w.box for w in self.windows if w.box and w.start <= i < w.stop), None)
            for i in frames
        ]
        size = next((w for w in self.windows if w.box), self.windows[0]).size
        return replace(
            self,
            recipe=self.recipe.replace(guidance__lambda_flow=0, guidance__lambda_directional=0),
            cues=self.cues[frames],
            embeds=self.embeds[frames],
            bounds=[self.bounds[i] for i in frames],
            windows=[Window(i, i, i + 1, box, size) for i, box in enumerate(boxes)],
        )

    @property
    def breaks(self) -> set[int]:
        """The rows at which sampling starts anew: after a cut, a silence or another sound."""
        firsts = (each.window.start for each in self.plan if each.predecessor is None)
        return {*self.cues.shot_borders, *firsts}

    def recipe_of(self, entry: PlanEntry) -> Recipe:
        return self.recipe.replace(**entry.settings) if entry.settings else self.recipe

    def size_of(self, entry: PlanEntry) -> tuple[int, int]:
        """Return the size at which an entry is sampled. A fire or an explosion has that area, in a shape of its own."""
        side = round_side(self.recipe.region.size, self.pack.denoiser.stride)
        return (side, side) if entry.is_layer else entry.window.size

    @property
    def size(self) -> tuple[int, int]:
        """The size at which the first entry that appears in the video is sampled."""
        return self.size_of(next((x for x in self.plan if x.rows and not x.is_draft), self.plan[0]))

    def steps_of(self, entry: PlanEntry) -> int:
        return len(self.step_costs(entry))

    @cached_property
    def steps(self) -> int:
        return sum(map(self.steps_of, self.plan))

    @property
    def evaluations(self) -> int:
        """The total number of single-image passes through the network."""
        images = method_of(self.recipe).images
        return sum(self.steps_of(each) * images(each.pictures) for each in self.plan)

    @property
    def frames_beside(self) -> int:
        """How many frames may be composited while the next window is sampled.

        None for a burning thing, since preparing its window changes what the frames before it still read.
        """
        is_possible = spare_threads() and all(each.kind != "burning" for each in self.plan)
        return max(len(each.window) for each in self.plan) if is_possible else 0

    def run(self, stream: Stream, progress: Progress, first_window: int = 0) -> Stream:
        """Edit the frames, one entry of the plan after the other. Events come from the caller's thread, which also samples.

        Args:
            first_window: number of the first entry in the job's store and in the events.
        """
        runner, beside = _LoopRunner(self, progress, first_window), self.frames_beside
        with worker_pool(1) as pool:  # a compositor needs its frames in order
            yield from in_order(self._edit(stream, runner, pool if beside else None), beside)

    def _edit(
        self, stream: Stream, runner: _LoopRunner, pool: Executor | None
    ) -> Iterator[Future[Frame] | Frame | EditEvent]:
        overlap: list[Frame] = []  # unedited frames that the next entry needs too
        inherited = outgoing = None
        edited_until = pixels = 0
        for index, (entry, following) in enumerate(zip_longest(self.plan, self.plan[1:])):
            window, ready = entry.window, iter(overlap)
            stop = following.window.start if following else window.stop
            if entry.predecessor is None:
                inherited, outgoing = None, inherited
            if entry.kind == "copy":
                for row in range(window.start, stop):
                    frames = yield from take(chain(ready, stream), 1)
                    yield from frames if row >= edited_until else ()
                overlap = [*ready]
            else:
                buffered = HeldFrames()
                for _ in range(max(len(window), len(overlap))):
                    buffered.append(*(yield from take(chain(ready, stream), 1)))
                overlap = [buffered[i] for i in range(stop - window.start, len(buffered))]
                shared = max(0, edited_until - window.start)
                task = WindowTask(entry, buffered, shared, inherited, outgoing, runner.load(index))
                renderer = self.renderer(task)
                finished = yield from runner.finish(index, renderer)
                rendered, inherited = renderer.composite(finished)
                new = islice(buffered.releasing(iter(rendered)), shared, len(window))
                del task, renderer, rendered  # they hold full-size frames
                if not entry.is_draft:
                    edited_until, rows = window.stop, range(shared, len(window))
                    yield from (pool.submit(next, new) for _ in rows) if pool else new
                del new, buffered
            pixels += (stop - window.start) * math.prod(self.frame_size)
            if pixels > _PIXELS_BETWEEN_TRIMS:
                return_memory()
                pixels = 0
        yield from stream


class _LoopRunner:
    """Runs the denoising loop for the entries of a plan, and stores and reports each step."""

    def __init__(self, sampler: Sampler, progress: Progress, first_window: int) -> None:
        self.sampler, self.progress, self.first_window = sampler, progress, first_window
        self.store = progress.store

    def load(self, index: int) -> FinishedWindow | RunningWindow | None:
        return None if self.store is None else self.store.load(self.first_window + index)

    def finish(
        self, index: int, renderer: Renderer[Any]
    ) -> Generator[EditEvent, None, FinishedWindow]:
        """Sample an entry, unless this job or an earlier edit has its result."""
        sampler, entry, stored = self.sampler, renderer.task.entry, renderer.task.stored
        if isinstance(stored, FinishedWindow):
            finished = stored
        else:
            inputs = renderer.prepare()
            cache = sampler.cache_of(entry, inputs)
            self.progress.sample_files.append(cache.file if cache else None)
            if not (finished := cache.load_window() if cache else None):
                finished = yield from self._sample(index, renderer, inputs, stored)
                if cache:
                    cache.save_window(finished)
            if self.store is not None:
                self.store.save(self.first_window + index, finished)
        steps = sampler.steps_of(entry)
        self.progress.add(self.first_window, finished, steps, entry.canvas, sampler.unweighted)
        return finished

    def _sample(
        self,
        index: int,
        renderer: Renderer[Any],
        inputs: WindowInputs,
        running: RunningWindow | None,
    ) -> Generator[EditEvent, None, FinishedWindow]:
        sampler, progress, entry = self.sampler, self.progress, renderer.task.entry
        number, resumes = self.first_window + index, method_of(sampler.recipe).resumes
        began = time.perf_counter() - (running.seconds if running else 0.0)
        x, losses = torch.empty(0), progress.losses.get(self.first_window, {})
        state, taken = None, 0
        if running and resumes:
            x, losses = torch.from_numpy(running.x).to(sampler.pack.device), running.losses
            state, taken = SamplingState(running.index, x), running.index
        for step in check_steps(sampler.denoise(inputs, sampler.recipe_of(entry), state)):
            if isinstance(step, FitStep):
                yield FitStepDone(number, step.index + 1, step.total, _to_floats(step.losses))
                continue
            x, losses, taken = step.x, _to_floats(step.diagnostics) or losses, taken + 1
            if x.numel() > _LARGE_SAMPLE_VALUES:
                return_memory()
            if resumes and self.store is not None:
                seconds, values = time.perf_counter() - began, x.numpy(force=True)
                running = RunningWindow(step.index + 1, values, losses, seconds, {**renderer.seam})
                self.store.save(number, running)
            done = progress.steps + taken
            progress.lags[self.first_window] = self._lags[self._steps_before[index] + taken]
            share = (done - sum(progress.lags.values())) / max(1, progress.total)
            thumbnail = to_bytes(step.pred_xstart[len(step.pred_xstart) // 2])
            preview = _Preview(partial(renderer.preview, step.pred_xstart))
            in_scene = None if entry.kind == "texture" else preview
            yield StepDone(number, done, progress.total, losses, thumbnail, share, in_scene)
            preview.render = None
        return replace(renderer.finish(x), losses=losses, seconds=time.perf_counter() - began)

    @cached_property
    def _steps_before(self) -> list[int]:
        return [*accumulate(map(self.sampler.steps_of, self.sampler.plan), initial=0)]

    @cached_property
    def _lags(self) -> list[float]:
        """For each number of finished steps, by how many steps it overstates the work done, since steps differ in cost."""
        work = np.cumsum(np.concatenate([[0], *map(self.sampler.step_costs, self.sampler.plan)]))
        return (np.arange(len(work)) - work / work[-1] * (len(work) - 1)).tolist()


@dataclass(eq=False)
class _Preview:
    """The callback ``StepDone.in_scene``. It expires with the next step and pickles as None, so old events hold no frames."""

    render: Callable[[], tuple[int, np.ndarray]] | None

    def __call__(self) -> tuple[int, np.ndarray]:
        if self.render is None:
            raise RuntimeError("call in_scene before you ask for the next event")
        return self.render()

    def __reduce__(self) -> tuple[type, tuple[()]]:
        return type(None), ()


def to_bytes(image: Tensor) -> np.ndarray:
    """Convert ``[3, H, W]`` in [-1, 1] to ``uint8 [H, W, 3]``."""
    return ((image.clamp(-1, 1) + 1) * 127.5).byte().permute(1, 2, 0).cpu().numpy()


def _to_floats(losses: Mapping[str, Tensor]) -> dict[str, float]:
    """Read the losses of a step from the device, all at once."""
    values = torch.stack([*losses.values()]).tolist() if losses else []
    return dict(zip(losses, values, strict=True))
