"""Stable Diffusion in the paper's loop, against the pipelines of diffusers. All weights are random."""

import subprocess
import sys
from contextlib import closing, nullcontext
from copy import copy
from pathlib import Path
from unittest.mock import Mock

import diffusers
import numpy as np
import pytest
import torch

import hub_factory as hub
import imitated_gpu
import media_factory as make
from soundini import SoundiniPipeline
from soundini.base.generators import finish
from soundini.editing.files import prepare_edit, run_edit
from soundini.editing.jobs.job import Job
from soundini.editing.request.edit import EditRequest, MaskRequest, preset_for
from soundini.errors import ModelError
from soundini.events import StepDone
from soundini.media.synthetic.sounds import crackle
from soundini.media.video import Video
from soundini.method.noise import gaussian
from soundini.models.packs.priors import load_denoiser
from soundini.sampling import trial
from soundini.sound.hearing.table import read_table
from thinning import extra

SIDE = hub.SIDE
LATENT = (4, SIDE // 2, SIDE // 2)
LOSSES = ("sound", "directional", "flow", "background")
NO_LOSSES = {f"lambda_{name}": 0 for name in (*LOSSES, "range")}
IN_THE_MASK = {"follow_loudness": False, "round_boxes": False, "padding_mask_crop": None}
PROMPT = f"a photo of {read_table()['Fire'].phrases[0]}"
VIDEO = torch.stack([gaussian(1, 0, 0, (3, SIDE, SIDE)).roll(i, 2) for i in range(4)]).sigmoid()
VIDEO = (255 * VIDEO).round() / 255
WHOLE, BOX = torch.ones(SIDE, SIDE), torch.zeros(SIDE, SIDE)
BOX[8:24, 4:20] = 1
pytestmark = [pytest.mark.long, pytest.mark.filterwarnings("ignore::DeprecationWarning:diffusers")]


@pytest.fixture(autouse=True)
def clip_home(installed, monkeypatch):
    monkeypatch.setenv("SOUNDINI_HOME", str(installed))


@pytest.fixture(scope="module")
def load(installed, tmp_path_factory):
    """Return the pipeline of a tiny model's folder."""

    def loaded(*kind, dtype=torch.float32, **options):
        folder = hub.save_stable(tmp_path_factory.mktemp("stable"), *kind, **options)
        with pytest.MonkeyPatch.context() as patch:
            patch.setenv("SOUNDINI_HOME", str(installed))
            pipe = SoundiniPipeline.from_pretrained(folder, dtype=dtype)
        pipe.set_progress_bar_config(disable=True)
        return pipe

    return loaded


@pytest.fixture(scope="module")
def turbo(load):
    return load("turbo", variant="fp16")


def sample(pipe, mask=WHOLE, count=1, heard_as="fire", steps=None, **settings):
    """Return the result of a call, and the timestep and the tensors of each step."""
    pipe, steps = copy(pipe), [] if steps is None else steps
    pipe.config = pipe.config.replace(**IN_THE_MASK | settings)
    result = pipe(
        VIDEO[:count],
        crackle(1.0),
        mask,
        fps=8,
        heard_as=heard_as,
        callback_on_step_end=lambda _, __, t, tensors: steps.append({"t": t, **tensors}),
    )
    return result, steps


@pytest.mark.parametrize(
    ("kind", "steps", "scale"),
    [("plain", 37, 7.5), ("inpainting", 50, 7.5), ("v", 37, 7.5), ("turbo", 3, 1), ("lcm", 3, 8.5)],
)
def test_an_unguided_frame_equals_that_of_diffusers(load, monkeypatch, kind, steps, scale):
    pipe, mask = load(kind), BOX if kind == "inpainting" else WHOLE
    assert (pipe.config.num_inference_steps, pipe.config.cfg_scale) == (steps, scale)
    *_, last = sample(pipe, mask, num_inference_steps=4, strength=1, **NO_LOSSES)[1]
    noise = gaussian(0, 0, 0, LATENT)[None]
    options = {"image": VIDEO[:1], "mask_image": mask[None, None]} if kind == "inpainting" else {}
    if kind == "turbo":  # Euler's scheduler scales its noise to a variance of 1 - abar
        noise = noise / (1 - pipe.pack.denoiser.schedule.abar(999)) ** 0.5
    fresh = (gaussian(0, stream, 0, LATENT)[None] for stream in (1, 3, 5))
    monkeypatch.setattr(
        "diffusers.schedulers.scheduling_lcm.randn_tensor", lambda *_, **__: next(fresh)
    )
    pipeline = hub.pipeline(kind, None)
    with torch.random.fork_rng(devices=[]):
        theirs = pipeline(
            PROMPT,
            num_inference_steps=4,
            guidance_scale=scale,
            latents=noise,
            output_type="pt",
            **options,
        ).images
    expected = 2 * torch.lerp(VIDEO[:1], theirs, mask) - 1
    torch.testing.assert_close(last["latents"].clamp(-1, 1), expected, atol=2e-4, rtol=0)


def test_strength_is_that_of_diffusers_from_picture_to_picture(turbo):
    *_, last = sample(turbo, **NO_LOSSES)[1]
    pipeline = diffusers.StableDiffusionImg2ImgPipeline(**hub.pipeline("turbo", None).components)
    with pytest.MonkeyPatch.context() as patch, torch.random.fork_rng(devices=[]):
        noise = gaussian(0, 0, 0, LATENT)[None]
        patch.setattr(f"{type(pipeline).__module__}.randn_tensor", lambda *_, **__: noise)
        options = {"strength": 0.75, "num_inference_steps": 4, "guidance_scale": 0}
        theirs = pipeline(PROMPT, VIDEO[:1], output_type="pt", **options).images
    torch.testing.assert_close(last["latents"].clamp(-1, 1), 2 * theirs - 1, atol=2e-4, rtol=0)


def test_it_gets_warped_noise_and_no_aid_of_the_small_prior(turbo):
    config = turbo.config
    assert config.warped_noise
    own = ("colour_start", "second_stage", "share_gradient", "flow_on_xstart", "correct_colours")
    assert not any(getattr(config, name) for name in (*own, "key_flames"))


def test_each_loss_changes_the_result_and_falls_under_its_own_guidance(turbo):
    given = {"count": 4, "heard_as": "0s:fire,0.25s:sea", "num_inference_steps": 8, "min_change": 0}
    plain, _ = sample(turbo, BOX, **given, **NO_LOSSES)
    for loss in LOSSES:
        guided, _ = sample(turbo, BOX, **given, **NO_LOSSES | {f"lambda_{loss}": 1e4})
        assert guided.losses[loss][0] == plain.losses[loss][0] > 0, loss
        assert guided.losses[loss][-1] < plain.losses[loss][-1], loss
        assert not torch.equal(guided.frames, plain.frames), loss
        assert torch.equal(guided.frames * (1 - BOX), VIDEO * (1 - BOX)), loss


@pytest.mark.parametrize("dtype", [torch.float16, extra(torch.bfloat16)])
def test_half_precision_gives_nearly_the_same_frames(load, turbo, dtype):
    half = load("turbo", dtype=dtype)
    assert half.dtype == half.pack.denoiser.unet.dtype == dtype
    ours, exact = (sample(pipe, count=2)[0].frames for pipe in (half, turbo))
    assert (ours - exact).abs().mean() < 0.1 * (exact - VIDEO[:2]).abs().mean()


def test_phrases_are_mixed_by_their_shares(turbo):
    fire, rain, both = turbo.pack.denoiser.read(
        [{"fire": 1}, {"rain": 1}, {"fire": 0.25, "rain": 0.75}]
    )
    assert not torch.allclose(fire, rain)
    torch.testing.assert_close(both, 0.25 * fire + 0.75 * rain)


def test_the_safety_checker_stays_on_and_previews_are_blurred_until_then(load, turbo):
    steps = []
    with pytest.raises(ModelError, match="safety checker"):
        sample(load("turbo", True), steps=steps)
    hidden, shown = (each[0]["pred_xstart"].diff().std() for each in (steps, sample(turbo)[1]))
    assert hidden < shown / 3


@pytest.mark.parametrize("refusals", [extra(1), 2, 3])
def test_refused_frames_are_sampled_again_twice_at_most(turbo, monkeypatch, refusals):
    checked, steps = [], []

    def is_unsafe(frames):
        checked.append(frames)
        return len(checked) <= refusals

    monkeypatch.setattr(turbo.pack.denoiser, "_is_unsafe", is_unsafe)
    with pytest.raises(ModelError, match="safety checker") if refusals > 2 else nullcontext():
        sample(turbo, steps=steps, **NO_LOSSES)
    assert len({frames.sum().item() for frames in checked}) == len(checked) == min(refusals + 1, 3)
    assert len(steps) == (2 if refusals > 2 else 3)
    assert refusals > 2 or torch.equal(steps[-1]["latents"], checked[-1])


@pytest.mark.parametrize(("kind", "own"), [("turbo", [749, 499, 249]), ("lcm", [759, 499, 259])])
def test_a_distilled_model_keeps_to_its_timesteps_and_ends_unguided(load, kind, own):
    pipe = load(kind)
    for strength, count in ((0.75, 3), (0.5, 2), (0.25, 1)):
        result, steps = sample(pipe, strength=strength)
        assert [step["t"] for step in steps] == own[-count:]
        assert len({*result.losses.get("sound", ())}) == count - 1
    assert len(sample(pipe, num_inference_steps=8)[1]) == 8


def test_the_doctor_is_guided_but_not_towards_its_verdict(turbo, monkeypatch):
    pack, recipe = turbo.pack, preset_for("paper-small", "pipeline", turbo.pack.name)
    monkeypatch.setattr(trial, "Loop", spy := Mock(wraps=trial.Loop))
    steps = list(trial.try_prior(pack, recipe))
    assert ["sound" in step.losses for step in steps] == [True, True, True, False]
    wanted = trial.WANTED
    monkeypatch.setattr(trial, "WANTED", trial.OTHERS[0])
    monkeypatch.setattr(trial, "OTHERS", (wanted, *trial.OTHERS[1:]))
    next(trial.try_prior(pack, recipe))
    torch.testing.assert_close(*(call.args[3].timeline.targets for call in spy.call_args_list))


def frames_of(path):
    with Video(Path(path)) as video:
        return np.stack([frame.rgb for frame in video.frames(0, None)]).astype(float)


def request_of(place, pack, name, heard_as):
    settings = {"window__frames": 3, "window__stride": 2, "sound__heard_as": heard_as}
    return EditRequest(
        video=place / "field.mp4",
        sound=str(place / "fire.wav"),
        output=place / f"{name}.mp4",
        mask=MaskRequest(),
        models="paper-small",
        prior=pack.name,
        recipe=preset_for("paper-small", "pipeline", pack.name).replace(**settings),
    )


@pytest.mark.parametrize(("heard_as", "kind"), [extra("sea", "surface"), ("fire", "fire")])
def test_a_file_is_staged_in_windows_and_resumes_to_the_same_bytes(
    place, turbo, monkeypatch, heard_as, kind
):
    make.write_video(place / "field.mp4", [make.field()] * 9)
    monkeypatch.setattr("soundini.sampling.pictures.sampler.PipelineSampler.is_storable", False)
    with closing(
        prepare_edit(request_of(place, turbo.pack, "whole", heard_as), turbo.pack)
    ) as edit:
        assert [entry.kind for entry in edit.passes[0].sampler.plan] == [kind, kind]
        list(run_edit(edit))
    assert abs(frames_of("whole.mp4") - frames_of("field.mp4"))[-1].max() > 30
    request = request_of(place, turbo.pack, "resumed", heard_as)
    with (
        closing(prepare_edit(request, turbo.pack)) as edit,
        Job.create(edit, place / "job") as job,
        closing(job.run(edit, seconds_between_states=0)) as events,
    ):
        next(each for each in events if isinstance(each, StepDone) and each.step == 5)
    with Job.open(place / "job") as job, closing(finish(job.preparing(pack=turbo.pack))) as edit:
        assert [each.step for each in job.run(edit) if isinstance(each, StepDone)] == [6]
    assert np.array_equal(frames_of("resumed.mp4"), frames_of("whole.mp4"))


def test_a_file_is_edited_on_the_imitated_gpu_as_on_the_cpu(place, turbo, run):
    command = f"edit street.mp4 --sound fire.wav --box 0.2,0.2,0.6,0.6 --prior {turbo.pack.name} --set compute.dtype=float32"
    assert run(f"{command} -o cpu.mp4")[0] == 0
    there = [*command.split(), "--device", imitated_gpu.NAME, "-o", "gpu.mp4"]
    done = subprocess.run([sys.executable, imitated_gpu.__file__, *there], capture_output=True)
    assert done.returncode == 0, done.stderr.decode()
    source, cpu, gpu = map(frames_of, ("street.mp4", "cpu.mp4", "gpu.mp4"))
    assert abs(gpu - cpu).mean() < 0.25 * abs(cpu - source).mean()


def test_too_little_memory_is_said_before_loading(load, monkeypatch):
    monkeypatch.setattr("soundini.models.packs.stable.free_bytes", lambda _: 1000)
    with pytest.raises(ModelError, match=r"needs at least .* GB on cpu"):
        load("turbo")


@pytest.mark.parametrize("prediction", ["epsilon", "sample", "v_prediction"])
def test_a_pixel_model_predicts_the_clean_frame_of_diffusers(tmp_path, prediction):
    config = {"prediction_type": prediction, "rescale_betas_zero_snr": True, "clip_sample": False}
    prior = load_denoiser(hub.save_pixel(tmp_path, **config), {}, None)
    scheduler = diffusers.DDIMScheduler(**config)
    scheduler.set_timesteps(10)
    x = gaussian(0, 0, 0, (1, 3, 8, 8))
    theirs = scheduler.step(prior.output(x, 900), 900, x).pred_original_sample
    torch.testing.assert_close(prior(x, 900).pred_xstart, theirs, atol=1e-3, rtol=1e-3)
    assert prior(x, 999).pred_xstart.isfinite().all()
