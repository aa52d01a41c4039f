"""``soundini settings``: list every setting of a recipe, with the help that its declaration gives."""

from dataclasses import dataclass
from typing import Annotated

import tyro

from soundini.config.help import describe, grouped_settings, values_of
from soundini.config.presets import load_preset, preset_names, setting


@dataclass(frozen=True)
class Settings:
    """List every setting that --set takes, with its value in a preset."""

    preset: Annotated[str, tyro.conf.arg(metavar="NAME")] = "fast"
    """The preset whose values are shown."""

    def run(self) -> int:
        recipe = load_preset(self.preset)
        print(f"# preset {self.preset} (there are: {', '.join(preset_names())})")
        for title, settings in grouped_settings().items():
            print(f"\n# {title}")
            for name, field in settings.items():
                print(f"\n{name} = {setting(recipe, name)}   ({values_of(field)})")
                print(f"    {describe(field)}")
        return 0
