"""What is deleted lies in the bin."""

import pytest
from playwright.sync_api import expect

from thinning import extra
from web_visitor import BEYOND, LONG, SCREENS


@pytest.mark.parametrize("screen", [extra("desktop"), "phone"])
def test_deleted_edits_and_drafts_outlast_a_reload_until_the_bin_is_emptied(
    visit, media, axe, screen
):
    visitor = visit(**SCREENS[screen]).bring(media)
    page, cards = visitor.page, visitor.page.locator(".job")
    with page.expect_download(timeout=LONG):
        page.locator(".save").dblclick()
    with page.expect_download(timeout=LONG):
        visitor.save("picture")
    assert len(visitor.jobs()) == 2, "a double click makes one"
    visitor.click("Start over")
    for left in (2, 1, 0):
        visitor.click("Delete", within=".gallery")
        expect(cards).to_have_count(left)
    page.reload()
    page.get_by_text("Bin (3)").click()
    assert cards.count() == 0
    assert page.evaluate(BEYOND) == visitor.faults(axe) == []
    page.locator(".bin li button").last.click()
    page.locator(".drafts .job").wait_for()
    visitor.click("Restore")
    page.locator(".job[data-state=done]").wait_for()
    visitor.click("Empty the bin")
    visitor.click("Delete for good")
    page.locator(".bin").wait_for(state="hidden")
    assert (cards.count(), len(visitor.jobs())) == (2, 1)
