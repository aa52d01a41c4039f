"""With the preset fast, a sound is drawn, sampled, or changes nothing. Own tables decide which, whatever the network hears."""

import json
import re
from contextlib import closing

import numpy as np
import pytest

import media_factory as make
import paper_factory
from soundini import ModelError, SoundEditor, edit_file, load_preset
from soundini.editing.files import prepare_edit
from soundini.editing.output_sound import written_sound
from soundini.editing.request.edit import _LIGHT_PRESETS
from soundini.editing.request.record import Record
from soundini.media.loudness import full_level
from soundini.media.sound import Sound
from soundini.media.synthetic.sounds import RATE, crackle, shower, write_wav
from soundini.media.video import Video
from soundini.scene.camera import CameraPath
from soundini.sound.hearing.table import read_table

from .conftest import assert_refused

pytestmark = pytest.mark.long
FAST = ("--preset", "fast")


def table_for(**changes):
    """Give the classes of some effects another one."""
    rows = [
        (name, changes[row.effect]) for name, row in read_table().items() if row.effect in changes
    ]
    return "class,effect,phrases\n" + "".join(f'"{name}",{to},wet moss\n' for name, to in rows)


@pytest.fixture
def patter(tmp_path):
    write_wav(tmp_path / "take.wav", shower(2.0))
    return tmp_path / "take.wav"


@pytest.fixture
def moss(tmp_path):
    (tmp_path / "moss.csv").write_text(table_for(rain=""), "utf-8-sig")
    return ("--table", tmp_path / "moss.csv")


@pytest.fixture
def with_clip(home):
    paper_factory.import_tiny_clip(home)


@pytest.fixture
def brief(monkeypatch):
    few = {"sampling.steps": 2, "region.size": 32, "guidance.augment.views": 1}
    monkeypatch.setitem(_LIGHT_PRESETS, "fast", few)


@pytest.fixture
def painted(monkeypatch):
    paper_factory.paint_instead_of_sampling(monkeypatch)


def frames_of(path):
    with Video(path) as video:
        return np.stack([frame.rgb for frame in video.frames()]).astype(int)


def test_a_sound_with_an_effect_is_drawn(run, video, patter, out):
    code, printed, _ = run("edit", video, "-s", patter, "-o", out)
    assert code == 0
    assert "heard as rain" in printed
    assert "it is drawn, in about" in printed


def test_another_sound_is_sampled(run, video, patter, moss, out, with_clip, brief, monkeypatch):
    added = []
    add = CameraPath.add
    monkeypatch.setattr(CameraPath, "add", lambda path, frame: added.append(add(path, frame)))
    where = "--whole-frame"  # what stands for rain needs ground, and the video has none
    code, printed, _ = run("edit", video, "-s", patter, *moss, *FAST, where, "--seed", 4, "-o", out)
    assert code == 0
    assert len(added) == len(frames_of(video)), "the method is chosen before a frame is read"
    assert 'it shows "wet moss"' in printed
    assert "it is sampled by paper-cpu, in about" in printed
    request = Record.read(out.with_suffix(".recipe.json")).request
    assert (request.models, request.recipe.seed) == ("paper-cpu", 4)
    assert "wet moss" in request.recipe.sound.table
    assert np.abs(frames_of(out) - frames_of(video)).mean() > 3


@pytest.mark.usefixtures("painted")
def test_the_preset_quality_samples_it_too(run, video, patter, moss, out, with_clip, monkeypatch):
    few = {"sampling.steps": 3, "region.size": 32, "guidance.augment.views": 1}
    monkeypatch.setitem(_LIGHT_PRESETS, "quality", few)
    asked = ("edit", video, "-s", patter, *moss, "--preset", "quality", "--seed", 4, "-o", out)
    assert run(*asked)[0] == 0
    request = Record.read(out.with_suffix(".recipe.json")).request
    assert request.models == "paper-cpu"
    assert (request.recipe.sampling.steps, request.recipe.seed) == (3, 4)
    _, printed, _ = run(*asked, "--set", "sampling.steps=7", "--dry-run")
    assert "models: paper-cpu" in printed
    assert "sampling.steps = 7" in printed


def test_one_edit_draws_one_sound_and_samples_another(
    run, video, patter, moss, out, with_clip, brief
):
    second = ("--and", "-s", patter, "--box", "0,0,0.5,1")
    code, printed, _ = run(
        "edit", video, "-s", patter, *moss, *FAST, *second, "-o", out, "--dry-run"
    )
    assert code == 0
    assert "drawn        rain" in printed
    assert printed.count("evaluations") == 1


def test_without_clip_the_command_that_gets_it_is_named(run, video, patter, moss, out):
    result = run("edit", video, "-s", patter, *moss, "-o", out)
    assert_refused(result, "heard as Rain", "soundini weights fetch recommended")
    assert list(out.parent.iterdir()) == []
    recipe = load_preset("fast").replace(sound__table=table_for(rain=""))
    with pytest.raises(ModelError, match="weights fetch recommended"):
        edit_file(video, patter, out, recipe=recipe)


