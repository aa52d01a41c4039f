"""Follow one object through one shot.

A seeker finds it in keyframes, and the optical flow carries it to the frames between them. Where the masks carried from two
keyframes disagree in the middle, that frame becomes a keyframe too.
"""

import hashlib
import io
import tempfile
import zlib
from collections.abc import Callable, Generator, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, fields
from functools import cached_property, lru_cache
from pathlib import Path
from typing import TYPE_CHECKING
from weakref import WeakValueDictionary
from zipfile import ZIP_DEFLATED, BadZipFile, ZipFile

import cv2
import numpy as np

from soundini.base import store
from soundini.base.files import write_whole
from soundini.base.installed import can_run_network, fitting_library
from soundini.base.memory import no_collection
from soundini.errors import MaskError
from soundini.models.store import OBJECTS, converted_file, weights_hash
from soundini.scene.figures import pieces
from soundini.scene.objects.colours import ColourSeeker
from soundini.scene.objects.edges import fitted_matte
from soundini.scene.objects.ground_carrying import Leap
from soundini.scene.objects.ground_seeking import GroundSeeker
from soundini.scene.objects.logits import (
    AGREED,
    SURE,
    Sighting,
    Step,
    displacement,
    nowhere,
    overlap,
    unexplained,
)
from soundini.scene.objects.prompts import Parse, Prompt
from soundini.scene.objects.seeking import NetworkSeeker
from soundini.scene.parser import Parser
from soundini.scene.parts import FOREGROUND, total_share
from soundini.scene.propagation import Carried, Guesses, carry, propagate
from soundini.scene.tracking import Reel

if TYPE_CHECKING:
    from soundini.models.sam import Sam

READ_SIDE = 960
"""Most pixels of the longer side of the frames in which an object is followed."""
FOLLOWING_SECONDS = 0.3
"""Usual processor time in which the network follows an object through a frame."""

_METHOD = 10
"""Part of the name of stored mattes. Raise it when a change would give other ones."""
_LEAPS = (4, 8)
"""Frames from one keyframe to the next: usually, and while the flow agrees with the seeker."""
_FAR, _STRIDE = 60, 12
"""Frames between a prompt and those that are needed from which the way is hurried over, and from one look to the next."""
_AGREEMENT = 0.85
"""Overlap of the masks that the flow carries from two keyframes to their middle, from which that needs no seeker."""
_RECENT = 2
"""Memories of keyframes that the seeker gets, beside that of the prompts."""
_INERTIA = 0.5
"""Weight of the frame before in a frame's logits, where the flow is trusted. It calms the edge."""
_RIVAL_SHARE = 0.3
"""Least share of a sighting that a separate piece has to have to be taken for another object."""
_STEADY = 0.55
"""Mean confidence in the flow of one frame from which a piece counts as having been there before."""
_JUMP = 0.3
"""Share of an object that its mask must gain or lose in unchanged pixels to have jumped. In DAVIS it stays below 0.2."""
_ELSEWHERE = 1 / 3
"""Share of its size by which it must also have moved. A white dog that leaps before white ground changes few pixels too."""
_TRAIL_STEP = 16
"""Of the keyframes within so many frames, the trail of the last stays on disk."""
_LEVELS = 255 / (2 * SURE)
"""Stored levels for each unit of a logit."""


class NoObjectError(MaskError):
    """The prompts are on nothing that can be followed."""


@dataclass(frozen=True)
class ObjectNetwork:
    """The installed network. It is loaded when it is needed, which it is not for stored mattes."""

    weights: Path
    device: str = "auto"

    @cached_property
    def fingerprint(self) -> str:
        """Name all that its mattes depend on. Devices round differently."""
        device = self.device
        if device == "auto":
            from soundini.models.compute import pick_device

            device = pick_device().type
        return weights_hash(self.weights) + ("" if device == "cpu" else device)

    @cached_property
    def sam(self) -> Sam:
        with fitting_library(), no_collection():
            from soundini.models.sam import Sam

        return Sam.load(self.weights, self.device)


_IN_USE: WeakValueDictionary[tuple[Path, str], ObjectNetwork] = WeakValueDictionary()
"""Whoever holds a network keeps it loaded for all."""


