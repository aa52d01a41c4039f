"""Read and check the files of an edit, and plan the pass of each sound, before anything is computed."""

from __future__ import annotations

import math
from collections.abc import Callable, Generator, Iterator, MutableMapping
from dataclasses import dataclass, field, replace
from fractions import Fraction
from functools import cache
from itertools import islice
from typing import TYPE_CHECKING

import numpy as np

from soundini.base.resize import size_within
from soundini.config.recipe import Recipe
from soundini.editing.edit import FileEdit
from soundini.editing.passes import Pass, plan_pass
from soundini.editing.regions import SuitedRegions, reading_region, suited_regions
from soundini.editing.sounds import load_sounds, sound_notes
from soundini.editing.source import open_source
from soundini.editing.warnings import misses
from soundini.errors import MediaError, Message, SoundiniError
from soundini.events import MaskMade
from soundini.masks.clip import ClipToMask
from soundini.masks.requested import MaskMaker
from soundini.media.color import COMMON, RGB
from soundini.media.notes import input_notes
from soundini.media.photograph import Photograph
from soundini.media.video import Video
from soundini.media.video_info import VideoInfo, kept_format, written_fields
from soundini.models.pack import Pack
from soundini.request.edit import EditRequest, MaskRequest
from soundini.request.mattes import with_mattes
from soundini.request.part import FootageKey, key_of
from soundini.request.paths import keyed_path
from soundini.scene.fine_mattes import FineMattes
from soundini.scene.footage import Footage, FootageReader, footage_reader, no_frame
from soundini.scene.objects.followed import follow_figures
from soundini.scene.tracking import FLOW_SIDE

if TYPE_CHECKING:
    from soundini.paper.sampling.window import OwnTerm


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
    known: MutableMapping[FootageKey, Footage] = field(default_factory=dict)


