"""Train the VQGAN (Esser et al., arXiv 2012.09841) that the baseline VQGAN+CLIP paints with.

The first half of this file computes initial weights that suit a short training. The second half is the adversarial training.
"""

from collections.abc import Iterator
from pathlib import Path

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor, nn
from torch.func import functional_call

from soundini.base.files import write_atomically
from soundini.cli.files import strip, write_png
from soundini.models.arithmetic import pick_dtype
from soundini.models.perceptual import ImageNetDistance
from soundini.models.state_files import seeded
from soundini.models.vqgan import (
    CONFIG_FILE,
    VQGAN,
    WEIGHTS_FILE,
    Downsample,
    ResnetBlock,
    Upsample,
    VQGANConfig,
    build_vqgan,
    config_text,
    load_vqgan,
)
from soundini_lab.loop import Trainer, TrainStep, lr_factor, parameter_groups, write_half
from soundini_lab.photographs import LabelledImages
from soundini_lab.recipes import VqganRecipe

COLOURS = torch.tensor([[0.67, 0.67, 0.67], [3.3, 0.0, -3.3], [-4.0, 8.0, -4.0]])
"""Matrix that converts RGB to lightness and two opponent colours, which have about the same variance in photographs."""

_INITIAL_BIAS = 1.0
"""Size of the initial biases, about half of the signal. With them, group norms preserve an image's mean."""


_RIDGE = 1e-3
"""Ridge penalty for fitting the last convolution, relative to the features' mean variance."""


@torch.no_grad()
def _initialise_as_averages(vqgan: VQGAN, crops: Tensor, seed: int = 0) -> None:
    """Initialise a VQGAN to reproduce the mean colour of the image patch under each latent.

    Residual branches are initially zero, and the layers between them are rotations of averages. Latents are the scaled principal
    components of the encoder's output for some crops, and the last convolution is fitted to these crops.

    After a short training from the usual random weights, all codes would be greys, because lightness dominates hue and the norms
    remove an image's mean.

    Args:
        crops: images ``[N, 3, H, W]`` in [-1, 1].
    """
    generator = torch.Generator().manual_seed(seed)
    for module in vqgan.modules():
        if isinstance(module, ResnetBlock):
            _set_weights(module.conv2, torch.zeros(()))
            if module.nin_shortcut is not None:
                _set_weights(module.nin_shortcut, _rotation(module.nin_shortcut, generator))
        elif isinstance(module, Downsample):
            kernel = torch.zeros(1, 1, 3, 3)
            kernel[..., :2, :2] = 0.25
            _set_weights(module.conv, _rotation(module.conv, generator) * kernel)
        elif isinstance(module, Upsample):
            _set_weights(module.conv, F.pad(_rotation(module.conv, generator), (1, 1, 1, 1)))
    for mid in (vqgan.encoder.mid, vqgan.decoder.mid):
        mid.attn_1.proj_out.weight.zero_()
    first = vqgan.encoder.conv_in
    rotation = nn.init.orthogonal_(torch.empty(first.out_channels, 3), generator=generator)
    _set_weights(
        first, 0.3 * first.weight + F.pad((rotation @ COLOURS)[..., None, None], (1, 1, 1, 1))
    )
    for conv in (first, vqgan.decoder.conv_in):
        assert conv.bias is not None
        conv.bias.copy_(
            _INITIAL_BIAS * (2 * torch.randint(2, conv.bias.shape, generator=generator) - 1)
        )
    for conv in (vqgan.encoder.conv_out, vqgan.decoder.conv_in):
        conv.weight.copy_(F.pad(_rotation(conv, generator), (1, 1, 1, 1)))
    scale = vqgan.config.z_channels**0.5 / 2
    _set_weights(vqgan.post_quant_conv, scale * _rotation(vqgan.post_quant_conv, generator))
    _latents_as_components(vqgan, crops)
    _fit_last(vqgan, crops)


def _latents_as_components(vqgan: VQGAN, crops: Tensor) -> None:
    """Set the encoder's last layer so that latents are centred and scaled principal components."""
    outputs = vqgan.encoder(crops).movedim(1, -1).flatten(0, -2)
    mean = outputs.mean(0)
    _, singular_values, components = torch.linalg.svd(outputs - mean, full_matrices=False)
    count = vqgan.config.embed_dim
    scale = (singular_values[:count] * singular_values[0]).clamp_min(1e-6).rsqrt()
    matrix = scale[:, None] * components[:count]
    _set_weights(vqgan.quant_conv, matrix[..., None, None], -matrix @ mean)


