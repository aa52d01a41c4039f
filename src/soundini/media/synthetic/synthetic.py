"""A synthetic sound for each built-in effect, for people who have no recording at hand."""

from typing import Protocol

from soundini.media.sound import Sound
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


def file_name(effect: str) -> str:
    return f"{effect.replace('_', ' and ')} (synthetic).wav"
