import fsspec
import pytest
from fsspec.asyn import AsyncFileSystem
from fsspec.implementations.memory import MemoryFileSystem

from soundini.editing.batch.file import read_batch
from soundini.editing.batch.place import RemotePlace
from soundini.errors import ConfigError, MediaError


@pytest.fixture
def files():
    """A tree in memory, with a clip that soundini wrote among others."""
    memory = fsspec.filesystem("memory")
    memory.store.clear()
    memory.pseudo_dirs[:] = [""]
    names = (
        "clips/a.mp4",
        "clips/b.mp4",
        "clips/made.mp4",
        "clips/made.recipe.json",
        "masks/m/0.png",
    )
    for name in (*names, "clips/[x].mp4"):
        memory.pipe_file(f"/tree/{name}", name.encode())
    memory.pipe_file("/elsewhere/c.mp4", b"not of the tree")
    yield memory
    memory.store.clear()


@pytest.fixture
def place(files):
    return RemotePlace("memory://tree")


def names(place, paths):
    return [path.relative_to(place.root).as_posix() for path in paths]


def test_patterns_match_what_is_there_and_fetch_nothing(place):
    found = place.inputs("clips/*.mp4")
    assert names(place, found) == ["clips/[x].mp4", "clips/a.mp4", "clips/b.mp4"]
    assert not any(path.exists() for path in found)
    assert names(place, place.inputs("**/0.png")) == ["masks/m/0.png"]
    with pytest.raises(
        ConfigError, match=r"nothing matches no/\*.mp4; paths begin at memory://tree"
    ):
        place.inputs("no/*.mp4")


@pytest.mark.parametrize(
    "text", ["../elsewhere/c.mp4", "/etc/passwd", "../elsewhere/*.mp4", "clips/../../x"]
)
def test_nothing_leads_out_of_the_tree(place, text):
    with pytest.raises(ConfigError, match="leads out"):
        place.inputs(text)


def test_names_there_that_lead_out_of_the_mirror_are_passed_over(place, monkeypatch):
    evil = ["/tree/../../etc/x.mp4", "/tree/.marks/x.mp4", "/other/x.mp4", "/tree/clips/a.mp4"]
    monkeypatch.setattr(place._files, "glob", lambda _: evil)
    assert names(place, place.inputs("clips/*.mp4")) == ["clips/a.mp4"]


def test_files_are_fetched_when_they_changed_only(place, files, monkeypatch):
    path = place.root / "clips" / "a.mp4"
    place.fetch(path)
    assert path.read_bytes() == b"clips/a.mp4"
    with monkeypatch.context() as patch:
        patch.setattr(place._files, "get_file", None)
        RemotePlace("memory://tree").fetch(path)
    files.pipe_file("/tree/clips/a.mp4", b"another")
    place.fetch(path)
    assert path.read_bytes() == b"another"


def test_a_recipe_file_is_fetched_before_it_is_read(place, files, tmp_path):
    files.pipe_file("/tree/mine.json", b'{"seed": 11}')
    (tmp_path / "jobs.yaml").write_text("{video: clips/a.mp4, effect: rain, recipe: mine.json}")
    (row,) = read_batch(tmp_path / "jobs.yaml", place).rows
    assert (row.problem, row.edit.recipe.seed) == (None, 11)


def test_folders_are_as_they_are_there(place, files):
    folder = place.root / "masks" / "m"
    place.fetch(folder)
    files.mv("/tree/masks/m/0.png", "/tree/masks/m/1.png")
    place.fetch(folder)
    assert [path.name for path in folder.iterdir()] == ["1.png"]


def test_what_is_not_there_is_an_error_unless_it_may_miss(place, files):
    path = place.root / "clips" / "b.mp4"
    place.fetch(path)
    files.rm_file("/tree/clips/b.mp4")
    with pytest.raises(MediaError, match=r"memory://tree/clips/b.mp4: there is no such file"):
        place.fetch(path)
    place.fetch(path, missing_ok=True)
    assert not path.exists(), "what is gone there is gone here"


