"""Sampled fires stand where drawn ones do, and every way follows what is kept, added and heard."""

from dataclasses import replace

import numpy as np
import pytest

import media_factory as make
import paper_factory
from cue_factory import footage, turned
from lawn import HEIGHT, PERSON, WIDTH, parse_by_colour, view, with_person
from soundini import Recipe, SoundEditor, load_preset
from soundini.editing.request.edit import preset_for
from soundini.effects.fire import fire
from soundini.media.sound import Sound
from soundini.rendering.placement.placement import Placements
from soundini.rendering.placement.sites import Site, find_pieces
from soundini.scene.mattes import ParsedMattes
from soundini.scene.parser import SceneParser
from thinning import crossed

pytestmark = pytest.mark.long

RATE = 8
NOISE = Sound(np.random.default_rng(0).normal(0, 0.2, (1, 32_000)).astype(np.float32), 16_000)
PLAIN = load_preset("pipeline").replace(region__feather=0, effect__amount=2)
DRAWN, SAMPLED = PLAIN.replace(method="drawn"), PLAIN.replace(region__size=32)
BOTH = pytest.mark.parametrize("is_drawn", [True, False], ids=["drawn", "sampled"])


@pytest.fixture(scope="module", autouse=True)
def pictures_are_parsed_once():
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(SceneParser, "parse_resized", parse_by_colour)
        yield


@pytest.fixture(scope="module")
def editor(installed):
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("SOUNDINI_HOME", str(installed))
        paper_factory.paint_instead_of_sampling(patch)
        yield SoundEditor.from_pretrained("paper-small")


@pytest.fixture(autouse=True)
def home(installed, monkeypatch, tmp_path):
    monkeypatch.setenv("SOUNDINI_HOME", str(installed))
    monkeypatch.chdir(tmp_path)


def edit(editor, frames, kind, is_drawn=False, sound=NOISE, **options):
    recipe = DRAWN if is_drawn else SAMPLED
    return editor(
        np.array(frames), sound, heard_as=kind, recipe=recipe, frame_rate=RATE, **options
    ).frames


def burning(frames):
    """Return where flames are bright or orange, which neither the lit lawn nor the red coat is."""
    red, green, blue = np.moveaxis(np.float32(frames), -1, 0)
    is_bright = (red > 225) & (green > 125) & (red > blue + 60)
    return is_bright | ((red > 130) & (red > green + 20) & (green > blue + 40))


def middle_of(frame):
    rows, columns = np.nonzero(burning(frame))
    return columns.mean() / WIDTH, np.quantile(rows, 0.95) / HEIGHT


def box(left, right, top=30, foot=68):
    mask = np.zeros((HEIGHT, WIDTH), np.float32)
    mask[top:foot, left:right] = 1
    return mask


def bangs(*times, dying=0.6):
    """Return bangs of which each is a little weaker, and still rings at the next."""
    ages = np.arange(32_000) / 16_000 - np.array(times)[:, None]
    levels = (ages >= 0) * np.exp(-np.abs(ages) / dying) * 0.8 ** np.arange(len(times))[:, None]
    return Sound(NOISE.samples * levels.max(0).astype(np.float32), 16_000)


@pytest.mark.parametrize(("kind", "degrees"), crossed(["fire", "explosion"], [-10, 10]))
def test_what_is_sampled_stands_at_its_point_under_a_rolling_camera(editor, kind, degrees):
    frames = [turned(view(), degrees * (n / 3 - 1), 1.1) for n in range(7)]
    edited = edit(editor, frames, kind, place=(0.8, 0.8, 6), size=0.5, times=[0.4])
    assert middle_of(edited[6]) == pytest.approx((0.8, 0.8), abs=0.08)


def test_a_site_is_carried_through_a_zoom():
    scene = make.texture(HEIGHT, WIDTH, 3)
    film = footage(9, pictures=[turned(scene, 0, 1.02**n) for n in range(9)])
    carried = Placements(film, Recipe()).first.carry(Site(0.8, 0.7, 0.2, 0.2, 0.7), 0, 8)
    zoom = 1.02**8
    wanted = 0.5 + 0.3 * zoom, 0.5 + 0.2 * zoom, 0.2 * zoom
    assert (carried.x, carried.y, carried.height) == pytest.approx(wanted, abs=0.015)


