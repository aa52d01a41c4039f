"""The settings of a recipe reach the loop, or are refused."""

from functools import cache

import numpy as np
import pytest

import media_factory as make
from soundini import ConfigError, SoundEditor, load_preset
from soundini.config.presets import override
from soundini.sampling.pipeline.config import PipelineConfig

FRAMES = np.stack(make.moving_frames(2, (32, 32)))
SOUND = np.random.default_rng(0).normal(0, 0.1, 8000)
MASK = np.pad(np.ones((24, 24)), 4)


@pytest.fixture(scope="module")
def edit(debug):
    @cache
    def frames(*settings):
        few = ["sampling.steps=3", "region.size=32", "sampling.noise=shared", *settings]
        recipe = override(load_preset("fast"), few)
        return SoundEditor(debug)(
            FRAMES, SOUND, mask=MASK, sample_rate=16_000, recipe=recipe
        ).frames

    return frames


@pytest.mark.long
@pytest.mark.parametrize(
    "settings",
    [
        ["sampling.method=ddim"],
        ["sampling.method=ddim", "sampling.method=lcm"],
        ["sampling.method=ddim", "sampling.eta=1"],
        ["sampling.noise=independent"],
        ["guidance.gradient=fast"],
        ["guidance.limit=0.01"],
    ],
    ids=lambda settings: settings[-1],
)
def test_a_setting_changes_the_frames(edit, settings):
    assert np.abs(edit(*settings) / 1 - edit(*settings[:-1]))[:, MASK > 0].mean() > 0.5


@pytest.mark.parametrize(
    ("setting", "said"),
    [
        ("sampling.cfg_scale=3", "reads no text; leave sampling.cfg_scale out"),
        ("sampling.class_label=2", "knows no classes; leave sampling.class_label out"),
        ("sampling.eta=1", "does not read sampling.eta"),
    ],
)
def test_a_setting_that_nothing_reads_is_refused(edit, setting, said):
    with pytest.raises(ConfigError, match=said):
        edit(setting)


def test_the_preset_paper_turns_every_aid_off(debug):
    config = PipelineConfig.for_file(load_preset("paper"), debug)
    switches = {name for name, value in config if value is True}
    assert switches == {"shared_start", "exact_gradient", "hold_region"}
    assert config.replace(size=256, hold_region=False) == PipelineConfig()
    assert not (config.views.local)
    assert not (config.views.shared)
