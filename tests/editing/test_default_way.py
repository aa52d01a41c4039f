"""A plain edit gets the paper's method through every entrance, or is drawn and says so. Most edits stop once they are planned."""

import importlib.util
import json
import logging
import re
import subprocess
import sys
import warnings
from contextlib import closing, suppress
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import MagicMock, Mock

import numpy as np
import pytest
import torch

import media_factory as make
from soundini import Recipe, SoundEditor, SoundiniError, edit_file, load_preset
from soundini.config.presets import differing
from soundini.editing.arguments import EditWarning
from soundini.editing.batch.file import read_batch
from soundini.editing.batch.run import LocalBatch
from soundini.editing.overview import Overview
from soundini.editing.request.edit import EditRequest, way_of
from soundini.editing.request.record import Record
from soundini.events import FrameDone
from soundini.main import main
from soundini.media.sound import load_sound
from soundini.media.synthetic.sounds import shower, write_wav

pytestmark = pytest.mark.long

NODES = Path(__file__).parents[2] / "integrations" / "comfyui" / "__init__.py"
FRAMES = np.stack(make.moving_frames(3))
FALLBACK = "the paper's method needs CLIP, so the preset fast draws instead; run: soundini weights fetch recommended"
METHOD, DRAWN = ("paper-small", "paper"), ("embedded", "effect")
BOX = "24,12,40,40"
BRIEF = ["sampling.steps=2", "region.size=32", "sampling.coarse=0"]


class PlannedError(Exception):
    """Stops an edit, with its models and its settings."""


