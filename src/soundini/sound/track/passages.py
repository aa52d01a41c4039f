"""Group the frames of a classified sound into *passages* of one kind each, and warn about doubtful ones.

A *kind* is a drawn effect, such as fire, or a sound class that no effect draws and that is therefore sampled by diffusion.
"""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass

import numpy as np

from soundini.errors import Message, Option
from soundini.sound.hearing.listener import NO_EFFECT
from soundini.sound.hearing.said import short_name
from soundini.sound.hearing.table import SAMPLED
from soundini.sound.track.deciding import UNSURE, runs_of
from soundini.sound.track.hearing import SoundTrack
from soundini.sound.track.names import snowy_forms

MIN_CLASS_SHARE = 0.2
"""Minimum probability of a class that needs diffusion for its passage to be clear."""
RIVAL_RATIO = 0.5
"""A second guess makes the best guess doubtful if it reaches this fraction of the best guess's probability."""
MIN_SAMPLED_SECONDS = 1.0
"""Minimum duration for a sound to be sampled automatically, so that a cough during speech changes nothing."""
NOTICED = 0.1
"""Minimum fraction of the total strength for an uncertain passage to get a warning."""
SMOKE = 1.2
"""Seconds for which the smoke of an explosion outlasts its passage."""


@dataclass(frozen=True, eq=False)
class Passage:
    """A run of consecutive frames with one kind of sound.

    Args:
        begin: start in seconds from the first frame, like ``end``.
        track: the rows of the whole track that lie in the passage.
        weight: the passage's fraction of the total strength.
    """

    begin: float
    end: float
    track: SoundTrack
    weight: float

    @property
    def effect(self) -> str:
        return next(iter(self.track.chosen_effects.mean))

    @property
    def name(self) -> str:
        """The effect, or the likeliest class if no effect draws the passage."""
        heard = self.track.main_class if self.effect == SAMPLED else None
        return heard.name if heard else self.effect

    @property
    def is_clear(self) -> bool:
        """Whether the user has named the sound, or the best guess is likely enough to act on."""
        track = self.track
        if track.is_labelled or not self.weight:
            return True
        if self.effect == SAMPLED and track.summary.get(self.name, 0) < MIN_CLASS_SHARE:
            return False
        is_named = self.effect == SAMPLED and self.name in track.named
        return (
            is_named
            or track.mean_predicted.get(_without_snow(self.effect, track.summary), 0) >= UNSURE
        )

    @property
    def is_sure(self) -> bool:
        """Whether the passage is clear, and no other class is nearly as likely."""
        if self.track.is_labelled or not self.weight or self.name in self.track.named:
            return self.is_clear
        (_, share), *others = self.guesses.items()
        return self.is_clear and (
            share >= UNSURE or all(s < RIVAL_RATIO * share for _, s in others)
        )

    @property
    def is_doubtful(self) -> bool:
        """Whether the guess is uncertain, and the passage is prominent enough for a warning."""
        return self.effect != NO_EFFECT and self.weight >= NOTICED and not self.is_sure

    @property
    def guesses(self) -> dict[str, float]:
        """The probability of the chosen kind, and then those of the other kinds, the likeliest first."""
        shares = self.track.summary
        name = _without_snow(self.name, shares)
        return {name: shares.get(name, 0)} | shares

    @property
    def is_sampled(self) -> bool:
        """Whether a drawn edit must sample the passage, because it is clearly a sound that no effect draws."""
        if self.track.is_labelled:
            return self.effect == SAMPLED and self.weight > 0
        aligned = self.track.aligned
        lasts = self.end - self.begin >= min(MIN_SAMPLED_SECONDS, aligned.duration)
        is_long_enough = (
            self.weight > 0
            and lasts
            and aligned.sound is not None
            and aligned.sound.duration >= MIN_SAMPLED_SECONDS
        )
        return self.effect == SAMPLED and is_long_enough and self.is_clear


