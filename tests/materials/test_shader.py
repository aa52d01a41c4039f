"""A thing that is followed and shaded, with latents that are set by hand."""

from dataclasses import replace

import cv2
import numpy as np
import pytest

import media_factory as make
from soundini.rendering.materials.body import GRID, Body, Follower, outlines_thing
from soundini.rendering.materials.coat import add_glow, lay_materials, ripple_slope
from soundini.rendering.materials.finishes import FINISHES
from soundini.rendering.materials.shader import Material, shade
from soundini.rendering.materials.texture import Texture
from soundini.scene.footage import Seen
from soundini.scene.masks.shapes import feather
from soundini.scene.mattes import Mattes
from soundini.scene.parts import PARTS

LATENT = 3 * np.random.default_rng(0).standard_normal((3, 64, 96), np.float32)


def scene(shift=0, angle=0):
    """Return a frame with a patterned limb in it, its mask, and where its two ends are."""
    matrix = cv2.getRotationMatrix2D((70, 60), angle, 1)
    matrix[0, 2] += shift
    limb = cv2.ellipse(np.zeros((120, 160), np.uint8), (70, 60), (42, 16), 0, 0, 360, 1, -1)
    mask = cv2.warpAffine(limb, matrix, (160, 120), flags=cv2.INTER_NEAREST)
    thing = cv2.warpAffine(make.texture(120, 160, 1), matrix, (160, 120))
    frame = np.where(mask[..., None], thing, make.texture(120, 160))
    return frame, mask.astype(np.float32), np.array([(42, 60, 1), (98, 60, 1)]) @ matrix.T


def body_of(frame, mask):
    pose = Follower()(Seen(frame), frame, mask)
    return pose, Body.of(pose, frame, mask, spills=False)


@pytest.fixture(scope="module")
def body():
    return body_of(*scene()[:2])[1]


def shaded(body, finish, latent=LATENT, **how):
    return shade(Material(Texture(latent), FINISHES[finish]), body, **how)


def painted(body, finish, share=1.0, **how):
    return lay_materials(body, [(shaded(body, finish, **how), share)])[0] / 255


@pytest.mark.long
def test_the_texture_sticks_to_a_limb_that_moves_and_swings():
    follower = Follower()
    places = []
    for i in range(6):
        frame, mask, ends = scene(3 * i, 2 * i)
        pose = follower(Seen(frame), frame, mask)
        x, y = ((ends - (pose.square.x, pose.square.y)) * GRID / pose.square.side).astype(int).T
        places.append(pose.size * pose.skin[y, x])
    # The ends have moved by 15 pixels to the right, and by 5 up or down.
    assert np.abs(places[-1] - places[0]).max() < 2


