"""Draw the effects of a cue sheet into a stream of frames."""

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
from soundini.kit.order import HIGHEST, in_order
from soundini.kit.scene import Moment
from soundini.kit.thing import Thing
from soundini.rendering.compositing.compositor import Compositor, EditLayer, Staged
from soundini.rendering.compositing.stream import Drawn, Frame, Stream, edit_in_threads
from soundini.rendering.cues.sheet import Cues
from soundini.rendering.drawing.flash_guard import FlashGuard
from soundini.rendering.placement.placement import Placements
from soundini.scene.footage import Seen
from soundini.scene.stage import FAINTEST, Stage

SMALLEST_AMOUNT = 0.02
"""Amount of an effect below which nothing of it is visible."""
_DARKENING, _LIGHTER = ("thunderstorm", "fireworks", "night", "siren", "sparks"), 0.3
"""Effects that darken the scene at a low level already, lest it flicker, and the exponent of the amount in their opacity."""
_JOLTING, _CALMER = ("impact", "quake"), 0.7
"""Effects that are strong at a low level but shake the picture, so cannot fade. The amount to this power lowers their level."""
FADE_IN = 0.1
"""Strength of the sound up to which an effect fades in. Otherwise it would jump after silence."""
LONGEST_SIDE = 1920
SHORTEST_SIDE = 16
LARGEST_ASPECT = 16
"""Limits of the picture that effects are drawn into. A thinner frame is stretched for drawing."""
SHUTTER = 0.5
"""Fraction of a frame's time for which the shutter is open, if several exposures are averaged."""
PIXELS_AT_ONCE = 8_000_000
"""Largest number of pixels in all frames that are drawn at the same time."""
THREAD_PIXELS = 60_000
"""Drawing gets one thread for every so many pixels of a frame. On small frames, more would only wait for the GIL."""
PIXEL_BYTES = 150
"""Bytes that a pixel takes while it is drawn."""
STRIDE = 0.2
"""Deviation of the time over which the velocity of a thing is measured, seconds. Swinging limbs average out."""


