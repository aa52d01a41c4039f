"""An output is neither lost to another edit nor left without its recipe, and what is said of it is true."""

import errno
import json
import os
import shlex
from pathlib import Path

import numpy as np
import pytest

import media_factory as make
from soundini import SoundEditor, edit_file
from soundini.editing import files, inputs
from soundini.editing.jobs.job import jobs_folder
from soundini.errors import ConfigError
from soundini.main import main

pytestmark = pytest.mark.long

EDIT = ["edit", "in.mp4", "--effect", "rain"]


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    make.write_video(tmp_path / "in.mp4", 2)
    Path("rows.json").write_text(json.dumps({"video": "in.mp4", "effect": "rain", "name": "out"}))


def fill_disk_at(patch, name):
    """Let the disk be full when the file of that name is finished."""
    rename = Path.replace

    def replace(source, target):
        if Path(target).name == name:
            raise OSError(errno.ENOSPC, "No space left on device")
        return rename(source, target)

    patch.setattr(Path, "replace", replace)


@pytest.mark.parametrize("name", ["out.recipe.json", "out.mp4"])
def test_an_edit_runs_again_after_a_full_disk(name, monkeypatch, capsys):
    command = [*EDIT, "-o", "out.mp4", "--layer", "out.mov"]
    with monkeypatch.context() as patch:
        fill_disk_at(patch, name)
        assert main(command) == 2
    assert "free some space and run again" in capsys.readouterr().err
    assert main(command) == 0


def test_a_failed_edit_deletes_no_file_that_appeared_meanwhile(monkeypatch):
    layer = files.layer
    monkeypatch.setattr(files, "layer", lambda *x: (Path("out.mp4").touch(), layer(*x))[1])
    fill_disk_at(monkeypatch, "out.mov")
    assert main([*EDIT, "-o", "out.mp4", "--layer", "out.mov"]) == 2
    assert Path("out.mp4").exists()


@pytest.mark.parametrize("is_of_earlier_release", [False, True])
def test_the_advice_to_resume_works_for_a_name_like_an_option(
    is_of_earlier_release, monkeypatch, capsys
):
    jobs_folder().mkdir()
    job = ["--job", str(jobs_folder() / "-dash-e5f8")] * is_of_earlier_release
    with monkeypatch.context() as patch:
        fill_disk_at(patch, "-dash.mp4")
        assert main([*EDIT, "-o", "./-dash.mp4", *job]) == 2
    advice = capsys.readouterr().err.partition("go on with: soundini ")[2]
    assert main(shlex.split(advice)) == 0
    assert Path("-dash.mp4").exists()


@pytest.mark.parametrize("first", ["command", "python"])
def test_a_second_edit_of_one_output_is_refused_and_names_the_first(first, monkeypatch, capsys):
    plan, others = inputs.plan_pass, []

    def meanwhile(*arguments, **options):
        monkeypatch.setattr(inputs, "plan_pass", plan)
        others.append((main([*EDIT, "-o", "out.mp4"]), "".join(capsys.readouterr())))
        others.append((main(["batch", "rows.json"]), "".join(capsys.readouterr())))
        with pytest.raises(ConfigError, match="another edit is writing it"):
            edit_file("in.mp4", output="other.mp4", layer="out.mov", effect="rain")
        return plan(*arguments, **options)

    monkeypatch.setattr(inputs, "plan_pass", meanwhile)
    if first == "command":
        assert main([*EDIT, "-o", "out.mp4", "--layer", "out.mov"]) == 0
    else:
        edit_file("in.mp4", output="out.mp4", layer="out.mov", effect="rain")
    assert [code for code, _ in others] == [2, 1]
    assert all(f"(process {os.getpid()}, with in.mp4)" in told for _, told in others)
    assert not list(Path().glob(".*"))
    assert main([*EDIT, "-o", "out.mp4"]) == 0


@pytest.mark.parametrize(
    ("effect", "shake", "moves"),
    [("impact", 0, False), ("impact", 1, True), ("explosion", 1, True), ("shatter", 0, True)],
)
def test_a_layer_is_said_to_move_only_if_it_does(effect, shake, moves, capsys):
    setting = f"effect.settings.shake={shake}"
    assert main(["edit", "in.mp4", "--effect", effect, "--set", setting, "--layer", "a.mov"]) == 0
    assert ("moves the picture" in capsys.readouterr().out) == moves


def test_a_picture_is_not_taken_for_words(capsys):
    make.write_image(Path("my sea.png"), make.disc_mask())
    Path("rows.json").write_text(json.dumps({"video": "in.mp4", "text": "my sea.png"}))
    command = ["edit", "in.mp4", "--text", "my sea.png", "-o", "out.mp4"]
    for words in (command, [*command, "--dry-run"], ["batch", "rows.json"]):
        assert main(words) == 2
        assert "'my sea.png' is a picture" in capsys.readouterr().err
    with pytest.raises(ConfigError, match="is a picture"):
        edit_file("in.mp4", output="out.mp4", text="my sea.png")
    with pytest.raises(ConfigError, match="is a picture"):
        SoundEditor.from_pretrained("debug")(np.stack([make.field()] * 2), text="my sea.png")
