"""A sound is judged passage by passage, and doubt is told."""

from dataclasses import replace

import numpy as np
import pytest

from cue_factory import aligned
from soundini.media.sound import Sound
from soundini.sound.hearing.ear import embedded_ear
from soundini.sound.track.hearing import listen
from soundini.sound.track.passages import passages, sound_doubts

SPEECH = {"Speech": 1.0}
DOG = {"Dog": 0.9, "Speech": 0.1}
MUDDLE = {
    "Stream": 0.28,
    "Ocean": 0.18,
    "Engine": 0.14,
    "Train": 0.14,
    "Aircraft": 0.13,
    "Frog": 0.13,
}


def heard(monkeypatch, *parts):
    """Return the track of a steady noise in which the ear hears some classes, each for some seconds."""
    tagger = embedded_ear()
    rows = [
        [shares.get(name, 0) for name in tagger.classes]
        for shares, seconds in parts
        for _ in range(round(10 * seconds))
    ]
    monkeypatch.setattr(type(tagger), "__call__", lambda *_: np.float32(rows))
    seconds = len(rows) / 10
    noise = np.random.default_rng(0).normal(0, 0.2, (1, round(8000 * seconds))).astype(np.float32)
    return listen(aligned(Sound(noise, 8000), (np.arange(len(rows)) + 0.5) / 10, seconds), tagger)


def test_the_passage_that_is_sampled_has_its_own_name(monkeypatch):
    talk, dog = passages(heard(monkeypatch, (SPEECH, 7), (DOG, 5)))
    assert (talk.is_sampled, dog.is_sampled, dog.name) == (False, True, "Dog")
    assert (dog.begin, dog.end) == pytest.approx((7, 12))


def test_talk_around_a_clear_sound_is_no_reason_for_a_warning(monkeypatch):
    track = heard(monkeypatch, (SPEECH, 5), ({"Explosion": 1}, 2), (SPEECH, 5))
    assert list(sound_doubts(track)) == []
    (doubt,) = sound_doubts(heard(monkeypatch, (SPEECH, 5)))
    assert "speech or silence (100%)" in str(doubt)


def test_classes_with_identical_rows_are_no_rivals(monkeypatch):
    track = heard(monkeypatch, ({"Chainsaw": 0.32, "Sawing": 0.3, "Frog": 0.13, "Speech": 0.25}, 3))
    assert track.summary["Chainsaw"] == pytest.approx(0.62)
    assert list(sound_doubts(track)) == []


def test_an_unclear_sound_names_its_runners_up_and_is_not_sampled(monkeypatch):
    track = heard(monkeypatch, (MUDDLE, 3))
    (passage,) = passages(track)
    (doubt,) = map(str, sound_doubts(track))
    assert (passage.is_sampled, passage.effect) == (False, "river")
    assert "(river 28%); say what it is, such as sound.heard_as=sea" in doubt
    assert "runners-up are sea 18%, " in doubt


def test_a_heap_of_guesses_is_not_sampled(monkeypatch):
    undrawn = [name for name, row in embedded_ear().table.items() if row.effect == "sampled"]
    track = heard(monkeypatch, (dict.fromkeys(undrawn[:10], 0.1), 3))
    assert not passages(track)[0].is_sampled
    assert "not clear" in str(next(sound_doubts(track)))


def test_a_doubt_names_the_seconds_of_its_passage(monkeypatch):
    track = heard(monkeypatch, ({"Rain": 1}, 4), (MUDDLE, 3))
    (doubt,) = sound_doubts(replace(track, aligned=replace(track.aligned, began=10)))
    assert str(doubt).startswith("from 14.0 to 17.0 s, it is not clear")


@pytest.mark.parametrize("parts", [[(DOG, 0.8)], [(SPEECH, 3), (DOG, 0.6), (SPEECH, 3)]])
def test_less_than_a_second_is_not_sampled(monkeypatch, parts):
    assert not any(each.is_sampled for each in passages(heard(monkeypatch, *parts)))
