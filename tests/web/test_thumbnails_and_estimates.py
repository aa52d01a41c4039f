"""What can be looked at before an edit and of all edits: thumbnails, prices, examples, names."""

import io
from functools import partial
from types import SimpleNamespace

import numpy as np
import pytest
from PIL import Image

import media_factory as make
from soundini.config.presets import load_preset, override
from soundini.errors import MaskError
from soundini.media.video import Video
from soundini.models.pack import embedded_pack
from soundini.models.packs.debug import debug_pack
from soundini.scene.parts import PARTS
from soundini.web.errors import MissingError
from soundini.web.estimates import LOADING_SECONDS, Estimator
from soundini.web.examples import example_names
from soundini.web.form import EditForm
from soundini.web.overlays import OverlayState
from soundini.web.stored_samples import write_sample_list
from soundini.web.views import OverlayProgress
from thinning import extra

from .conftest import ME, QUICK, YOU, overlay_of, running, wait

KNOWN = {"fire", "rain", "sea", "snow_wind", "thunderstorm", "underwater", "music", "paper"}


def test_a_strip_shows_the_video_from_left_to_right(service, form_for, media):
    video = form_for(service).video
    picture = service.strip(ME, video, 4, 32)
    assert picture.shape == (32, 4 * 48, 3)
    with Video(media / "clip.mp4") as reader:
        frames = [frame.rgb for frame in reader.frames()]
    for place in range(4):
        shown = picture[:, 48 * place : 48 * (place + 1)].astype(int)
        wanted = np.asarray(Image.fromarray(frames[3 + 6 * place]).resize((48, 32))).astype(int)
        assert np.abs(shown - wanted).mean() < 12


def test_a_strip_of_a_long_video_is_sought(tmp_path, service):
    path = make.write_video(tmp_path / "long.mp4", 40, fps=2)
    with path.open("rb") as stream:
        video = service.uploads.add(ME, "video", stream, "long.mp4").id
    assert service.strip(ME, video, 5, 16).shape[0] == 16


def test_a_frame_is_shown_small(service, form_for):
    assert service.frame(ME, form_for(service).video, 3, 48).shape == (32, 48, 3)


def test_a_frame_says_what_it_shows(service, tmp_path):
    path = make.write_video(tmp_path / "field.mp4", [make.field()] * 2)
    with path.open("rb") as stream:
        video = service.uploads.add(ME, "video", stream, path.name).id
    parts = service.parts(ME, video, 1)
    assert (parts[:50] == PARTS.index("sky")).mean() > 0.9
    assert (parts[70:] == PARTS.index("ground")).mean() > 0.9


def test_a_price_follows_the_speed_of_playing():
    estimator = Estimator("embedded")
    estimator.calibrate(embedded_pack())
    prices = []
    for seconds, processor_seconds in ((0.03, 0.03), (0.12, 0.03), (0.06, 0.06)):
        estimator.learn_from_preview(seconds, processor_seconds)
        prices.append(estimator.frames_seconds(load_preset("fast"), 100, 480 * 270, EditForm()))
    idle, busy, costly = prices
    assert busy == pytest.approx(4 * idle)
    assert 1.5 * idle < costly < 2 * idle


@pytest.mark.long
def test_a_price_is_told_once_something_was_measured(service, form_for):
    form = form_for(service, start="0.5s")
    wait(service, ME, service.submit(ME, form_for(service, end="5")))
    price = service.estimate(ME, form)
    assert price.frames == 12
    assert price.part_seconds == pytest.approx(0.5)
    assert price.seconds is not None
    assert 0 < price.seconds < service.estimate(ME, form_for(service)).seconds
    assert service.estimate(ME, form.model_copy(update={"sound": ""})) == price


def test_a_take_is_promised_more_after_a_slow_one_and_less_for_a_clip_that_is_known(monkeypatch):
    monkeypatch.setattr("soundini.web.estimates.slowness", lambda: 3.0)
    monkeypatch.setattr(Estimator, "_take_seconds", lambda *_: 40)
    estimator, recipe = Estimator("embedded"), load_preset("pipeline")
    estimator.calibrate(embedded_pack())
    form = EditForm(video="a" * 32, description="", generate=True, preset="pipeline")

    def promise(**changes):
        facts = SimpleNamespace(width=640, height=360, frame_rate=24)
        edit = SimpleNamespace(
            form=form.model_copy(update=changes),
            facts=facts,
            span=(0, 1),
            recipe=recipe,
            recipes=[recipe],
            frame_count=24,
            edited_frame_count=24,
        )
        return estimator.estimate(edit, 0, has_samples=False)

    first = promise() - 3 * LOADING_SECONDS
    estimator.learn_from_sampling("take", 4)
    estimator.remember_tracked_figures(form)
    assert promise(video="b" * 32) == pytest.approx(2 * first)
    assert promise(seed=1) < 1.66 * first


