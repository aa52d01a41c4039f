"""Train the network that removes speech from a spectrogram, so that the background sound (the *bed*) can be classified.

``soundini.sound.hearing.voices`` runs its weights without torch, and ``bench/train_voices_and_course.py`` writes them. The
*teacher*, YAMNet, decides which recordings hold speech.
"""

from collections.abc import Sequence
from functools import cache

import numpy as np
import soxr
import torch
import torch.nn.functional as F
from torch import Tensor, nn
from tqdm import trange

from soundini.models.state_files import seeded
from soundini.sound.hearing.spectra import BANDS, RATE, band_magnitudes, band_power
from soundini.sound.hearing.table import read_table
from soundini.sound.hearing.voices import DEEPEST, DILATIONS, voice_input
from soundini_lab.ear.corpus import KIND_CLASS, Recording
from soundini_lab.ear.mixtures import recorded
from soundini_lab.ear.training import bfloat16_autocast
from soundini_lab.loop import lr_factor
from soundini_lab.muon import Muon

_WIDTH = 128
_COLUMNS = 300
"""Length of an example, in columns of the spectrogram."""
_BATCH = 16
_LEARNING_RATE = 0.003
_VOICE_LOGIT = 0.0
"""Minimum of the teacher's speech logit for a recording to be used as a voice."""
_NO_VOICE_LOGIT = -4.0
"""Maximum of the teacher's vocal logits for a recording to be treated as free of voices."""
_MAX_PAUSE_LEVEL = 0.08
"""Maximum amplitude in the pauses of a clean voice, as a fraction of its mean amplitude."""
_SPEEDS = (0.85, 1.0, 1.0, 1.15, 1.35, 1.6)
"""Speeds at which voices are played. The fastest stand in for children and for people who are excited."""
_VOCAL = ("Singing", "Screaming", "Laughter", "Crying, sobbing", "Baby cry, infant cry", "Groan")
"""Vocal sounds that this network need not distinguish from speech, because the classifier does that."""


class VoiceNetwork(nn.Module):
    """Dilated convolutions over time, which take the bands as channels."""

    def __init__(self) -> None:
        super().__init__()
        self.first, self.last = nn.Conv2d(3 * BANDS, _WIDTH, 1), nn.Conv2d(_WIDTH, 2 * BANDS, 1)
        self.layers = nn.ModuleList(
            nn.Conv2d(_WIDTH, _WIDTH, (1, 3), padding=(0, gap), dilation=(1, gap))
            for gap in DILATIONS
        )

    def forward(self, inputs: Tensor) -> Tensor:
        """Map inputs ``[N, columns, 3 * BANDS]`` to the log gain (nepers) that a voice adds to each time-frequency bin."""
        x = self.first(inputs[:, None].movedim(3, 1))
        for layer in self.layers:
            x = x + layer(x.relu())
        gate, rise = self.last(x.relu())[:, :, 0].mT.float().chunk(2, 2)
        return gate.sigmoid() * (inputs[..., :BANDS] + rise).relu()


def clean_voices(recordings: Sequence[Recording]) -> list[Recording]:
    """Return the recordings that hold only speech, and more than a word."""

    def has_pauses(recording: Recording) -> bool:
        levels = np.linalg.norm(_columns(recording, 1.0).astype(np.float32), axis=1)
        return np.quantile(levels, 0.08) < _MAX_PAUSE_LEVEL * levels.mean()

    speech = [*read_table()].index("Speech")
    spoken = (x for x in recordings if x.logits[speech] > _VOICE_LOGIT and x.seconds >= 1.5)
    return [each for each in spoken if each.labels in ((), ("Speech",)) and has_pauses(each)]


