"""``soundini jobs``: list and delete *jobs*, the folders from which edits can be resumed."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import tyro
from tyro.conf import FlagCreatePairsOff, OmitSubcommandPrefixes, Positional, arg

from soundini.cli.fetching import confirm
from soundini.cli.messages import format_count
from soundini.errors import ConfigError

if TYPE_CHECKING:
    from soundini.editing.jobs.listing import JobStatus

_KEPT_STATES = {"running": "is running", "newer": "is of a newer soundini"}
"""The states in which a job is not deleted, with the reason that is printed."""
_Folder = Annotated[Path | None, arg(name="in", metavar="FOLDER", help_behavior_hint="")]


@dataclass(frozen=True)
class ListJobs:
    """List the jobs: name, state, progress, age, size, output."""

    folder: _Folder = None
    """Folder of the jobs. Default: with soundini's other files."""

    def run(self) -> int:
        jobs = _find_jobs(self.folder)
        print(_format_table(jobs) if jobs else "there are no jobs")
        return 0


@dataclass(frozen=True)
class Clean:
    """Delete jobs that are not running, after asking; outputs stay."""

    names: Positional[Annotated[tuple[str, ...], arg(metavar="NAME...")]] = ()
    """Which; by default all."""
    folder: _Folder = None
    """Folder of the jobs. Default: with soundini's other files."""
    yes: FlagCreatePairsOff[bool] = False
    """Do not ask."""

    def run(self) -> int:
        jobs = _find_jobs(self.folder)
        for name in self.names:
            if all(status.folder.name != name for status in jobs):
                raise ConfigError("there is no job {name!r}; soundini jobs lists them", name=name)
        chosen = [s for s in jobs if not self.names or s.folder.name in self.names]
        for status in chosen:
            if status.state in _KEPT_STATES:
                print(f"{status.folder.name} {_KEPT_STATES[status.state]}; it stays")
        idle = [status for status in chosen if status.state not in _KEPT_STATES]
        if not idle:
            print("there is nothing to delete")
            return 0
        print(_format_table(idle))
        if not self.yes and not confirm(f"delete {format_count(len(idle), 'job')}?"):
            print("nothing was deleted")
            return 0
        from soundini.editing.jobs.job import delete_job

        freed = 0
        for status in idle:
            try:
                delete_job(status.folder)
                freed += status.size
            except ConfigError as error:  # another process resumed it meanwhile
                print(f"{error}; it stays")
        print(f"{freed / 2**20:.1f} MiB freed")
        return 0


@dataclass(frozen=True)
class Jobs:
    """List the edits that were begun, or delete their jobs."""

    action: OmitSubcommandPrefixes[
        Annotated[ListJobs, tyro.conf.subcommand("list")]
        | Annotated[Clean, tyro.conf.subcommand("clean")]
    ] = field(default_factory=ListJobs)

    def run(self) -> int:
        return self.action.run()


def _find_jobs(folder: Path | None) -> list[JobStatus]:
    from soundini.editing.jobs.job import jobs_folder
    from soundini.editing.jobs.listing import list_jobs

    return list_jobs(folder or jobs_folder())


def _format_table(jobs: Sequence[JobStatus]) -> str:
    rows = [("name", "state", "done", "age", "size", "output")]
    for job in jobs:
        output = "?" if job.record is None else str(job.record.request.output)
        done, size = f"{job.progress:.0%}", f"{job.size / 2**20:.1f} MiB"
        rows.append((job.folder.name, job.state, done, _format_age(job.age), size, output))
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    return "\n".join("  ".join(map(str.ljust, row, widths, strict=True)).rstrip() for row in rows)


def _format_age(seconds: float) -> str:
    if (hours := seconds / 3600) < 1:
        return f"{seconds / 60:.0f} min"
    return f"{hours:.0f} h" if hours < 48 else f"{hours / 24:.0f} days"
