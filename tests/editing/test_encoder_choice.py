"""Which edits take our trained sound encoder."""

import pytest

from soundini import load_preset
from soundini.checkpoints.fetching import plan_fetch
from soundini.models.store import CLIP, OWN_SOUND_ENCODER, SOUND_HEAD
from soundini.request.edit import EditRequest
from soundini.request.encoder import with_encoder
from soundini.request.starting import FIRST_PIPELINE, carried_over


def ask(preset="pipeline", models="paper-small", **settings):
    recipe = load_preset(preset).replace(**settings)
    return EditRequest(video="a.mp4", sound="a.wav", output="b.mp4", models=models, recipe=recipe)


@pytest.mark.parametrize(
    ("asked", "chosen"),
    [
        (ask(), SOUND_HEAD),
        (ask(joint__sound_encoder=OWN_SOUND_ENCODER), OWN_SOUND_ENCODER),
        (ask(sound__second_ear=False), SOUND_HEAD),
        (ask(effect__look=5), "auto"),
        (ask("paper-small"), "auto"),
        (ask(models="paper-256"), "auto"),
    ],
)
def test_only_new_edits_by_the_small_pipeline_take_it(asked, chosen):
    recorded = with_encoder(asked, OWN_SOUND_ENCODER)
    assert recorded.recipe.joint.sound_encoder == chosen
    assert asked.is_same(recorded)


@pytest.mark.parametrize("name", ["auto", SOUND_HEAD])
def test_an_older_edit_that_lacked_whisper_counts_as_done_and_keeps_its_phrases(name):
    recorded = ask(joint__sound_encoder=OWN_SOUND_ENCODER, sound__second_ear=False)
    assert ask(joint__sound_encoder=name).is_same(recorded)
    assert with_encoder(recorded, OWN_SOUND_ENCODER) == recorded


def test_fetching_the_pack_brings_only_clip():
    assert {need.entry.name for need in plan_fetch(["paper-small"]).needs} == {CLIP}


@pytest.mark.parametrize("models", ["embedded", "paper-small", "paper-256"])
def test_neither_a_recorded_encoder_nor_the_old_preset_passes_to_other_models(models):
    old = {name.replace(".", "__"): value for name, value in FIRST_PIPELINE.items()}
    earlier = (ask(effect__look=n) for n in range(6, ask().recipe.effect.look))
    wanted = carried_over(ask().recipe, "paper-small", models)
    for recorded in (ask(joint__sound_encoder=SOUND_HEAD), ask(**old), *earlier):
        assert carried_over(recorded.recipe, "paper-small", models) == wanted
