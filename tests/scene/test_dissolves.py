"""A dissolve or a wipe divides two shots, and their edits are mixed in the same way."""

import cv2
import numpy as np
import pytest

import media_factory as make
from cue_factory import path_of
from soundini import SoundEditor
from soundini.media.layer import layer
from soundini.scene.footage import FrameInfo, _clear_frames

SIZE = 108, 192
Y, X = np.mgrid[-1 : 1 : SIZE[0] * 1j, -1 : 1 : SIZE[1] * 1j]


def scene(seed):
    """Return a picture with large shapes and a fine texture."""
    shapes = np.random.default_rng(seed).uniform(0, 255, (9, 16, 3)).astype(np.float32)
    return 0.6 * cv2.resize(shapes, SIZE[::-1]) + 0.4 * make.texture(*SIZE, seed)


def film(frames):
    return [np.clip(frame, 0, 255).astype(np.uint8) for frame in frames]


def ramp(count):
    """Return the share of the second shot in ten clear frames, some mixed ones, and ten more."""
    return np.clip((np.arange(count + 20) - 9) / (count + 1), 0, 1)


def later_weights(shots):
    """Return how much each pixel of each frame shows of the second shot."""
    first, second = (
        [edge.weights(SIZE) if (edge := shot.edge(n)) else np.ones(SIZE) for n in range(len(shot))]
        for shot in shots
    )
    return np.concatenate([1 - np.array(first), second])


