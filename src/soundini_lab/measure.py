"""Measure an edited file: its coherence, the part outside the region, its likeness to the sound, and its timing."""

import math
from collections.abc import Callable, Generator, Iterator, Mapping, Sequence
from contextlib import closing
from dataclasses import asdict, dataclass, field, replace
from itertools import islice, pairwise
from pathlib import Path
from typing import Any

import numpy as np
import torch
import torch.nn.functional as F
from pydantic import TypeAdapter
from torch import Tensor

from soundini.base.generators import finish
from soundini.editing.edit import FileEdit
from soundini.editing.inputs import reading_edit
from soundini.editing.request.edit import EditRequest
from soundini.errors import ConfigError, MediaError, Option, SoundiniError
from soundini.events import PicturesSeen, TemporalFigures
from soundini.media.video import Video
from soundini.method.flow import estimate_pairs
from soundini.models.compute import pick_device
from soundini.models.config import EMBEDDED
from soundini.models.flow.dis import DISFlow
from soundini.models.joint.protocol import EmbedsText
from soundini.models.pack import Pack, ReadyPack, embedded_pack
from soundini.models.packs.networks import load_encoders
from soundini.models.packs.pack import Encoders, clip_file, load_clip
from soundini.models.perceptual import load_perceptual
from soundini.models.ready import READY_PACK
from soundini.models.store import CLIP, LAPTOP_PACKS, converted_file
from soundini.rendering.drawing.change import rank_correlation
from soundini.sampling.pipeline.targets import embed_track
from soundini.sampling.windows.coherence import WarpSums, warp_sums
from soundini.sound.track.hearing import SoundTrack, is_drawn
from soundini_lab.data import CLASSES
from soundini_lab.features import PooledFeatures, region_crops
from soundini_lab.judge import SENTENCES, Judge, class_columns
from soundini_lab.metrics import FidelityMeter, MotionMeter, peak_alignment
from soundini_lab.report import spread_frames

_CHUNK_FRAMES = 8
"""Frames that are in memory at a time, in addition to the last one before them."""

_MAX_JUDGED_FRAMES = 12
"""Frames of an edit for the judge, evenly spaced. It takes half a second per frame on a CPU."""


@dataclass(frozen=True)
class EditMeasures:
    sound: str
    """Class of the sound, or two classes for a sound that changes, such as ``fire-to-rain``. Empty if unknown."""
    region: TemporalFigures | None
    """Warp error between neighbouring frames in the region, along the source's flow."""
    whole: TemporalFigures | None
    """Warp error of the whole frame."""
    motion: float | None
    """Motion that the edit adds, see :class:`.metrics.MotionMeter`, as a share of the frame's shorter side per frame."""
    similarity: tuple[float | None, float | None]
    """Mean cosine between ImageNet features of the region in neighbouring frames, for the source and for the edit."""
    psnr_outside: float | None
    """PSNR in dB outside all regions. Infinite if nothing differs, and None if the regions cover everything."""
    ssim_outside: float | None
    """SSIM outside all regions."""
    perceptual: str
    """Name of the perceptual distance, which is ``lpips-vgg16`` if its weights are installed."""
    perceptual_outside: float | None
    """Mean perceptual distance outside all regions, which are blanked in both videos."""
    loudness: list[float]
    """Strength of the sound at each frame, 0 to 1."""
    change: list[float]
    """Mean absolute change of each frame in the region, 0 to 1."""
    before: list[float | None]
    """Judge's probability of the sound's class in the region of each source frame, or the sum for both classes if it changes.
    None for frames that were not judged."""
    after: list[float | None]
    """The same probability for the edited frames."""
    turn: list[float | None]
    """For a sound that changes, the probability of its second class minus that of its first, after the edit. Otherwise empty."""
    joint_score: tuple[float | None, float | None]
    """Mean cosine between the region and its sound in the joint space, for the source and for the edit. As this space guided the
    edit, the figure must not be used to compare methods. None if the models have no joint space, as those that draw."""
    likeness_before: list[float | None] = field(default_factory=list)
    """Cosine between the region of each source frame and the sentences of the sound's class. None for frames that were not
    judged."""
    likeness_after: list[float | None] = field(default_factory=list)
    """The same cosine for the edited frames."""
    clip_score: tuple[float | None, float | None] = (None, None)
    """The paper's CLIP score, for the source and for the edit: the mean cosine between the region and a sentence about the
    sound's class. None if CLIP is not installed. It must not be used to compare edits that CLIP guided."""

    def record(self) -> dict[str, Any]:
        """Convert the figures to JSON values."""
        infinite = {"psnr_outside": "inf"} if self.psnr_outside == math.inf else {}
        return asdict(self) | infinite  # JSON has no infinity

    @classmethod
    def of_record(cls, record: Mapping[str, Any]) -> EditMeasures:
        """Read the JSON values of :meth:`record`.

        Raises:
            ValueError: they are not valid.
        """
        return TypeAdapter(cls).validate_python(record)

    @property
    def probability(self) -> tuple[float | None, float | None]:
        """Mean of :attr:`before` and of :attr:`after`, or None."""
        return _mean(self.before), _mean(self.after)

    @property
    def likeness(self) -> tuple[float | None, float | None]:
        """Mean likeness before and after the edit, or None."""
        return _mean(self.likeness_before), _mean(self.likeness_after)

    @property
    def likeness_follows(self) -> float | None:
        """Rank correlation between loudness and added likeness, or None."""
        known = [
            (loudness, after - before)
            for loudness, before, after in zip(
                self.loudness, self.likeness_before, self.likeness_after, strict=False
            )
            if before is not None and after is not None
        ]
        return rank_correlation(*np.array(known).T) if known else None

    @property
    def follows_loudness(self) -> float:
        """Rank correlation between loudness and change."""
        return rank_correlation(np.array(self.loudness), np.array(self.change))

    @property
    def follows_turn(self) -> float | None:
        """Rank correlation between :attr:`turn` and time, or None."""
        known = [(time, value) for time, value in enumerate(self.turn) if value is not None]
        return rank_correlation(*np.array(known).T) if known else None

    @property
    def peaks_align(self) -> float | None:
        return peak_alignment(np.array(self.loudness), np.array(self.change))


