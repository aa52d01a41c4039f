"""A local web server for tests that answers like the Hub, and can misbehave like the hosts of published weights."""

import hashlib
import threading
import time
from contextlib import contextmanager
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from types import SimpleNamespace


@dataclass
class Served:
    """A file, and how to serve it.

    Args:
        cuts: number of bytes after which each of the next responses is cut off.
        refusals: status of each of the next responses.
        sized: whether responses state the size.
        ranges: whether a request for the rest of the file is honoured.
        pause: an event for which a response waits after half of its bytes.
    """

    data: bytes
    cuts: list[int] = field(default_factory=list)
    refusals: list[int] = field(default_factory=list)
    sized: bool = True
    ranges: bool = False
    pause: threading.Event | None = None


class BadServer(ThreadingHTTPServer):
    """Serves files by path. ``asked`` lists the path of every download, ``logins`` its token, and ``starts`` its first byte."""

    daemon_threads = True

    def __init__(self):
        super().__init__(("127.0.0.1", 0), _Handler)
        self.files: dict[str, Served] = {}
        self.asked: list[str] = []
        self.logins: list[str | None] = []
        self.starts: list[int] = []

    def put(self, path, data, **how):
        """Serve a file, and return its address."""
        self.files[path] = Served(data, **how)
        return self.url(path)

    def url(self, path):
        return f"http://127.0.0.1:{self.server_port}{path}"

    def handle_error(self, *_):
        pass  # some tests close the connection on purpose


class _Handler(BaseHTTPRequestHandler):
    def do_HEAD(self):
        data = self.server.files[self.path].data
        digest = hashlib.sha256(data).hexdigest()
        xet = {"X-Xet-Hash": digest, "X-Xet-Refresh-Route": self.server.url("/xet")}
        self._begin(200, len(data), {"ETag": digest, "X-Repo-Commit": "0" * 40, **xet})

    def do_GET(self):
        self.server.asked.append(self.path)
        self.server.logins.append(self.headers.get("Authorization"))
        file = self.server.files.get(self.path)
        if file is None or file.refusals:
            self._begin(file.refusals.pop(0) if file else 404, 0, {})
            return
        start = int(self.headers.get("Range", "0").strip("bytes=-")) * file.ranges
        self.server.starts.append(start)
        rest = file.data[start:]
        size = len(file.data)
        part = {"Content-Range": f"bytes {start}-{size - 1}/{size}"} if start else {}
        self._begin(206 if start else 200, len(rest) if file.sized else None, part)
        rest = rest[: file.cuts.pop(0)] if file.cuts else rest
        self.wfile.write(rest[: len(rest) // 2])
        if file.pause:
            file.pause.wait()
        self.wfile.write(rest[len(rest) // 2 :])

    def _begin(self, status, length, headers):
        self.send_response(status)
        size = {} if length is None else {"Content-Length": str(length)}
        for name, value in (size | headers).items():
            self.send_header(name, value)
        self.end_headers()

    def log_message(self, *_):
        pass


def skip_pauses(monkeypatch):
    """Let downloads try again at once."""
    hurried = SimpleNamespace(**vars(time) | {"sleep": lambda _: None})
    for module in ("file_download", "utils._http"):
        monkeypatch.setattr(f"huggingface_hub.{module}.time", hurried)
    monkeypatch.setattr("soundini.models.downloading._PAUSES", (0.01,) * 3)


@contextmanager
def running():
    with BadServer() as server:
        thread = threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True)
        thread.start()
        try:
            yield server
        finally:
            server.shutdown()
            thread.join()
