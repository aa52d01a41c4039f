"""The settings of a sound, which are the section ``sound`` of a recipe. The docstring of each is the help that users read."""

from fractions import Fraction
from typing import Annotated, Literal

from pydantic import Field, ValidationInfo, field_validator, model_validator

from soundini.config.parsing import (
    Followed,
    parse_band,
    parse_envelope,
    parse_heard_as,
    parse_moment,
    parse_points,
    parse_shift,
    parse_time,
)
from soundini.config.pointing import (
    AT_TIMES,
    DETECTED,
    during_as_text,
    parse_during,
    parse_times,
    times_as_text,
)
from soundini.config.section import Section, Share
from soundini.errors import Message

_PARSERS = {
    "heard_as": parse_heard_as,
    "begin": parse_time,
    "end": parse_time,
    "at": lambda text: text == AT_TIMES or parse_moment(text),
    "loudest_at": lambda text: text == AT_TIMES or parse_moment(text),
    "during": parse_during,
    "envelope": parse_envelope,
    "band": parse_band,
    "envelope_points": parse_points,
    "times": parse_times,
}
"""Parsers of the sound settings that people write as text."""
_TimeText = Annotated[str, Field(max_length=100, coerce_numbers_to_str=True)]


class SoundConfig(Section):
    """The kind of the sound, its place in the video, and how the effect follows it."""

    heard_as: str = Field(default="", max_length=2000)
    """What the sound is, if it is misheard: ``rain``. A mixture is ``rain=0.7,thunderstorm=0.3``; a change in the course of the
    sound is ``0s:fire,4.2s:rain``."""
    called: str = Field(default="auto", max_length=2000)
    """Name of the sound, which helps to recognise its kind: ``auto`` for its file name and tags, or your words; empty to ignore
    names."""
    table: str = Field(default="", max_length=200_000)
    """CSV rows that override the built-in table, which maps each class of sound to an effect or a material."""
    track: int = Field(default=0, ge=0, le=999)
    """Number of the sound track, from 1; 0 for the default track, or the first audible one."""
    begin: _TimeText = ""
    """Start of the part of the recording that is used, ``1:10`` or ``70s``; other settings count from there."""
    end: _TimeText = ""
    """End of the part that is used."""
    at: _TimeText = ""
    """Start of the sound in the video: a time (``0:05``, ``5s``) or a frame (``120``). The word ``times`` starts it at each hit
    that you give. By default it starts with the edited part, and the video's own sound stays with its pictures."""
    loudest_at: _TimeText = ""
    """Move the sound so that its loudest moment falls on a time (``5s``) or a frame (``120``) of the video. The word ``times``
    puts it on each hit that you give."""
    during: str = Field(default="", max_length=20_000, coerce_numbers_to_str=True)
    """When the effect and its sound play, in seconds of the video: ``0s-3s``, or ``5s-`` to the end. Commas join several
    spans. The sound restarts with each span, unless you set its start or it is the video's own."""
    transition: float = Field(default=0.5, ge=0, le=10)
    """Seconds in which the edit arrives where it begins within a clip, and leaves where it ends; 0 is a cut."""
    offset: float = Field(default=0.0, ge=-86400, le=86400)
    """Seconds by which the sound starts later. A negative number skips its beginning."""
    gain: float = Field(default=1.0, ge=0, le=100)
    """Factor on the sound's amplitude. It also affects the picture: below 1, the effect is weaker too."""
    volume: float = Field(default=1.0, ge=0, le=100)
    """Volume of the sound in the output, where 1 is the volume of the recording. It does not affect the picture."""
    loop: bool = False
    """Repeat a sound that is shorter than the video."""
    window: float = Field(default=0, ge=0, le=60)
    """Seconds of sound around a frame from which its class is recognised; 0 classifies each passage as a whole."""
    passages: Literal["all", "undrawn"] = "all"
    """``undrawn`` follows only the passages of the sound that are clear and that no effect draws."""
    typical: Share = 0.8
    """How far the likeliest kind of a sound is favoured over the others. With 0, doubt draws a mixture of effects."""
    envelope: Followed | Annotated[str, Field(max_length=200_000)] = "loudness"
    """What the effect's level follows: ``loudness``, ``onset``, ``beat``, nothing (``off``), or your curve over the seconds of
    the sound, ``0s:0,1.5s:1,3s:0.3``. ``loudness*0s:0,1.5s:1`` multiplies both."""
    every: int = Field(default=1, ge=1, le=64)
    """Follow only every Nth beat, with ``sound.envelope=beat`` or the effect ``music``: 4 is the first of a bar of four."""
    times: str = Field(default=DETECTED, max_length=200_000, coerce_numbers_to_str=True)
    """Seconds of the video at which the effect hits, in place of the hits or beats that are heard: ``1.5,3,1:10``; ``none`` for
    no hit, ``auto`` for those that are heard."""
    band: str = Field(default="", max_length=100)
    """Frequencies that the level follows: ``bass``, ``mids``, ``highs`` or ``20-150Hz``; empty for all."""
    speech: Literal["auto", "followed"] = "auto"
    """With ``auto``, speech and microphone noise over a continuous sound, such as rain, do not raise the level.
    With ``followed`` they do."""
    attack: float = Field(default=0.05, ge=0, le=10)
    """Seconds that the level takes to rise."""
    release: float = Field(default=0.4, ge=0, le=10)
    """Seconds that the level takes to fall."""
    envelope_range: float = Field(default=30, gt=0, le=120)
    """Decibels between the full effect and none."""
    envelope_curve: float = Field(default=1.7, ge=0.2, le=5)
    """Exponent of the loudness: with 1.7, a sound that is 10 dB quieter has half the effect; with 1, two thirds."""
    envelope_floor: Share = 0.0
    """Minimum level, except in silence."""
    envelope_points: str = Field(default="", max_length=2000)
    """A curve that is added to the level, over the seconds of the sound: ``0.5s:0,1s:0.6,1.5s:0`` adds up to 0.6 around the first
    second. Values between the points are interpolated; nothing is added before the first and after the last."""

    @field_validator("offset", "transition", "window", "attack", "release", mode="before")
    @classmethod
    def _read_seconds(cls, value: object) -> object:
        """Read seconds with or without a unit."""
        return parse_shift(value) if isinstance(value, str) else value

    _read_list = field_validator("times", mode="before")(times_as_text)
    _read_spans = field_validator("during", mode="before")(during_as_text)

    @field_validator(*_PARSERS)
    @classmethod
    def _check_text(cls, value: str, info: ValidationInfo) -> str:
        if value.strip() or info.field_name == "envelope":
            _PARSERS[info.field_name or ""](value)
        return value.strip()

    @model_validator(mode="after")
    def _check_timing(self) -> SoundConfig:
        if self.at and self.loudest_at:
            raise ValueError(
                Message("sound.at and sound.loudest_at both place the sound; give one of them")
            )
        if AT_TIMES in (self.at, self.loudest_at) and not parse_times(self.times):
            raise ValueError(Message("the sound is to play at each of sound.times; give these too"))
        if self.part[1] is not None and self.part[1] <= self.part[0]:
            raise ValueError(
                Message(
                    "sound.end ({end}) is before sound.begin ({begin})",
                    {"end": self.end, "begin": self.begin or 0},
                )
            )
        return self

    @property
    def part(self) -> tuple[Fraction, Fraction | None]:
        """Start and end in seconds of the part of the recording that is used. An end of None means the end of the recording."""
        return parse_time(self.begin or "0"), parse_time(self.end) if self.end else None
