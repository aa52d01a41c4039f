"""Measure how well the embedded models recognise recordings of origins that were held out of the training.

    python bench/hearing.py DATA [--all] [--speech FOLDER] [-o build/hearing.md]

Each recording is judged whole, by the mean over its moments, as `soundini hear` prints it. With a folder of speech (WAV files),
speech is judged alone, and laid over the recordings at the same power. Writes the page and a reliability diagram.
"""

from __future__ import annotations

import argparse
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path

import numpy as np
import torch
from torch import Tensor

from soundini.hearing.listener import NO_EFFECT
from soundini.hearing.pooling import STRIDE
from soundini.joint.embedded import EmbeddedJointSpace
from soundini.joint.spectrogram import mel_power
from soundini.lab.data import CLASSES
from soundini.lab.metrics import Confusion
from soundini.lab.recordings import Recording, coloured_noise, load_recordings
from soundini.lab.report import markdown_table
from soundini.media.sound import load_sound, resample
from soundini.packs.config import embedded_folder

SURE = 0.6
"""Share from which an effect that is heard in a recording without one counts as a false alarm."""
ORDER = [sorted(CLASSES).index(name) for name in CLASSES]
TURNS = (("fire", "rain"), ("rain", "fire"), ("sea", "fire"), ("thunderstorm", "underwater"))
MIXTURES = (("rain", "thunderstorm"), ("fire", "snow_wind"), ("fire", "rain"))
NOISES = {"white": 0.0, "pink": 3.0, "brown": 6.0}
"""Steady noise by colour: decibels by which its power falls an octave."""
PAIRS = 12
"""Turns and mixtures of each pair of classes, by held-out recordings."""
LEVEL = 100.0
"""Mean mel power of such recordings: that of a steady sound at a peak of 1."""
COLUMNS = 216
"""Columns of each half of a turn: 5.0 s."""
LIMITS = """\
- The held-out recordings are few: one more or less moves the mean by up to two points. Seven of the recordings of wind
  come from one collection: a low rumble that is taken for thunder, and palm trees that are taken for rain.
- Labels are names of files, corrected where they are known to be wrong (`soundini.lab.recordings`). The remaining errors
  are mostly sounds that two names fit: waterfalls and heavy rain, wind in trees, distant thunder and a rumble under water."""


@dataclass(frozen=True, eq=False)
class Heard:
    """Results for recordings of origins that were held out of the training.

    Args:
        kinds: class of each recording; if it has two, the one that its label names.
        also: its second class, or -1.
        shares: probability of each class.
        turns: seconds by which every turn was heard early (negative) or late; NaN where none was heard.
        mixtures: whether both classes of each mixture were the two likeliest.
        noises: probability of "none" of noise of each colour.
        speech: probability of "none" of each recording of speech.
        through_speech: whether each recording is recognised under speech of the same power, by class.

    Shape:
        ``kinds``, ``also``: ``[N]``; ``shares``: ``[N, classes]``.
    """

    kinds: Tensor
    also: Tensor
    shares: Tensor
    turns: dict[tuple[str, str], list[float]]
    mixtures: dict[tuple[str, str], list[bool]]
    noises: dict[str, list[float]]
    speech: list[float]
    through_speech: dict[str, list[bool]]

    @property
    def taken(self) -> Tensor:
        """The likeliest class of each, ``[N]``; where that is its second class, its first, as both are right."""
        likeliest = self.shares.argmax(1)
        return torch.where(likeliest == self.also, self.kinds, likeliest)

    def right(self, taken: Tensor, kind: int) -> float:
        """The share of the recordings of a class that are taken for it, ``taken`` being ``[N]``."""
        return float((taken[self.kinds == kind] == kind).float().mean())


