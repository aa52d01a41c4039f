"""Sample the textures of the ready materials.

    python bench/materials.py [NAME ...]

Without names, it samples the rows of the table that have no file. It needs `soundini weights fetch paper-cpu`, and no clip.
Look at the results with bench/things.py.

To add a material, write a row in models/materials/materials.csv first. A new finish is one function in
rendering/materials/finishes.py.
"""

import time
from collections import deque
from dataclasses import dataclass, replace
from unittest.mock import patch

import numpy as np
import torch
import tyro
from PIL import Image
from torch import Tensor
from tyro.conf import Positional

from soundini import load_preset
from soundini.method.flow import FlowPairs
from soundini.method.terms import WindowInputs
from soundini.models.packs.pack import ModelPack
from soundini.models.ready import ReadyMaterial, ready_material, ready_materials
from soundini.rendering.materials.texture import CHROMA, DEVIATIONS, ZERO, cells, tint_of
from soundini.sampling.packs import load_pack
from soundini.sampling.textures import latent as sampling
from soundini.sampling.textures.prior import MaterialDecoder

TILED = (34, 1.0)
SHADED = (5, 0.3)
"""Steps and share of the usual guidance for a material that is also laid as a tile, and for one whose finish makes nearly all of
its look."""
PRECISION = (0.225, 0.14, 0.1, 0.06)
"""Steps of brightness in which the finest levels are stored. Their own grain hides the error."""


@dataclass(frozen=True)
class TintedDecoder(MaterialDecoder):
    """Holds the mean colour. CLIP cannot tell gold from brass."""

    colour: tuple[int, ...] = ()

    def __call__(self, latents: Tensor) -> Tensor:
        *_, (row, column), _ = cells(self.side)
        tinted = latents.clone()
        tinted[..., row, column] = torch.from_numpy(tint_of(self.colour)).to(latents)
        return super().__call__(tinted)

    def swatches(self, device: torch.device) -> tuple[Tensor, Tensor]:
        latents, pictures = super().swatches(device)
        return torch.zeros_like(latents[:1]), pictures[:1]


def sampled(pack: ModelPack, material: ReadyMaterial) -> np.ndarray:
    decoder = TintedDecoder(colour=material.colour)
    steps, share = TILED if material.look else SHADED
    recipe = load_preset("paper-cpu").replace(sampling__steps=steps)
    mask = torch.ones(1, 1, decoder.side, decoder.side)
    inputs = WindowInputs(
        indices=(0,),
        source=torch.zeros_like(mask).expand(-1, 3, -1, -1),
        mask=mask,
        sound_embeds=pack.looks.targets(pack.looks.embed_words(material.texture)[None]),
        strength=torch.ones(1),
        pairs=FlowPairs.still(mask[1:]),
    )
    with patch.object(sampling, "GUIDANCE_GAIN", share * sampling.GUIDANCE_GAIN):
        (last,) = deque(sampling.sample_textures(replace(pack, decoder=decoder), inputs, recipe), 1)
    return last.x[0].numpy()


def write_latent(material: ReadyMaterial, latent: np.ndarray) -> None:
    """Round a latent so that it compresses well, and write its channels below each other."""
    rounded = np.zeros_like(latent)
    for number, (y, x) in enumerate(cells(latent.shape[1])):
        step = np.ones((3, 1, 1))
        if number < len(PRECISION):
            step[1:] = 2 / CHROMA[number]
            step = (step * PRECISION[number] / DEVIATIONS[number]).round()
        rounded[:, y, x] = step * (latent[:, y, x] / step).round()
    levels = (rounded + ZERO).clip(0, 255).astype(np.uint8)
    Image.fromarray(np.vstack([*levels])).save(material.file, lossless=True)


def main(names: Positional[tuple[str, ...]] = ()) -> None:
    """Sample materials, and write their files."""
    pack = load_pack("paper-cpu")
    table = ready_materials()
    for name in names or [name for name in table if not table[name].file.exists()]:
        began = time.process_time()
        material = ready_material(name)
        write_latent(material, sampled(pack, material))
        print(f"{name}: {time.process_time() - began:.0f} processor seconds", flush=True)


if __name__ == "__main__":
    tyro.cli(main)
