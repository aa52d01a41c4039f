"""The models and settings from which a request starts: those of a preset, or of a stored recipe."""

from collections.abc import Mapping
from functools import cache
from typing import Any

from soundini.config.presets import (
    PIPELINE,
    differing,
    load_preset,
    preset_names,
    preset_of,
)
from soundini.config.recipe import Recipe, is_of_sampling
from soundini.config.section import with_values
from soundini.models.advice import SURROUNDINGS
from soundini.models.config import EMBEDDED
from soundini.models.hub import LISTENERS, PRIORS, pinned
from soundini.models.ready import READY_PACK
from soundini.models.store import LAPTOP_PACKS, PACKS, SMALL_PACK, UNETS
from soundini.request.edit import OWN_METHODS, PRESET_PACKS, AddedSound, drawing_preset, preset_for
from soundini.request.encoder import with_open_encoder

FIRST_PIPELINE = {"effect.look": 5, "effect.figures": "parsed", "guidance.min_change": 0.05}
_EARLIER_PIPELINE = (("compute.chunk", 0),)
"""Values that a stored recipe has from an earlier preset ``pipeline``, and not from its user."""
PLAIN_PRESETS = ("fast", "quality")
"""Presets that each pack adapts to itself."""
SUBJECTS = ("effect.name", "guidance.text", "sound.heard_as")
"""Settings that each say what is shown."""


def named_models(models: str | None, preset: str | None = None, prior: object = None) -> str | None:
    """Return the pack that a user asks for: by its name, by a prior, or by a preset that was made for it."""
    return models or (
        SMALL_PACK if prior or preset == PIPELINE else preset if preset in PACKS else None
    )


def starting_fields(
    models: str | None = None,
    preset: str | None = None,
    prior: str | None = None,
    listener: str | None = None,
    stored: Mapping[str, Any] | None = None,
) -> dict[str, Any]:
    """Return the fields of a request that these options determine.

    Args:
        stored: the fields of a recorded request, or only its ``recipe``. For other models or another preset, what the user had
            changed in it is carried over.

    Raises:
        SoundiniError: there is no such preset, or the prior or the listener cannot be used.
    """
    fields = dict(stored or {})
    old, old_prior = fields.get("models", EMBEDDED), fields.get("prior", "")
    prior = prior or ("" if models else old_prior)
    listener = listener or fields.get("listener")
    prior = pinned(prior, PRIORS) if prior else ""
    is_same_prior = prior == old_prior
    new = old if prior and is_same_prior and not models else named_models(models, preset, prior)
    new = new or old
    fields |= {"models": new, "prior": prior}
    fields["listener"] = pinned(listener, LISTENERS) if listener else ""
    if "recipe" not in fields:
        return fields | {"recipe": preset_for(new, preset or preset_of(new), prior)}
    is_recorded = "video" in fields
    is_untuned = drawing_preset(fields["recipe"].replace(guidance__text="")) is not None
    has_presets = old in PRESET_PACKS or new in PRESET_PACKS
    is_other = not is_same_prior or (new != old and (has_presets or is_untuned))
    # A recipe by itself that has settings of sampling was written for these models.
    if not preset and not (is_other if is_recorded else is_untuned and has_presets):
        return fields
    is_alike = is_same_prior and not preset and not {old, new} & {EMBEDDED, READY_PACK}

    def carried(recipe: Recipe) -> Recipe:
        if is_recorded and new != old and recipe.method == "drawn":
            recipe = recipe.replace(method="auto")
        return carried_over(recipe, old, new, preset, prior, with_sampling=is_alike)

    also = [AddedSound.model_validate(more) for more in fields.get("also", ())]
    # Other models get the whole sound, and not only the passages that no effect draws.
    also = [more for more in also if new == old or more.recipe.sound.passages == "all"]
    also = [more.model_copy(update={"recipe": carried(more.recipe)}) for more in also]
    return fields | {"recipe": carried(fields["recipe"]), "also": also}


def nearest_preset(recipe: Recipe, models: str) -> tuple[str, dict[str, Any]]:
    """Return the preset from which a recipe for some models was made, and the settings that were changed."""
    own = [] if models == EMBEDDED else [(name, preset_for(models, name)) for name in PLAIN_PRESETS]
    own += [(PIPELINE, preset_for(models, PIPELINE))] if models in UNETS else []
    changes = ((name, differing(recipe, preset)) for name, preset in (*own, *_embedded_presets()))
    return min(changes, key=lambda each: len(each[1].keys() - {"method"}))


@cache
def _embedded_presets() -> list[tuple[str, Recipe]]:
    """List the presets as the embedded pack changes them, and as programs load them."""
    changed = [(name, preset_for(EMBEDDED, name)) for name in PLAIN_PRESETS]
    return changed + [(name, load_preset(name)) for name in preset_names()]


def carried_over(
    recipe: Recipe,
    old: str,
    new: str,
    preset: str | None = None,
    prior: str = "",
    *,
    with_sampling: bool = True,
) -> Recipe:
    """Apply what was changed in a preset of some models to the preset of others.

    Args:
        preset: the new preset. By default ``quality`` stays, and any other becomes that of the new models.
        with_sampling: whether changes to the settings of sampling are kept. The text always is.
    """
    name, changes = nearest_preset(with_open_encoder(recipe), old)
    if recipe.window.is_pipeline:
        first = () if recipe.effect.has("foam") else FIRST_PIPELINE.items()
        changes = {n: v for n, v in changes.items() if (n, v) not in (*_EARLIER_PIPELINE, *first)}
        changes.pop("effect.look", None)  # every version came from a preset
    changes["region.explicit_feather"] = recipe.region.explicit_feather
    if recipe.region.explicit_feather:  # it may equal that of the old preset
        changes["region.feather"] = recipe.region.feather
    has_quality = new in LAPTOP_PACKS or new not in PACKS
    preset = preset or (name if name == "quality" and has_quality else preset_of(new))
    if changes.get("method") in OWN_METHODS:
        del changes["method"]
    own = {n: v for n, v in changes.items() if not (is_tuning(n) or (n, v) in SURROUNDINGS.items())}
    kept = changes if with_sampling else own
    return with_values(preset_for(new, preset, prior), kept)


def is_tuning(name: str) -> bool:
    """Return whether a setting says how to sample, and not what."""
    return is_of_sampling(name) and name not in SUBJECTS


def with_options(recipe: Recipe, values: Mapping[str, Any]) -> Recipe:
    """Change settings by their dotted names. One that says what is shown replaces what the recipe said in another way."""
    if not any(values.get(name) for name in SUBJECTS):
        return with_values(recipe, values)
    # Beside a material, the sounds that are drawn were recorded with this method.
    is_reopened = recipe.method == "drawn" and values.get("guidance.text")
    plain = dict.fromkeys(SUBJECTS, "") | ({"method": "auto"} if is_reopened else {})
    return with_values(with_values(recipe, plain), values)
