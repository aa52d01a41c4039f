"""Decide the *way* of each sound: a drawn effect, a material, or the paper's diffusion. No frame is decoded for that.

The way decides which *pack* of models is loaded, and an edit has only one pack. A *ready* material ships with soundini, and any
other has to be sampled with CLIP. ``single`` is the request for one of the edit's sounds.
"""

from collections.abc import Sequence
from dataclasses import replace

from soundini.config.recipe import Recipe
from soundini.editing.models import load_listener
from soundini.editing.overview import Overview
from soundini.editing.request.default import (
    Offer,
    effect_named,
    find_missing_dependency,
    is_described,
    is_only_material,
)
from soundini.editing.request.edit import (
    OWN_METHODS,
    PRESET_PACKS,
    AddedSound,
    EditRequest,
    Way,
    is_sampled,
    way_of,
)
from soundini.editing.request.starting import (
    PLAIN_PRESETS,
    carried_over,
    is_tuned,
    named_models,
)
from soundini.editing.request.unread import refuse_pictures_as_text, refuse_unused_settings
from soundini.editing.sounds import LoadedSound
from soundini.errors import ConfigError, ModelError, Option
from soundini.models.config import EMBEDDED
from soundini.models.ready import READY_PACK, find_ready
from soundini.models.store import LIGHT_PACK, SMALL_PACK
from soundini.sound.hearing.listener import NO_EFFECT
from soundini.sound.hearing.table import read_table
from soundini.sound.track.hearing import is_drawn, listen, names_undrawn_class
from soundini.sound.track.passages import Passage, passages


def choose_ways(
    request: EditRequest,
    *,
    may_switch_models: bool = True,
    hears: bool = True,
    offer: Offer | None = None,
    loaded: list[LoadedSound] | None = None,
) -> EditRequest:
    """Return a request with the models and settings that its sounds need. ``way_of`` reads the decision from the result.

    A named effect or material takes precedence over the sound's class. If all materials are ready-made, none is sampled. If only
    some passages of a sound have a drawn effect, a second entry is added that gives the rest a material; without CLIP, the rest
    stays unedited. If the method needs diffusion, the embedded models are always replaced by a pack that has it.

    Args:
        may_switch_models: whether the models may change. If not, no sound is classified, and unsupported options raise.
        hears: whether the sounds are files that can be classified. If not, only named effects and materials are considered.
        loaded: an output list for the classified sounds, filled if they will be drawn, so that the edit can reuse them.

    Raises:
        SoundiniError: two options contradict each other, an input cannot be used, or CLIP is missing and nothing can be drawn.
    """
    refuse_pictures_as_text(request)
    if request.models == EMBEDDED and (pack := _pack_asked_for(request)):
        recipes = [
            x if _is_made_for(x, pack) else carried_over(x, EMBEDDED, pack) for x in request.recipes
        ]
        request = EditRequest.model_validate(dict(request.with_recipes(recipes), models=pack))
        may_switch_models = False
    recipes = [
        _with_names_resolved(recipe, single, may_switch_models=may_switch_models)
        for single, recipe in zip(request.per_sound, request.recipes, strict=True)
    ]
    request = request.with_recipes(recipes)
    if not may_switch_models:
        return request
    ways: list[Way | None] = [_asked_way(single) for single in request.per_sound]
    if any(way == "material" and r.guidance.words for way, r in zip(ways, recipes, strict=True)):
        ways = [_way_beside_material(single) for single in request.per_sound]
    elif "paper" in ways:
        return request
    sounds = _hear(request, ways) if hears and None in ways else []
    heard = [
        [each for x in sounds if x.number == number and x.track for each in passages(x.track)]
        for number in range(len(ways))
    ]
    named = [
        single for single, way in zip(request.per_sound, ways, strict=True) if way == "material"
    ]
    undrawn = [
        single
        for single, sound_passages in zip(request.per_sound, heard, strict=True)
        if _needs_material(sound_passages)
    ]
    if not named and not undrawn:
        refuse_unused_settings(request)  # before the sampling settings are dropped
        has_text = any(recipe.guidance.words for recipe in recipes)  # a text affects the class
        if loaded is not None and request.models == EMBEDDED and not has_text:
            loaded += sounds
        return (
            _with_models(EMBEDDED, request, ways, heard)
            if request.models in PRESET_PACKS
            else request
        )
    if request.models != LIGHT_PACK and all(map(_has_ready_material, (*named, *undrawn))):
        return _with_models(READY_PACK, request, ways, heard)
    if (missing := find_missing_dependency(offer)) is None:
        return _with_models(LIGHT_PACK, request, ways, heard)
    found = [each for sound_passages in heard for each in sound_passages]
    if named or not ([] in heard or any(each.weight and is_drawn(each.effect) for each in found)):
        raise _missing_clip_error(named, found, missing["remedy"])
    return request


