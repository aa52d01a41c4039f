"""The page as people use it: the real command, the real models, a real browser."""

import hashlib
import json

import numpy as np
import pytest

import media_factory as make
import paper_factory
from soundini.config.presets import load_preset
from soundini.editing.request.edit import EditRequest, MaskRequest
from soundini.editing.request.record import Record
from soundini.media.video import Video
from web_visitor import BEYOND, DRAFT, LONG, SCREENS, STROKE, TINY

TYPED = "sound.gain=0.9"
MUTED = "() => [...document.querySelectorAll('.screen video')].map(v => v.muted)"
CUT = "() => document.querySelector('.screen').style.getPropertyValue('--cut')"


def made(media, output, mask):
    """The recipe that the command line leaves of an edit."""
    request = EditRequest(
        video=media[0],
        sound=str(media[1]),
        output=output,
        mask=mask,
        recipe=load_preset("fast").model_copy(update={"seed": 5, "method": "drawn"}),
        end="0.5s",
    )
    hashes = {str(path): hashlib.sha256(path.read_bytes()).hexdigest() for path in request.inputs}
    return Record(request=request, inputs=hashes).write()


def frames(path):
    with Video(path) as reader:
        return np.stack([frame.rgb for frame in reader.frames(0)]).astype(int)


def see_the_edit(visitor, media, axe):
    """It is drawn at once, and where a mask is painted, there alone."""
    visitor.bring(media)
    assert visitor.page.get_by_text(media[0].name).first.is_visible()
    visitor.drawn()
    assert visitor.in_sight(".stage")
    visitor.paint(*STROKE)
    assert visitor.faults(axe) == []
    visitor.click("Done")
    visitor.drawn()


def open_a_part(visitor):
    """The project was stored with half a second, and the sound is corrected."""
    visitor.trim(end=0.5)
    visitor.page.locator(".menu summary").click()
    visitor.page.locator(".price").get_by_text("0.5 s · about").first.wait_for()
    visitor.page.keyboard.press("Escape")
    visitor.pick("rain")
    visitor.page.locator(".card").get_by_text("rain").wait_for()


def interrupt(visitor):
    """On the way the page is loaded anew, and the edit is cancelled."""
    visitor.save("film")
    visitor.steps_done()
    visitor.page.reload()  # in mid-run
    visitor.steps_done()
    assert TYPED in visitor.more("textarea").input_value()
    visitor.until_painted((0.5, 0.55))
    assert visitor.painted((0.1, 0.1)) == [0]
    visitor.page.locator(".card").get_by_text("rain").wait_for()
    visitor.click("Cancel", within=".making")
    visitor.state("cancelled")


def compare(visitor):
    """Source and edit, by the wipe, by a button, and by their sounds."""
    visitor.players()
    assert visitor.in_sight(".screen")
    assert visitor.page.evaluate(CUT) == "0%"  # all of it is the edit
    visitor.page.locator(".screen .wipe").fill("50")
    assert visitor.page.evaluate(CUT) == "50%"
    for cut in ("100%", "50%"):
        visitor.click("Show the source")
        assert visitor.page.evaluate(CUT) == cut
    visitor.page.get_by_label("Sound", exact=True).select_option("source")
    assert visitor.page.evaluate(MUTED) == [False, True]


def keep(visitor, media, folder):
    """The edit and its recipe, downloaded: the painted place has changed, the rest has not."""
    name = visitor.download("Download", folder / "out.mp4")
    assert name == "img-src-x-onerror-alert-1-fire-rain.mp4"
    recipe = folder / "out.recipe.json"
    assert visitor.download("Recipe", recipe) == name.replace(".mp4", ".recipe.json")
    assert json.loads(recipe.read_text())["output"]["frames"] == 6
    source, edited = frames(media[0]), frames(folder / "out.mp4")
    assert edited.shape == (6, 120, 160, 3)
    change = np.abs(edited - source[:6]).mean(-1)
    assert change[:, 50:70, 60:100].mean() > 1.5 * change[:, :, :15].mean()
    assert change[:, :, :15].mean() < 5
    return recipe


def restore(other, recipe, media, setting):
    """The recipe in another browser asks for the same edit."""
    other.choose("recipe", recipe)
    other.page.get_by_text(f"Now add {media[0].name}.").wait_for()
    other.bring(media)
    other.page.locator(".card").get_by_text("rain").wait_for()
    other.until("document.querySelector('.notice').hidden")
    other.until_painted((0.5, 0.55))
    assert other.painted((0.1, 0.1)) == [0]
    assert setting in other.more("textarea").input_value()
    other.page.get_by_text("trimmed to the part from 0.0 to 0.5 s").wait_for()
    assert other.trouble == []


def test_the_story(visit, server, media, axe, tmp_path):
    """From an empty page to the edit on disk, and from its recipe to the same again in another browser."""
    visitor = visit(**SCREENS["desktop"])
    see_the_edit(visitor, media, axe)
    open_a_part(visitor)
    visitor.set(TYPED)
    with server.holding():
        interrupt(visitor)
    visitor.click("Resume", within=".making")
    visitor.state("done")
    compare(visitor)
    assert visitor.page.evaluate(BEYOND) == []
    recipe = keep(visitor, media, tmp_path)
    assert visitor.trouble == []
    restore(visit(), recipe, media, TYPED)


