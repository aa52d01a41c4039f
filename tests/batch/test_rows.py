import json
import os

import pytest

from soundini.config.presets import load_preset
from soundini.editing.batch.file import read_batch
from soundini.editing.batch.keys import FileSettings
from soundini.editing.request.edit import preset_for
from soundini.editing.request.record import Record
from soundini.errors import ConfigError

from .conftest import SHARED


def names(batch):
    return [row.request.output.relative_to(batch.output).as_posix() for row in batch.rows]


def test_every_video_meets_every_sound_mask_and_recipe(batch, folder):
    made = batch(
        video="clips/*.mp4",
        sound=["self", "*.wav"],
        mask=["masks/{video}.png", {"ellipse": "0.5,0.5,0.2,0.2"}],
        recipe=["fast", "quality"],
        name="{video}/{sound}-{mask}-{recipe}",
        output="edited",
    )
    assert names(made) == [
        f"{video}/{sound}-{mask}-{recipe}.mp4"
        for video in ("beach", "street")
        for sound in ("self", "fire", "rain")
        for mask in (video, "ellipse")
        for recipe in ("fast", "quality")
    ]
    first, other = made.rows[0].request, made.rows[-1].request
    assert first.mask.paths == (str(folder / "masks" / "beach.png"),)
    assert first.sound == "self"
    assert other.mask.ellipse == "0.5,0.5,0.2,0.2"
    assert other.sound == str(folder / "rain.wav")
    assert other.recipe.effect == load_preset("quality").effect
    assert other.recipe.sampling.steps == 3, "set comes after the preset"
    assert made.manifest == folder / "edited" / "jobs.manifest.jsonl"


def test_a_row_says_what_its_sounds_are(batch):
    made = batch(
        video="clips/street.mp4", set=["sound.heard_as=two"], rows=[{}, {"heard_as": "one"}]
    )
    assert [row.request.recipe.sound.heard_as for row in made.rows] == ["two", "one"]


def test_rows_lie_over_the_file(batch):
    made = batch(
        video="clips/street.mp4",
        start=1,
        rows=[
            {"set": ["seed=3", "sampling.steps=4"], "end": "0.2s"},
            {"video": ["clips/**/*.mp4", "!clips/s*.mp4"], "start": None, "sound": "rain.wav"},
        ],
    )
    over, other = (row.request for row in made.rows)
    assert names(made) == ["street-fire.mp4", "beach-rain.mp4"]
    assert (over.recipe.seed, over.recipe.sampling.steps, over.recipe.region.size) == (3, 4, 32)
    assert (over.start, over.end) == ("1", "0.2s")
    assert (other.recipe.seed, other.recipe.sampling.steps, other.start) == (0, 3, None)


def test_json_lines_are_rows(folder):
    path = folder / "jobs.jsonl"
    row = {**SHARED, "video": "clips/*.mp4", "name": "out/{video}"}
    path.write_text(f"{json.dumps(row)}\n\n[]\n{json.dumps({'vidoe': 1})}\n")
    made = read_batch(path)
    assert [row.where for row in made.rows] == [f"jobs.jsonl, line {n}" for n in (1, 1, 3, 4)]
    assert made.rows[0].request.output == folder / "out" / "beach.mp4"
    assert "JSON object" in str(made.rows[2].problem)
    assert "the nearest is video" in str(made.rows[3].problem)


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_tables_of_spreadsheets_are_rows(folder, encoding):
    path = folder / "jobs.csv"
    path.write_text(
        'Video;Sound;Box;Mask;Start\r\nclips\\*.MP4;self;"0,1,40,40";;0:00\r\nclips/street.mp4;fire.wav;;masks/street.png;3\r\n',
        encoding,
    )
    made = read_batch(path)
    assert [row.where for row in made.rows] == [f"jobs.csv, line {n}" for n in (2, 2, 3)]
    assert names(made) == ["beach-self.mp4", "street-self.mp4", "street-fire.mp4"]
    assert made.rows[0].request.mask.box == "0,1,40,40"
    assert (made.rows[0].request.start, made.rows[2].request.start) == ("0:00", "3")


@pytest.mark.parametrize(
    ("name", "text"),
    [
        (
            "jobs.yaml",
            "- {video: clips/beach.mp4, sound: self, mask: {whole_frame: yes}, start: 1}",
        ),
        (
            "jobs.json",
            '{\t"video": "clips/beach.mp4", "sound": "self", "mask": {"box": [9, 9, 40, 40]}, "start": 1}',
        ),
        (
            "jobs.txt",
            '{"video": "clips/beach.mp4", "sound": "self", "mask": {"whole_frame": true}, "start": 1}\n'
            * 2,
        ),
    ],
)
def test_lists_in_other_shapes(folder, name, text):
    (folder / name).write_text(text)
    request = read_batch(folder / name).rows[0].request
    assert (request.mask.whole_frame or request.mask.box, request.start) in (
        (True, "1"),
        ("9,9,40,40", "1"),
    )


