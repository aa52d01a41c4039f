"""Measure ten seconds by paper-small, and write the figures to docs/bench.md.

    python bench/paper_small.py CALM.mp4 PAN.mp4 WAVES.wav [--beside COMMIT] [--keep FOLDER]

Both clips need some ground. They are played forwards and backwards until they are long enough.
It needs CLIP: soundini weights fetch paper-small
"""

from __future__ import annotations

import argparse
import subprocess
import sys
import tempfile
from pathlib import Path

from edit import FRAME_RATE, Case, write_case
from measuring import Usage, machine, run_measured, with_empty_store, write_section
from PIL import Image

from soundini.media.video import Video

SIZE = 960, 540
SECONDS = 10


def write_clip(source: Path, path: Path) -> Path:
    with Video(source) as reader:
        shot = [Image.fromarray(frame.rgb) for frame in reader.frames()][: SECONDS * FRAME_RATE]
    write_case(Case("", SIZE, SECONDS), shot, path)
    return path


def source_of(commit: str, folder: Path) -> Path:
    """Unpack the source of a commit of this repository."""
    (folder := folder / commit).mkdir()
    root = Path(__file__).parents[1]
    packed = subprocess.check_output(["git", "-C", root, "archive", commit, "src"])
    subprocess.run(["tar", "-x", "-C", folder], input=packed, check=True)
    return folder / "src"


def measure(clip: Path, sound: Path, source: Path | None = None) -> Usage:
    """Flood the ground of a clip, with the installed package or with another source."""
    output = clip.with_name(f"{clip.stem}-{source.parent.name if source else 'flooded'}.mp4")
    command = [sys.executable, "-m", "soundini", "edit", str(clip), "--sound", str(sound)]
    command += ["--region", "ground", "--models", "paper-small", "--set", "sound.loop=true"]
    environment = with_empty_store(clip.parent) | ({"PYTHONPATH": str(source)} if source else {})
    usage = run_measured([*command, "-o", str(output)], environment)
    print(output.name, usage, file=sys.stderr, flush=True)
    return usage


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    for name in ("calm", "pan", "sound"):
        parser.add_argument(name, type=Path)
    parser.add_argument("--beside", default="db2cf440", help="the commit to compare with")
    parser.add_argument("--keep", type=Path, help="an empty folder for the films")
    parser.add_argument("--output", type=Path, default=Path("docs/bench.md"))
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as name:
        folder = options.keep or Path(name)
        calm = write_clip(options.calm, folder / "calm.mp4")
        pan = write_clip(options.pan, folder / "pan.mp4")
        source = source_of(options.beside, folder)
        before = {clip.stem: measure(clip, options.sound, source) for clip in (calm, pan)}
        usages = {clip.stem: measure(clip, options.sound) for clip in (calm, pan)}
    rows = "\n".join(
        f"| {shot} | {usage.cpu_seconds:.0f} | {usage.cpu_seconds / before[shot].cpu_seconds:.2f} "
        f"| {usage.peak_gb:.1f} |"
        for shot, usage in usages.items()
    )
    report = f"""## The paper's method

| {SECONDS} s of 540p | processor seconds | times commit {options.beside} | peak memory, GiB |
|---|---:|---:|---:|
{rows}

*By `python bench/paper_small.py`, on {machine()}: all of `soundini edit --region ground --models paper-small`
with a recording of waves, at {FRAME_RATE} frames a second.*
"""
    write_section(options.output, report)


if __name__ == "__main__":
    main()
