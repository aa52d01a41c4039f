"""Read and check the files of an edit, and plan the pass of each sound, before anything is computed."""

from __future__ import annotations

import math
from collections.abc import Callable, Generator, Iterator, MutableMapping
from contextlib import ExitStack
from dataclasses import dataclass, field, replace
from fractions import Fraction
from functools import cache
from itertools import islice, repeat
from pathlib import Path

import numpy as np

from soundini.config.recipe import Recipe
from soundini.cues.sheet import Footage
from soundini.editing.edit import FileEdit
from soundini.editing.passes import Pass, Region, plan_pass, track_of
from soundini.editing.sounds import load_sounds, sound_notes
from soundini.editing.source import open_source
from soundini.errors import MediaError, Message, Option, SoundiniError
from soundini.events import MaskMade
from soundini.masks.requested import MaskSpool, make_masks
from soundini.media.color import COMMON, RGB
from soundini.media.limits import SOUND_SECONDS
from soundini.media.notes import input_notes
from soundini.media.photograph import Photograph, open_again
from soundini.media.video import Video
from soundini.media.video_info import VideoInfo, kept_format, written_fields
from soundini.models.pack import Pack
from soundini.models.store import LIGHT_PACK
from soundini.paper.packs import with_prior
from soundini.request.edit import EditRequest, MaskRequest
from soundini.request.part import part_bounds
from soundini.request.paths import keyed_path
from soundini.scene.camera import CameraPath
from soundini.scene.tracking import FLOW_SIDE
from soundini.soundtrack.align import PlacedSound

HEARD_PER_SECOND = 4
GLIMPSED_FRAMES = 49
GLIMPSE_STEP = 16
"""A region is chosen by the sound at so many moments a second, and by every so many of the first frames."""


@dataclass(frozen=True)
class Reading:
    """How a video is read for a preview. By default, all of the part is read in its full size.

    Args:
        excerpt: the frames to read. Sounds stay where they are in the whole part.
        side: most pixels of a side of the frames that are edited.
        known: footage that was read before, which is added to. Its files must not change.
    """

    excerpt: range | None = None
    side: int | None = None
    known: MutableMapping[tuple[Path, int, int | None], Footage] = field(default_factory=dict)


def reading_edit(
    request: EditRequest, load: Callable[[], Pack], reading: Reading | None = None
) -> Generator[MaskMade, None, FileEdit]:
    """Read and check the inputs of an edit. Stop iterating to cancel.

    Args:
        load: loads the models, once the inputs are found good.

    Yields:
        :class:`~soundini.events.MaskMade` for each frame: masks that follow the picture take longer than reading it.

    Raises:
        SoundiniError: an input is missing, damaged, or of the wrong kind.
    """
    reading = reading or Reading()
    load = cache(load)
    passes = []
    spools = []
    with ExitStack() as unless_done, open_source(request) as reader:
        part = _Part.of(request, reader, reading)
        is_still = isinstance(reader, Photograph)
        notes = list(reader.notes if is_still else _video_notes(request, reader.info))
        for alone in request.each:
            spools.append(MaskSpool())
            unless_done.callback(spools[-1].close)
            reading_pass = _read_pass(alone, part, load, spools[-1], notes, bool(request.also))
            passes.append((yield from reading_pass))
            notes += passes[-1].misses() if reading.excerpt is None else ()
        unless_done.pop_all()
    if is_still and (drawing := passes[0].drawing) is not None:
        passes[0] = replace(passes[0], drawing=replace(drawing, is_still=True))
    times = [Fraction(time) for time in reading.known[part.key].times]
    return FileEdit(
        request=request,
        pack=load(),
        info=reader.info,
        passes=tuple(passes),
        times=tuple(time - times[0] for time in times),
        began=times[0],
        spools=tuple(spools),
        side=reading.side,
        notes=tuple(dict.fromkeys(notes)),
    )


