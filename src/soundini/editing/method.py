"""Choose the method of a pass, by what its models can do."""

from typing import Literal

from soundini.config.recipe import BASELINES, Recipe
from soundini.editing.request.edit import MATERIAL_PACKS, is_sampled
from soundini.effects.registry import all_effects
from soundini.errors import ConfigError, ModelError, Option
from soundini.models.joint.protocol import KnowsSoundClasses
from soundini.models.pack import Pack, ReadyPack
from soundini.models.packs import with_prior
from soundini.models.store import LIGHT_PACK
from soundini.rendering.cues.sheet import shown_classes
from soundini.sound.hearing.listener import NO_EFFECT
from soundini.sound.track.hearing import SoundTrack, is_drawn

PassMethod = Literal["drawn", "painted", "sampled"]
"""How a pass makes its picture. Ready materials are painted."""
PICTURES = ("fire", "explosion", "thunderstorm")
"""Effects that no material can show."""
DOUBT = 0.25
"""Share of sounds without an effect that such a picture may leave out."""


def choose_method(
    pack: Pack, recipe: Recipe, track: SoundTrack, *, has_terms: bool, is_object: bool = False
) -> PassMethod:
    """Choose how a pass makes its picture. Effects that the models do not know are only drawn.

    Args:
        pack: without its prior, nothing is sampled.
        has_terms: whether the user gives guidance terms.
        is_object: whether the region is a followed object.

    Raises:
        ConfigError: drawing is asked for, and the models know no effect.
    """
    is_asked = is_sampled(recipe, pack.models)
    if recipe.method in BASELINES and pack.models in MATERIAL_PACKS:
        raise ConfigError(
            "{models} only makes materials, and {option} samples the frames; leave one of them out",
            models=pack.models,
            option=Option("method", recipe.method),
        )
    if isinstance(pack, ReadyPack) and is_asked and not recipe.effect.name:
        if has_terms:
            raise ModelError(
                "ready materials are only painted; to sample, use {option}",
                option=Option("models", LIGHT_PACK),
            )
        return "painted"
    may_sample = pack.has_prior and is_asked
    if may_sample and _knows(pack, recipe, track):
        is_tiled = pack.samples_materials and not is_object and not has_terms
        return "drawn" if is_tiled and _is_picture(recipe, track) else "sampled"
    if not is_asked and all_effects().keys().isdisjoint(track.chosen_effects.names):
        raise ConfigError(
            "these models know no effect that can be drawn; use {option}, or another method",
            option=Option("models", "embedded"),
        )
    return "drawn"


def _is_picture(recipe: Recipe, track: SoundTrack) -> bool:
    """Return whether the light pack draws a sound, because it is mostly one of :data:`PICTURES`."""
    if recipe.sound.passages != "all" or recipe.guidance.words:
        return False
    names, shares = shown_classes(track.chosen_effects, recipe.sound.typical)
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
    shown = shown_classes(track.chosen_effects, recipe.sound.typical)[0]
    return not shown or any(name in joint.sound_classes or not is_drawn(name) for name in shown)
