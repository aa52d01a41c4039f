"""Measure how fast effects are made, beside x264, and write it to build/bench.md.

    python bench/speed.py [--only fire rain] [--frames 96] [--clip clip.mp4] [--output build/bench.md]
    python bench/speed.py --beside COMMIT [--rounds 2]
    python bench/speed.py --longer 10

Processor time is compared with what x264 takes for the same frames at the same time, because machines differ,
and the speed of a shared one varies within seconds. It needs: soundini weights fetch objects

--beside compares three whole edits with those of an earlier commit on the clock, so it needs an idle machine.
--longer compares their peak memory with that for a clip that is so many times as long.
"""

from __future__ import annotations

import argparse
import sys
import tempfile
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from fractions import Fraction
from functools import partial
from itertools import chain, cycle, islice
from pathlib import Path
from statistics import fmean

import av
import cv2
from edit import QUICKER, Case, measure, shot_of, write_case
from measuring import Usage, machine, old_and_new, run_measured, with_empty_store, write_section

from soundini.effects.registry import ENTRY_POINTS
from soundini.media.synthetic import demo_clip
from soundini.media.synthetic.sounds import write_wav
from soundini.media.synthetic.synthetic import SYNTHETIC
from soundini.media.video_info import read_info

SIZE = (960, 540)
FRAME_RATE = 24
LONGER_SECONDS = 16
TRIVIAL = "trivial"
PLUGIN = {
    "trivial-1.dist-info/METADATA": "Name: trivial\nVersion: 1",
    "trivial-1.dist-info/entry_points.txt": f"[{ENTRY_POINTS}]\ntrivial = trivial:trivial",
    "trivial.py": """
from soundini.kit import effect
@effect("trivial")
def trivial(scene, canvas):
    canvas.paint(0.3, "black")
""",
}
"""The files of a package with that effect."""
UPRIGHT = Case("upright", (1080, 1920), 1)
COMPARED = [replace(case, seconds=4) for case in QUICKER]
"""An effect with quick and with fine mattes, and a material with fine ones."""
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
    context, source = stream.codec_context, video.codec_context
    context.width, context.height, context.pix_fmt = source.width, source.height, "yuv420p"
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
        stream.codec_context.width, stream.codec_context.height = SIZE
        stream.codec_context.pix_fmt = "yuv420p"
        for number, resized in enumerate(islice(cycle(pictures), frames)):
            resized.pts = number
            resized.time_base = Fraction(1, FRAME_RATE)
            out.mux(stream.encode(resized))
        out.mux(stream.encode(None))


def write_repeated(source: Path, path: Path, times: int) -> None:
    """Write a clip several times in a row, each time a little brighter, so that no frame is known from before."""
    rate = read_info(source).frame_rate
    with av.open(str(path), "w") as out:
        stream = out.add_stream("libx264", rate, {"crf": "14", "preset": "veryfast"})
        stream.codec_context.width, stream.codec_context.height = SIZE
        for turn in range(times):
            with av.open(str(source)) as clip:
                for frame in clip.decode(video=0):
                    samples = frame.to_ndarray()
                    samples[: SIZE[1]] = samples[: SIZE[1]].clip(0, 255 - turn) + turn
                    out.mux(stream.encode(av.VideoFrame.from_ndarray(samples, "yuv420p")))
        out.mux(stream.encode(None))


def time_x264(clip: Path, *options: str) -> float:
    command = [sys.executable, "-c", X264, str(clip), str(clip.with_name("x264.mp4"))]
    return run_measured([*command, "crf=18", "threads=1", *options]).cpu_seconds


