"""Objects that are followed only as far as they are needed, and the ground between its keyframes."""

from functools import partial
from unittest.mock import Mock

import numpy as np
import pytest

import media_factory as make
from soundini.base import store
from soundini.base.generators import finish
from soundini.errors import ModelError
from soundini.scene.objects.colours import ColourSeeker
from soundini.scene.objects.following import follow
from soundini.scene.objects.ground_carrying import MAX_LEAP_FRAMES, MIN_LEAP_FRAMES, Leap
from soundini.scene.objects.logits import Sighting, nowhere, overlap
from soundini.scene.objects.pending import PendingObject, following_ahead
from soundini.scene.objects.prompts import Prompt


def pending(film, parse, frame=2):
    prompts = [Prompt(frame, *film.centre(frame))]
    return PendingObject(partial(follow, film, prompts, parse, None), Mock(), film.count)


def stored_frames():
    return sorted(int(path.stem) for path in store.folder().glob("*/*.png"))


def test_an_object_is_followed_only_up_to_the_frame_that_is_asked_for(make_film, parse):
    ball = pending(make_film(count=25), parse)
    assert not ball.is_stored
    assert stored_frames() == []
    assert ball.logits(3).max() > 0
    assert stored_frames() == [*range(7)]


@pytest.mark.long
def test_following_ahead_gives_the_mattes_of_following_at_once(make_film, parse):
    film = make_film(count=21)
    whole = finish(follow(film, [Prompt(2, *film.centre(2))], parse, None))
    expected = [whole.logits(frame) for frame in range(film.count)]
    assert pending(film, parse).is_stored
    store.clear()
    with following_ahead([ball := pending(film, parse)], 0):
        np.testing.assert_array_equal([ball.logits(n) for n in range(film.count)], expected)


@pytest.mark.long
def test_only_needed_frames_are_followed_and_a_later_edit_goes_on(make_film, parse):
    film = make_film(count=25)
    given = film, [Prompt(12, *film.centre(12))], parse, None
    part = finish(follow(*given, needed=range(11, 15)))
    assert part.stored() == [*range(8, 17)]
    resumed = [finish(follow(*given)).logits(n) for n in range(film.count)]
    store.clear()
    whole = finish(follow(*given))
    np.testing.assert_array_equal([whole.logits(n) for n in range(film.count)], resumed)


def test_an_object_that_is_not_found_is_nowhere(make_film, parse, monkeypatch):
    monkeypatch.setattr(
        ColourSeeker, "pick", lambda _, picture, __: Sighting(nowhere(picture.shape))
    )
    assert pending(make_film(), parse).logits(5).max() < 0


def test_an_error_of_the_other_thread_reaches_the_edit(make_film, parse, monkeypatch):
    monkeypatch.setattr(ColourSeeker, "pick", Mock(side_effect=ModelError("damaged")))
    ball = pending(make_film(), parse)
    with pytest.raises(ModelError, match="damaged"):
        ball.reach(0)
    with following_ahead([ball], 0), pytest.raises(ModelError, match="damaged"):
        ball.logits(1)


def pan(speed):
    """Return the pictures of a camera that pans, and the true logits of a ground with a post on it."""
    world, ground = make.texture(96, 600, 0).copy(), np.full((96, 600), 8, np.float32)
    ground[:40] = ground[:, 100:116] = -8
    world[ground < 0] //= 2
    columns = [np.s_[:, speed * n : speed * n + 160] for n in range(41)]
    return [world[each].copy() for each in columns], [ground[each].copy() for each in columns]


NOBODY = np.zeros((96, 160), np.float32)


@pytest.mark.parametrize(("speed", "lengths"), [(0, [32]), (2, range(14, 20)), (10, [4])])
def test_the_ground_needs_a_keyframe_only_when_enough_has_come_into_view(speed, lengths):
    pictures, truth = pan(speed)
    leap = Leap(pictures, truth[0], NOBODY)
    assert leap.length in lengths
    between = leap.between(truth[leap.length])
    assert len(between) == leap.length - 1
    assert min(map(overlap, between, truth[1 : leap.length], strict=True)) > 0.96


@pytest.mark.parametrize("is_figure", [True, False])
def test_a_thing_that_leaves_needs_a_keyframe_and_a_figure_does_not(is_figure):
    (pictures, truth), place = pan(0), np.s_[56:84, 30:58]
    first, figures = truth[0], NOBODY.copy()
    pictures[0][place], first[place], figures[place] = (255, 0, 255), -8, is_figure
    leap = Leap(pictures, first, figures)
    assert leap.length == (MAX_LEAP_FRAMES if is_figure else MIN_LEAP_FRAMES)
    assert (leap.between(truth[-1])[leap.length // 2][place] > 0).mean() > 0.9
