"""Sample one window of frames by guided diffusion, with any sampler and prior. Tensors in, events out."""

from collections import deque
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import nullcontext, suppress
from dataclasses import dataclass, field, replace

import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.base.seeds import stable_seed
from soundini.config.recipe import Recipe
from soundini.paper.diffusion.noise import FrameNoise
from soundini.paper.diffusion.prior import Prior, RefusedError
from soundini.paper.diffusion.sampling import SamplingState, SamplingStep, sample
from soundini.paper.diffusion.schedule import CLEAN, NoiseSchedule, Transition, plan_transitions
from soundini.paper.diffusion.transfer import send
from soundini.paper.flow.pairs import FlowPairs, carry_noise, estimate_pairs, smooth_along
from soundini.paper.geometry import binary, blurred, resized
from soundini.paper.guidance.compose import Decoded, GuidedDenoiser, HeldFrames, WeightedTerm
from soundini.paper.guidance.further import RangeGuidance, TextGuidance
from soundini.paper.guidance.losses import (
    BackgroundGuidance,
    DirectionalSoundGuidance,
    FlowGuidance,
    SoundGuidance,
)
from soundini.paper.guidance.views import AugmentConfig, RegionEmbeddings
from soundini.paper.joint.paper import ClipTowers
from soundini.paper.loop.paste import enlarged
from soundini.paper.loop.setup import set_up_models
from soundini.paper.loop.stages import stages_of
from soundini.paper.packs.pack import ModelPack
from soundini.paper.perceptual.distances import load_perceptual

_LEAST_SIGNAL = 5e-4
"""abar below which the normalised rule does not guide."""
_UNCHECKED_BLUR = 1 / 16
"""Blur of a preview that no safety checker has seen, as a fraction of its width."""
_RETRIES = 2
"""Times that frames which a safety checker refuses are sampled again."""


@dataclass(frozen=True)
class WindowInputs:
    """A window of frames at the model's resolution, and what guides them.

    Args:
        indices: index of each frame in the video; the noise depends on it.
        source: the frames to sample, in [-1, 1].
        mask: above 0 = edit. Whoever pastes the result applies its weights.
        sound_embeds: target of each frame.
        strength: envelope of each frame in [0, 1].
        pairs: optical flow between neighbours; with an anchor, its pair comes first.
        anchor: the edited frame before the first, or None.
        own_terms: guidance terms of the caller, see :data:`OwnTerm`.
        drafts: frames to start sampling at instead of ``source``, or None.
        is_material: whether the image encoder sees a material that fills the picture. It then looks at all of it.
        focus: where in the mask the sound guides, like ``mask``. L_back then holds the rest, and all of a quiet frame.
        renewal: below 1, the noise level from which ``drafts`` are renewed, in fewer steps.
        anchor_embed: target that the anchor had, ``[1, D]``. L_DSG then pairs it with the first frame.
        perspective: see :class:`~soundini.paper.guidance.views.AugmentConfig`.
        phrases: for a prior that reads text, the share of each phrase in a frame, by its index in the video.

    Shape:
        ``source``, ``drafts``: ``[T, 3, H, W]``; ``mask``: ``[T, 1, H, W]``; ``sound_embeds``: ``[T, D]``; ``strength``: ``[T]``;
        ``anchor``: ``[1, 3, H, W]``.
    """

    indices: tuple[int, ...]
    source: Tensor
    mask: Tensor
    sound_embeds: Tensor
    strength: Tensor
    pairs: FlowPairs
    anchor: Tensor | None = None
    own_terms: tuple[OwnTerm, ...] = ()
    drafts: Tensor | None = None
    is_material: bool = False
    focus: Tensor | None = None
    renewal: float = 1.0
    anchor_embed: Tensor | None = None
    perspective: float = 0.0
    phrases: Mapping[int, Mapping[str, float]] = field(default_factory=dict)

    @property
    def base(self) -> Tensor:
        """The clean frames that sampling starts at: ``[T, 3, H, W]``."""
        return self.source if self.drafts is None else self.drafts

    def own_pairs(self) -> FlowPairs:
        """Return the flow between the window's own frames, without the anchor's pair."""
        return self.pairs if self.anchor is None else self.pairs.window(1, len(self.pairs) + 1)