def time_command(
    command: str, clip: Path, effect: str, home: dict[str, str] | None = None, mattes: str = "quick"
) -> tuple[Usage, float]:
    """Run ``edit`` or ``preview`` with a synthetic sound. Also return the main thread's share of the processor time.

    Args:
        home: the environment of an earlier run, or None for an empty store.
    """
    sound, note = clip.with_name("sound.wav"), clip.with_name("main.txt")
    output = clip.with_name(f"{clip.stem}-{effect}.{'png' if command == 'preview' else 'mp4'}")
    write_wav(sound, SYNTHETIC.get(effect, SYNTHETIC["rain"])(float(read_info(clip).duration)))
    code, naming = SOUNDINI, "--heard-as"
    if effect == TRIVIAL:
        for name, text in PLUGIN.items():
            (clip.parent / name).parent.mkdir(exist_ok=True)
            (clip.parent / name).write_text(text)
        code, naming = f"import sys; sys.path.append({str(clip.parent)!r}){code}", "--effect"
    words = [*command.split(), str(clip), "--sound", str(sound), naming, effect, "-o", str(output)]
    words += ["--mattes", mattes]
    environment = (home or with_empty_store(clip.parent)) | {"MAIN_SECONDS": str(note)}
    usage = run_measured([sys.executable, "-c", code, *words], environment)
    return usage, float(note.read_text()) / usage.cpu_seconds


def beside_x264(
    run: Callable[[], tuple[Usage, float]], clip: Path, *options: str
) -> tuple[Usage, float, float]:
    """Run a command while x264 encodes a clip in a loop, or once if both share a core.

    Return its result, followed by x264's mean processor time.
    """
    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(run)
        references = [time_x264(clip, *options)]
        while not running.done() and cv2.getNumberOfCPUs() > 1:
            references.append(time_x264(clip, *options))
    return *running.result(), fmean(references)


def effect_row(clip: Path, effect: str) -> str:
    usage, serial, reference = beside_x264(partial(time_command, "edit", clip, effect), clip)
    return (
        f"| {effect} | {usage.cpu_seconds / reference:.1f} | {serial:.0%} | {usage.peak_gb:.2f} |"
    )


def store_rows(clip: Path, effect: str, count: int) -> Iterator[str]:
    """Measure a longer clip with an empty store, and after an edit with another effect."""
    longer = clip.with_name("longer.mp4")
    times = max(1, round(LONGER_SECONDS * FRAME_RATE / count))
    write_repeated(clip, longer, times)
    home = with_empty_store(clip.parent)
    for command, name, store in (
        ("preview", effect, "empty"),
        ("preview", effect, "after that"),
        ("edit", TRIVIAL, "after that"),
        ("edit", effect, "after that"),
    ):
        usage, _, reference = beside_x264(partial(time_command, command, longer, name, home), clip)
        ratio = usage.cpu_seconds / reference
        cost = f"{ratio / times:.1f} times x264"
        cost = cost if command == "edit" else f"{count * ratio:.0f} frames of x264"
        yield f"| `{command}` of {times * count / FRAME_RATE:g} s, {name} | {store} | {cost} |"
    yield from fine_rows(longer, clip, times)


def fine_rows(longer: Path, clip: Path, times: int) -> Iterator[str]:
    """Measure what fine mattes add to the first and the second edit of a clip that repeats another."""
    homes = {mattes: with_empty_store(clip.parent) for mattes in ("quick", "fine")}
    for store in ("empty", "after that"):
        (quick, _, one), (fine, _, other) = (
            beside_x264(partial(time_command, "edit", longer, TRIVIAL, home, mattes), clip)
            for mattes, home in homes.items()
        )
        added = (fine.cpu_seconds / other - quick.cpu_seconds / one) / times
        yield f"| fine mattes add to that | {store} | {added:.1f} times x264, in {fine.peak_gb:.2f} GiB |"


def upright_rows(source: Path | None, folder: Path) -> Iterator[str]:
    upright = folder / "upright.mp4"
    write_case(UPRIGHT, shot_of(source), upright)
    edit = partial(time_command, "edit", upright, "rain")
    rain, _, transcode = beside_x264(edit, upright, "mbtree=0")  # as soundini encodes
    name = f"`edit` of {UPRIGHT.seconds:g} s of upright 1080p, rain"
    yield f"| {name} | empty | {rain.cpu_seconds / transcode:.1f} times its transcode |"
    ratio = time_command("edit --preset quality", upright, "rain")[0].cpu_seconds / rain.cpu_seconds
    yield f"| the same with `--preset quality` | empty | {ratio:.1f} times the default |"


