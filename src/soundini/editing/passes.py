"""Plan and run the *pass* of one sound: all that the sound draws, samples and paints into the frames.

Its *cue sheet* holds the strength, the onsets and the position for every frame. A sound that shows a meadow and then a sea has a
*stem*, a pass of its own, for each. A *staging* says how such a surface is fitted into a shot. In the staging called *world*, it
replaces everything except the main subject.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import count
from typing import TYPE_CHECKING

import numpy as np

from soundini.base.resize import shrink, size_within
from soundini.config.recipe import Recipe
from soundini.config.section import Section
from soundini.editing.method import PassMethod, choose_method
from soundini.editing.overlay import (
    as_only_drawn,
    cue_flying,
    cue_overlay,
    draw_overlay,
    find_drawn,
    with_bubbles,
    with_flying,
)
from soundini.effects.registry import all_effects, find_effect
from soundini.errors import ConfigError, Option, needing_torch
from soundini.events import EditEvent
from soundini.kit.compose import covered_part
from soundini.kit.effect import Effect
from soundini.models.pack import Pack
from soundini.models.packs import with_prior
from soundini.rendering.compositing.compositor import composited
from soundini.rendering.compositing.stream import Frame, Stream
from soundini.rendering.cues.onsets import fades_along
from soundini.rendering.cues.sheet import Cues, write_cues
from soundini.rendering.cues.wind import with_wind
from soundini.rendering.drawing.draw import Drawing, region_size, velocities_of
from soundini.rendering.drawing.settings import effect_settings
from soundini.rendering.materials.painting import Painting
from soundini.rendering.materials.ready import plan_ready
from soundini.rendering.placement.placement import Placements
from soundini.rendering.placement.region import Region
from soundini.rendering.placement.staging import Staging
from soundini.rendering.placement.wading import find_waders, without_wading_feet
from soundini.sampling.windows.plan import within_shots
from soundini.sampling.windows.store import Progress
from soundini.scene.footage import Footage, Seen, attach_mattes, frame_midpoints
from soundini.scene.mattes import Mattes, MatteSource
from soundini.scene.subject import as_figures
from soundini.sound.hearing.looks import floods
from soundini.sound.hearing.triggers import Trigger
from soundini.sound.track.align import AlignedSound, PlacedSound
from soundini.sound.track.decided import Decided
from soundini.sound.track.hearing import Classes, SoundTrack, choose_classes, listen
from soundini.sound.track.names import described_kind
from soundini.sound.track.onsets import as_sampled
from soundini.sound.track.passages import times_of
from soundini.sound.track.showing import non_speech_weight, without_lingering
from soundini.sound.track.timeline import presence

if TYPE_CHECKING:
    from soundini.method.terms import UserTerm
    from soundini.sampling.pictures.scene_sampler import SceneSampler
    from soundini.sampling.windows.sampler import Sampler

MIN_SILENT_SECONDS = 0.5
"""Minimum silence at the end of an edit that triggers a warning about a short sound."""
_PARTS_SIDE = 160
"""Longer side, in pixels, of the segmentation map that is synthesised for a world."""
WINDOW_FRAMES = 8
"""Frames per nominal window of a pass that does not sample. Stored jobs depend on this value to number their windows."""


@dataclass(frozen=True, eq=False, kw_only=True)
class Pass:
    """Everything that one sound does to the frames.

    Args:
        painting: paints ready-made materials, or those that the sampler makes.
        overlay: the cue sheet of what is drawn over the sampled frames.
        unsampled: the effects that are drawn, although sampling was asked for.
        placements: where the edit goes in each shot that was read, even if the pass covers only a few frames.
        driver: the sound that sets the strength and the onsets, aligned with all frames that were read.
        is_driven: whether the driver is a separate recording from the sound in ``track``.
        replaces_material: whether the sound is drawn because the requested tiled material cannot show it.
        sparse_mattes: computes the mattes as if the frames were consecutive, for a quick preview that skips frames.
        others: the further stems of the sound, see :mod:`soundini.sound.track.stems`.
        number: which sound of its request it is, from 0.
        idle_seconds: how long the output lasts before and after the frames of the pass.
    """

    method: PassMethod
    recipe: Recipe
    placements: Placements
    track: SoundTrack
    cues: Cues
    region: Region
    drawing: Drawing | None
    sampler: Sampler | None
    painting: Painting | None = None
    overlay: Cues | None = None
    unsampled: tuple[str, ...] = ()
    driver: AlignedSound
    is_driven: bool = False
    replaces_material: bool = False
    sparse_mattes: MatteSource | None = None
    others: tuple[Pass, ...] = ()
    number: int = 0
    idle_seconds: tuple[float, float] = (0.0, 0.0)

    @property
    def stems(self) -> tuple[Pass, ...]:
        """The pass itself and its further stems. Each has its own region, windows and steps."""
        return self, *self.others

    @property
    def footage(self) -> Footage:
        return self.placements.footage

    @property
    def scene_sampler(self) -> SceneSampler | None:
        """The sampler, if it samples frames and not only textures."""
        if self.sampler is None:
            return None
        from soundini.sampling.pictures.scene_sampler import SceneSampler  # which imports torch

        return self.sampler if isinstance(self.sampler, SceneSampler) else None

    @cached_property
    def effects(self) -> list[Effect]:
        """The drawn effects or, for a sampled pass, the effects whose positions and onsets the sampler uses."""
        samplers = filter(None, (each.scene_sampler for each in self.stems))
        placement_effects = {
            effect.name: effect for each in samplers for effect in each.placement_effects
        }
        return [*(self.cues.effects or placement_effects).values()]

    @property
    def steps(self) -> int:
        """The number of network evaluations, each over the frames of a window."""
        return 0 if self.sampler is None else self.sampler.steps

    @property
    def is_ready_material(self) -> bool:
        return self.method == "painted"

    @property
    def covers_ground(self) -> bool:
        return any("ground" in effect.needs for effect in self.cues.effects.values())

    @property
    def label(self) -> str:
        """The name of the material or sound class that is shown, or ""."""
        if self.painting:
            return self.painting.name
        return self.scene_sampler.label if self.scene_sampler else ""

    @property
    def windows(self) -> int:
        # Stored jobs depend on this count: the windows of later passes are numbered after these.
        if self.replaces_material or (self.painting and not self.sampler):
            return len(list(within_shots(self.cues.shot_borders, self.recipe.window)))
        return len(self.sampler.plan) if self.sampler else -(-len(self.cues) // WINDOW_FRAMES)

    @property
    def edited_frames(self) -> int:
        """The number of frames with a mask and an audible sound."""
        masked = [box is not None for box in self.region.bounds]
        return int(np.count_nonzero(self.cues.strength[masked]))

    @property
    def has_place(self) -> bool:
        """Whether the pass shows an effect that ``effect.place`` can move."""
        is_sampled_at_site = self.scene_sampler and self.scene_sampler.placement_effects
        is_placed = self.drawing or is_sampled_at_site or self.others
        return bool(is_placed) and any(each.spot for each in self.effects)

    @property
    def has_region(self) -> bool:
        """Whether the user has given a region in every shot."""
        return all(each.is_given for each in self.placements.shots)

    @property
    def takes_added(self) -> bool:
        """Whether adding to the region can change anything. It cannot if the edit fills the whole frame already."""
        chooses = self.drawing and any(each.spot or covered_part(each) for each in self.effects)
        is_placed = self.has_place or any(each.mode != "surface" for each in self.stagings)
        return bool(chooses) or is_placed or self.placements.has_edge

    @cached_property
    def shows_water(self) -> bool:
        if self.painting:
            return floods(self.painting.look) and not self.painting.is_shaded
        is_drawn = self.drawing and any("water" in each.needs for each in self.effects)
        return bool(is_drawn or (self.scene_sampler and self.scene_sampler.shows_water))

    @cached_property
    def stagings(self) -> set[Staging]:
        """The stagings of the surfaces that the pass shows."""
        if self.painting:
            looks = [None if self.painting.is_shaded else self.painting.look] * len(self.cues)
        else:
            looks = self.scene_sampler.surfaces if self.scene_sampler else ()
        return {
            self.placements.of_frame(int(self.cues.frames[row])).staging(look)
            for row, look in enumerate(looks)
            if look and self.cues.strength[row]
        }

    @property
    def missing_parts(self) -> set[str]:
        """The scene classes (ground, sky) that a surface needs, but that some shot shows too little of."""
        return {x.part for x in self.stagings if x.part and x.mode not in ("surface", "place")}

    @property
    def follows_times(self) -> bool:
        """Whether the pass follows onsets or beats, which ``sound.times`` replaces."""
        return self.driver.follows_beat or any(each.has_hits for each in self.effects)

    @property
    def shows_onsets(self) -> bool:
        """Whether onsets are visible: in an effect, in sampled frames, or as ripples through the material on an object."""
        if self.painting is not None:
            return self.follows_times or self.painting.is_shaded
        return self.follows_times or bool(self.scene_sampler and self.scene_sampler.shows_onsets)

    @property
    def follows_plan(self) -> bool:
        """Whether what will be sampled can be announced beforehand, from the sound's classes or the text prompt."""
        is_named = self.track.table or (self.recipe.guidance.words and self.scene_sampler)
        return bool(self.recipe.samples_frames and is_named and not self.recipe.effect.name)

    @property
    def heard_until(self) -> float | None:
        """The time in seconds after which the edit is silent, or None if the sound lasts or repeats."""
        sound = self.track.sound
        if sound is None or self.recipe.sound.loop or self.recipe.sound.during:
            return None
        until = sound.audible_until
        return (
            self.idle_seconds[0] + until if sound.duration - until >= MIN_SILENT_SECONDS else None
        )

    @property
    def needs_mattes(self) -> np.ndarray:
        """Whether the pass reads the mattes of each frame."""
        is_masked = np.array([box is not None for box in self.region.bounds])
        is_drawn = self.overlay.strength > 0 if self.overlay else np.zeros_like(is_masked)
        if self.painting is not None:
            return self.painting.needs_mattes(self.cues, is_masked) | is_drawn
        if (sampler := self.scene_sampler) and (sampler.needs_mattes or self.region.is_sketch):
            is_world = np.array([bool(self._world_at(row)) for row in range(len(self.cues))])
            return (is_drawn | sampler.is_in_window) & ~(is_world & bool(self.region.cast))
        if self.method == "sampled":
            return is_drawn
        return (self.cues.strength > 0) & is_masked

    def frames(self, stream: Iterator[Seen | Frame | EditEvent]) -> Stream:
        """Attach this pass's masks to the frames of the source, or to the results of the previous pass."""
        rows = count()
        for item in stream:
            if isinstance(item, Seen):
                item = Frame(item.picture, np.empty(0), item.picture, item)
            yield self._add_mattes(item, next(rows)) if isinstance(item, Frame) else item

    def _add_mattes(self, frame: Frame, row: int) -> Frame:
        mask, kept = self.region.of_frame(row, frame.seen)
        stage, mattes = frame.seen.stage, frame.seen.mattes
        added = None if self.region.added is None else stage.inside(self.region.added[row])
        waders, overlay = [], None
        if kept is not None:
            number = int(self.cues.frames[row])
            divided = self.placements.of_frame(number).kept.of_frame(number, self.region.frame_size)
            kept, overlay = divided.in_scene, divided.overlay
            if mattes is not None and self.shows_water and not self._world_at(row):
                waders = find_waders(stage.inside(self._without_dry(divided.may_wade, number)))
                kept = stage.framed(without_wading_feet(stage.inside(kept), waders, mattes), kept)
            kept = kept if overlay is None else np.maximum(kept, overlay.is_solid)
        if kept is not None and self._world_at(row):  # kept objects are treated as subject
            kept = None if overlay is None else overlay.is_solid.astype(np.float32)
        added = added if added is not None and self.takes_added and added.any() else None
        frame = replace(frame.passed_on(mask), front=kept, waders=waders, overlay=overlay)
        return replace(frame, added=added, seen=self._as_shown(frame.seen, row))

    def _world_at(self, row: int) -> Staging | None:
        """Return the staging of a frame if it is a world, and otherwise None."""
        if not ((sampler := self.scene_sampler) and sampler.dynamics.held[row]):
            return None
        return staging if (staging := sampler.staging_of(row)).is_world else None

    def _as_shown(self, seen: Seen, row: int) -> Seen:
        """In a world, reduce a frame's mattes to the subject and the kept objects. Later passes read these mattes too."""
        if not (world := self._world_at(row)) or not (seen.mattes or self.region.cast):
            return seen
        number = int(self.cues.frames[row])
        figures = self.region.cast_in(number - self.footage.frames.start, seen)
        placement = self.placements.of_frame(number)
        if self.region.kept is not None:
            kept = placement.kept.of_frame(number, self.region.frame_size).in_scene
            figures += as_figures(seen.stage.inside(kept))
        horizon = placement.vantage(world).horizons[placement.frames.index(number)]
        size = size_within(seen.stage.inside(seen.picture).shape, _PARTS_SIDE)
        return replace(seen, mattes=Mattes.of_empty_land(figures, horizon, size))

    def _without_dry(self, alpha: np.ndarray, number: int) -> np.ndarray:
        """Remove from an alpha the kept objects that water must not cover at all, not even at their feet."""
        row = number - self.footage.frames.start
        for each in self.region.each_kept:
            if each.is_whole:
                alpha = alpha * (shrink(each.alpha[row], alpha.shape[::-1]) == 0)
        return alpha

    def run(self, stream: Stream, progress: Progress, first_window: int) -> Stream:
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

        # Without ``sampling.aids``, the sampled frames are not matched to the footage.
        is_filmed = self.painting is not None or self.recipe.sampling.aids
        return composited(frames, edit, self.cues, self.recipe, is_filmed=is_filmed)

    def run_overlay(self, stream: Stream) -> Stream:
        assert self.overlay
        return draw_overlay(self.frames(stream), self.overlay, self.placements, self.unsampled)

    def seen(self, images: Iterable[np.ndarray], is_wanted: np.ndarray) -> Iterator[Seen]:
        """Analyse the source frames, and compute mattes for those where ``is_wanted`` is true."""
        frame_infos = [
            replace(each, edge=self.footage.edge_at(each.number))
            for each in self.cues.frame_infos(is_wanted.tolist())
        ]
        if self.sparse_mattes:
            frame_infos = [
                replace(each, number=n) for n, each in enumerate(frame_infos, frame_infos[0].number)
            ]
        return attach_mattes(self.sparse_mattes or self.footage.mattes, images, frame_infos)

    def cued(self, cues: Cues) -> Pass:
        """Return the same pass with another cue sheet for its frames."""
        drawing = self.drawing and replace(self.drawing, settings=_settings(cues, self.recipe))
        sampler = self.sampler and replace(self.sampler, cues=cues)
        return replace(self, cues=cues, drawing=drawing, sampler=sampler)

    def with_ready_material(self) -> Pass:
        """Return the same pass with the ready-made material that its text names, instead of a sampled material."""
        painting = plan_ready(self.recipe, self.track, self.cues, self.driver, self.placements)
        return replace(
            self, method="painted", sampler=None, painting=painting, overlay=None, unsampled=()
        )

    def planned(self, recipe: Recipe) -> Pass:
        """Return the same pass with its windows replanned for another recipe."""
        sampler = self.sampler and self.sampler.planned(recipe, self.region.bounds)
        others = tuple(each.planned(recipe) for each in self.others)
        return replace(self, recipe=recipe, sampler=sampler, others=others)

    def select(self, frames: list[int], *, neighbours: bool = True) -> Pass:
        """Return the pass over some of the frames, with the same sound and effect at each.

        Args:
            frames: ascending indices into the pass's frames.
            neighbours: whether the frames are consecutive and share windows. Otherwise each is sampled by itself.
        """
        cues = self.cues[frames]
        span = cues.edges[[0, -1]] - self.cues.times[0]
        region = self.region.select(frames)
        sampler = self.sampler.select(frames) if self.sampler and any(region.bounds) else None
        selected = replace(
            self,
            track=self.track.select(frames, tuple(span.tolist())),
            cues=cues,
            region=region,
            sampler=sampler,
            overlay=self.overlay and self.overlay[frames],
            painting=self.painting and self.painting.select(frames, neighbours=neighbours),
            others=tuple(each.select(frames, neighbours=neighbours) for each in self.others),
        )
        return selected.planned(self.recipe) if neighbours else selected


