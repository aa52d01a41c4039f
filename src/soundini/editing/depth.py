"""Order the passes of an edit from the back of the scene to the front, regardless of the order of the sounds.

A *pass* is all the work for one sound. It has a *stem* for each thing that the sound shows, such as a sea, and may draw an
*overlay*, such as rain.
"""

from collections.abc import Sequence
from enum import IntEnum, auto
from typing import NamedTuple

from soundini.editing.passes import Pass
from soundini.kit.effect import Effect
from soundini.sound.hearing.looks import blazes, is_sky, lies
from soundini.sound.hearing.table import Look


class Depth(IntEnum):
    """Compositing order. These are the layers of :mod:`soundini.kit.order`, with ``cover`` split into the first five."""

    SKY = auto()
    STORM = auto()
    GROUND = auto()
    THING = auto()
    WEATHER = auto()
    GRADE = auto()
    LIGHT = auto()
    LENS = auto()


class Layer(NamedTuple):
    """One step of compositing: a stem, or the overlay that is drawn over a pass."""

    owner: Pass
    is_overlay: bool


def by_depth(passes: Sequence[Pass]) -> list[Layer]:
    """Sort the layers of passes from the back to the front. If all are drawn effects, which interleave, keep their order."""
    layers = [Layer(stem, False) for pass_ in passes for stem in pass_.stems]
    is_ordered = len(layers) == 1 or all(pass_.drawing for pass_ in passes)
    layers += [Layer(pass_, True) for pass_ in passes if pass_.overlay]
    return layers if is_ordered else sorted(layers, key=_layer_depth)


def _layer_depth(layer: Layer) -> Depth:
    """Return the depth of a layer. Rain goes beneath another sound's fire, because its grey light would wash the fire out."""
    pass_ = layer.owner
    if not (layer.is_overlay and pass_.overlay):
        return _pass_depth(pass_)
    drawn = max(map(_effect_depth, pass_.overlay.effects.values()), default=Depth.WEATHER)
    return max(drawn, Depth.GRADE if pass_.others else _pass_depth(pass_))


def _pass_depth(pass_: Pass) -> Depth:
    if pass_.painting:
        return Depth.THING if pass_.painting.is_shaded else _surface_depth(pass_.painting.look)
    if pass_.drawing:
        return min(map(_effect_depth, pass_.effects), default=Depth.WEATHER)
    if (sampler := pass_.scene_sampler) is None:
        return Depth.GRADE
    row = int(sampler.dynamics.held.argmax())
    kind, look = sampler.entry_kinds[row], sampler.dynamics.look[row]
    if blazes(look):
        return Depth.LIGHT
    if kind == "surface":
        return _surface_depth(look)
    return Depth.THING if kind == "coat" else Depth.GRADE


def _surface_depth(look: Look) -> Depth:
    if look.treatment == "thunderstorm":  # strikes while another sky is still fading out
        return Depth.STORM
    return Depth.GROUND if lies(look) and not is_sky(look) else Depth.SKY


def _effect_depth(effect: Effect) -> Depth:
    if effect.moves_picture:
        return Depth.LENS
    if effect.layer == "cover":
        return Depth.GROUND if "water" in effect.needs else Depth.WEATHER
    return Depth[effect.layer.upper()]
