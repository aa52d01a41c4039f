"""What one drops, hears and clicks is what one gets."""

import numpy as np
from PIL import Image

import media_factory as make
from soundini.media.synthetic.sounds import crackle

RATE = 44_100
DRAFT = "JSON.parse(localStorage.getItem('soundini-draft'))"


def test_a_new_sound_is_not_repeated_unless_one_says_so(visit, media):
    visitor = visit()
    visitor.choose("video", media[0])
    visitor.frame(0)
    visitor.click("fire", within=".tiles")
    visitor.until(f"{DRAFT}.loop && {DRAFT}.audio === 'mix'")  # the clip's own sound is kept
    visitor.click("rain", within=".tiles")
    visitor.page.locator(".pill-name").get_by_text("rain (synthetic).wav").wait_for()
    visitor.choose("sound", media[1])
    visitor.page.locator(".pill-name").get_by_text("fire.wav").wait_for()
    visitor.until(f"{DRAFT}.sound.label === 'fire.wav' && !{DRAFT}.loop")
    visitor.click("sea", within=".tiles")
    visitor.until(f"{DRAFT}.sound.label === 'fire.wav' && {DRAFT}.heardAs === 'sea'")
    assert visitor.trouble == []


def test_a_late_bang_is_found(visit, media, tmp_path):
    samples = np.zeros((1, 10 * RATE), np.float32)
    bang = crackle(0.5).samples
    samples[:, 6 * RATE : 6 * RATE + bang.shape[1]] = bang[:1]
    visitor = visit()
    visitor.choose("video", media[0])
    visitor.choose("sound", make.write_sound(tmp_path / "bang.wav", samples, RATE))
    silent = visitor.page.get_by_text("Its loudest moment is at")
    silent.wait_for()
    assert 5.5 < float(silent.inner_text().split()[-2]) < 6.5
    visitor.click("Use that")
    silent.wait_for(state="hidden")
    visitor.page.get_by_text("Heard as").wait_for()
    visitor.until(f"{DRAFT}.offset < -5")
    assert visitor.trouble == []


def test_a_click_chooses_one_thing_and_another_click_leaves_it_out(visit, tmp_path):
    frame = make.field()
    height, width = frame.shape[:2]
    ball = (
        np.hypot(*np.mgrid[-0.6 * height : 0.4 * height, -0.3 * width : 0.7 * width])
        < 0.15 * height
    )
    other = (
        np.hypot(*np.mgrid[-0.6 * height : 0.4 * height, -0.7 * width : 0.3 * width])
        < 0.15 * height
    )
    frame = np.where((ball | other)[..., None], np.uint8([200, 30, 30]), frame)
    visitor = visit()
    visitor.choose("video", make.write_video(tmp_path / "balls.mp4", [frame] * 4))
    visitor.frame(0)
    visitor.choose_where()
    canvas = visitor.page.locator(".stage .above")
    box = canvas.bounding_box()
    place = {"x": 0.3 * box["width"], "y": 0.6 * box["height"]}
    canvas.click(position=place)
    visitor.page.locator(".chosen .chip").wait_for()
    visitor.until_painted((0.3, 0.6))
    assert visitor.painted((0.7, 0.6), (0.5, 0.1)) == [0, 0]
    canvas.click(position=place)
    visitor.page.locator(".chosen .chip").wait_for(state="detached")
    assert visitor.trouble == []


def test_two_sounds_have_two_places(visit, media, tmp_path):
    """Each is a row of the timeline, and both are in one edit."""
    visitor = visit()
    visitor.choose("video", make.write_video(tmp_path / "field.mp4", [make.field()] * 12, fps=12))
    visitor.frame(0)
    visitor.choose("sound", media[1])
    visitor.heard()
    visitor.drawn()
    visitor.choose_where()
    canvas = visitor.page.locator(".stage .above")
    canvas.click(position={"x": 60, "y": 20})
    visitor.page.locator(".chosen").get_by_role("button", name="sky").wait_for()
    visitor.click("Add another sound, with a place of its own")
    row = visitor.page.locator(".row-open")
    row.get_by_text("fire.wav · sky").wait_for()
    visitor.page.locator(".chosen .chip").wait_for(state="detached")
    visitor.click("rain", within=".tiles")
    visitor.until(f"{DRAFT}.heardAs === 'rain' && {DRAFT}.others.length === 1")
    row.click()
    row.get_by_text("rain").wait_for()
    visitor.page.locator(".chosen").get_by_role("button", name="sky").wait_for()
    visitor.click("Choose where")
    visitor.drawn()
    visitor.save("picture")
    visitor.state("done")
    form = visitor.page.evaluate("fetch('/api/v1/jobs').then(jobs => jobs.json())")[0]["form"]
    # the rain is drawn first, or it would dull the flames
    assert (form["heard_as"], [more["region"] for more in form["also"]]) == ("rain", ["sky"])
    visitor.click("Remove this sound")
    row.wait_for(state="detached")
    assert visitor.trouble == []


def test_what_is_dropped_and_not_used_is_named(visit, media, tmp_path):
    second = tmp_path / "second.wav"
    second.write_bytes(media[1].read_bytes())
    visitor = visit()
    video = tmp_path / "other.mp4"
    video.write_bytes(media[0].read_bytes())
    visitor.drop(video, media[0], media[1], second)
    visitor.page.get_by_text("Left out: other.mp4").wait_for()
    visitor.page.locator(".pill-name").get_by_text("second.wav").wait_for()
    visitor.page.locator(".row-open").get_by_text("fire.wav").wait_for()
    visitor.frame(0)
    photo = tmp_path / "photo.png"
    Image.fromarray(make.field()).save(photo)
    visitor.drop(photo)
    visitor.page.get_by_text("photo.png is a photo").wait_for()
    assert visitor.painted((0.5, 0.5)) == [0]
    visitor.click("Use it as a mask")
    visitor.until(f"{DRAFT}.layers.length === 1")
    assert visitor.trouble == []


def test_an_offer_to_undo_goes_when_something_else_was_done(visit, media):
    visitor = visit()
    visitor.choose("video", media[0])
    visitor.frame(0)
    visitor.click("Start over")
    visitor.page.locator(".toast").wait_for()
    visitor.choose("video", media[0])
    visitor.frame(0)
    visitor.page.locator(".toast").wait_for(state="hidden")
