"""Measure the ear on held-out recordings.

    python bench/hearing.py CLONES DATA YAMNET.tflite CACHE [--split test]

The first three are as for `soundini train ear`, but CLONES needs only the repositories of the split. CACHE keeps the decoded
recordings. No file name helps the ear. Choose between weights by the development split only.
"""

import sys
import time
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from itertools import cycle, islice
from pathlib import Path
from typing import Literal

import numpy as np
import tyro
from tyro.conf import Positional

from soundini.config.sound import SoundConfig
from soundini.media.sound import Sound
from soundini.sound.hearing.ear import Ear, embedded_ear
from soundini.sound.hearing.events import BANGS
from soundini.sound.hearing.listener import NO_EFFECT
from soundini.sound.hearing.mel import MelConfig, mel_spectrogram
from soundini.sound.hearing.spectra import RATE
from soundini.sound.hearing.table import SAMPLED, read_table
from soundini.sound.track.hearing import SoundTrack, hear
from soundini_lab.ear.copies import ESC_FOLD, TEXTURES, without_copies
from soundini_lab.ear.corpus import Recording, load_recordings
from soundini_lab.ear.labels import same_subject
from soundini_lab.ear.sources import fill_cache, read_sources
from soundini_lab.ear.splices import STEADY, evenness, splices, with_event
from soundini_lab.ear.teacher import Teacher
from soundini_lab.field import (
    as_by_phone,
    mixed,
    narrowed,
    normalised,
    with_automatic_gain,
    with_wind,
)
from soundini_lab.recordings import rains_throughout
from soundini_lab.report import markdown_table

TABLE = read_table()
EFFECTS = np.array([row.effect for row in TABLE.values()])
NATURE = ("fire", "explosion", "thunderstorm", "rain", "sea", "river", "gust", "underwater")
OTHERS = tuple(sorted({*EFFECTS} - {*NATURE, SAMPLED, NO_EFFECT}))
AMBIENCES = ("fire", "rain", "sea", "river", "gust", "birds", "night")
WATERY = {"Drip", "Pour", "Toilet flush", "Splash, splatter", "Boiling", "Whale vocalization"}
"""Classes that are sampled, but are not unrelated to water."""
APPS = ("CyberOoHim/", "denberezovsky/", "akopachov/", "thetechjournal/")
"""Apps for ambience, which are spliced with ESC-50."""
WHOLE, ALTERED = 20 * RATE, 8 * RATE
"""Samples that are heard of a recording as it is, and under a voice or with a phone's faults."""

Figures = Iterator[tuple[str, int, float]]
"""What is measured, in how many cases, and the result."""


def effect_of(recording: Recording) -> str:
    return TABLE[recording.labels[0]].effect


def having(recordings: Iterable[Recording], *effects: str) -> list[Recording]:
    return [each for each in recordings if effect_of(each) in effects]


def right_effects(recording: Recording) -> list[str]:
    effects = [TABLE[name].effect for name in recording.labels]
    if effects == ["thunderstorm"]:
        power = mel_spectrogram(recording.waveform(0, WHOLE), MelConfig())
        effects += ["rain"] * rains_throughout(power)
    return effects


def heard_effect(ear: Ear, waveform: np.ndarray) -> str:
    """Name the effect with the largest mean share. As in an edit, loud moments count more."""
    tags = ear.cached_tags(waveform)
    totals = tags.power**0.25 @ ear(waveform, tags.times)
    return EFFECTS[(totals @ np.equal.outer(EFFECTS, EFFECTS)).argmax()]


def track_of(ear: Ear, waveform: np.ndarray) -> SoundTrack:
    return hear(Sound(waveform[None], RATE), ear, SoundConfig(called=""))


def shown(track: SoundTrack) -> np.ndarray:
    """Return the picture that an edit shows at each moment, as the number of its first class."""
    return same_subject().argmax(1)[track.chosen_classes.shares.argmax(1)]


def share(title: str, cases: Sequence[bool | np.bool_]) -> tuple[str, int, float]:
    return title, len(cases), sum(map(bool, cases)) / max(1, len(cases))


