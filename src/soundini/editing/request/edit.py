"""The *request* for an edit of one video file: its inputs, outputs, region, models and settings.

The command, Python, batches and HTTP all make this same request. A *recipe* is all the settings of one sound, a *pack* is a
named set of models, and a *correction* is an area that the user protects (``keep``) or includes (``add``).
"""

import re
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, Literal, Self

from pydantic import ValidationInfo, field_validator, model_validator

from soundini.config.presets import PIPELINE, load_preset
from soundini.config.recipe import BASELINES, Recipe, RegionConfig
from soundini.config.section import Section, with_values
from soundini.config.sound import SoundConfig
from soundini.editing.request.paths import (
    changed_mask,
    is_mask_file,
    keyed_path,
    sidecar_path,
    spelled_on_disk,
)
from soundini.models.advice import advice
from soundini.models.config import EMBEDDED, preset_changes
from soundini.models.hub import is_pinned
from soundini.models.ready import READY_PACK
from soundini.models.store import (
    LIGHT_PACK,
    OWN_ENCODERS,
    PACKS,
    SMALL_PACK,
    UNETS,
)

Way = Literal["effect", "material", "paper"]
"""How a sound is shown. ``paper`` covers every method that samples frames, including the baselines."""
OWN_METHODS = ("auto", "soundini")
"""The values of ``method`` that are neither a baseline nor ``drawn``."""
PRESET_PACKS = (*PACKS, READY_PACK)
"""Packs that have presets of their own."""
MATERIAL_PACKS = (READY_PACK, LIGHT_PACK)
MASK_SETTINGS = ("label", "track", "dilate", "feather", "explicit_feather", "invert", "spread")
"""Settings in ``region`` that apply to one particular mask, so that further sounds do not inherit them."""


_QUALITY = {"output.x264_preset": "medium", "effect.figures": "followed"}
_LIGHT_PRESETS = {
    "fast": {},
    "quality": {**_QUALITY, "sampling.steps": 64, "guidance.augment.views": 4},
}
_READY_PRESETS = {"fast": {}, "quality": _QUALITY}
_SMALL_PRESETS = {
    "fast": {},
    "quality": {**_QUALITY, "region.size": 304, "window.rate": 12},
}


SELF = "self"
"""Names the audio track of the edited video as the sound."""
NO_SOUND = ""
"""The value of ``sound`` in an edit that names an effect and has no sound."""
_MARKS = re.compile(r"\s*(subject\b|not:|[-+(\[.\d])", re.IGNORECASE)


