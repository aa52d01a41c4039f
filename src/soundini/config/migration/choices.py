"""Migrate what holds a preset and changes to it: rows of batches, forms, drafts and packs."""

import json
from collections.abc import Iterable, Sequence
from contextlib import suppress
from typing import Any

from soundini.config.migration.former import AFTER_DRAWING, Raw, is_gone
from soundini.config.migration.recipes import (
    EMBEDDED,
    SMALL_PACK,
    Sampler,
    as_pipeline_read,
    still_acts,
    without_retired,
)
from soundini.config.presets import PIPELINE, parse_assignments

_NOISE = "noise"
"""The preset with which the embedded U-Net imitated the drawn effects."""
_FORMER_STRENGTH = 0.05
"""Up to this, the key ``strength`` of a row meant the step of guidance. As a noise level, it would edit nothing."""


def migrate_row(row: Raw, dropped: list[str]) -> Raw:
    """Migrate a ``preset``, and ``settings`` that are written as ``name=value``."""
    if row.get("preset") == _NOISE:
        dropped.append(f"preset {_NOISE}")
        row = row | {"preset": "fast"}
    if "settings" not in row:
        return row
    gone = {n: v for n, v in _values_in(row["settings"]).items() if is_gone(n, v)}
    kept = [line for line in row["settings"] if not _values_in([line]).keys() & gone.keys()]
    if weak := [line for line in kept if _is_former_strength(line)]:
        dropped.append("strength")
        kept = [line for line in kept if line not in weak]
    return row | {"settings": [*_as_lines(without_retired(gone, dropped)), *kept]}


def migrate_ticket(ticket: Raw, dropped: list[str], models: str) -> Raw:
    form = ticket["form"] | {"preset": ticket["form"].get("preset") or "fast"}
    if ticket.get("format") != 4:
        form = _without_method(form, dropped)
        if form.get("method") == "soundini":
            dropped += ["method"] * ("effect" in form)  # before that field, it was the default
            form |= {"method": "auto"}
    rows = [form, *form.get("also", ())]
    sampler, asked = _sampler_of(rows, form["preset"], models)
    form, *also = (_of_form(row, dropped, sampler, asked) for row in rows)
    form |= {"also": also} if also else {}
    if _has_keyframes(rows, form["preset"]) and ticket.get("state") != "done":
        dropped.append("keyframes")
        form |= {"preset": PIPELINE}
    return ticket | {
        "form": form,
        "dropped": [*dict.fromkeys((*ticket.get("dropped", ()), *dropped))],
    }


def migrate_draft(draft: Raw, dropped: list[str], models: str) -> Raw:
    """Migrate its settings like those of a form. It no longer has a choice of ``diffusion``."""
    fields = draft | {"settings": draft.get("settings", "").splitlines()}
    if draft.get("format") != 4:
        fields = _in_todays_fields(fields, dropped)
    rows = [fields, *fields.get("others", ())]
    is_pipeline = fields.pop("diffusion", "") == PIPELINE and any(x.get("generate") for x in rows)
    preset = PIPELINE if is_pipeline else fields.get("preset", "fast")
    fields = _of_form(fields, dropped, *_sampler_of(rows, preset, models))
    dropped += ["keyframes"] * _has_keyframes(rows, preset)
    return fields | {"settings": "\n".join(fields["settings"])}


def migrate_pack(pack: Raw, dropped: list[str]) -> Raw:
    """Migrate its presets, whose values must be mappings, and its defaults for the pipeline."""
    if "presets" in pack:
        presets = pack["presets"]
        dropped += [f"preset {_NOISE}"] * (_NOISE in presets)
        kept = {n: _of_pack(n, each, dropped) for n, each in presets.items() if n != _NOISE}
        pack = pack | {"presets": kept}
    if isinstance(own := pack.get("pipeline"), dict) and "second_ear" in own:
        dropped.append("second_ear")
        pack = pack | {"pipeline": {name: own[name] for name in own if name != "second_ear"}}
    return pack


def _of_pack(preset: str, changes: Raw, dropped: list[str]) -> Raw:
    """Forget how a drawing was finished, and the weights of a retired sampler. A retired setting gives the latter away."""
    if changes.get("window.fade") in AFTER_DRAWING["window.fade"]:
        changes = {n: v for n, v in changes.items() if v not in AFTER_DRAWING.get(n, ())}
    kept = without_retired(changes, dropped)
    if kept == changes or preset not in ("fast", "quality"):
        return kept
    return _acting(kept, dropped, "retired", {})


