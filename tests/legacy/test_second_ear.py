"""Whisper in OpenCV, and how the second ear corrects the tagger."""

import numpy as np
import pytest
import torch
from safetensors.numpy import load_file, save_file

from soundini.errors import ModelError
from soundini.legacy.hearing.second_ear import FEATURES, HEAD_FILE, KINDS, SecondEar, second_ear
from soundini.legacy.hearing.tagger import old_tagger
from soundini.legacy.hearing.whisper import LAYERS, PREFIX, WIDTH, WhisperEncoder, input_features
from soundini.media.synthetic.sounds import shower
from soundini.media.synthetic.synthetic import SYNTHETIC
from soundini.models.store import WHISPER, converted_file
from voices import RATE, voice

FETCHED = converted_file(WHISPER)
"""Every test has an empty home instead of this machine's."""
needs_whisper = pytest.mark.skipif(
    not FETCHED.is_file(), reason="run: soundini weights fetch whisper_tiny"
)


class Deaf:
    """Stands in for Whisper, and lists the lengths that it is given."""

    def __init__(self):
        self.lengths = []

    def __call__(self, waveform):
        self.lengths.append(len(waveform))
        return np.zeros((len(waveform) // 320, FEATURES // 2), np.float32)


@pytest.fixture
def hearing_only(tmp_path):
    """Make an ear that takes everything for one kind."""

    def make(kind):
        head = {name: np.zeros_like(value) for name, value in load_file(HEAD_FILE).items()}
        head["bias"][KINDS.index(kind)] = 9
        save_file(head, tmp_path / "head.safetensors")
        return SecondEar(Deaf(), tmp_path / "head.safetensors")

    return make


def effect_of(listener, waveform):
    shares = listener(waveform, np.arange(0, len(waveform) / RATE, 0.5)).mean(0)
    return max(set(listener.effects), key=lambda name: shares @ np.equal(listener.effects, name))


@pytest.mark.long
@pytest.mark.parametrize("weights", ["random", pytest.param("published", marks=needs_whisper)])
def test_the_features_are_those_of_transformers(weights, tmp_path):
    from transformers import WhisperConfig, WhisperFeatureExtractor
    from transformers.models.whisper import modeling_whisper

    with torch.random.fork_rng(devices=[]):
        torch.manual_seed(0)
        config = WhisperConfig(encoder_layers=LAYERS, max_source_positions=150)
        model = modeling_whisper.WhisperEncoder(config).eval().requires_grad_(False)
    model.layer_norm = torch.nn.Identity()
    if weights == "random":
        path = tmp_path / "random.safetensors"
        save_file({name: value.numpy() for name, value in model.state_dict().items()}, path)
    else:
        path = FETCHED
        state = {n.removeprefix(PREFIX): torch.tensor(v) for n, v in load_file(path).items()}
        state["embed_positions.weight"] = state["embed_positions.weight"][:150]
        model.load_state_dict(state)
    waveform = voice(2)[:48_000] / 10
    extractor = WhisperFeatureExtractor(chunk_length=3)
    features = extractor(waveform, sampling_rate=16_000, return_tensors="pt").input_features
    np.testing.assert_allclose(input_features(waveform), features[0], atol=1e-3)
    states = torch.cat(model(features, output_hidden_states=True).hidden_states, 2)[0]
    states[:, :WIDTH] -= model.embed_positions.weight
    encoder = WhisperEncoder(path)
    assert encoder(waveform[:8000]).shape == (25, states.shape[1])
    np.testing.assert_allclose(encoder(waveform), states, atol=2e-3)


@pytest.mark.long
@needs_whisper
def test_the_shipped_head_knows_the_sounds_that_users_try_first():
    ear = SecondEar(WhisperEncoder(FETCHED))
    heard = {name: effect_of(ear, SYNTHETIC[name](4.0).samples[0]) for name in (*KINDS, "music")}
    assert list(heard.values()) == list(heard)
    assert effect_of(ear, voice(4) / 8) == effect_of(ear, np.zeros(4 * RATE, np.float32)) == "none"


def test_the_head_is_small():
    assert HEAD_FILE.stat().st_size < 1e6


def test_the_head_overrules_the_tagger_and_a_table_still_applies(hearing_only):
    ear, rain = hearing_only("sea"), shower(3.0).samples[0]
    assert (effect_of(old_tagger(), rain), effect_of(ear, rain)) == ("rain", "sea")
    assert (
        effect_of(ear.with_table('class,effect\nOcean,smoke\n"Waves, surf",smoke'), rain) == "smoke"
    )


@pytest.mark.long
def test_the_head_cannot_outvote_a_clap_of_thunder(hearing_only):
    ear, rain = hearing_only("rain"), shower(8.0).samples[0] / 4
    storm = rain + np.pad(SYNTHETIC["thunderstorm"](3.0).samples[0], (3 * RATE, 2 * RATE))
    assert (effect_of(ear, rain), effect_of(ear, storm)) == ("rain", "thunderstorm")


@pytest.mark.parametrize(("seconds", "blocks"), [(0, [0.5]), (1.2, [1]), (7.1, [3, 3, 1])])
def test_whisper_hears_a_sound_once_in_short_blocks(seconds, blocks):
    ear = SecondEar(encoder := Deaf())
    for _ in range(2):
        shares = ear(np.zeros(int(seconds * RATE), np.float32), np.array([-1.0, 0.3, 99.0]))
        np.testing.assert_allclose(shares.sum(1), 1, rtol=1e-4)
    assert encoder.lengths == [16_000 * block for block in blocks]


def test_a_damaged_download_is_named():
    converted_file(WHISPER).parent.mkdir(parents=True)
    converted_file(WHISPER).write_bytes(b"junk")
    with pytest.raises(ModelError, match=r"is damaged.*weights fetch whisper_tiny"):
        second_ear()
