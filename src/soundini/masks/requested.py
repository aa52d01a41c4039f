"""Make the finished masks that a user asks for. Edits, exports, previews and the page's outline all do it here."""

from collections.abc import Generator, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import reduce
from itertools import repeat

import cv2
import numpy as np

from soundini.base.boxes import Box, bounds
from soundini.config.recipe import Recipe, RegionConfig
from soundini.errors import MaskError, Message, Option
from soundini.events import MaskMade
from soundini.masks.clip import ClipToMask
from soundini.masks.given import GivenMasks, Making, shapes_in
from soundini.masks.objects import following_marks
from soundini.masks.parts import has_alpha, named_masks
from soundini.masks.shapes import dilate, feather
from soundini.request.edit import MaskRequest
from soundini.request.paths import keyed_path
from soundini.scene.footage import seen_along

WEAK_MASK = 0.5
"""A mask that is nowhere brighter than this gives a warning."""
WIDEST_THING = 0.9
"""Share of the frame's width from which an outline is scenery, such as the sky or the ground."""
TIGHT_FEATHER = 0.05
"""The feather of the presets of materials, which have tight parts."""
SLIVER = 0.018
"""Half the width of what two mattes of one figure differ by, as a fraction of the frame's shorter side."""

_OWN_EDGE = RegionConfig(feather=0)


@dataclass(frozen=True, eq=False)
class FrameMasks:
    """The masks of one frame, ``float32 [H, W]`` in [0, 1].

    Args:
        region: where the sound acts. It may overlap what is kept.
        kept: alpha of what stays in front; None if nothing is to be kept.
        added: what was added to the region, which includes it; None if nothing is to be added.
    """

    region: np.ndarray
    kept: np.ndarray | None = None
    added: np.ndarray | None = None

    @property
    def edited(self) -> np.ndarray:
        return self.region if self.kept is None else self.region * (1 - self.kept)


@dataclass(frozen=True)
class MaskMaker:
    """Makes the masks of a clip.

    Args:
        notes: a list to which assumptions and doubts are added, one line each.
    """

    clip: ClipToMask
    recipe: Recipe
    notes: list[Message]

    def making(
        self, request: MaskRequest, by_frame: Sequence[str] = (), array: np.ndarray | None = None
    ) -> Generator[MaskMade, None, Iterator[FrameMasks]]:
        """Follow what has to be followed, and return the masks, which are made as they are asked for. Stop iterating to cancel.

        Args:
            by_frame: the region that was chosen for each frame, if the user named none; empty where nothing is edited.
            array: masks in place of those of the request, ``[H, W]`` or ``[T, H, W]``.

        Raises:
            MaskError: several masks, an empty one, one of another size, or a mark on nothing.
        """
        _check_one_way(request)
        if array is not None and request.has_region:
            raise MaskError("give either a mask or a region, not both")
        masks = yield from self._masks(request, self.recipe.region, by_frame, array)
        if by_frame:
            masks = (m if name else 0 * m for name, m in zip(by_frame, masks, strict=True))
        made = map(FrameMasks, masks)
        if request.add:
            added = yield from self._corrections(request.add, "add")
            pairs = zip(masks, added, strict=True)
            made = (FrameMasks(np.maximum(mask, more), added=more) for mask, more in pairs)
        if not request.keep:
            return made
        kept = yield from self._corrections(request.keep, "keep")
        return (_around_kept(request, *pair) for pair in zip(made, kept, strict=True))

    def _corrections(self, items: Sequence[str], option: str) -> Making:
        """Unite what is added, or what is kept. Each has its own outline, and a mask of one frame is tracked."""
        each = []
        for request in map(MaskRequest.of_correction, items):
            is_keyed = any(keyed_path(text)[0] is not None for text in request.paths)
            region = _OWN_EDGE.replace(track=is_keyed or self.recipe.region.track)
            # It is no fault that a correction ends with its shot.
            maker = MaskMaker(self.clip, self.recipe, []) if is_keyed else self
            each.append((yield from maker._masks(request, region, option=option)))
        return (reduce(cv2.max, masks) for masks in zip(*each, strict=True))

    def _masks(
        self,
        request: MaskRequest,
        region: RegionConfig,
        by_frame: Sequence[str] = (),
        array: np.ndarray | None = None,
        option: str = "object",
    ) -> Making:
        clip = self.clip
        given = GivenMasks(clip, region, self.notes)
        files = given.files(request)
        is_painted = bool(files) or array is not None
        if request.object is not None or request.region is not None:
            masks = yield from self._found(request, by_frame, option)
        elif files:
            masks = yield from given.of_files(files)
        elif array is not None:
            masks = yield from given.of_array(array)
        elif shapes := shapes_in(request):
            masks = yield from given.of_shape(shapes[0], getattr(request, shapes[0]))
        else:  # the whole frame, also if nothing is named: effects find their places by themselves
            masks = given.held({clip.first: np.ones(clip.frame_size, np.float32)})
        if files and all(read.is_exported for _, read in files):
            region = _with_own_edge(region)
        return refine_masks(
            self._fitted(masks),
            edge_settings(request, region),
            self.notes,
            clip.frame_size[0] / clip.given_size[0],
            may_be_thing=is_painted and takes_outlines(self.recipe),
            spares=_has_usual_feather(region) and (region.invert or not request.region),
        )

    def _found(self, request: MaskRequest, by_frame: Sequence[str], option: str) -> Making:
        """Find an object, or parts of the scene."""
        clip = self.clip
        if request.object is not None:
            objects = yield from following_marks(
                request.object,
                clip.reader,
                clip.given_size,
                self.recipe.compute.device,
                self.notes,
                during=self.recipe.sound.during,
                option=option,
            )
            footage, masks = objects.footage, objects.masks(clip.pictures())
        else:
            footage = yield from clip.reading()
            seen = seen_along(footage.mattes, clip.pictures(), footage.slates())
            masks = named_masks(request.region or "", seen, by_frame=by_frame)
        if not footage.is_still:
            return masks
        (mask,) = masks
        return repeat(mask, len(footage.frames))

    def _fitted(self, masks: Iterable[np.ndarray]) -> Iterator[np.ndarray]:
        """Bring masks to their size. One that serves many frames stays one."""
        before, fitted = None, np.empty(0)
        for mask in masks:
            if mask is not before:
                before, fitted = mask, self.clip.fit(mask)
            yield fitted


