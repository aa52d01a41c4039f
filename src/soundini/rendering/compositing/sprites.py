"""Track fires and explosions through a shot, and show a picture at each."""

import math
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from typing import Protocol

import cv2
import numpy as np

from soundini.base.pixels import add_scaled, blur, scale, smoothstep
from soundini.effects.explosion import OUTLASTS
from soundini.kit.layout import Spot
from soundini.rendering.compositing.backdrop import Backdrop
from soundini.rendering.compositing.layers import CuedFrame, add_layer
from soundini.rendering.compositing.stream import Frame
from soundini.rendering.placement.sites import Site
from soundini.scene.subject import things_alpha

_LARGEST_HOLE = 0.015
"""Share of the picture from which a gap in a figure is taken to be real."""
KINDLING = 0.05
"""Seconds in which a sprite gets two thirds of the way to a new size."""


@dataclass(eq=False)
class Sprite:
    """A fire or a cloud in one frame.

    Args:
        age: in seconds.
        size: relative to that of the site.
        number: identifies it through the frames.
    """

    site: Site
    age: float
    size: float
    opacity: float = 1.0
    number: int = 0

    def spot_at(self, at: Backdrop) -> Spot:
        return at.spot_of(self.site)

    def distance(self, at: Backdrop, site: Site) -> float:
        return abs(self.spot_at(at).column - at.spot_of(site).column)


@dataclass(eq=False)
class Sprites:
    """The state of tracking in one frame.

    Args:
        active: the largest fire, or the newest cloud, first.
        count: of all that were spawned so far.
        headroom: see :meth:`~soundini.rendering.placement.placement.Placement.find_headroom`; None until it is measured.
    """

    frame: int = 0
    active: list[Sprite] = field(default_factory=list)
    fading: list[Sprite] = field(default_factory=list)
    count: int = 0
    headroom: float | None = None

    def carry(self, at: CuedFrame) -> Sprites:
        """Return the state in the next frame: older, moved with the ground, and without what has faded."""
        seconds = float(at.cue.durations[0])

        def older(each: Sprite, fade: float) -> Sprite:
            site = each.site
            # What does not spill has to stay in its mask, wherever that goes.
            if at.placement.spills and self.frame in at.placement.frames:
                site = at.placement.carry(site, self.frame, at.number)
            return replace(each, site=site, age=each.age + seconds, opacity=each.opacity - fade)

        fade = seconds / OUTLASTS
        fading = [older(each, fade) for each in self.fading if each.opacity > fade]
        active = [older(each, 0) for each in self.active]
        return replace(self, frame=at.number, active=active, fading=fading)

    def spawn(self, site: Site, age: float, size: float) -> None:
        self.active.append(Sprite(site, age, size, number=self.count))
        self.count += 1

    def grow(self, at: CuedFrame, size: float) -> None:
        for each in self.active:
            each.size += (size - each.size) * -math.expm1(-float(at.cue.durations[0]) / KINDLING)


class Element(Protocol):
    """How one kind of sprite moves and is drawn. Layers are premultiplied RGBA."""

    def update(self, at: CuedFrame, sprites: Sprites) -> None:
        """Match the sprites to the sites and the sound of a frame."""
        ...

    def extent(self, at: CuedFrame, sprite: Sprite) -> Spot:
        """Return the rectangle around a sprite, by the middle of its lower edge."""
        ...

    def layer(self, at: CuedFrame, sprite: Sprite, picture: np.ndarray) -> np.ndarray:
        """Return a layer of the whole scene, with a cut-out in the extent."""
        ...


