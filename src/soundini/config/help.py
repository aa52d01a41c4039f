"""Group the settings and describe them in words, from their declarations."""

from types import UnionType
from typing import Literal, Union, get_args, get_origin

from pydantic.fields import FieldInfo

from soundini.config.recipe import Recipe, is_of_sampling
from soundini.config.section import walk_settings

_OF_NETWORKS = ("joint", "compute")
_OF_BASELINES = ("blended", "atlases", "vqgan")


def grouped_settings() -> dict[str, dict[str, FieldInfo]]:
    """Return the settings by their dotted names, under a title that says what reads them."""
    common, sampling, baselines = {}, {}, {}
    for name, field in walk_settings(Recipe):
        section = name.partition(".")[0]
        if section in _OF_BASELINES:
            baselines[name] = field
        elif is_of_sampling(name) or (section in _OF_NETWORKS and name != "compute.memory"):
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
