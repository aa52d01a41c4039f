"""Files of the user's: what is replaced, what is found again, and what options change beside a recipe."""

import shutil
from contextlib import closing

import numpy as np
import pytest

import media_factory as make
from soundini.config.presets import override
from soundini.editing.overview import Overview
from soundini.editing.request.edit import EditRequest, MaskRequest
from soundini.editing.request.record import Record

from .conftest import QUICK, assert_refused, write_noise

pytestmark = pytest.mark.long

LEFT = "4,8,30,40"
RIGHT = "60,8,30,40"
BRIEF = ("--effect", "rain", "--end", 1)


def test_a_video_of_another_program_is_only_replaced_when_asked(draw, out):
    make.write_video(out, 2)
    before = out.read_bytes()
    code, _, err = draw()
    assert code == 2
    assert "soundini did not write it; choose another name, or replace it with --force" in err
    assert out.read_bytes() == before
    assert draw("--force")[0] == 0
    assert draw()[0] == 0  # now it is an output of soundini


@pytest.mark.parametrize(
    ("name", "command"),
    [
        ("strip.png", "preview {video} --effect rain --end 1 -o {file}"),
        ("mask.png", "mask preview {video} --box 4,8,30,40 -o {file}"),
        ("heard.png", "hear {sound} --plot {file}"),
        (
            "used.csv",
            "edit {video} --effect rain --end 1 -o {out} --curve {file}",
        ),
        (
            "used.json",
            "edit {video} --effect rain --end 1 -o {out} --curve {file}",
        ),
        (
            "work.png",
            "edit {video} --effect rain --end 1 -o {out} --preview-file {file}",
        ),
        (
            "out.recipe.json",
            "edit {video} --effect rain --end 1 -o {out}",
        ),
    ],
)
def test_no_output_replaces_a_file_of_another_program(run, video, sound, out, name, command):
    path = out.with_name(name)
    if path.suffix == ".png":
        make.write_image(path, np.zeros((4, 4), np.float32))
    else:
        path.write_text(
            '{"effect": {"amount": 0.4}}' if path.suffix == ".json" else "time,value\n0.0,1.0\n"
        )
    before = path.read_bytes()
    words = [word.format(video=video, sound=sound, out=out, file=path) for word in command.split()]
    assert_refused(run(*words), f"{path} exists, and soundini did not write it", "--force")
    assert path.read_bytes() == before
    assert run(*words, "--force")[0] == 0
    assert path.read_bytes() != before
    assert run(*words)[0] == 0  # now it is an output of soundini


def test_a_video_that_was_renamed_with_its_recipe_is_an_output_of_soundini(draw, out):
    assert draw()[0] == 0
    renamed = out.with_name("final.mp4")
    out.rename(renamed)
    out.with_suffix(".recipe.json").rename(renamed.with_suffix(".recipe.json"))
    assert draw(output=renamed)[0] == 0


def test_an_edit_and_a_layer_of_one_name_keep_their_recipes(draw, run, video, sound, out):
    assert draw("--end", 1)[0] == 0
    before = out.with_suffix(".recipe.json").read_bytes()
    layer = out.with_suffix(".mov")
    for _ in range(2):
        command = ("edit", video, "--sound", sound, "--box", RIGHT, "--layer", layer, *BRIEF)
        assert run(*command)[0] == 0
    assert out.with_suffix(".recipe.json").read_bytes() == before
    assert Record.read(layer.with_name("out.mov.recipe.json")).request.mask.box == RIGHT


def test_a_layer_does_not_take_the_recipe_of_a_video_with_its_name(draw, run, video, sound, out):
    assert draw()[0] == 0
    recipe = out.with_suffix(".recipe.json")
    before = recipe.read_bytes()
    command = ("edit", video, "--sound", sound, "--layer", out.with_suffix(""), *BRIEF)
    assert_refused(run(*command), f"{recipe} is the recipe of {out}; choose another name")
    assert recipe.read_bytes() == before


