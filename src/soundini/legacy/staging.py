"""Stage pictures as releases up to 0.31 did. The samples of their jobs fit only there, and keyframes are frozen."""

from dataclasses import replace
from itertools import takewhile

from soundini.config.recipe import Recipe
from soundini.hearing.looks import blazes, is_sky
from soundini.hearing.table import Look
from soundini.kit.light import SMALL_SKY
from soundini.kit.water import HAS_GROUND
from soundini.masks.parts import BACKGROUND, names_in
from soundini.models.pack import Pack
from soundini.placement.staging import ROOM, SCRAP, Staging, needed_part
from soundini.scene.framing import Framing
from soundini.scene.ground import GROUND
from soundini.scene.parts import FOREGROUND
from soundini.soundtrack.dynamics import LASTING


def framed_as(release: str, pack: Pack) -> Pack:
    return replace(pack, is_for_unstaged_job=True) if _is_before(release, 32) else pack


def reads_whole(release: str) -> bool:
    """Return whether the jobs of a release were framed by all their frames, and sampled within exact masks."""
    return _is_before(release, 33)


def _is_before(release: str, minor: int) -> bool:
    return release.startswith(tuple(f"0.{n}." for n in range(minor)))


def stage_as_before(framing: Framing, look: Look, recipe: Recipe, region: str = "") -> Staging:
    has, region = recipe.effect.has, region or _choose_region(framing, look, recipe)
    if blazes(look):
        stands = framing.has_footing or framing.share("ground") >= HAS_GROUND
        is_wall = look.treatment == "fire" and has("fires_in_view") and not stands
        return Staging("wall" if is_wall else "site", region)
    part = needed_part(look.parts) if look.parts[:1] in [("sky",), ("ground",), ("water",)] else ""
    is_suited = {*names_in(region)} & {*look.parts, *FOREGROUND}
    if is_suited or recipe.region.invert or not has("shared_placement"):
        part = ""
    is_lasting = recipe.window.is_pipeline and look.treatment in LASTING
    if part == "ground" and framing.share(*GROUND) <= HAS_GROUND:
        return Staging("rising", region, part)
    if part == "sky" and framing.share("sky") < SMALL_SKY:
        return Staging("backdrop" if is_lasting and has("horizons") else "overhead", region, part)
    if is_lasting and region == BACKGROUND and not part and has("backdrops"):
        if look.treatment == "soft" and (has("horizons") or framing.is_portrait):
            return Staging("backdrop", region)
        if framing.is_portrait:
            return Staging("place", region)
    return Staging("surface", region, part)


def _choose_region(framing: Framing, look: Look, recipe: Recipe) -> str:
    is_recent = recipe.window.is_pipeline and recipe.effect.has("any_sound")
    is_pattern = is_recent and look.treatment == "still" and not is_sky(look)
    if is_pattern and framing.is_portrait and framing.share(*GROUND) < ROOM:
        return BACKGROUND
    suited = [GROUND if x == "ground" else (x,) for x in takewhile(BACKGROUND.__ne__, look.parts)]
    needs_room = is_pattern or (is_recent and look.treatment == "water")
    leasts = (ROOM, SCRAP) if needs_room else (SCRAP,)
    seen = (each for least in leasts for each in suited if framing.share(*each) >= least)
    return ",".join(next(seen, [BACKGROUND]))
