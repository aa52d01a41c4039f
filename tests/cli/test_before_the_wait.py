"""What the command says or refuses before it spends minutes."""

from unittest.mock import Mock

import pytest

import media_factory as make
import paper_factory
from soundini.editing import inputs
from soundini.sound.track.passages import Passage

from .conftest import assert_refused

pytestmark = pytest.mark.long
PIPELINE = ("--preset", "pipeline")


@pytest.fixture
def ask(run, video, sound, out):
    return lambda *options: run("edit", video, "-s", sound, "-o", out, *options)


@pytest.mark.parametrize("way", [(), PIPELINE])
@pytest.mark.parametrize(
    ("option", "value"),
    [
        ("--region", "skyy"),
        ("--keep", "skyy"),
        ("--add", "gone.png"),
        ("--object", "3"),
        ("--box", "1,2"),
        ("--mask", "gone.png"),
        ("--heard-as", "fyre"),
        ("--effect", "fyre"),
    ],
)
def test_a_mistake_is_refused_before_any_model_is_loaded(ask, monkeypatch, way, option, value):
    for name in ("editing.models.embedded_pack", "editing.models._load_pack"):
        monkeypatch.setattr(f"soundini.{name}", Mock(side_effect=AssertionError))
    assert_refused(ask(*way, option, value), value)


def test_the_guesses_and_the_runner_up_come_before_the_video_is_analysed(
    ask, monkeypatch, installed
):
    monkeypatch.setenv("SOUNDINI_HOME", str(installed))
    guesses = {"sea": 0.3, "rain": 0.25, "river": 0.2}
    monkeypatch.setattr(Passage, "guesses", guesses)
    monkeypatch.setattr(Passage, "is_sure", False)
    monkeypatch.setattr("soundini.cli.job.prepare", Mock(side_effect=KeyboardInterrupt))
    _, told, _ = ask(*PIPELINE)
    _, heard, doubt, _ = told.splitlines()
    assert heard.startswith("heard")
    assert heard.count("%") == 3
    assert "(sea 30%); say what it is, such as --heard-as rain" in doubt


@pytest.mark.parametrize("region", [(), ("--object", "0.5,0.5,0.3,0.3")])
def test_only_an_exact_dry_run_follows_with_the_network(
    run, sound, out, home, tmp_path, monkeypatch, region
):
    paper_factory.import_tiny_clip(home)
    clip = make.write_video(tmp_path / "field.mp4", [make.field()] * 4)
    for module in ("scene.objects.followed", "scene.masks.objects"):
        monkeypatch.setattr(f"soundini.{module}.load_network", Mock(side_effect=KeyboardInterrupt))
    monkeypatch.setattr(inputs, "FineMattes", Mock(side_effect=AssertionError))
    asked = "edit", clip, "-s", sound, "-o", out, *PIPELINE, *region, "--dry-run"
    code, told, _ = run(*asked)
    assert code == 0
    assert "effect.figures = followed" in told
    assert run(*asked, "--exact")[0] == 130
