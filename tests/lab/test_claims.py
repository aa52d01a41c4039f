import numpy as np
import pytest
from scipy import stats

import paper_factory
import small_judge
from soundini import SoundEditor
from soundini_lab import claim_edits, claims
from soundini_lab.claim_edits import CASES, VARIANTS, Examined, Examiner


def test_the_interval_is_students():
    ours, others = np.random.default_rng(0).normal(size=(2, len(CASES))).tolist()
    mean, half = claims.paired_difference(ours, others)
    expected = stats.ttest_rel(ours, others).confidence_interval()
    assert (mean - half, mean + half) == pytest.approx(tuple(expected), abs=0.01)


def test_a_claim_holds_only_beyond_its_uncertainty_and_in_its_direction():
    def result(case, name):
        noise = (-1) ** case.seed
        ours = {"shown": 5, "warp": 5, "outside": -5, "turn": 0.1 + noise}
        figures = dict.fromkeys(claims.METRICS, 0.0) | (ours if name == "soundini" else {})
        return Examined(figures, np.zeros((3, 8, 8, 3), np.uint8))

    lines = claims.page(
        {(c, name): result(c, name) for c in CASES for name in VARIANTS}
    ).splitlines()

    def holds(words):
        return next(line for line in lines if words in line).split("|")[-2].strip()

    assert holds("the region shows") == holds("keeps the background") == "yes"
    assert holds("lowers the warp error") == "**no**: the opposite"
    assert holds("a sound that turns") == "**no**: within the uncertainty"


def test_an_edit_is_measured_once(home, tmp_path, monkeypatch):
    paper_factory.import_tiny_clip(home)
    monkeypatch.setattr(claim_edits, "STEPS", 2)
    monkeypatch.setattr(claim_edits, "WIDTH", 128)
    examiner = Examiner(
        SoundEditor.from_pretrained("paper-cpu"), small_judge.small_judge(), tmp_path
    )
    first = examiner.result(CASES[0], "turning")
    assert first.figures.keys() == claims.METRICS.keys()
    assert first.figures["outside"] > 0
    monkeypatch.setattr(SoundEditor, "__call__", None)
    assert examiner.result(CASES[0], "turning").figures == first.figures
