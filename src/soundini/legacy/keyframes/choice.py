"""Choose the rules, the targets and the kinds of entry of an edit by keyframes."""

from collections.abc import Callable, Sequence
from typing import Any

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.config.recipe import Recipe
from soundini.cues.sheet import Cues
from soundini.hearing.triggers import Trigger
from soundini.legacy.keyframes.canvases import PlateRenderer, TileRenderer
from soundini.legacy.keyframes.chain import KeyframeSampler, Planner
from soundini.legacy.keyframes.filling import filling_planner
from soundini.legacy.keyframes.fires import ExplosionRenderer, FireRenderer
from soundini.legacy.keyframes.planner import (
    choose_needs,
    frame_settings,
    plan_keyframes,
    split_windows,
)
from soundini.legacy.keyframes.regions import RegionRenderer
from soundini.paper.joint.looks import Looks
from soundini.paper.joint.palette import Palette
from soundini.paper.packs.pack import ModelPack
from soundini.paper.pipeline.targets import (
    as_targets,
    choose_looks,
    embed_moments,
    embed_passages,
)
from soundini.placement.placement import Placements
from soundini.sampling.windows.plan import Kind
from soundini.sampling.windows.scene_sampler import choose_compositor, is_overlaid
from soundini.soundtrack.align import AlignedSound
from soundini.soundtrack.dynamics import Dynamics, last_heard, striking_effects
from soundini.soundtrack.hearing import SoundTrack

RENDERERS = {
    "frame": RegionRenderer,
    "tile": TileRenderer,
    "plate": PlateRenderer,
    "fire": FireRenderer,
    "explosion": ExplosionRenderer,
}
PLANNER = Planner(choose_needs, split_windows, plan_keyframes, frame_settings, RENDERERS)

_LOUD = ("intense, dramatic and powerful", "a huge bright burst", "a dazzling flash")
_QUIET = ("faint, calm and gentle", "a tiny dim trace", "quiet and subdued")
_SWING = 0.3
"""Distance by which a target moves towards the first of these at a hit, and towards the second as its sound dies away."""


def plan_chain(
    track: SoundTrack,
    placements: Placements,
    driver: AlignedSound,
    write_cues: Callable[[Sequence[Trigger]], Cues],
    *,
    pack: ModelPack,
    recipe: Recipe,
    cues: Cues,
    **common: Any,
) -> KeyframeSampler:
    words, has_terms = recipe.guidance.words, bool(common["terms"])
    planner = _choose_planner(recipe)
    needs, shown = planner.needs(pack, recipe, has_terms), choose_looks(track, pack, words)
    # Tiles and plates outlast a pause, which is no other sound.
    heard = last_heard(cues.strength) if needs & {"tile", "plate"} else np.arange(len(cues))
    embeds = (embed_moments if planner.follows_moments else embed_passages)(track, pack, words)[
        heard
    ]
    ages, shots = None, [*map(placements.of_frame, cues.frames.tolist())]
    if effects := striking_effects(shown[heard]):
        cues = write_cues(effects)
        ages = cues.ages
    speed = recipe.sampling.drift.speed
    dynamics = Dynamics.of(shown, heard, driver, cues.edges, cues.strength, ages, speed)
    overlaid = [x.is_a(is_overlaid) for x in shots]
    steady = as_targets(pack, embeds, dynamics.look)
    return KeyframeSampler(
        planner=planner,
        entry_kinds=[
            _as_needed(x, needs)
            for x in map(choose_compositor, dynamics.look, shots, overlaid, strict=True)
        ],
        overlaid=np.array(overlaid),
        pack=pack,
        recipe=recipe,
        cues=cues,
        embeds=_by_intensity(pack.looks, steady, dynamics) if pack.has_looks else steady,
        steady=steady,
        dynamics=dynamics,
        label="" if words else shown[heard].main_look(cues.strength),
        palette=Palette.of(pack.looks, embeds)
        if pack.has_looks
        else Palette.plain(dynamics.look.tolist()),
        needs=needs,
        placements=placements,
        **common,
    )


def _as_needed(kind: Kind, needs: frozenset[str]) -> Kind:
    """Keep a compositor only for a weak prior, which can make neither the perspective of a surface nor the outline of a fire."""
    if kind == "surface":
        return "tile" if "tile" in needs else "frame"
    return kind if "plate" in needs else "frame"


def _choose_planner(recipe: Recipe) -> Planner:
    is_filled_baseline = recipe.region.fill is True and recipe.method not in ("auto", "soundini")
    return filling_planner(PLANNER) if is_filled_baseline else PLANNER


def _by_intensity(looks: Looks, targets: Tensor, dynamics: Dynamics) -> Tensor:
    """Move targets ``[T, D]`` towards a faint picture in silence, and towards a violent one at a hit."""
    intensity = dynamics.level * (1 + dynamics.is_hit) - 1
    louder = looks.direction(_LOUD, _QUIET)
    return F.normalize(targets + _SWING * torch.tensor(intensity).float()[:, None] * louder)
