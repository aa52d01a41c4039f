"""The cue sheet: per-frame arrays with the strength of each effect, the sound's latest onset, and the camera's motion.

Drawing, painting and sampling all read it, so they agree on the timing. Jobs store its fields. No state is accumulated while
frames are edited, so a frame renders the same in any slice of the sheet. A frame's *stage* describes its area between any black
bars, its camera roll and its fade.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, fields, replace

import numpy as np

from soundini.base.indexed import Indexed, Picked
from soundini.config.recipe import DriftConfig, Recipe
from soundini.effects.registry import all_effects
from soundini.errors import Message
from soundini.kit.effect import Effect
from soundini.kit.layout import ShotLayout
from soundini.rendering.cues.music import music_along
from soundini.rendering.placement.placement import Placements
from soundini.scene.footage import FrameInfo
from soundini.scene.postproduction import TONES
from soundini.scene.shot import ShotFootage
from soundini.scene.stage import Stage
from soundini.sound.hearing.triggers import Trigger
from soundini.sound.track.align import AlignedSound
from soundini.sound.track.hearing import Classes
from soundini.sound.track.onsets import earlier_onsets, strength_and_onsets

MIN_CLASS_SHARE = 0.1  # probability below which a class of sound has no effect
TYPICAL_LOG_ODDS = 10.0  # bonus that ``sound.typical=1`` gives to a class that is certain
UPRIGHT_ASPECT = 1.2  # height-to-width ratio above which a region is treated as upright
CHECKSUM_FACTOR = 2**20  # packs a checksum above a frame number; exceeds any video's length
LONG_FRAME_SECONDS = 0.24  # frame duration above which an effect visibly freezes


@dataclass(frozen=True, eq=False)
class Cues:
    """The cues of ``T`` frames. Index it with a slice or a list to select frames.

    Args:
        names: the names of the ``C`` effects, including classes of sound that have no drawn effect.
        velocities: velocity of each effect (right, down), in region heights per second, ``[C, 2]``.
        frames: number of each frame in the video.
        times: start time of each frame in the video, in seconds.
        durations: duration of each frame in seconds.
        shots: index of each frame's shot.
        strength: combined strength of all effects, in [0, 1].
        shares: each effect's fraction of that strength, ``[T, C]``; rows sum to 1.
        positions: how far each effect has moved (right, down), in region heights, ``[T, C, 2]``.
        onsets: frame number of the sound's latest onset, or of the first frame. Only effects that restart at onsets have any.
        strikes: ID of that onset, from its frame's number and checksum, so that two clips get different lightning bolts.
        ages: seconds since that onset.
        decay: the strength as a fraction of its maximum since that onset.
        music: the fields of :class:`~soundini.kit.music.Music`, ``[T, K]``. It has no columns if no effect needs them.
        camera: shift of the scene since the first frame of its shot (right, down), in heights of the stage, ``[T, 2]``.
        camera_since_onset: the same since the last onset.
        earlier: the onsets before the latest; see :func:`soundini.sound.track.onsets.earlier_onsets`.
        stages: each frame's stage as a row of numbers; see :meth:`stage`.
        tones: colours of a monochrome film from black to white, ``[T, TONES, 3]``; 0 for a film in colour.
        hidden: whether a flash or something else spoils the frame.
        layouts: the horizon and the effects' positions in each frame. It is empty if no effect needs them.
    """

    names: tuple[str, ...]
    velocities: np.ndarray
    frames: np.ndarray
    times: np.ndarray
    durations: np.ndarray
    shots: np.ndarray
    strength: np.ndarray
    shares: np.ndarray
    positions: np.ndarray
    onsets: np.ndarray
    strikes: np.ndarray
    ages: np.ndarray
    decay: np.ndarray
    music: np.ndarray
    camera: np.ndarray
    camera_since_onset: np.ndarray
    earlier: np.ndarray
    stages: np.ndarray
    tones: np.ndarray
    hidden: np.ndarray
    layouts: Indexed[ShotLayout] = ()

    def __len__(self) -> int:
        return len(self.frames)

    def __getitem__(self, rows: slice | list[int]) -> Cues:
        picked = list(range(len(self))[rows]) if isinstance(rows, slice) else rows
        arrays = {name: getattr(self, name)[picked] for name in BY_FRAME}
        return replace(self, layouts=self.layouts and Picked(self.layouts, picked), **arrays)

    @property
    def effects(self) -> dict[int, Effect]:
        """The effects that can be drawn, by their column."""
        known = all_effects()
        return {column: known[name] for column, name in enumerate(self.names) if name in known}

    @property
    def edges(self) -> np.ndarray:
        """The time at which each frame begins, and the end of the last frame."""
        return np.append(self.times, self.times[-1] + self.durations[-1])

    @property
    def shot_borders(self) -> list[int]:
        """The first row of each shot, and the number of rows."""
        return [0, *(np.flatnonzero(np.diff(self.shots)) + 1).tolist(), len(self)]

    def stage(self, row: int) -> Stage:
        return Stage.of(self.stages[row])

    def frame_infos(self, is_wanted: Sequence[bool]) -> list[FrameInfo]:
        """Return a ``FrameInfo`` for each frame, as input for :func:`soundini.scene.footage.attach_mattes`."""
        rows = zip(self.frames.tolist(), self.shots.tolist(), self.hidden.tolist(), strict=True)
        return [
            FrameInfo(frame, shot, self.stage(row), is_hidden, is_wanted[row])
            for row, (frame, shot, is_hidden) in enumerate(rows)
        ]

    def freeze_warnings(self, is_masked: Sequence[bool]) -> Iterator[Message]:
        """Yield a warning if the effects freeze because an edited frame of the video has a long duration."""
        # A short sound can be over by the middle of a long frame, where its strength is taken.
        is_heard = self.strength > 0 if self.strength.any() else True
        is_long = (self.durations > LONG_FRAME_SECONDS) & is_heard & np.array(is_masked)
        if is_long.any():
            row = int(is_long.argmax())
            yield Message(
                "the edit stands still for {seconds:.1f} s from {time:.1f} s on, because the video holds one frame "
                "that long; raise its frame rate first, for example with: ffmpeg -i VIDEO -vf fps=30 even.mp4",
                {"seconds": float(self.durations[row]), "time": float(self.times[row])},
            )

    def turned(self, size: tuple[int, int]) -> Cues:
        """If a region of this size is upright, swap x and y in the motion of effects that flow along the region's longer side."""
        columns = [column for column, effect in self.effects.items() if effect.flows_along]
        if size[0] <= UPRIGHT_ASPECT * size[1] or not columns:
            return self
        velocities = self.velocities.copy()
        positions = self.positions.copy()
        velocities[columns] = velocities[columns, ::-1]
        positions[:, columns] = positions[:, columns, ::-1]
        return replace(self, velocities=velocities, positions=positions)


