"""The camera's path, and cuts."""

import cv2
import numpy as np
import pytest

import media_factory as make
from cue_factory import cues_of, path_of, turned
from soundini.scene.camera import _cuts, _Step
from soundini.scene.matching import Match, Motion
from soundini.scene.postproduction import WHOLE, find_image_edges, has_bars, within
from thinning import crossed

HEIGHT, WIDTH = SIZE = 108, 192
SCENE = make.texture(*SIZE, 1)


def pan(seed, count=5):
    """Return frames of a texture that goes 4 pixels to the right and 2 up in each."""
    picture = make.texture(*SIZE, seed)
    return [np.roll(picture, (-2 * i, 4 * i), (0, 1)) for i in range(count)]


def test_the_path_begins_anew_at_a_cut():
    cues = cues_of(["rain"], [[1.0]] * 10, pictures=[*pan(1), *pan(2)])
    assert cues.shots.tolist() == [0] * 5 + [1] * 5
    assert HEIGHT * cues.camera[[4, 5, 9]] == pytest.approx(
        np.array([(16, -8), (0, 0), (16, -8)]), abs=0.5
    )
    assert np.array_equal(cues.camera_since_onset, cues.camera)


def test_what_passes_is_not_the_camera_even_if_it_fills_most_of_the_picture():
    lorry = make.texture(*SIZE, 2)
    frames = [SCENE.copy() for _ in range(20)]
    for number, frame in enumerate(frames[1:], 1):
        frame[10:, : 7 * number] = lorry[10:, -7 * number :]
    (shot,) = path_of(frames).shots
    assert HEIGHT * np.abs(shot.moved).max() < 0.5


def test_roll_and_zoom_are_measured():
    (shot,) = path_of(turned(SCENE, 1.5 * i, 1.2 * 1.02**i) for i in range(-4, 5)).shots
    assert np.degrees([shot.level.stage(i).roll for i in (0, 8)]) == pytest.approx((-6, 6), abs=0.3)
    assert shot.zoom[-1] == pytest.approx(1.02**8, rel=0.01)
    assert shot.stage(0).roll == 0


def test_ground_that_passes_faster_than_the_sky_is_no_roll():
    ways = (np.array([[1, 0.02 * i, 0], [0, 1, 0]]) for i in range(12))
    frames = [cv2.warpAffine(SCENE, way, SIZE[::-1], borderMode=cv2.BORDER_WRAP) for way in ways]
    assert path_of(frames).shots[0].level.stage(0).room == 1


def lit_below(frame):
    return np.concatenate([frame[:40], np.full_like(frame[40:], 255)])


@pytest.mark.parametrize(
    ("count", "spoil"),
    crossed(
        [1, 4],
        [
            lambda frame: cv2.convertScaleAbs(frame, alpha=1.3, beta=40),
            lambda frame: np.full_like(frame, 255),
            np.zeros_like,
            lit_below,
            lambda frame: make.texture(*SIZE, 9),
        ],
    ),
)
def test_the_shot_goes_on_after_a_disturbance(spoil, count):
    frames = pan(1, 10)
    frames[3 : 3 + count] = map(spoil, frames[3 : 3 + count])
    (shot,) = path_of(frames).shots
    assert HEIGHT * shot.moved[-1] == pytest.approx((36, -18), abs=1)
    assert (shot.fades[:, 0] == 1).all()


def test_a_fast_movement_is_no_cut():
    wide = make.texture(HEIGHT, 3 * WIDTH, 1)
    path = path_of(wide[:, left : left + WIDTH] for left in (0, 1, 2, 40, 90, 140, 150, 151, 152))
    assert path.cuts == ()
    assert HEIGHT * path.shots[0].moved[-1, 0] == pytest.approx(-152, abs=2)


def upright(frame):
    return np.pad(frame[:, 66:126], ((0, 0), (66, 66), (0, 0)), constant_values=4)


def beside_a_speaker(frame):
    return np.concatenate([SCENE[:, :80], frame[:, 80:]], 1)


def bright_above(frame):
    return frame // 3 + np.linspace(160, 0, HEIGHT).astype(np.uint8)[:, None, None]


@pytest.mark.parametrize("alike", [upright, beside_a_speaker, bright_above])
def test_a_cut_is_seen_although_much_stays_alike(alike):
    assert path_of(map(alike, [*pan(2), *pan(3)])).cuts == (5,)


def test_a_longer_shot_between_two_of_one_scene_is_one():
    assert path_of([*pan(1), *pan(2, 8), *pan(1)]).cuts == (5, 13)


@pytest.mark.parametrize(("wide", "speed"), [(150, 16), (192, 6), (290, 36)])
def test_a_passer_by_leaves_the_camera_where_it_is(wide, speed):
    coat = np.pad(make.texture(HEIGHT, wide, 2), ((0, 0), (WIDTH, 2 * WIDTH), (0, 0)))
    views = (coat[:, left : left + WIDTH] for left in range(0, wide + WIDTH + 2 * speed, speed))
    (shot,) = path_of([SCENE] * 4 + [np.where(view, view, SCENE) for view in views]).shots
    assert HEIGHT * np.abs(shot.moved).max() < 8


def written(frame, row, level=255):
    frame = frame.copy()
    cv2.putText(frame, "WHEN THE DOG", (4, row), cv2.FONT_HERSHEY_DUPLEX, 0.8, (level,) * 3, 2)
    return frame