def measure_edit(
    request: EditRequest,
    edited: Path,
    judge: Judge | None,
    sound: str | None = None,
    pack: Pack | None = None,
    *,
    number: int = 0,
) -> Iterator[PicturesSeen | EditMeasures]:
    """Compare an edited file with its source, mask and sound.

    Except for the joint score, no figure uses a network that guided the edit. Only a few frames are in memory at a time. The
    diffusion prior is not loaded.

    Args:
        judge: judge of the content, or None to leave out its figures.
        sound: class of the sound, or two classes for a sound that changes (``fire-to-rain``). None for the class that the request
            sets, or that the models hear.
        pack: the models of the edit, if they are already loaded.
        number: number of the sound to measure, in its own region, if the edit has several. Figures of the outside are the same
            for all.

    Yields:
        The progress, and finally the figures.
    """
    if sound is not None:
        class_columns(sound)  # raises an error if a class is unknown
    with closing(
        finish(reading_edit(request, lambda: pack or _load_without_prior(request)))
    ) as edit:
        track = edit.passes[number].track
        if sound is None:
            names = track.mean_chosen
            if not names and number == 0:
                raise ConfigError(
                    "the models {name} cannot name sounds; set the class with {option}",
                    name=edit.pack.name,
                    option=Option("sound_class"),
                )
            sound = next(iter(names), "")
            if number == 0 and not (track.table or is_drawn(sound)):
                class_columns(sound)  # raises an error if a class is unknown
            elif sound not in CLASSES:
                sound = ""
        meter = _Figures(edit.pack, track, judge if sound else None, sound)
        yield from _compare(edit, number, edited, meter)
        yield meter.figures(track.strength)


def _load_without_prior(request: EditRequest) -> Pack:
    """Load what hears the sound and finds the region again, and the joint space if there is one."""
    models, recipe = request.models, request.recipe
    if models == READY_PACK:
        return ReadyPack()
    if models == EMBEDDED:
        return embedded_pack()
    if models in LAPTOP_PACKS and not converted_file(CLIP).is_file():
        return replace(embedded_pack(), is_described=True)  # they hear with the same ear
    device, flow = pick_device(recipe.compute.device), recipe.compute.flow
    return load_encoders(models, device=device, flow=flow, sound_encoder=recipe.joint.sound_encoder)


