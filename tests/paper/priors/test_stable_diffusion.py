"""Stable Diffusion in the paper's loop, against the pipelines of diffusers. All weights are random."""

from contextlib import nullcontext
from dataclasses import replace
from unittest.mock import Mock

import diffusers
import pytest
import torch

import hub_factory as hub
from soundini.editing.files import prepare_edit, run_edit
from soundini.errors import ModelError
from soundini.legacy.keyframes.planner import LATENT_OVERLAY
from soundini.legacy.keyframes.warm_start import DETAIL_NOISE, LAYOUT_NOISE
from soundini.paper.diffusion.noise import gaussian
from soundini.paper.flow.pairs import estimate_pairs
from soundini.paper.loop.stages import FULL_NOISE
from soundini.paper.loop.window import WindowInputs, count_steps, sample_window
from soundini.paper.packs.networks import load_encoders
from soundini.paper.packs.priors import load_denoiser
from soundini.request.edit import EditRequest, MaskRequest, preset_for
from soundini.sampling import trial
from soundini.sampling.packs import with_own_prior
from soundini.sampling.windows import sampler
from soundini.sampling.windows.plan import SHAPE_NOISE

CPU = torch.device("cpu")
SIDE = hub.SIDE
LATENT = (4, SIDE // 2, SIDE // 2)
NO_LOSSES = {"guidance__strength": 0, "sampling__noise": "shared"}
pytestmark = [pytest.mark.long, pytest.mark.filterwarnings("ignore::DeprecationWarning:diffusers")]


@pytest.fixture(scope="module")
def load(debug, tmp_path_factory):
    """Return the pack of a tiny model, and the settings that it is advised."""

    def loaded(*kind, **options):
        folder = str(hub.save_stable(tmp_path_factory.mktemp("stable"), *kind, **options))
        return with_own_prior(debug, folder, CPU, None), preset_for("paper-small", "fast", folder)

    return loaded


@pytest.fixture(scope="module")
def turbo(load):
    return load("turbo", variant="fp16")


def window(pack, count=1, *, whole=False):
    source = torch.stack([gaussian(1, 0, i, (3, SIDE, SIDE)) for i in range(count)]).tanh()
    mask = torch.full_like(source[:, :1], whole)
    mask[..., 8:24, 4:20] = 1
    embeds = torch.eye(count, pack.joint.dim)
    phrases = {i: {"fire": 1.0} for i in range(count)}
    pairs = estimate_pairs(source, pack.flow)
    return WindowInputs(
        tuple(range(count)), source, mask, embeds, torch.ones(count), pairs, phrases=phrases
    )


@pytest.mark.parametrize(
    ("kind", "steps", "scale"),
    [("plain", 37, 7.5), ("inpainting", 50, 7.5), ("v", 37, 7.5), ("turbo", 3, 1), ("lcm", 3, 8.5)],
)
def test_a_frame_equals_that_of_the_pipeline(load, monkeypatch, kind, steps, scale):
    pack, recipe = load(kind)
    sampling = recipe.sampling
    assert (sampling.steps, sampling.cfg_scale, recipe.region.size) == (steps, scale, SIDE)
    inputs = window(pack, whole=kind != "inpainting")
    recipe = recipe.replace(sampling__steps=4, sampling__start=1.0, **NO_LOSSES)
    *_, last = sample_window(pack, inputs, recipe)
    noise = gaussian(0, 0, 0, LATENT)[None]
    options = {}
    if kind == "inpainting":
        options = {"image": (inputs.source + 1) / 2, "mask_image": inputs.mask}
    if kind == "turbo":  # Euler's scheduler scales its noise to a variance of 1 - abar
        noise = noise / (1 - pack.denoiser.schedule.abar(999)) ** 0.5
    fresh = (gaussian(0, stream, 0, LATENT)[None] for stream in (1, 3, 5))
    monkeypatch.setattr(
        "diffusers.schedulers.scheduling_lcm.randn_tensor", lambda *_, **__: next(fresh)
    )
    pipeline = hub.pipeline(kind, None)
    with torch.random.fork_rng(devices=[]):
        theirs = pipeline(
            "a photo of fire",
            num_inference_steps=4,
            guidance_scale=scale,
            latents=noise,
            output_type="pt",
            **options,
        ).images
    expected = torch.lerp(inputs.source, 2 * theirs - 1, inputs.mask)
    torch.testing.assert_close(last.x.clamp(-1, 1), expected, atol=2e-4, rtol=0)


def test_a_draft_goes_on_as_in_the_pipeline_from_picture_to_picture(turbo):
    pack, recipe = turbo
    inputs = window(pack, whole=True)
    drafts = inputs.source.flip(2)
    recipe = recipe.replace(**NO_LOSSES)
    *_, last = sample_window(pack, replace(inputs, drafts=drafts), recipe)
    pipeline = diffusers.StableDiffusionImg2ImgPipeline(**hub.pipeline("turbo", None).components)
    with pytest.MonkeyPatch.context() as patch, torch.random.fork_rng(devices=[]):
        noise = gaussian(0, 0, 0, LATENT)[None]
        patch.setattr(f"{type(pipeline).__module__}.randn_tensor", lambda *_, **__: noise)
        options = {"strength": 0.75, "num_inference_steps": 4, "guidance_scale": 0}
        theirs = pipeline("a photo of fire", (drafts + 1) / 2, output_type="pt", **options).images
    torch.testing.assert_close(last.x.clamp(-1, 1), 2 * theirs - 1, atol=2e-4, rtol=0)


def test_all_four_losses_act_inside_the_mask_and_a_resumed_window_is_the_same(turbo):
    pack, recipe = turbo
    inputs = window(pack, 2)
    steps = list(sample_window(pack, inputs, recipe))
    assert len(steps) == count_steps(recipe, pack)
    assert {"sound", "directional", "flow", "background"} <= steps[0].diagnostics.keys()
    assert torch.equal(steps[-1].x * (1 - inputs.mask), inputs.source * (1 - inputs.mask))
    assert torch.equal(list(sample_window(pack, inputs, recipe, steps[1].state))[-1].x, steps[-1].x)
    for loss in ("sound", "directional", "flow", "background"):
        without = recipe.replace(**{f"guidance__lambda_{loss}": 0})
        assert not torch.equal(next(sample_window(pack, inputs, without)).x, steps[0].x), loss


def test_phrases_are_mixed_by_their_shares(turbo):
    fire, rain, both = turbo[0].denoiser.read(
        [{"fire": 1}, {"rain": 1}, {"fire": 0.25, "rain": 0.75}]
    )
    assert not torch.allclose(fire, rain)
    torch.testing.assert_close(both, 0.25 * fire + 0.75 * rain)


def test_the_safety_checker_stays_on(load):
    pack, recipe = load("turbo", True)
    with pytest.raises(ModelError, match="safety checker"):
        list(sample_window(pack, window(pack), recipe.replace(**NO_LOSSES)))


@pytest.mark.parametrize("refusals", [1, 2, 3])
def test_a_refused_keyframe_is_sampled_again_twice_at_most(turbo, monkeypatch, refusals):
    pack, recipe = turbo
    checked, steps = [], []

    def is_unsafe(frames):
        checked.append(frames)
        return len(checked) <= refusals

    monkeypatch.setattr(pack.denoiser, "_is_unsafe", is_unsafe)
    with pytest.raises(ModelError, match="safety checker") if refusals > 2 else nullcontext():
        for step in sample_window(pack, window(pack, whole=True), recipe.replace(**NO_LOSSES)):
            steps.append(step)
    assert len({frames.sum().item() for frames in checked}) == len(checked) == min(refusals + 1, 3)
    assert [step.index for step in steps] == [0, 1, 2][: 2 if refusals > 2 else 3]
    assert refusals > 2 or torch.equal(steps[-1].x, checked[-1])


@pytest.mark.parametrize(("kind", "own"), [("turbo", [749, 499, 249]), ("lcm", [759, 499, 259])])
def test_a_distilled_model_keeps_to_its_timesteps_and_ends_unguided(load, kind, own):
    pack, recipe = load(kind)
    inputs = window(pack)
    for renewal, count in ((FULL_NOISE, 3), (LAYOUT_NOISE, 3), (SHAPE_NOISE, 2), (DETAIL_NOISE, 1)):
        steps = list(sample_window(pack, replace(inputs, renewal=renewal), recipe))
        assert [step.t for step in steps] == own[-count:]
        assert [bool(step.diagnostics) for step in steps] == [True] * (count - 1) + [False]
    assert count_steps(recipe.replace(sampling__steps=8), pack) == 8


def test_the_doctor_is_guided_but_not_towards_its_verdict(place, published, monkeypatch):
    folder = str(published[hub.TURBO]["main"])
    pack = with_own_prior(load_encoders("paper-small"), folder, CPU, None)
    monkeypatch.setattr(trial, "sample_window", spy := Mock(wraps=sample_window))
    steps = list(trial.try_prior(pack, preset_for("paper-small", "fast", folder)))
    assert ["sound" in step.losses for step in steps] == [True, True, True, False]
    wanted = trial.WANTED
    monkeypatch.setattr(trial, "WANTED", trial.OTHERS[0])
    monkeypatch.setattr(trial, "OTHERS", (wanted, *trial.OTHERS[1:]))
    next(trial.try_prior(pack, preset_for("paper-small", "fast", folder)))
    torch.testing.assert_close(*(call.args[1].sound_embeds for call in spy.call_args_list))


def test_a_whole_frame_is_sampled_with_the_settings_of_its_plan(place, published, monkeypatch):
    folder = str(published[hub.TURBO]["main"])
    pack = with_own_prior(load_encoders("paper-small"), folder, CPU, None)
    recipe = preset_for("paper-small", "fast", folder)
    request = EditRequest(
        video=place / "street.mp4",
        sound="fire.wav",
        output=place / "out.mp4",
        mask=MaskRequest(whole_frame=True),
        models="paper-small",
        recipe=recipe.replace(sampling__start=1.0, sound__envelope="off", **NO_LOSSES),
    )
    monkeypatch.setattr(sampler, "edit_window", spy := Mock(wraps=sampler.edit_window))
    edit = prepare_edit(request, pack)
    chain = edit.passes[0].sampler
    planned = [chain.recipe.replace(**each.settings) for each in chain.plan]
    list(run_edit(edit))
    assert [call.args[2] for call in spy.call_args_list] == planned
    assert [each.sampling.start for each in planned] == [LATENT_OVERLAY, 1]


def test_too_little_memory_is_said_before_loading(load, monkeypatch):
    monkeypatch.setattr("soundini.paper.packs.stable.free_bytes", lambda _: 1000)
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
    assert prior(x, 999).eps.isfinite().all()
