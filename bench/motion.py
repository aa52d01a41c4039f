"""Measure how the speed and the look of edits follow the loudness of their recordings.

    python bench/motion.py edits CASES FOLDER
    python bench/motion.py footage CLIP...
    python bench/motion.py sheets CASES NEW OLD SHEETS

CASES is as for pipeline_cases.py, which writes FOLDER. Each clip must be a still, and each name begins with its kind, as in
sea1. The loudness is measured here, and not by the signal that drives the edit.
"""

import re
import shlex
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path

import cv2
import numpy as np
import tyro
from scipy.signal import butter, sosfilt

from soundini.media.sound import load_sound
from soundini.media.video import Video

_APPEARING, _SMOOTHED = 0.75, 0.125
"""Seconds at the beginning that are left out, and the deviation in seconds by which every course is smoothed."""
_CHANGED = 12
"""Grey levels by which a pixel of the edit differs from the still."""
_WIDTH, _COLUMNS = 1800, 6


@dataclass(frozen=True)
class Case:
    name: str
    still: Path
    sound: Path

    @property
    def kind(self) -> str:
        return re.sub(r"\d", "", self.name)


def edits(cases: Path, folder: Path, /) -> None:
    """Compare the loudest quarter of each film's frames with the softest, and its own recording with the others of its kind."""
    listed = [each for each in _read_cases(cases) if (folder / f"{each.name}.mp4").exists()]
    print(
        "| | range, dB | speed, soft | loud | ratio | look, ratio | own r | other r | fast to slow |"
    )
    for case in listed:
        frames, rate = _read(folder / f"{case.name}.mp4")
        speed, look = _courses(frames, _read(case.still)[0][0], rate, burns=case.kind == "fire")
        shown = slice(round(_APPEARING * rate), None)
        speed, look = (_smoothed(x, rate)[shown] for x in (speed, look))
        own, *others = (
            _loudness(x.sound, len(frames), rate)[1:][shown]
            for x in (case, *(x for x in listed if x.kind == case.kind and x != case))
        )
        loud, soft = own >= np.quantile(own, 0.75), own <= np.quantile(own, 0.25)
        fits = [np.mean([np.corrcoef(x, y)[0, 1] for x in (speed, look)]) for y in (own, *others)]
        quarters = np.array_split(np.sort(speed), 4)
        print(
            f"| {case.name} | {np.ptp(own):.0f} | {speed[soft].mean():.1f} | {speed[loud].mean():.1f}",
            f"| {_ratio(speed[loud], speed[soft]):.1f} | {_ratio(look[loud], look[soft]):.1f}",
            f"| {fits[0]:.2f} | {max(fits[1:], default=np.nan):.2f} | {_ratio(quarters[-1], quarters[0]):.2f} |",
            flush=True,
        )


def footage(clips: list[Path], /) -> None:
    """Print the speed of what moves in footage from a still camera, in its slowest and its fastest quarter of frames."""
    for clip in clips:
        frames, rate = _read(clip)
        light = frames.mean(3)
        speed = np.sort(_smoothed(_speeds(frames, light.std(0) > _CHANGED / 2, rate), rate))
        slowest, *_, fastest = np.array_split(speed, 4)
        print(f"| {clip.stem} | {slowest.mean():.1f} | {fastest.mean():.1f} |")


def _courses(
    frames: np.ndarray, still: np.ndarray, rate: float, *, burns: bool
) -> tuple[np.ndarray, np.ndarray]:
    """Return the speed of the edit from each frame to the next, and the area of its flames or else of its highlights."""
    change = np.abs(frames.astype(np.int16) - still).max(3)
    if burns:
        red, _, blue = np.moveaxis(frames.astype(np.int16), 3, 0)
        flames = (red > 200) & (red - blue > 70) & (change > 3 * _CHANGED)
        return _speeds(frames, flames.mean(0) > 0.3, rate), flames[1:].mean((1, 2))
    edited = np.median(change, 0) > _CHANGED
    light = frames[:, edited].mean(2)
    return _speeds(frames, edited, rate), (light[1:] > np.quantile(light, 0.9)).mean(1)


