"""The loop of VQGAN+CLIP, with a random network and a term that prefers red."""

import pytest
import torch

from soundini.models.vqgan import VQGANConfig, build_vqgan
from soundini.sampling.methods.vqgan_clip import optimise_codes

CONFIG = VQGANConfig(
    ch=8,
    ch_mult=(1, 2, 2),
    num_res_blocks=1,
    attn_resolutions=(),
    z_channels=16,
    embed_dim=4,
    n_embed=64,
    norm_groups=8,
    unit_codes=True,
)
SIZE = (18, 21)  # not a multiple of the cell size
STEPS = 4
MASK = torch.zeros(SIZE)
MASK[4:14, 5:17] = 1
MASK[4] *= 0.5


def blueness(frames):
    return (frames[:, 2] - frames[:, 0]).mean((1, 2))


def red(context):
    loss = blueness(context.x_in)
    return loss.sum(), {"red": loss}


@pytest.fixture(scope="module")
def vqgan():
    return build_vqgan(CONFIG, 1).eval().requires_grad_(False)


def scenes(*seeds):
    generators = (torch.Generator().manual_seed(seed) for seed in seeds)
    return torch.stack([torch.rand(3, *SIZE, generator=each) * 2 - 1 for each in generators])


def edit(vqgan, source, *, mask=MASK, iterations=STEPS, loss_of=lambda row: red):
    masks, seeds = mask.expand(len(source), 1, -1, -1), range(len(source))
    return list(optimise_codes(vqgan, source, masks, loss_of, seeds, iterations))


def test_nothing_changes_where_the_mask_is_zero(vqgan):
    source = scenes(0, 1)
    for step in edit(vqgan, source):
        assert torch.equal(step.x[..., MASK == 0], source[..., MASK == 0])
    assert ((step.x - source).abs().mean((1, 2, 3)) > 0.01).all()


def test_each_frame_has_its_loss_and_there_is_a_step_for_every_round_of_evaluations(vqgan):
    rows = []
    steps = edit(vqgan, scenes(*range(5)), loss_of=lambda row: rows.append(row) or red)
    assert rows == [0, 1, 2, 3, 4]
    assert [s.index for s in steps] == list(range(STEPS))
    assert {s.total for s in steps} == {STEPS}
    assert all(set(s.diagnostics) == {"red"} for s in steps)


def test_results_repeat_and_the_global_random_state_is_unchanged(vqgan):
    before = torch.get_rng_state()
    a, b = (edit(vqgan, scenes(0, 1))[-1].x for _ in range(2))
    assert torch.equal(a, b)
    assert torch.equal(torch.get_rng_state(), before)


def test_the_loss_falls_and_the_frame_turns_red(vqgan):
    steps = edit(vqgan, scenes(0), iterations=20)
    assert steps[-1].diagnostics["red"] < steps[0].diagnostics["red"] - 0.01
    assert blueness(steps[-1].x) < blueness(steps[0].x)


def test_a_frame_starts_from_the_one_before(vqgan, monkeypatch):
    """Two different scenes: after a tiny step, the second frame still looks like the first."""
    monkeypatch.setattr("soundini.sampling.methods.vqgan_clip._STEP", 1e-6)
    (first, second), (alone,) = (
        edit(vqgan, source, mask=torch.ones(SIZE), iterations=1)[-1].x
        for source in (scenes(0, 5), scenes(5))
    )
    assert (second - first).abs().mean() < 0.1 * (alone - first).abs().mean()
