import sys
from collections import Counter

import numpy as np
import pytest
import torch
from PIL import Image

import media_factory as make
from edit_requests import request
from soundini.config.recipe import RegionConfig
from soundini.editing.models import ModelCache
from soundini.errors import ConfigError, MediaError
from soundini.media.sound import Sound, load_sound
from soundini.models import pack as packs
from soundini_lab import peak_memory
from soundini_lab.peak_memory import watch_memory
from soundini_lab.recipes import read_settings
from soundini_lab.suite import (
    LEAD_SECONDS,
    Suite,
    SuiteClip,
    load_suite,
    made_by,
    read_frames,
    turning_sound,
    write_turning,
)

SUITE = """
clips: [{clip: a.mp4, box: "0,0,1,1"}]
sounds: {fire: a.wav, fire-to-rain: [a.wav, b.wav]}
variants: {ours: [sampling.steps=3], no-flow: [sampling.steps=3, guidance.lambda_flow=0]}
sweep: {setting: guidance.lambda_flow, values: [0, 5, 7000]}
"""


@pytest.fixture
def load(tmp_path):
    for name in ("a.mp4", "a.wav", "b.wav"):
        (tmp_path / name).touch()

    def call(old="", new=""):
        assert old in SUITE
        (tmp_path / "suite.yaml").write_text(SUITE.replace(old, new) if old else SUITE)
        return load_suite(tmp_path / "suite.yaml", tmp_path)

    return call


def test_a_sweep_only_adds_values_that_no_variant_has(load):
    suite = load()
    assert suite.points == [(0, "no-flow"), (5, "lambda_flow-5"), (7000, "ours")]
    assert list(suite.compared) == ["ours", "no-flow", "lambda_flow-5"]
    recipe = suite.recipe("lambda_flow-5")
    assert (recipe.guidance.lambda_flow, recipe.sampling.steps) == (5, 3)
    assert load("sweep: {setting: guidance.lambda_flow, values: [0, 5, 7000]}").points == []


def test_a_changing_sound_has_two_files_and_others_have_one(load):
    suite = load()
    assert suite.files("fire") == ("a.wav",)
    assert suite.files("fire-to-rain") == ("a.wav", "b.wav")
    for old, new in (("[a.wav, b.wav]", "a.wav"), ("fire-to-rain:", "rain:")):
        with pytest.raises(ConfigError, match="fire has one file, fire-to-rain has two"):
            load(old, new)
    with pytest.raises(ConfigError, match=r"c\.wav does not exist"):
        load("b.wav]", "c.wav]")


@pytest.mark.parametrize(
    ("old", "new", "words"),
    [
        ("setting: guidance.lambda_flow", "setting: guidance.lambda_flaw", "unknown setting"),
        ("values: [0, 5, 7000]", "values: [5]", "values"),
        ("values: [0, 5, 7000]", "values: [0, -5]", "lambda_flow--5"),
        ("no-flow:", "lambda_flow-5:", "is also a point of the sweep"),
    ],
)
def test_a_wrong_sweep_is_refused(load, old, new, words):
    with pytest.raises(ConfigError, match=words):
        load(old, new)


def test_only_the_variants_that_sample_leave_the_embedded_models(load):
    suite = load("no-flow: [sampling.steps=3, guidance.lambda_flow=0]", "drawn: [method=drawn]")
    sampled, drawn = map(suite.recipe, ("ours", "drawn"))
    assert (suite.models_of(sampled), sampled.preset) == ("paper-small", "pipeline")
    assert (suite.models_of(drawn), drawn.preset) == ("embedded", "fast")


def test_a_setting_that_a_variant_would_ignore_is_refused(load):
    with pytest.raises(ConfigError, match=r"variant no-flow: .* not read guidance\.lambda_flow"):
        load("guidance.lambda_flow=0]", "guidance.lambda_flow=0, method=blended-diffusion]")


def read_clip(clip, folder, frames):
    return read_frames(folder / clip.clip, frames, clip.region(folder), RegionConfig(feather=0))


def test_the_first_frames_come_with_their_masks(tmp_path):
    make.write_video(tmp_path / "two.mp4", make.moving_frames(9, seed=3))
    clip = SuiteClip(clip="two.mp4", box="0.2,0.2,0.5,0.6")
    first, masks = read_clip(clip, tmp_path, 4)
    assert first.shape == (4, 64, 96, 3)
    assert masks.shape == (4, 64, 96)
    assert masks.mean() == pytest.approx(0.3, abs=0.01)
    assert len(read_clip(clip, tmp_path, 20)[0]) == 9


def test_a_folder_of_masks_matches_the_frames(tmp_path):
    make.write_video(tmp_path / "in.mp4", 6)
    (tmp_path / "masks").mkdir()
    for number in range(6):
        mask = np.zeros((64, 96), np.uint8)
        mask[:, : 10 * (number + 1)] = 255
        Image.fromarray(mask).save(tmp_path / "masks" / f"{number}.png")
    _, masks = read_clip(SuiteClip(clip="in.mp4", mask="masks"), tmp_path, 3)
    assert (masks[:, 0].sum(1) / 10).tolist() == [1, 2, 3]