def load_network(device: str = "auto") -> ObjectNetwork | None:
    """Return None if the weights or the packages are missing.

    Objects are followed in threads beside the sampler. Torch aborts if two threads use Apple's GPU, so they take the CPU.
    """
    device = "cpu" if device.startswith("mps") else device
    weights = converted_file(OBJECTS)
    if not (weights.is_file() and can_run_network()):
        return None
    return _IN_USE.setdefault((weights, device), ObjectNetwork(weights, device))


def lacks_library() -> bool:
    """Return whether the weights are there, and the installed packages cannot run them."""
    return converted_file(OBJECTS).is_file() and not can_run_network()


def seeker_of(
    network: ObjectNetwork | None, parse: Parse, *, is_quick: bool = False
) -> NetworkSeeker | ColourSeeker:
    return NetworkSeeker(network.sam, parse, is_quick=is_quick) if network else ColourSeeker(parse)


@dataclass(frozen=True)
class Followed:
    """The stored mattes of an object in a shot."""

    folder: Path

    def matte(self, frame: int, picture: np.ndarray) -> np.ndarray:
        """Return the object's share of each pixel of a frame, which may have any size.

        Shape:
            ``picture``: ``[H, W, 3]``, ``uint8`` or in [0, 1]; returns ``float32 [H, W]``.
        """
        return fitted_matte(self.logits(frame), picture)

    def logits(self, frame: int) -> np.ndarray:
        with suppress(OSError, cv2.error):
            data = np.fromfile(_file(self.folder, frame), np.uint8)
            if (levels := cv2.imdecode(data, cv2.IMREAD_GRAYSCALE)) is not None:
                return levels.astype(np.float32) / _LEVELS - SURE
        store.delete(self.folder)
        raise MaskError(
            "the stored mattes of an object were deleted or damaged; run the edit again"
        )

    def has(self, frame: int) -> bool:
        return _file(self.folder, frame).is_file()

    def jumps(self) -> list[int]:
        """Return the frames in which the matte may have jumped to a look-alike."""
        return sorted(int(file.stem) for file in self.folder.glob("[0-9]" * 6 + ".jump"))

    def stored(self) -> list[int]:
        """Return the frames that it has been followed to."""
        return sorted(int(file.stem) for file in self.folder.glob("[0-9]" * 6 + ".png"))

    def seen(self) -> list[int]:
        return [frame for frame in self.stored() if self.logits(frame).max() > 0]


def follow(
    pictures: Callable[[], Iterable[np.ndarray]],
    prompts: Sequence[Prompt],
    parse: Parser,
    network: ObjectNetwork | None,
    begun: Callable[[Followed], None] = lambda _: None,
    ground: np.ndarray | None = None,
    *,
    is_quick: bool = False,
    needed: range | None = None,
) -> Generator[int, None, Followed]:
    """Follow an object forwards and backwards from the first prompt that adds, and yield the number of frames done.

    A prompt on another frame holds from there on, away from the first: a point corrects the object, and a box names it anew.
    Results are stored as they come, so the same call later goes on where this one ended. So does one with a further
    prompt, for the frames that it does not change.

    Args:
        pictures: decodes the frames of the shot, ``uint8 [H, W, 3]`` within :data:`READ_SIDE`. It is called once or twice.
        network: None to follow with the parser and colours, which is much coarser.
        begun: gets the mattes while they are still being stored.
        ground: the parser's share of it in the frame of the prompt, if the network is to follow all of the ground.
        is_quick: see :class:`NetworkSeeker`.
        needed: the frames beyond which it may stop, if not all. From a far prompt, the network hurries there in long strides.
    """
    start = next((prompt.frame for prompt in prompts if prompt.adds), None)
    if start is None:
        raise MaskError("these points only take away; add a point or a box on the object")
    method = _METHOD, parse.fingerprint, network and network.fingerprint
    method += () if ground is None else (hashlib.sha256(ground.tobytes()).digest(),)
    method += ("quick",) * is_quick
    hurries = bool(network and needed) and ground is None and _distance(start, needed) > _FAR
    method += (needed,) * hurries
    digests = [
        hashlib.sha256(repr((method, list(some))).encode()) for some in (prompts, prompts[:-1])
    ]
    count = 0
    for picture in pictures():
        for digest in digests:
            digest.update(repr(picture.shape).encode() + picture.tobytes())
        count += 1
        yield 0
    folder, uncorrected = (store.use(digest.hexdigest()[:32]) for digest in digests)
    followed = Followed(folder)
    if (folder / "done").is_file() and len(followed.stored()) < count:
        store.delete(folder)
    if not folder.exists() and (corrected := prompts[-1].frame) != start:
        _take_over(uncorrected, folder, start, corrected)
    begun(followed)
    yield 0
    if not ((folder / "done").is_file() or (needed and all(map(followed.has, needed)))):
        with tempfile.TemporaryFile() as file:
            reel = Reel(file, ".jpg")
            follower = (
                _GroundFollower(reel, prompts, GroundSeeker(network.sam, ground), folder, parse)
                if ground is not None and network
                else _Follower(reel, prompts, seeker_of(network, parse, is_quick=is_quick), folder)
            )
            yield from follower.both_ways(
                pictures(), start, needed or range(count), hurries=hurries
            )
        store.trim(keep=folder)
    yield count
    return followed


