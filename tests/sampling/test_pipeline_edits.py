"""Edits of files by the preset pipeline, with a tiny random CLIP, and a prior that blurs."""

import json
import pickle
import threading
from contextlib import closing
from dataclasses import replace
from functools import partial, partialmethod
from itertools import pairwise
from pkgutil import resolve_name
from types import SimpleNamespace
from unittest.mock import Mock

import cv2
import numpy as np
import pytest
import torch
from PIL import Image

import media_factory as make
from lawn import (
    CAR,
    CUP,
    FUR,
    LAWN,
    PERSON,
    SKY,
    cloth,
    parse_by_colour,
    view,
    with_person,
    with_thing,
)
from paper_factory import Blur, paint_instead_of_sampling
from soundini import (
    SoundEditor,
    SoundiniError,
    SoundiniPipeline,
    WeightedTerm,
    edit_file,
    layer,
    load_preset,
)
from soundini.base import threads
from soundini.base.generators import finish
from soundini.cli import job
from soundini.editing import files
from soundini.editing.jobs.job import Job
from soundini.editing.jobs.window_files import WindowFiles
from soundini.editing.overview import Overview
from soundini.editing.passes import plan_pass
from soundini.editing.plan import plan_of
from soundini.editing.request.edit import AddedSound, EditRequest, preset_for
from soundini.editing.warnings import overruled
from soundini.effects.registry import all_effects
from soundini.events import FrameDone, StepDone
from soundini.kit.scene import Moment, Scene
from soundini.main import main
from soundini.media.sound import load_sound
from soundini.media.synthetic import demo_clip
from soundini.media.synthetic.sounds import surf
from soundini.method.flow import FlowPairs
from soundini.method.losses import RangeGuidance
from soundini.method.step import SamplingStep
from soundini.models.joint.image_tower import Bfloat16Tower
from soundini.rendering.compositing.billboards import Billboards
from soundini.rendering.compositing.sprites import _with_riders
from soundini.rendering.placement.staging import Staging
from soundini.sampling.packs import load_pack, with_encoder_object
from soundini.sampling.pictures import regions, swatches
from soundini.sampling.pictures.burning import _faded_out
from soundini.sampling.pictures.regions import SurfaceWindow
from soundini.sampling.pictures.sampler import PipelineSampler
from soundini.sampling.pipeline.config import PipelineConfig
from soundini.sampling.pipeline.heat import heat_of
from soundini.sampling.pipeline.motion import add_own_motion
from soundini.sampling.pipeline.seam import Seam
from soundini.scene.figures import THING, Figure
from soundini.scene.framing import Framing
from soundini.scene.layers import Layers
from soundini.scene.mattes import ParsedMattes
from soundini.scene.parser import SceneParser
from soundini.scene.parts import PARTS
from soundini.sound.hearing.ear import Ear
from soundini.sound.hearing.table import read_table
from soundini.sound.track.hearing import listen
from thinning import extra

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("clip_home")]

RECIPE = load_preset("pipeline").replace(
    sampling__steps=6,
    sampling__coarse=24,
    region__size=40,
    guidance__augment__views=1,
    guidance__lambda_sound=300,
    window__frames=4,
    sound__envelope="off",
    mattes="quick",
)
STILL = make.texture(64, 64, 0)
BOX = {"box": "8,8,48,48"}


@pytest.fixture
def sound(tmp_path):
    noise = np.random.default_rng(0).normal(0, 0.1, (1, 48_000)).astype(np.float32)
    return make.write_sound(tmp_path / "noise.wav", noise, 16_000)


@pytest.fixture(scope="module")
def blurring(pack):
    """One pack for all tests, because it keeps the embeddings of its looks."""
    return replace(pack, denoiser=Blur())


@pytest.fixture
def prepare(blurring, sound, tmp_path):
    def prepare(
        frames,
        heard_as="sea",
        mask=BOX,
        rate=8,
        part=(None, None),
        models=None,
        also=(),
        **settings,
    ):
        video = demo_clip() if frames is None else tmp_path / "in.mp4"
        if frames is not None:
            make.write_video(video, frames, fps=rate)
        if settings.get("guidance__text"):  # the weight of the sound would be refused
            settings["guidance__lambda_sound"] = load_preset("pipeline").guidance.lambda_sound
        request = EditRequest(
            video=video,
            sound=str(sound),
            output=tmp_path / "out.mp4",
            start=part[0],
            end=part[1],
            mask=mask,
            also=[AddedSound(sound=str(sound), recipe=RECIPE.replace(**each)) for each in also],
            models="paper-small",
            recipe=RECIPE.replace(sound__heard_as=heard_as, **settings),
        )
        return closing(files.prepare_edit(request, models or blurring))

    return prepare


@pytest.fixture
def samples(monkeypatch):
    """List the result of each window."""
    found, denoise = [], PipelineSampler.denoise

    def spy(*arguments):
        for step in denoise(*arguments):
            yield step
        found.append(step.x)

    monkeypatch.setattr(PipelineSampler, "denoise", spy)
    return found


def sources(edit):
    return np.stack([frame.rgb for frame in edit.sources()])


def frames_in(events):
    return np.float32([event.rgb for event in events if isinstance(event, FrameDone)])


def change_of(prepared):
    with prepared as edit:
        return frames_in(edit.run(sources(edit))) - sources(edit)


@pytest.mark.parametrize(
    ("heard_as", "encoder", "rounding"),
    [
        extra("", "soundini_audio", 0),
        ("", "auto", 1e-4),
        ("birdsong", "auto", 0),
        extra("seaside", "auto", 1e-4),
        extra("splash", "auto", 1e-4),
    ],
)
def test_one_window_gives_the_samples_of_the_pipeline(
    prepare, samples, sound, heard_as, encoder, rounding, monkeypatch
):
    if not rounding:  # only water may differ by rounding, and noise can be heard as that
        birds = np.float32(np.equal([*read_table()], "Chirp, tweet"))
        monkeypatch.setattr(Ear, "__call__", lambda _, w, times, s: np.tile(birds, (len(times), 1)))
    # It ends with the frames, because only the pipeline measures the loudness beyond them.
    make.write_sound(sound, load_sound(sound).samples[:, :8000], 16_000)
    frames = [np.roll(STILL, 2 * i, 1) for i in range(4)]
    with prepare(
        frames,
        heard_as,
        {"whole_frame": True},
        region__fill=False,
        sound__envelope="loudness",
        window__stride=1,
        window__frames=12,
        region__size=43,
        joint__sound_encoder=encoder,
    ) as edit:
        video, sampler = sources(edit), edit.passes[0].sampler
        list(edit.run(video))
    pipe, steps = SoundiniPipeline(sampler.pack), []
    assert pipe.config == PipelineConfig.from_recipe(load_preset("pipeline")).replace(
        sound_encoder="soundini_head"
    )
    pipe.config = PipelineConfig.from_recipe(sampler.recipe).replace(size=24)
    pipe(
        video,
        sound,
        np.ones((64, 64)),
        fps=8,
        heard_as=heard_as,
        callback_on_step_end=lambda *x: steps.append(x[3]),
    )
    (sampled,) = samples
    torch.testing.assert_close(sampled, steps[-1]["latents"], atol=rounding, rtol=0)


def test_a_seam_is_as_steady_as_the_other_steps_only_because_it_is_replayed(
    prepare, samples, monkeypatch
):
    def jump():
        change_of(prepare([STILL] * 7, sampling__drift__speed=0))
        steps = torch.cat([samples[-2], samples[-1][1:]]).diff(dim=0).abs().mean((1, 2, 3))
        return steps[3] / steps.median()

    assert jump() < 1.3
    monkeypatch.setattr("soundini.sampling.pictures.window.Seam", lambda *_: Seam())
    assert jump() > 2


