import json
import os
import pickle
import subprocess
import sys
import time
from contextlib import closing, suppress
from dataclasses import replace
from pathlib import Path

import psutil
import pytest
import torch
import yaml

import media_factory as make
from optional_ray import import_ray

ray = import_ray()

from soundini import __version__
from soundini.editing.batch.cluster.connection import WorkerNeeds
from soundini.editing.batch.cluster.pool import _describe_loss
from soundini.editing.batch.cluster.run import JOBS, ClusterBatch, Worker
from soundini.editing.batch.file import read_batch
from soundini.editing.batch.place import Place, RemotePlace
from soundini.editing.batch.row import Begun, Forecast, Lost, Outcome
from soundini.editing.batch.run import LocalBatch
from soundini.errors import ConfigError
from soundini.events import FrameDone, MasksReady, StepDone

# Ray leaves files of its own open.
pytestmark = pytest.mark.filterwarnings(
    "ignore::ResourceWarning", "ignore::pytest.PytestUnraisableExceptionWarning"
)
NEEDS = WorkerNeeds(cpus=1, memory=10**9)
SLOW = {
    "models": "debug",
    "set": ["sampling.steps=8", "region.size=32", "window.frames=4"],
}


@pytest.fixture
def folder(tmp_path):
    """Three clips of seven frames and a sound, on a path that all nodes share."""
    for seed in range(3):
        make.write_video(tmp_path / f"clip{seed}.mp4", make.moving_frames(7, seed=seed))
    make.write_sound(tmp_path / "tone.wav", make.tone(0.3))
    return tmp_path


def batch(folder, place=None, **keys):
    path = folder / "jobs.yaml"
    content = {"video": "clip*.mp4", "sound": "tone.wav", "mask": {"box": "24,12,40,40"}, **keys}
    path.write_text(yaml.safe_dump(content))
    return read_batch(path, place or Place(folder))


def do(doer):
    """Check a batch, and return the events of its run."""
    rows = sorted(doer.check(), key=lambda row: row.number)
    assert not any(row.problem for row in rows)
    return doer.run(rows)


def states(events):
    ended = {row.number: event.state for row, event in events if isinstance(event, Outcome)}
    return [ended[number] for number in sorted(ended)]


def alone(made, output):
    """The bytes of all rows, done by this process with one thread; the outputs are taken away."""
    threads = torch.get_num_threads()
    torch.set_num_threads(1)
    try:
        doer = LocalBatch(made)
        assert set(states(doer.run(list(doer.check())))) == {"done"}
    finally:
        torch.set_num_threads(threads)
    found = {}
    for path in sorted(output.glob("*.mp4")):
        found[path.name] = path.read_bytes()
        path.unlink()
        path.with_suffix(".recipe.json").unlink()
    return found


def contents(folder):
    return {path.name: path.read_bytes() for path in sorted(folder.glob("*.mp4"))}


def test_files_at_an_address_are_fetched_and_sent(driver, folder):
    there = folder / "bucket"
    there.mkdir()
    for path in [folder / "clip0.mp4", folder / "clip1.mp4", folder / "tone.wav"]:
        path.rename(there / path.name)
    made = batch(folder, RemotePlace(there.as_uri()), output="out", effect="rain")
    with closing(ClusterBatch(made, NEEDS, 1)) as doer:
        assert states(do(doer)) == ["done"] * 2
        next(there.glob("out/*.mp4")).unlink()
        assert sorted(states(do(doer))) == ["done", "skipped"]
    names = [path.name for path in there.glob("out/*") if not path.name.startswith(".")]
    assert sorted(names) == sorted(
        [f"{row.request.output.stem}{end}" for row in made.rows for end in (".mp4", ".recipe.json")]
        + ["jobs.manifest.jsonl"]
    )
    assert not list(there.rglob("*.part")), "nothing half sent is left"


def test_every_bad_row_is_found_by_the_workers(driver, folder):
    (folder / "clip1.mp4").write_bytes(b"no video")
    made = batch(folder, rows=[{}, {"mask": {"box": "900,900,4,4"}, "name": "far"}], effect="rain")
    with closing(ClusterBatch(made, NEEDS, 1)) as doer:
        problems = {row.number: row.problem for row in doer.check()}
    assert [number for number in sorted(problems) if not problems[number]] == [1, 3]
    assert "clip1.mp4" in str(problems[2])
    assert "clip2.mp4" not in str(problems[2])
    assert "far.mp4" in str(problems[5]), "rows that write the same file are found before"


def test_needs_that_no_node_meets_are_refused(driver, folder):
    with pytest.raises(ConfigError, match="no machine of the cluster has 64 cores"):
        ClusterBatch(batch(folder, **SLOW), WorkerNeeds(cpus=64))


def test_what_is_sent_names_no_kind_of_system(folder):
    sent = ray.cloudpickle.dumps((folder, batch(folder).rows[0].edit))
    assert type(folder).__name__.encode() not in sent
    assert pickle.loads(sent)[0] == folder


@pytest.mark.parametrize(
    "error",
    [
        ray.exceptions.OutOfMemoryError(
            "Killed.\nTo disable worker killing, set a variable to zero."
        ),
        ray.exceptions.RayError(
            "1 worker(s) were killed due to the node running low on memory.\nTune it."
        ),
        ray.exceptions.RayError(
            "Some common causes include: (1) the process was killed by the OOM killer"
        ),
    ],
)
def test_a_worker_that_was_killed_for_memory_names_the_remedy(error):
    assert "raise the worker memory" in _describe_loss(error)


