"""Read the setting ``sound.heard_as``, by which a user says what a sound is.

Its words name classes of AudioSet. It can also be a timeline of several sounds, which are crossfaded.
"""

import re
from collections.abc import Iterable, Mapping, Sequence

import numpy as np

from soundini.config.parsing import parse_heard_as

CROSS_FADE = 0.5
"""Length of the crossfade between two parts of a timeline, in seconds. It is shortened for short parts."""


def tag_of(word: str, tags: Iterable[str]) -> str | None:
    """Return the AudioSet class that has ``word`` among its names: ``wasp`` -> ``Bee, wasp, etc.``."""
    names = {plain_word(name): tag for tag in tags for name in (*tag.split(", "), short_name(tag))}
    return names.get(plain_word(word)) or names.get(plain_word(word).removesuffix("s"))


def short_name(name: str) -> str:
    """Return the first of a class's names in AudioSet."""
    return re.split(r",| [(]", name)[0].lower()


def faded_shares(
    text: str, moments: Sequence[float], columns: Mapping[str, int], count: int
) -> np.ndarray:
    """Evaluate the timeline ``text`` at ``moments``, in seconds, and return the class weights, ``[moments, count]``.

    ``columns`` maps each word to the index of its class.
    """
    parts = parse_heard_as(text)
    shares = np.zeros((len(parts), count), np.float32)
    for row, part in zip(shares, parts, strict=True):
        for word, share in part.shares.items():
            row[columns[word]] += share
    times = np.asarray(moments, np.float64)
    begins = [part.begin for part in parts]
    found = np.repeat(shares[:1], len(times), axis=0)
    for number in range(1, len(parts)):
        lengths = [begins[number] - begins[number - 1]]
        if number + 1 < len(parts):
            lengths.append(begins[number + 1] - begins[number])
        fade = min(CROSS_FADE, *lengths)
        into = ((times - begins[number]) / fade + 0.5).clip(0, 1)[:, None].astype(np.float32)
        found = (1 - into) * found + into * shares[number]
    return found


def plain_word(word: str) -> str:
    return " ".join(word.lower().replace("_", " ").replace("-", " ").split())
