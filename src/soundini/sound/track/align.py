"""Align a recording with the frames of a video, and measure the strength of the edit in each frame.

The *strength* is an envelope from 0 to 1. It follows the loudness, unless the user draws a curve or ties it to the beat. The
*full level* of a recording is the reference loudness that maps to 1. The *ear* is the sound classifier.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Protocol

import numpy as np

from soundini.config.parsing import parse_band, parse_envelope, parse_points
from soundini.config.pointing import parse_during, parse_times
from soundini.config.sound import SoundConfig
from soundini.errors import UnheardError
from soundini.media.decoding import AUDIBLE_PEAK
from soundini.media.loudness import (
    ONSET_LEAD,
    envelope,
    full_level,
    levelled,
    onset_levels,
    onset_times,
)
from soundini.media.meter import MOMENTARY_SECONDS
from soundini.media.sound import Sound, Stretch, fit_sound, in_band, require_audible, resample
from soundini.sound.hearing.ambience import AMBIENCE_MARGIN_DB
from soundini.sound.hearing.bands import apply_gains
from soundini.sound.hearing.ear import CONTEXT_SECONDS, Ear, embedded_ear
from soundini.sound.hearing.microphone import MicrophoneNoise, find_microphone_noise, replace_noisy
from soundini.sound.hearing.triggers import all_triggers
from soundini.sound.track.faint_opening import LONG_SILENCE_SECONDS, raise_faint_opening
from soundini.sound.track.names import named_classes
from soundini.sound.track.piece import SAMPLE_RATE, Piece
from soundini.sound.track.speech import speech_gains
from soundini.sound.track.timeline import CUT, Span, presence, repeated

UNSEEN = 0.01
"""Threshold below which a strength is invisible: no pixel changes by more than two or three of 255 levels."""
MIN_NETWORK_SECONDS = 0.1
"""Minimum length of the sound that is passed to a network."""
FAINT_BAND = 0.03
"""Minimum reference level of a frequency band, as a fraction of the whole sound's, so that a quiet band stays quiet."""
MUSIC_CONTEXT_SECONDS = 10
"""Minimum length of the music that is analysed before and after the frames."""
MUSIC_BLOCK = 60
"""Music is analysed in aligned blocks of this many seconds, so that a short edit and its previews get identical results."""
CLEAR_BEAT = 0.5
"""Minimum clarity for a beat to be followed."""
GIVEN_STRENGTH = 0.7
"""Minimum strength of an onset that the user places, so that it shows even in silence."""
RAISE_BELOW_RATIO = 0.8
"""An onset is raised if the loudness envelope gives less than this fraction of the strength that its peak level implies."""


class Loader(Protocol):
    """Loads the part of a recording between two times, in seconds."""

    def __call__(self, *, start: float, end: float) -> Sound: ...


@dataclass(frozen=True, eq=False)
class PlacedSound:
    """A sound placed on the timeline of a video.

    Args:
        sound: None for an effect without a sound, whose strength comes from the user's curve.
        start: second of the video at which the recording begins.
        load: loads more of the recording, if ``sound`` is only a part of it.
    """

    sound: Sound | None
    config: SoundConfig
    start: float
    load: Loader | None = None

    @classmethod
    def alone(cls, sound: Sound, config: SoundConfig) -> PlacedSound:
        """Place a sound at its configured offset, without a video."""
        return cls(sound, config, config.offset)

    @classmethod
    def playing(
        cls, sound: Sound | None, config: SoundConfig, plays: Sequence[Span], span: Span
    ) -> PlacedSound:
        """Place a whole recording at each of its :func:`~soundini.sound.track.timeline.plays_of`, within a span of the video."""
        if sound is not None and len(plays) > 1:
            sound = repeated(sound, plays, span, loop=config.loop)
            config = config.model_copy(update={"loop": False})
        return cls(sound, config, plays[0][0])

    def along(self, times: Sequence[float] | np.ndarray, span: tuple[float, float]) -> AlignedSound:
        """Align the sound with moments of the video.

        Args:
            times: seconds of the video, such as the middle of each frame.
            span: seconds at which the first frame begins and the last one ends.
        """
        begin, end = span
        offset = self.start - begin
        loops = self.sound is not None and self.config.loop
        if self.sound is not None and offset <= 0 and offset + self.sound.duration >= end - begin:
            loops = False  # looping would wrap its end around into the context before its start
        config = self.config.model_copy(update={"offset": offset, "loop": loops})
        times = np.asarray(times, float) - begin
        return AlignedSound(self.sound, config, times, end - begin, self.load, begin)


