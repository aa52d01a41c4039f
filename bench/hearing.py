"""Measure the sound tagger and its second ear on held-out recordings, beside YAMNet.

    python bench/hearing.py CACHE [WEIGHTS...] --own DATA [--ear [HEAD]] [--split dev|test] [--errors] [--listener CLAP]

CACHE and DATA are those of `bench/train_tagger.py`, or with `--ear` those of `bench/train_ear.py`. WEIGHTS and HEAD are the
package's by default. Choose between weights by the development split only.
Each recording is judged whole, by the effect with the largest mean of the shares that an edit gets.
Labels are those of ESC-50, or come from file names.
"""

from __future__ import annotations

import argparse
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import cycle, product
from pathlib import Path

import numpy as np
import torch
from tagger.data import Clip, load_clips
from tagger.sources import FULL_SCALE, MEL, OWN, PATCH_SAMPLES, RATE, SOURCES, read_sources

from soundini.config.sound import SoundConfig
from soundini.editing.models import load_listener
from soundini.hearing.listener import NO_EFFECT
from soundini.hearing.mel import mel_spectrogram
from soundini.hearing.second_ear import HEAD_FILE, KINDS, SecondEar
from soundini.hearing.table import SAMPLED, read_table
from soundini.hearing.tagger import TAGGER_FILE, Tagger
from soundini.hearing.whisper import WhisperEncoder
from soundini.media.sound import Sound
from soundini.models.store import WHISPER, ready_weights
from soundini.paper.joint.embedded import EmbeddedJointSpace
from soundini.soundtrack.hearing import hear
from soundini_lab.field import as_by_phone, mixed, normalised
from soundini_lab.report import markdown_table

TABLE = read_table()
NEW = (
    *("music", "fireworks", "siren", "shatter", "birds", "night"),
    *("applause", "smoke", "sparks", "quake", "gust", "impact"),
)
WATERY = {"Drip", "Pour", "Toilet flush", "Splash, splatter", "Boiling", "Whale vocalization"}
"""Classes that are sampled, but are not unrelated to water."""
VOICES = 4
"""Voices that are laid over each recording in turn. With one, the figure moves by eight points with the order of the files."""

Judge = Callable[[Clip], str]


def class_totals(tagger: Tagger, clip: Clip) -> np.ndarray:
    """Sum the shares of each class over a recording. As in an edit, loud moments count more."""
    tags = tagger.tag_waveform(clip.waveform())
    return tags.power**0.25 @ tagger.shares(tags)


def tagger_judge(tagger: Tagger) -> Judge:
    """Name effects by a tagger."""
    names = sorted(set(tagger.effects))
    members = np.array(tagger.effects)[:, None] == names
    return lambda clip: names[(class_totals(tagger, clip) @ members).argmax()]


def joint_judge(folder: Path) -> Judge:
    """Name effects by the sound tower of a joint space."""
    joint = EmbeddedJointSpace.from_folder(folder)
    names = ["gust" if name == "snow_wind" else name for name in joint.sound_classes]

    def judge(clip: Clip) -> str:
        power = torch.from_numpy(mel_spectrogram(clip.waveform(), MEL))
        return names[joint.step_shares(joint.listen(power)).mean(0).argmax()]

    return judge


def listener_judge(name: str) -> Judge:
    """Name effects with CLAP."""
    listener = load_listener("embedded", name)

    def judge(clip: Clip) -> str:
        track = hear(Sound(clip.waveform()[None], RATE), listener, SoundConfig(called=""))
        return next(iter(track.mean_predicted))

    return judge


def teacher_judge(clip: Clip) -> str:
    """Name the effect of the class of the table that YAMNet scores highest, with louder patches counting more."""
    scores = np.sqrt(clip.levels) @ clip.scores
    scores[list(TABLE).index("Silence")] = 0
    return list(TABLE.values())[scores.argmax()].effect


def with_waveform(clip: Clip, waveform: np.ndarray) -> Clip:
    """Replace the samples of a recording. What is right for it stays, and so do the teacher's scores."""
    return replace(clip, samples=np.round(FULL_SCALE * normalised(waveform)).astype(np.int16))


