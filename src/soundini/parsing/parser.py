"""Segment frames into sky, ground, water and other parts."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from functools import lru_cache
from importlib import resources
from math import sqrt
from pathlib import Path

import cv2
import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor, nn
from torch.nn.utils.fusion import fuse_conv_bn_eval

from soundini.parsing.layers import PARTS
from soundini.parsing.resize import shrink
from soundini.perceptual.distances import SCALE_CHANNELS, EfficientNetFeatures
from soundini.state_files import load_weights, naming, read_state
from soundini.threads import one_thread

WEIGHTS_FILE = "scene.safetensors"

INPUT_PIXELS = 384 * 224
"""Approximate size of the network's input."""

CERTAINTY = 1.1
"""Factor on the logits that calibrates the probabilities. It was measured on street scenes outside the training data."""

DECODER_CHANNELS = 64

KEYFRAME_STEP = 6
"""Distance in frames between those that are parsed. The others are interpolated."""

MAX_DIFFERENCE = 0.08
"""Difference in luminance along the optical flow, in [0, 1], at which the confidence in the flow is 0.5."""


class SceneNetwork(nn.Module):
    """A segmentation network.

    The decoder adds up features of strides 32 to 4, from coarse to fine. The mean of the coarsest features over the picture gives
    each pixel the context of the scene.

    Args:
        parts: number of classes.

    Shape:
        - input: ``[B, 3, H, W]`` in [-1, 1], sides divisible by 32
        - output: ``[B, parts, H/4, W/4]``
    """

    def __init__(self, parts: int) -> None:
        super().__init__()
        self.backbone = EfficientNetFeatures()
        _, *skips, deepest = SCALE_CHANNELS
        self.top = _normed(nn.Conv2d(deepest, DECODER_CHANNELS, 1, bias=False))
        self.context = nn.Conv2d(deepest, DECODER_CHANNELS, 1)
        self.skips = nn.ModuleList(nn.Conv2d(skip, DECODER_CHANNELS, 1) for skip in skips)
        self.mixes = nn.ModuleList(_separable(DECODER_CHANNELS) for _ in skips)
        self.last = nn.Conv2d(DECODER_CHANNELS, parts, 1)

    @classmethod
    def load(cls, folder: Path) -> "SceneNetwork":
        """Load the weights in a folder with ``scene.safetensors``."""
        path = folder / WEIGHTS_FILE
        state = {name: value.float() for name, value in read_state(path).items()}
        with torch.device("meta"):  # leaves the global random state unchanged
            network = cls(len(PARTS))
        with naming(path):
            load_weights(network, state, "this version's scene parser")
        return network

    def forward(self, frames: Tensor) -> Tensor:
        """Compute the logits."""
        _, *features, deepest = self.backbone(frames)
        x = self.top(deepest) + self.context(deepest.mean((2, 3), keepdim=True))
        for level in reversed(range(len(features))):
            x = F.interpolate(x, scale_factor=2.0, mode="bilinear", align_corners=False)
            x = self.mixes[level](x + self.skips[level](features[level]))
        return self.last(x)


def _separable(width: int) -> nn.Module:
    depthwise = nn.Conv2d(width, width, 5, padding=2, groups=width, bias=False)
    return nn.Sequential(_normed(depthwise), _normed(nn.Conv2d(width, width, 1, bias=False)))


def _normed(convolution: nn.Conv2d) -> nn.Module:
    return nn.Sequential(
        convolution, nn.BatchNorm2d(convolution.out_channels), nn.ReLU(inplace=True)
    )


class SceneParser:
    """Segments single frames."""

    def __init__(self, network: SceneNetwork) -> None:
        # convolutions take half the time in this memory format
        network = network.eval().requires_grad_(False)
        self._network = network.to(memory_format=torch.channels_last)  # pyright: ignore[reportCallIssue]

    @classmethod
    def load(cls, folder: Path) -> "SceneParser":
        """Load a parser from a folder with ``scene.safetensors``."""
        network = SceneNetwork.load(folder)
        _fold_norms(network.eval())
        return cls(network)

    def __call__(self, picture: np.ndarray) -> np.ndarray:
        """Return the probability of each part at each place.

        The parts are :data:`soundini.parsing.layers.PARTS`.

        Shape:
            ``uint8 [H, W, 3]`` -> ``[10, h, w]``, with about 190 x 110 places for any size of the picture.
        """
        return self.parse_resized(shrink(picture, _input_size(picture)))

    @torch.no_grad()
    def parse_resized(self, picture: np.ndarray) -> np.ndarray:
        """Parse a picture that has the size of the network's input."""
        frame = torch.from_numpy(picture).permute(2, 0, 1)[None]
        frame = (frame.float() / 127.5 - 1).contiguous(memory_format=torch.channels_last)
        logits = F.interpolate(CERTAINTY * self._network(frame), scale_factor=2.0, mode="bilinear")
        return logits[0].softmax(0).contiguous().numpy()


def _input_size(picture: np.ndarray) -> tuple[int, int]:
    """Return the width and height of the network's input."""
    height, width = picture.shape[:2]
    scale = sqrt(INPUT_PIXELS / (height * width)) / 32
    return max(1, round(width * scale)) * 32, max(1, round(height * scale)) * 32


def _fold_norms(module: nn.Module) -> None:
    """Fuse batch norms with convolutions, which saves a sixth of the time."""
    previous = None
    previous_name = ""
    for name, child in list(module.named_children()):
        if isinstance(previous, nn.Conv2d) and isinstance(child, nn.BatchNorm2d):
            setattr(module, previous_name, fuse_conv_bn_eval(previous, child))
            setattr(module, name, nn.Identity())
        _fold_norms(child)
        previous = child
        previous_name = name