class MaskRequest(Section):
    """The region to edit, given in at most one way. Without one, the effect is placed automatically.

    Args:
        paths: a still image, a video or a folder of images, or several ``frame=path`` keyframes. White is edited.
        box: ``x,y,w,h`` in pixels, or in fractions of the frame.
        ellipse: ``cx,cy,rx,ry``.
        polygon: ``x1,y1,x2,y2,...``.
        whole_frame: edit everything. If frames are sampled, the subject stays and its surroundings are replaced.
        region: parts of the scene, such as ``sky`` or ``person,animal``.
        object: an object to track: a *mark* ``x,y`` or ``x,y,w,h``, optionally timed as in ``x,y@2s``; ``not:x,y`` to exclude a
            point; ``subject``; or several of these, joined by semicolons.
        keep: areas that stay in front of the edit and are only relit by it. Each is an object given as for ``object``, parts
            of the scene, or a mask. ``48=mask.png`` is tracked through its shot.
        add: areas to add to the region, in the same form.
    """

    paths: tuple[str, ...] = ()
    box: str | None = None
    ellipse: str | None = None
    polygon: str | None = None
    whole_frame: bool = False
    region: str | None = None
    object: str | None = None
    keep: tuple[str, ...] = ()
    add: tuple[str, ...] = ()

    @classmethod
    def from_correction(cls, text: str) -> MaskRequest:
        """Parse one entry of ``keep`` or ``add`` as a mask file, an object, or parts of the scene."""
        if is_mask_file(text):
            return cls(paths=(text,))
        return cls(object=text) if _MARKS.match(text) else cls(region=text)

    @property
    def corrections(self) -> list[MaskRequest]:
        return [self.from_correction(text) for text in (*self.keep, *self.add)]

    @property
    def files(self) -> list[Path]:
        return [keyed_path(text)[1] for each in (self, *self.corrections) for text in each.paths]

    @property
    def follows_objects(self) -> bool:
        return any(each.object for each in (self, *self.corrections))

    def corrected(self, other: MaskRequest) -> MaskRequest:
        """Return a copy with the ``keep`` and ``add`` entries of another request appended."""
        keep, add = (dict.fromkeys(x) for x in (self.keep + other.keep, self.add + other.add))
        return self.model_copy(update={"keep": tuple(keep), "add": tuple(add)})

    def marked_at(self, frame: int) -> MaskRequest:
        """Return a copy in which object marks without a time are pinned to ``frame``."""

        def timed(text: str) -> str:
            return re.sub(r"(^|;)([^;@]*\d[^;@]*)(?=;|$)", rf"\1\2@{frame}", text)

        keep, add = (
            tuple(timed(text) if self.from_correction(text).object else text for text in items)
            for items in (self.keep, self.add)
        )
        marks = self.object and timed(self.object)
        return self.model_copy(update={"object": marks, "keep": keep, "add": add})

    def with_paths(self, change: Callable[[str], str]) -> MaskRequest:
        return MaskRequest.model_validate(_changed_masks(self.model_dump(), change))

    @property
    def has_region(self) -> bool:
        """Whether a part of the frame is chosen."""
        return any((self.paths, self.box, self.ellipse, self.polygon, self.region, self.object))

    @field_validator("box", "ellipse", "polygon", "region", mode="before")
    @classmethod
    def _as_text(cls, numbers: Any) -> Any:
        return ",".join(map(str, numbers)) if isinstance(numbers, list | tuple) else numbers

    @field_validator("object", mode="before")
    @classmethod
    def _as_marks(cls, marks: Any) -> Any:
        """Format a sequence of numbers as one mark, and join several marks with semicolons."""
        if not isinstance(marks, list | tuple):
            return marks
        if all(isinstance(each, int | float) for each in marks):
            return ",".join(map(str, marks)) or None
        return ";".join(str(cls._as_marks(each)) for each in marks)

    @field_validator("keep", "add", mode="before")
    @classmethod
    def _as_corrections(cls, given: Any) -> Any:
        """Accept a single correction or several, and join each ``not:`` point to the object before it."""
        is_many = isinstance(given, list | tuple)
        if not is_many or (given and all(isinstance(each, int | float) for each in given)):
            given = [given] if given else []
        texts: list[str] = []
        for text in (str(cls._as_marks(each)) for each in given):
            texts.append(f"{texts.pop()};{text}" if texts and text.startswith("not:") else text)
        return texts

    @field_validator("paths")
    @classmethod
    def _exist(cls, paths: tuple[str, ...]) -> tuple[str, ...]:
        files = ((text, keyed_path(text)[1]) for text in paths)
        return tuple(text.replace(str(file), str(spelled_on_disk(file))) for text, file in files)


class AddedSound(Section):
    """An additional sound of an edit, with its region. :class:`EditRequest` describes the fields."""

    sound: str = NO_SOUND
    driven_by: str | None = None
    mask: MaskRequest = MaskRequest()
    recipe: Recipe = Recipe()


