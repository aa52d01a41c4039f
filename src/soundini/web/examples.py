"""The examples on the page's first screen. Each is a clip that a dependency ships, a synthetic sound, and a region.

Their files are made on first use, in the folder ``examples`` of the server.
"""

import io
import threading
from collections.abc import Callable, Generator, Iterable, Iterator
from contextlib import closing, suppress
from dataclasses import replace
from pathlib import Path
from typing import Literal

import av
import numpy as np
from PIL import Image

from soundini.base.files import write_atomically
from soundini.config.presets import PIPELINE
from soundini.errors import MediaError
from soundini.media.synthetic import FILE, demo_clip
from soundini.media.video import Video
from soundini.media.writer import VideoWriter
from soundini.scene.masks.images import mask_png
from soundini.scene.masks.shapes import shape_mask
from soundini.web.errors import MissingError
from soundini.web.form import EXAMPLE, READY, EditForm
from soundini.web.synthetic_sounds import shared_sound
from soundini.web.uploads import Uploads
from soundini.web.views import FileKind

_SOUND_SECONDS = 2
_CLIP_SIDE = 640
_SCENES = {
    "street": (FILE, 140, 186),
    "cellar": (FILE, 214, 242),
    "cyclist": (FILE, 114, 136),
    "traffic": (FILE, 31, 75),
    "pavement": (FILE, 188, 236),
    "meadow": (FILE.replace("bikes", "bigbuckbunny"), 40, 88),
}
"""The clip of each scene, its first frame, and one past its last."""
_PAPER = "paper"
"""Name of the diffusion example. Its result ships with soundini, so it plays without models."""
_PAPER_LAYER = Path(__file__).with_name("generated.webm")
"""That example's fire, as a transparent layer. Its glow is blurred, so that the file does not reveal the third-party clip."""
_MATERIAL = "material"
"""The example in which the figures turn into gold."""
_EXAMPLES = {
    "fire": ("cellar", "0.695,0.44,0.925,0.44,0.925,0.77,0.70,0.74"),
    "music": ("traffic", ""),
    "rain": ("pavement", ""),
    "snow_wind": ("meadow", ""),
    "thunderstorm": ("street", ""),
    "sea": ("street", "0.0,0.46,1,0.46,1,1,0,1"),
    "underwater": ("street", ""),
    _MATERIAL: ("cyclist", ""),
    _PAPER: ("cellar", "0.4,0.08,0.82,0.08,0.82,0.82,0.4,0.82"),
}
"""The scene of each example, and the polygon to edit, in fractions of the frame. An empty polygon means the whole frame."""
_OWNER = "examples"
"""Owner of the uploads from which the previews of the examples are drawn."""


def example_names() -> tuple[str, ...]:
    """Return the names of the examples, or none if the clip is not installed."""
    with suppress(MediaError):
        demo_clip()
        return tuple(_EXAMPLES)
    return ()


class Examples:
    """Adds the examples to visitors' uploads, and renders their previews.

    Args:
        play: see :meth:`soundini.web.service.EditService.play`.
    """

    def __init__(
        self, uploads: Uploads, play: Callable[[str, EditForm], Generator[tuple[int, bytes]]]
    ) -> None:
        self._uploads = uploads
        self._play = play
        self._writing = threading.Lock()
        self._folder = uploads.root / "examples"
        self.paper_result = self._folder / "pipeline.mp4"

    def add_to(self, owner: str, name: str) -> EditForm:
        """Add the files of an example to the owner's uploads, each once, and return the form that edits them."""
        if name not in example_names():
            raise MissingError("there is no such example")
        scene, polygon = _EXAMPLES[name]
        clip = self._folder / f"{scene}.mp4"

        def upload(kind: FileKind, path: Path) -> str:
            return self._uploads.keep(owner, kind, path.read_bytes(), path.name)

        with self._writing:
            self._folder.mkdir(exist_ok=True)
            if not clip.exists():
                _write_scene(scene, clip)
            if name == _PAPER and not self.paper_result.exists():
                _write_with_layers(clip, _paper_layers(), self.paper_result)
            form = EditForm(video=upload("video", clip), preset="fast")
            if name == _MATERIAL:
                return form.replace(description="gold", material=READY)
            effect = "fire" if name == _PAPER else name
            sound = upload("sound", shared_sound(effect, _SOUND_SECONDS, self._uploads.root))
            form = form.replace(sound=sound, heard_as=effect, whole_frame=not polygon)
            if name == _PAPER:
                form = form.replace(description="", generate=True, preset=PIPELINE)
            if not polygon:
                return form
            png = mask_png(
                shape_mask("polygon", polygon, self._uploads.facts(owner, form.video).size)
            )
            mask = self._uploads.keep(owner, "mask", png, f"{name}.png")
            return form.replace(masks=[{"frame": 0, "file": mask}])

    def render(self, name: str, suffix: Literal["jpg", "mp4"]) -> tuple[Path, Path]:
        """Return the paths of an example's cached edit (its middle frame as JPEG, or the whole video) and of its source clip."""
        form = self.add_to(_OWNER, name)
        source = self._uploads.find(_OWNER, form.video).path
        if name == _PAPER:
            form = form.replace(film=EXAMPLE)
        stem = f"{form.preset if form.is_generated else name}-{form.video}"  # its clip may change
        path = self._folder / f"{stem}.{suffix}"
        with self._writing:
            if not path.exists() and suffix == "jpg":
                with closing(self._play(_OWNER, _middle_frame_of(form, source))) as frames:
                    write_atomically(path, next(frames)[1])
            elif not path.exists():
                with closing(self._play(_OWNER, form)) as frames:
                    _write_with_layers(source, (Image.open(io.BytesIO(x)) for _, x in frames), path)
        return path, source


def _middle_frame_of(form: EditForm, source: Path) -> EditForm:
    """Narrow a form to the middle frame of its clip, with the sound as it is at that time."""
    with Video(source) as reader:
        middle = len(reader) // 2
        (frame,) = reader.frames(middle, middle + 1)
    offset = f"sound.offset={-float(frame.time):.3f}"
    return form.replace(start=str(middle), end=str(middle + 1), at=middle, settings=[offset])


def _paper_layers() -> Iterator[Image.Image]:
    decoder = av.VideoCodecContext.create("libvpx-vp9", "r")  # FFmpeg's native decoder drops alpha
    with av.open(_PAPER_LAYER) as container:
        for packet in container.demux(video=0):
            for frame in decoder.decode(packet):
                yield Image.fromarray(frame.to_ndarray(format="rgba", src_colorspace="ITU709"))


def _write_with_layers(source: Path, layers: Iterable[Image.Image], path: Path) -> None:
    """Write a clip with one layer over each frame."""
    with Video(source) as reader, VideoWriter(path, reader.info) as writer:
        for frame, layer in zip(reader.frames(), layers, strict=True):
            edited = Image.fromarray(frame.rgb)
            edited.paste(layer, mask=layer.convert("RGBA"))
            writer.write(np.asarray(edited), frame.time, frame.duration)


def _write_scene(scene: str, path: Path) -> None:
    """Write a scene as an MP4 without sound."""
    clip, first, stop = _SCENES[scene]
    with Video(demo_clip(clip), side=_CLIP_SIDE) as reader:
        frames = list(reader.frames(first, stop))
        height, width, _ = frames[0].rgb.shape
        with VideoWriter(path, replace(reader.info, width=width, height=height)) as writer:
            for frame in frames:
                writer.write(frame.rgb, frame.time - frames[0].time, frame.duration)
