"""The effects whose look has changed since release 0.4, as ``effect.look=1`` draws them.

Unfinished jobs of that release stored only what sampling added to these drawings, which are made again when they resume. So
flames, stones and waves must stay where they are. Mattes, grain, the key light, sparks and bolts are today's.
"""

from dataclasses import replace

from soundini.kit.effect import Draw, Effect
from soundini.legacy.effects import explosion, fire, river, sea, thunderstorm

_DRAW: dict[str, Draw] = {
    "explosion": explosion.explosion,
    "fire": fire.fire,
    "river": river.river,
    "sea": sea.sea,
    "thunderstorm": thunderstorm.thunderstorm,
}


def in_legacy_look(effect: Effect) -> Effect:
    """Return an effect with its earlier drawing. Its settings and sites are today's."""
    needs = effect.needs - {"layout"} if effect.name in ("rain", "snow_wind") else effect.needs
    return replace(effect, draw=_DRAW.get(effect.name, effect.draw), needs=needs)