def table(rows: Iterable[str]) -> str:
    """Join rows, and show each when it is measured."""
    return "\n".join(print(row, file=sys.stderr, flush=True) or row for row in rows)


def report(source: Path | None, effects: list[str], count: int, folder: Path) -> str:
    clip = folder / "clip.mp4"
    write_resized(source or demo_clip(), clip, count)
    return f"""## Beside x264

| effect, with an empty store | times x264 | in the main thread | peak memory, GiB |
|---|---:|---:|---:|
{table(effect_row(clip, effect) for effect in (TRIVIAL, *effects))}

| command | store | cost |
|---|---|---|
{table(chain(store_rows(clip, effects[0], count), upright_rows(source, folder)))}

*By `python bench/speed.py --only {" ".join(effects)}`, on {machine()}: the processor time of the whole command, on
{count} frames of {SIZE[0]}x{SIZE[1]}, which the longer clip repeats. One thread of x264 (`medium`) decodes and encodes them while
each command runs. `{TRIVIAL}` only darkens the picture: it shows what every effect pays.*
"""


def compare_commits(source: Path | None, commit: str, rounds: int, folder: Path) -> str:
    """Run each edit with the source of a commit and with today's in turn. The quickest round counts."""
    sides = old_and_new(commit, folder)
    clip, short, shot = folder / "clip.mp4", folder / "short.mp4", shot_of(source)
    write_case(COMPARED[0], shot, clip)
    write_case(replace(COMPARED[0], seconds=0.1), shot, short)

    def row(case: Case) -> str:
        for side in sides:
            measure(case, short, side)
        runs = [[measure(case, clip, side) for side in sides] for _ in range(rounds)]
        old, new = (min(each, key=lambda run: run.seconds) for each in zip(*runs, strict=True))
        figures = (
            f"{old.seconds:.1f} → {new.seconds:.1f} | {new.seconds / old.seconds:.2f} | "
            f"{old.cpu_seconds:.1f} → {new.cpu_seconds:.1f} | {old.peak_gb:.2f} → {new.peak_gb:.2f}"
        )
        return f"| {case.label} | `{case.options}` | {figures} |"

    return f"""## Beside an earlier commit

| way | options | seconds on the clock | ratio | processor seconds | peak memory, GiB |
|---|---|---:|---:|---:|---:|
{table(map(row, COMPARED))}

*By `python bench/speed.py --beside {commit} --rounds {rounds}`, on {machine()}: 4 s of 540p with an empty store.*
"""


def compare_lengths(source: Path | None, times: int, folder: Path) -> str:
    clip, longer = folder / "clip.mp4", folder / "longer.mp4"
    write_case(COMPARED[0], shot_of(source), clip)
    write_repeated(clip, longer, times)

    def row(case: Case) -> str:
        short = measure(case, clip).peak_gb
        long = measure(replace(case, seconds=times * case.seconds), longer).peak_gb
        return (
            f"| {case.label} | `{case.options}` | {short:.2f} | {long:.2f} | {long / short:.2f} |"
        )

    return f"""## Memory of a longer clip

| way | options | peak memory, GiB | for {times} times the length | ratio |
|---|---|---:|---:|---:|
{table(map(row, COMPARED))}

*By `python bench/speed.py --longer {times}`, on {machine()}: 4 s of 540p, repeated, with an empty store.*
"""


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", nargs="+", choices=SYNTHETIC, default=list(SYNTHETIC))
    parser.add_argument("--frames", type=int, default=96)
    parser.add_argument("--clip", type=Path, default=None, help="by default the demo's")
    parser.add_argument("--output", type=Path, default=Path("build/bench.md"))
    parser.add_argument("--beside", metavar="COMMIT")
    parser.add_argument("--rounds", type=int, default=2)
    parser.add_argument("--longer", type=int, metavar="TIMES")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        if options.beside:
            text = compare_commits(options.clip, options.beside, options.rounds, Path(folder))
        elif options.longer:
            text = compare_lengths(options.clip, options.longer, Path(folder))
        else:
            text = report(options.clip, options.only, options.frames, Path(folder))
    write_section(options.output, text)


if __name__ == "__main__":
    main()
