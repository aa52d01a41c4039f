"""Evaluate a model pack on held-out material. An interrupted evaluation can be resumed."""

from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property, partial
from pathlib import Path
from typing import Any

import numpy as np
import torch
import torch.nn.functional as F
from pydantic import Field
from torch import Tensor

from soundini.config.presets import load_preset, override
from soundini.config.recipe import Recipe
from soundini.config.section import Section
from soundini.editing.editor import SoundEditor
from soundini.errors import ConfigError, MediaError, Option
from soundini.events import EditDone
from soundini.hearing.listener import NO_EFFECT
from soundini.media.meter import HOP, MOMENT, HopStatistics
from soundini.media.sound import Sound, fit_sound, load_sound
from soundini.paper.joint.embedded import EmbeddedJointSpace
from soundini.paper.joint.listener import JointListener
from soundini.paper.packs.pack import Encoders, ModelPack
from soundini.soundtrack.align import PlacedSound
from soundini.soundtrack.hearing import listen
from soundini_lab.composites import CompositeCrops
from soundini_lab.data import CLASSES, IMAGE_CLASS, Side
from soundini_lab.judge import Judge
from soundini_lab.loop import unet_of
from soundini_lab.metrics import Confusion, detail_kept
from soundini_lab.photographs import SHORT_SIDE, LabelledImages, centre_squares, pixels_of
from soundini_lab.prior import HeldOutComposites, draw_samples
from soundini_lab.probe import class_directions
from soundini_lab.recordings import load_recordings, sound_features
from soundini_lab.report import few_frames, spread_frames
from soundini_lab.runs import Figures, Task, short_hash, stored_task
from soundini_lab.suite import EvaluationClip, check_shown, read_clip

QUIET = 0.1
LOUD = 1.0
"""Gain of the loudness test at both ends and in the middle."""

RAMP_SECONDS = 8.0
"""Length of the loudness test. Attack and release would blur a much faster ramp."""

PROTOTYPE_PICTURES = 150
"""Maximum number of training pictures per label from which a prototype is computed."""

JUDGED_PHOTOGRAPHS = 20
"""Number of photographs of each label on which the judge itself is tested."""

_STEADY_SECONDS = 1.0
"""Length of the part of a recording that the loudness test repeats."""

_MIN_LEVEL = 0.01
"""Share of the loudest level, -40 dB, below which moments are not amplified further."""


class EvaluationSettings(Section):
    sounds: tuple[str, ...] = tuple(name for name in CLASSES if name != NO_EFFECT)
    """Classes of the sounds for editing clips."""
    loudness_sounds: tuple[str, ...] = ("fire", "thunderstorm", "rain", "snow_wind", "underwater")
    """Classes of the sounds for the loudness and coherence tests."""
    preset: str = "fast"
    """Preset of the edits."""
    edit: tuple[str, ...] = ()
    """Changes to the preset, such as "sampling.steps=5"."""
    seed: int = 0
    """Seed of the edits and of all random choices."""
    frames: int = Field(default=14, ge=1)
    """Frames of an edit, from the start of the clip."""
    shown: tuple[str, ...] = ()
    """Clips whose pictures may be published. By default, all clips and the held-out photographs."""
    loudness_clips: int = Field(default=10, ge=1)
    """Number of clips for the loudness test, spread over the list."""
    loudness_frames: int = Field(default=14, ge=3)
    """Frames of the loudness test, from the start of each clip."""
    coherence_clips: int = Field(default=4, ge=1)
    """Number of clips for the coherence test, spread over the list."""
    coherence_frames: int = Field(default=30, ge=2)
    """Frames of the coherence test, from the start of each clip. They must be more than a window."""
    sample_size: int = Field(default=128, ge=16)
    """Side in pixels of the composites on which the prior is measured."""

    def recipe(self, *more: str) -> Recipe:
        return override(
            load_preset(self.preset), ["method=soundini", *self.edit, f"seed={self.seed}", *more]
        )


