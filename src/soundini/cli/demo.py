"""``soundini demo``."""

import io
import os
from dataclasses import dataclass
from pathlib import Path
from typing import Annotated

from tyro.conf import FlagCreatePairsOff, arg

from soundini.base.files import make_folder_of, write_whole
from soundini.cli.files import check_picture
from soundini.cli.options import Device, Force, check_device, option, print_warning, shown
from soundini.config.presets import PIPELINE
from soundini.editing.request.edit import EditRequest, MaskRequest, preset_for
from soundini.editing.request.starting import starting_fields
from soundini.errors import SoundiniError

BICYCLE = "0.4,0.08,0.42,0.74"
"""A box around what burns in the demo's clip."""
SOUNDS = {
    "fire": "fire",
    "rain": "rain",
    "thunder": "thunderstorm",
    "waves": "sea",
    "birds": "birds",
    "music": "music",
}
"""The effect of each sound that the manual's examples name."""
MASKS = {"a.png": (260, 60, 400, 200), "b.png": (280, 60, 420, 200)}
"""The left, top, right and bottom of the ellipse in each of their masks, in pixels."""


@dataclass(frozen=True)
class Demo:
    """Set a bicycle on fire by a synthetic crackle, first drawn and then by the paper's method; or edit media of your own."""

    output: Annotated[Path, arg(metavar="FOLDER", aliases=("-o",))] = Path("demo")
    """Folder of the results. Without --video, it also gets those of the manual's example files that it lacks."""
    video: Annotated[Path | None, option("VIDEO")] = None
    """Your own video; 24 frames of it are edited."""
    sound: Annotated[str | None, option("SOUND", "-s")] = None
    """Your own sound, or "self" for the sound of your video."""
    box: Annotated[str | None, option("X,Y,W,H")] = None
    """Where to edit, in pixels or in fractions of the frame; by default, with media of your own, where the effect belongs."""
    preset: Annotated[str | None, option("NAME")] = None
    """The preset of the first edit, as for soundini edit; by default fast, which draws."""
    models: Annotated[str | None, option("PACK")] = None
    """The models of the first edit, likewise."""
    sampled: FlagCreatePairsOff[bool] = False
    """Download CLIP (605 MB) if it is missing. With CLIP, a second edit by the paper's method follows, by default unless a
    preset or models are named."""
    force: Force = False
    """Replace files that soundini did not write."""
    device: Device = "auto"
    """Where to sample. auto is CUDA or the CPU; soundini doctor says whether to use mps on a Mac."""

    def run(self) -> int:
        """Make the sound, edit the clip, and print where the result is."""
        from soundini.media.synthetic import END, FILE, PACKAGE, START, demo_clip
        from soundini.models.store import SMALL_PACK

        check_device(self.device)
        own = self.video is not None
        video = self.video or demo_clip()
        start, end = ("0", "24") if own else (START, END)
        film = self.output / "demo.mp4"
        make_folder_of(film)
        if not own:
            print(f"video: frames {start} to {int(end) - 1} of {FILE}, from the package {PACKAGE}")
        strip = check_picture(self.output / "before-after.png", force=self.force)
        sound = self.sound or self._write_crackle()
        from soundini.cli.job import do_edit
        from soundini.cli.options import shown
        from soundini.cli.ways import print_way
        from soundini.editing.request.default import Asked, start_of

        asked = [Asked(has_sound=True, values={})]
        plain = start_of(asked, self.models, self.preset).here()
        first = start_of(asked, self.models, self.preset or (None if self.models else "fast"))
        fields = starting_fields(first.models, first.preset)
        request = EditRequest(
            video=video,
            sound=sound,
            output=film,
            mask=MaskRequest(box=self.box or (None if own or self.sound else BICYCLE)),
            recipe=fields["recipe"].replace(compute__device=self.device),
            models=fields["models"],
            start=start,
            end=end,
        )

        def announce(request: EditRequest) -> EditRequest:
            is_lacking = request.output == film and not self.sampled
            print_way(request, fallback=shown(plain.fallback or "") if is_lacking else "")
            return request

        done = do_edit(request, force=self.force, announce=announce)
        self._before_after([request], strip)
        print(f"\nThe result is {done.path}; {strip} shows it under the source.")
        if not own and (names := write_examples(self.output)):
            print(f"For the manual's examples, {self.output} now has {', '.join(names)}.")
        if (self.sampled or plain.is_default) and _has_clip():
            changes = {
                "output": self.output / "demo-sampled.mp4",
                "recipe": preset_for(SMALL_PACK, PIPELINE).replace(
                    compute__device=self.device, effect__figures="followed" if own else "parsed"
                ),
                "models": SMALL_PACK,
            }
            if not own and self.box is None:
                changes["mask"] = MaskRequest(box=BICYCLE)
            second = EditRequest(**{**dict(request), **changes})
            sampled = do_edit(second, force=self.force, announce=announce)
            self._before_after([request, second], strip)
            print(f"\nDrawn: {done.path}. Sampled: {sampled.path}. {strip} shows both.")
        return 0

    def _write_crackle(self) -> str:
        from soundini.media.synthetic import sounds

        path = self.output / "crackle-synthetic.wav"
        if os.path.lexists(path) and not self.force:
            print(f"sound: {path}, which was already there")
        else:
            sounds.write_wav(path, sounds.crackle(4.0))
            print(f"sound: {path}, a fire's crackle that is SYNTHETIC: computed, not recorded")
        return str(path)

    @staticmethod
    def _before_after(requests: list[EditRequest], path: Path) -> None:
        from soundini.cli.files import spread, strip, write_png
        from soundini.media.video import Video

        rows = []
        for request in requests:
            assert request.start is not None
            with Video(request.output) as reader:
                edited = [f.rgb for f in reader.frames()]
            first = int(request.start)
            with Video(request.video) as reader:
                source = [f.rgb for f in reader.frames(first, first + len(edited))]
            rows += [[frames[i] for i in spread(len(source), 4)] for frames in (source, edited)]
        write_png(path, strip(rows))


