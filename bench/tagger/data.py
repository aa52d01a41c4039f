"""The tagger's recordings: their labels, their split, and the copies among them."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path, PurePosixPath

import numpy as np
import torch

from soundini.base.settings_files import read_yaml
from soundini.errors import MediaError
from soundini.hearing.table import read_table
from soundini_lab.data import SOUND_CLASS, SOUND_SHARES, read_manifest, sides
from soundini_lab.recordings import rains_throughout, sound_classes
from tagger.sources import (
    FULL_SCALE,
    MEL,
    OWN,
    PATCH_COLUMNS,
    RATE,
    SYNTHETIC_ORIGIN,
    Repository,
    cache_file,
)

NAMES = Path(__file__).with_name("names.yaml")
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
"""The class that each of the eight kinds of the labelled data folder teaches."""

_ESC_50 = re.compile(r"(?<![\d-])[1-5]-\d+-[A-Z]-(\d+)\b")
_ESC = re.compile(r"esc[-_]?[15]0|(?<![\d-])[1-5]-\d+-[A-Z]\b", re.IGNORECASE)
_URBAN_SOUND = re.compile(r"(?<![\d-])\d{3,}-\d-\d+-\d+\.")
_MEASURING_SET = re.compile(r"esc-?_?50|urban-?_?sound|us8k|AudioCLIP", re.IGNORECASE)
_COPY_CANDIDATES = 6
_COPY_CORRELATION = 0.7
_SILENCE_DB = 35.0


@dataclass(frozen=True, eq=False)
class Clip:
    """The beginning of a recording, scaled to a peak of 1.

    Args:
        origin: its repository, or ``OWN``.
        split: ``train``, ``dev`` or ``test``.
        labels: classes that its name or its data set gives it; often none.
        is_other: whether it is known to hold none of the eight kinds.

    Shape:
        ``decibels``: ``[patches * PATCH_COLUMNS, bands]``; ``scores``: ``uint8 [patches, classes]``; ``embeddings``:
        ``uint8 [patches, D]``; ``samples``: ``int16 [samples]``.
    """

    origin: str
    name: str
    split: str
    labels: tuple[str, ...]
    seconds: float
    decibels: np.ndarray
    scores: np.ndarray
    embeddings: np.ndarray
    samples: np.ndarray
    is_other: bool = False

    @property
    def source(self) -> str:
        """The repository that it comes from, also if it is in the labelled data folder."""
        return "/".join(self.name.split("/")[:2]) if self.origin == OWN else self.origin

    @property
    def is_of_esc(self) -> bool:
        """Whether it is a recording of ESC-50, or of its part ESC-10."""
        return bool(_ESC.search(f"{self.origin}/{self.name}"))

    def waveform(self, first: int = 0, stop: int | None = None) -> np.ndarray:
        """Return some samples as ``float32``."""
        return self.samples[first:stop] / np.float32(FULL_SCALE)

    def power(self, first: int = 0, stop: int | None = None) -> np.ndarray:
        """Return the mel power of some columns, ``[columns, bands]``."""
        return np.exp(self.decibels[first:stop].astype(np.float32) * np.float32(np.log(10) / 10))

    @cached_property
    def effects(self) -> list[str]:
        """The effects that count as right. The first is the kind of the recording."""
        effects = [read_table()[name].effect for name in self.labels]
        if effects == ["thunderstorm"]:
            power = self.power(0, 1 + len(self.samples) // MEL.hop_length).T
            effects += ["rain"] * rains_throughout(torch.from_numpy(power))
        return effects

    @cached_property
    def levels(self) -> np.ndarray:
        """Mean power of each patch."""
        return self.power().reshape(len(self.scores), -1).mean(1)

    @cached_property
    def audible(self) -> np.ndarray:
        """Whether each patch is more than a pause."""
        return self.levels >= self.levels.max() * 10 ** (-_SILENCE_DB / 10)

    @cached_property
    def fingerprint(self) -> np.ndarray:
        """The fine structure below 6 kHz, which survives a change of level, colour or codec: ``[columns, 12]``."""
        columns = max(8, min(len(self.decibels), round(self.seconds * PATCH_COLUMNS / 0.975)))
        bands = self.power(0, columns)[:, 3:63].reshape(columns, 12, -1).mean(2)
        levels = np.log(bands + bands.max() * 1e-6 + 1e-12)
        changes = levels[2:] - levels[:-2]
        return (changes - changes.mean(1, keepdims=True)).astype(np.float32)


class Names:
    """Labels recordings by the rules of ``names.yaml``."""

    def __init__(self, path: Path = NAMES) -> None:
        rules = read_yaml(path)
        assert isinstance(rules, dict)
        self._unsure = _whole_words(rules["unsure"].replace("| ", "|"))
        self._paths = [
            (name, _whole_words(rule["words"]), float(rule["seconds"]))
            for name, rule in rules["paths"].items()
        ]
        self.classes = {name: _whole_words(text) for name, text in rules["classes"].items()}
        self.esc_50: list[str] = rules["esc50"]

    def __call__(self, path: str, seconds: float) -> tuple[str, ...]:
        """Return the classes that a path names, in the order of their words."""
        if numbered := _ESC_50.search(path):
            return (self.esc_50[int(numbered[1]) % len(self.esc_50)],)
        file = PurePosixPath(path)
        for name, words, least in self._paths:
            if words.search(_words(path)):
                return (name,) if seconds >= least else ()
        stem, whole = _words(file.stem), _words(f"{file.parent.name} {file.stem}")
        if self._unsure.search(whole):
            return ()
        for text in (stem, whole):
            found = {name: rule.search(text) for name, rule in self.classes.items()}
            places = {name: match.start() for name, match in found.items() if match}
            if places:
                return tuple(sorted(places, key=places.__getitem__))
        return ()


def _whole_words(pattern: str) -> re.Pattern[str]:
    return re.compile(rf"\b(?:{pattern})\b")


def _words(text: str) -> str:
    return " ".join(re.findall(r"[a-z]+", re.sub(r"(?<=[a-z])(?=[A-Z])", " ", text).lower()))


def is_for_measuring(path: str) -> bool:
    """Return whether a path names a recording of ESC-50 or UrbanSound8K, which must not be trained on."""
    return any(pattern.search(path) for pattern in (_ESC_50, _URBAN_SOUND, _MEASURING_SET))


def _cached(path: Path, origin: str, split: str, classes: Sequence[str]) -> Iterator[Clip]:
    """Yield the recordings of a file of the cache, with the teacher's scores of ``classes``."""
    try:
        with np.load(path) as file:
            stored = dict(file)
        samples = np.load(path.with_suffix(".npy"), mmap_mode="r")
    except OSError:
        raise MediaError("{file} is not in the cache; prepare the data first", file=path) from None
    taught = list(stored["classes"])
    stops = np.cumsum(stored["patches"])[:-1]
    for name, seconds, *arrays in zip(
        stored["names"].tolist(),
        stored["seconds"].tolist(),
        np.split(stored["decibels"], stops * PATCH_COLUMNS),
        np.split(stored["scores"][:, [taught.index(name) for name in classes]], stops),
        np.split(stored["embeddings"], stops),
        np.split(samples, np.round(np.cumsum(stored["seconds"])[:-1] * RATE).astype(int)),
        strict=True,
    ):
        yield Clip(origin, name, split, (), seconds, *arrays)


