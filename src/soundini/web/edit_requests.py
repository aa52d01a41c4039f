"""Turn a visitor's form into an ``EditRequest``, the same record that the command line makes, and check the form's masks.

A form names uploads by their ids. The request has their paths instead.
"""

from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

import numpy as np

from soundini.base.files import write_atomically
from soundini.base.resize import shrink
from soundini.config.recipe import Recipe
from soundini.editing.request.edit import NO_SOUND, SELF, AddedSound, EditRequest, MaskRequest
from soundini.editing.request.silence import keeping_silence
from soundini.editing.source import open_source
from soundini.editing.way import choose_ways
from soundini.errors import ConfigError, MaskError
from soundini.models.store import SMALL_PACK
from soundini.scene.masks.files import read_mask_image
from soundini.scene.masks.images import mask_png, picture_size
from soundini.scene.masks.objects import parse_marks
from soundini.scene.masks.shapes import ShapeKind, shape_mask
from soundini.web.errors import blaming
from soundini.web.form import EditForm, PaintedMask
from soundini.web.jobs import OUTPUT
from soundini.web.uploads import StoredFile, clean_label
from soundini.web.views import VideoFacts


def edit_request(
    form: EditForm,
    recipes: Sequence[Recipe],
    files: Mapping[str, StoredFile],
    folder: Path,
    models: str,
) -> EditRequest:
    """Return the request of the edit that a form describes.

    Args:
        recipes: the settings of each sound.
        files: the files that the form names, by their ids.
        folder: where the output and masks are written.
    """
    sounds = []
    for single, recipe in zip(form.per_sound, recipes, strict=True):
        sound = str(files[single.sound].path) if single.sound in files else single.sound
        if form.is_described and single.description is None:
            recipe = recipe.replace(method="drawn")
        mask = _mask_request(single, recipe, files, folder)
        mask = mask.model_copy(update=_corrections(single, files))
        sounds.append(AddedSound(sound=sound, mask=mask, recipe=recipe))
    first, *others = sounds
    request = EditRequest(
        video=files[form.video].path,
        output=folder / OUTPUT,
        layer=folder / f"edit.{form.layer}" if form.layer and form.scope == "all" else None,
        models=form.pack(models),
        start=form.start,
        end=form.end,
        also=tuple(others),
        **dict(first),
    )
    # No silence is skipped here: the form has the offsets that the page shows on its timeline.
    request = choose_ways(keeping_silence(request), may_switch_models=False)
    if request.models not in (form.pack(models), SMALL_PACK):
        with blaming("preset"):
            raise ConfigError(
                "the preset {preset} needs other models than this server has; choose another preset",
                preset=form.preset,
            )
    facts = files[form.video].facts
    if facts is None or not facts.is_photograph:
        return request
    with open_source(request) as video:
        return request.model_copy(update={"end": str(min(len(video), facts.frames))})


def job_label(form: EditForm, label_of: Callable[[str], str]) -> str:
    """Build a job's label from its file names and the chosen effects: ``dog.mp4 + fire.wav + sea + paper``."""
    with blaming("video"):
        video = label_of(form.video)
    sounds, choices = [], []
    for single in form.per_sound:
        with blaming("sound"):
            sound = "" if single.sound in (SELF, NO_SOUND) else label_of(single.sound)
        heard_as = single.heard_as if single.heard_as.isidentifier() else ""
        choice = clean_label(single.description or single.effect or heard_as, "")
        sounds.append(choice if single.description and not single.sound else sound)
        if not all(word in sounds[-1].lower() for word in choice.lower().split("_")):
            choices.append(choice)  # the name of the sound's file does not say it already
    if form.is_generated:
        choices.append("paper")
    return " + ".join(filter(None, (video, *sounds, *choices)))


