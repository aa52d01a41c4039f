import os
import pickle
import warnings
import zipfile
from importlib.util import find_spec
from pathlib import Path

import pytest
import torch
from safetensors.torch import save_file
from torch import nn

import torchscript
from soundini.base.files import file_hash
from soundini.errors import ModelError
from soundini.models import store
from soundini.models.checkpoints.files import read_checkpoint


class _Hostile:
    """Runs a command when it is unpickled."""

    def __init__(self, mark):
        self.mark = mark

    def __reduce__(self):
        return os.mkdir, (str(self.mark),)


class _Network(nn.Module):
    def __init__(self):
        super().__init__()
        self.layers = nn.Sequential(nn.Linear(3, 4), nn.BatchNorm1d(4))
        self.scale = nn.Parameter(torch.tensor(2.5))
        self.register_buffer("resolution", torch.tensor(224))

    def forward(self, x):
        return self.layers(x).half() * self.scale


@pytest.fixture
def archive(tmp_path):
    network = _Network().eval()
    network.layers[0].half().float()
    with torch.random.fork_rng(devices=[]), warnings.catch_warnings():
        warnings.simplefilter("ignore")
        torch.manual_seed(0)
        nn.init.normal_(network.layers[0].weight)
        torchscript.save(torchscript.trace(network, torch.ones(2, 3)), tmp_path / "network.pt")
    return tmp_path / "network.pt", network.state_dict()


def _rewrite(source, target, replace):
    """Copy a zip, with the contents of some members replaced."""
    with zipfile.ZipFile(source) as old, zipfile.ZipFile(target, "w") as new:
        for name in old.namelist():
            new.writestr(name, replace(name, old.read(name)))
    return target


@pytest.mark.parametrize("wrapper", [None, "state_dict", "model"])
def test_reads_what_torch_saves(tmp_path, wrapper):
    state = {"a.weight": torch.arange(6.0).view(2, 3), "b": torch.tensor(1)}
    stored = {wrapper: state, "epoch": 3} if wrapper else state
    torch.save(stored, tmp_path / "w.pt")
    read = read_checkpoint(tmp_path / "w.pt")
    assert list(read) == list(state)
    assert all(torch.equal(read[key], state[key]) for key in state)


def test_reads_safetensors(tmp_path):
    save_file({"a": torch.ones(2)}, tmp_path / "w.safetensors")
    assert torch.equal(read_checkpoint(tmp_path / "w.safetensors")["a"], torch.ones(2))


@pytest.mark.parametrize(("zipped", "cause"), [(True, "carries code"), (False, "before 1.6")])
def test_a_hostile_pickle_is_refused_and_not_run(tmp_path, zipped, cause):
    mark = tmp_path / "was-run"
    stored = {"weight": torch.ones(1), "payload": _Hostile(mark)}
    torch.save(stored, tmp_path / "w.pt", _use_new_zipfile_serialization=zipped)
    with pytest.raises(ModelError) as caught:
        read_checkpoint(tmp_path / "w.pt")
    assert cause in str(caught.value)
    assert "weights_only" not in str(caught.value)
    assert not mark.exists()


def test_the_old_format_is_read_only_with_its_published_hash(tmp_path):
    published = Path(find_spec("lpips").origin).parent / "weights/v0.1/vgg.pth"
    assert read_checkpoint(published)["lin0.model.1.weight"].shape == (1, 64, 1, 1)
    (tmp_path / "vgg.pth").write_bytes(published.read_bytes()[:-1] + b"\x01")
    with pytest.raises(ModelError, match=r"format from before 1\.6.* no published hash"):
        read_checkpoint(tmp_path / "vgg.pth")


def test_the_first_digits_of_a_hash_do_not_open_the_old_format(tmp_path, monkeypatch):
    path = tmp_path / "w.pth"
    torch.save({"weight": torch.ones(1)}, path, _use_new_zipfile_serialization=False)
    source = store.Source(path.name, (), sha256_prefix=file_hash(path)[:8])
    monkeypatch.setattr(store, "entries", lambda: [store.Entry("w", (source,), "", "", 1)])
    with pytest.raises(ModelError, match="no published hash"):
        read_checkpoint(path)


