"""Decide how a sampled effect, such as a sea or a meadow, is fitted into a shot. This decision is its *staging*.

It depends on the shot's *framing* (wide, a portrait or a tabletop) and on the *look*, the description of the effect in the table
of sounds. Masks, samplers, compositors, warnings and the plan only read the result.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from itertools import takewhile
from typing import Literal

import numpy as np

from soundini.base.boxes import Box
from soundini.config.recipe import Recipe
from soundini.kit.open_sky import MIN_SKY_COVERAGE
from soundini.kit.water import MIN_GROUND_COVERAGE
from soundini.scene.framing import Framing
from soundini.scene.ground import GROUND
from soundini.scene.masks.parts import BACKGROUND, names_in
from soundini.scene.parts import FOREGROUND
from soundini.sound.hearing.looks import blazes, is_rain, is_sky, is_water, stands, submerges
from soundini.sound.hearing.table import Look

Mode = Literal["surface", "rising", "overhead", "backdrop", "place", "site", "wall"]
Part = Literal["ground", "sky", ""]

WORLD = "world"  # name of the region that replaces everything but the subject, in any framing
ROOM = 0.2
"""Minimum fraction of the frame for a ground or a wall to carry an effect. A sky needs less, because it also lights the land."""
MIN_PART_AREA = 0.035  # scene parts smaller than this fraction of the frame are ignored
_ABOVE_HORIZON = {"ground": 0.42, "sky": 0.84}
"""Fraction of a portrait's new background that lies above the horizon, for an effect on the ground or in the sky."""
_HORIZON_RANGES = {"ground": (0.2, 0.5), "sky": (0.55, 0.84)}  # rows, in frame heights


