"""All settings of an edit. The command line, recipe files and the docs are generated from them."""

from collections.abc import Mapping
from contextlib import suppress
from typing import Annotated, Any, Literal

from pydantic import Field, field_validator, model_validator

from soundini.base.settings_files import parse_number
from soundini.config.pointing import parse_place, place_as_text
from soundini.config.section import Section, Share
from soundini.config.sound import SoundConfig
from soundini.config.written import parse_bytes
from soundini.errors import Message

Method = Literal["auto", "soundini", "drawn", "blended-diffusion", "layered-atlases", "vqgan-clip"]
Velocity = tuple[
    Annotated[float, Field(ge=-20, le=20)],
    Annotated[float, Field(ge=-20, le=20)],
]


class DriftConfig(Section):
    """Motion of the effects themselves: right and down, in region heights per second."""

    speed: float = Field(default=1.0, ge=0, le=10)
    """Factor on all velocities. With 0 nothing travels, but effects still flicker. Packs with CLIP ignore the other drift
    settings."""
    fire: Velocity = (0.0, -0.9)
    """Flames, which rise."""
    explosion: Velocity = (0.0, -0.25)
    """Fire and smoke of an explosion."""
    thunderstorm: Velocity = (0.0, 0.0)
    """A storm, which stands still; lightning strikes with every onset of the sound."""
    rain: Velocity = (0.15, 1.8)
    """Drops."""
    snow_wind: Velocity = (0.12, 0.35)
    """Flakes, which sway as they fall."""
    sea: Velocity = (0.12, 0.0)
    """Waves, along the longer side of the region."""
    river: Velocity = (0.0, 0.7)
    """Running water, which falls over ledges and runs sideways in waves."""
    underwater: Velocity = (0.0, -0.18)
    """Bubbles."""

    def velocity(self, name: str, declared: Velocity = (0.0, 0.0)) -> Velocity:
        """Return the velocity of an effect. One without a setting here moves as it declares."""
        right, down = self.model_dump(exclude={"speed"}).get(name, declared)
        return self.speed * right, self.speed * down


class SamplingConfig(Section):
    """Sampling of the diffusion model."""

    method: Literal["ddpm", "ddim", "dpmpp_2m", "lcm"] = "ddim"
    """Sampler; ``lcm`` is for consistency models."""
    steps: int = Field(default=8, ge=1, le=1000)
    """Network evaluations from the noise level ``start`` down to the clean frame, before repeats. In the
    preset ``pipeline``, 14 lets still and soft pictures take more."""
    start: Share = 0.98
    """Noise level at which sampling starts: 1 ignores the source, 0.3 keeps its structure."""
    coarse: int = Field(default=0, ge=0, le=2048)
    """Size at which frames are first sampled, like ``region.size``. They then grow to that in stages, which share the
    steps. With 0 there is one stage, as in the paper."""
    eta: Share = 0.0
    """DDIM only: share of fresh noise at each step."""
    clip: bool = True
    """DDIM and DPM-Solver++: clamp the guided estimate of the clean frames to [-1, 1] at every step."""
    repeats: int = Field(default=1, ge=1, le=10)
    """Number of times that each step between ``repeat_from`` and ``repeat_to`` is done, each time with new noise."""
    repeat_from: Share = 0.8
    """Noise level from which steps are repeated."""
    repeat_to: Share = 0.5
    """Noise level down to which steps are repeated."""
    noise: Literal["shared", "independent", "warped", "evolving"] = "evolving"
    """Noise of the frames: ``shared`` by all at the start, ``independent``, ``warped`` along the flow, or slowly ``evolving``."""
    noise_period: float = Field(default=30, gt=0)
    """``evolving`` noise: frames until it has changed completely."""
    class_label: Literal["random"] | Annotated[int, Field(ge=0)] = "random"
    """Class-conditional models (``paper-512``) only: an ImageNet class, or a random one at each step."""
    condition: float = Field(default=1.25, ge=0, le=10)
    """``embedded`` models: weight of the sound as a condition of the prior. It was 1 in training. With 0, only the guidance
    knows the sound."""
    cfg_scale: float = Field(default=1.0, ge=0, le=30)
    """Priors that read text: scale of classifier-free guidance. 1 is none, and halves the cost of a step."""
    see: bool = True
    """``embedded`` and ``paper-small``: show the source and the mask to the prior. In the paper, it only sees noisy frames,
    as it always does on a tile, on a plate and in a fire."""
    aids: bool = True
    """The preset ``pipeline``: use the aids that have no setting of their own, such as the start from a colour and a pass for
    each picture of a sound. The packs of the paper run without them."""
    drift: DriftConfig = DriftConfig()
    """``embedded``, ``paper-small`` and ``paper-cpu``: motion of the effects themselves."""


