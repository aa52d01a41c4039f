"""The effects in a user's table are checked as those of options are."""

import pytest

from soundini.config.sound import SoundConfig
from soundini.errors import ConfigError
from soundini.hearing.ear import embedded_ear
from soundini.media.synthetic import sounds
from soundini.soundtrack.hearing import check_table, hear


def heard(effect):
    config = SoundConfig(table=f"class,effect\nDog,{effect}\n")
    return hear(sounds.crackle(1.0), embedded_ear(), config)


@pytest.mark.parametrize(
    ("word", "effect"), [("Fireworks", "fireworks"), ("Snow wind", "snow_wind")]
)
def test_an_effect_may_be_spelt_as_in_an_option(word, effect):
    assert heard(word).table["Dog"].effect == effect


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("class,effect\nDog,firewroks\n", "firewroks.*fireworks"),
        ("class,effects\nDog,fire\n", "no column effect;"),
    ],
)
def test_a_typing_error_is_refused_unless_a_stored_recipe_has_it(text, words):
    with pytest.raises(ConfigError, match=words):
        check_table(text)
    assert (
        hear(sounds.crackle(1.0), embedded_ear(), SoundConfig(table=text)).main_class.effect
        == "fire"
    )
