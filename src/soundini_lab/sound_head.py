"""Train our own sound encoder: a small head on the frozen features of the *ear*, which is soundini's sound classifier.

The head maps a recording into CLIP's space. It learns from the recording's caption, from photographs of its *effect* (such as
fire or sea), and from the *phrases* that describe how its class should look, which the table of sounds lists.
"""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Self

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.base.files import file_hash
from soundini.base.seeds import stable_seed
from soundini.errors import ConfigError, MediaError
from soundini.events import PicturesSeen
from soundini.models.joint.head import SoundHead
from soundini.models.joint.looks import Looks
from soundini.models.joint.paper import ClipTowers
from soundini.models.joint.phrases import embed_phrases
from soundini.models.state_files import seeded
from soundini.sound.hearing.ear import EAR_FILE, embedded_ear
from soundini_lab.data import describe_skipped, read_manifest
from soundini_lab.loop import Trainer, TrainEvent, lr_factor, write_half
from soundini_lab.recipes import SoundHeadRecipe
from soundini_lab.sound_encoder import CLIP_BATCH, clip_image, embed_texts, info_nce, middle_frame
from soundini_lab.sound_views import cached_views

_CAPTION_WEIGHT = 15.0
"""Weight of the caption's similarity to a class name, added to the ear's log probability to choose a recording's class."""
_PHOTOGRAPHS_PER_CLASS = 12
"""Number of target photographs per class: the photographs of its effect that are most similar to its phrases."""


@dataclass(frozen=True, eq=False)
class HeadData:
    """``N`` recordings, and the targets of the ear's ``C`` classes.

    Args:
        views: the ear's features of each original recording, and of an augmented excerpt, ``[N, 2, F]``.
        captions: CLIP's embeddings of the captions, ``[N, D]``.
        classes: the class on which a recording's caption and the ear agree, ``[N]``.
        has_effect: whether the manifest names an effect, so that the class is certain, ``[N]``.
        chances: the sampling weight of each recording. Recordings that share a caption are drawn less often.
        phrases: embeddings ``[C, D]``, without the components that all captions and photographs share.
        photographs: embeddings in the same form, ``[C, P, D]``; 0 for a class without any.
    """

    views: Tensor
    captions: Tensor
    classes: Tensor
    has_effect: Tensor
    chances: Tensor
    phrases: Tensor
    photographs: Tensor

    @classmethod
    @torch.no_grad()
    def of(
        cls,
        rows: Sequence[Mapping[str, str]],
        views: Tensor,
        images: Mapping[Path, str],
        clip: ClipTowers,
    ) -> Self:
        """Embed the targets for a manifest's rows. ``images`` maps each photograph to the effect that it shows."""
        ear, looks = embedded_ear(), Looks(clip)
        labels, effects = [row["label"] for row in rows], np.array(ear.effects)
        captions, names = (embed_texts(clip, each) for each in (labels, ear.classes))
        phrases = looks.distinct(
            torch.stack([embed_phrases(clip, row.phrases) for row in ear.table.values()])
        )
        is_given = torch.from_numpy(
            np.array([row.get("effect") or "" for row in rows])[:, None] == effects
        )
        likeness = F.normalize(captions - names.mean(0)) @ F.normalize(names - names.mean(0)).T
        scores = _CAPTION_WEIGHT * likeness + (views[:, 0, -len(names) :] + 0.01).log()
        classes = scores.masked_fill(is_given.any(1, keepdim=True) & ~is_given, -torch.inf).argmax(
            1
        )
        photographs = torch.zeros(len(names), _PHOTOGRAPHS_PER_CLASS, clip.dim)
        for effect in set(images.values()):
            embeds = looks.distinct(
                _embed_middles(clip, [path for path in images if images[path] == effect])
            )
            order = (phrases[effects == effect] @ embeds.T).argsort(1, descending=True)
            photographs[effects == effect] = embeds[
                order[:, torch.arange(_PHOTOGRAPHS_PER_CLASS) % len(embeds)]
            ]
        counts = Counter(labels)
        chances = torch.tensor([counts[label] for label in labels]) ** -0.5
        return cls(
            views[..., : -len(names)],
            captions,
            classes,
            is_given.any(1),
            chances,
            phrases,
            photographs,
        )


