"""What a first visitor has to find is in sight without scrolling."""

from web_visitor import SCREENS


def test_the_settings_of_a_chosen_effect_are_in_sight(visit, media):
    visitor = visit(has_torch=True, **SCREENS["desktop"])
    visitor.choose("video", media[0])
    visitor.frame(0)
    visitor.take("fire")
    visitor.drawn()
    assert all(map(visitor.in_sight, (".stage", ".download", ".lanes", ".effect-settings")))
