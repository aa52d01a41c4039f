import json
import re
import signal
import time
from pathlib import Path

import pytest

import media_factory as make
from soundini.editing.jobs.job import Job
from soundini.errors import MediaError
from soundini.sampling.methods.method import denoise_stages

from .conftest import assert_refused, start

pytestmark = pytest.mark.long

PAGE = Path(__file__).parents[2] / "docs" / "jobs.md"
SHARED = """
models: debug
mask: {box: "24,12,40,40"}
sound: noise.wav
"""
QUICK = "set: [sampling.steps=1, region.size=32]\n"
SLOW = "sampling.steps=6, region.size=32, window.frames=3"


@pytest.fixture
def folder(tmp_path, video, sound):
    """Two videos and a sound."""
    make.write_video(tmp_path / "two.mp4", make.moving_frames(6, seed=2))
    return tmp_path


@pytest.fixture
def batch(run, folder):
    def call(text, *more):
        (folder / "jobs.yaml").write_text(text)
        return run("batch", folder / "jobs.yaml", *more)

    return call


def manifest_lines(folder):
    return [json.loads(line) for line in (folder / "jobs.manifest.jsonl").read_text().splitlines()]


def test_a_dry_run_shows_the_plan_and_the_warnings_of_each_row(batch, installed, monkeypatch):
    monkeypatch.setenv("SOUNDINI_HOME", str(installed))
    rows = (
        "video: two.mp4\nsound: noise.wav\nheard_as: sea\nmodels: paper-small\npreset: pipeline\n"
    )
    rows += "rows: [{name: one}, {name: late, envelope: '9s:0,10s:1'}]\n"
    code, out, _ = batch(rows, "--dry-run")
    _, first, second = re.split(r"^row \d/2  to do", out, flags=re.MULTILINE)
    assert code == 0
    assert re.search(r"0\.0 to 0\.\d s  \w", first)
    assert "no frame is edited" not in first
    assert "warning  no frame is edited: " in second


def test_rows_are_done_skipped_and_fail(batch, folder, monkeypatch):
    rows = 'video: ["*.mp4", "!other*"]\n'
    code, out, err = batch(SHARED + QUICK + rows)
    assert (code, err) == (0, "")
    assert "rows        2 done, 0 done before, 0 failed" in out
    rows += "rows: [{}, {video: two.mp4, name: third}]\n"
    code, out, err = batch(SHARED + QUICK + rows, "--dry-run")
    assert (code, err) == (0, "")
    lines = [line for line in out.splitlines() if line.startswith("row ")]
    assert [line.split()[2] for line in lines] == ["done", "done", "to"]

    def fail(*_arguments):
        raise MediaError("the disk is full")

    monkeypatch.setattr(Job, "run", fail)
    code, out, err = batch(SHARED + QUICK + rows)
    assert (code, err) == (1, "")
    assert "rows        0 done, 2 done before, 1 failed" in out
    assert re.search(
        r"failed      two\.mp4 by noise\.wav \(jobs\.yaml, row 2\): the disk is full", out
    )
    states = [line["state"] for line in manifest_lines(folder)]
    assert states == ["done", "done", "skipped", "skipped", "failed"]


def test_one_line_for_every_bad_row_and_nothing_is_begun(batch, folder, home):
    before = sorted(folder.iterdir())
    rows = "rows: [{video: in.mp4}, {video: no.mp4}, {video: in.mp4, name: b, start: 77}]\n"
    code, _, err = batch(SHARED + QUICK + rows + "output: edited\n")
    assert code == 2
    lines = err.splitlines()
    assert len(lines) == 2
    assert lines[0].startswith("soundini: error: jobs.yaml, row 2 (no.mp4 by noise.wav): ")
    assert "no frame at 77" in lines[1]
    assert sorted(folder.iterdir()) == sorted([*before, folder / "jobs.yaml"])
    assert list(home.iterdir()) == [home / "objects"], "what was read, and no job"


def test_a_row_replaces_a_video_of_another_program_only_when_asked(run, folder):
    name = folder / "holiday.mp4"
    make.write_video(name, 2)
    before = name.read_bytes()
    jobs = folder / "own.csv"
    jobs.write_text("video;effect;end;output\ntwo.mp4;rain;1;holiday.mp4\n")
    code, _, err = run("batch", jobs)
    assert code == 2
    assert "soundini did not write it" in err
    assert name.read_bytes() == before
    assert run("batch", jobs, "--force")[0] == 0
    assert name.read_bytes() != before
    assert run("batch", jobs)[0] == 0


def test_what_is_no_batch_file_is_told_in_a_line(batch, run, tmp_path):
    assert_refused(batch("vidoe: in.mp4"), "jobs.yaml", "the nearest is video")
    assert_refused(run("batch", tmp_path / "none.yaml"), "none.yaml")
    assert_refused(batch(SHARED + "video: ../in.mp4"), "leads out of", "--root")


