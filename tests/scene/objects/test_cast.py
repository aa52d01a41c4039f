"""What a shot is about. In place of the network, each colour is an object."""

from dataclasses import astuple
from types import SimpleNamespace

import cv2
import numpy as np
import pytest

import media_factory as make
from soundini.base.boxes import Box
from soundini.scene.objects.cast import View, choose_cast
from soundini.scene.objects.logits import MAX_LOGIT
from soundini.scene.objects.members import Member
from soundini.scene.objects.prompts import Prompt
from soundini.scene.parts import PARTS

SIZE = 180, 320
WALL = make.texture(*SIZE, 0)[..., :1].repeat(3, 2)
DANCER = ("person", np.s_[50:165, 140:180])


class ByLabels:
    """Proposes the object that fits a box best, or lies at a point."""

    def __init__(self, labels):
        self.masks = [labels == n for n in range(1, labels.max() + 1)]

    def encode(self, picture):
        return None

    def propose(self, _, points):
        (left, top, _), (right, bottom, _) = points[0], points[-1]
        box = np.zeros(SIZE, bool)
        box[int(top * 180) : int(bottom * 180) + 1, int(left * 320) : int(right * 320) + 1] = True
        best = max(self.masks, key=lambda x: (x & box).sum() / (x | box).sum(), default=box & False)
        return [
            SimpleNamespace(logits=np.float32(np.where(best, MAX_LOGIT, -MAX_LOGIT)), quality=0.9)
        ]


def view_of(*things, moving=(0,), frame=0):
    """Return a view of some parts in boxes, of which the first is in front, and the labels of its pixels."""
    labels, parts = np.zeros(SIZE, int), np.full(SIZE, PARTS.index("building"))
    here, there = WALL.copy(), WALL.copy()
    for number, (part, box) in reversed([*enumerate(things)]):
        labels[box], parts[box] = number + 1, PARTS.index(part)
        colour = np.array([(200, 60, 40), (40, 60, 200), (40, 200, 60)][number % 3])
        cloth = np.uint8(colour + (make.texture(*SIZE, number + 1)[..., :1] - 128.0) / 3)
        here[box] = cloth[box]
        shift = 5 * (number in moving)
        cv2.copyTo(
            np.roll(cloth, shift, 1), np.roll(np.uint8(labels == number + 1), shift, 1), there
        )
    shares = np.eye(len(PARTS), dtype=np.float32)[:, parts]
    return View(ByLabels(labels), frame, [here, there], shares), labels


def cast_of(*things, is_tabletop=False, **more):
    """Return the members, each as the places of its objects among the things."""
    view, labels = view_of(*things, **more)
    return [
        [
            int(labels[int(point.y * 180), int(point.x * 320)]) - 1
            for _, point in filter(None, [*role.objects, role.table])
        ]
        for role in choose_cast([view], is_tabletop=is_tabletop)
    ]


def test_a_crowd_goes_although_it_touches_the_dancer():
    crowd = [("person", np.s_[40:120, x : x + 26]) for x in range(0, 300, 26)]
    assert cast_of(DANCER, *crowd) == [[0]]


def test_a_partner_stays_and_a_far_car_goes():
    partner, car = ("person", np.s_[60:160, 220:255]), ("vehicle", np.s_[60:95, 20:90])
    assert cast_of(DANCER, partner, car) == [[0], [1]]


@pytest.mark.parametrize(("moving", "lead"), [((0,), 0), ((0, 1), 1)])
def test_a_large_truck_is_the_lead_only_if_it_drives(moving, lead):
    dog, truck = ("animal", np.s_[130:160, 40:90]), ("vehicle", np.s_[40:100, 130:230])
    assert cast_of(dog, truck, moving=moving)[0] == [lead]


def test_a_rider_belongs_to_the_horse():
    horse, rider = ("animal", np.s_[80:160, 110:210]), ("person", np.s_[40:80, 145:170])
    assert cast_of(horse, rider) == [[0, 1]]


@pytest.mark.parametrize(("moving", "cast"), [((0, 1), [[0, 1]]), ((0,), [[0]])])
def test_a_thing_at_the_feet_stays_only_if_it_moves(moving, cast):
    assert cast_of(DANCER, ("other", np.s_[165:178, 120:200]), moving=moving) == cast


@pytest.mark.parametrize(("is_tabletop", "count"), [(True, 2), (False, 0)])
def test_things_are_the_subject_only_on_a_tabletop(is_tabletop, count):
    cups = ("other", np.s_[90:140, 100:140]), ("other", np.s_[90:140, 190:230])
    assert len(cast_of(*cups, is_tabletop=is_tabletop, moving=())) == count


@pytest.mark.parametrize(("part", "cast"), [("other", [[0, 1]]), ("ground", [[0]])])
def test_the_table_behind_which_somebody_ends_stays_and_a_floor_does_not(part, cast):
    assert (
        cast_of(("person", np.s_[20:110, 130:190]), (part, np.s_[110:, 40:280]), moving=()) == cast
    )


