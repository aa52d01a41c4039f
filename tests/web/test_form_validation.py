import json
from contextlib import closing

import numpy as np
import pytest

import media_factory as make
from soundini.base.generators import finish
from soundini.editing.models import ModelCache
from soundini.errors import ConfigError, MaskError, MediaError, SoundiniError
from soundini.web.errors import MissingError, field_of
from soundini.web.form import EditForm, PaintedMask
from soundini.web.job_runner import preparing_excerpt

from .conftest import ME, YOU, frames_of, overlay_of, painted, wait


@pytest.mark.long
@pytest.mark.parametrize(
    ("fields", "words"),
    [
        ({"video": ""}, "choose a video first"),
        ({"sound": ""}, "choose a sound first"),
        ({"preset": "nosuch"}, "there is no preset 'nosuch'"),
        ({"settings": ("nosuch=1",)}, "unknown setting nosuch"),
        ({"settings": ("compute.device=cuda",)}, "the server's to choose"),
        ({"settings": (' compute ={"device":"cpu"}',)}, "the server's to choose"),
        ({"settings": ("region.size=2048",)}, "region.size: 2048 is more than the 512"),
        ({"settings": ('region={"size":2048}',)}, "region.size: 2048 is more than the 512"),
        (
            {
                "method": "blended-diffusion",
                "settings": ("sampling.steps=1000", "blended.candidates=8"),
            },
            "steps: 8000",
        ),
        ({"settings": ("sampling.steps=NaN",)}, "sampling.steps"),
        ({"heard_as": "rian"}, "there is no sound 'rian'; the models know one, two"),
        ({"heard_as": "rain=0"}, "sound.heard_as"),
        ({"start": "24"}, "no frame at 24"),
        ({"start": "1.0s"}, "no frame at 1.0s"),
        ({"start": "9", "end": "9"}, "from 9 to 9 is empty"),
        ({"start": "0.9s", "end": "0.2s"}, "from 0.9s to 0.2s is empty"),
        ({"start": "9", "end": "0s"}, "from 9 to 0s is empty"),
        ({"box": (-0.9, 0.1, 0.2, 0.2)}, "is outside the 96x64 frame"),
    ],
)
def test_forms_that_are_refused_at_once(shared, form_for, fields, words):
    with pytest.raises(SoundiniError) as caught:
        shared.submit(ME, form_for(shared).model_copy(update=fields))
    assert words in str(caught.value)
    assert shared.queue.jobs(ME) == []


@pytest.mark.long
def test_what_a_visitor_says_the_sound_is_reaches_the_edit(service, short_form):
    assert service.sound_classes == ("one", "two")
    form = short_form(service, heard_as="0s:two,0.5s:one")
    job_id = service.submit(ME, form)
    done = wait(service, ME, job_id)
    assert done.state == "done"
    recipe = json.loads(service.result(ME, job_id).recipe.read_text())
    assert recipe["sound"]["heard_as"] == "0s:two,0.5s:one"


@pytest.mark.long
def test_a_videos_own_sound_stays_with_its_pictures(service, form_for, tmp_path, monkeypatch):
    """In what is heard along a part, and in a preview of one frame of it."""
    monkeypatch.setattr("soundini.editing.request.part.QUICK_FRAMES", 0)
    path = make.write_video(
        tmp_path / "own.mp4", 48, audio=make.clicks(2.0, (0.25, 1.5)), options={"g": "12"}
    )
    with path.open("rb") as file:
        video = service.uploads.add(ME, "video", file, "own.mp4")
    fields = {"video": video.id, "sound": "self", "start": "1s", "end": "48"}
    form = form_for(service).model_copy(update=fields)
    heard = service.hear(ME, form)
    loudest = heard.peaks.index(max(heard.peaks)) / len(heard.peaks)
    assert loudest * heard.seconds == pytest.approx(0.5, abs=0.05)
    few = form.model_copy(update={"scope": "frame", "at": 36, "start": "10"})
    request = service.edit_request(ME, few, tmp_path)
    with closing(finish(preparing_excerpt(request, few, ModelCache()))) as edit:
        assert edit.track.strength[0] > 0.3  # at the second click


def test_a_mask_of_another_size_is_refused_at_once(service, form_for, tmp_path):
    path = make.write_image(tmp_path / "small.png", make.disc_mask((32, 48)))
    form = form_for(service, box=None, masks=(painted(service, path, 0),))
    with pytest.raises(MaskError, match=r"small\.png is 48x32, the video 96x64"):
        service.submit(ME, form)
    with pytest.raises(MaskError, match="48x32"):
        overlay_of(service, form)


def test_two_masks_on_one_frame():
    masks = [PaintedMask(frame=1, file=c * 32) for c in "ab"]
    with pytest.raises(ValueError, match="two masks are painted on one frame"):
        EditForm(masks=tuple(masks))


