"""Draw the effects of one sound into one frame.

:class:`Composition` builds the :class:`~soundini.kit.Scene` of each effect from the frame, its mattes and the user's region,
and draws the effects in the order of :mod:`soundini.kit.order`. :mod:`soundini.rendering.drawing.draw` makes one for each
frame.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace

import cv2
import numpy as np

from soundini.base.pixels import blend
from soundini.base.seeds import stable_seed
from soundini.config.section import Section
from soundini.kit.effect import Effect, EffectRun
from soundini.kit.layout import ShotLayout
from soundini.kit.order import HIGHEST, WorkGroup, draw_in_order
from soundini.kit.region import relabel_as_ground
from soundini.kit.scene import Moment, Scene, fade_region
from soundini.kit.thing import Thing
from soundini.scene.footage import Seen

MASK_GAIN = 3.0
"""Effects reach full strength where the mask is 1/3. The soft edge comes later, from blending with the source."""
NO_SHAKE_MATTE = 0.999
"""A matte value just below 1. It selects no region, but disables camera shake, which part of the frame could not follow."""

# Drawing allocates many temporary images. glibc returns freed memory to the system at once, unless a larger piece was freed
# before, and getting memory back takes a third of the time of drawing. So one large, untouched piece is freed here.
np.empty(31 * 2**20, np.uint8)


@dataclass(frozen=True)
class Take:
    """An effect with its settings and amount in one frame. Drawings at several moments are averaged, for motion blur."""

    effect: Effect
    settings: Section
    amount: float
    moments: Sequence[Moment]


def covered_part(effect: Effect) -> str:
    """Return the part of a scene that an effect replaces, ``"ground"`` or ``"sky"``, or else an empty string."""
    return next((part for part in ("ground", "sky") if part in effect.needs), "")


class _MotionBlurred(WorkGroup[EffectRun]):
    """One effect averaged over several moments, for motion blur. ``bounds`` is a matte that limits it, or None."""

    def __init__(self, take: Take, scene: Scene, bounds: np.ndarray | None) -> None:
        self.works = [EffectRun(take.effect, replace(scene, moment=each)) for each in take.moments]
        self.bounds = bounds

    def draw(self, image: np.ndarray, until: int) -> np.ndarray:
        drawn = (
            run.draw(image, until) if run.layer <= until else image.copy() for run in self.works
        )
        clipped = (np.clip(each, 0, 1, out=each) for each in drawn)
        mean = next(clipped)
        for count, each in enumerate(clipped, 2):
            cv2.accumulateWeighted(each, mean, 1 / count)
        return mean if self.bounds is None else blend(image, mean, self.bounds)


class Composition(WorkGroup[_MotionBlurred]):
    """The effects of one sound in one frame, which is ``uint8 [H, W, 3]``.

    Args:
        seen: the frame as it was filmed, and its mattes.
        mask: the region, ``float32 [H, W]`` in [0, 1].
        spread: whether effects that declare ``spreads`` may leave the region.
        layout: the layout of the shot. If None, it is estimated from this frame alone.
        is_cut_out: whether to draw over the whole frame, because the caller applies the mask afterwards.
        thing: the object that the user selected, if the mask is that object's matte.
        occluders: see :class:`~soundini.kit.Scene`.
        added: the matte of areas that the user added to the region. An effect with a ``spot`` is drawn there a second time.
        holds_still: whether the camera must not shake, because the caller restores parts of the source frame.
    """

    def __init__(
        self,
        seen: Seen,
        mask: np.ndarray,
        takes: Sequence[Take],
        *,
        seed: int,
        spread: bool,
        layout: ShotLayout | None,
        is_cut_out: bool = False,
        thing: Thing | None = None,
        occluders: tuple[str, ...] | None = None,
        added: np.ndarray | None = None,
        holds_still: bool = False,
    ) -> None:
        assert seen.mattes is not None
        self._source = seen.picture
        self._filmed = np.multiply(seen.picture, np.float32(1 / 255))
        mattes = seen.mattes if thing is None else seen.mattes.with_figure(thing.matte)
        layers = mattes.layers(self._filmed)
        is_masked = MASK_GAIN * mask.min() < 1
        has_region = is_masked and not is_cut_out and not thing
        if has_region:
            matte = fade_region(np.minimum(1, MASK_GAIN * mask), seed, layers)
        else:
            matte = np.full_like(mask, NO_SHAKE_MATTE if is_masked or holds_still else 1)
        self.works = works = []
        for take in takes:
            effect = take.effect
            region = thing.surroundings if thing and not effect.takes_things else matte
            floods_region = has_region and "ground" in effect.needs
            scene = Scene(
                self._filmed,
                relabel_as_ground(layers, mask) if floods_region else layers,
                region,
                take.amount,
                stable_seed(seed, *effect.name.encode()) & 0x7FFFFFFF,  # a separate seed per effect
                shot_layout=layout,
                settings=take.settings,
                thing=thing,
                occluders=occluders,
            )
            is_bounded = region is not matte or (has_region and not (spread and effect.spreads))
            works.append(_MotionBlurred(take, scene, region if is_bounded else None))
            stands_at_spot = effect.spot and not (has_region or thing or covered_part(effect))
            if added is not None and stands_at_spot:
                added_matte = fade_region(np.minimum(1, MASK_GAIN * added), seed, layers)
                scene = replace(scene, matte=added_matte)
                bounds = None if effect.spreads else scene.matte
                works.append(_MotionBlurred(take, scene, bounds))

    @property
    def scene(self) -> Scene:
        """The scene in which the first effect is drawn."""
        return self.works[0].works[0].scene

    @property
    def hidden(self) -> np.ndarray | None:
        """The alpha with which the effects hide the footage so far, or None if they hide nothing."""
        alphas = [
            alpha if effect.bounds is None else alpha * effect.bounds
            for effect in self.works
            if (alpha := effect.works[0].hidden) is not None
        ]
        return np.max(alphas, 0) if alphas else None

    def draw(self, image: np.ndarray, until: int = HIGHEST) -> np.ndarray:
        floats = self._filmed if image is self._source else np.multiply(image, np.float32(1 / 255))
        return cv2.convertScaleAbs(draw_in_order(self.works, floats, until), alpha=255)
