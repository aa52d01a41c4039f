import asyncio
import threading

import pytest

from soundini.web.replies import streamed_reply


def test_a_stream_that_is_stopped_while_it_draws_raises_nothing_else():
    is_drawing, may_end = threading.Event(), threading.Event()

    def frames():
        yield b"first"
        is_drawing.set()
        may_end.wait(30)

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
