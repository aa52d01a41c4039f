"""Measure the sound tagger on held-out recordings, beside YAMNet.

    python bench/hearing.py CACHE --own DATA WEIGHTS... [--split dev|test] [--errors] [--listener CLAP --clones CLONES]

CACHE, DATA and CLONES are those of `bench/train_tagger.py`. Choose between weights by the development split only.
Each recording is judged whole, by the effect with the largest mean of the shares that an edit gets.
Labels are those of ESC-50, or come from file names.
"""

from __future__ import annotations

import argparse
import tempfile
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import cycle
from pathlib import Path

import numpy as np
import torch
from tagger.data import KIND_CLASS, Clip, load_clips, own_name
from tagger.sources import (
    MEL,
    OWN,
    PATCH_COLUMNS,
    RATE,
    SOURCES,
    Repository,
    files_of,
    read_sources,
)

from soundini.config.recipe import SoundConfig
from soundini.editing.models import load_listener
from soundini.hearing.listener import NO_EFFECT
from soundini.hearing.table import SAMPLED, read_table
from soundini.hearing.tagger import Tagger
from soundini.media.sound import load_sound
from soundini.paper.joint.embedded import EmbeddedJointSpace
from soundini.soundtrack.hearing import hear
from soundini_lab.data import read_manifest
from soundini_lab.recordings import rains_throughout
from soundini_lab.report import markdown_table

TABLE = read_table()
KINDS = tuple(TABLE[name].effect for name in KIND_CLASS.values())
"""The eight kinds. Wind is `gust` in the table, and a joint space's `snow_wind` counts as that."""
NEW = (
    *("music", "fireworks", "siren", "shatter", "birds", "night"),
    *("applause", "smoke", "sparks", "quake", "gust", "impact"),
)
WATERY = {"Drip", "Pour", "Toilet flush", "Splash, splatter", "Boiling", "Whale vocalization"}
"""Classes that are sampled, but are not unrelated to water."""
VOICES = 4
"""Voices that are laid over each recording in turn. With one, the figure moves by eight points with the order of the files."""

Judge = Callable[[Clip], str]


