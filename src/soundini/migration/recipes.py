"""Migrate the settings of one sound."""

from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from soundini.config.presets import PIPELINE, load_preset
from soundini.config.recipe import is_tuning
from soundini.config.section import merge_settings, nest

type Raw = dict[str, Any]
type Release = tuple[int, ...]

LAST: Release = (0, 35)
"""The last release that wrote format 3. A record that names none is taken for one of it."""
RETIRED = ("effect.look", "sampling.draft", "sound.second_ear")
_UNAIDED_LOOK = 7

_WHOLE = {"sampling", "guidance", "sound", "region", "window", "compute", "output"}
"""Sections of every recipe that a program wrote; people only write the settings that they change."""
_LARGE_PACKS = ("paper-256", "paper-512", "paper-512-uncond")
_PRESET_OF_PACK = {
    "materials": "paper-cpu",
    **{name: name for name in ("paper-cpu", "paper-small", *_LARGE_PACKS)},
}
_QUALITY = {
    "effect.exposures": 3,
    "effect.figures": "followed",
    "region.detail": 1920,
    "output.x264_preset": "medium",
}
_AFTER_DRAWING = {
    "sampling.steps": 1,
    "guidance.augment.views": 1,
    "guidance.settle": 0,
    "window.stride": 12,
    "window.frames": 1,
    "window.overlap": 0,
    "window.fade": 12,
}
"""The embedded pack's changes to ``fast`` and ``quality``. It also set ``region.size``."""
_EARLY_VALUES: dict[Release, Raw] = {
    (0, 1): {
        "sampling.steps": (3, 4, 6, 10, 20),
        "sampling.start": (0.95,),
        "sampling.repeats": (2,),
        "sampling.condition": (3, 4),
        "guidance.strength": (0.03, 0.045),
        "guidance.gradient": ("exact",),
        "guidance.lambda_background": (1,),
        "region.size": (96, 128),
    },
    (0, 4): {
        "guidance.augment.views": (3,),
        "window.stride": (3, 4, 8),
        "window.frames": (2, 3, 8),
        "window.overlap": (1,),
    },
}
"""Further values that these two presets had, up to a release."""
_FORMER_DEFAULTS: dict[Release, Raw] = {
    (0, 1): {"region.detail": 512, "atlases.steps": 800, "output.pixel_format": "source"},
    (0, 7): {"output.audio": "guide"},
    (0, 34): {"output.location": True},
}
"""What a record says, up to a release, although nobody asked for it. Today's defaults take its place."""
_FIRST_PIPELINE = {"effect.figures": "parsed", "guidance.min_change": 0.05}


def migrate_recipe(
    recipe: Raw, dropped: list[str], models: str = "", release: Release = LAST
) -> Raw:
    """State a recipe's preset and aids. A setting that it lacks gets the value of that preset.

    Args:
        dropped: receives the names of the settings that go, if the user had changed them.
        models: empty if they are not known.
    """
    if "preset" in recipe:
        return recipe
    values = _flattened(recipe)
    if not recipe.keys() >= _WHOLE:
        return _nested(without_retired(values, dropped))
    base = _base_of(values, models)
    preset = _preset_of(base, values, models)
    usual = _usual_values(base, release)
    dropped += [name for name in RETIRED if name in values and values[name] not in usual[name]]
    values = _without(values, _until(_FORMER_DEFAULTS, release))
    if base == PIPELINE:
        values = _of_pipeline(values, release)
    elif base == "fast":
        values = _of_plain_preset(values, dropped, preset, models, release)
    elif models == "materials":  # painting reads none of them
        values = {name: value for name, value in values.items() if not is_tuning(name)}
    filled = load_preset(preset if base == "fast" else base).model_dump(mode="json")
    return merge_settings(filled, _nested(without_retired(values, []))) | {"preset": preset}


def without_retired(values: Raw, dropped: list[str]) -> Raw:
    """Take the retired settings out of some that a user gave by their dotted names."""
    kept = {name: value for name, value in values.items() if name not in RETIRED}
    is_unaided = values.get("effect.look") == _UNAIDED_LOOK
    dropped += [n for n in RETIRED if n in values and not (is_unaided and n == "effect.look")]
    return kept | {"sampling.aids": False} if is_unaided else kept


