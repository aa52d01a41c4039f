"""Estimate the time and memory of sampling, and choose settings that fit into the memory.

A time is the *step costs* of ``pipeline/stages.py`` multiplied by the measured seconds per unit. The unit is one pixel's
forward and backward pass through CLIP. ``editing/cost.py`` and ``soundini doctor`` use these estimates.
"""

import math
import time
import timeit
from collections.abc import Callable, Iterator, Sequence
from dataclasses import astuple, replace
from functools import partial

import numpy as np
import torch

from soundini.base.boxes import round_side
from soundini.base.memory import FREE_FRACTION, free_bytes
from soundini.config.presets import override, setting
from soundini.config.recipe import ComputeConfig, Recipe
from soundini.events import FitStepDone, StepDone
from soundini.method.prior import Prior
from soundini.models.packs.pack import ModelPack
from soundini.models.stored import StoredResults
from soundini.rendering.compositing.stream import Frame
from soundini.sampling.methods.dispatch import method_of
from soundini.sampling.methods.method import SOUNDINI
from soundini.sampling.pipeline.config import PipelineConfig
from soundini.sampling.pipeline.footprint import Footprint, footprint
from soundini.sampling.pipeline.stages import BFLOAT16_COST, plan_stages
from soundini.sampling.pipeline.tunings import TUNINGS
from soundini.sampling.windows.plan import PlanEntry, Window, stride_at
from soundini.sampling.windows.sampler import Sampler
from soundini.sampling.windows.store import Progress
from soundini.sampling.windows.stored_sample import models_of

TIMED_SIDE = 96
"""Side of the timed images in pixels, before it is rounded up to the network's stride."""
_TIMED_FRAMES = 4
_TIMED_VIEWS = 8
_TIMED_STEPS = 2
"""Only the last step is timed. The first one warms up caches."""
_GUIDED_STEP_FACTOR = 1.35
"""Time of a guided step, relative to an unguided one."""
_TYPICAL_FRAME_RATE = 24
# Memory and time per crop pixel to prepare and composite a frame, whether or not it is sampled.
_BYTES_PER_CROP_PIXEL = 300
_COST_PER_CROP_PIXEL = 0.4


def forecast(pack: ModelPack, recipe: Recipe, frames: int) -> tuple[ComputeConfig, float]:
    """Return the compute settings that fit this machine, and the estimated seconds to sample ``frames`` square frames."""
    side = _round_up(recipe.region.size, pack.denoiser.stride)
    config = PipelineConfig.from_recipe(recipe)
    usage = footprint(pack, config, (side, side)).with_gradient_at(config.exact_gradient)
    free = FREE_FRACTION * free_bytes(pack.device)
    chosen = first_that_fits(recipe, lambda way: usage.need(way.window.frames, way.compute), free)
    if pack.samples_materials:  # one material serves all frames, and CLIP takes most of its time
        pixels = config.views.views * config.views.side_for(pack.joint) ** 2
        cost = recipe.sampling.steps * recipe.window.frames * pixels
        return chosen.compute, _GUIDED_STEP_FACTOR * _time_clip(pack) * cost
    if pack.is_slim:
        return chosen.compute, _time_clip(pack) * frames * _typical_frame_cost(pack, recipe, side)
    seconds, timed_side = time_network(pack.denoiser)
    per_frame = seconds * _GUIDED_STEP_FACTOR * (side / timed_side) ** 2 * recipe.sampling.steps
    sampled = frames / stride_at(recipe.window, _TYPICAL_FRAME_RATE)
    return chosen.compute, sampled * (per_frame + _time_autoencoder(pack.denoiser, (side, side)))


