"""Settings of effects, as people write them."""

import numpy as np
import pytest

from soundini.config.section import settings_from
from soundini.effects.fire import FireSettings
from soundini.errors import ConfigError
from soundini.kit import recolor


@pytest.mark.parametrize("text", ["#87ceeb", "#87CEEB", "SkyBlue", "sky blue", "rgb(135,206,235)"])
def test_a_colour_is_stored_as_hex(text):
    settings = settings_from({"color": text, "size": "1.5"}, FireSettings)
    assert (settings.color, settings.size) == ("#87ceeb", 1.5)


@pytest.mark.parametrize("text", ["", "bleu", "#12345", "#11223344", "rgb(300,0,0)", 3, None])
def test_anything_else_is_no_colour(text):
    with pytest.raises(ConfigError, match="color"):
        settings_from({"color": text}, FireSettings)


def test_a_palette_follows_the_chosen_colour_and_keeps_its_white():
    palette = np.array([(1, 0.5, 0), (1, 1, 1)])
    assert recolor(palette, "#ff8000", "#ff8001") == pytest.approx(palette, abs=0.01)
    blue = np.array([(0, 0, 1), (1, 1, 1)])
    assert recolor(palette, "#ff8000", "#0000ff") == pytest.approx(blue, abs=0.01)
