"""Order the passes of an edit by their depth in the scene, whichever sound was named first."""

from collections.abc import Sequence
from enum import IntEnum, auto

from soundini.editing.passes import Pass
from soundini.hearing.looks import blazes, is_sky, lies
from soundini.hearing.table import Look
from soundini.kit.effect import Effect


class Depth(IntEnum):
    """The layers of :mod:`soundini.kit.order`, with the lowest one divided."""

    SKY = auto()
    STORM = auto()
    GROUND = auto()
    THING = auto()
    GRADE = auto()
    LIGHT = auto()
    WEATHER = auto()


def by_depth(passes: Sequence[Pass]) -> list[Pass]:
    """Sort passes from the back to the front. Drawn effects alone keep their order, since they interleave their layers."""
    if all(one.drawing for one in passes) or len(passes) == 1:
        return list(passes)
    return sorted(passes, key=_depth_of)


def _depth_of(one: Pass) -> Depth:
    if one.painting:
        return Depth.THING if one.painting.is_shaded else _of_surface(one.painting.look)
    if one.drawing:
        return min(map(_of_effect, one.effects), default=Depth.WEATHER)
    if (sampler := one.scene_sampler) is None:
        return Depth.GRADE
    row = int(sampler.dynamics.held.argmax())
    kind, look = sampler.kinds[row], sampler.dynamics.look[row]
    if blazes(look):
        return Depth.LIGHT
    if kind in ("surface", "tile"):
        return _of_surface(look)
    return Depth.THING if kind == "coat" else Depth.GRADE


def _of_surface(look: Look) -> Depth:
    if look.picture == "thunderstorm":  # it strikes at once, while another sky still recedes
        return Depth.STORM
    return Depth.GROUND if lies(look) and not is_sky(look) else Depth.SKY


def _of_effect(effect: Effect) -> Depth:
    if "water" in effect.needs and effect.layer == "cover":
        return Depth.GROUND
    return {"grade": Depth.GRADE, "light": Depth.LIGHT}.get(effect.layer, Depth.WEATHER)
