"""Measure an edited file against its source: flicker, changes outside the region, likeness to the sound, and timing.

``soundini measure`` and ``benchmark`` use this. The *judge* is SigLIP, which says how much a region looks like the sound's class.
The *joint space* is the space of image and sound embeddings in which the edit was guided.
"""

import math
from collections.abc import Callable, Generator, Iterator, Mapping, Sequence
from contextlib import closing
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path
from typing import Any

import numpy as np
import torch
import torch.nn.functional as F
from pydantic import TypeAdapter
from torch import Tensor

from soundini.base.generators import finish
from soundini.editing.edit import FileEdit
from soundini.editing.inputs import Reading, reading_edit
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
from soundini_lab.metrics import WeightedMean, peak_alignment, psnr, ssim_map
from soundini_lab.report import spread_frames

_MAX_JUDGED_FRAMES = 12
"""Maximum number of evenly spaced frames that the judge scores per edit. It takes half a second per frame on a CPU."""


@dataclass(frozen=True)
class EditMeasures:
    sound: str
    """Class of the sound, or two classes for a sound that changes, such as ``fire-to-rain``. Empty if unknown."""
    region: TemporalFigures | None
    """Warp error between neighbouring frames in the region, along the source's flow."""
    whole: TemporalFigures | None
    """Warp error of the whole frame."""
    motion: float | None
    """Mean distance between the flow of the edit and that of its source, as a share of the frame's shorter side per frame. It
    is 0 for an effect that is fixed to the scene. Flicker counts as motion too, and neither large nor small values are better."""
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
    edit, the score must not be used to compare methods. None for models without a joint space, such as the embedded ones."""
    likeness_before: list[float | None] = field(default_factory=list)
    """Cosine between the region of each source frame and the sentences of the sound's class. None for frames that were not
    judged."""
    likeness_after: list[float | None] = field(default_factory=list)
    """The same cosine for the edited frames."""
    clip_score: tuple[float | None, float | None] = (None, None)
    """The paper's CLIP score, for the source and for the edit: the mean cosine between the region and a sentence about the
    sound's class. None if CLIP is not installed. It must not be used to compare edits that CLIP guided."""

    def record(self) -> dict[str, Any]:
        """Convert the metrics to JSON values."""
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
        frames = zip(self.loudness, self.likeness_before, self.likeness_after, strict=False)
        known = [(level, b - a) for level, a, b in frames if a is not None and b is not None]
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
) -> Generator[PicturesSeen, None, EditMeasures]:
    """Compare an edited file with its source, mask and sound.

    Except for the joint score, no metric uses a network that guided the edit. Only two frames are in memory at a time. The
    diffusion prior is not loaded.

    Args:
        judge: judge of the content, or None to leave out its metrics.
        sound: class of the sound, or two classes for a sound that changes (``fire-to-rain``). None for the class that the request
            sets, or that the models detect.
        pack: the models of the edit, if they are already loaded.
        number: number of the sound to measure, in its own region, if the edit has several. Metrics outside the regions
            are the same for all sounds.
    """
    if sound is not None:
        class_columns(sound)  # raises an error if a class is unknown
    with closing(
        finish(
            reading_edit(
                request, lambda: pack or _load_without_prior(request), Reading(reads_all=True)
            )
        )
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
        meter = _EditMeter(edit.pack, track, judge if sound else None, sound)
        for done, (source, result, masks) in enumerate(_read_frames(edit, edited), 1):
            meter.add(source, result, masks[number], np.max(masks, 0))
            yield PicturesSeen(done, len(edit.frames))
        return meter.measures()


def _load_without_prior(request: EditRequest) -> Pack:
    """Load the models that classify the sound and find the region, and the joint space if there is one."""
    models, recipe = request.models, request.recipe
    if models == READY_PACK:
        return ReadyPack()
    if models == EMBEDDED:
        return embedded_pack()
    if models in LAPTOP_PACKS and not converted_file(CLIP).is_file():
        return replace(embedded_pack(), is_described=True)  # the same sound classifier
    device, flow = pick_device(recipe.compute.device), recipe.compute.flow
    return load_encoders(models, device=device, flow=flow, sound_encoder=recipe.joint.sound_encoder)


def _read_frames(
    edit: FileEdit, edited: Path
) -> Iterator[tuple[np.ndarray, np.ndarray, tuple[np.ndarray, ...]]]:
    """Yield each source frame with its edited frame, and with the mask of each sound."""
    with Video(edit.request.video) as source, Video(edited) as result:
        source_size, size = (f"{x.info.width}x{x.info.height}" for x in (source, result))
        height, width = source.info.height, source.info.width
        padded_size = f"{width + width % 2}x{height + height % 2}"  # outputs have even sides
        if size not in (source_size, padded_size):
            raise MediaError(
                "{file} is {now}, its source {was}; name the recipe that made it",
                file=edited,
                now=size,
                was=source_size,
            )
        edited_frames = (frame.rgb[:height, :width] for frame in result.frames())
        source_frames = (frame.rgb for frame in source.frames(edit.frames[0], edit.frames[-1] + 1))
        masks = zip(*(each.region.masks for each in edit.passes), strict=True)
        count = 0
        for frames in zip(source_frames, edited_frames, masks, strict=False):
            yield frames
            count += 1
        has_more = next(edited_frames, None) is not None
    if has_more or count != len(edit.frames):
        raise MediaError(
            "{edited} has {has} frames, but its recipe edits {frame_count}; name the recipe that "
            "made it",
            edited=edited,
            has=f"more than {count}" if has_more else count,
            frame_count=len(edit.frames),
        )


@dataclass
class _RegionRecord:
    """The networks' outputs for the region of one video. ``features`` and ``cosines`` are keyed by frame number."""

    features: dict[int, Tensor] = field(default_factory=dict)
    cosines: dict[int, Tensor] = field(default_factory=dict)
    """The judge's cosine with each class."""
    joint_scores: list[float] = field(default_factory=list)
    clip_scores: list[float] = field(default_factory=list)

    def similarity(self) -> float | None:
        """Compute the mean cosine between the features of neighbouring frames."""
        pairs = [
            (x, self.features[i + 1]) for i, x in self.features.items() if i + 1 in self.features
        ]
        return _mean([float(F.cosine_similarity(a, b, dim=0)) for a, b in pairs])


class _EditMeter:
    """An accumulator of all metrics, frame by frame. For ``sound``, see :func:`measure_edit`."""

    def __init__(self, pack: Pack, track: SoundTrack, judge: Judge | None, sound: str) -> None:
        encoders = pack if isinstance(pack, Encoders) else None
        perceptual = load_perceptual("auto", encoders.perceptual_folder if encoders else None)
        assert perceptual is not None
        self._perceptual, self._network, self._judge = perceptual, PooledFeatures(), judge
        self._flow = encoders.flow if encoders else DISFlow()
        self._joint = (encoders.joint, embed_track(track, encoders.joint)) if encoders else None
        self._sound, self._loudness = sound, track.strength
        self._classes = class_columns(sound) if sound else []
        self._clip = find_clip(pack) if sound else None
        if self._clip is not None:
            sentences = [SENTENCES[CLASSES[column]][0] for column in self._classes]
            self._sentences = self._clip.embed_text(sentences)
        self._judged = set(spread_frames(len(track.strength), _MAX_JUDGED_FRAMES))
        self._region_warp, self._frame_warp = WarpSums(), WarpSums()
        self._motion, self._error, self._ssim = WeightedMean(), WeightedMean(), WeightedMean()
        self._distances: list[float] = []
        self._change: list[float] = []
        self._source, self._edited = _RegionRecord(), _RegionRecord()
        self._previous: list[Tensor] = []

    @torch.no_grad()
    def add(
        self, source: np.ndarray, edited: np.ndarray, mask: np.ndarray, all_masks: np.ndarray
    ) -> None:
        """Measure the next frame, ``uint8 [H, W, 3]``, with the region of the measured sound and those of all sounds."""
        if mask.any():
            self._add_region(self._source, source[None], mask[None])
            self._add_region(self._edited, edited[None], mask[None])
        a, b = (frame.astype(np.float32) / 255 for frame in (source, edited))
        self._change.append(float((np.abs(b - a).mean(2) * mask).sum() / (mask.sum() or 1)))
        outside = torch.from_numpy(all_masks == 0).float()
        self._error.add(torch.from_numpy(np.square(b - a).mean(2)), outside)
        self._ssim.add(torch.from_numpy(ssim_map(a, b)), outside)
        before, after = (torch.from_numpy(2 * x - 1).movedim(2, 0)[None] for x in (a, b))
        if outside.any():
            distance = self._perceptual(after * outside, before * outside, outside[None, None])
            self._distances.append(float(distance))
        current = [before, after, torch.from_numpy(mask > 0).float()[None, None]]
        if self._previous:
            self._add_pair(*map(torch.cat, zip(self._previous, current, strict=True)))
        self._previous = current

    def _add_region(self, record: _RegionRecord, frames: np.ndarray, masks: np.ndarray) -> None:
        index = len(self._change)
        record.features[index] = self._network.region(frames, masks)[0]
        if self._joint is not None:
            joint, sound_embeds = self._joint
            crop = region_crops(frames, masks, joint.image_size).to(sound_embeds.device)
            score = F.cosine_similarity(joint.embed_images(crop)[0], sound_embeds[index], dim=0)
            record.joint_scores.append(float(score))
        if self._judge is not None and index in self._judged:
            record.cosines[index] = self._judge.region(frames, masks)[0]
        if self._clip is not None and index in self._judged:
            crop = region_crops(frames, masks, self._clip.image_size).to(self._sentences.device)
            cosines = self._clip.embed_images(crop) @ self._sentences.T
            record.clip_scores.append(float(cosines.max()))

    def _add_pair(self, source: Tensor, edited: Tensor, region: Tensor) -> None:
        """Add the warp errors of two neighbouring frames, and the motion that the edit adds to them."""
        pair = estimate_pairs(source, self._flow)
        self._region_warp += warp_sums(source, edited, pair, region)
        self._frame_warp += warp_sums(source, edited, pair, torch.ones_like(region))
        added = (self._flow(edited[:1], edited[1:]) - pair.flow_fwd) / min(source.shape[-2:])
        self._motion.add(added.norm(dim=1, keepdim=True), pair.visible_fwd * region[:1])

    def measures(self) -> EditMeasures:
        source, edited, classes = self._source, self._edited, self._classes

        def per_frame(
            record: _RegionRecord, pick: Callable[[Tensor], Tensor]
        ) -> list[float | None]:
            cosines = map(record.cosines.get, range(len(self._change)))
            return [None if each is None else float(pick(each)) for each in cosines]

        def probabilities(cosines: Tensor) -> Tensor:
            assert self._judge is not None
            return self._judge.probabilities(cosines)[classes]

        return EditMeasures(
            sound=self._sound,
            region=self._region_warp.figures(),
            whole=self._frame_warp.figures(),
            motion=self._motion.value,
            similarity=(source.similarity(), edited.similarity()),
            psnr_outside=psnr(self._error.value),
            ssim_outside=self._ssim.value,
            perceptual=self._perceptual.name,
            perceptual_outside=_mean(self._distances),
            loudness=self._loudness.tolist(),
            change=self._change,
            before=per_frame(source, lambda x: probabilities(x).sum()),
            after=per_frame(edited, lambda x: probabilities(x).sum()),
            turn=per_frame(edited, lambda x: probabilities(x).diff()) if len(classes) > 1 else [],
            joint_score=(_mean(source.joint_scores), _mean(edited.joint_scores)),
            likeness_before=per_frame(source, lambda x: x[classes].max()),
            likeness_after=per_frame(edited, lambda x: x[classes].max()),
            clip_score=(_mean(source.clip_scores), _mean(edited.clip_scores)),
        )


def find_clip(pack: Pack) -> EmbedsText | None:
    """Return the CLIP of the models, or the installed one, or None."""
    try:
        return pack.text_space if isinstance(pack, Encoders) else load_clip(clip_file())
    except SoundiniError:
        return None


def _mean(values: Sequence[float | None]) -> float | None:
    known = [value for value in values if value is not None]
    return float(np.mean(known)) if known else None
