"""The *recipe*: all settings of an edit, in sections. The command line, recipe files and the docs are generated from it.

The docstring of each setting is the help that users read. :mod:`.sound` holds the section of the sound.
"""

from collections.abc import Mapping
from contextlib import suppress
from typing import Annotated, Any, Literal

from pydantic import Field, field_validator, model_validator

from soundini.base.settings_files import parse_number
from soundini.config.parsing import parse_bytes
from soundini.config.pointing import parse_place, place_as_text
from soundini.config.section import Section, Share
from soundini.config.sound import SoundConfig

Method = Literal["auto", "soundini", "drawn", "blended-diffusion", "layered-atlases", "vqgan-clip"]
BASELINES = ("blended-diffusion", "layered-atlases", "vqgan-clip")
BASELINE_OF_SECTION = dict[str, str](zip(("blended", "atlases", "vqgan"), BASELINES, strict=True))


class DriftConfig(Section):
    """Motion of the pictures themselves, such as flames that rise and water that flows."""

    speed: float = Field(default=1.0, ge=0, le=10)
    """Factor on the speed at which flames rise and water flows. With 0 nothing travels, but effects still flicker."""


class SamplingConfig(Section):
    """Sampling of the diffusion model."""

    method: Literal["ddpm", "ddim", "lcm"] = "ddpm"
    """The step: ``ddpm`` is the paper's, and ``lcm`` is for consistency models."""
    steps: int = Field(default=14, ge=1, le=1000)
    """Network evaluations from the noise level ``start`` down to the clean frame. With a second stage, soft pictures
    such as mist get twice as many, and still ones such as meadows four times."""
    start: Share = 0.76
    """Noise level at which sampling starts, as ``strength`` in diffusers: 1 is pure noise, and 0.3 keeps the picture's
    structure. For more of an edit, raise ``effect.amount`` instead."""
    coarse: int = Field(default=120, ge=0, le=2048)
    """Size at which frames are first sampled, like ``region.size``. They then grow to that in stages, which share the
    steps. With 0 there is one stage, as in the paper."""
    eta: Share = 0.0
    """``ddim`` only: share of fresh noise at each step."""
    noise: Literal["shared", "independent", "warped"] = "warped"
    """Noise of the frames: ``shared`` by all at the start, as in the paper, ``independent``, or ``warped`` along the flow."""
    class_label: Literal["random"] | Annotated[int, Field(ge=0)] = "random"
    """Class-conditional models (``paper-512``) only: an ImageNet class, or a random one at each step."""
    cfg_scale: float = Field(default=1.0, ge=0, le=30)
    """Priors that read text: scale of classifier-free guidance. 1 is none, and halves the cost of a step."""
    aids: bool = True
    """Use the aids that have no setting of their own, such as the start from a colour and a pass for each picture of a
    sound. The preset ``paper`` runs without them."""
    drift: DriftConfig = DriftConfig()
    """Motion of the pictures themselves, drawn or sampled."""


class AugmentSettings(Section):
    """Augmented views of the region for the image encoder."""

    views: int = Field(default=8, ge=1, le=64)
    """Views of each frame at each step. The first one is not augmented."""
    min_scale: float = Field(default=0.4, gt=0, le=4)
    """Minimum side of a view, as a share of the region's."""
    max_scale: float = Field(default=1.0, gt=0, le=4)
    """Maximum side of a view, as a share of the region's."""
    rotation: float = Field(default=10, ge=0, le=180)
    """Maximum rotation in degrees."""
    shift: Share = 0.1
    """Maximum shift of a full-size view, as a share of the region."""
    local: bool = True
    """Cut the views of each frame around random points of its region, with their surroundings. In the paper, all frames have the
    same views, and what is outside the region is grey."""
    size: int = Field(default=96, ge=0, le=1024, multiple_of=32)
    """Side of a view in pixels, or 0 for the image encoder's own. CLIP takes half the time for 160 as for its 224."""
    noise: Share = 0.05
    """Standard deviation of the noise that is added to each view, so that guidance cannot rely on faint patterns."""


