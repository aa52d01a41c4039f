"""Read a benchmark suite from YAML, and run its jobs.

A suite lists clips, sounds and *variants*, which are the methods or settings to compare. A *job* edits one clip by one sound with
one variant, and measures the result. A changing (*turning*) sound cross-fades between two recordings during the clip.
"""

import re
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, field, replace
from functools import cached_property
from itertools import islice
from pathlib import Path
from typing import Any

import numpy as np
import torch
from pydantic import Field, field_validator, model_validator

from soundini.base.files import file_hash, is_system_file
from soundini.base.generators import finish
from soundini.config.presets import override, preset_of
from soundini.config.recipe import Recipe, RegionConfig
from soundini.config.section import Section
from soundini.editing.files import prepare_edit, run_edit
from soundini.editing.inputs import making_masks
from soundini.editing.models import ModelCache, weight_hashes
from soundini.editing.request.edit import EditRequest, MaskRequest, preset_for
from soundini.editing.request.unread import refuse_unused_settings
from soundini.errors import ConfigError, Option
from soundini.events import EditDone, SeamFigures
from soundini.media.sound import Sound, fit_sound, load_sound, require_audible, resample
from soundini.media.synthetic.sounds import write_wav
from soundini.media.video import Video
from soundini.models.arithmetic import pick_dtype
from soundini.models.compute import pick_device
from soundini.models.config import EMBEDDED
from soundini.models.pack import Pack
from soundini.models.store import SMALL_PACK
from soundini_lab.judge import CHANGE_SEPARATOR, Judge, class_columns
from soundini_lab.measure import EditMeasures, find_clip, measure_edit
from soundini_lab.peak_memory import watch_memory
from soundini_lab.recipes import read_settings
from soundini_lab.runs import machine, read_metrics, short_hash, write_metrics

_NAME = re.compile(r"[\w][\w.-]{0,60}")
_TURNING_FILE = "turning.wav"
EDITED_FILE = "edited.mp4"
_FIGURES_FILE = "figures.json"
HASH_LENGTH = 8
"""Length of the hash at the end of a job's folder name."""

LEAD_SECONDS = 5.0
"""Seconds by which a changing sound extends beyond the clip on both sides, because frames also depend on the sound around
them."""

_TURNING_WINDOW = 1.0
"""Default of ``sound.window`` for a changing sound, in seconds. With the models' default of ten seconds, all frames of a short
clip would have nearly the same sound."""

_SAMPLE_RATE = 44100


class SuiteClip(Section):
    """A clip and its region. Without a region, effects choose their place in the scene."""

    clip: str
    """File name, in the folder of clips."""
    box: str | None = None
    """x,y,w,h, as fractions of the frame."""
    ellipse: str | None = None
    """cx,cy,rx,ry, as fractions of the frame."""
    mask: str | None = None
    """Folder with one mask per frame, in the folder of clips."""

    @model_validator(mode="after")
    def _one_region(self) -> SuiteClip:
        if sum(way is not None for way in (self.box, self.ellipse, self.mask)) > 1:
            raise ValueError(f"{self.clip}: use only one of box, ellipse and mask")
        return self

    @property
    def name(self) -> str:
        """Name in reports and file names."""
        return Path(self.clip).stem

    def region(self, folder: Path) -> MaskRequest:
        paths = () if self.mask is None else (str(folder / self.mask),)
        return MaskRequest(box=self.box, ellipse=self.ellipse, paths=paths)

    def mask_hashes(self, folder: Path) -> dict[str, str]:
        if self.mask is None:
            return {}
        root = folder / self.mask
        files = [p for p in (root, *root.rglob("*")) if p.is_file() and not is_system_file(p)]
        return {p.relative_to(root.parent).as_posix(): file_hash(p) for p in files}


