import hashlib
import json
import re

import numpy as np
import pytest
from PIL import Image

import media_factory as make
from soundini.cli import progress
from soundini.media.sound import load_sound
from soundini.media.video import Video
from soundini.sampling.pipeline.footprint import Footprint

from .conftest import QUICK, RAIN, assert_refused

pytestmark = pytest.mark.long


def frames_of(path):
    with Video(path) as reader:
        return np.stack([f.rgb for f in reader.frames()])


def sha(path):
    return hashlib.sha256(path.read_bytes()).hexdigest()


def recipe_beside(path):
    return json.loads(path.with_suffix(".recipe.json").read_text())


def test_edit_writes_a_video_and_its_recipe_and_nothing_else(edit, video, out):
    code, told, err = edit()
    assert (code, err) == (0, "")
    assert told.startswith("way         the paper's method; models: debug\n")
    assert sorted(p.name for p in out.parent.iterdir()) == ["out.mp4", "out.recipe.json"]
    before, after = frames_of(video), frames_of(out)
    assert after.shape == before.shape
    change = np.abs(after.astype(int) - before).mean((0, 3))
    assert change[20:44, 32:56].mean() > 5 * change[:, 76:].mean()
    assert f"output      {out} (6 frames)" in told
    for word in ("recipe", "seconds", "losses", "step 3/3", "left"):
        assert word in told


def test_an_edit_that_only_draws_reports_no_sampling(draw):
    code, printed, _ = draw()
    assert code == 0
    assert printed.startswith("way         an effect, drawn; models: embedded\n")
    assert re.search(r"^seconds +[\d.]+$", printed, re.MULTILINE)


def test_a_sound_that_ends_early_is_told_of_once(draw, tmp_path):
    video = make.write_video(tmp_path / "long.mp4", 6, fps=4)
    begun, _, ended = draw(video=video)[1].partition("\noutput ")
    assert ", and ends after 0.5 s" in begun
    assert "warning     nothing is heard after 0.5 s of 1.5 s" in begun
    assert "nothing is heard after" not in ended
    driver = make.write_sound(tmp_path / "driver.wav", make.tone(1.5))
    code, told, _ = draw("--driven-by", driver, "--dry-run", video=video)
    assert code == 0
    assert "nothing is heard after" not in told  # the effect follows the driver to its end


def test_long_masks_tell_how_far_they_are(draw, monkeypatch):
    monkeypatch.setattr(progress, "_SECONDS_BETWEEN_LINES", 0)
    code, told, _ = draw("--track", "--dry-run")
    assert code == 0
    assert [line for line in told.splitlines() if line.startswith("mask ")] == [
        f"mask {i + 1}/6" for i in range(6)
    ]


def test_flags_presets_and_settings_meet_in_the_recipe(asked):
    request = asked(
        *("--seed", "7", "--envelope", "off", "--noise", "warped", "--audio", "none"),
        *("--track", "--dilate", "2", "--feather", "0.2", "--set", "sampling.eta=0.5"),
        *("--set", "window.frames=4"),
    )
    recipe = request.recipe.model_dump()
    assert recipe["seed"] == 7
    assert recipe["sound"]["envelope"] == "off"
    assert recipe["sampling"]["noise"] == "warped"
    assert recipe["sampling"]["eta"] == 0.5
    assert recipe["output"]["audio"] == "none"
    assert recipe["region"] | {"track": True, "dilate": 2, "feather": 0.2} == recipe["region"]


def test_recipe_makes_the_same_bytes_again_and_gives_way_to_what_is_said_besides(
    edit, run, out, tmp_path
):
    assert edit("--seed", "3", "--audio", "mix")[0] == 0
    again = tmp_path / "again.mp4"
    code, told, _ = run("edit", "--recipe", out.with_suffix(".recipe.json"), "-o", again)
    assert code == 0
    np.testing.assert_array_equal(frames_of(again), frames_of(out))
    assert sha(again) == sha(out) == recipe_beside(out)["output"]["sha256"]
    assert "the same bytes as recorded" in told

    recipe = out.with_suffix(".recipe.json")
    code, told, _ = run("edit", "--recipe", recipe, "-o", again, "--seed", "4", "--end", "1")
    assert code == 0
    assert len(frames_of(again)) == 1
    assert recipe_beside(again)["request"]["recipe"]["seed"] == 4
    assert "as recorded" not in told