def test_an_arch_is_two_pieces_and_a_disc_one():
    arch = np.maximum(box(0, 30, 0) + box(90, 128, 0), box(0, 128, 0, 12))
    assert [site.x for site in find_pieces(arch, ())] == pytest.approx([109 / 128, 15 / 128])
    assert len(find_pieces(make.disc_mask(), ())) == 1


def test_each_piece_of_a_region_burns_and_not_the_gap(editor):
    edited = edit(editor, [view()] * 2, "fire", mask=box(42, 62) + box(100, 126))
    assert min(burning(edited[1, :, part]).sum() for part in (np.s_[42:62], np.s_[100:126])) > 80


def test_every_bang_bursts_in_each_piece_of_a_region(editor):
    edited = edit(
        editor, [view()] * 10, "explosion", mask=box(42, 62) + box(100, 126), times=[0, 1]
    )
    for piece in (np.s_[42:62], np.s_[100:126]):
        first, between, second = burning(edited[[1, 7, 9], :, piece]).sum((1, 2))
        assert min(first, second) > 80 > between


def test_an_explosion_stays_in_a_mask_that_moves(editor):
    masks = np.stack([box(40 + 8 * n, 64 + 8 * n) for n in range(8)])
    edited = edit(editor, [view()] * 8, "explosion", mask=masks)
    cloud = edited[:, 30:, 40:].argmax(-1) != 1  # it turns to smoke, but is never green
    assert 40 + np.nonzero(cloud[7])[1].mean() == pytest.approx(108, abs=0.06 * WIDTH)
    assert cloud[7].sum() > 0.5 * cloud[3].sum()


def test_each_shot_chooses_its_canvas(editor, monkeypatch):
    windows = paper_factory.paint_instead_of_sampling(monkeypatch)
    frames = [view()] * 8 + [view(0, 50, 5, 90)[::-1]] * 8
    masks = np.stack([np.ones((HEIGHT, WIDTH), np.float32)] * 8 + [box(20, 70)] * 8)
    edit(editor, frames, "fire", mask=masks)
    assert [each.entry.kind for each in windows] == ["frame", "fire"]


@BOTH
def test_each_shot_decides_whether_its_region_is_a_place(editor, is_drawn):
    frames = [view()] * 8 + [view(0, 50, 5, 60)[::-1]] * 8
    after_empty, after_white = (
        edit(editor, frames, "fire", is_drawn, mask=np.stack([first] * 8 + [box(100, 126)] * 8))[-1]
        for first in (box(0, 0), 1 - box(0, 0))
    )
    assert middle_of(after_white) == pytest.approx(middle_of(after_empty), abs=0.03)
    assert burning(after_white).sum() == pytest.approx(burning(after_empty).sum(), rel=0.3)


def test_other_mattes_get_another_survey():
    class UpsideDown(ParsedMattes):
        def parts(self, picture):
            return super().parts(picture[::-1].copy())

    def site_in(film):
        return Placements(film, Recipe()).layouts([fire])[0].sites

    surveyed, fresh = (footage(2, pictures=[view()] * 2) for _ in range(2))
    quick, other = site_in(surveyed), UpsideDown(fresh.mattes.parser)
    assert (
        site_in(replace(surveyed, mattes=other)) == site_in(replace(fresh, mattes=other)) != quick
    )


@pytest.mark.parametrize(("width", "options"), [(44, {}), (WIDTH, {"place": (0.22, 0.92)})])
def test_a_sampled_fire_leaves_the_person_behind_it_in_view(editor, width, options):
    frame = with_person(view(column=100), 14, 20, np.s_[26:52])[:, :width]
    flames = burning(edit(editor, [frame], "fire", **options)[0])
    assert flames[26:42, 14:34].mean() < 0.1
    assert flames[52:64, 14:34].mean() > 0.3


@BOTH
def test_nothing_bursts_before_the_first_given_time(editor, is_drawn):
    edited = edit(editor, [view()] * 12, "explosion", is_drawn, times=[1])
    assert burning(edited).any((1, 2)).argmax() in (8, 9)


