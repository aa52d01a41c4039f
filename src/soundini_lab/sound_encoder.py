"""Train the paper's sound encoder on VGG-Sound. It is a Swin transformer with embeddings in the space of CLIP."""

import csv
import hashlib
import json
import math
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from pathlib import Path

import numpy as np
import torch
import torch.nn.functional as F
from safetensors import SafetensorError, safe_open
from torch import Tensor
from torch.utils.data import DataLoader, Dataset
from torchvision.transforms.v2 import InterpolationMode
from torchvision.transforms.v2.functional import center_crop, resize

from soundini.base.settings_files import check_quotes
from soundini.errors import MediaError
from soundini.events import PicturesSeen
from soundini.media.photograph import open_pictures
from soundini.media.sound import load_sound, require_audible, resample
from soundini.models.joint.paper import ClipTowers, SwinSoundEncoder
from soundini.models.joint.spectrogram import PAPER_MEL, WINDOW_COLUMNS, decibel_image, mel_power
from soundini_lab.loop import Trainer, TrainEvent, Workers, write_tensors
from soundini_lab.recipes import SoundEncoderRecipe

VIDEO_SUFFIXES = (".mp4", ".mkv", ".webm")
SOUND_SUFFIXES = (".wav", ".flac", ".m4a", ".opus", ".ogg", ".mp3")


@dataclass(frozen=True)
class VggSoundClip:
    """A clip of VGG-Sound. :func:`find_files` sets its files."""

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
        with path.open(newline="", encoding="utf-8") as file:
            check_quotes(file.read())
            file.seek(0)
            clips = [_clip(path, n, row) for n, row in enumerate(csv.reader(file), 1) if row]
    except (OSError, ValueError, csv.Error) as error:
        reason = getattr(error, "strerror", None) or error
        raise MediaError(
            "cannot read {file}: {why}; name VGG-Sound's list of clips", file=path, why=reason
        ) from None
    training_clips = list({clip.stem: clip for clip in clips if clip is not None}.values())
    if not training_clips:
        raise MediaError("{file} lists no clip to train on; check its fourth column", file=path)
    return training_clips


def _clip(path: Path, number: int, row: list[str]) -> VggSoundClip | None:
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


def find_files(
    clips: Iterable[VggSoundClip], folder: Path
) -> tuple[list[VggSoundClip], list[VggSoundClip]]:
    """Find the files of clips in a folder and its subfolders.

    Returns:
        The clips with files, and the clips without a video, both sorted by name.
    """
    if not folder.is_dir():
        raise MediaError(
            "there is no folder {folder}; name the one that holds the clips", folder=folder
        )
    names: dict[str, dict[str, Path]] = {}
    for path in sorted(folder.rglob("*")):
        names.setdefault(path.stem, {})[path.suffix.lower()] = path
    complete = []
    missing = []
    for clip in sorted(clips, key=lambda c: c.stem):
        files = names.get(clip.stem, {})
        video, sound = (
            next((files[s] for s in suffixes if s in files), None)
            for suffixes in (VIDEO_SUFFIXES, SOUND_SUFFIXES)
        )
        if video is None:
            missing.append(clip)
        else:
            complete.append(replace(clip, video=video, sound=sound or video))
    return complete, missing


BLOCK = 256
"""Number of clips in a file of the cache. An interruption loses the results for one file at most."""

BATCH = 64
"""Number of pictures that CLIP embeds together."""


@dataclass(frozen=True)
class ClipTargets:
    """Usable clips, with CLIP's embeddings of their pictures and labels, ``[len(clips), D]`` of unit length."""

    clips: Sequence[VggSoundClip]
    image: Tensor
    text: Tensor
    damaged: Mapping[str, str]
    """Errors of unusable clips, by name."""


