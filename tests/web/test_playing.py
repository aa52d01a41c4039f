"""The drawn frames of an edit, as a visitor plays them."""

import io
import json
import struct
from contextlib import closing

import av
import numpy as np
import pytest
from PIL import Image

import media_factory as make
from soundini.base.generators import finish
from soundini.base.resize import shrink
from soundini.config.presets import load_preset
from soundini.editing.files import preparing_edit
from soundini.editing.inputs import Reading
from soundini.editing.request.edit import EditRequest
from soundini.errors import ConfigError
from soundini.events import FrameDone
from soundini.media.sound import load_sound
from soundini.media.synthetic.sounds import crackle
from soundini.media.video import Video
from soundini.web.errors import MissingError
from soundini.web.form import EditForm
from soundini.web.frame_player import FramePlayer
from soundini.web.service import EditService
from thinning import extra

from .conftest import ME, YOU, follow, frames_of, painted, serving, synthetic, wait

pytestmark = pytest.mark.long


@pytest.fixture(scope="module")
def service(tmp_path_factory):
    """A service with models that draw effects."""
    service = EditService(tmp_path_factory.mktemp("web"))
    yield service
    service.close()


@pytest.fixture(scope="module")
def form(service, tmp_path_factory):
    folder = tmp_path_factory.mktemp("media")
    clip = make.write_video(folder / "field.mp4", [make.field() // 3] * 12, fps=12)
    sound = make.write_sound(folder / "fire.wav", crackle(1.0).samples, 44_100)
    ids = {}
    for kind, path in (("video", clip), ("sound", sound)):
        with path.open("rb") as stream:
            ids[kind] = service.uploads.add(ME, kind, stream, path.name).id
    return EditForm(**ids, heard_as="fire")


def rgb(jpeg):
    return np.asarray(Image.open(io.BytesIO(jpeg))).astype(int)


def test_frames_come_in_order_from_where_one_stands(service, form):
    frames = dict(service.play(ME, form.model_copy(update={"at": 5})))
    assert list(frames) == [*range(5, 12), *range(5)]
    again = dict(service.play(ME, form))
    assert list(again) == list(range(12))
    assert again == frames


def test_frames_are_drawn_once(service, form, monkeypatch):
    list(service.play(ME, form))
    monkeypatch.setattr("soundini.web.frame_player.FramePlayer._plan", None)
    assert len(list(service.play(ME, form))) == 12


def test_a_stopped_play_goes_on_where_it_was(service, form):
    form = form.model_copy(update={"seed": 3})
    frames = service.play(ME, form)
    first = next(frames)
    frames.close()
    assert dict(service.play(ME, form))[0] == first[1]


def test_half_the_strength_is_half_the_effect(service, form):
    source = make.field() // 3
    change = {}
    for strength in (0.0, 0.5, 1.0):
        pictures = dict(service.play(ME, form.model_copy(update={"strength": strength})))
        change[strength] = np.mean(
            [np.abs(rgb(jpeg) - source).mean() for jpeg in pictures.values()]
        )
    assert change[0.0] < 0.2 * change[1.0]
    assert change[0.5] < 0.8 * change[1.0]


def test_a_frame_with_a_mask_comes_before_the_mask_is_followed(service, form, tmp_path):
    mask = np.zeros(make.field().shape[:2], np.uint8)
    mask[40:, 40:] = 255
    make.write_image(tmp_path / "mask.png", mask)
    followed = {"masks": (painted(service, tmp_path / "mask.png", 3),), "track": True}
    frames = list(service.play(ME, form.model_copy(update={"at": 3, **followed})))
    assert [number for number, _ in frames] == [3, *range(3, 12), *range(3)]
    still, first = (rgb(jpeg) for _, jpeg in frames[:2])
    assert np.abs(still - first).mean() < 0.5 * np.abs(first - make.field() // 3).mean()
    assert len(list(service.play(ME, form.model_copy(update=followed)))) == 12


def test_a_single_picture_shows_the_effect_where_it_plays(service, form):
    for number, jpeg in service.play(ME, form):
        if number == 9:
            played = rgb(jpeg)
    one = form.model_copy(update={"scope": "frame", "at": 9, "method": "drawn"})
    job = wait(service, ME, service.submit(ME, one))
    picture = service.thumbnail(ME, job.id).astype(int)
    source = make.field() // 3
    assert np.abs(picture - played).mean() < 0.3 * np.abs(played - source).mean()


def test_trimming_reads_nothing_again_and_shows_what_is_downloaded(service, form, monkeypatch):
    list(service.play(ME, form, side=64))
    part = form.model_copy(update={"start": "3", "end": "10", "at": 8})
    with monkeypatch.context() as patch:
        patch.delattr("soundini.scene.camera.CameraPath.add")
        played = rgb(dict(service.play(ME, part))[8])
    job = wait(service, ME, service.submit(ME, part))
    saved = frames_of(service.result(ME, job.id).video)[5].astype(int)
    assert np.abs(saved - played).mean() < 0.3 * np.abs(played - make.field() // 3).mean()


def test_a_draft_shows_a_thing_as_far_as_it_is_followed(service, form, tmp_path):
    plain = make.field()
    ball = np.where(make.disc_mask(plain.shape[:2])[..., None] > 0, np.uint8([200, 30, 30]), plain)
    clip = make.write_video(tmp_path / "ball.mp4", [ball] * 6 + [plain] * 6, fps=12)
    video = service.uploads.keep(ME, "video", clip.read_bytes(), clip.name)
    form = form.model_copy(update={"video": video, "object": "0.5,0.5@2", "at": 2})
    outline = service.outline(ME, form) > 127
    assert (outline == (ball != plain).any(-1)).mean() > 0.95

    def burning():
        pictures = dict(service.play(ME, form, draft=True))
        return [n for n in range(6) if np.abs(rgb(pictures[n]) - ball).mean() > 6]

    assert burning() == [2]
    first, *_, last = service.follow(ME, form)
    assert (first.share, first.followed) == (0, ((2, 3),))
    assert (last.share, last.followed, last.lost) == (1, ((0, 12),), ((6, 12),))
    assert set(burning()) >= {2, 3, 4, 5}
    with pytest.raises(MissingError):
        service.outline(YOU, form)
    with pytest.raises(ConfigError, match="click the object"):
        next(service.follow(ME, form.model_copy(update={"object": None})))


def test_a_silent_part_has_no_frames(service, form):
    silent = form.model_copy(update={"settings": ("sound.offset=30",)})
    assert list(service.play(ME, silent)) == []


def test_they_are_streamed(service, visitor, tmp_path):
    with serving(service) as address:
        client = visitor(address)
        form = client.post("/api/v1/examples/fire").json()
        content = client.post("/api/v1/plays", json={**form, "at": 3, "end": "6"}).content
        refused = client.post("/api/v1/plays", json={**form, "sound": ""})
        picture = client.get("/api/v1/examples/fire/picture.jpg")
    assert (refused.status_code, refused.json()["field"]) == (400, "sound")
    assert Image.open(io.BytesIO(picture.content)).size == (640, 272)
    numbers = []
    while content:
        number, size = struct.unpack(">II", content[:8])
        assert content[8:10] == b"\xff\xd8"
        numbers.append(number)
        content = content[8 + size :]
    assert numbers == [3, 4, 5, 0, 1, 2]


def test_a_following_that_finds_nothing_ends_with_the_problem(service, visitor):
    with serving(service) as address:
        client = visitor(address)
        form = client.post("/api/v1/examples/fire").json()
        late = {"video": form["video"], "end": "6", "object": "0.5,0.5@1.5s"}
        answer = client.post("/api/v1/followings", json=late)
    first, *_, last = map(json.loads, answer.iter_lines())
    assert (answer.status_code, first["share"]) == (200, 0)
    assert "0.5,0.5@1.5s" in last["detail"]


def test_fewer_and_smaller_frames_show_the_same_edit(service, form):
    fine = dict(service.play(ME, form))
    coarse = dict(service.play(ME, form.model_copy(update={"at": 5}), side=64, step=3))
    assert list(coarse) == [5, 8, 11, 0, 3]
    assert max(rgb(coarse[8]).shape) == 64
    fewer = dict(service.play(ME, form, side=799, step=3))
    differences = {number: np.abs(rgb(fewer[9]) - rgb(fine[number])).mean() for number in fine}
    assert min(differences, key=differences.get) == 9


def test_a_bang_within_the_first_frame_bursts_in_the_picture_of_an_explosion(service, form):
    plain = service.frame(ME, form.video, 2, 256).astype(int)
    assert np.abs(service.effect_picture(ME, form.video, 2, "explosion") - plain).mean() > 10


def test_an_effect_has_a_picture_and_a_synthetic_sound(service, form):
    plain = service.frame(ME, form.video, 2, 256).astype(int)
    snow, fire = (service.effect_picture(ME, form.video, 2, name) for name in ("snow_wind", "fire"))
    assert np.abs(snow - plain).mean() > 5
    assert np.abs(snow.astype(int) - fire).mean() > 5
    with pytest.raises(MissingError):
        service.effect_picture(YOU, form.video, 2, "fire")
    sound = synthetic(service, "snow_wind", 1)
    assert sound.label == "snow and wind (synthetic).wav"
    assert synthetic(service, "snow_wind", 1).id == sound.id
    bang = load_sound(service.uploads.find(ME, synthetic(service, "explosion", 2, [1.5]).id).path)
    assert np.flatnonzero(bang.samples[0])[0] / bang.sample_rate == pytest.approx(1.5, abs=0.01)
    styles = [
        service.effect_picture(ME, form.video, 2, "music", [f"style={s}"])
        for s in ("lights", "glitch")
    ]
    assert np.abs(styles[0].astype(int) - styles[1]).mean() > 3
    with pytest.raises(ConfigError, match="rian"):
        synthetic(service, "rian", 1)


@pytest.mark.parametrize(("name", "codec"), [("a.mts", "libx264"), ("a.mov", "mjpeg")])
def test_a_copy_for_browsers_has_the_same_frames_and_sound(service, tmp_path, name, codec):
    pixels = "yuv420p" if codec == "libx264" else "yuvj444p"
    clip = make.write_video(
        tmp_path / name,
        12,
        codec=codec,
        pixel_format=pixels,
        options={},
        audio=make.tone(0.5),
        audio_codec="ac3",
    )
    with clip.open("rb") as stream:
        file = service.uploads.add(ME, "video", stream, name)
    copy = service.playable(ME, file.id)
    with av.open(str(copy)) as container:
        assert [stream.codec_context.name for stream in container.streams] == ["h264", "aac"]
    assert list(Video(copy).times()) == list(Video(clip).times())
    assert Video(copy).info.pixel_format in ("yuv420p", "yuvj420p")


def test_a_stored_video_is_decoded_before_it_plays(service, form, tmp_path, monkeypatch):
    monkeypatch.setattr("soundini.web.preview_footage._MAX_WAIT_SECONDS", 0)
    clip = make.write_video(tmp_path / "stored.mp4", 3, size=(600, 900))
    video = service.uploads.keep(ME, "video", clip.read_bytes(), clip.name)
    form = form.model_copy(update={"video": video})
    list(service.read(ME, form))
    service._player = FramePlayer(service._open, service.models)  # restarted
    monkeypatch.setattr("soundini.scene.camera.CameraPath.add", None)
    assert list(service.read(ME, form))[-1] == 1
    monkeypatch.setattr("soundini.web.small_frames.open_again", None)
    assert len(list(service.play(ME, form, 64))) == 3


def test_every_class_that_is_heard_can_be_said(service, form):
    guesses = service.hear(ME, form).guesses
    assert (next(iter(guesses)), len(guesses)) == ("fire", 3)
    for said in (*guesses, "bee"):
        job = service.submit(ME, form.model_copy(update={"heard_as": said, "scope": "frame"}))
        service.queue.delete(ME, job)
    with pytest.raises(ConfigError, match="the nearest is bee"):
        service.submit(ME, form.model_copy(update={"heard_as": "beee"}))


def test_a_film_is_cut_only_within_itself(service, form):
    film = wait(service, ME, service.submit(ME, form.model_copy(update={"start": "9"}))).id
    longer = form.model_copy(update={"film": film, "start": "8"})
    assert "not in the generated" in str(wait(service, ME, service.submit(ME, longer)).error)
    shorter = longer.model_copy(update={"start": "11", "heard_as": "rain"})
    cut = wait(service, ME, service.submit(ME, shorter)).id
    frames = service.thumbnail(ME, cut).astype(int), service.thumbnail(ME, film, index=2)
    assert np.abs(frames[0] - frames[1]).mean() < 2


def test_a_large_video_is_drawn_smaller(service, form, tmp_path):
    """Its frames keep their numbers, and the effect stays in the painted mask."""
    field = np.asarray(Image.fromarray(make.field() // 3).resize((1400, 800)))
    clip = make.write_video(tmp_path / "large.mp4", [field] * 6, fps=12)
    mask = np.zeros((800, 1400), np.uint8)
    mask[:, 700:] = 255
    make.write_image(tmp_path / "right.png", mask)
    with clip.open("rb") as stream:
        video = service.uploads.add(ME, "video", stream, "large.mp4").id
    painted_mask = painted(service, tmp_path / "right.png", 2)
    large = form.model_copy(update={"video": video, "start": "2", "masks": (painted_mask,)})
    pictures = dict(service.play(ME, large.model_copy(update={"at": 4})))
    assert list(pictures) == [4, 5, 2, 3]
    small = np.asarray(Image.fromarray(field).resize((800, 457)))
    change = np.abs(rgb(pictures[4]) - small).mean(-1)
    assert change[:, 440:].mean() > 5 * change[:, :330].mean()


@pytest.mark.parametrize("kind", ["fire", extra("thunderstorm")])
def test_effects_are_played_where_they_are_in_the_original(tmp_path, kind):
    field = np.asarray(Image.fromarray(make.field()).resize((512, 288)))
    original = EditRequest(
        video=make.write_video(tmp_path / "a.mp4", [np.roll(field, 9 * n, 1) for n in range(4)]),
        sound=str(make.write_sound(tmp_path / "sound.wav", crackle(1.0).samples, 44_100)),
        output=tmp_path / "out.mp4",
        start="2",
        recipe=load_preset("fast").replace(effect__name=kind),
    )
    changes = []
    for side in (None, 256):
        with closing(finish(preparing_edit(original, reading=Reading(side=side)))) as edit:
            sources = [frame.rgb for frame in edit.sources()]
            *_, last = (event for event in edit.run(sources) if isinstance(event, FrameDone))
        changes.append(shrink(last.rgb.astype(np.float32) - sources[-1], (16, 9)).ravel())
    assert np.corrcoef(changes)[0, 1] > 0.9


def test_a_drawn_edit_reports_its_frames_and_has_no_warp_error(service, form):
    told = list(follow(service, ME, service.submit(ME, form)))
    shown = [job for job in told if job.step and job.state == "running"]
    assert all(job.steps == 12 and job.preview_box == (0, 0, 1, 1) for job in shown)
    assert shown[-1].step == 12
    summary = told[-1].summary
    assert (summary.temporal, summary.flicker, summary.seams) == (None, None, None)
    assert summary.mattes == "quick"


def test_fine_frames_come_only_if_the_download_takes_fine_mattes(service, form, monkeypatch):
    from soundini.editing import inputs
    from soundini.editing.request import mattes

    named = EditForm(video=form.video, effect="rain", region="sky,ground", end="2")
    assert list(service.play(ME, named, fine=True)) == []
    forms = named, *(EditForm(video=form.video, effect=name, end="2") for name in ("sea", "fire"))
    assert [service.choose_mattes(ME, each) for each in forms] == ["missing", "missing", "quick"]
    refined = []
    monkeypatch.setattr(mattes, "has_large_parser", lambda: True)
    monkeypatch.setattr(
        inputs, "FineMattes", lambda plain, _, **__: refined.append(1) or plain.mattes
    )
    assert (len(list(service.play(ME, named))), refined) == (2, [])
    assert (len(list(service.play(ME, named, fine=True))), refined) == (2, [1])
    assert service.choose_mattes(ME, named) == "fine"
