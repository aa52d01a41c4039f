"""Sample the material of a thing, with CLIP looking at the thing in its scene, and coat it in every frame."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cache
from itertools import pairwise

import cv2
import numpy as np
import torch
from torch import Tensor

from soundini.base.boxes import Box
from soundini.config.recipe import Recipe
from soundini.drawing.stream import Frame
from soundini.paper.flow.pairs import FlowPairs
from soundini.paper.guidance.compose import Decoded, WeightedTerm
from soundini.paper.guidance.terms import (
    AugmentConfig,
    GuidanceContext,
    RegionEmbeddings,
    SoundGuidance,
)
from soundini.paper.packs.pack import ModelPack
from soundini.paper.sampling.course import SPREADING, MaterialCourse
from soundini.paper.sampling.latent import LatentWindow, Sampled
from soundini.paper.sampling.sampler import Sampler, WindowFrames
from soundini.paper.sampling.window import OwnTerm, WindowInputs
from soundini.paper.surfaces.body import FRINGE, Body, Follower, Pose
from soundini.paper.surfaces.coat import coated, lit, ripple
from soundini.paper.surfaces.finishes import Finish
from soundini.paper.surfaces.prior import colours_of
from soundini.paper.surfaces.shader import Shader, ShaderDecoder, shade

WIDER_VIEWS = (1.6, 2.6)
"""Factors on the least and the largest side of a view of a thing, so that CLIP sees all of it at times."""
PATTERNED = 0.7
"""``Finish.pattern`` from which CLIP also looks at the texture alone."""
TEXTURE_WEIGHT = 2.0


@dataclass(frozen=True)
class TextureGuidance:
    """L_SG on the flat texture. On a thing alone, bent and shaded, flowers or stitches would never take shape."""

    guidance: SoundGuidance
    name = "texture"

    def __call__(self, context: GuidanceContext) -> Tensor:
        assert context.carried is not None
        shift = torch.randint(context.carried.shape[-1], (2,), generator=context.generator)
        tiles = colours_of(context.carried).roll(shift.tolist(), (2, 3))
        return self.guidance(replace(context, x_in=2 * tiles - 1))


@dataclass(frozen=True)
class ShadedKeyframes:
    """Keyframes with a shader on a thing."""

    decoder: ShaderDecoder
    bodies: Sequence[Body]
    finishes: Sequence[Finish]

    def decode(self, latents: Tensor, shift: Tensor | None) -> Decoded:
        """Paint the keyframes. The image encoder sees them as they are."""
        shader = self.decoder(latents)
        pictures = [
            coated(body, [(shade(shader.between(i, 0), finish, body, shift=shift), 1)])[0]
            for i, (body, finish) in enumerate(zip(self.bodies, self.finishes, strict=True))
        ]
        frames = 2 * torch.cat(pictures) - 1
        return Decoded(frames, frames, shader.material.field)

    def equalise(self, gradient: Tensor) -> Tensor:
        return self.decoder.equalise(gradient)


def thing_latent(
    pack: ModelPack,
    recipe: Recipe,
    bodies: Sequence[Body],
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
    inputs = WindowInputs(
        indices=indices,
        source=2 * source - 1,
        mask=mask,
        sound_embeds=targets.to(mask.device),
        strength=mask.new_ones(len(mask)),
        pairs=FlowPairs.still(mask[1:]),
        own_terms=terms,
    )
    recipe = recipe.replace(
        guidance__augment__views=augment.views,
        guidance__augment__min_scale=min(4, WIDER_VIEWS[0] * augment.min_scale),
        guidance__augment__max_scale=min(4, WIDER_VIEWS[1] * augment.max_scale),
    )
    keyframes = ShadedKeyframes(ShaderDecoder(pack.decoder), bodies, finishes)
    alike = [first == second for first, second in pairwise(stuffs)]
    return LatentWindow.shown_by(keyframes, alike, pack, inputs, recipe), recipe


class Coater:
    """Follows a thing through the windows of an edit, and makes it of their materials."""

    def __init__(self, sampler: Sampler, course: MaterialCourse, *, spills: bool) -> None:
        self._sampler = sampler
        self._course = course
        self._spills = spills
        self._pack = sampler.pack
        self._finish = cache(sampler.pack.looks.finish)
        self._follower = Follower(self._pack.flow, self._pack.device)
        self._poses: list[Pose | None] = []

    def follow(self, batch: WindowFrames) -> None:
        """Find the thing's pose in each frame of the next window."""
        if not batch.shared:
            self._follower = Follower(self._pack.flow, self._pack.device)
        self._poses = self._poses[len(self._poses) - batch.shared :]
        for frame in batch.frames[batch.shared :]:
            self._poses.append(self._follower(frame.seen.picture, frame.source, frame.mask))

    def latent(self, batch: WindowFrames, recipe: Recipe) -> tuple[LatentWindow, Recipe]:
        """Return the latent of the window's keyframes, and the settings to sample it with."""
        bodies = []
        for i in batch.shown_keyframes:
            pose = self._poses[i]
            assert pose is not None
            bodies.append(self._body(pose, batch.frames[i], recipe.region.size))
        rows = batch.window.sampled_rows
        stuffs = [self._course.stuff(row) for row in rows]
        indices = tuple(self._sampler.cues.frames[rows].tolist())
        return thing_latent(self._pack, recipe, bodies, stuffs, indices, self._sampler.terms)

    def paint(self, batch: WindowFrames, materials: Sequence[Sampled]) -> Iterator[np.ndarray]:
        """Coat the thing in the window's frames. Between keyframes of two materials, the second spreads over the first."""
        assert self._pack.decoder is not None
        window = batch.window
        keyframes = window.sampled_rows
        shaders = ShaderDecoder(self._pack.decoder)(torch.stack([m.latent for m in materials]))
        stuffs = [self._course.stuff(material.row) for material in materials]
        for row, (frame, pose) in enumerate(
            zip(batch.frames, self._poses, strict=True), window.start
        ):
            cover = float(self._course.cover[row])
            if cover == 0 or pose is None:
                yield frame.source
                continue
            first = bisect_right(keyframes, row) - 1
            second = min(first + 1, len(keyframes) - 1)
            between = range(keyframes[first], keyframes[second] + 1)
            if stuffs[first] == stuffs[second]:
                fraction = (row - between.start) / max(len(between) - 1, 1)
                layers = [(shaders.between(first, fraction), stuffs[first], cover)]
            else:
                turned = self._turned(row, list(between), stuffs[first], stuffs[second])
                shares = ((first, cover * (turned < 1)), (second, cover * turned))
                layers = [(shaders.between(i, 0), stuffs[i], share) for i, share in shares if share]
            yield self._coated(frame, pose, row, layers)

    def _turned(self, row: int, rows: list[int], old: str, new: str) -> float:
        """Return how far a frame has turned from one material into another, around the moment at which the sound does."""
        times = self._sampler.cues.times
        still_old = self._course.share(old, rows) > self._course.share(new, rows)
        moment = times[rows[min(int(still_old.sum()), len(rows) - 1)]]
        begin = max(times[rows[0]], min(moment - SPREADING / 2, times[rows[-1]] - SPREADING))
        end = min(times[rows[-1]], begin + SPREADING)
        return float(np.interp(times[row], (begin, end), (0, 1)))

    def _coated(
        self, frame: Frame, pose: Pose, row: int, layers: Sequence[tuple[Shader, str, float]]
    ) -> np.ndarray:
        height, width = frame.mask.shape
        pad = round(FRINGE * pose.size) + 3
        left, top = max(0, pose.box.x - pad), max(0, pose.box.y - pad)
        right, bottom = min(width, pose.box.right + pad), min(height, pose.box.bottom + pad)
        view = Box(left, top, right - left, bottom - top)
        body = self._body(pose, frame, view)
        seconds = float(self._sampler.cues.times[row]) * self._sampler.recipe.sampling.drift.speed
        rings = ripple(body, float(self._course.ages[row]))
        shaded = [
            (shade(shader, self._finish(stuff), body, seconds=seconds, ripple=rings), share)
            for shader, stuff, share in layers
        ]
        picture, emitted = coated(body, shaded)
        edited = frame.source.copy()
        edited[top:bottom, left:right] = _array((255 * picture).round().byte())
        if not emitted.any():
            return edited
        glow = 0.0
        for _, stuff, share in layers:
            glow += share * (self._spills * self._finish(stuff).glow - glow)
        light, matte = (_array(body.scattered(values)) for values in (emitted, body.matte))
        shining = lit(edited, light, matte, view, pose, glow)
        return (
            shining
            if self._spills
            else cv2.blendLinear(shining, edited, frame.mask, 1 - frame.mask)
        )

    def _body(self, pose: Pose, frame: Frame, view: Box | int) -> Body:
        pictures = frame.seen.picture, frame.source, frame.mask
        return Body.of(pose, *pictures, view, spills=self._spills, device=self._pack.device)


def _array(picture: Tensor) -> np.ndarray:
    return picture[0].permute(1, 2, 0).contiguous().cpu().numpy()
