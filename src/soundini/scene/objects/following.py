"""Follow one object through one shot.

A seeker finds it in keyframes, and the optical flow carries it to the frames between them. Where the masks carried from two
keyframes disagree in the middle, that frame becomes a keyframe too.
"""

from __future__ import annotations

import hashlib
import io
import shutil
import tempfile
import zlib
from collections.abc import Callable, Generator, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cached_property
from itertools import pairwise
from pathlib import Path
from typing import TYPE_CHECKING
from weakref import WeakValueDictionary
from zipfile import BadZipFile

import cv2
import numpy as np

from soundini.base.files import file_hash, make_folder_of, write_whole
from soundini.base.installed import can_run_network
from soundini.errors import MaskError
from soundini.models.store import OBJECTS, converted_file
from soundini.scene import store
from soundini.scene.figures import pieces
from soundini.scene.objects.colours import ColourSeeker
from soundini.scene.objects.edges import fitted_matte
from soundini.scene.objects.library import fitting_library
from soundini.scene.objects.odds import SURE, Sighting, Step, nowhere, overlap
from soundini.scene.objects.prompts import Parse, Prompt
from soundini.scene.objects.seeking import NetworkSeeker
from soundini.scene.picture import runs
from soundini.scene.tracking import Reel

if TYPE_CHECKING:
    from soundini.scene.objects.network import Sam

READ_SIDE = 960
"""Most pixels of the longer side of the frames in which an object is followed."""
FOLLOWING_SECONDS = 0.5
"""Usual processor time in which the network follows an object through a frame."""

_METHOD = 4
"""Part of the name of stored mattes. Raise it when a change would give other ones."""
_LEAPS = (4, 8)
"""Frames from one keyframe to the next: usually, and while the flow agrees with the seeker."""
_AGREEMENT = 0.85
"""Overlap of the masks that the flow carries from two keyframes to their middle, from which that needs no seeker."""
_RECENT = 2
"""Memories of keyframes that the seeker gets, beside that of the prompts."""
_INERTIA = 0.5
"""Weight of the frame before in a frame's odds, where the flow is trusted. It calms the edge."""
_RIVAL_SHARE = 0.3
"""Least share of a sighting that a separate piece has to have to be taken for another object."""
_STEADY = 0.55
"""Mean trust in the flow of one frame from which a piece counts as having been there before."""
_WAYS = ("forwards", "backwards")
_TRAIL_STEP = 16
"""Of the keyframes within so many frames, the trail of the last stays on disk."""
_LEVELS = 255 / (2 * SURE)
"""Stored levels for each unit of log odds."""


@dataclass(frozen=True)
class ObjectNetwork:
    """The installed network. It is loaded when it is needed, which it is not for stored mattes."""

    weights: Path
    device: str = "auto"

    @cached_property
    def fingerprint(self) -> str:
        return file_hash(self.weights)

    @cached_property
    def sam(self) -> Sam:
        with fitting_library():
            from soundini.scene.objects.network import Sam

        return Sam.load(self.weights, self.device)


_IN_USE: WeakValueDictionary[tuple[Path, str], ObjectNetwork] = WeakValueDictionary()
"""Whoever holds a network keeps it loaded for all."""


def load_network(device: str = "auto") -> ObjectNetwork | None:
    """Return None if the weights or the packages are missing."""
    weights = converted_file(OBJECTS)
    if not (weights.is_file() and can_run_network()):
        return None
    return _IN_USE.setdefault((weights, device), ObjectNetwork(weights, device))


def seeker_of(network: ObjectNetwork | None, parse: Parse) -> NetworkSeeker | ColourSeeker:
    return NetworkSeeker(network.sam, parse) if network else ColourSeeker(parse)


