"""Which edits take the older ears, and which follow a voice."""

from contextlib import closing

import numpy as np
import pytest

import media_factory as make
from soundini.base.generators import finish
from soundini.base.sealed import read_sealed
from soundini.config.presets import override
from soundini.config.stored import completed
from soundini.editing.files import prepare_edit
from soundini.errors import ModelError
from soundini.jobs.heard import read_decided
from soundini.jobs.job import Job
from soundini.legacy.hearing.releases import hear_as
from soundini.legacy.hearing.tagger import OldTagger, old_tagger
from soundini.media.synthetic.sounds import crackle, shower, surf
from soundini.models.pack import embedded_pack
from soundini.models.store import WHISPER, converted_file
from soundini.request.edit import EditRequest, preset_for
from voices import RATE, talked_over

pytestmark = pytest.mark.long


class HearsFire(OldTagger):
    def tag_waveform(self, waveform):
        return old_tagger().cached_tags(crackle(len(waveform) / RATE).samples[0])


@pytest.fixture(scope="module")
def ask(tmp_path_factory):
    """Make requests for rain, over which somebody talks."""
    folder = tmp_path_factory.mktemp("ears")
    video = make.write_video(folder / "in.mp4", [make.field()] * 8, fps=2)
    sound = make.write_sound(folder / "take.wav", talked_over(shower(4.0), 2).samples, RATE)

    def request(*settings, models="embedded"):
        recipe = override(preset_for(models, "fast"), settings)
        files = {"video": video, "sound": str(sound), "output": folder / "out.mp4"}
        return EditRequest(**files, recipe=recipe, models=models)

    return request


@pytest.fixture
def download(monkeypatch):
    """Return the file whose presence installs a second ear."""
    ear = HearsFire()
    monkeypatch.setattr("soundini.legacy.hearing.second_ear._load", lambda _: ear)
    converted_file(WHISPER).parent.mkdir(parents=True)
    return converted_file(WHISPER)


def heard(edit):
    with closing(edit):
        return next(iter(edit.track.mean_predicted))


def test_a_new_edit_never_takes_the_second_ear(ask, download):
    download.touch()
    assert heard(prepare_edit(ask("sound.second_ear=true"))) == "rain"


def test_an_older_job_needs_its_ears_until_it_has_stored_what_they_hear(ask, download):
    with closing(prepare_edit(ask("sound.second_ear=true"))) as edit, Job.create(edit) as job:
        job.update(versions=job.record.versions | {"soundini": "0.25.1"})
        assert job.record.is_of(ask(), edit.pack)
        with pytest.raises(ModelError, match="weights fetch whisper_tiny"):
            finish(job.preparing())
        download.touch()
        assert heard(job.as_stored(finish(job.preparing()))) == "fire"
        download.unlink()
        assert heard(finish(job.preparing())) == "fire"


def test_a_job_stores_the_treatment_of_a_class_under_its_first_name(ask):
    with closing(prepare_edit(ask())) as edit, Job.create(edit) as job:
        job.as_stored(edit)
        _, facts = read_sealed(next(job.folder.rglob("heard-0.safetensors")))
        assert facts["table"]["Fire"]["picture"] == "fire"
        assert (
            read_decided(job.folder / "windows", 0, len(edit.frames)).table["Fire"].treatment
            == "fire"
        )


def test_a_job_hears_again_if_what_it_stored_is_damaged(ask):
    with closing(prepare_edit(ask())) as edit, Job.create(edit) as job:
        job.as_stored(edit)
        (stored,) = job.folder.rglob("heard-0.safetensors")
        size = stored.stat().st_size
        stored.write_bytes(stored.read_bytes()[:-9])
        assert heard(job.as_stored(finish(job.preparing()))) == "rain"
        assert stored.stat().st_size == size


@pytest.mark.parametrize(("release", "passages"), [("0.25.0", 1), ("0.25.1", 2)])
def test_only_the_last_of_the_older_releases_splits_a_short_sound(release, passages):
    sea, rain = (each(3).samples[0, :52_920] for each in (surf, shower))
    waveform = np.concatenate([sea / sea.std(), rain / rain.std()])
    shares = hear_as(release, embedded_pack()).listener(waveform / waveform.max(), np.array([0, 2]))
    assert len(set(shares.argmax(1))) == passages


def test_an_earlier_record_is_heard_as_it_was_and_counts_as_the_same_edit(ask):
    stored = ask().model_dump(exclude={"recipe": {"sound": {"second_ear", "speech"}}})
    old = EditRequest.model_validate(completed({"format": 3, "request": stored})["request"])
    assert (old.recipe.sound.second_ear, old.recipe.sound.speech) == (False, "followed")
    assert ask().is_same(old)


@pytest.mark.parametrize(
    ("models", "setting"),
    [
        ("embedded", "effect.name=rain"),
        ("materials", "guidance.text=lava"),
        ("debug", "method=soundini"),
    ],
)
def test_no_way_follows_a_voice_unless_it_is_the_driver(ask, models, setting):
    request = ask(setting, models=models)
    driven = request.model_copy(update={"driven_by": request.sound})
    with closing(prepare_edit(request)) as held, closing(prepare_edit(driven)) as followed:
        assert held.track.strength.min() > 0.9
        assert followed.track.strength[:3].max() < 0.8