@pytest.fixture(autouse=True)
def place(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    make.write_video(Path("in.mp4"), list(FRAMES), fps=8)
    write_wav(Path("rain.wav"), shower(1.5))


@pytest.fixture
def get_clip(installed, home):
    return lambda: (home / "models").symlink_to(installed / "models")


@pytest.fixture
def with_clip(get_clip):
    get_clip()


def flags(keys):
    named = [word for key, value in keys.items() for word in (f"--{key}", str(value))]
    return ["in.mp4", "-s", "rain.wav", "--box", BOX, *named]


def command(*words):
    if code := main([*words]):
        raise SoundiniError("exit code {code}", code=code)


def by_edit(keys):
    command("edit", *flags(keys), "-o", "out.mp4")


def by_dry_run(keys):
    command("edit", *flags(keys), "-o", "out.mp4", "--dry-run")


def by_preview(keys):
    command("preview", *flags(keys), "-o", "out.png")


def write_batch(**keys):
    row = {"video": "in.mp4", "sound": "rain.wav", "box": BOX, "name": "out", **keys}
    Path("rows.json").write_text(json.dumps(row))


def by_batch(keys):
    write_batch(**keys)
    command("batch", "rows.json")


def by_edit_file(keys):
    edit_file("in.mp4", "rain.wav", "out.mp4", box=BOX, **keys)


def by_editor(keys):
    keys = dict(keys)
    keys.setdefault("recipe", keys.pop("preset", None))
    editor = SoundEditor.from_pretrained(*filter(None, [keys.pop("models", None)]))
    editor(FRAMES, "rain.wav", mask=np.ones(FRAMES.shape[1:3]), frame_rate=8, **keys)


def by_comfyui(keys):
    with pytest.MonkeyPatch.context() as patch:
        for name in ("comfy", "comfy.utils", "comfy.model_management"):
            patch.setitem(sys.modules, name, MagicMock())
        spec = importlib.util.spec_from_file_location("soundini_nodes", NODES)
        nodes = importlib.util.module_from_spec(spec)
        spec.loader.exec_module(nodes)
    declared = nodes.EditBySound.INPUT_TYPES()
    usual = {"preset": declared["required"]["preset"][0][0]}
    usual["models"] = declared["optional"]["models"][1]["default"]
    sound = load_sound("rain.wav")
    audio = {"waveform": torch.from_numpy(sound.samples)[None], "sample_rate": sound.sample_rate}
    given = {"audio": audio, "mask": torch.ones(FRAMES.shape[1:3]), **usual, **keys}
    nodes.EditBySound().edit(torch.from_numpy(FRAMES) / 255, 8, 1, 0, **given)


COMMANDS = [by_edit, by_dry_run, by_preview]
ENTRANCES = [*COMMANDS, by_batch, by_edit_file, by_editor, by_comfyui]


@pytest.fixture
def planned(monkeypatch):
    """The models, the way and the settings with which an entrance begins to edit."""

    def stop(pack, recipe, *_, **__):
        raise PlannedError(pack.models, recipe)

    def call(entrance, **keys):
        with pytest.raises(PlannedError) as reached:
            entrance(keys)
        models, recipe = reached.value.args
        return SimpleNamespace(way=(models, way_of(recipe, models)), recipe=recipe)

    monkeypatch.setattr("soundini.editing.inputs.plan_pass", stop)
    return call


@pytest.mark.usefixtures("with_clip")
@pytest.mark.parametrize("entrance", ENTRANCES)
def test_a_plain_edit_is_that_of_the_preset_pipeline(planned, entrance):
    plain = planned(entrance)
    assert plain.way == METHOD
    assert plain == planned(entrance, preset="pipeline") == planned(entrance, models="paper-small")


@pytest.mark.usefixtures("with_clip")
@pytest.mark.parametrize("entrance", ENTRANCES)
def test_what_is_instant_stays_so(planned, entrance, monkeypatch):
    monkeypatch.setattr("soundini.sampling.packs.load_pack", Mock(side_effect=AssertionError))
    for keys in ({"preset": "fast"}, {"preset": "quality"}, {"models": "embedded"}):
        assert planned(entrance, **keys).way == DRAWN
    assert planned(entrance, effect="snow").way == DRAWN
    assert planned(entrance, text="gold").way == ("materials", "material")


@pytest.mark.usefixtures("with_clip")
def test_what_is_instant_imports_no_torch():
    write_batch(preset="fast")
    asked = ({"preset": "fast"}, {"preset": "quality"}, {"method": "drawn"}, {"models": "embedded"})
    lines = [
        ["edit", *flags(x), "-o", "a.mp4"] for x in (*asked, {"effect": "snow"}, {"text": "gold"})
    ]
    script = f"""
import sys, numpy, soundini, soundini.main
assert not any(map(soundini.main.main, {[*lines, ["batch", "rows.json"]]}))
soundini.edit_file("in.mp4", "rain.wav", "b.mp4", preset="fast")
soundini.SoundEditor.from_pretrained()(numpy.zeros((2, 32, 32, 3), "uint8"), "rain.wav", recipe="fast")
assert "torch" not in sys.modules
"""
    done = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr


@pytest.mark.parametrize("entrance", [*COMMANDS, by_edit_file, by_editor, by_comfyui])
def test_without_clip_it_is_drawn_and_says_so_first(planned, entrance, capsys, caplog):
    with warnings.catch_warnings(record=True) as warned, caplog.at_level(logging.WARNING):
        warnings.simplefilter("always", EditWarning)
        plain = planned(entrance)
    told = [*capsys.readouterr().out.splitlines()[:1], *caplog.messages]
    (line,) = told + [str(each.message) for each in warned]
    assert line.endswith(FALLBACK)
    assert plain.way == DRAWN
    assert plain == planned(entrance, preset="fast")
    assert FALLBACK not in capsys.readouterr().out


def test_without_torch_the_first_line_names_both_commands(planned, monkeypatch, capsys):
    monkeypatch.setattr("soundini.editing.request.default.find_spec", lambda _: None)
    assert planned(by_edit).way == DRAWN
    first = capsys.readouterr().out.splitlines()[0]
    assert first.endswith('pip install ".[paper]" && soundini weights fetch recommended')


@pytest.mark.parametrize("entrance", ENTRANCES)
def test_without_clip_a_request_for_the_method_fails(entrance, capsys):
    asked = [{"preset": "pipeline"}, {"models": "paper-small"}]
    if entrance is not by_comfyui:
        asked += [{"preset": "paper"}]
    if entrance not in (by_editor, by_comfyui):
        asked += [{"strength": 0.76}]
    if entrance in (*COMMANDS, by_batch):
        asked += [{"method": "soundini"}, {"method": "vqgan-clip", "models": "embedded"}]
    for keys in asked:
        with pytest.raises(SoundiniError) as error:
            entrance(keys)
        told = f"{error.value} {capsys.readouterr().err}"
        assert "soundini weights fetch" in told, keys
        assert "exit code" not in told or "exit code 2" in told
    assert not [*Path().glob("out.*")]


def test_without_clip_own_terms_fail():
    with pytest.raises(SoundiniError, match="weights fetch"):
        by_edit_file({"terms": [Mock()]})
    with pytest.raises(SoundiniError, match="weights fetch"):
        SoundEditor.from_pretrained("embedded", terms=[Mock()])(FRAMES, "rain.wav")


@pytest.mark.parametrize("entrance", [by_edit, by_batch])
@pytest.mark.parametrize(("agrees", "way"), [(True, METHOD), (False, DRAWN)])
def test_a_terminal_is_offered_the_download_once(
    planned, entrance, agrees, way, get_clip, monkeypatch
):
    fetch = Mock(side_effect=lambda _: agrees and get_clip())
    monkeypatch.setattr("sys.stdin.isatty", lambda: True)
    monkeypatch.setattr("soundini.cli.fetching.fetch", fetch)
    assert planned(entrance).way == way
    fetch.assert_called_once_with(["recommended"])


def test_nothing_is_offered_for_an_edit_that_is_refused(monkeypatch):
    monkeypatch.setattr("sys.stdin.isatty", lambda: True)
    monkeypatch.setattr("soundini.cli.fetching.fetch", Mock(side_effect=AssertionError))
    assert main(["edit", "gone.mp4", "-s", "rain.wav", "-o", "out.mp4"]) == 2


@pytest.mark.usefixtures("with_clip")
@pytest.mark.parametrize("entrance", [by_edit, by_batch])
def test_a_setting_that_equals_that_of_another_preset_is_not_lost(planned, entrance):
    for keys in ({}, {"method": "soundini"}):
        assert planned(entrance, set="effect.tones=auto", **keys).recipe.effect.tones == "auto"
    material = planned(entrance, text="gold", strength=Recipe().sampling.start)
    assert material.way == ("paper-cpu", "material")
    assert material.recipe.sampling.start == Recipe().sampling.start


@pytest.mark.parametrize("entrance", [*COMMANDS, by_batch])
def test_a_stored_recipe_keeps_its_way(planned, entrance, get_clip):
    def stored(name, **fields):
        request = EditRequest(video="in.mp4", sound="rain.wav", output=name, **fields)
        return Record(request=request).write().name

    get_clip()
    Path("bare.json").write_text('{"seed": 3}')
    Path("method.json").write_text('{"preset": "pipeline"}')
    sampled = stored("b.mp4", models="paper-small", recipe=load_preset("pipeline"))
    assert [planned(entrance, recipe=x).way for x in ("bare.json", stored("a.mp4"))] == [DRAWN] * 2
    assert [planned(entrance, recipe=x).way for x in ("method.json", sampled)] == [METHOD] * 2


@pytest.mark.usefixtures("with_clip")
@pytest.mark.parametrize("entrance", [by_edit_file, by_editor])
def test_a_recipe_object_keeps_its_way(planned, entrance):
    assert planned(entrance, recipe=Recipe(seed=3)).way == DRAWN
    for recipe in (load_preset("pipeline").replace(seed=3), Recipe(seed=3, method="soundini")):
        named = planned(entrance, recipe=recipe)
        assert named.way == METHOD
        assert differing(named.recipe, planned(entrance, seed=3).recipe) == {}


@pytest.mark.usefixtures("with_clip")
@pytest.mark.parametrize("entrance", [by_edit, by_batch])
def test_the_wait_is_told_before_a_picture_is_read(entrance, monkeypatch, capsys):
    monkeypatch.setattr("soundini.editing.files.reading_edit", Mock(side_effect=PlannedError))
    for keys, count in (({}, 1), ({"preset": "fast"}, 0)):
        with pytest.raises(PlannedError):
            entrance(keys)
        told = r"(?m)^wait +roughly \d+ (?:s|min) .*start.*end.*preset:? fast$"
        assert len(re.findall(told, capsys.readouterr().out)) == count


def test_the_guess_grows_with_the_frames_in_which_the_sound_is_heard():
    def guess(during="", **keys):
        recipe = load_preset("pipeline").replace(sound__during=during)
        files = {"video": "long.mp4", "sound": "rain.wav", "output": "out.mp4"}
        return Overview.guess_seconds(
            EditRequest(**files, models="paper-small", recipe=recipe, **keys)
        )

    make.write_video(Path("long.mp4"), 120, fps=8)
    assert guess() > 3 * guess(end="12")
    assert guess("0s-1.5s") == pytest.approx(guess(end="12"), rel=0.2)


def test_a_batch_draws_for_lack_of_clip_says_so_once_and_keeps_that_later(get_clip, capsys):
    def batch(*options):
        assert main(["batch", "rows.json", *options]) == 0
        return capsys.readouterr().out

    def way():
        return Record.read(Path("out.recipe.json")).request.ways

    write_batch(end=2, rows=[{}, {"name": "other"}])
    for told in (batch("--dry-run"), batch()):
        assert told.splitlines()[0].endswith(FALLBACK)
        assert told.count(FALLBACK) == 1
    drawn = Path("out.mp4").read_bytes()
    assert "warning" not in batch()
    get_clip()
    write_batch(end=2)
    assert "already drawn, so it is kept; use --again" in batch()
    assert (Path("out.mp4").read_bytes(), way()) == (drawn, ("effect",))
    assert "way         the paper's method" in batch("--again", "--dry-run")


def test_a_batch_keeps_a_sampled_row_where_clip_is_missing(get_clip, home, capsys):
    get_clip()
    write_batch(end=1, set=BRIEF)
    assert main(["batch", "rows.json"]) == 0
    sampled = Path("out.mp4").read_bytes()
    (home / "models").unlink()
    write_batch(end=1)
    assert main(["batch", "rows.json"]) == 0
    assert "already made by the paper's method, so it is kept" in capsys.readouterr().out
    assert Path("out.mp4").read_bytes() == sampled


def test_a_half_done_row_goes_on_in_its_way(get_clip):
    write_batch()
    doer = LocalBatch(read_batch(Path("rows.json")))
    with closing(doer.run([*doer.check()])) as events:
        next(event for _, event in events if isinstance(event, FrameDone))
    (log,) = doer.jobs.glob("*/log.jsonl")
    begun = log.read_text()
    get_clip()
    assert main(["batch", "rows.json"]) == 0
    assert Record.read(Path("out.recipe.json")).request.ways == ("effect",)
    assert log.read_text().startswith(begun)


@pytest.mark.parametrize("strength", [0.06, 1.5])
def test_a_row_that_an_earlier_release_finished_stays_so_whatever_its_strength(strength, capsys):
    by_batch({"preset": "fast"})
    drawn, record = Path("out.mp4").read_bytes(), json.loads(Path("out.recipe.json").read_text())
    record["versions"]["soundini"] = "0.34.1"
    Path("out.recipe.json").write_text(json.dumps(record))
    by_batch({"strength": strength})
    assert "0 done, 1 done before" in capsys.readouterr().out
    with suppress(SoundiniError):
        command("batch", "rows.json", "--again")
    assert ("sampling.start" if strength > 1 else "needs CLIP") in capsys.readouterr().err
    assert Path("out.mp4").read_bytes() == drawn
