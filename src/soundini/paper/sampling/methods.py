"""The table of methods: the paper's, and baselines on the same models."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.config.recipe import Recipe
from soundini.paper.arithmetic import pick_dtype
from soundini.paper.baselines.blended_diffusion import best_of, candidate, uncoupled
from soundini.paper.baselines.layered_atlases import (
    ClipPoints,
    FitStep,
    crop_region,
    draw_picture,
    fit_layers,
    lay_edit,
    lay_out,
)
from soundini.paper.baselines.vqgan import CodedFrames, load_vqgan, optimise_codes
from soundini.paper.diffusion.noise import stable_seed
from soundini.paper.diffusion.sampling import SamplingState, SamplingStep
from soundini.paper.guidance.compose import WeightedTerm
from soundini.paper.guidance.terms import region_similarity
from soundini.paper.packs.loading import vqgan_folder, vqgan_weights
from soundini.paper.packs.pack import ModelPack, paints
from soundini.paper.sampling.latent import sample_frames
from soundini.paper.sampling.window import (
    WindowInputs,
    count_steps,
    guidance_terms,
    sample_window,
    sampling_plan,
    starts_at_drawing,
)


@dataclass(frozen=True)
class Method:
    """A way to edit a window.

    Args:
        settings: changes a recipe to suit the method.
        evaluations: returns the network evaluations of a window, each over all the pictures that are sampled for it.
        edit: edits a window, given the models, the window and the recipe, and the state where it resumes; the last step's
            ``x`` holds the edited frames.
        pictures: returns the number of pictures that are sampled for a window, from its audible frames.
        fit_steps: the setting with the number of steps of a fit before sampling; empty without a fit.
        weights: returns weight files in addition to the pack's, by name.
        resumes: whether it can resume from a state in the middle of a window.
    """

    settings: Callable[[Recipe], Recipe]
    evaluations: Callable[[Recipe, ModelPack], int]
    edit: Callable[..., Iterator[SamplingStep | FitStep]]
    pictures: Callable[[int], int] = lambda frames: frames
    fit_steps: str = ""
    weights: Callable[[ModelPack, Recipe], dict[str, Path]] = lambda pack, recipe: {}
    resumes: bool = False


def applied(recipe: Recipe) -> Recipe:
    """Return a recipe with the changes that its method makes."""
    method = "soundini" if recipe.method == "auto" else recipe.method
    return METHODS[method].settings(recipe.replace(method=method))


def refines(pack: ModelPack, recipe: Recipe) -> bool:
    """Return whether effects are to be drawn into the frames before they are sampled."""
    return starts_at_drawing(pack, applied(recipe))


def extra_weights(pack: ModelPack, recipe: Recipe) -> dict[str, Path]:
    """Return the weight files that sampling reads in addition to the pack's, by name."""
    files = METHODS[recipe.method].weights(pack, recipe) if recipe.method in METHODS else {}
    if recipe.guidance.gradient == "secondary" and pack.secondary_file is not None:
        files["secondary"] = pack.secondary_file
    return files


def edit_window(
    pack: ModelPack, inputs: WindowInputs, recipe: Recipe, state: SamplingState | None = None
) -> Iterator[SamplingStep | FitStep]:
    """Edit one window by the recipe's method. The last step's ``x`` holds the edited frames."""
    method = METHODS[recipe.method]
    return method.edit(pack, inputs, recipe, *([state] if method.resumes else []))


def _sample(pack: ModelPack, inputs: WindowInputs, recipe: Recipe) -> Iterator[SamplingStep]:
    """Sample frames for a baseline, by the pack's kind of prior."""
    return (sample_frames if paints(pack) else sample_window)(pack, inputs, recipe)


def _sampled(recipe: Recipe, pack: ModelPack) -> int:
    return len(sampling_plan(recipe, pack)) if paints(pack) else count_steps(recipe, pack)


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
        motion=None if inputs.motion is None else inputs.motion.of(slice(0, 1)),
        own_terms=inputs.own_terms,
    )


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

    def terms(rows: Tensor) -> Sequence[WeightedTerm]:
        here = rows.to(device)
        part = replace(
            inputs,
            indices=tuple(inputs.indices[int(row)] for row in rows),
            source=inputs.source[here],
            mask=inputs.mask[here],
            sound_embeds=inputs.sound_embeds[here],
            strength=inputs.strength[here],
            focus=None if inputs.focus is None else inputs.focus[here],
        )
        return guidance_terms(pack, part, recipe)

    frames = CodedFrames(inputs.indices, inputs.source, inputs.mask, inputs.strength, inputs.anchor)
    yield from optimise_codes(
        vqgan,
        frames,
        terms,
        recipe.vqgan,
        seed=recipe.seed,
        chunk=recipe.compute.frames_at_once,
        dtype=pick_dtype(recipe.compute.dtype, device),
    )


def _through_one_picture(recipe: Recipe) -> Recipe:
    """Sample one frame at a time, with the same noise in every window. A picture serves at least two keyframes."""
    recipe = uncoupled(recipe, "shared")
    return recipe.replace(window__frames=max(2, recipe.window.frames))


METHODS = {
    "soundini": Method(lambda recipe: recipe, _sampled, sample_window, resumes=True),
    "blended-diffusion": Method(
        uncoupled,
        lambda recipe, pack: recipe.blended.candidates * _sampled(recipe, pack),
        _best_of_candidates,
    ),
    "layered-atlases": Method(
        _through_one_picture,
        _sampled,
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
"""By the names that ``Recipe.method`` takes for sampling."""
