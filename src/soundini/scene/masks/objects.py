"""Parse the *marks* by which a user names an object, which are points and boxes, and follow the object through its shots.

The object may be edited, kept or added. A *row* is the index of a frame in the footage.
"""

from collections.abc import Callable, Generator, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial

import numpy as np

from soundini.base.generators import map_events
from soundini.base.runs import runs
from soundini.config.parsing import parse_moment
from soundini.config.pointing import Point, parse_during
from soundini.errors import MaskError, Message, Option, first_few, message_of
from soundini.events import MaskMade
from soundini.scene.footage import Footage, FootageReader
from soundini.scene.masks.clip import NothingFoundError
from soundini.scene.masks.shapes import box_notes, read_numbers
from soundini.scene.objects.followed import subjects_of
from soundini.scene.objects.following import (
    READ_SIDE,
    Followed,
    ObjectNetwork,
    follow,
    load_network,
)
from soundini.scene.objects.prompts import Prompt
from soundini.scene.shot import ShotFootage

SUBJECT = "subject"
"""The mark that selects the main subject of each shot."""
_NOT_PREFIX = "not:"
"""Prefix of a negative point, which removes an area from the object."""
MIN_MISSING_SECONDS = 0.15
"""Minimum time in seconds for which an object must be missing to be reported."""
_JUMP_GROUP_SECONDS = 0.5
"""Jumps of the mask to a look-alike within this time are reported as one."""

Begun = Callable[[range, Followed], None]
"""Callback that receives the rows of a shot, and the object's mattes while they are still being stored."""


@dataclass(frozen=True)
class Mark:
    """A point, or a box from its top left corner, in fractions of the frame."""

    text: str
    point: Point
    width: float
    height: float
    adds: bool

    def prompt(self, frame: int) -> Prompt:
        return Prompt(frame, self.point.x, self.point.y, self.width, self.height, self.adds)


def parse_marks(text: str, size: tuple[int, int]) -> tuple[list[Mark], bool]:
    """Parse marks that are joined by semicolons, and also return whether ``subject`` is among them.

    Args:
        size: height and width of the frames, for marks in pixels.
    """
    items = [item.strip() for item in text.split(";") if item.strip()] or [text]
    marks = [_mark(item, size) for item in items if item.lower() != SUBJECT]
    return marks, len(marks) < len(items)


def _mark(text: str, size: tuple[int, int]) -> Mark:
    adds = not text.lower().startswith(_NOT_PREFIX)
    numbers, at, time = (text if adds else text[len(_NOT_PREFIX) :]).partition("@")
    is_box = len(numbers.replace(",", " ").split()) == 4
    try:
        pairs = read_numbers("box" if is_box and adds else "point", numbers, size) / size[::-1]
    except MaskError:
        raise MaskError(
            "{text!r} names no object; write a point x,y or a box x,y,w,h, in pixels or fractions, "
            "such as 0.4,0.6 or 0.4,0.6@2s; not:x,y to take away; or subject",
            text=text,
        ) from None
    try:
        moment = parse_moment(time) if at else None
    except ValueError as error:
        raise MaskError("{text}: {why}", text=text, why=message_of(error)) from None
    corner, far = pairs[0].clip(0, 1), pairs.sum(0).clip(0, 1)
    if (far <= corner).any() if is_box else (corner != pairs[0]).any():
        raise MaskError(
            "the object {text} is outside the {width}x{height} frame; mark it inside",
            text=text,
            width=size[1],
            height=size[0],
        )
    x, y = corner.tolist()
    width, height = (far - corner).tolist()
    return Mark(text, Point(x, y, moment), width, height, adds)


@dataclass(frozen=True, eq=False)
class FollowedObjects:
    """The marked object in each shot in which it was followed."""

    footage: Footage
    shots: Mapping[ShotFootage, Followed]

    def masks(self, images: Iterable[np.ndarray], first: int = 0) -> Iterator[np.ndarray]:
        """Yield the object's matte in each frame, from some row on. The matte is empty where nothing is edited."""
        for row, image in enumerate(images, first):
            shot, frame = self.footage.locate(row)
            if shot in self.shots and shot.is_edited[frame]:
                yield self.shots[shot].matte(frame, image)
            else:
                yield np.zeros(image.shape[:2], np.float32)

    def rows(self, frames_of: Callable[[Followed], Iterable[int]]) -> list[int]:
        """Return the rows of the frames that a function selects in each shot."""
        return [shot.first + n for shot, found in self.shots.items() for n in frames_of(found)]


