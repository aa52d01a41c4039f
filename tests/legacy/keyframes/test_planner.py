"""The plan of a chain: what it lists, who makes it, and that a job keeps it."""

import re
from contextlib import closing
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

import media_factory as make
import soundini.legacy.keyframes
from lawn import parse_by_colour, view
from paper_factory import paint_instead_of_sampling
from soundini import load_preset
from soundini.base.generators import finish
from soundini.base.sealed import read_sealed
from soundini.cli.dry_run import print_plan
from soundini.editing.files import prepare_edit, run_edit
from soundini.events import FrameDone, StepDone
from soundini.jobs.job import Job
from soundini.legacy.keyframes.blending import BACKDROP_GUIDANCE
from soundini.placement import survey
from soundini.placement.placement import Placement
from soundini.placement.survey import Survey
from soundini.request.edit import EditRequest
from soundini.scene.parser import SceneParser

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("clip_home")]
PRESET = load_preset("paper-small")


@pytest.fixture(autouse=True)
def pictures_are_parsed_once(monkeypatch):
    monkeypatch.setattr(SceneParser, "parse_resized", parse_by_colour)


@pytest.fixture
def asked(monkeypatch):
    return paint_instead_of_sampling(monkeypatch)


@pytest.fixture
def fire(pack, tmp_path, asked):
    def prepare(count, recipe=PRESET, stride=3, size=32, shots=(view,)):
        settings = {"sound__heard_as": "fire", "sound__envelope": "off", "region__size": size}
        frames = [shot() for shot in shots for _ in range(count)]
        request = EditRequest(
            video=make.write_video(tmp_path / "in.mp4", frames, fps=25),
            sound=str(make.write_sound(tmp_path / "in.wav", make.tone(2, 900))),
            output=tmp_path / "out.mp4",
            models="paper-small",
            recipe=recipe.replace(window__stride=stride, **settings),
        )
        return prepare_edit(request, pack)

    return prepare


def frames_of(events):
    return [event.rgb for event in events if isinstance(event, FrameDone)]


@pytest.fixture
def stop(fire, pack, tmp_path, asked):
    """Stop a job before its last keyframe. Return the frames of the whole edit, and what resumes the job."""

    def resume():
        asked.clear()
        with Job.open(tmp_path / "job") as job:
            frames = frames_of(job.run(finish(job.preparing(pack=pack))))
        assert [inputs.indices for inputs in asked] == [(6,)]
        return frames

    def stop():
        whole, edit = frames_of(run_edit(fire(7))), fire(7)
        with Job.create(edit, tmp_path / "job") as job, closing(job.run(edit)) as events:
            next(event for event in events if isinstance(event, FrameDone) and event.index == 3)
        return whole, resume

    return stop


def test_a_fire_of_40_frames_has_the_plan_that_the_page_shows(fire):
    page = Path(soundini.legacy.keyframes.__file__).with_name("README.md").read_text("utf-8")
    with closing(fire(40, stride=10)) as edit:
        plan = edit.passes[0].sampler.plan
    listed = [(each.kind, *map(str, each.rows), str(each.predecessor).lower()) for each in plan]
    assert listed == re.findall(r"\| \d \| `(\w+)` \| (\d+) \| (\w+) \|", page)


def test_a_job_keeps_its_plan_and_its_site_through_an_update(stop, monkeypatch):
    whole, resume = stop()
    lay_out, find_sites, tracked = Survey.lay_out, Placement.find_sites, []

    def elsewhere(*shot):
        site = {"row": 0.6, "left": 0.0, "right": 0.2, "height": 0.3}
        return [
            replace(x, sites={"fire": {"vehicle": None, "ground": [site]}}) for x in lay_out(*shot)
        ]

    monkeypatch.setattr(Survey, "lay_out", elsewhere)
    monkeypatch.setattr(Placement, "find_sites", lambda *x: tracked.append(x[3]) or find_sites(*x))
    monkeypatch.setattr("soundini.legacy.keyframes.planner.at_hits", lambda *_: [(0, 7, [0, 6])])
    np.testing.assert_array_equal(resume(), whole)
    assert tracked == [4, 5, 6]


def test_a_job_surveys_each_shot_once_when_it_gets_there(fire, tmp_path, monkeypatch):
    ground, surveyed = survey._Ground, []
    monkeypatch.setattr(survey, "_Ground", lambda *x: surveyed.append(x[0].first) or ground(*x))
    edit = fire(10, stride=9, shots=(view, lambda: view()[::-1, ::-1].copy()))
    with Job.create(edit, tmp_path / "job") as job, closing(job.run(edit)) as events:
        next(event for event in events if isinstance(event, FrameDone))
        assert surveyed == [0]
        next(event for event in events if isinstance(event, FrameDone) and event.index == 19)
        assert len(read_sealed(job.folder / "windows/plan-0.safetensors")[1]["sites"]) == 2
    assert surveyed == [0, 10]


def test_a_dry_run_describes_what_is_sampled(fire, asked, capsys):
    edit = fire(4, size=128)
    steps = [event for event in run_edit(edit) if isinstance(event, StepDone)]
    areas = [inputs.source[0, 0].numel() for inputs in asked]
    print_plan(edit.request.model_copy(update={"output": edit.request.output.with_stem("dry")}))
    printed = capsys.readouterr().out
    sizes = re.findall(r"(\d+)x(\d+) pixels are sampled", printed)
    assert [int(width) * int(height) for width, height in sizes] == pytest.approx(areas, rel=0.2)
    assert "plate at 0 from noise level 0.82" in printed
    assert f"keyframes    {steps[-1].keyframes[1]}: 1 on a plate, and 2 of 4 frames" in printed


def test_a_stored_plan_without_the_guidance_of_a_filled_frame_gets_it(fire):
    with closing(fire(2, PRESET.replace(method="blended-diffusion", region__fill=True))) as edit:
        sampler = edit.passes[0].sampler
        older = [replace(each, settings={}) for each in sampler.plan]
        for each in (sampler, replace(sampler, stored_plan=older)):
            guidance = each.recipe_of(each.plan[0]).guidance
            assert guidance.strength == BACKDROP_GUIDANCE * sampler.recipe.guidance.strength
