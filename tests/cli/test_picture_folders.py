"""A folder of pictures is only replaced if nothing in it is lost."""

import pytest
from PIL import Image, ImageOps
from PIL.PngImagePlugin import PngInfo

from soundini import ConfigError, edit_file
from soundini.base.files import file_hash

from .conftest import BOX, assert_refused

pytestmark = pytest.mark.long


@pytest.fixture
def mattes(run, video, tmp_path):
    folder = tmp_path / "mattes"
    assert run("mask", "export", video, "--box", BOX, "--end", 3, "-o", folder)[0] == 0
    return folder


@pytest.mark.parametrize("inside", ["", "000001.png"])
def test_an_input_is_never_replaced(run, video, mattes, inside):
    before = file_hash(mattes)
    asked = (video, "--mask", mattes / inside, "--end", 3, "--force")
    assert_refused(run("edit", *asked, "--effect", "fire", "--layer", mattes), "holds an input")
    assert_refused(run("mask", "export", *asked, "-o", mattes), "holds an input")
    assert file_hash(mattes) == before


def test_a_layer_replaces_masks_only_by_force(run, video, mattes):
    asked = ("edit", video, "--effect", "rain", "--layer", mattes)
    assert_refused(run(*asked), "masks that would be lost", "--force")
    with pytest.raises(ConfigError, match="would be lost"):
        edit_file(video, effect="rain", layer=mattes)
    assert run(*asked, "--force")[0] == 0
    assert_refused(run(*asked, "--start", 3), "a layer that would be lost")


def test_the_second_half_of_an_export_spares_the_first(run, video, mattes):
    asked = ("mask", "export", video, "--box", BOX, "-o", mattes)
    assert_refused(run(*asked, "--start", 3), "000000.png")
    assert run(*asked)[0] == 0


def test_a_retouched_mask_stays_although_it_keeps_its_mark(run, video, mattes):
    with Image.open(mattes / "000001.png") as picture:
        about = PngInfo()
        about.add_text("Software", picture.info["Software"])
        ImageOps.invert(picture).save(mattes / "000001.png", pnginfo=about)
    assert_refused(run("mask", "export", video, "--box", BOX, "-o", mattes), "000001.png")
