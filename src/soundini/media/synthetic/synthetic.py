"""A synthetic sound for each built-in effect, for people who have no recording at hand."""

from collections.abc import Sequence
from typing import Protocol

from soundini.media.sound import Sound, fit_sound
from soundini.media.synthetic import ambiences, hits, sounds
from soundini.media.synthetic.music import music


class Synthesiser(Protocol):
    def __call__(self, seconds: float, *, seed: int = 0) -> Sound: ...


SYNTHETIC: dict[str, Synthesiser] = {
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


_HITTING = {
    "explosion": hits.explosion,
    "thunderstorm": sounds.thunder,
    "fireworks": ambiences.fireworks,
    "impact": hits.impact,
    "music": music,
    "shatter": hits.shatter,
}
_LONGEST = 30.0
"""Seconds after which a sound without hits repeats."""


def sound_of(effect: str, seconds: float, times: Sequence[float], seed: int) -> Sound:
    """Synthesise the sound of an effect. If it is one that hits, it does so at some seconds."""
    if effect in _HITTING:
        return _HITTING[effect](max(seconds, 1.0), seed, times)
    return fit_sound(
        SYNTHETIC[effect](min(max(seconds, 1.0), _LONGEST), seed=seed), seconds, loop=True
    )


def file_name(effect: str) -> str:
    return f"{effect.replace('_', ' and ')} (synthetic).wav"
