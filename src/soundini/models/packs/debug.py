"""The pack ``debug``: tiny networks with random weights, which run every part of an edit within a second."""

import torch
import torch.nn.functional as F
from torch import nn

from soundini.method.schedule import NoiseSchedule
from soundini.models.flow.dis import DISFlow
from soundini.models.joint.embedded import EmbeddedJointSpace, SoundHead, SoundNetwork
from soundini.models.pack import DEBUG_CLASSES
from soundini.models.packs.pack import ModelPack
from soundini.models.priors.denoiser import UNetDenoiser
from soundini.models.priors.slim import SlimUNet
from soundini.models.state_files import seeded

_EMBEDDING_LENGTH = 32


class _TinyTower(nn.Linear):
    """A linear layer on an image averaged to 8x8 cells."""

    def forward(self, x: torch.Tensor) -> torch.Tensor:
        return super().forward(F.adaptive_avg_pool2d(x, 8).flatten(1))


@torch.no_grad()
def _respond_to_loudness(network: SoundNetwork, head: SoundHead) -> None:
    """Make a random sound encoder respond to loudness: zero its biases, scale up its weights, and use only the mean features."""
    for conv in network.convs:
        assert isinstance(conv, nn.Conv2d)
        assert conv.bias is not None
        conv.bias.zero_()
        conv.weight.mul_(2.4)
    head.weight[:, network.width :] = 0
    head.weight.mul_(100)


def debug_pack(device: torch.device | str = "cpu") -> ModelPack:
    with seeded(0):
        unet = SlimUNet((16, 16), (1, 1), channels=3)
        for layer in unet.modules():
            if isinstance(layer, nn.Conv2d):
                layer.reset_parameters()  # some are initialised to zero, and would output 0
        network = SoundNetwork((4, 4, 8, 16))
        image_tower = _TinyTower(3 * 8 * 8, _EMBEDDING_LENGTH)
        head = SoundHead(len(DEBUG_CLASSES), network.width)
        directions = torch.linalg.qr(torch.randn(_EMBEDDING_LENGTH, len(DEBUG_CLASSES))).Q.T
    _respond_to_loudness(network, head)
    prototypes = dict[str, torch.Tensor](zip(DEBUG_CLASSES, directions, strict=True))
    joint = EmbeddedJointSpace(image_tower, network, head, prototypes=prototypes, image_size=32)
    schedule = NoiseSchedule.cosine()
    prior = UNetDenoiser(unet, schedule, prediction_type="v_prediction", stride=unet.stride)
    return ModelPack("debug", None, joint.to(device), DISFlow(), denoiser=prior.to(device))