def read_frames(
    video: Path, count: int, mask: MaskRequest, region: RegionConfig
) -> tuple[np.ndarray, np.ndarray]:
    """Read the first frames of a video.

    Returns:
        Frames ``uint8 [T, H, W, 3]``, and masks ``[T, H, W]``.
    """
    with Video(video) as reader:
        frames = [frame.rgb for frame in reader.frames(0, count)]
        recipe = Recipe(region=region)
        request = EditRequest(
            video=video, output=Path(), mask=mask, recipe=recipe, end=str(len(frames))
        )
        _, masks = finish(making_masks(request, reader, []))
        return np.stack(frames), np.stack([*masks])


class Sweep(Section):
    """Values of a setting to compare. The other settings are those of the first variant."""

    setting: str
    """Name of the setting, such as guidance.lambda_flow."""
    values: list[float] = Field(min_length=2)
    """Values, in the order of the curve in the report."""

    def name_of(self, value: float) -> str:
        """Name the variant of a value, such as ``lambda_flow-5``."""
        return f"{self.setting.rpartition('.')[2]}-{value:g}"


class Suite(Section):
    """A benchmark suite. Every clip is edited with every sound and every variant."""

    clips: list[SuiteClip] = Field(min_length=1)
    """Videos and their regions. Paths are relative to the data folder."""
    sounds: dict[str, str | tuple[str, str]] = Field(min_length=1)
    """Audio file of each sound, by its class. A sound that changes within the clip has two files and a name like fire-to-rain."""
    variants: dict[str, list[str]] = Field(min_length=1)
    """Changes to the preset by the name of the variant, such as "method=blended-diffusion"."""
    sweep: Sweep | None = None
    """Additional variants that differ in one setting."""
    models: str = EMBEDDED
    """Models of all variants. The embedded ones only draw, so a variant that samples gets ``paper-small`` in their place."""
    preset: str | None = None
    """Preset of all variants. By default, that of the models."""
    frames: int = Field(default=14, ge=2)
    """Frames of each clip, from its start."""
    seed: int = 0
    """Seed of all edits."""
    shown: tuple[str, ...] = ()
    """Clips whose frames may be published on the page of ``--page``. By default, all clips."""

    @field_validator("sounds", "variants")
    @classmethod
    def _names_are_file_names(cls, named: dict[str, object]) -> dict[str, object]:
        for name in named:
            if not _NAME.fullmatch(name):
                raise ValueError(f"{name!r}: use only letters, digits, '.', '_' and '-' in names")
        return named

    @field_validator("sounds")
    @classmethod
    def _only_turns_have_two_files(cls, sounds: dict[str, Any]) -> dict[str, Any]:
        for name, files in sounds.items():
            if (CHANGE_SEPARATOR in name) == isinstance(files, str):
                raise ValueError(f"{name!r}: fire has one file, fire-to-rain has two")
        return sounds

    def files(self, sound: str) -> tuple[str, ...]:
        """Return the audio files of a sound, two if it changes."""
        files = self.sounds[sound]
        return (files,) if isinstance(files, str) else files

    @cached_property
    def _swept(self) -> list[tuple[float, str, list[str]]]:
        """Value, variant and settings of each point of the sweep. A point that equals a listed variant takes its name."""
        if self.sweep is None:
            return []
        recipes = {name: self._recipe(name, settings) for name, settings in self.variants.items()}
        first = next(iter(self.variants.values()))
        points = []
        for value in self.sweep.values:
            settings = [*first, f"{self.sweep.setting}={value:g}"]
            name = self.sweep.name_of(value)
            recipe = self._recipe(name, settings)
            variant = next((other for other, r in recipes.items() if r == recipe), name)
            if recipes.get(variant, recipe) != recipe:
                raise ConfigError(
                    "the variant {name} is also a point of the sweep; rename it", name=name
                )
            points.append((value, variant, settings))
        return points

    @property
    def points(self) -> list[tuple[float, str]]:
        """Value and variant of each point of the sweep."""
        return [(value, name) for value, name, _ in self._swept]

    @cached_property
    def compared(self) -> dict[str, list[str]]:
        """Settings of all variants, with those of the sweep."""
        added = {name: settings for _, name, settings in self._swept}
        return self.variants | {name: added[name] for name in added if name not in self.variants}

    def recipe(self, variant: str) -> Recipe:
        return self._recipe(variant, self.compared[variant])

    def models_of(self, recipe: Recipe) -> str:
        """Name the pack that edits with a variant's recipe."""
        return SMALL_PACK if self.models == EMBEDDED and recipe.samples_frames else self.models

    def _recipe(self, variant: str, settings: list[str]) -> Recipe:
        changes = ["method=soundini", f"seed={self.seed}", *settings]
        try:
            models = self.models_of(override(Recipe(), changes))
            recipe = override(preset_for(models, self.preset or preset_of(models)), changes)
            refuse_unused_settings(
                EditRequest(video=Path(), output=Path(), recipe=recipe, models=models)
            )
        except ConfigError as error:
            raise ConfigError("variant {variant}: {why}", variant=variant, why=error) from None
        return recipe


