"""With the complete installation, the page leads to the paper's method. Its CLIP is tiny and random here."""

import re

import numpy as np
import pytest

import media_factory as make
import paper_factory
from soundini.media.sound import load_sound
from soundini.media.synthetic.sounds import crackle
from soundini.media.video import Video
from thinning import extra
from web_visitor import BEYOND, DRAFT, LONG, PLAYS, SCREENS, SHADED, TINY

PIXELS = """name => { const canvas = document.querySelector(`.stage .${name}`);
    const pen = Object.assign(document.createElement("canvas"), { width: 32, height: 24 }).getContext("2d");
    pen.drawImage(canvas, 0, 0, 32, 24);
    return [...pen.getImageData(0, 0, 32, 24).data]; }"""
PREVIEWS = re.compile(r"/(readings|plays|plan|marks|mattes|outlines|followings)\b")
UNCOVERED = """one => { const { left, right, top, bottom } = one.getBoundingClientRect();
    return [top + 2, bottom - 2].every(y => one.contains(document.elementFromPoint(0.6 * left + 0.4 * right, y))); }"""
WATCH_PROGRESS = """() => { const making = document.querySelector(".download"); window.told = [];
    new MutationObserver(() => told.push([making.querySelector("progress")?.value, making.innerText]))
        .observe(making, { subtree: true, childList: true, attributes: true }); }"""


@pytest.fixture(scope="module")
def field(tmp_path_factory):
    path = tmp_path_factory.mktemp("field") / "field.mp4"
    return make.write_video(path, [make.field()] * 12, fps=12)


@pytest.fixture
def arrive(visit, server):
    def arrive(screen="desktop"):
        visitor = visit(has_torch=True, **SCREENS[screen])
        if visitor.page.evaluate("fetch('/api/v1/clip').then(x => x.json())")["state"] != "ready":
            paper_factory.import_tiny_clip(server.folder)
        server.forget_samples()
        return visitor

    return arrive


def pixels(visitor, canvas):
    return np.reshape(visitor.page.evaluate(PIXELS, canvas), (24, 32, 4))[..., :3]


def status(visitor, words):
    visitor.page.locator(".stage-status").get_by_text(words).wait_for(timeout=LONG)


def downloaded(visitor):
    with visitor.page.expect_download(timeout=LONG) as download:
        visitor.save("film")
    with Video(download.value.path()) as film:
        return download.value.suggested_filename, np.stack([each.rgb for each in film.frames()])


@pytest.mark.exhaustive
@pytest.mark.parametrize("screen", SCREENS)
def test_four_clicks_give_a_film_by_the_papers_method(arrive, field, media, axe, screen):
    visitor = arrive(screen).bring((field, media[1]))
    page = visitor.page
    visitor.until(PLAYS)
    status(visitor, "Sketch")
    page.locator(".generate.strong").get_by_text("about").wait_for()
    for selector in (".stage", ".generate", ".save", ".plan", ".controls", ".track"):
        assert visitor.in_sight(selector), selector
    track, bar = (page.locator(name).bounding_box() for name in (".track", ".download"))
    assert not visitor.has_touch or track["y"] + track["height"] < bar["y"]
    assert visitor.faults(axe) == []
    visitor.set(*TINY)
    page.evaluate(WATCH_PROGRESS)
    visitor.generate()
    name, film = downloaded(visitor)
    assert (visitor.clicks, name) == (4, "field-Take-1-blazing-fire.mp4")
    assert make.psnr(film[-1], make.field()) < 35
    assert [job["form"]["preset"] for job in visitor.jobs()] == ["pipeline"]
    shares, words = zip(*(each for each in page.evaluate("told") if each[0]), strict=True)
    assert list(shares) == sorted(shares)
    assert "Generating ·" in "".join(words)
    assert page.evaluate(BEYOND) == []
    assert visitor.trouble == []


def test_late_events_do_not_set_the_progress_back(arrive, server, field, media):
    visitor = arrive().bring((field, media[1])).set(*TINY)
    page, streams = visitor.page, []
    page.route("**/events", lambda route: streams.append(route))
    with server.holding(window=1):
        page.locator(".generate").click()
        visitor.until("document.querySelector('.making progress').value > 0.5")
        page.evaluate(WATCH_PROGRESS)
        streams[0].continue_()  # it begins with the first event, when the job waited
        visitor.until("told.length > 10")
        shares = [share for share, _ in page.evaluate("told")]
    assert min(shares) > 0.5


