"""Run a plan over a stream of frames: sample or load each entry, and composite it. One window is in memory at a time."""

import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Generator, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property, partial
from itertools import accumulate, chain
from typing import Self

import numpy as np
import torch
from torch import Tensor

from soundini.base.boxes import Box, round_side
from soundini.base.memory import return_memory
from soundini.config.recipe import Recipe
from soundini.events import EditEvent, FitStepDone, StepDone
from soundini.method.step import SamplingState, SamplingStep
from soundini.method.terms import OwnTerm, WindowInputs
from soundini.models.packs.pack import ModelPack
from soundini.rendering.compositing.stream import Frame, Stream, take
from soundini.rendering.cues.sheet import Cues
from soundini.sampling.methods.dispatch import applied, method_of
from soundini.sampling.methods.method import FitStep, check_steps
from soundini.sampling.windows.held import HeldFrames
from soundini.sampling.windows.plan import PlanEntry, Window
from soundini.sampling.windows.store import FinishedWindow, Progress, RunningWindow, WindowCache

TIDY_PIXELS = 50_000_000
"""Number of edited pixels between two calls of :func:`return_memory`. A call after every small window is slow."""
TIDY_VALUES = 2_000_000
"""Number of values in a sample from which it is also called after each step. Such tensors leave wide gaps in the heap."""
SINGLE_FRAMES = {"guidance__lambda_flow": 0, "guidance__lambda_directional": 0}
"""Settings for frames that are not neighbours."""


class Handover:
    """The state that an entry hands on to the next. Each renderer has a subclass."""


@dataclass(frozen=True, eq=False)
class WindowFrames:
    """An entry of the plan, with its frames and what earlier entries have left for it.

    Args:
        shared: how many of the first frames the entry before has edited.
        inherited: what the predecessor has handed on, or None.
        outgoing: what the sound before has handed on, for an entry that fades in.
        stored: what a resumed job holds of this entry.
    """

    entry: PlanEntry
    frames: Sequence[Frame]
    shared: int
    inherited: Handover | None
    outgoing: Handover | None
    stored: FinishedWindow | RunningWindow | None

    @property
    def window(self) -> Window:
        return self.entry.window


class Renderer(ABC):
    """Makes the frames of one entry, whose settings the plan decides. Each kind of entry has a class of its own."""

    @abstractmethod
    def prepare(self) -> WindowInputs:
        """Return the inputs of the denoising loop."""

    @property
    def seam(self) -> Mapping[str, np.ndarray]:
        """What the loop has recorded for the next entry so far."""
        return {}

    @property
    def in_scene(self) -> Callable[[Tensor], tuple[int, np.ndarray]] | None:
        """The function that shows a step's unfinished pictures in a frame of the video, if this kind has one."""
        return None

    def finish(self, x: Tensor) -> FinishedWindow:
        """Turn the result of that loop into what a job stores."""
        return FinishedWindow(x.clamp(-1, 1).cpu().numpy())

    @abstractmethod
    def composite(self, finished: FinishedWindow) -> tuple[Iterable[Frame], Handover | None]:
        """Return the edited frames, which may be rendered as they are taken, and what the next entry inherits after that."""


