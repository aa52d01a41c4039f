import errno
import hashlib
import os
import socket
from pathlib import Path

import pytest

from soundini.base.files import (
    PartialFile,
    check_target,
    delete_own,
    file_hash,
    files_in,
    partial_path,
    take_lock,
    write_atomically,
    write_error,
)
from soundini.errors import ConfigError, MediaError, Message


def test_what_a_killed_process_left_under_its_token_is_replaced(tmp_path):
    path = tmp_path / "out.mp4"
    partial_path(path, "abc").write_bytes(b"half")
    with PartialFile(path, "abc") as file:
        assert file.partial.read_bytes() == b""
        file.partial.write_bytes(b"whole")
        assert not path.exists()
        file.commit()
    assert path.read_bytes() == b"whole"
    assert [p.name for p in tmp_path.iterdir()] == ["out.mp4"]


def test_files_of_systems_are_no_contents_of_a_folder(tmp_path):
    (tmp_path / "000000.png").write_bytes(b"picture")
    before = file_hash(tmp_path)
    for name in ("Icon\r", ".DS_Store", "THUMBS.DB", "Desktop.ini", "._000000.png", "@eaDir"):
        (tmp_path / name).touch()
    assert [path.name for path in files_in(tmp_path)] == ["000000.png"]
    assert file_hash(tmp_path) == before


@pytest.mark.parametrize(("name", "stays"), [("._notes", True), ("@eaDir", False)])
def test_a_folder_that_is_named_like_a_systems_file_is_not_deleted(tmp_path, name, stays):
    (letter := tmp_path / "job" / name / "letter.txt").parent.mkdir(parents=True)
    letter.write_text("dear")
    (tmp_path / "job" / "._job.json").touch()
    delete_own(tmp_path / "job", "job.json")
    assert (letter.exists(), (tmp_path / "job").exists()) == (stays, stays)


def test_link_that_lies_in_the_way_is_not_followed(tmp_path):
    path, letter = tmp_path / "out.mp4", tmp_path / "letter.txt"
    letter.write_text("dear")
    partial_path(path, "abc").symlink_to(letter)
    with PartialFile(path, "abc") as file:
        file.partial.write_bytes(b"whole")
        file.commit()
    assert letter.read_text() == "dear"
    assert path.read_bytes() == b"whole"


def test_partial_files_of_two_writers_are_two(tmp_path):
    with PartialFile(tmp_path / "a.mp4") as one, PartialFile(tmp_path / "a.mp4") as other:
        assert one.partial != other.partial
    assert list(tmp_path.iterdir()) == []


@pytest.fixture
def windows(monkeypatch):
    """Windows's rules for names and open files."""
    monkeypatch.setattr("soundini.base.files.ON_WINDOWS", True)


@pytest.mark.usefixtures("windows")
def test_a_file_that_is_open_elsewhere_is_replaced_once_it_is_closed(tmp_path, monkeypatch):
    path = tmp_path / "out.mp4"
    path.write_bytes(b"old")
    refusals = [PermissionError(errno.EACCES, "Access is denied")] * 3

    def replace(self, target, plain=Path.replace):
        if refusals:
            raise refusals.pop()
        return plain(self, target)

    monkeypatch.setattr(Path, "replace", replace)
    write_atomically(path, b"new")
    assert path.read_bytes() == b"new"
    refusals += [PermissionError(errno.EACCES, "Access is denied")] * 1000
    monkeypatch.setattr("soundini.base.files._RENAME_TIMEOUT_SECONDS", 0.1)
    with pytest.raises(MediaError, match="another program has it open; close it there"):
        write_atomically(path, b"newer")
    assert path.read_bytes() == b"new"


@pytest.mark.usefixtures("windows")
@pytest.mark.parametrize("name", ["12:30.mp4", "why?.mp4", "out.mp4 "])
def test_names_that_windows_does_not_allow_are_refused(tmp_path, name):
    with pytest.raises(MediaError, match="Windows allows no"):
        check_target(tmp_path / name)


@pytest.mark.usefixtures("windows")
def test_a_path_that_is_too_long_for_windows_is_refused_in_its_own_words(tmp_path):
    path = tmp_path / "a" / ("x" * 250 + ".mp4")
    assert "the name is too long" in str(write_error(path, FileNotFoundError(errno.ENOENT, "no")))


def test_the_hash_of_a_folder_does_not_depend_on_how_a_system_sorts(tmp_path):
    for name in ("B", "a"):
        (tmp_path / name).write_text(name)
    hashes = "".join(hashlib.sha256(name.encode()).hexdigest() for name in ("B", "a"))
    assert file_hash(tmp_path) == hashlib.sha256(hashes.encode()).hexdigest()


@pytest.mark.filterwarnings("ignore:flock not supported")
def test_without_flock_only_a_process_that_may_still_run_holds_a_lock(tmp_path, monkeypatch):
    def flock(*_):
        raise OSError(errno.ENOSYS, "not implemented")

    monkeypatch.setattr(pytest.importorskip("fcntl"), "flock", flock)
    path, held = tmp_path / "lock", Message("it is held")
    lock = take_lock(path, held)
    marker = path.read_text().replace(str(os.getpid()), "99999999", 1)
    with pytest.raises(ConfigError, match="it is held"):
        take_lock(path, held)
    lock.release()
    path.write_text(marker)
    take_lock(path, held).release()
    path.write_text(marker.replace(socket.gethostname(), "lost-runtime"))
    with pytest.raises(ConfigError, match=r"lost-runtime .* delete"):
        take_lock(path, held)
