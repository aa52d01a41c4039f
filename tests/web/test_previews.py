import numpy as np
import pytest

import media_factory as make
from soundini.base.generators import finish
from soundini.editing.files import prepare_edit
from soundini.editing.models import ModelCache
from soundini.editing.request.mattes import NO_FINE_MATTES
from soundini.web import jobs
from soundini.web.job_runner import preparing_excerpt
from thinning import extra

from .conftest import ME, QUICK, SLOW, follow, frames_of, painted, running, wait

pytestmark = pytest.mark.long

WARNING = (
    "nothing is heard after 0.2 s of 1.0 s, so the edit fades out; "
    "sound.loop=true repeats a short sound"
)


@pytest.mark.parametrize(("scope", "frames"), [("frame", 1), ("eight", 8)])
def test_a_preview_is_of_the_frames_that_were_asked_for(service, form_for, scope, frames):
    job_id = service.submit(ME, form_for(service, scope=scope, at=21))
    assert wait(service, ME, job_id).summary.frames == frames
    result = service.result(ME, job_id)
    whole = make.moving_frames(24)
    first = frames_of(result.source)
    assert len(first) == frames
    assert make.psnr(first[0], whole[24 - 8 if frames == 8 else 21]) > 25


@pytest.mark.parametrize("sound", ["short", "late"])
def test_a_preview_where_nothing_is_heard_says_so(service, form_for, tmp_path, sound):
    """Where the sound has not begun for long, or is over, and where it just is."""
    noise = np.random.default_rng(0).uniform(-0.6, 0.6, (1, 9600)).astype(np.float32)
    path = make.write_sound(tmp_path / "short.wav", noise, 48_000)
    with path.open("rb") as stream:
        short = service.uploads.add(ME, "sound", stream, path.name).id
    late = () if sound == "short" else ("sound.offset=0.7",)
    form = form_for(service, settings=(*QUICK, "sound.release=0.01", *late))
    form = form.model_copy(update={"sound": short, "scope": "frame"})
    for at in (12, 23) if sound == "short" else (0, 10):
        job_id = service.submit(ME, form.model_copy(update={"at": at}))
        job = wait(service, ME, job_id)
        assert job.state == "failed"
        assert str(job.error).startswith("nothing is heard at this moment")
    loop = form.model_copy(update={"at": 23, "settings": (*form.settings, "sound.loop=true")})
    assert wait(service, ME, service.submit(ME, loop)).state == "done"
    whole = form.model_copy(update={"scope": "all", "effect": "rain"})
    done = wait(service, ME, service.submit(ME, whole))
    warnings = [str(each) for each in done.summary.warnings if each != NO_FINE_MATTES]
    assert warnings[:1] == ([] if late else [WARNING])


@pytest.mark.parametrize(
    "masks", [extra("box"), "tracked box", extra("held"), "tracked", "box and painted"]
)
def test_a_preview_sees_and_hears_what_the_whole_does(service, form_for, media, tmp_path, masks):
    fields = {"box": None} if masks in ("held", "tracked") else {}
    if masks != "box" and masks != "tracked box":
        moved = np.roll(make.disc_mask(), (4, 9), (0, 1))
        path = make.write_image(tmp_path / "moved.png", moved)
        fields["masks"] = (
            painted(service, media / "disc.png", 4),
            painted(service, path, 13),
        )
    form = form_for(service, track="tracked" in masks, start="2", **fields)
    request = service.edit_request(ME, form, tmp_path)
    models = ModelCache()
    whole = prepare_edit(request, models.open(request))
    for frame in (2, 9, 23):
        preview = form.model_copy(update={"scope": "frame", "at": frame})
        part = finish(preparing_excerpt(request, preview, models))
        index = frame - whole.frames[0]
        assert part.frames == [frame]
        masks_here, masks_there = (edit.passes[0].region.masks for edit in (part, whole))
        np.testing.assert_allclose(masks_here[0], masks_there[index], atol=0.02)
        assert part.track.strength[0] == pytest.approx(whole.track.strength[index], abs=0.05)
        part.close()
    whole.close()


def test_a_preview_where_the_mask_is_not(service, form_for):
    job_id = service.submit(ME, form_for(service, scope="frame", at=30))
    job = wait(service, ME, job_id)
    assert job.state == "failed"
    assert "frame 30 is not in the part that is edited, 0 to 23" in str(job.error)


def test_a_preview_overtakes_an_edit_which_then_goes_on(service, form_for, monkeypatch):
    monkeypatch.setattr(jobs, "MIN_TURN_SECONDS", 0.0)
    edit = service.submit(ME, form_for(service, settings=SLOW))
    before = running(service, ME, edit).step
    later = service.submit(ME, form_for(service))
    preview = service.submit(ME, form_for(service, scope="frame"))
    assert wait(service, ME, preview).state == "done"
    assert service.queue.job(ME, later).state == "queued"
    known = service.queue.news(ME, edit, 0)[0]
    assert "queued" in [job.state for _, job in known[1:]]
    steps = [job.step for _, job in known]
    assert steps == sorted(steps)
    after = next(job for job in follow(service, ME, edit, known[-1][0]) if job.losses)
    assert (after.state, after.step >= before) == ("running", True)
    for job_id in (later, edit):
        service.queue.cancel(ME, job_id)
    assert wait(service, ME, edit).state == "cancelled"


@pytest.mark.parametrize("end", ["cancel", "delete"])
def test_an_edit_is_stopped_while_it_waits_for_a_preview(service, form_for, monkeypatch, end):
    monkeypatch.setattr(jobs, "MIN_TURN_SECONDS", 0.0)
    edit = service.submit(ME, form_for(service, settings=SLOW, end="4"))
    running(service, ME, edit)

    def stopping(*arguments):
        getattr(service.queue, end)(ME, edit)
        return preparing_excerpt(*arguments)

    monkeypatch.setattr("soundini.web.job_runner.preparing_excerpt", stopping)
    assert wait(service, ME, service.submit(ME, form_for(service, scope="frame"))).state == "done"
    assert wait(service, ME, service.submit(ME, form_for(service, end="2"))).state == "done"
    left = [job.state for job in service.queue.jobs(ME) if job.id == edit]
    assert left == (["cancelled"] if end == "cancel" else [])
    assert any(service.folder.glob(f"owners/*/jobs/{edit}")) == (end == "cancel")
