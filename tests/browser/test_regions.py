"""From an upload to a decoded download, for each way and each kind of region."""

import json
from itertools import product

import cv2
import pytest

import media_factory as make
import paper_factory
from soundini.media.video import Video
from thinning import extra
from web_visitor import DRAFT, LONG, PLAYS, SCREENS

TINY = ("sampling.steps=2", "region.size=32", "sampling.coarse=0", "guidance.augment.views=1")
BALL, GROUND, NEAR, SKY = (0.3, 0.72), (0.75, 0.85), (0.52, 0.92), (0.75, 0.12)
CHANGED = 12
"""Levels of 255. Encoding changes less."""
SPARED = """([x, y]) => { const spared = document.querySelector(".stage .spared");
    const pen = document.createElement("canvas").getContext("2d");
    pen.drawImage(spared, -x * spared.width, -y * spared.height);
    return [...pen.getImageData(0, 0, 1, 1).data]; }"""


@pytest.fixture(scope="module")
def clip(tmp_path_factory):
    """A red ball lies in a field."""
    frame = make.field().copy()
    height, width = frame.shape[:2]
    middle = round(BALL[0] * width), round(BALL[1] * height)
    cv2.circle(frame, middle, round(0.14 * height), (200, 30, 30), -1)
    return make.write_video(tmp_path_factory.mktemp("ball") / "ball.mp4", [frame] * 6, fps=6), frame


def click(visitor, point, fate):
    visitor.tap(*point)
    visitor.click(fate)


def outlined(visitor):
    visitor.choose_where()
    visitor.page.get_by_text("What is bright changes").wait_for(timeout=LONG)


def automatic(visitor):
    """Whatever is chosen, it is what the outline shows."""
    outlined(visitor)
    points = GROUND, BALL, NEAR, SKY
    shown = dict(zip(points, visitor.painted(*points), strict=True))
    visitor.click("Done")
    changed = [point for point in points if shown[point] > 250]
    assert changed
    assert not shown[SKY]
    return changed, [point for point in points if not shown[point]]


def part(visitor):
    click(visitor, GROUND, "changes alone")
    visitor.until(f"{DRAFT}.layers.length")
    return [GROUND], [SKY]


def clicked(visitor):
    visitor.settled()  # the handle of a fire then lies over the ball
    click(visitor, BALL, "changes alone")
    visitor.until(f"{DRAFT}.object")
    # A film that is done before its object is followed does not begin to play.
    visitor.page.locator(".unfollowed").first.wait_for(state="detached", timeout=LONG)
    return [BALL], [SKY]


def painted(visitor):
    visitor.paint((0.55, 0.6), (0.98, 0.98), tool="Box").click("Done")
    return [GROUND], [BALL, SKY]


def kept(visitor):
    part(visitor)
    click(visitor, BALL, "stays as it is")
    visitor.page.get_by_role("button", name="Marked in frame").wait_for()
    return [GROUND], [BALL, SKY]


def added(visitor):
    painted(visitor)
    click(visitor, NEAR, "changes too")
    return [GROUND, NEAR], [SKY]


def erased(visitor):
    ((x, y), *changed), unchanged = automatic(visitor)
    outlined(visitor)
    visitor.paint((x - 0.05, y), (x + 0.05, y), tool="Eraser").click("Done")
    return changed, [(x, y), *unchanged]


def open_way(visitor, server, way, effect="sea"):
    page = visitor.page
    if way == "effect":
        visitor.take(effect)
    elif way == "material":
        visitor.pick("gold", "materials")
        visitor.click("Pause")
    else:
        if page.evaluate("fetch('/api/v1/clip').then(clip => clip.json())")["state"] != "ready":
            paper_factory.import_tiny_clip(server.folder)
        server.forget_samples()
        visitor.take("sea")
        visitor.pick("deep blue ocean waves with white foam", "pictures")
        visitor.set(*TINY, "window.rate=2")
    visitor.go_to(3)


