"""The user's place and times reach the picture, and a program can learn where and when effects are."""

import numpy as np
import pytest

import media_factory as make
from cue_factory import RATE, footage, layouts_of, turned
from soundini import Recipe, SoundEditor, SoundiniError, edit_file, load_preset
from soundini.base.generators import finish
from soundini.editing.batch.file import read_batch
from soundini.editing.files import preparing_edit
from soundini.editing.inputs import Reading
from soundini.editing.marks import handle_of, markers_of
from soundini.editing.request.edit import EditRequest, MaskRequest
from soundini.editing.request.record import read_request
from soundini.effects.registry import builtin_effects
from soundini.events import FrameDone
from soundini.kit.music import Music
from soundini.rendering.placement.sites import point_in_frame
from soundini.scene.camera import CameraPath
from soundini.scene.mattes import ParsedMattes

HEIGHT, WIDTH = 90, 160
STEP = 2
PLACED = [name for name, effect in builtin_effects().items() if effect.spot]


def pan(seed, count=24):
    wide = make.texture(HEIGHT, WIDTH + STEP * count, seed)
    return [np.ascontiguousarray(wide[:, STEP * n : STEP * n + WIDTH]) for n in range(count)]


@pytest.fixture(scope="module")
def prepare(tmp_path_factory):
    """Prepare edits of two pans of a second each, whose camera is followed once."""
    folder = tmp_path_factory.mktemp("place")
    video = make.write_video(folder / "in.mp4", [*pan(1), *pan(2)])
    claps = make.write_sound(folder / "claps.wav", make.clicks(2, [0.25, 1.5]))
    reading = Reading()
    edits = []

    def prepared(name, *, heard=False, mask=None, start=None, **settings):
        request = EditRequest(
            video=video,
            sound=str(claps) if heard else "",
            output=folder / "out.mp4",
            mask=mask or MaskRequest(),
            start=start,
            recipe=load_preset("fast").replace(effect__name=name, **settings),
        )
        edits.append(finish(preparing_edit(request, reading=reading)))
        return edits[-1]

    yield prepared
    for edit in edits:
        edit.close()


def change(edit, frame):
    few = edit.cut([frame], neighbours=False)
    (source,) = (each.rgb for each in few.sources())
    (drawn,) = (event.rgb for event in few.run([source]) if isinstance(event, FrameDone))
    return drawn.astype(int) - source


def warnings_of(edit):
    return " ".join(map(str, edit.warnings))


@pytest.mark.parametrize(
    ("settings", "words"),
    [
        ({"effect__place": "320,200"}, "fractions of the frame"),
        ({"effect__place": "0.3"}, "fractions of the frame"),
        ({"effect__place": 0.3}, "fractions of the frame"),
        ({"effect__place": (float("nan"), 0.5)}, "fractions of the frame"),
        ({"effect__place": "0.3,0.5@soon"}, "neither a frame"),
        ({"effect__place": (0.3, 0.5, 1, 2)}, "neither a frame"),
        ({"sound__times": "1,soon"}, "write times as seconds"),
        ({"sound__times": [-1]}, "write times as seconds"),
        ({"sound__times": [float("inf")]}, "write times as seconds"),
    ],
)
def test_a_bad_value_gets_one_line(settings, words):
    with pytest.raises(SoundiniError, match=words) as error:
        Recipe().replace(**settings)
    assert "\n" not in str(error.value)


@pytest.mark.long
@pytest.mark.parametrize("name", PLACED)
def test_an_effect_is_drawn_at_its_point_and_its_handle_is_there(prepare, name):
    def at(x):
        return prepare(name, effect__place=(x, 0.7, 8), sound__times=[0.2])

    left, beside = at(0.2), at(0.3)
    handle = handle_of(left, 8)
    assert (handle.x, handle.y) == pytest.approx((0.2, 0.7), abs=0.01)
    assert handle.box[0] < 0.2 < handle.box[2]
    assert {type(each) for each in (handle.x, handle.y, *handle.box)} == {float}
    assert handle_of(prepare(name), 8).effect == name
    near, far = np.split((change(left, 8) - change(beside, 8)) ** 2, 2, 1)
    assert near.sum() > far.sum()


@pytest.mark.long
def test_a_point_stays_with_the_scene_of_its_shot(prepare):
    own = handle_of(prepare("fire"), 30)
    edit = prepare("fire", effect__place="0.5,0.8@0.5s")
    for frame in (2, 12, 22):
        assert handle_of(edit, frame).x == pytest.approx(
            0.5 + (12 - frame) * STEP / WIDTH, abs=0.01
        )
    assert handle_of(edit, 30).box == own.box
    both = prepare("fire", effect__place=handle_of(edit, 30).place_at(0.25, 0.9))
    assert [handle_of(both, frame).x for frame in (12, 30)] == pytest.approx([0.5, 0.25], abs=0.01)
    assert handle_of(both, 3).place_at(2, 0.5) == "0.2500,0.9000@30;1.0000,0.5000@3"
    every = prepare("fire", effect__place=(0.4, 0.8))
    assert [handle_of(every, frame).x for frame in (0, 24)] == pytest.approx([0.4, 0.4], abs=0.01)


