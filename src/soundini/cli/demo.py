"""``soundini demo``: edit a sample clip by a synthetic sound, and write the input files that the manual's examples use."""

import io
import os
from dataclasses import dataclass
from pathlib import Path
from typing import Annotated

from tyro.conf import FlagCreatePairsOff, arg

from soundini.base.files import make_parent_folder, write_atomically
from soundini.cli.fetching import fetch
from soundini.cli.files import check_picture, spread_indices, strip, write_png
from soundini.cli.messages import print_warning, shown
from soundini.cli.options import Device, Force, check_device, option
from soundini.cli.ways import print_way
from soundini.config.presets import PIPELINE
from soundini.editing.request.edit import EditRequest, MaskRequest, preset_for
from soundini.editing.request.starting import starting_fields
from soundini.errors import SoundiniError
from soundini.models.store import CLIP, SMALL_PACK

_BICYCLE_BOX = "0.4,0.08,0.42,0.74"
_EXAMPLE_SOUNDS = {
    "fire.wav": "fire",
    "rain.wav": "rain",
    "thunder.wav": "thunderstorm",
    "waves.wav": "sea",
    "birds.wav": "birds",
    "music.wav": "music",
}
"""For each example file, the effect whose synthetic sound it holds."""
_EXAMPLE_MASKS = {"a.png": (260, 60, 400, 200), "b.png": (280, 60, 420, 200)}
"""The left, top, right and bottom of the ellipse in each mask, in pixels."""


@dataclass(frozen=True)
class Demo:
    """Set a bicycle on fire by a synthetic crackle, first drawn and then by the paper's method; or edit media of your own."""

    output: Annotated[Path, arg(metavar="FOLDER", aliases=("-o",))] = Path("demo")
    """Folder of the results. Without --video, the manual's example files are written there too, unless they exist."""
    video: Annotated[Path | None, option("VIDEO")] = None
    """Your own video; 24 frames of it are edited."""
    sound: Annotated[str | None, option("SOUND", "-s")] = None
    """Your own sound, or "self" for the sound of your video."""
    box: Annotated[str | None, option("X,Y,W,H")] = None
    """Where to edit, in pixels or in fractions of the frame; by default, with media of your own, where the effect belongs."""
    preset: Annotated[str | None, option("NAME")] = None
    """The preset of the first edit, as for soundini edit; by default fast, which draws."""
    models: Annotated[str | None, option("PACK")] = None
    """The models of the first edit, as for soundini edit."""
    sampled: FlagCreatePairsOff[bool] = False
    """Download CLIP (605 MB) if it is missing. With CLIP, a second edit by the paper's method follows, by default unless a
    preset or models are named."""
    force: Force = False
    """Replace files that soundini did not write."""
    device: Device = "auto"
    """Where to sample. auto is CUDA or the CPU; soundini doctor says whether to use mps on a Mac."""

    def run(self) -> int:
        from soundini.cli.job import do_edit
        from soundini.editing.request.default import Asked, start_of
        from soundini.media.synthetic import END, FILE, PACKAGE, START, demo_clip

        check_device(self.device)
        is_sample = self.video is None
        video = self.video or demo_clip()
        output_video = self.output / "demo.mp4"
        make_parent_folder(output_video)
        if is_sample:
            print(f"video: frames {START} to {int(END) - 1} of {FILE}, from the package {PACKAGE}")
        image = check_picture(self.output / "before-after.png", force=self.force)
        requested = [Asked(has_sound=True, values={})]
        default_start = start_of(requested, self.models, self.preset).here()  # as in soundini edit
        start = start_of(requested, self.models, self.preset or (None if self.models else "fast"))
        fields = starting_fields(start.models, start.preset)
        first = EditRequest(
            video=video,
            sound=self.sound or self._write_crackle(),
            output=output_video,
            mask=MaskRequest(
                box=self.box or (_BICYCLE_BOX if is_sample and not self.sound else None)
            ),
            recipe=fields["recipe"].replace(compute__device=self.device),
            models=fields["models"],
            start=START if is_sample else "0",
            end=END if is_sample else "24",
        )

        def announce(request: EditRequest, _loaded: object) -> EditRequest:
            is_only_edit = request.output == output_video and not self.sampled
            print_way(request, fallback=default_start.fallback if is_only_edit else None)
            return request

        do_edit(first, force=self.force, announce=announce)
        _write_comparison([first], image)
        print(f"\nThe result is {output_video}; {image} shows it under the source.")
        if is_sample and (names := write_examples(self.output)):
            print(f"For the manual's examples, {self.output} now has {', '.join(names)}.")
        if (self.sampled or default_start.is_default) and _fetch_clip():
            second = self._sampled_request(first)
            do_edit(second, force=self.force, announce=announce)
            _write_comparison([first, second], image)
            print(f"\nDrawn: {output_video}. Sampled: {second.output}. {image} shows both.")
        return 0

    def _sampled_request(self, drawn: EditRequest) -> EditRequest:
        """Return a copy of a drawn edit's request that uses the paper's method instead."""
        is_sample = self.video is None
        changes = {
            "output": self.output / "demo-sampled.mp4",
            "recipe": preset_for(SMALL_PACK, PIPELINE).replace(
                compute__device=self.device, effect__figures="parsed" if is_sample else "followed"
            ),
            "models": SMALL_PACK,
            "mask": MaskRequest(box=self.box or (_BICYCLE_BOX if is_sample else None)),
        }
        return EditRequest.model_validate(dict(drawn) | changes)

    def _write_crackle(self) -> str:
        from soundini.media.synthetic import sounds

        path = self.output / "crackle-synthetic.wav"
        if os.path.lexists(path) and not self.force:
            print(f"sound: {path}, which was already there")
        else:
            sounds.write_wav(path, sounds.crackle(4.0))
            print(f"sound: {path}, a fire's crackle that is SYNTHETIC: computed, not recorded")
        return str(path)


