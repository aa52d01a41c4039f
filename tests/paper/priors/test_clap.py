"""CLAP as a listener, with random weights."""

import json

import numpy as np
import pytest
import transformers

import hub_factory as hub
from soundini.media.synthetic.sounds import crackle
from soundini.sound.hearing.clap import PROMPT, ClapListener
from soundini.sound.track.deciding import UNSURE

pytestmark = pytest.mark.long


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    return hub.save_clap(tmp_path_factory.mktemp("clap"))


def test_scores_are_those_of_transformers(folder):
    listener = ClapListener(folder)
    waveform = crackle(2.0, listener.sample_rate).samples[0]
    pipeline = transformers.pipeline("zero-shot-audio-classification", str(folder), device="cpu")
    names = [name.lower() for name in listener.classes]
    theirs = pipeline(waveform, candidate_labels=names, hypothesis_template=PROMPT)
    by_name = {row["label"]: row["score"] for row in theirs}
    scores = listener.scores(waveform)
    np.testing.assert_allclose(scores, [by_name[name] for name in names], rtol=1e-3)
    assert scores.max() > 2 * scores.min()


@pytest.mark.parametrize(
    ("leading", "effect"),
    [({"Rain": 30}, "rain"), ({"Speech": 30}, "none"), ({"Speech": 30, "Rain": 20}, "rain")],
)
def test_a_clear_lead_counts_however_low_its_score(folder, monkeypatch, leading, effect):
    listener = ClapListener(folder)
    scores = np.array([leading.get(name, 1) for name in listener.classes])
    monkeypatch.setattr(listener, "scores", lambda _: scores / scores.sum())
    (shares,) = listener(crackle(1.0, listener.sample_rate).samples[0], np.array([0.5]))
    assert shares[np.array(listener.effects) == effect].sum() > UNSURE


def test_what_it_hears_is_printed_and_drawn(place, folder, server, run, monkeypatch):
    """The published model has its safetensors in a pull request, and a pickle on its main branch."""
    (place / "main").mkdir()
    (place / "main" / "config.json").write_text('{"model_type": "clap"}')
    (place / "main" / "pytorch_model.bin").write_text("unwanted")
    server.models["some/clap"] = {"main": place / "main", "refs/pr/3": folder}
    assert run("weights fetch some/clap --yes")[0] == 0
    monkeypatch.setattr(ClapListener, "scores", lambda self, _: np.array(self.classes) == "Rain")
    (place / "fire.wav").rename("take.wav")
    heard = json.loads(run("hear take.wav --listener some/clap --json")[1])
    assert heard["mean"]["rain"] > 0.99
    assert run("edit street.mp4 --sound take.wav --listener some/clap --no-job -o a.mp4")[0] == 0
    record = json.loads((place / "a.recipe.json").read_text())
    assert record["sound"]["heard"]["rain"] > 0.99
    assert record["request"]["listener"] == f"some/clap@{hub.commit_of(folder)}"
