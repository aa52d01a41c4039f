"""The edits by which the paper's claims are checked, and what is measured of each."""

from collections import deque
from collections.abc import Mapping
from copy import copy
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any

import cv2
import numpy as np
import torch

from soundini import __version__
from soundini.config.recipe import Recipe
from soundini.method.step import SamplingStep
from soundini.sampling.methods.dispatch import method_of
from soundini.sampling.methods.method import Loop, check_steps
from soundini.sampling.pipeline.config import PipelineConfig
from soundini.sampling.pipeline.inputs import MaskedVideo, draw_seed, read_audio
from soundini.sampling.pipeline.pipeline_soundini import SoundiniPipeline
from soundini.sampling.pipeline.sound import hear_audio, make_timeline
from soundini.sampling.pipeline.stages import with_steps_for
from soundini.sampling.pipeline.timeline import Timeline
from soundini.sampling.pipeline.tunings import TUNINGS
from soundini_lab.claim_cases import RATE, Case, Course, read_film
from soundini_lab.features import region_crops
from soundini_lab.judge import OTHER_SENTENCES, SENTENCES, Judge
from soundini_lab.runs import Figures, Task, stored_task
from soundini_lab.steadiness import measure_film

Results = Mapping[tuple[Case, str], Figures]
TEMPORAL_AIDS = ("warped_noise", "share_gradient", "flow_on_xstart", "natural_motion")
_FRAME_BY_FRAME = {"lambda_flow": 0, "lambda_directional": 0, "shared_start": False}
"""The baselines have neither the losses nor the noise that tie the paper's frames together."""
_OF_BASELINES = {"blended__candidates": 1, "atlases__steps": 150}
_EDGE = 2
"""Blur of the mask in pixels. Beyond a hard edge no pixel changes, so L_back can only be measured in a soft one."""
_ENDS = [0, -1]
_HEARD = {
    "fire": {"fire"},
    "sea": {"water", "puddles"},
    "thunderstorm": {"thunderstorm"},
    "underwater": {"underwater"},
    "birdsong": {"Bird vocalization, bird call, bird song", "Chirp, tweet"},
    "sheep": {"Sheep"},
    "crickets": {"Cricket"},
    "rooster": {"Crowing, cock-a-doodle-doo"},
}
"""The pictures or classes in the table of sounds that are right for each kind of sound."""


@dataclass(frozen=True)
class Variant:
    """A way to edit a case.

    Args:
        off: the weight that is set to 0, if any.
        method: ``pipeline`` for the published loop, ``source`` for no edit, or a baseline.
        aided: whether it gets our temporal aids. All get those for a single frame.
        told: whether it is told the true classes of a change, so that the ear cannot err.
    """

    off: Mapping[str, Any] = field(default_factory=dict)
    course: Course = "steady"
    method: str = "pipeline"
    aided: bool = True
    told: bool = False

    def configure(self, config: PipelineConfig) -> PipelineConfig:
        plain = {} if self.aided else dict.fromkeys(TEMPORAL_AIDS, False) | {"views__shared": False}
        apart = _FRAME_BY_FRAME if self.method in BASELINES.values() else {}
        return config.replace(**plain, **apart, **self.off)


WITHOUT = {
    "L_SG": {"lambda_sound": 0},
    "L_DSG": {"lambda_directional": 0},
    "L_flow": {"lambda_flow": 0},
    "L_back": {"lambda_background": 0},
}
BASELINES = {
    "Neural Layered Atlases": "layered-atlases",
    "Blended Diffusion": "blended-diffusion",
    "VQGAN+CLIP": "vqgan-clip",
}
AIDED, PLAIN = "aided loop", "plain loop"
VARIANTS = {
    "source": Variant(method="source"),
    AIDED: Variant(),
    **{f"{AIDED} without {loss}": Variant(WITHOUT[loss]) for loss in ("L_SG", "L_flow", "L_back")},
    PLAIN: Variant(aided=False),
    f"{PLAIN} without L_flow": Variant(WITHOUT["L_flow"], aided=False),
    **{name: Variant(method=method, aided=False) for name, method in BASELINES.items()},
    "swelling": Variant(course="swelling"),
    "pushing": Variant(course="pushing"),
    "changing": Variant(course="changing"),
    "changing without L_DSG": Variant(WITHOUT["L_DSG"], "changing"),
    "changing with the true classes": Variant(course="changing", told=True),
    "fresh pair": Variant(course="pair"),
    "fresh pair without L_DSG": Variant(WITHOUT["L_DSG"], "pair"),
    "fresh pair with the true classes": Variant(course="pair", told=True),
    "whole source": Variant(course="whole", method="source"),
    "whole frame": Variant(course="whole"),
    "whole frame without L_SG": Variant(WITHOUT["L_SG"], "whole"),
    "other source": Variant(course="other", method="source"),
    "other sound": Variant(course="other"),
    "other sound without L_SG": Variant(WITHOUT["L_SG"], "other"),
}


def variants_of(case: Case) -> list[str]:
    has_sounds = {"other": case.other, "pair": case.pair}
    return [name for name, variant in VARIANTS.items() if has_sounds.get(variant.course, True)]


