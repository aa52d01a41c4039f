"""Edits by paper-small, with a tiny random CLIP or with a sampler that paints."""

import json
from functools import partial

import numpy as np
import pytest
import torch

import media_factory as make
from soundini import SoundEditor, load_preset
from soundini.base.boxes import Box
from soundini.cli import main
from soundini.editing import files
from soundini.events import FrameDone, StepDone
from soundini.hearing.looks import LOOKS
from soundini.jobs.window_files import WindowFiles
from soundini.legacy.keyframes.blending import Standing
from soundini.legacy.keyframes.planner import at_hits
from soundini.legacy.keyframes.regions import flow_between_boxes
from soundini.legacy.keyframes.warm_start import DETAIL_NOISE, LAYOUT_NOISE, match_colours, refill
from soundini.media.sound import Sound
from soundini.media.synthetic.sounds import crackle, surf
from soundini.paper.diffusion.sampling import SamplingStep
from soundini.paper.flow.warp import warp
from soundini.paper.geometry import to_model
from soundini.paper.loop.stages import FULL_NOISE, stages_of
from soundini.paper.loop.window import count_steps
from soundini.paper.pipeline.targets import LAND, OPEN_SKY, without_land
from soundini.request.edit import EditRequest, MaskRequest
from soundini.sampling.windows.plan import SHAPE_NOISE
from soundini.scene.store import clear as clear_store
from thinning import extra

PRESET = load_preset("paper-small")
RECIPE = PRESET.replace(
    sampling__steps=6,
    sampling__coarse=16,
    guidance__augment__views=1,
    region__size=32,
    region__feather=0,
    region__fill=False,
    window__stride=4,
)
pytestmark = [pytest.mark.long, pytest.mark.usefixtures("clip_home")]
IN_FRAME = {"region__fill": False}
COLD = {"window__warm": False}
MASK = np.zeros((64, 96), np.float32)
MASK[8:56, 24:72] = 1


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

    monkeypatch.setattr("soundini.sampling.windows.sampler.edit_window", paint)
    return windows


