"""Before Generate, the page says what it will paint and where, and each passage can be corrected. CLIP is tiny here."""

import re

import numpy as np
import pytest

import media_factory as make
import paper_factory
from soundini.media.synthetic.sounds import crackle, surf
from thinning import extra
from web_visitor import BEYOND, DRAFT, LONG, PLAYS, SCREENS, SHADED, TINY

MEADOW = "a meadow of colourful wild flowers"
WAVES = "deep blue ocean waves"
FOUND = {"lightning": "thunderstorm", "storm": "thunderstorm", "ocean": "sea", "flames": "fire"}
MOST_CONTROLS = {"desktop": 41, "phone": 21}
"""Three quarters of those that were in view beside a row of effects."""
CONTROLS = """[...document.querySelectorAll("button, a, select, input, summary, [role=slider]")].filter(one => {
    const { x, y, width, height } = one.getBoundingClientRect();
    return one.checkVisibility() && one.contains(document.elementFromPoint(x + width / 2, y + height / 2)); }).length"""


@pytest.fixture(scope="module")
def media(tmp_path_factory):
    """A field, and a fire that turns into waves."""
    folder = tmp_path_factory.mktemp("two")
    samples = np.hstack([crackle(2.0).samples[:1], surf(2.0).samples[:1]])
    clip = make.write_video(folder / "field.mp4", [make.field()] * 8, fps=2)
    return clip, make.write_sound(folder / "take.wav", samples, 44_100)


@pytest.fixture(params=["desktop", extra("phone")])
def screen(request):
    return request.param


@pytest.fixture
def visitor(visit, server, media, screen):
    visitor = visit(has_torch=True, **SCREENS[screen])
    if visitor.page.evaluate("fetch('/api/v1/clip').then(x => x.json())")["state"] != "ready":
        paper_factory.import_tiny_clip(server.folder)
    server.forget_samples()
    visitor.bring(media).click("Pause")
    visitor.page.locator(".passage").nth(1).wait_for()
    yield visitor
    assert visitor.trouble == []


def plan(visitor, words):
    visitor.page.locator(".plan").get_by_text(words).wait_for(timeout=LONG)


def status(visitor, words):
    visitor.page.locator(".stage-status").get_by_text(words).wait_for(timeout=LONG)


def search(visitor, frame, words):
    visitor.go_to(frame)
    visitor.page.locator(".card").click()
    visitor.page.keyboard.type(words)


def pictures(visitor):
    return [x.partition("→ ")[2] for x in visitor.page.locator(".passage b").all_inner_texts()]


def border(visitor):
    return float(visitor.page.locator(".border").get_attribute("aria-valuenow"))


def test_one_passage_is_corrected_and_the_other_stays(visitor, screen, axe):
    page = visitor.page
    visitor.go_to(6)
    plan(visitor, "sea → deep blue ocean waves with white foam, on the ground")
    assert page.evaluate(CONTROLS) <= MOST_CONTROLS[screen]
    assert page.locator(".card").count() == 1
    visitor.settled()
    assert not page.locator(".spot").is_visible(), "the fire is over"
    assert not page.get_by_role("radiogroup", name="Quality").count(), "a take has only one"
    search(visitor, 6, "")
    guesses = page.locator(".guess-chips .chip").evaluate_all("all => all.map(x => x.title)")
    tiles = [each.strip() for each in page.locator(".picker .tile").all_inner_texts()]
    assert len(guesses) > 1
    assert tiles[: len(guesses)] == guesses, "the guesses come first"
    page.locator(".picker .tile").first.click()
    assert page.evaluate(DRAFT)["heardAs"] == "", "what is chosen already changes nothing"
    visitor.go_to(1)
    plan(visitor, "fire → a blazing fire with tongues of flame, at one spot")
    assert all("%" in each for each in page.locator(".passage small").all_inner_texts())
    (_, waves), heard = pictures(visitor), border(visitor)
    assert heard == pytest.approx(2, abs=0.5)

    search(visitor, 1, "wild meadows")
    assert visitor.faults(axe) == []
    visitor.click(MEADOW, within=".picker")
    plan(visitor, f"fire → {MEADOW}, on the ground")
    assert (pictures(visitor), border(visitor)) == ([MEADOW, waves], heard)
    status(visitor, "Not generated yet")
    visitor.until(SHADED)
    with page.expect_request("**/plays?*") as sketch:
        visitor.drag(".border", page.locator(".lane").bounding_box()["width"] / 4)
    assert sketch.value.post_data_json["heard_as"].startswith("0s:none,"), "no birds are drawn"
    visitor.until(f"document.querySelector('.border')?.ariaValueNow > {heard}")  # the new plan
    assert border(visitor) == pytest.approx(heard + 1, abs=0.3)
    assert pictures(visitor) == [MEADOW, waves]
    assert page.evaluate(BEYOND) == visitor.faults(axe) == []


