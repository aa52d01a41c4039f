"""Defaults for settings that are missing in older files."""

import re
from pathlib import Path
from typing import Any

from soundini.config.section import merge_settings, nest
from soundini.errors import NewerFormatError

FORMAT = 3
"""Version of the files that this release writes. docs/api.md lists the versions."""

ABSENT: tuple[tuple[int, str, Any], ...] = (
    (1, "sampling.drift.speed", 0),
    (1, "sound.envelope_curve", 1),
    (1, "output.pixel_format", "yuv420p"),
    (2, "sound.called", ""),
    (2, "sampling.steps", 3),
    (2, "sampling.draft", 0.45),
    (2, "region.spread", False),
    (3, "sound.envelope_points", ""),
    (3, "sound.band", ""),
    (3, "sound.begin", ""),
    (3, "sound.end", ""),
    (3, "sound.at", ""),
    (3, "sound.loudest_at", ""),
    (3, "effect.amount", 1),
    (3, "effect.exposures", 1),
    (3, "effect.look", 1),
    (3, "output.x264_preset", "medium"),
    (3, "region.tight", False),
    (3, "guidance.augment.local", False),
    (3, "guidance.augment.size", 0),
    (3, "guidance.augment.noise", 0),
    (3, "sound.table", ""),
    (3, "effect.wind", "snow_wind"),
    (3, "effect.name", ""),
    (3, "effect.place", ""),
    (3, "sound.times", "auto"),
    (3, "effect.settings", {}),
    (3, "effect.limit_flashes", False),
    (3, "sound.every", 1),
    (3, "sound.during", ""),
    (3, "sound.passages", "all"),
    (3, "effect.figures", "parsed"),
    (3, "effect.tones", "auto"),
    (3, "sampling.coarse", 0),
    (3, "window.chained", False),
    (3, "sampling.cfg_scale", 1),
    (3, "sound.volume", 1),
    (3, "output.location", False),
    (3, "window.warm", False),
    (3, "region.fill", False),
    (3, "mattes", "quick"),
    (3, "region.explicit_feather", False),
    (3, "sound.second_ear", False),
    (3, "sound.speech", "followed"),
    (3, "window.rate", 0),
)
"""(last format without the setting, name of the setting, value that reproduces edits of that format).

Every new setting needs a row. Rows of ``sampling`` only apply to users' own model packs, because the embedded models change with
each release and need other settings.
"""

_KEPT_POSITION = re.compile(r"0\.([12]?\d|3[0-4])\.")
"""The releases up to 0.34, whose records say ``output.location=true`` although nobody asked for it."""


def refuse_newer(record: object, path: Path) -> None:
    """Refuse the content of a file if its format is of a later release."""
    version = record.get("format") if isinstance(record, dict) else None
    if isinstance(version, int) and version > FORMAT:
        raise NewerFormatError(
            "{file} has format {found}, and this soundini reads up to {known}; it stays as it is, so update soundini",
            file=path,
            found=version,
            known=FORMAT,
        )


def completed(record: dict[str, Any]) -> dict[str, Any]:
    """Add the settings that the format of a record did not have yet, and drop a leak that was its release's default."""
    version = record.get("format", 1)
    versions = record.get("versions")
    release = str(versions.get("soundini")) if isinstance(versions, dict) else ""
    request = record["request"]
    embedded = request.get("models", "embedded") == "embedded"

    def complete(effect: Any) -> Any:
        for last, name, value in ABSENT:
            if embedded and name.startswith("sampling."):
                continue
            if not isinstance(version, int) or version <= last:
                effect = merge_settings(nest(["recipe", *name.split(".")], value), effect)
        if _KEPT_POSITION.match(release):
            effect = merge_settings(effect, nest(["recipe", "output", "location"], False))
        return effect

    if isinstance(effects := request.get("also"), list):
        effects = [complete(effect) if isinstance(effect, dict) else effect for effect in effects]
        request = {**request, "also": effects}
    return {**record, "request": complete(request)}
