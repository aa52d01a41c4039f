"""A clip as a phone makes it: upright HEVC by a rotation tag, uneven frame times, stereo AAC with talk, and personal tags."""

from fractions import Fraction

import av
import numpy as np

import media_factory as make
from soundini.media.sound import Sound, resample
from voices import RATE, voice

SECONDS = 6
TALK = 1.0, 3.0
TICKS = [75 * n + (0, 9, -6)[n % 3] for n in range(8 * SECONDS) if n != 20]
"""Times of the frames in 600ths of a second: eight a second, jittering, with one dropped."""
TIMES = [Fraction(tick, 600) for tick in TICKS]
PERSONAL = {
    "location": "+48.1000+011.5000/",
    "artist": "Somebody",
    "comment": "private words",
    "title": "At the clinic",
}
FILMED = "2026-05-17T09:30:00.000000Z"


def sound():
    """Return a faint room throughout, and a voice from the left during :data:`TALK`: ``[2, N]`` at 48 kHz."""
    room = np.convolve(np.random.default_rng(0).normal(size=SECONDS * RATE), np.hanning(31), "same")
    samples = np.tile(0.002 * room / room.std(), (2, 1)).astype(np.float32)
    words = 0.08 * voice(TALK[1] - TALK[0])
    samples[:, round(TALK[0] * RATE) :][:, : len(words)] += np.outer((1, 0.6), words)
    return resample(Sound(samples, RATE), make.RATE).samples


def write_clip(path):
    """Write it. It is shown 120 pixels wide and 160 high, with the sky on top."""
    upright = make.field().repeat(4, 0)[::3, :120]
    stored = [np.rot90(np.roll(upright, n, 1)) for n in range(len(TICKS))]
    plain = make.write_video(
        path.with_name("plain.mp4"),
        stored,
        fps=8,
        pts=TICKS,
        time_base=Fraction(1, 600),
        codec="libx265",
        options={"x265-params": "log-level=none:crf=12"},
        rotation=-90,
        audio=sound(),
    )
    with av.open(str(plain)) as given, av.open(str(path), "w") as out:
        out.metadata.update(PERSONAL, creation_time=FILMED)
        streams = [out.add_stream_from_template(stream) for stream in given.streams]
        streams[1].metadata["handler_name"] = "Somebody's phone"
        for packet in given.demux():
            if packet.size:
                packet.stream = streams[packet.stream.index]
                out.mux(packet)
    plain.unlink()
    return path
