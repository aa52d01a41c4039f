"""A change that needs no new sample takes none. CLIP is tiny and random, and the prior is the shipped one."""

import shutil
import subprocess
import sys
from contextlib import closing
from copy import deepcopy
from dataclasses import replace
from itertools import takewhile
from pathlib import Path
from unittest.mock import Mock

import numpy as np
import pytest
import torch

import media_factory as make
import soundini
from soundini import load_preset
from soundini.base import store
from soundini.base.generators import finish
from soundini.editing import files
from soundini.editing.jobs.job import Job
from soundini.editing.masks import requested
from soundini.editing.request.edit import EditRequest
from soundini.events import FrameDone, StepDone
from soundini.main import main
from soundini.method import total_loss
from soundini.models import stored
from soundini.models.joint.image_tower import Bfloat16Tower
from soundini.models.joint.paper import ClipSpace, ClipTowers
from soundini.sampling.windows.store import FinishedWindow
from soundini.sampling.windows.stored_sample import StoredSample
from soundini.sound.hearing.ear import Ear
from soundini.sound.hearing.table import read_table
from thinning import extra

pytestmark = pytest.mark.long

RECIPE = load_preset("pipeline").replace(
    sampling__steps=4,
    sampling__coarse=24,
    region__size=40,
    guidance__augment__views=1,
    guidance__lambda_sound=300,
    window__frames=4,
    sound__envelope="off",
    mattes="quick",
)
BOX = {"box": "8,24,48,32"}
HASHED = stored._PACKAGE


@pytest.fixture(autouse=True)
def clip_in_a_home_of_its_own(home, installed):
    shutil.copytree(installed / "models", home / "models")


@pytest.fixture
def edit(pack, tmp_path):
    """Edit two windows, and return the frames and the number of steps."""
    frames = [np.roll(make.texture(64, 64, 0), i, 1) for i in range(6)]
    video = make.write_video(tmp_path / "in.mp4", frames, fps=8)
    noise = np.random.default_rng(0).normal(0, 0.1, (1, 16_000)).astype(np.float32)
    sound = make.write_sound(tmp_path / "noise.wav", noise, 16_000)

    def edit(heard_as="sea", mask=BOX, models=pack, only=(), **settings):
        request = EditRequest(
            video=video,
            sound=str(sound),
            output=tmp_path / "out.mp4",
            mask=mask,
            models="paper-small",
            recipe=RECIPE.replace(sound__heard_as=heard_as, **settings),
        )
        with closing(files.prepare_edit(request, models)) as whole:
            prepared = whole.cut(only) if only else whole
            events = [*prepared.run(frame.rgb for frame in prepared.sources())]
        edited = np.stack([each.rgb for each in events if isinstance(each, FrameDone)])
        return edited, sum(isinstance(each, StepDone) for each in events)

    return edit


@pytest.fixture
def disc(tmp_path):
    return str(make.write_image(tmp_path / "disc.png", make.disc_mask((64, 64))))


@pytest.mark.parametrize(
    "heard_as", [extra("sea"), "fire", extra("birdsong"), "0s:birdsong,0.4s:sea"]
)
def test_a_protected_mask_is_only_composited_and_gives_the_frames_of_a_fresh_edit(
    edit, disc, heard_as
):
    first, steps = edit(heard_as)
    repaired, again = edit(heard_as, BOX | {"keep": [disc]})
    store.clear()
    fresh, anew = edit(heard_as, BOX | {"keep": [disc]})
    assert (again, anew) == (0, steps)
    assert not np.array_equal(repaired, first)
    assert np.array_equal(repaired, fresh)


