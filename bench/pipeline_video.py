"""Edit a video, and measure its cost. With the preset pipeline, also measure its seams and its interpolated frames.

    python bench/pipeline_video.py CLIP OUTPUT --sound SOUND --preset pipeline [other options of soundini edit]

Run it with --preset paper-small for keyframes, and with --end for other lengths. The edit has to begin at the first frame.
"""

import resource
import sys
import time
from collections.abc import Iterator, Sequence
from itertools import pairwise
from pathlib import Path
from unittest.mock import patch

import cv2
import numpy as np

from soundini import cli
from soundini.base.pixels import flow_ends, grey, read
from soundini.media.video import Video
from soundini.sampling.pipeline.sampler import PipelineSampler
from soundini.sampling.windows.plan import PlanEntry
from soundini.scene.flow import estimate_flow


def read_edit(clip: Path, output: Path) -> Iterator[tuple[np.ndarray, np.ndarray]]:
    """Yield each frame in grey, and where the edit has changed it most."""
    with Video(clip) as source, Video(output) as edited:
        for before, after in zip(source.frames(), edited.frames(), strict=False):
            change = cv2.blur(cv2.absdiff(before.rgb, after.rgb).max(2), (9, 9))
            is_changed = cv2.threshold(change, 0, 1, cv2.THRESH_OTSU)[1]
            core = cv2.erode(is_changed, np.ones((7, 7)))
            yield grey(after.rgb), (core if core.any() else is_changed) > 0


def measure(clip: Path, output: Path, plan: Sequence[PlanEntry]) -> None:
    errors, details = [], []
    for (first, inside), (second, _) in pairwise(read_edit(clip, output)):
        moved = read(np.float32(second), *flow_ends(estimate_flow(first, second, "medium")))
        errors.append(np.abs(first - moved)[inside].mean())
        details.append(
            np.abs(first - cv2.GaussianBlur(np.float32(first), (0, 0), 2))[inside].mean()
        )
    shown = {i for k in plan if k.rows for i in range(k.window.start, k.window.stop - 1)}
    sampled = {row for each in plan for row in each.rows} & shown
    seams = [
        range(k.window.start, k.rows[0]) for k in plan if k.rows and k.window.start < k.rows[0]
    ]
    usual = np.median([errors[i] for i in shown.difference(*seams)])
    ratios = [f"{np.mean([errors[i] for i in seam]) / usual:.2f}" for seam in seams]
    print("warp error at each seam, to the median of the other steps:", *ratios)
    between, at = (np.mean([details[i] for i in rows]) for rows in (shown - sampled, sampled))
    print(f"detail of the interpolated frames, to the sampled ones: {between / at:.2f}")


def main(clip: str, output: str, *options: str) -> None:
    with patch.object(
        PipelineSampler, "run", autospec=True, side_effect=PipelineSampler.run
    ) as run:
        if code := cli.main(["edit", clip, "-o", output, *options]):
            sys.exit(code)
    peak = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * 1024 / 1e9
    print(f"{time.process_time():.0f} s of processor time, {peak:.2f} GB")
    if run.called:
        measure(Path(clip), Path(output), run.call_args.args[0].plan)


if __name__ == "__main__":
    main(*sys.argv[1:])
