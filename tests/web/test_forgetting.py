"""What is stored of an upload goes with it."""

import pytest

import media_factory as make
from soundini.base import store
from soundini.web.form import EditForm

from .conftest import ME

pytestmark = pytest.mark.long


def test_deleting_an_upload_deletes_the_mattes_of_its_objects(service, tmp_path, monkeypatch):
    monkeypatch.setattr(store, "folder", lambda: tmp_path / "store")
    clip = make.write_video(tmp_path / "clip.mp4", 3)
    photo = make.write_image(tmp_path / "photo.png", make.field())
    uploads = []
    for path in (clip, photo):
        before = set(store.folder().glob("*"))
        video = service.uploads.keep(ME, "video", path.read_bytes(), path.name)
        list(service.follow(ME, EditForm(video=video, object="0.2,0.2,0.5,0.5@0")))
        uploads.append((video, before))
    for video, before in reversed(uploads):
        assert any(any(entry.glob("*.png")) for entry in set(store.folder().glob("*")) - before)
        service.uploads.delete(ME, video)
        assert set(store.folder().glob("*")) == before
