"""Draw the live preview of an edit as a stream of small JPEG frames, starting at any frame.

The preview never runs diffusion; drawn effects stand in for it. A *draft* is a preview that does not wait for scene analysis,
and assumes a static camera. The *part* is the range of frames that is edited.
"""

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

from soundini.base.files import delete_own, rename_over, write_atomically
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
from soundini.scene.footage import Footage, attach_mattes
from soundini.scene.mattes import KEYFRAME_STEP
from soundini.scene.parts import PARTS
from soundini.scene.postproduction import within
from soundini.web.browser_copies import PREVIEW_SIDE, as_jpeg
from soundini.web.downloads import refuse_while_installing
from soundini.web.draft_priority import DraftPriority
from soundini.web.edit_cache import EditCache, PreviewEdit
from soundini.web.edit_requests import frames_in_scope
from soundini.web.form import EditForm
from soundini.web.job_runner import preparing_excerpt
from soundini.web.limits import MIB
from soundini.web.materials import Materials, with_materials
from soundini.web.objects import Trace
from soundini.web.preview_footage import FadedMattes, analyse_part
from soundini.web.uploads import PREVIEW_FILES, folder_bytes, id_folders
from soundini.web.views import HandleView, Marks

_MAX_DETAIL = 640
"""Maximum ``region.detail`` of a preview, to keep it fast."""
_EFFECT_SETTINGS = {"method": "drawn", "effect__exposures": 1, "effect__figures": "parsed"}
_MATERIAL_SETTINGS = {
    "effect__figures": "parsed",
    "compute__chunk": 0,
    "compute__checkpoint": False,
    "compute__offload": False,
}
"""Fixing the ``compute`` settings skips the search for a sampling configuration that fits into memory."""
_MAX_CACHED_BYTES = 256 * MIB
"""Maximum size of a visitor's cached preview frames on disk."""
_MIN_APPROXIMATE_RATE = 4
"""Minimum frame rate at which a draft may show a neighbouring frame instead of the exact one, since that goes unnoticed."""
_OUTLINE_SIDE = 640
_MIN_VISIBLE_CHANGE = 8
"""Minimum change of a pixel, in levels of 255, for it to be included in the outline."""


@dataclass(frozen=True)
class Preview:
    """An edit that is to be previewed. ``traces`` has the tracked object of each sound, or None."""

    form: EditForm
    request: EditRequest
    materials: Materials
    is_draft: bool
    frame_rate: float
    traces: Sequence[Trace | None]

    def cache_name(self, side: int, *, is_fine: bool) -> str:
        """Name the folder of the drawn frames by a hash of everything that changes them."""
        settings = self.form.model_dump_json(exclude={"scope", "at", "layer", "method"})
        settings = re.sub(r',?"sound\.volume=[^"]*"', "", settings).replace("[,", "[")
        settings += "".join(trace.version for trace in self.traces if trace) + "fine" * is_fine
        return hashlib.sha256(f"{side} {self.is_draft} {settings}".encode()).hexdigest()[:32]


def preview_request(request: EditRequest, has_material: Sequence[bool] = ()) -> EditRequest:
    """Return the same edit with settings that minimise the time to the first frame. Sounds without a material are drawn."""
    recipes = []
    for recipe, is_painted in zip_longest(request.recipes, has_material):
        changes: dict[str, object] = {"region__detail": min(_MAX_DETAIL, recipe.region.detail)}
        changes |= _MATERIAL_SETTINGS if is_painted else _EFFECT_SETTINGS
        if not is_painted and not recipe.effect.name and recipe.sound.heard_as in all_effects():
            changes["effect__name"] = recipe.sound.heard_as  # which saves classifying the sound
        recipes.append((recipe if is_painted else _without_sampling(recipe)).replace(**changes))
    return request.with_recipes(recipes)


def _without_sampling(recipe: Recipe) -> Recipe:
    """Reset the settings of sampling, which a drawn edit would refuse."""
    preset = load_preset(recipe.preset)
    unread = {
        name: setting(preset, name)
        for name in differing(recipe, preset)
        if not is_read(name, recipe, samples_frames=False, samples_textures=False)
    }
    return with_values(recipe, {"window.rate": preset.window.rate, **unread})


