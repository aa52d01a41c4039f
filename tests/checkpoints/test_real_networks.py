"""The published CLIP and LPIPS. The tests are skipped where their weights cannot be downloaded."""

import json
import warnings
from contextlib import closing
from functools import cache, partial
from pathlib import Path
from unittest.mock import Mock

import numpy as np
import open_clip
import pytest
import torch
from safetensors.torch import load_file

import media_factory as make
from soundini import SoundEditor, SoundiniPipeline, edit_file, load_preset
from soundini.base.files import file_hash
from soundini.editing.files import prepare_edit
from soundini.editing.models import weight_hashes
from soundini.editing.request.edit import EditRequest
from soundini.errors import ConfigError
from soundini.media.synthetic import START, demo_clip
from soundini.media.synthetic.sounds import crackle, shower, surf
from soundini.media.video import Video
from soundini.models.checkpoints.importing import import_checkpoint
from soundini.models.hub import limit_waiting
from soundini.models.joint.palette import Palette
from soundini.models.joint.paper import ClipTowers
from soundini.models.perceptual import load_perceptual
from soundini.models.store import (
    OWN_SOUND_ENCODER,
    SOUND_HEAD,
    downloads_folder,
    find_entry,
    mismatch,
    models_folder,
)
from thinning import extra

pytestmark = [
    pytest.mark.long,
    pytest.mark.filterwarnings("ignore::UserWarning:huggingface_hub.*"),
]

FETCHED = downloads_folder()
"""Published files that are already on this machine. The tests have a home of their own."""
WITHOUT_L_SG = {"guidance__lambda_sound": 0, "guidance__gradient": "fast"}
"""The other losses still act, but without a backward pass through the prior."""
COLOURS = {"red": (1, -1, -1), "green": (-1, 1, -1), "blue": (-1, -1, 1), "white": (1, 1, 1)}


def published(entry: str, repository: str, file: str) -> Path:
    """Return a file that was fetched before, or download it as the hub's own client does, or skip the test."""
    from huggingface_hub import hf_hub_download
    from huggingface_hub.errors import HfHubHTTPError

    address = f"https://huggingface.co/{repository}/resolve/main/{file}"
    (source,) = [s for s in find_entry(entry).sources if address in s.urls]
    path = FETCHED / source.file
    if not path.is_file():
        limit_waiting()
        try:
            path = Path(hf_hub_download(repository, file))
        except (HfHubHTTPError, OSError) as error:
            reason = f"the hub's client cannot download {repository} ({type(error).__name__})"
            pytest.skip(f"{reason}; put the file of soundini weights fetch {entry} at {path}")
    assert not mismatch(path.resolve(), source)
    return path


def photograph(video: Path, number: int) -> torch.Tensor:
    """Return a frame of a video, squeezed to CLIP's input."""
    with Video(video) as reader:
        frame = next(iter(reader.frames(number, number + 1))).rgb
    pixels = torch.from_numpy(frame).movedim(2, 0)[None] / 127.5 - 1
    return torch.nn.functional.interpolate(pixels, (224, 224), mode="area")


@pytest.fixture(scope="module")
def clip_file():
    repository = "timm/vit_base_patch32_clip_224.openai"
    return published("clip_vit_b32", repository, "open_clip_model.safetensors")


@pytest.fixture(scope="module")
def installed(tmp_path_factory):
    return tmp_path_factory.mktemp("real")


@pytest.fixture(autouse=True)
def home(installed, monkeypatch):
    monkeypatch.setenv("SOUNDINI_HOME", str(installed))


@pytest.fixture(scope="module")
def imported(clip_file, installed):
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("SOUNDINI_HOME", str(installed))
        return import_checkpoint(clip_file)


@pytest.fixture(scope="module")
def towers(imported):
    """One CLIP for all packs, which embeds the same texts once."""
    towers = ClipTowers.from_folder(imported.weights.parent)
    embed = cache(towers.embed_text)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(towers, "embed_text", lambda texts: embed(tuple(texts)).clone())
        patch.setattr(ClipTowers, "from_folder", lambda _, **__: towers)
        yield towers


