"""Migrate the records of edits and of jobs."""

from typing import Any

from soundini.migration.recipes import Raw, migrate_recipe, release_of

_KEEPS_WINDOWS = (0, 33)
"""The release from which a job of the pipeline stores all that its finished windows depend on."""


def migrate_edit(record: Raw, dropped: list[str]) -> Raw:
    """Migrate the recipe of each sound, and state its way."""
    request = record.get("request")
    if not isinstance(request, dict):
        return record
    models, release = str(request.get("models", "embedded")), release_of(record)

    def migrated(sound: Any) -> Any:
        if not (isinstance(sound, dict) and isinstance(sound.get("recipe"), dict)):
            return sound
        return sound | {"recipe": migrate_recipe(sound["recipe"], dropped, models, release)}

    request = migrated(request)
    if isinstance(also := request.get("also"), list):
        request = request | {"also": [*map(migrated, also)]}
    ways = [_way_of(sound, models) for sound in _sounds_of(request)]
    return record | {"request": request, "ways": ways}


def migrate_job(record: Raw, dropped: list[str]) -> Raw:
    """Migrate it like an edit. One that cannot keep its windows forgets the weights and versions that they were made with."""
    job = migrate_edit(record, dropped) | {"dropped": [*dict.fromkeys(dropped)]}
    is_pipeline = any(_setting(x, "preset") == "pipeline" for x in _sounds_of(job.get("request")))
    if is_pipeline and release_of(record) >= _KEEPS_WINDOWS:
        return job
    return job | {"weights": {}, "versions": {}, "is_restarted": record.get("state") != "done"}


def _sounds_of(request: Any) -> list[Any]:
    also = request.get("also") if isinstance(request, dict) else None
    return [request, *(also if isinstance(also, list) else ())]


def _way_of(sound: Any, models: str) -> str:
    """Return whether a migrated sound is an effect, a material or sampled, by the rules of format 4, which stay fixed here."""
    method = _setting(sound, "method") or "auto"
    if models == "embedded":
        is_drawn = method == "auto" and not _setting(sound, "window.chained")
    else:
        has_presets = models == "materials" or models.startswith("paper-")
        is_drawn = has_presets and _setting(sound, "effect.name")
    if is_drawn or method == "drawn":
        return "effect"
    is_own = method in ("auto", "soundini")
    return "material" if is_own and models in ("materials", "paper-cpu") else "paper"


def _setting(sound: Any, name: str) -> Any:
    """Read a setting by its dotted name, or None if a damaged record lacks it."""
    for part in ("recipe", *name.split(".")):
        sound = sound.get(part) if isinstance(sound, dict) else None
    return sound
