"""Which way a form takes: the paper's method, unless it names another or the server lacks it."""

import json
from contextlib import closing
from pathlib import Path

import pytest

import hub_factory
import paper_factory
from soundini.config.presets import load_preset
from soundini.editing.request.edit import EditRequest
from soundini.editing.request.record import Record
from soundini.errors import ConfigError, ModelError
from soundini.web.errors import field_of
from soundini.web.form import EditForm
from soundini.web.limits import Limits
from soundini.web.live_job import TICKET
from soundini.web.service import EditService
from soundini.web.ways import with_way

from .conftest import ME, serving, wait

pytestmark = pytest.mark.long

TINY = ("sampling.steps=2", "region.size=32", "sampling.coarse=0", "guidance.augment.views=1")
SOUND = "c" * 32


@pytest.fixture
def service(tmp_path):
    with closing(EditService(tmp_path / "web")) as service:
        yield service


@pytest.fixture
def plain(service, form_for):
    return form_for(service, settings=(), heard_as="fire", end="3")


def changed(form, **fields):
    return EditForm.model_validate(dict(form) | fields)


def request_of(service, job):
    return Record.read(service.result(ME, job.id).recipe).request


@pytest.mark.usefixtures("with_clip")
@pytest.mark.parametrize(
    ("fields", "models", "generated"),
    [
        ({}, None, [True]),
        ({"heard_as": "rain", "seed": 3}, None, [True]),
        ({"preset": "pipeline"}, None, [True]),
        ({"method": "soundini", "preset": "fast"}, None, [True]),
        ({"settings": ["method=vqgan-clip"]}, None, [True]),
        ({"effect": "rain", "also": [{"sound": SOUND}]}, None, [False, True]),
        ({"preset": "fast"}, None, [False]),
        ({"preset": "quality"}, None, [False]),
        ({"effect": "fire"}, None, [False]),
        ({"settings": ["effect.name=fire"]}, None, [False]),
        ({"method": "drawn"}, None, [False]),
        ({"also": [{"description": "gold", "material": "ready"}]}, None, [False, False]),
        ({}, "embedded", [False]),
        ({"preset": "pipeline"}, "embedded", [True]),
        ({}, "paper-small", [True]),
        ({"preset": "pipeline"}, "debug", [False]),  # the server's own models sample it
    ],
)
def test_what_a_form_names_decides(fields, models, generated):
    form, notes = with_way(EditForm(sound=SOUND, **fields), models)
    assert ([alone.generate for alone in form.per_sound], notes) == (generated, ())
    assert with_way(form, models) == (form, ())


@pytest.mark.usefixtures("with_clip")
def test_a_plain_form_gets_the_papers_method_and_is_priced_by_it(service, plain):
    instant = changed(plain, preset="fast")
    wait(service, ME, service.submit(ME, instant))
    price, drawing = service.estimate(ME, plain), service.estimate(ME, instant)
    assert (price.is_sampled, drawing.is_sampled) == (True, False)
    assert price.seconds > 2 * drawing.seconds
    assert dict(service.play(ME, plain)) == dict(service.play(ME, instant))
    assert service.resolve(ME, with_way(plain, None)[0]).recipe.sampling.steps == 14
    for scope in ("frame", "all"):
        form = changed(plain, scope=scope, end="1", settings=TINY)
        job = wait(service, ME, service.submit(ME, form))
        assert (job.state, job.notes, job.steps) == ("done", (), 2), job.error
    request = request_of(service, job)
    assert (request.models, request.recipe.preset) == ("paper-small", "pipeline")
    assert (job.form.generate, job.form.preset) == (True, "pipeline")


def test_without_clip_it_draws_says_so_first_and_keeps_that_way(service, plain, home):
    assert not service.estimate(ME, plain).is_sampled
    job = wait(service, ME, service.submit(ME, plain))
    assert request_of(service, job).ways == ("effect",)
    assert job.summary.warnings[:1] == job.notes
    assert "needs CLIP, so the preset fast draws" in str(job.notes[0])
    paper_factory.import_tiny_clip(home)
    assert not service.estimate(ME, job.form).is_sampled
    service.close()
    with closing(EditService(service.folder)) as later:
        assert later.queue.job(ME, job.id).notes == job.notes


