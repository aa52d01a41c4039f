"""The way of each sound, by every means of asking for an edit. Nothing is edited, and CLIP is an empty file."""

import json
import shlex
from functools import cache
from types import SimpleNamespace

import pytest

import media_factory as make
from soundini import SoundEditor, SoundiniError, edit_file, load_preset
from soundini.cli.messages import shown
from soundini.cli.ways import print_way
from soundini.config.presets import differing
from soundini.editing.batch.file import read_batch
from soundini.editing.request.edit import way_of
from soundini.editing.request.record import Record
from soundini.editing.way import choose_ways
from soundini.main import parse
from soundini.media.synthetic.sounds import shower, write_wav
from soundini.sound.hearing.table import read_table
from soundini.web.edit_requests import edit_request
from soundini.web.form import EditForm, recipe_of
from soundini.web.limits import OWN_MACHINE

E, M, P = "effect", "material", "paper"


@pytest.fixture(scope="module")
def media(tmp_path_factory):
    folder = tmp_path_factory.mktemp("ways")
    make.write_video(folder / "in.mp4", 4, fps=2)
    write_wav(folder / "take.wav", shower(2.0))
    rows = (name for name, row in read_table().items() if row.effect == "rain")
    table = "".join(f'"{name}",,honey\n' for name in rows)
    (folder / "honey.csv").write_text(f"class,effect,thing\n{table}")
    (folder / "clip").touch()
    return folder


@pytest.fixture(autouse=True)
def place(media, monkeypatch):
    monkeypatch.chdir(media)
    monkeypatch.setattr("soundini.editing.request.default.converted_file", lambda _: media / "clip")


@cache
def parsed(flags):
    return parse(["edit", "in.mp4", *shlex.split(flags), "-o", "out.mp4"])


def by_flags(flags):
    command = parsed(flags)
    return command.decide(command.request(command.output))


def ways(request):
    return request.models, *(way_of(recipe, request.models) for recipe in request.recipes)


def options(keys):
    """Write the keys of a batch as flags."""
    own = (f"--{k.replace('_', '-')} {shlex.quote(str(v))}" for k, v in keys.items() if k != "also")
    return " ".join([*own, *(f"--and {options(more)}" for more in keys.get("also", ()))])


def by_batch(keys, media):
    (media / "rows.json").write_text(json.dumps({"video": "in.mp4", "name": "out", **keys}))
    (row,) = read_batch(media / "rows.json").rows
    assert row.problem is None
    return choose_ways(row.edit, may_switch_models=row.may_switch_models)


def by_python(keys, monkeypatch):
    asked = []
    monkeypatch.setattr("soundini.editing.editor.prepare_edit", lambda r, *_: asked.append(r))
    monkeypatch.setattr("soundini.editing.editor.run_edit", lambda _: ())
    edit_file("in.mp4", output="out.mp4", **keys)
    return asked[0]


RAIN = {"sound": "take.wav"}
FAST = {**RAIN, "preset": "fast"}
FROGS = {**FAST, "heard_as": "frog"}
EVERYWHERE = [
    (RAIN, ("paper-small", P)),
    ({**RAIN, "text": "a car on fire", "object": "0.5,0.5"}, ("paper-small", P)),
    ({**RAIN, "strength": 0.5}, ("paper-small", P)),
    ({**RAIN, "also": [RAIN, {"effect": "snow"}]}, ("paper-small", P, P, E)),
    ({"effect": "snow", "also": [RAIN]}, ("paper-small", E, P)),
    ({**RAIN, "also": [{"effect": "lava"}]}, ("materials", E, M)),
    (FAST, ("embedded", E)),
    ({"effect": "snow"}, ("embedded", E)),
    ({"text": "fireworks"}, ("embedded", E)),
    ({**RAIN, "text": "snow"}, ("embedded", E)),
    ({"text": "fire", "models": "materials"}, ("materials", E)),
    ({"text": "gold"}, ("materials", M)),
    ({"text": "snow"}, ("materials", M)),
    ({"effect": "lava"}, ("materials", M)),
    ({**RAIN, "text": "snow", "object": "0.5,0.5"}, ("materials", M)),
    ({**RAIN, "text": "gold", "heard_as": "fire"}, ("materials", M)),
    ({**FROGS, "object": "0.5,0.5"}, ("materials", M)),
    ({"text": "gold", "preset": "quality"}, ("materials", M)),
    (FROGS, ("paper-cpu", M)),
    ({"text": "jade"}, ("paper-cpu", M)),
    ({"text": "gold", "seed": 1}, ("paper-cpu", M)),
    ({**RAIN, "preset": "paper-cpu"}, ("paper-cpu", M)),
    ({**FROGS, "models": "embedded"}, ("embedded", E)),
    ({**RAIN, "preset": "paper"}, ("paper-small", P)),
    ({**RAIN, "preset": "pipeline", "models": "embedded"}, ("paper-small", P)),
    ({**RAIN, "models": "paper-small"}, ("paper-small", P)),
    ({**RAIN, "preset": "paper-small"}, ("paper-small", P)),
    ({"text": "gold", "preset": "paper-small"}, ("paper-small", P)),
    ({**RAIN, "preset": "paper-512-uncond"}, ("paper-512-uncond", P)),
    ({"text": "gold", "also": [{"effect": "snow"}]}, ("materials", M, E)),
    ({"effect": "snow", "also": [{"text": "gold"}]}, ("materials", E, M)),
    ({"text": "gold", "also": [RAIN, {"effect": "lava"}]}, ("materials", M, E, M)),
    ({"text": "fire", "also": [RAIN]}, ("embedded", E, E)),
    ({"text": "jade", "strength": 0.5, "also": [RAIN]}, ("paper-cpu", M, E)),
    ({"text": "gold", "also": [{**RAIN, "text": "jade"}]}, ("paper-cpu", M, M)),
]


