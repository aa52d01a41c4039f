"""Turn a visitor's form into the request of an edit."""

from collections.abc import Callable, Mapping, Sequence
from fractions import Fraction
from pathlib import Path

import numpy as np

from soundini.base.files import write_whole
from soundini.base.resize import shrink
from soundini.config.pointing import parse_during
from soundini.config.recipe import Recipe
from soundini.config.written import parse_moment
from soundini.editing.request.edit import NO_SOUND, SELF, AddedSound, EditRequest, MaskRequest
from soundini.editing.request.silence import keeping_silence
from soundini.editing.source import open_source
from soundini.editing.way import choose_ways
from soundini.errors import ConfigError, MaskError
from soundini.models.store import SMALL_PACK
from soundini.scene.masks.masks import read_mask_image
from soundini.scene.masks.objects import parse_marks
from soundini.scene.masks.pictures import mask_png, picture_size
from soundini.scene.masks.shapes import ShapeKind, shape_mask
from soundini.web.form import EditForm, PaintedMask
from soundini.web.jobs import OUTPUT
from soundini.web.limits import about
from soundini.web.uploads import StoredFile, clean_label
from soundini.web.views import VideoFacts

_EIGHT = 8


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
    effects = []
    for alone, recipe in zip(form.each, recipes, strict=True):
        sound = str(files[alone.sound].path) if alone.sound in files else alone.sound
        if form.is_described and alone.description is None:
            recipe = recipe.replace(method="drawn")
        mask = _mask_request(alone, recipe, files, folder)
        mask = mask.model_copy(update=_mask_corrections(alone, files))
        effects.append(AddedSound(sound=sound, mask=mask, recipe=recipe))
    first, *others = effects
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
    # A form says where its sounds lie, since the page shows them on its timeline.
    request = choose_ways(keeping_silence(request), any_models=False)
    if request.models not in (form.pack(models), SMALL_PACK):
        with about("preset"):
            raise ConfigError(
                "the preset {preset} needs other models than this server has; choose another preset",
                preset=form.preset,
            )
    facts = files[form.video].facts
    if facts is None or not facts.is_photograph:
        return request
    with open_source(request) as film:
        return request.model_copy(update={"end": str(min(len(film), facts.frames))})


def job_label(form: EditForm, label_of: Callable[[str], str]) -> str:
    """Name an edit by its files, and by what tells it from others of them: ``dog.mp4 + fire.wav + sea + paper``."""
    with about("video"):
        video = label_of(form.video)
    sounds, chosen = [], []
    for one in form.each:
        with about("sound"):
            sound = "" if one.sound in (SELF, NO_SOUND) else label_of(one.sound)
        named = one.heard_as if one.heard_as.isidentifier() else ""
        shown = clean_label(one.description or one.effect or named, "")
        sounds.append(shown if one.description and not one.sound else sound)
        if not all(word in sounds[-1].lower() for word in shown.lower().split("_")):
            chosen.append(shown)
    if form.is_generated:
        chosen.append("paper")
    return " + ".join(filter(None, (video, *sounds, *chosen)))


def check_masks(form: EditForm, files: Mapping[str, StoredFile], facts: VideoFacts) -> None:
    """Raise an error if a painted mask has another size than the video, or a shape is outside it."""
    for alone in form.each:
        if alone.object is not None and not facts.is_photograph:
            parse_marks(alone.object, facts.size)
    for kind, text in _drawn_shapes(form).items():
        shape_mask(kind, text, facts.size)
    for file in (files[mask.file] for alone in form.each for mask in alone.painted):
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


