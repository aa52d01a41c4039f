"""Edits by paper-small, with a tiny random CLIP or with a sampler that paints."""

import json

import numpy as np
import pytest
import torch

import media_factory as make
import paper_factory
from soundini import SoundEditor, load_preset
from soundini.base.boxes import Box
from soundini.cli import main
from soundini.editing import files
from soundini.events import FrameDone, StepDone
from soundini.media.sound import Sound
from soundini.media.synthetic.sounds import crackle, surf
from soundini.paper.diffusion.sampling import SamplingStep
from soundini.paper.flow.warp import warp
from soundini.paper.geometry import flow_between_boxes, to_model
from soundini.paper.packs.loading import load_pack
from soundini.paper.sampling.plan import at_hits
from soundini.paper.sampling.stages import stages_of
from soundini.paper.sampling.window_files import WindowFiles
from soundini.request.edit import EditRequest, MaskRequest

PRESET = load_preset("paper-small")
RECIPE = PRESET.replace(
    sampling__steps=6,
    sampling__coarse=16,
    guidance__augment__views=1,
    region__size=32,
    region__feather=0,
    window__stride=4,
)
MASK = np.zeros((64, 96), np.float32)
MASK[8:56, 24:72] = 1


@pytest.fixture(scope="module")
def installed(tmp_path_factory):
    return paper_factory.import_tiny_clip(tmp_path_factory.mktemp("small"))


@pytest.fixture(autouse=True)
def home(installed, monkeypatch):
    monkeypatch.setenv("SOUNDINI_HOME", str(installed))


@pytest.fixture(scope="module")
def pack(installed):
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("SOUNDINI_HOME", str(installed))
        return load_pack("paper-small")


@pytest.fixture(scope="module")
def fire():
    return crackle(3.0)


@pytest.fixture
def media(tmp_path, fire):
    sound = make.write_sound(tmp_path / "take.wav", fire.samples, fire.sample_rate)
    return make.write_video(tmp_path / "in.mp4", 10), sound


@pytest.fixture
def asked(monkeypatch):
    """Paint each keyframe as bright as its sound is strong, and list the windows."""
    windows = []

    def paint(_pack, inputs, _recipe, _state):
        windows.append(inputs)
        x = inputs.strength.view(-1, 1, 1, 1).expand_as(inputs.source)
        yield SamplingStep(0, 1, 0, -1, x, x, {})

    monkeypatch.setattr("soundini.paper.sampling.chain.edit_window", paint)
    return windows


