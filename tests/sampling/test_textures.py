"""Edits by paper-cpu, with a tiny random CLIP and small tiles."""

import json
from dataclasses import replace

import numpy as np
import pytest
import torch
import torch.nn.functional as F

import media_factory as make
from soundini import SoundEditor, edit_file, load_preset
from soundini.config.recipe import BASELINES
from soundini.editing import files
from soundini.editing.edit import run_passes
from soundini.editing.request.edit import EditRequest, MaskRequest
from soundini.errors import ConfigError
from soundini.events import FrameDone, StepDone
from soundini.main import main
from soundini.media.sound import Sound
from soundini.media.synthetic.sounds import crackle, surf
from soundini.media.video import Video
from soundini.method.flow import FlowPairs
from soundini.method.terms import WindowInputs
from soundini.sampling.packs import load_pack
from soundini.sampling.textures.latent import sample_textures
from soundini.sampling.textures.prior import MaterialDecoder
from soundini.sound.hearing.looks import LOOKS, ShownLooks

STEADY = {"sampling__drift__speed": 0, "region__feather": 0, "sound__envelope": "off"}
RECIPE = load_preset("paper-cpu").replace(
    sampling__steps=4, region__size=64, guidance__text="moss", **STEADY
)
NOISE = Sound(np.random.default_rng(0).normal(0, 0.2, (1, 32_000)).astype(np.float32), 16_000)
MASK = np.zeros((64, 96), np.float32)
MASK[12:52, 20:76] = 1
INSIDE = MASK > 0
pytestmark = [pytest.mark.long, pytest.mark.usefixtures("clip_home")]


@pytest.fixture(scope="module")
def pack(installed):
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("SOUNDINI_HOME", str(installed))
        return replace(load_pack("paper-cpu"), decoder=MaterialDecoder(64))


def still(count, seed=0):
    return np.stack([make.texture(64, 96, seed)] * count)


def edit(pack, frames, mask=MASK, **settings):
    return SoundEditor(pack)(frames, NOISE, mask=mask, recipe=RECIPE.replace(**settings)).frames


def difference(a, b):
    return np.abs(a.astype(float) - b)


def sampled(pack, targets, **settings):
    """Return the embedding of the texture that is sampled for each target."""
    count = len(targets)
    mask = torch.from_numpy(MASK).expand(count, 1, -1, -1)
    source = torch.zeros(count, 3, 64, 96)
    pairs = FlowPairs.still(mask[1:])
    inputs = WindowInputs(tuple(range(count)), source, mask, targets, torch.ones(count), pairs)
    recipe = RECIPE.replace(sampling__steps=12, guidance__text="", **settings)
    *_, last = sample_textures(pack, inputs, recipe)
    return pack.joint.embed_images(F.adaptive_avg_pool2d(pack.decoder(last.x), 32))


@pytest.fixture(scope="module")
def targets(pack):
    """What tells a red picture from a blue one, and the opposite."""
    colours = torch.tensor([(0.8, -0.5, -0.8), (-0.8, -0.2, 0.8)])
    red, blue = pack.joint.embed_images(colours[..., None, None].expand(-1, -1, 32, 32))
    return F.normalize(torch.stack([red - blue, blue - red]), dim=1)


def test_each_texture_shows_its_own_sound(pack, targets):
    guided, plain = (
        sampled(pack, targets, guidance__lambda_sound=s, guidance__lambda_directional=0)
        for s in (1, 0)
    )
    assert (((guided - plain) * targets).sum(1) > 0.1).all()


def test_l_dsg_alone_makes_textures_differ_as_their_sounds_do(pack, targets):
    change = sampled(pack, targets, guidance__lambda_sound=0).diff(dim=0)
    assert F.cosine_similarity(change, targets.diff(dim=0)) > 0.5


def test_a_long_shot_is_sampled_once_and_only_its_mask_changes(pack):
    source, recipe = still(13), RECIPE.replace(window__stride=2)
    events = list(SoundEditor(pack).stream(source, NOISE, mask=MASK, recipe=recipe))
    assert events[0].windows == 3
    assert [(e.step, e.total) for e in events if isinstance(e, StepDone)][3:] == [(4, 4)]
    edited = np.stack([event.rgb for event in events if isinstance(event, FrameDone)])
    assert difference(edited, source)[:, INSIDE].mean((1, 2)).min() > 10
    np.testing.assert_array_equal(edited[:, ~INSIDE], source[:, ~INSIDE])


def test_a_later_shot_takes_the_same_material(pack):
    source = np.concatenate([still(4), still(4, seed=1)])
    events = list(SoundEditor(pack).stream(source, NOISE, mask=MASK, recipe=RECIPE))
    assert events[0].windows == 2
    assert {event.window for event in events if isinstance(event, StepDone)} == {0}
    edited = np.stack([event.rgb for event in events if isinstance(event, FrameDone)])
    assert difference(edited, source)[4:, INSIDE].mean() > 10


@pytest.mark.parametrize("method", BASELINES)
def test_baselines_are_refused(pack, method):
    with pytest.raises(ConfigError, match="paper-cpu only makes materials"):
        SoundEditor(pack)(still(3), NOISE, recipe=load_preset("paper-cpu").replace(method=method))


