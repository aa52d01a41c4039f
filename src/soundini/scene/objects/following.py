"""Track (*follow*) one object through one shot, and keep its logits in the store, which is the cache on disk.

A *seeker* (SAM, or colour histograms) finds the object in keyframes, and the optical flow carries it to the frames between
them. The span from one keyframe to the next is a *leap*. Where the masks carried from both ends of a leap disagree in the middle,
that frame becomes a keyframe too. A *rival* is another object that looks like the followed one.
"""

import hashlib
import io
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
from soundini.base.files import write_atomically
from soundini.base.installed import can_run_network, transformers_version_errors
from soundini.base.memory import paused_gc
from soundini.errors import MaskError
from soundini.models.store import DETECTOR, OBJECTS, converted_file, weights_hash
from soundini.scene.figures import pieces
from soundini.scene.objects.colours import ColourSeeker
from soundini.scene.objects.edges import fitted_matte
from soundini.scene.objects.ground_carrying import Leap
from soundini.scene.objects.ground_seeking import GroundSeeker
from soundini.scene.objects.logits import (
    MAX_LOGIT,
    SAME_OBJECT_IOU,
    FlowStep,
    Sighting,
    count_unexplained,
    displacement,
    nowhere,
    overlap,
)
from soundini.scene.objects.prompts import Parse, Prompt
from soundini.scene.objects.seeking import NetworkSeeker
from soundini.scene.parser import Parser
from soundini.scene.parts import FOREGROUND, total_share
from soundini.scene.propagation import Carried, Guesses, carry, propagate
from soundini.scene.tracking import Reel

if TYPE_CHECKING:
    from soundini.models.detector import Detector
    from soundini.models.sam import Sam

READ_SIDE = 960
"""Maximum side in pixels of the frames in which an object is tracked."""
FOLLOWING_SECONDS = 0.3
"""Typical CPU time per frame for tracking an object with SAM."""
METHOD_VERSION = 11
"""Part of the cache key of mattes. Increment it when a change would give different mattes."""

_LEAP_FRAMES = 4
_CALM_LEAP_FRAMES = 8
"""Length of a leap while the flow agrees with the seeker."""
_FAR_FRAMES = 60
"""If the prompt is more frames than this from the needed frames, the gap is crossed in strides, without optical flow."""
_STRIDE_FRAMES = 12
_MIN_CARRIED_IOU = 0.85
"""If the masks carried from both ends of a leap reach this IoU in the middle, no extra keyframe is needed."""
_RECENT_MEMORIES = 2
"""Number of recent keyframe memories that the seeker gets, in addition to that of the prompted frame."""
_PREVIOUS_FRAME_WEIGHT = 0.5
"""Weight of the previous frame in a frame's logits, where the flow is trusted. It steadies the edge."""
_MIN_RIVAL_SHARE = 0.3
"""Minimum fraction of the seeker's mask for a separate component to be tested as a rival."""
_MIN_STEP_CONFIDENCE = 0.55
"""Minimum flow confidence per frame to conclude that a component was already present in an earlier frame."""
_MIN_JUMP_SHARE = 0.3
"""A mask has jumped to a rival if it changes by this fraction in pixels whose colour is constant. DAVIS stays below 0.2."""
_MIN_JUMP_DISTANCE = 1 / 3
"""The mask must also move by this fraction of its size, since a white dog running over white ground changes few pixels too."""
_MAX_LEAP_DISTANCE = 2.5
"""An object is lost if it is found this many times its size from where the flow has carried it."""
_CHECKPOINT_FRAMES = 16
"""Interval in frames between the checkpoints that are kept on disk."""
_LEVELS_PER_LOGIT = 255 / (2 * MAX_LOGIT)


class NoObjectError(MaskError):
    """The prompts select no object that can be tracked."""


@dataclass(frozen=True)
class ObjectNetwork:
    """The installed SAM. It is loaded lazily, so cached mattes need no loading."""

    weights: Path
    device: str = "auto"

    @cached_property
    def fingerprint(self) -> str:
        """The hash of the weights, and the type of the device, since devices round differently."""
        device = self.device
        if device == "auto":
            from soundini.models.compute import pick_device

            device = pick_device().type
        return weights_hash(self.weights) + ("" if device == "cpu" else device)

    @cached_property
    def sam(self) -> Sam:
        with transformers_version_errors(), paused_gc():
            from soundini.models.sam import Sam

        return Sam.load(self.weights, self.device)

    @property
    def has_detector(self) -> bool:
        return converted_file(DETECTOR).is_file()

    @cached_property
    def detector_fingerprint(self) -> str:
        return weights_hash(converted_file(DETECTOR)) + self.fingerprint

    @cached_property
    def detector(self) -> Detector:
        with transformers_version_errors(), paused_gc():
            from soundini.models.detector import Detector

        return Detector(converted_file(DETECTOR), self.device)


