"""The form: the JSON by which the page or a program asks for an edit. This module also turns a form into a recipe.

A form names files by the ids of their uploads. It holds the fields of its first sound itself, and those of further sounds in
``also``. A sound gets a drawn effect, or with a ``description`` a material, or with ``generate`` diffusion (the paper's method).
The docstrings of the fields are the API's reference.
"""

from collections.abc import Container, Mapping, Sequence
from typing import Annotated, Any, Literal

from pydantic import AfterValidator, Field, model_validator

from soundini.config.presets import parse_assignments, preset_of
from soundini.config.recipe import Method, Recipe
from soundini.config.section import Section, with_values
from soundini.editing.request.edit import OWN_METHODS, EditRequest, is_sampled, preset_for
from soundini.editing.request.paths import is_mask_file
from soundini.editing.request.starting import PLAIN_PRESETS
from soundini.errors import ConfigError, Message
from soundini.models.ready import READY_PACK
from soundini.models.store import LIGHT_PACK, SMALL_PACK
from soundini.web.errors import blaming
from soundini.web.limits import Limits

FileId = Annotated[str, Field(pattern=r"^[0-9a-f]{32}$")]
_FrameShare = Annotated[float, Field(ge=-1, le=1)]
Scope = Literal["frame", "eight", "all"]
READY = "ready"
"""Value of ``material`` if the description names a built-in material."""
EXAMPLE = "example"
"""Value of ``film`` that selects the shipped result of the diffusion example."""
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
"""The recipe setting for each field of a form. A value of None, empty or ``auto`` keeps the preset's value."""
_PER_SOUND_SETTINGS = ("sound.", "effect.name", "effect.place", "effect.settings")
"""Settings that further sounds do not inherit from the first."""
_Moment = Annotated[str, Field(pattern=r"^[0-9]{1,9}(\.[0-9]{1,9}s|s)?$")]


class PaintedMask(Section):
    """A mask painted on one frame."""

    frame: int = Field(ge=0, lt=10**9)
    """Number of the frame in the video, from 0."""
    file: FileId
    """A picture of the video's size; what is white, or covered by its alpha, is edited."""


def _refuse_path(item: str | PaintedMask) -> str | PaintedMask:
    if isinstance(item, str) and is_mask_file(item):
        raise ValueError(Message("a path names no file here; upload the mask, and give its id"))
    return item


_Settings = Annotated[tuple[Annotated[str, Field(max_length=1000)], ...], Field(max_length=200)]
_Named = Annotated[str, Field(min_length=1, max_length=2000)]
_Correction = Annotated[_Named | PaintedMask, AfterValidator(_refuse_path)]
_Corrections = Annotated[tuple[_Correction, ...], Field(max_length=50)]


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
    add: _Corrections = ()
    """What joins the region through its shot: an ``object``, parts of the scene, or a mask that is carried from its frame."""
    keep: _Corrections = ()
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
    box: tuple[_FrameShare, _FrameShare, _FrameShare, _FrameShare] | None = None
    """Left, top, width and height, as shares of the frame."""
    ellipse: tuple[_FrameShare, _FrameShare, _FrameShare, _FrameShare] | None = None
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
    start: _Moment | None = None
    """First frame (``48``) or time (``2.0s``) of the part to edit."""
    end: _Moment | None = None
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
    def _has_one_kind_of_region(self) -> EditForm:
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
        """Whether the mask is carried along the optical flow."""
        return len(self.masks) > 1 if self.track is None else self.track

    @property
    def objects(self) -> list[str]:
        """The marks of each object that is tracked for the first sound."""
        clicks = (x for x in (*self.add, *self.keep) if isinstance(x, str) and "@" in x)
        return [*filter(None, [self.object]), *clicks]

    @property
    def painted(self) -> list[PaintedMask]:
        """All mask files of the first sound."""
        return [x for x in (*self.masks, *self.add, *self.keep) if isinstance(x, PaintedMask)]

    @property
    def all_sounds(self) -> tuple[FurtherSound, ...]:
        return self, *self.also

    @property
    def traced(self) -> list[bool]:
        """For each sound, whether its object can be previewed during tracking. ``add`` and ``keep`` need the finished matte."""
        return [bool(x.object) and not (x.add or x.keep or self.keep) for x in self.all_sounds]

    def without_corrections(self, sounds: Container[int]) -> EditForm:
        """Return a copy in which ``add`` and ``keep`` are cleared for the sounds with the given indices."""
        numbers = range(len(self.all_sounds))
        return update_sounds(
            self, [{"add": (), "keep": ()} if n in sounds else {} for n in numbers]
        )

    @property
    def has_fixed_masks(self) -> bool:
        """Whether all masks are known without analysing the video. For objects, the frames tracked so far are enough."""
        return not self.needs_clip and not any(
            x.tracks
            or x.region
            or x.add
            or x.keep
            or (x.is_described and not (x.object or x.masks))
            for x in self.per_sound
        )

    @property
    def is_described(self) -> bool:
        return any(sound.description is not None for sound in self.all_sounds)

    @property
    def needs_clip(self) -> bool:
        return not self.film and any(
            x.description is not None and x.material != READY for x in self.all_sounds
        )

    @property
    def is_generated(self) -> bool:
        """Whether any of its sounds asks for the paper's method."""
        return any(sound.generate for sound in self.all_sounds)

    @property
    def may_be_world(self) -> bool:
        """Whether the first sound gets the whole frame and the paper's method."""
        return self.whole_frame and self.generate

    @property
    def _drawing_preset(self) -> str:
        """The preset of the sounds that do not get the paper's method."""
        is_for_sampling = self.is_generated and self.preset not in PLAIN_PRESETS
        return "fast" if is_for_sampling or (self.is_described and not self.preset) else self.preset

    def as_drawn(self, **changes: object) -> EditForm:
        """Return the same form, in which the first sound gets a drawn effect and other fields may change."""
        plain = {"description": None, "generate": False, "preset": self._drawing_preset}
        return self.model_copy(update=plain | changes)

    def pack(self, default: str) -> str:
        """Name the model pack that the form needs. ``default`` is the server's pack."""
        if self.is_generated:
            return SMALL_PACK
        return LIGHT_PACK if self.needs_clip else READY_PACK if self.is_described else default

    @property
    def files(self) -> list[str]:
        """Ids of all files in the form."""
        named = [self.video]
        for form in self.per_sound:
            named += [form.sound, *(mask.file for mask in form.painted)]
        return [name for name in named if name not in ("", "self")]

    @property
    def per_sound(self) -> tuple[EditForm, ...]:
        """A single-sound form for each of the sounds."""
        first = self.model_copy(update={"also": ()})
        shared = tuple(
            line for line in self.settings if not line.lstrip().startswith(_PER_SOUND_SETTINGS)
        )
        no_shapes = {"box": None, "ellipse": None}
        others = (
            first.model_copy(
                update={**no_shapes, **dict(more), "settings": (*shared, *more.settings)}
            )
            for more in self.also
        )
        drawn = {"preset": self._drawing_preset}
        return tuple(x if x.generate else x.model_copy(update=drawn) for x in (first, *others))


