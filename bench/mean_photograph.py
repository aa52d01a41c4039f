"""Write the mean of CLIP's embeddings of photographs, towards which paper-cpu moves its targets.

python bench/mean_photograph.py FOLDER

FOLDER has one folder of photographs for each label. The shipped file was made from the training photographs of the model card.
"""

import sys
from pathlib import Path

import numpy as np
import torch
import torch.nn.functional as F
from PIL import Image
from safetensors.torch import load_file, save_file

from soundini.models.joint.looks import MEAN_PHOTOGRAPH
from soundini.models.joint.paper import ClipTowers
from soundini.models.packs.pack import clip_file

PER_LABEL = 16


@torch.no_grad()
def main(folder: Path) -> None:
    clip = ClipTowers(load_file(clip_file()))
    embeds = []
    for label in sorted(folder.iterdir()):
        files = sorted(label.iterdir())
        chosen = files[:: max(1, len(files) // PER_LABEL)][:PER_LABEL]
        size = (clip.image_size, clip.image_size)
        pictures = np.stack([Image.open(file).convert("RGB").resize(size) for file in chosen])
        embeds.append(clip.embed_images(torch.from_numpy(pictures).movedim(3, 1) / 127.5 - 1))
    save_file({"mean": F.normalize(torch.cat(embeds).mean(0), dim=0)}, MEAN_PHOTOGRAPH)


if __name__ == "__main__":
    main(Path(sys.argv[1]))
