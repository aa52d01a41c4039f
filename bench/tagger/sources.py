"""Read the recordings of public repositories, and cache their samples and spectrograms with what the teacher says of them."""

from __future__ import annotations

import csv
import io
import re
import subprocess
import tempfile
from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from itertools import product
from pathlib import Path, PurePosixPath

import av
import numpy as np

from soundini.base.files import PartialFile
from soundini.errors import MediaError
from soundini.hearing.mel import MelConfig, mel_spectrogram
from soundini.media.sound import Sound, resample
from soundini.media.synthetic.sounds import write_wav
from soundini.media.synthetic.synthetic import SYNTHETIC
from soundini_lab.data import read_manifest
from tagger import teacher as tagger_teacher
from tagger.teacher import Teacher

SOURCES = Path(__file__).with_name("sources.csv")
MEL = MelConfig()
RATE = MEL.sample_rate
FULL_SCALE = np.iinfo(np.int16).max
OWN = "own"
"""Name in the cache of the labelled data folder, from which the joint space is trained too."""
SYNTHETIC_ORIGIN = "synthetic"
"""Name in the cache of the sounds of :mod:`soundini.media.synthetic.synthetic`, which users try first."""
SYNTHETIC_SEEDS = range(100, 106)
PATCH_COLUMNS = 42
"""Columns of the spectrogram in a patch of the teacher."""
PATCH_SAMPLES = PATCH_COLUMNS * MEL.hop_length
MAX_PATCHES = 20
MIN_SECONDS = 0.15
FOLDER_FILES = 250
"""Most files that are taken from one folder, except for the test."""
SUFFIXES = (".wav", ".mp3", ".ogg", ".oga", ".flac", ".m4a", ".opus", ".au", ".aif", ".aiff")


@dataclass(frozen=True)
class Repository:
    """A public repository.

    Args:
        repository: ``owner/name`` on GitHub.
        split: ``train``, ``dev`` or ``test``.
        skip: regular expression for paths that are left out, or empty.
        ear: ``yes`` if the second ear uses it too, or empty.
    """

    repository: str
    commit: str
    licence: str
    split: str
    skip: str = ""
    ear: str = ""


Wanted = Callable[[Repository, str], bool]
"""Says whether a path of a repository is read."""


def read_sources(path: Path = SOURCES) -> list[Repository]:
    """Read the list of sources."""
    with path.open(encoding="utf-8", newline="") as file:
        return [Repository(**row) for row in csv.DictReader(file)]


def cache_file(cache: Path, origin: str) -> Path:
    """Return the file in which the recordings of an origin are cached. Their samples are beside it, in a ``.npy``."""
    return cache / f"{origin.replace('/', '+')}.npz"


def files_of(
    source: Repository, clone: Path, wanted: Wanted | None = None
) -> Iterator[tuple[str, bytes]]:
    """Yield the path and the content of the sound files of a commit. Files that a partial clone lacks are left out."""
    git = ["git", "-C", str(clone)]
    listed = subprocess.run(
        [*git, "ls-tree", "-rz", source.commit], capture_output=True, check=False
    )
    if listed.returncode:
        raise MediaError(
            "{folder} lacks the commit {commit}; clone https://github.com/{name} there",
            folder=clone,
            commit=source.commit,
            name=source.repository,
        )
    entries = re.findall(r"blob (\w+)\t([^\0]+)", listed.stdout.decode(errors="replace"))
    taken = Counter[PurePosixPath]()
    for blob, path in sorted(dict(entries).items()):  # by hash: a random choice, without doubles
        if not path.lower().endswith(SUFFIXES) or (source.skip and re.search(source.skip, path)):
            continue
        if wanted and not wanted(source, path):
            continue
        taken[PurePosixPath(path).parent] += 1
        if source.split == "test" or taken[PurePosixPath(path).parent] <= FOLDER_FILES:
            read = subprocess.run(
                [*git, "cat-file", "blob", blob], capture_output=True, check=False
            )
            if not read.returncode:
                yield path, read.stdout