def test_a_point_is_found_again_between_bars_and_on_a_rolling_camera():
    scene = make.texture(HEIGHT, WIDTH, 3)
    bars = ((20, 20), (0, 0), (0, 0))
    film = footage(12, pictures=[np.pad(turned(scene, n, 1.3), bars) for n in range(12)])
    row, column, _ = layouts_of(film, [builtin_effects()["fire"]], "0.7,0.3@10")[10].pointed
    shot = film.camera.shots[0].level
    assert shot.stage(10).roll
    assert shot.edges[1]
    assert point_in_frame(shot, 10, row, column) == pytest.approx((0.7, 0.3))


def test_another_place_or_time_follows_no_camera_and_parses_no_shot(prepare, monkeypatch):
    handle_of(prepare("fire", effect__place="0.5,0.8"), 0)
    monkeypatch.delattr(CameraPath, "add")
    monkeypatch.delattr(ParsedMattes, "parts")
    assert (
        handle_of(prepare("fire", effect__place="0.1,0.9", effect__settings__size=2), 0).size == 2
    )
    assert prepare("thunderstorm", sound__times=[0.5]).passes[0].cues.layouts[0]


def test_what_changes_nothing_says_so(prepare):
    rain = prepare("rain", effect__place="0.5,0.5", sound__times=[1])
    assert "has no place" in warnings_of(rain)
    assert "has no hits" in warnings_of(rain)
    assert handle_of(rain, 0) is markers_of(rain) is None
    boxed = prepare("fire", effect__place="0.5,0.5", mask=MaskRequest(box="0.1,0.1,0.4,0.4"))
    assert "chosen region" in warnings_of(boxed)
    assert handle_of(boxed, 0) is None
    assert "nearest frame" in warnings_of(prepare("fire", effect__place="0.5,0.5@9s"))
    crowded = prepare("explosion", sound__times=[0.5, 0.6, 9])
    assert "too soon" in warnings_of(crowded)
    assert "outside the edited part" in warnings_of(crowded)
    assert markers_of(crowded).used == (0.5,)
    with pytest.raises(SoundiniError, match="not in the edited part"):
        handle_of(rain, 48)


@pytest.mark.long
def test_times_replace_the_hits_and_show_in_silence(prepare):
    heard = prepare("explosion", heard=True)
    detected = markers_of(heard).detected
    assert detected == pytest.approx((0.25, 1.5), abs=0.03)
    moved = prepare("explosion", heard=True, sound__times=[1.0])
    assert (markers_of(moved).detected, markers_of(moved).used) == (detected, (1.0,))
    assert not warnings_of(moved)
    assert np.abs(change(moved, 8)).max() < 10 < np.abs(change(heard, 8)).max()
    assert np.abs(change(moved, 30)).mean() > 10
    assert np.abs(change(prepare("explosion", sound__times=[]), 5)).max() < 10


def test_times_count_from_the_start_of_the_video(prepare):
    cues = prepare("impact", start="1s", sound__times="1.5").passes[0].cues
    assert cues.frames[cues.ages == 0].tolist() == [36]


@pytest.mark.parametrize("name", ["thunderstorm", "music"])
def test_the_detected_times_give_the_same_hits(prepare, name):
    options = {"heard": name != "music"}
    own = prepare(name, **options)
    again = prepare(name, sound__times=markers_of(own).detected, **options)
    assert markers_of(again) == markers_of(own)
    first, second = (edit.passes[0].cues for edit in (own, again))
    np.testing.assert_array_equal(first.onsets, second.onsets)
    np.testing.assert_allclose(first.music, second.music)


def test_times_replace_the_beats(prepare):
    music = prepare("music", sound__times=[0.3, 1.2]).passes[0].cues.music
    hits = [frame for frame, row in enumerate(music) if Music.of(row, 0).age == 0]
    assert hits == [round(0.3 * RATE), round(1.2 * RATE)]
    strength = prepare("rain", heard=True, sound__envelope="beat", sound__times=[1]).track.strength
    assert not strength[:24].any()
    assert strength.argmax() == 24
    assert strength.max() > 0.5


@pytest.mark.long
def test_python_and_batches_take_them_for_each_sound(tmp_path):
    video = make.write_video(tmp_path / "in.mp4", 2)
    second = {"effect": "explosion", "place": "0.1,0.2", "size": 2, "times": []}
    record = edit_file(
        video, output=tmp_path / "out.mp4", effect="fire", place=(0.3, 0.8, 0.04), also=[second]
    )
    stored = EditRequest.model_validate(read_request(record))
    (tmp_path / "b.yaml").write_text(
        f"{{video: in.mp4, effect: fire, place: [0.3, 0.8, 0.04s], also: [{second}]}}"
    )
    for first, more in (stored.recipes, read_batch(tmp_path / "b.yaml").rows[0].edit.recipes):
        assert (first.effect.place, first.sound.times) == ("0.3,0.8@0.04s", "auto")
        assert (more.effect.place, more.sound.times) == ("0.1,0.2", "none")
        assert more.effect.settings == {"size": 2}
    frames = np.stack(pan(1, 2))
    edited = SoundEditor.from_pretrained()(frames, effect="fire", place=(0.2, 0.9), size=0.5).frames
    left, right = np.split(np.abs(edited.astype(int) - frames), 2, 2)
    assert left.sum() > 2 * right.sum()
