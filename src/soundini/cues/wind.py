"""Choose between leaves and snow for the sound of wind."""

from dataclasses import replace

import numpy as np

from soundini.config.recipe import Recipe
from soundini.cues.camera import CameraPath
from soundini.cues.shot import ShotFootage
from soundini.parsing.layers import PARTS
from soundini.parsing.parser import embedded_parser
from soundini.parsing.resize import shrink
from soundini.soundtrack.hearing import Classes, SoundTrack
from soundini.soundtrack.names import SNOW, WIND

SNOW_LIGHT = 175
SNOW_TINT = 45
"""Grey levels: the least of any channel of snow, and the most by which it is bluer than red."""
SNOWY = 0.5
LEAST_GROUND = 0.1
"""Share of the ground that is white in a snowy scene, and share of the picture that must be ground for it."""
NOTICED = 0.05
"""Share of wind below which it never shows."""


def with_wind(track: SoundTrack, camera: CameraPath, recipe: Recipe) -> SoundTrack:
    """Let wind bring snow if ``effect.wind`` says so, or else if the sound's name or the scene does."""
    names = track.meant.names
    shares = track.meant.shares.copy()
    if WIND not in names or SNOW not in names or shares[:, names.index(WIND)].max() < NOTICED:
        return track
    choice = recipe.effect.wind
    if choice == "auto" and not track.is_said:
        is_snowy = SNOW in track.named or _is_snowy(camera.shots[0])
        choice = SNOW if is_snowy else WIND
    if choice != SNOW:
        return track
    shares[:, names.index(SNOW)] += shares[:, names.index(WIND)]
    shares[:, names.index(WIND)] = 0
    return replace(track, meant=Classes(names, shares))


def _is_snowy(shot: ShotFootage) -> bool:
    picture = shot.picture(min(shot.copies))
    parts = embedded_parser()(picture)
    height, width = parts.shape[1:]
    ground = shrink(picture, (width, height))[parts[PARTS.index("ground")] > 0.5].astype(int)
    if len(ground) < LEAST_GROUND * height * width:
        return False
    tint = ground[:, 2] - ground[:, 0]
    return bool(np.mean((ground.min(1) >= SNOW_LIGHT) & (tint >= 0) & (tint <= SNOW_TINT)) >= SNOWY)