def load_suite(path: Path, folder: Path, models: str | None = None) -> Suite:
    """Read a suite, and check its files and settings. ``models`` overrides the suite's own models."""
    suite = read_suite(path, folder, models)
    for variant in suite.compared:
        suite.recipe(variant)
    return suite


def read_suite(path: Path, folder: Path, models: str | None = None) -> Suite:
    """Read a suite like :func:`load_suite`, but leave the settings of its variants unchecked."""
    suite = read_settings(path, Suite)
    if models is not None:
        suite = suite.replace(models=models)
    for sound in suite.sounds:
        class_columns(sound)
    files = [clip.clip for clip in suite.clips]
    files += [file for sound in suite.sounds for file in suite.files(sound)]
    files += [clip.mask for clip in suite.clips if clip.mask is not None]
    for name in files:
        if not (folder / name).exists():
            raise ConfigError(
                "{file}: {name} does not exist in {folder}; name its folder with {option}",
                file=path,
                name=name,
                folder=folder,
                option=Option("data"),
            )
    names = [clip.name for clip in suite.clips]
    duplicate = next((name for name in names if names.count(name) > 1), None)
    if duplicate:
        raise ConfigError(
            "{file}: two clips are called {name}; rename one", file=path, name=duplicate
        )
    if unknown := [name for name in suite.shown if name not in names]:
        raise ConfigError(
            "shown: unknown clip {name}; choose from {names}",
            name=unknown[0],
            names=", ".join(names),
        )
    return suite


