"""Read and check the inputs of an edit, classify its sounds, make its masks, and plan its passes.

A *pass* is all the work for one sound. Nothing is drawn, sampled or written here. Functions whose names end in *-ing* are
generators: they yield progress, return their result, and are cancelled by no longer iterating.
"""

import math
from collections.abc import Callable, Generator, Iterator, MutableMapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from fractions import Fraction
from functools import cache
from itertools import count, groupby, repeat
from typing import TYPE_CHECKING, NamedTuple

import numpy as np

from soundini.base.resize import size_within
from soundini.editing.edit import FileEdit
from soundini.editing.edited_frames import find_edited
from soundini.editing.masks.given import GivenMasks
from soundini.editing.masks.requested import MaskMaker
from soundini.editing.masks.world import world_masks
from soundini.editing.passes import Pass, plan_pass, track_of
from soundini.editing.reach import Reach, joined, load_reaches
from soundini.editing.regions import RegionSource, has_world, shows_only_flames
from soundini.editing.request.edit import SELF, EditRequest, MaskRequest, way_of
from soundini.editing.request.encoder import with_encoder
from soundini.editing.request.mattes import parser_device, with_mattes
from soundini.editing.request.part import FootageKey, key_of
from soundini.editing.request.paths import keyed_path
from soundini.editing.request.unread import refuse_unused_settings
from soundini.editing.sounds import LoadedSound, sound_notes
from soundini.editing.source import open_source
from soundini.editing.stems import choosing_stems, dividing, has_stems, prepare_for_stems
from soundini.editing.warnings import timing_warnings
from soundini.effects.registry import all_effects, find_effect
from soundini.errors import MaskError, Message, SoundiniError
from soundini.events import MaskMade
from soundini.kit.effect import Effect
from soundini.media.notes import input_notes
from soundini.media.photograph import Photograph
from soundini.media.spherical import spherical_title
from soundini.media.video import Video
from soundini.media.video_info import VideoInfo, kept_pixel_format, written_fields
from soundini.models.config import EMBEDDED
from soundini.models.pack import Pack, embedded_pack
from soundini.models.ready import READY_PACK, find_ready
from soundini.models.store import LAPTOP_PACKS
from soundini.rendering.cues.sheet import shown_classes
from soundini.rendering.placement.staging import WORLD, makes_worlds
from soundini.scene.fine_mattes import FineMattes
from soundini.scene.footage import Footage, footage_reader, frame_midpoints
from soundini.scene.masks.clip import ClipToMask
from soundini.scene.masks.spool import MaskSpool
from soundini.scene.objects.followed import follow_figures
from soundini.scene.objects.following import lacks_library, load_network
from soundini.scene.tracking import FLOW_SIDE
from soundini.sound.hearing.looks import lies
from soundini.sound.hearing.table import read_table
from soundini.sound.track.decided import Decided
from soundini.sound.track.deciding import meanings
from soundini.sound.track.hearing import SoundTrack
from soundini.sound.track.opening import quiet_opening
from soundini.sound.track.timeline import Span

if TYPE_CHECKING:
    from soundini.method.terms import UserTerm

_WITHOUT_SAM = Message(
    "figures and the ground get rough outlines, because SAM is not downloaded; run: soundini weights fetch objects"
)
_WITHOUT_TRANSFORMERS = Message(
    "figures and the ground get rough outlines, because SAM needs transformers; "
    'in your clone of soundini, run: pip install ".[objects]"'
)

Recall = Callable[[int, int], Decided | None]
"""Returns the classes and regions that a resumed job has stored for a pass, given its index and its number of frames."""


