"""Download a published file: resume it, wait for busy servers, and check it."""

import hashlib
import os
import re
import time
from collections.abc import Generator, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from email.utils import mktime_tz, parsedate_tz
from html.parser import HTMLParser
from http import HTTPStatus
from pathlib import Path
from typing import TYPE_CHECKING

from soundini.base.files import delete_own, file_hash, rename_over
from soundini.errors import ModelError, SoundiniError, message_of
from soundini.models.store import (
    Entry,
    Source,
    downloads_folder,
    mismatch,
    wrong_size,
)

if TYPE_CHECKING:
    import httpx


_CONNECT_TIMEOUT = 8.0  # seconds
_READ_TIMEOUT = 20.0  # seconds
_MIN_PROGRESS_BYTES = 1 << 16
"""After a lost connection, the download is resumed at once if it has made at least this progress."""
_DRIVE_HOSTS = ("drive.google.com", "drive.usercontent.google.com")
_HUB = "https://huggingface.co"
_UNFINISHED = r".+\.[0-9a-f]{12}\.(part|etag)"
_MAX_WAITS = 3
_USUAL_WAIT = 10
"""Seconds to wait for a server that limits requests and does not say for how long."""
_LONGEST_WAIT = 300
"""Seconds. Hugging Face counts requests for so long. If a server asks for more, the next address is tried."""
_HTML_STARTS = (b"<!doctype", b"<html", b"<head", b"<?xml")


class AddressError(SoundiniError):
    """An address does not provide the file."""


class UnreachableError(AddressError):
    """A host does not answer. The message names it as ``host``."""


class _BusyError(Exception):
    """The server asks to be asked again after some seconds."""

    def __init__(self, status: str, seconds: int) -> None:
        self.status = status
        self.seconds = seconds


class _RestartError(Exception):
    """The partial download does not match the file on the server."""


@dataclass(frozen=True)
class Arrived:
    """A download has ``have`` of ``total`` bytes. The total is None if the server does not state it."""

    file: str
    have: int
    total: int | None


@dataclass(frozen=True)
class AddressFailed:
    """A download failed, or has to wait. The next address is tried, or a busy one again."""

    entry: Entry
    url: str
    reason: str


@contextmanager
def open_client() -> Iterator[httpx.Client]:
    """Open an HTTP client with the environment's proxies."""
    try:
        import httpx
    except ImportError:
        raise ModelError(
            'downloads need httpx; in your clone of soundini, run: pip install ".[paper]"'
        ) from None
    timeout = httpx.Timeout(_READ_TIMEOUT, connect=_CONNECT_TIMEOUT)
    try:
        client = httpx.Client(timeout=timeout, follow_redirects=True)
    except (ValueError, ImportError, httpx.InvalidURL) as error:
        raise ModelError(
            "the proxy of HTTP_PROXY, HTTPS_PROXY or ALL_PROXY cannot be used, or NO_PROXY cannot be read ({why}); "
            "correct or unset it",
            why=error,
        ) from None
    with client:
        yield client


def actual_address(url: str) -> str:
    """Replace the host of Hugging Face by ``$HF_ENDPOINT``, if set."""
    endpoint = os.environ.get("HF_ENDPOINT", "").rstrip("/")
    return endpoint + url.removeprefix(_HUB) if endpoint and url.startswith(f"{_HUB}/") else url


def _login(url: str) -> dict[str, str]:
    """Return the header with ``$HF_TOKEN`` for an address of Hugging Face. The client drops it in redirects to other hosts."""
    token = os.environ.get("HF_TOKEN", "").strip()
    if not token or not url.startswith(actual_address(f"{_HUB}/")):
        return {}
    if not (token.isascii() and token.isprintable()):
        raise ModelError("HF_TOKEN has characters that no token has; correct or unset it")
    return {"Authorization": f"Bearer {token}"}


def part_file(folder: Path, source: Source, url: str) -> Path:
    name = hashlib.sha256(f"{url} {source.fingerprint}".encode()).hexdigest()[:12]
    return folder / f"{source.file}.{name}.part"


