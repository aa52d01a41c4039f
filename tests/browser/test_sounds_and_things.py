"""What one drops, hears and clicks is what one gets."""

import numpy as np
import pytest
from PIL import Image

import media_factory as make
from soundini.media.sound import Sound, load_sound, resample
from soundini.media.synthetic.sounds import crackle, shower
from thinning import extra
from web_visitor import DRAFT, LONG, SCREENS

RATE = 44_100


def test_a_new_sound_is_not_repeated_unless_one_says_so(visit, media):
    visitor = visit()
    visitor.choose("video", media[0])
    visitor.frame(0)
    visitor.pick("fire")
    visitor.until(f"{DRAFT}.loop && {DRAFT}.audio === 'auto'")  # the clip's own sound is kept
    visitor.pick("rain")
    visitor.page.locator(".pill-name").get_by_text("rain (synthetic).wav").wait_for()
    visitor.choose("sound", media[1])
    visitor.page.locator(".pill-name").get_by_text("fire.wav").wait_for()
    visitor.until(f"{DRAFT}.sound.label === 'fire.wav' && !{DRAFT}.loop")
    assert visitor.page.evaluate(DRAFT)["heardAs"] == "rain", "the effect that was chosen stays"
    visitor.pick("sea")
    visitor.until(f"{DRAFT}.sound.label === 'fire.wav' && {DRAFT}.heardAs === 'sea'")
    assert visitor.trouble == []


def test_a_late_bang_is_found(visit, media, tmp_path):
    samples = np.zeros((1, 10 * RATE), np.float32)
    bang = crackle(0.5).samples
    samples[:, 6 * RATE : 6 * RATE + bang.shape[1]] = bang[:1]
    visitor = visit()
    visitor.choose("video", media[0])
    visitor.choose("sound", make.write_sound(tmp_path / "bang.wav", samples, RATE))
    visitor.until(f"{DRAFT}.offset < -5")
    visitor.leave(visitor.page.evaluate(DRAFT) | {"offset": 0}).open()
    silent = visitor.page.get_by_text("Its loudest moment is at")
    silent.wait_for()
    assert 5.5 < float(silent.inner_text().split()[-2]) < 6.5
    visitor.click("Use that")
    silent.wait_for(state="hidden")
    visitor.page.get_by_text("Heard as").wait_for()
    visitor.until(f"{DRAFT}.offset < -5")
    assert visitor.trouble == []


def test_what_is_heard_in_the_video_becomes_bars(visit, tmp_path):
    samples = np.concatenate([shower(7.0).samples, crackle(7.0).samples], 1)
    sound = resample(Sound(samples, RATE), 48_000).samples
    visitor = visit()
    visitor.choose("video", make.write_video(tmp_path / "a.mp4", 28, fps=2, audio=sound))
    visitor.frame(0)
    visitor.click("Video's own")
    visitor.until(f"{DRAFT}.others.length > 0")
    rain, *_, fire = visitor.page.evaluate(f"[{DRAFT}, ...{DRAFT}.others]")
    assert (rain["heardAs"], fire["heardAs"]) == ("rain", "fire")
    assert 0 == rain["span"][0] < rain["span"][1] <= fire["span"][0] < fire["span"][1] == 14
    visitor.click("Undo")
    visitor.until(f"{DRAFT}.sound === null && !{DRAFT}.others.length")
    assert visitor.trouble == []


def test_two_sounds_have_two_places(visit, media, tmp_path):
    """Each is a bar of the timeline, and both are in one edit, which comes back as bars."""
    visitor = visit()
    page = visitor.page
    visitor.drop(make.write_video(tmp_path / "field.mp4", [make.field()] * 24, fps=12), media[1])
    visitor.heard()
    visitor.choose_where()
    visitor.tap(0.3, 0.1)
    visitor.click("changes alone")
    visitor.choose_where()
    chip = page.locator(".chosen").get_by_role("button", name="sky: leave it out")
    chip.wait_for()  # until then, the outline is a guess
    visitor.until_painted((0.5, 0.1))
    assert visitor.painted((0.5, 0.9)) == [0]
    visitor.go_to(6)
    visitor.click("Effect")
    chip.wait_for(state="detached")
    visitor.pick("rain")
    visitor.until(f"{DRAFT}.heardAs === 'rain' && {DRAFT}.others.length === 1")
    page.get_by_role("slider", name="· sky").click()
    chip.wait_for()
    visitor.save("picture")
    visitor.state("done")
    form = page.evaluate("fetch('/api/v1/jobs').then(jobs => jobs.json())")[0]["form"]
    assert (form["region"], [more["during"] for more in form["also"]]) == ("sky", ["0.5s-3.5s"])
    chip.click()
    chip.wait_for(state="detached")
    visitor.click("Delete the chosen bar")
    page.locator(".job-open").click()
    visitor.click("Put its settings back")
    visitor.until(f"String({DRAFT}.others[0]?.span) === '0.5,3.5' && {DRAFT}.layers.length")
    assert visitor.trouble == []


