"""The six files of a pack of the paper, in tiny: published names and layouts, random weights; and edits by them."""

from functools import partial
from pathlib import Path

import numpy as np
import pytest
import torch

from soundini.base.files import HOME_VARIABLE
from soundini.config.presets import load_preset, override
from soundini.config.recipe import Recipe
from soundini.media.sound import Sound
from soundini.method.prior import Prior
from soundini.method.step import SamplingStep
from soundini.models.checkpoints import importing
from soundini.models.checkpoints.files import layout_of, random_tensors
from soundini.models.checkpoints.formats import (
    FORMATS,
    clip_format,
    guided_format,
    recognise,
    vipant_format,
)
from soundini.models.checkpoints.importing import checkpoints_in, import_checkpoint
from soundini.models.flow.raft import RAFTFlow, empty_raft
from soundini.models.joint.palette import Palette
from soundini.models.joint.paper import ClipConfig
from soundini.models.packs.pack import ModelPack
from soundini.models.priors.adm import AdmConfig
from soundini.sampling.methods.dispatch import applied
from soundini.sampling.methods.method import Loop
from soundini.sampling.pictures.window import PipelineInputs
from soundini.sampling.pipeline.config import PipelineConfig
from soundini.sampling.pipeline.memory import BatchedPrior
from soundini.sampling.pipeline.pipeline_soundini import SoundiniPipeline
from soundini.sampling.pipeline.sound import hear_audio, make_timeline
from soundini.sampling.pipeline.stages import plan_stages
from soundini.sampling.pipeline.start import Start
from soundini.sampling.pipeline.tunings import TUNINGS
from soundini.sampling.windows.stored_sample import StoredSample

UNET = AdmConfig((32, 64), (1,), model_channels=32, sample_size=32)
UNET_COND = AdmConfig((32, 64), (1,), model_channels=64, num_classes=7, sample_size=32)
UNET_512 = AdmConfig((32, 64), (1,), model_channels=64, sample_size=32)
CLIP = ClipConfig(patch=8, image_size=32, width=64, layers=2, text_width=64, text_layers=2, dim=512)
_TINY = {
    "guided_256_uncond": guided_format("guided_256_uncond", UNET),
    "guided_512_cond": guided_format("guided_512_cond", UNET_COND),
    "guided_512_uncond": guided_format("guided_512_uncond", UNET_512),
    "clip_vit_b32": clip_format("clip_vit_b32", CLIP),
    "vipant_audio": vipant_format(64, 1),
}
TINY_FORMATS = tuple(_TINY.get(known.name, known) for known in FORMATS)
PUBLISHED = {
    "256x256_diffusion_uncond.pt": "guided_256_uncond",
    "512x512_diffusion.pt": "guided_512_cond",
    "512x512_diffusion_uncond_finetune_008100.pt": "guided_512_uncond",
    "ViT-B-32.pt": "clip_vit_b32",
    "resnet18.pth": "resnet18_audio",
    "raft_large_C_T_V1-22a6c225.pth": "raft_large",
    "vgg16-397923af.pth": "vgg16",
    "vgg.pth": "lpips_vgg_lins",
}
SIX = [name for name in PUBLISHED.values() if not name.startswith("guided_512")]
"""What paper-256 needs."""


def write_published(folder: Path, *left_out: str) -> Path:
    """Write what would be downloaded."""
    folder.mkdir(parents=True, exist_ok=True)
    known = {f.name: f for f in TINY_FORMATS}
    for file, name in PUBLISHED.items():
        if name not in left_out:
            torch.save(dict(random_tensors(known[name].layout())), folder / file)
    return folder


def import_tiny(folder: Path, home: Path) -> Path:
    """Convert them, as ``soundini weights import`` does with the real ones."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv(HOME_VARIABLE, str(home))
        for path in checkpoints_in(folder):
            import_checkpoint(path, TINY_FORMATS)
    return home


def import_tiny_clip(home: Path) -> Path:
    """Install what paper-cpu needs."""
    others = set(PUBLISHED.values()) - {"clip_vit_b32"}
    return import_tiny(write_published(home / "published", *others), home)


def random_raft(seed: int = 0, variant: str = "small", iterations: int = 2) -> RAFTFlow:
    """RAFT with random weights: right shapes, a meaningless flow."""
    network = empty_raft(variant)
    layout = layout_of(network.state_dict())
    network.load_state_dict(dict(random_tensors(layout, seed)), assign=True)
    return RAFTFlow(network, iterations)


def accept_tiny(monkeypatch) -> None:
    """Let the command line take the tiny layouts for the published ones."""
    monkeypatch.setattr(
        importing, "recognise", partial(lambda state, _: recognise(state, TINY_FORMATS))
    )


def paper_recipe(*settings: str) -> Recipe:
    """The preset of the paper in two steps and two views, and whatever is set besides."""
    few = ["sampling.steps=2", "guidance.augment.views=2"]
    return override(load_preset("paper"), [*few, *settings])


def random_frames(count: int = 3, side: int = 32, seed: int = 0) -> torch.Tensor:
    return torch.rand(count, 3, side, side, generator=torch.Generator().manual_seed(seed)) * 2 - 1


def loop_of(pack: ModelPack, recipe: Recipe, source=None, terms=()) -> Loop:
    """Return the loop of one stage on the middle of some frames, each of which has a target of its own."""
    source = (random_frames() if source is None else source).to(pack.device)
    count, size = len(source), tuple(source.shape[2:])
    mask = torch.zeros_like(source[:, :1])
    mask[..., 4:-4, 4:-4] = 1
    config = PipelineConfig.for_file(applied(recipe, pack), pack)
    sound = Sound(np.random.default_rng(0).normal(0, 0.1, (1, 16_000)).astype(np.float32), 16_000)
    track = hear_audio(pack, config, sound, (np.arange(count) + 0.5) / count)
    start = Start(
        source, source, mask, make_timeline(pack, config, track, torch.eye(count, pack.joint.dim))
    )
    network = BatchedPrior(pack.denoiser, recipe.compute.frames_at_once or count)
    stages = plan_stages(pack.denoiser, config, size, size, TUNINGS["other"])
    return Loop(SoundiniPipeline(pack), network, stages, start, None, recipe.seed, terms)


class Blur(Prior):
    def __init__(self):
        super().__init__({"beta_schedule": "linear"}, prediction_type="sample", stride=8)

    def output(self, x, t, condition=None, seen=None):
        return torch.nn.functional.avg_pool2d(x, 3, 1, 1)


def paint_instead_of_sampling(monkeypatch) -> list[PipelineInputs]:
    """Lay stripes over the start of each window. Return the list of the windows that are asked for."""
    windows = []

    def ripple(_sampler, inputs, _recipe, _state):
        windows.append(inputs)
        x = inputs.start.frames + 0.2 * torch.arange(inputs.source.shape[-1]).sin()
        yield SamplingStep(0, 1, 0, -1, x, x, {})

    def orange(_looks, embeds):
        colours = torch.tensor([1, 0.1, -0.8]).expand(len(embeds), -1)
        return Palette(colours, torch.zeros(len(embeds), dtype=torch.bool))

    monkeypatch.setattr("soundini.sampling.pictures.sampler.PipelineSampler.denoise", ripple)
    monkeypatch.setattr(StoredSample, "save_window", lambda *_: None)
    monkeypatch.setattr(Palette, "of", orange)
    return windows
