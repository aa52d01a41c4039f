"""The base class of every section of settings, and functions that make and change settings.

Settings are given nested, as in JSON, or by *dotted names* such as ``effect.amount``. A mistake raises a ``ConfigError`` of
one line, which suggests the nearest known name.
"""

import difflib
from collections.abc import Iterator, Mapping
from functools import cache
from typing import Annotated, Any, Literal, Self, get_args, get_origin

from pydantic import BaseModel, ConfigDict, Field, ValidationError, ValidationInfo, field_validator
from pydantic.fields import FieldInfo
from pydantic_core import PydanticKnownError

from soundini.base.settings_files import parse_number, parse_switch
from soundini.errors import ConfigError, Message, Option, message_of

Share = Annotated[float, Field(ge=0, le=1)]


class Section(BaseModel):
    """An immutable group of settings that refuses unknown names and values out of range."""

    model_config = ConfigDict(
        extra="forbid", frozen=True, use_attribute_docstrings=True, allow_inf_nan=False
    )

    @field_validator("*", mode="before")
    @classmethod
    def _read_text(cls, value: Any, info: ValidationInfo) -> Any:
        """Convert a value given as text to the field's type: a number, one of its choices, or a boolean."""
        if not isinstance(value, str):
            return value
        kind = cls.model_fields[info.field_name or ""].annotation
        if kind in (int, float):
            return parse_number(value)
        word = value.strip().lower()
        if word in _choices(kind):
            return word
        switch = parse_switch(value) if kind is bool else None
        return value if switch is None else switch

    def replace(self, **values: Any) -> Self:
        """Return a copy with some settings changed.

        Args:
            **values: the new values by name, with two underscores between a section and its setting.

        Raises:
            ConfigError: an unknown setting, or a value out of range.

        Example:
            >>> from soundini import load_preset
            >>> recipe = load_preset("quality").replace(seed=7, effect__amount=0.5)
            >>> recipe.seed, recipe.effect.amount
            (7, 0.5)
        """
        return with_values(self, {name.replace("__", "."): v for name, v in values.items()})

    def implied_by(self, values: Mapping[str, Any]) -> dict[str, Any]:
        """Return the further settings that must change when ``values`` are set. Both use dotted names."""
        return {}


def _choices(kind: Any) -> tuple[Any, ...]:
    """Return the values that a ``Literal`` in a setting's type allows."""
    if get_origin(kind) is Literal:
        return get_args(kind)
    return tuple(choice for part in get_args(kind) for choice in _choices(part))


def settings_from[SettingsT: BaseModel](
    settings: Mapping[str, Any], model: type[SettingsT]
) -> SettingsT:
    """Validate nested settings as an instance of ``model``, with defaults for missing values."""
    _refuse_unknown(settings, model, "", setting_names(model))
    try:
        return model.model_validate(settings)
    except ValidationError as error:
        raise ConfigError(_describe_errors(error)) from None


def with_values[SettingsT: BaseModel](settings: SettingsT, values: Mapping[str, Any]) -> SettingsT:
    """Return a copy of settings with some of them changed.

    Args:
        values: the new values by dotted name, such as ``{"effect.amount": 0.5}``.
    """
    nested = settings.model_dump()
    known = setting_names(type(settings))
    implied = settings.implied_by(values) if isinstance(settings, Section) else {}
    for name, value in {**implied, **values}.items():
        *path, last = name.split(".")
        _refuse_unknown(nest([*path, last], value), type(settings), "", known)
        if (field := type(settings).model_fields.get(name)) and field.frozen:
            raise ConfigError("{name} is no setting; use {option}", name=name, option=Option(name))
        section = nested
        for part in path:
            section = section.get(part)
            if not isinstance(section, dict):
                raise ConfigError(
                    "unknown setting {name}; {suggest}", name=name, suggest=suggest(name, known)
                )
        section[last] = value
    return settings_from(nested, type(settings))


