"""Download one weight file of ``registry.yaml`` from one URL, report the progress, and verify the published hash.

The Hugging Face Hub client does the transfer, even for other hosts. It runs in a thread, so that it can be cancelled.
It always uses plain HTTP, because the client's Xet transfer can be neither stopped nor continued.
"""

import os
from collections.abc import Generator
from concurrent.futures import Future, wait
from contextlib import suppress
from dataclasses import dataclass
from http import HTTPStatus
from pathlib import Path
from threading import Event, Thread
from typing import Any, cast

from soundini.base.files import delete_own, file_hash, rename_over
from soundini.errors import SoundiniError, message_of
from soundini.models.store import Entry, Source, downloads_folder, mismatch

_HUB_URL = "https://huggingface.co/"
_UNFINISHED = ".unfinished"
"""Subfolder of the downloads folder that holds downloads in progress."""
_PROGRESS_SECONDS = 0.2
_BLOCK_BYTES = 2**16
"""The client keeps only whole blocks when a line drops, and can be stopped only between two."""
_PAUSES = (1, 2, 4)
"""Seconds to wait before each retry after a server error. The Hub's client itself retries only a broken connection."""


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

    A download that was cancelled, was killed or lost its host is continued, if the file's size and hash are published.

    Raises:
        AddressError: the URL does not provide the expected file.
    """
    unfinished, path = downloads_folder() / _UNFINISHED, downloads_folder() / source.file
    fetched, stop, result = unfinished / source.file, Event(), Future[None]()
    can_continue = source.sha256 and fetched.is_file() and downloaded_bytes() < (source.bytes or 0)
    if not can_continue:
        delete_own(unfinished, ".+")
    unfinished.mkdir(exist_ok=True)

    def work() -> None:
        try:
            result.set_result(_fetch_with_retries(url, fetched, stop))
        except Exception as error:
            result.set_exception(error)

    Thread(target=work, name="download", daemon=True).start()  # Ctrl-C must not wait for it
    try:
        while not result.done():
            if (received := downloaded_bytes()) > (source.bytes or received):
                raise AddressError("it has more than {size:,} bytes", size=source.bytes)
            yield DownloadProgress(source.file, received, entry.expected_bytes_of(source))
            wait([result], _PROGRESS_SECONDS)
        result.result()
        min_bytes = entry.min_bytes(source)
        with fetched.open("rb") as file:  # hosts may send a login page or a quota notice
            if file.read(64).lstrip().lower().startswith((b"<!doctype html", b"<html")):
                raise AddressError("it answers with a web page, not the file")
        if difference := mismatch(fetched, source, min_bytes):
            raise AddressError("{why}", why=difference)
        if path.exists() and mismatch(path, source, min_bytes):  # somebody put another file there
            rename_over(path, path.with_name(f"{path.name}.{file_hash(path)[:12]}.other"))
        rename_over(fetched, path)
        delete_own(unfinished, ".+")
        yield DownloadProgress(source.file, path.stat().st_size, path.stat().st_size)
        return path
    except Exception as error:
        if not isinstance(error, UnreachableError):
            delete_own(unfinished, ".+")
        raise
    finally:
        stop.set()


def _fetch_with_retries(url: str, path: Path, stop: Event) -> None:
    """Fetch a URL, and retry after server errors. If the user's token is rejected, retry without it: all our files are public."""
    from httpx2 import ConnectError, TimeoutException

    pauses, token = iter(_PAUSES), None
    while True:
        try:
            return _fetch(url, path, stop, token)
        except Exception as error:
            status = getattr(getattr(error, "response", None), "status_code", 0)
            if status == HTTPStatus.UNAUTHORIZED and token is None:
                token = False
            elif status >= HTTPStatus.INTERNAL_SERVER_ERROR and (pause := next(pauses, 0)):
                if stop.wait(pause):
                    return None
            elif status:
                raise AddressError("HTTP {status}", status=status) from None
            elif isinstance(error, ConnectError | TimeoutException):
                raise UnreachableError("nobody answers ({why})", why=message_of(error)) from None
            elif isinstance(error, OSError) and error.errno:  # a disk error
                raise
            else:
                raise AddressError("{why}", why=message_of(error)) from None


def _fetch(url: str, path: Path, stop: Event, token: bool | None) -> None:
    """Append the rest of a URL's content to a file."""
    from huggingface_hub import constants
    from huggingface_hub.file_download import http_get
    from huggingface_hub.utils import build_hf_headers
    from tqdm import tqdm

    class Bar(tqdm):
        """A hidden progress bar, whose updates are the only place at which the client can be stopped."""

        def __init__(self, **options: Any) -> None:
            options["disable"] = True
            super().__init__(**options)

        def update(self, n: float | None = 1) -> None:
            if stop.is_set():
                raise _StoppedError

    constants.DOWNLOAD_CHUNK_SIZE = _BLOCK_BYTES
    headers = None
    if url.startswith(_HUB_URL):
        endpoint = (os.environ.get("HF_ENDPOINT") or _HUB_URL).rstrip("/")
        url, headers = f"{endpoint}/{url.removeprefix(_HUB_URL)}", build_hf_headers(token=token)
    with path.open("ab", buffering=0) as file:  # a stopped thread must have nothing left to write
        http_get(url, file, resume_size=file.tell(), headers=headers, tqdm_class=cast("Any", Bar))
