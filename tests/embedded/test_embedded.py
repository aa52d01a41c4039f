"""The joint spaces of the packs that users trained, with random weights."""

import json
import shutil
from itertools import pairwise

import numpy as np
import pytest
import torch
import torch.nn.functional as F
from safetensors.torch import load_file, save_file

from soundini.errors import ModelError
from soundini.models.joint.embedded import (
    EmbeddedJointSpace,
    ImageTower,
    ResidualSoundNetwork,
    SoundHead,
    SoundNetwork,
)
from soundini.models.joint.protocol import (
    JointSpace,
    KnowsSoundClasses,
    NamesSounds,
)
from soundini.models.joint.spectrogram import log_power, mel_power

CLASSES = (
    "explosion",
    "fire",
    "none",
    "rain",
    "river",
    "sea",
    "snow_wind",
    "thunderstorm",
    "underwater",
)


def write_joint(folder, network_class, classes, dim):
    with torch.random.fork_rng(devices=[]):
        torch.manual_seed(0)
        networks = {"sound_network": network_class(), "image_tower": ImageTower(dim)}
        networks["sound_head"] = SoundHead(len(classes), networks["sound_network"].width)
    for name, network in networks.items():
        state = {key: value.half().contiguous() for key, value in network.state_dict().items()}
        save_file(state, folder / f"{name}.safetensors")
    directions = {name: torch.eye(dim)[number] for number, name in enumerate(classes)}
    save_file(directions, folder / "prototypes.safetensors")
    (folder / "config.json").write_text(json.dumps({"dim": dim, "image_size": 64}))
    return folder


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    return write_joint(tmp_path_factory.mktemp("joint"), ResidualSoundNetwork, CLASSES, 256)


@pytest.fixture(scope="module")
def joint(folder):
    return EmbeddedJointSpace.from_folder(folder)


def hiss(level, seconds=2.5):
    samples = np.random.default_rng(0).normal(0, 0.2, int(44_100 * seconds))
    return torch.from_numpy((level * samples).astype(np.float32))


def test_it_keeps_the_protocol(joint):
    assert isinstance(joint, JointSpace)
    assert isinstance(joint, NamesSounds)


def test_embeddings_have_unit_length(joint):
    sound = joint.embed_sound(hiss(1.0), torch.tensor([0.5, 1.0, 2.0]))
    image = joint.embed_images(torch.zeros(2, 3, joint.image_size, joint.image_size))
    for embeds, count in ((sound, 3), (image, 2)):
        assert embeds.shape == (count, joint.dim)
        assert torch.allclose(embeds.norm(dim=-1), torch.ones(count), atol=1e-5)


def test_image_embedding_is_differentiable(joint):
    image = torch.zeros(1, 3, joint.image_size, joint.image_size, requires_grad=True)
    joint.embed_images(image)[0, 0].backward()
    assert torch.isfinite(image.grad).all()
    assert (image.grad != 0).any()


def test_names_are_probabilities(joint):
    (names,) = joint.name_sounds(joint.embed_sound(hiss(1.0), torch.tensor([1.2])))
    assert "fire" in names
    assert sum(names.values()) == pytest.approx(1, abs=1e-4)


def test_a_damaged_folder_is_named(tmp_path):
    with pytest.raises(ModelError, match=str(tmp_path)):
        EmbeddedJointSpace.from_folder(tmp_path)


def test_shares_are_embedded_so_that_they_are_named_again(joint):
    random = torch.Generator().manual_seed(0)
    mixed = torch.rand(20, 9, generator=random).pow(4)
    shares = torch.cat(
        [mixed / mixed.sum(1, keepdim=True), torch.eye(9), torch.full((1, 9), 1 / 9)]
    )
    embeds = joint.embed_shares(shares)
    assert isinstance(joint, KnowsSoundClasses)
    torch.testing.assert_close(embeds.norm(dim=1), torch.ones(len(shares)), atol=1e-5, rtol=0)
    named = torch.tensor([list(row.values()) for row in joint.name_sounds(embeds)])
    assert list(joint.name_sounds(embeds)[0]) == list(joint.sound_classes)
    torch.testing.assert_close(named, shares, atol=3e-3, rtol=0)


