"""Check every request before it is answered: its host, password, origin, rate and size.

The guard also gives each visitor a session, by a signed cookie. The session decides whose files and jobs a request can reach.
"""

import base64
import hashlib
import hmac
import ipaddress
import os
import re
import secrets
import time
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from starlette.datastructures import MutableHeaders
from starlette.exceptions import HTTPException
from starlette.requests import HTTPConnection
from starlette.types import ASGIApp, Receive, Scope, Send
from starlette.types import Message as AsgiMessage

from soundini.errors import ConfigError, Message
from soundini.web.limits import MIB, Limits
from soundini.web.replies import problem_reply, request_translator

_MIN_PASSWORD_CHARS = 8
_MAX_LINE_CHARS = 4096
COOKIE = "soundini_session"
"""Prefix of the cookie's name. A cookie named by the bare prefix is accepted too, so that older sessions keep their files."""
_COOKIE_SECONDS = 365 * 24 * 3600
"""Seconds for which a browser keeps the cookie, so that visitors find their jobs again."""
SECRET = "secret"
_SECRET_BYTES = 32
_COOKIE_VALUE = re.compile(r"([0-9a-f]{32})\.([0-9a-f]{64})")
_MAX_BUCKETS = 4096
"""Maximum number of token buckets. The fullest are evicted first, since they limit nobody."""
_SAFE_METHODS = ("GET", "HEAD", "OPTIONS")
_PASSWORD_GUESS_BURST = 10
_COOKIE_FLAGS = "Path=/; HttpOnly; SameSite=Lax"
"""With ``Strict``, a browser that follows a link from another site sends no cookie, and gets a new session in its place."""
_REFUSAL_HEADERS = {401: {"www-authenticate": 'Basic realm="soundini"'}, 429: {"retry-after": "5"}}
_SECURITY_HEADERS = {
    "x-content-type-options": "nosniff",
    "x-frame-options": "DENY",
    "referrer-policy": "same-origin",
    "cross-origin-opener-policy": "same-origin",
    "cross-origin-resource-policy": "same-origin",
    "permissions-policy": "camera=(), geolocation=(), microphone=(self)",
    "content-security-policy": (
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' blob:; "
        "media-src 'self' blob:; connect-src 'self'; base-uri 'none'; form-action 'none'; "
        "frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"
    ),
}


@dataclass(frozen=True)
class Credentials:
    """A name and a password: ``USER:PASSWORD``."""

    text: str

    def admit(self, authorization: str) -> bool:
        """Return whether an ``Authorization`` header of the Basic scheme contains this name and password."""
        scheme, _, value = authorization.partition(" ")
        try:
            given = base64.b64decode(value.strip(), validate=True)
        except ValueError:
            return False
        same = hmac.compare_digest(given, self.text.encode())
        return same and scheme.lower() == "basic"


def read_credentials(asked: str | None) -> Credentials | None:
    """Read the credentials of ``--auth``: ``USER:PASSWORD``, or a file whose first line contains it."""
    if asked is None:
        return None
    path = Path(asked)
    text = asked
    try:
        if path.is_file():
            with path.open(encoding="utf-8") as file:
                text = file.readline(_MAX_LINE_CHARS).strip()
    except (OSError, ValueError) as error:
        raise ConfigError(
            "--auth {asked}: cannot be read ({why})", asked=asked, why=error
        ) from None
    name, colon, password = text.partition(":")
    if not name or not colon:
        raise ConfigError("--auth wants USER:PASSWORD, or a file that holds it on its first line")
    if len(password) < _MIN_PASSWORD_CHARS:
        raise ConfigError(
            "--auth: the password is shorter than {least} characters", least=_MIN_PASSWORD_CHARS
        )
    return Credentials(text)


def is_loopback(host: str) -> bool:
    """Return whether only this machine can reach a host name."""
    if host == "localhost":
        return True
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return False


def require_password_for_other_machines(host: str, credentials: Credentials | None) -> None:
    """Refuse to listen without a password where other machines can connect."""
    if credentials is None and not is_loopback(host):
        raise ConfigError(
            "--host {host} lets others reach this page; say who may: --auth USER:PASSWORD (or a file "
            "that holds it)",
            host=host,
        )


def key_of(session: str) -> str:
    """Return the folder name of a session. It does not reveal the session's id."""
    return hashlib.sha256(session.encode()).hexdigest()[:32]


