"""Classify a sound along the frames of a video, and choose the effect and the sound class that each frame shows.

A *listener* is a sound classifier, and *shares* are its probabilities. The *table* says what is shown for each class. Classes
that no effect can draw have the effect ``SAMPLED``, since only diffusion can show them.
"""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace

import numpy as np

from soundini.config.sound import SoundConfig
from soundini.errors import ConfigError
from soundini.media.sound import Sound
from soundini.sound.hearing.ear import Ear
from soundini.sound.hearing.events import BANGS
from soundini.sound.hearing.listener import NO_EFFECT, Listener
from soundini.sound.hearing.table import SAMPLED, SoundClass, check_typos, read_table
from soundini.sound.hearing.triggers import all_triggers, find_trigger
from soundini.sound.track.align import AlignedSound, PlacedSound
from soundini.sound.track.deciding import decided, meanings, said_shares, with_effects
from soundini.sound.track.names import (
    labelled_shares,
    nameable_classes,
    named_classes,
    named_tags,
    snowy_forms,
)

MOMENT_SECONDS = 0.25
"""Interval at which :func:`hear` classifies a sound of up to two minutes. Longer sounds get longer intervals."""
MAX_MOMENTS = 480
UNNAMED_WEIGHT = 0.03
"""Weight of effects that the sound's name does not mention, if it mentions one."""
NO_EFFECT_WEIGHT = 0.3
"""Weight of "no effect" if the name mentions an effect. A name chooses between effects, but is weak evidence against speech."""
AMBIENCE_SHARE = 0.47
"""Weight of an ambience under a bang. Drawing later favours the likeliest effect, which reduces this to about 0.3."""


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
        return self.weighted(np.ones(len(self.shares)))

    def weighted(self, weights: np.ndarray) -> dict[str, float]:
        """Return the weighted mean of each class, the likeliest first, or nothing if all weights are 0."""
        if not self.names or not weights.any():
            return {}
        means = zip(self.names, np.average(self.shares, 0, weights).tolist(), strict=True)
        return dict(sorted(means, key=lambda item: -item[1]))


@dataclass(frozen=True, eq=False)
class SoundTrack:
    """The strength and the sound classes of each frame.

    Args:
        sound: the sound as it is heard along the frames, or None if the effect has none.
        strength: envelope in [0, 1], ``[T]``.
        predicted_effects: the effects that the sound calls for, weighted by those in its name.
        predicted_classes: the probabilities of the listener's own classes.
        chosen_effects: the effects that are applied: those that the user names, otherwise ``predicted_effects``.
        chosen_classes: the classes of the table that are applied: one for each passage, unless the user mixes them.
        named: the effects that the file's name mentions, or else the classes that it mentions.
        is_labelled: whether the user or a text says what the sound is.
        table: what each class looks like; empty if the listener has no table.
        described: class that the edit's text describes, if any.
        also_heard: the classes of a second sound, such as the ambience beneath a bang; 0 where there is none.
        is_final: whether the track comes from a stored job, so that nothing is chosen again.
    """

    aligned: AlignedSound
    sound: Sound | None
    strength: np.ndarray
    predicted_effects: Classes
    predicted_classes: Classes
    chosen_effects: Classes
    chosen_classes: Classes
    named: tuple[str, ...] = ()
    is_labelled: bool = False
    table: Mapping[str, SoundClass] = field(default_factory=dict)
    described: str = ""
    also_heard: Classes | None = None
    is_final: bool = False

    @property
    def mean_predicted(self) -> dict[str, float]:
        """The mean of :attr:`predicted_effects`, weighted by each frame's strength."""
        return self.predicted_effects.weighted(self.strength)

    @property
    def mean_chosen(self) -> dict[str, float]:
        return self.chosen_effects.weighted(self.strength)

    @property
    def summary(self) -> dict[str, float]:
        """Like :attr:`mean_predicted`, but with ``SAMPLED`` split into its individual classes.

        Classes with identical rows are no rivals, so they count together, under the name of the one that is shown most.
        """
        shares = self.mean_predicted
        if shares.pop(SAMPLED, 0):
            predicted_classes = self.predicted_classes.weighted(self.strength)
            shown = [n for n, x in self.chosen_classes.weighted(self.strength + 1e-6).items() if x]
            names: dict[SoundClass, str] = {}
            for name in dict.fromkeys((*shown, *predicted_classes)):
                if (row := self.table[name]).effect == SAMPLED and name in predicted_classes:
                    first = names.setdefault(replace(row, name=""), name)
                    shares[first] = shares.get(first, 0) + predicted_classes[name]
        return dict(sorted(shares.items(), key=lambda item: -item[1]))

    @property
    def main_class(self) -> SoundClass | None:
        """The chosen class with the largest total weight, or None if the listener has no table."""
        return next(map(self.table.get, self.chosen_classes.weighted(self.strength + 1e-6)), None)

    @property
    def phrase(self) -> str:
        """The phrase that describes what is shown for :attr:`main_class`; empty for speech and silence."""
        row = self.main_class
        return row.phrases[0] if row and row.effect != NO_EFFECT else ""

    def at(self, frames: list[int]) -> SoundTrack:
        """Select frames from the per-frame arrays. The audio is not trimmed."""
        return replace(
            self,
            aligned=replace(self.aligned, times=self.aligned.times[frames]),
            strength=self.strength[frames],
            predicted_effects=self.predicted_effects[frames],
            predicted_classes=self.predicted_classes[frames],
            chosen_effects=self.chosen_effects[frames],
            chosen_classes=self.chosen_classes[frames],
            also_heard=self.also_heard and self.also_heard[frames],
        )

    def select(self, frames: list[int], span: tuple[float, float]) -> SoundTrack:
        """Select frames, and trim the audio to ``span``, in seconds of the track."""
        sound = self.sound
        if sound is not None:
            begin, end = (round(second * sound.sample_rate) for second in span)
            sound = Sound(sound.samples[:, begin:end].copy(), sound.sample_rate)
        return replace(self.at(frames), sound=sound)


