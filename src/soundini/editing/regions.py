"""Give each sound its region. If the user names none, choose in each shot the parts of the scene that suit the sound.

A *look* describes what is shown for a sound, such as a sea, and where it belongs. A *framing* holds the area of each part of the
scene in a shot. A *world* is an edit that replaces everything except the main subjects, its *cast*. Methods whose names end in
*-ing* are generators that yield progress and return their result.
"""

from collections import Counter
from collections.abc import Callable, Generator, Sequence
from dataclasses import dataclass, replace
from functools import reduce

import numpy as np

from soundini.base.boxes import Box
from soundini.base.resize import shrink
from soundini.config.recipe import Recipe
from soundini.editing.masks.requested import (
    MAX_HIDDEN_SHARE,
    MaskMaker,
    allows_object_mask,
    hidden_share,
    is_object_sized,
)
from soundini.editing.overlay import as_only_drawn
from soundini.editing.request.edit import EditRequest, MaskRequest
from soundini.errors import Message, Option
from soundini.events import MaskMade
from soundini.models.pack import Pack, ReadyPack
from soundini.models.packs import with_prior
from soundini.rendering.placement.region import Region
from soundini.rendering.placement.staging import (
    MIN_PART_AREA,
    ROOM,
    WORLD,
    can_be_world,
    makes_worlds,
    parts_in,
    stage,
)
from soundini.scene.footage import Footage, FootageReader
from soundini.scene.framing import Framing
from soundini.scene.ground import GROUND
from soundini.scene.masks.clip import NothingFoundError
from soundini.scene.masks.objects import SUBJECT
from soundini.scene.masks.parts import BACKGROUND, has_alpha
from soundini.scene.masks.spool import MaskSpool
from soundini.scene.objects.followed import subjects_of
from soundini.scene.objects.followed_cast import FollowedCast, following_cast
from soundini.scene.objects.following import load_network
from soundini.scene.objects.logits import crop
from soundini.scene.parts import FOREGROUND
from soundini.scene.postproduction import find_backdrop
from soundini.scene.shot import ShotFootage
from soundini.scene.tracking import FLOW_SIDE
from soundini.sound.hearing.listener import NO_EFFECT
from soundini.sound.hearing.looks import ShownLooks, blazes, treatments_of
from soundini.sound.hearing.table import SAMPLED, Look, SoundClass
from soundini.sound.track.hearing import SoundTrack

MIN_FIGURE_SHARE = 0.01
"""Minimum area of people, animals or vehicles, as a fraction of the frame, for a ready-made material to be applied to them."""
MIN_BACKDROP_BORDER = 0.8
"""Minimum fraction of the frame's border that a plain backdrop must cover to be treated as surrounding the subject."""
_WITHOUT_DETECTOR = Message(
    "a world may lose whoever enters it, and what is held, because the detector is not downloaded; "
    "run: soundini weights fetch objects"
)


@dataclass(frozen=True)
class SuitedRegions:
    """The automatically chosen region of each frame: "" for an unedited frame, and an empty tuple if nothing was chosen."""

    by_frame: tuple[str, ...] = ()

    @property
    def names(self) -> list[str]:
        """The distinct regions, the most frequent first."""
        return [name for name, _ in Counter(filter(None, self.by_frame)).most_common()]


