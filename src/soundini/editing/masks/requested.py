"""Make the finished masks of a request: find or read the region, apply what is kept and added, and feather the edge.

Edits, exports and previews all do this here. A *correction* is an area that the user protects (``keep``) or includes (``add``).
A *spool* holds the masks of all frames in a temporary file. Methods named *-ing* yield progress and return their result.
"""

from collections.abc import Generator, Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import reduce
from itertools import repeat

import cv2
import numpy as np

from soundini.base.boxes import Box, bounds
from soundini.config.recipe import Recipe, RegionConfig
from soundini.editing.masks.given import GivenMasks, Making, shapes_in
from soundini.editing.request.edit import MaskRequest
from soundini.editing.request.paths import keyed_path
from soundini.errors import MaskError, Message, Option
from soundini.events import MaskMade
from soundini.scene.footage import attach_mattes, coarse_stand_ins
from soundini.scene.masks.clip import ClipToMask, NothingFoundError
from soundini.scene.masks.kept import KeptMatte
from soundini.scene.masks.objects import following_marks, parse_marks
from soundini.scene.masks.parts import (
    has_alpha,
    known_names,
    named_masks,
    names_in,
    other_parts,
    shows_ground,
)
from soundini.scene.masks.shapes import dilate, feather, shape_mask
from soundini.scene.masks.spool import MaskSpool
from soundini.scene.parts import FOREGROUND
from soundini.scene.tracking import FLOW_SIDE

WEAK_MASK_LEVEL = 0.5
"""A mask whose maximum does not exceed this level triggers a warning."""
MAX_OBJECT_WIDTH = 0.9
"""Maximum width of an object, as a fraction of the frame. A wider mask is treated as scenery, such as the sky or the ground."""
TIGHT_FEATHER = 0.05
"""The feather in the presets of materials, whose regions follow the outlines of the scene's parts."""
SLIVER_RADIUS = 0.018
"""Half the width of the rim by which two mattes of one figure differ, as a fraction of the frame's shorter side."""
SAME_REGION_SHARE = 0.5
"""If a kept matte covers this fraction of a later sound's region, both are assumed to show the same thing."""
MAX_HIDDEN_SHARE = 0.95
"""If kept mattes cover more than this fraction of a region, there is a warning."""
COMPARED_FRAMES = 16
"""Minimum number of frames over which these two fractions are averaged."""

Spooling = Generator[MaskMade, None, MaskSpool]


def _kept_matte(text: str, alpha: MaskSpool) -> KeptMatte:
    request = MaskRequest.from_correction(text)
    if request.paths:
        return KeptMatte(alpha, "file", keyed_path(text)[0] is not None)
    return KeptMatte(alpha, "object", True) if request.object else KeptMatte(alpha, "parts", False)


@dataclass(frozen=True, eq=False)
class ClipMasks:
    """The masks of all frames of a sound.

    Args:
        region: the area to edit, including the additions. It may overlap ``kept``.
        kept: alpha of what stays in front; None if nothing does.
        added: alpha of what was added; None if nothing was.
        each_kept: the individual mattes whose union is ``kept``.
    """

    region: Iterator[np.ndarray]
    kept: MaskSpool | None
    added: MaskSpool | None
    each_kept: Sequence[KeptMatte] = ()

    def edited(self) -> Iterator[np.ndarray]:
        if self.kept is None:
            return self.region
        pairs = zip(self.region, self.kept, strict=True)
        return (mask * (1 - kept) for mask, kept in pairs)


