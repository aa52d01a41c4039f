"""Reports what an edit drops or converts of its input files."""

from collections.abc import Iterator
from contextlib import closing
from fractions import Fraction
from pathlib import Path

from av.video.format import VideoFormat

from soundini.errors import MediaError, Message
from soundini.media.containers import header
from soundini.media.opening import contents_of
from soundini.media.video import Video
from soundini.media.video_info import VideoInfo, read_info
from soundini.media.writer import timecode_of

_TELEMETRY = (b"gpmd", b"camm", b"djmd", b"rtmd")
"""Marks of the data that cameras of GoPro, Google, DJI and Sony record."""


_OPAQUE = 250
"""Alpha from which a pixel counts as opaque, because compression changes it a little."""


def left_out(path: Path) -> Message | None:
    """Return the notes of :func:`input_notes` as one message, or None if there are none."""
    notes = input_notes(path)
    if len(notes) < 2:
        return next(iter(notes), None)
    return Message("{notes}", {"notes": notes})


def input_notes(path: Path) -> tuple[Message, ...]:
    """Describe in one line each what an edit drops or converts of a video.

    Sound tracks and chapters are not mentioned, because :class:`soundini.media.writer.VideoWriter` keeps them.
    """
    return tuple(_video_notes(path))


def _video_notes(path: Path) -> Iterator[Message]:
    contents = contents_of(path)
    if contents.films > 1:
        yield Message(
            "{file}: holds {count} films side by side, and only one is edited; if it is from a camera with two lenses, "
            "export the whole picture with the camera's program first",
            {"file": path, "count": contents.films},
        )
    if not contents.films:
        return
    if contents.has_subtitles:
        yield Message("{file}: its subtitles are not in the output", {"file": path})
    if contents.has_cover:
        yield Message("{file}: its cover picture is not in the output", {"file": path})
    if contents.has_attachments:
        yield Message("{file}: the files attached to it are not in the output", {"file": path})
    if any(mark in header(path) for mark in _TELEMETRY):
        yield Message(
            "{file}: what the camera recorded beside the film, such as places and movements, is not in the output",
            {"file": path},
        )
    try:
        info = read_info(path)
        hdr = info.hdr
        is_transparent = _may_have_alpha(info) and _is_transparent(path)
    except MediaError:  # the file may be used for its sound alone
        return
    if is_transparent:
        yield Message("{file}: its transparency is not in the output", {"file": path})
    if (timecode := dict(info.about).get("timecode")) and not timecode_of(info, Fraction(0)):
        yield Message(
            "{file}: its timecode {timecode} cannot be written at {rate:.6g} frames a second, and is not in the output",
            {"file": path, "timecode": timecode, "rate": float(info.frame_rate)},
        )
    if hdr is not None:
        yield Message(
            "{file}: has HDR or wide colours ({kind}); the output has ordinary ones (BT.709, 8 bits)",
            {"file": path, "kind": hdr.hdr_reason()},
        )


def _may_have_alpha(info: VideoInfo) -> bool:
    """Return whether a video can have an alpha channel. WebM keeps it apart from the pixel format."""
    components = VideoFormat(info.pixel_format).components
    return info.codec in ("vp8", "vp9") or any(component.is_alpha for component in components)


def _is_transparent(path: Path) -> bool:
    """Return whether the first frame of a video is transparent somewhere."""
    with Video(path, alpha=True) as reader, closing(reader.frames()) as frames:
        alpha = next(frames).alpha
    return alpha is not None and int(alpha.min()) < _OPAQUE
