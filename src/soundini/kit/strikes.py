"""The onsets of a sound whose effects can still be seen."""

from __future__ import annotations

from soundini.kit.scene import Moment, Scene


def recent_strikes(scene: Scene, seconds: float) -> list[Moment]:
    """Return the moment as seen from each onset of the last seconds, the oldest first."""
    return [each for each in (*scene.moment.earlier, scene.moment) if each.age < seconds]