@dataclass(frozen=True)
class Examiner:
    """Makes and measures edits, and keeps the results in a folder so that a run can be resumed."""

    pipe: SoundiniPipeline
    judge: Judge
    folder: Path

    def task(self, case: Case, name: str) -> Task:
        """Plan the edit of a case by one of :data:`VARIANTS`."""
        variant = VARIANTS[name]
        config = variant.configure(self.pipe.config)
        made_by = {
            "version": __version__,
            "judge": self.judge.name,
            "pipeline": config.model_dump(mode="json"),
            "case": repr(case),
            "variant": repr(variant),
            "baselines": _OF_BASELINES,
        }
        return stored_task(self.folder, made_by, partial(self._examine, case, variant))

    def _examine(self, case: Case, variant: Variant) -> Figures:
        source, regions, fps = read_film(case, variant.course)
        masks = np.stack([cv2.GaussianBlur(x, (0, 0), _EDGE) for x in regions]).clip(0, 1)
        pipe = copy(self.pipe)
        pipe.config = variant.configure(pipe.config)
        sound, times = read_audio(case.sound(variant.course, fps), RATE, fps, len(source))
        kinds = case.kinds(variant.course)
        said = _true_classes(kinds, len(source) / fps / 2) if variant.told else ""
        z = None if said else pipe.encode_audio(sound, len(source), fps=fps)
        track = hear_audio(pipe.pack, pipe.config, sound, times, said)
        timeline = make_timeline(pipe.pack, pipe.config, track, z)
        if variant.method == "source":
            edited = source
        elif variant.method == "pipeline":
            edited = pipe(source, sound, masks, fps=fps, heard_as=said, generator=case.seed).frames
        else:
            edited = _run_baseline(pipe, variant.method, case.seed, source, masks, timeline)
        change = np.abs(edited.astype(np.float32) - source).mean(3)
        amounts = np.average(change, (1, 2), regions + 1e-9)
        return {
            "misheard": _is_misheard(kinds, timeline),
            "first_change": float(amounts[0]),
            "last_change": float(amounts[-1]),
            "outside": float((change * (1 - masks)).sum() / max((1 - masks).sum(), 1)),
            **self._meaning(kinds, edited, regions),
            **measure_film(edited, source, regions, fps),
            **(_speeds(case, edited, source, regions, fps) if variant.course == "pushing" else {}),
            "shown": {"edited": edited, "region": regions > 0.5},
        }

    @torch.no_grad()
    def _meaning(
        self, kinds: tuple[str, str], edited: np.ndarray, regions: np.ndarray
    ) -> dict[str, float]:
        """Measure whether the first and the last frame show their sounds, and the paper's figure for consistency."""
        judge = self.judge.with_other_sounds() if OTHER_SENTENCES.keys() & kinds else self.judge
        probabilities = judge.probabilities(judge.region(edited[_ENDS], regions[_ENDS])).numpy()
        columns = [judge.classes.index(kind) for kind in kinds]
        clip = self.pipe.pack.text_space
        embeds = clip.embed_images(
            region_crops(edited, regions, clip.image_size).to(self.pipe.device)
        )
        sentences = clip.embed_text([(SENTENCES | OTHER_SENTENCES)[kind][0] for kind in kinds])
        return {
            "probability": float(probabilities[:, columns].diagonal().mean()),
            "swapped": float(probabilities[:, columns[::-1]].diagonal().mean()),
            "named": float(np.mean(probabilities.argmax(1) == columns)),
            "clip": float((embeds[_ENDS] * sentences).sum(1).mean()),
            "consistency": float((embeds[1:] * embeds[:-1]).sum(1).mean()),
        }


def _speeds(
    case: Case, edited: np.ndarray, source: np.ndarray, regions: np.ndarray, fps: float
) -> dict[str, float]:
    """Measure the motion in the soft and in the loud half of a pushing sound."""
    halves = zip(*(np.split(x, 2) for x in (edited, source, regions)), strict=True)
    speeds = [measure_film(film, still, masks, fps)["motion"] for film, still, masks in halves]
    soft, loud = speeds[::-1] if case.begins_loud else speeds
    return {"soft_motion": soft, "loud_motion": loud}


def _true_classes(kinds: tuple[str, str], border: float) -> str:
    """Spell a change for ``heard_as``, in whose table a rooster is a chicken unless it crows."""
    first, last = (kind.replace("rooster", "crowing") for kind in kinds)
    return f"0s:{first},{border:.3f}s:{last}"


def _is_misheard(kinds: tuple[str, str], timeline: Timeline) -> bool:
    """Return whether the first or the last frame is taken for another sound than its own."""
    looks = (timeline.sound.look[end] for end in _ENDS)
    heard = ({look.treatment, getattr(look, "name", "")} for look in looks)
    return any(_HEARD[kind].isdisjoint(each) for kind, each in zip(kinds, heard, strict=True))


def _run_baseline(
    pipe: SoundiniPipeline,
    method: str,
    seed: int,
    video: np.ndarray,
    masks: np.ndarray,
    timeline: Timeline,
) -> np.ndarray:
    """Edit with the pipeline's crop, stages, targets, start and compositing. VQGAN+CLIP gets as many steps as the loop."""
    pack, config, tuning, seed = pipe.pack, pipe.config, TUNINGS["other"], draw_seed(seed)
    if timeline.tuning.stages:
        config, tuning = with_steps_for(timeline.tuning, config), timeline.tuning
    clip = MaskedVideo(video, masks, config, pack.denoiser.stride)
    stages, network = pipe._plan(clip, config, tuning)
    start = clip.make_start(stages[-1].size, timeline, pack, config, seed)
    loop = Loop(pipe, network, stages, start, None, seed)
    recipe = Recipe().replace(method=method, vqgan__iterations=stages[-1].stop, **_OF_BASELINES)
    with network.checkpointing():
        (last,) = deque(check_steps(method_of(recipe).edit(loop, recipe, None)), maxlen=1)
    assert isinstance(last, SamplingStep)
    return clip.paste(last.x, start)
