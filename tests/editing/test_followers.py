"""What follows an object is recorded, runs where it is told to, and outlives its stored mattes."""

import json

import numpy as np
import pytest

import media_factory as make
from soundini import ModelError, SoundEditor
from soundini.base import store
from soundini.base.installed import transformers_version_errors
from soundini.main import main
from soundini.media.video_info import read_info
from soundini.scene.footage import footage_reader
from soundini.web.objects import Objects

pytestmark = pytest.mark.long

FRAMES = np.full((3, 64, 96, 3), 90, np.uint8)
FRAMES[:, make.disc_mask() > 0] = 220, 20, 20


@pytest.fixture
def video(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return make.write_video(tmp_path / "in.mp4", list(FRAMES))


def test_other_mattes_than_recorded_are_noticed(video, tmp_path, capsys):
    row = {"video": video.name, "effect": "fire", "object": "48,32", "name": "a"}
    (tmp_path / "rows.json").write_text(json.dumps(row))
    assert main(["batch", "rows.json"]) == 0
    recipe = tmp_path / "a.recipe.json"
    recipe.write_text(recipe.read_text().replace('"rough"', '"SAM 01"'))
    assert main(["edit", "--recipe", recipe.name, "-o", "b.mp4"]) == 0
    assert "other mattes: SAM 01, and now rough" in capsys.readouterr().out
    assert main(["batch", "rows.json"]) == 0
    assert json.loads(recipe.read_text())["versions"]["mattes"] == "SAM 01"
    assert "--again" in "".join(capsys.readouterr())


def test_the_device_of_the_editor_reaches_the_network(monkeypatch):
    devices = []
    monkeypatch.setattr("soundini.scene.masks.objects.load_network", devices.append)
    with pytest.warns(UserWarning, match="roughly"):
        SoundEditor.from_pretrained(device="cpu")(FRAMES, effect="fire", object=(48, 32))
    assert devices == ["cpu"]


def test_the_server_follows_a_thing_again_after_its_mattes_are_cleared(video):
    objects, info, key = Objects(96, "embedded"), read_info(video), (video, 0, None)
    footage = footage_reader(info, 0, None, "embedded").read(96)
    for _ in range(2):
        assert not objects.is_followed(key, "48,32@0")
        trace = objects.trace(info, key, "48,32@0")
        list(objects.follow(trace, footage))
        assert trace.matte(2)[32, 48] > 0.5
        store.clear()


def test_a_changed_library_gets_one_line():
    with (
        pytest.raises(ModelError, match="transformers does not fit"),
        transformers_version_errors(),
    ):
        raise TypeError("forward() takes 2 positional arguments")
