"""The check of a cast through its shot. A film of coloured boxes stands in for the networks, which see it without error."""

from dataclasses import dataclass, replace
from types import SimpleNamespace

import cv2
import numpy as np
import pytest

import media_factory as make
from soundini.base.boxes import bounds
from soundini.scene.objects.detections import Detection
from soundini.scene.objects.joining import find_missing, is_confirmed
from soundini.scene.objects.logits import MAX_LOGIT
from soundini.scene.objects.members import Member
from soundini.scene.objects.occluders import find_occluders
from soundini.scene.objects.prompts import Prompt
from soundini.scene.parts import PARTS

SIZE, FRAMES, HORIZON = (180, 320), 13, 110
PARSED_AS = {"portable": "other", "board": "ground", "": "ground"}


@dataclass(frozen=True)
class Thing:
    """A box that moves to the right. The detector has no class for it if ``kind`` is empty."""

    kind: str
    left: int
    top: int
    width: int
    height: int
    speed: int = 0
    blur: float = 0
    parsed_as: str = ""


DANCER = Thing("person", 120, 50, 40, 115, speed=2)
ENTERING = Thing("person", 330, 55, 36, 110, speed=-8)
CROWD = [Thing("person", x, 50, 26, 110) for x in (0, 28, 56, 84, 206, 234, 262, 290)]