def still(count):
    return np.stack([make.texture(64, 96, 0) // 4] * count)


def edit(pack, clip, sound, mask=MASK, **settings):
    """Edit frames, or so many of a still scene."""
    frames = still(clip) if isinstance(clip, int) else clip
    recipe = RECIPE.replace(**settings)
    return SoundEditor(pack)(frames, sound, mask=mask, recipe=recipe, frame_rate=10).frames


def steady(pack, clip, sound, heard_as="sea", **settings):
    return edit(pack, clip, sound, sound__envelope="off", sound__heard_as=heard_as, **settings)


def panning(count, speed):
    wide = make.texture(64, 96 + speed * count, 0)
    return np.stack([wide[:, speed * i : speed * i + 96] for i in range(count)])


def test_the_sound_reaches_a_prior_that_sees_the_scene_only_through_guidance(pack, fire):
    def both(**settings):
        settings |= {"sound__envelope": "off", "sampling__condition": 1, "sampling__steps": 3}
        stream = partial(SoundEditor(pack).stream, mask=MASK, recipe=RECIPE.replace(**settings))
        runs = (stream(still(1), sound) for sound in (fire, surf(3.0)))
        return [[event for event in run if isinstance(event, StepDone)][-1] for run in runs]

    np.testing.assert_array_equal(*(e.preview for e in both(guidance__lambda_sound=0)))
    burning, flooded = both(sampling__see=False)
    assert not np.array_equal(burning.preview, flooded.preview)
    np.testing.assert_array_equal(edit(pack, 1, fire)[:, MASK == 0], still(1)[:, MASK == 0])


def test_from_noise_each_keyframe_is_sampled_once_and_anchors_the_next_window(pack, fire, asked):
    steady(pack, 17, fire, **COLD)
    assert [inputs.indices for inputs in asked] == [(0, 4, 8), (12, 16)]
    assert [(inputs.renewal, inputs.drafts) for inputs in asked] == [(FULL_NOISE, None)] * 2
    assert asked[0].anchor is None
    assert asked[1].anchor.min() == pytest.approx(1)


def test_a_calm_shot_renews_the_keyframe_before_and_now_and_then_its_shapes(pack, fire, asked):
    steady(pack, 25, fire)
    assert [inputs.indices for inputs in asked] == [(i,) for i in range(0, 25, 4)]
    assert [inputs.renewal for inputs in asked] == [
        FULL_NOISE,
        *[DETAIL_NOISE] * 4,
        SHAPE_NOISE,
        DETAIL_NOISE,
    ]
    assert all(inputs.drafts[..., 8:24, 8:24].min() > 0.9 for inputs in asked[1:])
    steps = [
        count_steps(PRESET, pack, level)
        for level in (DETAIL_NOISE, SHAPE_NOISE, LAYOUT_NOISE, FULL_NOISE)
    ]
    assert steps == sorted(set(steps))
    assert steps[0] == 3


def test_a_pan_takes_more_steps(pack, fire, asked):
    steady(pack, panning(9, 3) // 4 + 100, fire, **IN_FRAME)
    assert [inputs.renewal for inputs in asked] == [FULL_NOISE, SHAPE_NOISE, SHAPE_NOISE]


def test_a_cut_and_another_sound_start_from_noise(pack, fire, asked):
    steady(pack, 13, fire, heard_as="0s:fire,0.6s:sea", **IN_FRAME)
    assert [inputs.renewal for inputs in asked] == [
        FULL_NOISE,
        DETAIL_NOISE,
        FULL_NOISE,
        DETAIL_NOISE,
    ]
    asked.clear()
    steady(pack, np.concatenate([still(9), 255 - still(9)[:, ::-1]]), fire)
    assert [inputs.indices[0] for inputs in asked if inputs.renewal == FULL_NOISE] == [0, 9]


def test_a_region_that_appears_later_starts_from_noise(pack, fire, asked):
    masks = np.stack([0 * MASK] * 2 + [MASK] * 7)
    frames = steady(pack, 9, fire, mask=masks)
    assert [inputs.renewal for inputs in asked] == [FULL_NOISE, DETAIL_NOISE]
    assert frames[-1, 32, 48].min() > 200


@pytest.mark.parametrize("warm", [True, extra(False)])
def test_a_short_time_between_keyframes_is_shown(pack, fire, asked, warm):
    settings = {"sound__during": "0.3s-0.8s", "window__stride": 10, "window__warm": warm}
    light = steady(pack, 11, fire, **settings)[:, 32, 48].mean(1)
    assert light[4:7].min() > 200
    assert light[0] == light[10] == still(1)[0, 32, 48].mean()


def test_each_spot_of_a_mask_is_guided(pack, fire):
    mask = np.zeros_like(MASK)
    mask[8:56, 8:56] = mask[26:38, 76:88] = 1
    settings = {"mask": mask, "region__feather": 0.05, "region__size": 48, "sampling__steps": 3}
    guided, free = (steady(pack, 1, fire, guidance__lambda_sound=w, **settings) for w in (1, 0))
    change = np.abs(guided[0].astype(int) - free[0]).mean(2)
    assert change[28:36, 78:86].mean() > 0.3 * change[16:48, 16:48].mean() > 0


def test_a_fire_is_cut_out_of_its_haze():
    source = torch.full((1, 3, 64, 64), 0.8)
    sampled = source - 0.4
    sampled[..., 24:40, 24:40] = torch.tensor([1, 0.1, -0.8])[:, None, None]
    kept = Standing().keyframes(sampled, source)
    torch.testing.assert_close(kept[..., 28:36, 28:36], sampled[..., 28:36, 28:36])
    torch.testing.assert_close(kept[..., :14, :], source[..., :14, :])


def test_a_fire_whose_flames_have_risen_is_fed_again():
    origin = torch.zeros(1, 4, 64, 64)
    origin[:, 3] = 1
    origin[..., 36:56, 20:44] = torch.tensor([1.0, 0, -1, 0])[:, None, None]
    layer = refill(origin.roll(-30, 2), origin)
    torch.testing.assert_close(layer, origin, atol=0.05, rtol=0)


def test_colours_that_have_drifted_are_held():
    origin = torch.from_numpy(make.texture(64, 96, 0)).permute(2, 0, 1)[None] / 127.5 - 1
    layer = match_colours(0.6 * origin + 0.4, origin)
    assert layer.std((2, 3)) == pytest.approx(origin.std((2, 3)), rel=0.1)
    assert layer.mean() == pytest.approx(float((0.8 * origin + 0.2).mean()), abs=0.02)


def test_a_whole_frame_keeps_some_of_its_shapes(pack, fire, asked):
    frames = np.full((1, 64, 96, 3), 40, np.uint8)
    frames[..., ::4, :] = frames[..., 1::4, :] = 200
    settings = {"sound__envelope": "0s:0.3", "region__fill": "auto", "region__size": 80}
    edited = edit(pack, frames, fire, np.ones_like(MASK), **settings)
    assert edited[0, 32, 48].mean() - edited[0, 32, 50].mean() > 10
    assert "structure" in {own(asked[0]).term.name for own in asked[0].own_terms}


def test_l_dsg_pairs_a_keyframe_with_the_inherited_one(tiny_pack, fire):
    def stream(weight):
        recipe = RECIPE.replace(sound__envelope="0s:1,0.4s:0.8", sampling__steps=3)
        recipe = recipe.replace(guidance__lambda_directional=weight)
        return list(
            SoundEditor(tiny_pack).stream(still(5), fire, mask=MASK, recipe=recipe, frame_rate=10)
        )

    paired, unpaired = stream(1), stream(0)
    last = [event for event in paired if isinstance(event, StepDone)][-1]
    assert last.losses["directional"] > 0
    assert (last.keyframes, last.step, last.done) == ((2, 2), last.total, pytest.approx(1))
    first, second = ([e.rgb for e in run if isinstance(e, FrameDone)] for run in (paired, unpaired))
    np.testing.assert_array_equal(first[0], second[0])
    assert not np.array_equal(first[-1], second[-1])


def test_a_hit_shows_at_its_frame_and_moves_the_target(pack, asked):
    noise = np.random.default_rng(0).normal(0, 0.2, (1, 32_000)).astype(np.float32)
    noise[:, :10_900] *= 0.1
    light = edit(pack, 12, Sound(noise, 16_000), guidance__text="a storm", **COLD)[:, 32, 48].mean(
        1
    )
    assert np.diff(light).argmax() == 6
    assert light[7] > light[:7].max() + 30
    window = asked[0]
    assert window.indices[-1] == 7
    assert window.pairs.visible_fwd.amax((1, 2, 3)).tolist() == pytest.approx([1, 0])
    calm, hit = window.sound_embeds.diff(dim=0).norm(dim=1)
    assert calm < 0.1 < hit
    asked.clear()
    edit(pack, 12, Sound(noise, 16_000), guidance__text="a storm")
    assert {inputs.indices: inputs.renewal for inputs in asked}[7,] == LAYOUT_NOISE


def test_given_times_are_keyframes(pack, fire, asked):
    edit(pack, 12, fire, sound__envelope="off", sound__times="0.3,0.9")
    assert [i for inputs in asked for i in inputs.indices] == [0, 3, 6, 9, 11]


def test_flames_rise_in_a_still_scene(pack, fire, asked):
    for speed in (1, 0):
        edit(pack, 5, fire, sound__envelope="off", sampling__drift__speed=speed, **COLD)
    rising, resting = (float(inputs.pairs.flow_fwd[0, 1, 16, 16]) for inputs in asked)
    assert rising < -3
    assert resting == pytest.approx(0, abs=0.1)


@pytest.mark.parametrize("heard_as", ["fire", "sea"])
def test_a_quiet_frame_is_calmer_whatever_the_prior_makes(pack, fire, monkeypatch, heard_as):
    def paint(_pack, inputs, _recipe, _state):
        x = (torch.arange(inputs.source.shape[-1]) // 2 % 2 * 0.8 + 0.2).expand_as(inputs.source)
        yield SamplingStep(0, 1, 0, -1, x, x, {})

    monkeypatch.setattr("soundini.sampling.windows.sampler.edit_window", paint)
    settings = {"sound__envelope": "0s:1,0.15s:1,0.25s:0.28,0.35s:1", "sampling__drift__speed": 0}
    frames = edit(pack, 5, fire, sound__heard_as=heard_as, **settings)[:, 8:56, 24:72].mean(3)
    amounts = (
        (frames > 100).mean((1, 2)) if heard_as == "fire" else frames[:, 8:-8, 8:-8].std((1, 2))
    )
    assert 0 < amounts[2] < 0.55 * amounts[[0, 4]].min()


def test_a_box_has_no_corners(pack, fire, asked):
    change = steady(pack, 1, fire, region__feather=0.1)[0] - 1.0 * still(1)[0]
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


@pytest.mark.parametrize("fill", [extra(False), True, extra("auto")])
def test_an_edit_resumes_within_and_between_stages(tiny_pack, media, tmp_path, fill):
    recipe = RECIPE.replace(region__fill=fill, sound__heard_as="sea" if fill is True else "")
    recipe = recipe.replace(window__stride=2) if fill is True else recipe
    place = {"mask": MaskRequest(box="24,8,48,48"), "models": "paper-small", "recipe": recipe}

    def run(name, store=None):
        request = EditRequest(video=media[0], sound=str(media[1]), output=tmp_path / name, **place)
        return files.run_edit(files.prepare_edit(request, tiny_pack), store)

    whole = list(run("whole.mp4"))
    last = [event for event in whole if isinstance(event, StepDone)][-1]
    assert last.losses.keys() >= {"sound", "directional", "flow", "background"}
    clear_store()
    store = WindowFiles(tmp_path, "job", 0, print)
    for stop_at in (2, 3, 7, last.total - 2):
        stopped = run("resumed.mp4", store)
        next(event for event in stopped if isinstance(event, StepDone) and event.step == stop_at)
        stopped.close()
    resumed = list(run("resumed.mp4", store))
    assert [event.step for event in resumed if isinstance(event, StepDone)] == [
        last.total - 1,
        last.total,
    ]
    frames = ([e.rgb for e in events if isinstance(e, FrameDone)] for events in (whole, resumed))
    np.testing.assert_array_equal(*frames)


def test_the_commands_choose_a_region_and_record_the_prior(media, tmp_path, capsys):
    asked = [str(media[0]), "--sound", str(media[1]), "--models", "paper-small"]
    asked += ["--set", "sampling.steps=2", "--set", "region.size=32"]
    assert main(["edit", *asked, "-o", str(tmp_path / "out.mp4")]) == 0
    told = capsys.readouterr().out
    assert "sampled by paper-small" in told
    assert "the region that suits it" not in told, "a fire has a site"
    record = json.loads((tmp_path / "out.recipe.json").read_text())
    assert any(name.startswith("unet/") for name in record["models"]["sha256"])
    assert main(["preview", *asked, "--text", "moss", "-o", str(tmp_path / "strip.png")]) == 0
    assert (
        main(["edit", *asked, "--heard-as", "sea", "--end", "1", "-o", str(tmp_path / "sea.mp4")])
        == 0
    )
    assert "the region that suits it" in capsys.readouterr().out


def test_a_batch_samples_each_row(media, tmp_path, asked):
    rows = [{"name": "heard"}, {"name": "told", "text": "moss"}]
    batch = {"video": "in.mp4", "sound": "take.wav", "box": "24,8,48,48", "rows": rows}
    batch |= {"models": "paper-small", "set": "region.size=32"}
    (tmp_path / "batch.json").write_text(json.dumps(batch))
    assert main(["batch", str(tmp_path / "batch.json")]) == 0
    assert {path.stem for path in tmp_path.glob("*.mp4")} == {"in", "heard", "told"}
    assert not torch.allclose(asked[0].sound_embeds[0], asked[-1].sound_embeds[0])


def test_coarse_steps_count_for_less_of_the_time(tiny_pack, fire):
    events = SoundEditor(tiny_pack).stream(
        make.texture(64, 96)[None], fire, mask=MASK, recipe=RECIPE
    )
    done = [event.done for event in events if isinstance(event, StepDone)]
    first, *_, last = np.diff([0, *done])
    assert 0 < 1.2 * first < last
    assert done[-1] == pytest.approx(1)


def test_only_the_target_of_a_sky_leaves_the_land(pack):
    targets = pack.looks.embed_words("a storm").expand(2, -1)
    sky, ground = without_land(pack.looks, targets, [LOOKS["clouds"], LOOKS["waves"]])
    torch.testing.assert_close(ground, targets[0])
    leads = pack.looks.likeness(torch.stack([sky, ground]), LAND).mean(1)
    leads -= pack.looks.likeness(torch.stack([sky, ground]), OPEN_SKY).mean(1)
    assert leads[0] < leads[1]


def test_a_grey_weight_counts_once(tiny_pack, fire):
    editor, frames = SoundEditor(tiny_pack), make.texture(64, 96, 0)[None]
    full, half = (
        editor(frames, fire, mask=weight * MASK, recipe=RECIPE).frames - frames.astype(int)
        for weight in (1, 0.5)
    )
    assert np.abs(half).sum() / np.abs(full).sum() == pytest.approx(0.5, abs=0.1)
