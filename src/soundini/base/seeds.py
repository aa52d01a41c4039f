"""Seeds and random choices that are the same on every machine."""

import hashlib
import zlib

import numpy as np


def stable_seed(*values: int) -> int:
    """Hash integers to a 63-bit seed."""
    digest = hashlib.blake2b("/".join(map(str, values)).encode(), digest_size=8).digest()
    return int.from_bytes(digest, "little") >> 1


class Draws:
    """A stream of random numbers that depends only on a seed and a name, so it is independent of all other streams.

    Args:
        number: an index that distinguishes streams with the same name, such as one for each lightning bolt of a storm.
        variety: scales the spread. At 1 the values cover their whole range, and at 0 they are all at its centre.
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
