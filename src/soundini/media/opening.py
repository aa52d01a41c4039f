"""Opens media files. Errors say in one line what is wrong and what to do."""

import re
import stat
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any, cast

import av
import av.error
from av.audio.stream import AudioStream
from av.container import InputContainer
from av.packet import Packet
from av.video.frame import VideoFrame
from av.video.stream import VideoStream

from soundini.errors import MediaError
from soundini.media.broken import refuse_broken
from soundini.media.containers import ISO_BOXES, is_cut_off, read_at
from soundini.media.file_cache import once_per_file
from soundini.media.foreign import refuse_foreign, unsupported_kind
from soundini.media.pyav import drop_illegible

_TEXT = "tty"
"""FFmpeg's name for text that it draws as pictures."""
_UNREAD_BYTES = re.compile(r"\(\d+ bytes not processed\)")
_DEFAULT = 0x1  # AV_DISPOSITION_DEFAULT. In MP4, the track is switched on.
_ATTACHED_PICTURE = 0x400  # AV_DISPOSITION_ATTACHED_PIC: the cover of a music file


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


def open_input(path: Path) -> InputContainer:
    """Open a local video, sound or image file. Network addresses are never opened."""
    check_readable(path)
    try:
        refuse_foreign(path)
        refuse_broken(path)
        container = _open(path)
        known = any(stream.codec_context for stream in container.streams)
        if not known and container.format.name.startswith("mov") and is_cut_off(path):
            container.close()
            raise _incomplete(path)
        has_media = container.streams.video or container.streams.audio
        is_doubtful = container.format.name == _TEXT or not has_media
        if is_doubtful and (kind := unsupported_kind(path)):
            container.close()
            raise kind
        _seen_contents(path)[:] = [_contents(container)]
        return container
    except PermissionError:
        raise MediaError("{file}: permission denied; check who may read it", file=path) from None
    except (av.error.FFmpegError, ValueError, OSError) as error:
        raise _unknown(path, error) from None


@dataclass(frozen=True)
class Contents:
    """The contents that the header of a media file lists.

    Attributes:
        format: FFmpeg's names for the container.
        seconds: length, or None if it is not stated.
        films: number of moving pictures, of which players show one; 0 in a file without pictures.
        has_cover: whether there is a picture that programs show in place of the film.
        has_attachments: whether there are files of other kinds in it.
        default_tracks: for each sound track, whether it is marked as the one to play.
        tags: metadata of the file and its first sound track, by FFmpeg's names.
        chapters: as PyAV returns them.
    """

    format: str
    seconds: float | None
    films: int
    has_subtitles: bool
    has_cover: bool
    has_attachments: bool
    default_tracks: tuple[bool, ...]
    tags: Mapping[str, str]
    chapters: tuple[Any, ...]


def contents_of(path: Path) -> Contents:
    """List the contents of a file. This does not open a file again that :func:`open_input` has opened."""
    if seen := _seen_contents(path):
        return seen[0]
    with open_input(path) as container:
        return _contents(container)


@once_per_file()
def _seen_contents(path: Path) -> list[Contents]:
    """Return the list in which :func:`open_input` leaves the contents of this version of a file."""
    return []


def _contents(container: InputContainer) -> Contents:
    tracks = container.streams.audio
    chapters = container.chapters()
    for chapter in chapters:
        drop_illegible(chapter.get("metadata", {}))
    return Contents(
        format=container.format.name,
        seconds=container.duration / av.time_base if container.duration else None,
        films=len(moving_pictures(container)) or int(bool(_without_covers(container))),
        has_subtitles=bool(container.streams.subtitles),
        has_cover=len(_without_covers(container)) < len(container.streams.video),
        has_attachments=bool(container.streams.attachments),
        default_tracks=tuple(map(is_default, tracks)),
        tags={**container.metadata, **(tracks[0].metadata if tracks else {})},
        chapters=tuple(chapters),
    )


def _open(path: Path) -> InputContainer:
    # Logging can deadlock: the decoder waits for Python, which closes the decoder. Other libraries may have enabled it.
    av.logging.set_level(None)
    # A playlist can contain addresses. The whitelist restricts FFmpeg to local files.
    container = av.open(f"file:{path}", "r", options={"protocol_whitelist": "file"})
    for tagged in (container, *container.streams):
        drop_illegible(tagged.metadata)
    return container


def packets_of(container: InputContainer, stream: VideoStream | AudioStream) -> Iterator[Packet]:
    """Yield the packets of a stream, and an empty one at the end, which flushes the decoder.

    PyAV fails at the first packet of a stream that begins midway, but can continue after it.
    """
    while True:
        try:
            yield from container.demux(stream)
            return
        except IndexError:
            continue


def frames_of(container: InputContainer, stream: VideoStream) -> Iterator[VideoFrame]:
    for packet in packets_of(container, stream):
        for frame in packet.decode():
            yield cast("VideoFrame", frame)


def find_video(container: InputContainer) -> VideoStream | None:
    """Return the video stream that players show, or None.

    That is the default one, otherwise the first. Covers do not count, and a still picture only counts if there is no film.
    """
    streams = moving_pictures(container) or _without_covers(container)
    return next(filter(is_default, streams), next(iter(streams), None))


def moving_pictures(container: InputContainer) -> list[VideoStream]:
    return [s for s in _without_covers(container) if not is_still(container, s)]


def _without_covers(container: InputContainer) -> list[VideoStream]:
    return [s for s in container.streams.video if not int(s.disposition) & _ATTACHED_PICTURE]


def is_default(stream: VideoStream | AudioStream) -> bool:
    return bool(int(stream.disposition) & _DEFAULT)


def is_still(container: InputContainer, stream: VideoStream) -> bool:
    """Return whether a stream is a single picture without a duration, as in AVIF and HEIC files."""
    is_one = stream.frames == 1 and not stream.duration and stream.time_base == 1
    return container.format.name.startswith("mov") and is_one


def reason(error: Exception) -> str:
    """Return FFmpeg's or Pillow's description of an error, without numbers and file names."""
    words = getattr(error, "strerror", None) or str(error) or type(error).__name__
    return " ".join(_UNREAD_BYTES.sub("", words).split())


def _unknown(path: Path, error: Exception) -> MediaError:
    if read_at(path, 4, 4) in ISO_BOXES:
        return _incomplete(path)
    return unsupported_kind(path) or MediaError(
        "{file}: is not a video, sound or image file that FFmpeg knows ({why}); "
        "convert it to mp4, wav or png first",
        file=path,
        why=reason(error),
    )


def _incomplete(path: Path) -> MediaError:
    return MediaError(
        "{file}: the file is incomplete (its index, the moov atom, is missing or damaged); "
        "copy or record it again",
        file=path,
    )
