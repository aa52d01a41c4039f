"""The command line repeats an edit that the page exported."""

import json

import pytest

from soundini.editing.request.record import Record
from soundini.web.exported import exported_recipe

from .conftest import ME, painted, wait

pytestmark = pytest.mark.long


def test_the_masks_of_further_sounds_are_unpacked(service, short_form, media, tmp_path):
    also = [{"effect": "rain", "masks": [painted(service, media / "disc.png", 0)]}]
    job_id = service.submit(ME, short_form(service, effect="fire", also=also))
    assert wait(service, ME, job_id).state == "done"
    path = tmp_path / "far" / "away" / "edit.json"
    path.parent.mkdir(parents=True)
    path.write_text(json.dumps(exported_recipe(service.result(ME, job_id).recipe)))
    record = Record.read(path)
    (mask,) = record.unpack_masks(record.request).also[0].mask.files
    assert (mask.parent, mask.is_file()) == (path.parent, True)
