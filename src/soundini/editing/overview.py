"""Summarise the *part* (the edited range) of a video from its packets and sounds, without decoding all of its frames.

Previews and dry runs use this to choose the excerpts that they read, and the command uses it to announce the wait and the plan.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from itertools import compress, islice

import numpy as np

from soundini.base.pace import slowness
from soundini.base.threads import thread_count
from soundini.config.pointing import parse_place
from soundini.config.recipe import Recipe
from soundini.editing.edited_frames import find_edited
from soundini.editing.inputs import Reading, check_names, clip_of
from soundini.editing.passes import Pass, track_of
from soundini.editing.plan import PlannedPassage, predict_plan
from soundini.editing.reach import Reach, joined, load_reaches
from soundini.editing.regions import looks_of, suited_regions
from soundini.editing.request.edit import EditRequest, is_sampled
from soundini.editing.request.mattes import with_mattes
from soundini.editing.request.part import QUICK_FRAMES, is_quick_to_read, part_bounds
from soundini.editing.request.paths import keyed_path
from soundini.editing.request.unread import reset_unused_settings
from soundini.editing.sounds import LoadedSound
from soundini.editing.source import open_source
from soundini.editing.stems import prepare_for_stems
from soundini.models.pack import Pack
from soundini.models.store import SMALL_PACK
from soundini.sampling.windows.plan import stride_at
from soundini.scene.fine_mattes import FineMattes
from soundini.scene.footage import Footage, footage_reader, frame_midpoints, no_frame
from soundini.sound.hearing.looks import blazes
from soundini.sound.track.align import AlignedSound
from soundini.sound.track.hearing import SoundTrack, choose_classes
from soundini.sound.track.onsets import as_sampled, minimum_strength, scaled_strength

LEAD_SECONDS = 3.0
"""Seconds to read before a previewed frame, because effects that began earlier may still be moving or fading."""
TAIL_SECONDS = 0.5
"""Seconds to read after a previewed frame."""
EXCERPT_FRAMES = 97
"""Minimum length of the excerpt that a dry run reads from a long part."""

CODING_SECONDS = 0.017
"""CPU time per megapixel to decode and encode video, on the reference machine of :func:`slowness`."""
_METHOD_SECONDS = 50.0, 2.2, 0.67
"""CPU time of a sampled edit with default settings: fixed overhead, per sampled frame, and per edited megapixel."""


@dataclass(frozen=True, eq=False)
class Overview:
    """The frames of an edited part, according to the timestamps of the video's packets. No frame is decoded.

    Args:
        edges: start of each frame in seconds of the video, followed by the end of the last frame.
        pixels: the number of pixels in one frame.
        is_whole: whether these are all frames of ``part``, and not only those from the edit's first :class:`Reach` to its last.
        is_quick: whether all frames can be read in a few seconds.
    """

    request: EditRequest
    part: range
    frames: range
    edges: np.ndarray
    pixels: int
    is_quick: bool
    is_whole: bool

    @classmethod
    def of(cls, request: EditRequest, *, is_whole: bool = True) -> Overview:
        with open_source(request) as reader:
            info = reader.info
            reach = Reach.whole(request, reader) if is_whole else joined(Reach.of(request, reader))
        times = reach.edges[:-1]
        edges = np.array([*times, times[-1] + 1 / info.frame_rate], float)
        is_quick = info.is_photograph or is_quick_to_read(len(times), info.width, info.height)
        return cls(
            request, reach.part, reach.frames, edges, info.width * info.height, is_quick, is_whole
        )

    @staticmethod
    def guess_seconds(request: EditRequest, loaded: Sequence[LoadedSound] = ()) -> float:
        """Guess the time of the paper's method on the CPU, before any frame is decoded or a model is loaded.

        Return 0 for other methods, and for models other than ``paper-small``, whose speed is known only after timing a step.
        """
        is_method = [way == "paper" for way in request.ways]
        is_estimable = all(recipe.method in ("soundini", "drawn") for recipe in request.recipes)
        if request.models != SMALL_PACK or request.prior or not (any(is_method) and is_estimable):
            return 0.0
        overview, default = Overview.of(request, is_whole=False), Recipe()
        rate = len(overview.frames) / float(overview.edges[-1] - overview.edges[0])
        work, per_frame, per_megapixel = _METHOD_SECONDS
        megapixels = overview.pixels / 1e6
        work += len(overview.part) * CODING_SECONDS * megapixels
        for recipe, strength in compress(
            zip(request.recipes, overview.strengths(loaded), strict=True), is_method
        ):
            effort = recipe.sampling.steps / default.sampling.steps
            effort *= (recipe.region.size / default.region.size) ** 2
            each = per_frame * effort / stride_at(recipe.window, rate) + per_megapixel * megapixels
            work += np.count_nonzero(strength) * each
        return slowness() * float(work) / thread_count()

    @staticmethod
    def check(request: EditRequest) -> None:
        """Validate the video, the regions and the names of effects and sound classes, before any model is loaded."""
        with open_source(request) as reader:
            first, _ = part_bounds(reader, request.start, request.end)
            if next(islice(reader.times(), first, None), None) is None:
                raise no_frame(request.video, request.start)
            # Unused settings cannot be reported yet, because the editing method is not chosen.
            check_names(reset_unused_settings(request, ()), clip_of(request, reader, Reading()))

    def load(self) -> list[LoadedSound]:
        """Load the sounds exactly as the edit of these frames would, so that the edit can reuse them."""
        request = self.request
        with open_source(request) as reader:
            return load_reaches(request, reader, Reach.of(request, reader, is_whole=self.is_whole))

    def aligned(self, sound: LoadedSound) -> tuple[AlignedSound, AlignedSound]:
        """Align a sound, and the sound that drives its strength, with the frames for which they were loaded."""
        edges = self.edges[self.frames.index(sound.frames.start) :][: len(sound.frames) + 1]
        heard = sound.along(edges)
        return heard, sound.driver.along(*frame_midpoints(edges)) if sound.driver else heard

    def regions(self, pack: Pack) -> tuple[str, ...]:
        """Return the automatic region of the first sound in each frame. This decodes the frames."""
        request = self.request
        with open_source(request) as reader:
            bounds = part_bounds(reader, request.start, request.end)
            source = footage_reader(reader.info, *bounds, request.models)
        return suited_regions(pack, request.recipe, self._hear(pack), source).by_frame

    def plan(
        self, pack: Pack, footage: Footage | None, zone: Sequence[str] = ()
    ) -> list[PlannedPassage]:
        """Return what the paper's method will paint in each passage of the first sound, and where.

        Args:
            pack: the embedded models suffice, unless there is a text prompt.
            footage: the analysis of the part. Without it, each effect gets its typical placement.
            zone: the scene classes, such as sky, under the user's region. They break near ties between sound classes.
        """
        request, recipe, reader = with_mattes(self.request, []), self.request.recipe, None
        sound, driver = self.aligned(self.load()[0])
        track = prepare_for_stems(track_of(pack, recipe, sound), recipe)
        driver = driver if request.driven_by else track.aligned
        if zone and track.table:
            track = choose_classes(track, recipe.sound.heard_as, zone)
        if footage is not None:
            footage = footage.only_where(find_edited(request, pack, track, driver))
            if request.recipe.mattes == "fine":
                footage = replace(footage, mattes=FineMattes(footage, request.video))
            with open_source(request) as video:
                bounds = part_bounds(video, request.start, request.end)
                reader = footage_reader(video.info, *bounds, request.models, footage)
        words = recipe.guidance.words
        described = looks_of(track, pack, words) if words else None
        return predict_plan(track, driver, recipe, reader, mask=request.mask, described=described)

    def name_effect(self, pack: Pack) -> str:
        """Return ``fire`` or ``explosion`` if the first sound is sampled as one, and otherwise an empty string."""
        track = self._hear(pack)
        shown = looks_of(track, pack, self.request.recipe.guidance.words)
        look = shown.looks[shown.main_look(track.strength)]
        return look.treatment if blazes(look) else ""

    def _hear(self, pack: Pack) -> SoundTrack:
        return track_of(pack, self.request.recipe, self.aligned(self.load()[0])[0])

    def strengths(self, loaded: Sequence[LoadedSound] = ()) -> list[np.ndarray]:
        """Return the strength of each sound at each frame. This needs no models."""
        strengths = np.zeros((len(self.request.recipes), len(self.frames)), np.float32)
        for sound in loaded or self.load():
            _, driver = self.aligned(sound)
            rows = np.subtract(sound.frames, self.frames.start)
            strengths[sound.number, rows] = np.maximum(
                driver.strength()[1], minimum_strength(driver)
            )
        return [*strengths]

    def around(self, shown: range) -> range | None:
        """Return the frames that must be read to preview the frames ``shown``, or None for the whole part.

        A short part is read whole, because the positions of effects depend on the entire shot. The range extends to the
        keyframes of tracked masks, and to the frame named in ``effect.place`` unless that frame is far away. An object is
        tracked through its entire shot, and the edit later reuses the cached result.
        """
        requests = self.request.per_sound
        if any(single.mask.object or single.mask.corrections for single in requests):
            return None
        tracked = [single.mask.paths for single in requests if single.recipe.region.track]
        seconds = self.edges[-1] - self.edges[0]
        is_parsed = any(single.mask.region for single in requests) and seconds > 2 * (
            LEAD_SECONDS + TAIL_SECONDS
        )
        if self.is_quick and not tracked and not is_parsed:
            return None
        first = self.frames.start
        begin, end = self.edges[[shown.start - first, shown.stop - first]]
        start = first + int(np.searchsorted(self.edges, begin - LEAD_SECONDS))
        stop = first + min(int(np.searchsorted(self.edges, end + TAIL_SECONDS)), len(self.frames))
        for paths in tracked:
            keyed = (keyed_path(text)[0] for text in paths)
            keyframes = [first if frame is None else frame for frame in keyed] or [first]
            if not all(frame in self.frames for frame in keyframes):
                return None  # reading the whole part reports the error
            start = min(start, max((f for f in keyframes if f <= shown.start), default=start))
            stop = max(stop, min((f + 1 for f in keyframes if f >= shown[-1]), default=stop))
        points = [point for single in requests for point in parse_place(single.recipe.effect.place)]
        for frame in (first + point.frame_in(self.frames, self.edges.tolist()) for point in points):
            if frame in self.frames and abs(frame - shown.start) <= QUICK_FRAMES:
                start, stop = min(start, frame), max(stop, frame + 1)
        return None if range(start, stop) == self.frames else range(start, stop)

    def around_loudest(self, count: int) -> list[range | None]:
        """Return an excerpt around the loudest frame in each of ``count`` equal segments, or ``[None]`` to read everything."""
        if len(self.frames) < 2 or self.edges[-1] - self.edges[0] < 2 * count * (
            LEAD_SECONDS + TAIL_SECONDS
        ):
            return [None]
        if self.around(self.frames[:1]) is None and self.around(self.frames[-1:]) is None:
            return [None]
        strength = np.max(self.strengths(), 0)
        stretches = np.array_split(np.arange(len(strength)), count)
        loudest = [int(stretch[strength[stretch].argmax()]) for stretch in stretches]
        excerpts = [self.around(self.frames[i : i + 1]) for i in loudest]
        return [None] if None in excerpts else excerpts

    def for_dry_run(self) -> list[tuple[range, np.ndarray]]:
        """Return each sound's loudest excerpt and its per-frame strength, or [] if the whole part is quick to read."""
        count = len(self.frames)
        sampled = (x.window for x in self.request.recipes if is_sampled(x, self.request.models))
        length = max([EXCERPT_FRAMES, *(w.frames * w.stride + 1 for w in sampled)])
        if count < 2 * length or self.is_quick:
            return []
        strengths = self.strengths()
        starts = [int(np.clip(s.argmax() - length // 2, 0, count - length)) for s in strengths]
        return [(self.frames[i : i + length], s) for i, s in zip(starts, strengths, strict=True)]

    def extended(self, excerpt: Pass, strength: np.ndarray) -> Pass:
        """Extrapolate the pass of an excerpt to the whole part, by repeating the frame with the largest mask.

        The result serves only to count windows and network evaluations. It cannot run.
        """
        areas = [box.width * box.height if box else 0 for box in excerpt.region.bounds]
        copies = replace(excerpt, others=()).select([int(np.argmax(areas))] * len(self.frames))
        strength = scaled_strength(
            strength, as_sampled(excerpt.recipe) if excerpt.scene_sampler else excerpt.recipe
        )
        if copies.sampler is not None:
            copies = replace(copies, sampler=copies.sampler.at_strength(strength)).planned(
                copies.recipe
            )
        # The sampler keeps the repeated frame's number, because only that frame has been analysed.
        cues = replace(copies.cues, frames=np.array(self.frames), strength=strength)
        return replace(copies.cued(cues), sampler=copies.sampler)
