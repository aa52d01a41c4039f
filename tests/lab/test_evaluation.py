import json
import shutil
from collections import Counter

import numpy as np
import pytest
import torch
from PIL import Image

import media_factory as make
from small_judge import small_judge
from soundini.cli import main
from soundini.editing.editor import SoundEditor
from soundini.errors import ModelError
from soundini.media.sound import Sound
from soundini_lab.evaluation import class_means, loudest_stretch, nearest, steady
from soundini_lab.report import HEIGHT

SETTINGS = (
    'sounds=["fire", "sea"]',
    'edit=["sampling.steps=2", "region.size=32"]',
    "frames=3",
    "loudness_frames=4",
    "loudness_clips=1",
    'loudness_sounds=["fire", "sea"]',
    "coherence_clips=1",
    "coherence_frames=4",
    "sample_size=32",
)
TINTS = {"fire": (1, 0.3, 0), "sea": (0.2, 0.6, 0.8), "generic": (0.5, 0.5, 0.5)}
LABELS = {"fire": 300, "ocean_waves": 700, "other": 1500}


@pytest.fixture(scope="session")
def data(tmp_path_factory):
    """A folder of coloured noise, tones and two clips."""
    folder = tmp_path_factory.mktemp("data")
    make.write_pictures(folder, TINTS, 72)
    lines = ["path,label,source"]
    for label, hertz in LABELS.items():
        for take in range(5):
            make.write_sound(folder / f"{label}{take}x.wav", make.tone(1.0, hertz + 20 * take))
            lines.append(f"{label}{take}x.wav,{label},tones")
    (folder / "sounds.csv").write_text("\n".join(lines) + "\n")
    (folder / "clips").mkdir()
    make.write_video(folder / "clips" / "one.mp4", 8)
    make.write_video(folder / "clips" / "two.mp4", make.moving_frames(9, seed=3))
    (folder / "clips.yaml").write_text(
        "- clip: one.mp4\n  ellipse: 0.5,0.5,0.3,0.4\n- clip: two.mp4\n  box: 0.2,0.2,0.5,0.6\n"
    )
    return folder