def write_examples(folder: Path) -> list[str]:
    """Write the files that the manual's examples name, and return the names of the new ones. Nothing is replaced."""
    from PIL import Image, ImageDraw

    from soundini.media.synthetic import START, demo_clip
    from soundini.media.synthetic.sounds import write_wav
    from soundini.media.synthetic.synthetic import SYNTHETIC
    from soundini.media.video import Video

    names = ["street.mp4", "street.jpg", *(f"{name}.wav" for name in SOUNDS), *MASKS]
    missing = [name for name in names if not os.path.lexists(folder / name)]
    with Video(demo_clip()) as reader:
        (frame,) = reader.frames(int(START), int(START) + 1)
    still = Image.fromarray(frame.rgb)
    for name in missing:
        path, data = folder / name, io.BytesIO()
        if path.suffix == ".wav":
            write_wav(path, SYNTHETIC[SOUNDS[path.stem]](10.0))
            continue
        if name in MASKS:
            mask = Image.new("L", still.size)
            ImageDraw.Draw(mask).ellipse(MASKS[name], fill=255)
            mask.save(data, "PNG")
        elif path.suffix == ".jpg":
            still.save(data, "JPEG", quality=95)
        else:
            data.write(demo_clip().read_bytes())
        write_whole(path, data.getvalue())
    return missing


def _has_clip() -> bool:
    """Download CLIP if it is missing. Without it, say so and return False."""
    from soundini.cli.fetching import fetch
    from soundini.models.joint.paper import import_open_clip
    from soundini.models.store import CLIP

    print("\nNow the paper's method: guided diffusion with CLIP, which takes minutes.")
    print("Missing networks are downloaded first. Ctrl-C stops.", flush=True)
    try:
        import_open_clip()
        fetch([CLIP], yes=True)
    except SoundiniError as error:
        print_warning(f"the sampled edit is left out: {shown(error.message)}")
        return False
    return True
