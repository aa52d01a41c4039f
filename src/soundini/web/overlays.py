"""Films that show the mask of an edit before it is made."""

import hashlib
from contextlib import suppress
from dataclasses import dataclass, replace
from fractions import Fraction
from pathlib import Path

from PIL import Image

from soundini.base.files import delete_own
from soundini.base.generators import finish
from soundini.base.resize import shrink
from soundini.config.recipe import RegionConfig
from soundini.editing.inputs import making_masks
from soundini.editing.request.edit import EditRequest
from soundini.editing.request.part import part_bounds
from soundini.editing.source import open_source
from soundini.errors import MaskError
from soundini.media.photograph import open_again
from soundini.media.writer import VideoWriter
from soundini.scene.masks.shapes import overlay
from soundini.web.form import EditForm
from soundini.web.uploads import OVERLAY
from soundini.web.views import OverlayProgress

_LONGEST_SIDE = 960
"""Maximum length of a side of an overlay, in pixels."""
_MAX_KEPT = 12
"""Overlays that are kept for a session."""
_MAX_PICTURES = 2000
"""Frames that can be seen one by one while the rest is drawn."""
_MASK_FIELDS = (
    *("video", "masks", "box", "ellipse", "whole_frame", "region", "object", "track"),
    *("add", "keep", "dilate", "feather", "start", "end"),
)
"""Fields of a form that an overlay depends on."""


def overlay_name(form: EditForm, region: RegionConfig) -> str:
    """Return the name of an overlay. The same mask gives the same name."""
    settings = form.model_dump_json(include=set(_MASK_FIELDS)) + region.model_dump_json()
    return hashlib.sha256(settings.encode()).hexdigest()[:32]


@dataclass
class OverlayState:
    """The progress of an overlay. Without frames, none is being drawn.

    Args:
        folder: holds the finished frames as pictures.
        first: number in the video of the first frame.
    """

    folder: Path = Path()
    frames: int = 0
    first: int = 0
    done: int = 0
    stopped: bool = False

    @property
    def progress(self) -> OverlayProgress:
        if not self.frames:
            return OverlayProgress()
        last = self.first + min(self.done, _MAX_PICTURES) - 1 if self.done else None
        return OverlayProgress(share=min(1.0, self.done / self.frames), first=self.first, last=last)

    def check(self) -> None:
        """Raise an error if a client stopped the drawing."""
        if self.stopped:
            raise MaskError("the drawing of this mask was stopped")

    def picture(self, index: int) -> bytes | None:
        """Return a finished frame as JPEG, by its number in the video, or None."""
        if self.first <= index < self.first + min(self.done, _MAX_PICTURES):
            with suppress(OSError):  # deleted, because the overlay is finished
                return (self.folder / f"{index}.jpg").read_bytes()
        return None


def write_overlay(request: EditRequest, path: Path, state: OverlayState) -> None:
    """Write a small MP4 of a part with its mask drawn on it, for browsers."""
    with open_source(request) as reader:
        first, stop = part_bounds(reader, request.start, request.end)
        state.first = first
        info = reader.info
        scale = min(1.0, _LONGEST_SIDE / max(info.width, info.height))
        width, height = (2 * max(8, round(side * scale / 2)) for side in (info.width, info.height))
        making = making_masks(request, reader, [], _LONGEST_SIDE)
        _, masks = finish(making, lambda _: state.check())
        like = replace(info, width=width, height=height, sample_aspect_ratio=Fraction(1))
        began: Fraction | None = None
        with (
            open_again(info, side=_LONGEST_SIDE) as small,
            VideoWriter(path, like, crf=23, preset="veryfast") as writer,
        ):
            for number, (mask, frame) in enumerate(
                zip(masks, small.frames(first, stop), strict=True)
            ):
                began = frame.time if began is None else began
                drawn = overlay(*(shrink(each, (width, height)) for each in (frame.rgb, mask)))
                writer.write(drawn, frame.time - began, frame.duration)
                if number < _MAX_PICTURES:
                    Image.fromarray(drawn).save(state.folder / f"{first + number}.jpg", quality=80)
                state.done = number + 1
                state.check()


def drop_old_overlays(folder: Path) -> None:
    films = sorted(folder.glob("*.mp4"), key=lambda path: -path.stat().st_mtime)
    for path in films[_MAX_KEPT:]:
        delete_own(path, OVERLAY)