def download(
    client: httpx.Client, entry: Entry, source: Source, url: str
) -> Generator[Arrived | AddressFailed, None, Path]:
    """Download a file from one address and check it.

    If the connection is lost after some progress, the download is resumed at once. A busy server is waited for. If the download
    fails, the partial file is kept for the next call, unless its content is wrong.

    Raises:
        AddressError: the address does not provide the file.
    """
    import httpx

    folder = downloads_folder()
    least_bytes = entry.least_bytes(source)
    part = part_file(folder, source, url)
    is_complete = False
    waits = 0
    while not is_complete:
        size_before = _size(part)
        try:
            yield from _attempt(client, source, url, part, least_bytes)
            is_complete = True
        except _RestartError:
            delete_own(part, _UNFINISHED)
        except _BusyError as busy:
            waits += 1
            if waits > _MAX_WAITS or busy.seconds > _LONGEST_WAIT:
                raise AddressError("HTTP {status}; try again later", status=busy.status) from None
            yield AddressFailed(entry, url, f"HTTP {busy.status}; asking again in {busy.seconds} s")
            for _ in range(busy.seconds):  # the caller can only cancel at an event
                time.sleep(1)
                yield Arrived(source.file, size_before, source.bytes)
        except (httpx.ConnectError, httpx.ConnectTimeout, httpx.ProxyError) as error:
            host = error.request.url.netloc.decode()  # after a redirect, it is not the address's
            raise UnreachableError(
                "nobody answers at {host} ({why})", host=host, why=message_of(error)
            ) from None
        except httpx.TransportError as error:
            if _size(part) - size_before < _MIN_PROGRESS_BYTES:
                raise AddressError(
                    "the connection ended at {size:,} bytes ({why})",
                    size=_size(part),
                    why=message_of(error),
                ) from None
        except (httpx.HTTPError, httpx.InvalidURL) as error:
            raise AddressError("{why}", why=message_of(error)) from None
    if wrong := mismatch(part, source, least_bytes):
        delete_own(part, _UNFINISHED)
        raise AddressError("{why}", why=wrong)
    path = folder / source.file
    if path.exists() and mismatch(path, source, least_bytes):  # somebody put another file there
        rename_over(path, path.with_name(f"{path.name}.{file_hash(path)[:12]}.other"))
    rename_over(part, path)
    for leftover in folder.glob(f"{source.file}.*"):  # partial downloads from other addresses
        delete_own(leftover, _UNFINISHED)
    return path


def _attempt(
    client: httpx.Client, source: Source, url: str, part: Path, least_bytes: int
) -> Iterator[Arrived]:
    """Send a request, and append the response to the partial file."""
    have = _size(part)
    tag_file = part.with_suffix(".etag")
    known_tag = tag_file.read_text("utf-8") if have and tag_file.is_file() else ""
    headers = {"Accept-Encoding": "identity"}
    if have:
        headers["Range"] = f"bytes={have}-"
    if known_tag:
        headers["If-Range"] = known_tag
    with _answer(client, url, headers) as response:
        status = response.status_code
        tag = response.headers.get("ETag", "")
        if have and status == HTTPStatus.REQUESTED_RANGE_NOT_SATISFIABLE:
            # without the optional Content-Range (RFC 9110, 15.5.17), it is unknown whether the file is complete
            if have == source.bytes or response.headers.get("Content-Range") == f"bytes */{have}":
                return
            raise _RestartError
        if status not in (HTTPStatus.OK, HTTPStatus.PARTIAL_CONTENT):
            refusal = f"{status} {response.reason_phrase}".rstrip()
            if (seconds := _asked_wait(response)) is not None:
                raise _BusyError(refusal, seconds)
            raise AddressError("HTTP {status}", status=refusal)
        start, total = _extent(response)
        if start and (start != have or (known_tag and tag != known_tag)):
            raise _RestartError  # the file on the server has changed
        have = start
        if total is not None and (wrong := wrong_size(total, source, least_bytes)):
            raise AddressError("{why}", why=wrong)
        if tag.startswith('"'):
            tag_file.write_text(tag)
        else:
            delete_own(tag_file, _UNFINISHED)
        with part.open("ab" if have else "wb") as file:
            for block in response.iter_raw():
                if not have and block.lstrip()[:16].lower().startswith(_HTML_STARTS):
                    raise AddressError("it answers with a web page, not the file")
                file.write(block)
                have += len(block)
                yield Arrived(source.file, have, total or source.bytes)
                if source.bytes is not None and have > source.bytes:
                    break
    if total is None and source.bytes is not None and have < source.bytes:
        raise AddressError(
            "the connection ended at {have:,} of {bytes:,} bytes", have=have, bytes=source.bytes
        )