@dataclass(frozen=True)
class _Part:
    """The frames that are read.

    Args:
        stop: one past the last, or None for the end of the video.
        span: seconds at which they begin and end.
        began: second at which the edited part begins, which is earlier for an excerpt.
    """

    reader: Video
    reading: Reading
    first: int
    stop: int | None
    span: tuple[float, float]
    began: float

    @classmethod
    def of(cls, request: EditRequest, reader: Video, reading: Reading) -> _Part:
        first, stop = part_bounds(reader, request.start, request.end)
        if reader.info.is_photograph:  # its length depends on the sound, and belongs in the key
            stop = len(reader)
        span = _span(request, reader, first, stop)
        if (excerpt := reading.excerpt) is None:
            return cls(reader, reading, first, stop, span, span[0])
        read = _span(request, reader, excerpt.start, excerpt.stop)
        return cls(reader, reading, excerpt.start, excerpt.stop, read, span[0])

    @property
    def key(self) -> tuple[Path, int, int | None]:
        return self.reader.info.path, self.first, self.stop

    @property
    def frame_size(self) -> tuple[int, int]:
        info = self.reader.info
        scale = min(1.0, (self.reading.side or math.inf) / max(info.width, info.height))
        return max(1, round(scale * info.height)), max(1, round(scale * info.width))

    def pictures(self, side: int | None) -> Iterator[np.ndarray]:
        """Decode the frames. The first time, this also measures their times and the camera."""
        is_new = self.key not in self.reading.known
        camera = CameraPath(float(self.reader.info.sample_aspect_ratio))
        times: list[Fraction] = []
        end = Fraction(0)
        with open_again(self.reader.info, side=side) as reader:
            for frame in reader.frames(self.first, self.stop):
                if is_new and times and reader.info.is_photograph:
                    camera.repeat()
                elif is_new:
                    camera.add(frame.rgb)
                times.append(frame.time)
                end = frame.time + frame.duration
                yield frame.rgb
        if not times:
            raise _no_frame(reader.info.path, self.first)
        if (seconds := float(end - times[0])) > SOUND_SECONDS.value:
            what = Message("the part to edit lasts {seconds:.0f} s", {"seconds": seconds})
            raise SOUND_SECONDS.exceeded(reader.info.path, what)  # a damaged file may claim that
        if is_new:
            frames = range(self.first, self.first + len(times))
            self.reading.known[self.key] = Footage(frames, [*times, end], camera)


def _read_pass(
    request: EditRequest,
    part: _Part,
    load: Callable[[], Pack],
    spool: MaskSpool,
    notes: list[Message],
    has_others: bool,
) -> Generator[MaskMade, None, Pass]:
    """Read the sound and the masks of an edit by one sound, and plan its pass."""
    recipe = request.recipe
    sound, driver = load_sounds(request, part.reader, part.began, part.span)
    notes += sound_notes(request)
    mask = request.mask
    chosen = ""
    if request.models == LIGHT_PACK and not (mask.has_region or mask.whole_frame):
        frames = (frame.rgb for frame in part.reader.frames(part.first, part.stop))
        chosen = suited_region(load(), recipe, sound, part.span, frames)
        mask = MaskRequest(region=chosen or None)
    yield from _spool_masks(mask, recipe, part, spool, notes)
    region = Region(spool, spool.bounds, part.frame_size, chosen)
    try:
        return plan_pass(load(), recipe, part.reading.known[part.key], region, sound, driver)
    except SoundiniError as error:
        if request.driven_by is not None:
            error.add_note(f"the effect follows {request.driven_by}")
        elif has_others and request.sound:
            error.add_note(f"the sound is {request.sound_path}")
        raise