def test_the_layers_of_a_tagger_in_the_sound_network_are_ignored(joint, folder, tmp_path):
    shutil.copytree(folder, tmp_path, dirs_exist_ok=True)
    tags = {f"{layer}.weight": torch.ones(2, 2) for layer in ("wide", "hidden", "out")}
    name = "sound_network.safetensors"
    save_file(load_file(folder / name) | tags, tmp_path / name)
    heard = hiss(1.0), torch.tensor([1.0])
    tagged = EmbeddedJointSpace.from_folder(tmp_path)
    assert torch.equal(tagged.embed_sound(*heard), joint.embed_sound(*heard))


def test_the_features_of_a_long_recording_are_those_of_a_window(joint):
    """Far from the ends of the window, also where the recording is cut into parts."""
    power = torch.rand(96, 1104, generator=torch.Generator().manual_seed(0))
    whole, part = (joint.listen(each).features for each in (power, power[:, 944:1104]))
    assert whole.shape == (joint.sound_network.width, 138)
    np.testing.assert_allclose(whole[:, 126:130], part[:, 8:12], atol=1e-6, rtol=1e-4)


def test_the_sound_head_doubts_what_is_unlike_all_it_knows():
    with torch.random.fork_rng(devices=[]):
        head = SoundHead(3, 4)
    x = torch.full((1, head.in_features), 3.0)
    plain = head(x)
    head.centre.fill_(1)
    head.scale.fill_(1.5)
    torch.testing.assert_close(head(x), plain / (1 + (2 * 1.5) ** 2))


def test_joint_space_that_release_0_2_trained(tmp_path):
    """Its sound network has another shape, which is recognised by its weights."""
    joint = EmbeddedJointSpace.from_folder(write_joint(tmp_path, SoundNetwork, "ab", 16))
    assert isinstance(joint.sound_network, SoundNetwork)
    assert joint.embed_sound(hiss(1.0), torch.tensor([1.0])).shape == (1, 16)


def test_joint_space_that_the_first_release_trained(tmp_path):
    """Its convolutions go through few channels, and each window is heard by itself."""
    chance = torch.Generator().manual_seed(0)
    channels, state = [1, 64, 64, 128, 128, 256, 256, 512, 512], {}
    for number, (c_in, c_out) in enumerate(pairwise(channels)):
        part = f"convs.{number}." + "narrow." * (number > 0)
        state[f"{part}weight"] = torch.randn(4 if number else c_out, c_in, 3, 3, generator=chance)
        state[f"{part}weight"] *= (2 / (9 * c_in)) ** 0.5
        if number:
            state[f"convs.{number}.wide.weight"] = torch.randn(c_out, 4, 1, 1, generator=chance) / 2
        state[f"convs.{number}." + "wide." * (number > 0) + "bias"] = torch.zeros(c_out)
    head = {"weight": torch.randn(16, 512, generator=chance), "bias": torch.zeros(16)}
    save_file(state, tmp_path / "sound_network.safetensors")
    save_file(head, tmp_path / "sound_head.safetensors")
    save_file(ImageTower(16).state_dict(), tmp_path / "image_tower.safetensors")
    save_file({"a": torch.eye(16)[0], "b": torch.eye(16)[1]}, tmp_path / "prototypes.safetensors")
    (tmp_path / "config.json").write_text('{"dim": 16, "image_size": 64}')
    joint = EmbeddedJointSpace.from_folder(tmp_path)

    waveform = torch.randn(44100 * 3, generator=chance) / 5
    columns = joint.mel.sample_rate / joint.mel.hop_length
    h = log_power(mel_power(waveform, joint.mel))[:, round(1.5 * columns) - 50 :][:, :100].T[
        None, None
    ]
    for number in range(8):
        if number:
            h = F.conv2d(h, state[f"convs.{number}.narrow.weight"], padding=1)
            h = F.relu(F.conv2d(h, state[f"convs.{number}.wide.weight"]))
        else:
            h = F.relu(F.conv2d(h, state["convs.0.weight"], padding=1))
        if number in (1, 3, 5):
            h = F.max_pool2d(h, 2)
    expected = F.normalize(h.mean(3).amax(2) @ head["weight"].T, dim=-1)
    torch.testing.assert_close(
        joint.embed_sound(waveform, torch.tensor([1.5])), expected, atol=1e-4, rtol=1e-3
    )
    assert joint.sound_classes == ("a", "b")
