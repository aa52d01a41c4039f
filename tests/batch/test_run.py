import json
import os
import shutil
from contextlib import closing

import numpy as np
import pytest

import effect_plugin
import media_factory as make
from soundini.editing.batch.check import job_of
from soundini.editing.batch.place import Place
from soundini.editing.batch.row import Begun, Outcome
from soundini.editing.batch.run import LocalBatch, Manifest
from soundini.editing.files import prepare_edit, run_edit
from soundini.editing.jobs.job import Job, jobs_folder
from soundini.editing.jobs.record import read_record
from soundini.editing.models import ModelCache
from soundini.errors import ConfigError, ModelError
from soundini.events import FrameDone, StepDone

pytestmark = pytest.mark.long

VIDEOS = {"video": "clips/*.mp4", "end": 1}
VIDEO = {"video": "clips/beach.mp4"}


@pytest.fixture
def do(checked):
    """Check a batch and do it: all events, each with its row."""

    def run(batch):
        doer, rows = checked(batch)
        assert not any(row.problem for row in rows)
        return list(doer.run(rows))

    return run


def states(events):
    """How the rows ended, in their order."""
    ended = {row.number: event.state for row, event in events if isinstance(event, Outcome)}
    return [ended[number] for number in sorted(ended)]


def job_folder(output):
    return job_of(output, jobs_folder())


def steps(events):
    return [event.step for _, event in events if isinstance(event, StepDone)]


def outputs(batch):
    return [row.request.output for row in batch.rows]


def plain(row, folder):
    """The bytes of a row that is done by itself, with models of its own."""
    output = folder / f"plain-{row.request.output.name}"
    for _ in run_edit(prepare_edit(row.request.model_copy(update={"output": output}))):
        pass
    return output.read_bytes()


def stop_after(batch, models, count):
    """Do a batch until so many steps are done, and go away."""
    doer = LocalBatch(batch, models)
    with closing(doer.run(list(doer.check()))) as events:
        done = (event for _, event in events if isinstance(event, StepDone))
        for _ in range(count):
            next(done)


def test_rows_are_the_edits_that_they_name(batch, do, folder, manifest, tmp_path):
    made = batch(**VIDEOS, sound=["self", "rain.wav"], set=["sampling.steps=1", "region.size=32"])
    events = do(made)
    assert states(events) == ["done"] * 4
    assert [row.request.output.read_bytes() for row in made.rows] == [
        plain(row, tmp_path) for row in made.rows
    ]
    lines = manifest()
    assert [line["row"] for line in lines] == [1, 2, 3, 4]
    record = json.loads((folder / lines[1]["recipe"]).read_text())
    assert {k: lines[1][k] for k in ("state", "video", "sound", "output", "recipe", "error")} == {
        "state": "done",
        "video": "clips/beach.mp4",
        "sound": "rain.wav",
        "output": "beach-rain.mp4",
        "recipe": "beach-rain.recipe.json",
        "error": None,
    }
    assert lines[1]["seconds"] == record["seconds"]["total"]


def test_what_is_done_is_skipped_until_something_of_it_changes(
    batch, do, folder, manifest, monkeypatch
):
    short = {**VIDEOS, "set": ["sampling.steps=1", "region.size=32"]}
    made = batch(**short)
    do(made)
    before = [(p, p.read_bytes(), p.stat().st_mtime_ns) for p in outputs(made)]
    events = do(made)
    assert states(events) == ["skipped"] * 2
    assert not steps(events)
    assert [(p, p.read_bytes(), p.stat().st_mtime_ns) for p in outputs(made)] == before
    done, skipped = manifest()[0], manifest()[2]
    assert (skipped["state"], skipped["recipe"]) == ("skipped", done["recipe"])

    def harm_input():
        noise = np.random.default_rng(9).uniform(-0.5, 0.5, (1, 24000)).astype(np.float32)
        make.write_sound(folder / "fire.wav", noise)

    def harm_weights():
        for module in ("editing.batch.check", "editing.jobs.job"):
            monkeypatch.setattr(
                f"soundini.{module}.weight_hashes",
                lambda *_: {"unet/model.safetensors": "0" * 64},
            )

    def harm_output():
        outputs(made)[0].write_bytes(b"cut off")

    assert states(do(batch(**short, rows=[{"set": ["seed=4"]}]))) == ["done"] * 2
    assert states(do(made)) == ["done"] * 2, "these are the edits of another seed"
    outputs(made)[1].unlink()
    assert states(do(made)) == ["skipped", "done"]
    harm_output()
    assert states(do(made)) == ["done", "skipped"]
    outputs(made)[0].with_suffix(".recipe.json").write_text('{"request": 3}')
    assert states(do(made)) == ["done", "skipped"]
    harm_input()
    assert states(do(made)) == ["done"] * 2
    assert states(do(made)) == ["skipped"] * 2
    harm_weights()
    assert states(do(made)) == ["skipped"] * 2


