"""Decide how a picture is shown in a shot. Masks, samplers, compositors, warnings and the plan only read the result."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from itertools import takewhile
from typing import Literal

import numpy as np

from soundini.base.boxes import Box
from soundini.config.recipe import Recipe
from soundini.kit.light import SMALL_SKY
from soundini.kit.water import HAS_GROUND
from soundini.scene.framing import Framing
from soundini.scene.ground import GROUND
from soundini.scene.masks.parts import BACKGROUND, names_in
from soundini.scene.parts import FOREGROUND
from soundini.sound.hearing.looks import blazes, is_rain, is_sky, is_water, stands, submerges
from soundini.sound.hearing.table import Look

Mode = Literal["surface", "rising", "overhead", "backdrop", "place", "site", "wall"]
Part = Literal["ground", "sky", ""]

WORLD = "world"
"""Stands for the region of a picture that replaces all but the subject, whatever the framing."""
ROOM = 0.2
"""Share of the frame that a picture needs on the ground or a wall. A sky needs less, because it lights all the land."""
SCRAP = 0.035
"""Share of the frame below which a part does not count at all."""
_ABOVE_HORIZON = {"ground": 0.42, "sky": 0.84}
"""Share of the background of a portrait that lies above the horizon of its place."""
_HORIZONS = {"ground": (0.2, 0.5), "sky": (0.55, 0.84)}
"""Limits of that horizon's row, as shares of the height."""


@dataclass(frozen=True)
class Staging:
    """How a picture is shown in one shot.

    Args:
        mode: a *surface* covers its region, or else ``part``. Without enough ground it is *rising* from the bottom of the
            frame. Without a sky it hangs *overhead*, or is a *backdrop* that fades out at the floor. A *place* replaces all
            that is behind the subject: out of focus in a portrait, and in focus as a world. Flames stand at a *site*, or as
            a *wall* behind the figures.
        region: the parts of the scene that its masks show, with commas between them; empty if the user gave them;
            or :data:`WORLD`.
        part: what it is, if the region is something else.
        horizon: the row at which the ground of a place ends, as a share of the height.
        is_tabletop: whether the ground is a table.
        ledge: the row from which what lies in front of the subject stays, so that it does not float before a place.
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
        """Return where in a frame its pictures are shown, or None if that is around its region."""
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
        region: what was chosen already, perhaps for another picture of the same pass.
    """
    is_free = recipe.samples_frames and recipe.region.fill == "auto" and not recipe.region.invert
    replaces = is_free and not _hangs_in_front(look)
    if region == WORLD and can_be_world(look):
        part = "sky" if blazes(look) or is_sky(look) or look.treatment == "soft" else "ground"
        return Staging("place", region, part, _find_horizon(framing, part))
    # Flames find their own site, and would go out wherever the mask of a smaller region is empty.
    needs_all = (replaces and framing.is_portrait) or (is_free and blazes(look))
    is_open = not region
    region = region or (BACKGROUND if needs_all else _choose_region(framing, look))
    plain = Staging(region=region, is_tabletop=framing.kind == "tabletop")
    if blazes(look):
        is_wall = look.treatment == "fire" and not framing.has_footing
        return replace(plain, mode="wall" if is_wall else "site")
    part = needed_part(look.parts)
    named = {*names_in(parts_in(region))} - {BACKGROUND}
    if recipe.region.invert or named & {*look.parts, *FOREGROUND}:
        return plain
    if replaces and framing.is_portrait:
        part = _part_of_place(look)
        horizon = _find_horizon(framing, part)
        return replace(plain, mode="place", part=part, horizon=horizon, ledge=framing.ledge)
    own = GROUND if part == "ground" else ("sky",)
    if part and framing.share(*own) > _room(framing, own):
        return replace(plain, part=part)
    if part == "ground" and is_rain(look):  # it wets whatever ground there is
        return replace(plain, part=part)
    # Water may rise through a room, but a band of meadow would cut through its furniture.
    is_solid = part == "ground" and replaces and not is_water(look)
    if is_solid and is_open and makes_worlds(recipe) and framing.has_subject:
        return stage(framing, look, recipe, WORLD)
    if part == "ground":
        return replace(plain, mode="rising", part=part)
    if part == "sky" and replaces and plain.is_tabletop:
        return replace(plain, mode="place", part=part)
    # Half of a sunset over a house is a double exposure. But without a floor, figures would float before all of it.
    fades_out = framing.share(*GROUND) > HAS_GROUND if part else region == BACKGROUND
    if replaces and look.treatment == "soft" and fades_out:
        return replace(plain, mode="backdrop", part=part)
    return replace(plain, mode="overhead", part=part) if part else plain


def makes_worlds(recipe: Recipe) -> bool:
    """Return whether the whole frame becomes a world. Otherwise the sound is drawn, painted or sampled over all of it."""
    is_free = recipe.region.fill == "auto" and not recipe.region.invert
    return recipe.samples_frames and recipe.sampling.aids and is_free


def can_be_world(look: Look) -> bool:
    return blazes(look) or not _hangs_in_front(look)


def parts_in(region: str) -> str:
    """Return the parts of the scene by which a region gets its masks."""
    return BACKGROUND if region == WORLD else region


def needed_part(parts: Sequence[str]) -> Part:
    """Return the part without which something has no place, given those that suit it. What suits a wall needs none."""
    if not parts or {BACKGROUND, "building"} & {*parts}:
        return ""
    return "sky" if parts[0] == "sky" else "ground" if {*GROUND} & {*parts[:2]} else ""


def _choose_region(framing: Framing, look: Look) -> str:
    """Take the first suitable part that is large enough. The ground includes its water, but nothing grows on a lake."""
    suited = [*takewhile(BACKGROUND.__ne__, look.parts)]
    has_lake = "water" not in suited and framing.share("water") > SCRAP and not blazes(look)
    grounds = [("ground",), GROUND] if has_lake else [GROUND]
    regions = [each for part in suited for each in (grounds if part == "ground" else [(part,)])]
    large = (
        x for x in regions if framing.share(*x) > (SCRAP if blazes(look) else _room(framing, x))
    )
    return ",".join(next(large, [BACKGROUND]))


def _room(framing: Framing, parts: Sequence[str]) -> float:
    """Return the share of the frame that some parts must fill to carry a picture."""
    if "sky" in parts:
        return SMALL_SKY
    return HAS_GROUND if framing.kind == "tabletop" and "ground" in parts else ROOM


def _hangs_in_front(look: Look) -> bool:
    """Return whether a picture is no scenery, so that it cannot be a place."""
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
    return round(float(np.clip(row, *_HORIZONS[part])), 3)
