"""A photograph with a sound becomes a film as long as the sound."""

from contextlib import closing

import numpy as np
import pytest
from PIL import ExifTags, Image

import media_factory as make
from soundini import SoundiniError, edit_file, load_preset
from soundini.base.generators import finish
from soundini.editing.files import prepare_edit, preparing_edit
from soundini.editing.inputs import Reading
from soundini.editing.jobs.job import Job
from soundini.editing.request.edit import AddedSound, EditRequest, MaskRequest
from soundini.editing.source import open_source
from soundini.events import FrameDone
from soundini.media import photograph
from soundini.media.photograph import Photograph, is_photograph
from soundini.media.video import Video

PICTURE = make.field()[::2, ::2]
FIRE = load_preset("fast").replace(effect__name="fire")


@pytest.fixture
def asked(tmp_path):
    return EditRequest(
        video=make.write_image(tmp_path / "field.png", PICTURE),
        sound=str(make.write_sound(tmp_path / "tone.wav", make.tone(0.4))),
        output=tmp_path / "out.mp4",
        recipe=FIRE,
    )


def shown(path):
    return next(Photograph(path).frames()).rgb


@pytest.mark.long
def test_the_film_lasts_as_long_as_the_sound_and_plays_it(asked, tmp_path):
    layer = tmp_path / "layer"
    edit_file(asked.video, asked.sound, asked.output, effect="fire", region="ground", layer=layer)
    with Video(asked.output) as film:
        frames = [frame.rgb for frame in film.frames()]
    assert (len(frames), film.info.has_audio, film.info.pixel_format) == (10, True, "yuv420p")
    assert len(list(layer.glob("*.png"))) == 10
    assert make.psnr(frames[4], frames[9]) < 35


@pytest.mark.parametrize(
    ("changes", "frames"),
    [
        ({"end": "2s"}, 50),
        ({"start": "1s"}, 35),
        ({"recipe": FIRE.replace(sound__at="2s", sound__end="0.2s")}, 55),
        ({"sound": ""}, 125),
        ({"sound": "", "recipe": FIRE.replace(sound__times=[8])}, 250),
    ],
)
def test_its_length_follows_the_settings(asked, changes, frames):
    assert len(open_source(asked.model_copy(update=changes))) == frames


def test_the_last_sound_ends_it_even_if_a_shorter_film_was_read(asked):
    later = AddedSound(sound=asked.sound, recipe=FIRE.replace(sound__offset=1))
    reading = Reading()
    for request, frames in ((asked, 10), (asked.model_copy(update={"also": (later,)}), 35)):
        with closing(finish(preparing_edit(request, reading=reading))) as edit:
            assert len(edit.frames) == frames


@pytest.mark.parametrize("suffix", ["jpg", "png", "webp", "tiff"])
def test_it_is_upright_and_has_even_sides(tmp_path, suffix):
    upright = make.field()[:119, :159]
    exif = Image.Exif()
    exif[ExifTags.Base.Orientation] = 6
    path = tmp_path / f"phone.{suffix}"
    Image.fromarray(np.rot90(upright)).save(path, exif=exif)
    assert is_photograph(path)
    assert make.psnr(shown(path), upright[:118, :158]) > 25
    assert Photograph(path).as_taken().info.width == 159


def test_transparency_becomes_black_and_sixteen_bits_keep_their_greys(tmp_path):
    alpha = np.zeros((*PICTURE.shape[:2], 1), np.uint8)
    alpha[:, 40:] = 255
    path = make.write_image(tmp_path / "cut.png", np.dstack([PICTURE, alpha]))
    np.testing.assert_array_equal(shown(path), PICTURE * (alpha > 0))
    assert "transparency" in str(next(Photograph(path).notes))
    Image.fromarray(np.full((32, 32), 100 * 257, np.uint16)).save(tmp_path / "deep.png")
    assert (shown(tmp_path / "deep.png") == 100).all()


def test_a_large_one_is_scaled_down_and_shapes_keep_its_pixels(asked, monkeypatch):
    monkeypatch.setattr(photograph, "LONGEST_SIDE", 40)
    request = asked.model_copy(update={"mask": MaskRequest(box="40,30,40,30")})
    with closing(prepare_edit(request)) as edit:
        box = edit.passes[0].region.bounds[0]
    assert (edit.info.width, edit.info.height) == (40, 30)
    assert (box.x, box.y) == pytest.approx((20, 15), abs=2)


def test_a_stopped_job_gives_the_same_bytes(asked, tmp_path):
    request = asked.model_copy(update={"recipe": FIRE.replace(effect__place="0.3,0.9")})
    edit = prepare_edit(request)
    with Job.create(edit, tmp_path / "job") as job, closing(job.run(edit)) as events:
        next(event for event in events if isinstance(event, FrameDone))
    with Job.open(tmp_path / "job") as job:
        list(job.run(finish(job.preparing())))
    edit_file(asked.video, asked.sound, tmp_path / "whole.mp4", recipe=request.recipe)
    assert asked.output.read_bytes() == (tmp_path / "whole.mp4").read_bytes()


def test_animations_stay_videos(tmp_path):
    first, *others = map(Image.fromarray, make.moving_frames(4))
    first.save(tmp_path / "moving.png", save_all=True, append_images=others)
    assert not is_photograph(tmp_path / "moving.png")


def test_what_is_wrong_is_said_in_one_line(asked, tmp_path, monkeypatch):
    cut = tmp_path / "cut.png"
    cut.write_bytes(asked.video.read_bytes()[:2000])
    tiny = make.write_image(tmp_path / "tiny.png", PICTURE[:8])
    for changes, words in [
        ({"video": cut}, "cannot be decoded"),
        ({"video": tiny}, "smallest size"),
        ({"sound": "self"}, "no sound|no audio"),
        ({"end": "99:00:00"}, "more than the limit"),
        ({"end": "9" * 40}, "more than the limit"),
        ({"end": "soon"}, "neither a frame"),
        ({"end": "0"}, "is empty"),
    ]:
        with pytest.raises(SoundiniError, match=words):
            prepare_edit(asked.model_copy(update=changes))
    monkeypatch.setattr(Image, "MAX_IMAGE_PIXELS", 100)
    with pytest.raises(SoundiniError, match="million pixels"):
        edit_file(make.write_image(tmp_path / "huge.png", PICTURE), asked.sound, asked.output)
