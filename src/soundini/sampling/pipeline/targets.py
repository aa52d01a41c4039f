"""Choose what each frame is to show of its sound, and z_i, the embedding that it is guided towards."""

from collections.abc import Iterable
from dataclasses import replace
from itertools import compress

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.models.joint.head import HeadSpace
from soundini.models.joint.looks import TEMPLATES, Looks
from soundini.models.joint.phrases import PhraseSpace, embed_phrases
from soundini.models.joint.protocol import (
    EmbedsText,
    JointSpace,
    KnowsSoundClasses,
)
from soundini.models.joint.samples import embed_samples
from soundini.models.packs.pack import ModelPack
from soundini.sound.hearing.listener import NO_EFFECT
from soundini.sound.hearing.looks import LOOKS, ShownLooks, blazes, is_sky, is_water, only_ripples
from soundini.sound.hearing.table import SAMPLED, Look, SoundClass, read_table
from soundini.sound.hearing.tagger import Tagger
from soundini.sound.track.dynamics import Dynamics, class_shares, steadied
from soundini.sound.track.hearing import Classes, SoundTrack
from soundini.sound.track.names import mentions, no_classes

ENCODER_WINDOW = 3.0
"""Seconds of sound around a frame that a published encoder gets, unless ``sound.window`` says otherwise."""
PASSAGE_SHARE = 0.3
"""Probability that the class of a passage gets in addition at each moment. It decides where nothing like it is heard."""
MOMENT_SECONDS = 0.5
"""Time between the guesses from which the phrases of a frame are mixed."""
SHARE_STEPS = 16
"""Steps to which the shares of classes are rounded, so that a steady sound has a steady target."""
LAND = (
    "trees",
    "houses in a village",
    "a green field",
    "a city skyline",
    "a landscape with a horizon",
)
OPEN_SKY = ("the sky", "clouds seen from below")
NO_LAND = 0.3
"""Distance by which the target of a sky moves from the first of these to the second."""

STATES = {
    "water": (
        ("a huge wave breaking, with foam and spray", "churning water, sea foam"),
        ("a calm sea with gentle ripples", "smooth still water"),
    ),
    "fire": (
        ("a roaring inferno with huge flames", "a burst of flames"),
        ("small gentle flames", "a quiet little fire"),
    ),
}
"""Phrases for the violent and for the calm state of the pictures whose targets follow the push of their sound."""
STATE_SWING = (-0.15, 0, 0.25)
"""Distance by which they move in the softest, the usual and the loudest moments."""

CLOUDS = "dark storm clouds"
FIREBALL = "billowing orange flames and black smoke of a huge explosion"
SMOKE = "a cloud of thick billowing grey smoke"
_EVENTS = {"flames": "Explosion", "clouds": "Thunderstorm"}
"""The class whose picture the look of a text takes, if the text mentions its effect."""


def choose_looks(track: SoundTrack, pack: ModelPack, words: str) -> ShownLooks:
    """Choose the row of the table that each frame shows. Words, and sounds without classes, get the nearest look."""
    if track.table and not words:
        is_sudden = pack.has_looks and not pack.samples_materials
        shares = track.chosen_classes.shares if is_sudden else class_shares(track)
        return ShownLooks(track.table, shares)
    if not pack.has_looks:
        return ShownLooks({"": LOOKS["soil"]}, np.ones((len(track.strength), 1)))
    looks = dict(LOOKS)
    for name, event in _EVENTS.items():
        if mentions(words, (row := read_table()[event]).effect):
            looks[name] = replace(looks[name], treatment=row.treatment, colour=row.colour)
    return ShownLooks(looks, pack.looks.nearest(embed_passages(track, pack, words)))


def embed_moments(track: SoundTrack, pack: ModelPack, words: str = "") -> Tensor:
    """Embed like :func:`embed_passages`, but let our own encoders follow the sound within a passage."""
    if words or not isinstance(pack.joint, PhraseSpace):
        return embed_passages(track, pack, words)
    if isinstance(pack.joint, HeadSpace):
        return with_trained_encoder(embed_track(track, pack.joint), track, pack)
    return embed_track(follow_moments(track, pack), pack.joint)


