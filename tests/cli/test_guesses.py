"""In a terminal, an unsure ear asks before minutes are spent on its guess."""

import sys

import numpy as np
import pytest

import media_factory as make
from soundini import load_preset
from soundini.cli.guesses import confirm_guesses
from soundini.editing.request.edit import EditRequest
from soundini.media.synthetic.sounds import crackle, surf
from soundini.sound.track.passages import Passage


@pytest.fixture
def ask(tmp_path, monkeypatch, capsys):
    """Hear a fire and then a sea, of which some are unsure. Return ``heard_as``, and what was printed."""
    parts = [each.samples / each.samples.std() / 20 for each in (crackle(4.0), surf(6.0))]
    request = EditRequest(
        video=make.write_video(tmp_path / "in.mp4", 40, fps=4),
        sound=str(make.write_sound(tmp_path / "a.wav", np.hstack(parts), 44_100)),
        output=tmp_path / "out.mp4",
        recipe=load_preset("pipeline"),
        models="paper-small",
    )

    def call(*answers, unsure=("sea",), is_terminal=True):
        left = list(answers)
        monkeypatch.setattr(Passage, "is_sure", property(lambda self: self.effect not in unsure))
        monkeypatch.setattr("builtins.input", lambda _: left.pop(0))
        for stream in (sys.stdin, sys.stdout):
            monkeypatch.setattr(stream, "isatty", lambda: is_terminal, raising=False)
        answered, _, reading = confirm_guesses(request)
        assert not left
        assert bool(reading) == (answered == request)
        return answered.recipe.sound.heard_as, "".join(capsys.readouterr())

    return call


def test_an_answer_changes_only_its_passage(ask):
    heard_as, printed = ask("77", "rain")
    first, second = (part.split("s:") for part in heard_as.split(","))
    assert first[1] in ("fire", "crackle")
    assert (float(second[0]), second[1]) == (pytest.approx(4, abs=0.6), "rain")
    assert "  1  sea" in printed
    assert "warning" not in printed


def test_the_guess_is_the_default(ask):
    assert ask("")[0] == ""


def test_nobody_is_asked_without_a_doubt_or_a_terminal(ask):
    assert "not clear" not in ask(unsure=())[1]
    heard_as, printed = ask(is_terminal=False)
    assert not heard_as
    assert "warning" in printed
