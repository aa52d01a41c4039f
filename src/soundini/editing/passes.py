"""The pass of one sound over the frames: its cue sheet, and what it draws, samples and paints."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import count, islice
from typing import TYPE_CHECKING, cast

import numpy as np

from soundini.base.boxes import Box
from soundini.base.resize import shrink
from soundini.config.recipe import Recipe
from soundini.config.section import Section
from soundini.cues.hits import fades_along
from soundini.cues.layouts import spot_finder
from soundini.cues.sheet import Cues, Indexed, Picked, write_cues
from soundini.cues.strikes import has_hits
from soundini.cues.wind import with_wind
from soundini.drawing.compositor import composited
from soundini.drawing.draw import Drawing, only_leaves_out, region_size, velocities_of
from soundini.drawing.settings import effect_settings
from soundini.drawing.stream import Frame, Stream
from soundini.editing.method import PassMethod, choose_method
from soundini.effects.registry import all_effects, find_effect
from soundini.errors import ConfigError, Option
from soundini.events import EditEvent
from soundini.hearing.listener import NO_EFFECT
from soundini.masks.parts import BACKGROUND
from soundini.masks.spool import MaskSpool
from soundini.materials.painting import PaintedRegion, Painting
from soundini.materials.ready import plan_ready
from soundini.models.pack import Pack
from soundini.paper.packs import with_prior
from soundini.paper.sampling.plan import within_shots
from soundini.paper.sampling.store import Progress
from soundini.scene.footage import Footage, Seen, moments_of, seen_along
from soundini.scene.parts import PARTS
from soundini.soundtrack.align import AlignedSound, PlacedSound
from soundini.soundtrack.hearing import Classes, SoundTrack, listen
from soundini.soundtrack.names import described_kind
from soundini.soundtrack.passages import times_of
from soundini.soundtrack.timeline import presence

if TYPE_CHECKING:
    from soundini.paper.packs.pack import Encoders
    from soundini.paper.sampling.sampler import Sampler
    from soundini.paper.sampling.window import OwnTerm

SHORTER_BY = 0.5
"""Seconds by which a sound must be too short for a warning."""
DRAWN_WINDOW = 8
"""Frames of a pass without sampling that count as one window. The windows of stored jobs are numbered so."""
ZONES = (("sky",), ("ground", "water"))
"""Parts of the scene in which some sounds cannot be."""
GLIMPSES = 3
"""Frames in which the parser looks at a region."""
MOSTLY = 0.75
"""Fraction of a region that must lie in one of them for it to have a say."""


@dataclass(frozen=True, eq=False)
class Region:
    """Where a sound acts.

    Args:
        masks: feathered, one for each frame, ``float32 [H, W]`` in [0, 1].
        bounds: what each covers, None where it is empty.
        frame_size: their height and width.
        chosen: the parts of the scene that were chosen for the sound, if the user named no region.
        is_object: whether the masks are the matte of one thing.
        named: the parts of the scene that the masks show, as the user wrote them.
        kept: the alpha of what stays in front in each frame, if anything does.
        added: the matte of what was added to the region, if anything was. The masks include it.
    """

    masks: Indexed[np.ndarray]
    bounds: Sequence[Box | None]
    frame_size: tuple[int, int]
    chosen: str = ""
    is_object: bool = False
    named: str = ""
    kept: Indexed[np.ndarray] | None = None
    added: Indexed[np.ndarray] | None = None

    @property
    def spools(self) -> list[MaskSpool]:
        mattes = self.masks, self.kept, self.added
        return [each for each in mattes if isinstance(each, MaskSpool)]

    def picked(self, frames: list[int]) -> Region:
        kept = None if self.kept is None else Picked(self.kept, frames)
        added = None if self.added is None else Picked(self.added, frames)
        bounds = [self.bounds[row] for row in frames]
        return replace(
            self, masks=Picked(self.masks, frames), bounds=bounds, kept=kept, added=added
        )

    def of_frame(self, row: int) -> tuple[np.ndarray, np.ndarray | None]:
        """Return the mask of a frame, and what is kept in it."""
        height, width = self.frame_size
        kept = None if self.kept is None else shrink(self.kept[row], (width, height))
        return self.masks[row], kept


@dataclass(frozen=True, eq=False, kw_only=True)
class Pass:
    """Everything that one sound does to the frames.

    Args:
        painting: with ready materials, or with those that the sampler makes.
        footage: all that was read, even if the pass is over a few of its frames.
        driver: the sound that sets its strength and its hits, along all frames that were read.
        is_driven: whether that is another sound.
        replaces_material: whether a material was asked for, and the sound is drawn because none can show it.
    """

    method: PassMethod
    recipe: Recipe
    footage: Footage
    track: SoundTrack
    cues: Cues
    region: Region
    drawing: Drawing | None
    sampler: Sampler | None
    painting: Painting | None = None
    driver: AlignedSound
    is_driven: bool = False
    replaces_material: bool = False

    @property
    def steps(self) -> int:
        """Network evaluations, each over the frames of a window."""
        return 0 if self.sampler is None else self.sampler.steps

    @property
    def is_ready_material(self) -> bool:
        return self.method == "painted"

    @property
    def covers_ground(self) -> bool:
        return any("ground" in effect.needs for effect in self.cues.effects.values())

    @property
    def look(self) -> str:
        """The material or the kind of sound that is shown, if that has a name."""
        return self.painting.name if self.painting else self.sampler.look if self.sampler else ""

    @property
    def windows(self) -> int:
        # Stored jobs number the windows of later passes after these.
        if self.replaces_material or (self.painting and not self.sampler):
            return len(list(within_shots(self.cues.shot_borders, self.recipe.window)))
        return len(self.sampler.windows) if self.sampler else -(-len(self.cues) // DRAWN_WINDOW)

    @property
    def edited_frames(self) -> int:
        """Frames with a mask and an audible sound."""
        masked = [box is not None for box in self.region.bounds]
        return int(np.count_nonzero(self.cues.strength[masked]))

    @property
    def has_place(self) -> bool:
        """Whether an effect is drawn that can be put at a place."""
        return self.drawing is not None and any(each.spot for each in self.cues.effects.values())

    @property
    def has_region(self) -> bool:
        """Whether effects are drawn for a part of the picture, which then is their place."""
        is_cut_out = self.drawing is not None and self.drawing.is_cut_out
        return not is_cut_out and float(self.region.masks[0].min()) < 1

    @property
    def follows_times(self) -> bool:
        """Whether it follows hits or beats, which ``sound.times`` replaces."""
        return self.driver.follows_beat or any(map(has_hits, self.cues.effects.values()))

    @property
    def shows_hits(self) -> bool:
        """Whether hits show in it: as those of an effect, as keyframes, or as ripples through a material on a thing."""
        if self.painting is not None:
            return self.follows_times or self.painting.is_shaded
        return self.follows_times or (self.sampler is not None and self.sampler.shows_hits)

    @property
    def heard_until(self) -> float | None:
        """The second after which the part is silent; None if the sound lasts or repeats."""
        sound = self.track.sound
        if sound is None or self.recipe.sound.loop or self.recipe.sound.during:
            return None
        until = sound.audible_until
        return until if sound.duration - until >= SHORTER_BY else None

    @property
    def needs_mattes(self) -> np.ndarray:
        """Whether it reads the mattes of each frame."""
        is_masked = np.array([box is not None for box in self.region.bounds])
        if self.painting is not None:
            return self.painting.needs_mattes(self.cues, is_masked)
        are_read = bool(self.sampler and self.sampler.needs_mattes)
        if are_read or self.method == "sampled":
            return np.full(len(self.cues), are_read)
        return (self.cues.strength > 0) & is_masked

    def frames(self, stream: Iterator[Seen | Frame | EditEvent]) -> Stream:
        """Give its masks to the frames of the source, or to the results of the pass before."""
        masks = map(self.region.of_frame, count())
        for item in stream:
            if isinstance(item, Seen):
                mask, kept = next(masks)
                yield Frame(item.picture, mask, item.picture, item, front=kept)
            elif isinstance(item, Frame):
                yield item.passed_on(*next(masks))
            else:
                yield item

    def run(
        self, stream: Iterator[Seen | Frame | EditEvent], progress: Progress, first_window: int
    ) -> Stream:
        frames = self.frames(stream)
        spent = None if self.sampler else progress.spend
        if self.drawing is not None:
            frames = self.drawing.run(frames, self.cues, spent)
        if not (self.sampler or self.painting):
            return frames

        def edit(frames: Stream) -> Stream:
            if self.sampler is not None:
                frames = self.sampler.run(frames, progress, first_window)
            return self.painting.run(frames, self.cues, spent) if self.painting else frames

        # The published method and its baselines are measured as they are sampled.
        is_filmed = self.painting is not None or self.recipe.window.chained
        return composited(frames, edit, self.cues, self.recipe, is_filmed=is_filmed)

    def seen(self, pictures: Iterable[np.ndarray], is_wanted: np.ndarray) -> Iterator[Seen]:
        """Look at the source of its frames, and find the mattes of those that are wanted."""
        return seen_along(self.footage.mattes, pictures, self.cues.slates(is_wanted.tolist()))

    def cued(self, cues: Cues) -> Pass:
        """Return the same pass by another cue sheet of its frames."""
        drawing = self.drawing and replace(self.drawing, settings=_settings(cues, self.recipe))
        sampler = self.sampler and replace(self.sampler, cues=cues)
        return replace(self, cues=cues, drawing=drawing, sampler=sampler)

    def with_ready_material(self) -> Pass:
        """Return the same pass with the ready material that its text names, in place of one that it would sample."""
        place = _place_of(self.region, self.footage, self.recipe)
        painting = plan_ready(self.recipe, self.track, self.cues, self.driver, place)
        return replace(self, method="painted", sampler=None, painting=painting)

    def planned(self, recipe: Recipe) -> Pass:
        """Return the same pass with its windows planned by other settings."""
        sampler = self.sampler and self.sampler.planned(recipe, self.region.bounds)
        return replace(self, recipe=recipe, sampler=sampler)

    def picked(self, frames: list[int], *, neighbours: bool = True) -> Pass:
        """Return the pass over some of the frames, with the same sound and effect at each.

        Args:
            frames: counted from the first, rising.
            neighbours: whether they follow each other and share windows. Otherwise each is sampled by itself.
        """
        cues = self.cues[frames]
        span = np.array([cues.times[0], cues.times[-1] + cues.durations[-1]]) - self.cues.times[0]
        region = self.region.picked(frames)
        sampler = self.sampler.picked(frames) if self.sampler and any(region.bounds) else None
        few = replace(
            self,
            track=self.track.picked(frames, tuple(span.tolist())),
            cues=cues,
            region=region,
            sampler=sampler,
            painting=self.painting and self.painting.picked(frames, neighbours=neighbours),
        )
        return few.planned(self.recipe) if neighbours else few


def plan_pass(
    pack: Pack,
    recipe: Recipe,
    footage: Footage,
    region: Region,
    sound: PlacedSound,
    driver: PlacedSound | None = None,
    terms: tuple[OwnTerm, ...] = (),
) -> Pass:
    """Listen to a sound, write its cue sheet, and plan what is drawn and sampled.

    Args:
        pack: without its prior, nothing is sampled.
        driver: a sound that says when the effect is strong and strikes, in place of ``sound``.
        terms: guidance terms in addition to the recipe's.

    Raises:
        SoundiniError: the sound is silent, or the models cannot do what the recipe asks for.
    """
    moments = moments_of(footage.times)
    parts = () if recipe.effect.name else _zone_of(region, footage)
    track = with_wind(track_of(pack, recipe, sound.along(*moments), parts), footage, recipe)
    driving = track.aligned if driver is None else driver.along(*moments)
    method = choose_method(pack, recipe, track, has_terms=bool(terms), is_object=region.is_object)
    is_drawn = method in ("drawn", "refined")
    if not is_drawn and (pack.reads_texts or recipe.window.chained):  # no effect is shown
        nothing = Classes((), track.meant.shares[:, :0])
        cues = write_cues(footage, nothing, driving, recipe)
        if track.table and pack.is_described and not recipe.guidance.words:
            cues = replace(cues, strength=cues.strength * _beside_speech(track))
    else:
        cues = write_cues(footage, track.meant, driving, recipe)
    cues = replace(cues, strength=cues.strength * _followed(track))
    sampler = drawing = painting = None
    place = _place_of(region, footage, recipe)
    if method == "painted":
        painting = plan_ready(recipe, track, cues, driving, place)
    elif method != "drawn":
        from soundini.paper.sampling.choice import plan_sampling

        sampler, painting = plan_sampling(
            with_prior(pack),
            recipe,
            track,
            cues,
            region.bounds,
            region.frame_size,
            place=place,
            driver=driving,
            terms=terms,
        )
    if is_drawn:
        size = region_size(region.bounds, region.frame_size, recipe.region)
        is_cut_out = only_leaves_out(region.masks[0], recipe.region)
        settings = _settings(cues, recipe)
        shown = fades_along(driving, cues.times, list(cues.effects.values()), recipe)
        fades = {int(cues.frames[row]): float(shown[row]) for row in np.flatnonzero(shown < 1)}
        drawing = Drawing(
            recipe, settings, region.frame_size, size, is_cut_out, region.is_object, fades=fades
        )
        if region.is_object:
            drawing = replace(
                drawing, velocities=velocities_of(region.bounds, region.frame_size, cues)
            )
    return Pass(
        method=method,
        recipe=recipe,
        footage=footage,
        track=replace(track, strength=cues.strength),
        cues=cues,
        region=region,
        drawing=drawing,
        sampler=sampler,
        painting=painting,
        driver=driving,
        is_driven=driver is not None,
        replaces_material=method == "drawn" and _asks_for_material(pack, recipe),
    )


def _asks_for_material(pack: Pack, recipe: Recipe) -> bool:
    return pack.samples_materials and recipe.method != "drawn" and not recipe.effect.name


def _place_of(region: Region, footage: Footage, recipe: Recipe) -> PaintedRegion:
    spills = bool(region.chosen) or region.is_object or recipe.region.spread
    return PaintedRegion(
        region.is_object,
        spills,
        lambda shot: islice(_glimpses(region, footage, shot), GLIMPSES),
        spot=spot_finder(footage) if region.chosen and not region.is_object else None,
        names_figures=bool(region.named) and BACKGROUND not in region.named.lower(),
        is_inverted=recipe.region.invert,
    )


def _glimpses(
    region: Region, footage: Footage, only: int | None = None
) -> Iterator[tuple[np.ndarray, np.ndarray]]:
    """Yield the parts and the mask between the bars of some frames, the earliest first. They may be of only one shot."""
    shots = footage.camera.shots
    for shot in shots if only is None else shots[only : only + 1]:
        for frame in sorted(shot.copies):
            if region.bounds[shot.first + frame] is not None:
                mask = shot.stage(frame).inside(region.masks[shot.first + frame])
                yield footage.mattes.parts(shot.picture(frame)), mask


def _zone_of(region: Region, footage: Footage) -> tuple[str, ...]:
    """Return the one of :data:`ZONES` in which a region lies. A thing can be made of anything, and so can the whole picture."""
    if region.named:  # the parser can see something else in a small copy of the frame
        words = set(re.findall("[a-z]+", region.named.lower())) - {"and"}
        return next((zone for zone in ZONES if words <= set(zone)), ())
    if region.is_object or region.masks[0].min() > 0:
        return ()
    if (glimpse := next(_glimpses(region, footage), None)) is None:
        return ()
    parts, mask = glimpse
    mask = shrink(mask, (parts.shape[2], parts.shape[1]))
    areas = (parts * mask).sum((1, 2))
    least = MOSTLY * mask.sum()
    return next((zone for zone in ZONES if areas[np.isin(PARTS, zone)].sum() > least), ())


def track_of(
    pack: Pack, recipe: Recipe, sound: AlignedSound, parts: Sequence[str] = ()
) -> SoundTrack:
    """Listen to a sound. The effect, the kind of sound or the text of the recipe count before what is heard, in this order.

    Args:
        parts: see :func:`soundini.soundtrack.hearing.listen`.
    """
    if recipe.effect.name:
        name = find_effect(recipe.effect.name).name
        track = listen(sound, None)
        meant = Classes((name,), np.ones((len(sound.times), 1), np.float32))
        return replace(track, meant=meant, is_said=True)
    if sound.sound is None:
        if recipe.guidance.words and pack.is_described:  # words replace what is heard
            return listen(sound, None)
        raise ConfigError("name a sound, or an effect with {option}", option=Option("effect.name"))
    listener = pack.listener
    known = all_effects().keys() & (listener.effects if listener else ())
    said = recipe.sound.heard_as
    described = ""
    if recipe.guidance.words and known and not said and not pack.reads_texts:
        described = described_kind(
            recipe.guidance.words, cast("Encoders", pack).text_space.embed_text
        )
    track = replace(listen(sound, listener, said or described, parts), described=described)
    return replace(track, strength=track.strength * _followed(track))


def _followed(track: SoundTrack) -> np.ndarray:
    """Return how far each frame is in a passage that ``sound.passages`` leaves to a pass."""
    if track.aligned.config.passages == "all":
        return np.ones_like(track.strength)
    return presence(times_of(track, lambda each: each.is_sampled), track.aligned.times)


def _beside_speech(track: SoundTrack) -> np.ndarray:
    """Return 0 for each frame of speech or silence, and 1 for other sounds. These begin at once, and fade at their end."""
    return presence(times_of(track, lambda each: each.effect != NO_EFFECT), track.aligned.times, 0)


def _settings(cues: Cues, recipe: Recipe) -> dict[str, Section]:
    return effect_settings(cues.effects.values(), recipe.effect.settings)
