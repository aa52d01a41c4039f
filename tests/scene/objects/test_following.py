"""Following without the network, and what is stored."""

import os
import subprocess
import sys
from contextlib import closing
from types import SimpleNamespace

import cv2
import numpy as np
import pytest

from cue_factory import Parser
from soundini.base import store
from soundini.base.generators import finish
from soundini.editing.arrays import array_clip
from soundini.errors import MaskError
from soundini.scene.masks.objects import following_marks
from soundini.scene.objects.colours import ColourSeeker
from soundini.scene.objects.edges import fitted_matte
from soundini.scene.objects.following import follow, load_network
from soundini.scene.objects.logits import overlap
from soundini.scene.objects.prompts import Prompt, find_subjects
from soundini.scene.parts import PARTS


def mattes(film, followed):
    return np.stack([followed.matte(frame, picture) for frame, picture in enumerate(film())])


@pytest.fixture
def sought(monkeypatch):
    """Collect an entry for each frame that the seeker looks at."""
    calls, find = [], ColourSeeker.find
    monkeypatch.setattr(ColourSeeker, "find", lambda *given: calls.append(1) or find(*given))
    return calls


@pytest.mark.long
@pytest.mark.parametrize("side", [0, 28], ids=["point", "box"])
def test_one_of_two_balls_is_followed_both_ways(make_film, parse, side):
    film = make_film()
    x, y = film.centre(5)
    prompt = Prompt(5, x - side / 320, y - side / 192, side / 160, side / 96)
    done = []
    followed = finish(follow(film, [prompt], parse, None), done.append)
    for frame, matte in enumerate(mattes(film, followed)):
        assert overlap(matte > 0.5, film.mask(frame)) > 0.85
    assert followed.jumps() == []
    assert done == sorted(done)
    assert done[-1] == film.count


@pytest.mark.long
def test_the_seeker_runs_only_as_often_as_the_motion_needs(make_film, parse, sought):
    film = make_film(count=21)
    prompts = [Prompt(0, *film.centre(0))]
    finish(follow(lambda: [film.picture(0)] * film.count, prompts, parse, None))
    assert len(sought) == 3
    sought.clear()
    finish(follow(film, prompts, parse, None))
    assert 3 < len(sought) < film.count - 1


@pytest.mark.long
def test_a_ball_that_ends_when_lost_is_not_sought_any_more(make_film, parse, sought):
    alone = [picture[:56] for picture in make_film(count=29, post=40)()]
    prompts = [Prompt(0, 24 / 160, 30 / 56)]
    followed = finish(follow(lambda: alone, prompts, parse, None, ends_when_lost=True))
    assert followed.stored() == [*range(29)]
    assert 9 <= max(followed.seen()) < 14
    assert len(sought) <= 16


@pytest.mark.long
def test_a_hidden_ball_is_lost_and_comes_back(make_film, parse):
    film = make_film(count=29, post=40)
    alone = [picture[:56] for picture in film()]
    followed = finish(follow(lambda: alone, [Prompt(0, 24 / 160, 30 / 56)], parse, None))
    lost = sorted(set(range(film.count)) - set(followed.seen()))
    assert set(np.diff(lost)) == {1}
    assert {14, 15} <= set(lost) <= set(range(10, 21))
    assert not followed.matte(14, alone[14]).any()
    assert overlap(followed.matte(28, alone[28]) > 0.5, film.mask(28)[:56]) > 0.85
    assert followed.jumps() == []


@pytest.mark.parametrize("speed", [5, 7, 9])
def test_a_ball_that_moves_its_own_width_in_a_frame_never_blinks(make_film, parse, speed):
    film = make_film()
    shown = range(0, 30, speed)
    pictures = [film.picture(frame)[:56] for frame in shown]
    followed = finish(follow(lambda: pictures, [Prompt(0, 24 / 160, 30 / 56)], parse, None))
    for number, frame in enumerate(shown):
        assert overlap(followed.matte(number, pictures[number]) > 0.5, film.mask(frame)[:56]) > 0.8
    assert followed.jumps() == []


@pytest.mark.long
def test_a_change_to_a_look_alike_is_reported_with_its_time_until_it_is_marked(make_film):
    """One of two balls goes, and the other is taken for it."""
    pictures = np.stack([make_film().picture(99)] * 20)
    for frame, picture in enumerate(pictures):
        for x in (24, 110) if frame < 4 else (110,):
            cv2.circle(picture, (x, 30), 13, (235, 50, 40), -1)

    def notes(more):
        said = []
        reader = array_clip(pictures, 10, "embedded").reader
        finish(following_marks(f"10,16,28,28{more}", reader, (96, 160), "cpu", said))
        return " ".join(map(str, said))

    assert "object 10,16,28,28 jumps at 0.5 s, perhaps to a look-alike" in notes("")
    assert "jumps at 0.5 s" in notes(";96,16,28,28@19")
    assert "jumps" not in notes(";96,16,28,28@4")


