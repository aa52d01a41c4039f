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
from soundini.media.sound import Sound
from soundini.models.store import SMALL_PACK
from soundini.paper.diffusion.sampling import SamplingStep
from soundini.paper.flow.pairs import estimate_pairs, warp_error
from soundini.paper.pipeline.config import PipelineConfig
from soundini.paper.pipeline.inputs import MaskedVideo
from soundini.paper.pipeline.pipeline_soundini import SoundiniPipeline
from soundini.paper.sampling.methods import applied, edit_window
from soundini.paper.sampling.window import WindowInputs
from soundini_lab.claim_cases import RATE, SECONDS, Case, Course
from soundini_lab.data import CLASSES
from soundini_lab.features import region_crops
from soundini_lab.judge import SENTENCES, Judge
from soundini_lab.metrics import MotionMeter
from soundini_lab.runs import Figures, Task, stored_task

FIRE_CASES = 4
"""Number of cases, from the first, that also get the default fire."""
_FIRE_RATE = 10
_EDGE = 6
"""Blur of the mask in pixels. Beyond a hard edge no pixel changes, so L_back can only be measured in a soft one."""
_SHOWN_SIDE = 96
_GREY_LEVELS = 127.5


@dataclass(frozen=True)
class Variant:
    """A way to edit a case.

    Args:
        off: the weight that is set to 0, if any.
        method: ``pipeline`` for the published loop, ``fire`` for a normal edit by the sound of fire, or a baseline.
    """

    off: Mapping[str, Any] = field(default_factory=dict)
    course: Course = "steady"
    method: str = "pipeline"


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
            "case": repr(case),
            "variant": repr(variant),
            "recipe": _recipe(case, variant, self.pipe.config).model_dump(mode="json"),
        }
        return stored_task(self.folder, made_by, partial(self._examine, case, variant))

    def _examine(self, case: Case, variant: Variant) -> Figures:
        source, boxes = case.clip.read()
        recipe = _recipe(case, variant, self.pipe.config)
        if variant.method == "fire":
            masks, kinds = boxes, ("fire",)
            sound = Sound(case.loudest("fire", SECONDS)[None].clip(-1, 1), RATE)
            editor = SoundEditor(self.pipe.pack)
            edited = editor(source, sound, mask=masks, frame_rate=_FIRE_RATE, recipe=recipe).frames
        else:
            source, boxes, kinds = source[: 2 * SECONDS : 2], boxes[: 2 * SECONDS : 2], case.kinds
            masks = np.stack([cv2.GaussianBlur(box, (0, 0), _EDGE) for box in boxes]).clip(0, 1)
            edited = self._sample(source, case.sound(variant.course), masks, variant, recipe)
        change = np.abs(edited.astype(np.float32) - source).mean(3)
        amounts = np.average(change, (1, 2), boxes)
        few = [0, len(edited) // 2, -1]
        crops = region_crops(edited[few], boxes[few], _SHOWN_SIDE).movedim(1, 3).clamp(-1, 1)
        return {
            "growth": float(amounts[-1] - amounts[0]),
            "outside": float((change * (1 - masks)).sum() / max((1 - masks).sum(), 1)),
            **self._meaning(kinds, edited[few], boxes[few]),
            **self._coherence(source, edited, boxes),
            "shown": {"edited": ((crops + 1) * _GREY_LEVELS).round().byte().numpy()},
        }

    def _sample(
        self,
        source: np.ndarray,
        audio: np.ndarray,
        masks: np.ndarray,
        variant: Variant,
        recipe: Recipe,
    ) -> np.ndarray:
        """Edit frames that are a second of sound apart. A baseline gets the pipeline's frames, masks and embeddings."""
        pipe, pack = self.pipe, self.pipe.pack
        if variant.method == "pipeline":
            generator = torch.Generator().manual_seed(recipe.seed)
            output = pipe(
                source, audio, masks, sample_rate=RATE, fps=1, generator=generator, **variant.off
            )
            return np.asarray(output.frames)
        clip = MaskedVideo(source, masks, pipe.config, pack.denoiser.stride)
        frames, mask = clip.tensors(pack.device)
        embeds = pipe.encode_audio(audio, len(frames), sample_rate=RATE, fps=1)
        indices, pairs = tuple(range(len(frames))), estimate_pairs(frames, pack.flow)
        inputs = WindowInputs(indices, frames, mask, embeds, embeds.new_ones(len(frames)), pairs)
        (last,) = deque(edit_window(pack, inputs, applied(recipe)), maxlen=1)
        assert isinstance(last, SamplingStep)
        return np.asarray(clip.paste(last.x.clamp(-1, 1), frames))

    @torch.no_grad()
    def _meaning(
        self, kinds: tuple[str, ...], edited: np.ndarray, boxes: np.ndarray
    ) -> dict[str, float]:
        """Measure what the frames show, by the judge and by the paper's two figures."""
        probabilities = self.judge.probabilities(self.judge.region(edited, boxes))
        heard = probabilities[:, [CLASSES.index(kind) for kind in kinds]].numpy()
        clip = self.pipe.pack.text_space
        embeds = clip.embed_images(
            region_crops(edited, boxes, clip.image_size).to(self.pipe.pack.device)
        )
        return {
            "probability": float(heard[:, 0].mean()),
            "turn": share_that_turns(heard),
            "clip": float((embeds @ clip.embed_text(SENTENCES[kinds[0]][:1])[0]).mean()),
            "consistency": float((embeds[1:] * embeds[:-1]).sum(1).mean()),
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


def share_that_turns(heard: np.ndarray) -> float:
    """Return the mean share of the probability that moves on to the next kind from one frame to the next, -1 to 1.

    Shape:
        ``heard``: ``[frames, kinds]``, where kind i sounds at frame i.
    """
    moved = np.diff(np.diff(heard, axis=0), axis=1).diagonal() / 2
    return float(moved.mean()) if moved.size else 0.0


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
        method="soundini" if variant.method == "pipeline" else variant.method,
        sampling__steps=config.num_inference_steps,
        sampling__start=config.strength,
        region__size=config.size,
        blended__candidates=1,
        **{f"guidance__{name}": value for name, value in (guidance | views).items()},
    )