def test_memory_chooses_windows_and_the_recipe_says_which(edit, run, out, tmp_path, monkeypatch):
    held = Footprint(
        network=30_000_000,
        network_recomputed=0,
        working=30_000_000,
        losses=10_000_000,
        offloaded=0,
    )
    with monkeypatch.context() as patch:
        patch.setattr("soundini.sampling.cost.footprint", lambda *_, **__: held)
        patch.setattr("soundini.editing.cost.used_bytes", lambda _: 100_000_000)
        code, told, _ = edit("--memory", "201MB", "--set", "guidance.smooth=0")
        assert code == 0
        assert "6 frames in 3 windows" in told
        assert_refused(edit("--memory", "150MB"), "at the least, more than 150MB", "--memory")
    recipe = recipe_beside(out)["request"]["recipe"]
    assert (recipe["window"]["frames"], recipe["compute"]["chunk"]) == (5, 1)
    assert recipe["compute"]["memory"] == ""
    again = tmp_path / "again.mp4"
    code, told, _ = run("edit", "--recipe", out.with_suffix(".recipe.json"), "-o", again)
    assert code == 0
    assert "the same bytes as recorded" in told


def test_memory_is_counted(edit):
    assert_refused(edit("--memory", "1MB"), "MiB at the least, more than 1MB")
    code, told, _ = edit("--memory", "100GB", "--dry-run")
    assert code == 0
    assert "windows      1," in told


def test_recipe_is_understood_from_anywhere_and_names_an_input_that_has_changed(
    run, tmp_path, monkeypatch
):
    """Paths are kept as seen from the recipe: a folder that is moved whole still works."""
    home, moved = tmp_path / "home", tmp_path / "moved"
    (home / "out").mkdir(parents=True)
    make.write_video(home / "in.mp4", 6)
    make.write_sound(home / "tone.wav", make.tone(0.5))
    for name in "ab":
        make.write_image(home / f"{name}.png", make.disc_mask())
    monkeypatch.chdir(home)
    asked = ("in.mp4", "--sound", "tone.wav", "--mask", "0=a.png", "--mask", "3=b.png")
    assert run("edit", *asked, "-o", "out/out.mp4", "--effect", "rain")[0] == 0
    home.rename(moved)
    monkeypatch.chdir(tmp_path)
    code, told, _ = run("edit", "--recipe", "moved/out/out.recipe.json", "-o", "again.mp4")
    assert code == 0
    assert "the same bytes as recorded" in told
    assert "another file" not in told
    make.write_sound(moved / "tone.wav", make.tone(0.5, 200))
    code, told, _ = run("edit", "--recipe", "moved/out/out.recipe.json", "-o", "again.mp4")
    assert code == 0
    assert told.startswith("warning     tone.wav is another file than the recipe was made with")
    for command in (("edit", "--dry-run", "-o", "x.mp4"), ("preview", "-o", "x.png")):
        assert "another file" in run(*command, "--recipe", "moved/out/out.recipe.json")[1]


def test_plain_recipe_file_needs_the_rest_of_the_command(asked, tmp_path):
    plain = tmp_path / "mine.json"
    plain.write_text('{"seed": 11}')
    assert asked("--recipe", plain).recipe.seed == 11


def test_recipe_that_is_none(edit, tmp_path):
    broken = tmp_path / "broken.json"
    broken.write_text("{")
    assert_refused(edit("--recipe", broken), "broken.json")


