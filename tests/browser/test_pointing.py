"""A photograph gets a fire at the place, and lightning at the times, that one points at. And a description becomes a picture."""

import numpy as np
import pytest
from PIL import Image

import media_factory as make
import paper_factory
from soundini.media.video import Video
from thinning import extra
from web_visitor import BEYOND, DRAFT, LONG, PLAYS, SCREENS, STROKE

BRIEF = ("region.size=64", "guidance.augment.views=1")
IN_ONE_LINE = """() => { const top = name => document.querySelector(`.guesses ${name}`)?.getBoundingClientRect().y;
    return Math.abs(top('.field-name') - top('.chip[value=fire] span')) < 8; }"""
SHADED = """(shade => shade.checkVisibility() && shade.toDataURL() !== Object.assign(document.createElement("canvas"),
    { width: shade.width, height: shade.height }).toDataURL())(document.querySelector(".mask-shade"))"""
"""Whether a region is outlined on the picture."""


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


@pytest.mark.parametrize("screen", ["desktop", extra("phone")])
def test_keyframes_form_are_stopped_and_are_downloaded_as_they_played(
    visit, server, media, axe, tmp_path, screen
):
    field = make.write_video(tmp_path / "field.mp4", [make.field()] * 12, fps=12)
    visitor = visit(**SCREENS[screen]).bring((field, media[1]))
    page = visitor.page
    if page.evaluate("fetch('/api/v1/clip').then(clip => clip.json())")["state"] != "ready":
        paper_factory.import_tiny_clip(server.folder)
    tiny = (*BRIEF, "region.size=32", "sampling.coarse=0", "window.stride=11")
    visitor.click("rain", within=".tiles")
    visitor.click("Diffusion")
    page.locator(".guesses [aria-pressed=true]").get_by_text("rain").wait_for()
    assert all(map(visitor.in_sight, (".guesses", ".describe-words", ".pill[data-kind=sound]")))
    page.locator(".guesses").get_by_text("Heard as").wait_for()
    visitor.until(IN_ONE_LINE)
    page.get_by_text("roughly as outlined").wait_for()
    visitor.until(SHADED)
    page.locator(".guesses [value=fire].chip").click()
    page.locator(".spot").wait_for()
    page.get_by_text("or one is chosen for you").wait_for()
    visitor.paint(*STROKE).click("Done")
    visitor.until(SHADED)
    visitor.set("sampling.steps=3", *tiny)
    assert page.get_by_role("radio", name="Keyframes about").is_checked()
    page.get_by_text("How it differs from the paper").click()
    page.get_by_text("our small U-Net").wait_for()
    page.get_by_label("What should appear?").fill("lava")
    button = page.locator(".describe-words button")
    with server.holding():
        button.hover()
        place = button.bounding_box()
        button.click()
        page.locator(".stage .forming").wait_for(timeout=LONG)
        assert button.bounding_box() == place
        assert visitor.in_sight(".stage")
        visitor.click("Another try")
        page.locator(".job:last-child[data-state=cancelled]").wait_for()
        visitor.click("Cancel", within=".describe")
        visitor.state("cancelled")
    visitor.set("sampling.steps=2", *tiny)
    visitor.click("Generate")
    visitor.until(PLAYS)
    visitor.drawn()
    visitor.click("Pause")
    assert not page.evaluate(SHADED)
    page.get_by_role("slider", name="Strength", exact=True).fill("0.5")
    page.get_by_text("Out of date").wait_for()
    assert page.locator(".stage .edited").is_visible()
    with page.expect_download() as download:
        visitor.save("film")
    assert download.value.suggested_filename == "field-fire-lava-keyframes.mp4"
    page.get_by_text("lava · Keyframes · field").first.wait_for()
    page.get_by_text("lacks your latest changes").wait_for()
    page.evaluate("sessionStorage.clear()")  # as when the browser is closed
    page.reload()
    visitor.drawn()
    page.get_by_text("Out of date").wait_for()
    visitor.click("Undo")
    page.get_by_text("Out of date").wait_for(state="hidden")
    visitor.drawn()
    assert visitor.has_touch or visitor.faults(axe) == []
    assert page.evaluate(BEYOND) == []

    strip = page.locator(".strip").get_attribute("src")
    visitor.click("Start over")
    page.locator("[data-state] .job-open").first.click()
    assert "Losses that actedsound" in page.locator(".figures").text_content()
    visitor.click("Put its settings back")
    visitor.drawn()
    assert page.locator(".strip").get_attribute("src") == strip
    for kind in ("film", "picture"):
        with page.expect_download():
            visitor.save(kind)
    jobs = page.evaluate("fetch('/api/v1/jobs').then(jobs => jobs.json())")
    assert [job["form"]["seed"] for job in jobs] == [1, 1, 0]
    assert {job["form"]["heard_as"] for job in jobs} == {"fire"}
    assert visitor.trouble == []


def test_the_papers_method_needs_no_painting_and_is_downloaded(visit, server, media):
    visitor = visit().bring(media)
    page = visitor.page
    if page.evaluate("fetch('/api/v1/clip').then(clip => clip.json())")["state"] != "ready":
        paper_factory.import_tiny_clip(server.folder)
    page.locator(".spot").wait_for()
    level = "Number(document.querySelector('.knob').ariaValueNow)"
    drawn = page.evaluate(level)
    page.route("**/marks?*", lambda route: None)
    visitor.click("Diffusion")
    assert not page.locator(".spot").is_visible()  # the generated fire may stand elsewhere
    page.unroute_all(behavior="ignoreErrors")
    visitor.until(f"{level} > {drawn} + 10")  # and it begins at once
    published = page.get_by_role("radio", name="The paper's method about")
    published.check()
    page.get_by_text("The published loop").wait_for()
    page.locator(".bar-name").get_by_text("fire · The paper's method").wait_for()
    assert not page.get_by_role("radio", name="Fine").count()
    visitor.set(
        "sampling.steps=2",
        *BRIEF,
        "region.size=32",
        "sampling.coarse=0",
        "window.rate=2",
        "effect.amount=0.6",  # a random CLIP takes lava for white
    )
    page.get_by_label("What should appear?").fill("lava")
    visitor.click("Generate")
    visitor.until(PLAYS)
    visitor.click("Pause")

    def downloaded():
        with page.expect_download(timeout=30_000) as download:
            visitor.save("film")
        assert download.value.suggested_filename.endswith("-fire-lava-paper.mp4")
        with Video(download.value.path()) as film:
            return np.stack([frame.rgb for frame in film.frames()])

    whole = downloaded()
    with Video(media[0]) as source:
        assert 10 < make.psnr(whole, np.stack([frame.rgb for frame in source.frames()])) < 35
    assert page.locator(".job").count() == 1
    page.get_by_role("radio", name="Keyframes").check()
    page.get_by_text("Out of date").wait_for()
    page.locator(".job-open").get_by_text("lava · The paper's method").click()
    visitor.click("Put its settings back")
    visitor.drawn()
    assert published.is_checked()
    visitor.part("To").fill("0.5")
    visitor.part("To").blur()
    assert make.psnr(downloaded(), whole[:6]) > 30
    assert visitor.trouble == []