def _fit_last(vqgan: VQGAN, crops: Tensor) -> None:
    """Fit the last convolution to the crops, by ridge regression."""
    last = vqgan.decoder.conv_out
    inputs: list[Tensor] = []
    hook = last.register_forward_pre_hook(lambda _, arguments: inputs.append(arguments[0]))
    vqgan.decode(vqgan.encode(crops))
    hook.remove()
    features = inputs[0].movedim(1, -1).flatten(0, -2)
    colours = crops.movedim(1, -1).flatten(0, -2)
    mean_feature = features.mean(0)
    mean_colour = colours.mean(0)
    features = features - mean_feature
    covariance = features.T @ features
    covariance.diagonal().add_(_RIDGE * covariance.diagonal().mean())
    matrix = torch.linalg.solve(covariance, features.T @ (colours - mean_colour)).T
    bias = mean_colour - matrix @ mean_feature
    _set_weights(last, F.pad(matrix[..., None, None], (1, 1, 1, 1)), bias)


def _rotation(conv: nn.Conv2d, generator: torch.Generator) -> Tensor:
    """Create a random semi-orthogonal kernel, ``[out, in, 1, 1]``."""
    matrix = torch.empty(conv.out_channels, conv.in_channels)
    return nn.init.orthogonal_(matrix, generator=generator)[..., None, None]


def _set_weights(conv: nn.Conv2d, weight: Tensor, bias: Tensor | None = None) -> None:
    assert conv.bias is not None
    conv.weight.copy_(weight)
    conv.bias.copy_(torch.zeros(()) if bias is None else bias)


_NORM_GROUPS = 2
"""Groups of the norms. With the authors' 32, groups of a small network would have few channels, and lose an image's colour."""

_USAGE_DECAY = 0.9
"""Decay of the running average of a code's uses per step."""

_MIN_USAGE = 0.03
"""Minimum uses per step. A code that is used less is dead, and is replaced."""

_COLOUR_BLOCK_SIDE = 4
"""Side in pixels of the squares over which colours are averaged."""

_INITIAL_CROPS = 64
"""Number of crops from which the initial weights are computed."""

_SAMPLE_CROPS = 8

_MAX_BALANCE = 1e4
"""Upper limit for the factor that balances the discriminator's gradient."""

_DISCRIMINATOR_LAYERS = 3
_LEAKY_SLOPE = 0.2
_DISCRIMINATOR_GROUPS = 8


def make_vqgan(
    data: Path, start: Path | None, recipe: VqganRecipe, run: Path, output: Path
) -> Iterator[TrainStep]:
    """Train a new VQGAN, or the one in the folder ``start``, on a data folder, and write it to a folder."""
    images = LabelledImages(data, recipe.evenness)
    vqgan = new_vqgan(images, recipe) if start is None else load_vqgan(start)
    yield from train_vqgan(vqgan, images, recipe, run)
    write_half(vqgan.state_dict(), output / WEIGHTS_FILE)
    write_atomically(output / CONFIG_FILE, config_text(vqgan.config))


def new_vqgan(images: LabelledImages, recipe: VqganRecipe) -> VQGAN:
    """Create a VQGAN, with initial weights from some crops.

    It has no attention, and codes of unit length. With short codes of unit length (ViT-VQGAN, arXiv 2110.04627), the whole
    codebook stays in use even for little data.
    """
    config = VQGANConfig(
        ch=recipe.ch,
        ch_mult=recipe.ch_mult,
        num_res_blocks=recipe.num_res_blocks,
        attn_resolutions=(),
        z_channels=recipe.ch * recipe.ch_mult[-1],
        embed_dim=recipe.embed_dim,
        n_embed=recipe.n_embed,
        resolution=recipe.size,
        norm_groups=_NORM_GROUPS,
        unit_codes=True,
    )
    vqgan = build_vqgan(config, recipe.seed)
    crops = _crops(images, recipe, _INITIAL_CROPS, np.random.default_rng(recipe.seed))
    _initialise_as_averages(vqgan, crops, recipe.seed)
    return vqgan


