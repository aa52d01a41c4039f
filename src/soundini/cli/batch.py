"""``soundini batch``."""

import os
import sys
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager, nullcontext
from dataclasses import dataclass, fields
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

from tyro.conf import FlagCreatePairsOff, Positional, arg

from soundini.cli.options import Force, option, shown
from soundini.errors import ConfigError, SoundiniError, first_few, shell_command
from soundini.models.store import SMALL_PACK

if TYPE_CHECKING:
    from soundini.cli.progress import BatchProgress
    from soundini.editing.batch.cluster.connection import WorkerNeeds
    from soundini.editing.batch.file import BatchPlan
    from soundini.editing.batch.row import Outcome, Row
    from soundini.editing.batch.run import LocalBatch


@dataclass(frozen=True)
class Batch:
    """Edit many videos with many sounds, listed in a file. All rows are checked first, and finished rows are skipped.

    For example, with these keys in jobs.yaml (docs/batch.md explains all keys):
    - video: clips/*.mp4
    - sound: [fire.wav, rain.wav]
    - mask: masks/{video}.png
    - output: edited
    """

    file: Positional[Annotated[Path, arg(metavar="JOBS.yaml|JOBS.jsonl")]]
    """The batch file: YAML, a table (CSV), or one row a line as JSON."""
    root: Annotated[str | None, option("FOLDER|URL")] = None
    """Nothing outside this folder is read or written; by default the file's folder. It may be an address that fsspec knows,
    such as s3://bucket/project. Then the paths in the file begin there."""
    dry_run: FlagCreatePairsOff[bool] = False
    """Check everything, print what would be done, and write nothing."""
    again: FlagCreatePairsOff[bool] = False
    """Redo rows that another release finished with other settings or models, that have rougher mattes, or that
    were drawn and would now get the paper's method. By default they are kept."""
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
        from rich.console import Console

        from soundini.cli.job import print_mattes, print_passages
        from soundini.cli.progress import BatchProgress
        from soundini.editing.batch.file import read_batch
        from soundini.editing.batch.place import Place, RemotePlace, is_url

        root = self.root
        if root is not None and is_url(root):
            place = RemotePlace(root)
        else:
            place = Place(self.file.parent, None if root is None else Path(root))
        batch = read_batch(self.file, place)
        has_told = _foretell(batch.rows, may_offer=self.cluster is None)
        with BatchProgress(Console(soft_wrap=True)) as progress, self._runner(batch) as runner:
            rows = _check(runner, progress, again=self.again, force=self.force)
            bad = [row for row in rows if row.problem]
            if not bad:
                _print_ways([row for row in rows if row.finished is None], has_told=has_told)
            if not bad and not self.dry_run:
                for mattes, row in {row.mattes: row for row in rows if row.mattes}.items():
                    print_mattes(
                        row.edit.with_recipes([r.replace(mattes=mattes) for r in row.edit.recipes])
                    )
                for row in (x for x in rows if x.plan):
                    print(f"row {row.number}/{len(rows)}  {row.name}")
                    print_passages(row.plan)
                ended = self._run_rows(runner, rows, progress)
        for line in _problem_lines(bad):
            print(f"soundini: error: {line}", file=sys.stderr)
        if bad:
            return 2
        if self.dry_run:
            for row in rows:
                state = "done " if row.finished is not None else "to do"
                print(f"row {row.number}/{len(rows)}  {state}  {row.name} -> {row.edit.output}")
                print_passages(row.plan)
                for doubt in row.doubts:
                    print(f"  warning  {shown(doubt)}")
            return 0
        return _print_summary(batch, ended)

    @contextmanager
    def _runner(self, batch: BatchPlan) -> Iterator[LocalBatch]:
        """Provide what checks and edits the rows: this process, or a cluster."""
        if self.cluster is None:
            from soundini.editing.batch.run import LocalBatch

            yield LocalBatch(batch)
            return
        from soundini.editing.batch.cluster.connection import connected

        needs = self._needs(batch)
        with connected(self.cluster):
            from soundini.editing.batch.cluster.run import ClusterBatch

            with ClusterBatch(batch, needs, self.workers) as runner:
                yield runner

    def _needs(self, batch: BatchPlan) -> WorkerNeeds:
        from soundini.config.written import parse_bytes
        from soundini.editing.batch.cluster.connection import WorkerNeeds

        recipes = (recipe for row in batch.rows if row.request for recipe in row.request.recipes)
        usual = "4GB" if any(recipe.samples_frames for recipe in recipes) else "3GB"
        try:
            memory = parse_bytes(self.worker_memory or usual)
        except ValueError as error:
            raise ConfigError(
                "--worker-memory {worker_memory}: {why}",
                worker_memory=self.worker_memory,
                why=error,
            ) from None
        for name, value, least in (
            ("--workers", self.workers, 1),
            ("--worker-cpus", self.worker_cpus, 1),
            ("--worker-gpus", self.worker_gpus, 0),
        ):
            if value is not None and value < least:
                raise ConfigError(
                    "{option} {value}: it must be at least {least}",
                    option=name,
                    value=value,
                    least=least,
                )
        return WorkerNeeds(self.worker_cpus, self.worker_gpus, memory)

    def _run_rows(
        self, runner: LocalBatch, rows: list[Row], progress: BatchProgress
    ) -> list[tuple[Row, Outcome]]:
        from soundini.cli.progress import StopRequest, stop_on_interrupt
        from soundini.editing.batch.row import Outcome

        # On a cluster, no sampling step runs in this process, so it may stop at once, even while it waits.
        stopping = stop_on_interrupt() if self.cluster is None else nullcontext(StopRequest())
        ended: list[tuple[Row, Outcome]] = []
        progress.begin(len(rows))
        try:
            with stopping as stop, closing(runner.run(rows)) as events:
                for row, event in events:
                    progress.show(row, event)
                    if isinstance(event, Outcome):
                        ended.append((row, event))
                    stop.check()
        except BaseException as error:
            error.add_note(f"go on with: {self._command()}")
            raise
        return ended

    def _command(self) -> str:
        words = ["soundini", "batch", str(self.file)]
        for field in fields(self):
            value = getattr(self, field.name)
            if field.name not in ("file", "dry_run") and value != field.default:
                words += [
                    f"--{field.name.replace('_', '-')}",
                    *([] if value is True else [str(value)]),
                ]
        return shell_command(*words)