def pictures(ear: Ear, title: str, recordings: Sequence[Recording]) -> Figures:
    tracks = (track_of(ear, each.waveform(0, 10 * RATE)) for each in recordings)
    main = (np.bincount(shown(track), track.strength).argmax() for track in tracks)
    yield share(title, [each.right[n] for each, n in zip(recordings, main, strict=True)])


def effects(ear: Ear, recordings: Sequence[Recording]) -> Figures:
    def recognised(title: str, among: Sequence[Recording], taken: Iterable[str]) -> Figures:
        counts = Counter(map(effect_of, among))
        right = (x for x, effect in zip(among, taken, strict=True) if effect in right_effects(x))
        yield title, len(among), sum(1 / counts[effect_of(x)] / len(counts) for x in right)

    taken = {each: heard_effect(ear, each.waveform(0, WHOLE)) for each in recordings}
    rows = {"fire, water and weather": NATURE, "the other effects": OTHERS, "speech": [NO_EFFECT]}
    for title, names in (rows | {name: [name] for name in ("music", *NATURE)}).items():
        among = having(recordings, *names)
        yield from recognised(title, among, map(taken.__getitem__, among))
    nature, rng = having(recordings, *NATURE), np.random.default_rng(0)
    voices = having(recordings, NO_EFFECT)
    alterations = {
        "with a phone's faults": lambda x: as_by_phone(x, rng),
        "under speech": lambda x: mixed(x, voices[rng.integers(len(voices))].waveform(), 0),
    }
    for title, alter in alterations.items():
        heard = (heard_effect(ear, normalised(alter(x.waveform(0, ALTERED)))) for x in nature)
        yield from recognised(f"fire, water and weather {title}", nature, heard)
    rains, claps = (
        [x for x in nature if right_effects(x) == [n]] for n in ("rain", "thunderstorm")
    )
    pairs = list(zip(rains, cycle(claps)))
    storms = {
        "rain with a clap is a storm": (with_event(*pair, 20, 7) for pair in pairs),
        "the same in 9 s, with gain control and a narrow band": (
            normalised(narrowed(with_automatic_gain(with_event(*pair, 9, 10), rng), rng))
            for pair in pairs
        ),
    }
    for title, sounds in storms.items():
        yield share(title, [heard_effect(ear, x) == "thunderstorm" for x in sounds])
    windy = (normalised(with_wind(x.waveform(0, ALTERED), rng)) for x in rains)
    yield share(
        "rain with wind on the microphone is no storm",
        [heard_effect(ear, x) != "thunderstorm" for x in windy],
    )
    unrelated = [
        taken[x]
        for x in recordings
        if {*EFFECTS[x.right]} == {SAMPLED} and WATERY.isdisjoint(x.labels)
    ]
    yield share(
        "unrelated sounds that get fire, water or weather", [x in NATURE for x in unrelated]
    )
    yield share("unrelated sounds that get another effect", [x in OTHERS for x in unrelated])


def changes(ear: Ear, recordings: Sequence[Recording]) -> Figures:
    found, named, false = [], [], []
    for splice in splices(recordings, 24, np.random.default_rng(0)):
        track = track_of(ear, splice.waveform)
        times, numbers = track.aligned.times, shown(track)
        heard = ((times[1:] + times[:-1]) / 2)[np.diff(numbers) != 0]
        own = [np.abs(heard - border).min(initial=9) <= 0.5 for border in splice.borders]
        parts = np.searchsorted(splice.borders, times)
        once = (n for n, each in enumerate(splice.parts) if splice.parts.count(each) == 1)
        named += [splice.parts[n].right[numbers[parts == n]].mean() > 0.5 for n in once]
        found += own
        false.append(len(heard) > sum(own))
    yield share("splices: borders found within 0.5 s", found)
    yield share("splices: passages named", named)
    yield share("splices with a false change", false)


