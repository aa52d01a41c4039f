"""How much of the sound one frame hears."""

import pytest
import torch

from paper_factory import paper_recipe
from soundini.config.sound import SoundConfig
from soundini.media.sound import Sound
from soundini.method.losses import DirectionalSoundGuidance
from soundini.sampling.packs import load_pack
from soundini.sampling.pipeline.targets import embed_track
from soundini.sound.track.align import PlacedSound
from soundini.sound.track.hearing import listen

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("paper_home")]


@pytest.mark.parametrize("name", ["paper-256", "debug"])
def test_a_shorter_window_follows_the_sound_more_closely(packs, name):
    joint = packs[name].joint if name in packs else load_pack(name).joint
    random = torch.Generator().manual_seed(0)
    waveform = torch.randn(joint.sample_rate * 4, generator=random) * 0.1
    waveform[: len(waveform) // 2] *= 0.01
    times = torch.tensor([1.6, 2.4])
    change = {
        seconds: float(joint.embed_sound(waveform, times, seconds).diff(dim=0).norm())
        for seconds in (0.01, 0.5, 3.5)
    }
    assert change[0.5] > change[3.5]
    own, same = (joint.embed_sound(waveform, times, s) for s in (None, joint.window_seconds))
    assert torch.allclose(own, same, atol=1e-6)


def test_the_recipe_sets_the_window(packs):
    noise = torch.randn(1, 44_100, generator=torch.Generator().manual_seed(0)) * 0.1
    sound = Sound((noise * torch.linspace(0.1, 1, 44_100)).numpy().clip(-1, 1), 44_100)

    def change(seconds):
        aligned = PlacedSound.alone(sound, SoundConfig(window=seconds)).along([0.2, 0.8], (0, 1))
        return embed_track(listen(aligned, None), packs["paper-256"].joint).diff(dim=0).norm()

    assert change(0.3) > change(0)


def test_neighbours_count_for_the_papers_loss_though_they_hear_nearly_the_same(packs):
    """Ten seconds a frame, a 24th of a second apart: dz is short, and has a direction."""
    pack = packs["paper-256"]
    random = torch.Generator().manual_seed(0)
    waveform = torch.randn(4 * 44_100, generator=random) * 0.1
    waveform *= torch.linspace(0, 40, len(waveform)).sin().abs()
    embeds = pack.joint.embed_sound(waveform, 2 + torch.arange(3) / 24)
    apart = embeds.diff(dim=0).norm(dim=-1)
    assert 1e-5 < apart.min() < apart.max() < 1e-1
    least = paper_recipe().guidance.min_change
    assert DirectionalSoundGuidance(None, embeds, least).active.all()
    assert not DirectionalSoundGuidance(None, embeds[[0, 0, 0]], least).active.any()