def downloaded(visitor):
    with visitor.page.expect_download(timeout=LONG) as download:
        visitor.save("film")
    with Video(download.value.path()) as film:
        return [frame.rgb for frame in film.frames()]


def change_at(point, edited, source):
    row, column = round(point[1] * source.shape[0]), round(point[0] * source.shape[1])
    return cv2.absdiff(edited, source)[row - 2 : row + 3, column - 2 : column + 3].max(2).mean()


USUAL_CASES = ("effect", kept), ("material", added), ("paper", erased)
"""Each begins with one of the other kinds of region. A clicked object is tested among the stories."""


@pytest.mark.parametrize(
    ("way", "region"),
    [
        case if case in USUAL_CASES else extra(*case)
        for case in product(
            ["effect", "material", "paper"],
            [clicked, part, automatic, kept, painted, added, erased],
        )
    ],
)
def test_the_download_changes_the_region(visit, server, clip, way, region):
    path, source = clip
    visitor = visit(has_torch=way == "paper")
    visitor.choose("video", path)
    visitor.frame(0)
    open_way(visitor, server, way, "fire" if region is clicked else "sea")  # a sea spares it
    changed, unchanged = region(visitor)
    if way == "paper":
        visitor.generate()
    visitor.drawn()
    frames = downloaded(visitor)
    assert len(frames) == 6
    changes = [change_at(point, frames[3], source) for point in (*changed, *unchanged)]
    assert min(changes[: len(changed)], default=255) > CHANGED > max(changes[len(changed) :]), (
        changes
    )
    assert visitor.trouble == []


def test_the_card_offers_a_world_and_shows_what_stays_before_it_is_made(visit, server, clip):
    path, source = clip
    visitor = visit(has_torch=True)
    visitor.choose("video", path)
    visitor.frame(0)
    open_way(visitor, server, "paper")
    visitor.click("Whole frame", ".plan")
    visitor.page.get_by_text("as a world around the subject").first.wait_for(timeout=LONG)
    visitor.page.locator(".warnings", has_text="rough outlines").wait_for(timeout=LONG)
    visitor.until_painted(SKY)
    visitor.until_painted(BALL, 0)  # the scene parser takes it for a figure
    assert visitor.painted(SKY, GROUND) == [255, 255]
    visitor.page.get_by_text("the bright part will change").wait_for()
    assert visitor.jobs() == []
    visitor.generate()
    visitor.drawn()
    frame = downloaded(visitor)[3]
    assert min(change_at(point, frame, source) for point in (SKY, GROUND)) > CHANGED
    assert all(job["form"]["whole_frame"] for job in visitor.jobs())
    assert visitor.trouble == []


@pytest.mark.parametrize(
    ("language", "words"),
    [("en", ["world", "background", "whole frame"]), ("ko", ["세계", "배경", "화면 전체"])],
)
def test_the_picker_finds_the_whole_frame_and_another_video_keeps_it(
    visit, clip, media, language, words
):
    visitor = visit(f"?lang={language}", has_torch=True)
    page, tile = visitor.page, visitor.page.locator(".picker .tile:has(.icon)")
    visitor.choose("video", clip[0])
    page.locator(".card").click()
    assert tile.count() == 0
    for word in words:
        page.locator(".picker input").fill(word)
        assert tile.is_visible()
    tile.click()
    page.keyboard.press("Escape")  # it still asks what should appear
    visitor.choose("video", media[0])
    visitor.until(f"{DRAFT}.video.label !== 'ball.mp4'")
    assert page.locator(".plan .whole-frame").get_attribute("aria-pressed") == "true"
    assert visitor.trouble == []


