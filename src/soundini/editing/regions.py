"""The region of a sound. If the user names none for a description, one is chosen for each shot."""

from collections import Counter
from collections.abc import Callable, Generator, Sequence
from dataclasses import dataclass
from itertools import takewhile

import numpy as np

from soundini.base.resize import shrink
from soundini.config.recipe import Recipe
from soundini.editing.overlay import as_only_drawn
from soundini.errors import Message, Option
from soundini.events import MaskMade
from soundini.hearing.listener import NO_EFFECT
from soundini.hearing.looks import ShownLooks, blazes, is_sky, treatments_of
from soundini.hearing.table import SAMPLED, Look
from soundini.masks.objects import SUBJECT
from soundini.masks.parts import BACKGROUND, has_alpha
from soundini.masks.requested import HIDDEN, MaskMaker, hidden_share, is_thing, takes_outlines
from soundini.masks.spool import MaskSpool
from soundini.models.pack import Pack, ReadyPack
from soundini.paper.packs import with_prior
from soundini.placement.region import Region
from soundini.placement.stand_in import needed_part, takes_stand_ins
from soundini.request.edit import EditRequest, MaskRequest
from soundini.scene.figures import shows_close_up
from soundini.scene.footage import FootageReader
from soundini.scene.objects.followed import subjects_of
from soundini.scene.parts import FOREGROUND, PARTS
from soundini.scene.picture import find_backdrop
from soundini.scene.shot import ShotFootage
from soundini.scene.tracking import FLOW_SIDE
from soundini.soundtrack.hearing import SoundTrack

GLIMPSES = 6
"""A region is chosen by so many frames of its shot."""
LEAST_CHOSEN = 0.035
"""Smallest share of the video that a part must fill to be chosen for an edit."""
LEAST_FIGURE = 0.01
"""The same for the figures that a ready material takes."""
LITTLE_GROUND = 0.2
"""Share of ground and water below which a subject is chosen instead."""
PLAIN_BORDER = 0.8
"""Share of the border of a picture from which a plain backdrop surrounds its subject."""


@dataclass(frozen=True)
class SuitedRegions:
    """The names of the region of each frame; empty where nothing is edited. There are none if nothing was chosen."""

    by_frame: tuple[str, ...] = ()

    @property
    def names(self) -> list[str]:
        """The different regions, the most frequent first."""
        return [name for name, _ in Counter(filter(None, self.by_frame)).most_common()]


@dataclass(frozen=True, eq=False)
class RegionSource:
    """Gives a region to a sound, or to each of its stems. For the arguments, see :meth:`MaskMaker.making`."""

    maker: MaskMaker
    request: MaskRequest
    load: Callable[[], Pack]
    array: np.ndarray | None
    inherited: Sequence[str]

    def choosing(
        self, hear: Callable[[], SoundTrack]
    ) -> Generator[MaskMade, None, tuple[str, ...]]:
        """Name the parts that suit a sound in each frame, unless the user has given a region."""
        maker, request = self.maker, self.request
        if self.array is not None or request.has_region or request.whole_frame:
            return ()
        kept = yield from maker.resolving(request.keep, "keep")
        return suited_regions(self.load(), maker.recipe, hear, maker.clip.reader, kept).by_frame

    def reading(self, by_frame: tuple[str, ...]) -> Generator[MaskMade, None, Region]:
        """Make the masks, and keep them on disk. Stop iterating to cancel."""
        maker, request, suited = self.maker, self.request, SuitedRegions(by_frame)
        clip, is_inverted = maker.clip, maker.recipe.region.invert
        if main := next(iter(suited.names), None):
            request = request.model_copy(update={"object" if main == SUBJECT else "region": main})
        made = yield from maker.making(request, by_frame, self.array, self.inherited)
        masks = yield from maker.spooling(made.region)
        if made.kept is not None and hidden_share(masks, made.kept) > HIDDEN:
            values = {"option": Option("keep")}
            maker.notes.append(Message("{option} hides the whole region; keep less", values))
        is_object = request.object is not None and not is_inverted
        if (request.paths or self.array is not None) and takes_outlines(maker.recipe):
            is_object = is_thing(masks.bounds, clip.frame_size[1])
        chosen, named = " or ".join(suited.names), "" if is_inverted else request.region or ""
        return Region(
            masks,
            masks.bounds,
            clip.frame_size,
            chosen,
            is_object,
            named,
            made.kept,
            made.added,
            by_frame,
            made.has_slivers,
            made.each_kept,
        )


