import csv
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest
from PIL import Image
from scipy import stats

import media_factory as make
import paper_factory
import small_judge
from soundini import SoundEditor, SoundiniPipeline, load_preset
from soundini.cli import main
from soundini.config.presets import differing
from soundini.media.synthetic import sounds
from soundini.paper.pipeline.config import PipelineConfig
from soundini_lab import claim_cases, claim_edits, claims
from soundini_lab.claim_cases import CASES, RATE, davis_cases
from soundini_lab.claim_edits import FIRES, VARIANTS, Examiner

FIGURES = dict.fromkeys([*claims.METRICS, "swapped", "first_change", "misheard"], 0.0)


def test_the_interval_is_students():
    ours, others = np.random.default_rng(0).normal(size=(2, len(CASES))).tolist()
    mean, half = claims.paired_difference(ours, others)
    expected = stats.ttest_rel(ours, others).confidence_interval()
    assert (mean - half, mean + half) == pytest.approx(tuple(expected), abs=0.01)


def test_a_claim_holds_only_beyond_its_uncertainty_and_in_its_direction():
    def result(case, name):
        noise = (-1) ** case.seed
        ours = {"probability": 5, "warp": 5, "outside": -5, "motion": 0.1 + noise}
        return FIGURES | (ours if name == "soundini" else {})

    rows = claims.table({(c, name): result(c, name) for c in CASES for name in VARIANTS})

    def holds(words):
        return next(row for row in rows if words in row[0])[claims.HEADER.index("holds")]

    assert holds("the region show") == holds("keeps the background") == "yes"
    assert holds("lowers the warp error") == "**no**"
    assert holds("costs motion") == "unclear"


def test_misheard_recordings_are_counted_apart():
    results = {(seed, name): FIGURES for seed in range(5) for name in VARIANTS}
    for seed in range(5):
        results[seed, "soundini"] = FIGURES | {"misheard": seed < 2, "probability": int(seed >= 2)}
    row = dict(zip(*claims.table(results)[:2], strict=True))
    assert row["ours"] == "0.60"
    assert (row["heard rightly"], row["misheard"]) == ("+1.00 ± 0.00 (3)", "+0.00 ± 0.00 (2)")


def test_each_kind_of_edit_is_measured_once(home, tmp_path, monkeypatch):
    paper_factory.import_tiny_clip(home)
    monkeypatch.setattr(claim_cases, "WIDTH", 128)
    monkeypatch.setattr(claim_cases, "FRAMES", 6)
    few_steps = load_preset("paper-small").replace(sampling__steps=2, region__size=32)
    monkeypatch.setattr(
        claim_edits,
        "load_preset",
        lambda name: few_steps if name == "paper-small" else load_preset(name),
    )
    with pytest.warns(UserWarning, match="phrases stand in"):
        pipe = SoundiniPipeline.from_pretrained()
    pipe.config = pipe.config.replace(num_inference_steps=2, size=32)
    examiner = Examiner(pipe, small_judge.small_judge(), tmp_path)
    names = "soundini", "without L_SG", "Blended Diffusion", "fire"
    first = [examiner.task(CASES[0], name).finish() for name in names]
    assert all(figures.keys() >= FIGURES.keys() for figures in first[:-1])
    assert len({figures["warp"] for figures in first}) == len(names)
    assert first[0]["outside"] > 0
    assert not first[0]["misheard"]
    sounds.write_wav(tmp_path / "sea.wav", sounds.surf(3))
    mislabelled = replace(CASES[0], recordings=(("fire", tmp_path / "sea.wav"),))
    assert examiner.task(mislabelled, "source").finish()["misheard"]
    monkeypatch.setattr(SoundEditor, "__call__", None)
    monkeypatch.setattr(SoundiniPipeline, "__call__", None)
    assert [examiner.task(CASES[0], name).finish() for name in names] == first


def test_no_part_of_a_changing_sound_drowns_another():
    for case in CASES:
        levels = case.sound("changing", fps=0.5).reshape(2, 2 * RATE).std(1)
        assert levels == pytest.approx(levels[0], rel=0.01)


def test_the_frames_fall_on_the_loudest_moment_of_a_recording(tmp_path):
    bang = sounds.shower(5)
    bang.samples[:, : 4 * RATE] *= 0.01
    sounds.write_wav(tmp_path / "bang.wav", bang)
    case = replace(CASES[0], recordings=(("fire", tmp_path / "bang.wav"),))
    quiet, loud = case.sound("swelling", fps=0.5).reshape(2, 5, -1).std(2)
    assert loud[2] > 10 * loud.min()
    assert 20 * np.log10(loud / quiet) == pytest.approx(claim_cases.SWELL, abs=0.01)


def test_one_loss_is_turned_off_at_a_time():
    def recipe(variant):
        return claim_edits._recipe(CASES[0], variant, PipelineConfig())

    full, *others = map(recipe, FIRES.values())
    losses = ("sound", "directional", "flow", "background")
    assert [differing(other, full) for other in others] == [
        {f"guidance.lambda_{loss}": 0} for loss in losses
    ]
    for claim in claims.CLAIMS:
        if "without" in claim.other:
            ours, other = VARIANTS[claim.ours], VARIANTS[claim.other]
            assert other == replace(ours, off=claim_edits.WITHOUT[claim.other.split()[-1]])