@pytest.mark.parametrize("change", ["weights", "weights and settings", "gone", "parser", "clip"])
def test_other_weights_redo_a_finished_row_only_when_asked(batch, do, models, monkeypatch, change):
    short = {**VIDEO, "end": 1, "set": ["sampling.steps=1", "region.size=32", "mattes=fine"]}
    made = batch(**short)
    do(made)
    path = outputs(made)[0].with_suffix(".recipe.json")
    record = json.loads(path.read_text())

    def gone(*_):
        raise ModelError("the weights are deleted")

    if change == "gone":
        monkeypatch.setattr("soundini.editing.batch.check.weight_hashes", gone)
    elif change == "parser":
        record["request"]["recipe"]["mattes"] = "fine"
    elif change == "clip":
        record["request"]["models"] = "paper-cpu"
    else:
        record["models"]["sha256"] = {"unet/model.safetensors": "0" * 64}
        record["request"]["recipe"]["sampling"]["steps"] += "settings" in change
    path.write_text(json.dumps(record))
    assert states(do(made)) == ["skipped"]
    (row,) = LocalBatch(made, models).check(again=True)
    assert (row.finished is None) == (change != "parser")


def test_masks_in_a_folder_are_inputs(batch, do, folder):
    (folder / "stills").mkdir()
    for number in range(7):
        make.write_image(folder / "stills" / f"{number}.png", make.disc_mask())
    made = batch(
        video="clips/street.mp4", mask="stills", set=["sampling.steps=1", "region.size=32"]
    )
    assert states(do(made)) == ["done"]
    assert states(do(made)) == ["skipped"]
    make.write_image(folder / "stills" / "6.png", make.disc_mask(radius=16))
    assert states(do(made)) == ["done"]


def test_edits_fitted_to_a_memory_are_done_too(batch, do):
    made = batch(**VIDEO, end=2, rows=[{"set": ["compute.memory=64GB"]}])
    assert states(do(made)) == ["done"]
    assert states(do(made)) == ["skipped"]
    other = batch(**VIDEO, end=2, rows=[{"set": ["compute.memory=64GB", "seed=1"]}])
    assert states(do(other)) == ["done"]


def test_a_row_that_does_not_fit_into_its_memory_is_found_before_any_begins(batch, checked):
    row = {"video": "clips/beach.mp4", "set": ["compute.memory=1MB"]}
    _, rows = checked(batch(rows=[row, {"video": "clips/street.mp4"}]))
    assert "more than 1MB" in str(rows[0].problem)
    assert rows[1].problem is None


def test_a_row_that_fails_does_not_stop_the_others(
    batch, checked, do, folder, manifest, monkeypatch
):
    doer, rows = checked(batch(**VIDEOS))
    (folder / "clips" / "beach.mp4").unlink()
    assert states(doer.run(rows)) == ["failed", "done"]
    assert manifest()[0]["state"] == "failed"
    assert "beach.mp4" in manifest()[0]["error"]
    assert manifest()[0]["recipe"] is None
    shutil.copy(folder / "clips" / "street.mp4", folder / "clips" / "beach.mp4")

    def fail(*_arguments):
        raise RuntimeError("a defect\nof two lines")

    with monkeypatch.context() as patch:
        patch.setattr(Job, "run", fail)
        again = batch(**VIDEOS, set=["seed=2", "region.size=32", "sampling.steps=1"])
        assert states(do(again)) == ["failed"] * 2
    assert manifest()[-1]["error"] == "RuntimeError: a defect of two lines"
    assert states(do(again)) == ["done"] * 2


def test_links_that_come_later_are_not_written_through(batch, checked, folder, tmp_path):
    doer, rows = checked(batch(**VIDEOS, name="out/{video}"))
    (folder / "out").symlink_to(tmp_path)
    events = list(doer.run(rows))
    assert states(events) == ["failed"] * 2
    assert "symbolic link" in events[-1][1].error
    assert not list(tmp_path.glob("*.mp4"))


def test_stopped_row_goes_on_where_it_was(batch, do, models, tmp_path):
    made = batch(**VIDEO)
    stop_after(made, models, 4)  # of nine, in three windows
    assert not outputs(made)[0].exists()
    events = do(made)
    assert states(events) == ["done"]
    assert steps(events)[0] in (4, 5), "the first window is not done again"
    assert outputs(made)[0].read_bytes() == plain(made.rows[0], tmp_path)


