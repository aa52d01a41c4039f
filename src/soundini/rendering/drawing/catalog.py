"""List all effects and their settings as plain data, for ``soundini effects``, the HTTP API and the generated docs."""

from typing import Any, Literal

from pydantic import BaseModel, ConfigDict

from soundini.config.help import describe, values_of
from soundini.config.section import Section

Kind = Literal["number", "integer", "boolean", "color", "choice", "text"]


class EffectSetting(BaseModel):
    """A setting of an effect."""

    model_config = ConfigDict(use_attribute_docstrings=True)

    name: str
    """It is given as ``effect.settings.NAME=VALUE``."""
    description: str
    default: bool | int | float | str | None
    values: str
    """Its type and range, in words."""
    kind: Kind
    """The control that suits it."""
    minimum: float | None
    maximum: float | None
    """The limits of a number, if it has any. ``values`` says whether they are included."""
    choices: tuple[bool | int | float | str | None, ...]
    """The values of a ``choice``."""


class EffectEntry(BaseModel):
    """An effect that can be drawn."""

    model_config = ConfigDict(use_attribute_docstrings=True)

    name: str
    description: str
    words: tuple[str, ...]
    """Other names for it."""
    labels: dict[str, str]
    """Its name for people, by language."""
    color: str
    """For plots and badges, ``#rrggbb``."""
    needs: tuple[str, ...]
    """What it needs of the scene: ``layout``, or one of the parts that are named, such as ``sky``."""
    settings: tuple[EffectSetting, ...]
    package: str
    """The package that it comes from; empty for soundini's own."""
    version: str


def catalog() -> list[EffectEntry]:
    from soundini.effects.registry import all_effects  # the server starts before OpenCV is loaded

    return [
        EffectEntry(
            name=effect.name,
            description=effect.description,
            words=effect.words,
            labels=dict(effect.labels),
            color=effect.color,
            needs=tuple(sorted(effect.needs)),
            settings=_settings_of(effect.settings),
            package=effect.package,
            version=effect.version,
        )
        for effect in all_effects().values()
    ]


def _settings_of(declared: type[Section]) -> tuple[EffectSetting, ...]:
    """Describe the fields of a class of settings, from its JSON schema."""
    model_schema = declared.model_json_schema(by_alias=False)
    defaults = declared().model_dump(mode="json")
    settings = []
    for name, field in declared.model_fields.items():
        schema = model_schema["properties"][name]
        # An optional field and an enum keep their type one level deeper.
        schema = schema | schema.get("anyOf", [{}])[0]
        schema |= model_schema.get("$defs", {}).get(schema.get("$ref", "").rpartition("/")[2], {})
        default = defaults[name]
        settings.append(
            EffectSetting(
                name=name,
                description=describe(field),
                default=str(default) if isinstance(default, list | dict) else default,
                values=values_of(field),
                kind=_kind_of(schema),
                minimum=schema.get("minimum", schema.get("exclusiveMinimum")),
                maximum=schema.get("maximum", schema.get("exclusiveMaximum")),
                choices=schema.get("enum", ()),
            )
        )
    return tuple(settings)


def _kind_of(schema: dict[str, Any]) -> Kind:
    if "enum" in schema:
        return "choice"
    if schema.get("format") == "color":
        return "color"
    return schema["type"] if schema.get("type") in ("number", "integer", "boolean") else "text"
