"""Everything in a file beyond its first picture and sound is kept, or a warning names it."""

import wave
from dataclasses import replace
from fractions import Fraction

import av
import numpy as np
import pytest
from PIL import Image

import media_factory as make
import strange_media as strange
from soundini.errors import MediaError
from soundini.media.color import ColorTags
from soundini.media.layer import layer, layer_notes, writing_layer
from soundini.media.notes import input_notes
from soundini.media.sound import Sound, load_sound
from soundini.media.video import Video
from soundini.media.video_info import FrameFormat
from soundini.media.writer import VideoWriter
from soundini.scene.masks.files import Masks

TICKS = [0, 1, 2, 3, 8, 9, 10, 20, 21, 22, 23, 24]
"""Frames of a screen recording, in 25ths of a second."""


@pytest.fixture
def recording(tmp_path):
    """A game's sound and a microphone, with two chapters."""
    game, microphone = make.tone(2.0, 300), make.tone(2.0, 3000)
    path = strange.with_tracks(tmp_path / "both.mkv", [game, microphone], default=0)
    chapters = [
        {"id": 1, "start": 0, "end": 1500, "metadata": {"title": "Start"}},
        {"id": 2, "start": 1500, "end": 2000, "metadata": {"title": "Goal"}},
    ]
    return strange.with_chapters(tmp_path / "a.mkv", path, chapters)


def copied(source, target, start=Fraction(0), **settings):
    with (
        Video(source) as reader,
        VideoWriter(target, reader.info, audio_source=source, start=start, **settings) as writer,
    ):
        for frame in reader.frames():
            if frame.time >= start:
                writer.write(frame.rgb, frame.time - start, frame.duration)
    return writer.warnings


def hertz(sound):
    """The loudest frequency."""
    spectrum = np.abs(np.fft.rfft(sound.samples[0, : sound.sample_rate]))
    return float(spectrum.argmax())


@pytest.mark.long
def test_every_sound_track_is_kept(tmp_path, recording):
    assert copied(recording, tmp_path / "b.mp4", audio="source") == ()
    heard = [hertz(load_sound(tmp_path / "b.mp4", track=track)) for track in (1, 2)]
    assert heard == pytest.approx([300, 3000], abs=2)


@pytest.mark.long
def test_a_mix_keeps_the_other_track(tmp_path, recording):
    guide = Sound(make.tone(2.0, 1000, level=0.9), make.RATE)
    (warning,) = copied(recording, tmp_path / "b.mp4", audio="mix", sound=guide, track=2)
    assert "its sound track 1 is kept as a track of its own" in warning
    heard = [hertz(load_sound(tmp_path / "b.mp4", track=track)) for track in (1, 2)]
    assert heard == pytest.approx([1000, 300], abs=2)


def test_tracks_of_an_mp4_keep_their_names_and_are_reported_if_they_play_together(
    tmp_path, recording
):
    with av.open(str(recording)) as given, av.open(str(tmp_path / "a.mp4"), "w") as out:
        streams = [out.add_stream_from_template(stream) for stream in given.streams]
        for track, name in zip(streams[1:], ("Game", "Microphone"), strict=True):
            track.disposition = av.stream.Disposition.default
            track.metadata.update(title=name, handler_name=name.lower())
        for packet in given.demux():
            if packet.size:
                packet.stream = streams[packet.stream.index]
                out.mux(packet)
    (warning,) = copied(tmp_path / "a.mp4", tmp_path / "b.mp4", audio="source")
    assert "its sound track 2 is kept as a track of its own" in warning
    with av.open(str(tmp_path / "b.mp4")) as made:
        names = [(t.metadata["name"], t.metadata["handler_name"]) for t in made.streams.audio]
    assert names == [("Game", "game"), ("Microphone", "microphone")]


