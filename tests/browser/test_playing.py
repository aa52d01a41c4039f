"""Play plays the edit, in one large viewer, while it is being drawn."""

import subprocess
import sys
from fractions import Fraction
from itertools import pairwise

import pytest

import media_factory as make
from soundini.media.synthetic.sounds import crackle
from soundini.media.video import Video
from soundini.media.writer import VideoWriter
from web_visitor import DRAFT, PLAYS

SHOWN = "Number(document.querySelector('.stage .edited').dataset.frame)"
BRIGHTNESS = """() => { const edited = document.querySelector(".stage .edited"), { width, height } = edited;
    const pen = Object.assign(document.createElement("canvas"), { width, height }).getContext("2d", { willReadFrequently: true });
    pen.drawImage(edited, 0, 0);
    const { data } = pen.getImageData(0, 0, width, height);
    return data.reduce((sum, value) => sum + value, 0) / data.length; }"""


@pytest.fixture
def film(visit, tmp_path):
    """A visitor with two seconds of a dark field and a fire that crackles, which is drawn."""
    clip = make.write_video(tmp_path / "field.mp4", [make.field() // 3] * 24, fps=12)
    sound = make.write_sound(tmp_path / "fire.wav", crackle(2.0).samples, 44_100)
    visitor = visit()
    visitor.choose("video", clip)
    visitor.choose("sound", sound)
    visitor.heard()
    visitor.pick("fire")
    visitor.page.reload()  # so that no earlier picture is shown
    visitor.drawn()
    visitor.heard()
    return visitor


PAINT_RARELY = """() => { const source = document.querySelector(".stage .source");
    let [paint, before] = [() => {}, 0];
    window.rounds = 0;
    window.requestAnimationFrame = (work) => void (paint = work);
    source.addEventListener("timeupdate", () => {
        window.rounds += source.currentTime < before;
        before = source.currentTime;
        if (source.ended || before < 1.5) paint(); }); }"""
"""A busy browser, which misses the last frames, and paints between the end of the video and the events that tell of it."""


def test_space_plays_the_edit_and_keys_move_through_it(film):
    page = film.page
    page.evaluate(PAINT_RARELY)
    page.keyboard.press("Space")
    film.until(PLAYS)
    film.until("document.querySelector('.timeline audio').currentTime > 0.05")
    first = page.evaluate(SHOWN)
    film.until(f"{SHOWN} !== {first}")
    film.until(f"window.rounds > 1 || !({PLAYS})")
    assert page.evaluate(PLAYS)
    page.keyboard.press("k")
    film.until(f"!({PLAYS})")
    page.get_by_label("Frame", exact=True).evaluate("head => head.blur()")
    for key, frame in (("j", 0), ("ArrowRight", 1), ("l", 13), ("ArrowLeft", 12)):
        if key == "j":
            page.keyboard.press("j")
        page.keyboard.press(key)
        film.until(f"{DRAFT}.frame === {frame}")
    page.keyboard.press("i")
    film.until(f"{DRAFT}.span?.[0] === 1 && {DRAFT}.start === null")
    the_player_is_muted_and_the_film_keeps_its_sound(film)
    assert film.trouble == []


def the_player_is_muted_and_the_film_keeps_its_sound(film):
    muted = "[...document.querySelectorAll('audio, .stage video')].every(one => one.muted)"
    audio = film.page.evaluate(f"{DRAFT}.audio")
    film.click("Mute the player")
    film.click("Play the edit")
    film.until(muted)
    film.click("Mute the player")
    film.until("!document.querySelector('audio').muted")
    assert film.page.evaluate(f"{DRAFT}.audio") == audio


NOTE_FRAMES = """() => { const edited = document.querySelector(".stage .edited");
    const source = document.querySelector(".stage .source");
    window.shown = [];
    new MutationObserver(() => source.paused || window.shown.push(Number(edited.dataset.frame)))
        .observe(edited, { attributeFilter: ["data-frame"] }); }"""
IN_ORDER = """(last => last.length === 20 && new Set(last).size > 8
    && last.every((frame, i) => !i || frame >= last[i - 1] || frame < 8))(window.shown.slice(-20))"""
"""Whether the last frames followed each other. The film is played over and over, and a busy browser leaves frames out."""


@pytest.fixture
def busy():
    """Another process that keeps a core busy."""
    with subprocess.Popen([sys.executable, "-c", "while True: pass"]) as process:
        yield
        process.kill()


def test_frames_are_shown_in_order_while_another_program_works(busy, film):
    """Also after a change while it plays."""
    film.page.evaluate(NOTE_FRAMES)
    film.page.keyboard.press("Space")
    film.until("window.shown.length > 5")
    film.page.locator(".stage .source").evaluate(
        "v => void (v.onpause = () => (window.paused = true))"
    )
    film.page.get_by_role("slider", name="Amount", exact=True).fill("0.5")
    film.page.evaluate("window.shown = []")
    film.until(IN_ORDER)
    assert not film.page.evaluate("window.paused")
    assert film.trouble == []


def test_half_the_strength_is_half_the_flames(film):
    source = make.field().mean() / 3 * 0.75 + 255 / 4  # a quarter of the values is alpha
    full = film.page.evaluate(BRIGHTNESS) - source
    assert full > 0
    film.page.get_by_role("slider", name="Amount", exact=True).fill("0.25")
    film.until(f"({BRIGHTNESS})() - {source} < {0.7 * full}")
    film.click("Undo")
    film.until(f"({BRIGHTNESS})() - {source} > {0.9 * full}")
    the_wipe_and_the_tools_share_the_viewer(film)


def the_wipe_and_the_tools_share_the_viewer(film):
    page = film.page
    page.get_by_label("Wipe between source and edit").fill("40")
    assert (
        page.evaluate("document.querySelector('.stage').style.getPropertyValue('--cut')") == "40%"
    )
    page.locator(".stage").click(position={"x": 5, "y": 5})  # only the handle wipes
    assert page.get_by_label("Wipe between source and edit").input_value() == "40"
    film.choose_where()
    page.locator(".stage .edited").wait_for(state="hidden")
    film.tap(0.3, 0.1)
    film.click("changes alone")
    film.choose_where()
    page.locator(".chosen").get_by_role("button", name="sky: leave it out").wait_for()
    page.locator(".stage .above").press("Escape")
    film.drawn()
    assert film.trouble == []


def test_a_long_video_is_used_whole_and_plays_while_it_is_read(visit, tmp_path):
    clip = make.write_video(tmp_path / "long.mp4", 260, size=(48, 64), fps=2)
    visitor = visit()
    page = visitor.page
    readings = []
    page.route("**/api/v1/readings?*", lambda route: readings.append(route))
    visitor.choose("video", clip)
    visitor.frame(0)
    visitor.pick("rain")
    visitor.drawn()
    visitor.until(PLAYS)
    assert page.evaluate(f"[{DRAFT}.start, {DRAFT}.end]") == [None, None]
    with page.expect_request("**/plays?*"):
        while not readings:
            page.wait_for_timeout(50)
        readings[0].continue_()
    page.unroute("**/api/v1/readings?*")
    visitor.click("Pause")
    visitor.go_to(19)
    page.keyboard.press("o")
    visitor.until(f"String({DRAFT}.span) === '0,10'")
    track = page.locator(".track").bounding_box()
    assert page.locator(".bar").bounding_box()["width"] == pytest.approx(120, abs=1)
    visitor.click("Show the whole video")
    assert page.locator(".bar").bounding_box()["width"] < 0.1 * track["width"]
    assert visitor.trouble == []


def test_uneven_frames_are_at_their_own_times(visit, tmp_path):
    """A second of 20 frames, and one of 5."""
    times = [Fraction(n, 20) for n in (*range(20), *range(20, 41, 4))]
    info = Video(make.write_video(tmp_path / "even.mp4", 2, fps=20)).info
    with VideoWriter(tmp_path / "uneven.mp4", info) as writer:
        for time, end in pairwise(times):
            writer.write(make.field()[: info.height, : info.width].copy(), time, end - time)
    visitor = visit()
    page = visitor.page
    visitor.choose("video", tmp_path / "uneven.mp4")
    visitor.frame(0)
    page.reload()
    track = page.locator(".track")
    track.click(position={"x": 0.55 * track.bounding_box()["width"], "y": 20})
    assert page.evaluate(f"{DRAFT}.frame") == 20
    visitor.until("Math.abs(document.querySelector('.stage .source').currentTime - 1.1) < 0.01")
    visitor.click("Effect")
    with page.expect_response("**/heard?*") as heard:
        visitor.take("rain")
    assert page.evaluate(f"{DRAFT}.span") == [1, 4]
    assert heard.value.json()["seconds"] == pytest.approx(1, abs=0.01)
    assert visitor.trouble == []