def reading_edit(
    request: EditRequest,
    load: Callable[[], Pack],
    reading: Reading | None = None,
    terms: tuple[OwnTerm, ...] = (),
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
    passes: list[Pass] = []
    with open_source(request) as reader:
        part = _Part.of(request, reader, reading)
        is_still = isinstance(reader, Photograph)
        notes = list(reader.notes if is_still else _video_notes(request, reader.info))
        asked, request = request, with_mattes(request, notes)
        plain = yield from _refining(request, part)
        for alone in request.each:
            reading_pass = _read_pass(alone, part, load, notes, bool(request.also), terms)
            passes.append((yield from reading_pass))
            notes += misses(passes[-1]) if reading.excerpt is None else ()
    reading.known[part.key] = plain or passes[0].footage
    times = [Fraction(time) for time in passes[0].footage.times]
    edit = FileEdit(
        request=request,
        pack=load(),
        info=reader.info,
        passes=tuple(passes),
        times=tuple(time - times[0] for time in times),
        began=times[0],
        spools=tuple(spool for one in passes for spool in one.region.spools),
        side=reading.side,
        notes=tuple(dict.fromkeys(notes)),
    )
    if (heard := with_mattes(asked, [], covers_ground=edit.covers_ground)) == request:
        return edit
    edit.close()  # the sound brings a sea or the like, which is planned with the fine mattes
    return (yield from reading_edit(heard, load, reading, terms))


def making_masks(
    request: EditRequest, reader: Video, notes: list[Message], side: int | None = None
) -> Generator[MaskMade, None, tuple[ClipToMask, Iterator[np.ndarray]]]:
    """Return what the first sound of a request edits in each frame, and read no sound. The video has to stay open.

    Args:
        side: most pixels of a side of the masks.
    """
    part = _Part.of(request, reader, Reading(side=side))
    yield from _refining(request, part)
    clip = part.clip(request.mask)
    masks = yield from MaskMaker(clip, request.recipe, notes).making(request.mask)
    return clip, (each.edited for each in masks)


@dataclass(frozen=True)
class _Part:
    """The frames that are read.

    Args:
        span: seconds at which they begin and end.
        began: second at which the edited part begins, which is earlier for an excerpt.
        whole: the first frame of that part, and one past its last or None.
    """

    reader: Video
    reading: Reading
    key: FootageKey
    source: FootageReader
    span: tuple[float, float]
    began: float
    whole: tuple[int, int | None]

    @classmethod
    def of(cls, request: EditRequest, reader: Video, reading: Reading) -> _Part:
        key = key_of(reader, request.start, request.end)
        bounds = key[1:]
        span = whole = _span(request, reader, *bounds)
        if (excerpt := reading.excerpt) is not None:
            key = key[0], excerpt.start, excerpt.stop
            span = _span(request, reader, *key[1:])
        source = footage_reader(reader.info, *key[1:], request.models, reading.known.get(key))
        return cls(reader, reading, key, source, span, whole[0], bounds)

    def clip(self, mask: MaskRequest) -> ClipToMask:
        """Describe it for some masks. Those of a photograph refer to the size at which it was taken."""
        info, (_, first, stop) = self.reader.info, self.key
        given = self.reader
        if isinstance(given, Photograph) and (mask.has_region or mask.corrections):
            given = given.as_taken()
        ends = [end for end in (info.frame_count, stop) if end is not None]
        return ClipToMask(
            reader=self.source,
            given_size=(given.info.height, given.info.width),
            frame_size=size_within((info.height, info.width), self.reading.side or math.inf),
            side=self.reading.side,
            video=given,
            first=first,
            stop=stop,
            whole=self.whole,
            length=max(1, min(ends) - first) if ends else None,
        )


def _refining(request: EditRequest, part: _Part) -> Generator[MaskMade, None, Footage | None]:
    follows = any(wants_exact_figures(alone.recipe, alone.mask) for alone in request.each)
    return refining(part.clip(MaskRequest()), request.recipe, follows=follows)


def refining(
    clip: ClipToMask, recipe: Recipe, *, follows: bool
) -> Generator[MaskMade, None, Footage | None]:
    """Give a clip its fine mattes and its followed figures. Return the footage as it was, or None if it stays so."""
    if recipe.mattes != "fine" and not follows:
        return None
    plain = yield from clip.reading()
    if recipe.mattes == "fine":
        video = None if clip.video is None else clip.video.info.path
        clip.reader.footage = replace(plain, mattes=FineMattes(plain, video))
    if follows:
        yield from follow_figures(clip.reader, recipe.compute.device)
    return plain


def wants_exact_figures(recipe: Recipe, mask: MaskRequest) -> bool:
    """Return whether the main figures are to be followed. An edit of one object needs only its matte."""
    return recipe.effect.figures == "followed" and mask.object is None


def _read_pass(
    request: EditRequest,
    part: _Part,
    load: Callable[[], Pack],
    notes: list[Message],
    has_others: bool,
    terms: tuple[OwnTerm, ...],
) -> Generator[MaskMade, None, Pass]:
    """Read the sound and the masks of an edit by one sound, and plan its pass."""
    recipe = request.recipe
    sound, driver = load_sounds(request, part.reader, part.began, part.span)
    notes += sound_notes(request)
    mask = request.mask
    suited = SuitedRegions()
    if not (mask.has_region or mask.whole_frame):
        suited = suited_regions(load(), recipe, sound, part.span, part.source)
    if (excerpt := part.reading.excerpt) is not None and recipe.region.track:
        inside = [text for text in mask.paths if keyed_path(text)[0] in (None, *excerpt)]
        mask = mask.model_copy(update={"paths": tuple(inside) or mask.paths})
    maker = MaskMaker(part.clip(suited.request(mask)), recipe, notes)
    region = yield from reading_region(maker, mask, suited)
    try:
        return plan_pass(
            load(), recipe, part.source.read(FLOW_SIDE), region, sound, driver, terms=terms
        )
    except SoundiniError as error:
        if request.driven_by is not None:
            error.add_note(f"the effect follows {request.driven_by}")
        elif has_others and request.sound:
            error.add_note(f"the sound is {request.sound_path}")
        raise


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
        raise no_frame(request.video, request.start)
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
