"""The scene is read once, from the source, by the parser of the pack, and alike for files and arrays."""

import shutil

import numpy as np
import pytest
from safetensors.numpy import load_file, save_file

import media_factory as make
from soundini import MaskError, ModelError, SoundEditor, edit_file, load_preset
from soundini.base.boxes import bounds
from soundini.effects import registry
from soundini.kit import effect
from soundini.models.config import embedded_folder
from soundini.scene.parser import WEIGHTS_FILE, SceneParser
from soundini.scene.parts import PARTS
from soundini.scene.stock import CameraLook
from soundini.sound.hearing import triggers

pytestmark = pytest.mark.long

FAST = load_preset("fast")


@pytest.fixture
def video(tmp_path):
    return make.write_video(tmp_path / "in.mp4", 13)


@pytest.fixture
def seen():
    """What the effect ``spy`` is told of each frame."""
    found = []

    @effect("spy")
    def spy(scene, canvas):
        """Change nothing."""
        layers = scene.layers
        found.append(
            np.concatenate([layers.shares.ravel(), layers.sky.ravel(), layers.front.ravel()])
        )

    registry.register(spy)
    yield found
    triggers._registered.clear()


def test_a_second_effect_sees_the_scene_as_it_does_alone(video, seen, monkeypatch):
    monkeypatch.setattr("soundini.rendering.drawing.draw.thread_count", lambda: 1)
    stocks = []
    filmed = CameraLook.filmed
    monkeypatch.setattr(CameraLook, "filmed", lambda s, *a: stocks.append(s) or filmed(s, *a))
    edit_file(video, output=video.with_name("alone.mp4"), effect="spy")
    alone, own_stocks = np.array(seen), set(stocks)
    seen.clear()
    edit_file(video, output=video.with_name("both.mp4"), effect="rain", also=[{"effect": "spy"}])
    assert np.array_equal(seen, alone)
    assert set(stocks) == own_stocks


def test_a_region_and_two_effects_parse_each_keyframe_once(video, monkeypatch):
    parsed = []
    parse = SceneParser.parse_resized
    monkeypatch.setattr(SceneParser, "parse_resized", lambda *a: parsed.append(1) or parse(*a))
    also = [{"effect": "snow_wind", "region": "background"}]
    edit_file(video, output=video.with_name("out.mp4"), effect="rain", also=also)
    keyframes, views_of_the_layout = [0, 5, 11, 12], [0, 8]
    assert len(parsed) == len(keyframes + views_of_the_layout)


def changed(frames, mask, **settings):
    recipe = FAST.replace(region__feather=0, **settings)
    edited = SoundEditor.from_pretrained()(frames, mask=mask, effect="underwater", recipe=recipe)
    return (edited.frames != frames).any(-1)


def test_the_editor_inverts_and_dilates_a_mask(clip):
    mask = np.zeros(clip.shape[1:3], np.float32)
    mask[12:36, 20:44] = 1
    inverted = changed(clip[:1], mask, region__invert=True)[0]
    assert not inverted[mask == 1].any()
    assert inverted[mask == 0].mean() > 0.5
    assert bounds(changed(clip[:1], mask, region__dilate=8)[0]).width > 24 + 8


def test_the_editor_tracks_a_mask(clip):
    mask = np.zeros(clip.shape[1:3], np.float32)
    mask[12:36, 24:48] = 1
    held, tracked = (bounds(changed(clip, mask, region__track=on)[-1]) for on in (False, True))
    assert held.x - tracked.x == pytest.approx(len(clip) - 1, abs=2)


@pytest.fixture
def own_pack(tmp_path):
    return shutil.copytree(embedded_folder() / "scene", tmp_path / "mine" / "scene").parent


def test_the_parser_of_a_pack_is_used(video, own_pack):
    file = own_pack / "scene" / WEIGHTS_FILE
    weights = {name: values.copy() for name, values in load_file(file).items()}
    weights["last.bias"][PARTS.index("vehicle")] = 1000
    save_file(weights, file)
    asked = {"effect": "rain", "region": "vehicle", "recipe": FAST.replace(method="drawn")}
    with pytest.raises(MaskError, match="no vehicle is seen"):
        edit_file(video, output=video.with_name("out.mp4"), **asked)
    assert edit_file(video, output=video.with_name("out.mp4"), models=own_pack, **asked).exists()


def test_a_damaged_parser_of_a_pack_is_refused(video, own_pack):
    (own_pack / "scene" / WEIGHTS_FILE).write_text("no weights")
    drawn = FAST.replace(method="drawn")
    with pytest.raises(ModelError, match="the scene parser"):
        edit_file(
            video, output=video.with_name("o.mp4"), effect="rain", models=own_pack, recipe=drawn
        )
