"""The sound encoder in the package, which packs of the paper use if no other is installed."""

import pytest
import torch

from paper_factory import PUBLISHED, import_tiny, write_published
from soundini.base.files import HOME_VARIABLE
from soundini.media.sound import resample
from soundini.media.synthetic.sounds import bubbles, crackle, shower
from soundini.models.packs.networks import load_encoders

pytestmark = pytest.mark.long

SECONDS = 4.0


@pytest.fixture(scope="module")
def joint(tmp_path_factory):
    """The joint space of a pack without a published sound encoder."""
    folder = tmp_path_factory.mktemp("paper")
    others = set(PUBLISHED.values()) - {"guided_256_uncond", "clip_vit_b32"}
    home = import_tiny(write_published(folder / "published", *others), folder / "home")
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv(HOME_VARIABLE, str(home))
        encoders = load_encoders("paper-256")
    assert encoders.sound_encoder == "soundini_audio"
    return encoders.joint


def embed(joint, sound, seconds=SECONDS):
    waveform = torch.from_numpy(resample(sound.mono(), joint.sample_rate).samples[0])
    return joint.embed_sound(waveform, torch.tensor([seconds / 2]))[0]


def test_sounds_of_one_kind_are_near(joint):
    fire, later_fire = embed(joint, crackle(SECONDS)), embed(joint, crackle(2 * SECONDS))
    others = [embed(joint, shower(SECONDS)), embed(joint, bubbles(SECONDS))]
    torch.testing.assert_close(fire.norm(), torch.tensor(1.0))
    assert fire @ later_fire > max(fire @ other for other in others) + 0.05


def test_a_very_short_sound_can_be_embedded(joint):
    assert embed(joint, crackle(0.1), 0.1).isfinite().all()
