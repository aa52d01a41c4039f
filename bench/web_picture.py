"""Generate a take in the web app, and write the picture of it that the docs show.

    python bench/web_picture.py CLIP SOUND [-o docs/images/web.webp]

CLIP should last about three seconds. It needs Chromium's headless shell, a Korean font, and: soundini weights fetch recommended
"""

import io
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Annotated

import httpx
import tyro
from PIL import Image
from playwright.sync_api import Page, expect, sync_playwright
from tyro.conf import Positional, arg

PORT = 7872
ADDRESS = f"http://127.0.0.1:{PORT}/"
WAIT = 1_800_000
"""Milliseconds that any step may take."""


def choose(page: Page, button: str, file: Path) -> None:
    with page.expect_file_chooser() as chooser:
        page.locator(button).locator("visible=true").first.click()
    chooser.value.set_files(file)


def generate(page: Page, clip: Path, sound: Path) -> None:
    page.set_default_timeout(WAIT)
    page.goto(ADDRESS)
    choose(page, ".drop-here", clip)
    page.locator(".stage img").wait_for()
    choose(page, ".pill[data-kind=sound] .pill-main", sound)
    page.locator(".generate.strong").get_by_text("about").click()
    page.get_by_text("What plays is what you download").wait_for()
    page.get_by_role("button", name="Pause").click()
    page.get_by_label("Frame", exact=True).fill("1")
    page.get_by_label("Frame", exact=True).blur()
    expect(page.locator(".stage-status")).to_be_empty(timeout=WAIT)
    page.mouse.move(0, 0)


def main(
    clip: Positional[Path],
    sound: Positional[Path],
    output: Annotated[Path, arg(aliases=("-o",))] = Path("docs/images/web.webp"),
) -> None:
    with tempfile.TemporaryDirectory() as folder, sync_playwright() as playwright:
        options = ["--no-browser", "--port", str(PORT), "--folder", folder]
        server = subprocess.Popen([sys.executable, "-m", "soundini", "web", *options])
        try:
            httpx.Client(transport=httpx.HTTPTransport(retries=8)).get(ADDRESS)
            shell = shutil.which("chromium-headless-shell")
            browser = playwright.chromium.launch(executable_path=shell, args=["--disable-gpu"])
            page = browser.new_page(viewport={"width": 1440, "height": 900}, locale="en-US")
            generate(page, clip, sound)
            Image.open(io.BytesIO(page.screenshot())).save(output, quality=70)
        finally:
            server.terminate()
            server.wait()


if __name__ == "__main__":
    tyro.cli(main)
