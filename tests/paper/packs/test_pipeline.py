"""``SoundiniPipeline``, with the paper's networks in tiny."""

import gc
import json
import weakref
from dataclasses import replace
from fractions import Fraction
from functools import partial
from itertools import pairwise

import numpy as np
import pytest
import torch

import media_factory as make
from soundini import ConfigError, ModelError, SoundiniError, SoundiniPipeline, WeightedTerm
from soundini.base.seeds import stable_seed
from soundini.editing.files import prepare_edit, run_edit
from soundini.editing.request.edit import EditRequest
from soundini.editing.request.starting import starting_fields
from soundini.media.synthetic.sounds import crackle, surf
from soundini.method import losses
from soundini.method.context import GuidanceContext
from soundini.method.flow import estimate_pairs
from soundini.method.losses import RangeGuidance
from soundini.method.noise import frame_noise
from soundini.method.schedule import CLEAN
from soundini.method.step import ddpm_step
from soundini.method.views import RegionEmbeddings
from soundini.models.flow.dis import DISFlow
from soundini.models.perceptual import load_perceptual
from soundini.models.priors.adm import AdmConfig, build_unet
from soundini.models.priors.denoiser import UNetDenoiser
from soundini.models.priors.slim import SlimUNet
from soundini.sampling.pipeline import memory
from soundini.sampling.pipeline.config import PipelineConfig
from soundini.sampling.pipeline.footprint import Footprint
from thinning import extra

pytestmark = pytest.mark.usefixtures("paper_home")
VIDEO = np.stack([make.texture(32, 40, 0)[:, i : i + 32] for i in range(3)])
AUDIO = np.concatenate([crackle(4.0).samples[0], surf(4.0).samples[0]])
MASK = np.zeros((32, 32), np.float32)
MASK[4:28, 8:28] = 1
TIMING = {"sample_rate": 44_100, "fps": 0.4}
FOOTPRINT = Footprint(500, 240, 0, 10, 0)
LOSSES = ("sound", "directional", "flow", "background")


def quick(pack, **settings):
    pipe = SoundiniPipeline(pack)
    views = replace(pipe.config.views, views=2)
    pipe.config = pipe.config.replace(num_inference_steps=2, strength=0.3, views=views, **settings)
    return pipe


@pytest.fixture(scope="module", autouse=True)
def spectrograms_are_encoded_once(packs):
    """The sound encoder has its full size, and most calls give it the same sound."""
    encoder, known = packs["paper-256"].joint.sound_encoder, {}
    forward = encoder.forward

    def remembered(x):
        key = x.shape, x.numpy().tobytes()
        if key not in known:
            known[key] = forward(x)
        return known[key].clone()

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(encoder, "forward", remembered)
        yield


@pytest.fixture(scope="module")
def light_pack(packs):
    """Without RAFT, and with a still smaller U-Net."""
    pack = packs["paper-256"]
    config = AdmConfig((32, 32), (), 32, num_res_blocks=1, num_head_channels=32, sample_size=32)
    with torch.random.fork_rng(devices=[]):
        torch.manual_seed(0)
        prior = UNetDenoiser(build_unet(config.settings()), pack.denoiser.schedule, stride=2)
    return replace(pack, denoiser=prior, flow=DISFlow())


@pytest.fixture
def pipe(light_pack):
    return quick(light_pack, perceptual="none")


def edit(pipe, **changes):
    return pipe(**{"video": VIDEO, "audio": AUDIO, "mask": MASK, **TIMING, **changes})


