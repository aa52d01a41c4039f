"""Decide the way of each sound: an effect, a material, or diffusion. No picture is decoded for that."""

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from importlib.util import find_spec
from typing import Any, NamedTuple

from soundini.base.installed import is_installing
from soundini.config.presets import PIPELINE
from soundini.config.recipe import Recipe, is_tuning
from soundini.editing.models import load_listener
from soundini.editing.overview import Overview
from soundini.effects.registry import find_effect
from soundini.errors import ConfigError, Message, ModelError, Option
from soundini.hearing.listener import NO_EFFECT
from soundini.hearing.table import read_table
from soundini.models.config import EMBEDDED
from soundini.models.ready import READY_PACK, find_ready
from soundini.models.store import CLIP, LIGHT_PACK, RECOMMENDED, SMALL_PACK, converted_file
from soundini.request.edit import (
    MATERIAL_PACKS,
    OWN_METHODS,
    PRESET_PACKS,
    AddedSound,
    EditRequest,
    Way,
    is_sampled,
    recipe_of_next_sound,
    way_of,
)
from soundini.request.starting import (
    PLAIN_PRESETS,
    WITHOUT_FRAMES,
    carried_over,
    is_tuned,
    named_models,
    with_options,
)
from soundini.request.unread import refuse_unread
from soundini.soundtrack.hearing import is_drawn, listen, says_undrawn
from soundini.soundtrack.passages import Passage, passages

type Offer = Callable[[], object]
"""Called if CLIP is missing, to get it."""


class Asked(NamedTuple):
    """What the options say of one sound.

    Args:
        values: its settings by their dotted names. A further sound does not repeat those that it inherits from the first.
    """

    has_sound: bool
    values: Mapping[str, Any]


@dataclass(frozen=True)
class Start:
    """The models and the preset to which the options of an edit are applied, see :func:`start_of`. None names none.

    Args:
        any_models: whether :func:`choose_ways` may choose others.
        is_default: whether it is the paper's method only because nothing else was asked for.
        fallback: why a plain edit does not get the paper's method here, and the command that brings it.
    """

    models: str | None = None
    preset: str | None = None
    any_models: bool = True
    is_default: bool = False
    fallback: Message | None = None

    def here(self, offer: Offer | None = None) -> Start:
        """Return the same start, or that of the preset ``fast`` for a plain edit if this machine lacks the paper's method."""
        if not self.is_default or (lack := _lack(offer)) is None:
            return self
        note = Message(
            "the paper's method needs {what}, so the preset fast draws instead; {remedy}", lack
        )
        return Start(fallback=note)


DEFAULT = Start(SMALL_PACK, PIPELINE, any_models=False, is_default=True)
"""The start of a plain edit."""


def start_of(
    sounds: Sequence[Asked],
    models: str | None = None,
    preset: str | None = None,
    *,
    has_own_parts: bool = False,
    stored: Mapping[str, Any] | None = None,
) -> Start:
    """Decide what the options of an edit are applied to. Every entrance gets its default here, on any machine the same.

    A sound that names no effect, material or method gets the paper's method, unless a preset, models or a stored recipe say
    otherwise. Effects are drawn beside it. An edit has one pack, so a material keeps its other sounds drawn.

    Args:
        sounds: the first sound, and those that are added.
        has_own_parts: whether the user brings a prior, an encoder or terms.
        stored: as for :func:`soundini.request.starting.starting_fields`, or None.

    Raises:
        ConfigError: a setting is wrong, or the models cannot run the method that is named.
    """
    first = with_options(Recipe(), sounds[0].values)
    recipes = [first, *(with_options(recipe_of_next_sound(first), x.values) for x in sounds[1:])]
    named = named_models(models, preset, has_own_parts)
    if named in MATERIAL_PACKS and any(x.method == "soundini" for x in recipes):
        raise ConfigError(
            "{models} only makes materials, and {option} samples the frames; leave one of them out",
            models=named,
            option=Option("method", "soundini"),
        )
    names_method = any(recipe.samples_frames for recipe in recipes)
    if named == EMBEDDED:
        named = named_models(None, preset, has_own_parts or names_method) or named
    old = (stored or {}).get("models", EMBEDDED)
    if not named and names_method and old in WITHOUT_FRAMES:
        named = SMALL_PACK
    if named:
        has_stored_prior = stored and stored.get("prior") and not models
        return Start(None if has_stored_prior else named, preset, any_models=False)
    if stored:
        draws = old == SMALL_PACK and preset in PLAIN_PRESETS and not names_method
        return Start(EMBEDDED if draws else None, preset)
    tuned = [any(is_tuning(n) or n.startswith("joint") for n in x.values) for x in sounds]
    pairs = [(sound.has_sound, recipe) for sound, recipe in zip(sounds, recipes, strict=True)]
    if described := [n for n, (has_sound, x) in enumerate(pairs) if _is_described(x, has_sound)]:
        is_new = any(
            (tuned[0] or tuned[n]) and not _effect_named(recipes[n].guidance.words)
            for n in described
        )
        return Start(LIGHT_PACK if is_new else None, preset)
    is_plain = (has and x.method == "auto" and not x.effect.name for has, x in pairs)
    if preset or not any(is_plain) or any(_is_only_material(x.effect.name) for x in recipes):
        return Start(None, preset)
    return replace(DEFAULT, is_default=not any(tuned))


