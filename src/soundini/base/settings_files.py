"""Read settings that people write: JSON, YAML, tables, numbers, times, yes and no. Sizes are limited."""

import csv
import io
import json
import logging
import math
import re
import stat
import unicodedata
from collections.abc import Callable, Sequence
from fractions import Fraction
from functools import partial
from pathlib import Path
from typing import Any

from soundini.errors import Message

_LOG = logging.getLogger("soundini")

MAX_JSON = 16 * 2**20
"""Bytes. The record of an edit with 100,000 mask pictures is smaller."""
MAX_YAML = 2**20
"""Bytes. People write YAML by hand, and its parser is slow."""
_NUMBER = re.compile(r"[+-]?(\d{1,30}\.?\d{0,30}|\.\d{1,30})(e[+-]?\d{1,3})?%?", re.ASCII)
_COMMA = re.compile(r"[+-]?(0?,\d+|[1-9]\d*,(?!\d{3}$)\d+)(e[+-]?\d{1,3})?%?", re.ASCII)
"""A number with a decimal comma. 1,234 is not one, because it may be a thousand."""
_CLOCK = re.compile(r"(\d{1,4}:[0-5]?\d|\d{1,4}):[0-5]?\d([.,]\d{1,30})?", re.ASCII)
_SPAN = (
    r"((?:\d{1,9}(?:[.,]\d{1,30})?|[.,]\d{1,30})(?:e-\d{1,2})?)"
    r"\s?(h|min|ms|m|seconds|sec|s)\s?"
)
_UNIT = re.compile(r"\s*[(\[][^)\]]*[)\]]\s*$")
"""Brackets at the end of a column's name, as in ``Time (s)``."""
_SECONDS = {"h": 3600, "min": 60, "m": 60, "ms": Fraction(1, 1000)}
_YES = {
    *("true", "yes", "on", "1", "x", "wahr", "ja", "vrai", "oui", "verdadero", "sí", "si"),
    *("vero", "waar", "verdadeiro", "sim", "sant", "prawda", "tak"),
}
_NO = {
    *("false", "no", "off", "0", "falsch", "nein", "faux", "non", "falso", "onwaar", "nee"),
    *("não", "falskt", "nej", "fałsz", "nie"),
}
"""True and false as spreadsheets and people write them, in several languages."""


def read_json(path: Path) -> Any:
    """Read a JSON file.

    Raises:
        OSError: the file does not exist or cannot be opened.
        ValueError: it is not a plain file, too large, nested too deeply, or not JSON.
    """
    return parse_json(read_text(path))


def parse_json(text: str) -> Any:
    return _parsed(partial(json.loads, object_pairs_hook=last_values), text)


def last_values(pairs: Sequence[tuple[Any, Any]]) -> dict[Any, Any]:
    """Make a mapping, and log a warning for each value that a later one replaces. Notes, whose keys begin with #, may repeat."""
    mapping = dict(pairs)
    for key, value in pairs if len(mapping) < len(pairs) else ():
        if mapping[key] != value and str(key)[:1] != "#":
            _LOG.warning(
                "%.80r is given twice; %.80r is used, and not %.80r", key, mapping[key], value
            )
    return mapping


def read_yaml(path: Path) -> Any:
    """Read a YAML file, see :func:`parse_yaml`.

    Raises:
        OSError: the file does not exist or cannot be opened.
        ValueError: it is not a plain file, too large, nested too deeply, uses an alias, or is not YAML.
    """
    return parse_yaml(read_text(path, MAX_YAML))


