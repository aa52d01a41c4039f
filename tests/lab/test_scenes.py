"""Training of the scene parser: it learns, and the command writes weights that the product loads."""

from importlib import resources

import cv2
import numpy as np
import pytest
import torch

from soundini.errors import MediaError
from soundini.main import main
from soundini.scene.parser import LOGIT_SCALE, SceneParser, load_parser
from soundini.scene.parts import PARTS
from soundini_lab.scenes import (
    NO_FIGURE,
    UNKNOWN,
    LabelledScenes,
    SceneNetwork,
    _forgetting,
    _matte_loss,
)

SKY, GROUND = PARTS.index("sky"), PARTS.index("ground")


@pytest.fixture(scope="module")
def data(tmp_path_factory):
    """Blue above, brown below, and an unlabelled strip between them."""
    folder, rng = tmp_path_factory.mktemp("scenes"), np.random.default_rng(0)
    for number in range(4):
        labels = np.full((80, 100), GROUND, np.uint8)
        horizon = 30 + 5 * number
        labels[:horizon], labels[horizon : horizon + 3] = SKY, UNKNOWN
        picture = np.where(labels[..., None] == SKY, (230, 150, 80), (40, 80, 120))
        picture = (picture + rng.normal(scale=8, size=picture.shape)).clip(0, 255)
        cv2.imwrite(str(folder / f"{number}.jpg"), picture.astype(np.uint8))
        cv2.imwrite(str(folder / f"{number}_labels.png"), labels)
    return folder


def test_labels_stay_aligned_with_their_crops(data):
    pictures, labels = LabelledScenes(data).crops(8, 64, np.random.default_rng(1))
    bluer = (pictures[:, 2] - pictures[:, 0]).flatten()
    labels = labels.flatten()
    assert bluer[labels == SKY].mean() > bluer[labels == GROUND].mean() + 0.3


def test_the_command_trains_a_parser(data, tmp_path, capsys):
    settings = [f"--set={s}" for s in ("steps=8", "batch=4", "size=64", "warmup=2", "ema=0.5")]
    asked = ["train", "scene-parser", str(data), "--run", str(tmp_path / "run")]
    assert main([*asked, "-o", str(tmp_path / "scene"), *settings]) == 0, capsys.readouterr().err
    frame = cv2.imread(str(data / "0.jpg"))[..., ::-1].copy()
    shares = SceneParser.load(tmp_path / "scene")(frame)
    quarter = shares.shape[1] // 4
    assert shares[SKY, :quarter].mean() > shares[SKY, -quarter:].mean()
    assert shares[GROUND, -quarter:].mean() > shares[GROUND, :quarter].mean()


def test_a_folder_without_label_maps_is_refused(tmp_path):
    with pytest.raises(MediaError, match=r"has no NAME\.jpg"):
        LabelledScenes(tmp_path)


def test_pasted_figures_bring_their_labels(tmp_path):
    person = PARTS.index("person")
    labels = cv2.circle(np.full((400, 400), GROUND, np.uint8), (50, 50), 40, person, -1)
    picture = np.where(labels[..., None] == person, (255, 255, 255), 0).astype(np.uint8)
    cv2.imwrite(str(tmp_path / "a.jpg"), picture)
    cv2.imwrite(str(tmp_path / "a_labels.png"), labels)
    scenes = LabelledScenes(tmp_path)
    _, plain = scenes.crops(16, 96, np.random.default_rng(0))
    pictures, pasted = scenes.crops(16, 96, np.random.default_rng(0), pasted=2)
    assert (pasted == person).sum() > 3 * (plain == person).sum()
    assert pictures[:, 1][pasted == person].mean() > 0.4
    assert pictures[:, 1][pasted == GROUND].mean() < -0.9


def test_a_figure_is_wrong_where_there_is_known_to_be_none():
    person = torch.zeros(1, len(PARTS), 16, 16).index_fill(
        1, torch.tensor(PARTS.index("person")), 9
    )
    sky = person.roll(SKY - PARTS.index("person"), 1)
    labels = torch.full((1, 32, 32), NO_FIGURE)
    assert _matte_loss(person, labels) > 5
    assert _matte_loss(sky, labels) < 0.01
    assert _matte_loss(person, torch.full_like(labels, UNKNOWN)) == 0


def test_the_teacher_counts_only_where_the_labels_leave_it_open():
    sky, ground, person = (
        torch.zeros(1, len(PARTS), 16, 16).index_fill(1, torch.tensor(part), 9)
        for part in (SKY, GROUND, PARTS.index("person"))
    )
    named, empty, unknown = (torch.full((1, 16, 16), n) for n in (SKY, NO_FIGURE, UNKNOWN))
    assert _forgetting(sky, ground, empty) > 5
    assert _forgetting(sky, 2 * person + sky, unknown) > 5
    assert _forgetting(sky, 2 * person + sky, empty) < 0.01
    named[:, 5:9] = UNKNOWN  # an unsure outline
    assert _forgetting(sky, ground, named) == 0


def test_training_can_start_from_a_parser(data, tmp_path):
    shipped = resources.files("soundini.models") / "embedded" / "scene"
    settings = [f"--set={s}" for s in ("steps=1", "batch=2", "size=64", "lr=1e-9")]
    command = ["train", "scene-parser", str(data), "--run", str(tmp_path / "run"), *settings]
    assert main([*command, "--start", str(shipped), "-o", str(tmp_path)]) == 0
    assert SceneNetwork.load(tmp_path).last.weight.equal(SceneNetwork.load(shipped).last.weight)


@torch.no_grad()
def test_the_parser_computes_what_the_trained_network_does():
    network = SceneNetwork.load(resources.files("soundini.models") / "embedded" / "scene").eval()
    rng = np.random.default_rng(0)
    for size in ((384, 224), (64, 1280), (1280, 64), (288, 288)):
        picture = cv2.resize(rng.integers(0, 256, (9, 9, 3), np.uint8), size)
        logits = network(torch.from_numpy(picture).permute(2, 0, 1)[None] / 127.5 - 1)
        expected = (LOGIT_SCALE * logits).softmax(1)
        np.testing.assert_allclose(load_parser().parse_resized(picture), expected[0], atol=1e-4)