@dataclass(frozen=True)
class Followed:
    """The stored mattes of an object in a shot."""

    folder: Path
    lost: Sequence[range]
    """The frames in which it is not seen."""

    def matte(self, frame: int, picture: np.ndarray) -> np.ndarray:
        """Return the object's share of each pixel of a frame, which may have any size.

        Shape:
            ``picture``: ``[H, W, 3]``, ``uint8`` or in [0, 1]; returns ``float32 [H, W]``.
        """
        if any(frame in frames for frames in self.lost):
            return np.zeros(picture.shape[:2], np.float32)
        return fitted_matte(self.odds(frame), picture)

    def odds(self, frame: int) -> np.ndarray:
        with suppress(OSError, cv2.error):
            data = np.fromfile(_file(self.folder, frame), np.uint8)
            if (levels := cv2.imdecode(data, cv2.IMREAD_GRAYSCALE)) is not None:
                return levels.astype(np.float32) / _LEVELS - SURE
        raise _gone(self.folder)

    def jumps(self) -> list[int]:
        """Return the frames in which it is over its own size from where its motion leads, as after a change to a look-alike."""
        seen = (frame for frame, is_seen in sorted(self.stored().items()) if is_seen)
        shapes = {frame: cv2.moments((self.odds(frame) > 0).view(np.uint8)) for frame in seen}
        shapes = {frame: each for frame, each in shapes.items() if each["m00"]}
        if len(shapes) < 3:
            return []
        frames = np.array(list(shapes))
        areas = np.array([each["m00"] for each in shapes.values()])
        moves = np.diff([complex(each["m10"], each["m01"]) for each in shapes.values()] / areas)
        gaps = np.diff(frames)
        speeds = np.pad(moves / gaps, 1)
        expected = gaps * np.stack([speeds[:-2], 0 * moves, speeds[2:]])
        missed = (np.abs(moves - expected) - 0.5 * np.abs(expected)).min(0)
        # What goes behind something shows its rear last, and its front first.
        allowed = np.sqrt(np.maximum(areas[1:], np.median(areas))) * np.where(gaps > 1, 1.7, 1)
        return frames[1:][missed > allowed].tolist()

    def stored(self) -> dict[int, bool]:
        """Return whether the object is seen in each frame that it has been followed to."""
        return {int(file.stem): file.stat().st_size > 0 for file in self.folder.glob("[0-9]*.png")}


def follow(
    pictures: Callable[[], Iterable[np.ndarray]],
    prompts: Sequence[Prompt],
    parse: Parse,
    network: ObjectNetwork | None,
    begun: Callable[[Followed], None] = lambda _: None,
) -> Generator[int, None, Followed]:
    """Follow an object forwards and backwards from the first prompt that adds, and yield the number of frames done.

    A prompt on another frame holds from there on, away from the first: a point corrects the object, and a box names it anew.
    Results are stored as they come, so the same call later goes on where this one ended. So does one with a further
    prompt, for the frames that it does not change.

    Args:
        pictures: decodes the frames of the shot, ``uint8 [H, W, 3]`` within :data:`READ_SIDE`. It is called once or twice.
        network: None to follow with the parser and colours, which is much coarser.
        begun: gets the mattes while they are still being stored.
    """
    digests = [
        hashlib.sha256(repr((_METHOD, list(some), network and network.fingerprint)).encode())
        for some in (prompts, prompts[:-1])
    ]
    count = 0
    for picture in pictures():
        for digest in digests:
            digest.update(repr(picture.shape).encode() + picture.tobytes())
        count += 1
        yield 0
    start = _first_frame(prompts, count)
    folder, uncorrected = (store.use(digest.hexdigest()[:32]) for digest in digests)
    so_far = Followed(folder, ())
    if (folder / "done").is_file() and len(so_far.stored()) < count:
        shutil.rmtree(folder, ignore_errors=True)
    if not folder.exists() and (corrected := prompts[-1].frame) != start:
        _take_over(uncorrected, folder, start, corrected)
    begun(so_far)
    if not (folder / "done").is_file():
        seeker = seeker_of(network, parse)
        with tempfile.TemporaryFile() as file:
            reel = Reel(file, ".jpg")
            for picture in pictures():
                reel.append(picture)
                yield 0
            yield from _Follower(reel, prompts, seeker, folder).both_ways(start, count)
        store.trim(keep=folder)
    yield count
    return Followed(folder, _lost(folder, count))


def _take_over(before: Path, folder: Path, start: int, corrected: int) -> None:
    """Copy the trails and the frames that a correction leaves as they are: all that were reached before its frame."""
    with suppress(OSError):
        for way in _WAYS:
            trails = [(file, _Trail.load(file)) for file in sorted(before.glob(f"{way}-*.npz"))]
            kept = [
                (file, trail.frame)
                for file, trail in trails
                if trail and (corrected - trail.frame) * (corrected - start) > 0
            ]
            if kept:
                low, high = sorted((start, kept[-1][1]))
                frames = [_file(before, frame) for frame in range(low, high + 1)]
                for file in (*frames, *(file for file, _ in kept)):
                    make_folder_of(folder / file.name)
                    write_whole(folder / file.name, file.read_bytes())


