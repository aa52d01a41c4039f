"""The page by keyboard, mouse, finger and voice, and in two languages."""

import json
from pathlib import Path

import pytest

import media_factory as make
from web_visitor import BEYOND, DRAFT, SCREENS, STROKE

FOCUSED = "document.activeElement.getAttribute('aria-label') ?? document.activeElement.innerText"


def test_everything_can_be_done_with_the_keyboard(visit, media, axe):
    visitor = visit(**SCREENS["desktop"]).bring(media)
    page = visitor.page
    page.locator(".card").press("Enter")
    page.keyboard.press("Tab")
    assert page.evaluate(FOCUSED) == "fire"
    page.keyboard.press("ArrowDown")
    page.keyboard.press("ArrowUp")
    page.keyboard.press("ArrowRight")
    page.keyboard.press("Enter")
    visitor.until(f"{DRAFT}.heardAs === 'explosion'")
    assert page.locator(".card:focus b").inner_text() == "explosion"
    page.get_by_label("End of the bar").press("ArrowLeft")
    page.get_by_role("slider", name="explosion").press("ArrowRight")
    visitor.until(f"String({DRAFT}.span) === '0.1,1' && {DRAFT}.offset === 0")
    page.get_by_label("Beginning of the bar").press("ArrowRight")
    visitor.until(f"String({DRAFT}.span) === '0.2,1' && {DRAFT}.offset === -0.1")

    page.get_by_role("button", name="Choose an object").press("Enter")
    page.get_by_role("button", name="Brush").press("Enter")

    def paint():
        page.locator(".stage .above").focus()
        for key in ("Space", "Shift+ArrowRight", "ArrowDown", "Space"):
            page.keyboard.press(key)

    paint()
    page.get_by_role("button", name="Follow the motion", pressed=True).wait_for()
    page.get_by_role("button", name="Box", exact=True).press("Enter")
    page.get_by_label("Frame", exact=True).press("End")
    visitor.frame(11)
    paint()
    page.get_by_role("button", name="Marked in frame 11").wait_for()
    assert page.evaluate(f"{DRAFT}.layers.length") == 2
    page.get_by_role("button", name="Clear").press("Enter")
    page.get_by_role("button", name="Marked in frame 11").wait_for(state="detached")
    assert visitor.faults(axe) == []
    page.get_by_role("slider", name="explosion").press("Delete")
    visitor.until(f"{DRAFT}.sound === null")
    assert visitor.trouble == []


ZOOM = "c => c.getBoundingClientRect().width / parseFloat(getComputedStyle(c).width)"
"""The hint below the picture changes its number of lines, and with it the picture's own size."""

IS_HEARD = """Promise.all(["heard", "draft"]
    .map(name => import(document.querySelector("script[type=module]").src.replace("main", name))))
    .then(([{ answerFor }, { draft }]) => Boolean(answerFor(draft)))"""
"""Until the server has analysed a changed bar, the line is that of the former one, and its knob may still jump."""


def the_line_is_bent_and_the_picture_enlarged(visitor):
    page = visitor.page
    visitor.until(IS_HEARD)
    knob = page.get_by_label("Pull the line")
    before = int(knob.get_attribute("aria-valuenow"))
    box = knob.bounding_box()
    page.mouse.move(box["x"] + box["width"] / 2, box["y"] + box["height"] / 2)
    page.mouse.down()
    page.mouse.move(box["x"] + box["width"] / 2, box["y"] + 60, steps=3)
    page.mouse.up()
    assert int(knob.get_attribute("aria-valuenow")) == 0 < before
    visitor.until("JSON.parse(localStorage.getItem('soundini-draft')).points.length > 0")
    visitor.click("Undo")
    assert int(knob.get_attribute("aria-valuenow")) == before
    visitor.choose_where()
    canvas = page.locator(".stage .above")
    visitor.click("Look closer")
    assert canvas.evaluate(ZOOM) == pytest.approx(2, abs=1e-4)
    visitor.paint((0.45, 0.5), (0.55, 0.5))
    visitor.until_painted((0.5, 0.5))
    assert visitor.painted((0.2, 0.5)) == [0]
    canvas.press("0")
    assert canvas.evaluate(ZOOM) == pytest.approx(1, abs=1e-4)


