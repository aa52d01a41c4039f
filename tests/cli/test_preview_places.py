"""A preview shows effects where the edit puts them, or says that it may not."""

import re
from contextlib import closing

import numpy as np
import pytest
from PIL import Image

import media_factory as make
from soundini.editing.files import prepare_edit
from soundini.editing.request.edit import EditRequest, preset_for
from soundini.events import FrameDone

pytestmark = pytest.mark.long


@pytest.fixture(scope="module")
def pan(tmp_path_factory, shared_home):
    """A long pan, a sound that comes late, and the frames of their edit."""
    folder = tmp_path_factory.mktemp("pan")
    frames = [np.roll(make.field(), number, 1) for number in range(40)]
    video = make.write_video(folder / "pan.mp4", frames, fps=4)
    samples = make.tone(10.0)
    samples[:, : 8 * make.RATE] = 0
    sound = make.write_sound(folder / "late.wav", samples)
    recipe = preset_for("embedded", "fast").replace(method="drawn", sound__heard_as="fire")
    request = EditRequest(video=video, sound=str(sound), output=folder / "out.mp4", recipe=recipe)
    with closing(prepare_edit(request)) as edit:
        events = edit.run(frame.rgb for frame in edit.sources())
        edited = [event.rgb for event in events if isinstance(event, FrameDone)]
    return video, sound, edited


@pytest.mark.parametrize(
    ("quick_frames", "flags", "same"), [(900, [], True), (10, ["--exact"], True), (10, [], False)]
)
def test_a_fire_late_in_a_long_pan(run, pan, tmp_path, monkeypatch, quick_frames, flags, same):
    monkeypatch.setattr("soundini.editing.request.part.QUICK_FRAMES", quick_frames)
    video, sound, edited = pan
    strip = tmp_path / "strip.png"
    code, out, err = run("preview", video, "-s", sound, "--heard-as", "fire", "-o", strip, *flags)
    assert code == 0, err
    assert ("--exact" in out + err) != same
    expected = edited[int(re.search(r"frame (\d+)", out)[1])].astype(int)
    shown = np.asarray(Image.open(strip))[-len(expected) :]
    assert (np.abs(shown - expected).mean() < 1) == same
