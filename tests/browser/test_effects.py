"""The page follows the declarations of the effects."""

import json

from web_visitor import DRAFT

PICTURE_ARRIVES = """() => addEventListener("mousedown", ({ target }) => {
    const picture = target.closest(".tile")?.querySelector("img");
    picture?.replaceWith(picture.cloneNode()); })"""
"""The picture of a tile arrives while the tile is pressed."""


def test_an_effect_of_another_package_is_chosen_and_set(visit, media, axe, tmp_path):
    visitor = visit(viewport={"width": 1440, "height": 1000}).bring(media)
    page = visitor.page
    visitor.pick("pollen")
    page.locator(".card").get_by_text("pollen cloud").wait_for()
    page.get_by_text("Settings of pollen cloud").wait_for()
    page.get_by_label("Color", exact=True).fill("#0000ff")
    page.get_by_label("Density").fill("2.5")
    page.get_by_label("Is on").uncheck()
    page.get_by_label("Side", exact=True).select_option("right")
    visitor.drawn()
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
    other.pick("rain")
    other.until(f"{DRAFT}.heardAs === 'rain'")
    assert other.page.evaluate(f"{DRAFT}.effectSettings") == {}
    assert other.trouble == []


def test_a_draft_from_before_effects_had_settings_opens(visit, media):
    visitor = visit().bring(media)
    draft = visitor.page.evaluate(DRAFT)
    del draft["effectSettings"], draft["format"]
    own = ("sound", "layers", "track", "strength", "heardAs", "loop", "offset", "points")
    draft["settings"] = "effect.look=1"
    draft |= {"method": "soundini", "others": [{name: draft[name] for name in own}]}
    thing = {"tool": "thing", "name": None, "point": [0.5, 0.5], "frame": 0}
    draft["others"].append({"sound": None, "layers": [{"frame": 0, "items": [thing]}]})
    visitor.leave(draft)
    shelve = "fields => localStorage.setItem('soundini-shelf', JSON.stringify([{time: 1, fields}]))"
    visitor.page.evaluate(shelve, draft)
    visitor.open().drawn()
    visitor.page.get_by_text("no longer has effect.look").wait_for()
    stored = "key => JSON.parse(localStorage.getItem(key))"
    assert visitor.page.evaluate(stored, "soundini-draft-before-format-5") == draft
    assert visitor.page.evaluate(stored, "soundini-shelf-before-format-5")[0]["fields"] == draft
    assert visitor.page.evaluate(stored, "soundini-shelf")[0]["fields"]["settings"] == ""
    assert visitor.more("textarea").input_value() == ""
    visitor.go_to(1)
    assert visitor.page.evaluate(f"{DRAFT}.others[1].object") == "0.5000,0.5000@0"