def _write_comparison(requests: list[EditRequest], path: Path) -> None:
    """Write an image with four frames of each edit, below those of its source."""
    from soundini.media.video import Video

    rows = []
    for request in requests:
        with Video(request.output) as reader:
            edited = [frame.rgb for frame in reader.frames()]
        first = int(request.start or 0)
        with Video(request.video) as reader:
            source = [frame.rgb for frame in reader.frames(first, first + len(edited))]
        rows += [[frames[i] for i in spread_indices(len(source), 4)] for frames in (source, edited)]
    write_png(path, strip(rows))


def write_examples(folder: Path) -> list[str]:
    """Write the missing input files of the manual's examples, and return their names. Existing files are kept."""
    from PIL import Image, ImageDraw

    from soundini.media.synthetic import START, demo_clip
    from soundini.media.synthetic.sounds import write_wav
    from soundini.media.synthetic.synthetic import SYNTHETIC
    from soundini.media.video import Video

    names = ["street.mp4", "street.jpg", *_EXAMPLE_SOUNDS, *_EXAMPLE_MASKS]
    missing = [name for name in names if not os.path.lexists(folder / name)]
    with Video(demo_clip()) as reader:
        (frame,) = reader.frames(int(START), int(START) + 1)
    still = Image.fromarray(frame.rgb)
    for name in missing:
        path, data = folder / name, io.BytesIO()
        if name in _EXAMPLE_SOUNDS:
            write_wav(path, SYNTHETIC[_EXAMPLE_SOUNDS[name]](10.0))
            continue
        if name in _EXAMPLE_MASKS:
            mask = Image.new("L", still.size)
            ImageDraw.Draw(mask).ellipse(_EXAMPLE_MASKS[name], fill=255)
            mask.save(data, "PNG")
        elif path.suffix == ".jpg":
            still.save(data, "JPEG", quality=95)
        else:
            data.write(demo_clip().read_bytes())
        write_atomically(path, data.getvalue())
    return missing


def _fetch_clip() -> bool:
    """Download CLIP if it is missing. If that fails, print a warning and return False."""
    from soundini.models.joint.paper import find_clip_tokenizer

    print("\nNow the paper's method: guided diffusion with CLIP, which takes minutes.")
    print("Missing networks are downloaded first. Ctrl-C stops.", flush=True)
    try:
        find_clip_tokenizer()
        fetch([CLIP], yes=True)
    except SoundiniError as error:
        print_warning(f"the sampled edit is left out: {shown(error.message)}")
        return False
    return True
