"""The edit of a video file: what was read, checked and planned, before anything is computed or written."""

from __future__ import annotations

from collections.abc import Callable, Generator, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from fractions import Fraction
from functools import cache

import numpy as np

from soundini.config.presets import override
from soundini.config.recipe import Recipe
from soundini.editing.inputs import read_inputs
from soundini.editing.methods import METHODS, is_painted
from soundini.editing.painting import look_of
from soundini.editing.passes import run_in_turn
from soundini.editing.plan import Window, plan_windows
from soundini.editing.window import check_settings, heard_keyframes, stride_of
from soundini.editing.windows import Edit, WindowStore
from soundini.effects.stage import Stage
from soundini.errors import Message, Option, SoundiniError
from soundini.events import EditEvent, MaskMade
from soundini.joint.listening import mean_names
from soundini.masks.requested import MaskSpool
from soundini.media.sound import Sound
from soundini.media.video import Video, VideoFrame
from soundini.media.video_info import VideoInfo
from soundini.packs.pack import Encoders, paints
from soundini.request.edit import EditRequest, Effect
from soundini.soundtrack.align import UNSEEN
from soundini.soundtrack.hearing import sound_warning

SHORTER_BY = 0.5
"""Seconds by which a sound must be too short for a warning."""
SINGLE_FRAMES = ("guidance.lambda_flow=0", "guidance.lambda_directional=0")
"""Settings for frames that are not neighbours."""


@dataclass(frozen=True, eq=False, kw_only=True)
class FileEdit(Edit):
    """A checked and planned edit of a part of a video file. Nothing is computed or written yet.

    Args:
        request: what was asked for, with the recipe of the edit.
        began: time of the first frame in the video.
        masks: one for each frame, on disk until :meth:`close`.
        notes: what was assumed of the inputs, one line each.
        also: edits by other sounds, which change the result of this one.
    """

    request: EditRequest
    info: VideoInfo
    times: tuple[Fraction, ...] = ()
    began: Fraction
    masks: MaskSpool
    notes: tuple[Message, ...] = ()
    also: tuple[FileEdit, ...] = ()

    @property
    def each(self) -> tuple[FileEdit, ...]:
        """The edits by each sound alone, in their order."""
        return (replace(self, also=()), *self.also)

    def followed_by(self, also: Sequence[FileEdit]) -> FileEdit:
        """Return the same edit followed by others, which change its result."""
        asked = [edit.request.model_dump(include=set(Effect.model_fields)) for edit in also]
        effects = tuple(map(Effect.model_validate, asked))
        request = self.request.model_copy(update={"also": effects})
        return replace(self, request=request, also=tuple(also))

    @property
    def stages(self) -> Sequence[Stage]:
        """The places of the first sound's effects in each frame. It is empty if they need none."""
        return (self.motion and self.motion.stages) or ()

    @property
    def steps(self) -> int:
        """Network evaluations in all, each over the frames of a window."""
        return super().steps + sum(edit.steps for edit in self.also)

    @property
    def sampled_counts(self) -> list[int]:
        """The number of frames that are sampled in each window with a mask."""
        strength = self.track.strength
        if is_painted(self.pack, self.recipe):
            return [len(window.sampled) for window in self.windows if self.is_sampled(window)]
        return [
            heard_keyframes(window, strength[window.start : window.stop])
            for window in self.windows
            if window.box is not None
        ]

    @property
    def evaluations(self) -> int:
        """Passes of one frame through the network.

        Silent frames, frames between keyframes and windows without a mask need none. A picture that serves a whole window counts
        once.
        """
        pictures = METHODS[self.recipe.method].pictures
        return self.window_steps * sum(map(pictures, self.sampled_counts))

    def run(
        self, frames: Iterable[np.ndarray | EditEvent], store: WindowStore | None = None
    ) -> Generator[EditEvent, None, None]:
        """Edit the frames by each sound in turn, see :meth:`soundini.editing.windows.Edit.run`."""
        return run_in_turn(self.each, frames, store) if self.also else super().run(frames, store)

    def close(self) -> None:
        """Delete the masks on disk."""
        for edit in self.each:
            edit.masks.close()

    def planned(self, recipe: Recipe) -> FileEdit:
        """Return the same edit with its windows planned by another recipe."""
        size = (self.info.height, self.info.width)
        chosen = METHODS[recipe.method].settings(recipe)
        stride = stride_of(self.pack)
        cuts = None
        if is_painted(self.pack, recipe):
            cuts = [i for i, frame in enumerate(self.frames) if i and frame in self.cuts]
        windows = plan_windows(self.masks.bounds, size, chosen.region, chosen.window, stride, cuts)
        request = self.request.model_copy(update={"recipe": recipe})
        return replace(self, request=request, recipe=recipe, windows=tuple(windows))

    def cut(self, chosen: Sequence[int], *, neighbours: bool = True) -> FileEdit:
        """Return the edit of a few of the frames, with the same sound and effect at each. Close both.

        Args:
            chosen: the frames, counted from the first of the part, rising.
            neighbours: whether they follow each other and share windows. Otherwise each is edited alone, in the box that it has
                in the whole.
        """
        picked = list(chosen)
        rate = self.track.sound.sample_rate
        began = self.times[picked[0]]
        end = self.times[picked[-1] + 1]
        samples = self.track.sound.samples[:, round(began * rate) : round(end * rate)]
        cut = replace(
            self,
            frames=[self.frames[i] for i in picked],
            times=tuple(time - began for time in (*(self.times[i] for i in picked), end)),
            began=self.began + began,
            masks=MaskSpool(mask for i, mask in enumerate(self.masks) if i in picked),
            track=self.track.picked(picked, Sound(samples.copy(), rate)),
            motion=None if self.motion is None else self.motion.of(picked),
            also=tuple(
                edit.cut(picked, neighbours=neighbours)
                for edit in self.also
                if any(edit.masks.bounds[i] for i in picked)
            ),
        )
        if neighbours:
            return cut.planned(self.recipe)
        boxes = [
            next((w.box for w in self.windows if w.box and w.start <= i < w.stop), None)
            for i in picked
        ]
        size = self.windows[0].size
        windows = tuple(Window(i, i, i + 1, box, size) for i, box in enumerate(boxes))
        return replace(cut, recipe=override(self.recipe, SINGLE_FRAMES), windows=windows)

    def sources(self, planes: str | None = None) -> Generator[VideoFrame, None, None]:
        """Read the frames of the video, with their samples in the pixel format ``planes``."""
        with Video(self.request.video, planes=planes) as reader:
            for frame in reader.frames(self.frames[0], self.frames[-1] + 1):
                if frame.index in self.frames:
                    yield frame

    @property
    def heard_until(self) -> float | None:
        """The second after which the part is silent; None if the sound lasts or repeats."""
        total = float(self.times[-1])
        until = self.track.sound.audible_until
        lasts = self.recipe.sound.loop or total - until < SHORTER_BY
        return None if lasts else until

    @property
    def heard(self) -> dict[str, float]:
        """The mean share of each class in the audible sound, the likeliest first.

        It is empty if the models have no classes.
        """
        return mean_names(self.pack.joint, self.track.heard[self.track.strength > 0])

    @property
    def look(self) -> str:
        """The kind of material that is painted, or nothing if the models do not paint."""
        return look_of(self.pack, self.track) if paints(self.pack) else ""

    @property
    def doubts(self) -> tuple[Message, ...]:
        """Why the edit may show something other than the sound, one line each."""
        meant = mean_names(self.pack.joint, self.track.meant[self.track.strength > 0])
        said = self.recipe.sound.heard_as or self.track.described
        doubt = sound_warning(meant, said=bool(said))
        found = [] if doubt is None else [doubt]
        if self.recipe.guidance.words and meant and not said:
            found.append(
                Message(
                    "the text describes no effect that can be drawn, so the sound chooses the effect; "
                    "choose it yourself with {option}",
                    {"option": Option("sound.heard_as", next(iter(meant)))},
                )
            )
        return (*found, *(doubt for edit in self.also for doubt in edit.doubts))

    @property
    def warnings(self) -> tuple[Message, ...]:
        """Warnings about the edit, one line each."""
        found = (*self.notes, *self.doubts, *self._silences())
        return tuple(dict.fromkeys((*found, *(w for edit in self.also for w in edit.warnings))))

    def _silences(self) -> Iterator[Message]:
        """Say when the sound ends early, or why no frame is edited."""
        covered = [i for i, box in enumerate(self.masks.bounds) if box is not None]
        audible = [i for i, s in enumerate(self.track.strength.tolist()) if s >= UNSEEN]
        until = self.heard_until
        if not audible:
            yield Message(
                "no frame is edited: the sound is too quiet along the part; "
                "raise sound.gain or sound.envelope_range, or use sound.envelope=off"
            )
        elif not set(covered) & set(audible):
            yield Message(
                "no frame is edited: the mask covers frames {first} to {last}, "
                "and the sound is heard in frames {begin} to {end}; "
                "move the mask, or see sound.offset and sound.loop",
                {
                    "first": self.frames[covered[0]],
                    "last": self.frames[covered[-1]],
                    "begin": self.frames[audible[0]],
                    "end": self.frames[audible[-1]],
                },
            )
        elif until is not None and self.request.driven_by is None:
            yield Message(
                "nothing is heard after {until:.1f} s of {total:.1f} s, and the picture is the source's there; "
                "sound.loop=true repeats a short sound",
                {"until": float(until), "total": float(self.times[-1])},
            )