@pytest.fixture(scope="module")
def editor(towers, installed):
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("SOUNDINI_HOME", str(installed))
        return SoundEditor.from_pretrained("paper-small")


@pytest.fixture(scope="module")
def vgg_file():
    return published("vgg16", "timm/vgg16.tv_in1k", "model.safetensors")


@torch.no_grad()
def test_clip_matches_pictures_with_sentences(clip_file, imported, towers, monkeypatch):
    assert imported.format == "clip_vit_b32"
    plain = torch.tensor(list(COLOURS.values()), dtype=torch.float32)
    pictures = plain[:, :, None, None].expand(-1, -1, towers.image_size, towers.image_size)
    sentences = [f"a plain {colour} background" for colour in COLOURS]
    images, texts = towers.embed_images(pictures), towers.embed_text(sentences)

    for fill in ("kaiming_uniform_", "xavier_uniform_", "normal_"):  # the file replaces all weights
        monkeypatch.setattr(torch.nn.init, fill, lambda tensor, *_, **__: tensor)
    with torch.random.fork_rng(devices=[]):
        theirs = open_clip.create_model("ViT-B-32-quickgelu", pretrained=str(clip_file)).eval()
    mean = torch.tensor(open_clip.OPENAI_DATASET_MEAN).view(1, 3, 1, 1)
    std = torch.tensor(open_clip.OPENAI_DATASET_STD).view(1, 3, 1, 1)
    expected_images = theirs.encode_image(((pictures + 1) / 2 - mean) / std, normalize=True)
    expected_texts = theirs.encode_text(open_clip.tokenize(sentences), normalize=True)
    torch.testing.assert_close(images, expected_images, atol=1e-5, rtol=0)
    torch.testing.assert_close(texts, expected_texts, atol=1e-5, rtol=0)
    assert (images @ texts.T).argmax(1).tolist() == list(range(len(COLOURS)))


@torch.no_grad()
def test_clip_recognises_a_photograph(towers):
    sentences = [f"a photo of a {thing}" for thing in ("bicycle", "dog", "boat", "pizza", "tree")]
    likeness = (
        towers.embed_images(photograph(demo_clip(), int(START))) @ towers.embed_text(sentences).T
    )
    assert (100 * likeness).softmax(1)[0, 0] > 0.9


def test_a_text_chooses_the_effect(imported, towers, tmp_path):
    noise = np.random.default_rng(0).uniform(-0.6, 0.6, (1, 24_000)).astype(np.float32)
    sound = make.write_sound(tmp_path / "noise.wav", noise)
    recipe = load_preset("fast").replace(guidance__text="deep snow")
    frames = {"start": int(START), "end": int(START) + 2}
    edited = tmp_path / "out.mp4"
    record = json.loads(edit_file(demo_clip(), sound, edited, recipe=recipe, **frames).read_text())
    assert record["models"]["sha256"]["clip_vit_b32"] == file_hash(imported.weights)
    assert record["ways"] == ["effect"]
    pictures = torch.cat([photograph(demo_clip(), int(START) + 1), photograph(edited, 1)])
    before, after = (towers.embed_images(pictures) @ towers.embed_text(["deep snow"])[0]).tolist()
    assert after > before + 0.02


def test_the_losses_alone_make_what_is_heard(towers, monkeypatch):
    monkeypatch.setattr("soundini.editing.method.UNTILEABLE_EFFECTS", ())  # or a fire is drawn
    editor = SoundEditor.from_pretrained("paper-cpu")
    sound = crackle(2.0)
    frames = (127.5 * (photograph(demo_clip(), int(START)) + 1)).byte().movedim(1, 3).numpy()
    things = ("flames", "ocean waves", "a meadow", "snow", "a grey wall", "a bicycle")
    sentences = towers.embed_text([f"a photo of {thing}" for thing in things])

    def flames(**settings):
        undrawn = load_preset("paper-cpu").replace(sound__envelope="off")
        recipe = undrawn.replace(guidance__augment__views=1, **settings)
        edited = editor(frames, sound, mask=np.ones((224, 224)), recipe=recipe).frames
        pictures = torch.from_numpy(edited).movedim(3, 1) / 127.5 - 1
        likeness = towers.embed_images(pictures) @ sentences.T
        return float((100 * likeness).softmax(1)[0, 0])

    assert flames(sampling__steps=12) > 0.8
    assert flames(sampling__steps=2, guidance__lambda_sound=0) < 0.1


