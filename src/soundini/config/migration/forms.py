"""Migrate the records that store a preset's name and overrides, rather than a full set of settings.

These are a *row* of a batch file; a *ticket*, the server's record of a job, including the submitted *form*; a *draft*, the unsent
form that the web app saves; and the ``pack.json`` of a model pack. Functions append each removed setting to ``dropped``.
"""

import json
from collections.abc import Iterable, Sequence
from contextlib import suppress
from typing import Any

from soundini.config.migration.old_values import DRAWING_FINISH_VALUES, Raw, is_gone
from soundini.config.migration.recipes import (
    EMBEDDED,
    SMALL_PACK,
    Sampler,
    as_pipeline_read_them,
    still_has_effect,
    without_retired,
)
from soundini.config.presets import PIPELINE, parse_assignments

_NOISE_PRESET = "noise"  # a removed preset, in which the embedded U-Net imitated drawn effects
_MAX_FORMER_STRENGTH = 0.05
"""Maximum ``strength`` that is read in its old meaning, the step size of guidance. As a noise level, it would edit nothing."""


def migrate_row(row: Raw, dropped: list[str]) -> Raw:
    """Migrate a row's ``preset``, and its ``settings``, which are lines of ``name=value``."""
    if row.get("preset") == _NOISE_PRESET:
        dropped.append(f"preset {_NOISE_PRESET}")
        row = row | {"preset": "fast"}
    if "settings" not in row:
        return row
    gone = {n: v for n, v in _parse_lines(row["settings"]).items() if is_gone(n, v)}
    kept = [line for line in row["settings"] if not _parse_lines([line]).keys() & gone.keys()]
    if weak := [line for line in kept if _is_former_strength(line)]:
        dropped.append("strength")
        kept = [line for line in kept if line not in weak]
    return row | {"settings": [*_as_lines(without_retired(gone, dropped)), *kept]}


def migrate_ticket(ticket: Raw, dropped: list[str], models: str) -> Raw:
    """Migrate the form of each sound. An unfinished job of the removed keyframe sampler switches to the preset ``pipeline``."""
    form = ticket["form"] | {"preset": ticket["form"].get("preset") or "fast"}
    if ticket.get("format") != 4:
        form = _without_method(form, dropped)
        if form.get("method") == "soundini":
            if "effect" in form:  # before forms had that field, this method was their default
                dropped.append("method")
            form |= {"method": "auto"}
    rows = [form, *form.get("also", ())]
    sampler, requested = _sampler_of(rows, form["preset"], models)
    form, *also = (_migrate_sound(row, dropped, sampler, requested) for row in rows)
    form |= {"also": also} if also else {}
    if _has_keyframes(rows, form["preset"]) and ticket.get("state") != "done":
        dropped.append("keyframes")
        form |= {"preset": PIPELINE}
    all_dropped = [*dict.fromkeys((*ticket.get("dropped", ()), *dropped))]
    return ticket | {"form": form, "dropped": all_dropped}


def migrate_draft(draft: Raw, dropped: list[str], models: str) -> Raw:
    """Migrate a draft's settings like those of a form, and remove its field ``diffusion``."""
    fields = draft | {"settings": draft.get("settings", "").splitlines()}
    if draft.get("format") != 4:
        fields = _convert_old_fields(fields, dropped)
    rows = [fields, *fields.get("others", ())]
    is_pipeline = fields.pop("diffusion", "") == PIPELINE and any(x.get("generate") for x in rows)
    preset = PIPELINE if is_pipeline else fields.get("preset", "fast")
    fields = _migrate_sound(fields, dropped, *_sampler_of(rows, preset, models))
    if _has_keyframes(rows, preset):
        dropped.append("keyframes")
    return fields | {"settings": "\n".join(fields["settings"])}


def migrate_pack(pack: Raw, dropped: list[str]) -> Raw:
    """Migrate a pack's presets, which must be mappings, and its defaults for the pipeline."""
    if "presets" in pack:
        presets = dict(pack["presets"])
        if _NOISE_PRESET in presets:
            dropped.append(f"preset {_NOISE_PRESET}")
            del presets[_NOISE_PRESET]
        presets = {name: _migrate_pack_preset(name, x, dropped) for name, x in presets.items()}
        pack = pack | {"presets": presets}
    if isinstance(defaults := pack.get("pipeline"), dict) and "second_ear" in defaults:
        dropped.append("second_ear")
        kept = {name: value for name, value in defaults.items() if name != "second_ear"}
        pack = pack | {"pipeline": kept}
    return pack


