"""When hits show in what is sampled."""

import numpy as np

from soundini.cues.strikes import FLASH_GAP, FULL_AFTER, NOT_YET
from soundini.media.loudness import onset_times
from soundini.soundtrack.align import AlignedSound
from soundini.soundtrack.piece import strongest


def ripple_ages(driver: AlignedSound, times: np.ndarray) -> np.ndarray:
    """Return the seconds from the last hit to each frame: the last beat if one is followed, or else the last onset."""
    starts = times - times[0]
    sound, envelope = driver.strength()
    if driver.follows_beat or driver.given_times is not None:
        hits = driver.beats()
    else:
        hits = np.array(onset_times(sound) if sound else [])
        hits = hits[hits > FULL_AFTER]  # a sound that goes on when the part begins is no hit
    hits = hits[strongest(hits, np.interp(hits + FULL_AFTER, starts, envelope), FLASH_GAP)]
    return starts - np.array([-NOT_YET, *hits])[np.searchsorted(hits, starts, "right")]
