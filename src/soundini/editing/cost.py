"""Estimate the time and memory of an edit, and choose settings that fit into the memory.

A *pass* is all the work for one sound. It has a *stem* for each thing that the sound shows in turn, such as a meadow and then a
sea. Time constants are CPU seconds on a reference machine; :func:`~soundini.base.pace.slowness` scales them to this machine.
"""

import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from functools import partial

import numpy as np

from soundini.base.memory import FREE_FRACTION, free_bytes, used_bytes
from soundini.base.pace import slowness
from soundini.base.threads import thread_count
from soundini.config.parsing import parse_bytes
from soundini.config.recipe import Recipe
from soundini.editing.edit import FileEdit
from soundini.editing.overview import CODING_SECONDS
from soundini.editing.passes import Pass
from soundini.editing.request.mattes import parser_device
from soundini.errors import ConfigError, Option
from soundini.models.store import LAPTOP_PACKS
from soundini.rendering.compositing.stream import Frame
from soundini.rendering.materials.painting import PAINTING_BYTES, PAINTING_SECONDS
from soundini.scene.mattes import KEYFRAME_STEP, READ_AHEAD
from soundini.scene.objects.followed import SURVEY_SECONDS
from soundini.scene.objects.following import FOLLOWING_SECONDS, load_network

_MIB = 2**20
_FRAME_BYTES = 7.5
"""Bytes per full-resolution pixel of a buffered frame: the RGB source, its original planes, and the edited copy."""
_CODEC_FRAMES = 40
"""Number of frames that the decoder and the encoder buffer, at 1.5 bytes per pixel."""
_LIMIT_FRACTION = 0.9
"""Fraction of the limit ``compute.memory`` that an edit may use."""
_PARSING_SECONDS, _FINE_SECONDS = 0.06, 0.05
"""Time per frame for quick mattes, and the additional time for fine mattes."""
_OBJECT_SECONDS, _FALLBACK_SECONDS = 0.1, 0.08
"""Time per frame to track one object: with SAM, and with the fallback tracker."""
_SHARE_BESIDE_GPU = 0.3
"""Share of these times that remains if SAM and DINOv2 run on a GPU: that of the flow and the crops."""
_LOADING_SECONDS = 6.0
"""Time to load SAM."""
_DRAWING_SECONDS, _COMPOSITING_SECONDS = 0.05, 0.22
"""Time per megapixel to draw an effect, and to composite sampled images."""


@dataclass(frozen=True)
class Cost:
    """The expected cost of an edit.

    Args:
        seconds: wall time of drawing and sampling.
        memory: peak in MiB, of the process, or of the GPU if one is used.
        matte_seconds: additional time per frame for object tracking and fine mattes, which a quick dry run skips.
    """

    seconds: float
    memory: int
    matte_seconds: float = 0.0


def estimate(edit: FileEdit) -> Cost:
    """Estimate the time by timing a few frames, and compute the peak memory.

    All steps are assumed to be guided. Unguided steps are cheaper, so the time tends to be overestimated.
    """
    seconds = _timed_seconds(edit)
    memory = max(
        used_bytes(pass_.sampler and pass_.sampler.pack.device) + _memory_need(pass_)(pass_.recipe)
        for pass_ in edit.passes
    )
    return Cost(seconds, round(memory / _MIB), _matte_seconds(edit))


def _matte_seconds(edit: FileEdit) -> float:
    tracking = _FALLBACK_SECONDS * sum(
        pass_.mask.follows_objects for pass_ in edit.request.per_sound
    )
    if edit.followed and load_network():
        surveys = any(pass_.recipe.effect.figures == "followed" for pass_ in edit.passes)
        surveys &= not any(pass_.mask.follows_objects for pass_ in edit.request.per_sound)
        tracking = SURVEY_SECONDS if surveys else FOLLOWING_SECONDS * edit.followed
    is_fine = edit.request.recipe.mattes == "fine"
    return slowness() * _cpu_share(edit) * (tracking + is_fine * _FINE_SECONDS) / thread_count()


def _cpu_share(edit: FileEdit) -> float:
    """Return the share of the time of tracking and fine mattes that the CPU has to spend."""
    return 1.0 if parser_device(edit.request) == "cpu" else _SHARE_BESIDE_GPU


def _timed_seconds(edit: FileEdit) -> float:
    seconds = 0.0
    for pass_ in edit.stems:
        read = partial(_read, edit, pass_)
        if pass_.drawing is not None:
            seconds += _time_drawing(pass_, read) * pass_.edited_frames
        if pass_.painting is not None:
            height, width = pass_.region.frame_size
            seconds += PAINTING_SECONDS * pass_.edited_frames * height * width / 1e6
        if pass_.sampler is not None:
            from soundini.sampling.cost import time_sampling

            seconds += time_sampling(pass_.sampler, lambda frames, read=read: [*read(frames)])
    return seconds


