"""Load the recordings that the training of the sound classifier has cached, with their labels and their split.

The *teacher* is YAMNet, and a *class* is one of its sounds, such as ``Thunder``. Classes for which an edit shows the same subject
are equally correct. A *kind* is one of the eight coarser labels of the user's data folder, such as ``sea``.
"""

import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path

import numpy as np

from soundini.errors import MediaError
from soundini.sound.hearing.spectra import RATE
from soundini.sound.hearing.table import read_table
from soundini_lab.data import SOUND_CLASS, SOUND_SHARES, read_manifest, sides
from soundini_lab.ear.labels import labels_of, same_subject
from soundini_lab.ear.sources import FULL_SCALE, OWN, SYNTHETIC_ORIGIN, Repository, cache_file
from soundini_lab.recordings import sound_classes

KIND_CLASS = {
    "fire": "Fire",
    "explosion": "Explosion",
    "thunderstorm": "Thunder",
    "rain": "Rain",
    "sea": "Waves, surf",
    "river": "Stream",
    "snow_wind": "Wind",
    "underwater": "Gurgling",
}
"""The teacher's class that corresponds to each kind."""
LEVEL_SAMPLES = RATE // 10
"""Samples over which a level is measured."""
_FREESOUND = re.compile(r"(?<![\d-])\d-(\d+)-[A-Z]\b|(?:^|/)(\d{3,})(?:-\d-\d+-\d+\.|__)")
"""The Freesound ID in a file name from ESC-50, UrbanSound8K or a direct download."""


@dataclass(frozen=True, eq=False)
class Recording:
    """The first seconds of a sound file, normalised to a peak of 1.

    Args:
        origin: its repository, ``OWN`` for the user's data folder, or ``SYNTHETIC_ORIGIN``.
        labels: classes that its name or its collection gives it; often none.
        samples: ``int16``, memory-mapped from the cache.
        features: the teacher's features for the loudest seconds.
        logits: the teacher's logits for the same seconds.
    """

    origin: str
    name: str
    split: str
    labels: tuple[str, ...]
    samples: np.ndarray
    features: np.ndarray
    logits: np.ndarray

    @property
    def seconds(self) -> float:
        return len(self.samples) / RATE

    @property
    def source(self) -> str:
        """The repository that the recording comes from, also if it was copied into the data folder."""
        return "/".join(self.name.split("/")[:2]) if self.origin == OWN else self.origin

    @property
    def freesound_id(self) -> str:
        found = _FREESOUND.search(self.name)
        return found[1] or found[2] if found else ""

    @cached_property
    def right(self) -> np.ndarray:
        """The correct classes, ``bool [classes]``: those for which an edit shows the same subject as for one of the labels."""
        return same_subject()[[list(read_table()).index(name) for name in self.labels]].sum(0) > 0

    @cached_property
    def levels(self) -> np.ndarray:
        """The amplitude of each tenth of a second."""
        end = len(self.samples) // LEVEL_SAMPLES * LEVEL_SAMPLES
        return self.waveform(0, end).reshape(-1, LEVEL_SAMPLES).std(1) + 1e-9

    def waveform(self, first: int = 0, stop: int | None = None) -> np.ndarray:
        return self.samples[first:stop] / np.float32(FULL_SCALE)


def load_recordings(cache: Path, sources: Iterable[Repository], data: Path) -> list[Recording]:
    """Load and label the recordings of all splits. They still include copies of each other."""
    recordings = list(_of_data_folder(cache, data))
    for source in sources:
        for each in _cached(cache, source.repository, source.split):
            labels = labels_of(each.origin, each.name, each.seconds, is_test=each.split == "test")
            recordings.append(replace(each, labels=labels))
    by_effect = {row.effect: name for name, row in reversed([*read_table().items()])} | KIND_CLASS
    for each in _cached(cache, SYNTHETIC_ORIGIN, "train"):
        recordings.append(replace(each, labels=(by_effect[each.name.partition("/")[0]],)))
    return recordings


def _cached(cache: Path, origin: str, split: str) -> Iterator[Recording]:
    path = cache_file(cache, origin)
    try:
        with np.load(path) as file:
            stored = dict(file)
        samples = np.asarray(np.load(path.with_suffix(".npy"), mmap_mode="r"))
    except OSError:
        raise MediaError("{file} is missing; run soundini train ear first", file=path) from None
    parts = np.split(samples, np.cumsum(stored["lengths"]))[:-1]
    rows = zip(stored["names"].tolist(), parts, stored["features"], stored["logits"], strict=True)
    for name, *arrays in rows:
        yield Recording(origin, name, split, (), *arrays)


def _of_data_folder(cache: Path, folder: Path) -> Iterator[Recording]:
    """Yield the recordings of the user's data folder, named by their source. Its held-out files join the split ``test``."""
    rows = [row for row in read_manifest(folder / "sounds.csv") if row["label"] in SOUND_CLASS]
    cached = {each.name: each for each in _cached(cache, OWN, "train")}
    for row, side in zip(rows, sides(rows, SOUND_SHARES), strict=True):
        if not (kinds := sound_classes(row)) or not (each := cached.get(row["path"])):
            continue
        original = row.get("original") or row["path"]
        named = labels_of("", original, each.seconds, is_test=side != "train")
        labels = tuple(KIND_CLASS[kind] for kind in kinds if kind in KIND_CLASS)
        yield replace(
            each,
            name=f"{row.get('source', '').partition('@')[0]}/{original}",
            split="train" if side == "train" else "test",
            labels=labels or tuple(name for name in named if name not in KIND_CLASS.values()),
        )
