"""Shared parts of the benches: statistics of a process, the machine, and a section of a page."""

import json
import os
import platform
import re
import subprocess
import sys
import tempfile
import time
import zipfile
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from soundini.base.files import HOME_VARIABLE, home_folder
from soundini.base.threads import thread_count


@dataclass(frozen=True)
class Usage:
    """Statistics of a process: seconds on the clock and on the processors, and peak memory in GiB."""

    seconds: float
    cpu_seconds: float
    peak_gb: float


_LAUNCHER = """
import os, subprocess, sys
_, status, usage = os.wait4(subprocess.Popen(sys.argv[1:], stdout=subprocess.DEVNULL).pid, 0)
print([status, usage.ru_utime + usage.ru_stime, usage.ru_maxrss])
"""
"""Starts a command from a small process, because its peak memory begins at that of its parent."""


def run_measured(command: Sequence[str], environment: dict[str, str] | None = None) -> Usage:
    """Run a command without showing its output. It must succeed."""
    began = time.perf_counter()
    launched = [sys.executable, "-c", _LAUNCHER, *command]
    done = subprocess.run(launched, stdout=subprocess.PIPE, env=environment, check=True)
    seconds = time.perf_counter() - began
    status, processor_seconds, peak = json.loads(done.stdout)
    if status != 0:
        raise SystemExit(f"{' '.join(command)} ended with status {status}")
    units_in_gib = 2**30 if sys.platform == "darwin" else 2**20
    return Usage(seconds, processor_seconds, peak / units_in_gib)


def with_empty_store(folder: Path) -> dict[str, str]:
    """Return the environment of a new home within a folder. It has the fetched models, and knows no clip."""
    home = Path(tempfile.mkdtemp(dir=folder))
    (home / "models").symlink_to(home_folder().absolute() / "models")
    return os.environ | {HOME_VARIABLE: str(home)}


def old_and_new(commit: str, folder: Path) -> list[dict[str, str]]:
    """Unpack the source of a commit, and return the variables with which Python runs it, and those for today's."""
    root = Path(__file__).resolve().parents[1]
    archive = ["git", "-C", root, "archive", "-o", folder / "old.zip", commit, "src"]
    subprocess.run(archive, check=True)
    with zipfile.ZipFile(folder / "old.zip") as packed:
        packed.extractall(folder)
    # Both keep their bytecode, as an installation does.
    cached = {"PYTHONDONTWRITEBYTECODE": "", "PYTHONPYCACHEPREFIX": str(folder / "bytecode")}
    return [cached | {"PYTHONPATH": str(each / "src")} for each in (folder, root)]


def write_section(page: Path, text: str) -> None:
    """Replace the section with the same ``## `` title on a page, or append it."""
    title = text.partition("\n")[0]
    parts = re.split(r"^(?=## )", page.read_text() if page.exists() else "", flags=re.MULTILINE)
    titles = [part.partition("\n")[0] for part in parts]
    place = titles.index(title) if title in titles else len(parts)
    parts[place : place + 1] = [text.strip()]
    page.parent.mkdir(parents=True, exist_ok=True)
    page.write_text("\n\n".join(part.strip() for part in parts if part) + "\n")
    print(text)


def machine() -> str:
    """Name the processor, and say how many threads were used."""
    facts = Path("/proc/cpuinfo")
    named = re.search(r"model name\s*: (.+)", facts.read_text()) if facts.exists() else None
    processor = named[1] if named else platform.processor()
    threads = thread_count()
    return f"{'one core' if threads == 1 else f'{threads} cores'} of {processor}"
