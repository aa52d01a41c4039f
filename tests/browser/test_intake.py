"""Files come in any order, together or one at a time, and the page says what became of each."""

from itertools import permutations, product

import numpy as np
import pytest

import media_factory as make
from soundini.media.synthetic.sounds import shower
from thinning import extra
from web_visitor import DRAFT, LONG, SCREENS, STROKE, Visitor

ORDERS = [*permutations(("clip", "sound", "export"))]
ONE_AT_A_TIME, TOGETHER = ([sign.join(order) for order in ORDERS] for sign in " +")
USUAL_ORDERS = ("export sound clip", False), ("clip sound export", True)
TOLD = ".notice:not([hidden]), .toast"
EDIT = f"""(({{ video, sound, heardAs, strength, layers, others, waiting }}) =>
    [video?.label, sound?.label, heardAs, strength, layers?.length, others?.length, waiting])({DRAFT})"""


def told(visitor, words):
    visitor.page.locator(TOLD).get_by_text(words).wait_for()


def exported(visitor, path):
    visitor.page.get_by_role("slider", name="Amount", exact=True).fill("0.5")
    with visitor.page.expect_download(timeout=LONG) as download:
        visitor.save("film")
    download.value.save_as(path)
    return path


@pytest.fixture(scope="module")
def files(browser, server, media, tmp_path_factory):
    """A clip, a sound and the export of their edit, and the clip and the sound of another."""
    folder = tmp_path_factory.mktemp("intake")
    author = Visitor(browser, server.address).open().bring(media)
    author.pick("rain")
    author.paint(*STROKE).click("Done")
    export = exported(author, folder / "export.mp4")
    author.context.close()
    assert author.uncaught == []
    other = make.write_video(folder / "other.mp4", 8, size=(90, 120))
    rain = make.write_sound(folder / "rain.wav", shower(1.0).samples, 44_100)
    return {"clip": media[0], "sound": media[1], "export": export, "other": (other, rain)}


@pytest.mark.parametrize(
    ("drops", "is_open"),
    [
        case if case in USUAL_ORDERS else extra(*case)
        for case in product([*ONE_AT_A_TIME, *TOGETHER], [False, True])
    ],
)
def test_an_edit_comes_back_in_every_order(visit, files, drops, is_open):
    visitor = visit()
    if is_open:
        visitor.bring(files["other"])
    for names in drops.split():
        some = [files[name] for name in names.split("+")]
        visitor.drop(*some)
        for path in some:
            told(visitor, path.name)
    wanted = [files["clip"].name, "fire.wav", "rain", 0.5, 1, 0, None]
    assert visitor.page.evaluate(EDIT) == wanted
    assert "add " not in visitor.page.locator(".notice").text_content().lower()
    visitor.drawn()
    assert visitor.trouble == []


def test_chosen_files_and_those_that_are_here_already_change_nothing_more(visit, files, media):
    visitor = visit().bring(files["other"])
    visitor.choose("video", [files["export"], *media])
    told(visitor, "The draft before is kept")
    visitor.page.locator(".drafts").get_by_text("rain.wav · other.mp4").wait_for()
    before = visitor.page.evaluate(DRAFT)
    visitor.drop(*media)
    told(visitor, "fire.wav is here already")
    assert visitor.page.evaluate(DRAFT) == before
    visitor.drop(files["export"])
    visitor.click("Edit this video itself")
    visitor.page.locator(".pill[data-kind=video]").get_by_text("export.mp4").wait_for()


@pytest.mark.parametrize(
    ("screen", "has_torch"),
    [("phone", False), extra("phone", True), extra("desktop", False), extra("desktop", True)],
)
def test_a_sound_comes_first_and_the_page_asks_for_a_video(visit, media, axe, screen, has_torch):
    visitor = visit(has_torch=has_torch, **SCREENS[screen])
    visitor.choose("sound", media[1])
    told(visitor, "fire.wav is the sound. Now add a video")
    header, notice = (visitor.page.locator(x).bounding_box() for x in (".top", ".notice"))
    assert notice["y"] >= header["y"] + header["height"]
    assert visitor.faults(axe) == []
    visitor.page.keyboard.press("Space")
    visitor.page.reload()
    told(visitor, "Now add a video")
    visitor.choose("video", media[0])
    visitor.heard()
    assert not visitor.page.locator(".notice").is_visible()


def test_an_export_needs_only_its_clip_if_its_sound_was_synthetic(visit, media, tmp_path):
    author, other = visit(), visit()
    author.choose("video", media[0])
    author.frame(0)
    author.take("fire")
    other.drop(exported(author, tmp_path / "export.mp4"), media[0])
    told(other, "its settings are back")
    assert other.page.evaluate(EDIT) == author.page.evaluate(EDIT)


def test_a_pale_picture_is_asked_about_and_a_mask_waits_for_its_clip(visit, media, tmp_path):
    snow = make.write_image(tmp_path / "snow.png", np.full((120, 160, 3), 240, np.uint8))
    mask = make.write_image(tmp_path / "mask.png", make.disc_mask((120, 160)))
    visitor = visit()
    visitor.drop_mask(mask)
    told(visitor, "mask.png is the mask. Now add a video")
    visitor.drop(media[0])
    visitor.until_painted((0.5, 0.5))
    visitor.drop(snow, onto=".pill[data-kind=video]")
    told(visitor, "Is snow.png a photo")
    assert visitor.page.evaluate(DRAFT)["video"]["label"] == media[0].name
    visitor.click("Edit it as a photo")
    told(visitor, "snow.png is the photo")
    visitor.take("rain")
    with visitor.page.expect_download(timeout=LONG) as download:
        visitor.save("picture")
    assert download.value.suggested_filename.endswith("synthetic.png")


def test_wrong_files_are_named_and_the_right_ones_still_bring_the_edit_back(visit, files):
    visitor = visit()
    for path in (files["export"], *files["other"]):
        visitor.drop(path)
        told(visitor, path.name)
    told(visitor, "needs the sound that it was made with, which is another file")
    visitor.drop(files["clip"])
    visitor.drop(files["sound"])
    visitor.until(f"{DRAFT}.waiting === null && {DRAFT}.sound.label === 'fire.wav'")
    assert visitor.page.evaluate(EDIT) == [files["clip"].name, "fire.wav", "rain", 0.5, 1, 0, None]


def test_a_second_sound_is_said_to_get_a_bar(visit, files, media):
    visitor = visit().bring(media)
    visitor.drop(files["other"][1], onto=".pill[data-kind=video]")
    told(visitor, "rain.wav got a bar of its own")


def test_the_silence_before_a_sound_is_skipped_on_the_timeline(visit, media, tmp_path):
    samples = np.hstack([np.zeros((1, 88_200), np.float32), shower(2.0).samples[:1]])
    visitor = visit().bring((media[0], make.write_sound(tmp_path / "late.wav", samples, 44_100)))
    visitor.until(f"{DRAFT}.offset < -1.5")
    exported(visitor, tmp_path / "export.mp4")
    (job,) = visitor.jobs()
    assert [x for x in job["form"]["settings"] if "offset" in x] == [
        f"sound.offset={visitor.page.evaluate(DRAFT)['offset']}"
    ]
