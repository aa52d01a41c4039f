"""Check that the effects of a stored edit are installed."""

from collections.abc import Mapping

from soundini.editing.request.record import Plugin
from soundini.errors import ConfigError


def require_plugins(plugins: Mapping[str, Plugin]) -> None:
    """Raise a :class:`ConfigError` that names the package of the first effect that is missing or broken."""
    for name, plugin in plugins.items():
        # Imported lazily: this loads NumPy, which would slow down --help.
        from soundini.sound.hearing.triggers import all_triggers, broken_effects, find_trigger

        if name in broken_effects():
            find_trigger(name)  # raises an error that says why
        if name not in all_triggers():
            raise ConfigError(
                "the effect {name} comes from the package {package} {version}, which is not installed; install it",
                name=name,
                package=plugin.package,
                version=plugin.version,
            )
