"""Exact figures take the place of the parser's."""

from dataclasses import replace
from types import SimpleNamespace

import cv2
import numpy as np
import pytest

from cue_factory import footage
from soundini.scene.figures import FigureTracker
from soundini.scene.layers import Layers
from soundini.scene.objects.followed import _as_things, _open_gaps, _with_exact, things_of
from soundini.scene.objects.jumps import JumpHeights
from soundini.scene.objects.prompts import standing_things
from soundini.scene.parts import PARTS

SIZE = 90, 160
GREY = np.full((*SIZE, 3), 0.5, np.float32)
DANCER = np.s_[20:85, 70:90]
PORTRAIT = np.s_[10:, 50:110]


def layers_of(*parsed, followed=DANCER, hole=np.s_[:0], doubtful=np.s_[:0]):
    """Return the layers of a frame in which the parser sees people in some boxes, and one box is followed."""
    parts = np.zeros((len(PARTS), *SIZE), np.float32)
    for box in parsed:
        parts[PARTS.index("person")][box] = 1
    parts[PARTS.index("person")][doubtful] = 0.85
    parts[PARTS.index("ground")] = 1 - parts.sum(0)
    alpha = np.zeros(SIZE, np.float32)
    alpha[followed] = 1
    alpha[hole] = 0
    mattes = _with_exact(parts, [alpha], FigureTracker(), is_portrait=followed == PORTRAIT)
    assert mattes.parts.sum(0) == pytest.approx(1, abs=1e-3)
    return Layers(mattes.parts, GREY, figures=mattes.figures), alpha


def test_the_rim_of_the_parser_goes_and_what_it_missed_comes():
    layers, alpha = layers_of(np.s_[18:60, 68:92])
    assert np.abs(layers.front - alpha).max() < 0.01


def test_a_crowd_behind_a_figure_keeps_its_own_depth():
    layers, _ = layers_of(DANCER, np.s_[25:45, 10:150])
    hidden = layers.hiding(65)
    assert hidden[35, 80] > 0.99
    assert hidden[35, 30] == hidden[35, 130] == 0
    assert layers.hiding(40)[35, 30] > 0.99


def test_a_bit_of_wall_beside_a_portrait_goes_and_other_people_stay():
    wall, friend, passer_by = np.s_[70:, 35:50], np.s_[20:, 110:150], np.s_[20:50, 5:15]
    layers, _ = layers_of(PORTRAIT, friend, passer_by, followed=PORTRAIT, doubtful=wall)
    assert layers.front[wall].max() < 0.01
    assert min(layers.front[friend].mean(), layers.front[passer_by].mean()) > 0.9


def test_what_a_portrait_holds_stays_although_it_is_not_followed():
    cup = np.s_[70:, 35:50]
    assert layers_of(PORTRAIT, cup, followed=PORTRAIT)[0].front[cup].mean() > 0.9


def test_a_hole_in_a_portrait_closes_unless_the_parser_sees_it_too():
    hole = np.s_[40:42, 70:90]
    whole, _ = layers_of(PORTRAIT, followed=PORTRAIT, hole=hole)
    parted, _ = layers_of(np.s_[10:40, 50:110], np.s_[42:, 50:110], followed=PORTRAIT, hole=hole)
    assert whole.front[hole].min() > 0.99
    assert parted.front[hole].max() < 0.01


def test_a_matte_that_has_slipped_off_its_figure_is_left_to_the_parser():
    runner = np.s_[20:85, 120:140]
    layers, _ = layers_of(runner)
    assert layers.front[DANCER].max() == 0
    assert layers.front[runner].mean() > 0.9


def test_a_hole_under_an_arm_opens_if_it_looks_like_the_ground():
    body, gap, patch = np.s_[20:85, 50:110], np.s_[40:60, 56:64], np.s_[40:60, 90:98]
    parts, alpha = np.zeros((len(PARTS), *SIZE), np.float32), np.zeros(SIZE, np.float32)
    picture = np.full((*SIZE, 3), (90, 170, 70), np.uint8)
    parts[PARTS.index("person")][body] = alpha[body] = 1
    parts[PARTS.index("ground")] = 1 - alpha
    picture[body], picture[gap] = (200, 70, 60), picture[0, 0]
    alpha[gap] = alpha[patch] = 0
    mattes = _with_exact(_open_gaps(parts, [alpha], picture), [alpha], None, is_portrait=True)
    layers = mattes.layers(picture / np.float32(255))
    assert layers.ground[gap][2:-2, 2:-2].min() > 0.9
    assert layers.front[patch][2:-2, 2:-2].min() > 0.9


