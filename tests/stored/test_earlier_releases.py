"""What earlier releases stored is opened, and gone on with. The data were made by soundini itself."""

import json
import shutil
import time
from contextlib import closing
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

from soundini import __version__, load_preset
from soundini.base.files import file_hash, write_durably
from soundini.base.generators import finish
from soundini.base.sealed import read_sealed, write_sealed
from soundini.config.migration.records import FORMAT, ORIGINAL, migrate
from soundini.config.section import with_values
from soundini.editing.batch.check import job_of
from soundini.editing.batch.file import read_batch
from soundini.editing.batch.row import Outcome
from soundini.editing.batch.run import LocalBatch
from soundini.editing.files import prepare_edit
from soundini.editing.jobs.job import Job, delete_job
from soundini.editing.jobs.record import read_record
from soundini.editing.models import weight_hashes
from soundini.editing.request.edit import EditRequest
from soundini.editing.request.encoder import with_auto_encoder
from soundini.editing.request.record import Record
from soundini.editing.request.starting import changes_of
from soundini.events import FrameDone, StepDone
from soundini.main import main
from soundini.media.video import Video
from soundini.models.pack import embedded_pack
from soundini.models.packs.pack import clip_file
from soundini.web.guard import key_of
from soundini.web.jobs import FOR_EVER
from soundini.web.limits import Limits
from soundini.web.service import EditService
from thinning import extra

DATA = Path(__file__).parent / "data"
OWNERS = {
    1: "c0f26b228484338fb864d7b607e35cae",
    2: "73c5f55a2b02f10bc1c872d9019b9677",
    3: "2e307189310f2a4a10c308c416e02e14",
    4: "5b1f0c7e9a3d4e62b8c1d0f7a6e59432",
    5: "c4e07a19d2b35f68a0e1c7d94b2f8365",
}
"""Sessions of the visitors whose edits were half done."""
JOBS = """
output: edited
video: street.mp4
sound: swell.wav
mask: mask.png
models: debug
set: [window.frames=5, window.overlap=1]
rows:
  - {name: street-swell-fast}
  - {name: second, mask: {box: "0.2,0.2,0.5,0.5"}, set: [sampling.steps=12]}
"""


@pytest.fixture(params=[*(pytest.param(n, marks=pytest.mark.long) for n in (1, 2, 3)), 4, 5])
def stored(request, tmp_path):
    """The data of a release where they would lie had they been made here, and its format."""
    shutil.copytree(DATA / f"format-{request.param}", tmp_path, dirs_exist_ok=True)
    shutil.copytree(DATA / "inputs", tmp_path / "batch", dirs_exist_ok=True)
    for path in tmp_path.rglob("*.json"):
        path.write_text(path.read_text().replace("@ROOT@", tmp_path.as_posix()))
    for about in tmp_path.glob("web/owners/*/files/*/about.json"):
        upload = json.loads(about.read_text())
        shutil.copy(tmp_path / "batch" / upload["label"], about.parent / f"{upload['kind']}.upload")
    return tmp_path, request.param


def sampled_windows(events):
    return sorted({event.window for event in events if isinstance(event, StepDone)})


def test_batch_goes_on(stored, home):
    """What is finished stays. The row that was killed keeps its log, and its windows unless it is migrated."""
    root, number = stored
    output = root / "batch/edited/second.mp4"
    job = shutil.copytree(root / "jobs/second", job_of(output, home / "jobs"))
    finished = {path: path.read_bytes() for path in output.parent.glob("street-swell-fast.*")}
    log, record = (job / "log.jsonl").read_text(), (job / "job.json").read_bytes()
    is_migrated = number < FORMAT
    smaller = JOBS.replace("window.overlap=1", "region.size=32").replace("steps=12", "steps=2")
    (root / "batch/jobs.yaml").write_text(JOBS if is_migrated else smaller)
    batch = LocalBatch(read_batch(root / "batch/jobs.yaml"))
    events = [event for _, event in batch.run(list(batch.check()))]
    ends = [event for event in events if isinstance(event, Outcome)]
    assert [end.state for end in ends] == ["skipped", "done"], ends
    assert (0 in sampled_windows(events)) == is_migrated
    assert any("started again" in warning for warning in ends[1].warnings) == is_migrated
    assert {path: path.read_bytes() for path in finished} == finished
    assert (job / "log.jsonl").read_text().startswith(log)
    assert [path.read_bytes() for path in job.glob(f"*{ORIGINAL}")] == [record] * is_migrated
    for written in (output.with_suffix(".recipe.json"), job / "job.json"):
        content = json.loads(written.read_text())
        assert (content["format"], content["ways"]) == (FORMAT, ["paper"])
        assert content["request"]["recipe"]["sampling"]["steps"] == (12 if is_migrated else 2)