class AugmentSettings(Section):
    """Augmented views of the region for the image encoder."""

    views: int = Field(default=3, ge=1, le=64)
    """Views of each frame at each step. The first one is not augmented."""
    min_scale: float = Field(default=0.4, gt=0, le=4)
    """Minimum side of a view, as a share of the region's."""
    max_scale: float = Field(default=1.0, gt=0, le=4)
    """Maximum side of a view, as a share of the region's."""
    rotation: float = Field(default=10, ge=0, le=180)
    """Maximum rotation in degrees."""
    shift: Share = 0.1
    """Maximum shift of a full-size view, as a share of the region."""
    local: bool = False
    """Cut the views of each frame around random points of its region, with their surroundings. In the paper, all frames have the
    same views, and what is outside the region is grey."""
    size: int = Field(default=0, ge=0, le=1024, multiple_of=32)
    """Side of a view in pixels, or 0 for the image encoder's own. CLIP takes half the time for 160 as for its 224."""
    noise: Share = 0.0
    """Standard deviation of the noise that is added to each view, so that guidance cannot rely on faint patterns."""


MAX_GUIDANCE = 2


class GuidanceConfig(Section):
    """Guidance of the sampler by the sound, with the loss L = sum of lambda times term."""

    strength: float = Field(default=0.003, ge=0, le=MAX_GUIDANCE)
    """How far the losses move the picture at each step of sampling. ``guidance.rule=paper`` ignores it. For more of an effect,
    raise ``effect.amount`` instead."""
    rule: Literal["normalised", "tapered", "paper"] = "normalised"
    """``paper`` moves the mean by variance times gradient, and the lambdas set the strength. ``normalised`` moves it by
    ``strength``, and ``tapered`` by less in the noisiest steps."""
    gradient: Literal["exact", "fast", "secondary"] = "fast"
    """``exact`` computes the gradient through the network, as in the paper. ``fast`` treats the network's output as constant, at
    half the cost. ``secondary`` (``paper-256``) computes it through a small network instead."""
    until: Share = 0.22
    """Noise level below which guidance stops, so that the prior alone removes the remaining noise."""
    clamp: float = Field(default=4.0, gt=0)
    """Limit for the gradient of a pixel, in standard deviations."""
    lambda_sound: float = Field(default=1.0, ge=0)
    """L_SG: the region looks as the sound suggests."""
    lambda_directional: float = Field(default=0.01, ge=0)
    """L_DSG: the region changes as the sound changes."""
    min_change: float = Field(default=1e-2, ge=0, le=2)
    """L_DSG: ignore pairs of frames whose sounds are closer than this in the joint space."""
    text: str = ""
    """A material that ``soundini effects`` lists, or a description of what the region should look like. A description needs
    CLIP: ``soundini weights fetch clip_vit_b32``."""
    lambda_text: float = Field(default=1.0, ge=0)
    """Weight of L_text, the loss by which the region looks as the text says."""
    lambda_flow: float = Field(default=20.0, ge=0)
    """L_flow: what moves with the scene keeps its look. With 0, nothing is averaged along the flow."""
    lambda_background: float = Field(default=0.0, ge=0)
    """L_back: outside the mask, predicted frames resemble the source."""
    lambda_range: float = Field(default=2.0, ge=0)
    """Predicted pixels stay within [-1, 1]."""
    flow_ramp: bool = True
    """Multiply L_flow by (T - t) / T, so that motion forms first and coherence follows."""
    smooth: int = Field(default=14, ge=0, le=64)
    """Number of times that the gradient is averaged along the flow, so that all frames of a scene change alike (the paper: 0)."""
    settle: int = Field(default=2, ge=0, le=64)
    """Number of times that the finished change is averaged along the flow. This removes flicker, but many rounds blur."""
    flow_on: Literal["source", "predicted"] = "source"
    """Measure the flow once on the source, or at every step on the predicted frames (the paper; needs RAFT)."""
    perceptual: Literal["auto", "lpips", "imagenet", "none"] = "auto"
    """Perceptual part of L_back; ``auto`` is LPIPS if its weights are installed, otherwise the ImageNet network."""
    blend_background: bool = True
    """Restore the source outside the mask after every step, with the same noise."""
    augment: AugmentSettings = AugmentSettings()
    """Augmented views for the image encoder."""

    @property
    def words(self) -> str:
        """``text``, or nothing if its weight is 0."""
        return self.text if self.lambda_text else ""


