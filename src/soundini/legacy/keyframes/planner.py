"""Plan a chain: which keyframes are sampled, from what, and with which settings.

:func:`split_windows` says where the keyframes lie, and :func:`plan_keyframes` returns the plan.
Nothing here reads a picture or runs a network.
"""

import math
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from itertools import pairwise

import numpy as np

from soundini.base.boxes import MAX_ASPECT
from soundini.base.seeds import stable_seed
from soundini.config.recipe import MAX_GUIDANCE, Recipe, WindowConfig
from soundini.hearing.looks import is_water, lies, stands
from soundini.hearing.table import MOTIONS
from soundini.legacy.keyframes.blending import surface_guidance
from soundini.legacy.keyframes.chain import CALM_WATER, KeyframeSampler
from soundini.legacy.keyframes.warm_start import DETAIL_NOISE, choose_noise_levels
from soundini.paper.joint.looks import BOLT
from soundini.paper.loop.stages import FULL_NOISE
from soundini.paper.packs.pack import ModelPack
from soundini.sampling.windows.plan import (
    SHAPE_NOISE,
    Kind,
    PlanEntry,
    Span,
    Window,
    place_keyframes,
    plan_windows,
    spread_keyframes,
)

MISSED = 0.3
"""Share of a peak of the strength below which a keyframe shows nothing of it."""
TILE_STRIDE = 2
"""Factor on ``window.stride`` if there are only tiles. Their keyframes have no motion to keep up with."""
FINER = 1.625
"""Factor on ``sampling.coarse`` if there are only surfaces. A surface has many small shapes, where a fire has one large one."""
LATENT_ASPECT = 1.5
"""Largest ratio of the sides of any box for Stable Diffusion, which repeats its motifs in a longer one."""
PLATE_SIZE = 0.55
PLATE_STEPS = 0.64
"""Factors on the side and the steps of the plate. Its detail would be sampled anew in the frame."""
PLATE_START = 0.82
"""Noise level from which a plate is sampled. It starts as a spot of the target's colour, or the fire would be a small one."""
UNCONDITIONAL = {"sampling__see": False}
"""Settings for what replaces its source. Without a source to copy, the prior makes what it has learned from photographs."""
FLAME_GUIDANCE = 1.7
FIREBALL_GUIDANCE = 1.33
"""Factors on the guidance of flames and of an explosion's plate, which would otherwise be a flat orange."""
FLAME_NOISE = 0.42
"""Noise level from which flames are sampled. Only the finest stage runs, because a coarser one melts their tongues."""
EXPLOSION_NOISE = 0.4
"""Noise level from which an explosion is sampled, in one stage. A coarser one scatters blobs around it."""
EXPLOSION_GUIDANCE = 0.7
"""Factor on its guidance, which is then as gentle as that of the finest stage."""
_SURF = tuple(MOTIONS[name] for name in ("surge", "flow", "fall"))
LATENT_OVERLAY = 0.75
"""Noise level from which Stable Diffusion edits a figure or a whole frame at most, so that their shapes stay."""


def choose_needs(pack: ModelPack, recipe: Recipe, has_terms: bool) -> frozenset[str]:
    """Choose the help that a prior gets. A user's own loss has to see the video as it is."""
    needs = pack.denoiser.needs - ({"tile", "tint"} if has_terms else set())
    if recipe.region.fill is False or recipe.method not in ("auto", "soundini"):
        return needs - {"tile", "plate"}
    if not recipe.window.warm:
        needs -= {"plate"}
    return needs | {"tile"} if recipe.region.fill is True else needs


def split_windows(chain: KeyframeSampler, aspect: float | None = None) -> list[Window]:
    """Put a keyframe at both ends of each shot, at its hits, and evenly between, at most ``window.stride`` frames apart.

    Tiles and fires get none at hits, because the compositor makes them follow the loudness.

    Args:
        aspect: largest ratio of a box's sides; None for what suits the prior.
    """
    config, shots, prior = chain.recipe.window, chain.cues.shot_borders, chain.pack.denoiser
    if chain.has_only_tiles:
        config = config.model_copy(update={"stride": TILE_STRIDE * config.stride})
    if chain.has_only_tiles:
        spans = at_intervals(shots, config.stride)
    else:
        is_hit = chain.dynamics.is_hit & np.isin(chain.entry_kinds, ("frame", "explosion"))
        spans = at_hits(shots, np.flatnonzero(is_hit).tolist(), config)
    spans = with_passages(spans, chain.dynamics.level * [box is not None for box in chain.bounds])
    return plan_windows(
        one_by_one(spans) if chain.is_warm else spans,
        chain.bounds,
        chain.frame_size,
        chain.recipe.region.replace(spread=False),
        prior.stride,
        by_area=True,
        aspect=aspect or (LATENT_ASPECT if prior.is_latent else MAX_ASPECT),
    )


