"""An edit that changes no frame says so, whatever the cause."""

import numpy as np
import pytest

import media_factory as make
from soundini import SoundEditor
from soundini.main import main

pytestmark = pytest.mark.long
SAID = "has changed no frame"


@pytest.mark.parametrize("weight", [0.004, 1])
def test_arrays_under_a_faint_mask(weight, recwarn):
    frames, mask = np.stack([make.texture(48, 64)] * 2), np.full((48, 64), weight, np.float32)
    SoundEditor.from_pretrained()(frames, effect="night", mask=mask)
    assert sum(SAID in str(each.message) for each in recwarn) == (weight < 1)


@pytest.mark.parametrize(
    ("command", "output", "flags", "count"),
    [
        ("edit", "out.mp4", "--effect night", 1),
        ("edit", "out.mp4", "--text gold --box 9,9,30,30", 1),
        ("edit", "out.mp4", "--effect night --and --effect rain", 0),
        ("preview", "out.png", "--effect night", 1),
    ],
)
def test_commands_with_a_faint_level(command, output, flags, count, tmp_path, capsys):
    video = make.write_video(tmp_path / "in.mp4", 2)
    faint = ["--envelope", "0s:0.00001,9s:0.00001"]
    assert main([command, str(video), "-o", str(tmp_path / output), *faint, *flags.split()]) == 0
    assert capsys.readouterr().out.count(SAID) == count
