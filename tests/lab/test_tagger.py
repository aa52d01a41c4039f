"""The tagger's data and training, with an imitated teacher, and its weights in OpenCV."""

import io
import subprocess
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
import soundfile
import torch
from tagger.data import Clip, Names, is_for_measuring, load_clips
from tagger.ear_windows import OUTPUTS, EarWindows
from tagger.sources import RATE, Repository, decode, files_of, prepare, read_sources
from tagger.teacher import FEATURES, PATCH, Teacher
from tagger.training import (
    RECIPE,
    WEIGHTS_FILE,
    TaggerNetwork,
    TaggerRecipe,
    effect_logits,
    train_tagger,
)
from tagger.windows import Targets, Windows
from train_ear import fit_head

from soundini.errors import ConfigError, MediaError, ModelError
from soundini.hearing.mel import log_mel
from soundini.hearing.table import read_table
from soundini.hearing.tagger import Tagger
from soundini.media.synthetic.synthetic import SYNTHETIC
from soundini_lab.recipes import load_train_recipe

TABLE = read_table()
CLASSES = list(TABLE)


class ImitatedTeacher(Teacher):
    """Hears a train in everything."""

    def __init__(self) -> None:
        self.classes = CLASSES

    def __call__(self, samples: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        patches = -(-len(samples) // PATCH)
        scores = np.zeros((patches, len(CLASSES)), np.uint8)
        scores[:, CLASSES.index("Train")] = 200
        return scores, np.random.default_rng(patches).integers(0, 99, (patches, FEATURES), np.uint8)


def noise(seed: int, seconds: float = 4.0, *, skipped: float = 0.0, level: float = 0.2) -> bytes:
    samples = level * np.random.default_rng(seed).standard_normal(int(seconds * RATE))
    file = io.BytesIO()
    soundfile.write(file, samples[int(skipped * RATE) :], RATE, format="WAV")
    return file.getvalue()


def repository(clones: Path, name: str, split: str, files: dict[str, bytes]) -> Repository:
    folder = clones / name
    folder.mkdir(parents=True)
    for path, content in files.items():
        (folder / path).write_bytes(content)
    git = ["git", "-C", str(folder), "-c", "user.name=a", "-c", "user.email=a@example.org"]
    for command in (["init"], ["add", "."], ["commit", "--no-gpg-sign", "-m", "Add sounds"]):
        subprocess.run([*git, *command], check=True, capture_output=True)
    return Repository(name, "HEAD", "none stated", split)


@pytest.fixture(scope="module")
def clips(tmp_path_factory: pytest.TempPathFactory) -> list[Clip]:
    top = tmp_path_factory.mktemp("tagger")
    (top / "fire.wav").write_bytes(noise(0))
    (top / "sounds.csv").write_text("path,label\nfire.wav,fire\n", encoding="utf-8")
    game = {
        "knock.wav": noise(1, 0.3),
        "unknown.wav": noise(2),
        "2-1234-A-7.wav": noise(3),
        "damaged.ogg": b"no sound",
    }
    held_out = {"rain.wav": noise(4, 5.0), "campfire.wav": noise(0, level=0.1)}
    sources = [
        repository(top, "a/game", "train", game | {"copy.wav": noise(4, 5.0, skipped=0.51)}),
        repository(top, "b/app", "test", held_out),
    ]
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("tagger.sources.SYNTHETIC", {"gust": SYNTHETIC["gust"]})
        patch.setattr("tagger.sources.SYNTHETIC_SEEDS", [100])
        list(prepare(sources, top, top, ImitatedTeacher(), top / "cache"))
    return load_clips(top / "cache", sources, top, CLASSES)


def test_copies_and_sets_for_measuring_are_kept_out_of_the_training(clips: list[Clip]):
    assert {(Path(clip.name).name, clip.split, clip.labels) for clip in clips} == {
        ("fire.wav", "train", ("Fire",)),
        ("knock.wav", "train", ("Knock",)),
        ("unknown.wav", "train", ()),
        ("rain.wav", "test", ("Rain",)),
        ("100.wav", "train", ("Wind",)),
    }


@pytest.mark.parametrize(
    ("path", "labels"),
    [
        ("a/b/sfx/GlassBreak2.ogg", ("Shatter",)),
        ("a/b/train.wav", ("Train",)),
        ("a/b/wind-chimes.mp3", ("Wind chime",)),
        ("a/b/rain_and_thunder.mp3", ("Rain", "Thunder")),
        ("a/b/weapons/laser_fire.wav", ()),
        ("a/b/music/rain.ogg", ("Music",)),
        ("a/b/audio/1-100032-A-48.wav", ("Fireworks",)),
    ],
)
def test_names_give_labels(path: str, labels: tuple[str, ...]):
    assert Names()(path, 10.0) == labels


def test_the_rules_name_only_classes_of_the_table():
    names = Names()
    assert len(names.esc_50) == 50
    assert {*names.classes, *names.esc_50} <= set(TABLE)


def test_sets_for_measuring_are_known_by_their_names():
    assert is_for_measuring("x/fold1/7061-6-0-0.wav")
    assert is_for_measuring("x/esc50/dog.wav")
    assert not is_for_measuring("esc10/010 - Fire crackling/1-17150-A.ogg")


def test_every_source_is_listed_once_with_its_commit_and_licence():
    sources = read_sources()
    assert len({source.repository for source in sources}) == len(sources)
    assert {source.split for source in sources} == {"train", "dev", "test"}
    assert all(len(source.commit) == 40 and source.licence for source in sources)
    assert all(s.split == "test" for s in sources if is_for_measuring(s.repository))


def test_silent_and_damaged_files_are_left_out():
    assert decode(noise(0, level=0)) is decode(b"") is None


def test_missing_inputs_say_what_to_do(tmp_path: Path):
    with pytest.raises(ConfigError, match="is not YAMNet"):
        Teacher(tmp_path / "yamnet.tflite")
    with pytest.raises(MediaError, match="clone https"):
        list(files_of(Repository("a/b", "0" * 40, "", "train"), tmp_path))
    with pytest.raises(ModelError, match="cannot load"):
        Tagger(tmp_path / WEIGHTS_FILE)


def test_a_label_overrules_the_teacher(clips: list[Clip]):
    targets, patches = Targets(TABLE), np.arange(2)
    fire = next(clip for clip in clips if clip.labels == ("Fire",))
    for clip, name, effect in (
        (fire, "Fire", "fire"),
        (replace(fire, labels=()), "Train", "sampled"),
    ):
        scores, shares = targets(clip, patches)
        assert (CLASSES[scores.argmax()], targets.effects.names[shares.argmax()]) == (name, effect)


def test_windows_are_finite_and_follow_the_seed(clips: list[Clip]):
    recipe = load_train_recipe(TaggerRecipe, RECIPE)
    windows = Windows(clips, Targets(TABLE), recipe.shares, recipe.mixtures)
    one, two = (windows.draw(64, np.random.default_rng(0)) for _ in range(2))
    assert all(np.isfinite(a).all() and (a == b).all() for a, b in zip(one, two, strict=True))


def test_the_windows_of_the_second_ear_follow_the_seed(clips: list[Clip]):
    knock = next(clip for clip in clips if clip.labels == ("Knock",))
    assert len(knock.waveform()) == round(0.3 * RATE)
    windows = EarWindows([*clips, *(replace(knock, labels=(n,)) for n in ("Speech", "Thunder"))])
    for seed in range(12):
        (one, right), (two, _) = (windows.draw(np.random.default_rng(seed)) for _ in range(2))
        assert (one == two).all()
        assert 0 < np.abs(one).max() <= 1
        assert set(right) <= set(OUTPUTS)


def test_the_small_part_of_esc_50_counts_as_that_too(clips: list[Clip]):
    assert replace(clips[0], name="esc10/010 - Fire crackling/1-17150-A.ogg").is_of_esc
    assert not clips[0].is_of_esc


def test_the_head_of_the_second_ear_reads_inputs_as_they_are():
    right = np.eye(len(OUTPUTS), dtype=bool)
    inputs = np.concatenate([50 + 9 * right, 0 * right], 1, dtype=np.float32)
    head = fit_head(inputs, right)
    assert ((inputs @ head["weight"].T + head["bias"]).argmax(1) == right.argmax(1)).all()


def test_training_and_inference_agree_on_the_effects():
    effects = Targets(TABLE).effects
    logits = 3 * torch.randn(4, len(CLASSES), generator=torch.Generator().manual_seed(0))
    shares = effect_logits(logits, torch.from_numpy(effects.members)).softmax(1)
    np.testing.assert_allclose(effects.shares(logits.numpy()), shares, atol=1e-5)


def test_opencv_computes_what_torch_does(tmp_path: Path):
    network = TaggerNetwork(len(CLASSES)).eval()
    network.write(CLASSES, tmp_path / WEIGHTS_FILE)
    power = np.random.default_rng(0).exponential(size=(96, 128)).astype(np.float32)
    with torch.no_grad():
        logits, _ = network(torch.from_numpy(log_mel(power).T)[None])
    np.testing.assert_allclose(
        Tagger(tmp_path / WEIGHTS_FILE).tag(power).logits[0], logits[0], atol=5e-3
    )


def test_a_run_writes_a_small_listener_for_sounds_of_any_length(clips: list[Clip], tmp_path: Path):
    list(train_tagger(clips, TABLE, TaggerRecipe(steps=2, frozen=1, batch=4), tmp_path))
    assert (tmp_path / WEIGHTS_FILE).stat().st_size < 5e6
    tagger = Tagger(tmp_path / WEIGHTS_FILE)
    assert tagger.classes == tuple(CLASSES)
    for seconds in (0, 0.01, 50):
        shares = tagger(np.zeros(int(seconds * RATE), np.float32), np.array([-1.0, 0.3, 99.0]))
        assert shares.shape == (3, len(tagger.classes))
        np.testing.assert_allclose(shares.sum(1), 1, rtol=1e-4)
    assert len(tagger.tag(np.ones((96, 430), np.float32)).logits) == 20