def test_another_version_is_no_worker(tmp_path):
    with pytest.raises(ConfigError, match="install the same"):
        Worker(tmp_path, "", tmp_path, NEEDS, "0.0.0").ready()


@pytest.mark.exhaustive  # test_client.py runs the command through ray://
def test_command_edits_with_real_weights_on_a_cluster(cluster, folder):
    for name in ("clip1.mp4", "clip2.mp4"):
        (folder / name).unlink()
    made = batch(folder, output="out")
    expected = alone(made, folder / "out")
    command = [sys.executable, "-m", "soundini", "batch", str(folder / "jobs.yaml")]
    command += ["--cluster", cluster.address, "--worker-memory", "2GB"]
    ended = subprocess.run(command, capture_output=True, text=True, timeout=240)
    assert ended.returncode == 0, ended.stderr
    assert "1 done, 0 done before, 0 failed" in ended.stdout
    assert ended.stdout.count("the paper's method needs CLIP") == 1, "as the worker found"
    assert contents(folder / "out") == expected


@pytest.mark.parametrize(("gpus", "visible"), [(0, ""), (0.5, "0")])
def test_a_worker_keeps_to_its_cores_and_gpus(tmp_path, monkeypatch, gpus, visible):
    monkeypatch.setattr(os, "environ", {"CUDA_VISIBLE_DEVICES": "0", "OMP_NUM_THREADS": "64"})
    monkeypatch.setattr("cv2.setNumThreads", (threads := []).append)
    Worker(tmp_path, "", tmp_path, WorkerNeeds(3, gpus), __version__).ready()
    assert os.environ["CUDA_VISIBLE_DEVICES"] == visible
    assert (os.environ["OMP_NUM_THREADS"], os.environ["MKL_NUM_THREADS"], threads) == (
        "3",
        "3",
        [3],
    )


@pytest.mark.parametrize(
    ("keys", "kind"),
    [
        ({"effect": "rain"}, FrameDone),
        ({**SLOW, "set": ["sampling.steps=2", "region.size=32"]}, StepDone),
    ],
    ids=["drawn", "sampled"],
)
def test_a_worker_reports_its_plan_and_then_frames_or_steps(folder, monkeypatch, keys, kind):
    worker = Worker(folder, "", folder / JOBS, NEEDS, __version__)
    note, reports = worker._keep_for_report, []

    def note_and_ask(event):
        note(event)
        if isinstance(event, FrameDone):  # later than the plan and the first step
            reports.append(worker.progress())

    monkeypatch.setattr(worker, "_keep_for_report", note_and_ask)
    assert worker.do((batch(folder, **keys).rows[0], None)).state == "done"
    plan, *rest = filter(None, reports)
    assert isinstance(plan, MasksReady)
    assert {type(report) for report in rest} == {kind}
    assert all(len(pickle.dumps(report)) < 1000 for report in rest)
    assert worker.progress() is None


def test_a_worker_says_that_it_lacks_the_mattes_that_the_check_chose(folder):
    row = replace(batch(folder, effect="rain").rows[0], forecast=Forecast(mattes="fine"))
    outcome = Worker(folder, "", folder / JOBS, NEEDS, __version__).do((row, None))
    assert outcome.state == "done"
    assert any("weights fetch recommended" in str(warning) for warning in outcome.warnings)


def kill_after_a_window(cluster):
    """Kill the second node as soon as its worker has finished a window. The lock that it holds shows its job."""
    (node,) = cluster.worker_nodes
    raylet = psutil.Process(node.all_processes["raylet"][0].process.pid)
    while True:
        for worker in raylet.children(recursive=True):
            with suppress(psutil.NoSuchProcess):
                files = (Path(file.path) for file in worker.open_files())
                if any(x.name == "lock" and any(x.parent.glob("windows/0*")) for x in files):
                    worker.kill()  # it would outlive its node for a moment
                    cluster.remove_node(node, allow_graceful=False)
                    return
        time.sleep(0.05)


def test_a_node_killed_in_mid_run_changes_no_byte(driver, folder):
    """It comes last, so that no node has to be replaced."""
    made = batch(folder, video="clip[01].mp4", output="out", **SLOW)
    expected = alone(made, folder / "out")
    events = []
    with closing(ClusterBatch(made, NEEDS)) as doer:
        ray.get([worker.call for worker in doer._pool._workers])  # so that each gets a row
        for row, event in do(doer):
            events.append((row, event))
            if driver.worker_nodes and sum(isinstance(x, Begun) for _, x in events) == 2:
                kill_after_a_window(driver)
        assert states(do(doer)) == ["skipped"] * 2
    assert sum(isinstance(event, Lost) for _, event in events) == 1
    assert states(events) == ["done"] * 2
    assert contents(folder / "out") == expected
    assert not (folder / "out" / JOBS).exists(), "what is done leaves no job"
    lines = [json.loads(line) for line in made.manifest.read_text().splitlines()]
    assert sorted((line["row"], line["state"], line["recipe"]) for line in lines[2:4]) == [
        (i + 1, "done", f"clip{i}-tone.recipe.json") for i in range(2)
    ]