class TalkExamples:
    """A sampler of spectrograms of any sound, most of them mixed with speech."""

    def __init__(self, recordings: Sequence[Recording]) -> None:
        is_vocal = np.isin([*read_table()], ("Speech", *_VOCAL))
        self._voices = clean_voices(recordings)
        self._others = [
            x
            for x in recordings
            if x.seconds >= 1
            and not x.right[is_vocal].any()
            and x.logits[is_vocal].max() < _NO_VOICE_LOGIT
        ]
        self._beds = [x for x in self._others if {*x.labels} & {*KIND_CLASS.values()}]

    def draw(self, rng: np.random.Generator) -> tuple[np.ndarray, np.ndarray]:
        """Return an input of the network, and its target."""
        candidates = self._beds if rng.random() < 0.6 else self._others
        bed = _cut(candidates[rng.integers(len(candidates))], 1.0, rng)
        if rng.random() < 0.25:
            event = _cut(self._others[rng.integers(len(self._others))], 1.0, rng)
            bed = np.hypot(bed, _silence_part(event, rng) * 10 ** rng.uniform(-0.5, 0.7))
        bed, voice = recorded(bed, rng), np.zeros_like(bed)
        if rng.random() < 0.8:
            voice = _cut(self._voices[rng.integers(len(self._voices))], rng.choice(_SPEEDS), rng)
            voice = recorded((voice - 2 * np.quantile(voice[::4], 0.08, 0)).clip(0), rng)
            voice = _silence_part(voice, rng) if rng.random() < 0.3 else voice
            voice *= 10 ** (rng.uniform(-8, 22 if rng.random() < 0.95 else 50) / 20)
        both = np.hypot(bed, voice)
        return voice_input(both), np.log((both + 1e-9) / (bed + 1e-9)).astype(np.float32)


@cache
def _columns(recording: Recording, speed: float) -> np.ndarray:
    waveform = recording.waveform(0, 10 * RATE)
    played = waveform if speed == 1 else soxr.resample(waveform, RATE * speed, RATE, "QQ")
    return band_magnitudes(played).astype(np.float16)


def _cut(recording: Recording, speed: float, rng: np.random.Generator) -> np.ndarray:
    """Cut a random excerpt of a recording's spectrogram, looped if needed. The recording is scaled to a mean power of 1."""
    columns = _columns(recording, speed).astype(np.float32)
    first = rng.integers(max(len(columns) - _COLUMNS, len(columns) // 3))
    part = columns.take(first + np.arange(_COLUMNS), 0, mode="wrap")
    return part / np.sqrt(band_power(columns).mean())


def _silence_part(columns: np.ndarray, rng: np.random.Generator) -> np.ndarray:
    """Silence a sound before or after some moment."""
    is_later = np.arange(_COLUMNS) > rng.uniform(0.2, 0.8) * _COLUMNS
    return columns * (is_later == rng.integers(2))[:, None]


def train_voices(recordings: Sequence[Recording], steps: int = 6000, seed: int = 0) -> VoiceNetwork:
    talks, rng = TalkExamples(recordings), np.random.default_rng(seed)
    with seeded(seed):
        network = VoiceNetwork()
    optimizer = Muon(network, _LEARNING_RATE)
    for step in trange(steps, desc="voices", disable=None):
        drawn = zip(*(talks.draw(rng) for _ in range(_BATCH)), strict=True)
        inputs, target = (torch.from_numpy(np.stack(each)) for each in drawn)
        optimizer.param_groups[0]["lr"] = _LEARNING_RATE * lr_factor(
            step, steps, warmup=40, decay=0.85
        )
        optimizer.zero_grad()
        with bfloat16_autocast():
            predicted = network(inputs)
        # Where a voice exceeds the largest correction that is applied, only underestimates are penalised.
        target = torch.where(target > DEEPEST, predicted.detach().clamp(min=DEEPEST), target)
        loss = F.smooth_l1_loss(predicted, target, beta=0.3)
        loss.backward()
        nn.utils.clip_grad_norm_(network.parameters(), 1.0)
        optimizer.step()
    return network
