"""Declare the options that several commands share, and build an ``EditRequest`` from the options of an edit.

An edit may have several sounds, whose options ``--and`` separates. With ``--recipe``, options override a stored request.
"""

import dataclasses
import json
import os
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any

from tyro.conf import Fixed, FlagCreatePairsOff, Positional, Suppress, UseAppendAction, arg

from soundini.base.files import file_hash
from soundini.base.memory import paused_gc
from soundini.base.settings_files import read_text
from soundini.cli.fetching import offer_clip, offer_method, offer_models
from soundini.cli.flags import SETTING_OF
from soundini.cli.messages import LABEL_WIDTH, print_warning
from soundini.cli.ways import print_way
from soundini.config.help import describe, values_of
from soundini.config.migration.records import dropped_notes
from soundini.config.parsing import with_curve
from soundini.config.presets import override, parse_assignments, setting
from soundini.config.recipe import Recipe, is_tuning
from soundini.config.section import Section, setting_names, walk_settings
from soundini.config.short_names import EDIT_OPTIONS, MASK_OPTIONS
from soundini.editing.request.edit import AddedSound, EditRequest, MaskRequest, recipe_of_next_sound
from soundini.editing.request.plugins import require_plugins
from soundini.editing.request.record import (
    MATTES,
    Record,
    dropped_from,
    follower_versions,
    read_request,
)
from soundini.editing.request.starting import SUBJECTS, for_other_way, starting_fields, with_options
from soundini.editing.request.unread import refuse_unused_settings
from soundini.errors import ConfigError, message_of
from soundini.models.store import SMALL_PACK

if TYPE_CHECKING:
    from soundini.editing.request.default import Start
    from soundini.editing.sounds import LoadedSound

SHARED_SETTINGS = ("compute.", "output.", "joint.", "mattes")
"""Prefixes of the settings that all sounds of an edit share."""


class _EffectSettings(Section):
    """Settings that effects declare themselves, and that have a flag."""

    size: float = 1.0
    """Factor on the size of the effect, from 0.25 to 3."""


_SETTINGS = dict(walk_settings(Recipe)) | dict(walk_settings(_EffectSettings, "effect.settings."))


def describe_flag(flag: str, *, names_setting: bool = True) -> str:
    """Return the help of a flag that is short for a setting."""
    key = SETTING_OF[flag]
    return describe(_SETTINGS[key]) + (f" (--set {key})" if names_setting else "")


def _make_flags_class(name: str, settings: dict[str, str]) -> type:
    """Make a dataclass with one optional flag per setting. The values stay strings, which the settings parse later."""
    fields: list[tuple[str, Any, Any]] = []
    for flag, key in settings.items():
        kind: Any = _SETTINGS[key].annotation
        if kind is bool:
            switch = arg(help=describe_flag(flag), help_behavior_hint="")
            fields.append((flag, FlagCreatePairsOff[Annotated[bool, switch]], False))
        else:
            choices = values_of(_SETTINGS[key])
            metavar = choices if "|" in choices else kind.__name__.upper()
            text = arg(help=describe_flag(flag), help_behavior_hint="", metavar=metavar)
            fields.append((flag, Annotated[str | None, text], None))
    return dataclasses.make_dataclass(name, fields, frozen=True)


if TYPE_CHECKING:
    from soundini.editing.sounds import LoadedSound

    class MaskFlags: ...

    class EditFlags: ...

else:
    MaskFlags = _make_flags_class("MaskFlags", MASK_OPTIONS)
    EditFlags = _make_flags_class("EditFlags", EDIT_OPTIONS)


def flag_assignments(flags: MaskFlags | EditFlags) -> list[str]:
    """Convert the given flags to ``KEY=VALUE`` assignments, as ``--set`` takes them."""
    given = {flag: value for flag, value in vars(flags).items() if value not in (None, False)}
    return [with_curve(f"{SETTING_OF[flag]}={json.dumps(x)}") for flag, x in given.items()]


def check_device(name: str) -> None:
    """Raise an error for an unavailable device, before any work is done."""
    if name not in ("auto", "cpu") and find_spec("torch") is not None:
        from soundini.models.compute import pick_device

        pick_device(name)


