"""Fit the weights by which `soundini/sound/hearing/borders.py` tells a change of sound from a change of guess.

    python bench/hearing_borders.py RUN DATA

RUN and DATA are the folders of `soundini train ear`. It hears whole and spliced recordings of the development split.
"""

from collections.abc import Iterator, Sequence
from itertools import pairwise
from pathlib import Path

import numpy as np
import tyro
from tyro.conf import Positional

from soundini.base.dnn import sigmoid
from soundini.sound.hearing.borders import cues_of_change, evidence_of_change, may_change
from soundini.sound.hearing.ear import embedded_ear
from soundini.sound.hearing.passages import merge_storm_kinds, propose_passages
from soundini.sound.hearing.table import Kinds, read_table
from soundini.sound.hearing.windows import STEP, Windows
from soundini_lab.ear.copies import labelled
from soundini_lab.ear.corpus import Recording
from soundini_lab.ear.splices import splices

KINDS = merge_storm_kinds(Kinds.of(read_table()))
Example = tuple[dict[str, float], bool]


def sounds(recordings: Sequence[Recording]) -> Iterator[tuple[np.ndarray, Sequence[float]]]:
    yield from ((x.waveform, x.borders) for x in splices(recordings, 60, np.random.default_rng(1)))
    whole = [each for each in recordings if each.seconds > 2 and len(each.labels) == 1]
    yield from ((each.waveform(), ()) for each in whole[::2])


def examples(windows: Windows, borders: Sequence[float]) -> Iterator[Example]:
    """Remove the false borders, the weakest first, and yield each as it is then. The true ones remain."""
    spans = propose_passages(windows, KINDS)
    firsts = np.array([each.first for each in spans])
    nearest = {firsts[np.abs(firsts * STEP - at).argmin()]: at for at in borders}
    true = {first for first, at in nearest.items() if abs(first * STEP - at) <= 0.7}
    while false := [n for n, each in enumerate(spans[:-1]) if each.stop not in true]:
        at = min(false, key=lambda n: evidence_of_change(windows, KINDS, *spans[n : n + 2]))
        before, after = spans[at : at + 2]
        if may_change(KINDS, before, after):
            yield cues_of_change(windows, KINDS, before, after), False
        spans[at : at + 2] = [windows.span(before.first, after.stop)]
    for pair in pairwise(spans):
        if may_change(KINDS, *pair):
            yield cues_of_change(windows, KINDS, *pair), True


def fit(found: Sequence[Example]) -> dict[str, float]:
    """Fit a logistic regression by Newton's method."""
    x, y = np.array([[*cues.values()] for cues, _ in found]), np.array([each[1] for each in found])
    weights, ridge = np.zeros(x.shape[1]), np.diag(x.var(0) + 1e-6)
    for _ in range(20):
        p = sigmoid(x @ weights)
        weights -= np.linalg.solve(x.T * (p * (1 - p)) @ x + ridge, x.T @ (p - y) + ridge @ weights)
    return dict(zip(found[0][0], weights.round(1).tolist(), strict=True))


def main(run: Positional[Path], data: Positional[Path]) -> None:
    ear, known = embedded_ear(), sounds(labelled(run, data, "dev"))
    print(fit([x for waveform, at in known for x in examples(ear.tag_waveform(waveform), at)]))


if __name__ == "__main__":
    tyro.cli(main, description=__doc__)
