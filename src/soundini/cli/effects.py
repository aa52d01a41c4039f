"""``soundini effects``: the effects that can be drawn, from their declarations."""

from __future__ import annotations

import json
import sys
from dataclasses import dataclass

from tyro.conf import FlagCreatePairsOff

from soundini.cli.options import shown


@dataclass(frozen=True)
class Effects:
    """List the effects that --effect takes, with those of other packages, and the settings of each."""

    json: FlagCreatePairsOff[bool] = False
    """Print one JSON object an effect and line."""

    def run(self) -> int:
        from soundini.drawing.catalog import catalog
        from soundini.effects.registry import broken_effects

        for entry in catalog():
            if self.json:
                print(json.dumps(entry.model_dump(mode="json")))
                continue
            origin = f" (from {entry.package} {entry.version})" if entry.package else ""
            print(f"{entry.name:<14}{entry.description}{origin}")
            if entry.words:
                print(f"{'':<14}also called {', '.join(entry.words)}")
            for setting in entry.settings:
                given = f"{setting.name}={setting.default}"
                print(f"{'':<16}{given:<18} {setting.description} ({setting.values})")
            print()
        if not self.json:
            print(
                "For example: soundini edit in.mp4 --effect fire --set effect.settings.size=1.5 -o out.mp4"
            )
        for why in broken_effects().values():
            print(f"warning: {shown(why)}", file=sys.stderr)
        return 0