@dataclass(frozen=True)
class MaskMaker:
    """Makes the masks of a clip for one sound.

    Args:
        notes: an output list for warnings, one line each.
        resolved: a cache of the mattes of corrections, shared by all sounds of an edit.
        outlines: whether the edge of an automatically chosen ground will be visible, so that SAM has to segment it.
        allows_rough: whether rough masks suffice for planning. Each frame then gets its exact mask when it is edited.
    """

    clip: ClipToMask
    recipe: Recipe
    notes: list[Message]
    resolved: dict[object, MaskSpool] = field(default_factory=dict)
    outlines: bool = True
    allows_rough: bool = False

    def check(self, request: MaskRequest) -> None:
        """Raise an error for malformed region names, object points and shapes. This needs no frame and no model."""
        _check_single_region(request)
        for each in (request, *request.corrections):
            if each.region is not None:
                known_names(each.region)
            if each.object is not None:
                parse_marks(each.object, self.clip.given_size)
            for kind in shapes_in(each):
                shape_mask(kind, getattr(each, kind), self.clip.given_size)

    def making(
        self,
        request: MaskRequest,
        by_frame: Sequence[str] = (),
        array: np.ndarray | None = None,
        inherited: Sequence[str] = (),
    ) -> Generator[MaskMade, None, ClipMasks]:
        """Track any objects, and return the masks. The region's masks are computed lazily. Stop iterating to cancel.

        Args:
            by_frame: the region that was chosen for each frame, if the user named none; empty where nothing is edited.
            array: masks to use instead of the request's, ``[H, W]`` or ``[T, H, W]``.
            inherited: the items of ``request.keep`` that come from an earlier sound. They never hide this sound's region.

        Raises:
            MaskError: several masks, an empty one, one of another size, or a mark on nothing.
        """
        _check_single_region(request)
        if array is not None and request.has_region:
            raise MaskError("give either a mask or a region, not both")
        masks = yield from self._region(request, by_frame, array)
        if by_frame:
            nothing = np.zeros(self.clip.frame_size, np.float32)
            masks = (m if name else nothing for name, m in zip(by_frame, masks, strict=True))
        own_regions, region = [], self.recipe.region
        if inherited and request.has_region and not by_frame:
            own_regions.append((yield from self.spooling(masks)))
            masks = iter(own_regions[0])
        if (added := _unite((yield from self.resolving(request.add, "add")))) is not None:
            edge = RegionConfig(feather=region.feather if region.explicit_feather else 0)
            masks = map(np.maximum, masks, refine_masks(added, edge, []), strict=False)
            own_regions.append(added)
        each = yield from self._keeping([t for t in request.keep if t not in inherited])
        named = "" if by_frame or region.invert else request.region or ""
        shared = yield from self._keeping(_without_parts(inherited, [named, *request.add]))
        each += [
            replace(matte, alpha=reduce(_unhide, own_regions, matte.alpha)) for matte in shared
        ]
        kept = _unite([matte.alpha for matte in each])
        keeps_object = any(MaskRequest.from_correction(text).object for text in request.keep)
        if (
            kept is not None
            and keeps_object
            and (request.object or has_alpha(request.region or ""))
        ):
            masks = map(_without_kept, masks, kept, strict=False)
        return ClipMasks(masks, kept, added, each_kept=each)

    def is_approximate(self, request: MaskRequest, by_frame: Sequence[str]) -> bool:
        """Return whether :meth:`making` gives rough masks."""
        is_film = self.allows_rough and not self.clip.reader.read(FLOW_SIDE).is_still
        return is_film and rough_masks_suffice(request, self.recipe.region, by_frame)

    def spooling(self, masks: Iterable[np.ndarray]) -> Spooling:
        spool = MaskSpool()
        for mask in masks:
            spool.add(mask)
            yield MaskMade(len(spool), self.clip.length)
        return spool

    def resolving(
        self, items: Sequence[str], option: str
    ) -> Generator[MaskMade, None, list[MaskSpool]]:
        """Return the matte of each correction that appears in the clip. The mattes are cached, and are not feathered."""
        region = RegionConfig(track=self.recipe.region.track, label=self.recipe.region.label)
        for text in items:
            if (text, region) not in self.resolved:
                request = MaskRequest.from_correction(text)
                self.resolved[text, region] = yield from self._correction(request, region, option)
        return [matte for text in items if any((matte := self.resolved[text, region]).bounds)]

    def _keeping(self, items: Sequence[str]) -> Generator[MaskMade, None, list[KeptMatte]]:
        each = []
        for text in items:
            each += [_kept_matte(text, x) for x in (yield from self.resolving([text], "keep"))]
        return each

    def _correction(self, request: MaskRequest, region: RegionConfig, option: str) -> Spooling:
        given = GivenMasks(self.clip, region, self.notes, option)
        files = given.files(request)
        try:
            masks = (
                yield from given.from_files(files) if files else self._found(request, (), option)
            )
            matte = yield from self.spooling(self._fitted(masks))
            why = Message("nothing of it is in the edited part")
        except NothingFoundError as error:
            matte, why = MaskSpool(), error.message
        if not any(matte.bounds):
            what = files[0][1].path if files else request.object or request.region
            values = {"option": Option(option), "what": what, "why": why}
            self.notes.append(Message("{option} {what} changes nothing: {why}", values))
        return matte

    def _region(
        self, request: MaskRequest, by_frame: Sequence[str], array: np.ndarray | None
    ) -> Making:
        clip, region = self.clip, self.recipe.region
        given = GivenMasks(clip, region, self.notes)
        files = given.files(request)
        is_painted = bool(files) or array is not None
        if request.object is not None or request.region is not None:
            masks = yield from self._found(request, by_frame, "object")
        elif files:
            masks = yield from given.from_files(files)
        elif array is not None:
            masks = yield from given.of_array(array)
        elif shapes := shapes_in(request):
            masks = yield from given.of_shape(shapes[0], getattr(request, shapes[0]))
        else:  # the whole frame, which is also the default: effects position themselves
            masks = given.held({clip.first: np.ones(clip.frame_size, np.float32)})
        if files and all(read.is_exported for _, read in files):
            region = _drop_preset_feather(region)
        if clip.origin < clip.first and (region.track or request.object) and not region.invert:
            masks = _not_lost(masks, clip.first)
        return refine_masks(
            self._fitted(masks),
            edge_settings(request, region),
            self.notes,
            clip.frame_size[0] / clip.given_size[0],
            may_be_object=is_painted and allows_object_mask(self.recipe),
            spares=_has_preset_feather(region) and (region.invert or not request.region),
        )

    def _found(self, request: MaskRequest, by_frame: Sequence[str], option: str) -> Making:
        """Segment a tracked object, or named parts of the scene."""
        clip = self.clip
        footage = yield from clip.reading()
        if request.object is not None:
            marks, _ = parse_marks(request.object, clip.given_size)
            longer = yield from clip.extend_to_marks([mark.point for mark in marks])
            objects = yield from following_marks(
                request.object,
                longer.reader,
                clip.given_size,
                self.recipe.compute.device,
                self.notes,
                during=self.recipe.sound.during,
                option=option,
                part=range(max(clip.origin, longer.first), footage.frames.stop),
                is_rough=clip.is_rough,
            )
            masks = objects.masks(clip.pictures(), clip.first - longer.first)
        else:
            is_shown = self.outlines or not by_frame
            if is_shown and any(map(shows_ground, {request.region or "", *by_frame})):
                footage = yield from clip.segment_ground(self.recipe)
            if option == "object" and self.is_approximate(request, by_frame):
                analysed = coarse_stand_ins(footage)
            else:
                analysed = attach_mattes(footage.mattes, clip.pictures(), footage.frame_infos())
            masks = named_masks(request.region or "", analysed, by_frame=by_frame)
        if not footage.is_still:
            return masks
        (mask,) = masks
        return repeat(mask, len(footage.frames))

    def _fitted(self, masks: Iterable[np.ndarray]) -> Iterator[np.ndarray]:
        """Resize masks to the frame size. A mask that repeats is resized once, and yielded as the same array."""
        before, fitted = None, np.empty(0)
        for mask in masks:
            if mask is not before:
                before, fitted = mask, self.clip.fit(mask)
            yield fitted


