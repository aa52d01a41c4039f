"""Decode the recordings on which the sound classifier is trained, and cache them with the outputs of the *teacher*, YAMNet.

An *origin* is a public git repository, the user's data folder, or our synthesiser. Each origin has its own files in the cache.
"""

import csv
import io
import re
import subprocess
from collections import Counter
from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from itertools import groupby, product
from pathlib import Path, PurePosixPath

import av
import numpy as np
import torch

from soundini.base.files import write_atomically
from soundini.errors import ConfigError, MediaError
from soundini.media.sound import resample
from soundini.media.synthetic.synthetic import SYNTHETIC
from soundini.sound.hearing.spectra import RATE, WINDOW_COLUMNS, band_magnitudes, network_input
from soundini_lab.data import csv_lines, read_manifest
from soundini_lab.ear.teacher import Teacher

SOURCES = Path(__file__).parents[1] / "recipes" / "ear-sources.csv"
CACHE = "cache"
"""Subfolder of a run with the decoded recordings."""
FULL_SCALE = np.iinfo(np.int16).max
OWN = "own"
"""Origin of the recordings of the labelled data folder."""
SYNTHETIC_ORIGIN = "synthetic"
"""Origin of the sounds of ``soundini demo``, which users try first."""

_ESC_IN_PIECES = "saraalemadi/DroneAudioDataset"
"""A repository with all of ESC-50 at 16 kHz, cut into one-second files. The last digit of a name is the index of the second."""
_SYNTHETIC_SEEDS = range(100, 106)
_SECONDS = {"train": 15, "dev": 30, "test": 30}
"""Maximum length that is kept of a recording, by its split."""
_MIN_SECONDS = 0.2
_SUFFIXES = (".wav", ".mp3", ".ogg", ".oga", ".flac", ".m4a", ".opus", ".au", ".aif", ".aiff")

NamedWaveform = tuple[str, np.ndarray]
"""The path of a recording, and its mono waveform."""


@dataclass(frozen=True)
class Repository:
    """A row of the list of sources.

    Args:
        repository: ``owner/name`` on GitHub.
        split: ``train``, ``dev`` or ``test``.
        skip: regular expression for paths that are left out, or empty.
        most: maximum number of files per folder, or empty for all.
    """

    repository: str
    commit: str
    licence: str
    split: str
    skip: str = ""
    most: str = ""


def read_sources(path: Path = SOURCES) -> list[Repository]:
    try:
        sources = [Repository(**row) for row in csv.DictReader(csv_lines(path))]
        if all(source.split in _SECONDS for source in sources):
            return sources
    except OSError, TypeError, ValueError, csv.Error:
        pass
    raise ConfigError(
        "{file} is no list of sources; give it the columns repository, commit, licence and split (train, dev or test)",
        file=path,
    )


def cache_file(cache: Path, origin: str) -> Path:
    """Return the file that lists the recordings of an origin. Their samples are beside it, in a ``.npy``."""
    return cache / f"{origin.replace('/', '+')}.npz"


def fill_cache(
    sources: Iterable[Repository], clones: Path, data: Path, teacher: Teacher, cache: Path
) -> Iterator[str]:
    """Cache the origins that are not cached yet, and yield a line about each.

    Args:
        clones: folder with a clone of each source in ``owner/name``.
        data: labelled data folder, with ``sounds.csv``.
    """
    origins = {OWN: _folder_recordings(data), SYNTHETIC_ORIGIN: _synthetic_recordings()}
    origins |= {s.repository: _recordings(s, clones / s.repository) for s in sources}
    for origin, recordings in origins.items():
        if not (path := cache_file(cache, origin)).exists():
            yield f"{origin}: {_write_cache(recordings, teacher, path)} recordings"


def _recordings(source: Repository, clone: Path) -> Iterator[NamedWaveform]:
    files, seconds = _list_files(source, clone), _SECONDS[source.split]
    decoded = zip(
        files, (_decode(each, seconds) for each in _read_blobs(clone, files.values())), strict=True
    )
    if source.repository != _ESC_IN_PIECES:
        yield from decoded
        return
    for name, pieces in groupby(decoded, lambda piece: piece[0].removesuffix(".wav")[:-1]):
        yield f"{name}.wav", np.concatenate([waveform for _, waveform in pieces])