def _base_of(values: Raw, models: str) -> str:
    """Name the preset whose method a recipe has. ``fast`` stands for ``quality`` too."""
    if values.get("window.chained") and values.get("window.rate"):
        return PIPELINE
    if models in _PRESET_OF_PACK and values.get("method") != "drawn":
        return _PRESET_OF_PACK[models]
    if values.get("guidance.rule") == "paper":
        return "paper"
    if values.get("window.chained") and values.get("guidance.rule") == "tapered":
        return "paper-small"
    is_texture = values.get("sampling.method") == "ddpm" and values.get("region.tight")
    return "paper-cpu" if is_texture else "fast"


def _preset_of(base: str, values: Raw, models: str) -> str:
    """Name the preset that the user chose. Each small pack makes its own ``quality``."""
    has_quality = base == "fast" or (
        base == _PRESET_OF_PACK.get(models) and base not in _LARGE_PACKS
    )
    if has_quality and sum(values.get(name) == value for name, value in _QUALITY.items()) > 1:
        return "quality"
    return "fast" if models == "materials" and has_quality else base


def _usual_values(base: str, release: Release) -> dict[str, tuple[object, ...]]:
    """Return the values that each retired setting had if the user left it alone."""
    if base == PIPELINE:
        looks = tuple(range(5, 11)) if release < (0, 25) else (_UNAIDED_LOOK, 10)
    else:
        looks = (2, 3, 4, 5) if release < (0, 16) else (5,)
    drafts = {"fast": (0.25, 0.35, 0.45), "paper-cpu": (0.6,) if release >= (0, 7) else (0, 0.6)}
    return {
        "effect.look": looks,
        "sampling.draft": drafts.get(base, (0,)),
        "sound.second_ear": ("auto", False, True) if release < (0, 26) else ("auto",),
    }


def _of_pipeline(values: Raw, release: Release) -> Raw:
    """Forget what came from an earlier preset, or from the lack of Whisper."""
    former: Raw = {}
    if values.get("effect.look") == 5:
        former |= _FIRST_PIPELINE
    if release < (0, 26) and not values.get("sound.second_ear"):
        former["joint.sound_encoder"] = "soundini_audio"
    return _without(values, former)


def _of_plain_preset(
    values: Raw, dropped: list[str], preset: str, models: str, release: Release
) -> Raw:
    """Replace sampling after drawing. The embedded models only draw, and a user's prior samples from noise."""
    method = values.get("method", "soundini")
    if method not in ("auto", "soundini", "drawn") or values.get("window.chained"):
        return values
    if method != "drawn" and models != "embedded":
        if values.get("sampling.draft") and models != "debug":  # one step only finished a drawing
            values = _without(values, {"sampling.steps": 1})
        return values if models else values | {"method": "auto"}
    if method == "soundini" and release >= (0, 6):
        dropped.append("method")
    dropped += _tuned(values, preset, release)
    kept = {name: value for name, value in values.items() if not is_tuning(name)}
    return kept | {"method": "drawn" if method == "drawn" else "auto"}


def _tuned(values: Raw, preset: str, release: Release) -> list[str]:
    """Name the settings of sampling that the user of the embedded models had changed."""
    plain = _flattened(load_preset(preset).model_dump(mode="json"))
    plain["sampling.steps"] = 4 if preset == "quality" else 1
    adapted = plain | _AFTER_DRAWING | {"region.size": 128 if preset == "quality" else 96}
    early = _until(_EARLY_VALUES, release)
    return [
        name
        for name, value in values.items()
        if is_tuning(name)
        and name not in RETIRED
        and value not in (plain.get(name), adapted.get(name), *early.get(name, ()))
    ]


def _until(table: Mapping[Release, Mapping[str, Any]], release: Release) -> Raw:
    """Join the rows of a table that still held in a release."""
    return {name: row[name] for last, row in table.items() if release <= last for name in row}


def _without(values: Raw, former: Raw) -> Raw:
    return {name: value for name, value in values.items() if (name, value) not in former.items()}


def release_of(record: Raw) -> Release:
    """Return the major and the minor number of the soundini that wrote an edit or a job."""
    with suppress(AttributeError, LookupError, TypeError, ValueError):
        return tuple(map(int, record["versions"]["soundini"].split(".")[:2]))
    return LAST


def _flattened(section: Raw, prefix: str = "") -> Raw:
    values: Raw = {}
    for name, value in section.items():
        is_section = not prefix or prefix + name in ("sampling.drift", "guidance.augment")
        if is_section and value and isinstance(value, dict):
            values |= _flattened(value, f"{prefix}{name}.")
        else:
            values[prefix + name] = value
    return values


def _nested(values: Raw) -> Raw:
    recipe: Raw = {}
    for name, value in values.items():
        recipe = merge_settings(recipe, nest(name.split(".", 2), value))
    return recipe
