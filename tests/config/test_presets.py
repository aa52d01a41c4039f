import json

import pytest

from soundini.config.presets import (
    differing,
    load_preset,
    override,
    preset_names,
    preset_of,
    recipe_from,
)
from soundini.config.recipe import Recipe
from soundini.config.section import setting_names
from soundini.errors import ConfigError


def test_the_presets_load():
    for name in preset_names():
        assert isinstance(load_preset(name), Recipe)


def test_fast_has_the_defaults_but_chooses_whether_to_sample():
    assert load_preset("fast") == Recipe(method="auto")


@pytest.mark.parametrize(
    ("name", "side"), [("paper-256", 256), ("paper-512", 512), ("paper-512-uncond", 512)]
)
def test_the_presets_of_the_packs_of_the_paper_are_the_papers_at_their_size(name, side):
    paper, preset = load_preset("paper"), load_preset(name)
    assert preset_of(name) == name
    assert preset.region.size == side
    assert (preset.sampling, preset.guidance) == (paper.sampling, paper.guidance)
    assert preset.guidance.lambda_text == preset.guidance.lambda_sound
    compute = preset.compute
    assert (compute.chunk, compute.checkpoint, compute.offload) == ("auto", "auto", "auto")
    # the leanest, where nothing has been chosen
    assert (compute.frames_at_once, compute.recomputes, compute.offloads) == (1, True, True)


@pytest.mark.parametrize("models", [None, "embedded", "materials", "debug"])
def test_models_without_a_preset_of_their_own_take_fast(models):
    assert preset_of(models) == "fast"


@pytest.mark.parametrize("models", ["paper-small", "a/folder"])
def test_the_small_pack_and_folders_take_the_pipeline(models):
    assert preset_of(models) == "pipeline"
    assert differing(load_preset("paper-small"), load_preset("pipeline")) == {}


def test_a_stride_counts_in_place_of_the_rate_unless_both_are_given():
    pipeline = load_preset("pipeline")
    assert pipeline.replace(window__stride=3).window.rate == 0 < pipeline.window.rate
    assert pipeline.replace(window__rate=4, window__stride=3).window.rate == 4


def test_a_recipe_survives_json():
    recipe = override(load_preset("quality"), ["seed=3", "sampling.noise=shared"])
    assert recipe_from(json.loads(recipe.model_dump_json())) == recipe


def test_override_sets_one_thing():
    recipe = override(Recipe(), ["guidance.augment.views=7", "sampling.method=ddim"])
    assert recipe.guidance.augment.views == 7
    assert recipe.sampling.method == "ddim"
    assert recipe.window == Recipe().window


@pytest.mark.parametrize(
    ("assignment", "hint"),
    [
        ("guidance.lambda_sond=1", "guidance.lambda_sound"),
        ("lambda_flow=1", "guidance.lambda_flow"),
        ("sampling.step=3", "sampling.steps"),
        ("seed.x=3", "the nearest is seed"),
        ("nonsense", "key=value"),
        ("guidance=3", "settings"),
        ("sampling.steps=0", "sampling.steps"),
        ("sampling.steps=many", "sampling.steps"),
        ("sampling.method=magic", "ddpm"),
        ("window.frames=0", "window.frames"),
        ("seed=-1", "seed"),
        ("guidance.limit=nan", "guidance.limit"),
    ],
)
def test_bad_overrides_are_one_helpful_line(assignment, hint):
    with pytest.raises(ConfigError) as error:
        override(Recipe(), [assignment])
    assert hint in str(error.value)
    assert "\n" not in str(error.value)


def test_unknown_preset_names_the_nearest():
    with pytest.raises(ConfigError, match="quality"):
        load_preset("qualty")


def test_every_setting_is_documented():
    for model in [Recipe, *[f.annotation for f in Recipe.model_fields.values()]]:
        for name, field in getattr(model, "model_fields", {}).items():
            nested = hasattr(field.annotation, "model_fields")
            assert field.description or nested or name == "seed", name
    assert len(setting_names(Recipe)) > 40


def test_settings_are_replaced_by_keyword():
    recipe = Recipe().replace(seed=7, guidance__augment__views=2)
    assert (recipe.seed, recipe.guidance.augment.views) == (7, 2)
    assert recipe == override(Recipe(), ["seed=7", "guidance.augment.views=2"])
    assert recipe.sampling.replace(steps=3).steps == 3
    with pytest.raises(ConfigError, match=r"unknown setting guidance.limti; .*limit"):
        Recipe().replace(guidance__limti=1)
    with pytest.raises(ConfigError, match="sampling"):
        Recipe().replace(sampling__steps=0)


def test_a_setting_in_an_unknown_section_is_found_by_its_name():
    with pytest.raises(ConfigError, match=r"the nearest is region\.invert"):
        override(Recipe(), ["mask.invert=true"])