def _not_lost(masks: Iterable[np.ndarray], first: int) -> Iterator[np.ndarray]:
    """Pass on the masks that were followed from earlier frames, and raise an error if all are empty."""
    is_seen = False
    for mask in masks:
        is_seen = is_seen or bool(mask.any())
        yield mask
    if not is_seen:
        raise MaskError(
            "the object or the tracked mask is not seen from frame {frame} on, where the sound is near; "
            "mark it again there",
            frame=first,
        )


def _unite(mattes: Sequence[MaskSpool]) -> MaskSpool | None:
    visible = [matte for matte in mattes if any(matte.bounds)]
    if len(visible) < 2:
        return visible[0] if visible else None
    return MaskSpool(reduce(cv2.max, masks) for masks in zip(*visible, strict=True))


def _without_parts(items: Sequence[str], named: Sequence[str]) -> list[str]:
    """Remove from the corrections in ``items`` the parts of the scene that appear in ``named``."""
    parts = ",".join(MaskRequest.from_correction(text).region or "" for text in named)
    left = (other_parts(t, parts) if MaskRequest.from_correction(t).region else t for t in items)
    return list(filter(None, left))


def _unhide(kept: MaskSpool, region: MaskSpool) -> MaskSpool:
    """Subtract a region from a kept matte that covers most of it, because both then show the same thing."""
    if hidden_share(region, kept) < SAME_REGION_SHARE:
        return kept
    grown = (cv2.dilate((mask > 0).astype(np.float32), _sliver_kernel(mask)) for mask in region)
    return MaskSpool(matte * (1 - mask) for matte, mask in zip(kept, grown, strict=True))


