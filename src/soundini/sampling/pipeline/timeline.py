"""Turn the sound of each frame into what sampling needs: a target embedding, a starting colour, and a tuning.

A *look* describes what is shown for a class of sound, and a *tuning* (``tunings.py``) says how that is sampled. The sound's
*force* runs from −1 in its softest moments to 1 in its loudest.
"""

from collections.abc import Sequence
from dataclasses import dataclass, fields, replace

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor

from soundini.models.joint.looks import BOLT
from soundini.models.joint.palette import Palette
from soundini.models.packs.pack import ModelPack
from soundini.sampling.pipeline.config import PipelineConfig
from soundini.sampling.pipeline.targets import cool_explosions, follow_force
from soundini.sampling.pipeline.tunings import TUNINGS, Tuning, tunings_of
from soundini.sound.hearing.said import CROSS_FADE
from soundini.sound.hearing.table import SoundClass
from soundini.sound.track.dynamics import STRIKING, Dynamics
from soundini.sound.track.push import PACE

TILE_SIDE = 1.5
"""The unit of length in which a look gives its velocity, relative to the region's side."""
_FLAME_SIZES = (0.6, 1, 1.3)
"""Factors on the size of flames at a force of −1, 0 and 1."""
_FIRE_PACE_SHARE = 0.55
"""Fraction of the sound-driven speed change that applies to flames. A filmed campfire varies by less than a factor of 2."""
_STORM_PHRASE = "dark storm clouds with lightning"
_CLOUDS_PHRASE = "heavy dark grey rain clouds"
_AWAY_FROM_BOLT = 0.25
"""How far the target of clouds moves away from that of a bolt. CLIP would add lasting bolts to any dark sky."""
_BOLT_SECONDS = 0.13
"""Duration of a bolt after an onset of thunder."""
_MAX_BOLT_FRAME_SECONDS = 1 / 3
"""Maximum duration of a frame that may show a bolt."""


