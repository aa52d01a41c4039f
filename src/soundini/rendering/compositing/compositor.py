"""Composite an edit into the footage. This is the last step for every sound, whether its edit is drawn, painted or sampled.

An edit is made on the *stage*: the frame without its black bars, its camera roll and its fade. The compositor gives the edit the
grain, sharpness, fade and monochrome tint of the footage, and puts back the figures that stand in front. Those come last,
so that no effect can cover a kept figure, and it does not flicker when the parser misses it in a frame.
"""

from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import cached_property, partial

import cv2
import numpy as np

from soundini.base.pixels import blur, box_above, decontaminate, grey, scale, smoothstep
from soundini.base.resize import fit_within
from soundini.config.recipe import Recipe
from soundini.rendering.compositing.film import in_tones, keeps_tones
from soundini.rendering.compositing.stream import Frame, Stream, in_spare_threads
from soundini.rendering.cues.sheet import Cues
from soundini.scene.footage import Seen
from soundini.scene.stage import MIN_VISIBLE_OPACITY, Stage
from soundini.scene.stock import CameraLook

_MOVED_DETAIL = 1.5  # change of fine detail, in grey levels, at which a pixel is treated as moved
_LIGHT_SIDE = 128  # longer side in pixels at which an edit's change of light is measured
_LIGHT_BLUR = 0.12  # sigma of the blur on that change, as a fraction of that side
_GAIN_RANGE = (0.1, 1.1)  # limits of the gain on figures in front; more would overexpose a face
_MAX_COLOUR_CAST = 0.08  # maximum difference between a channel's log gain and the overall one
_LIT_STRUCTURE = (0.6, 0.9)
"""A pixel goes from covered to merely relit as the fraction of its local structure that survives the edit crosses this range."""
_LIT_AREA = (0.02, 0.15)  # relighting fades in across this relit share of the background
_REPLACED_CHANGE = (2, 24)  # change in grey levels, from an intact background to a replaced one


@dataclass(frozen=True, eq=False)
class Staged:
    """A frame converted to the stage. All images are ``uint8``.

    Args:
        fitted: the frame without its black bars, at the size of the edit.
        picture: ``fitted`` with the camera roll and the fade undone.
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
    """The result of an edit, on the stage.

    Args:
        below: the frame before the edit.
        opacity: the edit's opacity per pixel of the frame without its black bars. With None, every changed pixel is opaque.
        cover: where the edit may have replaced the footage, in the same pixels; 0 if that is unknown.
        moves: whether the edit displaces much of the frame, as an earthquake does.
    """

    below: Staged
    picture: np.ndarray
    opacity: np.ndarray | None = None
    cover: np.ndarray | float = 0.0
    moves: bool = False


@dataclass(frozen=True, eq=False)
class Compositor:
    """Composites the layers of one sound's edit into one frame.

    Args:
        cue: the frame's own row of the cue sheet.
        filmed: the unedited frame on the stage. Layers are matched to its grain, sharpness and levels, unless it is None.
        front: the alpha of what stands in front of the edit.
        pan: the footage's motion blur kernel, to apply to layers. None for surfaces, which apply it themselves.
    """

    stage: Stage
    cue: Cues
    recipe: Recipe
    filmed: np.ndarray | None
    front: np.ndarray | None
    pan: np.ndarray | None = None

    def composite(self, layer: EditLayer) -> np.ndarray:
        """Return the whole frame with the layer in it."""
        stage, below = self.stage, layer.below
        edited = stage.put_back(self._matched_to_footage(layer), below.picture, below.fitted)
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
    def _camera_look(self) -> CameraLook | None:
        return None if self.filmed is None else CameraLook.of(self.filmed)

    def _matched_to_footage(self, layer: EditLayer) -> np.ndarray:
        if self._camera_look is None:
            return layer.picture
        below, time = layer.below.picture, float(self.cue.times[0])
        if layer.opacity is not None:
            return self._camera_look.filmed(below, layer.picture, time, self.pan)
        is_changed = _changed(below, layer.picture)
        filmed = layer.picture.copy()
        if box := box_above(is_changed, 0):
            inside = self._camera_look.filmed(below[box], layer.picture[box], time, self.pan)
            cv2.copyTo(inside, is_changed[box], filmed[box])
        return filmed


def composited(
    stream: Stream, edit: Callable[[Stream], Stream], cues: Cues, recipe: Recipe, *, is_filmed: bool
) -> Stream:
    """Undo each frame's fade, run ``edit`` on the stream of whole frames, and composite its changes into the original frames.

    Args:
        is_filmed: whether the changes get the grain, the sharpness and the levels of the footage.
    """
    waiting: deque[Frame] = deque()

    def unfaded() -> Stream:
        for item in stream:
            if isinstance(item, Frame):
                waiting.append(replace(item, mask=np.empty(0)))  # the edit hands it back
                item = _unfaded(replace(item, hidden=None, covered=item.hidden))
            yield item

    def finish(item: Frame, original: Frame, row: int) -> Frame:
        frame = replace(original, mask=item.mask)
        stage = replace(frame.seen.stage, roll=0.0, room=1.0)  # whole frames are not levelled
        if item.edited is item.source or stage.shown < MIN_VISIBLE_OPACITY:
            return frame
        filmed = stage.inside(item.seen.picture) if is_filmed else None
        below = Staged(frame.source, stage.inside(frame.source), stage.inside(item.source))
        layer = EditLayer(below, stage.inside(item.edited), cover=stage.inside(item.mask))
        front = frame.front if item.front is None else item.front
        edited = Compositor(stage, cues[[row]], recipe, filmed, front).composite(layer)
        if frame.overlay is not None:
            edited = frame.overlay.lay_over(edited, frame.source)
        return replace(frame, edited=edited).hiding_more(item.hidden, front)

    return in_spare_threads(
        edit(unfaded()), lambda x, row: partial(finish, x, waiting.popleft(), row)
    )


def _unfaded(frame: Frame) -> Frame:
    stage = frame.seen.stage
    if stage.shown == 1:
        return frame
    source = stage.unfaded(frame.source)
    edited = source if frame.edited is frame.source else stage.unfaded(frame.edited)
    seen = Seen(stage.unfaded(frame.seen.picture), frame.seen.mattes, replace(stage, shown=1.0))
    return replace(frame, source=source, edited=edited, seen=seen)


def _changed(source: np.ndarray, edited: np.ndarray) -> np.ndarray:
    """Return a mask that is above 0 where two images differ."""
    return grey(cv2.compare(source, edited, cv2.CMP_NE))


def _blend(source: np.ndarray, edited: np.ndarray, weight: np.ndarray) -> np.ndarray:
    """Cross-fade from an image to its edit. Where the weight is 0, the bytes are the source's."""
    return edited if weight.min() >= 1 else cv2.blendLinear(edited, source, weight, 1 - weight)


