"""Train the joint space: first the sound tower, then the image tower, with rounds of adversarial training."""

from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import NamedTuple, cast

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor, nn

from soundini.hearing.listener import NO_EFFECT
from soundini.paper.diffusion.denoiser import UNetDenoiser
from soundini.paper.diffusion.sampling import sample
from soundini.paper.diffusion.schedule import NoiseSchedule, plan_transitions, respace
from soundini.paper.guidance.compose import GuidedDenoiser, WeightedTerm
from soundini.paper.guidance.further import RangeGuidance
from soundini.paper.guidance.losses import SoundGuidance
from soundini.paper.guidance.views import AugmentConfig, RegionEmbeddings
from soundini.paper.joint.embedded import (
    TEMPERATURE,
    EmbeddedJointSpace,
    ImageTower,
    ResidualSoundNetwork,
    SoundHead,
    SoundNetwork,
)
from soundini.paper.packs.pack import ModelPack
from soundini_lab.data import CLASSES, IMAGE_CLASS, IMAGE_WEIGHTS
from soundini_lab.judge import Judge
from soundini_lab.loop import Trainer, TrainEvent, Workers, adamw, lr_factor, unet_of
from soundini_lab.photographs import LabelledImages, even_probabilities, plain_crops
from soundini_lab.probe import class_directions, class_importance, fit_probe, mean_shares
from soundini_lab.recipes import JointRecipe
from soundini_lab.recordings import WindowSampler, load_recordings, sound_features
from soundini_lab.sound_tower import (
    SoundTower,
    fit_sound_head,
    gather,
    listen_to,
    take_teacher,
    train_sound_tower,
)

_GAINS_DB = (0.0, -10.0)
"""Levels of every sound in the training of the image tower."""


def with_classes(joint: EmbeddedJointSpace) -> EmbeddedJointSpace:
    """Return a joint space with the classes of the training.

    It has the same towers. If the given sound head has other classes or another architecture, it is replaced by one with
    random weights.
    """
    directions = class_directions(joint.dim)
    head = joint.sound_head
    if set(joint.prototypes) != set(directions) or not isinstance(head, SoundHead):
        network = cast(ResidualSoundNetwork | SoundNetwork, joint.sound_network)
        head = SoundHead(len(directions), network.width)
    return EmbeddedJointSpace(
        joint.image_tower,
        joint.sound_network,
        head,
        prototypes=directions,
        image_size=joint.image_size,
        mel=joint.mel,
    )


def train_joint(
    joint: EmbeddedJointSpace,
    pack: ModelPack,
    data: Path,
    recipe: JointRecipe,
    folder: Path,
    *,
    teacher: Path | None = None,
    workers: Workers = Workers(),  # noqa: B008 -- frozen
) -> Iterator[TrainEvent]:
    """Train both towers in place, and resume from ``folder``.

    First the sound tower is trained, in the subfolder ``sound``, then the image tower, in ``image``. After that, guidance attacks
    the image tower, which is trained further with the resulting pictures, in ``image-1`` and so on.

    Args:
        teacher: the unpacked wheel of aisfx 0.1.2, whose network replaces the sound network. None to keep the sound network.
    """
    for batch in (recipe.batch, recipe.sound_batch):
        workers.check(batch)
    recordings = load_recordings(data, joint.mel)
    taught = []
    if teacher is not None:
        network = SoundNetwork().eval().requires_grad_(False)
        take_teacher(teacher, network)
        head = SoundHead(len(joint.prototypes), network.width).eval().requires_grad_(False)
        joint.sound_network = network
        joint.sound_head = head
        steps = listen_to(joint, recordings)
        # the teacher embeds a window as the maximum of its last stage, which comes first here
        taught = [torch.from_numpy(each.features[: network.WIDTHS[-1]]) for each in steps]
        examples = gather(network, recordings, steps, seed=recipe.seed)
        yield f"sound head: temperature {fit_sound_head(head, examples):.2f}"
    if recipe.sound_steps:
        yield "the sound tower"
        tower = SoundTower(joint.sound_network, cast(SoundHead, joint.sound_head))
        windows = WindowSampler(recordings, taught)
        yield from train_sound_tower(tower, windows, recipe, folder / "sound", workers)
    if recipe.steps:
        features = sound_features(recordings, joint, gains_db=_GAINS_DB)
        sounds = (joint.embed_features(features.features), features.targets)
        yield from _train_image(joint, pack, LabelledImages(data), sounds, recipe, folder, workers)