def test_batch_that_is_killed_and_stopped_goes_on_to_the_same_bytes(
    batch, run, folder, home, monkeypatch
):
    """First kill -9 in the midst of the second row, then Ctrl-C, then the same command to the end."""
    text = f"{SHARED}rows: [{{video: in.mp4, end: 1}}, {{video: two.mp4}}]\nset: [{SLOW}]\n"
    (folder / "jobs.yaml").write_text(text)
    command = ("batch", folder / "jobs.yaml")

    process = start(*command)
    deadline = time.monotonic() + 120
    while not list((home / "jobs").glob("two-noise-*/windows/00000.safetensors")):
        assert process.poll() is None, process.communicate()
        assert time.monotonic() < deadline
        time.sleep(0.01)
    process.send_signal(signal.SIGKILL)
    process.communicate(timeout=60)
    assert [line["state"] for line in manifest_lines(folder)] == ["done"]
    assert not (folder / "two-noise.mp4").exists()

    def interrupted(*arguments, **options):
        for number, step in enumerate(denoise_stages(*arguments, **options)):
            if number == 2:
                signal.raise_signal(signal.SIGINT)
            yield step

    with monkeypatch.context() as patch:
        patch.setattr("soundini.sampling.methods.method.denoise_stages", interrupted)
        code, out, err = run(*command)
    assert code == 130
    assert err == f"soundini: stopped; go on with: soundini batch {folder / 'jobs.yaml'}\n"
    first = int(re.search(r"row 2/2  step (\d+)/", out)[1])
    assert first > 6, "the first window is not done again"

    assert batch(text)[0] == 0
    assert [line["state"] for line in manifest_lines(folder)] == [
        "done",
        "skipped",
        "skipped",
        "done",
    ]
    sets = [word for setting in SLOW.split(", ") for word in ("--set", setting)]
    plain = folder / "plain.mp4"
    code, _, err = run(
        *("edit", folder / "two.mp4", "-s", folder / "noise.wav", "-o", plain, "--no-job"),
        *("--models", "debug", "--box", "24,12,40,40", *sets),
    )
    assert (code, err) == (0, "")
    assert (folder / "two-noise.mp4").read_bytes() == plain.read_bytes()
    left = [p for p in folder.iterdir() if ".part" in p.name]
    assert not left


def test_example_of_the_page_works(run, folder, tmp_path):
    """With the tiny models and fewer steps; all else is as the page says."""
    text = PAGE.read_text()
    (example,) = re.findall(r"```yaml\n(.*?)```", text, re.DOTALL)
    (line,) = re.findall(r"`(\{\"video\".*\})`", text)
    for name in ("clips", "sounds", "masks"):
        (folder / name).mkdir()
    for seed, name in enumerate(("street", "beach")):
        frames = make.moving_frames(1, seed=seed)
        make.write_video(folder / "clips" / f"{name}.mp4", frames, audio=make.tone(0.2))
        make.write_image(folder / "masks" / f"{name}.png", make.disc_mask())
    for name in ("fire", "rain"):
        (folder / "sounds" / f"{name}.wav").write_bytes((folder / "noise.wav").read_bytes())
    (folder / "jobs.yaml").write_text(f"{example}models: debug\n{QUICK}")
    code, _, err = run("batch", folder / "jobs.yaml")
    assert (code, err) == (0, "")
    assert sorted(p.name for p in (folder / "edited").glob("*.mp4")) == [
        *("beach-fire-fast.mp4", "beach-rain-fast.mp4", "street-fire-fast.mp4"),
        *("street-fire-quality.mp4", "street-rain-fast.mp4", "street-rain-quality.mp4"),
    ]
    record = json.loads((folder / "edited" / "beach-fire-fast.recipe.json").read_text())
    assert record["request"]["recipe"]["effect"]["amount"] == 0.5
    row = {**json.loads(line), "models": "debug", "set": ["sampling.steps=1", "region.size=32"]}
    (folder / "more.jsonl").write_text(json.dumps(row))
    assert run("batch", folder / "more.jsonl")[0] == 0
    assert (folder / "edited" / "street.mp4").exists()


def test_page_tells_of_every_key():
    from soundini.editing.batch.keys import FileSettings

    table = PAGE.read_text().split("## The file")[1].split("### On many machines")[0]
    told_of = set(re.findall(r"`(\w+)[`:]", table))
    assert told_of >= set(FileSettings.model_fields)


def test_names_with_accents_work_in_an_ascii_locale(tmp_path, monkeypatch):
    for name, value in {"LC_ALL": "C", "PYTHONUTF8": "0", "PYTHONCOERCECLOCALE": "0"}.items():
        monkeypatch.setenv(name, value)
    make.write_video(tmp_path / "바다.mp4", make.moving_frames(2))
    (tmp_path / "é.yaml").write_text("{video: 바다.mp4, effect: rain, name: café}", "utf-8")
    with start("batch", tmp_path / "é.yaml") as process:
        _, err = process.communicate()
    assert process.returncode == 0, err
    assert (tmp_path / "café.mp4").is_file()
