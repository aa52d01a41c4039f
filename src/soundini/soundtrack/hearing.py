"""Classify a sound over time, and warn if its kind is doubtful."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace
from itertools import groupby

import numpy as np

from soundini.config.recipe import SoundConfig
from soundini.errors import Message, Option
from soundini.hearing.listener import NO_EFFECT, Listener
from soundini.media.sound import Sound
from soundini.soundtrack.align import AlignedSound, PlacedSound
from soundini.soundtrack.names import labelled_shares, named_classes, sayable

NAMED_EVERY = 0.25
"""Seconds between two moments whose classes are listed, in a sound of up to two minutes."""
MAX_MOMENTS = 480
UNSURE = 0.6
"""Probability of the likeliest class below which there is a warning: between 0.5 and 0.6, half of the recordings are of
another."""
UNNAMED_WEIGHT = 0.03
"""Weight of effects that the sound's name does not mention, if it mentions one."""
NO_EFFECT_WEIGHT = 0.3
"""Weight of "no effect" then: a name chooses between effects, but hardly says that there is one."""


@dataclass(frozen=True, eq=False)
class Classes:
    """The probability of some classes over time, ``[T, len(names)]``. Without names, nothing is known."""

    names: tuple[str, ...]
    shares: np.ndarray

    def __getitem__(self, rows: list[int] | np.ndarray) -> Classes:
        return Classes(self.names, self.shares[rows])

    @property
    def mean(self) -> dict[str, float]:
        """The mean probability of each class, the likeliest first."""
        if not self.shares.size:
            return {}
        means = zip(self.names, self.shares.mean(0).tolist(), strict=True)
        return dict(sorted(means, key=lambda item: -item[1]))


@dataclass(frozen=True, eq=False)
class SoundTrack:
    """The sound of each frame.

    Args:
        sound: the sound as it is heard along the frames, or None if the effect has none.
        strength: envelope in [0, 1], ``[T]``.
        heard: what the sound is recognised as, weighted by the classes in its name.
        meant: what the frames are edited by: what the user says, otherwise ``heard``.
        named: classes that the sound's name mentions.
        described: class that the edit's text describes, if any.
    """

    aligned: AlignedSound
    sound: Sound | None
    strength: np.ndarray
    heard: Classes
    meant: Classes
    named: tuple[str, ...] = ()
    described: str = ""

    @property
    def is_said(self) -> bool:
        """Whether the user or a text says what the sound is."""
        return self.meant is not self.heard

    @property
    def mean_heard(self) -> dict[str, float]:
        """The mean of :attr:`heard` while the sound is audible, the likeliest first."""
        return self.heard[self.strength > 0].mean

    @property
    def mean_meant(self) -> dict[str, float]:
        return self.meant[self.strength > 0].mean

    def picked(self, frames: list[int], span: tuple[float, float]) -> SoundTrack:
        """Return the track of some frames, which last from one second of the track to another."""
        sound = self.sound
        if sound is not None:
            begin, end = (round(second * sound.sample_rate) for second in span)
            sound = Sound(sound.samples[:, begin:end].copy(), sound.sample_rate)
        heard = self.heard[frames]
        return replace(
            self,
            aligned=replace(self.aligned, times=self.aligned.times[frames]),
            sound=sound,
            strength=self.strength[frames],
            heard=heard,
            meant=self.meant[frames] if self.is_said else heard,
        )


def listen(aligned: AlignedSound, listener: Listener | None, said: str = "") -> SoundTrack:
    """Measure and classify a sound along some frames.

    Args:
        listener: None leaves the sound unclassified.
        said: what the sound is, in the notation of ``sound.heard_as``.

    Raises:
        MediaError: the sound is silent.
        UnheardError: the sound is silent along the frames.
        ConfigError: ``said`` names an unknown class.
    """
    sound, strength = aligned.strength()
    heard = Classes((), np.zeros((len(strength), 0), np.float32))
    named: tuple[str, ...] = ()
    if listener is not None and aligned.sound is not None:
        shares = listener(*aligned.for_network(listener.sample_rate, listener.window_seconds))
        called = aligned.config.called
        called = aligned.sound.called if called == "auto" else called
        named = tuple(named_classes(called, listener.classes))
        if named:
            weights = dict.fromkeys(named, 1.0) | {NO_EFFECT: NO_EFFECT_WEIGHT}
            shares = shares * [weights.get(name, UNNAMED_WEIGHT) for name in listener.classes]
            shares /= shares.sum(1, keepdims=True)
        heard = Classes(listener.classes, shares)
    meant = heard
    if said:
        names = sayable(heard.names)
        meant = Classes(names, labelled_shares(said, aligned.moments.tolist(), names))
    return SoundTrack(aligned, sound, strength, heard, meant, named)


def hear(sound: Sound, listener: Listener | None, config: SoundConfig) -> SoundTrack:
    """Classify a whole sound at evenly spaced moments, whatever ``heard_as`` says."""
    count = max(1, min(MAX_MOMENTS, round(sound.duration / NAMED_EVERY)))
    times = (np.arange(count) + 0.5) * sound.duration / count
    return listen(PlacedSound.alone(sound, config).along(times, (0, sound.duration)), listener)


def stretches(track: SoundTrack) -> list[tuple[float, float, dict[str, float]]]:
    """Join neighbouring moments with the same likeliest class, and return the start, end and mean classes of each run."""
    times = track.aligned.times
    borders = [0.0, *((times[1:] + times[:-1]) / 2).tolist(), track.aligned.duration]
    likeliest = track.heard.shares.argmax(1)
    runs = [list(run) for _, run in groupby(range(len(times)), likeliest.__getitem__)]
    return [(borders[run[0]], borders[run[-1] + 1], track.heard[run].mean) for run in runs]


def sound_warning(shares: Mapping[str, float], *, said: bool = False) -> Message | None:
    """Return a warning if the edit may show something other than the sound, otherwise None.

    Args:
        shares: probability of each class, the likeliest first; empty if the models have no classes.
        said: whether the user said what the sound is.
    """
    name, share = next(iter(shares.items()), ("", 1.0))
    percent = round(100 * share)
    if name == NO_EFFECT and said:
        return Message("the sound is said to have no effect, so nothing will change")
    if name == NO_EFFECT:
        return Message(
            "the sound is heard as none of the known kinds ({share}%), so little will change; "
            "say what it is, such as {option}",
            {"share": percent, "option": Option("sound.heard_as", "rain")},
        )
    if share < UNSURE and not said:
        return Message(
            "it is not clear what the sound is ({name} {share}%); say what it is, such as {option}",
            {"name": name, "share": percent, "option": Option("sound.heard_as", name)},
        )
    return None
