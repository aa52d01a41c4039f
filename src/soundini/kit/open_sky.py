"""Find room in the sky for distant flying things, such as birds and fireworks.

These decisions come from the layout of the whole shot, so they do not change between frames. A shot with too little sky shows
such things behind its *figures* instead: its people, animals and vehicles.
"""

import numpy as np

from soundini.kit.scene import Moment, Scene

CANDIDATE_COLUMNS = 15  # number of random columns that are compared
MIN_SKY_COVERAGE = 0.12  # minimum fraction of the frame for the sky to be used


def distant_matte(scene: Scene, sky: np.ndarray) -> np.ndarray:
    """Return the matte in which distant things are visible: the sky, or everything but figures if there is too little sky."""
    return sky if scene.layout.sky >= MIN_SKY_COVERAGE else scene.behind(0)


def sky_height(scene: Scene) -> float:
    """Estimate the sky's height in pixels. Fall back to half the frame's height if there is too little sky."""
    sky = scene.layout.sky
    horizon = max(scene.layout.horizon, sky)
    return scene.size[0] * (
        min(0.6, 1.25 * sky + 0.08, horizon) if sky >= MIN_SKY_COVERAGE else 0.5
    )


def choose_open_column(
    scene: Scene, onset: Moment, rng: np.random.Generator
) -> tuple[float, float]:
    """Choose a column of the region that had open sky at the time of an onset. The column then moves with the scene.

    Returns:
        The column, and the fraction of the frame's upper half that is open there.
    """
    columns = scene.box[1].start + rng.uniform(0.12, 0.88, CANDIDATE_COLUMNS) * scene.box_size[1]
    columns += onset.camera_since_onset[0]
    openness = scene.layout.open.at(0.0, (columns - scene.moment.camera[0]) / scene.size[0])
    best = np.argmax(openness**0.5 * rng.uniform(0.1, 1, CANDIDATE_COLUMNS))
    return float(columns[best]), float(
        openness[best]
    ) if scene.layout.sky >= MIN_SKY_COVERAGE else 1.0