def _compare(edit: FileEdit, number: int, edited: Path, meter: _Figures) -> Generator[PicturesSeen]:
    with Video(edit.request.video) as before, Video(edited) as after:
        was, now = (f"{r.info.width}x{r.info.height}" for r in (before, after))
        height, width = before.info.height, before.info.width
        if now not in (
            was,
            f"{width + width % 2}x{height + height % 2}",
        ):  # results have even sides
            raise MediaError(
                "{file} is {now}, its source {was}; name the recipe that made it",
                file=edited,
                now=now,
                was=was,
            )
        edited_frames = (f.rgb[:height, :width] for f in after.frames())
        source_frames = (f.rgb for f in before.frames(edit.frames[0], edit.frames[-1] + 1))
        masks = zip(*(iter(one.region.masks) for one in edit.passes), strict=True)
        frames = zip(source_frames, edited_frames, masks, strict=False)
        previous: list[tuple[np.ndarray, np.ndarray, tuple[np.ndarray, ...]]] = []
        done = 0
        while chunk := list(islice(frames, _CHUNK_FRAMES)):
            source, result, regions = (np.stack(x) for x in zip(*previous, *chunk, strict=True))
            meter.add(source, result, regions[:, number], regions.max(1), len(previous))
            previous = chunk[-1:]
            done += len(chunk)
            yield PicturesSeen(done, len(edit.frames))
        more = next(edited_frames, None) is not None
    if more or done != len(edit.frames):
        raise MediaError(
            "{edited} has {has} frames, but its recipe edits {frame_count}; name the recipe that "
            "made it",
            edited=edited,
            has=f"more than {done}" if more else done,
            frame_count=len(edit.frames),
        )


