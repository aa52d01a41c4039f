"""Folders of training data: their manifests, their labels, and their split.

A *manifest* is ``images.csv`` or ``sounds.csv``, with a row for each file. Each file belongs to one *side* of the split:
``train``, ``judge`` or ``held_out``. Trainings read only ``train``. A *group*, such as the frames of a video, is never split.
"""

import csv
import hashlib
import io
import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path, PurePosixPath
from typing import Literal

from PIL import Image

from soundini.base.files import is_system_file, write_atomically
from soundini.base.settings_files import check_quotes
from soundini.errors import MediaError, SoundiniError, first_few
from soundini.media.sound import load_sound
from soundini.sound.hearing.listener import NO_EFFECT
from soundini_lab.recipes import SlimRecipe, VqganRecipe, load_train_recipe

CLASSES = (
    "fire",
    "explosion",
    "thunderstorm",
    "rain",
    "sea",
    "river",
    "snow_wind",
    "underwater",
    NO_EFFECT,
)
"""Classes of the labelled data and of the judge. The last is for content without an effect, such as landscapes or speech."""

SOUND_CLASS = {
    "fire": "fire",
    "explosion": "explosion",
    "thunderstorm": "thunderstorm",
    "rain": "rain",
    "ocean_waves": "sea",
    "river_waterfall": "river",
    "snow": "snow_wind",
    "wind": "snow_wind",
    "underwater_bubbles": "underwater",
    "other": NO_EFFECT,
}
"""The class for each label in ``sounds.csv``."""

Side = Literal["train", "judge", "held_out"]
Row = Mapping[str, str]

IMAGE_SHARES: dict[Side, float] = {"held_out": 0.12, "judge": 0.2}
"""Fraction of each label's groups of images that goes to each side. The remaining groups are for training."""

SOUND_SHARES: dict[Side, float] = {"held_out": 0.15}
"""The same fractions for recordings."""

_FILES_PER_GROUP = 8
"""Number of consecutively numbered files from one source that are treated as one group."""

_TAKE = re.compile(r"-[A-Z]$")
_NUMBER = re.compile(r"(\d+)$")