def test_a_followed_trunk_hides_only_what_stands_behind_it_and_is_no_figure():
    parts, trunk = np.zeros((len(PARTS), *SIZE), np.float32), np.s_[:70, 70:80]
    parts[PARTS.index("ground")][40:] = parts[PARTS.index("plants")][:40] = 1
    parts[:, *trunk] = np.eye(len(PARTS))[PARTS.index("plants"), :, None, None]
    ((_, prompt),) = standing_things(0, parts)
    alpha = np.zeros(SIZE, np.float32)
    alpha[trunk] = 1
    assert alpha[int(prompt.y * SIZE[0]), int(prompt.x * SIZE[1])]
    layers = Layers(parts, GREY, figures=tuple(_as_things([alpha], parts, -1)))
    assert layers.hiding(50)[trunk].min() == 1
    assert layers.hiding(85).max() == layers.front.max() == 0
    assert layers.background.min() == 1


def test_a_wall_between_two_figures_is_not_followed_as_a_thing():
    parts, trunk = np.zeros((len(PARTS), *SIZE), np.float32), np.s_[:70, 70:80]
    parts[PARTS.index("ground")][40:] = parts[PARTS.index("plants")][:40] = 1
    for place, part in (
        (trunk, "plants"),
        (np.s_[:45, 5:15], "person"),
        (np.s_[:45, 30:40], "person"),
    ):
        parts[:, *place] = np.eye(len(PARTS))[PARTS.index(part), :, None, None]
    ((_, prompt),) = standing_things(0, parts)
    assert 70 <= prompt.x * SIZE[1] < 80


def lifts(feet, tilts=0):
    """Return the jump heights of a figure of 30 rows in 100, filmed by a camera that has tilted up by some rows."""
    film, rows = footage(len(feet)), np.indices((100, 4), np.float32)[0]
    (shot,), tilts = film.camera.shots, np.broadcast_to(tilts, len(feet))
    shot.moved[:, 1] = tilts / 100
    found = JumpHeights(film, shot, lambda n: 15 - np.abs(rows + 15.5 - feet[n] - tilts[n]))
    return np.array([*map(found.at, range(len(feet)))])


def test_a_figure_is_in_the_air_during_a_jump_and_not_while_it_walks_nearer():
    assert lifts([*[80] * 16, 70, 60, 70, *[80] * 16])[15:20] == pytest.approx(
        [0, 0.1, 0.2, 0.1, 0], abs=0.01
    )
    assert lifts(range(50, 90)).max() < 0.01


JUMP = np.pad(np.round(25 * (1 - np.linspace(-1, 1, 19) ** 2)), 24)


@pytest.mark.parametrize("follows", [0, 1], ids=["still", "followed"])
@pytest.mark.parametrize(
    "seen", [np.s_[30:], np.s_[36:], np.s_[:30], np.s_[:37]], ids=lambda x: f"{x.start}-{x.stop}"
)
def test_a_jump_at_either_end_of_a_shot_is_measured(seen, follows):
    jump = JUMP[seen]
    assert lifts(80 - jump, follows * jump) == pytest.approx(jump / 100, abs=0.015)


def test_a_jump_towards_the_camera_lasts_until_the_landing():
    ground = np.round(np.interp(range(len(JUMP)), (24, 42), (60, 80)))
    assert lifts(ground - JUMP) == pytest.approx(JUMP / 100, abs=0.025)


@pytest.mark.parametrize(
    "feet",
    [
        pytest.param(80 - 3 * (np.arange(48) % 8 < 3), id="strides"),
        pytest.param(50 + 5 * (np.arange(60) // 12), id="steps"),
        pytest.param(np.interp(range(48), (0, 12), (70, 80)), id="stops"),
        pytest.param(35 + 60 / (1 + np.arange(48) / 8), id="drives off"),
    ],
)
@pytest.mark.parametrize("way", [1, -1], ids=["forwards", "backwards"])
def test_whoever_walks_or_drives_stays_on_the_ground(feet, way):
    assert not lifts(np.round(feet[::way])).any()


@pytest.mark.parametrize("frames", [24, 90])
def test_a_trunk_that_a_pan_passes_halfway_is_followed(frames):
    def parts_of(picture):
        parts = np.zeros((len(PARTS), *SIZE), np.float32)
        parts[PARTS.index("ground"), 40:] = 1
        parts[PARTS.index("ground"), :70, 70:80] *= picture.mean() < 128
        parts[PARTS.index("plants")] = 1 - parts.sum(0)
        return parts

    bare, passing = (cv2.imencode(".jpg", np.full((*SIZE, 3), x, np.uint8))[1] for x in (0, 255))
    copies = {n * (frames - 1) // 4: passing if n == 2 else bare for n in range(5)}
    shot = replace(footage(frames).camera.shots[0], copies=copies)
    ((_, point),) = things_of(shot, SimpleNamespace(parts=parts_of))
    assert point.frame == (frames - 1) // 2
    assert 70 <= point.x * SIZE[1] < 80