def test_the_later_choice_about_an_object_wins(visit, clip):
    visitor, chosen = (
        visit(**SCREENS["desktop"]),
        f"[Boolean({DRAFT}.object), {DRAFT}.repairs.map(one => one.field)]",
    )
    visitor.choose("video", clip[0])
    visitor.frame(0)
    visitor.take("rain")
    no_hint_resizes_the_picture(visitor)
    for nudge, fate, wanted in (
        (0, "stays as it is", [False, ["keep"]]),
        (0.01, "changes alone", [True, []]),
        (-0.01, "stays as it is", [False, ["keep"]]),
    ):
        click(visitor, (BALL[0] + nudge, BALL[1]), fate)
        visitor.until(f"JSON.stringify({chosen}) === JSON.stringify({json.dumps(wanted)})")
    an_outline_that_is_no_longer_needed_is_cancelled(visitor)


def an_outline_that_is_no_longer_needed_is_cancelled(visitor):
    held = []
    visitor.page.route("**/outlines?*", lambda route: held.append(route.request))
    visitor.choose_where()
    while not held:
        visitor.page.wait_for_timeout(50)
    with visitor.page.expect_event("requestfailed", lambda one: one == held[-1]):
        visitor.click("Done")
    visitor.page.unroute_all(behavior="ignoreErrors")


def no_hint_resizes_the_picture(visitor):
    sizes = set()
    outlined(visitor)
    for tool in ("Eraser", "Box", "Pointer"):
        visitor.click(tool)
        sizes.add(visitor.page.locator(".stage").bounding_box()["height"])
    visitor.tap(*BALL)
    visitor.page.get_by_role("button", name="stays as it is").wait_for()
    assert sizes == {visitor.page.locator(".stage").bounding_box()["height"]}
    visitor.click("Cancel")


def test_a_generated_surface_is_repaired_and_then_shortened_without_sampling(visit, server, clip):
    path, source = clip
    visitor = visit(has_torch=True)
    page = visitor.page
    visitor.choose("video", path)
    visitor.frame(0)
    open_way(visitor, server, "paper")
    visitor.go_to(1)
    click(visitor, BALL, "stays as it is")
    visitor.generate()
    for _ in range(3):
        page.get_by_label("End of the bar").press("ArrowLeft")
    frames = downloaded(visitor)
    assert change_at(GROUND, frames[2], source) > CHANGED > change_at(GROUND, frames[5], source)
    assert change_at(BALL, frames[2], source) < CHANGED
    assert [bool(job["losses"]) for job in visitor.jobs()] == [False, True]

    visitor.click("Marked in frame 1")
    visitor.click("Clear")
    visitor.until(f"!{DRAFT}.repairs.length")
    visitor.click("Undo", within=".top")
    visitor.until(f"{DRAFT}.repairs.length === 1")
    assert visitor.trouble == []


@pytest.mark.parametrize("screen", [extra("desktop"), "phone"])
def test_a_repair_shows_at_once_and_changes_only_what_it_protects(visit, server, clip, screen):
    path, source = clip
    visitor, held, followed = visit(has_torch=True, **SCREENS[screen]), [], []
    page = visitor.page
    visitor.choose("video", path)
    visitor.frame(0)
    open_way(visitor, server, "paper")
    part(visitor)
    visitor.generate()
    take = downloaded(visitor)[3]
    visitor.go_to(3)
    page.on("request", lambda one: "/followings" in one.url and followed.append(one))
    page.route("**/api/v1/price", lambda route: held.append(route))  # the repair waits for it
    click(visitor, BALL, "stays as it is")
    page.locator(".stage .spared").wait_for()
    red, green, _, alpha = page.evaluate(SPARED, BALL)
    assert (red > 3 * green, alpha, page.evaluate(SPARED, GROUND)[3]) == (True, 255, 0)
    page.wait_for_timeout(300)
    assert followed == [], "the job follows it"
    visitor.paint((0.7, GROUND[1]), (0.8, GROUND[1]), tool="Eraser").click("Done")
    visitor.until(f"({SPARED})({list(GROUND)})[3] === 255")
    while not held:
        page.wait_for_timeout(50)
    for route in held:
        route.continue_()
    page.unroute_all()
    page.get_by_text("What plays is what you download").wait_for(timeout=LONG)
    assert not page.locator(".stage .spared").is_visible()
    repaired = downloaded(visitor)[3]
    assert change_at(GROUND, take, source) > CHANGED > change_at(GROUND, repaired, source)
    assert max(change_at(point, repaired, take) for point in (BALL, NEAR, SKY)) < CHANGED / 2
    assert visitor.trouble == []


