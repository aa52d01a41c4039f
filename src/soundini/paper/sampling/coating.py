"""Sample the material of a thing, with CLIP looking at the thing in its scene, and coat it in every frame."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import partial
from itertools import chain, pairwise

import cv2
import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.config.recipe import Recipe
from soundini.drawing.stream import Frame
from soundini.paper.flow.pairs import FlowPairs, estimate_pairs
from soundini.paper.flow.protocol import FlowEstimator
from soundini.paper.guidance.compose import Decoded, WeightedTerm
from soundini.paper.guidance.terms import (
    AugmentConfig,
    GuidanceContext,
    RegionEmbeddings,
    SoundGuidance,
)
from soundini.paper.packs.pack import ModelPack
from soundini.paper.sampling.course import SPREADING, MaterialCourse
from soundini.paper.sampling.latent import LatentWindow, Sampled, with_wider_views
from soundini.paper.sampling.sampler import Sampler, WindowFrames
from soundini.paper.sampling.window import OwnTerm, WindowInputs
from soundini.paper.surfaces.body import Body, Follower, Pose
from soundini.paper.surfaces.coat import coated, lit, ripple
from soundini.paper.surfaces.shader import Finish, Shader, ShaderDecoder, shade

WIDER_VIEWS = (1.6, 2.6)
"""Factors on the least and the largest side of a view of a thing, so that CLIP sees all of it at times."""
PATTERNED = 0.7
"""``Finish.pattern`` from which CLIP also looks at the texture alone."""
TEXTURE_WEIGHT = 2.0

Coat = tuple[Shader, Finish, float]
"""A material, and the fraction of the covered height that it has reached."""


@dataclass(frozen=True)
class TextureGuidance:
    """L_SG on the flat texture. On a thing alone, bent and shaded, flowers or stitches would never take shape."""

    guidance: SoundGuidance
    name = "texture"

    def __call__(self, context: GuidanceContext) -> Tensor:
        assert context.texture is not None
        shift = torch.randint(context.texture.shape[-1], (2,), generator=context.generator)
        return self.guidance(replace(context, x_in=context.texture.roll(shift.tolist(), (2, 3))))


@dataclass(frozen=True)
class ShadedKeyframes:
    """Keyframes with a shader on a thing.

    Args:
        before: the frame before each keyframe but the first. It takes the latent of the keyframe before, so that L_flow
            holds the latents together on neighbouring frames, as in the paper.
    """

    decoder: ShaderDecoder
    bodies: Sequence[Body]
    before: Sequence[Body]
    finishes: Sequence[Finish]

    def decode(self, latents: Tensor, shift: Tensor | None) -> Decoded:
        """Paint the keyframes. The image encoder sees them as they are."""
        shader = self.decoder(latents)
        shaders = [shader.between(i, 0) for i in range(len(latents))]

        def painted(i: int, body: Body) -> Tensor:
            shaded = shade(shaders[i], self.finishes[i], body, shift=shift)
            return 2 * coated(body, [(shaded, 1)])[0] - 1

        frames = [painted(*each) for each in enumerate(self.bodies)]
        neighbours = _paired([painted(*each) for each in enumerate(self.before)], frames)
        # Errors of the flow grow with the contrast, so L_flow would make the thing dull.
        contrast = self.bodies[-1].gathered(frames[-1]).std(correction=0) + 0.05
        seen = torch.cat(frames)
        return Decoded(seen, seen, neighbours / contrast, 2 * shader.material.tiles[:, :3] - 1)

    def pairs(self, flow: FlowEstimator, alike: Sequence[bool]) -> FlowPairs:
        """Return the flow between the pictures that L_flow compares: on the thing, while it is of one material."""
        both = self.before, self.bodies
        pairs = estimate_pairs(_paired(*([2 * b.source - 1 for b in x] for x in both)), flow)
        mattes = _paired(*([b.scattered(b.matte) for b in x] for x in both))
        counts = mattes.new_zeros(len(pairs), 1, 1, 1)
        counts[::2, 0, 0, 0] = counts.new_tensor(alike)
        forward = counts * mattes[:-1] * pairs.visible_fwd
        backward = counts * mattes[1:] * pairs.visible_bwd
        return FlowPairs(pairs.flow_fwd, pairs.flow_bwd, forward, backward)

    def equalise(self, gradient: Tensor) -> Tensor:
        return self.decoder.equalise(gradient)


def _paired(before: Sequence[Tensor], keyframes: Sequence[Tensor]) -> Tensor:
    """Put each keyframe but the first after the frame before it, at half the size."""
    pictures = [*chain(*zip(before, keyframes[1:], strict=True))] or keyframes
    return torch.cat([F.avg_pool2d(picture, 2) for picture in pictures])


def thing_latent(
    pack: ModelPack,
    recipe: Recipe,
    bodies: Sequence[Body],
    before: Sequence[Body],
    stuffs: Sequence[str],
    indices: tuple[int, ...],
    terms: tuple[OwnTerm, ...],
) -> tuple[LatentWindow, Recipe]:
    """Return the latent of keyframes, given what the thing is made of in each, and the settings to sample it with.

    Half of the views show the thing. The others show its texture, if that matters.
    """
    assert pack.decoder is not None
    source = torch.cat([body.source for body in bodies])
    mask = torch.cat([body.scattered(body.matte) for body in bodies])
    noun = pack.looks.noun(source)
    targets = torch.stack([pack.looks.thing_target(noun, stuff) for stuff in stuffs])
    finishes = [pack.looks.finish(stuff) for stuff in stuffs]
    config = recipe.guidance
    augment = config.augment.replace(views=max(1, config.augment.views // 2))
    if config.lambda_sound and max(finish.pattern for finish in finishes) >= PATTERNED:
        whole = mask.new_ones(len(mask), 1, pack.decoder.side, pack.decoder.side)
        views = RegionEmbeddings(pack.joint, whole, AugmentConfig(**augment.model_dump()))
        alone = pack.looks.targets(torch.stack([pack.looks.embed_words(s) for s in stuffs]))
        texture = TextureGuidance(SoundGuidance(views, alone.to(mask.device)))
        terms = (*terms, WeightedTerm(TEXTURE_WEIGHT * config.lambda_sound, texture))
    keyframes = ShadedKeyframes(ShaderDecoder(pack.decoder), bodies, before, finishes)
    alike = [first == second for first, second in pairwise(stuffs)]
    inputs = WindowInputs(
        indices=indices,
        source=2 * source - 1,
        mask=mask,
        sound_embeds=targets.to(mask.device),
        strength=mask.new_ones(len(mask)),
        pairs=keyframes.pairs(pack.flow, alike),
        own_terms=terms,
    )
    recipe = with_wider_views(recipe.replace(guidance__augment__views=augment.views), *WIDER_VIEWS)
    return LatentWindow.shown_by(keyframes, alike, pack, inputs, recipe), recipe


class Coater:
    """Follows a thing through the windows of an edit, and makes it of their materials."""

    def __init__(
        self, sampler: Sampler, course: MaterialCourse, *, spills: bool, is_clear: bool
    ) -> None:
        self._sampler = sampler
        self._course = course
        self._spills = spills
        self._pack = sampler.pack
        self._new_follower = partial(
            Follower, self._pack.flow, self._pack.device, is_clear=is_clear
        )
        self._follower = self._new_follower()
        self._poses: list[Pose | None] = []

    def follow(self, batch: WindowFrames) -> None:
        """Find the thing's pose in each frame of the next window."""
        if not batch.shared:
            self._follower = self._new_follower()
        self._poses = self._poses[len(self._poses) - batch.shared :]
        for frame in batch.frames[batch.shared :]:
            self._poses.append(self._follower(frame.seen, frame.source, frame.mask))

    def latent(self, batch: WindowFrames, recipe: Recipe) -> tuple[LatentWindow, Recipe]:
        """Return the latent of the window's keyframes, and the settings to sample it with."""

        def body(i: int) -> Body:
            pose = self._poses[i]
            assert pose is not None
            return self._body(pose, batch.frames[i], recipe.region.size)

        shown = batch.shown_keyframes
        bodies = [body(i) for i in shown]
        before = [body(i - 1 if i and self._poses[i - 1] else i) for i in shown[1:]]
        rows = batch.window.sampled_rows
        stuffs = [self._course.stuff(row) for row in rows]
        indices = tuple(self._sampler.cues.frames[rows].tolist())
        terms = self._sampler.terms
        return thing_latent(self._pack, recipe, bodies, before, stuffs, indices, terms)

    def paint(self, batch: WindowFrames, materials: Sequence[Sampled]) -> Iterator[np.ndarray]:
        """Coat the thing in the window's frames. Between keyframes of two materials, the second spreads over the first."""
        assert self._pack.decoder is not None
        window = batch.window
        keyframes = window.sampled_rows
        shaders = ShaderDecoder(self._pack.decoder)(torch.stack([m.latent for m in materials]))
        stuffs = [self._course.stuff(material.row) for material in materials]
        finishes = [self._pack.looks.finish(stuff) for stuff in stuffs]

        def coats(row: int) -> list[Coat]:
            first, fraction = window.place_of(row - window.start)
            second = min(first + 1, len(keyframes) - 1)
            if stuffs[first] == stuffs[second]:
                return [(shaders.between(first, fraction), finishes[first], 1)]
            between = range(keyframes[first], keyframes[second] + 1)
            turned = self._turned(row, list(between), stuffs[first], stuffs[second])
            shares = ((first, turned < 1), (second, turned))
            return [(shaders.between(i, 0), finishes[i], share) for i, share in shares]

        return self.coat(batch, coats)

    def coat(
        self, batch: WindowFrames, coats: Callable[[int], Sequence[Coat]]
    ) -> Iterator[np.ndarray]:
        """Coat the thing in the window's frames, given the materials of each, the lowest first."""
        for i, (frame, pose) in enumerate(zip(batch.frames, self._poses, strict=True)):
            row = batch.window.start + i
            cover = float(self._course.cover[row])
            if i < batch.shared:
                yield frame.edited
            elif cover == 0 or pose is None:
                yield frame.source
            else:
                shown = [
                    (shader, finish, cover * share) for shader, finish, share in coats(row) if share
                ]
                yield self._coated(frame, pose, row, shown)

    def _turned(self, row: int, rows: list[int], old: str, new: str) -> float:
        """Return how far a frame has turned from one material into another, around the moment at which the sound does."""
        times = self._sampler.cues.times
        still_old = self._course.share(old, rows) > self._course.share(new, rows)
        moment = times[rows[min(int(still_old.sum()), len(rows) - 1)]]
        begin = max(times[rows[0]], min(moment - SPREADING / 2, times[rows[-1]] - SPREADING))
        end = min(times[rows[-1]], begin + SPREADING)
        return float(np.interp(times[row], (begin, end), (0, 1)))

    def _coated(self, frame: Frame, pose: Pose, row: int, layers: Sequence[Coat]) -> np.ndarray:
        view = pose.view
        body = self._body(pose, frame)
        seconds = float(self._sampler.cues.times[row]) * self._sampler.recipe.sampling.drift.speed
        rings = ripple(body, float(self._course.ages[row]))
        shaded = [
            (shade(shader, finish, body, seconds=seconds, ripple=rings), share)
            for shader, finish, share in layers
        ]
        picture, emitted = coated(body, shaded)
        edited = frame.source.copy()
        edited[view.y : view.bottom, view.x : view.right] = _array((255 * picture).round().byte())
        if not emitted.any():
            return edited
        glow = 0.0
        for _, finish, share in layers:
            glow += share * (self._spills * finish.glows - glow)
        light, matte = (_array(body.scattered(values)) for values in (emitted, body.matte))
        shining = lit(edited, light, matte, pose, glow)
        return (
            shining
            if self._spills
            else cv2.blendLinear(shining, edited, frame.mask, 1 - frame.mask)
        )

    def _body(self, pose: Pose, frame: Frame, side: int | None = None) -> Body:
        device = self._pack.device
        return Body.of(
            pose, frame.source, frame.mask, side=side, spills=self._spills, device=device
        )


def _array(picture: Tensor) -> np.ndarray:
    return picture[0].permute(1, 2, 0).contiguous().cpu().numpy()