@dataclass(frozen=True, eq=False, kw_only=True)
class Sampler(ABC):
    """The sampling of one sound's pass.

    Args:
        recipe: the settings, with the changes that its method makes.
        embeds: target of each frame, ``[T, D]``.
        frame_size: height and width of the frames.
        bounds: of the mask in each frame, once it is planned.
        stored_plan: the plan with which a job began. It takes the place of a new one.
        terms: guidance terms in addition to the recipe's.
    """

    pack: ModelPack
    recipe: Recipe
    cues: Cues
    embeds: Tensor
    frame_size: tuple[int, int]
    windows: Sequence[Window] = ()
    bounds: Sequence[Box | None] = ()
    stored_plan: Sequence[PlanEntry] = ()
    terms: tuple[OwnTerm, ...] = ()
    _costs: dict[str, np.ndarray] = field(default_factory=dict, init=False)

    @cached_property
    def stride(self) -> int:
        """Most frames from one that is sampled to the next."""
        return self.recipe.window.stride

    def guided_of(self, frames: int, row: int) -> int:
        """Return how many sampled frames of a window at some row need their gradient in one step."""
        return frames

    def gradient_share(self, entry: PlanEntry) -> float:
        """Return the share of a window's pixels at which the gradient passes the network."""
        return 1.0

    @abstractmethod
    def split(self) -> list[Window]:
        """Split the frames into windows."""

    @abstractmethod
    def make_plan(self) -> list[PlanEntry]:
        """Decide what is sampled in each window."""

    @abstractmethod
    def renderer(self, batch: WindowFrames) -> Renderer: ...

    def cache_of(self, entry: PlanEntry, inputs: WindowInputs) -> WindowCache | None:
        """Return where an entry is kept for later edits, if it is."""
        return None

    @property
    def is_storable(self) -> bool:
        """Whether weight files and settings say all about it. A program's own objects may compute anything."""
        pack = self.pack
        modules = (type(each).__module__ for each in (pack.denoiser, pack.joint, pack.flow))
        is_ours = all(name.startswith("soundini.") for name in modules)
        is_named = all(x in pack.hashed or x.is_file() for x in pack.weight_files().values())
        return is_ours and is_named and not (self.terms or pack.has_objects)

    @abstractmethod
    def denoise(
        self, inputs: WindowInputs, recipe: Recipe, state: SamplingState | None
    ) -> Iterator[SamplingStep | FitStep]:
        """Sample a window, from the beginning or from a state."""

    @cached_property
    def plan(self) -> Sequence[PlanEntry]:
        return self.stored_plan or self.make_plan()

    def planned(self, recipe: Recipe, bounds: Sequence[Box | None]) -> Self:
        """Return the same sampling with other settings, and windows for them."""
        chosen = replace(self, recipe=applied(recipe, self.pack), bounds=bounds)
        return replace(chosen, windows=chosen.split())

    def select(self, frames: list[int]) -> Self:
        """Return the sampling of some frames, each by itself, in the box that it has in the whole."""
        boxes = [
            next((w.box for w in self.windows if w.box and w.start <= i < w.stop), None)
            for i in frames
        ]
        size = next((w for w in self.windows if w.box), self.windows[0]).size
        return replace(
            self,
            recipe=self.recipe.replace(**SINGLE_FRAMES),
            cues=self.cues[frames],
            embeds=self.embeds[frames],
            bounds=[self.bounds[i] for i in frames],
            windows=[Window(i, i, i + 1, box, size) for i, box in enumerate(boxes)],
        )

    def at_strength(self, strength: np.ndarray) -> Self:
        """Return the sampling of the same frames by a sound of another strength, and without hits, for an estimate."""
        return replace(self, cues=replace(self.cues, strength=strength))

    @property
    def breaks(self) -> set[int]:
        """The frames that begin another picture: after a cut, a silence or another sound."""
        firsts = (each.window.start for each in self.plan if each.predecessor is None)
        return {*self.cues.shot_borders, *firsts}

    @property
    def unweighted(self) -> set[str]:
        """The losses that are reported although their weight is 0."""
        return set()

    def recipe_of(self, entry: PlanEntry) -> Recipe:
        return self.recipe.replace(**entry.settings) if entry.settings else self.recipe

    def size_of(self, entry: PlanEntry) -> tuple[int, int]:
        """Return the size at which an entry is sampled. A fire or an explosion has that area, in the shape of its site."""
        side = round_side(self.recipe_of(entry).region.size, self.pack.denoiser.stride)
        return (side, side) if entry.is_layer else entry.window.size

    @property
    def size(self) -> tuple[int, int]:
        """The size at which the first entry that appears in the video is sampled."""
        return self.size_of(next((k for k in self.plan if k.rows and not k.is_draft), self.plan[0]))

    def steps_of(self, entry: PlanEntry) -> int:
        return len(self.step_costs(entry))

    @cached_property
    def steps(self) -> int:
        return sum(map(self.steps_of, self.plan))

    @property
    def evaluations(self) -> int:
        """Passes of one frame through the network. A picture that serves a whole window counts once."""
        pictures = method_of(self.recipe).pictures
        return sum(self.steps_of(each) * pictures(each.pictures) for each in self.plan)

    @abstractmethod
    def step_costs(self, entry: PlanEntry) -> np.ndarray:
        """Return the time of each step of an entry, in the units of :mod:`~soundini.sampling.windows.step_costs`."""

    def run(self, stream: Stream, progress: Progress, first_window: int = 0) -> Stream:
        """Edit the frames, one entry of the plan after the other.

        Args:
            first_window: number of the first entry in the store and in the events.
        """
        steps = _Steps(self, progress, first_window)
        frames: list[Frame] = []
        inherited = outgoing = None
        edited_until, pixels, is_early = 0, 0, False
        for index, (entry, following) in enumerate(
            zip(self.plan, [*self.plan[1:], None], strict=True)
        ):
            window, ready = entry.window, iter(frames)
            if entry.predecessor is None:
                inherited, outgoing = None, inherited
            if entry.kind != "copy":
                held = HeldFrames()
                for _ in range(max(len(window), len(frames))):
                    held.append(*(yield from take(chain(ready, stream), 1)))
                shared, stored = max(0, edited_until - window.start), steps.load(index)
                batch = WindowFrames(entry, held, shared, inherited, outgoing, stored)
                renderer = self.renderer(batch)
                finished = yield from steps.sample_unless_stored(index, renderer, stored)
                rendered, inherited = renderer.composite(finished)
                ready = held.releasing(iter(rendered))
                edited_until = edited_until if entry.is_draft else window.stop
                del batch, renderer, rendered  # they hold native frames, which are large
            done = window.stop if following is None else following.window.start
            for _ in range(window.start, done):
                (last,) = yield from take(chain(ready, stream), 1)
                pixels += last.mask.size
                if not is_early:
                    yield last
                is_early = False
            frames = [*ready]
            if following and following.is_layer and edited_until > done and not is_early:
                is_early = True
                yield frames[0]  # the shared frame shows before the next window is sampled
            if pixels > TIDY_PIXELS:
                return_memory()
                pixels = 0
        yield from stream