@dataclass(frozen=True)
class Staging:
    """How a sampled effect is shown in one shot.

    Args:
        mode: one of these.

            - ``surface``: it covers its region, or else ``part``.
            - ``rising``: it rises from the bottom of a frame with too little ground.
            - ``overhead``: it hangs at the top of a frame with too little sky.
            - ``backdrop``: it replaces the background of such a frame, and fades out at the floor.
            - ``place``: it replaces the whole background: defocused in a portrait, or in focus, which is called a *world*.
            - ``site`` and ``wall``: flames stand at one site, or as a wall behind the figures.
        region: the comma-separated scene parts that the masks cover; or :data:`WORLD`; or empty if the user gave the masks.
        part: ``ground`` or ``sky`` if the effect needs that part and its region is something else; otherwise empty.
        horizon: the row at which the ground of a place ends, in frame heights.
        is_tabletop: whether the ground is a table.
        ledge: the row below which whatever is in front of the subject is kept, so that the subject does not float in a place.
    """

    mode: Mode = "surface"
    region: str = ""
    part: Part = ""
    horizon: float = 1.0
    is_tabletop: bool = False
    ledge: float = 1.0

    @property
    def is_world(self) -> bool:
        return self.region == WORLD and self.mode == "place"

    def box(self, size: tuple[int, ...]) -> Box | None:
        """Return the box of a frame in which the effect is shown, or None if that is the box around its region."""
        height, width = size
        if self.mode == "place" and self.part == "ground":
            top = round(self.horizon * height)
            return Box(0, top, width, height - top)
        if self.mode in ("place", "backdrop"):
            return Box(0, 0, width, height)
        top = height // 2 * (self.part == "ground")
        return Box(0, top, width, height - height // 2) if self.part else None


def stage(framing: Framing, look: Look, recipe: Recipe, region: str = "") -> Staging:
    """Choose the staging of an effect for which the user has given no region.

    Args:
        region: a region that was already chosen, perhaps for another effect of the same sound.
    """
    is_free = _stages_freely(recipe)
    may_replace = is_free and not _is_foreground(look)
    if region == WORLD and can_be_world(look):
        part = "sky" if blazes(look) or is_sky(look) or look.treatment == "soft" else "ground"
        return Staging("place", region, part, _find_horizon(framing, part))
    # Flames find their own site, and would go out wherever the mask of a smaller region is empty.
    needs_all = (may_replace and framing.is_portrait) or (is_free and blazes(look))
    may_choose_region = not region
    region = region or (BACKGROUND if needs_all else _choose_region(framing, look))
    plain = Staging(region=region, is_tabletop=framing.kind == "tabletop")
    if blazes(look):
        is_wall = look.treatment == "fire" and not framing.has_footing
        return replace(plain, mode="wall" if is_wall else "site")
    part = _needed_part(look.parts)
    named = {*names_in(parts_in(region))} - {BACKGROUND}
    if recipe.region.invert or named & {*look.parts, *FOREGROUND}:
        return plain
    if may_replace and framing.is_portrait:
        part = _part_of_place(look)
        horizon = _find_horizon(framing, part)
        return replace(plain, mode="place", part=part, horizon=horizon, ledge=framing.ledge)
    needed = GROUND if part == "ground" else ("sky",)
    if part and framing.share(*needed) > _needed_share(framing, needed):
        return replace(plain, part=part)
    if part == "ground" and is_rain(look):  # rain wets whatever ground there is
        return replace(plain, part=part)
    # Water may rise through a room, but a band of meadow would cut through its furniture.
    is_solid = part == "ground" and may_replace and not is_water(look)
    if is_solid and may_choose_region and makes_worlds(recipe) and framing.has_subject:
        return stage(framing, look, recipe, WORLD)
    if part == "ground":
        return replace(plain, mode="rising", part=part)
    if part == "sky" and may_replace and plain.is_tabletop:
        return replace(plain, mode="place", part=part)
    # A translucent sunset over a house looks like a double exposure. An opaque one needs a floor, or figures would float.
    fades_out = framing.share(*GROUND) > MIN_GROUND_COVERAGE if part else region == BACKGROUND
    if may_replace and look.treatment == "soft" and fades_out:
        return replace(plain, mode="backdrop", part=part)
    return replace(plain, mode="overhead", part=part) if part else plain


def makes_worlds(recipe: Recipe) -> bool:
    """Return whether editing the whole frame replaces all but the subject. Otherwise the edit is laid over the whole frame."""
    return recipe.sampling.aids and _stages_freely(recipe)


def _stages_freely(recipe: Recipe) -> bool:
    """Return whether the settings allow an effect to be shown outside its region."""
    return recipe.samples_frames and recipe.region.fill == "auto" and not recipe.region.invert


def can_be_world(look: Look) -> bool:
    return blazes(look) or not _is_foreground(look)


def parts_in(region: str) -> str:
    """Return the parts of the scene from which a region gets its masks."""
    return BACKGROUND if region == WORLD else region


def _needed_part(parts: Sequence[str]) -> Part:
    """Return whether an effect needs the ground or the sky, given the parts that suit it. An effect for walls needs neither."""
    if not parts or {BACKGROUND, "building"} & {*parts}:
        return ""
    return "sky" if parts[0] == "sky" else "ground" if {*GROUND} & {*parts[:2]} else ""


def _choose_region(framing: Framing, look: Look) -> str:
    """Choose the first suitable part that is large enough. The ground includes its water, but nothing grows on a lake."""
    suited = [*takewhile(BACKGROUND.__ne__, look.parts)]
    has_lake = "water" not in suited and framing.share("water") > MIN_PART_AREA and not blazes(look)
    grounds = [("ground",), GROUND] if has_lake else [GROUND]
    regions = [each for part in suited for each in (grounds if part == "ground" else [(part,)])]
    for parts in regions:
        if framing.share(*parts) > (
            MIN_PART_AREA if blazes(look) else _needed_share(framing, parts)
        ):
            return ",".join(parts)
    return BACKGROUND


def _needed_share(framing: Framing, parts: Sequence[str]) -> float:
    """Return the minimum fraction of the frame that ``parts`` must fill to carry an effect."""
    if "sky" in parts:
        return MIN_SKY_COVERAGE
    return MIN_GROUND_COVERAGE if framing.kind == "tabletop" and "ground" in parts else ROOM


def _is_foreground(look: Look) -> bool:
    """Return whether an effect belongs in front of the scene, like smoke or raindrops, and so cannot replace the background."""
    is_layer = stands(look) and look.treatment != "soft"
    return is_layer or submerges(look) or look.treatment in ("drops", "other", "drawn")


def _part_of_place(look: Look) -> Part:
    """Return whether an effect is the ground or the sky of a new background. Planks or bricks are neither, and become a wall."""
    if is_sky(look):
        return "sky"
    is_landscape = {*GROUND, "plants"} & {*look.parts[:2]} and "building" not in look.parts
    return "ground" if is_landscape or look.treatment == "water" else ""


def _find_horizon(framing: Framing, part: Part) -> float:
    """Put the horizon where enough of the effect is visible beside the subject."""
    if not part:
        return 1.0
    free = (1.001 - framing.subject).mean(1).cumsum()
    row = free.searchsorted(_ABOVE_HORIZON[part] * free[-1]) / len(free)
    return round(float(np.clip(row, *_HORIZON_RANGES[part])), 3)
