"""Measure how far the ground of an edit slips against the filmed one, beside the feet of the largest figure.

    python bench/ground_slip.py SOURCE EDITED

The slip is the difference between the median flows of both films there, summed over the film, in percent of the width a second.
Waves, flames and rain move by themselves, so take a meadow.
"""

import sys
from itertools import pairwise

import numpy as np

from soundini.base.boxes import bounds
from soundini.base.optical_flow import estimate_flow
from soundini.base.resize import shrink
from soundini.media.video import Video
from soundini.scene.figures import pieces
from soundini.scene.mattes import matte_source
from soundini.scene.parts import FOREGROUND, total_share


def beside_feet(front: np.ndarray) -> np.ndarray:
    """Return a strip on either side of the largest figure, on its lowest rows. It is empty if the frame cuts off the feet."""
    strip = np.zeros_like(front, bool)
    for box in map(bounds, pieces(front > 0.5)[:1]):
        rows, gap, reach = len(front) // 40, front.shape[1] // 30, front.shape[1] // 7
        if box.bottom + rows < len(front):
            row = strip[box.bottom - rows : box.bottom + rows]
            row[:, max(0, box.x - reach) : box.right + reach] = True
            row[:, max(0, box.x - gap) : box.right + gap] = False
    return strip


def main(source: str, edited: str) -> None:
    films, parser = [], matte_source()
    for name in (source, edited):
        with Video(name) as video:
            films.append([frame.rgb for frame in video.frames()])
            rate, size = float(video.info.frame_rate), films[0][0].shape[1::-1]
    moves = []
    for pairs in zip(*map(pairwise, films), strict=True):
        strip = beside_feet(shrink(total_share(parser.parts(pairs[0][0]), *FOREGROUND), size))
        if strip.any():
            moves.append([np.median(estimate_flow(*pair)[strip], 0) for pair in pairs])
    filmed, shown = 100 * rate / size[0] * np.mean(moves, 0)
    print(f"speed {np.hypot(*filmed):.1f}, slip {np.hypot(*(shown - filmed)):.1f}")


if __name__ == "__main__":
    main(*sys.argv[1:])
