"""Build the ASGI application that serves the API and the page, and run it for ``soundini web``."""

import gzip
import hashlib
import json
import logging
import signal
import socket
import webbrowser
from collections.abc import Callable, Collection
from functools import cache, partial
from importlib import resources
from pathlib import PurePath
from threading import Thread

import uvicorn
from fastapi import APIRouter, FastAPI, Request, Response
from fastapi.exceptions import RequestValidationError
from fastapi.responses import RedirectResponse
from starlette.types import ASGIApp

from soundini import __version__
from soundini.config.section import wrong
from soundini.errors import ConfigError, Message, SoundiniError
from soundini.web.api import PREFIX, make_router
from soundini.web.errors import BusyError, MissingError, TooLargeError, field_of
from soundini.web.guard import Credentials, Guard, Sessions
from soundini.web.replies import LANGUAGES, choose_language, problem_reply
from soundini.web.service import EditService
from soundini.web.translation import page_texts

_LOG = logging.getLogger("soundini.web")
_STATUS: dict[type[SoundiniError], int] = {MissingError: 404, TooLargeError: 413, BusyError: 429}
_PAGE = resources.files("soundini.web") / "page"
_TYPES = {
    ".js": "text/javascript",
    ".css": "text/css",
    ".svg": "image/svg+xml",
    ".webp": "image/webp",
}
_CACHE_FOR_EVER = {"cache-control": "public, max-age=31536000, immutable"}
"""Headers for files whose URL changes with their content."""
_REVALIDATE = {"cache-control": "no-cache"}
PORT = 7860
_LAST_PORT = 65535
_SECONDS_TO_STOP = 2
_BACKLOG = 128


def make_app(
    service: EditService,
    credentials: Credentials | None = None,
    hosts: Collection[str] = (),
) -> ASGIApp:
    """Build the server: the guard around the HTTP API and the page.

    Args:
        credentials: the required name and password; None disables authentication.
        hosts: allowed host names, in addition to IP addresses and ``localhost``.
    """
    app = FastAPI(
        title="soundini",
        version=__version__,
        description="Edit videos by sounds. Sessions are kept in a cookie: keep it to find your files and jobs again.",
        openapi_url=f"{PREFIX}/openapi.json",
        docs=None,  # these pages would fetch scripts from the network
    )
    app.include_router(make_router(service))
    app.include_router(_page_router())
    app.exception_handler(SoundiniError)(_answer_error)
    app.exception_handler(RequestValidationError)(_answer_invalid)
    app.exception_handler(Exception)(_answer_defect)
    return Guard(app, Sessions(service.folder), service.limits, credentials, hosts)


def _answer_error(request: Request, error: SoundiniError) -> Response:
    status = next((code for kind, code in _STATUS.items() if isinstance(error, kind)), 400)
    return problem_reply(request.scope, error.message, status, field_of(error))


def _answer_defect(request: Request, error: Exception) -> Response:
    _LOG.error("%s %s", request.method, request.url.path, exc_info=error)
    defect = Message("this is a defect of soundini; its log says more")
    return problem_reply(request.scope, defect, 500)


def _answer_invalid(request: Request, error: RequestValidationError) -> Response:
    """Answer with one line that lists the invalid fields."""
    parts = []
    for item in error.errors():
        where = ".".join(str(part) for part in item["loc"][1:])
        problem = wrong(item)
        if where:
            problem = Message("{setting}: {wrong}", {"setting": where, "wrong": problem})
        parts.append(problem)
    place = error.errors()[0]["loc"]
    field = str(place[1]) if place[0] == "body" and len(place) > 1 else ""
    problems = Message("{problems}", {"problems": tuple(parts)})
    return problem_reply(request.scope, problems, 422, field)


def _page_router() -> APIRouter:
    router = APIRouter(include_in_schema=False)

    @router.get("/")
    def choose(request: Request, lang: str | None = None) -> RedirectResponse:
        """Redirect to the page in the language that the URL or the browser asks for."""
        chosen = choose_language(lang, request.headers.get("accept-language", ""))
        return RedirectResponse(f"/{chosen}/", 303, {"vary": "accept-language"})

    @router.get("/favicon.ico")
    def icon() -> Response:
        return Response(_assets()["icon.svg"], media_type=_TYPES[".svg"])

    @router.get("/page/{version}/{name}")
    def asset(request: Request, version: str, name: str) -> Response:
        content = _assets().get(name)
        if content is None:
            raise MissingError("there is no such file; reload the page")
        caching = _CACHE_FOR_EVER if version == _version() else _REVALIDATE
        headers = {**caching, "vary": "accept-encoding"}
        if "gzip" in request.headers.get("accept-encoding", ""):
            content, headers["content-encoding"] = _compressed(name), "gzip"
        return Response(content, media_type=_TYPES[PurePath(name).suffix], headers=headers)

    def page(language: str) -> Response:
        return Response(_page(language), media_type="text/html", headers=_REVALIDATE)

    for language in LANGUAGES:
        router.add_api_route(f"/{language}/", partial(page, language))
    return router


