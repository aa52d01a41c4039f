import tracemalloc

import cv2
import numpy as np
import pytest

import media_factory as make
from soundini.base.optical_flow import estimate_flow
from soundini.scene.tracking import move_mask, track_masks
from thinning import extra

STEP = 2


def overlap(one, other):
    """Intersection over union."""
    a, b = one >= 0.5, other >= 0.5
    return (a & b).sum() / (a | b).sum()


def known_flow(here, there):
    """All moves right by ``STEP`` a frame; which way tells the brightness."""
    forward = int(there[0, 0, 0]) > int(here[0, 0, 0])
    flow = np.zeros((*here.shape[:2], 2), np.float32)
    flow[..., 0] = STEP if forward else -STEP
    return flow


@pytest.fixture
def with_known_flow(monkeypatch):
    monkeypatch.setattr("soundini.scene.tracking.estimate_flow", known_flow)


def numbered(count, size=(40, 120)):
    return [np.full((*size, 3), i, np.uint8) for i in range(count)]


def bar(at, size=(40, 120)):
    mask = np.zeros(size, np.float32)
    mask[10:30, at : at + 20] = 1
    return mask


def test_dis_measures_a_known_motion():
    frames = make.moving_frames(2, (96, 128), motion=(1, 3))
    flow = estimate_flow(*frames)
    middle = flow[20:-20, 20:-20]
    assert np.abs(np.median(middle, (0, 1)) - (3, 1)).max() < 0.2
    assert np.array_equal(estimate_flow(*frames), flow)


@pytest.mark.parametrize("keys", [(0,), (9,), (4,), (0, 9), (0, 4, 9), (3, 7)])
@pytest.mark.usefixtures("with_known_flow")
def test_a_known_flow_carries_masks_exactly(keys):
    keyframes = {5 + k: bar(10 + STEP * k) for k in keys}
    masks = list(track_masks(keyframes, keyframes.__getitem__, numbered(10), first=5))
    assert len(masks) == 10
    for i, mask in enumerate(masks):
        assert mask.dtype == np.float32
        assert np.abs(mask - bar(10 + STEP * i)).max() < 0.01


@pytest.mark.usefixtures("with_known_flow")
def test_between_keyframes_the_nearer_one_weighs_more():
    keyframes = {0: bar(10), 4: bar(60)}
    masks = list(track_masks(keyframes, keyframes.__getitem__, numbered(5)))
    first, second = (10, 18), (10, 68)
    for i, mask in enumerate(masks[1:-1], 1):
        assert mask[20, 10 + STEP * i + 9] == pytest.approx(1 - i / 4, abs=0.02)
        assert mask[20, 60 - STEP * (4 - i) + 9] == pytest.approx(i / 4, abs=0.02)
    assert masks[0][first] == 1
    assert masks[-1][second] == 1


@pytest.mark.long
@pytest.mark.parametrize("keys", [extra((0,)), (0, 23), (12,)])
def test_a_moving_disc_is_followed(keys):
    frames, truth = make.moving_disc(24, (96, 160), step=STEP)
    tracked = list(track_masks(keys, truth.__getitem__, frames))
    assert len(tracked) == 24
    assert min(overlap(a, b) for a, b in zip(tracked, truth, strict=True)) > 0.95
    held = overlap(truth[keys[0]], truth[-1] if keys[0] < 12 else truth[0])
    assert held < 0.6


def test_a_zoom_carries_the_mask_with_it():
    ground, mask = make.texture(160, 200), make.disc_mask((160, 200), 30)
    frames, truth = [], []
    for i in range(12):
        zoom = cv2.getRotationMatrix2D((100, 80), 0.5 * i, 1.015**i)
        frames.append(cv2.warpAffine(ground, zoom, (200, 160), borderMode=cv2.BORDER_REFLECT))
        truth.append(cv2.warpAffine(mask, zoom, (200, 160)))
    tracked = list(track_masks([0], lambda _: mask, frames))
    assert min(overlap(a, b) for a, b in zip(tracked, truth, strict=True)) > 0.88
    assert overlap(truth[0], truth[-1]) < 0.75


@pytest.mark.parametrize("step", [9, 16])
def test_a_stroke_keeps_its_shape_in_a_fast_pan_and_leaves_no_trail(step):
    ground, mask = make.texture(180, 500), np.zeros((180, 320), np.float32)
    cv2.line(mask, (250, 120), (280, 125), 1, 24)
    frames = [ground[:, step * i : step * i + 320] for i in range(6)]
    *_, last = track_masks([0], lambda _: mask, frames)
    assert overlap(last, np.roll(mask, -5 * step, 1)) > 0.95


def test_a_still_scene_keeps_its_mask():
    frames = [make.texture(64, 96)] * 10
    masks = list(track_masks([0], lambda _: make.disc_mask(), frames))
    assert overlap(masks[-1], make.disc_mask()) > 0.97


@pytest.mark.usefixtures("with_known_flow")
def test_masks_larger_than_the_frames_of_the_flow():
    mask = cv2.resize(bar(10), None, fx=2, fy=2, interpolation=cv2.INTER_NEAREST)
    moved = move_mask(mask, *numbered(2))
    assert np.abs(moved - np.roll(mask, 2 * STEP, 1)).max() < 0.01


@pytest.mark.parametrize("last", [False, True])
@pytest.mark.usefixtures("with_known_flow")
def test_memory_does_not_grow_with_length(last):
    def peak(count):
        frames = (np.full((64, 96, 3), i % 200, np.uint8) for i in range(count))
        keyframes = {0: make.disc_mask()} | ({count - 1: make.disc_mask()} if last else {})
        tracemalloc.start()
        for _ in track_masks(keyframes, keyframes.__getitem__, frames):
            pass
        top = tracemalloc.get_traced_memory()[1]
        tracemalloc.stop()
        return top

    peak(10)
    assert peak(150) < peak(15) + 4 * 64 * 96 * 3
