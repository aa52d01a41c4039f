"""Each effect has its time and its sound: what is seen is heard, and what the user sets by hand holds."""

import csv
from contextlib import closing

import numpy as np
import pytest

import media_factory as make
from soundini import ConfigError, SoundEditor, edit_file, load_preset, load_sound
from soundini.config.pointing import parse_during
from soundini.editing.files import prepare_edit
from soundini.editing.output_sound import written_sound
from soundini.editing.request.edit import AddedSound, EditRequest
from soundini.main import main
from soundini.media.loudness import onset_times
from soundini.media.sound import Sound, fit_sound
from soundini.media.synthetic import hits, sounds
from soundini.media.synthetic.music import music
from soundini.media.video import Video
from thinning import crossed

FAST = load_preset("fast")


@pytest.fixture(autouse=True)
def photograph(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    make.write_image(tmp_path / "yard.png", make.texture(48, 64))


@pytest.fixture
def wav(tmp_path):
    def write(name, sound):
        sounds.write_wav(tmp_path / name, sound)
        return name

    return write


def planned(sound="", *, driven_by=None, end=None, also=(), **settings):
    """Return the strength of the first effect by the second, the sound of the result, and the edit."""
    recipe = FAST.replace(**settings)
    request = EditRequest(
        video="yard.png",
        output="out.mp4",
        sound=sound,
        driven_by=driven_by,
        end=end,
        recipe=recipe,
        also=also,
    )
    with closing(prepare_edit(request)) as edit:
        cues = edit.passes[0].cues
        return (
            lambda time: np.interp(time, cues.times, cues.strength),
            written_sound(edit)[1].get(0),
            edit,
        )


def level(sound, begin, end):
    return float(
        sound.samples[:, round(begin * sound.sample_rate) : round(end * sound.sample_rate)].std()
    )


@pytest.mark.parametrize(
    ("text", "spans"),
    [
        ("0s-3s", ((0, 3),)),
        ("1:10-1:20, 2.5-4", ((2.5, 4), (70, 80))),
        ("1-3,2-5,8s-", ((1, 5), (8, np.inf))),
    ],
)
def test_times_in_the_film_are_read(text, spans):
    assert parse_during(text) == spans


@pytest.mark.parametrize("text", ["3s", "3s-1s", "a-b", "1-2-3"])
def test_a_wrong_time_in_the_film_is_explained(text):
    with pytest.raises(ConfigError, match="such as 0s-3s"):
        FAST.replace(sound__during=text)


def test_an_effect_comes_and_goes_with_its_sound_in_each_of_its_times(wav):
    rain = wav("rain.wav", sounds.shower(2.0))
    strength, heard, edit = planned(rain, end="7s", sound__during=[(1, 2.5), (5, 6.5)])
    assert strength([0.5, 2.6, 4.9, 6.6]).max() == level(heard, 0, 1) == level(heard, 2.5, 5) == 0
    assert strength([1.7, 5.7]).min() > 0.7
    assert 0 < strength(1.08) < 0.5
    assert 0 < strength(6.38) < 0.5
    assert level(heard, 5.2, 6.2) == pytest.approx(level(heard, 1.2, 2.2), rel=0.01)
    assert not edit.warnings


def test_a_time_outside_the_part_is_named():
    *_, edit = planned(end="2s", effect__name="rain", sound__during="5-6")
    assert "sound.during is outside the edited part, 0.0 to 2.0 s" in str(edit.warnings[0])


def test_an_explosion_without_a_sound_strikes_when_its_time_begins():
    *_, edit = planned(end="4s", effect__name="explosion", sound__during="2-4")
    cues = edit.passes[0].cues
    assert (cues.ages[50], cues.strength[50], cues.strength[49]) == (0, 1, 0)


def test_the_editor_takes_a_time_in_the_film(clip):
    edited = SoundEditor.from_pretrained()(clip, effect="rain", frame_rate=2, during=(1, 3)).frames
    assert (edited != clip).any((1, 2, 3)).tolist() == [0, 0, 1, 1, 1, 1, 0, 0]


@pytest.fixture(scope="module")
def shower(tmp_path_factory):
    path = tmp_path_factory.mktemp("shower") / "a.wav"
    sounds.write_wav(path, sounds.shower(4.0))
    return str(path)


@pytest.mark.long
@pytest.mark.parametrize(
    ("settings", "name"),
    crossed(
        [{"sound__envelope": "loudness*0s:1,1s:1,1.2s:0"}, {"sound__during": "0-1.2"}],
        ["night", "birds", "fireworks", "applause", "siren"],
    ),
)
def test_what_the_user_sets_outranks_lingering(shower, name, settings):
    strength, *_ = planned(shower, end="4s", effect__name=name, **settings)
    assert strength(0.6) > 0.7
    assert strength(np.arange(1.3, 4, 0.1)).max() < 0.05


def test_a_pause_is_still_bridged_but_a_beat_is_seen(wav):
    strength, *_ = planned(wav("a.wav", sounds.shower(1.0)), end="4s", effect__name="night")
    assert strength(3.5) > 0.7
    strength, *_ = planned(effect__name="night", sound__envelope="beat", sound__times=[1, 2, 3])
    assert strength([1.9, 2.9]).max() < 0.6 < strength([1.05, 2.05]).min()


@pytest.mark.long
@pytest.mark.parametrize("name", ["explosion", "impact", "shatter", "thunderstorm", "fireworks"])
def test_a_synthetic_sound_hits_where_the_effect_does(name):
    _, heard, _ = planned(effect__name=name, sound__times=[1.2, 3.6], output__audio="synthetic")
    for time in (1.2, 3.6):
        assert level(heard, time, time + 0.08) > 2.5 * level(heard, time - 0.15, time - 0.01)


@pytest.mark.long
def test_a_story_of_two_effects_is_heard_as_it_is_seen(capsys):
    story = "edit yard.png --effect rain --during 0s-1s --and --effect explosion --times 2"
    assert main([*story.split(), "--audio", "synthetic", "--end", "2.6s", "-o", "story.mp4"]) == 0
    assert "warning" not in capsys.readouterr().out
    heard = load_sound("story.mp4")
    assert level(heard, 1.1, 1.9) < 1e-3 < 0.02 < min(level(heard, 0.1, 0.6), level(heard, 2, 2.2))
    with Video("story.mp4") as video:
        frames = np.stack([frame.rgb for frame in video.frames()]).astype(int)
    change = np.abs(frames - frames[40]).mean((1, 2, 3))
    assert change[45] < 1 < 4 < min(change[10], change[53])


def test_a_recording_of_one_hit_is_played_at_each_time(wav):
    bang = wav("bang.wav", hits.explosion(1.2))
    asked = {"effect__name": "explosion", "sound__times": [1, 3]}
    _, heard, edit = planned(bang, sound__loudest_at="times", **asked)
    assert onset_times(heard) == pytest.approx([1, 3], abs=0.06)
    assert not edit.warnings
    *_, edit = planned(bang, end="4s", **asked)
    assert "sound.loudest_at=times plays it there" in str(edit.warnings[0])
    with pytest.raises(ConfigError, match="give these too"):
        FAST.replace(sound__at="times")


def likeness(heard, sound):
    count = min(heard.samples.shape[1], sound.samples.shape[1])
    return np.corrcoef(heard.samples[0, :count], sound.samples[0, :count])[0, 1]


@pytest.mark.long
def test_a_song_that_drives_an_effect_is_heard_and_sets_the_length(wav):
    song = music(3.0)
    fire = wav("fire.wav", sounds.crackle(1.0))
    _, heard, edit = planned(driven_by=wav("song.wav", song), effect__name="fire")
    assert likeness(heard, song) > 0.99
    _, heard, edit = planned(fire, driven_by="song.wav", sound__loop=True)
    assert likeness(heard, song) > 0.5
    assert len(edit.frames) == 75


@pytest.mark.long
def test_a_track_of_the_sound_that_drives_it_is_not_heard_twice(wav):
    drums = hits.impact(2.0)
    song = Sound(0.5 * music(2.0).samples + 0.4 * np.roll(drums.samples, 500), drums.sample_rate)
    _, heard, _ = planned(wav("song.wav", song), driven_by=wav("drums.wav", drums))
    assert likeness(heard, song) > 0.99
    _, heard, _ = planned("song.wav", driven_by="drums.wav", sound__volume=0)
    assert likeness(heard, drums) > 0.99


@pytest.mark.long
@pytest.mark.parametrize(
    ("is_later", "quiet"),
    crossed([False, True], [{"sound__volume": 0}, {"sound__volume": 0.01}, {"sound__gain": 0.01}]),
)
def test_a_driver_of_the_same_length_keeps_its_level(wav, quiet, is_later):
    song = music(2.0)
    fire = {"sound": wav("fire.wav", sounds.crackle(2.0)), "driven_by": wav("song.wav", song)}
    settings = {"effect__name": "fire", **quiet}
    if is_later:
        also = (AddedSound(**fire, recipe=FAST.replace(**settings)),)
        _, heard, _ = planned(effect__name="rain", end="2s", also=also)
    else:
        _, heard, _ = planned(**fire, **settings)
    assert likeness(heard, song) > 0.99
    assert level(heard, 0, 2) == pytest.approx(level(song, 0, 2), rel=0.05)


def test_a_sound_that_repeats_lasts_as_long_as_another_effect(wav):
    bang = AddedSound(recipe=FAST.replace(effect__name="explosion", sound__times=[6]))
    *_, edit = planned(wav("rain.wav", sounds.shower(1.0)), sound__loop=True, also=(bang,))
    assert len(edit.frames) == 25 * 8


def test_a_loop_keeps_its_length():
    bar = Sound(make.clicks(2.0, [0.0]), make.RATE)
    looped = fit_sound(bar, 14.0, loop=True).samples
    seventh = 11.5 + make.onset(looped[:, round(11.5 * make.RATE) :], make.RATE)
    assert seventh == pytest.approx(12, abs=0.005)


@pytest.mark.long
def test_a_recipe_keeps_the_time_in_the_film(tmp_path):
    edit_file("yard.png", output="out.mp4", effect="rain", during=(0.2, 0.8))
    assert main(["edit", "--recipe", "out.recipe.json", "--curve", "c.csv", "-o", "b.mp4"]) == 0
    values = [
        float(row["value"]) for row in csv.DictReader((tmp_path / "c.csv").read_text().splitlines())
    ]
    assert len(values) == 20
    assert values[3] == 0 < values[12]


@pytest.mark.long
@pytest.mark.parametrize(
    ("options", "kept"),
    [("--during 1s-2s", 1), ("--sound-at 1s", 1), ("--offset 1 --audio guide", 0)],
)
def test_the_film_is_heard_unless_it_is_replaced(tmp_path, wav, options, kept):
    make.write_video(tmp_path / "talk.mp4", 3, fps=1, audio=make.tone(3))
    wav("hum.wav", Sound(make.tone(1, 1000, level=0.2), make.RATE))
    assert main(f"edit talk.mp4 --sound hum.wav --effect rain {options} -o out.mp4".split()) == 0
    (heard, *_) = load_sound("out.mp4").samples
    halves = [heard[round(t * make.RATE) :] for t in (0.5, 1.2, 2)]
    talk = [8 * abs(np.fft.rfft(half, make.RATE // 2)[220]) / make.RATE for half in halves]
    assert talk == pytest.approx([kept] * 3, abs=0.05)