def embed_passages(track: SoundTrack, pack: ModelPack, words: str) -> Tensor:
    """Embed what each frame is to show, ``[T, D]``. Words take the place of the sound."""
    if words:
        embed = (
            pack.looks.embed_words(words) if pack.has_looks else pack.text_space.embed_text([words])
        )
        return embed.cpu().expand(len(track.strength), -1)
    is_published = pack.has_looks and not isinstance(pack.joint, PhraseSpace)
    if is_published and not track.aligned.config.window:
        config = track.aligned.config.model_copy(update={"window": ENCODER_WINDOW})
        track = replace(track, aligned=replace(track.aligned, config=config))
    embeds = embed_track(track, pack.joint, inside=True)
    if pack.has_looks and (pack.samples_materials or not track.table):
        return F.normalize(torch.from_numpy(steadied(embeds.numpy(), track)), dim=-1)
    return embeds


def embed_classes(track: SoundTrack, space: EmbedsText) -> Tensor:
    """Mix the phrases of the chosen classes, ``[T, D]``."""
    shares = track.chosen_classes.shares
    used = shares.max(0) > 0
    rows = compress(track.table.values(), used)
    embeds = F.normalize(torch.stack([embed_phrases(space, row.phrases) for row in rows]))
    return F.normalize(torch.from_numpy(shares[:, used]) @ embeds, dim=-1)


def embed_track(track: SoundTrack, joint: JointSpace, *, inside: bool = False) -> Tensor:
    """Embed the sound around each frame, or what it is said to be: ``[T, D]``.

    Args:
        inside: see :meth:`soundini.sound.track.align.AlignedSound.for_network`.
    """
    if isinstance(joint, KnowsSoundClasses) and (track.is_labelled or track.named or track.table):
        return joint.embed_shares(
            torch.from_numpy(_shares_of(track.chosen_effects, joint.sound_classes))
        )
    if isinstance(joint, PhraseSpace) and track.table:
        return embed_classes(track, joint)
    if track.is_labelled and not track.table:
        raise no_classes()
    around = track.aligned.for_network(joint.sample_rate, joint.window_seconds, inside=inside)
    waveform, times, window = around
    return embed_samples(joint, waveform, times, window)


def with_trained_encoder(phrases: Tensor, track: SoundTrack, pack: ModelPack) -> Tensor:
    """Replace the embeddings of the phrases by those of our trained encoder, if the pack has it.

    The encoder is given the class of each passage, by which the region and the compositor go too. What a user says stays: by
    ``heard_as``, or in a row of the table.
    """
    joint = pack.joint
    if not (isinstance(joint, HeadSpace) and track.table) or track.is_labelled:
        return phrases
    around = track.aligned.for_tagger().for_network(joint.sample_rate, joint.window_seconds)
    z = joint.embed_heard(_shares_of(track.chosen_classes, joint.ear.classes), *around)
    is_shipped = np.array([row == read_table().get(name) for name, row in track.table.items()])
    is_open = torch.from_numpy(is_shipped[track.chosen_classes.shares.argmax(1), None])
    return torch.where(is_open, pack.looks.as_captions(z), phrases)


def follow_moments(track: SoundTrack, pack: ModelPack) -> SoundTrack:
    """Let each frame show what is heard around it, in place of one class for its whole passage.

    Only kinds of water mix, and kinds of fire, so a wrong guess puts no flames into a river. A user's own rows never mix.
    """
    tagger, aligned = pack.listener, track.aligned
    if track.is_labelled or not (track.table and isinstance(tagger, Tagger)):
        return track
    waveform, times, window = aligned.for_network(tagger.sample_rate, tagger.window_seconds)
    # The median drops a guess of one moment, and the mean of three medians smooths the rest.
    times, rows = np.unique(np.round(4 * times) / 4, return_inverse=True)
    around = (times + MOMENT_SECONDS * np.arange(-2, 3)[:, None]).ravel()
    heard = tagger(waveform, around, window or MOMENT_SECONDS).reshape(5, len(times), -1)
    local = np.zeros_like(track.chosen_classes.shares)
    local[:, : heard.shape[2]] = np.mean([np.median(heard[i : i + 3], 0) for i in range(3)], 0)[
        rows
    ]
    shipped = read_table()
    families = np.array(
        [_family_of(row) if row == shipped.get(name) else name for name, row in track.table.items()]
    )
    local *= families == families[track.chosen_classes.shares.argmax(1), None]
    local += PASSAGE_SHARE * track.chosen_classes.shares
    shares = np.round(SHARE_STEPS * local / local.max(1, keepdims=True))
    return replace(
        track,
        chosen_classes=Classes(track.chosen_classes.names, shares / shares.sum(1, keepdims=True)),
    )