def test_a_choice_waits_for_the_plan_that_it_refers_to(visitor):
    page, held = visitor.page, []
    page.get_by_label("End of the bar").press("Shift+ArrowLeft")
    visitor.go_to(5)
    plan(visitor, "to 3.0 s")
    page.route("**/plan?*", lambda route: held.append(route))
    visitor.set("sound.gain=0.9")
    page.get_by_label("End of the bar").press("Shift+ArrowRight")
    plan(visitor, "Listening")
    visitor.pick("smoke")
    assert page.evaluate(DRAFT)["others"] == []
    while not held:
        page.wait_for_timeout(50)
    for route in held:
        route.continue_()
    page.unroute_all(behavior="ignoreErrors")
    plan(visitor, "smoke, instant")
    assert page.evaluate(DRAFT)["span"] == [pytest.approx(2, abs=0.3), 4]


def offered(visitor):
    tiles = visitor.page.locator(".picker .tile")
    return [" ".join(each.split()) for each in tiles.all_inner_texts()]


@pytest.mark.parametrize("screen", [extra("desktop"), "phone"])
def test_one_picker_has_pictures_effects_and_materials(visitor, axe):
    page = visitor.page
    grip = page.get_by_label("End of the bar").bounding_box()["width"]
    assert grip >= (24 if visitor.has_touch else 12)
    assert not page.locator(".tile:visible").count()
    search(visitor, 1, "sea")
    found = offered(visitor)
    assert {f"{WAVES} with white foam", "sea instant"} <= set(found[:4])
    assert found[-1] == "blue denim with seams"
    page.locator(".picker input").fill("lava")
    first, *_, last = offered(visitor)
    assert (first, last) == ("glowing lava with a black crust", "lava instant")
    page.locator(".picker input").fill("")
    assert len(set(offered(visitor))) == len(offered(visitor)) > 150
    visitor.click("Only instant")
    assert all(each.endswith(" instant") for each in offered(visitor))
    assert page.evaluate(BEYOND) == visitor.faults(axe) == []
    for word, effect in FOUND.items():
        page.locator(".picker input").fill(word)
        assert f"{effect} instant" in offered(visitor), word
    page.locator(".picker input").fill("")
    visitor.pick("gold", "materials")
    assert page.evaluate(DRAFT)["description"] is None, "it would replace both passages"
    visitor.click("Use it for the whole bar")
    plan(visitor, "gold, instant")
    assert not page.locator(".generate").is_visible()
    page.locator(".card").click()
    assert page.locator(".picker .tile[aria-pressed=true]").get_attribute("value") == "gold"
    visitor.click("As heard")
    plan(visitor, "→")
    page.route("**/api/v1/clip", lambda _: None)
    page.locator(".generate").click()
    page.locator(".making").get_by_text("Starting").wait_for()  # before the server has answered
    assert visitor.jobs() == []


