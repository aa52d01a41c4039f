"""The last step of every pass, which joins an edit to the footage.

Effects, materials and sampling all work on a picture without a fade, and hand in their :class:`EditLayer`. Here it gets the
grain and the sharpness of the footage, its fade and its tones; goes behind what stands in front; and stays between the bars.
"""

from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import count

import cv2
import numpy as np

from soundini.base.pixels import blur, box_above, decontaminate, grey, scale, smoothstep
from soundini.base.resize import fit_within
from soundini.config.recipe import Recipe
from soundini.rendering.compositing.film import in_tones, keeps_tones
from soundini.rendering.compositing.stream import Frame, Stream
from soundini.rendering.cues.sheet import Cues
from soundini.scene.footage import Seen
from soundini.scene.stage import FAINTEST, Stage
from soundini.scene.stock import Stock

MOVED_DETAIL = 1.5
"""Change of the fine structure, in grey levels, from which a place counts as moved."""
LIGHT_SIDE = 128
"""Longer side in pixels at which the light of an edit is measured."""
LIGHT_REACH = 0.12
"""Deviation of the blur of that light, as a fraction of that side."""
GAINS = (0.1, 1.1)
"""Least and largest factor by which it changes the brightness of what stands in front. More would burn a face out."""
CAST = 0.08
"""Most by which the logarithm of one channel's factor differs from that. What is kept keeps its colours."""
SURVIVING = (0.6, 0.9)
"""Fraction of a place's structure that must outlast an edit for the place to count as lit, and not covered."""
ENOUGH_LIT = (0.02, 0.15)
"""Fractions of the measured area between which such places come to set the light."""
COVERED = (2, 24)
"""Change in grey levels between which the background of a soft edge counts as replaced."""


@dataclass(frozen=True, eq=False)
class Staged:
    """A frame as an edit sees it. All pictures are ``uint8``.

    Args:
        fitted: what is between its bars, at the size of the edit.
        picture: the same, level and without its fade.
    """

    frame: np.ndarray
    fitted: np.ndarray
    picture: np.ndarray

    @classmethod
    def of(cls, frame: np.ndarray, stage: Stage, size: tuple[int, int] | None = None) -> Staged:
        fitted = stage.inside(frame) if size is None else stage.fitted(frame, size)
        return cls(frame, fitted, stage.unfaded(stage.levelled(fitted)))


@dataclass(frozen=True, eq=False)
class EditLayer:
    """A staged picture with an edit in it.

    Args:
        opacity: with which it is shown, in the pixels between the bars; None shows all that it has changed.
        cover: where it may have replaced the picture, likewise, if that is known.
        moves: whether it displaces much of the picture.
    """

    below: Staged
    picture: np.ndarray
    opacity: np.ndarray | None = None
    cover: np.ndarray | float = 0.0
    moves: bool = False


@dataclass(frozen=True, eq=False)
class Compositor:
    """Joins the layers of one pass to one frame.

    Args:
        cue: the cue sheet of that frame alone.
        filmed: the staged source, whose grain, sharpness and levels a layer gets; None leaves a layer its own.
        front: see :class:`~soundini.rendering.compositing.stream.Frame`.
        pan: the kernel of the footage's motion blur, which a layer gets too. Surfaces bring their own.
    """

    stage: Stage
    cue: Cues
    recipe: Recipe
    filmed: np.ndarray | None
    front: np.ndarray | None
    pan: np.ndarray | None = None

    def composite(self, layer: EditLayer) -> np.ndarray:
        """Return the frame below a layer, with the layer in it."""
        stage, below = self.stage, layer.below
        edited = stage.put_back(self._like_the_stock(layer), below.picture, below.fitted)
        if keeps_tones(self.cue, self.recipe):
            edited = in_tones(below.fitted, edited, self.cue.tones[0])
        source = stage.inside(below.frame)
        if edited.shape != source.shape:
            base = _without_moved_detail(source, below.fitted, edited) if layer.moves else source
            edited = _add_enlarged_change(base, below.fitted, edited)
        if layer.opacity is not None:
            edited = _blend(source, edited, layer.opacity)
        if self.front is not None:
            edited = _behind(stage.inside(self.front), source, edited, layer.cover)
        return stage.framed(edited, below.frame)

    @cached_property
    def _stock(self) -> Stock | None:
        return None if self.filmed is None else Stock.of(self.filmed)

    def _like_the_stock(self, layer: EditLayer) -> np.ndarray:
        if self._stock is None:
            return layer.picture
        below, time = layer.below.picture, float(self.cue.times[0])
        if layer.opacity is not None:
            return self._stock.filmed(below, layer.picture, time, self.pan)
        is_changed = _changed(below, layer.picture)
        filmed = layer.picture.copy()
        if box := box_above(is_changed, 0):
            inside = self._stock.filmed(below[box], layer.picture[box], time, self.pan)
            cv2.copyTo(inside, is_changed[box], filmed[box])
        return filmed