def _distance(frame: int, frames: range | None) -> int:
    return max(0, frames[0] - frame, frame - frames[-1]) if frames else 0


def _take_over(before: Path, folder: Path, start: int, corrected: int) -> None:
    """Copy the trails and the frames that a correction leaves as they are: all that were reached before its frame."""
    with suppress(OSError):
        reached = {file: t.frame for file in before.glob("*.npz") if (t := _Trail.load(file))}
        kept = {file: n for file, n in reached.items() if (corrected - n) * (corrected - start) > 0}
        frames = range(min([start, *kept.values()]), max([start, *kept.values()]) + 1)
        jumps = [_file(before, n, "jump") for n in Followed(before).jumps() if n in frames]
        for file in (*(_file(before, n) for n in frames), *jumps, *kept) if kept else ():
            store.make(folder)
            write_whole(folder / file.name, file.read_bytes())


@dataclass
class _Trail:
    """How far an object has been followed in one direction, and all that is needed to go on."""

    frame: int
    logits: np.ndarray
    rival: np.ndarray
    """The logits of another object that the seeker has mistaken for this one."""
    memories: list[np.ndarray]
    """That of the last frame with prompts, and then those of keyframes, the latest first."""
    leap: int

    def save(self, path: Path) -> None:
        data = io.BytesIO()
        # NumPy's own level of compression takes several times as long.
        with ZipFile(data, "w", ZIP_DEFLATED, compresslevel=1) as archive:
            for name, value in vars(self).items():
                with archive.open(f"{name}.npy", "w") as file:
                    np.save(file, value)
        write_whole(path, data.getvalue())

    @classmethod
    def load(cls, path: Path) -> _Trail | None:
        with suppress(OSError, ValueError, KeyError, EOFError, BadZipFile, zlib.error):
            saved = np.load(io.BytesIO(path.read_bytes()))
            frame, logits, rival, memories, leap = (saved[each.name] for each in fields(cls))
            return cls(int(frame), logits, rival, list(memories), int(leap))
        return None


