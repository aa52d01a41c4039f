"""The same ``keep`` and ``add`` give the same mattes, whichever way they come in."""

import importlib.util
import json
import sys
from contextlib import closing
from pathlib import Path
from unittest.mock import MagicMock

import numpy as np
import pytest
import torch
from starlette.testclient import TestClient

import media_factory as make
from soundini import SoundEditor, edit_file
from soundini.editing import inputs
from soundini.main import main
from soundini.media.video import Video
from soundini.web.app import make_app
from soundini.web.service import EditService

pytestmark = pytest.mark.long

NODES = Path(__file__).parents[2] / "integrations" / "comfyui" / "__init__.py"
BALL = "0.6,0.5,0.3,0.4@1"
KEEP, ADD = [BALL, "sky"], ["1=stroke.png"]
OPTIONS = f"--keep {BALL} --keep sky --add 1=stroke.png"


def frames():
    with Video("in.mp4") as video:
        return np.stack([frame.rgb for frame in video.frames()])


def by_command(_):
    assert main(f"edit in.mp4 --effect rain --region ground {OPTIONS} -o a.mp4".split()) == 0


def by_recipe(_):
    assert main(["edit", "--recipe", "a.recipe.json", "--region", "ground", "-o", "b.mp4"]) == 0


def by_timeline(_):
    first = f"--effect snow --during 0s-0.05s --keep {BALL} --keep sky"
    later = "--effect rain --during 0.05s- --region ground --add 1=stroke.png"
    assert main(f"edit in.mp4 {first} --and {later} -o c.mp4".split()) == 0


def by_batch(_):
    row = {"video": "in.mp4", "effect": "rain", "region": "ground", "keep": KEEP, "add": ADD}
    Path("rows.json").write_text(json.dumps(row))
    assert main(["batch", "rows.json"]) == 0


def by_edit_file(_):
    edit_file("in.mp4", output="d.mp4", effect="rain", region="ground", keep=KEEP, add=ADD)


def by_editor(_):
    SoundEditor.from_pretrained()(frames(), effect="rain", region="ground", keep=KEEP, add=ADD)


def by_http(_):
    with closing(EditService(Path("web").absolute())) as service:
        client = TestClient(make_app(service), "http://127.0.0.1/api/v1/")

        def upload(kind, name):
            sent = client.post(
                "files", params={"kind": kind, "label": name}, content=Path(name).read_bytes()
            )
            return sent.raise_for_status().json()["id"]

        form = {"video": upload("video", "in.mp4"), "effect": "rain", "region": "ground"}
        form |= {"keep": KEEP, "add": [{"frame": 1, "file": upload("mask", "stroke.png")}]}
        job = client.post("jobs", json=form).raise_for_status().json()["id"]
        client.get(f"jobs/{job}/events")
        assert client.get(f"jobs/{job}").json()["state"] == "done"


def by_comfyui(monkeypatch):
    for name in ("comfy", "comfy.utils", "comfy.model_management"):
        monkeypatch.setitem(sys.modules, name, MagicMock())
    spec = importlib.util.spec_from_file_location("soundini_nodes", NODES)
    nodes = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(nodes)
    asked = {"effect": "rain", "region": "ground", "keep": "\n".join(KEEP), "add": ADD[0]}
    nodes.EditBySound().edit(torch.from_numpy(frames()) / 255, 24, 1, 0, "fast", **asked)


def test_every_entrance_gives_the_same_mattes(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    picture = make.field()
    size = picture.shape[:2]
    disc = make.disc_mask(size, size[0] // 7)
    picture[np.roll(disc, (size[0] // 5, size[1] // 4), (0, 1)) > 0] = (230, 40, 40)
    make.write_video(Path("in.mp4"), [np.roll(picture, 2 * frame, 1) for frame in range(3)])
    make.write_image(Path("stroke.png"), np.roll(disc, -size[1] // 4, 1))
    seen, read = [], inputs.RegionSource.reading

    def watched(*given):
        region = yield from read(*given)
        seen.append([np.stack(list(each)) for each in region.spools])
        return region

    def mattes(entrance):
        seen.clear()
        entrance(monkeypatch)
        return seen[-1]

    monkeypatch.setattr(inputs.RegionSource, "reading", watched)
    _, kept, added, *_ = wanted = mattes(by_command)
    assert kept[1, int(0.7 * size[0]), int(0.76 * size[1])] == kept[1, 2, 2] == 1
    assert 0.01 < added.mean() < 0.1
    entrances = (by_recipe, by_timeline, by_batch, by_edit_file, by_editor, by_http, by_comfyui)
    for entrance in entrances:
        np.testing.assert_array_equal(mattes(entrance), wanted, entrance.__name__)
