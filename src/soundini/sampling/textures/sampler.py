"""Sample a flat texture once for each kind of sound, before the frames that show it are painted."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Any, Self

import numpy as np
import torch
from torch import Tensor

from soundini.base.boxes import Box, edit_size
from soundini.config.recipe import Recipe
from soundini.method.flow import FlowPairs
from soundini.method.step import SamplingState, SamplingStep
from soundini.method.terms import WindowInputs
from soundini.models.geometry import mask_to_model, to_model
from soundini.models.joint.looks import Looks
from soundini.models.packs.pack import ModelPack
from soundini.rendering.compositing.stream import Frame
from soundini.rendering.cues.sheet import Cues
from soundini.rendering.materials.body import outlines_thing
from soundini.rendering.materials.course import MaterialCourse
from soundini.rendering.materials.finishes import FINISHES
from soundini.rendering.materials.painting import Painting
from soundini.rendering.materials.shader import Finish, Material
from soundini.rendering.materials.texture import Texture
from soundini.rendering.placement.placement import Placements
from soundini.sampling.pipeline.targets import choose_looks, embed_passages
from soundini.sampling.textures.latent import plan_steps, sample_textures
from soundini.sampling.windows.plan import PlanEntry, Window, within_shots
from soundini.sampling.windows.sampler import Renderer, Sampler, WindowFrames
from soundini.sampling.windows.store import FinishedWindow
from soundini.sound.track.align import AlignedSound
from soundini.sound.track.hearing import SoundTrack

_MOST_VIEWS = 64
"""Limit of ``guidance.augment.views``."""
SAME_TARGET = 0.6
"""Likeness above which two targets call for the same tile."""


@dataclass(frozen=True, eq=False, kw_only=True)
class TextureSampler(Sampler):
    """Samples the materials of a painting, each in the first window that shows it. The frames pass unchanged.

    A window's result is the latents of its new materials.

    Args:
        wanted: the target and the finish of each material, by its name in the course.
        materials: the painting's, to which they are added.
    """

    course: MaterialCourse
    wanted: Mapping[str, tuple[Tensor, Finish]]
    materials: dict[str, Material]

    def split(self) -> list[Window]:
        whole = Box(0, 0, *self.frame_size[::-1])
        size = edit_size(whole, self.recipe.region.size, self.pack.denoiser.stride)
        spans = within_shots(self.cues.shot_borders, self.recipe.window)
        return [
            Window(
                i,
                start,
                stop,
                whole if any(self.bounds[start:stop]) else None,
                size,
                tuple(row - start for row in rows),
            )
            for i, (start, stop, rows) in enumerate(spans)
        ]

    def select(self, frames: list[int]) -> Self:
        return replace(super().select(frames), course=self.course[frames])

    def at_strength(self, strength: np.ndarray) -> Self:
        return replace(self, course=replace(self.course, strength=strength))

    def make_plan(self) -> list[PlanEntry]:
        return [self._plan_window(window) for window in self.windows]

    def _plan_window(self, window: Window) -> PlanEntry:
        if not (count := len(self.new_materials.get(window.index, ()))):
            return PlanEntry(window)
        views = self.recipe.guidance.augment.views * max(1, self.recipe.window.frames // count)
        settings = {"guidance__augment__views": min(views, _MOST_VIEWS)}
        return PlanEntry(window, "texture", window.sampled_rows[:count], count, settings=settings)

    def renderer(self, batch: WindowFrames) -> Renderer:
        return _TextureRenderer(self, batch, self.new_materials[batch.window.index])

    def denoise(
        self, inputs: WindowInputs, recipe: Recipe, state: SamplingState | None
    ) -> Iterator[SamplingStep]:
        return sample_textures(self.pack, inputs, recipe, self.terms, state)

    def step_costs(self, entry: PlanEntry) -> np.ndarray:
        steps = len(plan_steps(self.pack.denoiser, self.recipe)) if entry.rows else 0
        views = self.recipe_of(entry).guidance.augment
        return np.full(
            steps, entry.pictures * views.views * (views.size or self.pack.joint.image_size) ** 2
        )

    def made_of(self, latent: np.ndarray) -> dict[str, Material]:
        """Return the materials, all with one texture that was sampled before."""
        texture = Texture(latent)
        return {name: Material(texture, finish) for name, (_, finish) in self.wanted.items()}

    @cached_property
    def new_materials(self) -> dict[int, list[str]]:
        """The materials that show first in each window, by its index."""
        first: dict[str, int] = {}
        for window in self.windows:
            for name in self.course[window.start : window.stop].names if window.box else ():
                first.setdefault(name, window.index)
        return {i: [name for name in first if first[name] == i] for i in first.values()}


@dataclass(frozen=True)
class _TextureRenderer(Renderer):
    sampler: TextureSampler
    batch: WindowFrames
    names: list[str]

    def prepare(self) -> WindowInputs:
        """Sample at full strength. The loudness decides how much of a material each frame shows."""
        sampler, batch, names = self.sampler, self.batch, self.names
        window, device = batch.window, sampler.pack.device
        assert window.box is not None
        frames = [max(batch.frames, key=lambda frame: frame.mask[::8, ::8].sum())] * len(names)
        mask = mask_to_model([f.mask for f in frames], window.box, window.size, device=device)
        return WindowInputs(
            indices=tuple(map(list(sampler.wanted).index, names)),
            source=to_model([f.source for f in frames], window.box, window.size, device=device),
            mask=mask,
            sound_embeds=torch.stack([sampler.wanted[name][0] for name in names]).to(device),
            strength=mask.new_ones(len(names)),
            pairs=FlowPairs.still(mask[1:]),
        )

    def finish(self, x: Tensor) -> FinishedWindow:
        return FinishedWindow(x.cpu().numpy())

    def composite(self, finished: FinishedWindow) -> tuple[list[Frame], None]:
        for name, latent in zip(self.names, finished.result, strict=True):
            self.sampler.materials[name] = Material(Texture(latent), self.sampler.wanted[name][1])
        return list(self.batch.frames), None


def plan_textures(
    track: SoundTrack,
    driver: AlignedSound,
    placements: Placements,
    *,
    pack: ModelPack,
    recipe: Recipe,
    cues: Cues,
    **common: Any,
) -> tuple[TextureSampler, Painting]:
    """Choose the materials of a sound, or of the words that replace it, and plan to sample and to paint them.

    A thing is made of what the sound's look says, and a surface shows the sound itself. Only the frames that would be keyframes
    call for new materials, so that a sound that wavers does not take many.
    """
    looks, words = pack.looks, recipe.guidance.words
    embeds, shown = embed_passages(track, pack, words), choose_looks(track, pack, words)
    is_shaded = placements.first.is_a(outlines_thing)
    substances = [words or look.thing or look.phrases[0] for look in shown.by_frame]
    spans = within_shots(cues.shot_borders, recipe.window)
    heard = [row for *_, keyframes in spans for row in keyframes if cues.strength[row]]
    candidates = [int(cues.strength.argmax()), *heard]
    if is_shaded:
        embedded = {substance: looks.embed_words(substance) for substance in set(substances)}
        embeds = torch.stack([embedded[substance] for substance in substances])
    targets = looks.targets(embeds)
    kinds: list[int] = []
    for row in candidates:
        is_like = looks.mutual_likeness(targets[[row]], targets[kinds])[0] >= SAME_TARGET
        if not any((substances[row] == substances[k] for k in kinds) if is_shaded else is_like):
            kinds.append(row)
    nearest = looks.mutual_likeness(targets, targets[kinds]).argmax(1).tolist()
    names = [str(kind) for kind in nearest]
    course = MaterialCourse.of(names, shown, cues, driver, recipe.sampling.drift.speed)
    main = shown.main_look(cues.strength)
    look = shown.looks[main]
    painting = Painting(
        course=course,
        materials={},
        name=(words or look.thing or look.phrases[0]) if is_shaded else main,
        look=look,
        is_thing=outlines_thing,
        placements=placements,
    )
    sampler = TextureSampler(
        pack=pack,
        recipe=recipe,
        cues=cues,
        embeds=targets,
        course=course,
        wanted={
            str(i): (targets[row], _finish_of(looks, substances[row]))
            for i, row in enumerate(kinds)
        },
        materials=painting.materials,
        **common,
    )
    return sampler, painting


def _finish_of(looks: Looks, substance: str) -> Finish:
    rows = [(finish, phrase) for finish in FINISHES.values() for phrase in finish.phrases]
    likeness = looks.likeness(looks.embed_captions([substance]), (phrase for _, phrase in rows))
    return rows[int(likeness.argmax())][0]
