"""Checkpoints that are used as they are published, and those that are recommended."""

import numpy as np
import pytest
from safetensors.numpy import load_file, save_file

from soundini.base.files import file_hash
from soundini.main import main
from soundini.models import store
from soundini.models.checkpoints import copying


@pytest.fixture
def published(monkeypatch):
    """The only file of a registry, in the downloads folder."""
    store.downloads_folder().mkdir()
    path = store.downloads_folder() / "tiny.safetensors"
    save_file({"encoder.w": np.ones(3, np.float32), "decoder.w": np.zeros(5, np.float32)}, path)
    source = store.Source(path.name, ("https://localhost/",), file_hash(path))
    entry = store.Entry("tiny", (source,), "MIT", "tests", 3, copied=("encoder.",))
    for module in (store, copying):
        monkeypatch.setattr(module, "entries", lambda: (entry,))
    monkeypatch.setattr(store, "can_run_network", lambda: False)
    return path


@pytest.mark.parametrize("command", ["fetch recommended --offline", "import FILE", "import FOLDER"])
def test_only_the_weights_that_are_used_are_installed(published, command):
    places = {"FILE": str(published), "FOLDER": str(published.parent)}
    assert main(["weights", *(places.get(word, word) for word in command.split())]) == 0
    assert list(load_file(store.converted_file("tiny"))) == ["encoder.w"]
    assert store.status_of(store.find_entry("tiny"), check=True).state == "ready"


def test_a_file_with_another_hash_is_not_installed(published):
    published.write_bytes(published.read_bytes()[:-1] + b"\1")
    assert main(["weights", "fetch", "tiny", "--offline"]) == 2
    assert not store.converted_file("tiny").exists()


@pytest.mark.parametrize("has_torch", [False, True])
def test_only_what_can_run_is_recommended(monkeypatch, has_torch):
    monkeypatch.setattr(store, "can_run_network", lambda: has_torch)
    monkeypatch.setattr(store, "find_spec", lambda _: has_torch)
    names = {entry.name for entry in store.fetched_as(store.RECOMMENDED)}
    assert store.LARGE_PARSER in names
    assert names & {"objects", "clip_vit_b32"} == (
        {"objects", "clip_vit_b32"} if has_torch else set()
    )
