"""Train the scene parser, which gives each pixel of a frame a *part*, such as sky, ground or person.

It learns from photographs with label maps. A *figure* is a person, an animal or a vehicle. When a trained parser is fine-tuned,
a frozen copy of it is the *teacher* for pixels without a label.
"""

from collections.abc import Iterable, Iterator
from copy import deepcopy
from functools import cached_property
from itertools import pairwise
from pathlib import Path

import cv2
import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor, nn
from torch.func import functional_call

from soundini.errors import MediaError
from soundini.models.perceptual import (
    SCALE_CHANNELS,
    EfficientNetFeatures,
    imagenet_classifier,
)
from soundini.models.state_files import load_weights, naming, read_state, seeded
from soundini.scene.parser import WEIGHTS_FILE
from soundini.scene.parts import FOREGROUND, PARTS
from soundini_lab.loop import Trainer, TrainStep, lr_factor, parameter_groups, write_half
from soundini_lab.recipes import SceneRecipe

UNKNOWN = 255
"""Label of pixels with unknown content."""

NO_FIGURE = 254
"""Label of pixels that show no person, animal or vehicle, but whose part is unknown."""

DECODER_CHANNELS = 64
OUTLINE_CHANNELS = 16

_LABELS_SUFFIX = "_labels.png"
_FROZEN_STAGES = 3
"""Number of the backbone's stages, up to stride 8, that keep their ImageNet weights. This halves the time."""
_FIGURE_PARTS = [PARTS.index(part) for part in FOREGROUND]
_SCENERY_PARTS = [number for number in range(len(PARTS)) if number not in _FIGURE_PARTS]
_OUTLINE_WEIGHT = 5.0
"""Additional weight of pixels near the outline of a figure."""
_CROP_SIDE = (0.52, 1.25)
"""Range of the side of a crop, as a share of the photograph's shorter side."""
_OUTLINE_KERNEL_SIZE = 7
"""Kernel size in output pixels. Narrower unlabelled strips are uncertain outlines, and get no target from the teacher."""
_MIN_FIGURE_PIXELS = 4000
_PASTED_SIDE = (0.15, 0.7)
"""Range of the longer side of a pasted figure, as a share of the crop's."""


class SceneNetwork(nn.Module):
    """The network of :class:`soundini.scene.parser.SceneParser`, for training.

    The decoder adds up features of strides 32 to 4, from coarse to fine. The mean of the coarsest features over the image gives
    each pixel the context of the scene. A narrow last stage corrects the outlines at stride 2.
    """

    def __init__(self, parts: int) -> None:
        super().__init__()
        self.backbone = EfficientNetFeatures()
        finest, *skips, deepest = SCALE_CHANNELS
        self.top = _Normed(nn.Conv2d(deepest, DECODER_CHANNELS, 1, bias=False))
        self.context = nn.Conv2d(deepest, DECODER_CHANNELS, 1)
        self.skips = nn.ModuleList(nn.Conv2d(skip, DECODER_CHANNELS, 1) for skip in skips)
        self.mixes = nn.ModuleList(_separable(DECODER_CHANNELS, 5) for _ in skips)
        self.last = nn.Conv2d(DECODER_CHANNELS, parts, 1)
        self.outline = _Outline(finest, parts)

    @classmethod
    def load(cls, folder: Path) -> SceneNetwork:
        """Load the weights in a folder with ``scene.safetensors``. If the outline stage is missing, it starts at zero."""
        path = folder / WEIGHTS_FILE
        state = {name: value.float() for name, value in read_state(path).items()}
        with seeded(0):
            network = cls(len(PARTS))
        with naming(path):
            state = network.outline.state_dict(prefix="outline.") | state
            load_weights(network, state, "this version's scene parser")
        return network

    def forward(self, frames: Tensor) -> Tensor:
        """Compute logits ``[B, parts, H/2, W/2]`` of frames ``[B, 3, H, W]`` in [-1, 1], whose sides are multiples of 32."""
        return self.decode(self.early(frames))

    def early(self, frames: Tensor) -> list[Tensor]:
        """Return the features at strides 2, 4 and 8, which training does not change."""
        x = _run_folded(
            [self.backbone.conv_stem, self.backbone.bn1, nn.ReLU6(inplace=True)], frames
        )
        return _stage_outputs(list(self.backbone.blocks)[:_FROZEN_STAGES], x)

    def decode(self, early: list[Tensor]) -> Tensor:
        """Compute the logits from the result of :meth:`early`."""
        _, middle, _, deepest = _stage_outputs(
            list(self.backbone.blocks)[_FROZEN_STAGES:], early[-1]
        )
        finest, *features = *early, middle
        x = self.top(deepest) + self.context(deepest.mean((2, 3), keepdim=True))
        for level in reversed(range(len(features))):
            x = self.mixes[level](_upsampled(x) + self.skips[level](features[level]))
        return _upsampled(self.last(x)) + self.outline(x, finest)