def _without_snow(name: str, heard: Mapping[str, float]) -> str:
    """Map a snowy variant back to its plain effect, if the classifier predicted the plain effect."""
    forms = (plain for plain, snowy in snowy_forms().items() if snowy == name and heard.get(plain))
    return next(forms, name)


def passages(track: SoundTrack) -> list[Passage]:
    """Divide a track into passages, or return nothing if it has not been classified."""
    if not track.chosen_effects.names:
        return []
    times = track.aligned.times
    borders = [0.0, *((times[1:] + times[:-1]) / 2).tolist(), track.aligned.duration]
    kinds = track.chosen_effects.shares.argmax(1).tolist()
    if track.table:
        rows = (
            track.table[track.chosen_classes.names[i]]
            for i in track.chosen_classes.shares.argmax(1)
        )
        # A user may name two classes of one kind that look different, such as a song and a chirp.
        kinds = [(row.kind, track.is_labelled and row.phrases[0]) for row in rows]
    total = max(float(track.strength.sum()), 1e-9)
    return [
        Passage(
            borders[run[0]],
            borders[run[-1] + 1],
            track.at(run),
            float(track.strength[run].sum()) / total,
        )
        for run in runs_of(kinds)
    ]


def times_of(track: SoundTrack, is_wanted: Callable[[Passage], bool]) -> list[tuple[float, float]]:
    """Return the start and the end of each run of wanted passages, in seconds. At the ends of the track they are infinite."""
    found = passages(track)
    ends = [(found[run[0]], found[run[-1]]) for run in runs_of(map(is_wanted, found))]
    return [
        (first.begin or -np.inf, np.inf if last is found[-1] else last.end)
        for first, last in ends
        if is_wanted(first)
    ]


def sound_doubts(track: SoundTrack) -> Iterator[Message]:
    """Yield a warning for each unclear passage, or one warning if no passage has an effect."""
    found = passages(track)
    heard = [each for each in found if each.weight and each.effect != NO_EFFECT]
    if not heard and any(each.weight for each in found):
        yield _no_effect(track)
    for each in heard:
        if each.is_doubtful:
            yield timed(_unclear(each), each, found)


def timed(message: Message, passage: Passage, among: list[Passage]) -> Message:
    """Prefix a message with the time span of its passage, unless there is only one passage."""
    if len(among) == 1:
        return message
    begin, end = (passage.track.aligned.began + time for time in (passage.begin, passage.end))
    values = {"begin": begin, "end": end, "message": message}
    return Message("from {begin:.1f} to {end:.1f} s, {message}", values)


def _no_effect(track: SoundTrack) -> Message:
    if track.is_labelled:
        return Message("the sound is said to have no effect, so nothing will change")
    share = round(100 * track.mean_chosen.get(NO_EFFECT, 1.0))
    values = {"share": share, "option": Option("sound.heard_as", "rain")}
    if track.table:
        return Message(
            "the sound is heard as speech or silence ({share}%), which change nothing; "
            "if it is something else, say so, such as {option}",
            values,
        )
    return Message(
        "the sound is heard as none of the known kinds ({share}%), so little will change; "
        "say what it is, such as {option}",
        values,
    )


def _unclear(passage: Passage) -> Message:
    (name, share), *others = passage.guesses.items()
    rival = next((other for other, _ in others if other != NO_EFFECT), name)
    doubt = Message(
        "it is not clear what the sound is ({name} {share}%); say what it is, such as {option}",
        {
            "name": short_name(name),
            "share": round(100 * share),
            "option": Option("sound.heard_as", short_name(rival)),
        },
    )
    values = {"doubt": doubt, "others": format_shares(dict(others[:2]))}
    return Message("{doubt}; the runners-up are {others}", values) if others else doubt


def format_shares(shares: Mapping[str, float], least: float = 0.0) -> str:
    """Format the first three classes with their percentages, omitting any below ``least``."""
    best = [(name, share) for name, share in list(shares.items())[:3] if share >= least]
    return ", ".join(f"{short_name(name)} {share:.0%}" for name, share in best)