class Film:
    """Plays the frames of a shot, SAM and the parser. The first thing is in front."""

    work_shape = SIZE

    def __init__(self, *things, sky=0.0):
        self.things, self.shot = (
            things,
            SimpleNamespace(sample_images=lambda _: {}, moved=np.zeros((FRAMES, 2))),
        )
        self.mattes = self
        self.network = SimpleNamespace(sam=self)
        self.framing = SimpleNamespace(share=lambda *_: sky)
        self._drawn = [self._draw(frame) for frame in range(FRAMES + 2)]

    def __len__(self):
        return FRAMES

    def _draw(self, frame):
        image = np.float32(make.texture(*SIZE, 0)[..., :1].repeat(3, 2)) / 6 + 100
        labels = np.zeros(SIZE, int)
        for number, thing in reversed([*enumerate(self.things, 1)]):
            shift = np.float32([[1, 0, thing.left + thing.speed * frame], [0, 1, thing.top]])
            cloth = np.random.default_rng(number).uniform(
                -40, 40, (thing.height // 3, thing.width // 3, 1)
            )
            cloth = np.float32(cloth + [(200, 60, 40), (40, 60, 200), (40, 200, 60)][number % 3])
            cloth = cv2.resize(cloth, (thing.width, thing.height), interpolation=cv2.INTER_NEAREST)
            layer = cv2.warpAffine(
                np.dstack([cloth, np.ones_like(cloth[..., 0])]), shift, SIZE[::-1]
            )
            labels[layer[..., 3] > 0] = number
            layer = cv2.GaussianBlur(layer, None, thing.blur) if thing.blur else layer
            image = layer[..., :3] + (1 - layer[..., 3:]) * image
        return np.uint8(image), labels

    def images(self):
        return (image for image, _ in self._drawn[:FRAMES])

    def pair(self, frame):
        return [self._drawn[frame][0], self._drawn[frame + 2][0]]

    def encode(self, image):
        return next(labels for drawn, labels in self._drawn if drawn is image)

    def propose(self, labels, points):
        ((x, y, _),) = points
        mask = labels == labels[int(y * SIZE[0]), int(x * SIZE[1])]
        return [SimpleNamespace(logits=logits_of(mask), quality=0.9)]

    def parts(self, image):
        names = [x.parsed_as or PARSED_AS.get(x.kind, x.kind) for x in self.things]
        indices = np.array([PARTS.index(x) for x in ("ground", *names)])[
            labels := self.encode(image)
        ]
        indices[:HORIZON][labels[:HORIZON] == 0] = PARTS.index("building")
        return np.eye(len(PARTS), dtype=np.float32)[:, indices]

    def thing_at(self, prompt):
        box, labels = prompt.box(SIZE), self._drawn[prompt.frame][1]
        number = np.bincount(labels[box.within(SIZE)].ravel()).argmax()
        return self.things[number - 1] if number else None

    def segment(self, prompts):
        return self.followed(self.thing_at(prompts[-1])).logits(prompts[0].frame)

    def followed(self, thing, frames=range(FRAMES)):
        number = self.things.index(thing) + 1 if thing else -1
        return SimpleNamespace(
            frames=FRAMES, logits=lambda n: logits_of((self._drawn[n][1] == number) & (n in frames))
        )

    def member(self, thing, frames=range(FRAMES)):
        member = Member(None, None, [self.followed(thing, frames)], frames[0])
        vars(member)["jumps"] = SimpleNamespace(at=lambda _: 0)
        return member

    def detections(self):
        return {
            frame: [
                Detection(thing.kind, 0.95, Prompt.of_box(frame, box, SIZE))
                for thing in self.things
                if thing.kind and (box := bounds(self.followed(thing).logits(frame)))
            ]
            for frame in (0, 6, 12)
        }


def logits_of(mask):
    return np.float32(np.where(mask, MAX_LOGIT, -MAX_LOGIT))


def checked(film, *members):
    """Return what the check finds, each as its thing and its role."""
    members, found = list(members), []
    for missing in find_missing(film, film.detections(), members):
        thing = film.thing_at(missing.prompts[-1])
        found.append(
            (thing, "held" if missing.holder else "joins" if missing.joins else "left out")
        )
        if missing.holder:
            missing.holder.detected.append(film.followed(thing))
        elif missing.joins:
            members.append(film.member(thing))
    return [*dict.fromkeys(found)]


def beside_dancer(*things):
    film = Film(DANCER, *things)
    return checked(film, film.member(DANCER))


@pytest.mark.parametrize(
    ("thing", "role"),
    [
        pytest.param(ENTERING, "joins", id="somebody enters"),
        pytest.param(Thing("animal", 330, 140, 30, 24, speed=-8), "joins", id="a cat enters"),
        pytest.param(Thing("person", 230, 55, 36, 110), "joins", id="somebody stands there"),
        pytest.param(Thing("vehicle", 200, 90, 90, 70, speed=3), "joins", id="a car drives"),
        pytest.param(Thing("portable", 160, 80, 30, 18, speed=2), "held", id="a racket"),
        pytest.param(Thing("board", 105, 165, 72, 9, speed=2), "held", id="a board"),
        pytest.param(Thing("person", 230, 5, 48, 90), "left out", id="a poster"),
        pytest.param(replace(ENTERING, blur=4), "left out", id="out of focus"),
    ],
)
def test_the_check_finds(thing, role):
    assert beside_dancer(thing) == [(thing, role)]


@pytest.mark.parametrize(
    "things",
    [
        pytest.param([], id="nobody"),
        pytest.param(CROWD, id="a crowd"),
        pytest.param([Thing("person", 240, 80, 12, 36, speed=2)], id="a far walker"),
        pytest.param([Thing("vehicle", 200, 90, 110, 70)], id="a parked car"),
        pytest.param([replace(ENTERING, parsed_as="building")], id="graffiti"),
        pytest.param([Thing("portable", 162, 60, 18, 18)], id="a cup on a shelf"),
    ],
)
def test_the_old_scenery_keeps(things):
    assert beside_dancer(*things) == []


def test_a_lead_that_is_lost_in_a_crowd_is_found_again():
    film = Film(DANCER, *CROWD)
    lead = film.member(DANCER, range(5))
    assert checked(film, lead) == [(DANCER, "joins")]


@pytest.mark.parametrize(("speed", "role"), [(2, "left out"), (6, "joins")])
def test_only_who_walks_joins_from_a_crowd(speed, role):
    person = Thing("person", 10, 40, 50, 128, speed=speed)
    film = Film(replace(DANCER, left=150), person, *CROWD)
    assert checked(film, film.member(film.things[0])) == [(person, role)]


def test_a_figure_that_has_lost_its_head_is_sought_again():
    film = Film(DANCER)
    lead = film.member(DANCER)
    whole = lead.objects[0].logits
    lead.objects[0].logits = lambda n: logits_of(
        (whole(n) > 0) & (np.arange(SIZE[0])[:, None] > 76)
    )
    assert checked(film, lead) == [(DANCER, "joins")]


def test_nobody_joins_from_a_crowd_who_moves_only_with_the_floor_around_them():
    sitter, floor = Thing("person", 20, 45, 44, 120, speed=6), Thing("", 0, 25, 84, 155, speed=6)
    film = Film(replace(DANCER, left=170), sitter, floor, *CROWD[4:], *CROWD[4:])
    assert sitter not in dict(checked(film, film.member(film.things[0])))


def test_a_newcomer_is_marked_where_the_frame_shows_all_of_them():
    film = Film(DANCER, ENTERING)
    first = next(find_missing(film, film.detections(), [film.member(DANCER)]))
    assert first.prompts[0].box(SIZE).width == ENTERING.width


def test_a_board_is_given_up_if_its_shadow_was_followed():
    board, shadow = Thing("board", 105, 150, 72, 9, speed=2), Thing("", 105, 159, 72, 9, speed=-8)
    detections = (film := Film(board, shadow)).detections()
    assert is_confirmed(film.followed(board), detections[0][0], detections)
    assert not is_confirmed(film.followed(shadow), detections[0][0], detections)


@pytest.mark.parametrize("kind", ["portable", ""], ids=["an apple", "unknown to the detector"])
def test_a_close_up_has_its_thing_as_the_subject(kind):
    thing = Thing(kind, 120, 50, 80, 80)
    assert checked(Film(thing)) == [(thing, "joins")]


def test_a_landscape_has_no_subject():
    assert checked(Film(Thing("", 120, 50, 80, 80), sky=0.4)) == []


def occluders_in(film, figure):
    cast = [film.member(figure)]
    found = []
    for prompts in find_occluders(film, cast[0], cast):
        found.append(film.thing_at(prompts[-1]))
        cast.append(film.member(found[-1]))
    return found


HORSE = Thing("animal", 60, 60, 90, 80, speed=8)


@pytest.mark.parametrize(
    ("figure", "post"),
    [
        pytest.param(HORSE, Thing("", 170, 20, 6, 150), id="a post that passes for ground"),
        pytest.param(HORSE, Thing("", 170, 100, 30, 70, parsed_as="other"), id="hides the legs"),
        pytest.param(replace(HORSE, height=120), Thing("", 170, 0, 12, 180), id="without feet"),
    ],
)
def test_what_stands_in_front_of_a_figure_is_kept_once(figure, post):
    film = Film(post, figure)
    assert occluders_in(film, figure) == [post]


@pytest.mark.parametrize(
    "thing",
    [
        pytest.param(Thing("", 170, 20, 9, 105, parsed_as="other"), id="a post behind"),
        pytest.param(Thing("", 170, 120, 6, 60), id="a line on the road"),
    ],
)
def test_what_hides_nothing_goes(thing):
    assert occluders_in(Film(HORSE, thing), HORSE) == []