def test_the_samples_of_a_take_are_found_after_a_restart(service_in, short_form, tmp_path):
    service, sample = service_in(), tmp_path / "sample.safetensors"
    job = wait(service, ME, service.submit(ME, short_form(service)))
    sample.touch()
    write_sample_list(service.queue.find(ME, job.id).folder, [sample])
    service.close()
    service = service_in()

    def is_stored(**changes):
        return service.estimate(ME, job.form.model_copy(update=changes)).is_stored

    assert is_stored(strength=0.5, keep=("animal",))
    assert not is_stored(strength=2)
    assert not is_stored(seed=1)
    sample.unlink()
    assert not is_stored()


def test_a_finished_edit_corrects_the_estimate(monkeypatch):
    monkeypatch.setattr("soundini.sampling.cost.time_network", lambda _: (0.01, 96))
    estimator = Estimator("debug")
    recipe = load_preset("fast")
    pixels, seconds = 960 * 540, partial(estimator.frames_seconds, form=EditForm())
    assert seconds(recipe, 24, pixels) is None
    estimator.calibrate(debug_pack())
    assert seconds(recipe, 24, 4 * pixels) > seconds(recipe, 24, pixels) > 0
    before = seconds(recipe, 24, pixels)
    estimator.learn_from_drawing(recipe, 4, pixels, EditForm(), 100.0)  # too few frames
    assert seconds(recipe, 24, pixels) == before
    estimator.learn_from_drawing(recipe, 24, pixels, EditForm(), 48.0)
    assert seconds(recipe, 12, pixels) == pytest.approx(24.0)
    twice = override(recipe, [f"sampling.steps={2 * recipe.sampling.steps}"])
    assert 24 < seconds(twice, 12, pixels) < 48


@pytest.mark.long
@pytest.mark.parametrize(
    "names", [("fire", "rain"), extra(KNOWN)], ids=["with and without a mask", "all"]
)
def test_examples_are_brought_once_and_are_edited(service_in, names):
    service = service_in()
    assert set(example_names()) == {*KNOWN, "material"}
    for name in names:
        form = service.examples.add_to(ME, name)
        assert form == service.examples.add_to(ME, name)
        assert (form.heard_as, form.generate) == (name.replace("paper", "fire"), name == "paper")
        assert 0.5 < service.hear(ME, form.model_copy(update={"heard_as": ""})).seconds < 3
    with pytest.raises(MissingError):
        service.examples.add_to(ME, "../fire")
    form = service.examples.add_to(YOU, "fire").model_copy(
        update={"settings": QUICK, "scope": "frame", "heard_as": ""}
    )
    assert wait(service, YOU, service.submit(YOU, form)).state == "done"


@pytest.mark.long
def test_a_job_is_renamed_and_its_files_are_named_after_it(live, visitor, media):
    client = visitor(live)
    ids = {
        kind: client.post(
            "/api/v1/files",
            params={"kind": kind, "label": label},
            content=(media / name).read_bytes(),
        ).json()["id"]
        for kind, name, label in (
            ("video", "clip.mp4", "my sea.mp4"),
            ("sound", "fire.wav", "fire.wav"),
        )
    }
    asked = {**ids, "whole_frame": True, "settings": QUICK, "scope": "eight"}
    job_id = client.post("/api/v1/jobs", json=asked).json()["id"]
    client.get(f"/api/v1/jobs/{job_id}/events")
    job = client.get(f"/api/v1/jobs/{job_id}").json()
    assert job["form"]["settings"] == list(QUICK)
    video = client.get(f"/api/v1/jobs/{job_id}/video", params={"download": True})
    assert video.headers["content-disposition"] == 'attachment; filename="my-sea-fire.mp4"'
    picture = client.get(f"/api/v1/jobs/{job_id}/thumbnail.jpg", params={"height": 40})
    with Image.open(io.BytesIO(picture.content)) as image:
        assert image.size == (60, 40)

    told = client.patch(f"/api/v1/jobs/{job_id}", json={"label": "../불 <b>"}).json()
    assert told["label"] == "불 <b>"
    recipe = client.get(f"/api/v1/jobs/{job_id}/recipe").headers["content-disposition"]
    assert recipe == "attachment; filename*=utf-8''%EB%B6%88-b.recipe.json"
    assert client.patch(f"/api/v1/jobs/{job_id}", json={"label": ""}).status_code == 422
    assert visitor(live).patch(f"/api/v1/jobs/{job_id}", json={"label": "x"}).status_code == 404


