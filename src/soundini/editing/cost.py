"""Estimate the time and memory of an edit, and choose settings that fit into the memory."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from contextlib import closing
from dataclasses import dataclass, replace

import torch

from soundini.config.presets import override, setting
from soundini.config.recipe import ComputeConfig, Recipe
from soundini.config.written import parse_bytes
from soundini.diffusion.timing import time_network
from soundini.editing.drawn import drawing_bytes
from soundini.editing.edit import FileEdit
from soundini.editing.footprint import footprint
from soundini.editing.methods import METHODS, draws_effects, evaluations, is_painted
from soundini.editing.plan import Window
from soundini.errors import ConfigError, Option
from soundini.events import FitStepDone, StepDone
from soundini.memory import free_bytes, used_bytes
from soundini.packs.pack import ModelPack

_CPU = torch.device("cpu")
_MIB = 2**20
_TIMED_FRAMES = 4
"""Frames that drawing is timed on, and the most that a sampling step is timed on."""
_TIMED_STEPS = 2
"""The first step also warms up caches. The second one counts."""
_FRAME_BYTES = 7.5
"""Bytes that a native pixel takes while its window is edited: the source, its original samples, and the edit."""
_CODEC_FRAMES = 40
"""Frames that the decoder and the encoder hold, at 1.5 bytes a pixel."""
_FREE_SHARE = 0.85
"""Share of the free memory that is used: allocators leave gaps, and libraries need room."""
_LIMIT_SHARE = 0.9
"""Share of ``compute.memory`` that is used."""
_PAINTING_BYTES = 260
_PAINTING_STEPS = 0.15e-6
"""Bytes that a pixel takes while it is painted, and its time in sampling steps."""
_GUIDANCE = 1.35
"""Time of a guided step, in steps without guidance."""


@dataclass(frozen=True)
class Cost:
    """The expected cost of an edit.

    Args:
        evaluations: passes of one frame through the network.
        seconds: wall time of drawing and sampling.
        memory: peak in MiB, of the process, or of the GPU if one is used.
    """

    evaluations: int
    seconds: float
    memory: int


def estimate(edit: FileEdit) -> Cost:
    """Estimate the time from a few frames, and count the memory.

    The time holds for guided steps. Unguided ones are cheaper, so it is rather too high.
    """
    if edit.also:
        costs = [estimate(alone) for alone in edit.each]
        return Cost(
            evaluations=sum(cost.evaluations for cost in costs),
            seconds=sum(cost.seconds for cost in costs),
            memory=max(cost.memory for cost in costs),
        )
    seconds = 0.0
    if draws_effects(edit.pack, edit.recipe):
        seconds = _time_drawing(edit) * sum(map(len, filter(edit.is_edited, edit.windows)))
    if METHODS[edit.recipe.method].samples:
        seconds += _time_sampling(edit)
    needed = used_bytes(_device_of(edit)) + _memory_need(edit)(edit.recipe)
    return Cost(edit.evaluations, seconds, round(needed / _MIB))


def forecast(pack: ModelPack, recipe: Recipe, frames: int) -> tuple[ComputeConfig, float]:
    """Return how a pack computes on this machine, and the seconds for some square frames."""
    side = -(-recipe.region.size // pack.denoiser.stride) * pack.denoiser.stride
    taken = footprint(pack, recipe, (side, side))
    exact = recipe.guidance.gradient == "exact"
    free = _FREE_SHARE * free_bytes(next(pack.denoiser.parameters()).device)
    chosen = _first_that_fits(
        recipe, lambda way: taken.need(way.window.frames, way.compute, exact=exact), free
    )
    if is_painted(pack, recipe):  # one material serves all frames
        return chosen.compute, _time_views(pack, recipe) * evaluations(recipe, pack)
    seconds, timed_side = time_network(pack.denoiser)
    window = recipe.window
    overlapped = frames * window.frames / (window.frames - window.overlap)
    scale = _GUIDANCE * (side / timed_side) ** 2
    return chosen.compute, seconds * scale * evaluations(recipe, pack) * overlapped


def _time_views(pack: ModelPack, recipe: Recipe) -> float:
    """Return the seconds of a step whose cost is the image encoder's."""
    augment = recipe.guidance.augment
    side = min(augment.size or pack.joint.image_size, pack.joint.image_size)
    device = next(pack.denoiser.parameters()).device
    views = torch.zeros(augment.views * recipe.window.frames, 3, side, side, device=device)
    began = time.perf_counter()
    with torch.enable_grad():
        (gradient,) = torch.autograd.grad(
            pack.joint.embed_images(views.requires_grad_()).sum(), views
        )
    float(gradient.sum())  # reading the result waits for the device
    return _GUIDANCE * (time.perf_counter() - began)