def test_a_torchscript_archive_gives_the_state_dict(archive):
    path, state = archive
    read = read_checkpoint(path)
    assert read.keys() == state.keys()
    for key, value in state.items():
        assert read[key].dtype == value.dtype
        assert torch.equal(read[key], value)


def test_code_of_a_torchscript_archive_is_not_even_parsed(archive, tmp_path):
    path, state = archive
    broken = _rewrite(
        path, tmp_path / "broken.pt", lambda n, data: b"!" if n.endswith(".py") else data
    )
    assert read_checkpoint(broken).keys() == state.keys()


def test_a_hostile_torchscript_pickle_is_refused_and_not_run(archive, tmp_path):
    mark = tmp_path / "was-run"
    payload = pickle.dumps(_Hostile(mark), protocol=2)
    hostile = _rewrite(
        archive[0], tmp_path / "h.pt", lambda n, data: payload if n.endswith("data.pkl") else data
    )
    with pytest.raises(ModelError, match="carries code"):
        read_checkpoint(hostile)
    assert not mark.exists()


@pytest.mark.parametrize("name", ["eval", "getattr", "exec"])
def test_builtins_are_refused_in_a_torchscript_archive(archive, tmp_path, name):
    payload = b"\x80\x02" + f"cbuiltins\n{name}\n)R.".encode("ascii")
    hostile = _rewrite(
        archive[0], tmp_path / "h.pt", lambda n, data: payload if n.endswith("data.pkl") else data
    )
    with pytest.raises(ModelError, match="carries code"):
        read_checkpoint(hostile)


def test_tensors_that_reach_beyond_their_data_are_refused(archive, tmp_path):
    short = _rewrite(
        archive[0], tmp_path / "s.pt", lambda n, data: data[:4] if "/data/" in n else data
    )
    with pytest.raises(ModelError, match="cannot be read"):
        read_checkpoint(short)


def test_compressed_tensors_are_not_expanded(archive, tmp_path):
    with zipfile.ZipFile(archive[0]) as old, zipfile.ZipFile(tmp_path / "c.pt", "w") as new:
        for name in old.namelist():
            kind = zipfile.ZIP_DEFLATED if "/data/" in name else zipfile.ZIP_STORED
            new.writestr(name, old.read(name), kind)
    with pytest.raises(ModelError, match="cannot be read"):
        read_checkpoint(tmp_path / "c.pt")


def test_modules_nested_without_end_are_refused(archive, tmp_path):
    # a module that holds itself: memoised, then put into its own state
    payload = b"\x80\x02c__torch__\nM\n)\x81q\x00}X\x01\x00\x00\x00ah\x00sb."
    endless = _rewrite(
        archive[0], tmp_path / "e.pt", lambda n, data: payload if n.endswith("data.pkl") else data
    )
    with pytest.raises(ModelError, match="cannot be read"):
        read_checkpoint(endless)


def test_files_that_are_no_weights(tmp_path):
    with pytest.raises(ModelError, match="no weight file"):
        read_checkpoint(tmp_path / "absent.pt")
    for name in ("junk.pt", "junk.safetensors"):
        (tmp_path / name).write_bytes(b"junk" * 10)
        with pytest.raises(ModelError) as caught:
            read_checkpoint(tmp_path / name)
        assert "\n" not in str(caught.value)
    torch.save({"a": 1, "b": torch.ones(1)}, tmp_path / "mixed.pt")
    with pytest.raises(ModelError, match="not a state dict"):
        read_checkpoint(tmp_path / "mixed.pt")


def test_a_denied_permission_is_not_called_damage(tmp_path, monkeypatch):
    from soundini.models.sam import Sam

    (path := tmp_path / "a.safetensors").touch()
    monkeypatch.setattr(os, "access", lambda file, _: file != path)  # root may read any file
    for read in (read_checkpoint, lambda file: Sam.load(file, "cpu")):
        with pytest.raises(ModelError, match="this user may not read it"):
            read(path)
