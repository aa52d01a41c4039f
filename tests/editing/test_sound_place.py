"""Where in the video a sound lies, and which seconds of its recording are used."""

from contextlib import closing

import numpy as np
import pytest

import media_factory as make
from soundini.config.presets import load_preset, override
from soundini.editing.editor import SoundEditor
from soundini.editing.files import prepare_edit
from soundini.editing.request.edit import EditRequest, MaskRequest
from soundini.errors import ConfigError, MediaError
from soundini.events import FrameDone
from soundini.media.sound import Sound, load_sound
from thinning import crossed, extra

pytestmark = pytest.mark.long

RATE = 48_000
HIT = 6.4
"""Second of the recording at which it is loudest."""


@pytest.fixture(scope="module")
def recording():
    """Ten seconds: soft clicks at every full second, and a loud burst."""
    samples = 0.2 * make.clicks(10.0, range(1, 10))
    burst = np.exp(-np.arange(RATE) / (0.2 * RATE)) * make.tone(1.0, 700, level=0.9)[0]
    samples[0, round(HIT * RATE) : round((HIT + 1) * RATE)] += burst.astype(np.float32)
    return samples


@pytest.fixture(scope="module")
def video(tmp_path_factory):
    path = tmp_path_factory.mktemp("place") / "clip.mp4"
    return make.write_video(path, 72, size=(32, 48), audio=make.clicks(3.0, (0.5, 1.5, 2.5)))


@pytest.fixture
def lay(tmp_path, video, recording, debug):
    """The sound as it is laid along a part of three seconds of video."""
    make.write_sound(tmp_path / "long.wav", recording)

    def call(*settings, sound="long.wav", **part):
        request = EditRequest(
            video=video,
            sound=sound if sound == "self" else str(tmp_path / sound),
            output=tmp_path / "out.mp4",
            mask=MaskRequest(whole_frame=True),
            recipe=override(load_preset("fast"), settings),
            models="debug",
            **part,
        )
        with closing(prepare_edit(request, debug)) as edit:
            return edit.track

    return call


def onset(track):
    return make.onset(track.sound.samples, track.sound.sample_rate)


@pytest.mark.parametrize(("begin", "end"), [("2", ""), extra("1.5s", "3s"), ("0:02", "2500 ms")])
def test_a_part_of_a_recording_is_as_a_file_of_it(lay, tmp_path, recording, begin, end):
    seconds = {"2": 2, "1.5s": 1.5, "0:02": 2, "": 10, "3s": 3, "2500 ms": 2.5}
    cut = recording[:, round(seconds[begin] * RATE) : round(seconds[end] * RATE)]
    make.write_sound(tmp_path / "cut.wav", cut)
    ours, theirs = lay(f"sound.begin={begin}", f"sound.end={end}"), lay(sound="cut.wav")
    assert np.array_equal(ours.sound.samples, theirs.sound.samples)
    assert np.array_equal(ours.strength, theirs.strength)


@pytest.mark.parametrize(("start", "at"), crossed([None, "1s", "12"], ["1.5s", "0:01.5", "36"]))
def test_it_starts_where_the_video_is_named(lay, at, start):
    """Whichever part is edited: the first click lies a second after the start."""
    began = {None: 0, "1s": 1, "12": 0.5}[start]
    track = lay(f"sound.at={at}", start=start)
    assert onset(track) == pytest.approx(2.5 - began, abs=0.02)
    later = lay(f"sound.at={at}", "sound.offset=0.2", start=start)
    assert onset(later) == pytest.approx(2.7 - began, abs=0.02)


@pytest.mark.parametrize("start", [extra(None), "1s"])
def test_its_loudest_moment_lies_there(lay, start):
    track = lay("sound.loudest_at=2s", "sound.attack=0", start=start)
    began = 0 if start is None else 1
    loud = np.flatnonzero(np.abs(track.sound.samples[0]) > 0.5)[0] / RATE
    assert loud == pytest.approx(2 - began, abs=0.03)
    assert int(track.strength.argmax()) >= (2 - began) * 24 - 1


def test_the_videos_own_sound_stays_with_its_pictures_unless_it_is_moved(lay):
    assert onset(lay("sound.begin=1", sound="self")) == pytest.approx(1.5, abs=0.03)
    assert onset(lay("sound.begin=1", sound="self", start="1s")) == pytest.approx(0.5, abs=0.03)
    moved = lay("sound.begin=1", "sound.at=1s", sound="self")
    assert onset(moved) == pytest.approx(1.5, abs=0.03)
    assert onset(lay("sound.at=1s", sound="self")) == pytest.approx(1.5, abs=0.03)


def test_frames_in_memory_hear_it_there_too(recording):
    editor = SoundEditor.from_pretrained("debug")
    frames = np.zeros((48, 32, 32, 3), np.uint8)
    quick = {"region__size": 32, "sampling__steps": 1, "sound__attack": 0}
    recipe = load_preset("fast").replace(
        **quick, sound__begin=HIT, sound__end=HIT + 1, sound__at=36
    )
    events = editor.stream(frames, Sound(recording, RATE), frame_rate=24, recipe=recipe)
    edited = [event.index for event in events if isinstance(event, FrameDone) and event.rgb.any()]
    assert 35 <= edited[0] <= 37


@pytest.mark.parametrize(
    ("settings", "words"),
    [
        (["sound.at=soon"], "neither a frame"),
        (["sound.begin=soon"], "not a valid time"),
        (["sound.at=1s", "sound.loudest_at=1s"], "give one"),
        (["sound.begin=3", "sound.end=0:02"], r"sound.end \(0:02\) is before sound.begin \(3\)$"),
    ],
)
def test_what_cannot_be_is_refused(settings, words):
    with pytest.raises(ConfigError, match=words):
        override(load_preset("fast"), settings)


def test_what_is_not_there_is_refused(lay, tmp_path):
    with pytest.raises(MediaError, match=r"long.wav: .*70 s"):
        lay("sound.begin=1:10")
    with pytest.raises(MediaError, match=r"at frame 500: .*clip.mp4 ends before"):
        lay("sound.at=500")
    assert load_sound(tmp_path / "long.wav", end=0.0).duration < 0.001
