"""Analyse a sound along the part of a video, as an edit hears it: for the page's timeline."""

from collections.abc import Mapping, Sequence
from fractions import Fraction
from itertools import pairwise
from pathlib import Path

import numpy as np

from soundini.config.recipe import Recipe
from soundini.config.sound import SoundConfig
from soundini.errors import MediaError, UnheardError
from soundini.media.loudness import full_level, peaks
from soundini.media.sound import Sound, load_sound
from soundini.sound.hearing.listener import NO_EFFECT, Listener
from soundini.sound.hearing.said import short_name
from soundini.sound.hearing.table import SAMPLED
from soundini.sound.track.align import PlacedSound
from soundini.sound.track.ducking import Talk, duck_curve, talk_of
from soundini.sound.track.hearing import is_drawn, listen
from soundini.sound.track.onsets import without_attack
from soundini.sound.track.opening import quiet_opening
from soundini.sound.track.passages import NOTICED, passages, sound_doubts
from soundini.sound.track.timeline import plays_of
from soundini.web.views import Heard

_PEAKS = 600
"""Points of a waveform."""
_TIMES = 240
"""Points of the strength curve."""
_GUESSES = 3
_MAX_NAMED = 48
"""Maximum number of moments whose classes are computed. Each needs a pass through the sound network."""
_MIN_NAMED_DISTANCE = 0.25
"""Minimum distance between two of them, in seconds."""
_SEARCHED = 60.0
"""Seconds around the loudest moment of a recording in which its best stretch is looked for."""
_STEP = 0.1
"""Seconds between two stretches that are compared."""
_PICTURELESS = 0.1
"""Factor on the strength of what has no picture, such as talk."""
_LEVEL = 1.003
"""Factor by which the next stretch may be stronger, where the sound counts as steady."""
_AS_GOOD = 0.95
"""Share of the best stretch's strength from which an earlier one is taken."""
_CLEAR = 0.2
"""Mean strength that each of two sounds needs for the change between them to be chosen."""
_SHORTEST = 0.8
"""Seconds of a sound that a stretch needs to show its picture."""
_WITH_SLIVER = 0.7
"""Factor on the strength of a stretch that begins or ends with less of a sound."""


