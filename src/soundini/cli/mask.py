"""The commands for the masks of an edit: ``mask preview``, ``mask export`` and ``mask clear``."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

from rich.console import Console
from tyro.conf import arg

from soundini.base.generators import finish
from soundini.cli.files import check_picture, spread, strip, write_png
from soundini.cli.options import (
    ClipOptions,
    Force,
    MaskFlags,
    MaskOptions,
    Output,
    assignments,
    print_warning,
)
from soundini.config.presets import load_preset, override
from soundini.errors import ConfigError
from soundini.request.edit import EditRequest

if TYPE_CHECKING:
    from soundini.masks.requested import ReadMasks


@dataclass(frozen=True)
class _MaskCommand:
    clip: ClipOptions = field(default_factory=ClipOptions)
    mask: MaskOptions = field(default_factory=MaskOptions)
    mask_flags: MaskFlags = field(default_factory=MaskFlags)

    def request(self, output: Path | None, example: str, *defaults: str) -> EditRequest:
        asked = self.mask.request()
        if self.clip.video is None or output is None or asked is None:
            raise ConfigError(
                "name a VIDEO, an output (-o {example}) and what to edit: "
                "--object, --region, --mask, --box, --ellipse, --polygon or --whole-frame",
                example=example,
            )
        recipe = override(load_preset("fast"), [*defaults, *assignments(self.mask_flags)])
        start, end = self.clip.start, self.clip.end
        return EditRequest(
            video=self.clip.video, output=output, mask=asked, recipe=recipe, start=start, end=end
        )


@contextmanager
def _masks(request: EditRequest) -> Iterator[ReadMasks]:
    from soundini.cli.progress import shown_preparation
    from soundini.editing.inputs import reading_masks

    with shown_preparation(Console()) as show:
        read = finish(reading_masks(request), show)
    with closing(read.masks):
        yield read
    for note in read.notes:
        print_warning(note)


@dataclass(frozen=True)
class MaskPreview(_MaskCommand):
    """Draw the mask over a few frames.

    For example: soundini mask preview in.mp4 --ellipse 0.5,0.5,0.2,0.3 -o overlay.png
    """

    output: Output = None
    """The PNG to write."""
    frames: Annotated[int, arg(metavar="INT")] = 4
    """Number of frames, spread over the part."""
    force: Force = False
    """Replace a picture that soundini did not write."""

    def run(self) -> int:
        from soundini.masks.shapes import overlay

        request = self.request(self.output, "overlay.png")
        output = check_picture(request.output, request.inputs, force=self.force)
        with _masks(request) as read:
            rows = sorted(set(spread(len(read.masks), self.frames)))
            pictures = (next(read.source.pictures(None, range(row, row + 1))) for row in rows)
            drawn = [
                overlay(each, read.masks[row]) for row, each in zip(rows, pictures, strict=True)
            ]
            write_png(output, strip([[*map(read.info.as_shown, drawn)]]))
        numbers = ", ".join(str(read.footage.frames[row]) for row in rows)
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
        from soundini.masks.parts import has_alpha
        from soundini.media.mask_files import check_masks, write_masks
        from soundini.media.photograph import open_pictures
        from soundini.media.picture_folders import keep_pictures
        from soundini.request.part import part_frames

        region = self.mask.region
        edge = ["region.feather=0"] if region and has_alpha(region) else []
        request = self.request(self.output, "masks/", *edge)
        check_masks(request.output, request.inputs, force=self.force)
        if request.output.is_dir() and not self.force:
            with open_pictures(request.video) as video:
                part = part_frames(video, request.start, request.end)
                keep_pictures(request.output, video, part, are_masks=True)
        with _masks(request) as read:
            masks = (read.masks[row] for row in range(len(read.masks)))
            footage = read.footage
            notes = write_masks(request.output, read.info, masks, footage.frames[0], footage.times)
            read.notes.extend(notes)
        print(f"{request.output}: the masks of frames {footage.frames[0]} to {footage.frames[-1]}")
        return 0


@dataclass(frozen=True)
class MaskClear:
    """Delete the stored mattes of followed objects, and what was read of clips. An edit makes again what it needs."""

    def run(self) -> int:
        from soundini.scene import store

        freed = store.size()
        store.clear()
        print(f"{freed / 2**20:.1f} MiB freed")
        return 0
