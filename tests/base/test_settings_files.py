"""Texts, tables, numbers and times as people type them and as their programs save them."""

from fractions import Fraction

import pytest

from soundini.base.settings_files import (
    parse_number,
    parse_seconds,
    parse_table,
    read_json,
    read_text,
    read_yaml,
)
from soundini.config.parsing import (
    parse_band,
    parse_bytes,
    parse_heard_as,
    parse_moment,
    parse_points,
    parse_time,
    read_curve,
)
from soundini.config.presets import override
from soundini.config.recipe import Recipe
from soundini.errors import ConfigError


@pytest.mark.parametrize(
    ("text", "moment"),
    [("48", 48), ("0.75", Fraction(3, 4)), ("0,75", Fraction(3, 4)), ("0:02", 2), ("500 ms", 0.5)],
)
def test_a_moment_is_a_frame_or_a_time(text, moment):
    assert parse_moment(text) == moment


@pytest.mark.parametrize("text", ["2.0", "48.0", "-1", "50%"])
def test_what_may_be_a_frame_or_a_time_is_refused(text):
    with pytest.raises(ValueError, match="neither a frame"):
        parse_moment(text)


@pytest.mark.parametrize(
    ("text", "seconds"), [("-250ms", -0.25), ("0:01.5", 1.5), ("\u22120,5", -0.5), ("-0:01", -1)]
)
def test_a_sound_is_moved_by_any_form_of_time(text, seconds):
    assert override(Recipe(), [f"sound.offset={text}"]).sound.offset == seconds


@pytest.mark.parametrize(
    "setting", ["output.audio=Mix", "method=Drawn", "sound.envelope=Onset", "compute.chunk=AUTO"]
)
def test_capital_letters_do_not_matter_in_a_choice(setting):
    assert override(Recipe(), [setting]) == override(Recipe(), [setting.lower()])


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-32"])
def test_encodings_of_windows_editors(tmp_path, encoding):
    path = tmp_path / "a.json"
    path.write_bytes('{\r\n"a": "한 é"\r\n}'.encode(encoding))
    assert read_text(path) == '{\n"a": "한 é"\n}'
    assert read_json(path) == read_yaml(path) == {"a": "한 é"}


@pytest.mark.parametrize("text", ["", "{}", "a", "# coding: latin-1\né", "§¶\x01¿" * 900, "+/v8-"])
@pytest.mark.parametrize("encoding", ["utf-8", "utf-16"])
def test_no_encoding_is_guessed_from_how_a_text_looks(tmp_path, text, encoding):
    (tmp_path / "a.txt").write_bytes(text.encode(encoding))
    assert read_text(tmp_path / "a.txt") == text


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be"])
def test_a_spreadsheet_with_semicolons_and_a_byte_order_mark(tmp_path, encoding):
    (tmp_path / "a.csv").write_bytes(
        "\ufeffTime;Value;Note\r\n0;0;é\r\n1,5;1;\r\n".encode(encoding)
    )
    assert read_curve(tmp_path / "a.csv") == [(0, 0), (1.5, 1)]


def test_code_pages_and_spreadsheets_are_refused_with_a_remedy(tmp_path):
    path = tmp_path / "a.yaml"
    path.write_bytes("a: b\nc: é\n".encode("cp1252"))
    with pytest.raises(ValueError, match="line 2 is not in UTF-8; save the file as UTF-8"):
        read_yaml(path)
    path.write_bytes(b"PK\x03\x04\x14\0\0\0\x08\0\xa5\x90")
    with pytest.raises(ValueError, match="a spreadsheet as CSV"):
        read_yaml(path)


def test_yaml_keeps_what_was_typed(tmp_path):
    path = tmp_path / "a.yaml"
    path.write_text("a: 1:10\nb: no\nc: 010\nd: 2024-05-01\ne: ~\nf:\n")
    typed = {"a": "1:10", "b": "no", "c": "010", "d": "2024-05-01", "e": None, "f": None}
    assert read_yaml(path) == typed
    path.write_text('{\t"a": [1, 2.5]}')
    assert read_yaml(path) == {"a": [1, 2.5]}
    path.write_text("a: 1\nmask: {box: 24,16,48,32}")
    with pytest.raises(ValueError, match=r"line 2: put .* in quotes"):
        read_yaml(path)


