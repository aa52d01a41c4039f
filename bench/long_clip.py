"""Time edits of a clip of ten seconds by the preset pipeline, and a drawn sea, beside those of an earlier commit.

    python bench/long_clip.py COMMIT CASES LARGE_CLIP

CASES is as for pipeline_cases.py. The sound of its first line also gives the drawn sea, and is looped over two seconds and all of
LARGE_CLIP, which should have twenty at 1080p. Each edit has an empty store and all cores.
It needs Linux, an idle machine, a PyAV that both commits support (18 for release 0.30), and:
soundini weights fetch recommended
"""

import re
import shlex
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

from measuring import Usage, machine, old_and_new, run_measured, with_empty_store

PIPELINE = ("--preset", "pipeline")
WARM_UP = (*PIPELINE, "--end", "1", "--set", "sampling.steps=1")
"""Options of a first run, which compiles the bytecode and reads the weights from disk."""


class Timed(NamedTuple):
    """What an edit has taken, the second of its first forming picture, and the second at which it was promised to end."""

    used: Usage
    first_picture: float
    promised: float


def edit(words: list[str], source: dict[str, str], folder: Path) -> Timed:
    own = Path(tempfile.mkdtemp(dir=folder))
    log, preview = own / "log.txt", own / "preview.png"
    command = [sys.executable, "-m", "soundini", "edit", *words, "-o", str(own / "out.mp4")]
    logged = ["sh", "-c", f'exec "$@" > {log}', "sh", *command, "--preview-file", str(preview)]
    began, first_picture, promised = time.perf_counter(), 0.0, 0.0
    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(run_measured, logged, with_empty_store(own) | source)
        while not running.done():
            time.sleep(0.5)
            now = time.perf_counter() - began
            first_picture = first_picture or now * preview.exists()
            if not promised and (said := re.search(r"in about (\d+) (s|min)", log.read_text())):
                promised = now + int(said[1]) * (60 if said[2] == "min" else 1)
    return Timed(running.result(), first_picture, promised)


def main(commit: str, cases: str, large_clip: str) -> None:
    rows = [*map(shlex.split, Path(cases).read_text().splitlines())]
    with tempfile.TemporaryDirectory() as temporary:
        folder = Path(temporary)
        sources = earlier, today = old_and_new(commit, folder)
        for source in sources:
            edit([*rows[0][1:], *WARM_UP], source, folder)
        print(f"On {machine()}:")
        print(
            f"| | 1 s in ten, to 1 s | 10 s | to {commit} | first picture | promised | peak, GB |"
        )
        for name, *words in rows:
            alone, within = (
                edit([*words, *PIPELINE, *span], today, folder).used.cpu_seconds
                for span in (("--start", "4s", "--end", "5s"), ("--during", "4s-5s"))
            )
            old, new = (edit([*words, *PIPELINE], source, folder) for source in (earlier, today))
            wait, peaks = new.used.seconds, (x.used.peak_gb * 2**30 / 1e9 for x in (new, old))
            ratios = f"{wait / old.used.seconds:.2f} | {new.first_picture / wait:.2f} | {new.promised / wait:.2f}"
            memory = "{:.1f}, was {:.1f}".format(*peaks)
            print(
                f"| {name} | {within / alone:.2f} | {wait:.0f} s | {ratios} | {memory} |",
                flush=True,
            )
        drawn = [*rows[0][1:], "--effect", "sea"]
        old, new = (edit(drawn, source, folder).used.cpu_seconds for source in sources)
        print(f"A drawn sea takes {new:.0f} processor seconds, {new / old:.2f} of {commit}.")
        large = [large_clip, *rows[0][2:], *PIPELINE, "--set", "sound.loop=true"]
        for name, part in (("Two seconds", ("--end", "2s")), ("All", ())):
            used, first_picture, promised = edit([*large, *part], today, folder)
            print(
                f"{name} of the large clip: {used.seconds:.0f} s, {promised:.0f} s promised, the first picture after "
                f"{first_picture:.0f} s, and {used.peak_gb * 2**30 / 1e9:.1f} GB.",
                flush=True,
            )


if __name__ == "__main__":
    main(*sys.argv[1:])