def test_a_chapter_without_a_title_gets_its_number(tmp_path):
    chapters = [
        {"id": number, "start": 300 * number, "end": 300 * number + 300, "metadata": about}
        for number, about in enumerate([{"title": "Start"}, {}, {"title": "Goal"}])
    ]
    video = make.write_video(tmp_path / "plain.mkv")
    copied(strange.with_chapters(tmp_path / "a.mkv", video, chapters), tmp_path / "b.mp4")
    with av.open(str(tmp_path / "b.mp4")) as made:
        assert [c["metadata"]["title"] for c in made.chapters()] == ["Start", "Chapter 2", "Goal"]


def test_a_track_that_cannot_be_read_is_named(tmp_path, recording):
    content = recording.read_bytes()
    at = content.rindex(b"A_AAC")
    recording.write_bytes(content[:at] + b"A_XYZ" + content[at + 5 :])
    (warning,) = copied(recording, tmp_path / "b.mp4", audio="source")
    assert "its sound track 2 cannot be read and is not in the output" in str(warning)


@pytest.mark.parametrize(
    ("start", "expected"),
    [
        (Fraction(0), [("Start", 0, 1.5), ("Goal", 1.5, 2)]),
        (Fraction(1), [("Start", 0, 0.5), ("Goal", 0.5, 1)]),
        (Fraction(3, 2), [("Goal", 0, 0.5)]),
    ],
)
def test_chapters_move_with_the_part(tmp_path, recording, start, expected):
    copied(recording, tmp_path / "b.mp4", start)
    with av.open(str(tmp_path / "b.mp4")) as made:
        found = [
            (c["metadata"]["title"], *(float(c[end] * c["time_base"]) for end in ("start", "end")))
            for c in made.chapters()
        ]
    assert found == [(title, pytest.approx(a), pytest.approx(b)) for title, a, b in expected]


def test_a_second_lens_is_reported(tmp_path):
    with av.open(str(tmp_path / "a.mp4"), "w") as out:
        streams = [out.add_stream("libx264", rate=24) for _ in range(2)]
        for stream in streams:
            stream.codec_context.width = 96
            stream.codec_context.height = 64
            stream.codec_context.pix_fmt = "yuv420p"
        for stream in streams:
            for picture in make.moving_frames(3):
                out.mux(stream.encode(av.VideoFrame.from_ndarray(picture)))
            out.mux(stream.encode(None))
    path = (tmp_path / "a.mp4").rename(tmp_path / "GS010001.360")
    assert "holds 2 films side by side, and only one is edited" in input_notes(path)[0]


def test_transparency_is_reported(tmp_path):
    path = tmp_path / "title.mov"
    picture = np.full((64, 96, 4), 200, np.uint8)
    picture[:, :48, 3] = 0
    with av.open(str(path), "w") as out:
        stream = out.add_stream("png", rate=24)
        stream.codec_context.width = 96
        stream.codec_context.height = 64
        stream.codec_context.pix_fmt = "rgba"
        for _ in range(3):
            out.mux(stream.encode(av.VideoFrame.from_ndarray(picture, "rgba")))
    assert "its transparency is not in the output" in input_notes(path)[0]


def test_a_cover_is_reported(tmp_path):
    path = tmp_path / "a.mp4"
    with av.open(str(path), "w") as out:
        film, cover = out.add_stream("libx264", rate=24), out.add_stream("png", rate=24)
        cover.disposition = av.stream.Disposition.attached_pic
        for stream, pixels in ((film, "yuv420p"), (cover, "rgb24")):
            stream.codec_context.width = 96
            stream.codec_context.height = 64
            stream.codec_context.pix_fmt = pixels
        for picture in make.moving_frames(3):
            out.mux(film.encode(av.VideoFrame.from_ndarray(picture)))
        out.mux(film.encode(None))
        out.mux(cover.encode(av.VideoFrame.from_ndarray(make.texture(64, 96))))
    assert "its cover picture is not in the output" in input_notes(path)[0]


def test_the_language_of_a_copied_track_is_kept(tmp_path):
    sounds = [make.tone(1.0), make.tone(1.0)]
    path = strange.with_tracks(tmp_path / "a.mkv", sounds, 0, languages=("eng", "deu"))
    copied(path, tmp_path / "b.mp4", audio="source")
    with av.open(str(tmp_path / "b.mp4")) as made:
        assert [track.metadata["language"] for track in made.streams.audio] == ["eng", "deu"]