class ClipTargetCache:
    """A cache of CLIP's embeddings of middle frames and labels, in a folder of safetensors files.

    The key is a hash of CLIP's weights, the clip's row in the list, and the sizes of its files. If any of these changes, the
    embeddings are computed again. The cache also stores which clips are damaged. Several data sets can share the folder.
    """

    def __init__(self, folder: Path, towers: ClipTowers, sha256: str) -> None:
        self.folder = folder / sha256[:16]
        self.towers = towers
        self.sha256 = sha256

    def key(self, clip: VggSoundClip) -> str:
        sizes = [path.stat().st_size for path in (clip.video, clip.sound)]
        parts = [self.sha256, clip.youtube_id, clip.start, clip.label, clip.sound.name, *sizes]
        return hashlib.sha256(json.dumps(parts).encode()).hexdigest()[:32]

    def fill(
        self,
        clips: Sequence[VggSoundClip],
        workers: Workers = Workers(),  # noqa: B008 -- frozen
        *,
        threads: int = 1,
    ) -> Iterator[PicturesSeen]:
        """Compute missing embeddings in blocks.

        Each block is written atomically. Events count this process's share of the clips. All processes wait until the last one
        has finished.
        """
        embeds, errors = self._stored()
        clip_of = {self.key(clip): clip for clip in clips}
        missing = [key for key in clip_of if key not in embeds and key not in errors]
        own_keys = missing[workers.rank :: workers.count]
        with ThreadPoolExecutor(max(threads, 1)) as pool:
            for start in range(0, len(own_keys), BLOCK):
                keys = own_keys[start : start + BLOCK]
                pictures: dict[str, Tensor] = {}
                damaged: dict[str, str] = {}
                loaded = pool.map(self._picture, [clip_of[key] for key in keys])
                for number, (key, picture) in enumerate(zip(keys, loaded, strict=True), start + 1):
                    if isinstance(picture, MediaError):
                        damaged[key] = str(picture)
                    else:
                        pictures[key] = picture
                    yield PicturesSeen(number, len(own_keys))
                embedded = self._embed(pictures.values(), [clip_of[key].label for key in pictures])
                notes = {"keys": json.dumps([*pictures]), "damaged": json.dumps(damaged)}
                write_tensors({"embeds": embedded}, self.folder / f"{keys[0]}.safetensors", notes)
        workers.wait()

    def read(self, clips: Sequence[VggSoundClip]) -> ClipTargets:
        embeds, errors = self._stored()
        keys = [(clip, self.key(clip)) for clip in clips]
        usable = [(clip, embeds[key]) for clip, key in keys if key in embeds]
        damaged = {clip.stem: errors[key] for clip, key in keys if key in errors}
        if not usable:
            first = next(iter(damaged.values()), "no clip has been processed")
            raise MediaError(
                "none of {count} clips can be used; the first: {first}",
                count=len(keys),
                first=first,
            )
        image, text = torch.stack([pair for _, pair in usable]).unbind(1)
        return ClipTargets([clip for clip, _ in usable], image, text, damaged)

    def _picture(self, clip: VggSoundClip) -> Tensor | MediaError:
        """Load the picture of a clip, or return why it is unusable."""
        try:
            require_audible(load_sound(clip.sound), clip.sound)
            return clip_image(middle_frame(clip.video), self.towers.image_size)
        except MediaError as error:
            return error

    @torch.no_grad()
    def _embed(self, pictures: Collection[Tensor], labels: Sequence[str]) -> Tensor:
        """Embed pictures and labels by CLIP, as ``[N, 2, D]``."""
        towers = self.towers
        if not pictures:
            return torch.empty(0, 2, towers.dim)
        batches = torch.stack(list(pictures)).split(BATCH)
        image = torch.cat([towers.embed_images(x.to(towers.device)) for x in batches])
        names = sorted(set(labels))
        text = dict(zip(names, towers.embed_text(names), strict=True))
        return torch.stack([image, torch.stack([text[label] for label in labels])], 1).cpu()

    def _stored(self) -> tuple[dict[str, Tensor], dict[str, str]]:
        """Read all embeddings and errors, by key.

        Unreadable files are ignored.
        """
        embeds: dict[str, Tensor] = {}
        damaged: dict[str, str] = {}
        for path in sorted(self.folder.glob("*.safetensors")):
            try:
                with safe_open(path, "pt") as file:
                    notes = file.metadata() or {}
                    keys = json.loads(notes["keys"])
                    errors = json.loads(notes["damaged"])
                    rows = file.get_tensor("embeds")
            except SafetensorError, OSError, KeyError, ValueError:
                continue
            embeds |= dict(zip(keys, rows, strict=True))
            damaged |= errors
        return embeds, damaged


def middle_frame(path: Path) -> np.ndarray:
    """Decode the middle frame of a video, or a photograph, ``uint8 [H, W, 3]``."""
    with open_pictures(path) as video:
        middle = len(video) // 2
        for frame in video.frames(middle, middle + 1):
            return frame.rgb
    raise MediaError("{file}: has no frame {middle}; download it again", file=path, middle=middle)


