"""Recipes that were made on the command line, brought to the page."""

import base64
import hashlib
import io
import json

import numpy as np
import pytest
from PIL import ExifTags, Image

import media_factory as make
import strange_masks
from soundini.config.presets import override
from soundini.editing.request.edit import EditRequest, MaskRequest, preset_for
from soundini.editing.request.record import Record
from soundini.errors import ConfigError, MaskError
from soundini.scene.masks.files import read_mask_image
from soundini.web.exported import exported_recipe, recipe_box
from thinning import extra

from .conftest import ME, YOU, frames_of, wait

pytestmark = pytest.mark.long


@pytest.fixture
def recipe_of(media, tmp_path):
    """Writes the recipe of an edit of the clip, as the command line does."""

    def write(*settings, video="clip.mp4", mask=None, **fields):
        request = EditRequest(
            video=media / video,
            sound=str(media / "fire.wav"),
            output=tmp_path / "out.mp4",
            mask=MaskRequest.model_validate(mask or {"box": "0.2,0.2,0.5,0.5"}),
            recipe=override(preset_for("debug", "fast"), settings),
            **{"models": "debug", **fields},
        )
        hashes = {str(p): hashlib.sha256(p.read_bytes()).hexdigest() for p in request.inputs}
        return request, Record(request=request, inputs=hashes).write()

    return write


def put(service, owner, kind, path):
    with path.open("rb") as stream:
        return service.uploads.add(owner, kind, stream, path.name).id


def masks_of(request):
    return np.rint(255 * np.stack(strange_masks.masks_of(request)[0]))


@pytest.mark.parametrize(
    ("mask", "becomes"),
    [
        extra({"box": "24,16,48,32"}, "box"),
        ({"box": "31,7,29,41"}, "box"),  # no share of 96 or 64 is written in few digits
        ({"box": "60,-5,500,40"}, "box"),  # what lies outside the frame is not edited
        ({"ellipse": "40,30,17,11"}, "ellipse"),
        ({"ellipse": "0.5,0.5,0.2,0.3"}, "ellipse"),
        ({"ellipse": "90,60,110,30"}, "masks"),
        ({"polygon": "10,10,80,14,50,60"}, "masks"),
        extra({"polygon": "0.1,0.1,0.9,0.2,0.5,0.9"}, "masks"),
        ({"polygon": "-9,-9,200,-9,200,200,-9,200"}, "whole_frame"),
    ],
)
def test_shapes_come_back_as_the_same_mask(service, recipe_of, media, tmp_path, mask, becomes):
    request, recipe = recipe_of("region.track=true", mask=mask, start="20")
    put(service, ME, "video", media / "clip.mp4")
    put(service, ME, "sound", media / "fire.wav")
    found = service.restored(ME, put(service, ME, "recipe", recipe))
    assert found.left_out == ()
    asked = service.edit_request(ME, found.form, tmp_path)
    assert asked.recipe == request.recipe
    assert (asked.start, asked.end) == (request.start, request.end)
    np.testing.assert_array_equal(masks_of(asked), masks_of(request))
    assert getattr(found.form, becomes)


def test_what_is_painted_is_kept_once(service, recipe_of, media):
    _, recipe = recipe_of(mask={"polygon": "10,10,80,14,50,60"})
    put(service, ME, "video", media / "clip.mp4")
    dropped = put(service, ME, "recipe", recipe)
    assert service.restored(ME, dropped) == service.restored(ME, dropped)


def test_shapes_are_drawn_on_what_is_painted(service, form_for, media, tmp_path):
    masks = [{"frame": 3, "file": put(service, ME, "mask", media / "disc.png")}]
    form = form_for(service, box=(0, 0, 0.25, 0.5), masks=masks)
    drawn = masks_of(service.edit_request(ME, form, tmp_path))[0]
    assert drawn[10, 10] == drawn[32, 48] == 255 > drawn[10, 80]


def test_what_is_not_here_is_told(service, recipe_of, media, tmp_path):
    make.write_image(tmp_path / "second.png", np.roll(make.disc_mask(), 5, 1))
    drawn = {"paths": (f"0={media / 'disc.png'}", f"9={tmp_path / 'second.png'}")}
    _, recipe = recipe_of("region.dilate=600", "compute.chunk=4", mask=drawn)
    told = service.restored(YOU, put(service, YOU, "recipe", recipe))
    settings = ("compute.chunk", "region.dilate")
    assert told.left_out == ("video", "sound", "mask", *settings)
    assert (told.form.video, told.form.sound, told.form.masks) == ("", "", ())
    assert told.form.dilate == 512

    put(service, ME, "video", media / "clip.mp4")
    put(service, ME, "sound", media / "fire.wav")
    disc = put(service, ME, "mask", media / "disc.png")
    told = service.restored(ME, put(service, ME, "recipe", recipe))
    assert told.left_out == ("mask", *settings)  # one of the two
    assert [(mask.frame, mask.file) for mask in told.form.masks] == [(0, disc)]


