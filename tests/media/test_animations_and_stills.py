"""Animations, pictures without a container, still images, and files of other kinds, recognised by their content."""

import io
import zipfile
from fractions import Fraction

import av
import numpy as np
import pytest
from PIL import Image

import media_factory as make
from soundini.errors import MediaError
from soundini.media.sound import load_sound
from soundini.media.video import Video


def save(path, **options):
    first, *others = [Image.fromarray(picture) for picture in make.moving_frames(5)]
    first.save(path, save_all=True, append_images=others, **options)
    return path


def times(path):
    with Video(path) as reader:
        return [(float(f.time), float(f.duration)) for f in reader.frames()]


@pytest.mark.parametrize("name", [make.avif("a.avif"), "a.gif", "a.png", "a.webp", "named.mp4"])
def test_animations_are_films(tmp_path, name):
    options = {"max_threads": 1} if name == "a.avif" else {}
    if name == "named.mp4":
        options = {"format": "WEBP"}
    path = save(tmp_path / name, duration=[50, 50, 100, 100, 2500], **options)
    assert len(Video(path)) == 5
    begins, lengths = zip(*times(path), strict=True)
    assert begins == pytest.approx([0, 0.05, 0.1, 0.2, 0.3])
    assert lengths[-1] == pytest.approx(2.5)


@pytest.mark.parametrize(
    "name", [make.avif("a.avif"), "a.png", "a.jpg", "a.webp", "a.tif", "a.bmp"]
)
def test_still_images_are_refused(tmp_path, name):
    Image.fromarray(make.texture(64, 96)).save(tmp_path / name)
    with pytest.raises(MediaError, match="is a still image; give a video file"):
        Video(tmp_path / name)


def test_an_animated_webp_to_the_bit(tmp_path):
    path = save(tmp_path / "a.webp", duration=40, lossless=True)
    with Video(path) as reader:
        shown = [frame.rgb for frame in reader.frames()]
        late = [frame.rgb for frame in reader.frames(3)]
    assert (np.stack(shown) == make.moving_frames(5)).all()
    assert (np.stack(late) == shown[3:]).all()


def test_an_animated_webp_with_alpha(tmp_path):
    discs = [np.uint8(255 * make.disc_mask(radius=radius)) for radius in (8, 12, 16)]
    pictures = [Image.fromarray(np.dstack([make.texture(64, 96), disc])) for disc in discs]
    pictures[0].save(
        tmp_path / "a.webp", save_all=True, append_images=pictures[1:], lossless=True, duration=40
    )
    with Video(tmp_path / "a.webp", alpha=True) as reader:
        assert (np.stack([frame.alpha for frame in reader.frames()]) == discs).all()


@pytest.mark.parametrize("kept", [0, 200])
def test_an_animated_webp_that_broke_off(tmp_path, kept):
    path = save(tmp_path / "a.webp", duration=40, lossless=True)
    content = path.read_bytes()
    path.write_bytes(content[: content.rindex(b"ANMF") + kept])
    with pytest.raises(MediaError, match="the end of the file is missing") as error:
        times(path)
    assert "\n" not in str(error.value)


def test_an_animated_webp_that_changes_is_read_again(tmp_path):
    path = save(tmp_path / "a.webp", duration=40)
    assert len(times(path)) == 5
    save(path, duration=250, lossless=True)
    assert times(path)[1] == (0.25, 0.25)


def without_control_blocks(path, extension):
    """A GIF as old programs write it: pictures, perhaps after an extension, without a time for each."""
    content = path.read_bytes()
    at = 13 + (3 << (content[10] & 7) + 1 if content[10] & 0x80 else 0)
    out = content[:at] + extension
    while content[at] != 0x3B:
        begin, is_picture = at, content[at] == 0x2C
        at += 10 if is_picture else 2
        if is_picture:
            at += (3 << (content[begin + 9] & 7) + 1 if content[begin + 9] & 0x80 else 0) + 1
        while content[at]:
            at += 1 + content[at]
        at += 1
        out += content[begin:at] if is_picture else b""
    path.write_bytes(out + b"\x3b")
    return path


