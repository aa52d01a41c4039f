"""Build the models and settings from which a request starts: those of a preset, or of a stored recipe.

A *recipe* is all the settings of one sound, and a *pack* is a named set of models. When a stored recipe moves to another pack
or preset, only what its user had changed is *carried over*. A recipe is *tuned* if it changes how frames are sampled.
"""

from collections.abc import Collection, Mapping
from typing import Any

from soundini.config.presets import PAPER, PIPELINE, differing, preset_of
from soundini.config.recipe import Recipe, is_tuning
from soundini.config.section import with_values
from soundini.editing.request.edit import (
    MATERIAL_PACKS,
    OWN_METHODS,
    PRESET_PACKS,
    AddedSound,
    EditRequest,
    preset_for,
)
from soundini.editing.request.encoder import with_auto_encoder
from soundini.editing.request.unread import reset_unused_settings
from soundini.models.advice import SURROUNDINGS
from soundini.models.config import EMBEDDED
from soundini.models.hub import LISTENERS, PRIORS, pinned
from soundini.models.ready import READY_PACK
from soundini.models.store import LAPTOP_PACKS, PACKS, SMALL_PACK

_UNCHUNKED = ("compute.chunk", 0)
"""The recorded value of ``compute.chunk=auto`` if a whole window fitted into memory. It is not a change by the user."""
PLAIN_PRESETS = ("fast", "quality")
"""Generic presets, whose values depend on the pack."""
WITHOUT_FRAMES = (EMBEDDED, *MATERIAL_PACKS)
"""Packs that draw or make materials, and sample no frames."""
SUBJECTS = ("effect.name", "guidance.text", "sound.heard_as")
"""Alternative settings for choosing what is shown."""


def named_models(models: str | None, preset: str | None = None, prior: object = None) -> str | None:
    """Return the pack that a user names, or that a custom prior or a pack-specific preset implies."""
    is_small = prior or preset in (PIPELINE, PAPER)
    return models or (SMALL_PACK if is_small else preset if preset in PACKS else None)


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
    is_untuned = not is_tuned(fields["recipe"], EMBEDDED)
    has_presets = old in PRESET_PACKS or new in PRESET_PACKS
    is_other = not is_same_prior or (new != old and (has_presets or is_untuned))
    # A bare recipe (not a record) with sampling settings is assumed to be written for these models.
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


def for_other_way(request: EditRequest, given: Collection[str]) -> EditRequest:
    """Reset the stored settings that have become unused, if the ``given`` options change what is shown."""
    is_other = any(name in given for name in (*SUBJECTS, "method"))
    return reset_unused_settings(request, given) if is_other else request


def changes_of(recipe: Recipe, models: str) -> dict[str, Any]:
    """Return the settings that differ from a recipe's preset. A drawn sound is compared with the embedded models' preset."""
    return differing(
        recipe, preset_for(EMBEDDED if recipe.method == "drawn" else models, recipe.preset)
    )


def is_tuned(recipe: Recipe, models: str) -> bool:
    """Return whether a recipe customises sampling, by its preset or by a setting."""
    return recipe.preset not in PLAIN_PRESETS or any(map(is_tuning, changes_of(recipe, models)))


def carried_over(
    recipe: Recipe,
    old: str,
    new: str,
    preset: str | None = None,
    prior: str = "",
    *,
    with_sampling: bool = True,
) -> Recipe:
    """Move a recipe from the ``old`` models to the ``new`` ones: apply the user's changes to the new models' preset.

    Args:
        preset: the new preset. By default ``quality`` stays, and any other preset becomes the new models' default.
        with_sampling: whether changed sampling settings are kept. The text prompt is always kept.
    """
    name, changes = recipe.preset, changes_of(with_auto_encoder(recipe), old)
    if recipe.samples_frames:
        changes = dict(item for item in changes.items() if item != _UNCHUNKED)
    changes["region.explicit_feather"] = recipe.region.explicit_feather
    if recipe.region.explicit_feather:  # even if it equals the old preset's value
        changes["region.feather"] = recipe.region.feather
    has_quality = new in LAPTOP_PACKS or new not in PACKS
    preset = preset or (name if name == "quality" and has_quality else preset_of(new))
    if changes.get("method") in OWN_METHODS:
        del changes["method"]
    without_sampling = {
        n: v for n, v in changes.items() if not (is_tuning(n) or (n, v) in SURROUNDINGS.items())
    }
    kept = changes if with_sampling else without_sampling
    return with_values(preset_for(new, preset, prior), kept)


def with_options(recipe: Recipe, values: Mapping[str, Any]) -> Recipe:
    """Change settings by their dotted names. Setting one of :data:`SUBJECTS` clears the recipe's other subjects."""
    if not any(values.get(name) for name in SUBJECTS):
        return with_values(recipe, values)
    # In an edit with a material, the other sounds were recorded as ``drawn``. A new text resets that to ``auto``.
    resets_method = recipe.method == "drawn" and values.get("guidance.text")
    plain = dict.fromkeys(SUBJECTS, "") | ({"method": "auto"} if resets_method else {})
    return with_values(with_values(recipe, plain), values)
