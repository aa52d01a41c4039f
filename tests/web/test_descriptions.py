"""A description is sampled once, by a tiny CLIP with random weights, and CLIP is only downloaded on request."""

import io
import sys
import threading
import time
from contextlib import closing

import numpy as np
import pytest
from PIL import Image

import media_factory as make
import paper_factory
from soundini.base import store
from soundini.base.installed import can_run_network
from soundini.errors import ConfigError, ModelError
from soundini.main import main
from soundini.media.synthetic.sounds import crackle
from soundini.media.video import Video
from soundini.models.checkpoints import fetching
from soundini.scene.mattes import ParsedMattes
from soundini.scene.parts import PARTS
from soundini.web.errors import MissingError
from soundini.web.form import EditForm
from soundini.web.limits import OWN_MACHINE
from soundini.web.service import EditService
from thinning import extra

from .conftest import ME, YOU, follow, frames_of, serving, wait

pytestmark = pytest.mark.long

BRIEF = ("sampling.steps=2", "region.size=64", "guidance.augment.views=1")


@pytest.fixture
def service(tmp_path):
    with closing(EditService(tmp_path / "own", OWN_MACHINE)) as service:
        yield service


@pytest.fixture
def form(service, tmp_path):
    clip = make.write_video(tmp_path / "field.mp4", [make.field()] * 10, fps=10)
    sound = make.write_sound(tmp_path / "fire.wav", crackle(1.0).samples, 44_100)
    files = {"video": clip, "sound": sound}
    ids = {
        kind: service.uploads.keep(ME, kind, p.read_bytes(), p.name) for kind, p in files.items()
    }
    return EditForm(**ids, description="lava", settings=BRIEF, at=4)


@pytest.fixture
def fetches(monkeypatch, home):
    """Stand in for the network: a download stays half done until ``goes_on`` is set, and then installs the tiny CLIP."""
    asked = []
    goes_on = threading.Event()

    def pretend(plan):
        asked.append([need.entry.name for need in plan.needs])
        while not goes_on.wait(0.005):
            yield fetching.DownloadProgress("clip", 1, 2)
        paper_factory.import_tiny_clip(home)

    monkeypatch.setattr(fetching, "fetching", pretend)
    return asked, goes_on


def until(condition):
    end = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < end
        time.sleep(0.01)


def test_clip_is_downloaded_only_when_somebody_asks(service, service_in, form, fetches, visitor):
    asked, goes_on = fetches
    with pytest.raises(ModelError, match="needs CLIP"):
        service.submit(ME, form)
    assert service.estimate(ME, form.model_copy(update={"scope": "eight"})).seconds > 0
    shared = service_in().clip
    assert shared.view().state == "forbidden"
    with pytest.raises(ModelError, match="downloads no models"):
        shared.start()
    with serving(service) as address:
        client = visitor(address)
        assert client.get("/api/v1/clip").json()["state"] == "missing"
        assert asked == []
        for _ in range(2):
            assert client.post("/api/v1/clip/download").json()["state"] == "downloading"
        until(lambda: service.clip.view().share == 0.5)
        assert asked == [["clip_vit_b32"]]
        client.delete("/api/v1/clip/download").raise_for_status()
        until(lambda: service.clip.view().state == "missing")
    goes_on.set()
    service.clip.start()
    until(lambda: service.clip.view().state == "ready")
    assert shared.view().state == "ready"


def test_one_request_fetches_all_models_of_the_papers_method(service, fetches, visitor):
    with serving(service) as address:
        client = visitor(address)
        assert client.get("/api/v1/generates").json() is True
        client.post("/api/v1/recommended/download").raise_for_status()
        until(lambda: fetches[0])
        assert {*fetches[0][0]} >= {"clip_vit_b32", "dinov2_small"}
        assert ("objects" in fetches[0][0]) == can_run_network()
        client.delete("/api/v1/recommended/download").raise_for_status()
        until(lambda: service.recommended.view().state == "missing")


def test_sam_is_downloaded_on_request_if_it_can_run(service, fetches, visitor, monkeypatch):
    with serving(service) as address:
        client = visitor(address)
        assert client.get("/api/v1/sam").json()["state"] == "missing"
        client.post("/api/v1/sam/download").raise_for_status()
        until(lambda: fetches[0] == [["objects", "dinov2_small", "detr_resnet_50"]])
        client.delete("/api/v1/sam/download").raise_for_status()
        until(lambda: service.sam.view().state == "missing")
        monkeypatch.setattr("soundini.scene.objects.following.can_run_network", lambda: False)
        assert 'pip install ".[objects]"' in client.get("/api/v1/sam").json()["detail"]


