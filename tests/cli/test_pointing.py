"""A photograph, a place, a size and times on the command line."""

import json
import re

import numpy as np
import pytest
from PIL import Image

import media_factory as make


@pytest.mark.long
def test_each_sound_has_its_own_and_a_photograph_is_previewed(run, sound, out, tmp_path):
    photo = make.write_image(tmp_path / "field.jpg", make.field()[::2, ::2])
    options = [photo, "--effect", "fire", "--place", "0.3,0.8@0.2s", "--size", "1.5"]
    options += ["--and", "--sound", sound, "--effect", "impact", "--times", "0.2"]
    code, told, _ = run("edit", *options, "-o", out)
    assert (code, "(13 frames)" in told) == (0, True)
    request = json.loads(out.with_suffix(".recipe.json").read_text())["request"]
    first, second = request["recipe"], request["also"][0]["recipe"]
    assert (first["effect"]["place"], first["effect"]["settings"]) == (
        "0.3,0.8@0.2s",
        {"size": 1.5},
    )
    assert (first["sound"]["times"], second["sound"]["times"]) == ("auto", "0.2")
    assert second["effect"]["place"] == ""
    assert run("edit", *options, "-o", out, "--dry-run")[0] == 0
    assert run("preview", *options, "-o", tmp_path / "preview.png")[0] == 0
    assert run("mask", "preview", photo, "--box", "8,8,20,20", "-o", tmp_path / "mask.png")[0] == 0
    with Image.open(tmp_path / "preview.png") as strip:
        assert strip.width >= 80


@pytest.mark.long
def test_a_preview_shows_a_hit_before_it_has_faded(run, tmp_path):
    seconds = np.arange(32000) / 16000
    swelling = np.interp(seconds, (0.5, 0.51, 0.8, 0.9), (0, 0.15, 0.3, 0))
    noise = np.random.default_rng(0).uniform(-1, 1, len(seconds))
    sound = make.write_sound(tmp_path / "a.wav", swelling * noise[None], 16000)
    video = make.write_video(tmp_path / "a.mp4", 20, fps=10)
    options = ["--sound", sound, "--effect", "impact", "-o", tmp_path / "a.png"]
    assert re.search("frame [567] of", run("preview", video, *options)[1])