class GuidanceConfig(Section):
    """Guidance of the sampler by the sound, with the loss L = sum of lambda times term."""

    gradient: Literal["exact", "fast"] = "exact"
    """``exact`` computes the gradient through the network, as in the paper. ``fast`` treats the network's output as constant,
    which needs less time and memory."""
    limit: float = Field(default=0, ge=0, le=10)
    """Most by which the losses may shift the noise that is predicted for a frame, as a root mean square; 0 for no limit."""
    lambda_sound: float = Field(default=4800, ge=0)
    """L_SG: the region looks as the sound suggests."""
    lambda_directional: float = Field(default=1000, ge=0)
    """L_DSG: the region changes as the sound changes."""
    min_change: float = Field(default=0.1, ge=0, le=2)
    """L_DSG: ignore pairs of frames whose sounds are closer than this in the joint space."""
    text: str = ""
    """A material that ``soundini effects`` lists, or a description of what the region should look like. A description needs
    CLIP: ``soundini weights fetch clip_vit_b32``."""
    lambda_text: float = Field(default=4800, ge=0)
    """Weight of L_SG when a text takes the place of the sound. With 0, the text is ignored."""
    lambda_flow: float = Field(default=7000, ge=0)
    """L_flow: what moves with the scene keeps its look. With 0, nothing is averaged along the flow."""
    lambda_background: float = Field(default=1000, ge=0)
    """L_back: outside the mask, predicted frames resemble the source."""
    lambda_range: float = Field(default=50, ge=0)
    """Predicted pixels stay within [-1, 1]."""
    smooth: int = Field(default=1, ge=0, le=1)
    """With 1, each step computes the gradient of only some frames, and shares it along the flow. The paper has 0."""
    flow_on: Literal["source", "predicted"] = "source"
    """With ``source``, L_flow moves the predicted frames directly along the flow of the source. With ``predicted`` it acts
    through its gradient, as in the paper, and RAFT measures the flow at every step unless an aid has set one."""
    perceptual: Literal["auto", "lpips", "imagenet", "none"] = "none"
    """Perceptual part of L_back; ``auto`` is LPIPS if its weights are installed, otherwise the ImageNet network."""
    augment: AugmentSettings = AugmentSettings()
    """Augmented views for the image encoder."""

    @property
    def words(self) -> str:
        """The text that guides sampling: ``text``, or an empty string if its weight is 0."""
        return self.text if self.lambda_text else ""

    @property
    def lambda_target(self) -> float:
        """The weight of L_SG, towards the text if there is one."""
        return self.lambda_text if self.words else self.lambda_sound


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
    a classifier. With ``auto``, ``paper-small`` takes the former; large packs take the first published one that is installed,
    or the phrases."""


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
    """Amount of the effect: 0.5 is half the flames or half the sea, and keeps what was sampled. 2 is twice as much for a quiet
    sound; a loud one has the full effect at 1 already. Less of a world is calmer."""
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
        """Store the size as a number. The command line and batches give it as text."""
        with suppress(ValueError):  # the effect says what is wrong
            if isinstance(size := settings.get("size"), str):
                return {**settings, "size": parse_number(size)}
        return settings

    _read_point = field_validator("place", mode="before")(place_as_text)

    @field_validator("place")
    @classmethod
    def _check_place(cls, value: str) -> str:
        return value.strip() if parse_place(value) else ""

    def __hash__(self) -> int:
        return hash((self.name, self.amount, self.exposures, *sorted(self.settings.items())))


class RegionConfig(Section):
    """The region that is edited."""

    size: int = Field(default=208, ge=32, le=2048)
    """Size at which the padded region is sampled: it gets as many pixels as a square with this side."""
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
    """Whether a picture is sampled apart from the scene, and laid over the region as a surface. ``auto`` stages each picture
    as it suits the shot, and with ``false`` it is sampled in the frame."""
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
        if not isinstance(given, dict):
            return given
        return {"explicit_feather": "feather" in given, **given}


class WindowConfig(Section):
    """Windows of frames that are sampled together."""

    frames: int = Field(default=10, ge=1, le=1024)
    """Frames sampled together. Each window begins with the last one of the window before."""
    stride: int = Field(default=1, ge=1, le=64)
    """Sample every Nth frame and the last one; the frames between are interpolated along the flow. Giving it sets ``rate``
    to 0, unless that is given too."""
    rate: float = Field(default=0, ge=0, le=240)
    """Sample about this many frames a second, at most ``stride`` frames apart. With 0, ``stride`` alone decides."""


class BlendedDiffusionConfig(Section):
    """The baseline ``method=blended-diffusion``, which edits every frame separately."""

    candidates: int = Field(default=3, ge=1, le=64)
    """Samples of each frame, of which the joint space chooses the best. The cost grows with their number."""


class LayeredAtlasesConfig(Section):
    """The baseline ``method=layered-atlases``, which edits one picture of the scene and maps it back to every frame."""

    steps: int = Field(default=500, ge=1, le=1_000_000)
    """Steps of the fit of each window."""


class VqganClipConfig(Section):
    """The baseline ``method=vqgan-clip``, which optimises the codes of a VQGAN frame by frame."""

    iterations: int = Field(default=60, ge=1, le=10000)
    """Optimisation steps of each frame, each with a forward and a backward pass of the decoder."""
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
    def _check_memory(cls, value: str) -> str:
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
    """H.264 quality: 0 is lossless, 18 visually lossless, 51 the worst. Phones and browsers need not play 0."""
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
    """``soundini`` is the paper's method, and ``drawn`` only draws effects. ``blended-diffusion``, ``layered-atlases`` and
    ``vqgan-clip`` are the paper's baselines. ``auto`` lets the preset, the text and the models decide."""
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

    @property
    def samples_frames(self) -> bool:
        """Whether ``method`` is the paper's method or a baseline, both of which sample the frames."""
        return self.method not in ("auto", "drawn")

    def implied_by(self, values: Mapping[str, Any]) -> dict[str, Any]:
        """Return the implied changes: a given feather sets ``region.explicit_feather``, and a given stride turns off the rate."""
        implied: dict[str, Any] = {}
        if "region.feather" in values:
            implied["region.explicit_feather"] = True
        if "window.stride" in values:
            implied["window.rate"] = 0
        return implied


def is_of_sampling(name: str) -> bool:
    """Return whether a dotted name belongs to a setting, or a section, that only sampling reads."""
    dotted = f"{name}."
    sampling = ("sampling.", "guidance.", "window.", "region.size.")
    return dotted.startswith(sampling) and not dotted.startswith("sampling.drift.")


def is_tuning(name: str) -> bool:
    """Return whether a setting tunes the sampler. That is every setting of sampling except ``guidance.text``."""
    return is_of_sampling(name) and name != "guidance.text"
