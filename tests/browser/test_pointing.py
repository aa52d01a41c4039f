"""A photograph gets a fire at the place, and lightning at the times, that one points at. Other sounds get a material."""

import pytest
from PIL import Image

import media_factory as make
import paper_factory
from thinning import extra
from web_visitor import BEYOND, DRAFT, LONG, SCREENS

BRIEF = ("region.size=64", "guidance.augment.views=1")
SUBMIT = """form => fetch("/api/v1/jobs", { method: "POST", headers: { "content-type": "application/json" },
    body: JSON.stringify(form) }).then(answer => answer.json())"""


@pytest.mark.parametrize("screen", ["desktop", extra("phone")])
def test_a_fire_is_dragged_and_lightning_is_timed(visit, media, axe, tmp_path, screen):
    Image.fromarray(make.field()).save(tmp_path / "field.png")
    by_touch = screen == "phone"
    visitor = visit(**SCREENS[screen])
    page = visitor.page
    visitor.drop(tmp_path / "field.png", media[1], onto="#page")
    page.get_by_text("1.0 s, as long as the sound").wait_for()
    visitor.pick("fire")
    visitor.until(f"{DRAFT}.heardAs === 'fire'")

    def place():
        written = page.evaluate(f"{DRAFT}.place")
        return [float(share) for share in written.partition("@")[0].split(",")]

    visitor.heard()
    visitor.settled()
    width = page.locator(".spot").bounding_box()["width"]
    page.locator(".spot").press("ArrowUp")
    x, y = place()
    way = -0.2 if x > 0.5 else 0.2
    stage = page.locator(".stage").bounding_box()
    visitor.settled()
    assert page.locator(".spot").bounding_box()["width"] == pytest.approx(width, rel=0.03)
    visitor.drag(".spot", way * stage["width"], 0)
    visitor.until(f"Math.abs(parseFloat({DRAFT}.place) - {x + way}) < 0.03")
    assert place()[1] == pytest.approx(y, abs=0.03)
    visitor.settled()
    visitor.drag(".spot-corner", 0, -30)
    visitor.until(f"{DRAFT}.effectSettings.size > 1")
    visitor.click("Undo")
    visitor.until(f"!{DRAFT}.effectSettings.size && {DRAFT}.place")
    page.get_by_role("slider", name="Amount", exact=True).fill("2")
    visitor.until(f"{DRAFT}.effectSettings.size > 1")

    visitor.pick("thunderstorm")
    markers = page.locator(".hit")
    visitor.settled()
    for _ in range(markers.count()):
        markers.first.press("Delete")
    visitor.until(f"{DRAFT}.times?.length === 0")
    page.get_by_label("Frame", exact=True).fill("5")
    visitor.click("Add a hit here (M)")
    visitor.until(f"String({DRAFT}.times) === '0.2'")
    visitor.settled()
    visitor.drag(".hit", 0.4 * page.locator(".track").bounding_box()["width"], 0)
    visitor.until(f"String({DRAFT}.times) === '0.6'")
    markers.first.press("ArrowRight")
    visitor.until(f"String({DRAFT}.times) === '0.64'")
    assert page.evaluate(BEYOND) == []
    if not by_touch:
        assert visitor.faults(axe) == []
        visitor.save("film")
        visitor.state("done")
        (job,) = page.evaluate("fetch('/api/v1/jobs').then(jobs => jobs.json())")
        assert (job["form"]["times"], job["summary"]["frames"]) == ("0.64", 25)
    visitor.click("Delete the chosen hit")
    markers.wait_for(state="detached")
    visitor.click("Undo")
    markers.wait_for()
    assert visitor.trouble == []


def test_a_sound_that_no_effect_draws_leads_to_the_picker(visit, media):
    visitor = visit(**SCREENS["phone"])
    page = visitor.page

    def as_hooves(route):
        heard = route.fetch().json()
        route.fulfill(json={**heard, "undrawn": "Clip-clop", "sure": False})

    page.route("**/api/v1/heard?*", as_hooves)
    visitor.bring(media)
    visitor.click("Choose", within=".stage-question")
    page.unroute_all(behavior="ignoreErrors")
    page.keyboard.type("cobbles")
    page.get_by_text("Nothing here has this name").wait_for()
    assert not page.get_by_text("Paint my words").is_visible(), "that needs PyTorch"
    page.locator(".picker input").fill("stone")
    visitor.pick("cracked stone", "materials")
    visitor.drawn()
    assert not page.locator(".stage-question").is_visible()
    assert visitor.trouble == []


def test_a_stored_project_plays_the_material_that_was_sampled_for_it(visit, server, media):
    visitor = visit().bring(media).set("sampling.steps=2", *BRIEF)
    page, draft = visitor.page, visitor.page.evaluate(DRAFT)
    if page.evaluate("fetch('/api/v1/clip').then(clip => clip.json())")["state"] != "ready":
        paper_factory.import_tiny_clip(server.folder)
    form = {name: draft[name]["id"] for name in ("video", "sound")}
    form |= {"description": "a meadow", "scope": "eight", "settings": draft["settings"].split()}
    job = page.evaluate(SUBMIT, form)
    visitor.leave(draft | {"description": "a meadow", "material": job["id"]})
    with page.expect_response("**/plays?*", timeout=LONG) as played:
        visitor.open()
    assert (played.value.ok, played.value.request.post_data_json["material"]) == (True, job["id"])
    visitor.drawn()
    assert page.locator(".card b").inner_text() == "“a meadow”"
    assert visitor.trouble == []