def _at_size(inputs: WindowInputs, size: tuple[int, int]) -> WindowInputs:
    if size == inputs.source.shape[-2:]:
        return inputs
    pictures = {n: getattr(inputs, n) for n in ("source", "mask", "anchor", "drafts", "focus")}
    pictures = {name: resized(each, size) for name, each in pictures.items() if each is not None}
    return replace(inputs, pairs=inputs.pairs.resized(size), **pictures)


OwnTerm = WeightedTerm | Callable[[WindowInputs], WeightedTerm]
"""A guidance term of the caller: one for all windows, or a function that makes one for each window."""


def sampling_plan(recipe: Recipe, pack: ModelPack, last_level: float = 0.0) -> list[Transition]:
    """Return the sampling steps of a window.

    They lead from ``sampling.start`` down to the clean frame.

    ``sampling.steps`` evaluations are spread evenly from the start level to ``last_level``. Steps inside the repeat band are
    done ``sampling.repeats`` times.
    """
    config = recipe.sampling
    num_timesteps = pack.denoiser.schedule.num_timesteps
    return plan_transitions(
        pack.denoiser.timesteps(
            config.steps, *pack.denoiser.schedule.span(config.start, last_level)
        ),
        repeats=config.repeats,
        repeat_from=round(config.repeat_from * num_timesteps),
        repeat_to=round(config.repeat_to * num_timesteps),
    )


def count_steps(recipe: Recipe, pack: ModelPack, renewal: float = 1.0) -> int:
    stages = stages_of(recipe, renewal)
    return sum(len(sampling_plan(each.recipe, pack, each.last_level)) for each in stages)


def sample_window(
    pack: ModelPack, inputs: WindowInputs, recipe: Recipe, state: SamplingState | None = None
) -> Iterator[SamplingStep]:
    """Edit one window. The last step's ``x`` holds the edited frames; with a latent prior, the others' hold latents.

    A louder sound guides more strongly, except by the rule ``paper``. A silent frame is held at the noised source and costs no
    network evaluation. Frames that a safety checker refuses are discarded, and sampled from other noise within the last step.

    Args:
        state: of the same window, to resume from.
    """
    set_up_models(pack, recipe)
    for retry in range(_RETRIES + 1):
        with suppress(RefusedError) if retry < _RETRIES else nullcontext():
            steps = _sample_stages(pack, inputs, recipe, state)
            yield from deque(steps, maxlen=1) if retry else steps
            return
        recipe, state = recipe.replace(seed=stable_seed(recipe.seed)), None


def _sample_stages(
    pack: ModelPack, inputs: WindowInputs, recipe: Recipe, state: SamplingState | None
) -> Iterator[SamplingStep]:
    final = inputs.source.shape[-2], inputs.source.shape[-1]
    stages = stages_of(recipe, inputs.renewal)
    plans = [(stage, sampling_plan(stage.recipe, pack, stage.last_level)) for stage in stages]
    total, stop = sum(len(plan) for _, plan in plans), 0
    for stage, plan in plans:
        first, stop = stop, stop + len(plan)
        if state is not None and state.index >= stop:
            continue
        own = _at_size(inputs, stage.size(final, pack.denoiser.stride))
        resumed = None
        if state is not None and state.index == first > 0:
            own = replace(own, drafts=enlarged(state.x, inputs.source, own.source))
        elif state is not None:
            resumed = replace(state, index=state.index - first)
        for step in _sample_stage(pack, own, stage.recipe, plan, first, resumed):
            counted = replace(step, index=first + step.index, total=total)
            state = counted.state
            yield counted


def _sample_stage(
    pack: ModelPack,
    inputs: WindowInputs,
    recipe: Recipe,
    plan: Sequence[Transition],
    earlier: int,
    state: SamplingState | None,
) -> Iterator[SamplingStep]:
    """Run the paper's loop at one size, after ``earlier`` steps at smaller ones."""
    guided = recipe.guidance.strength or recipe.guidance.rule == "paper"
    terms = guidance_terms(pack, inputs, recipe) if guided else []
    prior = pack.denoiser
    schedule = prior.schedule
    coded = _encoded(prior, inputs) if prior.is_latent else inputs
    noise = _noise(coded, recipe)
    start_noise = noise(0)
    start = schedule.q_sample(coded.base, start_noise, plan[0].t)
    if prior.is_latent and recipe.sampling.start == 1:  # its noisiest step still has some signal
        start = start_noise
    calls = earlier + (state.index if state else 0)
    blends = recipe.guidance.blend_background
    held = (
        coded if blends or not prior.is_latent else replace(coded, mask=torch.ones_like(coded.mask))
    )
    denoise = _guided_denoiser(pack, inputs, coded, recipe, terms, calls)
    if prior.is_latent:  # no step would remove the traces of a gradient in the last one
        denoise.guide_until = max(denoise.guide_until, plan[-1].t + 1)
    steps = sample(
        denoise,
        schedule,
        plan,
        state or start,
        noise=noise,
        method=recipe.sampling.method,
        eta=recipe.sampling.eta,
        clip=recipe.sampling.clip and not prior.is_latent,
        constrain=_hold_source(held, schedule, start_noise, at_every_step=blends),
    )
    return (_decoded(prior, inputs, step) for step in steps) if prior.is_latent else steps