def sides(rows: Sequence[Row], shares: Mapping[Side, float]) -> list[Side]:
    """Assign each row of a manifest to a side of the split.

    Groups are not split, see :func:`group_of`. The groups of each label are ordered by the hash of their names. The first ones
    are assigned to the first side according to its share, and so on. The rest is "train". A label with at least 8 groups has one
    on every side, and with 16 groups two.
    """
    groups: dict[str, set[str]] = {}
    for row in rows:
        groups.setdefault(row["label"], set()).add(group_of(row))
    side_of: dict[tuple[str, str], Side] = {}
    for label, names in groups.items():
        ordered = sorted(
            names, key=lambda name: hashlib.blake2b(name.encode(), digest_size=8).digest()
        )
        taken = 0
        for side, share in shares.items():
            count = max(round(share * len(ordered)), min(2, len(ordered) // 8))
            side_of |= {(label, name): side for name in ordered[taken : taken + count]}
            taken += count
    return [side_of.get((row["label"], group_of(row)), "train") for row in rows]


def group_of(row: Row) -> str:
    """Return the group of a file, such as its recording or film.

    The group is the column ``group`` if it is filled in. Otherwise, the takes of a recording are a group
    (``1-17150-A`` and ``1-17150-B`` in the column ``original``), and so are files of the same source with neighbouring numbers.
    """
    if row.get("group"):
        return row["group"]
    source = row.get("source", "")
    if row.get("original"):
        stem = PurePosixPath(row["original"]).stem
        return f"{source}/{_TAKE.sub('', stem)}"
    number = _NUMBER.search(PurePosixPath(row["path"]).stem)
    if number is None:
        return row["path"]
    return f"{source}/{PurePosixPath(row['path']).parent}/{int(number[1]) // _FILES_PER_GROUP}"


KINDS = ("images", "sounds")
COLUMNS = ("path", "label", "group", "source", "licence")
SUFFIXES = {
    "images": (".jpg", ".jpeg", ".png", ".webp", ".bmp"),
    "sounds": (".wav", ".flac", ".ogg", ".opus", ".mp3", ".m4a"),
}
_SHARES: dict[str, Mapping[Side, float]] = {"images": IMAGE_SHARES, "sounds": SOUND_SHARES}


def index_folder(folder: Path) -> Iterator[tuple[Path, int]]:
    """Write ``images.csv`` and ``sounds.csv`` for a data folder.

    Files are in ``images/LABEL/`` and ``sounds/LABEL/``. A folder in a label's folder is a group, such as the frames of a film or
    the takes of a recording. Other columns of an existing manifest are kept.

    Yields:
        Each manifest, and the number of its files.
    """
    rows_by_kind = {kind: list(_rows(folder, kind)) for kind in KINDS}
    if not any(rows_by_kind.values()):
        raise MediaError(
            "{folder} has no pictures in images/LABEL/ and no sounds in sounds/LABEL/; sort files "
            "so, and try again",
            folder=folder,
        )
    for kind, rows in rows_by_kind.items():
        if not rows:
            continue
        path = folder / f"{kind}.csv"
        old_rows = {row["path"]: row for row in read_manifest(path)} if path.exists() else {}
        columns = list(dict.fromkeys([*COLUMNS, *(k for row in old_rows.values() for k in row)]))
        text = io.StringIO()
        writer = csv.DictWriter(text, columns, restval="", lineterminator="\n")
        writer.writeheader()
        writer.writerows(old_rows.get(row["path"], {}) | row for row in rows)
        write_atomically(path, text.getvalue())
        yield path, len(rows)


def csv_lines(path: Path) -> Iterator[str]:
    """Read a CSV file for a reader of ``csv``. Raise a ``ValueError`` if an unclosed quote would swallow rows."""
    check_quotes(text := path.read_text("utf-8-sig", newline=""))
    return io.StringIO(text, newline="")


def read_manifest(path: Path) -> list[dict[str, str]]:
    try:
        rows = list(reader := csv.DictReader(csv_lines(path)))
    except (OSError, ValueError, csv.Error) as error:
        reason = getattr(error, "strerror", None) or error
        raise MediaError(
            "cannot read {file}: {why}; soundini data index makes a manifest from folders",
            file=path,
            why=reason,
        ) from None
    if missing := {"path", "label"} - set(reader.fieldnames or ()):
        raise MediaError(
            "{file} has no column {names}; add it", file=path, names=" or ".join(sorted(missing))
        )
    return rows


def known_labels(kind: str) -> set[str]:
    """Return the labels of images or sounds that the shipped recipes train on."""
    if kind == "sounds":
        return set(SOUND_CLASS)
    recipes = load_train_recipe(SlimRecipe), load_train_recipe(VqganRecipe)
    return {label for recipe in recipes for label in recipe.weights}


def check_manifest(
    folder: Path, kind: str
) -> tuple[Counter[tuple[str, Side]], Counter[str], list[str]]:
    """Read every file of a manifest.

    Returns:
        The number of files by label and side, the number of files by unknown label, and an error for each unreadable file.
    """
    rows = read_manifest(folder / f"{kind}.csv")
    counts = Counter[tuple[str, Side]]()
    unknown = Counter[str]()
    damaged = list[str]()
    known = known_labels(kind)
    for row, side in zip(rows, sides(rows, _SHARES[kind]), strict=True):
        try:
            if kind == "sounds":
                load_sound(folder / row["path"])
            else:
                with Image.open(folder / row["path"]) as image:
                    image.load()
        except (OSError, SoundiniError, Image.DecompressionBombError) as error:
            damaged.append(f"{row['path']}: {str(error).splitlines()[0]}")
            continue
        if row["label"] in known:
            counts[row["label"], side] += 1
        else:
            unknown[row["label"]] += 1
    return counts, unknown, damaged


def describe_skipped(missing: Sequence[str], damaged: Mapping[str, str]) -> Iterator[str]:
    """Yield a line about the files that a training cannot use, if there are any. ``damaged`` has their errors by name."""
    parts = []
    if missing:
        parts.append(f"{len(missing)} missing ({first_few(missing)})")
    if damaged:
        first = next(iter(damaged.values()))
        parts.append(f"{len(damaged)} damaged ({first_few(damaged)}; the first: {first})")
    if parts:
        yield f"soundini: clips left out: {', '.join(parts)}"


def _rows(folder: Path, kind: str) -> Iterator[dict[str, str]]:
    top = folder / kind
    for path in sorted(top.rglob("*")):
        inside = path.relative_to(top).parts
        is_wanted = path.suffix.lower() in SUFFIXES[kind] and not is_system_file(path)
        if len(inside) < 2 or not is_wanted or not path.is_file():
            continue
        row = {"path": path.relative_to(folder).as_posix(), "label": inside[0]}
        yield row | ({"group": "/".join((kind, *inside[:-1]))} if len(inside) > 2 else {})
