"""Choose between drawing and sampling: first the models of an edit, by what is heard, and then the method of each pass."""

from collections.abc import Callable, Sequence
from importlib.util import find_spec
from typing import Literal

from soundini.config.presets import differing
from soundini.config.recipe import Recipe
from soundini.config.section import with_values
from soundini.cues.sheet import shown_classes
from soundini.editing.overview import Overview
from soundini.effects.registry import all_effects
from soundini.errors import ConfigError, ModelError, Option
from soundini.hearing.listener import NO_EFFECT
from soundini.hearing.tagger import embedded_tagger
from soundini.models.config import EMBEDDED
from soundini.models.pack import CLIP, Pack
from soundini.models.store import LIGHT_PACK, converted_file
from soundini.paper.joint.protocol import KnowsSoundClasses
from soundini.paper.packs import with_prior
from soundini.request.edit import AddedSound, EditRequest, drawing_preset, is_sampled, preset_for
from soundini.soundtrack.hearing import SoundTrack, is_drawn, listen
from soundini.soundtrack.passages import Passage, passages

PassMethod = Literal["drawn", "refined", "sampled"]
"""How a pass makes its picture. What is refined is drawn first, and sampled from there."""
PICTURES = ("fire", "explosion", "thunderstorm")
"""Effects that no material can show."""
DOUBT = 0.25
"""Share of sounds without an effect that such a picture may leave out."""


def with_models(request: EditRequest, offer: Callable[[], object] | None = None) -> EditRequest:
    """Hear the sounds of a request that names no models, and return it so that what no effect draws is sampled.

    A sound that is partly drawn gets a second entry for its other passages. Without CLIP, they are left as they are. No picture
    is decoded.

    Args:
        offer: called if CLIP is missing, to get it.

    Raises:
        SoundiniError: an input cannot be used, or CLIP is missing and nothing can be drawn.
    """
    recipes = request.recipes
    is_asked = any(is_sampled(recipe, request.models) for recipe in recipes)
    if is_asked or request.models != EMBEDDED or not any(map(_is_open, request.each)):
        return request
    overview = Overview.of(request)
    heard = [
        passages(listen(sound, embedded_tagger())) if _is_open(alone) else None
        for alone, (sound, _) in zip(request.each, overview.sounds(), strict=True)
    ]
    found = [each for own in heard for each in own or ()]
    if not (sampled := [each for each in found if each.is_sampled]):
        return request
    if (missing := _missing_clip(offer)) is not None:
        if None in heard or any(each.weight and is_drawn(each.effect) for each in found):
            return request
        raise ModelError(
            "the sound is heard as {name}, which no effect draws, and sampling it needs CLIP; "
            "choose an effect with {option}, which needs no download, or {remedy}",
            name=max(sampled, key=lambda each: each.weight).name,
            option=Option("effect.name"),
            remedy=missing,
        )
    own = [_recipes_for(recipe, each or []) for recipe, each in zip(recipes, heard, strict=True)]
    request = request.with_recipes([first for first, *_ in own])
    added = [
        AddedSound(sound=alone.sound, driven_by=alone.driven_by, mask=alone.mask, recipe=recipe)
        for alone, (_, *more) in zip(request.each, own, strict=True)
        for recipe in more
    ]
    return request.model_copy(update={"models": LIGHT_PACK, "also": (*request.also, *added)})


def _is_open(request: EditRequest) -> bool:
    """Return whether the sound alone decides what an edit shows."""
    recipe = request.recipe
    is_said = recipe.effect.name or recipe.sound.heard_as
    return bool(request.sound) and recipe.method != "drawn" and not is_said


def _recipes_for(recipe: Recipe, heard: Sequence[Passage]) -> list[Recipe]:
    """Return the settings that draw a sound, or that sample it, or both if its passages differ."""
    drawn = recipe.replace(method="drawn")
    if not any(each.is_sampled for each in heard):
        return [drawn]
    if all(each.is_sampled or each.effect == NO_EFFECT or not each.weight for each in heard):
        return [_for_sampling(recipe)]
    return [drawn, _for_sampling(recipe).replace(sound__passages="undrawn")]


def _missing_clip(offer: Callable[[], object] | None) -> str | None:
    """Return how to get CLIP, or None if it can be used."""
    if not find_spec("torch"):
        return 'in your clone of soundini, run: pip install ".[paper]"'
    if offer is not None and not converted_file(CLIP).is_file():
        offer()
    return None if converted_file(CLIP).is_file() else "run: soundini weights fetch paper-cpu"


def _for_sampling(recipe: Recipe) -> Recipe:
    """Carry what the user changed in a preset over to the light pack's preset of the same name."""
    name = drawing_preset(recipe) or "fast"
    return with_values(preset_for(LIGHT_PACK, name), differing(recipe, preset_for(EMBEDDED, name)))


def choose_method(
    pack: Pack, recipe: Recipe, track: SoundTrack, *, has_terms: bool, is_object: bool = False
) -> PassMethod:
    """Choose how a pass makes its picture. Effects that the models do not know are only drawn.

    Args:
        pack: without its prior, nothing is sampled.
        has_terms: whether the user gives guidance terms, which ask for sampling.
        is_object: whether the region is a followed object.

    Raises:
        ConfigError: drawing is asked for, and the models know no effect.
    """
    is_asked = is_sampled(recipe, pack.models)
    may_sample = pack.has_prior and (is_asked or (has_terms and recipe.method == "auto"))
    if may_sample and _knows(pack, recipe, track):
        from soundini.paper.sampling.methods import refines

        models = with_prior(pack)
        is_tiled = models.decoder is not None and not is_object and not has_terms
        if is_tiled and _is_picture(recipe, track):
            return "drawn"
        return "refined" if refines(models, recipe) else "sampled"
    if not is_asked and all_effects().keys().isdisjoint(track.meant.names):
        raise ConfigError(
            "these models know no effect that can be drawn; use {option}, or another method",
            option=Option("models", "embedded"),
        )
    return "drawn"


def _is_picture(recipe: Recipe, track: SoundTrack) -> bool:
    """Return whether the light pack draws a sound, because it is mostly one of :data:`PICTURES`."""
    is_own = recipe.method in ("auto", "soundini") and recipe.sound.passages == "all"
    if not (is_own and recipe.sampling.draft) or recipe.guidance.words:
        return False
    names, shares = shown_classes(track.meant, recipe.sound.typical)
    weights = dict(zip(names, track.strength @ shares, strict=True))
    weights.pop(NO_EFFECT, None)
    pictures = sum(weights.get(name, 0) for name in PICTURES)
    undrawn = sum(weight for name, weight in weights.items() if not is_drawn(name))
    total = sum(weights.values())
    return pictures > total / 2 and undrawn < DOUBT * total


def _knows(pack: Pack, recipe: Recipe, track: SoundTrack) -> bool:
    joint = with_prior(pack).joint
    if not isinstance(joint, KnowsSoundClasses):
        return not recipe.effect.name
    shown = shown_classes(track.meant, recipe.sound.typical)[0]
    return not shown or any(name in joint.sound_classes or not is_drawn(name) for name in shown)
