"""A frame that materials or sampled pictures are composited into."""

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
class Backdrop:
    """A frame with the cue sheet of that frame alone, and the placement of its shot."""

    frame: Frame
    cue: Cues
    placement: Placement

    @property
    def number(self) -> int:
        return int(self.cue.frames[0])

    @property
    def seed(self) -> int:
        return self.placement.recipe.seed

    @property
    def stage(self) -> Stage:
        return self.frame.seen.stage

    @cached_property
    def scene(self) -> Scene:
        """The picture between the bars, with the mask as its matte."""
        frame, inside = self.frame.without_overlay(), self.stage.inside
        # On a tabletop, "other" are the things, and they stay in front.
        on_table = frame.added is not None and self.placement.framing.kind == "tabletop"
        layers = frame.correct("building" if on_table else "other").layers()
        picture = layers.picture
        if frame.source is not frame.seen.picture or self.stage.shown < 1:
            picture = np.multiply(inside(frame.source), np.float32(1 / 255))
        right, down = (len(picture) * self.cue.camera[0]).tolist()
        moment = Moment(float(self.cue.times[0]), strike=self.number, camera=(right, down))
        matte = np.ascontiguousarray(inside(frame.mask))
        return Scene(picture, layers, matte, 1.0, self.seed, moment)

    @cached_property
    def dimmed(self) -> np.ndarray:
        """The share of each channel's light that earlier passes have left, as a night does."""
        source, filmed = (
            np.array(cv2.mean(x[::4, ::4])[:3], np.float32) + 1
            for x in (self.frame.source, self.frame.seen.picture)
        )
        return np.minimum(source / filmed, 1)

    @cached_property
    def motion_blur(self) -> np.ndarray | None:
        """The kernel by which the camera's motion has blurred the scene, or None if that is sharp."""
        seen = self.frame.seen
        return self.placement.find_motion_blur(self.number, self.stage.inside(seen.picture), seen)

    def find_sites(self, effect: Effect) -> list[Site]:
        strike, onset = int(self.cue.strikes[0]), int(self.cue.onsets[0])
        return self.placement.find_sites(effect, self.frame.seen, self.number, strike, onset)

    def spot_of(self, site: Site) -> Spot:
        """Return a site in heights of :attr:`scene`."""
        left, top, _, bottom = self.stage.edges
        height, width = self.frame.mask.shape
        down = 1 / (bottom - top)
        across = down * width / height
        return Spot(
            down * (site.y - top), across * (site.x - left), down * site.height, across * site.width
        )

    def hiding(self, site: Site) -> np.ndarray:
        """Return how much figures hide of what stands at a site, in the pixels of :attr:`scene`."""
        row = self.spot_of(replace(site, y=site.depth)).row
        return self.scene.layers.hiding(row * self.scene.size[0], site.occluders)

    def with_opaque(
        self, edited: np.ndarray, occluders: tuple[str, ...], hidden: np.ndarray | None
    ) -> Frame:
        """Return the frame with an edit that covers all of its mask. The compositor puts back what stands in front."""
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
        self, picture: np.ndarray, allowed: np.ndarray | None, alpha: np.ndarray | None = None
    ) -> Frame:
        """Return the frame with an edit of :attr:`scene`, or of its lowest rows.

        Args:
            allowed: above 0 where anything may change; None for everywhere.
            alpha: of what hides the scene there, and is more than light on it.
        """
        source = self.stage.inside(self.frame.source)
        edited, levels = source.copy(), cv2.convertScaleAbs(cv2.max(picture, 0), alpha=255)
        mask = None if allowed is None else (allowed > 0).view(np.uint8)
        cv2.copyTo(levels, mask, edited[-len(levels) :])  # pyright: ignore[reportCallIssue, reportArgumentType]
        hidden = None
        if alpha is not None:
            hidden = np.zeros(self.frame.source.shape[:2], np.float32)
            self.stage.inside(hidden)[-len(alpha) :] = alpha if mask is None else alpha * mask
        edited = self.stage.framed(edited, self.frame.source)
        return replace(self.frame, edited=edited, hidden=hidden)
