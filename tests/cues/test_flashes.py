"""No effect flashes more than three times a second (WCAG 2.3.1), unless the user lifts the limit."""

from dataclasses import replace
from functools import cache

import numpy as np
import pytest
from pydantic import Field

from cue_factory import RATE, footage, frame_of, steady
from soundini.config.recipe import Recipe
from soundini.effects import registry
from soundini.kit import Settings, effect
from soundini.kit.scene import Moment
from soundini.kit.testing import (
    TINY_SIZE,
    _largest_settings,
    check_effect,
    detailed_picture,
    flashes_a_second,
    sample_scene,
)
from soundini.media.sound import Sound
from soundini.rendering.cues.sheet import write_cues
from soundini.rendering.drawing.draw import Drawing
from soundini.rendering.drawing.settings import effect_settings
from soundini.rendering.placement.placement import Placements
from soundini.sound.track.align import PlacedSound
from soundini.sound.track.hearing import Classes
from soundini.sound.track.onsets import without_flicker
from thinning import extra

FRAMES = 32
STREET = sample_scene()
PICTURE = np.uint8(255 * detailed_picture())
PARTS = STREET.layers.shares[:, ::3, ::3]
WITHOUT_FLASHES = {"rain", "snow_wind", "river", "sea", "underwater", "smoke", "gust"}
"""Effects that only follow the strength, as the fire and the night do."""


@cache
def drums(a_second=5.1, rate=8000):
    since = np.arange(4 * rate) / rate % (1 / a_second)
    hit = np.sin(2 * np.pi * 60 * since) + 0.4 * np.random.default_rng(0).normal(size=len(since))
    return Sound(np.float32(hit * np.exp(-since / 0.02))[None], rate)


@cache
def street():
    return footage(FRAMES, pictures=[PICTURE] * FRAMES)


def flashes(name, sound, **settings):
    return flashes_a_second(drawn(name, sound, **settings), RATE)


def drawn(name, sound, **settings):
    recipe = Recipe().replace(sound__attack=0, sound__release=0.05, **settings)
    times = (np.arange(FRAMES) + 0.5) / RATE
    driver = PlacedSound(sound, recipe.sound, -1.0).along(times, (0, FRAMES / RATE))
    cues = write_cues(
        Placements(street(), recipe), Classes((name,), np.ones((FRAMES, 1))), driver, recipe
    )
    own = effect_settings(cues.effects.values(), recipe.effect.settings)
    drawing = Drawing(recipe, own, TINY_SIZE, TINY_SIZE)
    frame = frame_of(PICTURE, parts=PARTS)
    frames = drawing.run(iter([frame] * FRAMES), replace(cues, layouts=()))
    return [each.edited / 255 for each in frames]


@pytest.mark.long
@pytest.mark.parametrize(
    "name", [extra(name) if name in WITHOUT_FLASHES else name for name in registry.all_effects()]
)
def test_fast_drums_make_no_effect_flash_too_often_at_its_highest_settings(name):
    envelope = "beat" if registry.all_effects()[name].strikes else "onset"
    settings = _largest_settings(registry.all_effects()[name])
    assert flashes(name, drums(), sound__envelope=envelope, effect__settings=settings) <= 3


@pytest.mark.long
@pytest.mark.parametrize("style", ["lights", "neon", "pulse", "glitch"])
def test_music_is_safe_in_every_style(style):
    assert flashes("music", drums(), effect__settings={"style": style}) <= 3


def test_of_two_bangs_in_quick_succession_the_louder_one_explodes():
    samples = np.zeros((1, 16_000), np.float32)
    samples[0, 2000:2400] = 0.1 * np.sin(np.arange(400))
    samples[0, 6000:6400] = np.sin(np.arange(400))
    strength = np.where(np.arange(48) < 18, 0.2, 1.0)
    for is_limited, frames in ((True, [0, 17]), (False, [0, 5, 17])):
        recipe = Recipe().replace(effect__limit_flashes=is_limited)
        cues = steady("explosion", 48, sound=Sound(samples, 8000), strength=strength, recipe=recipe)
        assert np.unique(cues.onsets) == pytest.approx(frames, abs=1)


@effect("whiteout")
def whiteout(scene, canvas):
    """Paint everything white."""
    canvas.paint(1.0, "white")


