"""The baselines as methods that edit a window."""

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.base.seeds import stable_seed
from soundini.baselines.blended_diffusion import best_of, candidate, uncoupled
from soundini.baselines.layered_atlases import (
    ClipPoints,
    FitStep,
    crop_region,
    draw_picture,
    fit_layers,
    lay_edit,
    lay_out,
)
from soundini.baselines.vqgan import OFFICIAL, WEIGHTS_FILE, load_vqgan, optimise_codes
from soundini.config.recipe import Recipe
from soundini.models.config import embedded_folder
from soundini.models.pack import VQGAN_FOLDER
from soundini.models.store import PACKS, models_folder, ready_weights
from soundini.paper.arithmetic import pick_dtype
from soundini.paper.diffusion.sampling import SamplingStep
from soundini.paper.guidance.views import AugmentConfig, affine_views, mask_region
from soundini.paper.joint.protocol import JointSpace
from soundini.paper.loop.window import WindowInputs, guidance_terms, sample_window
from soundini.paper.packs.pack import ModelPack
from soundini.sampling.textures.latent import sample_frames
from soundini.sampling.windows.method import SOUNDINI, Method


def _sample(pack: ModelPack, inputs: WindowInputs, recipe: Recipe) -> Iterator[SamplingStep]:
    """Sample frames for a baseline, by the pack's kind of prior."""
    return (sample_frames if pack.samples_materials else sample_window)(pack, inputs, recipe)


def _best_of_candidates(
    pack: ModelPack, inputs: WindowInputs, recipe: Recipe
) -> Iterator[SamplingStep]:
    return best_of(
        lambda number: _sample(pack, inputs, candidate(recipe, number)),
        lambda frames: region_similarity(pack.joint, frames, inputs.mask, inputs.sound_embeds),
        recipe.blended.candidates,
    )


def edit_through_atlases(
    pack: ModelPack, inputs: WindowInputs, recipe: Recipe
) -> Iterator[SamplingStep | FitStep]:
    """Edit one window as Text2LIVE edits a clip: through a still picture of it.

    Nothing is more coherent, since all frames share one edit. But only the scene can move: a fire is painted on, and the same
    flames follow the scene. Only the opacity of the change follows the sound over time. Every window has its own atlases, and
    their edits differ (``window.frames`` makes windows longer). What changes its look, above all water, is not reproduced well.

    The fit always runs on the CPU, so that it is the same to the bit. A window of one frame needs none.

    Yields:
        :class:`FitStep` while the layers are fitted, then :class:`SamplingStep` of the one picture; the last one's ``x``
        holds the edited frames.
    """
    if len(inputs.source) == 1:
        yield from _sample(pack, inputs, recipe)
        return
    source = inputs.source.float().cpu()
    mask = inputs.mask.float().cpu()
    points = ClipPoints(source, mask, inputs.own_pairs().to("cpu", torch.float32))
    layers = yield from fit_layers(
        points, recipe.atlases, stable_seed(recipe.seed, inputs.indices[0])
    )
    layout = lay_out(layers, points)
    audible = (inputs.strength > 0).cpu()
    crop = crop_region(layout, mask, (points.height, points.width), recipe.region.pad)
    before = draw_picture(layers, layout, mask, crop)
    still = _one_frame(inputs, before.picture.to(inputs.source), before.mask.to(inputs.mask))
    for step in _sample(pack, still, recipe):
        if step.index + 1 < step.total:
            yield step
            continue
        change = lay_edit(before, step.x.float().cpu().clamp(-1, 1), source, layout)
        change = change * mask * audible.view(-1, 1, 1, 1)
        yield replace(step, x=inputs.source + change.to(inputs.source))


def _one_frame(inputs: WindowInputs, picture: Tensor, mask: Tensor) -> WindowInputs:
    """Return a window of one picture, with the mean sound of the frames at full strength."""
    mean = (inputs.strength.to(inputs.sound_embeds)[:, None] * inputs.sound_embeds).sum(0)
    return WindowInputs(
        indices=inputs.indices[:1],
        source=picture,
        mask=mask,
        sound_embeds=F.normalize(mean, dim=0)[None],
        strength=inputs.strength.max()[None],
        pairs=inputs.own_pairs().window(0, 1),
        own_terms=inputs.own_terms,
    )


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


def optimise_window(
    pack: ModelPack, inputs: WindowInputs, recipe: Recipe
) -> Iterator[SamplingStep]:
    """Edit one window by optimising the codes of a VQGAN.

    The diffusion model only sets the device.

    Yields:
        :class:`SamplingStep` each time as many frames were evaluated as are audible.
    """
    device = inputs.source.device
    vqgan = load_vqgan(vqgan_folder(pack, recipe.vqgan.weights)).to(device)
    yield from optimise_codes(
        vqgan,
        inputs,
        lambda part: guidance_terms(pack, part, recipe),
        recipe.vqgan,
        seed=recipe.seed,
        chunk=recipe.compute.frames_at_once,
        dtype=pick_dtype(recipe.compute.dtype, device),
    )


def _through_one_picture(recipe: Recipe) -> Recipe:
    """Sample one frame at a time, with the same noise in every window. A picture serves at least two keyframes."""
    recipe = uncoupled(recipe, "shared")
    return recipe.replace(window__frames=max(2, recipe.window.frames))


BASELINES = {
    "blended-diffusion": Method(
        uncoupled,
        lambda recipe, pack: recipe.blended.candidates * SOUNDINI.evaluations(recipe, pack),
        _best_of_candidates,
    ),
    "layered-atlases": Method(
        _through_one_picture,
        SOUNDINI.evaluations,
        edit_through_atlases,
        pictures=lambda frames: min(frames, 1),
        fit_steps="atlases.steps",
    ),
    "vqgan-clip": Method(
        uncoupled,
        lambda recipe, _: recipe.vqgan.iterations,
        optimise_window,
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
