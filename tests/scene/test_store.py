"""What was read of a clip is kept on disk, and changes nothing but the time."""

import os
import shutil
from collections import Counter
from dataclasses import asdict
from types import SimpleNamespace

import numpy as np
import pytest

import media_factory as make
from soundini import edit_file
from soundini.base import store
from soundini.errors import MediaError
from soundini.media.video import Video
from soundini.media.video_info import read_info
from soundini.scene.camera import CameraPath
from soundini.scene.footage import footage_reader
from soundini.scene.parser import FOLDER, SceneParser, weights_file

FRAMES = 3
ALL = {"frames": 1, "add": FRAMES, "parse_resized": 1}
"""The work of :func:`read` if nothing is stored."""
VALUES = {"values": np.zeros(1000, np.uint8)}


@pytest.fixture
def video(tmp_path):
    return make.write_video(tmp_path / "in.mp4", FRAMES)


@pytest.fixture
def work_of(monkeypatch):
    """Runs a function, and counts how often it decodes a video, compares a frame and parses one."""
    calls = []
    for owner, name in ((Video, "frames"), (CameraPath, "add"), (SceneParser, "parse_resized")):
        real = getattr(owner, name)
        monkeypatch.setattr(owner, name, lambda *a, f=real: calls.append(f.__name__) or f(*a))

    def counted(function, *arguments, **options):
        calls.clear()
        function(*arguments, **options)
        return Counter(calls)

    return counted


def read(video, first=0, side=None, models="embedded"):
    footage = footage_reader(read_info(video), first, None, str(models)).read(side)
    footage.mattes.parts(make.texture(64, 96))
    return footage


def clip_of(path, content=None):
    if content:
        path.write_bytes(content)
    return store.StoredClip(path, "parser")


@pytest.mark.long
def test_a_second_edit_only_decodes_and_gives_the_same_bytes(video, tmp_path, work_of):
    first, second = tmp_path / "first.mp4", tmp_path / "second.mp4"
    assert work_of(edit_file, video, output=first, effect="sea")["parse_resized"]
    moved = video.rename(tmp_path / "moved.mp4")
    assert work_of(edit_file, moved, output=second, effect="sea") == {"frames": 1}
    assert first.read_bytes() == second.read_bytes()


@pytest.mark.long
def test_stored_footage_is_exact(tmp_path):
    grey = np.stack(make.moving_frames(8, seed=1))[..., [0, 0, 0]].copy()
    grey[:, :10] = grey[:, -10:] = 0
    frames = [*make.moving_frames(9), *grey, make.moving_frames(1, seed=2)[0]]
    video = make.write_video(tmp_path / "cuts.mp4", frames, pts=[0, 1, *range(4, 20)])
    fresh = read(video, 1)
    assert [(len(s), s.tones is None) for s in fresh.camera.shots] == [(8, 1), (8, 0), (1, 1)]
    stored = footage_reader(read_info(video), 1, None, "embedded").recall(None)
    assert (stored.frames, stored.times, len(stored.camera)) == (fresh.frames, fresh.times, 17)
    with np.printoptions(threshold=10**6, floatmode="unique"):  # shows every digit and every type
        one, other = ([repr(asdict(s)) for s in each.camera.shots] for each in (fresh, stored))
    assert one == other


@pytest.mark.long
def test_another_part_size_parser_or_release_is_read_again(video, tmp_path, work_of, monkeypatch):
    pack = shutil.copytree(weights_file().parent, tmp_path / "pack" / FOLDER).parent
    assert work_of(read, video) == ALL
    assert not work_of(read, video, side=640, models=pack)
    assert work_of(read, video, side=48)["add"] == FRAMES
    assert work_of(read, video, first=1)["add"] == FRAMES - 1
    weights = bytearray(weights_file().read_bytes())
    weights[-4] ^= 1
    weights_file(str(pack)).write_bytes(weights)
    assert work_of(read, video, models=pack) == ALL
    monkeypatch.setattr(store, "__version__", "99")
    assert work_of(read, video) == ALL
    monkeypatch.setenv("SOUNDINI_MAX_SOUND_SECONDS", "0.01")
    with pytest.raises(MediaError, match="more than the limit"):
        read(video)