def following_marks(
    text: str,
    reader: FootageReader,
    size: tuple[int, int],
    device: str,
    notes: list[Message],
    begun: Begun = lambda *_: None,
    *,
    during: str = "",
    option: str = "object",
    part: range | None = None,
    is_rough: bool = False,
) -> Generator[MaskMade, None, FollowedObjects]:
    """Track the object that some marks select, and yield progress. Stop iterating to cancel; finished frames stay cached.

    Args:
        size: see :func:`parse_marks`.
        notes: a list to which warnings for the user are appended, one line each.
        during: the ``sound.during`` setting of the effect on the object.
        option: the name of the option that holds the marks, for messages.
        part: the frames from that of a mark without a time to the last edited one, if more were read. Other shots are skipped.
        is_rough: whether to track by colours and motion even if SAM is installed.

    Raises:
        MaskError: a mark cannot be read, is outside the frames, or is on nothing.
    """
    marks, has_subject = parse_marks(text, size)
    footage = reader.read(READ_SIDE)
    part = part or footage.frames
    rows = range(part.start - footage.frames.start, part.stop - footage.frames.start)
    placed = [(_row_of(mark, footage, rows), mark) for mark in marks]
    prompts = {}
    for shot in footage.camera.shots:
        if shot.first >= rows.stop or shot.first + len(shot) <= rows.start:
            continue
        end = shot.first + len(shot)
        marked = [mark.prompt(row - shot.first) for row, mark in placed if shot.first <= row < end]
        if has_subject and shot.copies and not any(prompt.adds for prompt in marked):
            found = subjects_of(shot, footage.mattes)
            marked = found and [*found, *marked]
        if marked:
            prompts[shot] = marked
    if has_subject and not prompts:
        raise NothingFoundError(
            "the video has no clear subject; point at one, such as {option}",
            option=Option(option, "0.5,0.5"),
        )
    if option == "object" and not prompts:
        raise _outside(marks[0], footage, rows)
    network = None if is_rough else load_network(device)
    if network is None and not is_rough:
        notes.append(
            Message(
                "the object is followed roughly, by colours and motion; for a clean matte, "
                'run in your clone of soundini: pip install ".[objects]", and then: soundini weights fetch objects'
            )
        )
    warnings = list(_report_ambiguities(marks, footage, rows, size, during))
    try:
        objects = yield from _follow_shots(reader, prompts, network, begun)
    except MaskError as error:
        sought = error.message.values.get("x"), error.message.values.get("y")
        for row, mark in placed:
            if (mark.point.x, mark.point.y) == sought:
                missed = Message(
                    "there is no object at {text} in frame {frame}, at {time:.1f} s; point at the middle of one, "
                    "draw a box around it, or name another time after @",
                    {
                        "text": mark.text,
                        "frame": footage.frames[row],
                        "time": float(footage.times[row]),
                    },
                )
                raise NothingFoundError("{problems}", problems=(missed, *warnings)) from None
        raise
    typed = Option(option, text)
    notes += [
        *warnings,
        *_report_losses(objects, rows, typed),
        *_report_jumps(objects, rows, typed),
    ]
    return objects


def _follow_shots(
    reader: FootageReader,
    prompts: Mapping[ShotFootage, Sequence[Prompt]],
    network: ObjectNetwork | None,
    begun: Begun,
) -> Generator[MaskMade, None, FollowedObjects]:
    """Track the object through the edited frames of each shot that has prompts."""
    footage = reader.read(READ_SIDE)
    total = sum(len(footage.rows_of(shot)) for shot in prompts)
    report = partial(MaskMade, total=total, is_following=True)
    done, found, parser = 0, {}, footage.mattes.parser
    for shot, marked in prompts.items():
        rows, edited = footage.rows_of(shot), np.flatnonzero(shot.is_edited)
        if not len(edited):
            continue
        images = partial(reader.scenes, READ_SIDE, rows)
        marked = [replace(prompt, frame=min(prompt.frame, len(rows) - 1)) for prompt in marked]
        needed = range(edited[0], edited[-1] + 1) if shot.idle else None
        work = follow(
            images, marked, parser, network, partial(begun, rows), needed=needed, video=reader.video
        )
        found[shot] = yield from map_events(work, lambda n, done=done: report(done + n))
        done += len(rows)
    return FollowedObjects(footage, found)


