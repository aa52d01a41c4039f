import re
import signal
import time

import pytest

import media_factory as make
from soundini.cli.progress import interruptible

from .conftest import start

pytestmark = pytest.mark.skipif(not hasattr(signal, "SIGINT"), reason="POSIX signals")


@pytest.mark.long
def test_ctrl_c_leaves_nothing(out, tmp_path):
    still = make.write_image(tmp_path / "yard.png", make.texture(64, 96))
    process = start("edit", still, "--effect", "rain", "--end", "60s", "-o", out)
    before = set()
    # The partial file lasts, unlike the one that probes whether the folder is writable.
    while not before & (now := set(out.parent.glob("*.part.mp4"))):
        assert process.poll() is None, process.communicate()[1]
        before = now
        time.sleep(0.05)
    process.send_signal(signal.SIGINT)
    began = time.monotonic()
    _, err = process.communicate(timeout=60)
    assert time.monotonic() - began < 30
    assert process.returncode == 130
    assert re.fullmatch(r"soundini: stopped; go on with: soundini resume out-[0-9a-f]{4}\n", err)
    assert list(out.parent.iterdir()) == []


@pytest.mark.parametrize(("presses", "expected"), [(1, ["first", "second"]), (2, ["first"])])
def test_the_first_ctrl_c_waits_for_the_next_event_and_the_second_does_not(presses, expected):
    def work():
        yield "first"
        for _ in range(presses):
            signal.raise_signal(signal.SIGINT)
        yield from ("second", "third")

    before, events = signal.getsignal(signal.SIGINT), []
    with pytest.raises(KeyboardInterrupt):
        events.extend(interruptible(work()))
    assert events == expected
    assert signal.getsignal(signal.SIGINT) is before
