"""The embedding that each frame is guided towards."""

from dataclasses import replace

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.hearing.listener import NO_EFFECT
from soundini.materials.looks import LOOKS, ShownLooks, class_shares, steadied
from soundini.paper.joint.phrases import PhraseSpace
from soundini.paper.joint.protocol import JointSpace, KnowsSoundClasses, KnowsTypicalSounds
from soundini.paper.packs.pack import ModelPack, paints
from soundini.soundtrack.hearing import Classes, SoundTrack
from soundini.soundtrack.names import no_classes

ENCODER_WINDOW = 3.0
"""Seconds of sound around a frame that a published encoder gets, unless ``sound.window`` says otherwise."""


def embed_track(track: SoundTrack, joint: JointSpace, *, inside: bool = False) -> Tensor:
    """Embed the sound around each frame, or what it is said to be: ``[T, D]``.

    Args:
        inside: see :meth:`soundini.soundtrack.align.AlignedSound.for_network`.
    """
    if isinstance(joint, KnowsSoundClasses) and (track.is_said or track.named or track.table):
        return joint.embed_shares(torch.from_numpy(_shares_of(track.meant, joint.sound_classes)))
    if isinstance(joint, PhraseSpace) and track.table:
        shares = track.shown.shares
        used = shares.any(0)
        embeds = joint.embed_classes(np.eye(len(track.table), dtype=np.float32)[used], track.table)
        return F.normalize(torch.from_numpy(shares[:, used]) @ embeds, dim=-1)
    if track.is_said:
        raise no_classes()
    around = track.aligned.for_network(joint.sample_rate, joint.window_seconds, inside=inside)
    waveform, times, window = around
    return joint.embed_sound(torch.from_numpy(waveform), torch.from_numpy(times), window)


def embed_looks(track: SoundTrack, pack: ModelPack, words: str) -> tuple[Tensor, ShownLooks]:
    """Embed what each frame is to show, ``[T, D]``, and choose its look. Words take the place of the sound."""
    if not pack.has_looks:
        return _plain(track, pack, words)
    if words:
        embeds = pack.looks.embed_words(words).expand(len(track.strength), -1)
        return embeds, pack.looks.shown(embeds)
    if not track.table and not track.aligned.config.window:
        config = track.aligned.config.model_copy(update={"window": ENCODER_WINDOW})
        track = replace(track, aligned=replace(track.aligned, config=config))
    embeds = embed_track(track, pack.joint, inside=True)
    if track.table and not paints(pack):  # keyframes morph, and show nothing of the sound before
        return embeds, ShownLooks(track.table, track.shown.shares)
    embeds = F.normalize(torch.from_numpy(steadied(embeds.numpy(), track)), dim=-1)
    if not track.table:
        return embeds, pack.looks.shown(embeds)
    return embeds, ShownLooks(track.table, class_shares(track))


def _plain(track: SoundTrack, pack: ModelPack, words: str) -> tuple[Tensor, ShownLooks]:
    """Return the targets of an encoder that is not CLIP as they are. Without a table of classes, the picture stands still."""
    if words:
        embeds = pack.text_space.embed_text([words]).cpu().expand(len(track.strength), -1)
    else:
        embeds = embed_track(track, pack.joint, inside=True)
    if track.table and not words:
        return embeds, ShownLooks(track.table, class_shares(track))
    return embeds, ShownLooks({"": LOOKS["soil"]}, np.ones((len(embeds), 1)))


def typical_targets(embeds: Tensor, joint: JointSpace, typical: float) -> Tensor:
    """Move embeddings towards what is typical of their classes."""
    if typical and isinstance(joint, KnowsTypicalSounds):
        embeds = torch.lerp(embeds, joint.typical_sounds(embeds), typical)
    return F.normalize(embeds, dim=-1)


def _shares_of(classes: Classes, known: tuple[str, ...]) -> np.ndarray:
    """Return the shares of the classes that a joint space knows. All others count as having no effect."""
    shares = np.zeros((len(classes.shares), len(known)), np.float32)
    for name, column in zip(classes.names, classes.shares.T, strict=True):
        if (own := name if name in known else NO_EFFECT) in known:
            shares[:, known.index(own)] += column
    return shares
