"""Mattes in fades, in flickering light and in coloured light."""

import cv2
import numpy as np
import pytest

from lawn import PERSON, parse_by_colour, view
from soundini.scene.exposure import brighten
from soundini.scene.footage import FrameInfo, attach_mattes
from soundini.scene.mattes import READ_AHEAD, matte_source
from soundini.scene.parser import SceneParser
from soundini.scene.parts import PARTS
from soundini.scene.postproduction import measure_fades
from soundini.scene.stage import Stage

PATCH = np.s_[45:65, 70:110]
RISE = [0.1, 0.3, 0.5, 0.7, 0.9, 1, 1]


@pytest.fixture(autouse=True)
def pictures_are_parsed_once(monkeypatch):
    monkeypatch.setattr(SceneParser, "parse_resized", parse_by_colour)


def faded(shown, veil):
    """Fade the lawn. As in a compressed video, a patch of it loses its colour in the faintest frames."""
    scene = view().copy()
    if shown < 0.2:
        scene[PATCH] = cv2.cvtColor(scene[PATCH], cv2.COLOR_RGB2GRAY)[..., None]
    return np.uint8(np.rint(veil + shown * (scene - np.float32(veil))))


@pytest.mark.parametrize(
    ("shown", "veil"),
    [([0, *RISE], 0), ([0, *RISE], 255), ([1, 1, 0.5, 0.15, 0.1], 0), ([0.7, 0.4, 0.15, 0.1], 0)],
    ids=["from black", "from white", "out", "already fading"],
)
def test_a_fade_leaves_no_hole_in_the_ground(shown, veil):
    frame_infos = [FrameInfo(n, stage=Stage(shown=each, veil=veil)) for n, each in enumerate(shown)]
    along = attach_mattes(matte_source(), [faded(each, veil) for each in shown], frame_infos)
    for each, seen in zip(shown, along, strict=True):
        assert seen.stage.shown == each
        if each:
            assert seen.layers().ground[PATCH].min() > 0.65
            assert seen.layers().front[PERSON].mean() > 0.85


def test_a_moving_scene_fades_from_white_but_a_tilt_from_the_sky_does_not():
    scenes = np.random.default_rng(0).uniform(20, 220, (len(RISE), 2000))
    shown = np.array(RISE)[:, None]
    assert measure_fades(255 + shown * (scenes - 255))[:, 0] == pytest.approx(RISE, abs=0.05)
    assert measure_fades(np.where(np.linspace(0, 1, 2000) < shown**3, scenes, 255))[:, 0].min() == 1


def test_a_long_fade_is_not_held_in_memory():
    frame_infos = (FrameInfo(n, stage=Stage(shown=0.1 + n / 200)) for n in range(100))
    next(attach_mattes(matte_source(), [0 * view()] * 100, frame_infos))
    assert next(frame_infos).number <= 2 * READ_AHEAD


@pytest.mark.parametrize("gains", [(1, 0.7, 1, 0.7, 1, 0.7), (1, 1, 1, 0.7, 0.7, 0.7)])
def test_mattes_are_carried_through_a_change_of_exposure(gains):
    frames = [np.uint8(gain * view()) for gain in gains]
    frames[3][PATCH] = np.uint8(0.7 * cv2.cvtColor(view()[PATCH], cv2.COLOR_RGB2GRAY))[..., None]
    for seen in attach_mattes(matte_source(), frames):
        assert seen.layers().ground[PATCH].min() > 0.65


@pytest.mark.parametrize("lamp", [(0.7, 0.2, 0.17), (0.15, 0.22, 0.65), (0.5, 0.25, 0.1)])
def test_a_figure_is_found_in_dim_coloured_light(lamp):
    lit = view().copy()
    lit[:, 100:] = 215
    noise = np.random.default_rng(0).normal(0, 2, lit.shape)
    dim = np.uint8((cv2.resize(lit * lamp + noise, (640, 360))).clip(0))
    bright, found = (matte_source().parts(x).argmax(0)[:, :140] for x in (lit, dim))
    assert (bright == found).mean() > 0.95


def test_a_doubtful_figure_counts_only_in_the_dark(monkeypatch):
    parts = np.zeros((len(PARTS), 112, 192), np.float32)
    parts[PARTS.index("person")], parts[PARTS.index("other")] = 0.35, 0.65
    monkeypatch.setattr(SceneParser, "parse_resized", lambda *_: parts)
    lit, dark = (matte_source().parts(view() // n)[PARTS.index("person")] for n in (1, 5))
    assert lit.max() < 0.5 < dark.min()


@pytest.mark.parametrize(
    ("scene", "figure"),
    [((240, 110, 30), 10), ((70, 150, 40), 60), ((10, 40, 200), (200, 150, 130))],
    ids=["sunset", "lawn", "blue screen"],
)
def test_a_colourful_scene_in_good_light_keeps_its_colours(scene, figure):
    picture = np.full_like(view(), scene)
    picture[PERSON] = figure
    assert brighten(picture) is picture
