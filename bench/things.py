"""Draw the picture of all ready materials.

    python bench/things.py CLIPS [-o docs/images]

CLIPS is a folder with the clips that THIRD_PARTY.md lists. It needs `soundini weights fetch objects`.
"""

from pathlib import Path
from typing import Annotated

import numpy as np
import tyro
from looks import JUGGLER, Looks
from tyro.conf import Positional, arg

from soundini import SoundEditor
from soundini.editing.request.edit import preset_for
from soundini.media.video import Video
from soundini.models.ready import READY_PACK, ready_materials
from soundini.scene.objects.following import load_network

FRAME = 40
PART = np.s_[30:400, 606:902]
BOX = "0.06,0.06,0.86,0.94"
TILE = 128, 160
COLUMNS = 9


def main(
    clips: Positional[Path], output: Annotated[Path, arg(aliases=("-o",))] = Path("docs/images")
) -> None:
    """Edit one frame with each material."""
    editor = SoundEditor.from_pretrained(READY_PACK)
    _kept_loaded = load_network()
    with Video(clips / JUGGLER) as reader:
        frames = np.stack([frame.rgb[PART] for frame in reader.frames(FRAME, FRAME + 1)])
    tiles = [("the source", frames[0])]
    for name, material in ready_materials().items():
        recipe = preset_for(READY_PACK, "fast").replace(guidance__text=name)
        caption = min((name, *material.other_names), key=len)
        tiles.append((caption, editor(frames, object=BOX, recipe=recipe).frames[0]))
    Looks(clips, output=output).save("things", tiles, TILE, COLUMNS)


if __name__ == "__main__":
    tyro.cli(main)