def test_the_paused_picture_says_what_to_do_and_a_click_always_asks(visit, clip):
    visitor = visit()
    page = visitor.page
    page.route("**/mattes", lambda route: route.fulfill(json="fine"))
    visitor.choose("video", clip[0])
    visitor.frame(0)
    visitor.take("sea")
    page.locator(".stage-place").get_by_text("Click a thing to keep or change it").wait_for()
    page.get_by_text("Rough preview").wait_for()
    outlined(visitor)
    assert not page.locator(".stage-tip").is_visible()
    visitor.tap(*GROUND)
    page.get_by_role("button", name="stays as it is").wait_for()
    visitor.click("Cancel")
    assert page.evaluate(f"[{DRAFT}.layers, {DRAFT}.repairs]") == [[], []]

    def failing(words, head=b""):
        problem = b'{"detail": "%s"}\n' % words
        body = head + len(problem).to_bytes(4) + problem if head else b"0.5\n" + problem
        return lambda route: route.fulfill(body=body)

    page.route("**/plays?*problems=true", failing(b"frame 4 is damaged", b"\xff" * 4))
    page.route("**/readings?problems=true", failing(b"the file ends early"))
    page.reload()
    page.get_by_text("Frame 4 is damaged").wait_for()
    page.get_by_text("The file ends early").wait_for()


def test_fine_mattes_are_offered_and_a_click_keeps_from_every_bar(visit, clip):
    path, source = clip
    visitor = visit()
    visitor.choose("video", path)
    visitor.frame(0)
    visitor.pick("gold", "materials")
    visitor.click("Pause")
    visitor.click("Get finer edges…")
    visitor.click("Not now")
    visitor.paint((0.02, 0.4), (0.98, 0.98), tool="Box").click("Done")
    visitor.go_to(1)
    visitor.click("Effect")
    visitor.take("rain")
    visitor.go_to(3)
    click(visitor, BALL, "stays as it is")
    frame = downloaded(visitor)[3]
    form = visitor.page.evaluate("fetch('/api/v1/jobs').then(jobs => jobs.json())")[0]["form"]
    assert form["keep"] == form["also"][0]["keep"] != []
    red, green, _ = frame[round(BALL[1] * source.shape[0]), round(BALL[0] * source.shape[1])]
    assert green < red / 2  # no gold, though it takes the light of the rain
    assert visitor.trouble == []


def test_the_box_of_a_fire_is_its_region_and_follows_what_is_kept(visit, clip):
    visitor = visit(has_torch=True, **SCREENS["desktop"])
    page = visitor.page
    visitor.choose("video", clip[0])
    visitor.frame(0)
    visitor.take("fire")
    visitor.drawn()
    assert all(map(visitor.in_sight, (".stage", ".download", ".lanes", ".effect-settings")))
    visitor.settled()
    stage, foot = (page.locator(each).bounding_box() for each in (".stage", ".spot-foot"))
    visitor.drag(
        ".spot",
        stage["x"] + BALL[0] * stage["width"] - foot["x"],
        stage["y"] + 0.83 * stage["height"] - foot["y"],
    )
    for _ in range(6):
        page.locator(".spot").press("-")
    outlined(visitor)
    assert visitor.painted(BALL, NEAR, GROUND, SKY) == [255, 0, 0, 0]
    held = []
    page.route("**/followings", lambda route: held.append(route))
    click(visitor, BALL, "stays as it is")
    visitor.settled()
    with page.expect_request("**/marks?*"):
        held[0].continue_()
    page.get_by_text("What you kept hides the effect").wait_for()


