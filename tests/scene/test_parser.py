"""The scene parser on pictures of any size and along a clip."""

import threading
from concurrent.futures import ThreadPoolExecutor
from importlib import resources
from itertools import islice
from operator import length_hint

import cv2
import numpy as np
import pytest
from safetensors.numpy import load_file, save_file

from soundini.errors import ModelError
from soundini.scene.layers import Layers
from soundini.scene.mattes import READ_AHEAD, ParsedMattes, matte_source
from soundini.scene.parser import WEIGHTS_FILE, SceneParser, load_parser
from soundini.scene.parts import PARTS


@pytest.fixture(scope="module")
def pictures_are_parsed_once():
    """Run the parser every time, or these tests would compare a result with itself."""


@pytest.mark.parametrize("size", [(90, 160), (37, 211), (16, 16), (1080, 1920)])
def test_shares_of_a_place_sum_to_one_and_layers_have_the_pictures_size(size):
    picture = np.random.default_rng(0).integers(0, 256, (*size, 3), np.uint8)
    shares = load_parser()(picture)
    assert len(shares) == len(PARTS)
    assert np.allclose(shares.sum(0), 1, atol=1e-5)
    sky = Layers(shares, picture.astype(np.float32) / 255).sky
    assert sky.shape == size
    assert sky.min() >= 0


@pytest.mark.parametrize(
    "change",
    [
        {"last.weight": None},
        {"last.weight": np.zeros((3, 64, 1, 1)), "last.bias": np.zeros(3)},
        {"last.bias": np.full(10, np.nan)},
        {"skips.0.weight": np.zeros((64, 25, 1, 1))},
        {"skips.0.weight": np.zeros((8, 24, 1, 1)), "skips.0.bias": np.zeros(8)},
        {"backbone.conv_stem.weight": np.zeros(())},
    ],
)
def test_weights_of_another_network_are_refused(tmp_path, change):
    shipped = resources.files("soundini.models") / "embedded" / "scene" / WEIGHTS_FILE
    weights = {name: v for name, v in (load_file(shipped) | change).items() if v is not None}
    save_file(weights, tmp_path / WEIGHTS_FILE)
    with pytest.raises(ModelError, match="the scene parser") as caught:
        SceneParser.load(tmp_path)
    assert "\n" not in str(caught.value)


@pytest.mark.long
def test_threads_share_a_parser():
    rng = np.random.default_rng(0)
    pictures = [rng.integers(0, 256, (40 + 20 * n, 90, 3), np.uint8) for n in range(4)]
    parser = load_parser()
    with ThreadPoolExecutor(4) as pool:
        results = list(pool.map(parser, pictures))
    assert all(map(np.array_equal, results, map(parser, pictures), strict=True))


def test_the_number_of_opencv_threads_changes_no_bit():
    before = cv2.getNumThreads()
    results = []
    try:
        for threads in (1, 2, 5):
            cv2.setNumThreads(threads)
            results.append(load_parser()(meadow(120)).tobytes())
    finally:
        cv2.setNumThreads(before)
    assert len(set(results)) == 1


def meadow(horizon):
    """Blue above green, 256 rows."""
    rng = np.random.default_rng(0)
    picture = np.zeros((400, 448, 3), np.float32)
    picture[:200] = (120, 170, 235)
    picture[200:] = (70, 120, 50)
    picture[200:] += cv2.GaussianBlur(
        rng.normal(0, 60, (200, 448, 3)).astype(np.float32), (0, 0), 3
    )
    return picture.clip(0, 255).astype(np.uint8)[200 - horizon :][:256]


def parse_along(pictures, first=0):
    return [mattes.parts for mattes in matte_source().follow(pictures, first)]


def parsed_by(parse):
    parser = SceneParser(None)
    parser.parse_resized = parse
    return ParsedMattes(parser)