@dataclass(frozen=True)
class Reading:
    """Options for reading a video, mainly for previews. By default, each :class:`Reach` of the edit is read at full size.

    Args:
        excerpt: the frames to read. Sounds keep the timing that they have in the whole range.
        side: maximum side length in pixels; larger frames are downscaled.
        known: a cache of analysed footage, which is updated in place. The video files must not change.
        is_rough: whether to make approximate masks, with quick mattes and no tracking network.
        is_whole: whether to compute exact masks for all frames up front, including silent ones, so that the edit can be
            replanned with other sounds.
        sounds: the sounds of the frames, if they are loaded already.
        reads_all: whether to read the frames beyond the edit's reaches too.
    """

    excerpt: range | None = None
    side: int | None = None
    known: MutableMapping[FootageKey, Footage] = field(default_factory=dict)
    is_rough: bool = False
    is_whole: bool = False
    sounds: Sequence[LoadedSound] = ()
    reads_all: bool = False


def check_names(request: EditRequest, clip: ClipToMask) -> None:
    """Raise an error for unknown or malformed regions, masks, effects and sound classes. No model is loaded."""
    refuse_unused_settings(request)
    has_table = request.models in (EMBEDDED, READY_PACK, *LAPTOP_PACKS) and not request.listener
    for single in request.per_sound:
        recipe, mask = single.recipe, single.mask
        MaskMaker(clip, recipe, []).check(mask)
        GivenMasks(clip, recipe.region, []).files(mask)
        for each in mask.corrections:
            GivenMasks(clip, recipe.region, [], "keep").files(each)
        if recipe.effect.name and not find_ready(recipe.effect.name):
            find_effect(recipe.effect.name)
        if recipe.sound.heard_as and has_table and not recipe.sound.table:
            meanings(recipe.sound.heard_as, read_table())


def reading_edit(
    request: EditRequest,
    load: Callable[[], Pack],
    reading: Reading | None = None,
    terms: tuple[UserTerm, ...] = (),
    recall: Recall | None = None,
) -> Generator[MaskMade, None, FileEdit]:
    """Read and check the inputs of an edit. Stop iterating to cancel.

    Args:
        load: loads the models. It is called only after the inputs are validated.

    Yields:
        :class:`~soundini.events.MaskMade` for each frame: tracking a mask takes longer than decoding.

    Raises:
        SoundiniError: an input is missing, damaged, or of the wrong kind.
    """
    reading = reading or Reading()
    load = cache(load)
    with open_source(request) as reader:
        if reading.excerpt is None:
            reaches = Reach.of(request, reader, is_whole=reading.is_whole or reading.reads_all)
        else:
            reaches = [replace(Reach.whole(request, reader), frames=reading.excerpt)]
        whole = replace(reaches[0], frames=reaches[0].part)
        is_still = isinstance(reader, Photograph)
        notes = list(reader.notes if is_still else _video_notes(request, reader.info))
        sounds = reading.sounds or load_reaches(request, reader, reaches)
        notes += (note for single in request.per_sound for note in sound_notes(single, reader.info))
        is_padded = reading.excerpt is None and sounds[0].frames != whole.part
        clips = []
        for frames, heard in groupby(sounds, lambda sound: sound.frames):
            clip = clip_of(
                request, reader, replace(reading, excerpt=frames) if is_padded else reading
            )
            if is_padded:
                clip = replace(clip, origin=whole.part.start)
            check_names(request, clip)
            reading.known[reader.info.path, clip.first, clip.stop] = yield from clip.reading()
            clips.append((clip, [*heard]))
        footage = clips[0][0].reader.read(FLOW_SIDE)
        frames, began = footage.frames, Fraction(footage.times[0])
        times = tuple(Fraction(time) - began for time in footage.times)
        if is_padded:
            frames, began, times = whole.part, whole.began, whole.times
            times = (*times[:-1], reader.end - began) if request.end is None else times
        span = None if reading.excerpt else (float(began), float(began + times[-1]))
        try:
            request, passes = yield from planning(
                request, clips, span, load, notes, terms, recall=recall, is_whole=reading.is_whole
            )
        except MaskError:  # a region may be missing from some of the frames, but not from all
            if len(clips) == 1:
                raise
            reading = replace(reading, sounds=load_reaches(request, reader, [joined(reaches)]))
            return (yield from reading_edit(request, load, reading, terms, recall))
    encoder = request.recipe.joint.sound_encoder
    return FileEdit(
        request=request,
        pack=load().with_sound_encoder(encoder),
        info=reader.info,
        passes=tuple(passes),
        frames=frames,
        times=times,
        began=began,
        spools=tuple(
            spool for pass_ in passes for each in pass_.stems for spool in each.region.spools
        ),
        side=reading.side,
        notes=tuple(dict.fromkeys(notes)),
    )