def test_the_cast_is_chosen_where_nothing_hides_the_lead():
    hidden, whole = view_of(("person", np.s_[50:165, 140:152])), view_of(DANCER, frame=8)
    (lead,) = choose_cast([hidden[0], whole[0]], is_tabletop=False)
    assert lead.objects[0][0].frame == 8


def followed(*boxes):
    def logits(frame):
        field = np.full(SIZE, -MAX_LOGIT, np.float32)
        field[boxes[frame]] = MAX_LOGIT
        return field

    return SimpleNamespace(logits=logits)


def test_a_held_thing_that_swells_or_is_left_behind_is_given_up():
    figure = followed(DANCER[1], DANCER[1])
    ball = followed(np.s_[150:165, 180:195], np.s_[140:158, 184:202])
    gap = followed(np.s_[120:135, 125:140], np.s_[100:, :140])
    post = followed(np.s_[60:90, 180:190], np.s_[60:90, 280:290])
    member = Member(None, None, [figure, ball, gap, post], 0)
    member.follow_to(1)
    assert member.objects == [figure, ball]


@pytest.mark.parametrize(
    ("box", "is_shown"),
    [(np.s_[80:86, 180:230], True), (np.s_[20:34, 280:294], True), (np.s_[10:70, 290:296], False)],
    ids=["a racket", "a ball that flies off", "a far pole"],
)
def test_a_detected_thing_shows_near_its_figure_unless_it_is_a_ball(box, is_shown):
    member = Member(None, None, [followed(DANCER[1])], 0, detected=[followed(box)])
    assert (member.logits(0)[box].mean() > 0) == is_shown


@pytest.mark.parametrize(("logit", "is_closed"), [(-1, True), (-MAX_LOGIT, False)])
def test_a_doubtful_hole_closes_and_a_speck_goes(logit, is_closed):
    field = followed(DANCER[1]).logits(0)
    field[80:100, 150:170], field[10:14, 10:14] = logit, MAX_LOGIT
    logits = Member(None, None, [SimpleNamespace(logits=lambda _: field)], 0).logits(0)
    assert (logits[90, 160] > 0) == is_closed
    assert logits[:40].max() < 0


ARM = np.s_[70:78, 180:225]


def named_with(*things, moving):
    """Return the box and the points by which the dancer is named."""
    view, _ = view_of(DANCER, *things, moving=moving)
    return view.with_limbs(Prompt(0, 140 / 320, 50 / 180, 40 / 320, 115 / 180))


def test_an_arm_that_only_the_parser_sees_is_named_with_its_figure():
    around, _, on_arm = named_with(("person", ARM), moving=(0, 1))
    assert around.box(SIZE).right >= 224
    assert Box(180, 70, 45, 8).union(on_arm.box(SIZE)) == Box(180, 70, 45, 8)


@pytest.mark.parametrize(
    ("thing", "moving"),
    [
        pytest.param(("person", ARM), (), id="a rail that stands still"),
        pytest.param(("person", np.s_[40:150, 180:215]), (0, 1), id="somebody else"),
        pytest.param(("person", np.s_[70:78, 240:285]), (0, 1), id="out of reach"),
    ],
)
def test_what_is_no_limb_is_not_named(thing, moving):
    assert named_with(thing, moving=moving) == []


def test_a_prompt_comes_back_out_of_a_window():
    prompt, edges = Prompt(3, 0.5, 0.4, 0.1, 0.2), (0.25, 0.2, 0.75, 1.0)
    assert astuple(prompt.into(edges))[1:5] == pytest.approx((0.5, 0.25, 0.2, 0.25))
    assert astuple(prompt.into(edges).out_of(edges)) == pytest.approx(astuple(prompt))


def test_a_collar_does_not_cut_off_the_head_and_legs_stay_apart():
    field = followed(np.s_[40:110, 60:260]).logits(0)
    field[110:170, 70:82] = field[110:170, 90:102] = MAX_LOGIT
    field[44:110, 215:223] = -MAX_LOGIT
    logits = Member(None, None, [SimpleNamespace(logits=lambda _: field)], 0).logits(0)
    assert logits[50:100, 219].min() > 0
    assert logits[125:170, 86].max() < 0


def test_a_person_and_a_dog_that_the_network_joins_are_followed_apart():
    view, labels = view_of(("animal", np.s_[125:165, 100:140]), DANCER, moving=(0, 1))
    view._sam.masks.append(labels > 0)
    roles = choose_cast([view], is_tabletop=False)
    points = [role.objects[0][1] for role in roles]
    assert sorted(labels[int(x.y * 180), int(x.x * 320)] for x in points) == [1, 2]


@pytest.mark.parametrize(
    ("like_it", "is_held"), [(np.s_[60:100, 205:225], True), (np.s_[:, 200:], False)]
)
def test_a_cup_before_a_figure_stays_unless_much_of_the_scene_has_its_colour(like_it, is_held):
    cup, sitter = np.s_[100:125, 150:170], np.s_[50:165, 125:195]
    things = ("person", cup), ("person", sitter), ("building", np.s_[:0]), ("building", like_it)
    view, labels = view_of(*things, moving=())
    figure = view._in_box(Box(125, 50, 70, 115))
    assert bool(view.held_by([figure], labels == 2, without=())) == is_held
