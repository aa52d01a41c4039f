"""What a job stores of its hearing, and which edits follow a voice."""

from contextlib import closing

import pytest

import media_factory as make
from soundini.base.generators import finish
from soundini.base.sealed import read_sealed
from soundini.config.presets import override
from soundini.editing.files import prepare_edit
from soundini.editing.jobs.heard import read_decided
from soundini.editing.jobs.job import Job
from soundini.editing.request.edit import EditRequest, preset_for
from soundini.media.synthetic.sounds import shower
from voices import RATE, talked_over

pytestmark = pytest.mark.long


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


def heard(edit):
    with closing(edit):
        return next(iter(edit.track.mean_predicted))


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