def walk_settings(model: type[BaseModel], prefix: str = "") -> Iterator[tuple[str, FieldInfo]]:
    """Yield every setting with its dotted name. A frozen field, such as ``preset``, is not a setting."""
    for name, field in model.model_fields.items():
        if isinstance(field.annotation, type) and issubclass(field.annotation, BaseModel):
            yield from walk_settings(field.annotation, f"{prefix}{name}.")
        elif not field.frozen:
            yield prefix + name, field


@cache
def setting_names(model: type[BaseModel]) -> list[str]:
    """List the dotted names of all settings."""
    return [name for name, _ in walk_settings(model)]


def nest(path: list[str], value: Any) -> dict[str, Any]:
    """Nest a value under a path of names: ``{"a": {"b": value}}``."""
    for part in reversed(path):
        value = {part: value}
    return value


def merge_settings(base: Mapping[str, Any], settings: Mapping[str, Any]) -> dict[str, Any]:
    """Return a deep merge of two nested dicts of settings, in which ``settings`` overrides ``base``."""
    merged = dict(base)
    for name, value in settings.items():
        both = isinstance(value, Mapping) and isinstance(merged.get(name), Mapping)
        merged[name] = merge_settings(merged[name], value) if both else value
    return merged


def _refuse_unknown(
    settings: object, model: type[BaseModel], prefix: str, known: list[str]
) -> None:
    if not isinstance(settings, Mapping):
        raise ConfigError(
            "{name} holds settings; name one of them", name=prefix.rstrip(".") or "a recipe"
        )
    for name, value in settings.items():
        field = model.model_fields.get(name)
        if field is None:
            within = f".{next(iter(value))}" if isinstance(value, Mapping) and value else ""
            raise ConfigError(
                "unknown setting {name}; {suggest}",
                name=f"{prefix}{name}",
                suggest=suggest(f"{prefix}{name}{within}", known),
            )
        if isinstance(field.annotation, type) and issubclass(field.annotation, BaseModel):
            _refuse_unknown(value, field.annotation, f"{prefix}{name}.", known)


def suggest(name: str, known: list[str]) -> Message:
    """Suggest the known name that is most similar to an unknown one."""
    if not known:
        return Message("none is known")
    near = difflib.get_close_matches(name, known, 1, 0.8)
    in_other_section = [k for k in known if k.rsplit(".", 1)[-1] == name.rsplit(".", 1)[-1]]
    far = difflib.get_close_matches(name, known, 1, 0.0)
    return Message("the nearest is {nearest}", {"nearest": (near or in_other_section or far)[0]})


def _describe_errors(error: ValidationError) -> Message:
    """Convert a pydantic error to a message of one line."""
    problems = []
    for item in error.errors():
        where = ".".join(str(part) for part in item["loc"])
        values = {"wrong": wrong(item), "value": item["input"]}
        if where and isinstance(item["input"], Mapping):  # several settings together
            problem = Message("{setting}: {wrong}", {"setting": where, **values})
        elif where:
            problem = Message("{setting}: {wrong}, got {value!r}", {"setting": where, **values})
        else:
            problem = Message("{wrong}, got {value!r}", values)
        problems.append(problem)
    return Message("{problems}", {"problems": tuple(problems)})


def wrong(item: Mapping[str, Any]) -> Message:
    """Convert one item of pydantic's ``errors()`` to a translatable message."""
    context = item.get("ctx", {})
    kind = item["type"]
    if kind == "value_error":
        return message_of(context["error"])
    if kind == "bool_parsing":
        return Message("choose true or false")
    if kind == "literal_error":
        choices = context["expected"].replace(" or ", ", ")
        return Message("input should be one of {choices}", {"choices": choices})
    try:
        template = PydanticKnownError(kind, context or None).message_template
    except KeyError, TypeError:  # an error type that the model itself declares
        return Message(item["msg"])
    length = context.get("max_length", context.get("min_length"))
    values = {"expected_plural": "" if length == 1 else "s", **context}
    values |= {k: int(v) for k, v in context.items() if isinstance(v, float) and v.is_integer()}
    # The template is kept apart from its values, so that the web app can translate it.
    sentence = template[:1].lower() + template[1:]
    message = Message(sentence, values)
    return message if str(message).lower() == item["msg"].lower() else Message(item["msg"])
