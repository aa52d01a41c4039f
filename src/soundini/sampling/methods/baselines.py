"""Run the three baselines of the paper on a window: Blended Diffusion, Neural Layered Atlases and VQGAN+CLIP.

Each algorithm has its own file. This file gives them the start images, the targets and the losses of the paper's loop.
"""

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.base.seeds import stable_seed
from soundini.config.recipe import Recipe
from soundini.method.context import GuidanceContext, Loss
from soundini.method.filters import resized
from soundini.method.flow import estimate_pairs
from soundini.method.step import SamplingStep
from soundini.method.terms import make_terms, weighted_sum
from soundini.method.views import AugmentConfig, affine_views, mask_region
from soundini.models.arithmetic import pick_dtype
from soundini.models.config import embedded_folder
from soundini.models.geometry import binary
from soundini.models.pack import VQGAN_FOLDER
from soundini.models.packs.pack import ModelPack
from soundini.models.store import PACKS, models_folder, ready_weights
from soundini.models.vqgan import OFFICIAL, WEIGHTS_FILE, load_vqgan
from soundini.sampling.methods.blended_diffusion import best_of, uncoupled
from soundini.sampling.methods.layered_atlases import (
    ClipPoints,
    crop_region,
    draw_still,
    fit_layers,
    lay_out,
    map_edit_back,
)
from soundini.sampling.methods.method import FitStep, Loop, Method
from soundini.sampling.methods.vqgan_clip import optimise_codes
from soundini.sampling.pipeline.inputs import describe_window
from soundini.sampling.pipeline.seam import Seam
from soundini.sampling.pipeline.start import Start
from soundini.sampling.pipeline.timeline import Timeline


def _sample_candidates(loop: Loop, recipe: Recipe, _: object) -> Iterator[SamplingStep]:
    joint, targets = loop.pipe.pack.joint, loop.start.timeline.targets

    def sample(number: int) -> Iterator[SamplingStep]:
        return replace(loop, seed=stable_seed(loop.seed, number) if number else loop.seed).run()

    @torch.no_grad()
    def score(frames: Tensor) -> Tensor:
        """Compute the cosine similarity between the embeddings of each frame's region and of its sound."""
        mask = resized(binary(loop.start.matte), (frames.shape[2], frames.shape[3]))
        plain = joint.image_size, AugmentConfig(views=1), torch.Generator()
        (views,) = affine_views(frames * mask, mask_region(mask), *plain)
        return (joint.embed_images(views) * targets).sum(-1)

    return best_of(sample, score, recipe.blended.candidates)


def _edit_atlases(loop: Loop, recipe: Recipe, _: object) -> Iterator[SamplingStep | FitStep]:
    """Edit one window as Text2LIVE edits a clip: fit atlases to it, edit one still image of them, and map that back.

    The result is fully coherent, since all frames share one edit. But only the scene moves: flames are painted on, and stay
    frozen. Every window has its own atlases, so the edit changes between windows (``window.frames`` makes them longer).

    The fit always runs on the CPU, so that it is bit-exact. It is skipped for a window with a single frame, or with an
    empty matte.
    """
    start, device = loop.start, loop.pipe.device
    if len(start.source) == 1 or not start.matte.any():
        yield from loop.run()
        return
    frames, mask = start.frames.float().cpu(), binary(start.matte).float().cpu()
    points = ClipPoints(frames, mask, estimate_pairs(start.source, loop.pipe.pack.flow))
    seed = stable_seed(loop.seed, int(start.timeline.frames[0]))
    layers = yield from fit_layers(points, recipe.atlases.steps, seed)
    layout = lay_out(layers, points)
    crop = crop_region(layout, mask, (points.height, points.width), recipe.region.pad)
    image, image_mask = draw_still(layers, layout, mask, crop)
    source = image.to(device)
    still = Start(source, source, image_mask.to(device), _as_one_frame(start.timeline))
    for step in replace(loop, start=still, motion=None, seam=Seam()).run():
        if step.index + 1 == step.total:
            edited = resized(step.x.float().cpu().clamp(-1, 1), still.size)
            change = mask * map_edit_back(image, edited, crop, frames, layout)
            step = replace(step, x=start.frames + change.to(start.frames))
        yield step


def _as_one_frame(timeline: Timeline) -> Timeline:
    """Return a one-frame timeline with the mean target. Its frame number is 0, so every window gets the same noise."""
    target = F.normalize(timeline.targets.mean(0, keepdim=True))
    return replace(timeline.select([0]), frames=np.zeros(1, int), targets=target)


def vqgan_folder(pack: ModelPack, weights: str = "auto") -> Path:
    """Return the folder of the VQGAN for a pack.

    Args:
        weights: ``embedded``, the name of an official VQGAN, or ``auto``. ``auto`` tries the pack's own VQGAN; then, for the
            paper's packs, an imported official one, preferably with 16384 codes; and falls back to the embedded one.
    """
    if weights in OFFICIAL:
        return ready_weights(weights).parent
    if weights == "auto":
        candidates = [] if pack.folder is None else [pack.folder / VQGAN_FOLDER]
        if pack.name in PACKS:
            candidates += [models_folder() / name for name in reversed(OFFICIAL)]
        for folder in candidates:
            if (folder / WEIGHTS_FILE).is_file():
                return folder
    return embedded_folder() / VQGAN_FOLDER


def vqgan_weights(pack: ModelPack, weights: str = "auto") -> dict[str, Path]:
    """Return the VQGAN's weight file by its folder's name, see :func:`vqgan_folder`."""
    folder = vqgan_folder(pack, weights)
    return {folder.name: folder / WEIGHTS_FILE}


def _optimise_vqgan(loop: Loop, recipe: Recipe, _: object) -> Iterator[SamplingStep]:
    """Edit one window by optimising the codes of a VQGAN against the loop's losses. The diffusion model only sets the device."""
    pipe, start, config = loop.pipe, loop.start, loop.stages[0].config
    m, z = binary(start.matte), start.timeline.targets

    def loss_of(row: int) -> Loss:
        rows = slice(row, row + 1)
        usual = pipe.prepare_loss(start.source[rows], m[rows], z[rows], config)
        terms = make_terms(loop.terms, lambda: describe_window(start.select([row]), pipe.pack))

        def total_loss(context: GuidanceContext) -> tuple[Tensor, dict[str, Tensor]]:
            (loss, losses), (user_loss, user_losses) = usual(context), weighted_sum(terms, context)
            return loss + user_loss, losses | user_losses

        return total_loss

    vqgan = load_vqgan(vqgan_folder(pipe.pack, recipe.vqgan.weights)).to(pipe.device)
    seeds = [stable_seed(loop.seed, frame) for frame in start.timeline.frames.tolist()]
    dtype = pick_dtype(recipe.compute.dtype, pipe.device)
    return optimise_codes(vqgan, start.frames, m, loss_of, seeds, recipe.vqgan.iterations, dtype)


METHODS = {
    "blended-diffusion": Method(
        _sample_candidates,
        uncoupled,
        costs=lambda costs, recipe: np.tile(costs, recipe.blended.candidates),
    ),
    "layered-atlases": Method(
        _edit_atlases,
        uncoupled,
        images=lambda frames: min(frames, 1),
        fit_steps="atlases.steps",
    ),
    "vqgan-clip": Method(
        _optimise_vqgan,
        uncoupled,
        costs=lambda costs, recipe: np.full(recipe.vqgan.iterations, costs.max()),
        weights=lambda pack, recipe: vqgan_weights(pack, recipe.vqgan.weights),
    ),
}
"""The baselines, keyed by the values of ``Recipe.method``."""
