"""Read everything that an edit needs of its files, once, before anything is computed."""

from __future__ import annotations

import math
from collections.abc import Callable, Generator, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from fractions import Fraction
from itertools import islice, pairwise
from pathlib import Path

import numpy as np
import torch
import torch.nn.functional as F

from soundini.config.recipe import Recipe, SoundConfig
from soundini.editing.camera import CameraPath
from soundini.editing.methods import METHODS
from soundini.editing.motion import EffectMotion, effect_motion
from soundini.editing.painting import look_of
from soundini.editing.window import text_space
from soundini.effects.stage import STAGED
from soundini.errors import ConfigError, MediaError, Message, Option
from soundini.events import MaskMade
from soundini.joint.protocol import KnowsSoundClasses
from soundini.kinds import KINDS
from soundini.masks.parts import first_seen
from soundini.masks.requested import MaskSpool, make_masks
from soundini.masks.tracking import FLOW_SIDE
from soundini.media.color import COMMON, RGB
from soundini.media.decoding import choose_track, describe_tracks
from soundini.media.limits import SOUND_SECONDS
from soundini.media.loudness import full_level
from soundini.media.notes import input_notes
from soundini.media.opening import contents_of, open_input
from soundini.media.sound import Sound, load_sound, require_audible
from soundini.media.video import Video
from soundini.media.video_info import VideoInfo, kept_format, written_fields
from soundini.packs.pack import Encoders, ModelPack, paints
from soundini.request.edit import SELF, EditRequest, MaskRequest
from soundini.request.part import part_bounds
from soundini.soundtrack.align import UNSEEN, SoundTrack, align_sound, align_strength, placed
from soundini.soundtrack.names import described_kind
from soundini.surfaces.looks import LOOKS
from soundini.weights.store import LIGHT_PACK, OWN_SOUND_ENCODER

LONGEST_WINDOW = 10
"""Seconds of sound around a frame that the models with the longest window use."""

HEARD_PER_SECOND = 4
GLIMPSED_FRAMES = 49
GLIMPSE_STEP = 16
"""A region is chosen by the sound at so many moments a second, and by every so many of the first frames."""

STEADIED = 1.5
"""Seconds over which the sound is averaged for a material."""

SAME_LENGTH = 0.05
"""Seconds by which the lengths of two tracks of one recording may differ."""


@dataclass(frozen=True, eq=False)
class PlacedSound:
    """A sound and its place along the frames.

    Args:
        config: settings, with the place given as an offset alone.
        began: seconds of the recording at the first frame, if it belongs to the pictures; otherwise 0.
    """

    sound: Sound
    config: SoundConfig
    began: float = 0.0


@dataclass(frozen=True, eq=False)
class Timeline:
    """The times of the frames, and the sounds along them.

    Args:
        times: start of each frame, seconds from the first; and the end of the last.
        sound: what the effect is.
        driver: a sound that says how strong the effect is in place of ``sound``, or None.
        began: time of the first frame in the video, seconds.
        first: number of the first frame in the video.
        camera: path of the camera through these frames. Without it, places of effects are chosen in every frame by itself.
    """

    times: Sequence[float]
    sound: PlacedSound
    driver: PlacedSound | None = None
    began: float = 0.0
    first: int = 0
    camera: CameraPath | None = None

    @property
    def cuts(self) -> tuple[int, ...]:
        """The frames at which another shot begins, counted from the first."""
        return () if self.camera is None else self.camera.cuts

    def align(self, pack: Encoders, recipe: Recipe) -> tuple[SoundTrack, EffectMotion | None]:
        """Return what each frame hears, how strong its effect is, and how effects move.

        A text chooses the effect if the models can draw what it describes.

        Raises:
            ConfigError: the method only draws effects, and the joint space knows none of them.
        """
        joint = pack.joint
        drawn = KINDS.keys() & (joint.sound_classes if isinstance(joint, KnowsSoundClasses) else ())
        if not METHODS[recipe.method].samples and not drawn:
            raise ConfigError(
                "these models know no effect that can be drawn; use {option}, or another method",
                option=Option("models", "embedded"),
            )
        middles = [(a + b) / 2 for a, b in pairwise(self.times)]
        seconds = self.times[-1]
        sound = self.sound
        config = sound.config
        words = recipe.guidance.words
        described = ""
        if words and drawn and not config.heard_as:
            described = described_kind(words, text_space(pack))
            described = described if described in drawn else ""
            config = config.model_copy(update={"heard_as": described})
        track = align_sound(
            sound.sound, middles, seconds, joint, config, sound.began, inside=paints(pack)
        )
        track = replace(track, described=described)
        if paints(pack):
            track = _with_materials(track, pack, words, seconds)
        strength = track.strength
        if (driver := self.driver) is not None:
            _, levels = align_strength(driver.sound, middles, seconds, driver.config, driver.began)
            strength = torch.from_numpy(levels)
        strength = (recipe.effect.amount * strength).clamp(0, 1)
        if paints(pack):  # a release never quite ends, and every shot in it would be sampled
            strength = strength * (strength >= UNSEEN)
        track = replace(track, strength=strength)
        motion = effect_motion(
            joint,
            track,
            self.times[:-1],
            recipe.sampling,
            began=self.began,
            first_index=self.first,
            camera=self.camera,
        )
        if motion is not None and self.camera and not STAGED.isdisjoint(motion.names):
            motion = replace(motion, stages=self.camera.stages())
        return track, motion