def power_of(clip: Clip) -> np.ndarray:
    """Return the mel power without its padding, ``[n_mels, columns]``."""
    return clip.power(0, 1 + round(clip.seconds * RATE) // MEL.hop_length).T


def class_totals(tagger: Tagger, clip: Clip) -> np.ndarray:
    """Sum the shares of each class over a recording. As in an edit, loud moments count more."""
    tags = tagger.tag(power_of(clip))
    return tags.power**0.25 @ tagger.shares(tags)


def tagger_judge(path: Path) -> Judge:
    """Name effects by a tagger."""
    tagger = Tagger(path)
    names = sorted(set(tagger.effects))
    members = np.array(tagger.effects)[:, None] == names
    return lambda clip: names[(class_totals(tagger, clip) @ members).argmax()]


def joint_judge(folder: Path) -> Judge:
    """Name effects by the sound tower of a joint space."""
    joint = EmbeddedJointSpace.from_folder(folder)
    names = ["gust" if name == "snow_wind" else name for name in joint.sound_classes]
    return lambda clip: names[
        joint.step_shares(joint.listen(torch.from_numpy(power_of(clip)))).mean(0).argmax()
    ]


def listener_judge(name: str, own: Path, clones: Path, sources: Iterable[Repository]) -> Judge:
    """Name effects with CLAP. It reads the sound files, because the cache holds only spectrograms."""
    listener = load_listener("embedded", name)
    files = {
        (OWN, own_name(row)): (own / row["path"]).read_bytes()
        for row in read_manifest(own / "sounds.csv")
    }
    for source in sources:
        files |= {
            (source.repository, path): content
            for path, content in files_of(source, clones / source.repository)
        }

    def judge(clip: Clip) -> str:
        with tempfile.TemporaryDirectory() as folder:
            path = Path(folder) / "sound"
            path.write_bytes(files[clip.origin, clip.name])
            sound = load_sound(path)
        sound = replace(sound, samples=sound.samples[:, : round(clip.seconds * sound.sample_rate)])
        return next(iter(hear(sound, listener, SoundConfig(called="")).mean_heard))

    return judge


def teacher_judge(clip: Clip) -> str:
    """Name the effect of the class of the table that YAMNet scores highest, with louder patches counting more."""
    scores = np.sqrt(clip.levels) @ clip.scores
    scores[list(TABLE).index("Silence")] = 0
    return list(TABLE.values())[scores.argmax()].effect


def effects_of(clip: Clip) -> list[str]:
    """Return the effects that count as right. The first is the kind of the recording."""
    effects = [TABLE[name].effect for name in clip.labels]
    if effects == ["thunderstorm"] and rains_throughout(torch.from_numpy(power_of(clip))):
        effects.append("rain")
    return effects


def talked_over(clip: Clip, speech: Clip) -> Clip:
    """Add speech of the same mean power. The teacher's scores are not those of the mixture."""
    sound = clip.power()
    voice = np.resize(power_of(speech).T, sound.shape)
    mixed = (sound + voice * (sound.mean() / voice.mean())) / 2
    return replace(clip, decibels=10 * np.log10(mixed + 1e-10))


def with_clap(rain: Clip, thunder: Clip) -> Clip:
    """Repeat rain for 20 s, and add 4 s of thunder in the middle. Its loudest second is 6 dB above the rain."""
    sound = np.resize(power_of(rain).T, (20 * PATCH_COLUMNS, MEL.n_mels))
    first = max(0, int(thunder.levels.argmax()) - 1) * PATCH_COLUMNS
    clap = thunder.power(first, first + 4 * PATCH_COLUMNS) * 4 * sound.mean() / thunder.levels.max()
    sound[8 * PATCH_COLUMNS :][: len(clap)] += clap
    decibels = 10 * np.log10(sound / 5 + 1e-10)
    return replace(rain, seconds=len(sound) * MEL.hop_length / RATE, decibels=decibels)


class Figures:
    """Rows of a table with a column for each judge."""

    def __init__(self, judges: Mapping[str, Judge], clips: Sequence[Clip]) -> None:
        self.right = {clip: effects_of(clip) for clip in clips}
        self.taken = {name: {c: judge(c) for c in clips} for name, judge in judges.items()}

    def of(self, effects: Sequence[str]) -> list[Clip]:
        """Return the recordings of some kinds."""
        return [clip for clip, right in self.right.items() if right[0] in effects]

    def recognised(self, title: str, clips: Sequence[Clip]) -> list[str]:
        """Make a row with the share that is recognised, all kinds counting alike."""
        counts = Counter(self.right[clip][0] for clip in clips)
        weights = {clip: 1 / counts[self.right[clip][0]] / len(counts) for clip in clips}
        shares = [
            sum(weight for clip, weight in weights.items() if taken[clip] in self.right[clip])
            for taken in self.taken.values()
        ]
        return self._row(title, clips, shares)

    def false_alarms(self, title: str, clips: Sequence[Clip], effects: Sequence[str]) -> list[str]:
        """Make a row with the share that is taken for one of some effects."""
        counts = [sum(taken[clip] in effects for clip in clips) for taken in self.taken.values()]
        return self._row(title, clips, [count / max(1, len(clips)) for count in counts])

    def _row(self, title: str, clips: Sequence[Clip], shares: Sequence[float]) -> list[str]:
        figures = [f"{share:.3f}" if clips else "-" for share in shares]
        return [title, str(len(clips)), str(len({clip.source for clip in clips})), *figures]


def report(figures: Figures, mixed: Figures, storms: Figures) -> str:
    """Make the table of all figures."""
    new, kinds = figures.of(NEW), figures.of(KINDS)
    unrelated = [
        clip
        for clip in figures.of([SAMPLED])
        if set(figures.right[clip]) == {SAMPLED} and not WATERY & set(clip.labels)
    ]
    unmixed = ["-"] * (len(figures.taken) - len(mixed.taken))
    rows = [
        ["", "recordings", "origins", *figures.taken],
        figures.recognised("**new effects**", new),
        figures.recognised("of these, ESC-50", [c for c in new if "ESC-50" in c.origin]),
        figures.false_alarms("**unrelated sounds that get one of the eight**", unrelated, KINDS),
        figures.false_alarms("unrelated sounds that get a new effect", unrelated, NEW),
        figures.false_alarms("unrelated sounds that get nothing", unrelated, [NO_EFFECT]),
        figures.recognised("**the eight kinds**", kinds),
        figures.recognised("of these, the labelled folder", [c for c in kinds if c.origin == OWN]),
        figures.recognised("of these, other origins", [c for c in kinds if c.origin != OWN]),
        [*mixed.recognised("the eight kinds under speech", mixed.of(KINDS)), *unmixed],
        [*storms.recognised("rain with a clap of thunder", list(storms.right)), *unmixed],
        figures.recognised("**speech**", figures.of([NO_EFFECT])),
        *(figures.recognised(name, figures.of([name])) for name in dict.fromkeys(NEW + KINDS)),
    ]
    return markdown_table(rows)


def errors(figures: Figures, path: Path) -> Iterator[str]:
    """List the recordings that a tagger gets wrong, and count the classes to which each of the eight kinds is lost."""
    tagger = Tagger(path)
    lost = {kind: Counter[str]() for kind in KINDS}
    for clip, taken in figures.taken[str(path)].items():
        if taken not in figures.right[clip]:
            totals = class_totals(tagger, clip) * (np.array(tagger.effects) == taken)
            kind, name = figures.right[clip][0], tagger.classes[totals.argmax()]
            yield f"{clip.origin} {clip.name}: {kind} is taken for {taken} ({name})"
            if kind in lost:
                lost[kind][name] += 1
    for kind, counts in lost.items():
        if counts:
            yield f"{kind} is lost to: " + "; ".join(f"{c} {n}" for c, n in counts.most_common())


def main() -> None:
    """Print the table."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawTextHelpFormatter
    )
    parser.add_argument("cache", type=Path)
    parser.add_argument("weights", type=Path, nargs="+")
    parser.add_argument("--own", type=Path, required=True)
    parser.add_argument("--sources", type=Path, default=SOURCES)
    parser.add_argument("--split", choices=("dev", "test"), default="dev")
    parser.add_argument("--joint", type=Path, nargs="*", default=[], help="joint spaces to compare")
    parser.add_argument("--errors", action="store_true", help="list those of the last weights")
    parser.add_argument("--listener", help="a CLAP to compare, as for soundini hear")
    parser.add_argument(
        "--clones", type=Path, default=Path(), help="folder of the sources, for --listener"
    )
    args = parser.parse_args()
    clips = load_clips(args.cache, read_sources(args.sources), args.own, list(TABLE))
    clips = [clip for clip in clips if clip.split == args.split and clip.labels]
    judges = {str(path): tagger_judge(path) for path in args.weights}
    judges |= {str(folder): joint_judge(folder) for folder in args.joint}
    others: dict[str, Judge] = {"YAMNet": teacher_judge}
    if args.listener:
        origins = {clip.origin for clip in clips}
        sources = [each for each in read_sources(args.sources) if each.repository in origins]
        others[args.listener] = listener_judge(args.listener, args.own, args.clones, sources)
    figures = Figures(judges | others, clips)
    speech = figures.of([NO_EFFECT])
    kinds = figures.of(KINDS) if speech else []
    mixtures = {
        talked_over(clip, speech[(i + turn * len(speech) // VOICES) % len(speech)]): clip
        for i, clip in enumerate(kinds)
        for turn in range(VOICES)
    }
    mixed = Figures(judges, list(mixtures))
    mixed.right = {mixture: figures.right[clip] for mixture, clip in mixtures.items()}
    claps = [clip for clip, right in figures.right.items() if right == ["thunderstorm"]]
    rains = [clip for clip, right in figures.right.items() if right == ["rain"]]
    storms = Figures(judges, list(map(with_clap, rains, cycle(claps))))
    storms.right = {clip: ["thunderstorm"] for clip in storms.right}
    print(report(figures, mixed, storms))
    if args.errors:
        print(*errors(figures, args.weights[-1]), sep="\n")


if __name__ == "__main__":
    main()
