"""Classify sounds with the sound and image embedding space of a user-trained model pack, instead of soundini's classifier."""

import numpy as np
import torch
import torch.nn.functional as F

from soundini.models.joint.protocol import JointSpace, NamesSounds


class JointListener:
    """A :class:`soundini.sound.hearing.listener.Listener` that embeds the sound and returns class probabilities."""

    def __init__(self, joint: JointSpace) -> None:
        assert isinstance(joint, NamesSounds)
        self._joint = joint
        self.sample_rate = joint.sample_rate
        self.window_seconds = joint.window_seconds
        self.classes = tuple(joint.name_sounds(F.normalize(torch.ones(1, joint.dim), dim=-1))[0])
        self.effects = self.classes

    def __call__(
        self, waveform: np.ndarray, times: np.ndarray, window_seconds: float | None = None
    ) -> np.ndarray:
        samples = torch.from_numpy(waveform)
        embeds = self._joint.embed_sound(samples, torch.from_numpy(times), window_seconds)
        rows = self._joint.name_sounds(embeds)
        return np.array([[row[name] for name in self.classes] for row in rows], np.float32)
