"""The flags of each command, so that a message recommends only what the running command takes."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, is_dataclass
from typing import Annotated, Any, get_args, get_origin, get_type_hints

from tyro.conf import FlagCreatePairsOff, Positional, Suppress


@dataclass(frozen=True)
class Running:
    """The command that runs.

    Attributes:
        name: its words, such as ``mask export``; empty if the arguments name no command.
        commands: the long flags of every command, by its name.
    """

    name: str
    commands: Mapping[str, frozenset[str]]

    @property
    def flags(self) -> frozenset[str]:
        return self.commands.get(self.name, frozenset())

    def owner(self, flag: str) -> str | None:
        """Return the first command that has a flag which this one lacks, or None."""
        owners = (name for name, flags in self.commands.items() if flag in flags)
        return None if flag in self.flags else next(owners, None)


_running = [Running("", {})]  # no context variable, because other threads print warnings too


def running() -> Running:
    return _running[-1]


@contextmanager
def typed(argv: Sequence[str], commands: Any) -> Iterator[None]:
    """Take the command that some arguments name, out of a union of tyro's subcommands, as the running one."""
    flags = dict(_commands(commands))
    named = (name for name in flags if name.split() == list(argv[: len(name.split())]))
    _running.append(Running(max(named, key=len, default=""), flags))
    try:
        yield
    finally:
        _running.pop()


def _commands(union: Any) -> Iterator[tuple[str, frozenset[str]]]:
    for member in get_args(union):
        command, marks = _marked(member)
        name = next((mark.name for mark in marks if hasattr(mark, "prefix_name")), None)
        if name and is_dataclass(command):
            yield name, frozenset(_flags(command))
            for hint in get_type_hints(command, include_extras=True).values():
                for action, flags in _commands(_marked(hint)[0]):
                    yield f"{name} {action}", flags


def _flags(options: Any) -> Iterator[str]:
    for field, hint in get_type_hints(options, include_extras=True).items():
        kind, marks = _marked(hint)
        name = next(filter(None, (getattr(mark, "name", None) for mark in marks)), field)
        flag = name.replace("_", "-")
        if is_dataclass(kind):
            yield from _flags(kind)
        elif field == "also":
            yield "--and"
        elif not (Positional in marks or Suppress in marks or any(_commands(kind))):
            yield f"--{flag}"
            if kind is bool and FlagCreatePairsOff not in marks:
                yield f"--no-{flag}"


def _marked(hint: Any) -> tuple[Any, list[Any]]:
    """Split a type from tyro's marks on it."""
    kind, *marks = get_args(hint) if get_origin(hint) is Annotated else (hint,)
    return kind, marks