def option(metavar: str, *aliases: str) -> Any:
    """Declare an option whose default is not shown in the help."""
    return arg(metavar=metavar, aliases=aliases, help_behavior_hint="")


Device = Annotated[str, arg(metavar="auto|cpu|cuda|cuda:1|mps")]
"""``--device`` of commands that take no recipe."""
OwnModel = Annotated[str | None, option("OWNER/MODEL|FOLDER")]
Force = FlagCreatePairsOff[bool]
"""``--force`` of commands that write files."""
Table = Annotated[Path | None, option("FILE.csv")]
Output = Annotated[Path | None, option("FILE", "-o")]
"""``--output``, ``-o``; each command documents its meaning."""


@dataclass(frozen=True)
class ClipOptions:
    """The video, and the part of it to edit."""

    video: Positional[Annotated[Path | None, option("VIDEO")]] = None
    """Any video that FFmpeg reads, or a photograph, which becomes a film as long as the sound."""
    start: Annotated[str | None, option("48|2.0s")] = None
    """First frame of the part to edit, as a number or in seconds."""
    end: Annotated[str | None, option("96|4.0s")] = None
    """End of the part to edit. This frame is not included."""


@dataclass(frozen=True)
class MaskOptions:
    """Where to edit. By default, the effect goes where it belongs in the scene."""

    object: UseAppendAction[Annotated[tuple[str, ...], option("X,Y|X,Y,W,H|subject")]] = ()
    """An object to follow through its shot: a point on it, a box X,Y,W,H around it, or the main subject. X,Y@2s is the point at
    that time. Repeat the option to add points; not:X,Y takes a part away."""
    mask: UseAppendAction[Annotated[tuple[str, ...], option("PATH|FRAME=PATH", "-m")]] = ()
    """Image, video or folder of images, white = edit; or stills: -m 0=a.png -m 48=b.png."""
    box: Annotated[str | None, option("X,Y,W,H")] = None
    """Rectangle, in pixels or in fractions of the frame."""
    ellipse: Annotated[str | None, option("CX,CY,RX,RY")] = None
    """Ellipse by its centre and radii, in pixels or fractions."""
    polygon: Annotated[str | None, option("X1,Y1,X2,Y2,...")] = None
    """Polygon by its corners, in pixels or fractions."""
    region: Annotated[str | None, option("PARTS")] = None
    """Parts of the scene, joined by commas: sky, ground, water, plants, building, mountain, person, animal, vehicle, background.
    By default, the effect goes where it belongs."""
    whole_frame: FlagCreatePairsOff[bool] = False
    """Edit everything. A sampled edit keeps the subject, and makes a world around it."""
    keep: UseAppendAction[Annotated[tuple[str, ...], option("X,Y|PARTS|PATH")]] = ()
    """Something to protect, which stays in front of the edit and is only lit by it: an object as for --object, parts such as
    animal, or a mask. FRAME=PATH is tracked through its shot. May be repeated; none removes the recipe's values."""
    add: UseAppendAction[Annotated[tuple[str, ...], option("X,Y|PARTS|PATH")]] = ()
    """Something to add to the region. It takes the same values as --keep."""

    def apply_to(self, stored: MaskRequest) -> MaskRequest:
        """Apply the options to a stored mask. A new region replaces the old; --keep and --add append, and "none" clears them."""
        no_corrections = {"keep": (), "add": ()}
        given = {name: value for name, value in vars(self).items() if name != "mask"}
        for name in no_corrections:
            earlier = () if "none" in given[name] else getattr(stored, name)
            given[name] = [text for text in (*earlier, *given[name]) if text != "none"]
        requested = MaskRequest(paths=self.mask, **given)
        names_region = requested.model_copy(update=no_corrections) != MaskRequest()
        region = requested if names_region else stored
        return region.model_copy(update=no_corrections).corrected(requested)


