"""The form of an edit, which the page sends to ``POST /api/v1/jobs``, and the settings that it asks for."""

from collections.abc import Container
from typing import Annotated, Any, Literal

from pydantic import AfterValidator, Field, model_validator

from soundini.config.presets import parse_assignments, preset_of
from soundini.config.recipe import Method, Recipe
from soundini.config.section import Section, with_values
from soundini.editing.request.edit import OWN_METHODS, is_sampled, preset_for
from soundini.editing.request.paths import is_mask_file
from soundini.editing.request.starting import PLAIN_PRESETS
from soundini.errors import ConfigError, Message
from soundini.models.ready import READY_PACK
from soundini.models.store import LIGHT_PACK, SMALL_PACK
from soundini.web.limits import Limits, about

FileId = Annotated[str, Field(pattern=r"^[0-9a-f]{32}$")]
Place = Annotated[float, Field(ge=-1, le=1)]
Scope = Literal["frame", "eight", "all"]
READY = "ready"
"""The ``material`` of a form whose description names a ready one."""
EXAMPLE = "example"
"""The ``film`` of a form that takes the shipped result of the example of diffusion."""
FIELD_SETTINGS = {
    "seed": "seed",
    "method": "method",
    "strength": "effect.amount",
    "dilate": "region.dilate",
    "feather": "region.feather",
    "track": "region.track",
    "heard_as": "sound.heard_as",
    "effect": "effect.name",
    "place": "effect.place",
    "times": "sound.times",
    "during": "sound.during",
}
"""Fields of a form that are settings of a recipe; one that is None, empty or ``auto`` leaves the preset's value."""
_OF_ONE_SOUND = ("sound.", "effect.name", "effect.place", "effect.settings")
Bound = Annotated[str, Field(pattern=r"^[0-9]{1,9}(\.[0-9]{1,9}s|s)?$")]


class PaintedMask(Section):
    """A mask painted on one frame."""

    frame: int = Field(ge=0, lt=10**9)
    """Number of the frame in the video, from 0."""
    file: FileId
    """A picture of the video's size; what is white, or covered by its alpha, is edited."""


def _no_path(item: str | PaintedMask) -> str | PaintedMask:
    if isinstance(item, str) and is_mask_file(item):
        raise ValueError(Message("a path names no file here; upload the mask, and give its id"))
    return item


_Settings = Annotated[tuple[Annotated[str, Field(max_length=1000)], ...], Field(max_length=200)]
_Named = Annotated[str, Field(min_length=1, max_length=2000)]
_Repair = Annotated[_Named | PaintedMask, AfterValidator(_no_path)]
Repairs = Annotated[tuple[_Repair, ...], Field(max_length=50)]


