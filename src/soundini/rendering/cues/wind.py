"""Choose between an effect and its snowy form: leaves or snow for the sound of wind."""

from dataclasses import replace

import numpy as np

from soundini.base.resize import shrink
from soundini.config.recipe import Recipe
from soundini.scene.footage import Footage
from soundini.scene.parts import PARTS
from soundini.sound.track.hearing import Classes, SoundTrack
from soundini.sound.track.names import snowy_forms

SNOW_LIGHT = 175
SNOW_TINT = 45
"""Grey levels: the least of any channel of snow, and the most by which it is bluer than red."""
SNOWY = 0.5
LEAST_GROUND = 0.1
"""Share of the ground that is white in a snowy scene, and share of the picture that must be ground for it."""
NOTICED = 0.05
"""Share of wind below which it never shows."""


def with_wind(track: SoundTrack, footage: Footage, recipe: Recipe) -> SoundTrack:
    """Let wind bring snow if ``effect.wind`` says so, or else if the sound's name or the scene does."""
    meant, shown = track.chosen_effects, track.chosen_classes
    for plain, snowy in snowy_forms().items():
        names = meant.names
        if not {plain, snowy} <= set(names) or meant.shares[:, names.index(plain)].max() < NOTICED:
            continue
        if recipe.effect.wind in (plain, snowy):
            snows = recipe.effect.wind == snowy
        else:
            snows = not track.is_labelled and (snowy in track.named or _is_snowy(footage))
        if snows:
            meant = _moved(meant, [plain], snowy)
        if snows and snowy in shown.names:
            shown = _moved(
                shown, [n for n, row in track.table.items() if row.effect == plain], snowy
            )
    return replace(track, chosen_effects=meant, chosen_classes=shown)


def _moved(classes: Classes, old: list[str], new: str) -> Classes:
    is_old = np.isin(classes.names, old)
    shares = classes.shares * ~is_old
    shares[:, classes.names.index(new)] += classes.shares[:, is_old].sum(1)
    return Classes(classes.names, shares)


def _is_snowy(footage: Footage) -> bool:
    shot = footage.camera.shots[0]
    picture = shot.picture(min(shot.copies))
    parts = footage.mattes.parts(picture)
    height, width = parts.shape[1:]
    ground = shrink(picture, (width, height))[parts[PARTS.index("ground")] > 0.5].astype(int)
    if len(ground) < LEAST_GROUND * height * width:
        return False
    tint = ground[:, 2] - ground[:, 0]
    return bool(np.mean((ground.min(1) >= SNOW_LIGHT) & (tint >= 0) & (tint <= SNOW_TINT)) >= SNOWY)
