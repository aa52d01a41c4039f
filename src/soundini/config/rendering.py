"""What each rendering version added. Stored recipes and jobs keep theirs in ``effect.look``."""

from typing import Literal

Feature = Literal[
    "objects",
    "chains",
    "effects_without_props",
    "tiles",
    "tagger",
    "fires_in_frame",
    "shared_placement",
    "drawn_rain",
    "foam",
    "close_ups",
    "sound_head",
    "unaided_packs",
    "any_sound",
    "backdrops",
    "sampled_things",
    "sampled_changes",
    "depths",
    "bursts",
    "fires_in_view",
    "horizons",
    "varied_things",
    "explosions_in_view",
    "lingering_flames",
]
ADDED: dict[int, tuple[Feature, ...]] = {
    2: ("objects", "chains", "effects_without_props"),
    3: ("tiles",),
    4: ("tagger", "fires_in_frame"),
    5: ("shared_placement", "drawn_rain"),
    6: ("foam", "close_ups", "sound_head"),
    8: ("any_sound",),
    9: ("backdrops", "sampled_things", "sampled_changes", "depths", "bursts", "fires_in_view"),
    10: ("horizons", "varied_things", "explosions_in_view", "lingering_flames"),
}
UNAIDED = 7
"""The version of the pipeline's settings for the paper's own packs. No other has ``unaided_packs``."""


def has_feature(version: int, feature: Feature) -> bool:
    if feature == "unaided_packs":
        return version == UNAIDED
    return any(feature in added for since, added in ADDED.items() if since <= version)
