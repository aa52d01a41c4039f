"""A range of a phone's clip is edited through every entrance that takes a file, and comes back whole and private."""

import json
from contextlib import closing
from pathlib import Path

import av
import numpy as np
import pytest
from starlette.testclient import TestClient

import media_factory as make
import phone
from soundini import edit_file, load_preset
from soundini.config.presets import override
from soundini.main import main
from soundini.media.sound import load_sound
from soundini.media.video import Video
from soundini.web.app import make_app
from soundini.web.service import EditService

pytestmark = pytest.mark.long

RATE = make.RATE
BEGIN, END = 2.0, 5.0
DURING = f"{BEGIN}s-{END}s"
HERTZ, LEVEL = 6000, 0.2
"""The new sound is a tone above the voice, so that each can be measured in their mixture."""
FEW_STEPS = ["sampling.steps=2", "region.size=32", "guidance.augment.views=1", "window.rate=1"]


def by_command(is_sampled):
    way = ["--preset", "pipeline", "--heard-as", "fire"] if is_sampled else ["--effect", "rain"]
    way += [word for each in FEW_STEPS * is_sampled for word in ("--set", each)]
    assert main(["edit", "in.mov", "-s", "tone.wav", "--during", DURING, *way, "-o", "a.mp4"]) == 0
    return Path("a.mp4")


def by_python(is_sampled):
    recipe = override(load_preset("pipeline"), FEW_STEPS)
    sampled = {"recipe": recipe, "models": "paper-small", "heard_as": "fire"}
    way = sampled if is_sampled else {"effect": "rain"}
    edit_file("in.mov", "tone.wav", "a.mp4", during=DURING, **way)
    return Path("a.mp4")


def by_batch(is_sampled):
    sampled = {"preset": "pipeline", "heard_as": "fire", "set": FEW_STEPS}
    row = {"video": "in.mov", "sound": "tone.wav", "during": DURING, "output": "out"}
    Path("rows.json").write_text(json.dumps(row | (sampled if is_sampled else {"effect": "rain"})))
    assert main(["batch", "rows.json"]) == 0
    return next(Path("out").glob("*.mp4"))


def by_http(is_sampled):
    with closing(EditService(Path("web").absolute())) as service:
        client = TestClient(make_app(service), "http://127.0.0.1/api/v1/")
        form = {"during": DURING}
        for kind, name in (("video", "in.mov"), ("sound", "tone.wav")):
            named = {"kind": kind, "label": f"Somebody's {name}"}
            sent = client.post("files", params=named, content=Path(name).read_bytes())
            form[kind] = sent.raise_for_status().json()["id"]
        sampled = {
            "generate": True,
            "description": "",
            "preset": "pipeline",
            "heard_as": "fire",
            "settings": FEW_STEPS,
        }
        form |= sampled if is_sampled else {"effect": "rain"}
        corners = client.post("heard", json=form).raise_for_status().json()["ducking"]
        assert min(decibels for _, decibels in corners) < -10, "the player ducks too"
        job = client.post("jobs", json=form).raise_for_status().json()["id"]
        client.get(f"jobs/{job}/events")
        saved = client.get(f"jobs/{job}/video", params={"download": True})
        Path("a.mp4").write_bytes(saved.raise_for_status().content)
    return Path("a.mp4")


@pytest.fixture(scope="module")
def clip(tmp_path_factory):
    return phone.write_clip(tmp_path_factory.mktemp("phone") / "in.mov")


def read(path):
    with Video(path) as video:
        return list(video.frames())


def between(samples, begin, end):
    return samples[:, round(begin * RATE) : round(end * RATE)]


def parted(samples):
    """Return what lies below the tone, and the tone's amplitude in each twentieth of a second."""
    spectrum = np.fft.rfft(samples)
    spectrum[:, np.fft.rfftfreq(samples.shape[1], 1 / RATE) > 0.7 * HERTZ] = 0
    turned = samples[0] * np.exp(2j * np.pi * HERTZ / RATE * np.arange(samples.shape[1]))
    return np.fft.irfft(spectrum), 2 * np.abs(turned.reshape(-1, RATE // 20).mean(1))


@pytest.mark.parametrize("is_sampled", [False, True], ids=["effect", "method"])
@pytest.mark.parametrize("entrance", [by_command, by_python, by_batch, by_http])
def test_it_keeps_its_frames_and_its_talk_and_loses_its_tags(
    clip, installed, tmp_path, monkeypatch, entrance, is_sampled
):
    monkeypatch.setenv("SOUNDINI_HOME", str(installed))
    monkeypatch.chdir(tmp_path)
    Path("in.mov").write_bytes(clip.read_bytes())
    make.write_sound(Path("tone.wav"), make.tone(phone.SECONDS, HERTZ, level=LEVEL))
    result = entrance(is_sampled)

    before, after = read(clip), read(result)
    assert [frame.time for frame in after] == phone.TIMES
    assert after[0].rgb.shape == (160, 120, 3)
    assert after[0].rgb[:20, :, 2].mean() > 200, "the sky is on top"
    likeness = np.array([make.psnr(a.rgb, b.rgb) for a, b in zip(before, after, strict=True)])
    times = np.array(phone.TIMES, float)
    outside = likeness[(times < BEGIN - 0.2) | (times > END + 0.2)]
    assert outside.min() > 33
    assert np.median(likeness[(times > BEGIN + 0.5) & (times < END - 0.5)]) < outside.min() - 3

    was, (now, tone) = (parted(between(load_sound(x).samples, 0, 5.9)) for x in (clip, result))
    # A shift of a millisecond, or a lost channel, would leave more than this.
    for span in ((phone.TALK[0], BEGIN), (BEGIN, phone.TALK[1]), (END + 0.2, 5.8)):
        assert between(now - was[0], *span).std() < 0.15 * between(was[0], *span).std()
    assert tone[: round(20 * BEGIN) - 1].max() < 0.002
    assert LEVEL / 11 < tone[45:58].min() <= tone[45:58].max() < LEVEL / 3
    assert tone[88:94] == pytest.approx(LEVEL, rel=0.1)
    assert np.diff(20 * np.log10(tone[45:94])).max() < 2, "it comes back smoothly"

    with av.open(str(result)) as file:
        video, audio = (stream.codec_context for stream in file.streams)
        assert (video.name, video.pix_fmt, audio.name, audio.channels) == (
            "h264",
            "yuv420p",
            "aac",
            2,
        )
        assert file.metadata["creation_time"] == phone.FILMED
        assert not file.metadata.keys() & phone.PERSONAL.keys()
    for secret in (b"Somebody", b"private", b"clinic", b"loci", b"\xa9xyz", str(tmp_path).encode()):
        assert secret not in result.read_bytes()