class EditRequest(Section):
    """An edit of one video file.

    Args:
        video: the video.
        sound: an audio file, any video with an audio track, or ``self`` for the video's own sound. It may be empty if the
            recipe names an effect.
        driven_by: another sound that sets the strength of the effect, or None to use ``sound``.
        output: the MP4 to write; the same as ``layer`` if only the layer is written.
        layer: file or folder for the transparent effect; see :func:`soundini.media.layer.check_layer`.
        mask: where to edit.
        recipe: all settings.
        models: ``embedded``, ``debug`` or a pack's folder.
        prior: a diffusion model that replaces the pack's: a folder, or ``owner/model@commit`` on the Hub; empty for none.
        listener: a CLAP model that replaces the pack's sound classifier, named in the same way.
        start: first frame (``"48"``) or time (``"2.0s"``) of the part to edit.
        end: one past the last frame, or time.
        also: more sounds, each with its region and settings.
    """

    video: Path
    sound: str = NO_SOUND
    output: Path
    layer: Path | None = None
    driven_by: str | None = None
    mask: MaskRequest = MaskRequest()
    recipe: Recipe = Recipe()
    models: str = "embedded"
    prior: str = ""
    listener: str = ""
    start: str | None = None
    end: str | None = None
    also: tuple[AddedSound, ...] = ()

    @field_validator("video")
    @classmethod
    def _exists(cls, video: Path) -> Path:
        return spelled_on_disk(video)

    @field_validator("sound", "driven_by")
    @classmethod
    def _names_own_sound(cls, sound: str | None, info: ValidationInfo) -> str | None:
        if not sound:
            return sound
        path = spelled_on_disk(Path(sound))
        video = info.data.get("video")
        with suppress(OSError, ValueError):
            if sound != SELF and video is not None and (path == video or path.samefile(video)):
                return SELF
        return sound if path == Path(sound) else str(path)

    @model_validator(mode="after")
    def _named_parts_let_effects_spread(self) -> Self:
        if (self.mask.region is not None or self.mask.object) and not self.recipe.region.spread:
            object.__setattr__(self, "recipe", self.recipe.replace(region__spread=True))
        return self

    @model_validator(mode="after")
    def _states_its_methods(self) -> Self:
        recipes = [_with_method(recipe, self.models) for recipe in self.recipes]
        if recipes != [*self.recipes]:
            stated = self.with_recipes(recipes)
            object.__setattr__(self, "recipe", stated.recipe)
            object.__setattr__(self, "also", stated.also)
        return self

    @property
    def sound_path(self) -> Path:
        """The file the sound is read from, or the video if there is none."""
        return self.video if self.sound in (SELF, NO_SOUND) else Path(self.sound)

    @property
    def per_sound(self) -> tuple[EditRequest, ...]:
        """One single-sound request for each of the sounds, in order."""
        single = self.model_copy(update={"also": ()})
        return (
            single,
            *(EditRequest(**dict(single) | dict(self._with_inherited_keep(m))) for m in self.also),
        )

    def _with_inherited_keep(self, more: AddedSound) -> AddedSound:
        """Copy the first sound's ``keep`` entries to a later sound, except for keyframed mask files."""
        shared = tuple(text for text in self.mask.keep if keyed_path(text)[0] is None)
        return more.model_copy(update={"mask": more.mask.corrected(MaskRequest(keep=shared))})

    @property
    def recipes(self) -> tuple[Recipe, ...]:
        """The settings of each sound."""
        return (self.recipe, *(more.recipe for more in self.also))

    @property
    def ways(self) -> tuple[Way, ...]:
        """How each sound is shown: as an effect, as a material, or by the paper's method."""
        return tuple(way_of(recipe, self.models) for recipe in self.recipes)

    @property
    def has_film(self) -> bool:
        """Whether the edited video is written, and not only its layer."""
        return self.output != self.layer

    @property
    def written(self) -> list[Path]:
        """All files that are written: the output, the layer, and the record."""
        layer = [self.layer] if self.layer is not None and self.has_film else []
        return [self.output, *layer, sidecar_path(self.output)]

    @property
    def inputs(self) -> list[Path]:
        """All files that are read: the video, the sounds, the masks."""
        paths = [self.video]
        for effect in (self, *self.also):
            sounds = (effect.sound, effect.driven_by)
            paths += [Path(name) for name in sounds if name and name != SELF]
            paths += effect.mask.files
        return paths

    def completes(self, drawn: EditRequest) -> bool:
        """Return whether this request samples the passages of a sound that another request cannot draw."""
        passages = self.recipe.sound.passages, drawn.recipe.sound.passages
        return self.sound == drawn.sound and passages == ("undrawn", "all")

    def with_recipes(self, recipes: Sequence[Recipe]) -> EditRequest:
        """Return the same request with other settings for each sound."""
        first, *others = recipes
        pairs = zip(self.also, others, strict=True)
        also = tuple(more.model_copy(update={"recipe": recipe}) for more, recipe in pairs)
        return self.model_copy(update={"recipe": first, "also": also})

    def with_paths(self, change: Callable[[str], str]) -> EditRequest:
        """Return a copy with a function applied to every path."""
        return EditRequest.model_validate(change_paths(self.model_dump(mode="json"), change))

    def absolute(self) -> EditRequest:
        """Return the same request with absolute paths, so that it can be used in any folder."""
        return self.with_paths(lambda name: str(Path(name).absolute()))

    def is_same(self, recorded: EditRequest) -> bool:
        """Return whether a recorded edit has the same paths and settings.

        A recorded edit that was fitted to a memory limit stores the chosen values instead of the limit and of ``auto``. Such
        differences are ignored.
        """
        pairs = list(zip(self.absolute().per_sound, recorded.absolute().per_sound, strict=False))
        return len(self.also) == len(recorded.also) and all(
            asked.model_copy(update={"recipe": _resolved_like(asked.recipe, stored.recipe)})
            == stored
            for asked, stored in pairs
        )


def _with_method(recipe: Recipe, models: str) -> Recipe:
    """Resolve ``method`` to the paper's method if the models sample frames. For a baseline, turn ``region.fill`` off."""
    if recipe.method in BASELINES and recipe.region.fill == "auto":
        return recipe.replace(region__fill=False)
    method = "auto" if models in MATERIAL_PACKS else "soundini"
    is_open = recipe.method in OWN_METHODS and models != EMBEDDED and recipe.method != method
    return recipe.model_copy(update={"method": method}) if is_open else recipe


