import numpy as np
import pytest
from scipy import ndimage

import media_factory as make
from soundini.base.boxes import Box, bounds
from soundini.errors import MaskError
from soundini.scene.masks.shapes import dilate, feather, overlay, shape_mask

SIZE = (60, 80)
DISC = make.disc_mask((80, 100), 15)
OUTSIDE = ndimage.distance_transform_edt(DISC == 0)


def test_a_box_covers_its_pixels_and_no_others():
    mask = shape_mask("box", "10,20,30,15", SIZE)
    expected = np.zeros(SIZE, np.float32)
    expected[20:35, 10:40] = 1
    assert mask.dtype == np.float32
    assert np.array_equal(mask, expected)
    half = shape_mask("box", "10.5,20.25,30,15", SIZE)
    assert half[25, 10] == half[25, 40] == 0.5
    assert half[20, 25] == 0.75


@pytest.mark.parametrize(
    ("kind", "text", "area"),
    [
        ("box", "10.5,20.25,30,15", 450),
        ("ellipse", "40,30,20,10", np.pi * 200),
        ("polygon", "10,10,50,10,30,40", 600),
        ("polygon", "10,10,50,10,50,40,10,40", 1200),
    ],
)
def test_areas_are_right(kind, text, area):
    mask = shape_mask(kind, text, SIZE)
    assert mask.sum() == pytest.approx(area, rel=0.03)
    assert 0 <= mask.min() <= mask.max() == 1


def test_edges_are_antialiased():
    mask = shape_mask("ellipse", "40,30,20,10", SIZE)
    assert len(np.unique(mask)) > 8


@pytest.mark.parametrize(
    ("kind", "fractions", "pixels"),
    [
        ("box", "0.25,0.5,0.5,0.25", "20,30,40,15"),
        ("box", "0,0,1.0,1", "0,0,80,60"),
        ("box", "25%, 50%, 50%, 25%", "(20 30 40 15)"),
        ("box", "0.25;0.5;0.5;0.25", "[20, 30, 40, 15]"),
        ("box", "25%, 0, 50%, 25%", "20,0,40,15"),
        ("box", "0,25; 0,5; 0,5; 0,25", "20,30,40,15"),
        ("ellipse", "0,5 0,5 0,25 ,25", "40,30,20,15"),
        ("ellipse", "0.5,0.5,0.25,.25", "40,30,20,15"),
        ("polygon", "0.1,0.1,0.9,0.1,0.5,0.9", "8,6,72,6,40,54"),
    ],
)
def test_fractions_are_of_the_frame(kind, fractions, pixels):
    assert np.array_equal(shape_mask(kind, fractions, SIZE), shape_mask(kind, pixels, SIZE))


def test_whole_numbers_are_pixels():
    assert shape_mask("box", "0,0,1,1", SIZE).sum() == pytest.approx(1, abs=0.6)


def test_a_shape_may_stick_out():
    mask = shape_mask("box", "-100,-100,120,110", SIZE)
    assert mask[:9, :19].min() == 1
    assert mask[12:].max() == 0
    assert shape_mask("box", "-1e9,-1e9,2e9,2e9", SIZE).min() == 1


@pytest.mark.parametrize(
    ("kind", "text", "words"),
    [
        ("box", "1,2,3", "write it as x,y,w,h"),
        ("box", "25%,10,50%,25%", "write it as x,y,w,h"),
        ("box", "1,2,three,4", "write it as x,y,w,h"),
        ("box", "", "write it as x,y,w,h"),
        ("box", "1,2,nan,4", "write it as x,y,w,h"),
        ("ellipse", "1,2,inf,4", "write it as cx,cy,rx,ry"),
        ("box", "1,2,0,4", "no area"),
        ("ellipse", "10,10,5,-5", "no area"),
        ("polygon", "1,2,3,4", "write it as x1,y1"),
        ("polygon", "1,2,3,4,5,6,7", "write it as x1,y1"),
        ("box", "500,500,10,10", "outside the 80x60 frame"),
        ("polygon", "-9,-9,-5,-9,-5,-5", "outside the 80x60 frame"),
    ],
)
def test_bad_shapes(kind, text, words):
    with pytest.raises(MaskError, match=words) as error:
        shape_mask(kind, text, SIZE)
    assert "\n" not in str(error.value)


@pytest.mark.parametrize("pixels", [1, 3, 8])
def test_dilating_grows_by_a_disc(pixels):
    grown = dilate(DISC, pixels)
    assert (grown[pixels >= OUTSIDE] == 1).all()
    assert (grown[pixels + 1 < OUTSIDE] == 0).all()
    shrunk = dilate(DISC, -pixels)
    assert shrunk.sum() < DISC.sum()
    assert (shrunk <= DISC).all()
    assert np.abs(dilate(shrunk, pixels) - DISC).mean() < 0.01
    assert np.array_equal(dilate(DISC, 0), DISC)


def test_eroding_does_not_eat_from_the_border_of_the_frame():
    assert dilate(np.ones((20, 20), np.float32), -3).min() == 1


@pytest.mark.parametrize("pixels", [1, 4.5, 12])
def test_feathering_stays_within_its_reach(pixels):
    soft = feather(DISC, pixels)
    assert soft.dtype == np.float32
    assert (soft[pixels <= OUTSIDE] == 0).all()
    assert (soft[DISC == 1] == 1).all()
    assert soft.min() >= 0
    assert soft.max() <= 1
    ring = (OUTSIDE > 0) & (pixels > OUTSIDE)
    order = np.argsort(OUTSIDE[ring])
    assert (np.diff(soft[ring][order]) <= 1e-3).all()


def test_feathering_nothing_or_by_nothing():
    assert not feather(np.zeros((8, 8), np.float32), 5).any()
    assert np.array_equal(feather(DISC, 0), DISC)


def test_bounds():
    assert bounds(DISC) == Box(35, 25, 31, 31)
    assert bounds(np.zeros((4, 4))) is None
    single = np.zeros((5, 7))
    single[2, 3] = 1e-3
    assert bounds(single) == Box(3, 2, 1, 1)


def test_the_overlay_tints_inside_and_dims_outside():
    frame = make.texture(80, 100)
    picture = overlay(frame, DISC)
    assert picture.shape == frame.shape
    assert picture.dtype == np.uint8
    assert picture[0].mean() < 0.7 * frame[0].mean()
    inside = dilate(DISC, -3) == 1
    change = picture[inside].astype(float).mean(0) - frame[inside].astype(float).mean(0)
    assert change[0] > 20
    assert change[2] < -20
    assert (picture == 255).all(-1).sum() > 60


def test_feathering_does_not_fill_a_small_hole():
    mask = np.ones((200, 300), np.float32)
    mask[10:34, 250:290] = 0
    assert not feather(mask, 20)[14:30, 254:286].any()
