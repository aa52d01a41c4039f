"""Measure how far our trained sound encoder lies from the phrases of the classes that are heard.

    python bench/sound_encoder.py SOUND ...

It takes the loudest seconds of up to 200 of the recordings, and needs: soundini weights fetch paper-small
Cosines leave out what all captions and photographs have in common.
"""

from pathlib import Path

import numpy as np
import torch
import tyro
from tyro.conf import Positional

from soundini import Sound, SoundiniPipeline
from soundini.models.joint.phrases import embed_phrases
from soundini.sampling.pipeline.sound import hear_audio
from soundini.sampling.pipeline.targets import embed_moments
from soundini.sound.hearing.table import read_table
from soundini_lab.ear.labels import same_subject
from soundini_lab.field import RATE
from soundini_lab.sound_views import loudest, read_waveform

SECONDS, RECORDINGS = 3, 200


def main(sounds: Positional[list[Path]]) -> None:
    pipe = SoundiniPipeline.from_pretrained("paper-small")
    pack, times = (
        pipe.pack.with_sound_encoder(pipe.config.sound_encoder),
        np.arange(0.1, SECONDS, 0.25),
    )
    embeds, classes, steps = [], [], []
    for number in np.random.default_rng(0).permutation(len(sounds))[:RECORDINGS]:
        sound = Sound(loudest(read_waveform(sounds[number]), SECONDS)[None], RATE)
        track = hear_audio(pack, pipe.config, sound, times)
        z, chosen = embed_moments(track, pack), track.chosen_classes.shares.argmax(1)
        embeds.append(z[len(z) // 2])
        classes.append(chosen[len(z) // 2])
        steps += z.diff(dim=0).norm(dim=1).numpy()[np.diff(chosen) == 0].tolist()
    z = torch.stack(embeds)
    phrases = torch.stack(
        [embed_phrases(pack.text_space, x.phrases) for x in read_table().values()]
    )
    to_phrases, to_others = (pack.looks.mutual_likeness(z, x).numpy() for x in (phrases, z))
    agrees = same_subject()[classes, to_phrases.argmax(1)]
    print(f"z is nearest to the picture that is heard: {agrees.sum()} of {len(z)}")
    for title, values in {
        "cosine with the phrases of its class": to_phrases[range(len(z)), classes],
        "cosine of two recordings of one class": to_others[
            np.triu(np.equal.outer(classes, classes), 1)
        ],
        "cosine of two recordings of different pictures": to_others[
            ~same_subject()[classes][:, classes]
        ],
        "step in a quarter of a second of one passage": steps,
    }.items():
        print(f"{title}; 5 %, median and 95 %: {np.quantile(values, (0.05, 0.5, 0.95)).round(3)}")


if __name__ == "__main__":
    tyro.cli(main, description=__doc__)