def test_a_mark_names_what_it_does_in_a_preview_of_its_frame(make_film, parse):
    film = make_film(count=3)
    prompts = [Prompt(0, *film.centre(0)), Prompt(2, 0.65, 0.55, 0.25, 0.4)]
    followed = finish(follow(film, prompts, parse, None))
    for prompt in prompts:
        shown = ColourSeeker(parse).pick(film.picture(prompt.frame), [prompt]).logits
        assert np.abs(followed.logits(prompt.frame) - shown).max() < 0.1


@pytest.mark.long
def test_later_points_add_and_take_away(make_film, parse):
    film = make_film()
    prompts = [
        Prompt(0, *film.centre(0)),
        Prompt(3, *film.centre(3, lower=True)),
        Prompt(9, *film.centre(9), adds=False),
    ]
    found = mattes(film, finish(follow(film, prompts, parse, None))) > 0.5
    assert overlap(found[2], film.mask(2)) > 0.85
    assert overlap(found[6], film.mask(6) | film.mask(6, lower=True)) > 0.85
    assert overlap(found[12], film.mask(12, lower=True)) > 0.85


@pytest.mark.long
def test_a_correction_keeps_what_comes_before_it(make_film, parse, sought):
    film = make_film(count=29)
    prompts = [Prompt(4, *film.centre(4)), Prompt(26, *film.centre(26, lower=True))]
    anew = mattes(film, finish(follow(film, prompts, parse, None)))
    whole = len(sought)
    store.clear()
    finish(follow(film, prompts[:1], parse, None))
    sought.clear()
    assert (mattes(film, finish(follow(film, prompts, parse, None))) == anew).all()
    assert len(sought) < 0.7 * whole


@pytest.mark.parametrize(
    ("prompt", "said"),
    [
        (Prompt(0, 0.6, 0.1), "there is no object at 0.60,0.10; "),
        (Prompt(0, 1.0, 1.0), "there is no object at 1.00,1.00; "),
        (Prompt(0, 0.15, 0.3, adds=False), "only take away"),
    ],
)
def test_bad_prompts_are_refused_and_store_nothing(make_film, parse, prompt, said):
    with pytest.raises(MaskError, match=said):
        finish(follow(make_film(count=3), [prompt], parse, None))
    assert store.size() == 0


@pytest.mark.parametrize("shape", [(1, 1), (2, 300), (300, 9)])
def test_a_box_is_followed_in_frames_of_any_shape(parse, shape):
    picture = np.random.default_rng(0).integers(0, 255, (*shape, 3), np.uint8)
    try:
        followed = finish(follow(lambda: [picture] * 3, [Prompt(1, 0, 0, 0.5, 0.5)], parse, None))
    except MaskError:
        assert shape == (1, 1)
    else:
        assert followed.matte(1, picture).shape == shape


@pytest.mark.long
def test_a_cancelled_run_goes_on_and_a_finished_one_is_not_repeated(make_film, parse, sought):
    film = make_film(count=21)
    prompts = [Prompt(6, *film.centre(6))]
    expected = mattes(film, finish(follow(film, prompts, parse, None)))
    at_once = len(sought)
    store.clear()
    assert store.size() == 0
    for enough in (5, 17):
        with closing(follow(film, prompts, parse, None)) as running:
            next(done for done in running if done >= enough)
    for _ in range(2):
        assert np.array_equal(mattes(film, finish(follow(film, prompts, parse, None))), expected)
        assert len(sought) == 2 * at_once


def test_damaged_mattes_are_made_again(make_film, parse):
    film = make_film(count=3)
    prompts = [Prompt(0, *film.centre(0))]
    followed = finish(follow(film, prompts, parse, None))
    expected = mattes(film, followed)
    (followed.folder / "000001.png").write_bytes(b"junk")
    with pytest.raises(MaskError, match="run the edit again"):
        mattes(film, followed)
    assert np.array_equal(mattes(film, finish(follow(film, prompts, parse, None))), expected)
    (followed.folder / "000002.png").unlink()
    assert np.array_equal(mattes(film, finish(follow(film, prompts, parse, None))), expected)


def test_the_object_that_was_not_used_for_longest_goes_first(make_film, parse, monkeypatch):
    def stored(count):
        film = make_film(count)
        return finish(follow(film, [Prompt(0, *film.centre(0))], parse, None)).folder

    first, second = stored(2), stored(3)
    os.utime(first, (1, 1))
    os.utime(second, (2, 2))
    monkeypatch.setattr(store, "LIMIT", store.size())
    assert stored(2) == first
    third = stored(1)
    assert set(store.folder().iterdir()) == {first, third}


