"""Measure what an edit takes held-out recordings for, passage by passage.

    python bench/passages.py DATA

DATA is the labelled folder of `bench/train_tagger.py`. Labels come from file names, and the names are not heard.
"""

from __future__ import annotations

import argparse
import random
from collections import defaultdict
from collections.abc import Iterator, Sequence
from pathlib import Path

import numpy as np

from soundini.config.sound import SoundConfig
from soundini.hearing.tagger import Tagger, embedded_tagger
from soundini.media.sound import Sound, load_sound, resample
from soundini.soundtrack.align import PlacedSound
from soundini.soundtrack.hearing import SoundTrack, listen
from soundini.soundtrack.passages import Passage, passages, sound_doubts
from soundini_lab.data import SOUND_SHARES, group_of, read_manifest, sides
from soundini_lab.report import markdown_table

KINDS = {
    **{"fire": "fire", "explosion": "explosion", "rain": "rain", "thunderstorm": "thunderstorm"},
    **{"ocean_waves": "sea", "river_waterfall": "river"},
    **{"underwater_bubbles": "underwater", "wind": "gust"},
}
RATE = Tagger.sample_rate
CLIP_SECONDS = 2.0
LONG_SECONDS = 20.0
PAIRS = 60

Recording = tuple[str, np.ndarray]
"""An effect, and mono samples."""


def held_out(folder: Path) -> dict[tuple[str, str], list[np.ndarray]]:
    """Load the recordings that the tagger never learned from, equally loud, by their effect and origin."""
    rows = read_manifest(folder / "sounds.csv")
    groups = defaultdict(list)
    for row, side in zip(rows, sides(rows, SOUND_SHARES), strict=True):
        if side != "train" and row["label"] in KINDS:
            samples = resample(load_sound(folder / row["path"]).mono(), RATE).samples[0]
            groups[KINDS[row["label"]], group_of(row)].append(samples / samples.std())
    return groups


def heard(samples: np.ndarray, seconds: float = np.inf, parts: Sequence[str] = ()) -> SoundTrack:
    """Listen along a clip that begins with the recording."""
    seconds = min(seconds, len(samples) / RATE)
    placed = PlacedSound.alone(Sound(samples[None], RATE), SoundConfig())
    times = np.arange(0.05, seconds, 0.1)
    return listen(placed.along(times, (0, seconds)), embedded_tagger(), parts=parts)


def main_passage(track: SoundTrack) -> Passage:
    return max(passages(track), key=lambda each: each.weight)


def figures(recordings: Sequence[Recording]) -> Iterator[tuple[str, bool]]:
    """Yield the outcome of each recording for each row of the table."""
    for effect, samples in recordings:
        clip = heard(samples, CLIP_SECONDS)
        is_right = main_passage(clip).effect == effect
        yield "a clip of 2 s gets the right effect", is_right
        yield f"a {'right' if is_right else 'wrong'} guess is doubted", any(sound_doubts(clip))
        parts = ("sky",) if effect == "thunderstorm" else ("ground", "water")
        placed = main_passage(heard(samples, CLIP_SECONDS, parts))
        yield "right in a region that suits the sound", placed.effect == effect
        yield "the kind changes within the recording", len(passages(heard(samples))) > 1


def turns(recordings: Sequence[Recording]) -> Iterator[tuple[str, bool]]:
    """Join recordings of two effects, and yield whether the change is found."""
    chance = random.Random(0)
    recordings = [each for each in recordings if len(each[1]) >= 4 * RATE]
    for _ in range(PAIRS):
        effect, first = chance.choice(recordings)
        second = chance.choice([samples for other, samples in recordings if other != effect])
        found = passages(heard(np.concatenate([first, second])))
        is_found = any(abs(each.begin - len(first) / RATE) <= 1 for each in found)
        yield "a turn into another sound is found within 1 s", is_found


def main() -> None:
    """Print the table."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawTextHelpFormatter
    )
    parser.add_argument("data", type=Path)
    groups = held_out(parser.parse_args().data)
    single = [(effect, samples) for (effect, _), each in groups.items() for samples in each]
    joined = [(effect, np.concatenate(each)) for (effect, _), each in groups.items()]
    joined = [each for each in joined if len(each[1]) >= LONG_SECONDS * RATE]
    outcomes = defaultdict(list)
    for title, outcome in (*figures(single), *turns(single)):
        outcomes[title].append(outcome)
    for title, outcome in figures(joined):
        outcomes[f"joined by origin: {title}"].append(outcome)
    rows = [[title, str(len(each)), f"{np.mean(each):.0%}"] for title, each in outcomes.items()]
    print(markdown_table([["", "recordings", "share"], *rows]))


if __name__ == "__main__":
    main()
