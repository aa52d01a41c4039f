import csv
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest
from PIL import Image
from scipy import stats

import media_factory as make
import small_judge
from lawn import PERSON, WIDTH, parse_by_colour, view
from soundini import SoundiniPipeline, load_preset
from soundini.main import main
from soundini.media.synthetic import FILE, sounds
from soundini.models.priors.slim import SlimDenoiser
from soundini.sampling.methods.blended_diffusion import uncoupled
from soundini.sampling.methods.method import Loop
from soundini.sampling.pipeline.config import PipelineConfig
from soundini.sampling.pipeline.pipeline_soundini import denoise_stages
from soundini.scene.parser import SceneParser
from soundini_lab import claim_cases, claim_edits, claims
from soundini_lab.claim_cases import RATE, Case, DemoClip, davis_cases, read_film
from soundini_lab.claim_edits import AIDED, PLAIN, VARIANTS, Examiner, variants_of
from soundini_lab.claim_votes import CONTESTS, sign_test
from soundini_lab.steadiness import measure_film

CASES = [Case(DemoClip(FILE, 190), "fire", seed) for seed in range(3)]
FIGURES = dict.fromkeys(
    [*claims.METRICS, "swapped", "first_change", "soft_motion", "misheard"], 0.0
)


def test_the_interval_is_students():
    ours, others = np.random.default_rng(0).normal(size=(2, len(CASES))).tolist()
    mean, half = claims.paired_difference(ours, others)
    expected = stats.ttest_rel(ours, others).confidence_interval()
    assert (mean - half, mean + half) == pytest.approx(tuple(expected), abs=0.01)


def test_the_sign_test_is_the_binomial_one():
    for wins, losses in ((10, 2), (3, 8), (4, 4)):
        assert sign_test(wins, losses) == pytest.approx(stats.binomtest(wins, wins + losses).pvalue)


def test_a_claim_holds_only_if_it_is_certain_visible_and_in_its_direction(monkeypatch):
    def result(case, name):
        ours = {
            "probability": 5,
            "named": 1,
            "warp": 5,
            "outside": -0.1,
            "steadiness": 0.1 + (-1) ** case.seed,
        }
        shown = {"edited": np.full((2, 2), 9 * (name == AIDED), np.uint8), "region": np.eye(2) > 0}
        if name == "whole frame":
            return FIGURES | shown | {"probability": 0.02, "edited": shown["edited"] + 50}
        return FIGURES | shown | (ours if name in (AIDED, "changing") else {})

    monkeypatch.setattr(claims, "stored_frames", lambda _, figures: figures)
    rows = claims.table({(c, name): result(c, name) for c in CASES for name in VARIANTS}, Path())

    def holds(words):
        return next(row for row in rows if words in row[0])[claims.HEADER.index("holds")]

    assert holds("the region show") == holds("follows a changing sound") == "yes"
    assert holds("steadies the aided loop") == "**no**"
    assert holds("our temporal aids") == "unclear"
    assert holds("keeps the background") == holds("L_DSG") == "no visible effect"
    assert holds("a whole frame") == "not recognised"


def test_misheard_sounds_are_counted_in_each_part():
    results = {
        (case, name): {"misheard": name == "changing" and case.seed > 0}
        for case in CASES
        for name in variants_of(case)
    }
    counts = [row[1:] for row in claims.hearing_table(results)[1:]]
    assert counts == [["3", "0"], ["3", "0"], ["3", "0"], ["3", "2"], ["3", "0"]]


def test_a_frozen_film_is_steady_but_has_no_motion():
    still = np.stack([make.texture(96, 128)] * 3)
    moving = np.stack([np.roll(frame, 2 * i, 1) for i, frame in enumerate(still)])
    noise = np.random.default_rng(0).integers(256, size=still.shape, dtype=np.uint8)
    pairs = (still, still), (moving, still), (moving, moving), (noise, still)
    frozen, flowing, panned, flickering = (
        measure_film(*x, np.ones((3, 96, 128)), 10) for x in pairs
    )
    assert min(frozen["steadiness"], flowing["steadiness"]) > 0.9 > 2 * flickering["steadiness"]
    assert frozen["motion"] == panned["motion"] == 0
    assert flowing["motion"] == pytest.approx(20, rel=0.2)


@pytest.fixture(scope="module")
def pipe(installed):
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("SOUNDINI_HOME", str(installed))
        pipe = SoundiniPipeline.from_pretrained()
    pipe.config = pipe.config.replace(size=32, views__views=1, num_inference_steps=2)
    return pipe