class FramePlayer:
    """Draws the previews of all visitors. Several can run at a time, and their frames are drawn in turn.

    Args:
        open_pack: returns the models of an edit with a description, which are too large to be loaded twice.
        on_timing: receives the wall and processor seconds that one effect takes per frame at the default preview size.
        mattes: ``quick`` or ``fine``.
    """

    def __init__(
        self,
        open_pack: Callable[[EditRequest], Pack],
        models: str,
        on_timing: Callable[[float, float], None] | None = None,
        mattes: str = "quick",
    ) -> None:
        self._open_pack = open_pack
        self._models = models
        self._on_timing = on_timing
        self._is_fine = mattes == "fine"
        self._drawing = threading.Lock()
        self._analysing = threading.Lock()
        self._priority = DraftPriority()
        self._packs = ModelCache()
        self._cache = EditCache(mattes)

    def is_analysed(self, key: FootageKey) -> bool:
        return self._cache.covering_key(key) is not None

    def analyse(self, info: VideoInfo, key: FootageKey) -> Iterator[float]:
        """Analyse a part of a video unless it is cached, and yield the fraction done. Previews can be drawn meanwhile."""
        with closing(analyse_part(info, key, self._models, self._cache.small_frames)) as steps:
            while not self.is_analysed(key):
                self._priority.wait_for_drafts()
                try:
                    with self._analysing:  # one core, shared by all visitors
                        share = next(steps)
                except StopIteration as done:
                    with self._drawing:
                        self._cache.add_footage(key, done.value)
                else:
                    yield share
        yield 1.0

    def footage(self, info: VideoInfo, key: FootageKey) -> Footage | None:
        """Return the analysis of a part of a video, and wait for it if necessary."""
        deque(self.analyse(info, key), 0)
        with self._drawing:
            return self._cache.footage(info, key)

    def cache_small_frames(self, info: VideoInfo, key: FootageKey) -> Iterator[float]:
        """Cache small frames of a part whose analysis was loaded from disk. Yield 1.0 per frame, so the caller can cancel."""
        if footage := self.footage(info, key):
            yield from (1.0 for _ in self._cache.small_frames.fill(info, footage.frames))

    def play(
        self, preview: Preview, folder: Path, side: int, step: int
    ) -> Iterator[tuple[int, bytes]]:
        """Yield each frame of a preview, as its number in the video and a JPEG. Stop iterating to cancel.

        Playback starts at frame ``form.at`` and wraps around at the end of the part. If a mask must first be tracked through the
        whole part, the frame that it is painted on is yielded at once, and again in sequence.

        Args:
            folder: caches the frames, so that each is drawn once.
            side: maximum length of the longer side, in pixels.
            step: draw only every ``step``-th frame.
        """
        frames = self._frames(preview, folder, side, step)
        return (
            self._priority.pace(frames, step / preview.frame_rate) if preview.is_draft else frames
        )

    def _frames(
        self, preview: Preview, folder: Path, side: int, step: int
    ) -> Generator[tuple[int, bytes]]:
        form = preview.form
        is_approximate = preview.is_draft and 1 < step <= preview.frame_rate / _MIN_APPROXIMATE_RATE
        suffix = "rough.jpg" if is_approximate else "jpg"

        @cache
        def planned() -> FileEdit:  # not called if all frames are cached
            edit = self._plan(preview).scaled_to(side, is_approximate=is_approximate)
            return with_materials(edit, preview.materials)

        numbers_file = folder / "frames"
        if not numbers_file.is_file():
            keyframes = (mask.frame for x in form.per_sound if x.tracks for mask in x.masks)
            if form.at in keyframes and not form.is_described and not any(preview.traces):
                yield from self._draw_keyframe(form, preview_request(preview.request))
            write_atomically(numbers_file, " ".join(map(str, planned().frames)))
        frame_numbers = [int(number) for number in numbers_file.read_text().split()]
        start = frame_numbers.index(form.at) if form.at in frame_numbers else 0
        for rows in (range(start, len(frame_numbers), step), range(0, start, step)):
            for done, row in enumerate(rows):
                path = folder / f"{frame_numbers[row]}.{suffix}"
                if not path.is_file():
                    for number, jpeg in self._draw(
                        planned(), rows[done:], hurry_first=row == start
                    ):
                        _write_frame(jpeg, folder / f"{number}.{suffix}")
                        yield number, jpeg
                    break
                yield frame_numbers[row], path.read_bytes()

    def marks(self, preview: Preview, sound: int, *, with_handle: bool) -> Marks:
        """Return the onsets of one sound's effect, and its position in frame ``form.at``."""
        edit, at = self._plan(preview), preview.form.at
        sound_pass = edit.passes[sound]
        with self._drawing:
            markers = markers_of(edit, sound)
            is_movable = sound_pass.has_place and not sound_pass.has_region
            handle = handle_of(edit, at, sound) if with_handle and at in edit.frames else None
            shots = (shot for shot in sound_pass.placements.shots if at in shot.frames)
            is_hidden = is_movable and any(shot.is_hidden(sound_pass.effects) for shot in shots)
        return Marks(
            times=markers and markers.used,
            detected=markers and markers.detected,
            is_movable=is_movable,
            handle=handle and HandleView.model_validate(vars(handle)),
            is_hidden=is_hidden,
            wades=sound_pass.shows_water
            and not all(x.is_whole for x in sound_pass.region.each_kept),
        )

    def wants_fine_mattes(self, preview: Preview) -> bool:
        """Return whether the export would use fine mattes if their model is installed."""
        if (asked := preview.request.recipe.mattes) != "auto":
            return asked == "fine"
        return needs_fine(preview.request) or self._plan(preview).covers_ground

    def parts_under_region(self, preview: Preview) -> tuple[str, ...]:
        """Name the parts of the scene in which the region of the first sound lies."""
        edit = self._plan(preview)
        with self._drawing:
            return edit.passes[0].placements.first.zone

    def region(self, preview: Preview) -> np.ndarray:
        """Return where the first sound acts in frame ``form.at``: its mask, its effect's box, or else the pixels that change."""
        edit = self._plan(preview).scaled_to(_OUTLINE_SIDE, is_approximate=False)
        single_frame = preview.form.model_copy(update={"scope": "frame"})
        at = frames_in_scope(single_frame, edit.passes[0].footage.frames).start
        has_mask = preview.form.is_described or preview.request.mask.has_region
        with self._drawing:
            handle = None if has_mask else handle_of(edit, at)
            edit = edit.cut([at - edit.frames[0]], neighbours=False)
            if has_mask or handle:
                mask, kept = edit.passes[0].region.of_frame(0)
                if handle:  # use the box: glow and sparks would speckle the whole frame
                    mask = np.zeros_like(mask)
                    mask[within(np.clip(handle.box, 0, 1).tolist(), mask.shape)] = 1
                return mask if kept is None else mask * (1 - kept)
            (source,) = (frame.rgb for frame in edit.sources())
            (edited,) = (event.rgb for event in edit.run([source]) if isinstance(event, FrameDone))
        is_changed = cv2.absdiff(edited, source).max(2) > _MIN_VISIBLE_CHANGE
        return cv2.medianBlur(is_changed.view(np.uint8), 5)

    def parts(self, info: VideoInfo, key: FootageKey, at: int, frame: np.ndarray) -> np.ndarray:
        """Return the index in ``PARTS`` of each pixel of frame ``at``, ``uint8 [H, W]``. Uncertain pixels get the last index."""
        footage = self.footage(info, key)
        with self._drawing:
            slate = footage and next((s for s in footage.frame_infos() if s.number == at), None)
            if footage is None or slate is None:
                return np.full(frame.shape[:2], len(PARTS) - 1, np.uint8)
            source = FineMattes(footage, None) if self._is_fine else footage.mattes
            (parsed,) = attach_mattes(source, [frame], [slate])
            layers = parsed.layers()
        shares = [parsed.in_frame(layers.of(name)) for name in PARTS[:-1]]
        return np.argmax([*shares, np.full_like(shares[0], 0.5)], 0).astype(np.uint8)

    def _draw_keyframe(self, form: EditForm, request: EditRequest) -> Iterator[tuple[int, bytes]]:
        """Draw frame ``form.at`` with the mask that is painted on it, unless the masks have been tracked already."""
        with suppress(SoundiniError):  # planning the whole edit reports what is wrong
            with self._drawing:
                if self._cache.has_masks(form, request):
                    return
                form = form.model_copy(update={"scope": "frame"})
                edit = finish(preparing_excerpt(request, form, self._packs, PREVIEW_SIDE))
            with closing(edit):
                yield from self._draw(edit, range(len(edit.frames)))

    def _plan(self, preview: Preview) -> PreviewEdit:
        form = preview.form
        request = preview_request(
            preview.request, [x.description is not None for x in form.per_sound]
        )
        pack = self._open_pack(preview.request) if form.is_described else None
        refuse_while_installing(request)
        with self._drawing:
            pack = pack or self._packs.open(request)
            return self._cache.plan(form, request, pack, preview.traces, is_draft=preview.is_draft)

    def _draw(
        self, edit: FileEdit, rows: range, *, hurry_first: bool = False
    ) -> Iterator[tuple[int, bytes]]:
        """Draw frames, indexed from the edit's first. With ``hurry_first``, the first is drawn on its own, for low latency."""
        with closing(edit.cut(rows, neighbours=False).sources()) as sources:
            for group in filter(None, (rows[:1], rows[1:]) if hurry_first else (rows,)):
                yield from self._draw_group(
                    edit, group, (x.rgb for x in islice(sources, len(group)))
                )

    def _draw_group(
        self, edit: FileEdit, rows: range, sources: Iterator[np.ndarray]
    ) -> Iterator[tuple[int, bytes]]:
        has_material = any(x.painting for x in edit.passes)  # its plane follows the camera
        group = edit.cut(rows, neighbours=has_material or rows.step == 1)
        numbers = group.frames
        for sound_pass in group.passes:
            if sound_pass.cues.layouts:  # computed lazily: keep that out of the frame timing
                _ = sound_pass.cues.layouts[0]
        is_default_size = edit.side == PREVIEW_SIDE and rows.step == 1 and not has_material
        is_active = np.mean([x.cues.strength > 0 for x in group.passes], 0)
        active_share = np.mean([x.cues.strength > 0 for x in edit.passes])
        if rows.step > 1:  # parse the scene only in every few drawn frames
            first, *others = group.passes
            first = replace(first, sparse_mattes=FadedMattes(first.footage.mattes))
            group = replace(group, passes=(first, *others))
        spent = np.zeros(2)
        with closing(group.run(sources)) as events:
            while True:
                with self._drawing:  # released while a frame is sent, which may take long
                    began = _clocks()
                    event = next(events, None)
                    spent += _clocks() - began
                if event is None:
                    return
                if isinstance(event, FrameDone):
                    done = event.index + 1
                    is_timed = (
                        is_default_size and done % KEYFRAME_STEP == 0
                    )  # that many frames share one parse
                    if self._on_timing and is_timed and (active := is_active[:done].sum()):
                        self._on_timing(
                            *(spent / active * active_share / len(edit.passes)).tolist()
                        )
                    yield numbers[event.index], as_jpeg(event.rgb)


