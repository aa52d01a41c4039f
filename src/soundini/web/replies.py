"""Build the responses of the routes: errors, videos, images, downloads and streams.

``Owner`` and ``Language`` are the FastAPI dependencies that give a route the session and the translator of its request.
"""

import io
import re
from collections.abc import AsyncIterator, Callable, Generator, Iterator, Mapping
from contextlib import suppress
from functools import partial
from inspect import GEN_RUNNING, getgeneratorstate
from pathlib import Path
from typing import Annotated
from urllib.parse import quote

import numpy as np
from fastapi import Depends, Request, Response
from fastapi.concurrency import run_in_threadpool
from fastapi.responses import FileResponse, JSONResponse, StreamingResponse
from PIL import Image
from starlette.datastructures import Headers
from starlette.staticfiles import NotModifiedResponse, StaticFiles
from starlette.types import Receive, Scope, Send

from soundini.errors import Message, SoundiniError
from soundini.web.errors import field_of
from soundini.web.limits import MIB
from soundini.web.translation import Translator, translator_for

LANGUAGES = ("en", "ko")
"""The first is the default."""
UNBUFFERED = {"cache-control": "no-store", "x-accel-buffering": "no"}
"""Headers that stop nginx from buffering a stream."""
_SANDBOX = {
    "content-security-policy": "default-src 'none'; media-src 'self'; sandbox allow-same-origin",
    "cache-control": "private, no-cache",
}
"""Headers that stop an upload from running as a page. A video opened in its own tab needs ``allow-same-origin`` to load."""
_LONGEST_NAME = 80
_MEDIA_TYPES = {
    b"\x89PNG": "image/png",
    b"ftyp": "video/mp4",
    b"\x1aE\xdf\xa3": "video/webm",
    b"RIFF": "audio/wav",
    b"OggS": "audio/ogg",
    b"fLaC": "audio/flac",
    b"ID3": "audio/mpeg",
}


def choose_language(asked: str | None, accepted: str) -> str:
    """Choose the language of a page.

    Args:
        asked: the language in the URL (``?lang=ko``), or None.
        accepted: the header ``Accept-Language``, such as ``ko-KR,ko;q=0.9,en;q=0.8``.
    """
    if asked in LANGUAGES:
        return asked
    ranked: list[tuple[float, int, str]] = []
    for order, part in enumerate(accepted.split(",")):
        name, _, quality = part.strip().partition(";q=")
        try:
            weight = float(quality or 1)
        except ValueError:
            continue
        language = name.split("-")[0].lower()
        if language in LANGUAGES and weight > 0:
            ranked.append((-weight, order, language))
    return min(ranked)[2] if ranked else LANGUAGES[0]


def request_translator(scope: Scope) -> Translator:
    """Return the translator for the ``Accept-Language`` of a request, by default for English."""
    accepted = Headers(scope=scope).get("accept-language", "")
    return translator_for(choose_language(None, accepted))


def problem_reply(
    scope: Scope,
    message: Message,
    status: int,
    field: str = "",
    headers: Mapping[str, str] | None = None,
) -> JSONResponse:
    """Answer with an error in the language of the request, and the field of the form that it is about, if any."""
    content = {"detail": request_translator(scope).text(message)}
    if field:
        content["field"] = field
    return JSONResponse(content, status, headers)


def problem_line(scope: Scope, error: SoundiniError) -> bytes:
    """Return an error as a line of JSON, for a stream whose HTTP status has already been sent."""
    return bytes(problem_reply(scope, error.message, 400, field_of(error)).body) + b"\n"


async def _owner(request: Request) -> str:
    return request.state.owner  # set by the guard


async def _translator(request: Request) -> Translator:
    return request_translator(request.scope)


Owner = Annotated[str, Depends(_owner)]
Language = Annotated[Translator, Depends(_translator)]


class _RevalidatedFile(FileResponse):
    """Answers with status 304 if the browser has the file already."""

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        self.set_stat_headers(await run_in_threadpool(Path(self.path).stat))
        if StaticFiles().is_not_modified(self.headers, Headers(scope=scope)):
            await NotModifiedResponse(self.headers)(scope, receive, send)
        else:
            await super().__call__(scope, receive, send)


