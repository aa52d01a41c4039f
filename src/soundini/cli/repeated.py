"""Find options that are given twice. tyro would silently take the last one, so they are refused, or get a warning."""

import re
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import fields
from itertools import pairwise, takewhile

from soundini.cli.flags import FLAG_OF, SETTING_OF, running_command
from soundini.cli.options import SHARED_SETTINGS, MaskOptions, RecipeOptions
from soundini.errors import ConfigError, Message

_REMEDIES = {
    "--sound": "join two sounds by --and, such as: --sound fire.wav --and --sound rain.wav",
    "--effect": "join two effects by --and, such as: --effect fire --and --effect rain",
    "--region": "join two parts by a comma, such as: --region sky,ground",
    "--during": "join two times by a comma, such as: --during 0s-1s,3s-4s",
    "--times": "join them by a comma, such as: --times 1.5,4",
    "--place": "join the points of two shots by a semicolon, or two effects by --and",
    "--box": "paint several places into one --mask",
    "--ellipse": "paint several places into one --mask",
    "--polygon": "paint several places into one --mask",
}
"""Options that people may repeat in the hope of getting both values, and what to do instead."""
_REPEATABLE = {"object", "mask", "part", "keep", "add"}
_LONG_NAMES = {"s": "sound", "m": "mask", "o": "output"}
_PER_SOUND = {field.name for field in (*fields(MaskOptions), *fields(RecipeOptions))}
_OPTION = re.compile(r"--?([a-z][\w-]*)(?:=(.*))?", re.DOTALL)


def refuse_repeated(arguments: Sequence[str]) -> None:
    for option, _ in _find_repeated(arguments):
        if remedy := _REMEDIES.get(option):
            if any(map(running_command().other_command_with, re.findall(r"--[a-z-]+", remedy))):
                remedy = "give it once"
            raise ConfigError("{option} is given twice; {remedy}", option=option, remedy=remedy)


def override_warnings(arguments: Sequence[str]) -> Iterator[Message]:
    """Yield a warning for each repeated option, which names the value used and the values ignored."""
    for option, (used, *lost) in _find_repeated(arguments):
        yield Message(
            "{option} is given twice; {used} is used, and not {lost}",
            {"option": option, "used": used, "lost": ", ".join(lost)},
        )


def _find_repeated(arguments: Sequence[str]) -> Iterator[tuple[str, list[str]]]:
    """Yield each option that has several values for one sound or for the whole video, with the winning value first."""
    # A later sound has priority, then --set over a flag, then the later argument.
    values_by_priority: dict[tuple[int, str], dict[tuple[int, bool, int], str]] = defaultdict(dict)
    sound = 0
    words = [*takewhile("--".__ne__, arguments), ""]
    for index, (word, next_word) in enumerate(pairwise(words)):
        if word == "--and":
            sound += 1
        elif match := _OPTION.fullmatch(word):
            name = _LONG_NAMES.get(match[1], match[1]).replace("-", "_")
            value = match[2] or ("" if _OPTION.fullmatch(next_word) else next_word)
            setting = SETTING_OF.get(name, "")
            if is_set := name == "set":
                setting, _, value = value.partition("=")
                name = FLAG_OF.get(setting, "")
            if value and name not in _REPEATABLE:
                is_shared = (
                    setting.startswith(SHARED_SETTINGS) if setting else name not in _PER_SOUND
                )
                option = f"--{name.replace('_', '-')}" if name else setting
                values_by_priority[0 if is_shared else sound, option][sound, is_set, index] = value
    for (_, option), values in values_by_priority.items():
        distinct = list(dict.fromkeys(values[key] for key in sorted(values, reverse=True)))
        if len(distinct) > 1:
            yield option, distinct
