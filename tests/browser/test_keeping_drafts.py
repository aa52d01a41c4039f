"""No action replaces a draft without keeping it, and none is done twice by a double click."""

from playwright.sync_api import expect

import media_factory as make
from web_visitor import DRAFT, LONG

SHELF = "JSON.parse(localStorage.getItem('soundini-shelf') ?? '[]').map(({ fields }) => fields)"


def test_what_replaces_a_draft_keeps_it(visit, media, tmp_path):
    visitor = visit().bring(media)
    page, drafts = visitor.page, visitor.page.locator(".drafts .job")
    with page.expect_download(timeout=LONG) as download:
        visitor.save("film")
    download.value.save_as(tmp_path / "export.mp4")

    def put_back():
        page.locator("[data-state=done] .job-open").click()
        visitor.click("Put its settings back")

    def drop(path):
        return lambda: visitor.drop(path)

    other = make.write_video(tmp_path / "other.mp4", 4)
    for count, replace in enumerate((put_back, drop(tmp_path / "export.mp4"), drop(other)), 1):
        page.get_by_role("slider", name="Amount", exact=True).fill(str(count / 4))
        before = page.evaluate(DRAFT)
        replace()
        expect(drafts).to_have_count(count, timeout=LONG)
        assert page.evaluate(SHELF)[0] == before
        page.get_by_text("The draft before is kept").first.wait_for()

    drafts.first.get_by_role("button", name="Delete").dblclick()
    assert drafts.count() == 2
    assert visitor.trouble == []


def test_an_example_keeps_the_sound_that_came_first(visit, media):
    visitor = visit().bring(media)
    page, draft = visitor.page, visitor.page.evaluate(DRAFT)
    form = {"video": draft["video"]["id"], "sound": "self", "heard_as": "rain", "preset": "fast"}
    visitor.offer_example(
        page.request.post(f"{visitor.address}api/v1/jobs", data=form).json()["form"]
    )
    visitor.leave(draft | {"video": None}).open()
    visitor.click("fire", within=".examples")
    visitor.until(f"{DRAFT}.sound.id === 'self'")
    page.locator(".drafts .job-open").get_by_text("fire.wav").click()
    visitor.until(f"{DRAFT}.sound.label === 'fire.wav' && !{DRAFT}.video")
    assert page.locator(".drafts .job").count() == 2
    assert visitor.trouble == []