def test_each_kind_of_edit_is_measured_once(davis, pipe, tmp_path, monkeypatch):
    config = pipe.config
    examiner, case = Examiner(pipe, small_judge.small_judge(), tmp_path), davis_cases(davis)[2]
    names = AIDED, f"{AIDED} without L_SG", PLAIN
    first = [examiner.figures(case, name) for name in names]
    assert all(
        figures.keys() >= FIGURES.keys() - {"soft_motion", "loud_motion"} for figures in first
    )
    assert len({figures["warp"] for figures in first}) == len(names)
    assert first[0]["outside"] > 0
    assert pipe.config is config
    assert not first[0]["misheard"]
    sounds.write_wav(tmp_path / "fire.wav", sounds.crackle(3))
    mislabelled = replace(case, recordings=(("sea", tmp_path / "fire.wav"),))
    assert examiner.figures(mislabelled, "source")["misheard"]
    no_sheep = replace(case, recordings=(("sheep", tmp_path / "fire.wav"),), other="sheep")
    assert examiner.figures(no_sheep, "other source")["misheard"]
    assert isinstance(pipe.pack.denoiser, SlimDenoiser), "the baselines sample with this pack"
    monkeypatch.setattr(SoundiniPipeline, "__call__", None)
    assert [examiner.figures(case, name) for name in names] == first


def test_no_part_of_a_changing_sound_drowns_another():
    for case in CASES:
        levels = case.sound("changing", fps=1.5).reshape(2, 2 * RATE).std(1)
        assert levels == pytest.approx(levels[0], rel=0.01)