def test_the_baselines_get_the_settings_of_the_pipeline():
    config = PipelineConfig(lambda_sound=7, num_inference_steps=5, perceptual="none")
    recipe = claim_edits._recipe(CASES[0], VARIANTS["Blended Diffusion"], config)
    assert (recipe.guidance.lambda_sound, recipe.sampling.steps) == (7, 5)
    assert recipe.guidance.augment.views == config.views.views


@pytest.fixture
def davis(tmp_path):
    """Two clips whose object moves to the right, and one without masks."""
    for clip in ("a", "b", "unmasked"):
        for number, frame in enumerate(make.moving_frames(6)):
            mask = Image.new("P", (96, 64))
            mask.putpalette([0, 0, 0, 0, 0, 128])
            mask.paste(1, (number, 16, number + 32, 48))
            files = {f"JPEGImages/480p/{clip}/{number:05}.jpg": Image.fromarray(frame)}
            if clip != "unmasked":
                files[f"Annotations/480p/{clip}/{number:05}.png"] = mask
            for name, picture in files.items():
                (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
                picture.save(tmp_path / name)
    return tmp_path


def test_clips_of_davis_come_with_a_box_around_the_mask_of_each_frame(davis):
    first, second = davis_cases(davis)
    assert first.kinds[0] != second.kinds[0]
    frames, masks = first.clip.read()
    assert frames.shape == (6, 320, 480, 3)
    assert (masks[::2, 100].argmin(1) - claim_cases.MARGIN).tolist() == [160, 170, 180]
    assert masks.max() == 1
    Image.new("L", (96, 64), 255).save(davis / "Annotations/480p/a/00002.png")
    assert repr(davis_cases(davis)[0]) != repr(first), "its edits are made again"


def test_a_recording_in_the_folder_replaces_the_synthetic_sound_of_its_kind(davis):
    before = davis_cases(davis)[0]
    (davis / "sounds/fire").mkdir(parents=True)
    sounds.write_wav(davis / "sounds/fire/own.wav", sounds.crackle(1.5, seed=9))
    after = davis_cases(davis)[0]
    assert repr(after) != repr(before), "its edits are made again"
    assert after.sound("steady", 8).shape == before.sound("steady", 8).shape
    assert not np.allclose(
        after.excerpt("fire", 1, peak_at=0), before.excerpt("fire", 1, peak_at=0)
    )
    assert np.array_equal(after.excerpt("sea", 1, peak_at=0), before.excerpt("sea", 1, peak_at=0))


@pytest.mark.parametrize(
    ("damage", "words"),
    [
        (Path.unlink, "fewer than two clips"),
        (lambda path: path.write_text("hello"), "is no picture"),
        (Image.new("L", (96, 64)).save, "a mask is empty"),
        (Image.new("L", (64, 64), 255).save, "another size"),
    ],
)
def test_a_damaged_folder_is_refused_before_any_work(davis, capsys, damage, words):
    damage(davis / "Annotations/480p/b/00004.png")
    assert main(["benchmark", "paper", "--data", str(davis), "--run", str(davis / "run")]) == 2
    assert words in capsys.readouterr().err
    assert not (davis / "run").exists()


def test_the_command_replaces_its_own_table_and_picture(davis, monkeypatch):
    def examine(self, case, variant):
        edited = np.full((2, 8, 8, 3), 255 * (variant.method == "pipeline"), np.uint8)
        return FIGURES | {"shown": {"edited": edited, "region": np.ones((2, 8, 8), bool)}}

    pipe = SimpleNamespace(
        config=PipelineConfig(), to=lambda _: pipe, set_progress_bar_config=lambda **_: None
    )
    monkeypatch.setattr(SoundiniPipeline, "from_pretrained", lambda: pipe)
    monkeypatch.setattr("soundini_lab.judge.Judge.from_pretrained", small_judge.small_judge)
    monkeypatch.setattr(Examiner, "_examine", examine)
    command = ["benchmark", "paper", "--data", str(davis), "--run", str(davis)]
    page = davis / "claims.md"
    page.write_text("| claim | measured | with | without | difference | holds |\n")
    assert main(command) == main(command) == 0
    assert page.read_text().count("| unclear |") == len(claims.CLAIMS)
    assert "paper --run FOLDER --data DATA`: 2 cases" in page.read_text()
    assert (davis / "claims.png").is_file()
    pairs = list(csv.DictReader((davis / "edits/pairs.csv").read_text().splitlines()))
    ours_above = [pair["above"] == "soundini" for pair in pairs]
    assert 0 < sum(ours_above) < len(pairs) == 2 * len(claim_edits.BASELINES)
    pictures = [np.asarray(Image.open(davis / "edits/pairs" / pair["picture"])) for pair in pairs]
    assert [picture[0].all() for picture in pictures] == ours_above
    page.write_text("my notes")
    assert main(command) == 2