class JointConfig(Section):
    """The space in which sounds and images are compared."""

    sound_encoder: Literal[
        "auto",
        "swin_audio",
        "vipant_audio",
        "resnet18_audio",
        "wav2clip_audio",
        "soundini_audio",
        "soundini_head",
    ] = "auto"
    """Models of the paper only: the sound encoder. ``soundini_head`` is our trained one, and ``soundini_audio`` the phrases of
    a classifier. With ``auto``, the preset ``pipeline`` takes the former and keyframes the latter; large packs take the first
    published one that is installed, or the phrases."""


class EffectConfig(Section):
    """The effect that is drawn."""

    name: str = Field(default="", max_length=100)
    """Effect to draw, regardless of the sound. The sound is then optional; ``soundini effects`` lists them."""
    settings: dict[str, bool | int | float | str] = Field(default={}, max_length=100)
    """The effects' own settings, such as ``effect.settings.size=2``; ``soundini effects`` lists them."""
    place: str = Field(default="", max_length=20_000, coerce_numbers_to_str=True)
    """Where a fire, an explosion or a bolt stands: x,y in fractions of the frame. ``0.3,0.8@2s`` is that point at a time or a
    frame, and stays with the scene through that shot; separate the points of several shots with semicolons. By default the effect
    chooses."""
    amount: float = Field(default=1.0, ge=0, le=4)
    """Amount of the effect: 0.5 is half the flames, and 2 twice as many for a quiet sound. A loud sound has the full effect at
    1 already."""
    exposures: int = Field(default=1, ge=1, le=8)
    """Moments that are drawn and averaged for each frame, so that fast drops, flakes and flames have motion blur."""
    figures: Literal["parsed", "followed"] = "parsed"
    """How the people, animals and vehicles in front of an effect are cut out. ``followed`` gives the main figures more precise
    mattes if ``soundini weights fetch objects`` was run, and takes much longer."""
    tones: Literal["auto", "footage", "own"] = "auto"
    """Whether effects take the tones of the ``footage`` or keep their ``own`` colours. With ``auto`` they take those of a
    monochrome film, unless a colour is named."""
    limit_flashes: bool = True
    """Let the effect flash at most three times a second. Faster flashes can cause seizures (WCAG 2.3.1)."""

    wind: Literal["auto", "gust", "snow_wind"] = "auto"
    """The effect of the sound of wind; ``auto`` brings snow only in a snowy scene, or if the sound's name speaks of snow."""

    @field_validator("settings")
    @classmethod
    def _read_size(cls, settings: dict[str, Any]) -> dict[str, Any]:
        """Store the size as a number. Its flag and its key in a batch give text."""
        with suppress(ValueError):  # the effect says what is wrong
            if isinstance(size := settings.get("size"), str):
                return {**settings, "size": parse_number(size)}
        return settings

    @field_validator("place", mode="before")
    @classmethod
    def _read_point(cls, value: object) -> object:
        return place_as_text(value)

    @field_validator("place")
    @classmethod
    def _is_a_place(cls, value: str) -> str:
        return value.strip() if parse_place(value) else ""

    def __hash__(self) -> int:
        return hash((self.name, self.amount, self.exposures, *sorted(self.settings.items())))


