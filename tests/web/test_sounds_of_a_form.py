"""Opening silence, and synthetic sounds that travel with an export."""

import io
import json

import numpy as np
import pytest

import media_factory as make
from soundini.web.ways import opening_silence

from .conftest import ME, YOU, synthetic, wait

pytestmark = pytest.mark.long


@pytest.mark.parametrize(
    ("settings", "is_placed", "skips"),
    [((), False, True), ((), True, False), (("sound.begin=0s",), False, False)],
)
def test_a_job_skips_opening_silence_unless_it_is_placed(
    service, short_form, tmp_path, settings, is_placed, skips
):
    samples = np.random.default_rng(0).uniform(-0.5, 0.5, (1, 4 * 16_000)).astype(np.float32)
    samples[:, :32_000] = 0
    with make.write_sound(tmp_path / "late.wav", samples, 16_000).open("rb") as stream:
        sound = service.uploads.add(ME, "sound", stream, "late.wav").id
    form = short_form(service, end="12")
    form = form.model_copy(update={"sound": sound, "settings": (*form.settings, *settings)})
    job = wait(service, ME, service.submit(ME, form, is_placed=is_placed))
    assert (job.state == "done") == skips
    if skips:
        assert (
            job.form.settings[-1] == f"sound.offset={-opening_silence(service.resolve(ME, form))}"
        )
        assert "late.wav: its first 1." in str(job.summary.warnings[0])


@pytest.mark.parametrize("hits", [(), (0.05,)])
def test_an_export_brings_its_synthetic_sound_to_a_stranger(service, short_form, hits):
    sound = synthetic(service, "explosion" if hits else "fire", 2, hits)
    form = short_form(service).model_copy(update={"sound": sound.id})
    recipe = service.recipe(ME, wait(service, ME, service.submit(ME, form)).id, with_names=False)

    def restored(text):
        file = service.uploads.add(YOU, "recipe", io.BytesIO(text.encode()), "a.json")
        return service.restored(YOU, file.id)

    damaged = json.loads(recipe)
    damaged["syntheses"][sound.sha256]["seconds"] = 10**6
    assert restored(json.dumps(damaged)).left_out == ("video", "sound")
    back = restored(recipe)
    assert back.left_out == ("video",)
    assert service.uploads.find(YOU, back.form.sound).sha256 == sound.sha256