def test_the_log_says_why_an_address_failed(service, monkeypatch, caplog):
    def refused(plan):
        yield fetching.AddressFailed(plan.needs[0].entry, "https://example.org/a", "HTTP 403")
        raise ModelError("it cannot be downloaded")

    monkeypatch.setattr(fetching, "fetching", refused)
    service.clip.start()
    until(lambda: service.clip.view().state == "failed")
    assert "https://example.org/a: HTTP 403" in caplog.text


def test_a_material_is_painted_again_without_sampling(service, form, with_clip, monkeypatch):
    with pytest.raises(ConfigError, match="make it first"):
        next(service.play(ME, form))
    sampled = wait(service, ME, service.submit(ME, form.model_copy(update={"scope": "eight"})))
    assert (sampled.state, sampled.steps) == ("done", 2)
    monkeypatch.delattr("soundini.sampling.textures.sampler.sample_textures")
    form = form.model_copy(update={"material": sampled.id})

    def change(**fields):
        jpeg = dict(service.play(ME, form.model_copy(update=fields), step=2))[4]
        return np.abs(np.asarray(Image.open(io.BytesIO(jpeg))) - make.field().astype(int)).mean()

    assert change() > 2 * change(strength=0.2)
    assert change() > 2 * change(settings=(*BRIEF, "sound.offset=0.7"))
    gold = {"description": "gold", "material": "ready"}
    assert dict(service.play(ME, EditForm.model_validate({**dict(form), "also": [gold]}), step=9))
    rain = {"sound": form.sound, "heard_as": "rain"}
    both = EditForm.model_validate({**dict(form), "also": [rain], "end": "6"})
    job = wait(service, ME, service.submit(ME, both))
    assert (job.state, job.steps) == ("done", 6)
    assert (
        np.abs(frames_of(service.result(ME, job.id).video)[4] - make.field().astype(int)).mean() > 5
    )

    recipe = service.uploads.keep(YOU, "recipe", service.recipe(ME, job.id).encode(), "a.json")
    restored = service.restored(YOU, recipe)
    assert (restored.form.description, restored.form.material) == ("lava", "")
    assert "models" not in restored.left_out
    video = service.uploads.find(ME, form.video).path.read_bytes()
    theirs = {"video": service.uploads.keep(YOU, "video", video, "a.mp4"), "sound": "self"}
    with pytest.raises(ConfigError, match="make it first"):
        service.submit(YOU, form.model_copy(update=theirs))


def test_a_fire_without_words_is_drawn_and_its_preview_serves_as_the_material(
    service, form, with_clip
):
    wordless = form.model_copy(update={"description": ""})
    preview = service.submit(ME, wordless.model_copy(update={"scope": "eight"}))
    assert wait(service, ME, preview).state == "done"
    whole = service.submit(ME, wordless.model_copy(update={"material": preview}))
    assert wait(service, ME, whole).state == "done"


def test_a_thing_turns_into_gold_without_a_sound(service, form, with_clip, tmp_path):
    gold = {"sound": "", "description": "gold", "object": "0.3,0.3,0.4,0.5@0", "at": 0, "end": "3"}
    form = form.model_copy(update=gold)
    few = {"scope": "eight", "settings": (*BRIEF, 'sound.loudest_at="0"')}
    made = wait(service, ME, service.submit(ME, form.model_copy(update=few)))
    assert made.state == "done", made.error
    job = wait(service, ME, service.submit(ME, form.model_copy(update={"material": made.id})))
    film = service.result(ME, job.id).video
    assert np.abs(frames_of(film)[0] - make.field().astype(int)).max() > 50
    assert not Video(film).info.has_audio
    recipe = str(service.result(ME, job.id).recipe)
    assert main(["edit", "--recipe", recipe, "-o", str(tmp_path / "again.mp4")]) == 0


def test_a_ready_material_needs_no_clip_and_comes_back_from_its_recipe(service, form):
    form = form.model_copy(update={"material": "ready", "settings": (), "at": 0, "end": "2"})
    with pytest.raises(ConfigError, match="no ready material 'jade'"):
        service.submit(ME, form.model_copy(update={"description": "jade"}))
    with pytest.raises(MissingError):
        service.material_picture(YOU, form.video, 0, "gold")
    job = wait(service, ME, service.submit(ME, form))
    recipe = service.uploads.keep(YOU, "recipe", service.recipe(ME, job.id).encode(), "a.json")
    restored = service.restored(YOU, recipe).form
    assert (restored.description, restored.material, restored.preset) == ("lava", "ready", "fast")


