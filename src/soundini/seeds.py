"""Seeds that are the same on every machine."""

import hashlib


def stable_seed(*numbers: int) -> int:
    """Hash integers to a 63-bit seed."""
    digest = hashlib.blake2b("/".join(map(str, numbers)).encode(), digest_size=8).digest()
    return int.from_bytes(digest, "little") >> 1
