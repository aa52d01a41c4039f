import weakref

import numpy as np

from soundini.rendering.compositing.stream import Frame
from soundini.sampling.windows.held import HeldFrames
from soundini.scene.footage import Seen
from soundini.scene.masks.spool import MaskSpool


def frame_with(mask):
    picture = np.zeros((*mask.shape, 3), np.uint8)
    return Frame(picture, mask, picture, Seen(picture))


def test_every_level_of_a_stored_mask_comes_back_exactly_and_no_floats_are_kept():
    ramp = np.linspace(0, 1, 256, dtype=np.float32).reshape(16, 16)
    spool, held, masks = MaskSpool([ramp, 1 - ramp]), HeldFrames(), []
    for mask in spool:
        held.append(frame_with(mask))
        masks.append(weakref.ref(mask))
    assert masks[0]() is None
    assert np.array_equal([frame.mask for frame in held], [*spool])
    assert np.array_equal(held[-1].mask, held[1].mask)


def test_a_frame_is_freed_as_soon_as_its_edit_is_taken():
    held = HeldFrames()
    for _ in range(3):
        held.append(frame_with(np.ones((4, 4), np.float32)))
    sources = [weakref.ref(frame.source) for frame in held]
    edits = held.releasing(frame_with(held[i].mask) for i in range(3))
    next(edits)
    assert [source() is None for source in sources] == [True, False, False]