class SpriteCompositor:
    """Composites the sprites of one element into successive frames. Each frame is tracked once.

    Args:
        leeway: by how many frame heights a figure's feet may be above a site, while it still counts as in front.
    """

    def __init__(self, element: Element, leeway: float = 0) -> None:
        self._element, self._leeway = element, leeway
        self._latest = Sprites()
        self._ahead: dict[int, Sprites] = {}
        self._pictures: dict[int, np.ndarray] = {}

    def track(self, at: CuedFrame) -> None:
        """Track the next frame before it is rendered."""
        state = self._latest.carry(at)
        self._element.update(at, state)
        self._ahead[at.number] = self._latest = state

    def main_sprite(self, at: CuedFrame) -> Sprite | None:
        """Return the first active sprite of a frame that is tracked and not yet rendered."""
        return next(iter(self._ahead.get(at.number, Sprites()).active), None)

    def begin(self, at: CuedFrame, cutout: np.ndarray) -> Callable[[], Frame]:
        """Put a cut-out at each sprite of the next frame, and return a function that composites them in any thread."""
        if at.number not in self._ahead:
            self.track(at)
        scene, state = at.scene, self._ahead.pop(at.number)
        self._pictures = {x.number: self._pictures.get(x.number, cutout) for x in state.fading}
        self._pictures |= {x.number: cutout for x in state.active}
        layers = [
            (self._element.layer(at, each, self._pictures[each.number]), each.site)
            for each in (*state.fading, *state.active[::-1])
        ]
        spills, kind = at.placement.spills, at.placement.framing.kind

        def composite() -> Frame:
            picture, clear = scene.picture, np.ones_like(scene.matte)
            for layer, site in layers:
                hidden = _in_front(at, site, self._leeway)
                if kind != "wide":
                    hidden = _without_holes(hidden)
                if kind == "tabletop" and site.occluders:
                    hidden = np.maximum(hidden, things_alpha(scene.layers))
                picture = add_layer(scene, picture, layer, hidden)
                clear *= 1 - layer[..., 3].clip(0, 1) * (1 - hidden)
            if spills:
                return at.with_scene(picture, None, 1 - clear)
            picture = add_scaled(scale(picture, scene.matte), scene.picture, 1 - scene.matte)
            return at.with_scene(picture, scene.matte, (1 - clear) * scene.matte)

        return composite


def _in_front(at: CuedFrame, site: Site, leeway: float) -> np.ndarray:
    """Return what hides a site. Only figures get the leeway, since a thing that stands behind it will not come forward."""
    if not leeway:
        return at.hiding(site)
    near, figures = (at.hiding(replace(site, depth=depth)) for depth in (site.depth - leeway, 0))
    return np.maximum(at.hiding(site), _with_riders(np.minimum(near, figures), figures))


def _with_riders(hidden: np.ndarray, figures: np.ndarray) -> np.ndarray:
    """Bring all figures to the front that touch one there. A rider's feet are high up, although the horse is near."""
    touching = cv2.dilate((figures > 0.3).view(np.uint8), np.ones((5, 5)))
    labels = cv2.connectedComponents(touching)[1].astype(np.intp)
    nearest = np.zeros(labels.max() + 1, np.float32)
    np.maximum.at(nearest, labels[::4, ::4], (hidden * (figures > 0.9))[::4, ::4])
    return np.maximum(hidden, figures * nearest[labels])


def _without_holes(figures: np.ndarray) -> np.ndarray:
    """Close the holes in the matte of a close-up. Flames would show through a patterned shirt."""
    solid = (figures > 0.3).astype(np.uint8)
    edge = np.ones((1, len(solid) // 8 | 1), np.uint8)
    solid[-1:] = cv2.morphologyEx(solid[-1:], cv2.MORPH_CLOSE, edge)
    outlines = cv2.findContours(solid, cv2.RETR_LIST, cv2.CHAIN_APPROX_SIMPLE)[0]
    for hole in (x for x in outlines if cv2.contourArea(x) < _LARGEST_HOLE * solid.size):
        cv2.fillPoly(solid, [hole], 1)
    return np.maximum(
        figures, smoothstep(blur(solid.astype(np.float32), 0.01 * len(solid)), 0.75, 0.95)
    )