@pytest.mark.parametrize("way", ["clicked", "painted"])
def test_a_protected_thing_stays_whole_in_water_and_nothing_else_changes(
    edit, monkeypatch, tmp_path, way
):
    body, lead, ball = np.s_[28:44, 26:38], np.s_[44:60, 30:34], np.s_[30:32, 24:26]
    dog, ground = np.zeros((2, 64, 64), np.float32)
    dog[body] = dog[lead] = ground[24:] = 1
    ground[body] = ground[ball] = 0
    dogs = [np.roll(dog, i, 1) for i in range(6)]

    def found(self, request, *_):
        yield from self.clip.reading()
        return (np.roll(dog if request.object else ground, i, 1) for i in range(6))

    monkeypatch.setattr(requested.MaskMaker, "_found", found)
    monkeypatch.setattr(requested.MaskMaker, "is_approximate", lambda *_: False)
    keep = "0.5,0.55" if way == "clicked" else f"0={make.write_image(tmp_path / 'dog.png', dog)}"
    first, _ = edit(mask={"region": "ground"})
    repaired, steps = edit(mask={"region": "ground", "keep": [keep]})
    assert steps == 0
    filmed = make.texture(64, 64, 0)[lead].astype(int)
    assert np.abs(repaired[0][lead] - filmed).mean() < 12 < np.abs(first[0][lead] - filmed).mean()
    rows = slice(None if way == "clicked" else 1)  # the flow gives a stroke a soft edge
    beside = np.array(dogs)[rows] == 0
    assert np.array_equal(repaired[rows][beside], first[rows][beside])


@pytest.mark.parametrize(
    "heard_as",
    ["sea", extra("birdsong"), "fire", extra("explosion"), extra("thunderstorm"), "smoke"],
)
def test_a_lower_amount_and_the_output_take_no_sample(edit, heard_as):
    first, _ = edit(heard_as)
    weaker, steps = edit(heard_as, effect__amount=0.4, output__audio="none", output__crf=30)
    assert steps == 0
    assert not np.array_equal(weaker, first)


def test_what_reaches_the_loop_is_sampled_anew(edit, pack):
    trained = deepcopy(pack.denoiser)
    with torch.no_grad():
        trained.unet.conv_out.bias += 0.1
    _, steps = edit()
    for change in (
        {"seed": 1},
        {"heard_as": "river"},
        {"mask": {"box": "8,8,48,32"}},
        {"guidance__lambda_flow": 0},
        {"sampling__start": 0.5},
        {"models": replace(pack, denoiser=trained)},
    ):
        assert edit(**change)[1] == steps, change


def test_the_name_of_the_device_and_the_use_of_memory_take_no_sample(edit):
    first, _ = edit()
    lean = {"compute__chunk": 1, "compute__checkpoint": True, "compute__offload": True}
    again, steps = edit(compute__device="cpu", **lean)
    assert steps == 0
    assert np.array_equal(again, first)


def test_a_sample_under_a_callers_autocast_serves_no_other_edit(pack):
    with torch.autocast("cpu", torch.bfloat16):
        StoredSample(pack, "inputs").save_window(FinishedWindow(np.zeros(1, np.float32)))
        assert StoredSample(pack, "inputs").load_window()
    assert StoredSample(pack, "inputs").load_window() is None


def test_the_source_that_is_hashed_holds_the_losses():
    assert Path(total_loss.__file__).is_relative_to(HASHED)


@pytest.mark.exhaustive
@pytest.mark.usefixtures("edit")
def test_a_changed_loss_is_sampled_anew(tmp_path):
    copy = shutil.copytree(Path(soundini.__file__).parent, tmp_path / "soundini")
    words = "edit in.mp4 --sound noise.wav --preset pipeline --heard-as sea --box 8,24,48,32 --mattes quick"
    words += " --set sampling.steps=2 --set region.size=40 -o"

    def samples(output):
        command = [sys.executable, "-m", "soundini", *words.split(), output]
        ran = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=True)
        return "it is sampled by" in ran.stdout

    assert samples("first.mp4")
    loop = copy / "method" / "total_loss.py"
    code = loop.read_text("utf-8")
    loop.write_text(code.replace("return total, L", "return -total, L"), "utf-8")
    assert samples("negated.mp4")