BY_FRAME = tuple(f.name for f in fields(Cues) if f.name not in ("names", "velocities", "layouts"))
"""Arrays of :class:`Cues` with a row for each frame."""


def write_cues(
    placements: Placements,
    classes: Classes,
    driver: AlignedSound,
    recipe: Recipe,
    striking: Sequence[Trigger] = (),
) -> Cues:
    """Build the cue sheet of one sound.

    Args:
        classes: the share of each class of sound in each frame.
        driver: the sound that sets the strength and the onsets of the effects.
        striking: effects that are sampled instead of drawn, but whose onsets the sheet must hold too.
    """
    footage = placements.footage
    names, shares = shown_classes(classes, recipe.sound.typical)
    effects = [all_effects()[name] for name in names if name in all_effects()]
    edges = np.array(footage.times, float)
    times = edges[:-1]
    lingers = [all_effects()[name].lingers if name in all_effects() else 0 for name in names]
    strength, onsets, onset_seconds = strength_and_onsets(
        driver, times, [*effects, *striking], recipe, shares @ np.array(lingers)
    )
    velocities, positions = _motion(names, times, recipe.sampling.drift)
    frames = np.array(footage.frames)
    layouts = placements.layouts(effects)
    # Camera roll is undone only for effects that are anchored in the scene.
    shots = [shot.level if layouts else shot for shot in footage.camera.shots]
    camera = np.concatenate([shot.moved for shot in shots])
    shot_starts = np.concatenate([np.full(len(shot), shot.first) for shot in shots])
    checksums = np.concatenate([shot.marks for shot in shots])
    frame_ids = frames + CHECKSUM_FACTOR * checksums
    return Cues(
        names=names,
        velocities=velocities,
        frames=frames,
        times=times,
        durations=np.diff(edges),
        strength=strength,
        shares=shares,
        positions=positions,
        onsets=frames[onsets],
        strikes=frame_ids[onsets],
        ages=times - onset_seconds,
        decay=_decay(strength, onsets),
        music=music_along(driver, times, effects, recipe),
        camera=camera,
        camera_since_onset=camera - camera[np.maximum(shot_starts, onsets)],
        earlier=earlier_onsets(
            onsets, frame_ids, times, onset_seconds, camera, shot_starts, strength
        ),
        layouts=layouts,
        **_footage_arrays(shots, footage.camera.pixel_aspect),
    )


