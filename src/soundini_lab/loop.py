"""The training loop, with distributed processes, events, logs, checkpoints and final weights."""

import copy
import csv
import json
import math
import os
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np
import torch
import torch.distributed as dist
from safetensors import safe_open
from safetensors.torch import save_file
from torch import Tensor, nn
from torch.distributed.nn.functional import all_gather

from soundini.base.files import PartialFile, make_folder_of
from soundini.errors import ConfigError
from soundini_lab.recipes import TrainRecipe

if TYPE_CHECKING:
    from torch.utils.tensorboard import SummaryWriter


@dataclass(frozen=True)
class Workers:
    """The processes of a distributed training, started with ``torchrun``.

    The random numbers of a step depend only on the seed and the step. Every process draws the whole batch and uses its own rows.
    So the losses do not depend on the number of processes.
    """

    rank: int = 0
    count: int = 1

    @classmethod
    def join(cls) -> Workers:
        """Join the process group of the environment, if there is one.

        The backend is NCCL or gloo. Each process of a machine gets its own GPU as the default CUDA device.
        """
        if "WORLD_SIZE" not in os.environ:
            return cls()
        if torch.cuda.is_available():
            torch.cuda.set_device(int(os.environ.get("LOCAL_RANK", "0")))
        dist.init_process_group("nccl" if torch.cuda.is_available() else "gloo")
        return cls(dist.get_rank(), dist.get_world_size())

    @property
    def first(self) -> bool:
        """Whether this is the process that writes checkpoints and logs."""
        return self.rank == 0

    def check(self, batch: int) -> None:
        """Raise an error if the batch cannot be split evenly."""
        if batch % self.count:
            raise ConfigError(
                "batch={batch} does not divide among {count} processes",
                batch=batch,
                count=self.count,
            )

    def part(self, batch: Tensor) -> Tensor:
        """Return this process's rows of a batch, whose length must be a multiple of ``count``."""
        rows = len(batch) // self.count
        return batch[self.rank * rows : (self.rank + 1) * rows]

    def gather(self, part: Tensor) -> Tensor:
        """Concatenate the rows of all processes. Differentiable.

        If every process computes the loss of the whole batch, each row gets ``count`` times its gradient. :meth:`average` divides
        by ``count`` again.
        """
        return torch.cat(all_gather(part)) if self.count > 1 else part

    def wait(self) -> None:
        if self.count > 1:
            dist.barrier()

    def average(self, module: nn.Module, loss: Tensor) -> float:
        """Average the gradients of all processes, and return the mean loss."""
        loss = loss.detach()
        if self.count > 1:
            gradients = [p.grad for p in module.parameters() if p.grad is not None]
            flat = torch.cat([loss.view(1), *(g.flatten() for g in gradients)])
            dist.all_reduce(flat)
            loss, *parts = (flat / self.count).split([1, *(g.numel() for g in gradients)])
            for gradient, part in zip(gradients, parts, strict=True):
                gradient.copy_(part.view_as(gradient))
        return float(loss)

    def leave(self) -> None:
        if self.count > 1:
            dist.destroy_process_group()


@dataclass(frozen=True)
class TrainStep:
    """An optimiser step is done. ``figures`` are further metrics for the log."""

    step: int
    total: int
    loss: float
    figures: Mapping[str, float] = field(default_factory=dict)


@dataclass(frozen=True)
class CheckpointSaved:
    """A complete training checkpoint is on disk."""

    step: int
    path: Path


@dataclass(frozen=True)
class SamplesReady:
    """Sample pictures of the network in training, ``uint8 [S, S, 3]``, by class or label."""

    step: int
    pictures: Mapping[str, np.ndarray]


TrainEvent = TrainStep | CheckpointSaved | SamplesReady | str
"""Events of a training. Text is a message for the user."""


CHECKPOINT_FILE = "last.safetensors"
LOG_FILE = "log.csv"


def adamw(
    rates: Iterable[tuple[nn.Module, float]], *, beta2: float = 0.999, weight_decay: float = 0.05
) -> torch.optim.Optimizer:
    """Create AdamW with a peak learning rate for each part."""
    groups = [{"params": list(part.parameters()), "lr": rate} for part, rate in rates]
    return torch.optim.AdamW(groups, betas=(0.9, beta2), weight_decay=weight_decay)


