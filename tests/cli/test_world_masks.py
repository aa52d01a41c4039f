"""``mask preview`` and ``mask export`` with ``--whole-frame``. A disc stands in for the cast."""

import numpy as np
import pytest
from PIL import Image

import media_factory as make
from disc_cast import cast_discs, disc_at

pytestmark = pytest.mark.long

HEIGHT, WIDTH = 64, 96


@pytest.fixture
def clip(tmp_path, monkeypatch):
    cast_discs(monkeypatch)
    grey = np.full((HEIGHT, WIDTH, 3), 128, np.uint8)
    return make.write_video(tmp_path / "grey.mp4", [grey] * 5)


def test_the_preview_leaves_the_cast_untinted_and_prints_its_notes(run, clip, tmp_path):
    path = tmp_path / "world.png"
    code, printed, _ = run("mask", "preview", clip, "--whole-frame", "--frames", 1, "-o", path)
    assert code == 0
    assert "SAM is not downloaded" in printed
    assert "--keep hides the whole region" in printed
    red, _, blue = np.moveaxis(np.array(Image.open(path).convert("RGB"), int), 2, 0)
    is_tinted = red - blue > 20
    assert not is_tinted[HEIGHT // 2, WIDTH // 3]
    assert is_tinted[HEIGHT // 2, 3 * WIDTH // 4]


def test_the_export_leaves_out_the_cast_of_each_frame_and_what_is_kept(run, clip, tmp_path):
    logo = np.zeros((HEIGHT, WIDTH), np.uint8)
    logo[:12, -20:] = 255
    options = "--whole-frame", "--keep", make.write_image(tmp_path / "logo.png", logo)
    assert run("mask", "export", clip, *options, "--start", 2, "-o", tmp_path / "masks")[0] == 0
    masks = [np.array(Image.open(file)) for file in sorted((tmp_path / "masks").iterdir())]
    assert len(masks) == 3
    for row, mask in enumerate(masks):
        assert np.array_equal(mask < 128, disc_at(row, mask.shape) | (logo > 0))


def test_a_box_around_the_frame_exports_everything(run, clip, tmp_path):
    assert run("mask", "export", clip, "--box", "0,0,1.0,1.0", "-o", tmp_path / "masks")[0] == 0
    assert np.array(Image.open(next((tmp_path / "masks").iterdir()))).min() == 255
