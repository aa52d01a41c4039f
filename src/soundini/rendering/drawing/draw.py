"""Draw the effects of one sound into a stream of frames.

The *cue sheet* gives each effect's strength and latest onset per frame. :class:`Drawing` turns that into a
:class:`~soundini.kit.compose.Composition` for each frame, and composites the result over the footage. Each sound of an edit is
one *pass*. If a later pass belongs on a lower layer, as night does below a fire, the earlier passes are redrawn over it.
"""

from collections import deque
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import count

import numpy as np

from soundini.base.boxes import Box, roi_box
from soundini.base.resize import shrink
from soundini.base.threads import thread_count
from soundini.config.recipe import Recipe, RegionConfig
from soundini.config.section import Section
from soundini.kit.compose import Composition, Take, covered_part
from soundini.kit.effect import Effect
from soundini.kit.layout import ShotLayout
from soundini.kit.music import Music
from soundini.kit.order import HIGHEST, WorkGroup, draw_in_order
from soundini.kit.scene import Moment
from soundini.kit.thing import Thing
from soundini.rendering.compositing.compositor import Compositor, EditLayer, Staged
from soundini.rendering.compositing.stream import (
    Drawn,
    Frame,
    Stream,
    edit_in_threads,
    in_spare_threads,
)
from soundini.rendering.cues.sheet import Cues
from soundini.rendering.drawing.flash_guard import FlashGuard
from soundini.rendering.placement.placement import Placements
from soundini.scene.footage import Seen
from soundini.scene.stage import MIN_VISIBLE_OPACITY, Stage

MIN_VISIBLE_AMOUNT = 0.02
DARKENING_OPACITY_POWER = 0.3  # exponent on ``effect.amount`` for the opacity of darkening effects
JOLTING_LEVEL_POWER = 0.7  # exponent on ``effect.amount`` for the level of frame-shaking effects
FADE_IN_STRENGTH = 0.1  # effects fade in up to this strength, to avoid a jump after silence
MAX_SIDE = 1920  # maximum side in pixels of the image that effects are drawn into
MIN_SIDE = 16
MAX_ASPECT = 16  # a thinner frame is stretched for drawing
SHUTTER_FRACTION = 0.5  # fraction of a frame's duration that its exposures are spread over
MAX_PIXELS_AT_ONCE = 8_000_000  # total over all frames that are drawn concurrently
PIXELS_PER_THREAD = 60_000  # on small frames, more threads would only wait for the GIL
BYTES_PER_PIXEL = 150  # memory per pixel of a frame that is being drawn
VELOCITY_SIGMA_SECONDS = 0.2  # smooths an object's velocity, to average out its moving limbs


