"""The edits by which the paper's claims are checked, and what is measured of each."""

from collections import deque
from collections.abc import Mapping
from dataclasses import asdict, dataclass, field
from functools import partial
from pathlib import Path
from typing import Any

import cv2
import numpy as np
import torch

from soundini import __version__
from soundini.config.presets import load_preset
from soundini.config.recipe import Recipe
from soundini.editing.editor import SoundEditor
from soundini.hearing.tagger import embedded_tagger
from soundini.media.sound import Sound, resample
from soundini.models.listeners import with_second_ear
from soundini.models.store import SMALL_PACK, has_second_ear
from soundini.paper.diffusion.sampling import SamplingStep
from soundini.paper.flow.pairs import estimate_pairs
from soundini.paper.geometry import binary
from soundini.paper.joint.phrases import sharpen_probabilities
from soundini.paper.loop.window import WindowInputs
from soundini.paper.pipeline.config import PipelineConfig
from soundini.paper.pipeline.inputs import MaskedVideo, read_audio
from soundini.paper.pipeline.pipeline_soundini import SoundiniPipeline
from soundini.paper.pipeline.timeline import Timeline
from soundini.sampling.windows.coherence import warp_error
from soundini.sampling.windows.dispatch import applied, edit_window
from soundini_lab.claim_cases import GAPS, RATE, SECONDS, Case, Course
from soundini_lab.data import CLASSES
from soundini_lab.features import region_crops
from soundini_lab.judge import SENTENCES, Judge
from soundini_lab.metrics import MotionMeter
from soundini_lab.runs import Figures, Task, stored_task

FIRE_CASES = 4
"""Number of cases, from the first, that also get the default fire."""
_FIRE_FRAMES = 11
_EDGE = 9
"""Blur of the mask in pixels. Beyond a hard edge no pixel changes, so L_back can only be measured in a soft one."""
_GREY_LEVELS = 127.5


@dataclass(frozen=True)
class Variant:
    """A way to edit a case.

    Args:
        off: the weight that is set to 0, if any.
        method: ``pipeline`` for the published loop, ``fire`` for a normal edit by the sound of fire, ``source`` for
            no edit, or a baseline.
        whole: edit all of the first frame, instead of a box in two frames.
    """

    off: Mapping[str, Any] = field(default_factory=dict)
    course: Course = "steady"
    method: str = "pipeline"
    whole: bool = False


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
VARIANTS = {
    "soundini": Variant(),
    **{f"without {loss}": Variant(WITHOUT[loss]) for loss in ("L_SG", "L_flow", "L_back")},
    "swelling": Variant(course="swelling"),
    "changing": Variant(course="changing"),
    "changing without L_DSG": Variant(WITHOUT["L_DSG"], "changing"),
    **{name: Variant(method=method) for name, method in BASELINES.items()},
    "whole frame": Variant(whole=True),
    "whole frame without L_SG": Variant(WITHOUT["L_SG"], whole=True),
    "source": Variant(method="source", whole=True),
}
FIRES = {
    "fire": Variant(method="fire"),
    **{f"fire without {loss}": Variant(off, method="fire") for loss, off in WITHOUT.items()},
}


