"""Pass the user's ``effect.settings`` to the effects of an edit. Each effect gets the settings that it declares."""

from collections.abc import Iterable, Mapping

from soundini.config.section import Section, suggest
from soundini.effects.registry import all_effects
from soundini.errors import ConfigError
from soundini.kit.effect import Effect


def effect_settings(effects: Iterable[Effect], given: Mapping[str, object]) -> dict[str, Section]:
    """Return the settings of effects by their names.

    Raises:
        ConfigError: no installed effect has one of the settings, or a value is wrong.
    """
    names = sorted({name for each in all_effects().values() for name in each.settings.model_fields})
    for name in given.keys() - set(names):
        raise ConfigError(
            "no effect has a setting {name!r}; {suggest}", name=name, suggest=suggest(name, names)
        )
    return {effect.name: effect.read_settings(given) for effect in effects}