def ambiences(ear: Ear, recordings: Sequence[Recording]) -> Figures:
    shuffled = [recordings[n] for n in np.random.default_rng(0).permutation(len(recordings))]
    steady = [x for x in shuffled if len(x.labels) == 1 and x.seconds >= 8 and evenness(x) > STEADY]
    long = [x for x in steady if x.seconds >= 20 and effect_of(x) not in ("music", NO_EFFECT)][:40]
    began = time.process_time()
    changed = [len({*shown(track_of(ear, each.waveform()))}) > 1 for each in long]
    cost = (time.process_time() - began) / sum(each.seconds for each in long)
    yield share("steady recordings of 20 to 30 s with a false change", changed)
    yield "processor seconds for a second of sound", len(long), cost
    yield from bangs(ear, having(steady, *AMBIENCES), having(shuffled, "explosion", "impact"))
    yield from near_voices(ear, having(steady, *AMBIENCES[:5]), having(shuffled, NO_EFFECT))


def bangs(ear: Ear, beds: Sequence[Recording], events: Sequence[Recording]) -> Figures:
    def are_heard(moments: Iterable[float]) -> tuple[list[bool], list[bool]]:
        both, named = [], []
        for bed, bang, moment in islice(zip(beds, cycle(events), moments), 20):
            track = track_of(ear, with_event(bed, bang, 8, 10, moment))
            numbers, since = shown(track), track.aligned.times - moment
            is_bang = np.isin(EFFECTS[numbers], BANGS)
            first, last = numbers[(since < -1) | (since > 3.5)][[0, -1]]
            goes_on = first == last and EFFECTS[first] not in BANGS
            both.append(goes_on and is_bang[np.abs(since - 0.4) < 0.5].any())
            named.append(both[-1] and bed.right[first])
        return both, named

    both, named = are_heard(cycle([4]))
    yield share("a bang 10 dB over an ambience: a bang is heard, and the ambience goes on", both)
    yield share("the same, and the ambience is named rightly", named)
    yield share(
        "the same bangs, two thirds in the first or last second", are_heard(cycle([0.4, 4, 7.2]))[0]
    )


def near_voices(ear: Ear, beds: Sequence[Recording], voices: Sequence[Recording]) -> Figures:
    """Let somebody talk through the middle of a steady sound, or through all of it."""
    kept, changes = [], []
    talks = cycle(x for x in voices if x.seconds >= 4)
    spoken = cycle([slice(2 * RATE, 6 * RATE), slice(None)])
    for decibels, bed, talk, during in zip(np.linspace(6, 18, 40), cycle(beds), talks, spoken):
        plain, waveform = bed.waveform(0, ALTERED), bed.waveform(0, ALTERED)
        waveform[during] = mixed(plain[during], talk.waveform(), decibels)
        without, under = (track_of(ear, normalised(x)) for x in (plain, waveform))
        kept.append({*shown(under)} == {np.bincount(shown(without)).argmax()})
        changes.append(np.abs(under.strength - without.strength).mean())
    yield share("a voice 6 to 18 dB above a steady sound: one passage, named as without it", kept)
    yield "the mean change of its level, from 0 to 1", len(changes), float(np.mean(changes))


def measure(ear: Ear, recordings: Sequence[Recording]) -> Figures:
    fold = [each for each in recordings if each.origin == ESC_FOLD and "/4-" in each.name]
    apps = [each for each in recordings if each.origin.startswith(APPS)]
    yield from pictures(ear, "the textures", [x for x in recordings if x.origin == TEXTURES])
    yield from pictures(ear, "ESC-50, fold 4", fold)
    yield from effects(ear, [each for each in recordings if each.origin != TEXTURES])
    yield from changes(ear, [*fold, *apps] or recordings)
    yield from ambiences(ear, recordings)


def main(
    clones: Positional[Path],
    data: Positional[Path],
    yamnet: Positional[Path],
    cache: Positional[Path],
    split: Literal["dev", "test"] = "dev",
) -> None:
    sources = [each for each in read_sources() if each.split == split]
    for line in fill_cache(sources, clones, data, Teacher.read(yamnet), cache):
        print(line, file=sys.stderr)
    recordings = without_copies(load_recordings(cache, sources, data), cache)
    held_out = [each for each in recordings if each.split == split and each.labels]
    rows = (
        [title, str(n), f"{figure:.3f}"] for title, n, figure in measure(embedded_ear(), held_out)
    )
    print(markdown_table([["", "cases", "result"], *rows]))


if __name__ == "__main__":
    tyro.cli(main, description=__doc__)
