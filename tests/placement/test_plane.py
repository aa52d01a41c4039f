import cv2
import numpy as np
import pytest

from soundini.rendering.placement.plane import CEILING, FLOOR, UPRIGHT, TiledPlane, track_plane
from soundini.scene.advance import Advance
from soundini.scene.matching import Match, Motion

HEIGHT, WIDTH = 90, 160
POINTS = np.mgrid[4:WIDTH:8, 4:HEIGHT:8].reshape(2, -1).T.astype(float)


def rows(first, stop):
    mask = np.zeros((HEIGHT, WIDTH), np.float32)
    mask[first:stop] = 1
    return mask


def place(plane, x, y):
    point = plane.homography @ (x / HEIGHT, y / HEIGHT, 1)
    return point[:2] / point[2]


def tiles_in_a_pixel(plane, y):
    return place(plane, 81, y)[0] - place(plane, 80, y)[0]


def match_of(moves, motion):
    """Return the tracks of POINTS, given their moves in pixels."""
    centred = POINTS - (WIDTH / 2, HEIGHT / 2)
    return Match(
        motion, 1.0, np.column_stack([centred / HEIGHT, moves / HEIGHT, np.ones(len(moves))])
    )


def warp(points, homography):
    return cv2.perspectiveTransform(np.array([points], float), np.array(homography, float))[0]


@pytest.mark.parametrize(("orientation", "near", "far"), [(FLOOR, 88, 41), (CEILING, 41, 88)])
def test_a_material_shrinks_towards_the_horizon(orientation, near, far):
    plane = TiledPlane.fit(rows(40, 90), orientation)
    scale = tiles_in_a_pixel(plane, near) / tiles_in_a_pixel(plane, far)
    assert scale == pytest.approx(orientation.far, abs=0.03)


def test_a_patch_of_ground_takes_its_perspective_from_the_horizon():
    plane = TiledPlane.fit(rows(70, 90), FLOOR, vanishing=30 / HEIGHT)
    assert tiles_in_a_pixel(plane, 89) / tiles_in_a_pixel(plane, 70) == pytest.approx(
        40 / 59, abs=0.02
    )


def test_the_ground_is_followed_past_a_figure_that_moves_otherwise():
    onwards = [(1.01, 0.02, -3), (0, 1.02, -1), (0, 2e-4, 1)]
    moves = warp(POINTS, onwards) - POINTS
    moves[(abs(POINTS - (35, 65)) < 15).all(1)] = (3, 0)
    before, after = track_plane([rows(40, 90)] * 2, [match_of(moves, Motion(-2 / HEIGHT))], FLOOR)
    for point in ((30, 60), (120, 85)):
        off = place(after, *warp([point], onwards)[0]) - place(before, *point)
        assert np.abs(off).max() < 0.25 * tiles_in_a_pixel(before, point[1])


@pytest.mark.long
def test_an_endless_zoom_does_not_blow_the_material_up():
    zoom = match_of(0.01 * (POINTS - (80, 45)), Motion(0j, 0.01 + 0j))
    first, *_, last = track_plane([rows(0, 90)] * 301, [zoom] * 300, UPRIGHT)  # twenty times
    assert 0.4 < tiles_in_a_pixel(last, 45) / tiles_in_a_pixel(first, 45) < 0.8


def test_tiles_pass_below_a_camera_that_drives_and_keep_their_size():
    still, advance = match_of(0 * POINTS, Motion()), Advance(0j, 0.4, Motion())
    first, *_, before, after = track_plane(
        [rows(45, 90)] * 101, [still] * 100, FLOOR, advances=[advance] * 100
    )
    assert place(after, 80, 70) == pytest.approx(place(before, 80, 67.5), abs=0.003)
    assert tiles_in_a_pixel(after, 80) == pytest.approx(tiles_in_a_pixel(first, 80))