def test_sounds_that_arrive_before_their_video_are_all_kept(visit, media, tmp_path):
    second = tmp_path / "second.wav"
    second.write_bytes(media[1].read_bytes())
    visitor, held = visit(), []
    visitor.page.route("**/files?kind=video*", lambda route: held.append(route))
    visitor.drop(*media, second)
    visitor.until(f"{DRAFT}?.sound?.label === 'second.wav'")
    held[0].continue_()
    visitor.frame(0)
    visitor.page.locator(".pill-name").get_by_text("second.wav").wait_for()
    assert visitor.page.evaluate(f"{DRAFT}.others.map(row => row.sound.label)") == ["fire.wav"]
    assert visitor.trouble == []


def test_what_is_dropped_and_not_used_is_named(visit, media, tmp_path):
    second = tmp_path / "second.wav"
    second.write_bytes(media[1].read_bytes())
    visitor = visit()
    video = tmp_path / "other.mp4"
    video.write_bytes(media[0].read_bytes())
    visitor.drop(video, media[0], media[1], second)
    visitor.page.get_by_text("other.mp4 is left out").wait_for()
    visitor.page.locator(".pill-name").get_by_text("second.wav").wait_for()
    visitor.until(f"{DRAFT}.others[0]?.sound.label === 'fire.wav'")
    visitor.frame(0)
    photo = tmp_path / "photo.png"
    Image.fromarray(make.field()).save(photo)
    visitor.drop(photo)
    visitor.page.get_by_text("Is photo.png a photo").wait_for()
    assert visitor.painted((0.5, 0.5)) == [0]
    visitor.click("Use it as a mask")
    visitor.until(f"{DRAFT}.layers.length === 1")
    assert visitor.trouble == []


def test_an_offer_to_undo_goes_when_something_else_was_done(visit, media):
    visitor = visit()
    visitor.choose("video", media[0])
    visitor.frame(0)
    visitor.choose_where()
    visitor.click("Eraser")
    visitor.click("Start over")
    visitor.page.locator(".toast").wait_for()
    visitor.choose("video", media[0])
    visitor.frame(0)
    visitor.page.locator(".toast").wait_for(state="hidden")
    visitor.choose_where()
    assert (
        visitor.page.get_by_role("button", name="Eraser").get_attribute("aria-pressed") == "false"
    )


LISTENS = """(() => {
  const connect = AudioNode.prototype.connect;
  AudioNode.prototype.connect = function (to) {
    if (to instanceof AudioDestinationNode) connect.call(this, (window.played ??= new AnalyserNode(this.context)));
    return connect.call(this, to);
  };
  window.level = () => {
    const samples = new Float32Array(2048);
    window.played?.getFloatTimeDomainData(samples);
    return 20 * Math.log10(Math.hypot(...samples) / Math.sqrt(2048));
  };
})()"""


def test_the_preview_is_as_loud_as_the_download(visit, tmp_path):
    hum = 0.01 * np.sin(np.arange(RATE, dtype=np.float32) / 10)[None]
    files = (
        make.write_video(tmp_path / "a.mp4", 12, fps=12),
        make.write_sound(tmp_path / "a.wav", hum, RATE),
    )
    visitor = visit().bring(files)
    page = visitor.page
    page.evaluate(LISTENS)
    visitor.pick("rain")
    visitor.more("[aria-label=Volume]").fill("12")
    visitor.drawn()
    visitor.click("Play the edit")
    due = 20 * np.log10(hum.std()) + 12
    visitor.until(f"Math.abs(level() - {due}) < 0.5")
    with page.expect_download(timeout=LONG) as download:
        visitor.save("film")
    download.value.save_as(tmp_path / "out.mp4")
    assert abs(20 * np.log10(load_sound(tmp_path / "out.mp4").samples.std()) - due) < 0.5
    assert visitor.trouble == []


@pytest.mark.parametrize("screen", [extra("desktop"), "phone"])
def test_the_second_guess_is_one_click_away(visit, media, axe, screen):
    def unsure(route):
        shares = {"river": 0.54, "rain": 0.23}
        heard = {"mean": shares | {"none": 0.23}, "guesses": shares, "sure": False, "undrawn": ""}
        route.fulfill(json=route.fetch().json() | heard)

    visitor = visit(**SCREENS[screen])
    page = visitor.page
    page.route("**/heard?*", unsure)
    visitor.bring(media)
    page.get_by_text("Use rain instead").wait_for()
    assert all(map(visitor.in_sight, (".stage-question [value=rain]", ".heard [value=rain]")))
    question, mute = (page.locator(name).bounding_box() for name in (".stage-question", ".mute"))
    assert question["x"] + question["width"] <= mute["x"]
    assert visitor.faults(axe) == []
    visitor.click("rain", within=".stage-question")
    visitor.until(f"{DRAFT}.heardAs === 'rain'")
    visitor.click("Use river instead")
    visitor.until(f"{DRAFT}.heardAs === 'river'")
    page.unroute_all(behavior="ignoreErrors")
    assert visitor.trouble == []
