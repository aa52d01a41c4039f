"""Draw the sparks of a fire over the frames that the pipeline has sampled."""

import cv2
import numpy as np
import torch
from torch import Tensor

from soundini.base.sparks import draw_sparks
from soundini.sampling.pipeline.timeline import Timeline


def with_sparks(frames: Tensor, heat: Tensor, timeline: Timeline) -> Tensor:
    """Let the fire in each of some crops throw its sparks. Its field of heat says where it stands."""
    if (push := timeline.sound.push) is None:
        return frames
    frames, size = frames.clone(), (frames.shape[2], frames.shape[3])
    for i in np.flatnonzero(timeline.shares["fire"] > 0.5).tolist():
        left, top, width, height = cv2.boundingRect((heat[i, 0] > 0).byte().numpy(force=True))
        foot = complex(left + width / 2, top + height)
        if height and (light := draw_sparks(size, foot, height, width, push.onsets[i])) is not None:
            glow = torch.from_numpy(light).to(frames).movedim(2, 0)
            frames[i] = (frames[i] + 1) * (1 - glow[:1]) + 2 * glow - 1
    return frames