def fit_to_memory(edit: FileEdit) -> FileEdit:
    """Choose settings that fit into the memory, and plan the edit by them.

    The ways to compute are tried from the fastest to the leanest. Settings of ``compute`` that are ``auto`` are chosen for the
    free memory. A limit in ``compute.memory`` also lowers ``compute.chunk``, and then makes windows shorter. The choice takes
    the place of ``auto`` and of the limit in the recipe, so that the same recipe gives the same bytes on any machine.

    Raises:
        ConfigError: nothing fits into ``compute.memory``.
    """
    recipe = edit.recipe
    compute = recipe.compute
    if not compute.memory and "auto" not in (compute.chunk, compute.checkpoint, compute.offload):
        return edit
    device = _device_of(edit)
    budget = _FREE_SHARE * free_bytes(device)
    need = _memory_need(edit)
    if compute.memory:
        used = used_bytes(device)
        budget = min(budget, _LIMIT_SHARE * parse_bytes(compute.memory) - used)
    chosen = _first_that_fits(recipe, need, budget)
    if compute.memory and need(chosen) > budget:
        raise ConfigError(
            "this edit takes about {amount:.0f} MiB at the least, more than {memory}; allow more "
            "with {option}, or lower region.size",
            amount=(used + need(chosen)) / _LIMIT_SHARE / _MIB,
            memory=compute.memory,
            option=Option("compute.memory"),
        )
    return edit.planned(chosen)


def _first_that_fits(recipe: Recipe, need: Callable[[Recipe], float], budget: float) -> Recipe:
    """Return the fastest way to compute within the budget, or the leanest of all."""
    ways = list(ways_to_compute(recipe))
    return next((way for way in ways if need(way) <= budget), ways[-1])


def ways_to_compute(recipe: Recipe) -> Iterator[Recipe]:
    """Yield the recipe with its open settings chosen, from the fastest way to the leanest.

    All frames pass the network at once; then they pass in chunks, or activations are computed twice; then both. docs/bench.md
    measures them. With a limit in ``compute.memory``, windows become shorter after that.
    """
    compute = recipe.compute
    frames = recipe.window.frames
    chunks = [compute.chunk]
    if compute.chunk == "auto" or compute.memory:
        widest = min(compute.chunk or frames, frames) if compute.chunk != "auto" else frames
        chunks = [0 if widest == frames else widest, *range(widest - 1, 0, -1)]
    checkpoints = [False, True] if compute.checkpoint == "auto" else [compute.checkpoint]
    offloads = [False, True] if compute.offload == "auto" else [compute.offload]
    layouts = [(chunks[0], checkpoint) for checkpoint in checkpoints]
    layouts += [(chunk, checkpoint) for checkpoint in checkpoints for chunk in chunks[1:]]
    leanest = recipe
    for chunk, checkpoint in layouts:
        for offload in offloads:
            update = {"chunk": chunk, "checkpoint": checkpoint, "offload": offload, "memory": ""}
            leanest = recipe.model_copy(update={"compute": compute.model_copy(update=update)})
            yield leanest
    shortest = max(1, 2 * recipe.window.overlap)
    for count in range(frames - 1, shortest - 1, -1) if compute.memory else ():
        window = recipe.window.model_copy(update={"frames": count})
        yield leanest.model_copy(update={"window": window})


def _device_of(edit: FileEdit) -> torch.device:
    """Return the device whose memory limits an edit."""
    pack = edit.pack
    return next(pack.denoiser.parameters()).device if isinstance(pack, ModelPack) else _CPU