def suited_regions(
    pack: Pack,
    recipe: Recipe,
    hear: Callable[[], SoundTrack],
    reader: FootageReader,
    kept: Sequence[MaskSpool] = (),
) -> SuitedRegions:
    """Name the parts of each shot that suit what a pack for laptops samples or paints, see :func:`regions_for`."""
    is_drawn = recipe.effect.name or recipe.method == "drawn"
    if is_drawn or not pack.is_described or not (pack.has_prior or isinstance(pack, ReadyPack)):
        return SuitedRegions()
    track = hear()
    shown = looks_of(track, pack, recipe.guidance.words) if pack.has_prior else None
    return regions_for(shown, track, recipe, reader, kept)


def regions_for(
    shown: ShownLooks | None,
    track: SoundTrack,
    recipe: Recipe,
    reader: FootageReader,
    kept: Sequence[MaskSpool] = (),
) -> SuitedRegions:
    """Name the parts of each shot that suit some looks, or without any a ready material.

    The background is the last resort: a shot gets it only if nothing suits any other, or if the placement can stand in for
    its ground or sky. A title gets nothing but its figures. A ready material takes a thing in front of a plain backdrop. What is
    kept does not count.
    """
    if as_only_drawn(track, recipe):
        return SuitedRegions()
    shots, ranks, regions, look = reader.read(FLOW_SIDE).camera.shots, [], [], None
    if shown:
        is_sampled = (
            treatments_of(shown.by_frame) != "drawn" if recipe.effect.has("any_sound") else True
        )
        look = shown.looks[shown.main_look(track.strength * is_sampled)]
        treatments = {look.treatment for look in shown.by_frame if look.kind != NO_EFFECT}
        may_surround = recipe.window.is_pipeline and recipe.effect.has("close_ups")
        if may_surround and treatments == {"underwater"} and not any(x.is_card for x in shots):
            return SuitedRegions()  # water lies in front of the figures too
    has_stand_in = look and needed_part(look.parts) and takes_stand_ins(recipe)
    for shot in shots:
        shares = np.mean([_free_shares(reader, shot, n, kept) for n in shot.glimpses(GLIMPSES)], 0)
        named: dict[str, float] = dict(zip(PARTS, shares, strict=True))
        regions.append(_suited(track, recipe, look, named, _is_close_up(shot, reader)))
    for shot, region in zip(shots, regions, strict=True):
        is_suited = region != BACKGROUND or (has_stand_in and SUBJECT not in regions)
        ranks.append(0 if shot.is_card and not _has_figure(region) else 2 if is_suited else 1)
    is_unsuited = look is None and not kept and not any(map(_has_figure, regions))
    if is_unsuited and all(_shows_lone_thing(shot, reader) for shot in shots):
        return SuitedRegions((SUBJECT,) * sum(map(len, shots)))
    by_frame = [
        region if rank == max(ranks) else ""
        for shot, rank, region in zip(shots, ranks, regions, strict=True)
        for _ in range(len(shot))
    ]
    # A pass either follows objects or takes parts.
    if SuitedRegions(tuple(by_frame)).names[0] == SUBJECT:
        return SuitedRegions(tuple(region and SUBJECT for region in by_frame))
    figures = ",".join(FOREGROUND)
    return SuitedRegions(tuple(figures if region == SUBJECT else region for region in by_frame))