class _Outline(nn.Module):
    """Corrections of the logits from the backbone's finest features. They begin at zero."""

    def __init__(self, finest: int, parts: int) -> None:
        super().__init__()
        self.narrow = nn.Conv2d(DECODER_CHANNELS, OUTLINE_CHANNELS, 1)
        self.skip = _Normed(nn.Conv2d(finest, OUTLINE_CHANNELS, 1, bias=False))
        self.mix = _separable(OUTLINE_CHANNELS, 3)
        self.last = nn.Conv2d(OUTLINE_CHANNELS, parts, 1)
        for weights in self.last.parameters():
            nn.init.zeros_(weights)

    def forward(self, decoded: Tensor, finest: Tensor) -> Tensor:
        return self.last(self.mix(_upsampled(self.narrow(decoded)) + self.skip(finest)))


def _upsampled(x: Tensor) -> Tensor:
    return F.interpolate(x, scale_factor=2.0, mode="bilinear", align_corners=False)


def _separable(width: int, side: int) -> nn.Module:
    depthwise = nn.Conv2d(width, width, side, padding=side // 2, groups=width, bias=False)
    return nn.Sequential(_Normed(depthwise), _Normed(nn.Conv2d(width, width, 1, bias=False)))


class _Normed(nn.Sequential):
    """A convolution, batch norm and ReLU."""

    def __init__(self, convolution: nn.Conv2d) -> None:
        super().__init__(
            convolution, nn.BatchNorm2d(convolution.out_channels), nn.ReLU(inplace=True)
        )

    def forward(self, x: Tensor) -> Tensor:
        return super().forward(x) if self.training else _run_folded(self, x)


def _stage_outputs(stages: Iterable[nn.Module], x: Tensor) -> list[Tensor]:
    """Run stages of the backbone by :func:`_run_folded`, and return the output of each."""
    outputs = []
    for stage in stages:
        first, *residual = stage.children()
        x = _run_folded(first.children(), x)
        for block in residual:
            x = x + _run_folded(block.children(), x)
        outputs.append(x)
    return outputs


def _run_folded(layers: Iterable[nn.Module], x: Tensor) -> Tensor:
    """Apply layers, and fold into each convolution the frozen batch norm after it. This saves a fifth of a step on a CPU."""
    remaining = iter(layers)
    for layer in remaining:
        if isinstance(layer, nn.Conv2d):
            norm = next(remaining)
            assert isinstance(norm, nn.BatchNorm2d)
            scale = norm.weight.detach() * (norm.get_buffer("running_var") + norm.eps).rsqrt()
            bias = norm.bias - norm.get_buffer("running_mean") * scale
            weight = layer.weight * scale[:, None, None, None]
            x = functional_call(layer, {"weight": weight, "bias": bias}, (x,))
        else:
            x = layer(x)
    return x


class LabelledScenes:
    """Photographs with a label for every pixel, in memory.

    Args:
        folder: folder with a ``NAME_labels.png`` for every photograph ``NAME.jpg``, with the same size and one channel. Its
            values are indices in :data:`soundini.scene.parts.PARTS`, :data:`NO_FIGURE` or :data:`UNKNOWN`.
    """

    def __init__(self, folder: Path) -> None:
        self._scenes: list[tuple[np.ndarray, np.ndarray]] = []
        for path in sorted(folder.rglob(f"*{_LABELS_SUFFIX}")):
            image = cv2.imread(str(path).removesuffix(_LABELS_SUFFIX) + ".jpg")
            labels = cv2.imread(str(path), cv2.IMREAD_GRAYSCALE)
            if image is None or labels is None or image.shape[:2] != labels.shape:
                raise MediaError("{file} needs a photograph of the same name and size", file=path)
            self._scenes.append((cv2.cvtColor(image, cv2.COLOR_BGR2RGB), labels))
        if not self._scenes:
            raise MediaError(
                "{folder} has no NAME.jpg with a NAME_labels.png next to it", folder=folder
            )

    @cached_property
    def _figures(self) -> list[np.ndarray]:
        return [figure for scene in self._scenes for figure in _whole_figures(*scene)]

    def crops(
        self, count: int, size: int, rng: np.random.Generator, pasted: float = 0.0
    ) -> tuple[Tensor, Tensor]:
        """Draw random crops, augmented by rotation, blur and light.

        Args:
            pasted: mean number of figures from other photographs in a crop.

        Returns:
            Images ``[B, 3, S, S]`` in [-1, 1], and labels ``[B, S, S]``.
        """
        chosen = (self._scenes[rng.integers(len(self._scenes))] for _ in range(count))
        crops = [_crop(*scene, size, rng) for scene in chosen]
        if pasted and self._figures:
            for crop in crops:
                for number in rng.integers(len(self._figures), size=rng.poisson(pasted)):
                    _paste(self._figures[number], *crop, rng)
        images = np.stack([_vary_light(_vary_blur(image, rng), rng) for image, _ in crops])
        labels = np.stack([labels for _, labels in crops])
        return torch.from_numpy(images).movedim(-1, 1) * 2 - 1, torch.from_numpy(labels).long()


def _whole_figures(image: np.ndarray, labels: np.ndarray) -> Iterator[np.ndarray]:
    """Cut out the large people, animals and vehicles that do not touch the border.

    Yields:
        ``uint8 [h, w, 4]``: the colours, and the labels, which are unknown around the figure.
    """
    solid = np.isin(labels, _FIGURE_PARTS).astype(np.uint8)
    _, components, boxes, _ = cv2.connectedComponentsWithStats(solid)
    cut_off = np.concatenate([components[0], components[-1], components[:, 0], components[:, -1]])
    for number, (left, top, width, height, area) in enumerate(boxes[1:], 1):
        if area >= _MIN_FIGURE_PIXELS and number not in cut_off:
            box = np.s_[top : top + height, left : left + width]
            yield np.dstack([image[box], np.where(components[box] == number, labels[box], UNKNOWN)])


def _paste(
    figure: np.ndarray, image: np.ndarray, labels: np.ndarray, rng: np.random.Generator
) -> None:
    """Paste a figure into a square crop, in place (Ghiasi et al., CVPR 2021)."""
    side = len(labels)
    scale = side * np.exp(rng.uniform(*np.log(_PASTED_SIDE))) / max(figure.shape[:2])
    height, width = (max(1, round(scale * length)) for length in figure.shape[:2])
    figure = figure[:, :: rng.choice((-1, 1))]
    parts = cv2.resize(figure[..., 3], (width, height), interpolation=cv2.INTER_NEAREST_EXACT)
    rgba = np.dstack([figure[..., :3] / np.float32(255), figure[..., 3] != UNKNOWN])
    rgba = cv2.resize(rgba, (width, height), interpolation=cv2.INTER_AREA)
    top = rng.integers((side - height) // 3, side - height)
    left = rng.integers(side - width)
    box = np.s_[top : top + height, left : left + width]
    image[box] += rgba[..., 3:] * (rgba[..., :3] - image[box])
    labels[box] = np.where(parts == UNKNOWN, labels[box], parts)


def _crop(
    image: np.ndarray, labels: np.ndarray, size: int, rng: np.random.Generator
) -> tuple[np.ndarray, np.ndarray]:
    """Crop a random square, slightly rotated and stretched.

    Half of the crops are flipped. The photograph is mirrored to the left and right, and unknown above and below.
    """
    extent = np.array(labels.shape[::-1])
    side = extent.min() * np.exp(rng.uniform(*np.log(_CROP_SIDE)))
    angle = 0.05 * rng.normal()
    flip = rng.choice((-1, 1))
    rotation = np.array([[np.cos(angle), -np.sin(angle)], [np.sin(angle), np.cos(angle)]])
    matrix = side / size * rotation @ np.diag((flip, rng.uniform(0.9, 1.1)))
    centre = extent / 2 + rng.uniform(-0.5, 0.5, 2) * np.abs(extent - side)
    affine = np.column_stack((matrix, centre - matrix @ np.full(2, size / 2)))
    nearest = cv2.INTER_NEAREST | cv2.WARP_INVERSE_MAP
    linear = cv2.INTER_LINEAR | cv2.WARP_INVERSE_MAP
    crop, crop_labels = (
        cv2.warpAffine(image, affine, (size, size), flags=flags, borderMode=cv2.BORDER_REFLECT)
        for image, flags in ((image, linear), (labels, nearest))
    )
    rows = np.tensordot(affine[1, 1::-1], np.indices((size, size)), 1) + affine[1, 2]
    beyond = (rows < -0.5) | (rows > len(labels) - 0.5)
    crop[beyond], crop_labels[beyond] = 0, UNKNOWN
    return crop.astype(np.float32) / 255, crop_labels


def _vary_blur(image: np.ndarray, rng: np.random.Generator) -> np.ndarray:
    """Defocus one image in eight, and add motion blur to another."""
    kind = rng.integers(8)
    if kind == 0:
        return cv2.GaussianBlur(image, (0, 0), rng.uniform(0.5, 2))
    if kind == 1:
        length = int(rng.integers(3, 12))
        line = np.zeros((length, length), np.float32)
        line[length // 2] = 1
        rotation = cv2.getRotationMatrix2D((length // 2, length // 2), rng.uniform(0, 180), 1)
        line = cv2.warpAffine(line, rotation, (length, length))
        return cv2.filter2D(image, -1, line / line.sum())
    return image


def _vary_light(image: np.ndarray, rng: np.random.Generator) -> np.ndarray:
    """Vary light and saturation. Some images get dark or noisy."""
    saturation = rng.choice((1, 1, 1, rng.uniform(0, 1.3)))
    gains = rng.uniform(0.85, 1.15, 3)
    if rng.random() < 0.15:
        gains *= rng.uniform(0.1, 0.6) * np.array((0.85, 0.95, 1.1))
    image = cv2.transform(image, saturation * np.eye(3) + (1 - saturation) / 3).clip(0, 1)
    image = cv2.transform(cv2.pow(image, rng.uniform(0.7, 1.4)), np.diag(gains))
    if rng.random() < 0.2:
        image += rng.uniform(0.01, 0.05) * rng.standard_normal(image.shape, np.float32)
    return image.clip(0, 1)


def make_parser(
    data: Path, start: Path | None, recipe: SceneRecipe, run: Path, output: Path
) -> Iterator[TrainStep]:
    """Train a scene parser on a folder of photographs, and write it to a folder.

    The backbone's batch norms keep their statistics from ImageNet.

    Args:
        start: folder of a parser to fine-tune, which keeps all its statistics; or None for a backbone from ImageNet.
    """
    scenes = LabelledScenes(data)
    if is_trained := start is not None:
        network = SceneNetwork.load(start)
    else:
        with seeded(recipe.seed):
            network = SceneNetwork(len(PARTS))
        network.backbone.load_state_dict(imagenet_classifier().state_dict(), strict=False)
    network.train(not is_trained).to(memory_format=torch.channels_last)  # pyright: ignore[reportCallIssue]
    backbone = network.backbone.eval()
    backbone.conv_stem.requires_grad_(False)
    backbone.bn1.requires_grad_(False)
    backbone.blocks[:_FROZEN_STAGES].requires_grad_(False)  # pyright: ignore[reportIndexIssue]
    teacher = None
    if is_trained:
        teacher = deepcopy(network).requires_grad_(False)
        for layer, norm in pairwise(network.modules()):
            # Freeze the depthwise convolutions: they have few weights, but their gradients take a quarter of a step's time.
            if isinstance(layer, nn.Conv2d) and layer.groups > OUTLINE_CHANNELS:
                layer.requires_grad_(False)
                norm.requires_grad_(False)
    decoder = [part for part in network.children() if part is not backbone]
    rates = [(backbone, recipe.lr * recipe.backbone_lr), *((part, recipe.lr) for part in decoder)]
    optimizer = torch.optim.AdamW(parameter_groups(rates), weight_decay=0.05)
    trainer = Trainer(network, optimizer, recipe, run, recipe.steps)
    for step in trainer.steps:
        rng = np.random.default_rng((recipe.seed, step))
        images, labels = scenes.crops(recipe.batch, recipe.size, rng, recipe.pasted)
        early = network.early(images)
        logits = network.decode(early)
        # The losses are fastest with the channels first, and the network with them last.
        logits.register_hook(lambda grad: grad.contiguous(memory_format=torch.channels_last))
        logits = logits.contiguous()
        output_labels = labels[:, 1::2, 1::2]
        has_part = output_labels < len(PARTS)
        parts = output_labels.where(has_part, UNKNOWN)
        errors = F.cross_entropy(
            logits, parts, ignore_index=UNKNOWN, reduction="none", label_smoothing=0.02
        )
        loss = _matte_loss(logits, labels) + errors.mean()
        if teacher:
            loss = loss + _forgetting(logits, teacher.decode(early).contiguous(), output_labels)
        is_correct = logits.detach().max(1).indices == output_labels
        accuracy = is_correct.sum() / has_part.sum().clamp(min=1)
        factor = lr_factor(step, recipe.steps, warmup=recipe.warmup, decay=1.0)
        yield trainer.learn(step, loss, factor, {"right": accuracy})
    trainer.finish()
    write_half(network.state_dict(), output / WEIGHTS_FILE)


def _forgetting(logits: Tensor, teacher_logits: Tensor, labels: Tensor) -> Tensor:
    """Return the divergence from a teacher where the labels name no part (Li and Hoiem, ECCV 2016).

    Where the label is :data:`NO_FIGURE`, the teacher's logits of figures are suppressed.

    Shape:
        ``logits`` and ``teacher_logits``: ``[B, parts, h, w]``; ``labels``: ``[B, h, w]``.
    """
    empty = labels == NO_FIGURE
    unknown = _local_mean((labels != UNKNOWN).float(), _OUTLINE_KERNEL_SIZE) == 0
    teacher_logits = teacher_logits.clone()
    teacher_logits[:, _FIGURE_PARTS] -= 20 * empty[:, None]
    divergence = F.kl_div(
        logits.log_softmax(1), teacher_logits.log_softmax(1), reduction="none", log_target=True
    )
    return (divergence.sum(1) * (empty | unknown)).mean()


def _local_mean(maps: Tensor, side: int) -> Tensor:
    return torch.from_numpy(np.stack([cv2.blur(each, (side, side)) for each in maps.numpy()]))


def _matte_loss(logits: Tensor, labels: Tensor) -> Tensor:
    """Compute the binary cross-entropy and the soft IoU loss of the figures' probability.

    Pixels near outlines weigh more, as in F3Net (Wei et al., AAAI 2020). IoU weighs small and large figures equally.

    Shape:
        ``logits``: ``[B, parts, S/2, S/2]``; ``labels``: ``[B, S, S]``.
    """
    log_odds = logits[:, _FIGURE_PARTS].logsumexp(1) - logits[:, _SCENERY_PARTS].logsumexp(1)
    target = F.avg_pool2d(
        torch.isin(torch.arange(256), torch.tensor(_FIGURE_PARTS)).float()[labels], 2
    )
    known = F.avg_pool2d((labels != UNKNOWN).float(), 2) == 1
    around = _local_mean(target, 11)
    weight = known * (1 + _OUTLINE_WEIGHT * (around - target).abs())
    entropy = F.binary_cross_entropy_with_logits(log_odds, target, weight)
    intersection = (weight * log_odds.sigmoid() * target).sum((1, 2))
    union = (weight * (log_odds.sigmoid() + target)).sum((1, 2)) - intersection
    return entropy + (1 - intersection / (union + 1))[target.sum((1, 2)) > 0].sum() / len(labels)