def test_long_first_waits_are_explained_and_space_pauses_after_a_click(visit, clip):
    visitor = visit()
    page = visitor.page
    visitor.choose("video", clip[0])
    visitor.frame(0)
    for unanswered in ("**/plays?*", "**/picks"):
        page.route(unanswered, lambda _: None)
    visitor.pick("rain")
    visitor.until(PLAYS)
    page.get_by_text("The first preview can take").wait_for()
    page.keyboard.press("Space")
    visitor.until(f"!({PLAYS})")
    visitor.tap(*BALL)
    page.get_by_text("The first time can take").wait_for()
    page.unroute_all(behavior="ignoreErrors")


def test_changes_alone_replaces_the_object_of_another_frame(visit, clip):
    visitor = visit()
    visitor.choose("video", clip[0])
    visitor.frame(0)
    visitor.take("rain")
    for frame in (0, 4):
        visitor.go_to(frame)
        click(visitor, BALL, "changes alone")
        visitor.until(f"{DRAFT}.object.endsWith('@{frame}')")
    assert ";" not in visitor.page.evaluate(DRAFT)["object"]


def test_clear_spares_the_repairs_of_other_frames(visit, media):
    visitor = visit().bring(media)
    for frame in (2, 5):
        visitor.go_to(frame)
        visitor.paint(GROUND, NEAR, tool="Eraser")
    clear = visitor.page.get_by_role("button", name="Clear")
    clear.dblclick()
    assert [one["frame"] for one in visitor.page.evaluate(DRAFT)["repairs"]] == [2]
    assert clear.is_disabled()


def test_the_first_brush_stroke_follows_a_pan_and_is_repaired_where_it_has_gone(visit, tmp_path):
    ground, visitor = make.texture(120, 240), visit()
    frames = [ground[:, 8 * n : 8 * n + 160].copy() for n in range(8)]
    visitor.choose("video", make.write_video(tmp_path / "pan.mp4", frames, fps=8))
    visitor.frame(0)
    visitor.take("rain")
    visitor.go_to(0)
    visitor.paint((0.7, 0.5), (0.8, 0.5))
    visitor.go_to(7)
    visitor.until_painted((0.4, 0.5))
    assert visitor.painted((0.75, 0.5)) == [0]
    visitor.paint((0.8, 0.2), (0.9, 0.2))
    draft = visitor.page.evaluate(DRAFT)
    assert (len(draft["layers"]), [one["field"] for one in draft["repairs"]]) == (1, ["add"])
    assert visitor.trouble == []


def test_an_object_shows_its_effect_after_the_server_was_restarted(visit, server, clip):
    visitor, held = visit(), []
    page = visitor.page
    visitor.choose("video", clip[0])
    visitor.frame(0)
    visitor.pick("gold", "materials")
    visitor.click("Pause")
    visitor.go_to(0)
    page.route("**/followings", lambda route: route.continue_() if held else held.append(route))
    click(visitor, BALL, "changes alone")
    while not held:
        page.wait_for_timeout(50)
    held[0].abort()
    visitor.go_to(4)
    shown = SPARED.replace(".stage .spared", ".stage .edited")
    is_gold = f"({shown})({list(BALL)})[1] > 60"  # the ball has 30
    page.locator(".unfollowed").first.wait_for(state="detached", timeout=LONG)
    visitor.drawn()
    visitor.until(is_gold)
    assert server.stop() == 0
    server.start()
    with page.expect_response("**/plays?*"):
        page.get_by_role("slider", name="Amount", exact=True).fill("0.95")
    visitor.drawn()
    visitor.until(is_gold)
