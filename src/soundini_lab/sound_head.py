"""Train the head of our sound encoder on recordings with captions, and on photographs."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Self

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.base.seeds import stable_seed
from soundini.errors import ConfigError
from soundini.models.joint.head import SoundHead
from soundini.models.joint.looks import Looks
from soundini.models.joint.paper import ClipTowers
from soundini.models.joint.phrases import embed_phrases
from soundini.sound.hearing.ear import embedded_ear
from soundini_lab.loop import Trainer, TrainEvent, adamw, lr_factor
from soundini_lab.recipes import SoundHeadRecipe
from soundini_lab.sound_encoder import BATCH, clip_image, info_nce, middle_frame

_NAMING = 15.0
"""Weight of a caption's likeness to the name of a class, beside the log probability of that class."""
_PHOTOGRAPHS = 12
"""Photographs that a class gets: those of its effect that are most like its phrases."""


@dataclass(frozen=True, eq=False)
class HeadData:
    """``N`` recordings, and the targets of the ear's ``C`` classes.

    Args:
        views: the features of each recording, ``[N, 2, F]``.
        captions: ``[N, D]``.
        classes: the class that its caption and the ear agree on, ``[N]``.
        has_effect: whether its manifest names an effect, so that the class is certain, ``[N]``.
        chances: how often it is drawn. Recordings that share a caption are drawn less often.
        phrases: ``[C, D]``, without what all captions and photographs have in common.
        photographs: likewise, ``[C, P, D]``; 0 for a class without any.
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
        pictures: Mapping[Path, str],
        clip: ClipTowers,
    ) -> Self:
        """Embed the targets of a manifest's rows, and pictures with the effects that they show."""
        ear, looks = embedded_ear(), Looks(clip)
        labels, effects = [row["label"] for row in rows], np.array(ear.effects)
        captions, names = (embed_texts(clip, each) for each in (labels, ear.classes))
        phrases = looks.distinct(
            torch.stack([embed_phrases(clip, row.phrases) for row in ear.table.values()])
        )
        said = torch.from_numpy(
            np.array([row.get("effect") or "" for row in rows])[:, None] == effects
        )
        likeness = F.normalize(captions - names.mean(0)) @ F.normalize(names - names.mean(0)).T
        scores = _NAMING * likeness + (views[:, 0, -len(names) :] + 0.01).log()
        classes = scores.masked_fill(said.any(1, keepdim=True) & ~said, -torch.inf).argmax(1)
        photographs = torch.zeros(len(names), _PHOTOGRAPHS, clip.dim)
        for effect in set(pictures.values()):
            embeds = looks.distinct(
                _embed_middles(clip, [path for path in pictures if pictures[path] == effect])
            )
            order = (phrases[effects == effect] @ embeds.T).argsort(1, descending=True)
            photographs[effects == effect] = embeds[
                order[:, torch.arange(_PHOTOGRAPHS) % len(embeds)]
            ]
        counts = Counter(labels)
        chances = torch.tensor([counts[label] for label in labels]) ** -0.5
        return cls(
            views[..., : -len(names)], captions, classes, said.any(1), chances, phrases, photographs
        )


def check_effects(names: Sequence[str]) -> None:
    known = set(embedded_ear().effects)
    if unknown := sorted(set(names) - known):
        raise ConfigError(
            "there is no effect {name!r}; use one of {names}",
            name=unknown[0],
            names=", ".join(sorted(known)),
        )


def embed_texts(clip: ClipTowers, texts: Sequence[str]) -> Tensor:
    """Embed each distinct text once, in batches of similar lengths."""
    distinct = sorted(dict.fromkeys(texts), key=len)
    batches = (clip.embed_text(distinct[i : i + BATCH]) for i in range(0, len(distinct), BATCH))
    embeds = dict(zip(distinct, torch.cat(list(batches)), strict=True))
    return torch.stack([embeds[text] for text in texts])


def _embed_middles(clip: ClipTowers, paths: Sequence[Path]) -> Tensor:
    """Embed the middle two thirds of pictures, which show more of a thing and less of its place."""
    margin = clip.image_size // 4
    crops = torch.stack(
        [clip_image(middle_frame(path), clip.image_size + 2 * margin) for path in paths]
    )
    return torch.cat([clip.embed_images(x) for x in F.pad(crops, [-margin] * 4).split(BATCH)])


def new_head(data: HeadData, recipe: SoundHeadRecipe) -> SoundHead:
    """Make a head that returns the phrases of the classes. The ear's features are half whitened already."""
    x = data.views.flatten(0, 1)
    with torch.random.fork_rng(devices=[]):
        torch.manual_seed(recipe.seed)
        head = SoundHead(x.mean(0), torch.eye(x.shape[1]) / x.std(), data.phrases, recipe.width)
    for parameter in head.out.parameters():
        torch.nn.init.zeros_(parameter)
    return head


def train_head(
    head: SoundHead, data: HeadData, recipe: SoundHeadRecipe, folder: Path
) -> Iterator[TrainEvent]:
    """Train the head, and yield after every step. A run resumes from ``folder``."""
    optimizer = adamw([(head.hidden, recipe.lr), (head.out, recipe.lr)], weight_decay=0.1)
    trainer = Trainer(head, optimizer, recipe, folder, recipe.steps, max_norm=None)
    shares = F.one_hot(data.classes, len(data.phrases)).float()[:, None]
    for step in range(trainer.done, recipe.steps):
        with torch.random.fork_rng(devices=[]):
            torch.manual_seed(stable_seed(recipe.seed, step))
            rows = torch.multinomial(data.chances, recipe.batch)
            z = head(data.views[rows], shares[rows], recipe.dropout)
            losses = _losses(z, data, rows, recipe)
        factor = lr_factor(step, recipe.steps, warmup=1 + recipe.steps // 10, decay=0.8)
        yield from trainer.learn(step, torch.stack([*losses.values()]).sum(), factor, losses)
    trainer.finish()


def _losses(
    views: Tensor, data: HeadData, rows: Tensor, recipe: SoundHeadRecipe
) -> dict[str, Tensor]:
    """Return the weighted losses of the embeddings of some recordings, ``[B, 2, D]``."""
    z, rows, scale = views.flatten(0, 1), rows.repeat_interleave(2), 1 / recipe.temperature
    classes, is_certain = data.classes[rows], data.has_effect[rows]
    phrases = data.phrases[classes]
    photographs = data.photographs[classes, torch.randint(_PHOTOGRAPHS, classes.shape)]
    shown = is_certain & photographs.any(1)
    image = info_nce(z[shown], photographs[shown], scale) if shown.any() else z.new_zeros(())
    # InfoNCE only ranks. Guidance also needs z to point at the look.
    pull = torch.where(is_certain, recipe.look_weight, recipe.guessed_look_weight)
    return {
        "sound_text": info_nce(z, data.captions[rows], scale),
        "sound_image": recipe.image_weight * image,
        "sound_sound": recipe.self_weight * info_nce(views[:, 0], views[:, 1], scale),
        "sound_look": (pull * (1 - (z * phrases).sum(1))).mean(),
    }