def quick_estimate_seconds(edit: FileEdit, *, is_rough: bool = False) -> float:
    """Estimate the time of an edit cheaply, or return 0 for large models, where timing even one step may be slow.

    Args:
        is_rough: whether the edit was prepared with approximate masks, so that its objects still have to be tracked.
    """
    if edit.steps and edit.pack.name not in LAPTOP_PACKS:
        return 0.0
    megapixels = edit.info.width * edit.info.height / 1e6
    parsed = len({n for x in edit.stems for n in x.cues.frames[x.needs_mattes].tolist()})
    work = len(edit.frames) * CODING_SECONDS * megapixels
    networks = parsed * _FINE_SECONDS * (edit.request.recipe.mattes == "fine")
    networks += _OBJECT_SECONDS * (unfollowed := edit.unfollowed)
    networks += is_rough * parsed * edit.followed * FOLLOWING_SECONDS
    work += parsed * _PARSING_SECONDS + _cpu_share(edit) * networks
    work += _LOADING_SECONDS * (bool(unfollowed) + is_rough)
    for pass_ in edit.stems:
        if pass_.scene_sampler:
            work += pass_.scene_sampler.is_in_window.sum() * _COMPOSITING_SECONDS * megapixels
        elif not edit.steps:
            each = PAINTING_SECONDS * thread_count() if pass_.painting else _DRAWING_SECONDS
            work += pass_.edited_frames * each * megapixels
    return slowness() * float(work) / thread_count() + (_timed_seconds(edit) if edit.steps else 0)


def fit_to_memory(pass_: Pass) -> Pass:
    """Choose settings that fit into the memory, and replan the pass with them.

    Configurations are tried from the fastest to the most memory-saving. Settings of ``compute`` that are ``auto`` are chosen to
    fit the free memory. A limit in ``compute.memory`` also lowers ``compute.chunk``, and then shortens the windows. The chosen
    values replace ``auto`` and the limit in the recipe, so that the stored recipe gives the same bytes on any machine.

    Raises:
        ConfigError: nothing fits into ``compute.memory``.
    """
    chosen = pass_.recipe
    compute = chosen.compute
    if not compute.memory and "auto" not in (compute.chunk, compute.checkpoint, compute.offload):
        return pass_
    device = pass_.sampler and pass_.sampler.pack.device
    used = used_bytes(device)
    budget = FREE_FRACTION * free_bytes(device)
    if compute.memory:
        budget = min(budget, _LIMIT_FRACTION * parse_bytes(compute.memory) - used)
    need = _memory_need(pass_)
    if pass_.sampler is not None:
        from soundini.sampling.cost import first_that_fits

        chosen = first_that_fits(chosen, need, budget)
    if compute.memory and need(chosen) > budget:
        raise ConfigError(
            "this edit takes about {amount:.0f} MiB at the least, more than {memory}; allow more "
            "with {option}, or lower region.detail for drawing, region.size for sampling",
            amount=(used + need(chosen)) / _LIMIT_FRACTION / _MIB,
            memory=compute.memory,
            option=Option("compute.memory"),
        )
    return pass_.planned(chosen)


def _memory_need(pass_: Pass) -> Callable[[Recipe], float]:
    """Return a function that maps a recipe to the additional bytes that the pass needs with it."""
    height, width = pass_.region.frame_size
    drawing = 0 if pass_.drawing is None else pass_.drawing.bytes
    if pass_.painting is not None:
        drawing = PAINTING_BYTES * height * width

    def with_frames(working: int, frames: int) -> float:
        frames += pass_.sampler.frames_beside if pass_.sampler else 0
        buffered = _FRAME_BYTES * max(frames, READ_AHEAD * bool(drawing)) + 1.5 * _CODEC_FRAMES
        return max(working, drawing) + height * width * buffered

    if pass_.sampler is None:
        return lambda _: with_frames(0, 0)
    from soundini.sampling.cost import step_bytes

    steps = [step_bytes(each.sampler) for each in pass_.stems if each.sampler]
    if pass_.sampler.pack.device.type != "cpu":
        return lambda recipe: max(step(recipe)[0] for step in steps)
    return lambda recipe: max(with_frames(*step(recipe)) for step in steps)


def _read(edit: FileEdit, pass_: Pass, frames: range) -> Iterator[Frame]:
    """Decode some frames, and return an iterator that computes their mattes lazily."""
    rows = np.searchsorted(edit.frames, pass_.cues.frames[frames]).tolist()
    excerpt = replace(edit, passes=(pass_,)).cut(rows, neighbours=False)
    (excerpt_pass,) = excerpt.passes
    inputs = excerpt_pass.seen(
        [frame.rgb for frame in excerpt.sources()], np.ones(len(frames), bool)
    )
    return (frame for frame in excerpt_pass.frames(inputs) if isinstance(frame, Frame))


def _time_drawing(pass_: Pass, read: Callable[[range], Iterator[Frame]]) -> float:
    """Time the drawing of one frame, after a warm-up."""
    assert pass_.drawing is not None
    start = next(i for i, box in enumerate(pass_.region.bounds) if box is not None)
    timed = range(start, min(len(pass_.cues), start + KEYFRAME_STEP))
    frames = read(timed)
    cues = replace(pass_.cues[list(timed)], strength=np.ones(len(timed), np.float32))
    list(pass_.drawing.run(read(timed[:1]), cues[:1]))
    began = time.perf_counter()
    list(pass_.drawing.run(frames, cues))
    return (time.perf_counter() - began) / len(timed)