def with_ticker(frame, number=0):
    return np.concatenate([frame[:-14], np.roll(make.texture(14, WIDTH, 5), -3 * number, 1) // 2])


def with_logo(frame, _number):
    return cv2.circle(frame.copy(), (165, 25), 16, (230, 30, 30), -1)


@pytest.mark.parametrize("level", [0, 255])
@pytest.mark.parametrize(
    "write",
    [
        lambda frame, level: written(written(frame, 40, level), 65, level),
        lambda frame, level: written(written(frame, 78, level), 230, level),
        lambda frame, level: cv2.rectangle(frame, (8, 30), (184, 55), (level,) * 3, -1),
    ],
)
def test_writing_in_a_bar_is_not_the_picture(write, level):
    frame = write(np.pad(SCENE, ((80, 80), (0, 0), (0, 0)), constant_values=level), 255 - level)
    assert within(path_of([frame]).shots[0].edges, frame.shape) == np.s_[80:188, 0:WIDTH]


LINES = ("We had walked for most of the long morning", "when the dog suddenly found her ball")


def subtitled(frame, line, rows, color):
    for row in rows:
        cv2.putText(frame, line, (14, row), cv2.FONT_HERSHEY_DUPLEX, 0.5, color, 1, cv2.LINE_AA)
        line = line[::-1]
    return cv2.imdecode(cv2.imencode(".jpg", frame, (cv2.IMWRITE_JPEG_QUALITY, 70))[1], 1)


@pytest.mark.parametrize(
    ("rows", "color", "bars"),
    [
        ([208], (255, 255, 255), ((27, 27), (0, 0))),
        ([18], (255, 255, 0), ((27, 27), (0, 0))),
        ([192, 208], (0, 255, 255), ((38, 38), (0, 0))),
        ([193, 209], (255, 255, 255), ((27, 27), (0, 0))),
        ([208], (255, 120, 0), ((0, 0), (48, 48))),
    ],
    ids=["below", "above", "two lines", "across the edge", "pillarbox"],
)
@pytest.mark.parametrize("changes", [False, True])
def test_subtitles_leave_the_bars_where_they_are(rows, color, bars, changes):
    (top, _), (left, _) = bars
    frame = np.pad(cv2.resize(SCENE, (384 - 2 * left, 216 - 2 * top)), (*bars, (0, 0)))
    frames = [subtitled(frame.copy(), line, rows, color) for line in LINES[: 1 + changes]]
    assert (
        within(find_image_edges(frames), frame.shape) == np.s_[top : 216 - top, left : 384 - left]
    )


def test_a_logo_and_a_column_of_writing_are_part_of_a_pillar():
    frame = np.pad(cv2.resize(SCENE, (288, 216)), ((0, 0), (48, 48), (0, 0)))
    cv2.circle(frame, (360, 24), 16, (230, 30, 30), -1)
    frame = subtitled(frame, "HD", range(14, 216, 14), (255, 255, 255))
    assert within(find_image_edges([frame]), frame.shape) == np.s_[0:216, 48:336]


def test_a_thing_before_an_even_wall_has_no_bars():
    frame = SCENE // 16 + np.uint8((60, 140, 50))
    cv2.circle(frame, (30, 40), 12, (230, 40, 40), -1)
    cv2.rectangle(frame, (100, 40), (140, 90), (40, 40, 230), -1)
    assert find_image_edges([frame]) == WHOLE


def test_a_dark_shot_has_bars_despite_subtitles():
    frame = subtitled(np.zeros((216, 384, 3), np.uint8), LINES[0], [208], (255, 255, 255))
    assert has_bars(frame, (0, 0.125, 1, 0.875))
    frame[-20:, :200] = 90
    assert not has_bars(frame, (0, 0.125, 1, 0.875))


def test_a_shot_gives_as_many_images_as_are_asked_for():
    (shot,) = path_of([SCENE] * 33).shots
    found = [list(shot.sample_images(most)) for most in (2, 4, 9)]
    assert found == [[0, 16], [0, 8, 16, 24], [0, 8, 16, 24, 32]]


def test_a_ticker_may_end_a_bar_and_a_white_sky_is_none():
    frame = with_ticker(np.pad(SCENE, ((80, 80), (0, 0), (0, 0))))
    assert within(path_of([frame]).shots[0].edges, frame.shape) == np.s_[80:188, 0:WIDTH]
    assert path_of([lit_below(SCENE)[::-1].copy()]).shots[0].edges == WHOLE


@pytest.mark.long
@pytest.mark.parametrize(("veil", "overlay"), crossed([0, 255], [with_logo, with_ticker]))
def test_an_overlay_hides_no_fade(overlay, veil):
    shown = [0, 0, 0.25, 0.5, 0.75, *[1] * 8, 0.7, 0.4, 0.1, *[0] * 7, 0.2, 0.6, *[1] * 7]
    scenes = [SCENE] * 18 + [SCENE[::-1]] * 14
    faded = (np.uint8(veil + f * (s - 1.0 * veil)) for f, s in zip(shown, scenes, strict=True))
    frames = [overlay(frame, number) for number, frame in enumerate(faded)]
    assert sum(map(len, path_of(frames[:26]).shots)) == 26
    path = path_of(frames)
    assert path.cuts == (23,)
    assert np.concatenate([s.fades[:, 0] for s in path.shots]) == pytest.approx(shown, abs=0.04)


def test_a_moon_and_a_thing_that_comes_closer_are_no_overlays():
    discs = [cv2.circle(0 * SCENE, (96, 54), size, (230,) * 3, -1) for size in range(20, 60, 2)]
    for frames in ([SCENE] * 3 + discs[:1] * 3, discs):
        assert all(shot.fades[:, 0].min() > 0 for shot in path_of(frames).shots)


def test_cuts_are_sought_in_steps_that_begin_within_a_fast_movement():
    changes = 0.2, 0.2, 0.9, 0.2
    assert _cuts([_Step(Match(Motion(), 0.1), False, x, is_break=True) for x in changes]) == [2]
