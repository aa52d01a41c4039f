"""Measure our trained sound encoder beside the phrases.

    python bench/sound_encoder.py KINDS.csv [--esc ESC-50]

KINDS.csv lists recordings with the columns path and effect. ESC-50 is a folder with meta/esc50.csv and audio/; clips that it
lacks are left out. It needs: soundini weights fetch paper-small
"""

import csv
import time
from itertools import pairwise
from pathlib import Path

import numpy as np
import torch
import tyro
from torch import Tensor
from tyro.conf import Positional

from soundini import SoundiniPipeline
from soundini.hearing.second_ear import KINDS
from soundini.models.listeners import second_ear
from soundini.models.store import OWN_ENCODERS
from soundini.paper.joint.samples import embed_samples
from soundini_lab.field import RATE, mixed, normalised, rms
from soundini_lab.sound_views import loudest, read_waveform

FPS, GUIDED_EVERY = 8, 2
NAMES = {"sea": "ocean waves", "gust": "wind", "underwater": "underwater bubbles"}
STEADY = ("fire", "rain", "river")
BEFORE = 3
"""Seconds before a change, and after it."""

Recordings = list[tuple[str, np.ndarray]]


def rows_of(path: Path) -> list[dict[str, str]]:
    return list(csv.DictReader(path.read_text("utf-8").splitlines()))


def moments(waveform: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Return times that cover a sound, and its amplitude at each."""
    parts = np.array_split(waveform, max(1, len(waveform) * FPS // RATE))
    return (np.arange(len(parts)) + 0.5) / FPS, np.array([rms(x) for x in parts], np.float32)


def embed_whole(pipe: SoundiniPipeline, waveform: np.ndarray) -> Tensor:
    times, weights = moments(waveform)
    joint = pipe.pack.with_sound_encoder(pipe.config.sound_encoder).joint
    return torch.from_numpy(weights) @ embed_samples(joint, waveform, times, None)


def are_named(pipe: SoundiniPipeline, recordings: Recordings) -> np.ndarray:
    """Return whether each recording is nearest to CLIP's text of its own name."""
    names = sorted({name for name, _ in recordings})
    texts = pipe.pack.text_space.embed_text([NAMES.get(x, x).replace("_", " ") for x in names])
    return np.array(
        [names[(texts @ embed_whole(pipe, x)).argmax()] == name for name, x in recordings]
    )


def heard_kind(waveform: np.ndarray) -> str:
    times, weights = moments(waveform)
    shares = weights @ second_ear()(waveform, times)
    return max(KINDS, key=lambda kind: shares @ np.equal(second_ear().effects, kind))


def follow(pipe: SoundiniPipeline, waveform: np.ndarray) -> Tensor:
    return pipe.encode_audio(waveform, len(waveform) * FPS // RATE, sample_rate=RATE, fps=FPS)


def steps_of(z: Tensor) -> Tensor:
    return (z[GUIDED_EVERY:] - z[:-GUIDED_EVERY]).norm(dim=1)


def print_changes(pipe: SoundiniPipeline, what: str, sounds: list[np.ndarray]) -> None:
    """Count the sounds whose z makes most of its way within half a second of their middle, by a step that L_DSG sees."""
    shown = 0
    for z in (follow(pipe, normalised(each)) for each in sounds):
        near = z[BEFORE * FPS - FPS // 2 :][:FPS]
        is_quick = (near[-1] - near[0]).norm() > 0.7 * (z - z[0]).norm(dim=1).max()
        shown += bool(is_quick and steps_of(near).max() > pipe.config.min_change)
    print(f"  {what} that show within 0.5 s: {shown} of {len(sounds)}")


def print_motion(pipe: SoundiniPipeline, recordings: Recordings) -> None:
    length = BEFORE * RATE
    steady = [(kind, x) for kind, x in recordings if kind in STEADY and len(x) >= 2 * length]
    steps = torch.cat([steps_of(follow(pipe, x)) for _, x in steady]).numpy()
    print(f"  steps of steady sounds, median and 95 %: {np.quantile(steps, (0.5, 0.95)).round(3)}")
    order = np.random.default_rng(0).permutation(len(steady))
    pairs = [
        (a[:length], b[:length])
        for (one, a), (other, b) in pairwise(steady[i] for i in order)
        if one != other
    ]
    print_changes(
        pipe, "changes of kind", [np.concatenate([x / rms(x) for x in pair]) for pair in pairs]
    )
    rain = next(x[: 2 * length] for kind, x in steady if kind == "rain")
    claps = [loudest(x, BEFORE) for kind, x in recordings if kind in ("thunderstorm", "explosion")]
    print_changes(pipe, "claps in rain", [mixed(rain, np.pad(x, length), 10) for x in claps])
    began = time.process_time()
    follow(pipe, np.resize(rain, 10 * RATE))
    print(f"  processor seconds for 10 s: {time.process_time() - began:.2f}")


def main(kinds: Positional[Path], esc: Path | None = None) -> None:
    pipe = SoundiniPipeline.from_pretrained("paper-small")
    rows = [row for row in rows_of(kinds) if row["effect"] in KINDS]
    recordings = [
        (x["effect"], normalised(loudest(read_waveform(kinds.parent / x["path"]), 6))) for x in rows
    ]
    print(
        f"The listener names {sum(heard_kind(x) == kind for kind, x in recordings)} of {len(rows)} kinds."
    )
    listed = (
        {esc / "audio" / x["filename"]: x for x in rows_of(esc / "meta" / "esc50.csv")}
        if esc
        else {}
    )
    clips = {path: row for path, row in listed.items() if path.is_file()}
    classes = [(row["category"], normalised(read_waveform(path))) for path, row in clips.items()]
    is_ten = np.array([row["esc10"].lower() == "true" for row in clips.values()])
    for name in reversed(OWN_ENCODERS):
        pipe.config = pipe.config.replace(sound_encoder=name)
        print(f"{name}\n  kinds: {are_named(pipe, recordings).sum()} of {len(rows)}")
        print_motion(pipe, recordings)
        if classes:
            right = are_named(pipe, classes)
            shares = right.mean(), right[is_ten].mean(), right[~is_ten].mean()
            print(
                "  ESC-50, {} clips: {:.3f}; ESC-10 {:.3f}, others {:.3f}".format(
                    len(right), *shares
                )
            )


if __name__ == "__main__":
    tyro.cli(main)
