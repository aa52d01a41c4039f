"""What earlier releases stored is opened, and gone on with. The data were made by soundini itself."""

import hashlib
import json
import os
import shutil
import time
from contextlib import closing
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

from soundini.base.files import file_hash
from soundini.base.generators import finish
from soundini.base.sealed import read_sealed
from soundini.batch.file import Outcome, read_batch
from soundini.batch.run import LocalBatch, job_of
from soundini.config.recipe import GuidanceConfig, Recipe
from soundini.config.section import setting_names
from soundini.config.stored import ABSENT, FORMAT
from soundini.editing.files import prepare_edit
from soundini.events import FrameDone, StepDone
from soundini.jobs.job import Job, jobs_folder
from soundini.media.video import Video
from soundini.paper.packs.pack import clip_file
from soundini.request.edit import EditRequest
from soundini.web.guard import key_of
from soundini.web.jobs import FOR_EVER
from soundini.web.limits import Limits
from soundini.web.service import EditService

DATA = Path(__file__).parent / "data"
OWNERS = {
    1: "c0f26b228484338fb864d7b607e35cae",
    2: "73c5f55a2b02f10bc1c872d9019b9677",
    3: "2e307189310f2a4a10c308c416e02e14",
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


@pytest.fixture(params=[*(pytest.param(n, marks=pytest.mark.long) for n in (1, 2)), 3])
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


def test_batch_goes_on(stored, home):
    """What is finished stays, and the row that was killed keeps its windows."""
    root, number = stored
    output = root / "batch/edited/second.mp4"
    job = home / "jobs" / f"second-{hashlib.sha256(os.fsencode(output)).hexdigest()[:8]}"
    shutil.copytree(root / "jobs/second", job)
    finished, begun = (root / "batch/edited/street-swell-fast.mp4").read_bytes(), job / "log.jsonl"
    before, asked = begun.read_text(), json.loads((job / "job.json").read_text())["request"]
    (root / "batch/jobs.yaml").write_text(JOBS)
    batch = LocalBatch(read_batch(root / "batch/jobs.yaml"))
    events = list(batch.run(list(batch.check())))
    ends = [event for _, event in events if isinstance(event, Outcome)]
    assert [end.state for end in ends] == ["skipped", "done"], ends
    if number < FORMAT:
        assert "already made by soundini 0.1.0" in ends[0].warnings[0]
        assert any("since the job began" in warning for warning in ends[1].warnings)
    assert (root / "batch/edited/street-swell-fast.mp4").read_bytes() == finished
    assert begun.read_text().startswith(before)
    record = json.loads(output.with_suffix(".recipe.json").read_text())
    assert record["format"] == FORMAT
    used, began = (GuidanceConfig(**r["recipe"]["guidance"]) for r in (record["request"], asked))
    assert used == began


@pytest.mark.long
def test_row_of_the_fast_that_sampled_goes_on_sampling_at_its_places(tmp_path, monkeypatch):
    """Release 0.4.0 began it, and stored the layouts of its frames but no cue sheet."""
    shutil.copytree(DATA / "places/batch", tmp_path / "batch")
    shutil.copy(DATA / "inputs/swell.wav", tmp_path / "batch")
    output = tmp_path / "batch/edited/burning.mp4"
    job = shutil.copytree(DATA / "places/job", job_of(output, jobs_folder()))
    record = job / "job.json"
    record.write_text(record.read_text().replace("@ROOT@", tmp_path.as_posix()))
    _, places = read_sealed(job / "windows/places-0.safetensors")
    monkeypatch.delattr("soundini.placement.survey._follow_layout")  # nothing is chosen again
    batch = LocalBatch(read_batch(tmp_path / "batch/jobs.yaml"))
    frames = []
    for _, event in batch.run(list(batch.check())):
        if isinstance(event, StepDone):
            frames = read_sealed(job / "windows/cues-0.safetensors")[1]["frames"]
    assert event.state == "done", event.error
    assert len(frames) == 3
    for now, before in zip(frames, places["frames"], strict=True):
        assert now["horizon"] == before["horizon"]
        rows = [site["row"] for site in now["sites"]["fire"]["ground"]]
        assert rows == [site["row"] for site in before["hearths"]] != []
    written = json.loads(output.with_suffix(".recipe.json").read_text())
    assert written["request"]["recipe"]["method"] == "soundini"


@pytest.mark.parametrize(("release", "shown"), [("0.1.0", "explosion"), ("0.20.0", "shatter")])
def test_a_job_goes_on_with_an_effect_that_its_release_had(tmp_path, release, shown):
    inputs = {"video": DATA / "inputs/street.mp4", "sound": str(DATA / "inputs/swell.wav")}
    request = EditRequest(**inputs, output=tmp_path / "out.mp4", recipe=Recipe(method="drawn"))
    with closing(prepare_edit(request)) as edit, Job.create(edit) as job:
        job.update(versions={"soundini": release})
        with closing(finish(job.preparing())) as rest:
            assert next(iter(rest.track.mean_chosen)) == shown


@pytest.fixture
def resume(tmp_path, installed, monkeypatch):
    """Finish a stored job of ``paper-small``. A tiny CLIP stands in for the real one."""
    monkeypatch.setenv("SOUNDINI_HOME", str(installed))
    shutil.copytree(DATA / "inputs", tmp_path, dirs_exist_ok=True)

    def resume(name):
        record = shutil.copytree(DATA / name, tmp_path / "job") / "job.json"
        record.write_text(record.read_text().replace("@ROOT@", tmp_path.as_posix()))
        with Job.open(record.parent) as job:
            job.update(weights=job.record.weights | {"clip_vit_b32": file_hash(clip_file())})
            return list(job.run(finish(job.preparing())))

    return resume


def test_a_job_of_the_pipeline_keeps_its_first_window_and_goes_on_from_its_seam(resume):
    """Release 0.21.0 sampled one of the two windows of a meadow, and wrote that frame."""
    events = resume("pipeline")
    assert [(x.window, x.step) for x in events if isinstance(x, StepDone)] == [
        (1, step) for step in range(7, 13)
    ]
    first, _, last = (x.rgb.astype(int) for x in events if isinstance(x, FrameDone))
    assert np.abs(first - Image.open(DATA / "pipeline/first.png")).mean() < 0.5
    with Video(DATA / "inputs/street.mp4") as source:
        assert np.abs(last - next(source.frames(2, 3)).rgb).mean() > 5


def test_a_sampled_fire_goes_on_within_its_last_keyframe(tmp_path, resume, monkeypatch):
    """Release 0.16.0 took ten of its twelve steps."""
    monkeypatch.delattr("soundini.placement.survey._follow_layout")  # its site is stored
    events = resume("keyframes")
    assert [(x.window, x.step) for x in events if isinstance(x, StepDone)] == [(3, 11), (3, 12)]
    with Video(tmp_path / "street.mp4") as source, Video(tmp_path / "fire.mp4") as edited:
        for before, after in zip(source.frames(0, 5), edited.frames(), strict=True):
            red, _, blue = (after.rgb - before.rgb.astype(int)).T
            assert (red - blue).max() > 80


@pytest.mark.long
def test_server_goes_on(stored):
    """An edit of the page that was killed keeps its windows."""
    root, number = stored
    (log,) = root.glob("web/owners/*/jobs/*/work/log.jsonl")
    before, job, owner = log.read_text(), log.parents[1].name, key_of(OWNERS[number])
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


def test_every_new_setting_says_what_its_absence_means():
    record = json.loads((DATA / "format-3/batch/edited/street-swell-fast.recipe.json").read_text())

    def is_known(name):
        value = record["request"]["recipe"]
        for part in name.split("."):
            value = value.get(part, {})
        return value != {}

    new = {name for name in setting_names(Recipe) if not is_known(name)}
    assert new <= {name for _, name, _ in ABSENT}, "add rows to soundini/config/stored.py"
