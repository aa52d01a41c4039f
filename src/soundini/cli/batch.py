"""``soundini batch``: check all rows of a batch file, and run them locally or on a cluster. A *row* is one edit."""

import os
import sys
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass, fields
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

from tyro.conf import FlagCreatePairsOff, Positional, arg

from soundini.cli.fetching import offer_method
from soundini.cli.messages import format_count, print_line, print_warning, shown
from soundini.cli.options import Force, option
from soundini.cli.ways import is_slow, print_wait, print_way
from soundini.config.parsing import parse_bytes
from soundini.editing.batch.cluster.connection import WorkerNeeds, connected
from soundini.editing.batch.memo import OUTPUT_FIELDS, memoize
from soundini.editing.request.mattes import NO_FINE_MATTES
from soundini.errors import ConfigError, SoundiniError, first_few, shell_command
from soundini.models.store import SMALL_PACK

if TYPE_CHECKING:
    from soundini.editing.batch.file import BatchPlan
    from soundini.editing.batch.row import Row
    from soundini.editing.batch.run import LocalBatch


@dataclass(frozen=True)
class Batch:
    """Edit many videos with many sounds, listed in a file. All rows are checked first, and finished rows are skipped.

    For example, jobs.yaml may hold {video: "clips/*.mp4", sound: [fire.wav, rain.wav], output: edited}. docs/jobs.md
    explains all keys.
    """

    file: Positional[Annotated[Path, arg(metavar="JOBS.yaml|JOBS.jsonl")]]
    """The batch file: YAML, a table (CSV), or one row a line as JSON."""
    root: Annotated[str | None, option("FOLDER|URL")] = None
    """Nothing outside this folder is read or written; by default the file's folder. It may be an address that fsspec knows,
    such as s3://bucket/project. Then the paths in the file begin there."""
    dry_run: FlagCreatePairsOff[bool] = False
    """Check everything, print what would be done, and write nothing."""
    again: FlagCreatePairsOff[bool] = False
    """Also redo finished rows whose defaults, models or mattes would be different now, such as rows that were drawn
    because CLIP was missing."""
    force: Force = False
    """Replace files that soundini did not write."""
    cluster: Annotated[str | None, option("auto|ray://HOST:PORT")] = None
    """Run the rows on a Ray cluster. auto is the cluster of this machine, or this machine alone."""
    workers: Annotated[int | None, option("N")] = None
    """Number of workers, each with one row at a time; by default as many as fit on the cluster now."""
    worker_cpus: Annotated[int, arg(metavar="N")] = 1
    """Cores of a worker."""
    worker_gpus: Annotated[float, arg(metavar="N")] = 0.0
    """GPUs of a worker: with 0 it computes on the CPU, and with 0.5 two workers share a GPU."""
    worker_memory: Annotated[str | None, option("AMOUNT")] = None
    """Memory of a worker; by default 3GB, or 4GB if a row may run the paper's method."""

    def run(self) -> int:
        """Check all rows, then edit them.

        Returns:
            0 for success, 1 if a row failed, 2 if a row has a problem and nothing was started.
        """
        from rich.progress import track

        from soundini.cli.progress import CONSOLE
        from soundini.editing.batch.file import read_batch
        from soundini.editing.batch.place import Place, RemotePlace

        if self.root and "://" in self.root:
            place = RemotePlace(self.root)
        else:
            place = Place(self.file.parent, None if self.root is None else Path(self.root))
        batch = read_batch(self.file, place)
        has_printed_wait = _print_early_wait(batch.rows, may_offer=self.cluster is None)
        with self._open_runner(batch) as runner:
            checking = runner.check(force=self.force, again=self.again)
            if CONSOLE.is_terminal:
                checking = track(checking, "checking", len(batch.rows), console=CONSOLE)
            rows = sorted(checking, key=lambda row: row.number)
            if any(row.problem for row in rows):
                _print_problems(rows)
                return 2
            _print_plan(rows, with_wait=not has_printed_wait, is_dry_run=self.dry_run)
            return 0 if self.dry_run else self._edit_rows(runner, rows)

    @contextmanager
    def _open_runner(self, batch: BatchPlan) -> Iterator[LocalBatch]:
        """Yield the runner that checks and edits the rows, either in this process or on a cluster."""
        from soundini.editing.batch.run import LocalBatch

        if self.cluster is None:
            yield LocalBatch(batch)
            return
        needs = self._worker_needs(batch)
        with connected(self.cluster):
            from soundini.editing.batch.cluster.run import ClusterBatch  # only now is Ray set up

            with closing(ClusterBatch(batch, needs, self.workers)) as runner:
                yield runner

    def _worker_needs(self, batch: BatchPlan) -> WorkerNeeds:
        recipes = (recipe for row in batch.rows if row.request for recipe in row.request.recipes)
        default_memory = "4GB" if any(recipe.samples_frames for recipe in recipes) else "3GB"
        try:
            memory = parse_bytes(self.worker_memory or default_memory)
        except ValueError as error:
            raise ConfigError(
                "--worker-memory {worker_memory}: {why}",
                worker_memory=self.worker_memory,
                why=error,
            ) from None
        for name, value, minimum in (
            ("--workers", self.workers, 1),
            ("--worker-cpus", self.worker_cpus, 1),
            ("--worker-gpus", self.worker_gpus, 0),
        ):
            if value is not None and value < minimum:
                raise ConfigError(
                    "{option} {value}: it must be at least {least}",
                    option=name,
                    value=value,
                    least=minimum,
                )
        return WorkerNeeds(self.worker_cpus, self.worker_gpus, memory)

    def _edit_rows(self, runner: LocalBatch, rows: list[Row]) -> int:
        """Edit the rows, print how they ended, and return the exit code."""
        from soundini.cli.progress import BatchProgress, interruptible
        from soundini.editing.batch.row import Outcome

        # On a cluster, no sampling step runs in this process, so it may stop at once, even while it waits.
        events = runner.run(rows) if self.cluster else interruptible(runner.run(rows))
        ended: list[tuple[Row, Outcome]] = []
        try:
            with BatchProgress(len(rows)) as progress, closing(events):
                for row, event in events:
                    progress.show(row, event)
                    if isinstance(event, Outcome):
                        ended.append((row, event))
        except BaseException as error:
            error.add_note(f"go on with: {self._as_shell_command()}")
            raise
        count = Counter(outcome.state for _, outcome in ended)
        print()
        successes = f"{count['done']} done, {count['skipped']} done before"
        print_line("rows", f"{successes}, {count['failed']} failed")
        print_line("manifest", str(runner.batch.manifest))
        for row, outcome in ended:
            if outcome.state == "failed":
                print_line("failed", f"{row.name} ({row.where}): {outcome.error}")
        return 1 if count["failed"] else 0

    def _as_shell_command(self) -> str:
        words = ["soundini", "batch", _as_word(self.file)]
        for field in fields(self)[1:]:
            if (value := getattr(self, field.name)) != field.default:
                flag = f"--{field.name.replace('_', '-')}"
                words += [flag] if value is True else [flag, _as_word(value)]
        return shell_command(*words)