def play_result(
    video: Path, first: int, wanted: slice, at: int, side: int, step: int
) -> Iterator[tuple[int, bytes]]:
    """Yield frames of a finished edit like :meth:`FramePlayer.play`. ``video`` begins at frame ``first`` of its source."""
    with Video(video, side=side) as reader:
        low, high, _ = wanted.indices(first + len(reader))
        rows = range(max(0, low - first), high - first)
        start = at - first if at - first in rows else rows.start
        for run in filter(None, (range(start, rows.stop), range(rows.start, start))):
            for frame in islice(reader.frames(run.start, run.stop), 0, None, step):
                yield first + frame.index, as_jpeg(frame.rgb)


def _clocks() -> np.ndarray:
    return np.array([time.perf_counter(), time.process_time()])


def _write_frame(jpeg: bytes, path: Path) -> None:
    """Write a drawn frame atomically. Flushing would add a quarter to the time of drawing, and a lost frame is drawn again."""
    unfinished = path.with_suffix(f".{threading.get_ident()}")
    with suppress(OSError):
        unfinished.write_bytes(jpeg)
        rename_over(unfinished, path)


def delete_old_previews(folder: Path) -> None:
    """Delete the least recently played previews in a visitor's folder, if they take too much space."""
    newest, *others = sorted(id_folders(folder), key=lambda path: -path.stat().st_mtime)
    size = folder_bytes(newest)
    for path in others:
        size += folder_bytes(path)
        if size > _MAX_CACHED_BYTES:
            delete_own(path, PREVIEW_FILES)