@pytest.mark.parametrize("screen", ["desktop", extra("phone")])
def test_a_take_forms_in_the_video_and_another_waits_behind_it(
    arrive, server, field, media, axe, screen
):
    visitor = arrive(screen).bring((field, media[1])).set(*TINY)
    page, takes = visitor.page, visitor.page.locator(".takes button")
    visitor.click("Pause")
    visitor.go_to(0)
    visitor.drawn()
    with server.holding(window=1):
        page.locator(".generate").hover()
        place = page.locator(".generate").bounding_box()
        page.locator(".generate").dblclick()
        visitor.until("fetch('/api/v1/jobs').then(x => x.json()).then(x => x[0]?.frames_done)")
        status(visitor, "Generating the picture")
        page.locator(".making").get_by_text("left").wait_for()
        assert page.locator(".generate").bounding_box() == place
        forming = pixels(visitor, "forming")
        assert np.abs(forming[:3, :3] - make.field()[:8, :8].mean((0, 1))).max() < 40
        assert (forming[..., 0] > forming[..., 1] + 30).sum() > 5
        visitor.go_to(2)
        status(visitor, "Generated")
        early = pixels(visitor, "edited")
        page.locator(".generate").get_by_text("Another try").click()
        takes.get_by_text("Take 2 · blazing fire · waiting").wait_for()
        assert [job["state"] for job in visitor.jobs()] == ["queued", "running"]
    takes.get_by_text("Take 2 · blazing fire", exact=True).wait_for(timeout=LONG)
    visitor.click("Pause")
    visitor.go_to(2)
    visitor.until("document.querySelector('.stage .edited').dataset.frame === '2'")
    assert np.abs(pixels(visitor, "edited") - early).mean() < 4
    first = downloaded(visitor)[1]
    takes.last.click()
    page.locator(".takes [aria-pressed=true]").get_by_text("Take 2").wait_for()
    name, second = downloaded(visitor)
    assert (name, make.psnr(second, first) < 45) == ("field-Take-2-blazing-fire.mp4", True)
    assert page.locator(".job-name").all_inner_texts() == [
        f"Take {number} · blazing fire · field" for number in (2, 1)
    ]
    assert visitor.faults(axe) == []
    with server.holding():
        page.locator(".generate").click()
        visitor.click("Cancel", within=".download")
        visitor.state("cancelled")
    page.locator(".takes [aria-pressed=true]").get_by_text("Take 2").wait_for()

    page.get_by_role("slider", name="Amount", exact=True).fill("0.5")
    page.locator(".generate").get_by_text("Update take").wait_for()  # a fire is sampled again
    status(visitor, "before your change")
    page.evaluate("sessionStorage.clear()")  # as when the browser is closed
    page.reload()
    takes.first.click()
    page.get_by_text("What plays is what you download").wait_for()
    np.testing.assert_array_equal(downloaded(visitor)[1], first)
    assert len(visitor.jobs()) == 3
    visitor.click("Effect")
    visitor.take("rain")
    takes.first.click()
    page.locator(".drafts").get_by_text("rain + fire.wav").wait_for()

    visitor.set()
    page.reload()
    visitor.pick("sea")
    page.locator(".card").get_by_text("instant").wait_for()
    page.locator("[data-state=done] .job-open").first.click()
    assert "Losses that actedsound" in page.locator(".figures").text_content()
    assert visitor.trouble == []


