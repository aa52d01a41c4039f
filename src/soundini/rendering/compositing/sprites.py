"""Track sampled fires and explosions through a shot as *sprites*, and composite a cut-out of flames at each.

A *site* is where a sprite stands in one frame. :mod:`.elements` holds what differs between flames and clouds.
"""

import math
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from typing import Protocol

import cv2
import numpy as np

from soundini.base.pixels import add_scaled, blur, scale, smoothstep
from soundini.effects.explosion import CLOUD_OVERLAP_SECONDS
from soundini.kit.layout import Spot
from soundini.rendering.compositing.layers import CuedFrame, add_layer
from soundini.rendering.compositing.placed_frame import PlacedFrame
from soundini.rendering.compositing.stream import Frame
from soundini.rendering.placement.sites import Site
from soundini.scene.subject import things_alpha

_MAX_HOLE_AREA = 0.015  # largest hole in a figure's matte that is filled, as a share of the frame
_GROWTH_SECONDS = 0.05  # time constant with which a sprite approaches a new size


@dataclass(eq=False)
class Sprite:
    """A fire or a cloud in one frame.

    Args:
        age: in seconds.
        size: relative to its site.
        number: identifies the sprite through the frames.
    """

    site: Site
    age: float
    size: float
    opacity: float = 1.0
    number: int = 0

    def spot_at(self, at: PlacedFrame) -> Spot:
        return at.spot_of(self.site)

    def distance(self, at: PlacedFrame, site: Site) -> float:
        """Return the horizontal distance to a site, in frame heights."""
        return abs(self.spot_at(at).column - at.spot_of(site).column)


@dataclass(eq=False)
class Sprites:
    """All sprites of one frame.

    Args:
        active: the current sprites, with the largest fire or the newest cloud first.
        count: the number of sprites that were spawned so far.
        headroom: the factor on the flames' height that keeps the subject visible; None until it is measured.
    """

    frame: int = 0
    active: list[Sprite] = field(default_factory=list)
    fading: list[Sprite] = field(default_factory=list)
    count: int = 0
    headroom: float | None = None

    def advance(self, at: CuedFrame) -> Sprites:
        """Return the sprites of the next frame: older, moved with the ground, and without those that have faded out."""
        seconds = float(at.cue.durations[0])

        def older(each: Sprite, fade: float) -> Sprite:
            site = each.site
            # A sprite that must stay inside its mask follows the mask, and not the ground.
            if at.placement.spills and self.frame in at.placement.frames:
                site = at.placement.carry(site, self.frame, at.number)
            return replace(each, site=site, age=each.age + seconds, opacity=each.opacity - fade)

        fade = seconds / CLOUD_OVERLAP_SECONDS
        fading = [older(each, fade) for each in self.fading if each.opacity > fade]
        active = [older(each, 0) for each in self.active]
        return replace(self, frame=at.number, active=active, fading=fading)

    def spawn(self, site: Site, age: float, size: float) -> None:
        self.active.append(Sprite(site, age, size, number=self.count))
        self.count += 1

    def grow(self, at: CuedFrame, size: float) -> None:
        step = -math.expm1(-float(at.cue.durations[0]) / _GROWTH_SECONDS)
        for each in self.active:
            each.size += (size - each.size) * step


class Element(Protocol):
    """How one kind of sprite moves and is drawn. Layers are premultiplied RGBA."""

    draws_in_order: bool
    """Whether :meth:`layer` must get the frames in their order. Otherwise any thread may call it."""

    def update(self, at: CuedFrame, sprites: Sprites) -> None:
        """Match the sprites to the sites and the sound of a frame."""
        ...

    def extent(self, at: CuedFrame, sprite: Sprite) -> Spot:
        """Return the rectangle around a sprite, anchored at the middle of its lower edge."""
        ...

    def layer(self, at: CuedFrame, sprite: Sprite, picture: np.ndarray) -> np.ndarray:
        """Return a layer of the whole scene, with the sampled cut-out in the sprite's extent."""
        ...