@pytest.mark.parametrize("mode", ["guide", "source", "mix", "none"])
def test_audio(draw, out, mode):
    assert draw("--audio", mode, "--amount", 0)[0] == 0
    assert Video(out).info.has_audio == (mode != "none")
    if mode != "none":
        assert load_sound(out).duration == pytest.approx(0.25, abs=0.05)


def test_source_without_sound_is_a_warning(draw, out, tmp_path):
    mute = make.write_video(tmp_path / "mute.mp4", 2)
    code, told, _ = draw("--audio", "source", video=mute)
    assert code == 0
    assert re.search("warning .*mute.mp4", told)
    assert not Video(out).info.has_audio


def test_sound_of_the_video_itself(planned, video):
    heard = planned(*RAIN, sound="self").track.sound.samples[0]
    own = load_sound(video).samples[0, : len(heard)]
    assert np.corrcoef(heard[: len(own)], own)[0, 1] > 0.99


@pytest.mark.parametrize(
    ("part", "kept"),
    [
        (("--start", "4"), [4, 5]),
        (("--start", "0.0834s", "--end", "9s"), [3, 4, 5]),
        (("--end", "0.125s"), [0, 1, 2]),
    ],
)
def test_part(planned, part, kept):
    assert [*planned(*RAIN, *part).frames] == kept


def test_the_output_has_the_frames_of_its_part(draw, video, out):
    assert draw("--start", "2", "--end", "5", "--set", "output.crf=0")[0] == 0
    before, after = frames_of(video)[2:5], frames_of(out)
    assert after.shape == before.shape
    assert np.abs(after[:, :, 80:].astype(int) - before[:, :, 80:]).mean() < 2


@pytest.mark.parametrize(
    "kind", ["still", "video", "folder", "keyframes", "ellipse", "polygon", "all"]
)
def test_each_kind_of_mask_marks_its_pixels(planned, tmp_path, kind):
    rows, columns = np.mgrid[:64, :96] + 0.5
    oval = ((columns - 30) / 20) ** 2 + ((rows - 40) / 12) ** 2 < 1
    still = make.write_image(tmp_path / "mask.png", np.float32(oval))
    (tmp_path / "masks").mkdir()
    moving = [np.roll(oval, 6 * frame, 1) for frame in range(6)]
    for frame, mask in enumerate(moving):
        make.write_image(tmp_path / f"masks/{frame}.png", np.float32(mask))
    white = [np.uint8(mask * 255)[..., None].repeat(3, -1) for mask in moving]
    flags, expected = {
        "still": (("--mask", still), [oval] * 6),
        "video": (("--mask", make.write_video(tmp_path / "mask.mp4", white)), moving),
        "folder": (("--mask", tmp_path / "masks"), moving),
        "keyframes": (("-m", f"0={still}", "-m", f"5={tmp_path}/masks/5.png", "--track"), moving),
        "ellipse": (("--ellipse", "30,40,20,12"), [oval] * 6),
        "polygon": (
            ("--polygon", "20,10,70,10,20,60"),
            [(columns > 20) & (rows > 10) & (rows + columns < 80)] * 6,
        ),
        "all": (("--whole-frame",), [rows > 0] * 6),
    }[kind]
    masks = planned("--effect", "rain", "--feather", 0, *flags).passes[0].region.masks
    for frame in (0, 5):
        marked = masks[frame] > 0.5
        assert (marked & expected[frame]).sum() > 0.9 * (marked | expected[frame]).sum()


def test_preview_file_shows_the_work(edit, tmp_path, out):
    live = tmp_path / "live.png"
    assert edit("--preview-file", live)[0] == 0
    with Image.open(live) as picture:
        assert picture.size == (32, 32)
    assert [p.name for p in tmp_path.glob("*.part*")] == []


def test_dry_run_says_much_and_writes_nothing(edit, out, tmp_path):
    before = sorted(tmp_path.rglob("*"))
    code, told, err = edit("--dry-run")
    assert (code, err) == (0, "")
    assert sorted(tmp_path.rglob("*")) == before
    for word in ("sampling.steps = 3", "6 (0 to 5", "windows      1", "32x32", "in all", "MiB"):
        assert word in told


