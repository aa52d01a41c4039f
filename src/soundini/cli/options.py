"""Options that several commands share, and messages that name options as they are typed."""

import dataclasses
import json
import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any

import tyro
from tyro.conf import FlagCreatePairsOff, Positional, UseAppendAction, arg

from soundini.base.memory import no_collection
from soundini.base.settings_files import read_text
from soundini.cli.flags import running
from soundini.config.help import describe, values_of
from soundini.config.migration.records import dropped_notes
from soundini.config.presets import override, parse_assignments, setting
from soundini.config.recipe import Recipe, is_tuning
from soundini.config.section import Section, setting_names, walk_settings
from soundini.config.short_names import OF_EDIT as EDIT_FLAGS
from soundini.config.short_names import OF_MASK as MASK_FLAGS
from soundini.config.written import with_curve
from soundini.editing.request.edit import AddedSound, EditRequest, MaskRequest, recipe_of_next_sound
from soundini.editing.request.plugins import require_plugins
from soundini.editing.request.record import Record, dropped_from, read_request
from soundini.editing.request.starting import SUBJECTS, for_other_way, starting_fields, with_options
from soundini.editing.request.unread import refuse_unread
from soundini.errors import ConfigError, Message, Option, message_of, shell_command
from soundini.models.store import SMALL_PACK

if TYPE_CHECKING:
    from soundini.editing.request.default import Start

_CHOICE = "|"
_NONE = "none"
_UNCORRECTED = {"keep": (), "add": ()}
OF_ALL = ("compute.", "output.", "joint.", "mattes")
"""Prefixes of settings that all sounds of an edit share."""
FLAG_OF = {key: flag for flag, key in (MASK_FLAGS | EDIT_FLAGS).items()}


class _OfEffects(Section):
    """Settings that effects declare themselves, and that have a flag."""

    size: float = 1.0
    """Factor on the size of the effect, from 0.25 to 3."""


_SETTINGS = dict(walk_settings(Recipe)) | dict(walk_settings(_OfEffects, "effect.settings."))


def setting_help(*, with_settings: bool) -> dict[str, str]:
    """Return the help of each flag that is short for a setting, if wanted with the name of that."""
    return {
        flag: describe(_SETTINGS[key]) + f" (--set {key})" * with_settings
        for key, flag in FLAG_OF.items()
    }


def _flags(name: str, flags: dict[str, str]) -> type:
    """Make a dataclass of optional flags, with the help of the settings, which also parse and check the values."""
    texts = setting_help(with_settings=True)
    fields: list[tuple[str, Any, Any]] = []
    for flag, key in flags.items():
        kind: Any = _SETTINGS[key].annotation
        if kind is bool:
            option = arg(help=texts[flag], help_behavior_hint="")
            fields.append((flag, FlagCreatePairsOff[Annotated[bool, option]], False))
        else:
            names = values_of(_SETTINGS[key])
            metavar = names if _CHOICE in names else kind.__name__.upper()
            option = arg(help=texts[flag], help_behavior_hint="", metavar=metavar)
            fields.append((flag, Annotated[str | None, option], None))
    return dataclasses.make_dataclass(name, fields, frozen=True)


if TYPE_CHECKING:

    @dataclass(frozen=True)
    class MaskFlags:
        """The flags of ``MASK_FLAGS``."""

    @dataclass(frozen=True)
    class EditFlags:
        """The flags of ``EDIT_FLAGS``."""
else:
    MaskFlags = _flags("MaskFlags", MASK_FLAGS)
    EditFlags = _flags("EditFlags", EDIT_FLAGS)


def assignments(*groups: MaskFlags | EditFlags) -> list[str]:
    """Return the given flags as assignments of ``--set``."""
    keys = MASK_FLAGS | EDIT_FLAGS
    given = [(f.name, getattr(g, f.name)) for g in groups for f in dataclasses.fields(g)]
    texts = [f"{keys[n]}={json.dumps(v)}" for n, v in given if v is not None and v is not False]
    return [with_curve(text) for text in texts]


def check_device(name: str) -> None:
    """Refuse a device that is not there, before any work is done."""
    if name not in ("auto", "cpu") and find_spec("torch") is not None:
        from soundini.models.compute import pick_device

        pick_device(name)


