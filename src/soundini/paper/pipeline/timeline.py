"""What the aids know of the sound at each frame: its kind, its loudness and its onsets."""

from __future__ import annotations

from dataclasses import dataclass, replace

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.hearing.bands import apply_gains
from soundini.hearing.microphone import find_microphone_noise
from soundini.hearing.tagger import Tagger
from soundini.media.loudness import envelope, full_level, onset_times, strongest
from soundini.media.sound import Sound, resample
from soundini.models.store import SOUND_HEAD
from soundini.paper.joint.looks import BOLT, Looks
from soundini.paper.packs.pack import ModelPack
from soundini.paper.pipeline.config import PipelineConfig


@dataclass(frozen=True)
class PictureKind:
    """How one kind of picture is sampled.

    Args:
        phrases: descriptions by which CLIP recognises it in a sound's embedding.
        lifetime: seconds in which the correlation of its noise falls to 1/e.
        reach: deviation in seconds of the Gaussian over which its frames share a gradient.
        steadiness: factor on λ_flow, if that acts on x̂.
        calmer: share by which the result of the first stage returns to its start. The prior makes clouds too harsh.
        detail: factor on the guidance of the second stage.
        ripples: deviation of the noise that the second stage adds to x̂.
        greyer: share of its saturation that the result loses. The prior paints water and skies too blue.
    """

    phrases: tuple[str, ...] = ()
    lifetime: float = 4.0
    reach: float = 0.25
    steadiness: float = 1.0
    detail: float = 1.0
    ripples: float = 0.0
    greyer: float = 0.0
    calmer: float = 0.0


KINDS = {
    "fire": PictureKind(
        ("a blazing fire with tongues of flame",),
        lifetime=0.65,
        reach=0.1,
        steadiness=0.5,
        detail=1.7,
        ripples=0.1,
    ),
    "explosion": PictureKind(
        ("a fiery explosion with billowing smoke",),
        lifetime=1.0,
        reach=0.12,
        steadiness=0.6,
        ripples=0.06,
    ),
    "storm": PictureKind(
        ("dark storm clouds with lightning",), detail=0.55, greyer=0.62, calmer=0.3
    ),
    "water": PictureKind(
        (
            "deep blue ocean waves with white foam",
            "breaking waves with white foam",
            "the rapids of a river, rushing water with foam",
            "a waterfall over mossy rocks",
        ),
        lifetime=1.5,
        reach=0.2,
        steadiness=0.7,
        detail=1.3,
        ripples=0.1,
        greyer=0.1,
    ),
    "other": PictureKind(),
}
_RECOGNISED = (0.5, 0.65)
"""Shares of an embedding's variance that the phrases explain, between which it becomes one of these kinds."""
_RECOGNISED_TRAINED = (0.35, 0.42)
"""The same for our trained encoder, whose embeddings also hold what is particular to a recording."""
_TRACE = 0.2
"""Weight of a kind in an embedding that counts as none."""
_CLOUDS = "heavy dark grey rain clouds"
_NO_BOLT = 0.25
"""How far the target of clouds moves away from that of a bolt. CLIP would add lasting bolts to any dark sky."""
_CLEARING = 2.0
"""Release of a storm's level, in seconds."""
_FLASH, _LONGEST_FRAME = 0.13, 1 / 3
"""Seconds after a clap in which frames show its bolt. The first frame always does, unless it lasts too long."""
_ONSET_GAP = 0.5
"""Least seconds between onsets, which also keeps lightning below three flashes a second."""
_ATTACK = 0.15
_LOUD = 0.7
"""Seconds after an onset at which its level is read, and the level that it needs."""
_SUDDEN = 0.45
"""Rise of the level that any other onset than a clap or a bang needs."""
_FORESIGHT = 1.5
"""Seconds by which the classifier hears a bang before it happens."""


