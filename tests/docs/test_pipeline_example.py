import numpy as np
import pytest
import torch
from PIL import Image

import hub_factory
import media_factory as make
import paper_factory
from soundini import SoundiniPipeline, WeightedTerm
from soundini.cli.demo import write_examples
from soundini.media.synthetic.sounds import crackle, write_wav
from soundini.sampling.pipeline import config

from .pages import ROOT, blocks_of


def test_twenty_lines_run_the_method_with_ones_own_models_and_guidance_lowers_the_loss():
    (example,) = (one for one in blocks_of(ROOT / "docs/api.md") if "class MyPrior" in one.text)
    assert sum(map(bool, example.text.splitlines())) <= 20
    guided, unguided = {}, {}
    exec(example.text, guided)
    exec(
        example.text.replace("lambda_flow=", "lambda_sound=0, lambda_directional=0, lambda_flow="),
        unguided,
    )
    last, mask = guided["step"], guided["mask"]
    assert last.diagnostics["sound"] < 0.8 * unguided["step"].diagnostics["sound"]
    assert last.x.mean((2, 3)).argmax(1).tolist() == [0, 1, 2]
    assert torch.equal((1 - mask) * last.x, (1 - mask) * guided["frames"])


@pytest.mark.long
def test_the_examples_of_the_pipeline_run_on_the_demos_files(home, tmp_path, monkeypatch):
    paper_factory.import_tiny_clip(home)
    # A random CLIP makes no flames, so little noise has to leave the glow from which they start.
    brief = config.load_preset("pipeline").replace(
        sampling__steps=1, sampling__start=0.1, sampling__coarse=36
    )
    monkeypatch.setattr(config, "load_preset", lambda _: brief)
    monkeypatch.chdir(tmp_path)
    write_examples(tmp_path)
    names = {}
    (example,) = (one for one in blocks_of(ROOT / "docs/method.md") if "av.open" in one.text)
    exec(example.text, names)
    changed = (np.stack(names["frames"]) != np.stack(names["video"])).any((0, 3))
    assert changed[names["mask"] == 1].mean() > 0.3
    assert not changed[names["mask"] == 0].any()
    (short,) = (one for one in blocks_of(ROOT / "README.md") if one.language == "python")
    given = {"video": names["video"][:2], "mask": names["mask"]}
    exec(short.text, given)
    assert (np.stack(given["frames"]) != np.stack(given["video"])).any()
    with Image.open("fire.gif") as film:
        assert film.n_frames == len(names["video"])


@pytest.mark.long
def test_a_researchers_own_loss_encoder_and_prior_each_steer_the_pipeline(
    home, tmp_path, monkeypatch
):
    paper_factory.import_tiny_clip(home)
    brief = config.load_preset("pipeline").replace(sampling__steps=4, sampling__coarse=32)
    monkeypatch.setattr(config, "load_preset", lambda _: brief)
    monkeypatch.chdir(tmp_path)
    write_wav(tmp_path / "fire.wav", crackle(2.0))
    hub_factory.save_pixel(tmp_path / "my-model")
    pipe, video, mask = (
        SoundiniPipeline.from_pretrained(),
        np.stack([make.field()] * 2),
        np.ones(make.field().shape[:2]),
    )
    names = {"SoundiniPipeline": SoundiniPipeline, "pipe": pipe, "video": video, "mask": mask}
    blocks = [one.text for one in blocks_of(ROOT / "docs/models.md") if one.language == "python"]
    with torch.random.fork_rng(devices=[]):
        exec("\n".join(blocks), names)
    plain = pipe(video, "fire.wav", mask, fps=25 / 3).frames
    idle = pipe(video, "fire.wav", mask, fps=25 / 3, terms=[WeightedTerm(0, names["Dark"]())])
    assert names["darker"].losses["dark"][-1] < idle.losses["dark"][-1]
    assert not np.array_equal(names["resampled"].frames, plain)
    unguided = names["with_encoder"](video, "fire.wav", mask, fps=25 / 3, lambda_sound=0)
    assert names["tinted"].losses["sound"][-1] < 0.9 * unguided.losses["sound"][-1]
