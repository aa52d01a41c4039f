"""Tone-map HDR and wide-gamut video to SDR (BT.709, 8 bits), so that it looks as it does on a phone."""

import tempfile
from functools import lru_cache
from pathlib import Path

import numpy as np
from av.video.frame import VideoFrame as AvFrame
from av.video.reformatter import ColorRange, VideoReformatter

from soundini.media.color import (
    BT709,
    BT2020,
    COMMON_PIXEL_FORMAT,
    EXACT_SCALING,
    FULL_RANGE,
    HLG,
    PQ,
    ColorTags,
)
from soundini.media.pyav import Filters

WHITE_NITS = 203.0
"""Reference white of HDR video in cd/m² (ITU-R BT.2408), which is mapped to SDR white."""
PEAK_NITS = 1000.0
"""Maximum luminance that is not clipped: the peak of HLG, and of PQ video from phones."""

_PRIMARIES = {
    BT709: ((0.64, 0.33), (0.30, 0.60), (0.15, 0.06)),
    BT2020: ((0.708, 0.292), (0.170, 0.797), (0.131, 0.046)),
    12: ((0.68, 0.32), (0.265, 0.69), (0.15, 0.06)),
}
"""Chromaticities of red, green and blue, by code points of H.273 (12 is Display P3). White is D65 in all."""
_D65 = (0.3127, 0.3290)
_BT2020_LUMA = np.array([0.2627, 0.6780, 0.0593])
_DISPLAY_GAMMA = 2.4
"""Exponent of ordinary displays (ITU-R BT.1886)."""
_TABLE_SIDE = 48
"""Entries along each side of the lookup table. On photographs, the table's mean error is 0.2 of 255 levels."""


class SdrConverter:
    """A converter for the decoded frames of one video, by a lookup table of :func:`sdr_from_hdr`.

    Args:
        tags: the video's colour tags, or None if it is SDR already, and its frames pass unchanged.
    """

    def __init__(self, tags: ColorTags | None) -> None:
        self._tags = tags
        self._to_rgb = VideoReformatter()
        self._to_yuv = VideoReformatter()
        self._lookup: Filters | None = None

    def __call__(self, frame: AvFrame) -> AvFrame:
        """Return the frame in ``yuv420p`` with the colours of :data:`soundini.media.color.SDR`."""
        if self._tags is None:
            return frame
        matrix = BT709 if self._tags.space == BT709 else BT2020  # as swscale numbers them
        is_full = self._tags.range == FULL_RANGE or frame.format.is_rgb
        rgb = self._to_rgb.reformat(
            frame,
            format="gbrp16le",
            src_colorspace=matrix,
            dst_colorspace=matrix,
            src_color_range=ColorRange.JPEG if is_full else ColorRange.MPEG,
            dst_color_range=ColorRange.JPEG,
            interpolation=EXACT_SCALING,
        )
        out = self._to_yuv.reformat(
            self._apply_table(rgb, self._tags),
            format=COMMON_PIXEL_FORMAT,
            src_colorspace=BT709,
            dst_colorspace=BT709,
            src_color_range=ColorRange.JPEG,
            dst_color_range=ColorRange.MPEG,
            interpolation=EXACT_SCALING,
        )
        out.pts = frame.pts
        out.time_base = frame.time_base
        out.duration = frame.duration
        return out

    def _apply_table(self, frame: AvFrame, tags: ColorTags) -> AvFrame:
        if self._lookup is not None:
            return self._lookup(frame)
        with tempfile.TemporaryDirectory() as folder:  # FFmpeg reads such a table only from a file
            path = Path(folder, "sdr.cube")
            path.write_text(_cube_file(tags.transfer, tags.primaries), encoding="utf-8")
            self._lookup = Filters(("lut3d", {"file": str(path), "interp": "tetrahedral"}))
            return self._lookup(frame)


@lru_cache(maxsize=4)
def _cube_file(transfer: int, primaries: int) -> str:
    """Return the conversion as a ``.cube`` file, in which red changes fastest."""
    steps = np.linspace(0, 1, _TABLE_SIDE)
    blue, green, red = np.meshgrid(steps, steps, steps, indexing="ij")
    signal = np.stack([red, green, blue], -1).reshape(-1, 3)
    rows = sdr_from_hdr(signal, transfer, primaries).tolist()
    return f"LUT_3D_SIZE {_TABLE_SIDE}\n" + "".join(
        f"{r:.6f} {g:.6f} {b:.6f}\n" for r, g, b in rows
    )


