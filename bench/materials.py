"""Sample the ready materials.

    python bench/materials.py [NAME ...]

Without names, it samples the rows of the table that have no file. It needs `soundini weights fetch paper-cpu`, and no clip.
Look at the results with bench/things.py.
"""

from __future__ import annotations

import time
from collections import deque
from dataclasses import dataclass

import torch
import tyro
from torch import Tensor
from tyro.conf import Positional

from soundini import load_preset
from soundini.models.ready import ReadyMaterial, ready_materials
from soundini.paper.flow.pairs import FlowPairs
from soundini.paper.guidance.compose import Decoded
from soundini.paper.packs.loading import load_pack
from soundini.paper.packs.pack import ModelPack
from soundini.paper.packs.ready import DECODER, write_latent
from soundini.paper.sampling.latent import LatentWindow
from soundini.paper.sampling.window import WindowInputs

TILED = {"sampling__steps": 34}
SHADED = {"sampling__steps": 5, "guidance__strength": 0.3}
"""Settings for a material that is also laid as a tile, and for one whose finish makes nearly all of its look."""


@dataclass(frozen=True)
class Swatch:
    """A flat tile whose mean colour is held. CLIP cannot tell gold from brass."""

    colour: tuple[int, ...]

    def decode(self, latents: Tensor, shift: Tensor | None) -> Decoded:
        material = DECODER(DECODER.tinted(latents, self.colour))
        tile = 2 * material.tiles[:, :3] - 1
        if shift is not None:
            tile = tile.roll((DECODER.side * shift).int().tolist(), (2, 3))
        return Decoded(tile, tile, material.field)

    def equalise(self, gradient: Tensor) -> Tensor:
        return DECODER.equalise(gradient)


class SwatchWindow(LatentWindow):
    """The latent of a swatch, which needs no search for a first colour."""

    def _first_colours(self, recipe: object) -> float:
        return 0.0


def sampled(pack: ModelPack, material: ReadyMaterial) -> Tensor:
    """Sample a latent by L_SG alone."""
    recipe = load_preset("paper-cpu").replace(
        guidance__lambda_flow=0,
        guidance__lambda_directional=0,
        guidance__lambda_background=0,
        **(TILED if material.look else SHADED),
    )
    mask = torch.ones(1, 1, DECODER.side, DECODER.side)
    inputs = WindowInputs(
        indices=(0,),
        source=torch.zeros_like(mask).expand(-1, 3, -1, -1),
        mask=mask,
        sound_embeds=pack.looks.targets(pack.looks.embed_words(material.texture)[None]),
        strength=torch.ones(1),
        pairs=FlowPairs.still(mask[1:]),
        is_material=True,
    )
    window = SwatchWindow.shown_by(Swatch(material.colour), [], pack, inputs, recipe)
    (last,) = deque(window.sample(recipe), 1)
    return window.of_keyframes(last.x)[0]


def main(names: Positional[tuple[str, ...]] = ()) -> None:
    """Sample materials, and write their files."""
    pack = load_pack("paper-cpu")
    table = ready_materials()
    for name in names or [name for name in table if not table[name].file.exists()]:
        began = time.process_time()
        write_latent(table[name], sampled(pack, table[name]))
        print(f"{name}: {time.process_time() - began:.0f} processor seconds", flush=True)


if __name__ == "__main__":
    tyro.cli(main)