class RegionConfig(Section):
    """The region that is edited."""

    size: int = Field(default=128, ge=32, le=2048)
    """Longer side in pixels at which the padded region is sampled. With ``window.chained``, the region gets as many pixels as a
    square with this side."""
    detail: int = Field(default=1280, ge=32, le=4096)
    """Longer side in pixels at which effects are drawn, if the region is that large."""
    spread: bool = False
    """Let flames, smoke and their light reach beyond the region. Always on for parts of the scene that are given by name."""
    pad: float = Field(default=0.06, ge=0, le=2)
    """Padding around the region, as a share of its size."""
    feather: float = Field(default=0.1, ge=0, le=1)
    """Width of the soft edge, as a share of the region's smaller side."""
    explicit_feather: bool = False
    """Also feather regions that have their own outline, such as objects. Giving ``feather`` turns this on."""
    tight: bool = False
    """Parts of the scene that are given by name keep their own outline, unless a feather is given."""
    fill: Literal["auto"] | bool = False
    """With ``window.chained``: whether the region is filled with a tile that is sampled apart from the frame. ``auto`` does so
    for water, a sky and other surfaces, if the prior needs it."""
    dilate: float = Field(default=0, ge=-4096, le=4096)
    """Pixels by which the mask grows, or shrinks if negative."""
    invert: bool = False
    """Edit what is black in the mask."""
    label: int = Field(default=0, ge=0, lt=2**31)
    """Label to edit in a mask with several objects; 0 for all of them."""
    track: bool = False
    """Move still masks along with the picture, by optical flow."""

    @model_validator(mode="before")
    @classmethod
    def _note_feather(cls, given: Any) -> Any:
        is_dict = isinstance(given, dict)
        return {"explicit_feather": "feather" in given, **given} if is_dict else given


class WindowConfig(Section):
    """Windows of frames that are sampled together."""

    frames: int = Field(default=14, ge=1, le=1024)
    """Frames sampled together."""
    overlap: int = Field(default=2, ge=0, le=64)
    """Sampled frames that two windows share, over which they are cross-faded."""
    stride: int = Field(default=1, ge=1, le=64)
    """Sample every Nth frame and the last one; the frames between interpolate the change along the flow."""
    fade: int = Field(default=6, ge=0, le=64)
    """Frames after the overlap over which the remaining difference of two windows fades out."""
    chained: bool = False
    """Windows stay within a shot, have a keyframe at each hit, and go on from the last keyframe of the
    window before, in place of ``overlap`` and ``fade``. The guidance target follows the loudness, and a text replaces the sound's
    phrases."""
    warm: bool = False
    """With ``chained``: a keyframe starts from the one before, and takes more steps the more has changed. Otherwise each keyframe
    starts from noise and takes all steps, as in the paper."""
    rate: float = Field(default=0, ge=0, le=240)
    """With ``chained``: denoise about this many frames a second together, by the loop of ``SoundiniPipeline``, in place of
    keyframes. They are at most ``stride`` frames apart. The preset ``pipeline`` has the settings for that."""

    @property
    def is_pipeline(self) -> bool:
        return self.chained and self.rate > 0

    @model_validator(mode="after")
    def _overlap_fits(self) -> WindowConfig:
        if self.overlap * 2 > self.frames:
            raise ValueError(
                Message(
                    "overlap ({overlap}) may be at most half of frames ({frames})",
                    {"overlap": self.overlap, "frames": self.frames},
                )
            )
        return self