@pytest.mark.parametrize(("count", "speed"), [(3, 0), (6, 1), (12, 0), (30, 0)])
def test_the_next_shot_begins_in_the_middle(count, speed):
    shares, first, second = ramp(count), scene(1), scene(2)
    mixed = ((1 - x) * np.roll(first, speed * n, 1) + x * second for n, x in enumerate(shares))
    shots = path_of(film(mixed)).shots
    assert [shot.first for shot in shots] == [0, 10 + count // 2]
    assert np.allclose(later_weights(shots), shares[:, None, None], atol=1e-6)
    assert not any(shot.edge(frame) for shot in shots for frame in shot.copies)


@pytest.mark.parametrize(
    "changed",
    [
        lambda picture, share: picture * (1 - 0.7 * share),
        lambda picture, share: cv2.GaussianBlur(picture, (0, 0), 0.1 + 6 * share),
        lambda picture, share: np.roll(picture, round(96 * share), 1),
    ],
    ids=["light", "focus", "pan"],
)
def test_other_gradual_changes_are_no_dissolves(changed):
    (shot,) = path_of(film(changed(scene(1), share) for share in ramp(12))).shots
    assert not shot.dissolved.any()


def wiped(first, second, order, share, softness=0.01):
    """Show the second picture where ``order`` is lowest."""
    order = (order - order.min()) / np.ptp(order)
    weight = ((share * (1 + softness) - order) / softness).clip(0, 1)[..., None]
    return (1 - weight) * first + weight * second


@pytest.mark.parametrize(
    ("order", "count", "softness", "speed"),
    [
        pytest.param(X, 12, 0.01, 1, id="rightwards"),
        pytest.param(-X, 30, 0.01, 0, id="slowly leftwards"),
        pytest.param(-Y, 6, 0.01, 2, id="quickly upwards"),
        pytest.param(Y, 16, 0.3, 0, id="softly downwards"),
        pytest.param(X - 0.6 * Y, 12, 0.1, 1, id="slanted"),
        pytest.param(abs(X), 12, 0.01, 0, id="barn doors"),
        pytest.param(-np.hypot(16 * X, 9 * Y), 12, 0.1, 0, id="closing iris"),
        pytest.param(np.maximum(X, -Y), 12, 0.01, 0, id="from a corner"),
        pytest.param(np.arctan2(16 * X, 9 * Y), 12, 0.01, 0, id="clock"),
    ],
)
def test_the_next_shot_begins_in_the_middle_of_a_wipe(order, count, softness, speed):
    shares, first, second = ramp(count), scene(1), scene(2)
    frames = (
        wiped(np.roll(first, speed * n, 1), second, order, x, softness)
        for n, x in enumerate(shares)
    )
    shots = path_of(film(frames)).shots
    assert [shot.first for shot in shots] == pytest.approx([0, 10 + count // 2], abs=1)
    weights = np.array([wiped(0, 1, order, x, softness)[..., 0] for x in shares])
    assert abs(later_weights(shots) - weights).mean((1, 2)).max() < 0.03
    assert all(abs(shares[shot.first + n] - 0.5) > 0.4 for shot in shots for n in shot.copies)


def test_a_wipe_is_found_between_bars():
    frames = film(wiped(scene(1), scene(2), X, share)[:, ::3] for share in ramp(12))
    upright = (np.pad(frame, ((0, 0), (64, 64), (0, 0))) for frame in frames)
    assert path_of(upright).cuts == pytest.approx((16,), abs=1)


def covered(picture, thing, share):
    """Push a thing over a picture from the left."""
    return wiped(picture, np.roll(thing, round(share * SIZE[1]), 1), X, share)


@pytest.mark.parametrize(
    "changed",
    [
        lambda a, b, share: np.hstack([a, b])[:, round(share * SIZE[1]) :][:, : SIZE[1]],
        covered,
        lambda a, b, share: covered(a, cv2.GaussianBlur(b, (0, 0), 10) / 2, share),
        lambda a, b, share: covered(a, b[:, :1].repeat(SIZE[1], 1), share),
        lambda a, b, share: wiped(a, a / 3, X, share),
        lambda a, b, share: wiped(a, np.vstack([a[:72], b[72:]]), X, share),
    ],
    ids=["pan past a corner", "lorry", "blurred coat", "striped train", "shadow", "banner"],
)
def test_other_edges_that_cross_the_frame_are_no_wipes(changed):
    first, second = scene(1), scene(2) / 2
    (shot,) = path_of(film(changed(first, second, share) for share in ramp(16))).shots
    assert not shot.dissolved.any()


def test_a_scene_that_returns_from_behind_a_steady_edge_is_one_shot():
    shares = np.r_[ramp(6)[:-8], ramp(6)[-9::-1]]
    assert path_of(film(wiped(scene(1), scene(2), X, share) for share in shares)).cuts == ()


def test_a_cut_is_no_wipe():
    frames = (np.roll(scene(1 + n // 16), n, 1) for n in range(32))
    shots = path_of(film(frames)).shots
    assert [shot.first for shot in shots] == [0, 16]
    assert not any(shot.dissolved.any() for shot in shots)


def looked_at(frames):
    frame_infos = [
        FrameInfo(shot.first + frame, index, is_hidden=is_hidden, edge=shot.edge(frame))
        for index, shot in enumerate(path_of(frames).shots)
        for frame, is_hidden in enumerate(shot.is_hidden)
    ]
    return np.array(list(_clear_frames(zip(frame_infos, frames, strict=True))))


def test_figures_are_looked_for_in_the_nearest_frames_that_are_not_mixed():
    frames = film((1 - x) * scene(1) + x * scene(2) for x in ramp(6))
    assert np.array_equal(looked_at(frames), [frames[0]] * 13 + [frames[-1]] * 13)


def test_figures_move_on_their_side_of_a_wipe():
    first, second = ([np.roll(scene(seed), n, 0) for n in range(32)] for seed in (1, 2))
    frames = np.array(film(map(wiped, first, second, [X] * 32, ramp(12), strict=True)))
    scenes = looked_at(frames)
    assert np.array_equal(scenes[:15, :, -80:], frames[:15, :, -80:])
    assert np.array_equal(scenes[17:, :, :80], frames[17:, :, :80])
    assert np.array_equal(scenes[14, :, :8], frames[9, :, :8])


@pytest.mark.long
@pytest.mark.parametrize("look", [{"effect": "night"}, {"text": "marble"}], ids=str)
def test_each_side_of_a_wipe_has_all_of_its_own_edit_and_none_of_the_other(look):
    shares, order = ramp(12), X - 0.3 * Y
    frames = np.stack(film(wiped(scene(1), scene(2), order, x) for x in shares))
    masks = np.zeros(frames.shape[:3], np.float32)
    masks[shares < 0.5, :40] = masks[shares >= 0.5, -40:] = 1
    edited = SoundEditor.from_pretrained()(frames, mask=masks, **look).frames
    alpha = layer(frames, edited)[..., 3]
    for n in range(11, 21):
        is_later = wiped(0, 1, order, shares[n] - 0.03)[..., 0] == 1
        is_earlier = wiped(0, 1, order, shares[n] + 0.03)[..., 0] == 0
        for side, own, clear in ((is_earlier, Y < -0.5, 9), (is_later, Y > 0.5, 22)):
            if (side & own).sum() > 100:
                assert alpha[n][side & own].mean() > 0.8 * alpha[clear][side & own].mean() > 20
            assert alpha[n][side & own[::-1]].max(initial=0) < 8


@pytest.mark.long
def test_each_shot_has_its_own_edit_and_they_cross_fade():
    shares = ramp(7)
    frames = np.stack(film((1 - x) * scene(1) + x * scene(2) for x in shares))
    masks = np.zeros(frames.shape[:3], np.float32)
    masks[shares < 0.5, :, :60] = masks[shares >= 0.5, :, -60:] = 1
    edited = SoundEditor.from_pretrained()(frames, mask=masks, effect="night").frames
    change = np.abs(edited.astype(float) - frames)
    left, right = change[:, :, :50].mean((1, 2, 3)), change[:, :, -50:].mean((1, 2, 3))
    assert left[9:18] / left[9] == pytest.approx(1 - shares[9:18], abs=0.12)
    assert right[9:18] / right[17] == pytest.approx(shares[9:18], abs=0.12)
