"""What each frame is to show, in words, for a prior that reads text."""

from soundini.base.resize import shrink
from soundini.hearing.looks import stands
from soundini.paper.diffusion.prior import Phrases
from soundini.paper.joint.phrases import SMALLEST_SHARE
from soundini.placement.placement import Placement
from soundini.scene.parts import PARTS
from soundini.soundtrack.dynamics import class_shares
from soundini.soundtrack.hearing import SoundTrack

_SUBJECTS = {"person": "a person", "animal": "an animal", "vehicle": "a vehicle"}


def phrases_of(
    track: SoundTrack, frames: list[int], words: str, place: Placement | None = None
) -> dict[int, Phrases]:
    """Return the phrases of each frame by its index in the video: the user's words, or what is heard and what ``place`` shows."""
    if words:
        return {frame: {words: 1.0} for frame in frames}
    if not track.table:
        return {}
    wording = _wording(track, place) if place else "{}"
    texts = [wording.format(track.table[name].phrases[0]) for name in track.chosen_classes.names]
    shares = class_shares(track)
    shares = shares * (shares >= SMALLEST_SHARE * shares.max(1, keepdims=True))
    phrases: dict[int, Phrases] = {}
    for frame, row in zip(frames, shares / shares.sum(1, keepdims=True), strict=True):
        mixed: dict[str, float] = {}
        for column in row.nonzero()[0]:  # several classes may have one phrase
            mixed[texts[column]] = mixed.get(texts[column], 0.0) + float(row[column])
        phrases[frame] = mixed
    return phrases


def _wording(track: SoundTrack, place: Placement) -> str:
    """Return a template that keeps a prior from painting over a subject, or a landscape into the sky."""
    if (sample := next(place.samples(), None)) is None:
        return "{}"
    parts, mask = sample
    weights = shrink(mask, (parts.shape[2], parts.shape[1]))
    shares = (parts * weights).sum((1, 2)) / (weights.sum() + 1e-6)
    subject = max(_SUBJECTS, key=lambda name: shares[PARTS.index(name)])
    # A surface is sampled without the figures on it, and must not get copies of them.
    least = 0.15 if track.main_class and stands(track.main_class) else 0.5
    if shares[PARTS.index(subject)] > least:
        return _SUBJECTS[subject] + " amid {}"
    return "{}, sky only" if shares[PARTS.index("sky")] > 0.7 else "{}"
