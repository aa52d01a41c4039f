"""The migration of raw records. Those of ``data/recipes.jsonl`` were written by eleven releases, for each way that they had."""

import copy
import json
from functools import cache
from operator import attrgetter
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from soundini import ConfigError, load_preset
from soundini.config.migration.records import FORMAT, migrate
from soundini.config.presets import differing, recipe_from
from soundini.config.recipe import BASELINES
from soundini.config.section import merge_settings, nest
from soundini.editing.jobs.record import JobRecord
from soundini.editing.request.edit import EditRequest, preset_for
from soundini.editing.request.record import Record
from soundini.editing.request.starting import carried_over, changes_of
from soundini.editing.request.unread import refuse_unused_settings
from soundini.editing.warnings import overruled
from soundini.main import parse
from soundini.models.advice import LATENT_SETTINGS
from soundini.models.config import read_config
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
}
OTHERS = {
    "method": st.sampled_from(["auto", "soundini", "drawn", *BASELINES]),
    "effect.look": st.integers(1, 10),
    "effect.settings": st.just({"size": 2.0}),
    "sampling.draft": st.floats(0, 1),
    "sampling.steps": st.integers(1, 1000),
    "sound.second_ear": st.sampled_from(["auto", False, True]),
    "guidance.rule": st.sampled_from(["normalised", "tapered", "paper"]),
    "window.chained": st.booleans(),
    "window.rate": st.sampled_from([0, 8]),
    "window.stride": st.integers(1, 64),
    "sampling.method": st.sampled_from(["ddpm", "ddim", "dpmpp_2m"]),
    "sampling.eta": st.floats(0, 1),
    "sampling.drift.speed": st.floats(0, 10),
    "sampling.noise": st.sampled_from(["independent", "evolving"]),
    "guidance.gradient": st.sampled_from(["exact", "fast", "secondary"]),
    "guidance.lambda_flow": st.floats(0, 9),
    "guidance.lambda_text": st.sampled_from([0, 3]),
    "guidance.smooth": st.integers(0, 64),
    "region.fill": st.sampled_from(["auto", False, True]),
    "atlases.steps": st.integers(1, 9),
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


def unchanged(made_by):
    """Return the record of an edit by some models and a preset, as 0.36.0 adapted it to them."""
    request = json.loads((DATA / "presets-0.36.json").read_text())[made_by]
    return changed(stored("0.36.0 placed"), request.pop("changes"), **request)


def read(record):
    migrated, dropped = migrate("edit", record)
    return Record.model_validate(migrated).request, dropped


@pytest.mark.parametrize("record", RECORDS, ids=label)
def test_a_record_keeps_its_way_and_loses_only_what_its_user_had_set(record):
    stated = {
        "embedded": ("effect", "fast", "embedded"),
        "placed": ("effect", "fast", "embedded"),
        "timeline": ("effect", "fast", "embedded"),
        "gold": ("material", "fast", "materials"),
        "painted": ("material", "paper-cpu", "paper-cpu"),
        "prior": ("paper", "pipeline", "prior"),
        **dict.fromkeys(
            ("chained", "surf", "sampled", "baseline"), ("paper", "pipeline", "paper-small")
        ),
    }
    given = {"sampling.steps", "region.size", "window.frames", "window.overlap", "window.stride"}
    name = label(record).split()[1]
    migrated, dropped = migrate("edit", record)
    new = Record.model_validate(migrated)
    found = zip(new.ways, new.request.recipes, strict=True)
    assert {(way, x.preset, Path(new.request.models).name) for way, x in found} == {stated[name]}
    assert new.ways == new.request.ways
    assert not new.request.recipe.output.location
    refuse_unused_settings(new.request)
    if name == "embedded":  # made with settings of sampling after drawing
        assert {"region.size", "window.frames"} <= {*dropped} <= given | {"method"}
    elif name == "chained":
        assert dropped == ("window.stride",)
    else:
        assert {*dropped} <= ({"window.overlap"} if name == "prior" else set())
    if name in ("prior", "chained", "sampled"):
        changes = differing(new.request.recipe, load_preset("pipeline"))
        assert changes.keys() - {"mattes", "guidance.text", "sound.envelope"} <= given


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
    job |= {name: value for name, value in old.items() if name != "models"}
    for kind, model, raw in (("edit", Record, old), ("job", JobRecord, job)):
        untouched = copy.deepcopy(raw)
        migrated, _ = migrate(kind, raw)
        assert raw == untouched
        assert migrate(kind, migrated) == (migrated, ())
        new = model.model_validate(migrated)
        assert (new.format, new.ways) == (FORMAT, new.request.ways)
        refuse_unused_settings(new.request)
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
        ("0.36.0 placed", {"sampling.drift.fire": [0, -2]}, ("sampling.drift.fire",)),
        (
            "0.36.0 placed",
            {"sampling.steps": 1, "atlases.steps": 9},
            ("sampling.steps", "atlases.steps"),
        ),
        ("0.36.0 placed", {"sampling.drift.speed": 2}, ()),
        ("0.36.0 baseline", {"sampling.drift.speed": 2}, ("sampling.drift.speed",)),
        ("0.36.0 gold", {"guidance.lambda_sound": 2}, ("guidance.lambda_sound",)),
        (
            "0.36.0 painted",
            {"guidance.lambda_text": 2, "guidance.lambda_flow": 1},
            ("guidance.lambda_flow",),
        ),
        ("0.36.0 surf", {"guidance.lambda_flow": 1, "guidance.smooth": 5}, ()),
        (
            "0.36.0 sampled",
            {"guidance.lambda_flow": 1, "guidance.strength": 1},
            ("guidance.strength", "guidance.lambda_flow"),
        ),
        ("0.36.0 baseline", {"vqgan.init": "source"}, ("vqgan.init",)),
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


def test_what_the_pipeline_ignored_does_not_begin_to_act():
    ignored = {"sampling.method": "ddim", "sampling.eta": 0.5, "guidance.gradient": "fast"}
    shared = read(changed(stored("0.36.0 surf"), {"sampling.noise": "shared"}))
    for noise in ("independent", "evolving"):
        request, dropped = read(changed(stored("0.36.0 surf"), ignored | {"sampling.noise": noise}))
        assert ((request, ()), {*dropped}) == (shared, {*ignored, "sampling.noise"})


@pytest.mark.parametrize(
    ("made_by", "models", "preset"),
    [
        ("embedded paper", "paper-small", "paper"),
        ("paper-256 paper-256", "paper-256", "paper-256"),
        ("paper-512 paper-512", "paper-512", "paper-512"),
        ("paper-256 fast", "paper-256", "paper-256"),
        ("paper-512 pipeline", "paper-512", "pipeline"),
        ("embedded quality", "embedded", "quality"),
        ("materials quality", "materials", "quality"),
        ("paper-cpu quality", "paper-cpu", "quality"),
        ("debug fast", "debug", "fast"),
        ("debug quality", "debug", "quality"),
    ],
)
def test_an_unchanged_preset_becomes_todays(made_by, models, preset):
    request, dropped = read(unchanged(made_by))
    assert (request.models, dropped) == (models, ())
    assert request.recipe.preset == preset
    assert differing(request.recipe, preset_for(models, preset)) == {}


def test_a_latent_prior_gets_todays_guidance_although_its_folder_is_missing():
    request, dropped = read(unchanged("paper-small turbo"))
    described = {"sampling.method": "ddim", "sampling.eta": 1, "sampling.steps": 3}
    described |= {"sampling.start": 0.75, "region.size": 512}
    assert (request.prior, dropped) == ("priors/turbo", ())
    assert differing(request.recipe, load_preset("pipeline")) == LATENT_SETTINGS | described


def test_a_baseline_leaves_the_pack_of_materials():
    request, dropped = read(changed(stored("0.36.0 painted"), {"method": "vqgan-clip"}))
    assert (request.models, request.recipe.method) == ("paper-small", "vqgan-clip")
    assert request.recipe.guidance.lambda_sound == load_preset("pipeline").guidance.lambda_sound
    assert (request.recipe.guidance.text, dropped) == ("moss", ("sampling.steps", "window.stride"))


def test_a_drawn_sound_stays_drawn_when_the_one_beside_it_moves():
    record = stored("0.36.0 sampled")
    more = {"sound": "fire.wav", "recipe": stored("0.36.0 placed")["request"]["recipe"]}
    request, dropped = read(changed(record, {}, also=[more]))
    assert (request.models, request.ways, dropped) == ("paper-small", ("paper", "effect"), ())
    refuse_unused_settings(request)


def test_an_effect_beside_the_pipeline_keeps_the_settings_that_it_inherited():
    record = stored("0.36.0 surf")
    more = {"recipe": changed(record, {"effect.name": "rain"})["request"]["recipe"]}
    request, dropped = read(changed(record, {}, also=[more]))
    assert (request.ways, dropped) == (("paper", "effect"), ())
    assert differing(request.recipes[1], request.recipe) == {"effect.name": "rain"}


@pytest.mark.parametrize(
    ("name", "preset", "method"),
    [
        ("0.34.1 placed", "fast", "auto"),
        ("0.36.0 placed", "fast", "auto"),
        ("0.36.0 gold", "paper-cpu", "auto"),
        ("0.36.0 sampled", "pipeline", "soundini"),
        ("0.36.0 chained", "pipeline", "soundini"),
        ("0.36.0 baseline", "pipeline", "blended-diffusion"),
    ],
)
def test_a_recipe_without_its_edit_keeps_its_way(name, preset, method):
    recipe = recipe_from(migrate("recipe", stored(name)["request"]["recipe"]).record)
    assert (recipe.preset, recipe.method) == (preset, method)


def test_a_row_loses_retired_settings_and_values_and_keeps_its_way():
    lines = ["window.overlap=1", "sampling.noise=evolving", "sampling.method=ddim"]
    row, dropped = migrate("row", {"settings": [*lines, "window.chained=true"]})
    assert row["settings"] == ['method="soundini"', "sampling.method=ddim"]
    assert dropped == ("window.overlap", "sampling.noise")


@pytest.mark.parametrize(("level", "is_kept"), [("0.003", False), ('"0.03"', False), ("0.5", True)])
def test_the_former_strength_of_a_row_does_not_become_its_noise_level(level, is_kept):
    row, dropped = migrate("row", {"settings": [f"sampling.start={level}"]})
    assert (len(row["settings"]), dropped) == ((1, ()) if is_kept else (0, ("strength",)))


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


def test_a_trained_pack_keeps_what_still_acts_and_says_what_it_lost(tmp_path):
    copied = {"sampling.steps": 1, "sampling.draft": 0.25, "window.frames": 1, "window.fade": 12}
    own = {"guidance.strength": 0.1, "guidance.lambda_flow": 5, "sampling.steps": 20}
    pack = {"presets": {"fast": own, "quality": copied}, "pipeline": {"second_ear": False}}
    (tmp_path / "pack.json").write_text(json.dumps(pack))
    fast, quality = (preset_for(tmp_path, name) for name in ("fast", "quality"))
    assert fast == preset_for("paper-small", "fast").replace(sampling__steps=20)
    assert quality == preset_for("paper-small", "quality")
    finishing = changed(stored("0.34.1 placed"), {"method": "soundini"}, models=str(tmp_path))
    assert read(finishing)[0].recipe.sampling == load_preset("pipeline").sampling
    assert migrate("pack", config := read_config(tmp_path)) == (config, ())
    request = EditRequest(video="a.mp4", output="b.mp4", models=str(tmp_path), recipe=fast)
    said = next(overruled(request, 0))
    assert "dropped: guidance.strength, guidance.lambda_flow, second_ear;" in said


@pytest.mark.parametrize(
    ("form", "models", "kept", "lost"),
    [
        ({}, "embedded", [], ("sampling.steps", "guidance.lambda_flow", "sampling.noise")),
        ({}, "", ["sampling.steps=9", "guidance.lambda_flow=5", "sampling.noise=independent"], ()),
        ({}, "debug", ["sampling.steps=9"], ("guidance.lambda_flow", "sampling.noise")),
        (
            {"method": "soundini"},
            "embedded",
            ["sampling.steps=9"],
            ("guidance.lambda_flow", "sampling.noise"),
        ),
        (
            {"description": "moss"},
            "embedded",
            ["sampling.steps=9"],
            ("guidance.lambda_flow", "sampling.noise"),
        ),
        (
            {"description": "", "generate": True},
            "embedded",
            ["sampling.steps=9"],
            ("guidance.lambda_flow", "sampling.noise", "keyframes"),
        ),
        (
            {"description": "", "generate": True, "preset": "pipeline"},
            "embedded",
            ["sampling.steps=9", "guidance.lambda_flow=5", 'sampling.noise="shared"'],
            ("sampling.noise",),
        ),
    ],
)
def test_a_ticket_keeps_its_way_and_the_settings_that_act_in_it(form, models, kept, lost):
    lines = [
        "window.fade=1",
        "sampling.steps=9",
        "guidance.lambda_flow=5",
        "sampling.noise=independent",
    ]
    old = {"format": 4, "form": form | {"settings": lines}, "dropped": ["effect.look"]}
    ticket, _ = migrate("ticket", old, models)
    preset = "pipeline" if form.get("generate") else "fast"
    assert ticket["form"] == form | {"settings": kept, "preset": preset}
    assert ticket["dropped"] == ["effect.look", "window.fade", *lost]


@pytest.mark.parametrize(("diffusion", "lost"), [("keyframes", ("keyframes",)), ("pipeline", ())])
def test_a_draft_loses_its_choice_of_diffusion(diffusion, lost):
    old = {"format": 4, "preset": "fast", "others": [{"generate": True, "description": ""}]}
    lines = "method=soundini\n\nsampling.steps=9"
    draft = migrate("draft", old | {"diffusion": diffusion, "settings": lines}, "embedded")
    assert draft == (old | {"format": FORMAT, "settings": lines}, lost)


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
        == ("method", "preset noise", "effect.look", "sound.second_ear")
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
