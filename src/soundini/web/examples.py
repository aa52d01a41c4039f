"""Examples to try: a clip that a dependency ships, a synthesised sound, and a region."""

import io
import threading
from collections.abc import Callable, Generator, Iterable, Iterator, Sequence
from contextlib import closing, suppress
from dataclasses import replace
from pathlib import Path

import av
import numpy as np
from PIL import Image

from soundini.base.files import write_whole
from soundini.config.presets import PIPELINE
from soundini.errors import MediaError
from soundini.media.synthetic import FILE, demo_clip
from soundini.media.synthetic.sounds import write_wav
from soundini.media.synthetic.synthetic import SYNTHETIC, file_name, sound_of
from soundini.media.video import Video
from soundini.media.writer import VideoWriter
from soundini.scene.masks.pictures import mask_png
from soundini.scene.masks.shapes import shape_mask
from soundini.web.form import READY, EditForm, PaintedMask
from soundini.web.limits import MissingError
from soundini.web.views import FileKind

Play = Callable[[EditForm], Generator[tuple[int, bytes]]]

_SECONDS = 2
_SYNTHESISING = threading.Lock()
_SCENES = {
    "street": (FILE, 140, 186),
    "cellar": (FILE, 214, 242),
    "cyclist": (FILE, 114, 136),
    "traffic": (FILE, 31, 75),
    "pavement": (FILE, 188, 236),
    "meadow": (FILE.replace("bikes", "bigbuckbunny"), 40, 88),
}
"""The clip of each scene, its first frame, and one past its last."""
_SIDE = 640
PAPER = "paper"
"""The example of the paper's method."""
_FILM = "pipeline.mp4"
"""Its film in the server's folder."""
_LAYER = Path(__file__).with_name("generated.webm")
"""Transparent layer of this example's fire. Its light is blurred beyond the flames, to hide the clip, which is not ours."""
MATERIAL = "material"
"""The example in which the figures turn into gold."""
_EXAMPLES = {
    "fire": ("cellar", "0.695,0.44,0.925,0.44,0.925,0.77,0.70,0.74"),
    "music": ("traffic", ""),
    "rain": ("pavement", ""),
    "snow_wind": ("meadow", ""),
    "thunderstorm": ("street", ""),
    "sea": ("street", "0.0,0.46,1,0.46,1,1,0,1"),
    "underwater": ("street", ""),
    MATERIAL: ("cyclist", ""),
    PAPER: ("cellar", "0.4,0.08,0.82,0.08,0.82,0.82,0.4,0.82"),
}
"""For each effect: the scene, and the polygon to edit, in shares of the frame. Without one, the whole frame is edited."""
_ANY_EFFECT = "music"
"""Synthetic sound for effects of other packages: it has beats, and is never silent."""


def example_names() -> tuple[str, ...]:
    """Return the names of the examples, or none if the clip is not installed."""
    with suppress(MediaError):
        demo_clip()
        return tuple(_EXAMPLES)
    return ()


def synthetic_sound(effect: str, seconds: int, folder: Path) -> Path:
    """Return a WAV file that suits an effect. It is written once, below the server's folder."""
    name = effect if effect in SYNTHETIC else _ANY_EFFECT
    path = folder / "examples" / f"{seconds}s" / file_name(name)
    with _SYNTHESISING:
        if not path.exists():
            path.parent.mkdir(parents=True, exist_ok=True)
            write_wav(path, SYNTHETIC[name](seconds))
    return path


def hitting_sound(effect: str, seconds: int, times: Sequence[float], folder: Path) -> Path:
    """Write a WAV file into a folder in which the sound of an effect hits at some seconds, if it is one that hits."""
    name = effect if effect in SYNTHETIC else _ANY_EFFECT
    write_wav(path := folder / file_name(name), sound_of(name, seconds, times, 0))
    return path


def bring_example(name: str, folder: Path, keep: Callable[[FileKind, Path], str]) -> EditForm:
    """Give the visitor the files of an example, and return the form that edits them.

    Args:
        folder: the server's folder, where files of examples are made once.
        keep: stores a file for the visitor, and returns its id.
    """
    if name not in example_names():
        raise MissingError("there is no such example")
    scene, polygon = _EXAMPLES[name]
    made = folder / "examples"
    made.mkdir(exist_ok=True)
    clip = made / f"{scene}.mp4"
    mask = made / f"{name}.png"
    if not clip.exists():
        _write_clip(scene, clip)
    instant = EditForm(video=keep("video", clip), preset="fast")
    if name == MATERIAL:
        return instant.model_copy(update={"description": "gold", "material": READY})
    sound = synthetic_sound("fire" if name == PAPER else name, _SECONDS, folder)
    form = instant.model_copy(update={"sound": keep("sound", sound), "heard_as": name})
    if name == PAPER:
        generated = {"description": "", "generate": True, "preset": PIPELINE}
        form = form.model_copy(update={"heard_as": "fire", **generated})
        if not (film := made / _FILM).exists():
            _write_edit(clip, _layer_pictures(), film)
    if not polygon:
        return form.model_copy(update={"whole_frame": True})
    info = Video(clip).info
    write_whole(mask, mask_png(shape_mask("polygon", polygon, (info.height, info.width))))
    painted = PaintedMask(frame=0, file=keep("mask", mask))
    return form.model_copy(update={"masks": (painted,)})


def example_film(folder: Path) -> Path:
    """Return the finished film of :data:`PAPER`."""
    return folder / "examples" / _FILM


def write_picture(source: Path, form: EditForm, play: Play, path: Path) -> None:
    """Write the middle frame of an example's edit."""
    with Video(source) as reader:
        middle = len(reader) // 2
        (frame,) = reader.frames(middle, middle + 1)
    offset = f"sound.offset={-float(frame.time):.3f}"
    one = {"start": str(middle), "end": str(middle + 1), "at": middle, "settings": (offset,)}
    with closing(play(form.model_copy(update=one))) as pictures:
        write_whole(path, next(pictures)[1])


def write_film(source: Path, form: EditForm, play: Play, path: Path) -> None:
    with closing(play(form)) as pictures:
        _write_edit(source, (Image.open(io.BytesIO(jpeg)) for _, jpeg in pictures), path)


def _layer_pictures() -> Iterator[Image.Image]:
    decoder = av.VideoCodecContext.create("libvpx-vp9", "r")  # FFmpeg's own ignores transparency
    with av.open(_LAYER) as container:
        for packet in container.demux(video=0):
            for frame in decoder.decode(packet):
                yield Image.fromarray(frame.to_ndarray(format="rgba", src_colorspace="ITU709"))


def _write_edit(source: Path, pictures: Iterable[Image.Image], path: Path) -> None:
    """Write a clip with a picture over each frame."""
    with Video(source) as reader, VideoWriter(path, reader.info) as writer:
        for frame, picture in zip(reader.frames(), pictures, strict=True):
            edited = Image.fromarray(frame.rgb)
            edited.paste(picture, mask=picture.convert("RGBA"))
            writer.write(np.asarray(edited), frame.time, frame.duration)


def _write_clip(scene: str, path: Path) -> None:
    """Write a scene as an MP4 without sound."""
    clip, first, stop = _SCENES[scene]
    with Video(demo_clip(clip), side=_SIDE) as reader:
        frames = list(reader.frames(first, stop))
        height, width, _ = frames[0].rgb.shape
        with VideoWriter(path, replace(reader.info, width=width, height=height)) as writer:
            for frame in frames:
                writer.write(frame.rgb, frame.time - frames[0].time, frame.duration)