def option(metavar: str, *aliases: str) -> Any:
    """Declare an option whose default is not shown in the help."""
    return arg(metavar=metavar, aliases=aliases, help_behavior_hint="")


Device = Annotated[str, arg(metavar="auto|cpu|cuda|cuda:1|mps")]
"""``--device`` of commands that take no recipe."""
OwnPrior = Annotated[str | None, option("OWNER/MODEL|FOLDER")]
OwnListener = Annotated[str | None, option("OWNER/MODEL|FOLDER")]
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
    """Edit everything."""
    keep: UseAppendAction[Annotated[tuple[str, ...], option("X,Y|PARTS|PATH")]] = ()
    """Something to protect, which stays in front of the edit and is only lit by it: an object as for --object, parts such as
    animal, or a mask. FRAME=PATH is tracked through its shot. May be repeated; none removes the recipe's values."""
    add: UseAppendAction[Annotated[tuple[str, ...], option("X,Y|PARTS|PATH")]] = ()
    """Something to add to the region. It takes the same values as --keep."""

    def request(self, stored: MaskRequest) -> MaskRequest:
        """Return a stored request with the options. A region replaces its region, and corrections join its own."""
        given = {name: value for name, value in vars(self).items() if name != "mask"}
        for name in _UNCORRECTED:
            before = () if _NONE in given[name] else getattr(stored, name)
            given[name] = [text for text in (*before, *given[name]) if text != _NONE]
        asked = MaskRequest(paths=self.mask, **given)
        names_region = asked.model_copy(update=_UNCORRECTED) != MaskRequest()
        return (asked if names_region else stored).model_copy(update=_UNCORRECTED).corrected(asked)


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
    prior: OwnPrior = None
    """Run the paper's method with another diffusion model: Stable Diffusion 1 or 2, such as stabilityai/sd-turbo, or a pixel
    model of diffusers. Stable Diffusion has never run with real weights."""
    listener: OwnListener = None
    """Classify the sound with a CLAP model, such as laion/clap-htsat-unfused. It has only run with random weights."""
    table: Table = None
    """Your own rows for the table that maps each class of sound to an effect or a material."""
    recipe: Annotated[Path | None, option("FILE")] = None
    """The .recipe.json of an edit to run again. Other options override it."""

    def assignments(self) -> list[str]:
        """Return the settings of ``--set``, with the contents of the files that they and ``--table`` name."""
        table = [f"sound.table={json.dumps(table_text(self.table))}"] if self.table else []
        return [*table, *map(with_curve, self.set)]


Also = tyro.conf.Suppress[tyro.conf.Fixed[tuple[Any, ...]]]
"""Commands for further sounds, see :func:`in_one`."""


