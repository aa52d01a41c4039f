"""Group the settings and describe them in words, for the command line's help and for the manual."""

from types import UnionType
from typing import Literal, Union, get_args, get_origin

from pydantic.fields import FieldInfo

from soundini.config.recipe import BASELINE_OF_SECTION, Recipe, is_of_sampling
from soundini.config.section import walk_settings

_NETWORK_SECTIONS = ("joint", "compute")


def grouped_settings() -> dict[str, dict[str, FieldInfo]]:
    """Return the settings by their dotted names, in groups whose titles say which edits read them."""
    common, sampling, baselines = {}, {}, {}
    for name, field in walk_settings(Recipe):
        section = name.partition(".")[0]
        if section in BASELINE_OF_SECTION:
            baselines[name] = field
        elif is_of_sampling(name) or (section in _NETWORK_SECTIONS and name != "compute.memory"):
            sampling[name] = field
        else:
            common[name] = field
    return {
        "Edits and effects": common,
        "Only for sampling": sampling,
        "Only for the baselines": baselines,
    }


def describe(field: FieldInfo) -> str:
    """Return one line that says what a setting does."""
    return " ".join((field.description or "").replace("``", "").split())


def values_of(field: FieldInfo) -> str:
    """Return the values that a setting takes as text, such as ``auto|quick|fine`` or ``float, >= 0, <= 1``."""
    kind = field.annotation
    if get_origin(kind) is Literal:
        return "|".join(map(str, get_args(kind)))
    if get_origin(kind) in (Union, UnionType):
        return "|".join(values_of(FieldInfo.from_annotation(part)) for part in get_args(kind))
    formats = {"ge": ">= {}", "gt": "> {}", "le": "<= {}", "lt": "< {}"}
    limits = [
        text.format(getattr(constraint, name))
        for constraint in field.metadata
        for name, text in formats.items()
        if getattr(constraint, name, None) is not None
    ]
    return ", ".join([getattr(kind, "__name__", str(kind)), *limits])