def _memory_need(edit: FileEdit) -> Callable[[Recipe], float]:
    """Return a function that counts the additional bytes of an edit with some settings."""
    pack = edit.pack
    on_cpu = _device_of(edit).type == "cpu"
    frame_size = (edit.info.height, edit.info.width)
    pixels = frame_size[0] * frame_size[1]
    box = next(window.box for window in edit.windows if window.box is not None)
    drawing = 0
    if draws_effects(pack, edit.recipe):
        drawing = drawing_bytes(edit.recipe, box, frame_size)
    frame_bytes = _FRAME_BYTES
    if is_painted(pack, edit.recipe):
        drawing = _PAINTING_BYTES * pixels
        frame_bytes += 4  # its own mask
    taken = None
    if isinstance(pack, ModelPack) and METHODS[edit.recipe.method].samples:
        taken = footprint(pack, edit.recipe, edit.windows[0].size)

    def need(recipe: Recipe) -> float:
        window = METHODS[recipe.method].settings(recipe).window
        together = min(window.frames, len(edit.frames))
        exact = recipe.guidance.gradient == "exact"
        step = 0 if taken is None else taken.need(together, recipe.compute, exact=exact)
        if not on_cpu:
            return step
        after_last = 1 if window.overlap else window.stride
        native = min((together - 1) * window.stride + after_last, len(edit.frames))
        held = pixels * (frame_bytes * native + 1.5 * _CODEC_FRAMES)
        return held + max(step, drawing)

    return need


def _time_drawing(edit: FileEdit) -> float:
    """Return the seconds that it takes to draw the effects into a frame."""
    window = next(window for window in edit.windows if window.box is not None)
    stop = min(window.stop, window.start + _TIMED_FRAMES)
    cut = edit.cut(range(window.start, stop))
    with closing(cut):
        loud = replace(cut.track, strength=torch.ones_like(cut.track.strength))
        drawn = replace(cut, track=loud).planned(cut.recipe.replace(method="drawn"))
        frames = [frame.rgb for frame in cut.sources()]
        began = time.perf_counter()
        for _ in drawn.run(frames):
            pass
    return (time.perf_counter() - began) / len(frames)


def _time_sampling(edit: FileEdit) -> float:
    """Return the seconds that sampling takes, and fits before it."""
    method = METHODS[edit.recipe.method]
    count = min(_TIMED_FRAMES, max(len(window.sampled) for window in edit.windows))
    step, fit_step = _time_steps(edit, count)
    fits = setting(edit.recipe, method.fit_steps) if method.fit_steps else 0
    fits *= sum(heard > 0 for heard in edit.sampled_counts)
    seconds = edit.evaluations * step / method.pictures(count) + fits * fit_step
    if is_painted(edit.pack, edit.recipe):
        frames = sum(map(len, filter(edit.is_edited, edit.windows)))
        seconds += _PAINTING_STEPS * step * frames * edit.info.height * edit.info.width
    return seconds


def _time_steps(edit: FileEdit, count: int) -> tuple[float, float]:
    """Time a step of the first ``count`` sampled frames, and a step of the fit, in seconds."""
    window = next(w for w in edit.windows if w.box is not None)
    keyframes = window.sampled[:count]
    cut = edit.cut(range(window.start, window.start + keyframes[-1] + 1), neighbours=False)
    fitted = METHODS[edit.recipe.method].fit_steps
    steps = max(_TIMED_STEPS, edit.recipe.sampling.steps)  # the first one also draws the effects
    few = [f"{fitted}={_TIMED_STEPS}"] if fitted else [f"sampling.steps={steps}"]
    recipe = override(edit.recipe, few)
    together = Window(0, 0, len(cut.frames), window.box, window.size, keyframes)
    loud = replace(cut.track, strength=torch.ones_like(cut.track.strength))
    quick = replace(cut, recipe=recipe, windows=(together,), track=loud)
    frames = [frame.rgb for frame in quick.sources()]
    done = 0
    step = 0.0
    fit_step = 0.0
    try:
        began = time.perf_counter()
        for event in quick.run(frames):
            spent = time.perf_counter() - began
            if isinstance(event, FitStepDone):
                fit_step = spent
            elif isinstance(event, StepDone):
                done = done + 1
                step = spent
                if done == min(_TIMED_STEPS, event.total):
                    break
            began = time.perf_counter()
    finally:
        cut.close()
    return step, fit_step
