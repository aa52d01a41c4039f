"""Turn a visitor's form into the request of an edit."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from fractions import Fraction
from itertools import islice
from pathlib import Path
from typing import Any

import numpy as np

from soundini.config.recipe import Recipe
from soundini.errors import ConfigError, MaskError
from soundini.files import write_whole
from soundini.masks.masks import read_mask_image
from soundini.masks.pictures import mask_png
from soundini.masks.shapes import ShapeKind, shape_mask
from soundini.media.video import Video
from soundini.request.edit import SELF, EditRequest, Effect, MaskRequest
from soundini.request.part import is_quick_to_read, part_bounds
from soundini.web.form import EditForm
from soundini.web.jobs import OUTPUT
from soundini.web.uploads import StoredFile

_SECONDS_BEFORE = 0.8
"""Seconds of sound before a preview that its loudness depends on."""
_SECONDS_AFTER = 0.3
"""Seconds after it."""
_EIGHT = 8


def edit_request(
    form: EditForm,
    recipes: Sequence[Recipe],
    files: Mapping[str, StoredFile],
    folder: Path,
    models: str,
) -> tuple[EditRequest, tuple[int, int] | None]:
    """Return the request of the edit that a form describes.

    Args:
        recipes: the settings of each sound.
        files: the files that the form names, by their ids.
        folder: where the output and masks are written.

    Returns:
        The request. For a preview, also the first frame to show and one past the last, counted from the first frame of the
        request: a preview reads some frames more, so that masks and loudness are the same as in the whole edit.
    """
    effects = [
        Effect(
            sound=SELF if alone.sound == SELF else str(files[alone.sound].path),
            mask=_mask_request(alone, files, folder) if form.scope == "all" else MaskRequest(),
            recipe=recipe,
        )
        for alone, recipe in zip(form.each, recipes, strict=True)
    ]
    request = EditRequest(
        video=files[form.video].path,
        output=folder / OUTPUT,
        layer=folder / f"edit.{form.layer}" if form.layer and form.scope == "all" else None,
        models=models,
        start=form.start,
        end=form.end,
        **_as_fields(effects),
    )
    if form.scope == "all":
        return request, None
    with Video(request.video) as reader:
        return _preview_request(form, request, effects, files, reader)


def _as_fields(effects: Sequence[Effect]) -> dict[str, Any]:
    """Return the fields of a request that name its sounds, their places and their settings."""
    first, *others = effects
    return {**dict(first), "also": tuple(others)}


def _preview_request(
    form: EditForm,
    request: EditRequest,
    effects: Sequence[Effect],
    files: Mapping[str, StoredFile],
    reader: Video,
) -> tuple[EditRequest, tuple[int, int]]:
    first, stop = part_bounds(reader, form.start, form.end)
    facts = files[form.video].facts
    assert facts is not None
    count = (facts.frames if stop is None else min(stop, facts.frames)) - first
    if not first <= form.at < first + count:
        raise ConfigError(
            "frame {frame} is not in the part that is edited, {first} to {last}; choose one of these",
            frame=form.at,
            first=first,
            last=first + count - 1,
        )
    if form.scope == "frame":
        begin = form.at - first
        end = begin + 1
    else:
        begin = max(0, min(form.at - first - _EIGHT // 2, count - _EIGHT))
        end = min(count, begin + _EIGHT)
    times = _times(reader, first, count, end)
    low = next(i for i in range(begin + 1) if times[begin] - times[i] <= _SECONDS_BEFORE)
    high = next(
        i for i in range(len(times), end - 1, -1) if times[i - 1] - times[end - 1] <= _SECONDS_AFTER
    )
    forms = form.each
    tracked = [mask.frame for alone in forms if alone.tracks for mask in alone.masks]
    outside = [frame for frame in tracked if not first <= frame < first + count]
    if outside:
        raise MaskError(
            "there is a mask for frame {frame}, but the frames edited are {first} to {last}; move "
            "the mask to one of them",
            frame=outside[0],
            first=first,
            last=first + count - 1,
        )
    for alone in forms:
        low, high = _with_keyframes(alone, first, low, high, begin, end)
    followed = any(alone.tracks for alone in forms)
    if not followed and is_quick_to_read(count, facts.width, facts.height):
        low, high = 0, count
    part = first + low, first + high
    moved = [
        effect.model_copy(
            update={
                "recipe": _starting_later(effect, float(times[low] - times[0])),
                "mask": _mask_request(alone, files, request.output.parent, part),
            }
        )
        for alone, effect in zip(forms, effects, strict=True)
    ]
    bounds = {"start": str(part[0]), "end": str(part[1])}
    request = EditRequest(**{**dict(request), **_as_fields(moved), **bounds})
    return request, (begin - low, end - low)


def _starting_later(effect: Effect, seconds: float) -> Recipe:
    """Return the settings of a sound that stays where it is in the video when the part starts later."""
    sound = effect.recipe.sound
    if effect.sound == SELF or sound.at or sound.loudest_at:  # these do not start with the part
        return effect.recipe
    return effect.recipe.replace(sound__offset=sound.offset - seconds)


def _times(reader: Video, first: int, count: int, end: int) -> list[Fraction]:
    """Return the times of a part's frames, up to the last one that a preview needs."""
    times: list[Fraction] = []
    for time in islice(reader.times(), first, first + count):
        times.append(time)
        if len(times) > end and time - times[end - 1] > _SECONDS_AFTER:
            break
    return times


