"""Measure processor time and peak memory of whole edits by the size of the video, and write them to docs/bench.md.

    python bench/edit.py [--clip clip.mp4] [--fresh] [--output docs/bench.md]

Results are kept in build/bench-edit.jsonl, and an interrupted run only measures what is missing.
"""

from __future__ import annotations

import argparse
import sys
import tempfile
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

from measuring import Notes, machine, run_measured, write_section
from speed import FRAME_RATE, write_resized

from soundini.demo import demo_clip
from soundini.demo.sounds import shower, write_wav

FIGURES = Path("build/bench-edit.jsonl")


@dataclass(frozen=True)
class Case:
    """A clip of one size, and how it is edited."""

    label: str
    width: int
    height: int
    preset: str = "fast"
    frames: int = 48

    @property
    def name(self) -> str:
        return f"{self.frames} frames, {self.width}x{self.height}, {self.preset}"


CASES = (
    Case("480p", 854, 480),
    Case("1080p", 1920, 1080),
    Case("1080p", 1920, 1080, "quality"),
    Case("4K", 3840, 2160),
)


def measure(case: Case, clip: Path) -> dict[str, Any]:
    """Let it rain on a clip, and read the operating system's statistics about the process."""
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        resized = folder / "clip.mp4"
        write_resized(clip, resized, case.frames, (case.width, case.height))
        sound = folder / "rain.wav"
        write_wav(sound, shower(case.frames / FRAME_RATE))
        command = [sys.executable, "-m", "soundini", "edit", str(resized), "--sound", str(sound)]
        command += ["--preset", case.preset, "--no-job", "-o", str(folder / "out.mp4")]
        return {**asdict(run_measured(command)), "machine": machine()}


def report(known: dict[str, Any]) -> str:
    """Write the section."""
    rows = "\n".join(_row(case, known[case.name]) for case in CASES)
    return f"""## By size

| video | preset | processor seconds for a second of video | peak memory, GiB |
|---|---|---:|---:|
{rows}

By `python bench/edit.py`: `soundini edit` as a whole process, {CASES[0].frames} frames of rain at {FRAME_RATE} a second,
with starting, reading and writing. On two cores it takes about two thirds of that.
{known[CASES[-1].name]["machine"]}.
"""


def _row(case: Case, figure: dict[str, Any]) -> str:
    seconds = figure["cpu_seconds"] * FRAME_RATE / case.frames
    size = f"{case.label}, {case.width}x{case.height}"
    return f"| {size} | `{case.preset}` | {seconds:.0f} | {figure['peak_gb']:.1f} |"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--clip", type=Path, default=None, help="by default the demo's")
    parser.add_argument("--fresh", action="store_true", help="ignore earlier results")
    parser.add_argument("--output", type=Path, default=Path("docs/bench.md"))
    options = parser.parse_args()
    notes = Notes(FIGURES, fresh=options.fresh)
    clip = options.clip or demo_clip()
    for case in CASES:
        notes.figure(case.name, lambda case=case: measure(case, clip))
    write_section(options.output, report(notes.known))


if __name__ == "__main__":
    main()
