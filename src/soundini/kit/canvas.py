"""The canvas that an effect draws on: the main interface of the kit.

Its methods delegate to the kit's other modules. Haze, light and camera motion are collected first, and merged into the
frame only when its pixels are needed. The end of the class holds the steps that :mod:`soundini.kit.effect` calls around a
drawing.
"""

from collections.abc import Iterator, Sequence
from functools import cached_property

import cv2
import numpy as np

from soundini.base.pixels import blend, decontaminate, patches, screen, tint
from soundini.kit import camera, grade, particles, subject, surfaces, volumes
from soundini.kit.order import Layer
from soundini.kit.particles import Particles
from soundini.kit.region import EDGES, Edge
from soundini.kit.scene import Scene
from soundini.kit.settings import RGB, rgb

INVISIBLE_LIGHT = 1e-3  # light below this threshold changes no grey level
SPARSE_FRACTION = 0.03  # below this fraction of lit pixels, indexing them is faster than slicing
INVISIBLE_SHIFT_PIXELS = 0.1
INVISIBLE_SMEAR_PIXELS = 3.0  # minimum length of a zoom blur, over the frame's longer side


class Canvas:
    """The frame while an effect is drawn into it. Each call draws on top of the earlier ones.

    Methods scale what they draw by :attr:`amount`, so their arguments describe the full effect. Lengths are pixels of a frame
    that is 540 pixels high. A field is a number or an array of any size, which is stretched over the frame.

    Attributes:
        amount: initially ``scene.amount``. Set it to respond to the sound in another way.
        opacity: the opacity of the whole effect.
        dimmed: the factor by which other effects have darkened the frame since this effect began.
    """

    def __init__(self, scene: Scene) -> None:
        self.amount = scene.amount
        self.opacity = 1.0
        self.dimmed = 1.0
        self._scene = scene
        self._background = self._picture = scene.picture  # the background is never changed
        self._is_exposed = False  # whether the effect may hold a reference to ``picture``
        self._lights: list[tuple[np.ndarray, np.ndarray]] = []
        self._air: volumes.Air | None = None
        self._move = camera.CameraMove()
        self._hidden: np.ndarray | None = None

    @property
    def picture(self) -> np.ndarray:
        """What has been drawn so far, ``float32 [H, W, 3]``. An effect may change or replace it."""
        self._is_exposed = True
        return self._writable()

    @picture.setter
    def picture(self, image: np.ndarray) -> None:
        if image.shape != self._picture.shape:
            raise ValueError(f"the picture must be {self._picture.shape}, not {image.shape}")
        self._air = None
        self._lights.clear()
        self._is_exposed = True
        self._picture = np.ascontiguousarray(image, np.float32)

    @cached_property
    def sky(self) -> np.ndarray:
        """The matte of the open sky in :attr:`picture`, ``[H, W]`` in [0, 1]."""
        return volumes.open_sky(self._scene)

    def air(self, color: RGB) -> volumes.Air:
        """Return the haze in front of the frame. Successive calls with one colour share it. :attr:`amount` does not scale it."""
        if self._air is None or self._lights or not np.array_equal(self._air.color, rgb(color)):
            self._flatten()
            self._air = volumes.Air(rgb(color))
        return self._air

    def paint(self, alpha: np.ndarray | float, color: RGB, *, row: float | None = None) -> None:
        """Cover the frame with a colour, or with an image of any size.

        Args:
            alpha: a field in [0, 1].
            row: the row of the ground on which the paint stands. People, animals and vehicles that are nearer occlude the
                paint. Pass 0 to paint behind all of them, or None to paint in front of all.
        """
        alpha = self._field(self.amount * np.clip(alpha, 0, 1), row)
        color = rgb(color)
        if row is not None:
            decontaminate(self._writable(), self._scene.layers.front, alpha)
        if color.ndim == 1:
            self.air(color).cover(alpha, 1.0)
        else:
            self._picture = blend(self._flatten(), self._scene.enlarged(color), alpha)

    def hide(self, alpha: np.ndarray) -> None:
        """Declare that what you have drawn hides the footage, so that an exported layer is opaque there. This draws nothing.

        Args:
            alpha: in [0, 1], as wide as the frame. With fewer rows than the frame, it is aligned to the bottom.
        """
        if self._hidden is None:
            self._hidden = np.zeros(self._scene.size, np.float32)
        lowest = self._hidden[-len(alpha) :]
        np.maximum(lowest, alpha, out=lowest)

    def light(
        self,
        light: np.ndarray | float,
        color: RGB = "white",
        *,
        row: float | None = None,
        amount: float | None = None,
    ) -> None:
        """Add a field of light in screen mode, so that it never clips.

        Light that an effect draws last is deferred until all effects have finished the passes ``cover`` and ``grade``, unless
        the effect accesses :attr:`picture`.

        Args:
            row: see :meth:`paint`.
            amount: overrides the canvas's amount.
        """
        strength = self.amount if amount is None else amount
        field = self._field(light, row)
        if self._is_exposed:
            _add_light(self._writable(), field, strength * rgb(color))
        else:
            self._lights.append((field.copy(), strength * rgb(color)))

    def grade(self, *, gain: RGB = "white", saturation: float = 1.0, contrast: float = 1.0) -> None:
        """Colour-grade the daylight. Lamps and fires in a dark scene keep their light.

        Args:
            gain: factor on red, green and blue.
            contrast: the contrast between sunlight and shadow. Fine detail is not affected.
        """
        gain = 1 + self.amount * (rgb(gain) - 1)
        fade = self.amount * (1 - saturation)
        power = self.amount * (contrast - 1)
        self._picture = grade.apply_grade(self._flatten(), self._scene, gain, fade, power)

    def key_light(self, color: RGB = "white", *, side: float = 1.0) -> None:
        """Keep a key light on the subject of a darkened scene: on the chosen object, or on large figures.

        Args:
            side: where the light comes from, from -1 for the left to 1.
        """
        scene = self._scene
        if subject.has_subject(scene):
            subject.light_subject(self._writable(), scene, self.sky, rgb(color), self.amount, side)

    def fog(
        self, color: RGB, density: float, *, brightness: float = 1.0, gusts: float = 0.0
    ) -> None:
        """Fill the air with a fog that thickens with distance. It leaves the sky to :meth:`clouds`.

        Args:
            density: its opacity at the horizon. Above 1, nearer things vanish too.
            brightness: factor on the colour, such as ``scene.brightness``.
            gusts: how uneven it is, in [0, 2]. Gusts move with the effect.
        """
        alpha = volumes.fog_alpha(self._scene, self.sky, self.amount * density, gusts)
        self.air(color).cover(alpha, brightness)

    def clouds(
        self, color: RGB, *, brightness: float = 1.0, shade: float = 0.2, roughness: float = 0.5
    ) -> None:
        """Cover the sky with drifting clouds.

        Args:
            brightness: see :meth:`fog`.
            shade: how much darker the thickest clouds are, in [0, 1].
            roughness: how much fine structure they have.
        """
        if float(self.sky.max()) >= 0.01:
            thick = volumes.cloud_thickness(self._scene, self.sky, roughness)
            light = brightness * (1 - shade * np.clip(thick, 0, 1))
            self.air(color).cover(self.amount * self.sky, light)
            self.hide(self.amount * self.sky)

    def particles(
        self,
        layers: Sequence[Particles],
        color: RGB,
        *,
        brightness: np.ndarray | float = 1.0,
        density: float = 1.0,
        size: float = 1.0,
        wind: float = 0.0,
        fall: float | None = None,
        sheets: bool = False,
    ) -> None:
        """Draw drops, flakes or grains that move with the effect, in layers from far to near.

        Args:
            brightness: a field, see :meth:`fog`.
            density: factor on their number.
            size: factor on their length and width.
            wind: additional drift to the right per unit of fall.
            fall: frame heights per second at which they fall, instead of the effect's velocity.
            sheets: whether they come in sheets, like rain.
        """
        if density > 0:
            layers = [layer.scaled(density, size) for layer in layers]
            alpha = particles.falling_alpha(self._scene, layers, self.amount, wind, fall, sheets)
            self.air(color).cover(alpha, brightness)

    def wet_ground(self, wetness: float = 1.0, *, rings: bool = False) -> None:
        """Darken the ground, and let it mirror the scene where it is smooth.

        Args:
            rings: whether drops fall into puddles and water.
        """
        if wetness > 0 and float(self._scene.layers.ground.max()) > 0.3:
            surfaces.wet_ground(self._writable(), self._scene, self.amount * wetness, rings)

    def settle(self, color: RGB, shadow: RGB) -> None:
        """Let snow, ash or sand settle on the ground and on ledges, with one colour in the light and one in the shade."""
        self._picture, cover = surfaces.cover_with_snow(
            self._flatten(), self._scene, self.sky, self.amount, rgb(color), rgb(shadow)
        )
        self.hide(cover)

    def bend_plants(self, distance: float) -> None:
        """Let gusts push trees and bushes to the right, their tops by up to a distance. Below 0 they bend to the left."""
        if distance and self._scene.coverage("plants") >= 0.01:
            grid = camera.bending_map(self._scene, self.amount * distance)
            self._picture = camera.warp(self._flatten(), *grid)
            self.sky = camera.warp(self.sky, *grid)

    def ripple(self, distance: float) -> None:
        """Let the frame waver, as if seen through water. The displacement reaches ``distance`` at an amount of 0.5."""
        grid = camera.ripple_map(self._scene, distance * min(1, 2 * self.amount))
        self._picture = camera.warp(self._flatten(), *grid)

    def refract(self, down: np.ndarray, right: np.ndarray) -> None:
        """Displace the frame by two fields of one size, with the coloured fringes of a lens."""
        scene = self._scene
        factor = self.amount * scene.unit
        down, right = (np.asarray(factor * each, np.float32) for each in (down, right))
        if max(float(np.abs(down).max()), float(np.abs(right).max())) > INVISIBLE_SHIFT_PIXELS:
            self._picture = camera.refract(scene, self._flatten(), down, right)

    def shake(self, distance: float, *, fade: float | None = None, roll: float = 0.0) -> None:
        """Shake the camera, once all else is drawn. Under a mask nothing shakes, since the rest of the frame could not follow.

        Args:
            fade: time constant of the shake's decay after each onset, in seconds, for an effect that ``strikes``.
            roll: degrees by which the camera tilts to either side.
        """
        scene = self._scene
        if (distance or roll) and not scene.is_masked:
            pixels = self.amount * distance * scene.unit
            self._move.shake(scene, self._flatten(), pixels, self.amount * roll, fade)

    def zoom(
        self, growth: float, at: tuple[float, float] | None = None, *, smear: float = 0.0
    ) -> None:
        """Enlarge the frame by a fraction, once all else is drawn. Under a mask nothing zooms, as with :meth:`shake`.

        Args:
            at: row and column of the zoom's centre, by default the middle of the frame.
            smear: length of a radial blur of the frame so far, as a fraction of the distance from that centre.
        """
        scene = self._scene
        if scene.is_masked:
            return
        at = at or (scene.size[0] / 2, scene.size[1] / 2)
        self._move.zoom = camera.zoom_matrix(self.amount * growth, *at) @ self._move.zoom
        if self.amount * smear * max(scene.size) > INVISIBLE_SMEAR_PIXELS:
            self._picture = camera.zoom_blur(self._flatten(), self.amount * smear, *at)

    def _draw_deferred(self) -> Iterator[Layer]:
        """Apply the pending light and camera motion once the effect has ended. Yield the name of each layer before drawing it."""
        if self._lights:
            yield "light"
            self._flatten()
        move = self._move
        if move.shift.any() or move.roll or not np.array_equal(move.zoom, np.eye(3)):
            yield "lens"
            self._picture = move.apply(self._flatten())

    def _resume(self, image: np.ndarray) -> None:
        """Continue in a frame that other effects have drawn into since this one paused."""
        before, now = (float(each[::8, ::8].mean()) + 0.01 for each in (self._picture, image))
        self.dimmed *= min(1.0, now / before)
        self._background = self._picture = image

    def _result(self, edge: Edge) -> np.ndarray:
        """Return a new frame without the deferred light. The effect fades out towards the edge of its region."""
        image = self._merge_air()
        if self._scene.is_masked:
            return blend(self._background, image, self.opacity * EDGES[edge](self._scene))
        if self.opacity < 1:
            return cv2.addWeighted(image, self.opacity, self._background, 1 - self.opacity, 0)
        return image.copy() if image is self._background else image

    def _hidden_alpha(self, edge: Edge) -> np.ndarray | None:
        """Return the alpha that :meth:`hide` has collected, with the effect's opacity and edge fade applied."""
        if self._hidden is None:
            return None
        hidden = self._hidden * self.opacity
        return hidden * EDGES[edge](self._scene) if self._scene.is_masked else hidden

    def _merge_air(self) -> np.ndarray:
        if self._air is not None:
            self._picture = self._air.over(self._picture)
            self._air = None
        return self._picture

    def _flatten(self) -> np.ndarray:
        """Merge haze and light into the frame and return it. It may still be the background, so do not change it."""
        return self._writable() if self._lights else self._merge_air()

    def _writable(self) -> np.ndarray:
        """Merge haze and light into the frame, and return it as an array that may be changed."""
        if self._merge_air() is self._background:
            self._picture = self._picture.copy()
        while self._lights:
            _add_light(self._picture, *self._lights.pop(0))
        return self._picture

    def _field(self, values: np.ndarray | float, row: float | None) -> np.ndarray:
        """Stretch a field over the frame, and mask it out where people, animals or vehicles stand in front of ``row``."""
        field = self._scene.enlarged(np.atleast_2d(np.asarray(values, np.float32)))
        return field if row is None else field * self._scene.behind(row)


def _add_light(image: np.ndarray, field: np.ndarray, color: np.ndarray) -> None:
    """Screen a field of coloured light over an image, in place."""
    lit = field > INVISIBLE_LIGHT
    if np.count_nonzero(lit) > SPARSE_FRACTION * lit.size:
        for box in patches(field, INVISIBLE_LIGHT):
            screen(image[box], tint(field[box], color))
        return
    pixels = np.flatnonzero(lit)
    colors = image.reshape(-1, 3)
    colors[pixels] += np.clip(field.take(pixels)[:, None] * color, 0, 1) * (1 - colors[pixels])
