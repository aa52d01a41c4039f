"""Compare the loop of the authors' research snapshot with ours, on the same networks, frames and steps.

    python bench/authors_loop.py [--home FOLDER] [--side 64] [--frames 4] [--steps 2]

The snapshot's loop is rewritten here from its description. At each step it processes pairs of neighbouring frames. All frames
except the first and the last therefore pass the network twice with guidance, and once more without it for the mean. RAFT and
LPIPS run for every pair. The networks are those of paper-256 with random weights of the true sizes, unless ``--home`` is a
SOUNDINI_HOME with weights. Each loop has its own process. Writes to build/bench-paper.md. An interrupted run keeps the results of
finished loops.
"""

from __future__ import annotations

import argparse
import json
import subprocess
import sys
from collections.abc import Callable, Iterator
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import Any

import torch
from arithmetic import count_steps
from measuring import Notes, clock, device_name, machine, write_section
from paper_scale import forget_peak, peak_gb
from paper_weights import parts_of, weights_home
from torch import Tensor

from soundini.compute import pick_dtype
from soundini.config.presets import load_preset, override
from soundini.config.recipe import Recipe
from soundini.diffusion.denoiser import Prediction
from soundini.diffusion.sampling import sample
from soundini.flow.dis import DISFlow
from soundini.flow.pairs import estimate_pairs
from soundini.guidance.compose import GuidedDenoiser
from soundini.packs.loading import load_pack
from soundini.packs.pack import ModelPack
from soundini.sampling.window import WindowInputs, guidance_terms, sample_window, sampling_plan

PACK = "paper-256"
AUTHORS = "the snapshot's loop"
OURS = {
    "ours, guidance.gradient=exact": "exact",
    "ours, guidance.gradient=fast": "fast",
    "ours, guidance.gradient=secondary": "secondary",
}


@dataclass(frozen=True)
class Figure:
    """Cost of a loop per frame and step.

    Args:
        forward: passes of a frame through the large network.
        backward: those with a gradient.
        seconds: seconds of the device.
        peak_gb: peak memory of the process, or of the GPU.
        held_gb: memory that the loop added, for each frame that is processed at the same time.
    """

    forward: float
    backward: float
    seconds: float
    peak_gb: float
    held_gb: float


class Passes:
    """Counts the frames that pass the network."""

    def __init__(self, pack: ModelPack) -> None:
        self.forward = self.backward = 0
        pack.denoiser.unet.register_forward_hook(self._count)

    def _count(self, _: Any, inputs: tuple[Tensor, ...], output: Any) -> None:
        self.forward += len(inputs[0])
        self.backward += len(inputs[0]) if output.sample.requires_grad else 0


