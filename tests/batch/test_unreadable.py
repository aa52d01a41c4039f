"""Work that soundini cannot read is never deleted or overwritten."""

import json
from contextlib import closing

import pytest

from soundini.editing.batch.check import job_of
from soundini.editing.batch.row import Outcome
from soundini.editing.jobs.job import jobs_folder
from soundini.editing.jobs.record import RECORD
from soundini.events import FrameDone
from soundini.main import main


def contents(folder):
    return {
        path.relative_to(folder): path.read_bytes() for path in folder.rglob("*") if path.is_file()
    }


def with_unknown_setting(text):
    record = json.loads(text)
    record["request"]["recipe"]["sampling"]["unheard_of"] = 1
    return json.dumps(record)


def of_newer_format(text):
    return json.dumps(json.loads(text) | {"format": 999})


@pytest.fixture
def plan(batch):
    return batch(video="clips/beach.mp4", output="out")


@pytest.fixture
def run(plan, checked):
    def call():
        doer, rows = checked(plan)
        return next(event for _, event in doer.run(rows) if isinstance(event, Outcome))

    return call


@pytest.fixture
def half_done(plan, checked):
    """The folder of a job with a finished window."""
    doer, rows = checked(plan)
    with closing(doer.run(rows)) as events:
        next(event for _, event in events if isinstance(event, FrameDone))
    folder = job_of(rows[0].edit.output, jobs_folder())
    assert list(folder.glob("windows/0*"))
    return folder


@pytest.mark.parametrize("harm", [with_unknown_setting, lambda text: text[:90], None])
def test_a_damaged_job_is_set_aside_and_named(half_done, run, harm):
    record = half_done / RECORD
    record.write_text(harm(record.read_text())) if harm else record.unlink()
    before = contents(half_done)
    outcome = run()
    (aside,) = set(jobs_folder().iterdir()) - {half_done}
    assert outcome.state == "done"
    assert contents(aside) == before
    assert any(str(aside) in str(warning) for warning in outcome.warnings)


def test_a_job_of_a_newer_format_is_refused_and_stays(half_done, run, capsys):
    (half_done / RECORD).write_text(of_newer_format((half_done / RECORD).read_text()))
    before = contents(half_done)
    assert "has format 999" in run().error
    assert main(["resume", half_done.name]) == 2
    assert main(["jobs", "clean", "--yes"]) == 0
    assert "is of a newer soundini; it stays" in capsys.readouterr().out
    assert contents(half_done) == before


@pytest.mark.parametrize("harm", [with_unknown_setting, of_newer_format])
def test_a_finished_row_whose_recipe_cannot_be_read_is_not_made_again(plan, checked, run, harm):
    run()
    recipe = plan.rows[0].edit.output.with_suffix(".recipe.json")
    recipe.write_text(harm(recipe.read_text()))
    _, (row,) = checked(plan)
    if harm is of_newer_format:
        assert "has format 999" in str(row.problem)
    else:
        assert "so it is kept" in str(row.finished.warnings[0])


def test_one_mistake_in_many_rows_is_said_once(folder, capsys):
    rows = "".join(f"clips/beach.mp4,../outside.wav,row{number}\n" for number in range(50))
    (folder / "rows.csv").write_text(f"video,sound,name\n{rows}")
    assert main(["batch", str(folder / "rows.csv")]) == 2
    (line,) = capsys.readouterr().err.splitlines()
    assert "line 2" in line
    assert "and 49 more rows (line 3, line 4" in line
