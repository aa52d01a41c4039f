"""Tiles and plates, with a sampler that paints: waves on a plain colour, and whatever a plate starts from."""

from itertools import product, starmap

import cv2
import numpy as np
import pytest

import media_factory as make
from paper_factory import paint_instead_of_sampling, waves
from soundini import SoundEditor, load_preset
from soundini.compositing.tiles import remove_seam
from soundini.legacy.keyframes.chain import CALM_WATER
from soundini.legacy.keyframes.planner import FLAME_NOISE
from soundini.legacy.keyframes.warm_start import DETAIL_NOISE
from soundini.media.sound import Sound
from soundini.paper.joint.looks import BOLT
from soundini.paper.loop.stages import FULL_NOISE
from soundini.scene.layers import Layers
from soundini.scene.parts import PARTS
from thinning import crossed, extra

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("clip_home")]
RATE = 12
RECIPE = load_preset("paper-small").replace(region__size=64, region__feather=0, window__stride=4)
SHAPES = (9, 17), (120, 31)
GROUND, BOX = np.zeros((2, 96, 128), np.float32)
GROUND[40:] = BOX[8:88, 32:96] = 1


@pytest.fixture
def asked(monkeypatch):
    return paint_instead_of_sampling(monkeypatch)


def noise(*decibels):
    """Make half a second of noise at each level."""
    gains = np.repeat(10 ** (np.array(decibels) / 20), 8000)
    return Sound(
        np.float32(np.random.default_rng(0).normal(0, 0.2, (1, len(gains))) * gains), 16_000
    )