@dataclass(frozen=True, eq=False)
class AlignedSound:
    """A sound aligned with a range of frames.

    Args:
        config: the settings of the sound. The offset, like ``times``, is relative to the start of the first frame.
        duration: seconds until the end of the last frame.
        began: second of the video at which the first frame begins.
        shows_onsets: whether the user has chosen an effect with onsets. If so, microphone bumps are not suppressed.
        after_silence: whether the beginning of the sound is an onset.
        borders: times of the borders between passages (stretches with one kind of sound), each normalised separately.
        ambiences: the indices of the passages that are clearly not noise, and so are shown even if they are faint.
        unchanged: the time spans of passages without an effect, such as speech. The edit is not held into them.
    """

    sound: Sound | None
    config: SoundConfig
    times: np.ndarray
    duration: float
    load: Loader | None = None
    began: float = 0.0
    shows_onsets: bool = False
    after_silence: bool = True
    borders: tuple[float, ...] = ()
    ambiences: tuple[int, ...] = ()
    unchanged: tuple[Span, ...] = ()

    @cached_property
    def given_times(self) -> np.ndarray | None:
        """The onsets in ``sound.times``, in seconds from the first frame, or None if onsets are detected."""
        given = parse_times(self.config.times)
        return None if given is None else np.array(given) - self.began

    @property
    def is_silent(self) -> bool:
        """Whether there is a sound, of which nothing is heard along the frames."""
        return bool(self.sound and self._along_frames(_normalised(self.sound)).peak < AUDIBLE_PEAK)

    @property
    def follows_beat(self) -> bool:
        return parse_envelope(self.config.envelope)[0] == "beat"

    @property
    def starts_in_quiet_opening(self) -> bool:
        """Whether the first frames lie in a quiet opening of the recording, which has no onsets even if it is shown."""
        quiet_until = full_level(self.sound).silence if self.sound else 0.0
        return quiet_until > max(LONG_SILENCE_SECONDS, self.moments[0])

    @property
    def moments(self) -> np.ndarray:
        """The position in the recording at each of ``times``, in seconds."""
        moments = self.times - self.config.offset
        return moments % self.sound.duration if self.sound and self.config.loop else moments

    @cached_property
    def piece(self) -> Piece:
        """The analysis of the music around the frames, or a steady beat without a sound. Its times do not wrap when it loops."""
        first = -self.config.offset
        begin = MUSIC_BLOCK * math.floor((first - MUSIC_CONTEXT_SECONDS) / MUSIC_BLOCK)
        end = MUSIC_BLOCK * math.ceil((first + self.duration + MUSIC_CONTEXT_SECONDS) / MUSIC_BLOCK)
        if (sound := self.sound) is None:
            return Piece.steady(begin, end)
        require_audible(sound)
        if self.load is not None and self.duration <= MUSIC_BLOCK and end > 0:
            sound = self.load(start=max(0, begin), end=end)
        full = _normalised(sound)
        loaded = 0.0 if sound.stretch is None else sound.stretch.begin
        if not self.config.loop:
            begin = max(begin, math.floor(loaded))  # whole seconds keep the grid of the analysis
            end = max(min(end, loaded + full.duration), begin + MIN_NETWORK_SECONDS)
        gain = 1 / full_level(full).reference
        around = fit_sound(
            full.mono(), end - begin, offset_s=loaded - begin, gain=gain, loop=self.config.loop
        )
        return Piece.of(resample(around, SAMPLE_RATE).samples[0], begin)

    def beats(self) -> np.ndarray:
        """Return the beats that the edit follows, in seconds from the first frame."""
        if self.given_times is not None:
            return self.given_times
        piece = self.piece
        followed = piece.every(self.config.every) & (piece.clarity >= CLEAR_BEAT)
        return piece.beats[followed] + self.config.offset

    @cached_property
    def during(self) -> list[Span]:
        """The spans of ``sound.during``, in seconds from the first frame. A span that starts with the video has no fade-in."""
        spans = parse_during(self.config.during) or [(0.0, math.inf)]
        return [((begin or -math.inf) - self.began, end - self.began) for begin, end in spans]

    @property
    def presence(self) -> np.ndarray:
        """A weight per frame: 1 within :attr:`during` and 0 outside, with fades of ``sound.transition`` seconds."""
        return presence(self.during, self.times, self.config.transition, self.config.transition)

    def strength(self) -> tuple[Sound | None, np.ndarray]:
        """Return the sound as it is heard along the frames, and its strength at each time, in [0, 1].

        The sound is normalised to a peak of 1 once, before the gain, so its changes in loudness survive.

        Raises:
            MediaError: the sound is silent.
            UnheardError: the sound is silent along the frames.
        """
        heard, loudness = self.loudness
        return heard, self.shaped(loudness)

    @cached_property
    def loudness(self) -> tuple[Sound | None, np.ndarray]:
        """The result of :meth:`strength` before :meth:`shaped` applies the user's settings."""
        if self.sound is None:
            return None, np.ones(len(self.times), np.float32)
        heard, loudness = self._envelope(self.sound)
        return self._muted_outside_during(heard), loudness

    @property
    def as_recorded(self) -> Sound | None:
        """The sound along the frames at the level of its recording, without the gain."""
        if (heard := self.loudness[0]) is None or self.sound is None:
            return None
        level = np.float32(full_level(self.sound).peak / self.config.gain)
        return replace(heard, samples=heard.samples * level)

    @property
    def without_noise(self) -> Sound | None:
        """The sound along the frames, for onset detection. Speech and microphone noise are turned down."""
        if self._ducked is None:
            return self.loudness[0]
        return self._muted_outside_during(self._along_frames(self._ducked))

    @property
    def recording(self) -> Sound:
        """The recording around the frames, before the gain. Speech and microphone noise over it are turned down."""
        return self._ducked or self._context()

    @cached_property
    def _noises(self) -> tuple[np.ndarray | None, MicrophoneNoise]:
        """The gains that turn speech down in :meth:`_context`, and the microphone noise in it."""
        if self.sound is None or self.config.speech == "followed" or self.config.band:
            return None, MicrophoneNoise()
        waveform = resample(self._context().mono(), Ear.sample_rate).samples[0]
        ear = embedded_ear()
        of_speech, said = speech_gains(ear, waveform), self.config.heard_as
        if self.shows_onsets:
            return of_speech, MicrophoneNoise()
        named = named_classes(said or self.called, all_triggers())
        noise = find_microphone_noise(ear, waveform, named, is_said=bool(said), of_speech=of_speech)
        return of_speech, noise

    @property
    def microphone_noise(self) -> MicrophoneNoise:
        return self._noises[1]

    def _context(self) -> Sound:
        """Return the part of the normalised recording around the frames that is passed to the classifier."""
        assert self.sound is not None
        once, full = self.played_once(), _normalised(self.sound)
        around, before = once._around(full, CONTEXT_SECONDS / 2, gain=1.0)
        return replace(around, stretch=Stretch(-once.config.offset - before, full_level(full)))

    @cached_property
    def _ducked(self) -> Sound | None:
        """The normalised recording around the frames with speech and microphone noise turned down, or None without any."""
        of_speech, noise = self._noises
        if not (gains := [each for each in (of_speech, noise.gains) if each is not None]):
            return None
        around = self._context()
        samples = apply_gains(around.samples, around.sample_rate, np.min(gains, 0))
        before, after = (
            full_level(Sound(x, around.sample_rate)) for x in (around.samples, samples)
        )
        level = full_level(around)
        level = replace(level, reference=after.reference / before.reference * level.reference)
        assert around.stretch is not None
        return replace(around, samples=samples, stretch=replace(around.stretch, level=level))

    def for_ear(self) -> AlignedSound:
        """Return the sound for the classifier: not looped, and without microphone noise, which sounds like thunder or knocks."""
        if (gains := self.microphone_noise.gains) is None:
            return self.played_once()
        around = self._context()
        samples = replace_noisy(around.samples, around.sample_rate, gains)
        return replace(self.played_once(), sound=replace(around, samples=samples))

    @property
    def called(self) -> str:
        """The name of the sound, which helps to recognise its kind."""
        return (
            self.sound.called if self.sound and self.config.called == "auto" else self.config.called
        )

    def played_once(self) -> AlignedSound:
        """Map the frames of a looping sound into its first repetition, so that all repetitions are classified alike."""
        if self.sound is None or not self.config.loop:
            return self
        config = self.config.model_copy(update={"offset": 0.0, "loop": False})
        return replace(self, config=config, times=self.moments, duration=self.sound.duration)

    def with_brief_onsets(self, loudness: np.ndarray) -> np.ndarray:
        """Raise a loudness envelope at onsets that are too short to register in it, such as claps between words."""
        heard, config = self.without_noise, self.config
        if self.sound is None or heard is None or config.band or self.given_times is not None:
            return loudness
        level, onsets = full_level(self._ducked or self.sound), onset_times(heard)
        decibels = onset_levels(heard, onsets, level.reference / level.peak)
        targets = np.clip(1 + decibels / config.envelope_range, 0, 1) ** config.envelope_curve
        raised = loudness.copy()
        for onset, strength in zip(onsets, np.minimum(targets, GIVEN_STRENGTH), strict=True):
            begins = onset + ONSET_LEAD
            ages = np.array([0, MOMENTARY_SECONDS, -np.log(UNSEEN) * config.release])
            first, stop, end = np.searchsorted(self.times, begins + ages)
            if loudness[first:stop].max(initial=0) < strength * RAISE_BELOW_RATIO:
                decay = np.exp((begins - self.times[first:end]) / max(config.release, 1e-3))
                raised[first:end] = np.maximum(raised[first:end], strength * decay)
        return raised

    @property
    def follows_loudness(self) -> bool:
        return parse_envelope(self.config.envelope)[0] == "loudness"

    def shaped(self, strength: np.ndarray) -> np.ndarray:
        """Apply the user's settings to a strength: the beat, a curve, added points, and ``sound.during``."""
        strength = self.with_curve(self._pulsed(strength) if self.follows_beat else strength)
        return strength * presence(self.during, self.times, 0, self.config.transition)

    def with_curve(self, strength: np.ndarray) -> np.ndarray:
        """Multiply a strength by the curve of ``sound.envelope``, and add ``sound.envelope_points``."""
        if curve := parse_envelope(self.config.envelope)[1]:
            at, value = np.array(curve).T
            strength = strength * np.interp(self.moments, at, value).astype(np.float32)
        if points := parse_points(self.config.envelope_points):
            added = np.interp(self.moments, *zip(*points, strict=True), left=0, right=0)
            strength = np.clip(strength + added, 0, 1).astype(np.float32)
        return strength

    def _along_frames(self, sound: Sound) -> Sound:
        config, offset = self.config, self._offset(sound)
        heard = fit_sound(sound, self.duration, offset_s=offset, gain=config.gain, loop=config.loop)
        if config.loop and 0 < config.offset <= min(self.during)[0] + CUT:
            # Mute the loop before its start: that part is never played, and must not leak into the envelope.
            heard.samples[:, : round(config.offset * heard.sample_rate)] = 0
        return heard

    def _muted_outside_during(self, heard: Sound) -> Sound:
        if not self.config.during:
            return heard
        times = np.arange(heard.samples.shape[1]) / heard.sample_rate
        return replace(heard, samples=heard.samples * presence(self.during, times, CUT))

    def _envelope(self, sound: Sound) -> tuple[Sound, np.ndarray]:
        require_audible(sound)
        config = self.config
        full = _normalised(sound)
        heard = self._along_frames(full)
        if heard.peak < AUDIBLE_PEAK:
            raise UnheardError(
                "nothing is heard along the part that is edited: the sound is silent there, or ends before; "
                "see sound.offset, sound.gain and sound.loop"
            )
        recording = raise_faint_opening(self._ducked or full)
        driving = heard if recording is full else self._along_frames(recording)
        reference = full_level(self._ducked or full).reference
        if (band := parse_band(config.band)) is not None:
            driving = in_band(heard, *band)
            reference = max(full_level(in_band(full, *band)).reference, FAINT_BAND * reference)
        elif self.borders:
            numbers = range(len(self.borders) + 1)
            ranges = [
                config.envelope_range + AMBIENCE_MARGIN_DB * (n in self.ambiences) for n in numbers
            ]
            driving = levelled(driving, self.borders, config.gain * reference, ranges)
        followed = parse_envelope(config.envelope)[0]
        return heard, envelope(
            driving,
            self.times.tolist(),
            kind="loudness" if followed == "beat" else followed,
            reference=reference,
            attack=0.0 if followed == "beat" else config.attack,
            release=config.release,
            range_db=config.envelope_range,
            curve=config.envelope_curve,
            floor=config.envelope_floor,
        )

    def _pulsed(self, loudness: np.ndarray) -> np.ndarray:
        """Make a strength jump at each beat and decay until the next. Where the music has no beat, it is unchanged."""
        config = self.config
        beats = np.array([-np.inf, *self.beats()])
        ages = self.times - beats[np.searchsorted(beats, self.times, "right") - 1]
        pulse = np.maximum(np.exp(-ages / max(config.release, 1e-3)), config.envelope_floor)
        if self.given_times is not None:
            return (np.maximum(loudness, GIVEN_STRENGTH) * pulse).astype(np.float32)
        piece = self.piece
        clarity = np.interp(self.times - config.offset, piece.beats, piece.clarity)
        share = np.minimum(clarity / CLEAR_BEAT, 1)
        return (loudness * (1 - share * (1 - pulse))).astype(np.float32)

    def for_network(
        self, sample_rate: int, window_seconds: float, *, inside: bool = False
    ) -> tuple[np.ndarray, np.ndarray, float | None]:
        """Return the mono samples around the frames, the frame times within those samples, and the configured window length.

        Sound before and after the video is included. Times outside the sound are clamped to it, since silence would hide its
        class.

        Args:
            window_seconds: the network's own window.
            inside: whether windows must lie wholly inside the sound. To an encoder, its beginning sounds like a bang.
        """
        assert self.sound is not None
        config = self.config
        half = (config.window or window_seconds) / 2
        around, before = self._around(_normalised(self.sound), half, config.gain)
        margin = min(half, around.duration / 2) if inside else 0
        times = (self.times + before).clip(margin, around.duration - margin)
        return resample(around.mono(), sample_rate).samples[0], times, config.window or None

    def _around(self, sound: Sound, seconds: float, gain: float) -> tuple[Sound, float]:
        """Cut out the sound under the frames plus a margin of up to ``seconds`` on each side. Also return the leading margin."""
        offset, loop = self._offset(sound), self.config.loop
        before = after = seconds
        if not loop:
            before = min(before, -offset)
            after = min(after, offset + sound.duration - self.duration)
        length = max(before + self.duration + after, MIN_NETWORK_SECONDS)
        return fit_sound(sound, length, offset_s=offset + before, gain=gain, loop=loop), before

    def _offset(self, sound: Sound) -> float:
        """Return the offset of the samples, which may begin later than the recording."""
        return self.config.offset + (0.0 if sound.stretch is None else sound.stretch.begin)


def _normalised(sound: Sound) -> Sound:
    """Normalise a sound to a peak of 1, and remove its DC offset."""
    level = full_level(sound)
    centred = sound.centred()
    scaled = replace(level, peak=1.0, reference=level.reference / level.peak)
    stretch = replace(sound.stretch or Stretch(0.0, level), level=scaled)
    return Sound(centred.samples / np.float32(level.peak), sound.sample_rate, stretch)