@dataclass(frozen=True)
class RecipeOptions:
    """How to edit."""

    sound: Annotated[str | None, option("SOUND", "-s")] = None
    """An audio file, any video with sound, or "self" for the sound of VIDEO. With --effect or --text it may be left out."""
    driven_by: Annotated[str | None, option("SOUND")] = None
    """Another sound that sets the level of the effect, while --sound sets its kind; or "self"."""
    preset: Annotated[str | None, option("NAME")] = None
    """pipeline, the paper's method, is what a sound gets by default. fast or quality draws an effect instead. paper is the method
    without our aids, and the name of a pack chooses that pack and its settings."""
    set: UseAppendAction[Annotated[tuple[str, ...], option("KEY=VALUE")]] = ()
    """Any setting of the recipe; "soundini settings" lists them. May be repeated."""
    models: Annotated[str | None, option("PACK")] = None
    """paper-small runs the paper's method, and so do paper-256, paper-512, paper-512-uncond or a pack's folder; the three large
    packs have only run with random weights. embedded draws effects. materials paints ready materials, and paper-cpu samples new
    ones. debug is tiny and random. By default, the other options choose."""
    prior: OwnModel = None
    """Run the paper's method with another diffusion model: Stable Diffusion 1 or 2, such as stabilityai/sd-turbo, or a pixel
    model of diffusers. Stable Diffusion has never run with real weights."""
    listener: OwnModel = None
    """Classify the sound with a CLAP model, such as laion/clap-htsat-unfused. It has only run with random weights."""
    table: Table = None
    """Your own rows for the table that maps each class of sound to an effect or a material."""
    recipe: Annotated[Path | None, option("FILE")] = None
    """The .recipe.json of an edit to run again. Other options override it."""