def _first_frame(prompts: Sequence[Prompt], count: int) -> int:
    for prompt in prompts:
        if not 0 <= prompt.frame < count:
            raise MaskError(
                "an object is marked in frame {frame} of a shot of {count} frames; mark it at another time",
                frame=prompt.frame,
                count=count,
            )
    for prompt in prompts:
        if prompt.adds:
            return prompt.frame
    raise MaskError("these points only take away; add a point or a box on the object")


@dataclass
class _Trail:
    """How far an object has been followed in one direction, and all that is needed to go on."""

    frame: int
    odds: np.ndarray
    rival: np.ndarray
    """The odds of another object that the seeker has mistaken for this one."""
    anchor: np.ndarray
    """The memory of the last frame with prompts."""
    recent: list[np.ndarray] = field(default_factory=list)
    leap: int = _LEAPS[0]

    def save(self, path: Path) -> None:
        data = io.BytesIO()
        memories = np.stack([self.anchor, *self.recent])
        fields = np.stack([self.odds, self.rival])
        np.savez_compressed(
            data, frame=self.frame, fields=fields, memories=memories, leap=self.leap
        )
        write_whole(path, data.getvalue())

    @classmethod
    def load(cls, path: Path) -> _Trail | None:
        with suppress(OSError, ValueError, KeyError, EOFError, BadZipFile, zlib.error):
            saved = np.load(io.BytesIO(path.read_bytes()))
            anchor, *recent = saved["memories"]
            odds, rival = saved["fields"]
            return cls(int(saved["frame"]), odds, rival, anchor, recent, int(saved["leap"]))
        return None


