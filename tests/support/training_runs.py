"""Short trainings of small networks on made-up data, for the tests of each and of several processes."""

import json
import multiprocessing
import os
import socket
import sys
from functools import cache
from pathlib import Path

import torch
import torch.nn.functional as F
from timm.models.swin_transformer import SwinTransformer

import media_factory as make
from soundini.paper.diffusion.adm import unet_class
from soundini.paper.joint.embedded import SoundHead
from soundini.paper.joint.paper import SwinSoundEncoder
from soundini.paper.joint.pooling import STRIDE
from soundini.paper.packs.debug import debug_pack
from soundini_lab.composites import CompositeCrops
from soundini_lab.data import CLASSES
from soundini_lab.joint import train_image_tower
from soundini_lab.loop import CheckpointSaved, TrainStep, Workers
from soundini_lab.photographs import LabelledImages
from soundini_lab.prior import train_prior
from soundini_lab.probe import class_directions
from soundini_lab.recipes import JointRecipe, PriorRecipe, SoundEncoderRecipe
from soundini_lab.recordings import WindowSampler, load_recordings
from soundini_lab.sound_encoder import ClipTargets, VggSoundClip, prepare, train_sound_encoder
from soundini_lab.sound_tower import SoundTower, train_sound_tower

COUNT = 6
"""Clips on which the sound encoder is trained."""
DIM = 24
EFFECT_TINTS = {
    "fire": (1, 0.5, 0.1),
    "generic": (0.5, 0.5, 0.5),
    "sea": (0.2, 0.6, 0.8),
    "snow": (0.9, 0.95, 1),
    "storm": (0.3, 0.2, 0.5),
    "clouds": (0.7, 0.7, 0.8),
    "underwater": (0, 0.3, 0.9),
    "waterfall": (0.4, 0.7, 0.6),
}


def coloured_photographs(folder):
    """Coloured noise for every label that effects take parts from, and what they are drawn into."""
    make.write_pictures(folder, EFFECT_TINTS, 40, "{}.png")
    return LabelledImages(folder)


def composite_crops(data, **options):
    return CompositeCrops(LabelledImages(Path(data)), class_directions(32), **options)


def run_prior(data, folder, steps=3, stop=None, workers=Workers()):  # noqa: B008 -- frozen
    recipe = PriorRecipe(steps=steps, batch=4, sizes={32: 1.0}, warmup=2, save_every=2)
    crops = composite_crops(data)
    events = train_prior(debug_pack().denoiser, crops, None, recipe, folder, workers)
    return losses_of(events, stop)


RECIPE = JointRecipe(
    sound_steps=4, sound_batch=4, steps=4, batch=8, size=32, denoised=2, save_every=2
)


@cache
def recordings_in(folder):
    return load_recordings(Path(folder), debug_pack().joint.mel)


def run_sound(sounds, folder, stop=None, taught=True, workers=Workers()):  # noqa: B008 -- frozen
    joint = debug_pack().joint
    with torch.random.fork_rng():
        torch.manual_seed(0)
        tower = SoundTower(joint.sound_network, SoundHead(len(CLASSES), joint.sound_network.width))
    recordings = recordings_in(sounds)
    said = [torch.randn(16, -(-r.power.shape[1] // STRIDE), generator=seeded()) for r in recordings]
    windows = WindowSampler(recordings, said if taught else [])
    events = train_sound_tower(tower, windows, RECIPE, folder, workers)
    return losses_of(events, stop)


def run_image(data, folder, stop=None, attacks=None, workers=Workers()):  # noqa: B008 -- frozen
    pack = debug_pack()
    directions = class_directions(32)
    basis = torch.stack([directions[name] for name in CLASSES])
    events = train_image_tower(
        pack.joint.image_tower,
        pack.denoiser,
        LabelledImages(Path(data)),
        (basis, torch.eye(len(CLASSES))),
        basis,
        RECIPE,
        folder,
        attacks,
        workers,
    )
    return losses_of(events, stop)


def made_up_targets(clips):
    """Clips whose pictures and labels lie anywhere, at unit length."""
    paths = sorted(p for p in Path(clips).iterdir() if p.suffix in (".mp4", ".wav"))
    files = [VggSoundClip(p.stem, 0, "", p, p) for p in paths[:COUNT]]
    drawn = torch.randn(2, len(files), DIM, generator=torch.Generator().manual_seed(0))
    return ClipTargets(files, *F.normalize(drawn, dim=-1), {})


def small_encoder():
    with torch.random.fork_rng(devices=[]):
        torch.manual_seed(0)  # in fork_rng
        network = SwinTransformer(
            img_size=28,
            patch_size=4,
            in_chans=1,
            num_classes=DIM,
            embed_dim=16,
            depths=(2,),
            num_heads=(2,),
            window_size=7,
        )
    return prepare(SwinSoundEncoder(network, side=28))


def run_encoder(clips, folder, epochs=3, stop=None, workers=Workers(), encoder=None, **settings):  # noqa: B008 -- frozen
    recipe = SoundEncoderRecipe(
        epochs=epochs, **{"batch": 4, "save_every": 2, "max_lr": 0.02} | settings
    )
    encoder = encoder or small_encoder()
    events = train_sound_encoder(encoder, made_up_targets(clips), recipe, folder, workers)
    return losses_of(events, stop)


def losses_of(events, stop):
    losses = []
    for event in events:
        if isinstance(event, TrainStep):
            losses.append(event.loss)
        if isinstance(event, CheckpointSaved) and event.step == stop:
            break
    return losses


def seeded(seed=0):
    return torch.Generator().manual_seed(seed)


RUNS = {"prior": run_prior, "sound": run_sound, "image": run_image, "encoder": run_encoder}


def in_one_of_two(rank, port, data, folder):
    """All of them as one of two processes; the first says the losses."""
    os.environ |= {"MASTER_ADDR": "127.0.0.1", "MASTER_PORT": str(port)}
    os.environ |= {"RANK": str(rank), "WORLD_SIZE": "2"}
    torch.set_num_threads(1)
    workers = Workers.join()
    losses = {k: run(data, Path(folder, k), workers=workers) for k, run in RUNS.items()}
    workers.leave()
    if workers.first:
        print(json.dumps(losses), flush=True)


def main(data, folder):
    """Fork into two, so that the libraries are imported once. Nothing may start a thread before."""
    unet_class()
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        port = probe.getsockname()[1]
    fork = multiprocessing.get_context("fork")
    both = [fork.Process(target=in_one_of_two, args=(i, port, data, folder)) for i in range(2)]
    for process in both:
        process.start()
    for process in both:
        process.join()
    sys.exit(any(process.exitcode for process in both))


if __name__ == "__main__":
    main(*sys.argv[1:])