def test_the_frames_fall_on_the_loudest_moment_of_a_recording(tmp_path):
    bang = sounds.shower(5)
    bang.samples[:, : 4 * RATE] *= 0.01
    sounds.write_wav(tmp_path / "bang.wav", bang)
    case = replace(CASES[0], recordings=(("fire", tmp_path / "bang.wav"),))
    steady, swelling = (
        case.sound(x, 24)[: RATE // 4 - 1].reshape(2, -1).std(1) for x in ("steady", "swelling")
    )
    assert steady.min() > 0.1
    assert 20 * np.log10(steady / swelling) == pytest.approx([claim_cases.SWELL_DB, 0], abs=0.01)


@pytest.mark.parametrize("case", [CASES[0], CASES[2]])
def test_the_loud_half_of_a_pushing_sound_is_the_one_that_is_measured_as_loud(case):
    levels = case.sound("pushing", claim_cases.STILL_FPS).reshape(2, -1).std(1)
    assert 20 * np.log10(levels.max() / levels.min()) == pytest.approx(
        claim_cases.PUSH_DB, abs=0.01
    )
    steps = np.repeat(np.where(levels == levels.max(), 4, 0), 3).cumsum()
    still = np.stack([make.texture(96, 128)] * 6)
    edited = np.stack([np.roll(still[0], step, 1) for step in steps])
    speeds = claim_edits._speeds(case, edited, still, np.ones((6, 96, 128)), 10)
    assert speeds == pytest.approx({"soft_motion": 0, "loud_motion": 40}, rel=0.2)


def test_one_loss_is_turned_off_at_a_time():
    for claim in claims.CLAIMS:
        if "without" in claim.other:
            ours, other = VARIANTS[claim.ours], VARIANTS[claim.other]
            assert other == replace(ours, off=claim_edits.WITHOUT[claim.other.split()[-1]])


def test_the_baselines_get_the_stages_and_the_start_of_the_loop(davis, pipe, tmp_path, monkeypatch):
    examiner, case = Examiner(pipe, small_judge.small_judge(), tmp_path), davis_cases(davis)[2]
    runs, loops = [], []

    def recorded(pipe, network, stages, start, *more, **named):
        runs.append((stages, start))
        return denoise_stages(pipe, network, stages, start, *more, **named)

    def recorded_loop(*given):
        loops.append(Loop(*given))
        return loops[-1]

    monkeypatch.setattr("soundini.sampling.pipeline.pipeline_soundini.denoise_stages", recorded)
    monkeypatch.setattr(claim_edits, "Loop", recorded_loop)
    monkeypatch.setitem(claim_edits._BASELINE_SETTINGS, "atlases__steps", 2)
    figures = [examiner.figures(case, name) for name in (PLAIN, *claim_edits.BASELINES)]
    assert len({each["warp"] for each in figures}) == 4
    assert all(each["first_change"] > 1 for each in figures)
    ((stages, start),) = runs
    assert len(loops) == 3
    for loop in loops:
        assert [(x.size, x.steps) for x in loop.stages] == [(x.size, x.steps) for x in stages]
        assert loop.stages[0].config.lambda_sound == stages[0].config.lambda_sound
        assert loop.start.frames.equal(start.frames)
        assert loop.start.timeline.targets.equal(start.timeline.targets)


def test_the_plain_loop_and_the_baselines_keep_only_the_aids_for_one_frame():
    aided = PipelineConfig.from_recipe(load_preset("pipeline"))
    plain = VARIANTS[PLAIN].configure(aided)
    (baseline,) = {VARIANTS[name].configure(aided) for name in claim_edits.BASELINES}
    of_a_file = PipelineConfig.from_recipe(uncoupled(load_preset("pipeline")))
    assert baseline == of_a_file.replace(views__shared=False)
    assert (plain.lambda_flow, plain.shared_start) == (aided.lambda_flow, True)
    assert VARIANTS[AIDED].configure(aided).follows_flow
    assert not plain.follows_flow
    assert (plain.colour_start, plain.key_flames, plain.size) == (True, True, aided.size)


@pytest.fixture
def davis(tmp_path, monkeypatch):
    """Three clips of a person on a lawn, and one that is too short."""
    monkeypatch.setattr(SceneParser, "parse_resized", parse_by_colour)
    monkeypatch.setattr(claim_cases, "WIDTH", WIDTH)
    for seed, (clip, count) in enumerate({"a": 11, "b": 6, "c": 6, "short": 5}.items()):
        (folder := tmp_path / "JPEGImages/480p" / clip).mkdir(parents=True)
        for number in range(count):
            Image.fromarray(view(seed=seed)).save(folder / f"{number:05}.jpg", quality=95)
    return tmp_path


def test_each_clip_gets_a_mask_that_suits_its_sound(davis):
    cases = davis_cases(davis)
    assert [case.kind for case in cases] == ["thunderstorm", "fire", "sea"]
    sky, place, ground = (read_film(case, "steady")[1].mean(0) for case in cases)
    assert min(sky[:20, 50:].mean(), ground[32:, 50:].mean()) > 0.95
    assert max(sky[32:].mean(), ground[:20].mean(), place[PERSON].mean()) < 0.05
    assert 0.1 < place.mean() < 0.2
    assert np.flatnonzero(place.any(1))[-1] > 40
    films = [read_film(cases[0], course) for course in ("steady", "changing")]
    assert [(len(frames), fps) for frames, _, fps in films] == [(6, 24), (6, 12)]
    Image.fromarray(view(up=1)).save(davis / "JPEGImages/480p/a/00002.jpg")
    assert repr(davis_cases(davis)[0]) != repr(cases[0]), "its edits are made again"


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


def test_other_sounds_go_to_the_sky_or_the_ground_if_they_have_recordings(davis):
    for kind in ("crickets", "birdsong"):
        (davis / "sounds" / kind).mkdir(parents=True)
        sounds.write_wav(davis / "sounds" / kind / "0.wav", sounds.crackle(1))
    cases = davis_cases(davis)
    assert [case.other for case in cases] == ["crickets", "birdsong", ""]
    assert ["other sound" in variants_of(case) for case in cases] == [True, True, False]
    sky, ground = (read_film(case, "other")[1].mean(0) for case in cases[:2])
    assert min(sky[:20, 50:].mean(), ground[32:, 50:].mean()) > 0.95


def write_pair(folder, *names):
    folder.mkdir(parents=True)
    for seed, name in enumerate(names):
        sounds.write_wav(folder / f"{name}.wav", sounds.crackle(1, seed=seed))


def test_a_clip_with_a_pair_of_its_own_is_edited_where_both_sounds_belong(davis):
    before = davis_cases(davis)
    write_pair(davis / "changes/a", "1-rooster", "2-crickets")
    write_pair(davis / "changes/b", "1-sheep", "2-fire")
    cases = davis_cases(davis)
    assert ["fresh pair" in variants_of(case) for case in cases] == [True, True, False]
    assert [case.kinds("pair") for case in cases[:2]] == [
        ("rooster", "crickets"),
        ("sheep", "fire"),
    ]
    assert repr(cases[0]) != repr(before[0]), "its edits are made again"
    sky, ground = (read_film(case, "pair")[1].mean(0) for case in cases[:2])
    assert min(sky[:20, 50:].mean(), ground[32:, 50:].mean()) > 0.95
    assert np.array_equal(cases[1].sound("changing", 3), before[1].sound("changing", 3))
    assert np.array_equal(cases[1].sound("pair", 3), cases[0].sound("pair", 3))


def test_with_the_true_classes_nothing_is_misheard(davis, pipe, tmp_path):
    write_pair(davis / "changes/a", "1-rooster", "2-crickets")
    examiner, case = Examiner(pipe, small_judge.small_judge(), tmp_path), davis_cases(davis)[0]
    names = "fresh pair", "fresh pair with the true classes"
    heard, told = (examiner.figures(case, name) for name in names)
    assert (heard["misheard"], told["misheard"]) == (True, False)
    assert heard["last_change"] != told["last_change"]


@pytest.mark.parametrize(
    "names", [["1-fire"], ["1-fire", "2-fire"], ["1-fire", "2-crickets"], ["fire", "sea"]]
)
def test_a_pair_needs_two_known_sounds_of_one_place(davis, capsys, names):
    write_pair(davis / "changes/b", *names)
    assert main(["benchmark", "paper", "--data", str(davis), "--run", str(davis / "run")]) == 2
    assert "needs two sounds such as 1-fire.wav" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("damage", "words"),
    [
        (Path.unlink, "fewer than two clips"),
        (lambda path: path.write_text("hello"), "is no picture"),
        (Image.new("L", (64, 64), 255).save, "another size"),
    ],
)
def test_a_damaged_folder_is_refused_before_any_work(davis, capsys, damage, words):
    for clip in "bc":
        damage(davis / f"JPEGImages/480p/{clip}/00004.jpg")
    assert main(["benchmark", "paper", "--data", str(davis), "--run", str(davis / "run")]) == 2
    assert words in capsys.readouterr().err
    assert not (davis / "run").exists()


