"""Find out which flags each command takes, so that a message recommends only those of the running command."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, is_dataclass
from typing import Annotated, Any, get_args, get_origin, get_type_hints

from tyro.conf import FlagCreatePairsOff, Positional, Suppress

from soundini.config.short_names import EDIT_OPTIONS, MASK_OPTIONS

SETTING_OF = MASK_OPTIONS | EDIT_OPTIONS
"""Maps each shorthand flag to its setting, such as ``heard_as`` to ``sound.heard_as``."""
FLAG_OF = {setting: flag for flag, setting in SETTING_OF.items()}


@dataclass(frozen=True)
class RunningCommand:
    """The command that is running, together with the flags of all commands.

    Args:
        name: the subcommand, such as ``mask export``; empty if the arguments name no command.
        all_flags: the long flags of every command, by its name.
    """

    name: str
    all_flags: Mapping[str, frozenset[str]]

    @property
    def flags(self) -> frozenset[str]:
        return self.all_flags.get(self.name, frozenset())

    def other_command_with(self, flag: str) -> str | None:
        """Return the first other command that has a flag, or None if the running command has it or no command does."""
        names = (name for name, flags in self.all_flags.items() if flag in flags)
        return None if flag in self.flags else next(names, None)


_stack = [RunningCommand("", {})]  # no context variable, because other threads print warnings too


def running_command() -> RunningCommand:
    return _stack[-1]


@contextmanager
def as_running_command(argv: Sequence[str], commands: Any) -> Iterator[None]:
    """Within the block, make :func:`running_command` return the command that ``argv`` names.

    Args:
        commands: a union of tyro's subcommands.
    """
    all_flags = dict(_list_commands(commands))
    named = (name for name in all_flags if name.split() == list(argv[: len(name.split())]))
    _stack.append(RunningCommand(max(named, key=len, default=""), all_flags))
    try:
        yield
    finally:
        _stack.pop()


def _list_commands(union: Any) -> Iterator[tuple[str, frozenset[str]]]:
    """Yield the name and the flags of each subcommand in a union, and of those nested in them."""
    for member in get_args(union):
        command, markers = _split_annotated(member)
        name = next((marker.name for marker in markers if hasattr(marker, "prefix_name")), None)
        if name and is_dataclass(command):
            yield name, frozenset(_list_flags(command))
            for hint in get_type_hints(command, include_extras=True).values():
                for action, flags in _list_commands(_split_annotated(hint)[0]):
                    yield f"{name} {action}", flags


def _list_flags(options: Any) -> Iterator[str]:
    for field, hint in get_type_hints(options, include_extras=True).items():
        kind, markers = _split_annotated(hint)
        name = next(filter(None, (getattr(marker, "name", None) for marker in markers)), field)
        flag = name.replace("_", "-")
        if is_dataclass(kind):
            yield from _list_flags(kind)
        elif field == "also":
            yield "--and"
        elif not (Positional in markers or Suppress in markers or any(_list_commands(kind))):
            yield f"--{flag}"
            if kind is bool and FlagCreatePairsOff not in markers:
                yield f"--no-{flag}"


def _split_annotated(hint: Any) -> tuple[Any, list[Any]]:
    """Split a type from tyro's markers on it."""
    kind, *markers = get_args(hint) if get_origin(hint) is Annotated else (hint,)
    return kind, markers
