import json
import shutil

import numpy as np
import pytest

import media_factory as make
from small_judge import SmallClip, measure_with_small_networks
from soundini.errors import ModelError
from soundini.main import main
from soundini.media.synthetic.sounds import crackle, write_wav
from soundini.models.perceptual import imagenet_classifier

from .conftest import BOX, QUICK, assert_refused, write_noise

pytestmark = pytest.mark.long

FIRE = ("--sound-class", "fire")


@pytest.fixture(autouse=True)
def _small(monkeypatch):
    measure_with_small_networks(monkeypatch)


@pytest.fixture(scope="module")
def done(tmp_path_factory):
    """An edit without audio and its recipe, with the video and the sound."""
    folder = tmp_path_factory.mktemp("edited")
    video = make.write_video(folder / "in.mp4", 6, audio=make.tone(0.25))
    (folder / "out").mkdir()
    command = ["edit", video, "-s", write_noise(folder), "--box", BOX, "-o", folder / "out/out.mp4"]
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("SOUNDINI_HOME", str(tmp_path_factory.mktemp("home")))
        assert main([*map(str, command), *QUICK, "--audio", "none"]) == 0
    return folder


@pytest.fixture
def edited(done, tmp_path):
    """A copy of the edit."""
    shutil.copytree(done, tmp_path, dirs_exist_ok=True)
    return tmp_path / "out" / "out.mp4"


def test_an_edit_is_measured_from_its_recipe(run, edited, tmp_path, monkeypatch):
    measure_with_small_networks(monkeypatch, classifier=imagenet_classifier)
    output = tmp_path / "figures.json"
    before = sorted(p.name for p in edited.parent.iterdir())
    code, printed, err = run("measure", edited, *FIRE, "--json", output)
    assert (code, err) == (0, "")
    assert sorted(p.name for p in edited.parent.iterdir()) == before
    figures = json.loads(output.read_text())
    assert len(figures["loudness"]) == len(figures["change"]) == len(figures["after"]) == 6
    assert all(0 <= p <= 1 for p in figures["before"] + figures["after"])
    assert figures["psnr_outside"] > 30  # only the codec touched it
    assert figures["region"]["pairs"] == figures["whole"]["pairs"] == 5
    assert np.mean(figures["change"]) > 0.01
    for name in ("warp error, region", "PSNR outside", "looks like fire", "peaks align"):
        assert name in printed


def test_the_clip_score_needs_clip(run, edited, monkeypatch, tmp_path):
    found = tmp_path / "figures.json"
    _, printed, _ = run("measure", edited, *FIRE, "--json", found)
    assert "none (it needs CLIP: soundini weights fetch clip_vit_b32)" in printed
    assert json.loads(found.read_text())["clip_score"] == [None, None]
    monkeypatch.setattr("soundini_lab.measure.find_clip", lambda _: SmallClip())
    _, printed, _ = run("measure", edited, *FIRE, "--json", found)
    before, after = json.loads(found.read_text())["clip_score"]
    assert before != after
    assert f"source {before:.3f}, edited {after:.3f} (the paper's" in printed


def test_a_class_may_be_called_as_the_sound_is(run, edited):
    code, printed, _ = run("measure", edited, "--sound-class", " Flames")
    assert code == 0
    assert "looks like fire" in printed
    assert "warning" not in printed
    assert_refused(run("measure", edited, "--sound-class", "fier"), "the nearest is fire")


def test_a_copy_of_the_source_changes_nothing(run, edited, video, tmp_path, monkeypatch):
    measure_with_small_networks(monkeypatch, classifier=imagenet_classifier)
    copy, found = tmp_path / "copy.mp4", tmp_path / "figures.json"
    shutil.copy(video, copy)
    recipe = edited.with_suffix(".recipe.json")
    code, printed, _ = run("measure", copy, "--recipe", recipe, *FIRE, "--json", found)
    assert code == 0
    assert "copy.mp4 is not the file that the recipe describes" in printed
    figures = json.loads(found.read_text())
    assert figures["psnr_outside"] == "inf"
    assert figures["ssim_outside"] == pytest.approx(1)
    assert figures["change"] == [0] * 6
    assert figures["after"] == figures["before"]
    assert figures["region"]["edited"] == figures["region"]["source"]
    assert figures["similarity"][0] == figures["similarity"][1]
    assert figures["follows_loudness"] == 0
    assert figures["perceptual_outside"] == figures["motion"] == 0
    assert figures["joint_score"][0] == figures["joint_score"][1]


def test_seams_are_only_shown_for_the_recorded_file(run, edit, out, video, tmp_path):
    assert edit("--audio", "none", "--set", "window.frames=4")[0] == 0
    found, recipe = tmp_path / "figures.json", out.with_suffix(".recipe.json")
    code, printed, _ = run("measure", out, *FIRE, "--json", found)
    assert code == 0
    recorded = json.loads(recipe.read_text())["seams"]
    assert json.loads(found.read_text())["seams"] == recorded
    assert recorded["ratio"] == recorded["border"] / recorded["elsewhere"]
    assert f"ratio {recorded['ratio']:.2f} (grey levels, before encoding" in printed
    code, printed, _ = run("measure", video, "--recipe", recipe, *FIRE, "--json", found)
    assert code == 0
    assert "seams" not in printed
    assert json.loads(found.read_text())["seams"] is None


