"""What a source states beside its pixels reaches the output, in a form that players accept."""

import struct
from fractions import Fraction

import av
import numpy as np
import pytest
from PIL import ExifTags, Image

import media_factory as make
import strange_media as strange
from soundini.media.layer import writing_layer
from soundini.media.notes import input_notes
from soundini.media.photograph import open_footage
from soundini.media.sound import Sound, load_sound
from soundini.media.video import Video
from soundini.media.writer import VideoWriter


def copied(source, target, first=0, stop=None, **settings):
    with open_footage(source) as reader:
        frames = list(reader.frames(first, stop))
        start, end = frames[0].time, frames[-1].time + frames[-1].duration
        settings["audio_source"] = None if reader.info.is_photograph else source
        with VideoWriter(target, reader.info, start=start, end=end, **settings) as writer:
            for frame in frames:
                writer.write(frame.rgb, frame.time - start, frame.duration)
    return target


def with_subtitles(path, source, cues):
    """Add SubRip cues ``(first millisecond, last millisecond, text)`` to a video."""
    srt = path.with_suffix(".srt")
    clock = b"00:00:%02d,%03d"
    srt.write_bytes(
        b"".join(
            b"1\n%b --> %b\n%b\n\n" % (clock % divmod(a, 1000), clock % divmod(b, 1000), text)
            for a, b, text in cues
        )
    )
    with av.open(str(source)) as video, av.open(str(srt)) as text, av.open(str(path), "w") as out:
        streams = [out.add_stream_from_template(each.streams[0]) for each in (video, text)]
        streams[1].metadata["language"] = "fra"
        for given, stream in zip((video, text), streams, strict=True):
            for packet in given.demux():
                if packet.size:
                    packet.stream = stream
                    out.mux(packet)
    return path


def cues_of(path):
    with av.open(str(path)) as container:
        (track,) = container.streams.subtitles
        assert (track.name, track.language) == ("mov_text", "fra")
        return [
            (*(round(1000 * x * p.time_base) for x in (p.pts, p.pts + p.duration)), bytes(p)[2:])
            for p in container.demux(track)
            if p.size > 2
        ]


def test_subtitles_are_cut_and_shifted_to_the_output(tmp_path):
    cues = [(0, 400, b"gone"), (400, 800, b"<i>one</i>"), (1000, 1400, "café".encode())]
    cues += [(1200, 1900, b"two"), (1900, 2000, b"late")]
    source = with_subtitles(tmp_path / "a.mkv", make.write_video(tmp_path / "v.mkv", 48), cues)
    assert input_notes(source) == ()
    first = copied(source, tmp_path / "b.mp4", 12, 36)
    both = "café\ntwo".encode()
    assert cues_of(first) == [
        *((0, 300, b"one"), (500, 700, "café".encode()), (700, 900, both), (900, 1000, b"two"))
    ]
    assert cues_of(copied(first, tmp_path / "c.mp4", 18)) == [(0, 150, both), (150, 250, b"two")]


@pytest.mark.parametrize(
    ("entry", "is_mp4"),
    [
        (b"F/2.8, SS 320, ISO 100, GPS (8.5417, 47.3769, 19)", True),
        (b"$GPRMC,225446,A,4916.45,N,12311.12,W", True),
        ("52°31'29N 13°24'01E".encode(), False),
        (bytes(x ^ 0xAA for x in b"N47376900E008541700"), True),
    ],
)
def test_a_log_of_positions_is_not_copied_as_subtitles(tmp_path, monkeypatch, entry, is_mp4):
    video = make.write_video(tmp_path / "v.mkv", 12)
    source = with_subtitles(tmp_path / "a.mkv", video, [(0, 200, entry), (200, 400, entry)])
    if is_mp4:
        with monkeypatch.context() as patch:
            patch.setattr("soundini.media.subtitles._is_log_entry", lambda *_, **__: False)
            source = copied(source, tmp_path / "a.mp4")
        assert len(cues_of(source)) == 2
    with av.open(str(copied(source, tmp_path / "b.mp4"))) as container:
        assert not container.streams.subtitles


def test_a_number_in_the_dialogue_is_no_log(tmp_path):
    cues = [(0, 100, b"Call 0123 456789."), (100, 200, b"When?"), (200, 300, b"At 10:30.")]
    source = with_subtitles(tmp_path / "a.mkv", make.write_video(tmp_path / "v.mkv", 12), cues)
    assert cues_of(copied(source, tmp_path / "b.mp4", 0, 2))[0][2] == cues[0][2]


def test_subtitles_that_are_not_utf8_keep_their_bytes(tmp_path):
    video = make.write_video(tmp_path / "v.mkv", 8)
    source = with_subtitles(tmp_path / "a.mkv", video, [(100, 200, b"caf\xe9")])
    assert cues_of(copied(source, tmp_path / "b.mp4")) == [(100, 200, b"caf\xe9")]


def test_a_sphere_keeps_its_flag_and_its_stereo_layout(tmp_path):
    def box(name, content):
        return struct.pack(">I4s", 8 + len(content), name) + content

    projection = box(b"prhd", bytes(16)) + box(b"equi", bytes(20))
    added = box(b"st3d", bytes(4) + b"\1")
    added += box(b"sv3d", box(b"svhd", bytes(5)) + box(b"proj", projection))
    data = bytearray(make.write_video(tmp_path / "a.mp4", 4).read_bytes())
    at = data.index(b"mdat")
    for name in (b"moov", b"trak", b"mdia", b"minf", b"stbl", b"stsd", b"avc1"):
        at = data.index(name, at)
        data[at - 4 : at] = (int.from_bytes(data[at - 4 : at]) + len(added)).to_bytes(4)
    at = data.index(b"avcC", at) - 4
    data[at:at] = added
    (tmp_path / "a.mp4").write_bytes(data)
    output = copied(tmp_path / "a.mp4", tmp_path / "b.mp4")
    with av.open(str(tmp_path / "a.mp4")) as source, av.open(str(output)) as made:
        before, after = (x.streams.video[0].codec_context.coded_side_data for x in (source, made))
        assert made.streams.video[0].metadata.keys().isdisjoint({"title", "name"})
    assert after["spherical"] == before["spherical"]
    assert after["stereo_3d"][:4] == before["stereo_3d"][:4]