@pytest.mark.usefixtures("edit")
def test_a_job_keeps_its_samples_when_the_source_changes_under_it(pack, tmp_path, monkeypatch):
    request = EditRequest(
        video=tmp_path / "in.mp4",
        sound=str(tmp_path / "noise.wav"),
        output=tmp_path / "out.mp4",
        mask=BOX,
        models="paper-small",
        recipe=RECIPE.replace(sound__heard_as="sea"),
    )

    def windows(folder, until=None):
        job, prepared = finish(Job.beginning(request, tmp_path / folder, pack))
        with job, closing(prepared), closing(job.run(prepared)) as events:
            steps = (each.window for each in events if isinstance(each, StepDone))
            return {*takewhile(lambda window: window != until, steps)}

    (source := tmp_path / "source").mkdir()
    monkeypatch.setattr(stored, "_PACKAGE", source)
    assert windows("job", until=1) == {0}
    (source / "loss.py").write_text("changed = True")
    assert windows("job") == {1}
    assert 0 in windows("another")


def test_a_damaged_sample_is_made_again(edit):
    first, steps = edit()
    for file in store.folder().rglob("*.safetensors"):
        file.write_bytes(file.read_bytes()[:-4] + b"oops")
    again, anew = edit()
    assert anew == steps
    assert np.array_equal(again, first)
    assert edit()[1] == 0


def test_the_samples_of_a_video_are_forgotten_with_it(edit, tmp_path):
    _, steps = edit()
    store.forget(tmp_path / "in.mp4")
    assert edit()[1] == steps


@pytest.mark.usefixtures("edit")
def test_a_repair_by_the_command_runs_no_clip(tmp_path, disc, monkeypatch, capsys):
    words = "edit in.mp4 --sound noise.wav --preset pipeline --heard-as sea --box 8,24,48,32 --mattes quick"
    words += " --set sampling.steps=2 --set region.size=40 -o"
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(ClipTowers, "embed_text", ClipTowers.embed_text.__wrapped__)
    assert main([*words.split(), "first.mp4"]) == 0
    assert "it is sampled by" in capsys.readouterr().out
    for owner, name in (
        (ClipTowers, "_embed_text"),
        (ClipSpace, "embed_images"),
        (Bfloat16Tower, "embed_images"),
    ):
        monkeypatch.setattr(owner, name, Mock(side_effect=AssertionError))
    assert main([*words.split(), "repair.mp4", "--keep", disc]) == 0
    assert "it is sampled by" not in capsys.readouterr().out


@pytest.mark.exhaustive
@pytest.mark.usefixtures("edit")
def test_the_command_imports_no_open_clip_and_its_repair_samples_nothing(tmp_path, disc):
    code = "import sys; from soundini.main import main; main(sys.argv[1:]); print('open_clip' in sys.modules)"
    words = "edit in.mp4 --sound noise.wav --preset pipeline --heard-as sea --box 8,24,48,32 --mattes quick"
    words += " --set sampling.steps=2 --set region.size=40 -o"

    def run(*more):
        command = [sys.executable, "-c", code, *words.split(), *more]
        return subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=True)

    first, repair = run("first.mp4").stdout, run("repair.mp4", "--keep", disc).stdout
    assert (first.split()[-1], repair.split()[-1]) == ("False", "False")
    assert "it is sampled by" in first
    assert "it is sampled by" not in repair


@pytest.mark.parametrize("heard_as", [extra("birdsong"), "", "0s:sea,0.3s:train"])
def test_the_film_takes_the_swatch_of_a_tried_frame(edit, heard_as, monkeypatch):
    if not heard_as:  # the encoder then gives each frame a target of its own
        birds = np.float32(np.equal([*read_table()], "Chirp, tweet"))
        monkeypatch.setattr(Ear, "__call__", lambda _, w, times, s: np.tile(birds, (len(times), 1)))
    fresh, steps = edit(heard_as)
    store.clear()
    edit(heard_as, only=[5])
    continued, fewer = edit(heard_as)
    assert fewer < steps
    assert np.array_equal(continued, fresh)
