"""Order the passes of an edit by their depth in the scene, whichever sound was named first."""

from collections.abc import Sequence
from enum import IntEnum, auto
from typing import NamedTuple

from soundini.editing.passes import Pass
from soundini.kit.effect import Effect
from soundini.sound.hearing.looks import blazes, is_sky, lies
from soundini.sound.hearing.table import Look


class Depth(IntEnum):
    """The layers of :mod:`soundini.kit.order`, with the lowest one divided."""

    SKY = auto()
    STORM = auto()
    GROUND = auto()
    THING = auto()
    WEATHER = auto()
    GRADE = auto()
    LIGHT = auto()
    LENS = auto()


class Layer(NamedTuple):
    """The frames of a stem, or what is drawn over those of a pass."""

    owner: Pass
    is_overlay: bool


def by_depth(passes: Sequence[Pass]) -> list[Layer]:
    """Sort the layers of passes from the back to the front. Drawn effects alone keep their order, since they interleave."""
    layers = [Layer(stem, False) for one in passes for stem in one.stems]
    is_ordered = len(layers) == 1 or all(one.drawing for one in passes)
    layers += [Layer(one, True) for one in passes if one.overlay]
    return layers if is_ordered else sorted(layers, key=_of_layer)


def _of_layer(layer: Layer) -> Depth:
    """Put rain beneath the fire of another passage or sound, which its grey light would turn into a ghost."""
    one = layer.owner
    if not (layer.is_overlay and one.overlay):
        return _of_pass(one)
    drawn = max(map(_of_effect, one.overlay.effects.values()), default=Depth.WEATHER)
    return max(drawn, Depth.GRADE if one.others else _of_pass(one))


def _of_pass(one: Pass) -> Depth:
    if one.painting:
        return Depth.THING if one.painting.is_shaded else _of_surface(one.painting.look)
    if one.drawing:
        return min(map(_of_effect, one.effects), default=Depth.WEATHER)
    if (sampler := one.scene_sampler) is None:
        return Depth.GRADE
    row = int(sampler.dynamics.held.argmax())
    kind, look = sampler.entry_kinds[row], sampler.dynamics.look[row]
    if blazes(look):
        return Depth.LIGHT
    if kind == "surface":
        return _of_surface(look)
    return Depth.THING if kind == "coat" else Depth.GRADE


def _of_surface(look: Look) -> Depth:
    if look.treatment == "thunderstorm":  # it strikes at once, while another sky still recedes
        return Depth.STORM
    return Depth.GROUND if lies(look) and not is_sky(look) else Depth.SKY


def _of_effect(effect: Effect) -> Depth:
    if effect.moves_picture:
        return Depth.LENS
    if effect.layer == "cover":
        return Depth.GROUND if "water" in effect.needs else Depth.WEATHER
    return Depth[effect.layer.upper()]
