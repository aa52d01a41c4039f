"""Render a fire or an explosion: draft it from its plate, sample it in a crop of the frame, and key it out.

The crop that is sampled follows the fire. Each keyframe is keyed out of it again, so that the compositor can scale it by the
loudness of every frame, let it lick, light the scene by it, and put it behind nearer figures.
"""

from abc import abstractmethod
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from functools import cached_property, partial
from itertools import count

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.compositing.layers import CuedFrame
from soundini.compositing.sites import STAND_IN
from soundini.compositing.sprites import Sprite, SpriteCompositor
from soundini.compositing.stream import Frame
from soundini.kit.compose import FULL_MASK
from soundini.legacy.keyframes.canvases import Plate
from soundini.legacy.keyframes.chain import KeyframeSampler
from soundini.legacy.keyframes.clouds import SampledCloud
from soundini.legacy.keyframes.flames import SampledFlames
from soundini.legacy.keyframes.keying import difference_matte, key_cloud, key_flames
from soundini.paper.flow.pairs import FlowPairs
from soundini.paper.flow.warp import warp
from soundini.paper.geometry import blurred, ramp, resized
from soundini.paper.guidance.compose import WeightedTerm
from soundini.paper.loop.paste import sharpened
from soundini.paper.loop.window import OwnTerm, WindowInputs
from soundini.sampling.windows.inbetween import keyframe_pairs, morph_layers
from soundini.sampling.windows.rendering import (
    SampledLayer,
    composite_layer,
    crop_around,
    cue_frame,
    to_array,
)
from soundini.sampling.windows.sampler import Renderer, WindowFrames
from soundini.sampling.windows.store import FinishedWindow

SMALLEST = 0.5
YOUNGEST = 0.25
"""Least size at which a fire is sampled, and least age in seconds of an explosion. The next frames may enlarge it."""
RETURN = 0.8
"""Share of the draft in what a later keyframe starts from. The rest is the keyframe before."""
FLAME_RISE = 0.3
CLOUD_RISE = 0.1
"""Upward speed of the texture within flames, and within a cloud, in crop heights a second."""
MOST_RISE = 0.25
"""Farthest that it moves between two keyframes, in crop heights."""


@dataclass
class Cutouts(SampledLayer):
    """What a fire or an explosion keeps from its plate on.

    Args:
        last: the last keyframe, premultiplied RGBA, ``[1, 4, h, w]`` in [-1, 1]. Before the first, it is the plate.
    """

    compositor: SpriteCompositor
    plate: Tensor
    last: Tensor

    def begin(self, at: CuedFrame, row: int, picture: Tensor) -> Callable[[], Frame]:
        return self.compositor.begin(at, to_array(picture))


