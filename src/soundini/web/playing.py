"""Draw an edit while it is played: small frames, in order, from any frame on."""

import hashlib
import re
import threading
import time
from collections import deque
from collections.abc import Callable, Generator, Iterator, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass, replace
from functools import cache
from itertools import islice, zip_longest
from pathlib import Path

import cv2
import numpy as np

from soundini.base.files import delete_own, rename_over, write_whole
from soundini.base.generators import finish
from soundini.config.presets import differing, load_preset, setting
from soundini.config.reading import is_read
from soundini.config.recipe import Recipe
from soundini.config.section import with_values
from soundini.editing.edit import FileEdit
from soundini.editing.marks import handle_of, markers_of
from soundini.editing.models import ModelCache
from soundini.editing.request.edit import EditRequest
from soundini.editing.request.mattes import needs_fine
from soundini.editing.request.part import FootageKey
from soundini.effects.registry import all_effects
from soundini.errors import SoundiniError
from soundini.events import FrameDone
from soundini.media.video import Video
from soundini.media.video_info import VideoInfo
from soundini.models.pack import Pack
from soundini.scene.fine_mattes import FineMattes
from soundini.scene.footage import Footage, seen_along
from soundini.scene.mattes import KEYFRAME_STEP
from soundini.scene.parts import PARTS
from soundini.scene.picture import within
from soundini.web.downloads import refuse_while_installing
from soundini.web.edit_requests import preview_frames
from soundini.web.footage import FadedMattes, reading
from soundini.web.form import EditForm
from soundini.web.job_runner import as_jpeg, preparing_preview
from soundini.web.kept_edits import KeptEdits, PlayedEdit
from soundini.web.limits import MIB
from soundini.web.materials import Materials, with_materials
from soundini.web.objects import Objects, Trace
from soundini.web.uploads import PLAYED, folder_bytes, own_folders
from soundini.web.urgency import Urgency
from soundini.web.views import Following, HandleView, Marks

MAX_SIDE = 800
"""Maximum length of a side of a frame, in pixels."""
_DETAIL = 640
"""Pixels of a region that effects are drawn with. Fewer take less time."""
_DRAWN = {"method": "drawn", "effect__exposures": 1, "effect__figures": "parsed"}
_PAINTED = {
    "effect__figures": "parsed",
    "compute__chunk": 0,
    "compute__checkpoint": False,
    "compute__offload": False,
}
"""Settings of a sound that has a material: no search for the way to sample that fits into the memory."""
_MAX_KEPT_BYTES = 256 * MIB
"""Size of all drawn frames of a visitor that are kept on disk."""
_ROUGH_RATE = 4
"""Pictures a second from which nobody sees that a draft is a frame or two off."""
_OUTLINED_SIDE = 640
_VISIBLE = 8
"""Levels of 255 from which a change counts for the outline."""
_NUMBERS = "frames"
"""File that lists the numbers of an edit's frames."""


@dataclass(frozen=True)
class Fineness:
    """How finely an edit is drawn for playing.

    Args:
        side: most pixels of a side.
        step: only every so many frames are drawn.
    """

    side: int = MAX_SIDE
    step: int = 1


@dataclass(frozen=True)
class Played:
    """An edit that a visitor plays.

    Args:
        is_draft: whether it does not wait for its part to be read, see :mod:`soundini.web.footage`.
        traces: what is known of the object of each sound that has one.
    """

    form: EditForm
    request: EditRequest
    materials: Materials
    is_draft: bool
    frame_rate: float
    traces: Sequence[Trace | None]

    def name(self, side: int, *, is_fine: bool = False) -> str:
        """Return the name of its drawn frames. It changes with every setting that changes them."""
        settings = self.form.model_dump_json(exclude={"scope", "at", "layer", "method"})
        settings = re.sub(r',?"sound\.volume=[^"]*"', "", settings).replace("[,", "[")
        settings += "".join(trace.name for trace in self.traces if trace) + "fine" * is_fine
        return hashlib.sha256(f"{side} {self.is_draft} {settings}".encode()).hexdigest()[:32]


def play_request(request: EditRequest, described: Sequence[bool] = ()) -> EditRequest:
    """Return the same edit with settings that give the first frames soon. Sounds that are not ``described`` are only drawn."""
    recipes = []
    for recipe, material in zip_longest(request.recipes, described):
        changes: dict[str, object] = {"region__detail": min(_DETAIL, recipe.region.detail)}
        changes |= _PAINTED if material else _DRAWN
        said = recipe.sound.heard_as
        if not material and not recipe.effect.name and said in all_effects():
            changes["effect__name"] = said  # then the sound is not listened to
        recipes.append((recipe if material else _without_sampling(recipe)).replace(**changes))
    return request.with_recipes(recipes)