@dataclass(frozen=True, eq=False)
class Drawing:
    """How the effects of one sound are drawn.

    They are drawn at a size at which the region has ``region.detail`` pixels, and only the change is enlarged: the frame keeps
    its own detail.

    Args:
        settings: of each effect, by its name.
        frame_size: height and width of the frames.
        region_size: height and width of the region in them, see :func:`region_size`. Effects move by its height.
        velocities: of the thing that the region is, if it is one, see :func:`velocities_of`.
        fades: how much of the drawing is shown, by the number of each frame in which that is less than all.
        placements: without them, each frame alone decides which figures stand in front of a region.
        instead: what is drawn in place of some effects, by their names.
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
        """Height and width of the picture that effects are drawn into, if it has square pixels and no bars."""
        return self._sizes(Stage())[0]

    def _sizes(self, stage: Stage) -> tuple[tuple[int, int], int]:
        """Return the height and width of the picture that effects are drawn into, and the height of the region there."""
        picture = stage.size_of(self.frame_size)
        region = [*map(min, stage.squared(self.region_size), picture, strict=True)]
        scale = min(1.0, self.recipe.region.detail / max(region), LONGEST_SIDE / max(picture))
        shortest = max(SHORTEST_SIDE, round(scale * max(picture) / LARGEST_ASPECT))
        height, width = (max(shortest, round(scale * side)) for side in picture)
        return (height, width), round(scale * region[0])

    @property
    def threads(self) -> int:
        height, width = self.size
        useful = min(height * width // THREAD_PIXELS, PIXELS_AT_ONCE // (height * width))
        return max(1, min(thread_count(), useful))

    @property
    def bytes(self) -> int:
        """Memory that drawing takes, beyond the frames."""
        height, width = self.size
        return PIXEL_BYTES * height * width * self.threads

    def run(
        self, stream: Stream, cues: Cues, spent: Callable[[float], None] | None = None
    ) -> Stream:
        """Draw into the frames.

        Args:
            spent: called with the seconds that each frame takes.
        """
        begin = partial(self._begin, cues.turned(self.region_size))
        drawn = edit_in_threads(stream, len(cues), begin, self.threads, spent)
        return self._guarded(drawn, cues) if self.recipe.effect.limit_flashes else drawn

    def run_over(self, stream: Stream, cues: Cues, *, everywhere: bool) -> Stream:
        """Draw into frames that their pass has already edited, inside their masks or beyond them too."""
        given: deque[Frame] = deque()

        def below(frame: Frame) -> Frame:
            given.append(frame)
            mask = np.full_like(frame.mask, frame.mask.any()) if everywhere else frame.mask
            return replace(frame.passed_on(mask), front=frame.front, overlay=frame.overlay)

        # No thread draws ahead, because the frames are being sampled meanwhile.
        rows = count()
        drawn = (
            self._begin(cues, below(x), next(rows))() if isinstance(x, Frame) else x for x in stream
        )
        for item in self._guarded(drawn, cues) if self.recipe.effect.limit_flashes else drawn:
            yield replace(given.popleft(), edited=item.edited) if isinstance(item, Frame) else item

    def _guarded(self, drawn: Stream, cues: Cues) -> Stream:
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
            allowed = opacity(float(cues.strength[row] > 0), item.mask, self.recipe)
            yield guard.guarded(item, float(cues.times[row]), allowed)

    def _begin(self, cues: Cues, frame: Frame, row: int) -> Callable[[], Frame]:
        if not self._is_visible(frame, cues, row):
            return lambda: frame
        layout = cues.layouts[row] if cues.layouts else None
        placement = self.placements and self.placements.of_frame(int(cues.frames[row]))
        occluders = placement.occluders if placement and placement.is_given else None
        return partial(self._draw, frame, cues[[row]], layout, occluders)

    @staticmethod
    def _is_visible(frame: Frame, cues: Cues, row: int) -> bool:
        return bool(cues.strength[row] and cues.stage(row).shown >= FAINTEST and frame.mask.max())

    def _staged(self, picture: np.ndarray, stage: Stage) -> Staged:
        return Staged.of(picture, stage, self._sizes(stage)[0])

    def _draw(
        self, frame: Frame, cue: Cues, layout: ShotLayout | None, occluders: tuple[str, ...] | None
    ) -> Frame:
        strength, less = float(cue.strength[0]), min(self.recipe.effect.amount, 1)
        takes = [
            Take(
                drawn := self.instead.get(effect.name) or effect,
                self.settings[effect.name],
                amount * less**_CALMER if effect.name in _JOLTING else amount,
                self._moments(cue, column, drawn.strikes),
            )
            for column, effect in cue.effects.items()
            if (amount := strength * float(cue.shares[0, column])) >= SMALLEST_AMOUNT
        ]
        if not takes:
            return frame
        begin = partial(_Pass, self, replace(frame, history=None), cue, takes, layout, occluders)
        own = begin()
        before = frame.history or Drawn(frame.source, (), 0, frame.source)
        if before.top <= own.layer:
            edited = own.draw(frame.source, HIGHEST)
        else:
            edited = in_order([*(each() for each in before.passes), own], before.base, HIGHEST)
        drawn = Drawn(before.base, (*before.passes, begin), max(before.top, own.top), edited)
        return replace(frame, edited=edited, history=drawn).hiding_more(
            own.hidden_in(frame), frame.front
        )

    def _moments(self, cue: Cues, column: int, strikes: bool) -> list[Moment]:
        """Return the exposures of an effect in one frame, spread evenly around its time, as if the camera stood still."""
        steps = self.recipe.effect.exposures
        delays = SHUTTER * float(cue.durations[0]) * (np.arange(steps) - (steps - 1) / 2) / steps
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
                camera_since_onset=_pair(height * strike[2:4]),
                amounts=_pair(strike[4:]),
            )
            for strike in cue.earlier[0]
            if strike[0] >= 0
        )
        return replace(moment, earlier=tuple(earlier))


class _Pass:
    """The effects of one sound in one whole frame: a :class:`~soundini.kit.order.Work`."""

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
        covered = (covered_part(each.effect) for each in takes)
        seen, mask = frame.correct(next(filter(None, covered), "other")), frame.mask
        assert seen.mattes is not None
        recipe = drawing.recipe
        stage = cue.stage(0)
        self._drawing = drawing
        self._staged = drawing._staged(seen.picture, stage)
        number, picture = int(cue.frames[0]), self._staged.picture
        placement = drawing.placements and drawing.placements.of_frame(number)
        pan = placement and placement.find_motion_blur(number, picture, seen)
        self._compositor = Compositor(stage, cue, recipe, picture, frame.front, pan)
        shown = drawing.fades.get(number, 1)
        if all(each.effect.name in _DARKENING for each in takes):
            shown *= min(recipe.effect.amount, 1) ** _LIGHTER
        shown = min(float(cue.strength[0]), FADE_IN * shown)
        self._opacity = opacity(shown, stage.inside(mask), recipe)
        self._moves = any(each.effect.moves_picture for each in takes)
        mask = stage.fitted(mask, self._staged.fitted.shape[:2])
        mask = mask if mask.min() >= 1 else stage.levelled(mask)
        added = (
            None if frame.added is None else stage.levelled(shrink(frame.added, mask.shape[::-1]))
        )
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

    @property
    def layer(self) -> int:
        return self._effects.layer

    @property
    def top(self) -> int:
        return self._effects.top

    def hidden_in(self, frame: Frame) -> np.ndarray | None:
        """Return how much of a frame's footage its effects have hidden, if any."""
        if (alpha := self._effects.hidden) is None:
            return None
        alpha = shrink(self._compositor.stage.unlevelled(alpha), self._opacity.shape[::-1])
        return frame.seen.in_frame(alpha * self._opacity)

    def draw(self, frame: np.ndarray, until: int) -> np.ndarray:
        if self._overlay is None:
            return self._draw(frame, until)
        return self._overlay.lay_over(self._draw(self._overlay.lift_from(frame), until), frame)

    def _draw(self, frame: np.ndarray, until: int) -> np.ndarray:
        below = self._staged
        if frame is not below.frame:
            below = self._drawing._staged(frame, self._compositor.stage)
        drawn = self._effects.draw(below.picture, until)
        return self._compositor.composite(EditLayer(below, drawn, self._opacity, moves=self._moves))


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


