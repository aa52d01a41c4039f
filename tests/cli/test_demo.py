import pytest

import media_factory as make
from soundini.errors import MediaError
from soundini.media import synthetic as demo
from soundini.media.video import Video

from .conftest import assert_refused

pytestmark = pytest.mark.long


def test_demo_without_its_clip_says_what_to_install(run, tmp_path, monkeypatch):
    monkeypatch.setattr(demo, "PACKAGE", "soundini-has-no-such-clip")
    result = run("demo", "-o", tmp_path / "demo")
    assert_refused(result, 'pip install ".[demo]"', "--video")


def test_demo_on_media_of_ones_own(run, tmp_path):
    video = make.write_video(tmp_path / "own.mp4", 5)
    folder = tmp_path / "demo"
    ask = ("demo", "--video", video, "--box", "0.2,0.2,0.6,0.6", "--models", "debug", "-o", folder)
    code, told, _ = run(*ask)
    assert code == 0
    assert "SYNTHETIC" in told
    assert str(folder / "demo.mp4") in told
    names = ["before-after.png", "crackle-synthetic.wav", "demo.mp4", "demo.recipe.json"]
    assert sorted(p.name for p in folder.iterdir()) == names


def test_demo_without_a_network_ends_well_after_the_drawing(run, tmp_path, monkeypatch):
    monkeypatch.setattr("huggingface_hub.constants.HF_HUB_OFFLINE", True)
    own = ("--video", make.write_video(tmp_path / "own.mp4", 3), "--models", "debug")
    code, out, err = run("demo", *own, "--sampled", "-o", tmp_path / "demo")
    assert code == 0
    assert out.index("The result is") < out.index("are downloaded first")
    assert "the sampled edit is left out" in out + err
    assert [path.name for path in (tmp_path / "demo").glob("*.mp4")] == ["demo.mp4"]


def test_demo_adds_the_example_files_and_replaces_none(run, tmp_path, monkeypatch):
    monkeypatch.setattr("soundini.cli.job.do_edit", lambda *_, **__: None)
    monkeypatch.setattr("soundini.cli.demo._write_comparison", lambda *_: None)
    own = [tmp_path / name for name in ("street.mp4", "music.wav", "crackle-synthetic.wav")]
    for path in own:
        path.write_text("mine")
    (tmp_path / "rain.wav").symlink_to(tmp_path / "elsewhere.wav")
    (tmp_path / "a.png").mkdir()
    code, told, _ = run("demo", "-o", tmp_path)
    assert code == 0
    assert "now has street.jpg, fire.wav, thunder.wav, waves.wav, birds.wav, b.png." in told
    assert {path.read_text() for path in own} == {"mine"}
    assert not (tmp_path / "rain.wav").exists()
    assert "now has" not in run("demo", "-o", tmp_path, "--force")[1]
    assert own[0].read_text() == "mine"


def test_demo_into_a_file_is_refused(run, tmp_path):
    taken = tmp_path / "demo"
    taken.touch()
    own = ("--video", make.write_video(tmp_path / "own.mp4", 5), "--box", "0.2,0.2,0.6,0.6")
    assert_refused(run("demo", *own, "-o", taken), "demo: cannot be written to; choose another")


def test_demo_clip_is_where_the_package_says():
    try:
        info = Video(demo.demo_clip()).info
    except MediaError:
        pytest.skip("the demo extra is not installed")
    assert (info.width, info.height) == (640, 272)
    assert (info.frame_count or 0) >= int(demo.END)
