"""A command that takes several files names each bad one, and goes on."""

import json

import pytest

import media_factory as make

pytestmark = pytest.mark.long


def test_hear(run, tmp_path):
    good = make.write_sound(tmp_path / "good.wav", make.tone(1))
    silent = make.write_sound(tmp_path / "silent.wav", 0 * make.tone(1))
    (damaged := tmp_path / "damaged.wav").write_bytes(b"damaged")
    bad = silent, damaged, tmp_path / "missing.wav", make.write_video(tmp_path / "mute.mp4", 2)
    code, out, err = run("hear", *bad, good, "--json")
    assert (code, json.loads(out)["file"]) == (2, str(good))
    assert [err.count(str(path)) for path in bad] == [1] * len(bad)
    assert run("hear", *bad, "--plot", tmp_path / "plot.png")[0] == 2
    assert not (tmp_path / "plot.png").exists()


def test_weights_import(run, tmp_path):
    (damaged := tmp_path / "damaged.pt").write_bytes(b"damaged")
    good, missing = tmp_path / "good.safetensors", tmp_path / "missing.pt"
    assert run("weights", "make-random", "--layout", "lpips_vgg_lins", "-o", good)[0] == 0
    code, out, err = run("weights", "import", missing, tmp_path)
    assert code == 2
    assert "lpips_vgg_lins" in out
    assert err.count(str(damaged)) == err.count(str(missing)) == 1