def as_published(pack, config, z, timesteps):
    """Yield the frames and the losses of each step of the paper's algorithm, written without batches, stages or aids."""
    source = torch.from_numpy(VIDEO).permute(0, 3, 1, 2).contiguous() / 255 * 2 - 1
    m, prior = torch.from_numpy(MASK).repeat(3, 1, 1, 1), pack.denoiser
    schedule = prior.schedule
    noise = partial(frame_noise, 0, frames=(0, 1, 2), like=source, shares_start=True)
    v = RegionEmbeddings(pack.joint, m, config.views)
    lpips = load_perceptual(config.perceptual, pack.perceptual_folder)
    terms = {
        losses.SoundGuidance(v, z): 1000,
        losses.DirectionalSoundGuidance(v, z, 1e-5): 1000,
        losses.FlowGuidance(partial(estimate_pairs, estimator=pack.flow)): 5000,
        losses.BackgroundGuidance(source, m, lpips): 100,
        RangeGuidance(): 50,
    }
    x = schedule.q_sample(source, noise(0), timesteps[0])
    for i, (t, t_next) in enumerate(pairwise([*timesteps, CLEAN])):
        p, sigma = prior(x.requires_grad_(), t), (1 - schedule.abar(t)) ** 0.5
        views = torch.Generator().manual_seed(stable_seed(0, i + 1))
        x_in = sigma * p.pred_xstart + (1 - sigma) * x
        context = GuidanceContext(x, p.pred_xstart, x_in, t, 1000, views)
        each = {term.name: term(context) for term in terms}
        ramped = each | {"flow": (1000 - t) / 1000 * each["flow"]}
        total = sum(weight * ramped[term.name].sum() for term, weight in terms.items())
        p = replace(p, score_shift=-torch.autograd.grad(total, x)[0])
        x = ddpm_step(x, p, schedule.abar(t), schedule.abar(t_next), partial(noise, 2 * i + 1))
        x = (m * x + (1 - m) * schedule.q_sample(source, noise(0), t_next)).detach()
        yield x, {name: float(loss.detach().mean()) for name, loss in each.items()}


@pytest.mark.parametrize(
    ("strength", "steps", "changed"),
    [pytest.param(1, 3, {}, marks=pytest.mark.long), (0.1, 2, {"perceptual": "none"})],
)
def test_with_the_papers_settings_it_is_the_papers_algorithm(
    packs, monkeypatch, strength, steps, changed
):
    monkeypatch.setattr(memory, "footprint", lambda *_, **__: FOOTPRINT)
    pipe = quick(packs["paper-256"], hold_region=False, **changed)
    timesteps = []
    result = edit(
        pipe,
        num_inference_steps=steps,
        strength=strength,
        callback_on_step_end=lambda *x: timesteps.append(x[2]),
    )
    z = pipe.encode_audio(AUDIO, 3, **TIMING)
    *_, (x, last) = as_published(pipe.pack, pipe.config, z, timesteps)
    theirs = 127.5 * (x.clamp(-1, 1) + 1).permute(0, 2, 3, 1)
    np.testing.assert_allclose(result.frames, theirs, atol=1)
    for name in LOSSES:
        assert len(result.losses[name]) == steps
        assert result.losses[name][-1] == pytest.approx(last[name], rel=1e-3)


@pytest.mark.long
def test_each_loss_and_the_generator_reach_the_frames(pipe):
    usual = edit(pipe).frames
    np.testing.assert_array_equal(edit(pipe).frames, usual)
    for name in LOSSES:
        assert (edit(pipe, **{f"lambda_{name}": 0}).frames != usual).any(), name
    assert (edit(pipe, generator=torch.Generator().manual_seed(1)).frames != usual).any()


@pytest.mark.long
def test_tensors_of_any_size_come_back_as_such_and_change_only_in_their_masks(pipe):
    video = torch.from_numpy(np.stack([make.texture(45, 71, 0)] * 2))
    masks = torch.zeros(2, 45, 71, dtype=torch.bool)
    masks[0, :20] = masks[1, 20:] = True
    with torch.inference_mode():
        frames = edit(pipe, video=video, mask=masks, audio=torch.from_numpy(AUDIO)[None]).frames
    assert (frames.shape, frames.dtype) == (video.shape, torch.uint8)
    assert torch.equal(frames[~masks], video[~masks])
    assert (frames != video)[masks].float().mean() > 0.5


@pytest.mark.long
@pytest.mark.parametrize(
    ("wrong", "said"),
    [
        ({"video": VIDEO[0]}, "give RGB frames"),
        ({"output_type": "latent"}, "np, pt or pil"),
        ({"generator": [1, 2]}, "one torch.Generator"),
        ({"mask": MASK[1:]}, r"give \[32, 32\]"),
        ({"mask": 0 * MASK}, "empty"),
        ({"audio": AUDIO[None, None]}, "channels, samples"),
        ({"audio": AUDIO[:100]}, "before the last frame"),
        ({"audio": 0 * AUDIO}, "silent"),
        ({"terms": [lambda window: None]}, "give WeightedTerm"),
        ({"fps": 0}, "above 0"),
        ({"strength": 2}, "strength"),
        ({"video": np.broadcast_to(VIDEO[0], (10**8, 32, 32, 3))}, "give at most"),
    ],
)
def test_bad_input_gets_one_line(pipe, wrong, said):
    with pytest.raises(SoundiniError, match=said) as caught:
        edit(pipe, **wrong)
    assert "\n" not in str(caught.value)


