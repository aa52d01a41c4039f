"""A long clip is edited under its bars: where the first one goes, what it costs, and what is shown of it."""

import numpy as np
import pytest

import media_factory as make
from soundini.config.recipe import Recipe
from soundini.editing.models import load_listener
from soundini.media.synthetic.sounds import crackle, surf
from soundini.web.estimates import Estimator
from soundini.web.resolved_form import seconds_with_sound
from soundini.web.sound_analysis import best_stretch

from .conftest import ME, frames_of, wait

RATE = 44_100


def best_of(folder, *pieces, listener=None):
    path = make.write_sound(folder / "sound.wav", np.hstack(pieces), RATE)
    return best_stretch(listener, path, 3)


def noise(seconds, level):
    return np.random.default_rng(0).uniform(-level, level, (1, round(seconds * RATE))).astype("f4")


@pytest.mark.parametrize(
    ("pieces", "begin"),
    [
        ([(8, 0.5)], 0),
        ([(2, 0.5)], 0),
        ([(5, 0.01), (3, 0.5), (4, 0.01)], 5),
        ([(5, 0.001), (0.2, 0.5), (4, 0.001)], 3.7),
        ([(70, 0.01), (3, 0.5)], 70),
    ],
)
def test_the_best_stretch_is_the_first_loud_one(tmp_path, pieces, begin):
    found = best_of(tmp_path, *(noise(*piece) for piece in pieces))
    assert found == pytest.approx(begin, abs=0.4)


@pytest.mark.long
def test_the_best_stretch_holds_a_change_of_the_sound(tmp_path):
    pieces = (sound.samples[:1] for sound in (crackle(3.2), surf(5.0)))
    found = best_of(tmp_path, *pieces, listener=load_listener("embedded"))
    assert found + 1.5 == pytest.approx(3.2, abs=0.6)


@pytest.mark.long
def test_the_best_stretch_does_not_begin_with_a_sliver_of_a_faint_sound(tmp_path):
    pieces = 0.6 * crackle(3.2).samples[:1], surf(6.0).samples[:1]
    assert not 2.4 < best_of(tmp_path, *pieces, listener=load_listener("embedded")) < 3.2


@pytest.mark.parametrize(
    ("bars", "seconds"),
    [
        ([""], 18),
        (["5s-8s"], 3),
        (["0s-4s,19s-"], 3),
        (["5s-9s", "6s-7s", "8s-10s"], 5),
        (["21s-22s"], 0),
    ],
)
def test_bars_count_once_and_within_the_part(bars, seconds):
    recipes = [Recipe().replace(sound__during=bar) for bar in bars]
    assert seconds_with_sound(recipes, (2, 20)) == seconds


def test_the_price_counts_the_frames_under_the_bar(service, form_for, monkeypatch):
    monkeypatch.setattr(Estimator, "frames_seconds", lambda _, recipe, frames, *__: frames)
    monkeypatch.setattr("soundini.web.estimates._COPYING_SECONDS", 1)
    monkeypatch.setattr("soundini.web.estimates.slowness", lambda: 1)
    form = form_for(service, during="0.25s-0.5s")
    facts = service.uploads.facts(ME, form.video)
    price = service.estimate(ME, form)
    assert (price.seconds, price.frames) == (6 + 18 * facts.width * facts.height / 1e6, 24)


@pytest.mark.long
def test_a_film_is_shown_and_played_under_its_bar(service, form_for):
    form = form_for(service, during="0.6s-", effect="fire", method="drawn", settings=())
    job = wait(service, ME, service.submit(ME, form)).id
    frames = frames_of(service.result(ME, job).video)
    small = service.thumbnail(ME, job, frames.shape[1])
    assert np.abs(frames.astype(int) - small).mean((1, 2, 3)).argmin() == 19
    part = form.model_copy(update={"start": "15", "end": "20", "at": 18})
    assert [number for number, _ in service.play(ME, part, job=job)] == [18, 19, 15, 16, 17]