class BlendedDiffusionConfig(Section):
    """The baseline ``method=blended-diffusion``, which edits every frame separately."""

    candidates: int = Field(default=3, ge=1, le=64)
    """Samples of each frame, of which the joint space chooses the best. The cost grows with their number."""


class LayeredAtlasesConfig(Section):
    """The baseline ``method=layered-atlases``, which edits one picture of the scene and maps it back to every frame."""

    steps: int = Field(default=500, ge=1, le=1_000_000)
    """Steps of the fit of each window."""
    points: int = Field(default=2000, ge=1, le=1_000_000)
    """Pixels sampled at each step, in addition to their right and lower neighbours."""
    learning_rate: float = Field(default=5e-3, gt=0, le=1)
    """Initial learning rate. It falls to a twentieth."""
    bootstrap: Share = 0.3
    """Share of the steps, from the first, in which the mask defines the foreground."""
    lambda_edges: float = Field(default=1.0, ge=0)
    """Differences of neighbouring pixels match the source. The weight of the colours is 1."""
    lambda_rigidity: float = Field(default=0.03, ge=0)
    """The layers' pictures are hardly distorted."""
    lambda_flow: float = Field(default=0.06, ge=0)
    """Pixels that correspond by the flow map to the same point of a picture."""
    lambda_alpha: float = Field(default=0.1, ge=0)
    """Pixels that correspond by the flow show the same layer."""
    lambda_sparsity: float = Field(default=0.02, ge=0)
    """The foreground's picture is empty where none of it is visible."""


class VqganClipConfig(Section):
    """The baseline ``method=vqgan-clip``, which optimises the codes of a VQGAN frame by frame."""

    iterations: int = Field(default=60, ge=1, le=10000)
    """Optimisation steps of each frame, each with a forward and a backward pass of the decoder."""
    step: float = Field(default=0.1, gt=0, le=10)
    """Step size of Adam on the latents, which have unit length in the embedded VQGAN."""
    init: Literal["previous", "source"] = "previous"
    """Initial codes of a frame: the result of the previous frame, or the frame's own codes. With ``source``, frames are optimised
    together."""
    weights: Literal["auto", "embedded", "vqgan_imagenet_f16_1024", "vqgan_imagenet_f16_16384"] = (
        "auto"
    )
    """The VQGAN: embedded, or an official one after ``soundini weights import``. ``auto`` prefers an official one for the models
    of the paper."""


class ComputeConfig(Section):
    """Device, arithmetic and memory."""

    device: str = "auto"
    """``auto`` (CUDA if available), ``cpu``, ``cuda``, ``cuda:1`` or ``mps``."""
    dtype: Literal["auto", "float32", "float16", "bfloat16"] = "auto"
    """Arithmetic of the diffusion model; ``auto`` is float16 on GPUs that compute it correctly, and bfloat16 on CPUs with fast
    instructions for it. On a CPU, CLIP's guidance takes bfloat16 too."""
    chunk: Literal["auto"] | Annotated[int, Field(ge=0)] = 0
    """Batch size of the network, in frames; 0 for a whole window. ``auto``, here and below, is the fastest choice that fits into
    the device's free memory."""
    memory: str = ""
    """Most memory that the edit may take, such as ``4GB``. To fit, it samples fewer frames at once, and then shorter windows."""
    checkpoint: Literal["auto"] | bool = False
    """Gradient checkpointing: recompute activations of the U-Net instead of storing them."""
    compile: bool = False
    """Compile the diffusion network with ``torch.compile``, which takes time at the start and needs a C++ compiler."""
    offload: Literal["auto"] | bool = False
    """Keep models that sampling steps do not use (the sound and text towers) on the CPU."""
    flow: Literal["auto", "dis", "raft"] = "auto"
    """Optical flow; ``auto`` is RAFT if its weights are installed, otherwise OpenCV DIS."""

    @property
    def frames_at_once(self) -> int:
        """``chunk``, or 1 before ``auto`` is resolved."""
        return 1 if self.chunk == "auto" else self.chunk

    @property
    def recomputes(self) -> bool:
        """``checkpoint``, or True before ``auto`` is resolved."""
        return bool(self.checkpoint)

    @property
    def offloads(self) -> bool:
        """``offload``, or True before ``auto`` is resolved."""
        return bool(self.offload)

    @field_validator("memory")
    @classmethod
    def _is_an_amount(cls, value: str) -> str:
        if value:
            parse_bytes(value)
        return value