def test_a_batch_with_retired_settings_runs_under_its_names_and_says_what_it_dropped(tmp_path):
    shutil.copytree(DATA / "inputs", tmp_path, dirs_exist_ok=True)
    row = {"video": "street.mp4", "effect": "rain", "end": 1, "name": "{recipe}", "preset": "noise"}
    more = {"effect": "fire", "set": "sampling.draft=0"}
    (tmp_path / "rows.json").write_text(
        json.dumps(row | {"set": ["effect.look=1", "window.overlap=1"], "also": [more]})
    )
    batch = LocalBatch(read_batch(tmp_path / "rows.json"))
    *_, (_, end) = batch.run(list(batch.check()))
    assert "preset noise, effect.look, window.overlap, sampling.draft" in end.warnings[0]
    assert Record.read(tmp_path / "noise.recipe.json").ways == ("effect", "effect")


@pytest.fixture
def job(tmp_path):
    """Lay a stored job beside its inputs."""
    shutil.copytree(DATA / "inputs", tmp_path, dirs_exist_ok=True)

    def job(name, **changes):
        record = shutil.copytree(DATA / name, tmp_path / "job") / "job.json"
        record.write_text(record.read_text().replace("@ROOT@", tmp_path.as_posix()))
        if changes:
            record.write_text(json.dumps(json.loads(record.read_text()) | changes))
        return record.parent

    return job


@pytest.mark.long
def test_a_job_that_sampled_after_drawing_is_drawn(job, tmp_path, capsys):
    """Release 0.4.0 began it."""
    shutil.copytree(DATA / "places/batch", tmp_path / "batch")
    shutil.copy(DATA / "inputs/swell.wav", tmp_path / "batch")
    assert main(["resume", str(job("places/job")), "-o", str(tmp_path / "out.mp4")]) == 0
    said = capsys.readouterr().out
    assert "an effect, drawn" in said
    assert "started again" in said
    assert Record.read(tmp_path / "out.recipe.json").request.recipe.sound.heard_as == "fire"


@pytest.mark.parametrize(
    "name", ["pipeline-0.21", "pipeline-0.34", "pipeline-0.36", "keyframes-0.36"]
)
@pytest.mark.parametrize("writes", [0, 1])
def test_a_kill_during_the_migration_of_a_job_loses_nothing(job, monkeypatch, name, writes):
    folder = job(name)
    before = {path: path.read_bytes() for path in folder.rglob("*.*")}
    expected, left = read_record(folder), iter(range(writes))

    def write(path, data):
        if next(left, None) is None:
            raise KeyboardInterrupt
        write_durably(path, data)

    with monkeypatch.context() as patch:
        patch.setattr("soundini.config.migration.records.write_durably", write)
        with pytest.raises(KeyboardInterrupt):
            Job.open(folder)
    with Job.open(folder) as again:
        assert again.record == expected == read_record(folder)
    assert (folder / f"job{ORIGINAL}").read_bytes() == before.pop(folder / "job.json")
    assert json.loads((folder / "job.json").read_text())["format"] == FORMAT
    kept = {path.name for path in before if path.exists() and path.read_bytes() == before[path]}
    assert kept == ({"log.jsonl"} if expected.is_restarted else {path.name for path in before})


def test_a_drawn_job_that_starts_again_keeps_the_site_of_its_fire(tmp_path):
    recipe = load_preset("fast").replace(effect__name="fire")
    video = DATA / "inputs/street.mp4"
    request = EditRequest(video=video, output=tmp_path / "out.mp4", recipe=recipe, end="2")
    with closing(prepare_edit(request)) as edit, Job.create(edit, tmp_path / "job") as job:
        job.as_stored(edit)
    _, facts = read_sealed(sheet := job.folder / "windows/cues-0.safetensors")
    for frame in facts["frames"]:
        frame["sites"]["fire"]["ground"] = [{"row": 0.77}]
    write_sealed(sheet, {}, facts)  # without the arrays that today's sheet needs
    record = job.folder / "job.json"
    record.write_text(json.dumps(json.loads(record.read_text()) | {"format": 3}))
    with Job.open(job.folder) as job, closing(finish(job.preparing())) as edit:
        layouts = job.as_stored(edit).passes[0].cues.layouts
    assert [each.sites["fire"]["ground"] for each in layouts] == [[{"row": 0.77}]] * 2
    delete_job(job.folder)
    assert not job.folder.exists()


def test_a_migrated_job_is_deleted_whole(job):
    folder = job("keyframes-0.36")
    (folder / "job.before-format-4.json").write_text("{}")
    Job.open(folder).close()
    delete_job(folder)
    assert not folder.exists()


@pytest.fixture
def opened(job, installed, monkeypatch):
    """Open a stored job of ``paper-small``. A tiny CLIP stands in for the real one."""
    monkeypatch.setenv("SOUNDINI_HOME", str(installed))

    def opened(name, **changes):
        found = Job.open(job(name, **changes))
        if found.record.weights:
            found.update(weights=found.record.weights | {"clip_vit_b32": file_hash(clip_file())})
        return found

    return opened


