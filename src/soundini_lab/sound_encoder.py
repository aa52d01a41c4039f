"""Train the paper's sound encoder, a Swin transformer with embeddings in the space of CLIP, on the data set VGG-Sound.

The *targets* of a clip are CLIP's embeddings of its middle frame and of its label. The embedding of its sound is pulled
towards both.
"""

import csv
import math
from collections.abc import Generator, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from itertools import batched
from pathlib import Path

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor
from torch.utils.data import DataLoader, Dataset
from torchvision.transforms.v2 import InterpolationMode
from torchvision.transforms.v2.functional import center_crop, resize

from soundini.errors import MediaError
from soundini.events import PicturesSeen
from soundini.media.photograph import open_footage
from soundini.media.sound import load_sound, require_audible, resample
from soundini.models.checkpoints.files import NOTE
from soundini.models.compute import has_native_bfloat16, pick_device
from soundini.models.joint.paper import ClipTowers, SwinSoundEncoder
from soundini.models.joint.spectrogram import PAPER_MEL, WINDOW_COLUMNS, decibel_image, mel_power
from soundini.models.state_files import read_state, seeded
from soundini.models.store import weights_hash
from soundini_lab.data import csv_lines, describe_skipped
from soundini_lab.loop import Trainer, TrainEvent, Workers, cached_tensor, write_tensors
from soundini_lab.recipes import SoundEncoderRecipe

VIDEO_SUFFIXES = (".mp4", ".mkv", ".webm")
SOUND_SUFFIXES = (".wav", ".flac", ".m4a", ".opus", ".ogg", ".mp3")
CLIP_BATCH = 64
"""Images or texts that CLIP embeds together."""


@dataclass(frozen=True)
class VggSoundClip:
    """A clip of VGG-Sound. :func:`find_clips` sets its files."""

    youtube_id: str
    start: int
    """Seconds from the start of the video."""
    label: str
    video: Path = Path()
    sound: Path = Path()
    """A separate sound file, or the video."""

    @property
    def stem(self) -> str:
        """Name of the clip's files without a suffix."""
        return f"{self.youtube_id}_{self.start:06d}"


def read_manifest(path: Path) -> list[VggSoundClip]:
    """Read the training clips from ``vggsound.csv``.

    Its columns are the YouTube id, the start in seconds, the label, and ``train`` or ``test``.
    """
    try:
        rows = enumerate(csv.reader(csv_lines(path)), 1)
        clips = [_parse_row(path, number, row) for number, row in rows if row]
    except (OSError, ValueError, csv.Error) as error:
        reason = getattr(error, "strerror", None) or error
        raise MediaError(
            "cannot read {file}: {why}; name VGG-Sound's list of clips", file=path, why=reason
        ) from None
    training_clips = list({clip.stem: clip for clip in clips if clip is not None}.values())
    if not training_clips:
        raise MediaError("{file} lists no clip to train on; check its fourth column", file=path)
    return training_clips


def _parse_row(path: Path, number: int, row: list[str]) -> VggSoundClip | None:
    """Parse a row, or return None for a test clip."""
    try:
        youtube_id, start, label, split = (cell.strip() for cell in row)
        clip = VggSoundClip(youtube_id, int(start), label)
        if split in ("train", "test") and label and Path(youtube_id).name == youtube_id:
            return clip if split == "train" else None
    except ValueError:
        pass
    raise MediaError(
        "{file}, line {number} is not a clip: {row!r}; write YouTube id, start in seconds, label, "
        "train or test",
        file=path,
        number=number,
        row=",".join(row)[:80],
    )


def find_clips(manifest: Path, folder: Path) -> list[VggSoundClip]:
    """Read the training clips of a manifest, sorted by name, and find their files in a folder and its subfolders.

    A clip without a video keeps its empty paths.
    """
    clips = sorted(read_manifest(manifest), key=lambda clip: clip.stem)
    if not folder.is_dir():
        raise MediaError(
            "there is no folder {folder}; name the one that holds the clips", folder=folder
        )
    names: dict[str, dict[str, Path]] = {}
    for path in sorted(folder.rglob("*")):
        names.setdefault(path.stem, {})[path.suffix.lower()] = path
    for number, clip in enumerate(clips):
        files = names.get(clip.stem, {})
        video, sound = (
            next((files[suffix] for suffix in suffixes if suffix in files), None)
            for suffixes in (VIDEO_SUFFIXES, SOUND_SUFFIXES)
        )
        if video is not None:
            clips[number] = replace(clip, video=video, sound=sound or video)
    return clips