def test_an_instant_effect_is_the_same_in_the_card_the_sketch_and_the_take(visitor):
    page = visitor.set(*TINY).page
    visitor.go_to(6)
    with page.expect_request(
        lambda one: "/plays" in one.url and one.post_data_json["also"]
    ) as sketch:
        visitor.pick("rain")
    plan(visitor, "rain, instant")
    assert sketch.value.post_data_json["also"][0]["heard_as"] == "rain"
    visitor.generate()
    (job,) = visitor.jobs()
    (rain,) = job["form"]["also"]
    assert (rain["heard_as"], rain["generate"]) == ("rain", False)
    assert job["form"]["heard_as"].endswith(":none")
    assert job["label"] == "field.mp4 + Take 1 · blazing fire"
    visitor.go_to(1)
    page.locator(".bar-body").first.focus()
    plan(visitor, "fire →")
    visitor.pick("smoke")
    plan(visitor, "smoke, instant")
    assert not page.locator(".generate").is_visible(), "nothing is left to generate"
    visitor.drawn()


def test_the_outline_of_a_background_leaves_out_animals_by_the_mattes_of_the_take(visitor):
    def as_backdrop(route):
        route.fulfill(json=[x | {"region": "background"} for x in route.fetch().json()])

    page = visitor.page
    page.route("**/api/v1/plan?*", as_backdrop)
    page.route("**/mattes", lambda route: route.fulfill(json="fine"))
    with page.expect_request("**/outlines?fine=true") as outline:
        visitor.pick("white cumulus clouds in a blue sky", "pictures")
    assert outline.value.post_data_json["keep"] == ["animal"]
    page.unroute_all(behavior="ignoreErrors")


def test_words_paint_one_passage(visitor):
    page = visitor.set(*TINY).page
    search(visitor, 6, "blue tulips")
    page.keyboard.press("Enter")
    plan(visitor, "“blue tulips”")
    visitor.generate()
    (form,) = (job["form"] for job in visitor.jobs())
    (words,) = form["also"]
    assert form["heard_as"] == f"0s:crackle,{words['during'].partition('-')[0]}:none"
    assert (words["description"], words["generate"]) == ("blue tulips", True)
    assert "sound.volume=0" in words["settings"]


def test_a_take_is_repaired_without_sampling_and_keeps_its_name(visitor, server):
    page = visitor.set(*TINY, "sound.envelope=off").page
    search(visitor, 1, "ocean foam")
    page.locator(".picker .tile").first.click()
    plan(visitor, "→ deep blue ocean")

    page.locator(".generate").focus()
    with server.holding():
        page.keyboard.press("g")
        page.locator(".making").get_by_text("left").wait_for()
        assert not page.locator(".generate small").inner_text(), "one time is promised, not two"
        assert page.locator(".generate:focus").count() == 1
        page.locator(".generate").click()
        page.locator(".takes").get_by_text(f"Take 2 · {WAVES} · waiting").wait_for()
        page.evaluate(f"fetch('/api/v1/jobs/{visitor.jobs()[0]['id']}/cancel', {{method: 'POST'}})")
    page.get_by_text("What plays is what you download").wait_for(timeout=LONG)
    assert not page.get_by_text("Resume continues").is_visible()

    visitor.click("Pause")
    page.get_by_role("slider", name="Amount", exact=True).fill("0.5")
    status(visitor, "your change")
    page.get_by_text("What plays is what you download").wait_for(timeout=LONG)
    visitor.click("Pause")
    visitor.paint((0.2, 0.8), (0.4, 0.8), tool="Eraser").click("Done")
    status(visitor, "your change")
    page.get_by_text("What plays is what you download").wait_for(timeout=LONG)
    kept, weaker, _, first = visitor.jobs()
    assert [bool(job["losses"]) for job in (first, weaker, kept)] == [True, False, False]
    assert (len(kept["form"]["keep"]), kept["form"]["strength"]) == (1, 0.5)
    assert page.locator(".takes button").all_inner_texts() == [
        f"Take 1 · {WAVES}",
        f"Take 2 · {WAVES} · stopped",
    ]
    assert {job["label"] for job in (first, weaker, kept)} == {f"field.mp4 + Take 1 · {WAVES}"}
    assert "repaired" in page.locator(".job-facts").first.inner_text()
    visitor.click("Rename")
    page.get_by_label("New name").first.fill("Surf")
    page.keyboard.press("Enter")
    page.locator(".job-name").get_by_text("Surf").nth(2).wait_for()
    assert "variant" not in page.locator(".gallery").inner_text()