def test_files_are_sent_whole_or_not_at_all(place, files, monkeypatch):
    path = place.root / "out" / "new.mp4"
    path.parent.mkdir()
    path.write_bytes(b"made")
    place.upload(path)
    assert files.cat_file("/tree/out/new.mp4") == b"made"
    path.write_bytes(b"made anew")

    def cut_off(here, there, **_):
        files.pipe_file(there, b"made a")
        raise OSError("the line is dead")

    with monkeypatch.context() as patch:
        patch.setattr(type(place._files), "put_file", staticmethod(cut_off))
        with pytest.raises(
            ConfigError, match=r"cannot reach out/new.mp4 at memory://tree: the line is dead"
        ):
            place.upload(path)
    assert files.cat_file("/tree/out/new.mp4") == b"made"
    assert files.ls("/tree/out", detail=False) == ["/tree/out/new.mp4"]


@pytest.mark.parametrize("name", ["[x].mp4", "take [2] *?.mp4"])
@pytest.mark.parametrize("there", ["memory://tree", "file"])
def test_names_that_look_like_patterns_are_names(files, tmp_path, name, there):
    place = RemotePlace((tmp_path / "[tree]").as_uri() if there == "file" else there)
    path = place.root / "[out]" / name
    path.parent.mkdir()
    path.write_bytes(b"made")
    place.upload(path)
    path.unlink()
    assert place.inputs(f"[out]/{name}") == [path]
    place.fetch(path)
    assert path.read_bytes() == b"made"


@pytest.mark.parametrize("url", ["nothing://at/all", "gs-nothing://bucket"])
def test_addresses_that_nothing_reaches_are_refused(url):
    with pytest.raises(ConfigError, match="cannot reach"):
        RemotePlace(url)


@pytest.fixture
def made(place):
    """An output, with a name that looks like a pattern."""
    path = place.root / "out" / "x [1].mp4"
    path.parent.mkdir(exist_ok=True)
    path.write_bytes(b"made")
    return path


class Bucket(AsyncFileSystem):
    """A bucket whose key may write objects and create nothing else, and whose ``mv`` reads names as patterns."""

    mirror_sync_methods = False

    def __init__(self, files):
        super().__init__()
        for name in ("put_file", "cp_file", "rm_file", "exists", "info"):
            setattr(self, name, getattr(files, name))

    def makedirs(self, path, exist_ok=False):
        raise PermissionError("Access Denied")

    def mv(self, old, new, **_):
        raise FileNotFoundError(old)


class Share(MemoryFileSystem):
    """A file server that does not rename over a file."""

    def mv(self, old, new, **_):
        if self.exists(new):
            raise FileExistsError(new)
        self.cp_file(old, new)
        self.rm_file(old)


@pytest.mark.parametrize("kind", ["bucket", "share"])
def test_outputs_arrive_and_replace_earlier_ones(place, made, files, kind):
    place._files = Bucket(files) if kind == "bucket" else Share()
    place.upload(made)
    made.write_bytes(b"made again")
    place.upload(made)
    assert files.cat_file("/tree/out/x [1].mp4") == b"made again"
    assert files.ls("/tree/out", detail=False) == ["/tree/out/x [1].mp4"]


def test_a_folder_that_changed_since_it_was_listed_is_fetched_as_it_is(place, files, monkeypatch):
    """Some storages answer from an old listing until it is dropped."""
    folder = place.root / "masks" / "m"
    listed = {}

    def info(path, plain=files.info, **_):
        return listed.setdefault(path, plain(path))

    monkeypatch.setattr(place._files, "info", info)
    monkeypatch.setattr(place._files, "invalidate_cache", lambda *_: listed.clear())
    place.fetch(folder)
    files.pipe_file("/tree/masks/m/0.png", b"another mask")
    place.fetch(folder)
    assert (folder / "0.png").read_bytes() == b"another mask"
