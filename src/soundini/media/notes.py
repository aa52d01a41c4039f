"""Tell the user which parts of an input video the output drops or converts, such as a cover or HDR."""

from collections.abc import Iterator
from fractions import Fraction
from pathlib import Path

from av.video.format import VideoFormat

from soundini.errors import MediaError, Message
from soundini.media.containers import moov_box
from soundini.media.opening import contents_of
from soundini.media.subtitles import TEXT_CODECS
from soundini.media.video import Video
from soundini.media.video_info import VideoInfo, read_info
from soundini.media.writer import timecode_of

_TELEMETRY_TRACKS = (b"gpmd", b"camm", b"djmd", b"rtmd")
"""Formats of the data tracks that cameras of GoPro, Google, DJI and Sony record."""
_OPAQUE_ALPHA = 250
"""Minimum alpha of an opaque pixel. It is below 255 because compression changes alpha a little."""


def input_notes(path: Path) -> tuple[Message, ...]:
    """Return a one-line note for each part of a video that an edit drops or converts. Sound, chapters and text are kept."""
    return tuple(_video_notes(path)) if contents_of(path).video_count else ()


def _video_notes(path: Path) -> Iterator[Message]:
    contents = contents_of(path)
    if contents.video_count > 1:
        yield Message(
            "{file}: holds {count} films side by side, and only one is edited; if it is from a camera with two lenses, "
            "export the whole picture with the camera's program first",
            {"file": path, "count": contents.video_count},
        )
    if not TEXT_CODECS.issuperset(contents.subtitle_codecs):
        yield Message("{file}: its subtitles are not in the output", {"file": path})
    if contents.has_cover:
        yield Message("{file}: its cover picture is not in the output", {"file": path})
    if contents.has_attachments:
        yield Message("{file}: the files attached to it are not in the output", {"file": path})
    moov = moov_box(path)
    if any(track in moov for track in _TELEMETRY_TRACKS):
        yield Message(
            "{file}: what the camera recorded beside the film, such as places and movements, is not in the output",
            {"file": path},
        )
    try:
        info = read_info(path)
        is_transparent = _is_transparent(info)
    except MediaError:  # the file may be used for its sound alone
        return
    if is_transparent:
        yield Message("{file}: its transparency is not in the output", {"file": path})
    if (timecode := dict(info.about).get("timecode")) and not timecode_of(info, Fraction(0)):
        yield Message(
            "{file}: its timecode {timecode} cannot be written at {rate:.6g} frames a second, and is not in the output",
            {"file": path, "timecode": timecode, "rate": float(info.frame_rate)},
        )
    if info.hdr is not None:
        yield Message(
            "{file}: has HDR or wide colours ({kind}); the output has ordinary ones (BT.709, 8 bits)",
            {"file": path, "kind": info.hdr.hdr_reason()},
        )


def _is_transparent(info: VideoInfo) -> bool:
    """Return whether the first frame of a video is transparent somewhere."""
    has_alpha = any(component.is_alpha for component in VideoFormat(info.pixel_format).components)
    if not has_alpha and info.codec not in (
        "vp8",
        "vp9",
    ):  # WebM stores alpha apart from the colours
        return False
    with Video(info.path, alpha=True) as video:
        alpha = next(video.frames()).alpha
    return alpha is not None and int(alpha.min()) < _OPAQUE_ALPHA
