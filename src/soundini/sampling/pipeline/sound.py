"""Classify, measure and embed the sound that :class:`~soundini.SoundiniPipeline` is given.

The first step makes a *track*, with the class and the loudness of the sound at each frame. The last makes a ``Timeline`` from
it. Edits of files do the same in ``pictures/plan.py``, and both use the settings of the preset ``pipeline``.
"""

from dataclasses import replace

import numpy as np
from torch import Tensor

from soundini.config.presets import PIPELINE, load_preset
from soundini.errors import ConfigError
from soundini.media.sound import Sound, resample
from soundini.models.joint.phrases import PhraseSpace
from soundini.models.joint.samples import embed_samples
from soundini.models.joint.spectrogram import PAPER_FRONT_END, scale_to_reference
from soundini.models.packs.pack import ModelPack
from soundini.sampling.pipeline.config import PipelineConfig
from soundini.sampling.pipeline.targets import (
    as_targets,
    choose_looks,
    embed_classes,
    embed_moments,
)
from soundini.sampling.pipeline.timeline import Timeline
from soundini.sound.track.align import PlacedSound
from soundini.sound.track.dynamics import (
    BRIEF_ATTACK,
    Dynamics,
    last_heard,
    striking_effects,
    wait_for_bangs,
)
from soundini.sound.track.hearing import SoundTrack, listen
from soundini.sound.track.onsets import AGE_BEFORE_FIRST_ONSET, strength_and_onsets, without_attack
from soundini.sound.track.push import Push
from soundini.sound.track.stems import normalise_passages

_PRESET = load_preset(PIPELINE)
_MIN_OPENING_ONSET = 0.7
"""Minimum strength for the first frame of an explosion or of thunder to be treated as an onset."""


def hear_audio(
    pack: ModelPack, config: PipelineConfig, sound: Sound, times: np.ndarray, heard_as: str = ""
) -> SoundTrack:
    """Measure and classify a sound at the middles of the frames. Only a pack with CLIP gets classes."""
    if heard_as and not pack.has_looks:
        raise ConfigError("heard_as needs models with CLIP; use paper-small or paper-256")
    settings = _PRESET.sound.model_copy(
        update={
            "heard_as": heard_as,
            "envelope": "loudness" if config.follow_loudness else "off",
            "window": config.segment_seconds or 0,
        }
    )
    aligned = PlacedSound.alone(sound, settings).along(times, (0, max(sound.duration, times[-1])))
    return normalise_passages(listen(aligned, pack.listener if pack.has_looks else None, heard_as))


def embed_audio(pack: ModelPack, config: PipelineConfig, sound: Sound, times: np.ndarray) -> Tensor:
    """Embed the sound around each of ``times`` with the encoder that ``config`` names, ``[len(times), D]``."""
    pack = pack.with_sound_encoder(config.sound_encoder)
    if isinstance(joint := pack.joint, PhraseSpace):
        track = hear_audio(pack, config, sound, times)  # the classifier caches its result
        return as_targets(pack, embed_moments(track, pack), choose_looks(track, pack, "").by_frame)
    waveform = resample(sound, joint.sample_rate).samples[0]
    if getattr(joint, "front_end", None) is PAPER_FRONT_END:
        waveform = scale_to_reference(waveform)
    return embed_samples(joint, waveform, times, config.segment_seconds)


def make_timeline(
    pack: ModelPack, config: PipelineConfig, track: SoundTrack, z: Tensor | None
) -> Timeline:
    """Make the timeline of evenly spaced frames. Without the embeddings ``z``, the phrases of the track's classes guide them."""
    shown, rows = choose_looks(track, pack, ""), np.arange(len(track.strength))
    if z is None:
        z = as_targets(pack, embed_classes(track, pack.text_space), shown.by_frame)
    edges = 2 * track.aligned.times[0] * np.arange(len(rows) + 1)
    # ``heard[i]`` is the frame whose class frame i shows: i itself, or an earlier frame during a pause.
    heard, strength, ages, push = rows, track.strength, None, None
    if config.natural_motion:
        heard, times = last_heard(strength), edges[:-1]
        effects = striking_effects(shown[heard])
        opens_quietly = bool(effects) and without_attack(strength, times)[0] < _MIN_OPENING_ONSET
        driver = replace(track.aligned, after_silence=False) if opens_quietly else track.aligned
        strength, onsets, onset_times = strength_and_onsets(
            driver, times, effects, _PRESET, 0 * times
        )
        awaits_onset = (opens_quietly and onsets.any()) * (onsets == 0)
        ages = times - onset_times + AGE_BEFORE_FIRST_ONSET * awaits_onset
        heard, push = wait_for_bangs(shown, heard, ages), Push.of(track.aligned, times)
    sound = Dynamics.of(
        shown, heard, track.aligned, edges, strength, ages, 1, BRIEF_ATTACK, push
    ).ease_lasting(track.aligned)
    timeline = Timeline.of(sound, rows, z[heard.tolist()], pack, config).cross_fade()
    return timeline.with_lightning(pack) if config.natural_motion else timeline