@pytest.mark.long
def test_a_running_job_tells_where_its_preview_lies(service, form_for):
    steps = ("sampling.steps=200", "region.size=32", "window.frames=4")
    job_id = service.submit(ME, form_for(service, settings=steps))
    job = running(service, ME, job_id)
    assert job.preview_frame is not None
    assert 0 <= job.preview_frame < 24
    left, top, width, height = job.preview_box
    assert 0 <= left <= 0.25
    assert 0 <= top <= 0.2
    assert 0.65 <= left + width <= 1
    assert 0.8 <= top + height <= 1.001
    service.queue.cancel(ME, job_id)
    rested = wait(service, ME, job_id)
    assert (rested.preview_frame, rested.preview_box) == (None, None)


@pytest.mark.parametrize("shape", [{"box": [0.1, 0.1, 0, 0.4]}, {"ellipse": [0.5, 0.5, 0.2, -0.1]}])
def test_a_shape_without_an_area_is_refused(live, visitor, shape):
    answer = visitor(live).post("/api/v1/jobs", json=shape)
    assert answer.status_code == 422
    assert "without an area" in answer.json()["detail"]


def test_the_whole_frame_and_a_shape_at_once_are_refused(live, visitor):
    asked = {"whole_frame": True, "box": [0.1, 0.1, 0.4, 0.4]}
    answer = visitor(live).post("/api/v1/jobs", json=asked)
    assert answer.status_code == 422
    assert "leave one of them out" in answer.json()["detail"]


def test_an_overlay_tells_how_far_it_is_and_is_stopped(service, form_for, monkeypatch):
    form, seen = form_for(service, start="4"), []
    check = OverlayState.raise_if_stopped

    def watched(drawing):
        check(drawing)
        seen.append(service.overlays.state(ME).progress)
        assert service.overlays.state(ME).jpeg(seen[-1].last).startswith(b"\xff\xd8")
        for owner, index in ((ME, 3), (ME, seen[-1].last + 1), (YOU, 4)):
            assert service.overlays.state(owner).jpeg(index) is None
        assert service.overlays.state(YOU).progress == OverlayProgress()
        if len(seen) == 5:
            service.overlays.state(ME).stopped = True

    monkeypatch.setattr(OverlayState, "raise_if_stopped", watched)
    with pytest.raises(MaskError, match="was stopped"):
        overlay_of(service, form)
    assert [told.share for told in seen] == pytest.approx([n / 20 for n in range(1, 6)])
    assert [(told.first, told.last) for told in seen] == [(4, 4 + n) for n in range(5)]
    assert service.overlays.state(ME).progress == OverlayProgress()
    assert service.overlays.state(ME).jpeg(4) is None
    assert not list(service.folder.rglob("overlays/*.mp4"))
    monkeypatch.undo()
    assert overlay_of(service, form).is_file()


def test_the_curve_is_bent_by_hand(service, form_for):
    bend = "sound.envelope_points=0.2s:0,0.5s:-1,0.8s:0"
    plain, bent = (
        service.hear(ME, form_for(service, settings=settings)).envelope
        for settings in ((), (bend,))
    )
    middle = len(plain) // 2
    assert bent[middle] < 0.02 < plain[middle]
    assert (bent[0], bent[-1]) == (plain[0], plain[-1])


def test_the_promise_for_a_material_nears_what_it_takes(monkeypatch):
    monkeypatch.setattr("soundini.web.estimates._product_seconds", lambda: 0.005)
    estimator, recipe = Estimator("embedded"), load_preset("paper-cpu")
    assert 30 < estimator.material_seconds(recipe) < 180
    for _ in range(4):
        estimator.learn_from_sampling("material", 300 / estimator.material_seconds(recipe))
    assert estimator.material_seconds(recipe) == pytest.approx(300, rel=0.15)
