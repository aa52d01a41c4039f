"""The plan that the page shows is that of the take. CLIP is tiny and random here."""

import re
from contextlib import closing

import numpy as np
import pytest
from PIL import ExifTags, Image

import media_factory as make
from soundini.editing.plan import PlannedPassage
from soundini.main import main
from soundini.media.synthetic.sounds import crackle, surf
from soundini.sound.hearing.ear import Ear
from soundini.sound.hearing.pictures import table_pictures
from soundini.sound.hearing.table import read_table
from soundini.sound.track.deciding import said_shares
from soundini.sound.track.guesses import Guess
from soundini.web import picture_sheet
from soundini.web.form import EditForm
from soundini.web.limits import OWN_MACHINE
from soundini.web.service import EditService
from thinning import extra

from .conftest import ME


@pytest.fixture
def files(tmp_path):
    samples = np.hstack([crackle(2.0).samples[:1], surf(2.0).samples[:1]])
    clip = make.write_video(tmp_path / "field.mp4", [make.field()] * 8, fps=2)
    return {"video": clip, "sound": make.write_sound(tmp_path / "take.wav", samples, 44_100)}


@pytest.fixture
def plan(files, tmp_path):
    with closing(EditService(tmp_path / "own", OWN_MACHINE)) as service:
        ids = {n: service.uploads.keep(ME, n, x.read_bytes(), x.name) for n, x in files.items()}
        yield lambda **fields: service.plan(ME, EditForm(**ids, **fields))


@pytest.mark.long
@pytest.mark.parametrize(
    "asked",
    [
        {},
        {"heard_as": "0s:birdsong,1s:chirp,2s:none,3s:cricket"},
        extra({"heard_as": "0s:music,2s:train"}),
        extra({"heard_as": "gurgling"}),
        {"region": "sky"},
    ],
)
def test_the_command_prints_the_plan_of_the_page(
    plan, files, asked, installed, monkeypatch, capsys, tmp_path
):
    passages = [  # without CLIP
        PlannedPassage(**dict(each) | {"shown": Guess(**dict(each.shown))})
        for each in plan(**asked)
    ]
    foreseen = [f"{x.begin:.1f} to {x.end:.1f} s  {x}" for x in passages]
    monkeypatch.setenv("SOUNDINI_HOME", str(installed))
    options = [f"--{name.replace('_', '-')}={value}" for name, value in asked.items()]
    command = ["edit", files["video"], "-s", files["sound"], "-o", tmp_path / "out.mp4"]
    assert main([*map(str, command), *options, "--preset", "pipeline", "--dry-run"]) == 0
    assert [x.strip() for x in capsys.readouterr().out.splitlines() if "→" in x] == foreseen != []


@pytest.mark.long
@pytest.mark.parametrize(
    ("options", "seconds"),
    [
        extra("--preset pipeline --during 1s-3s", ["1.0 to 3.0"]),
        ("--preset pipeline --during 0s-1s,3s-4s", ["0.0 to 1.0", "3.0 to 4.0"]),
        ("--preset pipeline --sound-at 1.5s", ["1.5 to 4.0"]),
        ("--preset pipeline --during 1s-3s --text lava", ["1.0 to 3.0"]),
        (
            "--preset pipeline --heard-as 0s:explosion,1s:none",
            ["0.0 to 2.2", "2.2 to 4.0"],
        ),
        ("--during 1s-3s --heard-as 0s:fire,1s:sea", ["1.0 to 2.0", "2.0 to 3.0"]),
    ],
)
def test_the_printed_plan_has_the_times_of_the_film(
    files, options, seconds, installed, monkeypatch, capsys, tmp_path
):
    monkeypatch.setenv("SOUNDINI_HOME", str(installed))
    said = [] if "--heard-as" in options or "--text" in options else ["--heard-as", "fire"]
    command = ["edit", files["video"], "-s", files["sound"], "-o", tmp_path / "out.mp4"]
    dry = ["--dry-run"] if "pipeline" in options else []
    assert main([*map(str, command), *options.split(), *said, *dry]) == 0
    assert re.findall(r"^ +(\S+ to \S+) s  ", capsys.readouterr().out, re.MULTILINE) == seconds


@pytest.mark.long
def test_only_an_effect_with_the_same_subject_is_a_sketch(plan):
    found = plan(heard_as="0s:birdsong,1s:sea,2s:cricket,3s:none")
    assert [(x.sketch, x.place) for x in found] == [
        ("", "ground"),
        ("sea", "ground"),
        ("", "sky"),
        ("", ""),
    ]
    assert found[0].guesses[0].name == "fire", "the ear's guesses stay on offer"


def test_the_word_of_each_picture_asks_for_it():
    table = read_table()
    for picture in table_pictures():
        shares = said_shares(picture.word, [0.0], table, [], ())
        assert [*table][shares.argmax()] in picture.classes


def test_a_longer_talk_hides_no_sound_that_has_to_be_sampled(files, tmp_path, monkeypatch):
    def shares(ear, _, times, __):
        return np.float32(np.where(times < 1.5, "Frog", "Speech")[:, None] == ear.classes)

    monkeypatch.setattr(Ear, "__call__", shares)
    with closing(EditService(tmp_path / "own", OWN_MACHINE)) as service:
        ids = {n: service.uploads.keep(ME, n, x.read_bytes(), x.name) for n, x in files.items()}
        assert service.hear(ME, EditForm(**ids)).undrawn == "Frog"


def test_choosing_blossom_brings_no_birds():
    (blossom,) = (each for each in table_pictures() if each.phrase == "pink cherry blossom")
    shares = said_shares(blossom.word, [0.0], read_table(), [], ())
    assert [*read_table().values()][shares.argmax()].effect == "sampled"


def test_the_sheet_shows_the_pictures_of_todays_table():
    with Image.open(picture_sheet.SHEET) as sheet:
        made_of = sheet.getexif()[ExifTags.Base.ImageDescription]
    assert made_of == picture_sheet.fingerprint(), "run bench/picture_sheet.py"
    assert picture_sheet.SHEET.stat().st_size <= 400_000
