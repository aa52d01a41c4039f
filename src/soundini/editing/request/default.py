"""Choose the models and the preset from which an edit starts, before its options are applied.

That is the paper's method, although it takes minutes, because the project exists for it. The options can name something else, and
a stored recipe keeps its way, because its user chose that picture. If this machine lacks PyTorch or CLIP, a plain edit draws
instead of failing, so that the light installation still gives a result.
"""

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from importlib.util import find_spec
from typing import Any, NamedTuple

from soundini.base.installed import is_installing
from soundini.config.presets import PIPELINE
from soundini.config.recipe import Recipe, is_tuning
from soundini.editing.request.edit import MATERIAL_PACKS, recipe_of_next_sound
from soundini.editing.request.starting import (
    PLAIN_PRESETS,
    WITHOUT_FRAMES,
    named_models,
    with_options,
)
from soundini.effects.registry import find_effect
from soundini.errors import ConfigError, Message, ModelError, Option
from soundini.models.config import EMBEDDED
from soundini.models.ready import find_ready
from soundini.models.store import CLIP, LIGHT_PACK, RECOMMENDED, SMALL_PACK, converted_file

type Offer = Callable[[], object]
"""A callback that offers to download CLIP if it is missing."""


class Asked(NamedTuple):
    """The user's options for one sound.

    Args:
        values: the settings by their dotted names. A further sound does not repeat those that it inherits from the first.
    """

    has_sound: bool
    values: Mapping[str, Any]


@dataclass(frozen=True)
class Start:
    """The models and the preset to which the options of an edit are applied, see :func:`start_of`. None means undecided.

    Args:
        may_switch_models: whether :func:`~soundini.editing.way.choose_ways` may switch to other models.
        is_default: whether the paper's method was chosen only because nothing else was asked for.
        fallback: the warning if this machine cannot run the default method, with the command that installs it.
    """

    models: str | None = None
    preset: str | None = None
    may_switch_models: bool = True
    is_default: bool = False
    fallback: Message | None = None

    def here(self, offer: Offer | None = None) -> Start:
        """Adapt the start to this machine: a default edit falls back to drawing if PyTorch or CLIP is missing."""
        if not self.is_default or (missing := find_missing_dependency(offer)) is None:
            return self
        note = Message(
            "the paper's method needs {what}, so the preset fast draws instead; {remedy}", missing
        )
        return Start(fallback=note)


DEFAULT = Start(SMALL_PACK, PIPELINE, may_switch_models=False, is_default=True)
"""The start of an edit that names no method, effect or material."""


def start_of(
    sounds: Sequence[Asked],
    models: str | None = None,
    preset: str | None = None,
    *,
    has_own_parts: bool = False,
    stored: Mapping[str, Any] | None = None,
) -> Start:
    """Choose the base models and preset of an edit. Every front end calls this, and the result is the same on any machine.

    A sound that names no effect, material or method gets the paper's method, unless a preset, models or a stored recipe say
    otherwise. Named effects can be drawn alongside it. An edit has one model pack, so with a material its other sounds are drawn.

    Args:
        sounds: the first sound, and those that are added.
        has_own_parts: whether the user supplies a prior, an encoder or guidance terms.
        stored: as for :func:`soundini.editing.request.starting.starting_fields`, or None.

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
    stored_models = (stored or {}).get("models", EMBEDDED)
    if not named and names_method and stored_models in WITHOUT_FRAMES:
        named = SMALL_PACK
    if named:
        has_stored_prior = stored and stored.get("prior") and not models
        return Start(None if has_stored_prior else named, preset, may_switch_models=False)
    if stored:
        draws = stored_models == SMALL_PACK and preset in PLAIN_PRESETS and not names_method
        return Start(EMBEDDED if draws else None, preset)
    tuned = [any(is_tuning(n) or n.startswith("joint") for n in x.values) for x in sounds]
    pairs = [(sound.has_sound, recipe) for sound, recipe in zip(sounds, recipes, strict=True)]
    if described := [n for n, (has_sound, x) in enumerate(pairs) if is_described(x, has_sound)]:
        is_new = any(
            (tuned[0] or tuned[n]) and not effect_named(recipes[n].guidance.words)
            for n in described
        )
        return Start(LIGHT_PACK if is_new else None, preset)
    is_plain = (has and x.method == "auto" and not x.effect.name for has, x in pairs)
    if preset or not any(is_plain) or any(is_only_material(x.effect.name) for x in recipes):
        return Start(None, preset)
    return replace(DEFAULT, is_default=not any(tuned))


def require_method(offer: Offer | None = None) -> None:
    """Raise a :class:`ModelError` if this machine lacks what the paper's method needs."""
    if (missing := find_missing_dependency(offer)) is not None:
        raise ModelError(
            "the paper's method needs {what}; {remedy}; or draw an effect with {option}",
            option=Option("preset", "fast"),
            what=missing["what"],
            remedy=missing["remedy"],
        )


def find_missing_dependency(offer: Offer | None) -> dict[str, str] | None:
    """Return ``{"what": ..., "remedy": ...}`` if PyTorch or CLIP is missing, and otherwise None. All sampling needs both."""
    fetching = f"soundini weights fetch {RECOMMENDED}"
    has_torch = not is_installing() and find_spec("torch")
    if not (has_torch and find_spec("open_clip")):
        remedy = f'in your clone of soundini, run: pip install ".[paper]" && {fetching}'
        return {"what": "CLIP" if has_torch else "PyTorch and CLIP", "remedy": remedy}
    if offer is not None and not converted_file(CLIP).is_file():
        offer()
    has_clip = converted_file(CLIP).is_file()
    return None if has_clip else {"what": "CLIP", "remedy": f"run: {fetching}"}


def effect_named(words: str) -> str:
    """Return the name of the effect that a text names, or an empty string."""
    with suppress(ConfigError):
        return find_effect(words).name
    return ""


def is_only_material(name: str) -> bool:
    """Return whether a name is a ready-made material, and not also an effect."""
    return bool(name and find_ready(name)) and not effect_named(name)


def is_described(recipe: Recipe, has_sound: bool) -> bool:
    """Return whether the recipe's text decides what is shown: it names a ready-made material, or there is no sound."""
    words = recipe.guidance.words.strip()
    return bool(words) and (not has_sound or find_ready(words) is not None)