@pytest.mark.parametrize(("thing", "recording"), [extra(0, crackle), (1, surf)])
def test_one_seed_shows_what_is_heard_but_not_without_l_sg(editor, towers, thing, recording):
    frames = (127.5 * (photograph(demo_clip(), int(START)) + 1)).byte().movedim(1, 3).numpy()
    mask = np.zeros((224, 224))
    mask[32:192, 32:192] = 1
    things = ("flames", "ocean waves", "fog", "a street", "a grey wall", "a bicycle", "a blur")
    sentences = towers.embed_text([f"a photo of {thing}" for thing in things])
    # As in the paper, it starts from pure noise. No aid draws flames, and nothing of the bicycle stays.
    coarse = load_preset("pipeline").replace(
        mattes="quick",
        effect__figures="parsed",
        region__size=96,
        region__feather=0,
        region__fill=False,
        sampling__steps=16,
        sampling__start=1.0,
        sampling__coarse=0,
        sampling__aids=False,
        sampling__drift__speed=0,
        guidance__lambda_background=0,
        guidance__augment__views=4,
        sound__envelope="off",
    )

    def seen(sound, **settings):
        edited = editor(frames, sound, mask=mask, recipe=coarse.replace(**settings)).frames
        np.testing.assert_array_equal(edited[:, mask == 0], frames[:, mask == 0])
        region = torch.from_numpy(edited[:, 32:192, 32:192]).movedim(3, 1) / 127.5 - 1
        return (100 * towers.embed_images(region) @ sentences.T).softmax(1)[0]

    assert seen(recording(3.0))[thing] > 0.8
    assert seen(recording(3.0), **WITHOUT_L_SG)[thing] < 0.1


@pytest.mark.exhaustive
def test_a_sea_that_is_laid_over_the_region_has_no_texture_without_l_sg(editor):
    frames = np.full((1, 128, 128, 3), 110, np.uint8)
    mask = np.zeros((128, 128))
    mask[16:] = 1
    small = load_preset("pipeline").replace(
        region__size=64, sampling__steps=12, sound__envelope="off", sound__heard_as="sea"
    )

    def detail(**settings):
        recipe = small.replace(**settings)
        edited = editor(frames, surf(1.0), mask=mask, recipe=recipe).frames[0, 64:116, 32:96]
        return np.abs(np.diff(edited.mean(2), 2)).mean()

    assert detail(**WITHOUT_L_SG) < 0.5 * detail()


def test_embers_are_suppressed_only_in_water_and_weather(editor):
    looks = editor.pack.looks
    words = ("ocean waves", "a flood", "a field of red poppies", "autumn leaves", "lava")
    palette = Palette.of(looks, torch.stack([looks.embed_words(each) for each in words]))
    assert palette.is_cold.tolist() == [True, True, False, False, False]


@torch.no_grad()
def test_lpips_equals_the_authors_package(vgg_file, monkeypatch):
    package = pytest.importorskip("lpips")
    import_checkpoint(vgg_file)
    import_checkpoint(Path(package.__file__).parent / "weights" / "v0.1" / "vgg.pth")
    distance = load_perceptual("lpips", models_folder() / "lpips")

    # LPIPS has no use for the classifier, which takes seconds to fill.
    monkeypatch.setattr("torchvision.models.vgg.VGG", lambda features, **_: Mock(features=features))
    with warnings.catch_warnings(), torch.random.fork_rng(devices=[]):
        warnings.simplefilter("ignore")
        # The package's own file is older than what torch reads by default.
        monkeypatch.setattr(torch, "load", partial(torch.load, weights_only=False))
        theirs = package.LPIPS(net="vgg", pnet_rand=True, verbose=False)
    trunk = load_file(vgg_file)
    names = theirs.net.state_dict()  # such as slice1.0.weight for features.0.weight
    theirs.net.load_state_dict({k: trunk[f"features.{k.split('.', 1)[1]}"] for k in names})

    generator = torch.Generator().manual_seed(0)
    pictures = torch.rand(3, 3, 96, 96, generator=generator) * 2 - 1
    blurred = torch.nn.functional.avg_pool2d(pictures, 5, stride=1, padding=2)
    expected = theirs(pictures, blurred).flatten()
    assert (expected > 0.1).all()
    torch.testing.assert_close(distance(pictures, blurred), expected, atol=1e-5, rtol=1e-4)


