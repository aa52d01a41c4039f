"""Read a user's masks from an image, an animation, a video or a folder of images, and match them to the video's frames.

White is edited. :mod:`soundini.scene.masks.images` decodes the images, and :mod:`soundini.scene.masks.values` interprets them.
"""

import itertools
import math
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from fractions import Fraction
from pathlib import Path

import numpy as np

from soundini.base.settings_files import parse_seconds
from soundini.errors import MaskError, MediaError, Message, Option, first_few
from soundini.media.mask_files import first_exported_frame
from soundini.media.photograph import Photograph
from soundini.media.png_folders import exported_frames, is_own_mask
from soundini.media.video import Video
from soundini.scene.masks.images import (
    ARRAY,
    check_size,
    count_images,
    is_image,
    is_json,
    of_rgb,
    picture_size,
    read_image,
    read_images,
)
from soundini.scene.masks.values import Meaning, Picture

_IMAGE_SUFFIXES = {
    *(".png", ".jpg", ".jpeg", ".jfif", ".bmp", ".tif", ".tiff", ".webp", ".gif"),
    *(".tga", ".pgm", ".ppm", ".pbm", ".pnm", ".jp2", ".j2k", ".avif", ".heic", ".npy"),
}
"""Suffixes of files that must be images. Other files in a folder are examined, and ignored if they are not images."""
_PHOTO_SUFFIXES = {".jpg", ".jpeg"}
_MAX_DIGITS = 9
"""Maximum number of digits in a frame number."""
_TIME_ROUNDING_SECONDS = 0.002
_MAX_RUNS = 8
"""Maximum number of frame ranges that a message lists."""