@lru_cache(maxsize=1)
def embedded_parser() -> SceneParser:
    """Load the parser that comes with the package."""
    return SceneParser.load(Path(str(resources.files("soundini.packs") / "embedded" / "scene")))


@dataclass(frozen=True)
class _Frame:
    """A frame at the size of the network's input, and its luminance at the size of the output. Both are ``uint8``."""

    picture: np.ndarray
    light: np.ndarray

    @classmethod
    def of(cls, picture: np.ndarray) -> "_Frame":
        """Shrink a picture, which is ``uint8`` or in [0, 1]."""
        small = shrink(picture, _input_size(picture))
        if small.dtype != np.uint8:
            small = cv2.convertScaleAbs(small, alpha=255)
        width, height = _input_size(picture)
        light = cv2.cvtColor(shrink(small, (width // 2, height // 2)), cv2.COLOR_RGB2GRAY)
        return cls(small, light)

    def parse(self) -> np.ndarray:
        return _parse_once(self.picture.tobytes(), self.picture.shape)


@lru_cache(maxsize=8)
def _parse_once(pixels: bytes, shape: tuple[int, ...]) -> np.ndarray:
    """Parse a picture and remember the result, because the next window starts from the same keyframe."""
    picture = np.frombuffer(pixels, np.uint8).reshape(shape)
    shares = embedded_parser().parse_resized(picture.copy())
    shares.setflags(write=False)
    return shares


@dataclass(frozen=True)
class _Keyframe:
    number: int
    frame: _Frame
    shares: np.ndarray


def parse_along(pictures: Iterable[np.ndarray], first: int = 0) -> Iterator[np.ndarray]:
    """Parse successive frames without flicker.

    Only keyframes are parsed: frames 5, 11, 17 and so on of the video, and the first and the last of ``pictures``. The shares of
    other frames are warped from both neighbouring keyframes and mixed. So they depend on no frame beyond these keyframes.

    Args:
        pictures: frames as ``uint8`` or in [0, 1]. Up to six are read ahead.
        first: number of the first picture in the video, on which the choice of keyframes depends.

    Yields:
        The shares of each frame's parts, see :meth:`SceneParser.__call__`.

    Shape:
        ``pictures``: ``[H, W, 3]``; yields ``[10, h, w]``.
    """
    before: _Keyframe | None = None
    waiting: list[_Frame] = []
    for number, picture in enumerate(pictures, first):
        frame = _Frame.of(picture)
        if before is not None and (number + 1) % KEYFRAME_STEP:
            waiting.append(frame)
            continue
        after = _Keyframe(number, frame, frame.parse())
        if before is not None:
            yield from _between(before, waiting, after)
        yield after.shares
        before = after
        waiting = []
    if before is not None and waiting:
        last = waiting.pop()
        after = _Keyframe(before.number + len(waiting) + 1, last, last.parse())
        yield from _between(before, waiting, after)
        yield after.shares


def _between(before: _Keyframe, frames: list[_Frame], after: _Keyframe) -> Iterator[np.ndarray]:
    """Interpolate the shares of the frames between two keyframes.

    A frame that resembles neither keyframe, such as one after a cut, is parsed itself.
    """
    for number, frame in enumerate(frames, before.number + 1):
        earlier, earlier_trust = _carry(before, frame)
        later, later_trust = _carry(after, frame)
        earlier_weight = _same_shot(earlier_trust)
        later_weight = _same_shot(later_trust)
        same_shot = earlier_weight + later_weight > 0
        if not same_shot or np.maximum(earlier_trust, later_trust).mean() < 0.5:
            yield frame.parse()
            continue
        time = (number - before.number) / (after.number - before.number)
        earlier_trust = (1 - time) * earlier_weight * (earlier_trust + 1e-3)
        later_trust = time * later_weight * (later_trust + 1e-3)
        yield earlier + later_trust / (earlier_trust + later_trust) * (later - earlier)


def _same_shot(trust: np.ndarray) -> float:
    """Return 0 for a keyframe beyond a cut, and 1 for one that shows the same scene."""
    return float(np.clip(10 * trust.mean() - 4, 0, 1))


def _carry(keyframe: _Keyframe, frame: _Frame) -> tuple[np.ndarray, np.ndarray]:
    """Warp a keyframe's shares to another frame. Also return the confidence, in [0, 1]."""
    light = frame.light
    with one_thread():
        engine = cv2.DISOpticalFlow.create(cv2.DISOPTICAL_FLOW_PRESET_FAST)
        flow = engine.calc(light, keyframe.frame.light, None)  # pyright: ignore[reportCallIssue, reportArgumentType]
    height, width = light.shape
    x = flow[..., 0] + np.arange(width, dtype=np.float32)
    y = flow[..., 1] + np.arange(height, dtype=np.float32)[:, None]

    def warped(values: np.ndarray) -> np.ndarray:
        return cv2.remap(values, x, y, cv2.INTER_LINEAR, borderMode=cv2.BORDER_REPLICATE)

    difference = cv2.absdiff(warped(keyframe.frame.light), light).astype(np.float32) / 255
    trust = np.clip(1.5 - cv2.blur(difference, (5, 5)) / MAX_DIFFERENCE, 0, 1)
    trust[(x < 0) | (y < 0) | (x > width - 1) | (y > height - 1)] = 0
    return np.stack([warped(share) for share in keyframe.shares]), trust
