import numpy as np

import media_factory as make
from soundini_lab.composites import draw_region
from soundini_lab.holes import with_hole


def test_a_hole_is_inside_its_region():
    picture, other = (make.texture(64, 64, seed).astype(np.float32) / 255 for seed in (0, 1))
    for rng in map(np.random.default_rng, range(20)):
        region = draw_region(64, rng)
        change = np.abs(with_hole(picture, other, region, rng) - picture)
        assert not change[region == 0].any()
        assert change.max() > 0.03