def make_head(
    data: Path,
    manifest: Path,
    clip_weights: Path,
    cache: Path,
    recipe: SoundHeadRecipe,
    run: Path,
    output: Path,
) -> Iterator[TrainEvent]:
    """Train a new head on the recordings of a manifest and the images of a data folder, and write it to a file."""
    rows = read_manifest(manifest)
    images = {data / row["path"]: row["label"] for row in read_manifest(data / "images.csv")}
    _check_effects([*images.values(), *(row["effect"] for row in rows if row.get("effect"))])
    cache = cache / "sound_views" / file_hash(EAR_FILE)[:16]
    views, damaged = [], {}
    for done, row in enumerate(rows, 1):
        try:
            views.append(cached_views(data / row["path"], cache))
        except (MediaError, OSError) as error:
            damaged[row["path"]] = str(error)
        yield PicturesSeen(done, len(rows))
    yield from describe_skipped([], damaged)
    recipe.check_batch(len(views))
    rows = [row for row in rows if row["path"] not in damaged]
    clip = ClipTowers.from_folder(clip_weights.parent)
    examples = HeadData.of(rows, torch.stack(views), images, clip)
    head = _new_head(examples, recipe)
    yield from _train(head, examples, recipe, run)
    write_half(head.state_dict(), output)


def _check_effects(names: Sequence[str]) -> None:
    effects = set(embedded_ear().effects)
    if unknown := sorted(set(names) - effects):
        raise ConfigError(
            "there is no effect {name!r}; use one of {names}",
            name=unknown[0],
            names=", ".join(sorted(effects)),
        )


def _embed_middles(clip: ClipTowers, paths: Sequence[Path]) -> Tensor:
    """Embed the middle two thirds of images, which show more of the subject and less of its surroundings."""
    margin = clip.image_size // 4
    crops = torch.stack(
        [clip_image(middle_frame(path), clip.image_size + 2 * margin) for path in paths]
    )
    return torch.cat([clip.embed_images(x) for x in F.pad(crops, [-margin] * 4).split(CLIP_BATCH)])


def _new_head(data: HeadData, recipe: SoundHeadRecipe) -> SoundHead:
    """Make a head that initially returns the phrase embeddings of the classes. The ear's features are half whitened already."""
    x = data.views.flatten(0, 1)
    with seeded(recipe.seed):
        head = SoundHead(x.mean(0), torch.eye(x.shape[1]) / x.std(), data.phrases, recipe.width)
    for parameter in head.out.parameters():
        torch.nn.init.zeros_(parameter)
    return head


def _train(
    head: SoundHead, data: HeadData, recipe: SoundHeadRecipe, run: Path
) -> Iterator[TrainEvent]:
    optimizer = torch.optim.AdamW(head.parameters(), recipe.lr, weight_decay=0.1)
    trainer = Trainer(head, optimizer, recipe, run, recipe.steps, max_norm=None)
    shares = F.one_hot(data.classes, len(data.phrases)).float()[:, None]
    for step in trainer.steps:
        with seeded(stable_seed(recipe.seed, step)):
            rows = torch.multinomial(data.chances, recipe.batch)
            z = head(data.views[rows], shares[rows], recipe.dropout)
            losses = _losses(z, data, rows, recipe)
        factor = lr_factor(step, recipe.steps, warmup=1 + recipe.steps // 10, decay=0.8)
        yield trainer.learn(step, torch.stack([*losses.values()]).sum(), factor, losses)
    trainer.finish()


def _losses(
    views: Tensor, data: HeadData, rows: Tensor, recipe: SoundHeadRecipe
) -> dict[str, Tensor]:
    """Return the weighted losses of the embeddings of some recordings, ``[B, 2, D]``."""
    z, rows, scale = views.flatten(0, 1), rows.repeat_interleave(2), 1 / recipe.temperature
    classes, is_certain = data.classes[rows], data.has_effect[rows]
    phrases = data.phrases[classes]
    photographs = data.photographs[classes, torch.randint(_PHOTOGRAPHS_PER_CLASS, classes.shape)]
    has_photograph = is_certain & photographs.any(1)
    image = (
        info_nce(z[has_photograph], photographs[has_photograph], scale)
        if has_photograph.any()
        else z.new_zeros(())
    )
    # InfoNCE only ranks. Guidance also needs z to point at the phrases. A stronger pull tells sounds apart less well.
    look_weights = torch.where(is_certain, recipe.look_weight, recipe.guessed_look_weight)
    return {
        "sound_text": info_nce(z, data.captions[rows], scale),
        "sound_image": recipe.image_weight * image,
        "sound_sound": recipe.self_weight * info_nce(views[:, 0], views[:, 1], scale),
        "sound_look": (look_weights * (1 - (z * phrases).sum(1))).mean(),
    }
