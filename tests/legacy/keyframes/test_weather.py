"""Water, rain and storms in scenes with and without a place for them. Waves are painted in place of sampling."""

from contextlib import closing
from types import SimpleNamespace

import numpy as np
import pytest

import media_factory as make
from lawn import HEIGHT, PERSON, WIDTH, cloth, parse_by_colour, view, with_person
from paper_factory import paint_instead_of_sampling
from soundini import Recipe, load_preset
from soundini.base.pixels import blur
from soundini.editing import files
from soundini.editing.overlay import find_drawn
from soundini.events import FrameDone
from soundini.request.edit import EditRequest
from soundini.scene.parser import SceneParser
from thinning import extra

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("clip_home")]
in_both_forms = pytest.mark.parametrize("preset", ["paper-small", "pipeline"])

WALL = cloth(HEIGHT, WIDTH, (150, 150, 150), 3)
PORTRAIT, FACE = with_person(WALL, 40, 44, np.s_[8:]), np.s_[20:50, 52:72]
without_a_place = pytest.mark.parametrize(
    ("preset", "scene"),
    [
        extra("paper-small", WALL),
        ("paper-small", PORTRAIT),
        ("pipeline", WALL),
    ],
)
UPPER, LOWER = np.s_[:40, 96:], np.s_[58:, 96:]


@pytest.fixture
def edit(pack, tmp_path, monkeypatch):
    """Return the source, the edited frames and the edit."""
    paint_instead_of_sampling(monkeypatch)
    monkeypatch.setattr(SceneParser, "parse_resized", parse_by_colour)

    def edit(frames, preset, heard_as, mask=None, **settings):
        recipe = load_preset(preset).replace(
            region__size=48,
            mattes="quick",
            sound__envelope="off",
            sound__heard_as=heard_as,
            **settings,
        )
        request = EditRequest(
            video=make.write_video(tmp_path / "in.mp4", frames, fps=8),
            sound=str(make.write_sound(tmp_path / "in.wav", make.tone(4))),
            output=tmp_path / "out.mp4",
            mask=mask or {},
            models="paper-small",
            recipe=recipe,
        )
        with closing(files.prepare_edit(request, pack)) as made:
            source = [frame.rgb for frame in made.sources()]
            edited = [x.rgb for x in made.run(source) if isinstance(x, FrameDone)]
        return np.float32(source), np.float32(edited), made

    return edit


def says(made, words):
    return any(words in str(each) for each in made.warnings)


def likeness(first, second):
    """Correlate the patterns of two pictures, whatever their light and grain."""
    greys = first.mean(2), second.mean(2)
    return np.corrcoef([(blur(x, 1) - blur(x, 3)).ravel() for x in greys])[0, 1]


@without_a_place
def test_without_ground_water_fills_the_bottom(edit, preset, scene):
    source, edited, made = edit([scene] * 3, preset, "sea")
    change = np.abs(edited - source)[-1]
    assert change[:40].max() == 0
    assert change[LOWER].mean() > 15
    assert says(made, "too little ground is seen")


def test_what_grows_on_the_ground_stays_off_the_walls(edit):
    source, edited, _ = edit([WALL] * 3, "paper-small", "cattle")
    assert likeness(source[-1][UPPER], edited[-1][UPPER]) > 0.95
    assert np.abs(edited - source)[-1][LOWER].mean() > 15


def test_a_region_that_the_user_names_is_filled(edit):
    source, edited, made = edit([PORTRAIT] * 3, "paper-small", "sea", {"region": "background"})
    assert np.abs(edited - source)[-1][UPPER].mean() > 15
    assert not says(made, "too little ground is seen")


@in_both_forms
def test_water_goes_on_after_a_cut_to_a_portrait(edit, preset):
    source, edited, _ = edit([view()] * 6 + [PORTRAIT] * 6, preset, "sea")
    change = np.abs(edited - source)
    assert min(change[3, 32:44, 60:].mean(), change[-1][LOWER].mean()) > 15
    assert (change[-1][UPPER].max() > 0) == (preset == "pipeline")  # which puts it behind the face


@in_both_forms
def test_a_later_sound_finds_its_own_part(edit, preset):
    source, edited, made = edit([view()] * 24, preset, "0s:thunder,1.8s:sea")
    assert made.passes[0].region.chosen == "sky"
    change = np.abs(edited - source)[-1, :, 60:]
    assert change[:16].mean() < 1 < 15 < change[32:].mean()
    assert not says(made, "too little ground is seen")


@without_a_place
def test_without_a_sky_a_storm_darkens_and_flashes(edit, preset, scene):
    source, edited, made = edit([scene] * 10, preset, "thunder", sound__times="0.5")
    light = np.array([x[LOWER].mean() for x in edited]) / source[0][LOWER].mean()
    assert light[-1] < 0.75
    assert light[4] > 1.15 * light[-1]
    assert min(likeness(source[0][LOWER], x[LOWER]) for x in edited) > 0.9
    assert says(made, "too little sky is seen")


@in_both_forms
def test_a_storm_leaves_a_face_readable(edit, preset):
    source, edited, _ = edit(
        [with_person(view(), 40, 44, np.s_[8:])] * 3, preset, "thunder", sound__times="3"
    )
    face, lawn = (edited[-1][part].mean() / source[-1][part].mean() for part in (FACE, LOWER))
    assert face > max(0.8, lawn + 0.03)


@in_both_forms
def test_rain_falls_on_ground_that_stays_in_sight(edit, preset):
    source, edited, made = edit([view()] * 3, preset, "rain")
    assert np.abs(edited[2] - edited[1])[:20].max() > 5
    assert np.abs(source[2] - source[1])[:20].max() <= 2
    red, green, blue = edited[-1][LOWER].mean((0, 1))
    assert green > max(red, blue), "the lawn"
    assert edited[-1][PERSON][-4:, 4:-4].mean((0, 1)).argmax() == 0, "the feet"
    assert says(made, "raindrops and the grey light are drawn")


def test_rain_stays_in_the_users_region(edit):
    source, edited, _ = edit([view()] * 3, "paper-small", "rain", {"box": "70,0,58,72"})
    assert np.array_equal(source[:, :, :60], edited[:, :, :60])


def test_water_from_the_bottom_takes_what_is_added(edit):
    source, edited, _ = edit([PORTRAIT] * 3, "paper-small", "sea", {"add": ["96,0,32,24"]})
    change = np.abs(edited - source)[-1]
    assert change[:20, :30].max() == 0
    assert change[:20, 100:].mean() > 15


def test_an_inverted_choice_spares_the_background(edit):
    source, edited, _ = edit([PORTRAIT] * 3, "paper-small", "rain", region__invert=True)
    assert np.array_equal(source[:, :, 96:], edited[:, :, 96:])


def test_only_words_for_rain_bring_drops():
    def rains(text):
        return find_drawn(
            SimpleNamespace(strength=[1]), Recipe().replace(guidance__text=text)
        ).names == ("rain",)

    assert all(
        map(rains, ("Rain", "a rainy street", "a rainstorm", "raindrops", "no sun, heavy rain"))
    )
    assert not any(map(rains, ("a dry street after the rain", "clouds without rain")))
    assert not any(map(rains, ("a meteor shower", "a rain forest", "a train", "a rainbow")))
