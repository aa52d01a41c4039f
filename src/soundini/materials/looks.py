"""Kinds of material: where each belongs in a scene, how it moves, and how much of each a frame shows.

The table was written by a language model.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING

import cv2
import numpy as np

from soundini.hearing.table import MOTIONS, Look

if TYPE_CHECKING:
    from soundini.soundtrack.hearing import SoundTrack

GROUND = ("ground",)
WATER = ("ground", "water")
SKY = ("sky",)

LOOKS = {
    "flames": Look(
        ("flames", "blazing orange flames", "a fireball"), ("vehicle", "ground"), MOTIONS["blaze"]
    ),
    "lava": Look(("lava", "glowing embers", "mud"), GROUND, MOTIONS["creep"]),
    "waves": Look(("ocean waves", "the sea", "a flood"), WATER, MOTIONS["surge"]),
    "falls": Look(("a waterfall",), WATER, MOTIONS["fall"]),
    "stream": Look(("a river", "rapids", "a brook"), WATER, MOTIONS["flow"]),
    "pond": Look(("a pond", "rain falling on puddles", "a swamp"), WATER, MOTIONS["ripple"]),
    "plants": Look(("a meadow", "flowers", "grass", "a field"), GROUND, MOTIONS["sway"]),
    "soil": Look(
        ("snow", "sand", "fallen leaves", "stones", "moss", "a carpet"), GROUND, MOTIONS["still"]
    ),
    "clouds": Look(
        ("storm clouds", "lightning", "a sunset", "northern lights", "fireworks"),
        SKY,
        MOTIONS["drift"],
    ),
    "stars": Look(("stars in the night sky", "a galaxy"), SKY, MOTIONS["turn"]),
    "coating": Look(
        ("frost", "rust", "gold", "a honeycomb"),
        ("vehicle", "building", "ground"),
        MOTIONS["still"],
    ),
    "wall": Look(("ivy", "graffiti", "bricks"), ("building",), MOTIONS["still"]),
    "underwater": Look(("underwater", "bubbles", "a coral reef"), (), MOTIONS["float"]),
    "rain": Look(("falling rain", "a blizzard"), (), MOTIONS["pour"]),
    "drops": Look(("raindrops on a window",), (), MOTIONS["trickle"]),
    "mist": Look(("fog", "smoke", "a dust storm"), (), MOTIONS["waft"]),
}
"""The looks of texts and of the embeddings of published sound encoders, by the name under which a command reports them."""
STEADIED = 1.5
"""Seconds over which the sound is averaged for a material."""


def is_water(look: Look) -> bool:
    return "water" in look.parts


def is_sky(look: Look) -> bool:
    return look.parts[:1] == SKY


@dataclass(frozen=True)
class Flowing:
    """The motion of a material in one frame.

    Args:
        travel: distance that it has moved (right, down), in tiles.
        ripple: amplitude of the waves that stir it, in tiles.
        phase: cycles that these waves have run.
    """

    travel: tuple[float, float] = (0.0, 0.0)
    ripple: float = 0.0
    phase: float = 0.0


@dataclass(frozen=True, eq=False)
class ShownLooks:
    """Some looks by name, and the share of each in ``T`` frames, ``[T, looks]``."""

    looks: Mapping[str, Look]
    shares: np.ndarray

    def main_look(self, strength: np.ndarray) -> str:
        """Name the look that the frames have most of, each counting by its strength."""
        return list(self.looks)[int(((strength + 1e-6) @ self.shares).argmax())]

    def flowing(self, times: np.ndarray, speed: float) -> list[Flowing]:
        """Return the motion of the material in each frame.

        Args:
            times: time of each frame in seconds.
            speed: factor on all motion.
        """
        # Squared, so that a trace of another look does not set a still one adrift.
        shares = _normalised(self.shares.astype(float) ** 2)
        motions = [look.motion for look in self.looks.values()]
        right, down, ripple, frequency = (shares @ [(*m.velocity, *m.ripple) for m in motions]).T
        steps = speed * np.diff(times, prepend=times[0])
        ways = (np.stack([right, down, frequency]) * steps).cumsum(1).T.tolist()
        return [
            Flowing((x, y), min(speed, 1) * amplitude, phase)
            for (x, y, phase), amplitude in zip(ways, ripple.tolist(), strict=True)
        ]


def class_shares(track: SoundTrack) -> np.ndarray:
    """Return how much each frame of a material is to show each class of the table, ``[T, classes]``."""
    return _normalised(steadied(track.chosen_classes.shares, track))


def steadied(rows: np.ndarray, track: SoundTrack) -> np.ndarray:
    """Average rows over :data:`STEADIED` seconds, the loud moments most. A pause is not another sound."""
    count = len(rows)
    reach = min(round(STEADIED / 2 * count / max(track.aligned.duration, 1e-3)), count)
    weighted = (rows * (track.strength[:, None] ** 2 + 1e-3)).astype(np.float32)
    return cv2.blur(weighted, (1, 2 * reach + 1), borderType=cv2.BORDER_CONSTANT)


def _normalised(shares: np.ndarray) -> np.ndarray:
    return shares / np.maximum(shares.sum(1, keepdims=True), 1e-12)
