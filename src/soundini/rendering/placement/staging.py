"""Decide how a sound's *picture*, such as a sea or a meadow, is shown in a shot. This decision is its *staging*.

It depends on the shot's *framing* (wide, a portrait or a tabletop) and on the sound's *look* (its row in the table of
sounds). Masks, samplers, compositors, warnings and the plan only read the result.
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

WORLD = "world"
"""The name of the region of a picture that replaces all but the subject, whatever the framing."""
ROOM = 0.2
"""Share of the frame that a picture needs on the ground or a wall. A sky needs less, because it lights all the land."""
SCRAP = 0.035  # share of the frame below which a part of the scene does not count at all
_ABOVE_HORIZON = {"ground": 0.42, "sky": 0.84}
"""Share of a portrait's background that lies above the horizon of a place, by where the picture is."""
_HORIZON_RANGES = {"ground": (0.2, 0.5), "sky": (0.55, 0.84)}  # of its row, in frame heights


@dataclass(frozen=True)
class Staging:
    """How a sound's picture is shown in one shot.

    Args:
        mode: one of these.

            - ``surface``: it covers its region, or else ``part``.
            - ``rising``: it rises from the bottom of a frame with too little ground.
            - ``overhead``: it hangs at the top of a frame with too little sky.
            - ``backdrop``: it replaces the background of such a frame, and fades out at the floor.
            - ``place``: it replaces all behind the subject, out of focus in a portrait and in focus as a *world*.
            - ``site`` and ``wall``: flames stand at one site, or as a wall behind the figures.
        region: the parts of the scene that its masks show, with commas between them; or :data:`WORLD`; or empty if the user
            gave the masks.
        part: whether the picture is a ground or a sky, if its region is something else.
        horizon: the row at which the ground of a place ends, in frame heights.
        is_tabletop: whether the ground is a table.
        ledge: the row from which what lies in front of the subject stays, so that the subject does not float in a place.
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
        """Return the box of a frame in which the picture is shown, or None if that is the box around its region."""
        height, width = size
        if self.mode == "place" and self.part == "ground":
            top = round(self.horizon * height)
            return Box(0, top, width, height - top)
        if self.mode in ("place", "backdrop"):
            return Box(0, 0, width, height)
        top = height // 2 * (self.part == "ground")
        return Box(0, top, width, height - height // 2) if self.part else None


def stage(framing: Framing, look: Look, recipe: Recipe, region: str = "") -> Staging:
    """Stage a picture for which the user has given no region.

    Args:
        region: the region that was chosen already, perhaps for another picture of the same pass.
    """
    is_free = _stages_freely(recipe)
    may_replace = is_free and not _hangs_in_front(look)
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
    # Half a sunset over a house would look like a double exposure. But without a floor, figures would float in a whole one.
    fades_out = framing.share(*GROUND) > MIN_GROUND_COVERAGE if part else region == BACKGROUND
    if may_replace and look.treatment == "soft" and fades_out:
        return replace(plain, mode="backdrop", part=part)
    return replace(plain, mode="overhead", part=part) if part else plain


def makes_worlds(recipe: Recipe) -> bool:
    """Return whether a whole frame as the region becomes a world. Otherwise the edit is laid over all of the frame."""
    return recipe.sampling.aids and _stages_freely(recipe)


def _stages_freely(recipe: Recipe) -> bool:
    """Return whether the settings let a picture be shown outside its region."""
    return recipe.samples_frames and recipe.region.fill == "auto" and not recipe.region.invert


def can_be_world(look: Look) -> bool:
    return blazes(look) or not _hangs_in_front(look)


def parts_in(region: str) -> str:
    """Return the parts of the scene from which a region gets its masks."""
    return BACKGROUND if region == WORLD else region


def _needed_part(parts: Sequence[str]) -> Part:
    """Return the part of the scene that a picture needs, given the parts that suit it. What suits a wall needs none."""
    if not parts or {BACKGROUND, "building"} & {*parts}:
        return ""
    return "sky" if parts[0] == "sky" else "ground" if {*GROUND} & {*parts[:2]} else ""


def _choose_region(framing: Framing, look: Look) -> str:
    """Choose the first suitable part that is large enough. The ground includes its water, but nothing grows on a lake."""
    suited = [*takewhile(BACKGROUND.__ne__, look.parts)]
    has_lake = "water" not in suited and framing.share("water") > SCRAP and not blazes(look)
    grounds = [("ground",), GROUND] if has_lake else [GROUND]
    regions = [each for part in suited for each in (grounds if part == "ground" else [(part,)])]
    for parts in regions:
        if framing.share(*parts) > (SCRAP if blazes(look) else _needed_share(framing, parts)):
            return ",".join(parts)
    return BACKGROUND


def _needed_share(framing: Framing, parts: Sequence[str]) -> float:
    """Return the share of the frame that some parts must fill to carry a picture."""
    if "sky" in parts:
        return MIN_SKY_COVERAGE
    return MIN_GROUND_COVERAGE if framing.kind == "tabletop" and "ground" in parts else ROOM


def _hangs_in_front(look: Look) -> bool:
    """Return whether a picture is no scenery, like smoke or raindrops, so that it cannot be a place."""
    is_layer = stands(look) and look.treatment != "soft"
    return is_layer or submerges(look) or look.treatment in ("drops", "other", "drawn")


def _part_of_place(look: Look) -> Part:
    """Return whether a picture is the ground or the sky of a place. Planks or bricks are neither, and become a wall."""
    if is_sky(look):
        return "sky"
    is_landscape = {*GROUND, "plants"} & {*look.parts[:2]} and "building" not in look.parts
    return "ground" if is_landscape or look.treatment == "water" else ""


def _find_horizon(framing: Framing, part: Part) -> float:
    """Put the horizon where enough of the picture shows beside the subject."""
    if not part:
        return 1.0
    free = (1.001 - framing.subject).mean(1).cumsum()
    row = free.searchsorted(_ABOVE_HORIZON[part] * free[-1]) / len(free)
    return round(float(np.clip(row, *_HORIZON_RANGES[part])), 3)
