"""A job keeps the places of its effects."""

from contextlib import closing
from dataclasses import replace

import pytest

import media_factory as make
from soundini.demo.sounds import crackle
from soundini.editing import camera
from soundini.editing.files import prepare_edit, run_edit
from soundini.generators import finish
from soundini.jobs.job import Job
from soundini.jobs.store import WINDOWS, write_sealed
from soundini.request.edit import EditRequest, preset_for


@pytest.fixture(params=["fire", "river"])
def stopped(request, tmp_path):
    """The folder of a stopped job, and the bytes of the same edit without a job."""
    edit_request = EditRequest(
        video=make.write_video(tmp_path / "field.mp4", [make.field()] * 3),
        sound=str(make.write_sound(tmp_path / "sound.wav", crackle(1.0).samples, 44_100)),
        output=tmp_path / "out.mp4",
        recipe=preset_for("embedded", "fast").replace(
            method="drawn", sound__heard_as=request.param, sound__envelope="off"
        ),
    )
    list(run_edit(prepare_edit(edit_request)))
    expected = edit_request.output.read_bytes()
    edit_request.output.unlink()
    edit = prepare_edit(edit_request)
    with Job.create(edit, tmp_path / "job") as job, closing(job.run(edit)) as events:
        next(events)
    return job.folder, expected


def resume(folder):
    with Job.open(folder) as job:
        list(job.run(finish(job.preparing())))
    return job.record.request.output.read_bytes()


@pytest.mark.parametrize("stored", [True, False])
def test_stored_places_outlast_an_update_that_would_choose_others(stopped, monkeypatch, stored):
    folder, expected = stopped
    choose = camera.choose_stage
    others = {"horizon": 0.05, "hearths": (), "behind": True}
    monkeypatch.setattr(camera, "choose_stage", lambda views: replace(choose(views), **others))
    if not stored:
        (folder / WINDOWS / "places-0.safetensors").unlink()
    assert (resume(folder) == expected) == stored


@pytest.mark.parametrize(
    "damage",
    [
        lambda path: path.write_bytes(path.read_bytes()[:-9]),
        lambda path: write_sealed(path, {}, {"frames": [{"unknown": 1}] * 3}),
    ],
    ids=["truncated", "another layout"],
)
def test_unreadable_places_are_chosen_again(stopped, damage):
    folder, expected = stopped
    damage(folder / WINDOWS / "places-0.safetensors")
    assert resume(folder) == expected