@dataclass(frozen=True, eq=False)
class Drawing:
    """Draws the effects of one sound.

    Frames are downscaled until the region's longer side is at most ``region.detail`` pixels. Only the drawn difference is
    upscaled again, so the frame keeps its own detail.

    Args:
        settings: each effect's settings, by the effect's name.
        frame_size: height and width of the frames.
        region_size: height and width of the edited region, see :func:`region_size`. Its height is the unit of effect velocities.
        velocities: the selected object's velocity by frame number, if the region is an object; see :func:`velocities_of`.
        fades: the drawing's opacity by frame number. Frames with full opacity are omitted.
        placements: where the edit lies in each shot. If None, the figures in front of the edit are chosen per frame.
        instead: replacement effects, by the name of the effect that each replaces.
    """

    recipe: Recipe
    settings: Mapping[str, Section]
    frame_size: tuple[int, int]
    region_size: tuple[int, int]
    velocities: Mapping[int, tuple[float, float]] = field(default_factory=dict)
    fades: Mapping[int, float] = field(default_factory=dict)
    placements: Placements | None = None
    instead: Mapping[str, Effect] = field(default_factory=dict)

    @property
    def size(self) -> tuple[int, int]:
        """Height and width of the image that effects are drawn into, if the video has square pixels and no black bars."""
        return self._sizes(Stage())[0]

    def _sizes(self, stage: Stage) -> tuple[tuple[int, int], int]:
        """Return the height and width of the image that effects are drawn into, and the height of the region in it."""
        size = stage.size_of(self.frame_size)
        region = [*map(min, stage.squared(self.region_size), size, strict=True)]
        scale = min(1.0, self.recipe.region.detail / max(region), MAX_SIDE / max(size))
        shortest = max(MIN_SIDE, round(scale * max(size) / MAX_ASPECT))
        height, width = (max(shortest, round(scale * side)) for side in size)
        return (height, width), round(scale * region[0])

    @property
    def threads(self) -> int:
        height, width = self.size
        useful = min(height * width // PIXELS_PER_THREAD, MAX_PIXELS_AT_ONCE // (height * width))
        return max(1, min(thread_count(), useful))

    @property
    def bytes(self) -> int:
        """Memory that drawing takes, beyond the frames."""
        height, width = self.size
        return BYTES_PER_PIXEL * height * width * self.threads

    def run(
        self, stream: Stream, cues: Cues, spent: Callable[[float], None] | None = None
    ) -> Stream:
        """Draw into the frames, in several threads.

        Args:
            spent: called with the seconds that each frame takes.
        """
        prepare = partial(self._prepare, cues.turned(self.region_size))
        drawn = edit_in_threads(stream, len(cues), prepare, self.threads, spent)
        return self._limit_flashes(drawn, cues) if self.recipe.effect.limit_flashes else drawn

    def run_over(self, stream: Stream, cues: Cues, *, everywhere: bool) -> Stream:
        """Draw on top of frames that the same pass has already sampled: inside their masks, or ``everywhere``."""
        waiting: deque[Frame] = deque()

        def as_source(frame: Frame) -> Frame:
            waiting.append(frame)
            mask = np.full_like(frame.mask, frame.mask.any()) if everywhere else frame.mask
            return replace(frame.passed_on(mask), front=frame.front, overlay=frame.overlay)

        drawn = in_spare_threads(stream, lambda x, row: self._prepare(cues, as_source(x), row))
        for item in self._limit_flashes(drawn, cues) if self.recipe.effect.limit_flashes else drawn:
            if isinstance(item, Frame):
                item = replace(waiting.popleft(), edited=item.edited)
            yield item

    def _limit_flashes(self, drawn: Stream, cues: Cues) -> Stream:
        guard = None
        rows = count()
        for item in drawn:
            if not isinstance(item, Frame):
                yield item
                continue
            row = next(rows)
            if guard is None or cues.shots[row] != cues.shots[row - 1]:
                guard = FlashGuard(item)
            # In silence the frame stays the source.
            allowed = _opacity_of(float(cues.strength[row] > 0), item.mask, self.recipe)
            yield guard.guarded(item, float(cues.times[row]), allowed)

    def _prepare(self, cues: Cues, frame: Frame, row: int) -> Callable[[], Frame]:
        """Read the state that only the main thread may access, and return a function that draws the frame in any thread."""
        if not (
            cues.strength[row] and cues.stage(row).shown >= MIN_VISIBLE_OPACITY and frame.mask.max()
        ):
            return lambda: frame
        layout = cues.layouts[row] if cues.layouts else None
        placement = self.placements and self.placements.of_frame(int(cues.frames[row]))
        occluders = placement.occluders if placement and placement.is_given else None
        return partial(self._draw, frame, cues[[row]], layout, occluders)

    def _stage(self, image: np.ndarray, stage: Stage) -> Staged:
        """Crop a frame's black bars, level it, undo its fade, and scale it to the size for drawing."""
        return Staged.of(image, stage, self._sizes(stage)[0])

    def _draw(
        self, frame: Frame, cue: Cues, layout: ShotLayout | None, occluders: tuple[str, ...] | None
    ) -> Frame:
        takes = []
        for column, effect in cue.effects.items():
            amount = float(cue.strength[0]) * float(cue.shares[0, column])
            if amount < MIN_VISIBLE_AMOUNT:
                continue
            effect = self.instead.get(effect.name, effect)
            if effect.jolts:
                amount *= min(self.recipe.effect.amount, 1) ** JOLTING_LEVEL_POWER
            moments = self._moments(cue, column, effect.strikes)
            takes.append(Take(effect, self.settings[effect.name], amount, moments))
        if not takes:
            return frame
        begin = partial(
            _FramePass, self, replace(frame, history=None), cue, takes, layout, occluders
        )
        current = begin()
        earlier = frame.history or Drawn(frame.source, (), 0, frame.source)
        if earlier.top <= current.layer:
            edited = current.draw(frame.source, HIGHEST)
        else:  # this pass begins below a layer that is drawn already
            passes = [*(begin_again() for begin_again in earlier.passes), current]
            edited = draw_in_order(passes, earlier.base, HIGHEST)
        top = max(earlier.top, current.top)
        history = Drawn(earlier.base, (*earlier.passes, begin), top, edited)
        drawn = replace(frame, edited=edited, history=history)
        return drawn.hiding_more(current.hidden_in(frame), frame.front)

    def _moments(self, cue: Cues, column: int, strikes: bool) -> list[Moment]:
        """Return the sub-frame moments that are averaged for an effect's motion blur. The camera is the same in all of them."""
        count, duration = self.recipe.effect.exposures, float(cue.durations[0])
        delays = SHUTTER_FRACTION * duration * (np.arange(count) - (count - 1) / 2) / count
        (height, _), region_height = self._sizes(cue.stage(0))
        velocity = cue.velocities[column]
        moments = []
        for delay in delays.tolist():
            moment = Moment(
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
            earlier = (
                replace(
                    moment,
                    strike=int(onset[0]),
                    age=float(onset[1]) + (moment.age - float(cue.ages[0])),
                    camera_since_onset=_pair(height * onset[2:4]),
                    amounts=_pair(onset[4:]),
                )
                for onset in cue.earlier[0]
                if strikes and onset[0] >= 0
            )
            moments.append(replace(moment, earlier=tuple(earlier)))
        return moments


class _FramePass(WorkGroup[Composition]):
    """The effects of one sound in one frame. Converts between the full frame and the smaller image that they are drawn into."""

    def __init__(
        self,
        drawing: Drawing,
        frame: Frame,
        cue: Cues,
        takes: Sequence[Take],
        layout: ShotLayout | None,
        occluders: tuple[str, ...] | None,
    ) -> None:
        self._overlay, frame = frame.overlay, frame.without_overlay()
        # Label areas that the user added to the region as the scene part that the effects cover.
        covered = (covered_part(each.effect) for each in takes)
        seen, mask = frame.correct(next(filter(None, covered), "other")), frame.mask
        assert seen.mattes is not None
        recipe = drawing.recipe
        stage = cue.stage(0)
        self._drawing = drawing
        self._staged = drawing._stage(seen.picture, stage)
        number, image = int(cue.frames[0]), self._staged.picture
        placement = drawing.placements and drawing.placements.of_frame(number)
        motion_blur = placement and placement.find_motion_blur(number, image, seen)
        self._compositor = Compositor(stage, cue, recipe, image, frame.front, motion_blur)
        shown = drawing.fades.get(number, 1)
        if all(each.effect.darkens for each in takes):
            shown *= min(recipe.effect.amount, 1) ** DARKENING_OPACITY_POWER
        shown = min(float(cue.strength[0]), FADE_IN_STRENGTH * shown)
        self._opacity = _opacity_of(shown, stage.inside(mask), recipe)
        self._moves = any(each.effect.moves_picture for each in takes)
        # Bring the masks to the size and the angle of the drawing.
        mask = stage.fitted(mask, self._staged.fitted.shape[:2])
        mask = mask if mask.min() >= 1 else stage.levelled(mask)
        if (added := frame.added) is not None:
            added = stage.levelled(shrink(added, mask.shape[::-1]))
        velocity = drawing.velocities.get(number, (0.0, 0.0))
        self._effects = Composition(
            Seen(self._staged.picture, seen.mattes.levelled(stage)),
            mask,
            takes,
            seed=recipe.seed,
            spread=recipe.region.spread,
            layout=layout,
            is_cut_out=bool(placement and placement.only_leaves_out),
            thing=Thing(mask, velocity) if placement and placement.region.is_object else None,
            occluders=occluders,
            added=added,
            holds_still=frame.front is not None,
        )
        self.works = [self._effects]

    def hidden_in(self, frame: Frame) -> np.ndarray | None:
        """Return the alpha with which the effects hide the frame's footage, or None if they hide nothing."""
        if (alpha := self._effects.hidden) is None:
            return None
        alpha = shrink(self._compositor.stage.unlevelled(alpha), self._opacity.shape[::-1])
        return frame.seen.in_frame(alpha * self._opacity)

    def draw(self, frame: np.ndarray, until: int) -> np.ndarray:
        """Draw the layers up to ``until``, beneath any overlay that the user keeps, such as subtitles."""
        if self._overlay is None:
            return self._draw(frame, until)
        return self._overlay.lay_over(self._draw(self._overlay.lift_from(frame), until), frame)

    def _draw(self, frame: np.ndarray, until: int) -> np.ndarray:
        below = self._staged
        if frame is not below.frame:
            below = self._drawing._stage(frame, self._compositor.stage)
        drawn = self._effects.draw(below.picture, until)
        return self._compositor.composite(EditLayer(below, drawn, self._opacity, moves=self._moves))


def region_size(
    bounds: Sequence[Box | None], frame_size: tuple[int, int], config: RegionConfig
) -> tuple[int, int]:
    """Return the height and width of a padded box that is large enough for the mask of every frame."""
    boxes = [box for box in bounds if box is not None]
    if config.spread or not boxes:
        return frame_size
    largest = Box(0, 0, max(box.width for box in boxes), max(box.height for box in boxes))
    padded = roi_box(largest, frame_size, pad=config.pad, min_size=MIN_SIDE)
    return padded.height, padded.width


def velocities_of(
    bounds: Sequence[Box | None], frame_size: tuple[int, int], cues: Cues
) -> dict[int, tuple[float, float]]:
    """Return a region's velocity relative to the scene (right, down) by frame number, in frame heights per second."""
    boxes = {row: box for row, box in enumerate(bounds) if box is not None}
    rows = list(boxes)
    middles = np.array([(box.x + box.right, box.y + box.bottom) for box in boxes.values()]) / 2
    positions = middles.reshape(-1, 2) / frame_size[0] - cues.camera[rows]
    times, shots = cues.times[rows], cues.shots[rows]
    velocities = {}
    for frame, now, shot in zip(cues.frames[rows].tolist(), times, shots, strict=True):
        # Fit a line to the positions around this frame, with Gaussian weights.
        reach = 3 * VELOCITY_SIGMA_SECONDS
        window = slice(*times.searchsorted((now - reach, now + reach)))
        delays = times[window] - now
        weights = np.exp(-0.5 * (delays / VELOCITY_SIGMA_SECONDS) ** 2) * (shots[window] == shot)
        delays -= np.average(delays, weights=weights)
        slope = weights * delays @ positions[window] / (weights @ delays**2 + 1e-6)
        velocities[frame] = _pair(slope)
    return velocities


def _opacity_of(strength: float, mask: np.ndarray, recipe: Recipe) -> np.ndarray:
    """Return the opacity of the drawing per pixel, ``float32 [H, W]``.

    The mask makes the soft edge, unless effects may spread. An effect fades in from silence.
    """
    faded = np.float32(min(1.0, strength / FADE_IN_STRENGTH))
    if recipe.region.spread and mask.any():
        return np.broadcast_to(faded, mask.shape)
    return mask if faded == 1 else faded * mask


def _pair(values: np.ndarray) -> tuple[float, float]:
    right, down = values.tolist()
    return right, down
