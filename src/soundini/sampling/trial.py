"""The trial runs of ``soundini doctor``: sample one image and let CLIP classify it, or time two steps of the pipeline."""

import time
from collections.abc import Generator
from dataclasses import dataclass, replace

import numpy as np
import torch

from soundini.base.boxes import round_side
from soundini.config.recipe import Recipe
from soundini.events import StepDone
from soundini.method.filters import resized
from soundini.models.packs.pack import ModelPack
from soundini.sampling.cost import TIMED_SIDE, time_network
from soundini.sampling.methods.method import Loop, check_steps
from soundini.sampling.pipeline.config import PipelineConfig
from soundini.sampling.pipeline.inputs import read_audio
from soundini.sampling.pipeline.memory import BatchedPrior
from soundini.sampling.pipeline.pipeline_soundini import SoundiniPipeline
from soundini.sampling.pipeline.setup import set_up_models
from soundini.sampling.pipeline.sound import hear_audio, make_timeline
from soundini.sampling.pipeline.stages import plan_stages
from soundini.sampling.pipeline.start import Start
from soundini.sampling.pipeline.tunings import TUNINGS

WANTED = "a blazing fire"
OTHERS = (
    *("ocean waves", "storm clouds", "a meadow", "a city street", "a person", "a dog"),
    *("a sunset", "random noise", "an abstract pattern", "a blank picture"),
)


@dataclass(frozen=True)
class Trial:
    """The image that was sampled for the phrase :data:`WANTED`.

    Args:
        picture: ``uint8 [H, W, 3]``.
        named: the phrase that CLIP finds nearest to it, of :data:`WANTED` and :data:`OTHERS`.
    """

    picture: np.ndarray
    named: str


def try_prior(pack: ModelPack, recipe: Recipe) -> Generator[StepDone, None, Trial]:
    """Sample a whole image as an edit samples a frame. A text-conditioned prior is guided only by its prompt."""
    prior, space = pack.denoiser, pack.text_space
    texts = space.embed_text([f"a photo of {text}" for text in (WANTED, *OTHERS)]).to(pack.device)
    target = pack.looks.targets(texts[:1].cpu())
    # The prompt alone must make the fire, or CLIP would only recognise its own guidance.
    if prior.reads_text:
        steps = round(recipe.sampling.steps / recipe.sampling.start)
        recipe = recipe.replace(sampling__start=1.0, sampling__steps=steps)
        target = torch.nn.functional.normalize(texts.mean(0, keepdim=True))
    set_up_models(pack, recipe)
    config = PipelineConfig.for_file(recipe, pack).replace(natural_motion=False, key_flames=False)
    hiss = read_audio(np.random.default_rng(0).normal(0, 0.1, 16_000), 16_000, fps=1, frames=1)
    track = hear_audio(pack, config, *hiss, "fire")
    timeline = replace(make_timeline(pack, config, track, target), prompts=np.array([WANTED]))
    side = round_side(recipe.region.size, prior.stride)
    coarse = round_side(recipe.sampling.coarse or side, prior.stride)
    start = Start.plain(timeline, (side, side))
    stages = plan_stages(prior, config, (coarse, coarse), start.size, TUNINGS["other"])
    loop = Loop(SoundiniPipeline(pack), BatchedPrior(prior, 1), stages, start, None, recipe.seed)
    frame, picture = start.frames, np.empty(0)
    for step in check_steps(loop.run()):
        frame = (step.x if step.index + 1 == step.total else step.pred_xstart).clamp(-1, 1)
        picture = ((frame[0] + 1) * 127.5).round().byte().permute(1, 2, 0).cpu().numpy()
        losses = {name: float(loss) for name, loss in step.diagnostics.items()}
        yield StepDone(0, step.index + 1, step.total, losses, picture)
    with torch.no_grad():
        embedding = space.embed_images(resized(frame, (space.image_size, space.image_size)))
    return Trial(picture, (WANTED, *OTHERS)[int((texts @ embedding[0]).argmax())])


def try_loop(pack: ModelPack) -> tuple[float, list[torch.Tensor]]:
    """Run two steps of the pipeline on two small frames. Return the seconds of the second step, and the frames.

    For a pack that samples only textures, its network is timed instead.
    """
    if pack.samples_materials:
        return time_network(pack.denoiser)[0], []
    pipe = SoundiniPipeline(pack)
    pipe.config = pipe.config.replace(size=TIMED_SIDE, num_inference_steps=2, strength=0.3)
    pipe.set_progress_bar_config(disable=True)
    rng = np.random.default_rng(0)
    video = [rng.integers(256, size=(TIMED_SIDE, TIMED_SIDE, 3), dtype=np.uint8)] * 2
    given = video, rng.normal(0, 0.1, 16_000), np.tri(TIMED_SIDE)
    ends: list[float] = []  # each step syncs with the device in its check for NaN
    result = pipe(
        *given,
        sample_rate=16_000,
        fps=8,
        output_type="pt",
        callback_on_step_end=lambda *_: ends.append(time.perf_counter()),
    )
    return ends[1] - ends[0], list(result.frames)
