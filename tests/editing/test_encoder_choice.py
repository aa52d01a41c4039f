"""Which edits take our trained sound encoder."""

import pytest

from paper_factory import fake_whisper
from soundini import load_preset
from soundini.checkpoints.fetching import plan_fetch
from soundini.models.store import CLIP, OWN_SOUND_ENCODER, SOUND_HEAD, WHISPER, WITHOUT_WHISPER
from soundini.request.ears import with_encoder
from soundini.request.edit import EditRequest
from soundini.request.starting import FIRST_PIPELINE, carried_over


def ask(preset="pipeline", models="paper-small", **settings):
    recipe = load_preset(preset).replace(**settings)
    return EditRequest(video="a.mp4", sound="a.wav", output="b.mp4", models=models, recipe=recipe)


@pytest.mark.parametrize(
    ("asked", "chosen"),
    [
        (ask(), SOUND_HEAD),
        (ask(joint__sound_encoder=OWN_SOUND_ENCODER), OWN_SOUND_ENCODER),
        (ask(sound__second_ear=False), OWN_SOUND_ENCODER),
        (ask(effect__look=5), "auto"),
        (ask("paper-small"), "auto"),
        (ask(models="paper-256"), "auto"),
    ],
)
def test_only_new_edits_by_the_small_pipeline_take_it(asked, chosen, monkeypatch):
    fake_whisper(monkeypatch)
    recorded = with_encoder(asked, OWN_SOUND_ENCODER, notes := [])
    assert (recorded.recipe.joint.sound_encoder, notes) == (chosen, [])
    assert asked.is_same(recorded)


@pytest.mark.parametrize("name", ["auto", SOUND_HEAD])
def test_without_whisper_an_edit_says_that_it_takes_the_phrases_and_finishes_with_them(
    name, monkeypatch
):
    recorded = with_encoder(asked := ask(joint__sound_encoder=name), OWN_SOUND_ENCODER, notes := [])
    assert (recorded.recipe.joint.sound_encoder, notes) == (OWN_SOUND_ENCODER, [WITHOUT_WHISPER])
    assert asked.is_same(recorded)
    fake_whisper(monkeypatch)
    assert with_encoder(recorded, OWN_SOUND_ENCODER, []) == recorded


def test_fetching_the_pack_brings_whisper():
    assert {need.entry.name for need in plan_fetch(["paper-small"]).needs} == {CLIP, WHISPER}


@pytest.mark.parametrize("models", ["embedded", "paper-small", "paper-256"])
def test_neither_a_recorded_encoder_nor_the_old_preset_passes_to_other_models(models):
    old = {name.replace(".", "__"): value for name, value in FIRST_PIPELINE.items()}
    wanted = carried_over(ask().recipe, "paper-small", models)
    for recorded in (ask(joint__sound_encoder=SOUND_HEAD), ask(**old)):
        assert carried_over(recorded.recipe, "paper-small", models) == wanted
