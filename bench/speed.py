"""Measure how fast effects are made, beside x264, and write it to build/bench.md.

    python bench/speed.py [--only fire rain] [--frames 96] [--clip clip.mp4] [--output build/bench.md]

Processor time is compared with what x264 takes for the same frames at the same time, because machines differ,
and the speed of a shared one varies within seconds.
"""

from __future__ import annotations

import argparse
import os
import sys
import tempfile
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from fractions import Fraction
from functools import partial
from itertools import cycle, islice
from pathlib import Path
from statistics import fmean

import av
from edit import Case, shot_of, write_case
from measuring import Usage, machine, run_measured, write_section

from soundini.media.synthetic import demo_clip
from soundini.media.synthetic.sounds import write_wav
from soundini.media.synthetic.synthetic import SYNTHETIC

SIZE = (960, 540)
FRAME_RATE = 24
PREVIEWED_SECONDS = 16
UPRIGHT = Case("upright", (1080, 1920), 2)
SOUNDINI = """
import atexit, os, pathlib, runpy, time
atexit.register(lambda: pathlib.Path(os.environ["MAIN_SECONDS"]).write_text(str(time.thread_time())))
runpy.run_module("soundini", run_name="__main__")
"""
"""Runs the command, and notes the processor time of its main thread."""
X264 = """
import sys, av
with av.open(sys.argv[1]) as source, av.open(sys.argv[2], "w") as out:
    video = source.streams.video[0]
    stream = out.add_stream("libx264", video.average_rate, dict(each.split("=") for each in sys.argv[3:]))
    stream.width, stream.height, stream.pix_fmt = video.width, video.height, "yuv420p"
    for frame in source.decode(video):
        out.mux(stream.encode(frame))
    out.mux(stream.encode(None))
"""
"""Decodes and encodes a clip, with nothing in between."""


def write_resized(source: Path, path: Path, frames: int) -> None:
    """Write a clip at :data:`SIZE`, repeated if it is too short."""
    with av.open(str(source)) as clip, av.open(str(path), "w") as out:
        pictures = [
            frame.reformat(*SIZE, "yuv420p") for frame in islice(clip.decode(video=0), frames)
        ]
        stream = out.add_stream("libx264", rate=FRAME_RATE, options={"crf": "14"})
        stream.width, stream.height = SIZE
        stream.pix_fmt = "yuv420p"
        for number, resized in enumerate(islice(cycle(pictures), frames)):
            resized.pts = number
            resized.time_base = Fraction(1, FRAME_RATE)
            out.mux(stream.encode(resized))
        out.mux(stream.encode(None))


def time_x264(clip: Path, *options: str) -> float:
    command = [sys.executable, "-c", X264, str(clip), str(clip.with_name("x264.mp4"))]
    return run_measured([*command, "crf=18", "threads=1", *options]).cpu_seconds


def time_command(command: str, clip: Path, effect: str, seconds: float) -> tuple[Usage, float]:
    """Run ``edit`` or ``preview`` with a synthetic sound. Also return the main thread's share of the processor time."""
    sound, note = clip.with_name("sound.wav"), clip.with_name("main.txt")
    output = clip.with_name(f"{clip.stem}-{effect}.{'mp4' if command == 'edit' else 'png'}")
    write_wav(sound, SYNTHETIC[effect](seconds))
    words = [command, str(clip), "--sound", str(sound), "--heard-as", effect, "-o", str(output)]
    environment = os.environ | {"MAIN_SECONDS": str(note)}
    usage = run_measured([sys.executable, "-c", SOUNDINI, *words], environment)
    return usage, float(note.read_text()) / usage.cpu_seconds


def beside_x264(
    run: Callable[[], tuple[Usage, float]], clip: Path, *options: str
) -> tuple[Usage, float, float]:
    """Run a command while x264 encodes a clip in a loop. Return its result, followed by x264's mean processor time."""
    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(run)
        references = [time_x264(clip, *options)]
        while not running.done():
            references.append(time_x264(clip, *options))
    return *running.result(), fmean(references)


def report(source: Path | None, effects: list[str], count: int, folder: Path) -> str:
    clip, longer, upright = (folder / f"{name}.mp4" for name in ("clip", "longer", "upright"))
    write_resized(source or demo_clip(), clip, count)
    rows, ratios, references = [], [], []
    for effect in effects:
        edit = partial(time_command, "edit", clip, effect, count / FRAME_RATE)
        usage, serial, reference = beside_x264(edit, clip)
        references.append(reference / count)
        ratios.append(usage.cpu_seconds / reference)
        rows.append(f"| {effect} | {ratios[-1]:.1f} | {serial:.0%} | {usage.peak_gb:.2f} |")
        print(rows[-1], file=sys.stderr, flush=True)
    write_resized(clip, longer, PREVIEWED_SECONDS * FRAME_RATE)
    previews = (
        partial(time_command, "preview", longer, e, PREVIEWED_SECONDS) for e in effects[::2]
    )
    timed = (beside_x264(each, clip) for each in previews)
    preview = fmean(count * usage.cpu_seconds / reference for usage, _, reference in timed)
    write_case(UPRIGHT, shot_of(source), upright)
    edit = partial(time_command, "edit", upright, "rain", UPRIGHT.seconds)
    rain, _, transcode = beside_x264(edit, upright, "mbtree=0")  # as soundini encodes
    table = "\n".join(rows)
    return f"""## Beside x264

| effect | times x264 | in the main thread | peak memory, GiB |
|---|---:|---:|---:|
{table}

The mean is {fmean(ratios):.1f} times x264.
A preview of {PREVIEWED_SECONDS} seconds takes as long as x264 takes for {preview:.0f} frames.
Rain on {UPRIGHT.seconds:g} seconds of upright 1080p takes {rain.cpu_seconds / transcode:.1f} times a transcode
with the same encoder settings.

*By `python bench/speed.py --only {" ".join(effects)}`, on {machine()}: the processor time of all of `soundini edit`, on
{count} frames of {SIZE[0]}x{SIZE[1]}. One thread of x264 decodes and encodes them while each edit runs,
in {1000 * fmean(references):.0f} ms a frame.*
"""


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", nargs="+", choices=SYNTHETIC, default=list(SYNTHETIC))
    parser.add_argument("--frames", type=int, default=96)
    parser.add_argument("--clip", type=Path, default=None, help="by default the demo's")
    parser.add_argument("--output", type=Path, default=Path("build/bench.md"))
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        text = report(options.clip, options.only, options.frames, Path(folder))
    write_section(options.output, text)


if __name__ == "__main__":
    main()
