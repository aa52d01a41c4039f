"""What people come for, on a desktop in the light theme and on a phone in the dark one."""

import cv2
import numpy as np
import pytest

import media_factory as make
from soundini.media.sound import load_sound
from soundini.media.synthetic.music import music
from soundini.media.video import Video
from thinning import extra
from web_visitor import BEYOND, DRAFT, LONG, PLAYS, SCREENS

SMALLEST = """() => [...document.querySelectorAll("button, .button, select, input[type=number]")]
    .filter(e => e.checkVisibility() && !e.closest(".tracks"))
    .map(e => [e.getBoundingClientRect().height, e.outerHTML.slice(0, 80)])
    .filter(([height]) => height < 43.5)"""


@pytest.fixture(params=SCREENS)
def screen(request):
    return SCREENS[request.param]


@pytest.fixture(scope="module")
def field(tmp_path_factory):
    """Four seconds of a dark field."""
    path = tmp_path_factory.mktemp("field") / "field.mp4"
    return make.write_video(path, [make.field() // 3] * 40, fps=10)


def is_sound(visitor, axe):
    """Nothing sticks out, is too small for a finger, has gone wrong, or is found by axe-core."""
    assert visitor.faults(axe) == []
    assert visitor.page.evaluate(BEYOND) == []
    assert not visitor.has_touch or visitor.page.evaluate(SMALLEST) == []
    assert visitor.trouble == []


def downloaded(visitor, path):
    with visitor.page.expect_download(timeout=LONG) as download:
        visitor.save("film")
    download.value.save_as(path)
    with Video(path) as reader:
        return np.stack([frame.rgb for frame in reader.frames()]).astype(int)


@pytest.mark.parametrize("screen", ["desktop", extra("phone")], indirect=True)
def test_the_first_visit_ends_with_a_download(visit, screen, axe, tmp_path):
    visitor = visit(has_examples=True, **screen)
    visitor.until("document.querySelector('.showcase img')?.naturalWidth > 100")
    assert visitor.in_sight(".example:has-text('method')")
    assert visitor.in_sight(".example:has-text('Materials')")
    visitor.until("document.querySelector('.showcase .of-edit')?.currentTime > 0")
    visitor.until("document.querySelector('.example img').naturalWidth > 100")
    is_sound(visitor, axe)
    visitor.click("fire", within=".examples")
    visitor.drawn()
    visitor.until(PLAYS)
    visitor.tap(0.5, 0.2)
    visitor.until(f"!({PLAYS})")
    visitor.until_painted((0.8, 0.6))
    assert visitor.painted((0.2, 0.5)) == [0]
    for selector in (".stage", ".card", ".bar", ".download"):
        assert visitor.in_sight(selector), selector
    visitor.go_to(5)
    visitor.page.keyboard.press("o")
    film = downloaded(visitor, tmp_path / "fire.mp4")
    assert len(film) == visitor.page.evaluate(f"{DRAFT}.video.facts.frames")
    assert visitor.jobs()[0]["form"]["during"] == "0s-0.24s"
    assert visitor.clicks == 2
    visitor.page.locator(".toast").get_by_text("Downloaded.").wait_for()
    assert visitor.page.evaluate("document.activeElement.matches('.save')")
    is_sound(visitor, axe)
    visitor.page.get_by_role("slider", name="Amount", exact=True).scroll_into_view_if_needed()
    assert visitor.in_sight(".stage")
    if not visitor.has_touch:
        the_generated_example_is_finished_and_survives_muting_and_a_stored_trim(visitor, tmp_path)


def the_generated_example_is_finished_and_survives_muting_and_a_stored_trim(visitor, folder):
    """It needs no CLIP."""
    page = visitor.page
    visitor.click("Start over")
    visitor.click("The paper's method", within=".examples")
    visitor.until(PLAYS)
    visitor.state("done")
    assert visitor.jobs()[0]["form"]["preset"] == "pipeline"
    visitor.drawn()
    visitor.click("Pause")
    visitor.settled()
    whole = downloaded(visitor, folder / "whole.mp4")
    red, _, blue = whole[:, 60:200, 300:480].transpose(3, 0, 1, 2)
    assert (red > blue + 100).mean((1, 2)).min() > 0.2
    visitor.more("[aria-label=Volume]").fill("-20")
    visitor.trim(start=0.4, end=0.84, span=[0, None], frame=10)
    visitor.drawn()
    assert np.abs(downloaded(visitor, folder / "part.mp4") - whole[10:21]).mean() < 3
    loud, quiet = (load_sound(folder / name) for name in ("whole.mp4", "part.mp4"))
    cut = round(0.4 * loud.sample_rate)
    same = loud.samples[0, cut : 2 * cut], quiet.samples[0, :cut]
    assert np.corrcoef(*same)[0, 1] > 0.9
    assert same[1].std() / same[0].std() == pytest.approx(0.1, rel=0.2)
    page.get_by_label("Sound of the result").select_option("none")
    assert len(downloaded(visitor, folder / "mute.mp4")) == 11
    with Video(folder / "mute.mp4") as mute:
        assert not mute.info.has_audio
    assert visitor.trouble == []


@pytest.mark.parametrize("screen", ["desktop", extra("phone")], indirect=True)
def test_rain_stops_and_then_a_bang_comes_with_its_fireball(visit, screen, axe, field, tmp_path):
    visitor = visit(**screen)
    page = visitor.page
    visitor.choose("video", field)
    visitor.frame(0)
    visitor.take("rain")
    second = page.locator(".track").bounding_box()["width"] / 4
    visitor.drag(".is-open .bar-end", -3 * second)
    visitor.go_to(15)
    visitor.click("Effect")
    visitor.take("explosion")
    for _ in ("the effect", "its bar"):
        visitor.click("Undo")
    assert page.evaluate(f"[{DRAFT}.heardAs, {DRAFT}.others]") == ["rain", []]
    for _ in ("the bar", "its effect"):
        visitor.click("Redo")
    visitor.go_to(0)
    visitor.settled()
    assert float(page.locator(".hit").get_attribute("aria-valuenow")) == pytest.approx(
        1.5, abs=0.06
    )
    visitor.drag(".is-open .bar-body", 0.7 * second, at=0.7)
    visitor.until(f"Math.abs({DRAFT}.span[0] - 2) < 0.03")
    assert page.evaluate(f"[{DRAFT}.end, {DRAFT}.others[0].span]") == [
        None,
        [0, pytest.approx(1, abs=0.03)],
    ]
    bar, track = (page.locator(name).bounding_box() for name in (".bar.is-open", ".track"))
    assert bar["x"] == pytest.approx(track["x"] + 2 * second, abs=0.04 * second)

    visitor.settled()
    assert float(page.locator(".hit").get_attribute("aria-valuenow")) == pytest.approx(
        2.2, abs=0.06
    )
    visitor.drag(".hit", 0.8 * second)
    visitor.until(f"String({DRAFT}.times) === '3' && !{DRAFT}.loop")
    page.reload()
    visitor.click("Undo")
    visitor.until(f"{DRAFT}.times === null && {DRAFT}.loop")
    visitor.click("Redo")
    visitor.drawn()
    is_sound(visitor, axe)

    change = np.abs(downloaded(visitor, tmp_path / "out.mp4") - make.field() // 3).mean((1, 2, 3))
    assert change[5] > 2 * change[12:20].max()
    assert change[31:35].mean() > 2 * change[21:29].max()
    sound = load_sound(tmp_path / "out.mp4")
    tenths = np.abs(sound.samples[0, : 4 * sound.sample_rate]).reshape(40, -1).max(1)
    assert min(tenths[5], tenths[30]) > 20 * tenths[12:29].max()
    visitor.click("Delete the chosen bar")
    visitor.until(f"{DRAFT}.heardAs === 'rain' && !{DRAFT}.others.length")
    visitor.drop(make.write_sound(tmp_path / "song.wav", music(1.0).samples, 44_100))
    visitor.until(f"{DRAFT}.sound?.label === 'song.wav'")
    assert page.evaluate(f"[{DRAFT}.span, {DRAFT}.others[0].heardAs]") == [None, "rain"]


@pytest.mark.parametrize("screen", [extra("desktop"), "phone"], indirect=True)
def test_a_ball_burns_is_lost_and_is_shown_again(visit, screen, axe, tmp_path):
    """The server has no network for objects. Half way, the ball leaps to the right and turns blue."""
    height, width = make.field().shape[:2]

    def with_ball(x, colour):
        rows, columns = np.mgrid[:height, :width]
        inside = np.hypot(rows - 0.6 * height, columns - x * width) < 0.15 * height
        return np.where(inside[..., None], np.uint8(colour), make.field())

    frames = [with_ball(0.3, (200, 30, 30))] * 6 + [with_ball(0.75, (30, 30, 200))] * 6
    visitor = visit(**screen)
    page = visitor.page
    downloads = []
    page.on("request", lambda asked: asked.url.endswith("/download") and downloads.append(asked))
    visitor.choose("video", make.write_video(tmp_path / "ball.mp4", frames, fps=6))
    visitor.frame(0)
    page.route("**/sam", lambda route: route.fulfill(json={"state": "installing"}))
    visitor.click("Choose an object")
    page.get_by_text("still being installed").wait_for()
    page.unroute_all(behavior="ignoreErrors")
    page.get_by_text("411 MB from huggingface.co").wait_for()
    visitor.click("Not now")
    held = []
    page.route("**/picks", lambda route: held.append(route))
    visitor.tap(0.3, 0.6)
    visitor.until_painted((0.3, 0.6))  # roughly, before the exact outline is there
    page.unroute_all(behavior="ignoreErrors")
    page.get_by_role("button", name="burns").wait_for()
    visitor.until_painted((0.3, 0.6))
    assert visitor.painted((0.7, 0.6), (0.5, 0.1)) == [0, 0]
    is_sound(visitor, axe)
    assert not page.get_by_role("button", name="Eraser").count()
    visitor.click("burns")
    page.locator(".bar-name").get_by_text("fire · one object").wait_for()
    visitor.drawn()
    page.get_by_role("button", name="Lost from 1.0 to 2.0 s").click()
    page.get_by_text("It is lost here").wait_for()
    visitor.drop_mask(make.write_image(tmp_path / "mask.png", make.disc_mask((height, width))))
    page.get_by_text("This bar follows an object").wait_for()
    visitor.click("Close")
    visitor.tap(0.5, 0.1)
    page.get_by_text("so nothing changed").wait_for()
    visitor.tap(0.75, 0.6)
    page.locator(".regions").wait_for(state="hidden")
    visitor.until(f"{DRAFT}.object.includes(';') && !document.querySelector('.unfollowed')")
    assert not page.locator(".lost").count()
    is_sound(visitor, axe)
    change = np.abs(downloaded(visitor, tmp_path / "out.mp4") - np.stack(frames)).mean((1, 3))
    left, right = change[:, : width // 2].mean(1), change[:, width // 2 :].mean(1)
    assert left[4] > right[4]
    assert right[10] > left[10]
    assert downloads == []


def test_a_change_to_a_look_alike_is_marked_on_the_bar(visit, tmp_path):
    """One of two balls goes, and the other is taken for it."""
    frames = np.stack([make.texture(96, 160, 0) * (0.2, 0.5, 0.6)] * 10).astype(np.uint8)
    for number, frame in enumerate(frames):
        for x in (24, 110) if number < 4 else (110,):
            cv2.circle(frame, (x, 48), 13, (235, 50, 40), -1)
    visitor = visit(**SCREENS["phone"])
    visitor.choose("video", make.write_video(tmp_path / "balls.mp4", list(frames), fps=10))
    visitor.frame(0)
    visitor.choose_where()
    visitor.tap(0.15, 0.5)
    visitor.click("burns")
    visitor.page.get_by_role("button", name="It may change to a look-alike at 0.").click()
    visitor.page.get_by_text("If this outline is wrong").wait_for()
    assert visitor.page.evaluate(f"{DRAFT}.frame") >= 4
    assert visitor.trouble == []


@pytest.mark.parametrize("screen", [extra("desktop"), "phone"], indirect=True)
def test_a_song_gets_a_style_and_begins_where_it_is_chosen(visit, screen, axe, tmp_path):
    clip = make.write_video(tmp_path / "me.mp4", 12, size=(160, 90), fps=6, audio=make.tone(2.0))
    song = make.write_sound(tmp_path / "song.wav", music(12.0).samples, 44_100)
    visitor = visit(**screen).bring((clip, song))
    page = visitor.page
    visitor.pick("music")
    visitor.drawn()
    visitor.go_to(6)
    visitor.drawn()
    page.evaluate("scrollTo(0, 0)")
    assert all(map(visitor.in_sight, (".styles", ".controls .clock")))
    held = []
    page.route("**/plays?*", lambda route: held.append(route))
    visitor.click("neon", within=".styles")
    page.locator(".is-stale").wait_for()
    page.locator(".stage-status").get_by_text("Drawing…").wait_for()
    visitor.go_to(9)
    assert not page.locator(".stage .edited").is_visible()  # it is of another time
    page.unroute_all(behavior="ignoreErrors")
    visitor.click("pulse", within=".styles")
    visitor.drawn()
    assert page.evaluate(f"{DRAFT}.effectSettings") == {"style": "pulse"}

    strip = page.locator(".recording")
    strip.scroll_into_view_if_needed()
    box, mark = strip.bounding_box(), page.locator(".loudest").bounding_box()
    at = min(0.99, max(0.01, (mark["x"] - box["x"]) / box["width"]))
    goal = 0.25 if at > 0.5 else 0.75
    visitor.drag(".recording", (goal - at) * box["width"], at=at)
    visitor.until(f"Math.abs({DRAFT}.offset + {12 * goal - 1}) < 0.1")
    visitor.settled()
    assert page.locator(".hit").count() > 1
    assert "part." not in page.locator(".heard").inner_text()
    assert not page.locator("output").count()  # screen readers would announce every tick of a clock
    is_sound(visitor, axe)
