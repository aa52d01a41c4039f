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
    """

    data: bytes
    cuts: list[int] = field(default_factory=list)
    refusals: list[int] = field(default_factory=list)
    sized: bool = True


class BadServer(ThreadingHTTPServer):
    """Serves files by path. ``asked`` lists the path of every download, and ``logins`` its ``Authorization``."""

    daemon_threads = True

    def __init__(self):
        super().__init__(("127.0.0.1", 0), _Handler)
        self.files: dict[str, Served] = {}
        self.asked: list[str] = []
        self.logins: list[str | None] = []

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
        self._begin(
            200, len(data), {"ETag": hashlib.sha256(data).hexdigest(), "X-Repo-Commit": "0" * 40}
        )

    def do_GET(self):
        self.server.asked.append(self.path)
        self.server.logins.append(self.headers.get("Authorization"))
        file = self.server.files.get(self.path)
        if file is None or file.refusals:
            self._begin(file.refusals.pop(0) if file else 404, 0, {})
            return
        self._begin(200, len(file.data) if file.sized else None, {})
        self.wfile.write(file.data[: file.cuts.pop(0)] if file.cuts else file.data)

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
