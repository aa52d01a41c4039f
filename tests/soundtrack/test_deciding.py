"""What a passage is taken for: by all of it, by its region, or as the user says."""

from contextlib import closing

import numpy as np
import pytest

import media_factory as make
from cue_factory import Parser, aligned, footage
from soundini.base.boxes import Box
from soundini.config.recipe import Recipe
from soundini.editing.files import prepare_edit
from soundini.editing.passes import plan_pass
from soundini.editing.request.edit import EditRequest, preset_for
from soundini.errors import ConfigError
from soundini.media.sound import Sound
from soundini.models.pack import embedded_pack
from soundini.rendering.cues.wind import with_wind
from soundini.rendering.placement.region import Region
from soundini.scene.parts import PARTS
from soundini.sound.hearing.ear import Ear, embedded_ear
from soundini.sound.hearing.said import short_name
from soundini.sound.hearing.windows import Windows
from soundini.sound.track.deciding import said_shares
from soundini.sound.track.hearing import listen
from soundini.sound.track.passages import passages, sound_doubts, times_of

EAR = embedded_ear()
NOISE = Sound(np.random.default_rng(0).normal(0, 0.2, (1, 32_000)).astype(np.float32), 8000)
TIMES = np.arange(0.05, 4, 0.1)
SURF = {"Waves, surf": 0.62, "Thunder": 0.28, "Fire": 0.1}


def row_of(shares):
    return np.float32([shares.get(name, 0) for name in EAR.classes])


@pytest.fixture
def hears(monkeypatch):
    """Let the ear hear some shares, or turn from those into others around the second 2."""

    def patch(first, second=None):
        def shares(_, waveform, times, window):
            turned = np.interp(times, (1.75, 2.25), (0, 1))[:, None].astype(np.float32)
            return (1 - turned) * row_of(first) + turned * row_of(second or first)

        monkeypatch.setattr(Ear, "__call__", shares)

    return patch


def track_of(said="", parts=()):
    return listen(aligned(NOISE, TIMES, 4), EAR, said, parts)


def shown(track):
    return {name: round(share, 2) for name, share in track.chosen_classes.mean.items() if share}


def tags_of(guesses, tilts):
    """Make equally loud windows, each with a guess and a slope of its spectrum, which the features follow."""
    scores, count = np.stack([12 * row_of({name: 1}) - 10 for name in guesses]), len(guesses)
    slopes = tilts[:, None] * np.linspace(-2, 2, 20)
    levels = np.random.default_rng(0).normal(np.repeat(slopes, 5, 0), 0.1)
    times, columns = (np.arange(count) + 0.5) / 4, np.exp(levels / 2).repeat(5, 0).repeat(4, 1)
    return Windows(times, scores, np.ones(count), slopes, scores, np.exp(levels), columns)


@pytest.mark.parametrize(("first", "then"), [("Ocean", "Thunder"), ("Dog", "Frog")])
@pytest.mark.parametrize("is_same_sound", [True, False])
def test_the_guess_changes_only_when_the_sound_does(first, then, is_same_sound):
    guesses = [first] * 10 + [then] * 30
    tags = tags_of(guesses, np.repeat([1, 1 if is_same_sound else -1], [10, 30]))
    found = np.array(EAR.classes)[EAR.shares(tags).argmax(1)]
    assert found.tolist() == ([then] * 40 if is_same_sound else guesses)


@pytest.mark.long
@pytest.mark.parametrize("models", ["embedded", "materials"])
def test_a_short_clip_is_decided_by_the_recording_beyond_its_end(tmp_path, monkeypatch, models):
    def tag(_, waveform):
        count = round(4 * len(waveform) / Ear.sample_rate)
        return tags_of(["Ocean" if i < 48 else "Thunder" for i in range(count)], np.ones(count))

    monkeypatch.setattr(Ear, "tag_waveform", tag)
    monkeypatch.setattr(EAR, "_cache", type(EAR._cache)())
    request = EditRequest(
        video=make.write_video(tmp_path / "in.mp4", 4),
        sound=str(make.write_sound(tmp_path / "take.wav", np.tile(NOISE.samples, 10), 8000)),
        output=tmp_path / "out.mp4",
        models=models,
        recipe=preset_for(models, "fast"),
    )
    with closing(prepare_edit(request)) as edit:
        assert [each.effect for each in passages(edit.track)] == ["thunderstorm"]


