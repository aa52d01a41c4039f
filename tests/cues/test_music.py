"""What the cue sheet says about music, and effects that follow its beat."""

from functools import cache

import numpy as np
import pytest

from cue_factory import RATE, footage
from soundini.config.recipe import Recipe
from soundini.kit.music import Music
from soundini.media.loudness import full_level
from soundini.media.sound import Sound, Stretch, resample
from soundini.media.synthetic.music import TEMPO, music
from soundini.rendering.cues.sheet import write_cues
from soundini.rendering.placement.placement import Placements
from soundini.sound.track.align import PlacedSound
from soundini.sound.track.hearing import Classes
from thinning import extra

pytestmark = pytest.mark.long

BEAT = 60 / TEMPO
DROP = 16 * BEAT
SAMPLES = 16_000


@cache
def song():
    return resample(music(15), SAMPLES)


def swelling_chord():
    time = np.arange(6 * SAMPLES) / SAMPLES
    chord = sum(np.sin(2 * np.pi * hertz * time) for hertz in (220, 277, 330))
    return Sound(np.float32(chord * time / 18)[None], SAMPLES)


def cues_along(sound, count, name="music", first=0, **settings):
    recipe = Recipe().replace(**settings)
    times = (first + np.arange(count) + 0.5) / RATE
    span = first / RATE, (first + count) / RATE
    driver = PlacedSound.alone(sound, recipe.sound).along(times, span)
    return write_cues(
        Placements(footage(count, first), recipe),
        Classes((name,), np.ones((count, 1))),
        driver,
        recipe,
    )


def moments(cues):
    return [Music.of(row, 0) for row in cues.music]


def hit_times(cues):
    return cues.times[[each.age == 0 for each in moments(cues)]]


def test_hits_fall_on_the_nearest_frame_of_a_sound_that_starts_later():
    hits = hit_times(cues_along(song(), 96, sound__offset=0.3))
    assert hits == pytest.approx(0.3 + BEAT * np.arange(8), abs=0.8 / RATE)


def test_a_quiet_passage_builds_up_to_the_drop():
    frames = moments(cues_along(song(), 216))
    drop = round(DROP * RATE)
    groove, quiet, before, after = (frames[i] for i in (24, 120, drop - 2, drop + 1))
    assert quiet.energy < groove.energy - 0.3
    assert groove.build == after.build == 0 < quiet.build < 0.9 < before.build
    assert before.rush(1) == pytest.approx(0)
    assert after.rush(1) > 0.9


def test_an_excerpt_has_the_music_of_the_whole_edit():
    whole = song()
    stretch = Stretch(1.25, full_level(whole))
    loaded = Sound(whole.samples[:, round(1.25 * SAMPLES) : 14 * SAMPLES], SAMPLES, stretch)
    part = cues_along(loaded, 48, first=156)
    np.testing.assert_allclose(part.music, cues_along(whole, 240).music[156:204], atol=0.02)


def test_more_of_the_recording_is_loaded_for_its_music():
    whole = song()
    second = Sound(
        whole.samples[:, 7 * SAMPLES : 8 * SAMPLES], SAMPLES, Stretch(7.0, full_level(whole))
    )
    placed = PlacedSound(second, Recipe().sound, 0.0, lambda *, start, end: whole)
    assert placed.along([7.5], (7, 8)).piece.drops == pytest.approx([DROP], abs=0.03)


def test_music_without_a_beat_swells_and_never_hits():
    frames = moments(cues_along(swelling_chord(), 120))
    assert max(each.pulse(1) for each in frames) == 0
    assert frames[12].swell < 0.2 < 0.8 < frames[-1].swell


def test_without_a_sound_the_beat_is_steady():
    assert hit_times(cues_along(None, 48, first=24)) == pytest.approx([1, 1.5, 2, 2.5])


@pytest.mark.parametrize("samples", [1, 300, 5000])
@pytest.mark.parametrize("loop", [False, True])
def test_the_shortest_sounds_have_music_too(samples, loop):
    click = np.zeros((1, samples + 1), np.float32)
    click[0, 0] = 1
    cues = cues_along(Sound(click, SAMPLES), 3, sound__loop=loop, sound__envelope="beat")
    assert np.isfinite(cues.music).all()


def test_other_effects_get_no_music():
    assert moments(cues_along(song(), 2, "rain")) == [Music()] * 2


@pytest.mark.parametrize("every", [1, extra(2), 4, 3])
def test_the_strength_and_the_strikes_follow_every_nth_beat(every):
    cues, storm = (
        cues_along(song(), 90, name, sound__envelope="beat", sound__every=every)
        for name in ("rain", "thunderstorm")
    )
    beats = BEAT * np.arange(every, 8, every)
    leaps = cues.times[1:][np.diff(cues.strength) > 0.25]
    assert leaps == pytest.approx(beats, abs=1 / RATE)
    np.testing.assert_array_equal(storm.times[storm.ages == 0][1:], leaps)


def test_the_beat_of_a_band_pauses_with_that_band():
    bass, mids = (
        cues_along(song(), 180, "rain", sound__envelope="beat", sound__band=band).strength
        for band in ("20-100Hz", "mids")
    )
    assert bass[:90].max() > 0.8
    assert bass[140:].max() < 0.1 < 0.5 < mids[140:].max()


def test_without_a_beat_the_strength_follows_the_loudness():
    beat, loudness = (
        cues_along(swelling_chord(), 120, "rain", sound__envelope=envelope).strength
        for envelope in ("beat", "loudness")
    )
    assert beat == pytest.approx(loudness, abs=0.05)