def _train_image(
    joint: EmbeddedJointSpace,
    pack: ModelPack,
    images: LabelledImages,
    sounds: tuple[Tensor, Tensor],
    recipe: JointRecipe,
    folder: Path,
    workers: Workers,
) -> Iterator[TrainEvent]:
    """Train the image tower, in rounds with new attacks."""
    tower = cast(ImageTower, joint.image_tower)
    basis = torch.stack([joint.prototypes[name] for name in CLASSES])
    judge = Judge.from_pretrained() if recipe.rounds else None
    attacks = None
    for number in range(recipe.rounds + 1):
        yield "the image tower"
        run = folder / (f"image-{number}" if number else "image")
        yield from train_image_tower(
            tower,
            unet_of(pack),
            images,
            sounds,
            basis,
            recipe.round(number),
            run,
            attacks,
            workers,
        )
        if judge is not None:
            seed = recipe.seed + number
            count = recipe.round_batches
            new = Attacks.joined(attack(pack, basis, images, judge, batches=count, seed=seed))
            yield (
                f"round {number}: {new.fooled():.0%} of guided pictures fool the tower; "
                f"tower and judge agree by {new.agreement():.2f}"
            )
            attacks = Attacks.joined([attacks, new] if attacks else [new])
    if recipe.head_batches:
        fit_image_head(tower, basis, unet_of(pack), images, recipe)


_ATTACK_STEPS = 10
"""Sampling steps."""
_JUDGE_THRESHOLD = 0.2
"""Probability from which the judge sees a class."""


class Attacks(NamedTuple):
    """Guided pictures, and their classes according to the tower and the judge."""

    images: Tensor
    """``[N, 3, S, S]`` in [-1, 1]."""
    requested: Tensor
    """Index of the class that the guidance requested, ``[N]``."""
    by_tower: Tensor
    """Class probabilities according to the tower, ``[N, classes]``."""
    by_judge: Tensor
    """Class probabilities according to the judge, ``[N, classes]``."""

    def fooled(self) -> float:
        """Compute the share of pictures that only fool the tower.

        In these, the tower sees the requested class, but the judge does not.
        """
        is_seen = self.by_tower.argmax(1) == self.requested
        return float(
            (is_seen & (self._of_requested(self.by_judge) < _JUDGE_THRESHOLD)).float().mean()
        )

    def agreement(self) -> float:
        """Correlate the tower's and the judge's probabilities of the requested class."""
        pair = torch.stack([self._of_requested(self.by_tower), self._of_requested(self.by_judge)])
        return float(torch.corrcoef(pair)[0, 1])

    def _of_requested(self, probabilities: Tensor) -> Tensor:
        return probabilities[torch.arange(len(self.requested)), self.requested]

    @classmethod
    def joined(cls, parts: Iterable[Attacks]) -> Attacks:
        return cls(*map(torch.cat, zip(*parts, strict=True)))