def _with_names_resolved(recipe: Recipe, single: EditRequest, *, may_switch_models: bool) -> Recipe:
    """Move the name of a material to the text, and that of an effect to ``effect.name``, wherever it was given.

    Some names, such as snow, are both an effect and a material. With a sound, the effect is used unless an object is selected.

    Raises:
        ConfigError: the text would not be shown.
    """
    models, has_sound = single.models, bool(single.sound)
    needs_object = has_sound and not single.mask.object
    name, words = recipe.effect.name, recipe.guidance.words.strip()
    if not words and is_only_material(name):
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
    if not name and not recipe.sound.heard_as and (effect := effect_named(words)):
        is_drawing = not is_sampled(recipe, models)
        is_painted = (
            is_ready and may_switch_models and not needs_object and recipe.method != "drawn"
        )
        if (is_drawing and not is_painted) or (models == READY_PACK and not is_ready):
            return recipe.replace(effect__name=effect, guidance__text="")
    if is_ready and recipe.method == "drawn":
        raise ConfigError(
            "{words!r} is a material, and {option} only draws effects; leave one of them out",
            words=words,
            option=Option("method", "drawn"),
        )
    if (
        models == EMBEDDED
        and not may_switch_models
        and _names_material(recipe, has_sound=has_sound)
    ):
        raise ConfigError(
            "{words!r} is a material, which the embedded models cannot paint; use {option}",
            words=words,
            option=Option("models", READY_PACK if is_ready else LIGHT_PACK),
        )
    return recipe


def _names_material(recipe: Recipe, *, has_sound: bool) -> bool:
    """Return whether the text names a material. If there is a sound, other texts choose an effect or guide the sampling."""
    if recipe.effect.name or recipe.method not in OWN_METHODS:
        return False
    return is_described(recipe, has_sound) and (not has_sound or recipe.preset in PLAIN_PRESETS)


def _pack_asked_for(request: EditRequest) -> str | None:
    """Return the pack that the settings of a request ask for, by their preset or by a method that samples."""
    first = request.recipe
    named = None if first.method == "drawn" else named_models(None, first.preset)
    return named or (SMALL_PACK if any(x.samples_frames for x in request.recipes) else None)


def _is_made_for(recipe: Recipe, pack: str) -> bool:
    return recipe.method == "drawn" or named_models(None, recipe.preset) == pack


def _asked_way(single: EditRequest) -> Way | None:
    """Return the way that the settings of a sound ask for, or None if the sound decides."""
    if single.models == EMBEDDED and _names_material(single.recipe, has_sound=bool(single.sound)):
        return "material"
    way = way_of(single.recipe, single.models)
    return None if way == "effect" and _depends_on_sound(single) else way


def _way_beside_material(single: EditRequest) -> Way | None:
    """Return the way of a sound when some sound of the edit names a material.

    Its sampling settings are ignored, because it may only have inherited them from the sound with the material.
    """
    recipe = single.recipe
    if recipe.method == "drawn" or recipe.effect.name:
        return "effect"
    if recipe.guidance.words or recipe.method not in OWN_METHODS or recipe.sound.passages != "all":
        return "material"
    return None if _depends_on_sound(single) else "effect"


