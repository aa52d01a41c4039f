"""Edits with the ready materials."""

import subprocess
import sys
from dataclasses import replace

import numpy as np
import pytest

import media_factory as make
from soundini import SoundEditor
from soundini.editing.request.edit import preset_for
from soundini.media.sound import Sound
from soundini.media.video import Video
from soundini.models.ready import ready_materials
from soundini.rendering.materials.course import turns_of
from soundini.rendering.materials.ready import load_material
from soundini.rendering.placement.plane import CEILING, FLOOR
from soundini.sound.hearing.looks import LOOKS

pytestmark = pytest.mark.long

RECIPE = preset_for("materials", "fast").replace(sampling__drift__speed=0, region__feather=0)
NOISE = Sound(np.random.default_rng(0).normal(0, 0.2, (1, 32_000)).astype(np.float32), 16_000)
MASK = np.zeros((64, 96), np.float32)
MASK[12:52, 20:76] = 1
INSIDE = MASK > 0
BOTH = pytest.mark.parametrize("name", ["honey", "moss"], ids=["shaded", "tiled"])
WITHOUT_TORCH = """
import sys
from pathlib import Path

class NoTorch:
    def find_spec(self, name, *_):
        if name == "torch":
            raise ModuleNotFoundError(name=name)

sys.meta_path.insert(0, NoTorch())
from soundini.main import main
from soundini.web.form import EditForm
from soundini.web.service import EditService

assert main(["edit", "in.mp4", "--text", "gold", "--object", "24,16,48,32", "-o", "out.mp4"]) == 0
service = EditService(Path("web"))
video = service.uploads.keep("me", "video", Path("in.mp4").read_bytes(), "in.mp4")
assert service.material_picture("me", video, 0, "lava").ndim == 3
form = EditForm(video=video, sound="", description="moss", material="ready", whole_frame=True)
assert len(dict(service.play("me", form))) == 3
service.close()
"""


def still(count):
    return np.stack([make.texture(64, 96)] * count)


def edit(name, frames, mask=MASK, **settings):
    recipe = RECIPE.replace(**{"guidance__text": name, "sound__envelope": "off"} | settings)
    return SoundEditor.from_pretrained("materials")(frames, NOISE, mask=mask, recipe=recipe).frames


def difference(a, b):
    return np.abs(a.astype(float) - b)


def test_without_torch_a_thing_turns_into_gold_and_the_web_app_paints(tmp_path):
    frame = make.texture(64, 96) // 3
    frame[16:48, 24:72] = 30, 90, 240
    make.write_video(tmp_path / "in.mp4", [frame] * 3)
    ended = subprocess.run([sys.executable, "-c", WITHOUT_TORCH], cwd=tmp_path, capture_output=True)
    assert ended.returncode == 0, ended.stderr.decode()
    with Video(tmp_path / "out.mp4") as reader:
        red, green, blue = next(reader.frames()).rgb[22:42, 30:66].mean((0, 1))
    assert red > green > blue + 30


def test_every_row_of_the_table_has_a_texture_in_its_hue_a_finish_and_a_look():
    for name, row in ready_materials().items():
        assert row.look in ("", *LOOKS)
        colour = load_material(name).texture.colours().mean((1, 2))
        assert np.corrcoef(colour, row.colour)[0, 1] > 0.8 or np.ptp(row.colour) < 25, name


@BOTH
def test_only_the_mask_changes_and_windows_do_not_show(name):
    source = still(3)
    edited = edit(name, source)
    assert difference(edited, source)[:, INSIDE].mean() > 10
    np.testing.assert_array_equal(edited[:, ~INSIDE], source[:, ~INSIDE])
    np.testing.assert_array_equal(edit(name, source, window__stride=1), edited)


@BOTH
def test_a_region_may_be_hidden_for_a_while(name):
    source = still(4)
    edited = edit(name, source, np.stack([0 * MASK, MASK, 0 * MASK, MASK]))
    assert (difference(edited, source).mean((1, 2, 3)) > 0).tolist() == [False, True, False, True]


@BOTH
@pytest.mark.parametrize("size", [(16, 16), (16, 700)])
def test_a_tiny_frame_and_a_strip_can_be_painted(name, size):
    source = np.stack([make.texture(*size)] * 2)
    assert difference(edit(name, source, np.ones(size)), source).mean() > 5


