"""The large parser, with random weights for DINOv2."""

from pathlib import Path

import numpy as np
import pytest
import torch
import torch.nn.functional as F
from safetensors.torch import load_file, save_file

from soundini.base.dnn import log_softmax
from soundini.errors import ModelError
from soundini.models.checkpoints.files import layout_of, random_tensors
from soundini.scene.large_network import CLASSES, LAYERS, WIDTH, Backbone, LargeNetwork, Patches
from soundini.scene.large_parser import HEAD_FILE, as_parts, is_tabletop
from soundini.scene.parts import PARTS


def parts_of(on_table=None, **boxes):
    names = np.full((60, 80), "building", object)
    for name, box in boxes.items():
        names[box] = name
    classes = np.stack([names == name for name in CLASSES]).astype(np.float32)
    seen, floor = classes.argmax(0)[None], classes[CLASSES.index("ground")].mean()
    parts = as_parts(classes, floor, on_table=is_tabletop(seen) if on_table is None else on_table)
    assert parts.sum(0) == pytest.approx(1)
    return np.array(PARTS)[parts.argmax(0)]


def test_a_table_is_the_ground_where_it_is_nearer_and_larger_than_the_floor():
    table = np.s_[35:50, 10:70]
    assert parts_of(table=table)[40, 40] == "ground"
    assert parts_of(ground=np.s_[45:], table=table)[40, 40] == "other"
    assert parts_of(ground=np.s_[20:35], table=np.s_[35:])[40, 40] == "ground"


@pytest.mark.parametrize("on_table", [False, True])
def test_a_table_stays_what_it_is_in_its_shot_however_much_floor_a_frame_shows(on_table):
    for floor in (np.s_[:0], np.s_[59:], np.s_[45:]):
        parts = parts_of(on_table, ground=floor, table=np.s_[30:44])
        assert (parts[40, 40] == "ground") == on_table


def test_a_cup_that_hides_its_table_makes_a_tabletop():
    assert parts_of(portable=np.s_[20:, 15:65], other=np.s_[:10])[5, 40] == "building"
    assert parts_of(portable=np.s_[40:, 30:45], other=np.s_[:10])[5, 40] == "other"


def test_a_table_goes_on_between_its_things():
    assert parts_of(table=np.s_[30:], other=np.s_[35:50, 38:42])[42, 40] == "ground"
    assert parts_of(table=np.s_[30:], other=np.s_[25:55, 25:55])[42, 40] == "building"


def test_on_a_tabletop_only_its_things_are_other():
    parts = parts_of(table=np.s_[35:], portable=np.s_[25:45, 30:40], other=np.s_[:20, :20])
    assert (parts[30, 35], parts[10, 10]) == ("other", "building")


def test_a_scrap_of_ground_is_none():
    assert parts_of(ground=np.s_[50:55, 10:20])[52, 15] == "other"
    assert parts_of(ground=np.s_[50:])[52, 15] == "ground"


def test_a_toy_in_a_hand_is_of_the_person_and_one_on_the_floor_is_not():
    person = np.s_[10:50, 20:40]
    assert parts_of(person=person, portable=np.s_[25:33, 35:43])[28, 41] == "person"
    assert parts_of(person=person, portable=np.s_[25:33, 60:68])[28, 63] == "other"


def test_a_figure_keeps_the_kind_that_it_has_in_the_rest_of_its_shot():
    def patches(kind):
        keys = np.zeros((WIDTH, 2, 2), np.float32)
        keys[-1, 0], keys[-2, 1] = 1, 1
        logits = np.zeros((len(CLASSES), 2, 2), np.float32)
        logits[CLASSES.index(kind), 0], logits[CLASSES.index("ground"), 1] = 5, 5
        return Patches(keys, log_softmax(logits, 0), np.zeros((32, 2, 2), np.float32))

    def kinds(*others):
        logits = LargeNetwork(None, HEAD_FILE).logits(patches("vehicle"), others)
        return [CLASSES[number] for number in logits[:, ::7, 0].argmax(0)]

    assert kinds() == ["vehicle", "ground"]
    assert kinds(patches("person"), patches("person")) == ["person", "ground"]


@pytest.mark.long
def test_the_features_are_those_of_transformers(tmp_path):
    """The file has the names of transformers, as those that earlier releases converted."""
    from transformers import Dinov2Config, Dinov2Model

    with torch.device("meta"):
        model = Dinov2Model(Dinov2Config(hidden_size=WIDTH, num_attention_heads=6, image_size=518))
    state = dict(random_tensors(layout_of(model.state_dict())))
    state["embeddings.position_embeddings"] *= 500
    model.load_state_dict(state, assign=True)
    save_file(state, tmp_path / "model.safetensors")
    picture = np.random.default_rng(0).integers(0, 256, (3 * 14, 5 * 14, 3), np.uint8)
    pixels = (picture / 255 - (0.485, 0.456, 0.406)) / (0.229, 0.224, 0.225)
    with torch.no_grad():
        batch = torch.from_numpy(pixels).float().permute(2, 0, 1)[None]
        states = model.eval()(batch, output_hidden_states=True).hidden_states
    wanted = torch.cat([F.layer_norm(states[n][0, 1:], (WIDTH,)) for n in LAYERS], 1)
    found = Backbone(tmp_path / "model.safetensors")(picture, 15)
    np.testing.assert_allclose(found.reshape(-1, 15).T, wanted, atol=1e-3)


@pytest.mark.long
def test_the_head_is_the_one_that_is_trained(monkeypatch):
    monkeypatch.syspath_prepend(Path(__file__).parents[2] / "bench")
    from train_large_parser import Head

    head = Head().eval().requires_grad_(False)
    head.load_state_dict(load_file(HEAD_FILE))
    seen = np.random.default_rng(0).normal(size=(len(LAYERS) * WIDTH, 3, 5)).astype(np.float32)
    network = LargeNetwork(lambda *_: seen, HEAD_FILE)
    found = network.logits(network.encode(np.zeros((1, 1, 3), np.uint8)), None)
    wanted = head(torch.from_numpy(seen)).log_softmax(0)
    np.testing.assert_allclose(log_softmax(found, 0), wanted, atol=1e-3)


def test_damaged_weights_get_one_line(tmp_path):
    (tmp_path / "model.safetensors").write_bytes(b"junk")
    with pytest.raises(ModelError, match=r"is damaged.*weights fetch dinov2_small"):
        Backbone(tmp_path / "model.safetensors")
