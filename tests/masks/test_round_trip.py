"""What is exported reads back as the same masks, and a thing's outline as the thing."""

from contextlib import closing
from fractions import Fraction

import cv2
import numpy as np
import pytest
from PIL import Image

import media_factory as make
from soundini import MaskError, load_preset
from soundini.editing.files import prepare_edit
from soundini.editing.request.edit import EditRequest, MaskRequest
from soundini.main import main
from strange_masks import masks_of
from thinning import extra

COUNT = 14
BARS = np.zeros((COUNT, 64, 96), np.uint8)
for number, bar in enumerate(BARS):
    bar[16:48, 5 * number :][:, :20] = 255


@pytest.fixture(autouse=True)
def files(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    np.save("bars.npy", BARS)
    make.write_video(tmp_path / "in.mp4", COUNT)


def request(mask, start=0, end=COUNT, video="in.mp4", **settings):
    return EditRequest(
        video=video,
        output="out.mp4",
        mask=MaskRequest(paths=(mask,)),
        start=str(start),
        end=str(end),
        recipe=load_preset("fast").replace(effect__name="fire", **settings),
    )


def masks(*asked):
    return np.rint(255 * np.stack(masks_of(request(*asked))[0])) / 255


def export(name, start, end):
    assert (
        main(f"mask export in.mp4 -m bars.npy --start {start} --end {end} -o {name}".split()) == 0
    )


@pytest.mark.long
@pytest.mark.parametrize("seed", [0, 1, 2, *map(extra, range(3, 9))])
def test_any_part_at_any_spacing_reads_back(tmp_path, seed):
    rng = np.random.default_rng(seed)
    first, stop = sorted(rng.choice(COUNT + 1, 2, replace=False))
    steps = rng.choice([20, 21, 40, 55] if seed % 3 else [20], COUNT)
    if seed % 3 == 2:  # a frame that is too short for a picture
        steps[rng.integers(first, stop)] = 3
    pts = [0, *np.cumsum(steps[:-1]).tolist()]
    make.write_video(tmp_path / "in.mp4", COUNT, pts=pts, time_base=Fraction(1, 600), fps=30)
    wanted = masks("bars.npy", first, stop)
    begin, end = sorted(rng.choice(stop - first + 1, 2, replace=False))
    for name, error in {"folder": 0, "m.mov": 0.07, "m.webm": 0, "m.mp4": 0.15}.items():
        export(name, first, stop)
        assert np.abs(masks(name, first, stop) - wanted).max() <= error, name
        assert np.abs(masks(name, first + begin, first + end) - wanted[begin:end]).max() <= error


def test_a_folder_that_was_all_retouched_reads_back(tmp_path):
    export("folder", 1, 9)
    for path in (tmp_path / "folder").iterdir():
        Image.fromarray(BARS[int(path.stem)]).save(path)
    assert np.array_equal(masks("folder", 1, 9), masks("bars.npy", 1, 9))


def test_frames_before_an_export_are_refused():
    export("m.mov", 6, COUNT)
    with pytest.raises(MaskError, match="exported from frame 6 on"):
        masks("m.mov", 2, 8)


@pytest.mark.parametrize(
    ("rows", "fps"), [(slice(4, 11), 24), (slice(4, None), 24), (slice(None, None, 2), 12)]
)
def test_the_film_of_an_editor_is_placed_by_its_length(tmp_path, rows, fps):
    make.write_video(tmp_path / "m.mp4", [np.dstack([bar] * 3) for bar in BARS[rows]], fps=fps)
    assert np.abs(masks("m.mp4", 4, 11) - masks("bars.npy", 4, 11))[::2].mean() < 0.01


@pytest.mark.parametrize("name", ["folder", "m.png", "m.mov", "m.webm", "m.mp4"])
def test_the_mask_of_a_photograph_holds_for_its_film(tmp_path, name):
    make.write_image(tmp_path / "a.jpg", make.texture(65, 97))
    assert main(["mask", "export", "a.jpg", "--box", "20,20,30,30", "-o", name]) == 0
    with closing(prepare_edit(request(name, video="a.jpg"))) as edit:
        assert edit.passes[0].region.masks[COUNT - 1][35, [5, 35]].tolist() == [0, 1]


@pytest.mark.parametrize("flags", [[], ["--feather", "0.2"]])
def test_people_are_exported_with_their_own_edge_unless_a_feather_is_given(
    tmp_path, monkeypatch, flags
):
    make.write_image(tmp_path / "a.jpg", make.texture(64, 96))
    alpha = np.pad(np.ones((30, 30), np.float32), ((17, 17), (33, 33)))
    monkeypatch.setattr("soundini.scene.layers.Layers.of", lambda *_: alpha)
    assert main(["mask", "export", "a.jpg", "--region", "people", "-o", "m.png", *flags]) == 0
    assert np.array_equal(cv2.imread("m.png", cv2.IMREAD_GRAYSCALE), 255 * alpha) == (not flags)


@pytest.mark.parametrize(
    ("mask", "spread", "is_object"),
    [("bars.npy", True, True), ("bars.npy", False, False), ("band.npy", True, False)],
)
def test_an_outline_that_spreads_is_an_object(mask, spread, is_object):
    np.save("band.npy", BARS[0, :, :1].repeat(96, 1))
    with closing(prepare_edit(request(mask, region__spread=spread))) as edit:
        region = edit.passes[0].region
        assert region.is_object == is_object == (len(np.unique(region.masks[0])) == 2)
