"""Label public recordings by the words in their paths, with the rules of ``recipes/ear-labels.yaml``.

A label is a class of the sound classifier, such as ``Thunder``.
"""

import re
from functools import cache
from pathlib import Path, PurePosixPath
from typing import Any

import numpy as np

from soundini.base.settings_files import read_yaml
from soundini.sound.hearing.table import SAMPLED, read_table

LABELS = Path(__file__).parents[1] / "recipes" / "ear-labels.yaml"
_ESC_FILE = re.compile(r"(?<![\d-])[1-5]-\d+-[A-Z]-([1-4]?\d)\b")


def labels_of(origin: str, path: str, seconds: float, *, is_test: bool) -> tuple[str, ...]:
    """Return the classes that the words of a path name, in their order in the path. Each of them is a correct label."""
    rules, whole_path = _rules(), f"{origin}/{path}"
    if patterns := rules["collections"].get(origin):
        found = (names for text, names in patterns.items() if re.search(text, path, re.IGNORECASE))
        return tuple(next(found, ()))
    if numbered := _ESC_FILE.search(path):
        return tuple(rules["esc50"][int(numbered[1])])
    for name, rule in rules["paths"].items():
        if _whole_words(rule["words"]).search(_words(whole_path)):
            return (name,) if seconds >= float(rule["seconds"]) else ()
    file = PurePosixPath(whole_path)
    stem, with_folder = _words(file.stem), _words(f"{file.parent.name} {file.stem}")
    if _whole_words(rules["unsure"]).search(with_folder):
        return ()
    named = _matching_classes("classes", stem) or _matching_classes("classes", with_folder)
    return named if is_test else named or _matching_classes("more", stem)


@cache
def same_subject() -> np.ndarray:
    """Return which classes share an effect or first phrase, ``bool [classes, classes]``. Confusing those is not an error."""
    shown = [r.phrases[0] if r.effect == SAMPLED else r.effect for r in read_table().values()]
    return np.equal.outer(shown, shown)


@cache
def _matching_classes(section: str, text: str) -> tuple[str, ...]:
    """Return the classes whose rules in a section of the file match a text, in the order of their matches."""
    found = {name: _whole_words(rule).search(text) for name, rule in _rules()[section].items()}
    positions = {name: match.start() for name, match in found.items() if match}
    return tuple(sorted(positions, key=positions.__getitem__))


@cache
def _rules() -> Any:
    return read_yaml(LABELS)


@cache
def _whole_words(pattern: str) -> re.Pattern[str]:
    return re.compile(rf"\b(?:{pattern.replace('| ', '|')})\b")


def _words(text: str) -> str:
    """Split a path into lower-case words: ``GlassBreak2`` -> ``glass break``."""
    return " ".join(re.findall(r"[a-z]+", re.sub(r"(?<=[a-z])(?=[A-Z])", " ", text).lower()))
