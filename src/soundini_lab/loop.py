"""The shared training loop: optimiser steps, a running average of the weights, logs, checkpoints and distributed training.

A *run* is the folder of one training. A training that is started again with the same folder resumes from its checkpoint.
"""

import copy
import csv
import json
import math
import os
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any

import torch
import torch.distributed as dist
from safetensors import safe_open
from torch import Tensor, nn
from torch.distributed.nn.functional import all_gather

from soundini.errors import ConfigError, ModelError
from soundini.events import PicturesSeen
from soundini.models.checkpoints.files import write_safetensors
from soundini.models.state_files import read_state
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
        """Wait for all processes at a barrier."""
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


ONE_PROCESS = Workers()


@dataclass(frozen=True)
class TrainStep:
    """An optimiser step is done. With ``is_saved``, the run can resume after it."""

    step: int
    total: int
    loss: float
    is_saved: bool


TrainEvent = TrainStep | PicturesSeen | str
"""The progress of a training or of its preparation, or a message for the user."""

CHECKPOINT_FILE = "last.safetensors"
LOG_FILE = "log.csv"


def parameter_groups(rates: Iterable[tuple[nn.Module, float]]) -> list[dict[str, Any]]:
    """Give the parameters of each part of a network a peak learning rate, in the form that optimisers take."""
    return [{"params": list(part.parameters()), "lr": rate} for part, rate in rates]


class Trainer[ModuleT: nn.Module]:
    """A helper that optimises a module, averages its weights, and resumes from the run's folder.

    Every step is logged in ``log.csv`` in this folder, and in TensorBoard if it is installed.

    Args:
        total: number of steps.
        max_norm: norm to which gradients are clipped, or None for no clipping.

    Attributes:
        average: a copy of the module with the running average of its weights. The decay is lower during the first steps.
        steps: the numbers of the steps that are left, counted from 0.
    """

    def __init__(
        self,
        module: ModuleT,
        optimizer: torch.optim.Optimizer,
        recipe: TrainRecipe,
        folder: Path,
        total: int,
        workers: Workers = ONE_PROCESS,
        *,
        max_norm: float | None = 1.0,
    ) -> None:
        self.module = module
        self.recipe = recipe
        self.folder = folder
        self.workers = workers
        self._optimizer = optimizer
        self._max_norm = max_norm
        self._rates = [group["lr"] for group in optimizer.param_groups]
        self.average = copy.deepcopy(module).eval().requires_grad_(False)
        try:
            self.steps = range(self._load() if (folder / CHECKPOINT_FILE).exists() else 0, total)
        except KeyError, RuntimeError, ValueError:
            raise ConfigError(
                "{folder} has a run of another network; choose another folder", folder=folder
            ) from None
        self._board = self._open_log() if workers.first else None

    def learn(
        self, step: int, loss: Tensor, factor: float, metrics: Mapping[str, Tensor] | None = None
    ) -> TrainStep:
        """Take the optimiser step ``step`` on a loss, and save a checkpoint if it is due.

        Args:
            factor: factor on the learning rates.
            metrics: further values for the log.
        """
        for group, rate in zip(self._optimizer.param_groups, self._rates, strict=True):
            group["lr"] = rate * factor
        self._optimizer.zero_grad(set_to_none=True)
        loss.backward()
        logged = {"loss": self.workers.average(self.module, loss)}
        logged |= {name: float(value.detach()) for name, value in (metrics or {}).items()}
        if self._max_norm is not None:
            parameters = self.module.parameters()
            logged["grad_norm"] = float(nn.utils.clip_grad_norm_(parameters, self._max_norm))
        self._optimizer.step()
        done = step + 1
        self._update_average(min(self.recipe.ema, (1 + done) / (10 + done)))
        is_due = done % self.recipe.save_every == 0 or done == self.steps.stop
        if self.workers.first:
            self._log(done, logged)
            if is_due:
                self._save(done)
        return TrainStep(done, self.steps.stop, logged["loss"], is_due)

    def finish(self) -> None:
        """Freeze the module, with the running average of its weights."""
        self.module.load_state_dict(self.average.state_dict())
        self.module.eval().requires_grad_(False)

    def _open_log(self) -> SummaryWriter | None:
        """Open the logs, and remove the rows after the checkpoint, whose steps will be repeated."""
        self.folder.mkdir(parents=True, exist_ok=True)
        path = self.folder / LOG_FILE
        lines = path.read_bytes().splitlines(keepends=True) if path.exists() else []
        kept = [row for row in lines[1:] if int(row.partition(b",")[0]) <= self.steps.start]
        path.write_bytes(b"".join(lines[:1] + kept))
        try:
            from torch.utils.tensorboard import SummaryWriter
        except ImportError:
            return None
        return SummaryWriter(str(self.folder))

    def _log(self, step: int, metrics: Mapping[str, float]) -> None:
        with (self.folder / LOG_FILE).open("a", encoding="utf-8", newline="") as file:
            writer = csv.writer(file)
            if not file.tell():
                writer.writerow(["step", *metrics])
            writer.writerow([step, *(f"{value:.6g}" for value in metrics.values())])
        if self._board is not None:
            for name, value in metrics.items():
                self._board.add_scalar(name, value, step)
            self._board.flush()

    @torch.no_grad()
    def _update_average(self, decay: float) -> None:
        averages = self.average.state_dict()
        for name, new in self.module.state_dict().items():
            if new.is_floating_point():
                averages[name].lerp_(new, 1 - decay)
            else:
                averages[name].copy_(new)

    def _save(self, step: int) -> None:
        tensors = {f"model.{k}": v for k, v in self.module.state_dict().items()}
        tensors |= {f"ema.{k}": v for k, v in self.average.state_dict().items()}
        for index, state in self._optimizer.state_dict()["state"].items():
            tensors |= {f"optimizer.{index}.{k}": torch.as_tensor(v) for k, v in state.items()}
        meta = {"step": str(step), "recipe": json.dumps(self.recipe.model_dump())}
        write_tensors(tensors, self.folder / CHECKPOINT_FILE, meta)

    def _load(self) -> int:
        """Restore the checkpoint, and return the number of its steps."""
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
        return int(meta["step"])


def lr_factor(step: int, steps: int, *, warmup: int, decay: float) -> float:
    """Compute the factor on the learning rate: a linear warm-up, a plateau, and a cosine decay to 0.

    Args:
        step: finished optimiser steps, 0 to ``steps - 1``.
        warmup: steps of the warm-up, at least 1.
        decay: fraction of the steps that belong to the decay, 0 to 1.
    """
    decay_steps = steps * decay
    tail = (steps - step) / decay_steps if decay_steps > 0 else 1.0
    return min(1.0, (step + 1) / warmup) * 0.5 * (1 - math.cos(math.pi * min(1.0, tail)))


def write_half(state: Mapping[str, Tensor], path: Path) -> None:
    """Write weights in float16."""
    write_tensors({k: v.half() if v.is_floating_point() else v for k, v in state.items()}, path)


def write_tensors(
    state: Mapping[str, Tensor], path: Path, meta: dict[str, str] | None = None
) -> None:
    # With a fixed token, killed runs leave at most one partial file.
    write_safetensors(path, state, meta, token="train")


def cached_tensor(path: Path, compute: Callable[[], Tensor]) -> Tensor:
    """Read a tensor from a file of a cache. If the file is missing or damaged, compute the tensor and write it there."""
    with suppress(ModelError, KeyError):
        return read_state(path)["values"].clone()
    write_safetensors(path, {"values": (values := compute())})
    return values
