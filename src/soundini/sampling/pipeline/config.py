"""The settings of :class:`~soundini.SoundiniPipeline`, and how they are derived from a model pack or from an edit's recipe.

The switches from ``colour_start`` on are *aids*: heuristics that we add to the paper's method.
"""

from typing import Literal

from pydantic import Field

from soundini.config.presets import PAPER, PIPELINE, load_preset
from soundini.config.recipe import Recipe
from soundini.config.section import Section, settings_from, with_values
from soundini.method.prior import ClassLabel
from soundini.method.step import StepName
from soundini.method.views import AugmentConfig
from soundini.models.advice import LATENT_SETTINGS
from soundini.models.config import read_config
from soundini.models.joint.phrases import PhraseSpace
from soundini.models.packs.pack import ModelPack
from soundini.models.store import OWN_ENCODERS, SMALL_PACK, SOUND_HEAD, UNETS

_PAPER = load_preset(PAPER)
_WIDE_SIDE = (16 / 9) ** 0.5
"""Longer side of a 16:9 frame with the area of a unit square. A recipe gives a size as the side of such a square."""


class PipelineConfig(Section):
    """The settings of the pipeline. The defaults are those of the paper's networks."""

    num_inference_steps: int = Field(default=_PAPER.sampling.steps, ge=1, le=1000)
    """Denoising steps of all stages together. With a second stage, still and soft pictures get a multiple of them."""
    strength: float = Field(default=_PAPER.sampling.start, gt=0, le=1)
    """Noise level at which sampling starts, up to 1 for pure noise. With a prior of pixels, about cos(strength · π/2) of
    the frames' amplitude remains. With one of latents, it is the share of its timesteps, as in diffusers."""
    step: StepName = "ddpm"
    """The kind of step, as in ``sampling.method``."""
    eta: float = Field(default=0, ge=0, le=1)
    """Share of fresh noise in a step of ``ddim``."""
    cfg_scale: float = Field(default=1, ge=0)
    """Scale of classifier-free guidance, for a prior that reads text."""
    class_label: ClassLabel = "random"
    """The class that a class-conditional prior is given, or a random one at each step."""
    shared_start: bool = True
    """Start all frames from the same noise, as the authors' code does, unless it is warped."""
    exact_gradient: bool = True
    """Compute the gradient through the network. Otherwise its output counts as constant."""
    limit: float = Field(default=0, ge=0)
    """Most by which the losses may shift the predicted noise, as in ``guidance.limit``."""
    lambda_sound: float = Field(default=_PAPER.guidance.lambda_sound, ge=0)
    """Weight of L_SG."""
    lambda_directional: float = Field(default=_PAPER.guidance.lambda_directional, ge=0)
    """Weight of L_DSG."""
    lambda_flow: float = Field(default=_PAPER.guidance.lambda_flow, ge=0)
    """Weight of L_flow."""
    lambda_background: float = Field(default=_PAPER.guidance.lambda_background, ge=0)
    """Weight of L_back."""
    lambda_range: float = _PAPER.guidance.lambda_range
    """Weight of the loss that keeps pixels between black and white."""
    min_change: float = _PAPER.guidance.min_change
    """Distance between two frames' sound embeddings up to which L_DSG ignores the pair, from 0 to 2."""
    perceptual: str = _PAPER.guidance.perceptual
    """Perceptual part of L_back, as in ``guidance.perceptual``."""
    views: AugmentConfig = AugmentConfig(**_PAPER.guidance.augment.model_dump())
    """The random views of the region that CLIP sees, as in ``guidance.augment``. ``views.shared`` gives all frames the same
    local views."""
    hold_region: bool = False
    """Apply L_back inside the mask too, as the authors' code does, so that a start from pure noise keeps its subject."""
    size: int = _PAPER.region.size
    """Longer side in pixels at which a whole frame is sampled, before a second stage. A crop keeps its own shape, and gets
    at most as many pixels as that frame."""
    sound_encoder: Literal["auto", "soundini_head", "soundini_audio"] = "auto"
    """Our trained encoder or the phrases of a classifier, as in ``joint.sound_encoder``. ``auto`` is the pack's own, and a
    pack with somebody else's encoder keeps that."""
    segment_seconds: float | None = None
    """Length of the sound around a frame, or None for the encoder's own, which is ten seconds with ``paper-256``.
    ``soundini_head`` averages its windows this far on either side."""
    colour_start: bool = False
    """Start the region from the colour of the sound's target, instead of the source. It needs CLIP."""
    follow_loudness: bool = False
    """Edit only the core of the region while the sound is quiet."""
    round_boxes: bool = False
    """Give the edit of a rectangular region a soft, irregular outline."""
    padding_mask_crop: int | None = Field(default=None, ge=0)
    """Sample only a crop around the masks, with this margin in pixels of the video. None samples the whole frame."""
    warped_noise: bool = False
    """Carry the noise of every step along the flow, and renew it slowly."""
    share_gradient: bool = False
    """Compute the gradient of only some frames in each step, and share it along the flow."""
    flow_on_xstart: bool = False
    """Let L_flow move the predicted clean frames directly, instead of through the U-Net."""
    second_stage: bool = False
    """Spend the last steps on adding detail at a larger size."""
    natural_motion: bool = False
    """Let water and flames move with their sound, explosions expand, and lightning strike only at an onset. It needs CLIP."""
    correct_colours: bool = False
    """Desaturate water and skies, and lift their black ridges. It needs ``natural_motion`` or ``key_flames``."""
    key_flames: bool = False
    """Sample a fire on a darkened region, and keep only its flames. It needs CLIP."""

    @classmethod
    def of(cls, pack: ModelPack) -> PipelineConfig:
        """Return the defaults of a pack. A folder has them under ``pipeline`` in its ``pack.json``."""
        if pack.folder is not None:
            return settings_from(read_config(pack.folder).get("pipeline", {}), cls)
        if pack.name in UNETS:
            return cls(size=load_preset(pack.name).region.size, hold_region=True)
        if pack.name != SMALL_PACK and pack.advice is None:
            return cls()
        changes = pack.advice or (LATENT_SETTINGS if pack.denoiser.is_latent else {})
        config = cls.from_recipe(with_values(load_preset(PIPELINE), changes))
        config = config.for_latents() if pack.denoiser.is_latent else config
        if pack.sound_encoder not in OWN_ENCODERS or not isinstance(pack.joint, PhraseSpace):
            return config
        return config.replace(sound_encoder=SOUND_HEAD)

    @classmethod
    def for_file(cls, recipe: Recipe, pack: ModelPack) -> PipelineConfig:
        """Return the settings with which a pack samples the windows of a file."""
        config = cls.from_recipe(recipe)
        if not recipe.sampling.aids:
            return config.as_published()
        if not pack.denoiser.is_latent:
            return config
        # The compositor needs keyed flames for any fire that it places in the scene.
        return config.for_latents().replace(key_flames=recipe.region.fill is not False)

    @classmethod
    def from_recipe(cls, recipe: Recipe) -> PipelineConfig:
        """Convert a recipe. Aids that have no setting in a recipe are turned on."""
        sampling, guidance = recipe.sampling, recipe.guidance
        return cls(
            num_inference_steps=sampling.steps,
            strength=max(sampling.start, 1e-3),
            step=sampling.method,
            eta=sampling.eta,
            cfg_scale=sampling.cfg_scale,
            class_label=sampling.class_label,
            shared_start=sampling.noise != "independent",
            exact_gradient=guidance.gradient == "exact",
            limit=guidance.limit,
            lambda_sound=guidance.lambda_target,
            lambda_directional=guidance.lambda_directional,
            lambda_flow=guidance.lambda_flow,
            lambda_background=guidance.lambda_background,
            lambda_range=guidance.lambda_range,
            min_change=guidance.min_change,
            perceptual=guidance.perceptual,
            views=AugmentConfig(**guidance.augment.model_dump(), shared=True),
            size=round(_WIDE_SIDE * (sampling.coarse or recipe.region.size)),
            segment_seconds=recipe.sound.window or None,
            colour_start=True,
            follow_loudness=recipe.sound.envelope != "off",
            round_boxes=True,
            padding_mask_crop=32,
            warped_noise=sampling.noise == "warped",
            share_gradient=guidance.smooth > 0,
            flow_on_xstart=guidance.flow_on == "source",
            second_stage=sampling.coarse > 0,
            natural_motion=sampling.drift.speed > 0,
            correct_colours=True,
            key_flames=True,
        )

    def as_published(self) -> PipelineConfig:
        """Turn off the aids for which a recipe has no setting, for ``sampling.aids=false``."""
        return self.replace(
            views__shared=False,
            segment_seconds=None,
            colour_start=False,
            round_boxes=False,
            padding_mask_crop=None,
            correct_colours=False,
            key_flames=False,
            hold_region=True,
        )

    def for_latents(self) -> PipelineConfig:
        """Turn off the aids that only make up for our small prior."""
        return self.replace(colour_start=False, correct_colours=False, key_flames=False)

    @property
    def follows_flow(self) -> bool:
        """Whether any aid needs the flow of the source."""
        return any(
            (self.warped_noise, self.share_gradient, self.flow_on_xstart, self.natural_motion)
        )
