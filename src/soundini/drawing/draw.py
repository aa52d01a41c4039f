"""Draw the effects of a cue sheet into a stream of frames."""

from __future__ import annotations

import cmath
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field, replace
from itertools import islice

import cv2
import numpy as np

from soundini.base.boxes import Box, roi_box
from soundini.base.pixels import grey
from soundini.base.threads import one_thread, thread_count
from soundini.config.recipe import Recipe, RegionConfig
from soundini.config.section import Section
from soundini.cues.sheet import Cues
from soundini.drawing.film import in_tones, keeps_tones
from soundini.drawing.stream import Frame, Stream, take
from soundini.effects.legacy import in_legacy_look
from soundini.kit.compose import Take, draw_effects, find_spot
from soundini.kit.layout import ShotLayout, Spot
from soundini.kit.music import Music
from soundini.kit.scene import Moment
from soundini.scene.parser import KEYFRAME_STEP, parse_along
from soundini.scene.picture import Edges
from soundini.scene.stage import FAINTEST, Stage

SMALLEST_AMOUNT = 0.02
"""Amount of an effect below which nothing of it is visible."""
FADE_IN = 0.1
"""Strength of the sound up to which an effect fades in. Otherwise it would jump after silence."""
LONGEST_SIDE = 1920
SHORTEST_SIDE = 16
LARGEST_ASPECT = 16
"""Limits of the picture that effects are drawn into. A thinner frame is stretched for drawing."""
MOVED_DETAIL = 1.5
"""Change of the fine structure, in grey levels, from which a place counts as moved."""
SHUTTER = 0.5
"""Fraction of a frame's time for which the shutter is open, if several exposures are averaged."""
PIXELS_AT_ONCE = 8_000_000
"""Largest number of pixels in all frames that are drawn at the same time."""
PIXEL_BYTES = 150
"""Bytes that a pixel takes while it is drawn."""
SMALL_HOLE = 0.2
"""Fraction of the frame up to which a mask only leaves something out, rather than choosing a place for the effect."""