class FurtherSound(Section):
    """A sound of an edit, and where it acts."""

    sound: FileId | Literal["self", ""] = ""
    """The uploaded sound (or video with sound), or ``self`` for the video's own; required too, unless there is an ``effect``, or
    words in the ``description``."""
    masks: tuple[PaintedMask, ...] = Field(default=(), max_length=100)
    """Painted keyframes; no two of one frame."""
    region: str | None = Field(default=None, max_length=100)
    """Parts of the scene by name, several joined by commas: ``sky``, ``person,animal``."""
    whole_frame: bool = False
    """Edit everything. If frames are sampled, the subject stays, and all else becomes the sound's world."""
    object: str | None = Field(default=None, max_length=2000)
    """An object that is followed, as for ``--object``: ``0.4,0.6@48``, several joined by semicolons, or ``subject``."""
    add: Repairs = ()
    """What joins the region through its shot: an ``object``, parts of the scene, or a mask that is carried from its frame."""
    keep: Repairs = ()
    """What stays as it is through its shot, as for ``--keep``; written like ``add``."""
    track: bool | None = None
    """Carry the mask along the optical flow; by default where there are several keyframes."""
    strength: float = Field(default=1.0, ge=0, le=4)
    """Amount of the effect, as ``effect.amount``: 0.5 gives half the flames."""
    heard_as: str = Field(default="", max_length=2000)
    """Name of the sound, if the models recognise it wrongly: ``rain``, ``rain=0.7,wind=0.3``, or by its own seconds
    ``0s:fire,4.2s:rain``. It takes the words of ``GET /api/v1/sound-classes``, and every class that ``soundini hear`` prints."""
    effect: str = Field(default="", max_length=100)
    """Effect to draw, whatever the sound is. ``GET /api/v1/effects`` lists them, with their settings."""
    place: str = Field(default="", max_length=20_000)
    """Where a fire, an explosion or a bolt stands, as ``effect.place``: ``0.3,0.8``, or ``0.3,0.8@48`` in frame 48."""
    times: str = Field(default="auto", max_length=200_000)
    """Seconds of the video at which the effect hits, as ``sound.times``: ``1.5,3``, ``none``, or ``auto`` as heard."""
    during: str = Field(default="", max_length=20_000)
    """Seconds of the video in which the effect and its sound are there, as ``sound.during``: ``0s-3s,5s-8s``."""
    description: str | None = Field(default=None, max_length=500)
    """Words for a picture that ``paper-cpu`` samples in place of an effect. If they are empty, it shows the sound."""
    material: FileId | Literal["", "ready"] = ""
    """A finished preview with a ``description``. What it sampled is painted again, and nothing is sampled. Or ``ready``, if
    the ``description`` is a name from ``GET /api/v1/materials``: that needs no CLIP."""
    generate: bool = False
    """Sample the frames themselves for the ``description`` by the paper's method, with ``paper-small`` and the server's prior,
    and no material. Stable Diffusion as a prior has never run with real weights."""
    settings: _Settings = ()
    """Settings of the section ``sound``, and those of its effect."""