@pytest.mark.parametrize(
    ("name", "setting", "said"),
    [
        ("paper-256", {"cfg_scale": 3}, "reads no text"),
        ("paper-256", {"class_label": 2}, "knows no classes"),
        ("paper-512", {"class_label": 7}, "classes 0 to 6"),
    ],
)
def test_what_the_prior_cannot_read_is_refused(packs, name, setting, said):
    with pytest.raises(ConfigError, match=said):
        edit(quick(packs[name], **setting))


@pytest.mark.long
def test_with_little_memory_the_prior_recomputes_and_gives_the_same_frames(pipe, monkeypatch):
    monkeypatch.setattr(memory, "footprint", lambda *_, **__: FOOTPRINT)
    usual, checkpoints = edit(pipe, lambda_directional=0).frames, []
    note = lambda *_: checkpoints.append(pipe.unet.is_gradient_checkpointing)  # noqa: E731
    for free in (700, 400):
        monkeypatch.setattr(memory, "free_bytes", lambda _, free=free: free)
        frames = edit(pipe, lambda_directional=0, callback_on_step_end=note).frames
        np.testing.assert_allclose(frames / 1, usual, atol=1)
    assert checkpoints == [False, False, True, True]
    assert not pipe.unet.is_gradient_checkpointing
    monkeypatch.setattr(memory, "free_bytes", lambda _: 200)
    with pytest.raises(ConfigError, match=r"dtype=torch\.float16"):
        edit(pipe)


@pytest.mark.long
def test_a_call_keeps_no_activation_and_leaves_a_users_checkpointing_on(pipe, monkeypatch):
    embed, saved = pipe.pack.joint.embed_images, []

    def spy(images):
        images = images.tanh()  # autograd saves this result
        saved.append(weakref.ref(images.untyped_storage()))
        return embed(images)

    monkeypatch.setattr(pipe.pack.joint, "embed_images", spy)
    with pipe.pack.denoiser.recomputing(True):
        edit(pipe)
        assert pipe.unet.is_gradient_checkpointing
    gc.collect()
    assert len(saved) > 2
    assert [storage() for storage in saved] == [None] * len(saved)


def test_the_papers_encoder_gets_each_clip_at_its_own_reference(pipe, monkeypatch):
    seen = []
    monkeypatch.setattr(
        pipe.pack.joint.sound_encoder, "forward", lambda x: seen.append(x) or x[:, 0]
    )
    for audio in (AUDIO[:44_100], np.sin(np.arange(44_100) / 7) * np.hanning(44_100)):
        pipe.encode_audio(audio, 1, **TIMING)
        assert seen[-1].max() == pytest.approx(1, abs=1e-4)
        assert (seen[-1] > 0.9999).float().mean() < 5e-4


def test_on_cuda_half_precision_casts_the_weights(monkeypatch):
    pipe = SoundiniPipeline.from_pretrained("debug", torch_dtype=torch.float16)
    assert (pipe.dtype, next(pipe.unet.parameters()).dtype) == (torch.float16, torch.float32)
    with pytest.raises(ConfigError, match="'cuda:99' here; use device="):
        pipe.to(99)
    monkeypatch.setattr(SoundiniPipeline, "device", torch.device("cuda"))
    assert next(pipe.to(torch.float16).unet.parameters()).dtype == pipe.dtype == torch.float16


@pytest.mark.long
def test_a_pack_brings_its_defaults(pipe, tmp_path):
    small = SoundiniPipeline.from_pretrained("paper-small")
    assert isinstance(small.unet, SlimUNet)
    assert small.config.sound_encoder == "soundini_head"
    assert small.config.lambda_sound > pipe.config.lambda_sound
    assert (edit(quick(small.pack), video=VIDEO[:1]).frames != VIDEO[:1]).any()
    ours, theirs = ({name for name, value in x.config if value is True} for x in (small, pipe))
    assert theirs == {"shared_start", "exact_gradient", "hold_region"}
    assert len(ours - theirs) == 10
    own = replace(pipe.pack, folder=tmp_path)
    (tmp_path / "pack.json").write_text(json.dumps({"pipeline": {"lambda_flow": 7}}))
    assert SoundiniPipeline(own).config == PipelineConfig(lambda_flow=7)
    (tmp_path / "pack.json").write_text(json.dumps({"pipeline": {"lambda_flo": 7}}))
    with pytest.raises(ConfigError, match="lambda_flow"):
        SoundiniPipeline(own)
    with pytest.raises(ModelError, match="no diffusion model"):
        SoundiniPipeline.from_pretrained("materials")