def _decay(strength: np.ndarray, onsets: np.ndarray) -> np.ndarray:
    """Return the strength of each frame as a fraction of the highest since its last onset."""
    runs = np.split(strength, np.flatnonzero(np.diff(onsets)) + 1)
    highest = np.concatenate([np.maximum.accumulate(run) for run in runs])
    return strength / np.maximum(np.maximum(highest, strength[onsets]), 1e-3)


def _footage_arrays(shots: Sequence[ShotFootage], pixel_aspect: float) -> dict[str, np.ndarray]:
    """Return the arrays of :class:`Cues` that depend only on the footage."""
    lengths = [len(shot) for shot in shots]
    stages = [shot.stage(n, pixel_aspect).row for shot in shots for n in range(len(shot))]
    tones = [np.zeros((TONES, 3)) if shot.tones is None else shot.tones for shot in shots]
    return {
        "shots": np.repeat(np.arange(len(shots)), lengths),
        "stages": np.array(stages),
        "tones": np.repeat(np.array(tones, np.float32), lengths, 0),
        "hidden": np.concatenate([shot.is_hidden for shot in shots]),
    }


def shown_classes(classes: Classes, typical: float) -> tuple[tuple[str, ...], np.ndarray]:
    """Return the classes of sound that are shown in any frame, and their shares. ``typical`` favours the likeliest class."""
    shares = classes.shares
    if not classes.names:
        return (), shares
    certainty = shares / np.linalg.norm(shares, axis=1, keepdims=True)
    shares = (shares > 0) * shares ** (1 - typical) * np.exp(TYPICAL_LOG_ODDS * typical * certainty)
    shares /= shares.sum(1, keepdims=True)
    shares *= shares >= np.minimum(MIN_CLASS_SHARE, shares.max(1, keepdims=True))
    columns = np.flatnonzero(shares.any(0))
    names = tuple(classes.names[column] for column in columns)
    return names, shares[:, columns] / shares.sum(1, keepdims=True)


def _motion(
    names: Sequence[str], times: np.ndarray, drift: DriftConfig
) -> tuple[np.ndarray, np.ndarray]:
    """Return the velocity of each effect, and its position at each of ``times``."""
    velocities = np.zeros((len(names), 2))
    positions = np.zeros((len(times), len(names), 2))
    for column, name in enumerate(names):
        if (effect := all_effects().get(name)) is None:
            continue
        velocities[column] = drift.speed * np.array(effect.velocity)
        positions[:, column] = times[:, None] * velocities[column]
        if effect.sway is not None and velocities[column].any():
            distance, seconds = effect.sway
            positions[:, column, 0] += distance * np.sin(2 * np.pi * times / seconds)
    return velocities, positions
