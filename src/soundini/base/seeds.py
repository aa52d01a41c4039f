"""Seeds and random choices that are the same on every machine."""

import hashlib
import zlib

import numpy as np


def stable_seed(*numbers: int) -> int:
    """Hash integers to a 63-bit seed."""
    digest = hashlib.blake2b("/".join(map(str, numbers)).encode(), digest_size=8).digest()
    return int.from_bytes(digest, "little") >> 1


class Draws:
    """Random numbers that depend only on a seed and a name, and not on what else was drawn before.

    Args:
        number: tells apart several things of one name, such as the bolts of a storm.
        variety: a factor on the spread. At 1 the numbers fill their range, and at 0 they all lie in its middle.
    """

    def __init__(self, seed: int, name: str, number: int = 0, variety: float = 1.0) -> None:
        self.variety = variety
        self.rng = np.random.default_rng((seed, zlib.crc32(name.encode()), number & 0xFFFFFFFF))

    def between(self, low: float, high: float) -> float:
        """Draw a number from a range, uniformly."""
        middle = (low + high) / 2
        return float(middle + self.variety * (self.rng.uniform(low, high) - middle))

    def normal(self, deviation: float) -> float:
        """Draw a number around 0 with the given standard deviation."""
        return float(self.rng.normal(0, deviation)) * self.variety