def test_a_recipe_of_the_command_line_comes_back(visit, media, tmp_path):
    image = make.write_image(tmp_path / "mask.png", make.disc_mask((120, 160)))
    recipe = made(media, tmp_path / "out.mp4", MaskRequest(polygon="40,30,120,30,80,100"))
    elsewhere = made(media, tmp_path / "other.mp4", MaskRequest(paths=(str(image),)))
    visitor = visit().bring(media)
    visitor.choose("recipe", recipe)
    visitor.until(f"{DRAFT}.end === 0.5 && {DRAFT}.seed === 5")
    assert visitor.page.get_by_label("Sound of the result").input_value() == "auto"
    assert "method=drawn" in visitor.more("textarea").input_value().split()
    visitor.until_painted((0.5, 0.34))
    assert visitor.painted((0.5, 0.34), (0.12, 0.75)) == [255, 0]
    visitor.choose("recipe", elsewhere)
    visitor.page.get_by_text("paint it again").wait_for()
    assert visitor.painted((0.5, 0.34)) == [0]
    visitor.click("Use the whole clip")
    visitor.until(f"{DRAFT}.end === null")
    assert visitor.trouble == []


def test_a_saved_edit_brings_its_recipe_and_mask_to_another_browser(visit, media, tmp_path):
    visitor = visit().bring(media).set("sound.gain=0.9").paint(*STROKE)
    visitor.save("film")
    visitor.players()
    film = tmp_path / "fire.mp4"
    visitor.download("Download", film)
    assert visitor.trouble == []

    other = visit()
    other.drop(film)
    other.page.get_by_text("is an edit: its settings are back").wait_for()
    other.page.get_by_text("Now add the video that it was made from").wait_for()
    other.page.reload()  # what is waited for is kept
    other.bring(media)
    other.until_painted((0.5, 0.55))
    assert other.painted((0.1, 0.1)) == [0]
    assert "sound.gain=0.9" in other.more("textarea").input_value()
    other.drop(film)
    other.click("Edit this video itself")
    other.page.locator(".pill[data-kind=video]").get_by_text("fire.mp4").wait_for()
    other.frame(0)
    assert other.painted((0.5, 0.55)) == [0]
    assert other.trouble == []


def test_few_clicks_make_a_layer_and_another_tab_shows_it(visit, media, tmp_path):
    clip = make.write_video(tmp_path / "sea.mp4", 6, size=(120, 160), fps=6)
    visitor = visit().bring((clip, media[1]))
    first, visitor.page = visitor.page, visitor.tab()
    visitor.open().frame(0)
    with visitor.page.expect_download(timeout=LONG) as download:
        visitor.save("webm")
    assert (download.value.suggested_filename, visitor.clicks) == ("sea-fire.webm", 4)
    download.value.save_as(tmp_path / "layer.webm")
    assert len(Video(tmp_path / "layer.webm")) == 6
    first.locator(".job[data-state=done]").wait_for()
    assert visitor.trouble == []


def test_the_server_is_started_again_with_an_unfinished_edit(visit, server, media):
    """It comes last, since a new server has to load its models again."""
    visitor = visit(**SCREENS["phone"]).bring(media).paint(*STROKE)
    with server.holding():
        visitor.save("film")
        visitor.steps_done()
        visitor.page.goto("about:blank")
        assert server.stop() == 0
    server.start()
    visitor.open()
    visitor.state("interrupted")
    visitor.until_painted((0.5, 0.55))
    visitor.page.get_by_text("Nothing is lost").first.wait_for()
    assert visitor.page.evaluate(BEYOND) == []
    with visitor.page.expect_download(timeout=LONG) as download:
        visitor.click("Resume", within=".making")
    assert len(frames(download.value.path())) == 12


@pytest.mark.exhaustive
def test_after_a_restart_a_take_is_still_repaired_and_the_next_one_is_offered(visit, server, media):
    visitor = visit(has_torch=True)
    if visitor.page.evaluate("fetch('/api/v1/clip').then(x => x.json())")["state"] != "ready":
        paper_factory.import_tiny_clip(server.folder)
    visitor.bring(media).set(*TINY).generate()
    with server.holding():
        visitor.page.locator(".generate").click()
        visitor.steps_done()
        assert server.stop() == 0
    server.start()
    visitor.page.locator(".making").get_by_role("button", name="Resume").wait_for()
    visitor.page.get_by_text("What plays is what you download").wait_for()
    assert visitor.page.locator(".making").get_by_role("button", name="Resume").is_visible()
    visitor.page.get_by_role("slider", name="Amount", exact=True).fill("0.5")
    visitor.page.locator(".job[data-state=done]").nth(1).wait_for(timeout=LONG)
    assert not visitor.jobs()[0]["losses"], "it was only composited"