def _behind(
    front: np.ndarray, source: np.ndarray, edited: np.ndarray, cover: np.ndarray | float
) -> np.ndarray:
    """Put the figures in ``front`` back over an edit, relit to match it, and with the old background removed from their edges."""
    if (box := box_above(front, 0, margin=8)) is None:
        return edited
    figure, below, alpha = source[box], edited[box], front[box]
    change = cv2.blur(grey(cv2.absdiff(figure, below)), (5, 5))
    foreground = np.multiply(figure, np.float32(1 / 255))
    decontaminate(foreground, alpha, (1 - alpha) * smoothstep(change, *_REPLACED_CHANGE))
    gain = cv2.resize(_measure_gain(source, edited, (1 - front) * (1 - cover)), front.shape[::-1])
    lit = cv2.multiply(foreground, gain[box], scale=255, dtype=cv2.CV_8U)
    result = edited.copy()
    cv2.copyTo(_blend(below, lit, alpha), _changed(figure, below), result[box])
    return result


def _measure_gain(source: np.ndarray, edited: np.ndarray, background: np.ndarray) -> np.ndarray:
    """Return the smooth factor by which an edit changes the light of the background in each channel, ``[h, w, 3]``.

    Relighting preserves an image's local structure. Where the structure is gone, the edit covers the background, so those
    pixels are ignored.
    """
    old, new = (np.log(fit_within(x, _LIGHT_SIDE) + np.float32(6)) for x in (source, edited))
    background = fit_within(background, _LIGHT_SIDE) ** 4
    before, after = (grey(x) - cv2.blur(grey(x), (5, 5)) for x in (old, new))
    covariance, *variances = (
        cv2.blur(x, (5, 5)) for x in (before * after, np.square(before), np.square(after))
    )
    weight = background * smoothstep(covariance / (np.maximum(*variances) + 1e-4), *_LIT_STRUCTURE)
    confidence = float(smoothstep(weight.sum() / (background.sum() + 1), *_LIT_AREA))
    change, weight = (fit_within(x, _LIGHT_SIDE // 4) for x in (scale(new - old, weight), weight))
    # Far from all relit pixels, fall back to their mean.
    mean, sigma = change.sum((0, 1)) / (weight.sum() + 1e-6), _LIGHT_BLUR * max(weight.shape)
    local = scale(blur(change, sigma) + np.float32(1e-3) * mean, 1 / (blur(weight, sigma) + 1e-3))
    brightness = grey(local)[..., None]
    cast = _MAX_COLOUR_CAST * np.tanh((local - brightness) / _MAX_COLOUR_CAST)
    return np.exp(confidence * (brightness.clip(*np.log(_GAIN_RANGE, dtype=np.float32)) + cast))


def _without_moved_detail(frame: np.ndarray, before: np.ndarray, after: np.ndarray) -> np.ndarray:
    """Remove the frame's finest detail where an effect has moved the image. The detail would stay behind as a ghost."""
    size = frame.shape[1::-1]
    change = grey(after).astype(np.float32) - grey(before)
    moved = cv2.blur(np.abs(change - cv2.blur(change, (3, 3))), (5, 5)) / _MOVED_DETAIL
    soft = cv2.resize(before, size, interpolation=cv2.INTER_CUBIC)
    return _blend(frame, soft, cv2.resize(np.minimum(moved, 1), size))


def _add_enlarged_change(frame: np.ndarray, before: np.ndarray, after: np.ndarray) -> np.ndarray:
    """Enlarge only the difference that an edit has made, so that the frame keeps its own detail."""
    change = cv2.subtract(after, before, dtype=cv2.CV_16S)
    change = cv2.resize(change, frame.shape[1::-1], interpolation=cv2.INTER_CUBIC)
    return cv2.add(frame, change, dtype=cv2.CV_8U)
