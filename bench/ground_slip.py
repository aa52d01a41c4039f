"""Measure how far the ground of an edit slips against the filmed one.

    python bench/ground_slip.py SOURCE EDITED X,Y,W,H

The box, in fractions of the frame, holds ground on the row of the subject's feet in both films. The slip is the difference
between their median flows there, summed over the film, in percent of the width a second.
"""

import sys
from itertools import pairwise

import numpy as np

from soundini.media.video import Video
from soundini.scene.flow import estimate_flow


def speed_in(film: str, box: list[float]) -> np.ndarray:
    """Return the mean speed to the right and down, in percent of the width a second."""
    with Video(film) as video:
        frames, rate = [frame.rgb for frame in video.frames()], float(video.info.frame_rate)
    height, width = frames[0].shape[:2]
    x, y, wide, high = np.multiply(box, (width, height, width, height)).round().astype(int)
    flows = (estimate_flow(*pair)[y : y + high, x : x + wide] for pair in pairwise(frames))
    return 100 * rate / width * np.mean([np.median(each, (0, 1)) for each in flows], 0)


def main(source: str, edited: str, box: str) -> None:
    filmed, shown = (speed_in(film, [*map(float, box.split(","))]) for film in (source, edited))
    print(f"speed {np.hypot(*filmed):.1f}, slip {np.hypot(*(shown - filmed)):.1f}")


if __name__ == "__main__":
    main(*sys.argv[1:])
