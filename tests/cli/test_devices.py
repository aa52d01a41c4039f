"""The device of commands that take no recipe."""

from contextlib import closing

import pytest
import torch

import media_factory as make
from soundini.cli import doctor
from soundini.models.priors.denoiser import UNetDenoiser
from soundini.models.priors.slim import SlimDenoiser
from soundini.models.store import OBJECTS, converted_file
from soundini.scene.objects.following import ObjectNetwork, load_network
from soundini.web.form import EditForm
from soundini.web.service import EditService

ME = "a" * 32


@pytest.mark.parametrize("command", ["web", "demo", "doctor"])
def test_a_missing_device_is_refused_at_once(run, command, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    code, _, error = run(command, "--device", "cuda:99")
    assert (code, list(tmp_path.iterdir())) == (2, [])
    assert "there is no device 'cuda:99'" in error


def test_the_server_gives_its_device_to_every_sound(tmp_path):
    with closing(EditService(tmp_path / "web", models="debug", device="cuda:1")) as service:
        with make.write_video(tmp_path / "a.mp4", 2).open("rb") as file:
            video = service.uploads.add(ME, "video", file, "a.mp4").id
        form = EditForm(video=video, effect="rain", also=[{"effect": "fire"}])
        recipes = service.edit_request(ME, form, tmp_path).recipes
    assert [recipe.compute.device for recipe in recipes] == ["cuda:1", "cuda:1"]


@pytest.mark.parametrize("found", ["cpu", "cuda"])
def test_mattes_of_one_device_are_not_taken_for_anothers(tmp_path, monkeypatch, found):
    monkeypatch.setattr("soundini.models.compute.pick_device", lambda: torch.device(found))
    (weights := tmp_path / "weights").write_bytes(b"")
    names = {ObjectNetwork(weights, name).fingerprint: name for name in ("cpu", "cuda", "mps")}
    assert len(names) == 3
    assert names[ObjectNetwork(weights).fingerprint] == found


@pytest.mark.parametrize(
    ("seconds", "factor", "advice"),
    [
        (0.5, 1, "2.0 times as fast, so use --device cpu:0"),
        (2, 1, "0.5 times as fast, so use the CPU"),
        (0.5, 1.1, "other results than the CPU, so use the CPU"),
        (0.5, torch.nan, "other results than the CPU, so use the CPU"),
        (0.5, torch.ones(7), "fails, so use the CPU"),
    ],
)
def test_doctor_tries_a_device_against_the_cpu(monkeypatch, seconds, factor, advice):
    times, factors, output = iter((1, seconds)), iter((1, factor)), UNetDenoiser.output
    monkeypatch.setattr("soundini.sampling.trial.try_loop", lambda _: (next(times), []))
    monkeypatch.setattr(UNetDenoiser, "output", lambda *given: output(*given) * next(factors))
    assert advice in doctor.compare_with_cpu("debug", "cpu:0")


@pytest.mark.parametrize(
    ("device", "used"), [("mps", "cpu"), ("mps:0", "cpu"), ("cuda:1", "cuda:1")]
)
def test_sam_leaves_apples_gpu_to_the_sampler(device, used):
    converted_file(OBJECTS).parent.mkdir(parents=True)
    converted_file(OBJECTS).touch()
    assert load_network(device).device == used


def test_a_device_that_fails_only_in_the_loop_is_not_advised(monkeypatch):
    from soundini.method import loop

    step, errors = loop.take_step, [0, 0, 1, 1]
    monkeypatch.setattr(loop, "take_step", lambda *x: step(*x) + errors.pop(0))
    assert "other results" in doctor.compare_with_cpu("debug", "cpu:0")


@pytest.mark.long
def test_doctor_tries_and_forecasts_the_prior_of_the_pipeline(run, installed, monkeypatch):
    monkeypatch.setenv("SOUNDINI_HOME", str(installed))
    tried = []
    monkeypatch.setattr(
        "soundini.sampling.trial.try_loop", lambda pack: tried.append(pack.denoiser) or (1, [])
    )
    assert "agrees" in doctor.compare_with_cpu("paper-small", "cpu:0")
    assert [type(each) for each in tried] == [SlimDenoiser] * 2
    assert "100 frames, preset pipeline" in run("doctor")[1]
