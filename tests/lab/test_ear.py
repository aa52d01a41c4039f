"""Training the ear, with a tiny random teacher."""

import subprocess
from dataclasses import replace

import numpy as np
import pytest
import torch
from safetensors.torch import load_file

from soundini.main import main
from soundini.media.synthetic.sounds import crackle, shower, write_wav
from soundini.sound.hearing.ear import Ear
from soundini.sound.hearing.network import WindowNetwork
from soundini.sound.hearing.table import read_table
from soundini_lab.ear.copies import without_copies
from soundini_lab.ear.corpus import Recording
from soundini_lab.ear.labels import labels_of
from soundini_lab.ear.mixtures import Mixtures
from soundini_lab.ear.network import EarNetwork
from soundini_lab.ear.sources import read_sources
from soundini_lab.ear.teacher import Teacher
from soundini_lab.field import RATE, coloured, compressed, normalised


@pytest.fixture
def teacher(monkeypatch):
    generator = torch.Generator().manual_seed(0)
    first = torch.randn(8, 1, 3, 3, generator=generator) / 3
    kernels = [first, *[torch.ones(8, 1, 3, 3) / 9, torch.eye(8)[..., None, None]] * 13]
    classifier = torch.randn(177, 8, generator=generator), torch.full([177], -8.0)
    made = Teacher([(kernel, torch.zeros(8)) for kernel in kernels], classifier)
    monkeypatch.setattr(Teacher, "read", lambda _: made)
    return made


@pytest.fixture
def train(sounds, tmp_path, monkeypatch):
    monkeypatch.setattr("soundini_lab.ear.sources._SYNTHETIC_SEEDS", ())
    monkeypatch.setattr("soundini_lab.ear.head._STEPS", 60)
    rows = ["repository,commit,licence,split"]
    for seed, split in enumerate(("train", "test")):
        (clone := tmp_path / "some" / split).mkdir(parents=True)
        write_wav(clone / "campfire.wav", crackle(2.0, seed=seed))
        (clone / "damaged.ogg").write_text("no sound")
        git = ["git", "-C", clone, "-c", "user.name=a", "-c", "user.email=a@b"]
        for words in ("init -q", "add .", "commit -qm sounds"):
            subprocess.run([*git, *words.split()], check=True)
        rows.append(f"some/{split},HEAD,CC0,{split}")
    (tmp_path / "sources.csv").write_text("\n".join(rows))
    monkeypatch.chdir(tmp_path)
    options = "--clones . --sources sources.csv --teacher yamnet.tflite --run run --set steps=3 --set batch=4 --set loaders=0"
    return lambda output: main(["train", "ear", str(sounds), *options.split(), "-o", output])


@pytest.mark.usefixtures("teacher")
def test_a_training_writes_an_ear_resumes_and_hears_no_test_recording(train, tmp_path, monkeypatch):
    splits, begin = set(), Mixtures.__init__

    def spy(mixtures, recordings, *more):
        splits.update(each.split for each in recordings)
        begin(mixtures, recordings, *more)

    monkeypatch.setattr(Mixtures, "__init__", spy)
    assert train("first.safetensors") == train("again.safetensors") == 0
    assert "test" not in splits
    assert len((tmp_path / "run" / "log.csv").read_text().splitlines()) == 1 + 3
    torch.testing.assert_close(load_file("first.safetensors"), load_file("again.safetensors"))
    shares = Ear(tmp_path / "first.safetensors")(crackle(1.0).samples[0], np.zeros(1))
    assert shares.sum() == pytest.approx(1, abs=1e-4)


def test_a_wrong_teacher_or_list_is_refused_in_one_line(train, tmp_path, capsys):
    assert train("ear.safetensors") == 2
    assert "yamnet.tflite is not YAMNet" in capsys.readouterr().err
    (tmp_path / "sources.csv").write_text("repository\nsome/train")
    assert train("ear.safetensors") == 2
    assert "is no list of sources" in capsys.readouterr().err


@torch.no_grad()
def test_opencv_computes_what_was_trained(teacher):
    windows = torch.randn(3, 96, 80, generator=torch.Generator().manual_seed(0))
    network = EarNetwork(teacher(windows))
    for _ in range(20):  # for the statistics of the batch norms
        network(windows)
    weights = {name: value.numpy() for name, value in network.state_dict().items()}
    expected = network.eval()(windows)[0]
    assert expected.std(0).mean() > 0.01
    np.testing.assert_allclose(WindowNetwork(weights)(windows.numpy()), expected, atol=1e-3)


def test_no_copy_or_other_part_of_a_test_recording_is_learned(tmp_path):
    rng, fire = np.random.default_rng(0), crackle(4.0).samples[0]

    def recording(name, waveform, side=1):
        samples = (32_000 * normalised(waveform)).astype(np.int16)
        return Recording(name, name, "train", ("Fire",), samples, rng.normal(side, 0.4, 64), None)

    recordings = [
        replace(recording("4-123-A-12.wav", fire), split="test"),
        recording("copy.mp3", compressed(coloured(fire[RATE:], rng), rng)),
        recording("1-123-B-6.wav", shower(1.0).samples[0], -2),
        recording("another.wav", crackle(4.0, seed=5).samples[0]),
    ]
    assert [x.name for x in without_copies(recordings, tmp_path)] == [
        "4-123-A-12.wav",
        "another.wav",
    ]


@pytest.mark.parametrize(
    ("origin", "path", "labels"),
    [
        ("a/b", "ambient/GlassBreak2.ogg", ("Shatter",)),
        ("a/b", "rain_and_thunder.mp3", ("Rain", "Thunder")),
        ("a/b", "magic/fire.ogg", ()),
        ("a/b", "audio/1-100032-A-0.wav", ("Dog",)),
        ("marc-moreaux/kitchen20", "audio/1-100032-A-0.wav", ("Mechanisms",)),
    ],
)
def test_a_path_gives_its_labels(origin, path, labels):
    assert labels_of(origin, path, 5, is_test=False) == labels
    assert {*labels} <= read_table().keys()


def test_every_source_is_pinned_and_nothing_proprietary_is_learned():
    for source in read_sources():
        assert len(source.commit) == 40
        assert source.split == "test" or "proprietary" not in source.licence