@dataclass(frozen=True, eq=False)
class RegionSource:
    """Chooses regions for one sound and makes their masks. For the arguments, see :meth:`MaskMaker.making`."""

    maker: MaskMaker
    request: MaskRequest
    load: Callable[[], Pack]
    array: np.ndarray | None
    inherited: Sequence[str]

    def choosing(self, track: SoundTrack) -> Generator[MaskMade, None, tuple[str, ...]]:
        """Name the parts that suit a sound in each frame, unless the user has given a region."""
        maker, request = self.maker, self.request
        if request.whole_frame:
            frames = maker.clip.reader.read(FLOW_SIDE).frames
            return (WORLD,) * len(frames) * has_world(self.load, maker.recipe, track)
        if self.array is not None or request.has_region:
            return ()
        kept = yield from maker.resolving(request.keep, "keep")
        return suited_regions(self.load(), maker.recipe, track, maker.clip.reader, kept).by_frame

    def reading(self, by_frame: tuple[str, ...]) -> Generator[MaskMade, None, Region]:
        """Make the masks, and keep them on disk. Stop iterating to cancel."""
        try:
            return (yield from self._reading(by_frame))
        except NothingFoundError:
            if self.maker.allows_rough:  # rough masks skip frames
                exact = replace(self, maker=replace(self.maker, allows_rough=False))
                return (yield from exact.reading(by_frame))
            if not {*by_frame} - {"", BACKGROUND, SUBJECT, WORLD}:
                raise
        # The parts were chosen from a few downscaled frames, but the exact masks are empty. Fall back to the background.
        return (yield from self._reading(tuple(name and BACKGROUND for name in by_frame)))

    def _reading(self, by_frame: tuple[str, ...]) -> Generator[MaskMade, None, Region]:
        maker, request, suited = self.maker, self.request, SuitedRegions(by_frame)
        clip, is_inverted = maker.clip, maker.recipe.region.invert
        parts = () if request.whole_frame else tuple(map(parts_in, by_frame))
        if main := next(iter(SuitedRegions(parts).names), None):
            request = request.model_copy(update={"object" if main == SUBJECT else "region": main})
        made = yield from maker.making(request, parts, self.array, self.inherited)
        masks = yield from maker.spooling(made.region)
        if made.kept is not None and hidden_share(masks, made.kept) > MAX_HIDDEN_SHARE:
            values = {"option": Option("keep")}
            maker.notes.append(Message("{option} hides the whole region; keep less", values))
        is_object = request.object is not None and not is_inverted
        if (request.paths or self.array is not None) and allows_object_mask(maker.recipe):
            is_object = is_object_sized(masks.bounds, clip.frame_size[1])
        chosen, named = " or ".join(suited.names), "" if is_inverted else request.region or ""
        is_sketch = maker.is_approximate(request, parts)
        return Region(
            masks,
            _by_shot(masks.bounds, clip.reader.read(FLOW_SIDE)) if is_sketch else masks.bounds,
            clip.frame_size,
            chosen,
            is_object,
            named,
            made.kept,
            made.added,
            by_frame,
            each_kept=made.each_kept,
            is_sketch=is_sketch,
            cast=(yield from self._following_cast(by_frame, made.kept)),
        )

    def _following_cast(
        self, by_frame: tuple[str, ...], kept: MaskSpool | None
    ) -> Generator[MaskMade, None, FollowedCast | None]:
        clip, is_world = self.maker.clip, [name == WORLD for name in by_frame]
        if clip.is_rough or not any(is_world):
            return None
        if (network := load_network(self.maker.recipe.compute.device)) is None:
            return None
        cast = yield from following_cast(clip.reader, network, is_world)
        if not network.has_detector:
            self.maker.notes.append(_WITHOUT_DETECTOR)
        for point in cast.left_out:
            if kept is None or crop(matte := kept[point.frame], point.box(matte.shape)).max() < 0.5:
                mark = f"{point.x:.2f},{point.y:.2f}@{cast.footage.frames[point.frame]}"
                time = float(cast.footage.times[point.frame])
                self.maker.notes.append(
                    Message(
                        "a large figure at {time:.1f} s is left out of the world; to bring it back, use {option}",
                        {"time": time, "option": Option("keep", mark)},
                    )
                )
        return cast


def _by_shot(bounds: Sequence[Box | None], footage: Footage) -> list[Box | None]:
    """Give every frame the union of its shot's boxes, because rough masks cannot tell in which frame a part first appears."""
    united: list[Box | None] = []
    for shot in footage.camera.shots:
        boxes = {*filter(None, bounds[shot.first : shot.first + len(shot)])}
        united += [reduce(Box.union, boxes) if boxes else None] * len(shot)
    return united


def has_world(load: Callable[[], Pack], recipe: Recipe, track: SoundTrack) -> bool:
    """Return whether a sound would replace everything except the subject, given the whole frame as its region."""
    if not (makes_worlds(recipe) and load().has_prior and load().is_described):
        return False
    shown = looks_of(track, load(), recipe.guidance.words).by_frame
    return not as_only_drawn(track, recipe) and any(map(can_be_world, shown))


def suited_regions(
    pack: Pack,
    recipe: Recipe,
    track: SoundTrack,
    reader: FootageReader,
    kept: Sequence[MaskSpool] = (),
) -> SuitedRegions:
    """Choose the parts of each shot that suit a sampled or painted edit, see :func:`regions_for`."""
    is_drawn = recipe.effect.name or recipe.method == "drawn"
    if is_drawn or not pack.is_described or not (pack.has_prior or isinstance(pack, ReadyPack)):
        return SuitedRegions()
    shown = looks_of(track, pack, recipe.guidance.words) if pack.has_prior else None
    return regions_for(shown, track, recipe, reader, kept)


