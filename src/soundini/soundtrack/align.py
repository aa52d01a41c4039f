"""Align a sound with frames: one target embedding and one strength for each frame."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from fractions import Fraction

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.config.recipe import SoundConfig
from soundini.config.written import (
    parse_band,
    parse_envelope,
    parse_moment,
    parse_points,
)
from soundini.errors import UnheardError
from soundini.joint.protocol import JointSpace, KnowsSoundClasses, KnowsTypicalSounds, NamesSounds
from soundini.kinds import NO_EFFECT
from soundini.media.decoding import AUDIBLE_PEAK
from soundini.media.loudness import Level, envelope, full_level
from soundini.media.sound import (
    Sound,
    Stretch,
    fit_sound,
    in_band,
    loop_seconds,
    require_audible,
    resample,
)
from soundini.soundtrack.names import labelled_shares, named_classes

UNSEEN = 0.01
"""Strength of an effect that changes no pixel by more than two or three of 255 levels."""
SHORTEST_PART = 0.1
"""Seconds of sound that are embedded at least."""
FAINT_BAND = 0.03
"""Level of a band, as a share of the whole sound's, below which it counts as quiet."""


UNNAMED_WEIGHT = 0.03
"""Weight of effects that the sound's name does not mention, if it mentions one."""


NO_EFFECT_WEIGHT = 0.3
"""Weight of "no effect" then: a name chooses between effects, but hardly says that there is one."""


@dataclass(frozen=True)
class SoundTrack:
    """The sound of each frame.

    Args:
        sound: the aligned sound, for listening.
        heard: embedding of the sound around each frame, weighted by the classes in its name.
        meant: embedding that each frame is edited by: what the user says the sound is, otherwise ``heard``.
        embeds: target of each frame: ``meant``, moved towards what is typical of its class.
        strength: envelope of each frame in [0, 1].
        named: classes that the sound's name mentions.
        described: class that the edit's text describes. Empty without a text, or if it describes none.
        moments: seconds into the sound at the middle of each frame.

    Shape:
        ``heard``, ``meant``, ``embeds``: ``[T, D]``; ``strength``: ``[T]``.
    """

    sound: Sound
    heard: Tensor
    meant: Tensor
    embeds: Tensor
    strength: Tensor
    named: tuple[str, ...] = ()
    moments: tuple[float, ...] = ()
    described: str = ""

    def picked(self, frames: list[int], sound: Sound) -> SoundTrack:
        """Return the track of some of the frames, with the sound that belongs to them."""
        return SoundTrack(
            sound=sound,
            heard=self.heard[frames],
            meant=self.meant[frames],
            embeds=self.embeds[frames],
            strength=self.strength[frames],
            named=self.named,
            moments=tuple(self.moments[frame] for frame in frames),
            described=self.described,
        )


def placed(
    config: SoundConfig,
    when: Callable[[Fraction | int], float],
    loudest: Callable[[], float],
    *,
    own: bool = False,
) -> SoundConfig:
    """Return the settings with the sound's place in the video given as an offset alone.

    Args:
        when: converts a time or a frame of the video to seconds from the start of the offset.
        loudest: returns the second of the sound at which its loudest moment begins.
        own: whether the sound is the video's own, which stays with its pictures unless it is moved.
    """
    offset = config.offset
    if place := config.at or config.loudest_at:
        offset += when(parse_moment(place)) - (loudest() if config.loudest_at else 0.0)
    elif own:
        offset += float(config.part[0])
    return config.model_copy(update={"offset": offset})


def align_sound(
    sound: Sound,
    times: Sequence[float],
    duration: float,
    joint: JointSpace,
    config: SoundConfig,
    began: float = 0.0,
    *,
    inside: bool = False,
) -> SoundTrack:
    """Align a sound with frames, and embed the sound around each frame.

    The sound is normalised to a peak of 1 once, before the gain, so its changes in loudness survive.

    Args:
        times: middle of each frame, seconds from the start of the first.
        duration: seconds from the start of the first frame to the end of the last.
        began: second of the recording at which the first frame starts, if the sound belongs to the pictures.
        inside: embed only windows that lie wholly inside the sound. To an encoder, its beginning sounds like a bang.

    Raises:
        MediaError: the sound is silent.
        UnheardError: the sound is silent along the frames.
        ConfigError: ``config.heard_as`` names what the joint space does not know.
    """
    config = _without_needless_loop(sound, duration, config, began)
    aligned, strength = align_strength(sound, times, duration, config, began)
    heard = _embed_around(
        _normalised(sound), times, duration, joint, _of_recording(sound, config, began), inside
    )
    heard, named = _weight_by_name(
        heard, sound.called if config.called == "auto" else config.called, joint
    )
    meant = heard
    moments = _moments([time + began for time in times], sound, config)
    if config.heard_as:
        meant = _embed_label(config.heard_as, moments, joint).to(heard)
    embeds = meant
    if config.typical and isinstance(joint, KnowsTypicalSounds):
        embeds = torch.lerp(meant, joint.typical_sounds(meant), config.typical)
    embeds = F.normalize(embeds, dim=-1)
    strengths = torch.from_numpy(strength)
    return SoundTrack(aligned, heard, meant, embeds, strengths, named, tuple(moments))


