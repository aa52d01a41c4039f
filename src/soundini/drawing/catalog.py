"""The declarations of all effects as plain data, for the command line, the web app and the docs."""

from pydantic import BaseModel, ConfigDict

from soundini.config.help import describe, values_of


class EffectSetting(BaseModel):
    """A setting of an effect."""

    model_config = ConfigDict(use_attribute_docstrings=True)

    name: str
    """It is given as ``effect.settings.NAME=VALUE``."""
    description: str
    default: bool | int | float | str | None
    values: str
    """Its type and range, in words."""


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
    """What it needs of the scene."""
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
            settings=tuple(
                EffectSetting(
                    name=name,
                    description=describe(field),
                    default=field.default,
                    values=values_of(field),
                )
                for name, field in effect.settings.model_fields.items()
            ),
            package=effect.package,
            version=effect.version,
        )
        for effect in all_effects().values()
    ]
