"""Make a sampled picture repeat."""

import cv2
import numpy as np

from soundini.base.pixels import blend, blur, grey, scale, smoothstep

OVERLAP = 0.125
"""Share of a picture's side over which its opposite edges are joined."""
EVENED = 0.75
"""Share of its broadest changes that a picture loses. They would show where each tile lies."""


def remove_seam(picture: np.ndarray) -> np.ndarray:
    """Make a square picture repeat without a seam. Where its edges overlap, the brighter one lies on top."""
    broad = cv2.resize(
        blur(cv2.resize(picture, (16, 16), None, 0, 0, cv2.INTER_AREA), 3), picture.shape[:2]
    )
    picture = picture - EVENED * (broad - broad.mean((0, 1)))
    side = 4 * int(len(picture) * (1 - OVERLAP) / 4)
    ramp = np.linspace(0, 1, len(picture) - side, dtype=np.float32)[:, None]
    for _ in range(2):
        head, tail = picture[: len(ramp)], picture[side:]
        lead = 4 * ramp * (1 - ramp) * blur(grey(head) - grey(tail), 1.5)
        share = smoothstep(ramp + lead, 0.3, 0.7)
        # Broad colours change over all of the overlap.
        joined = blend(tail, head, share) + scale(blur(head - tail, len(ramp) / 4), ramp - share)
        picture = np.concatenate([joined, picture[len(ramp) : side]]).swapaxes(0, 1).copy()
    return picture