@pytest.mark.parametrize("mark", [",", ";", "\t"])
def test_tables_of_spreadsheets(mark):
    lines = ["My jobs", "", "Video,Heard as,,Sound", '"a b.mp4",,x,self', ",,,", "c.mp4,rain,,"]
    rows = parse_table("\n".join(lines).replace(",", mark), "video")
    assert rows == [
        (4, {"video": "a b.mp4", "sound": "self"}),
        (6, {"video": "c.mp4", "heard_as": "rain"}),
    ]
    assert parse_table("a,b\n1,2", "video") is None


@pytest.mark.parametrize(
    ("text", "number"),
    [
        *[("0.5", 0.5), ("0,5", 0.5), ("50%", 0.5), (" 50 % ", 0.5), (".5", 0.5), ("-2,25", -2.25)],
        *[
            ("1e3", 1000),
            ("5.00E-05", 5e-5),
            ("5,00E-05", 5e-5),
            ("0,500", 0.5),
            ("7", 7),
            ("\u22123", -3),
            ("\uff10\uff0e\uff15", 0.5),
            ("9" * 18, int("9" * 18)),
        ],
    ],
)
def test_numbers(text, number):
    assert parse_number(text) == number


@pytest.mark.parametrize(
    "text", ["", "1,234", "1.234,5", "24 16", "nan", "1e999", "five", "9" * 5000]
)
def test_what_is_no_number_or_may_be_two(text):
    with pytest.raises(ValueError, match=r"write it as 0\.5"):
        parse_number(text)


@pytest.mark.parametrize(
    ("text", "seconds"),
    [
        *[
            ("2.5s", 2.5),
            ("2,5 s", 2.5),
            ("2 sec", 2),
            ("500ms", 0.5),
            ("1m10s", 70),
            ("2min", 120),
        ],
        *[("0s", 0), ("0:00", 0), (".5s", 0.5), ("5.00E-01s", 0.5)],
        *[("1:10", 70), ("90:00", 5400), ("0:01:10.5", 70.5), ("00:01:10,500", 70.5)],
        *[
            ("48", None),
            ("2.5", None),
            ("1:75", None),
            ("00:01:10:12", None),
            ("-1s", None),
            ("", None),
        ],
    ],
)
def test_times(text, seconds):
    assert parse_seconds(text) == (None if seconds is None else Fraction(seconds))


def test_settings_take_numbers_as_they_are_written():
    recipe = override(Recipe(), ["sound.gain=0,5", "seed=1e3", "region.feather=10%"])
    assert (recipe.sound.gain, recipe.seed, recipe.region.feather) == (0.5, 1000, 0.1)
    with pytest.raises(
        ConfigError, match=r"^sound\.gain: not a valid number.* write it as 0\.5 .*'1,234'"
    ):
        override(Recipe(), ["sound.gain=1,234"])
    assert [part.begin for part in parse_heard_as("0:fire,1:10:rain")] == [0, 70]


@pytest.mark.parametrize(
    ("text", "seconds"), [("0", 0), ("0:00", 0), ("0s", 0), ("70", 70), ("2.5", 2.5), ("5E-1", 0.5)]
)
def test_a_time_is_one_time_wherever_it_is_written(text, seconds):
    assert parse_time(text) == Fraction(seconds)
    assert parse_points(f"{text}:0.3") == ((seconds, 0.3),)
    assert parse_heard_as(f"{text}:rain")[0].begin == seconds


@pytest.mark.parametrize("text", ["-1", "50%", "1e300", "soon", ""])
def test_what_is_no_time(text):
    with pytest.raises(ValueError, match="write it as 70s or 1:10"):
        parse_time(text)


