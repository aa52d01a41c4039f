"""The page follows the declarations of the effects."""

import json

import pytest

from web_server import Server

PLUGIN = """
from typing import Literal

from soundini.config.section import Section
from soundini.kit.effect import effect
from soundini.kit.settings import Color, Factor, rgb


class Settings(Section):
    color: Color = "#ffff00"
    density: Factor = 1.0
    is_on: bool = True
    side: Literal["left", "right"] = "left"


@effect("pollen", labels={"en": "pollen cloud", "ko": "꽃가루"}, color="#eeee22", settings=Settings)
def pollen(scene, canvas):
    canvas.grade(gain=rgb(scene.settings.color))
"""
DRAFT = "JSON.parse(localStorage.getItem('soundini-draft'))"
PICTURE_ARRIVES = """() => addEventListener("mousedown", ({ target }) => {
    const picture = target.closest(".tile").querySelector("img");
    picture.replaceWith(picture.cloneNode()); })"""
"""The picture of a tile arrives while the tile is pressed."""


@pytest.fixture(scope="module")
def server(chromium, tmp_path_factory):
    """A server with a package that adds an effect."""
    folder = tmp_path_factory.mktemp("plugin")
    (folder / "pollen.py").write_text(PLUGIN, "utf-8")
    about = folder / "pollen-1.0.dist-info"
    about.mkdir()
    (about / "METADATA").write_text("Name: pollen\nVersion: 1.0\n")
    (about / "entry_points.txt").write_text("[soundini.effects]\npollen = pollen:pollen\n")
    server = Server(folder)
    yield server
    server.stop()


def test_an_effect_of_another_package_is_chosen_and_set(visit, media, axe, tmp_path):
    visitor = visit(viewport={"width": 1440, "height": 1000}).bring(media)
    page = visitor.page
    visitor.click("pollen cloud", within=".tiles")
    page.get_by_text("Edited as pollen cloud").wait_for()
    page.locator(".tile[data-effect=fire] img[src$='fire.jpg']").wait_for()
    page.get_by_text("Settings of pollen cloud").wait_for()
    page.get_by_label("Color", exact=True).fill("#0000ff")
    page.get_by_label("Density").fill("2.5")
    page.get_by_label("Is on").uncheck()
    page.get_by_label("Side", exact=True).select_option("right")
    visitor.drawn()
    page.screenshot(path=tmp_path / "effect.png")
    assert visitor.faults(axe) == []
    visitor.save("film")
    visitor.players()
    visitor.download("Recipe", tmp_path / "edit.recipe.json")
    recipe = json.loads((tmp_path / "edit.recipe.json").read_text())["request"]["recipe"]
    chosen = {"color": "#0000ff", "density": 2.5, "is_on": False, "side": "right"}
    assert (recipe["method"], recipe["effect"]["settings"]) == ("auto", chosen)
    assert visitor.trouble == []

    other = visit().bring(media).open("?lang=ko")
    other.choose("recipe", tmp_path / "edit.recipe.json")
    other.page.get_by_text("꽃가루 설정").wait_for()
    other.until(f"'side' in {DRAFT}.effectSettings")
    assert other.page.evaluate(f"{DRAFT}.effectSettings") == chosen
    other.page.evaluate(PICTURE_ARRIVES)
    other.click("비", within=".tiles")
    other.until(f"{DRAFT}.heardAs === 'rain'")
    assert other.page.evaluate(f"{DRAFT}.effectSettings") == {}
    assert other.trouble == []


def test_a_draft_from_before_effects_had_settings_opens(visit, media):
    visitor = visit().bring(media)
    draft = visitor.page.evaluate(DRAFT)
    del draft["effectSettings"]
    own = ("sound", "layers", "track", "strength", "heardAs", "loop", "offset", "points")
    draft |= {"method": "soundini", "others": [{name: draft[name] for name in own}]}
    visitor.page.evaluate("old => sessionStorage.setItem('soundini-draft', old)", json.dumps(draft))
    visitor.page.reload()
    visitor.drawn()
    assert visitor.more("select").input_value() == "auto"
    assert visitor.trouble == []