def velocities_of(
    bounds: Sequence[Box | None], frame_size: tuple[int, int], cues: Cues
) -> dict[int, tuple[float, float]]:
    """Return how fast a region moves through the scene (right, down), in frame heights a second, by each frame's number."""
    boxes = {row: box for row, box in enumerate(bounds) if box is not None}
    rows = list(boxes)
    middles = np.array([(box.x + box.right, box.y + box.bottom) for box in boxes.values()]) / 2
    places = middles.reshape(-1, 2) / frame_size[0] - cues.camera[rows]
    times, shots = cues.times[rows], cues.shots[rows]
    velocities = {}
    for frame, now, shot in zip(cues.frames[rows].tolist(), times, shots, strict=True):
        near = slice(*times.searchsorted((now - 3 * STRIDE, now + 3 * STRIDE)))
        delays = times[near] - now
        weights = np.exp(-0.5 * (delays / STRIDE) ** 2) * (shots[near] == shot)
        delays -= np.average(delays, weights=weights)
        velocities[frame] = _pair(weights * delays @ places[near] / (weights @ delays**2 + 1e-6))
    return velocities


def opacity(strength: float, mask: np.ndarray, recipe: Recipe) -> np.ndarray:
    """Return how much of a drawn frame to show at each pixel, ``float32 [H, W]``.

    The mask makes the soft edge, unless effects may spread. An effect fades in from silence.
    """
    faded = np.float32(min(1.0, strength / FADE_IN))
    if recipe.region.spread and mask.any():
        return np.broadcast_to(faded, mask.shape)
    return mask if faded == 1 else faded * mask


def _pair(values: np.ndarray) -> tuple[float, float]:
    right, down = values.tolist()
    return right, down