def frames_of(pack: ModelPack, side: int, count: int) -> WindowInputs:
    """Make frames of noise, each with its own sound. The mask leaves a margin."""
    random = torch.Generator().manual_seed(0)
    device = next(pack.denoiser.parameters()).device
    source = (torch.rand(count, 3, side, side, generator=random) * 2 - 1).to(device)
    mask = torch.zeros(count, 1, side, side, device=device)
    mask[..., side // 8 : -side // 8, side // 8 : -side // 8] = 1
    sounds = torch.randn(count, pack.joint.dim, generator=random).to(device)
    embeds = torch.nn.functional.normalize(sounds, dim=-1)
    pairs = estimate_pairs(source, DISFlow())
    strength = torch.ones(count, device=device)
    return WindowInputs(tuple(range(count)), source, mask, embeds, strength, pairs)


def pair_of(inputs: WindowInputs, first: int) -> WindowInputs:
    """Cut two neighbours from a window."""
    both = slice(first, first + 2)
    return replace(
        inputs,
        indices=inputs.indices[both],
        source=inputs.source[both],
        mask=inputs.mask[both],
        sound_embeds=inputs.sound_embeds[both],
        strength=inputs.strength[both],
        pairs=inputs.pairs.window(first, first + 2),
    )


def authors_loop(pack: ModelPack, inputs: WindowInputs, recipe: Recipe) -> Iterator[Tensor]:
    """Process pairs at each step. Every frame's mean is the unguided one, moved by the last gradient that it got."""
    count = len(inputs.source)
    schedule = pack.denoiser.schedule
    pairs = [pair_of(inputs, first) for first in range(count - 1)]
    guided = [
        GuidedDenoiser(
            pack.denoiser,
            guidance_terms(pack, pair, recipe),
            rule="paper",
            gradient="exact",
            seed=recipe.seed,
        )
        for pair in pairs
    ]

    def denoise(x: Tensor, t: int) -> Prediction:
        shift = torch.zeros_like(x)
        for first, term in enumerate(guided):
            prediction = term(x[first : first + 2], t)
            assert prediction.score_shift is not None
            shift[first : first + 2] = prediction.score_shift
        with torch.no_grad():
            plain = [pack.denoiser(frame, t) for frame in x.split(1)]
        return Prediction(
            torch.cat([p.eps for p in plain]),
            torch.cat([p.pred_xstart for p in plain]),
            torch.cat([p.variance_mix for p in plain if p.variance_mix is not None]),
            shift,
        )

    random = torch.Generator().manual_seed(recipe.seed)
    like = inputs.source
    shared = torch.randn(1, *like.shape[1:], generator=random).to(like).expand_as(like)

    def constrain(x: Tensor, t: int) -> Tensor:
        known = schedule.q_sample(inputs.source, shared, t)
        return inputs.mask * x + (1 - inputs.mask) * known

    plan = sampling_plan(recipe, pack)
    steps = sample(
        denoise,
        schedule,
        plan,
        schedule.q_sample(inputs.source, shared, plan[0].t),
        noise=lambda _: torch.randn(like.shape, generator=random).to(like),
        method="ddpm",
        constrain=constrain,
    )
    for step in steps:
        yield step.x


def our_loop(pack: ModelPack, inputs: WindowInputs, recipe: Recipe) -> Iterator[Tensor]:
    """Process all frames of the window at each step."""
    for step in sample_window(pack, inputs, recipe):
        yield step.x


def recipe_of(gradient: str, steps: int) -> Recipe:
    """Load the paper's preset, with settings for a device with enough memory, so that nothing is computed twice."""
    settings = [
        f"sampling.steps={steps}",
        f"guidance.gradient={gradient}",
        "compute.chunk=0",
        "compute.checkpoint=false",
        "compute.offload=false",
    ]
    return override(load_preset(PACK), settings)


def run_case(case: str, side: int, count: int, steps: int, device: str) -> Figure:
    """Measure one loop in this process."""
    dtype = pick_dtype("auto" if device.startswith("cuda") else "float32", torch.device(device))
    pack = load_pack(PACK, device=device, dtype=dtype)
    inputs = frames_of(pack, side, count)
    passes = Passes(pack)
    recipe = recipe_of(OURS.get(case, "exact"), steps)
    loop: Callable[..., Iterator[Tensor]] = authors_loop if case == AUTHORS else our_loop
    forget_peak(device)
    before = peak_gb(device)
    start = clock(device)
    for x in loop(pack, inputs, recipe):
        float(x.sum())  # reading it waits for the device
    seconds = clock(device) - start
    peak = peak_gb(device)
    share = count * steps
    at_once = 2 if case == AUTHORS else count
    return Figure(
        passes.forward / share,
        passes.backward / share,
        seconds / share,
        peak,
        (peak - before) / at_once,
    )


def measure(case: str, options: argparse.Namespace, env: dict[str, str]) -> object:
    """Run a loop in its own process."""
    command = [sys.executable, __file__, "--case", case, "--device", options.device]
    for name in ("side", "frames", "steps"):
        command += [f"--{name}", str(getattr(options, name))]
    done = subprocess.run(command, stdout=subprocess.PIPE, text=True, env=env)
    if done.returncode != 0:
        raise SystemExit(f"{' '.join(command)} ended with status {done.returncode}")
    return json.loads(done.stdout.splitlines()[-1])


def report(figures: dict[str, Figure], options: argparse.Namespace) -> str:
    """Write the section."""
    authors = figures[AUTHORS]
    preset = load_preset(PACK)
    rows = "\n".join(
        f"| {case} | {f.forward:.2f} | {f.backward:.2f} | {f.seconds:.1f} | "
        f"{authors.seconds / f.seconds:.1f} | {f.peak_gb:.2f} | {f.held_gb:.2f} |"
        for case, f in figures.items()
    )
    whole = preset.window.frames
    side = preset.region.size
    counted = count_steps(whole, side, preset.guidance.augment.views)
    count_rows = "\n".join(
        f"| {case} | {counted[way]:.2f} | {counted['snapshot'] / counted[way]:.1f} |"
        for case, way in {AUTHORS: "snapshot", **OURS}.items()
    )
    size = f"--side {options.side} --frames {options.frames} --steps {options.steps}"
    return f"""## Beside the authors' loop

By `python bench/authors_loop.py {size}`, with the networks and the preset of `paper-256`. The authors released no code of the
method. Their loop is rewritten from a description of their research snapshot: pairs of neighbours, each frame visited twice, an
extra pass without guidance, RAFT and LPIPS for each pair. Passes and seconds are per frame and step. "GiB a frame" is the memory
that the loop added, for each frame processed at the same time (two in theirs, the whole window in ours). Short windows and small
frames flatter their loop: its first and last frame are visited once, and RAFT enlarges frames to 128 pixels. {machine()}, device
{device_name(options.device)}.

| loop | forward | with gradient | seconds | times faster | peak GiB | GiB a frame |
|---|---:|---:|---:|---:|---:|---:|
{rows}

Counted, not measured: the arithmetic of all convolutions and matrix products at the preset's own size, {whole} frames of
{side}x{side} pixels.

| loop | TFLOP | times less |
|---|---:|---:|
{count_rows}
"""


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--home", type=Path, help="a SOUNDINI_HOME that holds the weights")
    parser.add_argument("--side", type=int, default=64)
    parser.add_argument("--frames", type=int, default=4)
    parser.add_argument("--steps", type=int, default=2)
    parser.add_argument("--device", default="cuda" if torch.cuda.is_available() else "cpu")
    parser.add_argument("--notes", type=Path, default=Path("build/bench-authors.jsonl"))
    parser.add_argument("--fresh", action="store_true", help="forget earlier notes")
    parser.add_argument("--output", type=Path, default=Path("build/bench-paper.md"))
    parser.add_argument("--case", choices=[AUTHORS, *OURS], help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.case:
        size = (options.side, options.frames, options.steps, options.device)
        print(json.dumps(asdict(run_case(options.case, *size))), flush=True)
        return
    notes = Notes(options.notes, fresh=options.fresh)
    size = f"{options.side} {options.frames} {options.steps} {options.device}"
    left = [case for case in (AUTHORS, *OURS) if f"{case} {size}" not in notes.known]
    if left:
        with weights_home([*parts_of([PACK]), "secondary"], options.home) as environment:
            for case in left:
                notes.figure(f"{case} {size}", lambda c=case: measure(c, options, environment))
    figures = {case: Figure(**notes.known[f"{case} {size}"]) for case in (AUTHORS, *OURS)}
    write_section(options.output, report(figures, options))


if __name__ == "__main__":
    main()