def test_the_command_replaces_its_own_table_and_picture(davis, monkeypatch):
    def examine(self, case, variant):
        edited = np.full((2, 8, 8, 3), 255 * (variant == VARIANTS[AIDED]), np.uint8)
        return FIGURES, {"edited": edited, "region": np.ones((2, 8, 8), bool)}

    pipe = SimpleNamespace(
        config=PipelineConfig(), to=lambda _: pipe, set_progress_bar_config=lambda **_: None
    )
    monkeypatch.setattr(SoundiniPipeline, "from_pretrained", lambda: pipe)
    monkeypatch.setattr("soundini_lab.judge.Judge.from_pretrained", small_judge.small_judge)
    monkeypatch.setattr(Examiner, "_examine", examine)
    command = ["benchmark", "paper", "--data", str(davis), "--run", str(davis)]
    (davis / "real").mkdir()
    make.write_video(davis / "real/surf.mp4", make.moving_frames(6))
    page = davis / "claims.md"
    assert main(command) == main(command) == 0
    for claim in claims.CLAIMS:
        assert (claim.words in page.read_text()) == (
            VARIANTS[claim.ours].scenario not in ("other", "pair")
        )
    assert "paper --run FOLDER --data DATA`: 3 cases" in page.read_text()
    assert "| real surf |" in page.read_text()
    assert (davis / "claims.png").is_file()
    pairs = list(csv.DictReader((davis / "edits/pairs.csv").read_text().splitlines()))
    assert len(pairs) == 3 * len(CONTESTS)
    assert all(AIDED in {pair[side] for pair in pairs} for side in ("above", "below"))
    tops = {path.name: np.asarray(Image.open(path))[0] for path in davis.glob("edits/pairs/*")}
    votes = [f"{name};{'Above' if top.all() else 'below'}" for name, top in tops.items()]
    (davis / "edits/votes.csv").write_text("\n".join(["picture;vote", *votes]), "utf-8-sig")
    assert main(command) == 0
    assert page.read_text().count("| 3 | 0 | 0 | 0.250 |") >= sum(
        AIDED in each for each in CONTESTS
    )
    (davis / "edits/votes.csv").write_text(f"{pairs[0]['picture']},left")
    assert main(command) == 2
    (davis / "edits/votes.csv").unlink()
    page.write_text("my notes")
    assert main(command) == 2
