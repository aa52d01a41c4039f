"""Choose the way to the picture for sounds, if the user names no models: drawing where an effect fits, and otherwise sampling."""

from collections.abc import Callable

from soundini.config.presets import differing
from soundini.config.recipe import Recipe, is_of_sampling
from soundini.config.section import with_values
from soundini.editing.edit import FileEdit
from soundini.editing.passes import Pass
from soundini.errors import ModelError, needing_torch
from soundini.hearing.listener import NO_EFFECT
from soundini.models.config import EMBEDDED
from soundini.models.pack import CLIP
from soundini.models.store import LIGHT_PACK
from soundini.request.edit import EditRequest, is_sampled, preset_for
from soundini.soundtrack.hearing import is_drawn

LEAST_SAMPLED = 0.2
"""Share of a sound that no effect draws, below which it is not sampled: a cough in a speech changes nothing."""


def sampled_request(
    edit: FileEdit, offer: Callable[[], object] | None = None
) -> EditRequest | None:
    """Return the request that samples the sounds that no effect draws, and close the edit. Without such sounds, return None.

    Args:
        offer: called if CLIP is missing, to get it.

    Raises:
        ModelError: CLIP is missing.
    """
    if edit.request.models != EMBEDDED or any(map(_has_own_sampling, edit.request.recipes)):
        return None
    sampled = [_needs_sampling(one) for one in edit.passes]
    if not any(sampled):
        return None
    edit.close()
    _require_clip(edit.passes[sampled.index(True)], offer)
    recipes = [
        _for_sampling(recipe) if samples else recipe.replace(method="drawn")
        for recipe, samples in zip(edit.request.recipes, sampled, strict=True)
    ]
    return edit.request.with_recipes(recipes).model_copy(update={"models": LIGHT_PACK})


def _require_clip(one: Pass, offer: Callable[[], object] | None) -> None:
    with needing_torch():
        from soundini.paper.weights.importing import converted_file

    if offer is not None and not converted_file(CLIP).is_file():
        offer()
    if not converted_file(CLIP).is_file():
        raise ModelError(
            "the sound is heard as {name}, which no effect draws, and sampling it needs CLIP; "
            "run: soundini weights fetch paper-cpu",
            name=heard.name if (heard := one.track.main_class) else "",
        )


def _has_own_sampling(recipe: Recipe) -> bool:
    """Return whether a recipe samples otherwise than the preset ``quality`` does."""
    changed = differing(recipe, preset_for(EMBEDDED, "quality"))
    return is_sampled(recipe, EMBEDDED) and any(n == "method" or is_of_sampling(n) for n in changed)


def _needs_sampling(one: Pass) -> bool:
    if one.recipe.method == "drawn" or one.track.is_said:
        return False
    heard = (item for item in one.track.mean_meant.items() if item[0] != NO_EFFECT)
    name, share = next(heard, (NO_EFFECT, 0.0))
    return not is_drawn(name) and share >= LEAST_SAMPLED


def _for_sampling(recipe: Recipe) -> Recipe:
    """Carry what the user changed in a preset over to the light pack's preset of the same name."""
    name = "quality" if is_sampled(recipe, EMBEDDED) else "fast"
    return with_values(preset_for(LIGHT_PACK, name), differing(recipe, preset_for(EMBEDDED, name)))
