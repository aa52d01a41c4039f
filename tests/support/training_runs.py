"""Short trainings of small networks on made-up data, for the tests of each and of several processes."""

import json
import multiprocessing
import os
import socket
import sys
from pathlib import Path

import torch
import torch.nn.functional as F
from torch import nn

from soundini.models.joint.paper import SwinSoundEncoder
from soundini.models.state_files import seeded
from soundini_lab.loop import ONE_PROCESS, Workers
from soundini_lab.photographs import LabelledImages
from soundini_lab.recipes import SlimRecipe, SoundEncoderRecipe
from soundini_lab.slim_prior import new_slim_prior, train_slim_prior
from soundini_lab.sound_encoder import ClipTargets, VggSoundClip, prepare, train_sound_encoder

COUNT = 6
"""Clips on which the sound encoder is trained."""
DIM = 24


def run_prior(data, folder, stop=None, workers=ONE_PROCESS):
    crops = {"sizes": {16: 1.0}, "late_sizes": {32: 1.0}, "weights": {"fire": 1.0, "sea": 1.0}}
    recipe = SlimRecipe(steps=4, batch=8, warmup=2, save_every=2, dtype="float32", **crops)
    images = LabelledImages(Path(data))
    return losses_of(
        train_slim_prior(new_slim_prior(recipe), images, recipe, folder, workers), stop
    )


def made_up_targets(clips):
    """Clips whose pictures and labels lie anywhere, at unit length."""
    paths = sorted(p for p in Path(clips).iterdir() if p.suffix in (".mp4", ".wav"))
    files = [VggSoundClip(p.stem, 0, "", p, p) for p in paths[:COUNT]]
    drawn = torch.randn(2, len(files), DIM, generator=torch.Generator().manual_seed(0))
    return ClipTargets(files, *F.normalize(drawn, dim=-1))


def small_encoder():
    with seeded(0):
        network = nn.Sequential(nn.Flatten(), nn.Linear(784, 64), nn.GELU(), nn.Linear(64, DIM))
    return prepare(SwinSoundEncoder(network, side=28))


def run_encoder(clips, folder, epochs=3, stop=None, workers=ONE_PROCESS, encoder=None, **settings):
    recipe = SoundEncoderRecipe(
        epochs=epochs, **{"batch": 4, "save_every": 2, "max_lr": 0.02} | settings
    )
    encoder = encoder or small_encoder()
    events = train_sound_encoder(encoder, made_up_targets(clips), recipe, folder, workers)
    return losses_of(events, stop)


def losses_of(events, stop):
    losses = []
    for event in events:
        losses.append(event.loss)
        if event.is_saved and event.step == stop:
            break
    return losses


RUNS = {"prior": run_prior, "encoder": run_encoder}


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
