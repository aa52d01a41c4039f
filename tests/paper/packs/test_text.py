"""Words as a target, in place of the sound."""

import numpy as np
import pytest
import torch

import media_factory as make
from paper_factory import paint_instead_of_sampling, paper_recipe
from soundini import SoundEditor
from soundini.errors import ModelError
from soundini.sampling.pipeline.config import PipelineConfig
from soundini.sampling.pipeline.setup import check_settings

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("paper_home")]


def test_a_text_is_the_target_unless_its_weight_is_0(packs, hiss, monkeypatch):
    pack, windows = packs["paper-256"], paint_instead_of_sampling(monkeypatch)
    frames = np.stack(make.moving_frames(2, (32, 32)))
    for settings in (["guidance.text=a frozen lake"], ["guidance.lambda_text=0"], []):
        recipe = paper_recipe("region.size=32", *settings)
        text = "a frozen lake" if settings else None
        SoundEditor(pack)(frames, hiss, mask=np.tri(32), frame_rate=2, recipe=recipe, text=text)
    worded, ignored, heard = (window.sound_embeds for window in windows)
    words = pack.looks.targets(pack.looks.embed_words("a frozen lake").expand(2, -1))
    assert (torch.cosine_similarity(worded, words) > 0.9).all()
    assert (torch.cosine_similarity(heard, words) < 0.5).all()
    assert torch.equal(ignored, heard)


@pytest.mark.parametrize(("text", "weight"), [("fire", 300), ("", 1000)])
def test_a_text_has_a_weight_of_its_own(text, weight):
    recipe = paper_recipe(f"guidance.text={text}", "guidance.lambda_text=300")
    assert PipelineConfig.from_recipe(recipe).lambda_sound == weight


def test_a_pack_that_reads_no_text_uses_clip(debug, packs):
    ours, clips = (pack.text_space.embed_text(["fire"]) for pack in (debug, packs["paper-256"]))
    torch.testing.assert_close(ours, clips)


def test_without_clip_it_says_how_to_get_it(debug, tmp_path, monkeypatch):
    monkeypatch.setenv("SOUNDINI_HOME", str(tmp_path))
    with pytest.raises(ModelError, match=r"run: soundini weights fetch clip_vit_b32$") as error:
        check_settings(debug, paper_recipe("guidance.text=fire"))
    assert "\n" not in str(error.value)
