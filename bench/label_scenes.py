"""Make label maps for `soundini train scene-parser` from photographs, and from masks of their main objects.

    python bench/label_scenes.py PHOTOGRAPHS OUT [--masks FOLDER] [--part person] [--every 1]

A mask has the name of its photograph, and is not 0 on the object. Masks give the outlines, and networks the names: an object is
an animal if ImageNet's classifier says so, and otherwise what the parser of the package sees in it. DETR decides where the parser
is unsure. The parser labels the background. Figures that it sees there, and that the mask leaves out, stay unknown. If
they are large, only DETR's boxes stay unknown, so that the parser learns from its mistakes.

DETR needs `pip install transformers`, and is downloaded from huggingface.co. Finished label maps are kept.
"""

import argparse
from functools import cache
from pathlib import Path

import cv2
import numpy as np
import torch

from soundini.base.resize import fit_within, shrink
from soundini.models.perceptual import imagenet_classifier
from soundini.scene.parser import load_parser
from soundini.scene.parts import FOREGROUND, PARTS
from soundini_lab.scenes import NO_FIGURE, UNKNOWN

SIDE = 512
"""Longer side of the photographs that are written."""
FIGURES = [PARTS.index(part) for part in FOREGROUND]
SCENERY = np.array([number for number in range(len(PARTS)) if number not in FIGURES])
IMAGENET_ANIMALS = 398
"""ImageNet's classes below this number are animals."""
COCO_CLASSES = {"person": range(1, 2), "animal": range(16, 26), "vehicle": range(2, 10)}
SURE = 0.6
UNSURE = 0.15
"""Mean share of figures in an object below which DETR is not asked."""
RIM = 9
"""Distance in pixels around a mask within which a figure that the parser sees is its own error."""
MUCH_UNKNOWN = 0.05
"""Share of a photograph."""
OTHER_OBJECTS = 7
"""One in so many photographs is kept whose object is no figure."""

classifier = cache(imagenet_classifier)


@cache
def detector() -> torch.nn.Module:
    from transformers import DetrForObjectDetection

    return DetrForObjectDetection.from_pretrained("facebook/detr-resnet-50", use_kernels=False)


def batch_of(picture: np.ndarray) -> torch.Tensor:
    return torch.from_numpy(picture.astype(np.float32) / 255)[None].movedim(-1, 1)


def shows_animal(picture: np.ndarray, mask: np.ndarray) -> bool:
    left, top, width, height = cv2.boundingRect(mask.view(np.uint8))
    crop = shrink(picture[top : top + height, left : left + width], (160, 160))
    return bool(classifier()(batch_of(crop) * 2 - 1).softmax(1)[0, :IMAGENET_ANIMALS].sum() > 0.8)


def detected(picture: np.ndarray) -> np.ndarray:
    """Return the highest score of DETR's boxes at each pixel, for each kind of figure: ``[3, H, W]``."""
    mean, deviation = torch.tensor([[0.485, 0.456, 0.406], [0.229, 0.224, 0.225]])[..., None, None]
    found = detector()((batch_of(fit_within(picture, 320)) - mean) / deviation)
    size = np.array(picture.shape[1::-1])
    scores = np.zeros((len(FOREGROUND), *picture.shape[:2]), np.float32)
    for kinds, box in zip(found.logits[0].softmax(1), found.pred_boxes[0].numpy(), strict=True):
        left, top = (size * (box[:2] - 0.53 * box[2:])).astype(int).clip(0)
        right, bottom = (size * (box[:2] + 0.53 * box[2:])).astype(int)
        for part, inside in zip(FOREGROUND, scores[:, top:bottom, left:right], strict=True):
            np.maximum(inside, float(kinds[COCO_CLASSES[part]].sum()), out=inside)
    return scores


