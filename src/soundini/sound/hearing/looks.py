"""Define the generic *looks*, test their properties, and integrate their motion over the frames of an edit.

A look describes what is shown for a sound, such as waves on the ground: its phrases, its place in the scene, its motion, and
its *treatment*, which selects how it is sampled and composited. A language model wrote :data:`LOOKS`.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass

import numpy as np

from soundini.sound.hearing.listener import NO_EFFECT
from soundini.sound.hearing.table import MOTIONS, Look

GROUND = ("ground",)
WATER = ("ground", "water")
SKY = ("sky",)

LOOKS = {
    "flames": Look(
        ("flames", "blazing orange flames", "a fireball"),
        ("vehicle", "ground"),
        MOTIONS["blaze"],
        treatment="fire",
    ),
    "lava": Look(("lava", "glowing embers", "mud"), GROUND, MOTIONS["creep"]),
    "waves": Look(
        ("ocean waves", "the sea", "a flood"), WATER, MOTIONS["surge"], treatment="water"
    ),
    "falls": Look(("a waterfall",), WATER, MOTIONS["fall"], treatment="water"),
    "stream": Look(("a river", "rapids", "a brook"), WATER, MOTIONS["flow"], treatment="water"),
    "pond": Look(
        ("a pond", "rain falling on puddles", "a swamp"),
        WATER,
        MOTIONS["ripple"],
        treatment="water",
    ),
    "plants": Look(("a meadow", "flowers", "grass", "a field"), GROUND, MOTIONS["sway"]),
    "soil": Look(
        ("snow", "sand", "fallen leaves", "stones", "moss", "a carpet"), GROUND, MOTIONS["still"]
    ),
    "clouds": Look(
        ("storm clouds", "lightning", "a sunset", "northern lights", "fireworks"),
        SKY,
        MOTIONS["drift"],
        treatment="soft",
    ),
    "stars": Look(("stars in the night sky", "a galaxy"), SKY, MOTIONS["turn"]),
    "coating": Look(
        ("frost", "rust", "gold", "a honeycomb"),
        ("vehicle", "building", "ground"),
        MOTIONS["still"],
    ),
    "wall": Look(("ivy", "graffiti", "bricks"), ("building",), MOTIONS["still"]),
    "underwater": Look(
        ("underwater", "bubbles", "a coral reef"), (), MOTIONS["float"], treatment="soft"
    ),
    "rain": Look(("falling rain", "a blizzard"), (), MOTIONS["pour"], treatment="other"),
    "drops": Look(("raindrops on a window",), (), MOTIONS["trickle"], treatment="other"),
    "mist": Look(("fog", "smoke", "a dust storm"), (), MOTIONS["waft"], treatment="soft"),
}
"""The looks to which text prompts and third-party sound embeddings are matched, keyed by the name that commands print."""
_STANDING_MOTIONS = tuple(MOTIONS[name] for name in ("blaze", "rise", "waft", "pour"))


def is_water(look: Look) -> bool:
    return look.treatment in ("water", "puddles")


def is_rain(look: Look) -> bool:
    return look.treatment in ("puddles", "drops")


def floods(look: Look) -> bool:
    """Return whether a look is water in which figures wade."""
    return look.treatment == "water"


def only_ripples(look: Look) -> bool:
    """Return whether a look stays calm however loud its sound is, as a pond does."""
    return look.motion == MOTIONS["ripple"]


def submerges(look: Look) -> bool:
    """Return whether a look is a view under water."""
    return look.treatment == "underwater" or (
        look.treatment == "soft" and look.motion == MOTIONS["float"]
    )


def is_sky(look: Look) -> bool:
    return look.parts[:1] == SKY


@dataclass(frozen=True)
class Flowing:
    """The motion of a material in one frame.

    Args:
        travel: distance moved so far (right, down), in texture tiles.
        ripple: amplitude of the ripples that distort the texture, in tiles.
        phase: phase of the ripples, in cycles.
    """

    travel: tuple[float, float] = (0.0, 0.0)
    ripple: float = 0.0
    phase: float = 0.0


@dataclass(frozen=True, eq=False)
class ShownLooks:
    """Looks by name, and the weight (share) of each in ``T`` frames, ``[T, looks]``."""

    looks: Mapping[str, Look]
    shares: np.ndarray

    def __getitem__(self, rows: np.ndarray) -> ShownLooks:
        return ShownLooks(self.looks, self.shares[rows])

    @property
    def by_frame(self) -> np.ndarray:
        """The look with the largest weight in each frame."""
        return np.array(list(self.looks.values()), object)[self.shares.argmax(1)]

    def main_look(self, strength: np.ndarray) -> str:
        """Name the dominant look, weighting each frame by its strength. Speech can only win if it dominates every frame."""
        totals = (strength + 1e-6) @ self.shares
        is_talk = np.array([look.kind == NO_EFFECT for look in self.looks.values()])
        if not is_talk[self.shares.argmax(1)].all():
            totals[is_talk] = 0
        return list(self.looks)[int(totals.argmax())]

    def flowing(self, times: np.ndarray, speed: float) -> list[Flowing]:
        """Return the motion of the material in each frame.

        Args:
            times: time of each frame in seconds.
            speed: factor on all motion.
        """
        # Squared, so that a small weight of a moving look does not make a still look drift.
        shares = normalised(self.shares.astype(float) ** 2)
        motions = [look.motion for look in self.looks.values()]
        right, down, ripple, frequency = (shares @ [(*m.velocity, *m.ripple) for m in motions]).T
        steps = speed * np.diff(times, prepend=times[0])
        totals_by_frame = (np.stack([right, down, frequency]) * steps).cumsum(1).T.tolist()
        return [
            Flowing((x, y), min(speed, 1) * amplitude, phase)
            for (x, y, phase), amplitude in zip(totals_by_frame, ripple.tolist(), strict=True)
        ]


def normalised(shares: np.ndarray) -> np.ndarray:
    return shares / np.maximum(shares.sum(1, keepdims=True), 1e-12)


def stands(look: Look) -> bool:
    """Return whether a look has an outline of its own, as flames, smoke and falling rain do."""
    return look.motion in _STANDING_MOTIONS


def blazes(look: Look) -> bool:
    return look.treatment in ("fire", "explosion")


def lies(look: Look) -> bool:
    """Return whether a look lies flat on the ground or the water."""
    return not {"ground", "water"}.isdisjoint(look.parts[:2]) and not stands(look)


def treatments_of(looks: Iterable[Look]) -> np.ndarray:
    return np.array([look.treatment for look in looks])