def test_a_gif_that_begins_with_a_bare_picture_is_refused(tmp_path):
    """FFmpeg would read only that picture."""
    path = without_control_blocks(save(tmp_path / "a.gif", duration=50), b"")
    with pytest.raises(MediaError, match="because its pictures have no times; remux it"):
        Video(path)


def test_pictures_of_a_gif_that_have_no_time(tmp_path):
    loop = b"\x21\xff\x0bNETSCAPE2.0\3\1\0\0\0"
    path = without_control_blocks(save(tmp_path / "a.gif", duration=50), loop)
    assert times(path) == [(pytest.approx(i / 10), pytest.approx(0.1)) for i in range(5)]
    assert len(Video(path)) == 5


def test_pictures_without_a_container(tmp_path):
    path = make.write_video(tmp_path / "a.mjpeg", 6, codec="mjpeg", pixel_format="yuvj420p", fps=25)
    assert [t for t, _ in times(path)] == pytest.approx([i / 25 for i in range(6)])


def test_frames_without_a_time_come_before_those_that_have_one(tmp_path):
    """Matroska has no times before 0: such frames are not pressed into the first moment."""
    path = tmp_path / "a.mkv"
    options = {"avoid_negative_ts": "disabled"}
    with av.open(str(path), "w", container_options=options) as out:
        stream = out.add_stream("mpeg4", rate=25)
        stream.codec_context.height = 64
        stream.codec_context.width = 96
        stream.codec_context.pix_fmt = "yuv420p"
        for index, picture in enumerate(make.moving_frames(20)):
            frame = av.VideoFrame.from_ndarray(picture, format="rgb24")
            frame.pts, frame.time_base = index - 8, Fraction(1, 25)
            out.mux(stream.encode(frame))
        out.mux(stream.encode(None))
    begins = [t for t, _ in times(path)]
    assert begins == pytest.approx([i / 25 for i in range(20)], abs=0.002)


def archive(name):
    content = io.BytesIO()
    with zipfile.ZipFile(content, "w") as file:
        file.writestr(zipfile.ZipInfo(name), bytes(60))
    return content.getvalue()


@pytest.mark.parametrize(
    ("content", "words"),
    [
        (b"<!DOCTYPE html><html>404</html>", r"a web page \(HTML\); download the file itself"),
        (archive("a.mp4"), "an archive; unpack it first"),
        (archive("a.npy"), "a file of data; save one array of it"),
        (b"\x80\x04\x95" + bytes(60), "a file of data"),
        (b"\x89HDF\r\n\x1a\n" + bytes(range(256)), "a file of data"),
        (b"\x1f\x8b\x08" + bytes(60), "gzip; unpack it first"),
        (b"%PDF-1.7\n", "a PDF document; for a mask, export it as PNG"),
        ("여기에 글".encode(), "plain text; name the file that you mean"),
        (b'{"a": 1}', "JSON"),
        (b"Dear Anna,\nthis is a letter.\n" * 50, "plain text"),
        ("Grüße aus Köln\r\n".encode("cp1252") * 50, "plain text"),
        ("Grüße aus Köln\r\n".encode("utf-16") * 50, "plain text"),
        (b"1\n00:00:00,100 --> 00:00:00,900\nHello\n\n" * 9, "plain text"),
        (b"video,sound\n" + b"a.mp4,b.wav\n" * 50, "plain text"),
        (b"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1" + bytes(600), "a document of an office program"),
        (b"Received: from a\nSubject: The video\n\nHello\n", "an e-mail"),
    ],
)
@pytest.mark.parametrize("name", ["a.mp4", "a", "a.txt"])
def test_files_of_other_kinds_are_named(tmp_path, content, words, name):
    (tmp_path / name).write_bytes(content)
    with pytest.raises(
        MediaError, match=rf"is not a video, sound or image file, but .*{words}"
    ) as error:
        Video(tmp_path / name)
    assert "\n" not in str(error.value)
    with pytest.raises(MediaError, match=words):
        load_sound(tmp_path / name)
