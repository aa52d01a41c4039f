"""What the page says of an edit in words: it alarms only where something is wrong."""

import pytest

GOOD = {"seams": 1.37, "seam_step": 9.0, "follows": 0.7}
"""Of a good fire."""


@pytest.fixture
def told(visit, media):
    """What is said of an edit with given figures."""
    visitor = visit().bring(media)
    visitor.save("picture")
    visitor.players()
    figures = {}

    def answer(route):
        jobs = route.fetch().json()
        for job in jobs:
            job["summary"] = {**job["summary"], **figures}
        route.fulfill(json=jobs)

    visitor.page.route("**/api/v1/jobs", answer)

    visitor.page.locator(".result details summary").click()
    assert not visitor.page.locator(".verdict.is-seamless").count()

    def call(**changed):
        figures.update(GOOD | changed)
        visitor.page.reload()
        visitor.players()
        visitor.page.locator(".result details summary").click()
        return visitor.page.locator(".verdict").all_inner_texts()

    return call


def test_words_fit_the_figures(told):
    assert told() == ["Follows the sound", "No visible seams"]
    assert told(seams=9.35, seam_step=3.0)[1] == "No visible seams"
    assert told(seams=2.0, seam_step=12.0)[1] == "Seams may show"
