"""No setting is accepted and ignored: one that no sound of an edit reads is refused before any model loads."""

import shlex
from unittest.mock import Mock

import numpy as np
import pytest

import media_factory as make
from soundini import SoundEditor, load_preset
from soundini.config.presets import preset_names
from soundini.editing.request.edit import EditRequest, preset_for
from soundini.editing.request.unread import refuse_unused_settings
from soundini.errors import ConfigError
from soundini.main import main
from soundini.models.store import PACKS

DRAWN, PAINTED = "--preset fast --heard-as rain", "--text gold --models materials"
NEW, PAPER = "--text moss --models paper-cpu", "--preset pipeline"
BLENDED, ATLASES = "--method blended-diffusion", "--method layered-atlases"
VQGAN = "--method vqgan-clip"


class LoadingError(Exception):
    """The edit has passed its checks, and asks for its models."""


@pytest.fixture
def edit(installed, tmp_path, monkeypatch):
    monkeypatch.setenv("SOUNDINI_HOME", str(installed))
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("soundini.editing.models._load_pack", Mock(side_effect=LoadingError))
    make.write_video(tmp_path / "in.mp4", 2)
    make.write_sound(tmp_path / "in.wav", make.tone(0.5))
    return lambda flags: main(shlex.split(f"edit in.mp4 -o out.mp4 -s in.wav {flags}"))


@pytest.mark.parametrize(
    ("way", "setting"),
    [
        (DRAWN, "sampling.steps=4"),
        ("--effect rain", "region.size=64"),
        ("--method drawn --models paper-small", "guidance.lambda_flow=1"),
        (PAINTED, "sampling.steps=4"),
        (NEW, "guidance.lambda_flow=1"),
        (NEW, "sampling.noise=shared"),
        (NEW, "guidance.lambda_sound=2"),
        (PAPER, "guidance.lambda_text=2"),
        (PAPER, "atlases.steps=3"),
        (PAPER, "sampling.eta=0.5"),
        (BLENDED, "guidance.lambda_flow=1"),
        (ATLASES, "blended.candidates=1"),
        (VQGAN, "sampling.steps=4"),
        (f"{DRAWN} --and --effect fire", "window.frames=4"),
    ],
)
def test_a_setting_that_its_way_does_not_read_is_refused(edit, capsys, way, setting):
    assert edit(f"{way} --set {setting}") == 2
    (line,) = capsys.readouterr().err.splitlines()
    assert f"does not read {setting.partition('=')[0]} here" in line


@pytest.mark.parametrize(
    "flags",
    [
        f"{DRAWN} --set sampling.drift.speed=2",
        f"{NEW} --set sampling.steps=4",
        f"{PAPER} --set sampling.method=ddim --set sampling.eta=0.5",
        f"{BLENDED} --set blended.candidates=1 --set sampling.steps=4",
        f"{ATLASES} --set atlases.steps=3",
        f"{VQGAN} --set vqgan.iterations=2 --set guidance.lambda_sound=9",
        f"{PAPER} --set sampling.steps=4 --and --effect fire",
        f"{NEW} --set sampling.steps=4 --and --effect fire",
    ],
)
def test_a_setting_that_some_sound_reads_is_accepted(edit, flags):
    with pytest.raises(LoadingError):
        edit(flags)


def test_a_drawn_sound_may_inherit_a_setting_but_not_have_a_value_of_its_own(edit, capsys):
    assert edit(f"{PAPER} --set sampling.steps=4 --and --effect fire --set sampling.steps=5") == 2
    assert "a drawn effect does not read sampling.steps" in capsys.readouterr().err


def test_an_edit_of_arrays_is_refused_too():
    recipe = load_preset("fast").replace(sampling__steps=4, region__size=64)
    with pytest.raises(ConfigError, match=r"does not read sampling\.steps, region\.size"):
        SoundEditor.from_pretrained()(
            np.zeros((1, 8, 8, 3), np.uint8), effect="rain", recipe=recipe
        )


@pytest.mark.parametrize("models", ["embedded", "materials", "debug", *PACKS])
def test_no_preset_is_refused(models):
    for preset in preset_names():
        recipe = preset_for(models, preset)
        refuse_unused_settings(
            EditRequest(video="in.mp4", output="out.mp4", models=models, recipe=recipe)
        )
