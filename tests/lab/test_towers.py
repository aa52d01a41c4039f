"""The towers of the embedded joint space in training: what they hear, what they see, and that a run goes on."""

from itertools import pairwise

import numpy as np
import pytest
import torch
import torch.nn.functional as F
from safetensors.torch import load_file
from torch import nn

from soundini.cli import main
from soundini.errors import ModelError
from soundini.hearing.listener import NO_EFFECT
from soundini.paper.joint.embedded import EmbeddedJointSpace, SoundHead, SoundNetwork
from soundini.paper.packs.debug import debug_pack
from soundini.sampling.packs import load_pack
from soundini_lab.data import CLASSES
from soundini_lab.joint import Attacks, attack, face_directions, fit_image_head
from soundini_lab.photographs import LabelledImages
from soundini_lab.probe import class_directions
from soundini_lab.recordings import WindowSampler, targets_of
from soundini_lab.sound_tower import (
    FOLDS,
    fit_sound_head,
    gather,
    listen_to,
    take_teacher,
)
from training_runs import RECIPE, recordings_in, run_image, run_sound, seeded


@pytest.mark.parametrize("run", [run_sound, run_image])
def test_a_resumed_run_goes_on_bit_for_bit(run, sounds, tmp_path):
    whole = run(sounds, tmp_path / "whole")
    first = run(sounds, tmp_path / "parts", stop=2)
    assert first + run(sounds, tmp_path / "parts") == whole
    a, b = (load_file(tmp_path / n / "last.safetensors") for n in ("whole", "parts"))
    assert all(torch.equal(a[k], b[k]) for k in a)


def test_nothing_is_drawn_from_the_global_random_state(sounds, tmp_path):
    before = torch.get_rng_state()
    run_sound(sounds, tmp_path / "sound")
    run_image(sounds, tmp_path / "image")
    assert torch.equal(torch.get_rng_state(), before)


def test_a_sound_tower_needs_no_teacher(sounds, tmp_path):
    assert run_sound(sounds, tmp_path / "a", taught=False) != run_sound(sounds, tmp_path / "b")


def test_directions_are_at_right_angles_and_the_same_for_ever():
    basis = torch.stack(list(class_directions(64).values()))
    torch.testing.assert_close(basis @ basis.T, torch.eye(len(CLASSES)), atol=1e-5, rtol=0)
    assert all(torch.equal(v, class_directions(64)[k]) for k, v in class_directions(64).items())


def test_a_quiet_effect_is_hardly_one():
    kinds = torch.zeros(3, dtype=torch.long)
    targets = targets_of(kinds, torch.tensor([0.0, -15.0, -60.0]))
    assert targets[:, 0].tolist() == pytest.approx([1, 0.5, 0])
    assert targets[:, CLASSES.index(NO_EFFECT)].tolist() == pytest.approx([0, 0.5, 1])


def test_what_is_heard_is_a_distribution_and_louder_is_more(sounds):
    windows = WindowSampler(recordings_in(sounds))
    heard = windows.draw(64, np.random.default_rng(0))
    torch.testing.assert_close(heard.targets.sum(1), torch.ones(64))
    assert torch.isfinite(heard.windows).all()
    effect = 1 - heard.targets[:, CLASSES.index(NO_EFFECT)]
    level = heard.windows.amax((1, 2))
    assert float(level[effect > 0.9].mean()) > float(level[effect < 0.3].mean())


def test_the_features_of_a_long_recording_are_those_of_a_window(hearing):
    """Far from the ends of the window, also where the recording is cut into parts."""
    power = torch.rand(96, 1104, generator=seeded())
    whole, part = (hearing.listen(each).features for each in (power, power[:, 960:1080]))
    assert whole.shape == (hearing.sound_network.width, 138)
    np.testing.assert_allclose(whole[:, 125:130], part[:, 5:10], atol=1e-4, rtol=1e-3)