class _InScene:
    """Composites the preview of a step. An event that is kept, copied or pickled holds none of its window's frames."""

    def __init__(
        self, composite: Callable[[Tensor], tuple[int, np.ndarray]], pictures: Tensor
    ) -> None:
        self._work = partial(composite, pictures)

    def __call__(self) -> tuple[int, np.ndarray]:
        if self._work is None:
            raise RuntimeError("call in_scene before you ask for the next event")
        return self._work()

    def __reduce__(self) -> tuple[type, tuple[()]]:
        return type(None), ()

    def expire(self) -> None:
        self._work = None


@dataclass(frozen=True)
class _Steps:
    """Takes the steps of a plan's entries, and stores and reports them."""

    sampler: Sampler
    progress: Progress
    first_window: int

    @property
    def _losses(self) -> Mapping[str, float]:
        return self.progress.losses.get(self.first_window, {})

    def load(self, index: int) -> FinishedWindow | RunningWindow | None:
        store = self.progress.store
        return None if store is None else store.load(self.first_window + index)

    def sample_unless_stored(
        self, index: int, renderer: Renderer, stored: FinishedWindow | RunningWindow | None
    ) -> Generator[EditEvent, None, FinishedWindow]:
        progress, entry = self.progress, self.sampler.plan[index]
        if isinstance(stored, FinishedWindow):
            finished = stored
        else:
            finished = yield from self._sample(index, renderer, stored)
        if finished is not stored and progress.store is not None:
            progress.store.save(self.first_window + index, finished)
        steps, idle = self.sampler.steps_of(entry), self.sampler.unweighted
        progress.add(self.first_window, finished, steps, entry.canvas, idle)
        return finished

    def _sample(
        self, index: int, renderer: Renderer, running: RunningWindow | None
    ) -> Generator[EditEvent, None, FinishedWindow]:
        """Sample an entry, unless an earlier edit has sampled the same."""
        sampler = self.sampler
        inputs, recipe = renderer.prepare(), sampler.recipe_of(sampler.plan[index])
        cache = sampler.cache_of(sampler.plan[index], inputs)
        self.progress.sample_files.append(cache.file if cache else None)
        if cache and (finished := cache.load_window()):
            return finished
        began = time.perf_counter() - (running.seconds if running else 0.0)
        x, losses = yield from self._denoise(index, inputs, recipe, running, began, renderer)
        finished = replace(renderer.finish(x), losses=losses, seconds=time.perf_counter() - began)
        if cache:
            cache.save_window(finished)
        return finished

    def _denoise(
        self,
        index: int,
        inputs: WindowInputs,
        recipe: Recipe,
        running: RunningWindow | None,
        began: float,
        renderer: Renderer,
    ) -> Generator[EditEvent, None, tuple[Tensor, Mapping[str, float]]]:
        """Take the steps from the beginning or from a stored state, and return the result and the losses."""
        progress = self.progress
        number = self.first_window + index
        resumes = method_of(self.sampler.recipe).resumes
        x = torch.empty(0)
        losses = self._losses
        done = progress.steps
        state = None
        if running is not None and resumes:
            x = torch.from_numpy(running.x).to(self.sampler.pack.device)
            state = SamplingState(running.index, x)
            losses = running.losses
            done += state.index
        before = self._steps_before[index]
        for step in check_steps(self.sampler.denoise(inputs, recipe, state)):
            if isinstance(step, FitStep):
                yield FitStepDone(number, step.index + 1, step.total, _read_back(step.losses))
                continue
            x = step.x
            done += 1
            if x.numel() > TIDY_VALUES:
                return_memory()
            losses = _read_back(step.diagnostics) or losses
            if resumes and progress.store is not None:
                progress.store.save(
                    number, replace(_running(step.state, losses, began), seam={**renderer.seam})
                )
            progress.lags[self.first_window] = self._lags[before + done - progress.steps]
            share = (done - sum(progress.lags.values())) / max(1, progress.total)
            preview = _preview(step.pred_xstart)
            in_scene = renderer.in_scene and _InScene(renderer.in_scene, step.pred_xstart)
            yield StepDone(number, done, progress.total, losses, preview, share, in_scene)
            if in_scene:
                in_scene.expire()
        return x, losses

    @cached_property
    def _steps_before(self) -> list[int]:
        return [*accumulate(map(self.sampler.steps_of, self.sampler.plan), initial=0)]

    @cached_property
    def _lags(self) -> list[float]:
        """How much each count of steps overstates the work done, since some steps are quicker than others."""
        work = np.cumsum(np.concatenate([[0], *map(self.sampler.step_costs, self.sampler.plan)]))
        return (np.arange(len(work)) - work / work[-1] * (len(work) - 1)).tolist()


def _running(state: SamplingState, losses: Mapping[str, float], began: float) -> RunningWindow:
    x = state.x.detach().cpu().numpy()
    return RunningWindow(state.index, x, losses, time.perf_counter() - began)


def _read_back(figures: Mapping[str, Tensor]) -> dict[str, float]:
    """Read the figures of a step from the device, all at once."""
    if not figures:
        return {}
    return dict(zip(figures, torch.stack(list(figures.values())).tolist(), strict=True))


def _preview(pred_xstart: Tensor) -> np.ndarray:
    middle = pred_xstart[len(pred_xstart) // 2].clamp(-1, 1)
    return ((middle + 1) * 127.5).byte().permute(1, 2, 0).cpu().numpy()