def _with_keyframes(
    form: EditForm, first: int, low: int, high: int, begin: int, end: int
) -> tuple[int, int]:
    """Extend a range of frames to the keyframes around it, so that tracked masks are the same as in the whole part."""
    if not form.tracks:
        return low, high
    if not form.masks:  # a shape is drawn on the first frame of the part
        return 0, high
    frames = sorted(mask.frame - first for mask in form.masks)
    before = [i for i in frames if i <= begin]
    after = [i for i in frames if i >= end - 1]
    low = min(low, before[-1] if before else low)
    high = max(high, after[0] + 1 if after else high)
    return low, high


def _mask_request(
    form: EditForm,
    files: Mapping[str, StoredFile],
    folder: Path,
    part: tuple[int, int] | None = None,
) -> MaskRequest:
    """Return the mask of a form's edit.

    Where the form has both painted masks and shapes, pictures of their union are written to ``folder``.

    Args:
        part: first frame and one past the last of a preview, or None. Keyframes that do not affect them are left out.
    """
    if form.whole_frame:
        return MaskRequest(whole_frame=True)
    if form.region is not None:
        return MaskRequest(region=form.region)
    drawn = drawn_shapes(form)
    if not form.masks and len(drawn) < 2:
        return MaskRequest.model_validate(drawn)
    painted = {mask.frame: files[mask.file].path for mask in form.masks}
    if part is not None and not form.tracks:
        painted = _keyframes_of_part(painted, *part)
    if drawn:
        facts = files[form.video].facts
        assert facts is not None
        size = facts.size
        shapes = np.maximum.reduce([shape_mask(kind, text, size) for kind, text in drawn.items()])
        if not painted:  # they are drawn on the first frame of the part
            return MaskRequest(paths=(_write_mask(shapes, folder / "mask-0.png"),))
        for frame, path in painted.items():
            mask = np.maximum(read_mask_image(path, size), shapes)
            painted[frame] = Path(_write_mask(mask, folder / f"mask-{frame}.png"))
    if len(painted) == 1 and not form.tracks:
        return MaskRequest(paths=tuple(map(str, painted.values())))
    if part is not None:
        painted = {frame: path for frame, path in painted.items() if part[0] <= frame < part[1]}
    return MaskRequest(paths=tuple(f"{frame}={painted[frame]}" for frame in sorted(painted)))


def _keyframes_of_part(painted: dict[int, Path], first: int, stop: int) -> dict[int, Path]:
    """Return the keyframes of a part. The one that applies at its first frame is moved there."""
    before = [frame for frame in painted if frame <= first]
    current = max(before) if before else min(painted, default=first)
    inside = {frame: path for frame, path in painted.items() if first < frame < stop}
    return {first: painted[current], **inside} if painted else {}


def drawn_shapes(form: EditForm) -> dict[ShapeKind, str]:
    """Return the shapes of a form in the notation of ``soundini edit``, as shares of the frame."""
    shapes: dict[ShapeKind, tuple[float, ...] | None] = {"box": form.box, "ellipse": form.ellipse}
    return {kind: ",".join(f"{n:.12f}" for n in shape) for kind, shape in shapes.items() if shape}


def _write_mask(mask: np.ndarray, path: Path) -> str:
    write_whole(path, mask_png(mask))
    return str(path)
