"""A job goes on after the folder of its files was renamed or moved."""

import shutil

import pytest

from soundini.editing.files import prepare_edit
from soundini.editing.jobs.job import Job
from soundini.main import main

from .conftest import request_in

pytestmark = pytest.mark.long


@pytest.fixture
def project(tmp_path, media):
    """A folder with inputs, in which the job next to it writes its output."""
    folder = shutil.copytree(media, tmp_path / "work" / "project")
    edit = prepare_edit(request_in(folder, "out.mp4"))
    Job.create(edit, tmp_path / "job").close()
    edit.close()
    return folder


@pytest.fixture
def resume(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return lambda *more: main(["resume", "job", *map(str, more)])


def test_a_renamed_folder_is_found_by_its_content(project, resume, plain, capsys):
    other = project.with_name("another")
    other.mkdir()
    (other / "in.mp4").write_bytes(b"another film of the same name")
    renamed = project.rename(project.with_name("project-final"))
    assert resume() == 0
    assert f"the moved inputs are in {renamed}" in capsys.readouterr().out
    assert (renamed / "out.mp4").read_bytes() == plain


def test_a_folder_elsewhere_can_be_named(project, resume, plain, tmp_path, capsys):
    (tmp_path / "disk" / "films").mkdir(parents=True)
    moved = project.rename(tmp_path / "disk" / "films" / "old")
    (moved / "in.mp4").rename(moved / "take-1.mp4")
    assert resume() == 2
    assert "if it was moved, name its folder with --inputs" in capsys.readouterr().err
    assert resume("--inputs", "nowhere") == 2
    assert resume("--inputs", moved) == 0
    assert (moved / "out.mp4").read_bytes() == plain


def test_a_file_at_the_new_place_of_the_output_is_kept(project, resume, capsys):
    renamed = project.rename(project.with_name("project-final"))
    (renamed / "out.mp4").write_bytes(b"a holiday")
    assert resume() == 2
    assert (renamed / "out.mp4").read_bytes() == b"a holiday"
