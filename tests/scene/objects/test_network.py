"""Following with SAM: a tiny random one, and the published one if it has been fetched."""

from contextlib import closing
from dataclasses import replace
from types import SimpleNamespace

import numpy as np
import pytest
import torch

from soundini.base import store
from soundini.base.boxes import Box
from soundini.base.generators import finish
from soundini.base.resize import shrink
from soundini.errors import MaskError, ModelError
from soundini.models.store import OBJECTS, converted_file
from soundini.scene.objects.following import follow, load_network
from soundini.scene.objects.logits import overlap, paste_window
from soundini.scene.objects.prompts import Prompt
from soundini.scene.objects.seeking import NetworkSeeker, best_proposal
from soundini.scene.parts import PARTS, total_share

FETCHED = load_network("cpu")
"""Every test has an empty home instead of this machine's."""
SIDE = 64


@pytest.fixture(scope="module")
def network():
    """Import it late, since every process that collects tests would wait for transformers."""
    from soundini.models import sam as network

    return network


@pytest.fixture(scope="module")
def model(network):
    backbone = {
        "hidden_size": 8,
        "embed_dim_per_stage": [8, 16, 32, 64],
        "blocks_per_stage": [1, 1, 1, 1],
        "global_attention_blocks": [],
        "window_size_per_stage": [8, 4, 4, 2],
    }
    config = network.Sam2VideoConfig(
        image_size=SIDE,
        prompt_encoder_config={"image_size": SIDE},
        vision_config={
            "backbone_config": {"model_type": "sam2_hiera_det_model", **backbone},
            "backbone_channel_list": [64, 32, 16, 8],
            "backbone_feature_sizes": [[SIDE // stride] * 2 for stride in (4, 8, 16)],
        },
        mask_decoder_config={"mlp_dim": 16, "dynamic_multimask_via_stability": False},
        memory_attention_rope_feat_sizes=[SIDE // 16] * 2,
        memory_attention_num_layers=1,
        memory_attention_feed_forward_hidden_size=16,
        memory_fuser_intermediate_dim=16,
    )
    with torch.random.fork_rng(), torch.no_grad():
        torch.manual_seed(0)
        model = network.Sam2VideoModel(config).eval()
        for weight in model.parameters():
            if weight.ndim > 1:  # the library starts some at 0, and the others too small to matter
                weight.normal_(0, weight[0].numel() ** -0.5)
        model.mask_decoder.pred_obj_score_head.proj_out.bias.fill_(20)
        model.temporal_positional_encoding_projection_layer.weight.zero_()  # we count keyframes
    return model


@pytest.fixture
def sam(network, model, monkeypatch):
    monkeypatch.setattr(network, "_prefers_bfloat16", lambda _: False)
    return network.Sam(model, "cpu")


def test_memories_act_as_in_the_predictor_of_the_library(network, model, sam):
    from transformers import Sam2VideoInferenceSession

    pictures = np.random.default_rng(0).integers(0, 255, (4, SIDE, SIDE, 3), np.uint8)
    video = torch.from_numpy((pictures / np.float32(255) - network._MEAN) / network._DEVIATION)
    session = Sam2VideoInferenceSession(video.permute(0, 3, 1, 2), SIDE, SIDE, dtype=torch.float32)
    corners = torch.tensor([[[[16.0, 16.0], [48.0, 32.0]]]])
    inputs = {"point_coords": corners, "point_labels": torch.tensor([[[2, 3]]])}
    session.add_point_inputs(session.obj_id_to_idx(1), 0, inputs)
    session.obj_with_new_inputs = [1]
    memories = []
    for frame, picture in enumerate(pictures):
        encoded = sam.encode(picture)
        points = [] if frame else [(0.25, 0.25, 2), (0.75, 0.5, 3)]
        proposals = sam.propose(encoded, points, memories[:1] + memories[:0:-1])
        best = max(proposals, key=lambda proposal: proposal.quality)
        hard = replace(best, logits=1e6 * best.logits)
        memories.append(sam.remember(encoded, best if frame else hard))
        theirs = model(session, frame).pred_masks[0, 0].numpy()
        assert np.abs(best.logits - theirs).max() < 0.01 * np.abs(theirs).max()


def test_a_callers_autocast_changes_no_mask(network, model, sam, make_film):
    def logits(of):
        return of.propose(of.encode(make_film().picture(0)), [(0.2, 0.3, 1)])[0].logits

    with torch.autocast("cpu", torch.bfloat16):
        inside = logits(network.Sam(model, "cpu"))
    assert np.array_equal(inside, logits(sam))


def test_bfloat16_gives_nearly_the_same_masks(network, sam, make_film, monkeypatch):
    def logits():
        encoded = sam.encode(make_film().picture(0))
        memory = sam.remember(encoded, sam.propose(encoded, [(0.2, 0.3, 1)])[0])
        return sam.propose(encoded, [], [memory, memory])[0].logits

    exact = logits()
    monkeypatch.setattr(network, "_prefers_bfloat16", lambda _: True)
    assert 0 < np.abs(logits() - exact).mean() < 0.05 * np.abs(exact).mean()


@pytest.mark.parametrize(
    ("name", "has_amx", "device", "is_preferred"),
    [
        ("Intel Xeon", False, "cpu", False),
        ("Intel Xeon", True, "cpu", True),
        ("AMD EPYC", False, "cpu", True),
        ("Intel Xeon", False, "cuda", True),
    ],
)
def test_bfloat16_is_used_only_where_it_is_faster(
    network, monkeypatch, name, has_amx, device, is_preferred
):
    found = {"cpu_name": name, "amx_bf16": has_amx}
    monkeypatch.setattr(torch.cpu, "get_capabilities", lambda: found, raising=False)
    monkeypatch.setattr(network, "has_native_bfloat16", lambda _: True)
    assert network._prefers_bfloat16(torch.device(device)) == is_preferred


@pytest.mark.long
def test_a_cancelled_run_gives_the_same_mattes(sam, make_film, parse):
    film, tiny = make_film(count=10), SimpleNamespace(fingerprint="tiny", sam=sam)
    prompts = [Prompt(2, 0.1, 0.1, 0.25, 0.4), Prompt(8, 0.3, 0.3)]

    def mattes():
        followed = finish(follow(film, prompts, parse, tiny))
        return np.stack([followed.matte(frame, picture) for frame, picture in enumerate(film())])

    expected = mattes()
    assert expected[-1].any()
    store.clear()
    with closing(follow(film, prompts, parse, tiny)) as running:
        next(done for done in running if done > 1)
    assert np.array_equal(mattes(), expected)
    tiny.sam = None  # stored mattes need none
    assert np.array_equal(mattes(), expected)


def test_damaged_weights_are_named(make_film, parse):
    converted_file(OBJECTS).parent.mkdir(parents=True)
    converted_file(OBJECTS).write_bytes(b"junk")
    with pytest.raises(ModelError, match="is damaged; delete it, and run: soundini weights fetch"):
        finish(follow(make_film(count=1), [Prompt(0, 0.15, 0.3)], parse, load_network("cpu")))


@pytest.mark.long
@pytest.mark.skipif(FETCHED is None, reason="run: soundini weights fetch objects")
def test_the_published_network_follows_one_of_two_balls_behind_a_post(make_film, parse):
    film = make_film(count=24, post=30, scale=3)
    followed = finish(follow(film, [Prompt(2, *film.centre(2))], parse, FETCHED))
    mattes = [followed.matte(frame, picture) > 0.5 for frame, picture in enumerate(film())]
    for frame in (*range(7), 21, 22, 23):
        assert overlap(mattes[frame], film.mask(frame)) > 0.9
    assert not any((matte & film.mask(n, lower=True)).any() for n, matte in enumerate(mattes))
    assert 13 not in followed.seen()
    assert (np.diff(followed.seen()) > 1).sum() == 1
    short = make_film(count=3, scale=3)
    prompts = [
        Prompt(0, *short.centre(0)),
        Prompt(1, *short.centre(1, lower=True)),
        Prompt(2, *short.centre(2), adds=False),
    ]
    corrected = finish(follow(short, prompts, parse, FETCHED))
    both, other = (corrected.matte(frame, short.picture(frame)) > 0.5 for frame in (1, 2))
    assert overlap(both, short.mask(1) | short.mask(1, lower=True)) > 0.9
    assert overlap(other, short.mask(2, lower=True)) > 0.9
    with pytest.raises(MaskError, match="there is no object at"):
        finish(follow(make_film(1, scale=3), [Prompt(0, 0.6, 0.1)], parse, FETCHED))


@pytest.mark.parametrize(
    ("box", "quality", "is_object"),
    [
        (Box(0, 70, 30, 30), 0.95, True),
        (Box(0, 70, 30, 30), 0.85, False),
        (Box(0, 55, 45, 45), 0.95, False),
    ],
)
def test_a_distinct_thing_in_a_corner_of_the_ground_is_an_object(network, box, quality, is_object):
    shape = 100, 100
    shares = np.zeros((len(PARTS), *shape), np.float32)
    shares[PARTS.index("ground")] = 1
    found = [network.Proposal(paste_window(np.float32([[8]]), box, shape), quality, None)]
    sam = SimpleNamespace(
        encode=lambda _: None, propose=lambda *_, **__: found, remember=lambda *_: np.zeros(1)
    )
    seeker = NetworkSeeker(sam, lambda _: shares)
    picked = seeker.pick(np.zeros((*shape, 3), np.uint8), [Prompt(0, 0.05, 0.95)])
    assert (picked.logits.max() > 0) == is_object


def test_a_loose_box_of_which_the_network_is_unsure_takes_the_figure_in_it(sam, make_film):
    film = make_film()
    picture, shares = film.picture(0), np.zeros((len(PARTS), 96, 160), np.float32)
    shares[PARTS.index("person")] = film.mask(0)

    def propose(*given, **named):
        return [replace(each, quality=0.3) for each in sam.propose(*given, **named)]

    unsure = SimpleNamespace(encode=sam.encode, remember=sam.remember, propose=propose)
    seeker = NetworkSeeker(unsure, lambda _: shares)
    loose = seeker.pick(picture, [Prompt(0, 0, 0, 0.6, 0.6)])
    tight = seeker.pick(picture, [Prompt(0, 11 / 160, 17 / 96, 26 / 160, 26 / 96)])
    assert np.array_equal(loose.logits, tight.logits)
    elsewhere = seeker.pick(picture, [Prompt(0, 0.4, 0, 0.6, 0.6)])
    assert not np.array_equal(elsewhere.logits, tight.logits)


@pytest.mark.parametrize(
    ("clicked", "sureness", "taken"),
    [("cup", 0.9, "cup"), ("shirt", 0.9, "person"), ("cup", 0.7, "person")],
    ids=["held", "worn", "in a crowd"],
)
def test_a_point_takes_what_is_held_alone_and_what_is_worn_with_its_figure(
    network, clicked, sureness, taken
):
    """The parser counts both to the person, as does the network once they are clicked."""
    boxes = {"person": Box(20, 5, 60, 90), "shirt": Box(30, 20, 40, 30), "cup": Box(60, 60, 15, 20)}
    logits = {name: paste_window(np.float32([[8]]), box, (100, 100)) for name, box in boxes.items()}
    shares = np.zeros((len(PARTS), 100, 100), np.float32)
    shares[PARTS.index("person")] = logits["person"] > 0
    by_points = {
        1: network.Proposal(logits[clicked], 0.95, None),
        2: network.Proposal(np.minimum(logits["person"], -logits["cup"]), sureness, None),
        3: network.Proposal(logits["person"], sureness, None),
    }
    seeker = NetworkSeeker(SimpleNamespace(propose=lambda _, at: [by_points[len(at)]]), None)
    assert seeker._object_at(boxes[clicked], None, shares, (100, 100)) == boxes[taken]


def test_a_point_before_a_crowd_takes_its_figure_and_never_the_floor(network):
    """In the box of the crowd the network is sure of the floor, and so it is when it looks again by its memory."""
    shape = 100, 100
    dancer, floor = (
        paste_window(np.float32([[8]]), box, shape)
        for box in (Box(30, 20, 30, 60), Box(0, 60, 100, 40))
    )
    shares = np.zeros((len(PARTS), *shape), np.float32)
    shares[PARTS.index("person")] = dancer > 0
    shares[PARTS.index("person"), 10:30] = 1
    point = Prompt(0, 0.45, 0.5)

    def propose(_, points=(), memories=()):
        corners = [x for x, _, label in points if label > 1]
        if corners and corners[1] - corners[0] > 0.9:
            with_point = np.maximum(floor, paste_window(np.float32([[8]]), point.box(shape), shape))
            return [network.Proposal(with_point, 0.9, None)]
        return [network.Proposal(floor if memories else dancer, 0.7, None)]

    sam = SimpleNamespace(encode=lambda _: None, propose=propose, remember=lambda *_: np.zeros(1))
    found = NetworkSeeker(sam, lambda _: shares).pick(np.zeros((*shape, 3), np.uint8), [point])
    assert found.logits[50, 45] > 0
    assert found.logits[90].max() <= 0


@pytest.mark.long
@pytest.mark.skipif(FETCHED is None, reason="run: soundini weights fetch objects")
def test_a_small_figure_is_followed_as_well_at_a_smaller_side(make_film, parse, monkeypatch):
    film, sides, encode = make_film(count=9, scale=3), [], FETCHED.sam.encode

    def spy(*arguments):
        sides.append((encoded := encode(*arguments)).side)
        return encoded

    monkeypatch.setattr(FETCHED.sam, "encode", spy)
    followed = finish(follow(film, [Prompt(0, *film.centre(0))], parse, FETCHED, is_quick=True))
    assert sides[0] == 448
    assert max(sides[1:]) < 448
    assert min(overlap(followed.logits(n), film.mask(n)) for n in range(9)) > 0.85


@pytest.mark.long
@pytest.mark.skipif(FETCHED is None, reason="run: soundini weights fetch objects")
def test_the_published_network_outlines_a_floor_that_is_named_only_roughly(make_film, parse):
    film = make_film(count=6, post=8, scale=3)
    rough = np.zeros((len(PARTS), 12, 20), np.float32)
    rough[PARTS.index("ground")] = 1 - shrink(
        np.float32(film.mask(0) | film.mask(0, True)), (20, 12)
    )
    ground = finish(
        follow(film, [Prompt(0, 0, 0, 1, 1)], parse, FETCHED, ground=total_share(rough, "ground"))
    )
    for frame in (0, 3, 5):
        is_ball = film.mask(frame) | film.mask(frame, lower=True)
        assert (ground.logits(frame)[is_ball] > 0).mean() < 0.2
        assert (ground.logits(frame)[~is_ball] > 0).mean() > 0.85


def test_a_picture_is_encoded_once_for_all_that_is_followed_in_it(sam, make_film):
    first, second = make_film().picture(0), make_film().picture(5)
    assert sam.encode(first) is not sam.encode(second)
    assert sam.encode(first) is sam.encode(first.copy())


@pytest.mark.long
@pytest.mark.skipif(FETCHED is None, reason="run: soundini weights fetch objects")
def test_the_published_network_finds_the_same_with_rounded_weights(network, make_film, monkeypatch):
    film, masks = make_film(count=2, scale=3), []
    for is_rounded in (False, True):
        monkeypatch.setattr(network, "_prefers_bfloat16", lambda _, so=is_rounded: so)
        sam = network.Sam.load(FETCHED.weights, "cpu")
        first, second = (sam.encode(film.picture(n), 128) for n in range(2))
        memory = sam.remember(first, best_proposal(sam.propose(first, [(*film.centre(0), 1)])))
        masks.append(best_proposal(sam.propose(second, [], [memory])).logits)
    assert 0.005 < (masks[0] > 0).mean() < 0.5
    assert overlap(*masks) > 0.9
    assert not np.array_equal(*masks)
