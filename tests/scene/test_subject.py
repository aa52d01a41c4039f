import cv2
import numpy as np

from soundini.scene.layers import Layers
from soundini.scene.parts import PARTS
from soundini.scene.subject import foreground_colours, refine_edge, subject_alpha, table_alpha

HAIR, WALL = np.float32((0.2, 0.12, 0.08)), np.float32((0.5, 0.8, 0.95))


def filmed(alpha):
    return WALL + alpha[..., None] * (HAIR - WALL)


def layers_of(**places):
    labels = np.full((180, 320), PARTS.index("building"))
    for name, boxes in places.items():
        for box in boxes:
            labels[box] = PARTS.index(name)
    shares = np.eye(len(PARTS), dtype=np.float32)[:, labels]
    return Layers(shares, filmed(1 - shares[PARTS.index("building")]))


def test_strands_come_back_and_the_wall_between_them_goes():
    true = np.zeros((360, 640), np.float32)
    true[100:, 200:440], true[94:100, 200:440:4] = 1, 1
    rough = np.zeros_like(true)
    rough[97:, 200:440] = 1
    edge = np.s_[94:100, 230:410]
    assert np.abs(rough - true)[edge].mean() == 0.5
    assert np.abs(refine_edge(filmed(true), rough) - true)[edge].mean() < 0.1


def test_an_outline_stays_where_the_colours_say_nothing():
    rough = np.zeros((360, 640), np.float32)
    rough[100:, 200:440] = 1
    noise = np.random.default_rng(0).random((360, 640, 3), np.float32)
    np.testing.assert_allclose(refine_edge(noise, rough), rough, atol=0.01)


def test_a_soft_edge_keeps_nothing_of_its_wall():
    alpha = np.zeros((360, 640), np.float32)
    alpha[100:, 200:440] = 1
    alpha = cv2.GaussianBlur(alpha, (0, 0), 3)
    is_soft = (alpha > 0.3) & (alpha < 0.7)
    assert np.abs(filmed(alpha) - HAIR)[is_soft].mean() > 0.2
    assert np.abs(foreground_colours(filmed(alpha), alpha) - HAIR)[is_soft].mean() < 0.06


def test_a_friend_stays_while_a_far_walker_and_a_car_go():
    subject, friend, walker = np.s_[20:, 110:210], np.s_[110:, 20:60], np.s_[40:80, 250:264]
    car = np.s_[110:170, 230:310]
    alpha = subject_alpha(layers_of(person=[subject, friend, walker], vehicle=[car]))
    assert min(alpha[subject].mean(), alpha[friend].mean()) > 0.95
    assert max(alpha[walker].max(), alpha[car].max()) < 0.01


def test_a_patch_of_table_on_the_wall_goes():
    table, patch = np.s_[110:], np.s_[30:55, 40:70]
    layers = layers_of(ground=[table, patch])
    assert layers.ground[patch].mean() > 0.8
    assert table_alpha(layers)[patch].max() == 0
    assert table_alpha(layers)[table].mean() > 0.95
