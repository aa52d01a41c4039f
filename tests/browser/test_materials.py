"""Ready materials are tiles like any effect. They need no job, and no CLIP."""

import numpy as np

import media_factory as make
from soundini.media.video import Video
from web_visitor import BEYOND, DRAFT, LONG, PLAYS, SCREENS


def test_gold_plays_at_once_and_gleams_in_a_painted_shape(visit, tmp_path):
    grey = np.full((120, 160, 3), 110, np.uint8)
    visitor = visit(**SCREENS["phone"])
    page = visitor.page
    page.route("**/api/v1/clip", lambda route: route.fulfill(json={"state": "installing"}))
    visitor.choose("video", make.write_video(tmp_path / "wall.mp4", [grey] * 4, fps=4))
    visitor.frame(0)
    visitor.take("fire")
    visitor.paint((0.2, 0.2), (0.8, 0.8), tool="Ellipse")
    visitor.pick("gold", "materials")
    visitor.until(PLAYS)
    visitor.drawn()
    visitor.click("Pause")
    assert not page.locator(".job, .side .asking:visible").count()
    assert page.evaluate(BEYOND) == []
    with page.expect_download(timeout=LONG) as download:
        visitor.save("film")
    download.value.save_as(tmp_path / "gold.mp4")
    with Video(tmp_path / "gold.mp4") as film:
        assert not film.info.has_audio  # the sound that came with the fire went with it
        red, _, blue = next(film.frames(2, 3)).rgb[40:80, 55:105].transpose(2, 0, 1)
    assert red.mean() > 1.5 * blue.mean()
    assert np.ptp(red.mean(1)) > 80  # it mirrors a horizon; a tile is evenly mottled

    page.locator(".card").get_by_text("gold").click()
    page.keyboard.type("Honey")
    page.keyboard.press("Enter")
    page.keyboard.press("Enter")
    visitor.until(f"{DRAFT}.description === 'honey' && {PLAYS}")
    visitor.drawn()
    assert page.locator(".job").count() == 1
    assert visitor.trouble == []


def test_the_example_plays_and_the_card_shows_its_frame(visit):
    visitor = visit(has_examples=True, has_thumbnails=True, **SCREENS["phone"])
    page = visitor.page
    page.route("**/effects/*.jpg", lambda route: route.abort())
    page.locator(".example:has-text('Materials') img").click()
    visitor.until(PLAYS)
    visitor.drawn()
    visitor.click("Pause")
    page.locator(".card img[src$='/materials/gold.jpg']").wait_for(timeout=LONG)