def test_generate_goes_on_with_a_take_that_was_cancelled(arrive, server, field, media):
    visitor = arrive().bring((field, media[1])).set(*TINY, "effect.amount=0.6")
    visitor.page.get_by_text("How it differs").click()
    visitor.page.get_by_text("our small U-Net").wait_for()
    visitor.page.locator(".card").click()
    visitor.page.keyboard.type("lava")
    visitor.click("Paint my words: “lava”")
    with server.holding():
        visitor.page.locator(".generate").click()
        visitor.steps_done()
        visitor.click("Cancel", within=".download")
        visitor.state("cancelled")
    status(visitor, "Not generated yet")
    assert visitor.page.locator(".save:disabled").inner_text() == "Download\nafter generating"
    visitor.page.locator(".generate").get_by_text("Generate").wait_for()
    visitor.generate()
    name, whole = downloaded(visitor)
    assert (name, len(visitor.jobs())) == ("field-Take-1-lava.mp4", 1)
    visitor.go_to(8)
    visitor.page.keyboard.press("o")
    shorter = downloaded(visitor)[1]
    assert make.psnr(shorter[:5], whole[:5]) > 30
    assert make.psnr(shorter[11], make.field()) > 35 > make.psnr(whole[11], make.field())
    assert visitor.trouble == []


@pytest.fixture(scope="module")
def long_clip(tmp_path_factory):
    """Twelve seconds of an upright field that hums, and a fire that is loud from 6 to 9 s."""
    folder = tmp_path_factory.mktemp("long")
    frames = [np.ascontiguousarray(make.field()[:, :68])] * 24
    fire = crackle(12.0).samples[:1].copy()
    fire[:, : 6 * 44_100] *= 0.02
    fire[:, 9 * 44_100 :] *= 0.02
    clip = make.write_video(folder / "long.mp4", frames, fps=2, audio=make.tone(12.0))
    return clip, make.write_sound(folder / "fire.wav", fire, 44_100)


def bar_is_placed(visitor):
    visitor.until(f"{DRAFT}.span?.[0] > 0 && {PLAYS}")
    begin, end = visitor.page.evaluate(f"{DRAFT}.span")
    assert (begin, end - begin) == (pytest.approx(6, abs=0.5), pytest.approx(3))
    return begin, end


@pytest.mark.parametrize("screen", [extra("desktop"), "phone"])
def test_a_long_clip_is_generated_under_a_short_bar_and_downloaded_whole(
    arrive, long_clip, axe, screen
):
    visitor, asked = arrive(screen), []
    page = visitor.page
    page.on("request", lambda one: PREVIEWS.search(one.url) and asked.append(one))
    visitor.bring(long_clip)
    begin, end = bar_is_placed(visitor)
    assert page.evaluate(f"{DRAFT}.offset") == -begin
    visitor.drawn()
    page.locator(".generate.strong").get_by_text("about").wait_for()
    for selector in (".bar", ".clock .total", "[aria-label='Show the source']"):
        assert page.locator(selector).first.evaluate(UNCOVERED), selector
    assert page.locator(".bar").bounding_box()["width"] > 100
    assert page.locator(".clock .total").inner_text().endswith("12.0 s")
    assert page.evaluate(BEYOND) == visitor.faults(axe) == []
    visitor.set(*TINY)
    page.evaluate(WATCH_PROGRESS)
    visitor.generate()
    shares = [share for share, _ in page.evaluate("told") if share]
    assert shares == sorted(shares) != []
    with page.expect_download(timeout=LONG) as download:
        visitor.save("film")
    assert visitor.clicks == 4
    (form,) = (job["form"] for job in visitor.jobs())
    assert (form["start"], form["end"], form["during"]) == (None, None, f"{begin}s-{end}s")
    with Video(download.value.path()) as film:
        likeness = [make.psnr(each.rgb, make.field()[:, :68]) for each in film.frames()]
    assert len(likeness) == 24
    assert min(likeness[:11] + likeness[19:]) > 35 > likeness[15]
    own, written = (load_sound(path, end=5) for path in (long_clip[0], download.value.path()))
    assert written.samples.std() == pytest.approx(own.samples.std(), rel=0.1)
    assert asked
    parts = {(one.url, one.post_data_json["start"], one.post_data_json["end"]) for one in asked}
    assert [(url, a, b) for url, a, b in parts if int(b or 24) - int(a or 0) > 7] == []
    assert visitor.trouble == []
    a_failed_take_says_why_after_a_reload(visitor)


def a_failed_take_says_why_after_a_reload(visitor):
    def failed(route):
        jobs = route.fetch().json()
        route.fulfill(json=[job | {"state": "failed", "error": "no memory"} for job in jobs])

    visitor.page.route("**/api/v1/jobs", failed)
    visitor.page.reload()
    visitor.page.locator(".making").get_by_text("It did not work: No memory").wait_for()
    assert visitor.page.locator(".making").get_by_role("button", name="Resume").is_visible()
    visitor.page.unroute_all(behavior="ignoreErrors")