@pytest.mark.parametrize("as_row", [False, True])
def test_a_job_of_the_pipeline_keeps_its_windows_and_goes_on_from_their_seam(opened, as_row):
    """Release 0.34.1 sampled the swatch of a meadow and its first window, and wrote that frame."""
    with opened("pipeline-0.34") as job:
        asked, edit = job.record.request, finish(job.preparing())
    if as_row:  # which asks with today's preset
        edit.close()
        changes = changes_of(with_auto_encoder(asked.recipe), asked.models)
        del changes["compute.chunk"]
        request = asked.with_recipes([with_values(load_preset("pipeline"), changes)])
        assert request.recipe.window.rate != asked.recipe.window.rate  # by its stride
        job, edit = finish(Job.beginning(request, job.folder, edit.pack))
    else:
        job = Job.open(job.folder)
    with job:
        events = list(job.run(edit))
    assert sampled_windows(events) == [*range(2, job.record.windows)] != []
    first, *_, last = (x.rgb.astype(int) for x in events if isinstance(x, FrameDone))
    assert np.abs(first - Image.open(DATA / "pipeline-0.34/first.png")).mean() < 0.5
    with Video(DATA / "inputs/street.mp4") as source:
        assert np.abs(last - next(source.frames(3, 4)).rgb).mean() > 5


@pytest.mark.long
def test_a_job_of_the_pipeline_goes_on_although_an_earlier_migration_had_started_it_again(opened):
    with opened("pipeline-0.36", is_restarted=True, dropped=["effect.look"]) as found:
        events = list(found.run(finish(found.preparing())))
    assert sampled_windows(events) == [1, 2]
    assert found.record.dropped == ("effect.look",)


def test_a_drawn_job_goes_on_without_a_word_about_the_deleted_weights(job):
    folder = job("drawn-0.36")
    sheet = (folder / "windows/cues-0.safetensors").read_bytes()
    with Job.open(folder) as found, closing(finish(found.preparing())) as edit:
        assert (folder / "windows/cues-0.safetensors").read_bytes() == sheet
        *_, done = found.run(edit)
    assert not any("again" in each or "other models" in each for each in done.warnings)
    assert found.record.ways == ("effect",)


def test_a_finished_drawing_names_the_weights_that_it_would_have_today():
    lines = (DATA / "recipes.jsonl").read_text().splitlines()
    record = next(x for x in map(json.loads, lines) if x.get("format") == 4)
    assert migrate("edit", record).record["models"]["sha256"] == weight_hashes(embedded_pack())


def test_a_painted_job_keeps_its_material(opened):
    with opened("painted-0.36") as found, closing(finish(found.preparing())) as edit:
        assert not found.record.is_restarted
        assert not any("other models" in note for note in edit.notes)
        assert (edit.request.ways, edit.steps) == (("material",), found.record.steps)


@pytest.mark.parametrize("has_own", [False, True])
def test_a_job_of_a_pack_starts_again_if_its_joint_space_was_ours(job, tmp_path, has_own):
    record = json.loads((job("pipeline-0.36") / "job.json").read_text())
    (tmp_path / "pack" / ("joint" if has_own else "unet")).mkdir(parents=True)
    record["request"]["models"] = str(tmp_path / "pack")
    record["weights"] = json.loads((DATA / "drawn-0.36/job.json").read_text())["weights"]
    migrated = migrate("job", record).record
    assert migrated["is_restarted"] != has_own
    assert migrated["weights"] == (record["weights"] if has_own else {})


@pytest.mark.long
@pytest.mark.parametrize("name", ["pipeline-0.21", extra("keyframes"), "keyframes-0.36"])
def test_any_other_job_samples_again_and_says_so(opened, name):
    with opened(name) as job:
        log = (job.folder / "log.jsonl").read_text()
        *events, done = job.run(finish(job.preparing()))
    assert [x.step for x in events if isinstance(x, StepDone)] == [*range(1, job.record.steps + 1)]
    assert any("started again" in warning for warning in done.warnings)
    assert (job.folder / "log.jsonl").read_text().startswith(log)
    assert job.record.versions["soundini"] == __version__


@pytest.mark.long
def test_server_goes_on(stored):
    """An edit of the page that was killed finishes, and its ticket as it was stays."""
    root, number = stored
    (log,) = root.glob("web/owners/*/jobs/*/work/log.jsonl")
    before, job, owner = log.read_text(), log.parents[1].name, key_of(OWNERS[number])
    ticket = (log.parents[1] / "ticket.json").read_bytes()
    service = EditService(root / "web", Limits(), "debug", FOR_EVER)
    try:
        service.queue.resume(owner, job)
        while not service.queue.news(owner, job, 0)[1]:
            time.sleep(0.05)
        last = service.queue.job(owner, job)
    finally:
        service.close()
    assert last.state == "done", last.error
    assert log.read_text().startswith(before)
    assert any("started again" in each for each in last.summary.warnings) == (number < FORMAT)
    originals = [path.read_bytes() for path in log.parents[1].glob(f"*{ORIGINAL}")]
    assert originals == [ticket] * (number < FORMAT)