def own_name(row: Mapping[str, str]) -> str:
    """Name a recording of the labelled data folder by where it comes from."""
    return f"{row.get('source', '').partition('@')[0]}/{row.get('original') or row['path']}"


def _own_clips(cache: Path, own: Path, classes: Sequence[str], names: Names) -> Iterator[Clip]:
    """Yield the recordings of the labelled data folder. Its held-out side is for the test."""
    rows = [row for row in read_manifest(own / "sounds.csv") if row["label"] in SOUND_CLASS]
    cached = {clip.name: clip for clip in _cached(cache_file(cache, OWN), OWN, "train", classes)}
    for row, side in zip(rows, sides(rows, SOUND_SHARES), strict=True):
        kinds, clip = sound_classes(row), cached.get(row["path"])
        original = row.get("original") or row["path"]
        name = own_name(row)
        if clip is None or not kinds or is_for_measuring(name):
            continue
        labels = tuple(KIND_CLASS[kind] for kind in kinds if kind in KIND_CLASS)
        named = tuple(n for n in names(original, clip.seconds) if n not in KIND_CLASS.values())
        split = "train" if side == "train" else "test"
        yield replace(clip, name=name, split=split, labels=labels or named, is_other=not labels)


def load_clips(
    cache: Path, sources: Iterable[Repository], own: Path, classes: Sequence[str]
) -> list[Clip]:
    """Load and label the recordings of all splits, without copies of held-out ones."""
    names = Names()
    clips = list(_own_clips(cache, own, classes, names))
    held_out = {PurePosixPath(clip.name).parts[-3:] for clip in clips if clip.split == "test"}
    for source in sources:
        origin = source.repository
        for clip in _cached(cache_file(cache, origin), origin, source.split, classes):
            path = f"{origin}/{clip.name}"
            is_reserved = is_for_measuring(path) and source.split != "test"
            if not is_reserved and PurePosixPath(path).parts[-3:] not in held_out:
                clips.append(replace(clip, labels=names(path, clip.seconds)))
    synthetic = _cached(cache_file(cache, SYNTHETIC_ORIGIN), SYNTHETIC_ORIGIN, "train", classes)
    first_class = {row.effect: name for name, row in reversed([*read_table().items()])} | KIND_CLASS
    labelled = (replace(c, labels=(first_class[c.name.partition("/")[0]],)) for c in synthetic)
    return [*without_copies(clips), *labelled]