@pytest.mark.parametrize("change", ["settings", "input", "weights", "record"])
def test_stopped_row_that_is_another_now_begins_anew(
    batch, do, models, folder, tmp_path, change, monkeypatch
):
    stop_after(batch(**VIDEO), models, 4)
    monkeypatch.setattr("soundini.models.stored.__version__", "later")  # forget the stored samples
    made = batch(**VIDEO, **({"start": 1} if change == "settings" else {}))
    job = job_folder(outputs(made)[0])
    if change == "input":
        make.write_sound(folder / "fire.wav", make.tone(0.5))
    elif change == "weights":
        with Job.open(job) as held:
            held.update(weights={"unet/model.safetensors": "0" * 64})
    elif change == "record":
        (job / "job.json").write_text("{")
    events = do(made)
    assert states(events) == ["done"]
    assert steps(events)[0] == 1
    assert outputs(made)[0].read_bytes() == plain(made.rows[0], tmp_path)


def test_row_of_another_process_fails(batch, do, models):
    made = batch(**VIDEOS)
    stop_after(made, models, 1)
    with Job.open(job_folder(outputs(made)[0])):
        events = do(made)
    assert states(events) == ["failed", "done"]
    assert states(do(made)) == ["done", "skipped"]


def test_what_a_kill_leaves_of_a_row_that_is_done_is_tidied(batch, do, home):
    made = batch(**VIDEOS)
    do(made)
    first, second = (job_folder(output) for output in outputs(made))
    with Job.open(first) as job:
        job.update(state="open", ended="")
    (first / "windows").mkdir()
    do(made)
    assert not first.exists()
    assert read_record(second).state == "done"


def test_models_are_loaded_once(batch, monkeypatch, debug):
    loaded = []

    def load(name, **_options):
        loaded.append(name)
        return debug

    monkeypatch.setattr("soundini.sampling.packs.load_pack", load)
    made = batch(**VIDEOS, rows=[{"set": ["compute.memory=64GB"]}, {"name": "{video}"}])
    doer = LocalBatch(made, ModelCache())
    events = list(doer.run(list(doer.check())))
    assert states(events) == ["done"] * 4
    assert sum(isinstance(event, Begun) for _, event in events) == 4
    assert loaded == ["debug"]


def test_manifest_keeps_whole_lines_and_goes_through_no_link(batch, folder, tmp_path):
    made = batch(**VIDEOS)
    made.manifest.write_text('{"row": 1}\n{"row": 2, "sta')
    Manifest(made.manifest, Place(folder)).add(made.rows[1], Outcome("failed", error="why"))
    rows = [json.loads(line) for line in made.manifest.read_text().splitlines()]
    assert [row["row"] for row in rows] == [1, 2]
    assert rows[1]["error"] == "why"
    made.manifest.unlink()
    made.manifest.symlink_to(tmp_path / "elsewhere")
    with pytest.raises(ConfigError, match="symbolic link"):
        Manifest(made.manifest, Place(folder))
    assert not os.path.lexists(tmp_path / "elsewhere")


def test_a_row_may_have_a_layer_and_is_done_once(batch, do):
    rows = {**VIDEO, "layer": "png", "start": "5"}
    assert states(do(batch(**rows))) == ["done"]
    output = outputs(batch(**rows))[0]
    layer = [path.name for path in sorted(output.with_suffix("").iterdir())]
    assert layer == ["000005.png", "000006.png"]
    assert states(do(batch(**rows))) == ["skipped"]


DRAWN = {**VIDEO, "models": "embedded", "set": [], "sound": []}


def test_row_with_an_effect_needs_no_sound(batch, manifest):
    made = batch(**DRAWN, effect="rain")
    doer = LocalBatch(made)
    events = list(doer.run(list(doer.check())))
    assert states(events) == ["done"]
    assert not steps(events)
    assert sum(isinstance(event, FrameDone) for _, event in events) == 7
    (line,) = manifest()
    assert (line["output"], line["sound"]) == ("beach-rain.mp4", "")
    assert states(doer.run(list(doer.check()))) == ["skipped"]


def test_recipe_names_the_plugin_that_a_row_lacks(batch, folder):
    with effect_plugin.installed():
        doer = LocalBatch(batch(**DRAWN, effect="dusk"))
        assert states(doer.run(list(doer.check()))) == ["done"]
    record = json.loads((folder / "beach-dusk.recipe.json").read_text())
    assert record["plugins"] == effect_plugin.RECORDED
    (row,) = batch(**DRAWN, recipe="beach-dusk.recipe.json", name="again").rows
    assert str(row.problem) == effect_plugin.MISSING