def test_stride_samples_some_frames_and_edits_every_frame(edit, video, out):
    code, told, err = edit("--stride", "3", "--dry-run")
    assert (code, err) == (0, "")
    assert "sampled      3 of 6 frames" in told  # 0, 3 and the last
    assert "3 steps, 9 passes of the network in all" in told
    code, told, err = edit("--stride", "3", "--set", "sound.envelope=off")
    assert (code, err) == (0, "")
    assert recipe_beside(out)["request"]["recipe"]["window"]["stride"] == 3
    change = np.abs(frames_of(out).astype(int) - frames_of(video))
    assert (change[:, 20:44, 32:56].mean((1, 2, 3)) > 5 * change[:, :, 76:].mean()).all()


def test_dry_run_counts_one_picture_for_all_frames_where_the_method_edits_one(edit):
    code, told, _ = edit("--dry-run", "--method", "layered-atlases")
    assert code == 0
    assert "3 steps, 3 passes of the network in all" in told


def test_preview_is_a_strip_of_source_over_edit(run, video, sound, tmp_path):
    strip = tmp_path / "strip.png"
    for frames, wide in (("1", 96), ("8", 6 * 96 + 5 * 4)):
        ask = ("preview", video, "-s", sound, "--box", "24,12,40,40", "--frames", frames)
        code, told, _ = run(*ask, "-o", strip, *QUICK)
        assert code == 0
        assert "strip.png" in told
        with Image.open(strip) as picture:
            assert picture.size == (wide, 2 * 64 + 4)
            pixels = np.asarray(picture).astype(int)
        assert np.abs(pixels[20:44, 32:56] - pixels[88:112, 32:56]).mean() > 2
    assert [p.name for p in tmp_path.iterdir() if p.suffix in (".json", ".part")] == []


def test_mask_preview_tints_the_mask(run, video, tmp_path):
    picture = tmp_path / "overlay.png"
    code, told, _ = run(
        "mask", "preview", video, "--box", "24,12,40,40", "-o", picture, "--frames", 2
    )
    assert code == 0
    assert "frame 1, 4" in told
    with Image.open(picture) as image:
        assert image.size == (2 * 96 + 4, 64)
        pixels = np.asarray(image).astype(int)
    inside, outside = pixels[20:44, 32:56].mean((0, 1)), pixels[:, 76:96].mean((0, 1))
    assert inside[0] - inside[2] > 40 > abs(outside[0] - outside[2])


def test_mask_preview_refuses_what_an_edit_refuses(run, video, tmp_path):
    picture = tmp_path / "overlay.png"
    assert_refused(run("mask", "preview", video, "-o", picture), "--box")
    wrong = make.write_image(tmp_path / "mask.png", np.ones((8, 8), np.float32))
    assert_refused(run("mask", "preview", video, "--mask", wrong, "-o", picture), "8x8")
    assert_refused(run("mask", "preview", video, "--whole-frame", "-o", tmp_path / "a.gif"), ".png")
    assert not picture.exists()


def test_blended_diffusion_samples_as_many_candidates_as_it_is_told(edit, out):
    code, told, _ = edit("--method", "blended-diffusion", "--set", "blended.candidates=2")
    assert code == 0
    assert "step 6/6" in told
    recipe = recipe_beside(out)["request"]["recipe"]
    assert (recipe["method"], recipe["blended"]) == ("blended-diffusion", {"candidates": 2})


