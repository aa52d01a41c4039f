"""Write the prompt of each frame for a prior that reads text, such as Stable Diffusion."""

from dataclasses import replace

import numpy as np

from soundini.base.resize import shrink
from soundini.rendering.placement.placement import Placement
from soundini.sampling.pipeline.timeline import Timeline
from soundini.sampling.windows.plan import Kind
from soundini.scene.parts import PARTS
from soundini.sound.hearing.looks import is_sky, stands
from soundini.sound.hearing.table import Look

_SUBJECTS = {"person": "a person", "animal": "an animal", "vehicle": "a vehicle"}


def with_prompts(timeline: Timeline, words: str, placement: Placement, kind: Kind) -> Timeline:
    """Set each frame's prompt to the user's words, or else to its sound's phrase, adapted to the content of the region."""
    if words:
        return replace(timeline, prompts=np.full(len(timeline.prompts), words))
    template = _choose_template(timeline.sound.look[0], placement, kind)
    prompts = [text and template.format(text) for text in timeline.prompts.tolist()]
    return replace(timeline, prompts=np.array(prompts))


def _choose_template(look: Look, placement: Placement, kind: Kind) -> str:
    """Return a prompt template that keeps the prior from erasing a subject, or from painting a landscape into the sky."""
    if is_sky(look):
        return "{}, sky only"
    # All other kinds are sampled without the figures, and must not get copies of them.
    if kind != "frame" or (sample := next(placement.samples(), None)) is None:
        return "{}"
    parts, mask = sample
    weights = shrink(mask, (parts.shape[2], parts.shape[1]))
    shares = (parts * weights).sum((1, 2)) / (weights.sum() + 1e-6)
    subject = max(_SUBJECTS, key=lambda name: shares[PARTS.index(name)])
    min_share = 0.15 if stands(look) else 0.5
    return _SUBJECTS[subject] + " amid {}" if shares[PARTS.index(subject)] > min_share else "{}"
