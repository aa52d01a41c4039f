"""How a shot is framed, and how each picture is staged in it."""

import numpy as np
import pytest

from soundini import load_preset
from soundini.rendering.placement.staging import stage
from soundini.scene.framing import Framing
from soundini.scene.parts import PARTS
from soundini.sound.hearing.table import read_table

RECIPE = load_preset("pipeline")
ROWS = {"sea": "Ocean", "fire": "Fire", "meadow": "Bird vocalization, bird call, bird song"}
ROWS |= {"sunrise": "Crowing, cock-a-doodle-doo", "rain": "Rain"}
ROWS |= {"storm": "Thunderstorm", "stars": "Cricket", "wood": "Guitar", "drops": "Rain on surface"}
SELFIE = {"person": [np.s_[10:, 55:105]]}
FLOOR = {"ground": [np.s_[50:]]}


def parts(**places):
    """Return the parts of a room of 90 by 160 cells, with some others in front of its wall."""
    labels = np.full((90, 160), PARTS.index("building"))
    for name, boxes in places.items():
        for box in boxes:
            labels[box] = PARTS.index(name)
    return np.eye(len(PARTS), dtype=np.float32)[:, labels]


def staged(said, places, region="", *, is_tabletop=False, recipe=RECIPE):
    framing = Framing.of([parts(**places)], is_tabletop=is_tabletop)
    return stage(framing, read_table()[ROWS[said]], recipe, region)


@pytest.mark.parametrize(
    ("places", "kind"),
    [
        pytest.param(SELFIE, "portrait", id="selfie"),
        pytest.param(FLOOR | SELFIE, "portrait", id="selfie with floor"),
        pytest.param({"animal": [np.s_[35:]]}, "portrait", id="pet"),
        pytest.param(FLOOR | {"person": [np.s_[5:85, 55:105]]}, "wide", id="feet show"),
        pytest.param(
            {"person": [np.s_[5:55, 60:100], np.s_[55:, 62:69], np.s_[55:, 91:98]]},
            "wide",
            id="shins",
        ),
        pytest.param(
            {"ground": [np.s_[:]], "animal": [np.s_[30:, 50:110]]}, "wide", id="from above"
        ),
        pytest.param(FLOOR | {"animal": [np.s_[8:80, 30:110]]}, "portrait", id="pet behind grass"),
        pytest.param(
            FLOOR | {"animal": [np.s_[8:60, 25:135], np.s_[60:84, 25:50], np.s_[60:84, 110:135]]},
            "wide",
            id="large pet on its legs",
        ),
        pytest.param({"person": [np.s_[42:]]}, "wide", id="dense crowd"),
        pytest.param(
            {"person": [np.s_[15:, x : x + 10] for x in range(5, 150, 18)]}, "wide", id="passers-by"
        ),
    ],
)
def test_only_a_near_figure_that_the_frame_cuts_is_a_portrait(places, kind):
    assert Framing.of([parts(**places)]).kind == kind


@pytest.mark.parametrize(
    ("said", "people", "mode"),
    [
        ("meadow", [np.s_[20:80, 70:85]], "place"),
        ("sea", [np.s_[20:80, 70:85]], "rising"),
        ("meadow", [], "rising"),
    ],
)
def test_a_meadow_without_ground_becomes_a_world_if_there_is_a_subject(said, people, mode):
    staging = staged(said, {"person": people})
    assert (staging.mode, staging.is_world) == (mode, mode == "place")


def test_somebody_who_steps_back_into_full_view_is_no_portrait():
    near, whole = parts(**SELFIE), parts(**FLOOR, person=[np.s_[5:80, 65:95]])
    assert Framing.of([near] * 7 + [whole]).is_portrait
    assert not Framing.of([near] * 4 + [whole] * 4).is_portrait


@pytest.mark.parametrize(
    ("places", "is_tabletop", "modes"),
    [
        (FLOOR | {"sky": [np.s_[:30]]}, False, "surface site surface surface surface"),
        (FLOOR | SELFIE, False, "place wall place place place"),
        ({"ground": [np.s_[75:]]}, True, "surface site surface place place"),
        ({"ground": [np.s_[84:]]}, False, "rising wall rising overhead overhead"),
    ],
    ids=["wide", "portrait", "tabletop", "room with a scrap of floor"],
)
def test_each_framing_stages_each_picture(places, is_tabletop, modes):
    pictures = "sea", "fire", "meadow", "storm", "stars"
    found = [staged(said, places, is_tabletop=is_tabletop) for said in pictures]
    assert [each.mode for each in found] == modes.split()
    # A placement asks again with the region that was chosen, and must get the same answer.
    again = [
        staged(x, places, y.region, is_tabletop=is_tabletop)
        for x, y in zip(pictures, found, strict=True)
    ]
    assert again == found


@pytest.mark.parametrize("places", [{}, {"ground": [np.s_[84:]]}, {"plants": [np.s_[30:]]}, FLOOR])
def test_rain_wets_whatever_ground_there_is_and_never_rises(places):
    assert staged("rain", places).mode == "surface"


def test_people_all_along_the_top_are_a_crowd_and_a_face_there_is_a_portrait():
    crowd = [np.s_[:40, x : x + 8] for x in range(0, 160, 14)]
    assert not Framing.of([parts(person=[np.s_[:, 50:110], *crowd])]).is_portrait
    assert Framing.of([parts(person=[np.s_[:, 20:140]])]).is_portrait


def test_a_fire_rises_behind_things_that_fill_a_table():
    cluttered = FLOOR | {"other": [np.s_[15:75, 20:140]]}
    assert [staged("fire", x, is_tabletop=True).mode for x in (FLOOR, cluttered)] == [
        "site",
        "wall",
    ]


def test_a_sunrise_replaces_the_background_only_down_to_a_floor():
    assert [staged("sunrise", x).mode for x in (FLOOR, {})] == ["backdrop", "overhead"]


def test_a_place_is_a_landscape_a_sky_or_a_wall():
    assert [staged(x, SELFIE).part for x in ("sea", "storm", "wood")] == ["ground", "sky", ""]
    assert staged("drops", SELFIE).mode == "surface"


def test_the_horizon_rises_above_shoulders_that_would_hide_the_sea():
    shoulders = {"person": [np.s_[10:, 55:105], np.s_[55:]]}
    assert staged("sea", shoulders).horizon < staged("sea", SELFIE).horizon - 0.1


def test_a_meadow_leaves_a_lake_and_a_sea_takes_it():
    shore = FLOOR | {"water": [np.s_[40:50]]}
    assert (staged("meadow", shore).region, staged("sea", shore).region) == (
        "ground",
        "ground,water",
    )


@pytest.mark.parametrize("change", [{"region__invert": True}, {"region__fill": False}])
def test_no_background_is_replaced_against_a_setting(change):
    assert staged("sea", SELFIE, recipe=RECIPE.replace(**change)).mode != "place"