@pytest.mark.parametrize("screen", [extra("desktop"), "phone"])
def test_no_hint_covers_the_handle_of_the_wipe(arrive, long_clip, screen):
    visitor = arrive(screen).bring(long_clip)
    bar_is_placed(visitor)
    visitor.click("Pause")
    visitor.go_to(15)
    visitor.drawn()
    visitor.settled()
    tip = visitor.page.locator(".stage-tip")
    assert tip.is_visible() == (screen == "desktop")
    top = visitor.page.locator(".stage").bounding_box()["y"]
    assert screen == "phone" or tip.bounding_box()["y"] > top + 48
    visitor.page.get_by_label("Wipe between source and edit").fill("50")
    assert not tip.is_visible()


def test_the_first_bar_follows_the_sound_until_it_is_moved(arrive, long_clip, tmp_path):
    fire = load_sound(long_clip[1]).samples
    hum = 0.02 * fire.std() * np.sin(np.arange(fire.shape[1]) / 140)[None]  # faint fire would show
    late = make.write_sound(tmp_path / "late.wav", np.hstack([hum, fire], dtype="f4"), 44_100)
    visitor = arrive().bring(long_clip)
    page = visitor.page
    bar_is_placed(visitor)
    visitor.choose("sound", late)
    visitor.until(f"String({DRAFT}.span) === '9,12' && Math.abs({DRAFT}.offset + 18) < 0.5")
    visitor.click("Undo")
    assert page.evaluate(f"{DRAFT}.sound.label") == "fire.wav"
    bar_is_placed(visitor)
    visitor.go_to(2)
    page.keyboard.press("i")
    span = page.evaluate(f"{DRAFT}.span")
    visitor.choose("sound", late)
    page.get_by_text("Quiet here").wait_for()
    assert page.evaluate(f"{DRAFT}.span") == span
    assert span[0] == 1


def test_a_stored_part_keeps_its_take_until_the_whole_clip_is_asked_for(arrive, long_clip):
    visitor = arrive().bring(long_clip).set(*TINY)
    page = visitor.page
    visitor.until(f"{DRAFT}.span?.[0] > 0")
    visitor.trim(start=2, end=5, span=None, offset=-6, frame=6)
    visitor.generate()
    page.reload()
    page.get_by_text("What plays is what you download").wait_for()
    assert (len(downloaded(visitor)[1]), len(visitor.jobs())) == (6, 1)
    visitor.click("Use the whole clip")
    assert page.evaluate(f"(x => [x.start, x.end, x.span, x.offset])({DRAFT})") == [
        *(None, None, [2, 5], -6)
    ]
    assert not page.locator(".trimmed").is_visible()
    page.locator(".takes button").click()
    page.get_by_text("trimmed to the part from 2.0 to 5.0 s").wait_for()
    page.get_by_text("What plays is what you download").wait_for()
    assert visitor.trouble == []


def test_an_unsure_sound_is_corrected_beside_generate(arrive, field, media):
    visitor = arrive()
    page, guesses = visitor.page, {"engine": 0.3, "sea": 0.25, "rain": 0.2}

    def as_engine(route):
        form = route.request.post_data_json
        (passage,) = route.fetch(post_data=form | {"heard_as": form["heard_as"] or "engine"}).json()
        others = [{"name": x, "word": x, "picture": x, "share": guesses[x]} for x in guesses]
        route.fulfill(json=[passage | {"guesses": others, "is_sure": bool(form["heard_as"])}])

    page.route("**/api/v1/plan?*", as_engine)
    visitor.bring((field, media[1]))
    page.locator(".download").get_by_text("Not sure").wait_for()
    assert page.locator(".guesses .chip").all_inner_texts() == [
        f"{name}\n{100 * share:.0f} %" for name, share in guesses.items()
    ]
    assert not page.locator(".heard-line").inner_text()
    assert not page.locator(".stage-question").is_visible()
    assert page.locator(".passage b").inner_text() == "engine? → rusty steel plates with rivets"
    visitor.click("Pause")
    status(visitor, "Not generated yet")
    visitor.until(SHADED)
    page.locator(".guesses .chip").nth(1).focus()
    page.keyboard.press("Enter")
    status(visitor, "Sketch")
    visitor.drawn()
    assert not page.evaluate(SHADED)
    assert page.locator(".guesses .chip:focus").inner_text().startswith("sea")
    page.unroute_all(behavior="ignoreErrors")
    assert visitor.trouble == []