def test_the_network_of_the_pack_says_what_the_teacher_says(tmp_path):
    """With the batch norms folded in, as the published network does with them, from the file of the wheel."""
    state, windows = {}, torch.rand(2, 40, 32, generator=seeded(3))
    said = windows[:, None]
    for block, (ins, outs) in enumerate(pairwise((1, *SoundNetwork.WIDTHS)), 1):
        for one, channels in enumerate((ins, outs), 1):
            kernel = torch.randn(outs, channels, 3, 3, generator=seeded(one)) / channels**0.5 / 3
            norm = [torch.rand(outs, generator=seeded(k)) + 0.5 for k in range(4)]
            said = F.conv2d(said, kernel, padding=1)
            said = F.relu(F.batch_norm(said, *norm))
            name = f"embedding_net.conv_block{block}"
            state[f"{name}.conv{one}.weight"] = kernel
            parts = ("running_mean", "running_var", "weight", "bias")
            state |= {f"{name}.bn{one}.{part}": v for part, v in zip(parts, norm, strict=True)}
        said = F.max_pool2d(said, 2) if block < 4 else said
    file = tmp_path / "aisfx/models/checkpoint.pth"
    file.parent.mkdir(parents=True)
    torch.save([state, 0.5], file)
    network = SoundNetwork()
    take_teacher(tmp_path, network)
    with torch.no_grad():
        mine = network(windows)
    assert mine.shape == (2, network.width, 5)
    torch.testing.assert_close(mine[:, :512], said.mean(3), atol=1e-5, rtol=1e-4)


@pytest.fixture(scope="module")
def hearing():
    """Make a joint space with a random sound network."""
    network, directions = SoundNetwork((16, 32, 64, 128)), class_directions(32)
    with torch.no_grad():
        for weight in network.parameters():
            weight.normal_(0, weight[0].numel() ** -0.5, generator=seeded(weight.numel()))
    head = SoundHead(len(directions), network.width)
    return EmbeddedJointSpace(debug_pack().joint.image_tower, network, head, prototypes=directions)


@pytest.fixture(scope="module")
def steps(sounds, hearing):
    return listen_to(hearing, recordings_in(sounds))


@pytest.fixture(scope="module")
def learned(sounds, hearing, steps):
    """Fit the head of ``hearing``, and return its examples."""
    recordings = recordings_in(sounds)
    examples = gather(hearing.sound_network, recordings, steps, (4, 0, 0, 0))
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("soundini_lab.sound_tower._STEPS", 70)
        assert fit_sound_head(hearing.sound_head, examples) > 0
    return examples


@pytest.mark.usefixtures("learned")
def test_the_sound_head_tells_the_classes_apart(sounds, hearing, steps):
    """A probe of what a network says names the recordings it was fitted on."""
    recordings = recordings_in(sounds)
    shares = np.stack([hearing.step_shares(each).mean(0) for each in steps])
    named = [hearing.sound_classes[number] for number in shares.argmax(1)]
    right = [name == CLASSES[r.kind] for name, r in zip(named, recordings, strict=True)]
    assert np.mean(right) > 0.9


def test_the_sound_head_doubts_what_is_unlike_all_it_knows(hearing, learned):
    """The further from the examples, the less sure it is; what it is likeliest to be stays the same."""
    head = hearing.sound_head
    known = learned.features[learned.whole >= 0]
    mean = learned.features.mean(0)
    for name, spread in (("known", 1), ("strange", 3), ("stranger", 9)):
        x = mean + spread * (known - mean)
        plain = F.linear(x, head.weight, head.bias) + head.outer(F.gelu(head.inner(x)))
        distance = (plain / head(x)).median(1).values - 1
        wanted = ((x - mean) / learned.features.std(0).clamp_min(1e-4)).square().mean(1)
        torch.testing.assert_close(distance, wanted, rtol=0.02, atol=0.02, msg=name)
        assert torch.equal(plain.argmax(1), head(x).argmax(1))


def test_examples_of_all_effects_count_alike_and_lie_in_the_fold_of_their_group(
    sounds, hearing, steps
):
    recordings = recordings_in(sounds)
    examples = gather(hearing.sound_network, recordings, steps, (4, 4, 2, 2))
    assert float(examples.share.sum()) == pytest.approx(1, abs=1e-4)
    whole = examples.whole >= 0
    assert int(whole.sum()) == len(recordings)
    weights = {
        name: float(examples.share[examples.whole == kind].sum())
        for kind, name in enumerate(CLASSES)
    }
    none, wind = weights.pop(NO_EFFECT), weights.pop("snow_wind")
    assert np.ptp([w for w in weights.values() if w]) < 1e-5
    assert none == pytest.approx(1.6 * weights["fire"], rel=1e-3)
    assert wind == pytest.approx(1.2 * weights["fire"], rel=1e-3)
    by_group = {}
    for recording, fold in zip(recordings, examples.fold[whole].tolist(), strict=True):
        assert by_group.setdefault(recording.group, fold) == fold
    assert set(examples.fold.tolist()) <= set(range(FOLDS))