@dataclass(frozen=True, eq=False)
class Inputs:
    """The contents of the files of an edit by one sound.

    Args:
        times: as in :class:`Timeline`, exactly.
        began: time of the first frame in the video, exactly.
        masks: one for each frame, on disk until it is closed.
        notes: what was assumed, one line each.
        region: the parts of the scene that were chosen for the edit, if the request leaves that open.
    """

    info: VideoInfo
    timeline: Timeline
    times: tuple[Fraction, ...]
    began: Fraction
    masks: MaskSpool
    notes: tuple[Message, ...]
    region: str = ""


def _with_materials(track: SoundTrack, pack: ModelPack, words: str, seconds: float) -> SoundTrack:
    """Give a track the targets of a prior that paints. Words take the place of the sound."""
    meant = _steadied(track, seconds)
    if words:
        meant = pack.looks.embed_words(words).expand_as(meant)
    elif pack.sound_encoder == OWN_SOUND_ENCODER:
        meant = pack.looks.of_scenes(meant)
    return replace(track, meant=meant, embeds=pack.looks.targets(meant))


def _steadied(track: SoundTrack, seconds: float) -> torch.Tensor:
    """Average the embeddings over :data:`STEADIED` seconds, the loud moments most. A pause is not another sound."""
    reach = min(round(STEADIED / 2 * len(track.meant) / max(seconds, 1e-3)), len(track.meant))
    weighted = (track.meant * (track.strength[:, None] ** 2 + 1e-3)).T
    return F.normalize(F.avg_pool1d(weighted, 2 * reach + 1, 1, reach).T, dim=-1)


def read_inputs(
    request: EditRequest, load: Callable[[], Encoders]
) -> Generator[MaskMade, None, Inputs]:
    """Read and check all files of an edit by one sound. Stop iterating to cancel.

    Args:
        load: loads the models, if they have to choose the region.

    Yields:
        :class:`~soundini.events.MaskMade` for each frame: masks that follow the picture take longer than reading it.

    Raises:
        SoundiniError: an input is missing, damaged, or of the wrong kind.
    """
    is_placed = request.mask.has_region or request.mask.whole_frame
    is_open = request.models == LIGHT_PACK and not is_placed
    side = None if request.mask.region or is_open else FLOW_SIDE  # parts are found in full size
    with Video(request.video, side=side) as reader:
        info = reader.info
        first, stop = part_bounds(reader, request.start, request.end)
        sound, driver = load_sounds(request, reader, first, stop)
        notes = [*_track_notes(request), *_picture_notes(request, info)]
        region = ""
        if is_open and paints(pack := load()):
            region = _suited_region(request, pack, sound, reader, first, stop)
            request = request.model_copy(update={"mask": MaskRequest(region=region)})
        camera = CameraPath()
        masks, moments = yield from _spool_masks(reader, request, first, stop, notes, camera)
    try:
        began = moments[0]
        times = tuple(moment - began for moment in moments)
        seconds = float(times[-1])
        if seconds > SOUND_SECONDS.value:  # a damaged file may claim an endless frame
            what = Message("the part to edit lasts {seconds:.0f} s", {"seconds": seconds})
            raise SOUND_SECONDS.exceeded(request.video, what)
        timeline = Timeline(
            times=[float(time) for time in times],
            sound=sound,
            driver=driver,
            began=float(began),
            first=first,
            camera=camera,
        )
        return Inputs(info, timeline, times, began, masks, tuple(notes), region)
    except BaseException:
        masks.close()
        raise


