"""Compute the *target* of each frame: the embedding z_i in CLIP's space that the sound losses guide it towards.

A *track* gives each frame a class of sound, and a *passage* is a stretch with one class. Each class has a *look* in the table
of sounds, with phrases that describe what to show. A target comes from those phrases, a sound encoder, or the user's words.
"""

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
from soundini.models.joint.protocol import EmbedsText, JointSpace, KnowsSoundClasses
from soundini.models.joint.samples import embed_samples
from soundini.models.packs.pack import ModelPack
from soundini.sound.hearing.ear import Ear
from soundini.sound.hearing.listener import NO_EFFECT
from soundini.sound.hearing.looks import LOOKS, ShownLooks, blazes, is_sky, is_water, only_ripples
from soundini.sound.hearing.table import SAMPLED, Look, SoundClass, read_table
from soundini.sound.track.dynamics import Dynamics, class_shares, steadied
from soundini.sound.track.hearing import Classes, SoundTrack
from soundini.sound.track.names import mentions, no_classes

_ENCODER_SECONDS = 3.0
"""Length of the sound around a frame that a published encoder gets, unless ``sound.window`` says otherwise."""
_PASSAGE_BONUS = 0.3
"""Probability added to the passage's own class at each moment. It decides where no similar class is heard."""
_GUESS_SECONDS = 0.5
"""Time between the classifier's guesses from which the phrases of a frame are mixed."""
_SHARE_LEVELS = 16
"""Number of levels to which class shares are quantised, so that a steady sound has a steady target."""
_LAND_PHRASES = (
    "trees",
    "houses in a village",
    "a green field",
    "a city skyline",
    "a landscape with a horizon",
)
_SKY_PHRASES = ("the sky", "clouds seen from below")
_AWAY_FROM_LAND = 0.3
"""Distance by which the target of a sky moves from the phrases of land to those of the sky."""
_VIOLENT_AND_CALM = {
    "water": (
        ("a huge wave breaking, with foam and spray", "churning water, sea foam"),
        ("a calm sea with gentle ripples", "smooth still water"),
    ),
    "fire": (
        ("a roaring inferno with huge flames", "a burst of flames"),
        ("small gentle flames", "a quiet little fire"),
    ),
}
_TOWARDS_VIOLENT = (-0.15, 0, 0.25)
"""Distance by which a target moves from the calm to the violent phrases, in the softest, usual and loudest moments."""
_FIREBALL_PHRASE = "billowing orange flames and black smoke of a huge explosion"
_SMOKE_PHRASE = "a cloud of thick billowing grey smoke"
_CLASS_OF_LOOK = {"flames": "Explosion", "clouds": "Thunderstorm"}
"""If a user's words mention the effect of such a class, the look takes that class's treatment and colour."""


def choose_looks(track: SoundTrack, pack: ModelPack, words: str) -> ShownLooks:
    """Choose the look of each frame from the table. A text prompt, or a sound without classes, gets the nearest look."""
    if track.table and not words:
        changes_at_once = pack.has_looks and not pack.samples_materials  # others change smoothly
        shares = track.chosen_classes.shares if changes_at_once else class_shares(track)
        return ShownLooks(track.table, shares)
    if not pack.has_looks:
        return ShownLooks({"": LOOKS["soil"]}, np.ones((len(track.strength), 1)))
    looks = dict(LOOKS)
    for name, event in _CLASS_OF_LOOK.items():
        if mentions(words, (row := read_table()[event]).effect):
            looks[name] = replace(looks[name], treatment=row.treatment, colour=row.colour)
    return ShownLooks(looks, pack.looks.nearest(embed_passages(track, pack, words)))


def embed_moments(track: SoundTrack, pack: ModelPack, words: str = "") -> Tensor:
    """Embed each frame's sound, ``[T, D]``. With our own encoders, the embedding follows the sound within a passage."""
    if words or not isinstance(pack.joint, PhraseSpace):
        return embed_passages(track, pack, words)
    if isinstance(pack.joint, HeadSpace):
        return _embed_by_trained_encoder(track, pack.joint, pack.looks)
    return embed_track(_mix_similar_classes(track, pack), pack.joint)


def embed_passages(track: SoundTrack, pack: ModelPack, words: str) -> Tensor:
    """Embed the passage of each frame, ``[T, D]``. If the user gave a text prompt, embed that instead."""
    if words:
        space = pack.text_space
        embed = pack.looks.embed_words(words) if pack.has_looks else space.embed_text([words])
        return embed.cpu().expand(len(track.strength), -1)
    is_published = pack.has_looks and not isinstance(pack.joint, PhraseSpace)
    if is_published and not track.aligned.config.window:
        config = track.aligned.config.model_copy(update={"window": _ENCODER_SECONDS})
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
    """Embed the sound around each frame, or the class that the user has named for it: ``[T, D]``.

    Args:
        inside: see :meth:`soundini.sound.track.align.AlignedSound.for_network`.
    """
    if isinstance(joint, KnowsSoundClasses) and (track.is_labelled or track.named or track.table):
        shares = _shares_of(track.chosen_effects, joint.sound_classes)
        return joint.embed_shares(torch.from_numpy(shares))
    if isinstance(joint, PhraseSpace) and track.table:
        return embed_classes(track, joint)
    if track.is_labelled and not track.table:
        raise no_classes()
    around = track.aligned.for_network(joint.sample_rate, joint.window_seconds, inside=inside)
    waveform, times, window = around
    return embed_samples(joint, waveform, times, window)


