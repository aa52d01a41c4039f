"""Convert frames between YUV and RGB, by the colour tags of their file.

An edit works in RGB. To keep untouched pixels exact, the writer does not convert the edited frame back. It converts only the
difference from the source frame, and adds that to the source's Y, U and V planes (:meth:`ColorConverter.add_change`).
"""

from dataclasses import dataclass
from typing import cast

import cv2
import numpy as np
from av.video.frame import VideoFrame as AvFrame
from av.video.reformatter import ColorRange, Interpolation, VideoReformatter

from soundini.base.pixels import grey, strips

# Code points of ITU-T H.273, which FFmpeg's enums repeat.
UNSPECIFIED = 2
UNTAGGED = (0, UNSPECIFIED)
"""Codes that leave the primaries or the transfer function unspecified."""
BT709 = 1
LIMITED_RANGE = 1
FULL_RANGE = 2
PQ = 16
HLG = 18
"""Transfers of HDR video: SMPTE ST 2084 and ARIB STD-B67."""
_HDR_TRANSFERS = {14: "BT.2020", 15: "BT.2020", PQ: "PQ (SMPTE 2084)", HLG: "HLG (ARIB STD-B67)"}
BT2020 = 9
"""Code of the BT.2020 primaries, and also of its YUV matrix with non-constant luminance."""
P3 = (11, 12)
"""Codes of the primaries of DCI-P3 and Display P3."""

COMMON_PIXEL_FORMAT = "yuv420p"
"""The pixel format that every player supports."""
PLANAR_RGB = "gbrp"
"""Red, green and blue with eight bits each, which H.264 can hold too."""
PLANAR_EQUIVALENTS = {
    **{f"yuvj{c}p": f"yuv{c}p" for c in (420, 422, 444)},
    **{f"yuva{c}p": f"yuv{c}p" for c in (420, 422, 444)},
    **{f"yuva{c}p10le": f"yuv{c}p10le" for c in (420, 422, 444)},
    **{"nv12": "yuv420p", "nv21": "yuv420p", "nv16": "yuv422p", "nv24": "yuv444p"},
    **{"p010le": "yuv420p10le", "yuyv422": "yuv422p", "uyvy422": "yuv422p"},
}
"""For formats that interleave their samples or add alpha: the planar format with the same Y, U and V samples."""

# H.273 matrix -> swscale's table. BT.601 has two codes: 5 (625 lines) and 6 (525 lines).
_SWSCALE_MATRIX = {1: 1, 4: 4, 5: 5, 6: 5, 7: 7}
# Weights of red and blue in the luma, by swscale's table.
_LUMA_WEIGHTS = {1: (0.2126, 0.0722), 4: (0.30, 0.11), 5: (0.299, 0.114), 7: (0.212, 0.087)}
EXACT_SCALING = (
    Interpolation.BICUBIC
    | Interpolation.FULL_CHR_H_INT
    | Interpolation.FULL_CHR_H_INP
    | Interpolation.ACCURATE_RND
    | Interpolation.BITEXACT
)


@dataclass(frozen=True)
class ColorTags:
    """A video's colour metadata, in code points of ITU-T H.273.

    Attributes:
        range: 0 unspecified, 1 limited (16..235), 2 full (0..255).
        space: The YUV matrix: 0 RGB, 1 BT.709, 2 unspecified, 5 and 6 BT.601, 7 SMPTE 240M, 9 BT.2020.
        primaries: 1 BT.709, 2 unspecified, 5 and 6 BT.601, 9 BT.2020, ...
        transfer: 1 BT.709, 2 unspecified, 6 BT.601, 13 sRGB, 16 PQ, 18 HLG, ...
    """

    range: int = 0
    space: int = UNSPECIFIED
    primaries: int = UNSPECIFIED
    transfer: int = UNSPECIFIED

    def hdr_reason(self) -> str | None:
        """Return why this is HDR or wide-gamut video, or None if it is ordinary video."""
        if self.transfer in _HDR_TRANSFERS:
            return f"{_HDR_TRANSFERS[self.transfer]} transfer"
        if BT2020 in (self.space, self.primaries):
            return "BT.2020 colours"
        return None

    def is_known_matrix(self) -> bool:
        """Return whether the YUV matrix can be converted."""
        return self.space in (0, UNSPECIFIED, 3, BT2020) or self.space in _SWSCALE_MATRIX

    def for_yuv(self) -> ColorTags:
        """Return these tags for a YUV file: an RGB source gets BT.709, limited range.

        Unspecified primaries or transfer are tagged as BT.709, because players would guess.
        """
        if self.space != 0:
            return self
        primaries, transfer = (
            BT709 if code in UNTAGGED else code for code in (self.primaries, self.transfer)
        )
        return ColorTags(LIMITED_RANGE, BT709, primaries, transfer)

    def for_rgb(self) -> ColorTags:
        return ColorTags(FULL_RANGE, 0, self.primaries, self.transfer)