def clip_image(rgb: np.ndarray, size: int) -> Tensor:
    """Resize a picture and crop its centre like CLIP.

    Shape:
        ``rgb``: ``uint8 [H, W, 3]``; returns ``[3, size, size]`` in [-1, 1].
    """
    picture = torch.from_numpy(rgb.copy()).permute(2, 0, 1)
    small = resize(picture, [size], InterpolationMode.BICUBIC, antialias=True)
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


def blank_parts(windows: Tensor, recipe: SoundEncoderRecipe, step: int, workers: Workers) -> Tensor:
    """Apply SpecAugment to this process's windows.

    The masks depend only on the seed, the step and the row.
    """
    rows = workers.part(torch.arange(recipe.batch)).tolist()
    generators = [np.random.default_rng((recipe.seed, step, row)) for row in rows]
    limits = (recipe.masks, recipe.max_frequency, recipe.max_time)
    pairs = zip(windows, generators, strict=True)
    return torch.stack([spec_augment(window, rng, *limits) for window, rng in pairs])


def spec_augment(
    columns: Tensor, rng: np.random.Generator, masks: int, max_frequency: float, max_time: float
) -> Tensor:
    """Set random parts of a copy of a spectrogram to 0.

    They are frequency bands and time spans of ``columns``, ``[mel, columns]``.

    Args:
        masks: number of bands and of spans.
        max_frequency: maximum width of a band, as a share of the rows.
        max_time: maximum length of a span, as a share of the columns.
    """

    def span(total: int, share: float) -> slice:
        length = int(rng.uniform(0, share) * total)
        start = int(rng.integers(total - length + 1))
        return slice(start, start + length)

    out = columns.clone()
    for _ in range(masks):
        out[span(out.shape[0], max_frequency)] = 0
        out[:, span(out.shape[1], max_time)] = 0
    return out


INITIAL_SCALE = math.log(1 / 0.07)
MAX_SCALE = math.log(100)
"""Initial value and upper limit of the learned scales, as in CLIP (Radford et al. 2021, section 2.5)."""


def new_encoder(seed: int) -> SwinSoundEncoder:
    with torch.random.fork_rng(devices=[]):
        torch.manual_seed(seed)
        return prepare(SwinSoundEncoder())


def prepare(encoder: SwinSoundEncoder) -> SwinSoundEncoder:
    """Unfreeze an encoder for training, and reset its scales.

    It stays in evaluation mode. A Swin has no batch statistics, and timm's stochastic depth uses the global random state, with
    which resumed and distributed runs would give other results.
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
    folder: Path,
    workers: Workers = Workers(),  # noqa: B008 -- frozen
    *,
    autocast: torch.dtype | None = None,
) -> Iterator[TrainEvent]:
    """Train the encoder, and yield after every step.

    A run resumes from ``folder``. The loss is L_image + L_text + ``self_weight`` L_self. Each term is a symmetric InfoNCE loss:
    between sounds and pictures, sounds and labels, and sounds and their masked copies. Clips with the same label count as
    negatives of each other.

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
    def _(*_: object) -> None:
        for scale in scales:
            scale.data.clamp_(max=MAX_SCALE)

    trainer = Trainer(encoder, optimizer, recipe, folder, total, workers, max_norm=None)
    dataset = SoundWindows([clip.sound for clip in targets.clips])
    batches = load_batches(dataset, recipe, range(trainer.done, total), workers)
    for step, (windows, clips) in enumerate(batches, trainer.done):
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
        figures = {"sound_image": image_loss, "sound_text": text_loss, "sound_sound": self_loss}
        figures |= {"scale_ai": image_scale, "scale_at": text_scale, "lr": torch.tensor(lr)}
        yield from trainer.learn(step, loss, lr, figures)
    trainer.finish()


def cyclic_lr(step: int, recipe: SoundEncoderRecipe) -> float:
    """Compute the learning rate, a triangle wave.

    It is between ``lr`` and ``max_lr`` (Smith 2017, arXiv 1506.01186).
    """
    phase = step / recipe.half_cycle % 2
    return recipe.lr + (recipe.max_lr - recipe.lr) * (1 - abs(1 - phase))
