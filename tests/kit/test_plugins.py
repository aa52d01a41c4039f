"""Effects of other packages: the manual's example, and plug-ins that are missing, broken or fail."""

import os
import re
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import av
import numpy as np
import pytest

import media_factory as make
from soundini.effects.registry import all_effects, builtin_effects, find_effect, register
from soundini.errors import ConfigError
from soundini.kit import effect
from soundini.kit.testing import check_effect, sample_scene
from soundini.sound.hearing import triggers

PAGE = Path(__file__).parents[2] / "docs" / "plug-ins.md"
EXAMPLE = dict(re.findall(r'```\w+ title="(.+?)"\n(.+?)```', PAGE.read_text("utf-8"), re.DOTALL))
HEAD = "import numpy as np\nfrom soundini.kit import effect\n"


@pytest.fixture
def site(tmp_path, monkeypatch):
    """An empty folder of installed packages, and a registry that has not looked for any yet."""

    folder = tmp_path / "site"
    folder.mkdir()
    monkeypatch.syspath_prepend(folder)
    monkeypatch.setattr(triggers, "_registered", {})
    triggers._plugins.cache_clear()
    yield folder
    triggers._plugins.cache_clear()
    for module in folder.glob("*.py"):
        sys.modules.pop(module.stem, None)


def install(site, name, source):
    """Write what pip would for a package with one module and one entry point."""
    (site / f"{name}.py").write_text(source)
    info = site / f"soundini_{name}-1.0.dist-info"
    info.mkdir()
    (info / "METADATA").write_text(f"Metadata-Version: 2.1\nName: soundini-{name}\nVersion: 1.0\n")
    (info / "entry_points.txt").write_text(f"[soundini.effects]\n{name} = {name}:{name}\n")


def assert_the_example_works():
    found = find_effect("Dust-Storm")
    assert (found.name, found.package, found.version) == ("sandstorm", "soundini-sandstorm", "1.0")
    assert list(all_effects()) == [*builtin_effects(), "sandstorm"]
    check_effect(found)


def test_the_example_is_short():
    assert sum(text.count("\n") for text in EXAMPLE.values()) < 40


@pytest.mark.long
@pytest.mark.exhaustive
def test_the_example_is_found_and_keeps_the_contract(site):
    install(site, "sandstorm", EXAMPLE["sandstorm.py"])
    assert_the_example_works()


@pytest.mark.long
def test_pip_installs_the_example(site, tmp_path):
    package = tmp_path / "package"
    package.mkdir()
    for name, text in EXAMPLE.items():
        (package / name).write_text(text)
    pip = [sys.executable, "-m", "pip", "install", "-q", "--no-deps", "--target", site, package]
    subprocess.run([*pip, "--no-index", "--no-build-isolation"], check=True)
    assert_the_example_works()


@pytest.mark.long
def test_the_command_draws_the_example_and_its_recipe_needs_it(site, tmp_path):
    def soundini(*words, paths):
        environment = {**os.environ, "PYTHONPATH": os.pathsep.join(paths)}
        command = [sys.executable, "-m", "soundini", *words]
        return subprocess.run(
            command, cwd=tmp_path, env=environment, capture_output=True, text=True
        )

    install(site, "sandstorm", EXAMPLE["sandstorm.py"])
    make.write_video(tmp_path / "in.mp4", [np.full((64, 96, 3), 100, np.uint8)] * 2, fps=8)
    red = ("--set", "effect.settings.color=#ff0000")
    done = soundini(
        "edit", "in.mp4", "--effect", "sandstorm", *red, "-o", "out.mp4", paths=sys.path
    )
    assert done.returncode == 0, done.stderr
    with av.open(tmp_path / "out.mp4") as video:
        *_, last = video.decode(video=0)
    red, green, _ = last.to_ndarray(format="rgb24").mean((0, 1))
    assert red > 2 * green

    without = [path for path in sys.path if path != str(site)]
    done = soundini("edit", "--recipe", "out.recipe.json", "-o", "again.mp4", paths=without)
    assert done.returncode == 2
    (line,) = done.stderr.splitlines()
    assert "soundini-sandstorm" in line


def test_a_missing_effect_names_the_nearest(site):
    with pytest.raises(ConfigError, match=r"'fier'.* fire$"):
        find_effect("fier")


@pytest.mark.parametrize(
    ("source", "why"),
    [
        ("import not_installed", "not_installed"),
        ("def fog(:", "SyntaxError"),
        ("raise SystemExit('two\\nlines')", "two lines"),
        ("", "AttributeError"),
        ("def fog(scene, canvas): ...", "@effect"),
        (HEAD + "@effect('Fog!')\ndef fog(scene, canvas): ...", "lower-case"),
        (HEAD + "@effect('fog', color='grey')\ndef fog(scene, canvas): ...", "#rrggbb"),
        (HEAD + "@effect('fire')\ndef fog(scene, canvas): ...", "taken"),
    ],
)
def test_a_broken_plugin_is_one_line_and_breaks_nothing_else(site, source, why):
    install(site, "fog", source)
    install(site, "sandstorm", EXAMPLE["sandstorm.py"])
    assert list(all_effects()) == [*builtin_effects(), "sandstorm"]
    assert find_effect("fire").package == ""
    assert list(triggers.broken_effects()) == ["fog"]
    with pytest.raises(ConfigError, match=rf"\A.*soundini-fog.*{why}.*\Z"):
        find_effect("fog")


def test_damaged_entry_points_break_no_effect(site):
    install(site, "fog", "")
    next(site.glob("*/entry_points.txt")).write_text("[soundini.effects]\nnonsense\n")
    assert list(all_effects()) == list(builtin_effects())
    assert triggers.broken_effects()


@pytest.mark.parametrize(
    ("place", "body", "why"),
    [
        (None, "1 / 0", "ZeroDivisionError"),
        (None, "canvas.picture = np.zeros((2, 2, 3))", "must be"),
        (None, "canvas.picture[0, 0] = np.nan", "not finite"),
        ("lambda shot: {}['x']", "scene.sites", "KeyError"),
        ("lambda shot: []", "scene.sites", "0 of 1 frames"),
        ("lambda shot: [object()]", "scene.sites", "JSON"),
    ],
)
def test_a_failing_plugin_is_one_line(site, place, body, why):
    install(site, "fog", f"{HEAD}@effect('fog', place={place})\ndef fog(scene, canvas): {body}")
    with pytest.raises(ConfigError, match=rf"\Athe effect fog of soundini-fog .*{why}.*\Z"):
        find_effect("fog")(sample_scene())


def test_a_script_registers_its_effect(site):
    @register
    @effect("geyser", words=["spout", "flames"], place=lambda shot: shot.track(0, 0.8, 0.9))
    def geyser(scene, canvas):
        assert scene.sites == [0.8, 0.9, 1.0]
        canvas.paint(1, "white")

    assert geyser.needs == {"layout"}
    assert np.allclose(find_effect("spout")(sample_scene()), 1)
    assert find_effect("flames").name == "fire"
    with pytest.raises(ConfigError, match="taken"):
        register(replace(geyser, name="rain"))


@pytest.mark.long
def test_effects_need_no_torch():
    code = "import sys, soundini.effects.registry as r; r.all_effects(); sys.exit('torch' in sys.modules)"
    subprocess.run([sys.executable, "-c", code], check=True)
