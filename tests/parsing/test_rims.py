import numpy as np

from soundini.parsing.rims import without_rims


def test_the_ground_reaches_between_the_legs_and_not_over_them():
    frame = np.full((270, 480, 3), 170, np.uint8)
    legs = np.zeros(frame.shape[:2], bool)
    legs[100:200, 210:224] = legs[100:200, 250:264] = True
    frame[legs] = (40, 60, 140)
    figure = np.zeros(legs.shape, np.float32)
    figure[90:210, 200:274] = 1
    ground = without_rims(1 - figure, 1 - figure, figure, frame)
    assert ground[100:200, 202:207].min() > 0.9
    assert ground[192:200, 234:240].min() > 0.9
    assert ground[legs].max() < 0.1
