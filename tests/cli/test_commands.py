import re

import pytest

from soundini.config.help import describe
from soundini.config.recipe import Recipe
from soundini.config.section import setting_names, walk_settings
from soundini.main import parse

from .conftest import assert_refused, start


def test_help_begins_with_the_commands_of_a_new_user(run):
    code, told, _ = run("--help")
    commands = re.findall(r"^  (\w+)", told, re.MULTILINE)
    assert (code, commands[:3]) == (0, ["edit", "web", "demo"])
    assert {"resume", "mask", "train"} < set(commands)
    assert "--version" in told


@pytest.mark.long
def test_version():
    process = start("--version")
    told, _ = process.communicate(timeout=60)
    assert process.returncode == 0
    assert told.startswith("soundini ")


def test_installed_command():
    from importlib.metadata import entry_points

    (script,) = entry_points(group="console_scripts", name="soundini")
    assert script.value == "soundini.main:main"


@pytest.mark.parametrize("command", ["edit", "preview"])
def test_help_is_short_and_help_all_explains_every_flag(run, capfd, monkeypatch, command):
    monkeypatch.setenv("COLUMNS", "120")
    with pytest.raises(SystemExit):
        parse([command, "--help"])
    by_tyro = capfd.readouterr().out
    declared = set(re.findall(r"[│|] (?:-\w\b.*?, )?(--[a-z-]+)", by_tyro)) - {"--help"}
    short, whole = (run(command, flag)[1] for flag in ("--help", "--help-all"))
    explained = re.findall(r"^  (?:-\w, )?(--[a-z-]+)", whole, re.MULTILINE)
    assert sorted(explained) == sorted({*declared, "--and"})
    assert explained[0] == "--sound"
    assert declared <= set(re.findall(r"--[a-z-]+", short))
    assert len(short.splitlines()) <= 100
    assert max(map(len, short.splitlines())) <= 120


def test_settings_lists_every_setting_with_its_words(run):
    code, told, _ = run("settings")
    assert code == 0
    settings = dict(walk_settings(Recipe))
    assert list(settings) == setting_names(Recipe)
    for name, field in settings.items():
        assert f"\n{name} = " in told
        assert describe(field), f"{name} is not documented"
        assert describe(field) in told
    assert_refused(run("settings", "--preset", "nothing"), "nothing")


def test_settings_of_sampling_and_of_baselines_are_listed_apart(run):
    common, sampling, baselines = run("settings")[1].split("\n# ")[1:]
    groups = {
        common: ("seed", "effect.amount", "sampling.drift.speed", "region.feather", "output.crf"),
        sampling: ("sampling.steps", "region.size", "joint.sound_encoder", "compute.dtype"),
        baselines: ("blended.candidates", "atlases.steps", "vqgan.iterations"),
    }
    for group, names in groups.items():
        assert [name for name in names if f"\n{name} = " not in group] == []


@pytest.mark.long
def test_settings_may_be_read_by_head():
    with start("settings") as process:
        assert process.stdout is not None
        assert process.stderr is not None
        process.stdout.readline()
        process.stdout.close()
        assert process.wait(timeout=60) == 0
        assert process.stderr.read() == ""


@pytest.mark.long
def test_doctor(run):
    code, told, err = run("doctor")
    assert (code, err) == (0, "")
    for word in (
        "torch",
        "device (auto)",
        "dtype (auto)",
        "threads",
        "libavcodec",
        "libx264",
        "a plain edit             the paper's method needs CLIP",
        "dinov2_small             missing; run: soundini weights fetch recommended",
        "best mattes              quick",
    ):
        assert word in told


def test_doctor_without_weights(run, tmp_path):
    assert_refused(run("doctor", "--models", tmp_path / "none"), "none")
