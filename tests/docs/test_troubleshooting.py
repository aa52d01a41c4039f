"""The error lines that docs/expect.md quotes are printed by the real command line."""

import re

import pytest
from markdown_it import MarkdownIt

import media_factory as make
from soundini.main import main

from .pages import ROOT

PAGE = ROOT / "docs" / "expect.md"


def quoted_errors():
    """The code in the first column of the table of problems."""
    errors = PAGE.read_text().partition("## When something fails")[2]
    rows = re.findall(r"^\| (`[^`]+`) \|", errors, re.MULTILINE)
    return [MarkdownIt().parseInline(row)[0].children[0].content for row in rows]


def pattern_of(error):
    """A pattern in which ``...`` matches anything."""
    return re.compile("soundini: error: " + ".*".join(map(re.escape, error.split("..."))) + ".*")


MISTAKES = ("--start", "99"), ("--box", "500,500,10,10")


@pytest.mark.parametrize(("error", "mistake"), list(zip(quoted_errors(), MISTAKES, strict=True)))
def test_quoted_errors_are_printed(error, mistake, tmp_path, capsys):
    make.write_video(clip := tmp_path / "in.mp4", 6)
    edit = ["edit", str(clip), "--effect", "rain", "-o", str(tmp_path / "out.mp4")]
    assert main([*edit, *mistake]) == 2
    assert pattern_of(error).fullmatch(capsys.readouterr().err.strip())