def _foretell(rows: Sequence[Row], *, may_offer: bool) -> bool:
    """Offer what the paper's method needs, and guess its time before the check makes the masks. Return whether that was printed.

    Rows that have an output count as finished.
    """
    from soundini.cli.fetching import offer_method
    from soundini.cli.job import is_slow, print_wait
    from soundini.editing.batch.shared import Shared
    from soundini.editing.overview import Overview
    from soundini.editing.request.default import DEFAULT

    slow = [
        x.edit for x in rows if x.request and is_slow(x.edit) and not os.path.lexists(x.edit.output)
    ]
    needs_clip = any(request.models == SMALL_PACK for request in slow)
    if not slow or (needs_clip and DEFAULT.here(offer_method if may_offer else None).fallback):
        return False
    try:
        guesses = list(map(Shared(Overview.guess_seconds), slow))
    except SoundiniError:  # the check fetches the files, or says what is wrong
        return False
    print_wait(sum(guesses), is_all=all(guesses))
    return True


def _print_ways(rows: Sequence[Row], *, has_told: bool) -> None:
    """Print the ways of the rows that will be edited, once why plain ones are drawn, and the wait unless that was told."""
    from soundini.cli.job import is_slow, print_wait
    from soundini.cli.ways import print_way

    rows = sorted(rows, key=lambda row: row.fallback is None)
    print_way(*(row.edit for row in rows), fallback=shown(rows[0].fallback or "" if rows else ""))
    if not has_told and (guesses := [row.seconds for row in rows if is_slow(row.edit)]):
        print_wait(sum(guesses), is_all=all(guesses))


def _check(runner: LocalBatch, progress: BatchProgress, *, again: bool, force: bool) -> list[Row]:
    rows = []
    for row in runner.check(force=force, again=again):
        progress.show_check(row, len(runner.batch.rows))
        rows.append(row)
    return sorted(rows, key=lambda row: row.number)


def _problem_lines(rows: list[Row]) -> Iterator[str]:
    """Say each problem once, with the first of the rows that have it."""
    having: dict[str, list[Row]] = {}
    for row in rows:
        assert row.problem is not None
        having.setdefault(shown(row.problem), []).append(row)
    for problem, (first, *others) in having.items():
        where = first.where + (f" ({first.name})" if first.name else "")
        if others:
            more = f"and {len(others)} more row{'s' * (len(others) > 1)}"
            lines = [x.where.rpartition(", ")[2] for x in others if x.where != first.where]
            where += f" {more} ({first_few(lines)})" if lines else f" {more}"
        yield " ".join(f"{where}: {problem}".split())


def _print_summary(batch: BatchPlan, ended: list[tuple[Row, Outcome]]) -> int:
    """Print how the rows ended, and return the exit code."""
    failed = [(row, outcome) for row, outcome in ended if outcome.state == "failed"]
    skipped = sum(outcome.state == "skipped" for _, outcome in ended)
    done = len(ended) - len(failed) - skipped
    print(f"\nrows        {done} done, {skipped} done before, {len(failed)} failed")
    print(f"manifest    {batch.manifest}")
    for row, outcome in failed:
        print(f"failed      {row.name} ({row.where}): {outcome.error}")
    return 1 if failed else 0
