"""Masks as other programs save them: palettes in any order, layers, empty alpha channels, lists with gaps."""

import json

import numpy as np
import pytest
from PIL import Image

import media_factory as make
from soundini.errors import MaskError
from soundini.media.video import Video
from soundini.scene.masks.files import Masks
from strange_masks import DISC, INSIDE, LEFT, SIZE, indices, save, still

WHITE = np.rint(DISC * 255).astype(np.uint8)
BOX = np.zeros(SIZE, np.float32)
BOX[16:48, 24:72] = 1


@pytest.mark.parametrize(
    ("order", "palette"),
    [
        ((1, 0, 2), [255, 0, 0, 0, 0, 0, 0, 255, 0]),
        ((1, 2, 0), [0, 255, 0, 2, 1, 0, 255, 0, 0]),
        ((2, 1, 3), [9, 99, 9, 255, 0, 0, 0, 0, 0, 0, 0, 255]),
    ],
)
def test_black_is_the_background_wherever_a_palette_has_it(tmp_path, order, palette):
    """``order`` is the index of background, left and right."""
    path = save(tmp_path / "m.png", np.array(order, np.uint8)[indices()], "P", palette)
    assert np.array_equal(still(path).still, DISC)
    if order[1]:
        assert np.array_equal(still(path, order[1]).still, LEFT.astype(np.float32))


def test_previews_and_layers_do_not_count_as_frames(tmp_path):
    clip = Video(make.write_video(tmp_path / "a.mp4", 8))
    mask, small = Image.fromarray(WHITE), Image.new("L", (24, 16), 255)
    for name, pages in {
        "preview": [mask, small],
        "first": [small, mask],
        "layers": [mask, Image.new("L", mask.size)],
    }.items():
        pages[0].save(tmp_path / f"{name}.tif", save_all=True, append_images=pages[1:])
        source = Masks(tmp_path / f"{name}.tif", SIZE, clip)
        assert source.still is not None
        assert np.array_equal(source.still, DISC)
        assert ["2 pictures" in str(note) for note in source.notes] == [True] * (name == "layers")


@pytest.mark.parametrize("name", ["m.png", "m.tga"])
def test_an_alpha_channel_that_nobody_filled_says_nothing(tmp_path, name):
    grey = np.repeat(WHITE[..., None], 3, 2)
    Image.fromarray(np.dstack([grey, np.zeros_like(WHITE)])).save(tmp_path / name)
    assert np.array_equal(still(tmp_path / name).still, DISC)


def test_a_note_says_which_part_of_a_frame_with_a_hole_is_edited(tmp_path):
    Image.fromarray(np.dstack([make.texture(*SIZE), 255 - WHITE])).save(tmp_path / "m.png")
    source = still(tmp_path / "m.png")
    assert np.array_equal(source.still, 1 - DISC)
    share = f"{1 - INSIDE.mean():.0%} of the frame, is edited; region.invert inverts it"
    assert share in str(source.notes[0])


def test_floats_that_scaling_took_beyond_one_are_white(tmp_path):
    np.save(tmp_path / "m.npy", DISC * np.float32(1.04) - np.float32(0.02))
    assert np.abs(still(tmp_path / "m.npy").still - DISC).max() < 0.03


@pytest.mark.parametrize(
    "annotations",
    [
        [{"segmentation": [[24, 16, 72, 16, 72, 48, 24, 48]]}, {"segmentation": []}],
        [{"segmentation": [], "bbox": [24, 16, 48, 32]}, {"segmentation": [[]], "bbox": []}],
        [{"bbox": [24, 16, 48, 32], "score": 0.9}, {"segmentation": [[1, 2, 3, 4]]}],
    ],
)
@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_annotations_without_polygons(tmp_path, annotations, encoding):
    content = {"annotations": [{"image_id": 1, **each} for each in annotations]}
    (tmp_path / "m.json").write_text(json.dumps(content), encoding)
    assert np.abs(still(tmp_path / "m.json").still - BOX).mean() < 0.02


def test_system_files_in_folders_are_ignored(tmp_path):
    for name in ("masks", "ImageSets", "JPEGImages"):
        (tmp_path / name).mkdir()
    for i in range(3):
        make.write_image(tmp_path / "masks" / f"{i:03}.png", DISC)
    for name in ("desktop.ini", "Picasa.ini", "Thumbs.db", "notes"):
        (tmp_path / "masks" / name).write_bytes(b"[.ShellClassInfo]\r\nIconIndex=0\r\n")
    assert len(Masks(tmp_path / "masks", SIZE).files) == 3
    (tmp_path / "ImageSets" / "a.txt").write_text("000000")
    make.write_image(tmp_path / "JPEGImages" / "0.jpg", DISC)
    with pytest.raises(MaskError, match="but the folder masks;"):
        Masks(tmp_path, SIZE)


@pytest.mark.parametrize(
    "content", ["[]", '{"images": [{"id": 1}], "annotations": []}', '{"images": []}']
)
def test_a_coco_file_without_annotations_is_named(tmp_path, content):
    (tmp_path / "a.json").write_text(content)
    with pytest.raises(MaskError, match="is a COCO file without annotations; export it again"):
        Masks(tmp_path / "a.json", (64, 96))
