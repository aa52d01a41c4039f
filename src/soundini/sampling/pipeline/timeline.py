"""What the aids make of the sound at each frame: its target, its colour, and its tuning."""

from dataclasses import dataclass, fields, replace

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.models.joint.looks import BOLT
from soundini.models.joint.palette import Palette
from soundini.models.packs.pack import ModelPack
from soundini.sampling.pipeline.config import PipelineConfig
from soundini.sampling.pipeline.targets import by_force, cool_targets
from soundini.sampling.pipeline.tunings import TUNINGS, Tuning, tunings_of
from soundini.sound.hearing.said import CROSS_FADE
from soundini.sound.hearing.table import Look, SoundClass
from soundini.sound.track.dynamics import STRIKING, Dynamics
from soundini.sound.track.push import PACE

TILE = 1.5
"""Side of a look's tile, in which its velocity is given, as a multiple of the region's side."""
_FLARE = (0.6, 1, 1.3)
"""Factor on the size of flames in the softest, the usual and the loudest moments of their sound."""
_FIRE_PACE = 0.55
"""Share of the change in speed that flames take. That of a filmed campfire varies by less than a factor of 2."""
_STORM, _CLOUDS = "dark storm clouds with lightning", "heavy dark grey rain clouds"
_NO_BOLT = 0.25
"""How far the target of clouds moves away from that of a bolt. CLIP would add lasting bolts to any dark sky."""
_FLASH, _LONGEST_FRAME = 0.13, 1 / 3
"""Seconds after a clap in which frames show its bolt. The first frame always does, unless it lasts too long."""


