"""The same batch gives the same losses with any number of processes."""

import json
import shlex
import shutil
from pathlib import Path

import numpy as np
import pytest
import torch
from safetensors.torch import load_file
from torch.distributed.run import parse_args

import media_factory as make
import training_runs
from soundini.media.sound import load_sound
from two_processes import printed_by_forks


def test_two_processes_train_as_one(sounds, tmp_path):
    # Pure tones give flat patches, with which the rounding of some processors outgrows the bound.
    sounds, rng = Path(shutil.copytree(sounds, tmp_path / "data")), np.random.default_rng(0)
    for path in sorted(sounds.glob("*.wav")):
        tone = load_sound(path).samples
        make.write_sound(path, tone + rng.normal(0, 0.05, tone.shape).astype(np.float32))
    runs = training_runs.RUNS
    alone = {name: run(sounds, tmp_path / "alone" / name) for name, run in runs.items()}
    shared = json.loads(printed_by_forks(Path(training_runs.__file__), sounds, tmp_path / "shared"))
    for name, losses in alone.items():
        assert shared[name] == pytest.approx(losses, rel=1e-3), name
    assert shared["encoder"] == pytest.approx(alone["encoder"], rel=1e-5)
    a, b = (load_file(tmp_path / n / "encoder" / "last.safetensors") for n in ("alone", "shared"))
    for key, value in a.items():
        torch.testing.assert_close(b[key], value, rtol=1e-4, atol=1e-6)


def test_the_torchrun_command_of_the_docs_works():
    """Without the two dashes, torchrun would take ``--run`` as its own option."""
    words = shlex.split("--nproc-per-node 2 -m -- soundini train prior DATA --run FOLDER -o PRIOR")
    taken = parse_args(words)
    assert taken.training_script == "soundini"
    assert taken.training_script_args == words[5:]
    docs = (Path(__file__).parents[2] / "src" / "soundini_lab" / "README.md").read_text()
    commands = [line for line in docs.split("`") if line.strip().startswith("torchrun")]
    assert commands
    assert all("-m -- soundini" in command for command in commands)
