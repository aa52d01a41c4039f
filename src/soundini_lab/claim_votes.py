"""The blind comparison of ``soundini benchmark paper``: show the edits of two methods without their names, and count the votes.

A *contest* is a pair of methods. The voter sees an image with the frames of one edit above those of the other.
"""

import math
import random
import re
from collections import Counter
from pathlib import Path

import numpy as np

from soundini.base.files import make_parent_folder, write_atomically
from soundini.cli.files import write_png
from soundini.errors import ConfigError
from soundini_lab.claim_edits import AIDED, BASELINES, PLAIN, Results, stored_frames
from soundini_lab.runs import short_hash

CONTESTS = (*((loop, other) for loop in (PLAIN, AIDED) for other in BASELINES), (AIDED, PLAIN))
_CHOICES = ("above", "below", "tie")


def vote_table(results: Results, folder: Path) -> list[list[str]]:
    """Write an image of each contest in each case, and a key with the methods' names. Count the votes in ``votes.csv``."""
    votes, rng = _read_votes(folder / "votes.csv"), random.Random(0)
    key = ["picture,above,below"]
    rows = [["ours", "against", "wins", "losses", "ties", "p of a sign test"]]
    for contest in CONTESTS:
        winners: Counter[str] = Counter()
        for case in dict.fromkeys(case for case, _ in results):
            names = rng.sample(contest, 2)
            edits = [results[case, name] for name in names]
            # The name depends on the settings, so that old votes are not applied to a changed image.
            file = f"{short_hash({'of': [each['shown'] for each in edits]})[:8]}-{case.kind}.png"
            image = np.vstack([_in_two_rows(stored_frames(folder, x)["edited"]) for x in edits])
            make_parent_folder(path := folder / "pairs" / file)
            write_png(path, image)
            key.append(",".join([file, *names]))
            if file in votes:
                winners[[*names, "tie"][_CHOICES.index(votes[file])]] += 1
        wins, losses, ties = (winners[name] for name in (*contest, "tie"))
        rows.append([*contest, str(wins), str(losses), str(ties), f"{sign_test(wins, losses):.3f}"])
    write_atomically(folder / "pairs.csv", "\n".join(key) + "\n")
    return rows


def sign_test(wins: int, losses: int) -> float:
    """Return the probability that a fair coin gives a result which is at least as uneven."""
    count = wins + losses
    return min(1.0, 2 * sum(math.comb(count, k) for k in range(min(wins, losses) + 1)) / 2**count)


def _in_two_rows(frames: np.ndarray) -> np.ndarray:
    """Put frames into two rows, with a black margin below."""
    rows = [np.hstack(list(row)) for row in np.split(frames, 2)]
    return np.pad(np.vstack(rows), ((0, 24), (0, 0), (0, 0)))


def _read_votes(path: Path) -> dict[str, str]:
    text = path.read_text("utf-8-sig", "replace").lower() if path.is_file() else ""
    votes = dict(re.findall(r"([\w-]+\.png)[^\w\n]*(\w*)", text))
    if wrong := next((file for file, vote in votes.items() if vote not in _CHOICES), None):
        raise ConfigError(
            "{file}: the vote on {picture} is unknown; write above, below or tie",
            file=path,
            picture=wrong,
        )
    return votes
