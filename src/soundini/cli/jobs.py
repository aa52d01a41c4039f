"""``soundini jobs``: lists the edits that were begun, and deletes their jobs."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import tyro
from tyro.conf import FlagCreatePairsOff, OmitSubcommandPrefixes, Positional, arg

from soundini.cli.fetching import agreed
from soundini.errors import ConfigError

if TYPE_CHECKING:
    from soundini.editing.jobs.listing import JobStatus

_MINUTE = 60
_HOUR = 3600
_DAY = 86_400
_STAYING = {"running": "is running", "newer": "is of a newer soundini"}
_Folder = Annotated[Path | None, arg(name="in", metavar="FOLDER", help_behavior_hint="")]


@dataclass(frozen=True)
class ListJobs:
    """List the jobs: name, state, progress, age, size, output."""

    folder: _Folder = None
    """Folder of the jobs. Default: with soundini's other files."""

    def run(self) -> int:
        jobs = _jobs(self.folder)
        print("\n".join(_table(jobs)) if jobs else "there are no jobs")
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
        jobs = _jobs(self.folder)
        known = {status.folder.name for status in jobs}
        for name in self.names:
            if name not in known:
                raise ConfigError("there is no job {name!r}; soundini jobs lists them", name=name)
        chosen = [s for s in jobs if not self.names or s.folder.name in self.names]
        for status in chosen:
            if status.state in _STAYING:
                print(f"{status.folder.name} {_STAYING[status.state]}; it stays")
        idle = [status for status in chosen if status.state not in _STAYING]
        if not idle:
            print("there is nothing to delete")
            return 0
        print("\n".join(_table(idle)))
        if not self.yes and not agreed(f"delete {len(idle)} job{'s' * (len(idle) > 1)}?"):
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


def _jobs(folder: Path | None) -> list[JobStatus]:
    from soundini.editing.jobs.job import jobs_folder
    from soundini.editing.jobs.listing import list_jobs

    return list_jobs(folder if folder is not None else jobs_folder())


def _table(jobs: Sequence[JobStatus]) -> list[str]:
    rows = [("name", "state", "done", "age", "size", "output")]
    for job in jobs:
        output = "?" if job.record is None else str(job.record.request.output)
        done = f"{job.progress:.0%}"
        size = f"{job.size / 2**20:.1f} MiB"
        rows.append((job.folder.name, job.state, done, _age(job.age), size, output))
    widths = [max(len(row[i]) for row in rows) for i in range(len(rows[0]) - 1)]
    return [
        "  ".join([*(t.ljust(w) for t, w in zip(row, widths, strict=False)), row[-1]])
        for row in rows
    ]


def _age(seconds: float) -> str:
    if seconds < _HOUR:
        return f"{seconds / _MINUTE:.0f} min"
    return f"{seconds / _HOUR:.0f} h" if seconds < 2 * _DAY else f"{seconds / _DAY:.0f} days"
