"""Frames, masks and sounds in the forms of other libraries."""

import cv2
import numpy as np
import pytest
import soundfile
import torch
from PIL import Image
from scipy.io import wavfile

from soundini import SoundiniError
from soundini.sampling.pipeline.conversion import GivenFrames, as_mask, as_rate, as_sound

RGB = np.random.default_rng(0).integers(256, size=(2, 6, 8, 3), dtype=np.uint8)
PLANES = torch.from_numpy(RGB).permute(0, 3, 1, 2)
MASK = np.tri(6, 8, dtype=np.uint8)
LABELS = MASK * np.arange(1, 7, dtype=np.uint8)[:, None]


@pytest.mark.parametrize(
    "form",
    [
        lambda rgb: rgb,
        lambda rgb: rgb.astype(int),
        lambda rgb: rgb.astype(np.float32),
        lambda rgb: rgb[None] / 255,
        lambda rgb: [Image.fromarray(frame) for frame in rgb],
        lambda rgb: torch.from_numpy(rgb).permute(0, 3, 1, 2) / 127.5 - 1,
        lambda rgb: (torch.from_numpy(rgb) / 255).half(),
    ],
)
def test_frames_come_back_in_their_form(form):
    given, expected = GivenFrames(form(RGB)), form(255 - RGB)
    np.testing.assert_array_equal(given.rgb, RGB)
    restored = given.restore(255 - RGB)
    assert type(restored[0]) is type(expected[0])
    np.testing.assert_allclose(np.asarray(restored), np.asarray(expected), atol=1e-3, strict=True)


def test_floats_that_no_edit_touched_are_not_rounded():
    given = GivenFrames(floats := RGB / 257)
    np.testing.assert_array_equal(given.restore(given.rgb), floats)


@pytest.mark.parametrize(("black", "white"), [(0, 1), (-1, 1), (0, 255)])
@pytest.mark.parametrize(("ground", "ink"), [(1, 0), (0, 1), (0.5, 1), (0.6, 0)])
def test_the_ringing_around_a_subtitle_does_not_change_the_range(black, white, ground, ink):
    frame = np.full((90, 160, 3), ground, np.float32)
    frame[70:78, 20:140] = np.where(np.arange(120)[:, None] % 12 < 2, ink, ground)
    frame = cv2.resize(frame, None, fx=3, fy=3, interpolation=cv2.INTER_CUBIC)
    frame[:20] = 0
    given = GivenFrames(black + (white - black) * frame[None])
    np.testing.assert_allclose(given.rgb[0], 255 * frame.clip(0, 1), atol=0.51)


def test_one_dark_object_shows_that_bright_frames_are_signed():
    frames = np.full((1, 200, 300, 3), 0.6)
    frames[:, 20:40, 20:40] = -0.2
    assert np.unique(GivenFrames(frames).rgb).tolist() == [102, 204]


def test_deep_grey_images_are_scaled():
    grey = RGB[0, ..., 0]
    for deep in (grey * np.uint16(257), grey * np.int32(257), grey / np.float32(255)):
        assert (GivenFrames([Image.fromarray(deep)]).rgb == grey[..., None]).all()


def test_a_faint_mask_is_warned_of():
    with pytest.warns(UserWarning, match="at most 4%"):
        as_mask(0.04 * MASK, RGB.shape[:3])


def test_output_types_are_those_of_diffusers():
    given = GivenFrames(list(PLANES))
    assert torch.equal(given.restore(RGB, "pt"), PLANES / 255)
    np.testing.assert_allclose(given.restore(RGB, "np"), RGB / 255, atol=1e-6)
    assert given.restore(RGB, "pil") == [Image.fromarray(frame) for frame in RGB]


@pytest.mark.parametrize(
    "mask",
    [
        MASK > 0,
        24.5 * MASK - 12,
        np.where(MASK, 0.7, -1024),
        LABELS,
        LABELS.astype(int) * 100,
        Image.fromarray(255 * MASK).convert("RGB"),
        [Image.fromarray(MASK > 0)] * 2,
        Image.fromarray(np.dstack([RGB[0], 255 * MASK])),
        Image.fromarray(np.dstack([128 * MASK, 0 * MASK, 0 * MASK])).convert("P"),
        np.dstack([MASK, 0 * MASK, 0 * MASK]) * 1.04 - 0.02,
        torch.from_numpy(MASK).bfloat16().expand(2, 1, 6, 8),
        torch.from_numpy(MASK).float().expand(3, 6, 8),
    ],
)
def test_masks_that_mean_the_same_are_the_same(mask):
    assert (as_mask(mask, RGB.shape[:3]) == MASK).all()


def test_grey_is_a_weight():
    for mask in (0.2 * MASK, 51 * MASK, Image.fromarray(51 * MASK).convert("RGB")):
        np.testing.assert_allclose(as_mask(mask, RGB.shape[:3]), 0.2 * MASK, atol=1e-6)


@pytest.mark.parametrize("subtype", ["PCM_U8", "PCM_16", "PCM_24"])
def test_every_reader_gives_the_same_sound(tmp_path, subtype):
    stereo, path = np.random.default_rng(0).uniform(-0.5, 0.5, (2, 4000)), tmp_path / "a.wav"
    soundfile.write(path, stereo.T, 8000, subtype)
    for given in (path, soundfile.read(path), wavfile.read(path), (torch.tensor(stereo), 8000)):
        sound = as_sound(given, None)
        assert sound.sample_rate == 8000
        np.testing.assert_allclose(sound.samples, stereo, atol=0.01)


@pytest.mark.parametrize(
    ("convert", "said"),
    [
        (lambda: GivenFrames((RGB - 120.0) / 58), "black and white are unclear"),
        (lambda: GivenFrames(RGB * np.nan), "nan"),
        (lambda: GivenFrames([RGB[0], RGB[0, 1:]]), "differ in size"),
        (lambda: GivenFrames("clip.mp4"), "of type str"),
        (lambda: as_mask(np.stack([MASK, MASK, 1 - MASK]), (2, 6, 8)), r"or \[2, 6, 8\]"),
        (lambda: as_sound(np.ones((80, 300)), 8000), "samples, channels"),
        (lambda: as_rate(None, "fps"), "fps"),
    ],
)
def test_what_is_ambiguous_is_named(convert, said):
    with pytest.raises(SoundiniError, match=said):
        convert()