def attack(
    pack: ModelPack,
    directions: Tensor,
    images: LabelledImages,
    judge: Callable[[Tensor], Tensor],
    *,
    batches: int,
    batch: int = 16,
    size: int = 64,
    seed: int = 0,
) -> Iterator[Attacks]:
    """Change neutral pictures into effects by guidance alone.

    The prior has no condition. The strength and the first noise level are random for each batch.

    Args:
        directions: direction of each class, ``[classes, D]``.
        judge: function that maps pictures in [-1, 1] to class probabilities.
        batch: pictures in a batch.
        size: side of the pictures in pixels.
    """
    schedule = pack.denoiser.schedule
    for number in range(batches):
        rng = np.random.default_rng((seed, number))
        source = plain_crops(images, batch, size, rng)
        effect_count = CLASSES.index(NO_EFFECT)  # the last class
        requested = torch.from_numpy(rng.integers(effect_count, size=batch))
        everywhere = torch.ones(batch, 1, size, size)
        embeddings = RegionEmbeddings(pack.joint, everywhere, AugmentConfig(views=2))
        sound = SoundGuidance(embeddings, directions[requested])
        guided = GuidedDenoiser(
            pack.denoiser,
            [WeightedTerm(1.0, sound), WeightedTerm(2.0, RangeGuidance())],
            strength=float(rng.uniform(0.1, 0.6)),
            guide_until=round(float(rng.uniform(0, 0.3)) * schedule.num_timesteps),
            seed=number,
        )
        start = round(float(rng.uniform(0.7, 0.95)) * schedule.num_timesteps)
        noise = torch.from_numpy(rng.standard_normal(source.shape)).float()
        plan = plan_transitions(respace(start, _ATTACK_STEPS))
        noisy = schedule.q_sample(source, noise, start)
        *_, last = sample(guided, schedule, plan, noisy, noise=lambda _, n=noise: n, clip=True)
        drawn = last.x.clamp(-1, 1)
        with torch.no_grad():
            cosines = pack.joint.embed_images(drawn) @ directions.T
            yield Attacks(drawn, requested, (cosines / TEMPERATURE).softmax(-1), judge(drawn))


_HEAD_L2 = 0.03
"""L2 penalty of the last layer's fit."""


def train_image_tower(
    tower: nn.Module,
    denoiser: UNetDenoiser,
    images: LabelledImages,
    sounds: tuple[Tensor, Tensor],
    basis: Tensor,
    recipe: JointRecipe,
    folder: Path,
    attacks: Attacks | None = None,
    workers: Workers = Workers(),  # noqa: B008 -- frozen
) -> Iterator[TrainEvent]:
    """Train the image tower, and yield after every step.

    A resumed run gives the same weights. The loss is the cross-entropy of the classes, plus a symmetric contrastive loss with
    embeddings of sounds. Its targets are soft: a picture with 30 % fire matches fire by 0.3 and neutral sounds by 0.7.

    The pictures look like those in guidance: noisy, masked, and with effects of different opacity. The prior denoises some of
    them, and the others are blurred. A share of them gets an adversarial perturbation of random size (one step from a random
    start). This makes the tower's gradients draw the class (Santurkar et al. 2019, arXiv 1906.09453).

    Args:
        tower: a network that ends in a linear layer ``out``.
        sounds: embeddings of sounds and their class shares, ``[N, D]`` and ``[N, classes]``.
        basis: the directions of the classes, ``[classes, D]``.
        folder: the run's folder, from which it resumes.
        attacks: guided pictures of earlier towers, with the judge's probabilities as targets. Their share in every batch is
            ``relearned``.
    """
    tower.train().requires_grad_(True)
    assert isinstance(tower.out, nn.Linear)
    face_directions(tower.out, basis)
    rng = np.random.default_rng(recipe.seed)
    common = mean_shares(lambda: draw_mixtures(images, recipe.batch, 16, rng)[1])
    balanced = even_probabilities(sounds[1].argmax(1).tolist())
    trainer = Trainer(tower, adamw([(tower, recipe.lr)]), recipe, folder, recipe.steps, workers)
    for step in range(trainer.done, recipe.steps):
        rng = np.random.default_rng((recipe.seed, step))
        x, targets = draw_seen(denoiser, images, recipe, rng, attacks)
        chosen = torch.from_numpy(rng.choice(len(balanced), recipe.batch, p=balanced))
        sound, sound_targets = (part[chosen] for part in sounds)
        batch = (x, targets, *_perturbation(x, recipe, rng))
        own_x, own_targets, size, noise = (workers.part(tensor) for tensor in batch)
        attacked = _attacked(tower, own_x, own_targets, size, noise, basis)
        embeds = workers.gather(F.normalize(tower(attacked), dim=-1))
        by_class = class_loss(embeds, basis, targets, common, recipe.tau)
        paired = contrastive_loss(embeds, sound, targets, sound_targets)
        factor = lr_factor(step, recipe.steps, warmup=50, decay=0.6)
        loss = by_class + 0.5 * paired
        figures = {"classes": by_class, "pairs": paired}
        yield from trainer.learn(step, loss, factor, figures)
    trainer.finish()


