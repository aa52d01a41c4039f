"""Materials and the paper's method show what was decided or said, and their warnings are true."""

from contextlib import closing
from functools import partial

import numpy as np
import pytest
import torch

import media_factory as make
from soundini.editing.files import prepare_edit
from soundini.editing.request.edit import EditRequest, MaskRequest, preset_for
from soundini.editing.way import choose_ways
from soundini.sound.hearing.ear import Ear
from thinning import extra

pytestmark = pytest.mark.long


@pytest.fixture
def planned(installed, tmp_path, monkeypatch):
    """Plan edits by a sound that is heard as a river, and nearly as a fire."""
    monkeypatch.setenv("SOUNDINI_HOME", str(installed))

    def shares(tagger, waveform, times, window):
        row = [{"Stream": 0.55, "Fire": 0.45}.get(name, 0) for name in tagger.classes]
        return np.tile(np.float32(row), (len(times), 1))

    monkeypatch.setattr(Ear, "__call__", shares)
    video = make.write_video(tmp_path / "in.mp4", 3)
    sound = str(make.write_sound(tmp_path / "take.wav", make.tone(0.5)))

    def plan(models, **settings):
        request = EditRequest(
            video=video,
            sound=sound,
            output=tmp_path / "out.mp4",
            models=models,
            mask=MaskRequest(whole_frame=True),
            recipe=preset_for(models, "fast").replace(**settings),
        )
        with closing(prepare_edit(choose_ways(request))) as edit:
            return edit.passes[0], " ".join(map(str, edit.warnings))

    return plan


def test_the_target_has_nothing_of_a_second_guess(planned):
    by_phrases = partial(planned, "paper-small", joint__sound_encoder="soundini_audio")
    heard, warnings = by_phrases()
    river, fire = (by_phrases(sound__heard_as=said)[0] for said in ("river", "fire"))
    assert "sound.heard_as=fire; the runners-up are fire 45%" in warnings
    torch.testing.assert_close(heard.sampler.embeds, river.sampler.embeds)
    assert not torch.allclose(heard.sampler.embeds, fire.sampler.embeds)


@pytest.mark.parametrize(
    ("models", "said", "look"),
    [
        ("materials", "river", "water"),
        extra("materials", "snow", "snow"),
        ("embedded", "frog", "Frog"),
    ],
)
def test_a_material_is_what_the_sound_is_said_to_be(planned, models, said, look):
    one, warnings = planned(models, sound__heard_as=said)
    assert one.label == look
    assert "not clear" not in warnings


@pytest.mark.parametrize(
    ("models", "text", "is_warned"),
    [("paper-small", "a storm", False), ("materials", "gold", False), ("paper-cpu", "moss", True)],
)
def test_times_are_said_to_change_nothing_only_for_a_tile(planned, models, text, is_warned):
    _, warnings = planned(models, guidance__text=text, sound__times="0.05")
    assert ("changes nothing" in warnings) == is_warned
