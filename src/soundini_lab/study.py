"""Compare variants in a study: write a page with anonymous pairs of edits, and count its votes."""

import glob
import json
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from itertools import product
from pathlib import Path
from typing import Any, Literal, NamedTuple

import numpy as np
from pydantic import TypeAdapter, ValidationError

from soundini import __version__
from soundini.base.files import write_whole
from soundini.base.settings_files import read_json
from soundini.config.section import Section
from soundini.editing.request.paths import sidecar_path
from soundini.errors import ConfigError, Message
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
    """Find the edits of a benchmark's run, also if another release made them.

    Such a release can have other defaults, which change the hashes in the names of the folders, and settings that this one
    refuses. So its edits are found by their names alone.
    """
    refusal = None
    try:
        jobs = plan_jobs(suite, folder, run)
    except ConfigError as error:
        jobs, refusal = [], error
    own = {(job.clip.name, job.sound, job.variant): job.request.output for job in jobs}
    swept = [] if suite.sweep is None else map(suite.sweep.name_of, suite.sweep.values)
    variants = [*suite.variants, *swept] if refusal else suite.compared
    edits: dict[tuple[str, str], dict[str, Path]] = {}
    for names in product((clip.name for clip in suite.clips), suite.sounds, variants):
        clip, sound, variant = names
        is_own = names in own and own[names].exists()
        if path := own[names] if is_own else _of_another_release(run, "-".join(names)):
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
            one, two = (first, other) if rng.random() < 0.5 else (other, first)
            shown = {"id": rng.bytes(4).hex()}
            shown |= {k: data_url("video/mp4", files[v]) for k, v in (("a", one), ("b", two))}
            pairs.append((Pair(clip=clip, sound=sound, a=one, b=two), shown))
    if not pairs:
        raise ConfigError("there is nothing to compare: the suite has a single variant")
    order = rng.permutation(len(pairs))
    key = {pairs[k][1]["id"]: pairs[k][0].model_dump() for k in order}
    text = render(
        "study.html", questions=QUESTIONS, pairs=[pairs[k][1] for k in order], name=next(iter(key))
    )
    write_whole(key_path(page), json.dumps(key, indent=1) + "\n")
    write_whole(page, text)
    return len(pairs)


def read_votes(paths: Iterable[Path]) -> tuple[dict[Path, list[Vote]], list[Message]]:
    """Read the files that viewers saved.

    A second file of the same viewer is ignored.

    Returns:
        The votes by file, and a warning for each file that was ignored.
    """
    votes: dict[Path, list[Vote]] = {}
    file_of: dict[str, Path] = {}
    warnings = []
    for path in paths:
        answers = _read(path, TypeAdapter(Answers), "votes")
        viewer = answers.viewer
        if viewer in file_of:
            warnings.append(
                Message(
                    "{file}: ignored, because it has the same votes as {other}",
                    {"file": path, "other": file_of[viewer]},
                )
            )
            continue
        file_of[viewer] = path
        votes[path] = answers.votes
    return votes, warnings


def tally(key: Path, votes: Mapping[Path, Sequence[Vote]]) -> list[Preference]:
    pairs = _read(key, TypeAdapter(dict[str, Pair]), "the key of a study")
    values: dict[tuple[str, str, str], list[float]] = {}
    for path, viewer_votes in votes.items():
        for vote in viewer_votes:
            if vote.pair not in pairs or vote.question not in QUESTIONS:
                raise ConfigError(
                    "{file}: its votes belong to another study; name the key of that study",
                    file=path,
                )
            pair = pairs[vote.pair]
            one, two = sorted((pair.a, pair.b))
            value = {"none": 0.5, "a": float(pair.a == one), "b": float(pair.b == one)}
            values.setdefault((vote.question, one, two), []).append(value[vote.choice])
    return [
        Preference(*names, float(np.mean(chosen)), *bootstrap_interval(chosen), len(chosen))
        for names, chosen in sorted(values.items())
    ]


def _read(path: Path, adapter: TypeAdapter[Any], what: str) -> Any:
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
