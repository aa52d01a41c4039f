"""Kinds of material: where each belongs in a scene, and how it moves. A target is of the kind that CLIP finds nearest.

The table was written by a language model.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path

import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.joint.protocol import EmbedsText
from soundini.state_files import read_state
from soundini.surfaces.canvas import Flowing

GROUND = "ground,water"
SKY = "sky"


@dataclass(frozen=True)
class Look:
    """A kind of material.

    Args:
        phrases: examples of it, for CLIP.
        regions: parts of the scene that suit it, the best first. Without any of them it takes the background.
        velocity: its own motion (right, down), in tiles a second.
        ripple: amplitude in tiles and frequency in Hz of the waves that stir it.
        rises: how far it reaches above a region that lets it spread, as a fraction of the region's size.
    """

    phrases: tuple[str, ...]
    regions: tuple[str, ...]
    velocity: tuple[float, float] = (0.0, 0.0)
    ripple: tuple[float, float] = (0.0, 0.0)
    rises: float = 0.0


LOOKS = {
    "flames": Look(
        ("flames", "blazing orange flames", "a fireball"),
        ("vehicle", GROUND),
        velocity=(0.0, -0.55),
        ripple=(0.008, 2.2),
        rises=0.45,
    ),
    "lava": Look(("lava", "glowing embers", "mud"), (GROUND,), (0.015, 0.02), (0.002, 0.25)),
    "waves": Look(("ocean waves", "the sea", "a flood"), (GROUND,), (0.02, 0.1), (0.006, 0.7)),
    "falls": Look(("a waterfall",), (GROUND,), (0.0, 0.3), (0.003, 1.5)),
    "stream": Look(("a river", "rapids", "a brook"), (GROUND,), (0.22, 0.08), (0.004, 1.2)),
    "pond": Look(
        ("a pond", "rain falling on puddles", "a swamp"), (GROUND,), (0.004, 0.0), (0.002, 0.8)
    ),
    "plants": Look(("a meadow", "flowers", "grass", "a field"), (GROUND,), ripple=(0.0015, 0.5)),
    "soil": Look(("snow", "sand", "fallen leaves", "stones", "moss", "a carpet"), (GROUND,)),
    "clouds": Look(
        ("storm clouds", "lightning", "a sunset", "northern lights", "fireworks"),
        (SKY,),
        velocity=(0.035, 0.0),
        ripple=(0.003, 0.2),
    ),
    "stars": Look(("stars in the night sky", "a galaxy"), (SKY,), (0.006, 0.0)),
    "coating": Look(("frost", "rust", "gold", "a honeycomb"), ("vehicle", "building", GROUND)),
    "wall": Look(("ivy", "graffiti", "bricks"), ("building",)),
    "underwater": Look(("underwater", "bubbles", "a coral reef"), (), (0.0, -0.05), (0.004, 0.5)),
    "rain": Look(("falling rain", "a blizzard"), (), (0.1, 0.8)),
    "drops": Look(("raindrops on a window",), (), (0.0, 0.02), (0.001, 0.6)),
    "mist": Look(("fog", "smoke", "a dust storm"), (), (0.06, -0.01), (0.005, 0.25)),
}
"""By the name under which a command reports them."""

MATERIALS = {
    "a burning fire, a bonfire": "fire flames on a black background",
    "an explosion, a blast": "a glowing orange fireball",
    "a thunderstorm, lightning": "dark storm clouds with lightning",
    "a rainy day, rain, wet street, umbrellas": "rain falling on puddles, with ripples",
    "ocean waves, the sea": "deep blue ocean waves with white foam",
    "a river, a stream, a waterfall": "the rapids of a river, rushing water with foam",
    "snow, a blizzard in winter": "a smooth blanket of fresh white snow",
    "bubbles in an aquarium": "clear blue water with rays of light and bubbles, underwater",
}
"""The scenes that our sound encoder knows, and what to show for each."""

TEMPLATES = ("a photo of {}", "{}", "a close-up photo of {}")
PHOTOGRAPHS = ("a photo", "a sharp photograph", "a realistic photo")
ARTWORKS = (
    "an abstract painting",
    "a psychedelic fractal pattern",
    "digital art, an illustration",
    "a blurry image",
    "written text, letters",
    "a drawing",
)
MEAN_PHOTOGRAPH = Path(__file__).with_name("mean_photograph.safetensors")
"""What the embeddings of all photographs have in common. ``bench/mean_photograph.py`` writes it."""
CAPTION = 0.8
"""Fraction that is removed from a target of what all phrases have in common. It says "a caption", and no picture can show it."""
PHOTOGRAPH = 0.42
"""Least cosine between a target and the mean photograph. Words have half of that."""
REALISM = 0.5
"""Weight of the direction from artworks to photographs in a target."""
OWN_SOUND = 0.08
"""Weight of what is peculiar to a sound, beside its material. The peculiar part of a phrase has about 0.45."""
SCENE_SHARPNESS = 30.0
SHARPNESS = 25.0
"""Inverse temperatures of the softmax over the scenes, and over the phrases."""


class Looks:
    """The table of looks in a joint space."""

    def __init__(self, space: EmbedsText) -> None:
        self._space = space
        phrases = [(i, text) for i, look in enumerate(LOOKS.values()) for text in look.phrases]
        embeds = self._embed(text for _, text in phrases)
        photographs, artworks = (space.embed_text(t).cpu().mean(0) for t in (PHOTOGRAPHS, ARTWORKS))
        self._caption = F.normalize(embeds.mean(0), dim=0)
        self._photograph = read_state(MEAN_PHOTOGRAPH)["mean"].clone()
        self._realism = photographs - artworks
        common = torch.stack([self._caption, self._photograph, self._realism], 1)
        self._common = torch.linalg.qr(common).Q
        self._phrases = self._distinct(embeds)
        self._scenes = self._distinct(self._embed(MATERIALS))
        self._materials = self._embed(MATERIALS.values())
        self._members = F.one_hot(torch.tensor([i for i, _ in phrases])).float()

    def embed_words(self, words: str) -> Tensor:
        """Embed a description in several wordings, ``[D]``."""
        embeds = self._space.embed_text([template.format(words) for template in TEMPLATES])
        return F.normalize(embeds.cpu().mean(0), dim=0)

    def of_scenes(self, embeds: Tensor) -> Tensor:
        """Move embeddings ``[T, D]`` of our sound encoder from scenes to their materials.

        It learned from photographs of whole scenes, so a crackle alone would give a forest under smoke.
        """
        distinct = self._distinct(embeds)
        weights = torch.softmax(SCENE_SHARPNESS * distinct @ self._scenes.T, -1)
        return F.normalize(weights @ self._materials + OWN_SOUND * distinct, dim=-1)

    def targets(self, embeds: Tensor) -> Tensor:
        """Turn embeddings ``[T, D]`` of sounds or words into targets that lead to photographs rather than paintings."""
        caption = CAPTION * (embeds @ self._caption)[:, None] * self._caption
        missing = (PHOTOGRAPH - embeds @ self._photograph).clamp(min=0)
        photograph = missing[:, None] * self._photograph
        return F.normalize(embeds - caption + photograph + REALISM * self._realism, dim=-1)

    def least_likeness(self, embeds: Tensor) -> float:
        """Return the smallest cosine between embeddings ``[T, D]``, apart from what all embeddings have in common."""
        distinct = self._distinct(embeds.cpu())
        return float((distinct @ distinct.T).min())

    def shares(self, embeds: Tensor) -> Tensor:
        """Return the probability of each of :data:`LOOKS` for embeddings ``[T, D]``, ``[T, looks]``."""
        likeness = self._distinct(embeds) @ self._phrases.T
        return torch.softmax(SHARPNESS * likeness, -1) @ self._members

    def nearest(self, embeds: Tensor, weights: Tensor) -> str:
        """Name the look that embeddings ``[T, D]`` with weights ``[T]`` have most of."""
        return list(LOOKS)[int((weights @ self.shares(embeds)).argmax())]

    def flowing(self, embeds: Tensor, times: Sequence[float], speed: float) -> list[Flowing]:
        """Return the motion of the material in each frame.

        Args:
            times: time of each frame in seconds.
            speed: factor on all motion.
        """
        # Squared, so that a trace of another look does not set a still one adrift.
        shares = F.normalize(self.shares(embeds).double().square(), p=1, dim=-1)
        table = torch.tensor([(*look.velocity, *look.ripple) for look in LOOKS.values()])
        right, down, ripple, frequency = (shares @ table.double()).T
        seconds = torch.tensor(times, dtype=torch.float64)
        steps = speed * seconds.diff(prepend=seconds[:1])
        ways = (torch.stack([right, down, frequency]) * steps).cumsum(1).T.tolist()
        return [
            Flowing((x, y), min(speed, 1) * amplitude, phase)
            for (x, y, phase), amplitude in zip(ways, ripple.tolist(), strict=True)
        ]

    def _embed(self, phrases: Iterable[str]) -> Tensor:
        return self._space.embed_text([TEMPLATES[0].format(text) for text in phrases]).cpu()

    def _distinct(self, embeds: Tensor) -> Tensor:
        return F.normalize(embeds - embeds @ self._common @ self._common.T, dim=-1)
