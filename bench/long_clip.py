"""Compare the peak memory of short edits in a short and in a long clip, and write it to docs/measured.md.

    python bench/long_clip.py [--minutes 60] [--rate 30] [--options "--preset fast --mattes quick"]

The long clip has its own talk, and a recording of rain that is as long. The script fails if an edit takes over 1.3 times the
memory there. An hour needs 400 MB of temporary files.
"""

import argparse
import sys
import tempfile
import wave
from fractions import Fraction
from itertools import cycle, islice
from pathlib import Path

import av
import numpy as np
from edit import shot_of
from measuring import Usage, machine, run_measured, with_empty_store, write_section
from PIL import ImageOps

from soundini.media.synthetic.sounds import shower
from soundini.scene.objects.following import load_network

sys.path.append(str(Path(__file__).resolve().parents[1] / "tests" / "support"))
import voices

MAX_RATIO = 1.3
SIZE = 128, 72
"""Small frames take little memory themselves, so that any growth with the length shows."""
TURN_SECONDS = 10
CASES = {
    "2 s in the middle": "--during {middle}",
    "1 s at each end": "--during {ends}",
    "a box, tracked to the middle": "--during {middle} --box 0.1,0.1,0.8,0.8 --track",
    "an object, marked without a time": "--during {middle} --object 0.44,0.7",
}


def write_clip(path: Path, seconds: int, rate: int, size: tuple[int, int] = SIZE) -> None:
    """Write a shot of the demo forwards and backwards in turn, with talk. Only one turn of each is encoded."""
    shot = [av.VideoFrame.from_image(ImageOps.fit(each, size)) for each in shot_of(None)]
    with av.open(str(path), "w") as film:
        video = film.add_stream("libx264", rate=rate, options={"preset": "veryfast", "bf": "0"})
        video.codec_context.width, video.codec_context.height = size
        talk = film.add_stream("aac", rate=voices.RATE, layout="mono")
        pictures = []
        for number, frame in enumerate([*shot, *shot[::-1]]):
            frame.pts = number
            pictures += video.encode(frame)
        pictures += video.encode(None)
        samples = av.AudioFrame.from_ndarray(0.1 * voices.voice(TURN_SECONDS)[None], "fltp", "mono")
        samples.sample_rate = voices.RATE
        words = talk.encode(samples)[1:]
        turns = (video, pictures, rate, 1), (talk, words, voices.RATE, 1024)
        for stream, turn, ticks, step in turns:
            for number, original in enumerate(islice(cycle(turn), seconds * ticks // step)):
                packet = av.Packet(bytes(original))
                packet.stream, packet.time_base = stream, Fraction(1, ticks)
                packet.pts = packet.dts = number * step
                packet.duration, packet.is_keyframe = step, original.is_keyframe
                film.mux(packet)


def write_rain(path: Path, seconds: int) -> None:
    rain = shower(TURN_SECONDS)
    turn = np.rint(rain.samples.T * 32767).astype("<i2").tobytes()
    with wave.open(str(path), "wb") as file:
        file.setparams((len(rain.samples), 2, rain.sample_rate, 0, "NONE", ""))
        for _ in range(seconds // TURN_SECONDS):
            file.writeframes(turn)


def measure(seconds: int, rate: int, options: str) -> Usage:
    middle, ends = f"{seconds // 2}s-{seconds // 2 + 2}s", f"1s-2s,{seconds - 2}s-{seconds - 1}s"
    options = options.format(middle=middle, ends=ends)
    with tempfile.TemporaryDirectory() as name:
        clip, sound, output = (Path(name, f) for f in ("in.mp4", "take.wav", "out.mp4"))
        write_clip(clip, seconds, rate)
        write_rain(sound, seconds)
        command = [sys.executable, "-m", "soundini", "edit", str(clip), "-s", str(sound)]
        command += ["-o", str(output)]
        return run_measured([*command, *options.split()], with_empty_store(Path(name)))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--minutes", type=int, default=60)
    parser.add_argument("--rate", type=int, default=30, help="frames a second")
    parser.add_argument("--options", default="--preset fast --mattes quick")
    parser.add_argument("--output", type=Path, default=Path("docs/measured.md"))
    given = parser.parse_args()
    usages = {
        name: [measure(x, given.rate, f"{case} {given.options}") for x in (10, 60 * given.minutes)]
        for name, case in CASES.items()
    }
    rows = "\n".join(
        f"| {name} | {1024 * short.peak_gb:.0f} | {1024 * long.peak_gb:.0f} | {long.cpu_seconds:.0f} |"
        for name, (short, long) in usages.items()
    )
    write_section(
        given.output,
        f"""## Long clips

| edit | peak MiB in 10 s | in {given.minutes} minutes | processor seconds there |
|---|---:|---:|---:|
{rows}

*By `python bench/long_clip.py --minutes {given.minutes}`, on {machine()}, {"with" if load_network() else "without"} SAM. \
The clip has talk and {SIZE[0]}x{SIZE[1]} pixels at {given.rate} frames a second, and gets rain with `{given.options}`.*
""",
    )
    for name, (short, long) in usages.items():
        if (ratio := long.peak_gb / short.peak_gb) > MAX_RATIO:
            raise SystemExit(f"{name}: the long clip takes {ratio:.2f} times the memory")


if __name__ == "__main__":
    main()
