"""Methods behind one editor: what all of them must keep, and that the table holds every name a recipe knows."""

from functools import cache
from typing import get_args

import numpy as np
import pytest

import media_factory as make
from cue_factory import track_of
from paper_factory import loop_of, random_frames
from soundini import WeightedTerm, edit_file
from soundini.config.presets import load_preset, override
from soundini.config.recipe import Recipe
from soundini.editing.editor import SoundEditor
from soundini.events import FrameDone, MasksReady, StepDone
from soundini.media.sound import Sound
from soundini.media.synthetic.sounds import crackle
from soundini.media.video import Video
from soundini.models.packs.debug import debug_pack
from soundini.sampling.methods.baselines import METHODS
from soundini.sampling.methods.dispatch import applied, method_of
from soundini.sampling.pipeline.config import PipelineConfig
from thinning import extra

SAMPLED = ["soundini", *METHODS]
RATE = 16000
QUICK = ("region.size=32", "window.frames=4", "sampling.aids=false")
OWN = {
    "soundini": ["sampling.steps=3"],
    "blended-diffusion": ["sampling.steps=3", "blended.candidates=2"],
    "layered-atlases": ["sampling.steps=3", "atlases.steps=12"],
    "vqgan-clip": ["vqgan.iterations=4"],
}
STEPS = {"soundini": 3, "blended-diffusion": 6, "layered-atlases": 3, "vqgan-clip": 4}
"""Of a window."""


def recipe_of(method, *more):
    return override(load_preset("fast"), [f"method={method}", *QUICK, *OWN[method], *more])


def clip():
    """Ten frames, of which the first hear nothing."""
    frames = np.random.default_rng(0).integers(0, 255, (10, 48, 64, 3), dtype=np.uint8)
    mask = np.zeros((48, 64), np.float32)
    mask[10:40, 12:50] = 1
    sound = np.zeros(RATE, np.float32)
    heard = sound[7 * RATE // 10 :]
    heard[:] = 0.8 * np.sin(np.arange(len(heard)) / 5)
    return frames, mask, sound


@cache
def stream(method, *more):
    """Return the events of an edit, which several tests look at."""
    frames, mask, sound = clip()
    editor = SoundEditor(debug_pack())
    recipe = recipe_of(method, *more)
    rates = {"frame_rate": 10, "sample_rate": RATE}
    return tuple(editor.stream(frames, sound, mask=mask, recipe=recipe, **rates))


def test_every_method_that_a_recipe_knows_is_in_the_table():
    assert set(get_args(Recipe.model_fields["method"].annotation)) == {"auto", "drawn", *SAMPLED}


@pytest.mark.parametrize("method", SAMPLED)
def test_silent_frames_and_what_is_outside_the_mask_stay_to_the_bit(method):
    frames, _, sound = clip()
    recipe = recipe_of(method)
    times = [(i + 0.5) / 10 for i in range(10)]
    track = track_of(Sound(sound[None], RATE), times, 1.0, recipe.sound)
    silent = np.asarray(track.strength == 0)
    assert 0 < silent.sum() < 8
    events = stream(method)
    edited = np.stack([e.rgb for e in events if isinstance(e, FrameDone)])
    assert np.array_equal(edited[silent], frames[silent])
    assert np.array_equal(edited[:, :2], frames[:, :2])
    assert np.abs(edited[-1].astype(int) - frames[-1])[15:35, 20:40].mean() > 1


@pytest.mark.parametrize("method", SAMPLED)
def test_as_many_steps_are_told_as_were_promised(method):
    events = stream(method)
    promised = next(e.steps for e in events if isinstance(e, MasksReady))
    steps = [e.step for e in events if isinstance(e, StepDone)]
    assert steps == list(range(1, promised + 1))
    assert promised % STEPS[method] == 0 < promised


@pytest.mark.parametrize("method", [extra("soundini"), *METHODS])
def test_every_method_samples_only_some_frames_where_it_is_told_to(method):
    settings = ["window.stride=2", "sound.envelope=off"]
    frames, _, _ = clip()
    events = stream(method, *settings)
    edited = np.stack([e.rgb for e in events if isinstance(e, FrameDone)])
    assert edited.shape == frames.shape
    assert np.abs(edited.astype(int) - frames)[:, 15:35, 20:40].mean((1, 2, 3)).min() > 1
    promised = next(e.steps for e in events if isinstance(e, MasksReady))
    assert sum(isinstance(e, StepDone) for e in events) == promised
    assert promised == 2 * STEPS[method]  # six sampled frames, four a window


@pytest.mark.parametrize("method", METHODS)
def test_what_couples_frames_is_off_in_the_baselines(method):
    pack = debug_pack()
    config = PipelineConfig.for_file(applied(recipe_of(method), pack), pack)
    assert (config.lambda_directional, config.lambda_flow) == (0, 0)
    assert not (config.follows_flow)
    assert not (config.shared_start)


@pytest.mark.parametrize("method", METHODS)
def test_a_baseline_follows_a_loss_of_ones_own(debug, method):
    class Dark:
        name = "dark"

        def __init__(self, window):
            self.mask = window.mask

        def __call__(self, context):
            return (self.mask * context.pred_xstart).mean((1, 2, 3))

    def edit(weight):
        terms = [lambda window: WeightedTerm(weight, Dark(window))]
        recipe = recipe_of(method, "guidance.lambda_sound=0")
        loop = loop_of(debug, recipe, random_frames(2, 16), terms)
        return [*method_of(recipe).edit(loop, recipe, None)][-1]

    dark, light = edit(1e3), edit(-1e3)
    assert dark.x.mean() < light.x.mean() - 0.01
    assert "dark" in dark.diagnostics


@pytest.mark.parametrize("method", METHODS)
def test_a_baseline_edits_a_file_in_both_stages_of_the_default_models(
    installed, monkeypatch, tmp_path, method
):
    monkeypatch.setenv("SOUNDINI_HOME", str(installed))
    frames = make.moving_frames(4, (64, 96))
    video = make.write_video(tmp_path / "in.mp4", frames, fps=8)
    sound = make.write_sound(tmp_path / "take.wav", crackle(1.0).samples, 44_100)
    settings = [f"method={method}", *OWN[method], "region.size=64", "window.frames=3"]
    stages = [] if method == "vqgan-clip" else ["sampling.steps=6", "sampling.coarse=32"]
    recipe = override(load_preset("pipeline"), [*settings, *stages, "guidance.augment.views=1"])
    edit_file(video, sound, tmp_path / "out.mp4", whole_frame=True, recipe=recipe)
    with Video(tmp_path / "out.mp4") as edited:
        change = np.stack([frame.rgb for frame in edited.frames()]) / 1 - frames
    assert np.abs(change).mean((1, 2, 3)).min() > 5
