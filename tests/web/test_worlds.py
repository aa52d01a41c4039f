"""The cast of a world is shown before its job. CLIP is tiny and random here, and a disc stands in for the cast."""

from contextlib import closing

import numpy as np
import pytest

from disc_cast import cast_discs, disc_at
from soundini.web.limits import OWN_MACHINE
from soundini.web.service import EditService
from soundini.web.translation import translator_for

from .conftest import ME

pytestmark = pytest.mark.long


@pytest.fixture
def world(tmp_path, form_for, monkeypatch):
    """A service, and the form of a world in the frames 2 to 7."""
    cast_discs(monkeypatch)
    with closing(EditService(tmp_path / "own", OWN_MACHINE)) as service:
        sea = {"heard_as": "sea", "generate": True, "description": "", "start": "2", "end": "8"}
        yield service, form_for(service, box=None, whole_frame=True, **sea)


def test_the_outline_leaves_out_the_cast_and_the_notes_are_translated(with_clip, world):
    service, form = world
    *_, last = service.follow(ME, form, translator_for("ko").text)
    assert (last.share, last.followed) == (1, ((2, 8),))
    assert any("그대로 두기" in note for note in last.notes)
    for at in (2, 6):
        outline = service.outline(ME, form.model_copy(update={"at": at}))
        assert np.array_equal(outline < 128, disc_at(at - 2, outline.shape))


@pytest.mark.parametrize(
    "changes",
    [{"effect": "rain", "generate": False, "description": None}, {"heard_as": "gurgling"}],
)
def test_what_covers_the_whole_frame_has_no_cast(with_clip, world, changes):
    service, form = world
    outline = service.outline(ME, form.model_copy(update={**changes, "at": 4}))
    assert np.median(outline[disc_at(2, outline.shape)]) == 255


def test_no_cast_is_guessed_before_the_models_are_there(world):
    (only,) = world[0].follow(ME, world[1])
    assert (only.share, only.followed) == (1, ())
    assert "once the models are downloaded" in only.notes[0]
