"""Read the files and values that people write by hand or in a spreadsheet: JSON, YAML, CSV, numbers, times, yes and no.

Bad content raises a ``ValueError`` with a message for the user, and the caller adds the name of the file or setting. The readers
of files also pass on an ``OSError``.
"""

import csv
import io
import json
import logging
import math
import re
import stat
import unicodedata
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from fractions import Fraction
from pathlib import Path
from typing import Any

import charset_normalizer

from soundini.errors import Message

_LOG = logging.getLogger("soundini")

MAX_JSON_BYTES = 16 * 2**20
"""Maximum size of a JSON file in bytes. This is enough for the record of an edit with 100,000 mask images."""
_MAX_YAML_BYTES = 2**20
"""Lower than the limit for JSON, because YAML files are written by hand and their parser is slow."""
_NUMBER = re.compile(r"[+-]?(\d{1,30}\.?\d{0,30}|\.\d{1,30})(e[+-]?\d{1,3})?%?", re.ASCII)
_COMMA_NUMBER = re.compile(r"[+-]?(0?,\d+|[1-9]\d*,(?!\d{3}$)\d+)(e[+-]?\d{1,3})?%?", re.ASCII)
"""A number with a decimal comma. 1,234 does not match, because its comma may separate thousands."""
_CLOCK_TIME = re.compile(r"(\d{1,4}:[0-5]?\d|\d{1,4}):[0-5]?\d([.,]\d{1,30})?", re.ASCII)
_TIME_WITH_UNIT = (
    r"((?:\d{1,9}(?:[.,]\d{1,30})?|[.,]\d{1,30})(?:e-\d{1,2})?)"
    r"\s?(h|min|ms|m|seconds|sec|s)\s?"
)
_SECONDS_PER_UNIT = {"h": 3600, "min": 60, "m": 60, "ms": Fraction(1, 1000)}
_COLUMN_UNIT = re.compile(r"\s*[(\[][^)\]]*[)\]]\s*$")
"""Brackets at the end of a column's name, as in ``Time (s)``."""
_YES = {
    *("true", "yes", "on", "1", "x", "wahr", "ja", "vrai", "oui", "verdadero", "sí", "si"),
    *("vero", "waar", "verdadeiro", "sim", "sant", "prawda", "tak"),
}
_NO = {
    *("false", "no", "off", "0", "falsch", "nein", "faux", "non", "falso", "onwaar", "nee"),
    *("não", "falskt", "nej", "fałsz", "nie"),
}
"""A spreadsheet writes true and false in the language of its user."""