@pytest.mark.parametrize(
    ("said", "frames", "has_seams"),
    [
        ("sea", [STILL] * 7, True),
        ("sea", [STILL] * 4 + [make.texture(64, 64, 1) // 3] * 4, False),
        ("0s:sea,0.5s:fire", [STILL] * 7, False),
        extra("birdsong", [STILL] * 4, False),
    ],
)
def test_only_a_border_across_which_a_picture_goes_on_is_a_seam(
    on_lawn, prepare, said, frames, has_seams
):
    with prepare(frames, said) as edit:
        assert len(edit.passes[0].sampler.plan) > 1
        *_, end = edit.run(sources(edit))
    assert (end.seams is not None) == has_seams


def test_a_loss_without_weight_is_not_said_to_have_acted(prepare):
    with prepare([STILL] * 2, guidance__lambda_sound=0) as edit:
        *_, end = edit.run(sources(edit))
    assert {"sound", "flow"} & {*end.sampled["frame"]} == {"flow"}


def test_windows_share_a_frame_within_a_shot_and_sample_eight_a_second(prepare):
    with prepare(None, part=("10", "55")) as edit:
        (one,) = edit.passes
        plan, (_, cut, _) = one.sampler.plan, one.cues.shot_borders
    assert [each.window.start for each in plan if each.predecessor is None] == [0, cut]
    assert {a.window.stop - b.window.start for a, b in pairwise(plan) if b.window.start != cut} == {
        1
    }
    gaps = np.diff([row for each in plan for row in each.rows])
    assert gaps.max() == np.median(gaps) == 3
    assert not any(each.fades_in for each in plan)


@pytest.mark.parametrize("heard_as", [extra("sea"), "fire", "0s:river,0.3s:sea"])
def test_it_resumes_in_each_stage_and_at_a_seam_with_the_same_frames(prepare, tmp_path, heard_as):
    frames = [np.roll(STILL, i, 1) for i in range(9)]
    with prepare(frames, heard_as, rate=16) as edit:
        video, store = sources(edit), WindowFiles(tmp_path, "job", 0, print)
        whole = frames_in(edit.run(video))
        for stop in (2, 3, 4, 6, 7, 11):
            with closing(edit.run(video, store)) as events:
                next(x for x in events if isinstance(x, StepDone) and x.step == stop)
        rest = list(edit.run(video, store))
    assert [event.step for event in rest if isinstance(event, StepDone)] == [12]
    np.testing.assert_array_equal(frames_in(rest), whole)
    assert (whole != video).any((1, 2, 3)).all()
    np.testing.assert_array_equal(whole[:, :3], video[:, :3])


@pytest.fixture
def on_lawn(prepare, monkeypatch):
    monkeypatch.setattr(SceneParser, "parse_resized", parse_by_colour)
    paint_instead_of_sampling(monkeypatch)
    return lambda heard_as, mask, **more: change_of(
        prepare([view()] * 9, heard_as, mask, 16, **more)
    )


def let_nothing_fly(monkeypatch):
    monkeypatch.setattr("soundini.editing.passes.with_flying", lambda drawn, *_: drawn)


def test_a_figure_wades(on_lawn):
    person = np.abs(on_lawn("sea", {})[3][PERSON])[:, 2:-2]
    assert person[-3:].mean() > 20
    assert person[2 : len(person) // 2].mean() < 2


def test_a_figure_is_under_water_too(prepare, monkeypatch):
    monkeypatch.setattr(SceneParser, "parse_resized", parse_by_colour)
    with prepare([view()] * 2, "underwater", {}) as edit:
        assert edit.passes[0].region.masks[0][PERSON].mean() > 0.5


def test_a_storm_dims_the_land_and_flashes_at_its_clap(on_lawn):
    light = on_lawn("thunderstorm", {}, sound__times="0.1875")[:, -8:].mean((1, 2, 3))
    assert light.max() < 0
    assert light.argmax() == 3


@pytest.mark.parametrize(
    ("before", "after"), [("violin", "sea"), extra("sea", "violin"), extra("fire", "sea")]
)
def test_after_a_cut_the_new_picture_arrives_at_once_and_is_no_ghost(on_lawn, before, after):
    both, old, new = (
        on_lawn(x, {})[:, 34:, 44:] for x in (f"0s:{before},0.125s:{after}", before, after)
    )
    way = np.abs(new - old).max(3)
    shares = [(np.abs(both - old).max(3)[i] / way[i].clip(1))[way[i] > 60] for i in range(9)]
    assert shares[1].mean() < 0.1 < shares[3].mean() < 0.85 < shares[7].mean()
    assert max(np.mean((x > 0.35) & (x < 0.65)) for x in shares) < 0.25


@pytest.mark.parametrize("mask", [{}, {"region": "vehicle"}])
def test_a_sea_after_a_burning_car_floods_the_road_unless_the_car_is_the_region(
    on_lawn, prepare, mask
):
    frames = [with_thing(view(), np.s_[22:46, 64:104], CAR)] * 12
    change = np.abs(change_of(prepare(frames, "0s:fire,1s:sea", mask))[-1])
    assert (change[26:36, 70:98].mean() > 10) == bool(mask)
    assert (change[-12:].mean() > 20) != bool(mask)


def test_a_pet_that_fills_the_frame_stays_in_front_of_its_backdrop(on_lawn, prepare):
    frame = with_thing(cloth(72, 128, (150, 150, 150), 0), np.s_[4:, 20:110], FUR)
    change = change_of(prepare([frame], "violin", {}))[0]
    assert change[16:60, 32:98].std((0, 1)).max() < 5 < np.abs(change[:, :12]).mean()
    assert np.abs(change[16:60, 32:98] / FUR).mean() < 0.15  # it takes only some light


@pytest.mark.parametrize("said", [extra("violin"), "sea"])
def test_a_cup_beside_a_figure_stays_in_front_of_a_surface(on_lawn, prepare, said):
    frame = with_thing(view(), np.s_[40:50, 36:40], CUP)
    change = np.abs(change_of(prepare([frame], said, {}))[0])
    assert change[42:46, 37:39].mean() < 10 < change[42:46, 44:52].mean()


def test_a_meadow_stays_under_a_bang_and_the_smoke_outlasts_it(on_lawn, prepare, monkeypatch):
    let_nothing_fly(monkeypatch)
    both, alone = (
        change_of(prepare([view()] * 24, said, {}, sound__times="0.5"))
        for said in ("0s:violin,0.5s:explosion,1s:violin", "violin")
    )
    differs = (np.abs(both - alone).max(3) > 40).mean((1, 2))
    assert differs[:4].max() == differs[-2:].max() == 0
    assert differs[4:12].min() > 0.03
    assert both[7, -8:, :, 1].mean() < 0.7 * alone[7, -8:, :, 1].mean() < -10


def test_the_fire_of_an_explosion_is_out_before_its_smoke_thins(on_lawn, prepare, monkeypatch):
    paint_instead_of_sampling(monkeypatch)
    said = "0s:violin,0.5s:explosion,1s:violin"
    change = change_of(prepare([view()] * 16, said, {}, sound__times="0.5"))[:, :16, 40:]
    red, _, blue = np.moveaxis(change + view()[:16, 40:], 3, 0)
    assert (red - blue)[7].max() > 100
    assert np.abs(change[10]).max() > 40
    assert (red - blue)[10:].max() < 30


@pytest.mark.parametrize("said", ["violin", extra("crowing")])
def test_a_picture_that_returns_is_the_same(prepare, said):
    frames = change_of(
        prepare([STILL] * 20, f"0s:{said},0.75s:fire,1.5s:{said}", sampling__drift__speed=0)
    )
    first, again = (x - x.mean((0, 1)) for x in (frames + STILL)[[3, 15], 16:48, 16:48])
    assert np.corrcoef(first.ravel(), again.ravel())[0, 1] > 0.95


@pytest.mark.parametrize("fire", [{"sound__heard_as": "fire"}, extra({"effect__name": "fire"})])
def test_a_fire_stands_in_a_meadow_whichever_was_named_first(on_lawn, prepare, fire):
    name = fire.get("effect__name", "")
    first = change_of(
        prepare([view()], "fire", {}, also=[{"sound__heard_as": "violin"}], effect__name=name)
    )
    np.testing.assert_array_equal(first, change_of(prepare([view()], "violin", {}, also=[fire])))
    red, _, blue = np.moveaxis(view() + first[0], 2, 0)
    assert ((red > 215) & (red - blue > 100))[34:, 44:].sum() > 60  # before the lawn


@pytest.mark.parametrize("rain", [{"sound__heard_as": "rain"}, extra({"effect__name": "rain"})])
def test_the_grey_light_of_rain_leaves_flames_bright(on_lawn, prepare, monkeypatch, rain):
    paint_instead_of_sampling(monkeypatch)
    alone, both = (
        view() + change_of(prepare([view()], "fire", {}, also=also))[0] for also in ([], [rain])
    )
    flames = alone[..., 0] - alone[..., 2] > 180
    assert flames.sum() > 30
    assert both[flames, 0].mean() > 0.95 * alone[flames, 0].mean()
    assert np.abs(both - alone)[:8].mean() > 10


@pytest.mark.parametrize(
    ("said", "spread"), [("fire", True), extra("fire", False), ("explosion", False)]
)
def test_each_piece_of_a_region_burns(on_lawn, tmp_path, said, spread):
    mask, small = np.zeros(view().shape[:2], np.uint8), np.s_[54:64, 108:116]
    mask[8:60, 12:44] = mask[small] = 255
    Image.fromarray(mask).save(path := tmp_path / "mask.png")
    change = on_lawn(said, {"paths": [str(path)]}, region__spread=spread, region__feather=0)
    assert change[-2][small][..., 0].max() > 50


@pytest.mark.parametrize(
    "said",
    [
        "0s:sea,1s:none",
        extra("0s:fire,1s:none"),
        extra("0s:violin,1s:none"),
        "0s:sea,1s:none,2.5s:fire",
    ],
)
def test_a_picture_leaves_within_half_a_second_of_a_passage_that_changes_nothing(
    on_lawn, prepare, said
):
    changed = change_of(prepare([view()] * 12, said, {}, 4, sound__envelope="loudness"))
    assert changed[2].any()
    assert not changed[6:9].any()


def test_a_soft_passage_shows_beside_a_loud_one(on_lawn, prepare, sound):
    noise = np.random.default_rng(0).normal(0, 0.1, (1, 32_000)).astype(np.float32)
    noise[:, 16_000:] /= 20
    make.write_sound(sound, noise, 16_000)
    change = change_of(prepare([view()] * 16, "0s:sea,1s:violin", {}, sound__envelope="loudness"))
    assert (np.abs(change[-2, 32:, 44:]).max(2) > 20).mean() > 0.9


def test_a_quiet_opening_is_told_before_the_models_load_and_follows_no_figure(
    prepare, sound, tmp_path, monkeypatch, capsys
):
    noise = np.random.default_rng(0).normal(0, 0.1, (1, 48_000)).astype(np.float32)
    noise[:, :32_000] /= 100
    placed = {"sound__envelope": "loudness", "sound__begin": "0s"}
    make.write_sound(sound, noise, 16_000)
    monkeypatch.setattr("soundini.editing.inputs.follow_figures", Mock(side_effect=AssertionError))
    with prepare([STILL] * 8, **placed) as edit:
        assert (edit.steps, sum("begins at 1.9 s" in str(x) for x in edit.warnings)) == (0, 1)
    monkeypatch.setattr(files, "load_models", Mock(side_effect=SoundiniError("too late")))
    video, output = (str(tmp_path / name) for name in ("in.mp4", "out.mp4"))
    main(
        [
            "edit",
            video,
            "--sound",
            str(sound),
            "--sound-at",
            "0s",
            "--preset",
            "pipeline",
            "-o",
            output,
        ]
    )
    assert "--sound-from 1.9s" in "".join(capsys.readouterr())


def test_the_sound_before_an_explosion_goes_on_unmixed_until_the_bang(prepare):
    settings = {"sound__times": "2", "sound__envelope": "loudness"}
    with prepare([STILL] * 20, "0s:sea,1.2s:explosion", **settings) as edit:
        sampler, explosion = (each.sampler for each in edit.stems)
    assert [(x.kind, x.window.start) for x in explosion.plan if x.rows] == [("explosion", 16)]
    assert torch.allclose(sampler.embeds[:16], sampler.embeds[0], atol=1e-4)
    assert sampler.dynamics.level[:16].min() > 0.9


def test_a_figure_burns_beyond_its_outline_and_lights_the_ground(on_lawn):
    red = on_lawn("fire", {"region": "person"})[..., 0]
    assert red[:, 5:11, 22:34].mean((1, 2)).min() > 40
    assert red[:, 40:52, 44:50].mean() > 3 + red[:, 40:52, -6:].mean()


def test_flames_trail_a_moving_figure(on_lawn, prepare):
    frames = [view(column=20 + 4 * i) for i in range(9)]
    red = change_of(prepare(frames, "fire", {"region": "person"}, 16))[4, 4:24, :, 0]
    assert red[:, 24:34].mean() > 20 + red[:, 54:64].mean()


def test_flames_die_down_slowly_where_a_matte_is_lost(on_lawn, prepare, tmp_path):
    (folder := tmp_path / "masks").mkdir()
    for i in range(8):
        mask = np.zeros(view().shape[:2], np.uint8)
        mask[PERSON], mask[36:, 26:30] = 255 * (i < 2), 0
        Image.fromarray(mask).save(folder / f"{i}.png")
    edit = prepare([view()] * 8, "fire", {"paths": [str(folder)]}, region__spread=True)
    red = change_of(edit)[:, 5:11, 22:34, 0].mean((1, 2))
    assert red[2] > 0.6 * red[1] > 20
    assert red[2] > red[5] > red[7] == 0
    edit = prepare(
        [view()] * 8,
        "fire",
        {"paths": [str(folder)]},
        region__spread=True,
        sound__during="0-0.24,0.4-1",
    )
    assert change_of(edit).any((1, 2, 3)).tolist() == [True] * 2 + [False] * 6


@pytest.mark.parametrize("spread", [False, True])
def test_flames_leave_a_mask_only_if_they_may_spread(on_lawn, tmp_path, spread):
    mask = np.zeros(view().shape[:2], np.uint8)
    mask[PERSON], mask[36:, 26:30] = 255, 0
    Image.fromarray(mask).save(path := tmp_path / "mask.png")
    change = np.abs(
        on_lawn("fire", {"paths": [str(path)]}, region__spread=spread, region__feather=0)
    )
    assert change[:, mask > 0].mean() > 10
    assert change[:, :10].any() == spread


def test_a_texture_moves_with_its_figure_and_keeps_its_shading(on_lawn, prepare, monkeypatch):
    def keep_start(_sampler, inputs, *_):
        yield SamplingStep(0, 1, 0, -1, inputs.start.frames, inputs.start.frames, {})

    monkeypatch.setattr(PipelineSampler, "denoise", keep_start)
    frames = [view(column=20 + 4 * i).copy() for i in range(5)]
    for i, frame in enumerate(frames):
        frame[42:52, 20 + 4 * i : 36 + 4 * i] //= 3
    change = change_of(prepare(frames, "coin", {"region": "person"}, 16))
    first, last = ((change + frames)[i, 30:50, 22 + 4 * i : 34 + 4 * i] for i in (0, 4))
    assert np.abs(first - last).mean() < 0.3 * np.abs(change[0, 30:50, 22:34]).mean()
    assert last[-6:].mean() < 0.85 * last[:10].mean()
    assert not change[:, :, 64:].any()


@pytest.mark.parametrize(
    ("said", "rises"), [("0s:sea,0.1s:fire", 1), extra("0s:fire,0.1s:sea", -1)]
)
def test_flames_climb_a_figure_and_die_down_from_its_head(on_lawn, prepare, said, rises):
    frames = [with_person(view(), 20, 64, np.s_[12:68])] * 14
    change = change_of(prepare(frames, said, {"region": "person"}, 16, window__frames=7))
    red = np.diff(change[..., 30:70, 0] - change[..., 30:70, 2], axis=0)
    head, feet = ((rises * red[:, x].mean((1, 2))).argmax() for x in (np.s_[14:22], np.s_[58:66]))
    assert rises * (head - feet) >= 2


@pytest.mark.parametrize(
    ("said", "frames", "acts"),
    [
        ("0s:fire,0.5s:explosion", 8, True),
        extra("0s:sea,0.5s:birdsong", 8, True),
        ("0s:fire,0.5s:sea", 8, True),
        ("0s:river,0.5s:sea", 2, True),  # every pair lies across a seam
        ("sea", 2, False),
    ],
)
def test_directional_guidance_acts_where_the_sound_changes(prepare, said, frames, acts):
    settings = {"sound__times": "0.5", "window__frames": frames}
    on, off = (
        change_of(prepare([STILL] * 7, said, guidance__lambda_directional=x, **settings))
        for x in (3000, 0)
    )
    assert (on != off).any() == acts


def test_directional_guidance_turns_the_frames_towards_the_change_of_sound(prepare):
    def distance(weight):
        settings = {"guidance__lambda_sound": 0, "guidance__lambda_directional": weight}
        with prepare(
            [STILL] * 2, "0s:river,0.125s:sea", {"whole_frame": True}, region__fill=True, **settings
        ) as edit:
            frames, sampler = frames_in(edit.run(sources(edit))), edit.passes[0].sampler
        seen = sampler.pack.joint.embed_images(torch.from_numpy(frames).movedim(3, 1) / 127.5 - 1)
        return 1 - torch.cosine_similarity(seen.diff(dim=0), sampler.embeds.diff(dim=0))

    assert distance(3000) < distance(0) - 0.02


@pytest.mark.parametrize(("said", "acts"), [("sea", True), extra("fire", True), ("drip", False)])
def test_directional_guidance_acts_where_one_sound_swells(prepare, sound, said, acts):
    noise = np.random.default_rng(0).normal(0, 0.1, 16_000) * np.repeat([0.2, 1], 8000)
    make.write_sound(sound, np.float32(noise[None]), 16_000)
    with prepare([STILL] * 7, said, sound__envelope="loudness") as edit:
        steps = [x for x in edit.run(sources(edit)) if isinstance(x, StepDone)]
    assert any(x.losses.get("directional") for x in steps) == acts


def test_the_last_flames_before_another_sound_are_still_a_fire(prepare):
    with prepare([STILL] * 8, "0s:fire,0.5s:birdsong") as edit:
        samplers = (x.sampler for x in (edit.passes[0], *edit.passes[0].others))
        fire, meadow = sorted(samplers, key=lambda x: -x.stem.presence[0])
        last = fire.embeds[fire.stem.presence > 0][-1]
    assert last @ meadow.embeds[-1] < last @ fire.embeds[0]


def test_a_fire_and_its_explosion_share_a_window(prepare):
    with prepare(
        [STILL] * 8, "0s:fire,0.5s:explosion", sound__times="0.5", window__frames=8
    ) as edit:
        sampler = edit.passes[0].sampler
    assert ({*sampler.entry_kinds}, len(sampler.plan)) == ({"fire", "explosion"}, 1)


@pytest.mark.parametrize("said", [extra("underwater"), extra("sonar"), "0s:sea,0.3s:underwater"])
def test_under_water_a_figure_keeps_its_colour_and_the_drawing_is_named(on_lawn, prepare, said):
    with prepare([view()] * 9, said, {}) as edit:
        assert any("bubbles" in str(each) for each in edit.warnings)
        last = frames_in(edit.run(sources(edit)))[-1]
    red = last[..., 0] / view()[..., 0]
    assert np.median(red[PERSON]) > 0.6 > np.median(red[:24, 60:])


def test_under_water_a_head_shows_although_its_matte_is_missing(on_lawn, prepare):
    frame = with_person(cloth(72, 128, (128, 128, 128), 0), 24, 24, np.s_[16:])
    frame[12:16:2] = 20  # a part of the wall, for the parser
    contrast = (change_of(prepare([frame], "underwater", {}))[0] + frame)[11:16, :, 1].std(0)
    assert contrast[30:42].mean() > 1.4 * contrast[90:].mean()


def test_flames_reach_down_into_the_upper_edge_of_a_thing(on_lawn, prepare, monkeypatch):
    frames = [with_person(view(), 20, 64, np.s_[24:68])] * 3
    rooted = change_of(prepare(frames, "fire", {"region": "person"}))
    monkeypatch.setattr("soundini.sampling.pictures.burning._roots", lambda *_: 0)
    more = (rooted - change_of(prepare(frames, "fire", {"region": "person"})))[:, :, 36:68, 1]
    assert more[:, 24:27].mean() > 3 > abs(more[:, 46:58].mean())


def test_an_explosion_flashes_expands_at_once_and_rises_as_smoke(on_lawn, prepare):
    change = change_of(prepare([view()] * 18, "explosion", {}, sound__times="0.125"))
    assert change.mean((1, 2, 3)).argmax() == 1
    assert change[-1].mean() < 0
    with prepare([STILL] * 16, "explosion", sound__times="0") as edit:
        timeline = edit.passes[0].sampler._timeline
    rows = (heat_of(torch.ones(16, 1, 64, 64), timeline, 0, moves=True) > 0).sum((1, 3))
    area, middle = rows.sum(1), (rows * torch.arange(64)).sum(1) / rows.sum(1)
    assert 3 * area[0] < area[2] > 0.7 * area.max()
    assert middle[-1] < middle[2] - 10


@pytest.mark.parametrize(
    ("said", "mask"),
    [
        ("0s:violin,0.3s:sea,0.8s:coin", {"region": "ground"}),
        ("0s:sea,0.3s:coin,0.8s:fire", {"region": "person"}),
        ("0s:fire,0.3s:explosion,0.8s:underwater", {}),
    ],
)
def test_changes_of_sound_are_composited_alike_from_stored_windows(
    on_lawn, prepare, tmp_path, said, mask
):
    with prepare([view()] * 12, said, mask, sound__times="0.375") as edit:
        store = WindowFiles(tmp_path, "job", 0, print)
        first, again = (list(edit.run(sources(edit), store)) for _ in range(2))
    assert not any(isinstance(event, StepDone) for event in again)
    np.testing.assert_array_equal(frames_in(first), frames_in(again))


@pytest.mark.parametrize(
    ("said", "mask"),
    [
        ("fire", {}),
        extra("thunderstorm", {}),
        ("0s:violin,0.3s:sea", {"region": "ground"}),
        ("0s:coin,0.3s:fire", {"region": "person"}),
        ("steam", {"whole_frame": True}),
        extra("fire", {"whole_frame": True}),
        ("chirp", {"whole_frame": True}),
    ],
)
def test_a_preview_shows_the_edit_in_its_scene_and_changes_nothing(on_lawn, prepare, said, mask):
    plain = change_of(prepare([view()] * 6, said, mask)) + view()
    with prepare([view()] * 6, said, mask) as edit:
        events, previews = [], {}
        for event in edit.run(video := sources(edit)):
            events.append(event)
            previews.update([event.in_scene()] if isinstance(event, StepDone) else [])
    np.testing.assert_array_equal(frames_in(events) - video + view(), plain)
    assert pickle.loads(pickle.dumps(events[1])).in_scene is None
    with pytest.raises(RuntimeError, match="before you ask"):
        events[1].in_scene()
    number, preview = previews.popitem()
    changes = (np.float32(x).ravel() - video[number].ravel() for x in (preview, plain[number]))
    assert np.corrcoef(*changes)[0, 1] > 0.5


def test_a_fire_stays_in_view_through_a_fast_pan(on_lawn, prepare):
    wide = np.vstack([cloth(26, 400, SKY, 0), cloth(46, 400, LAWN, 1)])
    frames = [wide[:, 8 * i : 8 * i + 128] for i in range(24)]
    red = change_of(prepare(frames, "fire", {}, 16))[:, :, 12:-12, 0]
    assert (red > 80).mean((1, 2)).min() > 0.02


def test_an_explosion_stays_in_view_through_a_fast_pan(on_lawn, prepare):
    wide = np.vstack([cloth(26, 400, SKY, 0), cloth(46, 400, LAWN, 1)])
    frames = [wide[:, 8 * i : 8 * i + 128] for i in range(18)]
    edit = prepare(frames, "explosion", {}, 16, sound__times="0")
    assert (np.abs(change_of(edit)[-1]).max(2) > 40).mean() > 0.1


def test_a_rider_is_in_front_of_an_explosion_if_his_horse_is():
    figures = np.zeros((64, 64), np.float32)
    horse, rider, walker = np.s_[30:50, 8:32], np.s_[12:30, 16:24], np.s_[12:30, 48:56]
    figures[horse] = 1
    hidden = figures.copy()
    figures[rider] = figures[walker] = 1
    hidden = _with_riders(hidden, figures)
    assert (hidden[rider].min(), hidden[walker].max()) == (1, 0)


def room(floor=66):
    frame = cloth(72, 128, (150, 150, 150), 0)
    frame[floor:] = view(column=128 - 16)[floor:, :64].repeat(2, 1)
    return frame


def selfie(floor=66):
    """Return a head and shoulders, with a scrap of floor."""
    return with_person(with_person(room(floor), 48, 32, np.s_[8:]), 36, 56, np.s_[48:])


SHOTS = {
    "wide": (view(), np.s_[16:40, 24:32]),
    "portrait": (selfie(), np.s_[20:50, 52:76]),
    "tabletop": (with_thing(room(30), np.s_[18:50, 54:72], CUP), np.s_[22:36, 58:68]),
    "room": (with_person(room(), 20, 16, np.s_[12:62]), np.s_[16:40, 24:32]),
}
"""Each framing, and where its subject is."""
STAGED = {
    *(("wide", "cricket"), ("portrait", "violin"), ("portrait", "fire")),
    *(("tabletop", "sea"), ("tabletop", "cricket"), ("room", "sea"), ("room", "cricket")),
}
"""Framings and sounds that together have every staging which no other test shows."""


@pytest.mark.parametrize(
    ("kind", "said"),
    [
        (kind, said) if (kind, said) in STAGED else extra(kind, said)
        for kind in SHOTS
        for said in ("sea", "fire", "violin", "cricket")
    ],
)
def test_the_subject_stays_and_the_picture_is_where_the_plan_says(
    on_lawn, prepare, monkeypatch, kind, said
):
    let_nothing_fly(monkeypatch)
    frame, subject = SHOTS[kind]
    if kind == "tabletop":
        monkeypatch.setattr(
            ParsedMattes, "framing", partialmethod(ParsedMattes.framing, is_tabletop=True)
        )
    with prepare([frame], said, {}) as edit:
        (passage,) = plan_of(edit.passes[0])
        source, edited = sources(edit)[0], frames_in(edit.run(sources(edit)))[0]
    likeness = np.corrcoef(edited[subject].ravel(), source[subject].ravel())[0, 1]
    assert likeness > 0.9
    assert edited[subject].mean() > 0.6 * source[subject].mean()
    is_changed = np.abs(edited - source).max(2) > 20
    assert is_changed.mean() > (0.04 if passage.place == "spot" else 0.2)
    if passage.place in ("ground", "table", "rising"):
        assert is_changed[-8:].mean() > 0.6 > 0.02 > is_changed[:16].mean()
    if passage.place in ("place", "overhead", "sky"):
        assert is_changed[:8].mean() > 0.6
    if passage.place == "wall":
        assert min(is_changed[40:, :16].mean(), is_changed[40:, -16:].mean()) > 0.6
    assert (passage.place == "place") == (
        said != "fire" and (kind == "portrait" or (kind, said) == ("tabletop", "cricket"))
    )


def test_a_chosen_part_that_the_frames_do_not_show_is_no_error(on_lawn, prepare, monkeypatch):
    monkeypatch.setattr(
        ParsedMattes, "framing", lambda *_: Framing.of([parse_by_colour(None, view())])
    )
    with prepare([room(72)], "sea", {}) as edit:
        assert edit.passes[0].region.chosen == "background"


def test_rising_water_meets_a_figure_at_one_height_wherever_its_outline_ends(on_lawn, prepare):
    frame = with_person(room(72), 20, 48, np.s_[24:66])
    frame[62:66, 40:60] = 150
    is_wet = np.abs(change_of(prepare([frame], "sea", {}))[0, 30:, 24:64]).max(2) > 20
    assert is_wet[-8:].mean() > 0.9
    assert np.ptp(is_wet.argmax(0)) <= 3


def test_a_fire_goes_on_after_a_cut_to_a_selfie(on_lawn, prepare):
    frames = [view()] * 8 + [with_person(cloth(72, 128, (60, 60, 60), 3), 40, 48, np.s_[8:])] * 8
    assert (np.abs(change_of(prepare(frames, "fire", {}))[-1]).max(2) > 40).mean() > 0.2


def test_a_thing_hides_a_fire_however_little_ground_shows():
    cup = np.zeros((72, 128), np.float32)
    cup[40:70, 50:70] = 1
    shares = np.eye(len(PARTS), dtype=np.float32)[:, np.full((36, 64), PARTS.index("building"))]
    picture = np.full((72, 128, 3), 0.5, np.float32)
    layers = Layers(shares, picture, (Figure(-1, cup, 70 / 72, THING),))
    scene = Scene(picture, layers, np.ones_like(cup), 1.0, 0, Moment())
    assert scene.close_up == 1
    assert scene.behind(scene.depth_of(66))[50, 60] == 0


def test_a_place_varies_with_the_seed_and_leaves_with_its_passage(on_lawn, prepare):
    first, second = (
        change_of(prepare([selfie()] * 16, "0s:sea,1s:none", {}, seed=n)) for n in (1, 2)
    )
    assert np.abs(first - second)[2, :16, :36].mean() > 5
    assert np.abs(first[2, :, :36]).mean() > 20
    assert not first[-1].any()


def test_what_hides_the_lower_end_of_a_subject_stays_before_its_place(on_lawn, prepare):
    frame = with_thing(with_person(room(72), 30, 64, np.s_[6:]), np.s_[65:], LAWN)
    change = change_of(prepare([frame], "sea", {}))[0]
    assert np.abs(change[:20, :20]).mean() > 20
    assert (frame + change)[68:].mean((0, 1)) == pytest.approx(LAWN, rel=0.3)


@pytest.fixture
def parsed(monkeypatch):
    """List the frames that are given their mattes."""
    frames, follow = [], ParsedMattes.follow

    def spy(source, pictures, first=0, tracker=None):
        for frame, mattes in enumerate(follow(source, pictures, first, tracker), first):
            frames.append(frame)
            yield mattes

    monkeypatch.setattr(ParsedMattes, "follow", spy)
    return frames


@pytest.mark.parametrize(
    "mask", [{}, extra({"region": "ground"}), extra({"region": "person"}), extra(BOX)], ids=str
)
@pytest.mark.parametrize(
    ("said", "settings"),
    [("sea", {"sound__during": "2s-3s"}), ("0s:none,2s:sea", {"sound__envelope": "loudness"})],
)
def test_only_edited_frames_get_mattes(on_lawn, prepare, parsed, mask, said, settings):
    prepared = prepare([view()] * 64, said, mask, **settings)
    changed = np.flatnonzero(change_of(prepared).any((1, 2, 3)))
    assert {*range(18, 23)} <= {*changed} <= {*parsed} <= {*range(12, 52)}  # a picture lingers


def test_the_first_step_does_not_wait_for_the_last_matte(on_lawn, prepare, parsed):
    with prepare([view()] * 48, "sea", {}, sound__loop=True) as edit:
        assert parsed == []
        with closing(edit.run(sources(edit))) as events:
            next(x for x in events if isinstance(x, StepDone))
    assert 0 < max(parsed) < 24


def give_spare_threads(monkeypatch):
    monkeypatch.setattr(threads, "thread_count", lambda: 5)
    monkeypatch.setattr(threads, "_MAX_SPARE_THREADS", 3)


@pytest.mark.parametrize("said", ["0s:sea,1.5s:birdsong", extra("0s:sea,1s:fire")])
def test_spare_threads_do_not_change_the_frames(prepare, monkeypatch, said):
    frames = [np.roll(STILL, i, 1) for i in range(20)]
    alone = change_of(prepare(frames, said))
    give_spare_threads(monkeypatch)
    np.testing.assert_array_equal(change_of(prepare(frames, said)), alone)


def test_a_window_is_composited_while_the_next_is_sampled_until_it_is_cancelled(
    prepare, monkeypatch
):
    may_go_on, begin = threading.Event(), regions._SurfaceCompositor.begin

    def held_up(*arguments):
        assert may_go_on.wait(60)
        return begin(*arguments)

    give_spare_threads(monkeypatch)
    monkeypatch.setattr(regions._SurfaceCompositor, "begin", held_up)
    before = {*threading.enumerate()}
    with prepare([STILL] * 20) as edit, closing(edit.run(sources(edit))) as events:
        next(each for each in events if isinstance(each, StepDone) and each.window == 1)
        may_go_on.set()
        later = next(each for each in events if isinstance(each, FrameDone))
        assert later.index == 0
    assert {*threading.enumerate()} <= before


def test_a_frame_is_handed_on_before_the_rest_of_its_window_is_composited(
    on_lawn, prepare, monkeypatch
):
    begun = Mock(wraps=regions.begin_surface)
    monkeypatch.setattr(regions, "begin_surface", begun)
    with prepare([view()] * 12, "sea", {}, window__frames=12) as edit:
        counts = [begun.call_count for x in edit.run(sources(edit)) if isinstance(x, FrameDone)]
    assert counts[0] <= 5 < 10 <= counts[-1]


@pytest.mark.parametrize("dtype", [extra("float32"), "bfloat16"])
def test_clip_guides_in_the_arithmetic_of_the_prior(prepare, monkeypatch, dtype):
    used, embed = [], Bfloat16Tower.embed_images
    monkeypatch.setattr(Bfloat16Tower, "embed_images", lambda *x: used.append(1) or embed(*x))
    models = load_pack("paper-small", dtype=None if dtype == "float32" else torch.bfloat16)
    assert change_of(prepare([STILL], models=models, compute__dtype=dtype)).any()
    assert bool(used) == (dtype == "bfloat16")


@pytest.mark.parametrize(
    ("option", "waits"),
    [
        (("--region", "person"), True),
        extra(("--keep", "person"), True),
        (("--region", "ground"), False),
    ],
)
def test_the_wait_is_said_before_masks_that_the_plan_needs(
    on_lawn, sound, tmp_path, monkeypatch, capsys, option, waits
):
    def stop(*_, is_rough=False, heard):
        if not is_rough:
            raise KeyboardInterrupt
        return prepare(*_, is_rough=True, heard=heard)

    prepare = job.prepare
    monkeypatch.setattr(job, "prepare", stop)
    monkeypatch.setattr("soundini.scene.objects.following.load_network", lambda: True)
    video = make.write_video(tmp_path / "in.mp4", [view()] * 4, fps=8)
    asked = video, "-s", sound, "--preset", "pipeline", "--heard-as", "sea", "--mattes", "quick"
    assert main(["edit", *map(str, asked), *option, "-o", str(tmp_path / "out.mp4")]) == 130
    printed = capsys.readouterr().out
    assert ("sea →" in printed, "all takes about" in printed) == (waits, waits)


@pytest.mark.parametrize(("preset", "seed"), [((), 181), (("--preset", "fast"), 182)])
def test_an_edit_loads_hears_and_looks_once(on_lawn, sound, tmp_path, monkeypatch, preset, seed):
    make.write_sound(sound, surf(3.0, seed=seed).samples, 44_100)  # which no other test has heard
    video = make.write_video(tmp_path / "in.mp4", [view(seed=seed)] * 3, fps=30)
    stages = {}
    for name in (
        "editing.request.silence.load_sound",
        "editing.sounds.load_sound",
        "sound.hearing.ear._spectrogram",
        "sound.hearing.passages.find_events",
        "sound.track.hearing.choose_classes",
        "scene.footage.CameraPath",
    ):
        stages[name] = Mock(wraps=resolve_name(f"soundini.{name}"))
        monkeypatch.setattr(f"soundini.{name}", stages[name])
    asked = video, "-s", sound, *preset, "--mattes", "quick", "-o", tmp_path / "out.mp4"
    assert main(["edit", *map(str, asked)]) == 0
    assert {name: each.call_count for name, each in stages.items()} == dict.fromkeys(stages, 1)


def test_water_follows_the_ground_between_the_frames_by_which_it_is_planned(on_lawn, prepare):
    frames = [view(column=20 + 5 * n) for n in range(7)]
    change = np.abs(change_of(prepare(frames, "sea", {}))[3]).max(2)
    assert change[30:40, 22:32].mean() > 20  # where the person was at first
    assert change[30:40, 39:47].mean() < 3


def test_a_shot_that_is_not_edited_does_not_compete_for_the_picture(on_lawn, prepare):
    frames = [room(72)] * 16 + [view()] * 32
    with prepare(frames, "owl", {}, sound__during="0s-1.5s") as edit:
        first, *_, last = edit.passes[0].region.suited
    assert (first, last) == ("background", "")


@pytest.mark.parametrize("said", ["owl", extra("sea"), extra("chirp")])
def test_a_longer_talk_does_not_choose_the_place_of_a_picture(on_lawn, prepare, said):
    places = []
    for heard_as in (said, f"0s:{said},0.3s:none"):
        with prepare([view()] * 8, heard_as, {}) as edit:
            places.append(edit.passes[0].region.suited[0])
    assert places[0] == places[1] != "background"


def test_a_place_moves_with_the_camera(on_lawn, prepare, monkeypatch):
    let_nothing_fly(monkeypatch)
    wall = make.texture(72, 160, 0)[..., :1].repeat(3, 2)
    frames = [with_person(wall[:, 2 * n : 2 * n + 128], 72, 40, np.s_[8:]) for n in range(7)]
    with prepare(frames, "violin", {}) as edit:
        first, *_, last = frames_in(edit.run(sources(edit)))
    errors = [np.abs(last[:, :40] - first[:, shift : shift + 40]).mean() for shift in range(24)]
    assert np.argmin(errors) == pytest.approx(12, abs=2)


WHOLE = {"whole_frame": True}


@pytest.mark.parametrize(
    "said",
    [
        "sea",
        extra("stream"),
        extra("rain"),
        "chirp",
        extra("guitar"),
        "thunderstorm",
        extra("cricket"),
        "fire",
        "explosion",
    ],
)
def test_a_whole_frame_becomes_a_world_around_its_subject(on_lawn, prepare, said):
    """The subject keeps its detail, and the rest loses it. A tint would keep that of the scenery too."""
    one = with_person(view(column=56), 56, 16, np.s_[12:52])
    with prepare([one] * 3, said, WHOLE, sound__times="0") as edit:
        assert [each.place for each in plan_of(edit.passes[0])] == ["world"]
        edited = frames_in(edit.run(sources(edit)))[-1]

    def likeness(frame, box):
        detail = (x[box] - cv2.blur(x, (9, 9))[box] for x in (edited, np.float32(frame)))
        return np.corrcoef(*(each.ravel() for each in detail))[0, 1]

    assert likeness(one, coat := np.s_[17:36, 61:67]) > likeness(view(column=56), coat) + 0.3
    for scenery in (np.s_[:20, :48], np.s_[32:, 80:]):
        assert abs(likeness(one, scenery)) < 0.2


def test_a_shot_without_a_subject_becomes_the_world_alone(on_lawn, prepare):
    change = change_of(prepare([room(72)], "sea", WHOLE))[0]
    assert (np.abs(change).max(2) > 20).mean() > 0.8


@pytest.mark.parametrize("kept", ["building", extra("hut.png")])
def test_what_is_kept_stays_in_a_world(on_lawn, prepare, tmp_path, monkeypatch, kept):
    monkeypatch.chdir(tmp_path)
    frame, hut = with_thing(view(), np.s_[30:60, 90:110], 150), np.s_[34:46, 94:106]
    Image.fromarray(np.uint8(255 * (frame == 150).all(2))).save("hut.png")
    gone, stays = (
        np.abs(change_of(prepare([frame], "sea", WHOLE | {"keep": keep}))[0][hut]).mean()
        for keep in ([], [kept])
    )
    assert stays < 0.7 * gone


def test_the_ground_of_a_world_stays_under_the_feet_in_a_pan(on_lawn, prepare, monkeypatch):
    let_nothing_fly(monkeypatch)
    wide = np.vstack([cloth(26, 200, SKY, 0), cloth(46, 200, LAWN, 1)])
    frames = [with_person(wide[:, 4 * n : 4 * n + 128], 90, 16, np.s_[16:60]) for n in range(7)]
    with prepare(frames, "cricket", WHOLE) as edit:
        first, *_, last = frames_in(edit.run(sources(edit)))[:, 58:62]
    errors = [np.abs(last[:, :40] - first[:, shift : shift + 40]).mean() for shift in range(40)]
    assert np.argmin(errors) == pytest.approx(24, abs=1)


def test_the_scenery_is_sampled_once_for_a_shot(prepare, pack, monkeypatch, samples):
    monkeypatch.setattr(SceneParser, "parse_resized", parse_by_colour)
    with prepare([view()] * 24, "sea", WHOLE, models=pack, sound__during="0s-0.5s,2.5s-3s") as edit:
        kinds = [each.kind for each in edit.passes[0].sampler.plan if each.rows]
        list(edit.run(sources(edit)))
    assert kinds.count("scenery") == 2
    assert len(samples) == len(kinds) - 1


def test_a_job_of_a_world_resumes_to_the_same_frames(on_lawn, prepare, tmp_path):
    with prepare([view()] * 8, "chirp", WHOLE) as edit, Job.create(edit, tmp_path / "job") as job:
        whole = frames_in(edit.run(sources(edit)))
        with closing(job.run(edit, 0)) as events:
            next(x for x in events if isinstance(x, FrameDone))
        rest = frames_in(job.run(finish(job.preparing(pack=edit.pack))))
    np.testing.assert_array_equal(rest, whole)


def test_a_white_mask_of_an_array_is_the_whole_frame(on_lawn, prepare, sound):
    with prepare([view()] * 2, "sea", WHOLE) as edit:
        frames = sources(edit)
        wanted = frames_in(edit.run(frames))
    editor = SoundEditor.from_pretrained("paper-small")
    given = {"mask": np.ones(frames.shape[1:3]), "frame_rate": 8, "heard_as": "sea"}
    edited = frames_in(editor.stream(frames, sound, recipe=RECIPE, **given))
    assert np.abs(edited - wanted).mean() < 0.2 * np.abs(frames - wanted).mean()


def test_no_bolt_grows_out_of_a_head(on_lawn, prepare, monkeypatch):
    aim, aimed = SurfaceWindow._aim_bolts, {}
    monkeypatch.setattr(SurfaceWindow, "_aim_bolts", lambda x: aimed.update(aim(x)) or aim(x))
    change_of(prepare([selfie()] * 8, "thunderstorm", {}, sound__times="0.5"))
    assert aimed
    assert not any(0.25 < column < 0.66 for column in aimed.values())


def test_a_region_of_the_user_keeps_the_background_of_a_portrait(on_lawn, prepare):
    change = np.abs(change_of(prepare([selfie()], "sea", {"box": "0,40,36,32"}))[0])
    assert change[50:, 6:26].mean() > 20
    assert not change[:30].any()
    assert not change[:, 60:].any()


def test_a_job_keeps_its_staging(on_lawn, prepare, tmp_path, monkeypatch):
    with monkeypatch.context() as earlier:
        earlier.setattr(
            "soundini.editing.regions.stage", lambda *_: Staging("surface", "background")
        )
        prepared = prepare([selfie(72)] * 8, "sea", {})
        with prepared as edit, Job.create(edit, tmp_path / "job") as job:
            whole = frames_in(edit.run(sources(edit)))
            with closing(job.run(edit, 0)) as events:
                next(x for x in events if isinstance(x, FrameDone))
            earlier.undo()
            rest = frames_in(job.run(finish(job.preparing(pack=edit.pack))))
    np.testing.assert_array_equal(rest, whole)


def test_a_shadow_falls_on_a_meadow(on_lawn, prepare):
    frame, shadow = view().copy(), np.s_[54:62, 60:100]
    frame[shadow] = 0.4 * frame[shadow]
    lit, shaded = ((x + change_of(prepare([x], "violin", {}))[0])[shadow] for x in (view(), frame))
    assert shaded.mean() < 0.66 * lit.mean()


def test_no_blue_stays_between_twigs_under_a_storm(on_lawn, prepare, monkeypatch):
    def with_tree(parser, picture):
        shares = parse_by_colour(parser, picture)
        rows = slice(len(shares[0]) // 4, len(shares[0]) * 3 // 8)
        shares[:, rows, len(shares[0, 0]) // 2 :] = np.isin(PARTS, "plants")[:, None, None]
        return shares

    monkeypatch.setattr(SceneParser, "parse_resized", with_tree)
    edited = view() + change_of(prepare([view()] * 2, "thunderstorm", {}, sound__times="9"))[1]
    blue = edited[..., 2] - edited[..., 0]
    assert blue[19:22, 80:].mean() < blue[:12, 80:].mean() + 20


def test_flames_rise_on_both_sides_of_a_close_up_and_not_through_its_shirt(on_lawn, prepare):
    frame = with_person(cloth(72, 128, (90, 90, 90), 0), 40, 48, np.s_[8:])
    frame[50:58, 60:68] = 90
    red = change_of(prepare([frame] * 2, "fire", {}))[0, 52:56, :, 0]
    assert min(red[:, 4:36].mean(), red[:, 92:124].mean()) > 80 > 2 * red[:, 62:66].mean()


@pytest.mark.parametrize("said", [extra("violin"), "snoring"])
def test_a_still_or_soft_picture_is_the_backdrop_of_a_close_up(on_lawn, prepare, said):
    frame = with_person(cloth(72, 128, (190, 190, 190), 0), 40, 48, np.s_[8:])
    with prepare([frame], said, {}) as edit:
        assert not edit.passes[0].missing_parts
        change = np.abs(frames_in(edit.run(sources(edit)))[0] - frame)[30:42]
    assert change[:, :32].mean() > 3 * change[:, 52:76].mean()


@pytest.mark.parametrize("said", ["crowing", extra("steam")])
def test_without_a_sky_no_house_shows_through_a_soft_picture(on_lawn, prepare, monkeypatch, said):
    let_nothing_fly(monkeypatch)
    edited, frame = [], view().copy()
    for shift in (0, 4):
        frame[:36] = np.where((np.arange(128) + shift) % 8 < 4, 60, 190)[:, None]
        edited.append(change_of(prepare([frame], said, {}))[0] + frame)
    assert np.abs(edited[0] - edited[1])[:28].mean((1, 2)).max() < 13
    lawn = np.s_[-12:, 80:, 1]  # beside the person's key light
    assert np.corrcoef(edited[1][lawn].ravel(), frame[lawn].ravel())[0, 1] > 0.95


def test_a_sky_that_replaces_the_background_spares_what_is_kept(on_lawn, prepare, tmp_path):
    frame, kept = view().copy(), np.zeros(view().shape[:2], np.uint8)
    frame[:36], kept[4:16, 90:102] = 128, 255
    Image.fromarray(kept).save(path := tmp_path / "kept.png")
    change = change_of(prepare([frame], "crowing", {"keep": [str(path)]}))[0, 7:13, :, 1]
    assert change[:, 60:80].std() > 5 > 3 * change[:, 93:99].std()  # it takes only the light


def test_a_surface_covers_its_mask_and_beyond_that_only_feet(on_lawn, prepare):
    frame = with_thing(view(), np.s_[30:62, 80:88], CUP)
    with prepare([frame], "sea", {}) as edit:
        mask = edit.passes[0].region.masks[0]
        change = np.abs(frames_in(edit.run(sources(edit)))[0] - sources(edit)[0]).max(2)
    assert (change[32:][mask[32:] > 0.9] > 10).mean() > 0.98
    assert change[34:52, 83:85].max() < 3 < change[60:62, 83:85].min()


def test_a_sea_takes_the_ground_beside_a_far_strip_of_water(on_lawn, prepare, monkeypatch):
    def with_lake(parser, picture):
        shares = parse_by_colour(parser, picture)
        shares[:, len(shares[0]) // 3 : len(shares[0]) // 2] = np.isin(PARTS, "water")[
            :, None, None
        ]
        return shares

    monkeypatch.setattr(SceneParser, "parse_resized", with_lake)
    assert np.abs(change_of(prepare([view()], "sea", {}))[0, -12:]).mean() > 20


def test_stars_behind_a_close_up_keep_their_size(on_lawn, prepare, monkeypatch):
    monkeypatch.setattr(swatches, "Billboards", Mock(side_effect=AssertionError))
    frame = with_person(cloth(72, 128, (190, 190, 190), 0), 40, 48, np.s_[8:])
    assert np.abs(change_of(prepare([frame], "cricket", {}))[0, :30, :32]).mean() > 20


def test_flames_fade_towards_the_edges_of_their_crop():
    faded = _faded_out(np.ones((60, 80, 4), np.float32))
    assert faded[-1].max() == faded[:, 0].max() == 0
    assert faded[6:-6, 8:-8].min() == 1


def test_a_crowd_keeps_the_houses_behind_it(on_lawn, prepare):
    frame = with_person(cloth(72, 128, (150, 150, 150), 0), 0, 128, np.s_[36:66])
    frame[66:] = view()[66:]
    change = np.abs(change_of(prepare([frame], "bee", {}))[0])
    assert change[:30].mean() < 2 < 15 < change[-4:].mean()


def test_a_meadow_fills_the_gap_between_legs(on_lawn, prepare):
    frame = with_person(view(), 60, 28, np.s_[12:60])
    frame[40:60, 70:78] = view()[40:60, 70:78]
    assert np.abs(change_of(prepare([frame], "birdsong", {}))[0, 47:53, 73:75]).mean() > 20


def test_one_swatch_serves_all_takes_of_its_sound(prepare, samples, pack):
    heard_as = "0s:birdsong,0.5s:coin,1s:birdsong"
    with prepare([STILL] * 12, heard_as, models=pack, window__frames=8) as edit:
        assert [x.kind for one in edit.stems for x in one.sampler.plan if x.rows] == 3 * [
            "swatch",
            "still",
        ]
        assert len(frames_in(edit.run(sources(edit)))) == 12
    assert len(samples) == 5


def test_a_meadow_hides_feet_and_tints_nothing_else(on_lawn, monkeypatch):
    let_nothing_fly(monkeypatch)
    change = np.abs(on_lawn("birdsong", {})[3])
    person = change[PERSON][:, 2:-2]
    assert person[-1].mean() > 10
    assert person[2 : len(person) // 2].mean() < 1
    assert not change[:8].any()


def test_each_still_sound_gets_an_unmixed_swatch(prepare):
    with (
        prepare([STILL] * 16, "0s:birdsong,1s:coin") as both,
        prepare([STILL] * 16, "coin") as alone,
    ):
        coins, wanted = both.stems[1].sampler, alone.passes[0].sampler
    assert [x.window.start for x in coins.plan if x.kind == "swatch"] == [8]
    assert torch.allclose(coins.embeds, wanted.embeds, atol=1e-4)


def test_a_louder_sound_covers_more_ground(on_lawn):
    quiet, loud = (np.abs(on_lawn("violin", {}, effect__amount=x)).max(3) > 20 for x in (0.3, 1))
    assert loud.mean() > 1.5 * quiet.mean() > 0


def test_a_pause_between_chirps_does_not_make_a_meadow_blink(prepare, sound):
    chirps = np.sin(np.arange(48_000, dtype="f")) * (np.arange(48_000) % 16_000 < 3000)
    make.write_sound(sound, 0.5 * chirps[None], 16_000)
    with prepare([STILL] * 20, "birdsong", sound__envelope="loudness") as edit:
        (one,) = edit.passes
    assert one.cues.strength.min() < 0.3
    assert one.sampler.dynamics.level.min() > 0.85


def test_a_meadow_stays_on_its_ground_through_a_pan_and_a_seam_and_resumes(prepare, tmp_path):
    wide = make.texture(96, 160, 0)
    frames = [wide[:, 2 * i : 2 * i + 128] for i in range(9)]
    meadow = partial(prepare, frames, "birdsong", {"box": "0,32,128,64"}, sampling__steps=3)
    with meadow() as edit:
        assert [x.kind for x in edit.passes[0].sampler.plan] == ["swatch", "still", "still"]
        video, store = sources(edit), WindowFiles(tmp_path, "job", 0, print)
        whole = frames_in(edit.run(video))
    with meadow() as edit:
        for stop in (4, 9, 13):
            with closing(edit.run(video, store)) as events:
                next(x for x in events if isinstance(x, StepDone) and x.step == stop)
        np.testing.assert_array_equal(frames_in(edit.run(video, store)), whole)
    before, after = whole[:-1, 48:88, 10:120], whole[1:, 48:88]
    panned, fixed = (np.abs(before - after[:, :, x : x + 110]).mean((1, 2, 3)) for x in (8, 10))
    assert (panned < 0.5 * fixed).all()


@pytest.fixture
def moved_by(on_lawn, prepare, sound):
    """Edit two seconds of a still by a hiss with some gain in each quarter of a second."""

    def edit(said, gains, mask=None, **settings):
        noise = np.random.default_rng(0).normal(0, 0.1, 32_000) * np.repeat(gains, 4000)
        make.write_sound(sound, np.float32(noise[None]), 16_000)
        settings |= {"sound__envelope": "loudness", "effect__amount": 3}
        return change_of(prepare([view()] * 24, said, mask or {}, 12, **settings))

    return edit


def steps_of(film):
    return np.abs(np.diff(film, axis=0)).mean((1, 2, 3))


GUST, KNOCK = [0.3] * 5 + [1] * 3, [0.3] * 6 + [1, 0.3]


def test_plants_bend_with_a_gust_and_the_figure_among_them_stays(moved_by):
    film = moved_by("horse", GUST)
    steps = steps_of(film[:, 56:])
    assert steps[19:].mean() > 2 * steps[11:14].mean() > 0
    assert not film[(np.s_[:], *PERSON)][:, 2:28, 2:-2].any()


@pytest.mark.parametrize("said", ["knock", "beep"])
def test_what_trembles_or_pulses_rests_until_an_onset(moved_by, said):
    steps = steps_of(moved_by(said, KNOCK)[:, 56:])
    assert steps[17:19].max() > 1 > 10 * steps[13:16].max()


def test_parquet_that_is_still_does_not_move(moved_by):
    assert steps_of(moved_by("creak", KNOCK)[:, 56:])[13:].max() < 0.1


@pytest.mark.parametrize("said", ["birdsong", extra("wind"), extra("cricket")])
def test_what_flies_shows_the_source_but_stays_in_a_region(on_lawn, prepare, monkeypatch, said):
    def edit(mask):
        return change_of(prepare([cv2.resize(view(), None, fx=3, fy=3)] * 3, said, mask))

    flying, boxed = edit({}), edit({"box": "200,120,150,80"})
    let_nothing_fly(monkeypatch)
    added = np.abs(flying - edit({})).max(3)
    assert 0.0005 < (added > 30).mean() < 0.1
    assert np.median(added) < 5, "the effect's light and dust are not drawn"
    assert not boxed[:, :100].any()


@pytest.mark.parametrize("said", ["sea", extra("fire"), extra("eruption")])
def test_a_job_that_began_without_a_push_ends_without_one(
    on_lawn, prepare, sound, tmp_path, monkeypatch, said
):
    noise = np.random.default_rng(0).normal(0, 0.1, 16_000) * np.repeat([0.2, 1], 8000)
    make.write_sound(sound, np.float32(noise[None]), 16_000)
    prepared = partial(prepare, [view()] * 8, said, {}, sound__envelope="loudness")
    pushed = change_of(prepared())
    with monkeypatch.context() as earlier:
        earlier.setattr("soundini.sampling.pictures.plan.Push.of", lambda *_: None)
        with prepared() as edit, Job.create(edit, tmp_path / "job") as job:
            whole = frames_in(edit.run(sources(edit)))
            assert (whole - sources(edit) != pushed).any()
            with closing(job.run(edit, 0)) as events:
                next(x for x in events if isinstance(x, FrameDone))
            earlier.undo()
            rest = frames_in(job.run(finish(job.preparing(pack=edit.pack))))
    np.testing.assert_array_equal(rest, whole)


def test_billboards_bend_from_their_roots():
    plants, plane = Billboards(make.texture(64, 64, 0) / np.float32(255)), np.diag([1, 1, 60.0])
    columns = np.indices((120, 120), np.float32)[1, ..., None].repeat(3, 2)
    upright, bent = (plants.bend(columns, plane, lambda at, x=x: x + 0 * at[0]) for x in (0, 0.4))
    assert upright == pytest.approx(columns, abs=0.01)
    shifts = (columns - bent)[20:-20, 20:-20, 0]
    assert np.median(shifts) > 2
    assert np.median(np.diff(shifts, axis=0)) == pytest.approx(-0.4, abs=0.05)


def test_billboards_shrink_with_distance_and_stand_upright():
    stripes = np.tile(np.float32(np.arange(64) % 16 < 8)[:, None], (64, 1, 3))
    ground = np.array([[1 / 128, 0, -2], [0, 1 / 128, -1], [0, 0.6 / 128, 0.4]])
    picture = Billboards(stripes).render(ground, (128, 512))[..., 0]
    across, down = (np.abs(np.diff(picture, axis=axis)) for axis in (1, 0))
    assert across[:32].mean() > 1.4 * across[-32:].mean()
    assert across[:, :96].mean() > 2 * down[:, :96].mean()


@pytest.mark.parametrize(
    ("said", "text", "effect"),
    [
        ("fireworks", "", "fireworks"),
        extra("blizzard", "", "snow_wind"),
        extra("siren", "", "siren"),
        ("", "golden confetti", "applause"),
    ],
)
def test_what_cannot_be_sampled_is_drawn_and_said_to_be(prepare, said, text, effect):
    with prepare([view()] * 3, said, {}, guidance__text=text) as edit:
        (one,) = edit.passes
        assert (one.sampler, [*one.drawing.settings]) == (None, [effect])
        assert any(f"{effect} is drawn" in str(each) for each in edit.warnings)


def test_only_the_other_passages_of_a_partly_drawn_sound_are_sampled(prepare):
    with prepare([view()] * 16, "0s:sea,1s:siren") as edit:
        assert max(row for x in edit.passes[0].sampler.plan for row in x.rows) == 9
        assert (frames_in(edit.run(sources(edit))) != sources(edit)).any((1, 2, 3)).all()
        assert any("siren is drawn" in str(each) for each in edit.warnings)


def test_drawn_rain_leaves_as_the_next_picture_comes(on_lawn, prepare):
    with prepare([view()] * 24, "0s:rain,0.5s:cricket", {}, rate=24) as edit:
        overlay = edit.passes[0].overlay
    rain = overlay.strength * overlay.shares[:, 0]
    assert rain[11] == rain.max() > 0 == rain[18:].max()
    assert (np.diff(rain[11:19]) < 0).all()


def test_a_sea_after_rain_floods(on_lawn):
    after, alone = (on_lawn(said, {"region": "ground"})[-1] for said in ("0s:rain,0.1s:sea", "sea"))
    assert np.abs(after - alone).mean() < 0.1 * np.abs(alone).mean()


@pytest.mark.parametrize(
    "table",
    [
        "class,phrases,parts,motion,picture,colour\nDog,a lake,ground,surge,water,0.1 0.3 0.6",
        "class,phrases,parts,motion\nDog,a lake,water|ground,surge",
    ],
)
def test_one_row_makes_a_class_show_as_water(on_lawn, table):
    feet = np.abs(
        on_lawn("dog", {"region": "ground"}, region__spread=True, sound__table=table)[3][PERSON]
    )
    assert feet[-3:, 2:-2].mean() > 20


def test_a_loss_of_the_user_leaves_the_compositor_as_it_is(prepare):
    with prepare([STILL]) as edit:
        (one,) = edit.passes
        given = edit.pack, one.recipe, one.footage, one.region, one.track
        other = plan_pass(*given, terms=(WeightedTerm(0, RangeGuidance()),))
    assert other.sampler.entry_kinds == one.sampler.entry_kinds == ["surface"]


def test_a_fire_keeps_its_pace_where_the_frame_rate_drops(prepare):
    with prepare([STILL] * 40, "fire", rate=20) as edit:
        (one,) = edit.passes
        edges = np.cumsum([0] + [1 / 64] * 32 + [1 / 8] * 8)
        footage = replace(one.footage, times=edges.tolist())
        sampler = plan_pass(edit.pack, one.recipe, footage, one.region, one.track).sampler
    rows = [row for each in sampler.plan for row in each.rows]
    assert np.diff(edges[rows]) == pytest.approx(1 / 8)
    matte = torch.ones(40, 1, 8, 8)
    rise = add_own_motion(FlowPairs.still(matte[1:]), matte, sampler._timeline).flow_fwd[:, 1, 4, 4]
    assert float(rise[-1] / rise[0]) == pytest.approx(8)


def test_words_run_the_pipeline_with_an_encoder_that_reads_none(prepare, pack, debug, monkeypatch):
    monkeypatch.setattr("soundini.editing.passes.described_kind", lambda *_: "fire")
    needed = "dim image_size sample_rate window_seconds embed_images embed_sound"
    encoder = SimpleNamespace(**{name: getattr(debug.joint, name) for name in needed.split()})
    models = with_encoder_object(pack, encoder)
    with prepare([STILL], "", models=models, guidance__text="flames") as edit:
        assert isinstance(sampler := edit.passes[0].sampler, PipelineSampler)
    assert sampler.entry_kinds == ["fire"]


def test_the_sound_is_heard_once_for_the_region_and_the_frames(prepare, monkeypatch):
    monkeypatch.setattr("soundini.editing.passes.listen", listening := Mock(wraps=listen))
    with prepare([view()] * 2, mask={}) as edit:
        assert edit.passes[0].region.chosen
    assert listening.call_count == 1


def test_the_estimate_of_a_long_video_leaves_out_its_silence(prepare):
    with prepare([STILL] * 20) as edit:
        whole = Overview.of(edit.request).extended(edit.passes[0], np.float32(np.arange(20) < 5))
    assert [row for each in whole.sampler.plan for row in each.rows] == [0, 1, 2, 3, 4]


def test_the_preset_brings_its_models_through_every_entrance(sound, tmp_path, capsys):
    video = make.write_video(tmp_path / "in.mp4", 3, fps=16)
    brief = [
        "sampling.steps=2",
        "region.size=32",
        "guidance.augment.views=1",
        "guidance.text=moss",
        "region.fill=false",
        "sampling.coarse=0",
    ]
    asked = [str(video), "--sound", str(sound), "--preset", "pipeline"]
    asked += [word for each in brief for word in ("--set", each)]
    assert main(["edit", *asked, "-o", str(tmp_path / "dry.mp4"), "--dry-run"]) == 0
    told = capsys.readouterr().out
    assert "the paper's method; models: paper-small" in told
    assert "sampled      2 of 3 frames" in told
    assert "at 0, 2 from noise level 0.76, 2 steps" in told
    assert main(["preview", *asked, "-o", str(tmp_path / "strip.png")]) == 0
    row = {
        "video": video.name,
        "sound": sound.name,
        "preset": "pipeline",
        "set": brief,
        "name": "row",
    }
    (tmp_path / "jobs.json").write_text(json.dumps(row))
    assert main(["batch", str(tmp_path / "jobs.json")]) == 0
    assert "the paper's method; models: paper-small" in capsys.readouterr().out

    class Dark:
        name = "dark"

        def __call__(self, context):
            return context.pred_xstart.mean((1, 2, 3))

    recipe = RECIPE.replace(
        sampling__steps=1, window__frames=2, window__stride=1, sound__heard_as="sea"
    )
    edit_file(video, sound, tmp_path / "own.mp4", recipe=recipe, terms=[WeightedTerm(9, Dark())])
    assert "dark" in json.loads((tmp_path / "own.recipe.json").read_text())["sampled"]["frame"]


@pytest.mark.parametrize("first", ["Fire", extra("Ocean"), "Coin (dropping)"])
def test_a_job_ends_as_it_began_although_the_ear_and_the_choices_have_changed(
    on_lawn, prepare, tmp_path, monkeypatch, first
):
    def let_hear(before, after):
        def shares(ear, _, times, __):
            return np.float32(np.where(times < 0.5, before, after)[:, None] == ear.classes)

        monkeypatch.setattr(Ear, "__call__", shares)

    let_hear(first, "Stream")
    with prepare([view()] * 8, "", {}) as edit, Job.create(edit, tmp_path / "job") as job:
        whole = frames_in(edit.run(sources(edit)))
        with closing(job.run(edit, 0)) as events:
            next(x for x in events if isinstance(x, FrameDone))
        let_hear("Thunder", "Thunder")
        monkeypatch.setattr("soundini.editing.regions._suited_parts", lambda *_: "sky")
        monkeypatch.setattr("soundini.sampling.pictures.plan.as_targets", lambda _, z, __: -z)
        monkeypatch.setattr("soundini.sound.track.dynamics.without_attack", lambda x, *_: x / 3)
        rest = list(job.run(finish(job.preparing(pack=edit.pack))))
    assert 0 < sum(isinstance(x, StepDone) for x in rest) < edit.steps
    np.testing.assert_array_equal(frames_in(rest), whole)


def test_clip_runs_only_in_guided_steps(prepare, monkeypatch):
    with prepare([STILL]) as edit:
        joint = edit.passes[0].sampler.pack.joint
        calls, embed = [], joint.embed_images
        monkeypatch.setattr(joint, "embed_images", lambda x: calls.append(1) or embed(x))
        steps = [x for x in edit.run(sources(edit)) if isinstance(x, StepDone)]
    assert (len(steps), len(calls)) == (6, 4)
    assert steps[-1].losses == steps[-2].losses != {}


@pytest.mark.parametrize(("free", "chunk"), [(10**10, 0), (1, 1)])
def test_it_adapts_to_the_free_memory(prepare, monkeypatch, free, chunk):
    monkeypatch.setattr("soundini.editing.cost.free_bytes", lambda _: free)
    with prepare([STILL] * 4) as edit:
        assert edit.request.recipe.compute.chunk == chunk


@pytest.mark.parametrize("device", ["auto", "cpu"])
def test_a_mac_is_told_of_its_gpu_unless_the_cpu_was_chosen(prepare, monkeypatch, device):
    with prepare([STILL], compute__device=device) as edit:
        monkeypatch.setattr(torch.backends.mps, "is_available", lambda: True)
        assert any("soundini doctor" in str(x) for x in edit.warnings) == (device == "auto")


@pytest.mark.parametrize(
    ("models", "recipe", "words"),
    [
        ("paper-small", load_preset("paper"), []),
        ("paper-256", load_preset("paper"), []),
        ("paper-small", RECIPE, []),
        ("paper-256", RECIPE, ["paper-small"]),
        ("paper-256", preset_for("paper-256", "pipeline"), []),
        ("materials", RECIPE, ["paper-small"]),
    ],
)
def test_settings_that_do_not_suit_get_a_warning(models, recipe, words):
    request = EditRequest(
        video="a.mp4", sound="a.wav", output="b.mp4", models=models, recipe=recipe
    )
    assert all(w in str(x) for w, x in zip(words, overruled(request, 0), strict=True))


FIGURE = {"region": "person"}
SHAKING = "impact", "quake"
"""The slightest shake changes every pixel of a lawn, so these are measured without it."""


@pytest.mark.parametrize(
    ("said", "mask"),
    [
        *(("sea", {}), ("fire", {}), ("fire", FIGURE)),
        *(extra(said, {}) for said in ("rain", "chirp", "thunderstorm", "cricket")),
        *(extra(said, {}) for said in ("explosion", "underwater", "wind")),
        extra("sea", FIGURE),
    ],
    ids=str,
)
def test_less_is_less(on_lawn, said, mask):
    quarter, half, full = (
        np.abs(on_lawn(said, mask, effect__amount=x, sound__times="0")).mean()
        for x in (0.25, 0.5, 1)
    )
    assert 0 < quarter < half < 0.85 * full
    assert quarter <= full / 2


BARS = 20 * (-1) ** np.arange(128)


def marked():
    """Return a lawn with a pattern of bars beside the person, by which the footage can be recognised."""
    return np.uint8(view() + np.where(np.arange(128) >= 64, BARS, 0)[:, None])


def footage_left(frames):
    """Return how much of the bars of :func:`marked` shows in each quarter of the frames' height."""
    columns = frames[..., 64:, :].mean(-1).reshape(*frames.shape[:-3], 4, -1, 64).mean(-2)
    return columns @ BARS[64:] / (BARS[64:] @ BARS[64:])


@pytest.mark.parametrize(
    "said",
    ["sea", "thunderstorm", "fire", *map(extra, ("stream", "chirp", "cricket", "explosion"))],
)
def test_less_of_a_world_is_calmer_and_dissolves_only_near_0(on_lawn, prepare, monkeypatch, said):
    def world(amount):
        with prepare([marked()] * 3, said, WHOLE, effect__amount=amount, sound__times="0") as edit:
            return frames_in(edit.run(sources(edit)))[-1]

    let_nothing_fly(monkeypatch)
    faint, calm, full = map(world, (0.05, 0.3, 1))
    assert np.abs(footage_left(calm)).max() < 0.15
    assert footage_left(faint) == pytest.approx(0.75, abs=0.15)
    assert np.abs(calm - full).mean() > 0.5


def test_a_calmer_sea_has_lower_crests(on_lawn, prepare):
    calm, rough = (
        (view() + on_lawn("sea", WHOLE, effect__amount=x)[-1])[40:, 64:].std((0, 1)).mean()
        for x in (0.25, 1)
    )
    assert calm < 0.7 * rough


@pytest.mark.parametrize("said", ["sea", extra("cricket"), extra("fire")])
def test_a_world_comes_and_goes_everywhere_at_once(on_lawn, prepare, said):
    with prepare([marked()] * 16, said, WHOLE, sound__during="0.25s-1.75s") as edit:
        left = footage_left(frames_in(edit.run(sources(edit))))
    assert ((left > 0.25) & (left < 0.75)).any()
    assert np.ptp(left, axis=1).max() < 0.2


@pytest.mark.parametrize(
    "said", ["0s:sea,1s:chirp", extra("0s:cricket,1s:sea"), extra("0s:sea,1s:fire")]
)
def test_no_footage_shows_between_two_worlds(on_lawn, prepare, said):
    with prepare([marked()] * 24, said, WHOLE, 16) as edit:
        assert np.abs(footage_left(frames_in(edit.run(sources(edit))))).max() < 0.2


def test_a_sea_lies_under_the_sky_of_another_sound(on_lawn, prepare):
    night = [{"sound__heard_as": "cricket"}]
    day, dark = (
        (view() + change_of(prepare([view()], "sea", WHOLE, also=also))[0])[:12, 64:].mean()
        for also in ([], night)
    )
    assert dark < day / 2


def test_a_low_curve_leaves_a_world_whole(on_lawn, prepare):
    with prepare([marked()] * 3, "sea", WHOLE, sound__envelope="off*0s:0.5,1s:0.5") as edit:
        assert np.abs(footage_left(frames_in(edit.run(sources(edit))))).max() < 0.15


@pytest.mark.parametrize(("rows", "foot"), [(np.s_[30:40], 0.95), (np.s_[4:14], 14 / 72)])
def test_no_foam_hangs_in_the_air(on_lawn, prepare, monkeypatch, rows, foot):
    """A soft outline in a jump stirs no water, and neither does a kept piece in the sky."""

    def sea(*figures):
        monkeypatch.setattr("soundini.rendering.placement.region.parsed_cast", lambda _: figures)
        with prepare([view()], "sea", WHOLE) as edit:
            return frames_in(edit.run(sources(edit)))[0]

    alpha = np.zeros((72, 128), np.float32)
    alpha[rows, 90:110] = 1
    alpha = cv2.blur(alpha, (3, 3))
    around = (cv2.dilate(alpha, np.ones((7, 7))) > 0) & (alpha == 0)
    around[rows.stop + 2 :] = False
    change = sea(Figure(-1, alpha, foot, "person")) - sea()
    assert np.abs(change[around]).max() < 4


@pytest.mark.parametrize(
    ("said", "mask"), [("sea", {}), extra("sea", WHOLE), extra("cricket", {})], ids=str
)
def test_an_edit_arrives_and_leaves_in_half_a_second(on_lawn, prepare, said, mask):
    change = change_of(prepare([view()] * 40, said, mask, 16, sound__during="0.25s-2.25s"))
    shares = np.abs(change).mean((1, 2, 3))
    shares /= np.median(shares[18:24])
    assert np.abs(np.diff(shares)).max() < 0.3
    assert shares[:4].max() == shares[36:].max() == 0


@pytest.mark.parametrize(
    ("said", "frames", "followed"),
    [
        ("sea", 16, "off"),
        extra("sea", 16, "loudness"),
        extra("0s:sea,2.5s:cricket", 28, "off"),
        ("0s:sea,2.5s:cricket", 28, "loudness"),
    ],
)
def test_a_ramp_takes_as_long_as_it_says(on_lawn, prepare, said, frames, followed):
    ramp = f"{followed}*0s:0,1.5s:1"
    change = change_of(prepare([view()] * frames, said, {}, sound__envelope=ramp))
    shares = np.abs(change).mean((1, 2, 3))
    np.testing.assert_allclose(shares[:12] / shares[15], np.arange(12) / 12, atol=0.2)


@pytest.mark.parametrize("followed", ["loudness", extra("onset"), "beat"])
def test_a_ramp_on_any_driver_is_timed_by_the_seconds_of_the_sound(prepare, sound, followed):
    noise = np.random.default_rng(0).normal(0, 0.1, (1, 64_000)).astype(np.float32)
    make.write_sound(sound, noise * np.exp(-(np.arange(64_000, dtype="f") % 6400) / 1600), 16_000)
    settings = {"sound__envelope": f"{followed}*1s:0,3s:1", "sound__offset": -0.5}
    with prepare([STILL] * 24, sound__release=1, **settings) as edit:
        arrived = edit.passes[0].sampler.arrived
    ramp = np.interp(0.5 + (np.arange(24) + 0.5) / 8, (1, 3), (0, 1))
    np.testing.assert_allclose(arrived, ramp, atol=0.05)


@pytest.mark.parametrize(("seconds", "steepest"), [(0, (0.7, 1.2)), (0.25, (0.2, 0.5))])
def test_one_option_sets_the_time_of_the_arrival(on_lawn, prepare, seconds, steepest):
    settings = {"sound__during": "0.5s-", "sound__transition": seconds}
    shares = np.abs(change_of(prepare([view()] * 24, "sea", {}, 16, **settings))).mean((1, 2, 3))
    assert steepest[0] < np.diff(shares / shares[-1]).max() < steepest[1]


def test_a_storm_gathers_before_its_first_bolt(on_lawn, prepare, sound):
    clap = np.random.default_rng(0).normal(0, 0.2, (1, 32_000)).astype(np.float32)
    clap[:, :14_000] /= 1000
    make.write_sound(sound, clap, 16_000)
    with prepare([view()] * 24, "thunderstorm", {}, 16, sound__envelope="loudness") as edit:
        bolt = int(edit.passes[0].sampler.dynamics.is_hit.argmax())
        change = np.abs(frames_in(edit.run(sources(edit))) - sources(edit)).mean((1, 2, 3))
    assert change[: bolt - 8].max() == 0 < change[bolt - 5] < change[bolt - 1]


@pytest.mark.parametrize("mask", [{}, extra(WHOLE)], ids=["sky", "world"])
def test_thunder_in_a_night_brings_no_day(on_lawn, prepare, mask):
    def light(said):
        with prepare([view()] * 9, said, mask, 3, sound__times="1") as edit:
            return frames_in(edit.run(sources(edit)))[-1].mean()

    night, both, day = map(light, ("cricket", "0s:cricket,1s:thunderstorm", "thunderstorm"))
    assert both < (night + day) / 2


@pytest.mark.parametrize(
    ("said", "mask", "place"),
    [
        ("sea", {}, np.s_[56:, 80:]),
        extra("cricket", {}, np.s_[:10, 80:]),
        ("sea", WHOLE, np.s_[:, 80:]),
    ],
    ids=["sea", "sky", "world"],
)
def test_a_layer_is_opaque_where_the_edit_hides_the_footage(on_lawn, prepare, said, mask, place):
    with prepare([view()] * 3, said, mask) as edit:
        source = sources(edit)[-1]
        *_, last = (x for x in edit.run(sources(edit)) if isinstance(x, FrameDone))
    colours, alpha = np.dsplit(layer(source, last.rgb, last.hidden) / 255, [3])
    assert np.median(alpha[place]) > 0.98 > np.median(layer(source, last.rgb)[..., 3][place]) / 255
    assert alpha[PERSON][4:12, 4:-4].mean() < 0.5
    np.testing.assert_allclose(255 * colours * alpha + source * (1 - alpha), last.rgb, atol=1.01)


@pytest.mark.parametrize(
    ("settings", "frames", "is_skipped"),
    [
        ({}, 8, True),
        ({"sound__begin": "0s"}, 8, False),
        ({"sound__at": "0s"}, 8, False),
        ({}, 24, False),
    ],
    ids=["plain", "cut", "placed", "as long as the clip"],
)
def test_a_long_opening_silence_is_skipped_unless_it_is_meant(
    prepare, sound, settings, frames, is_skipped
):
    noise = np.random.default_rng(0).normal(0, 0.1, (1, 48_000)).astype(np.float32)
    noise[:, :32_000] /= 1000
    make.write_sound(sound, noise, 16_000)
    with prepare([STILL] * frames, sound__envelope="loudness", **settings) as edit:
        assert (edit.passes[0].cues.strength[5] > 0.5) == is_skipped
        assert any("are skipped" in str(each) for each in edit.warnings) == is_skipped


def test_a_job_of_an_earlier_release_keeps_its_opening_silence(prepare, sound, tmp_path):
    noise = np.random.default_rng(0).normal(0, 0.1, (1, 48_000)).astype(np.float32)
    noise[:, :32_000] /= 1000
    make.write_sound(sound, noise, 16_000)
    with prepare([STILL] * 8) as edit, Job.create(edit, tmp_path / "job") as job:
        job.update(versions=job.record.versions | {"soundini": "0.37.0"})
        with closing(finish(job.preparing(pack=edit.pack))) as resumed:
            assert resumed.request.recipe.sound.begin == "0s"


def test_the_layer_of_a_drawn_sea_is_opaque_too(on_lawn, sound):
    frames, editor = np.stack([view()] * 2), SoundEditor.from_pretrained("embedded")
    recipe = load_preset("fast").replace(effect__name="sea", sound__envelope="off", mattes="quick")
    *_, last = (
        x
        for x in editor.stream(frames, sound, recipe=recipe, frame_rate=8)
        if isinstance(x, FrameDone)
    )
    alpha = layer(frames[-1], last.rgb, last.hidden)[..., 3]
    assert np.median(alpha[62:, 80:]) > 250
    assert not alpha[:10].any()


@pytest.mark.parametrize(
    ("models", "settings"),
    [
        *(("embedded", {"effect__name": x}) for x in ("fire", "rain")),
        *(
            extra("embedded", {"effect__name": x})
            for x in all_effects()
            if x not in ("fire", "rain", *SHAKING)
        ),
        *(
            extra("embedded", {"effect__name": x, "effect__settings": {"shake": 0}})
            for x in SHAKING
        ),
        ("materials", {"guidance__text": "lava"}),
        extra("materials", {"guidance__text": "gold"}),
    ],
    ids=str,
)
def test_less_is_less_of_what_is_drawn_or_painted(on_lawn, sound, models, settings):
    frames, editor = np.stack([view()] * 4), SoundEditor.from_pretrained(models)
    recipe = preset_for(models, "fast").replace(sound__envelope="off", mattes="quick", **settings)

    def change(amount):
        less = recipe.replace(effect__amount=amount)
        events = editor.stream(frames, sound, recipe=less, frame_rate=8, times="0")
        return np.abs(frames_in(events) - frames).mean()

    assert 0 < change(0.25) <= change(1) / 2


@pytest.mark.parametrize("heard_as", ["birdsong", "steam"])
def test_more_steps_in_the_recipe_are_more_steps_of_sampling(prepare, heard_as):
    def count_steps(steps):
        with prepare([STILL], heard_as, sampling__steps=steps) as edit:
            return edit.passes[0].sampler.steps

    assert count_steps(10) < count_steps(14) < count_steps(20)
