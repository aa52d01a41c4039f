"""Choose between drawing and sampling: first the models of an edit, by what is heard, and then the method of each pass."""

from collections.abc import Callable
from typing import Literal

from soundini.config.presets import differing
from soundini.config.recipe import Recipe
from soundini.config.section import with_values
from soundini.cues.sheet import shown_classes
from soundini.editing.overview import Overview
from soundini.effects.registry import all_effects
from soundini.errors import ConfigError, ModelError, Option, needing_torch
from soundini.hearing.listener import NO_EFFECT
from soundini.hearing.tagger import embedded_tagger
from soundini.models.config import EMBEDDED
from soundini.models.pack import CLIP, Pack
from soundini.models.store import LIGHT_PACK
from soundini.paper.joint.protocol import KnowsSoundClasses
from soundini.paper.packs import with_prior
from soundini.request.edit import EditRequest, drawing_preset, is_sampled, preset_for
from soundini.soundtrack.hearing import SoundTrack, is_drawn, listen

PassMethod = Literal["drawn", "refined", "sampled"]
"""How a pass makes its picture. What is refined is drawn first, and sampled from there."""

LEAST_SAMPLED = 0.2
"""Share of a sound that no effect draws, below which it is not sampled: a cough in a speech changes nothing."""


def with_models(request: EditRequest, offer: Callable[[], object] | None = None) -> EditRequest:
    """Hear the sounds of a request that names no models, and return it so that those are sampled that no effect draws.

    No picture is decoded.

    Args:
        offer: called if CLIP is missing, to get it.

    Raises:
        SoundiniError: an input cannot be used, or CLIP is missing.
    """
    recipes = request.recipes
    is_asked = any(is_sampled(recipe, request.models) for recipe in recipes)
    if is_asked or request.models != EMBEDDED or not any(map(_is_open, request.each)):
        return request
    overview = Overview.of(request)
    tracks = [
        listen(sound, embedded_tagger()) if _is_open(alone) else None
        for alone, (sound, _) in zip(request.each, overview.sounds(), strict=True)
    ]
    sampled = [track if track and _needs_sampling(track) else None for track in tracks]
    if (first := next(filter(None, sampled), None)) is None:
        return request
    _require_clip(first, offer)
    recipes = [
        _for_sampling(recipe) if track else recipe.replace(method="drawn")
        for recipe, track in zip(recipes, sampled, strict=True)
    ]
    return request.with_recipes(recipes).model_copy(update={"models": LIGHT_PACK})


def _is_open(request: EditRequest) -> bool:
    """Return whether it is left to the sound what an edit shows."""
    recipe = request.recipe
    is_said = recipe.effect.name or recipe.sound.heard_as
    return bool(request.sound) and recipe.method != "drawn" and not is_said


def _needs_sampling(track: SoundTrack) -> bool:
    heard = (item for item in track.mean_meant.items() if item[0] != NO_EFFECT)
    name, share = next(heard, (NO_EFFECT, 0.0))
    return not is_drawn(name) and share >= LEAST_SAMPLED


def _require_clip(track: SoundTrack, offer: Callable[[], object] | None) -> None:
    with needing_torch():
        from soundini.paper.weights.importing import converted_file

    if offer is not None and not converted_file(CLIP).is_file():
        offer()
    if not converted_file(CLIP).is_file():
        raise ModelError(
            "the sound is heard as {name}, which no effect draws, and sampling it needs CLIP; "
            "run: soundini weights fetch paper-cpu",
            name=heard.name if (heard := track.main_class) else "",
        )


def _for_sampling(recipe: Recipe) -> Recipe:
    """Carry what the user changed in a preset over to the light pack's preset of the same name."""
    name = drawing_preset(recipe) or "fast"
    return with_values(preset_for(LIGHT_PACK, name), differing(recipe, preset_for(EMBEDDED, name)))


def choose_method(pack: Pack, recipe: Recipe, track: SoundTrack, *, has_terms: bool) -> PassMethod:
    """Choose how a pass makes its picture. Effects that the models do not know are only drawn.

    Args:
        pack: without its prior, nothing is sampled.
        has_terms: whether the user gives guidance terms, which ask for sampling.

    Raises:
        ConfigError: drawing is asked for, and the models know no effect.
    """
    is_asked = is_sampled(recipe, pack.models)
    may_sample = pack.has_prior and (is_asked or (has_terms and recipe.method == "auto"))
    if may_sample and _knows(pack, recipe, track):
        from soundini.paper.sampling.methods import refines

        return "refined" if refines(with_prior(pack), recipe) else "sampled"
    if not is_asked and all_effects().keys().isdisjoint(track.meant.names):
        raise ConfigError(
            "these models know no effect that can be drawn; use {option}, or another method",
            option=Option("models", "embedded"),
        )
    return "drawn"


def _knows(pack: Pack, recipe: Recipe, track: SoundTrack) -> bool:
    joint = with_prior(pack).joint
    if not isinstance(joint, KnowsSoundClasses):
        return not recipe.effect.name
    shown = shown_classes(track.meant, recipe.sound.typical)[0]
    return not shown or any(name in joint.sound_classes or not is_drawn(name) for name in shown)