@dataclass(frozen=True)
class EditOptions:
    """Options of an edit."""

    clip: ClipOptions = field(default_factory=ClipOptions)
    mask: MaskOptions = field(default_factory=MaskOptions)
    recipe: RecipeOptions = field(default_factory=RecipeOptions)
    edit_flags: EditFlags = field(default_factory=EditFlags)
    mask_flags: MaskFlags = field(default_factory=MaskFlags)
    also: Suppress[Fixed[tuple[Any, ...]]] = ()  # the options after each --and, see join_sounds

    def read_record(self) -> Record | None:
        """Read the record of the earlier edit that ``--recipe`` names. A file with settings alone gives None."""
        return self.recipe.recipe and Record.read(self.recipe.recipe)

    @property
    def _stored(self) -> dict[str, Any]:
        """The fields of the request in ``--recipe``."""
        return read_request(self.recipe.recipe) if self.recipe.recipe else {}

    @property
    def _assignments(self) -> list[str]:
        """All ``KEY=VALUE`` settings given for this sound, with tables and curves read in from their files."""
        assignments = [*flag_assignments(self.edit_flags), *flag_assignments(self.mask_flags)]
        if self.recipe.table:
            assignments.append(f"sound.table={json.dumps(read_table_file(self.recipe.table))}")
        return [*assignments, *map(with_curve, self.recipe.set)]

    @property
    def _prior(self) -> str | None:
        return self.recipe.prior or (None if self.recipe.models else self._stored.get("prior"))

    @property
    def _start(self) -> Start:
        """The models and the preset that the options modify, before any fallback for models that are not installed."""
        with paused_gc():
            from soundini.editing.request.default import Asked, start_of

        sounds = self, *self.also
        asked = [Asked(bool(x.recipe.sound), parse_assignments(x._assignments)) for x in sounds]
        models, preset = self.recipe.models, self.recipe.preset
        return start_of(asked, models, preset, has_own_parts=bool(self._prior), stored=self._stored)

    def request(self, output: Path | None, layer: Path | None = None) -> EditRequest:
        """Merge the options with the recipe file. No video or sound is decoded."""
        options, stored = self.recipe, self._stored
        for note in dropped_notes(dropped_from(options.recipe) if options.recipe else ()):
            print_warning(note)
        if "video" in stored and self.clip.start is not None:
            stored = stored | _pin_marks(EditRequest.model_validate(stored), self.clip)
        mask = self.mask.apply_to(MaskRequest.model_validate(stored.get("mask", {})))
        start = self._start.here()
        offer_models(self._prior, options.listener or stored.get("listener"))
        fields = starting_fields(start.models, start.preset, self._prior, options.listener, stored)
        fields["recipe"] = with_options(fields["recipe"], parse_assignments(self._assignments))
        if self.also:
            fields |= self._merge_added_sounds(fields["recipe"], fields.get("also", ()))
        if output or layer:
            fields |= {"output": output or layer, "layer": layer}
        elif options.recipe:
            for name in filter(None, (fields.get("output"), fields.get("layer"))):
                _check_recorded_output(Path(name), options.recipe)
        given = vars(self.clip) | {"sound": options.sound, "driven_by": options.driven_by}
        fields |= {name: value for name, value in given.items() if value is not None}
        _refuse_incomplete(fields)
        request = EditRequest.model_validate(fields | {"mask": mask})
        if options.recipe:
            assignments = [text for sound in (self, *self.also) for text in sound._assignments]
            request = for_other_way(request, parse_assignments(assignments))
        if (record := self.read_record()) is None:
            return request
        if request.recipe.effect.name == record.request.recipe.effect.name:
            require_plugins(record.plugins)
        return record.unpack_masks(request)

    def _merge_added_sounds(self, recipe: Recipe, stored: Sequence[Any]) -> dict[str, Any]:
        """Return the request's fields ``also`` (the added sounds) and ``recipe``, which gets the settings that all sounds share.

        The options after the first ``--and`` change the recipe file's second sound, and so on.
        """
        assignments = (text for added in self.also for text in added._assignments)
        recipe = override(recipe, [x for x in assignments if x.startswith(SHARED_SETTINGS)])
        sounds = [AddedSound.model_validate(sound) for sound in stored]
        for number, added in enumerate(self.also):
            options = added.recipe
            if any(
                (options.recipe, options.preset, options.models, options.prior, options.listener)
            ):
                raise ConfigError(
                    "name the recipe, the preset and the models before the first --and"
                )
            if number == len(sounds):
                sounds.append(AddedSound(recipe=recipe_of_next_sound(recipe)))
            changes = {
                "sound": options.sound,
                "driven_by": options.driven_by,
                "recipe": with_options(
                    sounds[number].recipe, parse_assignments(added._assignments)
                ),
                "mask": added.mask.apply_to(sounds[number].mask),
            }
            given = {name: value for name, value in changes.items() if value is not None}
            sounds[number] = sound = sounds[number].model_copy(update=given)
            if not (sound.sound or sound.recipe.effect.name or sound.recipe.guidance.words):
                raise ConfigError("name a sound after --and, such as: --and --sound rain.wav")
        return {"recipe": recipe, "also": sounds}

    def decide(self, request: EditRequest, loaded: list[LoadedSound] | None = None) -> EditRequest:
        """Choose whether each sound is drawn, painted or sampled, and offer to download what that needs.

        A recorded edit keeps these *ways*, unless an option affects the choice. ``loaded`` receives the sounds loaded here.
        """
        with paused_gc():
            from soundini.editing.overview import Overview
            from soundini.editing.request.default import require_method
            from soundini.editing.way import choose_ways

        record = self.read_record()
        if not (record and _keeps_recorded_ways(request, record)):
            Overview.check(request)
            start = self._start.here(offer_method)
            if start.is_default and request.models != start.models:  # it was downloaded just now
                request = self.request(request.output, request.layer)
            offer = None if start.fallback else offer_clip
            request = choose_ways(
                request, may_switch_models=start.may_switch_models, offer=offer, loaded=loaded
            )
        refuse_unused_settings(request)
        if request.models == SMALL_PACK:
            require_method(None if request.prior else offer_method)  # offered with the prior
        return request

    def announce(
        self,
        request: EditRequest,
        loaded: list[LoadedSound] | None = None,
        *,
        width: int = LABEL_WIDTH,
    ) -> EditRequest:
        """Warn of what has changed since ``--recipe`` was made, call :meth:`decide`, and print the result."""
        if record := self.read_record():
            _warn_of_changes(record)
        request = self.decide(request, loaded)
        print_way(request, width=width, fallback=self._start.here().fallback)
        return request


