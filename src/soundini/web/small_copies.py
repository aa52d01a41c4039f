"""Make small copies of large videos, so that their edits are drawn about as fast as they are played."""

import hashlib
from collections.abc import Sequence
from contextlib import closing
from dataclasses import replace
from fractions import Fraction
from functools import partial
from itertools import islice
from pathlib import Path

import cv2

from soundini.config.section import with_values
from soundini.editing.edit import FileEdit
from soundini.editing.files import preparing_edit
from soundini.effects.stage import Stage
from soundini.files import write_whole
from soundini.generators import finish
from soundini.jobs.places import with_stored_places
from soundini.masks.masks import read_mask_image
from soundini.masks.pictures import mask_png
from soundini.media.video import Video
from soundini.media.writer import VideoWriter
from soundini.packs.pack import Encoders
from soundini.request.edit import SELF, EditRequest, Effect
from soundini.request.part import part_bounds
from soundini.request.paths import keyed_path

_SIDE = 800
"""Pixels of the longer side of a copy."""
_LARGE = 1000
"""Pixels of the longer side from which a video is copied."""


def on_small_copy(request: EditRequest, folder: Path) -> tuple[EditRequest, int]:
    """Return the same edit on a small copy of its part, and the number in the video of the copy's first frame.

    A small video is not copied, and its request is returned as it is.

    Args:
        folder: where copies are kept.
    """
    placed = any(recipe.sound.at or recipe.sound.loudest_at for recipe in request.recipes)
    with Video(request.video, side=_SIDE) as reader:
        info = reader.info
        if max(info.width, info.height) < _LARGE or placed:
            return request, 0
        first, stop = part_bounds(reader, request.start, request.end)
        began = next(islice(reader.times(), first, None))
        scale = _SIDE / max(info.width, info.height)
        width, height = (2 * max(8, round(side * scale / 2)) for side in (info.width, info.height))
        name = hashlib.sha256(f"{request.video} {first} {stop}".encode()).hexdigest()[:32]
        copy = folder / f"{name}.mp4"
        if not copy.exists():
            folder.mkdir(parents=True, exist_ok=True)
            like = replace(info, width=width, height=height)
            with VideoWriter(copy, like, preset="ultrafast") as writer:
                for frame in reader.frames(first, stop):
                    picture = cv2.resize(frame.rgb, (width, height), interpolation=cv2.INTER_AREA)
                    writer.write(picture, frame.time - began, frame.duration)
    effects: list[Effect] = []
    for number, alone in enumerate(request.each):
        paths = tuple(
            _small_mask(
                text,
                (info.height, info.width),
                (width, height),
                request.output.parent / f"small-{number}",
                first,
            )
            for text in alone.mask.paths
        )
        values: dict[str, object] = {"region.dilate": scale * alone.recipe.region.dilate}
        sound_file = alone.sound
        if sound_file == SELF:  # the copy has no sound, and starts with the part
            sound_file = str(request.video)
            sound = alone.recipe.sound
            values["sound.offset"] = float(sound.offset + Fraction(sound.part[0]) - began)
        effects.append(
            Effect(
                sound=sound_file,
                driven_by=alone.driven_by,
                mask=alone.mask.model_copy(update={"paths": paths}),
                recipe=with_values(alone.recipe, values),
            )
        )
    changes = {"video": copy, "start": None, "end": None, "also": tuple(effects[1:])}
    return request.model_copy(update={**dict(effects[0]), **changes}), first


def with_original_places(edit: FileEdit, original: EditRequest, first: int) -> FileEdit:
    """Move the effects of an edit on a small copy to the places that they have in the original video.

    Args:
        first: number in the video of the copy's first frame.
    """
    path = edit.request.video.with_suffix(".places")
    edits = []
    for alone, request in zip(edit.each, original.each, strict=True):
        if not request.mask.has_region:
            alone = with_stored_places(alone, path, partial(_stages, request, edit.pack))
        if alone.motion is not None:  # the place of a bolt or burst depends on its frame's number
            strikes = alone.motion.strikes
            strikes = strikes.where(strikes < 0, strikes + first)
            alone = replace(alone, motion=replace(alone.motion, strikes=strikes))
        edits.append(alone)
    return edits[0].followed_by(edits[1:])


def _stages(request: EditRequest, pack: Encoders) -> Sequence[Stage]:
    with closing(finish(preparing_edit(request, pack))) as edit:
        return edit.stages


def _small_mask(
    text: str, full_size: tuple[int, int], size: tuple[int, int], name: Path, first: int
) -> str:
    """Write a small copy of a painted mask, and return its path, with the frame of the copy that it belongs to."""
    frame, path = keyed_path(text)
    mask = cv2.resize(read_mask_image(path, full_size), size, interpolation=cv2.INTER_AREA)
    small = name.with_name(f"{name.name}-{frame or 0}.png")
    write_whole(small, mask_png(mask))
    return str(small) if frame is None else f"{frame - first}={small}"
