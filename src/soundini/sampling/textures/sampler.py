"""Plan and sample the flat textures of *materials*, one for each kind of sound, before the frames that show them are painted.

A material is a texture with a *finish*, such as that of metal. The *course* says which material each frame shows, and a
*painting* lays them into the frames.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Self

import numpy as np
import torch
from torch import Tensor

from soundini.base.boxes import Box, edit_size
from soundini.config.recipe import Recipe
from soundini.method.flow import FlowPairs
from soundini.method.step import SamplingState, SamplingStep
from soundini.method.terms import UserTerm, WindowInputs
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
from soundini.sampling.textures.latent import choose_timesteps, sample_textures
from soundini.sampling.windows.plan import PlanEntry, Window, within_shots
from soundini.sampling.windows.sampler import Renderer, Sampler, WindowTask
from soundini.sampling.windows.store import FinishedWindow
from soundini.sound.track.align import AlignedSound
from soundini.sound.track.hearing import SoundTrack

_MAX_VIEWS = 64
"""Maximum of ``guidance.augment.views``."""
_SAME_TARGET_LIKENESS = 0.6
"""Minimum cosine similarity for two targets to share a texture."""


@dataclass(frozen=True, eq=False, kw_only=True)
class TextureSampler(Sampler):
    """Samples the materials of a painting, each in the first window that shows it. The frames pass unchanged.

    A window's result is the latents of its new materials.

    Args:
        wanted: the target and the finish of each material, by its name in the course.
        materials: the painting's own dictionary, to which each sampled material is added.
    """

    course: MaterialCourse
    wanted: Mapping[str, tuple[Tensor, Finish]]
    materials: dict[str, Material]

    def split(self) -> list[Window]:
        whole = Box(0, 0, *self.frame_size[::-1])
        size = edit_size(whole, self.recipe.region.size, self.pack.denoiser.stride)
        spans = within_shots(self.cues.shot_borders, self.recipe.window)
        windows = []
        for i, (start, stop, rows) in enumerate(spans):
            box = whole if any(self.bounds[start:stop]) else None
            windows.append(Window(i, start, stop, box, size, tuple(row - start for row in rows)))
        return windows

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
        settings = {"guidance__augment__views": min(views, _MAX_VIEWS)}
        return PlanEntry(window, "texture", window.sampled_rows[:count], count, settings=settings)

    def renderer(self, task: WindowTask) -> _TextureRenderer:
        return _TextureRenderer(self, task)

    def denoise(
        self, inputs: WindowInputs, recipe: Recipe, state: SamplingState | None
    ) -> Iterator[SamplingStep]:
        return sample_textures(self.pack, inputs, recipe, self.terms, state)

    def step_costs(self, entry: PlanEntry) -> np.ndarray:
        steps = len(choose_timesteps(self.pack.denoiser, self.recipe)) if entry.rows else 0
        views = self.recipe_of(entry).guidance.augment
        side = views.size or self.pack.joint.image_size
        return np.full(steps, entry.pictures * views.views * side**2)

    def made_of(self, latent: np.ndarray) -> dict[str, Material]:
        """Build all wanted materials from one previously sampled texture, each with its own finish."""
        texture = Texture(latent)
        return {name: Material(texture, finish) for name, (_, finish) in self.wanted.items()}

    @cached_property
    def new_materials(self) -> dict[int, list[str]]:
        """The materials that first appear in each window, by the window's index."""
        first: dict[str, int] = {}
        for window in self.windows:
            for name in self.course[window.start : window.stop].names if window.box else ():
                first.setdefault(name, window.index)
        return {i: [name for name in first if first[name] == i] for i in first.values()}


class _TextureRenderer(Renderer[TextureSampler]):
    @property
    def names(self) -> list[str]:
        return self.sampler.new_materials[self.window.index]

    def prepare(self) -> WindowInputs:
        """Sample at full strength. The loudness decides how much of a material each frame shows."""
        sampler, window, names = self.sampler, self.window, self.names
        device = sampler.pack.device
        assert window.box is not None
        frames = [max(self.task.frames, key=lambda frame: frame.mask[::8, ::8].sum())] * len(names)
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
        return list(self.task.frames), None


def plan_textures(
    pack: ModelPack,
    recipe: Recipe,
    track: SoundTrack,
    cues: Cues,
    placements: Placements,
    driver: AlignedSound,
    terms: tuple[UserTerm, ...],
) -> tuple[TextureSampler, Painting]:
    """Choose the materials of a sound, or of the words that replace it, and plan to sample and to paint them.

    An object turns into the substance that the table names for the sound, and a surface shows the sound itself. Only keyframes
    can add a new material, which limits their number if the classification fluctuates.
    """
    looks, words = pack.looks, recipe.guidance.words
    embeds, shown = embed_passages(track, pack, words), choose_looks(track, pack, words)
    is_object = placements.first.is_a(outlines_thing)
    substances = [words or look.thing or look.phrases[0] for look in shown.by_frame]
    spans = within_shots(cues.shot_borders, recipe.window)
    heard = [row for *_, keyframes in spans for row in keyframes if cues.strength[row]]
    candidates = [int(cues.strength.argmax()), *heard]
    if is_object:
        embedded = {substance: looks.embed_words(substance) for substance in set(substances)}
        embeds = torch.stack([embedded[substance] for substance in substances])
    targets = looks.targets(embeds)
    chosen: list[int] = []  # the row of each material
    for row in candidates:
        is_like = looks.mutual_likeness(targets[[row]], targets[chosen])[0] >= _SAME_TARGET_LIKENESS
        if not any((substances[row] == substances[k] for k in chosen) if is_object else is_like):
            chosen.append(row)
    nearest = looks.mutual_likeness(targets, targets[chosen]).argmax(1).tolist()
    names = [*map(str, nearest)]
    course = MaterialCourse.of(names, shown, cues, driver, recipe.sampling.drift.speed)
    main = shown.main_look(cues.strength)
    look = shown.looks[main]
    painting = Painting(
        course=course,
        materials={},
        name=(words or look.thing or look.phrases[0]) if is_object else main,
        look=look,
        is_thing=outlines_thing,
        placements=placements,
    )
    finishes = [_finish_of(looks, substances[row]) for row in chosen]
    sampler = TextureSampler(
        pack=pack,
        recipe=recipe,
        cues=cues,
        embeds=targets,
        course=course,
        wanted={str(i): (targets[row], finishes[i]) for i, row in enumerate(chosen)},
        materials=painting.materials,
        frame_size=placements.region.frame_size,
        terms=terms,
    )
    return sampler, painting


def _finish_of(looks: Looks, substance: str) -> Finish:
    """Choose the finish whose phrases CLIP finds nearest to a substance."""
    rows = [(finish, phrase) for finish in FINISHES.values() for phrase in finish.phrases]
    likeness = looks.likeness(looks.embed_captions([substance]), (phrase for _, phrase in rows))
    return rows[int(likeness.argmax())][0]
