"""Run the object detector DETR (Carion et al., arXiv 2005.12872), as ``transformers`` implements it, on one image at a time."""

from math import sqrt
from pathlib import Path

import numpy as np
import torch

# Importing from the top-level package would make the type checker read all of its models.
from transformers.initialization import no_init_weights
from transformers.models.detr.configuration_detr import DetrConfig
from transformers.models.detr.modeling_detr import DetrForObjectDetection

from soundini.base.boxes import round_side
from soundini.base.installed import transformers_version_errors
from soundini.base.resize import shrink
from soundini.models.compute import pick_device
from soundini.models.sam import normalised, read_weights

_PIXELS = 544 * 320
"""Area of the network's input. It was trained on larger images, but still finds a racket in a wide shot."""
_CLASSES = 91


def empty_model() -> DetrForObjectDetection:
    """Build the model with ResNet-50, which is the library's default."""
    with torch.random.fork_rng(devices=[]):
        return DetrForObjectDetection(DetrConfig(id2label={n: str(n) for n in range(_CLASSES)}))


class Detector:
    def __init__(self, weights: Path, device: str) -> None:
        tensors, self._device = read_weights(weights), pick_device(device)
        with transformers_version_errors(RuntimeError), no_init_weights():
            model = empty_model()
            model.load_state_dict(tensors, assign=True)
        self._model = model.eval().to(self._device, memory_format=torch.channels_last)  # pyright: ignore[reportArgumentType]

    def __call__(self, image: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """Find a hundred boxes in a ``uint8`` image of any size, most of which hold nothing.

        Returns:
            The probability of each class of COCO, ``[100, 92]``, and the left, top, width and height in fractions of the image.
        """
        scale = sqrt(_PIXELS / (image.shape[0] * image.shape[1]))
        height, width = (round_side(scale * side, 32) for side in image.shape[:2])
        pixels = torch.from_numpy(normalised(shrink(image, (width, height)))).permute(2, 0, 1)
        # A caller's autocast must not change the results, which are cached.
        exact = torch.autocast(self._device.type, enabled=False)
        with transformers_version_errors(), torch.inference_mode(), exact:
            found = self._model(pixels[None].to(self._device))
        middles, sizes = found.pred_boxes[0].chunk(2, 1)
        first, last = ((middles + side * sizes).clamp(0, 1) for side in (-0.5, 0.5))
        boxes = torch.cat([first, last - first], 1)
        return found.logits[0].softmax(1).numpy(force=True), boxes.numpy(force=True)
