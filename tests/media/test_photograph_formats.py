"""Every picture that is read as a mask works as a photograph, upright and in its colours."""

import struct

import av
import numpy as np
import pillow_heif
import pytest
from PIL import ExifTags, Image, ImageCms

import media_factory as make
from soundini import SoundiniError
from soundini.media import photograph
from soundini.media.photograph import Photograph, is_photograph
from soundini.scene.masks.files import Masks, read_mask_image
from soundini.web.limits import Limits
from soundini.web.uploads import Uploads

PICTURE = make.field()
SIZE = PICTURE.shape[:2]
pillow_heif.register_heif_opener()


def shown(path):
    assert is_photograph(path)
    return next(Photograph(path).frames()).rgb


def write_tiff(path, samples, tags=()):
    """Write samples of any type in one strip. Further tags have a number and a short value."""
    height, width, channels = np.atleast_3d(samples).shape
    kind = "uif".index(samples.dtype.kind) + 1
    values = {256: width, 257: height, 258: 8 * samples.itemsize, 259: 1, 262: min(channels, 2)}
    values |= {273: 8, 277: channels, 278: height, 279: samples.nbytes, 339: kind, **dict(tags)}
    entries = [
        struct.pack("<HHII", tag, 4 if tag in (273, 279) else 3, 1, value)
        for tag, value in sorted(values.items())
    ]
    head = struct.pack("<2sHI", b"II", 42, 8 + samples.nbytes)
    count = struct.pack("<H", len(entries))
    path.write_bytes(head + samples.tobytes() + count + b"".join(entries) + bytes(4))
    return path


@pytest.mark.parametrize("suffix", ["heic", "avif", "gif", "jp2", "tga", "ppm", "qoi", "pcx"])
def test_a_picture_of_any_format_is_a_photograph_a_mask_and_an_upload(tmp_path, suffix):
    path = tmp_path / f"picture.{suffix}"
    Image.fromarray(PICTURE).save(path)
    assert make.psnr(shown(path), PICTURE) > 28
    assert read_mask_image(path, SIZE).shape == SIZE
    with path.open("rb") as file:
        facts = Uploads(tmp_path, Limits(), set).add("me", "video", file, path.name).facts
    assert (facts.is_photograph, facts.size) == (True, SIZE)


@pytest.mark.parametrize(("suffix", "options"), [("heic", {"tile_size": 64}), ("avif", {})])
def test_tiles_are_joined_and_turned_upright(tmp_path, suffix, options):
    exif = Image.Exif()
    exif[ExifTags.Base.Orientation] = 6
    path = tmp_path / f"phone.{suffix}"
    Image.fromarray(np.rot90(PICTURE)).save(path, exif=exif.tobytes(), quality=90, **options)
    assert (b"grid" in path.read_bytes()) == bool(options)
    assert make.psnr(shown(path), PICTURE) > 28
    assert read_mask_image(path, SIZE).shape == SIZE


def test_display_p3_becomes_srgb(tmp_path):
    path = tmp_path / "wide.heic"
    tags = {"color_primaries": 12, "transfer_characteristics": 13, "matrix_coefficients": 6}
    Image.new("RGB", (64, 64), (200, 100, 60)).save(path, save_nclx_profile=True, **tags)
    assert shown(path)[32, 32].tolist() == pytest.approx([215, 93, 46], abs=5)


@pytest.mark.parametrize("suffix", ["heic", "avif", "jpg"])
def test_a_profile_is_applied(tmp_path, suffix):
    srgb = ImageCms.ImageCmsProfile(ImageCms.createProfile("sRGB")).tobytes()
    swapped = srgb.replace(b"rXYZ", b"____").replace(b"bXYZ", b"rXYZ").replace(b"____", b"bXYZ")
    path = tmp_path / f"swapped.{suffix}"
    Image.new("RGB", (64, 64), (200, 100, 60)).save(path, icc_profile=swapped)
    assert shown(path)[32, 32].tolist() == pytest.approx([60, 100, 200], abs=4)