@pytest.mark.long
def test_grain_is_averaged_out_but_a_real_change_is_not():
    frame, mask, _ = scene()
    frame = frame // 2 + 60
    grain = np.random.default_rng(0).integers(0, 9, (4, 120, 160, 1), np.uint8)
    follower = Follower()
    pictures = [*(frame + grain), frame // 3]
    steadied = [follower(Seen(x), x, mask).log_light for x in pictures]
    alone = [body_of(x, mask)[0].log_light for x in pictures[2:]]
    assert np.abs(steadied[3] - steadied[2]).mean() < 0.6 * np.abs(alone[1] - alone[0]).mean()
    np.testing.assert_allclose(steadied[-1], alone[-1], atol=0.01)


def seen_as(part, frame):
    parts = np.zeros((len(PARTS), 30, 40), np.float32)
    parts[PARTS.index(part)] = 1
    return Seen(frame, Mattes(parts))


@pytest.mark.parametrize("skin", [(235, 190, 170), (100, 58, 25)], ids=["light", "dark"])
def test_a_rough_material_spares_the_face_of_a_person(skin):
    frame = np.full((120, 160, 3), (60, 90, 150), np.uint8)
    mask = np.zeros((120, 160), np.float32)
    mask[42:115, 55:105] = 1
    for picture, value in ((frame, skin), (mask, 1)):
        cv2.circle(picture, (80, 28), 17, value, -1)
    frame[100:110, 60:72] = skin  # a hand

    def roughness(part):
        pose = Follower()(seen_as(part, frame), frame, mask)
        picture = painted(Body.of(pose, frame, mask, spills=False), "soft")[..., 1]
        whole = np.pad(picture, ((pose.view.y, 0), (pose.view.x, 0)))
        return np.abs(np.diff([whole[22:36, 73:87], whole[70:84, 73:87]])).mean((1, 2))

    face, chest = roughness("person") / roughness("animal")
    assert face < 0.5
    assert chest == pytest.approx(1, abs=0.02)


def test_the_eyes_of_an_animal_are_spared_and_its_plain_coat_is_not():
    frame = np.full((120, 160, 3), 170, np.uint8)
    mask = cv2.ellipse(np.zeros((120, 160), np.float32), (80, 60), (60, 35), 0, 0, 360, 1, -1)
    for eye in ((42, 56), (56, 56)):
        cv2.circle(frame, eye, 3, (20, 20, 20), -1)
    pose = Follower()(seen_as("animal", frame), frame, mask)
    places = pose.square.positions(len(pose.face))
    eyes, coat = (pose.face[np.abs(places - at).max(-1) < 8] for at in ((49, 56), (110, 60)))
    assert eyes.min() > 0.9
    assert coat.max() < 0.1


def test_colourless_water_is_bluer_than_glass(body):
    water, glass = (
        shaded(body, name, 0 * LATENT).colours.mean((1, 2)) for name in ("water", "glass")
    )
    assert water[2] / water[0] > 1.3 * glass[2] / glass[0]


@pytest.mark.parametrize("finish", FINISHES)
def test_a_finish_changes_only_the_thing(body, finish):
    change = np.abs(painted(body, finish) - body.source / 255).mean(2)
    inside = body.to_image(body.allowed[None])[..., 0] > 0
    assert change[inside].mean() > 0.05
    assert not change[~inside].any()
    assert shaded(body, finish).colours.dtype == np.float32


def test_the_scene_shows_through_clear_materials_only(body):
    other = replace(body, pose=replace(body.pose, behind=255 - body.pose.behind))
    for name, finish in FINISHES.items():
        assert np.array_equal(painted(body, name), painted(other, name)) != finish.is_clear


@pytest.mark.parametrize("finish", ["dull", "wooden", "soft"])
def test_a_dull_ball_is_round_under_a_harsh_pattern(finish):
    mask = cv2.circle(np.zeros((120, 160), np.float32), (80, 60), 50, 1, -1)
    _, ball = body_of(np.full((120, 160, 3), 128, np.uint8), mask)
    harsh = 4 * LATENT
    harsh[:, 63, 64] = 0  # its mean colour
    light = shaded(ball, finish, harsh).colours.mean(0).ravel()
    towards_lamp = -ball.position.sum(0).ravel()
    assert np.corrcoef(light, towards_lamp)[0, 1] > 0.7


def test_a_matte_that_crumbles_gives_a_whole_thing():
    frame, mask, _ = scene()
    crumbled = mask.copy()
    crumbled[54:68:4, 45:95:5] = 0.3
    crumbled[20:30:4, 45:95:5] = 1
    np.testing.assert_array_equal(*(body_of(frame, each)[0].solid for each in (crumbled, mask)))


def test_thin_and_doubtful_parts_belong_to_a_thing_and_its_feather_does_not():
    frame, mask, _ = scene()

    def solid(mask):
        pose, whole = body_of(frame, mask)[0], np.zeros(mask.shape, bool)
        whole[pose.view.y : pose.view.bottom, pose.view.x : pose.view.right] = pose.solid
        return whole

    assert solid(feather(mask, 7)).sum() == pytest.approx(mask.sum(), rel=0.08)
    mask[59:61, 110:125] = mask[30:46, 70:72] = 0.6
    mask[59:62, 127:130] = 0.7  # a fingertip that has come apart
    np.testing.assert_array_equal(solid(mask), mask > 0.5)


def test_water_flows_and_gold_does_not(body):
    assert np.abs(painted(body, "water", seconds=0.2) - painted(body, "water")).max() > 0.2
    assert np.array_equal(painted(body, "metal", seconds=0.2), painted(body, "metal"))


def test_a_material_rises_from_the_foot_and_ends_without_a_jump(body):
    def rows(share):
        return np.abs(painted(body, "metal", share) - body.source / 255).max((1, 2)) > 0.01

    assert not rows(0).any()
    assert rows(0.5)[-9]
    assert not rows(0.5)[:10].any()
    assert np.abs(painted(body, "metal", 0.999) - painted(body, "metal")).max() < 0.05


def test_a_hit_runs_outwards_and_is_over(body):
    radius = np.hypot(*body.position).ravel()
    early, late = (radius[np.hypot(*ripple_slope(body, age)).argmax()] for age in (0.05, 0.2))
    assert late > 2 * early
    assert ripple_slope(body, 1.0) is None


def test_lava_warms_the_ground_at_its_foot_most():
    frame, mask, _ = scene()
    frame[mask == 0] = 100
    pose, body = body_of(frame, mask)
    _, emitted = lay_materials(body, [(shaded(body, "molten"), 1)])
    light, matte = body.to_image(emitted), body.to_image(body.matte[None])
    shining = add_glow(frame, light, matte, pose, 1.0).astype(int)
    warmth = shining[..., 0] - shining[..., 2]
    assert warmth[84, 70] > warmth[36, 70] > warmth[2, 2]
    assert warmth[84, 70] > 20
    np.testing.assert_array_equal(add_glow(frame, 0 * light, matte, pose, 0.0), frame)


@pytest.mark.parametrize("part", [np.s_[5, 5], np.s_[0], np.s_[:], np.s_[::40, ::40]])
def test_a_point_a_line_or_everything_can_be_a_thing(part):
    frame = np.zeros((120, 160, 3), np.uint8)
    mask = np.zeros((120, 160), np.float32)
    mask[part] = 1
    follower = Follower()
    _, pose = (follower(seen_as("person", frame), frame, mask) for _ in range(2))
    assert np.isfinite(shaded(Body.of(pose, frame, mask, spills=True), "water").colours).all()


@pytest.mark.parametrize(
    ("part", "is_dented", "expected"),
    [("animal", True, True), ("animal", False, False), ("ground", True, False)],
)
def test_a_thing_is_a_figure_with_its_outline(part, is_dented, expected):
    frame, mask, _ = scene()
    mask[60:, 60:80] *= not is_dented
    assert outlines_thing(seen_as(part, frame).mattes.parts, mask) == expected
