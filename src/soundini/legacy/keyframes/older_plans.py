"""Plan a chain as the recipes and jobs of releases 0.9 to 0.13 do (``effect.look`` 2 to 4).

With 2, a surface fills its box in the frame. With 3, it has a tile with any prior, and every keyframe of a fire is a plate. Up to
4, hits are not those of the drawn effects. Windows are planned and composited as they were, so that finished ones still fit.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from functools import partial

import numpy as np
import torch

from soundini.base.boxes import MAX_ASPECT
from soundini.compositing.layers import CuedFrame, lay_over
from soundini.compositing.sites import char_ground
from soundini.compositing.sprites import Sprite, SpriteCompositor
from soundini.compositing.stream import Frame
from soundini.config.recipe import EffectConfig, Recipe
from soundini.hearing.looks import lies, stands
from soundini.hearing.table import Look
from soundini.kit.layout import Spot
from soundini.legacy.keyframes.blending import Blend, Overlay
from soundini.legacy.keyframes.canvases import (
    TileRenderer,
    continue_canvas,
    morph_canvas,
    plate_inputs,
)
from soundini.legacy.keyframes.chain import KeyframeSampler, Planner
from soundini.legacy.keyframes.clouds import SampledCloud, cloud_size, draw_cloud
from soundini.legacy.keyframes.filling import TIGHT_ASPECT, Filling, filling_settings
from soundini.legacy.keyframes.fires import Cutouts
from soundini.legacy.keyframes.flames import LICKING, SampledFlames
from soundini.legacy.keyframes.planner import (
    PLATE_START,
    add_common_settings,
    frame_settings,
    plan_keyframes,
    split_windows,
    start_finer,
)
from soundini.legacy.keyframes.plates import Eddies, key_black, overexpose
from soundini.legacy.keyframes.regions import RegionRenderer, choose_blend
from soundini.legacy.keyframes.warm_start import DETAIL_NOISE
from soundini.paper.flow.pairs import FlowPairs
from soundini.paper.loop.stages import FULL_NOISE
from soundini.paper.loop.window import WindowInputs
from soundini.paper.packs.pack import ModelPack
from soundini.sampling.windows.plan import SHAPE_NOISE, PlanEntry, Window
from soundini.sampling.windows.rendering import composite_layer
from soundini.sampling.windows.sampler import Renderer, WindowFrames
from soundini.sampling.windows.store import FinishedWindow

COOLED = 0.1
"""Share of smoke that an explosion gains, for which its shapes are resampled."""


def earlier_planner(today: Planner, effect: EffectConfig) -> Planner:
    if effect.has("fires_in_frame"):
        return replace(today, imitates_effects=False)
    renderers = {
        "frame": partial(
            RegionRenderer, choose=_choose_blend, fade_with_loudness=effect.has("tiles")
        ),
        "tile": TileRenderer,
        "plate": _ShownPlate,
    }
    return Planner(
        _choose_needs,
        _split,
        _plan,
        _frame_settings,
        renderers,
        uses_grid=False,
        follows_moments=False,
        imitates_effects=False,
    )


def _choose_needs(pack: ModelPack, recipe: Recipe, has_terms: bool) -> frozenset[str]:
    needs = {"tile"} if pack.denoiser.is_latent else {"tile", "plate", "tint", "embers"}
    is_own = recipe.method in ("auto", "soundini") and recipe.effect.has("tiles")
    if not (is_own and pack.has_looks) or recipe.region.fill is False:
        needs -= {"tile", "plate"}
    return frozenset(needs if pack.has_looks else needs - {"embers"})


def _fills(chain: KeyframeSampler, looks: Iterable[Look]) -> bool:
    if (fill := chain.recipe.region.fill) != "auto":
        return fill
    return not (chain.placements.region.is_object or any(map(stands, looks)))


def _split(chain: KeyframeSampler) -> list[Window]:
    if chain.recipe.effect.has("tiles") and chain.pack.denoiser.is_latent:
        return split_windows(chain)
    aspect = TIGHT_ASPECT if _fills(chain, chain.dynamics.look) else MAX_ASPECT
    return split_windows(chain, aspect)


def _plan(chain: KeyframeSampler) -> list[PlanEntry]:
    plan: list[PlanEntry] = []
    for each in plan_keyframes(chain):
        if each.is_draft:
            continue
        if each.kind in ("fire", "explosion"):
            each = add_common_settings(chain, _as_plate(chain, each))
        plan.append(each if each.predecessor is None else replace(each, predecessor=len(plan) - 1))
    return start_finer(chain.recipe, plan) if _fills(chain, chain.dynamics.look) else plan


def _as_plate(chain: KeyframeSampler, keyframe: PlanEntry) -> PlanEntry:
    is_fire, depth = keyframe.kind == "fire", keyframe.depth - 1
    plate = replace(
        keyframe,
        kind="plate",
        predecessor=keyframe.predecessor if depth else None,
        depth=depth,
        target="steady" if is_fire else "cooling",
    )
    if not (depth and chain.is_warm):
        start = min(chain.recipe.sampling.start, PLATE_START)
        return replace(plate, noise_level=FULL_NOISE, settings={"sampling__start": start})
    first, last = chain.dynamics.smoke[[plate.window.start, plate.window.stop - 1]]
    level = SHAPE_NOISE if is_fire or abs(last - first) >= COOLED else DETAIL_NOISE
    return replace(plate, noise_level=level, settings={})


def _frame_settings(chain: KeyframeSampler, keyframe: PlanEntry) -> dict[str, float]:
    is_overlay = chain.is_overlay(keyframe) and chain.recipe.region.fill is not True
    fills = not is_overlay and _fills(chain, [chain.dynamics.look[keyframe.window.stop - 1]])
    return (filling_settings if fills else frame_settings)(chain, keyframe)


def _choose_blend(chain: KeyframeSampler, frame: Frame, look: Look) -> Blend:
    usual = choose_blend(chain, frame, look)
    if isinstance(usual, Overlay) and chain.recipe.region.fill is not True:
        return replace(usual, tints=not stands(look))
    return Filling(lies(look)) if _fills(chain, [look]) else usual


@dataclass(frozen=True)
class _ShownPlate(Renderer):
    """Renders a plate whose copies are composited as they are."""

    chain: KeyframeSampler
    batch: WindowFrames

    def prepare(self) -> WindowInputs:
        keyframe, plates = self.batch.entry, self.batch.inherit(Cutouts)
        inputs = plate_inputs(self.chain, keyframe)
        inputs = replace(inputs, pairs=FlowPairs.still(0 * inputs.pairs.visible_fwd))
        if plates is not None:
            inputs = continue_canvas(keyframe, inputs, plates.plate, plates.last)
        return inputs

    def composite(self, finished: FinishedWindow) -> tuple[Iterator[Frame], Cutouts]:
        chain, batch, window = self.chain, self.batch, self.batch.window
        sampled = torch.from_numpy(finished.result).float().to(chain.pack.device)
        element, hits = _FlameCopies(), []
        if batch.entry.target == "cooling":
            element = _CloudCopies()
            hits = np.flatnonzero(chain.dynamics.is_hit[window.start : window.stop]).tolist()
        first = sampled[:1]
        plates = batch.inherit(Cutouts) or Cutouts(SpriteCompositor(element, 1), first, first)
        pictures, plates.last = morph_canvas(chain, batch.entry, plates.last, sampled, hits)
        return composite_layer(chain, batch, plates, pictures), plates


class _CloudCopies(SampledCloud):
    def layer(self, at: CuedFrame, sprite: Sprite, picture: np.ndarray) -> np.ndarray:
        layer = np.zeros((*at.scene.size, 4), np.float32)
        return draw_cloud(layer, at, sprite, picture, sprite.spot_at(at), cloud_size(at, sprite))


class _FlameCopies(SampledFlames):
    def layer(self, at: CuedFrame, sprite: Sprite, picture: np.ndarray) -> np.ndarray:
        layer, spot = np.zeros((*at.scene.size, 4), np.float32), sprite.spot_at(at)
        layer[..., 3] = char_ground(at.scene, spot, sprite.size)
        plate = key_black(overexpose(picture, 1.15))
        count = 1 + min(round(1.8 * spot.width / spot.height), 8)
        for number, along in enumerate(np.linspace(-1, 1, count + 2)[1:-1].tolist()):
            height = (
                1.3 * spot.height * sprite.size * (1 - 0.6 * along**2) * (1 - 0.25 * (number % 2))
            )
            column = spot.column + along * spot.width / 2 * sprite.size**0.5
            width = min(0.9 * height, 1.3 * spot.width * sprite.size) * (-1) ** number
            placed = Spot(spot.row + 0.05 * height, column, height, width)
            lay_over(
                layer, plate, placed, Eddies(at.seed + number, LICKING * at.seconds, 0.18), 0.6
            )
        return sprite.opacity * layer
