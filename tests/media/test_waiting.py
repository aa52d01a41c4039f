"""No limit counts time that a file did not cause."""

import signal
import subprocess
import sys
import time

import pytest

import media_factory as make
from soundini.errors import MediaError
from soundini.media.decoding import decode
from soundini.media.limits import IdleTimeout
from soundini.media.video import Video

LIMIT = 0.1
READING = """
import sys
from pathlib import Path
from soundini.media.decoding import decode
from soundini.media.video import Video

path = Path(sys.argv[1])
print(flush=True)
for _ in range(150):
    with Video(path) as video:
        assert len(list(video.frames())) == 24
    assert list(decode(path))[-1].end == 1
"""


@pytest.fixture
def clip(tmp_path, monkeypatch):
    monkeypatch.setenv("SOUNDINI_MAX_IDLE_SECONDS", str(LIMIT))
    return make.write_video(tmp_path / "a.mp4", 24, audio=make.tone(1.0))


def work(seconds):
    end = time.thread_time() + seconds
    while time.thread_time() < end:
        pass


@pytest.mark.parametrize("wait", [time.sleep, work])
def test_a_consumer_may_be_slower_than_the_limit(clip, wait):
    with Video(clip) as video:
        frames, blocks = video.frames(), decode(clip)
        next(frames), next(blocks)
        wait(1.5 * LIMIT)
        assert len(list(frames)) == 23
        assert list(blocks)[-1].end == 1


@pytest.mark.long
@pytest.mark.skipif(sys.platform == "win32", reason="stops a process")
def test_a_process_may_be_stopped_at_any_moment(clip):
    command, stops = [sys.executable, "-c", READING, clip], 0
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
        process.stdout.readline()
        while process.poll() is None and stops < 15:
            process.send_signal(signal.SIGSTOP)
            time.sleep(1.5 * LIMIT)
            process.send_signal(signal.SIGCONT)
            time.sleep(0.01)
            stops += 1
        assert (process.communicate()[1], process.returncode) == (b"", 0)
    assert stops > 1


def test_work_without_a_result_still_ends(clip):
    idle = IdleTimeout(clip)
    work(1.5 * LIMIT)
    with pytest.raises(MediaError, match="nothing could be decoded from it for too long"):
        idle.check()


def test_a_live_playlist_is_refused_and_not_waited_for(tmp_path):
    make.write_video(tmp_path / "a.ts", 4)
    playlist = tmp_path / "a.m3u8"
    playlist.write_text("#EXTM3U\n#EXT-X-TARGETDURATION:9999\n#EXTINF:1,\na.ts\n")
    with pytest.raises(MediaError, match="but a playlist"):
        Video(playlist)