def own_files(folder: Path) -> Iterator[tuple[str, bytes]]:
    """Yield the path and the content of the sounds of a labelled data folder."""
    for row in read_manifest(folder / "sounds.csv"):
        yield row["path"], (folder / row["path"]).read_bytes()


def synthetic_files() -> Iterator[tuple[str, bytes]]:
    """Yield synthetic sounds, each in a folder that is named after its effect."""
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder) / "sound.wav"
        for (effect, make), seed in product(SYNTHETIC.items(), SYNTHETIC_SEEDS):
            write_wav(path, make(6.0, seed=seed))
            yield f"{effect}/{seed}.wav", path.read_bytes()


def decode(content: bytes) -> tuple[np.ndarray, np.ndarray] | None:
    """Decode the beginning of a file to mono with a peak of 1, at the tagger's rate and at the teacher's.

    Returns:
        None for a file that is damaged, silent or very short.
    """
    seconds = MAX_PATCHES * tagger_teacher.PATCH / tagger_teacher.RATE
    parts: list[np.ndarray] = []
    try:
        with av.open(io.BytesIO(content), "r", metadata_errors="ignore") as container:
            resampler = av.AudioResampler("flt", "mono", RATE, frame_size=RATE)
            for frame in container.decode(audio=0):
                frame.pts = None
                parts += [part.to_ndarray()[0] for part in resampler.resample(frame)]
                if len(parts) > seconds:
                    break
            parts += [part.to_ndarray()[0] for part in resampler.resample(None)]
    except (av.FFmpegError, IndexError, ValueError):
        pass  # what was read before the damage is used
    samples = np.concatenate([np.zeros(0, np.float32), *parts])[: int(seconds * RATE)]
    if len(samples) < MIN_SECONDS * RATE or not 1e-4 < np.abs(samples).max() < np.inf:
        return None
    samples /= np.abs(samples).max()
    return samples, resample(Sound(samples[None], RATE), tagger_teacher.RATE).samples[0]


def write_cache(files: Iterable[tuple[str, bytes]], teacher: Teacher, path: Path) -> int:
    """Cache the recordings of one origin, and return their number.

    Spectrograms are stored as decibels, and padded with silence to whole patches.
    """
    names, samples, decibels, scores, embeddings = [], [], [], [], []
    for name, content in files:
        decoded = decode(content)
        if decoded is None:
            continue
        score, embedding = teacher(decoded[1])
        columns = len(score) * PATCH_COLUMNS
        power = mel_spectrogram(decoded[0], MEL).T[:columns]
        power = np.pad(power, ((0, columns - len(power)), (0, 0)))
        names.append(name)
        samples.append(np.round(decoded[0] * FULL_SCALE).astype(np.int16))
        decibels.append((10 * np.log10(power + 1e-10)).astype(np.float16))
        scores.append(score)
        embeddings.append(embedding)
    if not names:
        return 0
    path.parent.mkdir(parents=True, exist_ok=True)
    np.save(path.with_suffix(".npy"), np.concatenate(samples))
    with PartialFile(path) as file:
        with file.partial.open("wb") as stream:
            np.savez(
                stream,
                names=names,
                seconds=[len(each) / RATE for each in samples],
                patches=[len(score) for score in scores],
                decibels=np.concatenate(decibels),
                scores=np.concatenate(scores),
                embeddings=np.concatenate(embeddings),
                classes=teacher.classes,
            )
        file.commit()
    return len(names)


def prepare(
    sources: Iterable[Repository],
    clones: Path,
    own: Path,
    teacher: Teacher,
    cache: Path,
    wanted: Wanted | None = None,
) -> Iterator[tuple[str, int]]:
    """Cache the origins that are not cached yet, and yield the name and the number of recordings of each.

    Args:
        clones: folder with a clone of each source in ``owner/name``.
        own: labelled data folder, with ``sounds.csv``.
    """
    origins = {OWN: own_files(own), SYNTHETIC_ORIGIN: synthetic_files()}
    origins |= {s.repository: files_of(s, clones / s.repository, wanted) for s in sources}
    for origin, files in origins.items():
        if not cache_file(cache, origin).exists():
            yield origin, write_cache(files, teacher, cache_file(cache, origin))