@torch.no_grad()
def _encoded(prior: Prior, inputs: WindowInputs) -> WindowInputs:
    """Return a window in the latents of a prior. A cell is as free as its freest pixel."""
    source = prior.encode(inputs.source)
    height, width = source.shape[-2:]
    return replace(
        inputs,
        source=source,
        drafts=None if inputs.drafts is None else prior.encode(inputs.drafts),
        mask=F.max_pool2d(inputs.mask, inputs.mask.shape[-1] // width),
        pairs=inputs.pairs.resized((height, width)),
    )


@torch.no_grad()
def _decoded(prior: Prior, inputs: WindowInputs, step: SamplingStep) -> SamplingStep:
    """Make a step fit to be shown. The last one gets pixels, and outside the mask those of the source itself."""
    if prior.is_checked:
        sigma = _UNCHECKED_BLUR * step.pred_xstart.shape[-1]
        step = replace(step, pred_xstart=blurred(step.pred_xstart, sigma))
    if step.t_next != CLEAN:
        return step
    frames = prior.decode(step.x)
    prior.check(frames)
    inside = binary(inputs.mask) * (inputs.strength > 0).to(frames).view(-1, 1, 1, 1)
    return replace(step, x=torch.lerp(inputs.source, frames, inside).contiguous(), history=None)


def _guided_denoiser(
    pack: ModelPack,
    inputs: WindowInputs,
    coded: WindowInputs,
    recipe: Recipe,
    terms: Sequence[WeightedTerm],
    calls: int,
) -> GuidedDenoiser:
    """Guide the pack's prior by the terms, after ``calls`` evaluations.

    Args:
        coded: the window as the prior samples it.
    """
    prior = pack.denoiser
    config = recipe.guidance
    sampling = recipe.sampling
    schedule = prior.schedule
    source = coded.source
    pairs = coded.own_pairs()
    with torch.no_grad():
        seen = prior.see(inputs.source, inputs.mask) if prior.sees_source and sampling.see else None
        condition = prior.read([inputs.phrases.get(i, {}) for i in inputs.indices])
    if pack.prior_hears:  # the louder a frame's sound, the longer its embedding
        heard = inputs.strength.to(inputs.sound_embeds)[:, None] * inputs.sound_embeds
        condition = sampling.condition * heard.to(source)

    def decode(latents: Tensor, _: torch.Generator) -> Decoded:
        frames = prior.sketch(latents)
        return Decoded(frames, frames)

    return GuidedDenoiser(
        prior,
        terms,
        strength=config.strength * inputs.strength.to(source),
        rule=config.rule,
        gradient=config.gradient,
        guide_from=noisiest_guided(recipe, schedule),
        guide_until=round(config.until * schedule.num_timesteps),
        clamp=config.clamp,
        roi=coded.mask,
        chunk=recipe.compute.frames_at_once,
        seed=recipe.seed,
        held=HeldFrames(source, (inputs.strength > 0).cpu()),
        smooth=(lambda gradient: smooth_along(gradient, pairs, config.smooth))
        if config.lambda_flow
        else None,
        class_label=sampling.class_label,
        condition=condition,
        seen=seen,
        decode=decode if prior.is_latent else None,
        calls=calls,
        secondary=pack.secondary if config.gradient == "secondary" else None,
    )


def _hold_source(
    inputs: WindowInputs, schedule: NoiseSchedule, start_noise: Tensor, *, at_every_step: bool
) -> Callable[[Tensor, int], Tensor]:
    """Return a function that holds silent frames, and the background, at the noised source.

    The background is held at every step, or in the clean frame only.
    """
    source = inputs.source
    mask = binary(inputs.mask)
    audible = inputs.strength > 0

    def hold(x: Tensor, t: int) -> Tensor:
        known = schedule.q_sample(source, start_noise, t)
        free = send(audible, x.device, x.dtype).view(-1, 1, 1, 1)
        inside = mask * free if at_every_step or t < 0 else free
        return inside * x + (1 - inside) * known

    return hold


def noisiest_guided(recipe: Recipe, schedule: NoiseSchedule) -> int:
    """Return the noisiest timestep that is guided.

    The ``normalised`` rule moves eps by a fixed length, and the clean estimate by sqrt((1 - abar) / abar) times as much. Close to
    pure noise that is the whole picture, so the prior works alone there. The ``paper`` rule scales by the variance.
    """
    if recipe.guidance.rule == "paper":
        return schedule.num_timesteps
    steerable = torch.nonzero(schedule.alphas_cumprod >= _LEAST_SIGNAL).flatten()
    return int(steerable[-1]) if len(steerable) else 0


def guidance_terms(pack: ModelPack, inputs: WindowInputs, recipe: Recipe) -> list[WeightedTerm]:
    """Return the terms whose lambda is not zero, and the caller's."""
    config = recipe.guidance
    free = binary(inputs.mask)
    focus = torch.ones_like(free) if inputs.is_material else free
    if inputs.focus is not None:
        focus = inputs.focus
        free = focus * inputs.strength.to(focus).view(-1, 1, 1, 1)
    augment = AugmentConfig(
        **config.augment.model_dump(),
        shared=inputs.focus is not None,
        perspective=inputs.perspective,
    )
    embeds = followed = inputs.sound_embeds
    anchor = None
    if config.lambda_directional and inputs.anchor_embed is not None:
        anchor, followed = inputs.anchor, torch.cat([inputs.anchor_embed, embeds])
    embeddings = RegionEmbeddings(pack.image_encoder, focus, augment, anchor)
    terms: list[WeightedTerm] = []
    if config.lambda_sound:
        terms.append(WeightedTerm(config.lambda_sound, SoundGuidance(embeddings, embeds)))
    if config.lambda_directional and len(followed) > 1:
        directional = DirectionalSoundGuidance(embeddings, followed, config.min_change)
        terms.append(WeightedTerm(config.lambda_directional, directional))
    if config.words:
        space = pack.text_space
        seen = embeddings
        if isinstance(space, ClipTowers):
            seen = RegionEmbeddings(space.to(inputs.mask.device), inputs.mask, embeddings.augment)
        words = space.embed_text([config.words])[0].to(inputs.mask.device)
        terms.append(WeightedTerm(config.lambda_text, TextGuidance(seen, words)))
    if config.lambda_flow and len(inputs.pairs):
        pairs = (
            (lambda frames: estimate_pairs(frames, pack.flow))
            if config.flow_on == "predicted" and pack.flow.differentiable
            else inputs.pairs
        )
        flow = FlowGuidance(pairs, anchor=inputs.anchor, ramp=config.flow_ramp)
        terms.append(WeightedTerm(config.lambda_flow, flow))
    if config.lambda_background:
        perceptual = load_perceptual(config.perceptual, pack.perceptual_folder)
        background = BackgroundGuidance(inputs.source, free, perceptual)
        terms.append(WeightedTerm(config.lambda_background, background))
    if config.lambda_range:
        terms.append(WeightedTerm(config.lambda_range, RangeGuidance()))
    return [
        *terms,
        *(own if isinstance(own, WeightedTerm) else own(inputs) for own in inputs.own_terms),
    ]


def _noise(inputs: WindowInputs, recipe: Recipe) -> Callable[[int], Tensor]:
    config = recipe.sampling
    seed = recipe.seed
    frames = inputs.indices
    device = inputs.source.device
    size = (inputs.source.shape[-2], inputs.source.shape[-1])
    channels = inputs.source.shape[1]
    kind = "shared_start" if config.noise == "shared" else config.noise
    kind = "shared" if kind == "warped" else kind
    noise = FrameNoise(seed, frames, size, kind, config.noise_period, device, channels)
    if config.noise != "warped":
        return noise
    pairs = inputs.own_pairs()
    fresh = FrameNoise(seed, frames, size, "independent", device=device, channels=channels)
    return lambda stream: carry_noise(noise(stream), fresh(-1 - stream), pairs)