def are_copies(one: Clip, two: Clip) -> bool:
    """Return whether the fingerprints correlate at some offset, over at least half of the shorter one."""
    a, b = one.fingerprint, two.fingerprint
    size = 1 << (len(a) + len(b)).bit_length()

    def correlate(x: np.ndarray, y: np.ndarray) -> np.ndarray:
        spectra = np.fft.rfft(x, size, 0) * np.fft.rfft(y, size, 0).conj()
        return np.fft.irfft(spectra.sum(1), size)

    ones_a, ones_b = np.ones((len(a), 1)), np.ones((len(b), 1))
    energy_a = correlate((a**2).sum(1, keepdims=True), ones_b)
    energy_b = correlate(ones_a, (b**2).sum(1, keepdims=True))
    overlaps = correlate(ones_a, ones_b) >= min(len(a), len(b)) / 2 + 2
    correlations = correlate(a, b) / np.sqrt(np.abs(energy_a * energy_b) + 1e-3)
    return bool((correlations[overlaps] > _COPY_CORRELATION).any())


def without_copies(clips: Sequence[Clip]) -> list[Clip]:
    """Keep one of each held-out recording and its copies.

    The test has precedence over the development split, and both over training. But the network that the tagger starts from has
    learned from the training side of the labelled folder, so a copy there removes the held-out recording.
    """
    means = np.stack([clip.embeddings[clip.audible].mean(0, np.float32) for clip in clips])
    means -= means.mean(0)
    means /= np.linalg.norm(means, axis=1, keepdims=True) + 1e-6
    held_out = [i for split in ("test", "dev") for i, c in enumerate(clips) if c.split == split]
    held_out = [i for i in held_out if clips[i].labels or clips[i].is_other]
    dropped: set[int] = set()
    for index, cosines in zip(held_out, means[held_out] @ means.T, strict=True):
        if index in dropped:
            continue
        clip = clips[index]
        nearest = np.argpartition(-cosines, min(_COPY_CANDIDATES, len(clips) - 1))
        others = [i for i in nearest[: _COPY_CANDIDATES + 1].tolist() if i != index]
        copies = [i for i in others if are_copies(clip, clips[i])]
        is_learned = any((clips[i].origin, clips[i].split) == (OWN, "train") for i in copies)
        dropped.update(copies if not is_learned or is_for_measuring(clip.name) else [])
        dropped.update([index] if is_learned else [])
    return [clip for index, clip in enumerate(clips) if index not in dropped]