def _sampler_of(rows: Sequence[Raw], preset: str, models: str) -> tuple[Sampler | None, Raw]:
    """Return what read the settings that the sounds of a form share, or None if the models decide, and its method and text."""
    method = rows[0].get("method", "auto")
    if method == "auto":
        method = _values_in(rows[0].get("settings", ())).get("method", method)
    asked = {"method": method, "guidance.text": rows[0].get("description") or ""}
    described = [row.get("material") for row in rows if row.get("description") is not None]
    if preset == PIPELINE:
        return "pipeline", asked
    if any(row.get("generate") for row in rows) or preset == SMALL_PACK:
        return "retired", asked
    if described:
        return "ready" if {*described} == {"ready"} else "material", asked
    if preset.startswith("paper") or not models:
        return None, asked
    is_drawn = method == "drawn" or (method == "auto" and models == EMBEDDED)
    return "effect" if is_drawn else "retired", asked


def _has_keyframes(rows: Sequence[Raw], preset: str) -> bool:
    return preset != PIPELINE and any(row.get("generate") for row in rows)


def _of_form(row: Raw, dropped: list[str], sampler: Sampler | None, asked: Raw) -> Raw:
    """Migrate a sound of a form or a draft. Unlike a row of a batch, it is known to be of an earlier release."""
    row = migrate_row(row, dropped)
    if sampler is None or "settings" not in row:
        return row
    given = _values_in(row["settings"])
    read = as_pipeline_read(given) if sampler == "pipeline" else given
    kept = _acting(read, dropped, sampler, asked)
    dropped += [name for name in kept if kept[name] != given[name]]
    lines = [x for x in row["settings"] if all(kept.get(n) == given[n] for n in _values_in([x]))]
    return row | {
        "settings": [*lines, *_as_lines({n: v for n, v in kept.items() if v != given[n]})]
    }


def _acting(values: Raw, dropped: list[str], sampler: Sampler, asked: Raw) -> Raw:
    kept = {n: v for n, v in values.items() if still_acts(n, asked | values, sampler)}
    dropped += [name for name in values if name not in kept]
    return kept


def _is_former_strength(line: str) -> bool:
    level = _values_in([line]).get("sampling.start")
    with suppress(TypeError, ValueError):
        return float(level) <= _FORMER_STRENGTH  # pyright: ignore[reportArgumentType]
    return False


def _values_in(lines: Iterable[str]) -> Raw:
    return parse_assignments(line for line in lines if "=" in line)


def _as_lines(values: Raw) -> list[str]:
    return [f"{name}={json.dumps(value)}" for name, value in values.items()]


def _in_todays_fields(draft: Raw, dropped: list[str]) -> Raw:
    """Move what had fields of its own before format 4: the method, a clicked object, and the tick for the whole frame."""
    fields = {name: value for name, value in draft.items() if name not in ("method", "whole")}
    usual = "auto" if "effectSettings" in draft else "soundini"
    if (method := draft.get("method", usual)) not in (usual, "auto"):
        fields["settings"] = [*fields["settings"], f"method={method}"]
    fields = _without_method(fields, dropped)
    fields["others"] = [*map(_with_object, draft.get("others", ()))]
    return fields | {"layers": [], "track": False} if draft.get("whole") else _with_object(fields)


def _without_method(form: Raw, dropped: list[str]) -> Raw:
    """Leave the choice to the server's models. The embedded ones sampled after drawing, and all others sample anyway."""
    typed = form.get("settings", ())
    lines = [line for line in typed if "".join(line.split()) != "method=soundini"]
    dropped += ["method"] * (len(lines) < len(typed))
    return form | {"settings": lines}


def _with_object(row: Raw) -> Raw:
    items: list[Any] = [item for layer in row.get("layers", ()) for item in layer["items"]]
    clicked = next((item for item in items if item.get("tool") == "thing"), None)
    if clicked is None:
        return row
    x, y = clicked["point"]
    return row | {"object": f"{x:.4f},{y:.4f}@{clicked['frame']}", "layers": [], "track": False}
