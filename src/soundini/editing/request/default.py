"""Choose the models and the preset from which an edit starts, before its options are applied.

That is the paper's method, unless the options name something else or this machine lacks PyTorch or CLIP.
"""

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from importlib.util import find_spec
from typing import Any, NamedTuple

from soundini.base.installed import is_installing
from soundini.config.presets import PIPELINE
from soundini.config.recipe import Recipe, is_tuning
from soundini.editing.request.edit import (
    MATERIAL_PACKS,
    recipe_of_next_sound,
)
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
"""Called if CLIP is missing, to get it."""


class Asked(NamedTuple):
    """What the options say of one sound.

    Args:
        values: the settings by their dotted names. A further sound does not repeat those that it inherits from the first.
    """

    has_sound: bool
    values: Mapping[str, Any]


@dataclass(frozen=True)
class Start:
    """The models and the preset to which the options of an edit are applied, see :func:`start_of`. None leaves one open.

    Args:
        any_models: whether :func:`~soundini.editing.way.choose_ways` may choose others.
        is_default: whether the paper's method was chosen only because nothing else was asked for.
        fallback: why a plain edit does not get the paper's method here, and the command that brings it.
    """

    models: str | None = None
    preset: str | None = None
    any_models: bool = True
    is_default: bool = False
    fallback: Message | None = None

    def here(self, offer: Offer | None = None) -> Start:
        """Adapt the start to this machine: a default edit falls back to drawing if PyTorch or CLIP is missing."""
        if not self.is_default or (lack := find_lack(offer)) is None:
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
    if (lack := find_lack(offer)) is not None:
        raise ModelError(
            "the paper's method needs {what}; {remedy}; or draw an effect with {option}",
            option=Option("preset", "fast"),
            what=lack["what"],
            remedy=lack["remedy"],
        )


def find_lack(offer: Offer | None) -> dict[str, str] | None:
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


def effect_named(words: str) -> str:
    """Return the name of the effect that some words ask for, or an empty string."""
    with suppress(ConfigError):
        return find_effect(words).name
    return ""


def is_only_material(name: str) -> bool:
    return bool(name and find_ready(name)) and not effect_named(name)


def is_described(recipe: Recipe, has_sound: bool) -> bool:
    """Return whether a text names a ready material, or stands for the sound."""
    words = recipe.guidance.words.strip()
    return bool(words) and (not has_sound or find_ready(words) is not None)