def test_cameras_name_files_alike_in_every_folder(batch, folder):
    for number in (1, 2):
        (folder / f"10{number}GOPRO").mkdir()
        (folder / f"10{number}GOPRO" / "GX01.MP4").touch()
    (folder / "101GOPRO" / "GX01.mov").touch()
    made = batch(video=["10*/gx*.mp4", "101GOPRO/*.mov"], name="{folder}/{video}-{suffix}")
    assert names(made) == [
        "101GOPRO/GX01-MP4.mp4",
        "102GOPRO/GX01-MP4.mp4",
        "101GOPRO/GX01-mov.mp4",
    ]


def test_recipe_files_give_their_settings(batch, folder):
    (folder / "weak.json").write_text('{"sampling": {"start": 0.3}}')
    (row,) = batch(video="clips/street.mp4", recipe="weak.json", name="{recipe}").rows
    assert row.request.recipe.sampling.start == 0.3
    assert row.request.output.name == "weak.mp4"
    assert row.recipe_file == folder / "weak.json"


def test_letters_of_patterns_in_names_are_letters(batch, folder):
    odd = folder / "clips" / "b[1].mp4"
    (folder / "clips" / "beach.mp4").rename(odd)
    (folder / "masks" / "beach.png").rename(folder / "masks" / "b[1]-a.png")
    made = batch(video="clips/b*.mp4", mask="masks/{video}-*.png")
    assert [row.request.video for row in made.rows] == [odd]
    assert made.rows[0].request.mask.paths[0].endswith("b[1]-a.png")
    assert batch(video="clips/b[1].mp4").rows[0].request.video == odd


@pytest.mark.parametrize(
    ("keys", "words"),
    [
        ({}, "there is no video"),
        ({"video": "clips/*.avi"}, "nothing matches clips/*.avi"),
        ({"video": "clips/street.mp4", "recipe": "fats"}, "the nearest is fast"),
        ({"video": "clips/street.mp4", "set": ["seed=-1"]}, "seed: "),
        ({"video": "clips/street.mp4", "name": "{clip}"}, "there is no {clip}"),
        ({"video": "clips/street.mp4", "name": ""}, "choose another"),
    ],
)
def test_row_that_makes_no_edit_says_why(batch, keys, words):
    (row,) = batch(**keys).rows
    assert row.request is None
    assert words in str(row.problem)


@pytest.mark.parametrize(
    "text", ["[]", "a: [", "output: [3]", "rows: [1]", "\x00", "vidoe: a.mp4", "video: *.mp4"]
)
def test_what_is_no_batch_file_is_refused(folder, text):
    path = folder / "jobs.yaml"
    path.write_text(text)
    with pytest.raises(ConfigError, match=r"jobs\.yaml"):
        read_batch(path)


def test_aliases_that_multiply_are_refused(folder):
    path = folder / "jobs.yaml"
    lines = ["a0: &a0 [x, x, x, x, x, x, x, x, x, x]"]
    lines += [f"a{n}: &a{n} [{', '.join([f'*a{n - 1}'] * 10)}]" for n in range(1, 30)]
    path.write_text("\n".join([*lines, "video: *a29"]))
    with pytest.raises(ConfigError, match="aliases"):
        read_batch(path)


def test_every_key_is_described():
    for field in FileSettings.model_fields.values():
        assert field.description


def test_a_product_without_end_is_refused(batch, monkeypatch):
    monkeypatch.setattr("soundini.editing.batch.file.MAX_EDITS", 3)
    with pytest.raises(ConfigError, match="more than 3 edits"):
        batch(video="clips/*.mp4", sound=["fire.wav", "rain.wav"])


@pytest.mark.parametrize("name", ["jobs.yaml", "jobs.jsonl"])
def test_a_pipe_is_no_batch_file_and_is_not_waited_for(folder, name):
    os.mkfifo(folder / name)
    with pytest.raises(ConfigError, match=f"{name}: it is not a plain file"):
        read_batch(folder / name)


def table(folder, text):
    (folder / "jobs.csv").write_text(text)
    return read_batch(folder / "jobs.csv").rows


def test_options_of_an_edit_are_columns(folder):
    (folder / "fäde.csv").write_text("time;value\n0:00;0\n0,5;5,00E-01\n")
    (row,) = table(
        folder,
        "video;sound;region;gain;sound-at;envelope;set;seed;#notes;preset;output\n"
        'clips/beach.mp4;fire.wav;sky,ground;0,5;0:00;loudness*fäde.csv;"sound.loop=ja; region.pad=0,2";3;nice;quality;a/b.mp4\n',
    )
    request = row.edit
    assert request.mask.region == "sky,ground"
    sound = request.recipe.sound
    assert (sound.gain, sound.at, sound.loop) == (0.5, "0:00", True)
    assert sound.envelope == "loudness*0.0000s:0.0000,0.5000s:0.5000"
    assert (request.recipe.seed, request.recipe.region.pad) == (3, 0.2)
    assert request.recipe.guidance == preset_for("embedded", "quality").guidance
    assert request.output == folder / "a" / "b.mp4"