def test_a_layer_is_written_beside_the_video_or_instead_of_it(run, draw, out):
    code, told, err = draw("--layer", out.with_name("fire.webm"))
    assert (code, err) == (0, "")
    assert f"layer       {out.with_name('fire.webm')}" in told
    names = {"out.mp4", "out.recipe.json", "fire.webm"}
    assert {path.name for path in out.parent.iterdir()} == names
    alone = ("edit", "--recipe", out.with_suffix(".recipe.json"), "--layer", out.parent / "fire")
    code, told, err = run(*alone)
    assert (code, err) == (0, "")
    assert {p.name for p in out.parent.iterdir()} == names | {"fire", "fire.recipe.json"}
    assert len(list((out.parent / "fire").iterdir())) == 6
    code, told, _ = run(
        "edit", "--recipe", out.parent / "fire.recipe.json", "--layer", out.parent / "fire"
    )
    assert code == 0
    assert "the same bytes as recorded" in told


def test_another_sound_says_how_strong_the_effect_is(draw, out, tmp_path):
    swell = make.tone(0.3) * np.linspace(0, 1, round(0.3 * make.RATE), dtype=np.float32)
    driver = make.write_sound(tmp_path / "swell.wav", swell)
    curve = out.with_name("curve.csv")
    code, _, err = draw("--driven-by", driver, "--curve", curve, "--set", "sound.attack=0")
    assert (code, err) == (0, "")
    head, *rows = curve.read_text().split()
    assert head == "time,value,sound_time"
    values = [float(row.split(",")[1]) for row in rows]
    assert len(values) == 6
    assert values == sorted(values)
    assert values[0] < 0.5 < values[-1]
    assert str(driver.name) in "".join(recipe_beside(out)["inputs"])
    assert_refused(draw("--driven-by", driver, "--offset", "5"), f"the effect follows {driver}")


@pytest.mark.parametrize("option", ["--envelope", "--set"])
def test_a_curve_from_a_file_is_the_same_by_each_option(asked, tmp_path, option):
    curve = tmp_path / "fäde.csv"
    curve.write_text("time,value\n0,0.5\n1,0.5\n")
    name = str(curve) if option == "--envelope" else f"sound.envelope={curve}"
    assert asked(option, name).recipe.sound.envelope == "0.0000s:0.5000,1.0000s:0.5000"


def test_options_of_the_whole_video_may_stand_behind_any_sound(asked):
    more = ("--and", "-s", "other.wav", "--gain", "0.5", "--audio", "none", "--end", "5")
    request = asked("--gain", "2", *QUICK, *more)
    first, second = request.recipes
    assert (request.end, first.output.audio) == ("5", "none")
    assert (first.sound.gain, second.sound.gain, second.region.size) == (2, 0.5, 32)


def test_each_of_several_sounds_has_its_line_and_its_curve(draw, run, out, tmp_path):
    other = make.write_sound(tmp_path / "other.wav", make.tone(0.5, 900))
    more = ("--and", "-s", other, "--effect", "snow", "--box", "0.7,0.2,0.2,0.6", "--sound-at")
    curve = tmp_path / "used.csv"
    code, told, _ = draw(*more, "0:00.1", "--curve", curve)
    assert (code, told.count("the effect is ")) == (0, 2)
    assert f"{other}: the sound" in told
    again = run("edit", "--recipe", out.with_suffix(".recipe.json"), "-o", tmp_path / "again.mp4")
    assert "the same bytes as recorded" in again[1]
    first, second = (path.read_text() for path in (curve, tmp_path / "used-2.csv"))
    assert first.split()[1].startswith("0.0,1.0,")
    assert second.split()[1].startswith("0.0,0.0,")
    recipe = out.with_name("b.recipe.json")
    assert_refused(
        draw("--curve", recipe, output=out.with_name("b.mp4")), "another file of this edit"
    )
    result = draw(*more, "0:05", output=out.with_name("later.mp4"))
    assert_refused(result, "nothing is heard along the part", f"the sound is {other}")


def test_a_further_sound_is_named(edit, run):
    assert_refused(edit("--and", "--box", "0,0,9,9"), "name a sound after --and")
    assert_refused(edit("--and", "-s", "a.wav", "--preset", "quality"), "before the first --and")
    assert_refused(run("doctor", "--and"), "soundini edit and soundini preview")