@pytest.mark.parametrize("suffix", [".gif", ".png", ".webp"])
def test_the_shortest_delays_last_as_long_as_in_a_browser(tmp_path, suffix):
    first, *others = map(Image.fromarray, make.moving_frames(4))
    path = tmp_path / f"a{suffix}"
    first.save(
        path, save_all=True, append_images=others, duration=[10, 50, 10 * (suffix == ".gif"), 10]
    )
    with Video(path) as video:
        assert [1000 * frame.duration for frame in video.frames()] == [100, 50, 100, 100]
        assert [1000 * time for time in video.times()] == [0, 100, 150, 250]
        assert video.info.duration in (None, Fraction(35, 100))
        assert 8 < video.info.frame_rate < 14


@pytest.mark.parametrize(
    ("suffix", "taken", "zone", "written"),
    [
        (".jpg", "2021:07:04 15:30:00", "", "2021-07-04T15:30:00"),
        (".png", "2021:07:04 15:30:00", "+09:00", "2021-07-04T06:30:00"),
        (".jpg", "0000:00:00 00:00:00", "", ""),
    ],
)
def test_the_film_of_a_photograph_has_its_date(tmp_path, suffix, taken, zone, written):
    exif, path = Image.Exif(), tmp_path / f"a{suffix}"
    tags = exif.get_ifd(ExifTags.IFD.Exif)
    tags[ExifTags.Base.DateTimeOriginal], tags[ExifTags.Base.OffsetTimeOriginal] = taken, zone
    Image.fromarray(make.texture(32, 32)).save(path, exif=exif.tobytes())
    with av.open(str(copied(path, tmp_path / "b.mp4"))) as made:
        assert made.metadata.get("creation_time", "")[:19] == written


def test_loud_surround_sound_is_not_clipped(tmp_path):
    tone = np.repeat(make.tone(1.0, 500, level=0.6)[:1], 6, 0)
    video = make.write_video(tmp_path / "v.mkv", 24)
    with av.open(str(video)) as given, av.open(str(tmp_path / "a.mkv"), "w") as out:
        picture = out.add_stream_from_template(given.streams[0])
        track = out.add_stream("ac3", rate=make.RATE, layout="5.1(side)")
        frame = av.AudioFrame.from_ndarray(tone, format="fltp", layout="5.1(side)")
        frame.sample_rate, frame.pts = make.RATE, 0
        out.mux([*track.encode(frame), *track.encode(None)])
        for packet in given.demux():
            if packet.size:
                packet.stream = picture
                out.mux(packet)
    sound = load_sound(copied(tmp_path / "a.mkv", tmp_path / "b.mp4", audio="source"))
    power = np.abs(np.fft.rfft(sound.samples[0, 12000:36000] * np.hanning(24000))) ** 2
    assert np.sqrt(power[300:].sum() / power.sum()) < 0.01


@pytest.mark.parametrize("audio", ["guide", "mix"])
def test_a_recording_of_96_khz_is_written_at_48(tmp_path, audio):
    source = make.write_video(tmp_path / "a.mp4", 4, audio=make.tone(0.2))
    guide = Sound(make.tone(0.3), 96_000)
    output = copied(source, tmp_path / "b.mp4", audio=audio, sound=guide)
    assert load_sound(output).sample_rate == 48_000


def test_the_videos_own_sound_of_96_khz_is_copied_only_on_request(tmp_path):
    aac = strange.write_encoded(tmp_path / "a.aac", make.tone(0.3), 96_000)
    video = make.write_video(tmp_path / "v.mp4", 4)
    with (
        av.open(str(video)) as v,
        av.open(str(aac)) as a,
        av.open(str(tmp_path / "a.mp4"), "w") as out,
    ):
        streams = [out.add_stream_from_template(each.streams[0]) for each in (v, a)]
        for given, stream in zip((v, a), streams, strict=True):
            for packet in given.demux():
                if packet.size:
                    packet.stream = stream
                    out.mux(packet)
    for keeps_codecs, rate in ((False, 48_000), (True, 96_000)):
        output = tmp_path / f"{rate}.mp4"
        copied(tmp_path / "a.mp4", output, audio="source", keeps_codecs=keeps_codecs)
        assert load_sound(output).sample_rate == rate


def layer_over(source, path):
    with Video(source) as video, writing_layer(path, video.info) as write:
        for frame in video.frames(0, 2):
            write(np.full((64, 96, 4), 200, np.uint8), frame.time, frame.duration)
    with Video(path) as layer:
        return layer.info


@pytest.mark.parametrize("name", ["a.mov", "a.webm"])
def test_a_layer_has_the_primaries_of_its_video(tmp_path, name):
    source = make.write_video(tmp_path / "a.mp4", 2, color=(1, 1, 12, 13))
    assert layer_over(source, tmp_path / name).color.primaries == 12


def test_dropped_frames_leave_the_rate_of_a_layers_timecode(tmp_path):
    ticks = [tick for tick in range(60) if tick % 10 != 5]
    source = make.write_video(tmp_path / "a.mp4", len(ticks), fps=30, pts=ticks)
    assert layer_over(source, tmp_path / "a.mov").timecode_rate == 30
