"""The migration of raw records. Those of ``data/recipes.jsonl`` were written by ten releases, for each way that they had."""

import copy
import json
from functools import cache
from operator import attrgetter
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from soundini import ConfigError, load_preset
from soundini.cli.main import parse
from soundini.config.presets import recipe_from
from soundini.config.section import merge_settings, nest
from soundini.editing.warnings import overruled
from soundini.jobs.record import JobRecord
from soundini.migration.records import FORMAT, migrate
from soundini.models.config import read_config
from soundini.request.edit import EditRequest, preset_for
from soundini.request.record import Record
from soundini.request.starting import carried_over, changes_of
from soundini.web.form import EditForm, recipe_of
from soundini.web.limits import OWN_MACHINE

DATA = Path(__file__).parent / "data"
RECORDS = [json.loads(line) for line in (DATA / "recipes.jsonl").read_text().splitlines()]
MEANT = {
    "seed": st.integers(0, 2**62),
    "guidance.text": st.sampled_from(["", "gold", "a car on fire"]),
    "effect.name": st.sampled_from(["", "rain", "fire"]),
    "effect.amount": st.floats(0, 4),
    "effect.place": st.sampled_from(["", "0.3,0.8@2s"]),
    "sound.heard_as": st.sampled_from(["", "0s:fire,4.2s:rain"]),
    "sound.times": st.sampled_from(["auto", "none", "1.5,3"]),
    "sound.during": st.sampled_from(["", "0s-3s,5s-"]),
    "sound.offset": st.floats(-9, 9),
    "region.dilate": st.floats(-9, 9),
    "region.invert": st.booleans(),
    "sampling.drift.speed": st.floats(0, 10),
}
OTHERS = {
    "method": st.sampled_from(["auto", "soundini", "drawn", "vqgan-clip"]),
    "effect.look": st.integers(1, 10),
    "effect.settings": st.just({"size": 2.0}),
    "sampling.draft": st.floats(0, 1),
    "sampling.steps": st.integers(1, 1000),
    "sound.second_ear": st.sampled_from(["auto", False, True]),
    "guidance.rule": st.sampled_from(["normalised", "tapered", "paper"]),
    "window.chained": st.booleans(),
    "window.rate": st.sampled_from([0, 8]),
    "window.stride": st.integers(1, 64),
}
MODELS = ["embedded", "materials", "paper-cpu", "paper-small", "paper-256", "debug", "packs/mine"]
seeded = settings(derandomize=True, database=None, deadline=None, max_examples=300)


def label(record):
    return f"{record['versions']['soundini']} {Path(record['request']['output']).stem}"


@cache
def stored(name):
    return next(record for record in RECORDS if label(record) == name)


def changed(record, values, **request):
    recipe = record["request"]["recipe"]
    for name, value in values.items():
        recipe = merge_settings(recipe, nest(name.split("."), value))
    return record | {"request": record["request"] | request | {"recipe": recipe}}


def read(record):
    migrated, dropped = migrate("edit", record)
    return Record.model_validate(migrated).request, dropped


@pytest.mark.parametrize("record", RECORDS, ids=label)
def test_a_record_states_its_way_and_its_preset(record):
    stated = {
        "embedded": ("effect", "fast"),
        "placed": ("effect", "fast"),
        "timeline": ("effect", "fast"),
        "gold": ("material", "fast"),
        "painted": ("material", "paper-cpu"),
        "prior": ("paper", "fast"),
        "chained": ("paper", "paper-small"),
        "surf": ("paper", "pipeline"),
    }
    name = label(record).split()[1]
    migrated, dropped = migrate("edit", record)
    new = Record.model_validate(migrated)
    assert {*zip(new.ways, (x.preset for x in new.request.recipes), strict=True)} == {stated[name]}
    assert not new.request.recipe.output.location
    # Only these were made with settings of sampling after drawing.
    assert {"region.size", "window.frames"} <= {*dropped} if name == "embedded" else not dropped
    assert not any("does not read" in note for note in overruled(new.request, 0))