def test_shapes_in_pixels_need_the_video_and_shares_do_not(service, recipe_of):
    for mask, left in ({"box": "4,4,9,9"}, True), ({"box": "0.1,0.1,0.5,0.5"}, False):
        _, recipe = recipe_of(mask=mask)
        told = service.restored(ME, put(service, ME, "recipe", recipe))
        assert ("mask" in told.left_out) is left
        assert (told.form.box is None) is left


def test_an_edit_that_found_its_place_lacks_no_mask(service, recipe_of):
    _, recipe = recipe_of(mask={"paths": []})
    told = service.restored(ME, put(service, ME, "recipe", recipe))
    assert told.left_out == ("video", "sound")


def test_what_was_said_of_the_sound_comes_back(service, recipe_of):
    _, path = recipe_of("sound.heard_as=0s:two,1s:one", "sound.gain=0.5")
    form = service.restored(ME, put(service, ME, "recipe", path)).form
    assert form.heard_as == "0s:two,1s:one"
    assert form.settings == ("sound.gain=0.5",)


def test_settings_alone_leave_nothing_out(service, tmp_path):
    (tmp_path / "r.json").write_text(json.dumps({"guidance": {"lambda_flow": 12}}))
    told = service.restored(ME, put(service, ME, "recipe", tmp_path / "r.json"))
    assert told.left_out == ()
    assert "guidance.lambda_flow=12.0" in told.form.settings


def test_other_models_are_told(service, recipe_of):
    _, recipe = recipe_of(models="embedded")
    assert "models" in service.restored(ME, put(service, ME, "recipe", recipe)).left_out


def test_a_shape_that_is_none_is_told_in_a_line(service, recipe_of, media):
    _, recipe = recipe_of(mask={"polygon": "900,900,901,901,900,905"})
    put(service, ME, "video", media / "clip.mp4")
    with pytest.raises(MaskError, match="is outside the 96x64 frame"):
        service.restored(ME, put(service, ME, "recipe", recipe))


def test_a_recipe_carries_its_masks_to_another_session(service, short_form, media, tmp_path):
    """Painted keyframes, and one of them joined with a box, come back as the same pictures."""
    masks = [{"frame": 0, "file": put(service, ME, "mask", media / "disc.png")}]
    for more in ({"box": None}, {"box": (0, 0, 0.25, 0.5)}):
        job_id = service.submit(ME, short_form(service, masks=masks, **more))
        assert wait(service, ME, job_id).state == "done"
        recipe = tmp_path / "r.json"
        recipe.write_text(service.recipe(ME, job_id))
        put(service, YOU, "video", media / "clip.mp4")
        put(service, YOU, "sound", media / "fire.wav")
        told = service.restored(YOU, put(service, YOU, "recipe", recipe))
        assert told.left_out == ()
        forms = {ME: service.queue.form(ME, job_id), YOU: told.form}
        drawn = []
        for owner, form in forms.items():
            drawn.append(masks_of(service.edit_request(owner, form, tmp_path)))
        np.testing.assert_array_equal(*drawn)


def test_carried_masks_that_were_changed_are_left_out(service, short_form, media, tmp_path):
    masks = [{"frame": 0, "file": put(service, ME, "mask", media / "disc.png")}]
    job_id = service.submit(ME, short_form(service, box=None, masks=masks))
    assert wait(service, ME, job_id).state == "done"
    content = exported_recipe(service.result(ME, job_id).recipe)
    (name,) = content["carried_masks"]
    for wrong in ("AAAA", "not base64", 7, None):
        content["carried_masks"][name] = wrong
        (tmp_path / "r.json").write_text(json.dumps(content))
        told = service.restored(YOU, put(service, YOU, "recipe", tmp_path / "r.json"))
        assert "mask" in told.left_out


def test_a_carried_mask_holds_nothing_of_the_photograph_that_it_was_cut_from(
    service, short_form, tmp_path
):
    cut_out = Image.fromarray(np.dstack([make.texture(64, 96), np.uint8(255 * make.disc_mask())]))
    about = Image.Exif()
    about[ExifTags.Base.Artist] = "Somebody"
    cut_out.save(tmp_path / "cut.png", exif=about)
    masks = [{"frame": 0, "file": put(service, ME, "mask", tmp_path / "cut.png")}]
    job_id = service.submit(ME, short_form(service, box=None, masks=masks))
    assert wait(service, ME, job_id).state == "done"
    (carried,) = json.loads(service.recipe(ME, job_id, with_names=False))["carried_masks"].values()
    assert b"Somebody" not in base64.b64decode(carried)
    pixels = np.array(Image.open(io.BytesIO(base64.b64decode(carried))))
    assert pixels[..., :3].min() == 255
    np.testing.assert_array_equal(pixels[..., 3], np.array(cut_out)[..., 3])


