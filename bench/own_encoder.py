"""Train soundini's own sound encoder for the space of CLIP ViT-B/32, and measure it on recordings of other origins.

    soundini weights fetch clip_vit_b32
    python bench/own_encoder.py DATA [-o src/soundini/weights/soundini_audio]

Only the last two layers are trained. The network below them is the one that the embedded models hear with.

The name of a recording says which scene it belongs to. The target of a scene is the mean embedding of photographs of its kind of
sound, moved by the difference between its sentences and those of the whole kind. So it lies among pictures, where guidance needs
it, and "rain on a tent" still differs from "drizzle".
"""

from __future__ import annotations

import argparse
import json
import re
from collections import Counter
from collections.abc import Mapping, Sequence
from pathlib import Path, PurePosixPath
from typing import NamedTuple

import numpy as np
import torch
import torch.nn.functional as F
from PIL import Image, ImageOps
from torch import Tensor

from soundini.hearing.listener import NO_EFFECT
from soundini.hearing.pooling import pool_steps
from soundini.joint.embedded import EmbeddedJointSpace
from soundini.joint.own_encoder import OwnSoundEncoder
from soundini.joint.paper import ClipTowers
from soundini.lab.data import CLASSES, read_manifest
from soundini.lab.evaluation import joint_of
from soundini.lab.loop import write_tensors
from soundini.lab.recordings import Recording, load_recordings
from soundini.packs.loading import load_encoders
from soundini.state_files import read_state
from soundini.weights.importing import ready_weights
from soundini.weights.store import OWN_SOUND_ENCODER


class Scene(NamedTuple):
    """What can be seen where a sound is heard.

    Args:
        kind: kind of the sound.
        names: regular expression for names of recordings.
        sentences: what CLIP's text tower reads.
    """

    kind: str
    names: str
    sentences: tuple[str, ...]


SCENES = (
    Scene("fire", "camp ?fire|bonfire", ("a campfire", "a bonfire")),
    Scene("fire", "fire ?place", ("a fireplace", "logs burning in a fireplace")),
    Scene("fire", "", ("a fire", "something burning in flames")),
    Scene("explosion", "", ("an explosion", "a fireball and smoke")),
    Scene("thunderstorm", "rain", ("a thunderstorm with heavy rain", "storm clouds and rain")),
    Scene("thunderstorm", "", ("a thunderstorm", "lightning in a dark sky")),
    Scene("rain", "hail|sleet", ("hail", "hail on the ground")),
    Scene("rain", "tent|camping", ("rain on a tent",)),
    Scene("rain", "roof", ("rain on a roof",)),
    Scene("rain", "window|glass", ("rain on a window",)),
    Scene("rain", "car|driv", ("rain on a car",)),
    Scene("rain", "umbrella", ("rain on an umbrella",)),
    Scene("rain", "puddle|street|city", ("rain in a city street", "rain in puddles")),
    Scene("rain", "forest|leaves", ("rain in a forest",)),
    Scene("rain", "drizzle|light|gentle", ("light rain", "drizzle")),
    Scene("rain", "heavy|downpour", ("heavy rain", "a downpour")),
    Scene("rain", "", ("rain", "a rainy day")),
    Scene("sea", "beach|shore|seaside|coast", ("waves on a beach", "the seashore")),
    Scene("sea", "", ("ocean waves", "the sea")),
    Scene("river", "water ?fall", ("a waterfall",)),
    Scene("river", "creek|brook", ("a brook", "a small creek")),
    Scene("river", "", ("a river", "a stream of running water")),
    Scene("snow_wind", "blizzard|snow ?storm", ("a blizzard", "a snowstorm")),
    Scene("snow_wind", "snow|flurr", ("falling snow", "a snowy landscape")),
    Scene("snow_wind", "tree|palm|leaves|forest", ("wind in trees", "trees bent by the wind")),
    Scene("snow_wind", "", ("strong wind", "a windy day")),
    Scene("underwater", "scuba|diving", ("a scuba diver under water",)),
    Scene("underwater", "bubbl|aquarium|tank", ("bubbles under water", "an aquarium")),
    Scene("underwater", "", ("under water", "the deep sea")),
    Scene(NO_EFFECT, "speech|voice", ("a person speaking",)),
    Scene(NO_EFFECT, "bird|parrot|pigeon|owl|gull", ("birds",)),
    Scene(NO_EFFECT, "cricket|cicada|insect|bees", ("insects in the grass",)),
    Scene(NO_EFFECT, "frog", ("frogs in a pond",)),
    Scene(NO_EFFECT, "coffee|cafe|crowd|market|applause", ("a crowd of people",)),
    Scene(NO_EFFECT, "train|subway", ("a train",)),
    Scene(NO_EFFECT, "plane|aircraft|helicopter", ("an airplane",)),
    Scene(NO_EFFECT, "traffic|street|engine|city", ("cars in a city street",)),
    Scene(NO_EFFECT, "keyboard|typing|office", ("an office with a keyboard",)),
    Scene(NO_EFFECT, "clock|tick", ("a clock",)),
    Scene(NO_EFFECT, r"\bfan\b|dryer|vacuum|washing", ("a household machine",)),
    Scene(NO_EFFECT, "piano|guitar|music|flute|song", ("a musical instrument", "a concert")),
)
"""The first scene of a recording's kind whose names match is its scene. Other recordings without an effect are left out."""