class SpriteCompositor:
    """Composites the sprites of one element into successive frames. Each frame is tracked once.

    Args:
        leeway: tolerance in frame heights. A figure whose feet are at most this far above a site is still put in front of it.
    """

    def __init__(self, element: Element, leeway: float = 0) -> None:
        self._element, self._leeway = element, leeway
        self._latest = Sprites()
        self._tracked: dict[int, Sprites] = {}
        self._cutouts: dict[int, np.ndarray] = {}

    def track(self, at: CuedFrame) -> None:
        """Track the next frame ahead of its compositing, so that the sampler can crop around its sprite."""
        state = self._latest.advance(at)
        self._element.update(at, state)
        self._tracked[at.number] = self._latest = state

    def main_sprite(self, at: CuedFrame) -> Sprite | None:
        """Return the first active sprite of a frame that is tracked and not yet rendered."""
        return next(iter(self._tracked.get(at.number, Sprites()).active), None)

    def begin(self, at: CuedFrame, cutout: np.ndarray) -> Callable[[], Frame]:
        """Put a cut-out at each sprite of the next frame, and return a function that composites them in any thread."""
        if at.number not in self._tracked:
            self.track(at)
        scene, state = at.scene, self._tracked.pop(at.number)
        self._cutouts = {x.number: self._cutouts.get(x.number, cutout) for x in state.fading}
        self._cutouts |= {x.number: cutout for x in state.active}
        cutouts, sprites = self._cutouts, (*state.fading, *state.active[::-1])
        layers = ((self._element.layer(at, x, cutouts[x.number]), x.site) for x in sprites)
        layers = [*layers] if self._element.draws_in_order else layers
        spills, kind = at.placement.spills, at.placement.framing.kind

        def composite() -> Frame:
            image, transparency = scene.picture, np.ones_like(scene.matte)
            for layer, site in layers:
                occlusion = _occlusion_with_leeway(at, site, self._leeway)
                if kind != "wide":
                    occlusion = _without_holes(occlusion)
                if kind == "tabletop" and site.occluders:
                    occlusion = np.maximum(occlusion, things_alpha(scene.layers))
                image = add_layer(scene, image, layer, occlusion)
                transparency *= 1 - layer[..., 3].clip(0, 1) * (1 - occlusion)
            if spills:
                return at.with_scene(image, None, 1 - transparency)
            image = add_scaled(scale(image, scene.matte), scene.picture, 1 - scene.matte)
            return at.with_scene(image, scene.matte, (1 - transparency) * scene.matte)

        return composite


def _occlusion_with_leeway(at: CuedFrame, site: Site, leeway: float) -> np.ndarray:
    """Return the alpha of what occludes a site. Only figures get the leeway, because static objects do not come forward."""
    occlusion = at.occlusion_at(site)
    if not leeway:
        return occlusion
    near, figures = (at.occlusion_at(replace(site, depth=row)) for row in (site.depth - leeway, 0))
    return np.maximum(occlusion, _with_riders(np.minimum(near, figures), figures))


def _with_riders(in_front: np.ndarray, figures: np.ndarray) -> np.ndarray:
    """Add to ``in_front`` all figures that touch a figure in front. A rider's feet are high up, although the horse is near."""
    touching = cv2.dilate((figures > 0.3).view(np.uint8), np.ones((5, 5)))
    labels = cv2.connectedComponents(touching)[1].astype(np.intp)
    nearest = np.zeros(labels.max() + 1, np.float32)
    np.maximum.at(nearest, labels[::4, ::4], (in_front * (figures > 0.9))[::4, ::4])
    return np.maximum(in_front, figures * nearest[labels])


def _without_holes(figures: np.ndarray) -> np.ndarray:
    """Close the holes in the matte of a close-up. Flames would show through a patterned shirt."""
    solid = (figures > 0.3).astype(np.uint8)
    edge = np.ones((1, len(solid) // 8 | 1), np.uint8)
    solid[-1:] = cv2.morphologyEx(solid[-1:], cv2.MORPH_CLOSE, edge)
    outlines = cv2.findContours(solid, cv2.RETR_LIST, cv2.CHAIN_APPROX_SIMPLE)[0]
    for hole in (x for x in outlines if cv2.contourArea(x) < _MAX_HOLE_AREA * solid.size):
        cv2.fillPoly(solid, [hole], 1)
    inside = smoothstep(blur(solid.astype(np.float32), 0.01 * len(solid)), 0.75, 0.95)
    return np.maximum(figures, inside)