def _crops(
    images: LabelledImages, recipe: VqganRecipe, count: int, rng: np.random.Generator
) -> Tensor:
    return images.crops(count, recipe.size, recipe.weights, rng, recipe.min_crop)


class AdversarialVQGAN(nn.Module):
    """A VQGAN with its discriminator, and the usage of its codes."""

    usage: Tensor

    def __init__(self, vqgan: VQGAN, discriminator: PatchDiscriminator) -> None:
        super().__init__()
        self.vqgan = vqgan
        self.discriminator = discriminator
        self.register_buffer("usage", torch.zeros(vqgan.config.n_embed))

    @torch.no_grad()
    def count(self, indices: Tensor) -> None:
        uses = torch.bincount(indices.flatten(), minlength=len(self.usage))
        self.usage.lerp_(uses.to(self.usage), 1 - _USAGE_DECAY)

    @torch.no_grad()
    def revive(self, latents: Tensor, rng: np.random.Generator) -> int:
        """Replace dead codes with random latents. Return their number.

        Otherwise they would never be used again (Dhariwal et al., arXiv 2005.00341).
        """
        dead = torch.nonzero(self.usage < _MIN_USAGE).flatten()
        rows = latents.movedim(1, -1).flatten(0, -2)
        chosen = torch.from_numpy(rng.integers(len(rows), size=len(dead)))
        self.vqgan.quantize.embedding.weight[dead] = rows[chosen].to(self.usage)
        self.usage[dead] = 1.0
        return len(dead)

    def used(self) -> Tensor:
        """Compute the fraction of the codebook that is in use."""
        return (self.usage >= _MIN_USAGE).float().mean()

    def perplexity(self) -> Tensor:
        return torch.special.entr(self.usage / self.usage.sum().clamp_min(1)).sum().exp()


def train_vqgan(
    vqgan: VQGAN, images: LabelledImages, recipe: VqganRecipe, run: Path
) -> Iterator[TrainStep]:
    """Train a VQGAN, and write sample images beside each checkpoint."""
    with seeded(recipe.seed):
        discriminator = PatchDiscriminator(recipe.discriminator_width)
    networks = AdversarialVQGAN(vqgan, discriminator).train().requires_grad_(True)
    rates = [(vqgan, recipe.lr), (discriminator, recipe.lr * recipe.discriminator_lr)]
    optimizer = torch.optim.AdamW(parameter_groups(rates), betas=(0.9, 0.99), weight_decay=0.0)
    trainer = Trainer(networks, optimizer, recipe, run, recipe.steps)
    perceptual, dtype = ImageNetDistance(), pick_dtype(recipe.dtype, torch.device("cpu"))
    samples = _crops(images, recipe, _SAMPLE_CROPS, np.random.default_rng(recipe.seed))
    for step in trainer.steps:
        rng = np.random.default_rng((recipe.seed, step))
        crops = _crops(images, recipe, recipe.batch, rng)
        with torch.autocast("cpu", torch.bfloat16, enabled=dtype is not None):
            loss, metrics = adversarial_loss(networks, perceptual, crops, recipe, step, rng)
        factor = lr_factor(step, recipe.steps, warmup=recipe.warmup, decay=recipe.decay)
        event = trainer.learn(step, loss, factor, metrics)
        if event.is_saved:
            _write_samples(run / f"samples-{event.step:06d}.png", trainer.average.vqgan, samples)
        yield event
    trainer.finish()


