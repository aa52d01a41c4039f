"""Name other people's models in commands, recipes and batches. A server on this machine stands for the Hub."""

import ast
import json
import re
from contextlib import closing
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
import torch
import torch.nn.functional as F
from huggingface_hub import snapshot_download

import hub_factory as hub
import soundini
from soundini import ConfigError, SoundEditor, load_preset
from soundini.cli.fetching import offer_models
from soundini.editing.batch.file import read_batch
from soundini.editing.request.starting import starting_fields
from soundini.media.synthetic.sounds import crackle
from soundini.media.video import Video
from soundini.models.hub import (
    DECODERS,
    PRIORS,
    TINY_DECODER,
    NotDownloadedError,
    find_model,
    weights_in,
)
from soundini.models.priors.stable import StableDiffusionPrior
from soundini.sampling.packs import load_pack
from soundini.web.form import EditForm
from soundini.web.limits import OWN_MACHINE
from soundini.web.service import EditService

pytestmark = pytest.mark.long

EDIT = "edit street.mp4 --sound fire.wav --box 0.2,0.2,0.6,0.6 --no-job"
PAGE = Path(soundini.__file__).parents[2] / "docs" / "models.md"


@pytest.fixture
def turbo(published):
    return published[hub.TURBO]["main"]


def recipe_of(name):
    return json.loads(Path(f"{name}.recipe.json").read_text())


def test_a_model_is_offered_used_and_recorded(place, server, turbo, run, monkeypatch):
    server.models["some/turbo"] = {"main": turbo}
    command = f"{EDIT} --prior some/turbo -o a.mp4"
    code, _, error = run(command)
    assert (code, server.sent) == (2, [])
    assert "soundini weights fetch some/turbo" in error

    monkeypatch.setattr("sys.stdin.isatty", lambda: True)
    monkeypatch.setattr("builtins.input", lambda _: "n")
    code, output, _ = run(command)
    assert code == 2
    assert re.search(r"some/turbo \(main\): [\d.]+ kB; licence: see LICENSE.md", output)
    assert all(name.endswith(".json") for name in server.sent)

    read = []
    monkeypatch.setattr("builtins.input", lambda _: "y")
    reading = StableDiffusionPrior.read
    monkeypatch.setattr(
        StableDiffusionPrior,
        "read",
        lambda self, phrases: read.extend(phrases) or reading(self, phrases),
    )
    assert run(command)[0] == 0
    others = [
        name for name in server.sent if not name.endswith((".json", ".txt", ".fp16.safetensors"))
    ]
    assert others == [f"{TINY_DECODER}/diffusion_pytorch_model.safetensors"]
    assert "fire" in max(read[0], key=read[0].get)
    record = recipe_of("a")
    assert record["request"]["prior"] == f"some/turbo@{hub.commit_of(turbo)}"
    assert f"prior/{others[0]}" in record["models"]["sha256"]

    server.models = {}
    assert "the same bytes as recorded" in run("edit --recipe a.recipe.json --no-job -o b.mp4")[1]


@pytest.mark.parametrize(
    ("name", "said"),
    [
        ("some/gated", "is gated"),
        ("some/missing", "no such model"),
        ("some/xl", "architecture of some/xl is StableDiffusionXLPipeline"),
        ("some/pickled", "no weights as safetensors"),
    ],
)
def test_a_model_that_cannot_be_used_gets_one_line(tmp_path, server, run, name, said):
    for model, kind in (("xl", "StableDiffusionXLPipeline"), ("pickled", "UNet2DModel")):
        (tmp_path / model).mkdir()
        (tmp_path / model / "config.json").write_text(json.dumps({"_class_name": kind}))
        (tmp_path / model / "diffusion_pytorch_model.bin").write_text("unwanted")
        server.models[f"some/{model}"] = {"main": tmp_path / model}
    server.models["some/gated"] = "gated"
    code, _, error = run(f"weights fetch {name} --yes")
    assert (code, error.count("\n")) == (2, 1)
    assert said in error
    assert all(file.endswith(".json") for file in server.sent)


