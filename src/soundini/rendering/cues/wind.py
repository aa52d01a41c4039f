"""Choose between an effect and its snowy variant, such as flying leaves or a blizzard for the sound of wind.

A sound track gives each effect and each class of sound a *share* (a weight) in every frame. To switch to snow, the plain effect's
share is moved to the snowy variant.
"""

from dataclasses import replace

import numpy as np

from soundini.base.resize import shrink
from soundini.config.recipe import Recipe
from soundini.scene.footage import Footage
from soundini.scene.parts import PARTS
from soundini.sound.track.hearing import Classes, SoundTrack
from soundini.sound.track.names import snowy_forms

MIN_SNOW_LEVEL = 175  # minimum of each channel in a snow pixel, out of 255
MAX_SNOW_TINT = 45  # maximum of blue minus red in a snow pixel, out of 255
MIN_SNOW_FRACTION = 0.5  # minimum fraction of the ground that is white in a snowy scene
MIN_GROUND_FRACTION = 0.1  # minimum fraction of the frame that is ground in a snowy scene
MIN_WIND_SHARE = 0.05  # below this share, the wind is never visible


def with_wind(track: SoundTrack, footage: Footage, recipe: Recipe) -> SoundTrack:
    """Switch to the snowy variant if ``effect.wind`` selects it, or with ``auto`` if the sound's name or the scene is snowy."""
    effects, classes = track.chosen_effects, track.chosen_classes
    for plain, snowy in snowy_forms().items():
        names = effects.names
        if (
            not {plain, snowy} <= set(names)
            or effects.shares[:, names.index(plain)].max() < MIN_WIND_SHARE
        ):
            continue
        if recipe.effect.wind in (plain, snowy):
            snows = recipe.effect.wind == snowy
        else:
            snows = not track.is_labelled and (snowy in track.named or _is_snowy(footage))
        if snows:
            effects = _move_shares(effects, [plain], snowy)
        if snows and snowy in classes.names:
            names_of_plain = [n for n, row in track.table.items() if row.effect == plain]
            classes = _move_shares(classes, names_of_plain, snowy)
    return replace(track, chosen_effects=effects, chosen_classes=classes)


def _move_shares(classes: Classes, old: list[str], new: str) -> Classes:
    is_old = np.isin(classes.names, old)
    shares = classes.shares * ~is_old
    shares[:, classes.names.index(new)] += classes.shares[:, is_old].sum(1)
    return Classes(classes.names, shares)


def _is_snowy(footage: Footage) -> bool:
    """Return whether most of the ground is white at the beginning of the footage."""
    shot = footage.camera.shots[0]
    image = shot.picture(min(shot.copies))
    parts = footage.mattes.parts(image)
    height, width = parts.shape[1:]
    ground = shrink(image, (width, height))[parts[PARTS.index("ground")] > 0.5].astype(int)
    if len(ground) < MIN_GROUND_FRACTION * height * width:
        return False
    tint = ground[:, 2] - ground[:, 0]
    is_snow = (ground.min(1) >= MIN_SNOW_LEVEL) & (tint >= 0) & (tint <= MAX_SNOW_TINT)
    return bool(np.mean(is_snow) >= MIN_SNOW_FRACTION)
