"""Choose whether one sound is drawn as an effect, painted with a ready-made material, or sampled by diffusion.

That depends on the settings, and on what the loaded models (the *pack*) can do.
"""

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
UNTILEABLE_EFFECTS = ("fire", "explosion", "thunderstorm")
"""Effects that no tiled material can show."""
MAX_UNDRAWN_SHARE = 0.25
"""A sound is drawn as one of these effects only if less than this fraction of it lacks a drawn effect."""


def choose_method(
    pack: Pack, recipe: Recipe, track: SoundTrack, *, has_terms: bool, is_object: bool = False
) -> PassMethod:
    """Choose how a sound is shown. An effect that the models do not know is drawn.

    Args:
        pack: the models. If they were loaded without a diffusion prior, nothing is sampled.
        has_terms: whether the user gives guidance terms.
        is_object: whether the region is a tracked object.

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
    if may_sample and _can_sample(pack, recipe, track):
        is_tiled = pack.samples_materials and not is_object and not has_terms
        return "drawn" if is_tiled and _is_untileable(recipe, track) else "sampled"
    if not is_asked and all_effects().keys().isdisjoint(track.chosen_effects.names):
        raise ConfigError(
            "these models know no effect that can be drawn; use {option}, or another method",
            option=Option("models", "embedded"),
        )
    return "drawn"


def _is_untileable(recipe: Recipe, track: SoundTrack) -> bool:
    """Return whether a sound is mostly one of :data:`UNTILEABLE_EFFECTS`, so that a pack for materials has to draw it."""
    if recipe.sound.passages != "all" or recipe.guidance.words:
        return False
    names, shares = shown_classes(track.chosen_effects, recipe.sound.typical)
    weights = dict(zip(names, track.strength @ shares, strict=True))
    weights.pop(NO_EFFECT, None)
    no_materials = sum(weights.get(name, 0) for name in UNTILEABLE_EFFECTS)
    undrawn = sum(weight for name, weight in weights.items() if not is_drawn(name))
    total = sum(weights.values())
    return no_materials > total / 2 and undrawn < MAX_UNDRAWN_SHARE * total


def _can_sample(pack: Pack, recipe: Recipe, track: SoundTrack) -> bool:
    joint = with_prior(pack).joint
    if not isinstance(joint, KnowsSoundClasses):
        return not recipe.effect.name
    shown = shown_classes(track.chosen_effects, recipe.sound.typical)[0]
    return not shown or any(name in joint.sound_classes or not is_drawn(name) for name in shown)