def _spool_masks(
    mask: MaskRequest, recipe: Recipe, part: _Part, spool: MaskSpool, notes: list[Message]
) -> Generator[MaskMade, None, None]:
    if (excerpt := part.reading.excerpt) is not None and recipe.region.track:
        inside = [text for text in mask.paths if keyed_path(text)[0] in (None, *excerpt)]
        mask = mask.model_copy(update={"paths": tuple(inside) or mask.paths})
    footage = part.reading.known.get(part.key)
    if footage is None or mask.region or recipe.region.track:
        # parts of the scene are found in the size of the edit
        frames = part.pictures(part.reading.side if mask.region else FLOW_SIDE)
    else:  # these masks only count the frames
        frames = repeat(np.empty(0), len(footage.frames))
    ends = [end for end in (part.reader.info.frame_count, part.stop) if end is not None]
    total = max(1, min(ends) - part.first) if ends else None
    bounds = part.first, part.stop
    reader = part.reader
    if isinstance(reader, Photograph) and mask.has_region:
        reader = reader.as_taken()
    if reader.info.is_photograph and mask.region:  # its parts are found once
        first, *others = frames
        (one,) = make_masks(mask, recipe.region, reader, [first], *bounds, notes, part.frame_size)
        masks = repeat(one, 1 + len(others))
    else:
        masks = make_masks(mask, recipe.region, reader, frames, *bounds, notes, part.frame_size)
    for made in masks:
        spool.add(made)
        yield MaskMade(len(spool), total)


def suited_region(
    pack: Pack,
    recipe: Recipe,
    sound: PlacedSound,
    span: tuple[float, float],
    frames: Iterator[np.ndarray],
) -> str:
    """Name the parts of the scene that suit the material of an edit, or nothing if it paints none."""
    if recipe.effect.name or not pack.has_prior or with_prior(pack).decoder is None:
        return ""
    from soundini.paper.sampling import painting

    span = span[0], min(span[1], span[0] + SOUND_SECONDS.value)
    times = np.linspace(*span, 1 + math.ceil((span[1] - span[0]) * HEARD_PER_SECOND))
    track = track_of(pack, recipe, sound.along(times, span))
    glimpses = islice(frames, 0, GLIMPSED_FRAMES, GLIMPSE_STEP)
    return painting.suited_region(track, with_prior(pack), recipe.guidance.words, glimpses)


def _span(request: EditRequest, reader: Video, first: int, stop: int | None) -> tuple[float, float]:
    """Return when the part begins and ends, in seconds."""
    times: list[Fraction] = []
    try:
        for time in islice(reader.times(), first, None if stop is None else stop + 1):
            times.append(time)
    except MediaError:  # the frame after the part is only read for its time, and may be damaged
        if stop is None or len(times) < stop - first:
            raise
    if not times:
        raise _no_frame(request.video, request.start)
    begin = float(times[0])
    end = float(times[-1])
    if stop is None or len(times) <= stop - first:  # to the end of the last frame
        end += float(1 / reader.info.frame_rate)
        end = max(end, float(reader.info.duration or 0)) if stop is None else end
    return begin, end


def _video_notes(request: EditRequest, info: VideoInfo) -> Iterator[Message]:
    """Say what may look different from what the user expects."""
    yield from input_notes(request.video)
    if info.is_spherical:
        yield Message(
            "{file}: is a 360-degree video; the output loses that flag, so set it again before publishing",
            {"file": request.video},
        )
    pixels = kept_format(info, request.recipe.output.pixel_format)
    even = info.width % 2 == info.height % 2 == 0
    if info.fields is not None and written_fields(info, pixels) is not None:
        yield Message(
            "{file}: is interlaced, so what is written is too, but its two fields are edited as one frame; "
            "where that shows, deinterlace it first, with: ffmpeg -i {file:shell} -vf bwdif out.mp4",
            {"file": request.video},
        )
    elif info.fields is not None:
        yield Message(
            "{file}: is interlaced, and its two fields are edited and written as one frame; "
            "deinterlace it first, with: ffmpeg -i {file:shell} -vf bwdif out.mp4",
            {"file": request.video},
        )
    shown = even or pixels == RGB  # no format of odd size plays everywhere
    if shown and pixels not in (None, COMMON):
        yield Message(
            "{file}: the result is {pixels}, as the source is {source}; some players refuse it, "
            "and output.pixel_format=yuv420p writes what all of them play",
            {"file": request.video, "pixels": pixels, "source": info.pixel_format},
        )


def _no_frame(video: Path, start: object) -> MediaError:
    return MediaError(
        "{file} has no frame at {start}; choose an earlier {option}",
        file=video,
        start=start,
        option=Option("start"),
    )
