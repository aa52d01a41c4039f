"""A time or a place that was typed is used, or named."""

from contextlib import closing

import numpy as np
import pytest

import media_factory as make
from soundini import MaskError, SoundEditor, load_preset
from soundini.config.pointing import doubtful_comma, parse_during, parse_times
from soundini.editing.batch.file import read_batch
from soundini.editing.files import prepare_edit
from soundini.editing.request.edit import EditRequest, MaskRequest

pytestmark = pytest.mark.long


@pytest.fixture
def warned(tmp_path):
    picture = np.full((64, 96, 3), 90, np.uint8)
    picture[make.disc_mask() > 0] = 220, 20, 20
    video = make.write_video(tmp_path / "in.mp4", [picture] * 20, fps=5)

    def plan(sound="", mask=None, **settings):
        request = EditRequest(
            video=video,
            output=tmp_path / "out.mp4",
            sound=str(sound),
            mask=MaskRequest(**mask or {}),
            recipe=load_preset("fast").replace(effect__name="explosion", **settings),
        )
        with closing(prepare_edit(request)) as edit:
            return " ".join(map(str, edit.warnings))

    return plan


@pytest.mark.parametrize(
    ("asked", "words"),
    [
        ({"sound__times": "0:01,3"}, "0:01,3 is read as two times; for one, write 0:01.3"),
        ({"sound__times": "0,3", "sound__during": "0-2"}, ": 3 s is outside sound.during"),
        ({"sound__during": "0-2,7-8"}, "from 7 s on is outside"),
        ({"effect__place": "0.2,0.8;0.7,0.8"}, "only the last is used"),
        ({"mask": {"box": "36,30,60,54"}}, "two corners, write 36,30,24,24"),
        ({"mask": {"object": "36,28,60,44"}}, "two corners, write 36,28,24,16"),
        ({"mask": {"object": "48,32"}, "sound__during": "0.5-"}, "write 48,32@0.5s"),
    ],
)
def test_what_is_not_used_as_typed_is_named(warned, asked, words):
    assert words in warned(**asked)


def test_a_mark_on_nothing_is_named_with_its_frame(warned):
    with pytest.raises(MaskError, match=r"no object at 5,5 in frame 0, .* write 5,5@1s"):
        warned(mask={"object": "5,5"}, sound__during="1-")


def test_a_sound_that_does_not_fill_its_time_is_named(warned, tmp_path):
    short = make.write_sound(tmp_path / "a.wav", make.tone(1))
    assert "from 2.5 s on, although" in warned(short, sound__during="0-1,1.5-4")
    assert "nothing is heard" not in warned(short, sound__during="0-1,1.5-4", sound__loop=True)


def test_only_commas_that_look_decimal_are_doubted(tmp_path):
    assert all(map(doubtful_comma, ["1,5s", "1,05", "1,5, 3,5"]))
    assert not any(map(doubtful_comma, ["1.5,4", "0:01,0:03", "1,3", "1s,3s", "1, 3", "auto"]))
    assert parse_times("00:00:01,500,00:00:03,000") == (1.5, 3)
    assert parse_during("00:00:01,500-00:00:03,000") == ((1.5, 3),)
    (tmp_path / "a.mp4").touch()
    (tmp_path / "rows.csv").write_text("video;effect;times\na.mp4;explosion;1,5\n")
    assert doubtful_comma(read_batch(tmp_path / "rows.csv").rows[0].edit.recipe.sound.times)


@pytest.mark.parametrize(
    ("effect", "times", "rows"),
    [("explosion", None, slice(15, None)), ("thunderstorm", [], slice(0, 12))],
)
def test_an_effect_fades_where_no_hit_is(effect, times, rows):
    frames = np.stack([make.field()] * 23)
    editor = SoundEditor.from_pretrained()
    edited = editor(frames, effect=effect, frame_rate=15, during=(0.4, 1.4), times=times).frames
    change = np.abs(edited.astype(int) - frames).mean((1, 2, 3))[rows]
    assert np.abs(np.diff(change)).max() < change.max() / 2


def test_an_edit_of_arrays_warns_of_a_time_after_its_end():
    editor = SoundEditor.from_pretrained()
    with pytest.warns(UserWarning, match="from 5 s on is outside the edited part"):
        editor(make.field()[None], effect="rain", during="0s-1s,5s-6s")