def figure_labels(picture: np.ndarray, mask: np.ndarray, seen: np.ndarray) -> np.ndarray:
    """Name the objects of a mask. Pixels outside it, and objects that are no figures, get NO_FIGURE.

    Args:
        seen: the parser's shares of people, animals and vehicles, ``[3, H, W]``.
    """
    labels = np.full(mask.shape, NO_FIGURE, np.uint8)
    boxes = cache(lambda: detected(picture))
    count, numbers = cv2.connectedComponents(cv2.dilate(mask.view(np.uint8), np.ones((9, 9))))
    for inside in (mask & (numbers == number) for number in range(1, count)):
        person, _, vehicle = means = seen[:, inside].mean(1)
        if inside.sum() < 200:
            labels[inside] = UNKNOWN
        elif max(person, vehicle) < SURE and shows_animal(picture, inside):
            labels[inside] = PARTS.index("animal")
        elif person > SURE or person + vehicle > 0.85:
            labels[inside] = np.take(FIGURES, (seen[:, inside] + means[:, None]).argmax(0))
        elif means.sum() > UNSURE:
            scores = boxes()[:, inside]
            covered = (scores.max(0) > 0.8).mean()
            if covered > 0.9:
                labels[inside] = np.take(FIGURES, (scores + seen[:, inside]).argmax(0))
            elif scores.max(0).mean() > 0.1:
                labels[inside] = UNKNOWN
    return labels


def scenery_labels(picture: np.ndarray, shares: np.ndarray, named: np.ndarray) -> np.ndarray:
    """Label the background. Near a figure, the parts around it are continued up to its outline."""
    figures = named != NO_FIGURE
    near = cv2.dilate(figures.view(np.uint8), np.ones((2 * RIM + 1, 2 * RIM + 1))).view(bool)
    scenery = shares[SCENERY] * ~near
    scenery += 0.2 * np.stack([cv2.blur(share, (5 * RIM, 5 * RIM)) for share in scenery])
    sure = scenery.max(0) > SURE * scenery.sum(0)
    labels = np.where(sure, SCENERY[scenery.argmax(0)], NO_FIGURE).astype(np.uint8)
    likely = (shares[FIGURES].max(0) > SURE) & ~near
    likely = cv2.morphologyEx(likely.view(np.uint8), cv2.MORPH_OPEN, np.ones((5, 5)))
    around = cv2.dilate(likely, np.ones((5 * RIM, 5 * RIM))).view(bool)
    unknown = around & (shares[FIGURES].sum(0) > 0.2)
    labels[unknown & ~near] = NO_FIGURE
    if set(named[figures]) == {PARTS.index("animal")}:  # photographs of animals have few bystanders
        return labels
    if (unknown & ~near).mean() > MUCH_UNKNOWN:
        unknown &= detected(picture).max(0) > 0.3
    labels[unknown] = UNKNOWN
    return labels


def label_map(picture: np.ndarray, mask: np.ndarray, part: str | None) -> np.ndarray:
    shares = np.stack([cv2.resize(share, mask.shape[::-1]) for share in load_parser()(picture)])
    if part:
        named = np.where(mask, PARTS.index(part), NO_FIGURE).astype(np.uint8)
    else:
        named = figure_labels(picture, mask, shares[FIGURES])
    scenery = scenery_labels(picture, shares, named)
    return np.where(named == NO_FIGURE, scenery, named)


@torch.inference_mode()
def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("photographs", type=Path)
    parser.add_argument("out", type=Path)
    parser.add_argument("--masks", type=Path)
    parser.add_argument("--part", choices=PARTS, help="what all masks show")
    parser.add_argument("--every", type=int, default=1, help="take one in so many photographs")
    given = parser.parse_args()
    given.out.mkdir(parents=True, exist_ok=True)
    for number, path in enumerate(sorted(given.photographs.glob("*.*g"))[:: given.every]):
        target = given.out / f"{path.stem}_labels.png"
        if target.exists():
            continue
        picture = fit_within(cv2.cvtColor(cv2.imread(str(path)), cv2.COLOR_BGR2RGB), SIDE)
        mask = np.zeros(picture.shape[:2], bool)
        if given.masks:
            whole = cv2.imread(str(given.masks / f"{path.stem}.png"), cv2.IMREAD_GRAYSCALE)
            inside = (whole > whole.max() // 2).astype(np.float32)
            mask = shrink(inside, picture.shape[1::-1]) > 0.5
        labels = label_map(picture, mask, given.part)
        unnamed = given.masks and not given.part and not np.isin(labels, FIGURES).any()
        if unnamed and number % OTHER_OBJECTS:
            continue
        cv2.imwrite(str(given.out / f"{path.stem}.jpg"), picture[..., ::-1])
        cv2.imwrite(str(target), labels)


if __name__ == "__main__":
    main()