def _depends_on_sound(single: EditRequest) -> bool:
    """Return whether a sound may need a material, depending on its detected class or on ``heard_as``."""
    recipe = single.recipe
    if not single.sound or recipe.method == "drawn" or recipe.effect.name:
        return False
    return not recipe.sound.heard_as or names_undrawn_class(recipe.sound)


def _hear(request: EditRequest, ways: Sequence[Way | None]) -> list[LoadedSound]:
    """Load all sounds, and classify those whose way is still undecided."""
    overview, listener = (
        Overview.of(request, is_whole=False),
        load_listener(EMBEDDED, request.listener),
    )
    sounds = overview.load()
    for index, sound in enumerate(sounds):
        if ways[sound.number] is None:
            said = request.recipes[sound.number].sound.heard_as
            sounds[index] = replace(sound, track=listen(overview.aligned(sound)[0], listener, said))
    return sounds


def _needs_material(heard: Sequence[Passage]) -> bool:
    return any(each.is_sampled for each in heard)


def _has_ready_material(single: EditRequest) -> bool:
    """Return whether a ready material can show a sound. Without a text, this needs an object as the region, not a surface."""
    recipe = single.recipe
    if recipe.seed or recipe.method not in OWN_METHODS or is_tuned(recipe, single.models):
        return False
    if recipe.guidance.words:
        return find_ready(recipe.guidance.words) is not None
    is_object = bool(single.mask.object) and not recipe.region.invert
    rows = read_table(recipe.sound.table).values()
    is_listed = all(find_ready(row.thing or row.phrases[0]) for row in rows)
    return single.models == READY_PACK or (is_object and is_listed)


def _with_models(
    models: str,
    request: EditRequest,
    ways: Sequence[Way | None],
    heard: Sequence[Sequence[Passage]],
) -> EditRequest:
    """Return a request for other models, with the settings that suit the way of each sound."""
    recipes, added = [], []
    masks = (request.mask, *(more.mask for more in request.also))  # without inherited ``keep``
    for single, way, sound_passages, mask in zip(
        request.per_sound, ways, heard, masks, strict=True
    ):
        is_partly_drawn = any(
            e.weight and e.effect != NO_EFFECT and not e.is_sampled for e in sound_passages
        )
        if way == "material" or (_needs_material(sound_passages) and not is_partly_drawn):
            recipes.append(carried_over(single.recipe, single.models, models))
            continue
        # Keep sampling settings that the sound cannot have inherited, so that they raise an error if they are unused.
        keeps_sampling = single.models == EMBEDDED and not is_tuned(request.recipe, EMBEDDED)
        drawn = carried_over(single.recipe, single.models, EMBEDDED, with_sampling=keeps_sampling)
        recipes.append(drawn if models == EMBEDDED else drawn.replace(method="drawn"))
        if _needs_material(sound_passages):
            rest = carried_over(single.recipe, single.models, models).replace(
                sound__passages="undrawn"
            )
            added.append(
                AddedSound(sound=single.sound, driven_by=single.driven_by, mask=mask, recipe=rest)
            )
    request = request.with_recipes(recipes)
    return request.model_copy(update={"models": models, "also": (*request.also, *added)})


def _missing_clip_error(
    named: Sequence[EditRequest], heard: Sequence[Passage], remedy: str
) -> ModelError:
    unready = [single for single in named if not _has_ready_material(single)]
    undrawn = [each for each in heard if each.is_sampled]
    if unready or not undrawn:
        single = (unready or named)[0]
        return ModelError(
            "sampling {text!r} needs CLIP; name a material that soundini effects lists, without a seed or "
            "settings of sampling, or {remedy}",
            text=single.recipe.guidance.words or single.sound,
            remedy=remedy,
        )
    return ModelError(
        "the sound is heard as {name}, which no effect draws, and sampling it needs CLIP; "
        "choose an effect with {option}, which needs no download, or {remedy}",
        name=max(undrawn, key=lambda each: each.weight).name,
        option=Option("effect.name"),
        remedy=remedy,
    )
