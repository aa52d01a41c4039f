"""Download one weight file of ``registry.yaml`` from one URL, report the progress, and verify the published hash.

The Hugging Face Hub client does the transfer, even for other hosts. It runs in a thread, so that it can be cancelled.
"""

import os
import re
from collections.abc import Generator
from concurrent.futures import Future, wait
from contextlib import suppress
from dataclasses import dataclass
from http import HTTPStatus
from pathlib import Path
from tempfile import mkdtemp
from threading import Event, Thread
from typing import Any, cast

from soundini.base.files import delete_own, file_hash, rename_over
from soundini.errors import SoundiniError, message_of
from soundini.models.store import Entry, Source, downloads_folder, mismatch

_HUB_URL = re.compile(r"https://huggingface\.co/(spaces/)?([^/]+/[^/]+)/resolve/([^/]+)/(.+)")
_UNFINISHED = ".unfinished"
"""Subfolder of the downloads folder that holds downloads in progress."""
_PROGRESS_SECONDS = 0.2
_PAUSES = (1, 2, 4)
"""Seconds to wait before each retry after a server error. The Hub's client itself retries only the request for a file's size."""


class AddressError(SoundiniError):
    """A URL does not provide the expected file."""


class UnreachableError(AddressError):
    """A host does not respond, even after retries."""


class _StoppedError(Exception):
    """Raised in the download thread to end it after the download was cancelled."""


@dataclass(frozen=True)
class DownloadProgress:
    """Progress event: ``have`` of ``total`` bytes are downloaded. The total is an estimate if the size is not published."""

    file: str
    have: int
    total: int


@dataclass(frozen=True)
class AddressFailed:
    """Event: a URL failed, so the next one is tried. It also reports that the download is waiting for another process."""

    entry: Entry
    url: str
    reason: str


def downloaded_bytes() -> int:
    """Return the bytes received so far by the running download, which may belong to another process."""
    with suppress(FileNotFoundError):  # the download has just ended
        files = (downloads_folder() / _UNFINISHED).rglob("*")
        return max((file.stat().st_size for file in files if file.is_file()), default=0)
    return 0


def download(entry: Entry, source: Source, url: str) -> Generator[DownloadProgress, None, Path]:
    """Download a file from one URL into the downloads folder, which the caller must have locked. Stop iterating to cancel.

    Raises:
        AddressError: the URL does not provide the expected file.
    """
    unfinished, path = downloads_folder() / _UNFINISHED, downloads_folder() / source.file
    delete_own(unfinished, ".+")  # left by a killed process
    unfinished.mkdir(exist_ok=True)
    folder, stop, result = Path(mkdtemp(dir=unfinished)), Event(), Future[Path]()

    def work() -> None:
        try:
            result.set_result(_fetch_with_retries(url, folder, stop))
        except Exception as error:
            result.set_exception(error)

    Thread(target=work, name="download", daemon=True).start()  # Ctrl-C must not wait for it
    try:
        while not result.done():
            if (received := downloaded_bytes()) > (source.bytes or received):
                raise AddressError("it has more than {size:,} bytes", size=source.bytes)
            yield DownloadProgress(source.file, received, entry.expected_bytes_of(source))
            wait([result], _PROGRESS_SECONDS)
        fetched, min_bytes = result.result(), entry.min_bytes(source)
        with fetched.open("rb") as file:  # hosts may send a login page or a quota notice
            if file.read(64).lstrip().lower().startswith((b"<!doctype html", b"<html")):
                raise AddressError("it answers with a web page, not the file")
        if difference := mismatch(fetched, source, min_bytes):
            raise AddressError("{why}", why=difference)
        if path.exists() and mismatch(path, source, min_bytes):  # somebody put another file there
            rename_over(path, path.with_name(f"{path.name}.{file_hash(path)[:12]}.other"))
        rename_over(fetched, path)
        yield DownloadProgress(source.file, path.stat().st_size, path.stat().st_size)
        return path
    finally:
        stop.set()
        delete_own(unfinished, ".+")


def _fetch_with_retries(url: str, folder: Path, stop: Event) -> Path:
    """Fetch a URL, and retry after server errors. If the user's token is rejected, retry without it: all our files are public."""
    from httpx2 import ConnectError, ConnectTimeout
    from huggingface_hub.errors import LocalEntryNotFoundError

    pauses, token = iter(_PAUSES), None
    while True:
        try:
            return _fetch(url, folder, stop, token)
        except Exception as error:
            # The client raises a request's error either directly, or as the cause of a "not in the cache" error.
            cause = error.__cause__ if isinstance(error, LocalEntryNotFoundError) else None
            cause = cause or error
            status = getattr(getattr(cause, "response", None), "status_code", 0)
            if status == HTTPStatus.UNAUTHORIZED and token is None:
                token = False
            elif status >= HTTPStatus.INTERNAL_SERVER_ERROR and (pause := next(pauses, 0)):
                stop.wait(pause)
            elif status:
                raise AddressError("HTTP {status}", status=status) from None
            elif isinstance(cause, ConnectError | ConnectTimeout):
                raise UnreachableError("nobody answers ({why})", why=message_of(cause)) from None
            elif isinstance(error, OSError) and error.errno:  # a disk error
                raise
            else:
                raise AddressError("{why}", why=message_of(cause)) from None


def _fetch(url: str, folder: Path, stop: Event, token: bool | None) -> Path:
    from huggingface_hub import hf_hub_download
    from huggingface_hub.file_download import http_get
    from tqdm import tqdm

    class Bar(tqdm):
        """A hidden progress bar, whose updates are the only place at which the client can be stopped."""

        def __init__(self, **options: Any) -> None:
            options["disable"] = True
            super().__init__(**options)

        def update(self, n: float | None = 1) -> None:
            if stop.is_set():
                raise _StoppedError

    if found := _HUB_URL.fullmatch(url):
        space, repository, revision, name = found.groups()
        path = hf_hub_download(
            repository,
            name,
            repo_type="space" if space else "model",
            revision=revision,
            local_dir=folder,
            endpoint=os.environ.get("HF_ENDPOINT", "").rstrip("/") or None,
            token=token,
            tqdm_class=cast("Any", Bar),
        )
        return Path(path)
    with (folder / "file").open("wb") as file:
        http_get(url, file, tqdm_class=cast("Any", Bar))
    return folder / "file"