def test_a_changing_sound_has_a_figure_for_its_turn(run, edited, tmp_path):
    found = tmp_path / "figures.json"
    code, printed, _ = run("measure", edited, "--sound-class", "fire-to-rain", "--json", found)
    assert code == 0
    assert "follows the turn" in printed
    figures = json.loads(found.read_text())
    assert len(figures["turn"]) == 6
    assert all(abs(t) <= p for t, p in zip(figures["turn"], figures["after"], strict=True))
    assert -1 <= figures["follows_turn"] <= 1
    assert_refused(
        run("measure", edited, "--sound-class", "fire-to-bees"), "there is no sound 'bees'"
    )


def test_a_sampled_edit_is_measured_without_its_prior_and_also_without_clip(
    run, video, out, installed, monkeypatch, tmp_path
):
    def refused(*_):
        raise AssertionError("measuring needs no prior")

    def measured():
        code, printed, err = run("measure", out, "--json", tmp_path / "figures.json")
        assert (code, err) == (0, "")
        return printed, json.loads((tmp_path / "figures.json").read_text())

    write_wav(sound := tmp_path / "fire.wav", crackle(1.0))
    few = ("sampling.steps=2", "region.size=32", "guidance.augment.views=1")
    with monkeypatch.context() as patch:
        patch.setenv("SOUNDINI_HOME", str(installed))
        words = [word for setting in few for word in ("--set", setting)]
        assert run("edit", video, "-s", sound, "-o", out, "--preset", "pipeline", *words)[0] == 0
        patch.setattr("soundini.models.packs.networks.load_denoiser", refused)
        printed, with_clip = measured()
    assert "joint space" in printed
    printed, without = measured()
    assert "joint space" not in printed
    assert without["change"] == with_clip["change"], "the region is the same"
    assert without["sound"] == with_clip["sound"] == "fire"


@pytest.mark.parametrize("way", [("--preset", "fast"), ("--effect", "gold")])
def test_an_instant_edit_has_no_joint_space_and_only_its_clip_score_needs_clip(
    run, video, out, installed, monkeypatch, tmp_path, way
):
    write_wav(sound := tmp_path / "fire.wav", crackle(1.0))
    assert run("edit", video, "-s", sound, "--box", BOX, *way, "-o", out)[0] == 0
    found = tmp_path / "figures.json"
    code, printed, err = run("measure", out, "--json", found)
    assert (code, err) == (0, "")
    assert "looks like fire" in printed
    assert "joint space" not in printed
    figures = json.loads(found.read_text())
    assert figures["joint_score"] == figures["clip_score"] == [None, None]
    assert np.mean(figures["change"]) > 0.01
    monkeypatch.setenv("SOUNDINI_HOME", str(installed))
    assert run("measure", out, "--json", found)[0] == 0
    assert None not in json.loads(found.read_text())["clip_score"]


def test_the_wrong_files_are_refused_in_one_line(run, edited, video, sound, tmp_path):
    recipe = ("--recipe", edited.with_suffix(".recipe.json"))
    short = make.write_video(tmp_path / "short.mp4", 4)
    assert_refused(run("measure", short, *recipe, *FIRE), "4 frames, but its recipe edits 6")
    long = make.write_video(tmp_path / "long.mp4", 9)
    assert_refused(run("measure", long, *recipe, *FIRE), "recipe edits 6")
    small = make.write_video(tmp_path / "small.mp4", 6, size=(32, 48))
    assert_refused(run("measure", small, *recipe, *FIRE), "48x32")
    assert_refused(run("measure", video, *FIRE), "in.recipe.json")
    assert_refused(run("measure", sound, *recipe, *FIRE), "noise.wav")
    assert_refused(run("measure", edited, "--sound-class", "bees"), "there is no sound 'bees'")


def test_a_recipe_without_a_video_is_refused(run, edited, tmp_path):
    plain = tmp_path / "plain.json"
    plain.write_text("{}")
    assert_refused(run("measure", edited, "--recipe", plain), "names no video")


def test_without_a_judge_the_other_figures_are_measured(run, edited, monkeypatch, tmp_path):
    def missing(**_):
        raise ModelError("the judge is missing")

    monkeypatch.setattr("soundini_lab.judge.Judge.from_pretrained", missing)
    output = tmp_path / "figures.json"
    code, printed, err = run("measure", edited, *FIRE, "--json", output)
    assert (code, err) == (0, "")
    assert "the judge is missing" in printed
    assert "looks like" not in printed
    assert "PSNR outside" in printed
    figures = json.loads(output.read_text())
    assert figures["probability"] == [None, None]
    assert figures["after"] == [None] * 6


def test_an_edit_with_two_sounds_is_measured_in_both_places(run, tmp_path):
    video = make.write_video(tmp_path / "in.mp4", 6)
    sound = write_noise(tmp_path)
    out = tmp_path / "both.mp4"
    first = ("--sound", sound, "--box", "4,8,30,40")
    second = ("--and", "--sound", sound, "--box", "60,8,30,40")
    assert run("edit", video, *QUICK, *first, *second, "--audio", "none", "-o", out)[0] == 0
    output = tmp_path / "figures.json"
    classes = ("--sound-class", "fire,rain")
    code, printed, err = run("measure", out, *classes, "--json", output)
    assert (code, err) == (0, "")
    assert "looks like fire" in printed
    assert "looks like rain" in printed
    figures = json.loads(output.read_text())
    (other,) = figures["also"]
    assert figures["psnr_outside"] == other["psnr_outside"] > 30  # only the codec changed it
    assert min(np.mean(figures["change"]), np.mean(other["change"])) > 0.01
    assert figures["change"] != other["change"]
    assert run("measure", out, *FIRE)[0] == 0
    assert_refused(run("measure", out, "--sound-class", "fire,rain,sea"), "with 2 sounds")
