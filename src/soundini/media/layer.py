"""Export the effect of an edit as a transparent *layer*. Composited over the source in an editor, it reproduces the edit.

A layer is a ProRes 4444 ``.mov``, a VP9 ``.webm``, or a folder of numbered PNGs. Exported masks use the same writers.
"""

import itertools
import re
import secrets
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import replace
from fractions import Fraction
from pathlib import Path
from typing import cast

import av
import av.error
import cv2
import numpy as np
from av.packet import Packet, PacketSideData, packet_sidedata_type_from_literal
from av.video.codeccontext import VideoCodecContext
from av.video.frame import VideoFrame as AvFrame
from av.video.reformatter import ColorRange, Colorspace, Interpolation
from av.video.stream import VideoStream

from soundini.base.files import (
    PartialFile,
    check_target,
    check_writable,
    delete_own,
    files_in,
    partial_path,
    replace_folder,
    writing,
)
from soundini.errors import MediaError, Message
from soundini.media.color import P3, SDR, ColorTags, frame_of
from soundini.media.png_folders import (
    PNG_NAME,
    check_folder,
    hidden_mask_name,
    images_until,
    marked_png,
    png_name,
)
from soundini.media.video import Video
from soundini.media.video_info import FrameFormat, VideoInfo
from soundini.media.writer import configure_encoder, timecode_of

_BLEED_BLOCK_PIXELS = 16
"""Side of the blocks whose mean colours fill transparent pixels."""
_PRORES_OPTIONS = {
    "profile": "4444",
    "vendor": "apl0",
    "alpha_bits": "8",
    "flags": "+qscale",
    # 4 on ProRes's scale. The encoder would choose 1, which needs twice the bytes.
    "global_quality": "472",
}
_VP9_OPTIONS = {
    **{"b": "0", "crf": "18", "deadline": "good", "cpu-used": "4", "row-mt": "1"},
    **{"lag-in-frames": "0", "g": "48", "keyint_min": "48"},
}
"""WebM holds colour and alpha as two streams of one track, so both need a packet for each frame and the same keyframes."""
_VIDEO_FORMATS = {
    ".mov": ("mov", "prores_ks", "yuva444p10le", _PRORES_OPTIONS),
    ".webm": ("webm", "libvpx-vp9", "yuv420p", _VP9_OPTIONS),
}
"""For each suffix: the container, the encoder, the pixel format of the colours, and the encoder's options."""


