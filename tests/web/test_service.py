import json
import shutil
import threading
from contextlib import closing

import numpy as np
import pytest

from soundini.base import store
from soundini.config.migration import records
from soundini.editing.jobs.job import Job
from soundini.errors import ConfigError, MediaError
from soundini.events import StepDone
from soundini.media.video import Video
from soundini.scene import tracking
from soundini.web.errors import BusyError, MissingError

from .conftest import ME, SLOW, YOU, follow, frames_of, running, wait

pytestmark = pytest.mark.long


def test_an_edit_from_form_to_files(service, form_for):
    form = form_for(service)
    job_id = service.submit(ME, form)
    told = list(follow(service, ME, job_id))
    states = list(dict.fromkeys(job.state for job in told))
    assert states[-2:] == ["running", "done"]
    steps = [job.step for job in told]
    assert steps == sorted(steps)
    assert told[-1].step == told[-1].steps > 0
    assert any(job.eta_seconds is not None for job in told)
    done = told[-1]
    assert done.label == "clip.mp4 + fire.wav"
    assert done.summary is not None
    assert done.summary.frames == 24
    assert done.summary.losses
    result = service.result(ME, job_id)
    assert len(Video(result.video)) == len(Video(result.source)) == 24
    edited, source = frames_of(result.video), frames_of(result.source)
    inside = np.abs(edited[-1, 20:44, 30:56].astype(int) - source[-1, 20:44, 30:56]).mean()
    outside = np.abs(edited[-1, :, 76:].astype(int) - source[-1, :, 76:]).mean()
    assert inside > 3 * outside
    assert json.loads(result.recipe.read_text())["output"]["frames"] == 24
    assert service.queue.form(ME, job_id) == form


def test_an_edit_is_cancelled_while_its_mask_is_followed(service, form_for, monkeypatch):
    move, reached, go_on, moved = tracking.move_mask, threading.Event(), threading.Event(), []

    def slowly(*arguments):
        moved.append(True)
        reached.set()
        assert go_on.wait(30)
        return move(*arguments)

    monkeypatch.setattr(tracking, "move_mask", slowly)
    job_id = service.submit(ME, form_for(service, track=True, end="6"))
    assert reached.wait(30)
    assert 0 < service.queue.job(ME, job_id).masks < 1
    service.queue.cancel(ME, job_id)
    go_on.set()
    job = wait(service, ME, job_id)
    assert (job.state, job.step, job.masks, len(moved)) == ("cancelled", 0, None, 1)
    service.queue.resume(ME, job_id)
    assert wait(service, ME, job_id).state == "done"
    assert len(moved) == 1 + 5


def test_cancelled_within_a_step_and_resumed_to_the_same_bytes(service, form_for, monkeypatch):
    quick = ("sampling.steps=4", "region.size=32", "window.frames=4")
    form = form_for(service, settings=quick, end="7")
    plain = service.submit(ME, form)
    assert wait(service, ME, plain).state == "done"
    run, reached, go_on = Job.run, threading.Event(), threading.Event()

    def held_in_the_third_step(*arguments):
        with closing(run(*arguments)) as events:
            for event in events:
                if isinstance(event, StepDone) and event.step == 3:
                    reached.set()
                    assert go_on.wait(30)
                yield event

    monkeypatch.setattr(Job, "run", held_in_the_third_step)
    shutil.rmtree(store.folder())  # or nothing would be sampled again
    again = service.submit(ME, form)
    assert reached.wait(30)
    assert service.queue.find(ME, again).preview.ndim == 3
    service.queue.cancel(ME, again)
    go_on.set()
    stopped = wait(service, ME, again)
    assert stopped.state == "cancelled"
    assert stopped.step == 3 < stopped.steps
    assert service.queue.find(ME, again).preview is None
    with pytest.raises(MissingError, match="not done yet"):
        service.result(ME, again)
    service.queue.resume(ME, again)
    assert wait(service, ME, again).state == "done"
    assert (
        service.result(ME, again).video.read_bytes() == service.result(ME, plain).video.read_bytes()
    )


def test_one_at_a_time_in_order_and_waiting_ones_can_be_taken_out(service, short_form):
    slow, quick = short_form(service, settings=SLOW), short_form(service)
    first = service.submit(ME, slow)
    running(service, ME, first)
    second, third = service.submit(ME, quick), service.submit(ME, quick)
    assert [service.queue.job(ME, i).queue_place for i in (first, second, third)] == [None, 1, 2]
    assert [job.id for job in service.queue.jobs(ME)] == [third, second, first]
    service.queue.cancel(ME, second)
    assert service.queue.job(ME, second).state == "cancelled"
    assert service.queue.job(ME, third).queue_place == 1
    service.queue.cancel(ME, first)
    assert wait(service, ME, third).state == "done"
    assert service.queue.job(ME, first).state == "cancelled"
    with pytest.raises(ConfigError, match="this job is done"):
        service.queue.resume(ME, third)


