"""A frame together with the placement of its edit. Every compositing function receives one, as the parameter ``at``.

The *scene* of a frame is its image without black bars, in floats, with its mattes. A *site* is the position and size of a fire or
a lightning bolt. The *cue sheet* holds the time, the camera's motion and the sound's onsets for each frame.
"""

from dataclasses import dataclass, replace
from functools import cached_property, reduce

import cv2
import numpy as np

from soundini.kit.effect import Effect
from soundini.kit.layout import Spot
from soundini.kit.scene import Moment, Scene
from soundini.rendering.compositing.stream import Frame
from soundini.rendering.cues.sheet import Cues
from soundini.rendering.placement.placement import Placement
from soundini.rendering.placement.sites import Site
from soundini.scene.stage import Stage


@dataclass(frozen=True, eq=False)
class PlacedFrame:
    """A frame, its own row of the cue sheet, and the placement of its shot."""

    frame: Frame
    cue: Cues
    placement: Placement

    @property
    def number(self) -> int:
        """The frame's number in the video."""
        return int(self.cue.frames[0])

    @property
    def number_in_shot(self) -> int:
        return self.placement.frames.index(self.number)

    @property
    def seed(self) -> int:
        return self.placement.recipe.seed

    @property
    def stage(self) -> Stage:
        return self.frame.seen.stage

    @cached_property
    def scene(self) -> Scene:
        """The frame between its black bars, with the mask of the region as the matte."""
        frame, inside = self.frame.without_overlay(), self.stage.inside
        # On a tabletop, the class "other" stays in front of the edit, so areas that the user added need another label.
        on_table = frame.added is not None and self.placement.framing.kind == "tabletop"
        layers = frame.correct("building" if on_table else "other").layers()
        image = layers.picture
        if frame.source is not frame.seen.picture or self.stage.shown < 1:
            image = np.multiply(inside(frame.source), np.float32(1 / 255))
        right, down = (len(image) * self.cue.camera[0]).tolist()
        moment = Moment(float(self.cue.times[0]), strike=self.number, camera=(right, down))
        matte = np.ascontiguousarray(inside(frame.mask))
        return Scene(image, layers, matte, 1.0, self.seed, moment)

    @cached_property
    def remaining_light(self) -> np.ndarray:
        """The fraction of each channel's brightness left after the edits of earlier sounds. It is low after a night effect."""
        source, filmed = (
            np.array(cv2.mean(x[::4, ::4])[:3], np.float32) + 1
            for x in (self.frame.source, self.frame.seen.picture)
        )
        return np.minimum(source / filmed, 1)

    @cached_property
    def motion_blur(self) -> np.ndarray | None:
        """The kernel by which the camera's motion has blurred the frame, or None if the frame is sharp."""
        seen = self.frame.seen
        return self.placement.find_motion_blur(self.number, self.stage.inside(seen.picture), seen)

    def find_sites(self, effect: Effect) -> list[Site]:
        strike, onset = int(self.cue.strikes[0]), int(self.cue.onsets[0])
        return self.placement.find_sites(effect, self.frame.seen, self.number, strike, onset)

    def spot_of(self, site: Site) -> Spot:
        """Convert a site from fractions of the frame to heights of :attr:`scene`."""
        left, top, _, bottom = self.stage.edges
        height, width = self.frame.mask.shape
        down = 1 / (bottom - top)
        across = down * width / height
        return Spot(
            down * (site.y - top), across * (site.x - left), down * site.height, across * site.width
        )

    def occlusion_at(self, site: Site) -> np.ndarray:
        """Return the alpha of the figures that stand in front of a site, in the pixels of :attr:`scene`."""
        row = self.spot_of(replace(site, y=site.depth)).row
        return self.scene.layers.hiding(row * self.scene.size[0], site.occluders)

    def with_opaque_edit(
        self, edited: np.ndarray, occluders: tuple[str, ...], hidden: np.ndarray | None
    ) -> Frame:
        """Return the frame with an edit that covers all of its mask, and with the alpha of what stands in front.

        The compositor later puts those figures back over the edit.

        Args:
            occluders: the kinds of figure that stay in front.
        """
        frame = self.frame
        alphas = [] if frame.front is None else [frame.front]
        if occluders:
            seen = frame.without_overlay().correct("other")
            alphas.append(seen.in_frame(seen.layers().hiding(0, occluders)))
        if self.placement.recipe.region.invert:
            alphas.append(1 - frame.mask)
        front = reduce(cv2.max, alphas) if alphas else None
        return replace(frame, edited=edited, front=front, hidden=hidden)

    def with_scene(
        self, image: np.ndarray, allowed: np.ndarray | None, alpha: np.ndarray | None = None
    ) -> Frame:
        """Return the frame with an edited image of :attr:`scene`, or of the scene's lowest rows.

        Args:
            allowed: above 0 where pixels may change; None for everywhere.
            alpha: the edit's opacity over the footage. It is 0 where the footage is only relit.
        """
        source = self.stage.inside(self.frame.source)
        edited, levels = source.copy(), cv2.convertScaleAbs(cv2.max(image, 0), alpha=255)
        mask = None if allowed is None else (allowed > 0).view(np.uint8)
        cv2.copyTo(levels, mask, edited[-len(levels) :])  # pyright: ignore[reportCallIssue, reportArgumentType]
        hidden = None
        if alpha is not None:
            hidden = np.zeros(self.frame.source.shape[:2], np.float32)
            self.stage.inside(hidden)[-len(alpha) :] = alpha if mask is None else alpha * mask
        edited = self.stage.framed(edited, self.frame.source)
        return replace(self.frame, edited=edited, hidden=hidden)