def test_the_light_of_lava_may_warm_what_is_around_it():
    source = still(1)
    change = edit("lava", source, region__spread=True)[0] - source[0].astype(float)
    warmth = change @ (1, 0, -1)
    assert warmth[8, 40:56].mean() > warmth[:4, :4].mean() > 0


def test_a_tile_grows_with_the_strength_from_nothing():
    source = still(9)
    edited = edit("moss", source, sound__envelope="0s:0,0.03s:0,0.36s:1")
    change = difference(edited, source).mean((1, 2, 3))
    assert change[0] == 0
    assert (np.diff(change[::2]) > 0).all()


def test_a_tile_stays_on_its_surface_while_the_camera_pans_through_a_pause():
    wide = make.texture(64, 140)
    source = np.stack([wide[:, 3 * i : 3 * i + 96] for i in range(7)])
    edited = edit(
        "moss", source, np.ones((64, 96)), sound__envelope="0.03s:1,0.05s:0,0.2s:0,0.25s:1"
    )
    np.testing.assert_array_equal(edited[3], source[3])
    assert difference(edited[0, :, 18:], edited[6, :, :-18]).mean() < 4


def test_a_tile_moves_by_itself():
    def motion(speed):
        edited = edit("water", still(3), sampling__drift__speed=speed)
        return difference(edited[1:], edited[:-1]).mean()

    assert motion(1) > 0.2 + 3 * motion(0)


def test_clouds_are_not_laid_on_the_ground(monkeypatch):
    def edited(name, facing):
        monkeypatch.setattr("soundini.rendering.placement.placement.find_facing", lambda *_: facing)
        return edit(name, still(1))

    def shows_through(picture):
        return np.corrcoef(picture[0, INSIDE].ravel(), still(1)[0, INSIDE].ravel())[0, 1]

    assert shows_through(edited("clouds", FLOOR)) > 0.6 > shows_through(edited("clouds", CEILING))


def course_of(monkeypatch, sound, count, **settings):
    """Plan an edit at eight frames a second, and return the course of its material and its cues."""
    passes = []
    monkeypatch.setattr("soundini.editing.editor.run_passes", lambda p, *_: passes.extend(p) or ())
    recipe = RECIPE.replace(guidance__text="gold", sound__release=0.1, **settings)
    editor = SoundEditor.from_pretrained("materials")
    list(editor.stream(still(count), sound, mask=MASK, recipe=recipe, frame_rate=8))
    return passes[0].painting.course, passes[0].cues


def test_a_material_spreads_lingers_in_a_pause_and_is_hit_again(monkeypatch):
    samples = np.zeros((1, 64_000), np.float32)
    samples[:, 16_000:24_000] = samples[:, 48_000:56_000] = NOISE.samples[:, :8000]
    course, cues = course_of(
        monkeypatch, replace(NOISE, samples=samples), 32, sound__transition=0.8
    )
    assert not course.cover[:7].any()
    assert 0 < course.cover[9] < course.cover[11] < 1
    assert cues.strength[22] == 0
    assert (course.cover[16:] == 1).all()
    assert course.ages[25] < 0.2 < course.ages[23]


def test_a_strength_that_the_user_drew_does_not_linger(monkeypatch):
    course, cues = course_of(monkeypatch, NOISE, 12, sound__envelope="0s:1,0.5s:1,0.6s:0")
    np.testing.assert_array_equal(course.strength, cues.strength)


def test_a_material_finishes_spreading_although_the_sound_wavers():
    heard = ["gold", "ice", "gold", "moss", "ice", "ice", "ice"]
    turns = turns_of(heard, np.ones(7), np.arange(7) / 5)
    assert [turn.new for turn in turns] == ["gold", *["ice"] * 6]
    assert [turn.share for turn in turns] == pytest.approx([1, 0, 0.25, 0.5, 0.75, 1, 1])


def test_gold_takes_a_thing_on_a_plain_backdrop_and_stays_gold_on_the_backdrop():
    frames = np.full((1, 96, 128, 3), 255, np.uint8)
    frames[:, 30:70, 50:80] = 30, 60, 200
    editor = SoundEditor.from_pretrained("materials")
    (thing,) = editor(frames, text="gold").frames
    assert thing[:, :30].min() == 255
    assert thing[35:65, 55:75, 0].mean() > thing[35:65, 55:75, 2].mean() + 40
    (backdrop,) = editor(frames, text="gold", region="background").frames
    red, green, blue = backdrop[:, :30].mean((0, 1))
    assert green > 0.7 * red > blue