class EditForm(FurtherSound):
    """An edit, by the ids of uploaded files.

    Painted masks, a box and an ellipse say where to edit (several of them: their union), or parts of the scene by name, an
    object, or the whole frame. Without any of these the effect goes where it belongs.
    """

    video: FileId | Literal[""] = ""
    """The uploaded video; required when the edit is submitted."""
    box: tuple[Place, Place, Place, Place] | None = None
    """Left, top, width and height, as shares of the frame."""
    ellipse: tuple[Place, Place, Place, Place] | None = None
    """Centre x and y, radius across and down, as shares of the frame."""
    dilate: float = Field(default=0, ge=-512, le=512)
    """Pixels by which the mask grows, or shrinks where negative."""
    feather: float | None = Field(default=None, ge=0, le=1)
    """Soft edge, as a share of the region's smaller side; None for the preset's."""
    preset: str = Field(default="", max_length=64)
    """Settings to begin with; ``fast`` and ``quality`` draw at once. A sound gets the paper's method if the form names no
    preset, effect, description or method. If the server lacks torch or CLIP, it is drawn, and the job has a note."""
    settings: _Settings = ()
    """More settings, ``section.name=value`` each, as for ``soundini edit --set``; settings of ``compute`` are refused.
    A field for the same setting, such as ``seed``, wins unless it has its default."""
    film: FileId | Literal["", "example"] = ""
    """A finished job of this video, or ``example`` for the example of diffusion. Its frames are taken, and only the part and the
    sound are made anew."""
    start: Bound | None = None
    """First frame (``48``) or time (``2.0s``) of the part to edit."""
    end: Bound | None = None
    """One past the last frame, or time."""
    scope: Scope = "all"
    """One frame, eight neighbouring frames, or the whole part."""
    at: int = Field(default=0, ge=0, lt=10**9)
    """Number in the video of the frame that the scopes ``frame`` and ``eight`` show."""
    seed: int = Field(default=0, ge=0, lt=2**53)
    """Seed of the noise: another seed gives another picture."""
    method: Method = "auto"
    """``auto`` for the preset's, ``soundini`` for the paper's method, ``drawn`` for effects alone, or a baseline."""
    layer: Literal["mov", "webm"] | None = None
    """Write the effect of the whole part by itself too, transparent: ProRes 4444, or VP9."""
    also: tuple[FurtherSound, ...] = Field(default=(), max_length=7)
    """More sounds, each with its place. Each changes the result of those before it, and all of them are heard."""

    @model_validator(mode="after")
    def _keyframes_differ(self) -> EditForm:
        frames = [mask.frame for mask in self.masks]
        if len(set(frames)) < len(frames):
            raise ValueError(Message("two masks are painted on one frame; keep one of them"))
        return self

    @model_validator(mode="after")
    def _shapes_have_an_area(self) -> EditForm:
        for shape in (self.box, self.ellipse):
            if shape is not None and min(shape[2:]) <= 0:
                raise ValueError(Message("a box or an ellipse without an area; draw it larger"))
        return self

    @model_validator(mode="after")
    def _one_way(self) -> EditForm:
        drawn = bool(self.masks or self.box or self.ellipse)
        if self.whole_frame and drawn:
            raise ValueError(Message("the whole frame and a mask at once; leave one of them out"))
        if self.object is not None and (drawn or self.whole_frame or self.region is not None):
            raise ValueError(Message("an object and a mask at once; leave one of them out"))
        if self.region is not None and (drawn or self.whole_frame):
            raise ValueError(
                Message("a part of the scene and a mask at once; leave one of them out")
            )
        return self

    @property
    def tracks(self) -> bool:
        """Whether the mask follows the motion in the picture."""
        return len(self.masks) > 1 if self.track is None else self.track

    @property
    def objects(self) -> list[str]:
        """The marks of each thing that is followed for the first sound."""
        clicks = (one for one in (*self.add, *self.keep) if isinstance(one, str) and "@" in one)
        return [*filter(None, [self.object]), *clicks]

    @property
    def painted(self) -> list[PaintedMask]:
        """All masks of the first sound."""
        return [one for one in (*self.masks, *self.add, *self.keep) if isinstance(one, PaintedMask)]

    @property
    def traced(self) -> list[bool]:
        """Whether each sound has an object that can be played while it is followed. Repairs need all of its matte."""
        return [bool(one.object) and not (one.add or one.keep or self.keep) for one in self.each]

    def without_repairs(self, numbers: Container[int]) -> EditForm:
        """Return the same form, in which some sounds add and keep nothing."""
        first, *also = (
            one.model_copy(update={"add": (), "keep": ()} if number in numbers else {})
            for number, one in enumerate((self, *self.also))
        )
        return self.model_copy(update={"add": first.add, "keep": first.keep, "also": tuple(also)})

    @property
    def has_fixed_masks(self) -> bool:
        """Whether all masks are known without looking at a frame. Objects count: a draft shows what is known of them."""
        return not self.needs_clip and not any(
            one.tracks
            or one.region
            or one.add
            or one.keep
            or (one.is_described and not (one.object or one.masks))
            for one in self.each
        )

    @property
    def is_described(self) -> bool:
        return any(alone.description is not None for alone in (self, *self.also))

    @property
    def needs_clip(self) -> bool:
        return not self.film and any(
            one.description is not None and one.material != READY for one in (self, *self.also)
        )

    @property
    def is_generated(self) -> bool:
        """Whether any of its sounds asks for diffusion."""
        return any(alone.generate for alone in (self, *self.also))

    @property
    def _instant_preset(self) -> str:
        """The preset of those of its sounds that are not generated."""
        is_for_sampling = self.is_generated and self.preset not in PLAIN_PRESETS
        return "fast" if is_for_sampling or (self.is_described and not self.preset) else self.preset

    def undescribed(self, **changes: object) -> EditForm:
        """Return the same form, in which the first sound is drawn."""
        plain = {"description": None, "generate": False, "preset": self._instant_preset}
        return self.model_copy(update=plain | changes)

    def pack(self, usual: str) -> str:
        """Return the models that it needs on a server that usually has others."""
        if self.is_generated:
            return SMALL_PACK
        return LIGHT_PACK if self.needs_clip else READY_PACK if self.is_described else usual

    @property
    def files(self) -> list[str]:
        """Ids of all files in the form."""
        named = [self.video]
        for form in self.each:
            named += [form.sound, *(mask.file for mask in form.painted)]
        return [name for name in named if name not in ("", "self")]

    @property
    def each(self) -> tuple[EditForm, ...]:
        """The forms of edits by each sound alone, in their order."""
        first = self.model_copy(update={"also": ()})
        shared = tuple(
            line for line in self.settings if not line.lstrip().startswith(_OF_ONE_SOUND)
        )
        nowhere = {"box": None, "ellipse": None}
        others = (
            first.model_copy(
                update={**nowhere, **dict(more), "settings": (*shared, *more.settings)}
            )
            for more in self.also
        )
        drawn = {"preset": self._instant_preset}
        return tuple(
            one if one.generate else one.model_copy(update=drawn) for one in (first, *others)
        )