def test_files_that_moved_beside_the_recipe_are_found(draw, run, video, sound, out, tmp_path):
    assert draw()[0] == 0
    folder = tmp_path / "stick"
    folder.mkdir()
    for path in (video, sound, out.with_suffix(".recipe.json")):
        shutil.move(path, folder / path.name)
    again = folder / "again.mp4"
    code, printed, _ = run("edit", "--recipe", folder / "out.recipe.json", "-o", again)
    assert code == 0
    assert "the same bytes as recorded" in printed


def test_naming_a_sound_again_changes_that_sound_alone(run, video, tmp_path):
    sounds = [write_noise(tmp_path), make.write_sound(tmp_path / "tone.wav", make.tone(0.25))]
    both = tmp_path / "both.mp4"
    first = ("--sound", sounds[0], "--box", LEFT)
    second = ("--and", "--sound", sounds[1], "--box", RIGHT, "--gain", "0.5")
    assert run("edit", video, *first, "-o", both, *QUICK, *second, "--end", 2)[0] == 0
    moved = tmp_path / "moved.wav"
    sounds[1].rename(moved)
    again = tmp_path / "again.mp4"
    recipe = both.with_suffix(".recipe.json")
    code, _, _ = run("edit", "--recipe", recipe, "--and", "--sound", moved, "-o", again)
    assert code == 0
    assert again.read_bytes() == both.read_bytes()
    (more,) = Record.read(again.with_suffix(".recipe.json")).request.also
    assert (more.mask.box, more.recipe.sound.gain) == (RIGHT, 0.5)


@pytest.fixture
def lecture(tmp_path):
    """Twenty seconds of video, and a sound whose only burst is 12 seconds into it."""
    own = np.zeros((1, 20 * make.RATE), np.float32)
    own[:, 3 * make.RATE :][:, : 2 * make.RATE] = make.tone(2.0)
    video = make.write_video(tmp_path / "long.mp4", 200, fps=10, audio=own)
    sound = make.write_sound(
        tmp_path / "burst.wav", 0.02 * make.tone(8.0) + make.clicks(8.0, (2.0,))
    )

    def request(*settings, **fields):
        asked = {"sound": str(sound), "mask": MaskRequest(box=LEFT), "models": "debug", **fields}
        recipe = override(EditRequest.model_fields["recipe"].default, settings)
        return EditRequest(video=video, output=tmp_path / "out.mp4", recipe=recipe, **asked)

    return request


def test_a_preview_reads_only_what_is_around_the_loudest_moment(lecture, monkeypatch):
    from soundini.base.generators import finish
    from soundini.editing.files import prepare_edit, preparing_edit
    from soundini.editing.inputs import Reading

    monkeypatch.setattr("soundini.editing.request.part.QUICK_FRAMES", 100)
    request = lecture("sound.at=10s")
    (excerpt,) = Overview.of(request).around_loudest(1)
    with closing(finish(preparing_edit(request, reading=Reading(excerpt)))) as edit:
        assert len(edit.frames) < 50
        loudest = edit.frames[0] + int(edit.track.strength.argmax())
        assert loudest == pytest.approx(120, abs=1)
    with closing(prepare_edit(lecture("sound.at=10s"))) as whole:
        assert whole.track.strength.argmax() == pytest.approx(120, abs=1)


def test_the_videos_own_sound_drives_the_effect_wherever_the_other_one_starts(lecture):
    from soundini.editing.files import prepare_edit

    def strengths(*settings):
        with closing(prepare_edit(lecture(*settings, driven_by="self", end="55"))) as edit:
            return edit.track.strength

    still = strengths()
    assert still.argmax() == pytest.approx(40, abs=10)
    for settings in (["sound.at=2s"], ["sound.offset=1"], ["sound.begin=1s"], ["sound.loop=true"]):
        assert np.array_equal(strengths(*settings), still)