def planning(
    request: EditRequest,
    clips: Sequence[tuple[ClipToMask, Sequence[LoadedSound]]],
    span: Span | None,
    load: Callable[[], Pack],
    notes: list[Message],
    terms: tuple[UserTerm, ...] = (),
    array: np.ndarray | None = None,
    recall: Recall | None = None,
    *,
    is_whole: bool = False,
) -> Generator[MaskMade, None, tuple[EditRequest, list[Pass]]]:
    """Choose the mattes, make the masks of each sound, and plan its passes. This serves both files and arrays.

    Args:
        clips: the frames of each reach, with the sounds that are heard in them.
        span: the seconds at which the part begins and ends. A preview has None, as it reads too little for warnings of timing.
        array: masks to use instead of the request's.
        is_whole: see :class:`Reading`.

    Returns:
        The request with the mattes and the sound encoder that were chosen, and the passes.
    """
    # This reference keeps the tracking network loaded for all objects.
    network = load_network(request.recipe.compute.device)
    indices, heard = count(), []
    for clip, sounds in clips:
        footage = yield from clip.reading()
        stored = (recall and recall(next(indices), len(footage.frames)) for _ in sounds)
        heard.append(
            [_hear(request, *x, footage, load()) for x in zip(sounds, stored, strict=True)]
        )
    covers_ground = request.recipe.mattes != "quick" and any(
        _covers_ground(request.per_sound[x.sound.number], x.track) for each in heard for x in each
    )
    if request.recipe.samples_frames or request.recipe.joint.sound_encoder != "auto":
        request = with_encoder(request, load().sound_encoder)
    of_mattes: list[Message] = []
    request = with_mattes(request, of_mattes, covers_ground=covers_ground)
    covers_ground = covers_ground and request.recipe.mattes == "fine"

    def pack() -> Pack:
        return load().with_sound_encoder(request.recipe.joint.sound_encoder)

    passes: list[Pass] = []
    for (clip, _), in_clip in zip(clips, heard, strict=True):
        footage = clip.reader.read(FLOW_SIDE)
        is_edited = _edited_frames(request, in_clip, footage, load())
        if not is_whole:
            clip.reader.footage = footage.only_where(is_edited)
        if is_edited.any():
            if network is None and (covers_ground or _follows_figures(request)):
                of_mattes.append(_WITHOUT_TRANSFORMERS if lacks_library() else _WITHOUT_SAM)
            yield from _preparing_mattes(request, clip, in_clip, pack, covers_ground=covers_ground)
        corrections: dict[object, MaskSpool] = {}
        for sound, track, stored in in_clip:
            single, own_mask = (
                request.per_sound[sound.number],
                (request, *request.also)[sound.number].mask,
            )
            recipe = single.recipe
            inherited = [text for text in single.mask.keep if text not in own_mask.keep]
            outlines = not shows_only_flames(single, pack, track)
            maker = MaskMaker(
                clip, recipe, notes, corrections, outlines, recipe.samples_frames and not is_whole
            )
            regions = RegionSource(
                maker, single.mask if span else _in_excerpt(single, clip), pack, array, inherited
            )
            region = yield from regions.reading(
                stored.regions if stored else (yield from regions.choosing(track))
            )
            footage = clip.reader.read(FLOW_SIDE)
            with _naming_sound(single, request):
                pass_ = plan_pass(pack(), recipe, footage, region, track, sound.driver, terms=terms)
            if has_stems(recipe):
                stems = stored.stems if stored else (yield from choosing_stems(pass_, regions))
                pass_ = yield from dividing(pass_, stems, regions)
            if span:
                idle = float(footage.times[0]) - span[0], span[1] - float(footage.times[-1])
                pass_ = replace(pass_, idle_seconds=idle)
                quiet = (
                    None
                    if sound.driver
                    else quiet_opening(track.aligned, is_own=single.sound == SELF)
                )
                notes += filter(None, (quiet, *timing_warnings(pass_)))
            passes.append(replace(pass_, number=sound.number))
    notes += of_mattes
    del network
    return request, passes


