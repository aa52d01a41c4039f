import asyncio
import threading

import httpx
import pytest

from soundini.errors import MaskError
from soundini.web.replies import streamed_reply

from .conftest import serving


def test_a_stream_that_is_stopped_while_it_draws_raises_nothing_else():
    is_drawing, may_end = threading.Event(), threading.Event()

    def frames():
        yield b"first"
        is_drawing.set()
        may_end.wait(1)

    async def stop_the_server():
        body = (await streamed_reply(frames(), bytes, "text/plain")).body_iterator
        await anext(body)
        waiting = asyncio.ensure_future(anext(body))
        await asyncio.to_thread(is_drawing.wait, 30)
        waiting.cancel()
        try:
            with pytest.raises(asyncio.CancelledError):
                await waiting
        finally:
            may_end.set()

    asyncio.run(stop_the_server())


@pytest.mark.parametrize(
    ("route", "method", "first"), [("plays", "play", (0, b"jpeg")), ("readings", "read", 0.5)]
)
def test_a_late_error_is_no_defect(service, visitor, monkeypatch, caplog, route, method, first):
    def failing(*_, **__):
        yield first
        raise MaskError("nothing is there")

    monkeypatch.setattr(service, method, failing)
    with serving(service) as address:
        client, form = visitor(address), {"video": "a" * 32}
        with pytest.raises(httpx.RemoteProtocolError):
            client.post(f"/api/v1/{route}", json=form)
        told = client.post(f"/api/v1/{route}?problems=true", json=form).content
    problem = b'{"detail":"nothing is there","field":"masks"}\n'
    frames = b"\0\0\0\0\0\0\0\4jpeg\xff\xff\xff\xff" + len(problem).to_bytes(4)
    assert told == (frames if route == "plays" else b"0.500\n") + problem
    assert not any(record.exc_info for record in caplog.records)