def align_strength(
    sound: Sound,
    times: Sequence[float],
    duration: float,
    config: SoundConfig,
    began: float = 0.0,
) -> tuple[Sound, np.ndarray]:
    """Return the aligned sound and its strength at each frame. This needs no models.

    Raises:
        MediaError: the sound is silent.
        UnheardError: the sound is silent along the frames.

    Shape:
        the strengths: ``[len(times)]``, in [0, 1].
    """
    require_audible(sound)
    config = _without_needless_loop(sound, duration, config, began)
    moments = _moments([time + began for time in times], sound, config)
    points = parse_points(config.envelope_points)
    full = _normalised(sound)
    config = _of_recording(sound, config, began)
    aligned = fit_sound(full, duration, offset_s=config.offset, gain=config.gain, loop=config.loop)
    if aligned.peak < AUDIBLE_PEAK:
        raise UnheardError(
            "nothing is heard along the part that is edited: the sound is silent there, or ends before; "
            "see sound.offset, sound.gain and sound.loop"
        )
    followed, curve = parse_envelope(config.envelope)
    band = parse_band(config.band)
    driving = aligned
    reference = full_level(full).reference
    if band is not None:
        driving = in_band(aligned, *band)
        reference = max(full_level(in_band(full, *band)).reference, FAINT_BAND * reference)
    strength = envelope(
        driving,
        times,
        kind=followed,
        reference=reference,
        attack=config.attack,
        release=config.release,
        range_db=config.envelope_range,
        curve=config.envelope_curve,
        floor=config.envelope_floor,
    )
    if curve:
        at, value = np.array(curve).T
        strength = strength * np.interp(moments, at, value).astype(np.float32)
    if points:
        added = np.interp(moments, *zip(*points, strict=True), left=0, right=0)
        strength = np.clip(strength + added, 0, 1).astype(strength.dtype)
    return aligned, strength


def _without_needless_loop(
    sound: Sound, duration: float, config: SoundConfig, began: float
) -> SoundConfig:
    """Do not repeat a sound that covers all frames: its end would be heard before its start."""
    start = config.offset - began
    covers = start <= 0 and start + sound.duration >= duration
    return config.model_copy(update={"loop": False}) if config.loop and covers else config


def _normalised(sound: Sound) -> Sound:
    """Normalise a sound to a peak of 1, and remove its DC offset."""
    level = full_level(sound)
    centred = sound.centred()
    stretch = replace(
        sound.stretch or Stretch(0.0, level), level=Level(1.0, level.reference / level.peak)
    )
    return Sound(centred.samples / np.float32(level.peak), sound.sample_rate, stretch)


def _of_recording(sound: Sound, config: SoundConfig, began: float) -> SoundConfig:
    """Return settings that place these samples where ``config`` places the whole recording."""
    skipped = 0.0 if sound.stretch is None else sound.stretch.begin
    return config.model_copy(update={"offset": config.offset - began + skipped})


def _weight_by_name(
    heard: Tensor, called: str, joint: JointSpace
) -> tuple[Tensor, tuple[str, ...]]:
    """Weight the detected kinds by the sound's name, and return the kinds that it mentions."""
    if not (isinstance(joint, KnowsSoundClasses) and isinstance(joint, NamesSounds)):
        return heard, ()
    classes = joint.sound_classes
    named = tuple(named_classes(called, classes))
    if not named:
        return heard, ()
    weight = dict.fromkeys(named, 1.0) | {NO_EFFECT: NO_EFFECT_WEIGHT}
    weights = torch.tensor([weight.get(name, UNNAMED_WEIGHT) for name in classes])
    shares = torch.tensor([[row[name] for name in classes] for row in joint.name_sounds(heard)])
    weighed = shares * weights
    return joint.embed_shares(weighed / weighed.sum(1, keepdim=True)).to(heard), named


def _embed_label(text: str, moments: Sequence[float], joint: JointSpace) -> Tensor:
    """Embed what the user says the sound is, at some of its moments."""
    known = joint if isinstance(joint, KnowsSoundClasses) else None
    shares = labelled_shares(text, moments, known.sound_classes if known else ())
    assert known is not None  # models without classes are refused
    return known.embed_shares(torch.from_numpy(shares))


def _moments(times: Sequence[float], sound: Sound, config: SoundConfig) -> list[float]:
    """Convert times of the video to seconds of the sound."""
    moments = [time - config.offset for time in times]
    if not config.loop:
        return moments
    period = loop_seconds(sound)
    return [moment % period for moment in moments]


def _embed_around(
    sound: Sound,
    times: Sequence[float],
    duration: float,
    joint: JointSpace,
    config: SoundConfig,
    inside: bool,
) -> Tensor:
    """Embed the sound around each frame.

    Sound before and after the video counts too. Where the sound has not begun or is over, its nearest part counts, since
    silence would hide its kind.
    """
    before = after = half = (config.window or joint.window_seconds) / 2
    if not config.loop:
        before = min(before, -config.offset)
        after = min(after, config.offset + sound.duration - duration)
    length = max(before + duration + after, SHORTEST_PART)
    around = fit_sound(
        sound,
        length,
        offset_s=config.offset + before,
        gain=config.gain,
        loop=config.loop,
    )
    mono = resample(around.mono(), joint.sample_rate)
    margin = min(half, length / 2) if inside else 0
    return joint.embed_sound(
        torch.from_numpy(mono.samples[0]),
        (torch.tensor(list(times), dtype=torch.float64) + before).clamp(margin, length - margin),
        config.window or None,
    )