def contrastive_loss(
    image: Tensor, sound: Tensor, image_targets: Tensor, sound_targets: Tensor
) -> Tensor:
    """Compute the symmetric InfoNCE loss of unit embeddings.

    The target for a pair is the overlap of its class shares.
    """
    logits = image @ sound.T / TEMPERATURE
    overlap = image_targets @ sound_targets.T + 1e-6
    rows = -(overlap / overlap.sum(1, keepdim=True) * logits.log_softmax(1)).sum(1).mean()
    columns = -(overlap / overlap.sum(0, keepdim=True) * logits.log_softmax(0)).sum(0).mean()
    return rows + columns


def draw_seen(
    denoiser: UNetDenoiser,
    images: LabelledImages,
    recipe: JointRecipe,
    rng: np.random.Generator,
    attacks: Attacks | None = None,
) -> tuple[Tensor, Tensor]:
    """Draw pictures that look like those in guidance.

    Returns the pictures, ``[B, 3, S, S]``, and their class shares, ``[B, classes]``.
    """
    generator = torch.Generator().manual_seed(int(rng.integers(2**62)))
    x, targets = draw_mixtures(images, recipe.batch, recipe.size, rng)
    if attacks is not None:
        replaced = round(recipe.relearned * len(x))
        chosen = torch.from_numpy(rng.integers(len(attacks.images), size=replaced))
        x[len(x) - replaced :] = attacks.images[chosen]
        targets[len(x) - replaced :] = attacks.by_judge[chosen]
    count = min(recipe.denoised, recipe.batch)
    if count:
        x[:count] = as_guidance_sees(denoiser, x[:count], generator)
    x[count:] = softened_like_noise(x[count:], denoiser.schedule, rng)
    order = torch.from_numpy(rng.permutation(len(x)))
    return _augment(x[order], rng), targets[order]


def _augment(x: Tensor, rng: np.random.Generator) -> Tensor:
    """Vary brightness and contrast, and mask some pictures with grey."""
    contrast = torch.from_numpy(rng.uniform(0.85, 1.15, (len(x), 1, 1, 1))).float()
    brightness = torch.from_numpy(rng.uniform(-0.08, 0.08, (len(x), 1, 1, 1))).float()
    is_masked = torch.from_numpy(rng.uniform(size=(len(x), 1, 1, 1)) < 0.4)
    mask = torch.where(is_masked, soft_masks(len(x), x.shape[-1], rng), torch.ones(1))
    return (x * contrast + brightness) * mask


def _perturbation(
    x: Tensor, recipe: JointRecipe, rng: np.random.Generator
) -> tuple[Tensor, Tensor]:
    """Draw the size and the initial noise of perturbations.

    The size is ``[B, 1, 1, 1]``, and 0 for pictures without a perturbation.
    """
    chosen = torch.arange(len(x)) < round(recipe.attacked * len(x))
    size = recipe.attack * torch.from_numpy(rng.random(len(x))).float() * chosen
    return size.view(-1, 1, 1, 1), torch.from_numpy(rng.standard_normal(x.shape)).float()