def still(count):
    return np.stack([make.texture(64, 96, 0) // 4] * count)


def edit(pack, count, sound, **settings):
    recipe = RECIPE.replace(**settings)
    return SoundEditor(pack)(still(count), sound, mask=MASK, recipe=recipe, frame_rate=10).frames


def test_the_sound_reaches_the_picture_only_through_guidance(pack, fire):
    def both(**settings):
        settings |= {"sound__envelope": "off", "sampling__condition": 1, "sampling__steps": 3}
        return [edit(pack, 1, sound, **settings) for sound in (fire, surf(3.0))]

    np.testing.assert_array_equal(*both(guidance__lambda_sound=0))
    burning, flooded = both(sampling__see=False)
    assert not np.array_equal(burning, flooded)
    np.testing.assert_array_equal(burning[:, MASK == 0], still(1)[:, MASK == 0])


def test_each_keyframe_is_sampled_once_and_anchors_the_next_window(pack, fire, asked):
    edit(pack, 17, fire, sound__envelope="off")
    assert [inputs.indices for inputs in asked] == [(0, 4, 8), (12, 16)]
    assert asked[0].anchor is None
    assert asked[1].anchor.min() == pytest.approx(1)


def test_a_hit_shows_at_its_frame_and_moves_the_target(pack, asked):
    noise = np.random.default_rng(0).normal(0, 0.2, (1, 32_000)).astype(np.float32)
    noise[:, :10_900] *= 0.1
    light = edit(pack, 12, Sound(noise, 16_000), guidance__text="a storm")[:, 32, 48].mean(1)
    assert np.diff(light).argmax() == 6
    assert light[7] > light[:7].max() + 30
    window = asked[0]
    assert window.indices[-1] == 7
    assert window.pairs.visible_fwd.amax((1, 2, 3)).tolist() == pytest.approx([1, 0])
    steady, hit = window.sound_embeds.diff(dim=0).norm(dim=1)
    assert steady < RECIPE.guidance.min_change < hit


def test_given_times_are_keyframes(pack, fire, asked):
    edit(pack, 12, fire, sound__envelope="off", sound__times="0.3,0.9")
    assert [i for inputs in asked for i in inputs.indices] == [0, 3, 6, 9, 11]


def test_flames_rise_in_a_still_scene(pack, fire, asked):
    for speed in (1, 0):
        edit(pack, 5, fire, sound__envelope="off", sampling__drift__speed=speed)
    rising, resting = (float(inputs.pairs.flow_fwd[0, 1, 16, 16]) for inputs in asked)
    assert rising < -3
    assert resting == pytest.approx(0, abs=0.1)


def test_a_box_has_no_corners(pack, fire, asked):
    change = edit(pack, 1, fire, sound__envelope="off", region__feather=0.1)[0] - 1.0 * still(1)[0]
    assert change[32, 48].mean() > 200
    assert abs(change[8, 24].mean()) < 10 < change[32, 24].mean()


def test_windows_cross_no_cut():
    spans = list(at_hits([0, 1, 11, 14], [1, 3], RECIPE.window))
    assert spans == [(0, 1, [0]), (1, 8, [1, 3, 7]), (7, 11, [7, 10]), (11, 14, [11, 13])]


def test_a_keyframe_keeps_its_place_when_the_box_moves():
    boxes = Box(20, 10, 64, 32), Box(12, 14, 64, 32)
    new, old = (to_model(still(1), box, (16, 32)) for box in boxes)
    moved = warp(old, flow_between_boxes(*boxes, (16, 32)))
    torch.testing.assert_close(moved[..., 5:-3, 3:-7], new[..., 5:-3, 3:-7], atol=0.01, rtol=0)


@pytest.mark.parametrize("size", [32, 128, 224, 1024])
@pytest.mark.parametrize("steps", [1, 7, 33])
def test_stages_share_the_steps_and_guide_more_pixels_less(size, steps):
    stages = stages_of(PRESET.replace(region__size=size, sampling__steps=steps))
    assert sum(stage.recipe.sampling.steps for stage in stages) == steps
    assert stages[-1].scale == 1
    assert (np.diff([stage.recipe.guidance.strength for stage in stages]) < 0).all()


@pytest.mark.long
def test_an_edit_resumes_within_and_between_stages(pack, media, tmp_path):
    place = {"mask": MaskRequest(box="24,8,48,48"), "models": "paper-small", "recipe": RECIPE}

    def run(name, store=None):
        request = EditRequest(video=media[0], sound=str(media[1]), output=tmp_path / name, **place)
        return files.run_edit(files.prepare_edit(request, pack), store)

    whole = list(run("whole.mp4"))
    losses = next(event.losses for event in whole if isinstance(event, StepDone))
    assert losses.keys() >= {"sound", "directional", "flow", "background"}
    store = WindowFiles(tmp_path, "job", 0, print)
    for stop_at in (2, 3, 10):
        stopped = run("resumed.mp4", store)
        next(event for event in stopped if isinstance(event, StepDone) and event.step == stop_at)
        stopped.close()
    resumed = list(run("resumed.mp4", store))
    assert [event.step for event in resumed if isinstance(event, StepDone)] == [11, 12]
    frames = ([e.rgb for e in events if isinstance(e, FrameDone)] for events in (whole, resumed))
    np.testing.assert_array_equal(*frames)


def test_the_commands_choose_a_region_and_record_the_prior(media, tmp_path, capsys):
    asked = [str(media[0]), "--sound", str(media[1]), "--models", "paper-small"]
    asked += ["--set", "sampling.steps=2", "--set", "region.size=32"]
    assert main(["edit", *asked, "-o", str(tmp_path / "out.mp4")]) == 0
    told = capsys.readouterr().out
    assert "sampled by paper-small" in told
    assert "the region that suits it" in told
    record = json.loads((tmp_path / "out.recipe.json").read_text())
    assert any(name.startswith("unet/") for name in record["models"]["sha256"])
    assert main(["preview", *asked, "--text", "moss", "-o", str(tmp_path / "strip.png")]) == 0


def test_a_batch_samples_each_row(media, tmp_path, asked):
    rows = [{"name": "heard"}, {"name": "told", "text": "moss"}]
    batch = {"video": "in.mp4", "sound": "take.wav", "box": "24,8,48,48", "rows": rows}
    batch |= {"models": "paper-small", "set": "region.size=32"}
    (tmp_path / "batch.json").write_text(json.dumps(batch))
    assert main(["batch", str(tmp_path / "batch.json")]) == 0
    assert {path.stem for path in tmp_path.glob("*.mp4")} == {"in", "heard", "told"}
    assert not torch.allclose(asked[0].sound_embeds[0], asked[-1].sound_embeds[0])


def test_coarse_steps_count_for_less_of_the_time(pack, fire):
    events = SoundEditor(pack).stream(make.texture(64, 96)[None], fire, mask=MASK, recipe=RECIPE)
    done = [event.done for event in events if isinstance(event, StepDone)]
    first, *_, last = np.diff([0, *done])
    assert 0 < 1.2 * first < last
    assert done[-1] == pytest.approx(1)