class Sessions:
    """Makes and checks the cookies of one server. Its secret is kept in ``folder``, readable only by this user."""

    def __init__(self, folder: Path) -> None:
        self._secret = _read_secret(folder / SECRET)
        # a browser sends a cookie to all ports of a host: each server needs its own name
        self.cookie_name = f"{COOKIE}_{self._signature(COOKIE)[:8]}"
        self.admission_name = f"{self.cookie_name}_admitted"

    def new(self) -> str:
        return secrets.token_hex(16)

    def cookie(self, owner: str) -> str:
        return f"{owner}.{self._signature(owner)}"

    def owner(self, cookies: Mapping[str, str]) -> str | None:
        """Return the session of these cookies, or None if none is valid."""
        for name in (self.cookie_name, COOKIE):
            match = _COOKIE_VALUE.fullmatch(cookies.get(name, ""))
            if match is not None and hmac.compare_digest(match[2], self._signature(match[1])):
                return match[1]
        return None

    def admission(self, owner: str, credentials: Credentials) -> str:
        """Return the cookie value that proves that a session has authenticated. Changing the password invalidates it."""
        return self._signature(f"{owner} {credentials.text}")

    def _signature(self, text: str) -> str:
        return hmac.new(self._secret, text.encode(), hashlib.sha256).hexdigest()


def _read_secret(path: Path) -> bytes:
    flags = os.O_WRONLY | os.O_CREAT | os.O_EXCL | getattr(os, "O_NOFOLLOW", 0)
    with suppress(FileExistsError), os.fdopen(os.open(path, flags, 0o600), "wb") as file:
        file.write(secrets.token_bytes(_SECRET_BYTES))
    status = path.lstat()
    if os.name == "posix" and (path.is_symlink() or status.st_mode & 0o077):
        raise ConfigError(
            "{file} may be read by others; delete it, and visitors begin anew", file=path
        )
    secret = path.read_bytes()
    if len(secret) != _SECRET_BYTES:
        raise ConfigError("{file} is damaged; delete it, and visitors begin anew", file=path)
    return secret


