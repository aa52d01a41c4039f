"""A batch through ``ray://``, as from a laptop, over a line that can be cut."""

import os
import socket
import subprocess
import sys
import threading
import time
from contextlib import suppress

import psutil
import pytest
import yaml

import media_factory as make

pytestmark = pytest.mark.filterwarnings(
    "ignore::ResourceWarning", "ignore::pytest.PytestUnraisableExceptionWarning"
)


class Line:
    """Passes connections on to a port of this machine, until it is cut."""

    def __init__(self, target):
        listener = socket.create_server(("127.0.0.1", 0))
        self.port, self._sockets = listener.getsockname()[1], [listener]
        threading.Thread(target=self._accept, args=(listener, target), daemon=True).start()

    def _accept(self, listener, target):
        with suppress(OSError):
            while True:
                ends = listener.accept()[0], socket.create_connection(("127.0.0.1", target))
                self._sockets += ends
                for pair in (ends, ends[::-1]):
                    threading.Thread(target=self._pass_on, args=pair, daemon=True).start()

    def _pass_on(self, source, target):
        with suppress(OSError):
            while data := source.recv(1 << 16):
                target.sendall(data)

    def cut(self):
        for each in self._sockets:
            with suppress(OSError):
                each.shutdown(socket.SHUT_RDWR)
            each.close()


@pytest.fixture
def port(cluster):
    """The port of Ray's own server for clients, in front of the cluster."""
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    command = [sys.executable, "-m", "ray.util.client.server", "--mode=legacy"]
    command += [f"--address={cluster.address}", "--host=127.0.0.1", f"--port={port}"]
    with subprocess.Popen(command) as server:
        while server.poll() is None:
            with suppress(OSError), socket.create_connection(("127.0.0.1", port)):
                break
            time.sleep(0.1)
        yield port
        server.kill()


def test_a_cut_connection_is_told_and_the_batch_goes_on_later(port, tmp_path):
    make.write_video(tmp_path / "short.mp4", 2)
    make.write_video(tmp_path / "long.mp4", 3)
    make.write_sound(tmp_path / "rain.wav", make.tone(0.3))
    rows = {
        "video": ["long.mp4", "short.mp4"],
        "sound": "rain.wav",
        "heard_as": "rain",
        "output": "out",
    }
    (tmp_path / "jobs.yaml").write_text(yaml.safe_dump(rows))

    def start(line):
        command = [sys.executable, "-m", "soundini", "batch", tmp_path / "jobs.yaml", "--workers=1"]
        command += [f"--cluster=ray://127.0.0.1:{line.port}", "--worker-memory=1GB"]
        environment = os.environ | {
            "RAY_CLIENT_RECONNECT_GRACE_PERIOD": "1",
            "PYTHONUNBUFFERED": "1",
        }
        pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True}
        return psutil.Popen(command, env=environment, **pipes)

    line = Line(port)
    with start(line) as batch:
        while batch.poll() is None and not list(tmp_path.glob("out/*.recipe.json")):
            time.sleep(0.01)
        line.cut()
        children = []
        while batch.poll() is None:
            with suppress(psutil.NoSuchProcess):
                children += batch.children()
            time.sleep(0.05)
        printed, errors = batch.communicate()
    assert printed.count("the paper's method needs CLIP") == 1, "as the worker found"
    assert batch.returncode == 2
    assert errors.startswith("soundini: error: the connection to the cluster was lost"), errors
    assert errors.count("\n") == 1, errors
    assert "go on with: soundini batch" in errors
    assert not children, "it starts no Ray of its own"

    line = Line(port)
    with start(line) as batch:
        printed, errors = batch.communicate()
    line.cut()
    assert (batch.returncode, errors) == (0, "")
    assert " 0 done before" not in printed
    assert len(list(tmp_path.glob("out/*.mp4"))) == 2
