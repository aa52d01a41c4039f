"""A job stores its cue sheet, and names the plug-ins that draw it."""

import shutil
from contextlib import closing
from dataclasses import replace

import pytest

import effect_plugin
import media_factory as make
from soundini.base.generators import finish
from soundini.base.sealed import read_sealed, write_sealed
from soundini.editing.files import prepare_edit, run_edit
from soundini.editing.jobs.job import Job
from soundini.editing.jobs.record import read_record
from soundini.editing.jobs.window_files import WINDOWS
from soundini.editing.request.edit import EditRequest, preset_for
from soundini.errors import ConfigError
from soundini.media.synthetic.sounds import crackle
from soundini.rendering.cues.sheet import write_cues
from soundini.rendering.placement import survey
from thinning import extra

pytestmark = pytest.mark.long

CUES = f"{WINDOWS}/cues-0.safetensors"


def drawing(folder, effect):
    return EditRequest(
        video=make.write_video(folder / "field.mp4", [make.field()] * 3),
        sound=str(make.write_sound(folder / "sound.wav", crackle(1.0).samples, 44_100)),
        output=folder / "out.mp4",
        recipe=preset_for("embedded", "fast").replace(effect__name=effect, sound__envelope="off"),
    )


def begin(request, folder):
    edit = prepare_edit(request)
    with Job.create(edit, folder) as job, closing(job.run(edit)) as events:
        next(events)
    return folder


def resume(folder):
    with Job.open(folder) as job:
        list(job.run(finish(job.preparing())))
    return job.record.request.output.read_bytes()


@pytest.fixture(scope="module", params=["fire", "river"])
def begun(request, tmp_path_factory):
    folder = tmp_path_factory.mktemp("begun")
    edit_request = drawing(folder, request.param)
    list(run_edit(prepare_edit(edit_request)))
    return begin(edit_request, folder / "job"), edit_request.output.read_bytes()


@pytest.fixture
def stopped(begun, tmp_path):
    """The folder of a stopped job, and the bytes of the same edit without a job."""
    folder, expected = begun
    read_record(folder).request.output.unlink(missing_ok=True)
    return shutil.copytree(folder, tmp_path / "job"), expected


def choose_other_layouts(monkeypatch):
    choose = survey.Survey.lay_out
    nowhere = {"fire": {"vehicle": None, "ground": []}}

    def others(*shot):
        return [replace(one, horizon=0.05, sites=one.sites | nowhere) for one in choose(*shot)]

    monkeypatch.setattr(survey.Survey, "lay_out", others)


def halve_strengths(monkeypatch):
    def halved(*inputs):
        cues = write_cues(*inputs)
        return replace(cues, strength=cues.strength / 2)

    monkeypatch.setattr("soundini.editing.passes.write_cues", halved)


@pytest.mark.parametrize(
    ("begun", "update"),
    [
        ("fire", halve_strengths),
        extra("fire", choose_other_layouts),
        ("river", choose_other_layouts),
        extra("river", halve_strengths),
    ],
    indirect=["begun"],
)
@pytest.mark.parametrize("stored", [True, False])
def test_stored_cues_outlast_an_update(stopped, monkeypatch, update, stored):
    folder, expected = stopped
    update(monkeypatch)
    if not stored:
        (folder / CUES).unlink()
    assert (resume(folder) == expected) == stored


def truncate(path):
    path.write_bytes(path.read_bytes()[:-9])


def change_layout(path):
    arrays, facts = read_sealed(path)
    write_sealed(path, arrays, {**facts, "frames": [{"unknown": 1}] * 3})


def lose_a_frame(path):
    arrays, facts = read_sealed(path)
    write_sealed(path, {**arrays, "strength": arrays["strength"][:2]}, facts)


def lose_a_layout(path):
    arrays, facts = read_sealed(path)
    write_sealed(path, arrays, {**facts, "frames": facts["frames"][:2]})


@pytest.mark.parametrize("begun", ["fire"], indirect=True)
@pytest.mark.parametrize("damage", [truncate, change_layout, lose_a_frame, lose_a_layout])
def test_damaged_cues_are_written_again(stopped, damage):
    folder, expected = stopped
    damage(folder / CUES)
    assert resume(folder) == expected


def test_job_waits_for_a_missing_plugin(tmp_path):
    with effect_plugin.installed():
        folder = begin(drawing(tmp_path, "dusk"), tmp_path / "job")
    assert read_record(folder).model_dump()["plugins"] == effect_plugin.RECORDED
    with pytest.raises(ConfigError) as refusal:
        resume(folder)
    assert str(refusal.value) == effect_plugin.MISSING
    with effect_plugin.installed():
        resume(folder)
    assert read_record(folder).state == "done"