def test_a_silent_part_is_not_generated(arrive, field, tmp_path):
    late = np.pad(np.random.default_rng(0).uniform(-0.6, 0.6, (1, 16_000)), ((0, 0), (48_000, 0)))
    sound = make.write_sound(tmp_path / "late.wav", late.astype(np.float32), 16_000)
    visitor = arrive().bring((field, sound))
    visitor.until(f"{DRAFT}.offset < 0")
    visitor.leave(visitor.page.evaluate(DRAFT) | {"offset": 0}).open()
    visitor.page.get_by_role("button", name="Use that").wait_for()
    visitor.page.locator(".generate").click()
    visitor.page.locator(".download").get_by_text("Quiet here").wait_for()
    assert visitor.jobs() == []


def test_a_quiet_opening_is_moved_by_a_button_and_only_then(arrive, field, tmp_path):
    swell = np.random.default_rng(0).uniform(-0.6, 0.6, (1, 80_000)).astype(np.float32)
    swell[:, :48_000] *= 0.05
    page = arrive().bring((field, make.write_sound(tmp_path / "late.wav", swell, 16_000))).page
    page.get_by_text("Quiet here").wait_for()
    page.get_by_role("button", name="Use that").click()
    page.get_by_text("Quiet here").wait_for(state="hidden")


def test_generate_asks_for_all_of_its_models(visit, field, media):
    visitor = visit(has_torch=True)
    page = visitor.page
    missing = {"state": "missing", "bytes": 10**9, "share": 0, "host": "hub", "licence": "MIT"}
    for name in ("clip", "recommended", "recommended/download"):
        page.route(f"**/api/v1/{name}", lambda route: route.fulfill(json=missing))
    visitor.bring((field, media[1]))
    page.locator(".generate").click()
    page.get_by_text("needs its models: 1000 MB").wait_for()
    with page.expect_request("**/recommended/download"):
        visitor.click("Download the models")
    assert visitor.jobs() == []


def test_a_stored_project_of_keyframes_runs_by_the_papers_method(arrive, field, media):
    visitor = arrive().bring((field, media[1])).set(*TINY)
    page = visitor.page
    stored = {"generate": True, "description": "", "diffusion": "keyframes", "format": 4}
    visitor.leave(page.evaluate(DRAFT) | stored).open()
    page.locator(".bar-name").get_by_text("fire · The paper's method").wait_for(state="attached")
    visitor.generate()
    assert downloaded(visitor)[0] == "field-Take-1-blazing-fire.mp4"
    assert visitor.jobs()[0]["form"]["preset"] == "pipeline"
    assert visitor.trouble == []


def test_an_instant_effect_stays_instant_unless_a_typed_method_says_otherwise(arrive, field, media):
    visitor = arrive().bring((field, media[1]))
    visitor.pick("rain")
    visitor.drawn()
    visitor.save("picture")
    visitor.state("done")
    (drawn,) = visitor.jobs()
    assert (drawn["form"]["preset"], drawn["form"]["generate"], drawn["losses"]) == (
        "fast",
        False,
        {},
    )
    visitor.set(*TINY, "method=soundini")
    visitor.page.get_by_text("the download is sampled").wait_for()
    visitor.drawn()
    with visitor.page.expect_download(timeout=LONG):
        visitor.save("film")
    assert visitor.jobs()[0]["losses"]
    assert visitor.trouble == []


def test_an_object_is_followed_only_from_its_click_to_the_bar(arrive, long_clip):
    visitor = arrive().bring(long_clip)
    bar_is_placed(visitor)
    page = visitor.page
    visitor.leave(page.evaluate(DRAFT) | {"object": "0.5000,0.7000@8"})
    with page.expect_response("**/followings") as following:
        visitor.open()
    asked = following.value.request.post_data_json
    assert (following.value.ok, asked["start"]) == (True, "8")
    assert int(asked["end"]) <= 19