def hear_held_out(
    joint: EmbeddedJointSpace, recordings: Sequence[Recording], speech: Sequence[Tensor]
) -> Heard:
    """Classify held-out recordings, alone and in pairs.

    Args:
        speech: mel power of recordings of speech, ``[n_mels, columns]`` each.
    """
    shares = torch.stack([shares_of(joint, recording.power) for recording in recordings])
    rng = np.random.default_rng(0)
    turns = {
        pair: [turn_of(joint, one, two, pair) for one, two in pairs(recordings, pair, rng)]
        for pair in TURNS
    }
    mixtures = {
        pair: [both(joint, one, two, pair) for one, two in pairs(recordings, pair, rng)]
        for pair in MIXTURES
    }
    noises = {
        name: [none_of_noise(joint, fall_db, rng) for _ in range(PAIRS)]
        for name, fall_db in NOISES.items()
    }
    kinds = torch.tensor([r.kind for r in recordings])
    also = torch.tensor([-1 if r.second_kind is None else r.second_kind for r in recordings])
    alone = [float(shares_of(joint, power)[CLASSES.index(NO_EFFECT)]) for power in speech]
    effects = [r for r in recordings if CLASSES[r.kind] != NO_EFFECT] if speech else []
    through: dict[str, list[bool]] = {}
    for number, recording in enumerate(effects):
        taken = int(
            shares_of(joint, talked_over(recording.power, speech[number % len(speech)])).argmax()
        )
        through.setdefault(CLASSES[recording.kind], []).append(
            taken in (recording.kind, recording.second_kind)
        )
    return Heard(kinds, also, shares, turns, mixtures, noises, alone, through)


def step_shares(joint: EmbeddedJointSpace, power: Tensor) -> Tensor:
    """Compute the probability of each class at every step, in the order of ``CLASSES``."""
    return torch.from_numpy(joint.listener.step_shares(joint.listen(power))[:, ORDER])


def shares_of(joint: EmbeddedJointSpace, power: Tensor) -> Tensor:
    """Compute the probability of each class for a whole sound, in the order of ``CLASSES``."""
    return step_shares(joint, power).mean(0)


def talked_over(power: Tensor, speech: Tensor) -> Tensor:
    """Mix a sound with speech of the same mean power, over their common length."""
    columns = min(power.shape[1], speech.shape[1])
    sound, voice = power[:, :columns], speech[:, :columns]
    return sound + voice * (sound.mean() / voice.mean())


def load_speech(folder: Path | None, joint: EmbeddedJointSpace) -> list[Tensor]:
    """Load the mel power of every WAV file in a folder."""
    found = []
    for path in sorted(folder.glob("*.wav")) if folder else []:
        sound = resample(load_sound(path).mono(), joint.sample_rate)
        samples = sound.samples[0] / max(sound.peak, 1e-6)
        found.append(mel_power(torch.from_numpy(samples), joint.mel))
    return found


def pairs(
    recordings: Sequence[Recording], names: tuple[str, str], rng: np.random.Generator
) -> list[tuple[Tensor, Tensor]]:
    """Mel power of some recordings of two classes, five seconds of each at one level."""
    pools = [
        [
            r.power
            for r in recordings
            if r.kind == CLASSES.index(name)
            and r.second_kind is None
            and r.power.shape[1] > COLUMNS
        ]
        for name in names
    ]
    found = []
    for _ in range(PAIRS if all(pools) else 0):
        one, two = (pool[rng.integers(len(pool))][:, :COLUMNS] for pool in pools)
        found.append((LEVEL * one / one.mean(), LEVEL * two / two.mean()))
    return found


