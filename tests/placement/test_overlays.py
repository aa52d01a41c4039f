"""A kept caption stays as it was filmed, and the edit around it is as it would be without it."""

import numpy as np
import pytest

import media_factory as make
import paper_factory
from lawn import COAT, PERSON, SIZE, parse_by_colour, view, with_thing
from soundini import SoundEditor, load_preset
from soundini.editing.masks import requested
from soundini.editing.request.edit import preset_for
from soundini.media.sound import Sound
from soundini.scene.parser import SceneParser
from thinning import crossed

pytestmark = pytest.mark.long

NOISE = Sound(np.random.default_rng(0).normal(0, 0.2, (1, 64_000)).astype(np.float32), 16_000)
SMALL = {"region__size": 32, "window__stride": 8, "sound__envelope": "off"}
AT_FEET, APART, IN_SKY = np.s_[48:58, 35:85], np.s_[52:62, 70:120], np.s_[12:20, 70:120]
WHITE, RED = (240, 240, 240), (250, 20, 20)
"""The parser takes a white caption for a building, and a red one for a person."""
SCENE = np.array([view(column=20 + n) for n in range(3)])


@pytest.fixture(autouse=True)
def home(installed, monkeypatch, tmp_path):
    monkeypatch.setenv("SOUNDINI_HOME", str(installed))
    monkeypatch.setattr(SceneParser, "parse_resized", parse_by_colour)
    monkeypatch.chdir(tmp_path)
    paper_factory.paint_instead_of_sampling(monkeypatch)


def edit(frames, way, keep):
    if way == "material":
        recipe = preset_for("materials", "fast").replace(sound__envelope="off")
        options = {"text": "water", "recipe": recipe, "region": "ground", "keep": keep}
        return SoundEditor.from_pretrained("materials")(frames, **options).frames
    if way.startswith("sampled"):
        recipe = load_preset("pipeline").replace(**SMALL)
        options = {"heard_as": way.split()[1], "recipe": recipe, "frame_rate": 8, "keep": keep}
        return SoundEditor.from_pretrained("paper-small")(frames, NOISE, **options).frames
    return SoundEditor.from_pretrained("embedded")(frames, effect=way, keep=keep).frames


def mask_of(place):
    return with_thing(np.zeros(SIZE, np.float32), place, 1)


def captioned(place, colour, frames=SCENE):
    make.write_image("caption.png", mask_of(place))
    return np.array([with_thing(frame, place, colour) for frame in frames])


def wades(edited):
    redness = (1.0 * edited[..., 0] - edited[..., 1])[:, *PERSON][..., 5:14].mean(2)
    return redness[:, 3:26].min() > 100 > redness[:, -1].max()


@pytest.mark.parametrize("way", ["sea", "material", "sampled sea"])
def test_a_figure_wades_and_the_caption_at_its_feet_stays(way):
    frames = captioned(AT_FEET, RED)
    edited = edit(frames, way, ["caption.png", "person"])
    assert np.array_equal(edited[:, *AT_FEET], frames[:, *AT_FEET])
    assert wades(edited)


@pytest.mark.parametrize("way", ["thunderstorm", "fire", "sampled fire", "sampled birdsong"])
def test_no_light_falls_on_a_caption(way):
    frames = captioned(APART, (150, 150, 150))
    edited = edit(frames, way, ["caption.png"])
    assert np.array_equal(edited[:, *APART], frames[:, *APART])
    assert not np.array_equal(edited, frames)


@pytest.mark.parametrize(
    ("way", "caption"), crossed(["sea", "material"], [(APART, WHITE), (APART, RED), (IN_SKY, RED)])
)
def test_water_neither_mirrors_a_caption_nor_foams_around_it(way, caption):
    place, colour = caption
    edited = edit(captioned(place, colour), way, ["caption.png"])
    plain = edit(SCENE, way, ["caption.png"])
    difference = np.abs(1.0 * edited - plain) * (1 - mask_of(place))[..., None]
    assert difference.max() < 12


def test_a_subtitle_that_comes_and_goes_stays_while_it_shows(tmp_path):
    frames = np.array([view()] * 16)
    frames[2:] = captioned(APART, WHITE, frames[2:])
    (tmp_path / "masks").mkdir()
    for n in range(16):
        make.write_image(f"masks/{n:05}.png", mask_of(APART) * (n >= 2))
    edited = edit(frames, "sea", ["masks/"])
    assert np.array_equal(edited[2:, *APART], frames[2:, *APART])


def test_a_band_that_was_marked_stays_although_its_matte_wavers(monkeypatch):
    def found(self, *_):
        yield from self.clip.reading()
        return (mask_of(np.s_[52:62, 69 + min(n, 1) : 120]) for n in range(3))

    monkeypatch.setattr(requested.MaskMaker, "_found", found)
    frames = captioned(APART, WHITE)
    edited = edit(frames, "sea", ["70,52,50,10"])
    assert np.array_equal(edited[:, *APART], frames[:, *APART])


def test_a_still_mask_of_a_figure_wades_and_is_lit():
    make.write_image("person.png", mask_of(PERSON))
    frames = np.array([view()] * 2)
    assert wades(edit(frames, "sea", ["person.png"]))
    lit = edit(frames, "thunderstorm", ["person.png"])
    assert np.abs(1.0 * lit - frames)[:, *PERSON].mean() > 2


def test_a_caption_on_a_chest_is_no_figure():
    badge = np.s_[20:28, 24:32]
    frames = captioned(badge, COAT)
    assert np.array_equal(
        edit(frames, "thunderstorm", ["caption.png"])[:, *badge], frames[:, *badge]
    )
