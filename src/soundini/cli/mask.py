"""The commands for the masks of an edit: ``mask preview``, ``mask export`` and ``mask clear``."""

from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass, field
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

from tyro.conf import arg

from soundini.base.generators import finish
from soundini.cli.files import check_picture, spread_indices, strip, write_png
from soundini.cli.messages import print_line, print_warning
from soundini.cli.options import (
    ClipOptions,
    Force,
    MaskFlags,
    MaskOptions,
    Output,
    flag_assignments,
)
from soundini.config.presets import PIPELINE, load_preset, override
from soundini.editing.request.edit import EditRequest, MaskRequest
from soundini.editing.request.mattes import with_mattes
from soundini.editing.request.own_files import claiming
from soundini.errors import ConfigError, Message

if TYPE_CHECKING:
    from soundini.media.video_info import VideoInfo
    from soundini.scene.footage import FootageReader
    from soundini.scene.masks.spool import MaskSpool


@dataclass(frozen=True)
class _MaskCommand:
    clip: ClipOptions = field(default_factory=ClipOptions)
    mask: MaskOptions = field(default_factory=MaskOptions)
    mask_flags: MaskFlags = field(default_factory=MaskFlags)

    def request(self, output: Path | None, example: str) -> EditRequest:
        """Build an edit request from the mask options. ``example`` is an output name to suggest in the error message."""
        asked = self.mask.apply_to(MaskRequest())
        if self.clip.video is None or output is None or asked == MaskRequest():
            raise ConfigError(
                "name a VIDEO, an output (-o {example}) and what to edit: "
                "--object, --region, --mask, --box, --ellipse, --polygon or --whole-frame",
                example=example,
            )
        edge = ["region.feather=0"] if asked.region else []  # edits do not feather parts either
        preset = PIPELINE if asked.whole_frame and find_spec("torch") else "fast"  # for a world
        recipe = override(load_preset(preset), [*edge, *flag_assignments(self.mask_flags)])
        start, end = self.clip.start, self.clip.end
        return EditRequest(
            video=self.clip.video, output=output, mask=asked, recipe=recipe, start=start, end=end
        )


@contextmanager
def _making_masks(
    request: EditRequest, notes: list[Message]
) -> Iterator[tuple[VideoInfo, FootageReader, MaskSpool]]:
    """Compute the mask of each frame, and buffer the masks on disk. On exit, print ``notes``, which the caller may extend."""
    from soundini.cli.progress import preparation_status
    from soundini.editing.inputs import making_masks
    from soundini.events import MaskMade
    from soundini.media.photograph import open_footage
    from soundini.scene.masks.spool import MaskSpool

    request = with_mattes(request, notes)
    if request.mask.region or request.recipe.samples_frames:
        print_line("mattes", request.recipe.mattes)
    with closing(MaskSpool()) as spool:
        with preparation_status() as show, open_footage(request.video) as video:
            clip, masks = finish(making_masks(request, video, notes), show)
            for mask in masks:
                spool.add(mask)
                show(MaskMade(len(spool), clip.length))
        yield video.info, clip.reader, spool
    for note in dict.fromkeys(notes):
        print_warning(note)


@dataclass(frozen=True)
class MaskPreview(_MaskCommand):
    """Draw the mask over a few frames. With --whole-frame, it leaves out what stays in a world.

    For example: soundini mask preview in.mp4 --ellipse 0.5,0.5,0.2,0.3 -o overlay.png
    """

    output: Output = None
    """The PNG to write."""
    frames: Annotated[int, arg(metavar="INT")] = 4
    """Number of frames, spread over the part."""
    force: Force = False
    """Replace a picture that soundini did not write."""

    def run(self) -> int:
        from soundini.scene.masks.shapes import overlay

        request = self.request(self.output, "overlay.png")
        output = check_picture(request.output, request.inputs, force=self.force)
        with (
            claiming([output], request.inputs),
            _making_masks(request, []) as (info, reader, masks),
        ):
            indices = spread_indices(len(masks), self.frames)
            drawn = [
                overlay(next(reader.pictures(None, range(n, n + 1))), masks[n]) for n in indices
            ]
            write_png(output, strip([[*map(info.as_shown, drawn)]]))
        numbers = ", ".join(str(reader.read(None).frames[index]) for index in indices)
        print(f"{output}: the mask over frame {numbers} of {request.video}")
        return 0


@dataclass(frozen=True)
class MaskExport(_MaskCommand):
    """Write the mask of each frame, for other editors.

    For example: soundini mask export in.mp4 --object 0.42,0.6 -o masks/
    """

    output: Output = None
    """A folder for grey PNGs, numbered like the frames; a grey .mp4; a .mov or .webm that is white on a transparent ground; or
    a .png for one frame."""
    force: Force = False
    """Replace a file, or a folder with a layer or with the masks of other frames."""

    def run(self) -> int:
        from soundini.editing.request.part import part_frames
        from soundini.media.mask_files import check_masks, write_masks
        from soundini.media.photograph import open_footage
        from soundini.media.png_folders import check_no_images_lost

        request = self.request(self.output, "masks/")
        check_masks(request.output, request.inputs, force=self.force)
        if request.output.is_dir() and not self.force:
            with open_footage(request.video) as video:
                part = part_frames(video, request.start, request.end)
                check_no_images_lost(request.output, video, part, are_masks=True)
        notes: list[Message] = []
        claim = claiming([request.output], request.inputs)
        with claim, _making_masks(request, notes) as (info, reader, spool):
            masks, footage = iter(spool), reader.read(None)
            notes += write_masks(request.output, info, masks, footage.frames[0], footage.times)
        print(f"{request.output}: the masks of frames {footage.frames[0]} to {footage.frames[-1]}")
        return 0


@dataclass(frozen=True)
class MaskClear:
    """Delete the cached mattes of objects and the cached analysis of clips. Later edits recompute them."""

    def run(self) -> int:
        from soundini.base import store

        freed = store.size()
        store.clear()
        print(f"{freed / 2**20:.1f} MiB freed")
        return 0
