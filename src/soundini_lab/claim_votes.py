"""Show the edits of two methods without their names, and count a judge's votes on them."""

import math
import random
import re
from collections import Counter
from pathlib import Path

import cv2
import numpy as np

from soundini.errors import ConfigError
from soundini_lab.claim_edits import AIDED, BASELINES, PLAIN, Results
from soundini_lab.runs import short_hash, shown_pictures, write

CONTESTS = (*((loop, other) for loop in (PLAIN, AIDED) for other in BASELINES), (AIDED, PLAIN))
_CHOICES = ("above", "below", "tie")


def vote_table(results: Results, folder: Path) -> list[list[str]]:
    """Write a picture of each contest in each case, and their key. Count the votes that the folder holds on them."""
    votes, chance = _read_votes(folder / "votes.csv"), random.Random(0)
    key = ["picture,above,below"]
    rows = [["ours", "against", "wins", "losses", "ties", "p of a sign test"]]
    for contest in CONTESTS:
        winners: Counter[str] = Counter()
        for case in dict.fromkeys(case for case, _ in results):
            names = chance.sample(contest, 2)
            edits = [results[case, name] for name in names]
            # Other settings give another name, so that no vote counts for a picture that the judge has not seen.
            file = f"{short_hash({'of': [each['shown'] for each in edits]})[:8]}-{case.kind}.png"
            picture = np.vstack([_laid_out(shown_pictures(folder, x)["edited"]) for x in edits])
            write(folder / "pairs" / file, cv2.imencode(".png", picture[..., ::-1])[1].tobytes())
            key.append(",".join([file, *names]))
            if file in votes:
                winners[[*names, "tie"][_CHOICES.index(votes[file])]] += 1
        wins, losses, ties = (winners[name] for name in (*contest, "tie"))
        rows.append([*contest, str(wins), str(losses), str(ties), f"{sign_test(wins, losses):.3f}"])
    write(folder / "pairs.csv", "\n".join(key) + "\n")
    return rows


def sign_test(wins: int, losses: int) -> float:
    """Return the probability that a fair coin gives a result which is at least as uneven."""
    count = wins + losses
    return min(1.0, 2 * sum(math.comb(count, k) for k in range(min(wins, losses) + 1)) / 2**count)


def _laid_out(frames: np.ndarray) -> np.ndarray:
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