_IN_USE: WeakValueDictionary[tuple[Path, str], ObjectNetwork] = WeakValueDictionary()
"""Edits share a network for as long as any of them holds it."""


def load_network(device: str = "auto") -> ObjectNetwork | None:
    """Return SAM without loading its weights yet, or None if the weights or the packages are missing.

    Objects are followed in threads beside the sampler. Torch aborts if two threads use Apple's GPU, so SAM uses the CPU there.
    """
    device = "cpu" if device.startswith("mps") else device
    weights = converted_file(OBJECTS)
    if not (weights.is_file() and can_run_network()):
        return None
    return _IN_USE.setdefault((weights, device), ObjectNetwork(weights, device))


def lacks_library() -> bool:
    """Return whether SAM's weights are downloaded but the installed packages cannot run them."""
    return converted_file(OBJECTS).is_file() and not can_run_network()


def seeker_of(
    network: ObjectNetwork | None, parse: Parse, *, is_quick: bool = False
) -> NetworkSeeker | ColourSeeker:
    return NetworkSeeker(network.sam, parse, is_quick=is_quick) if network else ColourSeeker(parse)


@dataclass(frozen=True)
class Followed:
    """The stored mattes of an object in a shot."""

    folder: Path

    def matte(self, frame: int, image: np.ndarray) -> np.ndarray:
        """Return the object's alpha in a frame, fitted to the frame's image, which may have any size.

        Shape:
            ``image``: ``[H, W, 3]``, ``uint8`` or in [0, 1]; returns ``float32 [H, W]``.
        """
        return fitted_matte(self.logits(frame), image)

    def logits(self, frame: int) -> np.ndarray:
        with suppress(OSError, cv2.error):
            data = np.fromfile(_file(self.folder, frame), np.uint8)
            if (levels := cv2.imdecode(data, cv2.IMREAD_GRAYSCALE)) is not None:
                return levels.astype(np.float32) / _LEVELS_PER_LOGIT - MAX_LOGIT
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
        """Return the frames whose logits are stored."""
        return sorted(int(file.stem) for file in self.folder.glob("[0-9]" * 6 + ".png"))

    def seen(self) -> list[int]:
        """Return the stored frames that show the object."""
        return [frame for frame in self.stored() if self.logits(frame).max() > 0]


def follow(
    images: Callable[[], Iterable[np.ndarray]],
    prompts: Sequence[Prompt],
    parse: Parser,
    network: ObjectNetwork | None,
    begun: Callable[[Followed], None] = lambda _: None,
    ground: np.ndarray | None = None,
    *,
    is_quick: bool = False,
    ends_when_lost: bool = False,
    needed: range | None = None,
    video: Path | None = None,
) -> Generator[int, None, Followed]:
    """Track an object forwards and backwards from the first positive prompt, and yield the number of frames done.

    A prompt in another frame applies from there on, away from the first: a point corrects the mask, and a box selects it anew.
    Results are stored incrementally, so a repeated call resumes. A call with one further prompt reuses the frames that this
    prompt does not change.

    Args:
        images: decodes the frames of the shot, ``uint8 [H, W, 3]`` within :data:`READ_SIDE`. It is called once or twice.
        network: None to follow with the parser and colours, which is much coarser.
        begun: a callback that receives the result early, while frames are still being stored.
        ground: the parser's ground probability in the prompted frame. If given, the ground is tracked instead of an object.
        is_quick: see :class:`NetworkSeeker`.
        ends_when_lost: whether to give the object up once it is gone or far from where it was, which is mostly a look-alike.
        needed: the frames whose mattes are needed, by default all. Tracking stops once they are done.
        video: the file of the frames, with which the stored mattes are forgotten.
    """
    start = next((prompt.frame for prompt in prompts if prompt.adds), None)
    if start is None:
        raise MaskError("these points only take away; add a point or a box on the object")
    method = METHOD_VERSION, parse.fingerprint, network and network.fingerprint
    method += () if ground is None else (hashlib.sha256(ground.tobytes()).digest(),)
    method += ("quick",) * is_quick + ("ends",) * ends_when_lost
    is_far = bool(network and needed and _distance(start, needed) > _FAR_FRAMES)
    method += (needed,) * is_far
    # The second key is that of the same object before its last correction.
    keys = (method, list(prompts)), (method, list(prompts[:-1]))
    digests = [hashlib.sha256(repr(key).encode()) for key in keys]
    count = 0
    for image in images():
        for digest in digests:
            digest.update(repr(image.shape).encode() + image.tobytes())
        count += 1
        yield 0
    folder, uncorrected = (store.use(store.object_key(video, x.hexdigest())) for x in digests)
    followed = Followed(folder)
    if (folder / "done").is_file() and len(followed.stored()) < count:
        store.delete(folder)
    if not folder.exists() and (corrected := prompts[-1].frame) != start:
        _copy_unchanged(uncorrected, folder, start, corrected)
    begun(followed)
    yield 0
    if not ((folder / "done").is_file() or (needed and all(map(followed.has, needed)))):
        with Reel(".jpg") as reel:
            follower = (
                _GroundFollower(reel, prompts, GroundSeeker(network.sam, ground), folder, parse)
                if ground is not None and network
                else _Follower(
                    reel,
                    prompts,
                    seeker_of(network, parse, is_quick=is_quick),
                    folder,
                    ends_when_lost,
                )
            )
            yield from follower.run(images(), start, needed or range(count), is_far=is_far)
        store.trim(keep=folder)
    yield count
    return followed


