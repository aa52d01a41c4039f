"""Which edits take the second ear, and which follow a voice."""

from contextlib import closing

import pytest

import media_factory as make
from soundini.base.generators import finish
from soundini.config.presets import override
from soundini.config.stored import completed
from soundini.editing.files import prepare_edit
from soundini.errors import ModelError
from soundini.hearing.tagger import TAGGER_FILE, Tagger, embedded_tagger
from soundini.jobs.job import Job
from soundini.media.synthetic.sounds import crackle, shower
from soundini.models.store import WHISPER, converted_file
from soundini.request.edit import EditRequest, preset_for
from voices import RATE, talked_over

pytestmark = pytest.mark.long


class HearsFire(Tagger):
    def tag_waveform(self, waveform):
        return embedded_tagger().cached_tags(crackle(len(waveform) / RATE).samples[0])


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
    ear = HearsFire(TAGGER_FILE)
    monkeypatch.setattr("soundini.models.listeners._load", lambda _: ear)
    converted_file(WHISPER).parent.mkdir(parents=True)
    return converted_file(WHISPER)


def heard(edit):
    with closing(edit):
        return next(iter(edit.track.mean_predicted)), edit.request.recipe.sound.second_ear


def test_the_second_ear_listens_if_it_is_there_and_the_recipe_says_so(ask, download):
    assert heard(prepare_edit(ask())) == ("rain", False)
    download.touch()
    assert heard(prepare_edit(ask())) == ("fire", True)
    assert heard(prepare_edit(ask("sound.second_ear=false"))) == ("rain", False)


def test_a_recipe_that_misses_its_second_ear_runs_with_a_warning(ask):
    edit = prepare_edit(request := ask("sound.second_ear=true"))
    assert heard(edit) == ("rain", False)
    assert any("without the second ear" in str(note) for note in edit.notes)
    assert request.is_same(edit.request)


def test_a_job_finishes_with_the_ears_that_it_began_with(ask, download):
    with closing(prepare_edit(ask())) as edit, Job.create(edit) as job:
        download.touch()
        assert job.record.is_of(ask(), edit.pack)
        assert heard(finish(job.preparing())) == ("rain", False)
    with closing(prepare_edit(ask())) as edit, Job.create(edit) as job:
        download.unlink()
        with pytest.raises(ModelError, match="weights fetch whisper_tiny"):
            finish(job.preparing())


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