class TokenBuckets:
    """A rate limiter: a bucket of ``size`` tokens per name, refilled at ``rate`` tokens per second. It is not thread-safe."""

    def __init__(
        self, rate: float, size: float, clock: Callable[[], float] = time.monotonic
    ) -> None:
        self._rate = rate
        self._size = size
        self._clock = clock
        self._levels: dict[str, tuple[float, float]] = {}

    def take(self, name: str) -> bool:
        """Take a token, and return whether there was one."""
        level = self.level(name)
        if level < 1:
            return False
        self._levels[name] = level - 1, self._clock()
        if len(self._levels) > _MAX_BUCKETS:
            fullest = sorted(self._levels, key=self.level, reverse=True)
            for other in fullest[: _MAX_BUCKETS // 2]:
                del self._levels[other]
        return True

    def level(self, name: str) -> float:
        now = self._clock()
        level, updated = self._levels.get(name, (self._size, now))
        return min(self._size, level + (now - updated) * self._rate)


class Guard:
    """ASGI middleware that checks each request, and puts its session in ``scope["state"]["owner"]``.

    - Without a password, the ``Host`` must be an IP address, ``localhost`` or an allowed name. This prevents DNS rebinding, in
      which a foreign name is made to point at this machine.
    - A request that changes state must be same-origin, if the browser reports its origin.
    - If there is a password, every request needs it, and wrong guesses are rate-limited. After a login, a cookie replaces it:
      Safari requests videos without the password, and behind a proxy all visitors share one address and its guess limit.
    - Requests are rate-limited per address. The size of a body is limited too, and checked while it streams.

    Args:
        credentials: the required name and password; None disables authentication.
        hosts: allowed host names, in addition to IP addresses and ``localhost``.
    """

    def __init__(
        self,
        app: ASGIApp,
        sessions: Sessions,
        limits: Limits,
        credentials: Credentials | None = None,
        hosts: Collection[str] = (),
    ) -> None:
        self._app = app
        self._sessions = sessions
        self._limits = limits
        self._credentials = credentials
        self._hosts = {host.lower() for host in hosts} | {"localhost"}
        self._requests = TokenBuckets(limits.requests_a_second, limits.burst)
        self._guesses = TokenBuckets(limits.guesses_a_minute / 60, _PASSWORD_GUESS_BURST)

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] == "websocket":
            await send({"type": "websocket.close", "code": 1008})
            return
        if scope["type"] != "http":
            await self._app(scope, receive, send)
            return
        request = HTTPConnection(scope)
        cookies: list[str] = []

        async def answer(part: AsgiMessage) -> None:
            if part["type"] == "http.response.start":
                headers = MutableHeaders(scope=part)
                for header, value in _SECURITY_HEADERS.items():
                    headers.setdefault(header, value)
                for cookie in cookies:
                    headers.append("set-cookie", cookie)
            await send(part)

        refusal = self._refusal(request)
        if refusal is not None:
            status, message = refusal
            refused = problem_reply(scope, message, status, headers=_REFUSAL_HEADERS.get(status))
            await refused(scope, receive, answer)
            return
        owner = self._sessions.owner(request.cookies) or self._sessions.new()
        name = self._sessions.cookie_name
        value = self._sessions.cookie(owner)
        if request.cookies.get(name) != value:
            cookies.append(f"{name}={value}; Max-Age={_COOKIE_SECONDS}; {_COOKIE_FLAGS}")
        if self._credentials is not None and not self._is_admitted(request):
            value = self._sessions.admission(owner, self._credentials)
            cookies.append(f"{self._sessions.admission_name}={value}; {_COOKIE_FLAGS}")
        request.state.owner = key_of(owner)
        await self._app(scope, self._limit_body(scope, receive), answer)

    def _refusal(self, request: HTTPConnection) -> tuple[int, Message] | None:
        headers = request.headers
        host = headers.get("host", "")
        if self._credentials is None and not self._is_allowed_host(host):
            return 403, Message(
                "this server is not known by that name; use the address that it printed"
            )
        address = request.client.host if request.client else ""
        if not self._requests.take(address):
            return 429, Message("too many requests at once; wait a few seconds")
        if self._credentials is not None and not self._is_admitted(request):
            authorization = headers.get("authorization", "")
            if authorization and self._guesses.level(address) < 1:
                return 429, Message("too many wrong passwords; wait a minute")
            if not self._credentials.admit(authorization):
                if authorization:
                    self._guesses.take(address)
                return 401, Message("a name and a password are needed")
        if request.scope["method"] not in _SAFE_METHODS and not _is_same_origin(headers, host):
            return 403, Message("this request comes from another page; use the page of this server")
        length = headers.get("content-length", "0")
        if not length.isascii() or not length.isdigit():
            return 400, Message("the length of this request is not a number")
        if len(length) > 18 or int(length) > self._limits.body_bytes:
            return 413, _too_large(self._limits.body_bytes)
        return None

    def _is_admitted(self, request: HTTPConnection) -> bool:
        """Return whether the session of a request has already authenticated."""
        owner = self._sessions.owner(request.cookies)
        if owner is None or self._credentials is None:
            return False
        expected = self._sessions.admission(owner, self._credentials)
        given = request.cookies.get(self._sessions.admission_name, "")
        return hmac.compare_digest(given.encode(), expected.encode())

    def _is_allowed_host(self, host: str) -> bool:
        name = host.rsplit(":", 1)[0] if not host.endswith("]") else host
        try:
            ipaddress.ip_address(name.strip("[]"))
        except ValueError:
            return name.lower() in self._hosts
        return True

    def _limit_body(self, scope: Scope, receive: Receive) -> Receive:
        """Return a ``receive`` that raises an error once the body is too large."""
        max_bytes = self._limits.body_bytes
        size = 0

        async def limited_receive() -> AsgiMessage:
            nonlocal size
            message = await receive()
            size += len(message.get("body", b""))
            if size > max_bytes:
                raise HTTPException(413, request_translator(scope).text(_too_large(max_bytes)))
            return message

        return limited_receive


def _too_large(max_bytes: int) -> Message:
    return Message(
        "this is larger than {amount:g} MiB, the upload limit; make it smaller, or cut it shorter",
        {"amount": max_bytes / MIB},
    )


def _is_same_origin(headers: Mapping[str, str], host: str) -> bool:
    """Return whether a request comes from a page of this server, or from a program.

    Browsers send ``Sec-Fetch-Site``. Older ones send the page's origin. Its scheme is not compared, because a proxy that ends TLS
    forwards by HTTP.
    """
    site = headers.get("sec-fetch-site")
    origin = headers.get("origin")
    if site is not None:
        return site in ("same-origin", "none")
    return origin is None or origin.partition("://")[2].lower() == host.lower()