def regions_for(
    shown: ShownLooks | None,
    track: SoundTrack,
    recipe: Recipe,
    reader: FootageReader,
    kept: Sequence[MaskSpool] = (),
) -> SuitedRegions:
    """Choose the parts of each shot that suit the looks, or that suit a ready-made material if ``shown`` is None.

    A shot without a suitable part stays unedited if another shot has one. In a title card, only figures are edited. A material
    is applied to a lone object in front of a plain backdrop. Areas that the user protects (``kept``) are ignored.
    """
    if as_only_drawn(track, recipe):
        return SuitedRegions()
    shots, ranks, look = reader.read(FLOW_SIDE).camera.shots, [], None
    if shown:
        is_sampled = treatments_of(shown.by_frame) != "drawn" if recipe.samples_frames else True
        look = shown.looks[shown.main_look(track.strength * is_sampled)]
        treatments = {look.treatment for look in shown.by_frame if look.kind != NO_EFFECT}
        surrounds = recipe.samples_frames and treatments == {"underwater"}
        if surrounds and not any(x.is_card for x in shots):
            return SuitedRegions()  # water lies in front of the figures too
    framings = [_without_kept(reader, shot, kept) for shot in shots]
    regions = [_suited_parts(track, recipe, look, each) for each in framings]
    for shot, framing, region in zip(shots, framings, regions, strict=True):
        staging = look and SUBJECT not in regions and stage(framing, look, recipe, region)
        has_place = staging and (staging.part or staging.mode != "surface")
        is_suited = region != BACKGROUND or has_place
        rank = 0 if shot.is_card and not _has_figure(region) else 2 if is_suited else 1
        ranks.append(rank if shot.is_edited.any() else -1)
    is_unsuited = look is None and not kept and not any(map(_has_figure, regions))
    if is_unsuited and all(_shows_lone_thing(shot, reader) for shot in shots):
        return SuitedRegions((SUBJECT,) * sum(map(len, shots)))
    by_frame = [
        region if rank == max(ranks) else ""
        for shot, rank, region in zip(shots, ranks, regions, strict=True)
        for _ in range(len(shot))
    ]
    # One sound cannot mix a tracked subject with parts of the scene.
    if SuitedRegions(tuple(by_frame)).names[0] == SUBJECT:
        return SuitedRegions(tuple(region and SUBJECT for region in by_frame))
    figures = ",".join(FOREGROUND)
    return SuitedRegions(tuple(figures if region == SUBJECT else region for region in by_frame))


def shows_only_flames(request: EditRequest, load: Callable[[], Pack], track: SoundTrack) -> bool:
    """Return whether a sampled edit shows nothing but flames, which stand on the ground and do not cover it."""
    recipe = request.recipe
    is_free = recipe.samples_frames and recipe.region.fill == "auto"
    if not is_free or request.mask.has_region or recipe.guidance.words:
        return False
    if not (load().has_prior and track.table):
        return False
    shown = looks_of(track, load(), "").by_frame
    return all(blazes(look) for look in shown if look.kind != NO_EFFECT)


def looks_of(track: SoundTrack, pack: Pack, words: str) -> ShownLooks:
    from soundini.sampling.pipeline.targets import choose_looks  # which imports torch

    return choose_looks(track, with_prior(pack), words)


def _has_figure(region: str) -> bool:
    return region == SUBJECT or (region != BACKGROUND and has_alpha(region))


def _shows_lone_thing(shot: ShotFootage, reader: FootageReader) -> bool:
    """Return whether a shot shows something with a plain backdrop all around it, as a product photo does."""
    plain = find_backdrop(shot.picture(next(iter(shot.copies))))
    border = np.concatenate([plain[0], plain[-1], plain[:, 0], plain[:, -1]])
    return border.mean() > MIN_BACKDROP_BORDER and bool(subjects_of(shot, reader.mattes))


def _without_kept(reader: FootageReader, shot: ShotFootage, kept: Sequence[MaskSpool]) -> Framing:
    """Return the framing of a shot, with the protected areas subtracted from the area of each part."""
    framing, parsed = reader.mattes.framing(shot), []
    for frame in shot.views if kept else ():
        parts = reader.mattes.parts(shot.picture(frame))
        for matte in kept:
            inside = shot.stage(frame).inside(matte[shot.first + frame])
            parts = parts * (shrink(inside, (parts.shape[2], parts.shape[1])) < 0.5)
        parsed.append(parts)
    return replace(framing, shares=Framing.of(parsed).shares) if kept else framing


def _suited_parts(track: SoundTrack, recipe: Recipe, look: Look | None, framing: Framing) -> str:
    """Choose the parts of a shot that suit the text prompt, or else the sound.

    If only materials are sampled, a sound without a drawn effect gets the :data:`SUBJECT` of a shot that has little ground.
    """
    if look is None:  # a ready material
        min_shares = {
            "person,animal": MIN_FIGURE_SHARE,
            "vehicle": MIN_FIGURE_SHARE,
            "ground,water": MIN_PART_AREA,
        }
        return next(
            (x for x in min_shares if framing.share(*x.split(",")) >= min_shares[x]), BACKGROUND
        )
    heard = None if recipe.guidance.words else track.main_class
    if heard and heard.effect == NO_EFFECT and isinstance(look, SoundClass):
        heard = look
    has_subject = (
        framing.share(*GROUND) < ROOM and max(map(framing.share, FOREGROUND)) >= MIN_PART_AREA
    )
    if has_subject and not recipe.samples_frames and heard and heard.effect == SAMPLED:
        return SUBJECT
    return stage(framing, look, recipe, "").region