class _Heard(NamedTuple):
    sound: LoadedSound
    track: SoundTrack
    stored: Decided | None


def _hear(
    request: EditRequest, sound: LoadedSound, stored: Decided | None, footage: Footage, pack: Pack
) -> _Heard:
    """Classify a sound at every frame, reusing earlier results."""
    single = request.per_sound[sound.number]
    with _naming_sound(single, request):
        track = track_of(pack, single.recipe, sound.along(footage.times), stored, sound.track)
    return _Heard(sound, prepare_for_stems(track, single.recipe), stored)


def _edited_frames(
    request: EditRequest,
    heard: Sequence[_Heard],
    footage: Footage,
    pack: Pack,
) -> np.ndarray:
    """Return whether any sound may change each frame."""
    is_edited = np.zeros(len(footage.frames), bool)
    for sound, track, _ in heard:
        single = request.per_sound[sound.number]
        with _naming_sound(single, request):
            driver = (
                sound.driver.along(*frame_midpoints(footage.times))
                if sound.driver
                else track.aligned
            )
            is_edited |= find_edited(single, pack, track, driver)
    return is_edited


def _preparing_mattes(
    request: EditRequest,
    clip: ClipToMask,
    heard: Sequence[_Heard],
    pack: Callable[[], Pack],
    *,
    covers_ground: bool,
) -> Generator[MaskMade]:
    """Attach to a clip the matte sources that its sounds need."""
    pairs = [(request.per_sound[sound.number], track) for sound, track, _ in heard]
    yield from _refining_mattes(
        request,
        clip,
        with_things=any(effect.spot for pair in pairs for effect in _effects(*pair)),
        with_boards=covers_ground or any(_lies_on_ground(x.track) for x in heard),
        is_world=all(x.mask.whole_frame and has_world(pack, x.recipe, track) for x, track in pairs),
    )
    if covers_ground:
        yield from clip.segment_ground(request.recipe)


def _in_excerpt(request: EditRequest, clip: ClipToMask) -> MaskRequest:
    """Return the mask of a request without the tracked keyframes that lie outside an excerpt."""
    mask = request.mask
    if not request.recipe.region.track:
        return mask
    excerpt = (None, *range(clip.first, clip.stop or 0))
    inside = tuple(text for text in mask.paths if keyed_path(text)[0] in excerpt)
    return mask.model_copy(update={"paths": inside or mask.paths})


@contextmanager
def _naming_sound(single: EditRequest, request: EditRequest) -> Iterator[None]:
    """Annotate errors with the sound that caused them."""
    try:
        yield
    except SoundiniError as error:
        if single.driven_by is not None:
            error.add_note(f"the effect follows {single.driven_by}")
        elif request.also and single.sound:
            error.add_note(f"the sound is {single.sound_path}")
        raise


def making_masks(
    request: EditRequest, source: Video | ClipToMask, notes: list[Message], side: int | None = None
) -> Generator[MaskMade, None, tuple[ClipToMask, Iterator[np.ndarray]]]:
    """Return the masks of a request's first sound, without reading any audio. A video must stay open while they are read.

    If the recipe samples, the whole frame is taken for a world, and its masks leave out the cast.

    Args:
        side: maximum side length of a video's masks, in pixels.
    """
    clip = clip_of(request, source, Reading(side=side)) if isinstance(source, Video) else source
    (maker := MaskMaker(clip, request.recipe, notes)).check(request.mask)
    is_world = request.mask.whole_frame and makes_worlds(request.recipe)
    yield from _refining_mattes(request, clip, is_world=is_world)
    if not is_world:
        return clip, (yield from maker.making(request.mask)).edited()
    footage = yield from clip.reading()
    regions = RegionSource(maker, request.mask, embedded_pack, None, ())
    region = yield from regions.reading((WORLD,) * len(footage.frames))
    if region.cast is None:
        notes.append(_WITHOUT_TRANSFORMERS if lacks_library() else _WITHOUT_SAM)
    masks = world_masks(region, footage, clip.pictures())
    return clip, repeat(next(masks), len(footage.frames)) if footage.is_still else masks