@pytest.mark.parametrize(
    "clips", ["[]", "[{clip: a.mp4, box: '1', mask: m}]", "[{where: a}]", "hello"]
)
def test_an_invalid_list_of_clips_is_refused(load, clips):
    with pytest.raises(ConfigError, match=r"suite\.yaml") as refused:
        load('[{clip: a.mp4, box: "0,0,1,1"}]', clips)
    assert "\n" not in str(refused.value)


def test_the_suite_in_the_repository_is_valid():
    suite = read_settings(make.Path(__file__).parents[2] / "bench" / "methods.yaml", Suite)
    methods = [suite.recipe(variant).method for variant in suite.variants]
    assert methods == list(suite.variants)


RATE = 44100


def tone(frequency, seconds, level=0.5):
    time = np.arange(round(seconds * RATE)) / RATE
    return Sound((level * np.sin(2 * np.pi * frequency * time)).astype(np.float32)[None], RATE)


def share(samples, frequency):
    """Return the share of a tone in the energy of a sound."""
    power = np.abs(np.fft.rfft(samples * np.hanning(len(samples)))) ** 2
    centre = round(frequency * len(samples) / RATE)
    return power[centre - 20 : centre + 21].sum() / power.sum()


def test_one_sound_becomes_the_other_only_during_the_clip():
    turned = turning_sound(tone(440, 3, level=0.9), tone(3000, 20, level=0.05), 2.0)
    assert turned.samples.shape[1] == round((2 * LEAD_SECONDS + 2) * RATE)
    assert turned.peak == pytest.approx(0.9, abs=1e-4)

    def at(second):
        first = round(second * RATE)
        return turned.samples[0, first : first + RATE // 4]

    seen = [
        share(at(t), 3000)
        for t in (1, LEAD_SECONDS - 0.3, LEAD_SECONDS + 0.9, LEAD_SECONDS + 2.1, LEAD_SECONDS + 5)
    ]
    assert seen == pytest.approx([0, 0, 0.5, 1, 1], abs=0.08)
    loud = [np.square(at(t)).mean() for t in (1, LEAD_SECONDS + 0.9, LEAD_SECONDS + 4)]
    assert loud == pytest.approx([loud[0]] * 3, rel=0.1), "equal power"


def test_it_is_as_long_as_the_edited_frames(tmp_path):
    video = make.write_video(tmp_path / "in.mp4", 12)
    files = []
    for name, hertz in (("a", 440), ("b", 3000)):
        path = tmp_path / f"{name}.wav"
        files.append(make.write_sound(path, tone(hertz, 1).samples))
    for out in ("one.wav", "two.wav"):
        write_turning(tmp_path / out, files, video, 6)
    turned = load_sound(tmp_path / "one.wav")
    assert turned.duration == pytest.approx(2 * LEAD_SECONDS + 6 / 24, abs=1e-3)
    assert (tmp_path / "one.wav").read_bytes() == (tmp_path / "two.wav").read_bytes()


def test_silent_sounds_are_refused(tmp_path):
    video = make.write_video(tmp_path / "in.mp4", 6)
    silent = make.write_sound(tmp_path / "silent.wav", np.zeros((1, 4800), np.float32))
    with pytest.raises(MediaError, match=r"silent\.wav: is silent"):
        write_turning(tmp_path / "out.wav", [silent, silent], video, 6)
    assert not (tmp_path / "out.wav").exists()


def test_each_weight_file_is_hashed_once_for_all_jobs_of_a_pack(installed, monkeypatch):
    monkeypatch.setenv("SOUNDINI_HOME", str(installed))
    read, weights_hash = Counter(), packs.weights_hash

    def counted(path):
        read[path] += 1
        return weights_hash(path)

    def sampled(*settings):
        return request(*settings).model_copy(update={"models": "paper-small"})

    monkeypatch.setattr(packs, "weights_hash", counted)
    models = ModelCache(only_last=True)
    first = made_by(sampled("method=soundini"), models)["weights"]
    assert made_by(sampled("method=soundini", "seed=3"), models)["weights"] == first
    coded = made_by(sampled("method=vqgan-clip"), models)["weights"]
    assert made_by(sampled("method=vqgan-clip"), models)["weights"] == coded
    assert coded.keys() - first.keys() == {"vqgan"}
    assert len(read) == len(coded)
    assert set(read.values()) == {1}
    made_by(sampled("method=soundini", "compute.dtype=float32"), models)
    assert set(read.values()) == {1, 2}, "models that are loaded again may have changed"


CPU = torch.device("cpu")
MIB = 2**20


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux can reset the peak")
def test_peak_memory_does_not_include_earlier_peaks():
    idle = watch_memory(CPU)()["memory"]
    if idle is None:
        pytest.skip("this system does not let a process reset its peak")
    peaks = watch_memory(CPU)
    np.ones(200 * MIB, np.uint8)
    greedy = peaks()["memory"]
    after = watch_memory(CPU)()
    assert greedy - idle > 180 * MIB
    assert greedy - after["memory"] > 180 * MIB
    assert after["device_memory"] is None


def test_there_is_no_figure_if_the_peak_cannot_be_reset(monkeypatch, tmp_path):
    monkeypatch.setattr(peak_memory, "CLEAR_REFS", tmp_path / "none" / "clear_refs")
    assert watch_memory(CPU)()["memory"] is None