def _list_files(source: Repository, clone: Path) -> dict[str, str]:
    """Return the git blob hash of each chosen path, sorted by path."""
    command = ["git", "-C", clone, "ls-tree", "-rz", source.commit]
    listed = subprocess.run(command, capture_output=True, check=False).stdout.decode(
        errors="replace"
    )
    if not listed:
        raise MediaError(
            "{folder} lacks the commit {commit}; clone https://github.com/{name} there",
            folder=clone,
            commit=source.commit,
            name=source.repository,
        )
    paths = {
        blob: path
        for blob, path in re.findall(r"blob (\w+)\t([^\0]+)", listed)
        if path.lower().endswith(_SUFFIXES) and not (source.skip and re.search(source.skip, path))
    }
    taken, chosen = Counter[PurePosixPath](), {}
    for blob, path in sorted(paths.items()):  # by hash: a random choice, without duplicates
        taken[folder := PurePosixPath(path).parent] += 1
        if not source.most or taken[folder] <= int(source.most):
            chosen[path] = blob
    return dict(sorted(chosen.items()))


def _read_blobs(clone: Path, blobs: Iterable[str]) -> Iterator[bytes]:
    """Yield the content of each blob, which is empty if a partial clone lacks it."""
    command = ["git", "-C", clone, "cat-file", "--batch"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as git:
        assert git.stdin is not None
        assert git.stdout is not None
        for blob in blobs:
            git.stdin.write(f"{blob}\n".encode())
            git.stdin.flush()
            size = git.stdout.readline().split()[-1]
            yield git.stdout.read(int(size) + 1)[:-1] if size.isdigit() else b""


def _folder_recordings(folder: Path) -> Iterator[NamedWaveform]:
    for row in read_manifest(folder / "sounds.csv"):
        yield row["path"], _decode((folder / row["path"]).read_bytes(), _SECONDS["train"])


def _synthetic_recordings() -> Iterator[NamedWaveform]:
    for (effect, make), seed in product(SYNTHETIC.items(), _SYNTHETIC_SEEDS):
        yield f"{effect}/{seed}", resample(make(6.0, seed=seed).mono(), RATE).samples[0]


def _decode(content: bytes, seconds: int) -> np.ndarray:
    """Decode the beginning of a file, up to any damage."""
    parts = [np.zeros(0, np.float32)]
    wav = "wav" if content.startswith(b"RIFF") else None  # probing takes longer than decoding
    options = {"probesize": "4096"} if wav else {}
    with (
        suppress(av.FFmpegError, IndexError, ValueError),
        av.open(io.BytesIO(content), "r", wav, options) as container,
    ):
        resampler = av.AudioResampler("flt", "mono", RATE, frame_size=RATE)
        for frame in container.decode(audio=0):
            frame.pts = None
            parts += [part.to_ndarray()[0] for part in resampler.resample(frame)]
            if len(parts) > seconds:
                break
        parts += [part.to_ndarray()[0] for part in resampler.resample(None)]
    return np.concatenate(parts)[: seconds * RATE]


def loud_windows(waveform: np.ndarray) -> np.ndarray:
    """Return the network's input for the loudest second, or for the two loudest of a longer recording."""
    seconds = np.pad(waveform, (0, -len(waveform) % RATE)).reshape(-1, RATE)
    loudest = seconds[np.argsort(-seconds.var(1))[: 1 + (len(seconds) > 5)]]
    return network_input(np.stack([band_magnitudes(each)[:WINDOW_COLUMNS] for each in loudest]))


def _write_cache(recordings: Iterable[NamedWaveform], teacher: Teacher, path: Path) -> int:
    """Cache the recordings that are neither silent nor very short, normalised to a peak of 1, and return their number."""
    names, samples, windows = [], [], []
    for name, waveform in recordings:
        if len(waveform) >= _MIN_SECONDS * RATE and 1e-4 < np.ptp(waveform) < np.inf:
            centred = waveform - waveform.mean()
            names.append(name)
            samples.append((centred * (FULL_SCALE / np.abs(centred).max())).astype(np.int16))
            windows.append(loud_windows(centred))
    features = logits = []
    if names:
        batches = torch.from_numpy(np.concatenate(windows)).split(64)
        outputs = zip(*(teacher(batch)[-2:] for batch in batches), strict=True)
        features, logits = (
            [part.mean(0).half().numpy() for part in rows.split([len(each) for each in windows])]
            for rows in map(torch.cat, outputs)
        )
    path.parent.mkdir(parents=True, exist_ok=True)
    np.save(path.with_suffix(".npy"), np.concatenate([np.zeros(0, np.int16), *samples]))
    lengths = np.array([len(each) for each in samples], int)
    np.savez(stream := io.BytesIO(), names=names, lengths=lengths, features=features, logits=logits)
    write_atomically(path, stream.getvalue())
    return len(names)