@pytest.fixture(scope="module", autouse=True)
def _small():
    """Judge edits with a tiny random network, and measure the prior on few pictures."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("soundini_lab.judge.Judge.from_pretrained", small_judge)
        patch.setattr("soundini_lab.prior._COMPOSITES_PER_CLASS", 1)
        patch.setattr("soundini_lab.prior.SAMPLED_STEPS", 2)
        yield


def run_command(data, folder, *more, settings=SETTINGS):
    asked = ["evaluate", "embedded", str(data), "--run", str(folder / "run")]
    asked += ["-o", str(folder / "docs" / "page.md"), "--models", "debug"]
    asked += ["--clips", str(data / "clips.yaml"), *more]
    return main([*asked, *(word for s in settings for word in ("--set", s))])


@pytest.fixture
def evaluate(data, tmp_path, capsys):
    """The command on made-up media with the tiny random models: exit code, stderr."""

    def call(*more, settings=SETTINGS):
        return run_command(data, tmp_path, *more, settings=settings), capsys.readouterr().err

    return call


@pytest.fixture(scope="module")
def finished(data, tmp_path_factory, shared_home):
    """The folder of a whole evaluation."""
    folder = tmp_path_factory.mktemp("finished")
    assert run_command(data, folder, "--baseline", "debug") == 0
    return folder


@pytest.fixture
def measured(finished, tmp_path):
    """A copy of its results, without the page."""
    shutil.copytree(finished / "run", tmp_path / "run")


def results(folder):
    return [json.loads(path.read_text()) for path in (folder / "run").glob("*.json")]


def test_the_page_has_the_results(finished):
    page = (finished / "docs" / "page.md").read_text()
    found = results(finished)
    parts = [item["made_by"]["part"] for item in found]
    counts = {"judge": 1, "spaces": 2, "edits": 4, "loudness": 2, "coherence": 2, "prior": 2}
    assert Counter(parts) == counts
    assert page.count("| yes |") + page.count("| **no** |") == 7
    assert "Warp error of the edit as a multiple of the source's" in page
    for figures in (item for item in found if item["made_by"]["part"] == "prior"):
        assert not figures["seen"]
        assert all(0 < v < 10 for row in figures["losses"].values() for v in row.values())
    for figures in (item for item in found if item["made_by"]["part"] == "edits"):
        assert len(figures["before"]) == len(figures["after"]) == 3
        assert 0 <= min(figures["after"]) <= max(figures["after"]) <= 1
    images = finished / "docs" / "images" / "evaluation"
    for line in page.splitlines():
        for name in (part.split(")")[0] for part in line.split("](images/evaluation/")[1:]):
            with Image.open(images / name) as picture:
                assert picture.mode == "P"
    assert {p.name for p in images.iterdir()} >= {
        "sound-fire.png",
        "sound-sea.png",
        "prior.png",
        "all.png",
    }
    assert str(finished) not in page


@pytest.mark.usefixtures("measured")
def test_finished_items_are_not_measured_again(evaluate, tmp_path, monkeypatch):
    assert evaluate("--part", "edits")[0] == 0
    page = (tmp_path / "docs" / "page.md").read_text()

    def refuse(*_, **__):
        raise AssertionError("edited again")

    monkeypatch.setattr(SoundEditor, "__call__", refuse)
    assert evaluate("--part", "edits")[0] == 0
    assert (tmp_path / "docs" / "page.md").read_text() == page
    with pytest.raises(AssertionError, match="edited again"):
        evaluate("--part", "edits", settings=(*SETTINGS, "seed=1"))


@pytest.mark.usefixtures("measured")
def test_only_clips_that_may_be_published_are_shown(evaluate, tmp_path):
    settings = (*SETTINGS, 'shown=["two"]')
    assert evaluate("--part", "edits", settings=settings)[0] == 0
    images = tmp_path / "docs" / "images" / "evaluation"
    assert {p.name for p in images.iterdir()} == {
        "sound-fire.png",
        "sound-sea.png",
        "all.png",
    }
    with Image.open(images / "all.png") as sheet:
        assert sheet.height < 2 * HEIGHT  # a row for one clip
    page = (tmp_path / "docs" / "page.md").read_text()
    assert page.count("| one |") == 1


@pytest.mark.usefixtures("measured")
def test_no_photographs_are_shown_if_only_some_clips_may_be_published(evaluate, tmp_path):
    sheet = tmp_path / "docs" / "images" / "evaluation" / "prior.png"
    heights = []
    for settings in (SETTINGS, (*SETTINGS, 'shown=["two"]')):
        assert evaluate("--part", "prior", settings=settings)[0] == 0
        with Image.open(sheet) as picture:
            heights.append(picture.height)
    assert heights[0] == 3 * heights[1], "sources and composites are gone"


@pytest.mark.parametrize(
    ("more", "settings", "words"),
    [
        (["--clips", "nowhere.yaml"], (), "nowhere.yaml"),
        (["--models", "nowhere"], (), "nowhere"),
        ([], ("framez=3",), "framez"),
        ([], ('edit=["sampling.stepz=3"]',), "stepz"),
        (["-o", "page.html"], (), "page.html"),
        ([], ('shown=["three"]',), "three"),
    ],
)
def test_wrong_settings_are_refused_before_any_work(evaluate, tmp_path, more, settings, words):
    code, errors = evaluate(*more, settings=settings)
    assert code == 2
    assert words in errors
    assert len(errors.splitlines()) == 1
    assert not (tmp_path / "docs").exists()


def test_classes_without_a_prototype_are_never_the_nearest():
    embeds = torch.tensor([[1.0, 0.0], [0.8, 0.6], [-1.0, 0.0]])
    prototypes = class_means(embeds, torch.tensor([2, 2, 8]))
    torch.testing.assert_close(prototypes[2], torch.tensor([0.9487, 0.3162]), atol=1e-4, rtol=0)
    assert not prototypes[[0, 1, 3]].any()
    asked = torch.tensor([[0.0, 1.0], [0.0, -1.0]])
    assert nearest(asked, prototypes).tolist() == [2, 8]


def test_a_fading_recording_is_brought_to_a_constant_level():
    fading = np.geomspace(1, 0.1, 16000)
    noise = np.random.default_rng(0).standard_normal(16000)
    sound = Sound((fading * noise).astype(np.float32)[None], 8000)
    found = steady(sound, 0.5)
    first, last = (float(np.std(part)) for part in np.array_split(found.samples[0], 2))
    assert found.duration == pytest.approx(1.0)
    assert found.peak == pytest.approx(1.0)
    assert last == pytest.approx(first, rel=0.15)


def test_silence_is_not_amplified():
    samples = np.zeros((1, 8000), np.float32)
    samples[0, :4000:2] = 0.5
    found = steady(Sound(samples, 8000), 0.0)
    assert np.isfinite(found.samples).all()
    assert np.abs(found.samples[0, 4000:]).max() == 0


def test_the_loudest_part_is_found(tmp_path):
    samples = np.concatenate(
        [make.tone(1, level=0.1), make.tone(0.5, level=0.8), make.tone(1, level=0.1)], 1
    )
    make.write_sound(tmp_path / "a.wav", samples)
    sound, start = loudest_stretch(tmp_path / "a.wav", 0.4)
    assert 0.95 <= start <= 1.15
    assert sound.samples.shape[0] == 1
    assert loudest_stretch(tmp_path / "a.wav", 9)[1] == 0


def test_without_a_judge_the_other_figures_are_written(evaluate, tmp_path, monkeypatch):
    def missing(**_):
        raise ModelError("the judge is missing")

    monkeypatch.setattr("soundini_lab.judge.Judge.from_pretrained", missing)
    parts = ("--part", "judge", "--part", "edits", "--part", "loudness")
    code, errors = evaluate(
        *parts, settings=(*SETTINGS, 'sounds=["fire"]', 'loudness_sounds=["fire"]')
    )
    assert code == 0, errors
    page = (tmp_path / "docs" / "page.md").read_text()
    assert "Scene kept under fire" in page
    assert "| sound | change | strength |\n" in page
    assert "taken for" not in page