def _distance(frame: int, frames: range) -> int:
    return max(0, frames[0] - frame, frame - frames[-1])


def _copy_unchanged(before: Path, folder: Path, start: int, corrected: int) -> None:
    """Copy the checkpoints and frames that a correction does not change: all that were reached before its frame."""
    with suppress(OSError):
        reached = {file: t.frame for file in before.glob("*.npz") if (t := _Progress.load(file))}
        kept = {file: n for file, n in reached.items() if (corrected - n) * (corrected - start) > 0}
        frames = range(min([start, *kept.values()]), max([start, *kept.values()]) + 1)
        jumps = [_file(before, n, "jump") for n in Followed(before).jumps() if n in frames]
        for file in (*(_file(before, n) for n in frames), *jumps, *kept) if kept else ():
            store.make(folder)
            write_atomically(folder / file.name, file.read_bytes())


@dataclass
class _Progress:
    """The tracking state in one direction of time. It is saved as a checkpoint, from which tracking can resume."""

    frame: int
    logits: np.ndarray
    rival: np.ndarray
    """The logits of another object that the seeker has mistaken for this one."""
    memories: list[np.ndarray]
    """The memory of the last frame with prompts, and then those of keyframes, the latest first."""
    leap: int = _LEAP_FRAMES

    def save(self, path: Path) -> None:
        data = io.BytesIO()
        # NumPy's own level of compression takes several times as long.
        with ZipFile(data, "w", ZIP_DEFLATED, compresslevel=1) as archive:
            for name, value in vars(self).items():
                with archive.open(f"{name}.npy", "w") as file:
                    np.save(file, value)
        write_atomically(path, data.getvalue())

    @classmethod
    def load(cls, path: Path) -> _Progress | None:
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
        ends_when_lost: bool = False,
    ) -> None:
        self._reel = reel
        self._image = lru_cache(_CALM_LEAP_FRAMES + 1)(reel.__getitem__)
        self._seeker = seeker
        self._folder = folder
        self._ends_when_lost = ends_when_lost
        self._prompts = {p.frame: [q for q in prompts if q.frame == p.frame] for p in prompts}
        self._steps: dict[tuple[int, int], FlowStep] = {}
        """The flow between the frames of the present leap."""
        self._prompted_images: dict[int, np.ndarray] = {}
        """Lossless copies. In the reel's JPEG, a prompt might find another object than it did in a preview."""

    def run(
        self, images: Iterable[np.ndarray], start: int, needed: range, *, is_far: bool
    ) -> Generator[int]:
        for frame, image in enumerate(images):
            self._reel.append(image)
            if frame in self._prompts:
                self._prompted_images[frame] = image
            yield 0
        first = self._seeker.pick(self._prompted_images[start], self._prompts[start])
        if first.memory is None:
            raise NoObjectError(
                "there is no object at {x:.2f},{y:.2f}; point at the middle of one, or draw a box around it",
                x=self._prompts[start][0].x,
                y=self._prompts[start][0].y,
            )
        store.make(self._folder)
        _write_logits(self._folder, start, first.logits)
        done = 1
        ends = ("backwards", 0, needed[0]), ("forwards", len(self._reel) - 1, needed[-1])
        for direction, end, last in ends:
            files = sorted(self._folder.glob(f"{direction}-*.npz"), reverse=True)
            progress = next(filter(None, map(_Progress.load, files)), None)
            no_rival = nowhere(first.logits.shape)
            progress = progress or _Progress(start, first.logits, no_rival, [first.memory])
            while (last - progress.frame) * (end - start) > 0:
                yield done + abs(progress.frame - start)
                ahead = progress.frame + _STRIDE_FRAMES * (1 if end > start else -1)
                is_free = not any(abs(n - ahead) < _STRIDE_FRAMES for n in self._prompts)
                if self._ends_when_lost and progress.logits.max() <= 0:
                    progress.frame += 1 if end > start else -1
                    _write_logits(self._folder, progress.frame, progress.logits)
                    continue
                if is_far and is_free and _distance(progress.frame, needed) > 2 * _STRIDE_FRAMES:
                    self._stride(progress, ahead)
                else:
                    self._leap(progress, end, int((first.logits > 0).sum()))
                checkpoint = abs(progress.frame - start) // _CHECKPOINT_FRAMES
                progress.save(self._folder / f"{direction}-{checkpoint:06}.npz")
            done += abs(end - start)
        if len(needed) == len(self._reel):
            write_atomically(self._folder / "done", b"")

    def _stride(self, progress: _Progress, frame: int) -> None:
        """Jump to a frame, and skip those on the way."""
        found = self._seeker.find(self._image(frame), progress.logits, progress.memories, ())
        progress.frame, progress.logits = frame, found.logits
        progress.memories = _with_memory(found, progress.memories)
        _write_logits(self._folder, frame, found.logits)

    def _leap(self, progress: _Progress, end: int, area: int) -> None:
        """Go on to the next keyframe, and store the frames on the way. ``area`` is the object's first size in pixels."""
        self._steps.clear()
        direction = 1 if end > progress.frame else -1
        frames = [progress.frame]
        for frame in range(progress.frame + direction, end + direction, direction)[: progress.leap]:
            if len(frames) > 1 and self._prompts.keys() & {frames[-1], frame}:
                break  # a correction is a leap of its own, so that it does not leak backwards
            frames.append(frame)
        forwards = list(carry(progress.logits, frames, self._move))
        carried = forwards[-1].matte
        prompts = self._prompts.get(frames[-1], [])
        image = self._prompted_images[frames[-1]] if prompts else self._image(frames[-1])
        if any(prompt.is_box for prompt in prompts):
            last = self._seeker.pick(image, prompts)
        else:
            last = self._seeker.find(image, carried, progress.memories, prompts)
        rival = nowhere(carried.shape)
        if self._ends_when_lost and displacement(carried, last.logits) > _MAX_LEAP_DISTANCE:
            last = Sighting(rival)
        if not prompts:
            last, rival = self._split_rival(last, carried, frames, progress.logits, progress.rival)
        if last.logits.max() <= 0 and rival.max() <= 0 < progress.rival.max():
            *_, (rival, _) = carry(progress.rival, frames, self._move)
        between = self._between(progress, frames, forwards, last)
        progress.rival = rival
        for frame, logits in zip(frames[1:], [*between, last.logits], strict=True):
            if frame not in self._prompts:
                logits = self._steady(progress, frame, logits)
                if self._has_jumped(progress, frame, logits, area):
                    write_atomically(_file(self._folder, frame, "jump"), b"")
            progress.frame, progress.logits = frame, logits
            _write_logits(self._folder, frame, logits)
        is_calm = overlap(carried, last.logits) > (1 + _MIN_CARRIED_IOU) / 2
        is_seen_well = last.memory is not None
        progress.leap = _CALM_LEAP_FRAMES if is_calm and is_seen_well else _LEAP_FRAMES
        progress.memories = _with_memory(last, progress.memories, is_marked=bool(prompts))

    def _steady(self, progress: _Progress, frame: int, logits: np.ndarray) -> np.ndarray:
        """Mix the previous frame's logits into those of a frame."""
        before, confidence = self._move(Carried(progress.logits), progress.frame, frame)
        if overlap(before, logits) <= SAME_OBJECT_IOU:  # a mix of two different masks is speckled
            return logits
        return logits + _PREVIOUS_FRAME_WEIGHT * confidence * (before - logits)

    def _has_jumped(self, progress: _Progress, frame: int, logits: np.ndarray, area: int) -> bool:
        here, there = self._image(progress.frame), self._image(frame)
        changed = count_unexplained(progress.logits, logits, here, there)
        if logits.max() <= 0 or changed <= _MIN_JUMP_SHARE * max(area, (logits > 0).sum()):
            return False
        return displacement(progress.logits, logits) > _MIN_JUMP_DISTANCE

    def _between(
        self, progress: _Progress, frames: list[int], forwards: list[Carried], last: Sighting
    ) -> list[np.ndarray]:
        """Return the logits of the frames between two keyframes."""
        found = {frames[0]: Sighting(progress.logits), frames[-1]: last}

        def find_keyframe(span: Sequence[int], guesses: Guesses) -> tuple[int, np.ndarray] | None:
            half = len(span) // 2
            earlier, later = (each.matte for each in guesses[half - 1])
            if overlap(earlier, later) >= _MIN_CARRIED_IOU:
                return None
            guess = np.maximum(earlier, later)
            memories = _with_memory(found[span[-1]], progress.memories)
            middle = self._seeker.find(self._image(span[half]), guess, memories, [])
            first = found[span[0]].logits
            middle, _ = self._split_rival(middle, guess, span[: half + 1], first, progress.rival)
            found[span[half]] = middle
            return half, middle.logits

        return list(propagate(forwards, last.logits, frames, self._move, find_keyframe))

    def _split_rival(
        self,
        sighting: Sighting,
        guess: np.ndarray,
        frames: Sequence[int],
        first: np.ndarray,
        known_rival: np.ndarray,
    ) -> tuple[Sighting, np.ndarray]:
        """Split a sighting in the last of some frames into the object and the logits of a rival.

        A seeker jumps to a rival when the object is hidden. But the rival was in the first frame too, beside the object, whose
        logits there are ``first``.
        """
        logits, rival = sighting.logits, nowhere(guess.shape)
        for piece in pieces(logits > 0, _MIN_RIVAL_SHARE):
            if guess[piece].max() > 0:
                continue
            candidate = np.where(piece, logits, np.float32(-MAX_LOGIT))
            *_, (before, confidence) = carry(candidate, frames[::-1], self._move)
            was = before > 0
            min_confidence = _MIN_STEP_CONFIDENCE ** (len(frames) - 1)
            if not was.any() or np.median(np.asarray(confidence)[was]) < min_confidence:
                continue
            if first[was].max() <= 0 and max(first.max(), known_rival[was].max()) > 0:
                rival = np.maximum(rival, candidate)
        if rival.max() <= 0:
            return sighting, rival
        with_rim = cv2.dilate(rival, np.ones((9, 9), np.uint8)) > 0
        return Sighting(np.where(with_rim, np.float32(-MAX_LOGIT), logits)), rival

    def _move(self, carried: Carried, here: int, there: int) -> Carried:
        step = self._steps.get((here, there))
        if step is None or not step.covers(carried.matte):
            step = FlowStep(carried.matte, self._image(here), self._image(there))
            self._steps[here, there] = step
        return step(carried)


