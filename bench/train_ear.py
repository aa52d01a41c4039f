"""Train the head of the second ear, a linear discriminant of Whisper's features and the tagger's logits.

    soundini weights fetch whisper_tiny
    python bench/train_ear.py CACHE --own DATA --clones FOLDER --teacher yamnet.tflite [--output HEAD]

The arguments are those of `bench/train_tagger.py`, but CACHE is another folder, and only the sources that are marked `ear` are
needed. YAMNet teaches nothing here: it finds copies of held-out recordings. Without `--output`, the package's head is replaced.
A new tagger needs a new head, so delete `CACHE/ear-*.npz` then.
"""

import argparse
import math
from collections import Counter
from collections.abc import Sequence
from pathlib import Path

import numpy as np
from safetensors.numpy import save_file
from tagger.data import KIND_CLASS, Clip, Names, load_clips
from tagger.ear_windows import OUTPUTS, EarWindows
from tagger.sources import Repository, Wanted, prepare, read_sources
from tagger.teacher import Teacher

from soundini.errors import SoundiniError
from soundini.hearing.second_ear import HEAD_FILE, tagger_features, window_features
from soundini.hearing.table import read_table
from soundini.hearing.tagger import embedded_tagger
from soundini.hearing.whisper import WhisperEncoder
from soundini.models.store import WHISPER, ready_weights

WINDOWS = {"train": 3375, "dev": 1125}
"""Examples of each split. Only the second shows how the tagger errs on recordings that it has not learned."""
KIND_FILES = 30
OTHER_FILES = 4
"""Most files with one label that a source gives to the training: of speech or one of the kinds, and of any other class."""

# Cross-validation over the origins of the development split gave two sets of these, and both were measured on the test split.
SHRINKAGE = 0.3
"""Added to the variance of each standardised input."""
HEAD_WEIGHT = 0.27
TAGGER_WEIGHT = 0.25
"""Weights of the discriminant and of the tagger's log shares in the scores."""
OTHER_BIAS = 1.0
"""Added to the score of other sounds, so that false alarms are as rare as the tagger's."""


def labelled_files() -> Wanted:
    """Make a filter that passes all labelled files of the test split, and a few with each label of the others."""
    names, taken = Names(), Counter[tuple[Repository, str]]()

    def wanted(source: Repository, path: str) -> bool:
        labels = names(f"{source.repository}/{path}", math.inf)
        if not labels or source.split == "test":
            return bool(labels)
        taken[source, labels[0]] += 1
        most = KIND_FILES if labels[0] in ("Speech", *KIND_CLASS.values()) else OTHER_FILES
        return taken[source, labels[0]] <= most

    return wanted


def examples(clips: Sequence[Clip], split: str, cache: Path) -> tuple[np.ndarray, np.ndarray]:
    """Return the head's inputs for the windows of a split, and which outputs are right. The networks run only the first time."""
    path = cache / f"ear-{split}.npz"
    if not path.exists():
        encoder = WhisperEncoder(ready_weights(WHISPER))
        known = [clip for clip in clips if (clip.labels or clip.is_other) and not clip.is_of_esc]
        windows = EarWindows([clip for clip in known if clip.split == split])
        features, logits, right = [], [], []
        for number in range(WINDOWS[split]):
            rng = np.random.default_rng([list(WINDOWS).index(split), number])
            waveform, outputs = windows.draw(rng)
            features.append(next(window_features(encoder, waveform)))
            logits.append(embedded_tagger().tag_waveform(waveform).logits[0])
            right.append(np.isin(OUTPUTS, outputs))
        np.savez(path, features=features, logits=logits, right=right)
    with np.load(path) as file:
        return np.concatenate([file["features"], tagger_features(file["logits"])], 1), file["right"]


def fit_head(inputs: np.ndarray, right: np.ndarray) -> dict[str, np.ndarray]:
    """Fit a Gaussian to each output, all with one covariance, and return the weights and the biases of the scores."""
    mean, deviation = inputs.mean(0), inputs.std(0) + 1e-3
    standardised = (inputs - mean) / deviation
    members = (right / right.sum(1, keepdims=True)).astype(np.float32)
    counts = members.sum(0)
    centres = members.T @ standardised / counts[:, None]
    within = (standardised.T @ standardised - (centres.T * counts) @ centres) / len(inputs)
    directions = np.linalg.solve(within + SHRINKAGE * np.eye(len(mean)), centres.T).T
    weight = HEAD_WEIGHT * directions / deviation
    bias = -HEAD_WEIGHT * (directions * centres).sum(1) / 2 - weight @ mean
    weight[:, -len(OUTPUTS) :] += TAGGER_WEIGHT * np.eye(len(OUTPUTS))
    bias[-1] += OTHER_BIAS
    return {"weight": weight.astype(np.float32, order="C"), "bias": bias.astype(np.float32)}


def main() -> None:
    """Run the command line."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawTextHelpFormatter
    )
    parser.add_argument("cache", type=Path)
    for name in ("--own", "--clones", "--teacher"):
        parser.add_argument(name, type=Path, required=True)
    parser.add_argument("--output", type=Path, default=HEAD_FILE)
    args = parser.parse_args()
    sources = [source for source in read_sources() if source.ear]
    try:
        teacher, wanted = Teacher(args.teacher), labelled_files()
        for origin, count in prepare(sources, args.clones, args.own, teacher, args.cache, wanted):
            print(f"{origin}: {count} recordings", flush=True)
        clips = load_clips(args.cache, sources, args.own, list(read_table()))
        inputs, right = zip(*(examples(clips, split, args.cache) for split in WINDOWS), strict=True)
    except SoundiniError as error:
        parser.exit(1, f"{error}\n")
    save_file(fit_head(np.concatenate(inputs), np.concatenate(right)), args.output)


if __name__ == "__main__":
    main()