class _Figures:
    """Computes all figures from a few frames at a time.

    Args:
        sound: class of the sound, see :func:`measure_edit`.
    """

    def __init__(self, pack: Pack, track: SoundTrack, judge: Judge | None, sound: str) -> None:
        encoders = pack if isinstance(pack, Encoders) else None
        perceptual = load_perceptual("auto", encoders.perceptual_folder if encoders else None)
        assert perceptual is not None
        self._flow = encoders.flow if encoders else DISFlow()
        self._joint = (encoders.joint, embed_track(track, encoders.joint)) if encoders else None
        self._perceptual = perceptual
        self._network = PooledFeatures()
        self._judge = judge
        count = len(track.strength)
        self._judged = set(spread_frames(count, min(count, _MAX_JUDGED_FRAMES)))
        self._region = WarpSums()
        self._whole = WarpSums()
        self._motion = MotionMeter()
        self._outside = FidelityMeter()
        self._distances: list[float] = []
        self._change: list[float] = []
        # one list for the source, and one for the edit
        self._features: tuple[list[Tensor | None], list[Tensor | None]] = ([], [])
        self._likeness: tuple[list[Tensor | None], list[Tensor | None]] = ([], [])
        self._scores: tuple[list[float], list[float]] = ([], [])
        self._clip_scores: tuple[list[float], list[float]] = ([], [])
        self._sound = sound
        self._classes = class_columns(sound) if sound else []
        self._clip = find_clip(pack) if sound else None
        if self._clip is not None:
            sentences = [SENTENCES[CLASSES[column]][0] for column in self._classes]
            self._sentences = self._clip.embed_text(sentences)

    @torch.no_grad()
    def add(
        self,
        source: np.ndarray,
        edited: np.ndarray,
        masks: np.ndarray,
        all_masks: np.ndarray,
        known: int,
    ) -> None:
        """Measure frames, ``uint8 [T, H, W, 3]``, and their pairs.

        Args:
            masks: the region of the measured sound.
            all_masks: the regions of all sounds.
            known: number of frames at the beginning that were already measured. Only their pairs are new.
        """
        a, b = (torch.from_numpy(x).movedim(-1, 1).float() / 255 for x in (source, edited))
        mask = torch.from_numpy(masks)[:, None]
        outside = torch.from_numpy(all_masks)[:, None] == 0
        self._add_pairs(a * 2 - 1, b * 2 - 1, (mask > 0).float())
        for i in range(known, len(source)):
            one = slice(i, i + 1)
            self._add_outside(a[one], b[one], outside[one].float())
            area = float(mask[i].sum())
            change = float(((b[i] - a[i]).abs().mean(0) * mask[i, 0]).sum())
            self._add_region(source[one], edited[one], masks[one] if area else None)
            self._change.append(change / area if area else 0.0)

    def _add_outside(self, source: Tensor, edited: Tensor, outside: Tensor) -> None:
        self._outside.add(source, edited, outside)
        if outside.any():
            before, after = ((frame * 2 - 1) * outside for frame in (source, edited))
            self._distances.append(float(self._perceptual(after, before, outside)))

    def _add_region(self, source: np.ndarray, edited: np.ndarray, masks: np.ndarray | None) -> None:
        """Add the features of a region, before and after the edit."""
        index = len(self._change)
        for side, frame in enumerate((source, edited)):
            if masks is None:
                self._features[side].append(None)
                self._likeness[side].append(None)
                continue
            self._features[side].append(self._network.region(frame, masks)[0])
            judge = self._judge if index in self._judged else None
            self._likeness[side].append(None if judge is None else judge.region(frame, masks)[0])
            if self._joint is not None:
                joint, sound_embeds = self._joint
                crop = region_crops(frame, masks, joint.image_size).to(sound_embeds.device)
                score = F.cosine_similarity(joint.embed_images(crop)[0], sound_embeds[index], dim=0)
                self._scores[side].append(float(score))
            if self._clip is not None and index in self._judged:
                crop = region_crops(frame, masks, self._clip.image_size).to(self._sentences.device)
                cosines = self._clip.embed_images(crop) @ self._sentences.T
                self._clip_scores[side].append(float(cosines.max()))

    def _add_pairs(self, source: Tensor, edited: Tensor, region: Tensor) -> None:
        """Add the warp errors and the additional motion of the edit."""
        flow = self._flow
        pairs = estimate_pairs(source, flow)
        self._region += warp_sums(source, edited, pairs, region)
        self._whole += warp_sums(source, edited, pairs, torch.ones_like(region))
        side = min(source.shape[-2:])
        for i, (before, after) in enumerate(pairwise(edited.split(1))):
            one = slice(i, i + 1)
            visible = pairs.visible_fwd[one] * region[one]
            self._motion.add(pairs.flow_fwd[one] / side, flow(before, after) / side, visible)

    def figures(self, strength: np.ndarray) -> EditMeasures:
        """Summarise the figures.

        Args:
            strength: strength of the sound at each frame, ``[T]``.
        """
        columns = self._classes
        before, after = (self._probabilities(side) for side in (0, 1))
        likeness = [_compute_each(side, lambda c: c[columns].max()) for side in self._likeness]
        return EditMeasures(
            sound=self._sound,
            region=self._region.figures(),
            whole=self._whole.figures(),
            motion=self._motion.mean,
            similarity=(_similarity(self._features[0]), _similarity(self._features[1])),
            psnr_outside=self._outside.psnr,
            ssim_outside=self._outside.ssim,
            perceptual=self._perceptual.name,
            perceptual_outside=_mean(self._distances),
            loudness=strength.tolist(),
            change=self._change,
            before=_compute_each(before, lambda p: p[columns].sum()),
            after=_compute_each(after, lambda p: p[columns].sum()),
            turn=_compute_each(after, lambda p: p[columns[1]] - p[columns[0]])
            if len(columns) > 1
            else [],
            joint_score=(_mean(self._scores[0]), _mean(self._scores[1])),
            likeness_before=likeness[0],
            likeness_after=likeness[1],
            clip_score=(_mean(self._clip_scores[0]), _mean(self._clip_scores[1])),
        )

    def _probabilities(self, side: int) -> list[Tensor | None]:
        judge = self._judge
        return [
            None if judge is None or cosines is None else judge.probabilities(cosines)
            for cosines in self._likeness[side]
        ]


def find_clip(pack: Pack) -> EmbedsText | None:
    """Return the CLIP of the models, or the installed one, or None."""
    try:
        return pack.text_space if isinstance(pack, Encoders) else load_clip(clip_file())
    except SoundiniError:
        return None


def _compute_each(
    values: Sequence[Tensor | None], compute: Callable[[Tensor], Tensor]
) -> list[float | None]:
    return [None if value is None else float(compute(value)) for value in values]


def _mean(values: Sequence[float | None]) -> float | None:
    known = [value for value in values if value is not None]
    return float(np.mean(known)) if known else None


def _similarity(features: Sequence[Tensor | None]) -> float | None:
    """Compute the mean cosine between neighbouring regions."""
    known = [(a, b) for a, b in pairwise(features) if a is not None and b is not None]
    return _mean([float(F.cosine_similarity(a, b, dim=0)) for a, b in known])
