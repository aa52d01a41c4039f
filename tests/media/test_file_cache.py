"""A file is examined once, and again when it has changed."""

import os
from collections import Counter
from fractions import Fraction

import av
import pytest

import media_factory as make
from soundini.errors import MediaError
from soundini.media.file_cache import once_per_file
from soundini.media.notes import input_notes
from soundini.media.sound import load_sound
from soundini.media.video import Video
from soundini.media.writer import VideoWriter


def test_a_function_runs_once_for_each_version_of_a_file(tmp_path):
    asked = []

    @once_per_file(2)
    def size_of(path, factor=1):
        asked.append(path.name)
        return factor * path.stat().st_size

    for name in "aab":
        (tmp_path / name).write_bytes(b"123")
        os.utime(tmp_path / name, ns=(0, 0))
        assert size_of(tmp_path / name) == 3
    assert asked == ["a", "b"]
    assert size_of(tmp_path / "b", 2) == 6
    (tmp_path / "b").write_bytes(b"4567")
    assert size_of(tmp_path / "b") == 4
    assert asked == ["a", "b", "b", "b"]
    size_of(tmp_path / "a")  # only two results are kept
    assert asked[4:] == ["a"]


def test_errors_are_not_kept(tmp_path):
    with pytest.raises(MediaError, match="no such file"):
        Video(tmp_path / "a.mp4")
    make.write_video(tmp_path / "a.mp4", 2)
    assert Video(tmp_path / "a.mp4").info.width == 96


def test_an_edit_opens_its_files_seven_times(tmp_path, monkeypatch):
    video = make.write_video(tmp_path / "a.mp4", 12, audio=make.tone(0.5))
    sound = make.write_sound(tmp_path / "a.wav", make.tone(1.0))
    opened, real = Counter(), av.open

    def counting(file, mode="r", **settings):
        opened[mode] += 1
        return real(file, mode, **settings)

    monkeypatch.setattr(av, "open", counting)
    with Video(video) as reader:
        assert len(list(reader.times())) == 12
        guide = load_sound(sound, start=0.0, end=0.5)
        assert [input_notes(path) for path in (video, sound)] == [(), ()]
        assert len(list(reader.frames())) == 12  # to make masks
    settings = {"audio": "guide", "sound": guide, "audio_source": video, "end": Fraction(1, 2)}
    with Video(video) as reader, VideoWriter(tmp_path / "b.mp4", reader.info, **settings) as writer:
        for frame in reader.frames():
            writer.write(frame.rgb, frame.time, frame.duration)
    assert opened == {"r": 7, "w": 1}