@pytest.mark.long
@pytest.mark.parametrize(("keys", "expected"), EVERYWHERE, ids=[options(k) for k, _ in EVERYWHERE])
def test_flags_batches_and_python_choose_alike(keys, expected, media, monkeypatch):
    request = by_flags(options(keys))
    assert ways(request) == expected
    assert request.is_same(by_batch(keys, media))
    assert request.is_same(by_python(keys, monkeypatch))
    assert choose_ways(request, may_switch_models=False) == request


@pytest.mark.parametrize(
    ("flags", "expected"),
    [
        ("-s take.wav --preset fast --table honey.csv --object 0.5,0.5", ("materials", M)),
        ("-s take.wav --preset fast --table honey.csv", ("paper-cpu", M)),
        ("-s take.wav --table honey.csv --method drawn", ("embedded", E)),
        ("-s take.wav --text gold --stride 4", ("paper-cpu", M)),
        ("-s take.wav --preset fast --text 'a car on fire'", ("embedded", E)),
        ("-s take.wav --stride 4", ("paper-small", P)),
        ("-s take.wav --method soundini", ("paper-small", P)),
        ("-s take.wav --method soundini --models embedded", ("paper-small", P)),
        ("--text gold --method soundini", ("paper-small", P)),
        ("-s take.wav --method blended-diffusion --preset fast", ("paper-small", P)),
    ],
)
def test_what_is_heard_and_settings_of_sampling_choose(flags, expected):
    assert ways(by_flags(flags)) == expected


DRAWN = "-s take.wav --preset fast"


def record(flags):
    return Record(request=by_flags(flags)).write().name


@pytest.mark.long
@pytest.mark.parametrize(
    ("first", "then", "as_if"),
    [
        (DRAWN, "--models paper-small", "-s take.wav"),
        ("-s take.wav", "--preset fast", None),
        (DRAWN, "--preset paper-small", "-s take.wav --models paper-small"),
        ("-s take.wav --method drawn", "--models paper-cpu", "-s take.wav --models paper-cpu"),
        ("-s take.wav --preset quality", "--models paper-small", None),
        ("-s take.wav --models paper-small --stride 2", "--models embedded", DRAWN),
        ("-s take.wav --models paper-small", "--effect snow", "-s take.wav --effect snow"),
        ("-s take.wav --models paper-256 --stride 2", "--models paper-512", None),
        ("-s take.wav", "--heard-as frog", None),
        (DRAWN, "--heard-as frog", None),
        ("--effect fire", "--preset quality", None),
        ("--effect fire", "--text gold", "--text gold"),
        ("--text gold", "--effect fire", "--effect fire"),
        (DRAWN, "--method soundini", "-s take.wav --preset pipeline"),
        ("--text gold", "--text jade", "--text jade"),
        ("--text gold", "--seed 1", None),
        ("--text gold", "--models paper-cpu", None),
        ("--text gold", "--and -s take.wav", None),
        ("-s take.wav --heard-as frog --models embedded", "--gain 2", None),
    ],
)
def test_options_beside_a_recipe_give_what_they_give_without_it(first, then, as_if):
    own = "--amount 0.5 --region sky"
    again = by_flags(f"--recipe {record(f'{own} {first}')} {then}")
    expected = by_flags(f"{own} {as_if or f'{first} {then}'}")
    assert again.models == expected.models
    for ours, theirs in zip(again.recipes, expected.recipes, strict=True):
        assert differing(ours, theirs) == {}


