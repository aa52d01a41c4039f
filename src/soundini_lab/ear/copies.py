"""Keep copies of held-out recordings out of the training. Games and apps share many of their sounds."""

import json
from collections.abc import Iterator, Sequence
from functools import lru_cache
from pathlib import Path

import numpy as np

from soundini.base.files import write_whole
from soundini_lab.ear.corpus import Recording, load_recordings
from soundini_lab.ear.sources import CACHE, OWN, read_sources
from soundini_lab.runs import short_hash

ESC_FOLD, TEXTURES = "caitlinnguyen0/ESC-50", "emannes/sound-textures"
"""Test sets that stay whole."""
_CANDIDATES = 8
_ALIKE, _SAME = 0.65, 0.96
"""Cosines of the teacher's features above which fingerprints are compared, and above which they need not be."""
_CORRELATION = 0.6
_FRAME = 1024
_BAND_EDGES = (2, 4, 7, 10, 14, 19, 26, 35, 47, 63, 85)
"""Bins of a fingerprint's bands. They end below 4 kHz, which every copy keeps."""


def of_split(run: Path, own: Path, split: str) -> list[Recording]:
    """Load the recordings of a split from the folder of a training with the shipped sources."""
    recordings = without_copies(load_recordings(run / CACHE, read_sources(), own), run / CACHE)
    return [each for each in recordings if each.split == split]


def labelled(run: Path, own: Path, split: str) -> list[Recording]:
    return [each for each in of_split(run, own, split) if each.labels]


def without_copies(recordings: Sequence[Recording], cache: Path) -> list[Recording]:
    """Keep one of each held-out recording and its copies, and remember which in the cache."""
    listed = [(each.origin, each.name, each.split) for each in recordings]
    path = cache / f"copies-{short_hash({'recordings': listed})}.json"
    if not path.exists():
        copies = {*_of_one_upload(recordings), *_alike(recordings)}
        write_whole(path, json.dumps([each in copies for each in recordings]))
    marks = json.loads(path.read_bytes())
    return [each for each, is_copy in zip(recordings, marks, strict=True) if not is_copy]


def _of_one_upload(recordings: Sequence[Recording]) -> Iterator[Recording]:
    """Yield what was cut from the same upload to Freesound as a test recording."""
    tested = {each.freesound_id for each in recordings if each.split == "test"} - {""}
    return (each for each in recordings if each.split != "test" and each.freesound_id in tested)


def _alike(recordings: Sequence[Recording]) -> set[Recording]:
    """Find copies by ear. The test has precedence over the development split, and both over training.

    A copy in the labelled folder removes the held-out one, because other models may have learned from that folder.
    """
    features = np.stack([each.features for each in recordings]).astype(np.float32)
    features -= features.mean(0)
    features /= np.linalg.norm(features, axis=1, keepdims=True) + 1e-6
    splits = np.array([each.split for each in recordings])
    held_out = [n for n, each in enumerate(recordings) if each.split != "train" and each.labels]
    held_out.sort(
        key=lambda n: (recordings[n].origin not in (ESC_FOLD, TEXTURES), splits[n] != "test")
    )
    dropped: set[Recording] = set()
    for index, cosines in zip(held_out, features[held_out] @ features.T, strict=True):
        if (one := recordings[index]) in dropped:
            continue
        near = [
            n
            for n in np.flatnonzero(cosines > _ALIKE).tolist()
            if recordings[n].origin != one.origin or splits[n] != one.split
        ]
        near.sort(key=lambda n: -cosines[n])
        copies = [
            recordings[n]
            for rank, n in enumerate(near)
            if (cosines[n] > _SAME and splits[n] != one.split)
            or (rank < _CANDIDATES and are_copies(one, recordings[n]))
        ]
        is_learned = any((each.origin, each.split) == (OWN, "train") for each in copies)
        is_tested = any(
            each.split == "test" and each.labels and each not in dropped for each in copies
        )
        gives_way = is_learned or (is_tested and one.split == "dev")
        dropped.update([one] if gives_way and one.origin not in (ESC_FOLD, TEXTURES) else copies)
    return {each for each in dropped if each.origin not in (ESC_FOLD, TEXTURES)}


def are_copies(one: Recording, two: Recording) -> bool:
    """Return whether the fingerprints correlate at some offset, over at least half of the shorter one."""
    a, b = _fingerprint(one), _fingerprint(two)
    size = 1 << (len(a) + len(b)).bit_length()

    def correlate(x: np.ndarray, y: np.ndarray) -> np.ndarray:
        spectra = np.fft.rfft(x, size, 0) * np.fft.rfft(y, size, 0).conj()
        return np.fft.irfft(spectra.sum(1), size)

    ones_a, ones_b = np.ones((len(a), 1)), np.ones((len(b), 1))
    energy_a = correlate((a**2).sum(1, keepdims=True), ones_b)
    energy_b = correlate(ones_a, (b**2).sum(1, keepdims=True))
    overlaps = correlate(ones_a, ones_b) >= min(len(a), len(b)) / 2 + 2
    correlations = correlate(a, b) / np.sqrt(np.abs(energy_a * energy_b) + 1e-3)
    return bool((correlations[overlaps] > _CORRELATION).any())


@lru_cache(maxsize=16_384)
def _fingerprint(recording: Recording) -> np.ndarray:
    """Compute the fine structure, which survives a change of level, colour or codec: ``[frames, bands]``."""
    waveform = recording.waveform(0, len(recording.samples) // _FRAME * _FRAME)
    thinned = waveform.reshape(-1, 4) @ np.ones(4, np.float32)
    frames = np.lib.stride_tricks.sliding_window_view(thinned, _FRAME // 2)[:: _FRAME // 4]
    power = np.abs(np.fft.rfft(frames * np.hanning(_FRAME // 2))) ** 2
    bands = np.add.reduceat(power, np.multiply(2, _BAND_EDGES), 1)[:, :-1]
    levels = np.log(bands + bands.max() * 1e-6 + 1e-12)
    changes = levels[2:] - levels[:-2]
    return (changes - changes.mean(1, keepdims=True)).astype(np.float32)
