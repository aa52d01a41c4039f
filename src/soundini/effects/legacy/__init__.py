"""Frozen: the effects whose look has changed since release 0.4, as ``effect.look=1`` draws them.

Unfinished jobs are drawn again when they resume, so these pictures must never change. Tests pin them. Before you change
something that a module here imports, move a copy of it here.
"""

from dataclasses import replace

from soundini.effects.legacy import explosion, fire, river, sea, thunderstorm
from soundini.kit.effect import Draw, Effect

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