class _GroundFollower(_Follower):
    """Follows the ground, in leaps that last until it has changed."""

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

    def _leap(self, progress: _Progress, end: int, area: int) -> None:
        direction = 1 if end > progress.frame else -1
        frames = range(progress.frame, end + direction, direction)
        figures = total_share(self._parse(self._image(frames[0])), *FOREGROUND)
        leap = Leap(map(self._image, frames), progress.logits, figures)
        keyframe = frames[leap.length]
        last = self._seeker.find(self._image(keyframe), progress.logits, progress.memories, ())
        found = [*leap.between(last.logits), last.logits]
        for frame, logits in zip(frames[1:], found, strict=False):
            _write_logits(self._folder, frame, logits)
        progress.frame, progress.logits = keyframe, last.logits
        progress.memories = _with_memory(last, progress.memories)


def _with_memory(new: Sighting, old: list[np.ndarray], is_marked: bool = False) -> list[np.ndarray]:
    """Add a sighting's memory to the list. The memory of a prompted (marked) frame replaces all others."""
    if new.memory is None:
        return old
    return [new.memory] if is_marked else [old[0], new.memory, *old[1:_RECENT_MEMORIES]]


def _file(folder: Path, frame: int, kind: str = "png") -> Path:
    return folder / f"{frame:06}.{kind}"


def _write_logits(folder: Path, frame: int, logits: np.ndarray) -> None:
    levels = cv2.convertScaleAbs(logits, alpha=_LEVELS_PER_LOGIT, beta=255 / 2) * (logits.max() > 0)
    write_atomically(_file(folder, frame), cv2.imencode(".png", levels)[1].tobytes())
