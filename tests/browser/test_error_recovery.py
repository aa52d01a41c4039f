"""What goes wrong on the page is told where it is mended, and what was done can be taken back."""

from contextlib import suppress

import pytest
from playwright.sync_api import Error, expect

import media_factory as make
from soundini.media.synthetic.sounds import crackle
from thinning import extra
from web_visitor import LONG, SCREENS, STROKE

VIDEO_NAME = ".pill[data-kind=video] .pill-name"
NOTE_ALL = """() => { window.noted = []; const place = document.querySelector(".making");
    new MutationObserver(() => window.noted.push(place.innerText))
        .observe(place, { subtree: true, childList: true, characterData: true }); }"""
"""Keeps all that is said of the progress from now on."""
STOP_THE_CLOCK = "() => { const now = Date.now(); Date.now = () => now; }"
"""A button that has changed ignores clicks for less time than a busy test takes to notice it."""


@pytest.mark.parametrize("screen", [extra("desktop"), "phone"])
def test_a_file_that_is_none_is_told_beside_where_it_was_chosen(visit, media, tmp_path, screen):
    notes = tmp_path / "notes<b>.mp4"
    notes.write_text("no video at all")
    visitor = visit(**SCREENS[screen])
    for kind, good in zip(("video", "sound"), media, strict=True):
        visitor.choose(kind, notes)
        problem = visitor.page.locator(f".problem[data-about={kind}]")
        problem.wait_for()
        assert "notes<b>.mp4: is not a video" in problem.inner_text()
        assert visitor.in_sight(f".problem[data-about={kind}]")
        visitor.choose(kind, good)
        problem.wait_for(state="hidden")  # mended
        if kind == "video":
            visitor.frame(0)  # it moves the place of the sound
    visitor.heard()
    for go_on in (lambda: visitor.click("Close"), lambda: visitor.pick("rain")):
        visitor.drop(notes)
        problem = visitor.page.locator(".problem[data-about=video]")
        problem.wait_for()
        go_on()
        problem.wait_for(state="hidden")


def test_what_is_missing_is_said_and_goes_when_it_is_there(visit, media):
    visitor = visit()
    problems = visitor.page.locator(".problem >> visible=true")

    def told(where, words):
        problems.wait_for()
        assert problems.get_attribute("data-about") == where
        assert words in problems.inner_text()
        assert visitor.in_sight(".problem >> visible=true")

    visitor.choose("video", media[0])
    visitor.frame(0)
    visitor.save("film")
    told("sound", "sound first")
    visitor.choose("sound", media[1])
    visitor.heard()
    visitor.set("sampling.stepps=2")
    told("settings", "Unknown setting sampling.stepps")
    visitor.set("sound.gain=0.9")
    problems.wait_for(state="hidden")
    visitor.drawn()
    one_frame_is_seen_in_several_ways(visitor)
    assert all(
        "400" in line or "422" in line for line in visitor.trouble
    )  # the browser tells of refusals


def test_a_download_that_fails_says_why_and_is_not_tried_for_ever(visit, media):
    visitor, asked = visit().bring(media), []
    page = visitor.page

    def refuse_posts(route):
        if route.request.method != "POST":
            return route.continue_()
        asked.append(route.request)
        return route.abort() if len(asked) == 1 else route.fulfill(body="null")

    page.route("**/api/v1/jobs?*", refuse_posts)
    for count, words in enumerate(("The server does not answer", "It did not work"), 1):
        visitor.save("film")
        page.locator(".download .problem").get_by_text(words).wait_for(timeout=20_000)
        assert len(asked) == count
    an_unexpected_error_is_shown_and_not_tried_again(visitor)


def an_unexpected_error_is_shown_and_not_tried_again(visitor):
    visitor.drawn()
    broken = "function () { throw new TypeError('no blobs'); }"
    # The frames that are still arriving would fail too.
    visitor.page.evaluate(f"addEventListener('input', () => window.Blob = {broken}, true)")
    visitor.page.get_by_role("slider", name="Amount", exact=True).fill("0.5")
    visitor.page.get_by_text("Something went wrong: no blobs").wait_for()
    visitor.page.wait_for_timeout(4000)  # a lost connection is tried again by then
    assert "no blobs" in visitor.uncaught.pop()


def one_frame_is_seen_in_several_ways(visitor):
    """Side by side, in one card; a click on a picture takes its seed over."""
    visitor.click("variants")
    figures = visitor.page.locator(".figure[data-state=done]")
    figures.nth(3).wait_for()
    assert visitor.page.locator(".job").count() == 1
    figures.get_by_text("variant 2").click()
    visitor.drawn()
    assert visitor.page.locator(".how").get_by_label("Variant").input_value() == "2"
    visitor.page.locator(".job-open").click()
    figures.nth(3).wait_for()