def test_a_sketch_has_only_the_settings_of_its_take(visitor):
    page = visitor.set(*TINY).page
    draft = page.evaluate(DRAFT) | {"span": [0, 1.5]}
    visitor.leave(draft | {"effectSettings": {"color": "#00ff00", "size": 1.5}})
    with page.expect_request(
        lambda one: "/plays" in one.url and one.post_data_json["during"] == "0s-1.5s"
    ) as sketch:
        visitor.open()
    page.get_by_label("Size", exact=True).wait_for()
    assert page.locator(".effect-settings input").count() == 2, "the amount and the size"
    visitor.generate()
    (job,) = visitor.jobs()
    for form in (sketch.value.post_data_json, job["form"]):
        assert [x for x in form["settings"] if "effect." in x] == ["effect.settings.size=1.5"]
    visitor.pick("fire")
    page.get_by_label("Color", exact=True).wait_for()


def test_a_new_sound_of_a_passage_is_heard(visitor, tmp_path):
    visitor.go_to(6)
    visitor.pick("rain")
    visitor.until(f"{DRAFT}.others.length === 1 && {DRAFT}.volume === 0")
    visitor.choose("sound", make.write_sound(tmp_path / "new.wav", surf(1.0).samples, 44_100))
    visitor.until(f"{DRAFT}.sound.label === 'new.wav'")
    assert visitor.page.evaluate(DRAFT)["volume"] == 1


def test_what_was_pressed_outlasts_a_reload_and_a_change(visitor, server):
    page = visitor.set(*TINY, "sound.envelope=off").page
    search(visitor, 1, "ocean foam")
    page.locator(".picker .tile").first.click()
    plan(visitor, "→ deep blue ocean")
    page.evaluate("() => { window.fetch = () => new Promise(() => {}); }")
    page.locator(".generate").click()
    page.locator(".making").get_by_text("Starting").wait_for()
    page.reload()
    page.get_by_text("What plays is what you download").wait_for(timeout=LONG)
    assert len(visitor.jobs()) == 1

    amount = page.get_by_role("slider", name="Amount", exact=True)
    with page.expect_download(timeout=LONG), server.holding():
        (form,) = (job["form"] for job in visitor.jobs())
        assert page.request.post(f"{visitor.address}api/v1/jobs", data=form | {"seed": 9}).ok
        visitor.until("fetch('/api/v1/jobs').then(x => x.json()).then(x => x[0].step)")
        amount.fill("0.5")
        visitor.until("fetch('/api/v1/jobs').then(x => x.json()).then(x => x.length === 3)")
        visitor.save("film")
        amount.fill("0.75")
        visitor.until("fetch('/api/v1/jobs').then(x => x.json()).then(x => x.length === 4)")
        assert "cancelled" not in [job["state"] for job in visitor.jobs()]
    page.get_by_text("What plays is what you download").wait_for(timeout=LONG)


def test_a_take_waits_for_its_frames_and_shows_its_warnings(visitor):
    page, held = visitor.set(*TINY, "sound.offset=-0.6").page, []
    page.route(re.compile(r"/plays\?.*job=\w"), lambda route: held.append(route))
    page.locator(".generate").click()
    page.get_by_text("What plays is what you download").wait_for(timeout=LONG)
    status(visitor, "Loading the take")
    assert not page.evaluate(PLAYS)
    (job,) = visitor.jobs()
    assert page.locator(".side > .warnings li").count() == len(job["summary"]["warnings"]) > 0
    assert visitor.has_touch or visitor.in_sight(".side > .warnings")
    held[-1].continue_()
    page.unroute_all()
    visitor.until(PLAYS)