@dataclass(frozen=True, eq=False)
class Drawing:
    """How the effects of one sound are drawn.

    They are drawn at a size at which the region has ``region.detail`` pixels, and only the change is enlarged: the frame keeps
    its own detail.

    Args:
        settings: of each effect, by its name.
        frame_size: height and width of the frames.
        region_size: height and width of the region in them, see :func:`region_size`. Effects move by its height.
        is_cut_out: whether effects are drawn as without a mask, which then cuts holes into them. See :func:`only_leaves_out`.
        is_still: whether all frames show the same picture, which is then parsed once.
    """

    recipe: Recipe
    settings: Mapping[str, Section]
    frame_size: tuple[int, int]
    region_size: tuple[int, int]
    is_cut_out: bool = False
    is_still: bool = False
    _still_parts: list[np.ndarray] = field(default_factory=list, init=False, repr=False)

    @property
    def size(self) -> tuple[int, int]:
        """Height and width of the picture that effects are drawn into, if it has square pixels and no bars."""
        return self._sizes(Stage())[0]

    def _sizes(self, stage: Stage) -> tuple[tuple[int, int], int]:
        """Return the height and width of the picture that effects are drawn into, and the height of the region there."""
        picture = stage.size_of(self.frame_size)
        region = [*map(min, stage.squared(self.region_size), picture)]
        scale = min(1.0, self.recipe.region.detail / max(region), LONGEST_SIDE / max(picture))
        shortest = max(SHORTEST_SIDE, round(scale * max(picture) / LARGEST_ASPECT))
        height, width = (max(shortest, round(scale * side)) for side in picture)
        return (height, width), round(scale * region[0])

    @property
    def threads(self) -> int:
        """Frames that are drawn in parallel."""
        height, width = self.size
        return min(thread_count(), KEYFRAME_STEP, max(1, PIXELS_AT_ONCE // (height * width)))

    @property
    def bytes(self) -> int:
        """Memory that drawing takes, beyond the frames."""
        height, width = self.size
        return PIXEL_BYTES * height * width * self.threads

    def run(
        self, stream: Stream, cues: Cues, spent: Callable[[float], None] | None = None
    ) -> Stream:
        """Draw into the frames, in groups that end where the scene is parsed.

        Args:
            spent: called with the seconds that each group takes.
        """
        before = None
        start = 0
        while start < len(cues):
            stop = _end_of_group(cues, start)
            frames = yield from take(stream, stop - start)
            began = time.perf_counter()
            follows = start > 0 and cues.frames[start] == cues.frames[start - 1] + 1
            lead = before if follows and cues.shots[start] == cues.shots[start - 1] else None
            drawn, before = self._draw(frames, cues[start:stop], lead, start)
            if spent is not None:
                spent(time.perf_counter() - began)
            del frames  # so that each is freed when the next stage is done with it
            while drawn:
                yield drawn.pop(0)
            start = stop
        yield from stream

    def _draw(
        self, frames: Sequence[Frame], cues: Cues, before: np.ndarray | None, first: int
    ) -> tuple[list[Frame], np.ndarray | None]:
        """Draw into neighbouring frames of one shot, and return the last one as it was parsed too.

        Args:
            before: that of the frames before. The parts of the scene continue from it without a jump.
            first: number of the first frame in the stream.
        """
        stages = [cues.stage(i) for i in range(len(frames))]
        visible = [
            i
            for i, frame in enumerate(frames)
            if cues.strength[i] and stages[i].shown >= FAINTEST and frame.mask.any()
        ]
        if not visible:
            return list(frames), None
        numbers = range(visible[0], visible[-1] + 1)
        size, _ = self._sizes(stages[0])
        fitted = {i: stages[i].fitted(frames[i].source, size) for i in numbers}
        staged = {i: stages[i].unfaded(stages[i].levelled(fitted[i])) for i in numbers}
        seen = [] if before is None or numbers.start else [before]
        lead = len(seen)
        for i in numbers:  # behind a flash, things are where they were
            seen.append(seen[-1] if seen and cues.hidden[i] else staged[i])
        parsed = islice(self._parsed(seen, first + numbers.start - lead), lead, None)
        cues = cues.turned(self.region_size)
        layouts = {i: cues.layouts[i] if cues.layouts else None for i in visible}
        with one_thread(), ThreadPoolExecutor(self.threads) as pool:
            drawings = {
                i: pool.submit(
                    self._draw_frame, frames[i], fitted[i], staged[i], parts, cues[[i]], layouts[i]
                )
                for i, parts in zip(numbers, parsed, strict=True)
                if i in visible
            }
        drawn = [drawings[i].result() if i in drawings else frame for i, frame in enumerate(frames)]
        return drawn, seen[-1] if numbers.stop == len(frames) else None

    def _parsed(self, pictures: Sequence[np.ndarray], first: int) -> Iterable[np.ndarray]:
        if not self.is_still:
            return parse_along(pictures, first)
        if not self._still_parts:
            self._still_parts.extend(parse_along(pictures[:1], 0))
        return self._still_parts[:1] * len(pictures)

    def spot(self, frame: np.ndarray, cue: Cues) -> tuple[str, tuple[float, float], Edges] | None:
        """Find the strongest effect with a spot in one frame, at its full amount and without a mask.

        Returns:
            Its name, its point and its box, see :func:`_in_frame`.
        """
        columns = [column for column, effect in cue.effects.items() if effect.spot]
        strongest = max(columns, key=lambda column: cue.shares[0, column])
        effect = cue.effects[strongest]
        stage = cue.stage(0)
        size, _ = self._sizes(stage)
        staged = stage.unfaded(stage.levelled(stage.fitted(frame, size)))
        (parts,) = self._parsed([staged], 0)
        moment = replace(self._moments(cue, strongest, effect.strikes)[0], decay=1.0)
        take = Take(effect, self.settings[effect.name], 1.0, [moment])
        layout = cue.layouts[0] if cue.layouts else None
        spot = find_spot(staged, parts, take, seed=self.recipe.seed, layout=layout)
        if spot is None:
            return None
        return effect.name, *_in_frame(stage, spot, size[1] / size[0])

    def _draw_frame(
        self,
        frame: Frame,
        fitted: np.ndarray,
        staged: np.ndarray,
        parts: np.ndarray,
        cue: Cues,
        layout: ShotLayout | None,
    ) -> Frame:
        recipe = self.recipe
        strength = float(cue.strength[0])
        takes = [
            Take(
                in_legacy_look(effect) if recipe.effect.is_legacy else effect,
                self.settings[effect.name],
                amount,
                self._moments(cue, column, effect.strikes),
            )
            for column, effect in cue.effects.items()
            if (amount := strength * float(cue.shares[0, column])) >= SMALLEST_AMOUNT
        ]
        if not takes:
            return frame
        stage = cue.stage(0)
        mask = stage.fitted(frame.mask, (staged.shape[0], staged.shape[1]))
        drawn = draw_effects(
            staged,
            parts,
            mask if mask.min() >= 1 else stage.levelled(mask),
            takes,
            seed=recipe.seed,
            spread=recipe.region.spread,
            layout=layout,
            is_cut_out=self.is_cut_out,
            is_legacy=recipe.effect.is_legacy,
        )
        drawn = stage.put_back(drawn, staged, fitted)
        if keeps_tones(cue, recipe):
            drawn = in_tones(fitted, drawn, cue.tones[0])
        source = stage.inside(frame.source)
        if drawn.shape != source.shape:
            moves = any(each.effect.moves_picture for each in takes)
            kept = _without_moved_detail(source, fitted, drawn) if moves else source
            drawn = _add_enlarged_change(kept, fitted, drawn)
        drawn = blend(source, drawn, opacity(strength, stage.inside(frame.mask), recipe))
        return replace(frame, edited=stage.framed(drawn, frame.source))

    def _moments(self, cue: Cues, column: int, strikes: bool) -> list[Moment]:
        """Return the exposures of an effect in one frame, spread evenly around its time, as if the camera stood still."""
        count = self.recipe.effect.exposures
        delays = SHUTTER * float(cue.durations[0]) * (np.arange(count) - (count - 1) / 2) / count
        (height, _), region_height = self._sizes(cue.stage(0))
        velocity = cue.velocities[column]
        moments = [
            Moment(
                time=float(cue.times[0]) + delay,
                moved=_pair(region_height * (cue.positions[0, column] + delay * velocity)),
                heading=_pair(velocity),
                strike=int(cue.strikes[0]) if strikes else 0,
                age=float(cue.ages[0]) + delay,
                camera=_pair(height * cue.camera[0]),
                camera_since_onset=_pair(height * cue.camera_since_onset[0]),
                decay=float(cue.decay[0]),
                music=Music.of(cue.music[0], delay),
            )
            for delay in delays.tolist()
        ]
        return (
            [self._with_earlier(moment, cue, height) for moment in moments] if strikes else moments
        )

    def _with_earlier(self, moment: Moment, cue: Cues, height: int) -> Moment:
        delay = moment.age - float(cue.ages[0])
        earlier = (
            replace(
                moment,
                strike=int(strike[0]),
                age=float(strike[1]) + delay,
                camera_since_onset=_pair(height * strike[2:]),
            )
            for strike in cue.earlier[0]
            if strike[0] >= 0
        )
        return replace(moment, earlier=tuple(earlier))


def only_leaves_out(mask: np.ndarray, config: RegionConfig) -> bool:
    """Return whether a mask spares something small, such as a logo or a subtitle."""
    return not config.spread and float(mask.mean()) > 1 - SMALL_HOLE


def region_size(
    bounds: Sequence[Box | None], frame_size: tuple[int, int], config: RegionConfig
) -> tuple[int, int]:
    """Return the height and width of a padded box that holds the mask of any one frame."""
    boxes = [box for box in bounds if box is not None]
    if config.spread or not boxes:
        return frame_size
    largest = Box(0, 0, max(box.width for box in boxes), max(box.height for box in boxes))
    padded = roi_box(largest, frame_size, pad=config.pad, min_size=SHORTEST_SIDE)
    return padded.height, padded.width


def opacity(strength: float, mask: np.ndarray, recipe: Recipe) -> np.ndarray:
    """Return how much of a drawn frame to show at each pixel, ``float32 [H, W]``.

    The mask makes the soft edge, unless effects may spread. An effect fades in from silence.
    """
    faded = np.float32(min(1.0, strength / FADE_IN))
    if recipe.region.spread and mask.any():
        return np.broadcast_to(faded, mask.shape)
    return mask if faded == 1 else faded * mask


def blend(source: np.ndarray, edited: np.ndarray, weight: np.ndarray) -> np.ndarray:
    """Cross-fade from a frame to its edit. Where the weight is 0, the bytes are the source's.

    Shape:
        ``source``, ``edited``: ``uint8 [H, W, 3]``; ``weight``: ``float32 [H, W]`` in [0, 1].
    """
    if weight.min() >= 1:
        return edited
    return cv2.blendLinear(edited, source, weight, 1 - weight)


def _end_of_group(cues: Cues, start: int) -> int:
    """Return one past the next frame that the parser looks at, or that the following one does not continue."""
    stop = min(len(cues), start + KEYFRAME_STEP - start % KEYFRAME_STEP)
    gaps = np.flatnonzero(
        (np.diff(cues.frames[start:stop]) != 1) | (np.diff(cues.shots[start:stop]) != 0)
    )
    return start + 1 + int(gaps[0]) if len(gaps) else stop


def _without_moved_detail(frame: np.ndarray, before: np.ndarray, after: np.ndarray) -> np.ndarray:
    """Remove the frame's finest detail where an effect has moved the picture. It would stay behind as a ghost."""
    size = frame.shape[1::-1]
    change = grey(after).astype(np.float32) - grey(before)
    moved = cv2.blur(np.abs(change - cv2.blur(change, (3, 3))), (5, 5)) / MOVED_DETAIL
    soft = cv2.resize(before, size, interpolation=cv2.INTER_CUBIC)
    return blend(frame, soft, cv2.resize(np.minimum(moved, 1), size))


def _add_enlarged_change(frame: np.ndarray, before: np.ndarray, after: np.ndarray) -> np.ndarray:
    change = cv2.subtract(after, before, dtype=cv2.CV_16S)
    change = cv2.resize(change, frame.shape[1::-1], interpolation=cv2.INTER_CUBIC)
    return cv2.add(frame, change, dtype=cv2.CV_8U)


def _pair(values: np.ndarray) -> tuple[float, float]:
    right, down = values.tolist()
    return right, down


def _in_frame(stage: Stage, spot: Spot, aspect: float) -> tuple[tuple[float, float], Edges]:
    """Return the point (x, y) and the box of a spot on the stage, in fractions of the frame's sides.

    Args:
        aspect: width of the stage divided by its height.
    """
    point = complex(spot.column - aspect / 2, spot.row - 0.5) * cmath.rect(stage.room, stage.roll)
    left, top, right, bottom = stage.edges
    x = left + (right - left) * (0.5 + point.real / aspect)
    y = top + (bottom - top) * (0.5 + point.imag)
    aside = float(spot.width) / 2 * stage.room * (right - left) / aspect
    height = float(spot.height) * stage.room * (bottom - top)
    below = 0.0 if spot.is_foot else height / 2
    return (x, y), (x - aside, y + below - height, x + aside, y + below)
