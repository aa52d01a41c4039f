import json

import numpy as np
import pytest
import torch
from PIL import Image, ImageOps
from safetensors.torch import load_file

import media_factory as make
from soundini.base.files import file_hash
from soundini.config.presets import load_preset
from soundini.editing.request.edit import preset_for
from soundini.main import main
from soundini.media.synthetic.sounds import crackle, write_wav
from soundini.method.schedule import NoiseSchedule
from soundini.models.config import slim_folder
from soundini.models.packs.priors import load_denoiser
from soundini.models.priors.adm import WEIGHTS_FILE
from soundini_lab.data import known_labels
from soundini_lab.loop import ONE_PROCESS
from soundini_lab.photographs import LabelledImages
from soundini_lab.recipes import SlimRecipe, load_train_recipe
from soundini_lab.slim_prior import (
    new_slim_prior,
    pick_crops,
    slim_loss,
    train_slim_prior,
    with_noise,
)
from training_runs import losses_of, run_prior

SMALL = ("steps=3", "batch=2", "warmup=1", 'sizes={"16": 1}', 'late_sizes={"16": 1}')


def command(data, folder, *options, settings=()):
    words = ["train", "prior", data, "--run", folder / "run", "-o", folder / "prior", *options]
    words += [word for each in (*SMALL, *settings) for word in ("--set", each)]
    return main([*map(str, words)])


@pytest.fixture(scope="module")
def trained(data, tmp_path_factory):
    folder = tmp_path_factory.mktemp("trained")
    assert command(data, folder) == 0
    return folder


def test_a_resumed_run_gives_the_same_bits_and_leaves_the_global_random_state(data, tmp_path):
    before = torch.get_rng_state()
    whole = run_prior(data, tmp_path / "whole")
    first = run_prior(data, tmp_path / "parts", stop=2)
    assert len(first) == 2
    assert first + run_prior(data, tmp_path / "parts") == whole
    a, b = (load_file(tmp_path / n / "last.safetensors") for n in ("whole", "parts"))
    assert all(torch.equal(a[k], b[k]) for k in a)
    assert torch.equal(torch.get_rng_state(), before)


def test_it_learns_to_denoise_pictures_that_it_has_not_seen(data, tmp_path, tmp_path_factory):
    crops = {"sizes": {16: 1.0}, "late": 0, "weights": {"fire": 1.0}}
    recipe = SlimRecipe(
        steps=30, batch=8, lr=3e-3, warmup=2, widths=(32,), depths=(1,), dtype="float32", **crops
    )
    prior, rng = new_slim_prior(recipe), np.random.default_rng(0)
    make.write_pictures(other := tmp_path_factory.mktemp("other"), {"fire": (1, 0.3, 0)}, 48)
    for path in other.rglob("*.*g"):
        ImageOps.flip(Image.open(path)).save(path)
    held_out = LabelledImages(other)
    unseen = with_noise(
        prior.schedule, [held_out.patch(recipe.weights, 16, rng) for _ in range(32)], rng
    )
    before = slim_loss(prior, unseen, recipe.blotches).item()
    losses_of(train_slim_prior(prior, LabelledImages(data), recipe, tmp_path, ONE_PROCESS), None)
    assert slim_loss(prior, unseen, recipe.blotches).item() < 0.8 * before


def test_the_command_writes_a_prior_that_takes_the_preset(trained):
    assert len((trained / "run/log.csv").read_text().splitlines()) == 4
    average = load_file(trained / "run/last.safetensors")
    written = load_denoiser(trained / "prior", {}, None)
    assert written.unet.conv_out.weight.any()
    for name, value in written.state_dict().items():
        torch.testing.assert_close(value, average[f"ema.{name}"], atol=1e-3, rtol=1e-3)
    assert preset_for("paper-small", "pipeline", str(trained / "prior")) == load_preset("pipeline")


@pytest.mark.parametrize("option", ["--prior", "--models"])
def test_the_written_folder_edits(trained, option, installed, tmp_path, monkeypatch):
    monkeypatch.setenv("SOUNDINI_HOME", str(installed))
    video, sound, out = (
        make.write_video(tmp_path / "in.mp4", 2),
        tmp_path / "a.wav",
        tmp_path / "b.mp4",
    )
    write_wav(sound, crackle(1.0))
    words = [
        "edit",
        video,
        "-s",
        sound,
        "--box",
        "24,12,40,40",
        "-o",
        out,
        option,
        trained / "prior",
    ]
    for setting in ("sampling.steps=2", "region.size=32", "guidance.augment.views=1"):
        words += ["--set", setting]
    assert main([*map(str, words)]) == 0
    hashes = json.loads(out.with_suffix(".recipe.json").read_text())["models"]["sha256"]
    assert file_hash(trained / "prior" / WEIGHTS_FILE) in hashes.values()


def test_it_can_start_from_the_shipped_prior_or_from_its_own(data, trained, tmp_path):
    starts = {"paper-small": slim_folder(), trained / "prior": trained / "prior"}
    for number, (start, folder) in enumerate(starts.items()):
        own = tmp_path / str(number)
        named = ("--start", start, "--recipe", "prior-slim.yaml")
        assert command(data, own, *named, settings=["lr=1e-9", "seed=1"]) == 0
        torch.testing.assert_close(*(load_file(x / WEIGHTS_FILE) for x in (own / "prior", folder)))


@pytest.mark.parametrize(
    ("options", "said"),
    [
        (("--set", 'late_sizes={"24": 1}'), "of 16"),
        (("--set", "stepz=3"), "stepz"),
        (("--set", "save_every=0"), "save_every"),
        (("--set", 'weights={"x": 1}'), "label"),
        (("--start", "nowhere"), "cannot load a slim prior from nowhere"),
        (("--start", "paper-small", "--set", "depths=[1, 1, 1, 1]"), "widths and depths"),
    ],
)
def test_a_training_that_cannot_work_gets_one_line(data, tmp_path, capsys, options, said):
    words = ["train", "prior", data, "--run", tmp_path / "run", "-o", tmp_path / "prior", *options]
    assert main([*map(str, words)]) == 2
    (line,) = capsys.readouterr().err.splitlines()
    assert said in line
    assert not list(tmp_path.iterdir())


def test_a_pack_with_a_unet_is_not_written_over(data, tmp_path, capsys):
    (tmp_path / "prior/unet").mkdir(parents=True)
    assert command(data, tmp_path) == 2
    assert "already has a U-Net" in capsys.readouterr().err
    assert not (tmp_path / "run").exists()


def test_crops_are_larger_and_fewer_at_the_end():
    recipe = SlimRecipe(steps=100, batch=10, sizes={32: 1}, late=0.25, late_sizes={64: 1})
    rng = np.random.default_rng(0)
    picked = [pick_crops(recipe, step, rng, multiple=2) for step in (0, 74, 75, 99)]
    assert picked == [(10, 32), (10, 32), (2, 64), (2, 64)]


def test_a_batch_has_a_timestep_in_each_part_of_the_schedule():
    patches = [np.zeros((2, 2, 3), np.float32)] * 50
    batch = with_noise(NoiseSchedule.cosine(), patches, np.random.default_rng(0))
    assert (batch.t // 20).tolist() == list(range(50))


def test_a_check_of_the_data_knows_the_labels_of_the_recipe():
    assert (
        {"flowers", "stars"}
        <= load_train_recipe(SlimRecipe).weights.keys()
        <= known_labels("images")
    )