TEMPLATES = ("a photo of {}", "a picture of {}", "{}")

PHOTOGRAPHS = {
    "fire": "fire",
    "explosion": "explosion",
    "thunderstorm": "storm",
    "rain": "rain",
    "sea": "sea",
    "river": "waterfall",
    "snow_wind": "snow",
    "underwater": "underwater",
    NO_EFFECT: "generic",
}
"""The label of the photographs for each kind."""
PHOTOGRAPHS_EACH = 48

CONTEXTS = 4
"""Parts of each recording to learn from."""
SHORTEST_SECONDS = 1.5

STEPS = 900
BATCH = 256
LEARNING_RATE = 1.5e-3
WEIGHT_DECAY = 0.2
WARMUP_STEPS = 50
DROPOUT = 0.4
MIXUP = 0.3
"""Both parameters of the beta distribution for mixup."""
NOISE = 0.1
"""Standard deviation of the noise that is added to standardised features."""
TEMPERATURE = 0.03
DISTANCE_WEIGHT = 2.0
"""Weight of the distance from the target, next to telling the scenes apart."""


def scene_of(name: str, kind: str) -> int | None:
    """Return the number of the scene that a recording's name stands for."""
    words = re.sub(r"[^a-z]+", " ", re.sub("(?<=[a-z])(?=[A-Z])", " ", name).lower())
    for number, scene in enumerate(SCENES):
        if scene.kind == kind and re.search(scene.names, words):
            return number
    return None