SDR = ColorTags(LIMITED_RANGE, BT709, BT709, BT709)
"""The tags of standard dynamic range. Converted HDR video and most transparent layers are written with them."""


class ColorConverter:
    """A converter of decoded frames to RGB, and of RGB back to YUV, by the file's colour tags.

    Files without tags are read as players read them. Without a matrix tag, video with 1280 or more columns or 577 or more
    rows is BT.709, and smaller video is BT.601. Without a range tag, the range is limited, unless the pixel format
    (``yuvj420p``) says full. Writing follows the same rule, so a round trip is faithful whatever the tags are.
    """

    def __init__(self, tags: ColorTags, width: int, height: int) -> None:
        high_definition = max(width, height) >= 1280 or min(width, height) > 576
        self._matrix = _SWSCALE_MATRIX.get(tags.space, 1 if high_definition else 5)
        self._range = ColorRange.JPEG if tags.range == FULL_RANGE else ColorRange.MPEG
        self._weights = _rgb_to_yuv_matrix(_LUMA_WEIGHTS[self._matrix], tags.range == FULL_RANGE)
        self._offsets = 0 if tags.range == FULL_RANGE else 16, 128, 128
        self._reformatter = VideoReformatter()
        self._scaler = VideoReformatter()

    def to_rgb(self, frame: AvFrame, side: int | None = None) -> np.ndarray:
        """Convert one decoded frame to ``uint8 [H, W, 3]``.

        Args:
            side: maximum length of the longer side in pixels. Downscaling first is faster than converting the full frame.
        """
        scale = 1.0 if side is None else min(1.0, side / max(frame.width, frame.height))
        is_full_range = frame.format.is_rgb or frame.format.name.startswith("yuvj")
        width, height = (max(1, round(scale * each)) for each in (frame.width, frame.height))
        if (
            scale < 1 and frame.format.name == COMMON_PIXEL_FORMAT
        ):  # two steps take half the time of one
            frame = self._scaler.reformat(
                frame, width, height, interpolation=Interpolation.AREA, threads=1
            )
        rgb = self._reformatter.reformat(
            frame,
            width=width,
            height=height,
            format="rgb24" if frame.format.is_rgb or scale < 1 else PLANAR_RGB,
            src_colorspace=self._matrix,
            dst_colorspace=self._matrix,
            src_color_range=ColorRange.JPEG if is_full_range else self._range,
            dst_color_range=ColorRange.JPEG,
            interpolation=EXACT_SCALING if scale == 1 else Interpolation.AREA,
            threads=0 if scale == 1 else 1,
        )
        if rgb.format.name != PLANAR_RGB:
            return np.asarray(rgb.to_ndarray())
        # swscale writes planes in less than half the time that it takes for packed pixels.
        green, blue, red = _plane_views(rgb, PlaneLayout(1, 1, 8))
        return cv2.merge([red, green, blue])

    def to_yuv(self, rgb: np.ndarray, pixel_format: str) -> AvFrame:
        """Convert ``uint8 [H, W, 3]``, rounding every sample to its nearest level.

        This does not use swscale, which truncates into full range and so darkens by one level with each generation.

        Args:
            pixel_format: a format whose chroma subsampling divides the size of the frame.
        """
        frame = AvFrame(rgb.shape[1], rgb.shape[0], pixel_format)
        layout = PlaneLayout.of(pixel_format)
        planes = _plane_views(frame, layout)
        for plane, offset in zip(planes, self._offsets, strict=True):
            plane[:] = offset * 2 ** (layout.bits - 8)
        for rows in strips(rgb):
            self._add(planes, rgb[rows].astype(np.float32), rows, layout)
        return frame

    def add_change(
        self,
        planes: tuple[np.ndarray, ...],
        before: np.ndarray,
        after: np.ndarray,
        pixel_format: str,
    ) -> AvFrame:
        """Add the change of an edit to the source's samples. Samples of untouched pixels keep their exact value.

        Args:
            planes: the source frame in ``pixel_format``.
            before: the source frame in RGB.
            after: the edited frame in RGB.
        """
        frame = frame_of(planes, pixel_format)
        layout = PlaneLayout.of(pixel_format)
        samples = _plane_views(frame, layout)
        for rows in strips(after):
            chroma_mask = _changed_chroma(before[rows], after[rows], layout)
            first, _, width, _ = cv2.boundingRect(chroma_mask)
            if not width:
                continue
            # Take one more sample on both sides, because chroma is smoothed over its neighbours.
            left, right = max(0, first - 1), first + width + 1
            box = rows, slice(layout.chroma_columns * left, layout.chroma_columns * right)
            difference = cv2.subtract(after[box], before[box], dtype=cv2.CV_32F)
            self._add(samples, difference, rows, layout, box[1].start, chroma_mask[:, left:right])
        return frame

    def _add(
        self,
        planes: tuple[np.ndarray, ...],
        rgb: np.ndarray,
        rows: slice,
        layout: PlaneLayout,
        left: int = 0,
        chroma_mask: np.ndarray | None = None,
    ) -> None:
        """Add red, green and blue, ``float32 [h, w, 3]``, to the samples of some rows.

        Args:
            left: the first column. Like the first row, it must be the beginning of a chroma sample.
            chroma_mask: the chroma samples that may change, by default all.
        """
        luma, blue, red = self._weights[:, None] * np.float32(2 ** (layout.bits - 8))
        _add_to(planes[0], cv2.transform(rgb, luma), rows.start, left, layout)
        # Chroma sits on the left luma column and between two luma rows (MPEG-2).
        summed = cv2.add(rgb[0::2], rgb[1::2]) if layout.chroma_rows == 2 else rgb
        for plane, weights in zip(planes[1:], (blue, red), strict=True):
            part = cv2.transform(summed, weights / layout.chroma_rows)
            if layout.chroma_columns == 2:
                part = cv2.GaussianBlur(part, (3, 1), 0, borderType=cv2.BORDER_REPLICATE)[:, ::2]
            _add_to(
                plane,
                part,
                rows.start // layout.chroma_rows,
                left // layout.chroma_columns,
                layout,
                chroma_mask,
            )