def plan_keyframes(chain: KeyframeSampler) -> list[PlanEntry]:
    """Return the plan: an entry for each window, and a plate before the first of each fire or explosion."""
    dynamics, height = chain.dynamics, chain.frame_size[0]
    levels = choose_noise_levels(chain.windows, dynamics, chain.bounds, chain.cues.camera, height)
    plan: list[PlanEntry] = []
    for window, level in zip(chain.windows, levels, strict=True):
        kind = chain.entry_kinds[window.stop - 1]
        loudness = chain.cues.strength if kind == "frame" else dynamics.held
        if window.box is None or not loudness[window.start : window.stop].any():
            plan.append(PlanEntry(window))
        elif kind == "frame":
            plan.append(_plan_frame(chain, window, plan, level if chain.is_warm else FULL_NOISE))
        elif kind == "tile":
            plan.append(_plan_tile(chain, _link_layer(chain, window, kind, plan), plan))
        else:
            keyframe = _link_layer(chain, window, kind, plan)
            if keyframe.predecessor is None:
                plan.append(_plan_plate(chain.recipe, keyframe))
                keyframe = replace(keyframe, predecessor=len(plan) - 1, depth=1)
            plan.append(_plan_in_crop(chain, keyframe))
    are_surfaces = not (chain.placements.region.is_object or any(map(stands, dynamics.look)))
    if "tile" in chain.needs and (chain.recipe.region.fill is True or are_surfaces):
        plan = start_finer(chain.recipe, plan)
    return [add_common_settings(chain, each) for each in plan]


def _overlapping(window: Window, plan: list[PlanEntry]) -> PlanEntry | None:
    """Return the last entry if it ends on the first frame of a window. At a cut it does not."""
    return plan[-1] if plan and plan[-1].window.stop > window.start else None


def _plan_frame(
    chain: KeyframeSampler, window: Window, plan: list[PlanEntry], noise_level: float
) -> PlanEntry:
    """Plan a keyframe that is sampled in the box around its region."""
    rows, predecessor = window.sampled_rows, None
    if (before := _overlapping(window, plan)) and before.kind == "frame":
        rows, predecessor = rows[1:], len(plan) - 1
    audible = int(np.count_nonzero(chain.dynamics.level[rows]))
    return PlanEntry(window, "frame", rows, audible, predecessor, noise_level=noise_level)


def frame_settings(chain: KeyframeSampler, keyframe: PlanEntry) -> dict[str, float]:
    starts_anew = keyframe.noise_level >= FULL_NOISE
    if chain.pack.denoiser.is_latent and starts_anew and chain.is_overlay(keyframe):
        return {"sampling__start": min(chain.recipe.sampling.start, LATENT_OVERLAY)}
    return {}


def _link_layer(
    chain: KeyframeSampler, window: Window, kind: Kind, plan: list[PlanEntry]
) -> PlanEntry:
    """Choose the rows and the predecessor of a tile, a fire or an explosion. A cut, a silence or another sound ends a chain."""
    held, looks = chain.dynamics.held, chain.dynamics.look
    before = _overlapping(window, plan)
    rows = [row for row in window.sampled_rows[bool(before) :] if held[row]]
    is_same_sound = held[window.start] and looks[window.start].kind == looks[window.stop - 1].kind
    if before and before.kind == kind and is_same_sound:
        rows = rows if _needs_new_picture(chain, window) else []
        return PlanEntry(window, kind, rows, len(rows), len(plan) - 1, before.depth + 1)
    rows = rows or [window.start + int(held[window.start : window.stop].argmax())]
    return PlanEntry(window, kind, rows, len(rows), fades_in=bool(before and before.is_layer))


def _needs_new_picture(chain: KeyframeSampler, window: Window) -> bool:
    """Return whether a window shows something that changes by itself. Stones and flowers would only shimmer."""
    is_off_grid = len(window) <= TILE_STRIDE * chain.recipe.window.stride
    if chain.has_only_tiles and is_off_grid:
        return False
    look = chain.dynamics.look[window.stop - 1]
    return is_water(look) or stands(look) or look.motion is MOTIONS["drift"] or not chain.is_warm


def _plan_tile(chain: KeyframeSampler, keyframe: PlanEntry, plan: list[PlanEntry]) -> PlanEntry:
    """Plan a surface. Its first tile comes with calm water or a bolt, and later ones only resample its detail."""
    recipe, is_first = chain.recipe, keyframe.predecessor is None
    row = (keyframe if is_first else plan[-keyframe.depth]).window.stop - 1
    look, is_storm = chain.dynamics.look[row], chain.dynamics.look[row].treatment == "thunderstorm"
    settings = {
        **UNCONDITIONAL,
        "guidance__strength": surface_guidance(recipe, on_ground=lies(look)),
    }
    keyframe = replace(keyframe, target="clouds" if is_storm else "steady")
    if chain.is_warm and not is_first:
        return replace(keyframe, noise_level=DETAIL_NOISE, settings=settings)
    if is_storm:
        settings["sampling__start"] = min(recipe.sampling.start, PLATE_START)
    if is_first and (is_storm or (is_water(look) and look.motion in _SURF)):
        keyframe = replace(keyframe, extra=BOLT if is_storm else CALM_WATER)
        # The extra picture is no later frame, and memory was planned without it.
        settings |= {"guidance__lambda_directional": 0, "compute__chunk": 1}
    return replace(keyframe, settings=settings)