@cache
def _page(language: str) -> str:
    """Return the HTML of the page, which contains its texts as data."""
    texts = page_texts(language)
    words = json.dumps(texts, ensure_ascii=False).replace("<", "\\u003c")
    other = next(name for name in LANGUAGES if name != language)
    modules = sorted(name for name in _assets() if name.endswith(".js"))
    preload = f'<link rel="modulepreload" href="/page/{_version()}/{{}}">'
    values = {
        "language": language,
        "other": other,
        "assets": f"/page/{_version()}",
        "words": words,
        "modules": "\n".join(map(preload.format, modules)),  # so that a browser fetches all at once
        **{key: texts[key] for key in ("title", "tagline", "other_language", "loading")},
    }
    html = (_PAGE / "index.html").read_text(encoding="utf-8")
    for name, value in values.items():
        html = html.replace(f"{{{{{name}}}}}", value)
    return html


@cache
def _compressed(name: str) -> bytes:
    return gzip.compress(_assets()[name], mtime=0)


@cache
def _assets() -> dict[str, bytes]:
    return {x.name: x.read_bytes() for x in (_PAGE / "assets").iterdir() if x.is_file()}


@cache
def _version() -> str:
    """Hash all files of the page, so that no browser mixes two versions."""
    content = b"".join(content for _, content in sorted(_assets().items()))
    return hashlib.sha256(content).hexdigest()[:16]


def listen(host: str, port: int | None) -> socket.socket:
    """Open a listening socket.

    Args:
        port: to listen on; 0 for any free one; None for 7860, or any free one if that is taken.
    """
    if port is not None and not 0 <= port <= _LAST_PORT:  # the system would take it modulo 65536
        raise ConfigError(
            "--port {port} is not a port; choose one from 0 to {last}",
            port=port,
            last=_LAST_PORT,
        )
    try:
        asked = PORT if port is None else port
        found = socket.getaddrinfo(host, asked, type=socket.SOCK_STREAM, flags=socket.AI_PASSIVE)
        family, *_, address = found[0]
        listener = socket.create_server(address, family=family, backlog=_BACKLOG)
        # Connections inherit this. asyncio does not set it for a socket of protocol 0, and small replies would wait 40 ms.
        listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return listener
    except OSError as error:
        if port is None:
            return listen(host, 0)
        raise ConfigError(
            "cannot listen on {host}, port {port} ({why}); choose another with --host or --port",
            host=host,
            port=port,
            why=(error.strerror or str(error)).partition(" (while ")[0],
        ) from None


def address_of(listener: socket.socket) -> str:
    """Return the address at which a browser on this machine finds the page."""
    host, port = listener.getsockname()[:2]
    if host in ("0.0.0.0", "::"):
        host = "127.0.0.1" if host == "0.0.0.0" else "::1"
    return f"http://[{host}]:{port}/" if ":" in host else f"http://{host}:{port}/"


def serve(app: ASGIApp, listener: socket.socket, ready: Callable[[], None]) -> None:
    """Serve until Ctrl-C or SIGTERM.

    Args:
        listener: from :func:`listen`; closed in the end.
        ready: called when the server answers requests.
    """
    config = uvicorn.Config(
        app,
        log_config=None,
        access_log=False,
        server_header=False,
        timeout_graceful_shutdown=_SECONDS_TO_STOP,
    )
    logging.getLogger("uvicorn.error").setLevel(logging.CRITICAL)  # the app logs defects itself

    class Server(uvicorn.Server):
        async def startup(self, sockets: list[socket.socket] | None = None) -> None:
            await super().startup(sockets)
            ready()

    # uvicorn stops at a signal, then raises it again for the handler that was installed before.
    before = signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        Server(config).run(sockets=[listener])
    except KeyboardInterrupt:
        return
    finally:
        signal.signal(signal.SIGTERM, before)
        listener.close()


def open_browser(address: str) -> None:
    """Open the page in a browser, if there is one, without waiting for it."""
    Thread(target=webbrowser.open, args=(address,), daemon=True).start()