def _embed_by_trained_encoder(track: SoundTrack, joint: HeadSpace, looks: Looks) -> Tensor:
    """Embed the sound by our trained encoder, which is also given the class of each passage.

    Where the user has set ``heard_as`` or written a row of the table, the phrases of that class are embedded instead.
    """
    phrases = embed_track(track, joint)
    if not track.table or track.is_labelled:
        return phrases
    around = track.aligned.for_ear().for_network(joint.sample_rate, joint.window_seconds)
    z = joint.embed_heard(_shares_of(track.chosen_classes, joint.ear.classes), *around)
    is_shipped = np.array([row == read_table().get(name) for name, row in track.table.items()])
    is_replaced = torch.from_numpy(is_shipped[track.chosen_classes.shares.argmax(1), None])
    return torch.where(is_replaced, looks.as_captions(z), phrases)


def _mix_similar_classes(track: SoundTrack, pack: ModelPack) -> SoundTrack:
    """Give each frame the mix of classes that is heard around it, in place of one class for its whole passage.

    Only kinds of water mix, and kinds of fire, so a wrong guess puts no flames into a river. A user's own rows never mix.
    """
    ear, aligned = pack.listener, track.aligned
    if track.is_labelled or not (track.table and isinstance(ear, Ear)):
        return track
    waveform, times, window = aligned.for_network(ear.sample_rate, ear.window_seconds)
    # The median removes single outliers, and the mean of three medians smooths the rest.
    times, rows = np.unique(np.round(4 * times) / 4, return_inverse=True)
    around = (times + _GUESS_SECONDS * np.arange(-2, 3)[:, None]).ravel()
    heard = ear(waveform, around, window or _GUESS_SECONDS).reshape(5, len(times), -1)
    smooth = np.mean([np.median(heard[i : i + 3], 0) for i in range(3)], 0)
    chosen = track.chosen_classes
    local = np.zeros_like(chosen.shares)
    local[:, : heard.shape[2]] = smooth[rows]
    families = np.array([_family_of(name, row) for name, row in track.table.items()])
    local *= families == families[chosen.shares.argmax(1), None]
    local += _PASSAGE_BONUS * chosen.shares
    shares = np.round(_SHARE_LEVELS * local / local.max(1, keepdims=True))
    mixed = Classes(chosen.names, shares / shares.sum(1, keepdims=True))
    return replace(track, chosen_classes=mixed)


def _family_of(name: str, row: SoundClass) -> str:
    if row != read_table().get(name):
        return name
    if is_water(row) and row.effect != SAMPLED:
        return "water"
    return "fire" if blazes(row) else row.kind


def follow_force(looks: Looks, targets: Tensor, tunings: np.ndarray, sound: Dynamics) -> Tensor:
    """Move the targets ``[T, D]`` of water and fire between a calm and a violent state as the sound swells. L_DSG follows."""
    force = sound.force * [not only_ripples(look) for look in sound.look]
    for name, phrases in _VIOLENT_AND_CALM.items():
        if (swing := np.interp(force, (-1, 0, 1), _TOWARDS_VIOLENT) * (tunings == name)).any():
            direction = looks.colourless(looks.direction(*phrases))
            targets = F.normalize(targets + torch.from_numpy(swing).float()[:, None] * direction)
    return targets


def as_targets(pack: ModelPack, embeds: Tensor, shown: Iterable[Look]) -> Tensor:
    """Move CLIP's embeddings towards those of photographs, and skies away from the land that photographs show below them.

    The embeddings of another encoder stay as they are.
    """
    if not pack.has_looks:
        return embeds
    caption, targets = TEMPLATES[0].format, pack.looks.targets(embeds)
    land = pack.looks.direction(map(caption, _LAND_PHRASES), map(caption, _SKY_PHRASES))
    are_skies = torch.tensor([*map(is_sky, shown)])[:, None]
    return F.normalize(targets - _AWAY_FROM_LAND * are_skies * land)


def cool_explosions(pack: ModelPack, targets: Tensor, sound: Dynamics) -> Tensor:
    """Move the targets of an explosion from a fireball to smoke as it cools.

    Any offset from the built-in look of an explosion is kept, whether it comes from a prompt, a user's table or an encoder.
    """
    hot = cold = targets
    if pack.has_looks:
        looks, table = pack.looks, read_table()
        first = {row.treatment: row for row in reversed(list(table.values()))}
        rows = [table.get(getattr(x, "name", "")) or first[x.treatment] for x in sound.look]
        embeds = {row: embed_phrases(pack.text_space, row.phrases) for row in set(rows)}
        added = targets - as_targets(pack, torch.stack([embeds[row] for row in rows]), sound.look)
        hot, cold = (
            F.normalize(looks.targets(looks.embed_words(phrase).expand(len(targets), -1)) + added)
            for phrase in (_FIREBALL_PHRASE, _SMOKE_PHRASE)
        )
    return F.normalize(torch.lerp(hot, cold, torch.from_numpy(sound.smoke).float()[:, None]))


def _shares_of(classes: Classes, known: tuple[str, ...]) -> np.ndarray:
    """Return the shares of the classes that a joint space knows. All others are added to ``NO_EFFECT``."""
    shares = np.zeros((len(classes.shares), len(known)), np.float32)
    for name, column in zip(classes.names, classes.shares.T, strict=True):
        if (counted_as := name if name in known else NO_EFFECT) in known:
            shares[:, known.index(counted_as)] += column
    return shares