def refuse_gaps(form: EditForm) -> None:
    """Refuse a form that lacks a video or a sound, or that no one pack can do."""
    with about("video"):
        if not form.video:
            raise ConfigError("choose a video first")
    with about("sound"):
        if not all(alone.sound or alone.effect or alone.description for alone in form.each):
            raise ConfigError("choose a sound first, or the video's own")
    with about("description"):
        if any(alone.generate and alone.description is None for alone in form.each):
            raise ConfigError("give a description to generate; an empty one stands for the sound")
        if len({alone.generate for alone in form.each if alone.description is not None}) > 1:
            raise ConfigError(
                "a material and diffusion do not go into one edit; download one, and edit that video"
            )


def values_of(form: EditForm) -> dict[str, Any]:
    """Return the settings that a form names for its first sound, by their dotted names."""
    for assignment in form.settings:
        if assignment.partition("=")[0].split(".")[0].strip() == "compute":
            raise ConfigError(
                "{text!r}: settings of compute are the server's to choose", text=assignment
            )
    written = parse_assignments(form.settings)
    values = {setting: getattr(form, field) for field, setting in FIELD_SETTINGS.items()}
    values["region.track"] = form.tracks
    for field, setting in FIELD_SETTINGS.items():
        if setting in written and getattr(form, field) == EditForm.model_fields[field].default:
            del values[setting]
    if form.description is not None:
        values |= {"guidance.text": form.description, "effect.name": None}
    return written | {name: v for name, v in values.items() if v not in (None, "", "auto")}


def recipe_of(form: EditForm, limits: Limits, models: str, prior: str = "") -> Recipe:
    """Return the settings that a form asks for, on a server with these models and this prior for ``generate``."""
    first = form.each[0]
    pack = first.pack(models)
    preset = preset_for(pack, first.preset or preset_of(pack), prior if form.generate else "")
    recipe = with_values(preset, values_of(form))
    is_baseline = recipe.samples_frames and recipe.method not in OWN_METHODS
    if form.description is not None and not (form.generate and is_baseline):
        recipe = recipe.replace(method="soundini" if form.generate else "auto")
    if is_sampled(recipe, pack):
        _refuse_excess(recipe, limits)
    return recipe


def steps_of(recipe: Recipe) -> int:
    """Return the sampling steps of a window, without loading any models."""
    if recipe.method == "vqgan-clip":
        return recipe.vqgan.iterations
    candidates = recipe.blended.candidates if recipe.method == "blended-diffusion" else 1
    return recipe.sampling.steps * candidates


def _refuse_excess(recipe: Recipe, limits: Limits) -> None:
    steps = steps_of(recipe)
    if recipe.method == "layered-atlases":
        steps = max(steps, recipe.atlases.steps)
    amounts = {
        "steps": (steps, limits.steps),
        "region.size": (recipe.region.size, limits.region_size),
        "window.frames": (recipe.window.frames, limits.window_frames),
        "guidance.augment.views": (recipe.guidance.augment.views, limits.views),
    }
    for name, (value, most) in amounts.items():
        if value > most:
            raise ConfigError(
                "{name}: {value} is more than the {most} that are allowed here",
                name=name,
                value=value,
                most=most,
            )