def only_burns(
    request: EditRequest, load: Callable[[], Pack], hear: Callable[[], SoundTrack]
) -> bool:
    """Return whether the pipeline shows nothing but flames, which stand on the ground and do not cover it."""
    recipe = request.recipe
    is_free = recipe.window.is_pipeline and recipe.region.fill == "auto"
    if not is_free or request.mask.has_region or recipe.guidance.words:
        return False
    if not (load().has_prior and (track := hear()).table):
        return False
    shown = looks_of(track, load(), "").by_frame
    return all(blazes(look) for look in shown if look.kind != NO_EFFECT)


def looks_of(track: SoundTrack, pack: Pack, words: str) -> ShownLooks:
    from soundini.paper.pipeline.targets import choose_looks  # which imports torch

    return choose_looks(track, with_prior(pack), words)


def _has_figure(region: str) -> bool:
    return region == SUBJECT or (region != BACKGROUND and has_alpha(region))


def _shows_lone_thing(shot: ShotFootage, reader: FootageReader) -> bool:
    """Return whether a shot shows something with a plain backdrop all around it, as the picture of a product does."""
    plain = find_backdrop(shot.picture(next(iter(shot.copies))))
    border = np.concatenate([plain[0], plain[-1], plain[:, 0], plain[:, -1]])
    return border.mean() > PLAIN_BORDER and bool(subjects_of(shot, reader.mattes))


def _is_close_up(shot: ShotFootage, reader: FootageReader) -> bool:
    seen = [shows_close_up(reader.mattes.parts(shot.picture(n))) for n in shot.glimpses(GLIMPSES)]
    return 2 * sum(seen) >= len(seen)


def _free_shares(
    reader: FootageReader, shot: ShotFootage, frame: int, kept: Sequence[MaskSpool]
) -> np.ndarray:
    """Return the share of a frame that each part fills, beside what is kept."""
    parts = reader.mattes.parts(shot.picture(frame)) > 0.5
    for matte in kept:
        inside = shot.stage(frame).inside(matte[shot.first + frame])
        parts &= shrink(inside, (parts.shape[2], parts.shape[1])) < 0.5
    return parts.mean((1, 2))


def _suited(
    track: SoundTrack,
    recipe: Recipe,
    look: Look | None,
    shares: dict[str, float],
    is_close_up: bool,
) -> str:
    """Name those of a shot's parts that suit an edit's text, or else its sound, given the share of each.

    A sound that no effect draws takes the :data:`SUBJECT` of a clip that has one, and little ground. The pipeline would hide
    a face, so it puts still things behind a close-up instead.
    """

    def first_seen(regions: Sequence[str], least: float = LEAST_CHOSEN) -> str | None:
        seen = (each for each in regions if sum(shares[part] for part in each.split(",")) >= least)
        return next(seen, None)

    if look is None:  # a ready material
        figures = first_seen(["person,animal", "vehicle"], LEAST_FIGURE)
        return figures or first_seen(["ground,water"]) or BACKGROUND
    heard = None if recipe.guidance.words else track.main_class
    spares_subject = recipe.window.is_pipeline and recipe.effect.has("any_sound")
    is_pattern = spares_subject and look.treatment == "still" and not is_sky(look)
    if not first_seen(["ground,water"], LITTLE_GROUND):
        if is_pattern and is_close_up:
            return BACKGROUND
        if not spares_subject and heard and heard.effect == SAMPLED and first_seen(FOREGROUND):
            return SUBJECT
    suited = takewhile(BACKGROUND.__ne__, look.parts)
    regions = ["ground,water" if part == "ground" else part for part in suited]
    # A pattern needs room to be recognised, and so do waves: a far strip of water would hardly show them.
    needs_room = is_pattern or (spares_subject and look.treatment == "water")
    return (needs_room and first_seen(regions, LITTLE_GROUND)) or first_seen(regions) or BACKGROUND
