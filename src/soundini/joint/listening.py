"""Pool sound features with gradients, and name embedded sounds."""

import numpy as np
import torch
from torch import Tensor

from soundini.hearing.pooling import Steps, level_statistics, sound_texture
from soundini.joint.protocol import JointSpace, NamesSounds


def pool_features(features: Tensor, power: Tensor) -> Tensor:
    """Compute :func:`soundini.hearing.pooling.pool_steps` with gradients for ``features``.

    Shape:
        ``features``: ``[..., D, steps]``; ``power``: ``[..., n_mels, columns]``; returns ``[..., F]``.
    """
    steps = Steps.of(features.numpy(force=True), power.numpy(force=True))
    statistics = np.concatenate([level_statistics(steps.levels), sound_texture(steps.bands)], -1)
    moments = (features.mean(-1), features.std(-1, unbiased=False), features.amax(-1))
    return torch.cat([*moments, torch.from_numpy(statistics).to(features)], -1)


def mean_names(joint: JointSpace, sound_embeds: Tensor) -> dict[str, float]:
    """Average the classes' probabilities over sounds, the likeliest first.

    Return an empty dict if the joint space has no classes.
    """
    rows = joint.name_sounds(sound_embeds) if isinstance(joint, NamesSounds) else []
    if not rows:
        return {}
    means = {name: sum(row[name] for row in rows) / len(rows) for name in rows[0]}
    return dict(sorted(means.items(), key=lambda item: -item[1]))