class OutputConfig(Section):
    """The output file."""

    audio: Literal["auto", "guide", "source", "mix", "synthetic", "none"] = "auto"
    """Sound of the output. ``auto`` mixes the guiding sound with the video's own, and turns it down under speech; ``mix`` does
    not turn it down. ``guide`` is only the guiding sound, and ``source`` only the video's own. ``synthetic`` is ``auto`` with a
    made-up sound for each effect without one."""
    pixel_format: Literal["auto", "source", "yuv420p"] = "auto"
    """``auto`` is ``yuv420p``, which plays everywhere. ``source`` keeps the source's format if H.264 supports it (4:2:2, 4:4:4,
    RGB, 10 bits, an odd width or height), which many phones and browsers do not play."""
    crf: int = Field(default=18, ge=0, le=51)
    """H.264 quality: 0 is lossless, 18 visually lossless, 51 the worst."""
    x264_preset: Literal["veryfast", "faster", "medium", "slow"] = "faster"
    """Speed of encoding. Slower presets give a better picture at the same ``crf``."""
    location: bool = False
    """Keep the GPS position that the video holds. Masks and layers never have it."""


class Recipe(Section):
    """All settings of an edit."""

    seed: int = Field(default=0, ge=0, lt=2**63)
    """Random seed. A different seed gives a different picture."""
    preset: str = Field(default="fast", frozen=True)
    """The preset that the settings were made from. It is no setting itself, so it cannot be changed."""
    method: Method = "auto"
    """``auto`` lets the sound, the text and the models decide. ``drawn`` only draws effects. ``soundini`` always samples; a file
    then gets the preset ``pipeline``, unless you name the models. ``blended-diffusion``, ``layered-atlases`` and ``vqgan-clip``
    are the paper's baselines."""
    mattes: Literal["auto", "quick", "fine"] = "auto"
    """How figures and surfaces are found. ``fine`` is slower, and needs ``soundini weights fetch recommended``. After that
    download, ``auto`` uses fine mattes for materials, sampling, named regions and effects that cover a surface."""
    effect: EffectConfig = EffectConfig()
    sampling: SamplingConfig = SamplingConfig()
    guidance: GuidanceConfig = GuidanceConfig()
    joint: JointConfig = JointConfig()
    sound: SoundConfig = SoundConfig()
    region: RegionConfig = RegionConfig()
    window: WindowConfig = WindowConfig()
    blended: BlendedDiffusionConfig = BlendedDiffusionConfig()
    atlases: LayeredAtlasesConfig = LayeredAtlasesConfig()
    vqgan: VqganClipConfig = VqganClipConfig()
    compute: ComputeConfig = ComputeConfig()
    output: OutputConfig = OutputConfig()

    def implied_by(self, values: Mapping[str, Any]) -> dict[str, Any]:
        """Note that a feather was given, and shorten the overlap along with the windows."""
        implied: dict[str, Any] = {}
        if "region.feather" in values:
            implied["region.explicit_feather"] = True
        if isinstance(frames := values.get("window.frames"), int) and frames > 0:
            implied["window.overlap"] = min(self.window.overlap, frames // 2)
        return implied


def is_of_sampling(name: str) -> bool:
    """Return whether a dotted name is of a setting, or a section, that only sampling reads."""
    dotted = f"{name}."
    sampling = ("sampling.", "guidance.", "window.", "region.size.")
    return dotted.startswith(sampling) and not dotted.startswith("sampling.drift.")


def is_tuning(name: str) -> bool:
    """Return whether a setting says how to sample, and not what."""
    return is_of_sampling(name) and name != "guidance.text"
