"""Stage the pictures of keyframes, which know no places and no tabletops."""

from itertools import takewhile

from soundini.config.recipe import Recipe
from soundini.hearing.looks import blazes
from soundini.hearing.table import Look
from soundini.kit.light import SMALL_SKY
from soundini.kit.water import HAS_GROUND
from soundini.masks.parts import BACKGROUND, names_in
from soundini.placement.staging import SCRAP, Staging, needed_part
from soundini.scene.framing import Framing
from soundini.scene.ground import GROUND
from soundini.scene.parts import FOREGROUND


def stage_keyframes(framing: Framing, look: Look, recipe: Recipe, region: str = "") -> Staging:
    region = region or _choose_region(framing, look)
    if blazes(look):
        return Staging("site", region)
    part = needed_part(look.parts) if look.parts[:1] in [("sky",), ("ground",), ("water",)] else ""
    if {*names_in(region)} & {*look.parts, *FOREGROUND} or recipe.region.invert:
        part = ""
    if part == "ground" and framing.share(*GROUND) <= HAS_GROUND:
        return Staging("rising", region, part)
    if part == "sky" and framing.share("sky") < SMALL_SKY:
        return Staging("overhead", region, part)
    return Staging("surface", region, part)


def _choose_region(framing: Framing, look: Look) -> str:
    suited = [GROUND if x == "ground" else (x,) for x in takewhile(BACKGROUND.__ne__, look.parts)]
    return ",".join(next((each for each in suited if framing.share(*each) >= SCRAP), [BACKGROUND]))
