"""The baselines as methods that edit a window."""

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
from soundini.models.joint.protocol import JointSpace
from soundini.models.pack import VQGAN_FOLDER
from soundini.models.packs.pack import ModelPack
from soundini.models.store import PACKS, models_folder, ready_weights
from soundini.models.vqgan import OFFICIAL, WEIGHTS_FILE, load_vqgan
from soundini.sampling.methods.blended_diffusion import best_of, uncoupled
from soundini.sampling.methods.layered_atlases import (
    ClipPoints,
    FitStep,
    crop_region,
    draw_picture,
    fit_layers,
    lay_edit,
    lay_out,
)
from soundini.sampling.methods.method import Loop, Method
from soundini.sampling.methods.vqgan_clip import optimise_codes
from soundini.sampling.pipeline.inputs import describe_window
from soundini.sampling.pipeline.seam import Seam
from soundini.sampling.pipeline.start import Start
from soundini.sampling.pipeline.timeline import Timeline


def _best_of_candidates(loop: Loop, recipe: Recipe, _: object) -> Iterator[SamplingStep]:
    joint, z, m = loop.pipe.pack.joint, loop.start.timeline.targets, binary(loop.start.matte)

    def sample(number: int) -> Iterator[SamplingStep]:
        return replace(loop, seed=stable_seed(loop.seed, number) if number else loop.seed).run()

    def score(frames: Tensor) -> Tensor:
        return region_similarity(joint, frames, resized(m, (frames.shape[2], frames.shape[3])), z)

    return best_of(sample, score, recipe.blended.candidates)


def edit_through_atlases(loop: Loop, recipe: Recipe, _: object) -> Iterator[SamplingStep | FitStep]:
    """Edit one window as Text2LIVE edits a clip: through a still picture of it.

    Nothing is more coherent, since all frames share one edit. But only the scene can move: a fire is painted on, and the same
    flames follow the scene. Only the opacity of the change follows the sound over time. Every window has its own atlases, and
    their edits differ (``window.frames`` makes windows longer). What changes its look, above all water, is not reproduced well.

    The fit always runs on the CPU, so that it is the same to the bit. A window of one frame needs none, nor does one that
    the edit does not cover yet.

    Yields:
        :class:`FitStep` while the layers are fitted, then :class:`SamplingStep` of the one picture; the last one's ``x``
        holds the edited frames.
    """
    start, device = loop.start, loop.pipe.device
    if len(start.source) == 1 or not start.matte.any():
        yield from loop.run()
        return
    frames, mask = start.frames.float().cpu(), binary(start.matte).float().cpu()
    pairs = estimate_pairs(start.source, loop.pipe.pack.flow).to("cpu", torch.float32)
    points, seed = (
        ClipPoints(frames, mask, pairs),
        stable_seed(loop.seed, int(start.timeline.frames[0])),
    )
    layers = yield from fit_layers(points, recipe.atlases.steps, seed)
    layout = lay_out(layers, points)
    crop = crop_region(layout, mask, (points.height, points.width), recipe.region.pad)
    before = draw_picture(layers, layout, mask, crop)
    picture = before.picture.to(device)
    still = Start(picture, picture, before.mask.to(device), _as_one_frame(start.timeline))
    for step in replace(loop, start=still, motion=None, seam=Seam()).run():
        if step.index + 1 < step.total:
            yield step
            continue
        edited = resized(step.x.float().cpu().clamp(-1, 1), still.size)
        change = mask * lay_edit(before, edited, frames, layout)
        yield replace(step, x=start.frames + change.to(start.frames))


def _as_one_frame(timeline: Timeline) -> Timeline:
    """Return one frame with the mean target. Without its number, it gets the same noise in every window."""
    target = F.normalize(timeline.targets.mean(0, keepdim=True))
    return replace(timeline.select([0]), frames=np.zeros(1, int), targets=target)


def vqgan_folder(pack: ModelPack, weights: str = "auto") -> Path:
    """Return the folder of the VQGAN for a pack.

    Args:
        weights: ``embedded``, the name of an official VQGAN, or ``auto``. ``auto`` is the pack's own VQGAN. For packs of the
            paper it is an imported official one, preferably that with 16384 codes. The last resort is the embedded one.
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


def optimise_window(loop: Loop, recipe: Recipe, _: object) -> Iterator[SamplingStep]:
    """Edit one window by optimising the codes of a VQGAN against the loop's losses. The diffusion model only sets the device."""
    pipe, start, config = loop.pipe, loop.start, loop.stages[0].config
    m, z = binary(start.matte), start.timeline.targets

    def loss_of(row: int) -> Loss:
        rows = slice(row, row + 1)
        usual = pipe.prepare_loss(start.source[rows], m[rows], z[rows], config)
        own = make_terms(loop.terms, lambda: describe_window(start.select([row]), pipe.pack))

        def total_loss(context: GuidanceContext) -> tuple[Tensor, dict[str, Tensor]]:
            (loss, losses), (own_loss, own_losses) = usual(context), weighted_sum(own, context)
            return loss + own_loss, losses | own_losses

        return total_loss

    vqgan = load_vqgan(vqgan_folder(pipe.pack, recipe.vqgan.weights)).to(pipe.device)
    seeds = [stable_seed(loop.seed, frame) for frame in start.timeline.frames.tolist()]
    dtype = pick_dtype(recipe.compute.dtype, pipe.device)
    return optimise_codes(vqgan, start.frames, m, loss_of, seeds, recipe.vqgan.iterations, dtype)


METHODS = {
    "blended-diffusion": Method(
        _best_of_candidates,
        uncoupled,
        costs=lambda costs, recipe: np.tile(costs, recipe.blended.candidates),
    ),
    "layered-atlases": Method(
        edit_through_atlases,
        uncoupled,
        pictures=lambda frames: min(frames, 1),
        fit_steps="atlases.steps",
    ),
    "vqgan-clip": Method(
        optimise_window,
        uncoupled,
        costs=lambda costs, recipe: np.full(recipe.vqgan.iterations, costs.max()),
        weights=lambda pack, recipe: vqgan_weights(pack, recipe.vqgan.weights),
    ),
}
"""By the names that ``Recipe.method`` takes."""


@torch.no_grad()
def region_similarity(
    joint: JointSpace, frames: Tensor, mask: Tensor, sound_embeds: Tensor
) -> Tensor:
    """Compute the cosine between each frame's region and sound, ``[T]``."""
    plain = AugmentConfig(views=1)
    region = mask_region(mask)
    views = affine_views(frames * mask, region, joint.image_size, plain, torch.Generator())
    return (joint.embed_images(views[0]) * sound_embeds).sum(-1)