def listen(
    aligned: AlignedSound,
    listener: Listener | None,
    said: str = "",
    parts: Sequence[str] = (),
) -> SoundTrack:
    """Measure and classify a sound along a range of frames.

    Args:
        listener: None leaves the sound unclassified.
        said: what the sound is, in the notation of ``sound.heard_as``.
        parts: the parts of the scene that make up the region. They decide between close guesses.

    Raises:
        MediaError: the sound is silent.
        UnheardError: the sound is silent along the frames.
        ConfigError: ``said`` names an unknown class.
    """
    sound, strength = aligned.strength()
    predicted_effects = predicted_classes = also_heard = nothing = Classes(
        (), np.zeros((len(strength), 0), np.float32)
    )
    named: tuple[str, ...] = ()
    table: Mapping[str, SoundClass] = {}
    if listener is not None and aligned.sound is not None:
        if isinstance(listener, Ear):
            listener = listener.with_table(aligned.config.table, _effect_named)
            table = listener.table
        first_play = aligned.for_ear() if table else aligned
        waveform, times, window = first_play.for_network(
            listener.sample_rate, listener.window_seconds
        )
        shares = listener(waveform, times, window)
        if isinstance(listener, Ear) and window is None:
            also_heard = Classes(listener.classes, listener.also_heard(waveform, times))
        effects = effects_of(listener)
        called = aligned.called
        if named := tuple(named_classes(called, effects)):
            shares = _weighted_by_name(shares, listener.effects, named)
        elif named := named_tags(called, (tag for tag in table if table[tag].effect == SAMPLED)):
            kinds = tuple(tag if tag in named else table[tag].effect for tag in listener.classes)
            shares = _weighted_by_name(shares, kinds, named)
        predicted_classes = Classes(listener.classes, shares)
        predicted_effects = Classes(
            effects, shares @ (np.array(listener.effects)[:, None] == effects)
        )
    predicted = predicted_effects, predicted_classes
    track = SoundTrack(aligned, sound, strength, *predicted, nothing, nothing, named, table=table)
    return choose_classes(replace(track, also_heard=also_heard), said, parts)


def choose_classes(track: SoundTrack, said: str, parts: Sequence[str]) -> SoundTrack:
    """Decide what a track shows, without listening again. The arguments are those of :func:`listen`."""
    predicted_effects, predicted_classes = track.predicted_effects, track.predicted_classes
    aligned, chosen_effects, chosen_classes = track.aligned, predicted_effects, track.chosen_classes
    table = {name: row for name, row in track.table.items() if name in predicted_classes.names}
    if table and said:
        table = with_effects(table, (*predicted_effects.names, *meanings(said, table).values()))
        shares = said_shares(
            said, aligned.moments.tolist(), table, list(predicted_classes.mean), parts
        )
        chosen_classes = Classes(tuple(table), shares)
        chosen_effects = _by_effect(
            chosen_classes, table, nameable_classes(predicted_effects.names)
        )
    elif table:
        chosen_effects = (
            _without_weak_guesses(predicted_effects, predicted_classes, table)
            if SAMPLED in predicted_effects.names
            else predicted_effects
        )
        likeliest = np.array(chosen_effects.names)[chosen_effects.shares.argmax(1)]
        rows = decided(
            predicted_classes.shares,
            likeliest.tolist(),
            aligned.times,
            table,
            () if track.named else parts,
        )
        table = with_effects(table, predicted_effects.names)
        is_shown = np.array([row.name for row in rows])[:, None] == list(table)
        chosen_classes = Classes(tuple(table), is_shown.astype(np.float32))
        is_overruled = likeliest != [row.effect for row in rows]
        chosen = _by_effect(chosen_classes, table, chosen_effects.names).shares
        chosen_effects = Classes(
            chosen_effects.names, np.where(is_overruled[:, None], chosen, chosen_effects.shares)
        )
        chosen_effects = _with_ambience(chosen_effects, track)
    elif said:
        names = nameable_classes(predicted_effects.names)
        chosen_effects = Classes(names, labelled_shares(said, aligned.moments.tolist(), names))
    return replace(
        track,
        chosen_effects=chosen_effects,
        chosen_classes=chosen_classes,
        is_labelled=bool(said),
        table=table,
    )