class Trainer[ModuleT: nn.Module]:
    """Optimises a module, averages its weights, and resumes from the run's folder.

    Every step is logged in ``log.csv`` in this folder, and in TensorBoard if it is installed.

    Args:
        total: number of steps.
        max_norm: norm to which gradients are clipped, or None for no clipping.

    Attributes:
        average: a copy of the module with the running average of its weights. The decay is lower during the first steps.
        done: number of steps that earlier runs finished.
    """

    def __init__(
        self,
        module: ModuleT,
        optimizer: torch.optim.Optimizer,
        recipe: TrainRecipe,
        folder: Path,
        total: int,
        workers: Workers = Workers(),
        *,
        max_norm: float | None = 1.0,
    ) -> None:
        self.module = module
        self.recipe = recipe
        self.folder = folder
        self.total = total
        self.workers = workers
        self._optimizer = optimizer
        self._max_norm = max_norm
        self._rates = [group["lr"] for group in optimizer.param_groups]
        self.average = copy.deepcopy(module).eval().requires_grad_(False)
        self._updates = self.done = 0
        try:
            if (folder / CHECKPOINT_FILE).exists():
                self._load()
        except KeyError, RuntimeError, ValueError:
            raise ConfigError(
                "{folder} has a run of another network; choose another folder", folder=folder
            ) from None
        self._board = self._open_log() if workers.first else None

    def learn(
        self, step: int, loss: Tensor, factor: float, metrics: Mapping[str, Tensor] | None = None
    ) -> Iterator[TrainStep | CheckpointSaved]:
        """Take an optimiser step, and save a checkpoint if it is due.

        Args:
            step: number of finished steps.
            factor: factor on the learning rates.
            metrics: other metrics for the log.
        """
        for group, rate in zip(self._optimizer.param_groups, self._rates, strict=True):
            group["lr"] = rate * factor
        self._optimizer.zero_grad(set_to_none=True)
        loss.backward()
        mean = self.workers.average(self.module, loss)
        logged = {name: float(value.detach()) for name, value in (metrics or {}).items()}
        if self._max_norm is not None:
            parameters = self.module.parameters()
            logged["grad_norm"] = float(nn.utils.clip_grad_norm_(parameters, self._max_norm))
        self._optimizer.step()
        self._update_average()
        event = TrainStep(step + 1, self.total, mean, logged)
        if self.workers.first:
            self._log(event)
        yield event
        is_due = event.step % self.recipe.save_every == 0 or event.step == self.total
        if self.workers.first and is_due:
            self._save(event.step)
            yield CheckpointSaved(event.step, self.folder / CHECKPOINT_FILE)

    def finish(self) -> None:
        """Freeze the module, with the running average of its weights."""
        self.module.load_state_dict(self.average.state_dict())
        self.module.eval().requires_grad_(False)

    def _open_log(self) -> SummaryWriter | None:
        """Open the logs, and remove rows of steps that are repeated."""
        self.folder.mkdir(parents=True, exist_ok=True)
        path = self.folder / LOG_FILE
        lines = path.read_bytes().splitlines(keepends=True) if path.exists() else []
        kept = [row for row in lines[1:] if int(row.partition(b",")[0]) <= self.done]
        path.write_bytes(b"".join(lines[:1] + kept))
        try:
            from torch.utils.tensorboard import SummaryWriter
        except ImportError:
            return None
        return SummaryWriter(str(self.folder))

    def _log(self, event: TrainStep) -> None:
        metrics = {"loss": event.loss, **event.figures}
        with (self.folder / LOG_FILE).open("a", encoding="utf-8", newline="") as file:
            writer = csv.writer(file)
            if not file.tell():
                writer.writerow(["step", *metrics])
            writer.writerow([event.step, *(f"{value:.6g}" for value in metrics.values())])
        if self._board is not None:
            for name, value in metrics.items():
                self._board.add_scalar(name, value, event.step)
            self._board.flush()

    @torch.no_grad()
    def _update_average(self) -> None:
        self._updates += 1
        decay = min(self.recipe.ema, (1 + self._updates) / (10 + self._updates))
        for old, new in zip(
            *(m.state_dict().values() for m in (self.average, self.module)), strict=True
        ):
            if new.is_floating_point():
                old.lerp_(new, 1 - decay)
            else:
                old.copy_(new)

    def _save(self, step: int) -> None:
        tensors = {f"model.{k}": v for k, v in self.module.state_dict().items()}
        tensors |= {f"ema.{k}": v for k, v in self.average.state_dict().items()}
        for index, state in self._optimizer.state_dict()["state"].items():
            tensors |= {f"optimizer.{index}.{k}": torch.as_tensor(v) for k, v in state.items()}
        recipe = json.dumps(self.recipe.model_dump())
        meta = {"step": str(step), "ema_updates": str(self._updates), "recipe": recipe}
        write_tensors(tensors, self.folder / CHECKPOINT_FILE, meta)

    def _load(self) -> None:
        parts: dict[str, dict[str, Tensor]] = {"model": {}, "ema": {}, "optimizer": {}}
        with safe_open(self.folder / CHECKPOINT_FILE, "pt") as file:
            meta = file.metadata()
            for key in file.keys():  # noqa: SIM118 -- safe_open is not a mapping
                part, name = key.split(".", 1)
                parts[part][name] = file.get_tensor(key)
        for module, part in ((self.module, "model"), (self.average, "ema")):
            module.load_state_dict(parts[part])
        state: dict[int, dict[str, Tensor]] = {}
        for name, value in parts["optimizer"].items():
            index, key = name.split(".", 1)
            state.setdefault(int(index), {})[key] = value
        self._optimizer.load_state_dict({**self._optimizer.state_dict(), "state": state})
        self._updates = int(meta["ema_updates"])
        self.done = int(meta["step"])


def lr_factor(step: int, steps: int, *, warmup: int, decay: float) -> float:
    """Compute the factor on the learning rate: a linear warm-up, a plateau, and a cosine decay to 0.

    Args:
        step: finished optimiser steps, 0 to ``steps - 1``.
        warmup: steps of the warm-up, at least 1.
        decay: fraction of the steps that belong to the decay, 0 to 1.
    """
    falling = steps * decay
    tail = (steps - step) / falling if falling > 0 else 1.0
    return min(1.0, (step + 1) / warmup) * 0.5 * (1 - math.cos(math.pi * min(1.0, tail)))


def write_half(state: Mapping[str, Tensor], path: Path) -> None:
    write_tensors({k: v.half() if v.is_floating_point() else v for k, v in state.items()}, path)


def write_tensors(
    state: Mapping[str, Tensor], path: Path, meta: dict[str, str] | None = None
) -> None:
    """Write tensors and metadata atomically, and create the folder."""
    make_folder_of(path)
    # with a fixed token, killed runs leave at most one partial file
    with PartialFile(path, "train") as file:
        save_file({k: v.contiguous() for k, v in state.items()}, file.partial, metadata=meta)
        file.commit()
