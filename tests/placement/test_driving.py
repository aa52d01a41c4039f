"""Edits stay on a smooth road while the camera drives over it."""

from functools import cache

import cv2
import numpy as np
import pytest

import media_factory as make
from cue_factory import Parser, footage, layouts_of, turned
from soundini.base.boxes import Box
from soundini.config.recipe import Recipe
from soundini.effects.explosion import explosion
from soundini.effects.fire import fire
from soundini.rendering.placement.placement import Placements
from soundini.rendering.placement.sites import Site
from soundini.rendering.placement.survey import survey_shot
from soundini.scene.footage import Seen
from soundini.scene.mattes import Mattes
from soundini.scene.parts import PARTS

pytestmark = pytest.mark.long

HEIGHT, WIDTH = SIZE = 126, 224
SPEED = 0.35


def road(way):
    """Return a road between rough verges. Its streaks run along it, so it looks the same all the way."""
    rows, columns = np.indices((HEIGHT, 2 * WIDTH), np.float32) + 0.5
    aside, away = (columns - WIDTH) / rows, 2 * HEIGHT / rows + way
    along = np.where(abs(aside) < 1.5, 0, 12 * away)
    ground = cv2.remap(
        make.texture(*SIZE, 1), 25 * aside, along, cv2.INTER_LINEAR, borderMode=cv2.BORDER_REFLECT
    )
    ground = cv2.resize(ground, (WIDTH, HEIGHT // 2), interpolation=cv2.INTER_AREA)
    return np.concatenate([make.texture(HEIGHT // 2, WIDTH, 2), ground])


def filmed(frames, below="ground"):
    shares = np.zeros((len(PARTS), *SIZE), np.float32)
    shares[PARTS.index("sky"), : HEIGHT // 2] = 1
    shares[PARTS.index(below), HEIGHT // 2 :] = 1
    return footage(len(frames), pictures=frames, parser=Parser(shares))


@cache
def drive(speed=SPEED, below="ground"):
    return filmed([road(speed * frame) for frame in range(33)], below)


def survey(film):
    return survey_shot(film, film.camera.shots[0])


@pytest.mark.parametrize("speed", [SPEED, -SPEED])
@pytest.mark.parametrize("frames", [6, -6])
def test_a_point_moves_with_the_road(speed, frames):
    row, _, scale = survey(drive(speed)).shot.track(10, 0.7, 0.95)[10 + frames]
    growth = 1 / (1 - 0.2 * speed * frames)
    assert (row - 0.5, scale) == pytest.approx((0.2 * growth, growth), rel=0.12)


def test_a_placed_fire_passes_below_the_camera():
    (site,) = layouts_of(drive(), [fire], "0.55,0.75")[20].sites["fire"]["ground"]
    assert site["row"] - site["height"] > 1


def test_further_fires_wait_along_the_road():
    layouts = layouts_of(drive(), [fire])
    rows = np.array([[site["row"] for site in each.sites["fire"]["ground"]] for each in layouts])
    assert rows.max() > 2
    assert (rows.min(1) < 1).mean() > 0.8


def test_a_sprite_that_has_passed_stops_growing():
    (placement,) = Placements(drive(), Recipe()).shots
    site = placement.carry(Site(0.5, 0.8, 0.2, 0.2, 0.8), 0, 32)
    assert site.y > 2 > site.height


def test_the_ground_rests_when_the_car_stops():
    film = filmed([road(SPEED * min(frame, 12)) for frame in range(20)])
    rows = [row for row, *_ in survey(film).shot.track(0, 0.6, 0.95)]
    assert rows[12] > 0.65
    assert rows[19] == pytest.approx(rows[12], abs=0.003)


def test_neither_a_zoom_nor_a_stream_is_a_drive():
    assert not any(survey(filmed([turned(road(0), 0, 1.03**n) for n in range(17)])).advances)
    assert not any(survey(drive(below="water")).advances)


def test_a_sampled_fire_takes_the_foremost_site():
    (placement,) = Placements(drive(), Recipe()).shots
    seen = Seen(road(0), Mattes(drive().mattes.parts(road(0))))
    (site,) = placement.find_sites(fire, seen, 6, 0, 0)
    rows = [each["row"] for each in placement.lay_out([fire])[6].sites["fire"]["ground"]]
    assert min(rows) < site.y == pytest.approx(max(row for row in rows if row < 1))


def test_an_explosion_bursts_where_the_road_hardly_moves():
    (placement,) = Placements(drive(), Recipe()).shots
    seen = Seen(road(0), Mattes(drive().mattes.parts(road(0))))
    (site,) = placement.find_sites(explosion, seen, 0, 0, 0)
    assert 0.47 < site.y <= placement.carry(site, 0, 24).y + 0.01 < 0.6


def test_the_flow_of_a_crop_is_that_of_the_road():
    (placement,) = Placements(drive(), Recipe()).shots
    forward, backward = placement.find_road_flows(10, Box(0, 1, 2, 1), (25, 50))
    assert forward[1, 12, 25] == pytest.approx(12.5 / (1 - SPEED / 4) - 12.5, rel=0.2)
    assert backward[1, 12, 25] < 0
    assert forward[0, 12, 5] < 0 < forward[0, 12, 45]
