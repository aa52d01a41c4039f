"""Measure the page: how soon an edit plays, how smoothly, and how many clicks a download takes.

    python bench/web.py [--runs 5] [--patience 60] [--page docs/web.md]
    python bench/web.py --masks FOLDER

The first command replaces the table between the two marks in ``--page``. It needs chromium and Playwright (extra [test]). Other
programs make all figures worse: each run waits for a quiet moment, up to ``--patience`` seconds, and the best of all counts.

The second prints how well a click finds a thing. The folder holds clips (``NAME.mp4``) and the masks of their frames
(``NAME_mask/*.png``).
"""

from __future__ import annotations

import argparse
import base64
import os
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from fractions import Fraction
from pathlib import Path
from typing import Any

import cv2
import numpy as np
from measuring import machine
from PIL import Image
from playwright.sync_api import Browser, Page, sync_playwright

from soundini.demo import demo_clip
from soundini.demo.sounds import crackle, write_wav
from soundini.media.video import Video
from soundini.media.video_info import PictureFormat
from soundini.media.writer import VideoWriter
from soundini.web.objects import ObjectFinder

NAMES = ("chromium", "chromium-browser", "google-chrome")
SCREENS: dict[str, dict[str, Any]] = {
    "desktop, 1440×900": {"viewport": {"width": 1440, "height": 900}},
    "phone, 390×844": {
        **{"viewport": {"width": 390, "height": 844}},
        **{"has_touch": True, "is_mobile": True},
    },
}
IDLE = 0.75
"""Share of the processors that is idle in a quiet moment."""
FRAMES, WIDTH, HEIGHT, RATE = 72, 1280, 544, 24
STREET = (140, 186)
"""Frames of the demo's clip that show a street."""
MARKS = ("<!-- figures: written by bench/web.py -->", "<!-- figures end -->")
FILES = """files => {
    window.files = new DataTransfer();
    for (const [name, type, text] of files)
        window.files.items.add(new File([Uint8Array.from(atob(text), letter => letter.charCodeAt(0))], name, { type }));
}"""
DROP = """() => {
    const began = performance.now(), source = document.querySelector(".stage .source");
    const edited = document.querySelector(".stage .edited");
    window.playing = { after: 0, frames: new Set(), since: 0, until: 0 };
    const look = () => {
        if (!source.paused && !edited.hidden) {
            const now = performance.now();
            window.playing.after ||= now - began;
            window.playing.since ||= now;
            window.playing.until = now;
            window.playing.frames.add(edited.dataset.frame);
        }
        requestAnimationFrame(look);
    };
    look();
    document.querySelector(".drop-here").dispatchEvent(new DragEvent("drop", { dataTransfer: window.files, bubbles: true }));
}"""
"""Drops the files, and notes from when on the edit plays and which of its frames are shown."""


@dataclass(frozen=True)
class Visit:
    """What a visitor sees.

    Args:
        plays: seconds from dropping a video and a sound until the edit plays.
        worked: processor seconds of the server until then, which other programs hardly change.
        rate: frames of the edit a second while it plays for the first time.
        clicks: from dropping them to a downloaded video.
        saved: seconds from the last click until it is downloaded.
    """

    plays: float
    worked: float
    rate: float
    clicks: int
    saved: float


@contextmanager
def server(folder: Path) -> Iterator[tuple[str, int]]:
    """Run ``soundini web`` in its own folder, and yield its address and its process."""
    command = [sys.executable, "-m", "soundini", "web", "--no-browser", "--port", "0"]
    command += ["--folder", str(folder / "web")]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout is not None
        try:
            said = process.stdout.readline()
            yield next(word for word in said.split() if word.startswith("http://")), process.pid
        finally:
            process.terminate()
            process.wait(60)


def write_street(path: Path) -> None:
    """Write a clip of a street that is played forwards, then backwards."""
    with Video(demo_clip()) as reader:
        there = [cv2.resize(frame.rgb, (WIDTH, HEIGHT)) for frame in reader.frames(*STREET)]
    tick = Fraction(1, RATE)
    like = PictureFormat(width=WIDTH, height=HEIGHT, frame_rate=Fraction(RATE), time_base=tick)
    with VideoWriter(path, like) as writer:
        for number, picture in enumerate([*there, *reversed(there)][:FRAMES]):
            writer.write(picture, number * tick, tick)


def wait_for(page: Page, expression: str) -> Any:
    """Wait until an expression is true, and return it. The page's policy forbids waiting inside it."""
    while not (value := page.evaluate(expression)):
        page.wait_for_timeout(20)
    return value


def wait_until_quiet(patience: float) -> None:
    """Wait until the processors are idle for a second, or until the patience, in seconds, ends."""
    end = time.monotonic() + patience
    while time.monotonic() < end:
        before = _idle_seconds()
        time.sleep(1)
        if _idle_seconds() - before > IDLE * (os.cpu_count() or 1):
            return


