"""Compute z_i, the embedding of the sound at each frame: by an encoder, or from what a user says."""

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.config.written import parse_heard_as
from soundini.errors import ConfigError
from soundini.hearing.listener import NO_EFFECT
from soundini.hearing.said import faded_shares, tag_of
from soundini.hearing.table import SAMPLED, SoundClass, read_table
from soundini.media.sound import Sound, resample
from soundini.models.listeners import with_second_ear
from soundini.paper.joint.head import HeadSpace
from soundini.paper.joint.phrases import PhraseSpace, embed_phrases
from soundini.paper.joint.samples import embed_samples
from soundini.paper.joint.spectrogram import PAPER_FRONT_END, scale_to_reference
from soundini.paper.packs.pack import ModelPack
from soundini.paper.pipeline.config import PipelineConfig


def embed_heard(pack: ModelPack, config: PipelineConfig, sound: Sound, times: np.ndarray) -> Tensor:
    joint = pack.with_sound_encoder(config.sound_encoder).joint
    waveform = resample(sound, joint.sample_rate).samples[0]
    if getattr(joint, "front_end", None) is PAPER_FRONT_END:
        waveform = scale_to_reference(waveform)
    if type(joint) is PhraseSpace:
        shares = with_second_ear(joint.tagger, config.second_ear)(
            waveform, times, config.segment_seconds
        )
        z = joint.embed_classes(shares, joint.tagger.table)
    else:
        z = embed_samples(joint, waveform, times, config.segment_seconds)
    if isinstance(joint, HeadSpace):
        z = pack.looks.as_captions(z)
    if isinstance(joint, PhraseSpace):  # words alone would lead to paintings
        z = pack.looks.targets(z)
    return z.to(pack.device)


def embed_said(pack: ModelPack, said: str, times: np.ndarray) -> Tensor:
    """Mix the phrases of some effects or classes, given in the notation of ``sound.heard_as``."""
    if not pack.has_looks:
        raise ConfigError("heard_as needs models with CLIP; use paper-small or paper-256")
    words = sorted({word for part in parse_heard_as(said) for word in part.shares})
    embeds = torch.stack(
        [embed_phrases(pack.text_space, _class_named(word).phrases) for word in words]
    )
    shares = faded_shares(
        said, times.tolist(), {word: i for i, word in enumerate(words)}, len(words)
    )
    return pack.looks.targets(F.normalize(torch.from_numpy(shares) @ embeds)).to(pack.device)


def _class_named(word: str) -> SoundClass:
    table = read_table()
    effects = {
        row.effect: row
        for row in reversed(list(table.values()))
        if row.effect not in (SAMPLED, NO_EFFECT)
    }
    named = {**table, **effects}
    if (name := tag_of(word, named)) is None:
        raise ConfigError(
            "there is no sound {word!r}; use a class such as waterfall or dog, or one of {names}",
            word=word,
            names=", ".join(sorted(effects)),
        )
    return named[name]