def hidden_share(region: MaskSpool, kept: MaskSpool) -> float:
    """Return the fraction of a region, excluding its feather, that ``kept`` covers. Return 1 for an empty region."""
    rows = [row for row, box in enumerate(region.bounds) if box is not None]
    shares = [
        kept[row][region[row] > 0.9 * region[row].max()].mean()
        for row in rows[:: max(1, len(rows) // COMPARED_FRAMES)]
    ]
    return float(np.mean(shares or 1))


def _sliver_kernel(mask: np.ndarray) -> np.ndarray:
    side = 1 + 2 * max(1, round(SLIVER_RADIUS * min(mask.shape)))
    return np.ones((side, side), np.uint8)


def _slivers(figures: np.ndarray, kept: np.ndarray) -> np.ndarray:
    """Return the thin rim that remains of the scene parser's figures after a kept object's tighter matte is subtracted."""
    square = _sliver_kernel(kept)
    solid = cv2.dilate(cv2.erode(figures * (1 - kept), square), square, iterations=2)
    return cv2.dilate(kept, square, iterations=2) * (1 - solid)


def _without_kept(matte: np.ndarray, kept: np.ndarray) -> np.ndarray:
    return matte * (1 - kept) * (1 - _slivers(matte, kept))


def allows_object_mask(recipe: Recipe) -> bool:
    """Return whether the settings let a mask file or array be treated as an object, see :func:`is_object_sized`."""
    region = recipe.region
    return region.spread and not region.invert


def is_object_sized(covered: Iterable[Box | None], width: int) -> bool:
    """Return whether masks outline an object and not scenery, judging by the width of the first box that they cover."""
    return next((box.width < MAX_OBJECT_WIDTH * width for box in covered if box is not None), False)


def _has_preset_feather(region: RegionConfig) -> bool:
    """Return whether the feather is a preset's. A manually edited recipe file lacks the flag, so the value is checked too."""
    presets = RegionConfig().feather, TIGHT_FEATHER if region.tight else None
    return not region.explicit_feather and region.feather in presets


def _drop_preset_feather(region: RegionConfig) -> RegionConfig:
    return region.model_copy(update={"feather": 0.0}) if _has_preset_feather(region) else region


def edge_settings(request: MaskRequest, region: RegionConfig) -> RegionConfig:
    """Return the edge settings of a mask. Objects, and parts with ``region.tight``, are feathered only if the user asks."""
    if request.region is not None and region.tight and not region.explicit_feather:
        return region.model_copy(update={"feather": 0.0})
    return region if request.object is None else _drop_preset_feather(region)


def refine_masks(
    masks: Iterable[np.ndarray],
    region: RegionConfig,
    notes: list[Message],
    scale: float = 1.0,
    *,
    may_be_object: bool = False,
    spares: bool = False,
) -> Iterator[np.ndarray]:
    """Invert, dilate and feather masks, which are ``scale`` times as large as the video.

    Args:
        may_be_object: whether to skip the preset's feather if the mask is narrow enough to be an object.
        spares: whether holes in the mask stay unfeathered, see :func:`~soundini.scene.masks.shapes.feather`.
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
                if may_be_object and is_object_sized([covered], refined.shape[1]):
                    region = _drop_preset_feather(region)
                radius = region.feather * min(covered.width, covered.height)
            finished = feather(refined, radius or 0.0, spares=spares)
        yield finished
    if empty:
        raise MaskError(
            "the mask is empty in every frame of the part; white is what is edited (or use {option})",
            option=Option("region.invert"),
        )
    if highest <= WEAK_MASK_LEVEL and not region.invert:
        notes.append(
            Message(
                "the mask is nowhere above half, its highest value is {highest:.2f} of 1, so the effect "
                "is weak; paint what is to be edited white",
                {"highest": highest},
            )
        )


def _check_single_region(request: MaskRequest) -> None:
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


def rough_masks_suffice(
    request: MaskRequest, region: RegionConfig, by_frame: Sequence[str] = ()
) -> bool:
    """Return whether rough masks suffice for planning: the region is named scenery, without figures or a modified edge."""
    if not (names := request.region):
        return False
    edge = edge_settings(request, region)
    has_figures = not {*FOREGROUND}.isdisjoint(names_in(",".join({names, *by_frame})))
    is_cut = has_alpha(names) and any(MaskRequest.from_correction(x).object for x in request.keep)
    return not (has_figures or is_cut or request.add or edge.invert or edge.dilate or edge.feather)