def test_a_plug_in_is_limited_until_the_limit_is_lifted(monkeypatch):
    monkeypatch.setattr("soundini.rendering.cues.sheet.all_effects", lambda: {"whiteout": whiteout})
    assert 2 <= flashes("whiteout", drums(), sound__envelope="onset") <= 3
    assert flashes("whiteout", drums(), sound__envelope="onset", effect__limit_flashes=False) >= 5


@effect("blinker")
def blinker(scene, canvas):
    """Flash at the left six times a second."""
    canvas.paint(np.array([[6 * scene.moment.time % 1 < 0.5, 0, 0, 0]]), "white")


def test_an_own_clock_is_limited_too_and_only_where_it_flashes(monkeypatch):
    monkeypatch.setattr("soundini.rendering.cues.sheet.all_effects", lambda: {"blinker": blinker})
    assert flashes("blinker", drums(), sound__envelope="off", effect__limit_flashes=False) >= 5
    frames = drawn("blinker", drums(), sound__envelope="off")
    assert 2 <= flashes_a_second(frames, RATE) <= 3
    assert all(np.array_equal(each[:, 40:], frames[1][:, 40:]) for each in frames)


@pytest.mark.long
@pytest.mark.parametrize(
    ("distance", "roll", "fade"),
    [extra(13, 0.9, None), (39, 2.7, None), (30, 0, 0.3), extra(18, 0, 0.5)],
)
def test_a_shaking_camera_moves_a_detailed_picture_without_flashing(distance, roll, fade):
    shake = effect("shake")(lambda scene, canvas: canvas.shake(distance, roll=roll, fade=fade))
    picture = detailed_picture()
    scene = replace(STREET, picture=picture, matte=np.ones(TINY_SIZE, np.float32))
    moments = [Moment(frame / 30, age=frame / 30 % 2) for frame in range(180)]
    pictures = [shake(replace(scene, moment=moment)) for moment in moments]
    assert flashes_a_second(pictures, 30) <= 3
    assert max(np.abs(each - picture).mean() for each in pictures) > 0.05


class Pace(Settings):
    speed: float = Field(default=1.2, le=4)
    """Flashes a second."""


def test_the_contract_refuses_a_strobe_at_the_maximum_of_a_setting():
    @effect("strobe", settings=Pace)
    def strobe(scene, canvas):
        """Flash."""
        is_lit = scene.settings.speed * scene.moment.time % 1 < 0.5
        canvas.paint(is_lit * (0.8 + scene.settings.speed / 20), "white")

    with pytest.raises(AssertionError, match="three times a second"):
        check_effect(strobe)


@pytest.mark.parametrize(
    ("dark", "bright", "count"),
    [
        (0.2, 0.6, 6),
        (0.2, 0.3, 0),
        (0.93, 1.0, 0),
        ((0, 0, 0), (0.5, 0, 0), 6),
        ((0.27, 0.27, 0.27), (0.3, 0, 0), 6),
        ((0.5, 0, 0), (0.7, 0, 0), 0),
    ],
)
def test_flashes_are_large_changes_of_luminance_or_of_red(dark, bright, count):
    pictures = [np.full((*TINY_SIZE, 3), bright if i // 2 % 2 else dark, float) for i in range(48)]
    assert flashes_a_second(pictures, 24) == count


def test_any_strength_is_made_safe_and_never_weaker():
    times = np.arange(240) / RATE
    for seed in range(20):
        rng = np.random.default_rng(seed)
        strength = np.repeat(rng.random(240) < 0.5, rng.integers(1, 6, 240))[:240].astype(float)
        held = without_flicker(strength, times)
        assert (held >= strength).all()
        assert np.convolve(np.diff(held) != 0, np.ones(24)).max() <= 6


def test_slow_swings_stay_and_a_pause_after_fast_ones_is_silent():
    times = np.arange(96) / RATE
    slow = 0.5 - 0.5 * np.cos(2 * np.pi * 2 * times)
    np.testing.assert_array_equal(without_flicker(slow, times), slow)
    pause = np.array([1, 0, 1, 1, *[0] * 88, 1, 1, 1, 1], float)
    assert not without_flicker(pause, times)[12:92].any()