def reading_edit(
    request: EditRequest, load: Callable[[], Encoders]
) -> Generator[MaskMade, None, FileEdit]:
    """Read and check the inputs of an edit. Stop iterating to cancel.

    Args:
        load: loads the models, once the inputs are found good.

    Yields:
        :class:`~soundini.events.MaskMade` for each frame.

    Returns:
        The edit, without windows.

    Raises:
        SoundiniError: an input is missing, damaged, or of the wrong kind.
    """
    edits: list[FileEdit] = []
    load = cache(load)
    try:
        for alone in request.each:
            inputs = yield from read_inputs(alone, load)
            try:
                pack = load()
                check_settings(pack, alone.recipe)
                track, motion = inputs.timeline.align(pack, alone.recipe)
            except BaseException as error:
                inputs.masks.close()
                if alone.driven_by is not None and isinstance(error, SoundiniError):
                    error.add_note(f"the effect follows {alone.driven_by}")
                elif request.also and isinstance(error, SoundiniError):
                    error.add_note(f"the sound is {alone.sound_path}")
                raise
            first = inputs.timeline.first
            edits.append(
                FileEdit(
                    pack=pack,
                    recipe=alone.recipe,
                    frames=range(first, first + len(inputs.masks)),
                    masks=inputs.masks,
                    track=track,
                    motion=motion,
                    request=alone,
                    info=inputs.info,
                    times=inputs.times,
                    began=inputs.began,
                    notes=inputs.notes,
                    cuts=tuple(first + frame for frame in inputs.timeline.cuts),
                    region=inputs.region,
                )
            )
    except BaseException:
        for edit in edits:
            edit.close()
        raise
    return edits[0].followed_by(edits[1:])
