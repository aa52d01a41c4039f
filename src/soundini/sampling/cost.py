"""Estimate the time and memory of sampling, and choose settings that fit into the memory."""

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
from soundini.sampling.pipeline.stages import plan_stages
from soundini.sampling.pipeline.temporal import guided_stride
from soundini.sampling.pipeline.tunings import TUNINGS
from soundini.sampling.windows.plan import PlanEntry, Window, stride_at
from soundini.sampling.windows.sampler import Sampler
from soundini.sampling.windows.step_costs import ROUNDED_COST, pipeline_step_costs
from soundini.sampling.windows.store import Progress
from soundini.sampling.windows.stored_sample import models_of

TIMED_FRAMES = 4
"""The most frames that a step is timed on."""
_TIMED_STEPS = 2
"""The first step also warms up caches. The second one counts."""
_GUIDANCE = 1.35
"""Time of a guided step, in steps without guidance."""
TIMED_SIDE = 96
"""Side of the timed pictures in pixels, before it is rounded up to the network's stride."""
_TIMED_RUNS = 3
_TIMED_VIEWS = 8
_USUAL_RATE = 24
_FRAME_BYTES, _FRAME_COST = 300, 0.4
"""What the pipeline takes to prepare and composite any frame, for a pixel of its crop: bytes, and units of step costs."""