def require_method(offer: Offer | None = None) -> None:
    """Raise a :class:`ModelError` if this machine lacks what the paper's method needs."""
    if (lack := _lack(offer)) is not None:
        raise ModelError(
            "the paper's method needs {what}; {remedy}; or draw an effect with {option}",
            option=Option("preset", "fast"),
            **lack,
        )


def choose_ways(
    request: EditRequest, *, any_models: bool = True, hears: bool = True, offer: Offer | None = None
) -> EditRequest:
    """Return a request with the models and settings that do what it asks for. ``way_of`` reads the decision from it.

    An effect or a material that is named counts first, and then what is heard. If all materials are ready, none is sampled. A
    sound that is partly drawn gets a second entry for its other passages. Without CLIP, those are left as they are. The
    embedded models sample nothing, so a method that does takes other ones in any case.

    Args:
        any_models: whether the models may change. If not, nothing is heard, and what they cannot do is refused.
        hears: whether the sounds are files that may be heard. If not, only what is named counts.

    Raises:
        SoundiniError: two options contradict each other, an input cannot be used, or CLIP is missing and nothing can be drawn.
    """
    if request.models == EMBEDDED and (pack := _pack_asked_for(request)):
        recipes = [
            x if _is_made_for(x, pack) else carried_over(x, EMBEDDED, pack) for x in request.recipes
        ]
        request = EditRequest.model_validate(dict(request.with_recipes(recipes), models=pack))
        any_models = False
    recipes = [
        _with_names_resolved(recipe, one, any_models=any_models)
        for one, recipe in zip(request.each, request.recipes, strict=True)
    ]
    request = request.with_recipes(recipes)
    if not any_models:
        return request
    ways: list[Way | None] = [_asked_way(one) for one in request.each]
    if any(way == "material" and r.guidance.words for way, r in zip(ways, recipes, strict=True)):
        ways = [_way_beside_material(one) for one in request.each]
    elif "paper" in ways:
        return request
    heard = _heard(request, ways) if hears else [[] for _ in ways]
    named = [one for one, way in zip(request.each, ways, strict=True) if way == "material"]
    undrawn = [one for one, own in zip(request.each, heard, strict=True) if _has_material(own)]
    if not named and not undrawn:
        refuse_unread(request)  # before the settings of sampling are left behind
        return _on(EMBEDDED, request, ways, heard) if request.models in PRESET_PACKS else request
    if request.models != LIGHT_PACK and all(map(_is_ready, (*named, *undrawn))):
        return _on(READY_PACK, request, ways, heard)
    if (lack := _lack(offer)) is None:
        return _on(LIGHT_PACK, request, ways, heard)
    found = [each for own in heard for each in own]
    if named or not ([] in heard or any(each.weight and is_drawn(each.effect) for each in found)):
        raise _needs_clip(named, found, lack["remedy"])
    return request