def turn_of(joint: EmbeddedJointSpace, one: Tensor, two: Tensor, names: tuple[str, str]) -> float:
    """Seconds by which the turn is heard late; NaN where either half is heard as more of the other class, or turns twice."""
    first, second = (CLASSES.index(name) for name in names)
    shares = step_shares(joint, torch.cat([one, two], 1))
    later = shares[:, second] > shares[:, first]
    changes = [i for i, (a, b) in enumerate(pairwise(later.tolist()), 1) if a != b]
    if later[0] or not later[-1] or len(changes) != 1:
        return float("nan")
    return (changes[0] - COLUMNS // STRIDE) * joint.listener.step_seconds


def both(joint: EmbeddedJointSpace, one: Tensor, two: Tensor, names: tuple[str, str]) -> bool:
    """Whether the two classes of a mixture at one level are the likeliest."""
    shares = shares_of(joint, (one + two) / 2)
    return set(shares.topk(2).indices.tolist()) == {CLASSES.index(name) for name in names}


def none_of_noise(joint: EmbeddedJointSpace, fall_db: float, rng: np.random.Generator) -> float:
    """Probability of "none" in five seconds of steady noise."""
    rate = joint.sample_rate
    samples = torch.from_numpy(coloured_noise(5 * rate, rate, fall_db, rng)).float()
    shares = shares_of(joint, mel_power(samples, joint.mel))
    return float(shares[CLASSES.index(NO_EFFECT)])


def report(heard: Heard, groups: int) -> str:
    effects = [k for k, name in enumerate(CLASSES) if name != NO_EFFECT]
    right = {k: heard.right(heard.taken, k) for k in effects}
    balanced = float(np.mean(list(right.values())))
    first_only = float(np.mean([heard.right(heard.shares.argmax(1), k) for k in effects]))
    double = int((heard.also >= 0).sum())
    worst = min(effects, key=right.__getitem__)
    others = heard.shares[heard.kinds == CLASSES.index(NO_EFFECT)][:, effects].amax(1)
    alarms = float((others > SURE).float().mean())
    rows, error = reliability(heard)
    marks = {True: "met", False: "**missed**"}
    lines = [
        "# Hearing",
        f"Written by `bench/hearing.py`: {len(heard.kinds)} recordings of {groups} origins that the sound tower was not "
        f"trained on, each judged whole. The rows of the first table are the true classes. {double} recordings hold two, and "
        "either counts as right.",
        confusion_table(heard),
        "## Targets",
        "| | wanted | found | |\n|---|---:|---:|---|\n"
        f"| right, the eight effects counting alike | 85% | {balanced:.1%} | {marks[balanced >= 0.85]} |\n"
        f"| right, the worst of them ({CLASSES[worst]}) | 70% | {right[worst]:.1%} | {marks[right[worst] >= 0.7]} |\n"
        f"| without an effect, taken for one with more than {SURE:.0%} | at most 5% | {alarms:.1%} | {marks[alarms <= 0.05]} |",
        f"If only the first class of the {double} counts, it is {first_only:.1%} in place of {balanced:.1%}.",
        "## Calibration",
        "Recordings by the printed probability of the likeliest class, and the share of them that are of that class:",
        "| probability | recordings | mean | right |\n|---|---:|---:|---:|\n"
        + "\n".join(f"| {a:.0%} to {b:.0%} | {n} | {p:.0%} | {r:.0%} |" for a, b, n, p, r in rows),
        f"The mean distance of the two, weighted by recordings (expected calibration error), is {error:.1%}.",
        "![Reliability diagram](images/hearing_reliability.webp)",
        "## Turns",
        "Five seconds of one held-out recording, then five of another. A turn counts as heard if each half is "
        "heard more as its own class than as the other, with one change between them.",
        "| | turns | heard | within 0.5 s, of those heard | median distance |\n|---|---:|---:|---:|---:|\n"
        + "\n".join(_turn_row(pair, found) for pair, found in heard.turns.items()),
        "## Mixtures",
        "Two held-out recordings at the same level, mixed: how often their two classes are the two likeliest.",
        "| | mixtures | both named |\n|---|---:|---:|\n"
        + "\n".join(
            f"| {one} with {two} | {len(found)} | {np.mean(found):.0%} |"
            for (one, two), found in heard.mixtures.items()
        ),
        "## Noise",
        "Five seconds of steady noise, which is not an effect, and the probability of `none`.",
        "| | noises | `none`, mean | `none`, least |\n|---|---:|---:|---:|\n"
        + "\n".join(
            f"| {name} | {len(found)} | {np.mean(found):.0%} | {min(found):.0%} |"
            for name, found in heard.noises.items()
        ),
        *speech_section(heard),
        "## Limits",
        LIMITS,
    ]
    return "\n\n".join(lines) + "\n"


def speech_section(heard: Heard) -> list[str]:
    """Describe what speech is taken for, and what is recognised under it."""
    if not heard.speech:
        return []
    rows = [["", "recordings", "recognised under speech"]]
    for name, found in heard.through_speech.items():
        rows.append([name, str(len(found)), f"{np.mean(found):.0%}"])
    mean = np.mean([np.mean(found) for found in heard.through_speech.values()])
    return [
        "## Speech",
        f"{len(heard.speech)} recordings of speech alone: the probability of `none` is {np.mean(heard.speech):.0%} on average, "
        f"and {min(heard.speech):.0%} at least. With somebody speaking over it at the same power, an effect is recognised in "
        f"{mean:.0%} of the recordings, all classes counting alike:",
        markdown_table(rows),
    ]


def confusion_table(heard: Heard) -> str:
    """True classes, each with what it is taken for."""
    found = Confusion.of(CLASSES, heard.kinds.tolist(), heard.taken.tolist())
    rows = [["", *CLASSES, "right"]]
    for name, counts in zip(CLASSES, found.counts, strict=True):
        rows.append([f"**{name}**", *map(str, counts), f"{found.by_class.get(name, 0):.0%}"])
    return markdown_table(rows)


def _turn_row(pair: tuple[str, str], found: Sequence[float]) -> str:
    apart = np.abs([value for value in found if value == value])
    near = f"{np.mean(apart <= 0.5):.0%} | {np.median(apart):.2f} s" if len(apart) else "- | -"
    return f"| {pair[0]}, then {pair[1]} | {len(found)} | {len(apart)} | {near} |"


def reliability(heard: Heard) -> tuple[list[tuple[float, float, int, float, float]], float]:
    """Bins of the likeliest class's probability: bounds, count, mean and share right; and the expected calibration error."""
    sure = heard.shares.amax(1)
    right = (heard.taken == heard.kinds).float()
    rows, error = [], 0.0
    for low, high in pairwise((0, 0.3, 0.4, 0.5, 0.6, 0.7, 0.8, 0.9, 1.001)):
        inside = (sure >= low) & (sure < high)
        if inside.any():
            mean, share = float(sure[inside].mean()), float(right[inside].mean())
            rows.append((low, min(high, 1.0), int(inside.sum()), mean, share))
            error += int(inside.sum()) / len(sure) * abs(mean - share)
    return rows, error


def draw_reliability(heard: Heard, path: Path) -> None:
    """The bins as points, with how many recordings each holds."""
    from matplotlib.figure import Figure

    rows, _ = reliability(heard)
    figure = Figure(figsize=(4.5, 4.5), layout="constrained")
    axes = figure.subplots()
    axes.plot([0, 1], [0, 1], color="grey", linestyle="dotted")
    axes.plot([row[3] for row in rows], [row[4] for row in rows], marker="o", color="#c2410c")
    for row in rows:
        axes.annotate(str(row[2]), (row[3], row[4]), textcoords="offset points", xytext=(6, -10))
    axes.set(
        xlim=(0, 1), ylim=(0, 1), xlabel="probability", ylabel="share that is right", aspect="equal"
    )
    path.parent.mkdir(parents=True, exist_ok=True)
    figure.savefig(path, dpi=110)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("data", type=Path)
    parser.add_argument(
        "--all", action="store_true", help="judge every recording: no training has used the folder"
    )
    parser.add_argument("--speech", type=Path, help="a folder of WAV files in which people speak")
    parser.add_argument("-o", "--output", type=Path, default=Path("build/hearing.md"))
    given = parser.parse_args()
    joint = EmbeddedJointSpace.from_folder(embedded_folder() / "joint")
    recordings = load_recordings(given.data, joint.mel, side="held_out")
    if given.all:
        recordings += load_recordings(given.data, joint.mel, side="train")
    heard = hear_held_out(joint, recordings, load_speech(given.speech, joint))
    page = report(heard, len({recording.group for recording in recordings}))
    given.output.write_text(page)
    draw_reliability(heard, given.output.parent / "images" / "hearing_reliability.webp")
    print(page)


if __name__ == "__main__":
    main()