@dataclass(frozen=True)
class EditOptions:
    """Options of an edit."""

    clip: ClipOptions = field(default_factory=ClipOptions)
    mask: MaskOptions = field(default_factory=MaskOptions)
    recipe: RecipeOptions = field(default_factory=RecipeOptions)
    edit_flags: EditFlags = field(default_factory=EditFlags)
    mask_flags: MaskFlags = field(default_factory=MaskFlags)
    also: Also = ()

    def decide(self, request: EditRequest) -> EditRequest:
        """Choose the way of each sound, and offer to download what it needs.

        A recipe keeps its recorded ways, unless an option changes what they depend on.
        """
        with no_collection():
            from soundini.cli.fetching import offer_clip, offer_method
            from soundini.editing.overview import Overview
            from soundini.editing.request.default import require_method
            from soundini.editing.way import choose_ways

        record = None if self.recipe.recipe is None else Record.read(self.recipe.recipe)
        is_recorded = record is not None and record.ways == request.ways
        if not (
            record and is_recorded and _what_is_asked(request) == _what_is_asked(record.request)
        ):
            Overview.check(request)
            start = self._start().here(offer_method)
            if start.is_default and request.models != start.models:  # it was downloaded just now
                request = self.request(request.output, request.layer)
            offer = None if start.fallback else offer_clip
            request = choose_ways(request, any_models=start.any_models, offer=offer)
        refuse_unread(request)
        if request.models == SMALL_PACK:
            require_method(None if request.prior else offer_method)  # that came with the prior
        return request

    def announce(self, request: EditRequest, width: int = 12) -> EditRequest:
        """Decide, and print the ways. The line also says if a plain edit lacks the paper's method."""
        from soundini.cli.ways import print_way

        request = self.decide(request)
        print_way(request, width=width, fallback=shown(self._start().here().fallback or ""))
        return request

    def _start(self) -> Start:
        with no_collection():
            from soundini.editing.request.default import Asked, start_of

        options = self.recipe
        stored = read_request(options.recipe) if options.recipe is not None else None
        sounds = [
            Asked(bool(x.recipe.sound), parse_assignments(_own(x))) for x in (self, *self.also)
        ]
        has_prior = bool(self._prior(stored or {}))
        return start_of(
            sounds, options.models, options.preset, has_own_parts=has_prior, stored=stored
        )

    def _prior(self, stored: Mapping[str, Any]) -> str | None:
        return self.recipe.prior or (None if self.recipe.models else stored.get("prior"))

    def request(self, output: Path | None, layer: Path | None = None) -> EditRequest:
        """Merge the command line's settings with those of the recipe file."""
        from soundini.cli.fetching import offer_models

        options = self.recipe
        stored = read_request(options.recipe) if options.recipe is not None else {}
        for note in dropped_notes(dropped_from(options.recipe) if options.recipe else ()):
            print_warning(note)
        if "video" in stored and self.clip.start is not None:
            stored |= _with_timed_marks(EditRequest.model_validate(stored), self.clip)
        mask = self.mask.request(MaskRequest.model_validate(stored.get("mask", {})))
        prior, start = self._prior(stored), self._start().here()
        offer_models(prior, options.listener or stored.get("listener"))
        settings = starting_fields(start.models, start.preset, prior, options.listener, stored)
        settings["recipe"] = with_options(settings["recipe"], parse_assignments(_own(self)))
        if self.also:
            settings["also"] = _effects(self.also, settings)
        asked = {
            "video": self.clip.video,
            "start": self.clip.start,
            "end": self.clip.end,
            "mask": mask,
            "sound": options.sound,
            "driven_by": options.driven_by,
            "output": output or layer,
            "layer": layer,
        }
        if output or layer:
            settings.pop("layer", None)
        elif options.recipe is not None and "output" in settings:
            for name in {settings["output"], settings.get("layer") or settings["output"]}:
                _refuse_output(Path(name), options.recipe)
        settings |= {name: value for name, value in asked.items() if value is not None}
        remedies = {
            "video": "name the VIDEO to edit",
            "sound": "name a sound: --sound fire.wav (or --sound self for the video's own), or an effect: --effect fire",
            "output": "name the output: -o out.mp4",
        }
        if settings["recipe"].effect.name or settings["recipe"].guidance.words:
            del remedies["sound"]
        for name, remedy in remedies.items():
            if not settings.get(name):
                raise ConfigError(remedy)
        request = EditRequest.model_validate(settings)
        if options.recipe is None:
            return request
        given = [text for command in (self, *self.also) for text in _own(command)]
        request = for_other_way(request, parse_assignments(given))
        if (record := Record.read(options.recipe)) is None:
            return request
        if request.recipe.effect.name == record.request.recipe.effect.name:
            require_plugins(record.plugins)
        return record.unpack_masks(request)


def _own(command: EditOptions) -> list[str]:
    """Return all settings that are given for one sound."""
    return [*assignments(command.edit_flags, command.mask_flags), *command.recipe.assignments()]


def _with_timed_marks(stored: EditRequest, clip: ClipOptions) -> dict[str, Any]:
    """Tie the marks of a recipe to its own first frame, for another part of the same video."""
    from soundini.editing.request.part import part_bounds
    from soundini.media.photograph import open_pictures

    if (
        clip.start == stored.start
        or (clip.video or stored.video).resolve() != stored.video.resolve()
    ):
        return {}
    with open_pictures(stored.video) as video:
        first, _ = part_bounds(video, stored.start, None)
    also = [more.model_copy(update={"mask": more.mask.marked_at(first)}) for more in stored.also]
    return {"mask": stored.mask.marked_at(first), "also": also}


def _what_is_asked(request: EditRequest) -> list[object]:
    """Return all of a request on which the ways of its sounds depend."""
    names = [n for n in setting_names(Recipe) if n in (*SUBJECTS, "seed", "method") or is_tuning(n)]
    return [
        (one.models, one.sound, one.mask.object, *(setting(one.recipe, name) for name in names))
        for one in request.each
    ]


