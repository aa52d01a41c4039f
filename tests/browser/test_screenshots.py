"""The page in a picture, as the docs show it.

To make that of the docs, ``SOUNDINI_SCREENSHOT`` names its file, and ``SOUNDINI_SCREENSHOT_CLIP`` a clip of about five seconds.
"""

import os
from pathlib import Path

import numpy as np
from PIL import Image

import media_factory as make
from web_visitor import DRAFT, SCREENS


def test_screenshot(visit, tmp_path):
    own = os.environ.get("SOUNDINI_SCREENSHOT_CLIP")
    clip = Path(own) if own else make.write_video(tmp_path / "a.mp4", [make.field()] * 24, fps=4)
    visitor = visit(has_thumbnails=True, has_torch=True, **SCREENS["desktop"])
    page, path = visitor.page, Path(os.environ.get("SOUNDINI_SCREENSHOT") or tmp_path / "web.webp")
    visitor.choose("video", clip)
    visitor.frame(0)
    if page.get_by_role("button", name="Select all").is_visible():
        visitor.click("Select all")
    frames = page.evaluate(f"{DRAFT}.video.facts.frames")
    visitor.take("rain")
    visitor.drag(".is-open .bar-end", -0.6 * page.locator(".track").bounding_box()["width"])
    visitor.go_to(round(0.44 * frames))
    visitor.click("Effect")
    visitor.take("fire")
    visitor.go_to(round(0.75 * frames))
    page.get_by_label("Wipe between source and edit").fill("30")
    visitor.drawn()
    visitor.settled()
    visitor.until(
        f"!document.querySelector('.tile{'' if own else '[data-effect=fire]'} .is-plain')", 600_000
    )
    page.locator(".tile[data-effect=pollen]").evaluate("tile => tile.remove()")  # of the tests
    page.mouse.move(0, 0)
    assert all(map(visitor.in_sight, (".stage", ".download", ".lanes", ".effect-settings")))
    page.screenshot(path=tmp_path / "web.png")
    with Image.open(tmp_path / "web.png") as picture:
        picture.save(path, quality=70)
        brightness = np.asarray(picture.convert("L"))
    assert np.median(brightness) > 150
    assert brightness.std() > 20