def suited_region(
    pack: ModelPack,
    recipe: Recipe,
    sound: PlacedSound,
    seconds: float,
    frames: Iterable[np.ndarray],
) -> str:
    """Name the parts of a scene that suit an edit's text, or else its sound.

    Args:
        seconds: length of the edit.
        frames: a few of its frames.
    """
    times = np.linspace(0, seconds, 1 + math.ceil(seconds * HEARD_PER_SECOND)).tolist()
    track, _ = Timeline(times, sound).align(pack, recipe)
    return first_seen(LOOKS[look_of(pack, track)].regions, frames)


def _suited_region(
    request: EditRequest,
    pack: ModelPack,
    sound: PlacedSound,
    reader: Video,
    first: int,
    stop: int | None,
) -> str:
    begin, end = _span(request, reader, first, stop)
    seconds = min(end - begin, SOUND_SECONDS.value)
    glimpsed = first + GLIMPSED_FRAMES
    frames = islice(reader.frames(first, min(stop or glimpsed, glimpsed)), 0, None, GLIMPSE_STEP)
    return suited_region(pack, request.recipe, sound, seconds, (frame.rgb for frame in frames))


def load_sounds(
    request: EditRequest, reader: Video, first: int, stop: int | None
) -> tuple[PlacedSound, PlacedSound | None]:
    """Load the sound of a part of the video, and the one that drives its strength, if any."""
    sound, config = _load_sound(request, reader, first, stop)
    start = next(islice(reader.times(), first, None), None)
    if start is None:
        raise _no_frame(request)
    began = float(start)
    placed_sound = PlacedSound(sound, config, began if request.sound == SELF else 0.0)
    if request.driven_by is None:
        return placed_sound, None
    driver = _load_sound(_driver_request(request, config), reader, first, stop)
    return placed_sound, PlacedSound(*driver, began if request.driven_by == SELF else 0.0)


def _driver_request(request: EditRequest, config: SoundConfig) -> EditRequest:
    """Return the same request with the driver as its sound.

    The video's own sound stays with its pictures. Another file starts where the sound starts. If both have the same length, they
    are taken for tracks of one recording and cut alike.

    Args:
        config: settings of the sound, with its place given as an offset alone.
    """
    assert request.driven_by is not None
    sound = request.recipe.sound.model_copy(update={"track": 0, "begin": "", "end": ""})
    if request.driven_by == SELF:
        plain = SoundConfig()
        places = ("at", "loudest_at", "offset", "loop")
        sound = sound.model_copy(update={name: getattr(plain, name) for name in places})
    elif request.sound != SELF:
        place = {"at": "", "loudest_at": "", "offset": config.offset}
        if _are_cut_alike(request):
            place |= {"begin": request.recipe.sound.begin, "end": request.recipe.sound.end}
        sound = sound.model_copy(update=place)
    recipe = request.recipe.model_copy(update={"sound": sound})
    return request.model_copy(update={"sound": request.driven_by, "recipe": recipe})


def _are_cut_alike(request: EditRequest) -> bool:
    """Return whether a part of the sound is used, and the driver is another file of the same length."""
    config = request.recipe.sound
    if SELF in (request.sound, request.driven_by or SELF) or not (config.begin or config.end):
        return False
    files = (request.sound_path, Path(request.driven_by or ""))
    lengths = [contents_of(path).seconds or 0 for path in files]
    return max(lengths) - min(lengths) < SAME_LENGTH


