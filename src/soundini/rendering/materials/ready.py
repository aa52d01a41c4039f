"""Plan the painting of the *ready* materials, whose textures come with soundini and need no sampling."""

from functools import lru_cache

import numpy as np

from soundini.config.recipe import Recipe
from soundini.models.ready import ready_material
from soundini.rendering.cues.sheet import Cues
from soundini.rendering.materials.body import covers_figures
from soundini.rendering.materials.course import MaterialCourse
from soundini.rendering.materials.finishes import FINISHES
from soundini.rendering.materials.painting import Painting
from soundini.rendering.materials.shader import Material
from soundini.rendering.materials.texture import Texture
from soundini.rendering.placement.placement import Placements
from soundini.sound.hearing.looks import LOOKS, ShownLooks
from soundini.sound.track.align import AlignedSound
from soundini.sound.track.dynamics import class_shares
from soundini.sound.track.hearing import SoundTrack


@lru_cache(maxsize=8)
def load_material(name: str) -> Material:
    row = ready_material(name)
    return Material(Texture.read(row.file, row.colour), FINISHES[row.finish])


def plan_ready(
    recipe: Recipe, track: SoundTrack, cues: Cues, driver: AlignedSound, placements: Placements
) -> Painting:
    """Plan to paint the material that the recipe's text names, or else the materials of the sound.

    Figures always get the shader. Other regions get it if the material depends on its shading: as a flat tile, gold is only
    yellow.

    Raises:
        ConfigError: there is no such material.
    """
    shown = _material_shares(track, recipe.guidance.words)
    names = np.array(list(shown.looks))[shown.shares.argmax(1)].tolist()
    course = MaterialCourse.of(names, shown, cues, driver, recipe.sampling.drift.speed)
    main = shown.main_look(cues.strength)
    return Painting(
        course=course,
        materials={name: load_material(name) for name in course.names},
        name=main,
        look=shown.looks[main],
        is_thing=covers_figures if ready_material(main).look else lambda *_: True,
        placements=placements,
    )


def _material_shares(track: SoundTrack, words: str) -> ShownLooks:
    """Return the share of each material in each frame. Several classes of sound may have the same material."""
    if words:
        names, shares = [words], np.ones((len(track.strength), 1))
    else:
        names = [row.thing or row.phrases[0] for row in track.table.values()]
        shares = class_shares(track)
    rows = list(map(ready_material, names))
    looks = {row.name: LOOKS[row.look or "soil"] for row in rows}
    return ShownLooks(looks, shares @ [[row.name == name for name in looks] for row in rows])
