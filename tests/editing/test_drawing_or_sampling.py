"""When an edit only draws, when it samples too, and how its effect is chosen."""

import json
import subprocess
import sys
from contextlib import closing

import numpy as np
import pytest

import media_factory as make
from soundini import (
    ConfigError,
    Recipe,
    SoundEditor,
    WeightedTerm,
    edit_file,
    load_preset,
    load_sound,
)
from soundini.config.presets import override, recipe_from
from soundini.editing.files import prepare_edit, run_edit
from soundini.editing.request.edit import EditRequest, is_sampled, preset_for
from soundini.effects import registry
from soundini.events import EditDone, FrameDone, StepDone
from soundini.kit import effect
from soundini.main import main
from soundini.media.sound import Sound
from soundini.models.packs.networks import load_encoders
from soundini.models.packs.pack import ModelPack
from soundini.sound.hearing import triggers

RATE = 22050


@pytest.fixture(scope="module")
def editor():
    return SoundEditor.from_pretrained("embedded")


def edited(editor, kind, **settings):
    """Return the source and its edit by a steady sound."""
    frames = np.stack(make.moving_frames(3, (96, 160)))
    noise = np.random.default_rng(0).normal(0, 0.2, (1, RATE)).clip(-1, 1).astype(np.float32)
    recipe = load_preset("fast").replace(method="drawn", sound__envelope="off", **settings)
    result = editor(frames, Sound(noise, RATE), frame_rate=24, recipe=recipe, heard_as=kind)
    return frames.astype(int), result.frames.astype(int)


def test_no_diffusion_model_is_loaded_or_run(tmp_path):
    video = tmp_path / "in.mp4"
    make.write_video(video, 6)
    recipe = load_preset("fast").replace(method="drawn", sound__heard_as="rain")
    request = EditRequest(
        video=video,
        sound=str(make.write_sound(tmp_path / "hiss.wav", make.tone(1.0))),
        output=tmp_path / "out.mp4",
        recipe=recipe,
        end="4",
    )
    with closing(prepare_edit(request)) as edit:
        assert not isinstance(edit.pack, ModelPack)
        events = list(run_edit(edit))
    assert not [event for event in events if isinstance(event, StepDone)]
    assert sum(isinstance(event, FrameDone) for event in events) == 4
    assert next(event for event in events if isinstance(event, EditDone)).frames == 4
    assert request.output.stat().st_size > 0


@pytest.mark.long
def test_half_the_amount_is_about_half_the_change(editor):
    source, full = edited(editor, "rain")
    _, half = edited(editor, "rain", effect__amount=0.5)
    _, none = edited(editor, "rain", effect__amount=0)
    assert np.array_equal(none, source)
    assert 0.3 < np.abs(half - source).mean() / np.abs(full - source).mean() < 0.7


def test_models_that_know_no_effects_say_so():
    with pytest.raises(ConfigError, match="no effect that can be drawn; use models=embedded"):
        edited(SoundEditor(load_encoders("debug")), "")


FAST = preset_for("embedded", "fast")


@pytest.mark.parametrize(
    "recipe",
    [
        load_preset("fast"),
        FAST,
        load_preset("quality"),
        preset_for("embedded", "quality"),
        override(FAST, ["seed=3", "effect.amount=2", "sound.gain=2", "sampling.drift.speed=2"]),
        FAST.replace(method="drawn", sampling__steps=4),
        FAST.replace(sampling__steps=4),
        Recipe(),
        recipe_from({"seed": 3}),
    ],
)
def test_fast_and_quality_only_draw(recipe):
    assert not is_sampled(recipe, "embedded")


@pytest.mark.parametrize(
    "recipe",
    [
        FAST.replace(method="soundini"),
        FAST.replace(method="blended-diffusion"),
    ],
)
def test_whoever_asks_for_sampling_gets_it(recipe):
    assert is_sampled(recipe, "embedded")


def test_other_models_sample_with_fast():
    assert is_sampled(load_preset("fast"), "debug")


@pytest.mark.long
def test_own_terms_are_sampled(clip, hiss, installed, monkeypatch):
    monkeypatch.setenv("SOUNDINI_HOME", str(installed))

    class Dark:
        name = "dark"

        def __call__(self, context):
            return context.pred_xstart.mean((1, 2, 3))

    editor = SoundEditor.from_pretrained("embedded", terms=[WeightedTerm(1.0, Dark())])
    assert "dark" in editor(clip[:2], hiss, mask=np.ones(clip.shape[1:3]), heard_as="sea").losses


