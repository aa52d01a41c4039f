"""Effects by their declarations, and a server that only draws."""

import json
import subprocess
import sys
from typing import Literal

import pytest
from pydantic import Field

from soundini.config.section import Section
from soundini.effects import registry
from soundini.kit.effect import effect
from soundini.kit.settings import Color, Factor, rgb
from soundini.sound.hearing import triggers
from soundini.web.service import EditService

from .conftest import ME, frames_of, serving, wait

pytestmark = pytest.mark.long

WITHOUT_TORCH = """
import json, sys, time
from pathlib import Path

sys.modules.update(dict.fromkeys(["torch", "diffusers"]))
import soundini.web.app
from soundini.web.form import EditForm
from soundini.web.service import EditService

media, folder = map(Path, sys.argv[1:])
service, me = EditService(folder), "a" * 32
files = {"video": media / "clip.mp4", "sound": media / "fire.wav"}
ids = {kind: service.uploads.keep(me, kind, path.read_bytes(), path.name) for kind, path in files.items()}
form = EditForm(**ids, box=(0.2, 0.2, 0.5, 0.5), track=True, heard_as="rain", end="4", layer="mov")
assert service.effects and service.sound_classes and service.hear(me, form).mean
service.parts(me, form.video, 0)
service.object_mask(me, form.video, 0, 0.5, 0.5)
service.overlays.draw(service.resolve(me, form))
service.examples.add_to(me, "fire")
assert list(service.play(me, form))
ends = []
for changes in ({}, {"preset": "quality"}, {"effect": "rain", "scope": "frame"}):
    job = service.submit(me, form.model_copy(update=changes))
    while not service.queue.news(me, job, 0)[1]:
        time.sleep(0.01)
    ended = service.queue.job(me, job)
    assert ended.state == "done", ended.error
    ends.append([str(note) for note in ended.notes])
assert service.estimate(me, form).seconds and service.recipe(me, job)
for work in (service.clip.view, lambda: service.submit(me, form.model_copy(update={"method": "soundini"}))):
    try:
        work()
    except soundini.ModelError as error:
        ends.append(str(error))
service.close()
print(json.dumps(ends))
"""


class Tint(Section):
    color: Color = "#ffff00"
    """Of the light."""
    density: Factor = 1.0
    layers: int | None = Field(default=None, gt=0)
    is_on: bool = True
    side: Literal["left", "right"] = "left"
    note: str = ""


@effect("pollen", labels={"ko": "꽃가루"}, color="#eeee22", settings=Tint)
def pollen(scene, canvas):
    """Yellow air."""
    canvas.grade(gain=rgb(scene.settings.color))


@pytest.fixture
def service(tmp_path, monkeypatch):
    """A service with the embedded models and a registered effect."""
    monkeypatch.setattr(triggers, "_registered", {})
    registry.register(pollen)
    service = EditService(tmp_path / "web")
    yield service
    service.close()


def test_a_registered_effect_is_listed_with_its_controls(service, visitor):
    with serving(service) as address:
        client = visitor(address)
        listed = client.get("/api/v1/effects").json()[-1]
        assert "pollen" in client.get("/api/v1/sound-classes").json()
        refused = client.post("/api/v1/jobs", json={"effect": "pollen"})
    assert refused.json()["field"] == "video"
    assert (listed["labels"], listed["color"]) == ({"en": "pollen", "ko": "꽃가루"}, "#eeee22")
    assert [(s["kind"], s["minimum"], s["maximum"], s["choices"]) for s in listed["settings"]] == [
        ("color", None, None, []),
        ("number", 0, 3, []),
        ("integer", 0, None, []),
        ("boolean", None, None, []),
        ("choice", None, None, ["left", "right"]),
        ("text", None, None, []),
    ]


@pytest.mark.parametrize("chosen", [{"heard_as": "pollen"}, {"effect": "pollen", "sound": ""}])
def test_a_registered_effect_is_drawn_with_its_settings(service, form_for, chosen):
    form = form_for(service, settings=("effect.settings.color=blue",), start="20")
    job = wait(service, ME, service.submit(ME, form.model_copy(update=chosen)))
    assert (job.state, str(job.error)) == ("done", "")
    red, _, blue = frames_of(service.result(ME, job.id).video)[-1, 26:38, 38:48].mean((0, 1))
    assert red < 0.75 * blue


def test_without_torch_the_server_draws_and_says_what_sampling_needs(media, tmp_path):
    command = [sys.executable, "-c", WITHOUT_TORCH, str(media), str(tmp_path / "web")]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (0, "")
    (plain,), preset, effect, described, sampled = json.loads(done.stdout)
    assert preset == effect == []
    assert all('pip install ".[paper]"' in words for words in (plain, described, sampled))