def _without_sampling(recipe: Recipe) -> Recipe:
    """Reset the settings that drawing would refuse. They may be meant for the take that it stands in for."""
    preset = load_preset(recipe.preset)
    unread = {
        name: setting(preset, name)
        for name in differing(recipe, preset)
        if not is_read(name, recipe, samples_frames=False, samples_textures=False)
    }
    return with_values(recipe, {"window.rate": preset.window.rate, **unread})


class FramePlayer:
    """Draws the frames of the edits that visitors play.

    Frames are kept in a folder for each edit, so that they are drawn once. Several edits can be played at a time: their frames
    are drawn in turn.

    Args:
        observe: called with the seconds and the processor seconds that a sound's effect takes in a frame of the usual size.
        light_pack: returns the models of an edit with a description, which are too large to be loaded twice.
        mattes: ``quick`` or ``fine``.
    """

    def __init__(
        self,
        observe: Callable[[float, float], None],
        light_pack: Callable[[EditRequest], Pack],
        models: str,
        device: str = "auto",
        mattes: str = "quick",
    ) -> None:
        self._observe = observe
        self._light_pack = light_pack
        self._working = threading.Lock()
        self._reading = threading.Lock()
        self._urgency = Urgency()
        self._pack = models
        self._is_fine = mattes == "fine"
        self._models = ModelCache()
        self.objects = Objects(MAX_SIDE, models, device)
        self._edits = KeptEdits(MAX_SIDE, mattes)

    def is_read(self, key: FootageKey) -> bool:
        return self._edits.has_footage(key)

    def read(self, info: VideoInfo, key: FootageKey) -> Iterator[float]:
        """Read a part of a video unless that was done, and yield the share that is done. Frames are drawn meanwhile."""
        with closing(reading(info, key, self._pack, self._edits.small_frames)) as steps:
            while not self._edits.has_footage(key):
                self._urgency.wait()
                try:
                    with self._reading:  # all visitors together take one core for it
                        share = next(steps)
                except StopIteration as done:
                    with self._working:
                        self._edits.add_footage(key, done.value)
                else:
                    yield share
        yield 1.0

    def footage(self, info: VideoInfo, key: FootageKey) -> Footage | None:
        """Return a part of a video, and read it first unless that was done."""
        deque(self.read(info, key), 0)
        with self._working:
            return self._edits.footage(info, key)

    def zone(self, played: Played) -> tuple[str, ...]:
        """Return the parts of the scene in which the region of the first sound lies."""
        edit = self._plan(played)
        with self._working:
            return edit.passes[0].placements.first.zone

    def keep_small(self, info: VideoInfo, key: FootageKey) -> Iterator[float]:
        """Make the small frames that are missing because a part came from the store undecoded. Its reading stays done."""
        with self._working:
            footage = self._edits.footage(info, key)
        if footage is not None:
            yield from (1.0 for _ in self._edits.small_frames.fill(info, footage.frames))

    def follow(self, trace: Trace) -> Iterator[Following]:
        """Follow an object through its part unless that was done, and tell how far that is. Frames are drawn meanwhile."""
        if not trace.is_done:
            yield trace.view(0.0)
        for _ in self.read(trace.info, trace.key):
            yield trace.view(1.0 if trace.is_done else 0.0)
        with self._working:
            footage = self._edits.footage(trace.info, trace.key)
        assert footage is not None
        yield from self.objects.follow(trace, footage)

    def play(self, folder: Path, played: Played, fineness: Fineness) -> Iterator[tuple[int, bytes]]:
        """Yield each frame of an edit, as its number in the video and a JPEG; stop iterating to cancel.

        The first is frame ``form.at``. After the last frame of the part, its first ones follow. Where a mask must be followed
        through the whole part first, the frame that it is painted on is yielded before, and again in its turn.

        Args:
            folder: for the frames of this edit.
        """
        frames = self._frames(folder, played, fineness)
        if not played.is_draft:
            return frames
        return self._urgency.paced(frames, fineness.step / played.frame_rate)

    def _frames(
        self, folder: Path, played: Played, fineness: Fineness
    ) -> Generator[tuple[int, bytes]]:
        form = played.form
        listed = folder / _NUMBERS
        is_rough = played.is_draft and 1 < fineness.step <= played.frame_rate / _ROUGH_RATE
        ending = "rough.jpg" if is_rough else "jpg"
        edit = cache(
            lambda: with_materials(
                self._plan(played).within(fineness.side, is_rough=is_rough), played.materials
            )
        )
        if not listed.is_file():
            keyframes = (mask.frame for one in form.each if one.tracks for mask in one.masks)
            if form.at in keyframes and not form.is_described and not any(played.traces):
                yield from self._still(form, play_request(played.request))
            write_whole(listed, " ".join(map(str, edit().frames)))
        numbers = [int(number) for number in listed.read_text().split()]
        start = numbers.index(form.at) if form.at in numbers else 0
        step = fineness.step
        for part in (range(start, len(numbers), step), range(0, start, step)):
            for done, place in enumerate(part):
                path = folder / f"{numbers[place]}.{ending}"
                if not path.is_file():
                    for number, picture in self._draw(edit(), part[done:], alone=place == start):
                        _keep(picture, folder / f"{number}.{ending}")
                        yield number, picture
                    break
                yield numbers[place], path.read_bytes()

    def marks(self, played: Played, sound: int, *, with_handle: bool) -> Marks:
        """Return when a sound's effect hits, and where it stands in frame ``form.at``."""
        edit = self._plan(played)
        one = edit.passes[sound]
        with self._working:
            markers = markers_of(edit, sound)
            is_movable = one.has_place and not one.has_region
            is_wanted = with_handle and played.form.at in edit.frames
            handle = handle_of(edit, played.form.at, sound) if is_wanted else None
            shots = (each for each in one.placements.shots if played.form.at in each.frames)
            is_hidden = is_movable and any(each.is_hidden(one.effects) for each in shots)
        return Marks(
            times=markers and markers.used,
            detected=markers and markers.detected,
            is_movable=is_movable,
            handle=handle and HandleView.model_validate(vars(handle)),
            is_hidden=is_hidden,
            wades=one.shows_water and any(not each.is_whole for each in one.region.each_kept),
        )

    def wants_fine_mattes(self, played: Played) -> bool:
        """Return whether the download of an edit would take fine mattes if they are installed."""
        if (asked := played.request.recipe.mattes) != "auto":
            return asked == "fine"
        return needs_fine(played.request) or self._plan(played).covers_ground

    def region(self, played: Played) -> np.ndarray:
        """Return the mask of the first sound in frame ``form.at``, or else its site, or else what its effect changes there."""
        edit = self._plan(played).within(_OUTLINED_SIDE, is_rough=False)
        shown = preview_frames(
            played.form.model_copy(update={"scope": "frame"}), edit.passes[0].footage.frames
        )
        has_mask = played.form.is_described or played.request.mask.has_region
        with self._working:
            handle = None if has_mask else handle_of(edit, shown.start)
            edit = edit.cut([shown.start - edit.frames[0]], neighbours=False)
            if has_mask or handle:
                mask, kept = edit.passes[0].region.of_frame(0)
                if handle:  # its glow and sparks would be specks all over the picture
                    mask = np.zeros_like(mask)
                    mask[within(np.clip(handle.box, 0, 1).tolist(), mask.shape)] = 1
                return mask if kept is None else mask * (1 - kept)
            (source,) = (frame.rgb for frame in edit.sources())
            (edited,) = (event.rgb for event in edit.run([source]) if isinstance(event, FrameDone))
        is_changed = cv2.absdiff(edited, source).max(2) > _VISIBLE
        return cv2.medianBlur(is_changed.view(np.uint8), 5)

    def parts(self, info: VideoInfo, key: FootageKey, at: int, picture: np.ndarray) -> np.ndarray:
        """Return the index in ``PARTS`` of each pixel of a frame, ``uint8 [H, W]``. Doubtful ones get the last."""
        footage = self.footage(info, key)
        with self._working:
            slate = footage and next((s for s in footage.slates() if s.number == at), None)
            if footage is None or slate is None:
                return np.full(picture.shape[:2], len(PARTS) - 1, np.uint8)
            source = FineMattes(footage, None) if self._is_fine else footage.mattes
            (seen,) = seen_along(source, [picture], [slate])
            layers = seen.layers()
        shares = [seen.in_frame(layers.of(name)) for name in PARTS[:-1]]
        return np.argmax([*shares, np.full_like(shares[0], 0.5)], 0).astype(np.uint8)

    def _still(self, form: EditForm, request: EditRequest) -> Iterator[tuple[int, bytes]]:
        with suppress(SoundiniError):  # the whole edit reports what is wrong
            with self._working:
                if self._edits.has_masks(form, request):
                    return
                one = form.model_copy(update={"scope": "frame"})
                edit = finish(preparing_preview(request, one, self._models, MAX_SIDE))
            with closing(edit):
                yield from self._draw(edit, range(len(edit.frames)))

    def _plan(self, played: Played) -> PlayedEdit:
        described = [one.description is not None for one in played.form.each]
        request = play_request(played.request, described)
        pack = self._light_pack(played.request) if played.form.is_described else None
        refuse_while_installing(request)
        with self._working:
            pack = pack or self._models.open(request)
            return self._edits.plan(
                played.form, request, pack, played.traces, is_draft=played.is_draft
            )

    def _draw(
        self, edit: FileEdit, places: range, *, alone: bool = False
    ) -> Iterator[tuple[int, bytes]]:
        """Draw some frames in groups, or the first one ``alone``, so that it waits for no others."""
        with closing(edit.cut(places, neighbours=False).sources()) as sources:
            for some in filter(None, (places[:alone], places[alone:])):
                pictures = (frame.rgb for frame in islice(sources, len(some)))
                yield from self._draw_into(pictures, edit, some)

    def _draw_into(
        self, pictures: Iterator[np.ndarray], edit: FileEdit, places: range
    ) -> Iterator[tuple[int, bytes]]:
        paints = any(one.painting for one in edit.passes)  # on a plane that follows the camera
        chosen = edit.cut(places, neighbours=paints or places.step == 1)
        numbers = chosen.frames
        for one in chosen.passes:
            if one.cues.layouts:  # looked at once, which says nothing of the time of a frame
                _ = one.cues.layouts[0]
        is_usual = edit.side == MAX_SIDE and places.step == 1 and not paints
        is_seen = np.mean([one.cues.strength > 0 for one in chosen.passes], 0)
        seen_in_all = np.mean([one.cues.strength > 0 for one in edit.passes])
        spent = np.zeros(2)
        with closing(_as_neighbours(chosen, places.step).run(pictures)) as events:
            while True:
                with self._working:  # not while a visitor receives a frame, which may take long
                    began = _clocks()
                    event = next(events, None)
                    spent += _clocks() - began
                if event is None:
                    return
                if isinstance(event, FrameDone):
                    done = event.index + 1
                    # so many share a parsed frame
                    if is_usual and done % KEYFRAME_STEP == 0 and (seen := is_seen[:done].sum()):
                        self._observe(*(spent / seen * seen_in_all / len(edit.passes)).tolist())
                    yield numbers[event.index], as_jpeg(event.rgb)