def forecast(pack: ModelPack, recipe: Recipe, frames: int) -> tuple[ComputeConfig, float]:
    """Return how a pack computes on this machine, and the seconds for some square frames."""
    side = -(-recipe.region.size // pack.denoiser.stride) * pack.denoiser.stride
    config = PipelineConfig.from_recipe(recipe)
    taken = footprint(pack, config, (side, side)).with_gradient_at(config.exact_gradient)
    free = FREE_FRACTION * free_bytes(pack.device)
    chosen = first_that_fits(recipe, lambda way: taken.need(way.window.frames, way.compute), free)
    if pack.samples_materials:  # one material serves all frames
        return chosen.compute, _time_views(pack, recipe) * recipe.sampling.steps
    if pack.is_slim:
        return chosen.compute, _time_clip(pack) * _pipeline_cost(pack, recipe, frames, side)
    seconds, timed_side = time_network(pack.denoiser)
    each = seconds * _GUIDANCE * (side / timed_side) ** 2 * recipe.sampling.steps
    sampled = frames / stride_at(recipe.window, _USUAL_RATE)
    return chosen.compute, sampled * (each + time_coding(pack.denoiser, (side, side)))


def _pipeline_cost(pack: ModelPack, recipe: Recipe, frames: int, side: int) -> float:
    """Return the step costs of a sea in some frames of a film at :data:`_USUAL_RATE`."""
    tuning, window, prior = TUNINGS["water"], recipe.window, pack.denoiser
    coarse = round_side(recipe.sampling.coarse or side, prior.stride)
    config = PipelineConfig.from_recipe(recipe)
    stages = plan_stages(prior, config, (coarse, coarse), (side, side), tuning)
    stride = stride_at(window, _USUAL_RATE)
    guided = round(window.frames / guided_stride(tuning, stride / _USUAL_RATE))
    each = sum(pipeline_step_costs(stage, window.frames, guided, pack).sum() for stage in stages)
    return frames * (float(each) / (stride * max(1, window.frames - 1)) + _FRAME_COST * side**2)


def _time_views(pack: ModelPack, recipe: Recipe) -> float:
    """Return the seconds of a step whose cost is the image encoder's."""
    augment = recipe.guidance.augment
    side = min(augment.size or pack.joint.image_size, pack.joint.image_size)
    views = torch.zeros(augment.views * recipe.window.frames, 3, side, side, device=pack.device)
    began = time.perf_counter()
    with torch.enable_grad():
        (gradient,) = torch.autograd.grad(
            pack.image_encoder.embed_images(views.requires_grad_()).sum(), views
        )
    float(gradient.sum())  # reading the result waits for the device
    return _GUIDANCE * (time.perf_counter() - began)


def first_that_fits(recipe: Recipe, need: Callable[[Recipe], float], budget: float) -> Recipe:
    """Return the fastest way to compute within the budget, or the leanest of all."""
    ways = list(ways_to_compute(recipe))
    return next((way for way in ways if need(way) <= budget), ways[-1])


def ways_to_compute(recipe: Recipe) -> Iterator[Recipe]:
    """Yield the recipe with its open settings chosen, from the fastest way to the leanest.

    All frames pass the network at once; then they pass in chunks, or activations are computed twice; then both. With a limit
    in ``compute.memory``, windows become shorter after that.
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
    """Return a function that counts, for some settings, the bytes of a step and the native frames that its window holds."""
    largest = max(sampler.plan, key=lambda each: math.prod(each.window.size))
    size = largest.window.size
    taken = _footprint_of(sampler, size).with_gradient_at(sampler.gradient_share(largest))

    def need(recipe: Recipe) -> tuple[int, int]:
        together = min(recipe.window.frames, len(sampler.cues))
        step = taken.need(sampler.guided_of(together, largest.window.start), recipe.compute)
        native = min((together - 1) * sampler.stride + 1, len(sampler.cues))
        if recipe.samples_frames:
            unguided = taken.working * min(recipe.compute.frames_at_once or together, together)
            step = max(step, unguided, _FRAME_BYTES * native * math.prod(size))
        return step, native

    return need


def _footprint_of(sampler: Sampler, size: tuple[int, int]) -> Footprint:
    """Count the bytes of a step, or read them from the store. Counting runs CLIP, which stored samples do not need."""
    pack, recipe = sampler.pack, sampler.recipe
    config = PipelineConfig.from_recipe(recipe)
    count = partial(footprint, pack, config, size, recompute=recipe.compute.recomputes)
    if not (sampler.is_storable and recipe.samples_frames):
        return count()
    key = size, recipe.model_dump_json(include={"guidance"}), recipe.compute.recomputes
    counted = StoredResults(models_of(pack)).once(key, lambda: np.array(astuple(count())))
    return Footprint(*counted.tolist())


def time_sampling(sampler: Sampler, read: Callable[[range], Sequence[Frame]]) -> float:
    """Return the seconds that sampling takes, and fits before it, from a few timed steps.

    Args:
        read: returns some of the frames.
    """
    if not (sampled := [each for each in sampler.plan if each.rows]):
        return 0.0
    is_slim = sampler.pack.is_slim and method_of(sampler.recipe) is SOUNDINI
    if is_slim and sampler.pack.has_looks and not sampler.terms:  # CLIP takes most of the time
        unit, fit_step = _time_clip(sampler.pack), 0.0
    else:
        unit, fit_step = _time_steps(sampler, sampled[0], read)
    fitted = method_of(sampler.recipe).fit_steps
    fit = fit_step * setting(sampler.recipe, fitted) if fitted else 0
    coding = time_coding(sampler.pack.denoiser, sampled[0].window.size)
    pixels = sum(len(k.window) * math.prod(k.window.size) for k in sampled)
    around = unit * _FRAME_COST * pixels if sampler.recipe.samples_frames else 0
    return around + sum(
        unit * float(sampler.step_costs(k).sum()) + coding * k.pictures + fit for k in sampled
    )


@torch.no_grad()
def _time_clip(pack: ModelPack) -> float:
    """Return the seconds of one unit of step costs: a pixel that passes CLIP forwards and backwards."""
    side = min(TIMED_SIDE, pack.joint.image_size)
    views = torch.zeros(_TIMED_VIEWS, 3, side, side, device=pack.device)
    durations = timeit.repeat(
        lambda: float(pack.image_encoder.embed_images(views).sum()), repeat=_TIMED_STEPS, number=1
    )
    # The larger batches of a step are more efficient than this one.
    seconds = 1.8 * min(durations) / views[:, 0].numel()
    return seconds / ROUNDED_COST if pack.rounds_guidance else seconds


def _time_steps(
    sampler: Sampler, first: PlanEntry, read: Callable[[range], Sequence[Frame]]
) -> tuple[float, float]:
    """Time a few frames of an entry. Return the seconds of one unit of its step costs, and those of a step of the fit."""
    window = first.window
    keyframes = window.sampled[: min(TIMED_FRAMES, len(first.rows))]
    timed = range(window.start, window.start + keyframes[-1] + 1)
    few = sampler.select(list(timed))
    fitted = method_of(sampler.recipe).fit_steps
    steps = max(_TIMED_STEPS, sampler.recipe.sampling.steps)
    shorter = f"{fitted}={_TIMED_STEPS}" if fitted else f"sampling.steps={steps}"
    # With a seed of its own, the store has no result that would save the steps.
    quick = replace(
        few.at_strength(np.ones_like(few.cues.strength)),
        recipe=override(sampler.recipe, [shorter, f"seed={2**62}"]),
        windows=[Window(0, 0, len(timed), window.box, window.size, keyframes)],
    )
    events = quick.run(iter(read(timed)), Progress(None, quick.steps))
    step = 0.0
    fit_step = 0.0
    began = time.perf_counter()
    for event in events:
        spent = time.perf_counter() - began
        if isinstance(event, FitStepDone):
            fit_step = spent
        elif isinstance(event, StepDone):
            step = spent
            if event.step == min(_TIMED_STEPS, event.total):
                break
        began = time.perf_counter()
    return step and step / float(quick.step_costs(quick.plan[0])[0]), fit_step


def time_network(denoiser: Prior) -> tuple[float, int]:
    """Time the network without guidance, which adds about a third.

    Returns:
        Seconds per picture in the fastest of three runs, and the side of the square pictures in pixels.
    """
    side = -(-TIMED_SIDE // denoiser.stride) * denoiser.stride
    frames = torch.zeros(TIMED_FRAMES, 3, side, side, device=denoiser.device)
    durations = []
    with torch.no_grad():
        frames = denoiser.encode(frames)
        for _ in range(_TIMED_RUNS):
            start = time.perf_counter()
            float(denoiser.output(frames, 500).sum())  # reading the result waits for the device
            durations.append(time.perf_counter() - start)
    return min(durations) / TIMED_FRAMES, side


@torch.no_grad()
def time_coding(prior: Prior, size: tuple[int, int]) -> float:
    """Return the seconds that encoding and decoding add to a frame of that height and width, from a smaller one."""
    if not prior.is_latent:
        return 0.0
    side = prior.stride * max(1, min(size) // 2 // prior.stride)
    frame = torch.zeros(1, 3, side, side, device=prior.device)
    began = time.perf_counter()
    prior.encode(frame)  # the start is encoded beside the source
    float(prior.decode(prior.encode(frame)).sum())
    return (time.perf_counter() - began) * size[0] * size[1] / side**2
