"""Make and measure the edits by which the paper's claims are checked.

A *variant* is one way to edit a case (a clip with its sounds): a method, a scenario of the sound, and perhaps a loss that is
switched off. L_SG, L_DSG, L_flow and L_back are the paper's four losses. *Aids* are our additions to its sampling loop.
"""

from collections import deque
from collections.abc import Mapping
from copy import copy
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import cv2
import numpy as np
import torch
from safetensors.numpy import load_file, save

from soundini import __version__
from soundini.base.files import make_parent_folder, write_atomically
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
from soundini_lab.claim_cases import RATE, Case, Scenario, read_film
from soundini_lab.clips import edit_whole_frame
from soundini_lab.features import region_crops
from soundini_lab.judge import OTHER_SENTENCES, SENTENCES, Judge
from soundini_lab.runs import Metrics, read_metrics, short_hash, write_metrics
from soundini_lab.steadiness import measure_film

Results = Mapping[tuple[Case, str], Metrics]
TEMPORAL_AIDS = ("warped_noise", "share_gradient", "flow_on_xstart", "natural_motion")
_FRAME_BY_FRAME = {"lambda_flow": 0, "lambda_directional": 0, "shared_start": False}
"""Settings for the baselines: without the losses and the shared noise that keep the paper's frames consistent."""
_BASELINE_SETTINGS = {"blended__candidates": 1, "atlases__steps": 150}
_MASK_BLUR = 2
"""Blur of the mask in pixels. Beyond a hard edge no pixel changes, so L_back can only be measured in a soft one."""
_FIRST_AND_LAST = [0, -1]
_RIGHT_ANSWERS = {
    "fire": {"fire"},
    "sea": {"water", "puddles"},
    "thunderstorm": {"thunderstorm"},
    "underwater": {"underwater"},
    "birdsong": {"Bird vocalization, bird call, bird song", "Chirp, tweet"},
    "sheep": {"Sheep"},
    "crickets": {"Cricket"},
    "rooster": {"Crowing, cock-a-doodle-doo"},
}
"""For each kind of sound, the effects and sound classes that are accepted as a correct classification."""


@dataclass(frozen=True)
class Variant:
    """A way to edit a case.

    Args:
        off: settings that switch off a loss, if any.
        method: ``pipeline`` for the published loop, ``file`` for a user's edit of the whole frame, which adds the
            compositor and drawn effects, ``source`` for no edit, or a baseline.
        aided: whether the loop gets our temporal aids. All variants get the aids that act within one frame.
        told: whether the edit is given the true classes of a changing sound, so that the classifier cannot err.
    """

    off: Mapping[str, Any] = field(default_factory=dict)
    scenario: Scenario = "steady"
    method: str = "pipeline"
    aided: bool = True
    told: bool = False

    def configure(self, config: PipelineConfig) -> PipelineConfig:
        plain = {} if self.aided else dict.fromkeys(TEMPORAL_AIDS, False) | {"views__shared": False}
        unlinked = _FRAME_BY_FRAME if self.method in BASELINES.values() else {}
        return config.replace(**plain, **unlinked, **self.off)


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
    "swelling": Variant(scenario="swelling"),
    "pushing": Variant(scenario="pushing"),
    "changing": Variant(scenario="changing"),
    "changing without L_DSG": Variant(WITHOUT["L_DSG"], "changing"),
    "changing with the true classes": Variant(scenario="changing", told=True),
    "fresh pair": Variant(scenario="pair"),
    "fresh pair without L_DSG": Variant(WITHOUT["L_DSG"], "pair"),
    "fresh pair with the true classes": Variant(scenario="pair", told=True),
    "whole source": Variant(scenario="whole", method="source"),
    "whole frame": Variant(scenario="whole"),
    "whole frame without L_SG": Variant(WITHOUT["L_SG"], "whole"),
    "whole frame of a file": Variant(scenario="whole", method="file"),
    "world's source": Variant(scenario="world", method="source"),
    "world by the loop": Variant(scenario="world"),
    "world of a file": Variant(scenario="world", method="file"),
    "other source": Variant(scenario="other", method="source"),
    "other sound": Variant(scenario="other"),
    "other sound without L_SG": Variant(WITHOUT["L_SG"], "other"),
}


def variants_of(case: Case) -> list[str]:
    """List the variants for which a case has the sounds."""
    has_sounds = {"other": case.other, "pair": case.pair}
    return [name for name, variant in VARIANTS.items() if has_sounds.get(variant.scenario, True)]