def _report_ambiguities(
    marks: Sequence[Mark], footage: Footage, rows: range, size: tuple[int, int], during: str
) -> Iterator[Message]:
    """Yield a note for each mark by which the user may have meant another box or another frame."""
    first, second, last = (float(footage.times[row]) for row in (rows[0], rows[0] + 1, rows.stop))
    begin = next((begin for begin, end in parse_during(during) if end > first), first)
    for mark in marks:
        if mark.width:
            yield from box_notes(mark.text.partition("@")[0], size)
        if mark.point.moment is None and second <= begin < last and not footage.is_still:
            yield Message(
                "the mark {text} is sought at {time:.1f} s, before the effect begins; to seek it then, write {later}",
                {"text": mark.text, "time": first, "later": f"{mark.text}@{begin:g}s"},
            )


def _row_of(mark: Mark, footage: Footage, rows: range) -> int:
    if mark.point.moment is None:
        return rows.start
    row = mark.point.frame_in(footage.frames, footage.times)
    if not 0 <= row < len(footage.frames):
        raise _outside(mark, footage, rows)
    return row


def _outside(mark: Mark, footage: Footage, rows: range) -> MaskError:
    return MaskError(
        "the object {text} is marked outside the edited part, {begin:.1f} to {end:.1f} s of the video; "
        "mark it at a time within",
        text=mark.text,
        begin=float(footage.times[rows.start]),
        end=float(footage.times[rows.stop]),
    )


def _naming(typed: Option, further_mark: str) -> dict[str, object]:
    """Return the values by which a warning says which object it means, and how to correct that one."""
    corrected = replace(typed, value=f"{typed.value};{further_mark}")
    return {"option": Option(typed.name), "marks": typed.value, "corrected": corrected}


def _report_losses(objects: FollowedObjects, rows: range, typed: Option) -> Iterator[Message]:
    """Report when the object is missing. A kept or added object is expected only in the shots in which it is marked."""
    footage, is_region = objects.footage, typed.name == "object"
    edited = np.intersect1d(rows, np.flatnonzero(footage.is_edited)).tolist()
    meant = [row for row in edited if is_region or footage.shot_of(row) in objects.shots]
    unseen = np.setdiff1d(meant[:1] if footage.is_still else meant, objects.rows(Followed.seen))
    missing = runs(np.isin(np.arange(rows.stop), unseen))
    spans = [(float(footage.times[first]), float(footage.times[stop])) for first, stop in missing]
    spans = [(begin, end) for begin, end in spans if end - begin >= MIN_MISSING_SECONDS]
    if spans:
        shown = [f"{begin:.1f}-{end:.1f}" for begin, end in spans]
        yield Message(
            "the object of {option} {marks} is not seen at {times} s; if it is there, mark it again: {corrected}",
            {"times": first_few(shown), **_naming(typed, f"X,Y@{sum(spans[0]) / 2:.1f}s")},
        )


def jump_spans(rows: Sequence[int], footage: Footage) -> list[range]:
    """Join the ascending rows of jumps that closely follow each other."""
    spans: list[range] = []
    for row in rows:
        is_close = spans and footage.times[row] - footage.times[spans[-1][-1]] < _JUMP_GROUP_SECONDS
        spans.append(range(spans.pop().start if is_close else row, row + 1))
    return spans


def _report_jumps(objects: FollowedObjects, rows: range, typed: Option) -> Iterator[Message]:
    """Report when a look-alike may have taken the object's place."""
    footage = objects.footage
    spans = jump_spans([row for row in objects.rows(Followed.jumps) if row in rows], footage)
    if times := [f"{float(footage.times[span.start]):.1f}" for span in spans]:
        yield Message(
            "the object of {option} {marks} jumps at {times} s, perhaps to a look-alike; "
            "if so, draw a box around it there: {corrected}",
            {"times": first_few(times), **_naming(typed, f"X,Y,W,H@{times[0]}s")},
        )