def _migrate_pack_preset(preset: str, changes: Raw, dropped: list[str]) -> Raw:
    """Remove the settings of the former diffusion step over drawn effects, and the loss weights of a retired sampler.

    A preset is assumed to be for a retired sampler if it contains a retired setting.
    """
    if changes.get("window.fade") in DRAWING_FINISH_VALUES["window.fade"]:
        changes = {n: v for n, v in changes.items() if v not in DRAWING_FINISH_VALUES.get(n, ())}
    kept = without_retired(changes, dropped)
    if kept == changes or preset not in ("fast", "quality"):
        return kept
    return _keep_effective(kept, dropped, "retired", {})


def _sampler_of(rows: Sequence[Raw], preset: str, models: str) -> tuple[Sampler | None, Raw]:
    """Return the sampler that a form was written for, or None if that depends on the models, and the form's method and text."""
    method = rows[0].get("method", "auto")
    if method == "auto":
        method = _parse_lines(rows[0].get("settings", ())).get("method", method)
    requested = {"method": method, "guidance.text": rows[0].get("description") or ""}
    described = [row.get("material") for row in rows if row.get("description") is not None]
    if preset == PIPELINE:
        return "pipeline", requested
    if any(row.get("generate") for row in rows) or preset == SMALL_PACK:
        return "retired", requested
    if described:
        return "ready" if {*described} == {"ready"} else "material", requested
    if preset.startswith("paper") or not models:
        return None, requested
    is_drawn = method == "drawn" or (method == "auto" and models == EMBEDDED)
    return "effect" if is_drawn else "retired", requested


def _has_keyframes(rows: Sequence[Raw], preset: str) -> bool:
    return preset != PIPELINE and any(row.get("generate") for row in rows)


def _migrate_sound(row: Raw, dropped: list[str], sampler: Sampler | None, requested: Raw) -> Raw:
    """Migrate one sound of a form or a draft. Unlike a batch's row, it is known to be old, so unused settings are dropped too."""
    row = migrate_row(row, dropped)
    if sampler is None or "settings" not in row:
        return row
    given = _parse_lines(row["settings"])
    read = as_pipeline_read_them(given) if sampler == "pipeline" else given
    kept = _keep_effective(read, dropped, sampler, requested)
    replaced = {name: value for name, value in kept.items() if value != given[name]}
    dropped += replaced.keys()
    lines = [x for x in row["settings"] if all(kept.get(n) == given[n] for n in _parse_lines([x]))]
    return row | {"settings": [*lines, *_as_lines(replaced)]}


def _keep_effective(values: Raw, dropped: list[str], sampler: Sampler, requested: Raw) -> Raw:
    """Return the settings that still have an effect, and add the names of the others to ``dropped``."""
    kept = {n: v for n, v in values.items() if still_has_effect(n, requested | values, sampler)}
    dropped += [name for name in values if name not in kept]
    return kept


def _is_former_strength(line: str) -> bool:
    level = _parse_lines([line]).get("sampling.start")
    with suppress(TypeError, ValueError):
        return float(level) <= _MAX_FORMER_STRENGTH  # pyright: ignore[reportArgumentType]
    return False


def _parse_lines(lines: Iterable[str]) -> Raw:
    return parse_assignments(line for line in lines if "=" in line)


def _as_lines(values: Raw) -> list[str]:
    return [f"{name}={json.dumps(value)}" for name, value in values.items()]


def _convert_old_fields(draft: Raw, dropped: list[str]) -> Raw:
    """Convert a draft's fields from before format 4: the method, a clicked object, and the checkbox for the whole frame."""
    fields = {name: value for name, value in draft.items() if name not in ("method", "whole")}
    usual = "auto" if "effectSettings" in draft else "soundini"
    if (method := draft.get("method", usual)) not in (usual, "auto"):
        fields["settings"] = [*fields["settings"], f"method={method}"]
    fields = _without_method(fields, dropped)
    fields["others"] = [*map(_with_object, draft.get("others", ()))]
    return fields | {"layers": [], "track": False} if draft.get("whole") else _with_object(fields)


def _without_method(form: Raw, dropped: list[str]) -> Raw:
    """Remove ``method=soundini``, so that the server's models choose. It meant a diffusion step over a drawn effect."""
    typed = form.get("settings", ())
    lines = [line for line in typed if "".join(line.split()) != "method=soundini"]
    if len(lines) < len(typed):
        dropped.append("method")
    return form | {"settings": lines}


def _with_object(row: Raw) -> Raw:
    """Move an object that was clicked with the mask-drawing tools from ``layers`` to the field ``object``."""
    items: list[Any] = [item for layer in row.get("layers", ()) for item in layer["items"]]
    clicked = next((item for item in items if item.get("tool") == "thing"), None)
    if clicked is None:
        return row
    x, y = clicked["point"]
    return row | {"object": f"{x:.4f},{y:.4f}@{clicked['frame']}", "layers": [], "track": False}
