"""Describe a setting in words, from its declaration."""

from types import UnionType
from typing import Literal, Union, get_args, get_origin

from pydantic.fields import FieldInfo


def describe(field: FieldInfo) -> str:
    """Return one line that says what a setting does."""
    return " ".join((field.description or "").replace("``", "").split())


def values_of(field: FieldInfo) -> str:
    """Return the values that a setting takes."""
    kind = field.annotation
    if get_origin(kind) is Literal:
        return "|".join(map(str, get_args(kind)))
    if get_origin(kind) in (Union, UnionType):
        return "|".join(values_of(FieldInfo.from_annotation(part)) for part in get_args(kind))
    names = {"ge": ">= {}", "gt": "> {}", "le": "<= {}", "lt": "< {}"}
    limits = [
        text.format(getattr(m, name))
        for m in field.metadata
        for name, text in names.items()
        if getattr(m, name, None) is not None
    ]
    return ", ".join([getattr(kind, "__name__", str(kind)), *limits])