@dataclass(frozen=True, eq=False)
class Timeline:
    """What each of N frames shows.

    Args:
        frames: their numbers in the video, on which the noise depends.
        targets: the embeddings that guide the frames, ``[N, D]``.
        colours: from which they start, ``[N, 3]`` in [-1, 1].
        levels: how much of its region the edit fills, from 0 to 1.
        shares: of each of :data:`TUNINGS`, which add up to 1.
        is_onset: whether a frame is the first after a bang or a clap.
        flashes: the brightness of lightning, from 0 to 1.
        pace: the factor on the speed at which a picture renews itself.
        prompts: what each frame shows in words, if the prior reads any.
        is_corrected: whether the colours of what is sampled are corrected, see ``correct_colours``.
    """

    sound: Dynamics
    frames: np.ndarray
    targets: Tensor
    colours: np.ndarray
    levels: np.ndarray
    shares: dict[str, np.ndarray]
    is_onset: np.ndarray
    flashes: np.ndarray
    pace: np.ndarray
    prompts: np.ndarray
    is_corrected: bool

    @classmethod
    def of(
        cls, sound: Dynamics, frames: np.ndarray, z: Tensor, pack: ModelPack, config: PipelineConfig
    ) -> Timeline:
        """Read the looks of a sound. Without aids, all frames have one tuning, and their targets are ``z``."""
        tunings, targets = tunings_of(sound, config), z.cpu().clone()
        if bursts := np.flatnonzero(tunings == "explosion").tolist():
            targets[bursts] = cool_targets(pack, targets[bursts], sound[bursts])
        colours = np.zeros((len(z), 3))
        if pack.has_looks and not all(look.colour for look in sound.look):
            colours = Palette.of(pack.looks, targets).colours.double().numpy()
        for row, look in enumerate(sound.look):
            if look.colour:
                colours[row] = 2 * np.array(look.colour) - 1
        is_hit = sound.is_hit.copy()
        is_hit[0] |= sound.age[0] < sound.durations[0]
        emphasis = np.array([TUNINGS[tuning].emphasis for tuning in tunings], np.float32)
        if pack.has_looks and (rows := np.flatnonzero(emphasis).tolist()):
            shifts = torch.from_numpy(emphasis[rows, None]) * pack.looks.distinct(targets[rows])
            targets[rows] = F.normalize(targets[rows] + shifts)
        if pack.has_looks:
            targets = by_force(pack.looks, targets, tunings, sound)
        follows = np.where(tunings == "fire", _FIRE_PACE, ~np.isin(tunings, ("still", "explosion")))
        return cls(
            sound=sound,
            frames=frames,
            targets=targets.to(pack.device),
            colours=colours,
            levels=(sound.level + sound.held) / 2,
            shares={name: 1.0 * (tunings == name) for name in TUNINGS},
            is_onset=is_hit & np.isin(tunings, STRIKING),
            flashes=np.zeros(len(z)),
            pace=1 + follows * (PACE**sound.force - 1),
            prompts=np.array([_prompt(look) * pack.denoiser.reads_text for look in sound.look]),
            is_corrected=config.correct_colours,
        )

    def mix(self, setting: str) -> np.ndarray:
        """Return a field of :class:`Tuning` for each frame."""
        return np.sum(
            [self.shares[n] * getattr(tuning, setting) for n, tuning in TUNINGS.items()], 0
        )

    @property
    def tuning(self) -> Tuning:
        """The tuning that most frames have."""
        return TUNINGS[max(TUNINGS, key=lambda name: self.shares[name].sum())]

    @property
    def fire_share(self) -> np.ndarray:
        """The share of a fire or an explosion in each frame."""
        return self.shares["fire"] + self.shares["explosion"]

    @property
    def flare(self) -> np.ndarray:
        """The factor on the size of flames."""
        return np.interp(self.sound.force, (-1, 0, 1), _FLARE)

    @property
    def flame_seconds(self) -> np.ndarray:
        """The seconds for which flames have risen."""
        return self.sound.times + _FIRE_PACE * (self.sound.clock - self.sound.times)

    def select(self, rows: list[int]) -> Timeline:
        """Return the timeline of some rows, each of which lasts until the next. They must include every onset between them."""
        each = {n: x[rows] for n, x in vars(self).items() if isinstance(x, np.ndarray | Tensor)}
        shares, sound = {name: share[rows] for name, share in self.shares.items()}, self.sound[rows]
        if len(gaps := np.diff(sound.times)):
            if np.ptp(gaps) < 1.1 * sound.durations.min():  # they differ only by rounding to frames
                gaps[:] = gaps.mean()
            sound = replace(sound, durations=np.append(gaps, gaps[-1]))
        return replace(self, sound=sound, shares=shares, **each)

    def loop_inputs_only(self) -> Timeline:
        """Blank what only the start, a user's terms and compositing read, such as the loudness. The loop needs none of it."""
        blank = np.zeros(len(self.frames))
        blanks = {each.name: blank for each in fields(Dynamics)}
        sound = replace(self.sound, **blanks | {"durations": self.sound.durations, "push": None})
        return replace(self, sound=sound, levels=blank)

    def cross_fade(self) -> Timeline:
        """Let the tuning and the colour of a picture turn gradually into the next, unless an onset lies between them."""
        times, onsets = self.sound.times, self.is_onset.cumsum()
        firsts = np.maximum(times.searchsorted(times - CROSS_FADE / 2), onsets.searchsorted(onsets))

        def faded(values: np.ndarray) -> np.ndarray:
            return np.array([values[first : row + 1].mean(0) for row, first in enumerate(firsts)])

        shares = {name: faded(share) for name, share in self.shares.items()}
        return replace(self, shares=shares, colours=faded(self.colours))

    def with_lightning(self, pack: ModelPack, seconds: float = _FLASH) -> Timeline:
        """Move a storm's targets to a bolt at each clap and for some seconds after it, and to plain clouds otherwise."""
        storm = self.shares["thunderstorm"]
        if not (storm.any() and pack.has_looks):
            return self
        looks = pack.looks
        lingers = (self.sound.age < seconds) & (self.is_onset.cumsum() > 0)
        flashes = np.where(self.is_onset, 1, lingers * (1 - self.sound.age / _FLASH / 2))
        flashes = flashes * (storm > 0.5) * (self.sound.durations <= _LONGEST_FRAME)
        phrases = (_STORM, _CLOUDS, BOLT)
        usual, clouds, bolt = looks.targets(torch.stack([looks.embed_words(p) for p in phrases]))
        wanted = torch.where(
            torch.from_numpy(flashes > 0)[:, None], bolt, clouds.lerp(bolt, -_NO_BOLT)
        )
        shift = torch.from_numpy(storm).float()[:, None] * (wanted - usual)
        targets = F.normalize(self.targets + shift.to(self.targets))
        return replace(self, targets=targets, flashes=flashes)


def _prompt(look: Look) -> str:
    return look.phrases[0] if isinstance(look, SoundClass) else ""


def per_frame(values: np.ndarray, like: Tensor) -> Tensor:
    """Convert a number for each frame to ``[N, 1, 1, 1]``."""
    return torch.from_numpy(values.astype(np.float32)).to(like).view(-1, 1, 1, 1)
