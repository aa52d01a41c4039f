"""Measure the latent path without published weights.

    python bench/priors.py random FOLDER   writes SD-Turbo and the tiny decoder in their true sizes, with random weights
    python bench/priors.py cost FOLDER     samples one keyframe with them, beside the passes of its networks
    python bench/priors.py flames OUT.png  samples a fire with soundini's U-Net as a latent model, with and without L_SG

The last two need CLIP: soundini weights fetch paper-small
"""

from __future__ import annotations

import argparse
import resource
import time
from collections import Counter
from dataclasses import replace
from pathlib import Path
from unittest.mock import patch

import diffusers
import numpy as np
import torch
import torch.nn.functional as F
import transformers
from PIL import Image

from soundini import Prior, load_preset
from soundini.base.generators import finish
from soundini.paper.flow.pairs import estimate_pairs
from soundini.paper.loop.footprint import footprint
from soundini.paper.loop.window import WindowInputs, sample_window
from soundini.paper.packs.networks import load_encoders
from soundini.request.edit import preset_for
from soundini.sampling.packs import load_pack, with_own_prior
from soundini.sampling.trial import WANTED, try_prior


def write_random(folder: Path) -> None:
    """Write the networks of Stable Diffusion 2.1, which SD-Turbo has too."""
    text = transformers.CLIPTextConfig(
        hidden_size=1024, intermediate_size=4096, num_hidden_layers=23, num_attention_heads=16
    )
    vocab = {"<|startoftext|>": 0, "<|endoftext|>": 1}
    pipeline = diffusers.StableDiffusionPipeline(
        unet=diffusers.UNet2DConditionModel(
            sample_size=64,
            cross_attention_dim=1024,
            attention_head_dim=(5, 10, 20, 20),
            use_linear_projection=True,
        ),
        vae=diffusers.AutoencoderKL(
            block_out_channels=(128, 256, 512, 512),
            down_block_types=("DownEncoderBlock2D",) * 4,
            up_block_types=("UpDecoderBlock2D",) * 4,
            layers_per_block=2,
        ),
        text_encoder=transformers.CLIPTextModel(text),
        tokenizer=transformers.CLIPTokenizer(vocab=vocab, merges=[]),
        scheduler=diffusers.EulerDiscreteScheduler(
            1000, 0.00085, 0.012, "scaled_linear", timestep_spacing="trailing", steps_offset=1
        ),
        safety_checker=None,
        feature_extractor=None,
        requires_safety_checker=False,
    )
    for name in ("unet", "vae", "text_encoder"):
        print(f"{name}: {getattr(pipeline, name).num_parameters():,} parameters")
    pipeline.to(torch.float16).save_pretrained(folder, variant="fp16")
    diffusers.AutoencoderTiny().save_pretrained(folder / "tiny")


def cost(folder: Path) -> None:
    """Print the processor time of a keyframe, the part of it that its networks' passes take, and the memory."""
    recipe = preset_for("paper-small", "fast", str(folder))
    recipe = recipe.replace(sampling__start=1.0, sampling__steps=4)  # as the doctor samples
    with patch("soundini.paper.packs.stable._tiny_decoder", lambda _: folder / "tiny"):
        pack = with_own_prior(load_encoders("paper-small"), str(folder), torch.device("cpu"), None)
    side = recipe.region.size
    counted = footprint(pack, recipe, (side, side)).need(1, recipe.compute, exact=False)
    prior = pack.denoiser
    seconds = Counter[str]()

    def timed(name: str, function):
        def call(*arguments, **options):
            began = time.process_time()
            result = function(*arguments, **options)
            seconds[name] += time.process_time() - began
            return result

        return call

    prior.unet.forward = timed("U-Net", prior.unet.forward)
    prior.vae.encode = timed("encoder", prior.vae.encode)
    prior.vae.decode = timed("decoder", prior.vae.decode)
    source = torch.rand(2, 3, side, side, generator=torch.Generator().manual_seed(0))
    inputs = WindowInputs(
        indices=(0,),
        source=source[1:],
        mask=F.pad(torch.ones(1, 1, side - 64, side - 64), (32,) * 4),
        sound_embeds=pack.looks.embed_words(WANTED)[None],
        strength=torch.ones(1),
        pairs=estimate_pairs(source, pack.flow),
        anchor=source[:1],
        phrases={0: {WANTED: 1.0}},
    )
    began = time.process_time()
    list(sample_window(pack, inputs, recipe))
    whole = time.process_time() - began
    print(", ".join(f"{name} {each:.1f} s" for name, each in seconds.items()))
    print(f"keyframe {whole:.1f} s: {whole / seconds.total():.2f} times these passes")
    peak = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * 1024
    print(f"peak {peak / 1e9:.1f} GB; a step is counted as {counted / 1e9:.1f} GB without weights")


class AsLatent(Prior):
    """A pixel model whose latents are blocks of 2 × 2 pixels: twelve channels at half the size."""

    def __init__(self, pixels: Prior) -> None:
        super().__init__(pixels.schedule, pixels.prediction_type, pixels.stride)
        self.pixels = pixels
        self.sees_source = pixels.sees_source

    def output(self, x, t, condition=None, seen=None):
        return self.encode(self.pixels.output(self.decode(x), t, None, seen))

    def encode(self, frames):
        return F.pixel_unshuffle(frames, 2)

    def decode(self, latents):
        return F.pixel_shuffle(latents, 2)


def flames(output: Path) -> None:
    pack = load_pack("paper-small")
    pack = replace(pack, denoiser=AsLatent(pack.denoiser))
    recipe = load_preset("paper-small").replace(region__size=128)
    trials = [
        finish(try_prior(pack, recipe.replace(guidance__lambda_sound=weight))) for weight in (1, 0)
    ]
    print(f"CLIP names {trials[0].named!r} with L_SG, and {trials[1].named!r} without")
    Image.fromarray(np.hstack([trial.picture for trial in trials])).save(output)


def main() -> None:
    tasks = {"random": write_random, "cost": cost, "flames": flames}
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawTextHelpFormatter
    )
    parser.add_argument("task", choices=tasks)
    parser.add_argument("path", type=Path)
    args = parser.parse_args()
    tasks[args.task](args.path)


if __name__ == "__main__":
    main()