def file_reply(path: Path, name: str = "", disposition: str = "inline") -> FileResponse:
    """Answer with a file that the server made, to show (``inline``) or to save (``attachment``) under a name."""
    named = f"{name}{path.suffix}" if name else None
    return _RevalidatedFile(
        path, headers=_SANDBOX, filename=named, content_disposition_type=disposition
    )


def video_download_reply(path: Path, box: bytes, name: str) -> StreamingResponse:
    """Answer with an MP4 download, with the MP4 box ``box`` appended."""

    def blocks() -> Iterator[bytes]:
        with path.open("rb") as file:
            yield from iter(partial(file.read, MIB), b"")
        yield box

    headers = download_headers(f"{name}.mp4")
    headers["content-length"] = str(path.stat().st_size + len(box))
    return StreamingResponse(blocks(), media_type="video/mp4", headers=headers)


def download_headers(name: str) -> dict[str, str]:
    quoted = quote(name)
    file_name = f'filename="{name}"' if quoted == name else f"filename*=utf-8''{quoted}"
    return _SANDBOX | {"content-disposition": f"attachment; {file_name}"}


def download_name(label: str) -> str:
    """Turn a job's label into the name of its files: ``sea.mp4 + fire.wav`` becomes ``sea-fire``."""
    stems = [re.sub(r"\.\w{2,5}$", "", part.strip()) for part in label.split(" + ")]
    kept = (re.sub(r"[^\w.-]+", "-", stem).strip("-.") for stem in stems)
    return "-".join(filter(None, kept))[:_LONGEST_NAME] or "edit"


def image_reply(image: np.ndarray | bytes | None, kind: str = "PNG") -> Response:
    """Answer with a PNG or JPEG of a ``uint8`` image, with such a file's bytes, or with status 204 for None."""
    if image is None:
        return Response(status_code=204)
    if not isinstance(image, bytes):
        data = io.BytesIO()
        Image.fromarray(image).save(data, format=kind, compress_level=1, quality=80)
        image = data.getvalue()
    return Response(image, media_type=f"image/{kind.lower()}", headers=_SANDBOX)


def upload_reply(path: Path) -> FileResponse:
    """Answer with a visitor's file. Only known media types are declared, so a browser saves anything else."""
    with path.open("rb") as file:
        head = file.read(16)
    kinds = (
        kind
        for signature, kind in _MEDIA_TYPES.items()
        if signature in (head[: len(signature)], head[4:8])
    )
    kind = next(kinds, "application/octet-stream")
    return _RevalidatedFile(path, media_type=kind, headers=_SANDBOX)


class _BreakingStream(StreamingResponse):
    """Drops its connection on a :class:`SoundiniError`, instead of logging that error as a defect."""

    async def stream_response(self, send: Send) -> None:
        with suppress(SoundiniError):
            await super().stream_response(send)


async def streamed_reply[Item](
    items: Generator[Item],
    encode: Callable[[Item], bytes],
    media_type: str,
    encode_problem: Callable[[SoundiniError], bytes] | None = None,
) -> StreamingResponse:
    """Stream the items of a generator, which runs in worker threads and is closed with the connection.

    Args:
        encode_problem: encodes an error that occurs after the status was sent. Without it, the connection is dropped.
    """
    first = await run_in_threadpool(next, items, None)  # an early error still gets an HTTP status

    async def stream() -> AsyncIterator[bytes]:
        item = first
        try:
            while item is not None:
                yield encode(item)
                item = await run_in_threadpool(next, items, None)
        except SoundiniError as error:
            if encode_problem is None:
                raise
            yield encode_problem(error)
        finally:
            # On shutdown, the worker thread may still be running the generator.
            if getgeneratorstate(items) != GEN_RUNNING:
                items.close()

    return _BreakingStream(stream(), media_type=media_type, headers=UNBUFFERED)