def parse_yaml(text: str) -> Any:
    """Parse YAML or JSON.

    Words and numbers in YAML stay text, because YAML would read 1:10 as 70 and ``no`` as false. Aliases are refused, because a
    few lines of nested aliases can expand to billions of settings.

    Raises:
        ValueError: it is neither.
    """
    if text.lstrip()[:1] in ("{", "["):
        try:
            return parse_json(text)
        except ValueError:
            pass  # YAML has braces too
    import yaml

    class Loader(yaml.SafeLoader):
        """A loader that refuses aliases and keeps plain words."""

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

    def load(text: str) -> Any:
        try:
            return yaml.load(text, Loader)
        except yaml.YAMLError as error:
            if "'\\t'" in str(error) and isinstance(error, yaml.MarkedYAMLError):
                line = error.problem_mark.line + 1 if error.problem_mark else 0
                raise ValueError(
                    Message("line {line}: YAML takes no tabs; use spaces", {"line": line})
                ) from None
            raise ValueError(" ".join(str(error).split())) from None

    return _parsed(load, text)


def parse_table(
    text: str, column: str, *, units: bool = False, lenient: bool = False
) -> list[tuple[int, dict[str, str]]] | None:
    """Parse a table as spreadsheets save it.

    Commas, semicolons or tabs separate its cells.

    Args:
        text: the whole table. Lines above the header are ignored.
        column: name of a column that the table must have, in lower case.
        units: ignore brackets at the end of the columns' names, as in ``Time (s)``.
        lenient: ignore cells beyond the last column, and unclosed quotes.

    Returns:
        The line number of each row, and its non-empty cells by the name of their column in lower case. None if the column is
        missing.

    Raises:
        ValueError: two columns have the same name, a row has more cells than there are columns, or a quote is not closed.
    """
    try:
        for delimiter in ",;\t":
            if (table := _table_with(text, delimiter, column, units, lenient)) is not None:
                return table
    except csv.Error as error:  # a cell of over 131,072 characters
        raise ValueError(str(error)) from None
    return None


def _table_with(
    text: str, delimiter: str, column: str, units: bool, lenient: bool
) -> list[tuple[int, dict[str, str]]] | None:
    rows = csv.reader(io.StringIO(text), delimiter=delimiter)
    for head in rows:
        names = [_UNIT.sub("", name) if units else name for name in head]
        names = [name.strip().lower().replace(" ", "_") for name in names]
        if column in names:
            if not lenient:
                check_quotes(text, delimiter)
            named = [name for name in names if name and name[0] != "#"]
            if twice := [name for name in named if named.count(name) > 1]:
                raise ValueError(
                    Message(
                        "two columns are called {column}; rename one of them",
                        {"column": twice[0]},
                    )
                )
            table = []
            for row in rows:
                surplus = next(filter(None, map(str.strip, row[len(names) :])), "")
                if surplus and not (lenient or row[0].lstrip().startswith("#")):
                    values = {"line": rows.line_num, "cell": surplus, "sign": delimiter}
                    raise ValueError(
                        Message(
                            "line {line}: {cell!r} is beyond the last column; "
                            "put a cell that contains {sign!r} in double quotes",
                            values,
                        )
                    )
                cells = dict(zip(names, map(_unquoted, row), strict=False))
                filled = {n: c for n, c in cells.items() if n and c}
                if filled:
                    table.append((rows.line_num, filled))
            return table
    return None


def check_quotes(table: str, delimiter: str = ",") -> None:
    """Refuse a CSV table with an unclosed quote, whose cell would swallow the following rows.

    Raises:
        ValueError: it has one.
    """
    # The added line lets a quote in the last row run over two lines too.
    lines = [*io.StringIO(table, newline=""), "\n"]
    rows = csv.reader(lines, delimiter=delimiter)
    done = 0
    try:
        for _ in rows:
            # Strict parsing also refuses text after a closing quote, which is harmless within one line.
            if rows.line_num > done + 1:
                next(csv.reader(lines[done : rows.line_num], delimiter=delimiter, strict=True))
            done = rows.line_num
    except csv.Error:
        if rows.line_num == done + 1:
            raise
        raise ValueError(
            Message(
                "line {line}: a double quote is not closed; put another one at the end of its cell",
                {"line": done + 1},
            )
        ) from None