def test_nothing_loads_torch_while_it_is_installed(service, form, tmp_path, monkeypatch):
    marker = tmp_path / ".installing"
    marker.touch()
    monkeypatch.setenv("SOUNDINI_INSTALLING", str(marker))
    with monkeypatch.context() as patch:
        patch.setitem(sys.modules, "soundini.models.checkpoints.importing", None)
        assert (service.clip.view().state, service.sam.view().state) == ("installing",) * 2
        assert not can_run_network()
        sampled = form.model_copy(update={"description": None, "method": "soundini"})
        assert service.estimate(ME, sampled).is_sampled
        with pytest.raises(ModelError, match="still being installed"):
            service.submit(ME, sampled)
    marker.unlink()
    assert (service.clip.view().state, service.sam.view().state) == ("missing",) * 2


def test_a_fire_that_is_to_be_generated_has_a_handle_and_a_sea_a_region(service, form, request):
    asked = dict(form) | {"description": "", "generate": True, "place": "0.8,0.9"}
    fire, sea = (EditForm.model_validate(asked | {"heard_as": name}) for name in ("fire", "sea"))
    assert service.marks(ME, fire).handle is None  # the example asks without CLIP
    request.getfixturevalue("with_clip")
    handle = service.marks(ME, fire).handle
    assert (handle.x, handle.y) == pytest.approx((0.8, 0.9), abs=0.01)
    assert service.regions(ME, fire) == ()
    assert service.marks(ME, sea).handle is None
    assert all(service.regions(ME, sea))


@pytest.mark.parametrize("side", [0, extra(1)])
def test_the_handle_of_a_generated_fire_follows_the_mattes_of_its_job(
    service, form, with_clip, monkeypatch, side
):
    class GroundOnOneSide(ParsedMattes):
        def parse(self, frame):
            parts = np.zeros_like(super().parse(frame))
            is_ground = abs(np.linspace(0, 1, parts.shape[2]) - side) < 0.35
            parts[PARTS.index("ground")], parts[PARTS.index("sky")] = is_ground, ~is_ground
            return parts

    monkeypatch.setattr("soundini.editing.request.mattes.has_large_parser", lambda: True)
    monkeypatch.setattr(
        "soundini.editing.inputs.FineMattes",
        lambda plain, _, **__: GroundOnOneSide(plain.mattes.parser),
    )
    fire = EditForm.model_validate(
        dict(form) | {"description": "", "generate": True, "heard_as": "fire"}
    )
    assert service.marks(ME, fire).handle.x == pytest.approx(side, abs=0.35)


def test_words_are_generated_beside_a_drawn_effect_and_the_film_is_played(service, form, with_clip):
    tiny = (*BRIEF, "region.size=32", "region.fill=false", "sampling.coarse=0", "window.stride=2")
    asked = {
        "sound": "",
        "generate": True,
        "settings": tiny,
        "start": "1",
        "box": (0.2, 0.2, 0.6, 0.6),
    }
    form = EditForm.model_validate(
        {**dict(form), **asked, "also": [{"effect": "rain"}], "layer": "mov"}
    )
    with pytest.raises(ConfigError, match="make it first"):
        next(service.play(ME, form))
    with pytest.raises(ConfigError, match="do not go into one edit"):
        service.submit(
            ME, EditForm.model_validate({**dict(form), "also": [{"description": "ice"}]})
        )
    *steps, job = follow(service, ME, service.submit(ME, form))
    assert (job.state, job.label) == ("done", "field.mp4 + lava + rain + paper"), job.error
    assert {step.preview_frame for step in steps} == {None, 5}
    played = dict(service.play(ME, form, job=job.id))
    assert list(played) == [4, 5, 6, 7, 8, 9, 1, 2, 3]
    saved = service.thumbnail(ME, job.id, index=3).astype(int)
    error = np.abs(np.asarray(Image.open(io.BytesIO(played[4]))) - saved).mean()
    assert error < 0.5 * np.abs(saved - make.field()).mean()
    with pytest.raises(MissingError):
        next(service.play(YOU, form, job=job.id))
    recipe = service.uploads.keep(YOU, "recipe", service.recipe(ME, job.id).encode(), "a.json")
    restored = service.restored(YOU, recipe).form
    assert (restored.generate, restored.description, restored.preset) == (True, "lava", "pipeline")