class _Follower:
    def __init__(
        self,
        reel: Reel,
        prompts: Sequence[Prompt],
        seeker: NetworkSeeker | ColourSeeker | GroundSeeker,
        folder: Path,
    ) -> None:
        self._reel = reel
        self._picture = lru_cache(max(_LEAPS) + 1)(reel.__getitem__)
        self._seeker = seeker
        self._folder = folder
        self._prompts = {p.frame: [q for q in prompts if q.frame == p.frame] for p in prompts}
        self._steps: dict[tuple[int, int], Step] = {}
        """The flow between the frames of the present leap."""
        self._marked: dict[int, np.ndarray] = {}
        """The frames with prompts. In the reel's lossy copies, these might find something else than in a preview."""

    def both_ways(
        self, pictures: Iterable[np.ndarray], start: int, needed: range, *, hurries: bool
    ) -> Generator[int]:
        for frame, picture in enumerate(pictures):
            self._reel.append(picture)
            if frame in self._prompts:
                self._marked[frame] = picture
            yield 0
        first = self._seeker.pick(self._marked[start], self._prompts[start])
        if first.memory is None:
            raise NoObjectError(
                "there is no object at {x:.2f},{y:.2f}; point at the middle of one, or draw a box around it",
                x=self._prompts[start][0].x,
                y=self._prompts[start][0].y,
            )
        store.make(self._folder)
        _write_logits(self._folder, start, first.logits)
        done = 1
        for way, end, last in (
            ("backwards", 0, needed[0]),
            ("forwards", len(self._reel) - 1, needed[-1]),
        ):
            files = sorted(self._folder.glob(f"{way}-*.npz"), reverse=True)
            trail = next(filter(None, map(_Trail.load, files)), None)
            trail = trail or _Trail(
                start,
                first.logits,
                nowhere(first.logits.shape),
                [first.memory],
                _LEAPS[0],
            )
            while (last - trail.frame) * (end - start) > 0:
                yield done + abs(trail.frame - start)
                ahead = trail.frame + _STRIDE * (1 if end > start else -1)
                is_free = not any(abs(n - ahead) < _STRIDE for n in self._prompts)
                if hurries and is_free and _distance(trail.frame, needed) > 2 * _STRIDE:
                    self._stride(trail, ahead)
                else:
                    self._leap(trail, end, int((first.logits > 0).sum()))
                trail.save(self._folder / f"{way}-{abs(trail.frame - start) // _TRAIL_STEP:06}.npz")
            done += abs(end - start)
        if len(needed) == len(self._reel):
            write_whole(self._folder / "done", b"")

    def _stride(self, trail: _Trail, frame: int) -> None:
        """Move a trail over frames that nobody needs."""
        found = self._seeker.find(self._picture(frame), trail.logits, trail.memories, ())
        trail.frame, trail.logits = frame, found.logits
        trail.memories = _with_memory(found, trail.memories)
        _write_logits(self._folder, frame, found.logits)

    def _leap(self, trail: _Trail, end: int, area: int) -> None:
        """Move a trail to its next keyframe, and store the frames on the way. The object was first seen in ``area`` pixels."""
        self._steps.clear()
        way = 1 if end > trail.frame else -1
        frames = [trail.frame]
        for frame in range(trail.frame + way, end + way, way)[: trail.leap]:
            if len(frames) > 1 and self._prompts.keys() & {frames[-1], frame}:
                break  # a correction is a leap of its own, so that it does not leak backwards
            frames.append(frame)
        forwards = list(carry(trail.logits, frames, self._move))
        carried = forwards[-1].matte
        prompts = self._prompts.get(frames[-1], [])
        picture = self._marked[frames[-1]] if prompts else self._picture(frames[-1])
        if any(prompt.is_box for prompt in prompts):
            last = self._seeker.pick(picture, prompts)
        else:
            last = self._seeker.find(picture, carried, trail.memories, prompts)
        rival = nowhere(carried.shape)
        if not prompts:
            last, rival = self._told_apart(last, carried, frames, trail.logits, trail.rival)
        if last.logits.max() <= 0 and rival.max() <= 0 < trail.rival.max():
            *_, (rival, _) = carry(trail.rival, frames, self._move)
        between = self._between(trail, frames, forwards, last)
        trail.rival = rival
        for frame, logits in zip(frames[1:], [*between, last.logits], strict=True):
            if frame not in self._prompts:
                before, confidence = self._move(Carried(trail.logits), trail.frame, frame)
                if overlap(before, logits) > AGREED:  # a mix of two different masks is speckled
                    logits = logits + _INERTIA * confidence * (before - logits)
                moved = unexplained(
                    trail.logits, logits, self._picture(trail.frame), self._picture(frame)
                )
                is_unexplained = logits.max() > 0 and moved > _JUMP * max(area, (logits > 0).sum())
                if is_unexplained and displacement(trail.logits, logits) > _ELSEWHERE:
                    write_whole(_file(self._folder, frame, "jump"), b"")
            trail.frame, trail.logits = frame, logits
            _write_logits(self._folder, frame, logits)
        is_calm = last.memory is not None and overlap(carried, last.logits) > (1 + _AGREEMENT) / 2
        trail.leap = _LEAPS[is_calm]
        trail.memories = _with_memory(last, trail.memories, is_marked=bool(prompts))

    def _between(
        self, trail: _Trail, frames: list[int], forwards: list[Carried], last: Sighting
    ) -> list[np.ndarray]:
        """Return the logits of the frames between two keyframes."""
        found = {frames[0]: Sighting(trail.logits), frames[-1]: last}

        def find_keyframe(span: Sequence[int], guesses: Guesses) -> tuple[int, np.ndarray] | None:
            half = len(span) // 2
            earlier, later = (each.matte for each in guesses[half - 1])
            if overlap(earlier, later) >= _AGREEMENT:
                return None
            guess = np.maximum(earlier, later)
            memories = _with_memory(found[span[-1]], trail.memories)
            middle = self._seeker.find(self._picture(span[half]), guess, memories, [])
            first = found[span[0]].logits
            middle, _ = self._told_apart(middle, guess, span[: half + 1], first, trail.rival)
            found[span[half]] = middle
            return half, middle.logits

        return list(propagate(forwards, last.logits, frames, self._move, find_keyframe))

    def _told_apart(
        self,
        sighting: Sighting,
        guess: np.ndarray,
        frames: Sequence[int],
        first: np.ndarray,
        known_rival: np.ndarray,
    ) -> tuple[Sighting, np.ndarray]:
        """Split a sighting in the last of some frames into the object, and the logits of another that looks like it.

        A seeker jumps to such a rival when the object is hidden. But the rival was there in the first frame too, beside the
        object, whose logits were ``first``.
        """
        logits, rival = sighting.logits, nowhere(guess.shape)
        for piece in pieces(logits > 0, _RIVAL_SHARE):
            if guess[piece].max() > 0:
                continue
            alone = np.where(piece, logits, np.float32(-SURE))
            *_, (before, confidence) = carry(alone, frames[::-1], self._move)
            was = before > 0
            if not was.any() or np.median(np.asarray(confidence)[was]) < _STEADY ** (
                len(frames) - 1
            ):
                continue
            if first[was].max() <= 0 and max(first.max(), known_rival[was].max()) > 0:
                rival = np.maximum(rival, alone)
        if rival.max() <= 0:
            return sighting, rival
        with_rim = cv2.dilate(rival, np.ones((9, 9), np.uint8)) > 0
        return Sighting(np.where(with_rim, np.float32(-SURE), logits)), rival

    def _move(self, carried: Carried, here: int, there: int) -> Carried:
        step = self._steps.get((here, there))
        if step is None or not step.covers(carried.matte):
            step = Step(carried.matte, self._picture(here), self._picture(there))
            self._steps[here, there] = step
        return step(carried)