def _attacked(
    tower: nn.Module, x: Tensor, targets: Tensor, size: Tensor, noise: Tensor, basis: Tensor
) -> Tensor:
    """Add perturbations that increase the loss, to first order."""
    rows = size.flatten() > 0
    if not rows.any():
        return x
    size = size[rows]
    start = x[rows] + 0.5 * size * noise[rows]
    leaf = start.clone().requires_grad_()
    logits = F.normalize(tower(leaf), dim=-1) @ basis.T / TEMPERATURE
    loss = F.cross_entropy(logits, targets[rows], reduction="sum")
    (gradient,) = torch.autograd.grad(loss, leaf)
    rms = gradient.square().mean((1, 2, 3), keepdim=True).sqrt() + 1e-12
    perturbed = x.clone()
    perturbed[rows] = (start + size * (gradient / rms).clamp(-4, 4)).detach()
    return perturbed


@torch.no_grad()
def fit_image_head(
    tower: ImageTower,
    basis: Tensor,
    denoiser: UNetDenoiser,
    images: LabelledImages,
    recipe: JointRecipe,
) -> None:
    """Fit the last layer by multinomial logistic regression.

    The pictures look like those in guidance. Gradient descent would reach the same weights, but slowly for classes with low
    probabilities, such as rain. The weight of a class does not depend on its share in the pictures.
    """
    features = []
    targets = []
    for number in range(recipe.head_batches):
        rng = np.random.default_rng((recipe.seed, number, len(CLASSES)))
        x, shares = draw_seen(denoiser, images, recipe, rng)
        features.append(tower.features(x))
        targets.append(shares)
    target = torch.cat(targets)
    importance = class_importance({NO_EFFECT: recipe.neutral})
    weight = (target * importance / target.mean(0).clamp_min(1e-3)).sum(1)
    with torch.enable_grad():
        probe = fit_probe(torch.cat(features), target, weight / weight.mean(), _HEAD_L2)
    # the output is the sum of the directions times the centred logits, so the likeliest class has the nearest direction
    tower.out.weight.copy_(basis.T @ (probe.weight - probe.weight.mean(0)))
    tower.out.bias.copy_(basis.T @ (probe.bias - probe.bias.mean()))


def soft_masks(count: int, size: int, generator: np.random.Generator) -> Tensor:
    """Draw ellipses with soft edges, ``[count, 1, size, size]``."""
    grid = (torch.arange(size) + 0.5) / size
    r = torch.from_numpy(generator.uniform(size=(count, 8))).float()[..., None, None]
    x = grid[None, None, :] - 0.3 - 0.4 * r[:, 0]
    y = grid[None, :, None] - 0.3 - 0.4 * r[:, 1]
    distance = ((x / (0.2 + 0.45 * r[:, 2])) ** 2 + (y / (0.2 + 0.45 * r[:, 3])) ** 2).sqrt()
    noise = torch.from_numpy(generator.standard_normal((count, 1, 6, 6))).float()
    waves = F.interpolate(noise, (size, size), mode="bicubic", align_corners=False)[:, 0]
    edge = 0.05 + 0.3 * r[:, 4]
    return ((1 - distance + 0.3 * waves * r[:, 5]) / edge + 0.5).clamp(0, 1)[:, None]