def _speeds(frames: np.ndarray, where: np.ndarray, rate: float) -> np.ndarray:
    """Return the mean optical flow in per cent of the picture's height a second."""
    flow = cv2.DISOpticalFlow_create(cv2.DISOPTICAL_FLOW_PRESET_MEDIUM)
    greys = pairwise(cv2.cvtColor(each, cv2.COLOR_RGB2GRAY) for each in frames)
    moves = [np.linalg.norm(flow.calc(a, b, None), axis=2)[where].mean() for a, b in greys]
    return 100 * rate * np.array(moves) / frames.shape[1]


def _loudness(path: Path, frames: int, rate: float) -> np.ndarray:
    """Return the decibels above 150 Hz in each frame."""
    sound = load_sound(path).mono()
    samples = sosfilt(butter(2, 150, "high", fs=sound.sample_rate, output="sos"), sound.samples[0])
    ends = np.round(np.arange(frames + 1) * sound.sample_rate / rate).astype(int)
    power = [np.square(samples[a:b]).sum() / (b - a) for a, b in pairwise(ends)]
    return 10 * np.log10(_smoothed(np.array(power), rate) + 1e-10)


def _ratio(more: np.ndarray, less: np.ndarray) -> float:
    return more.mean() / max(less.mean(), 1e-3)


def _smoothed(values: np.ndarray, rate: float) -> np.ndarray:
    return cv2.GaussianBlur(np.float64(values)[None], (0, 0), _SMOOTHED * rate)[0]


def _read(path: Path) -> tuple[np.ndarray, float]:
    with Video(path) as video:
        return np.stack([frame.rgb for frame in video.frames()]), float(video.info.frame_rate)


def _read_cases(path: Path) -> list[Case]:
    rows = map(shlex.split, path.read_text().splitlines())
    return [Case(x[0], Path(x[1]), Path(x[x.index("--sound") + 1])) for x in rows]


def sheets(cases: Path, new: Path, old: Path, folder: Path, /) -> None:
    """Write a sheet for a blind judge of each film in both folders, and print which is at the top of each.

    Each film is a strip under its loudness, above two slices through time: of the column and of the row that change most.
    """
    folder.mkdir(exist_ok=True)
    rng, listed = np.random.default_rng(0), _read_cases(cases)
    listed = [each for each in listed if (new / f"{each.name}.mp4").exists()]
    flips = rng.permutation(len(listed)) % 2
    for number, row in enumerate(rng.permutation(len(listed))):
        case, order = listed[row], (new, old) if flips[number] else (old, new)
        films = [_read(each / f"{case.name}.mp4") for each in order]
        moving = sum(x[round(_APPEARING * rate) :].std(0).mean(2) for x, rate in films)
        column, line = (int(cv2.blur(moving, (31, 31)).sum(axis).argmax()) for axis in (0, 1))
        sheet = np.vstack([_sheet(*film, case.sound, line, column) for film in films])
        cv2.imwrite(str(folder / f"{number:02}.png"), sheet[..., ::-1])
        print(f"| {number:02} | {case.name} | {order[0].name} |")


def _sheet(frames: np.ndarray, rate: float, sound: Path, row: int, column: int) -> np.ndarray:
    loudness = _loudness(sound, len(frames), rate).clip(min=-80)
    heights = np.interp(
        loudness, (max(loudness.min(), loudness.max() - 30), loudness.max()), (2, 48)
    )
    heights = np.interp(np.linspace(0, len(frames) - 1, _WIDTH), range(len(frames)), heights)
    curve = np.uint8(np.arange(70, 0, -1)[:, None, None] < heights[:, None]) * np.uint8([255] * 3)
    side = _WIDTH // _COLUMNS
    size = side, side * frames.shape[1] // frames.shape[2]
    picked = ((np.arange(_COLUMNS) + 0.5) * len(frames) / _COLUMNS).astype(int)
    strip = np.hstack([cv2.resize(frames[i], size, interpolation=cv2.INTER_AREA) for i in picked])
    slices = frames[:, :, column], frames[:, row]
    through_time = [cv2.resize(x.swapaxes(0, 1), (_WIDTH, 130)) for x in slices]
    return np.vstack([curve, strip, *through_time])


if __name__ == "__main__":
    commands = {"edits": edits, "footage": footage, "sheets": sheets}
    tyro.extras.subcommand_cli_from_dict(commands, description=__doc__)
