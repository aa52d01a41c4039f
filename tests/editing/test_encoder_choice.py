"""Which edits take our trained sound encoder."""

import pytest

from soundini import load_preset
from soundini.editing.request.edit import EditRequest
from soundini.editing.request.encoder import with_encoder
from soundini.editing.request.starting import carried_over
from soundini.models.checkpoints.fetching import plan_fetch
from soundini.models.store import CLIP, OWN_SOUND_ENCODER, SOUND_HEAD


def ask(preset="pipeline", models="paper-small", **settings):
    recipe = load_preset(preset).replace(**settings)
    return EditRequest(video="a.mp4", sound="a.wav", output="b.mp4", models=models, recipe=recipe)


@pytest.mark.parametrize(
    ("asked", "chosen"),
    [
        (ask(), SOUND_HEAD),
        (ask(joint__sound_encoder=OWN_SOUND_ENCODER), OWN_SOUND_ENCODER),
        (ask("paper-cpu", "paper-cpu"), "auto"),
        (ask(models="paper-256"), "auto"),
    ],
)
def test_only_edits_by_the_small_pipeline_take_it(asked, chosen):
    recorded = with_encoder(asked, OWN_SOUND_ENCODER)
    assert recorded.recipe.joint.sound_encoder == chosen
    assert asked.is_same(recorded)


def test_fetching_the_pack_brings_only_clip():
    assert {need.entry.name for need in plan_fetch(["paper-small"]).needs} == {CLIP}


@pytest.mark.parametrize("models", ["embedded", "paper-small", "paper-256"])
def test_a_recorded_encoder_does_not_pass_to_other_models(models):
    recorded = ask(joint__sound_encoder=SOUND_HEAD).recipe
    wanted = carried_over(ask().recipe, "paper-small", models)
    assert carried_over(recorded, "paper-small", models) == wanted
