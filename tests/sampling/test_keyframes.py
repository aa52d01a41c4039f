"""Every k-th frame is sampled, and those between take from it: by the debug pack, or by a sampler that paints."""

import numpy as np
import pytest
import torch

import media_factory as make
from soundini import SoundEditor
from soundini.config.presets import override
from soundini.editing.request.edit import preset_for
from soundini.events import EditDone, FrameDone, MasksReady, StepDone
from soundini.media.sound import Sound
from soundini.method.step import SamplingStep
from soundini.sampling.pictures.sampler import PipelineSampler

pytestmark = pytest.mark.long

SIZE = (64, 96)
QUICK = ("sampling.steps=3", "window.frames=4", "sampling.aids=false", "sampling.drift.speed=0")
RATE = 24_000


@pytest.fixture(scope="module")
def editor():
    return SoundEditor.from_pretrained("debug")


@pytest.fixture
def mask():
    out = np.zeros(SIZE, np.float32)
    out[8:56, 12:84] = 1
    return out


def recipe_of(stride, *more):
    settings = [*QUICK, f"window.stride={stride}", "sound.envelope=off", *more]
    return override(preset_for("debug", "fast"), settings)


def panning(count, step=2):
    return np.stack(make.moving_frames(count, SIZE, motion=(0, step)))


def paint(monkeypatch, change_of):
    """In place of the sampler: adds what ``change_of(inputs)`` says. Gives the windows that were asked for."""
    asked = []

    def denoise(_sampler, inputs, _recipe, _state):
        asked.append(inputs)
        x = inputs.source + change_of(inputs)
        yield SamplingStep(0, 1, 0, -1, x, x, {})

    monkeypatch.setattr(PipelineSampler, "denoise", denoise)
    monkeypatch.setattr(PipelineSampler, "is_storable", False)
    return asked


def test_stride_1_samples_every_frame(editor, hiss, mask, monkeypatch):
    asked = paint(monkeypatch, lambda inputs: 0.5 * inputs.mask)
    editor(panning(7), hiss, mask=mask, recipe=recipe_of(1))
    assert [inputs.indices for inputs in asked] == [(0, 1, 2, 3), (3, 4, 5, 6)]


def test_only_keyframes_are_sampled_with_the_noise_of_their_own_index(
    editor, hiss, mask, monkeypatch
):
    asked = paint(monkeypatch, lambda inputs: 0.5 * inputs.mask)
    recipe = recipe_of(3)
    events = list(editor.stream(panning(19), hiss, mask=mask, recipe=recipe))
    assert [inputs.indices for inputs in asked] == [(0, 3, 6, 9), (9, 12, 15, 18)]
    assert [len(inputs.pairs) for inputs in asked] == [3, 3]
    assert next(e for e in events if isinstance(e, MasksReady)).frames == 19
    assert [e.index for e in events if isinstance(e, FrameDone)] == list(range(19))
    end = events[-1]
    assert isinstance(end, EditDone)
    assert end.temporal.pairs == 18  # of all frames, not of keyframes alone
    assert end.seams.pairs == 2


def test_the_change_moves_with_the_scene(editor, hiss, mask, monkeypatch):
    frames = panning(7)

    def stripe(inputs):
        """A bright bar that stands in the scene: at the model's resolution it moves as the scene does."""
        columns = torch.arange(inputs.source.shape[-1]).float()
        scale = len(columns) / inputs.entry.window.box.width
        centres = torch.tensor([20.0 + scale * 2 * i for i in inputs.indices])
        bars = torch.exp(-(((columns - centres[:, None]) / 4) ** 2))
        return 0.8 * bars[:, None, None, :] * torch.ones_like(inputs.source)

    paint(monkeypatch, stripe)
    sampled, carried = (
        editor(frames, hiss, mask=mask, recipe=recipe_of(stride, "window.frames=7")).frames
        for stride in (1, 3)
    )
    change = np.abs(sampled.astype(float) - frames)[:, 20:44].mean((1, 3))
    places = (change * np.arange(96)).sum(1) / change.sum(1)
    assert np.diff(places) == pytest.approx([2] * 6, abs=0.4)
    taken = np.abs(carried.astype(float) - frames)[:, 20:44].mean((1, 3))
    assert (taken * np.arange(96)).sum(1) / taken.sum(1) == pytest.approx(places, abs=0.4)
    assert taken.max(1) == pytest.approx(change.max(1), rel=0.15)  # and is no fainter for it