@pytest.mark.long
def test_the_warp_error_of_a_drawn_edit_is_there_when_it_is_read(editor, clip):
    result = editor(clip, effect="rain")
    assert "source" not in vars(result.temporal)
    assert result.temporal.ratio > 1
    assert result.temporal.pairs == len(clip) - 1


WITHOUT_TORCH = """
import sys
from importlib.machinery import PathFinder

class Light(PathFinder):
    @classmethod
    def find_spec(cls, name, *more):
        return None if name == "torch" else super().find_spec(name, *more)

sys.meta_path[sys.meta_path.index(PathFinder)] = Light
import numpy as np
from soundini import SoundEditor
from soundini.main import main

asked = ["in.mp4", "--sound", "self", "--heard-as", "fire", "--region", "background"]
assert main(["edit", *asked, "-o", "out.mp4", "--layer", "layer"]) == 0
assert main(["edit", *asked, "--dry-run", "-o", "out.mp4"]) == 0
assert main(["preview", *asked, "-o", "strip.png"]) == 0
assert main(["hear", "in.mp4"]) == 0
SoundEditor.from_pretrained()(np.zeros((2, 32, 32, 3), np.uint8), effect="rain")
assert main(["edit", *asked, "--preset", "quality", "-o", "fine.mp4"]) == 0
sys.exit(main(["edit", *asked, "--method", "soundini", "-o", "sampled.mp4"]))
"""


@pytest.fixture
def video(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return make.write_video(tmp_path / "in.mp4", 2, fps=8, audio=make.tone(1.0))


@pytest.mark.long
def test_drawing_needs_no_torch_and_sampling_says_what_to_install(video):
    run = subprocess.run([sys.executable, "-c", WITHOUT_TORCH], capture_output=True, text=True)
    assert run.returncode == 2, run.stderr
    assert run.stderr.splitlines()[-1].count('pip install ".[paper]"') == 1


@pytest.mark.long
def test_a_named_effect_needs_no_network_and_no_sound(video, monkeypatch):
    monkeypatch.setattr("soundini.models.pack.embedded_ear", None)
    assert main(["edit", "in.mp4", "--effect", "Downpour", "-o", "out.mp4"]) == 0
    assert load_sound("out.mp4").peak == pytest.approx(load_sound(video).peak, rel=0.2)
    assert main(["edit", "--recipe", "out.recipe.json", "-o", "again.mp4"]) == 0
    edit_file(video, output="python.mp4", effect="downpour")
    films = {(video.parent / f"{name}.mp4").read_bytes() for name in ("out", "again", "python")}
    assert len(films) == 1


def test_without_a_sound_the_effect_follows_a_curve(editor, clip):
    recipe = load_preset("fast").replace(sound__envelope="0s:0,0.1s:0,0.3s:1")
    change = np.abs(editor(clip, effect="rain", recipe=recipe).frames - clip.astype(int))
    assert change[0].mean() == 0 < change[3].mean() < change[7].mean()


@pytest.mark.parametrize(
    ("asked", "words"),
    [([], "name a sound"), (["--effect", "rian"], "the nearest is rain")],
)
def test_an_edit_needs_a_sound_or_a_known_effect(video, capsys, asked, words):
    assert main(["edit", "in.mp4", *asked, "-o", "out.mp4"]) == 2
    assert words in capsys.readouterr().err


@pytest.fixture
def dusk():
    @effect("dusk", words=["twilight"])
    def dusk(scene, canvas):
        """Dim the day."""
        canvas.grade(gain=(0.5, 0.5, 0.5))

    yield registry.register(dusk)
    triggers._registered.clear()


@pytest.mark.long
@pytest.mark.parametrize("method", ["auto", "soundini"])
def test_a_sound_can_be_said_to_be_an_effect_that_no_network_knows(
    editor, dusk, clip, hiss, method, installed, monkeypatch
):
    monkeypatch.setenv("SOUNDINI_HOME", str(installed))
    events = list(
        editor.stream(clip, hiss, heard_as="twilight", recipe=FAST.replace(method=method))
    )
    assert not [event for event in events if isinstance(event, StepDone)]
    assert events[-2].rgb.mean() < 0.8 * clip[-1].mean()


@pytest.mark.long
def test_a_recipe_names_its_plugins(video, dusk, capsys):
    assert main(["edit", "in.mp4", "--effect", "dusk", "-o", "out.mp4"]) == 0
    plugins = json.loads((video.parent / "out.recipe.json").read_text())["plugins"]
    assert plugins["dusk"]["package"] == dusk.package
    triggers._registered.clear()
    assert main(["edit", "--recipe", "out.recipe.json", "-o", "again.mp4"]) == 2
    assert f"dusk comes from the package {dusk.package}" in capsys.readouterr().err