@dataclass(frozen=True)
class BenchmarkJob:
    """An edit of one clip with one sound and one variant."""

    clip: SuiteClip
    sound: str
    variant: str
    request: EditRequest
    recordings: tuple[Path, ...] = ()
    """The two source files of a sound that changes. Otherwise empty."""
    figures: Mapping[str, Any] = field(default_factory=dict)
    """Results of a finished job, from its ``figures.json``."""

    @property
    def name(self) -> str:
        """Name for reports, such as ``valley by fire, ours``."""
        return f"{self.clip.name} by {self.sound}, {self.variant}"

    def source_frames(self) -> tuple[np.ndarray, np.ndarray]:
        """Read the source frames of the edit, and their masks."""
        request = self.request
        count = int(request.end or 0)
        return read_frames(request.video, count, request.mask, request.recipe.region)

    def edited_frames(self) -> np.ndarray:
        """Read the frames of the edited file, ``uint8 [T, H, W, 3]``."""
        with Video(self.request.output) as reader:
            return np.stack([frame.rgb for frame in reader.frames()])

    @cached_property
    def measures(self) -> EditMeasures:
        return EditMeasures.of_record(self.figures["measures"])

    @cached_property
    def row(self) -> dict[str, str | float | None]:
        """Metrics for tables, by name. Memory is in GiB."""
        measures = self.measures
        seams = self.figures["seams"]
        before, after = measures.probability
        is_lpips = measures.perceptual.startswith("lpips")
        memory, on_device = (
            None if size is None else size / 2**30
            for size in (self.figures["memory"], self.figures["device_memory"])
        )
        return {
            "clip": self.clip.name,
            "sound": self.sound,
            "variant": self.variant,
            "judge_before": before,
            "judge_after": after,
            "judge_rise": None if before is None or after is None else after - before,
            "likeness": measures.likeness[1],
            "likeness_follows": measures.likeness_follows,
            "warp_source": measures.region and measures.region.source,
            "warp_edited": measures.region and measures.region.edited,
            "warp_edited_frame": measures.whole and measures.whole.edited,
            "motion": None if measures.motion is None else 100 * measures.motion,
            "neighbours": measures.similarity[1],
            "psnr_outside": measures.psnr_outside,
            "ssim_outside": measures.ssim_outside,
            "lpips_outside": measures.perceptual_outside if is_lpips else None,
            "imagenet_outside": None if is_lpips else measures.perceptual_outside,
            "follows_loudness": measures.follows_loudness,
            "peaks_align": measures.peaks_align,
            "follows_turn": measures.follows_turn,
            "seam": SeamFigures(**seams).ratio if seams else None,
            "seam_border": seams and seams["border"],
            "seam_elsewhere": seams and seams["elsewhere"],
            "seconds": self.figures["seconds"],
            "evaluations": self.figures["evaluations"],
            "memory": memory,
            "device_memory": on_device,
            "joint_before": measures.joint_score[0],
            "joint_after": measures.joint_score[1],
            "clip_before": measures.clip_score[0],
            "clip_after": measures.clip_score[1],
        }


def plan_jobs(suite: Suite, folder: Path, run: Path) -> list[BenchmarkJob]:
    """Plan all jobs, each with its own folder in ``run``.

    The name of the folder has a hash of the media, the masks, the settings and the models' name. It does not depend on the
    weights, the device or the machine, so that ``soundini study`` finds the edits on another machine. But :func:`run_job` only
    reuses results from the same machine and weights.
    """
    jobs = []
    hashes = {s: [file_hash(folder / file) for file in suite.files(s)] for s in suite.sounds}
    for clip in suite.clips:
        video = folder / clip.clip
        clip_key = [file_hash(video), clip.model_dump(), clip.mask_hashes(folder)]
        for sound in suite.sounds:
            files = [folder / file for file in suite.files(sound)]
            for variant in suite.compared:
                recipe = suite.recipe(variant)
                depends_on = {
                    "clip": clip_key,
                    "sound": [sound, hashes[sound]],
                    "recipe": recipe.model_dump(mode="json"),
                    "frames": suite.frames,
                    "models": suite.models_of(recipe),
                }
                digest = short_hash(depends_on)[:HASH_LENGTH]
                job_folder = run / f"{clip.name}-{sound}-{variant}-{digest}"
                recordings = tuple(files) if len(files) > 1 else ()
                if recordings:
                    window = recipe.sound.window or _TURNING_WINDOW
                    recipe = override(
                        recipe, [f"sound.offset={-LEAD_SECONDS}", f"sound.window={window}"]
                    )
                request = EditRequest(
                    video=video,
                    sound=str(job_folder / _TURNING_FILE if recordings else files[0]),
                    output=job_folder / EDITED_FILE,
                    mask=clip.region(folder),
                    recipe=recipe,
                    models=suite.models_of(recipe),
                    end=str(suite.frames),
                )
                jobs.append(BenchmarkJob(clip, sound, variant, request, recordings))
    return jobs