def test_the_same_number_is_read_wherever_it_is_written():
    assert parse_time("2,5") == parse_time("2.5")
    assert parse_bytes("1,5 GB") == parse_bytes("1.5gb") == 1_500_000_000
    assert parse_band("0,5k\u20132kHz") == parse_band("500-2000") == (500, 2000)


@pytest.mark.parametrize(
    ("name", "text", "points"),
    [
        ("a.csv", "time,value\n0:00,0\n0:01,100%\n", [(0, 0), (1, 1)]),
        ("a.csv", "time,value\n0,5.00E-05\n1,1\n", [(0, 5e-5), (1, 1)]),
        ("a.csv", "time,value,sound_time\n0,0,\n1,0,0.5\n2,1,1.5\n", [(0.5, 0), (1.5, 1)]),
        ("a.json", '[{"time": 0, "value": 0}, {"time": "0:01", "value": 1}]', [(0, 0), (1, 1)]),
    ],
)
def test_curves_in_files(tmp_path, name, text, points):
    (tmp_path / name).write_text(text)
    assert read_curve(tmp_path / name) == points


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("a,b\n1,2", "it needs the columns time"),
        ("time,value\n0,0\n1,\n", "line 3 has no value; fill it in, or delete the line"),
        ("time,value\ns,%\n0,0\n", "line 2, time 's': not a valid time"),
        ("time,value\n0,0\n1,n/a\n", "line 3, value 'n/a': not a valid number"),
        ("time,value\n0,0\n1,50\n", "line 3, value '50': it must be from 0 to 1, or have a %"),
        ("time,value\n0,0\n1,1\n1,0\n", "line 4, time '1': another line has the same time"),
        (f"time,value\n0,{'1' * 200_000}\n", "field larger than field limit"),
    ],
)
def test_a_curve_that_cannot_be_read_names_the_cell(tmp_path, text, words):
    (tmp_path / "a.csv").write_text(text)
    with pytest.raises(ValueError, match=words):
        read_curve(tmp_path / "a.csv")


def test_a_curve_may_have_units_and_its_lines_any_order(tmp_path):
    (tmp_path / "a.csv").write_text("Time (s);Value [%]\n1;100%\n0;0%\n0,5;50 %\n")
    assert read_curve(tmp_path / "a.csv") == [(0, 0), (0.5, 0.5), (1, 1)]


@pytest.mark.parametrize(
    ("text", "lost"),
    [
        ("time,heard_as\n0,0s:fire,1s:rain\n", "1s:rain"),
        ("time,value\n0,1\n1,0,75\n", "75"),
        ("time;notes\n0;a;b\n", "b"),
    ],
)
def test_a_cell_beyond_the_last_column_is_refused(text, lost):
    with pytest.raises(ValueError, match=f"line .: '{lost}' is beyond the last column.*quotes"):
        parse_table(text, "time")


@pytest.mark.parametrize(
    ("text", "line"),
    [
        ('time,notes\n0,"a\n1,b\n2,c\n', 2),
        ('time;notes\n0;"two\nlines"\n1;"a\n2;"b"\n', 4),
        ('time,notes\n0,a\n1,"b', 3),
        ('time,"notes\n0,a\n', 1),
        pytest.param('time,notes\n0,"a\n' + "1,b\n" * 40_000, 2, id="longer than a cell may be"),
    ],
)
def test_an_unclosed_quote_is_refused_with_its_line(text, line):
    with pytest.raises(ValueError, match=f"line {line}: a double quote is not closed"):
        parse_table(text, "time")


def test_quotes_that_swallow_nothing_are_harmless():
    table = parse_table('"time";"notes"\n"0" ;"wet" moss\n1;a 5" nail\n"2\n";b\n', "time")
    assert [row["notes"] for _, row in table] == ["wet moss", 'a 5" nail', "b"]


def test_empty_surplus_cells_and_line_breaks_within_a_cell_are_harmless():
    table = parse_table('class,phrases\nFrog,"wet\nmoss", ,\nDog,sand\n', "class")
    assert table == [
        (3, {"class": "Frog", "phrases": "wet moss"}),
        (4, {"class": "Dog", "phrases": "sand"}),
    ]