def test_settings_of_a_recipe_that_another_way_does_not_read_are_left_out(media):
    tuned = record("-s take.wav --set guidance.lambda_flow=5 --set sampling.steps=3")
    for keys in ({"effect": "rain"}, {"method": "blended-diffusion"}):
        by_command = by_flags(f"--recipe {tuned} {options(keys)}")
        for request in (by_command, by_batch({**RAIN, "recipe": tuned, **keys}, media)):
            assert request.recipe.guidance == load_preset("pipeline").guidance
            assert (request.recipe.sampling.steps == 3) == ("method" in keys)
    with pytest.raises(SoundiniError, match=r"does not read sampling\.steps"):
        by_flags(f"--recipe {tuned} --effect rain --set sampling.steps=3")


def test_a_recipe_by_itself_is_run_as_it_is():
    request = by_flags("-s take.wav --effect rain")
    stored = request.with_recipes([request.recipe.replace(guidance__text="gold")])
    assert by_flags(f"--recipe {Record(request=stored).write().name}").is_same(stored)


def test_a_batch_takes_the_way_of_its_recipe_file(media):
    for flags in ("--text gold", "-s take.wav --models paper-small"):
        row, recorded = by_batch({**RAIN, "recipe": record(flags)}, media), by_flags(flags)
        assert (row.models, row.recipe) == (recorded.models, recorded.recipe)


def test_a_recipe_object_gets_its_models_or_their_settings(monkeypatch):
    small = load_preset("pipeline").replace(seed=3)
    for keys in (
        {"recipe": small},
        {"recipe": load_preset("fast").replace(seed=3), "models": "paper-small"},
    ):
        request = by_python(RAIN | keys, monkeypatch)
        assert (request.models, request.recipe) == ("paper-small", small)


def by_http(media, **fields):
    name = "0" * 32
    form = EditForm(video=name, **fields)
    recipes = [recipe_of(alone, OWN_MACHINE, "embedded") for alone in form.per_sound]
    files = {name: SimpleNamespace(path=media / "in.mp4", facts=None)}
    return edit_request(form, recipes, files, media, "embedded")


def test_a_form_names_its_way(media):
    gold = {"description": "gold", "material": "ready"}
    assert ways(by_http(media, sound="self")) == ("embedded", E)
    assert ways(by_http(media, **gold, also=[{"effect": "snow"}])) == ("materials", M, E)
    assert ways(by_http(media, description="jade")) == ("paper-cpu", M)
    assert ways(by_http(media, description="jade", generate=True)) == ("paper-small", P)
    with pytest.raises(SoundiniError, match="'lava' is a material"):
        by_http(media, effect="lava")
    assert ways(by_http(media, sound="self", preset="paper-small")) == ("paper-small", P)


def test_an_editor_names_the_models_that_it_lacks(clip):
    with pytest.raises(SoundiniError, match="use models=materials"):
        SoundEditor.from_pretrained("embedded")(clip, effect="lava")


@pytest.mark.long
@pytest.mark.parametrize(
    ("flags", "advice", "followed", "expected"),
    [
        ("--text gold --effect rain", "--and", "--text gold --and --effect rain", (M, E)),
        ("--text gold --method drawn", "--method drawn", "--text gold", (M,)),
        (
            "--text gold --method soundini --models paper-cpu",
            "--method",
            "--text gold --models paper-cpu",
            (M,),
        ),
        (
            "-s take.wav --preset fast --strength 0.5",
            "sampling.start",
            "-s take.wav --strength 0.5",
            (P,),
        ),
        (
            "--text gold --and --effect snow --stride 2",
            "window.stride",
            "--text gold --and --effect snow",
            (M, E),
        ),
        ("--text gold --models embedded", "--models materials", None, (M,)),
        ("--text jade --models embedded", "--models paper-cpu", None, (M,)),
        ("-s take.wav --effect lava --models embedded", "--models materials", None, (M,)),
        (
            "--text jade --effect rain --models paper-small",
            "--and",
            "--text jade --models paper-small --and --effect rain",
            (P, E),
        ),
    ],
)
def test_what_cannot_be_done_is_refused_and_the_advice_works(flags, advice, followed, expected):
    with pytest.raises(SoundiniError) as error:
        by_flags(flags)
    assert advice in shown(error.value.message)
    assert ways(by_flags(followed or f"{flags} {advice}"))[1:] == expected


def test_without_clip_a_description_is_refused_and_a_ready_material_is_not(media, monkeypatch):
    monkeypatch.setattr(
        "soundini.editing.request.default.converted_file", lambda _: media / "absent"
    )
    for flags in ("--text jade", "--text gold --and -s take.wav --heard-as frog"):
        with pytest.raises(SoundiniError, match="weights fetch recommended"):
            by_flags(flags)
    assert ways(by_flags("--text gold --and --effect snow")) == ("materials", M, E)


def test_the_first_line_names_the_ways_and_the_models(capsys):
    print_way(by_flags("--text gold --and --effect snow"))
    print_way(by_flags("-s take.wav --preset paper-small"))
    assert capsys.readouterr().out.splitlines() == [
        "way         a ready material, painted; an effect, drawn; models: materials",
        "way         the paper's method; models: paper-small",
    ]
