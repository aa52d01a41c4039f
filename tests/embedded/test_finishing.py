import numpy as np
import torch

from soundini import SoundEditor, load_preset
from soundini.config.presets import override
from soundini.paper.flow.pairs import FlowPairs
from soundini.sampling.finishing import carry_smoothly
from soundini.sampling.packs import load_pack
from soundini.sampling.windows.dispatch import refines


def test_smooth_values_move_with_the_scene_and_change_evenly():
    """Everything moves one pixel to the right, and the second keyframe is three times as bright."""
    flow = torch.zeros(4, 2, 6, 12)
    flow[:, 0] = 1
    seen = torch.ones(4, 1, 6, 12)
    known = torch.zeros(2, 1, 6, 12)
    known[0, ..., 2] = 1
    known[1, ..., 6] = 3
    out = carry_smoothly(known, (0, 4), FlowPairs(flow, -flow, seen, seen))
    assert torch.allclose(out.amax((1, 2, 3)), torch.tensor([1, 1.5, 2, 2.5, 3]))
    assert out[:, 0, 0].argmax(-1).tolist() == [2, 3, 4, 5, 6]


def test_after_the_last_keyframe_smooth_values_only_move():
    still = torch.zeros(3, 2, 6, 12)
    seen = torch.ones(3, 1, 6, 12)
    known = torch.rand(1, 3, 6, 12)
    out = carry_smoothly(known, (0,), FlowPairs(still, still, seen, seen))
    assert torch.allclose(out, known.expand(4, -1, -1, -1), atol=1e-5)


def test_only_a_prior_that_sees_and_hears_finishes_a_drawing(debug):
    pack, fast = load_pack(), load_preset("fast")
    assert refines(pack, fast)
    assert not refines(debug, fast)
    assert not refines(pack, load_preset("paper"))
    for setting in ("sampling.draft=0", "sampling.see=false", "sampling.condition=0"):
        assert not refines(pack, override(fast, [setting]))


def test_a_finished_drawing_is_close_to_the_drawing(clip, hiss):
    def edited(method):
        recipe = load_preset("fast").replace(method=method, effect__name="rain", region__size=32)
        editor = SoundEditor.from_pretrained()
        return editor(clip[:2], hiss, frame_rate=2, recipe=recipe).frames.astype(int)

    drawn = edited("drawn")
    assert 0 < np.abs(edited("soundini") - drawn).mean() < 0.5 * np.abs(drawn - clip[:2]).mean()
