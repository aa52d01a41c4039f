"""A user study: write a page with anonymous pairs of edits from a benchmark, and count the votes that viewers saved.

A *variant* is one of the methods or settings that the benchmark compares. Only the *key* file tells which edit is which.
"""

import glob
import json
from collections.abc import Iterable, Mapping
from contextlib import suppress
from itertools import product
from pathlib import Path
from typing import Literal, NamedTuple

import numpy as np
from pydantic import TypeAdapter, ValidationError

from soundini import __version__
from soundini.base.files import write_atomically
from soundini.base.settings_files import read_json
from soundini.config.section import Section
from soundini.editing.request.paths import sidecar_path
from soundini.errors import ConfigError
from soundini_lab.metrics import bootstrap_interval
from soundini_lab.report import data_url, render
from soundini_lab.suite import EDITED_FILE, HASH_LENGTH, Suite, plan_jobs

QUESTIONS = {
    "coherence": "Which moves more naturally, without flicker?",
    "quality": "Which looks better?",
    "sound": "Which suits its sound better?",
}
"""The questions about each pair. They correspond to the paper's claims about its method."""

Edits = Mapping[tuple[str, str], Mapping[str, Path]]
"""The edited files of each clip and sound, by variant."""


class Pair(Section):
    """Two edits of one clip and sound, named by their variants ``a`` and ``b``."""

    clip: str
    sound: str
    a: str
    b: str


class Vote(Section):
    """A viewer's answer to a question about a pair."""

    pair: str
    question: str
    choice: Literal["a", "b", "none"]


class Answers(Section):
    """The file that the page saves for a viewer."""

    viewer: str
    """Random identifier of the viewer."""
    votes: list[Vote]


class Preference(NamedTuple):
    """The fraction of votes for one variant against another, with its 95 % confidence interval.

    "No difference" counts as half a vote.
    """

    question: str
    variant: str
    other: str
    share: float
    low: float
    high: float
    votes: int


def key_path(page: Path) -> Path:
    """Return the path of the key: ``study.html`` -> ``study.key.json``."""
    return page.with_suffix(".key.json")


def find_edits(suite: Suite, folder: Path, run: Path) -> Edits:
    """Find the edits of a benchmark's run, even if another soundini release made them.

    Such a release can have other defaults, which change the hashes in the names of the folders, and settings that this one
    refuses. So its edits are found by their names alone.
    """
    refusal = None
    try:
        jobs = plan_jobs(suite, folder, run)
    except ConfigError as error:
        jobs, refusal = [], error
    planned = {(job.clip.name, job.sound, job.variant): job.request.output for job in jobs}
    swept = [] if suite.sweep is None else map(suite.sweep.name_of, suite.sweep.values)
    variants = [*suite.variants, *swept] if refusal else suite.compared
    edits: dict[tuple[str, str], dict[str, Path]] = {}
    for names in product((clip.name for clip in suite.clips), suite.sounds, variants):
        clip, sound, variant = names
        path = planned.get(names)
        if path is None or not path.exists():
            path = _of_another_release(run, "-".join(names))
        if path is not None:
            edits.setdefault((clip, sound), {})[variant] = path
        elif refusal is None:
            raise ConfigError(
                "{name} is not done; run soundini benchmark first",
                name=f"{clip} by {sound}, {variant}",
            )
        elif variant in suite.variants:  # a point of the sweep that equals a variant has no folder
            raise refusal
    return edits


def _of_another_release(run: Path, name: str) -> Path | None:
    """Return the newest edit that another release made for a job."""
    candidates = run.glob(f"{glob.escape(name)}-{'?' * HASH_LENGTH}/{EDITED_FILE}")
    for path in sorted(candidates, key=lambda path: path.stat().st_mtime, reverse=True):
        with suppress(OSError, ValueError, KeyError, TypeError):
            if read_json(sidecar_path(path))["versions"]["soundini"] != __version__:
                return path
    return None


def write_study(edits: Edits, page: Path, seed: int = 0) -> int:
    """Write a page that compares the first variant with the others.

    Only the key file has the names of the variants. The order of the pairs and of their variants is random, and the page
    shuffles both again for every viewer.

    Returns:
        The number of pairs.
    """
    rng = np.random.default_rng(seed)
    pairs: list[tuple[Pair, dict[str, str]]] = []
    for (clip, sound), files in edits.items():
        first, *others = files
        for other in others:
            a, b = (first, other) if rng.random() < 0.5 else (other, first)
            videos = {"id": rng.bytes(4).hex()}
            videos |= {"a": data_url("video/mp4", files[a]), "b": data_url("video/mp4", files[b])}
            pairs.append((Pair(clip=clip, sound=sound, a=a, b=b), videos))
    if not pairs:
        raise ConfigError("there is nothing to compare: the suite has a single variant")
    order = rng.permutation(len(pairs))
    key = {pairs[k][1]["id"]: pairs[k][0].model_dump() for k in order}
    text = render(
        "study.html", questions=QUESTIONS, pairs=[pairs[k][1] for k in order], name=next(iter(key))
    )
    write_atomically(key_path(page), json.dumps(key, indent=1) + "\n")
    write_atomically(page, text)
    return len(pairs)


def read_key(path: Path) -> dict[str, Pair]:
    """Read the pairs of a study by their identifiers."""
    return _read(path, TypeAdapter(dict[str, Pair]), "the key of a study")


def read_answers(path: Path, pairs: Mapping[str, Pair]) -> Answers:
    """Read the file that a viewer saved, and refuse one about other pairs."""
    answers = _read(path, TypeAdapter(Answers), "votes")
    if any(vote.pair not in pairs or vote.question not in QUESTIONS for vote in answers.votes):
        raise ConfigError(
            "{file}: its votes belong to another study; name the key of that study", file=path
        )
    return answers


def tally(pairs: Mapping[str, Pair], votes: Iterable[Vote]) -> list[Preference]:
    """Count the votes for each question and each two variants."""
    points: dict[tuple[str, str, str], list[float]] = {}
    for vote in votes:
        pair = pairs[vote.pair]
        first, second = sorted((pair.a, pair.b))
        for_first = {"none": 0.5, "a": float(pair.a == first), "b": float(pair.b == first)}
        points.setdefault((vote.question, first, second), []).append(for_first[vote.choice])
    return [
        Preference(*names, float(np.mean(values)), *bootstrap_interval(values), len(values))
        for names, values in sorted(points.items())
    ]


def _read[T](path: Path, adapter: TypeAdapter[T], what: str) -> T:
    try:
        return adapter.validate_json(path.read_bytes())
    except OSError as error:
        raise ConfigError(
            "cannot read {file}: {why}; name another file", file=path, why=error.strerror
        ) from None
    except ValidationError:
        raise ConfigError(
            "{file} does not contain {what}; name a file that the study wrote", file=path, what=what
        ) from None