def _with_names_resolved(recipe: Recipe, one: EditRequest, *, any_models: bool) -> Recipe:
    """Move the name of a material to the text, and that of an effect to ``effect.name``, wherever it was given.

    Beside a sound, a name of both, such as snow, means the effect, unless the region is an object.

    Raises:
        ConfigError: the text would not be shown.
    """
    models, has_sound = one.models, bool(one.sound)
    needs_object = has_sound and not one.mask.object
    name, words = recipe.effect.name, recipe.guidance.words.strip()
    if not words and _is_only_material(name):
        recipe, name, words = recipe.replace(effect__name="", guidance__text=name), "", name
    if not words:
        return recipe
    is_ready = find_ready(words) is not None
    if name and (is_ready or models in PRESET_PACKS):
        raise ConfigError(
            "{words!r} would not be shown, because the effect {name} is drawn in its place; for both, join them by {option}",
            words=words,
            name=name,
            option=Option("also"),
        )
    if not name and not recipe.sound.heard_as and (effect := _effect_named(words)):
        is_drawing = not is_sampled(recipe, models)
        is_painted = is_ready and any_models and not needs_object and recipe.method != "drawn"
        if (is_drawing and not is_painted) or (models == READY_PACK and not is_ready):
            return recipe.replace(effect__name=effect, guidance__text="")
    if is_ready and recipe.method == "drawn":
        raise ConfigError(
            "{words!r} is a material, and {option} only draws effects; leave one of them out",
            words=words,
            option=Option("method", "drawn"),
        )
    if models == EMBEDDED and not any_models and _names_material(recipe, has_sound=has_sound):
        raise ConfigError(
            "{words!r} is a material, which the embedded models cannot paint; use {option}",
            words=words,
            option=Option("models", READY_PACK if is_ready else LIGHT_PACK),
        )
    return recipe


def _effect_named(words: str) -> str:
    with suppress(ConfigError):
        return find_effect(words).name
    return ""


def _is_only_material(name: str) -> bool:
    return bool(name and find_ready(name)) and not _effect_named(name)


def _is_described(recipe: Recipe, has_sound: bool) -> bool:
    """Return whether a text names a ready material, or stands for the sound."""
    words = recipe.guidance.words.strip()
    return bool(words) and (not has_sound or find_ready(words) is not None)


def _names_material(recipe: Recipe, *, has_sound: bool) -> bool:
    """Return whether the text is a material. Beside a sound, other texts choose an effect or guide the sampling of frames."""
    if recipe.effect.name or recipe.method not in OWN_METHODS:
        return False
    return _is_described(recipe, has_sound) and (not has_sound or recipe.preset in PLAIN_PRESETS)


def _pack_asked_for(request: EditRequest) -> str | None:
    """Return the pack that the settings of a request ask for, by their preset or by a method that samples."""
    first = request.recipe
    own = None if first.method == "drawn" else named_models(None, first.preset)
    return own or (SMALL_PACK if any(x.samples_frames for x in request.recipes) else None)


def _is_made_for(recipe: Recipe, pack: str) -> bool:
    return recipe.method == "drawn" or named_models(None, recipe.preset) == pack


def _asked_way(one: EditRequest) -> Way | None:
    """Return the way that the settings of a sound ask for, or None if the sound decides."""
    if one.models == EMBEDDED and _names_material(one.recipe, has_sound=bool(one.sound)):
        return "material"
    way = way_of(one.recipe, one.models)
    return None if way == "effect" and _is_open(one) else way


def _way_beside_material(one: EditRequest) -> Way | None:
    """Return the way of a sound when some sound of the edit names a material.

    Its settings of sampling do not count, because it may only have inherited them from that one.
    """
    recipe = one.recipe
    if recipe.method == "drawn" or recipe.effect.name:
        return "effect"
    if recipe.guidance.words or recipe.method not in OWN_METHODS or recipe.sound.passages != "all":
        return "material"
    return None if _is_open(one) else "effect"


def _is_open(one: EditRequest) -> bool:
    """Return whether a sound may need a material, by what it is or is said to be."""
    recipe = one.recipe
    if not one.sound or recipe.method == "drawn" or recipe.effect.name:
        return False
    return not recipe.sound.heard_as or says_undrawn(recipe.sound)