def test_options_of_an_edit_are_keys(batch, folder):
    shared = {"region": "sky", "gain": 0.5, "name": "{video}"}
    rows = [{}, {"box": [1, 2, 30, 30], "gain": 2, "output": "other"}]
    first, second = (row.edit for row in batch(video="clips/beach.mp4", **shared, rows=rows).rows)
    assert (first.mask.region, first.recipe.sound.gain) == ("sky", 0.5)
    assert (second.mask.region, second.mask.box) == (None, "1,2,30,30")
    assert second.recipe.sound.gain == 2
    assert second.output == folder / "other" / "beach.mp4"


@pytest.mark.parametrize(
    ("word", "whole"), [("WAHR", True), ("VRAI", True), ("x", True), ("FALSCH", False)]
)
def test_spreadsheets_write_true_in_their_language(folder, word, whole):
    (row,) = table(folder, f"video;sound;whole_frame\nclips/beach.mp4;self;{word}\n")
    assert row.edit.mask.whole_frame is whole


@pytest.mark.parametrize(
    ("column", "cell", "words"),
    [
        ("whole_frame", "perhaps", "whole_frame: choose true or false, got 'perhaps'"),
        ("notes", "nice", "put # before the name of a column with notes"),
        ("envelope", "none.csv", "cannot read the curve none.csv: No such file"),
        ("output", "a.mov", "a.mov: the output must end in .mp4; choose such a name"),
        ("gain", "loud", "sound.gain: not a valid number"),
    ],
)
def test_an_error_in_a_table_names_the_column(folder, column, cell, words):
    (row,) = table(folder, f"video;sound;{column}\nclips/beach.mp4;self;{cell}\n")
    assert words in str(row.problem)


def test_a_batch_may_be_moved_with_its_files(folder):
    (row,) = table(folder, "video;sound\nD:\\film\\clips\\beach.mp4;/home/me/film/fire.wav\n")
    assert row.edit.video == folder / "clips" / "beach.mp4"
    assert row.edit.sound == str(folder / "fire.wav")


def test_a_path_may_have_the_quotes_of_windows(folder):
    (row,) = table(folder, 'video;sound\n"""clips\\beach.mp4""";"""fire.wav"""\n')
    assert row.edit.video == folder / "clips" / "beach.mp4"
    assert row.edit.sound == str(folder / "fire.wav")


def test_a_row_may_have_several_sounds_each_in_its_place(batch, folder):
    more = {"sound": "rain.wav", "region": "ground", "gain": 0.5}
    (row,) = batch(video="clips/beach.mp4", region="sky", also=more).rows
    (also,) = row.edit.also
    assert (also.sound, also.mask.region) == (str(folder / "rain.wav"), "ground")
    assert (also.recipe.sound.gain, row.edit.recipe.sound.gain) == (0.5, 1)
    assert also.recipe.region.size == row.edit.recipe.region.size == 32
    (row,) = table(folder, "video;sound;also\nclips/beach.mp4;fire.wav;rain.wav\n")
    assert [more.sound for more in row.edit.also] == [str(folder / "rain.wav")]
    (row,) = batch(video="clips/beach.mp4", also={"sound": "rain.wav", "start": "1"}).rows
    assert "unknown setting start" in str(row.problem)


def test_a_recipe_of_several_sounds_does_not_lose_them(batch, folder):
    (row,) = batch(video="clips/beach.mp4", also="rain.wav").rows
    path = Record(request=row.edit).write()
    (row,) = batch(video="clips/beach.mp4", recipe=path.name).rows
    assert "holds the settings of several sounds" in str(row.problem)
    (row,) = batch(video="clips/beach.mp4", recipe=path.name, also=[]).rows
    assert row.problem is None


def test_two_columns_of_one_name_are_refused(folder):
    path = folder / "jobs.csv"
    path.write_text("video;sound;Sound\nstreet.mp4;fire.wav;rain.wav\n")
    with pytest.raises(ConfigError, match="two columns are called sound; rename one of them"):
        read_batch(path)


def test_keys_may_be_written_as_in_a_table(folder):
    path = folder / "jobs.yaml"
    path.write_text("Video: clips/*.mp4\nSOUND: fire.wav\nWhole frame: yes\nHeard-as: fire\n")
    assert [row.problem for row in read_batch(path).rows] == [None, None]