def test_the_edge_is_that_of_the_large_picture(make_film):
    small, large = make_film(), make_film(scale=4)
    logits = cv2.blur(np.where(small.mask(0), 8, -8).astype(np.float32), (3, 3))
    wrong = np.abs(fitted_matte(logits, large.picture(0)) - large.mask(0)).sum()
    enlarged = cv2.resize(logits, (large.width, large.height)) > 0
    assert wrong < 0.5 * (enlarged != large.mask(0)).sum()


@pytest.mark.parametrize(("ground", "line"), [(220, 40), (30, 200)])
def test_a_thin_line_keeps_no_rim_of_the_ground(ground, line):
    picture = np.full((90, 120, 3), ground, np.uint8)
    picture[44:46, 20:100] = line
    logits = np.full((90, 120), -8, np.float32)
    logits[42:48, 20:100] = 8
    matte = fitted_matte(logits, picture)
    assert matte[44:46, 22:98].min() > 0.95
    assert matte[[42, 43, 46, 47]].max() < 0.1


def test_a_pale_leg_is_not_taken_for_the_rim_of_a_line():
    picture = np.full((90, 120, 3), 220, np.uint8)
    picture[20:50, 30:90] = picture[60:62, 40:46] = 40
    logits = np.full((90, 120), -8, np.float32)
    logits[20:50, 30:90] = logits[50:70, 40:46] = 8
    assert fitted_matte(logits, picture)[56:66, 42:44].min() > 0.9


def test_a_blurred_edge_stays_soft(make_film):
    film = make_film(scale=4)
    logits = np.where(film.mask(0), 8, -8).astype(np.float32)
    picture = cv2.blur(film.picture(0), (5, 1)).astype(np.float32) / 255
    matte = fitted_matte(logits, picture)
    blurred = cv2.blur(film.mask(0).astype(np.float32), (5, 1))
    assert matte.dtype == np.float32
    assert np.abs(matte - blurred).sum() < 0.7 * np.abs(film.mask(0) - blurred).sum()


def test_subjects_are_figures_and_things_that_stand_out(make_film, parse):
    film = make_film()
    found = find_subjects({10: film.picture(10)}, parse, most=3)
    centres = sorted((p.x + p.width / 2, p.y + p.height / 2) for p in found)
    assert np.allclose(centres, [film.centre(10), film.centre(10, lower=True)], atol=0.02)
    assert {prompt.frame for prompt in found} == {10}
    plain = np.full((96, 160, 3), 99, np.uint8)
    assert find_subjects({0: plain}, parse) == []

    shares = np.zeros((len(PARTS), 20, 20), np.float32)
    shares[PARTS.index("person"), 6:16, 8:12] = shares[PARTS.index("person"), :3, :2] = 1
    (main,) = find_subjects({0: plain}, lambda _: shares, most=2)
    assert np.allclose((main.x, main.y), (0.5, 0.5), atol=0.02)


def test_a_subject_is_marked_where_it_is_seen_whole():
    boxes = np.s_[9:11, 9:11], np.s_[6:14, 7:13], *[np.s_[:16, 4:16]] * 3  # far, whole, too near

    def parse(picture):
        shares = np.zeros((len(PARTS), 20, 20), np.float32)
        shares[PARTS.index("vehicle")][boxes[picture[0, 0, 0]]] = 1
        return shares

    pictures = {frame: np.full((96, 160, 3), frame, np.uint8) for frame in range(5)}
    assert [prompt.frame for prompt in find_subjects(pictures, parse)] == [1]


def test_there_is_no_network_without_its_weights():
    assert load_network() is None


@pytest.mark.long
def test_following_and_listing_weights_need_no_torch():
    code = """
import sys
sys.modules["torch"] = sys.modules["transformers"] = None
import soundini.scene.objects.following
from soundini.cli.weights import ListWeights
ListWeights().run()
"""
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert done.stdout.startswith("objects            missing")


def test_stored_mattes_do_not_outlive_their_parser(make_film, parse):
    film = make_film(count=2)
    prompts = [Prompt(0, *film.centre(0))]
    first, again, other = (
        finish(follow(film, prompts, each, None)).folder
        for each in (parse, parse, Parser(np.roll(parse.shares, 1, 0)))
    )
    assert first == again != other


def test_the_way_from_a_far_mark_to_the_needed_frames_is_hurried_over(
    make_film, parse, monkeypatch
):
    film = make_film()
    monkeypatch.setattr(
        "soundini.scene.objects.following.seeker_of", lambda _, *x, **__: ColourSeeker(*x)
    )
    prompts, network = [Prompt(0, *film.centre(0))], SimpleNamespace(fingerprint="")
    work = follow(lambda: [film.picture(0)] * 130, prompts, parse, network, needed=range(120, 130))
    followed = finish(work)
    assert len(followed.stored()) < 50
    assert overlap(followed.logits(125), film.mask(0)) > 0.85
