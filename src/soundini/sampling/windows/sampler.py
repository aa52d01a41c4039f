"""Run a plan over a stream of frames: sample or load each entry, and composite it. One window is in memory at a time."""

import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Generator, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property, partial
from itertools import chain
from typing import Self

import numpy as np
import torch
from torch import Tensor

from soundini.base.boxes import Box, round_side
from soundini.base.memory import return_memory
from soundini.compositing.stream import Frame, Stream, take
from soundini.config.recipe import Recipe
from soundini.cues.sheet import Cues
from soundini.events import EditEvent, FitStepDone, StepDone
from soundini.paper.diffusion.sampling import SamplingState, SamplingStep
from soundini.paper.loop.window import OwnTerm, WindowInputs, count_steps
from soundini.paper.packs.pack import ModelPack
from soundini.sampling.windows.dispatch import applied, edit_window, method_of
from soundini.sampling.windows.held import HeldFrames
from soundini.sampling.windows.method import FitStep, check_steps
from soundini.sampling.windows.plan import PlanEntry, Window
from soundini.sampling.windows.step_costs import step_costs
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
        before: the finished frame before the window.
        inherited: what the predecessor has handed on, or None.
        outgoing: what the sound before has handed on, for an entry that fades in.
        stored: what a resumed job holds of this entry.
    """

    entry: PlanEntry
    frames: Sequence[Frame]
    shared: int
    before: Frame | None
    inherited: Handover | None
    outgoing: Handover | None
    stored: FinishedWindow | RunningWindow | None

    @property
    def window(self) -> Window:
        return self.entry.window

    def inherit[State: Handover](self, kind: type[State]) -> State | None:
        assert self.inherited is None or isinstance(self.inherited, kind)
        return self.inherited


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
        """Turn the result of that loop into what a job stores. It is empty if the entry holds its predecessor."""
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
        phrases: for a prior that reads text, the share of each phrase in a frame, by its index in the video.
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
    phrases: Mapping[int, Mapping[str, float]] = field(default_factory=dict)
    _costs: dict[str, np.ndarray] = field(default_factory=dict, init=False)

    @cached_property
    def stride(self) -> int:
        """Most frames from one that is sampled to the next."""
        return self.recipe.window.stride

    @property
    def counts_keyframes(self) -> bool:
        """Whether progress is told in keyframes."""
        return self.stride > 1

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

    def denoise(
        self, inputs: WindowInputs, recipe: Recipe, state: SamplingState | None
    ) -> Iterator[SamplingStep | FitStep]:
        return edit_window(self.pack, inputs, recipe, state)

    @cached_property
    def plan(self) -> Sequence[PlanEntry]:
        return self.stored_plan or self.make_plan()

    def planned(self, recipe: Recipe, bounds: Sequence[Box | None]) -> Self:
        """Return the same sampling with other settings, and windows for them."""
        chosen = replace(self, recipe=applied(recipe), bounds=bounds)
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
        """The frames that begin another picture: after a cut, and in a chain also after a silence or another sound."""
        plan = self.plan if self.recipe.window.chained else ()
        firsts = (each.window.start for each in plan if each.predecessor is None)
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

    @property
    def window_steps(self) -> int:
        """Network evaluations of a window that starts from noise, each over its frames."""
        return method_of(self.recipe).evaluations(self.recipe, self.pack)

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

    def step_costs(self, entry: PlanEntry) -> np.ndarray:
        """Return the time of each step of an entry, in the units of :func:`~soundini.sampling.windows.step_costs.step_costs`."""
        if not entry.rows:
            return np.zeros(0)
        method, level = method_of(self.recipe), entry.noise_level
        # Planning stages is too slow to repeat for entries that differ only in their seeds.
        key = repr((entry.kind, level, {**entry.settings, "seed": 0}))
        if key not in self._costs:
            recipe, pack = self.recipe_of(entry), self.pack
            steps = (
                count_steps(recipe, pack, level) if level < 1 else method.evaluations(recipe, pack)
            )
            each = step_costs(recipe, self.size_of(entry), noise_level=level)
            self._costs[key] = each[np.linspace(0, len(each), steps, endpoint=False).astype(int)]
        return method.pictures(max(1, entry.pictures) + bool(entry.extra)) * self._costs[key]

    def run(self, stream: Stream, progress: Progress, first_window: int = 0) -> Stream:
        """Edit the frames, one entry of the plan after the other.

        Args:
            first_window: number of the first entry in the store and in the events.
        """
        steps = _Steps(self, progress, first_window)
        frames: list[Frame] = []
        last = inherited = outgoing = None
        edited_until, pixels, is_early = 0, 0, False
        for index, (entry, following) in enumerate(
            zip(self.plan, [*self.plan[1:], None], strict=True)
        ):
            window, ready = entry.window, iter(frames)
            if entry.predecessor is None:
                inherited, outgoing = None, inherited
            if entry.kind != "copy":
                held = HeldFrames(packs_masks=self.recipe.window.is_pipeline)
                for _ in range(max(len(window), len(frames))):
                    held.append(*(yield from take(chain(ready, stream), 1)))
                shared, stored = max(0, edited_until - window.start), steps.load(index)
                batch = WindowFrames(entry, held, shared, last, inherited, outgoing, stored)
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
                yield frames[0]  # a keyframe shows before the next one is sampled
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
            progress.sample_files += [None] if entry.rows else []
        elif entry.rows:
            finished = yield from self._sample(index, renderer, stored)
        else:
            finished = replace(renderer.finish(torch.empty(0)), losses=self._losses)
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
            history = None if running.history is None else torch.from_numpy(running.history)
            state = SamplingState(running.index, torch.from_numpy(running.x), history)
            state = state.to(self.sampler.pack.device)
            losses = running.losses
            x = state.x
            done += state.index
        before, keyframes = self._before(index)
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
            yield StepDone(
                number, done, progress.total, losses, preview, share, keyframes, in_scene
            )
            if in_scene:
                in_scene.expire()
        return x, losses

    def _before(self, index: int) -> tuple[int, tuple[int, int] | None]:
        """Return the steps of the entries before one, and its :attr:`~soundini.events.StepDone.keyframes`."""
        steps, pictures = self._totals
        counts = self.sampler.counts_keyframes and self.sampler.plan[index].kind != "texture"
        return steps[index], (max(1, pictures[index + 1]), pictures[-1]) if counts else None

    @cached_property
    def _totals(self) -> list[list[int]]:
        """The steps, and the pictures, before each entry and after the last."""
        counts = [(self.sampler.steps_of(each), each.pictures) for each in self.sampler.plan]
        return np.cumsum([(0, 0), *counts], 0).T.tolist()

    @cached_property
    def _lags(self) -> list[float]:
        """How much each count of steps overstates the work done, since some steps are quicker than others."""
        work = np.cumsum(np.concatenate([[0], *map(self.sampler.step_costs, self.sampler.plan)]))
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