def _family_of(row: SoundClass) -> str:
    if is_water(row) and row.effect != SAMPLED:
        return "water"
    return "fire" if blazes(row) else row.kind


def by_force(looks: Looks, targets: Tensor, tunings: np.ndarray, sound: Dynamics) -> Tensor:
    """Move the targets ``[T, D]`` of water and fire between a calm state and a violent one. L_DSG follows these moves."""
    force = sound.force * [not only_ripples(look) for look in sound.look]
    for name, phrases in STATES.items():
        if (swing := np.interp(force, (-1, 0, 1), STATE_SWING) * (tunings == name)).any():
            way = looks.colourless(looks.direction(*phrases))
            targets = F.normalize(targets + torch.from_numpy(swing).float()[:, None] * way)
    return targets


def without_land(looks: Looks, targets: Tensor, shown: Iterable[Look]) -> Tensor:
    """Move the targets ``[T, D]`` of skies away from the land that photographs show below them."""
    land = looks.direction(map(TEMPLATES[0].format, LAND), map(TEMPLATES[0].format, OPEN_SKY))
    return F.normalize(targets - NO_LAND * torch.tensor([*map(is_sky, shown)])[:, None] * land)


def as_targets(pack: ModelPack, embeds: Tensor, shown: Iterable[Look]) -> Tensor:
    """Move CLIP's embeddings towards photographs of their looks. Those of another encoder stay as they are."""
    return without_land(pack.looks, pack.looks.targets(embeds), shown) if pack.has_looks else embeds


def shift_targets(pack: ModelPack, targets: Tensor, shown: np.ndarray, phrase: str) -> Tensor:
    """Shift targets to another state of their looks, such as from surf to calm water.

    A phrase stands for that state of the shipped look. Whatever words, a table or an encoder add to that look is kept.
    """
    if not pack.has_looks:
        return targets
    looks, table = pack.looks, read_table()
    wanted = looks.targets(looks.embed_words(phrase).expand(len(targets), -1))
    if phrase == CLOUDS:
        wanted = without_land(looks, wanted, shown)
    first = {row.treatment: row for row in reversed(list(table.values()))}
    rows = [table.get(getattr(look, "name", "")) or first[look.treatment] for look in shown]
    embeds = {row: embed_phrases(pack.text_space, row.phrases) for row in set(rows)}
    shipped = torch.stack([embeds[row] for row in rows])
    return F.normalize(wanted + (targets - as_targets(pack, shipped, shown)))


def cool_targets(pack: ModelPack, targets: Tensor, dynamics: Dynamics) -> Tensor:
    """Shift the targets of an explosion from a fireball to smoke as it cools."""
    hot, cold = (shift_targets(pack, targets, dynamics.look, x) for x in (FIREBALL, SMOKE))
    return F.normalize(torch.lerp(hot, cold, torch.from_numpy(dynamics.smoke).float()[:, None]))


def _shares_of(classes: Classes, known: tuple[str, ...]) -> np.ndarray:
    """Return the shares of the classes that a joint space knows. All others count as having no effect."""
    shares = np.zeros((len(classes.shares), len(known)), np.float32)
    for name, column in zip(classes.names, classes.shares.T, strict=True):
        if (own := name if name in known else NO_EFFECT) in known:
            shares[:, known.index(own)] += column
    return shares