def adversarial_loss(
    networks: AdversarialVQGAN,
    perceptual: ImageNetDistance,
    crops: Tensor,
    recipe: VqganRecipe,
    step: int,
    rng: np.random.Generator,
) -> tuple[Tensor, dict[str, Tensor]]:
    """Compute the loss of the VQGAN and the discriminator.

    L = L1 + perceptual + colour + |sg(z) - e|^2 + beta |z - sg(e)|^2 + lambda · (-D(x')) + hinge(D(x), D(sg(x'))). lambda
    balances the gradients in the last layer (section 3.1 of the paper). The first D(x') has no gradient in the discriminator's
    weights, and the hinge loss has none in the VQGAN.

    Returns:
        The loss, and its parts and other metrics by name.
    """
    vqgan = networks.vqgan
    discriminator = networks.discriminator
    z = vqgan.encode(crops)
    is_quantised = step >= recipe.quantise_from
    if is_quantised and step < recipe.steps * (1 - recipe.decay):
        networks.revive(z.detach(), rng)
    codes, indices = vqgan.quantize(z)
    if is_quantised:
        networks.count(indices)
    decoded = vqgan.decode(z + (codes - z).detach() if is_quantised else z)
    l1 = (decoded - crops).abs().mean()
    perceptual_loss = perceptual(decoded, crops).mean()
    codebook = (z.detach() - codes).square().sum(1).mean()
    commitment = (z - codes.detach()).square().sum(1).mean()
    colour = colour_distance(decoded, crops)
    reconstruction = loss = l1 + recipe.perceptual * perceptual_loss + recipe.colour * colour
    if is_quantised:
        loss = loss + recipe.codebook * (codebook + recipe.commitment * commitment)
    metrics = {"l1": l1, "colour": colour, "perceptual": perceptual_loss, "codebook": codebook}
    metrics |= {"used": networks.used(), "perplexity": networks.perplexity()}
    g_loss = weight = discriminator_loss = torch.zeros(())
    if step >= recipe.discriminator_from:
        frozen = {name: value.detach() for name, value in discriminator.named_parameters()}
        g_loss = -functional_call(discriminator, frozen, (decoded,)).mean()
        # an untrained discriminator would only do harm
        rise = min(1.0, (step - recipe.discriminator_from) / recipe.discriminator_rise)
        factor = recipe.adversarial * rise
        weight = factor * balance(reconstruction, g_loss, vqgan.decoder.conv_out.weight)
        discriminator_loss = hinge(discriminator(crops), discriminator(decoded.detach()))
        loss = loss + weight * g_loss + discriminator_loss
    return loss, metrics | {"fooled": g_loss, "discriminator": discriminator_loss, "lambda": weight}


def colour_distance(a: Tensor, b: Tensor) -> Tensor:
    """Compute the difference in lightness and hue of small squares.

    Photographs vary much more in lightness than in hue. So the L1 loss hardly depends on hue, and a short training with it alone
    gives grey images.
    """
    means = F.avg_pool2d(a - b, _COLOUR_BLOCK_SIDE)[:, None]
    return (COLOURS.to(a)[..., None, None] * means).sum(2).abs().mean()


def balance(reconstruction: Tensor, g_loss: Tensor, last: Tensor) -> Tensor:
    """Compute the adaptive weight of the generator loss: the ratio of the two losses' gradient norms for the weights ``last``."""
    norms = [
        torch.autograd.grad(loss, last, retain_graph=True)[0].norm()
        for loss in (reconstruction, g_loss)
    ]
    return (norms[0] / (norms[1] + 1e-4)).clamp(0, _MAX_BALANCE).detach()


def _write_samples(path: Path, vqgan: VQGAN, crops: Tensor) -> None:
    """Write a row of crops above their reconstructions."""
    rows = torch.stack([crops, vqgan(crops).clamp(-1, 1)])
    pixels = ((rows + 1) * 127.5).round().byte().movedim(2, 4).numpy()
    write_png(path, strip([list(row) for row in pixels]))


class PatchDiscriminator(nn.Module):
    """A PatchGAN discriminator (arXiv 1611.07004) with group norms, so that an image's score does not depend on the batch.

    Args:
        width: channels of the first layer, a multiple of 8. Each further layer has twice as many.
    """

    def __init__(self, width: int) -> None:
        super().__init__()
        parts: list[nn.Module] = []
        channels = 3
        for index in range(_DISCRIMINATOR_LAYERS):
            out = width * 2**index
            parts.append(nn.Conv2d(channels, out, 4, stride=2, padding=1))
            if index:
                parts.append(nn.GroupNorm(_DISCRIMINATOR_GROUPS, out))
            parts.append(nn.LeakyReLU(_LEAKY_SLOPE))
            channels = out
        self.layers = nn.Sequential(*parts, nn.Conv2d(channels, 1, 4, padding=1))

    def forward(self, x: Tensor) -> Tensor:
        """Score each patch, higher for photographs, ``[B, 1, h, w]``."""
        return self.layers(x).float()


def hinge(real: Tensor, fake: Tensor) -> Tensor:
    return 0.5 * (F.relu(1 - real).mean() + F.relu(1 + fake).mean())