def composited(
    stream: Stream, edit: Callable[[Stream], Stream], cues: Cues, recipe: Recipe, *, is_filmed: bool
) -> Stream:
    """Let a way that works on whole frames edit them without their fades, and composite what it changes.

    Args:
        is_filmed: whether that gets the grain, the sharpness and the levels of the footage.
    """
    waiting: deque[Frame] = deque()

    def unfaded() -> Stream:
        for item in stream:
            if isinstance(item, Frame):
                waiting.append(replace(item, mask=np.empty(0)))  # which is large, and comes back
                item = _unfaded(replace(item, hidden=None))
            yield item

    rows = count()
    for item in edit(unfaded()):
        if not isinstance(item, Frame):
            yield item
            continue
        frame, row = replace(waiting.popleft(), mask=item.mask), next(rows)
        stage = _upright(frame.seen.stage)
        if item.edited is item.source or stage.shown < FAINTEST:
            yield frame
            continue
        filmed = stage.inside(item.seen.picture) if is_filmed else None
        below = Staged(frame.source, stage.inside(frame.source), stage.inside(item.source))
        layer = EditLayer(below, stage.inside(item.edited), cover=stage.inside(item.mask))
        front = frame.front if item.front is None else item.front
        edited = Compositor(stage, cues[[row]], recipe, filmed, front).composite(layer)
        if frame.overlay is not None:
            edited = frame.overlay.lay_over(edited, frame.source)
        yield replace(frame, edited=edited).hiding_more(item.hidden, front)


def _upright(stage: Stage) -> Stage:
    return replace(stage, roll=0.0, room=1.0)


def _unfaded(frame: Frame) -> Frame:
    stage = frame.seen.stage
    if stage.shown == 1:
        return frame
    source = stage.unfaded(frame.source)
    edited = source if frame.edited is frame.source else stage.unfaded(frame.edited)
    seen = Seen(stage.unfaded(frame.seen.picture), frame.seen.mattes, replace(stage, shown=1.0))
    return replace(frame, source=source, edited=edited, seen=seen)


def _changed(source: np.ndarray, edited: np.ndarray) -> np.ndarray:
    """Return a mask that is above 0 where two pictures differ."""
    return grey(cv2.compare(source, edited, cv2.CMP_NE))


def _blend(source: np.ndarray, edited: np.ndarray, weight: np.ndarray) -> np.ndarray:
    """Cross-fade from a picture to its edit. Where the weight is 0, the bytes are the source's."""
    return edited if weight.min() >= 1 else cv2.blendLinear(edited, source, weight, 1 - weight)


def _behind(
    front: np.ndarray, source: np.ndarray, edited: np.ndarray, cover: np.ndarray | float
) -> np.ndarray:
    """Put what stands in front back over an edit: in the edit's light, and without the old background in its soft edge."""
    if (box := box_above(front, 0, margin=8)) is None:
        return edited
    figure, below, alpha = source[box], edited[box], front[box]
    change = cv2.blur(grey(cv2.absdiff(figure, below)), (5, 5))
    pure = np.multiply(figure, np.float32(1 / 255))
    decontaminate(pure, alpha, (1 - alpha) * smoothstep(change, *COVERED))
    gain = cv2.resize(_light(source, edited, (1 - front) * (1 - cover)), front.shape[::-1])
    lit = cv2.multiply(pure, gain[box], scale=255, dtype=cv2.CV_8U)
    result = edited.copy()
    cv2.copyTo(_blend(below, lit, alpha), _changed(figure, below), result[box])
    return result


def _light(source: np.ndarray, edited: np.ndarray, measured: np.ndarray) -> np.ndarray:
    """Return the smooth factor by which an edit changes each channel, as it is seen in some places, ``[h, w, 3]``.

    Light leaves the structure of a picture as it is. Where that is gone, the edit covers the picture and says nothing.
    """
    old, new = (np.log(fit_within(x, LIGHT_SIDE) + np.float32(6)) for x in (source, edited))
    measured = fit_within(measured, LIGHT_SIDE) ** 4
    before, after = (grey(x) - cv2.blur(grey(x), (5, 5)) for x in (old, new))
    shared, *each = (
        cv2.blur(x, (5, 5)) for x in (before * after, np.square(before), np.square(after))
    )
    weight = measured * smoothstep(shared / (np.maximum(*each) + 1e-4), *SURVIVING)
    sureness = float(smoothstep(weight.sum() / (measured.sum() + 1), *ENOUGH_LIT))
    change, weight = (fit_within(x, LIGHT_SIDE // 4) for x in (scale(new - old, weight), weight))
    # Far from all such places, their mean counts.
    mean, reach = change.sum((0, 1)) / (weight.sum() + 1e-6), LIGHT_REACH * max(weight.shape)
    local = scale(blur(change, reach) + np.float32(1e-3) * mean, 1 / (blur(weight, reach) + 1e-3))
    brightness = grey(local)[..., None]
    cast = CAST * np.tanh((local - brightness) / CAST)
    return np.exp(sureness * (brightness.clip(*np.log(GAINS, dtype=np.float32)) + cast))


def _without_moved_detail(frame: np.ndarray, before: np.ndarray, after: np.ndarray) -> np.ndarray:
    """Remove the frame's finest detail where an effect has moved the picture. It would stay behind as a ghost."""
    size = frame.shape[1::-1]
    change = grey(after).astype(np.float32) - grey(before)
    moved = cv2.blur(np.abs(change - cv2.blur(change, (3, 3))), (5, 5)) / MOVED_DETAIL
    soft = cv2.resize(before, size, interpolation=cv2.INTER_CUBIC)
    return _blend(frame, soft, cv2.resize(np.minimum(moved, 1), size))


def _add_enlarged_change(frame: np.ndarray, before: np.ndarray, after: np.ndarray) -> np.ndarray:
    change = cv2.subtract(after, before, dtype=cv2.CV_16S)
    change = cv2.resize(change, frame.shape[1::-1], interpolation=cv2.INTER_CUBIC)
    return cv2.add(frame, change, dtype=cv2.CV_8U)
