"""Draw several effects into one picture."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace

import cv2
import numpy as np

from soundini.base.pixels import blend
from soundini.base.seeds import stable_seed
from soundini.config.section import Section
from soundini.kit.effect import Effect
from soundini.kit.layout import ShotLayout, Spot
from soundini.kit.region import with_ground, with_thing
from soundini.kit.scene import Moment, Scene, matte_of
from soundini.kit.thing import Thing
from soundini.scene.footage import Seen
from soundini.scene.layers import Layers
from soundini.scene.stock import Stock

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

    def own_seed(self, seed: int) -> int:
        """Return the effect's seed, so that two effects of one edit make different choices."""
        return stable_seed(seed, *self.effect.name.encode()) & 0x7FFFFFFF


def find_spot(seen: Seen, take: Take, *, seed: int, layout: ShotLayout | None) -> Spot | None:
    """Return where :func:`draw_effects` puts an effect if there is no mask."""
    assert seen.mattes is not None
    source = np.multiply(seen.picture, np.float32(1 / 255))
    whole = np.ones(source.shape[:2], np.float32)
    layers = Layers(seen.mattes.parts, source, figures=seen.mattes.figures)
    own_seed = take.own_seed(seed)
    return take.effect.spot_in(
        Scene(source, layers, whole, take.amount, own_seed, take.moments[0], layout, take.settings)
    )


def draw_effects(
    picture: np.ndarray,
    seen: Seen,
    mask: np.ndarray,
    takes: Sequence[Take],
    *,
    seed: int,
    spread: bool,
    layout: ShotLayout | None,
    is_cut_out: bool = False,
    is_legacy: bool = False,
    thing: Thing | None = None,
) -> np.ndarray:
    """Draw effects into a picture, ``uint8 [H, W, 3]``, one over the other.

    Args:
        seen: the same picture as the source has it, and its mattes. Edges, grain and levels are measured in it.
        mask: the region, ``float32 [H, W]`` in [0, 1].
        spread: whether effects that spread may leave the region.
        layout: None chooses one from this frame alone.
        is_cut_out: whether effects are drawn all over the picture, because the caller cuts out what the mask spares.
        is_legacy: draw as release 0.4 did, with soft figures and without matching the picture's :class:`Stock`.
        thing: the object whose matte the mask is.
    """
    source = np.multiply(picture, np.float32(1 / 255))
    is_masked = FULL_MASK * mask.min() < 1
    whole = is_cut_out or not is_masked or thing is not None
    matte = np.full_like(mask, NEARLY_ALL if is_masked else 1)
    if not whole:
        matte = matte_of(np.minimum(1, FULL_MASK * mask), seed)
    assert seen.mattes is not None
    filmed = source if seen.picture is picture else np.multiply(seen.picture, np.float32(1 / 255))
    figures = None if is_legacy else seen.mattes.figures
    layers = Layers(seen.mattes.parts, filmed, not is_legacy, figures)
    if thing is not None:
        layers = with_thing(layers, thing.matte)
    drawn = source
    for take in takes:
        effect = take.effect
        region = thing.surroundings if thing and not effect.takes_things else matte
        is_flooded = "ground" in effect.needs and not whole and not is_legacy
        scene = Scene(
            drawn,
            with_ground(layers, mask) if is_flooded else layers,
            region,
            take.amount,
            take.own_seed(seed),
            shot_layout=layout,
            settings=take.settings,
            thing=thing,
        )
        scenes = (replace(scene, moment=moment) for moment in take.moments)
        exposures = (np.clip(each, 0, 1, out=each) for each in map(effect, scenes))
        result = next(exposures)
        for count, exposure in enumerate(exposures, 2):
            cv2.accumulateWeighted(exposure, result, 1 / count)
        unbounded = (spread and effect.spreads and not thing) or (whole and region is matte)
        drawn = result if unbounded else blend(drawn, result, region)
    drawn = cv2.convertScaleAbs(drawn, alpha=255)
    if not takes or is_legacy:
        return drawn
    return Stock.of(seen.picture).filmed(picture, drawn, takes[0].moments[0].time)
