"""Measure how often guidance fools the image tower, and whether two measures against it help without training.

    python bench/hardening.py DATA [--models PACK] [--second PACK] [--batches 4] [-o build/parts.md]

Guidance alone turns neutral pictures into effects, as in `soundini train joint`. It uses the pack's tower; its gradient smoothed
over noisy copies (SmoothGrad, arXiv 1706.03825); and with a second pack, the mean of both packs' towers. The judge says what the
pictures show. All variants get the same pictures, noise and strengths.
"""

from __future__ import annotations

import argparse
from collections.abc import Iterator
from pathlib import Path

import torch
import torch.nn.functional as F
from measuring import write_section
from torch import Tensor, nn

from soundini.paper.packs.loading import load_pack
from soundini.paper.packs.pack import ModelPack
from soundini_lab.data import CLASSES
from soundini_lab.evaluation import joint_of
from soundini_lab.joint import Attacks, attack
from soundini_lab.judge import Judge
from soundini_lab.photographs import LabelledImages

COPIES = 4
SPREAD = 0.1
"""Noisy copies of each view, and the standard deviation of their noise for pixels in [-1, 1]."""


class Smoothed(nn.Module):
    """Computes the mean embedding of noisy copies, whose gradient is the mean of theirs."""

    def __init__(self, tower: nn.Module) -> None:
        super().__init__()
        self.tower = tower
        self.chance = torch.Generator().manual_seed(0)

    def forward(self, x: Tensor) -> Tensor:
        copies = x.repeat(COPIES, 1, 1, 1)
        noise = torch.randn(copies.shape, generator=self.chance)
        return (
            F.normalize(self.tower(copies + SPREAD * noise), dim=-1)
            .view(COPIES, len(x), -1)
            .mean(0)
        )


class Mean(nn.Module):
    """Averages the outputs of several towers."""

    def __init__(self, *towers: nn.Module) -> None:
        super().__init__()
        self.towers = nn.ModuleList(towers)

    def forward(self, x: Tensor) -> Tensor:
        return torch.stack([F.normalize(tower(x), dim=-1) for tower in self.towers]).mean(0)


def ways(pack: ModelPack, second: ModelPack | None) -> Iterator[tuple[str, nn.Module]]:
    """Yield each variant with the network that replaces the tower."""
    tower = joint_of(pack).image_tower
    yield "the tower", tower
    yield f"its gradient over {COPIES} noisy copies", Smoothed(tower)
    if second is not None:
        yield "the mean of two towers", Mean(tower, joint_of(second).image_tower)


def figures(name: str, drawn: Attacks) -> str:
    """Format a row of the table."""
    rows = torch.arange(len(drawn.requested))
    felt, seen = (float(p[rows, drawn.requested].mean()) for p in (drawn.by_tower, drawn.by_judge))
    return f"| {name} | {felt:.2f} | {seen:.2f} | {drawn.fooled():.0%} | {drawn.agreement():.2f} |"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("data", type=Path)
    parser.add_argument("--models", default="embedded")
    parser.add_argument("--second")
    parser.add_argument("--batches", type=int, default=4)
    parser.add_argument("-o", "--output", type=Path, default=Path("build/parts.md"))
    given = parser.parse_args()
    pack = load_pack(given.models)
    judge = Judge.from_pretrained()
    second = load_pack(given.second) if given.second else None
    joint = joint_of(pack)
    directions = torch.stack([joint.prototypes[name] for name in CLASSES])
    images = LabelledImages(given.data, side="held_out")
    table = [
        "| guidance by | probability of what was asked: tower | judge | fooled | agreement |",
        "|---|---|---|---|---|",
    ]
    for name, tower in ways(pack, second):
        joint.image_tower = tower
        drawn = list(attack(pack, directions, images, judge, batches=given.batches, seed=99))
        table.append(figures(name, Attacks.joined(drawn)))
        print(table[-1], flush=True)
    rows = "\n".join(table)
    text = f"""## The image tower under guidance

By `python bench/hardening.py DATA`: guidance alone, without a condition, turns {16 * given.batches} held-out neutral pictures
into effects. "Fooled": the tower takes a picture for the wanted class, and the judge does not. "Agreement": correlation of their
probabilities.

{rows}
"""
    write_section(given.output, text)


if __name__ == "__main__":
    main()