def analyse_sound(
    listener: Listener | None,
    sound_file: Path,
    part: tuple[float, float],
    recipe: Recipe,
    frame_rate: float,
    *,
    own: bool,
    talks: Sequence[Talk] = (),
) -> Heard:
    """Analyse the sound along a part of a video.

    A part in which the sound is silent has a strength of 0 throughout.

    Args:
        part: seconds of the video at which it begins and ends.
        own: whether the sound is the video's own.
        talks: those of the video along the part.
    """
    config = recipe.sound
    sound = load_sound(sound_file, track=config.track, part=config.part)
    seconds = part[1] - part[0]
    loudest = full_level(sound).loudest
    plays = plays_of(config, part[0], lambda n: n / frame_rate, lambda: loudest, own=own)
    placed = PlacedSound.playing(sound, config, plays, part[1])
    times = (np.arange(_TIMES) + 0.5) * seconds / _TIMES
    along = placed.along(part[0] + times, part)
    try:
        aligned, strength = along.strength()
    except UnheardError:  # the page then offers the loudest moment
        aligned = None
        strength = np.zeros(_TIMES)
    if recipe.samples_frames:
        strength = without_attack(strength, times)
    every = max(1, round(_TIMES / max(1, min(_MAX_NAMED, seconds / _MIN_NAMED_DISTANCE))))
    moments = times[every // 2 :: every]
    classes: list[dict[str, float]] = []
    mean: Mapping[str, float] = {}
    guesses: Mapping[str, float] = {}
    sure = True
    undrawn = ""
    stretches: tuple[tuple[float, float, str], ...] = ()
    if aligned is not None and listener is not None:
        track = listen(placed.along(part[0] + moments, part), listener)
        rows = (_drawable(track.predicted_effects[[i]].mean) for i in range(len(moments)))
        classes = [{name: round(share, 4) for name, share in row.items()} for row in rows]
        mean = _drawable(track.mean_predicted)
        likely = [(short_name(n), share) for n, share in track.summary.items() if n != NO_EFFECT]
        guesses = dict(likely[:_GUESSES])
        heard = track.main_class
        if heard and heard.effect == NO_EFFECT:  # talk hides no shorter sound
            heard = next((x.track.main_class for x in passages(track) if x.is_sampled), None)
        if heard and heard.effect == SAMPLED:
            undrawn = heard.name
        sure = next(iter(mean), None) != NO_EFFECT and not any(sound_doubts(track))
        clear = (each for each in passages(track) if each.weight >= NOTICED and each.is_clear)
        stretches = tuple((p.begin, p.end, p.effect) for p in clear if is_drawn(p.effect))
    recorded = along.as_recorded if talks and aligned is not None else None
    return Heard(
        seconds=seconds,
        peaks=(0.0,) * _PEAKS if aligned is None else _waveform(aligned),
        times=tuple(times.tolist()),
        envelope=tuple(strength.tolist()),
        classes=tuple(zip(moments.tolist(), classes, strict=False)),
        mean=mean,
        guesses=guesses,
        sure=sure,
        undrawn=undrawn,
        stretches=stretches,
        recording=_waveform(sound),
        recording_seconds=sound.duration,
        loudest=loudest,
        opens_quietly=quiet_opening(along, is_own=own) is not None,
        ducking=tuple(duck_curve(recorded, talks)) if recorded else (),
    )


def talks_along(video: Path, part: tuple[float, float]) -> Sequence[Talk]:
    """Return the talk between two seconds of a video. There is none if it has no sound that can be read."""
    try:
        return talk_of(video, 0, Fraction(part[0]), Fraction(part[1]))
    except MediaError:
        return ()


def best_stretch(listener: Listener | None, sound_file: Path, seconds: float) -> float:
    """Return the second of a recording at which the stretch of some length begins in which it is best heard.

    A short bang gets the middle of its stretch, and so does the change from one loud sound to another.
    """
    sound = load_sound(sound_file)
    if sound.duration <= seconds:
        return 0.0
    first = max(0.0, min(full_level(sound).loudest - _SEARCHED / 2, sound.duration - _SEARCHED))
    searched = first, min(sound.duration, first + _SEARCHED)
    placed = PlacedSound.alone(sound, SoundConfig())
    times = np.arange(_STEP / 2, searched[1] - first, _STEP)
    try:
        strength = placed.along(first + times, searched).strength()[1].copy()
    except UnheardError:
        return 0.0
    every = round(max(_MIN_NAMED_DISTANCE, times[-1] / _MAX_NAMED) / _STEP)
    named = placed.along(first + times[every // 2 :: every], searched)
    heard = passages(listen(named, listener)) if listener else []
    for each in heard:
        if each.effect == NO_EFFECT:
            strength[(times >= each.begin) & (times < each.end)] *= _PICTURELESS
    count = min(len(times), round(seconds / _STEP))
    scores = np.convolve(strength, np.sin(np.pi * (np.arange(count) + 0.5) / count), "valid")
    starts = _STEP * np.arange(len(scores))
    for before, after in pairwise(heard):
        if NO_EFFECT in (before.effect, after.effect):
            continue
        place = int(np.abs(starts + seconds / 2 - before.end).argmin())
        sides = np.split(strength[place : place + count], [round(before.end / _STEP) - place])
        is_loud = all(_STEP * len(side) > _SHORTEST and side.mean() >= _CLEAR for side in sides)
        if is_loud and before.is_clear and after.is_clear and scores[place] >= scores.max() / 2:
            return round(first + place * _STEP, 1)
        if before.weight and after.weight:
            from_an_end = np.minimum(before.end - starts, starts + seconds - before.end)
            scores[(from_an_end > -_MIN_NAMED_DISTANCE) & (from_an_end < _SHORTEST)] *= _WITH_SLIVER
    is_top = np.append(scores[1:] <= _LEVEL * scores[:-1], True)
    place = int(np.argmax(is_top & (scores >= _AS_GOOD * scores.max())))
    return round(first + place * _STEP, 1)


def _drawable(shares: dict[str, float]) -> dict[str, float]:
    """Count what would be sampled as having no effect, since the page samples only when it is asked to."""
    if SAMPLED in shares:
        shares[NO_EFFECT] += shares.pop(SAMPLED)
    return dict(sorted(shares.items(), key=lambda item: -item[1]))


def _waveform(sound: Sound) -> tuple[float, ...]:
    return tuple(peaks(sound, _PEAKS)[1].round(4).tolist())
