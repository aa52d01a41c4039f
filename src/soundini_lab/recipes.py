"""The settings of all trainings. A *recipe* is a YAML file of them, and ``recipes/`` holds one for each network."""

from contextlib import suppress
from pathlib import Path
from typing import ClassVar, Literal

from pydantic import BaseModel, Field, PositiveInt, model_validator

from soundini.base.settings_files import read_yaml
from soundini.config.section import Section, Share, settings_from
from soundini.errors import ConfigError

_SHIPPED = Path(__file__).with_name("recipes")


class TrainRecipe(Section):
    file: ClassVar[str]
    """File in ``recipes/`` with the settings of the shipped weights."""

    batch: int = Field(default=32, ge=1)
    """Images or clips in a step, summed over all processes."""
    lr: float = Field(default=2e-4, gt=0)
    """Peak learning rate of AdamW."""
    ema: float = Field(default=0.999, ge=0, lt=1)
    """Decay of the running average of the weights. This average is the result of the training."""
    seed: int = 0
    """Seed of the data order, noise and all other random choices."""
    save_every: int = Field(default=250, ge=1)
    """Steps between checkpoints."""

    def check_batch(self, clips: int) -> None:
        if clips < self.batch:
            raise ConfigError(
                "batch={batch} is more than the {clips} clips; lower it",
                batch=self.batch,
                clips=clips,
            )


class CropRecipe(TrainRecipe):
    """Settings of trainings on crops of labelled images."""

    dtype: Literal["auto", "float32", "bfloat16"] = "auto"
    """Arithmetic, see :func:`soundini.models.arithmetic.pick_dtype`. Weights and optimiser state are always float32."""
    weights: dict[str, float] = Field(default_factory=dict)
    """Relative frequency of each image label."""
    steps: int = Field(default=1000, ge=1)
    """Optimiser steps."""
    evenness: Share = 0.0
    """Balancing within a label. At 0 every image is equally likely, and at 1 every source of images."""
    warmup: int = Field(default=50, ge=1)
    """Steps over which the learning rate rises."""
    decay: Share = 0.4
    """Fraction of the steps, at the end, over which the learning rate falls to zero."""


class SlimRecipe(CropRecipe):
    """Settings of the slim prior, the small diffusion model of the default edit."""

    file: ClassVar[str] = "prior-slim.yaml"

    sizes: dict[int, float] = Field(default_factory=lambda: {64: 1.0}, min_length=1)
    """Sides of crops in pixels, with the fraction of steps for each. Larger crops come in smaller batches."""
    late: Share = 0.25
    """Fraction of the steps, at the end, that use ``late_sizes``."""
    late_sizes: dict[int, float] = Field(default_factory=lambda: {64: 1.0}, min_length=1)
    """``sizes`` for these steps."""
    warmup: int = Field(default=100, ge=1)
    widths: tuple[PositiveInt, ...] = Field(default=(32, 48, 64, 80), min_length=1)
    """Channels of each level, the finest first."""
    depths: tuple[PositiveInt, ...] = (1, 2, 2, 1)
    """Blocks of each level on the way down, and again on the way up."""
    blotches: float = Field(default=6.0, ge=0)
    """Weight of the loss on low-frequency colour errors."""

    @model_validator(mode="after")
    def _fits_levels(self) -> SlimRecipe:
        if len(self.depths) != len(self.widths):
            raise ValueError("give as many depths as widths")
        stride = max(8, 2 ** len(self.widths))
        if any(side % stride for side in (*self.sizes, *self.late_sizes)):
            raise ValueError(f"give sizes that are multiples of {stride}")
        return self


class VqganRecipe(CropRecipe):
    """Settings of the VQGAN for the baseline VQGAN+CLIP. Those of its architecture only apply to a training from scratch."""

    file: ClassVar[str] = "vqgan.yaml"

    size: int = Field(default=64, ge=16)
    """Side of the images in pixels."""
    ch: int = Field(default=16, ge=8, multiple_of=8)
    """Channels at full resolution."""
    ch_mult: tuple[int, ...] = Field(default=(1, 3, 6, 8), min_length=1, max_length=6)
    """Factor on ``ch`` for each level, the finest first. Each level has half the resolution of the previous one."""
    num_res_blocks: int = Field(default=1, ge=1, le=4)
    """Residual blocks in a level."""
    embed_dim: int = Field(default=8, ge=2, le=256)
    """Length of a code."""
    n_embed: int = Field(default=1024, ge=2, le=65536)
    """Number of codes."""
    min_crop: int = Field(default=96, ge=8)
    """Minimum side of a crop in pixels. The maximum is the image's shorter side."""
    perceptual: float = Field(default=0.5, ge=0)
    """Weight of the perceptual distance. The weight of the L1 loss is 1."""
    colour: float = Field(default=0.3, ge=0)
    """Weight of the difference of mean colours."""
    codebook: float = Field(default=1.0, ge=0)
    """Weight of the codebook loss."""
    commitment: float = Field(default=0.25, ge=0)
    """Weight of the commitment loss in the codebook loss (beta)."""
    adversarial: float = Field(default=0.5, ge=0)
    """Weight of the discriminator, in addition to the factor that balances its gradient."""
    quantise_from: int = Field(default=150, ge=0)
    """First step in which latents are quantised. Codes then start from trained latents, so that more of them stay in use."""
    discriminator_from: int = Field(default=600, ge=0)
    """First step in which the discriminator is trained."""
    discriminator_rise: int = Field(default=200, ge=1)
    """Steps over which the discriminator's weight then rises from 0."""
    discriminator_lr: float = Field(default=1.0, gt=0)
    """Learning rate of the discriminator, in units of ``lr``."""
    discriminator_width: int = Field(default=24, ge=8, multiple_of=8)
    """Channels of the discriminator's first layer."""


