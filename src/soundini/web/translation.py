"""Translate soundini's messages for the page, replacing the names of settings with the labels of the page's fields.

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

_FIRST_SYLLABLE = ord("가")
_LAST_SYLLABLE = ord("힣")
_FINALS = 28
"""Number of consecutive code points per Hangul syllable, one for each final consonant. Index 0 is no final consonant."""
_RIEUL = 8
_DIGIT_FINALS = {"0": 21, "1": _RIEUL, "3": 16, "6": 1, "7": _RIEUL, "8": _RIEUL}
"""Final consonants of the digits' Korean names: yeong, il, sam, yuk, chil, pal. The other digits have none."""
PARTICLES = {
    "은(는)": ("은", "는"),
    "이(가)": ("이", "가"),
    "을(를)": ("을", "를"),
    "(이)라는": ("이라는", "라는"),
    "(으)로": ("으로", "로"),
}
"""The Korean particles after a consonant and after a vowel. The keys are used if the last sound is unknown."""
MAX_MESSAGE_CHARS = 1000
"""Maximum length of a message that is shown, in characters."""
_MAX_VALUE_CHARS = 160
"""Maximum length of a value within a message, in characters."""
_FIELD = re.compile(rf"\{{([\w.]+)(?::(\w+))?\}}({'|'.join(map(re.escape, PARTICLES))})?")
_OPTION_LABELS = {"region.track": "mask.track", "keep": "object.stays", "add": "object.joins"}
"""Keys of the page's texts for the options whose label is not ``look.NAME``."""


def particle_after(particle: str, before: str) -> str:
    """Return the form of one of the Korean :data:`PARTICLES` that fits the last letter or digit of the text before it.

    Both forms are returned after letters other than Hangul, whose sound is unknown.
    """
    last = next((c for c in reversed(before) if c.isalnum()), "")
    if last and _FIRST_SYLLABLE <= ord(last) <= _LAST_SYLLABLE:
        final = (ord(last) - _FIRST_SYLLABLE) % _FINALS
    elif last.isascii() and last.isdigit():
        final = _DIGIT_FINALS.get(last, 0)
    else:
        return particle
    consonant, vowel = PARTICLES[particle]
    if particle == "(으)로" and final == _RIEUL:
        return vowel
    return consonant if final else vowel


class Translator:
    """Translates messages into one language of the page, ``en`` or ``ko``."""

    def __init__(self, language: str) -> None:
        self._page: dict[str, str] = page_texts(language)
        table = page_texts(f"problems/{language}")
        self._unknown: str = table["unknown"]
        self._separator: str = table["between"]
        self._sentences: dict[str, str] = table["messages"] | table["parts"]
        self._words: dict[str, str] = table["words"]

    def text(self, message: Message) -> str:
        """Translate a message. If the table lacks it, it stays in English, with a note that says so."""
        translated = self._from_table(message)
        if translated is None:
            english = self._english(message)
            translated = self._unknown.format(message=english) if english else ""
        return _shorten(translated, MAX_MESSAGE_CHARS)

    def job(self, job: JobView[Message]) -> JobView[str]:
        """Translate the error and the warnings of a job."""
        fields: dict[str, Any] = dict(job)
        fields["error"] = self.text(job.error)
        fields["notes"] = tuple(map(self.text, job.notes))
        if job.summary is not None:
            warnings = tuple(map(self.text, job.summary.warnings))
            fields["summary"] = {**dict(job.summary), "warnings": warnings}
        return JobView[str].model_validate(fields)

    def _from_table(self, message: Message) -> str | None:
        """Return the page's sentence for a message, or None if the table lacks it."""
        sentences = self._sentences
        sentence = sentences.get(str(message), sentences.get(message.template))
        return None if sentence is None else self._fill(sentence, message)

    def _fill(self, sentence: str, message: Message) -> str:
        shown = message.fields(self._option)

        def value(name: str, modifier: str | None) -> str:
            if "." in name:
                return self._page[name]
            if modifier == "shell":
                return _shorten(shown[f"{name}:shell"], _MAX_VALUE_CHARS)
            content = message.values[name]
            text = shown.get(name, "")
            if isinstance(content, Message):
                translated = self._from_table(content)
                return self._english(content) if translated is None else translated
            if is_list(content):
                return self._separator.join(map(self.text, content))
            if modifier == "parts":
                names = re.split(", | or ", text)
                return ", ".join(self._page.get(f"part.{name}", name) for name in names)
            if modifier == "named":
                return self._label(str(content)) or _shorten(text, _MAX_VALUE_CHARS)
            return _shorten(
                self._words.get(text, text) if modifier == "said" else text, _MAX_VALUE_CHARS
            )

        def fill_field(field: re.Match[str]) -> str:
            name, modifier, particle = field.groups()
            text = value(name, modifier)
            return text + particle_after(particle, text) if particle else text

        return _FIELD.sub(fill_field, sentence)

    def _english(self, message: Message) -> str:
        """Return a message as it was written, with long values shortened."""
        plain = int | float | Option
        cut = message.map(
            lambda v: v if isinstance(v, plain) else _shorten(str(v), _MAX_VALUE_CHARS)
        )
        return cut.text(self._option)

    def _option(self, option: Option) -> str:
        label = self._label(option.name)
        return f"“{label}”" if label else str(option)

    def _label(self, name: str) -> str | None:
        return self._page.get(_OPTION_LABELS.get(name, f"look.{name}"))


@cache
def translator_for(language: str) -> Translator:
    return Translator(language)


def page_texts(name: str) -> dict[str, Any]:
    """Read the texts of the page in a language (``ko``), or its table of messages (``problems/ko``)."""
    file = resources.files("soundini.web") / "page/texts" / f"{name}.json"
    return json.loads(file.read_text(encoding="utf-8"))


def _shorten(text: str, max_chars: int) -> str:
    return text if len(text) <= max_chars else text[: max_chars - 1] + "…"