@pytest.mark.long
def test_parts_move_with_the_picture():
    """Frames between keyframes are not parsed, but the meadow begins where it does in the picture."""
    horizons = range(104, 140, 4)
    green = [PARTS.index("ground"), PARTS.index("plants")]
    rows = [shares[green].sum(0).mean(1) for shares in parse_along(map(meadow, horizons))]
    begins = [256 / len(row) * np.argmax(row > 0.5) for row in rows]
    assert begins == pytest.approx(list(horizons), abs=10)


def test_a_swinging_leg_is_kept_beside_a_crowd():
    """The leg moves too far for the flow, and is a small part of all the figures."""

    def parse(image):
        shares = np.zeros((len(PARTS), 112, 192), np.float32)
        shares[PARTS.index("person")] = is_red = image[::2, ::2, 0] / 2 > image[::2, ::2, 1]
        shares[PARTS.index("building")] = ~is_red
        return shares

    wall = cv2.resize(np.random.default_rng(0).integers(60, 200, (28, 48), np.uint8), (384, 224))
    pictures, columns = np.tile(wall[..., None], (12, 1, 1, 3)), range(20, 320, 25)
    pictures[:, 130:] = 200, 40, 40
    for picture, column in zip(pictures, columns, strict=True):
        picture[30:130, column : column + 16] = 200, 40, 40
    for mattes, column in zip(parsed_by(parse).follow(pictures), columns, strict=True):
        assert mattes.parts[PARTS.index("person"), 20:55, column // 2 + 4].mean() > 0.5


def test_a_lapse_of_the_parser_is_bridged_and_a_lasting_change_is_believed():
    seen = iter([1, 0, 1, 0, 0, 0, 0, 0])

    def parse(_):
        shares = np.zeros((len(PARTS), 112, 192), np.float32)
        shares[PARTS.index("animal"), 50:56, 90:96] = next(seen)
        return shares

    pictures = np.full((43, 224, 384, 3), 90, np.uint8)
    pictures[:, 0, 0, 0] = range(43)
    found = parsed_by(parse).follow(pictures, 5)
    animal = [each.parts[PARTS.index("animal"), 53, 93] for each in found]
    assert len(animal) == len(pictures)
    assert min(animal[:13]) > 0.5
    assert np.abs(np.diff(animal)).max() < 0.1
    assert animal[-1] < 0.1


@pytest.mark.parametrize(("speed", "parsed"), [(1, 2), (130, 7)])
def test_only_a_fast_figure_costs_more_keyframes(speed, parsed):
    calls = []

    def parse(picture):
        calls.append(picture)
        shares = np.zeros((len(PARTS), 112, 192), np.float32)
        shares[PARTS.index("animal")] = picture[::2, ::2, 0] == 255
        return shares

    pictures = np.full((7, 224, 384, 3), 90, np.uint8)
    for number, picture in enumerate(pictures):
        picture[80:140, 20 + speed * number % 300 :][:, :40] = 255
    found = list(parsed_by(parse).follow(pictures, 5))
    assert len(calls) == parsed
    for mattes, picture in zip(found, pictures, strict=True):
        assert mattes.parts.sum(0)[picture[::2, ::2, 0] == 255].mean() > 0.9


def test_parts_change_at_a_cut():
    before = meadow(120)
    after = np.ascontiguousarray(meadow(120)[::-1])
    shares = list(parse_along([before, before, before, after, after, after]))
    assert np.abs(shares[2] - load_parser()(before)).mean() < 0.02
    assert np.abs(shares[3] - load_parser()(after)).mean() < 0.02


@pytest.mark.long
def test_a_frame_that_resembles_neither_keyframe_is_parsed_itself():
    other = 255 - meadow(120)
    _, between, _ = parse_along([meadow(100), other, meadow(140)])
    assert np.array_equal(between, matte_source().parts(other))


def test_mattes_read_few_frames_ahead_and_leave_no_thread_when_they_are_given_up():
    threads = set(threading.enumerate())
    pictures = iter([meadow(100)] * 100)
    mattes = matte_source().follow(pictures)
    ahead = [100 - length_hint(pictures) - done for done, _ in enumerate(islice(mattes, 20))]
    mattes.close()
    assert ahead[0] == 1
    assert max(ahead) == READ_AHEAD
    assert set(threading.enumerate()) <= threads


def test_a_spotted_animal_has_no_rim_of_grass():
    rows, columns = np.mgrid[:180, :320]
    away = np.hypot(rows - 90, columns - 160)
    fur = np.where((rows // 6 + columns // 6)[..., None] % 2, (0.3, 0.15, 0.1), (0.9, 0.9, 0.9))
    grass = np.random.default_rng(0).uniform(0.5, 1.5, (180, 320, 1)) * (0.45, 0.55, 0.3)
    shares = np.zeros((len(PARTS), 180, 320), np.float32)
    shares[PARTS.index("animal")] = np.clip((50 - away) / 10, 0, 1)
    front = Layers(shares, np.where(away[..., None] < 40, fur, grass).astype(np.float32)).front
    assert front[away < 36].mean() > 0.95
    assert front[(away > 42) & (away < 45)].mean() < 0.3


def test_the_edge_of_a_part_is_where_its_colours_end():
    rows, columns = np.mgrid[:90, :160]
    away = np.hypot(rows - 45, columns - 80)
    picture = np.where(away[..., None] < 15, (0.7, 0.3, 0.2), (0.6, 0.6, 0.65)).astype(np.float32)
    shares = np.zeros((len(PARTS), 45, 80), np.float32)
    shares[PARTS.index("plants")] = 0.9 * (away < 22)[::2, ::2]  # taken for wider than it is
    shares[PARTS.index("ground")] = 1 - shares[PARTS.index("plants")]
    bush = Layers(shares, picture).of("plants")
    assert bush[away < 13].min() > 0.7
    assert bush[(away > 17) & (away < 21)].max() < 0.2


def test_a_shirt_in_the_colour_of_the_wall_is_no_hole_in_a_person():
    picture = np.full((180, 320, 3), 0.9, np.float32)
    picture[20:70, 140:180] = (0.7, 0.5, 0.4)
    picture[120:, 140:180] = (0.1, 0.1, 0.3)
    shares = np.zeros((len(PARTS), 180, 320), np.float32)
    shares[PARTS.index("person"), 20:, 140:180] = 0.85
    front = Layers(shares, picture).front
    assert front[72:118, 148:172].min() == 1
    assert front[:, :136].max() == 0


def test_a_gap_between_arm_and_body_stays_open():
    shares = np.zeros((len(PARTS), 180, 320), np.float32)
    shares[PARTS.index("person"), :, 80:240] = 0.95
    shares[PARTS.index("person"), 120:140, 150:170] = 0.3
    picture = np.dstack([shares.sum(0) > 0.5] * 3).astype(np.float32)
    front = Layers(shares, picture).front
    assert front[:118, 82:238].min() == 1
    assert front[122:138, 152:168].max() == 0


def test_an_outline_has_details_that_are_finer_than_the_parser_sees():
    rows, columns = np.mgrid[:720, :1280]
    person = columns < 640 + 6 * (rows // 2 % 2)
    picture = np.where(person[..., None], (0.3, 0.2, 0.1), (0.7, 0.8, 0.9)).astype(np.float32)
    shares = np.zeros((len(PARTS), 112, 192), np.float32)
    shares[PARTS.index("person")] = cv2.resize(
        1.0 * person, (192, 112), interpolation=cv2.INTER_AREA
    )
    assert np.abs(Layers(shares, picture).front - person).max() < 0.1


@pytest.mark.long
def test_a_parser_without_the_stage_for_outlines_is_read(tmp_path):
    shipped = resources.files("soundini.models") / "embedded" / "scene" / WEIGHTS_FILE
    weights = {name: v for name, v in load_file(shipped).items() if "outline" not in name}
    save_file(weights, tmp_path / WEIGHTS_FILE)
    shares = SceneParser.load(tmp_path)(meadow(120))
    assert shares.shape == load_parser()(meadow(120)).shape
    assert np.allclose(shares.sum(0), 1, atol=1e-5)