def _around_kept(request: MaskRequest, made: FrameMasks, kept: np.ndarray) -> FrameMasks:
    """Let a region that was found in the scene meet a kept object at its own outline. The parser's is larger."""
    is_found = request.object or request.region
    if not (is_found and any(MaskRequest.of_correction(text).object for text in request.keep)):
        return replace(made, kept=kept)
    mask = made.region
    is_matte = request.object or has_alpha(request.region or "")
    side = 1 + 2 * max(1, round(SLIVER * min(mask.shape)))
    square = np.ones((side, side), np.uint8)
    figures = (mask if is_matte else 1 - mask) * (1 - kept)
    solid = cv2.dilate(cv2.erode(figures, square), square, iterations=2)
    slivers = cv2.dilate(kept, square, iterations=2) * (1 - solid)
    if is_matte:
        return FrameMasks(figures * (1 - slivers), kept, made.added)
    return FrameMasks(np.maximum(mask, slivers - cv2.erode(kept, square)), kept, made.added)


def takes_outlines(recipe: Recipe) -> bool:
    """Return whether a mask from a file or an array is an object, provided that it :func:`is_thing`."""
    return recipe.region.spread and not recipe.region.invert and recipe.effect.look > 1


def is_thing(covered: Iterable[Box | None], width: int) -> bool:
    """Return whether masks outline a thing and no scenery, by the first box that they cover in frames of some width."""
    return next((box.width < WIDEST_THING * width for box in covered if box is not None), False)


def _has_usual_feather(region: RegionConfig) -> bool:
    return region.feather in (RegionConfig().feather, TIGHT_FEATHER if region.tight else None)


def _with_own_edge(region: RegionConfig) -> RegionConfig:
    return region.model_copy(update={"feather": 0.0}) if _has_usual_feather(region) else region


def edge_settings(request: MaskRequest, region: RegionConfig) -> RegionConfig:
    """Return the settings for a mask. Tight parts keep their fitted edges, and so do objects, unless the feather was changed."""
    if request.region is not None and region.tight:
        return region.model_copy(update={"feather": 0.0})
    return region if request.object is None else _with_own_edge(region)


def refine_masks(
    masks: Iterable[np.ndarray],
    region: RegionConfig,
    notes: list[Message],
    scale: float = 1.0,
    *,
    may_be_thing: bool = False,
    spares: bool = False,
) -> Iterator[np.ndarray]:
    """Invert, dilate and feather masks, which are ``scale`` times as large as the video.

    Args:
        may_be_thing: whether the outline of a thing keeps its own edge, as an object does.
        spares: see :func:`~soundini.masks.shapes.feather`.
    """
    radius = None
    empty = True
    highest = 0.0
    before: np.ndarray | None = None
    finished: np.ndarray | None = None
    for mask in masks:
        if mask is not before or finished is None:  # one mask often serves many frames
            before = mask
            highest = max(highest, float(mask.max()))
            refined = dilate(1 - mask if region.invert else mask, scale * region.dilate)
            covered = bounds(refined)
            empty = empty and covered is None
            if radius is None and covered is not None:
                if may_be_thing and is_thing([covered], refined.shape[1]):
                    region = _with_own_edge(region)
                radius = region.feather * min(covered.width, covered.height)
            finished = feather(refined, radius or 0.0, spares=spares)
        yield finished
    if empty:
        raise MaskError(
            "the mask is empty in every frame of the part; white is what is edited (or use {option})",
            option=Option("region.invert"),
        )
    if highest <= WEAK_MASK and not region.invert:
        notes.append(
            Message(
                "the mask is nowhere above half, its highest value is {highest:.2f} of 1, so the effect "
                "is weak; paint what is to be edited white",
                {"highest": highest},
            )
        )


def _check_one_way(request: MaskRequest) -> None:
    ways = bool(request.paths) + request.whole_frame + (request.region is not None)
    if ways + len(shapes_in(request)) + (request.object is not None) > 1:
        raise MaskError(
            "say what to edit in exactly one way: {mask}, {region}, {box}, {ellipse}, {polygon} or {whole}",
            mask=Option("mask"),
            region=Option("region" if request.object is None else "object"),
            box=Option("box"),
            ellipse=Option("ellipse"),
            polygon=Option("polygon"),
            whole=Option("whole_frame"),
        )