def _warn_of_changes(record: Record) -> None:
    """Warn of inputs and mattes that differ from those of a recorded edit."""
    for name, digest in record.inputs.items():
        with suppress(OSError):  # the edit reports an input that it cannot read
            if os.path.isfile(name) and file_hash(Path(name)) != digest:  # noqa: PTH113 -- never raises
                print_warning(f"{Path(name).name} is another file than the recipe was made with")
    if (old := record.versions.get(MATTES)) and old != (new := follower_versions()[MATTES]):
        print_warning(f"the recipe had other mattes: {old}, and now {new}")


def _pin_marks(stored: EditRequest, clip: ClipOptions) -> dict[str, Any]:
    """Pin the mask points and boxes of a recorded edit to its original first frame, if ``--start`` moves that frame."""
    from soundini.editing.request.part import part_bounds
    from soundini.media.photograph import open_footage

    is_same_video = (clip.video or stored.video).resolve() == stored.video.resolve()
    if clip.start == stored.start or not is_same_video:
        return {}
    with open_footage(stored.video) as video:
        first, _ = part_bounds(video, stored.start, None)
    also = [more.model_copy(update={"mask": more.mask.marked_at(first)}) for more in stored.also]
    return {"mask": stored.mask.marked_at(first), "also": also}


def _keeps_recorded_ways(request: EditRequest, record: Record) -> bool:
    names = [n for n in setting_names(Recipe) if n in (*SUBJECTS, "seed", "method") or is_tuning(n)]

    def deciding_values(edit: EditRequest) -> list[object]:
        return [
            (x.models, x.sound, x.mask.object, *(setting(x.recipe, name) for name in names))
            for x in edit.per_sound
        ]

    is_unchanged = deciding_values(request) == deciding_values(record.request)
    return is_unchanged and record.ways == request.ways


def _refuse_incomplete(fields: dict[str, Any]) -> None:
    if not fields.get("video"):
        raise ConfigError("name the VIDEO to edit")
    if not (fields.get("sound") or fields["recipe"].effect.name or fields["recipe"].guidance.words):
        raise ConfigError(
            "name a sound: --sound fire.wav (or --sound self for the video's own), or an effect: --effect fire"
        )
    if not fields.get("output"):
        raise ConfigError("name the output: -o out.mp4")


def _check_recorded_output(output: Path, recipe: Path) -> None:
    """Raise an error unless the output that a recipe file names lies next to that file and does not exist yet."""
    if output.resolve().parent != recipe.resolve().parent:
        raise ConfigError(
            "{file} names an output outside its folder, {output}; choose one: -o out.mp4",
            file=recipe,
            output=output,
        )
    if os.path.lexists(output):
        raise ConfigError(
            "{file} names the output {output}, which exists; choose one: -o out.mp4",
            file=recipe,
            output=output,
        )


def read_table_file(path: Path) -> str:
    """Read and validate the file of ``--table``."""
    from soundini.sound.track.hearing import check_table

    try:
        text = read_text(path)
    except (OSError, ValueError) as error:
        why = error.strerror if isinstance(error, OSError) else message_of(error)
        raise ConfigError("cannot read the table {file}: {why}", file=path, why=why) from None
    check_table(text)
    return text


def join_sounds(commands: Sequence[Any]) -> Any:
    """Combine the commands that ``--and`` separates. Options of the whole video may be given with any of them."""
    if not isinstance(commands[0], EditOptions):
        raise ConfigError("--and is for soundini edit and soundini preview, between two sounds")
    clip = _with_last_values([command.clip for command in commands])
    return dataclasses.replace(_with_last_values(commands), clip=clip, also=tuple(commands[1:]))


def _with_last_values(groups: Sequence[Any]) -> Any:
    """Merge dataclasses into the first one. Each plain field takes the last value that differs from its default."""
    given = {
        option.name: getattr(group, option.name)
        for group in groups
        for option in dataclasses.fields(group)
        if option.default not in (dataclasses.MISSING, getattr(group, option.name))
    }
    return dataclasses.replace(groups[0], **given)