@pytest.mark.usefixtures("painted")
def test_a_batch_takes_the_same_way(run, video, patter, tmp_path, home, brief):
    row = {"video": video.name, "sound": patter.name, "name": "made", "end": 2}
    row["preset"] = "fast"
    row["set"] = f"sound.table={json.dumps(table_for(rain=''))}"
    rows = tmp_path / "rows.json"
    rows.write_text(json.dumps({**row, "models": "embedded"}))
    assert run("batch", rows, "--dry-run")[0] == 0
    rows.write_text(json.dumps(row))
    assert_refused(run("batch", rows), "soundini weights fetch recommended")
    paper_factory.import_tiny_clip(home)
    assert run("batch", rows)[0] == 0
    assert Record.read(tmp_path / "made.recipe.json").request.models == "paper-cpu"
    assert "row 1/1  done" in run("batch", rows, "--dry-run")[1]


def test_a_terminal_is_asked_for_clip(run, video, patter, moss, out, monkeypatch):
    asked = []
    monkeypatch.setattr("sys.stdin.isatty", lambda: True)
    monkeypatch.setattr("builtins.input", lambda question: asked.append(question) or "n")
    code, printed, _ = run("edit", video, "-s", patter, *moss, "-o", out)
    assert (code, len(asked)) == (2, 1)
    assert "nothing was fetched" in printed


def test_a_named_pack_is_kept(run, video, patter, moss, out):
    code, printed, _ = run("edit", video, "-s", patter, *moss, "--models", "embedded", "-o", out)
    assert code == 0
    assert "no effect draws; --models paper-cpu samples it" in printed


def test_a_stretch_without_an_effect_changes_nothing():
    """Silence stands in for speech. The loudness is ignored."""
    rain = shower(4.0).samples
    sound = Sound(np.concatenate([rain, np.zeros((1, 5 * RATE), np.float32), rain], 1), RATE)
    frames = np.stack([make.texture(48, 64)] * 13)
    recipe = load_preset("fast").replace(sound__envelope="off")
    edited = SoundEditor.from_pretrained()(frames, sound, frame_rate=1, recipe=recipe).frames
    changed = (edited != frames).any((1, 2, 3))
    assert changed[[0, 1, 2, 10, 11, 12]].all()
    assert not changed[6]


def test_hear_gives_effects_classes_and_a_phrase(run, patter, moss):
    heard = json.loads(run("hear", patter, "--json")[1])
    kept = "fire explosion thunderstorm rain sea river snow_wind underwater none"
    new = "music fireworks siren shatter birds night applause smoke sparks quake gust impact"
    assert {*kept.split(), *new.split()} <= heard["mean"].keys()
    assert len(heard["classes"]["Rain"]) == len(heard["times"])
    assert heard["phrase"] == SoundEditor.from_pretrained().describe(shower(2.0)) != ""
    assert 'in words: "wet moss"' in run("hear", patter, *moss)[1]
    assert_refused(run("hear", patter, "--table", "absent.csv"), "absent.csv")


@pytest.fixture
def fire_then_patter(tmp_path):
    samples = np.concatenate([crackle(4.0).samples, shower(4.0).samples], 1)
    write_wav(tmp_path / "both.wav", Sound(samples, RATE))
    video = make.write_video(tmp_path / "slow.mp4", [make.texture(64, 96)] * 16, fps=2)
    return video, "-s", tmp_path / "both.wav"


@pytest.mark.usefixtures("painted")
def test_each_passage_gets_what_fits_it(run, fire_then_patter, moss, out, with_clip, brief):
    code, printed, _ = run("edit", *fire_then_patter, *moss, *FAST, "--whole-frame", "-o", out)
    assert code == 0
    assert re.search(
        r"0\.0 to [34]\.\d s  fire +drawn\n +[34]\.\d to 8\.0 s  rain +sampled", printed
    )
    assert "no effect draws" not in printed
    with closing(prepare_edit(Record.read(out.with_suffix(".recipe.json")).request)) as edit:
        drawn, sampled = edit.passes
        heard = written_sound(edit).guides[0]
    assert (drawn.method, sampled.method) == ("drawn", "sampled")
    assert sampled.cues.strength[:6].max() == 0 < sampled.cues.strength[10:].min()
    once = drawn.track.sound.samples * full_level(drawn.track.aligned.sound).peak
    assert np.allclose(heard.samples, once, atol=1e-6)


def test_without_clip_what_can_be_drawn_is_drawn(run, fire_then_patter, moss, out):
    code, printed, _ = run("edit", *fire_then_patter, *moss, "-o", out)
    assert code == 0
    assert re.search(r"to 8\.0 s, the sound is heard as Rain.*--effect draws something", printed)
    change = np.abs(frames_of(out) - frames_of(fire_then_patter[0])).mean((1, 2, 3))
    assert change[4] > 3 * change[14]


def test_a_light_installation_says_what_it_heard(run, video, patter, moss, out, monkeypatch):
    monkeypatch.setattr("soundini.editing.request.default.find_spec", lambda _: None)
    result = run("edit", video, "-s", patter, *moss, "-o", out)
    assert_refused(result, "heard as Rain", "--effect, which needs no download", "pip install")