@seeded
@given(
    record=st.sampled_from(RECORDS),
    meant=st.fixed_dictionaries({}, optional=MEANT),
    others=st.fixed_dictionaries({}, optional=OTHERS),
    models=st.sampled_from(MODELS),
    state=st.sampled_from(["open", "failed", "done"]),
)
def test_any_valid_record_migrates_once_to_a_valid_one_that_means_the_same(
    record, meant, others, models, state
):
    where = {"video": "/in.mp4", "output": "/out.mp4", "start": "2.0s", "mask": {"region": "sky"}}
    old = changed(record, meant | others, models=models, **where)
    job = {"token": "0" * 8, "created": "2027-01-01T00:00+00:00", "inputs": {}, "weights": {}}
    job |= {"frames": 1, "windows": 1, "steps": 1, "state": state}
    for kind, model, raw in (("edit", Record, old), ("job", JobRecord, old | job)):
        untouched = copy.deepcopy(raw)
        migrated, _ = migrate(kind, raw)
        assert raw == untouched
        assert migrate(kind, migrated) == (migrated, ())
        new = model.model_validate(migrated)
        assert (new.format, new.ways) == (FORMAT, new.request.ways)
        assert {name: attrgetter(name)(new.request.recipe) for name in meant} == meant
        assert {name: migrated["request"][name] for name in where} == where
    alone, _ = migrate("recipe", old["request"]["recipe"])
    assert migrate("recipe", alone) == (alone, ())
    assert {name: attrgetter(name)(recipe_from(alone)) for name in meant} == meant


@pytest.mark.parametrize(
    ("name", "values", "dropped"),
    [
        ("0.34.1 placed", {"effect.look": 1}, ("effect.look",)),
        ("0.34.1 placed", {"sound.second_ear": True}, ("sound.second_ear",)),
        ("0.34.1 placed", {"sampling.draft": 0}, ("sampling.draft",)),
        ("0.34.1 placed", {"method": "soundini", "window.stride": 3}, ("method", "window.stride")),
        ("0.34.1 painted", {"sampling.draft": 0}, ("sampling.draft",)),
        ("0.34.1 surf", {"effect.look": 8}, ("effect.look",)),
        ("0.25.1 surf", {"sound.second_ear": True}, ()),
    ],
)
def test_only_what_the_user_had_changed_is_named(name, values, dropped):
    assert read(changed(stored(name), values))[1] == dropped


def test_the_seventh_look_was_the_pipeline_without_aids():
    request, dropped = read(changed(stored("0.34.1 surf"), {"effect.look": 7}, models="paper-256"))
    assert (request.recipe.sampling.aids, dropped) == (False, ())
    assert read(stored("0.34.1 surf"))[0].recipe.sampling.aids
    assert not preset_for("paper-256", "pipeline").sampling.aids
    row = migrate("row", {"settings": ["effect.look = 7", "seed=1"]})
    assert row == ({"settings": ["sampling.aids=false", "seed=1"]}, ())


def test_a_drawn_edit_gets_todays_preset_and_carries_only_its_users_changes():
    quality = {"effect.exposures": 3, "region.detail": 1920, "output.x264_preset": "medium"}
    quality |= {"effect.figures": "followed", "region.size": 128, "effect.amount": 0.5}
    request, dropped = read(changed(stored("0.34.1 placed"), quality))
    assert (request.recipe.preset, dropped) == ("quality", ())
    assert changes_of(request.recipe, "embedded").keys() == {
        "effect.amount",
        "sound.heard_as",
        "mattes",
    }
    assert carried_over(request.recipe, "embedded", "paper-small").region.size == 304


def test_what_came_from_an_earlier_pipeline_or_the_lack_of_whisper_is_forgotten():
    first = {"effect.look": 5, "guidance.min_change": 0.05, "sound.second_ear": False}
    first |= {"joint.sound_encoder": "soundini_audio"}
    recipe = read(changed(stored("0.20.0 surf"), first))[0].recipe
    assert (recipe.guidance.min_change, recipe.joint.sound_encoder) == (0.1, "auto")


