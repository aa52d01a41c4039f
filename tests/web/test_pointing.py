"""Places and times of effects, the things that a click finds, photographs, and drafts of long parts."""

import io
from contextlib import closing

import numpy as np
import pytest
from PIL import Image

import media_factory as make
from soundini.editing.request import mattes
from soundini.errors import ConfigError, MaskError
from soundini.media.synthetic.sounds import crackle
from soundini.media.video import Video
from soundini.scene.masks.images import mask_png
from soundini.scene.mattes import Mattes, ParsedMattes
from soundini.scene.objects.colours import ObjectPicker
from soundini.scene.parser import load_parser
from soundini.scene.parts import PARTS
from soundini.web import frame_player, preview_footage, small_frames
from soundini.web.form import EditForm, FurtherSound
from soundini.web.limits import Limits
from soundini.web.service import EditService

from .conftest import ME, YOU, frames_of, overlay_of, wait

pytestmark = pytest.mark.long


@pytest.fixture(scope="module")
def service(tmp_path_factory):
    with closing(EditService(tmp_path_factory.mktemp("web"), Limits(video_seconds=2))) as service:
        yield service


def keep(service, kind, path):
    return service.uploads.keep(ME, kind, path.read_bytes(), path.name)


@pytest.fixture(scope="module")
def form(service, tmp_path_factory):
    folder = tmp_path_factory.mktemp("media")
    clip = make.write_video(folder / "field.mp4", [make.field() // 3] * 12, fps=12)
    sound = make.write_sound(folder / "fire.wav", crackle(0.4).samples, 44_100)
    ids = {"video": keep(service, "video", clip), "sound": keep(service, "sound", sound)}
    return EditForm(**ids, heard_as="fire", at=2)


def first_picture(frames):
    with closing(frames):
        return np.asarray(Image.open(io.BytesIO(next(frames)[1]))).astype(int)


def test_an_effect_is_where_and_when_the_form_says(service, form):
    storm = {"sound": form.sound, "heard_as": "thunderstorm", "times": "0.25,0.3,0.75"}
    both = EditForm.model_validate({**dict(form), "place": "0.8,0.9@2", "also": [storm]})
    fire = service.marks(ME, both)
    assert fire.times is None
    assert (fire.handle.x, fire.handle.y) == pytest.approx((0.8, 0.9), abs=0.02)
    assert service.marks(ME, both, 1, handle=False).times == (0.25, 0.75)
    with pytest.raises(ConfigError, match="no sound 2"):
        service.marks(ME, both, 2)
    red = first_picture(service.play(ME, both.model_copy(update={"also": ()})))[..., 0]
    assert np.argwhere(red > 200)[:, 1].mean() > 0.65 * red.shape[1]

    job = wait(service, ME, service.submit(ME, both.model_copy(update={"scope": "frame"})))
    for name in (form.video, form.sound):
        file = service.uploads.find(ME, name)
        service.uploads.keep(YOU, file.kind, file.path.read_bytes(), file.label)
    recipe = service.uploads.keep(YOU, "recipe", service.recipe(ME, job.id).encode(), "a.json")
    restored = service.restored(YOU, recipe).form
    assert (restored.place, restored.times) == ("0.8,0.9@2", "auto")
    assert (restored.also[0].place, restored.also[0].times) == ("", storm["times"])


def test_a_photograph_lasts_as_long_as_the_sound(service, form, tmp_path):
    """Its sides are odd, so its film and the masks that are painted on it have another size."""
    Image.fromarray(make.field()[:63, :95]).save(tmp_path / "photo.png")
    photo = keep(service, "video", tmp_path / "photo.png")
    facts = service.uploads.facts(ME, photo)
    assert (facts.is_photograph, facts.size, facts.seconds) == (True, (62, 94), 2)
    assert service.strip(ME, photo, 2, 16).any()
    with Video(service.playable(ME, photo)) as clock:
        assert clock.end >= facts.seconds
    left = np.zeros(facts.size, np.float32)
    left[:, :40] = 1
    masks = [{"frame": 0, "file": service.uploads.keep(ME, "mask", mask_png(left), "a.png")}]
    form = EditForm(video=photo, sound=form.sound, heard_as="rain", masks=masks)
    assert service.hear(ME, form).seconds == pytest.approx(0.4)
    assert len(list(service.play(ME, form))) == service.estimate(ME, form).frames == 10
    assert overlay_of(service, form).is_file()
    job = wait(service, ME, service.submit(ME, form))
    assert frames_of(service.result(ME, job.id).video).shape == (10, 62, 94, 3)
    endless = form.model_copy(update={"end": "900s"})
    assert service.edit_request(ME, endless, tmp_path).end == str(facts.frames)


def test_a_draft_plays_before_its_part_is_read(service, form, monkeypatch):
    monkeypatch.setattr(preview_footage, "_MAX_WAIT_SECONDS", 0)
    monkeypatch.setattr(small_frames, "LARGE", 0)
    form = form.model_copy(update={"end": "11"})
    decoded = []
    frames = Video.frames

    def counted(video, *part):
        for frame in frames(video, *part):
            decoded.append(frame.index)
            yield frame

    monkeypatch.setattr(Video, "frames", counted)
    draft = first_picture(service.play(ME, form, 96, draft=True))
    assert 10 not in decoded
    shares = list(service.read(ME, form))
    assert shares == sorted(shares)
    assert shares[-1] == 1
    decoded.clear()
    exact = first_picture(service.play(ME, form, 96))
    assert decoded == []
    assert min(draft.max(), exact.max()) > 200  # both have flames
    assert list(service.read(ME, form)) == [1]


def test_a_small_thing_is_found_before_the_one_behind_it():
    frame = make.field()
    height, width = frame.shape[:2]
    cup = np.s_[int(0.7 * height) : int(0.85 * height), int(0.4 * width) : int(0.48 * width)]
    frame[cup] = 200, 30, 40
    finder = ObjectPicker(frame, load_parser())
    finder.at = lambda x, y: np.full((height, width), 255, np.uint8)
    found = finder.smaller_at(0.44, 0.78) > 0
    assert found[cup].mean() > 0.9
    assert found.sum() < 1.2 * found[cup].size
    assert not finder.smaller_at(0.5, 0.1).any()


def test_a_form_gives_each_effect_its_object_and_its_time(service, form, tmp_path):
    more = FurtherSound(effect="rain", during="0.2s-0.4s")
    marked = {
        "box": None,
        "masks": (),
        "whole_frame": False,
        "object": "0.5,0.5@3",
        "also": (more,),
    }
    first, second = service.edit_request(ME, form.model_copy(update=marked), tmp_path).per_sound
    assert (first.mask.object, first.recipe.sound.during) == ("0.5,0.5@3", "")
    assert (second.mask.object, second.recipe.sound.during) == (None, "0.2s-0.4s")
    with pytest.raises(MaskError, match="outside the"):
        service.submit(ME, form.model_copy(update={**marked, "object": "900,5"}))


def test_settings_yield_only_to_fields_that_are_set(service, form, tmp_path):
    settings = ("seed=5", "effect.amount=0.5", "region.dilate=3", "region.track=true")
    asked = EditForm.model_validate({**dict(form), "settings": settings, "dilate": 7})
    recipe = service.edit_request(ME, asked, tmp_path).recipe
    assert (recipe.seed, recipe.effect.amount) == (5, 0.5)
    assert (recipe.region.dilate, recipe.region.track) == (7, True)


def test_a_clicked_surface_is_found_by_the_mattes_of_the_download(service, form, monkeypatch):
    class AllWater(ParsedMattes):
        def parts(self, picture):
            return np.eye(len(PARTS), dtype=np.float32)[:, np.full((8, 8), PARTS.index("water"))]

        def follow(self, pictures, *_):
            return (Mattes(self.parts(picture), ()) for picture in pictures)

    quick = service.named_parts(ME, form)
    assert quick.shape == make.field().shape[:2]
    assert (quick == PARTS.index("water")).mean() < 0.5
    monkeypatch.setattr(mattes, "has_large_parser", lambda: True)
    monkeypatch.setattr(frame_player, "FineMattes", lambda plain, _: AllWater(plain.mattes.parser))
    assert (service.named_parts(ME, form) == PARTS.index("water")).all()
    asked = form.model_copy(update={"settings": ("mattes=quick",)})
    assert np.array_equal(service.named_parts(ME, asked), quick)