def draw_mixtures(
    images: LabelledImages, count: int, size: int, generator: np.random.Generator
) -> tuple[Tensor, Tensor]:
    """Draw pictures of effects, some mixed with neutral pictures.

    The opacity is random, or the effect is in a random region.

    Returns:
        The pictures, ``[count, 3, size, size]``, and the share of each class in them, ``[count, classes]``.
    """
    effect, labels = images.crops(count, size, IMAGE_WEIGHTS, generator, min_crop=48)
    neutral = plain_crops(images, count, size, generator)
    kind = torch.from_numpy(generator.uniform(size=count)).float().view(-1, 1, 1, 1)
    opacity = torch.from_numpy(generator.uniform(0.1, 0.95, size=count)).float().view(-1, 1, 1, 1)
    weight = torch.ones(count, 1, size, size)
    weight = torch.where(kind < 0.25, opacity.expand_as(weight), weight)
    weight = torch.where(kind > 0.65, soft_masks(count, size, generator), weight)
    targets = torch.zeros(count, len(CLASSES))
    share = weight.mean((1, 2, 3))
    index = torch.tensor([CLASSES.index(IMAGE_CLASS[label]) for label in labels])
    targets[torch.arange(count), index] += share
    targets[:, CLASSES.index(NO_EFFECT)] += 1 - share
    return weight * effect + (1 - weight) * neutral, targets


_MAX_TIMESTEP = 850
"""Upper limit for the timestep of pictures for the image tower."""


@torch.no_grad()
def as_guidance_sees(denoiser: UNetDenoiser, images: Tensor, generator: torch.Generator) -> Tensor:
    """Compute the noisy pictures that guidance embeds.

    x_in = f x0_hat + (1 - f) x_t with f = sqrt(1 - abar_t), at one random timestep for the batch.
    """
    t = int(torch.randint(60, _MAX_TIMESTEP, (1,), generator=generator))
    x = denoiser.schedule.q_sample(images, torch.randn(images.shape, generator=generator), t)
    share = (1 - denoiser.schedule.abar(t)) ** 0.5
    return share * denoiser(x, t).pred_xstart + (1 - share) * x


def softened_like_noise(
    images: Tensor, schedule: NoiseSchedule, generator: np.random.Generator
) -> Tensor:
    """Approximate :func:`as_guidance_sees` without a network.

    Each picture has its own random timestep. A prior's prediction from a noisy picture looks like the picture at a lower
    resolution. So the resolution of each picture is reduced according to its noise, and the result is mixed with x_t in the same
    proportions.
    """
    side = images.shape[-1]
    out = []
    for image in images.split(1):
        t = int(generator.integers(0, _MAX_TIMESTEP))
        share = (1 - schedule.abar(t)) ** 0.5
        small_side = max(6, round(side * (1 - 0.95 * share)))
        small = F.interpolate(image, (small_side, small_side), mode="area")
        estimate = F.interpolate(small, (side, side), mode="bicubic", align_corners=False)
        eps = torch.from_numpy(generator.standard_normal(image.shape)).float()
        out.append(share * estimate + (1 - share) * schedule.q_sample(image, eps, t))
    return torch.cat(out)


@torch.no_grad()
def face_directions(layer: nn.Linear, basis: Tensor) -> None:
    """Project a layer's output onto the span of the directions.

    The orthogonal part belongs to no class and only reduces the cosines. A loss on the cosines has no gradient that removes it.
    """
    projection = basis.T @ basis
    layer.weight.copy_(projection @ layer.weight)
    layer.bias.copy_(projection @ layer.bias)


def class_loss(
    embeds: Tensor, basis: Tensor, targets: Tensor, shares: Tensor, tau: float = 1.0
) -> Tensor:
    """Compute the cross-entropy of the classes.

    It has a logit adjustment (Menon et al. 2021, arXiv 2007.07314). The probabilities are softmax(e · directions / 0.1 + tau ·
    log shares). Many training pictures show a faint effect, which counts partly as "none". Without the term with the shares, the
    towers would answer "none" whenever they are unsure.

    Args:
        embeds: embeddings of unit length, ``[B, D]``.
        basis: directions of the classes, ``[classes, D]``.
        targets: distributions over the classes, ``[B, classes]``.
        shares: frequency of each class, see :func:`mean_shares`.
        tau: weight of the adjustment, 0 to 1. With 1, the answer is hardly ever "none".
    """
    return F.cross_entropy(embeds @ basis.T / TEMPERATURE + tau * shares.log(), targets)
