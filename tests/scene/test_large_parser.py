"""The large parser, with a stand-in for DINOv2."""

import numpy as np
import pytest
import torch

from soundini.errors import ModelError
from soundini.scene.large_parser import CLASSES, HEAD_FILE, as_parts
from soundini.scene.parts import PARTS


@pytest.fixture(scope="module")
def network():
    """Import it late, since every process that collects tests would wait for transformers."""
    from soundini.scene import large_network

    return large_network


def parts_of(**boxes):
    names = np.full((60, 80), "building", object)
    for name, box in boxes.items():
        names[box] = name
    classes = np.stack([names == name for name in CLASSES]).astype(np.float32)
    parts = as_parts(classes, classes.mean((1, 2)))
    assert parts.sum(0) == pytest.approx(1)
    return np.array(PARTS)[parts.argmax(0)]


def test_a_table_is_the_ground_only_in_a_close_up():
    table = np.s_[35:50, 10:70]
    assert parts_of(table=table)[40, 40] == "ground"
    assert parts_of(ground=np.s_[45:], table=table)[40, 40] == "other"
    terrace = {"ground": np.s_[20:35], "table": np.s_[35:]}
    assert parts_of(**terrace)[40, 40] == "other"
    assert parts_of(**terrace, person=np.s_[:35, 20:60])[40, 40] == "ground"


def test_a_scrap_of_ground_is_none():
    assert parts_of(ground=np.s_[50:55, 10:20])[52, 15] == "other"
    assert parts_of(ground=np.s_[50:])[52, 15] == "ground"


def test_a_toy_in_a_hand_is_of_the_person_and_one_on_the_floor_is_not():
    person = np.s_[10:50, 20:40]
    assert parts_of(person=person, portable=np.s_[25:33, 35:43])[28, 41] == "person"
    assert parts_of(person=person, portable=np.s_[25:33, 60:68])[28, 63] == "other"


def test_a_figure_keeps_the_kind_that_it_has_in_the_rest_of_its_shot(network):
    def patches(kind):
        features = torch.zeros(3 * network.WIDTH, 2, 2)
        features[-1, 0], features[-2, 1] = 1, 1
        logits = torch.zeros(len(CLASSES), 2, 2)
        logits[CLASSES.index(kind), 0], logits[CLASSES.index("ground"), 1] = 5, 5
        return network.Patches(features, logits.log_softmax(0))

    def kinds(*others):
        logits = network.LargeNetwork(None, HEAD_FILE).logits(patches("vehicle"), others)
        return [CLASSES[number] for number in logits[:, ::7, 0].argmax(0)]

    assert kinds() == ["vehicle", "ground"]
    assert kinds(patches("person"), patches("person")) == ["person", "ground"]


def test_damaged_weights_get_one_line(network, tmp_path):
    (tmp_path / "model.safetensors").write_bytes(b"junk")
    with pytest.raises(ModelError, match=r"is damaged.*weights fetch objects"):
        network.load_backbone(tmp_path / "model.safetensors")
