import pytest
import torch
import torch.nn.functional as F
from torch import nn

from soundini.errors import ConfigError
from soundini.models.checkpoints.files import layout_of
from soundini_lab.metrics import CLASSES, I3D, pad_same


@pytest.fixture(scope="module")
def state():
    """Random weights with the right layout."""
    generator = torch.Generator().manual_seed(0)
    found = {}
    for key, shape in layout_of(I3D().state_dict()).items():
        draw = torch.randn(shape, generator=generator)
        if key.endswith(("running_var", "bn.weight")):
            found[key] = draw.abs() + 0.5
        else:
            fan = max(draw[0].numel(), 1) if draw.ndim > 1 else 1
            found[key] = draw * (2 / fan) ** 0.5 if draw.ndim > 1 else 0.1 * draw
    return found


def test_the_layout_is_that_of_the_published_network():
    layout = layout_of(I3D().state_dict())
    assert sum(key.endswith("conv3d.weight") for key in layout) == 58
    assert layout["Conv3d_1a_7x7.conv3d.weight"] == (64, 3, 7, 7, 7)
    assert layout["Mixed_4d.b2b.conv3d.weight"] == (64, 24, 3, 3, 3)
    assert layout["Mixed_5c.b1b.bn.running_var"] == (384,)
    assert layout["logits.conv3d.weight"] == (CLASSES, 1024, 1, 1, 1)
    assert layout["logits.conv3d.bias"] == (CLASSES,)
    assert not any(key.endswith("num_batches_tracked") for key in layout)


@pytest.mark.parametrize("size", [8, 9, 15, 224])
@pytest.mark.parametrize(("kernel", "stride"), [(7, 2), (3, 2), (3, 1), (2, 2), (1, 1)])
def test_padding_gives_as_many_positions_as_in_tensorflow(size, kernel, stride):
    x = torch.arange(float(size)).view(1, 1, 1, 1, size)
    padded = pad_same(x, (1, 1, kernel), (1, 1, stride))
    before, after = 0, padded.shape[-1] - size
    if after:
        before = int((padded[0, 0, 0, 0] == 1).nonzero()[0, 0]) - 1
        after -= before
    assert after - before in (0, 1)
    assert F.max_pool3d(padded, (1, 1, kernel), (1, 1, stride)).shape[-1] == -(-size // stride)


def test_a_clip_is_described_by_its_mean_logits(state):
    network = I3D()
    network.load_state_dict(state, assign=True)
    network.eval()
    clip = torch.rand(9, 3, 40, 56, generator=torch.Generator().manual_seed(1)) * 2 - 1
    found = network(clip)
    assert found.shape == (CLASSES,)
    assert torch.isfinite(found).all()
    assert not torch.allclose(network(clip.flip(0)), found), "time counts"
    assert not any(isinstance(m, nn.Dropout) or m.training for m in network.modules())
    with pytest.raises(ConfigError, match="at least 9 frames, not 8"):
        network(clip[:8])