def test_surround_sound_that_becomes_stereo_is_reported(tmp_path):
    with wave.open(str(tmp_path / "a.wav"), "wb") as file:
        file.setnchannels(6)
        file.setsampwidth(2)
        file.setframerate(make.RATE)
        file.writeframes(np.full((make.RATE, 6), 1000, np.int16).tobytes())
    video = make.write_video(tmp_path / "a.mp4", 3)
    guide = {"audio": "mix", "sound": Sound(make.tone(1.0), make.RATE)}
    with (
        Video(video) as reader,
        VideoWriter(
            tmp_path / "b.mp4", reader.info, audio_source=tmp_path / "a.wav", **guide
        ) as out,
    ):
        for frame in reader.frames():
            out.write(frame.rgb, frame.time)
    assert "its sound has 6 channels, and two in the output" in str(out.warnings)


# ---- pictures without times


@pytest.fixture
def screen(tmp_path):
    return make.write_video(tmp_path / "a.mp4", 12, pts=TICKS, time_base=Fraction(1, 25), fps=12)


def test_pictures_of_uneven_frames_keep_step(tmp_path, screen):
    with Video(screen) as reader:
        frames = list(reader.frames())
        assert reader.even_rate == 25
        with writing_layer(tmp_path / "l", reader.info) as write:
            for number, frame in enumerate(frames):
                write(
                    layer(frame.rgb, np.full_like(frame.rgb, 20 * number)),
                    frame.time,
                    frame.duration,
                )
        (note,) = layer_notes(tmp_path / "l", reader.info)
        assert layer_notes(tmp_path / "l.mov", reader.info) == ()
    assert "import the folder at 25 frames a second" in str(note)
    files = sorted((tmp_path / "l").iterdir())
    assert len(files) == 24 + round(25 * frames[-1].duration)
    changes = [i for i in range(1, 25) if files[i].read_bytes() != files[i - 1].read_bytes()]
    assert [0, *changes] == TICKS


def test_masks_from_a_program_with_an_even_rate_keep_step(tmp_path, screen):
    folder = tmp_path / "masks"
    folder.mkdir()
    for number in range(25):
        mask = np.zeros((64, 96), np.uint8)
        mask[:, : 3 * number + 3] = 255
        make.write_image(folder / f"{number:04}.png", mask)
    with Video(screen) as reader:
        masks = Masks(folder, (64, 96), reader)
        assert [int(masks.at(frame)[0].sum()) for frame in range(12)] == [3 * t + 3 for t in TICKS]


@pytest.mark.parametrize(("steps", "rate", "count"), [([40] * 5, 25, 45), ([70] * 5, 100 / 7, 28)])
def test_a_last_picture_that_stays_is_repeated(tmp_path, steps, rate, count):
    first, *others = map(Image.fromarray, make.moving_frames(6))
    first.save(tmp_path / "a.gif", save_all=True, append_images=others, duration=[*steps, 1600])
    with Video(tmp_path / "a.gif") as reader:
        with writing_layer(tmp_path / "l", reader.info) as write:
            for frame in reader.frames():
                write(layer(frame.rgb, 255 - frame.rgb), frame.time, frame.duration)
        (note,) = layer_notes(tmp_path / "l", reader.info)
        files = sorted((tmp_path / "l").iterdir())
        assert Masks(tmp_path / "l", (64, 96), reader).files == dict(enumerate(files[:6]))
    assert f"import the folder at {rate:.6g} frames a second" in note
    assert len(files) == count


def test_even_frames_have_one_picture_each(tmp_path):
    jitter = [0, 34, 66, 101, 133, 167, 199, 234]
    path = make.write_video(tmp_path / "a.mkv", 8, pts=jitter, time_base=Fraction(1, 1000), fps=30)
    with Video(path) as reader:
        assert reader.even_rate is None
        assert layer_notes(tmp_path / "l", reader.info) == ()


