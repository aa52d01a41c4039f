"""A tiny random U-Net of diffusers, as the packs of users have one. It takes frames that are unshuffled by 2."""

from soundini.models.priors.adm import unet_class
from soundini.models.state_files import seeded


def tiny_unet(in_channels=12):
    with seeded(0):
        return unet_class()(
            sample_size=32,
            in_channels=in_channels,
            out_channels=12,
            layers_per_block=1,
            block_out_channels=(16, 16),
            down_block_types=("DownBlock2D", "DownBlock2D"),
            up_block_types=("UpBlock2D", "UpBlock2D"),
            norm_num_groups=4,
        )
