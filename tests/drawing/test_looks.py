"""Stored edits keep the look that they had."""

import json

import numpy as np
import pytest

import media_factory as make
from cue_factory import cues_of, frame_of
from soundini.config.presets import load_preset
from soundini.drawing.draw import Drawing
from soundini.drawing.settings import effect_settings
from soundini.request.record import read_request

RECIPE = load_preset("fast").replace(method="drawn")


def test_only_stored_recipes_without_a_look_get_the_first(tmp_path):
    def look(content):
        path = tmp_path / "a.recipe.json"
        path.write_text(json.dumps(content))
        return read_request(path)["recipe"].effect.look

    whole = RECIPE.model_dump(mode="json")
    assert look(whole) == look({"effect": {"name": "fire"}}) == 5
    del whole["effect"]["look"]
    assert look(whole) == 1


@pytest.mark.long
@pytest.mark.parametrize("name", ["fire", "explosion", "thunderstorm", "sea", "river"])
def test_the_recipe_chooses_the_look(name):
    picture = make.texture(72, 128, 1)
    size = picture.shape[:2]
    cues = cues_of([name], [[1.0]], pictures=[picture])

    def drawn(look):
        settings = effect_settings(cues.effects.values(), {})
        drawing = Drawing(RECIPE.replace(effect__look=look), settings, size, size)
        (frame,) = drawing.run(iter([frame_of(picture)]), cues)
        return frame.edited.astype(int)

    assert np.abs(drawn(1) - drawn(2)).max() > 20