@dataclass(frozen=True)
class ClipTargets:
    """Usable clips, with CLIP's embeddings of their middle frames and labels, ``[len(clips), D]`` of unit length."""

    clips: Sequence[VggSoundClip]
    image: Tensor
    text: Tensor


def embed_targets(
    clips: Sequence[VggSoundClip], towers: ClipTowers, cache: Path, workers: Workers, threads: int
) -> Generator[TrainEvent, None, ClipTargets]:
    """Embed the clips that have a video and an audible sound, and report the skipped clips.

    The embedding of a frame is cached by the name and the sizes of the clip's files. The processes share that work.
    """
    missing = [clip.stem for clip in clips if clip.video == Path()]
    clips = [clip for clip in clips if clip.video != Path()]
    damaged: dict[str, str] = {}

    def embed_frame(clip: VggSoundClip) -> Tensor:
        require_audible(load_sound(clip.sound), clip.sound)
        image = clip_image(middle_frame(clip.video), towers.image_size)
        return towers.embed_images(image[None].to(towers.device))[0].cpu()

    def cached(clip: VggSoundClip) -> Tensor | None:
        name = f"{clip.stem}-{clip.video.stat().st_size}-{clip.sound.stat().st_size}.safetensors"
        try:
            return cached_tensor(cache / name, lambda: embed_frame(clip))
        except MediaError as error:
            damaged[clip.stem] = str(error)
            return None

    share = clips[workers.rank :: workers.count]
    with ThreadPoolExecutor(threads) as pool:
        for done, _ in enumerate(pool.map(cached, share, buffersize=2 * threads), 1):
            yield PicturesSeen(done, len(share))
    workers.wait()
    images = {clip: image for clip in clips if (image := cached(clip)) is not None}
    if not images:
        first = next(iter(damaged.values()), "no clip has been processed")
        raise MediaError(
            "none of {count} clips can be used; the first: {first}", count=len(clips), first=first
        )
    yield from describe_skipped(missing, dict(sorted(damaged.items())))
    texts = embed_texts(towers, [clip.label for clip in images]).cpu()
    return ClipTargets([*images], torch.stack([*images.values()]), texts)


def embed_texts(towers: ClipTowers, texts: Sequence[str]) -> Tensor:
    """Embed each distinct text once, in batches of similar lengths."""
    distinct = sorted(dict.fromkeys(texts), key=len)
    batches = [towers.embed_text(batch) for batch in batched(distinct, CLIP_BATCH, strict=False)]
    embeds = dict(zip(distinct, torch.cat(batches), strict=True))
    return torch.stack([embeds[text] for text in texts])


def middle_frame(path: Path) -> np.ndarray:
    """Decode the middle frame of a video, or a photograph, ``uint8 [H, W, 3]``."""
    with open_footage(path) as video:
        middle = len(video) // 2
        for frame in video.frames(middle, middle + 1):
            return frame.rgb
    raise MediaError("{file}: has no frame {middle}; download it again", file=path, middle=middle)


def clip_image(rgb: np.ndarray, size: int) -> Tensor:
    """Resize an image and crop its centre like CLIP.

    Shape:
        ``rgb``: ``uint8 [H, W, 3]``; returns ``[3, size, size]`` in [-1, 1].
    """
    image = torch.from_numpy(rgb.copy()).permute(2, 0, 1)
    small = resize(image, [size], InterpolationMode.BICUBIC, antialias=True)
    return center_crop(small, [size]).float() / 127.5 - 1


def training_window(waveform: Tensor) -> Tensor:
    """Compute the spectrogram of a clip for training.

    It has the first 864 columns, and is padded with silence. The clip's loudest bin maps to 1, because the level of a recording
    says little about its content.

    Shape:
        ``waveform``: ``[samples]``, mono at 44.1 kHz; returns ``[128, 864]``.
    """
    columns = decibel_image(mel_power(waveform, PAPER_MEL), reference_db=None)
    columns = columns[:, :WINDOW_COLUMNS]
    return F.pad(columns, (0, WINDOW_COLUMNS - columns.shape[1]))