@dataclass(frozen=True, eq=False)
class Timeline:
    """What each of N frames shows.

    Args:
        frames: their numbers in the video, on which the noise depends.
        targets: the embeddings that guide the frames, ``[N, D]``.
        colours: the colours from which sampling starts, ``[N, 3]`` in [-1, 1].
        levels: how much of its region the edit fills, from 0 to 1.
        shares: the weight of each of :data:`TUNINGS`. They add up to 1 in each frame.
        is_onset: whether a frame is the first after an onset of an explosion or of thunder.
        flashes: the brightness of lightning, from 0 to 1.
        pace: the factor on the speed at which the noise is renewed.
        prompts: what each frame shows in words, for a text-conditioned prior.
        is_corrected: whether the sampled colours are corrected, see ``correct_colours``.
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
        """Build the timeline of a sound. Without our heuristics, all frames have one tuning, and ``z`` as their targets."""
        tunings, targets = tunings_of(sound, config), z.cpu().clone()
        if rows := np.flatnonzero(tunings == "explosion").tolist():
            targets[rows] = cool_explosions(pack, targets[rows], sound[rows])
        colours = np.zeros((len(z), 3))
        if pack.has_looks and not all(look.colour for look in sound.look):
            colours = Palette.of(pack.looks, targets).colours.double().numpy()
        for row, look in enumerate(sound.look):
            if look.colour:
                colours[row] = 2 * np.array(look.colour) - 1
        if pack.has_looks:
            emphasis = np.array([TUNINGS[name].emphasis for name in tunings], np.float32)
            if rows := np.flatnonzero(emphasis).tolist():
                shifts = torch.from_numpy(emphasis[rows, None]) * pack.looks.distinct(targets[rows])
                targets[rows] = F.normalize(targets[rows] + shifts)
            targets = follow_force(pack.looks, targets, tunings, sound)
        is_onset = sound.is_hit.copy()
        is_onset[0] |= sound.age[0] < sound.durations[0]
        keeps_pace = np.isin(tunings, ("still", "explosion"))
        pace_share = np.where(tunings == "fire", _FIRE_PACE_SHARE, ~keeps_pace)
        reads_text = pack.denoiser.reads_text
        prompts = [
            x.phrases[0] if reads_text and isinstance(x, SoundClass) else "" for x in sound.look
        ]
        return cls(
            sound=sound,
            frames=frames,
            targets=targets.to(pack.device),
            colours=colours,
            levels=(sound.level + sound.held) / 2,
            shares={name: 1.0 * (tunings == name) for name in TUNINGS},
            is_onset=is_onset & np.isin(tunings, STRIKING),
            flashes=np.zeros(len(z)),
            pace=1 + pace_share * (PACE**sound.force - 1),
            prompts=np.array(prompts),
            is_corrected=config.correct_colours,
        )

    def mix(self, setting: str) -> np.ndarray:
        """Return a field of :class:`Tuning` for each frame, weighted by the shares of the tunings."""
        return np.sum([self.shares[name] * getattr(TUNINGS[name], setting) for name in TUNINGS], 0)

    @property
    def tuning(self) -> Tuning:
        """The tuning that most frames have."""
        return TUNINGS[max(TUNINGS, key=lambda name: self.shares[name].sum())]

    @property
    def fire_share(self) -> np.ndarray:
        """The share of a fire or an explosion in each frame."""
        return self.shares["fire"] + self.shares["explosion"]

    @property
    def flame_sizes(self) -> np.ndarray:
        """The factor by which the force of the sound scales the flames of each frame."""
        return np.interp(self.sound.force, (-1, 0, 1), _FLAME_SIZES)

    @property
    def flame_seconds(self) -> np.ndarray:
        """The seconds for which flames have risen. This clock runs faster while the sound is loud."""
        return self.sound.times + _FIRE_PACE_SHARE * (self.sound.clock - self.sound.times)

    def select(self, rows: list[int]) -> Timeline:
        """Return the timeline of some frames, each of which lasts until the next. They must include every onset."""
        arrays = {n: x[rows] for n, x in vars(self).items() if isinstance(x, np.ndarray | Tensor)}
        shares, sound = {name: share[rows] for name, share in self.shares.items()}, self.sound[rows]
        if len(gaps := np.diff(sound.times)):
            if np.ptp(gaps) < 1.1 * sound.durations.min():  # they differ only by rounding to frames
                gaps[:] = gaps.mean()
            sound = replace(sound, durations=np.append(gaps, gaps[-1]))
        return replace(self, sound=sound, shares=shares, **arrays)

    def loop_inputs_only(self) -> Timeline:
        """Zero the fields that the denoising loop does not read, such as the loudness, so that the cache key ignores them."""
        blank = np.zeros(len(self.frames))
        blanks = {each.name: blank for each in fields(Dynamics)}
        sound = replace(self.sound, **blanks | {"durations": self.sound.durations, "push": None})
        return replace(self, sound=sound, levels=blank)

    def cross_fade(self) -> Timeline:
        """Let each tuning and colour turn gradually into the next, unless an onset lies between them."""
        times, onsets = self.sound.times, self.is_onset.cumsum()
        firsts = np.maximum(times.searchsorted(times - CROSS_FADE / 2), onsets.searchsorted(onsets))

        def faded(values: np.ndarray) -> np.ndarray:
            return np.array([values[first : row + 1].mean(0) for row, first in enumerate(firsts)])

        shares = {name: faded(share) for name, share in self.shares.items()}
        return replace(self, shares=shares, colours=faded(self.colours))

    def with_lightning(self, pack: ModelPack, seconds: float = _BOLT_SECONDS) -> Timeline:
        """Move a storm's targets to a bolt at each onset and for some seconds after it, and to plain clouds otherwise."""
        storm, age = self.shares["thunderstorm"], self.sound.age
        if not (storm.any() and pack.has_looks):
            return self
        is_fading = (age < seconds) & (self.is_onset.cumsum() > 0)
        flashes = np.where(self.is_onset, 1, is_fading * (1 - age / _BOLT_SECONDS / 2))
        flashes = flashes * (storm > 0.5) * (self.sound.durations <= _MAX_BOLT_FRAME_SECONDS)
        embeds = [pack.looks.embed_words(text) for text in (_STORM_PHRASE, _CLOUDS_PHRASE, BOLT)]
        usual, clouds, bolt = pack.looks.targets(torch.stack(embeds))
        has_bolt = torch.from_numpy(flashes > 0)[:, None]
        wanted = torch.where(has_bolt, bolt, clouds.lerp(bolt, -_AWAY_FROM_BOLT))
        shift = torch.from_numpy(storm).float()[:, None] * (wanted - usual)
        targets = F.normalize(self.targets + shift.to(self.targets))
        return replace(self, targets=targets, flashes=flashes)


def per_frame(values: np.ndarray, like: Tensor) -> Tensor:
    """Convert a number for each frame to ``[N, 1, 1, 1]``."""
    return torch.from_numpy(values.astype(np.float32)).to(like).view(-1, 1, 1, 1)


def per_channel(values: Sequence[float], like: Tensor) -> Tensor:
    """Convert a number for each channel, such as a colour, to ``[1, C, 1, 1]``."""
    return like.new_tensor(values).view(1, -1, 1, 1)