def clip_of(request: EditRequest, video: Video, reading: Reading) -> ClipToMask:
    """Describe the frames to read. For a photograph, mask coordinates refer to its original size."""
    info, excerpt = video.info, reading.excerpt
    part = key_of(video, request.start, request.end)[1:]
    first, stop = part if excerpt is None else (excerpt.start, excerpt.stop)
    known = reading.known.get((info.path, first, stop))
    given = video.as_taken() if isinstance(video, Photograph) else video
    ends = [end for end in (info.frame_count, stop) if end is not None]
    return ClipToMask(
        reader=footage_reader(info, first, stop, request.models, known),
        models=request.models,
        given_size=(given.info.height, given.info.width),
        frame_size=size_within((info.height, info.width), reading.side or math.inf),
        side=reading.side,
        video=given,
        first=first,
        origin=first,
        stop=stop,
        whole=None if excerpt is None else part,
        length=max(1, min(ends) - first) if ends else None,
        is_rough=reading.is_rough,
    )


def _covers_ground(request: EditRequest, track: SoundTrack) -> bool:
    """Return whether a sound gets a drawn effect that covers the ground, such as a sea."""
    if request.models != EMBEDDED and way_of(request.recipe, request.models) != "effect":
        return False
    return any("ground" in effect.needs for effect in _effects(request, track))


def _lies_on_ground(track: SoundTrack) -> bool:
    """Return whether a sound shows something that lies on the ground, such as a meadow."""
    shares = track.chosen_classes.mean if track.table else {}
    return any(lies(track.table[name]) for name, share in shares.items() if share)


def _effects(request: EditRequest, track: SoundTrack) -> list[Effect]:
    names, _ = shown_classes(track.chosen_effects, request.recipe.sound.typical)
    return list(filter(None, map(all_effects().get, names)))


def _refining_mattes(
    request: EditRequest,
    clip: ClipToMask,
    *,
    with_things: bool = False,
    with_boards: bool = False,
    is_world: bool = False,
) -> Generator[MaskMade]:
    """Attach fine mattes and tracked figures (people, animals) to a clip. An edit of a single object tracks no figures.

    Args:
        with_things, with_boards: see :func:`follow_figures`.
        is_world: whether the edit replaces everything except its subject, and so selects the figures to track itself.
    """
    if clip.is_rough:
        return
    if request.recipe.mattes == "fine":
        plain = yield from clip.reading()
        video = None if clip.video is None else clip.video.info.path
        mattes = FineMattes(plain, video, device=parser_device(request))
        clip.reader.footage = replace(plain, mattes=mattes)
    if _follows_figures(request) and not is_world:
        yield from clip.reading()
        follow_figures(
            clip.reader,
            request.recipe.compute.device,
            with_things=with_things,
            with_boards=with_boards,
            with_held=any(recipe.samples_frames for recipe in request.recipes),
        )


def _follows_figures(request: EditRequest) -> bool:
    return any(
        x.recipe.effect.figures == "followed" and not x.mask.object for x in request.per_sound
    )


def _video_notes(request: EditRequest, info: VideoInfo) -> Iterator[Message]:
    """Warn about properties of the video that the output does not preserve, such as interlacing."""
    yield from input_notes(request.video)
    if info.is_spherical and not spherical_title(request.video):
        yield Message(
            "{file}: is a 360-degree video; the output loses that flag, so set it again before publishing",
            {"file": request.video},
        )
    pixels = kept_pixel_format(info, request.recipe.output.pixel_format)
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