@pytest.mark.parametrize("lost", ["tokenizer/vocab.json", "vae/config.json"])
def test_a_download_that_broke_off_is_not_ready_until_it_is_completed(server, run, lost):
    fetch = f"weights fetch {hub.INPAINTING} --yes"
    server.refused = {lost}
    code, _, error = run(fetch)
    assert (code, error.count("soundini: error")) == (2, 1)
    with pytest.raises(NotDownloadedError):
        find_model(hub.INPAINTING, PRIORS)
    server.refused = set()
    assert "licence: mit\n" in run(fetch)[1]
    assert (find_model(hub.INPAINTING, PRIORS) / lost).is_file()


def test_a_model_that_another_program_cached_gets_only_what_it_lacks(place, server, run):
    snapshot_download(hub.TURBO, ignore_patterns=["*.fp16.*", "*/vocab.json"])
    code, _, error = run(f"doctor --prior {hub.TURBO}")
    assert (code, error.count("cannot load"), error.count("fetch it again")) == (2, 1, 1)
    server.sent.clear()
    assert run(f"weights fetch {hub.TURBO} --yes")[0] == 0
    assert [name for name in server.sent if "taesd" not in name] == [
        f"{hub.TURBO}/tokenizer/vocab.json"
    ]
    server.models = {}
    assert "ready" in run(f"weights fetch {hub.TURBO}")[1]


def test_a_ref_whose_download_never_came_hides_no_complete_model(server, run):
    assert run(f"weights fetch {hub.INPAINTING} --yes")[0] == 0
    folder = find_model(hub.INPAINTING, PRIORS)
    for ref in ("other", "main"):
        (folder.parents[1] / "refs" / ref).write_text("f" * 40)
        assert find_model(hub.INPAINTING, PRIORS) == folder


def test_weights_in_several_files_count_once_all_are_there(tmp_path):
    (tmp_path / "model.fp16-00001-of-00002.safetensors").touch()
    assert not weights_in(tmp_path)
    (tmp_path / "model.safetensors").touch()
    assert [path.name for path in weights_in(tmp_path)] == ["model.safetensors"]
    (tmp_path / "model.fp16-00002-of-00002.safetensors").touch()
    assert len(weights_in(tmp_path)) == 2


def test_the_tiny_decoder_is_offered_whenever_it_is_missing(place, server, turbo, monkeypatch):
    snapshot_download(hub.TURBO)
    monkeypatch.setattr("sys.stdin.isatty", lambda: True)
    answers = ["y", "y", "n"]
    monkeypatch.setattr("builtins.input", lambda _: answers.pop())
    offer_models(str(hub.save_pixel(place / "pixels")))
    offer_models(str(turbo))
    server.refused = {"diffusion_pytorch_model.safetensors"}
    offer_models(hub.TURBO)
    with pytest.raises(NotDownloadedError):
        find_model(TINY_DECODER, DECODERS)
    server.refused = set()
    offer_models(hub.TURBO)
    offer_models(hub.TURBO)
    assert find_model(TINY_DECODER, DECODERS)
    assert not answers


def test_a_folder_without_its_safety_checker_is_refused(place, run):
    (hub.save_stable(place / "model", "turbo", False) / "safety_checker/model.safetensors").unlink()
    code, _, error = run(f"{EDIT} --prior model -o a.mp4")
    assert code == 2
    assert "lacks safety_checker" in error


def test_the_way_to_show_the_scene_changes_with_the_prior(place, published, turbo):
    def way(fields):
        recipe = fields["recipe"]
        return recipe.sampling.start, recipe.region.fill, recipe.region.pad

    stored = starting_fields(prior=str(published[hub.INPAINTING]["main"])) | {"video": "a.mp4"}
    assert way(stored) == way(starting_fields(stored=stored)) == (1, False, 0.25)
    assert way(starting_fields(prior=str(turbo), stored=stored)) == (0.75, "auto", 0.06)
    assert (
        starting_fields("paper-small", stored=stored)["recipe"]
        == starting_fields("paper-small")["recipe"]
    )


def test_the_pipeline_takes_the_size_of_a_pixel_model_and_refuses_unread_settings(place, run):
    hub.save_pixel(place / "pixels")
    settings = "--set sampling.steps=1"
    code, *_ = run(f"{EDIT} --preset pipeline --prior pixels {settings} -o a.mp4")
    recipe = recipe_of("a")["request"]["recipe"]
    assert (code, recipe["region"]["size"], recipe["sampling"]["coarse"]) == (0, hub.SIDE, 0)
    code, _, error = run(f"{EDIT} --prior pixels --set sampling.cfg_scale=3 -o b.mp4")
    assert (code, "reads no text" in error) == (2, True)


