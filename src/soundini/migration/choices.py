"""Migrate what holds a preset and changes to it: rows of batches, forms, drafts and packs."""

import json
from typing import Any

from soundini.config.presets import parse_assignments
from soundini.migration.recipes import RETIRED, Raw, without_retired

_NOISE = "noise"
"""The preset with which the embedded U-Net imitated the drawn effects."""


def migrate_row(row: Raw, dropped: list[str]) -> Raw:
    """Migrate a ``preset``, and ``settings`` that are written as ``name=value``."""
    if row.get("preset") == _NOISE:
        dropped.append(f"preset {_NOISE}")
        row = row | {"preset": "fast"}
    if "settings" not in row:
        return row
    lines: list[str] = []
    for line in row["settings"]:
        if "=" in line and line.partition("=")[0].strip() in RETIRED:
            kept = without_retired(parse_assignments([line]), dropped)
            lines += [f"{each}={json.dumps(value)}" for each, value in kept.items()]
        else:
            lines.append(line)
    return row | {"settings": lines}


def migrate_ticket(ticket: Raw, dropped: list[str]) -> Raw:
    form = _without_method(migrate_row(ticket["form"], dropped), dropped)
    if form.get("method") == "soundini":
        dropped += ["method"] * ("effect" in form)  # before that field, it was the default
        form |= {"method": "auto"}
    if "also" in form:
        form |= {"also": [migrate_row(more, dropped) for more in form["also"]]}
    return ticket | {"form": form, "dropped": [*dict.fromkeys(dropped)]}


def migrate_draft(draft: Raw, dropped: list[str]) -> Raw:
    """Move what had fields of its own to today's: the method, a clicked object, and the tick for the whole frame."""
    fields = {name: value for name, value in draft.items() if name not in ("method", "whole")}
    lines = draft.get("settings", "").splitlines()
    usual = "auto" if "effectSettings" in draft else "soundini"
    if (method := draft.get("method", usual)) not in (usual, "auto"):
        lines.append(f"method={method}")
    fields = _without_method(migrate_row(fields | {"settings": lines}, dropped), dropped)
    fields |= {
        "settings": "\n".join(fields["settings"]),
        "others": [*map(_with_object, draft.get("others", ()))],
    }
    return fields | {"layers": [], "track": False} if draft.get("whole") else _with_object(fields)


def migrate_pack(pack: Raw, dropped: list[str]) -> Raw:
    """Migrate its presets, whose values must be mappings, and its defaults for the pipeline."""
    if "presets" in pack:
        presets = pack["presets"]
        dropped += [f"preset {_NOISE}"] * (_NOISE in presets)
        kept = {n: _of_pack(changes, dropped) for n, changes in presets.items() if n != _NOISE}
        pack = pack | {"presets": kept}
    if isinstance(own := pack.get("pipeline"), dict) and "second_ear" in own:
        dropped.append("second_ear")
        pack = pack | {"pipeline": {name: own[name] for name in own if name != "second_ear"}}
    return pack


def _of_pack(changes: Raw, dropped: list[str]) -> Raw:
    """Forget the single step that finished a drawing. Training copied it from the embedded pack."""
    copied = {"sampling.draft": 0.25, "sampling.steps": 1}
    if all(changes.get(name) == value for name, value in copied.items()):
        changes = {name: value for name, value in changes.items() if name not in copied}
    return without_retired(changes, dropped)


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