def talked_over(clips: Sequence[Clip], speech: Sequence[Clip], voices: int) -> Iterator[Clip]:
    """Add speech of the same mean power to each recording, once with each of several voices."""
    for (number, clip), turn in product(enumerate(clips), range(voices if speech else 0)):
        voice = speech[(number + turn * len(speech) // voices) % len(speech)]
        yield with_waveform(clip, mixed(clip.waveform(), voice.waveform(), 0))


def with_clap(rain: Clip, thunder: Clip) -> Clip:
    """Repeat rain for 20 s, and add 4 s of thunder in the middle. Its loudest second is 6 dB above the rain."""
    sound = np.resize(rain.waveform(), 20 * PATCH_SAMPLES)
    first = max(0, int(thunder.levels.argmax()) - 1) * PATCH_SAMPLES
    gain = np.sqrt(4 * rain.levels.mean() / thunder.levels.max())
    clap = gain * thunder.waveform(first, first + 4 * PATCH_SAMPLES)
    sound[8 * PATCH_SAMPLES :][: len(clap)] += clap
    return with_waveform(rain, sound)


class Figures:
    """Rows of a table with a column for each judge."""

    def __init__(self, judges: Mapping[str, Judge], clips: Sequence[Clip]) -> None:
        self.right = {clip: clip.effects for clip in clips}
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


def report(figures: Figures, spoken: Figures, rough: Figures, storms: Figures) -> str:
    """Make the table of all figures."""
    new, kinds = figures.of(NEW), figures.of(KINDS)
    unrelated = [
        clip
        for clip in figures.of([SAMPLED])
        if set(figures.right[clip]) == {SAMPLED} and not WATERY & set(clip.labels)
    ]
    unmixed = ["-"] * (len(figures.taken) - len(spoken.taken))
    rows = [
        ["", "recordings", "origins", *figures.taken],
        figures.recognised("**new effects**", new),
        figures.recognised("of these, ESC-50", [c for c in new if c.is_of_esc]),
        figures.false_alarms("**unrelated sounds that get one of the eight**", unrelated, KINDS),
        figures.false_alarms("of these, ESC-50", [c for c in unrelated if c.is_of_esc], KINDS),
        figures.false_alarms("unrelated sounds that get a new effect", unrelated, NEW),
        figures.false_alarms("unrelated sounds that get nothing", unrelated, [NO_EFFECT]),
        figures.recognised("**the eight kinds**", kinds),
        figures.recognised("of these, the labelled folder", [c for c in kinds if c.origin == OWN]),
        figures.recognised("of these, other origins", [c for c in kinds if c.origin != OWN]),
        figures.recognised("of these, ESC-50", [c for c in kinds if c.is_of_esc]),
        figures.recognised("of these, all but ESC-50", [c for c in kinds if not c.is_of_esc]),
        [*spoken.recognised("the eight kinds under speech", spoken.of(KINDS)), *unmixed],
        [*rough.recognised("the eight kinds with a phone's faults", rough.of(KINDS)), *unmixed],
        [*storms.recognised("rain with a clap of thunder", list(storms.right)), *unmixed],
        figures.recognised("**speech**", figures.of([NO_EFFECT])),
        *(figures.recognised(name, figures.of([name])) for name in dict.fromkeys(NEW + KINDS)),
    ]
    return markdown_table(rows)


def errors(figures: Figures, column: str, tagger: Tagger) -> Iterator[str]:
    """List the recordings that a tagger gets wrong, and count the classes to which each of the eight kinds is lost."""
    lost = {kind: Counter[str]() for kind in KINDS}
    for clip, taken in figures.taken[column].items():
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
    parser.add_argument("weights", type=Path, nargs="*")
    parser.add_argument("--own", type=Path, required=True)
    parser.add_argument("--sources", type=Path, default=SOURCES)
    parser.add_argument("--split", choices=("dev", "test"), default="dev")
    parser.add_argument("--joint", type=Path, nargs="*", default=[], help="joint spaces to compare")
    parser.add_argument("--errors", action="store_true", help="list those of the last weights")
    parser.add_argument("--listener", help="a CLAP to compare, as for soundini hear")
    parser.add_argument("--ear", type=Path, nargs="?", const=HEAD_FILE, help="add the second ear")
    parser.add_argument("--voices", type=int, default=VOICES, help="for each recording")
    args = parser.parse_args()
    sources = [source for source in read_sources(args.sources) if source.ear or not args.ear]
    clips = load_clips(args.cache, sources, args.own, list(TABLE))
    clips = [clip for clip in clips if clip.split == args.split and clip.labels]
    taggers = {str(path): Tagger(path) for path in args.weights} or {"tagger": Tagger(TAGGER_FILE)}
    if args.ear:
        taggers["second ear"] = SecondEar(WhisperEncoder(ready_weights(WHISPER)), args.ear)
    judges = {name: tagger_judge(tagger) for name, tagger in taggers.items()}
    judges |= {str(folder): joint_judge(folder) for folder in args.joint}
    others: dict[str, Judge] = {"YAMNet": teacher_judge}
    if args.listener:
        others[args.listener] = listener_judge(args.listener)
    figures = Figures(judges | others, clips)
    kinds, rng = figures.of(KINDS), np.random.default_rng(0)
    spoken = Figures(judges, list(talked_over(kinds, figures.of([NO_EFFECT]), args.voices)))
    rough = Figures(judges, [with_waveform(c, as_by_phone(c.waveform(), rng)) for c in kinds])
    claps = [clip for clip, right in figures.right.items() if right == ["thunderstorm"]]
    rains = [clip for clip, right in figures.right.items() if right == ["rain"]]
    storms = Figures(judges, list(map(with_clap, rains, cycle(claps))))
    storms.right = {clip: ["thunderstorm"] for clip in storms.right}
    print(report(figures, spoken, rough, storms))
    if args.errors:
        print(*errors(figures, *taggers.popitem()), sep="\n")


if __name__ == "__main__":
    main()