def check_masks(form: EditForm, files: Mapping[str, StoredFile], facts: VideoFacts) -> None:
    """Raise an error if a painted mask has another size than the video, or a shape is outside it."""
    for single in form.per_sound:
        if single.object is not None and not facts.is_photograph:
            parse_marks(single.object, facts.size)
    for kind, text in _drawn_shapes(form).items():
        shape_mask(kind, text, facts.size)
    for file in (files[mask.file] for single in form.per_sound for mask in single.painted):
        width, height = picture_size(file.path)
        if (width, height) != (facts.width, facts.height) and not facts.is_photograph:
            raise MaskError(
                "{file} is {width}x{height}, the video {across}x{down}; paint it on a frame of this video",
                file=file.label,
                width=width,
                height=height,
                across=facts.width,
                down=facts.height,
            )


def frames_in_scope(form: EditForm, part: range) -> range:
    """Return the one or eight frames around ``form.at`` that the scopes ``frame`` and ``eight`` edit."""
    if form.at not in part:
        raise ConfigError(
            "frame {frame} is not in the part that is edited, {first} to {last}; choose one of these",
            frame=form.at,
            first=part.start,
            last=part.stop - 1,
        )
    count = 1 if form.scope == "frame" else 8
    first = max(part.start, min(form.at - count // 2, part.stop - count))
    return range(first, min(part.stop, first + count))


def _mask_request(
    form: EditForm,
    recipe: Recipe,
    files: Mapping[str, StoredFile],
    folder: Path,
) -> MaskRequest:
    """Return the mask of a form's edit.

    Where the form has both painted masks and shapes, images of their union are written to ``folder``.
    """
    if form.whole_frame:
        return MaskRequest(whole_frame=True)
    if form.region is not None or form.object is not None:
        return MaskRequest(region=form.region, object=form.object)
    drawn = _drawn_shapes(form)
    if not form.masks and len(drawn) < 2:
        return MaskRequest.model_validate(drawn)
    painted = {mask.frame: files[mask.file].path for mask in form.masks}
    video = files[form.video]
    assert video.facts is not None
    size = video.facts.size
    if video.facts.is_photograph:  # its video may have another size than the uploaded masks
        painted = {frame: _resized(path, size) for frame, path in painted.items()}
    if drawn:
        shapes = np.maximum.reduce([shape_mask(kind, text, size) for kind, text in drawn.items()])
        if not painted:  # the shapes apply to the first edited frame
            write_atomically(folder / "mask-0.png", mask_png(shapes))
            return MaskRequest(paths=(str(folder / "mask-0.png"),))
        for frame, path in painted.items():
            painted[frame] = folder / f"mask-{frame}.png"
            write_atomically(
                painted[frame], mask_png(np.maximum(read_mask_image(path, size), shapes))
            )
    if len(painted) == 1 and not recipe.region.track:
        return MaskRequest(paths=tuple(map(str, painted.values())))
    return MaskRequest(paths=tuple(f"{frame}={painted[frame]}" for frame in sorted(painted)))


def _corrections(form: EditForm, files: Mapping[str, StoredFile]) -> dict[str, tuple[str, ...]]:
    def as_option(item: str | PaintedMask) -> str:
        return item if isinstance(item, str) else f"{item.frame}={files[item.file].path}"

    return {"add": tuple(map(as_option, form.add)), "keep": tuple(map(as_option, form.keep))}


def _drawn_shapes(form: EditForm) -> dict[ShapeKind, str]:
    """Return the shapes of a form in the notation of ``soundini edit``, in fractions of the frame."""
    shapes: dict[ShapeKind, tuple[float, ...] | None] = {"box": form.box, "ellipse": form.ellipse}
    return {kind: ",".join(f"{n:.12f}" for n in shape) for kind, shape in shapes.items() if shape}


def _resized(path: Path, size: tuple[int, int]) -> Path:
    """Return a copy of a mask resized to ``(height, width)``. The copy is cached next to the upload."""
    width, height = picture_size(path)
    if (height, width) == size:
        return path
    copy = path.with_name(f"{size[1]}x{size[0]}.png")
    if not copy.is_file():
        mask = read_mask_image(path, (height, width))
        write_atomically(copy, mask_png(shrink(mask, (size[1], size[0]))))
    return copy