@pytest.fixture
def media(tmp_path):
    video = make.write_video(tmp_path / "in.mp4", 13)
    return video, make.write_sound(tmp_path / "noise.wav", NOISE.samples, NOISE.sample_rate)


def frames_of(path):
    with Video(path) as reader:
        return np.stack([frame.rgb for frame in reader.frames()])


def test_a_resumed_edit_has_the_same_frames(pack, media, tmp_path, monkeypatch):
    from soundini.editing.jobs.window_files import WindowFiles

    recipe = RECIPE.replace(window__stride=3, output__crf=0)

    def run(name, store=None):
        place = {"mask": MaskRequest(box="20,12,56,40"), "models": "paper-cpu", "recipe": recipe}
        request = EditRequest(video=media[0], sound=str(media[1]), output=tmp_path / name, **place)
        return files.run_edit(files.prepare_edit(request, pack), store)

    list(run("whole.mp4"))
    for stop_at in (2, 4):
        name = f"resumed-{stop_at}.mp4"
        (folder := tmp_path / str(stop_at)).mkdir()
        store = WindowFiles(folder, "job", 0, print)
        stopped = run(name, store)
        next(event for event in stopped if isinstance(event, StepDone) and event.step == stop_at)
        stopped.close()
        steps = [event.step for event in run(name, store) if isinstance(event, StepDone)]
        assert steps == list(range(stop_at + 1, 5))
        np.testing.assert_array_equal(*(frames_of(tmp_path / n) for n in ("whole.mp4", name)))


def test_without_a_region_one_is_chosen_and_the_request_stays_as_it_was(media, tmp_path, capsys):
    asked = ["edit", str(media[0]), "--sound", str(media[1]), "--models", "paper-cpu"]
    asked += [
        "--end",
        "3",
        "--set",
        "sampling.steps=1",
        "--set",
        "region.size=64",
        "-o",
        str(tmp_path / "out.mp4"),
    ]
    assert main([*asked, "--dry-run"]) == 0
    assert main([*asked, "--layer", str(tmp_path / "layer")]) == 0
    assert capsys.readouterr().out.count("the region that suits it is") == 2
    record = json.loads((tmp_path / "out.recipe.json").read_text())
    assert record["request"]["mask"]["region"] is None
    assert record["losses"].keys() == {"sound"}
    assert len(list((tmp_path / "layer").glob("*.png"))) == 3


def test_python_takes_the_preset_of_the_pack(media, tmp_path, monkeypatch):
    asked = []
    monkeypatch.setattr(
        "soundini.editing.editor.prepare_edit", lambda request, *_: asked.append(request)
    )
    monkeypatch.setattr("soundini.editing.editor.run_edit", lambda _: ())
    edit_file(*media, tmp_path / "out.mp4", models="paper-cpu")
    assert asked[0].recipe == load_preset("paper-cpu")


@pytest.fixture(scope="module")
def fire():
    return crackle(2.0)


def test_a_fire_is_drawn_and_takes_no_step(pack, fire):
    source = still(2)
    editor, recipe = SoundEditor(pack), RECIPE.replace(guidance__text="")
    events = list(editor.stream(source, fire, mask=MASK, recipe=recipe))
    plain = load_preset("paper-cpu").replace(method="drawn", **STEADY)
    drawn = editor(source, fire, mask=MASK, recipe=plain).frames
    assert not any(isinstance(event, StepDone) for event in events)
    np.testing.assert_array_equal([e.rgb for e in events if isinstance(e, FrameDone)], drawn)
    assert difference(drawn, source)[:, INSIDE].mean() > 1


def test_words_and_other_sounds_get_a_tile(pack, monkeypatch, fire):
    assert not planned(pack, monkeypatch, fire, 2, guidance__text="moss").cues.effects
    assert not planned(pack, monkeypatch, surf(2.0), 2, guidance__text="").cues.effects


def planned(pack, monkeypatch, sound, count=32, **settings):
    """Return the pass of an edit at eight frames a second."""
    passes = []
    monkeypatch.setattr("soundini.editing.editor.run_passes", lambda p, *_: passes.extend(p) or ())
    recipe = RECIPE.replace(**settings)
    list(SoundEditor(pack).stream(still(count), sound, mask=MASK, recipe=recipe, frame_rate=8))
    return passes[0]


def test_a_thing_turns_with_the_sound_and_back_without_sampling_again(pack, monkeypatch):
    looks = {name: replace(LOOKS["soil"], thing=name) for name in ("gold", "water")}
    shown = ShownLooks(looks, np.eye(2)[[0] * 3 + [1] * 8 + [0] * 9])
    monkeypatch.setattr("soundini.sampling.textures.sampler.choose_looks", lambda *_: shown)
    monkeypatch.setattr("soundini.sampling.textures.sampler.outlines_thing", lambda *_: True)
    one = planned(pack, monkeypatch, NOISE, 20, guidance__text="", window__stride=2)
    assert one.steps == one.sampler.steps_of(one.sampler.plan[0]) > 0
    edited = np.stack([e.rgb for e in run_passes([one], still(20)) if isinstance(e, FrameDone)])
    top, foot = (difference(edited, edited[2])[:, rows, 20:76].mean((1, 2)) for rows in (14, 50))
    assert top[5] < 1 < foot[5]
    assert top[10] > 5 > 1 > top[19]
