"""Several sounds in one edit, each in its place."""

import shutil

import numpy as np
import pytest

import media_factory as make
from soundini import edit_file
from soundini.base import store
from soundini.base.generators import finish
from soundini.editing.files import prepare_edit, run_edit
from soundini.editing.jobs.job import Job
from soundini.editing.request.edit import EditRequest, preset_for
from soundini.editing.request.record import Record
from soundini.errors import ConfigError
from soundini.events import EditDone, FrameDone, MasksReady, StepDone
from soundini.media.sound import load_sound
from soundini.media.video import Video

pytestmark = pytest.mark.long

LEFT, RIGHT = "0.05,0.2,0.3,0.6", "0.65,0.2,0.3,0.6"
QUICK = {"region__size": 32, "sampling__steps": 2, "window__frames": 4, "sampling__aids": False}


@pytest.fixture(scope="module")
def edited(tmp_path_factory, shared_home):
    """The folder of an edit of two boxes, by a low tone and a high one, and its recipe beside it."""
    folder = tmp_path_factory.mktemp("both")
    video = make.write_video(folder / "in.mp4", 9)
    low = make.write_sound(folder / "low.wav", make.tone(0.4, 300, level=0.3))
    high = make.write_sound(folder / "high.ogg", make.tone(0.4, 3000, channels=2, level=0.3))
    recipe = preset_for("debug", "fast").replace(**QUICK, window__stride=1, output__crf=0)
    also = [{"sound": high, "box": RIGHT, "strength": 0.5}]
    edit_file(video, low, folder / "both.mp4", box=LEFT, recipe=recipe, models="debug", also=also)
    return folder


@pytest.fixture
def both(edited, tmp_path):
    """A copy of that folder, and its record."""
    shutil.copytree(edited, tmp_path, dirs_exist_ok=True)
    return tmp_path, Record.read(tmp_path / "both.recipe.json")


def pictures(path):
    with Video(path) as video:
        return np.stack([frame.rgb for frame in video.frames()]).astype(int)


def differs(a, b):
    """The share of pixels that differ in the left, the middle and the right of the frames."""
    return [float((part != 0).mean()) for part in np.split(abs(a - b).max(-1), (44, 52), 2)]


def test_each_is_seen_and_heard_in_its_place(both):
    folder, record = both
    left, middle, right = differs(pictures(folder / "in.mp4"), pictures(folder / "both.mp4"))
    assert left > 0.3
    assert right > 0.3
    assert middle == 0
    spectrum = np.abs(np.fft.rfft(load_sound(folder / "both.mp4").mono().samples[0][:14_400]))
    loud = np.flatnonzero(spectrum > spectrum.max() / 3) / 0.3
    assert loud.min() == pytest.approx(300, abs=10)
    assert loud.max() == pytest.approx(3000, abs=10)
    assert [more.recipe.sampling.start for more in record.request.also] == [0.5]
    assert len(record.inputs) == 3


def test_it_is_as_one_edit_after_the_other(both):
    """But nothing is compressed in between."""
    _, record = both
    first, second = record.request.per_sound
    with Video(first.video) as video:
        frames = [frame.rgb for frame in video.frames()]
    for request in (first, second):
        edit = prepare_edit(request)
        frames = [event.rgb for event in edit.run(frames) if isinstance(event, FrameDone)]
        edit.close()
    store.clear()
    edit = prepare_edit(record.request)
    events = list(edit.run([frame.rgb for frame in edit.sources()]))
    edit.close()
    assert np.array_equal([e.rgb for e in events if isinstance(e, FrameDone)], frames)
    (ready,) = (event for event in events if isinstance(event, MasksReady))
    steps = [event for event in events if isinstance(event, StepDone)]
    assert [step.step for step in steps] == list(range(1, ready.steps + 1))
    assert {step.window for step in steps} == set(range(ready.windows))
    assert sum(isinstance(event, EditDone) for event in events) == 1


@pytest.mark.parametrize("stopped_at", [1, 5, 8])
def test_it_goes_on_after_a_stop(both, tmp_path, stopped_at):
    folder, record = both
    edit = prepare_edit(record.request.model_copy(update={"output": tmp_path / "resumed.mp4"}))
    with Job.create(edit, tmp_path / "job") as job:
        work = job.run(edit, seconds_between_states=0)
        while not (isinstance(event := next(work), StepDone) and event.step == stopped_at):
            pass
        work.close()
    with Job.open(tmp_path / "job") as job:
        again = [e for e in job.run(finish(job.preparing())) if isinstance(e, StepDone)]
    assert again[0].step == stopped_at + 1
    assert (tmp_path / "resumed.mp4").read_bytes() == (folder / "both.mp4").read_bytes()


def test_its_recipe_makes_it_again_elsewhere(both, tmp_path):
    folder, record = both
    moved = folder.parent / f"{folder.name}-moved"
    folder.rename(moved)
    request = Record.read(moved / "both.recipe.json").request
    assert request.is_same(record.request.with_paths(lambda p: p.replace(str(folder), str(moved))))
    again = request.model_copy(update={"output": moved / "again.mp4", "layer": moved / "layer"})
    for _ in run_edit(prepare_edit(again)):
        pass
    assert (moved / "again.mp4").read_bytes() == (moved / "both.mp4").read_bytes()
    from PIL import Image

    covered = np.asarray(Image.open(moved / "layer/000004.png"))[..., 3] > 0
    assert covered[:, :44].any()
    assert covered[:, 52:].any()
    assert not covered[:, 44:52].any()


def test_a_wrong_word_is_named(tmp_path):
    with pytest.raises(ConfigError, match="unknown setting regoin; the nearest is region"):
        edit_file("a.mp4", "b.wav", "c.mp4", also=[{"sound": "d.wav", "regoin": "sky"}])
    with pytest.raises(ConfigError, match="names a sound of its own"):
        edit_file("a.mp4", "b.wav", "c.mp4", also=[{"region": "sky"}])
    assert EditRequest(video="a.mp4", sound="b.wav", output="c.mp4").per_sound[0].also == ()