def run_job(job: BenchmarkJob, models: ModelCache, judge: Judge | None) -> BenchmarkJob:
    """Make and measure an edit, or reuse its cached results, and return the job with its metrics.

    An edit that was measured without this judge, or without CLIP, is measured again.
    """
    cache_key, pack = made_by(job.request, models), models.open(job.request)
    path = job.request.output.with_name(_FIGURES_FILE)
    figures = read_metrics(path, cache_key) or {}
    stored = replace(job, figures=figures)
    if _is_complete(stored):
        is_judged = judge is None or figures.get("judge") == judge.name
        lacks_clip = stored.measures.sound and stored.measures.clip_score[1] is None
        if is_judged and not (lacks_clip and find_clip(pack) is not None):
            return stored
    else:
        figures = _edit(job, pack)
    measures = finish(measure_edit(job.request, job.request.output, judge, job.sound, pack))
    figures |= {"measures": measures.record(), "judge": judge.name if judge else None}
    return replace(job, figures=write_metrics(path, cache_key, figures))


def made_by(request: EditRequest, models: ModelCache) -> dict[str, Any]:
    """Return the cache key of an edit's results: the weights and the machine, which affect an edit beside its request."""
    compute = request.recipe.compute
    device = pick_device(compute.device)
    device_name = torch.cuda.get_device_name(device) if device.type == "cuda" else device.type
    dtype = str(pick_dtype(compute.dtype, device) or torch.float32)
    weights = weight_hashes(models.open(request), request.recipe)
    return {"weights": weights, "machine": machine(), "device": device_name, "dtype": dtype}


def _is_complete(job: BenchmarkJob) -> bool:
    """Return whether a job's edited file and all metrics of its row exist."""
    try:
        return bool(job.row) and job.request.output.exists()
    except ValueError, AttributeError, KeyError, TypeError:
        return False


def _edit(job: BenchmarkJob, pack: Pack) -> dict[str, Any]:
    """Make the edit, and return its time, memory and seams."""
    request = job.request
    request.output.parent.mkdir(parents=True, exist_ok=True)
    if job.recordings:
        frames = int(request.end or 0)
        write_turning(Path(request.sound), job.recordings, request.video, frames)
    peaks = watch_memory(pick_device(request.recipe.compute.device))
    edit = prepare_edit(request, pack)
    evaluations = sum(
        x.sampler.evaluations for each in edit.passes for x in each.stems if x.sampler
    )
    (end,) = (e for e in run_edit(edit) if isinstance(e, EditDone))
    return {
        **peaks(),
        "seconds": end.seconds,
        "evaluations": evaluations / end.frames,
        "seams": asdict(end.seams) if end.seams else None,
    }


def write_turning(path: Path, files: Sequence[Path], video: Path, frames: int) -> None:
    """Write a WAV that cross-fades two recordings during the first frames of a video."""
    with Video(video) as reader:
        times = [float(time) for time in islice(reader.times(), frames)]
        seconds = times[-1] - times[0] + float(1 / reader.info.frame_rate)
    sounds = [load_sound(file) for file in files]
    for sound, file in zip(sounds, files, strict=True):
        require_audible(sound, file)
    write_wav(path, turning_sound(sounds[0], sounds[1], seconds))


def turning_sound(first: Sound, second: Sound, seconds: float) -> Sound:
    """Cross-fade two sounds over a clip, with constant power.

    While m(t) rises from 0 to 1, the sound is cos(pi m / 2) first + sin(pi m / 2) second. Only one of them plays during the
    :data:`LEAD_SECONDS` seconds before the clip and after it. Short sounds are repeated.

    Args:
        seconds: length of the clip.
    """
    length = 2 * LEAD_SECONDS + seconds
    normalised = []
    for sound in (first, second):
        fitted = fit_sound(resample(sound.mono(), _SAMPLE_RATE), length, loop=True).samples[0]
        normalised.append(fitted / max(float(np.sqrt(np.square(fitted).mean())), 1e-9))
    time = np.arange(len(normalised[0])) / _SAMPLE_RATE
    angle = np.pi / 2 * np.clip((time - LEAD_SECONDS) / seconds, 0, 1)
    samples = np.cos(angle) * normalised[0] + np.sin(angle) * normalised[1]
    return Sound((0.9 * samples / np.abs(samples).max()).astype(np.float32)[None], _SAMPLE_RATE)