def test_the_bar_is_trimmed_with_the_mouse_and_played(visit, media):
    visitor = visit().bring(media)
    page = visitor.page
    visitor.drag(".bar-end", -0.5 * page.locator(".track").bounding_box()["width"])
    visitor.until(f"Math.abs({DRAFT}.span?.[1] - 0.5) < 0.01")
    page.get_by_role("button", name="Play the edit").click()
    page.get_by_role("button", name="Pause").wait_for()
    visitor.until("document.querySelector('.timeline audio').currentTime > 0.05")
    page.get_by_role("button", name="Pause").click()
    page.get_by_role("button", name="Play the edit").wait_for()
    visitor.go_to(3)
    the_line_is_bent_and_the_picture_enlarged(visitor)
    visitor.drag(".bar-end", page.locator(".track").bounding_box()["width"] / 2 + 5)
    page.locator(".bar-body").press("ArrowLeft")
    visitor.until(f"{DRAFT}.offset === -0.1 && {DRAFT}.span === null")
    assert visitor.trouble == []


def test_a_phone_plays_any_film(visit, media, axe, tmp_path):
    """The video has an odd size, which phones do not play as it is, and stands upright."""
    visitor = visit(viewport={"width": 390, "height": 844})
    odd = make.write_video(tmp_path / "odd.mp4", 8, size=(261, 161), pixel_format="yuv444p")
    visitor.bring((odd, media[1])).paint(*STROKE)
    assert visitor.in_sight(".stage")
    visitor.save("film")
    visitor.players()
    assert visitor.faults(axe) == []
    assert (
        visitor.page.evaluate(
            "[...document.querySelectorAll('.screen video')].map(v => [v.videoWidth, v.videoHeight])"
        )
        == [[162, 262]] * 2
    )
    assert visitor.page.evaluate("document.documentElement.scrollWidth") <= 390
    assert visitor.page.evaluate(BEYOND) == []


KEEP_FILTERS = """() => {
  const ask = navigator.mediaDevices.getUserMedia.bind(navigator.mediaDevices);
  navigator.mediaDevices.getUserMedia = async (wishes) => {
    const stream = await ask(wishes);
    const used = stream.getAudioTracks()[0].getSettings();
    window.filters = [used.echoCancellation, used.noiseSuppression, used.autoGainControl];
    return stream;
  };
}"""


def test_a_sound_is_recorded_without_the_filters_for_speech(visit, media):
    visitor = visit()
    visitor.page.evaluate(KEEP_FILTERS)
    visitor.choose("video", media[0])
    visitor.click("Record")
    visitor.page.get_by_role("button", name="Stop recording").wait_for()
    visitor.page.wait_for_timeout(1500)
    visitor.click("Stop recording")
    visitor.page.get_by_text("recording.webm").wait_for()
    assert visitor.page.evaluate("filters") == [False] * 3
    visitor.heard()
    assert visitor.trouble == []


def test_korean_is_spoken_throughout(visit, media):
    visitor = visit("?lang=ko")
    visitor.choose("video", media[0])
    visitor.choose("sound", media[1])
    visitor.heard()
    texts = Path(__file__).parents[2] / "src/soundini/web/page/texts"
    english, korean = (json.loads((texts / f"{name}.json").read_text()) for name in ("en", "ko"))
    visitor.more("textarea").wait_for()
    shown = visitor.page.evaluate(
        """() => [document.body.innerText, ...[...document.querySelectorAll("*")].flatMap(
            e => ["aria-label", "title", "placeholder", "alt"].map(n => e.getAttribute(n) || ""))].join("\\n")"""
    )
    assert visitor.page.evaluate("document.documentElement.lang") == "ko"
    left = [key for key, words in english.items() if len(words) > 6 and words in shown]
    assert [key for key in left if english[key] != korean[key]] == []
    visitor.page.get_by_role("link", name="English").click()
    visitor.page.get_by_role("button", name=english["sound.record"]).wait_for()
    assert visitor.trouble == []
