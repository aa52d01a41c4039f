"""Arrays edited by the packs of the paper."""

from dataclasses import replace

import numpy as np
import pytest
import torch

import media_factory as make
from paper_factory import loop_of, paper_recipe
from soundini import SoundEditor
from soundini.editing.request.starting import starting_fields
from soundini.errors import ConfigError
from soundini.method import total_loss
from soundini.models.flow.dis import DISFlow
from soundini.sampling.packs import load_pack
from soundini.sampling.pipeline.setup import set_up_models
from thinning import extra

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("paper_home")]

FRAMES = np.stack(make.moving_frames(2, (32, 32)))
MASK = np.pad(np.ones((24, 24), bool), 4)
FEW = {"sampling__steps": 2, "region__size": 32, "guidance__augment__views": 2}


def edit(pack, sound, **settings):
    """Edit by the pack's own preset."""
    recipe = starting_fields(pack.name)["recipe"].replace(**FEW | settings)
    return SoundEditor(pack)(FRAMES, sound, mask=MASK, frame_rate=2, recipe=recipe)


@pytest.mark.parametrize("name", ["paper-256", extra("paper-512-uncond")])
def test_a_pack_edits_by_its_own_preset(packs, hiss, name):
    result = edit(packs[name], hiss)
    assert set(result.losses) == {"sound", "directional", "flow", "background", "range"}
    assert (result.frames != FRAMES)[:, MASK].mean() > 0.9
    assert (result.frames == FRAMES)[:, [0, -1]].all()


def test_labels_come_from_the_recipe(packs, hiss, monkeypatch):
    pack, labels = replace(packs["paper-512"], flow=DISFlow()), set()
    output = pack.denoiser.output

    def noted(x, t, condition, seen):
        labels.update(condition.tolist())
        return output(x, t, condition, seen)

    monkeypatch.setattr(pack.denoiser, "output", noted)
    two, three = (
        edit(pack, hiss, sampling__class_label=n, guidance__perceptual="none").frames
        for n in (2, 3)
    )
    assert labels == {2, 3}
    assert (two != three).any()
    with pytest.raises(ConfigError, match="classes 0 to 6"):
        edit(pack, hiss, sampling__class_label=7)


@pytest.mark.parametrize(("is_raft", "times"), [(True, 2), (False, 1)])
def test_only_raft_measures_the_flow_at_every_step(packs, monkeypatch, is_raft, times):
    pack, asked, estimate = packs["paper-256"], [], total_loss.estimate_pairs
    monkeypatch.setattr(
        total_loss, "estimate_pairs", lambda x, **k: asked.append(x) or estimate(x, **k)
    )
    pack = pack if is_raft else replace(pack, flow=DISFlow())
    loop = loop_of(pack, paper_recipe("guidance.perceptual=none"))
    assert all(step.diagnostics["flow"] > 0 for step in loop.run())
    assert [torch.equal(x, loop.start.source) for x in asked] == [not is_raft] * times


@pytest.mark.gpu
@pytest.mark.parametrize("settings", [[], ["compute.offload=true", "compute.checkpoint=true"]])
def test_the_same_edit_on_a_gpu(packs, gpu, monkeypatch, settings):
    monkeypatch.setattr(torch.backends.cudnn, "allow_tf32", False)
    recipe = paper_recipe("sampling.start=0.3", *settings)
    expected = next(loop_of(packs["paper-256"], recipe).run())
    pack = load_pack("paper-256", device=gpu)
    set_up_models(pack, recipe)
    step = next(loop_of(pack, recipe).run())
    assert torch.allclose(step.x.cpu(), expected.x, rtol=1e-3, atol=1e-2)