def _resolved_like(asked: Recipe, stored: Recipe) -> Recipe:
    """Replace the automatic settings in a recipe with the values that a recorded recipe resolved them to."""
    chosen = {
        name: getattr(stored.compute, name)
        for name in ("chunk", "checkpoint", "offload")
        if getattr(asked.compute, name) == "auto"
    }
    window = asked.window
    if asked.compute.memory and not stored.compute.memory and stored.window.frames <= window.frames:
        chosen |= {"memory": "", "chunk": stored.compute.chunk}
        window = window.model_copy(update={"frames": stored.window.frames})
    compute = asked.compute.model_copy(update=chosen)
    mattes = stored.mattes if asked.mattes == "auto" else asked.mattes
    filled = {"preset": stored.preset, "compute": compute, "window": window, "mattes": mattes}
    is_open = asked.joint.sound_encoder == "auto" and asked.samples_frames
    if is_open and stored.joint.sound_encoder in OWN_ENCODERS:
        filled["joint"] = stored.joint
    return asked.model_copy(update=filled)


def recipe_of_next_sound(recipe: Recipe) -> Recipe:
    """Return the settings that a further sound inherits: all except the effect, the text, and the sound and mask settings."""
    plain = RegionConfig()
    own = {name: getattr(plain, name) for name in MASK_SETTINGS}
    region = recipe.region.model_copy(update=own)
    guidance = recipe.guidance.model_copy(update={"text": ""})
    effect = recipe.effect.model_copy(update={"name": "", "settings": {}, "place": ""})
    return recipe.model_copy(
        update={"effect": effect, "sound": SoundConfig(), "region": region, "guidance": guidance}
    )


def is_sampled(recipe: Recipe, models: str) -> bool:
    """Return whether a recipe asks these models for sampling, and not for drawing alone."""
    if recipe.method != "auto":
        return recipe.method != "drawn"
    return models != EMBEDDED


def way_of(recipe: Recipe, models: str) -> Way:
    """Return the way of a sound, once :func:`soundini.editing.way.choose_ways` has chosen its models and settings."""
    if not is_sampled(recipe, models) or (recipe.effect.name and models in PRESET_PACKS):
        return "effect"
    is_material = models in MATERIAL_PACKS and recipe.method in OWN_METHODS
    return "material" if is_material else "paper"


def preset_for(models: str | Path, name: str, prior: str = "") -> Recipe:
    """Load a preset, adapted to a model pack and to an optional custom prior.

    With a pack that samples, ``fast`` is the pack's default preset, and ``quality`` uses more steps, views, frames or pixels. The
    paper's original UNets sample every frame, so they take only the window settings from ``pipeline`` and ``fast``.
    """
    return _adapted(str(models), name, prior).model_copy(update={"preset": name})


def _adapted(models: str, name: str, prior: str) -> Recipe:
    if prior:
        return with_values(preset_for(SMALL_PACK, name), advice(prior))
    if models in UNETS and name in (PIPELINE, *_SMALL_PRESETS):
        windows = load_preset(models if name == "quality" else PIPELINE).window
        return load_preset(models).model_copy(update={"window": windows})
    if models in MATERIAL_PACKS and name in _LIGHT_PRESETS:
        own = _READY_PRESETS if models == READY_PACK else _LIGHT_PRESETS
        return with_values(load_preset(LIGHT_PACK), own[name])
    preset = load_preset(name)
    if models not in (EMBEDDED, "debug") and name in _SMALL_PRESETS:
        preset = with_values(load_preset(PIPELINE), _SMALL_PRESETS[name])
    return _with_method(with_values(preset, preset_changes(models, name)), models)


def change_paths(settings: dict[str, Any], change: Callable[[str], str]) -> dict[str, Any]:
    """Apply a function to every path in a serialised request, or in one entry of its ``also``."""
    paths = ("video", "output", "layer", "sound", "driven_by")
    changed: dict[str, Any] = {
        name: change(settings[name])
        for name in paths
        if settings.get(name) not in (None, SELF, NO_SOUND)
    }
    models = settings.get("models", "embedded")
    if "/" in models or "\\" in models:
        changed["models"] = change(models)
    for name in ("prior", "listener"):
        if settings.get(name) and not is_pinned(settings[name]):
            changed[name] = change(settings[name])
    if "also" in settings:
        changed["also"] = [change_paths(effect, change) for effect in settings["also"]]
    return {**settings, **changed, "mask": _changed_masks(settings.get("mask", {}), change)}


def _changed_masks(mask: dict[str, Any], change: Callable[[str], str]) -> dict[str, Any]:
    def correction(text: str) -> str:
        if not is_mask_file(text):
            return text
        text = changed_mask(text, change)
        return text if is_mask_file(text) else f"{text}/"

    valid = MaskRequest.model_validate(mask)
    changed = {name: list(map(correction, getattr(valid, name))) for name in ("keep", "add")}
    return (
        mask | changed | {"paths": [changed_mask(text, change) for text in mask.get("paths", ())]}
    )