def update_sounds[Edit: (EditForm, EditRequest)](
    edit: Edit, changes: Sequence[Mapping[str, Any]]
) -> Edit:
    """Copy a form or a request with new values for the fields of each sound."""
    first, *others = changes
    also = tuple(x.model_copy(update=values) for x, values in zip(edit.also, others, strict=True))
    return edit.model_copy(update={**first, "also": also})


def refuse_incomplete(form: EditForm) -> None:
    """Refuse a form that lacks a video or a sound, or that would need two model packs."""
    with blaming("video"):
        if not form.video:
            raise ConfigError("choose a video first")
    with blaming("sound"):
        if not all(
            single.sound or single.effect or single.description for single in form.per_sound
        ):
            raise ConfigError("choose a sound first, or the video's own")
    with blaming("description"):
        if any(single.generate and single.description is None for single in form.per_sound):
            raise ConfigError("give a description to generate; an empty one stands for the sound")
        if (
            len({single.generate for single in form.per_sound if single.description is not None})
            > 1
        ):
            raise ConfigError(
                "a material and diffusion do not go into one edit; download one, and edit that video"
            )


def settings_of(form: EditForm) -> dict[str, Any]:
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
    """Build the recipe of a form's first sound. ``models`` and ``prior`` (for ``generate``) are the server's."""
    first = form.per_sound[0]
    pack = first.pack(models)
    preset = preset_for(pack, first.preset or preset_of(pack), prior if form.generate else "")
    recipe = with_values(preset, settings_of(form))
    is_baseline = recipe.samples_frames and recipe.method not in OWN_METHODS
    if form.description is not None and not (form.generate and is_baseline):
        recipe = recipe.replace(method="soundini" if form.generate else "auto")
    if is_sampled(recipe, pack):
        _check_limits(recipe, limits)
    return recipe


def steps_of(recipe: Recipe) -> int:
    """Return the sampling steps of a window, without loading any models."""
    if recipe.method == "vqgan-clip":
        return recipe.vqgan.iterations
    candidates = recipe.blended.candidates if recipe.method == "blended-diffusion" else 1
    return recipe.sampling.steps * candidates


def _check_limits(recipe: Recipe, limits: Limits) -> None:
    steps = steps_of(recipe)
    if recipe.method == "layered-atlases":
        steps = max(steps, recipe.atlases.steps)
    amounts = {
        "steps": (steps, limits.steps),
        "region.size": (recipe.region.size, limits.region_size),
        "window.frames": (recipe.window.frames, limits.window_frames),
        "guidance.augment.views": (recipe.guidance.augment.views, limits.views),
    }
    for name, (value, limit) in amounts.items():
        if value > limit:
            raise ConfigError(
                "{name}: {value} is more than the {most} that are allowed here",
                name=name,
                value=value,
                most=limit,
            )