class SceneRecipe(TrainRecipe):
    file: ClassVar[str] = "scene-parser.yaml"

    steps: int = Field(default=1500, ge=1)
    """Optimiser steps."""
    size: int = Field(default=192, ge=64, multiple_of=32)
    """Side of the crops in pixels."""
    backbone_lr: float = Field(default=0.17, ge=0)
    """Learning rate of the backbone, in units of ``lr``."""
    warmup: int = Field(default=40, ge=1)
    """Steps over which the learning rate rises."""
    pasted: float = Field(default=0.0, ge=0, le=10)
    """Mean number of people, animals and vehicles from other photographs that are pasted into a crop."""


class SoundEncoderRecipe(TrainRecipe):
    """Settings of the training of the paper's sound encoder.

    The defaults are published values of the paper and its predecessors, except for ``half_cycle``, ``temperature``,
    ``self_weight`` and ``ema``, which are not published.
    """

    file: ClassVar[str] = "sound-encoder.yaml"

    epochs: int = Field(default=50, ge=1)
    """Passes over all clips."""
    batch: int = Field(default=320, ge=2)
    """Clips in a step, summed over all processes."""
    lr: float = Field(default=1e-3, gt=0)
    """Minimum learning rate of SGD."""
    max_lr: float = Field(default=0.1, gt=0)
    """Maximum learning rate. The rate rises and falls linearly between the two."""
    half_cycle: int = Field(default=2000, ge=1)
    """Steps from the minimum to the maximum rate."""
    momentum: float = Field(default=0.9, gt=0, lt=1)
    """Momentum of SGD."""
    weight_decay: float = Field(default=5e-4, ge=0)
    """Weight decay of the encoder. The two learned scales have none."""
    temperature: float = Field(default=0.07, gt=0)
    """Temperature of the loss between a sound and its masked copy. The other losses have a learned scale."""
    self_weight: float = Field(default=1.0, ge=0)
    """Weight of this loss. The weight of the two others is 1."""
    masks: int = Field(default=2, ge=0)
    """Number of frequency bands, and of time spans, that SpecAugment masks."""
    max_frequency: float = Field(default=0.15, ge=0, le=1)
    """Maximum width of a masked band, as a fraction of the mel bands."""
    max_time: float = Field(default=0.3, ge=0, le=1)
    """Maximum length of a masked span, as a fraction of the window."""
    loaders: int = Field(default=0, ge=0)
    """Data loader workers per training process. With 0 the training process reads the clips itself."""


class SoundHeadRecipe(TrainRecipe):
    """Settings of the head of our own sound encoder. The loss against captions has the weight 1."""

    file: ClassVar[str] = "sound-head.yaml"

    network: Literal["head"] = "head"
    """Distinguishes this recipe from the recipe of the paper's encoder."""
    batch: int = Field(default=192, ge=2)
    """Recordings in a step, each in two views."""
    steps: int = Field(default=600, ge=1)
    """Optimiser steps."""
    width: int = Field(default=768, ge=1)
    """Units of the hidden layer."""
    dropout: float = Field(default=0.35, ge=0, lt=1)
    """Dropout rate before and after the hidden layer."""
    temperature: float = Field(default=0.025, gt=0)
    """Temperature of the three InfoNCE losses."""
    image_weight: float = Field(default=0.1, ge=0)
    """Weight of the loss against photographs."""
    self_weight: float = Field(default=0.1, ge=0)
    """Weight of the loss between two views of a recording."""
    look_weight: float = Field(default=12.0, ge=0)
    """Weight of the cosine distance to the phrases that describe a sound's look, for a recording whose effect is given."""
    guessed_look_weight: float = Field(default=1.0, ge=0)
    """The same weight for a recording whose effect is guessed."""


class EarRecipe(TrainRecipe):
    """Settings of the ear, our sound classifier. It is distilled from a teacher, YAMNet, whose class loss has the weight 1."""

    file: ClassVar[str] = "ear.yaml"

    batch: int = Field(default=96, ge=2)
    """Windows of one second in a step. None is used twice."""
    steps: int = Field(default=1000, ge=1)
    """Optimiser steps."""
    map_weight: float = Field(default=2.0, ge=0)
    """Weight of the teacher's inner feature maps in the first step. It falls to a tenth."""
    label_weight: float = Field(default=0.3, ge=0)
    """Weight of the labels. They are the only supervision for frequencies outside the teacher's range."""
    loaders: int = Field(default=1, ge=0)
    """Data loader workers, which augment windows and run the teacher. The result does not depend on their number."""


def load_train_recipe[RecipeT: TrainRecipe](
    model: type[RecipeT], path: Path | None = None
) -> RecipeT:
    """Read a recipe from a YAML file, by default the shipped one."""
    return read_settings(_located(path) if path else _SHIPPED / model.file, model)


def is_head_recipe(path: Path) -> bool:
    """Return whether a recipe is a :class:`SoundHeadRecipe`. A file that cannot be read is refused later, when it is loaded."""
    with suppress(OSError, ValueError):
        settings = read_yaml(_located(path))
        return isinstance(settings, dict) and "network" in settings
    return False


def _located(path: Path) -> Path:
    """Return the path, or the shipped recipe of that name if there is no such file."""
    return _SHIPPED / path if not path.exists() and (_SHIPPED / path).is_file() else path


def read_settings[SettingsT: BaseModel](path: Path, model: type[SettingsT]) -> SettingsT:
    try:
        return settings_from(read_yaml(path), model)
    except (OSError, ValueError, ConfigError) as error:
        raise ConfigError(
            "cannot read {file}: {why}; correct it, or name another YAML file",
            file=path,
            why=error if isinstance(error, ConfigError) else str(error).splitlines()[0],
        ) from None
