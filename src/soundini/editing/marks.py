"""Report the positions and times of a prepared edit's effects, so that a user interface can show handles for them.

The web app uses this for the markers on its timeline, and for the handle by which a fire is dragged.
"""

from contextlib import closing
from dataclasses import dataclass, replace

import numpy as np

from soundini.config.pointing import DETECTED, parse_place
from soundini.editing.edit import FileEdit
from soundini.errors import ConfigError
from soundini.rendering.cues.onsets import onsets_along
from soundini.sound.track.align import AlignedSound

TIME_DECIMALS = 3
"""Times are rounded to milliseconds."""


@dataclass(frozen=True)
class Markers:
    """The onsets or beats of a sound within the edited range, in seconds of the video.

    Args:
        detected: the times that the edit uses if ``sound.times`` is ``auto``.
        used: the times that it uses with the current settings. Times that would flash too fast are left out.
    """

    detected: tuple[float, ...]
    used: tuple[float, ...]


@dataclass(frozen=True)
class Handle:
    """The position of an effect in one frame, in fractions of the frame's width and height. It may be outside the frame.

    Args:
        x: with ``y``, the point that ``effect.place`` moves.
        box: left, top, right and bottom of the effect at its full amount, roughly.
        size: its setting ``size``, with which the box grows around the point; None if it has no such setting.
        shot: the frames of the shot. A position applies to one shot.
        other_places: ``effect.place`` without the points of this shot.
    """

    effect: str
    x: float
    y: float
    box: tuple[float, float, float, float]
    size: float | None
    frame: int
    shot: range
    other_places: str

    def place_at(self, x: float, y: float) -> str:
        """Return the ``effect.place`` that puts the effect at a point of this frame, and leaves it as it is in other shots."""
        x, y = (min(max(each, 0.0), 1.0) for each in (x, y))
        return f"{self.other_places};{x:.4f},{y:.4f}@{self.frame}".lstrip(";")


def markers_of(edit: FileEdit, sound: int = 0) -> Markers | None:
    """Return the times that ``sound.times`` replaces, or None if the effect follows neither onsets nor beats.

    Args:
        edit: the whole prepared edit, not an excerpt from :meth:`FileEdit.cut`.
        sound: index of the sound in the edit.
    """
    pass_ = edit.passes[sound]
    effects = pass_.effects

    def onsets_of(driver: AlignedSound) -> tuple[float, ...]:
        onsets = onsets_along(driver, pass_.cues.times, effects, pass_.recipe)
        return () if onsets is None else tuple(onsets.round(TIME_DECIMALS).tolist())

    if not pass_.follows_times:
        return None
    used = onsets_of(pass_.driver)
    if pass_.driver.given_times is None:
        return Markers(used, used)
    config = pass_.driver.config.model_copy(update={"times": DETECTED})
    return Markers(onsets_of(replace(pass_.driver, config=config)), used)


def handle_of(edit: FileEdit, frame: int, sound: int = 0) -> Handle | None:
    """Return the position of the effect in a frame of the video, or None if ``effect.place`` cannot move it.

    This decodes and segments the frame. If the sound has several movable effects, the strongest is used.

    Args:
        edit: the whole prepared edit, not an excerpt from :meth:`FileEdit.cut`.
        sound: index of the sound in the edit.

    Raises:
        ConfigError: the frame is not in the edited part.
    """
    pass_ = edit.passes[sound]
    frames = range(edit.frames[0], edit.frames[-1] + 1)
    if frame not in frames:
        raise ConfigError(
            "frame {frame} is not in the edited part, which has frames {first} to {last}",
            frame=frame,
            first=frames[0],
            last=frames[-1],
        )
    if not pass_.has_place or pass_.placements.of_frame(frame).is_given:
        return None
    row = frames.index(frame)
    excerpt = edit.cut([row], neighbours=False)
    with closing(excerpt.sources()) as sources:
        (parsed,) = excerpt.passes[0].seen([next(sources).rgb], np.ones(1, bool))
    cue, placement = pass_.cues[[row]], pass_.placements.of_frame(frame)
    shares = dict(zip(cue.names, cue.shares[0].tolist(), strict=True))
    effect = max(
        (each for each in pass_.effects if each.spot), key=lambda each: shares.get(each.name, 0)
    )
    if not (
        sites := placement.find_sites(
            effect, parsed, frame, int(cue.strikes[0]), int(cue.onsets[0])
        )
    ):
        return None
    shot = placement.frames
    edges = [edit.began + time for time in edit.times]

    def is_elsewhere(text: str) -> bool:
        (point,) = parse_place(text)
        nearest = min(max(point.frame_in(frames, edges), 0), len(frames) - 1)
        return point.moment is None or frames[nearest] not in shot

    others = filter(is_elsewhere, filter(str.strip, pass_.recipe.effect.place.split(";")))
    size = getattr(effect.read_settings(pass_.recipe.effect.settings), "size", None)
    return Handle(
        effect.name, sites[0].x, sites[0].y, sites[0].box, size, frame, shot, ";".join(others)
    )
