"""Remove duplicates of held-out recordings from the sound classifier's training data. Games and apps share many sounds.

Candidates are found by the features of the *teacher*, YAMNet, and confirmed by correlating their spectral fingerprints. A
recording's *origin* is its repository, and its *split* is ``train``, ``dev`` or ``test``.
"""

import json
from collections.abc import Iterator, Sequence
from functools import lru_cache
from pathlib import Path

import numpy as np

from soundini.base.files import write_atomically
from soundini_lab.ear.corpus import Recording, load_recordings
from soundini_lab.ear.sources import CACHE, OWN, read_sources
from soundini_lab.runs import short_hash

ESC_FOLD = "caitlinnguyen0/ESC-50"
TEXTURES = "emannes/sound-textures"
_WHOLE_TEST_SETS = (ESC_FOLD, TEXTURES)
"""Test sets that are kept complete: none of their recordings is removed."""
_MAX_CANDIDATES = 8
_CANDIDATE_COSINE = 0.65
"""Minimum cosine between the teacher's features of two recordings for their fingerprints to be compared."""
_COPY_COSINE = 0.96
"""Cosine above which two recordings are copies, whatever their fingerprints."""
_COPY_CORRELATION = 0.6
_HOP_SAMPLES = 1024
"""Samples between two rows of a fingerprint."""
_BAND_EDGES = (2, 4, 7, 10, 14, 19, 26, 35, 47, 63, 85)
"""Edges of a fingerprint's bands, in FFT bins. They end below 4 kHz, so that they survive any downsampling of a copy."""


def of_split(run: Path, data: Path, split: str) -> list[Recording]:
    """Load the recordings of a split from the cache of a training run that used the default list of repositories."""
    recordings = without_copies(load_recordings(run / CACHE, read_sources(), data), run / CACHE)
    return [each for each in recordings if each.split == split]


def labelled(run: Path, data: Path, split: str) -> list[Recording]:
    return [each for each in of_split(run, data, split) if each.labels]


def without_copies(recordings: Sequence[Recording], cache: Path) -> list[Recording]:
    """Remove the duplicates of held-out recordings, so that one of each remains. The decision is cached."""
    listed = [(each.origin, each.name, each.split) for each in recordings]
    path = cache / f"copies-{short_hash({'recordings': listed})}.json"
    if not path.exists():
        copies = {*_cut_from_test_uploads(recordings), *_acoustic_copies(recordings)}
        write_atomically(path, json.dumps([each in copies for each in recordings]))
    marks = json.loads(path.read_bytes())
    return [each for each, is_copy in zip(recordings, marks, strict=True) if not is_copy]


def _cut_from_test_uploads(recordings: Sequence[Recording]) -> Iterator[Recording]:
    """Yield the train and dev recordings that were cut from the same Freesound upload as a test recording."""
    tested = {each.freesound_id for each in recordings if each.split == "test"} - {""}
    return (each for each in recordings if each.split != "test" and each.freesound_id in tested)


def _acoustic_copies(recordings: Sequence[Recording]) -> set[Recording]:
    """Find the recordings to drop as copies of others. The split ``test`` has precedence over ``dev``, and both over ``train``.

    If the copy is training data of the user's data folder, the held-out recording is dropped: other models may have seen it.
    """
    features = np.stack([each.features for each in recordings]).astype(np.float32)
    features -= features.mean(0)
    features /= np.linalg.norm(features, axis=1, keepdims=True) + 1e-6
    splits = np.array([each.split for each in recordings])
    held_out = [n for n, each in enumerate(recordings) if each.split != "train" and each.labels]
    held_out.sort(key=lambda n: (recordings[n].origin not in _WHOLE_TEST_SETS, splits[n] != "test"))
    dropped: set[Recording] = set()
    for index, cosines in zip(held_out, features[held_out] @ features.T, strict=True):
        if (recording := recordings[index]) in dropped:
            continue
        near = [
            n
            for n in np.flatnonzero(cosines > _CANDIDATE_COSINE).tolist()
            if recordings[n].origin != recording.origin or splits[n] != recording.split
        ]
        near.sort(key=lambda n: -cosines[n])
        copies = [
            recordings[n]
            for rank, n in enumerate(near)
            if (cosines[n] > _COPY_COSINE and splits[n] != recording.split)
            or (rank < _MAX_CANDIDATES and are_copies(recording, recordings[n]))
        ]
        is_in_training = any((each.origin, each.split) == (OWN, "train") for each in copies)
        is_in_test = any(
            each.split == "test" and each.labels and each not in dropped for each in copies
        )
        drops_itself = is_in_training or (is_in_test and recording.split == "dev")
        dropped.update(
            [recording] if drops_itself and recording.origin not in _WHOLE_TEST_SETS else copies
        )
    return {each for each in dropped if each.origin not in _WHOLE_TEST_SETS}


def are_copies(first: Recording, second: Recording) -> bool:
    """Return whether the fingerprints correlate at some offset, over at least half of the shorter one."""
    a, b = _fingerprint(first), _fingerprint(second)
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


@lru_cache(maxsize=16_384)
def _fingerprint(recording: Recording) -> np.ndarray:
    """Compute the changes of log band energies, ``[frames, bands]``, which are robust to gain, equalisation and codecs."""
    waveform = recording.waveform(0, len(recording.samples) // _HOP_SAMPLES * _HOP_SAMPLES)
    downsampled = waveform.reshape(-1, 4) @ np.ones(4, np.float32)
    frames = np.lib.stride_tricks.sliding_window_view(downsampled, _HOP_SAMPLES // 2)[
        :: _HOP_SAMPLES // 4
    ]
    power = np.abs(np.fft.rfft(frames * np.hanning(_HOP_SAMPLES // 2))) ** 2
    bands = np.add.reduceat(power, np.multiply(2, _BAND_EDGES), 1)[:, :-1]
    levels = np.log(bands + bands.max() * 1e-6 + 1e-12)
    changes = levels[2:] - levels[:-2]
    return (changes - changes.mean(1, keepdims=True)).astype(np.float32)
