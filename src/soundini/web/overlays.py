"""Draw overlays: small videos that show the mask of an edit on its frames, before the edit is made.

API clients request them through ``/api/v1/overlays``, and can fetch finished frames while the rest is drawn.
"""

import hashlib
import threading
from contextlib import suppress
from dataclasses import dataclass, replace
from fractions import Fraction
from pathlib import Path

from PIL import Image

from soundini.base.files import delete_own
from soundini.base.generators import finish
from soundini.base.resize import shrink
from soundini.editing.inputs import making_masks
from soundini.editing.request.edit import SELF, EditRequest
from soundini.editing.request.part import part_bounds
from soundini.editing.source import open_source
from soundini.errors import MaskError
from soundini.media.photograph import open_again
from soundini.media.writer import VideoWriter
from soundini.scene.masks.shapes import overlay
from soundini.web.errors import MissingError, hiding_paths
from soundini.web.form import refuse_incomplete
from soundini.web.resolved_form import ResolvedForm
from soundini.web.uploads import ID, OVERLAY_FILE, owner_folder
from soundini.web.views import OverlayProgress
from soundini.web.ways import as_preview

_LONGEST_SIDE = 960
_MAX_OVERLAYS = 12
"""Maximum number of overlays kept per visitor."""
_MAX_JPEGS = 2000
"""Maximum number of frames that can be fetched individually while the overlay is drawn."""
_MASK_FIELDS = {
    *("video", "masks", "box", "ellipse", "whole_frame", "region", "object", "track"),
    *("add", "keep", "dilate", "feather", "start", "end"),
}
"""Fields of a form that an overlay depends on."""


@dataclass
class OverlayState:
    """The progress of an overlay.

    Args:
        folder: holds the finished frames as JPEG.
        frames: the total number of frames, or 0 if no overlay is being drawn.
        first: number in the video of its first frame.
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
        last = self.first + min(self.done, _MAX_JPEGS) - 1 if self.done else None
        return OverlayProgress(share=min(1.0, self.done / self.frames), first=self.first, last=last)

    def raise_if_stopped(self) -> None:
        if self.stopped:
            raise MaskError("the drawing of this mask was stopped")

    def jpeg(self, index: int) -> bytes | None:
        """Return a finished frame by its number in the video, or None."""
        if self.first <= index < self.first + min(self.done, _MAX_JPEGS):
            with suppress(OSError):  # deleted, because the overlay is finished
                return (self.folder / f"{index}.jpg").read_bytes()
        return None


class Overlays:
    """Draws the overlays of all visitors, one at a time. ``models`` is the pack that the server was started with, if any."""

    def __init__(self, server_folder: Path, models: str | None) -> None:
        self._root = server_folder
        self._models = models
        self._drawing = threading.Lock()
        self._states: dict[str, OverlayState] = {}

    def state(self, owner: str) -> OverlayState:
        return self._states.get(owner) or OverlayState()

    def find(self, owner: str, name: str) -> Path:
        path = owner_folder(self._root, owner) / "overlays" / f"{name}.mp4"
        if not ID.fullmatch(name) or not path.is_file():
            raise MissingError("there is no such overlay")
        return path

    def draw(self, edit: ResolvedForm) -> Path:
        """Return the overlay of a form, which needs no sound. The same mask gives the same file."""
        plain = {"sound": SELF, "scope": "all", "layer": None}
        refuse_incomplete(edit.form.as_drawn(**plain))
        edit = edit.with_form(as_preview(edit.with_end().form.as_drawn(**plain), self._models))
        edit.check_masks()
        mask = (
            edit.form.model_dump_json(include=_MASK_FIELDS) + edit.recipe.region.model_dump_json()
        )
        folder = owner_folder(self._root, edit.owner) / "overlays"
        folder.mkdir(parents=True, exist_ok=True)
        path = folder / f"{hashlib.sha256(mask.encode()).hexdigest()[:32]}.mp4"
        with edit.uploads.scratch_folder() as scratch:
            self._states[edit.owner] = state = OverlayState(scratch, edit.frame_count)
            try:
                with self._drawing, hiding_paths(edit.labels):
                    if not path.exists():
                        _write_overlay(edit.request(scratch), path, state)
                    path.touch()
                    newest = sorted(folder.glob("*.mp4"), key=lambda file: -file.stat().st_mtime)
                    for old in newest[_MAX_OVERLAYS:]:
                        delete_own(old, OVERLAY_FILE)
            finally:
                if self._states.get(edit.owner) is state:
                    del self._states[edit.owner]
        return path


def _write_overlay(request: EditRequest, path: Path, state: OverlayState) -> None:
    with open_source(request) as reader:
        state.first, stop = part_bounds(reader, request.start, request.end)
        info = reader.info
        scale = min(1.0, _LONGEST_SIDE / max(info.width, info.height))
        width, height = (2 * max(8, round(side * scale / 2)) for side in (info.width, info.height))
        making = making_masks(request, reader, [], _LONGEST_SIDE)
        _, masks = finish(making, lambda _: state.raise_if_stopped())
        small_info = replace(info, width=width, height=height, sample_aspect_ratio=Fraction(1))
        began: Fraction | None = None
        with (
            open_again(info, side=_LONGEST_SIDE) as small,
            VideoWriter(path, small_info, crf=23, preset="veryfast") as writer,
        ):
            for mask, frame in zip(masks, small.frames(state.first, stop), strict=True):
                began = frame.time if began is None else began
                drawn = overlay(*(shrink(image, (width, height)) for image in (frame.rgb, mask)))
                writer.write(drawn, frame.time - began, frame.duration)
                if state.done < _MAX_JPEGS:
                    jpeg = state.folder / f"{state.first + state.done}.jpg"
                    Image.fromarray(drawn).save(jpeg, quality=80)
                state.done += 1
                state.raise_if_stopped()
