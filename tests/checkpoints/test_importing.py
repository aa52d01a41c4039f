"""From published files to what soundini loads, and what is said on the way."""

import json

import pytest
import torch
from safetensors.torch import load_file, save_file

from soundini.base.files import file_hash
from soundini.errors import ModelError
from soundini.method.schedule import NoiseSchedule
from soundini.models.checkpoints import formats as formats_module
from soundini.models.checkpoints.formats import guided_format, guided_layout, guided_to_diffusers
from soundini.models.checkpoints.importing import (
    checkpoints_in,
    import_checkpoint,
    make_random,
)
from soundini.models.priors.adm import AdmConfig, load_unet
from soundini.models.store import (
    converted_file,
    downloads_folder,
    inventory,
    models_folder,
    paper_weights,
    ready_weights,
)

CONFIG = AdmConfig((32, 64), (1,), model_channels=64, num_classes=5, sample_size=32)
FORMATS = (guided_format("guided_256_uncond", CONFIG),)


@pytest.fixture
def state(random_state):
    return random_state(guided_layout(CONFIG), 4)


@pytest.mark.parametrize("kind", ["zip", "safetensors", "wrapped", "module"])
def test_a_unet_is_converted_once(tmp_path, state, kind):
    path = tmp_path / ("w.safetensors" if kind == "safetensors" else "w.pt")
    stored = {f"module.{k}": v for k, v in state.items()} if kind == "module" else state
    if kind == "safetensors":
        save_file(stored, path)
    elif kind == "wrapped":
        torch.save({"state_dict": stored}, path)
    else:
        torch.save(stored, path)
    imported = import_checkpoint(path, FORMATS)
    expected = guided_to_diffusers(state, CONFIG)
    read = load_file(imported.weights)
    assert all(torch.equal(read[key], value) for key, value in expected.items())
    assert imported.tensors == len(read) == len(expected)
    assert imported.parameters == sum(v.numel() for v in state.values())
    assert imported.source_sha256 == file_hash(path)
    note = json.loads(imported.weights.with_suffix(".source.json").read_text())
    assert (note["format"], note["sha256"]) == ("guided_256_uncond", file_hash(imported.weights))


@torch.no_grad()
def test_the_folder_loads_as_a_denoiser_with_its_schedule(tmp_path, state):
    torch.save(state, tmp_path / "w.pt")
    folder = import_checkpoint(tmp_path / "w.pt", FORMATS).weights.parent
    out = load_unet(folder)(torch.zeros(1, 3, 16, 16), 5, class_labels=torch.tensor([3])).sample
    assert out.shape == (1, 6, 16, 16)
    assert out.isfinite().all()
    scheduler = json.loads((folder / "scheduler_config.json").read_text())
    schedule = NoiseSchedule.from_diffusers(scheduler)
    assert schedule.num_timesteps == 1000
    assert schedule.abar(0) == pytest.approx(1 - 1e-4, rel=1e-6)
    assert scheduler["variance_type"] == "learned_range"


def test_a_plain_network_loads_with_diffusers_alone(tmp_path, random_state):
    from diffusers import UNet2DModel

    config = AdmConfig((32, 64), (1,), model_channels=32)
    torch.save(random_state(guided_layout(config)), tmp_path / "w.pt")
    kinds = (guided_format("guided_256_uncond", config),)
    folder = import_checkpoint(tmp_path / "w.pt", kinds).weights.parent
    theirs = UNet2DModel.from_pretrained(folder, low_cpu_mem_usage=False)
    x = torch.ones(1, 3, 16, 16)
    with torch.no_grad():
        assert torch.allclose(theirs(x, 5).sample, load_unet(folder)(x, 5).sample, atol=1e-5)


def test_random_weights_never_pass_for_real_ones(tmp_path):
    path = make_random("lpips_vgg_lins", tmp_path / "random.safetensors", seed=2)
    import_checkpoint(path)
    (status,) = [s for s in inventory(check=True) if s.entry.name == "lpips_vgg_lins"]
    assert (status.state, status.detail) == ("ready", "random weights, seed 2")