class _GroundFollower(_Follower):
    """Asks the seeker only when the ground has changed."""

    def __init__(
        self,
        reel: Reel,
        prompts: Sequence[Prompt],
        seeker: GroundSeeker,
        folder: Path,
        parse: Parse,
    ) -> None:
        super().__init__(reel, prompts, seeker, folder)
        self._parse = parse

    def _leap(self, trail: _Trail, end: int, area: int) -> None:
        way = 1 if end > trail.frame else -1
        frames, first = range(trail.frame, end + way, way), self._picture(trail.frame)
        figures = total_share(self._parse(first), *FOREGROUND)
        leap = Leap(map(self._picture, frames), trail.logits, figures)
        last = self._seeker.find(
            self._picture(frames[leap.length]), trail.logits, trail.memories, ()
        )
        for frame, logits in zip(
            frames[1:], [*leap.between(last.logits), last.logits], strict=False
        ):
            _write_logits(self._folder, frame, logits)
        trail.frame, trail.logits = frames[leap.length], last.logits
        trail.memories = _with_memory(last, trail.memories)


def _with_memory(new: Sighting, old: list[np.ndarray], is_marked: bool = False) -> list[np.ndarray]:
    if new.memory is None:
        return old
    return [new.memory] if is_marked else [old[0], new.memory, *old[1:_RECENT]]


def _file(folder: Path, frame: int, kind: str = "png") -> Path:
    return folder / f"{frame:06}.{kind}"


def _write_logits(folder: Path, frame: int, logits: np.ndarray) -> None:
    levels = cv2.convertScaleAbs(logits, alpha=_LEVELS, beta=SURE * _LEVELS) * (logits.max() > 0)
    write_whole(_file(folder, frame), cv2.imencode(".png", levels)[1].tobytes())
