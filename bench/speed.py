"""Measure how fast each effect is made, beside x264, and write it to build/bench.md.

    python bench/speed.py [--frames 96] [--clip clip.mp4] [--output build/bench.md]

Processor time is compared with what x264 takes for the same frames in the same run, because machines differ.
"""

from __future__ import annotations

import argparse
import sys
import tempfile
from fractions import Fraction
from itertools import cycle, islice
from pathlib import Path

import av
from measuring import machine, run_measured, write_section

from soundini.media.synthetic import demo_clip
from soundini.media.synthetic.sounds import write_wav
from soundini.media.synthetic.synthetic import SYNTHETIC

SIZE = (960, 540)
FRAME_RATE = 24
PREVIEWED_SECONDS = 16
SOUNDINI = (sys.executable, "-m", "soundini")
X264 = """
import sys, av
with av.open(sys.argv[1]) as source, av.open(sys.argv[2], "w") as out:
    stream = out.add_stream("libx264", rate=24, options={"crf": "18"})
    stream.width, stream.height, stream.pix_fmt = int(sys.argv[3]), int(sys.argv[4]), "yuv420p"
    for frame in source.decode(video=0):
        out.mux(stream.encode(frame))
    out.mux(stream.encode(None))
"""
"""Decodes and encodes a clip, with nothing in between."""


def write_resized(source: Path, path: Path, frames: int, size: tuple[int, int] = SIZE) -> None:
    """Write a clip at another size, repeated if it is too short."""
    with av.open(str(source)) as clip, av.open(str(path), "w") as out:
        pictures = [
            frame.reformat(*size, "yuv420p") for frame in islice(clip.decode(video=0), frames)
        ]
        stream = out.add_stream("libx264", rate=FRAME_RATE, options={"crf": "14"})
        stream.width, stream.height = size
        stream.pix_fmt = "yuv420p"
        for number, resized in enumerate(islice(cycle(pictures), frames)):
            resized.pts = number
            resized.time_base = Fraction(1, FRAME_RATE)
            out.mux(stream.encode(resized))
        out.mux(stream.encode(None))


def time_preview(clip: Path, folder: Path) -> float:
    """Return the mean processor seconds of a preview of a longer clip, over every fourth effect."""
    longer, sound = folder / "longer.mp4", folder / "longer.wav"
    write_resized(clip, longer, PREVIEWED_SECONDS * FRAME_RATE)
    seconds = []
    for name, make in list(SYNTHETIC.items())[::4]:
        write_wav(sound, make(PREVIEWED_SECONDS))
        command = [*SOUNDINI, "preview", str(longer), "--sound", str(sound), "--heard-as", name]
        seconds.append(run_measured([*command, "-o", str(folder / f"{name}.png")]).cpu_seconds)
    return sum(seconds) / len(seconds)


def main() -> None:
    """Measure all effects, print the table and write it to the page."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--frames", type=int, default=96)
    parser.add_argument("--clip", type=Path, default=None, help="by default the demo's")
    parser.add_argument("--output", type=Path, default=Path("build/bench.md"))
    arguments = parser.parse_args()
    count = arguments.frames
    rows = []
    processor_seconds = []
    x264_seconds = []
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        clip = folder / "clip.mp4"
        write_resized(arguments.clip or demo_clip(), clip, count)
        sizes = tuple(map(str, SIZE))
        x264 = [sys.executable, "-c", X264, str(clip), str(folder / "x.mp4"), *sizes]
        for kind, make in SYNTHETIC.items():
            sound = folder / f"{kind}.wav"
            write_wav(sound, make(count / FRAME_RATE))
            command = [*SOUNDINI, "edit", str(clip), "--sound", str(sound)]
            command += ["--heard-as", kind, "-o", str(folder / f"{kind}.mp4")]
            # The speed of a shared machine varies, so each edit has its own reference.
            x264_seconds.append(run_measured(x264).cpu_seconds)
            alone = run_measured(command)
            processor_seconds.append(alone.cpu_seconds)
            figures = (
                f"{1000 * alone.cpu_seconds / count:.0f}",
                f"{alone.cpu_seconds / x264_seconds[-1]:.1f}",
                f"{alone.peak_gb:.2f}",
            )
            rows.append(f"| {kind} | {' | '.join(figures)} |")
        preview = time_preview(clip, folder)
    mean = sum(processor_seconds) / len(processor_seconds)
    x264_ms = 1000 * sum(x264_seconds) / len(rows) / count
    table = "\n".join(rows)
    write_section(
        arguments.output,
        f"""## Each effect

By `python bench/speed.py`: `soundini edit` as a whole process, {count} frames of {SIZE[0]}x{SIZE[1]}. "Times x264" compares
the processor time with what x264 takes to decode and encode the same frames just before each edit:
{x264_ms:.0f} ms a frame on average.
{machine()}.

| effect | processor ms a frame | times x264 | peak memory, GiB |
|---|---:|---:|---:|
{table}

The mean is {1000 * mean / count:.0f} ms of processor time a frame, or {1000 * mean / count / x264_ms:.1f} times x264.
A preview of a clip of {PREVIEWED_SECONDS} seconds takes {preview:.1f} s,
as long as x264 takes for {1000 * preview / x264_ms:.0f} frames.
""",
    )


if __name__ == "__main__":
    main()