def _rgb_to_yuv_matrix(luma: tuple[float, float], is_full_range: bool) -> np.ndarray:
    """Return the matrix ``float32 [3, 3]`` from RGB to YUV levels, without their offsets.

    See ITU-R BT.601-7, 2.5.1 to 2.5.3. Other matrices differ in the weights alone.
    """
    red, blue = luma
    y = np.array([red, 1 - red - blue, blue])
    u = (np.array([0, 0, 1]) - y) / (2 - 2 * blue)
    v = (np.array([1, 0, 0]) - y) / (2 - 2 * red)
    scale = np.array([1, 1, 1]) if is_full_range else np.array([219, 224, 224]) / 255
    return (np.stack([y, u, v]) * scale[:, None]).astype(np.float32)


@dataclass(frozen=True)
class PlaneLayout:
    """The chroma subsampling and the bit depth of a planar YUV format.

    Attributes:
        chroma_columns: the luma columns that share a chroma sample.
        chroma_rows: the luma rows that share a chroma sample.
        bits: the bit depth.
    """

    chroma_columns: int
    chroma_rows: int
    bits: int

    @classmethod
    def of(cls, pixel_format: str) -> PlaneLayout:
        bits = 10 if pixel_format.endswith("10le") else 8
        return cls(1 if "444" in pixel_format else 2, 2 if "420" in pixel_format else 1, bits)


def planes_of(frame: AvFrame, pixel_format: str) -> tuple[np.ndarray, ...] | None:
    """Return the luma and the two chroma planes of a decoded frame, or None if it has another format."""
    name = frame.format.name
    if pixel_format == PLANAR_RGB or PLANAR_EQUIVALENTS.get(name, name) != pixel_format:
        return None
    if name.startswith(("nv", "p0", "yuyv", "uyvy")):
        frame = frame.reformat(format=pixel_format)
    return _plane_views(frame, PlaneLayout.of(pixel_format))


def frame_of(planes: tuple[np.ndarray, ...], pixel_format: str) -> AvFrame:
    """Make a frame for the encoder from a luma plane and two chroma planes."""
    height, width = planes[0].shape
    frame = AvFrame(width, height, pixel_format)
    for target, samples in zip(
        _plane_views(frame, PlaneLayout.of(pixel_format)), planes, strict=True
    ):
        target[:] = samples
    return frame


def _plane_views(frame: AvFrame, layout: PlaneLayout) -> tuple[np.ndarray, ...]:
    """Return writable views of a frame's luma and chroma planes."""
    dtype = np.uint8 if layout.bits == 8 else np.uint16
    return tuple(
        np.frombuffer(cast("bytes", plane), dtype).reshape(plane.height, -1)[:, : plane.width]
        for plane in frame.planes[:3]
    )


def _add_to(
    plane: np.ndarray,
    part: np.ndarray,
    top: int,
    left: int,
    layout: PlaneLayout,
    mask: np.ndarray | None = None,
) -> None:
    """Add levels to a part of a plane, round them, and clip them to the range of its samples."""
    region = plane[top : top + part.shape[0], left : left + part.shape[1]]
    cv2.add(region, part, region, mask, cv2.CV_8U if layout.bits == 8 else cv2.CV_16U)
    if layout.bits > 8:
        np.minimum(region, 2**layout.bits - 1, out=region)


def _changed_chroma(before: np.ndarray, after: np.ndarray, layout: PlaneLayout) -> np.ndarray:
    """Return a mask of the chroma samples that cover a changed pixel, as ``uint8`` of the size of a chroma plane."""
    size = after.shape[1] // layout.chroma_columns, len(after) // layout.chroma_rows
    # One changed channel of one pixel still leaves a grey level of 7.
    return cv2.resize(grey(cv2.compare(before, after, cv2.CMP_NE)), size)
