"""Which edits take the fine mattes, and what they say about it."""

import json
from pathlib import Path

import numpy as np
import pytest

import media_factory as make
from soundini import SoundEditor, edit_file, load_preset
from soundini.editing import inputs
from soundini.editing.request.record import Record
from soundini.main import main
from soundini.models.store import LARGE_PARSER, converted_file
from soundini.scene.large_parser import LargeParser
from soundini.scene.parts import PARTS

pytestmark = pytest.mark.long


@pytest.fixture(autouse=True)
def video(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    make.write_video(tmp_path / "in.mp4", [make.field()] * 3)


@pytest.fixture
def parsed(monkeypatch):
    """Install a large parser that sees ground in the lower half, and list its calls."""
    calls = []

    def parse(parser, picture):
        calls.append(parser)
        parts = np.zeros((len(PARTS), *parser.output_size(picture)[::-1]), np.float32)
        half = parts.shape[1] // 2
        parts[PARTS.index("building"), :half] = parts[PARTS.index("ground"), half:] = 1
        return parts

    converted_file(LARGE_PARSER).parent.mkdir(parents=True)
    converted_file(LARGE_PARSER).touch()
    monkeypatch.setattr(LargeParser, "parse_resized", parse)
    monkeypatch.setattr(LargeParser, "sees_tabletop", lambda parser: bool(calls.append(parser)))
    return calls


def mattes_of(options):
    assert main(["edit", *options.split(), "-o", "out.mp4"]) == 0
    return json.loads(Path("out.recipe.json").read_text())["request"]["recipe"]["mattes"]


@pytest.mark.parametrize(
    ("options", "wanted"),
    [
        ("--effect rain", "quick"),
        ("--effect rain --mattes fine", "fine"),
        ("--effect rain --region ground", "fine"),
        ("--effect sea", "fine"),
        ("--text lava", "fine"),
        ("--text lava --mattes quick", "quick"),
    ],
)
def test_the_output_and_the_recipe_say_which_ran(parsed, capsys, options, wanted):
    assert mattes_of(f"in.mp4 {options}") == wanted
    assert f"mattes      {wanted}\n" in capsys.readouterr().out
    assert bool(parsed) == (wanted == "fine")


@pytest.mark.parametrize(("effect", "is_fine"), [("rain", False), ("sea", True)])
def test_arrays_take_them_as_files_do(parsed, effect, is_fine):
    SoundEditor.from_pretrained()(np.stack([make.field()] * 2), None, effect=effect)
    assert bool(parsed) == is_fine


def test_a_sea_that_is_heard_is_planned_once_with_them(parsed, monkeypatch):
    planned, plan = [], inputs.plan_pass
    monkeypatch.setattr(inputs, "plan_pass", lambda *a, **k: planned.append(a) or plan(*a, **k))
    make.write_sound(Path("hum.wav"), make.tone(1.0))
    assert mattes_of("in.mp4 --sound hum.wav --heard-as sea --end 2") == "fine"
    assert len(planned) == 1


def test_a_batch_says_which_ran_and_redoes_quick_ones_only_when_asked(request, capsys):
    def run(*options):
        assert main(["batch", "rows.yaml", *options]) == 0
        return capsys.readouterr().out

    Path("rows.yaml").write_text(
        "{video: in.mp4, end: 2, effect: rain, rows: [{mattes: fine, name: a}, {region: ground}]}"
    )
    assert "mattes      quick\nwarning     the mattes are quick" in run()
    assert "0 done, 2 done before" in run()
    request.getfixturevalue("parsed")
    assert "1 done, 1 done before" in run()
    assert "1 done, 1 done before" in run("--again")
    assert Record.read(Path("in-rain.recipe.json")).request.recipe.mattes == "fine"
    assert "0 done, 2 done before" in run("--again")


def test_edit_file_warns_its_caller_that_they_are_missing():
    recipe = load_preset("fast").replace(mattes="fine")
    with pytest.warns(UserWarning, match="the mattes are quick") as caught:
        edit_file("in.mp4", output="out.mp4", effect="rain", recipe=recipe, end=2)
    assert caught[0].filename == __file__


@pytest.mark.parametrize("options", [{"effect": "sea"}, {"effect": "rain", "region": "ground"}])
def test_python_is_warned_where_they_would_have_been_chosen(options):
    with pytest.warns(UserWarning, match="the mattes are quick"):
        edit_file("in.mp4", output="out.mp4", end=2, **options)
    with pytest.warns(UserWarning, match="the mattes are quick"):
        SoundEditor.from_pretrained()(np.stack([make.field()] * 2), None, **options)


def test_ground_without_sam_is_warned_of(parsed):
    with pytest.warns(UserWarning, match="SAM is not downloaded"):
        edit_file("in.mp4", output="out.mp4", effect="sea", end=2)


def test_a_second_edit_parses_nothing(parsed):
    mattes_of("in.mp4 --text lava --region ground")
    parsed.clear()
    mattes_of("in.mp4 --text gold --region ground")
    assert not parsed


def test_mask_export_takes_them_for_a_region(parsed):
    assert main(["mask", "export", "in.mp4", "--region", "building", "-o", "masks"]) == 0
    assert parsed


def test_without_the_download_one_line_says_what_would_be_better(capsys):
    assert mattes_of("in.mp4 --effect rain") == "quick"
    assert "weights fetch" not in "".join(capsys.readouterr())
    assert mattes_of("in.mp4 --text lava") == "quick"
    assert "".join(capsys.readouterr()).count("weights fetch recommended") == 1
    assert mattes_of("in.mp4 --effect rain --mattes fine") == "quick"
    assert "warning     the mattes are quick" in capsys.readouterr().out