@pytest.mark.long
def test_a_grey_weight_counts_once(pipe):
    full, half = (edit(pipe, mask=weight * MASK).frames - VIDEO.astype(int) for weight in (1, 0.5))
    assert np.abs(full).max() > 20
    np.testing.assert_allclose(half, full / 2, atol=1)


@pytest.mark.long
def test_frames_share_only_their_first_noise(pipe):
    steps, weights = [], {f"lambda_{name}": 0 for name in LOSSES}
    edit(pipe, video=VIDEO[[0, 0]], callback_on_step_end=lambda *x: steps.append(x[3]), **weights)
    torch.testing.assert_close(*steps[0]["pred_xstart"], atol=1e-4, rtol=0)
    assert steps[0]["latents"].diff(dim=0).abs().max() > 0.01


def test_it_has_the_habits_of_diffusers(capsys):
    with torch.inference_mode():
        pipe = quick(
            SoundiniPipeline.from_pretrained("debug", dtype=torch.bfloat16).pack, perceptual="none"
        )
        assert (pipe.device.type, pipe.dtype) == ("cpu", torch.bfloat16)
        assert pipe.to(torch.float32).dtype == torch.float32
        pipe.set_progress_bar_config(disable=True)
        result = edit(
            pipe,
            fps=Fraction(2, 5),
            generator=7,
            output_type="np",
            callback_on_step_end=lambda *x: {"latents": torch.ones_like(x[3]["latents"])},
        )
    assert (result.frames[:, MASK > 0] == 1).all()
    assert not capsys.readouterr().err


@pytest.mark.long
def test_a_loss_of_ones_own_guides(pipe):
    class Dark:
        name = "dark"

        def __call__(self, context):
            return context.pred_xstart.mean((1, 2, 3))

    dark, light = (edit(pipe, terms=[WeightedTerm(weight, Dark())]) for weight in (1e5, -1e5))
    assert dark.frames.mean() < light.frames.mean()
    assert len(dark.losses["dark"]) == 2
    with pytest.raises(SoundiniError, match="not numbers"):
        edit(pipe, terms=[WeightedTerm(np.nan, Dark())])


@pytest.mark.long
def test_a_mask_of_one_pixel_is_warned_of(pipe):
    with pytest.warns(UserWarning, match="too small"):
        edit(pipe, video=VIDEO[:1], mask=np.pad([[1]], (15, 16)))


def test_each_network_that_replaces_one_of_the_papers_is_named(packs):
    pack = packs["paper-256"]
    assert not list(pack.substitutes())
    notes = replace(pack, weights={"soundini_audio": None}).substitutes()
    for network, note in zip(("sound encoder", "RAFT", "LPIPS"), notes, strict=True):
        assert f"{network}; run: soundini weights fetch paper-256" in str(note)


@pytest.mark.long
@pytest.mark.parametrize("preset", [None, "pipeline", extra("paper")])
def test_a_file_gets_the_settings_of_the_pack_and_no_aid(light_pack, tmp_path, preset):
    fields = starting_fields("paper-256", preset)
    assert PipelineConfig.from_recipe(fields["recipe"]).num_inference_steps == 100
    fields["recipe"] = fields["recipe"].replace(
        sampling__steps=1, region__size=32, window__frames=2
    )
    video = make.write_video(tmp_path / "in.mp4", list(VIDEO), fps=8)
    sound = str(make.write_sound(tmp_path / "take.wav", AUDIO[None, :44_100], 44_100))
    request = EditRequest(video=video, sound=sound, output=tmp_path / "out.mp4", **fields)
    prepared = prepare_edit(request, light_pack)
    sampler = prepared.passes[0].sampler
    assert sampler.config.replace(size=256, num_inference_steps=100) == PipelineConfig.of(
        light_pack
    )
    assert [each.kind for each in sampler.plan] == ["frame", "frame"]
    assert sampler._timeline.shares["other"].all()
    *_, end, done = run_edit(prepared)
    assert end.losses["background"] > 0  # a whole frame has no background, but is held
    assert not any("paper-small" in str(each) for each in done.warnings)