def _asked_wait(response: httpx.Response) -> int | None:
    """Return the seconds after which a refused request may succeed, or None if waiting does not help."""
    if response.status_code not in (HTTPStatus.TOO_MANY_REQUESTS, HTTPStatus.SERVICE_UNAVAILABLE):
        return None
    after = response.headers.get("Retry-After", "")
    if re.fullmatch("[0-9]{1,9}", after):
        return int(after)
    if (date := parsedate_tz(after)) and date[0] <= 9999:
        return max(0, round(mktime_tz(date) - time.time()))
    if response.status_code == HTTPStatus.SERVICE_UNAVAILABLE:
        return None
    reset = re.search(r"\bt=([0-9]{1,9})", response.headers.get("RateLimit", ""))
    return int(reset[1]) if reset else _USUAL_WAIT


@contextmanager
def _request(client: httpx.Client, url: str, headers: dict[str, str]) -> Iterator[httpx.Response]:
    """Request an address with the user's token, if it takes one. If the token is refused, ask as anybody."""
    login = _login(url)
    with client.stream("GET", url, headers=headers | login) as response:
        if not login or response.status_code != HTTPStatus.UNAUTHORIZED:
            yield response
            return
    with client.stream("GET", url, headers=headers) as response:
        yield response


@contextmanager
def _answer(client: httpx.Client, url: str, headers: dict[str, str]) -> Iterator[httpx.Response]:
    """Request an address, and confirm downloads from Google Drive."""
    with _request(client, url, headers) as response:
        # the caller reports the status of an error, which says more than its page
        if not _is_page(response) or response.status_code >= 400:
            yield response
            return
        if response.url.host not in _DRIVE_HOSTS:
            raise AddressError("it answers with a web page, not the file")
        form = _Form()
        form.feed(response.read().decode(errors="replace"))
        action = response.url.join(form.action) if form.action else None
    if action is None or action.host not in _DRIVE_HOSTS:
        raise AddressError("Google Drive answers with a page, not the file; try again in a day")
    with client.stream("GET", action, params=form.fields, headers=headers) as response:
        if _is_page(response):
            raise AddressError("Google Drive answers with a page, not the file; try again in a day")
        yield response


def _is_page(response: httpx.Response) -> bool:
    kind = response.headers.get("Content-Type", "").lower()
    return kind.startswith(("text/html", "application/xhtml"))


def _extent(response: httpx.Response) -> tuple[int, int | None]:
    """Return a response's offset in the file, and the file's size."""
    if response.status_code == HTTPStatus.PARTIAL_CONTENT:
        content_range = response.headers.get("Content-Range", "")
        span, _, total = content_range.removeprefix("bytes ").partition("/")
        first = span.partition("-")[0]
        if not first.isdigit():
            raise AddressError("it answers with a part of the file and does not say which")
        return int(first), int(total) if total.isdigit() else None
    length = response.headers.get("Content-Length", "")
    return 0, int(length) if length.isdigit() else None


class _Form(HTMLParser):
    """Reads the action and the fields of the first form on a page."""

    def __init__(self) -> None:
        super().__init__()
        self.action = ""
        self.fields: dict[str, str] = {}

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        attributes = {name: value or "" for name, value in attrs}
        if tag == "form" and not self.action:
            self.action = attributes.get("action", "")
        elif tag == "input" and self.action and attributes.get("name"):
            self.fields[attributes["name"]] = attributes.get("value", "")


def _size(path: Path) -> int:
    try:
        return path.stat().st_size
    except FileNotFoundError:
        return 0


def arrived_bytes(entry: Entry) -> int:
    """Return the size of the longest partial download."""
    folder = downloads_folder()
    source = entry.sources[0]
    return max(_size(part_file(folder, source, actual_address(url))) for url in source.urls)
