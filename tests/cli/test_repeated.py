"""No option that is given twice loses a value without a word."""

import pytest

from soundini.base.settings_files import parse_json, parse_yaml
from soundini.cli.repeated import overridden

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
    assert not list(overridden(options.split()))


@pytest.mark.parametrize(
    ("parse", "text"),
    [(parse_yaml, "times: [1]\ntimes: [2]"), (parse_json, '{"times": 1, "times": 2}')],
)
def test_a_key_with_two_values_is_refused(parse, text):
    with pytest.raises(ValueError, match="times is given twice"):
        parse(text)