def film_frames(
    film: Path, first: int, wanted: slice, at: int, fineness: Fineness
) -> Iterator[tuple[int, bytes]]:
    """Yield some frames of a finished edit like :meth:`FramePlayer.play`. It begins with frame ``first`` of its video."""
    with Video(film, side=fineness.side) as reader:
        low, high, _ = wanted.indices(first + len(reader))
        held = range(max(0, low - first), high - first)
        start = at - first if at - first in held else held.start
        for part in filter(None, (range(start, held.stop), range(held.start, start))):
            for frame in islice(reader.frames(part.start, part.stop), 0, None, fineness.step):
                yield first + frame.index, as_jpeg(frame.rgb)


def _clocks() -> np.ndarray:
    return np.array([time.perf_counter(), time.process_time()])


def _as_neighbours(edit: FileEdit, step: int) -> FileEdit:
    """Take every few frames of an edit for neighbours. The scene is then parsed in every few of them, and not in each."""
    first, *others = edit.passes
    if step > 1:
        first = replace(first, sparse_mattes=FadedMattes(first.footage.mattes))
    return replace(edit, passes=(first, *others))


def _keep(picture: bytes, path: Path) -> None:
    """Write a drawn frame in one step.

    It is not flushed to disk, which would take as long as a quarter of the drawing. A frame that is lost is drawn again.
    """
    partial = path.with_suffix(f".{threading.get_ident()}")
    with suppress(OSError):
        partial.write_bytes(picture)
        rename_over(partial, path)


def drop_old_plays(folder: Path) -> None:
    """Delete the frames that were played longest ago, if those of a visitor take too much space."""
    newest, *others = sorted(own_folders(folder), key=lambda path: -path.stat().st_mtime)
    size = folder_bytes(newest)
    for path in others:
        size += folder_bytes(path)
        if size > _MAX_KEPT_BYTES:
            delete_own(path, PLAYED)