def flickering(count):
    """Dark frames that no flow leads from one to the next."""
    return np.stack([make.texture(*SIZE, seed) // 3 for seed in range(count)])


def test_under_a_weak_change_the_frame_keeps_its_own_detail(editor, hiss, mask, monkeypatch):
    paint(monkeypatch, lambda inputs: torch.full_like(inputs.source, 0.1))
    frames = flickering(7)
    result = editor(frames, hiss, mask=mask, recipe=recipe_of(3)).frames
    change = (result.astype(float) - frames)[:, 20:44, 30:60]
    assert np.abs(change - 12.75).max() < 1


def test_frames_between_keep_their_own_loudness(editor, mask, monkeypatch):
    paint(monkeypatch, lambda inputs: torch.full_like(inputs.source, 0.5))
    noise = np.random.default_rng(0).normal(0, 0.3, (1, RATE)).clip(-1, 1)
    sound = Sound((noise * np.linspace(0.02, 1, RATE) ** 2).astype(np.float32), RATE)
    frames = np.full((13, *SIZE, 3), 100, np.uint8)

    def change(stride):
        loud = "sound.envelope=loudness", "sound.attack=0", "sound.release=0"
        result = editor(frames, sound, mask=mask, frame_rate=13, recipe=recipe_of(stride, *loud))
        return (result.frames - 100.0)[:, mask > 0].mean((1, 2))

    every, fourth = change(1), change(4)
    assert (np.diff(every[2:10]) > 1).all()
    assert fourth == pytest.approx(every, abs=1)


def test_frames_that_hear_nothing_stay_to_the_bit_and_a_short_sound_within_a_stride_shows(
    editor, mask
):
    frames, heard = panning(12), np.isin(range(12), (4, 5, 8))
    noise = np.random.default_rng(0).normal(0, 0.3, (1, RATE)).clip(-1, 1).astype(np.float32)
    recipe = recipe_of(3, "sound.during=2s-3s,4s-4.5s")
    result = editor(
        frames, Sound(np.tile(noise, 6), RATE), mask=mask, frame_rate=2, recipe=recipe
    ).frames
    np.testing.assert_array_equal(result[~heard], frames[~heard])
    assert (result != frames)[heard, 20:44, 30:60].mean((1, 2, 3)).min() > 0.5


def test_a_mask_that_comes_between_keyframes_is_edited(editor, hiss, mask):
    masks = np.stack([mask * (i in (4, 5)) for i in range(9)])
    frames = panning(9)
    result = editor(frames, hiss, mask=masks, recipe=recipe_of(3, "window.frames=9")).frames
    changed = [(result[i] != frames[i])[20:44, 30:60].mean() for i in range(9)]
    assert min(changed[4:6]) > 0.5
    assert sum(changed[:4]) + sum(changed[6:]) == 0


@pytest.mark.parametrize(
    ("count", "stride", "more"),
    [
        (1, 3, ()),
        (2, 16, ()),
        (5, 3, ("window.frames=1",)),
    ],
)
def test_short_clips_and_the_shortest_windows(editor, hiss, mask, count, stride, more):
    frames = panning(count)
    result = editor(frames, hiss, mask=mask, recipe=recipe_of(stride, *more)).frames
    assert len(result) == count
    assert all((a != b)[20:44, 30:60].mean() > 0.5 for a, b in zip(result, frames, strict=True))


def test_a_region_that_may_spread_keeps_the_rest_of_the_frame(editor, hiss, mask):
    frames, recipe = panning(4), recipe_of(3, "region.spread=true", "region.feather=0")
    result = editor(frames, hiss, mask=mask, recipe=recipe).frames
    assert np.array_equal(result[:, mask == 0], frames[:, mask == 0])
    assert (result != frames)[:, mask > 0].mean() > 0.5


def test_steps_are_those_of_fewer_windows(editor, hiss, mask):
    events = list(editor.stream(panning(10), hiss, mask=mask, recipe=recipe_of(3)))
    assert sum(isinstance(e, StepDone) for e in events) == 3
