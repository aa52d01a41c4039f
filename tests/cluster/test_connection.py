import os
import socket
import sys
from types import SimpleNamespace

import pytest

from optional_ray import import_ray
from soundini.editing.batch.cluster import connection
from soundini.editing.batch.file import read_batch
from soundini.main import main, parse


@pytest.fixture
def command(tmp_path):
    """A batch of nothing that is there, on a cluster that is none."""
    file = tmp_path / "jobs.yaml"
    file.write_text("video: a.mp4\nsound: self\nmask: {whole_frame: true}\n")
    return lambda address, *more: main(["batch", str(file), "--cluster", address, *more])


def free_port():
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return probe.getsockname()[1]


@pytest.mark.parametrize("scheme", ["ray://", ""])
def test_cluster_that_is_not_there_is_told_at_once(command, capsys, scheme):
    import_ray()
    assert command(f"{scheme}127.0.0.1:{free_port()}") == 2
    error = capsys.readouterr().err
    assert "no Ray cluster answers at" in error
    assert error.count("\n") == 1


def test_ray_neither_uploads_the_folder_nor_starts_unasked(command, monkeypatch):
    monkeypatch.setitem(sys.modules, "ray", None)  # it reads them when it is imported
    monkeypatch.setattr(os, "environ", {"SOUNDINI_HOME": os.environ["SOUNDINI_HOME"]})
    command("auto")
    assert (
        os.environ["RAY_ENABLE_UV_RUN_RUNTIME_ENV"] == os.environ["RAY_ENABLE_AUTO_CONNECT"] == "0"
    )


def test_an_invalid_address_is_refused(command, capsys):
    import_ray()
    assert command("nonsense") == 2
    assert "cannot reach a Ray cluster at nonsense" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("minor", "advice"), [(14, 'pip install ".[cluster]"'), (15, "Python 3.14")]
)
def test_without_ray_one_line_says_how_to_get_it(command, capsys, monkeypatch, minor, advice):
    monkeypatch.setitem(sys.modules, "ray", None)
    monkeypatch.setattr(connection, "sys", SimpleNamespace(version_info=(3, minor, 1)))
    assert command("auto") == 2
    (line,) = capsys.readouterr().err.splitlines()
    assert advice in line


@pytest.mark.parametrize(
    ("option", "value"),
    [
        ("--worker-memory", "much"),
        ("--worker-cpus", "0"),
        ("--workers", "0"),
        ("--worker-gpus", "-1"),
    ],
)
def test_invalid_amounts_are_refused(command, capsys, option, value):
    assert command("nonsense", option, value) == 2
    assert f"{option} {value}" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("preset", "options", "memory"),
    [("fast", [], 3e9), ("pipeline", [], 4e9), ("pipeline", ["--worker-memory", "2GB"], 2e9)],
)
def test_workers_reserve_more_for_the_pipeline(tmp_path, preset, options, memory):
    (tmp_path / "a.mp4").touch()
    (file := tmp_path / "jobs.yaml").write_text(f"{{video: a.mp4, sound: self, preset: {preset}}}")
    assert parse(["batch", str(file), *options])._worker_needs(read_batch(file)).memory == memory