def _unquoted(cell: str) -> str:
    """Return a cell in one line, and without the quotes in which Windows copies a path."""
    cell = re.sub(r"\s*\n\s*", " ", cell.strip())
    in_quotes = len(cell) > 2 and cell[0] == cell[-1] == '"' and cell.count('"') == 2
    return cell[1:-1] if in_quotes else cell


def read_text(path: Path, max_bytes: int = MAX_JSON) -> str:
    r"""Read a file of limited size in UTF-8, UTF-16 or UTF-32, with lines that end in ``\n``.

    Raises:
        OSError: the file does not exist or cannot be opened.
        ValueError: it is not a plain file, too large, or in an unknown encoding.
    """
    status = path.stat()  # reading a pipe or a device might never end
    if not stat.S_ISREG(status.st_mode):
        raise ValueError(Message("it is not a plain file"))
    if status.st_size > max_bytes:
        raise ValueError(
            Message(
                "it is larger than {amount} MiB, the most that is read",
                {"amount": max_bytes // 2**20},
            )
        )
    data = path.read_bytes()
    try:
        text = data.decode(json.detect_encoding(data))
    except UnicodeDecodeError as error:
        line = data.count(b"\n", 0, error.start) + 1
        raise ValueError(
            Message(
                "line {line} is not in UTF-8; save the file as UTF-8, and a spreadsheet as CSV (UTF-8)",
                {"line": line},
            )
        ) from None
    return text.replace("\r\n", "\n").replace("\r", "\n")


def parse_number(text: str) -> float:
    """Parse a number as people and spreadsheets write it.

    Examples are 0.5, 0,5, 50 %, 1e3 and 5.00E-05.

    Returns:
        An int for whole numbers without a point, otherwise a float.

    Raises:
        ValueError: it is not a number, or may mean two, like 1,234.
    """
    plain = _plain(text).replace(" %", "%")
    if _COMMA.fullmatch(plain):
        plain = plain.replace(",", ".")
    if _NUMBER.fullmatch(plain):
        value = float(plain.removesuffix("%")) / (100 if plain.endswith("%") else 1)
        if math.isfinite(value):
            return int(plain) if plain.lstrip("+-").isdecimal() else value
    raise ValueError(Message("not a valid number; write it as 0.5 or 1200"))


def parse_seconds(text: str) -> Fraction | None:
    """Parse a time with units or colons.

    Examples are 2.5s, 1:10, 0:01:10.5, 1m10s and 500 ms. Return None for anything else. A time of 0 is also false, so compare the
    result with None. :func:`soundini.config.written.parse_time` also reads plain seconds.
    """
    plain = _plain(text)
    if _CLOCK.fullmatch(plain.removesuffix("s")):
        parts = plain.removesuffix("s").replace(",", ".").split(":")
        return sum((Fraction(part) * 60**i for i, part in enumerate(reversed(parts))), Fraction(0))
    if not re.fullmatch(f"({_SPAN})+", plain):
        return None
    spans = re.findall(_SPAN, plain)
    return sum((Fraction(n.replace(",", ".")) * _SECONDS.get(u, 1) for n, u in spans), Fraction(0))


def parse_switch(text: str) -> bool | None:
    """Parse yes or no in several languages, or return None."""
    word = _plain(text)
    return True if word in _YES else False if word in _NO else None


def _plain(text: str) -> str:
    """Normalise full-width characters, minus signs and capitals."""
    return re.sub("[\u2212\u2013]", "-", unicodedata.normalize("NFKC", text)).strip().lower()


def _parsed(parse: Callable[[str], Any], text: str) -> Any:
    try:
        return parse(text)
    except RecursionError:
        raise ValueError(Message("it is nested too deeply")) from None
    except json.JSONDecodeError as error:
        where = {"line": error.lineno, "column": error.colno, "place": error.pos}
        raise ValueError(
            Message(
                "{what}: line {line} column {column} (char {place})", {"what": error.msg, **where}
            )
        ) from None
