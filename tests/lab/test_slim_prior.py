from dataclasses import replace

import pytest
import torch
from safetensors.torch import load_file

from paper_factory import Blur
from soundini.cli import main
from soundini.config.presets import load_preset, override
from soundini.paper.packs.priors import load_denoiser
from soundini.request.edit import preset_for
from soundini.sampling.packs import load_pack
from soundini_lab.photographs import LabelledImages
from soundini_lab.recipes import SlimRecipe, load_train_recipe
from soundini_lab.slim_prior import new_slim_prior, train_slim_prior
from training_runs import losses_of

pytestmark = pytest.mark.long
SMALL = (
    *("steps=6", "batch=2", "save_every=3", "warmup=1", "late=1", "distilled=0.5"),
    *('sizes={"16": 1}', 'late_sizes={"16": 1}'),
    *('distilled_edits={"sea": 1}', "distilled_batch=2", "distilled_size=16"),
)


@pytest.fixture(autouse=True)
def clip_home(installed, monkeypatch):
    monkeypatch.setenv("SOUNDINI_HOME", str(installed))


def command(data, folder, *settings):
    words = ["train", "prior", data, "--recipe", "prior-slim.yaml", "--run", folder / "run"]
    words += [word for each in (*SMALL, *settings) for word in ("--set", each)]
    return main([*map(str, words), "-o", str(folder / "prior")])


def test_it_resumes_exactly_and_learns_from_its_teacher_too(data, tmp_path):
    images, teacher = LabelledImages(data), replace(load_pack("paper-small"), denoiser=Blur())

    def run(name, stop=None):
        recipe = override(load_train_recipe(SlimRecipe), SMALL)
        events = train_slim_prior(new_slim_prior(recipe), teacher, images, recipe, tmp_path / name)
        return losses_of(events, stop)

    whole = run("whole")
    assert run("parts", stop=3) + run("parts") == whole
    teacher.denoiser.output = lambda x, _: x
    assert run("other") != whole


def test_the_command_writes_a_prior_that_takes_the_preset(data, tmp_path):
    assert command(data, tmp_path) == 0
    average = load_file(tmp_path / "run/last.safetensors")
    written = load_denoiser(tmp_path / "prior", {}, None)
    assert written.unet.conv_out.weight.any()
    for name, value in written.state_dict().items():
        torch.testing.assert_close(value, average[f"ema.{name}"], atol=1e-3, rtol=1e-3)
    assert preset_for("paper-small", "pipeline", str(tmp_path / "prior")) == load_preset("pipeline")


@pytest.mark.parametrize(
    ("wrong", "said"),
    [
        ('sizes={"24": 1}', "of 16"),
        ("distilled=1", "distilled"),
        ('distilled_edits={"fier": 1}', "fier"),
        ('weights={"x": 1}', "label"),
    ],
)
def test_a_recipe_that_cannot_work_gets_one_line(data, tmp_path, capsys, wrong, said):
    assert command(data, tmp_path, wrong) == 2
    assert said in capsys.readouterr().err