class SoundWindows(Dataset[tuple[Tensor, Tensor]]):
    """Training windows of sound files, each with the index of its file."""

    def __init__(self, paths: Sequence[Path]) -> None:
        self.paths = list(paths)

    def __len__(self) -> int:
        return len(self.paths)

    def __getitem__(self, clip: int) -> tuple[Tensor, Tensor]:
        sound = resample(load_sound(self.paths[clip]).mono(), PAPER_MEL.sample_rate)
        return training_window(torch.from_numpy(sound.samples[0])), torch.tensor(clip)


def load_batches(
    windows: SoundWindows, recipe: SoundEncoderRecipe, steps: range, workers: Workers
) -> DataLoader[tuple[Tensor, Tensor]]:
    """Load this process's rows of the batches for some steps.

    The choice of clips depends only on the seed and the step. An incomplete last batch of an epoch is left out.

    Returns:
        A loader of windows ``[B, 128, 864]`` and their indices ``[B]``.
    """

    def draw_indices() -> Iterator[list[int]]:
        for step in steps:
            epoch, number = divmod(step, len(windows) // recipe.batch)
            rng = np.random.default_rng((recipe.seed, epoch))
            order = torch.from_numpy(rng.permutation(len(windows)))
            batch = order[number * recipe.batch : (number + 1) * recipe.batch]
            yield workers.part(batch).tolist()

    return DataLoader(
        windows,
        batch_sampler=draw_indices(),
        num_workers=recipe.loaders,
        generator=torch.Generator(),  # leaves the global random state unchanged
    )


def spec_augment(columns: Tensor, rng: np.random.Generator, recipe: SoundEncoderRecipe) -> Tensor:
    """Set random frequency bands and time spans of a copy of a spectrogram ``[mel, columns]`` to 0 (SpecAugment)."""

    def span(total: int, share: float) -> slice:
        length = int(rng.uniform(0, share) * total)
        start = int(rng.integers(total - length + 1))
        return slice(start, start + length)

    out = columns.clone()
    for _ in range(recipe.masks):
        out[span(out.shape[0], recipe.max_frequency)] = 0
        out[:, span(out.shape[1], recipe.max_time)] = 0
    return out


def blank_parts(windows: Tensor, recipe: SoundEncoderRecipe, step: int, workers: Workers) -> Tensor:
    """Apply SpecAugment to this process's windows. The masks depend only on the seed, the step and the row."""
    rows = workers.part(torch.arange(recipe.batch)).tolist()
    rngs = [np.random.default_rng((recipe.seed, step, row)) for row in rows]
    return torch.stack([spec_augment(x, rng, recipe) for x, rng in zip(windows, rngs, strict=True)])


INITIAL_SCALE = math.log(1 / 0.07)
MAX_SCALE = math.log(100)
"""Initial value and upper limit of the learned logit scales, as in CLIP (Radford et al. 2021, section 2.5)."""


def make_encoder(
    clips: Sequence[VggSoundClip],
    clip_weights: Path,
    cache: Path,
    recipe: SoundEncoderRecipe,
    run: Path,
    output: Path,
    device_name: str,
) -> Iterator[TrainEvent]:
    """Train a new encoder, and write it to a file for ``soundini weights import``."""
    workers, device = Workers.join(), pick_device(device_name)
    towers = ClipTowers(read_state(clip_weights)).to(device)
    cache = cache / weights_hash(clip_weights)[:16]
    targets = yield from embed_targets(clips, towers, cache, workers, max(recipe.loaders, 1))
    del towers
    with seeded(recipe.seed):
        encoder = prepare(SwinSoundEncoder()).to(device)
    dtype = torch.bfloat16 if has_native_bfloat16(device) else None
    yield from train_sound_encoder(encoder, targets, recipe, run, workers, dtype)
    if workers.first:
        note = {NOTE: "trained by soundini train sound-encoder"}
        write_tensors(encoder.cpu().state_dict(), output, note)
    workers.leave()


def prepare(encoder: SwinSoundEncoder) -> SwinSoundEncoder:
    """Unfreeze an encoder for training, and reset its scales.

    The encoder stays in evaluation mode. A Swin has no batch statistics, and timm's stochastic depth uses the global random
    state, with which resumed and distributed runs would give other results.
    """
    with torch.no_grad():
        encoder.logit_scale_ai.fill_(INITIAL_SCALE)
        encoder.logit_scale_at.fill_(INITIAL_SCALE)
    return encoder.eval().requires_grad_(True)


def info_nce(a: Tensor, b: Tensor, scale: Tensor | float) -> Tensor:
    """Compute the symmetric InfoNCE loss of paired embeddings.

    It is 1/2 (CE(s a b^T, i) + CE(s b a^T, i)) with a and b of unit length (Radford et al. 2021, figure 3).
    """
    logits = scale * F.normalize(a, dim=-1) @ F.normalize(b, dim=-1).T
    pairs = torch.arange(len(logits), device=logits.device)
    return (F.cross_entropy(logits, pairs) + F.cross_entropy(logits.T, pairs)) / 2


def train_sound_encoder(
    encoder: SwinSoundEncoder,
    targets: ClipTargets,
    recipe: SoundEncoderRecipe,
    run: Path,
    workers: Workers,
    autocast: torch.dtype | None = None,
) -> Iterator[TrainEvent]:
    """Train the encoder, and yield after every step.

    The loss is L_image + L_text + ``self_weight`` L_self. Each term is a symmetric InfoNCE loss: between sounds and frames,
    sounds and labels, and sounds and their masked copies. Clips with the same label count as negatives of each other.

    The clips and masks of a step depend only on the seed and the step. Embeddings of all processes are compared with each other,
    so the loss does not depend on the number of processes.

    Args:
        encoder: the encoder, prepared by :func:`prepare`, on the device for the training.
        autocast: dtype of the encoder's arithmetic, or None for float32. Losses are always float32.
    """
    workers.check(recipe.batch)
    recipe.check_batch(len(targets.clips))
    total = recipe.epochs * (len(targets.clips) // recipe.batch)
    scales = [encoder.logit_scale_ai, encoder.logit_scale_at]
    device = scales[0].device
    network = list(encoder.feature_extractor.parameters())
    groups = [{"params": network, "weight_decay": recipe.weight_decay}, {"params": scales}]

    optimizer = torch.optim.SGD(groups, 1.0, recipe.momentum)  # cyclic_lr returns the absolute rate

    @optimizer.register_step_post_hook
    def limit_scales(*_: object) -> None:
        for scale in scales:
            scale.data.clamp_(max=MAX_SCALE)

    trainer = Trainer(encoder, optimizer, recipe, run, total, workers, max_norm=None)
    dataset = SoundWindows([clip.sound for clip in targets.clips])
    batches = load_batches(dataset, recipe, trainer.steps, workers)
    for step, (windows, clips) in enumerate(batches, trainer.steps.start):
        views = torch.cat([windows, blank_parts(windows, recipe, step, workers)]).to(device)
        with torch.autocast(device.type, autocast, enabled=autocast is not None):
            embeds = encoder(views)
        sounds, masked = (workers.gather(part) for part in embeds.float().chunk(2))
        images = workers.gather(targets.image[clips].to(device))
        texts = workers.gather(targets.text[clips].to(device))
        image_scale, text_scale = (scale.exp() for scale in scales)
        image_loss = info_nce(sounds, images, image_scale)
        text_loss = info_nce(sounds, texts, text_scale)
        self_loss = info_nce(sounds, masked, 1 / recipe.temperature)
        loss = image_loss + text_loss + recipe.self_weight * self_loss
        lr = cyclic_lr(step, recipe)
        metrics = {"sound_image": image_loss, "sound_text": text_loss, "sound_sound": self_loss}
        metrics |= {"scale_ai": image_scale, "scale_at": text_scale, "lr": torch.tensor(lr)}
        yield trainer.learn(step, loss, lr, metrics)
    trainer.finish()


def cyclic_lr(step: int, recipe: SoundEncoderRecipe) -> float:
    """Compute the learning rate, a triangle wave between ``lr`` and ``max_lr`` (Smith 2017, arXiv 1506.01186)."""
    phase = step / recipe.half_cycle % 2
    return recipe.lr + (recipe.max_lr - recipe.lr) * (1 - abs(1 - phase))