def test_the_note_names_the_command_over_http(service, media, visitor):
    with serving(service) as address:
        client = visitor(address)
        video = client.post("/api/v1/files?kind=video", content=(media / "clip.mp4").read_bytes())
        form = {"video": video.json()["id"], "sound": "self", "end": "2"}
        (english,) = client.post("/api/v1/jobs", json=form).json()["notes"]
        (korean,) = client.get("/api/v1/jobs", headers={"accept-language": "ko"}).json()[0]["notes"]
    assert english != korean
    assert all("soundini weights fetch recommended" in note for note in (english, korean))


@pytest.mark.parametrize(
    "fields",
    [
        {"preset": "pipeline"},
        {"method": "soundini"},
        {"generate": True, "description": ""},
        {"settings": TINY},
    ],
)
def test_without_clip_a_request_for_the_method_is_refused_and_its_sketch_plays(
    service, plain, fields
):
    form = changed(plain, **fields)
    with pytest.raises(ModelError, match=r"method needs CLIP; run: soundini weights fetch"):
        service.submit(ME, form)
    assert service.queue.jobs(ME) == []
    assert form.generate or len(list(service.play(ME, form))) == 3


@pytest.mark.usefixtures("with_clip")
def test_a_visitor_stays_within_the_limits_and_the_models_of_the_server(service, plain):
    service.limits = Limits(region_size=64, steps=4)
    with pytest.raises(ConfigError, match="steps: 14 is more than the 4"):
        service.submit(ME, plain)
    assert wait(service, ME, service.submit(ME, changed(plain, preset="fast"))).state == "done"
    service.limits = Limits()
    with pytest.raises(ConfigError, match="other models than this server has") as caught:
        service.submit(ME, changed(plain, preset="paper-512"))
    assert field_of(caught.value) == "preset"


def test_a_drawn_form_with_a_setting_of_sampling_is_refused_at_once(service, plain):
    with pytest.raises(ConfigError, match=r"does not read sampling\.steps") as caught:
        service.submit(ME, changed(plain, preset="fast", settings=["sampling.steps=4"]))
    assert field_of(caught.value) == "settings"


@pytest.mark.usefixtures("with_clip")
def test_the_servers_latent_prior_serves_the_method_and_nothing_else(tmp_path, form_for):
    prior = str(hub_factory.save_stable(tmp_path / "turbo"))
    with closing(EditService(tmp_path / "web", prior=prior)) as service:
        plain = form_for(service, settings=(), heard_as="sea", end="1")
        sampled, drawn = (
            wait(service, ME, service.submit(ME, changed(plain, preset=name)))
            for name in ("", "fast")
        )
        assert sampled.state == "done", sampled.error
        priors = [request_of(service, job).prior for job in (sampled, drawn)]
    assert [Path(name).name for name in priors] == ["turbo", ""]


@pytest.mark.usefixtures("with_clip")
def test_a_stored_ticket_without_a_preset_is_still_drawn(service, plain):
    folder = service.folder / "owners" / ME / "jobs" / ("d" * 32)
    folder.mkdir(parents=True)
    form = changed(plain, settings=TINY).model_dump(mode="json", exclude={"preset"})
    ticket = {"format": 4, "label": "old", "created": "2026-01-01T00:00:00+00:00", "form": form}
    (folder / TICKET).write_text(json.dumps(ticket))
    service.close()
    with closing(EditService(service.folder)) as later:
        later.queue.resume(ME, folder.name)
        job = wait(later, ME, folder.name)
        assert job.state == "done", job.error
        assert request_of(later, job).ways == ("effect",)


@pytest.mark.parametrize(
    ("models", "preset", "method", "expected"),
    [
        ("embedded", "fast", "auto", (False, "fast", "auto", ())),
        ("paper-small", "pipeline", "soundini", (True, "pipeline", "auto", ())),
        (
            "paper-small",
            "pipeline",
            "vqgan-clip",
            (True, "pipeline", "vqgan-clip", ("region.fill=false",)),
        ),
        ("paper-256", "paper-256", "soundini", (True, "pipeline", "auto", ())),
    ],
)
def test_an_imported_recipe_keeps_its_way(service, tmp_path, models, preset, method, expected):
    recipe = load_preset(preset).replace(method=method)
    request = EditRequest(video="a.mp4", output=tmp_path / "b.mp4", models=models, recipe=recipe)
    file = service.uploads.keep(
        ME, "recipe", Record(request=request).write().read_bytes(), "b.json"
    )
    found = service.restored(ME, file)
    form = found.form
    assert (form.generate, form.preset, form.method, form.settings) == expected
    assert ("models" in found.left_out) == (models == "paper-256")
