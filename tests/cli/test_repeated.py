"""No option that is given twice loses a value without a word."""

import pytest

from soundini.base.settings_files import parse_json, parse_yaml
from soundini.cli.repeated import override_warnings
from soundini.editing.batch.file import read_batch

from .conftest import assert_refused


@pytest.mark.parametrize(
    "options",
    ["--during 0-1 --during=3-4", "--times 1 --set sound.times=2", "--effect a --effect b"],
)
def test_two_lists_are_refused(run, options):
    assert_refused(run("edit", *options.split()), "is given twice; join")


@pytest.mark.parametrize(
    "options",
    [
        "--seed 1 --seed 2",
        "--set seed=2 --seed 1",
        "-o 1 --and --output 2",
        "--set a.b=1 --set a.b=2",
    ],
)
def test_the_value_that_counts_is_named(run, options):
    assert "is given twice; 2 is used, and not 1" in run("edit", *options.split())[1]


def test_what_may_be_repeated_gets_no_warning():
    options = "-m a -m b --seed 1 --set a=1 --set b=2 -s x --track --and --seed 2 -s y --track"
    assert not list(override_warnings(options.split()))


@pytest.mark.parametrize(
    ("parse", "text"),
    [(parse_yaml, "seed: 1\nseed: 2"), (parse_json, '{"seed": "1", "seed": "2"}')],
)
def test_a_file_with_two_values_for_a_key_opens_and_names_both(parse, text, caplog):
    assert parse(text) == {"seed": "2"}
    assert caplog.messages == ["'seed' is given twice; '2' is used, and not '1'"]


@pytest.mark.parametrize(
    ("keys", "lost"),
    [
        ("mask: a.png\nregion: sky", ["'a.png'"]),
        ("recipe: fast\npreset: quality", ["'fast'"]),
        ("Sound: a.wav\nsound: b.wav", ["'a.wav'"]),
        ("set: [seed=1, seed=2]", ["'1'"]),
        ("set: seed=1\nmask: a.png\nrows: [{set: seed=2, region: sky}]", []),
    ],
)
def test_a_batch_names_values_that_are_lost_within_a_row(tmp_path, keys, lost, caplog):
    (tmp_path / "batch.yaml").write_text(f"video: a.mp4\n{keys}")
    read_batch(tmp_path / "batch.yaml")
    assert [message.split()[-1] for message in caplog.messages] == lost
