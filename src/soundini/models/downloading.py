"""Download one file of the registry from one address, report the progress, and check the file against its published hash.

The client of the Hugging Face Hub does the transfer, also from other hosts. It runs in a thread, so that it can be cancelled.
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

_ON_HUB = re.compile(r"https://huggingface\.co/(spaces/)?([^/]+/[^/]+)/resolve/([^/]+)/(.+)")
_UNFINISHED = ".unfinished"
"""Folder of running downloads, within that of the finished ones."""
_PROGRESS_SECONDS = 0.2
_PAUSES = (1, 2, 4)
"""Seconds before each new request after a server's error. The Hub's client itself retries only the request for a file's size."""


class AddressError(SoundiniError):
    """An address does not provide the file."""


class UnreachableError(AddressError):
    """A host does not answer, although it was asked several times."""


class _StoppedError(Exception):
    """Ends the thread of a download that nobody waits for."""


@dataclass(frozen=True)
class Arrived:
    """A download has ``have`` of ``total`` bytes. The total is an estimate if none is published."""

    file: str
    have: int
    total: int


@dataclass(frozen=True)
class AddressFailed:
    """A download failed, so the next address is tried, or it waits for another process."""

    entry: Entry
    url: str
    reason: str


def arrived_bytes() -> int:
    """Return how far the running download has come, also that of another process."""
    with suppress(FileNotFoundError):  # it has just ended
        files = (downloads_folder() / _UNFINISHED).rglob("*")
        return max((file.stat().st_size for file in files if file.is_file()), default=0)
    return 0


def download(entry: Entry, source: Source, url: str) -> Generator[Arrived, None, Path]:
    """Download a file from one address into the folder of downloads, whose lock the caller holds. Stop iterating to cancel.

    Raises:
        AddressError: the address does not provide the file.
    """
    unfinished, path = downloads_folder() / _UNFINISHED, downloads_folder() / source.file
    delete_own(unfinished, ".+")  # of a process that was killed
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
            if (have := arrived_bytes()) > (source.bytes or have):
                raise AddressError("it has more than {size:,} bytes", size=source.bytes)
            yield Arrived(source.file, have, entry.expected_bytes_of(source))
            wait([result], _PROGRESS_SECONDS)
        fetched, least_bytes = result.result(), entry.least_bytes(source)
        with fetched.open("rb") as file:  # such as a login, or the notice of a quota
            if file.read(64).lstrip().lower().startswith((b"<!doctype html", b"<html")):
                raise AddressError("it answers with a web page, not the file")
        if wrong := mismatch(fetched, source, least_bytes):
            raise AddressError("{why}", why=wrong)
        if path.exists() and mismatch(path, source, least_bytes):  # somebody put another file there
            rename_over(path, path.with_name(f"{path.name}.{file_hash(path)[:12]}.other"))
        rename_over(fetched, path)
        yield Arrived(source.file, path.stat().st_size, path.stat().st_size)
        return path
    finally:
        stop.set()
        delete_own(unfinished, ".+")


def _fetch_with_retries(url: str, folder: Path, stop: Event) -> Path:
    """Ask again after a server's error, and without the user's token if that is refused. All our files are public."""
    from httpx2 import ConnectError, ConnectTimeout
    from huggingface_hub.errors import LocalEntryNotFoundError

    pauses, token = iter(_PAUSES), None
    while True:
        try:
            return _fetch(url, folder, stop, token)
        except Exception as error:
            # The client gives the error of a request itself, or as the cause of "not in the cache".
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
            elif isinstance(error, OSError) and error.errno:  # of the disk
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

    if found := _ON_HUB.fullmatch(url):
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