@dataclass(frozen=True)
class Examiner:
    """Makes and measures edits, and keeps the results in a folder so that a run can be resumed."""

    pipe: SoundiniPipeline
    judge: Judge
    folder: Path

    def task(self, case: Case, name: str) -> Task:
        """Plan the edit of a case by one of :data:`VARIANTS` or :data:`FIRES`."""
        variant = (VARIANTS | FIRES)[name]
        made_by = {
            "version": __version__,
            "judge": self.judge.name,
            "second_ear": has_second_ear(),
            "pipeline": self.pipe.config.model_dump(mode="json"),
            "case": repr(case),
            "variant": repr(variant),
            "recipe": _recipe(case, variant, self.pipe.config).model_dump(mode="json"),
        }
        return stored_task(self.folder, made_by, partial(self._examine, case, variant))

    def _examine(self, case: Case, variant: Variant) -> Figures:
        if variant.method == "fire":
            return self._examine_fire(case, variant)
        source, boxes = case.clip.read()
        gap = min(GAPS[variant.course], len(source) - 1)
        source, boxes, fps = source[[0, gap]], boxes[[0, gap]], case.clip.fps / gap
        masks = np.stack([cv2.GaussianBlur(box, (0, 0), _EDGE) for box in boxes]).clip(0, 1)
        if variant.whole:
            source = source[:1]
            masks = boxes = np.ones_like(boxes[:1])
        audio = case.sound(variant.course, fps)
        edited = self._edit(case, variant, source, audio, masks, fps)
        kinds = case.kinds if variant.course == "changing" else case.kinds[:1] * len(source)
        change = np.abs(edited.astype(np.float32) - source).mean(3)
        amounts = np.average(change, (1, 2), boxes)
        return {
            "misheard": self._classify(audio, fps, len(source)) != kinds,
            "first_change": float(amounts[0]),
            "last_change": float(amounts[-1]),
            "outside": float((change * (1 - masks)).sum() / max((1 - masks).sum(), 1)),
            **self._meaning(kinds, edited, boxes),
            **({} if variant.whole else self._coherence(source, edited, boxes)),
            "shown": {"edited": edited},
        }

    def _examine_fire(self, case: Case, variant: Variant) -> Figures:
        source, boxes = (each[:_FIRE_FRAMES] for each in case.clip.read())
        # A sound that keeps its level would give L_DSG nothing to follow.
        audio = case.excerpt("fire", SECONDS, peak_at=0)
        audio *= np.interp(np.arange(len(audio)) / RATE, (0, len(source) / case.clip.fps), (0.3, 1))
        edited = SoundEditor(self.pipe.pack)(
            source,
            Sound(audio[None] / np.abs(audio).max(), RATE),
            mask=boxes,
            frame_rate=case.clip.fps,
            recipe=_recipe(case, variant, self.pipe.config),
        ).frames
        ends = [0, -1]
        return {
            **self._meaning(("fire", "fire"), edited[ends], boxes[ends]),
            **self._coherence(source, edited, boxes),
            "shown": {"edited": edited[ends], "region": boxes[ends] > 0},
        }

    def _edit(
        self,
        case: Case,
        variant: Variant,
        video: np.ndarray,
        audio: np.ndarray,
        masks: np.ndarray,
        fps: float,
    ) -> np.ndarray:
        """Edit by the pipeline, or by a baseline with the pipeline's crop, embeddings and aids."""
        if variant.method == "source":
            return video
        pipe, pack = self.pipe, self.pipe.pack
        sound, times = read_audio(audio, RATE, fps, len(video))
        if variant.method == "pipeline":
            return pipe(video, sound, masks, fps=fps, generator=case.seed, **variant.off).frames
        clip = MaskedVideo(video, masks, pipe.config, pack.denoiser.stride)
        z = pipe.encode_audio(sound, len(video), fps=fps)
        timeline = Timeline.of(sound, times, z, pack, pipe.config)
        start = clip.make_start(clip.size, timeline, pack, pipe.config).resized(clip.size, None)
        inputs = WindowInputs(
            indices=tuple(range(len(video))),
            source=start.frames,
            mask=binary(start.matte),
            focus=binary(start.matte),
            sound_embeds=timeline.targets,
            strength=z.new_ones(len(video)),
            pairs=estimate_pairs(start.source, pack.flow),
        )
        recipe = applied(_recipe(case, variant, pipe.config))
        (last,) = deque(edit_window(pack, inputs, recipe), maxlen=1)
        assert isinstance(last, SamplingStep)
        return clip.paste(last.x, start)

    def _classify(self, audio: np.ndarray, fps: float, frames: int) -> tuple[str, ...]:
        """Return the kind of sound that the pipeline hears most at each frame."""
        listener = with_second_ear(embedded_tagger())
        sound, times = read_audio(audio, RATE, fps, frames)
        waveform = resample(sound, listener.sample_rate).samples[0]
        shares = listener(waveform, times, self.pipe.config.segment_seconds)
        classes = list(listener.table.values())
        best = sharpen_probabilities(shares, listener.table).argmax(1)
        return tuple(classes[index].effect for index in best)

    @torch.no_grad()
    def _meaning(
        self, kinds: tuple[str, ...], edited: np.ndarray, boxes: np.ndarray
    ) -> dict[str, float]:
        """Measure whether each frame shows its kind of sound, by the judge and by the paper's two figures."""
        probabilities = self.judge.probabilities(self.judge.region(edited, boxes)).numpy()
        columns = [CLASSES.index(kind) for kind in kinds]
        clip = self.pipe.pack.text_space
        embeds = clip.embed_images(
            region_crops(edited, boxes, clip.image_size).to(self.pipe.device)
        )
        sentences = clip.embed_text([SENTENCES[kind][0] for kind in kinds])
        return {
            "probability": float(probabilities[:, columns].diagonal().mean()),
            "swapped": float(probabilities[:, columns[::-1]].diagonal().mean()),
            "named": float(np.mean(probabilities.argmax(1) == columns)),
            "clip": float((embeds * sentences).sum(1).mean()),
            "consistency": float(embeds[0] @ embeds[-1]),
        }

    def _coherence(
        self, source: np.ndarray, edited: np.ndarray, boxes: np.ndarray
    ) -> dict[str, float]:
        """Measure the flicker and the motion that the edit adds to the region."""
        before, after = (torch.from_numpy(x).movedim(3, 1) / 127.5 - 1 for x in (source, edited))
        mask = torch.from_numpy(boxes)[:, None]
        flow = self.pipe.pack.flow
        pairs = estimate_pairs(before, flow)
        motion = MotionMeter()
        motion.add(pairs.flow_fwd, flow(after[:-1], after[1:]), mask[:-1] * pairs.visible_fwd)
        warp = _GREY_LEVELS * float(warp_error(after, pairs, mask).mean())
        return {"warp": warp, "motion": motion.mean or 0.0}


def _recipe(case: Case, variant: Variant, config: PipelineConfig) -> Recipe:
    """Return the preset for a fire. For all others, return the pipeline's settings as a recipe."""
    if variant.method == "fire":
        off = {f"guidance__{name}": weight for name, weight in variant.off.items()}
        return load_preset(SMALL_PACK).replace(seed=case.seed, sound__heard_as="fire", **off)
    paper = load_preset("paper")
    given = config.model_dump() | {"flow_on": "source"}
    guidance = {name: given[name] for name in given if hasattr(paper.guidance, name)}
    views = {
        f"augment__{name}": value
        for name, value in asdict(config.views).items()
        if hasattr(paper.guidance.augment, name)
    }
    return paper.replace(
        seed=case.seed,
        method=variant.method if variant.method in BASELINES.values() else "soundini",
        sampling__steps=config.num_inference_steps,
        sampling__start=config.strength,
        region__size=config.size,
        # With these, each baseline takes about as long as the pipeline.
        blended__candidates=1,
        atlases__steps=150,
        vqgan__iterations=24,
        **{f"guidance__{name}": value for name, value in (guidance | views).items()},
    )