def _effects(commands: Sequence[Any], settings: dict[str, Any]) -> list[AddedSound]:
    """Return the further sounds of an edit, each with its place.

    The first ``--and`` changes the recipe file's second sound, and so on: what an option does not name stays as it is there.
    Settings of the computer and the output hold for all sounds, so they go to those of the first.
    """
    texts = [_own(command) for command in commands]
    shared = [text for own in texts for text in own if text.startswith(OF_ALL)]
    settings["recipe"] = override(settings["recipe"], shared)
    effects = [AddedSound.model_validate(stored) for stored in settings.get("also", ())]
    for number, (command, own) in enumerate(zip(commands, texts, strict=True)):
        options = command.recipe
        if any((options.recipe, options.preset, options.models, options.prior, options.listener)):
            raise ConfigError("name the recipe, the preset and the models before the first --and")
        if number == len(effects):
            effects.append(AddedSound(recipe=recipe_of_next_sound(settings["recipe"])))
        effect = effects[number]
        recipe = with_options(effect.recipe, parse_assignments(own))
        named = {"sound": options.sound, "driven_by": options.driven_by}
        given = {name: value for name, value in named.items() if value is not None}
        mask = command.mask.request(effect.mask)
        effects[number] = effect = effect.model_copy(
            update={**given, "mask": mask, "recipe": recipe}
        )
        if not (effect.sound or recipe.effect.name or recipe.guidance.words):
            raise ConfigError("name a sound after --and, such as: --and --sound rain.wav")
    return effects


def table_text(path: Path) -> str:
    from soundini.sound.track.hearing import check_table

    try:
        text = read_text(path)
    except (OSError, ValueError) as error:
        why = error.strerror if isinstance(error, OSError) else message_of(error)
        raise ConfigError("cannot read the table {file}: {why}", file=path, why=why) from None
    check_table(text)
    return text


def in_one(commands: Sequence[Any]) -> Any:
    """Combine the commands that ``--and`` separates. Options of the whole video may be given with any of them."""
    if not hasattr(commands[0], "also"):
        raise ConfigError("--and is for soundini edit and soundini preview, between two sounds")
    return dataclasses.replace(_merged(commands), also=tuple(commands[1:]))


def _merged(commands: Sequence[Any]) -> Any:
    """Merge the options of the whole video into the first command, so that the last one counts."""
    given = {}
    for option in dataclasses.fields(commands[0]):
        values = [getattr(command, option.name) for command in commands]
        if option.name in ("mask", "recipe", "edit_flags", "mask_flags"):
            continue
        if dataclasses.is_dataclass(values[0]):
            given[option.name] = _merged(values)
        else:
            given[option.name] = next((v for v in values[::-1] if v != option.default), values[0])
    return dataclasses.replace(commands[0], **given)


def _refuse_output(output: Path, recipe: Path) -> None:
    """Refuse the output that a recipe names, unless it is next to the recipe and does not exist."""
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


def shown(message: Message | str) -> str:
    """Format a message in English, with options such as ``--heard-as rain`` or ``--set sampling.steps=8``."""
    return message.text(_typed) if isinstance(message, Message) else message


def print_warning(message: Message | str, width: int = 12) -> None:
    print(f"{'warning':{width}}{shown(message)}", flush=True)


def _typed(option: Option) -> str:
    """Spell an option for the running command. If that lacks it, name one that has it: ``soundini edit --heard-as rain``."""
    command = running()
    name, value = FLAG_OF.get(option.name, option.name), option.value
    flag = "--and" if name == "also" else f"--{name.replace('_', '-')}"
    can_be_set = option.name in FLAG_OF and "--set" in command.flags
    if "." in name or (can_be_set and command.owner(flag)):
        if not value:
            return option.name
        name, flag, value = "set", "--set", str(option)
    elif value:
        value = shell_command(value)
    owner = command.owner(flag)
    if (command.name, owner) == ("batch", "edit"):  # the options of an edit are the keys of a row
        return f"{name}: {value}" if value else name
    return " ".join(filter(None, (owner and f"soundini {owner}", flag, value)))