class _SiteRenderer(Renderer):
    """Works on the crop around a site, which it tracks through one window.

    Args:
        rise: see :data:`FLAME_RISE`.
        grey: share of its colour that the plate loses.

    Attributes:
        draft, before: the arranged plate and the last keyframe, premultiplied RGBA in [0, 1] at the size of the crop.
        is_sudden: whether the keyframe appears at once, and is not tied to the last.
    """

    def __init__(
        self,
        chain: KeyframeSampler,
        batch: WindowFrames,
        element: SampledFlames | SampledCloud,
        rise: float,
        *,
        grey: float = 0.0,
        is_hit: bool = False,
    ) -> None:
        self._chain, self._batch = chain, batch
        self._is_first = batch.entry.depth == 1
        stored = batch.stored.track if isinstance(batch.stored, FinishedWindow) else []
        if self._is_first and (first := batch.inherit(Plate)):
            compositor = SpriteCompositor(element)
            cutouts = Cutouts(compositor, first.picture, first.picture)
        else:
            cutouts = batch.inherit(Cutouts)
            assert cutouts is not None
        self._cutouts = cutouts
        self.is_sudden = self._is_first or is_hit
        backdrops = list(map(partial(cue_frame, chain), batch.frames, count(batch.window.start)))
        shown = [at for at in backdrops[batch.shared :] if at.held]
        self._track = cutouts.compositor.track(shown, stored)
        if not batch.entry.rows:
            return
        at = backdrops[batch.entry.rows[0] - batch.window.start]
        plate = torch.lerp(cutouts.plate, cutouts.plate.mean(1, keepdim=True), grey)
        self._source, self.draft = self._crop(at, element, to_array(plate))
        self.before = self.draft
        if not self._is_first:  # bilinear resizing would blur the frames after each keyframe
            last = (cutouts.last + 1) / 2
            self.before = F.interpolate(last, _size_of(self.draft), mode="bicubic").clamp(0, 1)
        self._motion = self._rising(rise)

    def _crop(
        self, at: CuedFrame, element: SampledFlames | SampledCloud, plate: np.ndarray
    ) -> tuple[Tensor, Tensor]:
        """Return the frame around the main sprite at the model's size, and its draft."""
        sprite = self._cutouts.compositor.main_sprite(at) or STAND_IN
        sprite = Sprite(sprite.site, max(sprite.age, YOUNGEST), max(sprite.size, SMALLEST))
        planned = self._chain.recipe_of(self._batch.entry).region.size
        source = crop_around(at, element.extent(at, sprite), planned, self._chain.pack)
        size = _size_of(source)
        draft = torch.from_numpy(element.draft(at, sprite, plate, size[0])).permute(2, 0, 1)[None]
        return source, resized(draft, size).clamp(0, 1).to(source)

    def _rising(self, rise: float) -> FlowPairs:
        """Return the motion within the crop from each frame to the next. It ends at the fire's outline and its foot."""
        chain, window, cutout = self._chain, self._batch.window, self.before
        height = cutout.shape[-2]
        speed = rise * chain.recipe.sampling.drift.speed
        step = min(speed * float(chain.cues.durations[window.start]), MOST_RISE / len(window))
        up = step * height * blurred(cutout[:, 3:], 0.08 * height) ** 2 * _above_foot(cutout)
        flow = torch.cat([0 * up, -up], 1).expand(len(window) - 1, -1, -1, -1)
        return FlowPairs(flow, -flow, *torch.ones_like(flow).split(1, 1))

    @cached_property
    def pairs(self) -> FlowPairs:
        """The motion from the last keyframe to this one, for L_flow."""
        motion = self._motion
        return motion.window(0, 1) if self.is_sudden else keyframe_pairs(motion, [0, len(motion)])

    def inputs(self, start: Tensor) -> WindowInputs:
        """Prepare to sample the crop with a cut-out laid over it."""
        chain, keyframe, source = self._chain, self._batch.entry, self._source
        embeds = chain.embed(keyframe.target, [keyframe.window.start, *keyframe.rows]).to(source)
        focus = (1.6 * blurred(self.draft[:, 3:], 0.06 * min(_size_of(source)))).clamp(max=1)
        level = torch.from_numpy(chain.dynamics.level[keyframe.rows]).to(source)
        return WindowInputs(
            indices=tuple(chain.cues.frames[keyframe.rows].tolist()),
            source=source,
            mask=(FULL_MASK * focus).clamp(max=1),
            sound_embeds=embeds[1:],
            strength=source.new_ones(1),
            pairs=self.pairs,
            anchor=None if self.is_sudden else _over(self.before, source),
            own_terms=tuple(partial(_at_level, term, level) for term in chain.terms),
            focus=focus,
            drafts=_over(start, source),
            renewal=keyframe.noise_level,
            anchor_embed=None if self.is_sudden else embeds[:1],
            phrases=chain.phrases,
        )

    def finish(self, x: Tensor) -> FinishedWindow:
        return replace(super().finish(x), track=self._track)

    @abstractmethod
    def key(self, picture: Tensor, changed: Tensor) -> Tensor: ...

    def composite(self, finished: FinishedWindow) -> tuple[Iterator[Frame], Cutouts]:
        """Key out the keyframe, morph the last one into it, and render the frames."""
        cutouts, length = self._cutouts, len(self._batch.frames)
        pictures = [cutouts.last] * length
        if self._batch.entry.rows:
            draft = self.draft
            sampled = resized(torch.from_numpy(finished.result).to(draft), _size_of(draft))
            if self._chain.terms:  # a user's loss may ask for another hue
                draft[:, :3] = draft[:, 3:] * (sampled + 1) / 2
            cutout = self.key(sampled, difference_matte(sampled, self._source))
            layers = [cutout] * length if self._is_first else self._morph(cutout)
            pictures = [2 * each[:, :4] - 1 for each in layers]
        cutouts.last = pictures[-1]
        return composite_layer(self._chain, self._batch, cutouts, pictures), cutouts

    def _morph(self, cutout: Tensor) -> list[Tensor]:
        keys = F.pad(torch.cat([self.before, cutout]), (0, 0, 0, 0, 0, 1), value=1)
        end, flow = len(self._motion), self._chain.pack.flow
        between = morph_layers(keys, [0, end], [end] * self.is_sudden, self._motion, flow)
        return [self.before, *(layer for _, layer in between), cutout]


class FireRenderer(_SiteRenderer):
    """Samples flames from copies of their plate, mixed with the previous keyframe after moving it upwards."""

    def __init__(self, chain: KeyframeSampler, batch: WindowFrames) -> None:
        super().__init__(chain, batch, SampledFlames(), FLAME_RISE)

    def prepare(self) -> WindowInputs:
        if self.is_sudden:
            return self.inputs(self.draft)
        risen = warp(self.before, self.pairs.flow_bwd)
        return self.inputs(self.draft.lerp(risen, (1 - RETURN) * _above_foot(risen)))

    def key(self, picture: Tensor, changed: Tensor) -> Tensor:
        return key_flames(sharpened(picture[0], self._source[0])[None], changed, self.draft)


class ExplosionRenderer(_SiteRenderer):
    """Samples a cloud from copies of its plate alone, which lose their colour as it cools. A hit appears at once."""

    def __init__(self, chain: KeyframeSampler, batch: WindowFrames) -> None:
        now = chain.dynamics[batch.entry.rows]
        smoke, is_hit = float(now.smoke.sum()), bool(now.is_hit.any())
        super().__init__(chain, batch, SampledCloud(), CLOUD_RISE, grey=smoke, is_hit=is_hit)

    def prepare(self) -> WindowInputs:
        return self.inputs(self.draft)

    def key(self, picture: Tensor, changed: Tensor) -> Tensor:
        return key_cloud(picture, changed, self.draft)


def _at_level(term: OwnTerm, level: Tensor, inputs: WindowInputs) -> WeightedTerm:
    """Tell a user's loss the loudness. Guidance is at full strength, since a quiet fire is small and not faint."""
    return term if isinstance(term, WeightedTerm) else term(replace(inputs, strength=level))


def _above_foot(picture: Tensor) -> Tensor:
    """Return 0 in the rows on which a fire stands, rising to 1. Sampling frays a foot, and that must not add up."""
    return ramp(torch.linspace(0, 1, picture.shape[-2]), 0.75, 0.45)[:, None].to(picture)


def _over(cutout: Tensor, source: Tensor) -> Tensor:
    return (2 * cutout[:, :3] + (1 - cutout[:, 3:]) * (source + 1) - 1).clamp(-1, 1)


def _size_of(picture: Tensor) -> tuple[int, int]:
    return picture.shape[-2], picture.shape[-1]
