"""The matte by which the pipeline follows the loudness and hides a box."""

from unittest.mock import Mock

import numpy as np
import pytest
import torch

from paper_factory import loop_of, paper_recipe
from soundini import Sound
from soundini.sampling.pipeline.config import PipelineConfig
from soundini.sampling.pipeline.inputs import MaskedVideo
from soundini.sampling.pipeline.mattes import grow_matte
from soundini.sampling.pipeline.sound import hear_audio

BOX = torch.zeros(64, 96)
BOX[12:60, 20:80] = 1


def test_a_box_shows_none_of_its_edges():
    inside = grow_matte(BOX, 1, round_boxes=True)[12:60, 20:80]
    assert inside.mean() > 0.5
    assert max(inside[[0, -1]].mean(), inside[:, [0, -1]].mean()) < 0.05


def test_other_outlines_are_kept_at_the_full_level():
    assert torch.equal(grow_matte(BOX.tril(20), 1, round_boxes=True), BOX.tril(20))
    assert torch.equal(grow_matte(BOX, 1, round_boxes=False), BOX)


@pytest.mark.parametrize("region", [BOX, BOX.tril(20), torch.ones(64, 96)])
def test_a_sound_that_swells_uncovers_ever_more(region):
    swell = np.random.default_rng(0).normal(size=(1, 32_000)) * np.logspace(-24 / 20, 0, 32_000)
    sound, config = Sound(swell.astype(np.float32), 16_000), PipelineConfig(follow_loudness=True)
    levels = hear_audio(Mock(has_looks=False), config, sound, np.linspace(0.05, 1.95, 5)).strength
    mattes = torch.stack([grow_matte(region, level, round_boxes=True) for level in levels.tolist()])
    assert (mattes.diff(dim=0) >= 0).all()
    assert mattes[-1].sum() > 2 * mattes[0].sum() > 0
    assert not grow_matte(region, 0, round_boxes=True).any()


def test_a_crop_gives_a_small_mask_more_pixels_at_no_more_cost(debug):
    video, mask = np.zeros((1, 360, 640, 3), np.uint8), np.pad(BOX, ((0, 296), (544, 0)))

    def matte(margin):
        config = PipelineConfig(size=128, padding_mask_crop=margin)
        clip, timeline = MaskedVideo(video, mask, config, 16), loop.start.timeline.select([0])
        return clip.make_start(clip.size, timeline, debug, config).matte

    loop = loop_of(debug, paper_recipe())
    whole, cropped = matte(None), matte(16)
    assert cropped.numel() <= whole.numel()
    assert cropped.sum() > 10 * whole.sum()