def saved(service, job_id, path):
    """An edit as a browser saves it."""
    result = service.result(ME, job_id)
    path.write_bytes(
        result.video.read_bytes() + recipe_box(service.recipe(ME, job_id, with_names=False))
    )
    return path


def test_a_saved_film_carries_recipe_and_masks(service, short_form, media, tmp_path):
    masks = [{"frame": 0, "file": put(service, ME, "mask", media / "disc.png")}]
    job_id = service.submit(ME, short_form(service, box=None, masks=masks))
    assert wait(service, ME, job_id).state == "done"
    film = saved(service, job_id, tmp_path / "sea-fire.mp4")
    np.testing.assert_array_equal(frames_of(film), frames_of(service.result(ME, job_id).video))
    mine = put(service, ME, "video", film)
    assert service.uploads.facts(ME, mine).has_recipe
    assert service.restored(ME, mine).form == service.queue.form(ME, job_id)

    put(service, YOU, "video", media / "clip.mp4")
    put(service, YOU, "sound", media / "fire.wav")
    for kind in ("video", "recipe"):
        told = service.restored(YOU, put(service, YOU, kind, film))
        assert told.left_out == ()
        (mask,) = told.form.masks
        carried = read_mask_image(service.uploads.find(YOU, mask.file).path, (64, 96))
        np.testing.assert_array_equal(carried, read_mask_image(media / "disc.png", (64, 96)))
    assert not service.uploads.facts(YOU, told.form.video).has_recipe


def test_a_saved_film_carries_the_masks_of_every_sound(service, short_form, media, tmp_path):
    painted = [{"frame": 0, "file": put(service, ME, "mask", media / "disc.png")}]
    also = [{"effect": "rain", "masks": painted, "track": True}, {"effect": "sea", "keep": painted}]
    job_id = service.submit(ME, short_form(service, effect="fire", also=also))
    assert wait(service, ME, job_id).state == "done"
    film = saved(service, job_id, tmp_path / "film.mp4")
    put(service, YOU, "video", media / "clip.mp4")
    put(service, YOU, "sound", media / "fire.wav")
    told = service.restored(YOU, put(service, YOU, "recipe", film))
    assert told.left_out == ()
    rain, sea = told.form.also
    assert rain.track
    for mask in (*rain.masks, *sea.keep):
        carried = read_mask_image(service.uploads.find(YOU, mask.file).path, (64, 96))
        np.testing.assert_array_equal(carried, read_mask_image(media / "disc.png", (64, 96)))
    assert len(rain.masks) == len(sea.keep) == 1


def test_a_film_whose_recipe_is_damaged_is_a_film(service, short_form, tmp_path):
    job_id = service.submit(ME, short_form(service))
    assert wait(service, ME, job_id).state == "done"
    whole = saved(service, job_id, tmp_path / "whole.mp4").read_bytes()
    for cut in (1, 30, 200):
        film = tmp_path / f"cut{cut}.mp4"
        film.write_bytes(whole[:-cut])
        assert not service.uploads.facts(YOU, put(service, YOU, "video", film)).has_recipe


def test_a_recipe_that_is_none_is_told_in_a_line(service, media, tmp_path):
    film = tmp_path / "odd.mp4"
    for content in ("[]", "{", '{"request": 3}', "[" * 50_000):
        film.write_bytes((media / "clip.mp4").read_bytes() + recipe_box(content))
        with pytest.raises(ConfigError, match=r"^[^\n]*odd\.mp4"):
            service.restored(ME, put(service, ME, "video", film))


def test_what_is_kept_and_added_is_left_alone_and_comes_back(service, short_form, media):
    disc = service.uploads.keep(ME, "mask", (media / "disc.png").read_bytes(), "disc.png")
    repairs = {"keep": [{"frame": 1, "file": disc}], "add": ["background"]}
    form = short_form(service, box=(0, 0, 0.9, 1), effect="rain", **repairs)
    outline = service.outline(ME, form)
    assert (outline[32, 48], outline[32, 8]) == (0, 255)
    job = wait(service, ME, service.submit(ME, form))
    assert job.state == "done", job.error
    recipe = service.uploads.keep(YOU, "recipe", service.recipe(ME, job.id).encode(), "a.json")
    restored = service.restored(YOU, recipe).form
    assert (restored.add, restored.keep[0].frame) == (("background",), 1)
    with pytest.raises(ValueError, match="a path names no file here"):
        short_form(service, keep=[str(media / "disc.png")])