def _heard(request: EditRequest, ways: Sequence[Way | None]) -> list[list[Passage]]:
    """Return the passages of each sound that decides its way, and none of the others."""
    if None not in ways:
        return [[] for _ in ways]
    sounds = zip(request.recipes, ways, Overview.of(request).sounds(), strict=True)
    listener = load_listener(EMBEDDED, request.listener)
    return [
        [] if way else passages(listen(sound, listener, recipe.sound.heard_as))
        for recipe, way, (sound, _) in sounds
    ]


def _has_material(heard: Sequence[Passage]) -> bool:
    return any(each.is_sampled for each in heard)


def _is_ready(one: EditRequest) -> bool:
    """Return whether ready materials serve a sound. On a surface, it shows phrases, which are sampled."""
    recipe = one.recipe
    if recipe.seed or recipe.method not in OWN_METHODS or is_tuned(recipe, one.models):
        return False
    if recipe.guidance.words:
        return find_ready(recipe.guidance.words) is not None
    is_object = bool(one.mask.object) and not recipe.region.invert
    rows = read_table(recipe.sound.table).values()
    is_listed = all(find_ready(row.thing or row.phrases[0]) for row in rows)
    return one.models == READY_PACK or (is_object and is_listed)


def _on(
    models: str,
    request: EditRequest,
    ways: Sequence[Way | None],
    heard: Sequence[Sequence[Passage]],
) -> EditRequest:
    """Return a request for other models, with the settings that suit the way of each sound."""
    recipes, added = [], []
    masks = (request.mask, *(more.mask for more in request.also))  # without what they inherit
    for one, way, own, mask in zip(request.each, ways, heard, masks, strict=True):
        is_partly_drawn = any(e.weight and e.effect != NO_EFFECT and not e.is_sampled for e in own)
        if way == "material" or (_has_material(own) and not is_partly_drawn):
            recipes.append(carried_over(one.recipe, one.models, models))
            continue
        # Settings of sampling that it cannot have inherited stay, and are refused if nothing reads them.
        is_own = one.models == EMBEDDED and not is_tuned(request.recipe, EMBEDDED)
        drawn = carried_over(one.recipe, one.models, EMBEDDED, with_sampling=is_own)
        recipes.append(drawn if models == EMBEDDED else drawn.replace(method="drawn"))
        if _has_material(own):
            rest = carried_over(one.recipe, one.models, models).replace(sound__passages="undrawn")
            added.append(
                AddedSound(sound=one.sound, driven_by=one.driven_by, mask=mask, recipe=rest)
            )
    request = request.with_recipes(recipes)
    return request.model_copy(update={"models": models, "also": (*request.also, *added)})


def _lack(offer: Offer | None) -> dict[str, str] | None:
    """Return ``what`` all sampling needs and this machine lacks, with the ``remedy``; or None if it lacks nothing."""
    fetching = f"soundini weights fetch {RECOMMENDED}"
    has_torch = not is_installing() and find_spec("torch")
    if not (has_torch and find_spec("open_clip")):
        remedy = f'in your clone of soundini, run: pip install ".[paper]" && {fetching}'
        return {"what": "CLIP" if has_torch else "PyTorch and CLIP", "remedy": remedy}
    if offer is not None and not converted_file(CLIP).is_file():
        offer()
    has_clip = converted_file(CLIP).is_file()
    return None if has_clip else {"what": "CLIP", "remedy": f"run: {fetching}"}


def _needs_clip(named: Sequence[EditRequest], heard: Sequence[Passage], remedy: str) -> ModelError:
    unready = [one for one in named if not _is_ready(one)]
    undrawn = [each for each in heard if each.is_sampled]
    if unready or not undrawn:
        one = (unready or named)[0]
        return ModelError(
            "sampling {text!r} needs CLIP; name a material that soundini effects lists, without a seed or "
            "settings of sampling, or {remedy}",
            text=one.recipe.guidance.words or one.sound,
            remedy=remedy,
        )
    return ModelError(
        "the sound is heard as {name}, which no effect draws, and sampling it needs CLIP; "
        "choose an effect with {option}, which needs no download, or {remedy}",
        name=max(undrawn, key=lambda each: each.weight).name,
        option=Option("effect.name"),
        remedy=remedy,
    )