@pytest.mark.long
def test_the_overlay_shows_the_mask_where_the_edit_will_be(service, form_for, media, tmp_path):
    moved = make.write_image(tmp_path / "moved.png", np.roll(make.disc_mask(), 20, 1))
    masks = (painted(service, media / "disc.png", 0), painted(service, moved, 23))
    form = form_for(service, box=None, masks=masks)
    path = overlay_of(service, form.model_copy(update={"sound": ""}))
    drawn, source = frames_of(path), np.stack(make.moving_frames(24))
    assert len(drawn) == 24
    for index, column in ((0, 48), (23, 68)):  # inside is tinted, outside is dimmed to 0.55
        spot = slice(27, 37), slice(column - 4, column + 4)
        assert drawn[index][spot].mean() > 0.65 * source[index][spot].mean()
        far = drawn[index][:, :24].mean() / source[index][:, :24].mean()
        assert far == pytest.approx(0.55, abs=0.03)
    assert overlay_of(service, form) == path
    assert service.overlays.find(ME, path.stem) == path
    with pytest.raises(MissingError):
        service.overlays.find(YOU, path.stem)


def test_what_is_heard_follows_the_sound(service, form_for):
    form = form_for(service, box=None)
    heard = service.hear(ME, form)
    assert heard.seconds == pytest.approx(1.0)
    assert len(heard.times) == len(heard.envelope)
    assert heard.envelope[0] < 0.6 < 0.9 < heard.envelope[-1]
    assert np.mean(heard.peaks[:100]) < 0.5 * np.mean(heard.peaks[-100:])
    assert heard.classes
    for moment, shares in heard.classes:
        assert 0 < moment < 1
        assert sum(shares.values()) == pytest.approx(1, abs=0.01)
        assert list(shares.values()) == sorted(shares.values(), reverse=True)
    half = service.hear(ME, form.model_copy(update={"start": "12"}))
    assert half.seconds == pytest.approx(0.5)
    own = service.hear(ME, form.model_copy(update={"sound": "self"}))
    assert max(own.peaks) == pytest.approx(1, abs=0.05)


@pytest.mark.long
def test_recipes_and_videos_made_here_give_their_form_back(service, form_for, media):
    masks = (painted(service, media / "disc.png", 3),)
    form = form_for(service, box=None, masks=masks, seed=7, strength=1.5, preset="quality", end="4")
    job_id = service.submit(ME, form)
    assert wait(service, ME, job_id).state == "done"
    result = service.result(ME, job_id)

    def dropped(path, owner):
        with path.open("rb") as stream:
            file = service.uploads.add(owner, "recipe", stream, path.name)
        return service.restored(owner, file.id).form

    assert dropped(result.recipe, ME) == form
    assert dropped(result.video, ME) == form
    with pytest.raises(MissingError, match="has no layer"):
        service.layer(ME, job_id)
    with pytest.raises(ConfigError, match=r"edit\.mp4 was not made here"):
        dropped(result.video, YOU)
    empty = dropped(result.recipe, YOU)
    assert (empty.video, empty.sound, empty.masks) == ("", "", ())
    theirs = form_for(service, YOU)
    found = dropped(result.recipe, YOU)
    assert (found.video, found.sound) == (theirs.video, theirs.sound)
    assert (found.seed, found.preset, found.end) == (7, "quality", "4")
    found = found.model_copy(update={"box": (0, 0, 0.5, 0.5)})
    recipe = service.edit_request(YOU, found, service.folder).recipe
    assert (
        recipe.model_dump(mode="json") == json.loads(result.recipe.read_text())["request"]["recipe"]
    )


def test_what_is_no_recipe(service, tmp_path):
    for text in ('{"a": 1}', '{"request": 3}', "{" * 9):
        (tmp_path / "r.json").write_text(text)
        with (
            pytest.raises((ConfigError, MediaError)) as caught,
            (tmp_path / "r.json").open("rb") as f,
        ):
            service.restored(ME, service.uploads.add(ME, "recipe", f, "r.json").id)
        assert str(service.folder) not in str(caught.value)


@pytest.mark.parametrize(
    ("change", "field"),
    [
        ({"video": ""}, "video"),
        ({"video": "0" * 32}, "video"),
        ({"sound": ""}, "sound"),
        ({"sound": "0" * 32}, "sound"),
        ({"box": None, "masks": ({"frame": 0, "file": "0" * 32},)}, "masks"),
        ({"settings": ("sampling.steps=none",)}, "settings"),
        ({"settings": ("compute.chunk=2",)}, "settings"),
        ({"preset": "slow"}, "settings"),
        ({"start": "30"}, "start"),
        ({"start": "2", "end": "1"}, "start"),
        ({"heard_as": "nonsense"}, "heard_as"),
    ],
)
def test_an_error_says_which_field_it_is_about(shared, form_for, change, field):
    form = EditForm.model_validate({**form_for(shared).model_dump(), **change})
    with pytest.raises(SoundiniError) as refused:
        shared.submit(ME, form)
    assert field_of(refused.value) == field


@pytest.mark.long
def test_a_job_that_fails_says_which_field_it_is_about(service, form_for, media, tmp_path):
    outside = make.write_image(tmp_path / "m.png", np.roll(make.disc_mask(radius=3), 30, 0))
    drawn = painted(service, outside, 0)
    form = form_for(service, box=None, masks=(drawn,), dilate=-20)
    job = wait(service, ME, service.submit(ME, form))
    assert (job.state, job.field) == ("failed", "masks")
