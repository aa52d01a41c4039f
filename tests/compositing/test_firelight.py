import numpy as np

from soundini.kit.testing import sample_scene
from soundini.rendering.compositing.layers import add_layer


def test_a_fire_behind_a_figure_lights_its_surroundings_and_hardly_its_face():
    scene = sample_scene("room")
    height, width = scene.size
    picture = np.full_like(scene.picture, 0.25)
    layer, figure = np.zeros((height, width, 4), np.float32), np.zeros(scene.size, np.float32)
    layer[2 * height // 3 :] = 1, 0.5, 0.1, 1
    figure[:, : width // 2] = 1
    gained = add_layer(scene, picture, layer, figure) - picture
    face, beside = gained[height // 2, [width // 4, -width // 4], 0]
    assert 0 < face < 0.6 * beside