@dataclass(frozen=True)
class Subject:
    """A model pack, and the material on which it is measured.

    Only the held-out side of the data is used.
    """

    data: Path
    """Data folder, with the clips in its subfolder ``clips``."""
    clips: Sequence[EvaluationClip]
    pack: ModelPack
    judge: Judge | None
    """Judge of the edits' content, or None to leave this out."""
    settings: EvaluationSettings
    folder: Path
    """Folder of the run."""
    baseline: ModelPack | None = None
    """A pack with a prior to compare with."""

    def __post_init__(self) -> None:
        check_shown(self.settings.shown, [clip.name for clip in self.clips])

    def tasks(self, part: str) -> Iterator[Task]:
        settings = self.settings
        if part == "judge":
            if self.judge is not None:
                inputs = {"part": part, "judge": self.judge.name, "count": JUDGED_PHOTOGRAPHS}
                yield self._task(inputs, partial(_test_judge, self.data, self.judge))
        elif part == "spaces":
            for kind in ("sounds", "pictures"):
                inputs = {"part": part, "told": f"tell_{kind}"}
                yield self._task(inputs, partial(_classify, self.data, self.joint, kind))
        elif part == "edits":
            yield from self._edits(_edit, part, self.clips, settings.sounds, frames=settings.frames)
        elif part == "loudness":
            clips = self._spread_clips(settings.loudness_clips)
            more = {"frames": settings.loudness_frames, "seconds": RAMP_SECONDS}
            yield from self._edits(_ramp, part, clips, settings.loudness_sounds, **more)
        elif part == "coherence":
            clips = self._spread_clips(settings.coherence_clips)
            frames = settings.coherence_frames
            yield from self._edits(_windows, part, clips, settings.loudness_sounds, frames=frames)
        else:
            common = settings.model_dump(include={"seed", "sample_size"})
            for name, pack in (("models", self.pack), ("baseline", self.baseline)):
                if pack is not None:
                    for seen in (False, True) if pack.denoiser.sees_source else (False,):
                        prior = {"name": name, "seen": seen, "measured": pack_digest(pack)}
                        inputs = {"part": part, **common, **prior}
                        yield self._task(inputs, partial(_prior, self, inputs, pack))

    @cached_property
    def digest(self) -> str:
        return pack_digest(self.pack)

    @cached_property
    def joint(self) -> EmbeddedJointSpace:
        return joint_of(self.pack)

    @cached_property
    def editor(self) -> SoundEditor:
        return SoundEditor(self.pack)

    def _task(self, inputs: Mapping[str, Any], measure: Callable[[], Figures]) -> Task:
        made_by = {
            **inputs,
            "models": self.digest,
            "dtype": str(self.pack.denoiser.autocast),
            "data": str(self.data.resolve()),
        }
        return stored_task(self.folder, made_by, measure)

    def recipe(self, clip: EvaluationClip, sound: str, *more: str) -> Recipe:
        """Return the settings of an edit with a sound of a class.

        The class is set explicitly if the models know it. Every clip has its own seed, so that figures do not depend on a single
        draw of drops and waves.
        """
        heard_as = [f"sound.heard_as={sound}"] if sound in self.joint.prototypes else []
        recipe = self.settings.recipe(*heard_as, *more)
        return recipe.replace(seed=recipe.seed + self.clips.index(clip))

    def _edits(
        self,
        measure: Callable[[Subject, dict[str, Any], EvaluationClip], Figures],
        part: str,
        clips: Sequence[EvaluationClip],
        sounds: Sequence[str],
        **more: Any,
    ) -> Iterator[Task]:
        """Combine every clip with a held-out recording of every sound."""
        by = {
            "recipe": self.settings.recipe().model_dump(mode="json"),
            "judge": self.judge.name if self.judge else None,
        }
        recordings = load_recordings(self.data, self.joint.mel, side="held_out")
        for sound in sounds:
            kind = CLASSES.index(sound)
            paths = [r.path for r in recordings if r.kind == kind and r.second_kind is None]
            if not paths:
                raise MediaError(
                    "sounds.csv has no held-out recording of {name}; add some", name=sound
                )
            for number, clip in enumerate(clips):
                path = paths[number % len(paths)] if part == "edits" else paths[0]
                item = {"clip": clip.model_dump(), "sound": sound, "recording": path}
                inputs = {"part": part, **more, **by, **item}
                yield self._task(inputs, partial(measure, self, inputs, clip))

    def _spread_clips(self, count: int) -> Sequence[EvaluationClip]:
        """Choose at most ``count`` clips, spread over the list."""
        return self.clips[:: max(1, len(self.clips) // count)][:count]


def joint_of(pack: Encoders, option: str = "models") -> EmbeddedJointSpace:
    """Return the joint space of a pack, which must be embedded.

    Args:
        option: command line option of the pack, for the error message.
    """
    if not isinstance(pack.joint, EmbeddedJointSpace):
        raise ConfigError(
            "{name} has no embedded joint space; name another pack with {option}",
            name=pack.name,
            option=Option(option),
        )
    return pack.joint


def pack_digest(pack: ModelPack) -> str:
    return short_hash({"name": pack.name, **pack.weight_hashes()})[:12]


def loudest_stretch(path: Path, seconds: float) -> tuple[Sound, float]:
    """Load a recording, and find the start of its loudest part.

    The recording has a peak of 1, and the start is in seconds. A short clip uses this part, because a recording can begin with
    silence.

    Args:
        seconds: length of the part.
    """
    loaded = load_sound(path).mono()
    sound = Sound(loaded.samples / max(loaded.peak, 1e-9), loaded.sample_rate)
    hop = max(1, round(0.05 * sound.sample_rate))
    energy = np.concatenate([[0.0], np.cumsum(sound.samples[0].astype(np.float64) ** 2)])
    length = min(round(seconds * sound.sample_rate), len(energy) - 1)
    starts = np.arange(0, len(energy) - length, hop)
    best = starts[int(np.argmax(energy[starts + length] - energy[starts]))]
    return sound, float(best / sound.sample_rate)


def _edit(subject: Subject, inputs: dict[str, Any], clip: EvaluationClip) -> Figures:
    """Edit a clip with a held-out recording, and judge the result.

    The edit uses the beginning of the clip, and the loudest part of the recording.

    Returns:
        before, after: the judge's probability of the class in the region of a few frames. Empty without a judge.
        taken_for: the class whose likeness increases most.
        kept: see :func:`.metrics.detail_kept`.
        heard_as: the class that the joint space detects. The edit does not use it.
        shown: some frames.
    """
    sound = inputs["sound"]
    frames, masks, rate = read_clip(clip, subject.data / "clips", subject.settings.frames)
    recording, start = loudest_stretch(subject.data / inputs["recording"], len(frames) / rate)
    recipe = subject.recipe(clip, sound, f"sound.offset={-start}", "sound.loop=true")
    edited = subject.editor(frames, recording, mask=masks, frame_rate=rate, recipe=recipe).frames
    before: list[float] = []
    after: list[float] = []
    taken_for = ""
    if subject.judge is not None:
        judge = subject.judge
        chosen = list(dict.fromkeys(spread_frames(len(frames))))
        old, new = (judge.region(f[chosen], masks[chosen]) for f in (frames, edited))
        column = CLASSES.index(sound)
        before, after = (judge.probabilities(x)[:, column].tolist() for x in (old, new))
        gain = (new - old).mean(0)[: CLASSES.index(NO_EFFECT)]
        taken_for = CLASSES[int(gain.argmax())]
    times = [number / rate for number in range(len(frames))]
    aligned = PlacedSound.alone(recording, recipe.sound).along(times, (0, len(frames) / rate))
    track = listen(aligned, JointListener(subject.joint))
    return {
        "clip": clip.name,
        "sound": sound,
        "recording": inputs["recording"],
        "heard_as": next(iter(track.predicted_effects.mean)),
        "before": before,
        "after": after,
        "taken_for": taken_for,
        "kept": detail_kept(frames, edited, masks),
        "shown": few_frames(frames, edited, masks),
    }


def _ramp(subject: Subject, inputs: dict[str, Any], clip: EvaluationClip) -> Figures:
    """Edit a clip with a recording whose gain rises and falls.

    The recording's loudest second is brought to a constant level and repeated. The ramp is stretched over a few neighbouring
    frames, in which the scene hardly moves.

    Returns:
        gain: gain at each frame.
        strength: strength of the effect, which follows the gain with attack and release.
        change: mean absolute change in the region of each frame, 0 to 1.
        probability: the judge's probability of the class for each frame. Empty without a judge.
    """
    sound = inputs["sound"]
    count = subject.settings.loudness_frames
    frames, masks, _ = read_clip(clip, subject.data / "clips", count)
    rate = count / RAMP_SECONDS
    ramp = (0, RAMP_SECONDS / 2, RAMP_SECONDS), (QUIET, LOUD, QUIET)
    steady_sound = steady(*loudest_stretch(subject.data / inputs["recording"], _STEADY_SECONDS))
    repeated = fit_sound(steady_sound, RAMP_SECONDS, loop=True)
    gain = np.interp(np.arange(repeated.samples.shape[1]) / repeated.sample_rate, *ramp)
    swelling = Sound((repeated.samples * gain).astype(np.float32), repeated.sample_rate)
    recipe = subject.recipe(clip, sound)
    edited = subject.editor(frames, swelling, mask=masks, frame_rate=rate, recipe=recipe).frames
    difference = np.abs(edited.astype(np.float32) - frames).mean(-1) / 255
    times = (np.arange(count) + 0.5) / rate
    _, strength = (
        PlacedSound.alone(swelling, recipe.sound).along(times, (0, RAMP_SECONDS)).strength()
    )
    judge = subject.judge
    probabilities = judge.probabilities(judge.region(edited, masks)) if judge else None
    return {
        "clip": clip.name,
        "sound": sound,
        "recording": inputs["recording"],
        "gain": np.interp(times, *ramp).tolist(),
        "probability": []
        if probabilities is None
        else probabilities[:, CLASSES.index(sound)].tolist(),
        "change": ((difference * masks).sum((1, 2)) / masks.sum((1, 2))).tolist(),
        "strength": strength.tolist(),
    }


def steady(sound: Sound, start: float, seconds: float = _STEADY_SECONDS) -> Sound:
    """Cut a part of a sound, and give it a constant level."""
    first = round(start * sound.sample_rate)
    length = round(seconds * sound.sample_rate)
    samples = sound.samples[:, first : first + length]
    levels = HopStatistics.of(samples, sound.sample_rate).rms(MOMENT)
    middles = (np.arange(len(levels)) + 0.5) * HOP
    floor = max(float(levels.max(initial=0.0)) * _MIN_LEVEL, 1e-9)
    level = np.interp(np.arange(samples.shape[1]), middles, np.maximum(levels, floor))
    levelled = samples / level.astype(np.float32)
    return Sound(levelled / max(float(np.abs(levelled).max()), 1e-9), sound.sample_rate)


def _windows(subject: Subject, inputs: dict[str, Any], clip: EvaluationClip) -> Figures:
    """Edit a clip over several windows, with constant loudness.

    Returns:
        source, edited: warp errors in the region, in units of [-1, 1]. For each pixel, the motion of the scene or of the effect
            counts, whichever has the smaller error.
        border, elsewhere: mean change of the effect between frames across window borders, and between other frames, in grey
            levels.
    """
    sound = inputs["sound"]
    count = subject.settings.coherence_frames
    frames, masks, rate = read_clip(clip, subject.data / "clips", count)
    recording, start = loudest_stretch(subject.data / inputs["recording"], count / rate)
    constant = (f"sound.offset={-start}", "sound.loop=true", "sound.envelope=off")
    recipe = subject.recipe(clip, sound, *constant)
    events = subject.editor.stream(frames, recording, mask=masks, frame_rate=rate, recipe=recipe)
    (end,) = (event for event in events if isinstance(event, EditDone))
    return {
        "clip": clip.name,
        "sound": sound,
        "source": end.temporal.source if end.temporal else 0.0,
        "edited": end.temporal.edited if end.temporal else 0.0,
        "border": end.seams.border if end.seams else 0.0,
        "elsewhere": end.seams.elsewhere if end.seams else 0.0,
    }


def _test_judge(data: Path, judge: Judge) -> Figures:
    """Test the judge on held-out photographs of effects.

    Counts its answers by label.
    """
    images = LabelledImages(data, side="held_out")
    effects = CLASSES[: CLASSES.index(NO_EFFECT)]
    counts: dict[str, dict[str, int]] = {}
    for label in sorted(IMAGE_CLASS):
        pictures, _ = centre_squares(images, SHORT_SIDE, (label,))
        if IMAGE_CLASS[label] == NO_EFFECT or not len(pictures):
            continue
        likeness = judge.likeness(pictures[:JUDGED_PHOTOGRAPHS])[:, : len(effects)]
        counts[label] = dict(Counter(effects[i] for i in likeness.argmax(1).tolist()))
    return {"counts": counts}


@torch.no_grad()
def _classify(data: Path, joint: EmbeddedJointSpace, kind: str) -> Figures:
    """Classify held-out sounds by pictures, or pictures by sounds.

    The prototype of a class, including "none", is the normalised mean embedding of its training material.

    Args:
        kind: ``sounds`` or ``pictures``, which are classified.

    Returns:
        told: ``kind``.
        counts: confusion matrix, with true classes in rows and predicted classes in columns.
        by_source: number of correct and of all answers by the source of the material.
    """
    references, tested = (_pictures, _sounds) if kind == "sounds" else (_sounds, _pictures)
    prototypes = class_means(*references(data, joint, "train")[:2])
    embeds, truth, sources = tested(data, joint, "held_out")
    predicted = nearest(embeds, prototypes)
    by_source: dict[str, list[int]] = {}
    for right, source in zip((truth == predicted).tolist(), sources, strict=True):
        answers = by_source.setdefault(source or "unnamed", [0, 0])
        answers[0] += right
        answers[1] += 1
    counts = Confusion.of(CLASSES, truth.tolist(), predicted.tolist()).counts.tolist()
    return {"told": kind, "counts": counts, "by_source": by_source}


def _sounds(data: Path, joint: EmbeddedJointSpace, side: Side) -> tuple[Tensor, Tensor, list[str]]:
    recordings = load_recordings(data, joint.mel, side=side)
    sounds = sound_features(recordings, joint)
    sources = [recordings[number].source for number in sounds.recording.tolist()]
    return joint.embed_features(sounds.features), sounds.targets.argmax(1), sources


def _pictures(
    data: Path, joint: EmbeddedJointSpace, side: Side
) -> tuple[Tensor, Tensor, list[str]]:
    """Return the embeddings, classes and sources of pictures.

    For the training side, these are some pictures of each label, and for other sides all pictures of effects.
    """
    images = LabelledImages(data, side=side)
    labels = tuple(k for k, name in IMAGE_CLASS.items() if side == "train" or name != NO_EFFECT)
    if side == "train":
        for label, pictures in images.by_label.items():
            images.by_label[label] = pictures[:: max(1, -(-len(pictures) // PROTOTYPE_PICTURES))]
    squares, shown = centre_squares(images, joint.image_size, labels)
    parts = [joint.embed_images(part) for part in squares.split(100) if len(part)]
    classes = [CLASSES.index(IMAGE_CLASS[label]) for label in shown]
    sources = [source for label in labels for source in images.sources.get(label, [])]
    embeds = torch.cat([torch.zeros(0, joint.dim), *parts])
    return embeds, torch.tensor(classes, dtype=torch.long), sources


def class_means(embeds: Tensor, classes: Tensor) -> Tensor:
    """Compute the normalised mean embedding of each class.

    It is 0 for a class without examples.
    """
    sums = torch.zeros(len(CLASSES), embeds.shape[1]).index_add(0, classes, embeds)
    return F.normalize(sums, dim=-1)


def nearest(embeds: Tensor, prototypes: Tensor) -> Tensor:
    """Find the prototype with the largest cosine, except for zeros."""
    is_missing = ~prototypes.any(1)
    return (embeds @ prototypes.T).masked_fill(is_missing, -torch.inf).argmax(1)


def _prior(subject: Subject, inputs: dict[str, Any], pack: ModelPack) -> Figures:
    """Measure a prior on composites of held-out photographs.

    The noise is the same for all priors.

    Returns:
        name: "models" or "baseline".
        seen: whether the prior sees the source and the mask.
        losses: mean squared error of v by class and timestep.
        kinds: classes of the saved pictures.
        shown: the pictures.
    """
    seen = inputs["seen"]
    settings = subject.settings
    joint = joint_of(pack)
    photographs = LabelledImages(subject.data, side="held_out")
    directions = class_directions(joint.dim) | dict(joint.prototypes)
    crops = CompositeCrops(photographs, directions=directions)
    held_out = HeldOutComposites.draw(crops, settings.sample_size, settings.seed)
    composed = held_out.shown
    generator = torch.Generator().manual_seed(settings.seed)
    noise = torch.randn(composed.target.shape, generator=generator)
    condition = composed.condition if pack.denoiser.condition is not None else None
    drawn = draw_samples(unet_of(pack), noise, condition, composed.seen if seen else None)
    pictures = {"source": composed.seen[:, :3], "drawn": drawn, "composed": composed.target}
    losses = held_out.losses(unet_of(pack), withheld=not seen)
    return {
        "name": inputs["name"],
        "seen": seen,
        "losses": {kind: {str(t): v for t, v in row.items()} for kind, row in losses.items()},
        "kinds": composed.kinds,
        "shown": {key: pixels_of(value) for key, value in pictures.items()},
    }
