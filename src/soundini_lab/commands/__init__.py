"""The laboratory's commands. They import what is slow to load, such as torch, only when they run."""

from typing import Annotated

from tyro.conf import subcommand

from soundini_lab.commands.benchmark import Benchmark
from soundini_lab.commands.data import Data
from soundini_lab.commands.measure import Measure
from soundini_lab.commands.study import Study
from soundini_lab.commands.train import Train

LabCommand = (
    Annotated[Data, subcommand("data")]
    | Annotated[Train, subcommand("train")]
    | Annotated[Measure, subcommand("measure")]
    | Annotated[Benchmark, subcommand("benchmark")]
    | Annotated[Study, subcommand("study")]
)
