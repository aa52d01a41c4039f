"""Edits by several sounds, each in its own place."""

import hashlib
import json

import numpy as np
import pytest

import media_factory as make
from soundini.web.form import FurtherSound

from .conftest import ME, YOU, painted, wait

pytestmark = pytest.mark.long


@pytest.fixture
def halves(service, form_for, tmp_path):
    """A form with a sound in the left half of the frame and a quieter one in the right half."""
    masks = []
    for name, columns in (("left", slice(0, 48)), ("right", slice(48, 96))):
        mask = np.zeros((64, 96), np.uint8)
        mask[:, columns] = 255
        path = make.write_image(tmp_path / f"{name}.png", mask)
        masks.append(painted(service, path, 0))
    form = form_for(service, box=None, masks=(masks[0],), end="10")
    more = FurtherSound(
        sound=form.sound,
        masks=(masks[1],),
        strength=0.5,
        heard_as="two",
        settings=("effect.settings.size=2", "sound.offset=0.25"),
    )
    return form.model_copy(update={"also": (more,)})


def test_each_sound_has_its_place_and_settings(service, halves, tmp_path):
    request = service.edit_request(ME, halves, tmp_path)
    first, second = request.per_sound
    assert first.mask.paths != second.mask.paths
    assert (first.recipe.effect.amount, second.recipe.effect.amount) == (1, 0.5)
    assert (first.recipe.sound.heard_as, second.recipe.sound.heard_as) == ("", "two")
    assert second.recipe.sampling == first.recipe.sampling
    assert (first.recipe.sound.offset, second.recipe.sound.offset) == (0, 0.25)


@pytest.mark.parametrize("scope", ["all", "frame"])
def test_an_edit_by_two_sounds(service, halves, scope):
    form = halves.model_copy(update={"scope": scope, "at": 9})
    job = wait(service, ME, service.submit(ME, form))
    assert (job.state, str(job.error)) == ("done", "")
    assert job.label == "clip.mp4 + fire.wav + fire.wav + two"


def test_a_recipe_brings_all_sounds_back(service, halves, media, tmp_path):
    job = wait(service, ME, service.submit(ME, halves))
    recipe = tmp_path / "edit.recipe.json"
    content = json.loads(service.result(ME, job.id).recipe.read_text())
    recipe.write_text(json.dumps(content))
    names = {hashlib.sha256(path.read_bytes()).hexdigest(): path for path in media.iterdir()}
    assert set(content["inputs"].values()) & names.keys()
    for owner in (ME, YOU):
        with recipe.open("rb") as stream:
            file = service.uploads.add(owner, "recipe", stream, recipe.name)
        restored = service.restored(owner, file.id)
        assert restored.form.also == (halves.also if owner == ME else ())
        assert ("also" in restored.left_out) == (owner == YOU)