def room(count):
    return np.stack([make.texture(96, 128, 0) // 16 + 80] * count)


def edit(pack, sound, heard_as, mask, frames=None, **settings):
    frames = room(round(RATE * sound.duration)) if frames is None else frames
    recipe = RECIPE.replace(sound__heard_as=heard_as, **settings)
    return SoundEditor(pack)(frames, sound, mask=mask, recipe=recipe, frame_rate=RATE).frames


def roughness(frames):
    return frames[:, 60:].mean(3).std((1, 2))


def burning(frames):
    return frames[..., 0] > 1.0 * frames[..., 2] + 110


@pytest.mark.parametrize(
    ("heard_as", "mask", "amount", "most"),
    [
        ("sea", GROUND, roughness, 0.6),
        ("fire", BOX, lambda frames: burning(frames).sum((1, 2)), 0.5),
    ],
)
def test_a_dip_of_24_db_shows_within_a_third_of_a_second(pack, asked, heard_as, mask, amount, most):
    frames = edit(pack, noise(-24, 0, 0, -24, -24, 0, 0), heard_as, mask)
    amounts = amount(frames)
    loud, quiet = amounts[[*range(10, 18), *range(34, 42)]], amounts[[2, 3, *range(22, 29)]]
    assert 0 < quiet.min() <= quiet.max() < most * loud.mean()
    assert loud.min() > 0.75 * loud.mean()
    np.testing.assert_array_equal(frames[:, mask == 0], room(len(frames))[:, mask == 0])
    assert {inputs.renewal for inputs in asked[1:]} == {
        DETAIL_NOISE if heard_as == "sea" else FLAME_NOISE
    }
    turned_down = amount(edit(pack, noise(0), heard_as, mask, effect__amount=0.28))
    assert turned_down.mean() == pytest.approx(quiet.mean(), rel=0.4)


def test_quiet_water_hides_the_ground_and_quiet_flames_are_opaque(pack, asked):
    green = room(3)
    green[:, 60:] = (40, 130, 40)
    water = edit(pack, noise(0), "sea", GROUND, green, effect__amount=0.2)[-1, 70:].mean((0, 1))
    assert water[1] - water[0] < 15
    assert edit(pack, noise(0), "fire", BOX, effect__amount=0.28)[..., 0].max() > 230


def test_water_lies_in_perspective_and_in_the_light_of_its_scene(pack, asked):
    day = np.full((1, 96, 128, 3), (190, 160, 120), np.uint8)
    day[:, 40:, :32] = 50
    lit, dusk = (edit(pack, noise(0), "sea", GROUND, each)[0] for each in (day, day // 6))
    light = lit[:, 40:].mean(2)
    far, near = (np.abs(np.diff(x)).mean() / x.std() for x in (light[42:54], light[84:]))
    assert far > 1.3 * near
    assert lit[70:, :24].mean() < 0.8 * lit[70:, 48:].mean(), "the shadow stays"
    assert dusk[70:, 48:].mean() < 0.6 * lit[70:, 48:].mean()
    assert lit[70:, 48:, 0].mean() > lit[70:, 48:, 2].mean() + 5, "the light is warm"
    assert CALM_WATER in asked[0].phrases[asked[0].indices[-1]]


@pytest.mark.parametrize(("figure", "is_cut_out"), [("person", False), ("vehicle", True)])
def test_a_figure_wades_and_is_mirrored(pack, asked, monkeypatch, figure, is_cut_out):
    frames = np.full((1, 192, 256, 3), 120, np.uint8)
    frames[:, 40:150, 110:140] = (250, 20, 20)
    parts = np.zeros((len(PARTS), 96, 128), np.float32)
    parts[PARTS.index("ground"), 40:] = parts[PARTS.index("building"), :40] = 1
    parts[:, 20:75, 55:70] = np.eye(len(PARTS))[PARTS.index(figure), :, None, None]
    monkeypatch.setattr(
        "soundini.scene.mattes.Mattes.layers",
        lambda _, picture: Layers(parts, picture),
    )
    mask = np.zeros((192, 256), np.float32)
    mask[80:] = 1
    mask[:150, 110:140] *= not is_cut_out  # as in the mask of a named part, which spreads
    settings = {"effect__amount": 0.3, "region__spread": is_cut_out}
    edited = edit(pack, noise(0), "sea", mask, frames, **settings)[0].astype(int)
    redness = (edited[..., 0] - edited[..., 1])[:, 116:134].mean(1)
    assert redness[60:130].min() > 200
    assert redness[146:149].max() < 150, "the feet are under water"
    assert redness[155:175].mean() > (edited[..., 0] - edited[..., 1])[155:175, :80].mean() + 20


def test_a_pan_takes_no_more_steps_and_the_surface_stays_on_the_ground(pack, asked):
    wide = make.texture(96, 200, 0) // 4 + 100
    frames = np.stack([wide[:, 4 * i : 4 * i + 128] for i in range(12)])
    still = {"sampling__drift__speed": 0, "sound__envelope": "off"}
    edit(pack, noise(0, 0), "sea", GROUND, frames, **still)
    assert [inputs.renewal for inputs in asked] == [FULL_NOISE, DETAIL_NOISE]
    asked.clear()
    sand = edit(pack, noise(0, 0), "dog", GROUND, frames, **still)[:, 70:].mean(3)
    assert len(asked) == 1, "what does not flow is sampled once"
    assert np.abs(sand[6, :, :-4] - sand[5, :, 4:]).mean() < 0.4 * np.abs(sand[6] - sand[5]).mean()


def test_an_explosion_bursts_rises_and_turns_to_smoke(pack, asked):
    day = room(30) + 140
    frames = edit(pack, noise(-80, 0, -8, -16, -24), "explosion", BOX, day)
    np.testing.assert_array_equal(frames[:5], day[:5])
    areas = burning(frames).sum((1, 2))
    first = int(areas.nonzero()[0][0])
    assert first in (5, 6)
    assert areas[first] < 0.6 * areas[first + 3]
    assert areas[24] == 0
    changed = frames[..., 2] < 170
    early, late = (np.flatnonzero(changed[i, :, 56:72].all(1))[0] for i in (first + 2, 20))
    assert late < early - 5
    hot, cold = asked[0].sound_embeds[0], asked[-1].sound_embeds[0]
    assert (hot - cold).norm() > 0.05


def test_a_bolt_is_over_in_a_third_of_a_second(pack, asked):
    light = edit(pack, noise(-22, -22, 0, 0), "thunderstorm", GROUND[::-1])[:, :56].mean((1, 2, 3))
    assert light[12:14].max() > light[17:].max() + 15, light.round()
    assert np.ptp(light[17:]) < 8
    assert BOLT in asked[0].phrases[asked[0].indices[-1]]


def test_without_a_region_a_fire_takes_the_place_of_the_drawn_one_and_lights_it(pack, asked):
    frames, sound = room(2), noise(0)
    sampled = edit(pack, sound, "fire", None, frames)[-1]
    drawn = edit(pack, sound, "fire", None, frames, method="drawn")[-1]
    ours, theirs = (np.argwhere(burning(each)).mean(0) for each in (sampled, drawn))
    assert np.abs(ours - theirs).max() < 20
    near = cv2.dilate(burning(sampled).view(np.uint8), np.ones((15, 15))) > burning(sampled)
    assert (sampled - 1.0 * frames[-1])[near].mean(0) @ (1, 0, -1) > 10


def test_one_kind_fades_into_the_next_and_a_cut_starts_anew(pack, asked):
    frames = edit(pack, noise(0, 0, 0), "0s:fire,0.8s:sea", BOX, sound__envelope="off")
    assert [inputs.renewal for inputs in asked].count(FULL_NOISE) == 2
    assert np.abs(np.diff(frames.mean((1, 2))[:, 0])).max() < 0.6 * np.ptp(
        frames.mean((1, 2))[:, 0]
    )
    asked.clear()
    scene = np.stack([make.texture(96, 128, 0) // 4] * 9)
    edit(pack, noise(0, 0, 0), "sea", GROUND, np.concatenate([scene, 255 - scene[:, ::-1]]))
    assert [inputs.renewal for inputs in asked] == [FULL_NOISE, DETAIL_NOISE] * 2


def test_keyframes_from_noise_are_sampled_together_on_a_tile(tiny_pack):
    settings = {
        "window__warm": False,
        "sampling__steps": 2,
        "region__size": 32,
        "window__stride": 1,
    }
    frames = edit(tiny_pack, noise(0), "sea", GROUND, room(4), **settings)
    assert np.abs(frames - 1.0 * room(4))[:, 50:].mean((1, 2, 3)).min() > 5


def test_a_tile_repeats_without_a_seam_or_a_mirror():
    picture = np.dstack([0.1 * waves(96, 0) + np.linspace(0.3, 0.7, 96, dtype=np.float32)] * 3)
    tile = remove_seam(picture)[..., 0]
    for lines in (tile, tile.T):
        steps = np.abs(np.diff(lines, axis=0, append=lines[:1])).mean(1)
        assert steps.max() < 2 * np.median(steps)
        assert np.abs(lines - lines[::-1]).mean() > 0.05


@pytest.mark.parametrize(
    ("heard_as", "size"),
    [
        *crossed(["sea", "fire"], SHAPES),
        *starmap(extra, product(["explosion", "thunderstorm"], SHAPES)),
    ],
)
def test_frames_of_any_shape_are_edited(pack, asked, heard_as, size):
    frames = np.stack([cv2.resize(make.texture(96, 128, 0) // 4, size[::-1])] * 3)
    mask = np.ones(size, np.float32)
    mask[0] = 0
    assert (edit(pack, noise(0), heard_as, mask, frames) != frames).any()


def test_a_plate_leaves_black_bars_black(pack, asked):
    frames = np.stack([make.texture(96, 128, 0) // 2 + 60] * 3)
    frames[:, :, :20] = frames[:, :, -20:] = 0
    edited = edit(pack, noise(0), "fire", GROUND, frames)
    assert not edited[:, :, :20].any()
    assert np.abs(edited - 1.0 * frames)[:, 60:, 24:-24].mean() > 10


@pytest.mark.parametrize("heard_as", [extra("fire"), "explosion"])
def test_the_strongest_guidance_is_within_the_limits_of_every_entry(pack, asked, heard_as):
    edit(pack, noise(0), heard_as, GROUND, guidance__strength=2, sound__times="0s")
    assert len(asked) > 1
