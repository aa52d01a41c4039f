"""Training the head of our sound encoder, with a tiny random CLIP."""

import pytest
import torch
from PIL import Image

import media_factory as make
from soundini.errors import ModelError
from soundini.main import main
from soundini.media.synthetic.sounds import crackle, shower, write_wav
from soundini.models.joint.head import HeadSpace, SoundHead
from soundini.models.packs.networks import load_encoders
from soundini.models.store import CLIP, SOUND_HEAD, converted_file
from soundini_lab.loop import write_half

pytestmark = pytest.mark.long

SOUNDS = {"fire": crackle, "rain": shower}
CAPTIONS = ["a burning log", "some drizzle on the tin roof of a shed"]


@pytest.fixture
def train(installed, tmp_path):
    converted_file(CLIP).parents[1].mkdir(parents=True)
    converted_file(CLIP).parent.symlink_to(installed / "models" / CLIP)
    sounds, images = ["path,label,effect", "lost.wav,nothing,"], ["path,label"]
    for number, (effect, sound) in enumerate(SOUNDS.items()):
        Image.fromarray(make.texture(64, 64, number)).save(tmp_path / f"{effect}.png")
        images.append(f"{effect}.png,{effect}")
        for seed in range(2):
            write_wav(tmp_path / f"{effect}{seed}.wav", sound(2.0, seed=seed))
            sounds.append(f"{effect}{seed}.wav,{CAPTIONS[number]},{effect}")
    (tmp_path / "sounds.csv").write_text("\n".join(sounds))
    (tmp_path / "images.csv").write_text("\n".join(images))
    output = converted_file(CLIP).parents[1] / SOUND_HEAD / "model.safetensors"
    asked = [
        "train",
        "sound-encoder",
        tmp_path,
        "--recipe",
        "sound-head.yaml",
        "--run",
        tmp_path / "run",
        "-o",
        output,
    ]
    return lambda *settings: main([*map(str, asked), *(f"--set={each}" for each in settings)])


def test_a_trained_head_replaces_ours_and_matches_new_recordings_with_their_captions(train, capsys):
    assert train("steps=40", "batch=4", "width=64", "lr=0.03", "look_weight=0") == 0
    assert "1 damaged (lost.wav" in capsys.readouterr().err
    joint = load_encoders("paper-small", sound_encoder=SOUND_HEAD).joint
    assert isinstance(joint, HeadSpace)
    assert joint.head.hidden.out_features == 64
    fire, rain = (
        joint.embed_sound(torch.from_numpy(x(2.0, seed=9).samples[0]), torch.ones(1))
        for x in SOUNDS.values()
    )
    assert torch.cosine_similarity(rain - fire, joint.embed_text(CAPTIONS).diff(dim=0)) > 0.4


@pytest.mark.usefixtures("train")
def test_a_head_that_was_trained_on_another_ear_is_refused():
    features, dim = 3761, load_encoders("paper-small").joint.dim
    head = SoundHead(torch.zeros(features), torch.ones(features, 4), torch.zeros(177, dim), 8)
    write_half(
        head.state_dict(), converted_file(CLIP).parents[1] / SOUND_HEAD / "model.safetensors"
    )
    with pytest.raises(ModelError, match="train it again"):
        load_encoders("paper-small", sound_encoder=SOUND_HEAD)


def test_too_few_recordings_and_an_unknown_effect_are_refused(train, tmp_path, capsys):
    assert train() == 2
    assert "more than the 4 clips" in capsys.readouterr().err
    (tmp_path / "images.csv").write_text("path,label\nfire.png,flames")
    assert train() == 2
    assert "no effect 'flames'" in capsys.readouterr().err