def _load_sound(
    request: EditRequest, reader: Video, first: int, stop: int | None
) -> tuple[Sound, SoundConfig]:
    """Load the part of the sound that the frames need, and all of it if it repeats."""
    settings = request.recipe.sound
    path = request.sound_path
    own = request.sound == SELF
    used = {"track": settings.track, "part": settings.part}
    start = 0.0
    stop_at = None
    needed = None

    def when(moment: Fraction | int) -> float:
        seconds = moment if isinstance(moment, Fraction) else _time_of(request, reader, moment)
        return float(seconds - (0 if own else _time_of(request, reader, first)))

    def loudest() -> float:
        return full_level(load_sound(path, end=0.0, **used)).loudest

    settings = placed(settings, when, loudest, own=own)
    if not settings.loop:
        begin, end = _span(request, reader, first, stop)
        shift = settings.offset + (0.0 if own else begin)
        around = max(settings.window, LONGEST_WINDOW) / 2
        around = min(around, max(0.0, (SOUND_SECONDS.value - (end - begin)) / 2))
        start = max(0.0, begin - shift - around)
        stop_at = max(0.0, end - shift) + around
        # a truncated video is edited as far as it goes, but the loudness of a truncated sound is unknown
        needed = max(0.0, end - shift) if own else None
    sound = load_sound(path, start=start, end=stop_at, needed=needed, **used)
    named = Message("sound track {track} of {file}", {"track": settings.track, "file": path})
    require_audible(sound, named if settings.track else path)
    return sound, settings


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
        raise _no_frame(request)
    begin = float(times[0])
    end = float(times[-1])
    if stop is None or len(times) <= stop - first:  # to the end of the last frame
        end += float(1 / reader.info.frame_rate)
        end = max(end, float(reader.info.duration or 0)) if stop is None else end
    return begin, end


def _track_notes(request: EditRequest) -> Iterator[Message]:
    """Say which of several sound tracks is used, if the user did not choose one, and how another sound is cut."""
    if _are_cut_alike(request):
        yield Message(
            "{file}: is as long as {sound}, so it is taken for a track of the same recording, and the same part is used",
            {"file": Path(request.driven_by or ""), "sound": Path(request.sound)},
        )
    path = request.sound_path
    if request.recipe.sound.track or len(contents_of(path).default_tracks) < 2:
        return
    with open_input(path) as container:
        tracks = describe_tracks(container)
    chosen = (choose_track(path) or 0) + 1
    yield Message(
        "{file}: uses sound track {track} of {there}; choose another with {option}",
        {"file": path, "track": chosen, "there": tracks, "option": Option("sound.track")},
    )


def _picture_notes(request: EditRequest, info: VideoInfo) -> Iterator[Message]:
    """Say what may look different from what the user expects."""
    yield from input_notes(request.video)
    if request.sound != SELF:
        yield from input_notes(request.sound_path, pictures=False)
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


def _time_of(request: EditRequest, reader: Video, frame: int) -> Fraction:
    found = next(islice(reader.times(), frame, None), None)
    if found is None:
        raise MediaError(
            "the sound cannot be laid at frame {frame}: {file} ends before; choose an earlier one",
            frame=frame,
            file=request.video,
        )
    return found


def _no_frame(request: EditRequest) -> MediaError:
    return MediaError(
        "{file} has no frame at {start}; choose an earlier {option}",
        file=request.video,
        start=request.start,
        option=Option("start"),
    )


def _spool_masks(
    reader: Video,
    request: EditRequest,
    first: int,
    stop: int | None,
    notes: list[Message],
    camera: CameraPath,
) -> Generator[MaskMade, None, tuple[MaskSpool, list[Fraction]]]:
    """Read the part once, for its masks, the camera's path, and the times of the frames."""
    times: list[Fraction] = []
    last = Fraction(0)

    def frames() -> Iterator[np.ndarray]:
        nonlocal last
        for frame in reader.frames(first, stop):
            times.append(frame.time)
            last = frame.duration
            camera.add(frame.rgb)
            yield frame.rgb
        if not times:
            raise _no_frame(request)

    ends = [end for end in (reader.info.frame_count, stop) if end is not None]
    total = max(1, min(ends) - first) if ends else None
    spool = MaskSpool()
    try:
        region = request.recipe.region
        for mask in make_masks(request.mask, region, reader, frames(), first, stop, notes):
            spool.add(mask)
            yield MaskMade(len(spool), total)
    except BaseException:
        spool.close()
        raise
    return spool, [*times, times[-1] + last]
