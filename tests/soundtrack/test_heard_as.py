import numpy as np
import pytest

from soundini.config.sound import SoundConfig
from soundini.errors import ConfigError
from soundini.media.synthetic.synthetic import SYNTHETIC
from soundini.models.pack import sound_classes
from soundini.sound.hearing.ear import Ear, embedded_ear
from soundini.sound.hearing.said import CROSS_FADE
from soundini.sound.track.hearing import hear
from soundini.sound.track.names import class_of, labelled_shares, named_classes, synonyms
from soundini.sound.track.passages import passages

CLASSES = ("explosion", "fire", "rain", "river", "sea", "snow_wind", "thunderstorm", "underwater")


def test_common_words_stand_for_classes_the_pack_knows():
    assert all(map(synonyms, CLASSES))
    words = [word for name in CLASSES for word in synonyms(name)]
    assert len(set(words)) == len(words)
    for word, name in {
        "Storm": "thunderstorm",
        "LIGHTNING": "thunderstorm",
        "ocean": "sea",
        "waves": "sea",
        "stream": "river",
        "bubbles": "underwater",
        "flames": "fire",
        "blast": "explosion",
        "breeze": "snow_wind",
        "blizzard": "snow_wind",
        "snow wind": "snow_wind",
        "Snow-Wind": "snow_wind",
    }.items():
        assert class_of(word, CLASSES) == name


def test_synonyms_of_classes_that_a_pack_lacks_are_unknown():
    with pytest.raises(ConfigError, match="the models know one, two"):
        class_of("storm", sound_classes("debug"))


def test_an_unknown_word_is_answered_by_the_known_ones_and_the_nearest():
    with pytest.raises(ConfigError) as caught:
        labelled_shares("0s:fire,1s:rian", [0.0], CLASSES)
    assert all(name in str(caught.value) for name in CLASSES)
    assert str(caught.value).endswith("the nearest is rain")


def test_models_without_classes_are_told_of_text():
    with pytest.raises(ConfigError, match=r"guidance\.text"):
        labelled_shares("rain", [0.0], sound_classes("paper-256"))


def test_parts_give_way_to_each_other_within_the_cross_fade():
    times = np.linspace(0, 6, 241)
    shares = labelled_shares("0s:fire,2s:rain,2.2s:sea=3,wind=1", times.tolist(), CLASSES)
    np.testing.assert_allclose(shares.sum(1), 1, atol=1e-6)
    fire, sea = (shares[:, CLASSES.index(name)] for name in ("fire", "sea"))
    assert (fire[times < 1.9] == 1).all()
    assert (sea[times > 2.3] == 0.75).all()
    assert (
        np.abs(np.diff(fire)).max() <= 0.025 / 0.2 + 1e-6
    )  # a short part fades faster, never at once
    plain = labelled_shares("0s:fire,3s:rain", [3 - CROSS_FADE / 2, 3, 3 + CROSS_FADE / 2], CLASSES)
    np.testing.assert_allclose(plain[:, CLASSES.index("rain")], [0, 0.5, 1], atol=1e-6)


@pytest.mark.parametrize(
    ("called", "classes"),
    [
        ("Thunderstorm_01", ["thunderstorm"]),
        ("heavyRain-on leaves (2)", ["rain"]),
        ("campfire by the Sea", ["fire", "sea"]),
        ("wind and snow", ["snow_wind"]),
        ("firearm, trains, other", []),
        ("rain loop 2, stereo", ["rain"]),
        ("ocean waves crashing", ["sea"]),
        ("Thunder clap with heavy rain", ["rain", "thunderstorm"]),
        ("deep sea", ["sea", "underwater"]),
        ("fire", ["fire"]),
        # the last noun says what it is
        ("fire alarm", []),
        ("fire-truck passing", []),
        ("fire exit door", []),
        ("boom mic", []),
        ("boom operator interview", []),
        ("wind quintet", []),
        ("windChimes_03", []),
        ("wind-up toy", []),
        ("storm door", []),
        ("fire storm door", []),
        ("river dance", []),
        ("wave file", []),
        ("rain stick", []),
        ("Snow Patrol - Run", []),
        ("sine wave 440", []),
        ("live stream", []),
        ("street without rain", []),
    ],
)
def test_a_name_counts_where_it_names_the_sound_itself(called, classes):
    assert named_classes(called, CLASSES) == classes


@pytest.mark.parametrize(
    ("called", "rain", "meant"),
    [
        ("bees_02", 0.93, "Bee, wasp, etc."),
        ("bees", 0.99, "Rain"),
        ("bee eater", 0.6, "Rain"),
        ("free sound effect", 0.6, "Rain"),
    ],
)
def test_a_name_settles_a_doubt_for_a_class_without_an_effect(monkeypatch, called, rain, meant):
    tagger = embedded_ear()
    guesses = {"Rain": rain} | dict.fromkeys(("Bee, wasp, etc.", "Sound effect"), (1 - rain) / 2)
    shares = np.float32([guesses.get(name, 0) for name in tagger.classes])
    monkeypatch.setattr(Ear, "__call__", lambda _, w, times, s: np.tile(shares, (len(times), 1)))
    heard = hear(SYNTHETIC["rain"](1.0), tagger, SoundConfig(called=called))
    assert heard.main_class.name == meant
    assert [each.is_sampled for each in passages(heard)] == [meant != "Rain"]