def preview_frames(form: EditForm, part: range) -> range:
    if form.at not in part:
        raise ConfigError(
            "frame {frame} is not in the part that is edited, {first} to {last}; choose one of these",
            frame=form.at,
            first=part.start,
            last=part.stop - 1,
        )
    count = 1 if form.scope == "frame" else _EIGHT
    first = max(part.start, min(form.at - count // 2, part.stop - count))
    return range(first, min(part.stop, first + count))


def _mask_request(
    form: EditForm,
    recipe: Recipe,
    files: Mapping[str, StoredFile],
    folder: Path,
) -> MaskRequest:
    """Return the mask of a form's edit.

    Where the form has both painted masks and shapes, pictures of their union are written to ``folder``.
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
    if (
        video.facts.is_photograph
    ):  # an uploaded mask may have its own size, and not that of its film
        painted = {frame: _resized(path, size) for frame, path in painted.items()}
    if drawn:
        shapes = np.maximum.reduce([shape_mask(kind, text, size) for kind, text in drawn.items()])
        if not painted:  # they are drawn on the first frame of the part
            return MaskRequest(paths=(_write_mask(shapes, folder / "mask-0.png"),))
        for frame, path in painted.items():
            mask = np.maximum(read_mask_image(path, size), shapes)
            painted[frame] = Path(_write_mask(mask, folder / f"mask-{frame}.png"))
    if len(painted) == 1 and not recipe.region.track:
        return MaskRequest(paths=tuple(map(str, painted.values())))
    return MaskRequest(paths=tuple(f"{frame}={painted[frame]}" for frame in sorted(painted)))


def _mask_corrections(
    form: EditForm, files: Mapping[str, StoredFile]
) -> dict[str, tuple[str, ...]]:
    def written(item: str | PaintedMask) -> str:
        return item if isinstance(item, str) else f"{item.frame}={files[item.file].path}"

    return {"add": tuple(map(written, form.add)), "keep": tuple(map(written, form.keep))}


def _drawn_shapes(form: EditForm) -> dict[ShapeKind, str]:
    """Return the shapes of a form in the notation of ``soundini edit``, as shares of the frame."""
    shapes: dict[ShapeKind, tuple[float, ...] | None] = {"box": form.box, "ellipse": form.ellipse}
    return {kind: ",".join(f"{n:.12f}" for n in shape) for kind, shape in shapes.items() if shape}


def _resized(path: Path, size: tuple[int, int]) -> Path:
    """Return a copy of a mask at some height and width. It is written once, next to the upload."""
    width, height = picture_size(path)
    if (height, width) == size:
        return path
    copy = path.with_name(f"{size[1]}x{size[0]}.png")
    if not copy.is_file():
        _write_mask(shrink(read_mask_image(path, (height, width)), (size[1], size[0])), copy)
    return copy


def _write_mask(mask: np.ndarray, path: Path) -> str:
    write_whole(path, mask_png(mask))
    return str(path)


def barred_seconds(recipes: Sequence[Recipe], part: tuple[float, float]) -> float:
    """Return for how many seconds of a part at least one sound is there."""
    spans = (span for recipe in recipes for span in parse_during(recipe.sound.during) or (part,))
    total, reached = 0.0, part[0]
    for begin, end in sorted(spans):
        total += max(0.0, min(end, part[1]) - max(begin, reached))
        reached = max(reached, end)
    return total


def part_times(
    form: EditForm, facts: VideoFacts, times: Sequence[float] = ()
) -> tuple[float, float]:
    """Return when the part begins and ends, in seconds, to within a frame. Uneven frames need their ``times``."""
    start = parse_moment(form.start or "0")
    end = None if form.end is None else parse_moment(form.end)

    def seconds(moment: Fraction | int) -> float:
        if times and isinstance(moment, int):
            return times[min(moment, len(times) - 1)]
        rate = facts.frame_rate if isinstance(moment, int) else 1.0
        return min(float(moment) / rate, facts.seconds)

    if start >= (facts.frames if isinstance(start, int) else facts.seconds):
        raise ConfigError(
            "the video has no frame at {start}; let the part begin earlier", start=form.start
        )
    if end is not None and end <= (start if type(end) is type(start) else 0):
        raise ConfigError(
            "the part from {start} to {end} is empty; let it end later",
            start=form.start or "0",
            end=form.end,
        )
    begin = seconds(start)
    stop = facts.seconds if end is None else seconds(end)
    return begin, max(stop, begin + 1 / facts.frame_rate)