@pytest.fixture
def pipe(editor):
    """The pipeline with our trained sound encoder."""
    return SoundiniPipeline(editor.pack)


def heard_by(pipe, *sounds, gain=1):
    samples = gain * np.concatenate([each.samples[0] for each in sounds])
    return pipe.encode_audio(samples, max(1, 4 * len(samples) // 44_100), sample_rate=44_100, fps=4)


def test_the_trained_encoder_moves_at_a_change_and_only_there(pipe, tmp_path, monkeypatch):
    monkeypatch.setenv("SOUNDINI_HOME", str(tmp_path))  # a loaded pipeline needs no files
    assert pipe.config.sound_encoder == SOUND_HEAD
    z = heard_by(pipe, crackle(4.0), shower(4.0))
    assert np.flatnonzero(z.diff(dim=0).norm(dim=1) > pipe.config.min_change).tolist() == [15]
    assert pipe.pack.looks.likeness(z[15:17], ["flames", "rain", "a dog"]).argmax(1).tolist() == [
        0,
        1,
    ]


def test_the_trained_encoder_tells_two_fires_apart_but_not_two_gains(pipe):
    fire = heard_by(pipe, crackle(3.0))
    torch.testing.assert_close(heard_by(pipe, crackle(3.0), gain=0.05), fire, atol=1e-3, rtol=0)
    assert 0.05 < (heard_by(pipe, crackle(3.0, seed=1)) - fire).norm(dim=1).mean() < 0.6
    assert heard_by(pipe, crackle(0.25)).isfinite().all()


def test_heard_as_corrects_the_pipeline(pipe):
    pipe.config = pipe.config.replace(size=32, num_inference_steps=1, follow_loudness=False)
    edit = partial(
        pipe, np.full((2, 32, 32, 3), 99, np.uint8), crackle(2.0), np.ones((32, 32)), fps=1
    )
    for said, is_red in {"": [True, True], "0s:Waves,1s:fire": [False, True]}.items():
        red, _, blue = edit(heard_as=said).frames.mean((1, 2)).T
        assert (red > blue).tolist() == is_red
    with pytest.raises(ConfigError, match="no sound 'fier'"):
        edit(heard_as="fier")


@pytest.mark.parametrize(
    ("settings", "is_used"),
    [
        ({}, True),
        ({"sound__heard_as": "fire"}, False),
        ({"sound__table": "class,phrases\nFire,blue flames\nCrackle,blue flames"}, False),
    ],
)
def test_a_file_is_edited_by_the_trained_encoder_unless_the_user_says_what_to_show(
    pipe, tmp_path, settings, is_used
):
    video = make.write_video(tmp_path / "in.mp4", 3, fps=2)
    sound = str(make.write_sound(tmp_path / "take.wav", crackle(2.0).samples, 44_100))
    targets = {}
    for name in ("auto", OWN_SOUND_ENCODER):
        recipe = load_preset("pipeline").replace(joint__sound_encoder=name, **settings)
        request = EditRequest(
            video=video,
            sound=sound,
            output=tmp_path / "out.mp4",
            models="paper-small",
            mask={"whole_frame": True},
            recipe=recipe,
        )
        with closing(prepare_edit(request, pipe.pack)) as edit:
            assert edit.request.recipe.joint.sound_encoder in edit.pack.weight_files()
            # A batch knows a finished row by these.
            assert weight_hashes(pipe.pack, edit.request.recipe) == edit.pack.weight_hashes()
            targets[edit.pack.sound_encoder] = edit.passes[0].sampler.embeds
    assert ((targets[SOUND_HEAD] - targets[OWN_SOUND_ENCODER]).norm() > 0.1) == is_used
