"""Measure time and peak memory of whole edits, print the table, and write it to docs/measured.md.

    python bench/edit.py [--only effect material] [--clip clip.mp4] [--scale 1] [--output docs/measured.md]

It needs an idle machine for up to fifteen minutes on two cores, and: soundini weights fetch recommended
With --only, it measures the rows whose way begins with one of these words, and only prints them.
"""

import argparse
import sys
import tempfile
from dataclasses import dataclass, replace
from fractions import Fraction
from pathlib import Path

import av
from measuring import Usage, machine, run_measured, with_empty_store, write_section
from PIL import Image, ImageOps

from soundini.media.synthetic import demo_clip
from soundini.media.synthetic.sounds import write_wav
from soundini.media.synthetic.synthetic import SYNTHETIC
from soundini.media.video import Video

FRAME_RATE = 30
SHOT = (190, 220)
"""Frames of the demo's clip without a cut."""


@dataclass(frozen=True)
class Case:
    """A clip of one size and length, and how it is edited."""

    label: str
    size: tuple[int, int]
    seconds: float
    options: str = ""
    sound: str = "rain"
    """Name of a synthetic sound, or empty for none."""

    def scaled(self, factor: float) -> Case:
        width, height = (2 * round(factor * side / 2) for side in self.size)
        return replace(self, size=(width, height), seconds=factor * self.seconds)


HALF_HD = 960, 540
SECONDS = 2
QUICKER = (
    Case("effect", HALF_HD, SECONDS, "--preset fast --mattes quick"),
    Case("effect", HALF_HD, SECONDS, "--preset fast --mattes fine"),
    Case("material", HALF_HD, SECONDS, "--text gold --mattes fine", sound=""),
)
CASES = (
    *(
        Case("the paper's method", HALF_HD, SECONDS, "--preset pipeline", sound)
        for sound in ("fire", "sea", "birds")
    ),
    *QUICKER,
)


def shot_of(clip: Path | None) -> list[Image.Image]:
    """Return the first second of a clip, or a shot of the demo's."""
    with Video(clip or demo_clip()) as reader:
        frames = reader.frames(*((0, FRAME_RATE) if clip else SHOT))
        return [Image.fromarray(frame.rgb) for frame in frames]


def write_case(case: Case, shot: list[Image.Image], path: Path) -> None:
    """Write a shot at the size of a case, forwards and backwards in turn. Only one turn is encoded."""
    count = round(case.seconds * FRAME_RATE)
    turn = [*shot, *shot[::-1]][:count]
    tick = Fraction(1, FRAME_RATE)
    with av.open(str(path), "w") as film:
        options = {"crf": "18", "preset": "veryfast", "bf": "0"}
        stream = film.add_stream("libx264", rate=FRAME_RATE, options=options)
        stream.codec_context.width, stream.codec_context.height = case.size
        frames = (av.VideoFrame.from_image(ImageOps.fit(picture, case.size)) for picture in turn)
        encoded = [packet for frame in frames for packet in stream.encode(frame)]
        encoded += stream.encode(None)
        for number in range(count):
            original = encoded[number % len(encoded)]
            packet = av.Packet(bytes(original))
            packet.stream, packet.time_base = stream, tick
            packet.pts, packet.dts, packet.duration = number, number, 1
            packet.is_keyframe = original.is_keyframe
            film.mux(packet)


def measure(case: Case, clip: Path) -> Usage:
    """Run the command on a clip and a synthetic sound, which it has to recognise."""
    with tempfile.TemporaryDirectory() as name:
        sound, job, output = (Path(name, f) for f in ("take.wav", "job", "out.mp4"))
        command = [sys.executable, "-m", "soundini", "edit", str(clip), *case.options.split()]
        if case.sound:
            write_wav(sound, SYNTHETIC[case.sound](max(case.seconds, 4.0)))
            command += ["--sound", str(sound)]
        command += ["--job", str(job), "-o", str(output)]
        return run_measured(command, with_empty_store(Path(name)))


def row(case: Case, usage: Usage) -> str:
    figures = f"{usage.cpu_seconds:.0f} | {usage.peak_gb:.1f}"
    return f"| {case.label} | {case.sound or 'none'} | `{case.options}` | {figures} |"


def report(rows: list[str], scale: float) -> str:
    table, shown = "\n".join(rows), CASES[0].scaled(scale)
    return f"""## Time and memory

| edit | sound | options | processor seconds | peak memory, GiB |
|---|---|---|---:|---:|
{table}

*By `python bench/edit.py`, on {machine()}. Each row is one run of `soundini edit` with an \
empty store, on {shown.seconds:g} s of {shown.size[1]}p at {FRAME_RATE} frames a second.*
"""


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", nargs="+", default=[], help="beginnings of ways, such as effect")
    parser.add_argument("--clip", type=Path, help="its first second is used; by default the demo's")
    parser.add_argument("--scale", type=float, default=1.0, help="factor on all sizes and lengths")
    parser.add_argument("--output", type=Path, default=Path("docs/measured.md"))
    options = parser.parse_args()
    shot = shot_of(options.clip)
    rows = []
    with tempfile.TemporaryDirectory() as folder:
        clip = Path(folder, "in.mp4")
        for case in (case.scaled(options.scale) for case in CASES):
            if case.label.startswith(tuple(options.only) or ""):
                write_case(case, shot, clip)
                rows.append(row(case, measure(case, clip)))
                print(rows[-1], file=sys.stderr, flush=True)
    if options.only:
        print(report(rows, options.scale))
    else:
        write_section(options.output, report(rows, options.scale))


if __name__ == "__main__":
    main()