@dataclass(frozen=True, eq=False)
class Timeline:
    """The sound at each of N frames.

    Args:
        interval: seconds from one frame to the next.
        frames: their numbers in the video, on which the noise depends.
        targets: the embeddings that guide the frames, ``[N, D]``.
        levels: the loudness that the edit follows, from 0 to 1.
        peaks: the highest level since the last onset.
        shares: of each of :data:`KINDS`, which add up to 1.
        ages: seconds since the last onset, or since the beginning.
        is_onset: whether a frame is the first after a sudden sound.
        flashes: the brightness of lightning, from 0 to 1.
    """

    interval: float
    frames: np.ndarray
    targets: Tensor
    levels: np.ndarray
    peaks: np.ndarray
    shares: dict[str, np.ndarray]
    ages: np.ndarray
    is_onset: np.ndarray
    flashes: np.ndarray

    @classmethod
    def of(
        cls, sound: Sound, times: np.ndarray, z: Tensor, pack: ModelPack, config: PipelineConfig
    ) -> Timeline:
        """Follow a sound at the middles of the frames. Without aids, the targets are ``z`` and all levels are 1."""
        knows_kinds = pack.has_looks and (config.natural_motion or config.key_flames)
        shares = {name: np.full(len(z), float(name == "other")) for name in KINDS}
        if knows_kinds:
            is_trained = pack.with_sound_encoder(config.sound_encoder).sound_encoder == SOUND_HEAD
            shares = recognise(
                pack.looks, z.cpu(), _RECOGNISED_TRAINED if is_trained else _RECOGNISED
            )
            if not (shares["storm"] + shares["explosion"] > 0.5).any():
                sound = _without_microphone_noise(sound)
        # A loud beginning is an onset, unless another follows at once.
        onsets = np.array([0, *onset_times(sound, after_silence=False)])
        measured = levels_of(sound, np.concatenate([onsets - _ATTACK, onsets + _ATTACK, times]))
        before, after, levels = np.split(measured, [len(onsets), 2 * len(onsets)])
        kept = after >= _LOUD
        kept[kept.copy()] = strongest(onsets[kept], 1.0 * (onsets[kept] > 0), _ONSET_GAP)
        # The crackles of a fire and the drops of rain are part of a steady sound.
        strikes = np.interp(onsets + _ATTACK, times, shares["storm"] + shares["explosion"]) > 0
        onsets = onsets[kept & (strikes | (after - before > _SUDDEN))]
        passed = np.searchsorted(onsets, times, "right")
        if shares["storm"].any():
            levels = levels + shares["storm"] * (levels_of(sound, times, _CLEARING) - levels)
        levels = levels if config.follow_loudness else np.ones(len(z))
        is_onset = np.diff(passed, prepend=0) > 0
        timeline = cls(
            interval=2 * float(times[0]),
            frames=np.arange(len(z)),
            targets=z,
            levels=levels,
            peaks=_peaks_of(levels, is_onset),
            shares=shares,
            ages=times - np.append(0, onsets)[passed],
            is_onset=is_onset,
            flashes=np.zeros(len(z)),
        )
        if not (knows_kinds and config.natural_motion):
            return timeline
        is_due = np.append(onsets, np.inf)[passed] - times < _FORESIGHT
        return timeline._wait_for_bangs(is_due).with_lightning(pack.looks)

    def mix(self, setting: str) -> np.ndarray:
        """Return a field of :class:`PictureKind` for each frame."""
        return np.sum([self.shares[n] * getattr(kind, setting) for n, kind in KINDS.items()], 0)

    @property
    def burns(self) -> np.ndarray:
        return self.shares["fire"] + self.shares["explosion"]

    def select(self, rows: list[int]) -> Timeline:
        """Return the timeline of some rows. They must be about evenly spaced, and include every onset between them."""
        each = {n: x[rows] for n, x in vars(self).items() if isinstance(x, np.ndarray | Tensor)}
        shares = {name: share[rows] for name, share in self.shares.items()}
        gap = float(np.diff(rows).mean()) if len(rows) > 1 else 1
        return replace(self, interval=gap * self.interval, shares=shares, **each)

    def _wait_for_bangs(self, is_due: np.ndarray) -> Timeline:
        """Let frames that hear an explosion too early go on with the sound before it, or show nothing."""
        rows, levels, has_burst = list(range(len(is_due))), self.levels.copy(), False
        for i, explodes in enumerate(self.shares["explosion"] > 0):
            has_burst = explodes and (has_burst or self.is_onset[i])
            if explodes and is_due[i] and not has_burst:
                rows[i] = rows[max(i - 1, 0)]
                levels[i] *= self.shares["explosion"][rows[i]] < 0.5
        shares = {name: share[rows] for name, share in self.shares.items()}
        peaks = _peaks_of(levels, self.is_onset)
        return replace(self, targets=self.targets[rows], levels=levels, peaks=peaks, shares=shares)

    def with_lightning(self, looks: Looks, seconds: float = _FLASH) -> Timeline:
        """Move a storm's targets to a bolt at each clap and for some seconds after it, and to plain clouds otherwise."""
        storm = self.shares["storm"]
        if not storm.any():
            return self
        lingers = (self.ages < seconds) & (self.is_onset.cumsum() > 0)
        flashes = np.where(self.is_onset, 1, lingers * (1 - self.ages / _FLASH / 2))
        flashes = flashes * (storm > 0.5) * (self.interval <= _LONGEST_FRAME)
        phrases = (*KINDS["storm"].phrases, _CLOUDS, BOLT)
        usual, clouds, bolt = looks.targets(torch.stack([looks.embed_words(p) for p in phrases]))
        wanted = torch.where(
            torch.from_numpy(flashes > 0)[:, None], bolt, clouds.lerp(bolt, -_NO_BOLT)
        )
        shift = torch.from_numpy(storm).float()[:, None] * (wanted - usual)
        targets = F.normalize(self.targets + shift.to(self.targets))
        return replace(self, targets=targets, flashes=flashes)


