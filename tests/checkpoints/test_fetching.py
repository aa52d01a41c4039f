"""Weights that are fetched: checked, imported, once, into a disk that has room; and what a pack needs."""

from types import SimpleNamespace

import pytest

from soundini.errors import ModelError, SoundiniError
from soundini.models import store
from soundini.models.checkpoints.fetching import fetching, plan_fetch
from soundini.models.checkpoints.importing import Imported
from soundini.models.store import downloads_folder, models_folder

from .conftest import FILE, NAME, fetch, is_imported_from, source_of

pytestmark = pytest.mark.usefixtures("own_network")


def test_a_file_is_fetched_checked_and_imported(server, entry, data):
    entry(source_of(data, server.put("/a", data)))
    events = fetch()
    assert isinstance(events[-1], Imported)
    assert is_imported_from(data)
    assert (models_folder() / "lpips" / "lpips_vgg_lins.safetensors").is_file()
    assert {path.name for path in downloads_folder().iterdir()} <= {".lock"}
    assert fetch() == []
    assert server.asked == ["/a"]


def test_a_download_that_was_damaged_is_fetched_again(server, entry, data):
    entry(source_of(data, server.put("/a", data)))
    downloads_folder().mkdir()
    (downloads_folder() / FILE).write_bytes(bytes(len(data)))
    fetch()
    assert is_imported_from(data)


def test_a_file_of_an_installed_package_needs_no_network(
    server, entry, data, tmp_path, monkeypatch
):
    package = tmp_path / "site" / "lpips"
    package.mkdir(parents=True)
    (package / FILE).write_bytes(data)
    spec = SimpleNamespace(submodule_search_locations=[str(package)])
    monkeypatch.setattr(store, "find_spec", {"lpips": spec}.get)
    entry(source_of(data, server.put("/a", data), package_file=f"lpips/{FILE}"))
    assert plan_fetch([NAME]).download_bytes == 0
    assert isinstance(fetch()[-1], Imported)
    assert server.asked == []


@pytest.mark.parametrize("is_stopped", [False, True])
def test_a_second_fetch_waits_for_the_first(server, entry, data, is_stopped):
    entry(source_of(data, server.put("/a", data)))
    first, second = fetching(plan_fetch([NAME])), fetching(plan_fetch([NAME]))
    next(first)
    assert "waiting" in next(second).reason
    assert next(second).total == len(data)
    first.close() if is_stopped else list(first)
    assert any(isinstance(event, Imported) for event in list(second)) == is_stopped
    assert store.status_of(store.find_entry(NAME)).state == "ready"
    assert is_stopped or len(server.asked) == 1


def test_a_full_disk_is_told(server, entry, data, monkeypatch):
    entry(source_of(data, server.put("/a", data)))
    plan = plan_fetch([NAME])

    def full(*_, **_options):
        raise OSError(28, "No space left on device")

    monkeypatch.setattr("pathlib.Path.open", full)
    with pytest.raises(SoundiniError, match="the disk is full; free some space and run again"):
        list(fetching(plan))


def test_a_pack_is_its_needs():
    plan = plan_fetch(["paper-256", "vgg16"])
    assert [need.entry.name for need in plan.needs] == [
        "guided_256_uncond",
        "clip_vit_b32",
        "swin_audio",
        "raft_large",
        "vgg16",
        "lpips_vgg_lins",
    ]
    sound = plan.needs[2]
    assert tuple(e.name for e in sound.candidates) == store.SOUND_ENCODERS
    assert plan.download_bytes == sum(need.entry.expected_bytes for need in plan.needs)
    assert plan.disk_bytes > 1.5 * plan.download_bytes
    chosen = plan_fetch(["paper-512"], sound_encoder="wav2clip_audio")
    assert "wav2clip_audio" in [need.entry.name for need in chosen.needs]
    with pytest.raises(ModelError, match="no sound encoder 'teapot'"):
        plan_fetch(["paper-512"], sound_encoder="teapot")
    with pytest.raises(ModelError, match="no weights 'teapot'"):
        plan_fetch(["teapot"])


def test_a_sound_encoder_that_is_there_is_enough():
    weights = models_folder() / "resnet18_audio" / "model.safetensors"
    weights.parent.mkdir(parents=True)
    weights.write_bytes(b"")
    sound = plan_fetch(["paper-256"]).needs[2]
    assert (sound.entry.name, sound.state) == ("resnet18_audio", "ready")


def test_weights_are_as_readable_as_other_files(server, entry, data, tmp_path):
    entry(source_of(data, server.put("/a", data)))
    fetch()
    (tmp_path / "other").touch()
    assert store.converted_file(NAME).stat().st_mode == (tmp_path / "other").stat().st_mode