def _processor_seconds(process: int) -> float:
    """Return how long a process has worked on all processors."""
    fields = Path(f"/proc/{process}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def _idle_seconds() -> float:
    """Return how long all processors together were idle, by Linux's count."""
    return int(Path("/proc/stat").read_text().split()[4]) / os.sysconf("SC_CLK_TCK")


def visit(
    browser: Browser, address: str, process: int, options: dict[str, Any], files: list[Path]
) -> Visit:
    """Drop files on the page as a new visitor, play the edit, and download it."""
    context = browser.new_context(**options, accept_downloads=True)
    page = context.new_page()
    page.set_default_timeout(600_000)
    page.goto(address)
    wait_for(page, "document.querySelector('.showcase .of-edit')?.currentTime > 0")
    types = {".mp4": "video/mp4", ".wav": "audio/wav"}
    content = [
        (path.name, types[path.suffix], base64.b64encode(path.read_bytes()).decode())
        for path in files
    ]
    page.evaluate(FILES, content)
    before = _processor_seconds(process)
    page.evaluate(DROP)
    page.locator(".controls .strong").click()
    plays = wait_for(page, "window.playing.after") / 1000
    worked = _processor_seconds(process) - before
    page.wait_for_timeout(1000 * FRAMES / RATE)
    shown, seconds = page.evaluate(
        "[window.playing.frames.size, (window.playing.until - window.playing.since) / 1000]"
    )
    page.locator(".controls .strong").click()
    began = time.perf_counter()
    with page.expect_download() as download:
        clicks = 1  # Play; dropping is none
        for button in (".menu summary", "[data-kind=film]"):
            page.locator(button).click()
            clicks += 1
    download.value.path()
    saved = time.perf_counter() - began
    context.close()
    return Visit(plays, worked, (shown - 1) / seconds, clicks, saved)


def measure(runs: int, patience: float) -> dict[str, Visit]:
    """Visit the page several times with each screen, and return the best of all figures."""
    chromium = next(filter(None, map(shutil.which, NAMES)), None)
    if chromium is None:
        raise SystemExit("there is no chromium; on Debian: apt-get install chromium")
    with tempfile.TemporaryDirectory() as name, sync_playwright() as playwright:
        files = [Path(name) / "clip.mp4", Path(name) / "fire.wav"]
        write_street(files[0])
        write_wav(files[1], crackle(FRAMES / RATE))
        with server(Path(name)) as (address, process):
            browser = playwright.chromium.launch(executable_path=chromium, args=["--no-sandbox"])
            page = browser.new_page()
            page.goto(address)  # the first visit draws the examples
            wait_for(page, "document.querySelectorAll('.example img').length")
            pictures = "[...document.querySelectorAll('.example img')]"
            wait_for(page, f"{pictures}.every(picture => picture.naturalWidth)")
            page.close()
            best: dict[str, Visit] = {}
            for screen, options in list(SCREENS.items()) * runs:
                wait_until_quiet(patience)
                seen = visit(browser, address, process, options, files)
                print(screen, seen, flush=True)
                known = best.get(screen, seen)
                best[screen] = Visit(
                    min(known.plays, seen.plays),
                    min(known.worked, seen.worked),
                    max(known.rate, seen.rate),
                    seen.clicks,
                    min(known.saved, seen.saved),
                )
            browser.close()
    return best


def write_figures(page: Path, best: dict[str, Visit], runs: int) -> None:
    """Replace the table between the marks of a page."""
    before, _, rest = page.read_text().partition(MARKS[0])
    _, _, after = rest.partition(MARKS[1])
    rows = [
        "| | plays after | processor time until then | frames a second | clicks to a download | download ready after |",
        "|---|---:|---:|---:|---:|---:|",
        *(
            f"| {screen} | {seen.plays:.1f} s | {seen.worked:.1f} s | {seen.rate:.0f} of {RATE} | {seen.clicks} | "
            f"{seen.saved:.0f} s |"
            for screen, seen in best.items()
        ),
    ]
    note = (
        f"By `python bench/web.py`: a street of {FRAMES / RATE:.0f} s in {WIDTH}×{HEIGHT} and a sound, dropped together; "
        f"the best of {runs} runs. {machine()}."
    )
    page.write_text("\n".join([before + MARKS[0], *rows, "", note, MARKS[1] + after]))


def clicks_on_things(folder: Path, every: int = 12) -> None:
    """Click in the middle of each clip's object, and print how far what is found overlaps with the published mask (IoU)."""
    means = []
    seconds = []
    for masks in sorted(folder.glob("*_mask")):
        overlaps = []
        with Video(masks.with_name(f"{masks.name[:-5]}.mp4")) as reader:
            for frame, path in zip(reader.frames(), sorted(masks.glob("*.png")), strict=False):
                if frame.index % every:
                    continue
                size = frame.rgb.shape[1::-1]
                mask = np.asarray(Image.open(path).convert("L").resize(size)) > 127
                if not mask.any():
                    continue
                depth = cv2.distanceTransform(mask.astype(np.uint8), cv2.DIST_L2, 5)
                row, column = np.unravel_index(depth.argmax(), depth.shape)
                began = time.perf_counter()
                found = ObjectFinder(frame.rgb).at((column + 0.5) / size[0], (row + 0.5) / size[1])
                seconds.append(time.perf_counter() - began)
                thing = cv2.resize(found, size) > 127
                overlaps.append((thing & mask).sum() / (thing | mask).sum())
        means.append(np.mean(overlaps))
        print(f"{masks.name[:-5]:20} {means[-1]:.2f}")
    print(f"mean of {len(means)} clips: {np.mean(means):.2f}, in {min(seconds):.2f} s")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--runs", type=int, default=5)
    parser.add_argument("--page", type=Path, default=Path("docs/web.md"))
    parser.add_argument("--patience", type=float, default=60.0)
    parser.add_argument("--masks", type=Path)
    options = parser.parse_args()
    if options.masks is not None:
        return clicks_on_things(options.masks)
    return write_figures(options.page, measure(options.runs, options.patience), options.runs)


if __name__ == "__main__":
    main()
