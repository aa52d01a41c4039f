"""Whatever clears a folder leaves the files of others in it."""

import os
import stat
import time

import pytest

import media_factory as make
from soundini.base import store
from soundini.errors import ConfigError
from soundini.main import main
from soundini.web.jobs import Keep

from .conftest import ME, overlay_of, wait

EVERYWHERE = ("notes.txt", "holiday.mp4", "1 copy.png", ".draft.part.txt", "chair/000001.png")
LOOK_ALIKES = (
    f"objects/{'a' * 32}/000001.png",
    "objects/clip-art/model.safetensors",
    "jobs/render-2024/job.json",
    "jobs/training/losses.csv",
    "jobs/training/log.jsonl",
    "jobs/house/windows/00001.safetensors",
    "web/incoming/photos/1.jpg",
)


@pytest.mark.long
def test_nothing_of_a_stranger_is_deleted_and_all_of_ours_is(
    home, media, tmp_path, service_in, short_form, monkeypatch
):
    def run(*arguments):
        assert main(list(map(str, arguments))) == 0

    def edit(video, name, *more):
        sound = ("--sound", media / "fire.wav", "--effect", "fire")
        run("edit", video, *sound, "--end", "3", "-o", tmp_path / name, *more)

    def files():
        return {path for path in home.rglob("*") if path.is_file()}

    edit(media / "clip.mp4", "a.mp4", "--object", "0.2,0.2,0.5,0.5", "--job", home / "mine")
    edit(media / "clip.mp4", "b.mp4")
    service = service_in(home / "web")
    form = short_form(service)
    wait(service, ME, service.submit(ME, form))
    overlay_of(service, form)
    list(service.play(ME, short_form(service, effect="fire", settings=())))
    service.close()
    folders = [home, *(path for path in home.rglob("*") if path.is_dir())]
    assert {"objects", "jobs", "incoming", "plays", "overlays", "work"} <= {f.name for f in folders}
    if os.name == "posix":
        private = [store.folder(), *store.folder().iterdir()]
        assert {stat.S_IMODE(path.stat().st_mode) for path in private} == {0o700}
    theirs = {folder / name for folder in folders for name in EVERYWHERE}
    theirs |= {home / name for name in LOOK_ALIKES}
    for path in theirs:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text("mine")

    monkeypatch.setattr(store, "LIMIT", store.size())
    edit(make.write_video(tmp_path / "other.mp4", 4), "c.mp4", "--object", "0.2,0.2,0.5,0.5")
    run("mask", "clear")
    run("jobs", "clean", "--yes")
    run("jobs", "clean", "--yes", "--in", home)
    service = service_in(home / "web")
    service.queue.tidy(Keep(files=1, jobs=1), time.time() + 10**6)
    service.close()
    assert files() - {home / "web" / "lock"} == theirs
    assert {path.read_text() for path in theirs} == {"mine"}


def test_a_file_that_is_called_like_our_lock_is_not_emptied(tmp_path, service_in):
    (tmp_path / "lock").write_text("mine")
    with pytest.raises(ConfigError, match="soundini did not write it"):
        service_in(tmp_path)
    assert (tmp_path / "lock").read_text() == "mine"
