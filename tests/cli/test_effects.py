"""``soundini effects``, and edits by the name of an effect."""

import json

import pytest

from soundini.editing.request.record import Record
from soundini.effects.registry import all_effects

from .conftest import assert_refused


def test_every_effect_is_listed_with_its_words_and_settings(run):
    code, text, _ = run("effects")
    assert code == 0
    for effect in all_effects().values():
        listed = text.partition(f"{effect.name:<14}{effect.description}")[2].partition("\n\n")[0]
        assert all(word in listed for word in (*effect.words, *effect.settings.model_fields))
    entries = [json.loads(line) for line in run("effects", "--json")[1].splitlines()]
    assert [entry["name"] for entry in entries] == list(all_effects())


def test_an_effect_needs_no_sound_and_is_made_again_from_its_recipe(run, video, out, tmp_path):
    colour = ("--set", "effect.settings.color=blue")
    assert run("edit", video, "--effect", "flames", "--whole-frame", *colour, "-o", out)[0] == 0
    recipe = out.with_suffix(".recipe.json")
    assert Record.read(recipe).request.recipe.effect.settings == {"color": "blue"}
    again = tmp_path / "again.mp4"
    assert run("edit", "--recipe", recipe, "-o", again)[0] == 0
    assert again.read_bytes() == out.read_bytes()


@pytest.mark.long
def test_an_unknown_effect_or_setting_is_refused(run, video, out):
    assert_refused(run("edit", video, "--effect", "fier", "-o", out), "fier", "fire")
    unknown = ("--set", "effect.settings.colour=blue")
    assert_refused(run("edit", video, "--effect", "fire", *unknown, "-o", out), "colour", "color")
    assert_refused(run("edit", video, "-o", out), "--sound", "--effect")