@pytest.mark.parametrize(
    ("guesses", "part", "effect"),
    [
        (SURF, "sky", "thunderstorm"),
        (SURF, "ground", "sea"),
        (SURF, "building", "sea"),
        ({"Thunder": 0.55, "Ocean": 0.45}, "water", "sea"),
        ({"Ocean": 0.9, "Thunder": 0.1}, "sky", "sea"),
        ({"Ocean": 0.5, "Stream": 0.4, "Thunder": 0.06, "Wind": 0.04}, "sky", "thunderstorm"),
        ({"Ocean": 0.55, "Stream": 0.44, "Thunder": 0.01}, "sky", "sea"),
        ({"Ocean": 0.5, "Speech": 0.3, "Aircraft": 0.2}, "sky", "sea"),
    ],
)
def test_the_region_decides_between_close_guesses(hears, guesses, part, effect):
    hears(guesses)
    parts = np.zeros((len(PARTS), 18, 32), np.float32)
    parts[PARTS.index(part), :9] = parts[PARTS.index("plants"), 9:] = 1
    region = Region([parts[PARTS.index(part)]] * 2, [Box(0, 0, 32, 9)] * 2, (18, 32))
    recipe = preset_for("embedded", "fast")
    one = plan_pass(
        embedded_pack(), recipe, footage(2, parser=Parser(parts)), region, track_of().at([0, 1])
    )
    assert one.cues.names[one.cues.shares[0].argmax()] == one.track.main_class.effect == effect


@pytest.mark.parametrize(("named", "effect"), [("Sky", "thunderstorm"), ("sky and water", "sea")])
def test_a_named_region_is_what_its_name_says(hears, named, effect):
    hears(SURF)
    region = Region([np.eye(18, 32, dtype="f")] * 2, [Box(0, 0, 18, 18)] * 2, (18, 32), named=named)
    one = plan_pass(
        embedded_pack(), preset_for("embedded", "fast"), footage(2), region, track_of().at([0, 1])
    )
    assert one.track.main_class.effect == effect


def test_a_guess_that_the_region_made_is_doubted_with_the_next_two(hears):
    hears(SURF)
    (doubt,) = map(str, sound_doubts(track_of(parts=["sky"])))
    assert "(thunderstorm 28%)" in doubt
    assert doubt.endswith("the runners-up are sea 62%, fire 10%")


def test_close_classes_without_an_effect_are_doubted_and_the_advice_works(hears):
    hears({"Bee, wasp, etc.": 0.45, "Mosquito": 0.35, "Frog": 0.2})
    (doubt,) = map(str, sound_doubts(track_of()))
    assert doubt.endswith("sound.heard_as=mosquito; the runners-up are mosquito 35%, frog 20%")
    assert list(sound_doubts(track_of("bee"))) == []


def test_a_fire_that_is_only_the_second_guess_is_never_shown(hears):
    hears({"Wind": 0.55, "Fire": 0.45}, {"Stream": 0.55, "Fire": 0.45})
    track = track_of()
    assert set(shown(track)) == {"Wind", "Stream"}
    assert [each.effect for each in passages(track)] == ["gust", "river"]


def test_two_sounds_without_an_effect_are_two_passages_without_a_gap(hears):
    hears({"Dog": 1}, {"Frog": 1})
    track = track_of()
    assert [each.name for each in passages(track)] == ["Dog", "Frog"]
    assert times_of(track, lambda each: each.is_sampled) == [(-np.inf, np.inf)]


@pytest.mark.long
def test_every_class_can_be_said_as_it_is_printed():
    for name in EAR.table:
        for said in {name, short_name(name)}:
            shares = said_shares(said, [0.0], EAR.table, (), ())
            assert shares[0] == pytest.approx(row_of({name: 1})), said


@pytest.mark.parametrize(
    ("said", "parts", "classes"),
    [
        ("river", (), {"Stream": 1}),
        ("birds", ("sky",), {"Pigeon, dove": 1}),
        ("frogs=3,flames=1", (), {"Frog": 0.75, "Fire": 0.25}),
        ("0s:none,2s:snow", (), {"Speech": 0.5, "snow_wind": 0.5}),
        ("sampled", (), {"Duck": 1}),
    ],
)
def test_effects_mixtures_and_timelines_are_shown_by_classes(hears, said, parts, classes):
    hears({"Ocean": 0.9, "Duck": 0.1})
    assert shown(track_of(said, parts)) == classes


def test_wind_that_brings_snow_shows_snow_and_raises_no_doubt(hears):
    hears({"Wind": 1})
    track = with_wind(track_of(), footage(2), Recipe().replace(effect__wind="snow_wind"))
    assert (track.phrase, list(sound_doubts(track))) == ("snow", [])


def test_a_misspelt_class_is_answered_by_the_nearest():
    with pytest.raises(ConfigError, match=r"the nearest is mosquito$"):
        track_of("moskito")
