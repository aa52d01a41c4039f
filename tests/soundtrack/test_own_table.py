"""The effects in a user's table are checked as those of options are."""

import pytest

from soundini.config.sound import SoundConfig
from soundini.errors import ConfigError
from soundini.media.synthetic import sounds
from soundini.sound.hearing.ear import embedded_ear
from soundini.sound.hearing.table import read_table
from soundini.sound.track.hearing import check_table, hear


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
        ("class,phrases\nFrog,a swamp, with green water\n", "beyond the last column"),
        ('class,phrases\nFrog,"moss\nDog,sand\n', "line 2: a double quote is not closed"),
        ("class,phrases\nFrog,moss\nFrog,slime\n", "line 3: an earlier line has 'Frog'"),
    ],
)
def test_a_typing_error_is_refused_unless_a_stored_recipe_has_it(text, words):
    with pytest.raises(ConfigError, match=words):
        check_table(text)
    assert (
        hear(sounds.crackle(1.0), embedded_ear(), SoundConfig(table=text)).main_class.effect
        == "fire"
    )


def test_new_phrases_keep_the_kind_of_picture_and_color_is_understood():
    check_table(text := "class,phrases,color\nFire,blue gas flames,0 0 1\n")
    own, shipped = read_table(text)["Fire"], read_table()["Fire"]
    assert (own.phrases, own.colour) == (("blue gas flames",), (0, 0, 1))
    assert (own.treatment, own.motion, own.parts) == ("fire", shipped.motion, shipped.parts)