def test_the_image_head_names_what_the_tower_sees(data):
    """A probe of a linear look at tinted noise tells the tints apart, and says so by directions."""
    pack, images = debug_pack(), LabelledImages(data)
    tower, basis = pack.joint.image_tower, torch.stack(list(class_directions(32).values()))
    recipe = RECIPE.model_copy(update={"head_batches": 20, "denoised": 0})
    fit_image_head(tower, basis, pack.denoiser, images, recipe)
    for label, name in (("fire", "fire"), ("underwater", "underwater")):
        crops, _ = images.crops(8, 32, {label: 1.0}, np.random.default_rng(0), min_crop=32)
        assert ((tower(crops) @ basis.T).argmax(1) == CLASSES.index(name)).all()


def test_what_lies_across_the_directions_is_taken_out():
    basis = torch.stack(list(class_directions(32).values()))
    layer = nn.Linear(6, 32)
    x = torch.randn(5, 6, generator=seeded())
    with torch.no_grad():
        layer.weight.normal_(generator=seeded(1))
        before = layer(x) @ basis.T
    face_directions(layer, basis)
    torch.testing.assert_close(layer(x) @ basis.T, before)
    torch.testing.assert_close(layer(x).square().sum(1), before.square().sum(1))


def test_a_folder_without_the_teacher_is_named(tmp_path):
    with pytest.raises(ModelError, match="wheel of aisfx"):
        take_teacher(tmp_path, SoundNetwork())


def test_attacks_say_who_is_fooled():
    felt = torch.tensor([[0.9, 0.1], [0.9, 0.1], [0.2, 0.8]])
    seen = torch.tensor([[0.8, 0.2], [0.1, 0.9], [0.1, 0.9]])
    attacks = Attacks(torch.zeros(3, 3, 4, 4), torch.zeros(3, dtype=torch.long), felt, seen)
    assert attacks.fooled() == pytest.approx(1 / 3)
    assert Attacks.joined([attacks, attacks]).fooled() == pytest.approx(1 / 3)
    agreeing = Attacks(attacks.images, attacks.requested, felt, felt)
    assert agreeing.agreement() == pytest.approx(1)


def test_guidance_draws_what_the_tower_wants(data):
    """The tower gives what was asked a larger share after guidance than it gave the plain pictures."""
    pack, images = debug_pack(), LabelledImages(data)
    basis = torch.stack(list(class_directions(32).values()))
    even = torch.full((4, len(CLASSES)), 1 / len(CLASSES))
    (drawn,) = attack(pack, basis, images, lambda _: even, batches=1, batch=4, size=32)
    rows = torch.arange(4)
    before = (pack.joint.embed_images(torch.zeros(4, 3, 32, 32)) @ basis.T / 0.1).softmax(-1)
    assert (
        drawn.by_tower[rows, drawn.requested] > before[rows, drawn.requested]
    ).float().mean() > 0.5
    assert torch.equal(drawn.by_judge, even)


def test_a_round_relearns_what_the_judge_saw(data, tmp_path):
    seen = F.one_hot(torch.tensor([3, 5]), len(CLASSES)).float()
    attacks = Attacks(torch.zeros(2, 3, 32, 32), torch.tensor([0, 1]), seen, seen)
    assert run_image(data, tmp_path / "a", attacks=attacks) != run_image(data, tmp_path / "b")
    later = RECIPE.round(1)
    assert (later.steps, later.seed) == (RECIPE.round_steps, RECIPE.seed + 1)


def test_the_command_trains_both_towers(sounds, tmp_path, capsys):
    """``soundini train joint``, and the pack it writes."""
    run, pack = tmp_path / "run", tmp_path / "pack"
    asked = ["train", "joint", str(sounds), "--run", str(run), "-o", str(pack)]
    small = {
        "sound_steps": 2,
        "sound_batch": 2,
        "steps": 2,
        "batch": 4,
        "denoised": 1,
        "rounds": 0,
        "head_batches": 1,
    }
    sizes = [word for name, value in small.items() for word in ("--set", f"{name}={value}")]
    assert main([*asked, *sizes]) == 0, capsys.readouterr().err
    for part in ("sound", "image"):
        assert len((run / part / "log.csv").read_text().splitlines()) == 3
    joint = load_pack(pack).joint
    assert set(joint.prototypes) == set(CLASSES)
    state = load_file(run / "image" / "last.safetensors")
    for key, value in joint.image_tower.state_dict().items():
        if not key.startswith("out."):  # that layer was fitted anew
            torch.testing.assert_close(value, state[f"ema.{key}"], atol=1e-3, rtol=1e-3)
