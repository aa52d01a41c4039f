"""Files by the names that people give them, and that other systems wrote."""

import json
import os
import unicodedata

import pytest

import media_factory as make
from soundini.editing.request.edit import EditRequest, MaskRequest
from soundini.editing.request.paths import find_named
from soundini.editing.request.record import Record, read_request

ACCENT = "caf\N{LATIN SMALL LETTER E WITH ACUTE}"


def ask(video, sound, *masks):
    return EditRequest(
        video=video, sound=str(sound), output="out.mp4", mask=MaskRequest(paths=tuple(masks))
    )


@pytest.mark.parametrize("name", ["a.mp4", "./a.mp4", "folder/../a.mp4", "link.mp4"])
def test_the_video_named_as_its_own_sound_is_self(tmp_path, monkeypatch, name):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "a.mp4").touch()
    (tmp_path / "b.mp4").touch()
    (tmp_path / "folder").mkdir()
    (tmp_path / "link.mp4").symlink_to("a.mp4")
    assert ask("a.mp4", name).sound == ask(tmp_path / "a.mp4", name).sound == "self"
    assert ask("b.mp4", name).sound == name


@pytest.mark.parametrize(("there", "typed"), [("NFD", "NFC"), ("NFC", "NFD")])
def test_accents_may_be_letters_of_their_own(tmp_path, there, typed):
    folder = tmp_path / unicodedata.normalize(there, f"{ACCENT} {ACCENT}")
    folder.mkdir()
    for suffix in (".mp4", ".wav", ".png"):
        (folder / unicodedata.normalize(there, ACCENT + suffix)).touch()
    named = f"{tmp_path}/{unicodedata.normalize(typed, f'{ACCENT} {ACCENT}/{ACCENT}')}"
    request = ask(f"{named}.mp4", f"{named}.wav", f"3={named}.png")
    assert all(path.is_file() for path in request.inputs)
    assert ask(f"{named}.avi", "self").video.name.endswith(".avi")


def test_recipes_name_files_as_every_system_does(tmp_path):
    (tmp_path / "clips").mkdir()
    video = make.write_video(tmp_path / "clips" / "a.mp4", 2)
    request = ask(video, "self", f"0={video}").model_copy(update={"output": tmp_path / "out.mp4"})
    path = Record(request=request, inputs={str(video): "0"}).write()
    assert '"clips/a.mp4"' in path.read_text()
    path.write_text(path.read_text().replace("clips/a.mp4", json.dumps("clips\\a.mp4")[1:-1]))
    settings = read_request(path)
    assert settings["video"] == str(video)
    assert settings["mask"]["paths"] == [f"0={video}"]


@pytest.mark.parametrize(
    "name", ["D:\\film\\clips\\a.mp4", "/home/me/film/clips/a.mp4", "../clips/a.mp4"]
)
@pytest.mark.parametrize("recipes", [".", "edits"])
def test_files_of_a_project_that_was_moved_are_found(tmp_path, name, recipes):
    (tmp_path / "clips").mkdir()
    (tmp_path / "clips" / "a.mp4").touch()
    (tmp_path / recipes).mkdir(exist_ok=True)
    assert find_named(tmp_path / recipes, name) == str(tmp_path / "clips" / "a.mp4")
    assert find_named(tmp_path / recipes, "b.mp4") == str(tmp_path / recipes / "b.mp4")


def test_a_path_may_begin_at_home_or_be_an_address(tmp_path, monkeypatch):
    monkeypatch.setenv("USERPROFILE" if os.name == "nt" else "HOME", str(tmp_path))
    video = tmp_path / "a b.mp4"
    video.touch()
    address = video.as_uri()
    assert "%20" in address
    assert ask("~/a b.mp4", address).video == ask(address, "x.wav").video == video


def test_an_output_is_not_searched_elsewhere(tmp_path):
    video = make.write_video(tmp_path / "a.mp4", 2)
    (tmp_path / "edits").mkdir()
    (tmp_path / "out.mp4").touch()
    output = tmp_path / "edits" / "out.mp4"
    path = Record(request=ask(video, "self").model_copy(update={"output": output})).write()
    assert read_request(path)["output"] == str(output)