def test_the_papers_method_follows_a_drawn_effect(service, form, with_clip):
    fire = {"sound": form.sound, "heard_as": "fire", "description": "", "generate": True}
    tiny = (*BRIEF, "region.size=32", "window.rate=2")
    both = EditForm(video=form.video, effect="rain", also=[fire], preset="pipeline", settings=tiny)
    request = service.edit_request(ME, both, service.folder)
    assert [recipe.samples_frames for recipe in request.recipes] == [False, True]
    assert service.marks(ME, both, 1).handle
    job = wait(service, ME, service.submit(ME, both))
    assert (job.state, job.label) == ("done", "field.mp4 + fire.wav + rain + paper"), job.error


def test_a_take_counts_as_stored_while_the_store_has_all_its_samples(service, form, with_clip):
    tiny = (*BRIEF, "region.size=32", "window.rate=2", "window.frames=2")
    asked = {"description": "", "generate": True, "preset": "pipeline", "heard_as": "fire"}
    take = form.model_copy(update={**asked, "settings": tiny})
    repair = take.model_copy(update={"keep": ("animal",)})
    assert not service.estimate(ME, repair).is_stored
    samples = store.StoredClip(service.uploads.find(ME, form.video).path, "samples")
    of_other_tests = set(store.folder().glob(f"{samples._name}/*"))
    assert wait(service, ME, service.submit(ME, take)).state == "done"
    assert service.estimate(ME, repair).is_stored
    min(set(store.folder().glob(f"{samples._name}/*")) - of_other_tests).unlink()
    assert not service.estimate(ME, repair).is_stored


def test_a_generated_fire_is_shown_and_judged_by_its_own_level(service, with_clip, tmp_path):
    """It burns at once, where a drawn one takes some frames to rise. Its recipe comes back in the same form."""
    noise = np.random.default_rng(0).uniform(-0.6, 0.6, (1, 48_000)).astype(np.float32)
    noise[:, :4000] *= 0.1
    files = {
        "video": make.write_video(tmp_path / "field.mp4", [make.field()] * 12, fps=24),
        "sound": make.write_sound(tmp_path / "noise.wav", noise),
    }
    ids = {
        kind: service.uploads.keep(ME, kind, p.read_bytes(), p.name) for kind, p in files.items()
    }
    drawn = EditForm(
        **ids, heard_as="fire", preset="fast", settings=(*BRIEF, "region.size=32", "window.rate=2")
    )
    form = drawn.model_copy(update={"description": "", "generate": True, "preset": "pipeline"})
    slow, quick = (service.hear(ME, each, kinds=False).envelope for each in (drawn, form))
    assert slow[0] < 0.5 < 0.9 < min(quick)
    job = wait(service, ME, service.submit(ME, form))
    assert job.summary.follows is None
    recipe = service.uploads.keep(YOU, "recipe", service.recipe(ME, job.id).encode(), "a.json")
    restored = service.restored(YOU, recipe)
    assert restored.form.generate
    assert "models" not in restored.left_out


def test_a_surface_is_shown_in_its_scene_and_another_strength_samples_nothing(
    service, form, with_clip
):
    tiny = (*BRIEF, "region.size=32", "region.fill=true", "sampling.coarse=0", "window.stride=2")

    def generated(**changes):
        asked = {"sound": "", "generate": True, "settings": tiny, "description": "water", **changes}
        job = service.submit(
            ME, EditForm.model_validate({**dict(form), "end": "3", "at": 0, **asked})
        )
        *steps, job = follow(service, ME, job)
        assert job.state == "done", job.error
        return [step for step in steps if step.losses], service.thumbnail(ME, job.id)

    steps, wide = generated(box=(0, 0.5, 1, 0.5))
    assert {step.preview_box for step in steps} - {None} == {(0, 0, 1, 1)}
    assert not generated(box=(0, 0.5, 1, 0.5), strength=0.5)[0]
    _, narrow = generated(box=(0, 0.5, 0.5, 0.5))
    height, width, _ = wide.shape
    left, right = (np.s_[-height // 4 :, x : x + width // 4] for x in (0, -width // 4 - 1))
    assert make.psnr(narrow[right], make.field()[right]) > 30
    assert make.psnr(narrow[left], make.field()[left]) < 25
    assert generated(box=(0, 0.5, 0.5, 0.5), seed=1)[0]
