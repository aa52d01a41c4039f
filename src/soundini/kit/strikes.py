"""The onsets of a sound whose effects can still be seen."""

from __future__ import annotations

from soundini.kit.scene import Moment, Scene


def held_amount(scene: Scene) -> float:
    """Return the largest amount since the last onset, for what outlasts a bang or a call."""
    return min(1.0, scene.amount / max(scene.moment.decay, 0.01))


def recent_strikes(scene: Scene, seconds: float) -> list[Moment]:
    """Return the moment as seen from each onset of the last seconds, the oldest first."""
    return [moment for moment in (scene.moment,) if moment.age < seconds]
