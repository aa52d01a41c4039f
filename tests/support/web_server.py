"""The real server, started by the real command."""

import os
import runpy
import shutil
import signal
import subprocess
import sys
import time
from contextlib import closing, contextmanager, suppress
from pathlib import Path

from parse_cache import remember_parses
from quick_wavs import probe_wavs_briefly

HOLD = "hold"


class Server:
    """``soundini web`` in a process of its own; it can be stopped as by Ctrl-C, and started again at the same address.

    It runs in its folder, and so finds the packages that are there. It downloads nothing.
    """

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.port = 0
        self.start()

    def start(self) -> None:
        command = [sys.executable, __file__, "web", "--no-browser"]
        options = ["--port", str(self.port), "--folder", str(self.folder / "web")]
        log = (self.folder / "log").open("a")
        self.process = subprocess.Popen(
            command + options,
            stdout=subprocess.PIPE,
            stderr=log,
            text=True,
            cwd=self.folder,
            env={
                **os.environ,
                "SOUNDINI_HOME": str(self.folder),
                "OMP_NUM_THREADS": "1",
                "HF_HUB_OFFLINE": "1",
            },
        )
        log.close()
        assert self.process.stdout is not None
        said = self.process.stdout.readline()
        if "http://" not in said:
            self.stop()
            raise AssertionError((self.folder / "log").read_text())
        self.address = next(word for word in said.split() if word.startswith("http://"))
        self.port = int(self.address.rstrip("/").rsplit(":", 1)[1])

    def stop(self) -> int:
        self.process.send_signal(signal.SIGINT)
        code = self.process.wait(60)
        assert self.process.stdout is not None
        self.process.stdout.close()
        return code

    def forget_samples(self) -> None:
        """Keep a test from finding what another has sampled of the same clip."""
        for pattern in ("clip-*", "canvas-*"):
            for entry in (self.folder / "objects").glob(pattern):
                shutil.rmtree(entry, ignore_errors=True)

    @contextmanager
    def holding(self, window=0):
        """Keep edits at the first step of a window, where they can be interrupted however fast the machine is."""
        (self.folder / HOLD).write_text(str(window))
        try:
            yield
        finally:
            (self.folder / HOLD).unlink()


def main() -> None:
    """Run ``python -m soundini``, with edits that can be held."""
    remember_parses()
    probe_wavs_briefly()
    sys.path[0] = str(Path.cwd())
    from soundini.events import StepDone
    from soundini.web import job_runner

    def is_held(step):
        with suppress(FileNotFoundError):
            return step.window >= int(Path(HOLD).read_text() or 0)
        return False

    def held(*given, work=job_runner._with_source):
        with closing(work(*given)) as events:
            for event in events:
                yield event
                while isinstance(event, StepDone) and is_held(event):
                    time.sleep(0.5)
                    yield event

    job_runner._with_source = held
    runpy.run_module("soundini", run_name="__main__")


if __name__ == "__main__":
    main()
