"""The page in a picture, as the docs show it.

To make that of the docs, ``SOUNDINI_SCREENSHOT`` names its file, and ``SOUNDINI_SCREENSHOT_CLIP`` a clip of about five seconds.
"""

import os
from pathlib import Path

import numpy as np
from PIL import Image

import media_factory as make
from soundini.media.synthetic.sounds import surf, write_wav
from web_visitor import DRAFT, PLAYS, SCREENS


def test_screenshot(visit, tmp_path):
    own = os.environ.get("SOUNDINI_SCREENSHOT_CLIP")
    clip = Path(own) if own else make.write_video(tmp_path / "a.mp4", [make.field()] * 24, fps=4)
    visitor = visit(has_thumbnails=True, has_torch=True, **SCREENS["desktop"])
    page, path = visitor.page, Path(os.environ.get("SOUNDINI_SCREENSHOT") or tmp_path / "web.webp")
    write_wav(tmp_path / "waves.wav", surf(6.0))
    visitor.bring((clip, tmp_path / "waves.wav")).until(PLAYS)
    visitor.click("Pause")
    visitor.go_to(round(0.08 * page.evaluate(f"{DRAFT}.video.facts.frames")))
    page.get_by_label("Wipe between source and edit").fill("30")
    visitor.drawn()
    visitor.settled()
    visitor.until(
        f"!document.querySelector('.tile{'' if own else '[data-effect=fire]'} .is-plain')", 600_000
    )
    page.locator(".tile[data-effect=pollen]").evaluate("tile => tile.remove()")  # of the tests
    page.mouse.move(0, 0)
    assert all(map(visitor.in_sight, (".stage", ".generate", ".download", ".lanes")))
    page.screenshot(path=tmp_path / "web.png")
    with Image.open(tmp_path / "web.png") as picture:
        picture.save(path, quality=70)
        brightness = np.asarray(picture.convert("L"))
    assert np.median(brightness) > 150
    assert brightness.std() > 20


def test_the_settings_of_a_chosen_effect_are_in_sight(visit, media):
    visitor = visit(has_torch=True, **SCREENS["desktop"])
    visitor.choose("video", media[0])
    visitor.frame(0)
    visitor.take("fire")
    visitor.drawn()
    assert all(map(visitor.in_sight, (".stage", ".download", ".lanes", ".effect-settings")))