@pytest.mark.parametrize("is_grey", [True, False])
@pytest.mark.parametrize(
    ("kind", "white"),
    [("f4", 1), ("f4", 255), ("f4", 65535), ("f2", 1), ("u2", 65535), ("u4", 255), ("u4", 65535)],
)
def test_deep_samples_keep_their_brightness_and_are_turned(tmp_path, kind, white, is_grey):
    upright = PICTURE[..., 1:2] if is_grey else PICTURE
    samples = (np.rot90(upright) / 255 * white).astype(kind)
    path = write_tiff(tmp_path / "deep.tif", samples, {ExifTags.Base.Orientation: 6})
    assert np.abs(shown(path).astype(int) - upright).max() <= 1


def test_stray_samples_do_not_darken_the_others(tmp_path):
    samples = np.float32(PICTURE[..., 1] / 255)
    samples[0, :12:4] = np.nan, np.inf, 900
    path = write_tiff(tmp_path / "stack.tif", samples)
    np.testing.assert_array_equal(shown(path)[1:, :, 1], PICTURE[1:, :, 1])


@pytest.mark.parametrize(("kind", "white"), [("u2", 4095), ("u4", 2**32 - 1), ("i4", 2**31 - 1)])
def test_integers_of_any_range_reach_from_black_to_white(tmp_path, kind, white):
    ramp = np.tile(np.linspace(0, 1, 256), (16, 1))
    path = write_tiff(tmp_path / "ramp.tif", (white * ramp).astype(kind))
    assert np.abs(shown(path)[..., 0] - 255 * ramp).max() < 4


def test_linear_light_is_shown_as_on_a_screen(tmp_path):
    frame = av.VideoFrame.from_ndarray(np.full((32, 32, 3), 0.2, np.float32), "gbrpf32le")
    encoder = av.CodecContext.create("exr", "w")
    encoder.width, encoder.height, encoder.pix_fmt = 32, 32, "gbrpf32le"
    (tmp_path / "render.exr").write_bytes(bytes(encoder.encode(frame)[0]))
    assert shown(tmp_path / "render.exr").mean() == pytest.approx(124, abs=2)


@pytest.mark.long
def test_200_megapixels_are_read(tmp_path):
    Image.new("L", (16384, 12288), 90).save(tmp_path / "large.jpg")
    picture = shown(tmp_path / "large.jpg")
    assert (picture.shape, picture.mean()) == ((1440, 1920, 3), 90)


def test_a_mask_has_the_size_of_the_photograph_or_of_its_film(tmp_path, monkeypatch):
    monkeypatch.setattr(photograph, "LONGEST_SIDE", 40)
    monkeypatch.setattr("soundini.scene.masks.images.MAX_PIXELS", 2000)
    taken = Photograph(make.write_image(tmp_path / "field.png", PICTURE)).as_taken()
    for size in (SIZE, (30, 40)):
        path = make.write_image(tmp_path / f"{size}.png", 255 * np.tri(*size, dtype=np.uint8))
        assert Masks(path, SIZE, taken).still.shape == size


def test_what_cannot_be_decoded_is_not_told_to_be_a_video(tmp_path):
    cut = tmp_path / "cut.heic"
    Image.fromarray(PICTURE).save(cut, tile_size=64)
    cut.write_bytes(cut.read_bytes()[:-300])
    for path in (cut, write_tiff(tmp_path / "doubles.tif", PICTURE / 255)):
        with pytest.raises(SoundiniError, match="its picture cannot be decoded"):
            shown(path)


def test_a_light_installation_says_what_tiles_need(tmp_path, monkeypatch):
    Image.fromarray(PICTURE).save(tmp_path / "phone.heic", tile_size=64)
    monkeypatch.setattr("soundini.media.images.find_spec", lambda _: None)
    with pytest.raises(SoundiniError, match="pip install pillow-heif"):
        shown(tmp_path / "phone.heic")