def test_a_new_server_finds_what_the_old_one_left(service_in, short_form):
    old = service_in()
    form = short_form(old, settings=SLOW)
    done = old.submit(ME, short_form(old))
    assert wait(old, ME, done).state == "done"
    begun, waiting = old.submit(ME, form), old.submit(ME, short_form(old))
    seen = running(old, ME, begun)
    old.close()
    new = service_in()
    views = {job.id: job for job in new.queue.jobs(ME)}
    assert [job.id for job in new.queue.jobs(ME)] == [waiting, begun, done]
    assert [views[i].state for i in (done, begun, waiting)] == [
        "done",
        "interrupted",
        "interrupted",
    ]
    assert views[begun].step >= seen.step
    assert views[done].summary is not None
    assert new.result(ME, done).video.is_file()
    # A client that listened to the old server goes on with the new one.
    assert next(follow(new, ME, begun, after=57)).state == "interrupted"
    new.queue.resume(ME, waiting)
    assert wait(new, ME, waiting).state == "done"
    new.queue.resume(ME, begun)
    resumed = running(new, ME, begun)
    assert (
        resumed.step >= views[begun].step - 10
    )  # a state is kept every few seconds, or when it stops
    new.queue.cancel(ME, begun)


def test_a_killed_server_leaves_tickets_that_say_running(service_in, form_for):
    old = service_in()
    job_id = old.submit(ME, form_for(old, settings=SLOW))
    running(old, ME, job_id)
    ticket = next(old.folder.glob(f"owners/*/jobs/{job_id}/ticket.json"))
    text = ticket.read_text()
    assert json.loads(text)["state"] == "running"
    old.close()
    ticket.write_text(text)
    assert service_in().queue.job(ME, job_id).state == "interrupted"


def test_a_disk_that_is_full_for_a_moment_does_not_end_the_queue(service, form_for, monkeypatch):
    write, refused = records.write_durably, []

    def full(path, data):
        if b'"running"' in data and not refused:
            refused.append(path)
            raise MediaError("the disk is full")
        write(path, data)

    monkeypatch.setattr(records, "write_durably", full)
    ids = [service.submit(ME, form_for(service, end="2")) for _ in range(2)]
    assert [wait(service, ME, name).state for name in ids] == ["done", "done"]
    assert refused


def test_one_server_a_folder(service, service_in):
    with pytest.raises(ConfigError, match="another soundini web uses"):
        service_in()


def test_somebody_elses_job_is_none(service, short_form):
    job_id = service.submit(ME, short_form(service))
    for ask_for in (
        service.queue.job,
        service.queue.form,
        service.queue.find,
        service.queue.cancel,
        service.queue.resume,
        service.queue.delete,
        service.result,
        lambda owner, i: next(follow(service, owner, i)),
    ):
        with pytest.raises(MissingError, match="there is no such job"):
            ask_for(YOU, job_id)
    assert service.queue.jobs(YOU) == []
    assert wait(service, ME, job_id).state == "done"


def test_only_so_much_waits(service_in, form_for):
    service = service_in(waiting=2, waiting_in_all=3)
    slow = form_for(service, settings=SLOW)
    mine = [service.submit(ME, slow) for _ in range(2)]
    with pytest.raises(BusyError, match="2 edits of yours"):
        service.submit(ME, slow)
    other = form_for(service, YOU, settings=SLOW)
    service.submit(YOU, other)
    with pytest.raises(BusyError, match="too many edits wait"):
        service.submit(YOU, other)
    for job_id in mine:
        service.queue.cancel(ME, job_id)


def test_a_running_job_is_deleted_when_it_has_stopped(service, short_form):
    job_id = service.submit(ME, short_form(service, settings=SLOW))
    running(service, ME, job_id)
    service.queue.delete(ME, job_id)
    with pytest.raises(MissingError):
        service.queue.job(ME, job_id)
    after = service.submit(ME, short_form(service))
    assert wait(service, ME, after).state == "done"
    assert not list(service.folder.glob(f"owners/*/jobs/{job_id}"))


def test_what_goes_wrong_is_told_in_the_visitors_words_and_the_next_job_is_done(
    service, short_form, media
):
    silent = short_form(service, settings=("sound.offset=100",))
    gone = short_form(service)
    service.submit(ME, silent)
    failed = service.submit(ME, gone)
    service.uploads.find(ME, gone.sound).path.unlink()
    fine = service.submit(ME, short_form(service))
    assert wait(service, ME, fine).state == "done"
    jobs = {job.id: job for job in service.queue.jobs(ME)}
    assert jobs[failed].state == "failed"
    assert "fire.wav" in str(jobs[failed].error)
    for job in jobs.values():
        assert str(service.folder) not in str(job.error)
        assert "\n" not in str(job.error)
