"""Edit a few frames for ``soundini preview``, as the whole edit would. Of a long video, only excerpts around them are read."""

from collections.abc import Sequence
from contextlib import closing
from itertools import compress

import numpy as np

from soundini.cli.files import spread_indices
from soundini.cli.job import prepare
from soundini.cli.messages import print_warning
from soundini.cli.sounds import print_sounds
from soundini.config.pointing import SAME_TIME
from soundini.editing.edit import FileEdit
from soundini.editing.overview import Overview
from soundini.editing.request.edit import EditRequest
from soundini.errors import MaskError
from soundini.events import EditDone, FrameDone
from soundini.sound.track.onsets import minimum_strength

_FLASH_SECONDS = 0.2
"""Time after an onset during which the flash hides the rest of the effect."""
_PEAK_SECONDS = 0.5
"""Maximum delay between an onset and the peak of its sound."""
_COVER_SECONDS = 1.0
"""Time that a material takes to cover its object."""
_WEIGHT_WITHOUT_ONSET = 2**-4
"""Weight, in choosing the loudest frame, of frames that are far from the onsets that the user gave."""

type Previews = list[tuple[np.ndarray, np.ndarray, int]]
"""For each frame: the source image, the edited image, and its number in the video."""


def edit_few_frames(request: EditRequest, count: int, *, exact: bool) -> Previews:
    """Edit ``count`` frames where the sound is loudest. With ``exact``, the whole video is read."""
    excerpts = [None] if exact else Overview.of(request, is_whole=False).around_loudest(count)
    try:
        return _edit_excerpts(request, excerpts, count if len(excerpts) == 1 else 1)
    except MaskError:  # the mask may be empty around the loudest moments
        return _edit_excerpts(request, [None], count)


def _edit_excerpts(request: EditRequest, excerpts: Sequence[range | None], count: int) -> Previews:
    """Edit ``count`` frames of each excerpt, where None is the whole video. Print the warnings that all excerpts share."""
    previews: Previews = []
    warnings: list[set[str]] = []
    pack = None
    for excerpt in excerpts:
        with closing(prepare(request, pack, excerpt)) as edit:
            pack, request = edit.pack, edit.request
            if not previews:
                print_sounds(edit)
            if not previews and excerpt is not None and _placement_needs_whole_shot(edit):
                print_warning(
                    "only a few seconds were read, so the edit may put the effect at another place; "
                    "--exact reads the whole video"
                )
            short_edit = edit.cut(
                [*map(edit.frames.index, _choose_frames(edit, count))], neighbours=False
            )
            sources, edited = [frame.rgb for frame in short_edit.sources()], []
            for event in short_edit.run(sources):
                if isinstance(event, FrameDone):
                    edited.append(event.rgb)
                elif isinstance(event, EditDone):
                    warnings.append(set(event.warnings))
        upright = edit.info.as_shown
        previews += zip(map(upright, sources), map(upright, edited), short_edit.frames, strict=True)
    for warning in set.intersection(*warnings):
        print_warning(warning)
    return previews


def _placement_needs_whole_shot(edit: FileEdit) -> bool:
    return any(sound_pass.cues.layouts and not x.mask.has_region for sound_pass, x in edit.sounds)


def _choose_frames(edit: FileEdit, count: int) -> list[int]:
    """Choose frames with a mask: several spread evenly, or the one that best shows the effect of the loudest moment."""
    passes = [x for x in edit.passes if x.number == 0]
    if count > 1:
        masked = [n for x in passes for n in compress(x.cues.frames.tolist(), x.region.bounds)]
        return [masked[i] for i in spread_indices(len(masked), count)]
    first_pass = max(passes, key=lambda x: x.cues.strength.max())
    cues, strength = first_pass.cues, first_pass.track.strength
    masked = [i for i, box in enumerate(first_pass.region.bounds) if box is not None]
    # Where the user has deleted an onset, the sound is loud but the effect does not show.
    level = strength * (minimum_strength(first_pass.driver) + _WEIGHT_WITHOUT_ONSET)
    loudest = max(masked, key=lambda i: float(level[i]))
    follows_onsets = any(effect.strikes for effect in cues.effects.values())
    if follows_onsets and cues.ages[loudest] < _PEAK_SECONDS:
        loudest = next(i for i in masked if cues.onsets[i] == cues.onsets[loudest])
    visible_time = cues.times[loudest] + (_COVER_SECONDS if first_pass.painting else _FLASH_SECONDS)
    later = [i for i in masked if i >= loudest and cues.times[i] <= visible_time + SAME_TIME]
    return [int(cues.frames[max(later, key=lambda i: (float(strength[i]) > 0, i))])]
