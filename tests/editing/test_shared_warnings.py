"""Arrays get the warnings that files get."""

import numpy as np
import pytest

import media_factory as make
from soundini import SoundEditor, edit_file, load_preset
from soundini.editing.arguments import EditWarning
from soundini.editing.request.edit import preset_for
from soundini.media.synthetic.sounds import crackle
from soundini.models.store import OBJECTS, converted_file
from soundini.scene.objects import following


@pytest.fixture
def told(tmp_path):
    """Edit an array and a file, and return the warnings of each."""
    frames = np.stack([make.field()] * 8)
    video = make.write_video(tmp_path / "in.mp4", list(frames), fps=4)
    sound = make.write_sound(tmp_path / "take.wav", crackle(1.0).samples, 44_100)

    def told(**settings):
        recipe = load_preset("fast").replace(**settings)
        with pytest.warns(EditWarning) as of_array:
            SoundEditor.from_pretrained()(frames, sound, frame_rate=4, recipe=recipe)
        with pytest.warns(EditWarning) as of_file:
            edit_file(video, sound, tmp_path / "out.mp4", recipe=recipe)
        return [[str(each.message) for each in caught] for caught in (of_array, of_file)]

    return told


def test_flashes_and_a_short_sound_are_told_for_arrays_too(told):
    of_array, of_file = told(effect__limit_flashes=False)
    assert of_array == of_file
    assert all(words in "".join(of_array) for words in ("seizures", "nothing is heard after"))


def test_a_missing_transformers_is_told_where_figures_would_be_followed(told, monkeypatch):
    converted_file(OBJECTS).parent.mkdir(parents=True)
    converted_file(OBJECTS).touch()
    monkeypatch.setattr(following, "can_run_network", lambda: False)
    for warnings in told(effect__figures="followed"):
        assert "SAM needs transformers" in warnings[0]


def test_a_missing_sam_is_told_where_figures_would_be_followed(told):
    for warnings in told(effect__figures="followed"):
        assert "SAM is not downloaded" in warnings[0]


@pytest.mark.long
@pytest.mark.parametrize(("models", "text"), [("debug", None), ("materials", "gold")])
def test_sampled_and_painted_edits_warn_of_seizures(clip, hiss, models, text):
    recipe = preset_for(models, "fast").replace(effect__limit_flashes=False)
    editor = SoundEditor.from_pretrained(models)
    with pytest.warns(EditWarning) as caught:
        next(editor.stream(clip[:2], hiss, mask=np.ones((48, 64)), recipe=recipe, text=text))
    assert any("seizures" in str(each.message) for each in caught)