def sdr_from_hdr(signal: np.ndarray, transfer: int, primaries: int) -> np.ndarray:
    """Convert the signal of HDR video to that of SDR video.

    Luminance up to about half of the reference white is unchanged, so skin looks the same. Highlights are compressed by the
    curve of ITU-R BT.2390, 5.4.1, so skies keep their shades up to :data:`PEAK_NITS`. The curve is applied to the brightest
    channel, and the others keep their ratio to it, so hues do not change.

    Args:
        signal: red, green and blue in [0, 1], ``[..., 3]``.
        transfer: code point of H.273: HLG, PQ, or another one for SDR video with a wide gamut.
        primaries: code point of H.273.
    """
    light = _display_light(signal, transfer)
    to_xyz = _matrix_to_xyz(_PRIMARIES.get(primaries, _PRIMARIES[BT2020]))
    to_bt709 = np.linalg.inv(_matrix_to_xyz(_PRIMARIES[BT709])) @ to_xyz
    light = (light @ to_bt709.T).clip(0)
    if transfer in (HLG, PQ):
        brightest = light.max(-1, keepdims=True).clip(1e-6)
        light = light * (_tone_mapped(brightest) / brightest)
    return (light / WHITE_NITS).clip(0, 1) ** (1 / _DISPLAY_GAMMA)


def _display_light(signal: np.ndarray, transfer: int) -> np.ndarray:
    """Apply the EOTF: convert a signal to display luminance in cd/m² (ITU-R BT.2100, tables 4 and 5)."""
    if transfer == PQ:
        return _from_pq(signal)
    if transfer != HLG:
        return WHITE_NITS * signal**_DISPLAY_GAMMA
    a = 0.17883277
    b = 0.28466892
    c = 0.55991073
    scene = np.where(signal <= 0.5, signal**2 / 3, (np.exp((signal - c) / a) + b) / 12)
    luminance = (scene @ _BT2020_LUMA)[..., None]
    return PEAK_NITS * luminance**0.2 * scene


_PQ_POWERS = 2610 / 16384, 2523 / 4096 * 128
_PQ_FACTORS = 3424 / 4096, 2413 / 4096 * 32, 2392 / 4096 * 32


def _from_pq(signal: np.ndarray) -> np.ndarray:
    n, m = _PQ_POWERS
    c1, c2, c3 = _PQ_FACTORS
    root = signal ** (1 / m)
    return 10_000 * ((root - c1).clip(0) / (c2 - c3 * root)) ** (1 / n)


def _to_pq(light: np.ndarray | float) -> np.ndarray:
    n, m = _PQ_POWERS
    c1, c2, c3 = _PQ_FACTORS
    power = (np.asarray(light) / 10_000) ** n
    return ((c1 + c2 * power) / (1 + c3 * power)) ** m


def _tone_mapped(light: np.ndarray) -> np.ndarray:
    """Compress luminance from 0..:data:`PEAK_NITS` to 0..:data:`WHITE_NITS` by a Hermite spline (ITU-R BT.2390, 5.4.1)."""
    peak = _to_pq(PEAK_NITS)
    white = _to_pq(WHITE_NITS) / peak
    knee = 1.5 * white - 0.5
    level = (_to_pq(light) / peak).clip(0, 1)
    t = ((level - knee) / (1 - knee)).clip(0)
    compressed = (
        (2 * t**3 - 3 * t**2 + 1) * knee
        + (t**3 - 2 * t**2 + t) * (1 - knee)
        + (3 * t**2 - 2 * t**3) * white
    )
    return _from_pq(np.where(level < knee, level, compressed) * peak)


def _matrix_to_xyz(primaries: tuple[tuple[float, float], ...]) -> np.ndarray:
    """Return the matrix from linear red, green and blue to CIE XYZ (SMPTE RP 177)."""
    red, green, blue, white = (np.array([x / y, 1, (1 - x - y) / y]) for x, y in (*primaries, _D65))
    columns = np.stack([red, green, blue], 1)
    return columns * np.linalg.solve(columns, white)
