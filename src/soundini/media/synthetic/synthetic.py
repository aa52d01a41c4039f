"""A synthetic sound for each built-in effect, for people who have no recording at hand."""

from collections.abc import Callable, Sequence
from inspect import signature

from soundini.media.sound import Sound, fit_sound
from soundini.media.synthetic import ambiences, hits, sounds
from soundini.media.synthetic.music import music

SYNTHETIC: dict[str, Callable[..., Sound]] = {
    "fire": sounds.crackle,
    "explosion": hits.explosion,
    "thunderstorm": sounds.thunder,
    "rain": sounds.shower,
    "sea": sounds.surf,
    "river": ambiences.river,
    "snow_wind": sounds.wind,
    "underwater": sounds.bubbles,
    "applause": ambiences.applause,
    "birds": ambiences.birds,
    "fireworks": ambiences.fireworks,
    "gust": hits.gust,
    "impact": hits.impact,
    "music": music,
    "night": ambiences.night,
    "quake": hits.quake,
    "shatter": hits.shatter,
    "siren": ambiences.siren,
    "smoke": ambiences.smoke,
    "sparks": hits.sparks,
}
_LOOP_SECONDS = 30.0
"""Maximum length to synthesise for a sound without onsets. A longer sound is looped."""


def sound_of(effect: str, seconds: float, times: Sequence[float], seed: int) -> Sound:
    """Synthesise the sound of an effect. A sound with onsets, such as thunder, has them at the seconds ``times``."""
    synthesise, length = SYNTHETIC[effect], max(seconds, 1.0)
    if "hits" in signature(synthesise).parameters:
        return synthesise(length, seed=seed, hits=times)
    return fit_sound(synthesise(min(length, _LOOP_SECONDS), seed=seed), seconds, loop=True)


def file_name(effect: str) -> str:
    return f"{effect.replace('_', ' and ')} (synthetic).wav"