def test_a_batch_takes_a_prior_beside_its_file(place):
    hub.save_stable(place / "model")
    (place / "jobs.yaml").write_text("video: street.mp4\nsound: fire.wav\nprior: model\n")
    (row,) = read_batch(place / "jobs.yaml").rows
    assert (row.edit.prior, row.edit.models) == (str(place / "model"), "paper-small")
    assert (row.edit.recipe.sampling.steps, row.may_switch_models) == (3, False)


def test_a_server_generates_with_its_own_prior_and_no_other(place, turbo):
    me = "0" * 32
    with closing(EditService(place / "web", OWN_MACHINE, prior=str(turbo))) as service:
        video = service.uploads.keep(me, "video", (place / "street.mp4").read_bytes(), "a.mp4")
        form = EditForm(video=video, description="lava", generate=True)
        request = service.edit_request(me, form, place)
        assert (request.prior, request.recipe.sampling.steps) == (str(turbo), 3)
        assert not service.edit_request(me, EditForm(video=video, effect="fire"), place).prior
        other = request.model_copy(update={"prior": "elsewhere"})
        stored = json.dumps({"format": 3, "request": other.model_dump(mode="json")}).encode()
        restored = service.restored(me, service.uploads.keep(me, "recipe", stored, "a.json"))
        assert "models" in restored.left_out
        with pytest.raises(ConfigError, match="prior"):
            service.edit_request(me, form.replace(settings=("prior=elsewhere",)), place)


def test_a_renamed_pack_edits_alike(place, clip):
    pack = load_pack("paper-small")
    recipe = load_preset("paper-small").replace(
        sampling__steps=2, region__size=32, guidance__text="fire"
    )
    one, other = (
        SoundEditor(each)(clip[:1], mask=np.ones(clip.shape[1:3]), recipe=recipe).frames
        for each in (pack, replace(pack, name="mine"))
    )
    assert np.array_equal(one, other)
    assert not np.array_equal(one, clip[:1])


def test_an_encoder_without_words_samples_too(debug, clip):
    recipe = load_preset("paper-small").replace(sampling__steps=2, region__size=32)
    result = SoundEditor(debug)(clip, crackle(1.0), mask=np.ones(clip.shape[1:3]), recipe=recipe)
    assert not np.array_equal(result.frames, clip)


def classes_of_the_page():
    """Run the imports and classes of its examples, without their edits."""
    code = "".join(re.findall(r"```python\n(.*?)```", PAGE.read_text(), re.DOTALL))
    kept = [x for x in ast.parse(code).body if not isinstance(x, ast.Assign | ast.Expr)]
    exec(ast.unparse(ast.Module(kept, [])), names := {})
    return names


@pytest.mark.parametrize("space", ["pixels", "latents"])
def test_a_file_takes_the_own_parts_of_the_examples(place, space):
    hub.save_pixel(place / "my-model")
    own = classes_of_the_page()

    class HalfSize(own["PixelPrior"]):
        def encode(self, frames):
            return F.avg_pool2d(frames, 2)

        def decode(self, latents):
            return F.interpolate(latents, scale_factor=2, mode="bilinear")

    with torch.random.fork_rng(devices=[]):
        prior = own["PixelPrior"]() if space == "pixels" else HalfSize()
    quick = load_preset("pipeline").replace(sampling__steps=3, sampling__coarse=0, region__size=32)
    part, pictures = {"box": (0.2, 0.2, 0.6, 0.6), "end": 3, "recipe": quick}, set()
    parts = {
        "terms": [soundini.WeightedTerm(1.0, own["Dark"]())],
        "prior": prior,
        "encoder": own["LoudIsRed"](),
    }
    for name, value in parts.items():
        soundini.edit_file("street.mp4", "fire.wav", f"{name}.mp4", **{name: value}, **part)
        with Video(Path(f"{name}.mp4")) as video:
            pictures.add(next(iter(video.frames(2, 3))).rgb.tobytes())
    assert "dark" in recipe_of("terms")["losses"]
    assert recipe_of("prior")["models"]["name"] == type(prior).__name__
    assert recipe_of("encoder")["models"]["sound_encoder"] == "LoudIsRed"
    assert len(pictures) == 3