def _plan_plate(recipe: Recipe, first: PlanEntry) -> PlanEntry:
    """Plan the small picture on black from which the keyframes of a fire or an explosion are drafted."""
    factor = FIREBALL_GUIDANCE if first.kind == "explosion" else FLAME_GUIDANCE
    settings = {
        **UNCONDITIONAL,
        "guidance__strength": min(factor * recipe.guidance.strength, MAX_GUIDANCE),
        "region__size": max(32, round(PLATE_SIZE * recipe.region.size)),
        "sampling__steps": math.ceil(PLATE_STEPS * recipe.sampling.steps),
        "sampling__start": min(recipe.sampling.start, PLATE_START),
    }
    # After a cut an explosion may begin in smoke, but its plate also serves the next hit.
    target = "fireball" if first.kind == "explosion" else "steady"
    return replace(first, kind="plate", target=target, settings=settings, is_draft=True)


def _plan_in_crop(chain: KeyframeSampler, keyframe: PlanEntry) -> PlanEntry:
    """Plan a keyframe of a fire or an explosion, with enough noise to resample its draft and too little to move it."""
    recipe = chain.recipe
    if keyframe.kind == "fire":
        noise_level = SHAPE_NOISE if chain.terms else FLAME_NOISE  # a user's loss needs more room
        settings = {
            **UNCONDITIONAL,
            "guidance__strength": min(FLAME_GUIDANCE * recipe.guidance.strength, MAX_GUIDANCE),
        }
        return replace(keyframe, noise_level=noise_level, settings=settings)
    settings = {
        "sampling__coarse": 0,
        **UNCONDITIONAL,
        "guidance__strength": EXPLOSION_GUIDANCE * recipe.guidance.strength,
    }
    return replace(keyframe, noise_level=EXPLOSION_NOISE, target="cooling", settings=settings)


def start_finer(recipe: Recipe, plan: list[PlanEntry]) -> list[PlanEntry]:
    """Enlarge the first stage of each entry by :data:`FINER`."""
    coarse = min(round(FINER * recipe.sampling.coarse), recipe.region.size)
    return [replace(each, settings={**each.settings, "sampling__coarse": coarse}) for each in plan]


def add_common_settings(chain: KeyframeSampler, keyframe: PlanEntry) -> PlanEntry:
    recipe, settings = chain.recipe, {**keyframe.settings, "guidance__text": ""}
    if recipe.guidance.words:  # they are in the targets, so their weight is that of L_SG
        settings["guidance__lambda_sound"] = recipe.guidance.lambda_text
    if keyframe.noise_level < FULL_NOISE:  # or the same noise would burn itself in
        frame = int(chain.cues.frames[keyframe.window.start])
        number = keyframe.depth if keyframe.is_layer else frame
        settings["seed"] = stable_seed(recipe.seed, number) % 2**63
    return replace(keyframe, settings=settings)


def at_hits(borders: Sequence[int], hits: Sequence[int], config: WindowConfig) -> Iterator[Span]:
    """Yield windows that cross no cut, with a keyframe at each hit and as few as possible between."""
    gaps = max(1, config.frames - 1)
    for first, stop in pairwise(borders):
        places = spread_keyframes(first, stop, hits, config.stride)
        for i in range(0, max(1, len(places) - 1), gaps):
            keyframes = places[i : i + gaps + 1]
            yield keyframes[0], keyframes[-1] + 1, keyframes


def at_intervals(borders: Sequence[int], stride: int) -> Iterator[Span]:
    """Yield each shot with every ``stride``-th of its frames, and the last."""
    for first, stop in pairwise(borders):
        yield first, stop, [first + i for i in place_keyframes(stop - first, stride)]


def with_passages(spans: Iterable[Span], strength: np.ndarray) -> Iterator[Span]:
    """Add a keyframe at the peak of whatever is heard between two keyframes that show nothing of it."""
    for start, stop, keyframes in spans:
        peaks = []
        for a, b in pairwise(keyframes):
            peak = a + int(strength[a : b + 1].argmax())
            if max(strength[a], strength[b]) < MISSED * strength[peak]:
                peaks.append(peak)
        yield start, stop, sorted([*keyframes, *peaks])


def one_by_one(spans: Iterable[Span]) -> Iterator[Span]:
    """Split windows that share keyframes, so that each has one new keyframe."""
    last = None
    for start, _, keyframes in spans:
        if start != last:
            yield start, start + 1, [start]
        yield from ((a, b + 1, [a, b]) for a, b in pairwise(keyframes))
        last = keyframes[-1]
