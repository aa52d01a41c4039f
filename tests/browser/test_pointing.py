"""A photograph gets a fire at the place, and lightning at the times, that one points at. And a description becomes a picture."""

import pytest
from PIL import Image

import media_factory as make
import paper_factory
from web_visitor import BEYOND, DRAFT, LONG, SCREENS

BRIEF = ("region.size=64", "guidance.augment.views=1")


@pytest.mark.parametrize("screen", SCREENS)
def test_a_fire_is_dragged_and_lightning_is_timed(visit, media, axe, tmp_path, screen):
    Image.fromarray(make.field()).save(tmp_path / "field.png")
    by_touch = screen == "phone"
    visitor = visit(**SCREENS[screen])
    page = visitor.page
    visitor.drop(tmp_path / "field.png", media[1], onto="#page")
    page.get_by_text("1.0 s, as long as the sound").wait_for()
    visitor.click("fire", within=".tiles")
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
    page.get_by_role("slider", name="Strength", exact=True).fill("2")
    visitor.until(f"{DRAFT}.effectSettings.size > 1")

    visitor.click("thunderstorm", within=".tiles")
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


def test_a_description_becomes_a_picture(visit, server, media, axe):
    """The server may not use the network, so its download fails, and a tiny CLIP is put in its place."""
    visitor = visit(**SCREENS["phone"])
    page = visitor.page
    downloads = []
    page.on("request", lambda asked: asked.url.endswith("/clip/download") and downloads.append(1))

    def as_hooves(route):
        heard = route.fetch().json()
        route.fulfill(json={**heard, "undrawn": "Clip-clop", "sure": False})

    page.route("**/api/v1/heard?*", as_hooves)
    visitor.bring(media)
    visitor.click("Describe it", within=".stage-question")
    page.unroute_all(behavior="ignoreErrors")
    visitor.set("sampling.steps=3", *BRIEF)
    page.get_by_text("Takes about").wait_for()
    page.get_by_label("What should appear?").fill("a meadow")
    if page.evaluate("fetch('/api/v1/clip').then(clip => clip.json())")["state"] != "ready":
        visitor.click("Make it")
        page.get_by_text("605 MB from huggingface.co").wait_for()
        assert downloads == []
        visitor.click("Download CLIP")
        page.get_by_text("The model could not be downloaded").wait_for()
        paper_factory.import_tiny_clip(server.folder)
    server.forget_samples()
    with server.holding():
        visitor.click("Make it")
        page.locator(".stage .forming").wait_for(timeout=LONG)
        assert visitor.in_sight(".stage")
        visitor.click("Cancel", within=".describe")
        visitor.state("cancelled")
    visitor.set("sampling.steps=2", *BRIEF)
    visitor.click("Make it")
    visitor.until("!document.querySelector('.stage .source').paused")
    visitor.drawn()
    with page.expect_response(
        lambda answer: "/plays" in answer.url and '"strength":0.5' in answer.request.post_data
    ) as played:
        page.get_by_role("slider", name="Strength", exact=True).fill("0.5")
    assert played.value.ok
    assert played.value.request.post_data_json["description"] == "a meadow"
    visitor.click("Pause")
    assert visitor.faults(axe) == []
    assert page.locator(".job").count() == 2
    assert page.evaluate(BEYOND) == []
    assert visitor.trouble == []