def _typical_frame_cost(pack: ModelPack, recipe: Recipe, side: int) -> float:
    """Return the step costs per video frame of a typical edit, a sea."""
    tuning, window, prior = TUNINGS["water"], recipe.window, pack.denoiser
    coarse = round_side(recipe.sampling.coarse or side, prior.stride)
    config = PipelineConfig.from_recipe(recipe)
    stages = plan_stages(prior, config, (coarse, coarse), (side, side), tuning)
    stride = stride_at(window, _TYPICAL_FRAME_RATE)
    guided = round(window.frames / tuning.guided_stride(stride / _TYPICAL_FRAME_RATE))
    total = sum(stage.step_costs(window.frames, guided, pack).sum() for stage in stages)
    return float(total) / (stride * max(1, window.frames - 1)) + _COST_PER_CROP_PIXEL * side**2


def first_that_fits(recipe: Recipe, need: Callable[[Recipe], float], budget: float) -> Recipe:
    """Return the first recipe of :func:`ways_to_compute` that needs at most ``budget`` bytes, or else the last one."""
    ways = list(ways_to_compute(recipe))
    return next((way for way in ways if need(way) <= budget), ways[-1])


def ways_to_compute(recipe: Recipe) -> Iterator[Recipe]:
    """Yield the recipe with each choice for its ``auto`` compute settings, from the fastest to the one with least memory.

    The order is: all frames in one batch; gradient checkpointing, or smaller batches; then both. With a limit in
    ``compute.memory``, shorter windows follow.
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
    for count in range(frames - 1, 1, -1) if compute.memory else ():
        window = recipe.window.model_copy(update={"frames": count})
        yield leanest.model_copy(update={"window": window})


def step_bytes(sampler: Sampler) -> Callable[[Recipe], tuple[int, int]]:
    """Return a function that maps a recipe to the bytes of a step and the number of full-size frames that a window buffers."""
    largest = max(sampler.plan, key=lambda each: math.prod(each.window.size))
    size = largest.window.size
    usage = _cached_footprint(sampler, size).with_gradient_at(sampler.gradient_share(largest))

    def need(recipe: Recipe) -> tuple[int, int]:
        sampled = min(recipe.window.frames, len(sampler.cues))
        step = usage.need(sampler.guided_of(sampled, largest.window.start), recipe.compute)
        held = min((sampled - 1) * sampler.stride + 1, len(sampler.cues))
        if recipe.samples_frames:
            unguided = usage.working * min(recipe.compute.frames_at_once or sampled, sampled)
            step = max(step, unguided, _BYTES_PER_CROP_PIXEL * held * math.prod(size))
        return step, held

    return need


def _cached_footprint(sampler: Sampler, size: tuple[int, int]) -> Footprint:
    """Measure the bytes of a step, and cache the result on disk. Measuring runs CLIP, which a cached edit need not load."""
    pack, recipe = sampler.pack, sampler.recipe
    config = PipelineConfig.from_recipe(recipe)
    count = partial(footprint, pack, config, size, recompute=recipe.compute.recomputes)
    if not (sampler.is_storable and recipe.samples_frames):
        return count()
    key = size, recipe.model_dump_json(include={"guidance"}), recipe.compute.recomputes
    counted = StoredResults(models_of(pack)).once(key, lambda: np.array(astuple(count())))
    return Footprint(*counted.tolist())


def time_sampling(sampler: Sampler, read: Callable[[range], Sequence[Frame]]) -> float:
    """Estimate the seconds of a sampler's whole plan from a few timed steps.

    Args:
        read: decodes a range of frames.
    """
    if not (entries := [each for each in sampler.plan if each.rows]):
        return 0.0
    pack, recipe, method = sampler.pack, sampler.recipe, method_of(sampler.recipe)
    if pack.is_slim and method is SOUNDINI and pack.has_looks and not sampler.terms:
        unit, fit_step = _time_clip(pack), 0.0  # CLIP takes most of the time
    else:
        unit, fit_step = _time_steps(sampler, entries[0], read)
    cost = sum(float(sampler.step_costs(each).sum()) for each in entries)
    if recipe.samples_frames:
        pixels = sum(len(each.window) * math.prod(each.window.size) for each in entries)
        cost += _COST_PER_CROP_PIXEL * pixels
    fitting = fit_step * setting(recipe, method.fit_steps) if method.fit_steps else 0
    coding = _time_autoencoder(pack.denoiser, entries[0].window.size)
    return unit * cost + sum(fitting + coding * each.pictures for each in entries)


def _time_steps(
    sampler: Sampler, entry: PlanEntry, read: Callable[[range], Sequence[Frame]]
) -> tuple[float, float]:
    """Time a few frames of an entry. Return the seconds per unit of step costs, and per fitting step of a baseline."""
    window = entry.window
    keyframes = window.sampled[: min(_TIMED_FRAMES, len(entry.rows))]
    rows = range(window.start, window.start + keyframes[-1] + 1)
    excerpt = sampler.select(list(rows))
    fit_steps = method_of(sampler.recipe).fit_steps
    steps = max(_TIMED_STEPS, sampler.recipe.sampling.steps)
    step_setting = f"{fit_steps}={_TIMED_STEPS}" if fit_steps else f"sampling.steps={steps}"
    # An unusual seed ensures that no cached sample lets the steps be skipped.
    quick = replace(
        excerpt.at_strength(np.ones_like(excerpt.cues.strength)),
        recipe=override(sampler.recipe, [step_setting, f"seed={2**62}"]),
        windows=[Window(0, 0, len(rows), window.box, window.size, keyframes)],
    )
    events = quick.run(iter(read(rows)), Progress(None, quick.steps))
    seconds, began = {StepDone: 0.0, FitStepDone: 0.0}, time.perf_counter()
    for event in events:
        if isinstance(event, StepDone | FitStepDone):
            seconds[type(event)] = time.perf_counter() - began
        if isinstance(event, StepDone) and event.step == min(_TIMED_STEPS, event.total):
            break
        began = time.perf_counter()
    unit = seconds[StepDone] and seconds[StepDone] / float(quick.step_costs(quick.plan[0])[0])
    return unit, seconds[FitStepDone]


def _time_clip(pack: ModelPack) -> float:
    """Return the seconds of one unit of step costs."""
    side = min(TIMED_SIDE, pack.joint.image_size)
    views = torch.zeros(_TIMED_VIEWS, 3, side, side, device=pack.device)
    forward = _time_fastest(lambda: pack.image_encoder.embed_images(views), runs=2)
    # A step also runs the backward pass, but its larger batches are more efficient than this one.
    seconds = 1.8 * forward / views[:, 0].numel()
    return seconds / BFLOAT16_COST if pack.rounds_guidance else seconds


@torch.no_grad()
def time_network(prior: Prior) -> tuple[float, int]:
    """Return the seconds per unguided pass of one square image through a prior, and the side of that image."""
    side = _round_up(TIMED_SIDE, prior.stride)
    x = prior.encode(torch.zeros(_TIMED_FRAMES, 3, side, side, device=prior.device))
    return _time_fastest(lambda: prior.output(x, 500), runs=3) / _TIMED_FRAMES, side


def _time_autoencoder(prior: Prior, size: tuple[int, int]) -> float:
    """Return the seconds that a latent prior needs to encode and decode a frame, extrapolated from a smaller one."""
    if not prior.is_latent:
        return 0.0
    side = prior.stride * max(1, min(size) // 2 // prior.stride)
    frame = torch.zeros(1, 3, side, side, device=prior.device)

    def code() -> torch.Tensor:
        prior.encode(frame)  # both the start image and the source are encoded
        return prior.decode(prior.encode(frame))

    return _time_fastest(code, runs=1) * math.prod(size) / side**2


@torch.no_grad()
def _time_fastest(compute: Callable[[], torch.Tensor], runs: int) -> float:
    # Reading the result waits for the device.
    return min(timeit.repeat(lambda: float(compute().sum()), repeat=runs, number=1))


def _round_up(side: int, stride: int) -> int:
    return stride * math.ceil(side / stride)