@torch.no_grad()
def embed_photographs(clip: ClipTowers, data: Path) -> dict[str, Tensor]:
    """Embed photographs of each kind, ``[n, dim]``."""
    rows = read_manifest(data / "images.csv")
    found = {}
    size = (clip.image_size, clip.image_size)
    for kind, label in PHOTOGRAPHS.items():
        paths = [data / row["path"] for row in rows if row["label"] == label]
        stride = max(1, len(paths) // PHOTOGRAPHS_EACH)
        embeds = []
        for path in paths[::stride][:PHOTOGRAPHS_EACH]:
            picture = ImageOps.fit(Image.open(path).convert("RGB"), size, Image.Resampling.BICUBIC)
            pixels = torch.from_numpy(np.array(picture)).permute(2, 0, 1) / 127.5 - 1
            embeds.append(clip.embed_images(pixels[None])[0])
        found[kind] = torch.stack(embeds)
    return found


def scene_targets(clip: ClipTowers, photographs: Mapping[str, Tensor]) -> Tensor:
    """Compute the target of each scene, ``[scenes, dim]`` of unit length."""
    texts = torch.stack(
        [
            clip.embed_text([t.format(s) for t in TEMPLATES for s in scene.sentences]).mean(0)
            for scene in SCENES
        ]
    )
    targets = []
    for scene, text in zip(SCENES, texts, strict=True):
        of_kind = [i for i, other in enumerate(SCENES) if other.kind == scene.kind]
        seen = F.normalize(photographs[scene.kind].mean(0), dim=0)
        targets.append(seen + text - texts[of_kind].mean(0))
    return F.normalize(torch.stack(targets), dim=-1)


class Parts(NamedTuple):
    """Parts of recordings. The first one of each recording is its middle."""

    features: Tensor
    """``[N, F]``."""
    scene: Tensor
    recording: Tensor
    weight: Tensor
    """Kinds have the same total weight, and a group in a kind that of the square root of its recordings."""


@torch.no_grad()
def parts_of(
    joint: EmbeddedJointSpace,
    recordings: Sequence[Recording],
    names: Mapping[str, str],
) -> Parts:
    """Compute the features of recordings whose scene is known."""
    rng = np.random.default_rng(0)
    shortest = round(SHORTEST_SECONDS / joint.listener.step_seconds)
    longest = round(joint.window_seconds / joint.listener.step_seconds)
    members = Counter((recording.kind, recording.group) for recording in recordings)
    features, scenes, numbers, weights = [], [], [], []
    for number, recording in enumerate(recordings):
        name = PurePosixPath(names.get(recording.path, recording.path)).stem
        scene = scene_of(name, CLASSES[recording.kind])
        if scene is None:
            continue
        steps = joint.listen(recording.power)
        most = min(longest, len(steps))
        lengths = [most, *rng.integers(min(shortest, most), most + 1, CONTEXTS - 1).tolist()]
        firsts = [(len(steps) - most) // 2]
        firsts += [int(rng.integers(len(steps) - length + 1)) for length in lengths[1:]]
        for first, length in zip(firsts, lengths, strict=True):
            features.append(torch.from_numpy(pool_steps(steps.part(first, first + length))))
            scenes.append(scene)
            numbers.append(number)
            weights.append(members[recording.kind, recording.group] ** -0.5)
    weight = torch.tensor(weights)
    kinds = torch.tensor([recordings[number].kind for number in numbers])
    total = torch.zeros(len(CLASSES)).index_add(0, kinds, weight)
    return Parts(
        torch.stack(features), torch.tensor(scenes), torch.tensor(numbers), weight / total[kinds]
    )


def fit(encoder: OwnSoundEncoder, parts: Parts, targets: Tensor) -> None:
    """Train the last two layers."""
    torch.manual_seed(0)
    rng = np.random.default_rng(0)
    encoder.centre.copy_(parts.features.mean(0))
    encoder.scale.copy_(1 / parts.features.std(0).clamp_min(1e-3))
    first, activation, last = encoder.head
    with torch.no_grad():
        last.bias.copy_(targets.mean(0))
    standard = encoder.standardise(parts.features)
    optimizer = torch.optim.AdamW(
        encoder.head.requires_grad_(True).parameters(), LEARNING_RATE, weight_decay=WEIGHT_DECAY
    )
    for step in range(STEPS):
        cosine = 0.5 + 0.5 * np.cos(np.pi * step / STEPS)
        for group in optimizer.param_groups:
            group["lr"] = LEARNING_RATE * min(1, step / WARMUP_STEPS) * cosine
        one = torch.multinomial(parts.weight, BATCH, replacement=True)
        two = one[torch.randperm(BATCH)]
        share = torch.from_numpy(rng.beta(MIXUP, MIXUP, (BATCH, 1))).float()
        x = share * standard[one] + (1 - share) * standard[two]
        x = F.dropout(x + NOISE * torch.randn_like(x), DROPOUT)
        embeds = F.normalize(last(F.dropout(activation(first(x)), DROPOUT)), dim=-1)
        scenes = F.one_hot(parts.scene, len(targets)).float()
        wanted = share * scenes[one] + (1 - share) * scenes[two]
        loss = F.cross_entropy(embeds @ targets.T / TEMPERATURE, wanted)
        near = (embeds * F.normalize(wanted @ targets, dim=-1)).sum(1)
        loss = loss + DISTANCE_WEIGHT * (1 - near).mean()
        optimizer.zero_grad()
        loss.backward()
        optimizer.step()
    encoder.requires_grad_(False)


@torch.no_grad()
def report(
    encoder: OwnSoundEncoder, parts: Parts, targets: Tensor, photographs: Mapping[str, Tensor]
) -> str:
    """Measure how often a held-out recording finds its scene, and photographs of its kind."""
    middles = torch.cat([torch.ones(1, dtype=torch.bool), parts.recording.diff() > 0])
    effects = torch.tensor([SCENES[i].kind != NO_EFFECT for i in parts.scene.tolist()])
    chosen = middles & effects
    scene = parts.scene[chosen]
    embeds = F.normalize(encoder.head(encoder.standardise(parts.features[chosen])), dim=-1)
    kinds = torch.tensor([CLASSES.index(scene.kind) for scene in SCENES])
    of_kinds = torch.stack(
        [F.normalize(targets[kinds == k].mean(0), dim=0) for k in range(len(CLASSES))]
    )
    heard = (embeds @ of_kinds.T).argmax(1)
    pictures = torch.cat([photographs[kind] for kind in CLASSES])
    labels = torch.cat([torch.full((len(photographs[k]),), n) for n, k in enumerate(CLASSES)])
    lines = [f"{len(scene)} recordings, {len(SCENES)} scenes"]
    for name, queries in (("encoder", embeds), ("its label alone", of_kinds[heard])):
        order = (queries @ targets.T).argsort(descending=True)
        rank = (order == scene[:, None]).float().argmax(1)
        nearest = labels[(queries @ pictures.T).topk(10).indices]
        right = (nearest == kinds[scene][:, None]).float().mean()
        lines.append(
            f"{name}: scene first {(rank < 1).float().mean():.0%}, among five "
            f"{(rank < 5).float().mean():.0%}; photographs of its kind among the nearest ten {right:.0%}"
        )
    shares = [(heard == kinds[scene])[kinds[scene] == k].float().mean() for k in heard.unique()]
    lines.append(f"kind recognised, all kinds alike: {torch.stack(shares).nanmean():.0%}")
    return "\n".join(lines)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("data", type=Path)
    parser.add_argument("-o", "--output", type=Path, default=Path("build") / OWN_SOUND_ENCODER)
    given = parser.parse_args()
    joint = joint_of(load_encoders("embedded"))
    clip = ClipTowers(read_state(ready_weights("clip_vit_b32")))
    photographs = embed_photographs(clip, given.data)
    targets = scene_targets(clip, photographs)
    names = {r["path"]: r.get("original", "") for r in read_manifest(given.data / "sounds.csv")}
    encoder = OwnSoundEncoder()
    encoder.network.load_state_dict(joint.sound_network.state_dict())
    learned = load_recordings(given.data, joint.mel)
    fit(encoder, parts_of(joint, learned, names), targets)
    held_out = load_recordings(given.data, joint.mel, side="held_out")
    print(report(encoder, parts_of(joint, held_out, names), targets, photographs))
    save(encoder, given.output)


def save(encoder: OwnSoundEncoder, folder: Path) -> None:
    """Write the weights in half precision, as the package holds them."""
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "config.json").write_text(json.dumps({"format": OWN_SOUND_ENCODER}) + "\n")
    state = {name: value.half().contiguous() for name, value in encoder.state_dict().items()}
    write_tensors(state, folder / "model.safetensors", {})


if __name__ == "__main__":
    main()