def _alpha_table() -> np.ndarray:
    """Tabulate the minimum alpha, 0 to 255, that turns the level ``source`` into ``edit``, at ``256 * source + edit``."""
    source, edit = np.ogrid[:256, :256]
    room = np.where(edit < source, source, 255 - source)
    return (-(-255 * np.abs(edit - source) // np.maximum(room, 1))).astype(np.uint8).ravel()


_MIN_ALPHAS = _alpha_table()
_INVERSE_ALPHAS = (255 / np.arange(256).clip(1)).astype(np.float32)
"""``255 / alpha`` for each alpha."""


def layer(source: np.ndarray, edit: np.ndarray, hidden: np.ndarray | None = None) -> np.ndarray:
    """Return the effect of an edit on a transparent background. Over the source, it gives the edit to within one grey level.

    With the source ``s`` and the edit ``e`` in [0, 1], alpha is the least that can give the edit, or ``hidden`` if that is more.
    A channel that gets darker needs ``(s - e) / s``, and one that gets lighter needs ``(e - s) / (1 - s)``. The colour is
    ``(e - (1 - alpha) s) / alpha``, not premultiplied. Where alpha is 0, the colour is black.

    Args:
        source: frames before the edit, ``uint8``.
        edit: the same frames after it.
        hidden: :attr:`soundini.events.FrameDone.hidden`. Without it, even a sea is translucent, and holds some of the footage.

    Returns:
        Red, green, blue and alpha, ``uint8``.

    Shape:
        ``source``, ``edit``: ``[..., H, W, 3]``; returns ``[..., H, W, 4]``.

    Raises:
        MediaError: the frames differ in size, or are not ``uint8`` arrays in RGB.
    """
    if source.shape != edit.shape or source.shape[-1:] != (3,) or source.dtype != np.uint8:
        raise MediaError(
            "a layer is made of two uint8 pictures [..., H, W, 3] of one size, not of {source} and {edit}",
            source=list(source.shape),
            edit=list(edit.shape),
        )
    needed = _MIN_ALPHAS[source.astype(np.uint16) << 8 | edit]
    alpha = np.maximum(np.maximum(needed[..., 0], needed[..., 1]), needed[..., 2])[..., None]
    if hidden is not None:
        alpha = np.maximum(alpha, np.rint(255 * hidden.clip(0, 1)).astype(np.uint8)[..., None])
    colour = source + (edit.astype(np.float32) - source) * _INVERSE_ALPHAS[alpha]
    colour[~alpha[..., 0].astype(bool)] = 0
    return np.concatenate([np.rint(colour).astype(np.uint8), alpha], -1)


def check_layer(path: Path, inputs: Iterable[str | Path] = ()) -> None:
    """Refuse a path where no layer can be written, before any work is done.

    A layer is a ``.mov``, a ``.webm``, or a folder that is new, empty or holds an earlier layer. It never replaces an input.
    """
    ending = path.suffix.lower()
    if ending in _VIDEO_FORMATS:
        check_target(path, inputs)
    elif path.is_dir() and not path.is_symlink():
        check_folder(path, inputs)
    elif ending == ".mp4":
        raise MediaError(
            "{file}: MP4 holds no transparency; choose .mov, .webm, or a folder for PNGs", file=path
        )
    elif path.is_file() or (ending and not ending[1:].isdigit()):  # a folder may be called take-1.2
        raise MediaError(
            "{file}: a layer is a .mov, a .webm, or a folder of PNGs, whose name has no ending; "
            "choose such a name",
            file=path,
        )
    else:
        check_target(path)
    check_writable(path)


def layer_files(path: Path) -> list[Path]:
    """Return the files of a layer: the video file, or the PNGs in its folder."""
    return files_in(path) if path.is_dir() else [path]


def drop_unfinished(path: Path, token: str) -> None:
    """Delete the partial files of a layer, such as those of a killed process, unless another program holds them open."""
    partial = partial_path(path, token)
    with suppress(PermissionError):
        delete_own(partial, PNG_NAME.pattern if partial.is_dir() else re.escape(partial.name))


_WriteRgba = Callable[[np.ndarray, Fraction, Fraction], None]
"""A function that writes the next image of a layer, given its time and its duration in seconds."""


def is_video_name(path: Path) -> bool:
    return path.suffix.lower() in _VIDEO_FORMATS


@contextmanager
def writing_layer(
    path: Path,
    like: FrameFormat,
    *,
    first: int = 0,
    start: Fraction = Fraction(0),
    token: str = "",
    comment: str = "",
) -> Iterator[_WriteRgba]:
    """Yield a function that writes RGBA images to a layer. The layer appears only when the block ends without an error.

    A folder also takes grey images. PNGs have no timestamps, so images are repeated if the frame rate varies.

    Args:
        first: the number of the first frame in the source, which is also the number of the first PNG.
        start: the time of the first frame in the source, in seconds, for the timecode.
        token: a part of the temporary name, by default random. Leftover files of that name are replaced.
        comment: metadata for a video file.
    """
    token = token or secrets.token_hex(4)
    writer = (
        _writing_video(path, like, start, token, comment)
        if is_video_name(path)
        else _writing_pngs(path, like, first, token)
    )
    try:
        with writing(path, av.error.FFmpegError), writer as write:
            yield write
    finally:
        drop_unfinished(path, token)


def layer_notes(path: Path, like: FrameFormat) -> tuple[Message, ...]:
    """Return one-line notes that the user needs to composite a layer over its video."""
    notes = tuple(png_folder_notes(path, like))
    if not isinstance(like, VideoInfo) or like.hdr is None:
        return notes
    converted = Message(
        "{file}: fits the video in ordinary colours (BT.709), not its HDR or wide ones; convert the video before you put "
        "the layer over it, or use the edited video",
        {"file": path},
    )
    return (*notes, converted)


def png_folder_notes(path: Path, like: FrameFormat) -> Iterator[Message]:
    """Yield notes on what the user must set manually, because PNGs store no pixel aspect ratio and no timestamps."""
    if is_video_name(path):
        return
    if like.sample_aspect_ratio != 1:
        yield Message(
            "{folder}: the video's pixels are not square; set the pixel aspect {ratio:.6g} for the folder too, "
            "or write a .mov, which states it",
            {"folder": path, "ratio": float(like.sample_aspect_ratio)},
        )
    rate = _even_rate(like)
    if rate is None:
        return
    yield Message(
        "{folder}: the video's frames are not evenly spaced, so some pictures are repeated; import the folder at {rate:.6g} "
        "frames a second, or write a .mov, which keeps the times",
        {"folder": path, "rate": float(rate)},
    )


def _even_rate(like: FrameFormat) -> Fraction | None:
    if not isinstance(like, VideoInfo) or like.is_photograph:
        return None
    with Video(like.path) as reader:
        return reader.even_rate


@contextmanager
def _writing_pngs(path: Path, like: FrameFormat, first: int, token: str) -> Iterator[_WriteRgba]:
    partial = partial_path(path, token)
    rate = _even_rate(like)
    drop_unfinished(path, token)
    partial.mkdir()
    count = 0
    frames = itertools.count(first)

    def write(rgba: np.ndarray, time: Fraction, duration: Fraction) -> None:
        nonlocal count
        until = count + 1 if rate is None else images_until(time + duration, rate)
        frame, png = next(frames), marked_png(rgba)
        # A very short frame gets no numbered image. Masks are read back later, so such a mask goes to a hidden file.
        if until == count and rgba.ndim == 2:
            (partial / hidden_mask_name(frame)).write_bytes(png)
        for number in range(count, until):
            (partial / png_name(first + number)).write_bytes(png)
        count = until

    yield write
    check_layer(path)  # check again, because much time may have passed
    replace_folder(partial, path, PNG_NAME.pattern)


@contextmanager
def _writing_video(
    path: Path, like: FrameFormat, start: Fraction, token: str, comment: str
) -> Iterator[_WriteRgba]:
    container_format, codec, pixels, options = _VIDEO_FORMATS[path.suffix.lower()]
    rate = like.nominal_rate
    # Frames in P3 are not converted, so the layer's images are in P3 too.
    tags = replace(like.color, space=0).for_yuv() if like.color.primaries in P3 else SDR
    time_base = Fraction(like.time_base)
    durations: dict[int, int] = {}

    def write(rgba: np.ndarray, time: Fraction, duration: Fraction) -> None:
        pts = round(time / time_base)
        durations[pts] = max(1, round(duration / time_base))
        colours = AvFrame.from_ndarray(_bleed_colours(rgba), "rgba").reformat(
            format=pixels,
            dst_colorspace=Colorspace.ITU709,
            dst_color_range=ColorRange.MPEG,
            interpolation=Interpolation.BICUBIC | Interpolation.ACCURATE_RND,
        )
        colours.color_primaries = tags.primaries
        colours.color_trc = tags.transfer  # ProRes stores them in each frame
        alpha = rgba[..., 3]
        # WebM encodes alpha as the luma of a second, grey video.
        grey = np.full([(side + 1) // 2 for side in alpha.shape], 128, np.uint8)
        for frame in (colours, alpha_frame := frame_of((alpha, grey, grey), "yuv420p")):
            frame.pts = pts
            frame.time_base = time_base
        encode(colours, alpha_frame)

    def encode(colours: AvFrame | None, alpha_frame: AvFrame | None) -> None:
        packets = stream.encode(colours)
        if alpha_encoder is not None:
            for packet, alpha in zip(packets, alpha_encoder.encode(alpha_frame), strict=True):
                _add_alpha(packet, bytes(alpha))
        for packet in packets:
            packet.duration = durations.pop(packet.pts or 0, packet.duration or 0)
        container.mux(packets)

    with (
        PartialFile(path, token) as file,
        av.open(
            f"file:{file.partial}", "w", format=container_format, options={"fflags": "+bitexact"}
        ) as container,
    ):
        container.metadata.update(
            timecode_of(like, start, "00:00:00:00") | ({"comment": comment} if comment else {})
        )
        stream = cast("VideoStream", container.add_stream(codec, rate=rate, options=options))
        configure_encoder(stream.codec_context, like, pixels, tags)
        stream.time_base = time_base
        alpha_encoder = None
        if container_format == "webm":
            stream.metadata["alpha_mode"] = "1"
            alpha_encoder = cast("VideoCodecContext", av.CodecContext.create(codec, "w"))
            alpha_encoder.options = {**options, "crf": "0", "lossless": "1"}
            configure_encoder(alpha_encoder, like, pixels, ColorTags())
            alpha_encoder.framerate = rate
        yield write
        encode(None, None)
        container.close()
        file.commit()


def _add_alpha(packet: Packet, alpha: bytes) -> None:
    """Attach encoded alpha to a colour packet as WebM stores it: in a BlockAdditional element with the ID 1."""
    data = (1).to_bytes(8, "big") + alpha
    kind = packet_sidedata_type_from_literal("matroska_block_additional")
    side_data = PacketSideData(kind, len(data))  # pyright: ignore[reportCallIssue]
    side_data.update(data)
    packet.set_sidedata(side_data)


def _bleed_colours(rgba: np.ndarray) -> np.ndarray:
    """Fill transparent pixels with the colours around them, because codecs mix the colours of neighbouring pixels."""
    height, width, _ = rgba.shape
    is_transparent = rgba[..., 3] == 0
    if not is_transparent.any() or is_transparent.all():
        return rgba
    weight = rgba[::2, ::2, 3:].astype(np.float32)
    sums = np.concatenate([rgba[::2, ::2, :3] * weight, weight], -1)
    size = -(-width // _BLEED_BLOCK_PIXELS), -(-height // _BLEED_BLOCK_PIXELS)
    sums = cv2.GaussianBlur(cv2.resize(sums, size, interpolation=cv2.INTER_AREA), (0, 0), 2)
    sums += 1e-3 * sums.mean((0, 1))
    nearby = cv2.resize(sums[..., :3] / sums[..., 3:].clip(1e-6), (width, height))
    out = rgba.copy()
    out[is_transparent, :3] = nearby[is_transparent]
    return out