def _without_microphone_noise(sound: Sound) -> Sound:
    waveform = resample(sound.mono(), Tagger.sample_rate).samples[0]
    gains = find_microphone_noise(waveform).gains
    if gains is None:
        return sound
    return Sound(apply_gains(sound.samples, sound.sample_rate, gains), sound.sample_rate)


def _peaks_of(levels: np.ndarray, is_onset: np.ndarray) -> np.ndarray:
    runs = np.split(levels, np.flatnonzero(is_onset))
    return np.concatenate([np.maximum.accumulate(run) for run in runs])


def recognise(
    looks: Looks, z: Tensor, explained: tuple[float, float] = _RECOGNISED
) -> dict[str, np.ndarray]:
    """Return the share of each kind in embeddings ``[N, D]``."""
    phrases = [(name, phrase) for name, kind in KINDS.items() for phrase in kind.phrases]
    embeds = torch.stack([looks.embed_words(phrase) for _, phrase in phrases])
    likeness = looks.mutual_likeness(z, embeds)
    # A sound that turns from fire into water is unlike both, but lies in the space that they span.
    weights = likeness @ looks.mutual_likeness(embeds, embeds).pinverse()
    known = np.interp((weights * likeness).sum(1).numpy(), explained, (0, 1))
    members = torch.tensor([[name == kind for kind in KINDS] for name, _ in phrases]).float()
    shares = known * F.normalize((weights @ members - _TRACE).clamp(min=0), p=1).T.numpy()
    return dict(zip(KINDS, shares, strict=True)) | {"other": 1 - shares.sum(0)}


def levels_of(sound: Sound, times: np.ndarray, release: float = 0.15) -> np.ndarray:
    """Return the loudness at some seconds: 1 at the sound's full level, and 0 at 30 dB below it."""
    full = full_level(sound).reference
    return envelope(
        sound, times.tolist(), kind="loudness", reference=full, attack=0.001, release=release
    )


def per_frame(values: np.ndarray, like: Tensor) -> Tensor:
    """Convert a number for each frame to ``[N, 1, 1, 1]``."""
    return torch.from_numpy(values.astype(np.float32)).to(like).view(-1, 1, 1, 1)