@pytest.mark.parametrize("hashed", [2, 100])
def test_a_changed_file_of_the_same_size_and_date_is_another(tmp_path, monkeypatch, hashed):
    monkeypatch.setattr(store, "_HASHED_BYTES", hashed)
    path = tmp_path / "clip"
    begun = clip_of(path, b"take 1")
    begun.save("early", VALUES)
    assert clip_of(path).load("early")
    before = path.stat()
    while path.stat().st_ctime_ns == before.st_ctime_ns:
        path.write_bytes(b"take 2")
        os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))
    assert clip_of(path).load("early") is None
    begun.save("late", VALUES)
    assert begun.load("late") is clip_of(path).load("late") is None


def test_a_reading_that_is_stopped_is_not_kept(video):
    frames = footage_reader(read_info(video), 0, None, "embedded").frames(None)
    next(frames)
    frames.close()
    assert store.size() == 0


def test_what_is_damaged_is_made_again(video, work_of):
    read(video)
    files = list(store.folder().glob("*/*"))
    whole = [file.read_bytes() for file in files]
    flipped = [data[:-1] + bytes([data[-1] ^ 1]) for data in whole]
    for damaged in ([b"", b"junk"], [data[:-9] for data in whole], flipped, whole[::-1]):
        for file, data in zip(files, damaged, strict=True):
            file.write_bytes(data)
        assert work_of(read, video) == ALL
        assert not work_of(read, video)
    store.clear()
    assert work_of(read, video) == ALL


def test_a_store_that_cannot_be_written_is_done_without(video, work_of, monkeypatch):
    store.folder().write_text("in the way")
    assert work_of(read, video) == ALL
    store.folder().unlink()
    monkeypatch.setattr("shutil.disk_usage", lambda _: SimpleNamespace(free=10**7))
    assert work_of(read, video) == ALL
    assert store.size() == 0


def test_a_pipe_in_the_place_of_the_video_is_not_waited_for(tmp_path):
    os.mkfifo(tmp_path / "pipe")
    clip_of(tmp_path / "pipe").save("key", VALUES)
    assert store.size() == 0


def test_clips_stay_within_the_limit_and_go_before_objects(tmp_path, monkeypatch):
    monkeypatch.setattr(store, "LIMIT", 12_000)
    followed = store.use("0" * 32)
    followed.mkdir(parents=True)
    (followed / "forwards.npz").write_bytes(bytes(6000))
    clips = []
    for name in "abc":
        for entry in store.folder().iterdir():
            os.utime(entry, (1, 1))
        clip_of(tmp_path / "a")
        clips.append(clip_of(tmp_path / name, name.encode()))
        for key in range(9):
            clips[-1].save(key, VALUES)
            assert store.size() <= store.LIMIT
    assert [sum(bool(clip.load(key)) for key in range(9)) for clip in clips] == [2, 0, 2]
    assert followed.exists()


def test_a_full_clip_gives_up_what_was_used_least_recently(tmp_path, monkeypatch):
    monkeypatch.setattr(store, "LIMIT", 16_000)
    clip = clip_of(tmp_path / "a", b"a")
    for key in range(8):
        for file in store.folder().glob("*/*"):
            os.utime(file, (1, file.stat().st_mtime - 60))
        clip.load(0)
        clip.save(key, VALUES)
    clip.save("too large", {"values": np.zeros(5000, np.uint8)})
    assert [key for key in (*range(8), "too large") if clip.load(key)] == [0, 6, 7]


def test_all_that_is_made_of_a_clip_has_one_share(tmp_path, monkeypatch):
    monkeypatch.setattr(store, "LIMIT", 16_000)
    other = clip_of(tmp_path / "other", b"other")
    other.save(0, VALUES)
    taken = store.size()
    (tmp_path / "a").write_bytes(b"a")
    for made in ("mattes", "crops", "samples"):
        for key in range(3):
            store.StoredClip(tmp_path / "a", made).save(key, VALUES)
    assert 0 < store.size() - taken <= store.CLIP_SHARE * store.LIMIT
    assert other.load(0)
