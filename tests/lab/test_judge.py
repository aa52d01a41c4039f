import numpy as np
import pytest
import torch

from small_judge import small_judge
from soundini.base.boxes import Box
from soundini.effects.registry import builtin_effects
from soundini.errors import ConfigError, MaskError, ModelError
from soundini.kit.scene import Moment, Scene
from soundini.models.geometry import to_model
from soundini.scene.layers import Layers
from soundini.scene.parser import load_parser
from soundini_lab.data import CLASSES
from soundini_lab.judge import REVISION, SENTENCES, Judge, class_columns


def pictures(count, height, width, seed=0):
    rng = np.random.default_rng(seed)
    return rng.integers(0, 256, (count, height, width, 3), dtype=np.uint8)


def test_every_class_has_sentences():
    assert tuple(SENTENCES) == CLASSES


@pytest.mark.parametrize("size", [(224, 224), (64, 96), (300, 200)])
def test_it_gives_probabilities_for_pictures_of_any_size(size):
    frames = to_model(pictures(3, *size), Box(0, 0, size[1], size[0]), size)
    judge = small_judge()
    probabilities = judge.probabilities(judge.likeness(frames))
    assert probabilities.shape == (3, len(CLASSES))
    torch.testing.assert_close(probabilities.sum(1), torch.ones(3))
    torch.testing.assert_close(
        judge.probabilities(judge.likeness(frames[1:2]))[0], probabilities[1]
    )


def test_a_region_is_judged_by_its_square_only():
    judge = small_judge()
    frames = pictures(2, 120, 160)
    masks = np.zeros((2, 120, 160), np.float32)
    masks[0, 20:60, 30:100] = 1
    masks[1, 50:90, 40:80] = 0.5
    likeness = judge.region(frames, masks)
    squares = Box(30, 5, 70, 70), Box(40, 50, 40, 40)
    for number, box in enumerate(squares):
        alone = judge.likeness(to_model(frames[number : number + 1], box, (224, 224)))
        torch.testing.assert_close(likeness[number], alone[0])
    frames[0, :, 110:] = 0
    torch.testing.assert_close(judge.region(frames, masks), likeness, atol=0, rtol=0)


def test_an_empty_mask_is_refused():
    masks = np.stack([np.ones((40, 40)), np.zeros((40, 40))])
    with pytest.raises(MaskError, match="frame 1"):
        small_judge().region(pictures(2, 40, 40), masks)


def test_the_classes_of_a_sound_are_found_or_refused():
    assert class_columns("rain") == [CLASSES.index("rain")]
    assert class_columns("fire-to-rain") == [CLASSES.index("fire"), CLASSES.index("rain")]
    for unknown in ("bees", "fire-to-bees", "fire-to-rain-to-sea"):
        with pytest.raises(ConfigError, match=f"unknown sound class {unknown}; choose from fire"):
            class_columns(unknown)


def test_a_missing_model_says_how_to_get_it(monkeypatch, tmp_path):
    monkeypatch.setattr("huggingface_hub.constants.HF_HUB_CACHE", str(tmp_path))
    with pytest.raises(ModelError, match=r"\(not downloaded\); download it with: hf download goo"):
        Judge.from_pretrained(download=False)


def test_a_connection_that_breaks_is_reported_in_one_line(monkeypatch):
    class ProtocolError(Exception):
        """Like the client's, it is no OSError."""

    def download(*_, revision, **__):
        assert revision == REVISION
        raise ProtocolError("peer closed connection")

    monkeypatch.setattr("huggingface_hub.hf_hub_download", download)
    with pytest.raises(ModelError, match=rf"{REVISION} .*\(peer closed connection\)"):
        Judge.from_pretrained()


@pytest.mark.long
def test_the_public_model_names_effects():
    try:
        judge = Judge.from_pretrained(download=False)
    except ModelError:
        pytest.skip("the public model is not downloaded")
    rows = np.linspace(0, 1, 144)[:, None, None]
    noise = np.random.default_rng(0).random((144, 192, 1))
    ground = (0.2 + 0.3 * noise) * np.array([0.6, 0.8, 0.4])
    source = np.where(rows < 0.45, np.array([0.6, 0.7, 0.85]), ground).astype(np.float32)
    layers = Layers(load_parser()(np.uint8(np.rint(255 * source))), source)
    everywhere = np.ones(source.shape[:2], np.float32)

    def likeness(picture):
        return judge.likeness(torch.from_numpy(picture).permute(2, 0, 1)[None].float() * 2 - 1)[0]

    for effect in ("fire", "snow_wind", "underwater"):
        scene = Scene(source, layers, everywhere, 1.0, 0, Moment(age=0.3))
        gain = likeness(np.clip(builtin_effects()[effect](scene), 0, 1)) - likeness(source)
        likeliest = [CLASSES[place] for place in gain.argsort(descending=True)[:2]]
        assert effect in likeliest  # fire and explosions are alike