class Masks:
    """The masks in a file or folder. The format is detected from the content, not from the name.

    The images of a folder are matched to frames by the numbers in their names, which begin at 0 or 1, or by their order. An
    animation or a video is matched frame by frame if it has as many frames as the video, and otherwise by time. If it
    was exported for a part of the video, or is as long as the edited part, it starts at that part.

    Args:
        path: an image, an animation, a video, or a folder of images.
        video: the video that is edited; None to match frame by frame.
        label: the one label that is edited; 0 for all.
        inverted: whether black is edited, so that the masks may be all black.
        stop: one past the last frame that needs a mask; None for all of the video.
        first: the frame at which the edited part begins.
        is_correction: whether the masks subtract from or add to a region. They may then be all black or all white.

    Attributes:
        still: the one mask of all frames, float32 ``[H, W]`` in [0, 1]; None if frames have different masks.
        files: for a folder, the image of each frame; otherwise empty.
        is_exported: whether soundini wrote them, so that their levels and edges are final.
        notes: assumptions about the masks, in one line each.
    """

    def __init__(
        self,
        path: Path,
        size: tuple[int, int],
        video: Video | None = None,
        label: int = 0,
        inverted: bool = False,
        stop: int | None = None,
        first: int = 0,
        *,
        is_correction: bool = False,
    ) -> None:
        self.path, self._size, self._video = path, size, video
        self.still: np.ndarray | None = None
        self.files: dict[int, Path] = {}
        self.notes: list[Message] = []
        self.is_exported = False
        self._first, self._by_time = 0, False
        self._single: Picture | None = None
        self._movie: Video | None = None
        self._meaning = Meaning(path, label, is_correction=is_correction)
        count, is_timed = self._open(slice(first, stop))
        # Compression has changed the levels of an exported video.
        self._meaning.is_exact = self.is_exported and self._movie is None
        for _, image in self._images():
            if self._meaning.see(image) and self._movie is not None:
                break  # the first frames of a mask video show what its values mean
        if self._single or (count == 1 and video is not None and video.info.is_photograph):
            self.still, self._single = self._meaning.mask(next(self._images())[1]), None
        if not is_correction:
            self._check_levels(inverted)
        self.notes += self._meaning.notes()
        if self.still is None and not self.files and video is not None and count != len(video):
            self._align(video, range(len(video))[first:stop], count, is_timed=is_timed)

    def _open(self, part: slice) -> tuple[int, bool]:
        """Detect the mask's format. Return the number of its images, and whether they have timestamps."""
        path, size, video = self.path, self._size, self._video
        if path.is_dir():
            self.files = _images_in(path, video, part)
            self.is_exported = any(map(is_own_mask, self.files.values()))
            self._size = _fitting_size(min(self.files.values()), size, video)
            return len(self.files), False
        if not path.exists() and any(map(_begins_with_time, path.parts)):
            raise MaskError(
                "{file}: a mask begins at a frame, not at a time; write it as 48=mask.png",
                file=path,
            )
        if not path.exists():
            raise MaskError(
                "the mask {file} does not exist; name an image, a video or a folder of images",
                file=path,
            )
        if is_image(path) or _must_be_image(path):
            count, form = count_images(path)
            if count == 1 or (form == "TIFF" and self._are_layers(count, part.stop)):
                self._single = read_image(path, _fitting_size(path, size, video))
                self.is_exported = is_own_mask(path)
            return count, form not in (ARRAY, "TIFF")
        self._movie = movie = Video(path, alpha=True)
        check_size(path, (movie.info.height, movie.info.width), _fitting_size(movie, size, video))
        self.is_exported = first_exported_frame(movie.info) is not None
        return len(movie), True

    def _align(self, video: Video, part: range, count: int, *, is_timed: bool) -> None:
        """Align masks whose count differs from the video's: find their first frame, and decide whether to match them by time."""
        movie, path = self._movie, self.path
        edges = np.array([*video.times(), video.end], float)
        mask_times = np.zeros(0)
        if movie is not None:
            mask_times = np.array([*movie.times(), movie.end], float)
        elif is_timed:
            mask_times = np.array([time for time, _ in self._images()], float)
            mask_times = np.append(mask_times, 2 * mask_times[-1] - mask_times[-2])
        exported = None if movie is None else first_exported_frame(movie.info)
        if exported is not None and exported > part.start:
            raise MaskError(
                "the mask {file} was exported from frame {frame} on; export all that is edited, or use {option}",
                file=path,
                frame=exported,
                option=Option("start", str(exported)),
            )
        is_counted = not is_timed
        if exported is not None:
            self._first = exported
        elif part and part.start and _fits_part(count, mask_times, edges, part):
            self._first = part.start
            is_counted |= count == len(part)
            self.notes.append(
                Message(
                    "the mask {file} fits the edited part and not the whole video, so it begins at frame {frame}",
                    {"file": path, "frame": part.start},
                )
            )
        if exported is not None and len(times := edges[exported:][:count]) == count:
            is_counted = np.allclose(times - times[0], mask_times[:-1], 0, _TIME_ROUNDING_SECONDS)
        self._by_time = not is_counted
        if self._by_time:
            self.notes.append(
                Message(
                    "the mask {file} has {count} frames, the video has a different number; matching them by time",
                    {"file": path, "count": count},
                )
            )

    def frames(self, start: int) -> Iterator[np.ndarray]:
        """Yield the masks of frame ``start`` and all after it, float32 ``[H, W]`` in [0, 1]."""
        if self.still is not None:
            yield from itertools.repeat(self.still)
        if self.files:
            yield from map(self.at, itertools.count(start))
        number = start
        for image in self._match_by_time(start) if self._by_time else self._match_by_count(start):
            yield self._meaning.mask(image)
            number += 1
        raise MaskError(
            "the mask video {file} ends before frame {frame}, which the video has; make it as long, "
            "or edit a part with {option}",
            file=self.path,
            frame=number,
            option=Option("end"),
        )

    def at(self, frame: int) -> np.ndarray:
        """Read the mask of one frame from a folder."""
        if frame not in self.files:
            raise self.lacking([frame])
        return self._meaning.mask(read_image(self.files[frame], self._size))

    def lacking(self, missing: list[int], lacks_all: bool = False) -> MaskError:
        """Return the error for a folder that has no images for some frames, or for any of the edited frames."""
        if lacks_all:
            return MaskError(
                "the mask folder {folder} has no image for frames {frames}, counted from 0: its names count "
                "from {first} to {last}; name the images by the numbers of the frames",
                folder=self.path,
                frames=listed(missing),
                first=min(self.files),
                last=max(self.files),
            )
        return MaskError(
            "the mask folder {folder} has no image for frames {frames}, counted from 0; add them, or "
            "let the others be carried there with {option}",
            folder=self.path,
            frames=listed(missing),
            option=Option("region.track"),
        )

    def _are_layers(self, count: int, stop: int | None) -> bool:
        """Return whether a file has too few images to be frames. They are then treated as layers, and only the first is used."""
        if self._video is None or 2 * count > min(stop or len(self._video), len(self._video)):
            return False
        self.notes.append(
            Message(
                "the mask {file} holds {count} pictures, far fewer than there are frames; the first one is taken for all",
                {"file": self.path, "count": count},
            )
        )
        return True

    def _images(self) -> Iterator[tuple[Fraction, Picture]]:
        """Yield all images with their times in seconds, or with 0 if they have none."""
        if self._single is not None:
            yield Fraction(0), self._single
        elif self._movie is not None:
            for frame in self._movie.frames():
                if frame.time in self._movie.concealed:  # a guessed mask would edit the wrong place
                    raise MediaError(
                        "{file}: decoding failed at frame {frame} ({why}); copy or export the file again",
                        file=self.path,
                        frame=frame.index,
                        why=Message("the picture data is corrupt"),
                    )
                yield frame.time, of_rgb(frame.rgb, frame.alpha)
        elif self.files:
            for path in self.files.values():
                yield Fraction(0), read_image(path, self._size)
        else:
            yield from read_images(self.path, self._size)

    def _match_by_count(self, start: int) -> Iterator[Picture]:
        images = itertools.islice(self._images(), start - self._first, None)
        return (image for _, image in images)

    def _match_by_time(self, start: int) -> Iterator[Picture]:
        """Yield for each frame of the video the image that is shown at its middle. The last image is held briefly."""
        assert self._video is not None
        times = list(itertools.islice(self._video.times(), self._first, None))
        times = [time - times[0] for time in times[start - self._first :]]
        steps = [b - a for a, b in itertools.pairwise(times)]
        half = (sorted(steps)[len(steps) // 2] if steps else 1 / self._video.info.frame_rate) / 2
        images = self._images()
        current = next(images)
        upcoming = next(images, None)
        longest = Fraction(0)
        for time in times:
            while upcoming is not None and upcoming[0] <= time + half:
                longest = max(longest, upcoming[0] - current[0])
                current = upcoming
                upcoming = next(images, None)
            if upcoming is None and time > current[0] + max(longest, 2 * half) * 2:
                return
            yield current[1]

    def _check_levels(self, inverted: bool) -> None:
        """Refuse masks that are all black or all white. Reading stops as soon as both are found."""
        some_white = inverted
        some_black = False
        made = (self._meaning.mask(image) for _, image in self._images())
        for mask in made if self.still is None else [self.still]:
            some_white = some_white or bool(mask.any())
            some_black = some_black or bool(mask.min() <= 0.5)
            if some_white and some_black:
                return
        if not some_white:
            raise MaskError(
                "the mask {file} is empty: nothing in it is white; white is what is edited, or black "
                "with {option}",
                file=self.path,
                option=Option("region.invert"),
            )
        if inverted:
            raise MaskError(
                "the mask {file} is white everywhere, and with {option} nothing is edited; leave "
                "{option} out",
                file=self.path,
                option=Option("region.invert"),
            )
        raise MaskError(
            "the mask {file} is white everywhere; if you mean the whole frame, use {option}",
            file=self.path,
            option=Option("whole_frame"),
        )


def read_mask_image(path: Path, size: tuple[int, int]) -> np.ndarray:
    """Read a mask image as float32 ``[H, W]``. It may be all black."""
    image = read_image(path, size)
    meaning = Meaning(path)
    meaning.see(image)
    return meaning.mask(image)


def _fits_part(count: int, mask_times: np.ndarray, edges: np.ndarray, part: range) -> bool:
    """Return whether the masks' count or duration fits the span from the part's start to its end, or to the video's end.

    Args:
        mask_times: seconds at which each mask begins and the last one ends; empty if they have no times.
        edges: the same for the frames of the video.
    """
    is_as_many = count in (len(part), len(edges) - 1 - part.start)
    if not len(mask_times):
        return is_as_many
    step = mask_times[-1] / count
    off_part = np.abs(edges[[part.stop, -1]] - edges[part.start] - mask_times[-1]).min()
    is_whole = abs(edges[-1] - mask_times[-1]) <= min(off_part, step)
    return not is_whole and (is_as_many or bool(off_part < step / 2))


def _fitting_size(
    mask: Path | Video, size: tuple[int, int], video: Video | None
) -> tuple[int, int]:
    """Return the size that a mask must have. For a photograph, that may also be the size of the video made from it."""
    if video is None or not video.info.is_photograph:
        return size
    made = Photograph(video.info.path).info
    with suppress(MediaError):
        found = (
            picture_size(mask) if isinstance(mask, Path) else (mask.info.width, mask.info.height)
        )
        if found == (made.width, made.height):
            return made.height, made.width
    return size


def _images_in(folder: Path, video: Video | None, part: slice) -> dict[int, Path]:
    """Return the images of a folder by their frames. Hidden files and files of other kinds are ignored."""
    files = sorted(filter(_is_mask_file, folder.iterdir()), key=_natural_key)
    if not files:
        raise _without_images(folder)
    if clash := _find_unclear_name(files):
        raise MaskError(
            "the names in the mask folder {folder} do not show which frame {file} belongs to; "
            "keep one image for each frame, with its number in its name",
            folder=folder,
            file=clash,
        )
    if video is not None:
        known = exported_frames(files, video, range(len(video))[part]) or _by_time(files, video)
        if known:
            return known
    return dict(zip(_frame_numbers(files, video), files, strict=True))


def _by_time(files: Sequence[Path], video: Video) -> dict[int, Path]:
    """Match images at a constant rate to a video with a variable frame rate. Return nothing if their number does not fit."""
    rate = video.even_rate
    if rate is None:
        return {}
    indices = [round(time * rate) for time in video.times()]
    last = indices[-1]
    max_count = max(last + math.ceil(rate), math.ceil(video.end * rate))
    if len(files) <= len(indices) or not last < len(files) <= max_count:
        return {}
    return {frame: files[index] for frame, index in enumerate(indices)}


def _without_images(folder: Path) -> MaskError:
    """Return the error for a folder without images, which names a subfolder that has some."""
    inside = {p.parent.relative_to(folder): p.suffix for p in folder.rglob("*") if _is_mask_file(p)}
    if inside:
        return MaskError(
            "the mask folder {folder} holds no images, but the folder {inside}; name the one with an image for each frame",
            folder=folder,
            inside=min(inside, key=lambda name: (inside[name].lower() in _PHOTO_SUFFIXES, name)),
        )
    return MaskError(
        "the mask folder {folder} holds no images; put one for each frame there", folder=folder
    )


def _begins_with_time(name: str) -> bool:
    """Return whether a name begins with a time, as in ``0:02=mask.png``."""
    time, equals, _ = name.partition("=")
    return bool(equals) and parse_seconds(time) is not None


def _is_mask_file(path: Path) -> bool:
    if path.name.startswith(".") or not path.is_file():
        return False
    if path.suffix.lower() in _IMAGE_SUFFIXES:
        return True
    try:
        return is_image(path) and not is_json(path)
    except MediaError:
        return False


def _must_be_image(path: Path) -> bool:
    """Return whether a file has the suffix of an image and is not a video. Reading it reports what is wrong."""
    if path.suffix.lower() not in _IMAGE_SUFFIXES:
        return False
    try:
        Video(path)
    except MediaError:
        return True
    return False


def _natural_key(path: Path) -> list[tuple[int, str]]:
    """Return a key that sorts names by the numbers in them: 2 before 10."""
    return [(int(p), "") if p.isdecimal() else (-1, p) for p in re.split(r"(\d+)", path.name)]


def _frame_numbers(files: Sequence[Path], video: Video | None) -> Sequence[int]:
    """Return the frame of each file, by the number in which the names differ, or by their natural order.

    Numbers count from 1 if there is a 1 and no 0, or if they go up to the number of frames. Otherwise they count from 0. If they
    span exactly as many frames as the video has, the lowest number is the first frame.
    """
    numbers = _numbers_in_names(files)
    if numbers is None:
        return range(len(files))
    first = numbers[0]
    last = numbers[-1]
    begin = first if first < 2 else 0
    if first > 1 and video is not None:
        if last - first + 1 == len(video):
            begin = first
        elif last == len(video):
            begin = 1
    return [number - begin for number in numbers]


def _find_unclear_name(files: Sequence[Path]) -> str | None:
    """Return the name of a file whose frame number is missing or repeated, or None. Files are in natural order."""
    if len(files) < 2 or _numbers_in_names(files) is not None:
        return None
    groups = [re.findall(r"\d+", path.stem) for path in files]
    usual = max({len(group) for group in groups}, key=[len(group) for group in groups].count)
    if usual == 0:
        return None
    odd = [path.name for path, group in zip(files, groups, strict=True) if len(group) != usual]
    if odd:
        return odd[0]
    if len(set(map(tuple, groups))) == 1:  # the names differ only in letters
        return None
    columns = [[int(text) for text in texts] for texts in zip(*groups, strict=True)]
    frames = max(columns, key=lambda numbers: len(set(numbers)))
    repeated = (path.name for path, n in zip(files, frames, strict=True) if frames.count(n) > 1)
    return next(repeated, files[0].name)


def _numbers_in_names(files: Sequence[Path]) -> list[int] | None:
    """Return the last number in the names that rises from file to file, or None if there is no such number."""
    if len(files) < 2:
        return None
    groups = [re.findall(r"\d+", path.stem) for path in files]
    if len({len(group) for group in groups}) > 1:
        return None
    for column in reversed(range(len(groups[0]))):
        texts = [group[column] for group in groups]
        numbers = [int(text) for text in texts if len(text) <= _MAX_DIGITS]
        if len(numbers) == len(files) == len(set(numbers)) and numbers == sorted(numbers):
            return numbers
    return None


def listed(numbers: Sequence[int]) -> str:
    """Join numbers, and shorten runs: ``3, 4, 10 to 20``."""
    groups = itertools.groupby(enumerate(numbers), lambda item: item[1] - item[0])
    runs = ([number for _, number in group] for _, group in groups)
    words = (f"{run[0]} to {run[-1]}" if len(run) > 2 else ", ".join(map(str, run)) for run in runs)
    return first_few(words, _MAX_RUNS)