def test_a_gps_position_is_kept_only_if_that_was_asked_for():
    asked = changed(stored("0.34.1 placed"), {"output.location": True})
    assert not read(asked)[0].recipe.output.location
    assert read(asked | {"versions": {"soundini": "0.35.0"}})[0].recipe.output.location


def test_the_command_names_what_a_recipe_lost_and_leaves_its_file(tmp_path, capsys):
    path = tmp_path / "mine.json"
    path.write_text(text := json.dumps({"seed": 3, "effect": {"look": 1, "name": "fire"}}))
    command = parse(["edit", "in.mp4", "--recipe", str(path), "-o", "out.mp4"])
    recipe = command.request(command.output).recipe
    assert recipe == load_preset("fast").replace(seed=3, effect__name="fire")
    assert "are dropped: effect.look;" in capsys.readouterr().out
    assert path.read_text() == text


def test_a_misspelt_setting_of_an_old_record_is_still_refused(tmp_path):
    path = tmp_path / "a.recipe.json"
    path.write_text(json.dumps(changed(stored("0.34.1 placed"), {"effect.amuont": 2})))
    with pytest.raises(ConfigError, match=r"the nearest is effect\.amount"):
        Record.read(path)


def test_a_recipe_file_starts_from_the_preset_that_it_states():
    assert recipe_from({"preset": "pipeline", "seed": 3}) == load_preset("pipeline").replace(seed=3)
    with pytest.raises(ConfigError, match="preset is no setting"):
        load_preset("fast").replace(preset="pipeline")


def test_a_trained_pack_samples_from_noise_and_says_what_it_lost(tmp_path):
    copied = {"sampling.steps": 1, "sampling.draft": 0.25, "region.size": 128}
    presets = {"fast": {"effect.look": 2, "window.stride": 12}, "quality": copied}
    pack = {"sees_source": True, "presets": presets, "pipeline": {"second_ear": False}}
    (tmp_path / "pack.json").write_text(json.dumps(pack))
    fast, quality = (preset_for(tmp_path, name) for name in ("fast", "quality"))
    assert (fast.sampling.steps, fast.window.stride) == (8, 12)
    assert (quality.sampling.steps, quality.region.size) == (16, 128)
    finishing = changed(stored("0.34.1 placed"), {"method": "soundini"}, models=str(tmp_path))
    assert read(finishing)[0].recipe.sampling.steps == 8
    assert migrate("pack", config := read_config(tmp_path)) == (config, ())
    request = EditRequest(video="a.mp4", output="b.mp4", models=str(tmp_path), recipe=fast)
    assert "dropped: effect.look, second_ear;" in next(overruled(request, 0))


def test_a_ticket_that_sampled_after_drawing_is_drawn():
    form = {
        "effect": "",
        "preset": "noise",
        "method": "soundini",
        "seed": 5,
        "settings": ["effect.look=1"],
    }
    ticket, dropped = migrate(
        "ticket", {"form": form | {"also": [{"settings": ["sound.second_ear=true"]}]}}
    )
    assert (
        dropped
        == ("preset noise", "effect.look", "method", "sound.second_ear")
        == tuple(ticket["dropped"])
    )
    recipe = recipe_of(EditForm.model_validate(ticket["form"]), OWN_MACHINE, "embedded")
    assert recipe == load_preset("fast").replace(seed=5)


def test_a_draft_keeps_its_method_and_its_object_in_todays_fields():
    clicked = {"layers": [{"items": [{"tool": "thing", "point": [0.5, 0.25], "frame": 3}]}]}
    old = {
        "method": "drawn",
        "settings": "seed=2\neffect.look=1",
        "others": [clicked],
        "whole": True,
    }
    draft, dropped = migrate("draft", old | clicked)
    assert dropped == ("effect.look",)
    assert draft == {
        "format": FORMAT,
        "settings": "seed=2\nmethod=drawn",
        "layers": [],
        "track": False,
        "others": [{"object": "0.5000,0.2500@3", "layers": [], "track": False}],
    }
