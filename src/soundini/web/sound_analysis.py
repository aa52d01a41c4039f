"""Analyse a sound along the part of a video, as an edit hears it: for the page's timeline."""

from collections.abc import Mapping
from pathlib import Path

import numpy as np

from soundini.config.recipe import Recipe
from soundini.errors import UnheardError
from soundini.hearing.listener import NO_EFFECT, Listener
from soundini.hearing.said import short_name
from soundini.hearing.table import SAMPLED
from soundini.media.loudness import full_level, peaks
from soundini.media.sound import Sound, load_sound
from soundini.soundtrack.align import PlacedSound
from soundini.soundtrack.hearing import is_drawn, listen
from soundini.soundtrack.opening import quiet_opening
from soundini.soundtrack.passages import NOTICED, passages, sound_doubts
from soundini.soundtrack.strikes import without_attack
from soundini.soundtrack.timeline import plays_of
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


def analyse_sound(
    listener: Listener | None,
    sound_file: Path,
    part: tuple[float, float],
    recipe: Recipe,
    frame_rate: float,
    *,
    own: bool,
) -> Heard:
    """Analyse the sound along a part of a video.

    A part in which the sound is silent has a strength of 0 throughout.

    Args:
        part: seconds of the video at which it begins and ends.
        own: whether the sound is the video's own.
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
    if recipe.window.chained:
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
        if (heard := track.main_class) is not None and heard.effect == SAMPLED:
            undrawn = heard.name
        sure = next(iter(mean), None) != NO_EFFECT and not any(sound_doubts(track))
        clear = (each for each in passages(track) if each.weight >= NOTICED and each.is_clear)
        stretches = tuple((p.begin, p.end, p.effect) for p in clear if is_drawn(p.effect))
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
    )


def _drawable(shares: dict[str, float]) -> dict[str, float]:
    """Count what would be sampled as having no effect, since the page samples only when it is asked to."""
    if SAMPLED in shares:
        shares[NO_EFFECT] += shares.pop(SAMPLED)
    return dict(sorted(shares.items(), key=lambda item: -item[1]))


def _waveform(sound: Sound) -> tuple[float, ...]:
    return tuple(peaks(sound, _PEAKS)[1].round(4).tolist())