def test_missing_keys_are_named_with_the_file(tmp_path, state):
    del state["out.2.bias"]
    torch.save(state, tmp_path / "w.pt")
    with pytest.raises(
        ModelError, match=r"w\.pt: .*Missing key\(s\) in state_dict: \"conv_out.bias\""
    ):
        import_checkpoint(tmp_path / "w.pt", FORMATS)
    assert not models_folder().exists()


def test_an_unknown_checkpoint_is_refused(tmp_path):
    torch.save({"teapot": torch.zeros(1)}, tmp_path / "w.pt")
    with pytest.raises(ModelError, match=r"w\.pt: .*is none of .*guided_256_uncond"):
        import_checkpoint(tmp_path / "w.pt")


def test_importing_twice_replaces(tmp_path, state):
    torch.save(state, tmp_path / "w.pt")
    first = import_checkpoint(tmp_path / "w.pt", FORMATS)
    again = import_checkpoint(tmp_path / "w.pt", FORMATS)
    assert first == again
    assert not list(tmp_path.rglob("*.partial"))


def test_a_folder_of_files_is_imported(tmp_path, state, layouts, random_state):
    (tmp_path / "in").mkdir()
    torch.save(state, tmp_path / "in" / "a.pt")
    torch.save(random_state(layouts["lpips_vgg_lin"]), tmp_path / "in" / "vgg.pth")
    (tmp_path / "in" / "README.md").write_text("not a checkpoint")
    kinds = (*FORMATS, *formats_module.FORMATS)
    names = [import_checkpoint(path, kinds).format for path in checkpoints_in(tmp_path / "in")]
    assert names == ["guided_256_uncond", "lpips_vgg_lins"]
    (tmp_path / "empty").mkdir()
    with pytest.raises(ModelError, match="no checkpoint in"):
        checkpoints_in(tmp_path / "empty")


def _states(check=False):
    return {status.entry.name: status.state for status in inventory(check=check)}


def test_the_inventory_follows_a_checkpoint(layouts, random_state):
    assert set(_states().values()) == {"missing"}
    download = downloads_folder() / "vgg.pth"
    download.parent.mkdir()
    torch.save(random_state(layouts["lpips_vgg_lin"]), download)
    assert _states()["lpips_vgg_lins"] == "downloaded"
    # the hash of the real file is published, and this is not it
    assert _states(check=True)["lpips_vgg_lins"] == "damaged"
    weights = import_checkpoint(download).weights
    assert _states(check=True)["lpips_vgg_lins"] == "ready"
    weights.write_bytes(weights.read_bytes()[:-1] + b"?")
    assert _states()["lpips_vgg_lins"] == "ready"
    assert _states(check=True)["lpips_vgg_lins"] == "damaged"


def test_what_is_missing_says_how_to_get_it():
    with pytest.raises(ModelError) as caught:
        ready_weights("clip_vit_b32")
    message = str(caught.value)
    assert "soundini weights fetch clip_vit_b32" in message
    assert "e6d1bd7789aa45192b3bf90570a789b478bae1b74ebcce7eddd908e83a2b7c31" in message
    assert str(downloads_folder()) in message
    assert "\n" not in message
    assert "as open_clip_model.safetensors" in message


def _place(name):
    path = converted_file(name)
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(b"")


def test_a_pack_is_its_parts():
    with pytest.raises(ModelError, match="guided_512_cond is missing"):
        paper_weights("paper-512")
    required = ["guided_512_cond", "clip_vit_b16", "resnet18_audio"]
    for name in (*required, "raft_large"):
        _place(name)
    assert list(paper_weights("paper-512")) == [*required, "raft_large"]
    with pytest.raises(ModelError, match="swin_audio is missing"):
        paper_weights("paper-512", sound="swin_audio")
