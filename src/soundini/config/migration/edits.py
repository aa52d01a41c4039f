"""Migrate the JSON record that is saved next to an edited video, and the record of a job.

A *job* is a resumable edit. It stores its sampled frames in *windows* of consecutive frames, and keeps them only if the current
sampler can continue from them. A sound's *way* is how it was rendered: ``effect``, ``material`` or ``paper``.
"""

from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

from soundini.config.migration.old_values import LAST_OF_FORMAT_3, LAST_OF_FORMAT_4, Raw, Release
from soundini.config.migration.recipes import EMBEDDED, SMALL_PACK, StoredRecipe
from soundini.config.recipe import Recipe

_FIRST_TO_SKIP_SILENCE = (0, 38)
"""The first release that skips the opening silence of a recording."""
_FIRST_TO_KEEP_WINDOWS = (0, 33)
"""The first release whose jobs of the preset ``pipeline`` store everything that is needed to reuse their finished windows."""
_DELETED_WEIGHTS = ("unet/", "joint/", "condition.safetensors")
"""Prefixes of the names of the embedded weights that are no longer shipped."""
_EMBEDDED_TOWER = (
    "joint/image_tower.safetensors",
    "eca4f95f549973d697d7533ba81ca1002adfd008383631edb710d939a574dfa8",
)
"""File name and hash of the embedded image encoder, which was the fallback for model packs without their own."""


def migrate_edit(record: Raw, dropped: list[str]) -> Raw:
    """Migrate the recipe of each sound, record its way, and remove the hashes of weights that are no longer shipped."""
    request = record.get("request")
    if not isinstance(request, dict):
        return record
    recipes = _recipes_of(record)
    first, *also = (
        sound | {"recipe": stored.migrated(dropped)} if stored.recipe else sound
        for sound, stored in zip(_sounds_of(request), recipes, strict=True)
    )
    request = first | ({"also": also} if also else {})
    if recipes[0].is_moved:
        request["models"] = SMALL_PACK
    edit = record | {"request": request, "ways": [stored.way for stored in recipes]}
    if isinstance(models := record.get("models"), dict) and "sha256" in models:
        edit["models"] = models | {"sha256": _without_deleted(models["sha256"], recipes[0].models)}
    return edit


def migrate_job(record: Raw, dropped: list[str]) -> Raw:
    """Migrate a job like an edit. If its windows cannot be reused, also clear its weight hashes and versions, so it restarts."""
    job = migrate_edit(record, dropped)
    job = job | {"dropped": [*dict.fromkeys((*record.get("dropped", ()), *dropped))]}
    if _keeps_windows(record):
        models = record["request"].get("models", EMBEDDED)
        return job | {"weights": _without_deleted(record["weights"], models)}
    return job | {"weights": {}, "versions": {}, "is_restarted": record.get("state") != "done"}


def as_old_release_read(recipe: Recipe, begun: Recipe, versions: dict[str, str]) -> Recipe:
    """Interpret the recipe of a batch's row as the release that started its job did.

    Up to format 4, giving ``window.stride`` did not set ``window.rate`` to 0.

    Args:
        begun: the recipe stored in the job. ``versions`` are the package versions stored there.
    """
    if recipe.window.rate or _release_in(versions, LAST_OF_FORMAT_4) > LAST_OF_FORMAT_4:
        return recipe
    return recipe.replace(window__rate=begun.window.rate)


def played_silence(versions: dict[str, str]) -> bool:
    """Return whether a job was started by a release that did not yet skip the leading silence of a recording."""
    return _release_in(versions, _FIRST_TO_SKIP_SILENCE) < _FIRST_TO_SKIP_SILENCE


def _keeps_windows(job: Raw) -> bool:
    recipes = _recipes_of(job)
    samplers, first = {stored.sampler for stored in recipes}, recipes[0]
    if samplers & {"paper", "retired"} or first.is_moved or _used_embedded_encoders(job):
        return False
    return first.release >= (_FIRST_TO_KEEP_WINDOWS if "pipeline" in samplers else LAST_OF_FORMAT_4)


def _used_embedded_encoders(job: Raw) -> bool:
    """Return whether a user's model pack fell back to the embedded encoders. The fallback is now CLIP."""
    models = job["request"].get("models", EMBEDDED)
    has_embedded = models != EMBEDDED and _EMBEDDED_TOWER in job["weights"].items()
    return has_embedded and not Path(models, "joint").is_dir()


def _without_deleted(hashes: Any, models: str) -> Any:
    if models not in (EMBEDDED, SMALL_PACK) or not isinstance(hashes, dict):
        return hashes
    return {name: hashes[name] for name in hashes if not name.startswith(_DELETED_WEIGHTS)}


def _recipes_of(record: Raw) -> list[StoredRecipe]:
    """Return the recipe of each sound of an edit. A recipe is empty if a damaged record lacks it."""
    request = record["request"]
    release = min(_release_in(record.get("versions"), LAST_OF_FORMAT_3), LAST_OF_FORMAT_3)
    if record.get("format") == 4:
        release = LAST_OF_FORMAT_4
    models, has_prior = str(request.get("models", EMBEDDED)), bool(request.get("prior"))
    found = (x.get("recipe") if isinstance(x, dict) else None for x in _sounds_of(request))
    recipes = [
        StoredRecipe(x if isinstance(x, dict) else {}, release, models, has_prior) for x in found
    ]
    is_moved = any(stored.needs_small_pack for stored in recipes)
    sampled = {stored.base for stored in recipes if stored.way != "effect"}
    return [replace(x, is_moved=is_moved, is_beside_sampled=x.base in sampled) for x in recipes]


def _sounds_of(request: Raw) -> list[Any]:
    also = request.get("also")
    return [request, *(also if isinstance(also, list) else ())]


def _release_in(versions: Any, default: Release) -> Release:
    """Return the major and the minor number of the soundini that wrote an edit or a job."""
    with suppress(AttributeError, LookupError, TypeError, ValueError):
        return tuple(map(int, versions["soundini"].split(".")[:2]))
    return default