def read_text(path: Path, max_bytes: int = MAX_JSON_BYTES) -> str:
    r"""Read a file in UTF-8, or in UTF-16 or UTF-32 with a byte-order mark. Line endings are normalised to ``\n``."""
    status = path.stat()
    if not stat.S_ISREG(status.st_mode):  # reading a pipe or a device might never end
        raise ValueError(Message("it is not a plain file"))
    if status.st_size > max_bytes:
        raise ValueError(
            Message(
                "it is larger than {amount} MiB, the most that is read",
                {"amount": max_bytes // 2**20},
            )
        )
    data = path.read_bytes()
    # Only Unicode is allowed, even if the decoded text looks odd. A wrongly guessed code page would silently change names.
    text = charset_normalizer.from_bytes(
        data, cp_isolation=["utf_8", "utf_16", "utf_32"], threshold=math.inf
    ).best()
    if text is None:
        line = data.decode(errors="replace").partition("\ufffd")[0].count("\n") + 1
        raise ValueError(
            Message(
                "line {line} is not in UTF-8; save the file as UTF-8, and a spreadsheet as CSV (UTF-8)",
                {"line": line},
            )
        )
    return io.StringIO(str(text), newline=None).read()


def read_json(path: Path) -> Any:
    return parse_json(read_text(path))


def read_yaml(path: Path) -> Any:
    return parse_yaml(read_text(path, _MAX_YAML_BYTES))


def parse_json(text: str) -> Any:
    try:
        with _refusing_deep_nesting():
            return json.loads(text, object_pairs_hook=last_values)
    except json.JSONDecodeError as error:
        place = {"line": error.lineno, "column": error.colno, "place": error.pos}
        raise ValueError(
            Message(
                "{what}: line {line} column {column} (char {place})", {"what": error.msg, **place}
            )
        ) from None


def last_values(pairs: Sequence[tuple[Any, Any]]) -> dict[Any, Any]:
    """Build a dictionary in which the last value of a repeated key wins, with a warning. Comment keys (``#...``) may repeat."""
    mapping = dict(pairs)
    for key, value in pairs if len(mapping) < len(pairs) else ():
        if mapping[key] != value and str(key)[:1] != "#":
            _LOG.warning(
                "%.80r is given twice; %.80r is used, and not %.80r", key, mapping[key], value
            )
    return mapping


def parse_yaml(text: str) -> Any:
    """Parse YAML or JSON.

    YAML scalars stay strings, because YAML would read 1:10 as 70 and ``no`` as false. Aliases are refused, because a
    few lines of nested aliases can expand to billions of settings.
    """
    if text.lstrip()[:1] in ("{", "["):
        with suppress(ValueError):  # YAML has braces too
            return parse_json(text)
    import yaml

    class Loader(yaml.SafeLoader):
        """A loader that refuses aliases, and leaves every unquoted scalar except null as a string."""

        yaml_implicit_resolvers = {  # noqa: RUF012 -- as PyYAML declares it
            first: [(tag, form) for tag, form in kinds if tag.endswith(":null")]
            for first, kinds in yaml.SafeLoader.yaml_implicit_resolvers.items()
        }

        def compose_node(self, parent: Any, index: Any) -> Any:
            if self.check_event(yaml.AliasEvent):
                raise ValueError(
                    "aliases (*name) are not read; write the settings out, and put a text that begins with * in quotes"
                )
            return super().compose_node(parent, index)

        def construct_mapping(self, node: Any, deep: bool = False) -> Any:
            for key, value in node.value if node.flow_style else ():
                if value.value == "" and value.style is None:  # a comma split the previous value
                    raise ValueError(
                        Message(
                            'line {line}: put what holds commas in quotes, such as {{box: "24,16,48,32"}}',
                            {"line": key.start_mark.line + 1},
                        )
                    )
            super().construct_mapping(node, deep=True)  # checks the keys
            return last_values(self.construct_pairs(node, deep=True))

    def load() -> Any:
        try:
            return yaml.load(text, Loader)
        except yaml.YAMLError as error:
            if "'\\t'" in str(error) and (mark := getattr(error, "problem_mark", None)):
                raise ValueError(
                    Message("line {line}: YAML takes no tabs; use spaces", {"line": mark.line + 1})
                ) from None
            raise ValueError(" ".join(str(error).split())) from None

    with _refusing_deep_nesting():
        return load()


def parse_table(
    text: str, column: str, *, units: bool = False, lenient: bool = False
) -> list[tuple[int, dict[str, str]]] | None:
    """Parse a table as spreadsheets save it, with commas, semicolons or tabs.

    The header is the first line that names ``column``, and the lines above it are ignored.

    Args:
        column: the name of a column that the table must have, in lower case.
        units: whether to ignore brackets at the end of the columns' names, as in ``Time (s)``.
        lenient: whether to ignore cells beyond the last column, and unclosed quotes.

    Returns:
        For each row, its line number and its non-empty cells, keyed by lower-case column name. None if no header is found.
    """
    try:
        for delimiter in ",;\t":
            reader = csv.reader(io.StringIO(text), delimiter=delimiter)
            for cells in reader:
                names = [_COLUMN_UNIT.sub("", cell) if units else cell for cell in cells]
                names = [name.strip().lower().replace(" ", "_") for name in names]
                if column in names:
                    if not lenient:
                        check_quotes(text, delimiter)
                    rows = ((reader.line_num, row) for row in reader)
                    return list(_named_rows(names, rows, delimiter, lenient))
    except csv.Error as error:  # a cell of over 131,072 characters
        raise ValueError(str(error)) from None
    return None


def _named_rows(
    names: list[str], rows: Iterator[tuple[int, list[str]]], delimiter: str, lenient: bool
) -> Iterator[tuple[int, dict[str, str]]]:
    """Yield each row's line number and its cells by column name. Columns and rows that begin with # are unchecked comments."""
    for name in names:
        if name and name[0] != "#" and names.count(name) > 1:
            raise ValueError(
                Message("two columns are called {column}; rename one of them", {"column": name})
            )
    for line, row in rows:
        surplus = next(filter(None, map(str.strip, row[len(names) :])), "")
        if surplus and not (lenient or row[0].lstrip().startswith("#")):
            raise ValueError(
                Message(
                    "line {line}: {cell!r} is beyond the last column; "
                    "put a cell that contains {sign!r} in double quotes",
                    {"line": line, "cell": surplus, "sign": delimiter},
                )
            )
        cells = dict(zip(names, map(_clean_cell, row), strict=False))
        if filled := {name: cell for name, cell in cells.items() if name and cell}:
            yield line, filled


def check_quotes(table: str, delimiter: str = ",") -> None:
    """Refuse a CSV table with an unclosed quote, whose cell would swallow the following rows."""
    # An unclosed quote shows as a row that spans several lines. The extra line makes that true of the last row too.
    lines = [*io.StringIO(table, newline=""), "\n"]
    rows = csv.reader(lines, delimiter=delimiter)
    checked_lines = 0
    try:
        for _ in rows:
            # Strict parsing also refuses text after a closing quote, which is harmless within one line.
            if rows.line_num > checked_lines + 1:
                next(
                    csv.reader(
                        lines[checked_lines : rows.line_num], delimiter=delimiter, strict=True
                    )
                )
            checked_lines = rows.line_num
    except csv.Error:
        if rows.line_num == checked_lines + 1:
            raise
        raise ValueError(
            Message(
                "line {line}: a double quote is not closed; put another one at the end of its cell",
                {"line": checked_lines + 1},
            )
        ) from None


def _clean_cell(cell: str) -> str:
    """Join the lines of a cell, and strip the double quotes that Windows puts around a copied path."""
    cell = re.sub(r"\s*\n\s*", " ", cell.strip())
    in_quotes = len(cell) > 2 and cell[0] == cell[-1] == '"' and cell.count('"') == 2
    return cell[1:-1] if in_quotes else cell


def parse_number(text: str) -> float:
    """Parse a number as people and spreadsheets write it, such as 0.5, 0,5, 50 %, 1e3 or 5.00E-05.

    A whole number without a point becomes an int. An ambiguous one, such as 1,234, is refused.
    """
    plain = _normalise(text).replace(" %", "%")
    if _COMMA_NUMBER.fullmatch(plain):
        plain = plain.replace(",", ".")
    if _NUMBER.fullmatch(plain):
        value = float(plain.removesuffix("%")) / (100 if plain.endswith("%") else 1)
        if math.isfinite(value):
            return int(plain) if plain.lstrip("+-").isdecimal() else value
    raise ValueError(Message("not a valid number; write it as 0.5 or 1200"))


def parse_seconds(text: str) -> Fraction | None:
    """Parse a time with units or colons, such as 2.5s, 1:10, 0:01:10.5, 1m10s or 500 ms.

    Return None for anything else, including a bare number. Compare the result with None, because a time of 0 is false too.
    """
    plain = _normalise(text)
    if _CLOCK_TIME.fullmatch(plain.removesuffix("s")):
        parts = plain.removesuffix("s").replace(",", ".").split(":")
        return sum((Fraction(part) * 60**i for i, part in enumerate(reversed(parts))), Fraction(0))
    if not re.fullmatch(f"({_TIME_WITH_UNIT})+", plain):
        return None
    terms = re.findall(_TIME_WITH_UNIT, plain.replace(",", "."))
    return sum((Fraction(n) * _SECONDS_PER_UNIT.get(unit, 1) for n, unit in terms), Fraction(0))


def parse_switch(text: str) -> bool | None:
    """Parse yes or no in several languages, or return None."""
    word = _normalise(text)
    return True if word in _YES else False if word in _NO else None


def _normalise(text: str) -> str:
    """Normalise full-width characters, minus signs and capitals."""
    return re.sub("[\u2212\u2013]", "-", unicodedata.normalize("NFKC", text)).strip().lower()


@contextmanager
def _refusing_deep_nesting() -> Iterator[None]:
    try:
        yield
    except RecursionError:
        raise ValueError(Message("it is nested too deeply")) from None