def _as_word(value: object) -> str:
    """Spell an argument so that a path is not read as an option."""
    return f"./{value}" if isinstance(value, Path) and str(value).startswith("-") else str(value)


def _print_early_wait(rows: Sequence[Row], *, may_offer: bool) -> bool:
    """Offer to download the paper's models, and print the estimated time before the check spends minutes on masks.

    Rows whose output exists are assumed to be finished. Return whether a time was printed.
    """
    from soundini.editing.overview import Overview
    from soundini.editing.request.default import DEFAULT

    requests = (row.edit for row in rows if row.request)
    slow = [x for x in requests if is_slow(x) and not os.path.lexists(x.output)]
    needs_clip = any(request.models == SMALL_PACK for request in slow)
    if not slow or (needs_clip and DEFAULT.here(offer_method if may_offer else None).fallback):
        return False
    try:
        print_wait([*map(memoize(Overview.guess_seconds, OUTPUT_FIELDS), slow)])
    except SoundiniError:  # the check will fetch the files or report the error
        return False
    return True


def _print_plan(rows: Sequence[Row], *, with_wait: bool, is_dry_run: bool) -> None:
    """Print how the checked rows will be edited. A dry run lists every row, with its warnings."""
    from soundini.cli.sounds import print_passages

    to_do = [row for row in rows if row.finished is None]
    to_do.sort(key=lambda row: row.fallback is None)  # rows that fall back to drawing come first
    print_way(*(row.edit for row in to_do), fallback=to_do[0].fallback if to_do else None)
    if with_wait and (guesses := [row.forecast.seconds for row in to_do if is_slow(row.edit)]):
        print_wait(guesses)
    for mattes in dict.fromkeys(row.forecast.mattes for row in to_do):
        print_line("mattes", mattes)
    if not is_dry_run and any(NO_FINE_MATTES in row.forecast.warnings for row in to_do):
        print_warning(NO_FINE_MATTES)
    for row in rows:
        label = f"row {row.number}/{len(rows)}"
        if is_dry_run:
            state = "done " if row.finished else "to do"
            print(f"{label}  {state}  {row.name} -> {row.edit.output}")
        elif row.forecast.plan:
            print(f"{label}  {row.name}")
        print_passages(row.forecast.plan)
        for warning in row.forecast.warnings if is_dry_run else ():
            print(f"  warning  {shown(warning)}")


def _print_problems(rows: Sequence[Row]) -> None:
    """Print each problem once, with the first of the rows that have it."""
    rows_of_problem: dict[str, list[Row]] = defaultdict(list)
    for row in rows:
        if row.problem:
            rows_of_problem[shown(row.problem)].append(row)
    for problem, (first, *others) in rows_of_problem.items():
        where = first.where + (f" ({first.name})" if first.name else "")
        if others:
            where += f" and {format_count(len(others), 'more row')}"
        if lines := [row.where.rpartition(", ")[2] for row in others if row.where != first.where]:
            where += f" ({first_few(lines)})"
        print("soundini: error:", *f"{where}: {problem}".split(), file=sys.stderr)
