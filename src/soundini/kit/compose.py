"""Draw several effects into one picture."""

from collections.abc import Sequence
from dataclasses import dataclass, replace

import cv2
import numpy as np

from soundini.base.pixels import blend
from soundini.base.seeds import stable_seed
from soundini.config.section import Section
from soundini.kit.effect import Effect, Exposure
from soundini.kit.layout import ShotLayout
from soundini.kit.order import HIGHEST, in_order
from soundini.kit.region import with_ground
from soundini.kit.scene import Moment, Scene, matte_of
from soundini.kit.thing import Thing
from soundini.scene.footage import Seen

FULL_MASK = 3.0
"""Effects are drawn in full from a third of the mask's feather on, because blending makes the soft edge."""
NEARLY_ALL = 0.999
"""A matte that chooses no place, but tells effects that some of the frame cannot follow a shaking camera."""

# Drawing allocates many temporary pictures. glibc returns freed memory to the system at once, unless a larger piece was freed
# before, and getting it again takes a third of the time of drawing. So one large piece is freed here. It is never written to.
np.empty(31 * 2**20, np.uint8)


@dataclass(frozen=True)
class Take:
    """An effect in one frame. The pictures of several moments are averaged, for motion blur."""

    effect: Effect
    settings: Section
    amount: float
    moments: Sequence[Moment]


def covered_part(effect: Effect) -> str:
    """Return the part of a scene that an effect replaces, or an empty name."""
    return next((part for part in ("ground", "sky") if part in effect.needs), "")


class Composition:
    """The effects of one sound in one picture, ``uint8 [H, W, 3]``: a :class:`~soundini.kit.order.Work`.

    Args:
        seen: that picture as the source has it, and its mattes. Edges are measured in it.
        mask: the region, ``float32 [H, W]`` in [0, 1].
        spread: whether effects that spread may leave the region.
        layout: None chooses one from this frame alone.
        is_cut_out: whether effects are drawn all over the picture, because the caller cuts out what the mask spares.
        thing: the object whose matte the mask is.
        occluders: see :class:`~soundini.kit.Scene`.
        added: the matte of what the user has added. An effect that chooses one spot is drawn there too.
        holds_still: whether the camera must not shake, because the caller puts some of the source back.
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
        is_masked = FULL_MASK * mask.min() < 1
        whole = is_cut_out or not is_masked or thing is not None
        matte = np.full_like(mask, NEARLY_ALL if is_masked or holds_still else 1)
        assert seen.mattes is not None
        self._seen = seen.picture
        self._filmed = np.multiply(seen.picture, np.float32(1 / 255))
        mattes = seen.mattes if thing is None else seen.mattes.with_figure(thing.matte)
        layers = mattes.layers(self._filmed)
        if not whole:
            matte = matte_of(np.minimum(1, FULL_MASK * mask), seed, layers)
        self._works: list[_Averaged] = []
        for take in takes:
            effect = take.effect
            region = thing.surroundings if thing and not effect.takes_things else matte
            is_flooded = "ground" in effect.needs and not whole
            scene = Scene(
                self._filmed,
                with_ground(layers, mask) if is_flooded else layers,
                region,
                take.amount,
                stable_seed(seed, *effect.name.encode()) & 0x7FFFFFFF,  # each makes its own choices
                shot_layout=layout,
                settings=take.settings,
                thing=thing,
                occluders=occluders,
            )
            unbounded = (spread and effect.spreads and not thing) or (whole and region is matte)
            self._add_work(take, scene, None if unbounded else region)
            if (
                added is not None
                and whole
                and not thing
                and effect.spot
                and not covered_part(effect)
            ):
                more = matte_of(np.minimum(1, FULL_MASK * added), seed, layers)
                self._add_work(take, replace(scene, matte=more), None if effect.spreads else more)

    def _add_work(self, take: Take, scene: Scene, bounds: np.ndarray | None) -> None:
        exposures = [Exposure(take.effect, replace(scene, moment=each)) for each in take.moments]
        self._works.append(_Averaged(exposures, bounds))

    @property
    def layer(self) -> int:
        return min(work.layer for work in self._works)

    @property
    def top(self) -> int:
        return max(work.top for work in self._works)

    @property
    def scene(self) -> Scene:
        """The scene in which the first effect is drawn."""
        return self._works[0].exposures[0].scene

    @property
    def hidden(self) -> np.ndarray | None:
        """How much of the footage the effects have hidden so far, if any."""
        alphas = [
            alpha if work.bounds is None else alpha * work.bounds
            for work in self._works
            if (alpha := work.exposures[0].hidden) is not None
        ]
        return np.max(alphas, 0) if alphas else None

    def draw(self, picture: np.ndarray, until: int = HIGHEST) -> np.ndarray:
        drawn = self._filmed if picture is self._seen else np.multiply(picture, np.float32(1 / 255))
        return cv2.convertScaleAbs(in_order(self._works, drawn, until), alpha=255)


@dataclass(frozen=True)
class _Averaged:
    """The exposures of one effect, inside its bounds if it has any."""

    exposures: Sequence[Exposure]
    bounds: np.ndarray | None

    @property
    def layer(self) -> int:
        return min(each.layer for each in self.exposures)

    @property
    def top(self) -> int:
        return max(each.top for each in self.exposures)

    def draw(self, picture: np.ndarray, until: int) -> np.ndarray:
        drawn = (
            each.draw(picture, until) if each.layer <= until else picture.copy()
            for each in self.exposures
        )
        clipped = (np.clip(each, 0, 1, out=each) for each in drawn)
        result = next(clipped)
        for count, exposure in enumerate(clipped, 2):
            cv2.accumulateWeighted(exposure, result, 1 / count)
        return result if self.bounds is None else blend(picture, result, self.bounds)
