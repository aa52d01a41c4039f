"""Open media files with FFmpeg, and list what they contain.

Every reader of this package opens its file here. So each file is checked once, and every error says in one line what is wrong
and what to do.
"""

import re
import stat
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import av
import av.error
from av.audio.stream import AudioStream
from av.container import InputContainer
from av.stream import Disposition
from av.video.stream import VideoStream

from soundini.errors import MediaError
from soundini.media.broken import refuse_broken, refuse_changed_stream
from soundini.media.containers import ISO_BOXES, is_cut_off, read_at
from soundini.media.file_cache import once_per_file
from soundini.media.foreign import refuse_foreign, unsupported_kind
from soundini.media.pyav import printable

_UNREAD_BYTES = re.compile(r"\(\d+ bytes not processed\)")


@dataclass(frozen=True)
class Contents:
    """What the header of a media file lists.

    Attributes:
        format: FFmpeg's names for the container, joined by commas.
        seconds: the length, or None if it is not stated.
        video_count: the number of video streams, of which players show one. Cover art is excluded.
        is_image: whether the format is a still-image format. Such a file can still hold a sequence of images.
        subtitle_codecs: the codec of each subtitle track, or an empty string if it is not known.
        default_tracks: for each sound track, whether it is marked as the one to play.
        is_plain_wav: whether it is a WAV file with uncompressed samples.
        tags: the metadata of the file and of its first sound track, by FFmpeg's names.
        chapters: as PyAV returns them.
    """

    format: str
    seconds: float | None
    video_count: int
    is_image: bool
    subtitle_codecs: tuple[str, ...]
    has_cover: bool
    has_attachments: bool
    default_tracks: tuple[bool, ...]
    is_plain_wav: bool
    tags: Mapping[str, str]
    chapters: tuple[Any, ...]


def open_input(path: Path) -> InputContainer:
    """Open a local video, sound or image file. Network addresses are never opened."""
    # FFmpeg searches a WAV's samples for a hidden codec, such as DTS. That takes 20 ms, and need not be repeated.
    options = {"max_probe_packets": "1"} if contents_of(path).is_plain_wav else {}
    with _explaining_errors(path):
        return _open(path, **options)


@once_per_file()
def contents_of(path: Path) -> Contents:
    """List the contents of a file, or raise a ``MediaError`` if it is unreadable, broken or not a media file."""
    check_readable(path)
    with _explaining_errors(path):
        refuse_foreign(path)
        refuse_broken(path)
        with _open(path) as container:
            name, streams = container.format.name, container.streams
            has_codec = any(stream.codec_context for stream in streams)
            if not has_codec and name.startswith("mov") and is_cut_off(path):
                raise _incomplete(path)
            is_text = name == "tty"  # FFmpeg renders text files as video
            if (is_text or not (streams.video or streams.audio)) and (
                error := unsupported_kind(path)
            ):
                raise error
            refuse_changed_stream(path, container)
            return _list_contents(container)


def check_readable(path: Path) -> None:
    """Refuse what cannot be a media file: a missing or empty file, a folder, a pipe or a device."""
    try:
        status = path.stat()
    except FileNotFoundError, NotADirectoryError:
        if path.parts[:1] in (("http:",), ("https:",), ("ftp:",)):
            raise MediaError(
                "{file}: is an address; download the file, and name it", file=path
            ) from None
        raise MediaError("{file}: no such file; check the path", file=path) from None
    except (OSError, ValueError) as error:  # the file system does not allow the name
        raise MediaError(
            "{file}: cannot be read ({why}); check the path", file=path, why=reason(error)
        ) from None
    if stat.S_ISDIR(status.st_mode):
        raise MediaError("{file}: is a folder; give the file itself", file=path)
    if not stat.S_ISREG(status.st_mode):
        raise MediaError("{file}: is not a plain file; copy it to disk first", file=path)
    if status.st_size == 0:
        raise MediaError("{file}: is empty (0 bytes); copy or export it again", file=path)


def find_video(container: InputContainer) -> VideoStream | None:
    """Return the video stream that players show: the default one, otherwise the first.

    Cover art is ignored, and a still image is only the fallback if there is no moving stream.
    """
    streams = _moving_streams(container) or _without_covers(container)
    return next(filter(is_default, streams), next(iter(streams), None))


def is_default(stream: VideoStream | AudioStream) -> bool:
    """Return whether a stream is marked as the one to play. In MP4, that is every enabled track."""
    return Disposition.default in stream.disposition


def reason(error: Exception) -> str:
    """Return FFmpeg's or Pillow's description of an error, without numbers and file names."""
    words = getattr(error, "strerror", None) or str(error) or type(error).__name__
    return " ".join(_UNREAD_BYTES.sub("", words).split())


def _open(path: Path, **options: str) -> InputContainer:
    # Logging can deadlock: the decoder waits for Python, which closes the decoder. Other libraries may have enabled it.
    av.logging.set_level(None)
    # A playlist can contain addresses. The whitelist restricts FFmpeg to local files.
    options["protocol_whitelist"] = "file"
    options["default_fps"] = "10"  # browsers show an APNG without delays at this rate
    return av.open(f"file:{path}", "r", options=options)


def _list_contents(container: InputContainer) -> Contents:
    name, tracks, chapters = container.format.name, container.streams.audio, container.chapters()
    tags = {**container.metadata, **(tracks[0].metadata if tracks else {})}
    shown, moving = _without_covers(container), _moving_streams(container)
    codec = tracks[0].codec_context.name if tracks and tracks[0].codec_context else ""
    return Contents(
        format=name,
        seconds=container.duration / av.time_base if container.duration else None,
        video_count=len(moving or shown[:1]),
        is_image=name.endswith("_pipe") or name in ("image2", "ico") or bool(shown and not moving),
        subtitle_codecs=tuple(x.name if x.cctx else "" for x in container.streams.subtitles),
        has_cover=len(shown) < len(container.streams.video),
        has_attachments=bool(container.streams.attachments),
        default_tracks=tuple(map(is_default, tracks)),
        is_plain_wav=name == "wav" and codec.startswith("pcm_"),
        tags={name: printable(value) for name, value in tags.items()},
        chapters=tuple(chapters),
    )


def _without_covers(container: InputContainer) -> list[VideoStream]:
    return [s for s in container.streams.video if Disposition.attached_pic not in s.disposition]


def _moving_streams(container: InputContainer) -> list[VideoStream]:
    """Return the video streams without covers, and without the single images of AVIF and HEIC, which have no duration."""
    streams = _without_covers(container)
    if not container.format.name.startswith("mov"):
        return streams
    return [s for s in streams if s.frames != 1 or s.duration or s.time_base != 1]


@contextmanager
def _explaining_errors(path: Path) -> Iterator[None]:
    try:
        yield
    except PermissionError:
        raise MediaError("{file}: permission denied; check who may read it", file=path) from None
    except (av.error.FFmpegError, ValueError, OSError) as error:
        if read_at(path, 4, 4) in ISO_BOXES:
            raise _incomplete(path) from None
        raise unsupported_kind(path) or MediaError(
            "{file}: is not a video, sound or image file that FFmpeg knows ({why}); "
            "convert it to mp4, wav or png first",
            file=path,
            why=reason(error),
        ) from None


def _incomplete(path: Path) -> MediaError:
    return MediaError(
        "{file}: the file is incomplete (its index, the moov atom, is missing or damaged); "
        "copy or record it again",
        file=path,
    )
