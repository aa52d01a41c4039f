"""Options that are given twice. Only the last one would count, so they are refused or named."""

import re
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import fields
from itertools import pairwise, takewhile

from soundini.cli.flags import running
from soundini.cli.options import FLAG_OF, OF_ALL, MaskOptions, RecipeOptions
from soundini.errors import ConfigError, Message

_ONCE = {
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
"""Options that people may give twice to get both, and the way to do that."""
_REPEATABLE = {"object", "mask", "part", "keep", "add"}
_SHORT = {"s": "sound", "m": "mask", "o": "output"}
_OF_ONE_SOUND = {field.name for field in (*fields(MaskOptions), *fields(RecipeOptions))}
_SETTING_OF = {flag: setting for setting, flag in FLAG_OF.items()}
_OPTION = re.compile(r"--?([a-z][\w-]*)(?:=(.*))?", re.DOTALL)


def refuse_repeated(arguments: Sequence[str]) -> None:
    for option, _ in _repeated(arguments):
        if option in _ONCE:
            is_lacking = any(map(running().owner, re.findall(r"--[a-z-]+", _ONCE[option])))
            remedy = "give it once" if is_lacking else _ONCE[option]
            raise ConfigError("{option} is given twice; {remedy}", option=option, remedy=remedy)


def overridden(arguments: Sequence[str]) -> Iterator[Message]:
    """Name each option that loses a value to another one."""
    for option, values in _repeated(arguments):
        yield Message(
            "{option} is given twice; {used} is used, and not {lost}",
            {"option": option, "used": values[0], "lost": ", ".join(values[1:])},
        )


def _repeated(arguments: Sequence[str]) -> Iterator[tuple[str, list[str]]]:
    """Yield each option that has several values for one sound or for the video, the one that counts first."""
    given: dict[tuple[int, str], list[tuple[int, bool, int, str]]] = defaultdict(list)
    sound = 0
    words = [*takewhile("--".__ne__, arguments), ""]
    for index, (word, following) in enumerate(pairwise(words)):
        found = _OPTION.fullmatch(word)
        sound += word == "--and"
        if found is None or word == "--and":
            continue
        name = _SHORT.get(found[1], found[1]).replace("-", "_")
        value = found[2] or ("" if _OPTION.fullmatch(following) else following)
        setting = _SETTING_OF.get(name, "")
        if is_set := name == "set":
            setting, _, value = value.partition("=")
            name = FLAG_OF.get(setting, "")
        if value and name not in _REPEATABLE:
            is_own = not setting.startswith(OF_ALL) if setting else name in _OF_ONE_SOUND
            option = f"--{name.replace('_', '-')}" if name else setting
            given[sound * is_own, option].append((sound, is_set, index, value))
    for (_, option), ranked in given.items():
        values = list(dict.fromkeys(value for *_, value in sorted(ranked, reverse=True)))
        if len(values) > 1:
            yield option, values
