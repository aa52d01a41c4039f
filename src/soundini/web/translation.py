"""Translate soundini's messages for the page, with the labels of its fields in place of settings.

The tables are in ``page/texts/problems``. They map the template of a message to the page's sentence, which has the same
fields. ``{kind:said}`` is also looked up in the table's words, ``{region:parts}`` uses the page's names for parts of a scene,
``{setting:named}`` is the label of the setting's field, and a field with a dot, ``{look.end}``, is a text of the page.
"""

import json
import re
from functools import cache
from importlib import resources
from typing import Any

from soundini.errors import Message, Option, is_list
from soundini.web.views import JobView

_FIRST = ord("가")
_LAST = ord("힣")
_FINALS = 28
"""Hangul syllables of one beginning, by their final consonants; the first has none."""
_RIEUL = 8
_DIGITS = {"0": 21, "1": _RIEUL, "3": 16, "6": 1, "7": _RIEUL, "8": _RIEUL}
"""Final consonants of the digits' names: yeong, il, sam, yuk, chil, pal. The others have none."""
PARTICLES = {
    "은(는)": ("은", "는"),
    "이(가)": ("이", "가"),
    "을(를)": ("을", "를"),
    "(이)라는": ("이라는", "라는"),
    "(으)로": ("으로", "로"),
}
"""Forms after a consonant and after a vowel. The keys are used if the last sound is unknown."""
LONGEST = 1000
"""Maximum length of a message that is shown, in characters."""
_LONGEST_VALUE = 160
"""Maximum length of a value in it, in characters."""
_FIELD = re.compile(rf"\{{([\w.]+)(?::(\w+))?\}}({'|'.join(map(re.escape, PARTICLES))})?")
_LABELS = {"region.track": "mask.track", "keep": "object.stays", "add": "object.joins"}
"""Texts of the page for options whose label is not ``look.NAME``."""


def fitting(particle: str, before: str) -> str:
    """Return the form of one of the Korean :data:`PARTICLES` that fits the last letter or digit of the text before it.

    Both forms are returned after letters other than Hangul, whose sound is unknown.
    """
    last = next((c for c in reversed(before) if c.isalnum()), "")
    if last and _FIRST <= ord(last) <= _LAST:
        final = (ord(last) - _FIRST) % _FINALS
    elif last.isascii() and last.isdigit():
        final = _DIGITS.get(last, 0)
    else:
        return particle
    consonant, vowel = PARTICLES[particle]
    if particle == "(으)로" and final == _RIEUL:
        return vowel
    return consonant if final else vowel


class Translator:
    def __init__(self, language: str) -> None:
        self._page: dict[str, str] = page_texts(language)
        table = page_texts(f"problems/{language}")
        self._unknown: str = table["unknown"]
        self._between: str = table["between"]
        self._sentences: dict[str, str] = table["messages"] | table["parts"]
        self._words: dict[str, str] = table["words"]

    def text(self, message: Message) -> str:
        """Translate a message. One that the table lacks stays English, after a sentence that says so."""
        translated = self._translated(message)
        if translated is None:
            english = self._english(message)
            translated = self._unknown.format(message=english) if english else ""
        return _cut(translated, LONGEST)

    def job(self, job: JobView[Message]) -> JobView[str]:
        """Translate the error and the warnings of a job."""
        fields: dict[str, Any] = dict(job)
        fields["error"] = self.text(job.error)
        fields["notes"] = tuple(map(self.text, job.notes))
        if job.summary is not None:
            warnings = tuple(map(self.text, job.summary.warnings))
            fields["summary"] = {**dict(job.summary), "warnings": warnings}
        return JobView[str].model_validate(fields)

    def _translated(self, message: Message) -> str | None:
        """Return the page's sentence for a message, or None if the table lacks it."""
        sentences = self._sentences
        sentence = sentences.get(str(message), sentences.get(message.template))
        return None if sentence is None else self._filled(sentence, message)

    def _filled(self, sentence: str, message: Message) -> str:
        shown = message.fields(self._option)

        def value(name: str, how: str | None) -> str:
            if "." in name:
                return self._page[name]
            if how == "shell":
                return _cut(shown[f"{name}:shell"], _LONGEST_VALUE)
            content = message.values[name]
            text = shown.get(name, "")
            if isinstance(content, Message):
                translated = self._translated(content)
                return self._english(content) if translated is None else translated
            if is_list(content):
                return self._between.join(map(self.text, content))
            if how == "parts":
                names = re.split(", | or ", text)
                return ", ".join(self._page.get(f"part.{name}", name) for name in names)
            if how == "named":
                return self._label(str(content)) or _cut(text, _LONGEST_VALUE)
            return _cut(self._words.get(text, text) if how == "said" else text, _LONGEST_VALUE)

        def put(field: re.Match[str]) -> str:
            name, how, particle = field.groups()
            text = value(name, how)
            return text + fitting(particle, text) if particle else text

        return _FIELD.sub(put, sentence)

    def _english(self, message: Message) -> str:
        plain = int | float | Option
        cut = message.map(lambda v: v if isinstance(v, plain) else _cut(str(v), _LONGEST_VALUE))
        return cut.text(self._option)

    def _option(self, option: Option) -> str:
        label = self._label(option.name)
        return f"“{label}”" if label else str(option)

    def _label(self, name: str) -> str | None:
        return self._page.get(_LABELS.get(name, f"look.{name}"))


@cache
def translator_for(language: str) -> Translator:
    return Translator(language)


def page_texts(name: str) -> dict[str, Any]:
    """Read the texts of the page in a language (``ko``), or its table of messages (``problems/ko``)."""
    file = resources.files("soundini.web") / "page/texts" / f"{name}.json"
    return json.loads(file.read_text(encoding="utf-8"))


def _cut(text: str, most: int) -> str:
    return text if len(text) <= most else text[: most - 1] + "…"