@dataclass(frozen=True)
class Examiner:
    """A runner that makes and measures edits, and caches the results in a folder so that a run can be resumed."""

    pipe: SoundiniPipeline
    judge: Judge
    folder: Path

    def figures(self, case: Case, name: str) -> Metrics:
        """Edit a case with one of :data:`VARIANTS` and return its metrics. They are cached for the same models and settings."""
        variant = VARIANTS[name]
        made_by = {
            "version": __version__,
            "judge": self.judge.name,
            "pipeline": variant.configure(self.pipe.config).model_dump(mode="json"),
            "case": repr(case),
            "variant": repr(variant),
            "baselines": _BASELINE_SETTINGS,
        }
        path = self.folder / f"{short_hash(made_by)}.json"
        if stored := read_metrics(path, made_by):
            return stored
        figures, arrays = self._examine(case, variant)
        make_parent_folder(frames_file := path.with_suffix(".safetensors"))
        write_atomically(
            frames_file, save({key: np.ascontiguousarray(x) for key, x in arrays.items()})
        )
        return write_metrics(path, made_by, figures | {"shown": frames_file.name})

    def _examine(self, case: Case, variant: Variant) -> tuple[Metrics, dict[str, np.ndarray]]:
        """Return the metrics of an edit, and the arrays for :func:`stored_frames`."""
        source, regions, fps = read_film(case, variant.scenario)
        masks = np.stack([cv2.GaussianBlur(x, (0, 0), _MASK_BLUR) for x in regions]).clip(0, 1)
        pipe = copy(self.pipe)
        pipe.config = variant.configure(pipe.config)
        sound, times = read_audio(case.sound(variant.scenario, fps), RATE, fps, len(source))
        kinds = case.kinds(variant.scenario)
        heard_as = _true_classes(kinds, len(source) / fps / 2) if variant.told else ""
        z = None if heard_as else pipe.encode_audio(sound, len(source), fps=fps)
        track = hear_audio(pipe.pack, pipe.config, sound, times, heard_as)
        timeline = make_timeline(pipe.pack, pipe.config, track, z)
        if variant.method == "source":
            edited = source
        elif variant.method == "file":
            edited = edit_whole_frame(source, fps, sound, case.seed)
        elif variant.method == "pipeline":
            edited = pipe(
                source, sound, masks, fps=fps, heard_as=heard_as, generator=case.seed
            ).frames
        else:
            edited = _run_baseline(pipe, variant.method, case.seed, source, masks, timeline)
        change = np.abs(edited.astype(np.float32) - source).mean(3)
        amounts = np.average(change, (1, 2), regions + 1e-9)
        figures = {
            "misheard": _is_misheard(kinds, timeline),
            "first_change": float(amounts[0]),
            "last_change": float(amounts[-1]),
            "outside": float((change * (1 - masks)).sum() / max((1 - masks).sum(), 1)),
            **self._measure_content(kinds, edited, regions),
            **measure_film(edited, source, regions, fps),
            **(
                _speeds(case, edited, source, regions, fps) if variant.scenario == "pushing" else {}
            ),
        }
        return figures, {"edited": edited, "region": regions > 0.5}

    @torch.no_grad()
    def _measure_content(
        self, kinds: tuple[str, str], edited: np.ndarray, regions: np.ndarray
    ) -> dict[str, float]:
        """Measure whether the first and the last frame show their sounds, and the paper's frame consistency."""
        judge = self.judge.with_other_sounds() if OTHER_SENTENCES.keys() & kinds else self.judge
        probabilities = judge.probabilities(
            judge.region(edited[_FIRST_AND_LAST], regions[_FIRST_AND_LAST])
        ).numpy()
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
            "clip": float((embeds[_FIRST_AND_LAST] * sentences).sum(1).mean()),
            "consistency": float((embeds[1:] * embeds[:-1]).sum(1).mean()),
        }


def stored_frames(folder: Path, figures: Metrics) -> dict[str, np.ndarray]:
    """Read the ``edited`` frames and the ``region`` that an :class:`Examiner` stored with these metrics."""
    return load_file(folder / figures["shown"])


def _speeds(
    case: Case, edited: np.ndarray, source: np.ndarray, regions: np.ndarray, fps: float
) -> dict[str, float]:
    """Measure the motion in the soft and in the loud half of the scenario ``pushing``."""
    halves = zip(*(np.split(x, 2) for x in (edited, source, regions)), strict=True)
    speeds = [measure_film(film, still, masks, fps)["motion"] for film, still, masks in halves]
    soft, loud = speeds[::-1] if case.begins_loud else speeds
    return {"soft_motion": soft, "loud_motion": loud}


def _true_classes(kinds: tuple[str, str], border: float) -> str:
    """Format a change of sound at ``border`` seconds for the argument ``heard_as``, in which a rooster is called "crowing"."""
    first, last = (kind.replace("rooster", "crowing") for kind in kinds)
    return f"0s:{first},{border:.3f}s:{last}"


def _is_misheard(kinds: tuple[str, str], timeline: Timeline) -> bool:
    """Return whether the sound at the first or the last frame is misclassified."""
    looks = (timeline.sound.look[end] for end in _FIRST_AND_LAST)
    heard = ({look.treatment, getattr(look, "name", "")} for look in looks)
    return any(
        _RIGHT_ANSWERS[kind].isdisjoint(each) for kind, each in zip(kinds, heard, strict=True)
    )


def _run_baseline(
    pipe: SoundiniPipeline,
    method: str,
    seed: int,
    video: np.ndarray,
    masks: np.ndarray,
    timeline: Timeline,
) -> np.ndarray:
    """Run a baseline with the pipeline's crop, stages, targets, start and compositing. VQGAN+CLIP gets the same step count."""
    pack, config, tuning, seed = pipe.pack, pipe.config, TUNINGS["other"], draw_seed(seed)
    if timeline.tuning.stages:
        config, tuning = with_steps_for(timeline.tuning, config), timeline.tuning
    clip = MaskedVideo(video, masks, config, pack.denoiser.stride)
    stages, network = pipe._plan(clip, config, tuning)
    start = clip.make_start(stages[-1].size, timeline, pack, config, seed)
    loop = Loop(pipe, network, stages, start, None, seed)
    recipe = Recipe().replace(
        method=method, vqgan__iterations=stages[-1].stop, **_BASELINE_SETTINGS
    )
    with network.checkpointing():
        (last,) = deque(check_steps(method_of(recipe).edit(loop, recipe, None)), maxlen=1)
    assert isinstance(last, SamplingStep)
    return clip.paste(last.x, start)