def test_pictures_of_wide_pixels_are_reported(tmp_path):
    like = FrameFormat(96, 64, Fraction(24), Fraction(1, 24), sample_aspect_ratio=Fraction(64, 45))
    (note,) = layer_notes(tmp_path / "l", like)
    assert "set the pixel aspect 1.42222 for the folder too" in str(note)
    assert layer_notes(tmp_path / "l.mov", like) == ()


@pytest.mark.parametrize("name", ["l", "l.mov"])
def test_a_layer_of_an_hdr_video_is_reported(tmp_path, name):
    hlg = {"pixel_format": "yuv420p10le", "color": (1, 9, 9, 18), "matrix": 9}
    with Video(make.write_video(tmp_path / "a.mp4", 2, **hlg)) as reader:
        (note,) = layer_notes(tmp_path / name, reader.info)
    assert "fits the video in ordinary colours (BT.709), not its HDR" in note


# ---- tags and rates


@pytest.mark.parametrize("name", ["l.mov", "l.webm"])
@pytest.mark.parametrize("color", [ColorTags(), ColorTags(2, 0, 2, 13), ColorTags(1, 6, 6, 6)])
def test_a_layer_always_names_its_colours(tmp_path, name, color):
    like = FrameFormat(96, 64, Fraction(24), Fraction(1, 600), color)
    with writing_layer(tmp_path / name, like) as write:
        before, after = make.moving_frames(2)
        write(layer(before, after), Fraction(0), Fraction(1, 24))
    with av.open(str(tmp_path / name)) as made:
        context = made.streams.video[0].codec_context
        assert (context.colorspace, context.color_primaries, context.color_trc) == (1, 1, 1)
        frame = next(made.decode(video=0))
        assert (frame.colorspace, frame.color_primaries, frame.color_trc) == (1, 1, 1)
    assert name != "l.mov" or b"colrnclc" in (tmp_path / name).read_bytes()


def test_a_video_made_of_rgb_names_its_colours():
    assert ColorTags(2, 0, 2, 2).for_yuv() == ColorTags(1, 1, 1, 1)
    assert ColorTags(2, 0, 1, 13).for_yuv() == ColorTags(1, 1, 1, 13)


def test_raw_dv_has_the_rate_of_its_frames(tmp_path):
    path = tmp_path / "tape.dv"
    with av.open(str(path), "w") as out:
        stream = out.add_stream("dvvideo", rate=Fraction(30000, 1001))
        stream.codec_context.width = 720
        stream.codec_context.height = 480
        stream.codec_context.pix_fmt = "yuv411p"
        for picture in make.moving_frames(3, (480, 720)):
            frame = av.VideoFrame.from_ndarray(picture).reformat(format="yuv411p")
            out.mux(stream.encode(frame))
        out.mux(stream.encode(None))
    with Video(path) as reader:
        assert reader.info.frame_rate == Fraction(30000, 1001)
        copied(path, tmp_path / "b.mp4")
    assert Video(tmp_path / "b.mp4").info.frame_rate == Fraction(30000, 1001)


def test_a_timecode_that_mp4_cannot_hold_is_dropped(tmp_path):
    like = FrameFormat(
        96, 64, Fraction(240), Fraction(1, 960), about=(("timecode", "01:00:00:00"),)
    )
    for name, rate in (("240.mp4", 240), ("960.mp4", 960)):
        with VideoWriter(tmp_path / name, replace(like, frame_rate=Fraction(rate))) as writer:
            writer.write(make.texture(64, 96), Fraction(0))
        with av.open(str(tmp_path / name)) as made:
            assert ("timecode" in made.streams.video[0].metadata) == (rate == 240)


# ---- files of other kinds


def test_midi_files_are_refused(tmp_path):
    (tmp_path / "a.mid").write_bytes(b"MThd\0\0\0\x06\0\0\0\x01\0\x60MTrk\0\0\0\x04\0\xff\x2f\0")
    with pytest.raises(MediaError, match=r"MIDI, which holds notes.*; export the sound as WAV"):
        load_sound(tmp_path / "a.mid")