def test_a_sampled_explosion_has_the_hits_of_a_drawn_one(editor, monkeypatch):
    passes = []
    monkeypatch.setattr("soundini.editing.editor.run_passes", lambda p, *_: passes.extend(p) or ())
    for recipe in (DRAWN, SAMPLED):
        frames, sound = np.array([view()] * 16), bangs(0.2, 1.2)
        list(editor.stream(frames, sound, heard_as="explosion", recipe=recipe, frame_rate=RATE))
    drawn, sampled = passes
    assert np.flatnonzero(sampled.sampler.dynamics.is_hit).tolist() == [2, 10]
    np.testing.assert_array_equal(sampled.sampler.dynamics.age, drawn.cues.ages)


def test_a_cloud_outlasts_the_next_bang(editor):
    one, two = (
        edit(editor, [view()] * 10, "explosion", True, place=(0.7, 0.9), times=times)
        for times in ([0], [0, 1])
    )
    is_smoke = one[8].max(-1) < 90
    is_smoke[30:] = False
    assert is_smoke.sum() > 30
    assert two[8][is_smoke][:, 2].mean() < 0.8 * view()[is_smoke][:, 2].mean()


@BOTH
def test_a_distant_figure_is_behind_a_near_explosion_unless_it_is_kept(editor, is_drawn):
    frames, far = [with_person(view(), 90, 8, np.s_[22:38])] * 4, np.s_[24:36, 92:96]
    plain, kept = (
        edit(editor, frames, "explosion", is_drawn, place=(0.75, 0.9), keep=keep)[3][far]
        for keep in ((), "person")
    )
    assert (
        np.abs(1.0 * kept - frames[0][far]).mean()
        < 20
        < np.abs(1.0 * plain - frames[0][far]).mean()
    )


@pytest.mark.parametrize(("kind", "is_drawn"), crossed(["fire", "explosion"], [True, False]))
def test_a_site_is_chosen_beside_what_is_kept(editor, kind, is_drawn):
    plain = edit(editor, [view()] * 4, kind, is_drawn)[3]
    column = round(WIDTH * middle_of(plain)[0])
    make.write_image("kept.png", kept := box(max(0, column - 26), column + 26, 0, HEIGHT))
    moved = edit(editor, [view()] * 4, kind, is_drawn, keep="kept.png")[3]
    assert burning(moved).sum() > 1.2 * burning(plain)[kept == 0].sum()


def test_one_line_says_that_what_is_kept_hides_the_site(editor):
    make.write_image("kept.png", box(70, 128, 0, HEIGHT))
    with pytest.warns(match="what is kept hides the effect"):
        edit(editor, [view()], "fire", True, keep="kept.png", place=(0.8, 0.8))


@BOTH
def test_what_is_added_burns_beside_the_fire_s_own_site(editor, is_drawn):
    make.write_image("added.png", box(96, 124))
    edited = edit(editor, [view()] * 2, "fire", is_drawn, place=(0.45, 0.9), add="added.png")[1]
    assert min(burning(edited[:, 44:72]).sum(), burning(edited[:, 96:124]).sum()) > 40


@pytest.mark.parametrize("way", ["drawn", "material", "sampled"])
def test_what_is_kept_wades_but_a_logo_does_not(editor, way):
    frames = np.array([view(column=20 + n) for n in range(3)])
    frames[:, 54:66, 100:120] = 240
    make.write_image("logo.png", box(100, 120, 54, 66))
    options = {"keep": ["person", "logo.png"], "region": None if way == "drawn" else "ground"}
    if way == "material":
        recipe = preset_for("materials", "fast").replace(sound__envelope="off")
        edited = SoundEditor.from_pretrained("materials")(
            frames, text="water", recipe=recipe, **options
        ).frames
    else:
        edited = edit(editor, frames, "sea", way == "drawn", **options)
    redness = (1.0 * edited[..., 0] - edited[..., 1])[:, *PERSON][..., 5:14].mean(2)
    assert redness[:, 3:28].min() > 100 > redness[:, -1].min()
    assert edited[2, 56:65, 102:118].min() > 180


@pytest.mark.parametrize("effect", ["snow_wind", "underwater", "siren"])
def test_what_is_kept_keeps_its_colours(effect):
    frames = np.array([view() // 2] * 2)
    edited = SoundEditor.from_pretrained("embedded")(frames, effect=effect, keep="person").frames
    gains = edited[1, 16:48, 23:33].mean((0, 1)) / frames[1, 16:48, 23:33].mean((0, 1))
    assert gains.max() < 1.22
    assert gains.max() < 1.2 * gains.min()
