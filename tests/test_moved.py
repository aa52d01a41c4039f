from importlib import import_module

import pytest

from soundini._moved import MOVED


@pytest.mark.parametrize(
    ("module", "name"),
    [
        ("soundini.editing.window", "WindowInputs"),
        ("soundini.guidance.context", "GuidanceContext"),
        ("soundini.packs.pack", "load_pack"),
        ("soundini.paper.guidance.terms", "SoundGuidance"),
        ("soundini.paper.packs.loading", "load_pack"),
        ("soundini.paper.sampling.window", "WindowInputs"),
    ],
)
def test_a_documented_path_leads_to_the_new_home(module, name):
    assert getattr(import_module(module), name).__module__ in MOVED[module]