def plan_pass(
    pack: Pack,
    recipe: Recipe,
    footage: Footage,
    region: Region,
    track: SoundTrack,
    driver: PlacedSound | None = None,
    terms: tuple[UserTerm, ...] = (),
) -> Pass:
    """Build the cue sheet of a sound, and plan what is drawn and sampled.

    Args:
        pack: the models. If they were loaded without a diffusion prior, nothing is sampled.
        driver: a separate sound that sets the strength and the onsets, instead of the sound in ``track``.
        terms: guidance terms in addition to the recipe's.

    Raises:
        SoundiniError: the driver is silent, or the models cannot do what the recipe asks for.
    """
    placements = Placements(footage, recipe, region)
    _ = placements.has_edge  # cache it now: the warnings may read it after the masks are closed
    if not track.is_final:
        # If the sound chose the region, the plan is already announced, so the region must not change the class.
        follows_sound = region.chosen and (track.aligned.borders or recipe.samples_frames)
        if track.table and not follows_sound and (zone := placements.first.zone):
            track = choose_classes(track, recipe.sound.heard_as or track.described, zone)
        track = with_wind(track, footage, recipe)
    driving = track.aligned if driver is None else driver.along(*frame_midpoints(footage.times))
    method = choose_method(pack, recipe, track, has_terms=bool(terms), is_object=region.is_object)
    unsampled = ()
    if method == "sampled" and not terms and (only_drawn := as_only_drawn(track, recipe)):
        method, track, unsampled = "drawn", only_drawn, find_drawn(track, recipe).names
    is_drawn = method == "drawn"
    classes, is_heard = track.chosen_effects, _passage_weights(track)
    if not is_drawn:  # no effect is shown
        classes = Classes((), classes.shares[:, :0])
        if track.table and pack.is_described and not recipe.guidance.words:
            is_heard = is_heard * non_speech_weight(track)
            driving = without_lingering(driving, track)

    def write(striking: Sequence[Trigger] = ()) -> Cues:
        cued = as_sampled(recipe) if method == "sampled" and not pack.samples_materials else recipe
        cues = write_cues(placements, classes, driving, cued, striking)
        return replace(cues, strength=cues.strength * is_heard)

    sampler = drawing = painting = None
    if method not in ("drawn", "painted"):
        from soundini.sampling.choice import plan_sampling

        sampler, painting = plan_sampling(
            with_prior(pack), recipe, track, write, placements, driver=driving, terms=terms
        )
    cues = sampler.cues if sampler else write()
    if method == "painted":
        painting = plan_ready(recipe, track, cues, driving, placements)
    if is_drawn:
        size = region_size(region.bounds, region.frame_size, recipe.region)
        settings = _settings(cues, recipe)
        shown = fades_along(driving, cues.times, list(cues.effects.values()), recipe)
        fades = {int(cues.frames[row]): float(shown[row]) for row in np.flatnonzero(shown < 1)}
        speeds = velocities_of(region.bounds, region.frame_size, cues) if region.is_object else {}
        drawing = Drawing(recipe, settings, region.frame_size, size, speeds, fades, placements)
    pass_ = Pass(
        unsampled=unsampled,
        method=method,
        recipe=recipe,
        placements=placements,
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
    return _with_overlay(pass_)


def _with_overlay(pass_: Pass) -> Pass:
    """Add the effects that are drawn over a sampled pass. No rain falls on a tracked object."""
    is_needed = (
        pass_.scene_sampler.needs_overlay
        if pass_.scene_sampler
        else pass_.sampler and pass_.painting
    )
    if not is_needed:
        return pass_
    drawn = fully_drawn = find_drawn(pass_.track, pass_.recipe)
    if sampler := pass_.scene_sampler:
        fully_drawn = with_bubbles(drawn, sampler.entry_kinds)
        is_world = [sampler.staging_of(row).is_world for row in range(len(pass_.cues))]
        drawn = with_flying(fully_drawn, sampler.dynamics, sampler.entry_kinds, is_world)
    if not (pass_.cues.strength @ drawn.shares).any() or (
        pass_.region.is_object and drawn.names == ("rain",)
    ):
        return pass_
    overlay = cue_overlay(drawn, pass_.placements, pass_.driver, pass_.cues.strength)
    if sampler:
        flying = drawn.names[len(fully_drawn.names) :]
        overlay = cue_flying(overlay, flying, sampler.dynamics, sampler.amount * sampler.arrived**2)
    return replace(pass_, overlay=overlay, unsampled=fully_drawn.names)


def _asks_for_material(pack: Pack, recipe: Recipe) -> bool:
    return pack.samples_materials and recipe.method != "drawn" and not recipe.effect.name


def track_of(
    pack: Pack,
    recipe: Recipe,
    sound: AlignedSound,
    decided: Decided | None = None,
    heard: SoundTrack | None = None,
) -> SoundTrack:
    """Classify a sound. The recipe's effect, ``heard_as`` and text prompt override the classifier, in this order.

    Args:
        decided: the classification that a resumed job has stored. It is used instead of the classifier.
        heard: a classification from earlier in this run. It is reused if it belongs to the same aligned sound.
    """
    if recipe.effect.name:
        name = find_effect(recipe.effect.name).name
        track = listen(replace(sound, shows_onsets=find_effect(name).has_hits), None)
        named = Classes((name,), np.ones((len(sound.times), 1), np.float32))
        return replace(track, chosen_effects=named, is_labelled=True)
    if sound.sound is None:
        if recipe.guidance.words and pack.is_described:  # the prompt replaces the sound
            return listen(sound, None)
        raise ConfigError("name a sound, or an effect with {option}", option=Option("effect.name"))
    if decided:
        track = decided.along(sound)
    elif heard and heard.aligned is sound:
        track = heard
    else:
        track = _listen_with(pack, recipe, sound)
    return replace(track, strength=track.strength * _passage_weights(track))


def _listen_with(pack: Pack, recipe: Recipe, sound: AlignedSound) -> SoundTrack:
    listener = pack.listener
    known = all_effects().keys() & (listener.effects if listener else ())
    heard_as = recipe.sound.heard_as
    described = ""
    if recipe.guidance.words and known and not heard_as and not pack.reads_texts:
        with needing_torch():
            from soundini.models.packs.pack import clip_file, load_clip

        described = described_kind(recipe.guidance.words, load_clip(clip_file()).embed_text)
    track = listen(sound, listener, heard_as or described)
    return replace(track, described=described)


def _passage_weights(track: SoundTrack) -> np.ndarray:
    """Return a per-frame weight, 0 to 1, that selects the passages that ``sound.passages`` assigns to this pass."""
    if track.aligned.config.passages == "all":
        return np.ones_like(track.strength)
    return presence(times_of(track, lambda each: each.is_sampled), track.aligned.times)


def _settings(cues: Cues, recipe: Recipe) -> dict[str, Section]:
    return effect_settings(cues.effects.values(), recipe.effect.settings)