def _with_ambience(effects: Classes, track: SoundTrack) -> Classes:
    """Keep drawing the effect of an ambience while a bang is heard over it."""
    if track.also_heard is None or not track.also_heard.shares.any():
        return effects
    names, each = np.array(effects.names), np.eye(len(effects.names), dtype=np.float32)
    beneath = _by_effect(track.also_heard, track.table, effects.names).shares
    main, second = effects.shares.argmax(1), beneath.argmax(1)
    are_both = (
        beneath.any(1) & np.isin(names[main], BANGS) & np.isin(names[second], [*all_triggers()])
    )
    mixed = (1 - AMBIENCE_SHARE) * each[main] + AMBIENCE_SHARE * each[second]
    return Classes(effects.names, np.where(are_both[:, None], mixed, effects.shares))


def _by_effect(
    chosen_classes: Classes, table: Mapping[str, SoundClass], names: tuple[str, ...]
) -> Classes:
    effects = np.array([table[name].effect for name in chosen_classes.names])
    return Classes(names, chosen_classes.shares @ (effects[:, None] == names))


def names_undrawn_class(config: SoundConfig) -> bool:
    """Return whether ``sound.heard_as`` names a class that no effect draws.

    Raises:
        ConfigError: it names an unknown class.
    """
    table = read_table(config.table, _effect_named)
    names = meanings(config.heard_as, table).values() if config.heard_as else ()
    return any((table[name].effect if name in table else name) == SAMPLED for name in names)


def _without_weak_guesses(
    predicted_effects: Classes, predicted_classes: Classes, table: Mapping[str, SoundClass]
) -> Classes:
    """Drop ``SAMPLED`` where it wins only as the sum of many classes that are each less likely than a drawn effect."""
    undrawn = predicted_classes.shares[
        :, [table[name].effect == SAMPLED for name in predicted_classes.names]
    ].max(1)
    drawn = predicted_effects.shares[:, [*map(is_drawn, predicted_effects.names)]].max(1, initial=0)
    shares = predicted_effects.shares.copy()
    column = predicted_effects.names.index(SAMPLED)
    shares[(drawn > undrawn) & (shares.argmax(1) == column), column] = 0
    return Classes(predicted_effects.names, shares / shares.sum(1, keepdims=True))


def _effect_named(word: str) -> str:
    """Resolve a word to an effect's name. An unknown word is kept, since it may name a plug-in that is not installed."""
    with suppress(ConfigError):
        return find_trigger(word).name
    return word


def check_table(text: str) -> None:
    """Refuse a user's table that has a misspelt column, class or effect, or a class twice."""
    read_table(text, lambda word: find_trigger(word).name)
    check_typos(text)


def effects_of(listener: Listener) -> tuple[str, ...]:
    """List the effects that a listener's classes call for."""
    effects = set(listener.effects)
    forms = {snowy for plain, snowy in snowy_forms().items() if plain in effects}
    return tuple(sorted(effects | forms))


def _weighted_by_name(
    shares: np.ndarray, effects: tuple[str, ...], named: tuple[str, ...]
) -> np.ndarray:
    weights = dict.fromkeys(named, 1.0) | {NO_EFFECT: NO_EFFECT_WEIGHT}
    weights |= {plain: 1.0 for plain, snowy in snowy_forms().items() if snowy in named}
    shares = shares * np.array([weights.get(name, UNNAMED_WEIGHT) for name in effects], np.float32)
    return shares / shares.sum(1, keepdims=True)


def hear(sound: Sound, listener: Listener | None, config: SoundConfig) -> SoundTrack:
    """Classify a whole sound at evenly spaced moments, whatever ``heard_as`` says."""
    count = max(1, min(MAX_MOMENTS, round(sound.duration / MOMENT_SECONDS)))
    times = (np.arange(count) + 0.5) * sound.duration / count
    return listen(PlacedSound.alone(sound, config).along(times, (0, sound.duration)), listener)


def is_drawn(effect: str) -> bool:
    return effect in all_triggers()
