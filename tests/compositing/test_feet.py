"""What stands in water: how deep it wades, and its reflection."""

from dataclasses import replace
from types import SimpleNamespace

import cv2
import numpy as np
import pytest

from soundini.base.pixels import blur
from soundini.kit.mirror import SPACING, mirror_image
from soundini.kit.scene import Scene
from soundini.kit.water import Basin, covered
from soundini.rendering.compositing.feet import Feet
from soundini.rendering.compositing.sprites import _occlusion_with_leeway
from soundini.rendering.placement.sites import Site
from soundini.scene.figures import THING, Figure
from soundini.scene.framing import Framing
from soundini.scene.layers import Layers
from soundini.scene.parts import PARTS

SIZE = 270, 480
DEPTH = 12
POST = np.s_[60:200, 60:72]


def yard(*things, figure=None, foot=0):
    """Return red things on a green floor in front of a grey wall, and a figure that stands on some row."""
    picture = np.full((*SIZE, 3), (0.2, 0.6, 0.2), np.float32)
    labels = np.full(SIZE, PARTS.index("ground"))
    labels[:90], picture[:90] = PARTS.index("building"), 0.5
    for box in things:
        labels[box], picture[box] = PARTS.index("other"), (0.9, 0.1, 0.1)
    figures = ()
    if figure:
        labels[figure], picture[figure] = PARTS.index("person"), (0.1, 0.1, 0.9)
        figures = (
            Figure(-1, np.float32(labels == PARTS.index("person")), foot / SIZE[0], "person"),
        )
    layers = Layers(np.eye(len(PARTS), dtype=np.float32)[:, labels], picture, figures)
    return Scene(picture, layers, np.ones(SIZE, np.float32), 1.0, 0)


def flood(scene):
    seen = np.indices(SIZE, np.float32)[0] + DEPTH
    return covered(scene, Basin(0, np.ones(SIZE[0])), seen, np.ones(SIZE, np.float32))


def test_a_post_wades_as_deep_as_a_leg():
    water = flood(yard(POST, figure=np.s_[60:200, 300:312], foot=200))
    for column in (66, 306):
        assert water[191:200, column].min() > 0.9
        assert water[95:184, column].max() < 0.1


def test_the_legs_of_a_table_wade_and_its_top_stays_dry():
    water = flood(yard(np.s_[140:156, 200:320], np.s_[140:220, 200:210], np.s_[140:220, 310:320]))
    assert water[143:153, 203:317].max() < 0.1
    assert water[212:220, 200:320].min() > 0.9
    assert water[160:220, 214:306].min() > 0.9


@pytest.mark.parametrize(("foot", "wet"), [(200, 1), (230, 0)])
def test_water_does_not_climb_to_somebody_who_jumps(foot, wet):
    water = flood(yard(figure=np.s_[60:200, 300:330], foot=foot))
    assert water[192:197, 304:326].mean() == pytest.approx(wet, abs=0.1)


@pytest.mark.parametrize(("right", "wet"), [(324, 1), (420, 0)], ids=["foot", "waist"])
def test_a_figure_that_the_frame_cuts_off_wades_only_if_that_is_its_foot(right, wet):
    water = flood(yard(figure=np.s_[60:, 300:right], foot=SIZE[0]))
    assert water[-6:, 306:318].mean() == pytest.approx(wet, abs=0.1)


@pytest.mark.parametrize(("depth", "hides"), [(0.6, 1), (0.85, 0)])
def test_a_post_hides_a_fire_only_if_it_stands_in_front_of_it(depth, hides):
    layers, post = yard(POST).layers, np.zeros(SIZE, np.float32)
    post[POST] = 1
    layers = replace(layers, figures=(Figure(-1, post, 200 / SIZE[0], THING),))
    at = SimpleNamespace(occlusion_at=lambda site: layers.hiding(site.depth * SIZE[0]))
    site = replace(Site(0.14, depth, 0.2, 0.3, 1), depth=depth)
    assert _occlusion_with_leeway(at, site, 0.2)[POST].mean() == pytest.approx(hides, abs=0.05)


def test_a_post_is_mirrored_from_its_own_foot():
    scene = yard(POST)
    image = mirror_image(scene, Basin(0, np.ones(SIZE[0])), flood(scene), np.ones(3, np.float32), 0)
    step = SPACING * scene.unit
    below, beside = (image[round(215 / step), round(column / step)] for column in (65, 150))
    assert below[0] > 0.5 > beside[0] - beside[1]
    assert below[1] < 0.2


@pytest.mark.parametrize("height", [360, 1920])
@pytest.mark.parametrize(("softness", "sinks"), [(0.005, 1), (0.05, 0)], ids=["outline", "feather"])
def test_a_soft_outline_sinks_at_any_size_and_a_feather_does_not(height, softness, sinks):
    size, scene = (height * 9 // 16, height), yard()
    matte = np.ones(size[::-1], np.float32)
    matte[: height * 3 // 4] = 0
    matte = blur(matte, softness * height)
    picture = cv2.resize(scene.picture, size)
    scene = Scene(picture, Layers(scene.layers.shares, picture), matte, 1.0, 0)
    at = SimpleNamespace(
        scene=scene, placement=SimpleNamespace(spills=True, framing=Framing("wide", {}, matte))
    )
    reach = Feet.of(at, np.full((height, 1), 0.15)).reach
    assert reach[height * 2 // 3].mean() == pytest.approx(sinks, abs=0.1)