class _Follower:
    def __init__(
        self,
        reel: Reel,
        prompts: Sequence[Prompt],
        seeker: NetworkSeeker | ColourSeeker,
        folder: Path,
    ) -> None:
        self._reel = reel
        self._seeker = seeker
        self._folder = folder
        self._prompts = {p.frame: [q for q in prompts if q.frame == p.frame] for p in prompts}
        self._steps: dict[tuple[int, int], Step] = {}
        """The flow between the frames of the present leap."""

    def both_ways(self, start: int, count: int) -> Generator[int, None, None]:
        first = self._seeker.pick(self._reel[start], self._prompts[start])
        if first.memory is None:
            raise MaskError(
                "there is no object at {x:.2f},{y:.2f}; point at the middle of one, or draw a box around it",
                x=self._prompts[start][0].x,
                y=self._prompts[start][0].y,
            )
        make_folder_of(self._folder / "done")
        _write_odds(self._folder, start, first.odds)
        nobody = nowhere(first.odds.shape)
        done = 1
        for way, end in zip(_WAYS, (count - 1, 0), strict=True):
            files = sorted(self._folder.glob(f"{way}-*.npz"), reverse=True)
            trail = next(filter(None, map(_Trail.load, files)), None)
            trail = trail or _Trail(start, first.odds, nobody, first.memory)
            while trail.frame != end:
                yield done + abs(trail.frame - start)
                self._leap(trail, end)
                trail.save(self._folder / f"{way}-{abs(trail.frame - start) // _TRAIL_STEP:06}.npz")
            done += abs(end - start)
        write_whole(self._folder / "done", b"")

    def _leap(self, trail: _Trail, end: int) -> None:
        """Move a trail to its next keyframe, and store the frames on the way."""
        self._steps.clear()
        way = 1 if end > trail.frame else -1
        frames = [trail.frame]
        for frame in range(trail.frame + way, end + way, way)[: trail.leap]:
            if len(frames) > 1 and self._prompts.keys() & {frames[-1], frame}:
                break  # a correction is a leap of its own, so that it does not leak backwards
            frames.append(frame)
        carried = self._carried(trail.odds, frames)[-1][0]
        prompts = self._prompts.get(frames[-1], [])
        picture = self._reel[frames[-1]]
        last = self._seeker.find(picture, carried, trail.anchor, trail.recent, prompts)
        rival = nowhere(carried.shape)
        if not prompts:
            last, rival = self._told_apart(last, carried, frames, trail.odds, trail.rival)
        if last.odds.max() <= 0 and rival.max() <= 0 < trail.rival.max():
            rival = self._carried(trail.rival, frames)[-1][0]
        between = self._between(trail, frames, trail.odds, last)
        trail.rival = rival
        for frame, odds in zip(frames[1:], [*between, last.odds], strict=True):
            before, trust = self._carried(trail.odds, [trail.frame, frame])[-1]
            trail.odds = (
                odds if frame in self._prompts else odds + _INERTIA * trust * (before - odds)
            )
            trail.frame = frame
            _write_odds(self._folder, frame, trail.odds)
        is_calm = last.memory is not None and overlap(carried, last.odds) > (1 + _AGREEMENT) / 2
        trail.leap = _LEAPS[is_calm]
        if last.memory is not None and prompts:
            trail.anchor, trail.recent = last.memory, []
        else:
            trail.recent = _with_memory(last, trail.recent)

    def _between(
        self, trail: _Trail, frames: list[int], first: np.ndarray, last: Sighting
    ) -> list[np.ndarray]:
        """Return the odds of the frames between two keyframes."""
        if len(frames) < 3:
            return []
        forwards = self._carried(first, frames)
        backwards = self._carried(last.odds, frames[::-1])[::-1]
        half = len(frames) // 2
        if overlap(forwards[half][0], backwards[half][0]) < _AGREEMENT:
            guess = np.maximum(forwards[half][0], backwards[half][0])
            del forwards, backwards
            recent = _with_memory(last, trail.recent)
            middle = self._seeker.find(self._reel[frames[half]], guess, trail.anchor, recent, [])
            middle, _ = self._told_apart(middle, guess, frames[: half + 1], first, trail.rival)
            return [
                *self._between(trail, frames[: half + 1], first, middle),
                middle.odds,
                *self._between(trail, frames[half:], middle.odds, last),
            ]
        mixed = []
        for index in range(1, len(frames) - 1):
            (early, early_trust), (late, late_trust) = forwards[index], backwards[index]
            early_weight = (len(frames) - 1 - index) * (early_trust + 1e-3)
            late_weight = index * (late_trust + 1e-3)
            mixed.append(early + late_weight / (early_weight + late_weight) * (late - early))
        return mixed

    def _told_apart(
        self,
        sighting: Sighting,
        guess: np.ndarray,
        frames: list[int],
        first: np.ndarray,
        known_rival: np.ndarray,
    ) -> tuple[Sighting, np.ndarray]:
        """Split a sighting in the last of some frames into the object, and the odds of another that looks like it.

        A seeker jumps to such a rival when the object is hidden. But the rival was there in the first frame too, beside the
        object, whose odds were ``first``.
        """
        odds, rival = sighting.odds, nowhere(guess.shape)
        for piece in pieces(odds > 0, _RIVAL_SHARE):
            if guess[piece].max() > 0:
                continue
            alone = np.where(piece, odds, np.float32(-SURE))
            before, trust = self._carried(alone, frames[::-1])[-1]
            was = before > 0
            if not was.any() or np.median(trust[was]) < _STEADY ** (len(frames) - 1):
                continue
            if first[was].max() <= 0 and max(first.max(), known_rival[was].max()) > 0:
                rival = np.maximum(rival, alone)
        if rival.max() <= 0:
            return sighting, rival
        with_rim = cv2.dilate(rival, np.ones((9, 9), np.uint8)) > 0
        return Sighting(np.where(with_rim, np.float32(-SURE), odds)), rival

    def _carried(self, odds: np.ndarray, frames: list[int]) -> list[tuple[np.ndarray, np.ndarray]]:
        """Carry odds from the first of some frames to each of them, with the trust in each pixel."""
        carried = [(odds, np.ones_like(odds))]
        for here, there in pairwise(frames):
            odds, trust = carried[-1]
            step = self._steps.get((here, there))
            if step is None or not step.covers(odds):
                step = self._steps[here, there] = Step(odds, self._reel[here], self._reel[there])
            carried.append(step.carry(odds, trust))
        return carried


def _with_memory(sighting: Sighting, recent: list[np.ndarray]) -> list[np.ndarray]:
    return recent if sighting.memory is None else [sighting.memory, *recent][:_RECENT]


def _file(folder: Path, frame: int) -> Path:
    return folder / f"{frame:06}.png"


def _write_odds(folder: Path, frame: int, odds: np.ndarray) -> None:
    """Store the odds of a frame. Its file is empty if the object is not seen."""
    levels = cv2.convertScaleAbs(odds, alpha=_LEVELS, beta=SURE * _LEVELS)
    data = cv2.imencode(".png", levels)[1].tobytes() if odds.max() > 0 else b""
    write_whole(_file(folder, frame), data)


def _lost(folder: Path, count: int) -> list[range]:
    try:
        empty = [_file(folder, frame).stat().st_size == 0 for frame in range(count)]
    except OSError:
        raise _gone(folder) from None
    return [range(*run) for run in runs(np.array(empty))]


def _gone(folder: Path) -> MaskError:
    shutil.rmtree(folder, ignore_errors=True)
    return MaskError("the stored mattes of an object were deleted or damaged; run the edit again")