def test_cancel_never_turns_into_another_button_and_delete_is_undone(visit, server, media):
    visitor = visit().bring(media).paint(*STROKE)
    with server.holding():
        visitor.save("film")
        visitor.steps_done()
        stop = visitor.page.locator(".making").get_by_role("button", name="Cancel")
        expect(stop).to_be_enabled(timeout=LONG)
        visitor.page.evaluate(STOP_THE_CLOCK)
        place = stop.bounding_box()
        visitor.page.evaluate(NOTE_ALL)
        stop.click()
        visitor.page.mouse.click(place["x"] + 20, place["y"] + 10)
        visitor.state("cancelled")
    assert visitor.page.evaluate("window.noted.some(words => words.includes('Stopping…'))")
    visitor.page.mouse.click(place["x"] + 20, place["y"] + 10)
    job = visitor.page.locator(".job")
    assert job.count() == 1
    job.get_by_role("button", name="Delete").click()
    job.wait_for(state="detached")
    visitor.click("Undo", within=".toast")
    visitor.state("cancelled")
    job.get_by_role("button", name="Rename").click()
    field = visitor.page.get_by_label("New name")
    field.fill("my <b>storm")
    field.press("Enter")
    visitor.page.locator(".job-name").get_by_text("my <b>storm").wait_for()
    assert visitor.trouble == []


def test_what_is_dropped_together_arrives_and_a_short_sound_is_warned_about(visit, media, tmp_path):
    """Also on the field that asks for a video, and where the browser does not know the sound's type."""
    short = make.write_sound(tmp_path / "short.wav", crackle(0.4).samples, 44_100)
    visitor = visit()
    visitor.drop(media[0], short.rename(tmp_path / "fire.caf"), onto=".drop-here")
    visitor.page.locator(".pill-name").get_by_text("fire.caf").wait_for()
    visitor.frame(0)
    visitor.heard()
    visitor.page.get_by_text("The sound ends after").wait_for()
    visitor.click("Repeat a short sound", within=".heard")
    visitor.page.get_by_text("The sound ends after").wait_for(state="hidden")
    assert visitor.trouble == []


def test_a_video_that_was_given_up_does_not_come_back(visit, media, tmp_path):
    large = make.write_video(tmp_path / "large.mp4", 12, size=(120, 160))
    visitor, held = visit(), []
    visitor.page.route("**/files?kind=video&label=large.mp4", held.append)
    visitor.choose("video", large)
    visitor.page.locator(".drop-here").get_by_text("large.mp4: ").wait_for()
    visitor.choose("video", media[0])
    visitor.frame(0)
    visitor.paint(*STROKE)
    assert len(held) == 1
    visitor.page.unroute_all(behavior="ignoreErrors")
    with suppress(Error):  # the page has given it up
        held[0].continue_()
    visitor.page.wait_for_timeout(1000)
    assert visitor.page.locator(VIDEO_NAME).inner_text() == media[0].name
    assert visitor.painted((0.5, 0.55)) == [255]


def test_what_was_painted_comes_back_from_everything(visit, media, tmp_path):
    other = make.write_video(tmp_path / "other.mp4", 12, size=(120, 160))
    visitor = visit()
    visitor.choose("video", media[0])
    visitor.frame(0)
    visitor.paint(*STROKE)

    def back(undo):
        visitor.page.wait_for_timeout(200)
        undo()
        visitor.until_painted((0.5, 0.55))
        assert visitor.page.locator(VIDEO_NAME).inner_text() == media[0].name

    visitor.click("Clear")
    back(lambda: visitor.click("Undo", within=".top"))
    visitor.click("Redo", within=".top")
    visitor.until("JSON.parse(localStorage.getItem('soundini-draft')).layers.length === 0")
    back(lambda: visitor.click("Undo", within=".top"))
    visitor.click("Start over")
    back(lambda: visitor.click("Undo", within=".toast"))
    visitor.choose("video", other)
    visitor.page.locator(".pill-name").get_by_text("other.mp4").wait_for()
    back(lambda: visitor.page.keyboard.press("Control+z"))
    first, second = visitor.page, visitor.tab()
    second.goto(visitor.address)
    visitor.page = second
    visitor.until_painted((0.5, 0.55))
    visitor.click("Start over")
    visitor.page = first
    first.reload()
    visitor.until_painted((0.5, 0.55))
    assert visitor.trouble == []


def test_starting_over_keeps_the_draft(visit, media, axe):
    visitor = visit().bring(media)
    page = visitor.page
    strength = page.get_by_role("slider", name="Amount", exact=True)
    drafts = page.locator(".drafts .job-open")
    strength.fill("0.5")
    visitor.click("Start over")
    page.reload()
    drafts.wait_for()
    drafts.click()
    visitor.drawn()
    assert strength.input_value() == "0.5"
    strength.fill("0.25")
    drafts.click()
    drafts.nth(1).wait_for()
    assert strength.input_value() == "0.5"
    visitor.click("Start over")
    visitor.click("Delete", within=".drafts")
    assert drafts.count() == 1
    visitor.click("Undo", within=".toast")
    assert drafts.count() == 2
    assert visitor.faults(axe) == visitor.trouble == []
